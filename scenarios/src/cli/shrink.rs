//! `groundhog shrink`: reduces a failing plan to a minimal case.

use crate::runner::campaign::signals;
use crate::runner::diagnosis;
use crate::runner::exit::{WriteErrors, print_failures, print_with_statistics};
use crate::runner::explanation::Explanation;
use crate::runner::options::{Jobs, Polls};
use crate::runner::results::failures::of_violation;
use crate::runner::shrinking::{self, Budget, FirstRun, ShrunkPlan, folder_of};
use crate::support::durations::time;
use crate::support::external::with_program;
use crate::support::invocation::command;
use crate::support::print::text;
use crate::support::simulate::{self, RunSettings};
use crate::support::{Result, target};
use clap::Args;
use groundhog_reports::input::without_gz;
use groundhog_reports::{Exit, Failure, count, hex};
use groundhog_sim::explore::shrink::{CandidateResult, ShrinkError};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};
use std::time::Duration;

const EXITS: &str = "Exit codes:\n  1  the plan was shrunk, or is already minimal\n  2  invalid arguments or plan, \
         or the plan violates no invariant\n  3  a run was stopped by a limit\n  4  the original or the \
         shrunk plan is not deterministic";

#[derive(Args)]
#[command(after_help = EXITS)]
pub struct Arguments {
    /// The failing plan file (.json).
    plan: String,
    /// The invariant that must stay violated [default: the one recorded in the plan, or the first one violated]
    #[arg(long, value_name = "ID", value_parser = target::invariant)]
    invariant: Option<String>,
    /// Real-time limit, after which the best result so far is written [default: GROUNDHOG_SHRINK_TIME, or 60s]
    #[arg(long = "for", value_name = "TIME", value_parser = time)]
    for_time: Option<Duration>,
    /// The output file. Its timeline is written next to it as .txt [default: PLAN-shrunk.json]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    jobs: Jobs,
    #[command(flatten)]
    polls: Polls,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let Arguments { plan: path, json, polls: Polls { max_polls }, .. } = arguments;
    let plan = target::plan(path)?;
    let file = output_file(arguments)?;
    // Check the output path before spending time on shrinking.
    let folder = folder_of(&file);
    let held = std::fs::create_dir_all(folder).and_then(|()| tempfile::tempfile_in(folder));
    held.map_err(|why| format!("cannot write {}: {why}", file.display()))?;
    signals::listen()?;
    let stopped = |cut: &Cut| {
        let saw = format!("the run was stopped early ({cut:?}), so its violations are unknown");
        let failure = Failure::new(Exit::Incomplete, path, saw).repeat(with_program(command(["run", path])));
        Ok(print_failures(&[failure], *json))
    };
    let outcome =
        simulate::simulate(&plan, &RunSettings { max_polls: *max_polls, ..RunSettings::default() })?;
    if let Some(cut) = &outcome.cut {
        return stopped(cut);
    }
    let invariant = invariant(arguments, &plan, &outcome)?;
    let time = arguments.for_time.unwrap_or_else(shrinking::time_limit);
    let budget = Budget { time, max_polls: *max_polls, ..arguments.jobs.budget() };
    let on_forced_exit = || {
        text::err("error: a candidate run hangs and cannot be stopped; nothing was written\n");
        Exit::Incomplete
    };
    let first = FirstRun {
        fingerprint: Some(outcome.fingerprint),
        result: Some(CandidateResult::of(&outcome, invariant)),
    };
    let small = match shrinking::shrink_from(&plan, invariant, first, &budget, &on_forced_exit) {
        Ok(small) => small,
        Err(ShrinkError::Cut(cut)) => return stopped(&cut),
        Err(ShrinkError::Run(error)) => return Err(error.into()),
        // The first run, above, did violate the invariant.
        Err(error @ (ShrinkError::Flaky(_) | ShrinkError::NotBroken { .. })) => {
            let failure = shrinking::flaky(&error).repeat(with_program(command(["run", path, "--check"])));
            return Ok(print_failures(&[failure], *json));
        }
    };
    let mut write_errors = WriteErrors::default();
    let explanation = small.explain();
    let written =
        write_errors.record(small.write(&file, explanation.as_ref())).map(|()| file.display().to_string());
    let repeat = with_program(command(["replay", written.as_deref().unwrap_or(path)]));
    let mut failure = of_violation(&small.shrunk.violation, repeat);
    let known = explanation.as_ref().and_then(Explanation::diagnosis);
    failure.details.extend(diagnosis::details(&small.shrunk.plan, invariant, known, Some(folder)));
    if let Some(explanation) = &explanation {
        failure = explanation.add_to(failure);
    }
    let mut failures = vec![failure];
    write_errors.append_to(&mut failures);
    Ok(print_with_statistics(&failures, *json, || {
        if *json {
            print_json(&small, explanation.as_ref(), &file, written.is_some());
        } else {
            print_result(&small, written.as_deref().unwrap_or("not written"));
        }
    }))
}

/// Chooses an output path that overwrites neither a plan nor a timeline.
fn output_file(arguments: &Arguments) -> Result<PathBuf> {
    let is_free = |file: &Path| !file.exists() && !file.with_extension("txt").exists();
    let Some(file) = &arguments.out else {
        let plan = without_gz(Path::new(&arguments.plan));
        let stem = plan.file_stem().unwrap_or_default().to_string_lossy();
        let numbered = (2..).map(|number| format!("{stem}-shrunk-{number}.json"));
        let names = std::iter::once(format!("{stem}-shrunk.json")).chain(numbered);
        let mut files = names.map(|name| plan.with_file_name(name));
        return Ok(files.find(|file| is_free(file)).expect("some number is free"));
    };
    let what = if !is_free(file) {
        "the file or its .txt timeline already exists; use a different name"
    } else if file.extension().is_none_or(|kind| !kind.eq_ignore_ascii_case("json")) {
        "expected a file name that ends with .json"
    } else {
        return Ok(file.clone());
    };
    Err(format!("--out {}: {what}", file.display()).into())
}

/// The invariant to shrink for: the one given with `--invariant`, else the one recorded in the plan, else the
/// first one violated.
fn invariant(arguments: &Arguments, plan: &Plan, outcome: &Outcome) -> Result<&'static str, String> {
    let broken = || outcome.violations.iter().map(|violation| violation.invariant);
    let named = |id: &String| broken().find(|invariant| invariant == id);
    let path = &arguments.plan;
    if let Some(asked) = &arguments.invariant {
        return named(asked).ok_or_else(|| format!("{path} does not violate {asked} in this build"));
    }
    let shown = plan.shows.as_ref().and_then(named).or_else(|| broken().next());
    shown.ok_or_else(|| format!("{path} violates no invariant in this build: there is nothing to shrink"))
}

fn print_result(small: &ShrunkPlan, written: &str) {
    let (width, shrunk) = (text::width(), &small.shrunk);
    let minimal = if shrunk.one_minimal {
        "The plan is minimal: removing any one action, fault, node or link makes the invariant hold."
    } else if signals::is_interrupted() {
        "INTERRUPTED: the plan may not be minimal."
    } else {
        "Time ran out: the plan may not be minimal. Increase --for to shrink it further."
    };
    let (line, runs, minimal) = (small.line(), count(shrunk.runs), text::wrapped(minimal, width, 0));
    text::out(&format!("{line}, {runs} runs\n{minimal}\n"));
    if shrunk.holds_without_bugs == Some(true) {
        let bugs = shrunk.plan.bugs.join(", ");
        let holds = format!("The same plan without {bugs} does not violate this invariant.");
        text::out(&format!("\n{}\n", text::wrapped(&holds, width, 0)));
    }
    text::out(&format!("\nplan      {written}\n"));
}

fn print_json(small: &ShrunkPlan, explanation: Option<&Explanation>, file: &Path, written: bool) {
    let (shrunk, violation) = (&small.shrunk, &small.shrunk.violation);
    text::json(&serde_json::json!({
        "invariant": violation.invariant,
        "saw": violation.saw,
        "at_us": violation.at.as_us(),
        "node": violation.node,
        "plan": file,
        "timeline": file.with_extension("txt"),
        "written": written,
        "interrupted": signals::is_interrupted(),
        "from": shrunk.from,
        "to": shrunk.to,
        "words": shrunk.plan.sentences(),
        "cause": explanation.map(|explanation| &explanation.cause),
        "runs": shrunk.runs,
        "one_minimal": shrunk.one_minimal,
        "holds_without_bugs": shrunk.holds_without_bugs,
        "fingerprint": hex(&shrunk.fingerprint),
        "real_time_ms": u64::try_from(small.took.as_millis()).unwrap_or(u64::MAX),
    }));
}
