//! Formats the statistics of a sweep as text or JSON.

use super::{Sweep, SweepState};
use crate::process::invocation::elapsed;
use crate::process::print::text;
use groundhog_core::explore::sweep::exemptions;
use groundhog_core::words::{count, counted};
use groundhog_reports::format::real;
use groundhog_reports::sections::adjusted::adjustment_lines;
use groundhog_reports::text::labelled;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::units::SimTime;

/// The width of the label column, including its indent.
const LABEL_WIDTH: usize = 18;

/// A label and its text.
type Row = (String, String);

impl SweepState {
    /// The number of crashes of which only some disk images were run.
    pub(super) fn sampled_crashes(&self) -> u64 {
        self.with_errors.beyond + self.tally.levels.iter().map(|level| level.beyond).sum::<u64>()
    }

    pub(super) fn total_runs(&self) -> u64 {
        self.tally.runs() + self.with_errors.runs.values().sum::<u64>()
    }

    fn has_finished(&self) -> bool {
        self.stopped.is_none() && self.finished_points == self.survey.points()
    }
}

impl Sweep<'_> {
    pub(super) fn statistics_json(
        &self,
        state: &SweepState,
        exit: Exit,
        failures: &[Failure],
    ) -> serde_json::Value {
        let mut summary = serde_json::json!({
            "scenario": self.target.scenario_name(),
            "seed": self.plan.seed,
            "bugs": self.plan.bugs,
            "complete": state.has_finished() && state.sampled_crashes() == 0,
            "limits": {
                "from_us": self.arguments.from,
                "until_us": self.arguments.until,
                "quiesce_us": self.plan.quiesce_us,
                "nodes": self.settings.nodes,
            },
            "exempt": exemptions(&self.plan),
            "verdict": exit,
            "exit_code": exit.code(),
            "failures": failures,
            "points": { "done": state.finished_points, "of": state.survey.points(), "resumed": state.resumed_points },
            "nodes": state.survey.nodes,
            "depths": state.tally.levels,
            "runs": state.total_runs(),
            "real_time_ms": u64::try_from(elapsed().as_millis()).unwrap_or(u64::MAX),
        });
        if !state.missed_entries.is_empty() {
            summary["adjusted"] = serde_json::json!(state.missed_entries);
        }
        if self.arguments.errors > 0 {
            let tally = &state.with_errors;
            let histories = tally.runs.iter().map(|(faults, runs)| {
                serde_json::json!({ "crashes": faults.crashes, "errors": faults.errors, "runs": runs })
            });
            summary["errors"] = serde_json::json!({
                "histories": histories.collect::<Vec<_>>(),
                "failed_calls": tally.failed_calls,
                "late": tally.late,
            });
        }
        summary
    }

    pub(super) fn statistics_text(&self, state: &SweepState, verdict: &str) -> String {
        let nodes: Vec<String> = self.settings.nodes.iter().map(|node| node.0.to_string()).collect();
        let of_nodes =
            if nodes.is_empty() { String::new() } else { format!(" of node {}", nodes.join(" and ")) };
        let (scope, coverage) = if self.arguments.errors > 0 {
            (self.describe_histories(state, &of_nodes), self.history_rows(state))
        } else {
            let [done, total] = [state.finished_points, state.survey.points()].map(count);
            (
                format!("{done} of {total} crash points{of_nodes} tried"),
                crash_rows(state, SimTime::from_us(self.plan.quiesce_us)),
            )
        };
        let seed = if self.target.as_scenario().is_some() {
            format!("   seed {}", self.plan.seed)
        } else {
            String::new()
        };
        let scenario = self.target.scenario_name();
        let sampled = if state.sampled_crashes() > 0 { ", images sampled" } else { "" };
        let interval = self.describe_interval();
        let mut lines = format!("{verdict}   {scenario}{seed}   {scope}{interval}{sampled}\n");
        let mut add_line =
            |label: &str, text: String| lines += &labelled(label, &text, LABEL_WIDTH, text::width());
        if !self.plan.bugs.is_empty() {
            add_line("injected bugs", self.plan.bugs.join(", "));
        }
        for line in adjustment_lines(&state.missed_entries) {
            add_line("adjusted", line);
        }
        for node in &state.survey.nodes {
            let [operations, phases, steps] = [node.operations, node.at_operations, node.at_steps].map(count);
            let results = count(node.after_results());
            let text =
                format!("operations {operations} in {phases} phases, steps {steps}, results {results}");
            add_line(&format!("node {}", node.node.0), text);
        }
        for (label, text) in coverage {
            add_line(&label, text);
        }
        let exempt = exemptions(&self.plan);
        if !exempt.is_empty() {
            add_line("exempt", format!("the plan has older crash rules, so {}", exempt.join("; ")));
        }
        let real_time = real(elapsed());
        let resumed = match state.resumed_points {
            0 => String::new(),
            resumed => format!(", {} points resumed from the journal", count(resumed)),
        };
        let runs = count(state.total_runs());
        add_line("runs", format!("{runs} in total, in {real_time} of real time{resumed}"));
        lines
    }

    /// The end of the headline if `--from` or `--until` limits the sweep.
    fn describe_interval(&self) -> String {
        let subject = if self.arguments.errors > 0 { "first fault " } else { "" };
        let within = &self.settings.within;
        match (self.arguments.from, self.arguments.until) {
            (None, None) => String::new(),
            (Some(_), None) => format!(", {subject}only from {}", within.start),
            (None, Some(_)) => format!(", {subject}only before {}", within.end),
            (Some(_), Some(_)) => format!(", {subject}only from {} until {}", within.start, within.end),
        }
    }

    fn describe_histories(&self, state: &SweepState, of_nodes: &str) -> String {
        let is_complete = state.has_finished() && state.violating_runs == 0 && state.with_errors.late == 0;
        let which = if is_complete { "every history" } else { "histories" };
        let errors = counted(self.arguments.errors.into(), "disk error");
        let crashes = describe_crashes(self.settings.depth + 1);
        format!("{which}{of_nodes} with up to {errors} and {crashes}")
    }

    /// What a sweep with errors has covered.
    fn history_rows(&self, state: &SweepState) -> Vec<Row> {
        let tally = &state.with_errors;
        let quiescence = SimTime::from_us(self.plan.quiesce_us);
        let mut scope = format!("on one node at a time, in any order, until {quiescence}");
        if tally.late > 0 {
            scope += &format!("; {} recoveries continued past that", count(tally.late));
        }
        let calls =
            tally.failed_calls.iter().map(|(operation, runs)| format!("{operation} {}", count(*runs)));
        let mut rows = vec![
            ("faults".to_owned(), scope),
            ("failed calls".to_owned(), calls.collect::<Vec<_>>().join(", ")),
        ];
        for crashes in 0..=self.settings.depth + 1 {
            let with_crashes = tally.runs.iter().filter(|(faults, _)| faults.crashes == crashes);
            let runs = with_crashes.map(|(faults, runs)| {
                format!("{} with {}", count(*runs), counted(faults.errors.into(), "error"))
            });
            let text = runs.collect::<Vec<_>>().join(", ");
            if !text.is_empty() {
                rows.push((describe_crashes(crashes), text));
            }
        }
        let merged = "of the histories that reach the same state, apart from the time, one was continued";
        rows.push(("merged".to_owned(), merged.to_owned()));
        rows
    }
}

fn describe_crashes(crashes: u8) -> String {
    if crashes == 1 { "1 crash".to_owned() } else { format!("{crashes} crashes") }
}

/// What a sweep without errors has covered.
fn crash_rows(state: &SweepState, quiescence: SimTime) -> Vec<Row> {
    // Each point is tried as a process crash and as a power failure.
    let done = count(state.finished_points);
    let crashes = format!("process {done}, power {done}; none after the plan's faults end at {quiescence}");
    let mut rows = vec![("crashes".to_owned(), crashes)];
    for (depth, level) in state.tally.levels.iter().enumerate() {
        let [points, images, runs] = [level.points, level.images, level.runs].map(count);
        let mut text = match depth {
            0 => format!("{images} distinct disk states, each run to the end of the plan"),
            _ => format!("depth {depth}: {points} points, {images} images, {runs} of them new and run"),
        };
        if level.beyond > 0 {
            text += &format!("; NOT complete for {} crashes (raise --most-images)", count(level.beyond));
        }
        // These recoveries outlasted the period with faults, after which no crash can be added.
        if level.late > 0 {
            text += &format!("; {} recoveries continued past quiescence", count(level.late));
        }
        let label = if depth == 0 { "images" } else { "recovery" };
        rows.push((label.to_owned(), text));
    }
    rows
}
