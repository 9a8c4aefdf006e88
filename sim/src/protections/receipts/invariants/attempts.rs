//! Checks `receipts/each-attempt-once`: a receiver handles each attempt of a message once.
//!
//! An attempt can arrive several times. The receiver accepts every copy that it admits, whether new or a
//! duplicate. It may handle a duplicate again if the attempt was evicted from the seen table, or if a crash
//! has cleared that.

use super::steps::{ReceiverStep, Step, receiver_step};
use crate::program::prelude::*;
use crate::sorted::{SortedMap, SortedSet};
use crate::words::counted;
use rustc_hash::FxHashMap;

/// The coverage point for a duplicate that is acknowledged again.
pub(super) const COPY_ANSWERED: &str = "receipts/copy-answered-again";

/// A message and the number of one of its attempts, counted from 0.
type AttemptKey = (MessageId, u32);

/// Checks that each attempt is handled once while it is in the seen table.
#[derive(Debug, Default)]
pub struct EachAttemptOnce {
    /// The size of the seen table.
    capacity: usize,
    nodes: SortedMap<NodeId, ArrivalOrder>,
    messages: FxHashMap<(NodeId, MessageId), HandlerRuns>,
}

/// The order in which a node last accepted each attempt, which determines what its seen table must hold.
#[derive(Debug, Default)]
struct ArrivalOrder {
    /// The arrival number of each attempt's latest copy, or [`EARLIER_BOOT`].
    latest_arrival: SortedMap<AttemptKey, u64>,
    /// The arrival numbers in `latest_arrival` that belong to this boot.
    arrivals_this_boot: SortedSet<u64>,
    /// The number of accepted copies so far. Arrivals are numbered from 1.
    arrival_count: u64,
}

/// Replaces the arrival number of an attempt when its receiver crashes.
const EARLIER_BOOT: u64 = 0;

/// When a node last accepted a copy of the attempt that has just arrived.
enum PreviousCopy {
    Absent,
    InEarlierBoot,
    InThisBoot { other_attempts_since: usize },
}

/// The handler runs for one message at one node.
#[derive(Debug, Default)]
struct HandlerRuns {
    /// The number of handler runs that are allowed.
    allowed: u32,
    /// The allowed runs that are for duplicates which the node had forgotten.
    forgotten: u32,
    started: u32,
    /// Whether the latest accepted copy was the first of its attempt, and so must not be treated as a
    /// duplicate.
    is_latest_copy_new: bool,
}

impl ArrivalOrder {
    fn record_arrival(&mut self, attempt: AttemptKey) -> PreviousCopy {
        self.arrival_count += 1;
        let previous_copy = match self.latest_arrival.insert(attempt, self.arrival_count) {
            None => PreviousCopy::Absent,
            Some(EARLIER_BOOT) => PreviousCopy::InEarlierBoot,
            Some(previous) => {
                self.arrivals_this_boot.remove(&previous);
                let other_attempts_since = self.arrivals_this_boot.range(previous + 1..).count();
                PreviousCopy::InThisBoot { other_attempts_since }
            }
        };
        self.arrivals_this_boot.insert(self.arrival_count);
        previous_copy
    }

    fn record_crash(&mut self) {
        self.latest_arrival.values_mut().for_each(|arrival| *arrival = EARLIER_BOOT);
        self.arrivals_this_boot.clear();
    }
}

impl EachAttemptOnce {
    #[cfg(test)]
    pub(super) fn with_capacity(capacity: usize) -> Self {
        Self { capacity, ..Self::default() }
    }

    fn record_accepted(&mut self, node: NodeId, message: MessageId, attempt_number: u32) {
        let previous_copy = self.nodes.entry(node).or_default().record_arrival((message, attempt_number));
        let runs = self.messages.entry((node, message)).or_default();
        let is_new = matches!(previous_copy, PreviousCopy::Absent);
        let is_forgotten = match previous_copy {
            PreviousCopy::Absent => false,
            PreviousCopy::InEarlierBoot => true,
            // The seen table evicts an attempt once `capacity` others have been seen after it.
            PreviousCopy::InThisBoot { other_attempts_since } => other_attempts_since >= self.capacity,
        };
        runs.is_latest_copy_new = is_new;
        if is_new || is_forgotten {
            runs.allowed += 1;
            runs.forgotten += u32::from(is_forgotten);
        }
    }
}

impl Judge for EachAttemptOnce {
    const ID: &'static str = "receipts/each-attempt-once";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "A node handles each attempt that arrives exactly once, as long as the attempt is in its seen table.";
    const POINTS: &'static [&'static str] = &[COPY_ANSWERED];

    fn begin(&mut self, plan: &Plan) {
        self.capacity = plan.config.number("seen_capacity") as usize;
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            return self.nodes.entry(*node).or_default().record_crash();
        }
        // The field `copy` numbers the attempts of a message, not the copies of an attempt.
        let Some(ReceiverStep { step, node, message, copy: attempt_number }) = receiver_step(event) else {
            return;
        };
        if step == Step::Accepted {
            return self.record_accepted(node, message, attempt_number);
        }
        let runs = self.messages.entry((node, message)).or_default();
        match step {
            Step::Duplicate => {
                found.checked();
                found.reached(COPY_ANSWERED);
                if runs.is_latest_copy_new {
                    let description = format!("treated a new attempt of message {message} as a duplicate");
                    found.violation_about(ViolationSubject::message(node, message), description);
                }
            }
            Step::HandlerStarted => {
                found.checked();
                runs.started += 1;
                if runs.started > runs.allowed {
                    let attempts = counted(u64::from(runs.allowed), "attempt");
                    let description = format!(
                        "handled message {message} {} for {attempts}",
                        counted(u64::from(runs.started), "time")
                    );
                    found.violation_about(ViolationSubject::message(node, message), description);
                } else if runs.forgotten > 0 && runs.started > runs.allowed - runs.forgotten {
                    // This run is allowed only because the node had forgotten an attempt.
                    found.tolerated("forgotten-attempt");
                }
            }
            _ => {}
        }
    }
}
