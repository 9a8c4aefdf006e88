//! `groundhog shrink`: reduces a failing plan to a minimal case.
//!
//! It runs the plan, or the start of a long one, to choose the invariant, shrinks the plan for as long as that invariant stays
//! violated, and writes the minimal case and its timeline. The violation is then reported as a failure, so
//! success has exit code 1.

use crate::error::Result;
use crate::input::arguments::parse_invariant;
use crate::input::durations::parse_real_time;
use crate::input::targets;
use crate::process::clock::Instant;
use crate::process::external::with_program;
use crate::process::invocation::command;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::results::exit::{WriteErrors, check_writable, print_failures, print_with_statistics};
use crate::runner::campaign::monitor::run_with_watcher;
use crate::runner::campaign::signals;
use crate::runner::explanation::{Explanation, add_findings, severity};
use crate::runner::failures::violation_failure;
use crate::runner::options::{Jobs, Polls};
use crate::runner::recording::{Recording, simulate_or_record};
use crate::runner::shrinking::{self, Budget, Criterion, FirstRun, ShrunkPlan, folder_of};
use crate::runner::simulate::RunSettings;
use clap::Args;
use groundhog_core::explore::shrink::{ShrinkError, Size};
use groundhog_core::words::count;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::format::hex;
use groundhog_reports::input::without_gz;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::{Cut, Outcome, Violation};
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

const EXITS: &str = "Exit codes:\n  1  the plan was shrunk, or is already minimal\n  2  invalid arguments or plan, \
         or the plan violates no invariant\n  3  a run was stopped by a limit\n  4  the original or the \
         shrunk plan is not deterministic";

/// How long work may continue after the time limit or an interrupt.
const GRACE: Duration = Duration::from_millis(1_500);

#[derive(Args)]
#[command(after_help = EXITS)]
pub struct Arguments {
    /// The failing plan file (.json).
    plan: String,
    /// The invariant that must stay violated [default: the one recorded in the plan, or the one that `run` reports]
    #[arg(long, value_name = "ID", value_parser = parse_invariant)]
    invariant: Option<String>,
    /// Real-time limit, after which the best result so far is written [default: GROUNDHOG_SHRINK_TIME, or 60s]
    #[arg(long = "for", value_name = "TIME", value_parser = parse_real_time)]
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
    let plan = targets::read_plan(path)?;
    let out_file = output_file(arguments)?;
    // Check the output path before spending time on shrinking.
    check_writable(&out_file)?;
    signals::listen()?;
    let report_stopped_run = |cut: &Cut| {
        let message = format!("the run was stopped early ({cut}), so its violations are unknown");
        let failure =
            Failure::new(Exit::Incomplete, path, message).repeat(with_program(command(["run", path])));
        Ok(print_failures(&[failure], *json))
    };
    let started = Instant::now();
    let time = arguments.for_time.unwrap_or_else(shrinking::time_limit);
    let original_size = Size::of(&plan);
    // The default limit is for the search, which needs the result of a first run however long that takes.
    let first_run_end = arguments.for_time.and_then(|time| started.checked_add(time + GRACE));
    let (plan, outcome, recording) = run_first(arguments, plan, first_run_end)?;
    if let Some(cut) = &outcome.cut {
        return report_stopped_run(cut);
    }
    let invariant = choose_invariant(arguments, &plan, &outcome)?;

    let time = if arguments.for_time.is_some() { time.saturating_sub(started.elapsed()) } else { time };
    let budget = Budget { time, max_polls: *max_polls, ..arguments.jobs.budget() };
    // How often an external program fails is measured in many further runs.
    let grace = if plan.protection.is_external() { shrinking::GRACE } else { GRACE };
    let on_forced_exit = |smallest: &Plan| write_unconfirmed(smallest, invariant, &out_file, *json);
    // The shrinker reuses the result of the run above, and compares fingerprints with it to detect
    // nondeterminism.
    let recording = recording.map(Arc::new);
    let first_run = FirstRun { fingerprint: Some(outcome.fingerprint), recording: recording.clone() };
    let mut minimal_case = match shrinking::shrink_with_grace(
        &plan,
        invariant,
        first_run,
        Criterion::VIOLATION,
        &budget,
        grace,
        &on_forced_exit,
    ) {
        Ok(minimal_case) => minimal_case,
        Err(ShrinkError::Cut(cut)) => return report_stopped_run(&cut),
        Err(ShrinkError::Run(error)) => return Err(error.into()),
        // The run above violated the invariant, so `NotBroken` also shows nondeterminism.
        Err(error @ (ShrinkError::Flaky(_) | ShrinkError::NotBroken { .. })) => {
            let failure =
                shrinking::flaky_failure(&error).repeat(with_program(command(["run", path, "--check"])));
            return Ok(print_failures(&[failure], *json));
        }
    };
    minimal_case.shrunk.from = original_size;
    let original = recording.as_ref().and_then(|recording| recording.explanations.get(invariant));
    Ok(write_and_report(arguments, &minimal_case, original, &out_file))
}

/// Runs the plan until `end` or an interrupt. If a start of a long plan fails already, that takes its place.
fn run_first(
    arguments: &Arguments,
    plan: Plan,
    end: Option<Instant>,
) -> Result<(Plan, Outcome, Option<Recording>)> {
    let run_settings = RunSettings { max_polls: arguments.polls.max_polls, ..RunSettings::default() };
    let _progress = Progress::for_single_run(Arc::clone(&run_settings.reached_us), plan.end_us);
    let poll_stop = || {
        let is_late = end.is_some_and(|end| Instant::now() >= end) && !plan.protection.is_external();
        let must_stop = signals::is_interrupted() || is_late;
        run_settings.stop.store(must_stop, Ordering::Relaxed);
        must_stop
    };
    let wanted = arguments.invariant.as_ref().or(plan.shows.as_ref());
    let is_wanted = |violation: &Violation| wanted.is_none_or(|wanted| wanted == violation.invariant);
    run_with_watcher(GRACE, poll_stop, &|| Exit::Incomplete, || {
        if let Some((start, outcome)) = shrinking::failing_start(&plan, is_wanted, &run_settings) {
            return Ok((start, outcome, None));
        }
        let (outcome, recording) = simulate_or_record(&plan, &run_settings)?;
        Ok((plan.clone(), outcome, recording))
    })
}

/// Saves a failing plan that there is no time left to run again.
fn write_unconfirmed(plan: &Plan, invariant: &str, file: &Path, json: bool) -> Exit {
    let plan = Plan { shows: None, regression: None, ..plan.clone() };
    let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let failure = match write_files(folder_of(file), &[(name, plan.to_json())]) {
        Ok(_) => {
            Failure::new(Exit::Incomplete, invariant, "stopped before the smallest plan so far was confirmed")
                .repeat(with_program(command(["shrink", &file.display().to_string()])))
        }
        Err(error) => Failure::new(Exit::Wrong, "output", error.to_string()),
    };
    print_failures(&[failure], json)
}

/// Writes the minimal case to `file`, and reports its violation as a failure. `original`
/// explains the run of the original plan, in case an external program does not fail again.
fn write_and_report(
    arguments: &Arguments,
    minimal_case: &ShrunkPlan,
    original: Option<&Explanation>,
    file: &Path,
) -> Exit {
    let Arguments { plan: path, json, .. } = arguments;
    let mut write_errors = WriteErrors::default();
    let explanation = minimal_case.explain();
    let write_result = minimal_case.write(file, explanation.as_ref());
    let written_path = write_errors.record(write_result).map(|()| file.display().to_string());
    let repeat = with_program(command(["replay", written_path.as_deref().unwrap_or(path)]));
    let failure = violation_failure(&minimal_case.shrunk.violation, repeat);
    let explanation = explanation.or_else(|| original.cloned());
    let failure =
        add_findings(failure, &minimal_case.shrunk.plan, explanation.as_ref(), Some(folder_of(file)));
    let mut failures = vec![failure];
    write_errors.append_to(&mut failures);
    print_with_statistics(&failures, *json, || {
        if *json {
            print_json(minimal_case, explanation.as_ref(), file, written_path.is_some());
        } else {
            print_result(minimal_case, written_path.as_deref().unwrap_or("not written"));
        }
    })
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
    let problem = if !is_free(file) {
        "the file or its .txt timeline already exists; use a different name"
    } else if file.extension().is_none_or(|extension| !extension.eq_ignore_ascii_case("json")) {
        "expected a file name that ends with .json"
    } else {
        return Ok(file.clone());
    };
    Err(format!("--out {}: {problem}", file.display()).into())
}

/// The invariant to shrink for: the one given with `--invariant`, else the one recorded in the plan, else the
/// most severe one, which `run` reports.
fn choose_invariant(arguments: &Arguments, plan: &Plan, outcome: &Outcome) -> Result<&'static str, String> {
    let violated = || outcome.violations.iter().map(|violation| violation.invariant);
    let find_violated = |id: &String| violated().find(|invariant| invariant == id);
    let path = &arguments.plan;
    if let Some(requested) = &arguments.invariant {
        return find_violated(requested)
            .ok_or_else(|| format!("{path} does not violate {requested} in this build"));
    }
    let chosen =
        plan.shows.as_ref().and_then(find_violated).or_else(|| violated().min_by_key(|id| severity(id)));
    chosen.ok_or_else(|| format!("{path} violates no invariant in this build: there is nothing to shrink"))
}

fn print_result(minimal_case: &ShrunkPlan, written_path: &str) {
    let width = text::width();
    let shrunk = &minimal_case.shrunk;
    let minimality = if shrunk.one_minimal {
        "The plan is minimal: removing any one action, fault, node or link makes the invariant hold."
    } else if signals::is_interrupted() {
        "INTERRUPTED: the plan may not be minimal."
    } else {
        "Time ran out: the plan may not be minimal. Increase --for to shrink it further."
    };
    let size_summary = minimal_case.summary();
    let runs = count(shrunk.runs);
    let minimality = text::wrapped(minimality, width, 0);
    text::out(&format!("{size_summary}, {runs} runs\n{minimality}\n"));
    if shrunk.holds_without_bugs == Some(true) {
        let bugs = shrunk.plan.bugs.join(", ");
        let note = format!("The same plan without {bugs} does not violate this invariant.");
        text::out(&format!("\n{}\n", text::wrapped(&note, width, 0)));
    }
    text::out(&format!("\nplan      {written_path}\n"));
}

fn print_json(minimal_case: &ShrunkPlan, explanation: Option<&Explanation>, file: &Path, is_written: bool) {
    let shrunk = &minimal_case.shrunk;
    let violation = &shrunk.violation;
    text::json(&serde_json::json!({
        "invariant": violation.invariant,
        "saw": violation.saw,
        "at_us": violation.at.as_us(),
        "node": violation.node,
        "plan": file,
        "timeline": file.with_extension("txt"),
        "written": is_written,
        "interrupted": signals::is_interrupted(),
        "from": shrunk.from,
        "to": shrunk.to,
        "words": shrunk.plan.sentences(),
        "cause": explanation.map(|explanation| &explanation.cause),
        "runs": shrunk.runs,
        "one_minimal": shrunk.one_minimal,
        "holds_without_bugs": shrunk.holds_without_bugs,
        "fingerprint": hex(&shrunk.fingerprint),
        "real_time_ms": u64::try_from(minimal_case.elapsed.as_millis()).unwrap_or(u64::MAX),
    }));
}
