//! Runs the trials of `groundhog size`, as the `Oracle` of its search.
//!
//! A trial starts with a few seeds and doubles them while its verdict is in doubt. If there is a confirmation
//! phase, the answer rests on its longer trials, and those of the search phase only guide the bisection.
//!
//! Only a run reveals which metrics a protection has, so there are no checks until the first results arrive.

use super::{Measurements, SearchTrials, Trial};
use crate::cli::size::confirmation;
use crate::cli::size::experiment::{Experiment, Values, scenario_of};
use crate::cli::size::runs::{Runner, run_command};
use crate::cli::size::sampling::Randomness;
use crate::runner::campaign::tally::TargetResults;
use crate::support::invocation::passed_options;
use crate::support::scenario_file::Setting;
use crate::support::sizing::confidence::{Assessment, NoiseSources, Sample};
use crate::support::sizing::metrics::Metrics;
use crate::support::sizing::requirement::Check;
use crate::support::sizing::search::{self, Boundary, Oracle, Phase};
use crate::support::target::Target;
use crate::support::{CallError, Result};
use groundhog_reports::{Exit, Failure};

/// The metrics that are meaningful for an overloaded system. An overloaded trial can pass only if every
/// requirement is on one of these.
const OVERLOAD_METRICS: [&str; 3] = ["offered", "goodput", "backlog"];

/// The maximum number of seeds that one trial runs in a batch. Their results stay in memory until the batch
/// ends.
const BATCH_SEEDS: u64 = 256;

/// Runs one search for each combination of `--by` values. If one stops early, the result keeps the trials so
/// far.
pub fn run_experiment(runner: &Runner<'_>, experiment: &Experiment<'_>) -> Result<Measurements> {
    let mut measurements = Measurements::default();
    for by_settings in experiment.by_combinations() {
        let search = SearchTrials { by_settings, trials: Vec::new(), finding: None };
        let mut oracle = Simulation { runner, experiment, measurements: &mut measurements, search };
        let finding = match &experiment.values {
            Values::Range { low, high } => search::search(&mut oracle, *low, *high, experiment.options),
            Values::List(values) => search::tabulate(&mut oracle, values),
        };
        let search = SearchTrials { finding: finding.as_ref().ok().cloned(), ..oracle.search };
        measurements.searches.push(search);
        let Err(stop) = finding else { continue };
        if let Stop::Invalid(error) = stop {
            let has_no_trials = measurements.searches.iter().all(|search| search.trials.is_empty());
            if has_no_trials {
                return Err(error);
            }
            // Keep the earlier trials, and report the invalid input beside them.
            measurements.failures.push(Failure::new(Exit::Wrong, "size", error.to_string()));
        }
        break;
    }
    Ok(measurements)
}

/// Why a search ended without an answer.
enum Stop {
    /// The question or the settings of a trial are invalid.
    Invalid(CallError),
    /// A run did not finish. The measurements have the failure.
    Incomplete,
}

/// Runs the trials of a search in the simulator.
struct Simulation<'a> {
    runner: &'a Runner<'a>,
    experiment: &'a Experiment<'a>,
    measurements: &'a mut Measurements,
    search: SearchTrials,
}

/// A trial that may need more seeds.
struct OpenTrial {
    trial: Trial,
    settings: Vec<Setting>,
    target: Target,
    /// The results of its seeds so far.
    pooled: Option<TargetResults>,
    /// For each requirement, what each seed measured.
    samples: Vec<Vec<Sample>>,
}

impl OpenTrial {
    fn add_results(&mut self, results_of_seed: TargetResults) {
        match &mut self.pooled {
            Some(pooled) => pooled.add(results_of_seed),
            None => self.pooled = Some(results_of_seed),
        }
    }

    fn add_samples(&mut self, checks: &[Check], metrics_of_seed: &Metrics) {
        for (samples, check) in self.samples.iter_mut().zip(checks) {
            samples.extend(Sample::of(check, metrics_of_seed));
        }
    }
}

/// Whether the single run in `results` finished.
fn ran_to_end(results: &TargetResults) -> bool {
    results.totals.seeds == 1 && results.totals.cuts.is_empty()
}

impl Simulation<'_> {
    /// Creates a trial that has not run any seed yet.
    fn prepare_trial(&self, value: i64, phase: Phase) -> Result<OpenTrial> {
        let mut settings = self.search.by_settings.clone();
        settings.push(self.experiment.varied.setting(value));
        let mut target = self.experiment.target(&settings)?;
        let scenario = scenario_of(&target).clone();
        let mut length_settings = Vec::new();
        if phase == Phase::Confirm {
            // A confirmation overrides the keys that set the length of the run.
            length_settings = confirmation::length_settings(&scenario, &settings, &self.measurements.checks);
            settings.extend_from_slice(&length_settings);
            target = self.experiment.target(&settings)?;
        }
        let trial = Trial {
            value,
            phase,
            seeds: 0,
            randomness: Randomness::of(&scenario, target.swarm),
            scenario,
            length_settings,
            metrics: Metrics::default(),
            assessments: Vec::new(),
            adjustments: Vec::new(),
            violated: None,
            violating_seeds: 0,
            is_overloaded: false,
            bottleneck: None,
            repeat: String::new(),
        };
        Ok(OpenTrial {
            trial,
            settings,
            target,
            pooled: None,
            samples: vec![Vec::new(); self.experiment.requirements.len()],
        })
    }

    /// The seeds that a trial runs next, as offsets from the first seed. Empty once the trial has its
    /// verdict.
    fn next_seeds(&self, trial: &Trial) -> std::ops::Range<u64> {
        // A trial that decides the answer may need more seeds, depending on the requirements.
        let decides_answer =
            self.experiment.is_decisive(trial.phase) && !self.experiment.requirements.is_empty();
        let checks = if decides_answer { Some(&self.measurements.checks[..]) } else { None };
        let seed_limits = self.experiment.sampling.range(trial.phase, trial.randomness, checks);
        if !trial.needs_more_seeds(seed_limits) {
            return trial.seeds..trial.seeds;
        }
        // Start with `first` seeds and then double their number, but add at most one batch at a time.
        let doubled = (2 * trial.seeds).clamp(seed_limits.first, seed_limits.max);
        trial.seeds..doubled.clamp(trial.seeds, trial.seeds + BATCH_SEEDS)
    }

    /// Runs the next seeds of all trials together. Returns false if no trial needed more seeds.
    fn run_next_seeds(&mut self, open_trials: &mut [OpenTrial]) -> Result<bool, Stop> {
        let mut trial_of_run = Vec::new();
        let mut runs = Vec::new();
        for (index, open_trial) in open_trials.iter().enumerate() {
            for seed in self.next_seeds(&open_trial.trial) {
                trial_of_run.push(index);
                runs.push((open_trial.target.clone(), seed));
            }
        }
        if runs.is_empty() {
            return Ok(false);
        }

        let results_by_run = self.runner.run(runs);
        let is_complete = results_by_run.iter().all(ran_to_end);
        let metrics_by_run: Vec<Metrics> =
            results_by_run.iter().map(|target_results| Metrics::of(&target_results.totals)).collect();
        for (trial_index, target_results) in trial_of_run.iter().zip(results_by_run) {
            open_trials[*trial_index].add_results(target_results);
        }
        self.record_failures(open_trials);
        if !is_complete {
            return Err(Stop::Incomplete);
        }

        // There are no columns before the first results, which show what metrics exist.
        if self.measurements.columns.is_empty() {
            self.measurements
                .resolve_metrics(self.experiment, &Vec::from_iter(&metrics_by_run))
                .map_err(Stop::Invalid)?;
        }
        for (trial_index, metrics) in trial_of_run.into_iter().zip(&metrics_by_run) {
            open_trials[trial_index].add_samples(&self.measurements.checks, metrics);
        }
        open_trials.iter_mut().try_for_each(|open_trial| self.assess(open_trial)).map_err(Stop::Invalid)?;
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

    /// Updates a trial's metrics and verdicts from the results of its seeds so far.
    fn assess(&self, OpenTrial { trial, settings, pooled, samples, .. }: &mut OpenTrial) -> Result<()> {
        let totals = &pooled.as_ref().expect("every trial runs at least one seed").totals;
        let checks = &self.measurements.checks;
        trial.seeds = totals.seeds;
        trial.metrics = Metrics::of(totals);
        trial.adjustments = totals.adjustments();
        trial.violated = totals.causes.keys().next().copied();
        trial.violating_seeds = totals.causes.values().map(|cause| cause.seeds).sum();
        trial.is_overloaded = trial.metrics.is_overloaded
            && checks.iter().any(|check| !OVERLOAD_METRICS.contains(&check.column.name.as_str()));
        trial.repeat = run_command(
            self.experiment.name,
            settings,
            &format!("{} --seeds {}", passed_options(&["from"]), trial.seeds),
        );
        trial.assessments.clear();
        for (check, samples) in checks.iter().zip(samples) {
            confirmation::check_undiluted(&trial.scenario, check)
                .map_err(|why| format!("--require {why}"))?;
            // Confidence bounds are computed from the samples of the seeds. A trial that only guides the
            // search passes no samples, so that it is judged by its measured values alone.
            let samples_for_bounds =
                if self.experiment.is_decisive(trial.phase) { &samples[..] } else { &[] };
            let noise = NoiseSources {
                per_message: trial.randomness.per_message,
                per_fault: trial.randomness.has_faults,
            };
            trial.assessments.push(Assessment::new(check, &trial.metrics, samples_for_bounds, noise));
        }
        Ok(())
    }

    fn show_progress(&self, values: &[i64], phase: Phase) {
        let varied = self.experiment.varied;
        let values: Vec<String> = values.iter().map(|value| varied.format(*value)).collect();
        let activity = if phase == Phase::Confirm { "confirming" } else { "trying" };
        self.runner.progress.describe(format!("{activity} {}={}", varied.path(), values.join(",")));
    }
}

impl Oracle for Simulation<'_> {
    type Error = Stop;

    /// Runs one trial for each value, and returns whether each passed.
    fn test(&mut self, values: &[i64], phase: Phase) -> Result<Vec<bool>, Stop> {
        let open_trials = values.iter().map(|value| self.prepare_trial(*value, phase));
        let mut open_trials: Vec<OpenTrial> = open_trials.collect::<Result<_>>().map_err(Stop::Invalid)?;
        self.show_progress(values, phase);
        while self.run_next_seeds(&mut open_trials)? {}
        let verdicts = open_trials.iter().map(|open_trial| open_trial.trial.passed()).collect();
        self.search.trials.extend(open_trials.into_iter().map(|open_trial| open_trial.trial));
        Ok(verdicts)
    }

    /// If the varied key is a limit, returns its peak use in the trial of `value`. The gauge of that limit is
    /// recognised by having the varied value as its limit in every trial.
    fn peak_use(&self, value: i64) -> Option<i64> {
        let trials = &self.search.trials;
        let limit_equals_value = |trial: &Trial, name: &str| {
            let mut gauges = trial.metrics.gauges();
            gauges.any(|(gauge, used)| gauge == name && used.limit.cast_signed() == trial.value)
        };
        let limit_follows_key = |name: &str| trials.iter().all(|trial| limit_equals_value(trial, name));
        let trial = trials.iter().find(|trial| trial.value == value)?;
        let gauges = trial.metrics.gauges().filter(|(name, _)| limit_follows_key(name));
        let peaks = gauges.map(|(_, used)| used.most.cast_signed());
        peaks.max()
    }

    /// Whether `value` fails by more than noise can explain. Runs a trial unless an earlier one shows that.
    fn fails_clearly(&mut self, value: i64, phase: Phase) -> Result<bool, Stop> {
        // An earlier trial of this value can be reused if it is from the same phase. A failure in the other
        // phase can be reused too if nothing in the trial is random, because more seeds would not change it.
        let is_conclusive =
            |trial: &Trial| trial.phase == phase || (!trial.randomness.is_random() && !trial.passed());
        if let Some(trial) =
            self.search.trials.iter().rfind(|trial| trial.value == value && is_conclusive(trial))
        {
            return Ok(trial.fails_clearly());
        }
        self.test(&[value], phase)?;
        Ok(self.search.trials.last().is_some_and(Trial::fails_clearly))
    }

    /// The number of seeds with which `good` passed, if `bad` misses a requirement on a worst case, such as
    /// a peak. The search derives its safety margin from that number.
    fn worst_case_seeds(&self, Boundary { good, bad }: Boundary) -> Option<u64> {
        let mut verdicts = self.measurements.checks.iter().zip(&self.search.failing_trial(bad).assessments);
        let is_worst_case = verdicts.any(|(check, verdict)| !verdict.holds && check.is_worst_case());
        is_worst_case.then(|| self.search.passing_trial(good).seeds)
    }

    fn has_faults(&self, value: i64) -> bool {
        self.search.passing_trial(value).randomness.has_faults
    }
}
