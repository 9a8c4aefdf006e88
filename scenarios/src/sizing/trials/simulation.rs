//! Runs the trials of `groundhog size`, as the `Oracle` of its search.
//!
//! If there is a confirmation phase, the answer rests on its longer trials, and those of the search phase only
//! guide it. A trial that is needed again continues with its next seed.
//!
//! Only a run reveals which metrics a protection has, so there are no checks until the first results arrive.

use super::long_runs::Scales;
use super::open_trial::OpenTrial;
use super::pace::{Pace, Work};
use super::{Estimate, Measurements, SearchTrials, Trial};
use crate::error::{CallError, Result};
use crate::process::clock::Instant;
use crate::requirements::metrics::Metrics;
use crate::runner::campaign::tally::TargetResults;
use crate::sizing::confirmation::has_flat_traffic;
use crate::sizing::experiment::{Experiment, Method, Values, by_combinations};
use crate::sizing::runs::{Runner, out_of_time_failure};
use crate::sizing::search::{self, Boundary, Oracle, Outlook, Phase, Reading, Support, WorstCase};
use crate::sizing::sequential::{Goal, LARGE_RUN_MESSAGES, MAX_SEEDS};
use crate::sizing::{bottleneck, early_end, long_run};
use groundhog_core::metrics::capacity::tolerance::Tolerance;
use groundhog_core::plan::cycles::Load;
use groundhog_reports::format::simulated;
use groundhog_reports::{Exit, Failure};
use std::ops::Range;

/// The maximum number of seeds that one trial runs at once. Their results stay in memory until all have ended.
const MAX_SEEDS_AT_ONCE: u64 = 256;

/// Starting a sender costs about as much as this many messages.
const MESSAGES_PER_SENDER: f64 = 4.0;

/// Runs one search for each combination of `--by` values. If one stops early, the result keeps the trials so
/// far.
pub fn run_experiment(runner: &Runner<'_>, experiment: &Experiment<'_>) -> Result<Measurements> {
    let mut measurements = Measurements::default();
    let combinations = by_combinations(&experiment.by);
    for (searches_left, by_settings) in (1..=combinations.len()).rev().zip(combinations) {
        let mut simulation = Simulation {
            runner,
            experiment,
            measurements: &mut measurements,
            search: SearchTrials {
                by_settings,
                narrowed: experiment.narrowed.clone(),
                ..SearchTrials::default()
            },
            scales: Scales::default(),
            resumable: Vec::new(),
            hurry_from: runner.allot_time(searches_left),
            outlook: Outlook::default(),
            pace: Pace::new(runner.jobs()),
        };
        let result = simulation.run();
        let search = simulation.search;
        measurements.searches.push(search);
        match result {
            Ok(()) | Err(Stop::Refused) => {}
            // The next search has its own share of the time.
            Err(Stop::OutOfTime) => measurements.add_failures(vec![out_of_time_failure()]),
            Err(Stop::Incomplete) => break,
            Err(Stop::Invalid(error)) => {
                let has_no_trials = measurements.searches.iter().all(|search| search.trials.is_empty());
                if has_no_trials {
                    return Err(error);
                }
                // Keep the earlier trials, and report the invalid input beside them.
                measurements.failures.push(Failure::new(Exit::Wrong, "size", error.to_string()));
                break;
            }
        }
    }
    Ok(measurements)
}

/// Why a search did not finish.
pub(super) enum Stop {
    /// The question or the settings of a trial are invalid.
    Invalid(CallError),
    /// A run did not finish. The measurements have the failure.
    Incomplete,
    /// The search has used its share of `--for`.
    OutOfTime,
    /// No value can be the answer. The search has the reason.
    Refused,
}

/// Runs the trials of a search in the simulator.
pub(super) struct Simulation<'a> {
    pub runner: &'a Runner<'a>,
    pub experiment: &'a Experiment<'a>,
    pub measurements: &'a mut Measurements,
    pub search: SearchTrials,
    pub scales: Scales,
    /// The finished trials, with what they need to continue.
    resumable: Vec<OpenTrial>,
    /// From this time on, the search confirms what it has.
    hurry_from: Option<Instant>,
    outlook: Outlook,
    pace: Pace,
}

/// Whether the single run in `results` finished.
pub fn ran_to_end(results: &TargetResults) -> bool {
    results.totals.seeds == 1 && results.totals.cuts.is_empty()
}

impl Simulation<'_> {
    /// Runs the search, and stores its finding.
    fn run(&mut self) -> Result<(), Stop> {
        let experiment = self.experiment;
        let (low, high) = match &experiment.values {
            Values::Range { low, high } => (*low, *high),
            Values::List(values) => {
                self.search.finding = Some(search::tabulate(self, values)?);
                return Ok(());
            }
        };
        if experiment.method != Method::General && self.find_saturation(low, high)? {
            return Ok(());
        }
        if experiment.method == Method::OnlyCalmTrials {
            return Err(Stop::Refused);
        }
        let [low, high] = self.narrow_to_applied([low, high])?;
        let (finding, mut result) = search::search(self, low, high, experiment.options);
        // The result of a hurried search depends on the speed of the machine, so it is never a final answer.
        if finding.was_hurried && result.is_ok() {
            result = Err(Stop::OutOfTime);
        }
        if result.is_ok() && finding.decisive().answer_values().is_empty() {
            result = self.complete_one_trial();
        }
        match result {
            Ok(()) => self.search.finding = Some(finding),
            Err(_) => self.search.partial_finding = Some(finding),
        }
        result
    }

    /// Repeats in full the trial that went furthest before it ended early. A bug may be why no value passes, and its
    /// violation may come long after the first loss.
    fn complete_one_trial(&mut self) -> Result<(), Stop> {
        let ended_early = self.search.trials.iter().filter(|trial| trial.metrics.has_ended_early);
        let furthest = ended_early.max_by_key(|trial| trial.metrics.messages as u64);
        let Some(&Trial { value, phase, .. }) = furthest else { return Ok(()) };
        let mut whole = self.new_trial(value, phase).map_err(Stop::Invalid)?;
        whole.may_end_early = false;
        let goal = if self.experiment.is_decisive(phase) { Goal::Prove } else { Goal::Guide };
        while self.run_next_seeds(std::slice::from_mut(&mut whole), phase, goal)? {}
        self.close_trial(whole);
        Ok(())
    }

    pub(super) fn new_trial(&self, value: i64, phase: Phase) -> Result<OpenTrial> {
        OpenTrial::new(self.experiment, &self.search, &self.measurements.checks, value, phase, self.scales)
    }

    /// Creates a trial. It starts with the seeds of an earlier one if that had the same runs.
    fn open_trial(&mut self, value: i64, phase: Phase, goal: Goal) -> Result<OpenTrial> {
        let checks = &self.measurements.checks;
        let mut open = self.new_trial(value, phase)?;
        let fixed_seeds = self.experiment.sampling.fixed_seeds(phase);
        let has_same_runs = |earlier: &OpenTrial| {
            earlier.settings == open.settings && fixed_seeds.is_none_or(|seeds| earlier.trial.seeds <= seeds)
        };
        if let Some(index) = self.resumable.iter().rposition(has_same_runs) {
            open.continue_from(self.resumable.remove(index));
            open.assess(self.experiment, checks, goal, &self.search.trials);
        }
        Ok(open)
    }

    pub(super) fn open_trials(
        &mut self,
        values: &[i64],
        phase: Phase,
        goal: Goal,
    ) -> Result<Vec<OpenTrial>, Stop> {
        values.iter().map(|value| self.open_trial(*value, phase, goal).map_err(Stop::Invalid)).collect()
    }

    /// Tries the first part of a large run that may be far beyond the answer. If that already fails grossly, it
    /// becomes the trial of `value`.
    fn fails_early(&mut self, value: i64) -> Result<bool, Stop> {
        let is_narrow = |Boundary { good, bad }| good.abs_diff(bad) <= good.min(bad).unsigned_abs();
        let checks = &self.measurements.checks;
        if checks.is_empty() || self.outlook.bracket.is_some_and(is_narrow) {
            return Ok(false);
        }
        let whole = self.new_trial(value, Phase::Search);
        let Some(mut part) = whole.map_err(Stop::Invalid)?.first_part(self.experiment, checks) else {
            return Ok(false);
        };
        self.run_next_seeds(std::slice::from_mut(&mut part), Phase::Search, Goal::Guide)?;
        let fails = part.trial.fails_grossly();
        if fails {
            self.close_trial(part);
        }
        Ok(fails)
    }

    /// Adds a finished trial to the search. It replaces its own earlier state, unless that had the opposite
    /// result, on which a verdict may rest.
    pub(super) fn close_trial(&mut self, open: OpenTrial) {
        let identity = |trial: &Trial| (trial.value, trial.phase, trial.passed());
        let trials = &mut self.search.trials;
        let latest = trials
            .iter_mut()
            .rfind(|trial| trial.value == open.trial.value && trial.phase == open.trial.phase);
        match latest {
            Some(earlier) if identity(earlier) == identity(&open.trial) => *earlier = open.trial.clone(),
            _ => trials.push(open.trial.clone()),
        }
        self.resumable.push(open);
    }

    /// The seeds that a trial runs next, as offsets from the first seed. Empty once the trial has its
    /// verdict.
    fn next_seeds(&self, open: &OpenTrial, goal: Goal) -> Range<u64> {
        let seeds = open.trial.seeds;
        let range_of = |sized: &OpenTrial| {
            sized.seed_range(self.experiment, &self.measurements.checks, open.trial.phase, goal)
        };
        let mut range = range_of(open);
        // A new trial does not know yet whether its runs have batches, but a similar one does.
        let complete = self.resumable.iter().rev().filter(|earlier| !earlier.trial.metrics.has_ended_early);
        if seeds == 0
            && let Some(nearest) =
                complete.min_by_key(|earlier| earlier.trial.value.abs_diff(open.trial.value))
        {
            range.first = range.first.min(range_of(nearest).first);
        }
        let next_look = range.next_look(goal, open.standing()).unwrap_or(seeds);
        seeds..next_look.min(seeds + MAX_SEEDS_AT_ONCE)
    }

    /// The losses at which the next seeds of these trials may end early.
    fn tolerance(&self, open_trials: &[OpenTrial], goal: Goal) -> Option<Tolerance> {
        if open_trials.iter().any(|open| !open.may_end_early) {
            return None;
        }
        let mut tolerances = Vec::new();
        for open in open_trials {
            let seeds = self.next_seeds(open, goal);
            if !seeds.is_empty() {
                let Trial { scenario, randomness, .. } = &open.trial;
                let checks = &self.measurements.checks;
                tolerances.push(early_end::tolerance(
                    scenario,
                    checks,
                    randomness.variation(),
                    seeds == (0..1),
                )?);
            }
        }
        // The runs share their settings, so all get the most lenient tolerance.
        tolerances.into_iter().reduce(|mut lenient, other| {
            lenient.per_million = lenient.per_million.max(other.per_million);
            lenient.retry_time_us = lenient.retry_time_us.max(other.retry_time_us);
            lenient
        })
    }

    /// Runs the next seeds of all trials together. Returns false if no trial needed more seeds.
    pub(super) fn run_next_seeds(
        &mut self,
        open_trials: &mut [OpenTrial],
        phase: Phase,
        goal: Goal,
    ) -> Result<bool, Stop> {
        let mut trial_of_run = Vec::new();
        let mut runs = Vec::new();
        for (index, open_trial) in open_trials.iter().enumerate() {
            for seed in self.next_seeds(open_trial, goal) {
                trial_of_run.push(index);
                runs.push((open_trial.target.clone(), seed));
            }
        }
        if runs.is_empty() {
            return Ok(false);
        }

        self.show_progress(open_trials, phase, goal);
        let started = Instant::now();
        let (results_by_run, series_by_run): (Vec<_>, Vec<_>) =
            self.runner.run_over_time(runs, self.tolerance(open_trials, goal)).into_iter().unzip();
        let done = Work { trials: 1, seeds: trial_of_run.len() as u64, length: open_trials[0].length() };
        self.pace.record(&done, started.elapsed());
        let is_complete = results_by_run.iter().all(ran_to_end);
        let metrics_by_run: Vec<Metrics> = results_by_run.iter().map(TargetResults::metrics).collect();
        for (trial_index, target_results) in trial_of_run.iter().zip(results_by_run) {
            open_trials[*trial_index].add_results(target_results);
        }
        self.record_failures(open_trials);
        if !is_complete {
            return Err(if self.runner.is_out_of_time() { Stop::OutOfTime } else { Stop::Incomplete });
        }

        // There are no columns before the first results, which show what metrics exist.
        if self.measurements.columns.is_empty() {
            self.measurements
                .resolve_metrics(self.experiment, &Vec::from_iter(&metrics_by_run))
                .map_err(Stop::Invalid)?;
        }
        let checks = &self.measurements.checks;
        for ((trial_index, metrics), over_time) in
            trial_of_run.into_iter().zip(metrics_by_run).zip(series_by_run)
        {
            open_trials[trial_index].add_samples(checks, metrics, over_time);
        }
        for open_trial in open_trials {
            open_trial.measure(self.experiment, checks).map_err(Stop::Invalid)?;
            open_trial.assess(self.experiment, checks, goal, &self.search.trials);
        }
        Ok(true)
    }

    fn record_failures(&mut self, open_trials: &[OpenTrial]) {
        for OpenTrial { pooled, settings, .. } in open_trials {
            let failures = pooled.iter().flat_map(|target_results| {
                self.runner.failures(target_results, self.experiment.name, settings)
            });
            self.measurements.add_failures(failures.collect());
        }
    }

    /// Shows the provisional answer, its bracket, the time left and the values under test.
    fn show_progress(&self, open_trials: &[OpenTrial], phase: Phase, goal: Goal) {
        let varied = self.experiment.varied;
        let mut parts = Vec::new();
        if let Some(Boundary { good, bad }) = self.outlook.bracket {
            let tried = open_trials[0].trial.value;
            let is_candidate = matches!(goal, Goal::Prove | Goal::Recheck) && phase == Phase::Confirm;
            let answer = if is_candidate { tried } else { good };
            let [answer, low, high] = [answer, good.min(bad).min(tried), good.max(bad).max(tried)]
                .map(|value| varied.readable(value));
            parts.push(format!("provisional answer {answer}, between {low} and {high}"));
            // Before there is a bracket, the runs so far say little about the size of the later ones.
            if let Some(time) = self.pace.time_for(&self.work_left(&open_trials[0], goal)) {
                parts.push(format!("about {} left", simulated(time.as_millis() as u64)));
            }
        }
        if let Some(Estimate { value, gauge }) = &self.search.estimate
            && phase == Phase::Search
        {
            parts.insert(0, format!("estimate {} from {gauge}", varied.readable(*value)));
        }
        let values = Vec::from_iter(open_trials.iter().map(|open| varied.readable(open.trial.value)));
        let activity = match phase {
            Phase::Search => "trying",
            Phase::Confirm => "confirming",
            Phase::Long => "long run of",
        };
        parts.push(format!("{activity} {}", values.join(" and ")));
        self.runner.progress.describe(parts.join(", "));
    }

    /// An estimate of the runs that the search still needs, from the size of the trial that is `running`.
    fn work_left(&self, running: &OpenTrial, goal: Goal) -> Vec<Work> {
        if running.trial.phase == Phase::Long {
            return vec![Work { trials: 1, seeds: 1, length: running.length() }];
        }
        // A trial without a seed does not know its size yet.
        let sized = if running.trial.seeds > 0 { running } else { self.resumable.last().unwrap_or(running) };
        let range = |phase, goal| sized.seed_range(self.experiment, &self.measurements.checks, phase, goal);
        let proof_phase = self.experiment.decisive_phase();
        let proof = range(proof_phase, Goal::Prove);
        // A proof that fails is followed by another, so expect more seeds than are planned.
        let proof_seeds = match goal {
            Goal::Guide => proof.planned().midpoint(proof.max),
            Goal::Prove => proof.max.saturating_sub(running.trial.seeds),
            Goal::Recheck | Goal::Refute => 0,
        };
        let length = running.length() / phase_factor(running.trial.phase);
        let long_run_messages = long_run::messages(&running.trial.scenario, self.experiment.long_run) as f64;
        let length_per_message = sized.length() / sized.trial.messages_per_run().max(1.0);
        let long_run_length = if has_flat_traffic(&running.trial.scenario) {
            long_run_messages * length_per_message
        } else if Load::of(&running.trial.scenario).is_log() {
            0.0
        } else {
            long_run::TRIAL_LENGTHS * length
        };
        let search_seeds = range(Phase::Search, Goal::Guide).to_pass;
        vec![
            Work { trials: 1, seeds: 1, length: long_run_length },
            Work { trials: self.outlook.search_trials_left.into(), seeds: search_seeds, length },
            Work { trials: 1, seeds: proof_seeds, length: length * phase_factor(proof_phase) },
            Work { trials: 1, seeds: range(Phase::Search, Goal::Refute).max.div_ceil(2), length },
        ]
    }
}

/// How many times longer the runs of a phase are than those of the search.
fn phase_factor(phase: Phase) -> f64 {
    if phase == Phase::Confirm { 2.0 } else { 1.0 }
}

impl Oracle for Simulation<'_> {
    type Error = Stop;

    fn test(&mut self, values: &[i64], phase: Phase, goal: Goal) -> Result<Vec<bool>, Stop> {
        if let [value] = *values
            && goal == Goal::Guide
            && self.fails_early(value)?
        {
            return Ok(vec![false]);
        }
        let mut open_trials = self.open_trials(values, phase, goal)?;
        if self.measurements.columns.is_empty() {
            // The length of a trial depends on the checks, and those on the first results. Any trial that keeps
            // its length continues from them. A large one would delay a refusal, so only its first part runs.
            let first_part =
                |value: &i64| self.new_trial(*value, phase).ok()?.first_part(self.experiment, &[]);
            if let Some(parts) = values.iter().map(first_part).collect() {
                open_trials = parts;
            }
            self.run_next_seeds(&mut open_trials, phase, goal)?;
            self.resumable.append(&mut open_trials);
            open_trials = self.open_trials(values, phase, goal)?;
            self.resumable.clear();
        }
        if self.search.trials.is_empty() {
            self.refuse_early()?;
        }
        while self.run_next_seeds(&mut open_trials, phase, goal)? {}
        let verdicts = open_trials.iter().map(|open_trial| open_trial.trial.passed()).collect();
        for open_trial in open_trials {
            self.close_trial(open_trial);
        }
        Ok(verdicts)
    }

    fn misses_long_run(&mut self, values: &[i64]) -> Result<Vec<i64>, Stop> {
        self.run_long(values)
    }

    fn lengthen_trials(&mut self, value: i64) -> Result<(), Stop> {
        self.lengthen_until_failure(value)
    }

    fn reading(&self, value: i64) -> Option<Reading> {
        self.search.last_trial(value)?.reading()
    }

    fn support(&self, value: i64) -> Support {
        self.search
            .last_trial(value)
            .map_or(Support::Enough, |trial| trial.support(&self.measurements.checks))
    }

    fn peak_use(&self, value: i64) -> Option<i64> {
        self.search.peak_use(self.search.last_trial(value)?)
    }

    fn estimate(&mut self, boundary: Boundary) -> Option<i64> {
        let estimate = self.search.estimate_from_gauges(&self.measurements.checks, boundary)?;
        if self.search.estimate.as_ref() != Some(&estimate) {
            self.runner.progress.log_soon();
        }
        Some(self.search.estimate.insert(estimate).value)
    }

    fn allows_losses(&self) -> bool {
        self.measurements
            .checks
            .iter()
            .all(|check| check.allowed_percent().is_some_and(|percent| percent > 0.0))
    }

    fn fails_clearly(&self, value: i64) -> bool {
        self.search.trials.iter().any(|trial| trial.value == value && trial.fails_clearly())
    }

    fn worst_case(&self, Boundary { good, bad }: Boundary) -> Option<WorstCase> {
        let mut verdicts = self.measurements.checks.iter().zip(&self.search.failing_trial(bad).assessments);
        if !verdicts.any(|(check, verdict)| !verdict.holds && check.is_worst_case()) {
            return None;
        }
        let &Trial { seeds, phase, randomness, .. } = self.search.passing_trial(good);
        let is_chosen_by_size =
            randomness.is_random() && self.experiment.sampling.fixed_seeds(phase).is_none();
        Some(WorstCase {
            seeds,
            has_few_seeds: is_chosen_by_size && seeds < MAX_SEEDS,
            has_faults: randomness.has_faults,
        })
    }

    fn is_bound_by_other_limit(&self) -> bool {
        bottleneck::other_limit(self.experiment.varied.path(), &self.measurements.checks, &self.search)
            .is_some()
    }

    fn has_large_runs(&self, value: i64) -> bool {
        self.search.last_trial(value).is_some_and(|trial| {
            let senders = Load::of(&trial.scenario).senders();
            trial.messages_per_run() + MESSAGES_PER_SENDER * senders > LARGE_RUN_MESSAGES
        })
    }

    fn must_hurry(&self) -> bool {
        self.hurry_from.is_some_and(|from| Instant::now() >= from)
    }

    fn set_outlook(&mut self, outlook: Outlook) {
        self.outlook = outlook;
    }
}
