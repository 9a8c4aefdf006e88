//! Records the history of a node's clocks, so that invariants can ask how wrong they were during an interval.

use crate::ledger::effects::ClockSpan;
use crate::units::SimTime;
use crate::world::clock::Clock;

const NS_PER_MS: u128 = 1_000_000;

/// The state of the clocks after each change. Between two changes, the wall clock's *error* (how far it is
/// ahead of true time) moves in only one direction.
#[derive(Debug, Default)]
pub(in crate::world) struct ClockHistory {
    /// The time of each change and the clocks after it, oldest first.
    changes: Vec<(SimTime, Clock)>,
}

impl ClockHistory {
    pub fn push(&mut self, at: SimTime, clock: &Clock) {
        self.changes.push((at, clock.clone()));
    }

    /// The worst drift and errors of the clocks between `from` and `to`, and how long they were paused.
    pub fn span(&self, from: SimTime, to: SimTime) -> ClockSpan {
        let mut span = ClockSpan::default();
        let mut highest_error_ns = i128::MIN;
        // Start with the last change before the interval, which is still in force at `from`.
        let first = self.changes.partition_point(|(changed_at, _)| *changed_at < from).saturating_sub(1);
        for (index, (changed_at, clock)) in self.changes.iter().enumerate().skip(first) {
            if *changed_at > to {
                break;
            }
            // `clock` applies from `start` to `end` within the interval.
            let next_change_at = self.changes.get(index + 1).map_or(to, |(at, _)| *at);
            let start = from.max(*changed_at);
            let end = to.min(next_change_at).max(start);
            if clock.is_paused() {
                span.paused_ns += end.0 - start.0;
            }
            span.slow_ppm = span.slow_ppm.max(clock.drift_ppm().min(0).unsigned_abs());
            span.fast_ppm = span.fast_ppm.max(clock.drift_ppm().max(0).unsigned_abs());
            // The error is monotonic between changes, so its extremes are at the two ends.
            for error_ns in [clock.error_ns(start), clock.error_ns(end)] {
                highest_error_ns = highest_error_ns.max(error_ns);
                span.behind_ms = span.behind_ms.max(ceil_ms(-error_ns));
                span.ahead_ms = span.ahead_ms.max(ceil_ms(error_ns));
                // The wall clock has lost as much time as its error has fallen from an earlier peak.
                span.lost_ms = span.lost_ms.max(ceil_ms(highest_error_ns - error_ns));
            }
        }
        span
    }
}

/// Converts to milliseconds, rounding up. A negative duration counts as zero.
fn ceil_ms(ns: i128) -> u64 {
    u64::try_from(ns.max(0).unsigned_abs().div_ceil(NS_PER_MS)).unwrap_or(u64::MAX)
}
