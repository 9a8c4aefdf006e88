//! `groundhog nightly`: runs regression cases, baselines, the self-test, isolation, sweeps, real costs, random
//! settings and new seeds.
//!
//! Every phase stops at its deadline, and required work that is left over is reported as incomplete. The
//! worst phase determines the exit code.
//!
//! This file claims the output folder and selects this shard's work. `list.rs` builds the seed list,
//! `resume.rs` decides whether to resume an interrupted run, and [`Worker`] runs the phases.

mod case_sweeps;
mod checks;
pub mod commands;
mod costs;
mod deliveries;
mod isolation;
mod jobs;
mod list;
mod named_checks;
mod noise;
mod phases;
mod random_runs;
mod real_costs;
mod resume;
mod schedule;
mod seeds;
mod sweeps;

use crate::error::{Result, error_with_path};
use crate::input::arguments::parse_bug;
use crate::input::catalogue::{CATALOGUE, plans, scenario_of};
use crate::input::durations::parse_real_time;
use crate::input::targets::Target;
use crate::process::external::with_program;
use crate::process::invocation::{command, current_command_line, passed_options};
use crate::process::output_file::check_replaceable;
use crate::process::print::text;
use crate::results::baselines::Baselines;
use crate::results::exit::claim_folder;
use crate::results::history::{self, HistoryTarget};
use crate::results::run_identity::ShardSet;
use crate::results::saved::{self, Saved};
use crate::results::{Results, SummaryOptions, merge};
use crate::runner::campaign::check::OlderBuild;
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::corpus::{self, Corpus};
use crate::runner::options::{Folders, Jobs};
use crate::runner::self_test::detection_hints;
use crate::seed_list::backlog::Backlog;
use crate::seed_list::{self, NightlySpec, SEEDS_PER_DAY, Shard};
use case_sweeps::SweptCase;
use clap::Args;
use groundhog_core::plan::dice::Dice;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, RunFolder};
use list::{List, load_seed_list};
use phases::Worker;
use resume::{requested_shard_set, should_resume};
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_TIME: Duration = Duration::from_hours(1);

#[derive(Args)]
pub struct Arguments {
    /// Run only these scenarios, scenario files or folders of them, with their regression cases and injected bugs [default: all]
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<String>,
    /// Time limit, such as 5m or 1h [default: that of --list, or 1h]
    #[arg(long = "for", value_name = "TIME", value_parser = parse_real_time)]
    time: Option<Duration>,
    /// Number of seeds to run, with no time limit. If no scenario is named, expensive ones run a fraction of them.
    #[arg(long, value_name = "N", conflicts_with = "time", value_parser = clap::value_parser!(u64).range(1..=SEEDS_PER_DAY))]
    seeds: Option<u64>,
    /// Number of runs with random settings [default: up to 10,000 in a fifth of the time left; none with --seeds]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(0..=SEEDS_PER_DAY))]
    random_runs: Option<u64>,
    /// Run shard K of N; combine the results with `groundhog merge`. `auto` reads K and N from Slurm or GitLab, and
    /// `auto/N` also reads K from Kubernetes.
    #[arg(long, value_name = "K/N", value_parser = parse_shard, default_value = "1/1", hide_default_value = true)]
    shard: Shard,
    /// The first seed [default: derived from the date, after any of today's seeds in --history]
    #[arg(long, value_name = "N")]
    from: Option<u64>,
    /// Enable an injected bug in all new seeds, to test failure reporting; repeatable
    #[arg(long, value_name = "ID", value_parser = parse_bug)]
    bug: Vec<Bug>,
    /// Append the results to this history file and write a trend report. A scenario that failed recently
    /// gets a larger share of the run.
    #[arg(long, value_name = "FILE", conflicts_with = "shard")]
    history: Option<PathBuf>,
    /// A folder of baselines to check for slowdowns, which take precedence over the built-in ones.
    #[arg(long, value_name = "DIR")]
    baselines: Option<PathBuf>,
    /// An older groundhog executable, such as that of the last run that passed. A failure that it has too is listed as
    /// known, and does not change the exit code. A plan in which it delivers clearly more messages fails the run.
    #[arg(long = "with", value_name = "PROGRAM", conflicts_with = "write_list")]
    older: Option<PathBuf>,
    /// Count the failures with this name as known, because the change is intended; repeatable, or separated by `;`
    #[arg(long, value_name = "NAME", value_delimiter = ';')]
    accept: Vec<String>,
    /// The commit to record [default: git HEAD]
    #[arg(long, value_name = "ID")]
    commit: Option<String>,
    /// Write the seed list to this file and exit.
    #[arg(long, value_name = "FILE")]
    write_list: Option<PathBuf>,
    /// Use a seed list from --write-list, so that all shards share the weights of one history.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["write_list", "scenarios", "history", "from", "seeds", "bug", "commit", "accept"])]
    list: Option<PathBuf>,
    /// The output folder. Earlier results in it are moved to DIR/earlier.
    #[arg(long, value_name = "DIR", default_value = "out/nightly")]
    out: PathBuf,
    #[command(flatten)]
    folders: Folders,
    #[command(flatten)]
    jobs: Jobs,
    #[command(flatten)]
    summary_options: SummaryOptions,
    #[command(flatten)]
    limits: Limits,
}

fn parse_shard(text: &str) -> Result<Shard, String> {
    seed_list::parse_shard(text, |name| std::env::var(name).ok())
}

/// The command that repeats one seed of a nightly run.
pub fn repeat_command(target: &Target, seed: u64, bugs: &[Bug]) -> String {
    let bug_options: Vec<&str> = bugs.iter().flat_map(|bug| ["--bug", bug.id()]).collect();
    let settings = target.settings_of_seed(seed);
    let set_options: Vec<&str> = settings.iter().flat_map(|setting| ["--set", setting]).collect();
    let swarm_option = target.is_swarm_seed(seed).then_some("--swarm");
    let seed = seed.to_string();
    let run: [&str; 4] = ["run", &target.argument, "--seed", &seed];
    let run = command(run.into_iter().chain(swarm_option).chain(bug_options).chain(set_options));
    with_program(run + &passed_options(&["max-memory", "watchdog"]))
}

/// Rejects an injected bug that none of the scenarios can have.
fn check_bugs_apply(bugs: &[Bug], targets: &[Target]) -> Result<()> {
    let applies =
        |bug: &Bug| targets.iter().any(|target| target.protection().vocabulary().bugs.contains(bug));
    let Some(bug) = bugs.iter().find(|bug| !applies(bug)) else { return Ok(()) };
    let id = bug.id();
    let scenario = scenario_of(*bug)?;
    Err(format!("--bug {id}: no selected scenario uses the protection with this bug; try {scenario}").into())
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let now_s = u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(0);
    if let Some(file) = &arguments.write_list {
        check_replaceable(file, "seed list", |file| list::read_list(file).is_ok())?;
        let list = text::as_json(&load_seed_list(arguments, now_s)?);
        std::fs::write(file, list).map_err(error_with_path(file))?;
        return Ok(Exit::Passed);
    }
    let Start { out, time, shard_set, run_to_resume, backlog_in_output_folder, sweep_turn_in_output_folder } =
        start(arguments, now_s)?;

    let spec = shard_set.spec.clone();
    let targets = spec.targets()?;
    let bugs = spec.bugs.iter().map(|id| parse_bug(id)).collect::<Result<Vec<_>, _>>()?;
    check_bugs_apply(&bugs, &targets)?;
    targets.iter().for_each(|target| target.note_unchecked_requirements(&[]));
    let baselines = Baselines::load(arguments.baselines.as_deref())?;
    // Skipped work is recorded in two places: the history, from which the seed list has copied it, and the
    // previous results in the output folder.
    let mut backlog = spec.backlog.clone();
    // A run without a time limit does all the work, and its order must not depend on earlier runs.
    if spec.seeds.is_none() {
        backlog.merge(backlog_in_output_folder);
    }

    // Without either, each day starts somewhere else.
    let random_turn = Dice::new(spec.first_seed, "sweep turn", 0).below(u32::MAX.into());
    let first_sweep_turn = spec.sweep_turn.or(sweep_turn_in_output_folder).unwrap_or(random_turn);

    let work = select_shard_work(arguments, &targets)?;

    let older = older_build(arguments, &spec)?;

    let monitor = Monitor::listen(arguments.limits)?;
    let repeat = |target: usize, seed: u64| repeat_command(&targets[target], seed, &bugs);
    let mut results = Results::new(&targets, &bugs, &repeat, Some(out), /* is_single_run */ false);
    results.repeat_all_command = shard_set.whole_command.clone();
    results.resume_command = Some(current_command_line());
    results.violations.older = older;
    results.summary_options = arguments.summary_options;
    results.shard_set = Some(shard_set);
    results.history = arguments.history.clone().map(|file| HistoryTarget { file, skips_duplicate: false });
    results.delivery_tally().builds.extend(results.violations.older.as_ref().map(OlderBuild::name));
    // An interrupted seed that found nothing is not counted, because a resumed run repeats it.
    results.tally().is_resumable = true;
    let time_left = time.saturating_sub(run_to_resume.as_ref().map_or(Duration::ZERO, |saved| saved.ran));
    if let Some(saved) = run_to_resume {
        text::err("note: resuming an interrupted nightly run\n");
        merge::resume(&results, saved, &arguments.out);
    } else if !backlog.is_empty() {
        text::err("note: continuing the previous run; the work that it skipped comes first\n");
    }
    // Write an interim summary before the first phase starts.
    results.write_so_far();
    let worker = Worker {
        arguments,
        spec,
        time_limit: time_left,
        baselines,
        backlog,
        first_sweep_turn,
        results: &results,
        monitor: &monitor,
    };
    let on_forced_exit = || results.finish_early(&monitor);
    monitor.enforce_limits(&on_forced_exit, || worker.run(work));
    let exit = results.finish(monitor.reason().as_ref());
    if !arguments.summary_options.json && exit == Exit::Passed && !results.violations.has_known_failure() {
        text::out(&detection_hints(&targets, &bugs));
    }
    Ok(exit)
}

/// The build that decides which failures are known.
fn older_build(arguments: &Arguments, spec: &NightlySpec) -> Result<Option<OlderBuild>> {
    let Some(program) = &arguments.older else {
        if spec.accepted.is_empty() {
            return Ok(None);
        }
        return Err(
            "--accept needs --with, because later runs know a failure only from an older build".into()
        );
    };
    let mut older = OlderBuild::new(program, arguments.limits.run_time)?;
    older.last_good_night.clone_from(&spec.last_good_night);
    older.accepted.clone_from(&spec.accepted);
    Ok(Some(older))
}

/// What a nightly run starts from.
struct Start {
    /// The claimed output folder.
    out: RunFolder,
    time: Duration,
    /// The seed list and the shard to run.
    shard_set: ShardSet,
    /// The progress of the interrupted run that this one continues.
    run_to_resume: Option<Saved>,
    backlog_in_output_folder: Backlog,
    sweep_turn_in_output_folder: Option<u64>,
}

/// Loads the seed list and claims the output folder. The results in the folder are either resumed or
/// archived.
fn start(arguments: &Arguments, now_s: u64) -> Result<Start> {
    // Reject a history file inside the output folder, where it would be archived.
    history::check_location(arguments.history.as_deref(), &arguments.out)?;

    // The previous report must be archived even if the seed list is invalid, or the old verdict could be
    // taken for this run's. An error in the list is therefore kept in a `Result` until the folder has been
    // claimed.
    let list = load_seed_list(arguments, now_s);
    let time = time_limit(arguments, list.as_ref().ok());
    let requested_or_error = list.map(|list| requested_shard_set(arguments, list.spec, time, now_s));
    let previous = Saved::read(&arguments.out).ok();
    let sweep_turn_in_output_folder = previous.as_ref().and_then(|saved| saved.next_sweep_turn);
    let backlog_in_output_folder = previous.map(|saved| saved.backlog).unwrap_or_default();
    let run_to_resume = Saved::unfinished(&arguments.out).filter(|saved| match &requested_or_error {
        Ok(requested) => should_resume(arguments, time, requested, &saved.shard_set),
        // An invalid call leaves unfinished work in place for the corrected call.
        Err(_) => true,
    });
    // A resumed run needs its saved progress, so nothing is archived.
    let resume_file = run_to_resume.as_ref().map(|_| saved::FILE);
    let out = claim_folder(&arguments.out, resume_file)?;
    let mut shard_set = requested_or_error?;
    // Check now that this run's entry can be appended at the end. This needs the output folder to exist.
    history::check(arguments.history.as_deref(), &arguments.out)?;
    if let Some(saved) = &run_to_resume {
        // A resumed run keeps its original seed list, but records the current executable as its `build`.
        shard_set = ShardSet { build: shard_set.build, ..saved.shard_set.clone() };
    }
    Ok(Start { out, time, shard_set, run_to_resume, backlog_in_output_folder, sweep_turn_in_output_folder })
}

/// The value of `--for`, else the limit in the seed list, else the default.
fn time_limit(arguments: &Arguments, list: Option<&List>) -> Duration {
    let listed = list.and_then(|list| list.time_limit_s).map(Duration::from_secs);
    arguments.time.or(listed).unwrap_or(DEFAULT_TIME)
}

/// This shard's part of the regression cases, the self-test, isolation, the sweeps and the real costs.
struct ShardWork {
    corpus: Corpus,
    /// Those of all shards, which divide the turns instead.
    swept_cases: Vec<SweptCase>,
    self_test_bugs: Vec<Bug>,
    isolated_protections: Vec<&'static str>,
    swept_plans: Vec<&'static str>,
    measured_protections: Vec<&'static str>,
}

/// Selects the regression cases and injected bugs that belong to the scenarios in `targets` and to this
/// shard.
fn select_shard_work(arguments: &Arguments, targets: &[Target]) -> Result<ShardWork> {
    let shard = arguments.shard;
    let mut corpus = corpus::all(&arguments.folders.corpus)?;
    let is_selected = |scenario: &str| targets.iter().any(|target| target.scenario_name() == scenario);
    // A run of the whole catalogue also takes the cases whose scenario is not in the catalogue.
    let runs_whole_catalogue = CATALOGUE.iter().all(|entry| is_selected(entry.name));
    let is_in_scope = |scenario: &str| runs_whole_catalogue || is_selected(scenario);
    corpus.cases.retain(|case| is_in_scope(&case.plan.scenario));
    let swept_cases = corpus.cases.iter().filter_map(SweptCase::new).collect();
    corpus.cases = shard.select(&corpus.cases);
    let mut self_test_bugs = groundhog_core::protections::bugs();
    // Keep bugs without a scenario, so that the self-test reports them.
    self_test_bugs.retain(|bug| scenario_of(*bug).ok().is_none_or(is_in_scope));
    // Only the command with the built-in protections has plans.
    let tests_whole_engine = runs_whole_catalogue && !plans().is_empty();
    let select = |names: &[&'static str]| if tests_whole_engine { shard.select(names) } else { Vec::new() };
    Ok(ShardWork {
        corpus,
        swept_cases,
        self_test_bugs: shard.select(&self_test_bugs),
        isolated_protections: select(&isolation::PROTECTIONS),
        swept_plans: select(&sweeps::PLANS.map(|plan| plan.name)),
        measured_protections: select(&real_costs::PROTECTIONS),
    })
}
