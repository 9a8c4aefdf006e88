//! The reasons to withhold an answer: its trials did not test what was asked, were too short, or met a rare bug.

use super::confirmation::has_traffic;
use super::experiment::{Experiment, largest};
use super::trials::{Series, Trial};
use crate::support::quantity::Unit;
use crate::support::sizing::search::{Boundary, Finding};
use groundhog_reports::{adjustment_lines, counted};
use groundhog_sim::plan::Adjustment;
use groundhog_sim::plan::series::is_fault_key;

/// A confirmation that moves the answer by more than this, beyond the precision, shows that the trials are too short.
const MAX_SHIFT_PERCENT: u128 = 5;

/// The larger limit that applies to random trials, whose search is noisy.
const MAX_RANDOM_SHIFT_PERCENT: u128 = 25;

/// The first reason to withhold an answer although some values passed, as a clause.
pub fn find(experiment: &Experiment<'_>, series: &Series, finding: &Finding) -> Option<String> {
    let verdicts = finding.decisive();
    let values = match verdicts.boundary() {
        Some(boundary) => vec![boundary.good],
        None => verdicts.0.keys().copied().collect(),
    };
    let trials: Vec<&Trial> =
        series.trials.iter().filter(|trial| trial.passed() && values.contains(&trial.value)).collect();
    let unapplied = trials.iter().find_map(|trial| unapplied(experiment, series, trial));
    unapplied
        .or_else(|| rare_violation(experiment, series, finding))
        .or_else(|| missed_traffic(experiment, &trials))
        .or_else(|| unsteady(experiment, series, finding))
}

/// Objects if the failing value failed only by a violation that most seeds do not show. Such a violation can be just
/// as frequent at the values that passed.
fn rare_violation(experiment: &Experiment<'_>, series: &Series, finding: &Finding) -> Option<String> {
    let trial = series.trial(finding.decisive().boundary()?.bad, false);
    let invariant = trial.violated.filter(|_| 2 * trial.violating_seeds <= trial.seeds)?;
    Some(format!(
        "at {}, only {} of {} violated {invariant}, so the values that passed may violate it too; fix that first",
        experiment.varied.readable(trial.value),
        trial.violating_seeds,
        counted(trial.seeds, "seed")
    ))
}

fn unapplied(experiment: &Experiment<'_>, series: &Series, trial: &Trial) -> Option<String> {
    let mut adjustments = trial.adjustments.clone();
    adjustments.retain(|adjustment| weakens_question(experiment, series, trial, adjustment));
    if adjustments.is_empty() {
        return None;
    }
    let value = experiment.varied.readable(trial.value);
    Some(format!(
        "{value} passes, but not with the settings that were asked for: {}",
        adjustment_lines(&adjustments).join("; ")
    ))
}

/// Whether a trial with this adjustment may be easier than the one that was asked for.
fn weakens_question(
    experiment: &Experiment<'_>,
    series: &Series,
    trial: &Trial,
    adjustment: &Adjustment,
) -> bool {
    let Adjustment { key, requested, applied, .. } = adjustment;
    let varied = experiment.varied.path();
    let has_traffic = has_traffic(&trial.scenario);
    let Some(applied) = *applied else {
        // A fault's other keys are expected to be unused in a trial where its count is zero.
        let mut axes = series.case.iter().map(|setting| setting.key.as_str()).chain([varied]);
        let is_switched_off =
            axes.any(|axis| axis != key && is_fault_key(axis) && largest(&trial.scenario, axis) == 0);
        let is_requested = experiment.sets(key) || has_traffic && !key.starts_with("load.");
        return key == varied && *requested != 0 || is_fault_key(key) && is_requested && !is_switched_off;
    };
    match key.as_str() {
        "faults" => applied == 0 && !has_traffic,
        // Without steady traffic, a run that grows with its faults dilutes them.
        "time.chaos_ms" => !has_traffic && is_fault_key(varied) && matches!(Unit::of(varied), Unit::Time(_)),
        // A shorter period means more faults.
        _ if key.ends_with(".period_ms") => false,
        // With Poisson arrivals, a few senders may have no message in a run.
        "traffic.senders" => applied * 100 < requested * 99,
        _ if applied.unsigned_abs() >= requested.unsigned_abs()
            || varied == "nodes" && !experiment.sets(key) =>
        {
            false
        }
        _ => experiment.sets(key) || has_traffic && !key.starts_with("links.") && key != "load.streams",
    }
}

fn missed_traffic(experiment: &Experiment<'_>, trials: &[&Trial]) -> Option<String> {
    let has_met = |kind: &str| trials.iter().any(|trial| trial.metrics.met_traffic.get(kind) == Some(&true));
    let mut planned = trials
        .iter()
        .rev()
        .flat_map(|trial| trial.metrics.met_traffic.keys().map(|kind| (*kind, trial.value)));
    let (kind, value) = planned.find(|(kind, _)| !has_met(kind))?;
    let remedy = match kind {
        "clock-skew" | "clock-wrong-at-boot" => {
            "the sender and the receiver always had the same time; check clocks.target"
        }
        _ => {
            "it struck between messages, an idle node, or a resource that this protection does not use; check its target, or \
             raise its duration or the traffic"
        }
    };
    let value = experiment.varied.readable(value);
    Some(format!(
        "{value} passes, but no {} touched the measured traffic there: {remedy}",
        kind.replace('-', " ")
    ))
}

/// An answer that moves when the run is doubled would move again in a longer one.
fn unsteady(experiment: &Experiment<'_>, series: &Series, finding: &Finding) -> Option<String> {
    let boundary = finding.decisive().boundary()?;
    let clearly_bad = finding.clearly_bad?;
    let longer = series.trial(boundary.good, true).longer.first()?;
    let mut passing = finding.searched.0.iter().filter(|(_, passed)| **passed).map(|(value, _)| *value);
    let range_end = if boundary.direction() > 0 { passing.next_back() } else { passing.next() };
    let searched = finding.searched.boundary().map(|Boundary { good, .. }| good).or(range_end)?;
    let shift = (i128::from(searched) - i128::from(clearly_bad)) * boundary.direction();
    let noise_percent = if series.is_random() { MAX_RANDOM_SHIFT_PERCENT } else { MAX_SHIFT_PERCENT };
    let allowed_percent = noise_percent + u128::from(experiment.options.precision_percent);
    if shift <= 1 || shift.unsigned_abs() * 100 <= u128::from(searched.unsigned_abs()) * allowed_percent {
        return None;
    }
    let [before, after] = [searched, boundary.good].map(|value| experiment.varied.readable(value));
    let keys = if longer.key.starts_with("traffic.") {
        "traffic.warmup_ms and traffic.duration_ms"
    } else {
        &longer.key
    };
    Some(format!(
        "the trials are too short to reach steady state. Runs of twice the length moved the answer from {before} to {after}; \
         raise {keys} beyond the slowest timeout or lifetime"
    ))
}
