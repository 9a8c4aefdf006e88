//! Tracks the use of each limit of the receiver's table over time.
//!
//! Each node's engine reports its use in `TableUse` events. A report applies until the node's next report or
//! crash. The run is divided into time slices, and each holds the peak use of each limit over all nodes.

use super::*;
use groundhog_core::metrics::{Gauge, Metrics};
use groundhog_engine::streams::tables::counters::TableUse;

/// The numbers of a [`TableUse`], in the order of [`LIMITS`].
type UsePerLimit = [u32; 6];

pub const BUSIEST_CONNECTION: Gauge = Gauge::new("busiest-connection", "busiest connection", "streams");
pub const SHARED_POOL: Gauge = Gauge::new("shared-pool", "shared pool", "streams");
pub const RELAY_INBOX: Gauge = Gauge::new("relay-inbox", "relay inbox", "streams");
pub const OWN_SIGNALLING: Gauge = Gauge::new("own-signalling", "own signalling", "streams");
pub const FULLEST_TABLE: Gauge = Gauge::new("fullest-table", "fullest table", "streams");
pub const MAIL_IN_CUSTODY: Gauge = Gauge::new("mail-in-custody", "mail in custody", "mails");

const LIMITS: [Gauge; 6] =
    [BUSIEST_CONNECTION, SHARED_POOL, RELAY_INBOX, OWN_SIGNALLING, FULLEST_TABLE, MAIL_IN_CUSTODY];

const fn use_per_limit(used: TableUse) -> UsePerLimit {
    let TableUse { streams, fullest_slot, pool, inbox, own, custody } = used;
    [fullest_slot, pool, inbox, own, streams, custody]
}

/// Keeps one node's report for the trace.
pub(super) fn record_readings(node: NodeId, used: TableUse, metrics: &mut Metrics) {
    for (gauge, value) in LIMITS.into_iter().zip(use_per_limit(used)) {
        metrics.record_reading(gauge, Some(node), value.into());
    }
}

/// Tracks the table use of all nodes.
#[derive(Default)]
pub(super) struct Usage {
    latest: SortedMap<NodeId, UsePerLimit>,
    /// The peak use in each time slice.
    over_time: Vec<UsePerLimit>,
}

impl Usage {
    fn record(&mut self, node: NodeId, used: TableUse, now: &Now<'_>) {
        let used = use_per_limit(used);
        let slice = self.current_slice(now);
        *slice = max_each(*slice, used);
        self.latest.insert(node, used);
    }

    /// Returns the current time slice. A new slice starts with the current use.
    fn current_slice(&mut self, now: &Now<'_>) -> &mut UsePerLimit {
        let index = now.slices.index(now.at);
        if index >= self.over_time.len() {
            let current = self.latest.values().copied().fold(UsePerLimit::default(), max_each);
            self.over_time.resize(index + 1, current);
        }
        &mut self.over_time[index]
    }
}

impl Monitor for Usage {
    reads!(World { Died } Engine { TableUse });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        match *event {
            Event::World(World::Died { node, .. }) => self.record(node, TableUse::default(), now),
            Event::Engine { node, event: Report::Own(EngineEvent::TableUse { used }), .. } => {
                self.record(node, used, now);
            }
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        // Extend the series to the end of the run.
        self.current_slice(now);
        let SlotLimits { floor, pool, inbox, self_share, .. } = now.limits;
        // A table is limited both by the sum of all shares and by its own capacity.
        let table = now.limits.max_streams().min(now.plan.config.stream_capacity.into());
        // One connection can use its own floor and the whole pool.
        let busiest_connection = floor + pool;
        let custody = now.plan.config.options.custody_entries.get() as u64;
        // In the order of `LIMITS`.
        let limits: [u64; 6] =
            [busiest_connection.into(), pool.into(), inbox.into(), self_share.into(), table, custody];
        let mut figures = Vec::with_capacity(LIMITS.len());
        for (index, gauge) in LIMITS.into_iter().enumerate() {
            let over_time: Vec<u64> = self.over_time.iter().map(|used| used[index].into()).collect();
            let peak = over_time.iter().copied().max().unwrap_or(0);
            let used = LimitUse { most: peak, limit: limits[index] };
            figures.push(gauge.figure(used, over_time));
        }
        figures
    }
}

/// The element-wise maximum.
fn max_each(left: UsePerLimit, right: UsePerLimit) -> UsePerLimit {
    std::array::from_fn(|index| left[index].max(right[index]))
}
