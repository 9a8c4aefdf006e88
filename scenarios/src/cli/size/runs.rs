//! Executes the seeds of the trials of `size` in parallel, with every invariant checked, and turns what went
//! wrong in them into failures.

use super::Arguments;
use super::experiment::assignment;
use crate::runner::campaign::Campaign;
use crate::runner::campaign::monitor::{Monitor, Reason};
use crate::runner::campaign::tally::{Tally, TargetResults};
use crate::runner::results::{causes, failures};
use crate::support::external::with_program;
use crate::support::invocation::{command, current_command_line, passed_options, quote};
use crate::support::print::progress::Progress;
use crate::support::scenario_file::Setting;
use crate::support::simulate::RunSettings;
use crate::support::sizing::metrics::Metrics;
use crate::support::target::Target;
use groundhog_reports::{Exit, Failure};
use std::sync::Mutex;

/// The options of `size` that `run` needs to repeat a trial.
const RUN_OPTIONS: [&str; 6] = ["set", "bug", "swarm", "max-polls", "max-memory", "watchdog"];

/// Runs scenarios under the limits of the command line.
pub struct Runner<'a> {
    arguments: &'a Arguments,
    monitor: &'a Monitor,
    pub progress: Progress,
}

impl<'a> Runner<'a> {
    pub fn new(arguments: &'a Arguments, monitor: &'a Monitor) -> Self {
        Self { arguments, monitor, progress: Progress::new(/* total */ None, "runs") }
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
        let Arguments { plan_options, jobs, polls, from, .. } = self.arguments;
        let (targets, seed_offsets): (Vec<Target>, Vec<u64>) = runs.into_iter().unzip();
        let tally = Mutex::new(Tally::new(
            targets.iter().map(Target::scenario_name),
            /* keep_single_run */ false,
        ));
        let seeds_and_indices = seed_offsets.into_iter().map(|offset| from + offset).zip(0..);
        let campaign = Campaign {
            targets,
            bugs: plan_options.bug.clone(),
            jobs: jobs.threads(),
            run_settings: RunSettings {
                max_polls: polls.max_polls,
                ..RunSettings::stopped_by(&self.monitor.stop)
            },
            check_every: None,
        };
        campaign.run(seeds_and_indices, &tally, self.monitor, || self.progress.step(/* failed */ || 0));
        tally.into_inner().expect("no worker panics while it holds the tally").by_target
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

/// The `run` command that repeats a trial. `seed_options` is appended as it is, so it starts with a space, as
/// in ` --seed 3`.
pub fn run_command(name: &str, settings: &[Setting], seed_options: &str) -> String {
    let mut line = command(["run", name]) + &passed_options(&RUN_OPTIONS);
    for setting in settings {
        line += &format!(" --set {}", quote(&assignment(setting)));
    }
    with_program(line + seed_options)
}
