//! Checks `receipts/given-up-counted`: a receiver counts the messages that it abandons.

use super::steps::{ReceiverStep, Step, receiver_step};
use crate::receipts::calls::FailureCounts;
use groundhog_core::program::prelude::*;
use groundhog_engine::receipts::events::ReceiptEvent;
use std::any::Any;

/// The coverage point for a deferred message whose handler is called again.
pub(super) const HELD_AND_HANDLED: &str = "receipts/held-and-handled";

#[derive(Debug, Default)]
pub struct AbandonedCounted {
    /// The number of messages that each node has abandoned in its current boot.
    abandoned: SortedMap<NodeId, u64>,
}

impl Judge for AbandonedCounted {
    const ID: &'static str = "receipts/given-up-counted";
    const EVENT_KINDS: EventMask = event_kinds![Died, Engine, Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node counts every message that it abandons after sending the receipt, because the sender is not notified.";
    const POINTS: &'static [&'static str] = &[HELD_AND_HANDLED];

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Engine { event, .. } = event {
            let event: &dyn Any = *event;
            // Only a deferred message has a second run of its handler.
            if let Some(ReceiptEvent::HandlerStarted { run: 2.., .. }) = event.downcast_ref() {
                found.reached(HELD_AND_HANDLED);
            }
        }
        if let Event::Died { node, .. } = event {
            self.abandoned.remove(node);
        }
        let Some(ReceiverStep { step: Step::Abandoned, node, message, .. }) = receiver_step(event) else {
            return;
        };
        let given_up = self.abandoned.entry(node).or_default();
        *given_up += 1;
        found.checked();
        let counters =
            found.view.published_state(node).and_then(|state| state.downcast::<FailureCounts>().ok());
        let reported = counters.map_or(0, |counters| counters.given_up);
        if reported < *given_up {
            let description =
                format!("abandoned {given_up} messages, most recently {message}, but counted {reported}");
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }
}
