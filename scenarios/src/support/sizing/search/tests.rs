//! Tests the search of `groundhog size` against a fake oracle, which asks a closure instead of simulating.

use super::{Boundary, Finding, Options, Oracle, Phase, search};
use std::ops::RangeInclusive;

struct FakeOracle<F> {
    passes: F,
    /// If the varied key is a limit: the peak use of that limit, which every trial reports.
    peak: Option<i64>,
    /// The lowest value whose failure is clear. With `None`, every failure is clear, so the margin is 0.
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

    /// One bad seed violates the requirement, and the good value has passed 32 seeds.
    fn worst_case_seeds(&self, _: Boundary) -> Option<u64> {
        Some(32)
    }

    /// With faults, the search would keep a margin even if every failure is clear.
    fn has_faults(&self, _: i64) -> bool {
        false
    }
}

/// Values of `precision_percent`.
const EXACT: u8 = 0;
const ONE_PERCENT: u8 = 1;

/// Searches `range` and confirms the result, with an oracle whose failures are all clear.
fn find(range: RangeInclusive<i64>, precision_percent: u8, passes: impl Fn(i64, Phase) -> bool) -> Finding {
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
            assert_eq!(limit.confirmed.boundary(), Some(Boundary { good: threshold + 1, bad: threshold }));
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
    // With a `MARGIN_FACTOR` of 10 and 32 seeds, the margin is (564 - 501) * 10 / 32, rounded up to 20. The
    // answer therefore moves from 500 to 480.
    assert_eq!(finding.decisive().boundary(), Some(Boundary { good: 480, bad: 501 }));
}

#[test]
fn a_margin_has_no_digits_beyond_the_precision() {
    let mut oracle =
        FakeOracle { passes: |value, _| value <= 4_900_000, peak: None, fails_clearly_from: Some(5_600_000) };
    let Ok(finding) =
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
        let mut oracle =
            FakeOracle { passes: |value, _| value >= 90_050, peak: Some(peak), fails_clearly_from: None };
        let Ok(finding) = search(&mut oracle, 10_000, 200_000, options);
        let boundary = finding.decisive().boundary().expect("it is bracketed");
        assert!((90_050..=highest_answer).contains(&boundary.good), "{finding:?}");
    }
}
