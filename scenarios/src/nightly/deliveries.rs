//! The phase of a nightly run that compares new seeds and random scripts with the older build.
//!
//! Its runs are checked and counted like those of the later phases, which continue after them.

use super::jobs::Queue;
use super::phases::Worker;
use crate::nightly::random_runs::NightlyPhase;
use crate::process::clock::Instant;
use crate::process::external;
use crate::process::print::progress::Progress;
use crate::random_settings::allows_scripts;
use crate::runner::campaign::signals;
use crate::runner::deliveries::Comparer;
use crate::runner::shrinking::Budget;
use groundhog_sim::protections::RANDOM_CALLS;
use std::time::Duration;

/// With `--seeds` there is no time to divide. One more run for every four then takes a fifth of the total.
const COMPARED_ONE_IN: u64 = 4;

impl Worker<'_> {
    /// `None` without an older build, and for an external program, which is the same in both builds.
    fn comparer(&self, one_in: u64) -> Option<Comparer<'_>> {
        let older = self.results.violations.older.as_ref()?;
        let comparer =
            Comparer { older, tally: &self.results.deliveries, first_seed: self.spec.first_seed, one_in };
        (!external::is_active()).then_some(comparer)
    }

    /// A run with `--seeds` compares a fixed sample of the other phases' runs, instead of having this phase.
    pub fn comparer_of_other_phases(&self) -> Option<Comparer<'_>> {
        self.spec.seeds.and(self.comparer(COMPARED_ONE_IN))
    }

    pub fn has_comparison_phase(&self) -> bool {
        self.spec.seeds.is_none() && self.comparer(1).is_some()
    }

    /// Most of the time goes to scripts, which are cheaper than seeds and differ more from the baselines.
    pub fn compare_deliveries(&self, time: Duration) {
        let began = Instant::now();
        let deadline = began + time;
        let comparer = self.comparer(1);
        let has_scripts = self.arguments.random_runs.map_or(allows_scripts(), |runs| runs > 0);
        let seeds_end = began + if has_scripts { time / 5 } else { time * 3 / 4 };
        self.compare_new_seeds(seeds_end, comparer);

        // Leave some time to shrink the last finding.
        let scripts_end = deadline - time / 10;
        // `--random-runs` fixes the runs, so this phase then takes the first of those.
        let adds_scripts = self.arguments.random_runs.is_none();
        loop {
            self.shrink_plans_that_deliver_less(deadline);
            if !has_scripts || Instant::now() >= scripts_end || self.monitor.is_stopped() {
                return;
            }
            let phase = self.random_phase(scripts_end);
            NightlyPhase { comparer, adds_scripts, ends_at_finding: true, ..phase }
                .run(self.results, self.monitor);
            if !self.results.delivery_tally().has_unshrunk_finding() {
                return;
            }
        }
    }

    /// Runs the scenarios of random calls, and compares each seed if there is an older build.
    pub fn make_random_calls(&self, time: Duration) {
        let deadline = Instant::now() + time;
        let targets = &self.results.seeds.targets;
        let with_calls = (0..targets.len()).filter(|index| targets[*index].protection().id() == RANDOM_CALLS);
        let queue = Queue::new(self, std::iter::empty()).with_later_seeds_of(self, with_calls);
        // Leave some time to shrink the findings.
        self.run_jobs(
            queue,
            deadline - time / 10,
            &Progress::new(/* total */ None, "random calls"),
            self.comparer(1),
        );
        self.shrink_plans_that_deliver_less(deadline);
    }

    fn compare_new_seeds(&self, deadline: Instant, comparer: Option<Comparer<'_>>) {
        let queue = Queue::new(self, std::iter::empty()).with_later_seeds(self);
        self.run_jobs(queue, deadline, &Progress::new(/* total */ None, "compared seeds"), comparer);
    }

    /// Shrinks each new finding in at most half of the time until `deadline`.
    pub fn shrink_plans_that_deliver_less(&self, deadline: Instant) {
        let Some(older) = &self.results.violations.older else { return };
        let budget = self.arguments.jobs.budget();
        let on_forced_exit = || self.results.finish_early(self.monitor);
        let tally = self.results.delivery_tally().clone();
        for (file, finding) in tally.findings().filter(|(_, finding)| !finding.is_final) {
            if signals::is_interrupted() || self.monitor.is_stopped() {
                return;
            }
            let available_time = deadline.saturating_duration_since(Instant::now()) / 2;
            let budget = Budget { time: budget.time.min(available_time), ..budget };
            let shrunk = finding.clone().shrunk(older, &budget, &on_forced_exit);
            self.results.delivery_tally().add_worse(file.clone(), /* plans */ 0, shrunk);
            self.results.save_progress();
        }
    }
}
