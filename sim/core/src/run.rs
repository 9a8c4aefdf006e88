//! Runs a plan and returns its outcome.
//!
//! Each run has its own thread, so runs can execute in parallel. Panics are caught and returned as a
//! violation or an error.

use crate::executor::{Runtime, progress};
use crate::invariants::of_world::{DELIVERS, LASTING, READY};
use crate::invariants::{Explanation, InvariantKind, InvariantSelection};
use crate::ledger::LedgerOptions;
use crate::metrics::{MessageLog, Tolerance, UnseenRecovery, adopt_recoveries};
use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::{Plan, PlanError};
use crate::units::{NodeId, SimTime};
use crate::world::history_tracker::{HistoryRequest, Moments};
use crate::world::liveness::{Excused, experiment::Experiment, saboteur::Saboteur};
pub(crate) use crate::world::node_copy::DiskCopy;
use crate::world::node_copy::NodeCopier;
use crate::world::nondeterminism::InjectedNondeterminism;
pub use crate::world::options::RunOptions;
use crate::world::panics::{THREAD_NAME, install_panic_hook, last_panic};
use crate::world::probe::{Probe, Probed};
use crate::world::run_state::Part;
use crate::world::{Shared, World};
use groundhog_engine::identity::tally::{TALLY, Tally};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// Probes for hundreds of senders can take minutes. If nobody has asked for them, their run gets this many polls, and
/// [`POLLS_PER_EVENT`] for each event of the plan itself.
const SPARE_PROBE_POLLS: u64 = 100_000;
const POLLS_PER_EVENT: u64 = 4;

/// Why a plan could not be run to an outcome.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    /// The plan is invalid.
    #[error("the plan cannot be run: {0}")]
    Plan(#[from] PlanError),
    /// The run's thread could not be started.
    #[error("no thread could be started for the run: {0}")]
    Thread(String),
    /// The simulator has a defect, or an external program cannot be simulated. The program's output may follow the
    /// cause. It is not displayed, because errors end up in files.
    #[error("the run was aborted: {}", .0.split(OUTPUT_SEPARATOR).next().unwrap_or_default())]
    Simulator(String),
}

/// Precedes each line of an external program's output in [`RunError::Simulator`].
#[doc(hidden)]
pub const OUTPUT_SEPARATOR: &str = "\nstderr: ";

/// An outcome, and the crash points that a [`Probe`] collected for a crash sweep.
pub type ProbedRun = Result<(Outcome, Probed), RunError>;

/// Runs a plan to its end.
///
/// # Errors
/// See [`RunError`]. A violated invariant is not an error; it is reported in the outcome.
pub fn run(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, Inquiry::Nothing, Logs::Ignored).map(|finished| finished.outcome)
}

/// Like [`run`], and also passes the `tracing` events of node code to the ledger's sink. The outcome is the
/// same.
pub fn run_with_logs(plan: &Plan, options: RunOptions) -> Result<Outcome, RunError> {
    run_with(plan, options, Inquiry::Nothing, Logs::Captured).map(|finished| finished.outcome)
}

/// Like [`run_with_logs`], and also returns one explanation for each violation, in the same order.
pub fn run_explained(plan: &Plan, options: RunOptions) -> Result<(Outcome, Vec<Explanation>), RunError> {
    run_with(plan, options, Inquiry::Nothing, Logs::Captured)
        .map(|finished| (finished.outcome, finished.explanations))
}

/// Like [`run_explained`], and also returns the record of each message.
pub fn run_recorded(
    plan: &Plan,
    options: RunOptions,
) -> Result<(Outcome, Vec<Explanation>, MessageLog), RunError> {
    let logs = if options.ledger.sink.is_some() { Logs::Captured } else { Logs::Ignored };
    let finished = run_with(plan, options, Inquiry::Messages, logs)?;
    Ok((finished.outcome, finished.explanations, finished.messages))
}

/// Like [`run`], but ends the run once it has lost more messages than `tolerance` allows. That moment depends only
/// on the plan.
///
/// The outcome of such a run has no [`Cut`], but its measurements say when it ended. It has the
/// violations so far, but the checks for the end of a run are skipped.
pub fn run_within(plan: &Plan, options: RunOptions, tolerance: Tolerance) -> Result<Outcome, RunError> {
    let mut outcome = run_with(plan, options, Inquiry::Losses(tolerance), Logs::Ignored)?.outcome;
    if outcome.measurements.ended_early_after_us.is_some() {
        outcome.cut = None;
    }
    Ok(outcome)
}

/// A check of a protection that needs further runs, and so must wait for the end of this one. The protection leaves it
/// in the run's [`Part`]. It gets the flag that stops a run, and returns the explanation of a violation that it adds.
#[doc(hidden)]
pub type LaterCheck = Box<dyn FnOnce(&Plan, &Arc<AtomicBool>, &mut Outcome) -> Option<Explanation> + Send>;

/// Everything that a run produces. Each entry point returns a part of it.
struct FinishedRun {
    outcome: Outcome,
    explanations: Vec<Explanation>,
    messages: MessageLog,
    probed: Probed,
    disk_copy: Option<DiskCopy>,
    moments: Moments,
    unseen_recoveries: Vec<UnseenRecovery>,
    excused: Excused,
    later_check: Option<LaterCheck>,
    /// For a repeat of this run.
    saboteur: Option<Saboteur>,
}

impl FinishedRun {
    /// Adds those violations of another run for which `adapt` returns one.
    fn adopt_violations(&mut self, other: Self, adapt: impl Fn(&Violation) -> Option<Violation>) {
        for (violation, explanation) in other.outcome.violations.iter().zip(other.explanations) {
            if let Some(violation) = adapt(violation) {
                self.outcome.violations.push(violation);
                self.explanations.push(explanation);
            }
        }
    }
}

/// What a sweep or a search wants to learn from a run.
enum Inquiry {
    Nothing,
    Messages,
    CrashPoints(Probe),
    History(HistoryRequest),
    Disk { node: NodeId, before: SimTime },
    Losses(Tolerance),
    Recoveries(Vec<UnseenRecovery>),
    Sabotage(Saboteur),
}

/// Whether the `tracing` events of node code are added to the timeline.
#[derive(Clone, Copy)]
enum Logs {
    Ignored,
    Captured,
}

/// Like [`run`], and also collects the crash points that `probe` selects. The outcome is the same.
pub fn run_probed(plan: &Plan, options: RunOptions, probe: Probe) -> ProbedRun {
    let finished = run_with(plan, options, Inquiry::CrashPoints(probe), Logs::Ignored)?;
    Ok((finished.outcome, finished.probed))
}

/// Like [`run`], and also returns the disk and the tables of `node` as they were just before a time.
pub fn run_copying_disk(
    plan: &Plan,
    options: RunOptions,
    node: NodeId,
    before: SimTime,
) -> Result<(Outcome, DiskCopy), RunError> {
    let finished = run_with(plan, options, Inquiry::Disk { node, before }, Logs::Ignored)?;
    Ok((finished.outcome, finished.disk_copy.expect("the copy was requested")))
}

/// Like [`run_probed`], for a sweep with disk errors.
pub(crate) fn run_history(
    plan: &Plan,
    options: RunOptions,
    request: HistoryRequest,
) -> Result<(Outcome, Probed, Moments), RunError> {
    let finished = run_with(plan, options, Inquiry::History(request), Logs::Ignored)?;
    Ok((finished.outcome, finished.probed, finished.moments))
}

/// Runs a plan, and then again with a node that stops serving, which only the checks of liveness judge. Returns what
/// that saboteur did and the second outcome, or `None` if no node has served after the faults.
pub fn run_sabotaged(plan: &Plan, options: &RunOptions) -> Result<Option<(String, Outcome)>, RunError> {
    plan.check()?;
    let plan = Arc::new(plan.clone());
    let run =
        |ids, inquiry| run_on_thread(Arc::clone(&plan), repeat_options(options, ids), inquiry, Logs::Ignored);
    let Some(saboteur) = run(&[], Inquiry::Nothing)?.saboteur else { return Ok(None) };
    let repeat = run(&[READY.id, DELIVERS.id], Inquiry::Sabotage(saboteur))?;
    Ok(Some((saboteur.to_string(), repeat.outcome)))
}

/// The options of a further run, which checks those of these invariants that `options` selects.
fn repeat_options(options: &RunOptions, ids: &[&str]) -> RunOptions {
    let selected = ids.iter().filter(|id| options.ledger.invariants.takes(id, InvariantKind::Outcome));
    let invariants = InvariantSelection::Ids(selected.map(ToString::to_string).collect());
    RunOptions {
        ledger: LedgerOptions { invariants, unhashed: true, sink: None },
        poll_budget: options.poll_budget,
        stop: Arc::clone(&options.stop),
        reached_us: Arc::clone(&options.reached_us),
        plant: None,
    }
}

/// Validates the plan and simulates it. If it passes, further runs test its excuses and probe its recoveries.
fn run_with(plan: &Plan, options: RunOptions, inquiry: Inquiry, logs: Logs) -> Result<FinishedRun, RunError> {
    plan.check()?;
    let plan = Arc::new(plan.clone());
    let is_sweep = matches!(inquiry, Inquiry::CrashPoints(_) | Inquiry::History(_));
    let liveness_options = repeat_options(&options, &[READY.id, DELIVERS.id]);
    let mut probe_options = repeat_options(&options, LASTING);
    let mut first = run_on_thread(Arc::clone(&plan), options, inquiry, logs)?;
    test_excuses(&plan, &liveness_options, &mut first)?;
    if let Some(check) = first.later_check.take() {
        first.explanations.extend(check(&plan, &liveness_options.stop, &mut first.outcome));
    }
    let unseen = std::mem::take(&mut first.unseen_recoveries);
    if plan.ending.probes_recovery && first.outcome.has_passed() && !is_sweep && !unseen.is_empty() {
        if !plan.ending.needs_probes {
            let polls =
                SPARE_PROBE_POLLS.saturating_add(first.outcome.events.saturating_mul(POLLS_PER_EVENT));
            probe_options.poll_budget = probe_options.poll_budget.min(polls);
        }
        let second = run_on_thread(plan, probe_options, Inquiry::Recoveries(unseen), Logs::Ignored)?;
        first.outcome.probing_events = second.outcome.events;
        match second.outcome.cut {
            None => adopt_recoveries(&mut first.outcome, &second.outcome),
            Some(Cut::Interrupted) => first.outcome.cut = Some(Cut::Interrupted),
            // The probes have used up the polls, so the recoveries stay lower bounds.
            Some(_) => {}
        }
        // A ceiling on deviations, whose violation has no node, covers only the workload.
        first.adopt_violations(second, |violation| {
            let saw = format!("in the repeat that probes recoveries, {}", violation.saw);
            violation.node.map(|_| Violation { saw, ..*violation })
        });
    }
    Ok(first)
}

/// Adds a violation to `run` for each excused node that also fails without the cause of its excuse.
fn test_excuses(plan: &Plan, options: &RunOptions, run: &mut FinishedRun) -> Result<(), RunError> {
    let excused = std::mem::take(&mut run.excused);
    for experiment in Experiment::all(plan, &excused) {
        if !run.outcome.has_passed() {
            break;
        }
        let own_options = repeat_options(options, &[READY.id, DELIVERS.id]);
        let mut repeat =
            run_on_thread(Arc::new(experiment.plan.clone()), own_options, Inquiry::Nothing, Logs::Ignored)?;
        // The node may have a second excuse.
        test_excuses(&experiment.plan, options, &mut repeat)?;
        run.outcome.cut = repeat.outcome.cut.take();
        let (id, figure) = experiment.figure(&repeat.outcome);
        run.adopt_violations(repeat, |violation| experiment.refutation(violation, &excused));
        if !run.outcome.violations.is_empty() {
            run.outcome.figures.insert(id, figure);
        }
    }
    Ok(())
}

fn run_on_thread(
    plan: Arc<Plan>,
    options: RunOptions,
    inquiry: Inquiry,
    logs: Logs,
) -> Result<FinishedRun, RunError> {
    // Some kinds of injected nondeterminism imitate state that was created before the run, so they are set up
    // on the calling thread.
    let nondeterminism = options.plant.map(InjectedNondeterminism::before_the_run);
    let thread = std::thread::Builder::new().name(THREAD_NAME.to_owned());
    // The panic hook stores the panics of threads with this name, for `last_panic`.
    install_panic_hook();
    let callers_progress = progress::of_this_thread();
    let spawned = thread.spawn(move || {
        progress::report_to(callers_progress);
        let result = std::panic::catch_unwind(AssertUnwindSafe(|| {
            simulate(plan, options, nondeterminism, inquiry, logs)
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
    inquiry: Inquiry,
    logs: Logs,
) -> Result<FinishedRun, RunError> {
    // All nodes run on this thread, so they can share the results of repeated cryptographic work.
    groundhog_engine::identity::memo::enable_on_this_thread();
    let state = crate::world::run_state::RunState::default();
    let runtime = Runtime::new(plan.schedule_seed);
    let stop = Arc::clone(&options.stop);
    let reached_us = Arc::clone(&options.reached_us);
    let probe = match &inquiry {
        Inquiry::CrashPoints(probe) => Some(probe.clone()),
        Inquiry::History(_) => Some(Probe::default()),
        _ => None,
    };
    let world = World::begin(plan, runtime.handle(), options, nondeterminism, probe)?;
    world.with(|world| state.attach_to(world));
    world.with(|world| match inquiry {
        Inquiry::Nothing | Inquiry::CrashPoints(_) => {}
        Inquiry::Messages => world.meters.keep_message_log(matches!(logs, Logs::Captured)),
        Inquiry::History(request) => world.begin_history(request),
        Inquiry::Disk { node, before } => world.node_copier = Some(NodeCopier::new(node, before)),
        Inquiry::Losses(tolerance) => world.meters.limit_losses(&world.plan, tolerance),
        Inquiry::Recoveries(unseen) => {
            world.liveness.begin_probes(unseen, &mut world.meters, &mut world.timeline)
        }
        Inquiry::Sabotage(saboteur) => world.liveness.add_saboteur(saboteur, &mut world.timeline),
    });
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
        let unseen_recoveries = std::mem::take(&mut world.meters.unseen_recoveries);
        FinishedRun {
            explanations: world.explain(&outcome),
            messages: world.meters.message_log.take().unwrap_or_default(),
            probed: world.probed(),
            disk_copy: world.take_node_copy(),
            moments,
            unseen_recoveries,
            excused: std::mem::take(&mut world.liveness.excused),
            later_check: Part::of(world).with(Option::take),
            saboteur: world.sample_saboteur(),
            outcome,
        }
    });
    // The protection's final checks can still abort the run.
    let final_check = check_not_aborted(&shared);
    crate::world::stop_all_nodes(&shared).await;
    final_check.map(|()| finished)
}

/// Fails if the world has aborted the run. Unlike a violation, that means that it could not be simulated.
fn check_not_aborted(shared: &Shared) -> Result<(), RunError> {
    match shared.with(|world| world.end.failure.take()) {
        Some(failure) => Err(RunError::Simulator(failure)),
        None => Ok(()),
    }
}
