//! Capacity sizing: finds the load that a limit sustains, or the limit that a load needs.
//!
//! Simulated metrics are exact, so the same command always gives the same answer.
//!
//! An [`Experiment`] is the validated question: a key to vary, its values, and the requirements. There is one
//! search for each combination of the `--by` values.
//!
//! [`trials`] runs the searches, [`answer`] interprets each, and [`output`] and [`summary`] present the
//! results. Without a key to vary, [`all_limits`] sizes every limit at once. Both have one [`ending`].

mod all_limits;
mod answer;
mod assumptions;
mod batches;
mod bottleneck;
mod calm;
mod confidence;
mod confirmation;
mod early_end;
mod ending;
mod evidence;
mod experiment;
mod html_report;
mod levels;
mod limit;
mod long_run;
mod metric_list;
mod objections;
mod output;
mod relief;
mod rise;
mod runs;
mod sampling;
mod search;
mod sequential;
mod summary;
mod trials;

use crate::error::Result;
use crate::input::durations::parse_real_time;
use crate::input::scenario_file::question::Question;
use crate::process::print::text;
use crate::results::exit::{WriteErrors, claim_folder, print_failures};
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::options::{Jobs, PlanOptions, Polls};
use clap::Args;
use experiment::{Experiment, combined_question};
use groundhog_reports::Exit;
use output::{Presentation, Results};
use runs::{Runner, stopped_failure};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Args)]
pub struct Arguments {
    /// A question (`groundhog list questions`), a scenario, or a scenario file (.toml)
    #[arg(required = true)]
    scenario: Option<String>,
    #[command(flatten)]
    question: Question,
    /// The first seed of each trial
    #[arg(long, value_name = "N", default_value_t = 0)]
    from: u64,
    /// Time limit, such as 90s or 10m, after which the best safe answer so far is printed
    #[arg(long = "for", value_name = "TIME", value_parser = parse_real_time)]
    for_time: Option<Duration>,
    #[command(flatten)]
    plan_options: PlanOptions,
    /// Run the scenario once and list the metrics that a requirement can name
    #[arg(long, conflicts_with_all = ["Question", "json", "csv", "out", "for_time"])]
    metrics: bool,
    /// Without --vary, also list the limits that need no change
    #[arg(long, short)]
    verbose: bool,
    /// Print the answer and the trials as JSON
    #[arg(long)]
    json: bool,
    /// Print the trials, or all limits, as CSV
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    /// Write report.html, its charts, summary.json and trials.csv or limits.csv into this folder
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    jobs: Jobs,
    #[command(flatten)]
    polls: Polls,
    #[command(flatten)]
    limits: Limits,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let name = arguments.scenario.as_ref().expect("clap requires a scenario");
    if arguments.metrics {
        return list_metrics(name, arguments);
    }
    let question = combined_question(name, arguments)?;
    if question.vary.is_empty() {
        all_limits::main(name, arguments, &question)
    } else {
        answer_question(name, arguments, question)
    }
}

fn answer_question(name: &str, arguments: &Arguments, question: Question) -> Result<Exit> {
    let experiment = Experiment::new(name, arguments, question)?;
    run_and_present(name, arguments, |runner| {
        let mut measurements = trials::run_experiment(runner, &experiment)?;
        relief::find_bottlenecks(runner, &experiment, &mut measurements);
        Ok(Results::new(&experiment, measurements))
    })
}

fn run_and_present<P: Presentation>(
    name: &str,
    arguments: &Arguments,
    work: impl FnOnce(&Runner<'_>) -> Result<P>,
) -> Result<Exit> {
    let folder =
        arguments.out.as_ref().map(|folder| claim_folder(folder, /* kept file */ None)).transpose()?;
    let is_machine_readable = arguments.json || arguments.csv;
    let monitor = Monitor::listen(arguments.limits)?;
    let on_forced_exit = || print_failures(&[stopped_failure(&monitor, name)], is_machine_readable);
    let mut results = monitor.enforce_limits(&on_forced_exit, || work(&Runner::new(arguments, &monitor)))?;

    let mut write_errors = WriteErrors::default();
    if let Some(folder) = &folder {
        write_errors.record(results.write(folder.path()));
    }
    write_errors.append_to(results.failures());
    if arguments.json {
        text::json(&results.to_json());
    } else if arguments.csv {
        text::out(&results.csv());
        text::err(results.details_text());
    } else {
        text::out(&results.terminal_text());
    }
    Ok(print_failures(results.failures(), is_machine_readable))
}

/// Runs one seed and prints its metrics, for `--metrics`.
fn list_metrics(name: &str, arguments: &Arguments) -> Result<Exit> {
    let target = arguments.plan_options.target(name, arguments.from)?;
    // A fixed plan has no seeds, so reject `--from` if the target is one.
    target.check_scenario_option("--from", arguments.from > 0)?;
    let monitor = Monitor::listen(arguments.limits)?;
    let on_forced_exit = || print_failures(&[stopped_failure(&monitor, name)], /* json */ false);
    let (metrics, failures) =
        monitor.enforce_limits(&on_forced_exit, || Runner::new(arguments, &monitor).measure_once(target));
    text::out(&metric_list::render(&metrics));
    Ok(print_failures(&failures, /* json */ false))
}
