//! Two invariants about the result of a send: it is reported in time, and it claims an acknowledgement only
//! if the attempt arrived.
//!
//! The *wait table* holds a node's sends that are waiting for a receipt. Events identify an attempt by its
//! message and its `copy`, which is the attempt number counted from 0.
//!
//! A *note* is an event in which a node records one step of a message. `what` names the step. `is_overdue`
//! returns whether a wait has lasted too long, allowing for the errors of the node's clock.

use super::{Timing, is_overdue, note};
use crate::ledger::loss::LossCause;
use crate::program::prelude::*;
use crate::sorted::{SortedMap, SortedSet};
use rustc_hash::{FxHashMap, FxHashSet};

/// The coverage point for a node that recovers from a full wait table.
pub(super) const FULL_AND_RECOVERED: &str = "receipts/full-and-recovered";

/// The coverage point for an acknowledged message with a slow handler.
pub(super) const SLOW_AND_ACKNOWLEDGED: &str = "receipts/slow-and-acknowledged";

/// The notes that record the result of a send.
const SEND_RESULTS: [&str; 6] =
    [note::ACKNOWLEDGED, note::TIMED_OUT, note::SENT, note::WAITS_FULL, note::NOT_SENT, note::CANCELLED];

/// Checks that each send completes, and is refused only if the wait table is full.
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

#[cfg(test)]
impl SendsEnd {
    pub(super) fn with_waits(max_waits: usize) -> Self {
        Self { max_waits, ..Self::default() }
    }
}

impl Judge for SendsEnd {
    const ID: &'static str = "receipts/sends-end";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Each send completes within three receipt windows plus the retry delays, 37.4 s by default. \
         It is refused only if the wait table is full.";
    const POINTS: &'static [&'static str] = &[FULL_AND_RECOVERED];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
        self.max_waits = plan.config.number("waits") as usize;
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let now = found.at;
        match *event {
            // The workload asks the node to send a message.
            Event::Intended { message, node, .. } => drop(self.started_at.insert((node, message), now)),
            // A node that is down or has crashed owes no result.
            Event::NotSent { message, node, cause: LossCause::SENDER_CRASH | LossCause::NOT_READY } => {
                self.started_at.remove(&(node, message));
            }
            Event::Died { node, .. } => self.started_at.retain(|(owner, _), _| *owner != node),
            _ => {}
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
            found.checked();
            let waiting = self.started_at.keys().filter(|(owner, _)| *owner == node).count();
            if waiting < self.max_waits {
                let description = format!(
                    "refused a send with {waiting} messages waiting; the limit is {}",
                    self.max_waits
                );
                found.violation_about(ViolationSubject::message(node, message), description);
            }
        } else if is_prompt_success && self.refusing_nodes.remove(&node) {
            found.reached(FULL_AND_RECOVERED);
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        for (&(node, message), &began) in &self.started_at {
            // A send that still has time cannot be judged, and counts as skipped. `checked_if` returns its
            // argument.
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

/// A message and its `copy` number.
type AttemptKey = (MessageId, u32);

/// Checks that an attempt is reported as acknowledged only if it arrived, and within its window.
#[derive(Debug, Default)]
pub struct Proven {
    timing: Timing,
    sent_at: FxHashMap<AttemptKey, SimTime>,
    /// The attempts that their receivers have accepted.
    accepted: FxHashSet<AttemptKey>,
    acknowledged: FxHashSet<MessageId>,
    /// When each running handler started, by node, message and copy. Only needed for the coverage point.
    handler_starts: FxHashMap<(NodeId, MessageId, u32), SimTime>,
}

impl Judge for Proven {
    const ID: &'static str = "receipts/proven";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "An attempt is reported as acknowledged only if it arrived, and only within its receipt window, 10 s by default.";
    const POINTS: &'static [&'static str] = &[SLOW_AND_ACKNOWLEDGED];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let now = found.at;
        if let Event::FrameSent { message: Some(message), copy, .. } = *event {
            self.sent_at.insert((message, copy), now);
        }
        match event.seen::<NodeEvent>() {
            Some(NodeEvent::Noted { message, copy, what: note::TAKEN, .. }) => {
                self.accepted.insert((message, copy));
            }
            Some(NodeEvent::Noted { message, node, copy, what: note::ACKNOWLEDGED, .. }) => {
                self.acknowledged.insert(message);
                // The arrival and the deadline are one case each.
                found.checked();
                let attempt = copy + 1;
                let sent_at = self.sent_at.get(&(message, copy)).copied().unwrap_or(now);
                let subject = ViolationSubject::message(node, message);
                let claim = format_args!("reported attempt {attempt} of message {message} as acknowledged");
                if !self.accepted.contains(&(message, copy)) {
                    return found.violation_about(subject, format!("{claim}, but it had not arrived"));
                }
                found.checked();
                if is_overdue(found, node, sent_at, self.timing.longest_window_ns()) {
                    let elapsed_ms = (now.0 - sent_at.0) / 1_000_000;
                    found.violation_about(
                        subject.with_clocks(sent_at),
                        format!("{claim} after {elapsed_ms} ms"),
                    );
                }
            }
            Some(NodeEvent::Acted { message, node, copy, .. }) => {
                self.handler_starts.insert((node, message, copy), now);
            }
            Some(NodeEvent::Noted { message, node, copy, what: note::DONE | note::FAILED, .. }) => {
                // A handler that outlasts the window shows that the receipt did not wait for it.
                let handler_ns =
                    self.handler_starts.remove(&(node, message, copy)).map_or(0, |began| now.0 - began.0);
                if handler_ns > self.timing.longest_window_ns() && self.acknowledged.contains(&message) {
                    found.reached(SLOW_AND_ACKNOWLEDGED);
                }
            }
            _ => {}
        }
    }
}
