//! Checks `receipts/proven`: a sender claims an acknowledgement only if the attempt has arrived, and only
//! within its window.

use super::deadlines::is_overdue;
use super::{Timing, note};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::prelude::*;
use rustc_hash::FxHashMap;

/// The coverage point for an acknowledged message with a slow handler.
pub(super) const SLOW_AND_ACKNOWLEDGED: &str = "receipts/slow-and-acknowledged";

/// A `copy` number and its message.
type AttemptKey = (u32, MessageId);

#[derive(Debug, Default)]
pub struct Proven {
    timing: Timing,
    sent_at: PagedMap<AttemptKey, SimTime>,
    /// The attempts that count as arrived: the receiver's engine has accepted them (`note::TAKEN`).
    accepted: PagedMap<AttemptKey, ()>,
    acknowledged: PagedMap<MessageId, ()>,
    /// When each running handler started, by node, message and copy. Only needed for the coverage point.
    handler_starts: FxHashMap<(NodeId, MessageId, u32), SimTime>,
}

impl Proven {
    fn check_acknowledgement(&self, node: NodeId, message: MessageId, copy: u32, found: &mut Found<'_>) {
        let now = found.at;
        // The arrival and the deadline are one case each.
        found.checked();
        let attempt = copy + 1;
        let sent_at = self.sent_at.get((copy, message)).copied().unwrap_or(now);
        let subject = ViolationSubject::message(node, message);
        let claim = format_args!("reported attempt {attempt} of message {message} as acknowledged");
        if !self.accepted.contains_key((copy, message)) {
            return found.violation_about(subject, format!("{claim}, but it had not arrived"));
        }
        found.checked();
        if is_overdue(found, node, sent_at, self.timing.longest_window_ns()) {
            let elapsed_ms = (now.0 - sent_at.0) / 1_000_000;
            found.violation_about(subject.with_clocks(sent_at), format!("{claim} after {elapsed_ms} ms"));
        }
    }
}

impl Judge for Proven {
    const ID: &'static str = "receipts/proven";
    const EVENT_KINDS: EventMask = event_kinds![FrameSent, Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "An attempt is reported as acknowledged only if it arrived, and never after the \
        longest receipt window, 10 s by default.";
    const POINTS: &'static [&'static str] = &[SLOW_AND_ACKNOWLEDGED];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let now = found.at;
        if let Event::FrameSent { message: Some(message), copy, .. } = *event {
            self.sent_at.insert((copy, message), now);
        }
        match event.seen::<NodeEvent>() {
            Some(NodeEvent::Noted { message, copy, what: note::TAKEN, .. }) => {
                self.accepted.insert((copy, message), ());
            }
            Some(NodeEvent::Noted { message, node, copy, what: note::ACKNOWLEDGED, .. }) => {
                self.acknowledged.insert(message, ());
                self.check_acknowledgement(node, message, copy, found);
            }
            Some(NodeEvent::Acted { message, node, copy, .. }) => {
                self.handler_starts.insert((node, message, copy), now);
            }
            Some(NodeEvent::Noted { message, node, copy, what: note::DONE | note::FAILED, .. }) => {
                // A handler that outlasts the window shows that the receipt did not wait for it.
                let handler_ns =
                    self.handler_starts.remove(&(node, message, copy)).map_or(0, |began| now.0 - began.0);
                if handler_ns > self.timing.longest_window_ns() && self.acknowledged.contains_key(message) {
                    found.reached(SLOW_AND_ACKNOWLEDGED);
                }
            }
            _ => {}
        }
    }
}
