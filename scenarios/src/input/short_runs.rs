//! Decides whether runs that have met their requirements were too short to show the steady state. `run`, `nightly` and
//! `size` all ask here.

use super::samples::Samples;
use super::scenario_file::Setting;
use super::steady_state::{
    Lengths, cycles_beyond_play, follows, has_script, is_at_risk, missing_own_length, periods, setting,
    whole_ms, without_late_end,
};
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Side, can_bind};
use groundhog_core::plan::cycles::{Cycle, Load, Reach};
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::series::Series;
use groundhog_core::plan::traffic::MAX_MESSAGES;
use groundhog_reports::format::simulated;
use groundhog_sim::plan::Scenario;
use std::collections::BTreeMap;

/// The harm that a cycle states is an estimate, so a requirement must leave room for this many times as much.
const HARM_SAFETY_FACTOR: f64 = 1.5;

/// A cycle that only delays messages, such as a compaction, makes them at most this many times slower.
const MAX_DELAY_FACTOR: f64 = 50.0;

/// A remedy that rests on a measured rate is this much longer, because a longer run can measure another one.
const SPARE_FACTOR: f64 = 1.25;

/// Why runs of ordinary length that met the requirements may not show the steady state, as a clause with a remedy.
pub fn doubt(scenario: &Scenario, checks: &[Check], metrics: &Metrics) -> Option<String> {
    uncovered_cycles(scenario, checks, metrics).or_else(|| rising_gauge(scenario, checks, metrics))
}

/// The stated cycles that the runs of a scenario are too short for, as a clause with a remedy.
pub fn uncovered_cycles(scenario: &Scenario, checks: &[Check], metrics: &Metrics) -> Option<String> {
    let load = measured_load(scenario, metrics);
    let mut cycles = Vec::from_iter(load.cycles().into_iter().map(|cycle| between_crashes(cycle, &load)));
    cycles.retain(|cycle| !(cycle.is_computed && metrics.has_settled_levels));
    uncovered(&load, &cycles, checks, metrics)
}

/// Like [`uncovered_cycles`], for the runs of `size` that are also made without their faults.
pub fn uncovered_without_faults(scenario: &Scenario, checks: &[Check]) -> Option<String> {
    let load = Load::of(scenario);
    let mut cycles = load.cycles();
    cycles.retain(|cycle| !cycle.is_computed);
    uncovered(&load, &cycles, checks, &Metrics::default())
}

/// The gauges that rose throughout the measured time, and can make a requirement fail if they go on.
pub fn filling_gauges(checks: &[Check], metrics: &Metrics) -> impl Iterator<Item = &'static str> {
    metrics.rising.iter().copied().filter(move |gauge| {
        let has_limit = metrics.use_of(gauge).is_some_and(|used| used.limit > 0);
        let is_required = checks.iter().any(|check| check.column.name == *gauge);
        (has_limit || is_required) && can_bind(gauge, checks)
    })
}

/// The load of some runs. The rate of a closed loop is the one that they measured.
fn measured_load<'a>(scenario: &'a Scenario, metrics: &Metrics) -> Load<'a> {
    let mut load = Load::of(scenario);
    if is_closed_loop(&load)
        && let Some(offered) = metrics.offered_per_s
    {
        load.rate_per_s = offered;
    }
    load
}

fn is_closed_loop(load: &Load<'_>) -> bool {
    load.value(&TRAFFIC.in_flight) > 0.0
}

/// If recurring crashes restart a cycle before it has settled, its steady state is what happens between two of them.
fn between_crashes(cycle: Cycle, load: &Load<'_>) -> Cycle {
    let measured_ms = Lengths::of(load).duration_ms;
    let series = Series::all(load.scenario());
    match series.iter().find_map(|series| series.receiver_crash_interval_ms(measured_ms)) {
        Some(interval_ms) if cycle.restarts_at_crash && interval_ms < whole_ms(cycle.fill_s) => {
            // The first crash comes at a random time, so it takes two intervals to see a whole one.
            Cycle { fill_s: 0.0, period_s: 2.0 * interval_ms as f64 / 1e3, ..cycle }
        }
        _ => cycle,
    }
}

/// Whether `check` would still hold if `cycle` did all the harm that it can.
fn has_room_for(check: &Check, cycle: &Cycle, metrics: &Metrics) -> bool {
    if follows(&check.column.name, cycle) {
        return false;
    }
    if cycle.reach == Reach::Latency && check.requirement.side() == Some(Side::Upper) {
        let longest_ns = check.value(metrics).map(|ns| ns * MAX_DELAY_FACTOR);
        if longest_ns.is_some_and(|ns| ns > 0.0 && check.requirement.accepts(ns)) {
            return true;
        }
    }
    let harmed_percent = 100.0 * HARM_SAFETY_FACTOR * cycle.harmed_share;
    let share = check.failing_share(metrics);
    harmed_percent <= 0.0
        || share.is_some_and(|share| share.observed_percent + harmed_percent < share.allowed_percent)
}

fn uncovered(load: &Load<'_>, cycles: &[Cycle], checks: &[Check], metrics: &Metrics) -> Option<String> {
    let scenario = load.scenario();
    let given = Lengths::of(load);
    if let Some(log) = scenario.log.as_ref() {
        let play_ms = log.length_us / 1_000;
        let before_last_play_ms = given.whole_ms() as u64 - play_ms;
        let cycle = *cycles_beyond_play(scenario, play_ms)
            .iter()
            .find(|cycle| whole_ms(cycle.fill_s) > before_last_play_ms)?;
        let time = simulated(whole_ms(cycle.fill_s));
        return Some(format!("{} takes {time}; leave out {}", cycle.name, TRAFFIC.warmup_ms.path));
    }
    let checks = Vec::from_iter(checks.iter().map(|check| without_late_end(check, scenario)));
    let mut needed = given;
    let mut settings = Vec::new();
    // Each flow has its own cycles. Of those with one name, only the slowest is reported.
    let mut time_by_name = BTreeMap::new();
    for cycle in cycles {
        for check in
            checks.iter().filter(|check| is_at_risk(check, cycle) && !has_room_for(check, cycle, metrics))
        {
            let covering = given.covering(cycle, check, scenario);
            if covering != given {
                needed.warmup_ms = needed.warmup_ms.max(covering.warmup_ms);
                needed.duration_ms = needed.duration_ms.max(covering.duration_ms);
                let time_ms = time_by_name.entry(cycle.name).or_insert(0);
                *time_ms = whole_ms(cycle.fill_s.max(cycle.period_s)).max(*time_ms);
            }
        }
    }
    let mut reasons =
        Vec::from_iter(time_by_name.iter().map(|(name, ms)| format!("{name} takes {}", simulated(*ms))));
    if let Some((cycle, setting)) =
        cycles.iter().find_map(|cycle| Some((cycle, missing_own_length(cycle, load)?)))
    {
        reasons.push(format!("{} takes longer", cycle.name));
        settings.push(setting);
    }
    if reasons.is_empty() {
        return None;
    }
    if is_closed_loop(load) {
        let spare = |needed_ms: u64, given_ms| {
            if needed_ms > given_ms { (needed_ms as f64 * SPARE_FACTOR) as u64 } else { given_ms }
        };
        needed.warmup_ms = spare(needed.warmup_ms, given.warmup_ms);
        needed.duration_ms = spare(needed.duration_ms, given.duration_ms);
    }
    let needed = with_enough_samples(needed, load, &checks, metrics);
    Some(format!("{}; {}", reasons.join(", and "), remedy(load, needed, settings)))
}

/// Lengthens the measured time until its samples suffice, so that a remedy does not lead to another doubt.
fn with_enough_samples(lengths: Lengths, load: &Load<'_>, checks: &[Check], metrics: &Metrics) -> Lengths {
    let samples = checks.iter().filter_map(|check| Samples::of(load.scenario(), check, metrics));
    let growth = samples.map(Samples::growth).fold(0.0, f64::max);
    let for_samples_ms = (Lengths::of(load).duration_ms as f64 * growth).ceil() as u64;
    Lengths { duration_ms: lengths.duration_ms.max(for_samples_ms), ..lengths }
}

/// What gives the runs of `load` the `needed` lengths and these other `settings`, as a clause.
fn remedy(load: &Load<'_>, needed: Lengths, mut settings: Vec<Setting>) -> String {
    let scenario = load.scenario();
    let given = Lengths::of(load);
    if !needed.is_affordable(load, MAX_MESSAGES as f64) {
        let end_ms = load.value(&TRAFFIC.start_ms) + given.whole_ms();
        return format!(
            "no run can be that long, so ask only about this period, with the scope {{at=..{end_ms}ms}}"
        );
    }
    settings.extend(needed.settings(given));
    if needed.duration_ms > given.duration_ms {
        settings.extend(periods(scenario).into_iter().map(|(key, period_ms)| setting(key, period_ms)));
    }
    let settings = Vec::from_iter(settings.iter().map(|Setting { key, value }| format!("{key}={value}")));
    let moves_script = has_script(scenario) && needed.warmup_ms > given.warmup_ms;
    let script_advice = if moves_script { ", and move the script after the warm-up" } else { "" };
    format!("set {}{script_advice}", settings.join(" and "))
}

/// A gauge that is still rising although no stated cycle explains it, as a clause with a remedy.
fn rising_gauge(scenario: &Scenario, checks: &[Check], metrics: &Metrics) -> Option<String> {
    let load = measured_load(scenario, metrics);
    // A long fault, or a log that ends at its peak, also raises a gauge throughout the measured time.
    if load.is_log() || !Series::all(scenario).is_empty() || has_script(scenario) {
        return None;
    }
    let cycles = load.cycles();
    let gauge =
        filling_gauges(checks, metrics).find(|gauge| !cycles.iter().any(|cycle| follows(gauge, cycle)))?;
    let mut remedy = format!("raise {}", TRAFFIC.warmup_ms.path);
    if let Some(used) = metrics.use_of(gauge).filter(|used| used.limit > 0) {
        // At its present pace, the gauge reaches its limit within this warm-up.
        let given = Lengths::of(&load);
        let warmup_ms =
            (SPARE_FACTOR * given.whole_ms() * used.limit as f64 / used.most.max(1) as f64) as u64;
        if (Lengths { warmup_ms, ..given }).is_affordable(&load, MAX_MESSAGES as f64) {
            remedy += &format!(" to {warmup_ms}");
        }
    }
    Some(format!("{gauge} is still rising at the end; {remedy}"))
}
