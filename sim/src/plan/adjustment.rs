//! Records of settings that a plan does not apply as requested.

use super::Plan;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::sync::Arc;

/// A setting that was changed or left unused while a plan was generated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Adjustment {
    /// The scenario key, such as `clocks.offset_ms`, or the plan field if no single key is affected.
    pub key: String,
    /// The requested value. Of several, this is the one that was changed the most.
    pub requested: i64,
    /// The value applied in its place, or `None` if the key had no effect.
    pub applied: Option<i64>,
    /// The number of values that were changed.
    pub times: u64,
    /// How to have the requested value applied. It names the keys to change.
    pub remedy: String,
}

impl Adjustment {
    /// One changed value.
    pub fn new(key: &str, requested: i64, applied: Option<i64>, remedy: &str) -> Self {
        Self { key: key.to_owned(), requested, applied, times: 1, remedy: remedy.to_owned() }
    }

    /// Adds this to a list that has one entry for each remedy and key. The result does not depend on the order of calls.
    pub fn merge_into(self, all: &mut Vec<Self>) {
        let size = |one: &Self| {
            (one.requested.abs_diff(one.applied.unwrap_or(0)), one.requested, Reverse(one.applied))
        };
        match all.binary_search_by(|one| (&one.remedy, &one.key).cmp(&(&self.remedy, &self.key))) {
            Err(index) => all.insert(index, self),
            Ok(index) => {
                let known = &mut all[index];
                known.times = known.times.saturating_add(self.times);
                if size(&self) > size(known) {
                    known.requested = self.requested;
                    known.applied = self.applied;
                }
            }
        }
    }
}

impl Plan {
    /// The settings that generation changed or left unused, and the repeated actions that `end_us` cuts short.
    pub fn adjustments(&self) -> Vec<Adjustment> {
        let mut all = self.own.adjustments.to_vec();
        // The shrinker ends a minimal case early on purpose.
        if self.shows.is_some() {
            return all;
        }
        for action in &self.actions {
            let Ok(Series { count, every_us }) = action.act.read() else { continue };
            let Some(intervals) = self.end_us.saturating_sub(action.at_us).checked_div(every_us) else {
                continue;
            };
            if intervals + 1 < u64::from(count) {
                let remedy =
                    "the run ends first; lower every_us, or raise end_us up to its limit of 100 days";
                let applied = Some((intervals + 1).cast_signed());
                Adjustment::new("actions.count", count.into(), applied, remedy).merge_into(&mut all);
            }
        }
        all
    }

    /// Drops the record of changed settings. This does not change the run.
    pub fn clear_adjustments(&mut self) {
        self.own.adjustments = Arc::default();
    }
}

/// The conventional fields of a repeated action.
#[derive(Deserialize)]
struct Series {
    count: u32,
    every_us: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merging_keeps_the_largest_change_in_any_order() {
        for changes in [[(10, 9), (-50, -5), (7, 0)], [(7, 0), (10, 9), (-50, -5)]] {
            let mut all = Vec::new();
            for (requested, applied) in changes {
                Adjustment::new("key", requested, Some(applied), "remedy").merge_into(&mut all);
            }
            assert_eq!(all, [Adjustment { times: 3, ..Adjustment::new("key", -50, Some(-5), "remedy") }]);
        }
    }
}
