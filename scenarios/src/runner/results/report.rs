//! Builds the one `Report` from which all outputs are rendered.

use super::causes::Cause;
use super::failures::{self, ShrinkResult};
use super::run_identity::ShardSet;
use super::{ExtraResults, Results, State};
use crate::runner::campaign::monitor::Reason;
use crate::runner::campaign::tally::{Tally, TargetResults};
use crate::runner::seed_list::Shard;
use crate::support::names;
use groundhog_reports::{Exit, Failure, Part, Report, ScenarioFacts, Totals, count, counted, exit, first_of};

/// With fewer seeds, a missed coverage target may be chance.
const SEEDS_FOR_COVERAGE: u64 = 200;

/// The data that a `Report` borrows.
pub(super) struct ReportContents {
    pub scenarios: Vec<ScenarioFacts>,
    /// The phases other than the seeds, such as the regression cases.
    pub parts: Vec<Part>,
    pub failures: Vec<Failure>,
}

impl Results<'_> {
    /// The results of each scenario. Coverage targets apply only to unmodified scenarios.
    fn scenarios(&self, state: State<'_>) -> Vec<ScenarioFacts> {
        let scenario = |(index, target_results): (usize, &TargetResults)| {
            let target = &self.targets[index];
            let not_judged = [
                (!target.pristine, "targets not checked: the scenario differs from the catalogue"),
                (!self.bugs.is_empty(), "targets not checked: an injected bug is enabled"),
                (!matches!(state, State::Done), "targets not checked: the runs were stopped"),
                (
                    target_results.totals.seeds < SEEDS_FOR_COVERAGE,
                    "targets not checked: fewer than 200 seeds",
                ),
            ];
            let not_judged =
                not_judged.into_iter().find(|(applies, _)| *applies).map(|(_, why)| why.to_owned());
            let mut coverage = names::coverage_due(&target_results.totals.scenario);
            if !target_results.totals.swarm.is_empty() {
                for (point, due) in &mut coverage {
                    *due = names::swarm_target(point).unwrap_or(*due);
                }
            }
            let totals =
                Totals { may_rise_percent: target.may_rise_percent(), ..target_results.totals.clone() };
            ScenarioFacts { totals, coverage, not_judged }
        };
        let is_reported = |(index, target_results): &(usize, &TargetResults)| {
            target_results.totals.seeds > 0 || self.has_first_seed(*index)
        };
        self.tally().by_target.iter().enumerate().filter(is_reported).map(scenario).collect()
    }

    /// Whether the first seed of a target belongs to these shards. Always true outside a nightly run.
    fn has_first_seed(&self, target: usize) -> bool {
        let Some(ShardSet { shards, shard_count, .. }) = &self.shard_set else { return true };
        shards.iter().any(|number| Shard { number: *number, of: *shard_count }.has(target))
    }

    /// The ceilings that would have tolerated the deviations behind a cause. Its minimal case has fewer occurrences.
    fn sufficient_ceilings(&self, cause: &Cause, tally: &Tally) -> Vec<String> {
        let mut ceilings = Vec::new();
        // An exceeded ceiling belongs to no node. No ceiling would excuse any other violation.
        if cause.violation.node.is_some() {
            return ceilings;
        }
        for deviation in &self.targets[cause.target].protection().vocabulary().deviations {
            if let Some(used) = tally.by_target[cause.target].totals.deviations.get(deviation.id)
                && used.ceiling.is_some_and(|ceiling| used.most > ceiling)
                && deviation.invariants.contains(&cause.invariant)
            {
                ceilings.push(format!("deviations.{}={}", deviation.id, used.most));
            }
        }
        ceilings
    }

    /// Describes one cause, with its minimal case and its HTML report.
    pub(super) fn failure(&self, cause: &Cause, tally: &Tally, extra: &ExtraResults) -> Failure {
        let runs = tally.runs();
        let repeat = (self.repeat)(cause.target, cause.seed);
        // A failure caused by an injected bug is not a new finding.
        let is_new = self.bugs.is_empty() && self.minimal_case_invariant().is_none();
        let mut failure = failures::of_violation(&cause.violation, repeat);
        if let Some(details) = extra.diagnoses.get(&(cause.target, cause.seed, cause.invariant)) {
            failure.details.extend_from_slice(details);
        }
        let unshrunk = extra.explanations.get(&(cause.target, cause.seed, cause.invariant));
        if let Some(explanation) = unshrunk {
            failure = explanation.add_to(failure);
        }
        if let Some(minimal) = extra.minimal(cause) {
            failure = minimal.add_to(failure, is_new);
        }
        for ceiling in self.sufficient_ceilings(cause, tally) {
            failure = failure.detail("to accept", ceiling);
        }
        if runs > 1 {
            let seeds = format!("{} of {}; showing seed {}", count(cause.seeds), count(runs), cause.seed);
            failure = failure.detail("in seeds", seeds);
        }
        let page = extra.pages.get(&(cause.target, cause.seed));
        let see = page.map(|page| page.display().to_string());
        let explanation = unshrunk.or_else(|| extra.minimal(cause)?.explanation());
        Failure { see, ..failures::also_broke(failure, &cause.also, explanation) }
    }

    /// All failures of the command.
    fn failures(&self, scenarios: &[ScenarioFacts], state: State<'_>) -> Vec<Failure> {
        let (causes, tally, extra) = (self.causes(), self.tally(), self.extra());
        let (runs, by_target) = (tally.runs(), &tally.by_target);
        let mut failures = Vec::new();
        for cause in causes {
            if let Some(ShrinkResult::Flaky(flaky)) = extra.minimal(&cause) {
                failures.push(flaky.clone().repeat((self.repeat)(cause.target, cause.seed)));
            }
            failures.push(self.failure(&cause, &tally, &extra));
        }
        let is_stopped = matches!(state, State::Stopped(_));
        for (target, target_results) in by_target.iter().enumerate() {
            failures
                .extend(failures::of_target(target_results, is_stopped, &|seed| (self.repeat)(target, seed)));
        }
        failures.extend(scenarios.iter().flat_map(|scenario| failures::uncovered(scenario, &self.whole)));
        failures.extend(extra.failures.iter().cloned());
        failures.extend(extra.random.failures());
        let is_left = |(target, target_results): &(usize, &TargetResults)| {
            self.has_first_seed(*target)
                && target_results.totals.seeds == 0
                && target_results.failed.is_none()
        };
        let without = by_target.iter().enumerate().filter(is_left);
        let without: Vec<&str> =
            without.map(|(_, target_results)| target_results.totals.scenario.as_str()).collect();
        if runs > 0 && !without.is_empty() && matches!(state, State::Done) {
            let saw = format!("time ran out before any seed of {}; increase --for", first_of(&without, 3));
            failures.push(Failure::new(Exit::Incomplete, "seeds", saw).repeat(&self.whole));
        }
        // Print this last, because it explains the other incomplete results.
        if let State::Stopped(reason) = state {
            failures.push(self.stopped(reason, &tally));
        }
        if failures.is_empty() && !matches!(state, State::Running) {
            if runs == 0 {
                let saw = "no seed completed within the time limit";
                failures.push(Failure::new(Exit::NothingChecked, "seeds", saw).repeat(&self.whole));
            }
            failures.extend(
                by_target.iter().filter_map(|target_results| failures::unchecked(&target_results.totals)),
            );
        }
        failures
    }

    /// The failure that reports why all runs were stopped.
    pub(super) fn stopped(&self, reason: &Reason, tally: &Tally) -> Failure {
        let (what, saw) =
            reason.describe(&counted(tally.runs(), "run"), |target| self.targets[target].scenario_name());
        let repeat = match reason {
            Reason::RunTime { target, seed, .. } => (self.repeat)(*target, *seed),
            _ => self.whole.clone(),
        };
        Failure::new(Exit::Incomplete, what, saw).repeat(repeat)
    }

    pub(super) fn contents(&self, state: State<'_>) -> ReportContents {
        let scenarios = self.scenarios(state);
        let failures = self.failures(&scenarios, state);
        let extra = self.extra();
        let parts = extra.parts.iter().cloned().chain(extra.random.part()).collect();
        ReportContents { scenarios, parts, failures }
    }

    pub(super) fn report<'r>(&'r self, contents: &'r ReportContents) -> Report<'r> {
        let ReportContents { scenarios, parts, failures } = contents;
        let real = self.ran(&self.extra());
        let (exit, run, trace) = (exit(failures), None, None);
        Report { command: &self.whole, real, scenarios, parts, failures, exit, run, trace }
    }
}
