//! Shrinks a failing plan for as long as it violates the same invariant and keeps the original's assumptions,
//! such as that its clocks stay within the tolerance.
//!
//! A *pass* is a function that proposes simpler plans (*candidates*) of one kind to a [`Search`], which keeps
//! the best plan so far. The passes are in `remove`, `merge`, `nodes`, `times` and `values`; this file
//! decides their order. [`shrink`] is the entry point, and the caller's [`Runner`] executes the candidates.
//!
//! The result is confirmed by two more runs with equal fingerprints, and does not depend on the number of
//! cores.
//!
//! A *costly* plan has many messages or runs an external program, so it gets only the passes that need few
//! runs. A *schedule seed* decides the order in which tasks are polled. A removal can change that order and
//! hide the failure, so the last passes try each candidate under several schedule seeds.

mod merge;
mod nodes;
mod observed;
mod remove;
mod search;
mod times;
mod values;

#[doc(hidden)]
pub use crate::compat::renamed::shrink::*;

pub use observed::shrink_observed;
pub use values::Size;

#[doc(hidden)]
pub use super::{SCHEDULE_SEEDS, schedule_seeds};
use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::Plan;
use crate::run::RunError;
use crate::units::{FaultId, SimTime};
use search::Search;
use std::collections::BTreeMap;

/// A lazy sequence of plans to run.
pub type Plans<'a> = dyn Iterator<Item = Plan> + Send + 'a;

/// Runs plans for the shrinker.
pub trait Runner {
    /// Runs plans and returns the index and result of the first, in iteration order, that violates
    /// `invariant`. The result must not depend on how many run in parallel.
    ///
    /// # Errors
    /// [`OutOfTime`] if the deadline passes before the result is known.
    fn first_broken(
        &mut self,
        invariant: &str,
        plans: &mut Plans<'_>,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime>;

    /// Runs one plan and computes its fingerprint, even after the deadline.
    ///
    /// # Errors
    /// [`RunError`] if the run has no outcome.
    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError>;

    /// Reports progress after every step: the size of the smallest failing plan and the number of runs so
    /// far.
    fn at(&mut self, _smallest: Size, _runs: u64) {}
}

/// The deadline has passed, or the search was interrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutOfTime;

/// The plan that turned out to be nondeterministic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The plan that was to be shrunk.
    Original,
    /// The result of shrinking.
    Shrunk,
}

/// Why there is no shrunk plan.
#[derive(Debug, thiserror::Error)]
pub enum ShrinkError {
    /// The plan does not violate the invariant.
    #[error("the plan does not violate {invariant}")]
    NotBroken {
        /// The invariant.
        invariant: String,
    },
    /// Two runs of one plan differed.
    #[error("not deterministic: {0}")]
    Flaky(Box<Flaky>),
    /// A run of the plan ended early.
    #[error(
        "a run of the plan stopped early ({0:?}), so it is unknown whether the plan violates the invariant"
    )]
    Cut(Cut),
    /// The plan could not be run.
    #[error("{0}")]
    Run(#[from] RunError),
}

/// Two differing runs of the same plan, which indicate nondeterminism.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaky {
    /// The invariant.
    pub invariant: String,
    /// Which plan.
    pub stage: Stage,
    /// The fingerprint of the first run.
    pub first: [u8; 32],
    /// The fingerprint of the second run.
    pub again: [u8; 32],
    /// Whether the first run violated the invariant.
    pub broke_first: bool,
    /// Whether the second did.
    pub broke_again: bool,
}

impl std::fmt::Display for Flaky {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let plan = match self.stage {
            Stage::Original => "the plan",
            Stage::Shrunk => "the shrunk plan",
        };
        let first = self.describe_run(self.first, self.broke_first);
        let again = self.describe_run(self.again, self.broke_again);
        write!(formatter, "{plan} gave fingerprint {first}, then {again}")
    }
}

impl Flaky {
    /// Describes one of the runs.
    fn describe_run(&self, fingerprint: [u8; 32], violated: bool) -> String {
        let hex: String = fingerprint.iter().map(|byte| format!("{byte:02x}")).collect();
        format!("{hex} and {} {}", if violated { "violated" } else { "did not violate" }, self.invariant)
    }
}

/// What the shrinker needs to know of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CandidateResult {
    /// SHA-256 over all events. Runs in a batch may skip hashing, and then have the fingerprint of an empty
    /// run.
    pub fingerprint: [u8; 32],
    /// The first violation of the target invariant.
    pub broken: Option<Violation>,
    /// When each fault that took effect first did so.
    pub began: BTreeMap<FaultId, SimTime>,
    /// Simulated time covered.
    pub covered: SimTime,
    /// Why the run ended early, if it did. Violations in such a run do not count.
    pub cut: Option<Cut>,
}

impl CandidateResult {
    /// Summarises an outcome with respect to one invariant.
    pub fn of(outcome: &Outcome, invariant: &str) -> Self {
        Self {
            fingerprint: outcome.fingerprint,
            broken: outcome.violations.iter().find(|violation| violation.invariant == invariant).cloned(),
            // Reversed, so that the first span of each fault wins.
            began: outcome.fault_spans.iter().rev().map(|span| (span.fault, span.from)).collect(),
            covered: outcome.covered,
            cut: outcome.cut.clone(),
        }
    }

    /// Whether the run completed and violated the invariant.
    pub fn breaks(&self) -> bool {
        self.broken.is_some() && self.cut.is_none()
    }
}

/// The result of shrinking.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shrunk {
    /// The minimal case, with a schedule seed under which it violates the invariant.
    pub plan: Plan,
    /// Its violation.
    pub violation: Violation,
    /// The fingerprint of its run.
    pub fingerprint: [u8; 32],
    /// The size of the original plan.
    pub from: Size,
    /// The size of the minimal case.
    pub to: Size,
    /// The number of runs, excluding speculative ones that ran in parallel with an accepted candidate.
    pub runs: u64,
    /// Whether removing any single action, fault, node or link makes the invariant hold under every schedule
    /// seed tried, or leaves the original's assumptions. `false` if the deadline passed before that was
    /// known.
    pub one_minimal: bool,
    /// Whether the minimal case passes without its injected bugs. `None` if it has none, or if the original
    /// failed without them too.
    pub holds_without_bugs: Option<bool>,
}

/// Shrinks `plan` for as long as it violates `invariant`. `fingerprint` is that of an earlier failing run, if
/// there was one.
///
/// # Errors
/// [`ShrinkError`] if the plan does not violate the invariant, cannot be run, or is not deterministic.
pub fn shrink(
    plan: &Plan,
    invariant: &str,
    runner: &mut dyn Runner,
    fingerprint: Option<[u8; 32]>,
) -> Result<Shrunk, ShrinkError> {
    let original_run = confirm_failure(plan, invariant, runner, Stage::Original, fingerprint)?;
    let mut search = Search::new(plan, invariant, original_run, runner);
    let start = search.checkpoint();
    // If the passes finish before the deadline, no single removal is left to try.
    let one_minimal = reduce(&mut search).is_ok();
    if one_minimal && may_be_local_minimum(&search) {
        // The first attempt removed the latest actions and faults first. Start again from the original with
        // the opposite order, and keep the simpler result. This attempt also tries to apply to every message
        // what applied to every Nth, because the failure may then need fewer messages.
        search.retry_earliest_first(start, |search| {
            search.run_pass(values::set_periods_to_one)?;
            reduce(search)
        });
    }
    let minimal = search.best.clone();
    let search_runs = search.runs;
    // `needs_bugs` is set if the original passes without its injected bugs. The search keeps that true.
    let holds_without_bugs = search.needs_bugs.then_some(true);
    // The runs of the search are not hashed, so no fingerprint is known yet.
    let minimal_run = confirm_failure(&minimal, invariant, runner, Stage::Shrunk, None)?;
    Ok(Shrunk {
        violation: minimal_run.broken.expect("a confirmed failure has a violation"),
        fingerprint: minimal_run.fingerprint,
        from: Size::of(plan),
        to: Size::of(&minimal),
        runs: search_runs + CONFIRMATION_RUNS,
        one_minimal,
        holds_without_bugs,
        plan: Plan { shows: Some(invariant.to_owned()), regression: None, ..minimal },
    })
}

/// The number of runs that [`confirm_failure`] compares.
const CONFIRMATION_RUNS: u64 = 2;

/// Checks that two runs of a plan violate the invariant with equal fingerprints. If `known_fingerprint` is
/// given, it belongs to an earlier failing run, which counts as the first.
fn confirm_failure(
    plan: &Plan,
    invariant: &str,
    runner: &mut dyn Runner,
    stage: Stage,
    known_fingerprint: Option<[u8; 32]>,
) -> Result<CandidateResult, ShrinkError> {
    let (first_fingerprint, broke_first) = match known_fingerprint {
        Some(fingerprint) => (fingerprint, true),
        None => {
            let result = run_to_end(plan, invariant, runner)?;
            if !result.breaks() && stage == Stage::Original {
                return Err(ShrinkError::NotBroken { invariant: invariant.to_owned() });
            }
            (result.fingerprint, result.breaks())
        }
    };
    let second_run = run_to_end(plan, invariant, runner)?;
    if first_fingerprint == second_run.fingerprint && broke_first && second_run.breaks() {
        return Ok(second_run);
    }
    Err(ShrinkError::Flaky(Box::new(Flaky {
        invariant: invariant.to_owned(),
        stage,
        first: first_fingerprint,
        again: second_run.fingerprint,
        broke_first,
        broke_again: second_run.breaks(),
    })))
}

/// Runs a plan, and fails if the run stopped early.
fn run_to_end(plan: &Plan, invariant: &str, runner: &mut dyn Runner) -> Result<CandidateResult, ShrinkError> {
    let result = runner.run(invariant, plan)?;
    match result.cut {
        Some(cut) => Err(ShrinkError::Cut(cut)),
        None => Ok(result),
    }
}

/// The number of schedule seeds under which merges and removals of several items are tried. Single removals
/// get [`SCHEDULE_SEEDS`].
const COMPOUND_SCHEDULE_SEEDS: usize = 3;

/// Nine of ten minimal cases have at most this many actions and faults together.
const TYPICAL_ITEMS: usize = 3;

/// Whether a second attempt is worthwhile. An early removal can destroy the simplest way to fail and leave
/// only an elaborate one.
fn may_be_local_minimum(search: &Search<'_>) -> bool {
    search.best.actions.len() + search.best.faults.len() > TYPICAL_ITEMS && !search.is_costly()
}

/// Makes large removals first, then repeats all passes until none makes progress.
fn reduce(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    search.run_pass(remove::coarse_pass)?;
    // `refine` needs hundreds of runs, so first try to make a costly plan cheap. `run_pass` returns whether
    // the pass made progress.
    while search.is_costly() && search.run_pass(remove_expensive_work)? {}
    // An external program stops here, and skips the loop below. It has one task per node, so other schedules
    // rarely justify their cost.
    if search.best.protection.is_external() {
        return Ok(());
    }
    loop {
        while !search.is_costly() && search.run_pass(refine)? {}
        if !search.run_pass(remove_under_other_schedules)? {
            return Ok(());
        }
    }
}

/// The passes that are worthwhile even if runs are costly.
fn remove_expensive_work(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    merge::merge_bursts(search)?;
    values::lower_counts(search)?;
    values::lower_recent_replays(search)?;
    remove::single_parts(search)?;
    nodes::merge_nodes(search)
}

/// The passes that lower the number of actions, faults, nodes and links.
fn remove_parts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    remove::fine_pass(search)?;
    merge::merge_bursts(search)?;
    nodes::merge_nodes(search)
}

/// One round of removals, followed by the passes that simplify triggers, times and other values.
fn refine(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    times::end_after_failure(search)?;
    remove_parts(search)?;
    times::simplify_triggers(search)?;
    times::shorten_gaps(search)?;
    values::simplify_all(search)
}

/// Tries removals under other schedule seeds, which change the order in which tasks are polled. That
/// multiplies the cost, so it comes last, and values are not simplified this way.
fn remove_under_other_schedules(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    search.try_small_schedule_seeds()?;
    if !search.is_costly() {
        search.with_schedules(COMPOUND_SCHEDULE_SEEDS, merge::absorb_into_bursts)?;
        search.with_schedules(COMPOUND_SCHEDULE_SEEDS, remove_parts)?;
    }
    search.with_schedules(SCHEDULE_SEEDS, remove::single_parts)
}
