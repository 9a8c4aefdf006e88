//! Checks `receipts/answered-first`: a receiver sends each receipt before it starts the handler.

use super::steps::{ReceiverStep, Step, receiver_step};
use super::{SECOND_NS, Timing};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::prelude::*;
use groundhog_core::words::counted;

#[derive(Debug, Default)]
pub struct AnsweredFirst {
    timing: Timing,
    messages: SortedMap<NodeId, PagedMap<MessageId, CopyCounts>>,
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
    const EVENT_KINDS: EventMask = event_kinds![Died, Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node sends one receipt for each copy that it accepts, before it starts the handler. It never sends one for a dropped message.";

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            // A crash loses the messages that were acknowledged but not finished.
            for copies in self.messages.remove(node).unwrap_or_default().values() {
                let answered_but_unfinished = copies.answered.saturating_sub(copies.finished);
                for _ in 0..answered_but_unfinished {
                    found.tolerated("answered-and-lost");
                }
            }
            return;
        }
        let Some(ReceiverStep { step, node, message, .. }) = receiver_step(event) else { return };
        let copies = self.messages.entry(node).or_default().get_or_default(message);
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
                "accepted {} of message {message}, sent {} and acted on it {}",
                copies_in_words(*accepted),
                counted((*answered).into(), "receipt"),
                counted((*started).into(), "time"),
            );
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        let messages =
            self.messages.iter().flat_map(|(node, of_node)| of_node.iter().map(move |entry| (node, entry)));
        for (node, (message, CopyCounts { accepted, answered, last_accepted_at, finished, .. })) in messages {
            // If the receipt follows the handler, it is due only once the copy is finished.
            let receipts_due = if self.timing.is_receipt_after_handler() { finished } else { accepted };
            // The receipt of a copy from the last second of the run may still be about to be written.
            let is_overdue = last_accepted_at.plus_ns(SECOND_NS) < found.at;
            if answered < receipts_due && found.checked_if(is_overdue) {
                let description = format!(
                    "accepted {} of message {message} but sent {}",
                    copies_in_words(*accepted),
                    counted((*answered).into(), "receipt")
                );
                found.violation_about(ViolationSubject::message(*node, message), description);
            }
        }
    }
}
