//! Three invariants about how a receiver answers messages: it sends each receipt before the handler starts,
//! it needs no authentication on first contact, and it counts the messages that it abandons.
//!
//! A *copy* is one arrival of a message: an attempt, or a duplicate of one.
//!
//! To *answer* a copy is to send its receipt. On *first contact*, two devices have not been introduced yet,
//! so the sender cannot prove its identity. A handler can *defer* a message until that introduction is
//! complete. The node *abandons* a deferred message if it stops waiting for the introduction.

use super::{ReceiverStep, SECOND_NS, Step, Timing, receiver_step};
use crate::program::prelude::*;
use crate::sorted::SortedMap;
use crate::words::counted;
use crate::world::network::REPLAYED;
use groundhog_engine::receipts::Counters;
use groundhog_engine::receipts::events::ReceiptEvent;
use std::any::Any;

/// Checks that each accepted copy gets one receipt, before its handler starts.
#[derive(Debug, Default)]
pub struct AnsweredFirst {
    timing: Timing,
    messages: SortedMap<(NodeId, MessageId), CopyCounts>,
}

/// Counts for the copies of one message in one boot of a node.
#[derive(Debug, Default)]
struct CopyCounts {
    accepted: u32,
    last_accepted_at: SimTime,
    /// Receipts sent.
    answered: u32,
    /// Handlers started.
    started: u32,
    /// Copies that are handled, abandoned or recognised as duplicates.
    finished: u32,
}

fn copies_in_words(copies: u32) -> String {
    if copies == 1 { "1 copy".to_owned() } else { format!("{copies} copies") }
}

impl Judge for AnsweredFirst {
    const ID: &'static str = "receipts/answered-first";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node sends one receipt for each copy that it accepts, before it starts the handler. It never sends one for a dropped message.";

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            // A crash loses the messages that were acknowledged but not finished.
            for (_, copies) in self.messages.remove_matching(|(owner, _), _| owner == node) {
                let answered_but_unfinished = copies.answered.saturating_sub(copies.finished);
                for _ in 0..answered_but_unfinished {
                    found.tolerated("answered-and-lost");
                }
            }
            return;
        }
        let Some(ReceiverStep { step, node, message, .. }) = receiver_step(event) else { return };
        let copies = self.messages.entry((node, message)).or_default();
        let is_violation = match step {
            Step::Accepted => {
                copies.accepted += 1;
                copies.last_accepted_at = found.at;
                return;
            }
            Step::Answered => {
                copies.answered += 1;
                copies.answered > copies.accepted
            }
            // The scenario has configured the node to run the handler first, so the order is not checked.
            Step::HandlerStarted if self.timing.is_receipt_after_handler() => return found.skipped(),
            Step::HandlerStarted => {
                copies.started += 1;
                copies.started > copies.answered
            }
            Step::Finished | Step::Abandoned | Step::Duplicate => {
                copies.finished += 1;
                return;
            }
        };
        found.checked();
        if is_violation {
            let CopyCounts { accepted, answered, started, .. } = copies;
            let description = format!(
                "accepted {} of message {message}, sent {} and started {}",
                copies_in_words(*accepted),
                counted((*answered).into(), "receipt"),
                counted((*started).into(), "handler"),
            );
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        for ((node, message), CopyCounts { accepted, answered, last_accepted_at, finished, .. }) in
            &self.messages
        {
            let receipts_due = if self.timing.is_receipt_after_handler() { finished } else { accepted };
            // The receipt of a copy from the last second of the run may still be about to be written.
            let is_overdue = last_accepted_at.plus_ns(SECOND_NS) < found.at;
            // `checked_if` returns its argument, and counts the case as skipped if that is false.
            if answered < receipts_due && found.checked_if(is_overdue) {
                let description = format!(
                    "accepted {} of message {message} but sent {}",
                    copies_in_words(*accepted),
                    counted((*answered).into(), "receipt")
                );
                found.violation_about(ViolationSubject::message(*node, *message), description);
            }
        }
    }
}

/// Checks that a sender need not authenticate on first contact.
#[derive(Debug)]
pub struct FirstContact;

impl Judge for FirstContact {
    const ID: &'static str = "receipts/first-contact";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node never drops a message as unauthenticated if it came from its own sender, even on first contact.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        // An attacker's replay (`REPLAYED`) does not come from the sender, so it may be dropped.
        if let Some(NodeEvent::Acted { copy, .. } | NodeEvent::Refused { copy, .. }) =
            event.seen::<NodeEvent>()
            && copy != REPLAYED
        {
            found.checked();
        }
        // `not-bound` is the reason for dropping a message whose sender has not proved its identity.
        let Some(NodeEvent::Refused { message, node, copy, why: "not-bound", .. }) =
            event.seen::<NodeEvent>()
        else {
            return;
        };
        if copy != REPLAYED {
            let description = format!(
                "dropped message {message} as unauthenticated, although its sender cannot authenticate on first contact"
            );
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }
}

/// The coverage point for a deferred message whose handler is called again.
pub(super) const HELD_AND_HANDLED: &str = "receipts/held-and-handled";

/// Checks that each node's counter includes every message that it has abandoned.
#[derive(Debug, Default)]
pub struct AbandonedCounted {
    /// The number of messages that each node has abandoned in its current boot.
    abandoned: SortedMap<NodeId, u64>,
}

impl Judge for AbandonedCounted {
    const ID: &'static str = "receipts/given-up-counted";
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
        // `asked` returns the state that the node publishes, which is its engine's counters.
        let counters = found.view.asked(node).and_then(|state| state.downcast::<Counters>().ok());
        let reported = counters.map_or(0, |counters| counters.given_up);
        if reported < *given_up {
            let description =
                format!("abandoned {given_up} messages, most recently {message}, but counted {reported}");
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }
}
