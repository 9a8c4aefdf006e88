//! Tests many injected bugs, and describes those that were not detected.

use super::{Case, Controls, SelfTestConfig, test_bug};
use crate::error::Result;
use crate::input::catalogue::{self, scenario_of};
use crate::input::targets::Target;
use crate::process::invocation::command;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::runner::campaign::monitor::run_with_watcher;
use crate::runner::campaign::{pool, signals};
use groundhog_core::protections::detected_by;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How long work may continue after a stop request.
const GRACE: Duration = Duration::from_secs(20);

/// Tests bugs in parallel and passes each result to `on_result` in order. Returns fewer cases if interrupted.
pub fn check_all(
    bugs: &[Bug],
    config: &SelfTestConfig<'_>,
    on_result: impl Fn(&Case) + Sync,
) -> Result<Vec<Case>> {
    // Fail early if a bug has no scenario.
    bugs.iter().try_for_each(|bug| scenario_of(*bug).map(drop))?;
    let progress = Progress::new(Some(bugs.len() as u64), "injected bugs");
    let mut cases = Vec::new();
    let mut status = Ok(());
    let poll_stop = || {
        let is_interrupted = signals::is_interrupted();
        config.stop.fetch_or(is_interrupted, Ordering::Relaxed);
        is_interrupted
    };
    run_with_watcher(GRACE, poll_stop, config.on_forced_exit, || {
        let pending_bugs = bugs.iter().take_while(|_| !config.is_stopped());
        let controls = Controls::default();
        let test = |_, bug: &&Bug| test_bug(**bug, config, &controls);
        pool::run(config.jobs, pending_bugs, test, |_, case| match case {
            // The test was interrupted.
            Ok(None) => {}
            Ok(Some(case)) => {
                progress.suspend(|| on_result(&case));
                let failure_count = || 0;
                progress.step(failure_count);
                cases.push(case);
            }
            Err(error) => status = Err(error),
        });
    });
    status.map(|()| cases)
}

/// One failure for each injected bug whose self-test did not pass. `repeat` returns the command that
/// reproduces it.
pub fn failures(cases: &[Case], repeat: &dyn Fn(&Case) -> String) -> Vec<Failure> {
    let failure = |case: &Case| {
        Failure::new(Exit::Uncovered, format!("injected bug {}", case.bug), failure_reason(case))
            .repeat(repeat(case))
    };
    cases.iter().filter(|case| !case.is_passed() && !case.is_triaged).map(failure).collect()
}

fn failure_reason(case: &Case) -> String {
    let missing = case.trials().filter(|trial| !trial.detects()).map(|trial| trial.invariant);
    let missing = missing.collect::<Vec<_>>().join(" and ");
    let scenario = case.scenario;
    let others = case.other_invariants().join(", ");
    if !case.is_detected() {
        return if others.is_empty() {
            format!("was not detected by {missing}")
        } else {
            format!("was not detected by {missing}, but violates {others}")
        };
    }
    let seed_failing_without_bug = case.broken_without;
    match seed_failing_without_bug {
        Some(seed) => {
            format!("seed {seed} of {scenario} also fails without the bug, so the detection is invalid")
        }
        None => format!("could not be shrunk: {}", case.not_shrunk.as_deref().unwrap_or("unknown reason")),
    }
}

/// Suggests a command that detects each injected bug, for a campaign that passed despite them.
pub fn detection_hints(targets: &[Target], bugs: &[Bug]) -> String {
    /// The column at which the text after the label starts.
    const INDENT: usize = 13;
    let hint = |bug: &Bug| {
        let scenario = match scenario_of(*bug) {
            Ok(scenario) => scenario,
            Err(why) => return format!("  hint       {}\n", text::wrapped(&why, text::width(), INDENT)),
        };
        let (invariant, _) = detected_by(*bug);
        let was_run = targets.iter().any(|target| target.scenario_name() == scenario);
        let location = if was_run {
            format!("some seeds of {scenario}, but not in these")
        } else {
            format!("{scenario}, which was not run")
        };
        let why =
            text::wrapped(&format!("{} violates {invariant} in {location}", bug.id()), text::width(), INDENT);
        let seeds_to_detect = catalogue::SEEDS.to_string();
        let command = command(["run", scenario, "--bug", bug.id(), "--seeds", &seeds_to_detect]);
        format!("  hint       {why}\n             {command}\n")
    };
    bugs.iter().map(hint).collect()
}
