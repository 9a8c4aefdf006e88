//! `groundhog random-settings`, and the same runs as a phase of `groundhog nightly`.

use crate::runner::campaign::monitor::{Limits, Monitor};
use crate::runner::deliveries::Comparer;
use crate::runner::exit::print_with_statistics;
use crate::runner::options::{Jobs, check_seed_range};
use crate::runner::random_settings::{PHASE, RandomRuns, RandomTally, Verdict, allows_scripts};
use crate::runner::results::Results;
use crate::runner::seed_list::{SEEDS_PER_DAY, Shard};
use crate::runner::triage::Phase;
use crate::support::Result;
use crate::support::arguments::parse_bug;
use crate::support::clock::Instant;
use crate::support::durations::YEAR;
use crate::support::external::with_program;
use crate::support::invocation::command;
use crate::support::print::progress::Progress;
use crate::support::print::text;
use crate::support::targets::{self, Target};
use clap::Args;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, counted, exit};
use groundhog_sim::protection;
use std::sync::Mutex;

/// The maximum number of runs in a nightly run without `--random-runs`.
const DEFAULT_NIGHTLY_RUNS: u64 = 10_000;

/// The default memory limit, and no time limit.
const LIMITS: Limits = Limits { memory_bytes: None, ..Limits::NONE };

#[derive(Args)]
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
    let progress = Progress::new(Some(arguments.runs), "runs");
    let seeds = (0..arguments.runs).map(|index| arguments.from + index);
    monitor.enforce_limits(&finish, || {
        runs.run(seeds, |seed, repeat, verdict, reach| {
            if arguments.verbose {
                let repeat = repeat.replace('\n', "\n    ");
                progress.suspend(|| text::out(&format!("{verdict}\n  {repeat}\n")));
            }
            lock_tally().record(seed, verdict);
            lock_tally().reach.merge(reach);
            progress.step(|| lock_tally().failed_runs());
        });
    });
    progress.finish();
    Ok(finish())
}

/// Resolves the named scenarios and protections. Rejects fixed plans, and injected bugs that no scenario can
/// have.
fn select_targets(arguments: &Arguments) -> Result<Vec<Target>> {
    let mut targets = Vec::new();
    for name in &arguments.scenarios {
        if protection::all().iter().any(|protection| protection.id() == name) {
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

/// One shard's part of the phase in a nightly run.
pub struct NightlyPhase<'a> {
    /// The number of runs over all shards. If it is `None`, the phase may end at the deadline and still pass.
    pub requested: Option<u64>,
    pub first_seed: u64,
    pub shard: Shard,
    pub jobs: usize,
    pub deadline: Instant,
    pub comparer: Option<Comparer<'a>>,
    /// Whether all these runs have scripts, and come on top of the default number of runs.
    pub adds_scripts: bool,
    /// Whether to stop once a plan delivers less, so that the caller can shrink it.
    pub ends_at_finding: bool,
}

impl NightlyPhase<'_> {
    /// The seeds of this shard, except those that `results` already has from an earlier phase or attempt.
    pub fn seeds(&self, results: &Results<'_>) -> impl Iterator<Item = u64> + Clone + Send + use<> {
        let Self { requested, first_seed, shard, adds_scripts, .. } = *self;
        let used_seeds = results.with_random(|tally| tally.started());
        let added_runs = results.with_random(|tally| tally.added_scripts) * u64::from(shard.count);
        let default_runs = if adds_scripts { SEEDS_PER_DAY } else { DEFAULT_NIGHTLY_RUNS + added_runs };
        let indices =
            (0..requested.unwrap_or(default_runs)).filter(move |index| shard.contains_index(*index as usize));
        indices.skip(used_seeds as usize).map(move |index| first_seed.wrapping_add(index))
    }

    /// Executes the runs of all those seeds.
    pub fn run(self, results: &Results<'_>, monitor: &Monitor) {
        let began = Instant::now();
        let seeds = self.seeds(results);
        // Only a requested number of runs can be left incomplete.
        let remaining = self.requested.map(|_| seeds.clone().count() as u64);
        results.with_random(|tally| tally.not_run = remaining.unwrap_or(0));
        let progress = Progress::new(remaining, "runs with random settings");
        let seeds =
            seeds.take_while(|_| !(self.ends_at_finding && results.delivery_tally().has_unshrunk_finding()));
        self.run_seeds(seeds, results, monitor, &|| {
            progress.step(|| results.with_random(|tally| tally.failed_runs()));
            results.announce_new_failures(&progress);
            results.write_so_far();
        });
        progress.finish();
        results.add_time_of_part(PHASE, began.elapsed());
    }

    /// Calls `on_result` for each run that it has added to `results`.
    pub fn run_seeds(
        &self,
        seeds: impl Iterator<Item = u64> + Send,
        results: &Results<'_>,
        monitor: &Monitor,
        on_result: &(dyn Fn() + Sync),
    ) {
        let runs = RandomRuns {
            targets: results.targets,
            bugs: results.bugs,
            older: results.older.as_ref(),
            comparer: self.comparer,
            only_scripts: self.adds_scripts,
            jobs: self.jobs,
            deadline: self.deadline,
            monitor,
            on_forced_exit: &|| results.finish_early(monitor),
            command: |words| with_program(command(words)),
        };
        runs.run(seeds, |seed, _repeat_command, verdict, reach| {
            if let Verdict::Violated(run) = &verdict {
                results.triage(Phase::RandomSettings).record(&run.judgement, &run.plan, run.failure.clone());
            }
            results.with_random(|tally| {
                tally.record(seed, verdict);
                tally.reach.merge(reach);
                tally.added_scripts += u64::from(self.adds_scripts);
            });
            on_result();
        });
    }
}
