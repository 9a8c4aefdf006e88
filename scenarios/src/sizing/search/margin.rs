//! The end of a search: finds the other end of the uncertain interval, and moves the answer to a worst-case
//! requirement away from a failure that only some seeds show.

use super::super::sequential::Goal;
use super::{Boundary, Oracle, Phase, Search};

/// With N seeds, the safety margin is `MARGIN_FACTOR / N` of the distance from the boundary's `bad` value to
/// the nearest value that fails beyond doubt.
///
/// Suppose that the chance of a seed failing rises linearly from 0 to one half over that distance. At a
/// fraction f of it, all N seeds pass with a chance of about exp(-N f / 2). That is below 1 % once f exceeds
/// 2 ln(100) / N, so the factor is 2 ln(100), rounded up.
const MARGIN_FACTOR: u128 = 10;

/// The trial in which the good value of a boundary met a worst-case requirement.
#[derive(Clone, Copy, Debug)]
pub struct WorstCase {
    pub seeds: u64,
    /// Whether it ran fewer random seeds than usual, because each of them is large.
    pub has_few_seeds: bool,
    /// Whether it injected faults, such as crashes.
    pub has_faults: bool,
}

impl<O: Oracle> Search<'_, O> {
    /// Steps away from the boundary on its bad side, and returns the first value that fails beyond doubt.
    /// Returns `None` if it reaches the end of the range first.
    pub(super) fn find_clear_failure(&mut self, boundary: Boundary) -> Result<Option<i64>, O::Error> {
        let direction = boundary.direction();
        let mut value = boundary.bad;
        let mut distance = self.tolerance(value).max(value.abs_diff(boundary.good).into());
        loop {
            // Short runs are enough, unless they passed at this value.
            let failed_short_runs =
                |short: Boundary| (i128::from(value) - i128::from(short.bad)) * direction >= 0;
            let phase = if self.searched().boundary().is_some_and(failed_short_runs) {
                Phase::Search
            } else {
                self.phase
            };
            self.report_outlook();
            self.oracle.test(&[value], phase, Goal::Refute)?;
            if self.oracle.fails_clearly(value) {
                return Ok(Some(value));
            }
            let mut next = self.step_from(value, direction, distance);
            if let Some(known) = self.known_clear_failure(value, direction)
                && known.abs_diff(value) <= next.abs_diff(value)
            {
                next = known;
            }
            if next == value {
                return Ok(None);
            }
            value = next;
            // Double the step, so that a wide uncertain interval needs few trials.
            distance *= 2;
        }
    }

    /// The nearest value from `start` on, in the direction of `sign`, that has already failed beyond doubt.
    pub(super) fn known_clear_failure(&self, start: i64, sign: i128) -> Option<i64> {
        let is_ahead = |value: &i64| (i128::from(*value) - i128::from(start)) * sign >= 0;
        let failures = self.tested().filter(is_ahead).filter(|value| self.oracle.fails_clearly(*value));
        failures.min_by_key(|value| value.abs_diff(start))
    }

    /// Moves the answer away from a failure that only some seeds show, because nearby values probably fail
    /// too, only more rarely.
    pub(super) fn keep_margin(&mut self, boundary: Boundary) -> Result<(), O::Error> {
        let Some(worst_case) = self.oracle.worst_case(boundary) else { return Ok(()) };
        // The peak use of a limit shows exactly where the worst seed starts to fail.
        let exact = match self.oracle.peak_use(boundary.good) {
            Some(peak) if boundary.bad < peak && peak < boundary.good => {
                Boundary { good: peak, bad: peak - 1 }
            }
            _ => boundary,
        };
        let margin = self.safety_margin(exact, worst_case);
        if margin <= exact.good.abs_diff(boundary.good).into() {
            return Ok(());
        }
        let good = self.step_from(exact.good, -boundary.direction(), margin);
        self.test(&[good], Goal::Recheck)?;
        // Forget the passes inside the margin, so that the boundary moves to `good`.
        let skipped = good.min(boundary.bad) + 1..good.max(boundary.bad);
        self.verdicts.passed_by_value.retain(|value, _| !skipped.contains(value));
        // If the moved answer fails as well, continue from it towards the safe end of the range.
        if self.verdicts.passed(good) { Ok(()) } else { self.retreat(Boundary { good, ..boundary }) }
    }

    /// How far to move the answer back from the boundary's good value.
    fn safety_margin(&self, boundary: Boundary, worst_case: WorstCase) -> u128 {
        let bad_end = if boundary.direction() > 0 { self.high } else { self.low };
        let uncertain_width = u128::from(self.clearly_bad.unwrap_or(bad_end).abs_diff(boundary.bad));
        let tolerance = self.tolerance(boundary.good);
        let mut margin = (uncertain_width * MARGIN_FACTOR).div_ceil(worst_case.seeds.into());
        if worst_case.has_few_seeds {
            // The width is then uncertain itself. It spans N / 2 of the gaps between the values at which the
            // seeds fail, and the gap before the first exceeds f times their sum with a chance of
            // (1 + f)^(-N / 2).
            let factor = 100_f64.powf(2.0 / worst_case.seeds as f64) - 1.0;
            let scaled_width = ((uncertain_width + 1) as f64 * factor).ceil() as u128;
            margin = scaled_width.max(tolerance / 2);
        }
        if worst_case.has_faults {
            // With faults, keep a margin even at a sharp boundary. A fault can strike while one more message
            // is in flight than in any tested seed.
            margin = margin.max(tolerance);
        }
        margin
    }
}
