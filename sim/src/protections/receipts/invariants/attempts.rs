//! Attempts: how often one is handled, and when the next one is made.

use super::{MAX_JITTER, RETRY_DELAYS, Step, Timing, is_early, is_overdue, note, step};
use crate::program::prelude::*;
use crate::words::counted;
use rustc_hash::FxHashMap;

/// The coverage point.
pub(super) const COPY_ANSWERED: &str = "receipts/copy-answered-again";

/// Each attempt is handled once, for as long as a node can remember it.
#[derive(Debug, Default)]
pub struct EachAttemptOnce {
    capacity: usize,
    nodes: BTreeMap<NodeId, Memory>,
    messages: FxHashMap<(NodeId, MessageId), Runs>,
}

/// What a node must remember: the attempts that it took last.
#[derive(Debug, Default)]
struct Memory {
    /// Each attempt with the number of the last time that it was taken; 0 if that was in an earlier life.
    last: BTreeMap<(MessageId, u32), u64>,
    in_order: BTreeSet<u64>,
    takes: u64,
}

/// The work for one message at one node.
#[derive(Debug, Default)]
struct Runs {
    /// Attempts that may be handled, and those of them that had been taken before and were forgotten.
    due: u32,
    forgotten: u32,
    begun: u32,
    is_last_new: bool,
}

impl Memory {
    /// An attempt is taken: how many others were taken since it was last; `None` if it never was.
    fn takes(&mut self, attempt: (MessageId, u32)) -> Option<usize> {
        self.takes += 1;
        let before = self.last.insert(attempt, self.takes);
        let others = before.map(|before| match before {
            0 => usize::MAX,
            before => self.in_order.range(before + 1..).count(),
        });
        before.map(|before| self.in_order.remove(&before));
        self.in_order.insert(self.takes);
        others
    }

    fn dies(&mut self) {
        self.last.values_mut().for_each(|last| *last = 0);
        self.in_order.clear();
    }
}

impl EachAttemptOnce {
    #[cfg(test)]
    pub(super) fn remembering(capacity: usize) -> Self {
        Self { capacity, ..Self::default() }
    }

    fn taken(&mut self, node: NodeId, message: MessageId, copy: u32) {
        let others = self.nodes.entry(node).or_default().takes((message, copy));
        let runs = self.messages.entry((node, message)).or_default();
        runs.is_last_new = others.is_none();
        if others.is_none_or(|others| others >= self.capacity) {
            runs.due += 1;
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
            return self.nodes.entry(*node).or_default().dies();
        }
        let Some((step, node, message, copy)) = step(event) else { return };
        if step == Step::Taken {
            return self.taken(node, message, copy);
        }
        let runs = self.messages.entry((node, message)).or_default();
        match step {
            Step::IsCopy => {
                found.checked();
                found.reached(COPY_ANSWERED);
                if runs.is_last_new {
                    let did = format!("treated a new attempt of message {message} as a duplicate");
                    found.violated(ViolationSubject::message(node, message), did);
                }
            }
            Step::Begun => {
                found.checked();
                runs.begun += 1;
                if runs.begun > runs.due {
                    let attempts = counted(u64::from(runs.due), "attempt");
                    let did = format!(
                        "handled message {message} {} for {attempts}",
                        counted(u64::from(runs.begun), "time")
                    );
                    found.violated(ViolationSubject::message(node, message), did);
                } else if runs.forgotten > 0 && runs.begun > runs.due - runs.forgotten {
                    found.tolerated("forgotten-attempt");
                }
            }
            _ => {}
        }
    }
}

/// Messages without a receipt are sent again in time, and not always after the same.
#[derive(Debug, Default)]
pub struct Retries {
    timing: Timing,
    sent: FxHashMap<(MessageId, u32), SimTime>,
    /// How often a second attempt followed after exactly this time.
    gaps_ns: BTreeMap<u64, u32>,
    numbers: BTreeMap<u64, Number>,
}

/// What became of all first, second or third attempts.
#[derive(Debug, Default)]
struct Number {
    sent: u64,
    acknowledged: u64,
    slowest_ns: u64,
    gave_up_ns: u64,
}

impl Retries {
    /// More equal gaps are no chance: jitter makes 65,536 different ones.
    const MOST_EQUAL: u32 = 4;

    /// What is wrong with a message that is sent again now, after its previous attempt at `last`.
    fn wrong(&mut self, found: &Found<'_>, node: NodeId, copy: u32, last: SimTime) -> Option<String> {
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
        let allowed = Self::MOST_EQUAL + self.gaps_ns.len() as u32 / 256;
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
        self.timing = plan.config.said();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::FrameSent { message: Some(message), copy, from, .. } = *event {
            self.numbers.entry(u64::from(copy) + 1).or_default().sent += 1;
            self.sent.insert((message, copy), found.at);

            if let Some(&last) = copy.checked_sub(1).and_then(|last| self.sent.get(&(message, last))) {
                found.checked();
                if let Some(saw) = self.wrong(found, from, copy, last) {
                    found.broken(from, saw);
                    found.explain(ViolationSubject::message(from, message).with_clocks(last));
                }
            }
        }
        let Some(Seen::Noted { message, copy, what, .. }) = event.seen::<Seen>() else { return };
        let Some(sent) = self.sent.get(&(message, copy)) else { return };
        let (took_ns, number) = (found.at.0 - sent.0, self.numbers.entry(u64::from(copy) + 1).or_default());
        match what {
            note::ACKNOWLEDGED => {
                (number.acknowledged, number.slowest_ns) =
                    (number.acknowledged + 1, number.slowest_ns.max(took_ns));
            }
            note::TIMED_OUT => number.gave_up_ns = number.gave_up_ns.max(took_ns),
            _ => {}
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &["sent", "acknowledged", "slowest receipt", "given up after"];
        let row = |Number { sent, acknowledged, slowest_ns, gave_up_ns }: &Number| {
            let longest = |ns| Cell::Longest { ns };
            vec![Cell::Count(*sent), Cell::Count(*acknowledged), longest(*slowest_ns), longest(*gave_up_ns)]
        };
        let rows = self.numbers.iter().map(|(number, of)| (*number, row(of))).collect();
        let table = Shape::Table { columns: COLUMNS, rows };
        vec![("attempts", Figure::new("Attempts to send", "attempt", table))]
    }
}
