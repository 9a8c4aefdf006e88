//! Lengthens a trial without changing its question, to check that the system had reached steady state.

use super::experiment::{key_of, largest};
use crate::support::scenario_file::Setting;
use crate::support::sizing::column::Unit;
use crate::support::sizing::requirement::Check;
use groundhog_sim::plan::Scenario;
use groundhog_sim::plan::series::{Series, fitted_duration_us};
use groundhog_sim::traffic::AMOUNT_KEYS;

const WARMUP: &str = "traffic.warmup_ms";
const DURATION: &str = "traffic.duration_ms";
const LOSS_DAYS: &str = "mail.lost_for_days";

pub fn has_traffic(scenario: &Scenario) -> bool {
    AMOUNT_KEYS.iter().any(|key| largest(scenario, key) > 0)
}

/// Whether some fault or burst is a number per run instead of a rate. Such faults occur only in the measured time.
fn has_counts(scenario: &Scenario) -> bool {
    Series::all(scenario).iter().any(|series| series.period_ms().is_none())
}

/// The settings that double the length of a trial, except those that the trial's own `settings` fix.
pub fn longer(scenario: &Scenario, settings: &[Setting], checks: &[Check]) -> Vec<Setting> {
    if checks.iter().any(Check::depends_on_duration) {
        return Vec::new();
    }
    let mut lengths = Vec::new();
    if has_traffic(scenario) {
        let warmup_ms = largest(scenario, WARMUP);
        let requested_us = largest(scenario, DURATION).unsigned_abs() * 1_000;
        let duration_ms = (fitted_duration_us(scenario, requested_us) / 1_000).cast_signed();
        // Faults at random times would also fall in a longer warm-up, which would dilute ratios over the whole run.
        let spans_warmup = Series::all(scenario).iter().any(|series| !series.is_placed())
            || checks.iter().any(|check| check.column.is_whole_run_ratio());
        if !has_counts(scenario) {
            lengths.extend([(DURATION, 2 * duration_ms), (WARMUP, 2 * warmup_ms)]);
        } else if !spans_warmup {
            lengths.push((WARMUP, 2 * warmup_ms + duration_ms));
        }
    }
    if largest(scenario, "mail.lost_per_day") > 0 {
        lengths.push((LOSS_DAYS, 2 * largest(scenario, LOSS_DAYS)));
    }
    lengths.retain(|(path, length)| *length > 0 && settings.iter().all(|setting| setting.key != *path));
    let setting = |(path, length): (&str, i64)| {
        let key = key_of(scenario, path)?;
        Some(Setting { key: path.to_owned(), value: key.format(length.min(*key.range.end())) })
    };
    lengths.into_iter().filter_map(setting).collect()
}

/// Rejects a requirement that would be met more easily because it includes time without faults.
pub fn check_undiluted(scenario: &Scenario, check: &Check) -> Result<(), String> {
    let has_idle_time = largest(scenario, WARMUP) > 0 || check.column.unit == Unit::PerSecond;
    if check.column.is_whole_run_ratio() && has_traffic(scenario) && has_counts(scenario) && has_idle_time {
        return Err(format!(
            "'{}' covers the whole run, but the faults and bursts strike only the measured time; require a total, or a \
             metric of the measured time such as undelivered or p99",
            check.requirement.text
        ));
    }
    Ok(())
}
