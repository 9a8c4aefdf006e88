//! The search of `groundhog size`: finds the value of a key at which a pass turns into a failure, in either
//! direction. An [`Oracle`] runs the trials.
//!
//! The answer is the `good` value of the final [`Boundary`].
//!
//! 1. Test both ends of the range, bisect, and spot-check each side of the boundary.
//! 2. Confirm the boundary with more thorough trials. This can only move it away from the failing values.
//! 3. Find the nearest value that fails beyond doubt. Between it and the boundary, noise decides the verdict.
//! 4. For a *worst-case* requirement, which one bad seed violates, move the answer back by a safety margin.

#[cfg(test)]
mod tests;
mod verdicts;

pub use verdicts::{Boundary, Finding, Verdicts};

use serde::Serialize;

/// The default for [`Options::precision_percent`].
pub const PRECISION_PERCENT: u8 = 1;

/// How much longer each step is than the last, while the confirmation moves the boundary.
const STEP_GROWTH: u128 = 3;

/// With N seeds, the safety margin is `MARGIN_FACTOR / N` of the distance from the boundary's `bad` value to
/// the nearest value that fails beyond doubt.
///
/// Suppose that the chance of a seed failing rises linearly from 0 to one half over that distance. At a
/// fraction f of it, all N seeds pass with a chance of about exp(-N f / 2). That is below 1 % once f exceeds
/// 2 ln(100) / N, so the factor is 2 ln(100), rounded up.
const MARGIN_FACTOR: u128 = 10;

/// Why a trial is run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    Search,
    Confirm,
}

/// Runs the trials of a search.
pub trait Oracle {
    type Error;

    /// Whether each value meets the requirements.
    fn test(&mut self, values: &[i64], phase: Phase) -> Result<Vec<bool>, Self::Error>;

    /// If the varied key is a limit: the peak use of it in the trial of `value`.
    fn peak_use(&self, value: i64) -> Option<i64>;

    /// Whether a value fails by more than noise can explain. It may run a trial.
    fn fails_clearly(&mut self, value: i64, phase: Phase) -> Result<bool, Self::Error>;

    /// If the boundary's bad value failed a worst-case requirement, returns the number of seeds in which its
    /// good value passed. Otherwise returns `None`, and no safety margin is needed.
    fn worst_case_seeds(&self, boundary: Boundary) -> Option<u64>;

    /// Whether the trial in which `value` passed injected faults, such as crashes.
    fn has_faults(&self, value: i64) -> bool;
}

/// How thoroughly to search.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Bisection ends when `good` and `bad` differ by at most this percentage, or are adjacent.
    pub precision_percent: u8,
    /// Whether to run the confirmation phase.
    pub confirm: bool,
}

/// Tests each of `values`, without searching between them.
pub fn tabulate<O: Oracle>(oracle: &mut O, values: &[i64]) -> Result<Finding, O::Error> {
    let passed = oracle.test(values, Phase::Search)?;
    let searched = Verdicts { passed_by_value: values.iter().copied().zip(passed).collect() };
    Ok(Finding { searched, ..Finding::default() })
}

/// Searches `low..=high`.
pub fn search<O: Oracle>(oracle: &mut O, low: i64, high: i64, options: Options) -> Result<Finding, O::Error> {
    let mut search =
        Search { oracle, low, high, options, phase: Phase::Search, verdicts: Verdicts::default() };
    search.bracket()?;
    search.try_peak_use()?;
    search.bisect()?;
    search.spot_check()?;
    let searched = search.verdicts.clone();
    if options.confirm {
        search.confirm(&searched)?;
    }
    let mut clearly_bad = None;
    if let Some(boundary) = search.verdicts.boundary() {
        clearly_bad = search.find_clear_failure(boundary)?;
        search.keep_margin(boundary, clearly_bad)?;
    }
    Ok(Finding { searched, confirmed: search.verdicts, clearly_bad })
}

struct Search<'a, O> {
    oracle: &'a mut O,
    low: i64,
    high: i64,
    options: Options,
    phase: Phase,
    /// The verdicts of the current phase.
    verdicts: Verdicts,
}

impl<O: Oracle> Search<'_, O> {
    /// Runs the trials of those values that have no verdict yet.
    fn test(&mut self, values: &[i64]) -> Result<(), O::Error> {
        let mut untested = values.to_vec();
        untested.dedup();
        untested.retain(|value| !self.verdicts.passed_by_value.contains_key(value));
        let passed = self.oracle.test(&untested, self.phase)?;
        self.verdicts.passed_by_value.extend(untested.into_iter().zip(passed));
        Ok(())
    }

    /// Tests both ends of the range. If they have the same verdict, looks for a different one between them.
    fn bracket(&mut self) -> Result<(), O::Error> {
        self.test(&[self.low, self.high])?;
        if self.verdicts.boundary().is_some() {
            return Ok(());
        }
        let middle = midpoint(self.low, self.high);
        self.test(&[midpoint(self.low, middle), middle, midpoint(middle, self.high)])
    }

    /// If the key is a limit, tests the peak use of the passing trial and the value just below it. That peak
    /// is often the smallest sufficient limit, so these two trials give the exact answer.
    fn try_peak_use(&mut self) -> Result<(), O::Error> {
        let Some(Boundary { good, bad }) = self.verdicts.boundary() else { return Ok(()) };
        match self.oracle.peak_use(good) {
            Some(peak) if bad < peak && peak < good => self.test(&[peak - 1, peak]),
            _ => Ok(()),
        }
    }

    fn bisect(&mut self) -> Result<(), O::Error> {
        while let Some(Boundary { good, bad }) = self.verdicts.boundary() {
            if u128::from(good.abs_diff(bad)) <= self.tolerance(good).min(self.tolerance(bad)) {
                break;
            }
            self.test(&[midpoint(good.min(bad), good.max(bad))])?;
        }
        Ok(())
    }

    /// The requested precision at `value` as a distance, and at least 1.
    fn tolerance(&self, value: i64) -> u128 {
        (u128::from(value.unsigned_abs()) * u128::from(self.options.precision_percent) / 100).max(1)
    }

    /// Tests the widest untested gap on each side of the boundary, because bisection alone never notices a
    /// result that is not monotonic.
    fn spot_check(&mut self) -> Result<(), O::Error> {
        let Some(Boundary { good, bad }) = self.verdicts.boundary() else { return Ok(()) };
        let (below, above): (Vec<i64>, Vec<i64>) =
            self.verdicts.passed_by_value.keys().partition(|value| **value <= good.min(bad));
        let widest_gap = |side: Vec<i64>| {
            let gap = side.windows(2).max_by_key(|gap| gap[0].abs_diff(gap[1]))?;
            Some(midpoint(gap[0], gap[1]))
        };
        let values: Vec<i64> = [below, above].into_iter().filter_map(widest_gap).collect();
        self.test(&values)?;
        self.bisect()
    }

    /// Starts the confirmation phase, which tests the passing side of the `searched` boundary again.
    fn confirm(&mut self, searched: &Verdicts) -> Result<(), O::Error> {
        self.phase = Phase::Confirm;
        self.verdicts = Verdicts::default();
        match searched.boundary() {
            Some(Boundary { good, bad }) => {
                // The failing value is not tested again. The confirmation's longer run could dilute the cause
                // of the failure, such as one outage, and so move the answer to the unsafe side.
                self.verdicts.passed_by_value.insert(bad, false);
                self.retreat(Boundary { good, bad })
            }
            // Every value passed, so confirm both ends.
            None if searched.passed(self.low) => {
                self.test(&[self.low, self.high])?;
                self.bisect()
            }
            None => Ok(()),
        }
    }

    /// Moves `distance` from `start` in the direction of `sign` (1 or -1), and on to the next round number.
    /// Stops at the end of the range.
    fn step_from(&self, start: i64, sign: i128, distance: u128) -> i64 {
        // Round to the largest power of ten that exceeds neither the distance nor the precision.
        let round_to = 10_i128.pow(distance.clamp(1, self.tolerance(start)).ilog10());
        let exact = i128::from(start) + sign * distance as i128;
        // The distance from `exact` to the next multiple of `round_to` in the direction of `sign`.
        let to_next_multiple = (-sign * exact).rem_euclid(round_to);
        let rounded = exact + sign * to_next_multiple;
        rounded.clamp(self.low.into(), self.high.into()) as i64
    }

    /// Tests the good side of a boundary. While that fails, moves further away from the bad side.
    fn retreat(&mut self, boundary: Boundary) -> Result<(), O::Error> {
        let mut value = boundary.good;
        let mut distance = u128::from(value.abs_diff(boundary.bad)).max(self.tolerance(value));
        loop {
            self.test(&[value])?;
            let next = self.step_from(value, -boundary.direction(), distance);
            let is_at_end_of_range = next == value;
            if self.verdicts.passed(value) || is_at_end_of_range {
                return self.bisect();
            }
            value = next;
            distance *= STEP_GROWTH;
        }
    }

    /// Steps away from the boundary on its bad side, and returns the first value that fails beyond doubt.
    /// Returns `None` if it reaches the end of the range first.
    fn find_clear_failure(&mut self, boundary: Boundary) -> Result<Option<i64>, O::Error> {
        let mut value = boundary.bad;
        let mut distance = self.tolerance(value);
        while !self.oracle.fails_clearly(value, self.phase)? {
            let next = self.step_from(value, boundary.direction(), distance);
            if next == value {
                return Ok(None);
            }
            value = next;
            // Double the step, so that a wide uncertain interval needs few trials.
            distance *= 2;
        }
        Ok(Some(value))
    }

    /// Moves the answer away from a failure that only some seeds show, because nearby values probably fail
    /// too, only more rarely.
    fn keep_margin(&mut self, boundary: Boundary, clearly_bad: Option<i64>) -> Result<(), O::Error> {
        let Some(seeds) = self.oracle.worst_case_seeds(boundary) else { return Ok(()) };
        let margin = self.safety_margin(boundary, clearly_bad, seeds);
        let good = self.step_from(boundary.good, -boundary.direction(), margin);
        // Forget the passes inside the margin, so that the boundary moves to `good`.
        let skipped = good.min(boundary.bad) + 1..good.max(boundary.bad);
        self.verdicts.passed_by_value.retain(|value, _| !skipped.contains(value));
        self.test(&[good])?;
        // If the moved answer fails as well, continue from it towards the safe end of the range.
        if self.verdicts.passed(good) { Ok(()) } else { self.retreat(Boundary { good, ..boundary }) }
    }

    /// How far to move the answer back from a good value that passed in this number of `seeds`.
    fn safety_margin(&self, boundary: Boundary, clearly_bad: Option<i64>, seeds: u64) -> u128 {
        let bad_end = if boundary.direction() > 0 { self.high } else { self.low };
        let uncertain_width = u128::from(clearly_bad.unwrap_or(bad_end).abs_diff(boundary.bad));
        let mut margin = (uncertain_width * MARGIN_FACTOR).div_ceil(seeds.into());
        if self.oracle.has_faults(boundary.good) {
            // With faults, keep a margin even at a sharp boundary. A fault can strike while one more message
            // is in flight than in any tested seed.
            margin = margin.max(self.tolerance(boundary.good));
        }
        margin
    }
}

/// A round value near the middle of `low..=high`, strictly inside if there is room. The middle of a positive
/// range is geometric, because precision is relative and low loads are cheaper to simulate.
fn midpoint(low: i64, high: i64) -> i64 {
    if low.abs_diff(high) < 2 {
        return low;
    }
    let low = i128::from(low);
    let high = i128::from(high);
    let middle = if low > 0 { (low * high).isqrt().max(low + 1) } else { low.midpoint(high) };
    // Round to a power of ten that is small enough to keep the result away from the ends.
    let slack = ((middle - low) / 2).max(1);
    let round_to = 10_i128.pow(slack.ilog10());
    ((middle + round_to / 2).div_euclid(round_to) * round_to) as i64
}
