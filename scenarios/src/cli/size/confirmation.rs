//! Lengthens a trial without changing its question, to check that the system had reached steady state.
//!
//! `size` confirms its answer in runs of twice the length. A [`Series`] is given either as a rate or as a
//! count per run. Rates stay the same in a longer measured time. Counts would be spread more thinly, so with
//! them only the warm-up is lengthened.

use super::experiment::{key_of, max_value};
use crate::support::scenario_file::Setting;
use crate::support::sizing::column::Unit;
use crate::support::sizing::requirement::Check;
use groundhog_sim::plan::Scenario;
use groundhog_sim::plan::keys::TRAFFIC;
use groundhog_sim::plan::keys::streams::MAIL;
use groundhog_sim::plan::series::{Series, fitted_duration_us};
use groundhog_sim::traffic::AMOUNT_KEYS;

const WARMUP_KEY: &str = TRAFFIC.warmup_ms.path;
const DURATION_KEY: &str = TRAFFIC.duration_ms.path;
const LOSS_DAYS_KEY: &str = MAIL.lost_for_days.path;

/// Whether the scenario has steady traffic, which any of the keys for its amount turns on.
pub fn has_traffic(scenario: &Scenario) -> bool {
    AMOUNT_KEYS.iter().any(|key| max_value(scenario, key) > 0)
}

/// Whether some fault or burst is a number per run instead of a rate. Such faults occur only in the measured
/// time.
fn has_counts_per_run(scenario: &Scenario) -> bool {
    Series::all(scenario).iter().any(|series| series.period_ms().is_none())
}

/// The settings that double the length of a trial, except those that the trial's own `settings` fix. There
/// are none if a requirement bounds a total, which would be harder to meet in a longer run.
pub fn length_settings(scenario: &Scenario, settings: &[Setting], checks: &[Check]) -> Vec<Setting> {
    if checks.iter().any(Check::depends_on_duration) {
        return Vec::new();
    }
    let mut lengths = Vec::new();
    if has_traffic(scenario) {
        let warmup_ms = max_value(scenario, WARMUP_KEY);
        let requested_us = max_value(scenario, DURATION_KEY).unsigned_abs() * 1_000;
        // The measured time may already have been lengthened to fit the faults.
        let duration_ms = (fitted_duration_us(scenario, requested_us) / 1_000).cast_signed();
        // A longer warm-up would make the requirements easier to meet in two cases. Faults that are not
        // confined to the measured time (`is_placed`) would be spread over the warm-up too. A ratio over the
        // whole run would include more time without faults.
        let warmup_dilutes_result = Series::all(scenario).iter().any(|series| !series.is_placed())
            || checks.iter().any(|check| check.column.is_whole_run_ratio());
        if !has_counts_per_run(scenario) {
            lengths.extend([(DURATION_KEY, 2 * duration_ms), (WARMUP_KEY, 2 * warmup_ms)]);
        } else if !warmup_dilutes_result {
            // The warm-up grows by the whole original length, so the run still doubles.
            lengths.push((WARMUP_KEY, 2 * warmup_ms + duration_ms));
        }
    }
    // Lost mail has a duration of its own.
    if max_value(scenario, MAIL.lost_per_day.path) > 0 {
        lengths.push((LOSS_DAYS_KEY, 2 * max_value(scenario, LOSS_DAYS_KEY)));
    }
    lengths.retain(|(path, length)| *length > 0 && settings.iter().all(|setting| setting.key != *path));
    let setting = |(path, length): (&str, i64)| {
        let key = key_of(scenario, path)?;
        let legal_length = length.min(*key.range.end());
        Some(Setting { key: path.to_owned(), value: key.format(legal_length) })
    };
    lengths.into_iter().filter_map(setting).collect()
}

/// Rejects a requirement that would be met more easily because it includes time without faults.
pub fn check_undiluted(scenario: &Scenario, check: &Check) -> Result<(), String> {
    // A rate per second is taken over the whole run, even without a warm-up.
    let has_idle_time = max_value(scenario, WARMUP_KEY) > 0 || check.column.unit == Unit::PerSecond;
    if check.column.is_whole_run_ratio()
        && has_traffic(scenario)
        && has_counts_per_run(scenario)
        && has_idle_time
    {
        return Err(format!(
            "'{}' covers the whole run, but the faults and bursts strike only the measured time; require a total, or a \
             metric of the measured time such as undelivered or p99",
            check.requirement.text
        ));
    }
    Ok(())
}
