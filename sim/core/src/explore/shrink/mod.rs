//! Shrinks a failing plan for as long as it violates the same invariant and keeps the original's assumptions,
//! such as that its clocks stay within the tolerance.
//!
//! A *pass* is a function that proposes simpler plans (*candidates*) of one kind to a `Search`, which keeps
//! the best plan so far. The passes are in `remove`, `merge`, `nodes`, `times`, `values` and `triggers`,
//! which simplifies the conditions on which faults strike. This file decides their order. [`shrink`] is the
//! entry point. The caller's [`Runner`] runs the candidates.
//!
//! The result is confirmed by two more runs with equal fingerprints, and does not depend on the number of
//! cores.
//!
//! A *costly* plan has many messages or runs an external program, so it gets only the passes that need few
//! runs. A removal can change the order in which tasks are polled and hide the failure, so the last passes
//! try each candidate under several schedule seeds.

mod assumptions;
mod confirm;
mod items;
mod merge;
mod node_ids;
mod nodes;
mod numbers;
mod observed;
mod plan_json;
mod remove;
mod runner;
mod search;
mod size;
mod times;
mod triggers;
mod values;
mod weight;

pub use confirm::{Flaky, ShrinkError, Stage};
pub use nodes::without_unused_nodes;
pub use observed::{Hints, shrink_with_hints};
pub use runner::{CandidateResult, OutOfTime, Plans, Runner};
pub use size::Size;
pub use times::starts_of;

pub use super::{SCHEDULE_SEEDS, schedule_seeds};
use crate::outcome::Violation;
use crate::plan::Plan;
use confirm::{CONFIRMATION_RUNS, confirm_failure};
use search::Search;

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
    /// `Some(true)` if the original passes without its injected bugs, in which case the minimal case does
    /// too. `None` if it has none, or if the original failed without them too. It is never `Some(false)`.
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
        search.retry_earliest_first(start, second_attempt);
    }
    let minimal = search.best.clone();
    let search_runs = search.runs;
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
        plan: Plan { shows: Some(invariant.to_owned()), regression: None, ..minimal.without_unused_log() },
    })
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

/// Shrinks the original plan again, while the search removes the earliest actions and faults first. What
/// applied to every Nth message is first applied to all, because the failure may then need fewer messages.
fn second_attempt(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    search.run_pass(values::set_periods_to_one)?;
    reduce(search)
}

/// Makes large removals first, then repeats all passes until none makes progress.
fn reduce(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    search.run_pass(remove::coarse_pass)?;
    reduce_further(search)
}

/// The passes that follow the large removals.
fn reduce_further(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    // `refine` needs hundreds of runs, so first try to make a costly plan cheap.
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
    if search.best.protection.is_external() {
        // No later pass simplifies its values, and a report names every clock error as a fault.
        values::correct_clocks(search)?;
    }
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
    triggers::simplify_triggers(search)?;
    times::shorten_gaps(search)?;
    values::simplify_all(search)
}

/// Tries removals under other schedule seeds, which change the order in which tasks are polled. That
/// multiplies the cost, so it comes last, and values are not simplified this way.
fn remove_under_other_schedules(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    // First simplify the plan's own schedule seed, by switching to a small one that also fails.
    search.try_small_schedule_seeds()?;
    if !search.is_costly() {
        search.with_schedules(COMPOUND_SCHEDULE_SEEDS, merge::absorb_into_bursts)?;
        search.with_schedules(COMPOUND_SCHEDULE_SEEDS, remove_parts)?;
    }
    search.with_schedules(SCHEDULE_SEEDS, remove::single_parts)
}
