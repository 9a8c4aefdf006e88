//! Runs the trials that a search asks for, each with as many seeds as its verdict needs, and records what they measured.

use super::confirmation;
use super::experiment::{Experiment, Values, scenario_of};
use super::runs::{Runner, run_command};
use super::sampling::{Randomness, SeedRange};
use crate::runner::campaign::tally::TargetResults;
use crate::support::invocation::given;
use crate::support::scenario_file::Setting;
use crate::support::sizing::column::{Column, Selector};
use crate::support::sizing::confidence::{Assessment, Chance, Sample};
use crate::support::sizing::metrics::Metrics;
use crate::support::sizing::requirement::Check;
use crate::support::sizing::search::{self, Boundary, Finding, Oracle, Phase};
use crate::support::target::Target;
use crate::support::{CallError, Result};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::plan::{Adjustment, Scenario};

/// The metrics that are reported unless the question names others.
const DEFAULT_COLUMNS: [&str; 4] = ["goodput", "p50", "p99", "refused%"];

/// A question about only these metrics may be about an overloaded system. In any other, overload fails a trial.
const OVERLOAD_METRICS: [&str; 3] = ["offered", "goodput", "backlog"];

/// The maximum number of seeds that one trial runs in a batch. Their results stay in memory until the batch ends.
const BATCH_SEEDS: u64 = 256;

/// The runs of one value.
pub struct Trial {
    pub value: i64,
    pub phase: Phase,
    pub seeds: u64,
    pub scenario: Scenario,
    pub randomness: Randomness,
    /// The settings that made a confirmation longer.
    pub longer: Vec<Setting>,
    pub metrics: Metrics,
    /// The verdict on each requirement.
    pub assessments: Vec<Assessment>,
    /// The settings that were not applied as requested.
    pub adjustments: Vec<Adjustment>,
    /// An invariant that a run violated. Such a trial fails whatever it measured.
    pub violated: Option<&'static str>,
    /// The number of seeds that violated any invariant.
    pub violating_seeds: u64,
    /// Whether it fails because its backlog kept growing.
    pub is_overloaded: bool,
    /// The `run` command that repeats the trial.
    pub repeat: String,
}

impl Trial {
    pub fn passed(&self) -> bool {
        self.violated.is_none() && !self.is_overloaded && self.assessments.iter().all(|verdict| verdict.holds)
    }

    /// Whether it fails by more than noise can explain.
    pub fn fails_clearly(&self) -> bool {
        self.violated.is_some()
            || self.is_overloaded
            || self.assessments.iter().any(|verdict| verdict.fails_clearly)
    }

    fn needs_more_seeds(&self, range: SeedRange) -> bool {
        let is_lost = self.assessments.iter().any(|verdict| !verdict.holds && verdict.is_settled);
        let is_in_doubt =
            self.seeds < range.to_pass || self.assessments.iter().any(|verdict| !verdict.is_settled);
        self.seeds < range.first
            || (self.seeds < range.most && is_in_doubt && !is_lost && !self.fails_clearly())
    }
}

/// The trials for one combination of `--by` values.
pub struct Series {
    pub case: Vec<Setting>,
    /// In the order in which they ran.
    pub trials: Vec<Trial>,
    /// `None` if the search was stopped.
    pub finding: Option<Finding>,
}

impl Series {
    /// The most thorough trial of a value that had this verdict.
    pub fn trial(&self, value: i64, passed: bool) -> &Trial {
        let found = self.trials.iter().rfind(|trial| trial.value == value && trial.passed() == passed);
        found.expect("every verdict comes from a trial")
    }

    /// Its `--by` values, separated by commas.
    pub fn by_values(&self) -> Option<String> {
        self.case.iter().map(|setting| setting.value.clone()).reduce(|all, value| format!("{all},{value}"))
    }

    pub fn is_random(&self) -> bool {
        self.trials.iter().any(|trial| trial.randomness.is_random())
    }
}

/// Everything that an experiment measured.
#[derive(Default)]
pub struct Record {
    pub checks: Vec<Check>,
    /// The metrics to report, the required ones first.
    pub columns: Vec<Column>,
    pub series: Vec<Series>,
    pub failures: Vec<Failure>,
}

impl Record {
    /// Looks up the metrics of the question. Only a run reveals which metrics a protection has.
    fn resolve(&mut self, experiment: &Experiment<'_>, samples: &[&Metrics]) -> Result<()> {
        let mut columns = Vec::new();
        for requirement in &experiment.requirements {
            let check = requirement.resolve(samples).map_err(|why| format!("--require {why}"))?;
            columns.push(check.column.clone());
            self.checks.push(check);
        }
        let mut shown: Vec<&str> = experiment.show.iter().map(String::as_str).collect();
        if shown.is_empty() {
            shown.extend(DEFAULT_COLUMNS);
            shown.retain(|name| Selector::parse(name).resolve(samples).is_ok());
        }
        for name in shown {
            columns.push(Selector::parse(name).resolve(samples).map_err(|why| format!("--show: {why}"))?);
        }
        for column in columns {
            if !self.columns.contains(&column) {
                self.columns.push(column);
            }
        }
        Ok(())
    }

    /// Keeps the first failure of each cause.
    fn add_failures(&mut self, failures: Vec<Failure>) {
        for failure in failures {
            if self.failures.iter().all(|known| known.what != failure.what) {
                self.failures.push(failure);
            }
        }
    }
}

/// Runs every search of the experiment. If one is stopped, the record keeps the trials up to there.
pub fn conduct(runner: &Runner<'_>, experiment: &Experiment<'_>) -> Result<Record> {
    let mut record = Record::default();
    for case in experiment.cases() {
        let series = Series { case, trials: Vec::new(), finding: None };
        let mut oracle = Simulation { runner, experiment, record: &mut record, series };
        let finding = match &experiment.values {
            Values::Range { low, high } => search::search(&mut oracle, *low, *high, experiment.options),
            Values::List(values) => search::tabulate(&mut oracle, values),
        };
        let series = Series { finding: finding.as_ref().ok().cloned(), ..oracle.series };
        record.series.push(series);
        match finding {
            Ok(_) => continue,
            Err(Stop::Invalid(error)) if record.series.iter().all(|series| series.trials.is_empty()) => {
                return Err(error);
            }
            Err(Stop::Invalid(error)) => {
                record.failures.push(Failure::new(Exit::Wrong, "size", error.to_string()));
            }
            Err(Stop::Incomplete) => {}
        }
        break;
    }
    Ok(record)
}

/// Why a search ended without an answer.
enum Stop {
    /// The question or the settings of a trial are invalid.
    Invalid(CallError),
    /// A run did not finish. The record has the failure.
    Incomplete,
}

/// Runs the trials of a search in the simulator.
struct Simulation<'a> {
    runner: &'a Runner<'a>,
    experiment: &'a Experiment<'a>,
    record: &'a mut Record,
    series: Series,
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

impl Simulation<'_> {
    fn open(&self, value: i64, phase: Phase) -> Result<OpenTrial> {
        let mut settings = self.series.case.clone();
        settings.push(self.experiment.varied.setting(value));
        let mut target = self.experiment.target(&settings)?;
        let scenario = scenario_of(&target).clone();
        let mut longer = Vec::new();
        if phase == Phase::Confirm {
            longer = confirmation::longer(&scenario, &settings, &self.record.checks);
            settings.extend_from_slice(&longer);
            target = self.experiment.target(&settings)?;
        }
        let trial = Trial {
            value,
            phase,
            seeds: 0,
            randomness: Randomness::of(&scenario, target.swarm),
            scenario,
            longer,
            metrics: Metrics::default(),
            assessments: Vec::new(),
            adjustments: Vec::new(),
            violated: None,
            violating_seeds: 0,
            is_overloaded: false,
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

    /// The seeds that a trial runs next, which are none once it has its verdict.
    fn next_seeds(&self, trial: &Trial) -> std::ops::Range<u64> {
        let has_verdict =
            self.experiment.is_decisive(trial.phase) && !self.experiment.requirements.is_empty();
        let checks = has_verdict.then_some(&self.record.checks[..]);
        let range = self.experiment.sampling.range(trial.phase, trial.randomness, checks);
        let goal =
            if trial.needs_more_seeds(range) { (2 * trial.seeds).clamp(range.first, range.most) } else { 0 };
        trial.seeds..goal.clamp(trial.seeds, trial.seeds + BATCH_SEEDS)
    }

    /// Runs the next seeds of all trials together. Returns false if no trial needed more seeds.
    fn advance(&mut self, open: &mut [OpenTrial]) -> Result<bool, Stop> {
        let mut owners = Vec::new();
        let mut runs = Vec::new();
        for (index, one) in open.iter().enumerate() {
            for seed in self.next_seeds(&one.trial) {
                owners.push(index);
                runs.push((one.target.clone(), seed));
            }
        }
        if runs.is_empty() {
            return Ok(false);
        }
        let by_target = self.runner.run(runs);
        let is_complete = by_target
            .iter()
            .all(|target_results| target_results.totals.seeds == 1 && target_results.totals.cuts.is_empty());
        let measured: Vec<Metrics> =
            by_target.iter().map(|target_results| Metrics::of(&target_results.totals)).collect();
        for (owner, target_results) in owners.iter().zip(by_target) {
            match &mut open[*owner].pooled {
                Some(pooled) => pooled.add(target_results),
                none => *none = Some(target_results),
            }
        }
        for OpenTrial { pooled, settings, .. } in open.iter() {
            let failures = pooled.iter().flat_map(|target_results| {
                self.runner.failures(target_results, self.experiment.name, settings)
            });
            self.record.add_failures(failures.collect());
        }
        if !is_complete {
            return Err(Stop::Incomplete);
        }
        if self.record.columns.is_empty() {
            self.record.resolve(self.experiment, &Vec::from_iter(&measured)).map_err(Stop::Invalid)?;
        }
        for (owner, metrics) in owners.into_iter().zip(&measured) {
            for (samples, check) in open[owner].samples.iter_mut().zip(&self.record.checks) {
                samples.extend(Sample::of(check, metrics));
            }
        }
        open.iter_mut().try_for_each(|one| self.assess(one)).map_err(Stop::Invalid)?;
        Ok(true)
    }

    fn assess(&self, OpenTrial { trial, settings, pooled, samples, .. }: &mut OpenTrial) -> Result<()> {
        let totals = &pooled.as_ref().expect("every trial runs at least one seed").totals;
        let checks = &self.record.checks;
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
            &format!("{} --seeds {}", given(&["from"]), trial.seeds),
        );
        trial.assessments.clear();
        for (check, samples) in checks.iter().zip(samples) {
            confirmation::check_undiluted(&trial.scenario, check)
                .map_err(|why| format!("--require {why}"))?;
            // A trial that only guides the search is judged by its measured values, without confidence bounds.
            let samples = if self.experiment.is_decisive(trial.phase) { &samples[..] } else { &[] };
            let chance =
                Chance { per_message: trial.randomness.per_message, per_fault: trial.randomness.has_faults };
            trial.assessments.push(Assessment::new(check, &trial.metrics, samples, chance));
        }
        Ok(())
    }

    fn show_progress(&self, values: &[i64], phase: Phase) {
        let varied = self.experiment.varied;
        let values: Vec<String> = values.iter().map(|value| varied.format(*value)).collect();
        let verb = if phase == Phase::Confirm { "confirming" } else { "trying" };
        self.runner.progress.describe(format!("{verb} {}={}", varied.path(), values.join(",")));
    }
}

impl Oracle for Simulation<'_> {
    type Error = Stop;

    fn test(&mut self, values: &[i64], phase: Phase) -> Result<Vec<bool>, Stop> {
        let open = values.iter().map(|value| self.open(*value, phase));
        let mut open: Vec<OpenTrial> = open.collect::<Result<_>>().map_err(Stop::Invalid)?;
        self.show_progress(values, phase);
        while self.advance(&mut open)? {}
        let verdicts = open.iter().map(|one| one.trial.passed()).collect();
        self.series.trials.extend(open.into_iter().map(|one| one.trial));
        Ok(verdicts)
    }

    fn peak_use(&self, value: i64) -> Option<i64> {
        let trials = &self.series.trials;
        let tracks_key = |name: &str| {
            trials.iter().all(|trial| {
                trial
                    .metrics
                    .gauges()
                    .any(|(gauge, used)| gauge == name && used.limit.cast_signed() == trial.value)
            })
        };
        let trial = trials.iter().find(|trial| trial.value == value)?;
        let gauges = trial.metrics.gauges().filter(|(name, _)| tracks_key(name));
        gauges.map(|(_, used)| used.most.cast_signed()).max()
    }

    fn fails_clearly(&mut self, value: i64, phase: Phase) -> Result<bool, Stop> {
        let is_enough =
            |trial: &Trial| trial.phase == phase || !(trial.randomness.is_random() || trial.passed());
        if let Some(trial) = self.series.trials.iter().rfind(|trial| trial.value == value && is_enough(trial))
        {
            return Ok(trial.fails_clearly());
        }
        self.test(&[value], phase)?;
        Ok(self.series.trials.last().is_some_and(Trial::fails_clearly))
    }

    fn worst_case_seeds(&self, Boundary { good, bad }: Boundary) -> Option<u64> {
        let mut verdicts = self.record.checks.iter().zip(&self.series.trial(bad, false).assessments);
        let is_worst_case = verdicts.any(|(check, verdict)| !verdict.holds && check.is_worst_case());
        is_worst_case.then(|| self.series.trial(good, true).seeds)
    }

    fn has_faults(&self, value: i64) -> bool {
        self.series.trial(value, true).randomness.has_faults
    }
}
