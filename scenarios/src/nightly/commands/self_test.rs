//! `groundhog self-test`: checks that each injected bug is detected.
//!
//! A bug passes if every search detects it, the same seeds pass without the bug, and a failing seed can be
//! shrunk.

use crate::error::Result;
use crate::input::arguments::parse_bug;
use crate::input::catalogue::SEEDS;
use crate::process::clock::Instant;
use crate::process::invocation::{command, passed_options};
use crate::process::print::text;
use crate::results::exit::{claim_folder, interrupted, print_failures};
use crate::runner::campaign::signals;
use crate::runner::options::{Jobs, check_seed_range};
use crate::runner::self_test::{Case, SEARCH_SPACING, SelfTestConfig, check_all, failures};
use clap::Args;
use groundhog_core::words::counted;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, exit};
use std::fmt::Write;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

#[derive(Args)]
#[command(arg = crate::runner::options::shrink_for())]
pub struct Arguments {
    /// Injected bugs to test [default: all]
    #[arg(value_parser = parse_bug)]
    bugs: Vec<Bug>,
    /// Number of seeds within which each search must detect the bug.
    #[arg(long, value_name = "N", default_value_t = SEEDS, value_parser = clap::value_parser!(u64).range(1..=SEARCH_SPACING))]
    seeds: u64,
    /// The first seed. Each further search starts a million seeds later.
    #[arg(long, value_name = "N", default_value_t = 0)]
    from: u64,
    /// Number of independent searches for each bug.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    starts: u64,
    /// Run one search per bug and do not shrink.
    #[arg(long, conflicts_with = "starts")]
    quick: bool,
    /// Do not shrink the first failing seed of each injected bug.
    #[arg(long)]
    no_shrink: bool,
    /// Write each minimal case to this folder.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["quick", "no_shrink"])]
    out: Option<PathBuf>,
    #[command(flatten)]
    jobs: Jobs,
    /// Print the result for every bug, including detected ones.
    #[arg(long, short)]
    verbose: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// The summary counts the minimal cases with at most this many actions and faults.
const SMALL_CASE_SIZE: usize = 10;

/// The column at which a wrapped line about a bug continues.
const WRAP_INDENT: usize = 13;

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let Arguments { seeds, from, json, .. } = *arguments;
    let all_bugs = groundhog_core::protections::bugs();
    let bugs = if arguments.bugs.is_empty() { &all_bugs } else { &arguments.bugs };
    let searches = if arguments.quick { 1 } else { arguments.starts };
    let shrinks = !arguments.quick && !arguments.no_shrink;
    let last_search_offset = (searches - 1) * SEARCH_SPACING;
    check_seed_range(from, last_search_offset + seeds)?;
    signals::listen()?;
    let began = Instant::now();
    let width = text::width();
    let on_forced_exit = || print_failures(&[interrupted("before completion")], json);
    let jobs = arguments.jobs.threads();
    let folder = arguments.out.as_deref().map(|out| claim_folder(out, /* resume_file */ None)).transpose()?;
    let out = folder.as_ref().map(|folder| folder.path());
    let config = SelfTestConfig {
        seeds,
        from,
        searches,
        shrinks,
        out,
        jobs,
        stop: Arc::default(),
        triage: None,
        on_forced_exit: &on_forced_exit,
    };
    let cases = check_all(bugs, &config, |case| {
        let is_named_by_user = !arguments.bugs.is_empty();
        let is_shown = arguments.verbose || is_named_by_user || !case.is_passed();
        if is_shown && !json {
            text::out(&describe_case(case, width));
        }
    })?;
    let failures = command_failures(bugs, &cases);
    let exit = exit(&failures);
    if json {
        text::json(&serde_json::json!({
            "verdict": exit, "exit_code": exit.code(), "injected_bugs": cases,
        }));
    } else {
        print_totals(exit, &cases, bugs.len(), began.elapsed(), seeds);
    }
    Ok(print_failures(&failures, json))
}

/// The failures of the whole command. `cases` has the results of those `bugs` that were tested.
fn command_failures(bugs: &[Bug], cases: &[Case]) -> Vec<Failure> {
    // Each failure shows a command that repeats it, with these options as the user passed them.
    let options = passed_options(&["seeds", "from", "starts", "quick", "no-shrink"]);
    let mut failures = failures(cases, &|case| command(["self-test", case.bug]) + &options);
    if cases.len() < bugs.len() {
        failures.push(interrupted(format!("{} injected bugs were not tested", bugs.len() - cases.len())));
    }
    if bugs.is_empty() {
        let message = "no registered protection declares an injected bug";
        failures.push(Failure::new(Exit::NothingChecked, "injected bugs", message));
    }
    failures
}

fn print_totals(exit: Exit, cases: &[Case], bug_count: usize, elapsed: Duration, allowed_seeds: u64) {
    let qualifier = if cases.len() == bug_count { "" } else { " tested" };
    text::out(&format!(
        "{}   {} of {}{qualifier} injected bugs detected by their expected invariants, {:.0} s\n{}",
        exit.coloured(text::colour()),
        cases.iter().filter(|case| case.is_passed()).count(),
        cases.len(),
        elapsed.as_secs_f64(),
        summary(cases, allowed_seeds),
    ));
}

fn describe_case(case: &Case, width: usize) -> String {
    let other_invariants = case.other_invariants();
    let label = if case.is_passed() {
        "detected"
    } else if case.is_detected() {
        // The seed also fails without the bug, or could not be shrunk.
        "UNSOUND "
    } else if other_invariants.is_empty() {
        "SURVIVES"
    } else {
        // An expected invariant missed the bug, but another one was violated.
        "ANOTHER "
    };
    let real_time_s = Duration::from_millis(case.real_time_ms).as_secs_f64();
    let mut lines = Vec::new();
    for trial in case.trials() {
        // For each search, the number of seeds that it needed.
        let seeds =
            trial.seeds.iter().map(|needed| needed.map_or("never".to_owned(), |count| count.to_string()));
        let unit = if trial.seeds == [Some(1)] { "seed" } else { "seeds" };
        lines.push(format!("{} after {} {unit}", trial.invariant, seeds.collect::<Vec<_>>().join(", ")));
    }
    if let Some(shrunk) = &case.shrunk {
        let size_and_time = &shrunk.words;
        lines.push(format!("shrunk to {size_and_time}"));
    }
    if !other_invariants.is_empty() {
        lines.push(format!("also violates {}", other_invariants.join(", ")));
    }
    let lines = lines.iter().map(|line| format!("           {}\n", text::wrapped(line, width, WRAP_INDENT)));
    format!("{label}  {}  ({}, {real_time_s:.1} s)\n{}", case.bug, case.scenario, lines.collect::<String>())
}

/// Reports the bug that needed the most seeds, and the sizes of the minimal cases.
fn summary(cases: &[Case], allowed_seeds: u64) -> String {
    let mut text = String::new();
    // Only the trial of the outcome invariant counts here, not that of a mechanism invariant.
    let most_seeds_needed = |case: &Case| case.outcome.seeds.iter().flatten().max().copied();
    let slowest = cases.iter().filter_map(|case| Some((most_seeds_needed(case)?, case.bug))).max();
    if let Some((seeds, bug)) = slowest {
        let _ = writeln!(text, "  slowest  {bug}, {} of {allowed_seeds} allowed", counted(seeds, "seed"));
    }
    let sizes: Vec<_> = cases.iter().filter_map(|case| Some(case.shrunk.as_ref()?.size)).collect();
    if !sizes.is_empty() {
        let small = sizes.iter().filter(|size| size.actions + size.faults <= SMALL_CASE_SIZE).count();
        let total = sizes.len();
        let _ = writeln!(
            text,
            "  shrunk   {small} of {total} to at most {SMALL_CASE_SIZE} actions and faults together"
        );
    }
    text
}
