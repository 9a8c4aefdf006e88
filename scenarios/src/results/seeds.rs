//! The results of the phase that runs the targets' seeds. A target is a scenario or a fixed plan.

use super::causes::{self, Cause};
use super::run_identity::ShardSet;
use super::{State, unmatched};
use crate::input::targets::{Source, Target};
use crate::names;
use crate::runner::campaign::Repeat;
use crate::runner::campaign::tally::{Tally, TargetResults};
use crate::runner::failures;
use crate::runner::recording::Recording;
use crate::seed_list::Shard;
use groundhog_engine::bugs::Bug;
use groundhog_reports::format::first_of;
use groundhog_reports::{Exit, Failure, ScenarioFacts, Totals};
use groundhog_sim::plan::Plan;
use std::sync::{Arc, Mutex, MutexGuard};

/// With fewer seeds, a coverage point may miss its required count by chance.
const SEEDS_FOR_COVERAGE: u64 = 200;

/// The output calls the required counts of coverage points "targets".
const COVERAGE_NOT_JUDGED: &str = "targets not checked";

pub struct SeedResults<'a> {
    pub targets: &'a [Target],
    /// The enabled injected bugs.
    pub bugs: &'a [Bug],
    /// The command that runs one seed of one target again.
    pub repeat: Repeat<'a>,
    /// Take this lock before any other.
    pub tally: Mutex<Tally>,
}

impl SeedResults<'_> {
    pub fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().expect("the tally's holders do not panic")
    }

    /// The invariant that the target was shrunk for, if the only target is a minimal case.
    pub(super) fn minimal_case_invariant(&self) -> Option<&str> {
        let [Target { source: Source::Plan(plan), .. }] = self.targets else { return None };
        plan.shows.as_deref()
    }

    pub(super) fn causes(&self) -> Vec<Cause> {
        // These violations will be withdrawn, so they are not worth shrinking.
        if unmatched::is_unmatched(&self.tally()) {
            return Vec::new();
        }
        causes::group_by_cause(&self.tally().by_target, self.minimal_case_invariant())
    }

    /// The plan of a cause's reported run.
    pub(super) fn plan(&self, cause: &Cause) -> Plan {
        self.targets[cause.target].plan(cause.seed, self.bugs)
    }

    /// The recording of a cause's reported run, if it is of an external program and this process made it.
    pub(super) fn recording(&self, cause: &Cause) -> Option<Arc<Recording>> {
        self.tally().by_target[cause.target].first_violation(cause.invariant, cause.seed)
    }

    /// The results of each scenario that has run a seed, or whose first seed belongs to these shards.
    pub(super) fn scenarios(&self, shard_set: Option<&ShardSet>, state: State<'_>) -> Vec<ScenarioFacts> {
        let tally = self.tally();
        let mut scenarios = Vec::new();
        for (index, target_results) in tally.by_target.iter().enumerate() {
            if target_results.totals.seeds > 0 || has_first_seed(shard_set, index) {
                scenarios.push(self.scenario_facts(&self.targets[index], &target_results.totals, state));
            }
        }
        scenarios
    }

    /// The totals of one scenario with the required counts of its coverage points.
    fn scenario_facts(&self, target: &Target, totals: &Totals, state: State<'_>) -> ScenarioFacts {
        let why_not_judged = self.why_coverage_is_not_judged(target, totals, state);
        let mut coverage = names::coverage_due(&totals.scenario);
        if !totals.swarm.is_empty() {
            for (point, minimum) in &mut coverage {
                *minimum = names::swarm_minimum(point).unwrap_or(*minimum);
            }
        }
        let totals = Totals { may_rise_percent: target.may_rise_percent(), ..totals.clone() };
        ScenarioFacts {
            totals,
            coverage,
            not_judged: why_not_judged.map(|reason| format!("{COVERAGE_NOT_JUDGED}: {reason}")),
        }
    }

    /// The required counts of coverage points apply only to enough complete runs of an unmodified scenario.
    /// Returns the reason if they do not apply.
    fn why_coverage_is_not_judged(
        &self,
        target: &Target,
        totals: &Totals,
        state: State<'_>,
    ) -> Option<&'static str> {
        if !target.pristine {
            Some("the scenario differs from the catalogue")
        } else if !self.bugs.is_empty() {
            Some("an injected bug is enabled")
        } else if !matches!(state, State::Done) {
            Some("the runs were stopped")
        } else if totals.seeds < SEEDS_FOR_COVERAGE {
            Some("fewer than 200 seeds")
        } else if totals.seeds_with_own_limits() < SEEDS_FOR_COVERAGE {
            Some("fewer than 200 seeds had the scenario's own limits")
        } else {
            None
        }
    }

    /// The failures for a command that completed no seed, and for each scenario that delivered no message.
    pub(super) fn nothing_checked_failures(&self, repeat_all_command: &str) -> Vec<Failure> {
        let tally = self.tally();
        let mut failures = Vec::new();
        if tally.runs() == 0 {
            let description = "no seed completed within the time limit";
            failures
                .push(Failure::new(Exit::NothingChecked, "seeds", description).repeat(repeat_all_command));
        }
        for (target, TargetResults { totals, .. }) in self.targets.iter().zip(&tally.by_target) {
            // Small limits may rightly refuse every message. Only a shard can lack other seeds.
            if totals.fingerprints.keys().any(|seed| target.small_limits(*seed).is_empty()) {
                failures.extend(failures::nothing_checked_failure(totals));
            }
        }
        failures
    }

    /// The failure for a command that had time for some of its scenarios, but not for all.
    pub(super) fn not_started_failure(&self, shard_set: Option<&ShardSet>) -> Option<Failure> {
        let tally = self.tally();
        let mut not_started = Vec::new();
        for (target, results) in tally.by_target.iter().enumerate() {
            // A scenario whose run ended in an error did start.
            if has_first_seed(shard_set, target) && results.totals.seeds == 0 && results.failed.is_none() {
                not_started.push(results.totals.scenario.as_str());
            }
        }
        if tally.runs() == 0 || not_started.is_empty() {
            return None;
        }
        let names = first_of(&not_started, 3);
        let description = format!("time ran out before any seed of {names}; increase --for");
        Some(Failure::new(Exit::Incomplete, "seeds", description))
    }
}

/// Whether the first seed of the target at `index` belongs to these shards. A nightly run starts with one seed of each
/// target, so that seed's index in the work list is the target's. Always true outside a nightly run.
fn has_first_seed(shard_set: Option<&ShardSet>, index: usize) -> bool {
    let Some(ShardSet { shards, shard_count, .. }) = shard_set else { return true };
    shards.iter().any(|number| Shard { number: *number, count: *shard_count }.contains_index(index))
}
