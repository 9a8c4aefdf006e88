//! Checks `receipts/retries`, and collects the report's table of attempts.
//!
//! A gap is the time between two attempts.

use super::deadlines::{MAX_JITTER, RETRY_DELAYS, is_early, is_overdue};
use super::{Timing, note};
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::prelude::*;

/// A `copy` number and its message.
type AttemptKey = (u32, MessageId);

#[derive(Debug, Default)]
pub struct Retries {
    timing: Timing,
    sent_at: PagedMap<AttemptKey, SimTime>,
    /// How many first retries followed their message's first attempt after each exact gap.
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
    /// Jitter has 65,536 possible values, so in a short run more equal gaps than this are not a coincidence.
    const BASE_EQUAL_GAPS: u32 = 4;
    /// A long run repeats more gaps by chance, so one more is allowed for each this many distinct gaps.
    const DISTINCT_GAPS_PER_EXTRA_REPEAT: u32 = 256;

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
        let is_on_time_for = |window_ms: u64| {
            let min_gap_ns = window_ms * 1_000_000 + delay.as_nanos() as u64;
            let max_gap_ns = min_gap_ns + MAX_JITTER.as_nanos() as u64;
            !is_early(found, node, previous_at, min_gap_ns)
                && !is_overdue(found, node, previous_at, max_gap_ns)
        };
        // An introduction has its own window. The event does not show the kind of the message, so either
        // window is accepted.
        let Timing { introduction_window_ms, ordinary_window_ms, .. } = self.timing;
        if !is_on_time_for(introduction_window_ms) && !is_on_time_for(ordinary_window_ms) {
            return Some(format!("a message was sent again after {gap_ms} ms"));
        }
        let is_first_retry = earlier_attempts == 1;
        self.check_jitter(gap_ns, is_first_retry)
    }

    /// Describes the violation if too many retries have had the same gap, which shows that jitter is missing.
    /// Only first retries are examined: they are the most numerous, and every retry gets its jitter alike.
    fn check_jitter(&mut self, gap_ns: u64, is_first_retry: bool) -> Option<String> {
        if !is_first_retry {
            return None;
        }
        let distinct_gaps = self.first_retry_gaps_ns.len() as u32;
        let allowed = Self::BASE_EQUAL_GAPS + distinct_gaps / Self::DISTINCT_GAPS_PER_EXTRA_REPEAT;
        let equal_gaps = self.first_retry_gaps_ns.entry(gap_ns).or_default();
        *equal_gaps += 1;
        // Report a gap as it crosses the allowance, not at every later repeat.
        if *equal_gaps == allowed + 1 {
            let gap_ms = gap_ns / 1_000_000;
            return Some(format!("{equal_gaps} messages were sent again after exactly the same {gap_ms} ms"));
        }
        None
    }
}

impl Judge for Retries {
    const ID: &'static str = "receipts/retries";
    const EVENT_KINDS: EventMask = event_kinds![FrameSent, Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "An unacknowledged message is retried 2 s after its first window closes, and once more 5 s \
         after the second. Each delay has up to 0.2 s of jitter.";

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::FrameSent { message: Some(message), copy, from, .. } = *event {
            self.stats_by_attempt.entry(u64::from(copy) + 1).or_default().sent += 1;
            self.sent_at.insert((copy, message), found.at);

            if copy > 0
                && let Some(&previous_at) = self.sent_at.get((copy - 1, message))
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
        let Some(sent_at) = self.sent_at.get((copy, message)) else { return };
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_retries_do_not_raise_the_allowance_for_equal_gaps() {
        const FIRST_RETRY: bool = true;
        const LATER_RETRY: bool = false;
        const REPEATED_GAP_NS: u64 = 2_000_000_000;
        let mut retries = Retries::default();
        for distinct_gap_ns in 0..1_000 {
            assert_eq!(retries.check_jitter(distinct_gap_ns, LATER_RETRY), None);
        }
        for _ in 0..Retries::BASE_EQUAL_GAPS {
            assert_eq!(retries.check_jitter(REPEATED_GAP_NS, FIRST_RETRY), None);
        }
        assert!(retries.check_jitter(REPEATED_GAP_NS, FIRST_RETRY).is_some());
    }
}
