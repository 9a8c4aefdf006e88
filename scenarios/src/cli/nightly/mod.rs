//! `groundhog nightly`: runs regression cases, baselines, the self-test, random settings and new seeds.
//!
//! The seed list is fixed in advance. Every phase stops at its deadline, and required work that is left over is
//! reported as incomplete. The worst phase determines the exit code.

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
use crate::runner::options::{Jobs, enough_seeds};
use crate::runner::results::history::{self, HistoryTarget};
use crate::runner::results::history_file::History;
use crate::runner::results::run_identity::ShardSet;
use crate::runner::results::saved::{self, Saved};
use crate::runner::results::{Results, SummaryOptions};
use crate::runner::seed_list::{self, NightlySpec, SEEDS_PER_DAY, Shard};
use crate::support::Result;
use crate::support::catalogue::{CATALOGUE, scenario_of};
use crate::support::durations::{YEAR, time};
use crate::support::external::with_program;
use crate::support::invocation::{command, given};
use crate::support::print::text;
use crate::support::target::{self, Target, error_with_path};
use clap::Args;
use groundhog_engine::bugs::Bug;
use groundhog_reports::input::read_text;
use groundhog_reports::{Exit, first_of};
use groundhog_sim::protection;
use phases::Worker;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_TIME: Duration = Duration::from_hours(1);

#[derive(Args)]
pub struct Arguments {
    /// Run only these scenarios, scenario files or folders of them, with their regression cases and injected bugs [default: all]
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<String>,
    /// Time limit, such as 5m or 1h [default: that of --list, or 1h]
    #[arg(long = "for", value_name = "TIME", value_parser = time)]
    time: Option<Duration>,
    /// Number of seeds to run, with no time limit. If no scenario is named, expensive ones run a fraction of them.
    #[arg(long, value_name = "N", conflicts_with = "time", value_parser = clap::value_parser!(u64).range(1..=SEEDS_PER_DAY))]
    seeds: Option<u64>,
    /// Number of runs with random settings [default: up to 10,000 in a fifth of the time left; none with --seeds]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(0..=SEEDS_PER_DAY))]
    random_runs: Option<u64>,
    /// Run shard K of N; combine the results with `groundhog merge`. `auto` reads K and N from Slurm or GitLab, and
    /// `auto/N` also reads K from Kubernetes.
    #[arg(long, value_name = "K/N", value_parser = shard, default_value = "1/1", hide_default_value = true)]
    shard: Shard,
    /// The first seed [default: derived from the date, after any of today's seeds in --history]
    #[arg(long, value_name = "N")]
    from: Option<u64>,
    /// Enable an injected bug in all new seeds, to test failure reporting; repeatable
    #[arg(long, value_name = "ID", value_parser = target::bug)]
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
    #[serde(flatten)]
    night: NightlySpec,
    /// The value of `--for`, rounded up. Recipes derive their scheduler's deadline from it. Older files do not have it.
    #[serde(default)]
    time_limit_s: Option<u64>,
}

fn shard(text: &str) -> Result<Shard, String> {
    seed_list::shard(text, |name| std::env::var(name).ok())
}

/// The command that repeats one seed of a nightly run.
pub fn repeat(target: &Target, seed: u64, bugs: &[Bug]) -> String {
    let bugs: Vec<&str> = bugs.iter().flat_map(|bug| ["--bug", bug.id()]).collect();
    let settings: &[&str] = if target.replaces_ed25519(seed) { &["--set", "crypto=keyed-hash"] } else { &[] };
    with_program(
        command(
            ["run", &target.argument, "--seed", &seed.to_string(), "--swarm"]
                .iter()
                .chain(&bugs)
                .chain(settings),
        ) + &given(&["max-memory", "watchdog"]),
    )
}

/// Rejects an injected bug that none of the scenarios can have.
fn check_bugs_apply(bugs: &[Bug], targets: &[Target]) -> Result<()> {
    let has = |bug: &Bug| targets.iter().any(|target| target.protection().vocabulary().bugs.contains(bug));
    let Some(bug) = bugs.iter().find(|bug| !has(bug)) else { return Ok(()) };
    let (id, scenario) = (bug.id(), scenario_of(*bug)?);
    Err(format!("--bug {id}: no selected scenario uses the protection with this bug; try {scenario}").into())
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let now_s = u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(0);
    if let Some(file) = &arguments.write_list {
        let list = text::as_json(&load_list(arguments, now_s)?);
        std::fs::write(file, list).map_err(error_with_path(file))?;
        return Ok(Exit::Passed);
    }
    history::check_location(arguments.history.as_deref(), &arguments.out)?;
    let list = load_list(arguments, now_s);
    let time = time_limit(arguments, list.as_ref().ok());
    let shard_set = list.map(|list| requested_shard_set(arguments, list.night, time, now_s));
    let previous_backlog = Saved::read(&arguments.out).map(|saved| saved.backlog).unwrap_or_default();
    // An invalid call leaves unfinished work in place for the corrected call.
    let interrupted = Saved::unfinished(&arguments.out).filter(|saved| {
        shard_set.as_ref().ok().is_none_or(|shard_set| resumes(arguments, time, shard_set, &saved.shard_set))
    });
    // Archive the previous report before returning any error, so that its verdict is not taken for this run's.
    let out = claim_folder(&arguments.out, interrupted.as_ref().map(|_| saved::FILE))?;
    let mut shard_set = shard_set?;
    history::check(arguments.history.as_deref(), &arguments.out)?;
    if let Some(saved) = &interrupted {
        shard_set = ShardSet { build: shard_set.build, ..saved.shard_set.clone() };
    }
    let night = shard_set.spec.clone();
    let targets = night.targets()?;
    let bugs = night.bugs.iter().map(|id| target::bug(id)).collect::<Result<Vec<_>, _>>()?;
    check_bugs_apply(&bugs, &targets)?;
    let baselines = Baselines::load(arguments.baselines.as_deref())?;
    let mut backlog = night.backlog.clone();
    backlog.merge(previous_backlog);
    let shard = arguments.shard;
    let mut corpus = corpus::all(&arguments.folders.corpus)?;
    let is_selected = |scenario: &str| targets.iter().any(|target| target.scenario_name() == scenario);
    let is_limited = !CATALOGUE.iter().all(|entry| is_selected(entry.name));
    let has = |scenario: &str| !is_limited || is_selected(scenario);
    corpus.cases.retain(|case| has(&case.plan.scenario));
    corpus.cases = shard.part(&corpus.cases);
    let mut injected = protection::bugs();
    // Keep bugs without a scenario, so that the self-test reports them.
    injected.retain(|bug| scenario_of(*bug).ok().is_none_or(has));
    let monitor = Monitor::listen(arguments.limits)?;
    let repeat = |target: usize, seed: u64| repeat(&targets[target], seed, &bugs);
    let results = Results {
        whole: shard_set.whole_command.clone(),
        out: Some(out),
        summary_options: arguments.summary_options,
        shard_set: Some(shard_set),
        history: arguments.history.clone().map(|file| HistoryTarget { file, skips_duplicate: false }),
        ..Results::new(&targets, &bugs, &repeat, false)
    };
    results.tally().is_resumable = true;
    if let Some(saved) = interrupted {
        text::err("note: resuming an interrupted nightly run\n");
        results.resume(saved, &arguments.out);
    } else if !backlog.is_empty() {
        text::err("note: continuing the previous run; the work that it skipped comes first\n");
    }
    results.write_so_far();
    let worker = Worker { arguments, night, time, baselines, backlog, results: &results, monitor: &monitor };
    monitor.enforce_limits(&|| results.finish_early(&monitor), || worker.run(corpus, shard.part(&injected)));
    Ok(results.finish(monitor.reason().as_ref()))
}

/// The work that this call does if it starts from the beginning.
fn requested_shard_set(arguments: &Arguments, night: NightlySpec, time: Duration, now_s: u64) -> ShardSet {
    let whole_command = whole_run_command(arguments, &night, time);
    let Shard { number, of } = arguments.shard;
    let warn = |error: &_| text::err(format_args!("warning: cannot identify this build: {error}\n"));
    let build = executable::build_id().inspect_err(warn).ok();
    let program = with_program(String::new());
    ShardSet {
        spec: night,
        whole_command,
        shards: [number].into(),
        shard_count: of,
        started_s: Some(now_s),
        build,
        program,
    }
}

fn time_limit(arguments: &Arguments, list: Option<&List>) -> Duration {
    let listed = list.and_then(|list| list.time_limit_s).map(Duration::from_secs);
    arguments.time.or(listed).unwrap_or(DEFAULT_TIME)
}

/// Whether this call continues the unfinished run in its output folder. Prints the reason if it does not.
fn resumes(arguments: &Arguments, time: Duration, requested: &ShardSet, saved: &ShardSet) -> bool {
    let mut night = requested.spec.clone();
    // The default first seed and the weights depend on the date and the history, and both may have changed since the interruption.
    if arguments.list.is_none() && Saved::is_recent(&arguments.out) {
        night.first_seed = arguments.from.unwrap_or(saved.spec.first_seed);
        night.backlog = saved.spec.backlog.clone();
        for ((_, weight), (_, saved_weight)) in night.shares.iter_mut().zip(&saved.spec.shares) {
            *weight = *saved_weight;
        }
    }
    let is_same_shard = requested.shards == saved.shards && requested.shard_count == saved.shard_count;
    let difference = if !is_same_shard
        || night != saved.spec
        || whole_run_command(arguments, &night, time) != saved.whole_command
    {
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
fn load_list(arguments: &Arguments, now_s: u64) -> Result<List> {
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
    let backlog = if arguments.seeds.is_some() { Backlog::default() } else { history.backlog() };
    let nights = history.into_nights();
    if !runs_every_seed(arguments) {
        shares = seed_list::weighted_by_history(shares, &nights);
    }
    let reduced: Vec<&str> =
        shares.iter().filter(|(_, share)| *share < 1_000).map(|(name, _)| &**name).collect();
    if let Some(seeds) = arguments.seeds.filter(|seeds| *seeds > 1 && !reduced.is_empty()) {
        let names = first_of(&reduced, 3);
        text::err(format_args!(
            "note: {names} run only a fraction of the {seeds} seeds; `nightly all` runs every seed\n"
        ));
    }
    // Every machine derives the same first seed from the date.
    let day = seed_list::first_seed_of_day(now_s);
    let today =
        nights.iter().map(|night| night.next_seed).filter(|next| (day..day + SEEDS_PER_DAY).contains(next));
    let first_seed = arguments.from.unwrap_or_else(|| today.max().unwrap_or(day));
    enough_seeds(first_seed, arguments.seeds.unwrap_or(SEEDS_PER_DAY))?;
    let night = NightlySpec {
        first_seed,
        seeds: arguments.seeds,
        shares,
        bugs: arguments.bug.iter().map(|bug| bug.id().to_owned()).collect(),
        commit: arguments.commit.clone().or_else(current_commit),
        backlog,
        ed25519_one_in: Some(seed_list::ED25519_ONE_IN),
    };
    let time = time_limit(arguments, None);
    Ok(List { night, time_limit_s: Some(time.as_secs() + u64::from(time.subsec_nanos() > 0)) })
}

/// Whether `--seeds` applies to each scenario in full, because the user named them.
const fn runs_every_seed(arguments: &Arguments) -> bool {
    arguments.seeds.is_some() && !arguments.scenarios.is_empty()
}

/// Each scenario's seeds per thousand, before the history adjusts them.
fn unweighted_shares(arguments: &Arguments) -> Result<Vec<(String, u64)>> {
    let targets = seed_list::select(&arguments.scenarios)?;
    let share =
        |target: &Target| if runs_every_seed(arguments) { 1_000 } else { target.seeds_per_thousand() };
    let shares = targets.iter().map(|target| (target.argument.clone(), share(target))).collect();
    if arguments.seeds.is_some() {
        return Ok(shares);
    }
    let baselines = Baselines::load(arguments.baselines.as_deref())?;
    let events: Vec<_> = targets.iter().map(|target| baselines.events_per_seed(target)).collect();
    Ok(seed_list::by_cost(shares, &events))
}

/// The git commit that is checked out in the working directory.
fn current_commit() -> Option<String> {
    let git = std::process::Command::new("git").args(["rev-parse", "HEAD"]).output().ok()?;
    git.status.success().then(|| String::from_utf8_lossy(&git.stdout).trim().to_owned())
}

/// The command that repeats this whole nightly run.
fn whole_run_command(arguments: &Arguments, night: &NightlySpec, time: Duration) -> String {
    let ms = time.as_millis();
    let time = if ms.is_multiple_of(1_000) { format!("{}s", ms / 1_000) } else { format!("{ms}ms") };
    if arguments.list.is_some() {
        return with_program(
            command(["nightly", "--for", &time]) + &given(&["list", "corpus", "baselines", "random-runs"]),
        );
    }
    let (option, value) = night.seeds.map_or(("--for", time), |seeds| ("--seeds", seeds.to_string()));
    let from = night.first_seed.to_string();
    let scenarios = arguments.scenarios.iter().map(String::as_str);
    let whole = command(["nightly"].into_iter().chain(scenarios).chain([option, &value, "--from", &from]));
    // An empty history does not affect the weights.
    let is_weighted = unweighted_shares(arguments).is_ok_and(|shares| shares != night.shares);
    let options: &[&str] = if is_weighted { &["bug", "corpus", "history"] } else { &["bug", "corpus"] };
    with_program(whole + &given(options) + &given(&["baselines", "random-runs"]))
}
