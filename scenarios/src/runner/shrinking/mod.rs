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
use crate::runner::simulate::RunSettings;
use groundhog_core::explore::shrink::{self as search, ShrinkError, Shrunk, Size};
use groundhog_reports::Failure;
use groundhog_sim::plan::Plan;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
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
const GRACE: Duration = Duration::from_secs(300);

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
    let started = Instant::now();
    let original_size = Size::of(plan);
    let bar = budget.shows_progress.then(|| Progress::new(None, "runs"));
    let progress = |current_size: Size, runs: u64| {
        if let Some(bar) = &bar {
            bar.set_position(
                runs,
                &format!("shrinking {invariant}: {}", describe_sizes(original_size, current_size)),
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
    };
    let (shrunk, reproduction) = run_with_watcher(GRACE, poll_stop, on_forced_exit, || {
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
        let shrunk = search::shrink(plan, invariant, runner, first_run.fingerprint)?;
        return Ok((shrunk, None));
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
