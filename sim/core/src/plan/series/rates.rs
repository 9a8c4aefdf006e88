//! Converts a rate of faults or bursts into their number in one run.
//!
//! If a section of a scenario sets `period_ms`, each of its counts is a *rate*: that many in each period.

use super::Series;
use super::keys::SeriesKeys;
use crate::plan::generator::adjust::Effect;
use crate::plan::{Draft, Key};
use std::ops::Range;

impl Draft {
    /// Converts a sampled count to a number per run. The count is a rate if its section specifies a period,
    /// and is returned unchanged otherwise.
    #[doc(hidden)]
    pub fn count_per_run(&self, key: &Key, count: u64) -> u64 {
        let has_period = SeriesKeys::for_path(key.path)
            .is_some_and(|keys| self.scenario.draws.contains_key(keys.period_ms.path));
        if !has_period {
            return count;
        }
        let Some(series) = Series::for_path(&self.scenario, key.path) else { return count };
        match &self.steady {
            Some(steady) if series.is_placed() => self.count_in_window(&series, count, &steady.window_us),
            // Otherwise the rate applies to the whole period with faults.
            _ => series.count_in(count, self.chaos_us),
        }
    }

    /// The number of occurrences in the measured time, at `count` per period.
    ///
    /// The measured time need not be a whole number of this series' periods, so the number is rounded up.
    /// For example, one fault per 4 s gives three faults in 10 s, which is one per 3.3 s. The user is warned
    /// if the resulting period is more than 1 % shorter than the requested one.
    fn count_in_window(&self, series: &Series<'_>, count: u64, window_us: &Range<u64>) -> u64 {
        let measured_us = window_us.end - window_us.start;
        let total = series.count_in(count, measured_us);
        if total == 0 {
            return 0;
        }
        // The time in which `count` occurrences really happen.
        let applied_period_ms = measured_us.saturating_mul(count).div_ceil(1_000) / total;
        let requested_period_ms = series.period_ms().unwrap_or(applied_period_ms);
        let is_noticeably_shorter = applied_period_ms * 100 < requested_period_ms * 99;
        if is_noticeably_shorter {
            let remedy = "the rate was rounded up; raise traffic.duration_ms";
            let key = series.section_keys.period_ms.path;
            self.report_effect(key, requested_period_ms, applied_period_ms, remedy, Effect::Harmless);
        }
        total
    }
}
