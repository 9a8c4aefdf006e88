//! Shrinks a failing plan within a time limit. At the deadline or on Ctrl-C, the result is the smallest plan
//! so far.
//!
//! The search itself is in `groundhog_core::explore::shrink`. It proposes candidates, and `CandidateRunner`
//! runs them.

mod candidates;
mod shrunk_plan;

pub use candidates::{CandidateRunner, Criterion};
pub use shrunk_plan::{ShrunkPlan, describe_sizes};

use crate::process::clock::Instant;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::runner::campaign::monitor::{OnForcedExit, run_with_watcher};
use crate::runner::campaign::{check, signals};
use crate::runner::external_shrinking::{self, Reproduction};
use crate::runner::recording::Recording;
use crate::runner::simulate::{RunSettings, simulate};
use groundhog_core::explore::shrink::{self as search, ShrinkError, Shrunk, Size};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::Plan;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

/// The default time limit for shrinking one failure.
const DEFAULT_TIME: Duration = Duration::from_secs(60);

static TIME_OVERRIDE: OnceLock<Duration> = OnceLock::new();

/// Replaces the default time limit for this process. Only the first call has an effect.
pub fn set_time_limit(limit: Duration) {
    TIME_OVERRIDE.get_or_init(|| limit);
}

/// The time limit for shrinking one failure.
pub fn time_limit() -> Duration {
    TIME_OVERRIDE.get().copied().unwrap_or(DEFAULT_TIME)
}

/// How long work may continue after a stop request.
pub const GRACE: Duration = Duration::from_secs(300);

/// The limits on shrinking one failure.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// Real time for one failure.
    pub time: Duration,
    /// The number of parallel runs.
    pub jobs: usize,
    /// The maximum number of task polls in one run.
    pub max_polls: u64,
    /// Whether to show a progress bar.
    pub shows_progress: bool,
}

/// Shrinks `plan` while it violates `invariant`.
///
/// `fingerprint` comes from the run that found the failure. If it is given, running `plan` again must produce
/// the same one. This check is skipped for an external program, which may not be deterministic.
pub fn shrink(
    plan: &Plan,
    invariant: &str,
    fingerprint: Option<[u8; 32]>,
    budget: &Budget,
    on_forced_exit: OnForcedExit<'_>,
) -> Result<ShrunkPlan, ShrinkError> {
    shrink_from(
        plan,
        invariant,
        FirstRun { fingerprint, recording: None },
        Criterion::VIOLATION,
        budget,
        on_forced_exit,
    )
}

/// The results of the run that found a failure.
pub struct FirstRun {
    pub fingerprint: Option<[u8; 32]>,
    /// Saves running an external program again.
    pub recording: Option<Arc<Recording>>,
}

/// Like [`shrink`], for a caller that has kept more of the first run, or has another criterion.
pub fn shrink_from(
    plan: &Plan,
    invariant: &str,
    first_run: FirstRun,
    criterion: Criterion<'_>,
    budget: &Budget,
    on_forced_exit: OnForcedExit<'_>,
) -> Result<ShrunkPlan, ShrinkError> {
    shrink_with_grace(plan, invariant, first_run, criterion, budget, GRACE, &|_| on_forced_exit())
}

/// The shortest start of a long plan that has a violation for which `is_wanted` holds, with its outcome. A violation
/// at its end could be due to the cut, and so does not count.
pub fn failing_start(
    plan: &Plan,
    is_wanted: impl Fn(&Violation) -> bool,
    run_settings: &RunSettings,
) -> Option<(Plan, Outcome)> {
    search::starts_of(plan).find_map(|start| {
        let mut outcome = simulate(&start, run_settings).ok().filter(|outcome| outcome.cut.is_none())?;
        outcome.violations.retain(|violation| violation.at.as_us() < start.end_us && is_wanted(violation));
        (!outcome.violations.is_empty()).then_some((start, outcome))
    })
}

/// Like [`shrink_from`]. If the result is still not confirmed `grace` after the deadline or an interrupt,
/// `on_forced_exit` gets the smallest failing plan so far, and the process exits.
pub fn shrink_with_grace(
    plan: &Plan,
    invariant: &str,
    first_run: FirstRun,
    criterion: Criterion<'_>,
    budget: &Budget,
    grace: Duration,
    on_forced_exit: &(dyn Fn(&Plan) -> Exit + Sync),
) -> Result<ShrunkPlan, ShrinkError> {
    let started = Instant::now();
    let smallest = Mutex::new(plan.clone());
    let smallest = || smallest.lock().expect("the lock's holders do not panic");
    let original_size = Size::of(plan);
    let bar = budget.shows_progress.then(|| Progress::new(None, "runs"));
    let progress = |current: &Plan, runs: u64| {
        smallest().clone_from(current);
        if let Some(bar) = &bar {
            bar.set_position(
                runs,
                &format!("shrinking {invariant}: {}", describe_sizes(original_size, Size::of(current))),
            );
        }
    };
    let deadline = started + budget.time;
    let stop = Arc::new(AtomicBool::new(false));
    let poll_stop = || {
        if signals::is_interrupted() {
            text::err("stopping after the current runs; interrupt again to exit immediately\n");
        }
        let must_stop = signals::is_interrupted() || Instant::now() >= deadline;
        stop.store(must_stop, Ordering::Relaxed);
        must_stop
    };
    let mut runner = CandidateRunner {
        jobs: budget.jobs,
        deadline,
        stop: Arc::clone(&stop),
        max_polls: budget.max_polls,
        // The runner replaces this with a limit that it derives from the run of the original plan.
        candidate_polls: budget.max_polls,
        progress: &progress,
        defect: None,
        criterion,
        needs_retries: None,
    };
    let (shrunk, reproduction) = run_with_watcher(grace, poll_stop, &|| on_forced_exit(&smallest()), || {
        run_search(plan, invariant, first_run, &mut runner)
    })?;
    Ok(ShrunkPlan {
        shrunk,
        seed: plan.seed,
        elapsed: started.elapsed(),
        defect: runner.defect,
        reproduction,
    })
}

/// Searches for the smallest failing plan. An external program may not be deterministic, so for one this also
/// measures how often that plan fails.
fn run_search(
    plan: &Plan,
    invariant: &str,
    first_run: FirstRun,
    runner: &mut CandidateRunner<'_>,
) -> Result<(Shrunk, Option<Reproduction>), ShrinkError> {
    if !plan.protection.is_external() {
        let is_plain = matches!(runner.criterion, Criterion::Violation { rule: None, excluded: None });
        let run_settings =
            RunSettings { max_polls: runner.max_polls, ..RunSettings::stopped_by(&runner.stop) };
        let is_wanted = |violation: &Violation| violation.invariant == invariant;
        let shrunk = match is_plain.then(|| failing_start(plan, is_wanted, &run_settings)).flatten() {
            Some((start, _)) => search::shrink(&start, invariant, runner, None)?,
            None => search::shrink(plan, invariant, runner, first_run.fingerprint)?,
        };
        return Ok((Shrunk { from: Size::of(plan), ..shrunk }, None));
    }
    let run_settings = RunSettings { max_polls: runner.max_polls, ..RunSettings::default() };
    let (shrunk, reproduction) =
        external_shrinking::shrink(plan, invariant, first_run.recording, runner, &run_settings)?;
    Ok((shrunk, Some(reproduction)))
}

/// The failure for a plan that did not repeat its violation or its fingerprint when it was run again.
pub fn flaky_failure(error: &ShrinkError) -> Failure {
    check::with_usual_causes(check::nondeterminism_failure(match error {
        ShrinkError::Flaky(runs) => runs.to_string(),
        error => error.to_string(),
    }))
}

/// The folder that a file is in.
pub fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests;
