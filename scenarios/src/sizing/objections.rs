//! The reasons for which `size` withholds an answer: its trials did not test what was asked, were too short,
//! or met a rare bug.

use super::confirmation::has_traffic;
use super::experiment::{Experiment, max_value};
use super::trials::{SearchTrials, Trial};
use crate::input::{short_runs, steady_state};
use crate::requirements::requirement::Check;
use crate::sizing::search::{Boundary, Finding, Support};
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::series::is_fault_key;
use groundhog_core::words::{count, counted};
use groundhog_reports::sections::adjusted::adjustment_lines;
use groundhog_sim::plan::Adjustment;

/// The first reason to withhold an answer although some values passed, as a clause.
pub fn find(
    experiment: &Experiment<'_>,
    checks: &[Check],
    search: &SearchTrials,
    finding: &Finding,
) -> Option<String> {
    let verdicts = finding.decisive();
    if let Some(narrowed) = &search.narrowed
        && !narrowed.omits_only_zero_load
        && verdicts.boundary().is_none()
    {
        let [low, high] = narrowed.ends.map(|value| experiment.varied.readable(value));
        return Some(format!("every tested value from {low} to {high} passes, and {}", narrowed.reason));
    }
    let answer_values = match verdicts.boundary() {
        Some(boundary) => vec![boundary.good],
        // Every tested value passed, so the answer rests on all of them.
        None => verdicts.passed_by_value.keys().copied().collect(),
    };
    let mut trials: Vec<&Trial> =
        search.trials.iter().filter(|trial| trial.passed() && answer_values.contains(&trial.value)).collect();
    // A script must touch the traffic that the user has asked to measure.
    trials.retain(|trial| !(trial.is_stretched() && steady_state::has_script(&trial.scenario)));
    // In a few seeds, a fault can fall short of its size by chance. So only the most thorough trial counts.
    answer_values
        .iter()
        .find_map(|value| unapplied_settings(experiment, search, search.passing_trial(*value)))
        .or_else(|| rare_violation(experiment, search, finding))
        .or_else(|| unsupported_failure(experiment, checks, search, finding))
        .or_else(|| missed_traffic(experiment, &trials))
        .or_else(|| {
            // Calm trials compute what they are too short for.
            verdicts
                .answer_values()
                .into_iter()
                .filter(|_| search.saturation.is_none())
                .find_map(|value| too_short(experiment, checks, search, value))
        })
}

/// Objects before a search if the plans at both `ends` of its range weaken the same setting.
pub fn unapplied_everywhere(
    experiment: &Experiment<'_>,
    search: &SearchTrials,
    ends: &[Trial],
) -> Option<String> {
    let weakens = |trial: &Trial, key: &str| {
        let mut of_key = trial.adjustments.iter().filter(|adjustment| adjustment.key == key);
        of_key.any(|adjustment| weakens_question(experiment, search, trial, adjustment))
    };
    let mut adjustments = ends.first()?.adjustments.clone();
    adjustments.retain(|adjustment| ends.iter().all(|trial| weakens(trial, &adjustment.key)));
    if adjustments.is_empty() {
        return None;
    }
    let lines = adjustment_lines(&adjustments).join("; ");
    Some(format!("the trials can run, but not with the settings that were asked for: {lines}"))
}

/// Objects before a search if even the longest runs at both `ends` of its range miss a stated cycle.
pub fn too_short_everywhere(checks: &[Check], ends: &[Trial]) -> Option<String> {
    let uncovered = |trial: &Trial| short_runs::uncovered_cycles(&trial.scenario, checks, &trial.metrics);
    let doubts: Vec<String> = ends.iter().map(uncovered).collect::<Option<_>>()?;
    Some(format!("the runs would be too short to reach steady state: {}", doubts.first()?))
}

/// Objects if the failing value failed only by a violation that most seeds do not show. Such a violation can
/// be just as frequent at the values that passed.
fn rare_violation(experiment: &Experiment<'_>, search: &SearchTrials, finding: &Finding) -> Option<String> {
    let trial = search.failing_trial(finding.decisive().boundary()?.bad);
    let invariant = trial.violated?;
    let most_seeds_violate = 2 * trial.violating_seeds > trial.seeds;
    if most_seeds_violate {
        return None;
    }
    Some(format!(
        "at {}, only {} of {} violated {invariant}, so the values that passed may violate it too; fix that first",
        experiment.varied.readable(trial.value),
        trial.violating_seeds,
        counted(trial.seeds, "seed")
    ))
}

/// Objects if the value beyond the answer has only had too few messages to pass, and no value fails clearly.
fn unsupported_failure(
    experiment: &Experiment<'_>,
    checks: &[Check],
    search: &SearchTrials,
    finding: &Finding,
) -> Option<String> {
    let Boundary { good, bad } = finding.decisive().boundary()?;
    let trial = search.failing_trial(bad);
    let is_unsupported = trial.support(checks) != Support::Enough && trial.missing_headroom.is_none();
    (is_unsupported && !search.trials.iter().any(Trial::fails_clearly)).then(|| {
        let end = if bad < good { "start" } else { "end" };
        let [good, bad] = [good, bad].map(|value| experiment.varied.readable(value));
        format!("{bad} has too few messages to tell, and no value fails; {end} the range at {good}")
    })
}

/// Objects if a trial passed with easier settings than were asked for.
fn unapplied_settings(experiment: &Experiment<'_>, search: &SearchTrials, trial: &Trial) -> Option<String> {
    let mut adjustments = trial.adjustments.clone();
    adjustments.retain(|adjustment| weakens_question(experiment, search, trial, adjustment));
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
    search: &SearchTrials,
    trial: &Trial,
    adjustment: &Adjustment,
) -> bool {
    let Adjustment { key, requested, applied, harmless, .. } = adjustment;
    let varied = experiment.varied.path();
    let Some(applied) = *applied else {
        // An unused key matters if it is the varied one, or describes one of the question's faults.
        let is_varied_and_nonzero = key == varied && *requested != 0;
        return adjustment.is_note()
            || is_varied_and_nonzero
            || is_requested_fault(experiment, search, trial, key);
    };
    // Some values are not part of the question. A scenario that hunts for bugs asks for more than always fits, and
    // so does any scenario in the trials with few nodes.
    let hunts_bugs = experiment.is_from_catalogue() && !has_traffic(&trial.scenario);
    let is_cut_to_fit = (1..requested.unsigned_abs()).contains(&applied.unsigned_abs()) && hunts_bugs;
    // A closed loop uses no more senders than it has messages in flight.
    let follows_varied_key =
        varied == "nodes" || (varied == TRAFFIC.in_flight.path && key == TRAFFIC.senders.path);
    let is_incidental = (is_cut_to_fit || follows_varied_key) && !experiment.sets_key(key);
    !harmless && !is_incidental
}

/// Whether `key` describes a fault that the question expects to occur in this trial.
fn is_requested_fault(experiment: &Experiment<'_>, search: &SearchTrials, trial: &Trial, key: &str) -> bool {
    // If `--vary` or `--by` has set a fault's count to zero, its other keys are expected to be unused.
    let mut vary_and_by_keys =
        search.by_settings.iter().map(|setting| setting.key.as_str()).chain([experiment.varied.path()]);
    let is_switched_off = vary_and_by_keys
        .any(|other| other != key && is_fault_key(other) && max_value(&trial.scenario, other) == 0);
    // Under steady traffic, the scenario's own faults are part of the question too, but not its bursts,
    // which are the keys of `[load]`.
    let is_scenario_fault = has_traffic(&trial.scenario) && !key.starts_with("load.");
    let is_part_of_question = experiment.sets_key(key) || is_scenario_fault;
    is_fault_key(key) && is_part_of_question && !is_switched_off
}

/// Objects if some kind of fault affected the measured traffic in none of the passing `trials`.
fn missed_traffic(experiment: &Experiment<'_>, trials: &[&Trial]) -> Option<String> {
    let touched_traffic =
        |kind: &str| trials.iter().any(|trial| trial.metrics.met_traffic.get(kind) == Some(&true));
    // Search backwards, so that the message names the last trial that planned the fault.
    let mut planned_faults = trials
        .iter()
        .rev()
        .flat_map(|trial| trial.metrics.met_traffic.keys().map(|kind| (*kind, trial.value)));
    let (kind, value) = planned_faults.find(|(kind, _)| !touched_traffic(kind))?;
    let remedy = match kind {
        "clock-skew" => "the sender and the receiver always had the same time; check clocks.target",
        "clock-wrong-at-boot" => {
            "the sender and the receiver always had the same time; add a power failure, raise \
             clocks.corrected_after_us, or check clocks.target"
        }
        _ => {
            "it struck between messages, an idle node, or a resource that this protection does not use; check its target, or \
             raise its duration or the traffic"
        }
    };
    let value = experiment.varied.readable(value);
    Some(format!("{value} passes, but no {} touched the measured traffic there: {remedy}", fault_name(kind)))
}

/// A kind of fault as a noun that can follow "no".
pub fn fault_name(kind: &str) -> String {
    if kind.starts_with("no-") { format!("{kind} fault") } else { groundhog_core::words::fault_name(kind) }
}

/// Objects if a passing value was not tested in its steady state.
fn too_short(
    experiment: &Experiment<'_>,
    checks: &[Check],
    search: &SearchTrials,
    value: i64,
) -> Option<String> {
    let doubt = if let Some(Trial { scenario, metrics, .. }) = search.long_run(value) {
        short_runs::uncovered_cycles(scenario, checks, metrics).or_else(|| {
            let gauge = short_runs::filling_gauges(checks, metrics).next()?;
            let messages = count(metrics.messages as u64);
            Some(format!("{gauge} is still rising after {messages} messages; raise --long-run"))
        })
    } else {
        let Trial { scenario, metrics, .. } = search.passing_trial(value);
        short_runs::doubt(scenario, checks, metrics)
    }?;
    let value = experiment.varied.readable(value);
    Some(format!("{value} passes, but its runs are too short to reach steady state: {doubt}"))
}
