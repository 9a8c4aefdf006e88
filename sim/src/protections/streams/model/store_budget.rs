//! Decides from observed events whether a batch can have failed because its store's byte budget was exhausted.
//!
//! Such a failure is specified behaviour and involves no disk error.

use super::prelude::*;

/// The most that one transition adds to a store: a new record with one digest and one custody entry, and its file frame.
const MAX_GROWTH_BYTES: u64 = 256 + 404;

/// The budget with which a node opens its store. Each boot shows this to the checkers.
pub(crate) struct OpenedWithBudget(pub u64);

/// The requests that a node has not answered. A cancelled request stays pending, since it still takes effect.
#[derive(Default)]
struct Requests {
    pending: u64,
    peak: u64,
    budget_bytes: Option<u64>,
}

/// Bounds the size of each node's batches by its concurrent requests.
#[derive(Default)]
pub(crate) struct StoreBudget(PerNode<Requests>);

impl StoreBudget {
    #[inline]
    pub fn event(&mut self, event: &Event<'_>) {
        match *event {
            Event::World(World::Booted { node, .. }) => *self.0.at(node) = Requests::default(),
            Event::World(World::Intended { node, .. }) | Event::Seen(Observed::Arrived { node, .. }) => {
                let requests = self.0.at(node);
                requests.pending += 1;
                requests.peak = requests.peak.max(requests.pending);
            }
            Event::Seen(Observed::Answered { node, .. } | Observed::ReserveAnswered { node, .. }) => {
                let requests = self.0.at(node);
                requests.pending = requests.pending.saturating_sub(1);
            }
            _ => {}
        }
    }

    pub fn opened(&mut self, node: NodeId, budget: &OpenedWithBudget) {
        self.0.at(node).budget_bytes = Some(budget.0);
    }

    /// The budget with which the node's current incarnation opened its store.
    pub fn bytes(&self, node: NodeId) -> Option<u64> {
        self.0.get(node)?.budget_bytes
    }

    /// Whether the largest possible batch would take the node's store past its budget.
    pub fn may_exceed(&self, node: NodeId, view: &dyn View) -> bool {
        let Some(Requests { peak, budget_bytes: Some(budget_bytes), .. }) = self.0.get(node) else {
            return false;
        };
        view.store_use(node).bytes + peak * MAX_GROWTH_BYTES > *budget_bytes
    }
}
