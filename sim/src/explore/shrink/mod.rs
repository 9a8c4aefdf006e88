//! Shrinks a failing plan for as long as it violates the same invariant under the same assumptions.
//!
//! The result is confirmed by two more runs with equal fingerprints, and does not depend on the number of
//! cores.
//!
//! Removing unused nodes renumbers the others and so changes their random values. That step is tried in
//! several orders, after most randomness such as jitter has been removed.

mod cut;
mod merge;
mod nodes;
mod search;
mod times;
mod values;

pub use values::Size;

#[doc(hidden)]
pub use super::{SCHEDULE_SEEDS, schedule_seeds};
use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::Plan;
use crate::run::RunError;
use crate::units::{FaultId, SimTime};
use search::Search;
use std::collections::BTreeMap;

/// Plans to run, made one by one.
pub type Plans<'a> = dyn Iterator<Item = Plan> + Send + 'a;

/// Runs plans for the shrinker.
pub trait Runner {
    /// Runs plans and gives the first of them, in their order, whose run breaks `invariant`, however many run side by side.
    ///
    /// # Errors
    /// [`Over`] when the deadline has passed before that is known.
    fn first_broken(&mut self, invariant: &str, plans: &mut Plans<'_>)
    -> Result<Option<(usize, Seen)>, Over>;

    /// Runs one plan with its fingerprint, whether or not the deadline has passed.
    ///
    /// # Errors
    /// [`RunError`] when there is no outcome.
    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<Seen, RunError>;

    /// Is told where the shrinker stands, after every step: how large the smallest plan is that still breaks the invariant, and
    /// how many runs there were.
    fn at(&mut self, _now: Size, _runs: u64) {}
}

/// The deadline has passed, or somebody interrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Over;

/// Which of two plans did not repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The plan that was to be shrunk.
    Original,
    /// The plan that came out.
    Shrunk,
}

/// Why there is no shrunk plan.
#[derive(Debug, thiserror::Error)]
pub enum ShrinkError {
    /// The plan does not break the invariant.
    #[error("the plan does not violate {invariant}")]
    NotBroken {
        /// The invariant.
        invariant: String,
    },
    /// Two runs of one plan differed.
    #[error("not deterministic: {0}")]
    Flaky(Box<Flaky>),
    /// The plan's run did not come to its end.
    #[error(
        "a run of the plan stopped early ({0:?}), so it is unknown whether the plan violates the invariant"
    )]
    Cut(Cut),
    /// The plan could not be run.
    #[error("{0}")]
    Run(#[from] RunError),
}

/// Two runs of one plan that differ: a defect, of determinism.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaky {
    /// The invariant.
    pub invariant: String,
    /// Which plan.
    pub stage: Stage,
    /// The fingerprint of the first run.
    pub first: [u8; 32],
    /// Of the second.
    pub again: [u8; 32],
    /// Whether the first run broke the invariant.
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
        let first = self.words(self.first, self.broke_first);
        let again = self.words(self.again, self.broke_again);
        write!(formatter, "{plan} gave fingerprint {first}, then {again}")
    }
}

impl Flaky {
    /// What one of the runs gave.
    fn words(&self, fingerprint: [u8; 32], broke: bool) -> String {
        let hex: String = fingerprint.iter().map(|byte| format!("{byte:02x}")).collect();
        format!("{hex} and {} {}", if broke { "broke" } else { "did not break" }, self.invariant)
    }
}

/// What the shrinker needs to know of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    /// SHA-256 over all events; of a run of a batch it may be that of no event.
    pub fingerprint: [u8; 32],
    /// The first violation of the invariant that was asked for.
    pub broken: Option<Violation>,
    /// When each fault that took effect first did so.
    pub began: BTreeMap<FaultId, SimTime>,
    /// Simulated time covered.
    pub covered: SimTime,
    /// Why the run ended early, if it did. Such a run breaks nothing that counts.
    pub cut: Option<Cut>,
}

impl Seen {
    /// What an outcome shows of one invariant.
    pub fn of(outcome: &Outcome, invariant: &str) -> Self {
        Self {
            fingerprint: outcome.fingerprint,
            broken: outcome.violations.iter().find(|violation| violation.invariant == invariant).cloned(),
            // Of a fault with several spans the first stays.
            began: outcome.fault_spans.iter().rev().map(|span| (span.fault, span.from)).collect(),
            covered: outcome.covered,
            cut: outcome.cut.clone(),
        }
    }

    /// Whether the run is whole and broke the invariant.
    pub fn breaks(&self) -> bool {
        self.broken.is_some() && self.cut.is_none()
    }
}

/// A plan that was cut down.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shrunk {
    /// The plan, with the schedule seed under which it breaks the invariant.
    pub plan: Plan,
    /// How it breaks the invariant.
    pub violation: Violation,
    /// The fingerprint of its run.
    pub fingerprint: [u8; 32],
    /// How large the plan was.
    pub from: Size,
    /// How large it is.
    pub to: Size,
    /// Runs that it took. Those that a runner did beside a winning one are not counted.
    pub runs: u64,
    /// Without any one of its actions, faults, nodes or links the invariant holds under every schedule seed tried, or
    /// what is left is outside the original's premises; `false` when the deadline came before that was known.
    pub one_minimal: bool,
    /// Whether the same plan without its injected bugs was seen to hold; `None` when it has none, or the original broke
    /// without.
    pub holds_without_bugs: Option<bool>,
}

/// Cuts `plan` down for as long as `invariant` is broken. `fingerprint` is that of the run that was seen to break it, where
/// there was one.
///
/// # Errors
/// [`ShrinkError`]: when the plan does not break the invariant, cannot be run, or does not give the same twice.
pub fn shrink(
    plan: &Plan,
    invariant: &str,
    runner: &mut dyn Runner,
    fingerprint: Option<[u8; 32]>,
) -> Result<Shrunk, ShrinkError> {
    let original = twice(plan, invariant, runner, Stage::Original, fingerprint)?;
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
    let (runs, holds_without_bugs) = (search.runs, search.needs_bugs.then_some(true));
    // No fingerprint yet: the runs of a search take none.
    let again = twice(&to, invariant, runner, Stage::Shrunk, None)?;
    Ok(Shrunk {
        violation: again.broken.expect("a run that breaks an invariant says how"),
        fingerprint: again.fingerprint,
        from: Size::of(plan),
        to: Size::of(&to),
        runs: runs + 2,
        one_minimal,
        holds_without_bugs,
        plan: Plan { shows: Some(invariant.to_owned()), regression: None, ..to },
    })
}

/// Runs a plan until two runs can be compared: one that was seen before, when its fingerprint is known, counts as the
/// first, and broke the invariant.
fn twice(
    plan: &Plan,
    invariant: &str,
    runner: &mut dyn Runner,
    stage: Stage,
    known: Option<[u8; 32]>,
) -> Result<Seen, ShrinkError> {
    let (first, broke_first) = match known {
        Some(fingerprint) => (fingerprint, true),
        None => {
            let seen = whole(plan, invariant, runner)?;
            if !seen.breaks() && stage == Stage::Original {
                return Err(ShrinkError::NotBroken { invariant: invariant.to_owned() });
            }
            (seen.fingerprint, seen.breaks())
        }
    };
    let again = whole(plan, invariant, runner)?;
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

fn whole(plan: &Plan, invariant: &str, runner: &mut dyn Runner) -> Result<Seen, ShrinkError> {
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
fn reduce(search: &mut Search<'_>) -> Result<(), Over> {
    search.pass(cut::roughly)?;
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
fn remove_work(search: &mut Search<'_>) -> Result<(), Over> {
    merge::bursts(search)?;
    values::lower_counts(search)?;
    values::fewer_recent_replays(search)?;
    cut::single_parts(search)?;
    nodes::merged(search)
}

fn remove_parts(search: &mut Search<'_>) -> Result<(), Over> {
    cut::finely(search)?;
    merge::bursts(search)?;
    nodes::merged(search)
}

fn refine(search: &mut Search<'_>) -> Result<(), Over> {
    times::end_after_failure(search)?;
    remove_parts(search)?;
    times::simpler_triggers(search)?;
    times::gaps(search)?;
    values::simpler(search)
}

/// Other schedules multiply the cost, so they are tried last, and only to remove something.
fn remove_under_other_schedules(search: &mut Search<'_>) -> Result<(), Over> {
    search.small_schedule_seed()?;
    if !search.is_costly() {
        search.with_schedules(COMPOUND_SCHEDULE_SEEDS, merge::into_bursts)?;
        search.with_schedules(COMPOUND_SCHEDULE_SEEDS, remove_parts)?;
    }
    search.with_schedules(SCHEDULE_SEEDS, cut::single_parts)
}
