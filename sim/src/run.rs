//! One run: a plan in, an outcome out.
//!
//! Promise: each run has a plain thread of its own, which no other run's state reaches; whatever happens in it, the caller
//! gets an outcome or a typed error.

#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::run::*;

use crate::executor::Runtime;
use crate::ledger::LedgerOptions;
use crate::outcome::Outcome;
use crate::plan::{Plan, PlanError};
use crate::world::World;
pub use crate::world::plants::Plant;
use crate::world::plants::Planted;
use crate::world::probe::{Probe, Probed};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// Polls of tasks that a run may use: far beyond any plan of the catalogue, and seconds of real time.
pub const POLL_BUDGET: u64 = 200_000_000;

/// How a run is made, apart from what its plan says. None of it changes an event, but for a plant.
pub struct RunOptions {
    /// What the ledger checks and keeps.
    pub ledger: LedgerOptions,
    /// Polls that the run may use.
    pub poll_budget: u64,
    /// Set from outside to interrupt the run.
    pub stop: Arc<AtomicBool>,
    /// Told how far the run is, in simulated microseconds.
    pub reached_us: Arc<AtomicU64>,
    /// What is planted in it to examine the examination; nothing unless that is asked for. This alone may change events.
    pub plant: Option<Plant>,
}

impl Default for RunOptions {
    fn default() -> Self {
        Self {
            ledger: LedgerOptions::default(),
            poll_budget: POLL_BUDGET,
            stop: Arc::default(),
            reached_us: Arc::default(),
            plant: None,
        }
    }
}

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

thread_local! {
    /// This run's last panic.
    static PANICKED: std::cell::RefCell<Panic> = const { std::cell::RefCell::new(Panic::Other(String::new())) };
}

/// A panic that was caught.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Panic {
    /// A thread was to be started, which the simulation refuses; the standard library takes that for impossible.
    #[error("a thread was started inside the run")]
    Thread,
    /// Anything else: what it said, and where.
    #[error("{0}")]
    Other(String),
}

/// The name of the threads that runs run on.
const THREAD_NAME: &str = "groundhog-run";

/// What the panic just caught on this thread was.
pub(crate) fn caught() -> Panic {
    PANICKED.with_borrow(Panic::clone)
}

/// A panic inside a run is an outcome, told where outcomes are told, and not a trace on the screen of whoever waits.
fn keep_panics_of_runs() {
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| {
        let others = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if std::thread::current().name() != Some(THREAD_NAME) {
                others(panic);
            } else if std::env::var_os("RUST_BACKTRACE").is_some_and(|asked| asked == "full") {
                eprintln!("in a run: {panic}\n{}", std::backtrace::Backtrace::force_capture());
            }
            if let Some(place) = panic.location() {
                let path = place.file();
                // Where the standard library asks the system for threads: madsim lets that fail, and a failure there is
                // asserted to be impossible.
                let starting_a_thread = path.contains("library/std/src/sys/") && path.contains("thread");
                // The file's name alone: where the sources lie differs from machine to machine.
                let file = path.rsplit('/').next().unwrap_or_default();
                let text = panic.payload_as_str().unwrap_or("no message");
                PANICKED.set(match starting_a_thread {
                    true => Panic::Thread,
                    false => Panic::Other(format!("{text} ({file}:{})", place.line())),
                });
            }
        }));
    });
}

/// What came of a run, and what was seen beside it.
pub type Ran = Result<(Outcome, Probed), RunError>;

/// Runs a plan.
///
/// # Errors
/// [`RunError`]. A broken invariant is no error: it is in the outcome.
pub fn run(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, None).map(|(outcome, _)| outcome)
}

/// Runs a plan and looks at what `probe` asks for. The run is the same as without it.
///
/// # Errors
/// [`RunError`].
pub fn run_probed(plan: &Plan, options: RunOptions, probe: Probe) -> Ran {
    run_with(plan, options, Some(probe))
}

fn run_with(plan: &Plan, options: RunOptions, probe: Option<Probe>) -> Ran {
    plan.check()?;
    let plan = Arc::new(plan.clone());
    // Here, before the run and outside it.
    let planted = options.plant.map(Planted::before_the_run);
    let thread = std::thread::Builder::new().name(THREAD_NAME.to_owned());
    keep_panics_of_runs();
    let running = thread.spawn(move || {
        let run = std::panic::catch_unwind(AssertUnwindSafe(|| simulate(plan, options, planted, probe)));
        run.unwrap_or_else(|_| Err(RunError::Simulator(caught().to_string())))
    });
    let running = running.map_err(|error| RunError::Thread(error.to_string()))?;
    running
        .join()
        .unwrap_or_else(|_| Err(RunError::Simulator("its thread exited without a result".to_owned())))
}

fn simulate(plan: Arc<Plan>, options: RunOptions, planted: Option<Planted>, probe: Option<Probe>) -> Ran {
    groundhog_engine::identity::memo::enable_on_this_thread();
    let runtime = Runtime::new(plan.schedule_seed);
    let (stop, reached_us) = (Arc::clone(&options.stop), Arc::clone(&options.reached_us));
    let shared = World::begin(plan, runtime.handle(), options, planted, probe)?;
    let world = shared.clone();
    let ran = runtime.block_on(async move {
        let cut = crate::world::drive(&shared, &stop, &reached_us).await;
        if let Some(failure) = shared.with(|world| world.failure.take()) {
            return Err(RunError::Simulator(failure));
        }
        let seen = shared.with(|world| (world.outcome(cut), world.probed()));
        crate::world::bury(&shared).await;
        Ok(seen)
    })?;
    world.release();
    Ok(ran)
}
