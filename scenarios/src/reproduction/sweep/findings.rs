//! Turns the violations of a sweep into failures.
//!
//! One defect often violates several invariants, so the violations are grouped into *findings*. Each finding
//! is written as a plan, shrunk and explained.

use super::{Sweep, SweepState};
use crate::process::external::with_program;
use crate::process::invocation::{command, current_command_line};
use crate::results::exit::WriteErrors;
use crate::results::overlap;
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::diagnosis;
use crate::runner::explanation::{Explanation, describe_violation};
use crate::runner::failures::{ShrinkResult, add_other_violations};
use crate::runner::shrinking::shrink;
use crate::runner::simulate::{RunSettings, simulate};
use groundhog_core::explore::sweep::history::{Example, Findings};
use groundhog_core::words::counted;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Plan;

/// The maximum number of findings that one sweep shrinks.
const MAX_SHRUNK: usize = 5;

/// A group of violations that are reported as one failure.
struct Finding<'a> {
    /// The most severe invariant in the group.
    invariant: &'static str,
    other_invariants: Vec<&'static str>,
    /// Where `invariant` was first violated.
    location: Location<'a>,
}

/// Where a violation was found.
#[derive(Clone, Copy)]
enum Location<'a> {
    /// The swept plan fails without an added crash.
    Plan(&'a Violation),
    /// It fails with the faults that the sweep added.
    Point(&'a Example),
}

/// The plan that shows a finding, and the texts of its failure.
struct FailingPlan {
    plan: Plan,
    /// The description of the violation.
    message: String,
    /// The faults with which the sweep first found the violation.
    first_found: String,
    /// The command that repeats the violation.
    repeat: String,
}

impl Sweep<'_> {
    /// The failures of all findings.
    ///
    /// Shrinking needs a callback that reports the partial results if the shrinker hangs. Pass it as
    /// `shrink_with`, or pass `None` to leave the plans unshrunk.
    pub(super) fn report_findings(
        &self,
        state: &SweepState,
        shrink_with: Option<OnForcedExit<'_>>,
        write_errors: &mut WriteErrors,
    ) -> Vec<Failure> {
        // The most severe finding has the number 1. It goes last, because a list of failures ends with its
        // worst violation.
        let mut failures = Vec::new();
        let problems = self.problems(state);
        for (index, finding) in self.findings(state, &problems).iter().enumerate().rev() {
            failures.extend(self.report_finding(index + 1, finding, shrink_with, write_errors));
        }
        failures
    }

    /// The findings, most severe first. Points whose runs violate a common invariant are one finding.
    fn findings<'a>(&self, state: &'a SweepState, problems: &'a Findings) -> Vec<Finding<'a>> {
        let mut locations = Vec::new();
        for invariant in groundhog_core::protections::invariants().iter().map(|invariant| invariant.id) {
            let without_crash = state.survey.broken.iter().find(|violation| violation.invariant == invariant);
            if let Some(violation) = without_crash {
                locations.push((invariant, Location::Plan(violation)));
            }
            if let Some(point) = problems.broken.get(invariant) {
                locations.push((invariant, Location::Point(point)));
            }
        }
        // The tally does not record which invariants were violated together, so each point is run again.
        let violated_invariants = |(invariant, location): &(&'static str, Location<'_>)| {
            let violations = match location {
                Location::Plan(_) => state.survey.broken.clone(),
                Location::Point(_) if self.monitor.is_stopped() => Vec::new(),
                Location::Point(point) => {
                    let outcome = simulate(&self.plan_with_faults(point), &self.run_settings());
                    outcome.map(|outcome| outcome.violations).unwrap_or_default()
                }
            };
            // Always include the known invariant, in case the run was skipped or stopped.
            violations.iter().map(|violation| violation.invariant).chain([*invariant]).collect()
        };
        // A group keeps the order of the invariants, so its first one is the most severe.
        let finding = |group: Vec<(&'static str, Location<'a>)>| {
            let (invariant, location) = group[0];
            let mut other_invariants: Vec<_> =
                group.iter().map(|(other, _)| *other).filter(|other| *other != invariant).collect();
            other_invariants.dedup();
            Finding { invariant, other_invariants, location }
        };
        overlap::groups(locations, violated_invariants).into_iter().map(finding).collect()
    }

    /// The swept plan with the faults of a failing run.
    fn plan_with_faults(&self, point: &Example) -> Plan {
        point.history.added_to(&self.plan)
    }

    fn run_settings(&self) -> RunSettings {
        RunSettings { invariants: self.arguments.invariants, ..RunSettings::stopped_by(&self.monitor.stop) }
    }

    /// Writes and reports the plan of a finding. `number` starts at 1. It is shrunk only if `shrink_with` is
    /// set.
    fn report_finding(
        &self,
        number: usize,
        finding: &Finding<'_>,
        shrink_with: Option<OnForcedExit<'_>>,
        write_errors: &mut WriteErrors,
    ) -> Vec<Failure> {
        let Finding { invariant, other_invariants, .. } = finding;
        let folder = self.folder.path();
        let FailingPlan { plan, message, first_found, repeat } =
            self.save_failing_plan(number, finding, write_errors);
        let mut failure = Failure::new(Exit::Broken, *invariant, message).repeat(&repeat);

        let budget = self.arguments.jobs.budget();
        let shrink_result = match shrink_with {
            Some(on_forced_exit) if number <= MAX_SHRUNK => {
                let result = shrink(&plan, invariant, /* fingerprint */ None, &budget, on_forced_exit);
                Some(ShrinkResult::of(result, folder))
            }
            _ => None,
        };

        // A minimal case comes with its explanation. Without one, explain the original plan.
        let mut unshrunk_explanation = None;
        if !self.monitor.is_stopped() {
            if !matches!(shrink_result, Some(ShrinkResult::Case { .. })) {
                unshrunk_explanation = Explanation::best_effort(&plan, invariant, &self.run_settings());
                if let Some(explanation) = &mut unshrunk_explanation {
                    explanation.test_cause(invariant, &self.run_settings());
                    explanation.test_other_messages(&plan, &self.run_settings());
                }
            }
            let explanation = unshrunk_explanation.as_ref().or_else(|| shrink_result.as_ref()?.explanation());
            let known_diagnosis = explanation.and_then(Explanation::diagnosis);
            failure.details = diagnosis::details(&plan, invariant, known_diagnosis, Some(folder));
        }
        if let Some(explanation) = &unshrunk_explanation {
            failure = explanation.add_to(failure);
        }
        if let Some(shrink_result) = &shrink_result {
            // A failure without an injected bug is a real one, so the report suggests adding it to the
            // corpus.
            let is_new_bug = self.plan.bugs.is_empty();
            failure = shrink_result.add_to(failure, is_new_bug);
        }
        let explanation = unshrunk_explanation.as_ref().or_else(|| shrink_result.as_ref()?.explanation());
        let failure =
            add_other_violations(failure.detail("first found", first_found), other_invariants, explanation);
        match shrink_result {
            // The plan did not fail again, which is a failure of its own.
            Some(ShrinkResult::Flaky(nondeterminism)) => vec![nondeterminism.repeat(repeat), failure],
            _ => vec![failure],
        }
    }

    /// The plan that shows a finding. If the sweep added crashes to it, it is written to the output folder.
    fn save_failing_plan(
        &self,
        number: usize,
        finding: &Finding<'_>,
        write_errors: &mut WriteErrors,
    ) -> FailingPlan {
        let point = match finding.location {
            Location::Point(point) => point,
            Location::Plan(violation) => {
                return FailingPlan {
                    plan: self.plan.clone(),
                    message: describe_violation(violation),
                    first_found: "without an added crash".to_owned(),
                    repeat: self.run_command(),
                };
            }
        };
        let plan = Plan { shows: Some(finding.invariant.to_owned()), ..self.plan_with_faults(point) };
        let written = write_files(self.folder.path(), &[(format!("sweep-{number}.json"), plan.to_json())]);
        let repeat = match write_errors.record(written) {
            Some(paths) => with_program(command(["replay", &paths[0].display().to_string()])),
            None => current_command_line(),
        };
        let first_found = format!("{}; {}", point.history, counted(point.runs, "run"));
        FailingPlan { plan, message: point.saw.clone(), first_found, repeat }
    }
}
