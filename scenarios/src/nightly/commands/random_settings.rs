//! `groundhog random-settings`: runs scenarios with random legal settings.

use crate::error::Result;
use crate::input::arguments::parse_bug;
use crate::input::durations::YEAR;
use crate::input::targets::{self, Target};
use crate::process::clock::Instant;
use crate::process::invocation::command;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::random_settings::{PHASE, RandomRuns, RandomTally, Verdict, allows_scripts, can_have_script};
use crate::results::exit::{folder_timestamp, print_with_statistics};
use crate::runner::campaign::monitor::{Limits, Monitor, OnForcedExit};
use crate::runner::campaign::signals;
use crate::runner::failures::ShrinkResult;
use crate::runner::options::{Jobs, check_seed_range};
use crate::runner::shrinking::{Budget, shrink};
use crate::runner::triage::Phase;
use clap::Args;
use groundhog_core::words::counted;
use groundhog_engine::bugs::Bug;
use groundhog_reports::folder::{PLAN, atomic_write::write_files};
use groundhog_reports::format::file_stem;
use groundhog_reports::{Exit, Failure, RunFolder, exit};
use groundhog_sim::plan::Plan;
use groundhog_sim::protections;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;

/// The default memory limit, and no time limit.
const LIMITS: Limits = Limits { memory_bytes: None, ..Limits::NONE };

#[derive(Args)]
#[command(arg = crate::runner::options::shrink_for())]
pub struct Arguments {
    /// Scenarios, scenario files, or protections (for all of their scenarios).
    #[arg(value_name = "SCENARIO", default_value = "all")]
    scenarios: Vec<String>,
    /// Number of runs.
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..))]
    runs: u64,
    /// The first seed.
    #[arg(long, value_name = "N", default_value_t = 0)]
    from: u64,
    /// Give every run a random script [default: half of the runs]
    #[arg(long)]
    scripts: bool,
    /// Enable an injected bug.
    #[arg(long, value_name = "ID", value_parser = parse_bug)]
    bug: Vec<Bug>,
    /// Do not shrink failures, and save no file.
    #[arg(long)]
    no_shrink: bool,
    /// Print the result, the repeat command and any random script of every run.
    #[arg(long, short, conflicts_with = "json")]
    verbose: bool,
    /// Print the tally and every failure as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    jobs: Jobs,
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    check_seed_range(arguments.from, arguments.runs)?;
    if arguments.scripts && !allows_scripts() {
        return Err("--scripts is only for the built-in protections, because random scripts exceed what others guarantee".into());
    }
    let targets = select_targets(arguments)?;
    let monitor = Monitor::listen(LIMITS)?;
    let tally = Mutex::new(RandomTally::default());
    let lock_tally = || tally.lock().expect("counting does not panic");
    // Every run counts as not run until its result is recorded.
    lock_tally().not_run = arguments.runs;
    // If a run ignores a request to stop, the monitor calls this, so that the results so far are still
    // printed.
    let finish = || print_results(&lock_tally(), &monitor, arguments.json);
    let runs = RandomRuns {
        targets: &targets,
        bugs: &arguments.bug,
        older: None,
        comparer: None,
        only_scripts: arguments.scripts,
        jobs: arguments.jobs.threads(),
        // The command has no time limit.
        deadline: Instant::now() + YEAR,
        monitor: &monitor,
        on_forced_exit: &finish,
        command,
    };
    let mut first_violations = BTreeMap::new();
    let progress = Progress::new(Some(arguments.runs), "runs");
    let seeds = (0..arguments.runs).map(|index| arguments.from + index);
    monitor.enforce_limits(&finish, || {
        runs.run(seeds, |seed, repeat, verdict, reach| {
            if arguments.verbose {
                let repeat = repeat.replace('\n', "\n    ");
                progress.suspend(|| text::out(&format!("{verdict}\n  {repeat}\n")));
            }
            if let Verdict::Violated(run) = &verdict {
                first_violations
                    .entry(run.judgement.worst().invariant)
                    .or_insert_with(|| (seed, run.plan.clone()));
            }
            lock_tally().record(seed, verdict);
            lock_tally().reach.merge(reach);
            progress.step(|| lock_tally().failed_runs());
        });
    });
    progress.finish();
    for (invariant, (seed, plan)) in first_violations {
        if arguments.no_shrink || monitor.is_stopped() || signals::is_interrupted() {
            break;
        }
        let minimal = save_minimal_case(&plan, invariant, &arguments.jobs.budget(), &finish);
        lock_tally().add_minimal_case(invariant, seed, &minimal);
    }
    Ok(finish())
}

/// Saves the plan in a folder of its own, and a minimal case beside it.
fn save_minimal_case(
    plan: &Plan,
    invariant: &str,
    budget: &Budget,
    on_forced_exit: OnForcedExit<'_>,
) -> ShrinkResult {
    let name =
        format!("{}{}-{}", Phase::RandomSettings.folder_prefix(), file_stem(&plan.scenario), plan.seed);
    let saved = RunFolder::begin(&Path::new("out").join(name), &folder_timestamp(), None)
        .and_then(|folder| write_files(folder.path(), &[(PLAN.to_owned(), plan.to_json())]).map(|_| folder));
    match saved {
        Ok(folder) => ShrinkResult::of(shrink(plan, invariant, None, budget, on_forced_exit), folder.path()),
        Err(error) => ShrinkResult::No(error.to_string()),
    }
}

/// Resolves the named scenarios and protections. Rejects fixed plans, and injected bugs that no scenario can
/// have.
fn select_targets(arguments: &Arguments) -> Result<Vec<Target>> {
    let mut targets = Vec::new();
    for name in &arguments.scenarios {
        if protections::all().iter().any(|protection| protection.id() == name) {
            let all = targets::find("all", &[])?;
            targets.extend(all.into_iter().filter(|target| target.protection().id() == name));
        } else {
            targets.extend(targets::find(name, &[])?);
        }
    }
    if targets.is_empty() {
        return Err(format!("there is no scenario for {}", arguments.scenarios.join(", ")).into());
    }
    for target in &targets {
        // This fails for a fixed plan, which has no settings to change.
        target.check_scenario_option("random-settings", /* is_given */ true)?;
    }
    if arguments.scripts {
        targets.retain(can_have_script);
        if targets.is_empty() {
            return Err(format!("--scripts: {} cannot have a script", arguments.scenarios.join(", ")).into());
        }
    }
    for bug in &arguments.bug {
        if !targets.iter().any(|target| target.protection().vocabulary().bugs.contains(bug)) {
            return Err(format!("--bug {}: none of these scenarios has its protection", bug.id()).into());
        }
    }
    Ok(targets)
}

fn print_results(tally: &RandomTally, monitor: &Monitor, json: bool) -> Exit {
    let runs = counted(tally.runs, "run");
    let mut failures = tally.failures();
    if let Some(reason) = monitor.reason() {
        // The monitor stopped the command early. Where the message would name the scenario of the stopped
        // run, it names this phase instead.
        let scenario_name = |_target_index: usize| PHASE;
        let (subject, message) = reason.describe(&runs, scenario_name);
        failures.push(Failure::new(Exit::Incomplete, subject, message));
    }
    if failures.is_empty() && !tally.checked_anything() {
        failures.push(Failure::new(Exit::NothingChecked, PHASE, "no run was checked to its end"));
    }
    print_with_statistics(&failures, json, || {
        if json {
            text::json(tally);
        } else {
            let verdict = exit(&failures).coloured(text::colour());
            text::out(&(tally.table(text::width()) + &tally.list_missed_saboteurs(text::width())));
            text::out(&format!("{verdict}   {runs} with random settings\n"));
        }
    })
}
