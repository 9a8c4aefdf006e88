//! Two invariants about attempts: the receiver handles each one once, and the sender sends the next one on
//! time.
//!
//! Events identify an attempt by its message and its `copy`, which is the attempt number counted from 0.
//!
//! The receiver lists recent attempts in its *seen table*, which is lost in a crash. The sender waits for the
//! receipt of each attempt during a *window*, and retries some time after the window has closed.

use super::{
    MAX_JITTER, RETRY_DELAYS, ReceiverStep, Step, Timing, is_early, is_overdue, note, receiver_step,
};
use crate::program::prelude::*;
use crate::sorted::{SortedMap, SortedSet};
use crate::words::counted;
use rustc_hash::FxHashMap;

/// The coverage point for a duplicate that is acknowledged again.
pub(super) const COPY_ANSWERED: &str = "receipts/copy-answered-again";

/// A message and its `copy` number.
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
    /// Records an accepted copy. Returns the number of other attempts accepted since its previous copy
    /// (`usize::MAX` after a restart), or `None` if it is the first.
    fn record_arrival(&mut self, attempt: AttemptKey) -> Option<usize> {
        self.arrival_count += 1;
        let previous_arrival = self.latest_arrival.insert(attempt, self.arrival_count);
        let others_since = match previous_arrival {
            None => None,
            Some(EARLIER_BOOT) => Some(usize::MAX),
            Some(previous) => {
                self.arrivals_this_boot.remove(&previous);
                Some(self.arrivals_this_boot.range(previous + 1..).count())
            }
        };
        self.arrivals_this_boot.insert(self.arrival_count);
        others_since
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

    fn record_accepted(&mut self, node: NodeId, message: MessageId, copy: u32) {
        let others_since = self.nodes.entry(node).or_default().record_arrival((message, copy));
        let runs = self.messages.entry((node, message)).or_default();
        let is_new = others_since.is_none();
        // The seen table evicts an attempt once `capacity` others have been seen after it.
        let is_forgotten = others_since.is_some_and(|others| others >= self.capacity);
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
        let Some(ReceiverStep { step, node, message, copy }) = receiver_step(event) else { return };
        if step == Step::Accepted {
            return self.record_accepted(node, message, copy);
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

/// Checks that unacknowledged messages are retried on time and with jitter.
#[derive(Debug, Default)]
pub struct Retries {
    timing: Timing,
    sent_at: FxHashMap<AttemptKey, SimTime>,
    /// The number of second attempts by their exact delay after the first.
    first_retry_gaps_ns: SortedMap<u64, u32>,
    /// By attempt number, counted from 1.
    stats_by_attempt: SortedMap<u64, AttemptStats>,
}

/// Statistics of all attempts with the same attempt number.
#[derive(Debug, Default)]
struct AttemptStats {
    sent: u64,
    acknowledged: u64,
    slowest_receipt_ns: u64,
    /// The longest time from this attempt until its send timed out.
    slowest_timeout_ns: u64,
}

impl Retries {
    /// More equal gaps than this are not a coincidence, because jitter has 65,536 possible values.
    const MAX_EQUAL_GAPS: u32 = 4;

    /// Describes the violation, if any, in a retry that is sent now. `earlier_attempts` have preceded it, the
    /// last at `previous_at`.
    fn check_retry(
        &mut self,
        found: &Found<'_>,
        node: NodeId,
        earlier_attempts: u32,
        previous_at: SimTime,
    ) -> Option<String> {
        let gap_ns = found.at.0 - previous_at.0;
        let gap_ms = gap_ns / 1_000_000;
        let Some(delay) = self.timing.retry_index_after(earlier_attempts).map(|retry| RETRY_DELAYS[retry])
        else {
            return Some(format!("a message was sent {} times", earlier_attempts + 1));
        };
        // `is_early` and `is_overdue` allow for faults of the sender's clock.
        let is_on_time_for = |window_ms: u64| {
            let min_gap_ns = window_ms * 1_000_000 + delay.as_nanos() as u64;
            let max_gap_ns = min_gap_ns + MAX_JITTER.as_nanos() as u64;
            !is_early(found, node, previous_at, min_gap_ns)
                && !is_overdue(found, node, previous_at, max_gap_ns)
        };
        // An introduction (the first contact with a peer) has its own window. The event does not show the
        // kind of the message, so either window is accepted.
        let Timing { introduction_window_ms, ordinary_window_ms, .. } = self.timing;
        if !is_on_time_for(introduction_window_ms) && !is_on_time_for(ordinary_window_ms) {
            return Some(format!("a message was sent again after {gap_ms} ms"));
        }
        // Without jitter, first retries all have the same gap. Among many retries some repeat a gap by
        // chance, so the allowance grows with the number of distinct gaps.
        const DISTINCT_GAPS_PER_EXTRA_REPEAT: u32 = 256;
        let distinct_gaps = self.first_retry_gaps_ns.len() as u32;
        let allowed = Self::MAX_EQUAL_GAPS + distinct_gaps / DISTINCT_GAPS_PER_EXTRA_REPEAT;
        let equal_gaps = self.first_retry_gaps_ns.entry(gap_ns).or_default();
        let is_first_retry = earlier_attempts == 1;
        *equal_gaps += u32::from(is_first_retry);
        // Report a gap as it crosses the allowance, not at every later repeat.
        if *equal_gaps == allowed + 1 {
            return Some(format!("{equal_gaps} messages were sent again after exactly the same {gap_ms} ms"));
        }
        None
    }
}

impl Judge for Retries {
    const ID: &'static str = "receipts/retries";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "An unacknowledged message is retried 2 s after its first window closes, and once more 5 s \
         after the second. Each delay has up to 0.2 s of jitter.";

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::FrameSent { message: Some(message), copy, from, .. } = *event {
            self.stats_by_attempt.entry(u64::from(copy) + 1).or_default().sent += 1;
            self.sent_at.insert((message, copy), found.at);

            if copy > 0
                && let Some(&previous_at) = self.sent_at.get(&(message, copy - 1))
            {
                found.checked();
                if let Some(description) = self.check_retry(found, from, copy, previous_at) {
                    found.violation(from, description);
                    found.explain(ViolationSubject::message(from, message).with_clocks(previous_at));
                }
            }
        }
        // The rest only collects statistics for the report.
        let Some(NodeEvent::Noted { message, copy, what, .. }) = event.seen::<NodeEvent>() else { return };
        let Some(sent_at) = self.sent_at.get(&(message, copy)) else { return };
        let took_ns = found.at.0 - sent_at.0;
        let stats = self.stats_by_attempt.entry(u64::from(copy) + 1).or_default();
        match what {
            note::ACKNOWLEDGED => {
                stats.acknowledged += 1;
                stats.slowest_receipt_ns = stats.slowest_receipt_ns.max(took_ns);
            }
            note::TIMED_OUT => stats.slowest_timeout_ns = stats.slowest_timeout_ns.max(took_ns),
            _ => {}
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &["sent", "acknowledged", "slowest receipt", "given up after"];
        let row = |stats: &AttemptStats| {
            vec![
                Cell::Count(stats.sent),
                Cell::Count(stats.acknowledged),
                Cell::Longest { ns: stats.slowest_receipt_ns },
                Cell::Longest { ns: stats.slowest_timeout_ns },
            ]
        };
        let rows = self.stats_by_attempt.iter().map(|(number, stats)| (*number, row(stats))).collect();
        let table = Shape::Table { columns: COLUMNS, rows };
        vec![("attempts", Figure::new("Attempts to send", "attempt", table))]
    }
}
