//! The results of a search: which values of the varied key passed, and where a pass turns into a failure.

use std::collections::BTreeMap;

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
    pub(super) fn passed(&self, value: i64) -> bool {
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
    /// That is the lowest boundary if the lowest value passed, and otherwise the highest, even if both ends
    /// failed.
    pub fn boundary(&self) -> Option<Boundary> {
        let boundaries = self.boundaries();
        let low_end_passed = *self.passed_by_value.values().next()?;
        if low_end_passed { boundaries.first().copied() } else { boundaries.last().copied() }
    }

    /// The values that an answer vouches for: the good side of the boundary, or both ends if every value passed.
    pub fn answer_values(&self) -> Vec<i64> {
        if let Some(boundary) = self.boundary() {
            return vec![boundary.good];
        }
        let ends = [self.passed_by_value.first_key_value(), self.passed_by_value.last_key_value()];
        let passing = ends.into_iter().flatten().filter(|(_, passed)| **passed);
        let mut values = Vec::from_iter(passing.map(|(value, _)| *value));
        values.dedup();
        values
    }
}

/// The verdicts of both phases.
#[derive(Clone, Debug, Default)]
pub struct Finding {
    /// The verdicts before the confirmation.
    pub searched: Verdicts,
    /// The final verdicts, after the optional confirmation and after the safety margin is applied. Empty if
    /// the confirmation had no passing value to confirm.
    pub confirmed: Verdicts,
    /// The value nearest to the boundary that fails beyond doubt, if the range has one.
    pub clearly_bad: Option<i64>,
    /// Whether trials were skipped for lack of time.
    pub was_hurried: bool,
}

impl Finding {
    /// The verdicts that the answer rests on.
    pub fn decisive(&self) -> &Verdicts {
        if self.confirmed.passed_by_value.is_empty() { &self.searched } else { &self.confirmed }
    }
}
