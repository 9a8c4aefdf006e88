//! Decides the verdict of a sweep and prints its result.
//!
//! The sweep passes only if no run violates an invariant, and nothing left it incomplete.

use super::{Sweep, SweepState};
use crate::process::external::with_program;
use crate::process::invocation::{command, current_command_line, passed_options};
use crate::process::print::text;
use crate::results::exit::{WriteErrors, print_with_statistics};
use crate::runner::campaign::monitor::{OnForcedExit, Reason};
use crate::runner::diagnosis;
use groundhog_core::explore::sweep::SweepError;
use groundhog_core::explore::sweep::history::Example;
use groundhog_core::untested::Caller;
use groundhog_core::words::{count, counted};
use groundhog_reports::{Exit, Failure, exit};

impl Sweep<'_> {
    /// Writes the failing plans, prints the result and returns the verdict. `reason` is set if the sweep was
    /// stopped from outside, for example by an interrupt.
    ///
    /// Pass `None` as `shrink_with` to write the plans without shrinking them. Otherwise, its callback
    /// reports the partial results if shrinking ignores a request to stop and the process must exit.
    pub fn finish(&self, reason: Option<&Reason>, shrink_with: Option<OnForcedExit<'_>>) -> Exit {
        let state = self.state().clone();
        let mut write_errors = WriteErrors::default();
        let mut failures = self.report_findings(&state, shrink_with, &mut write_errors);
        failures.extend(self.incomplete_failures(&state, reason));
        if failures.is_empty() && self.plan.actions.is_empty() {
            let message = "the plan has no action, so no message is sent";
            failures.push(Failure::new(Exit::NothingChecked, self.target.scenario_name(), message));
        }
        write_errors.append_to(&mut failures);
        let exit = exit(&failures);
        let caller = if self.plan.is_fixed { Caller::SweepOfPlan } else { Caller::Sweep };
        // A passing sweep lists the attacks and faults that none of its runs exercised.
        let untested = if exit == Exit::Passed { state.tested.untested(caller) } else { Vec::new() };
        print_with_statistics(&failures, self.arguments.json, || {
            if self.arguments.json {
                let mut summary = self.statistics_json(&state, exit, &failures);
                if !untested.is_empty() {
                    summary["not_tested"] = serde_json::json!(untested);
                }
                text::json(&summary);
            } else {
                text::out(&self.statistics_text(&state, &exit.coloured(text::colour())));
                text::not_tested(&untested, /* is_verbose */ true);
            }
        })
    }

    /// The command that runs the swept plan itself.
    pub(super) fn run_command(&self) -> String {
        with_program(
            command(["run", &self.arguments.target])
                + &self.target.seed_option(self.plan.seed)
                + &passed_options(&["set", "bug", "swarm", "invariants"]),
        )
    }

    /// The failures for everything that left the sweep incomplete.
    fn incomplete_failures(&self, state: &SweepState, reason: Option<&Reason>) -> Vec<Failure> {
        let problems = self.problems(state);
        let run_command = self.run_command();
        let mut failures = Vec::new();
        let mut add_incomplete = |subject: &str, message: String, repeat: &str| {
            failures.push(Failure::new(Exit::Incomplete, subject, message).repeat(repeat));
        };
        let sweep_command = current_command_line();
        if let Some(aborted) = &problems.failed {
            add_incomplete(diagnosis::abort_subject(), describe_finding(aborted), &sweep_command);
        }
        if let Some(cut_short) = &problems.cut {
            add_incomplete("polls", describe_finding(cut_short), &sweep_command);
        }
        let sampled_crashes = state.sampled_crashes();
        if sampled_crashes > 0 && !self.arguments.allow_sampling {
            let max_images = count(self.settings.most_images as u64);
            let advice = "raise --most-images, or accept a sample with --allow-sampling";
            let message = format!(
                "{} crashes have more than {max_images} possible disk images; {advice}",
                count(sampled_crashes)
            );
            add_incomplete("images", message, &sweep_command);
        }
        match (&state.stopped, reason) {
            // The run of the unmodified plan did not reach its end.
            (Some(SweepError::Cut(cut)), _) => {
                add_incomplete("the plan itself", format!("the run was stopped early: {cut}"), &run_command);
            }
            (Some(stopped @ (SweepError::Run(_) | SweepError::NoNode(_))), _) => {
                add_incomplete(diagnosis::abort_subject(), stopped.to_string(), &run_command);
            }
            (Some(SweepError::Interrupted) | None, Some(reason)) if self.arguments.errors > 0 => {
                let done = counted(state.total_runs(), "run");
                let (subject, message) = reason.describe(&done, |_| self.target.scenario_name());
                add_incomplete(
                    subject,
                    format!("{message}; a sweep with errors cannot resume"),
                    &sweep_command,
                );
            }
            (Some(SweepError::Interrupted) | None, Some(reason)) => {
                let done =
                    format!("{} of {} points", count(state.finished_points), count(state.survey.points()));
                let (subject, message) = reason.describe(&done, |_| self.target.scenario_name());
                add_incomplete(subject, format!("{message}; repeat the command to resume"), &sweep_command);
            }
            (Some(SweepError::Interrupted) | None, None) => {}
        }
        if let Some(error) = &state.write_error {
            let message = format!("not written, so the sweep ended early: {error}");
            failures.push(Failure::new(Exit::Wrong, "journal", message).repeat(sweep_command));
        }
        failures
    }
}

/// Describes the first failure, its faults and the number of failing runs.
fn describe_finding(finding: &Example) -> String {
    format!("{} ({}; {})", finding.saw, finding.history, counted(finding.runs, "run"))
}
