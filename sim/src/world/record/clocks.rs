//! Records the history of a node's clocks.

use crate::ledger::effects::ClockSpan;
use crate::units::SimTime;
use crate::world::clock::Clock;

const NS_PER_MS: u128 = 1_000_000;

/// The state of the clocks after each change. Between two changes, their error is monotonic in time.
#[derive(Debug, Default)]
pub(in crate::world) struct ClockHistory(Vec<(SimTime, Clock)>);

impl ClockHistory {
    pub fn push(&mut self, at: SimTime, clock: &Clock) {
        self.0.push((at, clock.clone()));
    }

    pub fn span(&self, from: SimTime, to: SimTime) -> ClockSpan {
        let mut span = ClockSpan::default();
        let mut highest_error_ns = i128::MIN;
        let first = self.0.partition_point(|(changed, _)| *changed < from).saturating_sub(1);
        for (index, (changed, clock)) in self.0.iter().enumerate().skip(first) {
            if *changed > to {
                break;
            }
            let start = from.max(*changed);
            let end = self.0.get(index + 1).map_or(to, |(next, _)| to.min(*next)).max(start);
            if clock.is_paused() {
                span.paused_ns += end.0 - start.0;
            }
            span.slow_ppm = span.slow_ppm.max(clock.drift_ppm().min(0).unsigned_abs());
            span.fast_ppm = span.fast_ppm.max(clock.drift_ppm().max(0).unsigned_abs());
            for error_ns in [clock.error_ns(start), clock.error_ns(end)] {
                highest_error_ns = highest_error_ns.max(error_ns);
                span.behind_ms = span.behind_ms.max(whole_ms(-error_ns));
                span.ahead_ms = span.ahead_ms.max(whole_ms(error_ns));
                span.lost_ms = span.lost_ms.max(whole_ms(highest_error_ns - error_ns));
            }
        }
        span
    }
}

/// Rounds up. A negative duration counts as zero.
fn whole_ms(ns: i128) -> u64 {
    u64::try_from(ns.max(0).unsigned_abs().div_ceil(NS_PER_MS)).unwrap_or(u64::MAX)
}
