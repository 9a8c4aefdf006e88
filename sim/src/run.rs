//! Runs a plan and returns its outcome.
//!
//! Each run has its own thread, so runs can execute in parallel. Panics are caught and returned as a
//! violation or an error.

#[doc(hidden)]
pub use crate::compat::renamed::run::*;

#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::run::*;

use crate::executor::Runtime;
use crate::invariants::Explanation;
use crate::metrics::{ENDED_EARLY, Tolerance};
use crate::outcome::Outcome;
use crate::plan::{Plan, PlanError};
use crate::world::history_probe::{HistoryProbe, Moments};
use crate::world::nondeterminism::InjectedNondeterminism;
#[doc(hidden)]
pub use crate::world::nondeterminism::Nondeterminism;
pub use crate::world::options::{POLL_BUDGET, RunOptions};
use crate::world::panics::{THREAD_NAME, install_panic_hook, last_panic};
use crate::world::probe::{Probe, Probed};
use crate::world::{Shared, World};
use groundhog_engine::identity::tally::{TALLY, Tally};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// Why a plan could not be run to an outcome.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    /// The plan is invalid.
    #[error("the plan cannot be run: {0}")]
    Plan(#[from] PlanError),
    /// The run's thread could not be started.
    #[error("no thread could be started for the run: {0}")]
    Thread(String),
    /// The simulator has a defect, or an external program cannot be simulated.
    #[error("the run was aborted: {0}")]
    Simulator(String),
}

/// An outcome, and the crash points that a [`Probe`] collected for a crash sweep.
#[doc(hidden)]
pub type ProbedRun = Result<(Outcome, Probed), RunError>;

/// Runs a plan to its end.
///
/// # Errors
/// See [`RunError`]. A violated invariant is not an error; it is reported in the outcome.
pub fn run(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, Probing::Nothing, Logs::Ignored).map(|finished| finished.outcome)
}

/// Like [`run`], and also passes the `tracing` events of node code to the ledger's sink. The outcome is the
/// same.
///
/// # Errors
/// [`RunError`].
pub fn run_with_logs(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, Probing::Nothing, Logs::Captured).map(|finished| finished.outcome)
}

/// Like [`run_with_logs`], and also returns one explanation for each violation, in the same order.
///
/// # Errors
/// [`RunError`].
pub fn run_explained(plan: &Plan, options: RunOptions) -> Result<(Outcome, Vec<Explanation>), RunError> {
    run_with(plan, options, Probing::Nothing, Logs::Captured)
        .map(|finished| (finished.outcome, finished.explanations))
}

/// Like [`run`], but ends the run once it has lost more messages than `tolerance` allows. That moment depends only
/// on the plan.
///
/// The outcome of such a run has the metric [`ENDED_EARLY`] instead of a [`Cut`](crate::outcome::Cut). It has the
/// violations so far, but the checks for the end of a run are skipped.
///
/// # Errors
/// [`RunError`].
#[doc(hidden)]
pub fn run_within(plan: &Plan, options: RunOptions, tolerance: Tolerance) -> Result<Outcome, RunError> {
    let mut outcome = run_with(plan, options, Probing::Losses(tolerance), Logs::Ignored)?.outcome;
    if outcome.figures.contains_key(ENDED_EARLY) {
        outcome.cut = None;
    }
    Ok(outcome)
}

/// Everything that a run produces. Each entry point returns a part of it.
struct FinishedRun {
    outcome: Outcome,
    explanations: Vec<Explanation>,
    probed: Probed,
    moments: Moments,
}

/// What a sweep or a search wants to learn from a run.
enum Probing {
    Nothing,
    CrashPoints(Probe),
    History(HistoryProbe),
    Losses(Tolerance),
}

/// Whether the `tracing` events of node code are added to the timeline.
#[derive(Clone, Copy)]
enum Logs {
    Ignored,
    Captured,
}

/// Like [`run`], and also collects the crash points that `probe` selects. The outcome is the same.
///
/// # Errors
/// See [`RunError`].
#[doc(hidden)]
pub fn run_probed(plan: &Plan, options: RunOptions, probe: Probe) -> ProbedRun {
    let finished = run_with(plan, options, Probing::CrashPoints(probe), Logs::Ignored)?;
    Ok((finished.outcome, finished.probed))
}

/// Like [`run_probed`], for a sweep with disk errors.
pub(crate) fn run_history(
    plan: &Plan,
    options: RunOptions,
    probe: HistoryProbe,
) -> Result<(Outcome, Probed, Moments), RunError> {
    let finished = run_with(plan, options, Probing::History(probe), Logs::Ignored)?;
    Ok((finished.outcome, finished.probed, finished.moments))
}

/// Validates the plan, and simulates it on a new thread.
fn run_with(plan: &Plan, options: RunOptions, probing: Probing, logs: Logs) -> Result<FinishedRun, RunError> {
    plan.check()?;
    let plan = Arc::new(plan.clone());
    // Some kinds of injected nondeterminism imitate state that was created before the run, so they are set up
    // on the calling thread.
    let nondeterminism = options.plant.map(InjectedNondeterminism::before_the_run);
    let thread = std::thread::Builder::new().name(THREAD_NAME.to_owned());
    // The panic hook stores the panics of threads with this name, for `last_panic`.
    install_panic_hook();
    let spawned = thread.spawn(move || {
        let result = std::panic::catch_unwind(AssertUnwindSafe(|| {
            simulate(plan, options, nondeterminism, probing, logs)
        }));
        result.unwrap_or_else(|_| Err(RunError::Simulator(last_panic().to_string())))
    });
    let handle = spawned.map_err(|error| RunError::Thread(error.to_string()))?;
    handle
        .join()
        .unwrap_or_else(|_| Err(RunError::Simulator("its thread exited without a result".to_owned())))
}

/// Builds the world and drives it to the end of the plan, on the current thread.
fn simulate(
    plan: Arc<Plan>,
    options: RunOptions,
    nondeterminism: Option<InjectedNondeterminism>,
    probing: Probing,
    logs: Logs,
) -> Result<FinishedRun, RunError> {
    // All nodes run on this thread, so they can share the results of repeated cryptographic work.
    groundhog_engine::identity::memo::enable_on_this_thread();
    #[cfg(feature = "external")]
    let state = crate::world::run_state::RunState::default();
    let runtime = Runtime::new(plan.schedule_seed);
    let stop = Arc::clone(&options.stop);
    let reached_us = Arc::clone(&options.reached_us);
    let tolerance = if let Probing::Losses(tolerance) = probing { Some(tolerance) } else { None };
    let (probe, history_probe) = match probing {
        Probing::Nothing | Probing::Losses(_) => (None, None),
        Probing::CrashPoints(probe) => (Some(probe), None),
        Probing::History(probe) => (Some(Probe::default()), Some(probe)),
    };
    let world = World::begin(plan, runtime.handle(), options, nondeterminism, probe)?;
    #[cfg(feature = "external")]
    world.with(|world| state.attach_to(world));
    if let Some(probe) = history_probe {
        world.with(|world| world.probe_history(probe));
    }
    if let Some(tolerance) = tolerance {
        world.with(|world| world.limit_losses(tolerance));
    }
    // Building the world is no cost of the nodes.
    TALLY.set(Tally::default());
    let driver = drive_to_outcome(world.clone(), stop, reached_us);
    let finished = match logs {
        Logs::Ignored => runtime.block_on(driver),
        Logs::Captured => crate::world::logs::capture(world.clone(), || runtime.block_on(driver)),
    }?;
    // Free the world even if node code has leaked a handle to it.
    world.release();
    Ok(finished)
}

/// The main task of a run: drives the world to its end, collects the results, and stops the nodes.
///
/// The caller can interrupt the run through `stop`, and follow its progress through `reached_us`.
async fn drive_to_outcome(
    shared: Shared,
    stop: Arc<AtomicBool>,
    reached_us: Arc<AtomicU64>,
) -> Result<FinishedRun, RunError> {
    let early_end_reason = crate::world::drive(&shared, &stop, &reached_us).await;
    check_not_aborted(&shared)?;
    let finished = shared.with(|world| {
        let outcome = world.outcome(early_end_reason);
        let moments = world.take_moments();
        FinishedRun { explanations: world.explain(&outcome), probed: world.probed(), moments, outcome }
    });
    // The protection's final checks can still abort the run.
    let final_check = check_not_aborted(&shared);
    crate::world::stop_all_nodes(&shared).await;
    final_check.map(|()| finished)
}

/// Fails if the world has aborted the run. Unlike a violation, that means that it could not be simulated.
fn check_not_aborted(shared: &Shared) -> Result<(), RunError> {
    match shared.with(|world| world.failure.take()) {
        Some(failure) => Err(RunError::Simulator(failure)),
        None => Ok(()),
    }
}
