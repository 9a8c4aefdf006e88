//! Lengthens a trial into a confirmation without changing its question.
//!
//! `size` confirms its answer in runs of at least twice the length. A [`Series`] is given either as a rate or as a
//! count per run. Rates stay the same in a longer measured time, and a count of several is turned into one. A
//! single fault would be diluted, so with it only the warm-up is lengthened.

use super::experiment::max_value;
use crate::input::scenario_file::Setting;
use crate::input::steady_state::{Lengths, has_script, periods};
use crate::input::streams_keys;
use crate::requirements::column::Unit;
use crate::requirements::requirement::Check;
use crate::sizing::batches::{Batch, WARMUPS_FOR_BATCHES};
use crate::sizing::sequential::LARGE_RUN_MESSAGES;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::series::{Series, fitted_duration_us};
use groundhog_core::plan::traffic::AMOUNT_KEYS;
use groundhog_sim::plan::{Key, Scenario};

const WARMUP_KEY: &Key = &TRAFFIC.warmup_ms;
const DURATION_KEY: &Key = &TRAFFIC.duration_ms;

/// Longer runs would take too much memory if several ran at once.
const MAX_BATCHED_MESSAGES: f64 = 400_000.0;

/// Whether the scenario has steady traffic, which any of the keys for its amount turns on.
pub fn has_traffic(scenario: &Scenario) -> bool {
    AMOUNT_KEYS.iter().any(|key| max_value(scenario, key) > 0)
}

/// Whether the scenario has traffic that can be given any length. A log cannot.
pub fn has_flat_traffic(scenario: &Scenario) -> bool {
    has_traffic(scenario) && !Load::of(scenario).is_log()
}

/// Whether some fault or burst is a number per run instead of a rate. Such faults occur only in the measured
/// time.
fn has_counts_per_run(scenario: &Scenario) -> bool {
    has_script(scenario) || Series::all(scenario).iter().any(|series| series.period_ms().is_none())
}

/// The settings that keep the rate of faults and bursts, if they do not fit into the measured time.
pub fn settings_to_keep_rates(scenario: &Scenario, fixed: &[Setting]) -> Vec<Setting> {
    let requested_us = max_value(scenario, TRAFFIC.duration_ms.path).unsigned_abs() * 1_000;
    if !has_traffic(scenario) || fitted_duration_us(scenario, requested_us) == requested_us {
        return Vec::new();
    }
    settings_for(periods(scenario), fixed)
}

/// The settings that double the length of a trial, except those that the trial's own `settings` fix. There
/// are none if a requirement bounds a total, which would be harder to meet in a longer run.
pub fn length_settings(scenario: &Scenario, settings: &[Setting], checks: &[Check]) -> Vec<Setting> {
    if checks.iter().any(Check::depends_on_duration) || has_script(scenario) {
        return Vec::new();
    }
    let mut lengths = Vec::new();
    if has_flat_traffic(scenario) {
        let warmup_ms = max_value(scenario, WARMUP_KEY.path);
        let requested_us = max_value(scenario, DURATION_KEY.path).unsigned_abs() * 1_000;
        // The measured time may already have been lengthened to fit the faults.
        let duration_ms = (fitted_duration_us(scenario, requested_us) / 1_000).cast_signed();
        // A longer warm-up would make the requirements easier to meet in two cases. Faults that are not
        // confined to the measured time (`is_placed`) would be spread over the warm-up too. A ratio over the
        // whole run would include more time without faults.
        let warmup_dilutes_result = Series::all(scenario).iter().any(|series| !series.is_placed())
            || checks.iter().any(|check| check.column.is_whole_run_ratio());
        if Series::all(scenario).iter().all(Series::is_repeated) {
            lengths.extend([(DURATION_KEY, 2 * duration_ms), (WARMUP_KEY, 2 * warmup_ms)]);
            lengths.extend(periods(scenario));
        } else if !warmup_dilutes_result {
            // The warm-up grows by the whole original length, so the run still doubles.
            lengths.push((WARMUP_KEY, 2 * warmup_ms + duration_ms));
        }
    }
    // Lost mail has a duration of its own.
    if max_value(scenario, streams_keys::MAIL_LOST_PER_DAY) > 0
        && let Some(days) = streams_keys::find(scenario, streams_keys::MAIL_LOST_FOR_DAYS)
    {
        lengths.push((days, 2 * max_value(scenario, days.path)));
    }
    settings_for(lengths, settings)
}

/// The settings that confirm a large trial in a few long runs, each of which warms up once and is split into
/// batches. `None` if the warm-up is a small part of the trial, or a requirement is not measured in batches.
pub fn settings_for_batches(
    scenario: &Scenario,
    fixed: &[Setting],
    checks: &[Check],
) -> Option<Vec<Setting>> {
    let load = Load::of(scenario);
    let trial = Lengths::of(&load);
    let batched = Lengths { duration_ms: trial.warmup_ms * WARMUPS_FOR_BATCHES, ..trial };
    let messages = |lengths: Lengths| load.rate_per_s * lengths.whole_ms() / 1e3;
    let has_batches = |check: &Check| {
        check.column.unit == Unit::Percent
            && Batch::default().percent(&check.column.name).is_some()
            && !check.is_worst_case()
    };
    let is_worthwhile = !has_script(scenario)
        && batched.duration_ms >= 2 * (trial.warmup_ms + trial.duration_ms)
        && messages(trial) > LARGE_RUN_MESSAGES
        && messages(batched) <= MAX_BATCHED_MESSAGES
        && batched.duration_ms <= DURATION_KEY.range.end().unsigned_abs();
    let settings = settings_for(vec![(DURATION_KEY, batched.duration_ms.cast_signed())], fixed);
    (is_worthwhile && checks.iter().all(has_batches) && !settings.is_empty()).then_some(settings)
}

/// Sets each key to its value, or to the highest that it allows. Leaves out zeros and the keys of `fixed`.
pub fn settings_for(mut values: Vec<(&Key, i64)>, fixed: &[Setting]) -> Vec<Setting> {
    values.retain(|(key, value)| *value > 0 && fixed.iter().all(|setting| setting.key != key.path));
    let setting = |(key, value): (&Key, i64)| Setting {
        key: key.path.to_owned(),
        value: key.format(value.min(*key.range.end())),
    };
    values.into_iter().map(setting).collect()
}

/// Rejects a requirement that would be met more easily because it includes time without faults.
pub fn check_undiluted(scenario: &Scenario, check: &Check) -> Result<(), String> {
    // A rate per second is taken over the whole run, even without a warm-up.
    let has_idle_time = max_value(scenario, WARMUP_KEY.path) > 0 || check.column.unit == Unit::PerSecond;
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::scenario_file;
    use crate::requirements::metrics::Metrics;
    use crate::requirements::requirement::Requirement;
    use groundhog_reports::Totals;

    #[test]
    fn only_a_large_trial_of_a_share_is_confirmed_in_batches() {
        let metrics = Metrics::of(&Totals { seeds: 1, intended: 1, dispatched: 1, ..Totals::new("test") });
        for (rate_per_s, requirement, expected) in [
            (40, "undelivered<=1%", Some("2700000")),
            (4, "undelivered<=1%", None),
            (40, "undelivered==0", None),
        ] {
            let text = format!(
                "format = 1\nname = 'test'\nnodes = 2\n\
                 traffic = {{ senders = 1, rate_per_s = {rate_per_s}, warmup_ms = 300000, duration_ms = 300000 }}"
            );
            let scenario = scenario_file::read("test.toml", &text, &[]).unwrap();
            let check = Requirement::parse(requirement).unwrap().resolve(&[&metrics]).unwrap();
            let settings = settings_for_batches(&scenario, &[], &[check]);
            assert_eq!(settings.as_ref().map(|settings| settings[0].value.as_str()), expected);
        }
    }
}
