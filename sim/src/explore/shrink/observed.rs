//! Shrinks a plan whose runs may differ from each other.

use super::search::Search;
use super::{CandidateResult, Runner, Shrunk, Size, reduce};
use crate::plan::Plan;

/// Like [`shrink`](super::shrink), but starts from a run that was already `observed`, and does not require runs to repeat.
///
/// The result has violated the invariant at least once. Its fingerprint may be that of no events, so the caller should run it again.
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
    // Only the observed run precedes the search.
    search.runs -= 1;
    let one_minimal = reduce(&mut search).is_ok();
    Some(Shrunk {
        violation: search.seen.broken?,
        fingerprint: search.seen.fingerprint,
        from: Size::of(plan),
        to: Size::of(&search.best),
        runs: search.runs,
        one_minimal,
        holds_without_bugs: search.needs_bugs.then_some(true),
        plan: Plan { shows: Some(invariant.to_owned()), regression: None, ..search.best },
    })
}
