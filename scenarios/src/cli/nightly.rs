//! `groundhog nightly`: runs regression cases, the self-test, random settings and new seeds.
//!
//! The seed list is fixed in advance. Every phase stops at the deadline, and required work that is left over is
//! reported as incomplete. The worst phase determines the exit code.

use crate::cli::corpus::Folders;
use crate::cli::random_settings::NightlyPhase;
use crate::cli::self_test;
use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::campaign::{Campaign, executable};
use crate::runner::corpus::{self, Corpus};
use crate::runner::exit::taken;
use crate::runner::night::{self, Night, SEEDS_A_DAY, Shard};
use crate::runner::options::{Jobs, enough_seeds};
use crate::runner::results::history::{self, HistoryTarget};
use crate::runner::results::history_file::History;
use crate::runner::results::run_identity::Share;
use crate::runner::results::saved::{self, Saved};
use crate::runner::results::{Results, Shown};
use crate::runner::self_test::{Case, Terms};
use crate::support::Result;
use crate::support::catalogue::{CATALOGUE, scenario_of};
use crate::support::durations::{YEAR, time};
use crate::support::external::with_program;
use crate::support::invocation::{command, given};
use crate::support::print::progress::Progress;
use crate::support::print::text;
use crate::support::simulate::Manner;
use crate::support::target::{self, Target, unusable};
use clap::Args;
use groundhog_engine::bugs::Bug;
use groundhog_reports::input::read_text;
use groundhog_reports::{Exit, Failure, Part, exit};
use groundhog_sim::protection;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

#[derive(Args)]
pub struct Arguments {
    /// Run only these scenarios, with their regression cases and injected bugs [default: all]
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<String>,
    /// Time limit, such as 5m or 1h.
    #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = time)]
    time: Duration,
    /// Number of seeds to run, with no time limit.
    #[arg(long, value_name = "N", conflicts_with = "time", value_parser = clap::value_parser!(u64).range(1..=SEEDS_A_DAY))]
    seeds: Option<u64>,
    /// Number of runs with random settings [default: up to 10,000 in a fifth of the time left; none with --seeds]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(0..=SEEDS_A_DAY))]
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
    shown: Shown,
    #[command(flatten)]
    limits: Limits,
}

fn shard(text: &str) -> Result<Shard, String> {
    night::shard(text, |name| std::env::var(name).ok())
}

/// The command that runs one seed of a night again.
pub fn repeat(target: &Target, seed: u64, bugs: &[Bug]) -> String {
    let bugs: Vec<&str> = bugs.iter().flat_map(|bug| ["--bug", bug.id()]).collect();
    with_program(
        command(["run", &target.spelled, "--seed", &seed.to_string(), "--swarm"].iter().chain(&bugs))
            + &given(&["max-memory", "watchdog"]),
    )
}

/// Rejects an injected bug that none of the scenarios can have.
fn can_find(bugs: &[Bug], targets: &[Target]) -> Result<()> {
    let has = |bug: &Bug| targets.iter().any(|target| target.protection().vocabulary().bugs.contains(bug));
    let Some(bug) = bugs.iter().find(|bug| !has(bug)) else { return Ok(()) };
    let (id, scenario) = (bug.id(), scenario_of(*bug)?);
    Err(format!("--bug {id}: no selected scenario uses the protection with this bug; try {scenario}").into())
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let now_s = u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(0);
    if let Some(file) = &arguments.write_list {
        let list = text::as_json(&listed(arguments, now_s)?);
        std::fs::write(file, list).map_err(unusable(file))?;
        return Ok(Exit::Passed);
    }
    history::check_location(arguments.history.as_deref(), &arguments.out)?;
    let share = requested_share(arguments, now_s);
    // An invalid call leaves unfinished work in place for the corrected call.
    let interrupted = Saved::unfinished(&arguments.out)
        .filter(|saved| share.as_ref().ok().is_none_or(|share| resumes(arguments, share, &saved.share)));
    // Archive the previous report before returning any error, so that its verdict is not taken for this run's.
    let out = taken(&arguments.out, interrupted.as_ref().map(|_| saved::FILE))?;
    let mut share = share?;
    history::check(arguments.history.as_deref(), &arguments.out)?;
    if let Some(saved) = &interrupted {
        share = Share { build: share.build, ..saved.share.clone() };
    }
    let night = share.night.clone();
    let targets = night.targets()?;
    let bugs = night.bugs.iter().map(|id| target::bug(id)).collect::<Result<Vec<_>, _>>()?;
    can_find(&bugs, &targets)?;
    let shard = arguments.shard;
    let mut corpus = corpus::all(&arguments.folders.corpus)?;
    let is_limited = targets.len() < CATALOGUE.len();
    let has = |scenario: &str| !is_limited || targets.iter().any(|target| target.scenario() == scenario);
    corpus.cases.retain(|case| has(&case.plan.scenario));
    corpus.cases = shard.part(&corpus.cases);
    let mut injected = protection::bugs();
    // Keep bugs without a scenario, so that the self-test reports them.
    injected.retain(|bug| scenario_of(*bug).ok().is_none_or(has));
    let monitor = Monitor::listen(arguments.limits)?;
    let repeat = |target: usize, seed: u64| repeat(&targets[target], seed, &bugs);
    let results = Results {
        whole: share.whole.clone(),
        out: Some(out),
        shown: arguments.shown,
        share: Some(share),
        history: arguments.history.clone().map(|file| HistoryTarget { file, skips_duplicate: false }),
        ..Results::new(&targets, &bugs, &repeat, false)
    };
    results.tally().is_resumable = true;
    if let Some(saved) = interrupted {
        text::err("note: resuming an interrupted nightly run\n");
        results.resume(saved, &arguments.out);
    }
    results.write_so_far();
    let worker = Worker { arguments, night, results: &results, monitor: &monitor };
    monitor.during(&|| results.give_up(&monitor), || worker.parts(&corpus, &shard.part(&injected)));
    Ok(results.finish(monitor.reason().as_ref()))
}

/// The work that this call does if it starts from the beginning.
fn requested_share(arguments: &Arguments, now_s: u64) -> Result<Share> {
    let night = listed(arguments, now_s)?;
    let whole = whole(arguments, &night);
    let Shard { number, of } = arguments.shard;
    let warn = |error: &_| text::err(format_args!("warning: cannot identify this build: {error}\n"));
    let build = executable::build_id().inspect_err(warn).ok();
    let program = with_program(String::new());
    Ok(Share { night, whole, shards: [number].into(), of, started_s: Some(now_s), build, program })
}

/// Whether this call continues the unfinished run in its output folder. Prints the reason if it does not.
fn resumes(arguments: &Arguments, requested: &Share, saved: &Share) -> bool {
    let mut night = requested.night.clone();
    // The default first seed and the weights depend on the date and the history, and both may have changed since the interruption.
    if arguments.list.is_none() && Saved::is_recent(&arguments.out) {
        night.first_seed = arguments.from.unwrap_or(saved.night.first_seed);
        for ((_, weight), (_, saved_weight)) in night.shares.iter_mut().zip(&saved.night.shares) {
            *weight = *saved_weight;
        }
    }
    let is_same_shard = requested.shards == saved.shards && requested.of == saved.of;
    let difference = if !is_same_shard || night != saved.night || whole(arguments, &night) != saved.whole {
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
fn listed(arguments: &Arguments, now_s: u64) -> Result<Night> {
    if let Some(file) = &arguments.list {
        let list = read_text(file).map_err(unusable(file))?;
        return serde_json::from_str(&list).map_err(|error| format!("{}: {error}", file.display()).into());
    }
    let shares = night::shares(&arguments.scenarios)?;
    let nights =
        arguments.history.as_deref().map(History::read).transpose()?.unwrap_or_default().into_nights();
    // Every machine derives the same first seed from the date.
    let day = night::first_seed_of_day(now_s);
    let today =
        nights.iter().map(|night| night.next_seed).filter(|next| (day..day + SEEDS_A_DAY).contains(next));
    let first_seed = arguments.from.unwrap_or_else(|| today.max().unwrap_or(day));
    enough_seeds(first_seed, arguments.seeds.unwrap_or(SEEDS_A_DAY))?;
    Ok(Night {
        first_seed,
        seeds: arguments.seeds,
        shares: night::weighed(shares, &nights),
        bugs: arguments.bug.iter().map(|bug| bug.id().to_owned()).collect(),
        commit: arguments.commit.clone().or_else(commit_here),
    })
}

/// The commit that is checked out where the command is called.
fn commit_here() -> Option<String> {
    let git = std::process::Command::new("git").args(["rev-parse", "HEAD"]).output().ok()?;
    git.status.success().then(|| String::from_utf8_lossy(&git.stdout).trim().to_owned())
}

/// The command that does all of this night again.
fn whole(arguments: &Arguments, night: &Night) -> String {
    let ms = arguments.time.as_millis();
    let time = if ms.is_multiple_of(1_000) { format!("{}s", ms / 1_000) } else { format!("{ms}ms") };
    if arguments.list.is_some() {
        return with_program(
            command(["nightly", "--for", &time]) + &given(&["list", "corpus", "random-runs"]),
        );
    }
    let (option, value) = night.seeds.map_or(("--for", time), |seeds| ("--seeds", seeds.to_string()));
    let from = night.first_seed.to_string();
    let scenarios = arguments.scenarios.iter().map(String::as_str);
    let whole = command(["nightly"].into_iter().chain(scenarios).chain([option, &value, "--from", &from]));
    // An empty history does not affect the weights.
    let is_weighed = night::shares(&arguments.scenarios).is_ok_and(|shares| shares != night.shares);
    let options: &[&str] = if is_weighed { &["bug", "corpus", "history"] } else { &["bug", "corpus"] };
    with_program(whole + &given(options) + &given(&["random-runs"]))
}

/// One seed in this many is checked for determinism.
const CHECKED_EVERY: u64 = 20;

/// The share of the time limit reserved for finishing runs and writing reports.
const LEFT_PER_MILLE: u32 = 30;

/// Seeds in which each injected bug must be detected. The rarest shows in about one seed of 100, and each nightly run uses new
/// seeds, so the 200 of `self-test` would often miss it by chance.
const SELF_TEST_SEEDS: u64 = 2_000;

/// The most of the time that the self-test may take, in thousandths.
const SELF_TEST_PER_MILLE: u32 = 400;

/// The maximum time between shrinking passes.
const LOOK_AFTER: Duration = Duration::from_secs(20);

/// By default, random settings take the first fifth of each round and fresh seeds the rest, so that an interrupted run has both.
const ROUND: Duration = Duration::from_secs(300);

/// The minimum length of a stretch of fresh seeds, while there is time.
const LEAST_STRETCH: Duration = Duration::from_secs(1);

/// What the self-test is called among the parts of a night.
const DETECTED: &str = "injected bugs detected";

/// Runs one shard.
struct Worker<'a> {
    arguments: &'a Arguments,
    night: Night,
    results: &'a Results<'a>,
    /// Limits of time and memory, and requests to end.
    monitor: &'a Monitor,
}

impl Worker<'_> {
    /// Runs all parts. Regression cases come first and may take all of the time; fresh seeds take what is left.
    fn parts(&self, corpus: &Corpus, injected: &[Bug]) {
        let (manner, jobs) = (Manner::default(), self.arguments.jobs.threads());
        // Few scenarios, or one of many shards, may have none.
        if !corpus.is_empty() && !self.results.has_part(corpus::PART) {
            let progress = Progress::new(Some(corpus.cases.len() as u64), "regression cases");
            let examine = || corpus::examine_all(corpus, jobs, &manner, || progress.step(|| 0));
            self.results.add_corpus(self.until(self.part(1_000), &manner.stop, examine));
            progress.finish();
        }
        self.self_test(injected, jobs);
        self.requested_random_runs(jobs);
        self.fresh_seeds(jobs);
        let write = || self.results.write_failing(&manner, self.monitor);
        self.until(self.part(1_000), &manner.stop, write);
    }

    /// The instant at which this share of the time limit has passed.
    fn part(&self, per_mille: u32) -> Instant {
        let time = if self.night.seeds.is_some() { YEAR } else { self.arguments.time };
        self.results.began + time * per_mille / 1_000
    }

    /// Does `work`, and sets `stop` when the time is over or everything is told to stop.
    fn until<T>(&self, time: Instant, stop: &AtomicBool, work: impl FnOnce() -> T) -> T {
        self.monitor.until(time, stop, &|| self.results.give_up(self.monitor), work)
    }

    /// Searches once for each injected bug, without shrinking.
    fn self_test(&self, bugs: &[Bug], jobs: usize) {
        if bugs.is_empty() || self.results.has_part(DETECTED) {
            return;
        }
        let (from, stop) = (self.night.first_seed, Arc::default());
        let give_up = || self.results.give_up(self.monitor);
        let terms = Terms {
            seeds: SELF_TEST_SEEDS,
            from,
            starts: 1,
            swarm: false,
            shrinks: false,
            out: None,
            jobs,
            stop,
            give_up: &give_up,
        };
        let examine = || self_test::examine_all(bugs, &terms, |_| {});
        let examined = self.until(self.part(SELF_TEST_PER_MILLE), &terms.stop, examine);
        let error = examined.as_ref().err().map(ToString::to_string);
        let (cases, from) = (examined.unwrap_or_default(), from.to_string());
        let seeds = SELF_TEST_SEEDS.to_string();
        let mut failures = self_test::failures(&cases, &|case| {
            command(["self-test", case.bug, "--quick", "--from", &from, "--seeds", &seeds])
        });
        failures.extend(match error {
            Some(error) => Some(Failure::new(Exit::Incomplete, "self-test", error)),
            None => self.not_examined(bugs, &cases),
        });
        for case in &cases {
            if let Some(seeds) = case.outcome.seeds.iter().copied().flatten().max() {
                self.results.add_detection(case.bug, seeds);
            }
        }
        let passed = cases.iter().filter(|case| case.is_well()).count() as u64;
        let (of, verdict) = (bugs.len() as u64, exit(&failures));
        self.results.add_part(Part { what: DETECTED, passed, of, verdict }, failures);
    }

    /// The injected bugs that there was no time for: what they would have shown is not known.
    fn not_examined(&self, every: &[Bug], cases: &[Case]) -> Option<Failure> {
        let ids = every.iter().map(|bug| bug.id());
        let left: Vec<&str> = ids.filter(|id| cases.iter().all(|case| case.bug != *id)).collect();
        let why = if self.monitor.is_stopped() { "interrupted before" } else { "time ran out before" };
        let (number, of, left) = (left.len(), every.len(), left.join(", "));
        let saw = format!("{why} {number} of {of} injected bugs (--for sets the time limit): {left}");
        let failure = || Failure::new(Exit::Incomplete, "self-test", saw).repeat(&self.results.whole);
        (number > 0).then(failure)
    }

    /// Runs random settings until `deadline`, continuing after the runs that are done.
    fn random_runs_until(&self, deadline: Instant, jobs: usize) {
        let requested = self.random_runs_requested();
        let first_seed = self.night.first_seed;
        let phase = NightlyPhase { requested, first_seed, shard: self.arguments.shard, jobs, deadline };
        phase.run(self.results, self.monitor);
    }

    fn random_runs_requested(&self) -> Option<u64> {
        self.arguments.random_runs.or(self.night.seeds.map(|_| 0))
    }

    /// A requested number of random runs precedes the fresh seeds and may take four fifths of the time left.
    fn requested_random_runs(&self, jobs: usize) {
        if self.random_runs_requested().is_some() {
            let now = Instant::now();
            self.random_runs_until(now + self.part(1_000).saturating_duration_since(now) * 4 / 5, jobs);
        }
    }

    /// Runs new seeds until shortly before the deadline, pausing to shrink failures.
    fn fresh_seeds(&self, jobs: usize) {
        let progress = Progress::new(None, "runs");
        let (results, end) = (self.results, self.part(1_000 - LEFT_PER_MILLE));
        let budget = self.arguments.jobs.budget();
        let campaign = Campaign {
            targets: results.targets.to_vec(),
            bugs: results.bugs.to_vec(),
            jobs,
            manner: Manner::default(),
            check_every: Some(CHECKED_EVERY),
        };
        // A resumed run skips completed seeds.
        let is_pending = |(seed, target): &(u64, usize)| results.tally().lanes[*target].is_pending(*seed);
        let mut runs = self.night.runs(self.arguments.shard).filter(is_pending).peekable();
        let shrink = || {
            if !self.monitor.is_stopped() {
                results.cut_down(Some(end), &budget, &|| results.give_up(self.monitor));
            }
        };
        // A run that was interrupted while shrinking may have no seeds left.
        if runs.peek().is_none() {
            shrink();
        }
        let mut next_round = Instant::now();
        while runs.peek().is_some()
            && Instant::now() < end
            && !results.tally().has_aborted_program()
            && !self.monitor.is_stopped()
        {
            if self.random_runs_requested().is_none() && Instant::now() >= next_round {
                let now = Instant::now();
                let round = end.saturating_duration_since(now).min(ROUND);
                next_round = now + round;
                self.random_runs_until(now + round / 5, jobs);
            }
            let left = end.saturating_duration_since(Instant::now());
            // Leave time to shrink early failures. With `--seeds`, run all seeds first, so that the choice of what to
            // shrink does not depend on speed.
            let is_counted = self.night.seeds.is_some();
            let time = if is_counted { left } else { (left / 4).clamp(LEAST_STRETCH.min(left), LOOK_AFTER) };
            let look = Instant::now() + time;
            let stretch = std::iter::from_fn(|| runs.next_if(|_| Instant::now() < look));
            self.until(end, &campaign.manner.stop, || {
                // What was cut short is told by the monitor's reason.
                campaign.run(stretch, &results.tally, self.monitor, || {
                    progress.step(|| results.tally().failed());
                    results.write_so_far();
                })
            });
            shrink();
        }
        progress.finish();
    }
}
