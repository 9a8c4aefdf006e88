//! Builds the one `Report` from which all outputs are rendered.

use super::description::Describer;
use super::unfinished::is_skipped_work;
use super::{Results, State, history};
use crate::process::invocation::quote;
use crate::process::print::text;
use crate::results::slowdowns::SLOWDOWN;
use crate::runner::campaign::monitor::Reason;
use crate::runner::campaign::tally::Tally;
use crate::runner::failures::{self, ShrinkResult};
use groundhog_core::words::counted;
use groundhog_reports::requirement::{RequirementResult, Standing};
use groundhog_reports::{Exit, Failure, Part, Report, ScenarioFacts, exit};

/// The data that a `Report` borrows.
pub(super) struct ReportContents {
    pub scenarios: Vec<ScenarioFacts>,
    /// The phases other than the seeds, such as the regression cases.
    pub parts: Vec<Part>,
    pub failures: Vec<Failure>,
    /// The failures that the older build has too.
    pub known: Vec<Failure>,
    pub requirements: Vec<RequirementResult>,
}

impl Results<'_> {
    /// All failures of the command: violations, runs that did not finish, missed coverage, the failures of
    /// the other phases, and work that was not done.
    pub(super) fn all_failures(&self, scenarios: &[ScenarioFacts], state: State<'_>) -> Vec<Failure> {
        let causes = self.seeds.causes();
        let requirements = self.scenario_requirements();
        let mut failures = requirements.failures(Standing::Invalid);
        let with_accept_hint =
            |failure: Failure| self.with_accept_hint(failure.clone(), [failure.what.as_str()]);
        failures.extend(requirements.failures(Standing::Missed).into_iter().map(with_accept_hint));
        failures.extend(requirements.failures(Standing::NotJudged));
        for cause in &causes {
            // A run that did not repeat when it was shrunk is also reported as nondeterministic.
            if let Some(ShrinkResult::Flaky(flaky)) = self.violations.examined().minimal(cause) {
                failures.push(flaky.clone().repeat((self.seeds.repeat)(cause.target, cause.seed)));
            }
        }
        failures.extend(Describer::new(self).new_failures(&causes));
        let is_stopped = matches!(state, State::Stopped(_));
        for (target, target_results) in self.tally().by_target.iter().enumerate() {
            let repeat_seed = |seed: u64| (self.seeds.repeat)(target, seed);
            failures.extend(failures::target_failures(target_results, is_stopped, &repeat_seed));
        }
        for scenario in scenarios {
            failures.extend(failures::coverage_failures(scenario, &self.repeat_all_command));
        }
        failures.extend(self.phases().failures.iter().cloned());
        failures.extend(self.delivery_failures(/* are_accepted */ false).into_iter().map(with_accept_hint));
        failures.extend(self.random().failures_other_than_violations());
        if matches!(state, State::Done) {
            let not_started = self.seeds.not_started_failure(self.shard_set.as_ref());
            failures.extend(not_started.map(|failure| failure.repeat(&self.repeat_all_command)));
        }
        // These only explain why something is no pass.
        if matches!(state, State::Done) && !exit(&failures).is_failed() {
            let mut doubts = Vec::from_iter(self.delivery_tally().unchecked_failure());
            for scenario in scenarios {
                let failure = |doubt| Failure::new(Exit::Incomplete, &scenario.totals.scenario, doubt);
                doubts.extend(scenario.doubts().into_iter().map(failure));
            }
            failures.extend(doubts.into_iter().map(|failure| failure.repeat(&self.repeat_all_command)));
        }
        // Print this last, because it explains the other incomplete results.
        if let State::Stopped(reason) = state {
            failures.push(self.stopped_failure(reason, &self.tally()));
        }
        if let Some(command) = &self.resume_command {
            for failure in
                failures.iter_mut().filter(|failure| is_skipped_work(failure, &self.phases().backlog))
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
            return self.seeds.nothing_checked_failures(&self.repeat_all_command);
        }
        failures
    }

    fn accepted(&self) -> impl Iterator<Item = &str> {
        self.shard_set.iter().flat_map(|shard_set| &shard_set.spec.accepted).map(|name| name.trim())
    }

    fn delivery_failures(&self, are_accepted: bool) -> Vec<Failure> {
        let Some(out) = &self.folders.out else { return Vec::new() };
        let mut failures = self.delivery_tally().failures(out.path());
        failures.retain(|failure| self.accepted().any(|name| name == failure.what) == are_accepted);
        failures
    }

    /// Says how to make `failure` known, if there was an older build. It consists of the failures with these `names`.
    pub(super) fn with_accept_hint<'n>(
        &self,
        failure: Failure,
        names: impl IntoIterator<Item = &'n str>,
    ) -> Failure {
        if self.delivery_tally().builds.is_empty() {
            return failure;
        }
        let mut names = Vec::from_iter(names);
        // The same change often moves the metrics of a baseline, which would fail that night too.
        if self.phases().failures.iter().any(|other| other.what == SLOWDOWN) {
            names.push(SLOWDOWN);
        }
        let names = quote(&names.join(";"));
        let scope = "all failures with these names. If that run passes, later runs compare with its build and scenarios, so any \
            failure that it overlooked becomes known too. For a recipe, put the names in ACCEPT";
        failure
            .detail(Failure::IF_INTENDED, format!("run one night with --accept {names}"))
            .detail("which accepts", scope)
    }

    pub(super) fn note_unused_acceptances(&self, known: &[Failure]) {
        let buckets = self.violations.failing_runs().buckets.clone();
        for name in self.accepted() {
            if known.iter().all(|failure| failure.what != name)
                && buckets.iter().all(|bucket| !bucket.violated.contains_key(name))
            {
                text::err(format_args!("note: --accept {} matches no failure of this run\n", quote(name)));
            }
        }
    }

    /// The failure that reports why all runs were stopped.
    pub(super) fn stopped_failure(&self, reason: &Reason, tally: &Tally) -> Failure {
        let (subject, description) = reason
            .describe(&counted(tally.runs(), "run"), |target| self.seeds.targets[target].scenario_name());
        let repeat = match reason {
            Reason::RunTime { target, seed, .. } => (self.seeds.repeat)(*target, *seed),
            Reason::Interrupted => self.resume_command.as_ref().unwrap_or(&self.repeat_all_command).clone(),
            _ => self.repeat_all_command.clone(),
        };
        let mut failure = Failure::new(Exit::Incomplete, subject, description).repeat(repeat);
        // One of these may be why a job has run out of time.
        if *reason == Reason::Interrupted && !tally.unfinished.is_empty() {
            let describe = |&(target, seed): &(usize, u64)| {
                format!("seed {seed}: {}", (self.seeds.repeat)(target, seed))
            };
            failure = failure
                .detail(Failure::RUNNING, Vec::from_iter(tally.unfinished.iter().map(describe)).join("\n"));
        }
        failure
    }

    pub(super) fn contents(&self, state: State<'_>) -> ReportContents {
        let scenarios = self.seeds.scenarios(self.shard_set.as_ref(), state);
        let failures = self.all_failures(&scenarios, state);
        let requirements = self.scenario_requirements();
        let mut parts = self.phases().parts.clone();
        parts.extend(self.random().part());
        let has_new_shortfall = !self.delivery_failures(/* are_accepted */ false).is_empty();
        let verdict = if has_new_shortfall { Exit::Slow } else { Exit::Passed };
        parts.extend(self.delivery_tally().part().map(|part| Part { verdict, ..part }));
        parts.extend(requirements.part());
        let mut known = self.violations.known_failures();
        known.extend(requirements.failures(Standing::Known));
        known.extend(self.delivery_failures(/* are_accepted */ true));
        known.extend(self.phases().known.clone());
        let mut contents =
            ReportContents { scenarios, parts, failures, known, requirements: self.requirement_results() };
        history::add_commits(self, &mut contents);
        contents
    }

    pub(super) fn requirement_results(&self) -> Vec<RequirementResult> {
        let mut rows = self.required.get().cloned().unwrap_or_default();
        rows.extend(self.scenario_requirements().table());
        rows
    }

    pub(super) fn report<'r>(&'r self, contents: &'r ReportContents) -> Report<'r> {
        let ReportContents { scenarios, parts, failures, .. } = contents;
        let real_time = self.timing.times().run_time();
        Report {
            command: &self.repeat_all_command,
            real: real_time,
            scenarios,
            parts,
            failures,
            exit: exit(failures),
            known: &contents.known,
            requirements: &contents.requirements,
            ..Report::default()
        }
    }
}
