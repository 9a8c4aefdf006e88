//! Tracks the use of each limit of the receiver's table over time.
//!
//! A node's last report applies until its next report or crash. Each time slice holds the peak use of each
//! limit over all nodes.

use super::*;
use groundhog_engine::streams::TableUse;

/// The numbers of a [`TableUse`], in the order of [`LIMITS`].
type Used = [u32; 6];

const LIMITS: [(&str, &str, &str); 6] = [
    ("busiest-connection", "busiest connection", "streams"),
    ("shared-pool", "shared pool", "streams"),
    ("relay-inbox", "relay inbox", "streams"),
    ("own-signalling", "own signalling", "streams"),
    ("fullest-table", "fullest table", "streams"),
    ("mail-in-custody", "mail in custody", "mails"),
];

/// Tracks the table use of all nodes.
#[derive(Default)]
pub struct Usage {
    slices: Slices,
    latest: BTreeMap<NodeId, Used>,
    over_time: Vec<Used>,
}

impl Usage {
    fn record(&mut self, node: NodeId, used: TableUse, now: &Now<'_>) {
        let TableUse { streams, fullest_slot, pool, inbox, own, custody } = used;
        let used = [fullest_slot, pool, inbox, own, streams, custody];
        let slice = self.slice(now);
        *slice = max_each(*slice, used);
        self.latest.insert(node, used);
    }

    /// Returns the current time slice. A new slice starts with the current use.
    fn slice(&mut self, now: &Now<'_>) -> &mut Used {
        let index = self.slices.index(now.at);
        if index >= self.over_time.len() {
            let current = self.latest.values().copied().fold(Used::default(), max_each);
            self.over_time.resize(index + 1, current);
        }
        &mut self.over_time[index]
    }
}

impl Monitor for Usage {
    reads!(World { Died } Engine { TableUse });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.slices = Slices::of(plan);
        true
    }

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
        self.slice(now);
        let SlotLimits { floor, pool, inbox, self_share, .. } = now.limits;
        let table = now.limits.max_streams().min(now.plan.config.stream_capacity.into());
        let [busiest, pool, inbox, own] = [floor + pool, pool, inbox, self_share].map(u64::from);
        let limits = [busiest, pool, inbox, own, table, now.plan.tuning.custody_entries.get() as u64];
        let rows = LIMITS.into_iter().zip(limits).enumerate();
        rows.map(|(index, ((id, title, unit), limit))| {
            let over_time: Vec<u64> = self.over_time.iter().map(|used| used[index].into()).collect();
            let used = LimitUse { most: over_time.iter().copied().max().unwrap_or(0), limit };
            (id, Figure::new(title, unit, Shape::Limit { used, over_time }))
        })
        .collect()
    }
}

/// The element-wise maximum.
fn max_each(one: Used, other: Used) -> Used {
    std::array::from_fn(|index| one[index].max(other[index]))
}
