//! Shrinks a plan whose runs may differ from each other, as those of an external program can.

use super::search::Search;
use super::{CandidateResult, OutOfTime, Runner, Shrunk, Size, nodes, reduce, reduce_further};
use crate::plan::Plan;

/// A small case with at most this many actions and faults is not worth the large removals.
const FEW_ITEMS: usize = 5;

/// Knowledge of one failure, from the events of its run. It can save most runs of the search.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Hints {
    /// Small plans that may fail in the same way, the simplest first. The search continues from the first
    /// one that does.
    pub small_cases: Vec<Plan>,
    /// Whether the violation is about a message, so that a plan without any need not be run.
    pub needs_message: bool,
    /// Whether ending a plan early cannot cause the violation, even if the run ended when it was found.
    pub may_end_early: bool,
}

/// Shrinks a plan for a caller that has followed the events of the observed run.
pub fn shrink_with_hints(
    plan: &Plan,
    invariant: &str,
    runner: &mut dyn Runner,
    observed: CandidateResult,
    hints: &Hints,
) -> Option<Shrunk> {
    if !observed.breaks() {
        return None;
    }
    let mut search = Search::new(plan, invariant, observed, runner);
    // A new search counts two runs that confirmed the failure, but here there was only the observed one.
    search.runs -= 1;
    search.needs_message = hints.needs_message;
    if hints.may_end_early {
        search.allow_any_end();
    }
    // If the passes finish before the deadline, no single removal is left to try.
    let one_minimal = reduce_from_small_case(&mut search, &hints.small_cases).is_ok();
    Some(Shrunk {
        violation: search.best_run.broken?,
        fingerprint: search.best_run.fingerprint,
        from: Size::of(plan),
        to: Size::of(&search.best),
        runs: search.runs,
        one_minimal,
        // If the original passes without its injected bugs, the search ensures that the result does too.
        holds_without_bugs: search.needs_bugs.then_some(true),
        plan: Plan {
            shows: Some(invariant.to_owned()),
            regression: None,
            ..search.best.without_unused_log()
        },
    })
}

fn reduce_from_small_case(search: &mut Search<'_>, small_cases: &[Plan]) -> Result<(), OutOfTime> {
    let is_cut_down = try_small_cases(search, small_cases)?;
    if is_cut_down && search.best.actions.len() + search.best.faults.len() <= FEW_ITEMS {
        reduce_further(search)
    } else {
        reduce(search)
    }
}

/// Tries the small cases, and returns whether one failed.
fn try_small_cases(search: &mut Search<'_>, small_cases: &[Plan]) -> Result<bool, OutOfTime> {
    // One at a time, because a case that runs beside a failing one is wasted.
    for case in small_cases {
        if search.accept_first_failing(vec![nodes::without_unused_nodes(case)])?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
