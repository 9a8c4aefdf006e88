//! Reports the keys `period_ms`, `target` and `arrivals` if a scenario sets them but nothing uses them.

use super::Series;
use super::keys::SeriesKeys;
use crate::plan::keys::CLOCKS;
use crate::plan::keys::properties::Subject;
use crate::plan::{Draft, Key};

impl Draft {
    pub(in crate::plan) fn report_unused_series_keys(&self) {
        let is_set = |key: &&Key| self.scenario.draws.contains_key(key.path);
        for keys in SeriesKeys::all() {
            if keys.section.keys.iter().any(is_set) {
                self.report_unused_in_section(keys);
            }
        }
    }

    /// `report_unused` ignores a key that has its default, so this need not check which of the keys are set.
    fn report_unused_in_section(&self, keys: &SeriesKeys) {
        let mut section_series = Series::all(&self.scenario);
        section_series.retain(|series| std::ptr::eq(series.section_keys, keys));
        let set_a_count = format!("set a count in [{}]", keys.section.name);
        if section_series.is_empty() {
            self.report_unused(&[keys.period_ms.path], &set_a_count);
        }

        // The other two keys need steady traffic as well as a series that uses them.
        let report_if_unused = |key: &Key, has_user: bool| {
            if self.steady.is_none() {
                self.report_unused(&[key.path], "set traffic.rate_per_s=100");
            } else if !has_user {
                self.report_unused(&[key.path], &set_a_count);
            }
        };
        if let Some(target_key) = keys.target {
            // Clock skew uses the target, although it has no count and so is not a series.
            let is_on = |share: &Key| self.scenario.distribution(share).bounds().1 > 0;
            let has_skew = keys.section.name == "clocks"
                && (is_on(&CLOCKS.skewed_per_mille) || is_on(&CLOCKS.wrong_at_boot_per_mille));
            report_if_unused(target_key, has_skew || section_series.iter().any(uses_target));
        }
        if let Some(arrivals_key) = keys.arrivals {
            report_if_unused(arrivals_key, section_series.iter().any(Series::is_placed));
        }
    }
}

/// An attack is always against the receiver, so it ignores the `target` key.
fn uses_target(series: &Series<'_>) -> bool {
    series.is_placed() && series.subject != Subject::Attack
}
