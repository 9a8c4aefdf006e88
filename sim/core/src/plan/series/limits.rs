//! Rejects a scenario whose faults or bursts are too long or too many for any run.
//!
//! A scenario is checked before any seed is chosen, so each key counts with the highest value that it can
//! have.

use super::Series;
use super::fit::{MAX_FITTED_US, needed_duration_us};
use super::keys::{SeriesKeys, Target};
use crate::plan::keys::properties::Subject;
use crate::plan::keys::{TIME, TRAFFIC};
use crate::plan::traffic;
use crate::plan::{Key, Scenario};
use crate::words::{count as format_count, time as format_time};

/// The most faults or bursts of one kind that a rate may produce in a run, other than replays.
const MAX_OCCURRENCES: u64 = 20_000;

/// The most *strikes* of one kind in a run. An occurrence has one strike for each node or link that it
/// affects.
const MAX_STRIKES: u64 = 1_000_000;

/// Finds faults or bursts that no run can hold. Returns the path of the offending key and an explanation.
pub(crate) fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    // `period_ms`, `target` and `arrivals` must be the same in every seed.
    for key in SeriesKeys::all().iter().flat_map(|keys| keys.section.keys) {
        let (min, max) = scenario.distribution(key).bounds();
        if min != max {
            return Some((key.path, "expected a single value, not a distribution".to_owned()));
        }
    }
    let max_value = |key: &Key| {
        let (_, max) = scenario.distribution(key).bounds();
        max.unsigned_abs()
    };
    let mut faults_end_us = max_value(&TIME.chaos_ms) * 1_000;
    let mut sender_count = 1;
    if traffic::is_used(scenario) {
        let measured_us = needed_duration_us(scenario, max_value(&TRAFFIC.duration_ms) * 1_000);
        if measured_us > MAX_FITTED_US {
            let problem = format!(
                "the faults and bursts need more than {}: lower their number or duration",
                format_time(MAX_FITTED_US)
            );
            return Some((TRAFFIC.duration_ms.path, problem));
        }
        let measured_from_us = (max_value(&TRAFFIC.start_ms) + max_value(&TRAFFIC.warmup_ms)) * 1_000;
        faults_end_us = faults_end_us.max(measured_from_us + measured_us);
        sender_count =
            traffic::FlowKeys::all(scenario).iter().map(traffic::FlowKeys::most_sending_nodes).sum();
    }
    for series in Series::all(scenario) {
        if let Some(problem) = excess_occurrences(&series, faults_end_us, sender_count) {
            return Some((series.count_key.path, problem));
        }
    }
    None
}

/// Returns an explanation if a series can have more occurrences than a run may hold.
fn excess_occurrences(series: &Series<'_>, faults_end_us: u64, sender_count: u64) -> Option<String> {
    let total = series.count_in(series.max_count(), faults_end_us);
    let can_strike_every_sender = series.target() == Target::AllSenders || series.subject == Subject::Link;
    let strikes_per_occurrence = if can_strike_every_sender { sender_count } else { 1 };
    let is_rate = series.period_ms().is_some();
    if !is_rate && strikes_per_occurrence == 1 {
        // The key's range and the plan's own limits are enough to bound a plain count.
        return None;
    }
    let mut limit = MAX_STRIKES / strikes_per_occurrence;
    if is_rate && !series.is_replay() {
        limit = limit.min(MAX_OCCURRENCES);
    }
    if total <= limit {
        return None;
    }
    Some(format!(
        "expected at most {} in a run, found {}: lower it or shorten the run",
        format_count(limit),
        format_count(total)
    ))
}
