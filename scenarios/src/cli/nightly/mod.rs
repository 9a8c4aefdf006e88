//! `groundhog nightly`: runs regression cases, baselines, the self-test, random settings and new seeds.
//!
//! The seed list is fixed in advance. Every phase stops at its deadline, and required work that is left over
//! is reported as incomplete. The worst phase determines the exit code.
//!
//! The *seed list* ([`NightlySpec`]) specifies the scenarios, the first seed, and each scenario's *share*:
//! how many of every 1,000 seeds it runs. It is saved with the results as part of a [`ShardSet`], which also
//! records the shards that they cover, so that they can be resumed and merged.
//!
//! This file builds the seed list, decides whether to resume an interrupted run, and selects this shard's
//! work. [`Worker`] runs the phases, starting with the [`Backlog`] that earlier runs had no time for.

mod costs;
mod phases;
mod seeds;

use crate::cli::corpus::Folders;
use crate::runner::backlog::Backlog;
use crate::runner::baselines::Baselines;
use crate::runner::campaign::executable;
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::corpus;
use crate::runner::exit::claim_folder;
use crate::runner::options::{Jobs, check_seed_range};
use crate::runner::results::history::{self, HistoryTarget};
use crate::runner::results::history_file::History;
use crate::runner::results::run_identity::ShardSet;
use crate::runner::results::saved::{self, Saved};
use crate::runner::results::{Results, SummaryOptions};
use crate::runner::seed_list::{self, NightlySpec, SEEDS_PER_DAY, Shard};
use crate::support::Result;
use crate::support::catalogue::{CATALOGUE, scenario_of};
use crate::support::durations::{YEAR, parse_real_time};
use crate::support::external::with_program;
use crate::support::invocation::{command, passed_options};
use crate::support::print::text;
use crate::support::target::{self, Target, error_with_path};
use clap::Args;
use groundhog_engine::bugs::Bug;
use groundhog_reports::history::NightlyRun;
use groundhog_reports::input::read_text;
use groundhog_reports::{Exit, first_of};
use groundhog_sim::protection;
use phases::Worker;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_TIME: Duration = Duration::from_hours(1);

/// The share of a scenario that runs every seed.
const FULL_SHARE: u64 = 1_000;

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
    #[arg(long, value_name = "ID", value_parser = target::parse_bug)]
    bug: Vec<Bug>,
    /// Append the results to this history file and write a trend report. Recent failures and costs in the history
    /// determine each scenario's share of the seeds.
    #[arg(long, value_name = "FILE", conflicts_with = "shard")]
    history: Option<PathBuf>,
    /// A folder of baselines to check for slowdowns, which take precedence over the built-in ones.
    #[arg(long, value_name = "DIR")]
    baselines: Option<PathBuf>,
    /// The commit to record [default: git HEAD]
    #[arg(long, value_name = "ID")]
    commit: Option<String>,
    /// Write the seed list to this file and exit.
    #[arg(long, value_name = "FILE")]
    write_list: Option<PathBuf>,
    /// Use a seed list from --write-list, so that all shards share the weights of one history.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["write_list", "scenarios", "history", "from", "seeds", "bug", "commit"])]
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

/// The content of a file that `--write-list` writes.
#[derive(Serialize, Deserialize)]
struct List {
    /// The seed list.
    #[serde(flatten)]
    spec: NightlySpec,
    /// The value of `--for`, rounded up. The scripts that submit shards to a cluster derive their
    /// scheduler's deadline from it. Older files do not have it.
    #[serde(default)]
    time_limit_s: Option<u64>,
}

fn parse_shard(text: &str) -> Result<Shard, String> {
    seed_list::parse_shard(text, |name| std::env::var(name).ok())
}

/// The command that repeats one seed of a nightly run.
pub fn repeat_command(target: &Target, seed: u64, bugs: &[Bug]) -> String {
    let bug_options: Vec<&str> = bugs.iter().flat_map(|bug| ["--bug", bug.id()]).collect();
    // To save time, a nightly run signs with a keyed hash in most seeds. The command must do the same.
    let crypto_options: &[&str] =
        if target.replaces_ed25519(seed) { &["--set", "crypto=keyed-hash"] } else { &[] };
    let seed = seed.to_string();
    let run: [&str; 5] = ["run", &target.argument, "--seed", &seed, "--swarm"];
    let run = command(run.iter().chain(&bug_options).chain(crypto_options));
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
        let list = text::as_json(&load_seed_list(arguments, now_s)?);
        std::fs::write(file, list).map_err(error_with_path(file))?;
        return Ok(Exit::Passed);
    }
    // Reject a history file inside the output folder, where it would be archived.
    history::check_location(arguments.history.as_deref(), &arguments.out)?;

    // Claiming the output folder archives the previous report. That must happen even if the seed list is
    // invalid, or the old verdict could be taken for this run's. An error in the list is therefore kept in a
    // `Result` until the folder has been claimed.
    let list = load_seed_list(arguments, now_s);
    let time = time_limit(arguments, list.as_ref().ok());
    let requested_or_error = list.map(|list| requested_shard_set(arguments, list.spec, time, now_s));
    let backlog_in_output_folder = Saved::read(&arguments.out).map(|saved| saved.backlog).unwrap_or_default();
    let run_to_resume = Saved::unfinished(&arguments.out).filter(|saved| match &requested_or_error {
        Ok(requested) => should_resume(arguments, time, requested, &saved.shard_set),
        // An invalid call leaves unfinished work in place for the corrected call.
        Err(_) => true,
    });
    // A resumed run needs its saved progress. `claim_folder` archives nothing if it finds `resume_file`.
    let resume_file = run_to_resume.as_ref().map(|_| saved::FILE);
    let out = claim_folder(&arguments.out, resume_file)?;
    let mut shard_set = requested_or_error?;
    // Check now that this run's entry can be appended at the end. This needs the output folder to exist.
    history::check(arguments.history.as_deref(), &arguments.out)?;
    if let Some(saved) = &run_to_resume {
        // A resumed run keeps its original seed list.
        shard_set = ShardSet { build: shard_set.build, ..saved.shard_set.clone() };
    }

    let spec = shard_set.spec.clone();
    let targets = spec.targets()?;
    let bugs = spec.bugs.iter().map(|id| target::parse_bug(id)).collect::<Result<Vec<_>, _>>()?;
    check_bugs_apply(&bugs, &targets)?;
    let baselines = Baselines::load(arguments.baselines.as_deref())?;
    // Skipped work is recorded in two places: the history, from which the seed list has copied it, and the
    // previous results in the output folder.
    let mut backlog = spec.backlog.clone();
    backlog.merge(backlog_in_output_folder);

    // Select the regression cases and the self-test's bugs that belong to the selected scenarios.
    let shard = arguments.shard;
    let mut corpus = corpus::all(&arguments.folders.corpus)?;
    let is_selected = |scenario: &str| targets.iter().any(|target| target.scenario_name() == scenario);
    let runs_whole_catalogue = CATALOGUE.iter().all(|entry| is_selected(entry.name));
    let is_in_scope = |scenario: &str| runs_whole_catalogue || is_selected(scenario);
    corpus.cases.retain(|case| is_in_scope(&case.plan.scenario));
    corpus.cases = shard.select(&corpus.cases);
    let mut self_test_bugs = protection::bugs();
    // Keep bugs without a scenario, so that the self-test reports them.
    self_test_bugs.retain(|bug| scenario_of(*bug).ok().is_none_or(is_in_scope));

    let monitor = Monitor::listen(arguments.limits)?;
    let repeat = |target: usize, seed: u64| repeat_command(&targets[target], seed, &bugs);
    let results = Results {
        repeat_all_command: shard_set.whole_command.clone(),
        out: Some(out),
        summary_options: arguments.summary_options,
        shard_set: Some(shard_set),
        history: arguments.history.clone().map(|file| HistoryTarget { file, skips_duplicate: false }),
        ..Results::new(&targets, &bugs, &repeat, /* is_single_run */ false)
    };
    results.tally().is_resumable = true;
    if let Some(saved) = run_to_resume {
        text::err("note: resuming an interrupted nightly run\n");
        results.resume(saved, &arguments.out);
    } else if !backlog.is_empty() {
        text::err("note: continuing the previous run; the work that it skipped comes first\n");
    }
    // Write an interim summary before the first phase starts.
    results.write_so_far();
    let worker = Worker {
        arguments,
        spec,
        time_limit: time,
        baselines,
        backlog,
        results: &results,
        monitor: &monitor,
    };
    // If the monitor has to end the process, this still writes the results so far.
    let on_forced_exit = || results.finish_early(&monitor);
    monitor.enforce_limits(&on_forced_exit, || worker.run(corpus, shard.select(&self_test_bugs)));
    Ok(results.finish(monitor.reason().as_ref()))
}

/// The work that this call does if it starts from the beginning.
fn requested_shard_set(arguments: &Arguments, spec: NightlySpec, time: Duration, now_s: u64) -> ShardSet {
    let whole_command = whole_run_command(arguments, &spec, time);
    let Shard { number, count: shard_count } = arguments.shard;
    let warn = |error: &_| text::err(format_args!("warning: cannot identify this build: {error}\n"));
    let build = executable::build_id().inspect_err(warn).ok();
    // The `-- COMMAND` part of this call, which is empty without an external program.
    let program = with_program(String::new());
    ShardSet {
        spec,
        whole_command,
        shards: [number].into(),
        shard_count,
        started_s: Some(now_s),
        build,
        program,
    }
}

/// The value of `--for`, else the limit in the seed list, else the default.
fn time_limit(arguments: &Arguments, list: Option<&List>) -> Duration {
    let listed = list.and_then(|list| list.time_limit_s).map(Duration::from_secs);
    arguments.time.or(listed).unwrap_or(DEFAULT_TIME)
}

/// Whether this call continues the unfinished run in its output folder. Prints the reason if it does not.
fn should_resume(arguments: &Arguments, time: Duration, requested: &ShardSet, saved: &ShardSet) -> bool {
    let mut spec = requested.spec.clone();
    // The default first seed and the shares depend on the date and the history, and both may have changed
    // since the interruption.
    if arguments.list.is_none() && Saved::is_recent(&arguments.out) {
        spec.first_seed = arguments.from.unwrap_or(saved.spec.first_seed);
        spec.backlog = saved.spec.backlog.clone();
        for ((_, share), (_, saved_share)) in spec.shares.iter_mut().zip(&saved.spec.shares) {
            *share = *saved_share;
        }
    }
    let is_same_shard = requested.shards == saved.shards && requested.shard_count == saved.shard_count;
    let is_same_work = is_same_shard
        && spec == saved.spec
        && whole_run_command(arguments, &spec, time) == saved.whole_command;
    let difference = if !is_same_work {
        "different options, seeds or commit"
    } else if requested.build_differs(saved) {
        "a different build"
    } else {
        return true;
    };
    text::err(format_args!(
        "note: not resuming the unfinished run in {}: it used {difference}\n",
        arguments.out.display()
    ));
    false
}

/// Reads the seed list from `--list`, or derives it from the date and the history.
fn load_seed_list(arguments: &Arguments, now_s: u64) -> Result<List> {
    if let Some(file) = &arguments.list {
        let list = read_text(file).map_err(error_with_path(file))?;
        let list: List =
            serde_json::from_str(&list).map_err(|error| format!("{}: {error}", file.display()))?;
        if list.time_limit_s.is_some_and(|seconds| !(1..=YEAR.as_secs()).contains(&seconds)) {
            return Err(
                format!("{}: time_limit_s must be between 1 second and 365 days", file.display()).into()
            );
        }
        return Ok(list);
    }
    let mut shares = unweighted_shares(arguments)?;
    let history = arguments.history.as_deref().map(History::read).transpose()?.unwrap_or_default();
    // Without a time limit nothing is skipped, so the backlog does not matter.
    let backlog = if arguments.seeds.is_some() { Backlog::default() } else { history.backlog() };
    let past_runs = history.into_runs();
    if !runs_every_seed(arguments) {
        shares = seed_list::weighted_by_history(shares, &past_runs);
    }
    let reduced: Vec<&str> =
        shares.iter().filter(|(_, share)| *share < FULL_SHARE).map(|(name, _)| &**name).collect();
    if let Some(seeds) = arguments.seeds
        && seeds > 1
        && !reduced.is_empty()
    {
        let names = first_of(&reduced, 3);
        text::err(format_args!(
            "note: {names} run only a fraction of the {seeds} seeds; `nightly all` runs every seed\n"
        ));
    }
    let first_seed = arguments.from.unwrap_or_else(|| default_first_seed(now_s, &past_runs));
    check_seed_range(first_seed, arguments.seeds.unwrap_or(SEEDS_PER_DAY))?;
    let spec = NightlySpec {
        first_seed,
        seeds: arguments.seeds,
        shares,
        bugs: arguments.bug.iter().map(|bug| bug.id().to_owned()).collect(),
        commit: arguments.commit.clone().or_else(current_commit),
        backlog,
        ed25519_one_in: Some(seed_list::ED25519_ONE_IN),
    };
    let time = time_limit(arguments, None);
    let rounded_up_s = time.as_secs() + u64::from(time.subsec_nanos() > 0);
    Ok(List { spec, time_limit_s: Some(rounded_up_s) })
}

/// The first of today's seeds that no run in the history has used. Every machine derives the same range of
/// seeds from the date.
fn default_first_seed(now_s: u64, past_runs: &[NightlyRun]) -> u64 {
    let first_of_day = seed_list::first_seed_of_day(now_s);
    let seeds_of_day = first_of_day..first_of_day + SEEDS_PER_DAY;
    let next_seeds = past_runs.iter().map(|run| run.next_seed);
    next_seeds.filter(|seed| seeds_of_day.contains(seed)).max().unwrap_or(first_of_day)
}

/// Whether `--seeds` applies to each scenario in full, because the user named them.
const fn runs_every_seed(arguments: &Arguments) -> bool {
    arguments.seeds.is_some() && !arguments.scenarios.is_empty()
}

/// Each scenario's seeds per thousand, before the history adjusts them.
fn unweighted_shares(arguments: &Arguments) -> Result<Vec<(String, u64)>> {
    let targets = seed_list::select(&arguments.scenarios)?;
    let share =
        |target: &Target| if runs_every_seed(arguments) { FULL_SHARE } else { target.seeds_per_thousand() };
    let shares = targets.iter().map(|target| (target.argument.clone(), share(target))).collect();
    if arguments.seeds.is_some() {
        return Ok(shares);
    }
    // Under a time limit, expensive scenarios get fewer seeds, so that the time is shared evenly.
    let baselines = Baselines::load(arguments.baselines.as_deref())?;
    let events: Vec<_> = targets.iter().map(|target| baselines.events_per_seed(target)).collect();
    Ok(seed_list::weighted_by_cost(shares, &events))
}

/// The git commit that is checked out in the working directory.
fn current_commit() -> Option<String> {
    let git = std::process::Command::new("git").args(["rev-parse", "HEAD"]).output().ok()?;
    git.status.success().then(|| String::from_utf8_lossy(&git.stdout).trim().to_owned())
}

/// The command that repeats this whole nightly run.
fn whole_run_command(arguments: &Arguments, spec: &NightlySpec, time: Duration) -> String {
    let ms = time.as_millis();
    let time = if ms.is_multiple_of(1_000) { format!("{}s", ms / 1_000) } else { format!("{ms}ms") };
    if arguments.list.is_some() {
        return with_program(
            command(["nightly", "--for", &time])
                + &passed_options(&["list", "corpus", "baselines", "random-runs"]),
        );
    }
    let (option, value) = match spec.seeds {
        Some(seeds) => ("--seeds", seeds.to_string()),
        None => ("--for", time),
    };
    let from = spec.first_seed.to_string();
    let scenarios = arguments.scenarios.iter().map(String::as_str);
    let base_command =
        command(["nightly"].into_iter().chain(scenarios).chain([option, &value, "--from", &from]));
    // Repeat `--history` only if it changed the shares, which an empty one does not.
    let is_weighted = unweighted_shares(arguments).is_ok_and(|shares| shares != spec.shares);
    let options: &[&str] = if is_weighted { &["bug", "corpus", "history"] } else { &["bug", "corpus"] };
    with_program(base_command + &passed_options(options) + &passed_options(&["baselines", "random-runs"]))
}
