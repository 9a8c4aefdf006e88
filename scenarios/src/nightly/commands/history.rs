//! `groundhog history`: queries the nightly history.
//!
//! Depending on its arguments, the command prints an overview, the commits between which a failure appeared,
//! a scenario's latest metrics, or one metric over time.

use crate::error::Result;
use crate::process::print::text;
use crate::results::exit::print_answer;
use crate::results::history_file::History;
use clap::Args;
use groundhog_core::words::{count, counted};
use groundhog_reports::Exit;
use groundhog_reports::format::simulated;
use groundhog_reports::history::{
    FailurePeriod, KnownPeriod, NightlyRun, RecordedFailure, ScenarioResults, figure_words, metric_label,
};
use groundhog_reports::text::labelled;
use groundhog_reports::text::table::table;
use std::collections::BTreeSet;
use std::path::PathBuf;

#[derive(Args)]
pub struct Arguments {
    /// The file written by `groundhog nightly --history`.
    file: PathBuf,
    /// An invariant, another failure name, or a scenario [default: an overview]
    name: Option<String>,
    /// A metric or a requirement of the scenario to show for each run, such as "latency control p99".
    #[arg(value_name = "METRIC")]
    figure: Option<String>,
}

/// The width of the label column, including its indent.
const LABEL_WIDTH: usize = 20;

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let history = History::read(&arguments.file)?;
    let is_truncated = history.ends_truncated;
    let notes = truncation_notes(&history);
    let known = history.known_periods();
    let runs = history.clone().into_runs();
    let Some(last_run) = runs.last() else {
        let file = arguments.file.display();
        let complete = if is_truncated { "complete " } else { "" };
        return Err(
            format!("{file} has no {complete}entry; `groundhog nightly --history {file}` adds one").into()
        );
    };
    let is_scenario = |name: &str| runs.iter().any(|run| run.scenarios.contains_key(name));
    let answer = match (&arguments.name, &arguments.figure) {
        (None, _) => overview(&runs, last_run) + &known_table(&known),
        (Some(name), Some(metric)) if is_scenario(name) => trend(&runs, name, metric)?,
        (Some(name), None) if is_scenario(name) => describe_scenario(&runs, name),
        (Some(name), Some(metric)) => {
            let problem = "only scenarios have metrics, and the history has no scenario";
            return Err(format!("`{metric}`: {problem} `{name}`").into());
        }
        (Some(name), None) => describe_failures(&runs, &known, name)?,
    };
    print_answer(&(answer + &notes))
}

/// Names the entries that were skipped because a crash truncated them.
fn truncation_notes(history: &History) -> String {
    let note = |line: &usize| {
        let is_last = history.ends_truncated && history.truncated_lines.last() == Some(line);
        let entry = if is_last { "The last entry".to_owned() } else { format!("Line {line}") };
        let note = format!("{entry} of the file is incomplete and was skipped.");
        format!("\n{}\n", text::wrapped(&note, text::width(), 0))
    };
    history.truncated_lines.iter().map(note).collect()
}

/// The names of all failures in the history.
fn failure_names(runs: &[NightlyRun]) -> BTreeSet<&str> {
    runs.iter().flat_map(NightlyRun::findings).map(|failure| failure.what.as_str()).collect()
}

/// Describes the failures with this name, including those of runs with an injected bug.
fn describe_failures(runs: &[NightlyRun], known: &[KnownPeriod<'_>], name: &str) -> Result<String> {
    let has_name = |failure: &&RecordedFailure| failure.name() == name || failure.what == name;
    let failures = runs.iter().flat_map(NightlyRun::findings).filter(has_name);
    let full_names: BTreeSet<&str> = failures.map(|failure| failure.what.as_str()).collect();
    let mut descriptions = Vec::new();
    for full_name in full_names {
        if let Some(period) = FailurePeriod::find(runs, full_name) {
            descriptions.push(describe_failure(full_name, &period, runs.len()));
        }
    }
    descriptions.extend(known.iter().filter(|period| has_name(&period.failure)).map(describe_known));
    if !descriptions.is_empty() {
        return Ok(descriptions.join("\n"));
    }
    // Nothing failed under this name. That is an answer for a known invariant, and an error otherwise.
    let others = match Vec::from_iter(failure_names(runs)).join(", ") {
        names if names.is_empty() => names,
        names => format!(" The recorded failures are: {}.", groundhog_reports::text::one_line(&names)),
    };
    if crate::input::arguments::parse_invariant(name).is_err() {
        return Err(format!("the history has no scenario or failure named `{name}`.{others}").into());
    }
    let run_count = counted(runs.len() as u64, "nightly run");
    let answer = format!(
        "No violation of {name} is recorded in {run_count}. Some runs may not have checked it, and a failure that \
         violates several invariants has the name of only one.{others}"
    );
    Ok(text::wrapped(&answer, text::width(), 0) + "\n")
}

fn labelled_line(label: &str, value: &str) -> String {
    labelled(label, value, LABEL_WIDTH, text::width())
}

/// The totals of all runs, and a table of every failure with its first bad commit.
fn overview(runs: &[NightlyRun], last_run: &NightlyRun) -> String {
    let sum = |field: fn(&ScenarioResults) -> u64| {
        runs.iter().flat_map(|run| run.scenarios.values()).map(field).fold(0, u64::saturating_add)
    };
    let mut lines = format!("{}\n", counted(runs.len() as u64, "nightly run"));
    lines += &labelled_line("last", &format!("{} on {}", last_run.verdict, last_run.date_and_commit()));
    lines += &labelled_line("seeds run", &count(sum(|scenario| scenario.seeds)));
    lines += &labelled_line("simulated", &simulated(sum(|scenario| scenario.simulated_ms)));
    let is_unfinished = |run: &&NightlyRun| run.failures.iter().any(RecordedFailure::is_unfinished_work);
    let unfinished: Vec<&NightlyRun> = runs.iter().filter(is_unfinished).collect();
    if let Some(latest) = unfinished.last() {
        let run_count = counted(unfinished.len() as u64, "run");
        lines += &labelled_line(
            "unfinished",
            &format!("{run_count} timed out or stopped early, last on {}", latest.day()),
        );
    }
    let row = |name: &str| {
        let period = FailurePeriod::find(runs, name)?;
        Some(vec![name.to_owned(), period.last.day().to_owned(), period.since.short_commit().to_owned()])
    };
    let rows: Vec<_> = failure_names(runs).into_iter().filter_map(row).collect();
    if !rows.is_empty() {
        lines += &format!("\n{}", table(&["", "last seen", "first bad commit"], &rows, text::width()));
    }
    lines
}

/// Describes when a failure was last seen, and its first bad and last good commit.
fn describe_failure(name: &str, period: &FailurePeriod<'_>, run_count: usize) -> String {
    let FailurePeriod { last: last_bad, since: first_bad, without: last_good } = *period;
    let failure = last_bad.saw(name).expect("the failure was found in this run");
    let mut lines = format!("{name}\n");
    lines += &labelled_line("last", &last_bad.date_and_commit());
    lines += &labelled_line("", &failure.saw);
    lines += &labelled_line("first bad commit", &first_bad.date_and_commit());
    let last_good = match last_good {
        Some(run) => run.date_and_commit(),
        None => format!("none in {}", counted(run_count as u64, "nightly run")),
    };
    lines += &labelled_line("last good", &last_good);
    lines + &repeat_line(failure)
}

/// Commands are not wrapped, so that they can be pasted.
fn repeat_line(failure: &RecordedFailure) -> String {
    failure.repeat.iter().map(|repeat| format!("{:<LABEL_WIDTH$}{repeat}\n", "  repeat")).collect()
}

fn known_table(known: &[KnownPeriod<'_>]) -> String {
    if known.is_empty() {
        return String::new();
    }
    let row = |KnownPeriod { failure, last, since, .. }: &KnownPeriod<'_>| {
        vec![failure.what.clone(), last.day().to_owned(), since.date_and_commit()]
    };
    let rows = Vec::from_iter(known.iter().map(row));
    format!("\n{}", table(&["known failure", "last seen", "since"], &rows, text::width()))
}

fn describe_known(KnownPeriod { failure, last, since, .. }: &KnownPeriod<'_>) -> String {
    let mut lines = format!("{}\n", failure.what);
    lines += &labelled_line("known since", &since.date_and_commit());
    lines += &labelled_line("last", &last.date_and_commit());
    lines += &labelled_line("", &failure.saw);
    lines + &repeat_line(failure)
}

/// A scenario's total seeds, and its metrics in the last nightly run that included it.
fn describe_scenario(runs: &[NightlyRun], name: &str) -> String {
    let mut entries = runs.iter().filter_map(|run| Some((run, run.scenarios.get(name)?)));
    let total = |field: fn(&ScenarioResults) -> u64| {
        count(entries.clone().map(|(_, results)| field(results)).fold(0, u64::saturating_add))
    };
    let seeds = total(|results| results.seeds);
    let failed = total(|results| results.failed);
    let seeds_line = labelled_line("seeds run", &format!("{seeds}, of which {failed} did not pass"));
    let (last_run, last_results) = entries.next_back().expect("some nightly run included the scenario");
    let row = |(metric, value): (&String, &u64)| {
        Some(vec![metric_label(metric)?.to_owned(), figure_words(metric, *value)])
    };
    let rows: Vec<_> = last_results.figures.iter().filter_map(row).collect();
    let metrics = table(&["metric", "last"], &rows, text::width());
    format!("{name}\n{seeds_line}{}\n{metrics}", labelled_line("last", &last_run.date_and_commit()))
}

/// One metric of a scenario in each nightly run.
fn trend(runs: &[NightlyRun], scenario: &str, metric: &str) -> Result<String> {
    let entries = runs.iter().filter_map(|run| Some((run, run.scenarios.get(scenario)?)));
    let row = |(run, results): (&NightlyRun, &ScenarioResults)| {
        let (key, value) = results.figures.iter().find(|(key, _)| metric_label(key) == Some(metric))?;
        let note = if results.is_comparable(key) { "" } else { " under random faults" };
        let value = figure_words(key, *value) + note;
        Some(vec![run.day().to_owned(), run.short_commit().to_owned(), value])
    };
    let rows: Vec<_> = entries.clone().filter_map(row).collect();
    if rows.is_empty() {
        let available: BTreeSet<_> = entries
            .flat_map(|(_, results)| results.figures.keys())
            .filter_map(|key| metric_label(key))
            .collect();
        let available = available.into_iter().collect::<Vec<_>>().join(", ");
        return Err(format!("{scenario} has no metric `{metric}`; available metrics: {available}").into());
    }
    Ok(format!("{scenario}: {metric}\n{}", table(&["date", "commit", "value"], &rows, text::width())))
}
