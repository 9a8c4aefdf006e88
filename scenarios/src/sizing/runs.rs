//! Executes the seeds of the trials of `size` in parallel, with every invariant checked, and turns what went
//! wrong in them into failures.

use super::Arguments;
use super::experiment::assignment;
use crate::input::scenario_file::Setting;
use crate::input::steady_state::Lengths;
use crate::input::targets::Target;
use crate::process::clock::Instant;
use crate::process::external::with_program;
use crate::process::invocation::{command, current_command_line, passed_options, quote};
use crate::process::print::progress::{Playback, Progress};
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::Requirement;
use crate::results::causes;
use crate::runner::campaign::monitor::{Monitor, Reason};
use crate::runner::campaign::tally::{Tally, TargetResults};
use crate::runner::campaign::{Campaign, needs_check_without_madsim};
use crate::runner::failures;
use crate::runner::simulate::RunSettings;
use crate::sizing::batches::{self, BATCHES, Batch};
use crate::sizing::levels::Series;
use groundhog_core::metrics::capacity::tolerance::Tolerance;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::plan::Scenario;
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

/// The options of `size` that `run` needs to repeat a trial.
const RUN_OPTIONS: [&str; 6] = ["set", "bug", "swarm", "max-polls", "max-memory", "watchdog"];

/// Runs scenarios under the limits of the command line.
pub struct Runner<'a> {
    arguments: &'a Arguments,
    monitor: &'a Monitor,
    pub progress: Progress,
    /// When the time of `--for` ends.
    end: Option<Instant>,
    /// When the current search's share of that time ends.
    deadline: Cell<Option<Instant>>,
    /// The traffic of the latest scenario. A fixed plan is a variant of that scenario.
    traffic: Cell<TrafficTimes>,
}

#[derive(Clone, Copy, Default)]
struct TrafficTimes {
    start_us: u64,
    /// The length of all plays, if the traffic is a log.
    log_us: Option<u64>,
}

/// What the time series of one run show. Totals do not keep them.
#[derive(Clone, Default)]
pub struct OverTime {
    /// `None` if the run is too small.
    pub batches: Option<[Batch; BATCHES]>,
    pub series: Series,
}

impl<'a> Runner<'a> {
    pub fn new(arguments: &'a Arguments, monitor: &'a Monitor) -> Self {
        let end = arguments.for_time.and_then(|time| Instant::now().checked_add(time));
        let progress = Progress::new(/* total */ None, "runs");
        Self { arguments, monitor, progress, end, deadline: Cell::new(end), traffic: Cell::default() }
    }

    /// Takes the times of the traffic in the following runs from `scenario`.
    pub fn expect_traffic_of(&self, scenario: &Scenario) {
        let load = Load::of(scenario);
        let start_us = if load.rate_per_s > 0.0 { load.lowest(&TRAFFIC.start_ms) as u64 * 1_000 } else { 0 };
        let log_us = load.is_log().then(|| Lengths::of(&load).whole_ms() as u64 * 1_000);
        self.traffic.set(TrafficTimes { start_us, log_us });
    }

    /// Gives the next of `searches_left` an equal share of the remaining time. Returns the middle of that share.
    pub fn allot_time(&self, searches_left: usize) -> Option<Instant> {
        let now = Instant::now();
        let share = self.end?.saturating_duration_since(now).div_f64(searches_left as f64);
        self.deadline.set(Some(now + share));
        Some(now + share / 2)
    }

    /// Whether the current search has used up its time, while nothing else has stopped the runs.
    pub fn is_out_of_time(&self) -> bool {
        !self.monitor.is_stopped() && self.deadline.get().is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// The number of parallel runs.
    pub fn jobs(&self) -> usize {
        self.arguments.jobs.threads()
    }

    /// Runs the first seed of a target, and returns its metrics and failures.
    pub fn measure_once(self, target: Target) -> (Metrics, Vec<Failure>) {
        let name = target.argument.clone();
        let target_results = self.run(vec![(target, 0)]).remove(0);
        (Metrics::of(&target_results.totals), self.failures(&target_results, &name, &[]))
    }

    /// Runs each target with one seed, which is given as an offset from `--from`, and
    /// returns their results separately.
    pub fn run(&self, runs: Vec<(Target, u64)>) -> Vec<TargetResults> {
        self.run_over_time(runs, /* tolerance */ None).into_iter().map(|(results, _)| results).collect()
    }

    /// Like [`Self::run`], and also reads each run's time series. A run that exceeds `tolerance` ends early. A run
    /// that the time limit ends has no seed in its results.
    pub fn run_over_time(
        &self,
        runs: Vec<(Target, u64)>,
        tolerance: Option<Tolerance>,
    ) -> Vec<(TargetResults, OverTime)> {
        let Arguments { plan_options, polls, from, .. } = self.arguments;
        let (targets, seed_offsets): (Vec<Target>, Vec<u64>) = runs.into_iter().unzip();
        if let Some(scenario) = targets.first().and_then(Target::as_scenario) {
            self.expect_traffic_of(scenario);
        }
        let TrafficTimes { start_us, log_us } = self.traffic.get();
        let reached_us = Arc::<AtomicU64>::default();
        self.progress.follow(log_us.map(|length_us| {
            Playback::new(Arc::clone(&reached_us), start_us..start_us + length_us, targets.len(), self.jobs())
        }));
        let tally = Mutex::new(Tally::new(
            targets.iter().map(Target::scenario_name),
            /* keep_single_run */ true,
        ));
        let seeds_and_indices = seed_offsets.into_iter().map(|offset| from + offset).zip(0..);
        let deadline = self.deadline.get();
        let stop: Arc<AtomicBool> =
            if deadline.is_some() { Arc::default() } else { Arc::clone(&self.monitor.stop) };
        // Only the determinism check reads a fingerprint, and it repeats the whole run.
        let is_checked = needs_check_without_madsim();
        let campaign = Campaign {
            targets,
            bugs: plan_options.bug.clone(),
            jobs: self.jobs(),
            run_settings: RunSettings {
                max_polls: polls.max_polls,
                unhashed: !is_checked,
                tolerance: if is_checked { None } else { tolerance },
                reached_us: Arc::clone(&reached_us),
                ..RunSettings::stopped_by(&stop)
            },
            check_every: None,
        };
        let series_by_run = Mutex::new(Vec::new());
        let progress = &self.progress;
        // This is called after each run in their order, when the tally holds that run's outcome.
        let on_result = || {
            let run = tally.lock().expect("no worker panics while it holds the tally").single_run.take();
            let over_time = run.map(|(plan, outcome)| OverTime {
                batches: batches::split(&outcome),
                series: Series::of(&plan, &outcome, start_us as f64 / 1e6),
            });
            reached_us.store(0, Ordering::Relaxed);
            series_by_run.lock().expect("pushing does not panic").push(over_time.unwrap_or_default());
            progress.step(/* failed */ || 0);
        };
        let run_all =
            || campaign.run(seeds_and_indices, &tally, self.monitor, /* triage */ None, on_result);
        match deadline {
            Some(deadline) => self.monitor.run_until(deadline, &stop, &|| Exit::Incomplete, run_all),
            None => run_all(),
        };
        let results = tally.into_inner().expect("no worker panics while it holds the tally").by_target;
        let series_by_run = series_by_run.into_inner().expect("pushing does not panic");
        // The runs that a stop prevented are missing at the end.
        results
            .into_iter()
            .zip(series_by_run.into_iter().chain(std::iter::repeat(OverTime::default())))
            .collect()
    }

    /// The violations and unfinished runs in the results of one trial. The scenario's `name` and the trial's
    /// `settings` go into their repeat commands.
    pub fn failures(&self, target_results: &TargetResults, name: &str, settings: &[Setting]) -> Vec<Failure> {
        let repeat = |seed| run_command(name, settings, &format!(" --seed {seed}"));
        let is_stopped = self.monitor.is_stopped();
        // If the monitor has stopped all runs, that is reported once below instead of for each run.
        let mut trial_failures = failures::target_failures(target_results, is_stopped, &repeat);
        let causes =
            causes::group_by_cause(std::slice::from_ref(target_results), /* preferred invariant */ None);
        for cause in causes {
            trial_failures.push(failures::add_other_violations(
                failures::violation_failure(&cause.violation, repeat(cause.seed)),
                &cause.other_invariants,
                /* explanation */ None,
            ));
        }
        if is_stopped {
            trial_failures.push(stopped_failure(self.monitor, name));
        }
        trial_failures
    }
}

/// Why the monitor stopped the runs.
pub fn stopped_failure(monitor: &Monitor, name: &str) -> Failure {
    let work_done = "part of the trials";
    // Every target has the same scenario name, so the closure ignores the target's index.
    let (subject, message) = monitor.reason().unwrap_or(Reason::Stuck).describe(work_done, |_| name);
    Failure::new(Exit::Incomplete, subject, message).repeat(current_command_line())
}

/// The failure of a search that `--for` has cut short.
pub fn out_of_time_failure() -> Failure {
    Failure::new(
        Exit::Incomplete,
        "time limit",
        "--for was too short for the whole search; raise it or omit it",
    )
}

/// ` --require TEXT` for each requirement.
pub fn require_options<'r>(requirements: impl IntoIterator<Item = &'r Requirement>) -> String {
    requirements.into_iter().map(|requirement| format!(" --require {}", quote(&requirement.text))).collect()
}

/// The `run` command that repeats a trial. `seed_options` is appended as it is, so it starts with a space, as
/// in ` --seed 3`.
pub fn run_command(name: &str, settings: &[Setting], seed_options: &str) -> String {
    let mut line = command(["run", name]) + &passed_options(&RUN_OPTIONS);
    for setting in settings {
        line += &format!(" --set {}", quote(&assignment(setting)));
    }
    with_program(line + seed_options)
}
