//! The search of `groundhog size`: finds the value of a key at which a pass turns into a failure, in either
//! direction. An [`Oracle`] runs the trials.
//!
//! 1. Test both ends of the range, bisect, and spot-check each side of the boundary.
//! 2. Confirm the boundary with more thorough trials. This can only move it to the safe side.
//! 3. Find the nearest value that fails beyond doubt. Between it and the boundary, noise decides the verdict.
//! 4. For a *worst-case* requirement, which one bad seed violates, move the answer back by a safety margin.

use serde::Serialize;
use std::collections::BTreeMap;

/// The default for [`Options::precision_percent`].
pub const PRECISION_PERCENT: u8 = 1;

/// How much longer each step is than the last, while the confirmation moves the boundary.
const STEP_GROWTH: u128 = 3;

/// With N seeds, the safety margin is `MARGIN_FACTOR / N` of the distance from the first failure to the clear
/// one. If the chance that a seed fails rises linearly to one half over that distance, then N seeds show
/// their first failure within that margin with 99 % confidence. The factor is 2 ln 100, rounded up.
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

    /// Whether the passing trial of a value has faults.
    fn has_faults(&self, value: i64) -> bool;
}

/// How thoroughly to search.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Bisection ends when the passing and the failing value are this close, or adjacent.
    pub precision_percent: u8,
    /// Whether to run the confirmation phase.
    pub confirm: bool,
}

/// A passing value and the failing value next to it. Either may be the larger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Boundary {
    pub good: i64,
    pub bad: i64,
}

impl Boundary {
    /// 1 if larger values fail, and -1 if smaller ones do.
    pub fn direction(self) -> i128 {
        if self.good < self.bad { 1 } else { -1 }
    }
}

/// Whether each tested value passed.
#[derive(Clone, Debug, Default)]
pub struct Verdicts {
    pub passed_by_value: BTreeMap<i64, bool>,
}

impl Verdicts {
    /// Whether `value` passed. It must have been tested.
    fn passed(&self, value: i64) -> bool {
        self.passed_by_value[&value]
    }

    /// Every change of verdict, in ascending order. A monotonic result has at most one.
    pub fn boundaries(&self) -> Vec<Boundary> {
        let Self { passed_by_value } = self;
        let neighbours = passed_by_value.iter().zip(passed_by_value.iter().skip(1));
        let mut boundaries = Vec::new();
        for ((&low, &low_passed), (&high, &high_passed)) in neighbours {
            if low_passed && !high_passed {
                boundaries.push(Boundary { good: low, bad: high });
            } else if high_passed && !low_passed {
                boundaries.push(Boundary { good: high, bad: low });
            }
        }
        boundaries
    }

    /// The boundary nearest to a passing end of the range, which is the cautious choice if there are several.
    pub fn boundary(&self) -> Option<Boundary> {
        let boundaries = self.boundaries();
        let low_end_passed = *self.passed_by_value.values().next()?;
        if low_end_passed { boundaries.first().copied() } else { boundaries.last().copied() }
    }
}

/// The verdicts of both phases.
#[derive(Clone, Debug, Default)]
pub struct Finding {
    /// The verdicts before the confirmation.
    pub searched: Verdicts,
    /// The verdicts after the confirmation, if it is enabled, and the safety margin. Empty if the
    /// confirmation had nothing to confirm.
    pub confirmed: Verdicts,
    /// The value nearest to the boundary that fails beyond doubt, if the range has one.
    pub clearly_bad: Option<i64>,
}

impl Finding {
    /// The verdicts that the answer rests on.
    pub fn decisive(&self) -> &Verdicts {
        if self.confirmed.passed_by_value.is_empty() { &self.searched } else { &self.confirmed }
    }
}

/// Tests exactly these values.
pub fn tabulate<O: Oracle>(oracle: &mut O, values: &[i64]) -> Result<Finding, O::Error> {
    let passed = oracle.test(values, Phase::Search)?;
    let searched = Verdicts { passed_by_value: values.iter().copied().zip(passed).collect() };
    Ok(Finding { searched, ..Finding::default() })
}

/// Searches `low..=high`.
pub fn search<O: Oracle>(oracle: &mut O, low: i64, high: i64, options: Options) -> Result<Finding, O::Error> {
    let mut search =
        Search { oracle, low, high, options, phase: Phase::Search, verdicts: Verdicts::default() };
    search.test(&[low, high])?;
    if search.verdicts.boundary().is_none() {
        // Both ends have the same verdict, so look for a different one between them.
        let middle = midpoint(low, high);
        search.test(&[midpoint(low, middle), middle, midpoint(middle, high)])?;
    }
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

    /// The value at least `distance` from `start`, in the direction of `sign` (1 or -1), but within the
    /// range. Digits beyond the precision are rounded away from `start`.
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
            if self.verdicts.passed(value) || next == value {
                return self.bisect();
            }
            value = next;
            distance *= STEP_GROWTH;
        }
    }

    /// Steps from the boundary's bad side to the first value that fails beyond doubt.
    fn find_clear_failure(&mut self, boundary: Boundary) -> Result<Option<i64>, O::Error> {
        let mut value = boundary.bad;
        let mut distance = self.tolerance(value);
        while !self.oracle.fails_clearly(value, self.phase)? {
            let next = self.step_from(value, boundary.direction(), distance);
            if next == value {
                return Ok(None);
            }
            value = next;
            distance *= 2;
        }
        Ok(Some(value))
    }

    /// Moves the answer away from a failure that only some seeds show, because nearby values probably fail
    /// too, only more rarely.
    fn keep_margin(&mut self, boundary: Boundary, clearly_bad: Option<i64>) -> Result<(), O::Error> {
        let Some(seeds) = self.oracle.worst_case_seeds(boundary) else { return Ok(()) };
        let end = if boundary.direction() > 0 { self.high } else { self.low };
        let uncertain_width = u128::from(clearly_bad.unwrap_or(end).abs_diff(boundary.bad));
        let mut margin = (uncertain_width * MARGIN_FACTOR).div_ceil(seeds.into());
        if self.oracle.has_faults(boundary.good) {
            // With faults, keep a margin even at a sharp boundary. A fault can strike while one more message
            // is in flight than in any tested seed.
            margin = margin.max(self.tolerance(boundary.good));
        }
        let good = self.step_from(boundary.good, -boundary.direction(), margin);
        // Forget the passes inside the margin, so that the boundary moves to `good`.
        let skipped = good.min(boundary.bad) + 1..good.max(boundary.bad);
        self.verdicts.passed_by_value.retain(|value, _| !skipped.contains(value));
        self.test(&[good])?;
        // If the moved answer fails as well, continue from it towards the safe end of the range.
        if self.verdicts.passed(good) { Ok(()) } else { self.retreat(Boundary { good, ..boundary }) }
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::RangeInclusive;

    struct FakeOracle<F> {
        passes: F,
        /// The peak use that every trial reports.
        peak: Option<i64>,
        /// Failures below this value are within the noise. With `None`, every failure is clear.
        fails_clearly_from: Option<i64>,
    }

    impl<F: Fn(i64, Phase) -> bool> Oracle for FakeOracle<F> {
        type Error = std::convert::Infallible;

        fn test(&mut self, values: &[i64], phase: Phase) -> Result<Vec<bool>, Self::Error> {
            Ok(values.iter().map(|value| (self.passes)(*value, phase)).collect())
        }

        fn peak_use(&self, _: i64) -> Option<i64> {
            self.peak
        }

        fn fails_clearly(&mut self, value: i64, _: Phase) -> Result<bool, Self::Error> {
            Ok(self.fails_clearly_from.is_none_or(|from| value >= from))
        }

        fn worst_case_seeds(&self, _: Boundary) -> Option<u64> {
            Some(32)
        }

        fn has_faults(&self, _: i64) -> bool {
            false
        }
    }

    /// Values of `precision_percent`.
    const EXACT: u8 = 0;
    const ONE_PERCENT: u8 = 1;

    /// Searches `range` and confirms the result, with trials that have no noise.
    fn find(
        range: RangeInclusive<i64>,
        precision_percent: u8,
        passes: impl Fn(i64, Phase) -> bool,
    ) -> Finding {
        let options = Options { precision_percent, confirm: true };
        let mut oracle = FakeOracle { passes, peak: None, fails_clearly_from: None };
        let Ok(finding) = search(&mut oracle, *range.start(), *range.end(), options);
        finding
    }

    #[test]
    fn every_threshold_is_found_in_both_directions() {
        for (low, high) in [(-40, 300), (0, 300), (1, 300), (1, 2), (i64::MIN, i64::MAX)] {
            for threshold in low.max(-40)..high.min(300) {
                let load = find(low..=high, EXACT, |value, _| value <= threshold);
                assert_eq!(load.confirmed.boundary(), Some(Boundary { good: threshold, bad: threshold + 1 }));
                let limit = find(low..=high, EXACT, |value, _| value > threshold);
                assert_eq!(
                    limit.confirmed.boundary(),
                    Some(Boundary { good: threshold + 1, bad: threshold })
                );
            }
        }
    }

    #[test]
    fn a_wide_range_is_bisected_to_one_percent_in_few_trials() {
        let finding = find(1..=1_000_000, ONE_PERCENT, |value, _| value <= 45_678);
        let Boundary { good, bad } = finding.confirmed.boundary().expect("it is bracketed");
        assert!((good..bad).contains(&45_678) && (bad - good) * 100 <= good, "{finding:?}");
        // The two ends and the spot checks take 4 trials. Geometric bisection to 1 % takes about 11 more.
        assert!(finding.searched.passed_by_value.len() <= 16, "{finding:?}");
    }

    #[test]
    fn the_confirmation_moves_the_answer_only_to_the_safe_side() {
        for threshold in [0, 120, 499, 501, 900, 1_000] {
            // The search passes up to 500, and the confirmation up to `threshold`.
            let passes = |value, phase| value <= if phase == Phase::Search { 500 } else { threshold };
            // With a threshold of 0, every value fails the confirmation, so there is no boundary.
            let expected =
                (threshold > 0).then_some(Boundary { good: threshold.min(500), bad: threshold.min(500) + 1 });
            assert_eq!(find(1..=1_000, EXACT, passes).decisive().boundary(), expected);
        }
    }

    #[test]
    fn a_failure_that_few_seeds_show_gets_a_margin() {
        let mut oracle =
            FakeOracle { passes: |value, _| value <= 500, peak: None, fails_clearly_from: Some(560) };
        let Ok(finding) = search(&mut oracle, 1, 1_000, Options { precision_percent: 0, confirm: true });
        // The first failure is at 501. Doubling steps then test 502, 504, 508, 516, 532 and 564, and only the
        // last of these fails clearly.
        assert_eq!(finding.clearly_bad, Some(564));
        // The fake oracle reports 32 seeds, so the margin is (564 - 501) * 10 / 32, rounded up to 20. The
        // answer therefore moves from 500 to 480.
        assert_eq!(finding.decisive().boundary(), Some(Boundary { good: 480, bad: 501 }));
    }

    #[test]
    fn a_margin_has_no_digits_beyond_the_precision() {
        let mut oracle = FakeOracle {
            passes: |value, _| value <= 4_900_000,
            peak: None,
            fails_clearly_from: Some(5_600_000),
        };
        let Ok(finding) =
            search(&mut oracle, 1_000_000, 10_000_000, Options { precision_percent: 2, confirm: true });
        let good = finding.decisive().boundary().expect("it is bracketed").good;
        // The margin moves the answer well below 4,900,000. The precision is just under 100,000 there, so
        // values are rounded to multiples of 10,000.
        assert!(good < 4_700_000 && good % 10_000 == 0, "{finding:?}");
        assert_eq!(finding.clearly_bad.map(|value| value % 10_000), Some(0));
    }

    #[test]
    fn noise_in_the_confirmation_does_not_reverse_the_direction() {
        // The confirmation fails 50 but would pass 51, which could suggest that larger values are safe.
        let passes =
            |value, phase| if phase == Phase::Search { value <= 50 } else { value < 50 || value == 51 };
        assert_eq!(find(1..=100, EXACT, passes).decisive().boundary(), Some(Boundary { good: 49, bad: 50 }));
    }

    #[test]
    fn a_failure_on_the_passing_side_is_noticed_and_becomes_the_answer() {
        let finding = find(0..=1_000, EXACT, |value, _| value < 900 && !(200..350).contains(&value));
        // The verdict changes at 200, 350 and 900.
        assert_eq!(finding.searched.boundaries().len(), 3);
        assert_eq!(finding.decisive().boundary(), Some(Boundary { good: 199, bad: 200 }));
    }

    #[test]
    fn peak_use_gives_an_exact_answer_and_a_wrong_peak_does_no_harm() {
        let options = Options { precision_percent: 1, confirm: false };
        // The true limit is 90,050. With a wrong peak, bisection still gets within 1 % of it.
        for (peak, highest_answer) in [(90_050, 90_050), (20_000, 90_950), (150_000, 90_950)] {
            let mut oracle =
                FakeOracle { passes: |value, _| value >= 90_050, peak: Some(peak), fails_clearly_from: None };
            let Ok(finding) = search(&mut oracle, 10_000, 200_000, options);
            let boundary = finding.decisive().boundary().expect("it is bracketed");
            assert!((90_050..=highest_answer).contains(&boundary.good), "{finding:?}");
        }
    }
}
