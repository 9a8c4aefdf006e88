//! Shrinks a failing plan for as long as it violates the same invariant under the same assumptions.
//!
//! The result is confirmed by two more runs with equal fingerprints, and does not depend on the number of
//! cores.
//!
//! Removing unused nodes renumbers the others and so changes their random values. That step is tried in
//! several orders, after most randomness such as jitter has been removed.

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
    fn at(&mut self, _now: Size, _runs: u64) {}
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
    fn describe_run(&self, fingerprint: [u8; 32], broke: bool) -> String {
        let hex: String = fingerprint.iter().map(|byte| format!("{byte:02x}")).collect();
        format!("{hex} and {} {}", if broke { "violated" } else { "did not violate" }, self.invariant)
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
    let original = confirm_failure(plan, invariant, runner, Stage::Original, fingerprint)?;
    let mut search = Search::new(plan, invariant, original, runner);
    let start = search.checkpoint();
    let one_minimal = reduce(&mut search).is_ok();
    if one_minimal && may_be_local_minimum(&search) {
        search.retry_earliest_first(start, |search| {
            search.pass(values::shortest_periods)?;
            reduce(search)
        });
    }
    let to = search.best.clone();
    let runs = search.runs;
    let holds_without_bugs = search.needs_bugs.then_some(true);
    // The runs of the search are not hashed, so no fingerprint is known yet.
    let again = confirm_failure(&to, invariant, runner, Stage::Shrunk, None)?;
    Ok(Shrunk {
        violation: again.broken.expect("a confirmed failure has a violation"),
        fingerprint: again.fingerprint,
        from: Size::of(plan),
        to: Size::of(&to),
        runs: runs + 2,
        one_minimal,
        holds_without_bugs,
        plan: Plan { shows: Some(invariant.to_owned()), regression: None, ..to },
    })
}

/// Checks that two runs of a plan violate the invariant with equal fingerprints. If `known` is given, it is
/// the fingerprint of an earlier failing run, which counts as the first.
fn confirm_failure(
    plan: &Plan,
    invariant: &str,
    runner: &mut dyn Runner,
    stage: Stage,
    known: Option<[u8; 32]>,
) -> Result<CandidateResult, ShrinkError> {
    let (first, broke_first) = match known {
        Some(fingerprint) => (fingerprint, true),
        None => {
            let seen = run_to_end(plan, invariant, runner)?;
            if !seen.breaks() && stage == Stage::Original {
                return Err(ShrinkError::NotBroken { invariant: invariant.to_owned() });
            }
            (seen.fingerprint, seen.breaks())
        }
    };
    let again = run_to_end(plan, invariant, runner)?;
    if first == again.fingerprint && broke_first && again.breaks() {
        return Ok(again);
    }
    Err(ShrinkError::Flaky(Box::new(Flaky {
        invariant: invariant.to_owned(),
        stage,
        first,
        again: again.fingerprint,
        broke_first,
        broke_again: again.breaks(),
    })))
}

fn run_to_end(plan: &Plan, invariant: &str, runner: &mut dyn Runner) -> Result<CandidateResult, ShrinkError> {
    let seen = runner.run(invariant, plan)?;
    match seen.cut {
        Some(cut) => Err(ShrinkError::Cut(cut)),
        None => Ok(seen),
    }
}

/// Schedule seeds under which merges and removals of several items are tried. Single removals get [`SCHEDULE_SEEDS`].
const COMPOUND_SCHEDULE_SEEDS: usize = 3;

/// Nine of ten minimal cases have at most this many actions and faults.
const TYPICAL_ITEMS: usize = 3;

/// Whether a second attempt is worthwhile. An early cut can remove the simplest way to fail and leave only an elaborate one.
fn may_be_local_minimum(search: &Search<'_>) -> bool {
    search.best.actions.len() + search.best.faults.len() > TYPICAL_ITEMS && !search.is_costly()
}

/// Makes large cuts first, then repeats all passes until none makes progress.
fn reduce(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    search.pass(remove::coarse)?;
    while search.is_costly() && search.pass(remove_work)? {}
    // An external program has one task per node, so other schedules rarely justify their cost.
    if search.best.protection.is_external() {
        return Ok(());
    }
    loop {
        while !search.is_costly() && search.pass(refine)? {}
        if !search.pass(remove_under_other_schedules)? {
            return Ok(());
        }
    }
}

/// The passes that are worthwhile even if runs are costly.
fn remove_work(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    merge::bursts(search)?;
    values::lower_counts(search)?;
    values::fewer_recent_replays(search)?;
    remove::single_parts(search)?;
    nodes::merged(search)
}

fn remove_parts(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    remove::fine(search)?;
    merge::bursts(search)?;
    nodes::merged(search)
}

fn refine(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    times::end_after_failure(search)?;
    remove_parts(search)?;
    times::simpler_triggers(search)?;
    times::gaps(search)?;
    values::simpler(search)
}

/// Other schedules multiply the cost, so they are tried last, and only to remove something.
fn remove_under_other_schedules(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    search.small_schedule_seed()?;
    if !search.is_costly() {
        search.with_schedules(COMPOUND_SCHEDULE_SEEDS, merge::into_bursts)?;
        search.with_schedules(COMPOUND_SCHEDULE_SEEDS, remove_parts)?;
    }
    search.with_schedules(SCHEDULE_SEEDS, remove::single_parts)
}
