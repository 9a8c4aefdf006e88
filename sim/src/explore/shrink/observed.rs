//! Shrinks a plan whose runs may differ from each other, as those of an external program can.

use super::search::Search;
use super::{CandidateResult, Runner, Shrunk, Size, reduce};
use crate::plan::Plan;

/// Like [`shrink`](super::shrink), but starts from a run that was already `observed`, and does not require
/// runs to repeat.
///
/// The resulting plan has violated the invariant at least once. The search does not hash its runs, so the
/// returned fingerprint may be that of an empty run, and the caller should run the plan again.
/// Returns `None` if the observed run did not violate the invariant.
pub fn shrink_observed(
    plan: &Plan,
    invariant: &str,
    runner: &mut dyn Runner,
    observed: CandidateResult,
) -> Option<Shrunk> {
    if !observed.breaks() {
        return None;
    }
    let mut search = Search::new(plan, invariant, observed, runner);
    // A new search counts two runs that confirmed the failure, but here there was only the observed one.
    search.runs -= 1;
    // If the passes finish before the deadline, no single removal is left to try.
    let one_minimal = reduce(&mut search).is_ok();
    Some(Shrunk {
        violation: search.best_run.broken?,
        fingerprint: search.best_run.fingerprint,
        from: Size::of(plan),
        to: Size::of(&search.best),
        runs: search.runs,
        one_minimal,
        // If the original passes without its injected bugs, the search ensures that the result does too.
        holds_without_bugs: search.needs_bugs.then_some(true),
        plan: Plan { shows: Some(invariant.to_owned()), regression: None, ..search.best },
    })
}
