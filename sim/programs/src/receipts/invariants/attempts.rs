//! Checks `receipts/each-attempt-once`: a receiver handles each attempt of a message once.
//!
//! An attempt can arrive several times. The receiver accepts every copy that it admits, whether new or a
//! duplicate. It may handle a duplicate again if the attempt was evicted from the seen table, or if a crash
//! has cleared that.

use super::steps::{ReceiverStep, Step, receiver_step};
use crate::receipts::Config;
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::prelude::*;
use groundhog_core::words::counted;

/// The coverage point for a duplicate that is acknowledged again.
pub(super) const COPY_ANSWERED: &str = "receipts/copy-answered-again";

/// The number of an attempt, counted from 0, and its message.
type AttemptKey = (u32, MessageId);

#[derive(Debug, Default)]
pub struct EachAttemptOnce {
    /// The size of the seen table.
    capacity: usize,
    nodes: SortedMap<NodeId, ArrivalOrder>,
    messages: PagedMap<(NodeId, MessageId), HandlerRuns>,
}

/// The order in which a node last accepted each attempt, which determines what its seen table must hold.
#[derive(Debug, Default)]
struct ArrivalOrder {
    /// The arrival number of each attempt's latest copy.
    latest_arrival: PagedMap<AttemptKey, u64>,
    /// The highest numbers in `latest_arrival` that belong to this boot, as many as the seen table holds.
    in_seen_table: SortedSet<u64>,
    /// The number of accepted copies so far.
    arrival_count: u64,
}

/// What became of the previous copy of the attempt that has just arrived.
#[derive(PartialEq, Eq)]
enum PreviousCopy {
    Absent,
    Forgotten,
    Remembered,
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
    fn record_arrival(&mut self, attempt: AttemptKey, capacity: usize) -> PreviousCopy {
        self.arrival_count += 1;
        let previous_copy = match self.latest_arrival.insert(attempt, self.arrival_count) {
            None => PreviousCopy::Absent,
            Some(previous) if self.in_seen_table.remove(&previous) => PreviousCopy::Remembered,
            Some(_) => PreviousCopy::Forgotten,
        };
        self.in_seen_table.insert(self.arrival_count);
        if self.in_seen_table.len() > capacity {
            self.in_seen_table.pop_first();
        }
        previous_copy
    }
}

impl EachAttemptOnce {
    #[cfg(test)]
    pub(super) fn with_capacity(capacity: usize) -> Self {
        Self { capacity, ..Self::default() }
    }

    fn record_accepted(&mut self, node: NodeId, message: MessageId, attempt_number: u32) {
        let arrivals = self.nodes.entry(node).or_default();
        let previous_copy = arrivals.record_arrival((attempt_number, message), self.capacity);
        let runs = self.messages.get_or_default((node, message));
        let is_new = previous_copy == PreviousCopy::Absent;
        let is_forgotten = previous_copy == PreviousCopy::Forgotten;
        runs.is_latest_copy_new = is_new;
        if is_new || is_forgotten {
            runs.allowed += 1;
            runs.forgotten += u32::from(is_forgotten);
        }
    }
}

impl Judge for EachAttemptOnce {
    const ID: &'static str = "receipts/each-attempt-once";
    const EVENT_KINDS: EventMask = event_kinds![Died, Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str =
        "A node handles each attempt that arrives exactly once, as long as the attempt is in its seen table.";
    const POINTS: &'static [&'static str] = &[COPY_ANSWERED];

    fn begin(&mut self, plan: &Plan) {
        self.capacity = plan.config.read_validated::<Config>().seen_capacity.get();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.nodes.entry(*node).or_default().in_seen_table = SortedSet::new();
            return;
        }
        // The field `copy` numbers the attempts of a message, not the copies of an attempt.
        let Some(ReceiverStep { step, node, message, copy: attempt_number }) = receiver_step(event) else {
            return;
        };
        if step == Step::Accepted {
            return self.record_accepted(node, message, attempt_number);
        }
        let runs = self.messages.get_or_default((node, message));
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
