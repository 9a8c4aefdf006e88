//! Checks `receipts/sends-end`: each send returns in time, and is refused only if the wait table is full.

use super::deadlines::is_overdue;
use super::{Timing, note};
use crate::receipts::Config;
use crate::receipts::calls::SendBegan;
use groundhog_core::program::prelude::*;
use std::any::Any;

/// The coverage point for a node that recovers from a full wait table.
pub(super) const FULL_AND_RECOVERED: &str = "receipts/full-and-recovered";

/// The notes that record the result of a send.
const SEND_RESULTS: [&str; 6] =
    [note::ACKNOWLEDGED, note::TIMED_OUT, note::SENT, note::WAITS_FULL, note::NOT_SENT, note::CANCELLED];

#[derive(Debug, Default)]
pub struct SendsEnd {
    timing: Timing,
    /// The size of the wait table.
    max_waits: usize,
    /// The start time of each send in progress.
    started_at: SortedMap<(NodeId, MessageId), SimTime>,
    /// The nodes that have refused a send and have not had a prompt acknowledgement since. Only needed for
    /// the coverage point.
    refusing_nodes: SortedSet<NodeId>,
}

impl SendsEnd {
    /// Checks a send that `node` has refused.
    fn check_wait_table_is_full(&self, node: NodeId, message: MessageId, found: &mut Found<'_>) {
        found.checked();
        let waiting = self.started_at.keys().filter(|(owner, _)| *owner == node).count();
        if waiting < self.max_waits {
            let description =
                format!("refused a send with {waiting} messages waiting; the limit is {}", self.max_waits);
            found.violation_about(ViolationSubject::message(node, message), description);
        }
    }

    #[cfg(test)]
    pub(super) fn with_waits(max_waits: usize) -> Self {
        Self { max_waits, ..Self::default() }
    }
}

impl Judge for SendsEnd {
    const ID: &'static str = "receipts/sends-end";
    const EVENT_KINDS: EventMask = event_kinds![Died, Seen];
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Each send completes within the receipt windows of all its attempts plus \
         the retry delays, at most 37.4 s by default. It is refused only if receipts.waits sends are already \
         waiting for a receipt, or if the same message is.";
    const POINTS: &'static [&'static str] = &[FULL_AND_RECOVERED];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
        self.max_waits = plan.config.read_validated::<Config>().waits;
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        if let Some(&SendBegan(message)) = value.downcast_ref() {
            self.started_at.insert((node, message), found.at);
        }
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let now = found.at;
        // A node that has crashed owes no result.
        if let Event::Died { node, .. } = *event {
            self.started_at.retain(|(owner, _), _| *owner != node);
        }
        let Some(NodeEvent::Noted { message, node, what, .. }) = event.seen::<NodeEvent>() else { return };
        if !SEND_RESULTS.contains(&what) {
            return;
        }
        let began = self.started_at.remove(&(node, message)).unwrap_or(now);
        let took_ns = now.0 - began.0;
        found.checked();
        if is_overdue(found, node, began, self.timing.longest_send_ns()) {
            let description =
                format!("took {} s to complete the send of message {message}", took_ns / super::SECOND_NS);
            found.violation_about(ViolationSubject::message(node, message).with_clocks(began), description);
        }
        // A send that is acknowledged within one window shows that the node works normally again.
        let is_prompt_success = what == note::ACKNOWLEDGED && took_ns < self.timing.longest_window_ns();
        if what == note::WAITS_FULL {
            self.refusing_nodes.insert(node);
            self.check_wait_table_is_full(node, message, found);
        } else if is_prompt_success && self.refusing_nodes.remove(&node) {
            found.reached(FULL_AND_RECOVERED);
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        for (&(node, message), &began) in &self.started_at {
            // A send that still has time cannot be judged, and counts as skipped.
            if found.checked_if(is_overdue(found, node, began, self.timing.longest_send_ns())) {
                let description =
                    format!("never completed the send of message {message}, started at t={began}");
                found.violation_about(
                    ViolationSubject::message(node, message).with_clocks(began),
                    description,
                );
            }
        }
    }
}
