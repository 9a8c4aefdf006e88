//! `groundhog history`: queries the nightly history.

use crate::runner::exit::print_answer;
use crate::runner::results::history_file::History;
use crate::support::Result;
use crate::support::print::text;
use clap::Args;
use groundhog_reports::history::{FailurePeriod, NightlyRun, RecordedFailure, ScenarioResults, figure_words};
use groundhog_reports::{Exit, count, counted, labelled, simulated, table};
use std::collections::BTreeSet;
use std::path::PathBuf;

#[derive(Args)]
pub struct Arguments {
    /// The file written by `groundhog nightly --history`.
    file: PathBuf,
    /// An invariant, another failure name, or a scenario [default: an overview]
    name: Option<String>,
    /// A metric of the scenario to show for each run, such as "latency control p99".
    #[arg(value_name = "METRIC")]
    figure: Option<String>,
}

/// The width of the label column, including its indent.
const LABEL_WIDTH: usize = 20;

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let history = History::read(&arguments.file)?;
    let is_truncated = history.ends_truncated;
    let notes = truncation_notes(&history);
    let nights = history.into_nights();
    let Some(last) = nights.last() else {
        let (file, whole) = (arguments.file.display(), if is_truncated { "complete " } else { "" });
        return Err(
            format!("{file} has no {whole}entry; `groundhog nightly --history {file}` adds one").into()
        );
    };
    let is_scenario = |name: &str| nights.iter().any(|night| night.scenarios.contains_key(name));
    let answer = match (&arguments.name, &arguments.figure) {
        (None, _) => overview(&nights, last),
        (Some(name), Some(figure)) if is_scenario(name) => trend(&nights, name, figure)?,
        (Some(name), None) if is_scenario(name) => describe_scenario(&nights, name),
        (Some(name), Some(figure)) => {
            let none = "only scenarios have metrics, and the history has no scenario";
            return Err(format!("`{figure}`: {none} `{name}`").into());
        }
        (Some(name), None) => describe_failures(&nights, name)?,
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
fn failure_names(nights: &[NightlyRun]) -> BTreeSet<&str> {
    nights.iter().flat_map(NightlyRun::findings).map(|failure| failure.what.as_str()).collect()
}

/// Describes the failures with this name, including those of runs with an injected bug.
fn describe_failures(nights: &[NightlyRun], name: &str) -> Result<String> {
    let is_named = |failure: &&RecordedFailure| failure.name() == name || failure.what == name;
    let failures = nights.iter().flat_map(NightlyRun::findings).filter(is_named);
    let full_names: BTreeSet<&str> = failures.map(|failure| failure.what.as_str()).collect();
    let one = |what| Some(describe_failure(what, &FailurePeriod::find(nights, what)?, nights.len()));
    let all: Vec<String> = full_names.into_iter().filter_map(one).collect();
    if !all.is_empty() {
        return Ok(all.join("\n"));
    }
    if crate::support::target::invariant(name).is_err() {
        return Err(format!("the history has no scenario or failure named `{name}`").into());
    }
    let nights = counted(nights.len() as u64, "nightly run");
    Ok(format!("No violation of {name} in {nights}. Some runs may not have checked it.\n"))
}

fn item(label: &str, words: &str) -> String {
    labelled(label, words, LABEL_WIDTH, text::width())
}

/// The date and commit of a nightly run.
fn when(night: &NightlyRun) -> String {
    format!("{}, {}", night.day(), night.commit_words())
}

fn overview(nights: &[NightlyRun], last: &NightlyRun) -> String {
    let sum = |of: fn(&ScenarioResults) -> u64| {
        nights.iter().flat_map(|night| night.scenarios.values()).map(of).fold(0, u64::saturating_add)
    };
    let mut lines = format!("{}\n", counted(nights.len() as u64, "nightly run"));
    lines += &item("last", &format!("{} on {}", last.verdict, when(last)));
    lines += &item("seeds run", &count(sum(|scenario| scenario.seeds)));
    lines += &item("simulated", &simulated(sum(|scenario| scenario.simulated_ms)));
    let is_unfinished = |night: &&NightlyRun| night.failures.iter().any(RecordedFailure::is_unfinished_work);
    let unfinished: Vec<&NightlyRun> = nights.iter().filter(is_unfinished).collect();
    if let Some(latest) = unfinished.last() {
        let runs = counted(unfinished.len() as u64, "run");
        lines += &item("unfinished", &format!("{runs} timed out or stopped early, last on {}", latest.day()));
    }
    let row = |what: &str| {
        let period = FailurePeriod::find(nights, what)?;
        Some(vec![what.to_owned(), period.last.day().to_owned(), period.since.commit_words().to_owned()])
    };
    let rows: Vec<_> = failure_names(nights).into_iter().filter_map(row).collect();
    if !rows.is_empty() {
        lines += &format!("\n{}", table(&["", "last seen", "first bad commit"], &rows, text::width()));
    }
    lines
}

/// Describes when a failure was last seen, and its first bad and last good commit.
fn describe_failure(
    what: &str,
    FailurePeriod { last, since, without }: &FailurePeriod<'_>,
    nights: usize,
) -> String {
    let failure = last.saw(what).expect("the failure was found in this run");
    let mut lines = format!("{what}\n") + &item("last", &when(last)) + &item("", &failure.saw);
    lines += &item("first bad commit", &when(since));
    let good = without.map_or_else(|| format!("none in {}", counted(nights as u64, "nightly run")), when);
    lines += &item("last good", &good);
    // Commands are not wrapped, so that they can be pasted.
    let repeat = failure.repeat.iter().map(|repeat| format!("  {:<1$}{repeat}\n", "repeat", LABEL_WIDTH - 2));
    lines + &repeat.collect::<String>()
}

/// A scenario's total seeds, and its metrics in the last nightly run that included it.
fn describe_scenario(nights: &[NightlyRun], name: &str) -> String {
    let mut all = nights.iter().filter_map(|night| Some((night, night.scenarios.get(name)?)));
    let sum = |of: fn(&ScenarioResults) -> u64| {
        count(all.clone().map(|(_, one)| of(one)).fold(0, u64::saturating_add))
    };
    let seeds = item("seeds run", &format!("{}, {} failed", sum(|one| one.seeds), sum(|one| one.failed)));
    let (night, last) = all.next_back().expect("some nightly run included the scenario");
    let row = |(figure, value): (&String, &u64)| vec![figure.clone(), figure_words(figure, *value)];
    let figures =
        table(&["metric", "last"], &last.figures.iter().map(row).collect::<Vec<_>>(), text::width());
    format!("{name}\n{seeds}{}\n{figures}", item("last", &when(night)))
}

/// One metric of a scenario in each nightly run.
fn trend(nights: &[NightlyRun], scenario: &str, figure: &str) -> Result<String> {
    let all = nights.iter().filter_map(|night| Some((night, night.scenarios.get(scenario)?)));
    let row = |(night, one): (&NightlyRun, &ScenarioResults)| {
        let value = figure_words(figure, *one.figures.get(figure)?);
        Some(vec![night.day().to_owned(), night.commit_words().to_owned(), value])
    };
    let rows: Vec<_> = all.clone().filter_map(row).collect();
    if rows.is_empty() {
        let known: BTreeSet<_> = all.flat_map(|(_, one)| one.figures.keys()).map(String::as_str).collect();
        let known = known.into_iter().collect::<Vec<_>>().join(", ");
        return Err(format!("{scenario} has no metric `{figure}`; available metrics: {known}").into());
    }
    Ok(format!("{scenario}: {figure}\n{}", table(&["date", "commit", "value"], &rows, text::width())))
}
