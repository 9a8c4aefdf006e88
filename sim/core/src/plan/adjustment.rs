//! Records of settings that a plan does not apply as requested.
//!
//! For example, generation shortens a fault that does not fit into the run. The output lists each such change
//! under `adjusted`. Unless the change is harmless, the run does not show that a requirement is met.

use super::{CommonFields, Plan};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// A setting that was changed or left unused while a plan was generated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Adjustment {
    /// The scenario key, such as `clocks.offset_ms`, or the plan field if no single key is affected.
    pub key: String,
    /// The requested value. If several values of the key were changed, this is the one that changed the most.
    pub requested: i64,
    /// The value applied in its place, or `None` if the key had no effect.
    pub applied: Option<i64>,
    /// The number of values that were changed.
    pub times: u64,
    /// How to have the requested value applied. It names the keys to change.
    pub remedy: String,
    /// Whether the change cannot have lightened the load or the faults. Only then does a measurement still
    /// answer the question that was asked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub harmless: bool,
}

impl Adjustment {
    /// One changed value, which may have lightened the run.
    pub fn new(key: &str, requested: i64, applied: Option<i64>, remedy: &str) -> Self {
        Self { key: key.to_owned(), requested, applied, times: 1, remedy: remedy.to_owned(), harmless: false }
    }

    /// Something that happened to `subject` in one run, and that no pair of numbers describes.
    pub(crate) fn note(subject: &str, text: &str) -> Self {
        Self::new(subject, 0, None, text)
    }

    /// Whether it has no values, and its `remedy` describes what happened in `times` runs.
    pub const fn is_note(&self) -> bool {
        self.requested == 0 && self.applied.is_none()
    }

    /// Adds this to `adjustments`, which has one entry for each remedy and key, sorted by them. An entry
    /// keeps its largest change. The result does not depend on the order of calls.
    pub fn merge_into(self, adjustments: &mut Vec<Self>) {
        match adjustments
            .binary_search_by(|entry| (&entry.remedy, &entry.key).cmp(&(&self.remedy, &self.key)))
        {
            Err(index) => adjustments.insert(index, self),
            Ok(index) => {
                let existing = &mut adjustments[index];
                existing.times = existing.times.saturating_add(self.times);
                existing.harmless &= self.harmless;
                if self.rank() > existing.rank() {
                    existing.requested = self.requested;
                    existing.applied = self.applied;
                }
            }
        }
    }

    /// Orders adjustments by the size of their change. The two values themselves break ties.
    fn rank(&self) -> (u64, i64, Reverse<Option<i64>>) {
        let change = self.requested.abs_diff(self.applied.unwrap_or(0));
        (change, self.requested, Reverse(self.applied))
    }
}

impl Plan {
    /// The settings that generation changed or left unused, and the repeated actions that `end_us` cuts
    /// short.
    pub fn adjustments(&self) -> Vec<Adjustment> {
        let mut adjustments = if self.is_fixed { Vec::new() } else { self.adjusted.clone() };
        // The shrinker ends a minimal case early on purpose, so its actions are not checked.
        let is_minimal_case = self.shows.is_some();
        if is_minimal_case {
            return adjustments;
        }
        for action in &self.actions {
            let CommonFields { count, every_us, .. } = *action.act.common();
            let remaining_us = self.end_us.saturating_sub(action.at_us);
            // Without an interval, all repetitions happen at once, so they all fit.
            let Some(intervals) = remaining_us.checked_div(every_us) else { continue };
            // There is one repetition at the start, and one more after each whole interval.
            let fitting_count = intervals + 1;
            if fitting_count < count {
                let remedy =
                    "the run ends first; lower every_us, or raise end_us up to its limit of 100 days";
                let applied = Some(fitting_count.cast_signed());
                Adjustment::new("actions.count", count.cast_signed(), applied, remedy)
                    .merge_into(&mut adjustments);
            }
        }
        adjustments
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merging_keeps_the_largest_change_in_any_order() {
        // Each pair is (requested, applied). The change from -50 to -5 is the largest.
        for changes in [[(10, 9), (-50, -5), (7, 0)], [(7, 0), (10, 9), (-50, -5)]] {
            let mut merged = Vec::new();
            for (requested, applied) in changes {
                Adjustment::new("key", requested, Some(applied), "remedy").merge_into(&mut merged);
            }
            assert_eq!(merged, [Adjustment { times: 3, ..Adjustment::new("key", -50, Some(-5), "remedy") }]);
        }
    }
}
