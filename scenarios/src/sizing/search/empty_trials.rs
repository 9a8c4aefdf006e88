//! Leaves out the values whose trials have nothing to measure, such as a rate of 0. They neither pass nor fail, so they
//! say nothing about the direction of a search.

use super::{Oracle, Search, Support, Verdicts, midpoint};

/// The first step from an empty start is this fraction of the range.
const FIRST_STEP_DIVISOR: u64 = 1_000;

const STEP_GROWTH: u128 = 4;

/// Removes the verdicts of empty trials, unless there are no others.
pub(super) fn leave_out(oracle: &impl Oracle, verdicts: &mut Verdicts) {
    let is_measured = |value: &i64| oracle.support(*value) != Support::None;
    if verdicts.passed_by_value.keys().any(is_measured) {
        verdicts.passed_by_value.retain(|value, _| is_measured(value));
    }
}

impl<O: Oracle> Search<'_, O> {
    /// If the low end is empty, raises it until it has enough messages. It and `middle` have been tested.
    pub(super) fn skip_empty_start(&mut self, middle: i64) -> Result<(), O::Error> {
        if self.oracle.support(self.low) != Support::None {
            return Ok(());
        }
        let mut distance = u128::from(self.low.abs_diff(self.high) / FIRST_STEP_DIVISOR).max(1);
        let mut measured = middle;
        if self.oracle.support(middle) == Support::None {
            self.test(&[self.high], self.goal())?;
            if self.oracle.support(self.high) == Support::None {
                return Ok(());
            }
            self.low = middle;
            measured = self.high;
        }
        while self.low < measured && self.oracle.support(self.low) != Support::Enough {
            let halfway = midpoint(self.low, measured).max(self.low + 1);
            let next = self.step_from(self.low, 1, distance).min(halfway);
            self.test(&[next], self.goal())?;
            // A weak pass is still the only sign that the answer is below a failure.
            if self.oracle.support(self.low) == Support::Weak && self.oracle.fails_clearly(next) {
                break;
            }
            self.low = next;
            distance = distance.saturating_mul(STEP_GROWTH);
        }
        let low = self.low;
        self.verdicts.passed_by_value.retain(|value, _| *value >= low);
        Ok(())
    }
}
