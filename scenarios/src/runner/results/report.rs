//! Builds the one `Report` from which all outputs are rendered.
//!
//! A *target* here is always a [`Target`]: a scenario or a fixed plan.

use super::causes::Cause;
use super::failures::{self, ShrinkResult};
use super::run_identity::ShardSet;
use super::unfinished::is_skipped_work;
use super::{OtherResults, Results, State};
use crate::input::targets::Target;
use crate::names;
use crate::runner::campaign::monitor::Reason;
use crate::runner::campaign::required::Standing;
use crate::runner::campaign::tally::{Tally, TargetResults};
use crate::runner::explanation::mechanism;
use crate::runner::seed_list::Shard;
use crate::runner::simulate::Invariants;
use crate::runner::triage::FailingRuns;
use groundhog_reports::{Exit, Failure, Part, Report, ScenarioFacts, Totals, count, counted, exit, first_of};

/// With fewer seeds, a coverage point may miss its required count by chance.
const SEEDS_FOR_COVERAGE: u64 = 200;

/// The output calls the required counts of coverage points "targets".
const COVERAGE_NOT_JUDGED: &str = "targets not checked";

/// The data that a `Report` borrows.
pub(super) struct ReportContents {
    pub scenarios: Vec<ScenarioFacts>,
    /// The phases other than the seeds, such as the regression cases.
    pub parts: Vec<Part>,
    pub failures: Vec<Failure>,
    /// The failures that the older build has too.
    pub known: Vec<Failure>,
}

impl Results<'_> {
    /// The results of each scenario that has run a seed, or whose first seed belongs to these shards.
    fn scenarios(&self, state: State<'_>) -> Vec<ScenarioFacts> {
        let tally = self.tally();
        let mut scenarios = Vec::new();
        for (index, target_results) in tally.by_target.iter().enumerate() {
            if target_results.totals.seeds > 0 || self.has_first_seed(index) {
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

    /// Whether the first seed of the target at `index` belongs to these shards. A nightly run starts with one seed of each
    /// target, so that seed's index in the work list is the target's. Always true outside a nightly run.
    fn has_first_seed(&self, index: usize) -> bool {
        let Some(ShardSet { shards, shard_count, .. }) = &self.shard_set else { return true };
        shards.iter().any(|number| Shard { number: *number, count: *shard_count }.contains_index(index))
    }

    /// The `deviations.NAME=N` settings under which the runs of a cause would pass. The counts come from the
    /// original runs, because the minimal case has fewer occurrences.
    fn sufficient_ceilings(&self, cause: &Cause, tally: &Tally) -> Vec<String> {
        let mut ceilings = Vec::new();
        // A ceiling applies to the whole run, so exceeding it is reported as a violation without a node.
        // A violation that names a node is of another kind, and raising a ceiling would not remove it.
        if cause.violation.node.is_some() {
            return ceilings;
        }
        for deviation in &self.targets[cause.target].protection().vocabulary().deviations {
            if let Some(occurrences) = tally.by_target[cause.target].totals.deviations.get(deviation.id)
                && occurrences.ceiling.is_some_and(|ceiling| occurrences.most > ceiling)
                && deviation.invariants.contains(&cause.invariant)
            {
                ceilings.push(format!("deviations.{}={}", deviation.id, occurrences.most));
            }
        }
        ceilings
    }

    /// Describes one cause, with its minimal case and its HTML report.
    pub(super) fn failure(
        &self,
        cause: &Cause,
        tally: &Tally,
        other_results: &OtherResults,
        failing_runs: &FailingRuns,
    ) -> Failure {
        let runs = tally.runs();
        let repeat = (self.repeat)(cause.target, cause.seed);
        // Only a new finding is suggested for the corpus. An injected bug or a replayed minimal case is not.
        let is_new = self.bugs.is_empty() && self.minimal_case_invariant().is_none();
        let mut failure = failures::violation_failure(&cause.violation, repeat);
        let violation_key = (cause.target, cause.seed, cause.invariant);
        if let Some(details) = other_results.diagnoses.get(&violation_key) {
            failure.details.extend_from_slice(details);
        }
        // The explanation is stored here if the violation has no minimal case, and otherwise with that case.
        let unshrunk_explanation = other_results.explanations.get(&violation_key);
        if let Some(explanation) = unshrunk_explanation {
            failure = explanation.add_to(failure);
        }
        if let Some(minimal) = other_results.minimal(cause) {
            failure = minimal.add_to(failure, is_new);
        }
        for ceiling in self.sufficient_ceilings(cause, tally) {
            failure = failure.detail("to accept", ceiling);
        }
        let were_outcomes_checked = self.summary_options.invariants == Invariants::All
            && tally.by_target[cause.target].totals.cuts.is_empty();
        if were_outcomes_checked
            && !failing_runs.beyond_mechanism.contains(cause.invariant)
            && mechanism::are_all(cause.invariants())
        {
            failure = mechanism::add_note(failure);
        }
        if runs > 1 {
            let mut seeds = format!("{} of {}", count(cause.violating_runs), count(runs));
            if cause.failing_runs > cause.violating_runs {
                let others = count(cause.failing_runs - cause.violating_runs);
                seeds += &format!(", and {others} more violated only related invariants");
            }
            seeds += &format!("; showing seed {}", cause.seed);
            if cause.failing_runs > 1 {
                seeds += ". Only that one was examined, so the others may have other causes";
            }
            failure = failure.detail("in seeds", seeds);
        }
        let report_path = other_results.report_paths.get(&(cause.target, cause.seed));
        let report_path = report_path.map(|path| path.display().to_string());
        let explanation = unshrunk_explanation.or_else(|| other_results.minimal(cause)?.explanation());
        let failure = failures::add_other_violations(failure, &cause.other_invariants, explanation);
        Failure { see: report_path, ..failure }
    }

    /// All failures of the command: violations, runs that did not finish, missed coverage, the failures of
    /// the other phases, and work that was not done.
    pub(super) fn all_failures(&self, scenarios: &[ScenarioFacts], state: State<'_>) -> Vec<Failure> {
        let causes = self.causes();
        let mut failures = self.requirement_failures(Standing::Invalid);
        failures.extend(self.requirement_failures(Standing::Missed));
        let tally = self.tally();
        let other_results = self.other_results();
        for cause in &causes {
            // A run that did not repeat when it was shrunk is also reported as nondeterministic.
            if let Some(ShrinkResult::Flaky(flaky)) = other_results.minimal(cause) {
                failures.push(flaky.clone().repeat((self.repeat)(cause.target, cause.seed)));
            }
        }
        failures.extend(self.new_failures(&causes, &tally, &other_results));
        let is_stopped = matches!(state, State::Stopped(_));
        for (target, target_results) in tally.by_target.iter().enumerate() {
            let repeat_seed = |seed: u64| (self.repeat)(target, seed);
            failures.extend(failures::target_failures(target_results, is_stopped, &repeat_seed));
        }
        for scenario in scenarios {
            failures.extend(failures::coverage_failures(scenario, &self.repeat_all_command));
        }
        failures.extend(other_results.failures.iter().cloned());
        failures.extend(self.delivery_failures());
        failures.extend(other_results.random.failures_other_than_violations());
        if matches!(state, State::Done) {
            failures.extend(self.not_started_failure(&tally));
        }
        // Print this last, because it explains the other incomplete results.
        if let State::Stopped(reason) = state {
            failures.push(self.stopped_failure(reason, &tally));
        }
        if let Some(command) = &self.resume_command {
            for failure in
                failures.iter_mut().filter(|failure| is_skipped_work(failure, &other_results.backlog))
            {
                failure.repeat = Some(command.clone());
            }
        }
        // Violations come first, whichever phase found them.
        failures.sort_by_key(|failure| failure.exit < Exit::Broken);
        failures::withhold_baseline_updates(&mut failures);
        // A command that found no failure passes only if it has checked something.
        let has_ended = !matches!(state, State::Running);
        if failures.is_empty() && has_ended {
            return self.nothing_checked_failures(&tally);
        }
        failures
    }

    /// The failures for a command that completed no seed, and for each scenario that delivered no message.
    fn nothing_checked_failures(&self, tally: &Tally) -> Vec<Failure> {
        let mut failures = Vec::new();
        if tally.runs() == 0 {
            let description = "no seed completed within the time limit";
            failures.push(
                Failure::new(Exit::NothingChecked, "seeds", description).repeat(&self.repeat_all_command),
            );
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
    fn not_started_failure(&self, tally: &Tally) -> Option<Failure> {
        let not_started = self.scenarios_not_started(tally);
        if tally.runs() == 0 || not_started.is_empty() {
            return None;
        }
        let names = first_of(&not_started, 3);
        let description = format!("time ran out before any seed of {names}; increase --for");
        Some(Failure::new(Exit::Incomplete, "seeds", description).repeat(&self.repeat_all_command))
    }

    /// The names of the scenarios whose first seed belongs to these shards but did not run.
    /// A scenario whose run ended in an error did start, so it is not listed.
    fn scenarios_not_started<'t>(&self, tally: &'t Tally) -> Vec<&'t str> {
        let mut names = Vec::new();
        for (target, results) in tally.by_target.iter().enumerate() {
            let ended_in_error = results.failed.is_some();
            if self.has_first_seed(target) && results.totals.seeds == 0 && !ended_in_error {
                names.push(results.totals.scenario.as_str());
            }
        }
        names
    }

    /// The failure that reports why all runs were stopped.
    pub(super) fn stopped_failure(&self, reason: &Reason, tally: &Tally) -> Failure {
        let (subject, description) =
            reason.describe(&counted(tally.runs(), "run"), |target| self.targets[target].scenario_name());
        let repeat = match reason {
            Reason::RunTime { target, seed, .. } => (self.repeat)(*target, *seed),
            Reason::Interrupted => self.resume_command.as_ref().unwrap_or(&self.repeat_all_command).clone(),
            _ => self.repeat_all_command.clone(),
        };
        Failure::new(Exit::Incomplete, subject, description).repeat(repeat)
    }

    pub(super) fn contents(&self, state: State<'_>) -> ReportContents {
        let scenarios = self.scenarios(state);
        let failures = self.all_failures(&scenarios, state);
        let other_results = self.other_results();
        let mut parts = other_results.parts.clone();
        parts.extend(other_results.random.part());
        drop(other_results);
        parts.extend(self.delivery_tally().part());
        parts.extend(self.requirements_part());
        let mut known = self.known_failures();
        known.extend(self.requirement_failures(Standing::Known));
        let mut contents = ReportContents { scenarios, parts, failures, known };
        self.add_commits(&mut contents);
        contents
    }

    pub(super) fn report<'r>(&'r self, contents: &'r ReportContents) -> Report<'r> {
        let ReportContents { scenarios, parts, failures, .. } = contents;
        let real_time = self.other_results().run_time();
        Report {
            command: &self.repeat_all_command,
            real: real_time,
            scenarios,
            parts,
            failures,
            exit: exit(failures),
            // Only the report of a single run has these two.
            run: None,
            trace: None,
        }
    }
}
