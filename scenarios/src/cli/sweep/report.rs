//! Reports the results of a sweep.
//!
//! The sweep's tally has the first failing crash point of each invariant. They are grouped into [`Finding`]s,
//! and each finding is written as a plan, shrunk and explained. The statistics follow as text or JSON.
//!
//! The tally has one *level* for each depth of nested crashes. An *image* is a disk state that a crash can
//! leave, and a level's `beyond` counts the crashes with more images than `--most-images` allows.
//!
//! In the simulator's types, `broken` holds violations, `deaths` are crashes, and `saw` is a description of
//! what went wrong.
//!
//! The *survey* comes before the sweep. It runs the plan without added crashes and lists the crash points.
//! The *journal* is the file from which an interrupted sweep resumes.

use super::{Sweep, SweepState};
use crate::runner::campaign::monitor::{OnForcedExit, Reason};
use crate::runner::diagnosis;
use crate::runner::exit::{WriteErrors, print_with_statistics};
use crate::runner::explanation::{Explanation, describe_violation};
use crate::runner::results::failures::{ShrinkResult, add_other_violations};
use crate::runner::results::overlap;
use crate::runner::shrinking::shrink;
use crate::support::external::with_program;
use crate::support::invocation::{command, current_command_line, passed_options};
use crate::support::print::text;
use crate::support::simulate::{RunSettings, simulate};
use groundhog_reports::{Exit, Failure, count, counted, exit, labelled, real, write_files};
use groundhog_sim::explore::sweep::{SweepError, SweepFinding, struck};
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Plan;
use groundhog_sim::protection;
use groundhog_sim::tested::Caller;

/// The maximum number of findings that one sweep shrinks.
const MAX_SHRUNK: usize = 5;

/// The width of the label column, including its indent.
const LABEL_WIDTH: usize = 18;

/// One way to fail: the most severe invariant, its first failing point, and the other invariants.
struct Finding<'a> {
    invariant: &'static str,
    other_invariants: Vec<&'static str>,
    location: Location<'a>,
}

/// Where a violation was found.
#[derive(Clone, Copy)]
enum Location<'a> {
    /// The swept plan fails without an added crash.
    Plan(&'a Violation),
    /// It fails with the crashes of this point.
    Point(&'a SweepFinding),
}

impl Sweep<'_> {
    /// Writes the failing plans, prints the result and returns the verdict. `reason` is why the monitor
    /// stopped the sweep. The plans are shrunk only if `shrink_with` is set, which is the handler for a
    /// shrinker that hangs.
    pub fn finish(&self, reason: Option<&Reason>, shrink_with: Option<OnForcedExit<'_>>) -> Exit {
        let state = self.state().clone();
        let mut write_errors = WriteErrors::default();
        // Findings are numbered from the most severe one, but reported in reverse order, so that it comes
        // last.
        let mut failures = Vec::new();
        for (index, finding) in self.findings(&state).iter().enumerate().rev() {
            failures.extend(self.report_finding(index + 1, finding, shrink_with, &mut write_errors));
        }
        failures.extend(self.incomplete_failures(&state, reason));
        if failures.is_empty() && self.plan.actions.is_empty() {
            let message = "the plan has no action, so no message is sent";
            failures.push(Failure::new(Exit::NothingChecked, self.target.scenario_name(), message));
        }
        write_errors.append_to(&mut failures);
        let exit = exit(&failures);
        // A passing sweep lists the attacks and faults that none of its runs exercised.
        let untested = if exit == Exit::Passed { state.tested.untested(Caller::Sweep) } else { Vec::new() };
        print_with_statistics(&failures, self.arguments.json, || {
            if self.arguments.json {
                let mut summary = self.statistics_json(&state, exit, &failures);
                if !untested.is_empty() {
                    summary["not_tested"] = serde_json::json!(untested);
                }
                text::json(&summary);
            } else {
                text::out(&self.statistics_text(&state, &exit.coloured(text::colour())));
                text::not_tested(&untested);
            }
        })
    }

    /// The findings, most severe first. Points whose runs violate a common invariant are one finding.
    fn findings<'a>(&self, state: &'a SweepState) -> Vec<Finding<'a>> {
        let mut locations = Vec::new();
        for invariant in protection::invariants().iter().map(|invariant| invariant.id) {
            let without_crash = state.survey.broken.iter().find(|violation| violation.invariant == invariant);
            if let Some(violation) = without_crash {
                locations.push((invariant, Location::Plan(violation)));
            }
            if let Some(point) = state.tally.broken.get(invariant) {
                locations.push((invariant, Location::Point(point)));
            }
        }
        // The tally does not record which invariants were violated together, so each point is run again.
        let violated_invariants = |(invariant, location): &(&'static str, Location<'_>)| {
            let violations = match location {
                Location::Plan(_) => state.survey.broken.clone(),
                Location::Point(_) if self.monitor.is_stopped() => Vec::new(),
                Location::Point(point) => {
                    let outcome = simulate(&self.plan_with_crashes(point), &self.run_settings());
                    outcome.map(|outcome| outcome.violations).unwrap_or_default()
                }
            };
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

    /// The swept plan with the crashes of a failing point.
    fn plan_with_crashes(&self, point: &SweepFinding) -> Plan {
        // `struck` adds the crashes to the plan, and `with_downtime` applies `--down-us` to them.
        let crashing_plan = struck(&self.plan, &point.deaths);
        self.with_downtime(crashing_plan)
    }

    fn run_settings(&self) -> RunSettings {
        RunSettings { invariants: self.arguments.invariants, ..RunSettings::stopped_by(&self.monitor.stop) }
    }

    /// The command that runs the swept plan itself.
    fn run_command(&self) -> String {
        with_program(
            command(["run", &self.arguments.target])
                + &self.target.seed_option(self.plan.seed)
                + &passed_options(&["set", "bug", "swarm", "invariants"]),
        )
    }

    /// The failures for everything that left the sweep incomplete.
    fn incomplete_failures(&self, state: &SweepState, reason: Option<&Reason>) -> Vec<Failure> {
        let SweepState { survey, tally, .. } = state;
        let run_command = self.run_command();
        let mut failures = Vec::new();
        let mut add_incomplete = |subject: &str, message: String, repeat: &str| {
            failures.push(Failure::new(Exit::Incomplete, subject, message).repeat(repeat));
        };
        let sweep_command = current_command_line();
        // `failed` is a point whose run Groundhog itself could not complete as predicted. `cut` is one whose
        // run was stopped early, at its limit on task polls.
        if let Some(aborted) = &tally.failed {
            add_incomplete(diagnosis::abort_subject(), describe_point(aborted), &sweep_command);
        }
        if let Some(cut_short) = &tally.cut {
            add_incomplete("polls", describe_point(cut_short), &sweep_command);
        }
        let sampled_crashes: u64 = tally.levels.iter().map(|level| level.beyond).sum();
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
            (Some(SweepError::Cut(cut)), _) => {
                add_incomplete(
                    "the plan itself",
                    format!("the run was stopped early: {cut:?}"),
                    &run_command,
                );
            }
            (Some(stopped @ (SweepError::Run(_) | SweepError::NoNode(_))), _) => {
                add_incomplete(diagnosis::abort_subject(), stopped.to_string(), &run_command);
            }
            (Some(SweepError::Interrupted) | None, Some(reason)) => {
                let done = format!("{} of {} points", count(state.finished_points), count(survey.points()));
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

    /// Writes and reports the plan of a finding. `number` starts at 1. It is shrunk only if `shrink_with` is
    /// set.
    fn report_finding(
        &self,
        number: usize,
        finding: &Finding<'_>,
        shrink_with: Option<OnForcedExit<'_>>,
        write_errors: &mut WriteErrors,
    ) -> Vec<Failure> {
        let Finding { invariant, other_invariants, location } = finding;
        let folder = self.folder.path();
        let (plan, message, first_found, repeat) = match location {
            Location::Plan(violation) => {
                let first_found = "without an added crash".to_owned();
                (self.plan.clone(), describe_violation(violation), first_found, self.run_command())
            }
            Location::Point(point) => {
                // `shows` records the violated invariant in the plan's file.
                let plan = Plan { shows: Some((*invariant).to_owned()), ..self.plan_with_crashes(point) };
                let written = write_files(folder, &[(format!("sweep-{number}.json"), plan.to_json())]);
                let repeat = match write_errors.record(written) {
                    Some(paths) => with_program(command(["replay", &paths[0].display().to_string()])),
                    None => current_command_line(),
                };
                let first_found = format!("{}; {}", describe_crashes(point), counted(point.runs, "run"));
                (plan, point.saw.clone(), first_found, repeat)
            }
        };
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

    fn statistics_json(&self, state: &SweepState, exit: Exit, failures: &[Failure]) -> serde_json::Value {
        let ran_every_image = state.tally.levels.iter().all(|level| level.beyond == 0);
        let is_complete =
            ran_every_image && state.stopped.is_none() && state.finished_points == state.survey.points();
        serde_json::json!({
            "scenario": self.target.scenario_name(),
            "seed": self.plan.seed,
            "bugs": self.plan.bugs,
            // The old name of `bugs`.
            "flaws": self.plan.bugs,
            "complete": is_complete,
            "verdict": exit,
            "exit_code": exit.code(),
            "failures": failures,
            "points": { "done": state.finished_points, "of": state.survey.points(), "resumed": state.resumed_points },
            "nodes": state.survey.nodes,
            "depths": state.tally.levels,
            "runs": state.tally.runs(),
            "real_time_ms": u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX),
        })
    }

    fn statistics_text(&self, state: &SweepState, verdict: &str) -> String {
        let SweepState { survey, tally, .. } = state;
        let nodes: Vec<String> = self.settings.nodes.iter().map(|node| node.0.to_string()).collect();
        let of_nodes =
            if nodes.is_empty() { String::new() } else { format!(" of node {}", nodes.join(" and ")) };
        let done = count(state.finished_points);
        let total = count(survey.points());
        let seed = if self.target.as_scenario().is_some() {
            format!("   seed {}", self.plan.seed)
        } else {
            String::new()
        };
        let scenario = self.target.scenario_name();
        let is_sampled = tally.levels.iter().any(|level| level.beyond > 0);
        let sampled = if is_sampled { ", images sampled" } else { "" };
        let mut lines = format!(
            "{verdict}   {scenario}{seed}   {done} of {total} crash points{of_nodes} tried{sampled}\n"
        );
        let mut add_line =
            |label: &str, text: String| lines += &labelled(label, &text, LABEL_WIDTH, text::width());
        if !self.plan.bugs.is_empty() {
            add_line("injected bugs", self.plan.bugs.join(", "));
        }
        for node in &survey.nodes {
            // There is one crash point for each phase of a disk operation, and one for each step.
            let [operations, phases, steps] = [node.operations, node.at_operations, node.at_steps].map(count);
            let text = format!("operations {operations} in {phases} phases, steps {steps}");
            add_line(&format!("node {}", node.node.0), text);
        }
        // Each point is tried as a process crash and as a power failure.
        add_line("crashes", format!("process {done}, power {done}"));
        for (depth, level) in tally.levels.iter().enumerate() {
            let [points, images, runs] = [level.points, level.images, level.runs].map(count);
            let mut text = match depth {
                0 => format!("{images} distinct disk states, each run to the end of the plan"),
                _ => format!("depth {depth}: {points} points, {images} images, {runs} of them new and run"),
            };
            if level.beyond > 0 {
                text += &format!("; NOT complete for {} crashes", count(level.beyond));
            }
            // These recoveries outlasted the period with faults, after which no crash can be added.
            if level.late > 0 {
                text += &format!("; {} recoveries continued past quiescence", count(level.late));
            }
            add_line(if depth == 0 { "images" } else { "recovery" }, text);
        }
        let real_time = real(self.began.elapsed());
        let resumed = match state.resumed_points {
            0 => String::new(),
            resumed => format!(", {} points resumed from the journal", count(resumed)),
        };
        add_line("runs", format!("{} in total, in {real_time} of real time{resumed}", count(tally.runs())));
        lines
    }
}

/// Describes the crashes of the first failing point.
fn describe_crashes(point: &SweepFinding) -> String {
    let crashes: Vec<String> = point.deaths.iter().map(ToString::to_string).collect();
    crashes.join(", then ")
}

/// Describes the first failure, its crashes and the number of failing runs.
fn describe_point(point: &SweepFinding) -> String {
    format!("{} ({}; {})", point.saw, describe_crashes(point), counted(point.runs, "run"))
}
