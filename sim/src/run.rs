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
use crate::outcome::Outcome;
use crate::plan::{Plan, PlanError};
use crate::world::World;
use crate::world::nondeterminism::InjectedNondeterminism;
#[doc(hidden)]
pub use crate::world::nondeterminism::Nondeterminism;
pub use crate::world::options::{POLL_BUDGET, RunOptions};
use crate::world::panics::{THREAD_NAME, caught, keep_panics_of_runs};
use crate::world::probe::{Probe, Probed};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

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

/// An outcome and the observations of a probe.
#[doc(hidden)]
pub type ProbedRun = Result<(Outcome, Probed), RunError>;

/// Runs a plan to its end.
///
/// # Errors
/// See [`RunError`]. A violated invariant is not an error; it is reported in the outcome.
pub fn run(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, None, Logs::Ignored).map(|finished| finished.outcome)
}

/// Like [`run`], and also passes the `tracing` events of node code to the ledger's sink. The outcome is the same.
///
/// # Errors
/// [`RunError`].
pub fn run_with_logs(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, None, Logs::Captured).map(|finished| finished.outcome)
}

/// Like [`run_with_logs`], and also returns one explanation for each violation, in the same order.
///
/// # Errors
/// [`RunError`].
pub fn run_explained(plan: &Plan, options: RunOptions) -> Result<(Outcome, Vec<Explanation>), RunError> {
    run_with(plan, options, None, Logs::Captured).map(|finished| (finished.outcome, finished.explanations))
}

struct Finished {
    outcome: Outcome,
    explanations: Vec<Explanation>,
    probed: Probed,
}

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
    run_with(plan, options, Some(probe), Logs::Ignored).map(|finished| (finished.outcome, finished.probed))
}

fn run_with(
    plan: &Plan,
    options: RunOptions,
    probe: Option<Probe>,
    logs: Logs,
) -> Result<Finished, RunError> {
    plan.check()?;
    let plan = Arc::new(plan.clone());
    // Set up injected nondeterminism on the calling thread, before the run's thread starts.
    let planted = options.plant.map(InjectedNondeterminism::before_the_run);
    let thread = std::thread::Builder::new().name(THREAD_NAME.to_owned());
    keep_panics_of_runs();
    let running = thread.spawn(move || {
        let run =
            std::panic::catch_unwind(AssertUnwindSafe(|| simulate(plan, options, planted, probe, logs)));
        run.unwrap_or_else(|_| Err(RunError::Simulator(caught().to_string())))
    });
    let running = running.map_err(|error| RunError::Thread(error.to_string()))?;
    running
        .join()
        .unwrap_or_else(|_| Err(RunError::Simulator("its thread exited without a result".to_owned())))
}

fn simulate(
    plan: Arc<Plan>,
    options: RunOptions,
    planted: Option<InjectedNondeterminism>,
    probe: Option<Probe>,
    logs: Logs,
) -> Result<Finished, RunError> {
    groundhog_engine::identity::memo::enable_on_this_thread();
    let runtime = Runtime::new(plan.schedule_seed);
    let (stop, reached_us) = (Arc::clone(&options.stop), Arc::clone(&options.reached_us));
    let shared = World::begin(plan, runtime.handle(), options, planted, probe)?;
    let world = shared.clone();
    let driver = async move {
        let cut = crate::world::drive(&shared, &stop, &reached_us).await;
        if let Some(failure) = shared.with(|world| world.failure.take()) {
            return Err(RunError::Simulator(failure));
        }
        let seen = shared.with(|world| {
            let outcome = world.outcome(cut);
            Finished { explanations: world.explain(&outcome), probed: world.probed(), outcome }
        });
        // The protection's final checks can still abort the run.
        let failure = shared.with(|world| world.failure.take());
        crate::world::stop_all_nodes(&shared).await;
        failure.map_or(Ok(seen), |failure| Err(RunError::Simulator(failure)))
    };
    let ran = match logs {
        Logs::Ignored => runtime.block_on(driver),
        Logs::Captured => crate::world::logs::capture(world.clone(), || runtime.block_on(driver)),
    }?;
    world.release();
    Ok(ran)
}
