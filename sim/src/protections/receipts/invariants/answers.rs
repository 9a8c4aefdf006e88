//! Checks that messages are acknowledged before they are handled, and that abandoned ones are counted.

use super::{SECOND_NS, Step, Timing, step};
use crate::program::prelude::*;
use crate::words::counted;
use crate::world::network::REPLAYED;
use groundhog_engine::receipts::Counters;
use groundhog_engine::receipts::events::ReceiptEvent;
use std::any::Any;

/// Checks that each accepted copy gets one receipt, before its handler starts.
#[derive(Debug, Default)]
pub struct Answered {
    timing: Timing,
    messages: BTreeMap<(NodeId, MessageId), Copies>,
}

/// Counts for the copies of one message at one incarnation of a node.
#[derive(Debug, Default)]
struct Copies {
    accepted: u32,
    last_accepted: SimTime,
    answered: u32,
    started: u32,
    /// Copies that are handled, abandoned or recognised as duplicates.
    finished: u32,
}

fn copies_in_words(copies: u32) -> String {
    if copies == 1 { "1 copy".to_owned() } else { format!("{copies} copies") }
}

impl Judge for Answered {
    const ID: &'static str = "receipts/answered-first";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node sends one receipt for each copy that it accepts, before it starts the handler. It never sends one for a dropped message.";

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            for (_, copies) in self.messages.extract_if(.., |(owner, _), _| owner == node) {
                (copies.finished..copies.answered).for_each(|_| found.tolerated("answered-and-lost"));
            }
            return;
        }
        let Some((step, node, message, _)) = step(event) else { return };
        let copies = self.messages.entry((node, message)).or_default();
        let is_violation = match step {
            Step::Accepted => {
                copies.accepted += 1;
                copies.last_accepted = found.at;
                return;
            }
            Step::Answered => {
                copies.answered += 1;
                copies.answered > copies.accepted
            }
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
            let Copies { accepted, answered, started, .. } = copies;
            let did = format!(
                "accepted {} of message {message}, sent {} and started {}",
                copies_in_words(*accepted),
                counted((*answered).into(), "receipt"),
                counted((*started).into(), "handler"),
            );
            found.violated(ViolationSubject::message(node, message), did);
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        for ((node, message), Copies { accepted, answered, last_accepted, finished, .. }) in &self.messages {
            let due = if self.timing.is_receipt_after_handler() { finished } else { accepted };
            if answered < due && found.checked_if(last_accepted.plus_ns(SECOND_NS) < found.at) {
                let did = format!(
                    "accepted {} of message {message} but sent {}",
                    copies_in_words(*accepted),
                    counted((*answered).into(), "receipt")
                );
                found.violated(ViolationSubject::message(*node, *message), did);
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
        if let Some(NodeEvent::Acted { copy, .. } | NodeEvent::Refused { copy, .. }) =
            event.seen::<NodeEvent>()
            && copy != REPLAYED
        {
            found.checked();
        }
        let Some(NodeEvent::Refused { message, node, copy, why: "not-bound", .. }) =
            event.seen::<NodeEvent>()
        else {
            return;
        };
        if copy != REPLAYED {
            let did = format!(
                "dropped message {message} as unauthenticated, although its sender cannot authenticate on first contact"
            );
            found.violated(ViolationSubject::message(node, message), did);
        }
    }
}

/// The coverage point for a deferred message whose handler is called again.
pub(super) const HELD: &str = "receipts/held-and-handled";

/// Checks that each node's counter includes every message that it has abandoned.
#[derive(Debug, Default)]
pub struct Counted(BTreeMap<NodeId, u64>);

impl Judge for Counted {
    const ID: &'static str = "receipts/given-up-counted";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node counts every message that it abandons after sending the receipt, because the sender is not notified.";
    const POINTS: &'static [&'static str] = &[HELD];

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Engine { event, .. } = event {
            let event: &dyn Any = *event;
            if let Some(ReceiptEvent::HandlerStarted { run: 2.., .. }) = event.downcast_ref() {
                found.reached(HELD);
            }
        }
        if let Event::Died { node, .. } = event {
            self.0.remove(node);
        }
        let Some((Step::Abandoned, node, message, _)) = step(event) else { return };
        let given_up = self.0.entry(node).or_default();
        *given_up += 1;
        found.checked();
        let counters = found.view.asked(node).and_then(|state| state.downcast::<Counters>().ok());
        let counted = counters.map_or(0, |counters| counters.given_up);
        if counted < *given_up {
            let did =
                format!("abandoned {given_up} messages, most recently {message}, but counted {counted}");
            found.violated(ViolationSubject::message(node, message), did);
        }
    }
}
