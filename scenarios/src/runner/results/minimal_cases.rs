//! Shrinks one failing run of each cause to a minimal case.

use super::failures::ShrinkResult;
use super::{Results, State};
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::campaign::signals;
use crate::runner::shrinking::{Budget, FirstRun, shrink_from};
use std::time::Instant;

/// The maximum number of causes to shrink if there is no deadline.
const MAX_SHRUNK: usize = 5;

impl Results<'_> {
    /// Shrinks and saves one run of each new cause, until `end`.
    pub fn shrink_causes(&self, end: Option<Instant>, budget: &Budget, on_forced_exit: OnForcedExit<'_>) {
        // Start with the most severe, because there may not be time for all.
        for cause in self.causes().iter().rev() {
            let left = end.map_or(budget.time, |end| end.saturating_duration_since(Instant::now()) / 2);
            let done = self.extra().minimal.len();
            let is_known = self.extra().minimal.contains_key(&cause.key());
            if is_known || left.is_zero() || signals::is_interrupted() {
                continue;
            }
            let plan = self.plan(cause);
            let fingerprint = self.tally().single_run.as_ref().map(|(_, outcome)| outcome.fingerprint);
            let result = self.tally().by_target[cause.target].first_violation(cause.invariant, cause.seed);
            let minimal = match self.folder(&plan) {
                _ if end.is_none() && done >= MAX_SHRUNK => {
                    ShrinkResult::No(format!("at most {MAX_SHRUNK} causes are shrunk per command"))
                }
                Err(error) => ShrinkResult::No(error.to_string()),
                Ok(folder) => {
                    let budget = Budget { time: budget.time.min(left), ..*budget };
                    let shrunk = shrink_from(
                        &plan,
                        cause.invariant,
                        FirstRun { fingerprint, result },
                        &budget,
                        on_forced_exit,
                    );
                    ShrinkResult::of(shrunk, &folder)
                }
            };
            self.extra().minimal.insert(cause.key(), (cause.target, cause.seed, minimal));
            let _ = self.write(State::Running);
        }
    }
}
