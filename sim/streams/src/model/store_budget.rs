//! Decides from observed events whether a batch can have failed because its store's byte budget was
//! exhausted.
//!
//! Such a failure is specified behaviour and involves no disk error.

use super::prelude::*;

/// An upper bound on the value of a new record, which has one digest and at most one custody entry. It is the
/// sum of the largest sizes of the fields in `record_format`, rounded up.
const MAX_NEW_RECORD_BYTES: u64 = 256;
/// An upper bound on the rest of a record's file: its header and storage key. The production budget leaves
/// this much for each record if both stream tables are full.
pub(crate) const MAX_FRAME_BYTES: u64 = 404;
/// The most that one request adds to a store.
pub(crate) const MAX_GROWTH_BYTES: u64 = MAX_NEW_RECORD_BYTES + MAX_FRAME_BYTES;

/// The budget, in bytes, with which a node opens its store. Each boot passes it to
/// [`StoreBudget::opened`] directly, without recording an event.
pub(crate) struct OpenedWithBudget(pub u64);

/// The store budget and the requests of one node's current incarnation. A request is a reservation or an
/// admission.
#[derive(Default)]
struct NodeBudget {
    /// The requests that have no answer yet. A cancelled request stays pending, since it still takes effect.
    pending_requests: u64,
    /// The most requests that were pending at once, which bounds the size of a batch.
    peak_requests: u64,
    /// `None` until the node has reported its budget.
    budget_bytes: Option<u64>,
}

/// Bounds the size of each node's batches by its concurrent requests.
#[derive(Default)]
pub(crate) struct StoreBudget {
    nodes: PerNode<NodeBudget>,
}

impl StoreBudget {
    #[inline]
    pub fn event(&mut self, event: &Event<'_>) {
        match *event {
            Event::World(World::Booted { node, .. }) => *self.nodes.at(node) = NodeBudget::default(),
            // An intended send starts a reservation, and an arrival starts an admission.
            Event::World(World::Intended { node, .. }) | Event::Seen(Observed::Arrived { node, .. }) => {
                let state = self.nodes.at(node);
                state.pending_requests += 1;
                state.peak_requests = state.peak_requests.max(state.pending_requests);
            }
            Event::Seen(Observed::Answered { node, .. } | Observed::ReserveAnswered { node, .. }) => {
                let state = self.nodes.at(node);
                state.pending_requests = state.pending_requests.saturating_sub(1);
            }
            _ => {}
        }
    }

    pub fn opened(&mut self, node: NodeId, budget: &OpenedWithBudget) {
        self.nodes.at(node).budget_bytes = Some(budget.0);
    }

    /// The budget with which the node's current incarnation opened its store.
    pub fn bytes(&self, node: NodeId) -> Option<u64> {
        self.nodes.get(node)?.budget_bytes
    }

    pub fn peak_requests(&self, node: NodeId) -> u64 {
        self.nodes.get(node).map_or(0, |state| state.peak_requests)
    }

    /// The most bytes by which one batch of the node's current incarnation can enlarge existing records.
    pub fn most_growth(&self, node: NodeId) -> u64 {
        self.peak_requests(node) * MAX_NEW_RECORD_BYTES
    }

    /// Whether a node with this many records and mails in custody may expect to run out of its budget. It may take
    /// each record for as long as any can be.
    pub fn may_be_tight(&self, node: NodeId, records: usize, mails: usize) -> bool {
        const MAX_FILE_BYTES: usize = 1_536;
        const MAX_ENTRY_BYTES: usize = 64;
        let most_bytes = (records + 1) * MAX_FILE_BYTES + (mails + 1) * MAX_ENTRY_BYTES;
        self.bytes(node).is_some_and(|budget_bytes| most_bytes as u64 > budget_bytes)
    }

    /// Whether the largest possible batch would take the node's store past its budget.
    pub fn may_exceed(&self, node: NodeId, view: &dyn View) -> bool {
        let Some(NodeBudget { peak_requests, budget_bytes: Some(budget_bytes), .. }) = self.nodes.get(node)
        else {
            return false;
        };
        view.store_use(node).bytes + peak_requests * MAX_GROWTH_BYTES > *budget_bytes
    }
}
