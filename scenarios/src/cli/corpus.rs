//! `groundhog corpus`: runs, lists and adds regression cases.

use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::corpus::{self, Corpus, RegressionCase};
use crate::runner::exit::{exit_on_interrupt, print_answer, print_failures, print_with_statistics};
use crate::runner::options::Jobs;
use crate::support::Result;
use crate::support::external::{self, with_program};
use crate::support::invocation::{command, this_call};
use crate::support::print::text;
use crate::support::registration::REGISTERED;
use crate::support::simulate::{self, RunSettings};
use crate::support::target::{self, unknown_in};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use groundhog_reports::{Exit, count, counted, file_stem, labelled};
use groundhog_sim::explore::SCHEDULE_SEEDS;
use groundhog_sim::plan::{Plan, Regression};
use std::collections::BTreeSet;
use std::path::PathBuf;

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

/// The `--corpus` option.
#[derive(Args, Clone, Debug, Default)]
pub struct Folders {
    /// A folder of regression cases to use in addition to the built-in ones; repeatable
    #[arg(long, value_name = "DIR")]
    pub corpus: Vec<PathBuf>,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    match &arguments.what {
        None => run(&arguments.run),
        Some(Action::Run(arguments)) => run(arguments),
        Some(Action::List(folders)) => print_answer(&listed(&corpus::all(&folders.corpus)?)),
        Some(Action::Add(arguments)) => add(arguments),
    }
}

fn run(arguments: &Run) -> Result<Exit> {
    let mut corpus = corpus::all(&arguments.folders.corpus)?;
    let names = || corpus.cases.iter().map(|case| case.name.as_str());
    if let Some(name) = arguments.names.iter().find(|name| !names().any(|known| known == *name)) {
        return Err(unknown_in("corpus list", "regression case", name, names()).into());
    }
    corpus.cases.retain(|case| arguments.names.is_empty() || arguments.names.contains(&case.name));
    let monitor = Monitor::listen(Limits::NONE)?;
    let left = |cases| corpus::left(cases, "interrupted before").repeat(this_call());
    let on_forced_exit = || print_failures(&[left(corpus.cases.len() as u64)], false);
    let run_settings = RunSettings::stopped_by(&monitor.stop);
    let check = || corpus::check_all(&corpus, arguments.jobs.threads(), &run_settings, || {});
    let mut results = monitor.enforce_limits(&on_forced_exit, check);
    let part = results.part();
    let cases = format!("{} of {}", count(part.passed), counted(part.of, "regression case"));
    let (verdict, runs) = (part.verdict.coloured(text::colour()), counted(results.runs, "run"));
    let line = format!("{verdict}   {cases}, {runs} under {SCHEDULE_SEEDS} schedule seeds\n");
    if !results.left.is_empty() {
        results.failures.push(left(results.left.len() as u64));
    }
    Ok(print_with_statistics(&results.failures, false, || text::out(&line)))
}

fn listed(corpus: &Corpus) -> String {
    let line = |RegressionCase { name, plan, shows, regression, .. }: &RegressionCase| {
        let with = if plan.bugs.is_empty() { "" } else { ", with " };
        let what = format!("{shows} since {}{with}{}", regression.added, plan.bugs.join(", "));
        let [what, why] = [&what, &regression.reason].map(|words| text::wrapped(words, text::width(), 2));
        format!("{name}\n  {what}\n  {why}\n")
    };
    corpus.cases.iter().map(line).collect()
}

#[derive(Args)]
pub struct Add {
    /// The plan file, preferably a minimal case.
    plan: String,
    /// A sentence that describes the bug.
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    reason: String,
    /// The invariant to check [default: the one that the plan was shrunk for, or the only one that it violates]
    #[arg(long, value_name = "ID", value_parser = target::invariant)]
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
    let here = corpus::repository_folder();
    let nowhere = "specify a folder for regression cases, such as --corpus corpus";
    let folder = arguments.corpus.clone().or_else(|| here.clone()).ok_or(nowhere)?;
    let plan = target::plan(&arguments.plan)?;
    if plan.actions.is_empty() {
        return Err(format!("{} has no action, so it would check nothing", arguments.plan).into());
    }
    let invariant = exit_on_interrupt(&this_call(), || invariant(&plan, arguments))??;
    let name = arguments.name.as_deref().map_or_else(|| corpus::name_of(&plan, &invariant), file_stem);
    let added = jiff::Timestamp::now().strftime("%Y-%m-%d").to_string();
    let regression = Some(Regression { added, reason: arguments.reason.clone() });
    let plan = Plan { shows: Some(invariant.clone()), regression, ..plan };
    let path = corpus::add(&folder, &name, &plan, arguments.replace)?;
    let must = if plan.bugs.is_empty() {
        "hold"
    } else {
        "be violated with its injected bugs and hold without them"
    };
    let runs = if here.is_some_and(|here| path.starts_with(here)) {
        "automatically after the next build, or now with"
    } else if REGISTERED.get().is_some() && !external::is_active() {
        "automatically once `Own.corpus` lists it, or now with"
    } else {
        "with"
    };
    let run = with_program(command(["corpus", "run", &name, "--corpus", &folder.display().to_string()]));
    let item = |label, words: String| labelled(label, &words, 10, text::width());
    let expects = item("expects", format!("{invariant} must {must}, under {SCHEDULE_SEEDS} schedule seeds"));
    let runs = item("runs", runs.to_owned());
    // Commands are not wrapped, so that they can be pasted.
    print_answer(&format!("added     {}\n{expects}{runs}          {run}\n", path.display()))
}

/// The invariant of a new case: the one given with `--invariant`, else the one that the plan was shrunk for,
/// else the only one that it violates.
fn invariant(plan: &Plan, arguments: &Add) -> Result<String> {
    let outcome = simulate::simulate(plan, &RunSettings::default())?;
    let broken: BTreeSet<&str> = outcome.violations.iter().map(|violation| violation.invariant).collect();
    let broken: Vec<&str> = broken.into_iter().collect();
    let named = arguments.invariant.clone().or_else(|| plan.shows.clone());
    let nothing =
        "violates no invariant; if the bug is already fixed, specify the invariant with --invariant";
    let what = match (named, &broken[..]) {
        // A plan for a fixed bug no longer fails, but is still a useful regression case.
        (Some(shows), _) if plan.bugs.is_empty() || broken.contains(&shows.as_str()) => return Ok(shows),
        (Some(shows), _) => format!("does not violate {shows}"),
        (None, [only]) => return Ok((*only).to_owned()),
        (None, []) => nothing.to_owned(),
        (None, _) => format!("violates {}; choose one with --invariant", broken.join(", ")),
    };
    Err(format!("{} {what}", arguments.plan).into())
}
