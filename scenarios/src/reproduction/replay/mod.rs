//! `groundhog replay`: reruns a plan and prints a listing or a sequence diagram.
//!
//! A run feeds each event to a [`Printer`] or a [`Diagram`]. Unless only the last events are listed, an earlier run
//! collects what must be known before: the streams, the names of the messages, and the violation at which the output ends.

mod disk;
mod filter;
mod message;
mod moment;
mod pattern;
mod printer;

pub use filter::plan_node;

use crate::error::Result;
use crate::input::arguments::parse_invariant;
use crate::input::durations::parse_simulated_us;
use crate::input::targets;
use crate::process::external::with_program;
use crate::process::invocation::{command, passed_options};
use crate::process::print::text::{self, wrapped};
use crate::reproduction::run::failures_of_run;
use crate::results::causes::Cause;
use crate::results::exit::{exit_on_interrupt_within, print_with_diagram};
use crate::runner::campaign::monitor::mebibytes_parser;
use crate::runner::explanation::{Explanation, add_findings, mechanism};
use crate::runner::failures::add_other_violations;
use crate::runner::options::Polls;
use crate::runner::recording::{Explanations, gather_and_explain};
use crate::runner::simulate::{self, RunSettings};
use crate::runner::timeline;
use clap::Args;
use filter::{Filter, Traffic};
use groundhog_core::ledger::observer::Line;
use groundhog_core::quantity::Unit;
use groundhog_core::words::{count, counted};
use groundhog_reports::format::hex;
use groundhog_reports::sections::adjusted::adjustment_lines;
use groundhog_reports::sequence_diagram::SequenceDiagram;
use groundhog_reports::timeline::{Diagram, MessageNames, Until, picture};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::run_with_logs;
use pattern::StreamPattern;
use printer::Printer;

const DEFAULT_LAST: usize = 40;

#[derive(Args)]
pub struct Arguments {
    /// A plan file (.json) or the name of a built-in plan.
    pub plan: String,
    /// Show only events at this node, such as 3; repeatable
    #[arg(long, value_name = "NODE", value_parser = pattern::parse_node)]
    pub node: Vec<u16>,
    /// Show only this stream and the crashes and faults of its endpoints, such as n3/control or 'n3->n1/control' (quote
    /// the >); repeatable
    #[arg(long, value_name = "STREAM", value_parser = pattern::parse_stream_pattern)]
    pub stream: Vec<StreamPattern>,
    /// Follow one message, such as 1#70, from its offer to its outcome. Any name that a listing gives it works too
    #[arg(long, value_name = "ID",
        conflicts_with_all = ["node", "stream", "around", "within", "last", "invariant", "columns", "json"])]
    pub message: Option<String>,
    /// Show only events around this simulated time.
    #[arg(long, value_name = "SECONDS", value_parser = parse_simulated_us)]
    pub around: Option<u64>,
    /// The time to show on each side of --around.
    #[arg(long, value_name = "SECONDS", value_parser = parse_simulated_us, default_value = "0.05", requires = "around")]
    pub within: u64,
    /// List this many events up to the violation [default: 40, or all with --list on a minimal case]
    #[arg(long, value_name = "N", conflicts_with_all = ["all", "around", "columns"],
        value_parser = parse_event_count)]
    pub last: Option<usize>,
    /// Show every event.
    #[arg(long, conflicts_with = "around")]
    pub all: bool,
    /// Stop at the first violation of this invariant [default: the one in the verdict]
    #[arg(long, value_name = "ID", conflicts_with_all = ["all", "around"], value_parser = parse_invariant)]
    pub invariant: Option<String>,
    /// Draw a sequence diagram with a column for each relevant node [default for a minimal case]
    #[arg(long, conflicts_with = "json")]
    pub columns: bool,
    /// List the events, one per line [default for any other plan]
    #[arg(long, conflicts_with = "columns")]
    pub list: bool,
    /// Print JSON lines: one per event, then one with the fingerprint and the violations.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    look_options: moment::LookOptions,
    #[command(flatten)]
    pub polls: Polls,
    /// Memory limit of the process, in MiB [default: 4096, and at most a quarter of `ulimit -v`]
    #[arg(long = "max-memory", value_name = "MIB", value_parser = mebibytes_parser())]
    pub memory_bytes: Option<u64>,
}

fn parse_event_count(text: &str) -> Result<usize, String> {
    let count = Unit::Count.parse(text).ok().and_then(|count| usize::try_from(count).ok());
    let count = count.filter(|count| (1..=1_000_000).contains(count));
    count.ok_or_else(|| "expected a number from 1 to 1000000".to_owned())
}

impl Arguments {
    /// Runs the plan to find its streams, the names of its messages and the verdict's invariant, if they are needed early.
    fn prepare(&self, plan: &Plan, run_settings: &RunSettings) -> Result<(Filter, Until, MessageNames)> {
        if !self.all && self.around.is_none() && self.stream.is_empty() && !self.draws_diagram(plan) {
            let until = self.invariant.clone().map_or(Until::Broken, Until::Invariant);
            return Ok((Filter::new(plan, self, &Traffic::default())?, until, MessageNames::default()));
        }
        let on_event = |(traffic, names): &mut (Traffic, MessageNames), line: &Line<'_>| {
            traffic.record(line);
            names.take(line);
        };
        let (outcome, (traffic, names)) =
            simulate::gather_from(run_with_logs, plan, run_settings, Default::default(), on_event)?;
        let until = self.end_of_output(plan, &outcome);
        Ok((Filter::new(plan, self, &traffic)?, until, names))
    }

    /// Where the listing or the diagram ends. By default, that is the violation that the verdict names.
    fn end_of_output(&self, plan: &Plan, outcome: &Outcome) -> Until {
        if let Some(invariant) = &self.invariant {
            return Until::Invariant(invariant.clone());
        }
        if self.all || self.around.is_some() {
            return Until::End;
        }
        let until_any_violation = Until::Broken;
        invariant_in_verdict(plan, outcome).map_or(until_any_violation, Until::Invariant)
    }

    /// Whether to draw a diagram. A minimal case gets one unless an option asks for a listing.
    fn draws_diagram(&self, plan: &Plan) -> bool {
        let asks_for_events =
            self.list || self.json || self.all || self.last.is_some() || self.around.is_some();
        self.columns || (plan.shows.is_some() && !asks_for_events)
    }

    /// The number of events to list. `--list` shows a minimal case from its start.
    fn max_listed_events(&self, plan: &Plan) -> usize {
        self.last.unwrap_or(if self.list && plan.shows.is_some() { usize::MAX } else { DEFAULT_LAST })
    }

    /// The command that repeats this replay. It copies most options from the command line, and appends the
    /// external program if there is one. `streams` replaces `--stream`, so that the caller can expand
    /// abbreviated classes.
    fn repeat_command(&self, streams: &[StreamPattern]) -> String {
        const REPEATED_OPTIONS: &[&str] = &[
            "message",
            "node",
            "around",
            "within",
            "last",
            "all",
            "invariant",
            "columns",
            "list",
            "json",
            "max-polls",
            "max-memory",
        ];
        let streams = streams.iter().map(|stream| format!(" --stream '{stream}'"));
        with_program(
            command(["replay", &self.plan])
                + &passed_options(REPEATED_OPTIONS)
                + &streams.collect::<String>(),
        )
    }
}

/// The id of the violated invariant that the verdict of a run names first, or `None` if it names none.
fn invariant_in_verdict(plan: &Plan, outcome: &Outcome) -> Option<String> {
    // These failures are never printed, so they need neither a repeat command nor details.
    let failures = failures_of_run(plan, outcome, "", |failure, _| failure);
    let is_violation = |failure: &Failure| failure.exit == Exit::Broken;
    failures.into_iter().find(is_violation).map(|violation| violation.what)
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let plan = targets::read_plan(&arguments.plan)?;
    let run_settings = RunSettings { max_polls: arguments.polls.max_polls, ..RunSettings::default() };
    if let Some(flag) = arguments.look_options.flag() {
        return moment::main(arguments, &plan, &run_settings, flag);
    }
    let repeat = arguments.repeat_command(&arguments.stream);
    if let Some(name) = &arguments.message {
        let follow = || message::follow(name, &plan, &run_settings, arguments.all);
        return exit_on_interrupt_within(arguments.memory_bytes, &repeat, follow)?;
    }
    let replay_result = exit_on_interrupt_within(arguments.memory_bytes, &repeat, || {
        replay(arguments, &plan, &run_settings)
    })?;
    let (failures, diagram) = replay_result?;
    Ok(print_with_diagram(&failures, arguments.json, diagram.as_ref(), /* follows_a_failure */ false))
}

/// Prints the diagram or the listing, and returns the failures of the run. The diagram of a violation is
/// returned instead, because it goes between the parts of that failure.
fn replay(
    arguments: &Arguments,
    plan: &Plan,
    run_settings: &RunSettings,
) -> Result<(Vec<Failure>, Option<SequenceDiagram>)> {
    let (filter, until, names) = arguments.prepare(plan, run_settings)?;
    // Unlike the arguments, the filter has the full name of each class.
    let repeat = arguments.repeat_command(&filter.streams);
    let mut unprinted_diagram = None;
    let (outcome, explanations) = if arguments.draws_diagram(plan) {
        let (outcome, explanations, diagram) = draw_diagram(plan, run_settings, filter, until)?;
        if outcome.violations.is_empty() {
            text::out(&picture(&diagram, text::width()));
        } else {
            unprinted_diagram = Some(diagram);
        }
        print_diagram_summary(plan, &outcome, arguments.all);
        (outcome, explanations)
    } else {
        let printer = Printer::new(filter, names, until, arguments.max_listed_events(plan), arguments.json);
        print_listing(arguments, plan, run_settings, printer)?
    };
    let failures = failures_of_run(plan, &outcome, &repeat, |failure, cause| {
        let failure = with_details(failure, cause, plan, &explanations, run_settings);
        let violated = outcome.violations.iter().map(|violation| violation.invariant);
        if outcome.cut.is_none() && mechanism::are_all(violated) {
            mechanism::add_note(failure)
        } else {
            failure
        }
    });
    Ok((failures, unprinted_diagram))
}

/// Adds to the failure of a violation its explanation, the other violated invariants and the injected bugs.
/// `recorded` holds the explanations from the printed run, if it was of an external program.
fn with_details(
    mut failure: Failure,
    cause: &Cause,
    plan: &Plan,
    recorded: &Explanations,
    run_settings: &RunSettings,
) -> Failure {
    let recorded = recorded.get(cause.invariant).cloned();
    let mut explanation = recorded.or_else(|| Explanation::best_effort(plan, cause.invariant, run_settings));
    if let Some(explanation) = &mut explanation {
        explanation.test_cause(cause.invariant, run_settings);
        explanation.test_other_messages(plan, run_settings);
    }
    failure = add_findings(failure, plan, explanation.as_ref(), /* folder */ None);
    failure = add_other_violations(failure, &cause.other_invariants, explanation.as_ref());
    if !plan.bugs.is_empty() {
        failure.details.push(("injected bugs", plan.bugs.join(", ")));
    }
    failure
}

fn draw_diagram(
    plan: &Plan,
    run_settings: &RunSettings,
    filter: Filter,
    until: Until,
) -> Result<(Outcome, Explanations, SequenceDiagram)> {
    let mut diagram = timeline::diagram(plan, until, filter.columns().clone());
    if plan.shows.is_some() {
        // A minimal case is short, so its diagram has no limit on its height.
        diagram = diagram.unabridged();
    }
    let on_event = |(diagram, filter): &mut (Diagram, Filter), line: &Line<'_>| {
        diagram.take(line, filter.passes(line));
    };
    let (outcome, explanations, (diagram, filter)) =
        gather_and_explain(plan, run_settings, (diagram, filter), on_event)?;
    // The diagram shows only the violations inside the time window of `--around`.
    let mut outcome_in_window = outcome.clone();
    outcome_in_window.violations.retain(|violation| filter.is_in_window(violation.at));
    Ok((outcome, explanations, diagram.story(&outcome_in_window, text::width())))
}

fn print_diagram_summary(plan: &Plan, outcome: &Outcome, is_whole_run: bool) {
    // A run that was cut short has no verdict.
    let verdict = if outcome.has_passed() { "No invariant was violated. " } else { "" };
    let advice = if is_whole_run { "" } else { ", or --columns --all for the whole run" };
    let hint = wrapped(&format!("{verdict}Use --list for one line per event{advice}."), text::width(), 0);
    text::out(&format!("{hint}\n{}", footer(plan, outcome)));
}

fn print_listing(
    arguments: &Arguments,
    plan: &Plan,
    run_settings: &RunSettings,
    printer: Printer,
) -> Result<(Outcome, Explanations)> {
    let (outcome, explanations, mut printer) =
        gather_and_explain(plan, run_settings, printer, Printer::on_event)?;
    // The verdict may name another violation than the first.
    let until = arguments.end_of_output(plan, &outcome);
    let position = |until: &Until| outcome.violations.iter().position(|violation| until.is(violation));
    if printer.until == Until::Broken && position(&until) != position(&printer.until) {
        let max_events = arguments.max_listed_events(plan);
        let printer =
            Printer::new(printer.filter, MessageNames::default(), until, max_events, arguments.json);
        return print_listing(arguments, plan, run_settings, printer);
    }
    printer.finish(outcome.events, &outcome.violations);
    if arguments.json {
        text::out(&final_json_line(plan, &outcome));
    } else {
        let summary = listing_summary(&outcome, &printer);
        text::out(&format!("\n{}\n{}", wrapped(&summary, text::width(), 0), footer(plan, &outcome)));
    }
    Ok((outcome, explanations))
}

/// Summarises which events were shown, and how to see the others.
fn listing_summary(outcome: &Outcome, printer: &Printer) -> String {
    let printed = printer.printed_events;
    let matching = printer.matching_events;
    let filter = printer.filter.description();
    let until = &printer.until;
    if *until == Until::End {
        return format!("{} of {} events{filter}.", count(printed), count(outcome.events));
    }
    let quantifier =
        if printed < matching { format!("The last {} of", count(printed)) } else { "All".to_owned() };
    let events = format!("{quantifier} {} events{filter}", count(matching));
    let final_violation = outcome.violations.iter().find(|violation| until.is(violation));
    let summary = match (final_violation, until) {
        (Some(violation), _) => format!("{events} up to the first violation of {}.", violation.invariant),
        (None, Until::Invariant(invariant)) => format!("{invariant} was not violated. {events}."),
        (None, _) => format!("No invariant was violated. {events}."),
    };
    format!(
        "{summary} Use --all for every event, --around SECONDS for a time window, or --columns for a \
         diagram."
    )
}

/// The number of events, the tolerated deviations, the missed entries of a script and the fingerprint.
fn footer(plan: &Plan, outcome: &Outcome) -> String {
    let mut lines = vec![counted(outcome.events, "event")];
    for (deviation, times) in outcome.deviations.iter().filter(|(_, times)| **times > 0) {
        lines.push(format!("excused {} as {deviation}", counted(*times, "violation")));
    }
    for line in adjustment_lines(&plan.missed_entries(outcome)) {
        lines.push(wrapped(&format!("adjusted {line}"), text::width(), 0));
    }
    format!("{}\nfingerprint {}\n", lines.join("\n"), hex(&outcome.fingerprint))
}

/// The last line of `--json`. Its `cut` field names the limit that stopped the run early, if any.
fn final_json_line(plan: &Plan, outcome: &Outcome) -> String {
    let violation = |violation: &Violation| {
        serde_json::json!({
            "invariant": violation.invariant,
            "at_us": violation.at.as_us(),
            "node": violation.node.map(|node| node.0),
            "saw": violation.saw,
        })
    };
    let mut last = serde_json::json!({
        "events": outcome.events,
        "fingerprint": hex(&outcome.fingerprint),
        "violations": outcome.violations.iter().map(violation).collect::<Vec<_>>(),
        "cut": outcome.cut.as_ref().map(groundhog_reports::totals::cut_id),
    });
    let missed_entries = plan.missed_entries(outcome);
    if !missed_entries.is_empty() {
        last["adjusted"] = serde_json::json!(missed_entries);
    }
    last.to_string() + "\n"
}
