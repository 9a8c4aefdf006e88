//! Reports the results of a sweep.

use super::{Sweep, SweepState};
use crate::runner::campaign::monitor::{OnForcedExit, Reason};
use crate::runner::diagnosis;
use crate::runner::exit::{WriteErrors, print_with_statistics};
use crate::runner::explanation::{Explanation, saw};
use crate::runner::results::failures::{ShrinkResult, also_broke};
use crate::runner::results::overlap;
use crate::runner::shrinking::shrink;
use crate::support::external::with_program;
use crate::support::invocation::{command, given, this_call};
use crate::support::print::text;
use crate::support::simulate::{RunSettings, simulate};
use groundhog_reports::{Exit, Failure, count, counted, exit, labelled, real, write_files};
use groundhog_sim::explore::sweep::{Broken, SweepError, struck};
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Plan;
use groundhog_sim::protection;
use groundhog_sim::tested::Caller;
use std::path::PathBuf;

/// The maximum number of findings that one sweep shrinks.
const MAX_SHRUNK: usize = 5;

/// One way to fail: the most severe invariant, its first failing point, and the other invariants.
struct Finding<'k> {
    invariant: &'static str,
    also: Vec<&'static str>,
    location: Location<'k>,
}

#[derive(Clone, Copy)]
enum Location<'k> {
    /// The swept plan fails without an added crash.
    Plan(&'k Violation),
    Point(&'k Broken),
}

impl Sweep<'_> {
    /// Writes and reports failing plans. They are shrunk only if `on_forced_exit` is set.
    pub fn finish(&self, reason: Option<&Reason>, on_forced_exit: Option<OnForcedExit<'_>>) -> Exit {
        let state = self.state().clone();
        let mut write_errors = WriteErrors::default();
        // The most severe finding comes last.
        let findings = self.findings(&state);
        let findings = findings.iter().enumerate().rev();
        let points = findings
            .flat_map(|(index, finding)| {
                self.of_finding(index + 1, finding, on_forced_exit, &mut write_errors)
            })
            .collect();
        let mut failures = self.failures(&state, reason, points);
        if failures.is_empty() && self.plan.actions.is_empty() {
            let saw = "the plan has no action, so no message is sent";
            failures.push(Failure::new(Exit::NothingChecked, self.target.scenario_name(), saw));
        }
        write_errors.append_to(&mut failures);
        let exit = exit(&failures);
        let untested = if exit == Exit::Passed { state.tested.untested(Caller::Sweep) } else { Vec::new() };
        print_with_statistics(&failures, self.arguments.json, || {
            if self.arguments.json {
                let ran_every_image = state.tally.levels.iter().all(|level| level.beyond == 0);
                let is_complete =
                    ran_every_image && state.stopped.is_none() && state.points == state.survey.points();
                let mut summary = serde_json::json!({
                    "scenario": self.target.scenario_name(),
                    "seed": self.plan.seed,
                    "bugs": self.plan.bugs,
                    "flaws": self.plan.bugs,
                    "complete": is_complete,
                    "verdict": exit,
                    "exit_code": exit.code(),
                    "failures": failures,
                    "points": { "done": state.points, "of": state.survey.points(), "resumed": state.resumed },
                    "nodes": state.survey.nodes,
                    "depths": state.tally.levels,
                    "runs": state.tally.runs(),
                    "real_time_ms": u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX),
                });
                if !untested.is_empty() {
                    summary["not_tested"] = serde_json::json!(untested);
                }
                text::json(&summary);
            } else {
                text::out(&self.lines(&state, &exit.coloured(text::colour())));
                text::not_tested(&untested);
            }
        })
    }

    /// The findings, most severe first. Points whose runs violate a common invariant are one finding.
    fn findings<'k>(&self, state: &'k SweepState) -> Vec<Finding<'k>> {
        let mut locations = Vec::new();
        for invariant in protection::invariants().iter().map(|invariant| invariant.id) {
            let without_crash = state.survey.broken.iter().find(|violation| violation.invariant == invariant);
            locations.extend(without_crash.map(|violation| (invariant, Location::Plan(violation))));
            locations
                .extend(state.tally.broken.get(invariant).map(|broken| (invariant, Location::Point(broken))));
        }
        let violated = |(invariant, location): &(&'static str, Location<'_>)| {
            let violations = match location {
                Location::Plan(_) => state.survey.broken.clone(),
                Location::Point(_) if self.monitor.is_stopped() => Vec::new(),
                Location::Point(broken) => {
                    let outcome = simulate(&self.plan_of(broken), &self.run_settings());
                    outcome.map(|outcome| outcome.violations).unwrap_or_default()
                }
            };
            violations.iter().map(|violation| violation.invariant).chain([*invariant]).collect()
        };
        let finding = |group: Vec<(&'static str, Location<'k>)>| {
            let (invariant, location) = group[0];
            let mut also: Vec<_> =
                group.iter().map(|(other, _)| *other).filter(|other| *other != invariant).collect();
            also.dedup();
            Finding { invariant, also, location }
        };
        overlap::groups(locations, violated).into_iter().map(finding).collect()
    }

    /// The swept plan with the crashes of a failing point.
    fn plan_of(&self, broken: &Broken) -> Plan {
        self.with_downtime(struck(&self.plan, &broken.deaths))
    }

    fn run_settings(&self) -> RunSettings {
        RunSettings { invariants: self.arguments.invariants, ..RunSettings::stopped_by(&self.monitor.stop) }
    }

    /// The command that runs the swept plan itself.
    fn run_command(&self) -> String {
        with_program(
            command(["run", &self.arguments.target])
                + &self.target.seed_option(self.plan.seed)
                + &given(&["set", "bug", "swarm", "invariants"]),
        )
    }

    /// All failures of the sweep: the failing `points`, and anything that left it incomplete.
    fn failures(&self, state: &SweepState, reason: Option<&Reason>, points: Vec<Failure>) -> Vec<Failure> {
        let SweepState { survey, tally, .. } = state;
        let run = self.run_command();
        let mut failures = points;
        let mut incomplete = |what: &str, saw: String, repeat: &str| {
            failures.push(Failure::new(Exit::Incomplete, what, saw).repeat(repeat));
        };
        let again = this_call();
        for (what, broken) in [(diagnosis::abort_subject(), &tally.failed), ("polls", &tally.cut)] {
            broken.iter().for_each(|broken| incomplete(what, describe_first(broken), &again));
        }
        let beyond: u64 = tally.levels.iter().map(|level| level.beyond).sum();
        if beyond > 0 && !self.arguments.allow_sampling {
            let most = count(self.settings.most_images as u64);
            let advice = "raise --most-images, or accept a sample with --allow-sampling";
            let saw =
                format!("{} crashes have more than {most} possible disk images; {advice}", count(beyond));
            incomplete("images", saw, &again);
        }
        match (&state.stopped, reason) {
            (Some(SweepError::Cut(cut)), _) => {
                incomplete("the plan itself", format!("the run was stopped early: {cut:?}"), &run);
            }
            (Some(stopped @ (SweepError::Run(_) | SweepError::NoNode(_))), _) => {
                incomplete(diagnosis::abort_subject(), stopped.to_string(), &run);
            }
            (Some(SweepError::Interrupted) | None, Some(reason)) => {
                let done = format!("{} of {} points", count(state.points), count(survey.points()));
                let (what, saw) = reason.describe(&done, |_| self.target.scenario_name());
                incomplete(what, format!("{saw}; repeat the command to resume"), &again);
            }
            (Some(SweepError::Interrupted) | None, None) => {}
        }
        failures.extend(state.write_error.as_ref().map(|why| {
            let saw = format!("not written, so the sweep ended early: {why}");
            Failure::new(Exit::Wrong, "journal", saw).repeat(again)
        }));
        failures
    }

    /// Writes and reports the plan of a finding. `number` starts at 1. It is shrunk only if `on_forced_exit` is set.
    fn of_finding(
        &self,
        number: usize,
        finding: &Finding<'_>,
        on_forced_exit: Option<OnForcedExit<'_>>,
        write_errors: &mut WriteErrors,
    ) -> Vec<Failure> {
        let Finding { invariant, also, location } = finding;
        let folder = self.folder.path();
        let (plan, saw, found, repeat) = match location {
            Location::Plan(violation) => {
                (self.plan.clone(), saw(violation), "without an added crash".to_owned(), self.run_command())
            }
            Location::Point(broken) => {
                let plan = Plan { shows: Some((*invariant).to_owned()), ..self.plan_of(broken) };
                let written = write_errors
                    .record(write_files(folder, &[(format!("sweep-{number}.json"), plan.to_json())]));
                let replay = |written: Vec<PathBuf>| {
                    with_program(command(["replay", &written[0].display().to_string()]))
                };
                let found = format!("{}; {}", describe_crashes(broken), counted(broken.runs, "run"));
                (plan, broken.saw.clone(), found, written.map_or_else(this_call, replay))
            }
        };
        let mut failure = Failure::new(Exit::Broken, *invariant, saw).repeat(&repeat);
        let budget = self.arguments.jobs.budget();
        let on_forced_exit = on_forced_exit.filter(|_| number <= MAX_SHRUNK);
        let minimal = on_forced_exit.map(|on_forced_exit| {
            ShrinkResult::of(shrink(&plan, invariant, None, &budget, on_forced_exit), folder)
        });
        let mut unshrunk = None;
        if !self.monitor.is_stopped() {
            if !matches!(minimal, Some(ShrinkResult::Case { .. })) {
                unshrunk = Explanation::attempt(&plan, invariant, &self.run_settings());
            }
            let explanation = unshrunk.as_ref().or_else(|| minimal.as_ref()?.explanation());
            let known_diagnosis = explanation.and_then(Explanation::diagnosis);
            failure.details = diagnosis::details(&plan, invariant, known_diagnosis, Some(folder));
        }
        if let Some(explanation) = &unshrunk {
            failure = explanation.add_to(failure);
        }
        if let Some(minimal) = &minimal {
            failure = minimal.add_to(failure, self.plan.bugs.is_empty());
        }
        let explanation = unshrunk.as_ref().or_else(|| minimal.as_ref()?.explanation());
        let failure = also_broke(failure.detail("first found", found), also, explanation);
        let flaky =
            if let Some(ShrinkResult::Flaky(flaky)) = minimal { Some(flaky.repeat(repeat)) } else { None };
        flaky.into_iter().chain([failure]).collect()
    }

    fn lines(&self, state: &SweepState, verdict: &str) -> String {
        let SweepState { survey, tally, .. } = state;
        let nodes: Vec<String> = self.settings.nodes.iter().map(|node| node.0.to_string()).collect();
        let of_nodes =
            if nodes.is_empty() { String::new() } else { format!(" of node {}", nodes.join(" and ")) };
        let (done, of) = (count(state.points), count(survey.points()));
        let seed =
            self.target.as_scenario().map_or_else(String::new, |_| format!("   seed {}", self.plan.seed));
        let scenario = self.target.scenario_name();
        let is_sampled = tally.levels.iter().any(|level| level.beyond > 0);
        let sampled = if is_sampled { ", images sampled" } else { "" };
        let mut lines =
            format!("{verdict}   {scenario}{seed}   {done} of {of} crash points{of_nodes} tried{sampled}\n");
        let mut item = |label: &str, text: String| lines += &labelled(label, &text, 18, text::width());
        if !self.plan.bugs.is_empty() {
            item("injected bugs", self.plan.bugs.join(", "));
        }
        for node in &survey.nodes {
            let [operations, phases, steps] = [node.operations, node.at_operations, node.at_steps].map(count);
            let text = format!("operations {operations} in {phases} phases, steps {steps}");
            item(&format!("node {}", node.node.0), text);
        }
        item("crashes", format!("process {done}, power {done}"));
        for (depth, level) in tally.levels.iter().enumerate() {
            let [points, images, runs] = [level.points, level.images, level.runs].map(count);
            let mut text = match depth {
                0 => format!("{images} distinct disk states, each run to the end of the plan"),
                _ => format!("depth {depth}: {points} points, {images} images, {runs} of them new and run"),
            };
            if level.beyond > 0 {
                text += &format!("; NOT complete for {} crashes", count(level.beyond));
            }
            if level.late > 0 {
                text += &format!("; {} recoveries continued past quiescence", count(level.late));
            }
            item(["images", "recovery"][depth.min(1)], text);
        }
        let real = real(self.began.elapsed());
        let resumed = match state.resumed {
            0 => String::new(),
            resumed => format!(", {} points resumed from the journal", count(resumed)),
        };
        item("runs", format!("{} in total, in {real} of real time{resumed}", count(tally.runs())));
        lines
    }
}

/// Describes the crashes of the first failing point.
fn describe_crashes(broken: &Broken) -> String {
    let deaths: Vec<String> = broken.deaths.iter().map(ToString::to_string).collect();
    deaths.join(", then ")
}

/// Describes the first failure, its crashes and the number of failing runs.
fn describe_first(broken: &Broken) -> String {
    format!("{} ({}; {})", broken.saw, describe_crashes(broken), counted(broken.runs, "run"))
}
