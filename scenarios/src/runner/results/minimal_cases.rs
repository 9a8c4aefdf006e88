//! Shrinks one failing run of each cause to a minimal case.

use super::causes::Cause;
use super::failures::ShrinkResult;
use super::{Results, State};
use crate::process::clock::Instant;
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::campaign::signals;
use crate::runner::rule::Rule;
use crate::runner::shrinking::{Budget, Criterion, FirstRun, shrink_from};

/// The maximum number of causes to shrink if there is no deadline.
const MAX_SHRUNK: usize = 5;

impl Results<'_> {
    /// Shrinks and saves one run of each cause that has no minimal case yet, until `deadline`.
    pub fn shrink_causes(
        &self,
        deadline: Option<Instant>,
        budget: &Budget,
        on_forced_exit: OnForcedExit<'_>,
    ) {
        // Start with the most severe, because there may not be time for all.
        for cause in self.causes().iter().rev() {
            // Each cause may use half of the remaining time, so that later ones get some too.
            let available_time = match deadline {
                Some(deadline) => deadline.saturating_duration_since(Instant::now()) / 2,
                None => budget.time,
            };
            let shrunk_causes = self.other_results().minimal.len();
            let is_shrunk = self.other_results().minimal.contains_key(&cause.key());
            if is_shrunk || available_time.is_zero() || signals::is_interrupted() {
                continue;
            }
            let plan = self.plan(cause);
            let first_run = self.first_run(cause);
            let has_reached_limit = deadline.is_none() && shrunk_causes >= MAX_SHRUNK;
            let minimal = match self.folder(&plan) {
                _ if has_reached_limit => {
                    ShrinkResult::No(format!("at most {MAX_SHRUNK} causes are shrunk per command"))
                }
                Err(error) => ShrinkResult::No(error.to_string()),
                Ok(folder) => {
                    let budget = Budget { time: budget.time.min(available_time), ..*budget };
                    let rule = self.has_several_findings(cause.invariant).then(|| Rule::of(&cause.violation));
                    let shrunk = shrink_from(
                        &plan,
                        cause.invariant,
                        first_run,
                        Criterion::Violation { rule: rule.as_ref(), excluded: self.older.as_ref() },
                        &budget,
                        on_forced_exit,
                    );
                    ShrinkResult::of(shrunk, &folder)
                }
            };
            self.other_results().minimal.insert(cause.key(), (cause.target, cause.seed, minimal));
            // Save the progress. The final write reports any error.
            let _ = self.write(State::Running);
        }
    }

    /// The invariants that have a minimal case.
    pub(super) fn shrunk_invariants(&self) -> Vec<&'static str> {
        let invariant = |result: &ShrinkResult| match result {
            ShrinkResult::Case { violation, .. } => Some(violation.invariant),
            ShrinkResult::Flaky(_) | ShrinkResult::No(_) => None,
        };
        let mut invariants = Vec::from_iter(
            self.other_results().minimal.values().filter_map(|(.., result)| invariant(result)),
        );
        for bucket in self.failing_runs().buckets.iter().filter(|bucket| !bucket.is_known) {
            invariants.extend(bucket.example.minimal.as_ref().and_then(invariant));
        }
        invariants
    }

    /// What is known about the original run of `cause`. Its fingerprint is known only if the command had a
    /// single run. Only an external program has a recording.
    fn first_run(&self, cause: &Cause) -> FirstRun {
        let fingerprint = self.tally().single_run.as_ref().map(|(_, outcome)| outcome.fingerprint);
        FirstRun { fingerprint, recording: self.recording(cause) }
    }
}
