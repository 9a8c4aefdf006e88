//! Runs the trials that a search asks for, with every invariant checked, and records what they measured.

use super::Arguments;
use super::experiment::{Experiment, Values, assignment};
use crate::runner::campaign::Campaign;
use crate::runner::campaign::monitor::{Monitor, Reason};
use crate::runner::campaign::tally::{Lane, Tally};
use crate::runner::results::{causes, failures};
use crate::support::external::with_program;
use crate::support::invocation::{command, given, quote, this_call};
use crate::support::print::progress::Progress;
use crate::support::scenario_file::Setting;
use crate::support::simulate::Manner;
use crate::support::sizing::column::{Column, Selector};
use crate::support::sizing::metrics::Metrics;
use crate::support::sizing::requirement::Check;
use crate::support::sizing::search::{self, Finding, Oracle, Phase};
use crate::support::target::Target;
use crate::support::{CallError, Result};
use groundhog_reports::{Exit, Failure, adjustment_lines};
use std::sync::Mutex;

/// The metrics that are reported unless the question names others.
const DEFAULT_COLUMNS: [&str; 4] = ["goodput", "p50", "p99", "refused%"];

/// The options of `size` that `run` needs to repeat a trial.
const RUN_OPTIONS: [&str; 6] = ["set", "bug", "swarm", "max-polls", "max-memory", "watchdog"];

/// The runs of one value.
pub struct Trial {
    pub value: i64,
    pub phase: Phase,
    pub seeds: u64,
    /// The settings that made a confirmation longer.
    pub longer: Vec<Setting>,
    pub metrics: Metrics,
    /// Describes the settings that were not applied as requested.
    pub adjusted: Vec<String>,
    /// An invariant that a run violated. Such a trial fails whatever it measured.
    pub violated: Option<&'static str>,
    pub passed: bool,
    /// The `run` command that repeats the trial.
    pub repeat: String,
}

/// The trials for one value of `--by`.
pub struct Series {
    pub case: Option<Setting>,
    /// In the order in which they ran.
    pub trials: Vec<Trial>,
    /// `None` if the search was stopped.
    pub finding: Option<Finding>,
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

/// Runs scenarios under the limits of the command line.
pub struct Runner<'a> {
    arguments: &'a Arguments,
    monitor: &'a Monitor,
    progress: Progress,
}

impl<'a> Runner<'a> {
    pub fn new(arguments: &'a Arguments, monitor: &'a Monitor) -> Self {
        Self { arguments, monitor, progress: Progress::new(None, "runs") }
    }

    /// Runs every search of the experiment. If one is stopped, the record keeps the trials up to there.
    pub fn conduct(self, experiment: &Experiment<'_>) -> Result<Record> {
        let mut record = Record::default();
        for case in experiment.cases() {
            let series = Series { case, trials: Vec::new(), finding: None };
            let mut oracle = Simulation { runner: &self, experiment, record: &mut record, series };
            let finding = match &experiment.values {
                Values::Range { low, high } => search::search(&mut oracle, *low, *high, experiment.options),
                Values::List(values) => search::tabulate(&mut oracle, values),
            };
            let series = Series { finding: finding.as_ref().ok().cloned(), ..oracle.series };
            record.series.push(series);
            match finding {
                Ok(_) => continue,
                Err(Stop::Invalid(error)) if record.columns.is_empty() => return Err(error),
                Err(Stop::Invalid(error)) => {
                    record.failures.push(Failure::new(Exit::Wrong, "size", error.to_string()));
                }
                Err(Stop::Incomplete) => {}
            }
            break;
        }
        Ok(record)
    }

    /// Runs one seed of a target.
    pub fn sample(self, target: Target) -> (Metrics, Vec<Failure>) {
        let name = target.spelled.clone();
        let lane = self.run(vec![target], 1).remove(0);
        (Metrics::of(&lane.totals), self.failures(&lane, &name, &[]))
    }

    fn run(&self, targets: Vec<Target>, seeds: u64) -> Vec<Lane> {
        let Arguments { drawing, jobs, polls, from, .. } = self.arguments;
        let tally = Mutex::new(Tally::new(targets.iter().map(Target::scenario), false));
        let runs = (0..targets.len()).flat_map(|target| (0..seeds).map(move |seed| (from + seed, target)));
        let campaign = Campaign {
            targets,
            bugs: drawing.bug.clone(),
            jobs: jobs.threads(),
            manner: Manner { max_polls: polls.max_polls, ..Manner::stopped_by(&self.monitor.stop) },
            check_every: None,
        };
        campaign.run(runs, &tally, self.monitor, || self.progress.step(|| 0));
        tally.into_inner().expect("no worker panics while it holds the tally").lanes
    }

    fn failures(&self, lane: &Lane, name: &str, settings: &[Setting]) -> Vec<Failure> {
        let repeat = |seed| run_command(name, settings, &format!(" --seed {seed}"));
        let is_stopped = self.monitor.is_stopped();
        let mut found = failures::of_lane(lane, is_stopped, &repeat);
        for cause in causes::of(std::slice::from_ref(lane), None) {
            found.push(failures::also_broke(
                failures::of_violation(&cause.violation, repeat(cause.seed)),
                &cause.also,
            ));
        }
        if is_stopped {
            found.push(stopped(self.monitor, name));
        }
        found
    }
}

/// Why the monitor stopped the runs.
pub fn stopped(monitor: &Monitor, name: &str) -> Failure {
    let (what, saw) = monitor.reason().unwrap_or(Reason::Stuck).words("part of the trials", |_| name);
    Failure::new(Exit::Incomplete, what, saw).repeat(this_call())
}

fn run_command(name: &str, settings: &[Setting], seed_options: &str) -> String {
    let mut line = command(["run", name]) + &given(&RUN_OPTIONS);
    for setting in settings {
        line += &format!(" --set {}", quote(&assignment(setting)));
    }
    with_program(line + seed_options)
}

/// Why a search ended without an answer.
enum Stop {
    /// The question or the settings of a trial are invalid.
    Invalid(CallError),
    /// A run did not finish. The record has the failure.
    Incomplete,
}

/// Answers a search's questions by simulating.
struct Simulation<'a> {
    runner: &'a Runner<'a>,
    experiment: &'a Experiment<'a>,
    record: &'a mut Record,
    series: Series,
}

/// The settings of a trial, and those among them that lengthen it.
struct Setup {
    value: i64,
    settings: Vec<Setting>,
    longer: Vec<Setting>,
}

impl Simulation<'_> {
    fn setup(&self, value: i64, phase: Phase) -> Result<(Setup, Target)> {
        let mut settings = Vec::from_iter(self.series.case.clone());
        settings.push(self.experiment.varied.setting(value));
        let is_longer = phase == Phase::Confirm && !self.record.checks.iter().any(Check::depends_on_duration);
        let longer = if is_longer { self.experiment.longer(&settings)? } else { Vec::new() };
        settings.extend_from_slice(&longer);
        let target = self.experiment.target(&settings)?;
        Ok((Setup { value, settings, longer }, target))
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
        let experiment = self.experiment;
        let seeds = if phase == Phase::Confirm { experiment.confirm_seeds } else { experiment.seeds };
        let setups = values.iter().map(|value| self.setup(*value, phase));
        let (setups, targets): (Vec<Setup>, Vec<Target>) =
            setups.collect::<Result<_>>().map_err(Stop::Invalid)?;
        self.show_progress(values, phase);
        let lanes = self.runner.run(targets, seeds);
        for (lane, setup) in lanes.iter().zip(&setups) {
            self.record.add_failures(self.runner.failures(lane, experiment.name, &setup.settings));
        }
        if lanes.iter().any(|lane| lane.totals.seeds < seeds || !lane.totals.cuts.is_empty()) {
            return Err(Stop::Incomplete);
        }
        let measured: Vec<Metrics> = lanes.iter().map(|lane| Metrics::of(&lane.totals)).collect();
        if self.record.columns.is_empty() {
            self.record.resolve(experiment, &Vec::from_iter(&measured)).map_err(Stop::Invalid)?;
        }
        let mut verdicts = Vec::new();
        for ((Setup { value, settings, longer }, lane), metrics) in
            setups.into_iter().zip(lanes).zip(measured)
        {
            let violated = lane.totals.causes.keys().next().copied();
            let passed = violated.is_none() && self.record.checks.iter().all(|check| check.holds(&metrics));
            let repeat =
                run_command(experiment.name, &settings, &format!("{} --seeds {seeds}", given(&["from"])));
            let adjusted = adjustment_lines(&lane.totals.adjustments());
            verdicts.push(passed);
            self.series.trials.push(Trial {
                value,
                phase,
                seeds,
                longer,
                metrics,
                adjusted,
                violated,
                passed,
                repeat,
            });
        }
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
}
