//! The tally of the random-settings phase within the results of a nightly run, and its minimal cases.

use super::failures::ShrinkResult;
use super::{Results, State};
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::campaign::signals;
use crate::runner::random_settings::{RandomTally, plan_of_run};
use crate::runner::shrinking::{Budget, shrink};
use crate::support::Result;
use crate::support::print::text;
use groundhog_reports::{Failure, ReportError, write_files};
use std::path::Path;
use std::time::Instant;

/// The file that holds the tally and every failure.
const FILE: &str = "random-settings.json";

impl Results<'_> {
    /// Calls `access` with the tally, while holding its lock.
    pub fn with_random<T>(&self, access: impl FnOnce(&mut RandomTally) -> T) -> T {
        access(&mut self.other_results().random)
    }

    /// Shrinks the reported run of each violated invariant, unless that has been tried, until `deadline`.
    pub fn shrink_random_failures(
        &self,
        deadline: Instant,
        budget: &Budget,
        on_forced_exit: OnForcedExit<'_>,
    ) {
        for (seed, failure) in self.with_random(|tally| tally.unshrunk_violations()) {
            // Each may use half of the remaining time, so that later work gets some too.
            let available_time = deadline.saturating_duration_since(Instant::now()) / 2;
            if available_time.is_zero() || signals::is_interrupted() {
                return;
            }
            let budget = Budget { time: budget.time.min(available_time), ..*budget };
            let minimal = self
                .shrink_random_run(seed, &failure.what, &budget, on_forced_exit)
                .unwrap_or_else(|error| ShrinkResult::No(error.to_string()));
            let failure = with_minimal_case(failure, &minimal, /* is_new */ self.bugs.is_empty());
            self.with_random(|tally| tally.set_failure(seed, failure));
            // Save the progress. The final write reports any error.
            let _ = self.write(State::Running);
        }
    }

    fn shrink_random_run(
        &self,
        seed: u64,
        invariant: &str,
        budget: &Budget,
        on_forced_exit: OnForcedExit<'_>,
    ) -> Result<ShrinkResult> {
        let plan = plan_of_run(self.targets, self.bugs, seed)?;
        let folder = self.folder_with_prefix("random-", &plan)?;
        let shrunk = shrink(&plan, invariant, /* fingerprint */ None, budget, on_forced_exit)?;
        Ok(ShrinkResult::of(Ok(shrunk), &folder))
    }

    /// Writes the tally, if the phase ran.
    pub(super) fn write_random_settings_tally(&self, folder: &Path) -> Result<(), ReportError> {
        let json = self.with_random(|tally| if tally.runs > 0 { Some(text::as_json(tally)) } else { None });
        if let Some(json) = json {
            write_files(folder, &[(FILE.to_owned(), json)])?;
        }
        Ok(())
    }
}

/// Describes the minimal case instead of the original run, if there is one. The repeat command stays, because it
/// has the settings, and still works if the folder of a shard is moved.
fn with_minimal_case(original: Failure, minimal: &ShrinkResult, is_new: bool) -> Failure {
    let ShrinkResult::Case { path, .. } = minimal else { return minimal.add_to(original, is_new) };
    let mut unexplained = Failure::new(original.exit, original.what, original.saw);
    unexplained
        .details
        .extend(original.details.into_iter().filter(|(label, _)| *label == Failure::SCENARIO_FILE));
    let see = path.as_ref().map(|path| path.display().to_string());
    Failure { see, repeat: original.repeat, ..minimal.add_to(unexplained, is_new) }
}
