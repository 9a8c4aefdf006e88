//! What a device answers, and what it gives up after that.

use super::{S, Step, Timing, step};
use crate::program::prelude::*;
use crate::words::counted;
use crate::world::network::REPLAYED;
use groundhog_engine::receipts::Counters;
use groundhog_engine::receipts::events::ReceiptEvent;
use std::any::Any;

/// Each copy is answered once, and before its work.
#[derive(Debug, Default)]
pub struct Answered {
    timing: Timing,
    messages: BTreeMap<(NodeId, MessageId), Copies>,
}

/// The copies of one message at one node, in one life.
#[derive(Debug, Default)]
struct Copies {
    taken: u32,
    last_taken: SimTime,
    answered: u32,
    begun: u32,
    /// Those of which nothing is left to do.
    over: u32,
}

fn copies_in_words(copies: u32) -> String {
    if copies == 1 { "1 copy".to_owned() } else { format!("{copies} copies") }
}

impl Judge for Answered {
    const ID: &'static str = "receipts/answered-first";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node sends one receipt for each copy that it accepts, before it starts the handler. It never sends one for a dropped message.";

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.said();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            for (_, copies) in self.messages.extract_if(.., |(of, _), _| of == node) {
                (copies.over..copies.answered).for_each(|_| found.tolerated("answered-and-lost"));
            }
            return;
        }
        let Some((step, node, message, _)) = step(event) else { return };
        let copies = self.messages.entry((node, message)).or_default();
        let wrong = match step {
            Step::Taken => {
                (copies.taken, copies.last_taken) = (copies.taken + 1, found.at);
                return;
            }
            Step::Answered => {
                copies.answered += 1;
                copies.answered > copies.taken
            }
            Step::Begun if self.timing.is_receipt_after_handler() => return found.skipped(),
            Step::Begun => {
                copies.begun += 1;
                copies.begun > copies.answered
            }
            Step::Finished | Step::GivenUp | Step::IsCopy => {
                copies.over += 1;
                return;
            }
        };
        found.checked();
        if wrong {
            let Copies { taken, answered, begun, .. } = copies;
            let did = format!(
                "accepted {} of message {message}, sent {} and started {}",
                copies_in_words(*taken),
                counted((*answered).into(), "receipt"),
                counted((*begun).into(), "handler"),
            );
            found.violated(ViolationSubject::message(node, message), did);
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        for ((node, message), Copies { taken, answered, last_taken, over, .. }) in &self.messages {
            let due = if self.timing.is_receipt_after_handler() { over } else { taken };
            if answered < due && found.checked_if(last_taken.plus_ns(S) < found.at) {
                let did = format!(
                    "accepted {} of message {message} but sent {}",
                    copies_in_words(*taken),
                    counted((*answered).into(), "receipt")
                );
                found.violated(ViolationSubject::message(*node, *message), did);
            }
        }
    }
}

/// Who introduces itself is not asked to prove who it is.
#[derive(Debug)]
pub struct NoProofNeeded;

impl Judge for NoProofNeeded {
    const ID: &'static str = "receipts/first-contact";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node never drops a message as unauthenticated if it came from its own sender, even on first contact.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Seen::Acted { copy, .. } | Seen::Refused { copy, .. }) = event.seen::<Seen>()
            && copy != REPLAYED
        {
            found.checked();
        }
        let Some(Seen::Refused { message, node, copy, why: "not-bound", .. }) = event.seen::<Seen>() else {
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

/// The coverage point of held messages.
pub(super) const HELD: &str = "receipts/held-and-handled";

/// What is given up is counted.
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
        let Some((Step::GivenUp, node, message, _)) = step(event) else { return };
        let given_up = self.0.entry(node).or_default();
        *given_up += 1;
        found.checked();
        let counters = found.view.asked(node).and_then(|says| says.downcast::<Counters>().ok());
        let counted = counters.map_or(0, |counters| counters.given_up);
        if counted < *given_up {
            let did =
                format!("abandoned {given_up} messages, most recently {message}, but counted {counted}");
            found.violated(ViolationSubject::message(node, message), did);
        }
    }
}
