//! The comparison with an older build within the results of a nightly run.

use super::{Results, State};
use crate::process::clock::Instant;
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::campaign::signals;
use crate::runner::deliveries::{DeliveryTally, Finding};
use crate::runner::shrinking::Budget;
use groundhog_reports::{Failure, ReportError, write_files};
use std::path::Path;
use std::sync::MutexGuard;

impl Results<'_> {
    pub fn delivery_tally(&self) -> MutexGuard<'_, DeliveryTally> {
        self.deliveries.lock().expect("counting does not panic")
    }

    pub(super) fn delivery_failures(&self) -> Vec<Failure> {
        self.out.as_ref().map(|out| self.delivery_tally().failures(out.path())).unwrap_or_default()
    }

    pub(super) fn write_plans_that_deliver_less(&self, folder: &Path) -> Result<(), ReportError> {
        let as_file = |(file, finding): (&String, &Finding)| (file.clone(), finding.plan.clone());
        let files = Vec::from_iter(self.delivery_tally().findings().map(as_file));
        write_files(folder, &files).map(drop)
    }

    /// Shrinks each new finding in at most half of the time until `deadline`.
    pub fn shrink_plans_that_deliver_less(
        &self,
        deadline: Instant,
        budget: &Budget,
        on_forced_exit: OnForcedExit<'_>,
    ) {
        let Some(older) = &self.older else { return };
        let tally = self.delivery_tally().clone();
        for (file, finding) in tally.findings().filter(|(_, finding)| !finding.is_final) {
            if signals::is_interrupted() {
                return;
            }
            let available_time = deadline.saturating_duration_since(Instant::now()) / 2;
            let budget = Budget { time: budget.time.min(available_time), ..*budget };
            let shrunk = finding.clone().shrunk(older, &budget, on_forced_exit);
            self.delivery_tally().add_worse(file.clone(), /* plans */ 0, shrunk);
            // Save the progress. The final write reports any error.
            let _ = self.write(State::Running);
        }
    }
}
