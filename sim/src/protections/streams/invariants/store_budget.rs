//! Decides from observed events whether a batch can have failed because its store's byte budget was exhausted.
//!
//! Such a failure is specified behaviour and involves no disk error.

use super::prelude::*;

/// The most that one transition adds to a store: a new record with one digest and one custody entry, and its file frame.
const MAX_GROWTH_BYTES: u64 = 256 + 404;

/// The requests that a node has not answered. A cancelled request stays pending, since it still takes effect.
#[derive(Default)]
struct Requests {
    pending: u64,
    peak: u64,
}

/// Bounds the size of each node's batches by its concurrent requests.
#[derive(Default)]
pub(crate) struct StoreBudget(PerNode<Requests>);

impl StoreBudget {
    #[inline]
    pub fn event(&mut self, event: &Event<'_>) {
        match *event {
            Event::World(World::Booted { node, .. }) => *self.0.at(node) = Requests::default(),
            Event::World(World::Intended { node, .. }) | Event::Seen(Seen::Arrived { node, .. }) => {
                let requests = self.0.at(node);
                requests.pending += 1;
                requests.peak = requests.peak.max(requests.pending);
            }
            Event::Seen(Seen::Answered { node, .. } | Seen::ReserveAnswered { node, .. }) => {
                let requests = self.0.at(node);
                requests.pending = requests.pending.saturating_sub(1);
            }
            _ => {}
        }
    }

    /// Whether the largest possible batch would take the node's store past `budget_bytes`.
    pub fn may_exceed(&self, node: NodeId, budget_bytes: u64, view: &dyn View) -> bool {
        let requests = self.0.get(node).map_or(0, |requests| requests.peak);
        view.store_use(node).bytes + requests * MAX_GROWTH_BYTES > budget_bytes
    }
}
