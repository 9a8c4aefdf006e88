//! The phase of a nightly run that runs scenarios with random settings.

use crate::process::clock::Instant;
use crate::process::external::with_program;
use crate::process::invocation::command;
use crate::process::print::progress::Progress;
use crate::random_settings::{PHASE, RandomRuns, Verdict};
use crate::results::Results;
use crate::runner::campaign::monitor::Monitor;
use crate::runner::deliveries::Comparer;
use crate::runner::triage::Phase;
use crate::seed_list::{SEEDS_PER_DAY, Shard};

/// The maximum number of runs in a nightly run without `--random-runs`.
const DEFAULT_NIGHTLY_RUNS: u64 = 10_000;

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
        let used_seeds = results.random().started();
        let added_runs = results.random().added_scripts * u64::from(shard.count);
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
        results.random().not_run = remaining.unwrap_or(0);
        let progress = Progress::new(remaining, "runs with random settings");
        let seeds =
            seeds.take_while(|_| !(self.ends_at_finding && results.delivery_tally().has_unshrunk_finding()));
        self.run_seeds(seeds, results, monitor, &|| {
            progress.step(|| results.random().failed_runs());
            results.announce_new_failures(&progress);
            results.write_so_far();
        });
        progress.finish();
        results.timing.add_time_of_part(PHASE, began.elapsed());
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
            targets: results.seeds.targets,
            bugs: results.seeds.bugs,
            older: results.violations.older.as_ref(),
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
                results.violations.triage(Phase::RandomSettings).record(
                    &run.judgement,
                    &run.plan,
                    run.failure.clone(),
                );
            }
            let mut tally = results.random();
            tally.record(seed, verdict);
            tally.reach.merge(reach);
            tally.added_scripts += u64::from(self.adds_scripts);
            drop(tally);
            on_result();
        });
    }
}
