//! One run: a plan in, an outcome out.
//!
//! Promise: each run has a plain thread of its own, which no other run's state reaches; whatever happens in it, the caller
//! gets an outcome or a typed error.

#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::run::*;

use crate::executor::Runtime;
use crate::outcome::Outcome;
use crate::plan::{Plan, PlanError};
use crate::world::World;
pub use crate::world::options::{POLL_BUDGET, RunOptions};
use crate::world::panics::{THREAD_NAME, caught, keep_panics_of_runs};
pub use crate::world::plants::Plant;
use crate::world::plants::Planted;
use crate::world::probe::{Probe, Probed};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

/// Why a plan could not be run to an outcome.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    /// The plan cannot be: a link, a node or an injected bug of it does not exist.
    #[error("the plan cannot be run: {0}")]
    Plan(#[from] PlanError),
    /// The operating system gave no thread.
    #[error("no thread could be started for the run: {0}")]
    Thread(String),
    /// The simulator itself failed: a defect of Groundhog, never of the engine.
    #[error("the simulator failed: {0}")]
    Simulator(String),
}

/// What came of a run, and what was seen beside it.
pub type Ran = Result<(Outcome, Probed), RunError>;

/// Runs a plan.
///
/// # Errors
/// [`RunError`]. A broken invariant is no error: it is in the outcome.
pub fn run(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, None, Logs::Ignored).map(|(outcome, _)| outcome)
}

/// Like [`run`], and also passes the `tracing` events of node code to the ledger's sink. The outcome is the same.
///
/// # Errors
/// [`RunError`].
pub fn run_with_logs(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, None, Logs::Captured).map(|(outcome, _)| outcome)
}

#[derive(Clone, Copy)]
enum Logs {
    Ignored,
    Captured,
}

/// Runs a plan and looks at what `probe` asks for. The run is the same as without it.
///
/// # Errors
/// [`RunError`].
pub fn run_probed(plan: &Plan, options: RunOptions, probe: Probe) -> Ran {
    run_with(plan, options, Some(probe), Logs::Ignored)
}

fn run_with(plan: &Plan, options: RunOptions, probe: Option<Probe>, logs: Logs) -> Ran {
    plan.check()?;
    let plan = Arc::new(plan.clone());
    // Here, before the run and outside it.
    let planted = options.plant.map(Planted::before_the_run);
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
    planted: Option<Planted>,
    probe: Option<Probe>,
    logs: Logs,
) -> Ran {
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
        let seen = shared.with(|world| (world.outcome(cut), world.probed()));
        crate::world::bury(&shared).await;
        Ok(seen)
    };
    let ran = match logs {
        Logs::Ignored => runtime.block_on(driver),
        Logs::Captured => crate::world::logs::capture(world.clone(), || runtime.block_on(driver)),
    }?;
    world.release();
    Ok(ran)
}
