//! Checks the result of each send, and when it is reported.

use super::{Timing, is_overdue, note};
use crate::ledger::loss::LossCause;
use crate::program::prelude::*;
use rustc_hash::{FxHashMap, FxHashSet};

/// The coverage point for a node that recovers from a full wait table.
pub(super) const RECOVERED: &str = "receipts/full-and-recovered";

/// The coverage point for an acknowledged message with a slow handler.
pub(super) const SLOW: &str = "receipts/slow-and-acknowledged";

/// Checks that each send completes, and is refused only if the wait table is full.
#[derive(Debug, Default)]
pub struct SendsEnd {
    timing: Timing,
    limit: usize,
    /// The start time of each send in progress.
    sends: BTreeMap<(NodeId, MessageId), SimTime>,
    refusing: BTreeSet<NodeId>,
}

#[cfg(test)]
impl SendsEnd {
    pub(super) fn with_waits(limit: usize) -> Self {
        Self { limit, ..Self::default() }
    }
}

impl Judge for SendsEnd {
    const ID: &'static str = "receipts/sends-end";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Each send completes within three receipt windows plus the retry delays, 37.4 s by default. \
         It is refused only if the wait table is full.";
    const POINTS: &'static [&'static str] = &[RECOVERED];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
        self.limit = plan.config.number("waits") as usize;
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let at = found.at;
        match *event {
            Event::Intended { message, node, .. } => drop(self.sends.insert((node, message), at)),
            Event::NotSent { message, node, cause: LossCause::SENDER_CRASH | LossCause::NOT_READY } => {
                self.sends.remove(&(node, message));
            }
            Event::Died { node, .. } => self.sends.retain(|(owner, _), _| *owner != node),
            _ => {}
        }
        let Some(NodeEvent::Noted { message, node, what, .. }) = event.seen::<NodeEvent>() else { return };
        if !matches!(
            what,
            note::ACKNOWLEDGED
                | note::TIMED_OUT
                | note::SENT
                | note::WAITS_FULL
                | note::NOT_SENT
                | note::CANCELLED
        ) {
            return;
        }
        let began = self.sends.remove(&(node, message)).unwrap_or(at);
        let took_ns = at.0 - began.0;
        found.checked();
        if is_overdue(found, node, began, self.timing.longest_send_ns()) {
            let did =
                format!("took {} s to complete the send of message {message}", took_ns / super::SECOND_NS);
            found.violated(ViolationSubject::message(node, message).with_clocks(began), did);
        }
        if what == note::WAITS_FULL {
            self.refusing.insert(node);
            found.checked();
            let waiting = self.sends.keys().filter(|(owner, _)| *owner == node).count();
            if waiting < self.limit {
                let did =
                    format!("refused a send with {waiting} messages waiting; the limit is {}", self.limit);
                found.violated(ViolationSubject::message(node, message), did);
            }
        } else if what == note::ACKNOWLEDGED
            && took_ns < self.timing.window_ns()
            && self.refusing.remove(&node)
        {
            found.reached(RECOVERED);
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        for (&(node, message), &began) in &self.sends {
            if found.checked_if(is_overdue(found, node, began, self.timing.longest_send_ns())) {
                let did = format!("never completed the send of message {message}, started at t={began}");
                found.violated(ViolationSubject::message(node, message).with_clocks(began), did);
            }
        }
    }
}

/// Checks that an attempt is reported as acknowledged only if it arrived, and within its window.
#[derive(Debug, Default)]
pub struct Proven {
    timing: Timing,
    sent: FxHashMap<(MessageId, u32), SimTime>,
    accepted: FxHashSet<(MessageId, u32)>,
    acknowledged: FxHashSet<MessageId>,
    handler_starts: FxHashMap<(NodeId, MessageId, u32), SimTime>,
}

impl Judge for Proven {
    const ID: &'static str = "receipts/proven";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "An attempt is reported as acknowledged only if it arrived, and only within its receipt window, 10 s by default.";
    const POINTS: &'static [&'static str] = &[SLOW];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let at = found.at;
        if let Event::FrameSent { message: Some(message), copy, .. } = *event {
            self.sent.insert((message, copy), at);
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
                let sent = self.sent.get(&(message, copy)).copied().unwrap_or(at);
                let subject = ViolationSubject::message(node, message);
                let did = format_args!("reported attempt {attempt} of message {message} as acknowledged");
                if !self.accepted.contains(&(message, copy)) {
                    return found.violated(subject, format!("{did}, but it had not arrived"));
                }
                found.checked();
                if is_overdue(found, node, sent, self.timing.window_ns()) {
                    let ms = (at.0 - sent.0) / 1_000_000;
                    found.violated(subject.with_clocks(sent), format!("{did} after {ms} ms"));
                }
            }
            Some(NodeEvent::Acted { message, node, copy, .. }) => {
                self.handler_starts.insert((node, message, copy), at);
            }
            Some(NodeEvent::Noted { message, node, copy, what: note::DONE | note::FAILED, .. }) => {
                let worked_ns =
                    self.handler_starts.remove(&(node, message, copy)).map_or(0, |began| at.0 - began.0);
                if worked_ns > self.timing.window_ns() && self.acknowledged.contains(&message) {
                    found.reached(SLOW);
                }
            }
            _ => {}
        }
    }
}
