//! Classifies the events that a receiver records into the steps that several invariants follow.

use super::note;
use groundhog_core::ledger::event::Event;
use groundhog_core::program::NodeEvent;
use groundhog_core::program::event::EventContext;
use groundhog_core::units::{MessageId, NodeId};

/// A step in the processing of one copy of a message at its receiver.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// The engine admitted the copy, as a new attempt or as a duplicate.
    Accepted,
    /// The device wrote a receipt, or tried to.
    Answered,
    /// The application acted on the copy.
    HandlerStarted,
    /// The handler succeeded or failed.
    Finished,
    /// The engine gave up on the copy without handling it.
    Abandoned,
    /// The copy is a duplicate of an accepted attempt.
    Duplicate,
}

/// A [`Step`] of one copy of a message at the receiver `node`.
pub(super) struct ReceiverStep {
    pub step: Step,
    pub node: NodeId,
    pub message: MessageId,
    /// The attempt number, counted from 0.
    pub copy: u32,
}

/// The step that an event records, if any.
pub(super) fn receiver_step(event: &Event<'_>) -> Option<ReceiverStep> {
    let node_event = event.seen::<NodeEvent>()?;
    let step = match node_event {
        NodeEvent::Acted { .. } => Step::HandlerStarted,
        NodeEvent::Refused { why: note::DUPLICATE, .. } => Step::Duplicate,
        NodeEvent::Refused {
            why: "introduction-abandoned" | "held-too-long" | "deferred-queue-full",
            ..
        } => Step::Abandoned,
        NodeEvent::Noted { what: note::TAKEN, .. } => Step::Accepted,
        NodeEvent::Noted { what: note::ANSWERED | note::ANSWER_FAILED, .. } => Step::Answered,
        NodeEvent::Noted { what: note::DONE | note::FAILED, .. } => Step::Finished,
        _ => return None,
    };
    let EventContext { message, node, copy, .. } = node_event.context();
    Some(ReceiverStep { step, node, message, copy })
}
