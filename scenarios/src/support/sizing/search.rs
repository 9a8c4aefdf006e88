//! Finds the value at which a pass turns into a failure, in either direction.
//!
//! The search tests both ends, bisects, spot-checks each side of the boundary, and confirms the boundary with more thorough
//! trials. If those disagree, it moves the boundary until they agree.

use serde::Serialize;
use std::collections::BTreeMap;

/// The default for [`Options::precision_percent`].
pub const PRECISION_PERCENT: u8 = 1;

/// How much longer each step is than the last, while the confirmation moves the boundary.
const STEP_GROWTH: i128 = 3;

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
}

/// How thoroughly to search.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Bisection ends when the passing and the failing value are this close, or adjacent.
    pub precision_percent: u8,
    pub confirm: bool,
}

/// A passing value and the failing value next to it. Either may be the larger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Boundary {
    pub good: i64,
    pub bad: i64,
}

/// Whether each tested value passed.
#[derive(Clone, Debug, Default)]
pub struct Verdicts(pub BTreeMap<i64, bool>);

impl Verdicts {
    /// Every change of verdict, in ascending order. A monotonic result has at most one.
    pub fn boundaries(&self) -> Vec<Boundary> {
        let neighbours = self.0.iter().zip(self.0.iter().skip(1));
        let changes = neighbours.filter_map(|((&low, low_passed), (&high, high_passed))| {
            match (low_passed, high_passed) {
                (true, false) => Some(Boundary { good: low, bad: high }),
                (false, true) => Some(Boundary { good: high, bad: low }),
                _ => None,
            }
        });
        changes.collect()
    }

    /// The boundary nearest to a passing end of the range, which is the cautious choice if there are several.
    pub fn boundary(&self) -> Option<Boundary> {
        let boundaries = self.boundaries();
        let low_end_passed = *self.0.values().next()?;
        if low_end_passed { boundaries.first().copied() } else { boundaries.last().copied() }
    }
}

/// The verdicts of both phases.
#[derive(Clone, Debug, Default)]
pub struct Finding {
    pub searched: Verdicts,
    /// Empty if nothing was confirmed.
    pub confirmed: Verdicts,
}

impl Finding {
    /// The verdicts that the answer rests on.
    pub fn decisive(&self) -> &Verdicts {
        if self.confirmed.0.is_empty() { &self.searched } else { &self.confirmed }
    }
}

/// Tests exactly these values.
pub fn tabulate<O: Oracle>(oracle: &mut O, values: &[i64]) -> Result<Finding, O::Error> {
    let passed = oracle.test(values, Phase::Search)?;
    let searched = Verdicts(values.iter().copied().zip(passed).collect());
    Ok(Finding { searched, confirmed: Verdicts::default() })
}

/// Searches `low..=high`.
pub fn search<O: Oracle>(oracle: &mut O, low: i64, high: i64, options: Options) -> Result<Finding, O::Error> {
    let mut search =
        Search { oracle, low, high, options, phase: Phase::Search, verdicts: Verdicts::default() };
    search.test(&[low, high])?;
    if search.verdicts.boundary().is_none() {
        let middle = midpoint(low, high);
        search.test(&[midpoint(low, middle), middle, midpoint(middle, high)])?;
    }
    search.try_peak_use()?;
    search.bisect()?;
    search.spot_check()?;
    let searched = std::mem::take(&mut search.verdicts);
    if options.confirm {
        search.confirm(&searched)?;
    }
    Ok(Finding { searched, confirmed: search.verdicts })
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
    fn test(&mut self, values: &[i64]) -> Result<(), O::Error> {
        let mut untested = values.to_vec();
        untested.dedup();
        untested.retain(|value| !self.verdicts.0.contains_key(value));
        let passed = self.oracle.test(&untested, self.phase)?;
        self.verdicts.0.extend(untested.into_iter().zip(passed));
        Ok(())
    }

    /// The smallest sufficient limit is often the peak use of a generous one. Two trials then give the exact answer.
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

    fn tolerance(&self, value: i64) -> u128 {
        (u128::from(value.unsigned_abs()) * u128::from(self.options.precision_percent) / 100).max(1)
    }

    /// Bisection alone can never contradict itself, so test the widest untested gap on each side of the boundary.
    fn spot_check(&mut self) -> Result<(), O::Error> {
        let Some(Boundary { good, bad }) = self.verdicts.boundary() else { return Ok(()) };
        let (below, above): (Vec<i64>, Vec<i64>) =
            self.verdicts.0.keys().partition(|value| **value <= good.min(bad));
        let widest_gap = |side: Vec<i64>| {
            let gap = side.windows(2).max_by_key(|gap| gap[0].abs_diff(gap[1]))?;
            Some(midpoint(gap[0], gap[1]))
        };
        let values: Vec<i64> = [below, above].into_iter().filter_map(widest_gap).collect();
        self.test(&values)?;
        self.bisect()
    }

    fn confirm(&mut self, searched: &Verdicts) -> Result<(), O::Error> {
        self.phase = Phase::Confirm;
        match searched.boundary() {
            Some(boundary) => self.rebracket(boundary)?,
            None if searched.0[&self.low] => self.test(&[self.low, self.high])?,
            None => {}
        }
        self.bisect()
    }

    /// Retests a boundary. If both values now agree, steps away from it until the verdict changes or the range ends.
    fn rebracket(&mut self, Boundary { good, bad }: Boundary) -> Result<(), O::Error> {
        self.test(&[good, bad])?;
        let good_passed = self.verdicts.0[&good];
        if !good_passed {
            // Noise can let the worse value pass alone. That must not reverse the direction of the answer.
            self.verdicts.0.remove(&bad);
        }
        let (mut value, away_from) = if good_passed { (bad, good) } else { (good, bad) };
        let (end, direction) = if value > away_from { (self.high, 1) } else { (self.low, -1) };
        let mut step = direction * i128::from(good.abs_diff(bad)).max(self.tolerance(value) as i128 / 2);
        while self.verdicts.boundary().is_none() && value != end {
            value = (i128::from(value) + step).clamp(self.low.into(), self.high.into()) as i64;
            step *= STEP_GROWTH;
            self.test(&[value])?;
        }
        Ok(())
    }
}

/// A round value near the middle of `low..=high`, strictly inside if there is room. The middle of a positive range is
/// geometric, because precision is relative and low loads are cheaper to simulate.
fn midpoint(low: i64, high: i64) -> i64 {
    if low.abs_diff(high) < 2 {
        return low;
    }
    let low = i128::from(low);
    let high = i128::from(high);
    let middle = if low > 0 { (low * high).isqrt().max(low + 1) } else { low.midpoint(high) };
    let slack = ((middle - low) / 2).max(1);
    let unit = 10_i128.pow(slack.ilog10());
    ((middle + unit / 2).div_euclid(unit) * unit) as i64
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Rule<F> {
        passes: F,
        peak: Option<i64>,
    }

    impl<F: Fn(i64, Phase) -> bool> Oracle for Rule<F> {
        type Error = std::convert::Infallible;

        fn test(&mut self, values: &[i64], phase: Phase) -> Result<Vec<bool>, Self::Error> {
            Ok(values.iter().map(|value| (self.passes)(*value, phase)).collect())
        }

        fn peak_use(&self, _: i64) -> Option<i64> {
            self.peak
        }
    }

    fn find(low: i64, high: i64, precision_percent: u8, passes: impl Fn(i64, Phase) -> bool) -> Finding {
        let options = Options { precision_percent, confirm: true };
        let Ok(finding) = search(&mut Rule { passes, peak: None }, low, high, options);
        finding
    }

    #[test]
    fn every_threshold_is_found_in_both_directions() {
        for (low, high) in [(-40, 300), (0, 300), (1, 300), (1, 2), (i64::MIN, i64::MAX)] {
            for edge in low.max(-40)..high.min(300) {
                let load = find(low, high, 0, |value, _| value <= edge);
                assert_eq!(load.confirmed.boundary(), Some(Boundary { good: edge, bad: edge + 1 }));
                let limit = find(low, high, 0, |value, _| value > edge);
                assert_eq!(limit.confirmed.boundary(), Some(Boundary { good: edge + 1, bad: edge }));
            }
        }
    }

    #[test]
    fn a_wide_range_is_bisected_to_one_percent_in_few_trials() {
        let finding = find(1, 1_000_000, 1, |value, _| value <= 45_678);
        let Boundary { good, bad } = finding.confirmed.boundary().expect("it is bracketed");
        assert!((good..bad).contains(&45_678) && (bad - good) * 100 <= good, "{finding:?}");
        assert!(finding.searched.0.len() <= 16, "{finding:?}");
    }

    #[test]
    fn the_confirmation_overrules_the_search() {
        for edge in [0, 120, 499, 501, 900, 1_000] {
            let passes = |value, phase| value <= if phase == Phase::Search { 500 } else { edge };
            let expected = (1..1_000).contains(&edge).then_some(Boundary { good: edge, bad: edge + 1 });
            assert_eq!(find(1, 1_000, 0, passes).decisive().boundary(), expected);
        }
    }

    #[test]
    fn noise_in_the_confirmation_does_not_reverse_the_direction() {
        let passes =
            |value, phase| if phase == Phase::Search { value <= 50 } else { value < 50 || value == 51 };
        assert_eq!(find(1, 100, 0, passes).decisive().boundary(), Some(Boundary { good: 49, bad: 50 }));
    }

    #[test]
    fn a_failure_on_the_passing_side_is_noticed_and_becomes_the_answer() {
        let finding = find(0, 1_000, 0, |value, _| value < 900 && !(200..350).contains(&value));
        assert_eq!(finding.searched.boundaries().len(), 3);
        assert_eq!(finding.decisive().boundary(), Some(Boundary { good: 199, bad: 200 }));
    }

    #[test]
    fn peak_use_gives_an_exact_answer_and_a_wrong_peak_does_no_harm() {
        let options = Options { precision_percent: 1, confirm: false };
        for (peak, most) in [(90_050, 90_050), (20_000, 90_950), (150_000, 90_950)] {
            let mut rule = Rule { passes: |value, _| value >= 90_050, peak: Some(peak) };
            let Ok(finding) = search(&mut rule, 10_000, 200_000, options);
            let boundary = finding.decisive().boundary().expect("it is bracketed");
            assert!((90_050..=most).contains(&boundary.good), "{finding:?}");
        }
    }
}
