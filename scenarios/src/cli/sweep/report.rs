//! Reports the results of a sweep.

use super::{Known, Sweep};
use crate::runner::campaign::monitor::{GiveUp, Reason};
use crate::runner::diagnosis;
use crate::runner::exit::{Unwritten, print_failures};
use crate::runner::results::failures::{Smallest, also_broke, saw};
use crate::runner::shrinking::shrink;
use crate::support::external::with_program;
use crate::support::invocation::{command, given, this_call};
use crate::support::print::text;
use groundhog_reports::{Exit, Failure, count, counted, exit, labelled, real, write_files};
use groundhog_sim::explore::sweep::{Broken, Stopped, struck};
use groundhog_sim::plan::Plan;
use groundhog_sim::protection;
use std::path::PathBuf;

/// Failing points that are cut down after one sweep, at most.
const MOST_CUT_DOWN: usize = 5;

/// One failing point: the worst that broke there, and what else did.
struct Point<'p> {
    /// From 1 on, the worst first.
    number: usize,
    invariant: &'static str,
    also: Vec<&'static str>,
    broken: &'p Broken,
}

/// The failing points that were found first, each with everything that broke there first.
fn points(known: &Known) -> Vec<Point<'_>> {
    let mut points: Vec<Point<'_>> = Vec::new();
    for invariant in protection::invariants().iter().map(|invariant| invariant.id) {
        let Some(broken) = known.tally.broken.get(invariant) else { continue };
        match points.iter_mut().find(|point| point.broken.deaths == broken.deaths) {
            Some(point) => point.also.push(invariant),
            None => points.push(Point { number: points.len() + 1, invariant, also: Vec::new(), broken }),
        }
    }
    points
}

impl Sweep<'_> {
    /// Writes and reports failing plans. They are shrunk only if `give_up` is set.
    pub fn finish(&self, reason: Option<&Reason>, give_up: Option<GiveUp<'_>>) -> Exit {
        let (known, mut unwritten) = (self.known().clone(), Unwritten::default());
        // The worst last, where the eye falls first.
        let points = points(&known).into_iter().rev();
        let points = points.flat_map(|point| self.of_point(&point, give_up, &mut unwritten)).collect();
        let mut failures = self.failures(&known, reason, points);
        if failures.is_empty() && self.plan.actions.is_empty() {
            let saw = "the plan has no action, so no message is sent";
            failures.push(Failure::new(Exit::NothingChecked, self.target.scenario(), saw));
        }
        unwritten.tell(&mut failures);
        let exit = exit(&failures);
        if self.arguments.json {
            let ran_every_image = known.tally.levels.iter().all(|level| level.beyond == 0);
            let is_complete =
                ran_every_image && known.stopped.is_none() && known.points == known.survey.points();
            text::json(&serde_json::json!({
                "scenario": self.target.scenario(),
                "seed": self.plan.seed,
                "bugs": self.plan.bugs,
                "flaws": self.plan.bugs,
                "complete": is_complete,
                "verdict": exit,
                "exit_code": exit.code(),
                "failures": failures,
                "points": { "done": known.points, "of": known.survey.points(), "resumed": known.resumed },
                "nodes": known.survey.nodes,
                "depths": known.tally.levels,
                "runs": known.tally.runs(),
                "real_time_ms": u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX),
            }));
        } else {
            text::out(&self.lines(&known, &exit.coloured(text::colour())));
        }
        print_failures(&failures, self.arguments.json)
    }

    /// Everything that failed, the failing `points` among it.
    fn failures(&self, known: &Known, reason: Option<&Reason>, points: Vec<Failure>) -> Vec<Failure> {
        let Known { survey, tally, .. } = known;
        // The command that runs the swept plan itself.
        let run = with_program(
            command(["run", &self.arguments.target])
                + &self.target.seed_option(self.plan.seed)
                + &given(&["set", "bug", "swarm", "invariants"]),
        );
        let mut failures = Vec::new();
        // What breaks before anything crashes: one run, so one failure.
        let found = |id: &str| survey.broken.iter().find(|violation| violation.invariant == id);
        let mut violations = protection::invariants().into_iter().filter_map(|invariant| found(invariant.id));
        if let Some(worst) = violations.next() {
            let what = format!("without an added crash: {}", saw(worst));
            let also: Vec<&str> = violations.map(|violation| violation.invariant).collect();
            failures.push(also_broke(Failure::new(Exit::Broken, worst.invariant, what).repeat(&run), &also));
        }
        failures.extend(points);
        let mut incomplete = |what: &str, saw: String, repeat: &str| {
            failures.push(Failure::new(Exit::Incomplete, what, saw).repeat(repeat));
        };
        let again = this_call();
        for (what, broken) in [(diagnosis::abort_subject(), &tally.failed), ("polls", &tally.cut)] {
            broken.iter().for_each(|broken| incomplete(what, first_of(broken), &again));
        }
        let beyond: u64 = tally.levels.iter().map(|level| level.beyond).sum();
        if beyond > 0 && !self.arguments.allow_sampling {
            let most = count(self.settings.most_images as u64);
            let advice = "raise --most-images, or accept a sample with --allow-sampling";
            let saw =
                format!("{} crashes have more than {most} possible disk images; {advice}", count(beyond));
            incomplete("images", saw, &again);
        }
        match (&known.stopped, reason) {
            (Some(Stopped::Cut(cut)), _) => {
                incomplete("the plan itself", format!("the run was stopped early: {cut:?}"), &run);
            }
            (Some(stopped @ (Stopped::Run(_) | Stopped::NoNode(_))), _) => {
                incomplete(diagnosis::abort_subject(), stopped.to_string(), &run);
            }
            (Some(Stopped::Interrupted) | None, Some(reason)) => {
                let done = format!("{} of {} points", count(known.points), count(survey.points()));
                let (what, saw) = reason.words(&done, |_| self.target.scenario());
                incomplete(what, format!("{saw}; repeat the command to resume"), &again);
            }
            (Some(Stopped::Interrupted) | None, None) => {}
        }
        failures.extend(known.unwritten.as_ref().map(|why| {
            let saw = format!("not written, so the sweep ended early: {why}");
            Failure::new(Exit::Wrong, "journal", saw).repeat(again)
        }));
        failures
    }

    /// Writes and reports failing plans. They are shrunk only if `give_up` is set.
    fn of_point(
        &self,
        point: &Point<'_>,
        give_up: Option<GiveUp<'_>>,
        unwritten: &mut Unwritten,
    ) -> Vec<Failure> {
        // The first failing point of an invariant, as a plan of its own.
        let (invariant, folder) = (point.invariant, self.folder.path());
        let struck = self.with_downtime(struck(&self.plan, &point.broken.deaths));
        let plan = Plan { shows: Some(invariant.to_owned()), ..struck };
        let file = (format!("sweep-{}.json", point.number), plan.to_json());
        let written = unwritten.take(write_files(folder, &[file]));
        let replay =
            |written: Vec<PathBuf>| with_program(command(["replay", &written[0].display().to_string()]));
        let repeat = written.map_or_else(this_call, replay);
        let mut failure = Failure::new(Exit::Broken, invariant, first_of(point.broken)).repeat(&repeat);
        if !self.monitor.is_stopped() {
            failure.details = diagnosis::details(&plan, invariant, Some(folder));
        }
        let Some(give_up) = give_up.filter(|_| point.number <= MOST_CUT_DOWN) else {
            return vec![also_broke(failure, &point.also)];
        };
        let budget = self.arguments.jobs.budget();
        let smallest = Smallest::of(shrink(&plan, invariant, None, &budget, give_up), folder);
        let found = format!("{}; {}", deaths(point.broken), counted(point.broken.runs, "run"));
        let failure = smallest.told(failure, self.plan.bugs.is_empty()).detail("first found", found);
        let flaky = if let Smallest::Flaky(flaky) = smallest { Some(flaky.repeat(repeat)) } else { None };
        flaky.into_iter().chain([also_broke(failure, &point.also)]).collect()
    }

    fn lines(&self, known: &Known, verdict: &str) -> String {
        let Known { survey, tally, .. } = known;
        let nodes: Vec<String> = self.settings.nodes.iter().map(|node| node.0.to_string()).collect();
        let of_nodes =
            if nodes.is_empty() { String::new() } else { format!(" of node {}", nodes.join(" and ")) };
        let (done, of) = (count(known.points), count(survey.points()));
        let seed = self.target.drawn().map_or_else(String::new, |_| format!("   seed {}", self.plan.seed));
        let scenario = self.target.scenario();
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
        let resumed = match known.resumed {
            0 => String::new(),
            resumed => format!(", {} points resumed from the journal", count(resumed)),
        };
        item("runs", format!("{} in total, in {real} of real time{resumed}", count(tally.runs())));
        lines
    }
}

/// The deaths that lead to what was found first.
fn deaths(broken: &Broken) -> String {
    let deaths: Vec<String> = broken.deaths.iter().map(ToString::to_string).collect();
    deaths.join(", then ")
}

/// What was found first, where, and how often in all.
fn first_of(broken: &Broken) -> String {
    format!("{} ({}; {})", broken.saw, deaths(broken), counted(broken.runs, "run"))
}
