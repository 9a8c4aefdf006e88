//! How much of each limit of the receiver's tables was in use, and when.
//!
//! Promise: what a node told last stands until it tells again or dies; a slice of time shows the most of each limit that
//! any node had in it.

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

/// The use of all nodes' tables.
#[derive(Default)]
pub struct Usage {
    slices: Slices,
    now: BTreeMap<NodeId, Used>,
    over_time: Vec<Used>,
}

impl Usage {
    fn tells(&mut self, node: NodeId, used: TableUse, now: &Now<'_>) {
        let TableUse { streams, fullest_slot, pool, inbox, own, custody } = used;
        let used = [fullest_slot, pool, inbox, own, streams, custody];
        let slice = self.slice(now);
        *slice = greater(*slice, used);
        self.now.insert(node, used);
    }

    /// A slice begins with what is in use.
    fn slice(&mut self, now: &Now<'_>) -> &mut Used {
        let index = self.slices.index(now.at);
        if index >= self.over_time.len() {
            let now = self.now.values().copied().fold(Used::default(), greater);
            self.over_time.resize(index + 1, now);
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
            Event::World(World::Died { node, .. }) => self.tells(node, TableUse::default(), now),
            Event::Engine { node, event: Report::Own(EngineEvent::TableUse { used }), .. } => {
                self.tells(node, used, now);
            }
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        self.slice(now);
        let SlotLimits { floor, pool, inbox, self_share, .. } = now.limits;
        let table = now.limits.most_streams().min(now.plan.config.stream_capacity.into());
        let [busiest, pool, inbox, own] = [floor + pool, pool, inbox, self_share].map(u64::from);
        let limits = [busiest, pool, inbox, own, table, now.plan.tuning.custody_entries.get() as u64];
        let rows = LIMITS.into_iter().zip(limits).enumerate();
        rows.map(|(place, ((id, title, unit), limit))| {
            let over_time: Vec<u64> = self.over_time.iter().map(|used| used[place].into()).collect();
            let used = LimitUse { most: over_time.iter().copied().max().unwrap_or(0), limit };
            (id, Figure::new(title, unit, Shape::Limit { used, over_time }))
        })
        .collect()
    }
}

/// The greater of both, limit by limit.
fn greater(one: Used, other: Used) -> Used {
    std::array::from_fn(|place| one[place].max(other[place]))
}
