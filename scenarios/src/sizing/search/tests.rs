//! Tests the search of `groundhog size` against a fake oracle, which asks a closure instead of simulating.

use super::{Boundary, Finding, Goal, Options, Oracle, Phase, Reading, WorstCase, search};
use std::ops::RangeInclusive;

struct FakeOracle<F> {
    passes: F,
    /// The excess that each value measures, if any.
    excess: Option<fn(f64) -> f64>,
    /// If the varied key is a limit: the peak use of that limit, which every trial reports.
    peak: Option<i64>,
    /// The lowest value whose failure is clear. With `None`, every failure is clear, so the margin is 0.
    fails_clearly_from: Option<i64>,
}

impl<F: Fn(i64, Phase) -> bool> Oracle for FakeOracle<F> {
    type Error = std::convert::Infallible;

    fn test(&mut self, values: &[i64], phase: Phase, _: Goal) -> Result<Vec<bool>, Self::Error> {
        Ok(values.iter().map(|value| (self.passes)(*value, phase)).collect())
    }

    fn reading(&self, value: i64) -> Option<Reading> {
        self.excess.map(|excess| Reading { excess: excess(value as f64), noise: 0.0 })
    }

    fn peak_use(&self, _: i64) -> Option<i64> {
        self.peak
    }

    fn estimate(&mut self, Boundary { good, bad }: Boundary) -> Option<i64> {
        self.peak.filter(|peak| bad < *peak && *peak <= good)
    }

    fn fails_clearly(&self, value: i64) -> bool {
        self.fails_clearly_from.is_none_or(|from| value >= from)
    }

    /// One bad seed violates the requirement, and the good value has passed 32 seeds.
    fn worst_case(&self, _: Boundary) -> Option<WorstCase> {
        Some(WorstCase { seeds: 32, has_few_seeds: false, has_faults: false })
    }
}

/// Values of `precision_percent`.
const EXACT: u8 = 0;
const ONE_PERCENT: u8 = 1;

/// Searches `range` and confirms the result, with an oracle whose failures are all clear.
fn find(range: RangeInclusive<i64>, precision_percent: u8, passes: impl Fn(i64, Phase) -> bool) -> Finding {
    let options = Options { precision_percent, confirm: true };
    let mut oracle = FakeOracle { passes, excess: None, peak: None, fails_clearly_from: None };
    let (finding, Ok(())) = search(&mut oracle, *range.start(), *range.end(), options);
    finding
}

#[test]
fn every_threshold_is_found_in_both_directions() {
    for (low, high) in [(-40, 300), (0, 300), (1, 300), (1, 2), (i64::MIN, i64::MAX)] {
        for threshold in low.max(-40)..high.min(300) {
            let load = find(low..=high, EXACT, |value, _| value <= threshold);
            assert_eq!(load.confirmed.boundary(), Some(Boundary { good: threshold, bad: threshold + 1 }));
            let limit = find(low..=high, EXACT, |value, _| value > threshold);
            assert_eq!(limit.confirmed.boundary(), Some(Boundary { good: threshold + 1, bad: threshold }));
        }
    }
}

#[test]
fn a_wide_range_is_bisected_to_one_percent_in_few_trials() {
    let finding = find(1..=1_000_000, ONE_PERCENT, |value, _| value <= 45_678);
    let Boundary { good, bad } = finding.confirmed.boundary().expect("it is bracketed");
    assert!((good..bad).contains(&45_678) && (bad - good) * 100 <= good, "{finding:?}");
    // The low end and the spot check take 2 trials. Geometric bisection to 1 % takes about 11 more.
    assert!(finding.searched.passed_by_value.len() <= 14, "{finding:?}");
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
    let mut oracle = FakeOracle {
        passes: |value, _| value <= 500,
        excess: None,
        peak: None,
        fails_clearly_from: Some(560),
    };
    let (finding, Ok(())) = search(&mut oracle, 1, 1_000, Options { precision_percent: 0, confirm: true });
    // The first failure is at 501. Doubling steps then test 502, 504, 508, 516, 532 and 564, and only the
    // last of these fails clearly.
    assert_eq!(finding.clearly_bad, Some(564));
    // With a `MARGIN_FACTOR` of 10 and 32 seeds, the margin is (564 - 501) * 10 / 32, rounded up to 20. The
    // answer therefore moves from 500 to 480.
    assert_eq!(finding.decisive().boundary(), Some(Boundary { good: 480, bad: 501 }));
}

#[test]
fn a_margin_has_no_digits_beyond_the_precision() {
    let mut oracle = FakeOracle {
        passes: |value, _| value <= 4_900_000,
        excess: None,
        peak: None,
        fails_clearly_from: Some(5_600_000),
    };
    let (finding, Ok(())) =
        search(&mut oracle, 1_000_000, 10_000_000, Options { precision_percent: 2, confirm: true });
    let good = finding.decisive().boundary().expect("it is bracketed").good;
    // The margin moves the answer well below 4,900,000. Values are rounded to the largest power of ten
    // within the precision. That is 10,000, because 2 % of 4,900,000 is 98,000.
    assert!(good < 4_700_000 && good % 10_000 == 0, "{finding:?}");
    assert_eq!(finding.clearly_bad.map(|value| value % 10_000), Some(0));
}

#[test]
fn noise_in_the_confirmation_does_not_reverse_the_direction() {
    // The confirmation fails 50 but would pass 51, which could suggest that larger values are safe.
    let passes = |value, phase| if phase == Phase::Search { value <= 50 } else { value < 50 || value == 51 };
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
    // The search first tries the peak use as the limit. The smallest sufficient limit is 90,050, and with a
    // wrong peak, bisection still gets within 1 % of it.
    for (peak, highest_answer) in [(90_050, 90_050), (20_000, 90_950), (150_000, 90_950)] {
        let mut oracle = FakeOracle {
            passes: |value, _| value >= 90_050,
            excess: None,
            peak: Some(peak),
            fails_clearly_from: None,
        };
        let (finding, Ok(())) = search(&mut oracle, 10_000, 200_000, options);
        let boundary = finding.decisive().boundary().expect("it is bracketed");
        assert!((90_050..=highest_answer).contains(&boundary.good), "{finding:?}");
    }
}

#[test]
fn measured_values_save_trials_and_misleading_ones_cost_few() {
    let proportional: fn(f64) -> f64 = |value| (value / 45_678.5).ln();
    let cliff: fn(f64) -> f64 = |value| if value < 45_678.5 { -0.01 } else { 9.0 };
    for (excess, max_trials) in [(proportional, 6), (cliff, 17)] {
        let passes = |value, _| value <= 45_678;
        let mut oracle = FakeOracle { passes, excess: Some(excess), peak: None, fails_clearly_from: None };
        let (finding, Ok(())) =
            search(&mut oracle, 1, 1_000_000, Options { precision_percent: 1, confirm: true });
        let Boundary { good, bad } = finding.confirmed.boundary().expect("it is bracketed");
        assert!((good..bad).contains(&45_678) && (bad - good) * 100 <= good, "{finding:?}");
        assert!(finding.searched.passed_by_value.len() <= max_trials, "{finding:?}");
    }
}

/// Has large runs and a gauge with a peak of 100,000. Values pass from `needed` on.
struct LargeOracle {
    needed: i64,
}

impl Oracle for LargeOracle {
    type Error = std::convert::Infallible;

    fn test(&mut self, values: &[i64], _: Phase, _: Goal) -> Result<Vec<bool>, Self::Error> {
        Ok(values.iter().map(|value| *value >= self.needed).collect())
    }

    fn reading(&self, _: i64) -> Option<Reading> {
        None
    }

    fn peak_use(&self, _: i64) -> Option<i64> {
        None
    }

    fn estimate(&mut self, Boundary { good, bad }: Boundary) -> Option<i64> {
        Some(100_000).filter(|peak| bad < *peak && *peak <= good)
    }

    fn fails_clearly(&self, value: i64) -> bool {
        value < self.needed
    }

    fn worst_case(&self, _: Boundary) -> Option<WorstCase> {
        None
    }

    fn has_large_runs(&self, _: i64) -> bool {
        true
    }
}

#[test]
fn with_large_runs_only_the_confirmation_tests_an_estimate_and_it_corrects_a_wrong_one() {
    let find = |needed| {
        let options = Options { precision_percent: 1, confirm: true };
        let (finding, Ok(())) = search(&mut LargeOracle { needed }, 10_000, 400_000, options);
        finding
    };
    let right = find(100_100);
    assert_eq!(right.decisive().boundary(), Some(Boundary { good: 100_500, bad: 99_990 }));
    assert_eq!(Vec::from_iter(right.searched.passed_by_value.into_keys()), [10_000, 60_000, 99_990, 400_000]);
    for needed in [70_000, 130_000] {
        let good = find(needed).decisive().boundary().expect("it is bracketed").good;
        assert!((needed..=needed + needed / 100).contains(&good), "{good}");
    }
}

/// Passes up to 500. It is short of time from the start, and has none left after a number of calls.
struct HurriedOracle {
    calls_left: u32,
}

impl Oracle for HurriedOracle {
    type Error = ();

    fn test(&mut self, values: &[i64], _: Phase, _: Goal) -> Result<Vec<bool>, ()> {
        self.calls_left = self.calls_left.checked_sub(1).ok_or(())?;
        Ok(values.iter().map(|value| *value <= 500).collect())
    }

    fn reading(&self, _: i64) -> Option<Reading> {
        None
    }

    fn peak_use(&self, _: i64) -> Option<i64> {
        None
    }

    fn fails_clearly(&self, value: i64) -> bool {
        value > 500
    }

    fn worst_case(&self, _: Boundary) -> Option<WorstCase> {
        None
    }

    fn must_hurry(&self) -> bool {
        true
    }
}

#[test]
fn a_search_that_is_short_of_time_confirms_its_first_bracket() {
    let options = Options { precision_percent: 1, confirm: true };
    let stopped_after = |calls_left| search(&mut HurriedOracle { calls_left }, 100, 10_000, options);
    // The first call tests 100 and 1,000, and the second confirms 100.
    let (finding, result) = stopped_after(1);
    assert_eq!((finding.confirmed.boundary(), result), (None, Err(())));
    let (finding, result) = stopped_after(2);
    assert_eq!((finding.confirmed.boundary(), result), (Some(Boundary { good: 100, bad: 1_000 }), Err(())));
    assert!(finding.was_hurried && finding.clearly_bad == Some(1_000), "{finding:?}");
}
