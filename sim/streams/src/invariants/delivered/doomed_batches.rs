//! Finds the messages that were lost to a disk error, so that `streams/delivered` can skip them.
//!
//! A disk error *dooms* the batch that meets it. The batch first waits for its other operations, so it can
//! fail much later, even after all faults have ended. A message that joins it meanwhile is lost through no
//! fault of the engine. Each error excuses only one batch failure.

use super::DueMessage;
use crate::event::loss;
use crate::invariants::prelude::*;

#[derive(Default)]
pub(super) struct DoomedBatches {
    /// Nodes with a disk error that has not failed a batch yet.
    failing_nodes: SortedSet<NodeId>,
    /// For each node, the latest time at which a message can have joined a doomed batch. This is the time of
    /// the error until the batch is seen to fail, and the time of that failure afterwards.
    excused_until: SortedMap<NodeId, SimTime>,
    /// For each message that failed with a batch, its node's `excused_until` at the time of the failure.
    excused_until_by_message: SortedMap<MessageId, SimTime>,
}

impl DoomedBatches {
    pub(super) fn observe(&mut self, event: &Event<'_>, now: &Now<'_>) {
        match *event {
            // The engine is not to blame if the error was injected, the disk is full, or a fault has removed
            // the store of the running node.
            Event::World(World::DiskAnswered { node, error: Some(error), injected, .. })
                if injected || error == DiskErrorKind::NoSpace || now.is_store_removed(node, now.view) =>
            {
                self.failing_nodes.insert(node);
                self.excused_until.insert(node, now.at);
            }
            // The doomed batch ended with the previous boot.
            Event::World(World::Booted { node, .. }) => {
                self.failing_nodes.remove(&node);
            }
            // A sender's reservation has failed with its batch.
            Event::World(World::NotSent { node, message, cause: loss::FAILED_BATCH }) => {
                self.note_failed_call(node, Some(message), now.at);
            }
            // A receiver's admission has failed with its batch.
            Event::Seen(Observed::Answered { node, message, answer: Answer::FailedBatch, .. }) => {
                self.note_failed_call(node, message, now.at);
            }
            _ => {}
        }
    }

    fn note_failed_call(&mut self, node: NodeId, message: Option<MessageId>, at: SimTime) {
        // The first failed call after a disk error marks the rollback. Later failures do not move that time,
        // so one error cannot excuse a second batch.
        if self.failing_nodes.remove(&node) {
            self.excused_until.insert(node, at);
        }
        if let (Some(message), Some(excused_until)) = (message, self.excused_until.get(&node)) {
            self.excused_until_by_message.insert(message, *excused_until);
        }
    }

    /// Whether the message failed with a doomed batch, having been sent no later than that batch's rollback.
    pub(super) fn explains_failure_of(&self, due: &DueMessage) -> bool {
        self.excused_until_by_message
            .get(&due.message)
            .is_some_and(|excused_until| due.sent_at <= *excused_until)
    }
}
