//! Checks how often an attempt is handled, and when the next attempt is sent.

use super::{MAX_JITTER, RETRY_DELAYS, Step, Timing, is_early, is_overdue, note, step};
use crate::program::prelude::*;
use crate::words::counted;
use rustc_hash::FxHashMap;

/// The coverage point for a duplicate that is acknowledged again.
pub(super) const COPY_ANSWERED: &str = "receipts/copy-answered-again";

/// Checks that each attempt is handled once while it is in the seen table.
#[derive(Debug, Default)]
pub struct EachAttemptOnce {
    capacity: usize,
    nodes: BTreeMap<NodeId, ArrivalOrder>,
    messages: FxHashMap<(NodeId, MessageId), HandlerRuns>,
}

/// The order in which a node last accepted each attempt, which determines what its seen table must hold.
#[derive(Debug, Default)]
struct ArrivalOrder {
    /// The arrival number of each attempt's latest copy, or 0 if it arrived in an earlier incarnation.
    last: BTreeMap<(MessageId, u32), u64>,
    /// The arrival numbers in `last` that belong to this incarnation.
    in_order: BTreeSet<u64>,
    arrivals: u64,
}

/// The handler runs for one message at one node.
#[derive(Debug, Default)]
struct HandlerRuns {
    /// The number of handler runs that are allowed.
    allowed: u32,
    /// The allowed runs that are for duplicates which the node had forgotten.
    forgotten: u32,
    started: u32,
    is_last_new: bool,
}

impl ArrivalOrder {
    /// Records an accepted copy. Returns the number of other attempts accepted since its previous copy
    /// (`usize::MAX` after a restart), or `None` if it is the first.
    fn record_arrival(&mut self, attempt: (MessageId, u32)) -> Option<usize> {
        self.arrivals += 1;
        let before = self.last.insert(attempt, self.arrivals);
        let others = before.map(|before| match before {
            0 => usize::MAX,
            before => self.in_order.range(before + 1..).count(),
        });
        before.map(|before| self.in_order.remove(&before));
        self.in_order.insert(self.arrivals);
        others
    }

    fn record_crash(&mut self) {
        self.last.values_mut().for_each(|last| *last = 0);
        self.in_order.clear();
    }
}

impl EachAttemptOnce {
    #[cfg(test)]
    pub(super) fn with_capacity(capacity: usize) -> Self {
        Self { capacity, ..Self::default() }
    }

    fn record_accepted(&mut self, node: NodeId, message: MessageId, copy: u32) {
        let others = self.nodes.entry(node).or_default().record_arrival((message, copy));
        let runs = self.messages.entry((node, message)).or_default();
        runs.is_last_new = others.is_none();
        if others.is_none_or(|others| others >= self.capacity) {
            runs.allowed += 1;
            runs.forgotten += u32::from(others.is_some());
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
        let Some((step, node, message, copy)) = step(event) else { return };
        if step == Step::Accepted {
            return self.record_accepted(node, message, copy);
        }
        let runs = self.messages.entry((node, message)).or_default();
        match step {
            Step::Duplicate => {
                found.checked();
                found.reached(COPY_ANSWERED);
                if runs.is_last_new {
                    let did = format!("treated a new attempt of message {message} as a duplicate");
                    found.violated(ViolationSubject::message(node, message), did);
                }
            }
            Step::HandlerStarted => {
                found.checked();
                runs.started += 1;
                if runs.started > runs.allowed {
                    let attempts = counted(u64::from(runs.allowed), "attempt");
                    let did = format!(
                        "handled message {message} {} for {attempts}",
                        counted(u64::from(runs.started), "time")
                    );
                    found.violated(ViolationSubject::message(node, message), did);
                } else if runs.forgotten > 0 && runs.started > runs.allowed - runs.forgotten {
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
    sent: FxHashMap<(MessageId, u32), SimTime>,
    /// The number of second attempts by their exact delay after the first.
    gaps_ns: BTreeMap<u64, u32>,
    by_attempt: BTreeMap<u64, AttemptStats>,
}

/// Statistics of all attempts with the same attempt number.
#[derive(Debug, Default)]
struct AttemptStats {
    sent: u64,
    acknowledged: u64,
    slowest_ns: u64,
    gave_up_ns: u64,
}

impl Retries {
    /// More equal gaps than this are not a coincidence, because jitter has 65,536 possible values.
    const MAX_EQUAL_GAPS: u32 = 4;

    /// Describes the violation, if any, in a retry that is sent now after an attempt at `last`.
    fn check_retry(&mut self, found: &Found<'_>, node: NodeId, copy: u32, last: SimTime) -> Option<String> {
        let gap_ns = found.at.0 - last.0;
        let ms = gap_ns / 1_000_000;
        let Some(delay) = self.timing.retry_after(copy).map(|retry| RETRY_DELAYS[retry]) else {
            return Some(format!("a message was sent {} times", copy + 1));
        };
        let is_after = |window_ms: u64| {
            let least_ns = window_ms * 1_000_000 + delay.as_nanos() as u64;
            let most_ns = least_ns + MAX_JITTER.as_nanos() as u64;
            !is_early(found, node, last, least_ns) && !is_overdue(found, node, last, most_ns)
        };
        let Timing { introduction_window_ms, ordinary_window_ms, .. } = self.timing;
        if ![introduction_window_ms, ordinary_window_ms].into_iter().any(is_after) {
            return Some(format!("a message was sent again after {ms} ms"));
        }
        // Many retries repeat a gap by chance, so the allowance grows with the number of distinct gaps.
        let allowed = Self::MAX_EQUAL_GAPS + self.gaps_ns.len() as u32 / 256;
        let equal = self.gaps_ns.entry(gap_ns).or_default();
        *equal += u32::from(copy == 1);
        (*equal == allowed + 1)
            .then(|| format!("{equal} messages were sent again after exactly the same {ms} ms"))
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
            self.by_attempt.entry(u64::from(copy) + 1).or_default().sent += 1;
            self.sent.insert((message, copy), found.at);

            if let Some(&last) = copy.checked_sub(1).and_then(|last| self.sent.get(&(message, last))) {
                found.checked();
                if let Some(saw) = self.check_retry(found, from, copy, last) {
                    found.violation(from, saw);
                    found.explain(ViolationSubject::message(from, message).with_clocks(last));
                }
            }
        }
        let Some(NodeEvent::Noted { message, copy, what, .. }) = event.seen::<NodeEvent>() else { return };
        let Some(sent) = self.sent.get(&(message, copy)) else { return };
        let took_ns = found.at.0 - sent.0;
        let number = self.by_attempt.entry(u64::from(copy) + 1).or_default();
        match what {
            note::ACKNOWLEDGED => {
                number.acknowledged += 1;
                number.slowest_ns = number.slowest_ns.max(took_ns);
            }
            note::TIMED_OUT => number.gave_up_ns = number.gave_up_ns.max(took_ns),
            _ => {}
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &["sent", "acknowledged", "slowest receipt", "given up after"];
        let row = |AttemptStats { sent, acknowledged, slowest_ns, gave_up_ns }: &AttemptStats| {
            let longest = |ns| Cell::Longest { ns };
            vec![Cell::Count(*sent), Cell::Count(*acknowledged), longest(*slowest_ns), longest(*gave_up_ns)]
        };
        let rows = self.by_attempt.iter().map(|(number, stats)| (*number, row(stats))).collect();
        let table = Shape::Table { columns: COLUMNS, rows };
        vec![("attempts", Figure::new("Attempts to send", "attempt", table))]
    }
}
