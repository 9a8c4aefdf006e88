//! `groundhog corpus`: runs, lists and adds regression cases.

use crate::error::Result;
use crate::input::arguments::{parse_invariant, unknown_name_error_in};
use crate::input::targets;
use crate::process::external::{self, with_program};
use crate::process::invocation::{command, current_command_line};
use crate::process::print::text;
use crate::process::registration::REGISTERED;
use crate::results::exit::{exit_on_interrupt, print_answer, print_failures, print_with_statistics};
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::corpus::{self, Corpus, RegressionCase};
use crate::runner::options::{Folders, Jobs};
use crate::runner::simulate::{self, RunSettings};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use groundhog_core::explore::SCHEDULE_SEEDS;
use groundhog_core::words::{count, counted};
use groundhog_reports::Exit;
use groundhog_reports::format::file_stem;
use groundhog_reports::text::labelled;
use groundhog_sim::plan::{Plan, Regression};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The width of the label column in the output of `corpus add`.
const LABEL_WIDTH: usize = 10;

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    what: Option<Action>,
    #[command(flatten)]
    run: Run,
}

#[derive(Subcommand)]
enum Action {
    /// Run regression cases and check every invariant.
    Run(Run),
    /// List regression cases with their invariants and reasons.
    List(Folders),
    /// Add a failing plan as a regression case.
    Add(Add),
}

#[derive(Args)]
struct Run {
    /// Names of the regression cases to run [default: all]
    names: Vec<String>,
    #[command(flatten)]
    folders: Folders,
    #[command(flatten)]
    jobs: Jobs,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    match &arguments.what {
        None => run(&arguments.run),
        Some(Action::Run(arguments)) => run(arguments),
        Some(Action::List(folders)) => print_answer(&describe_cases(&corpus::all(&folders.corpus)?)),
        Some(Action::Add(arguments)) => add(arguments),
    }
}

fn run(arguments: &Run) -> Result<Exit> {
    let mut corpus = corpus::all(&arguments.folders.corpus)?;
    let names = || corpus.cases.iter().map(|case| case.name.as_str());
    if let Some(name) = arguments.names.iter().find(|name| !names().any(|known| known == *name)) {
        return Err(unknown_name_error_in("corpus list", "regression case", name, names()).into());
    }
    corpus.cases.retain(|case| arguments.names.is_empty() || arguments.names.contains(&case.name));
    let monitor = Monitor::listen(Limits::NONE)?;
    let skipped_failure =
        |case_count| corpus::skipped_failure(case_count, "interrupted before").repeat(current_command_line());
    // If the runs ignore the request to stop, the process exits, and every case counts as skipped.
    let on_forced_exit =
        || print_failures(&[skipped_failure(corpus.cases.len() as u64)], /* json */ false);
    let run_settings = RunSettings::stopped_by(&monitor.stop);
    let no_progress_report = || {};
    let check = || {
        corpus::check_all(
            &corpus,
            arguments.jobs.threads(),
            &run_settings,
            /* is_detected */ None,
            /* triage */ None,
            no_progress_report,
        )
    };
    let mut results = monitor.enforce_limits(&on_forced_exit, check);
    results.print_notes();
    let totals = results.part();
    let suffix = if totals.passed < totals.of { " passed" } else { "" };
    let cases = format!("{} of {}{suffix}", count(totals.passed), counted(totals.of, "regression case"));
    let verdict = totals.verdict.coloured(text::colour());
    let runs = counted(results.runs, "run");
    let line = format!("{verdict}   {cases}, {runs} under {SCHEDULE_SEEDS} schedule seeds\n");
    let skipped_count = results.skipped.len() as u64;
    if skipped_count > 0 {
        results.failures.push(skipped_failure(skipped_count));
    }
    Ok(print_with_statistics(&results.failures, /* json */ false, || text::out(&line)))
}

/// The output of `corpus list`.
fn describe_cases(corpus: &Corpus) -> String {
    let describe = |RegressionCase { name, plan, invariant, regression, .. }: &RegressionCase| {
        let with = if plan.bugs.is_empty() { "" } else { ", with " };
        let summary = format!("{invariant} since {}{with}{}", regression.added, plan.bugs.join(", "));
        let [summary, reason] =
            [&summary, &regression.reason].map(|words| text::wrapped(words, text::width(), 2));
        format!("{name}\n  {summary}\n  {reason}\n")
    };
    corpus.cases.iter().map(describe).collect()
}

#[derive(Args)]
pub struct Add {
    /// The plan file, preferably a minimal case.
    plan: String,
    /// A sentence that describes the bug.
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    reason: String,
    /// The invariant to check [default: the one that the plan was shrunk for, or the only one that it violates]
    #[arg(long, value_name = "ID", value_parser = parse_invariant)]
    invariant: Option<String>,
    /// The name of the case. Characters other than letters, digits, - and _ are replaced with -.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    name: Option<String>,
    /// The destination folder [default: scenarios/corpus, only at the root of Groundhog's repository]
    #[arg(long, value_name = "DIR")]
    corpus: Option<PathBuf>,
    /// Overwrite an existing case with the same name.
    #[arg(long)]
    replace: bool,
}

fn add(arguments: &Add) -> Result<Exit> {
    let repository_folder = corpus::repository_folder();
    let folder = arguments.corpus.clone().or_else(|| repository_folder.clone());
    let folder = folder.ok_or("specify a folder for regression cases, such as --corpus corpus")?;
    let plan = targets::read_plan(&arguments.plan)?;
    if plan.actions.is_empty() {
        return Err(format!("{} has no action, so it would check nothing", arguments.plan).into());
    }
    // Choosing the invariant runs the plan, which can take long enough to be interrupted.
    let invariant_or_error =
        exit_on_interrupt(&current_command_line(), || choose_invariant(&plan, arguments))?;
    let invariant = invariant_or_error?;
    let name = arguments.name.as_deref().map_or_else(|| corpus::name_of(&plan, &invariant), file_stem);
    let added = jiff::Timestamp::now().strftime("%Y-%m-%d").to_string();
    let regression = Some(Regression { added, reason: arguments.reason.clone() });
    let plan = Plan { shows: Some(invariant.clone()), regression, ..plan };
    let path = corpus::add(&folder, &name, &plan, arguments.replace)?;

    let expectation = if plan.bugs.is_empty() {
        "hold"
    } else {
        "be violated with its injected bugs and hold without them"
    };
    let is_in_repository = repository_folder.is_some_and(|folder| path.starts_with(folder));
    let run_command =
        with_program(command(["corpus", "run", &name, "--corpus", &folder.display().to_string()]));
    let line = |label, value: String| labelled(label, &value, LABEL_WIDTH, text::width());
    let expects =
        line("expects", format!("{invariant} must {expectation}, under {SCHEDULE_SEEDS} schedule seeds"));
    let runs = line("runs", how_it_runs(is_in_repository).to_owned());
    // Commands are not wrapped, so that they can be pasted.
    print_answer(&format!("added     {}\n{expects}{runs}          {run_command}\n", path.display()))
}

/// The words that introduce the command which runs a new case.
fn how_it_runs(is_in_repository: bool) -> &'static str {
    // Unlike an external program, a third-party command has built-in cases of its own, which it lists in
    // `Own::corpus`.
    let is_third_party_command = REGISTERED.get().is_some() && !external::is_active();
    if is_in_repository {
        "automatically after the next build, or now with"
    } else if is_third_party_command {
        "automatically once `Own.corpus` lists it, or now with"
    } else {
        "with"
    }
}

/// The invariant of a new case: the one given with `--invariant`, else the one that the plan was shrunk for,
/// else the only one that it violates.
fn choose_invariant(plan: &Plan, arguments: &Add) -> Result<String> {
    let outcome = simulate::simulate(plan, &RunSettings::default())?;
    let violated: BTreeSet<&str> = outcome.violations.iter().map(|violation| violation.invariant).collect();
    let violated: Vec<&str> = violated.into_iter().collect();
    let requested = arguments.invariant.clone().or_else(|| plan.shows.clone());
    let no_violation =
        "violates no invariant; if the bug is already fixed, specify the invariant with --invariant";
    let problem = match (requested, &violated[..]) {
        // A plan for a fixed bug no longer fails, but is still a useful regression case. A plan with injected
        // bugs must fail, because its case checks that they are detected.
        (Some(id), _) if plan.bugs.is_empty() || violated.contains(&id.as_str()) => return Ok(id),
        (Some(id), _) => format!("does not violate {id}"),
        (None, [only]) => return Ok((*only).to_owned()),
        (None, []) => no_violation.to_owned(),
        (None, _) => format!("violates {}; choose one with --invariant", violated.join(", ")),
    };
    Err(format!("{} {problem}", arguments.plan).into())
}
