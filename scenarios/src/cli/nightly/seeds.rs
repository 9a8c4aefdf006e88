//! The phases of a nightly run that use new seeds. They run in this order:
//!
//! 1. The first seed of each scenario, so that all are covered even if time runs out. These runs also measure
//!    the machine's [`Pace`]. A *long* scenario, whose one seed could take the time of many others, waits.
//! 2. Random settings, if the command line fixes their number. Otherwise they alternate with the new seeds.
//! 3. The remaining first seeds, and then all other seeds. They run in *batches* of a few seconds, and new
//!    failures are shrunk between two batches.

use super::costs::{self, Item, Pace};
use super::phases::{Turn, Worker};
use crate::cli::random_settings::NightlyPhase;
use crate::runner::campaign::Campaign;
use crate::runner::deliveries::Comparer;
use crate::runner::shrinking::Budget;
use crate::runner::triage::{Phase, Triage};
use crate::support::print::progress::Progress;
use crate::support::simulate::RunSettings;
use crate::support::targets::Target;
use std::time::{Duration, Instant};

/// The name of the first-seeds phase in the backlog.
pub const FIRST_SEEDS: &str = "seeds";

/// One seed in this many is checked for determinism.
const CHECKED_EVERY: u64 = 20;

/// The maximum time between shrinking passes.
const MAX_BATCH_TIME: Duration = Duration::from_secs(20);

/// The length of a *round*. By default, random settings take the first fifth of each round and new seeds the
/// rest. They alternate so that an interrupted run has results of both.
const ROUND: Duration = Duration::from_secs(300);

/// The minimum time between shrinking passes, unless less time is left.
const MIN_BATCH_TIME: Duration = Duration::from_secs(1);

impl Worker<'_> {
    /// Whether `--seeds` fixes the number of seeds. Otherwise the run takes as many as fit in its time limit.
    fn has_seed_count(&self) -> bool {
        self.spec.seeds.is_some()
    }

    /// One seed of each scenario, by the index of its target.
    pub fn all_items(&self) -> Vec<Item> {
        let item = |(target, scenario): (usize, &Target)| Item {
            target,
            name: scenario.scenario_name().to_owned(),
            events: self.baselines.events_per_seed(scenario),
        };
        self.results.targets.iter().enumerate().map(item).collect()
    }

    /// The scenarios whose first seed belongs to this shard, in the order in which they should run.
    pub fn first_seed_items(&self) -> Vec<Item> {
        let mut items = self.all_items();
        items.retain(|item| self.arguments.shard.contains_index(item.target));
        // With `--seeds`, every seed is meant to run, so keep the order of the seed list. The output is then
        // independent of earlier runs.
        if !self.has_seed_count() {
            costs::sort_by_cost(&mut items);
            // Long scenarios wait until the others have shown how fast this machine is.
            items.sort_by_key(Item::is_long);
        }
        items
    }

    /// Runs one seed of each scenario before the first long one. Without `--seeds` the long ones are last.
    /// `run_new_seeds` runs the first seeds that remain.
    pub fn run_short_first_seeds(&self, deadline: Instant, pace: &mut Pace) {
        let short_items = self.first_seed_items().into_iter().take_while(|item| !item.is_long());
        self.run_first_seeds(short_items.collect(), deadline, pace);
    }

    /// Runs one seed of each scenario of `turn`, which the previous run did not get to.
    pub fn run_skipped_first_seeds(&self, turn: Turn<'_>, pace: &mut Pace) {
        let items = turn.take(&mut self.first_seed_items(), |item| &item.name);
        self.run_first_seeds(pace.that_fit(items, turn.deadline), turn.deadline, pace);
    }

    /// Runs one seed of each item, and adds the speed at which they ran to `pace`.
    fn run_first_seeds(&self, items: Vec<Item>, deadline: Instant, pace: &mut Pace) {
        let total_events =
            || self.results.tally().by_target.iter().map(|target| target.totals.events).sum::<u64>();
        let events_before = total_events();
        let began = Instant::now();
        let first_runs = items.into_iter().map(|item| (self.spec.first_seed, item.target));
        let runs: Vec<_> = first_runs.filter(|run| self.is_pending(run)).collect();
        let progress = Progress::new(Some(runs.len() as u64), "first seeds");
        self.run_seeds(runs.into_iter(), deadline, &progress, self.comparer_of_other_phases());
        progress.finish();
        self.record_scenarios_without_seed();
        pace.time += began.elapsed();
        pace.events += total_events() - events_before;
    }

    /// Puts the scenarios that have not finished any seed into the backlog, so that the next nightly run
    /// starts with them.
    fn record_scenarios_without_seed(&self) {
        let mut items = self.first_seed_items();
        items.retain(|item| self.results.tally().by_target[item.target].totals.seeds == 0);
        self.results.set_skipped(FIRST_SEEDS, items.into_iter().map(|item| item.name).collect());
    }

    /// False for a seed that an earlier phase, or the attempt that this run resumes, has completed.
    pub fn is_pending(&self, (seed, target): &(u64, usize)) -> bool {
        self.results.tally().by_target[*target].is_pending(*seed)
    }

    /// Executes `runs` in parallel until `deadline`, and saves the results as they arrive.
    pub fn run_seeds(
        &self,
        runs: impl Iterator<Item = (u64, usize)> + Send,
        deadline: Instant,
        progress: &Progress,
        comparer: Option<Comparer<'_>>,
    ) {
        let results = self.results;
        let campaign = Campaign {
            targets: results.targets.to_vec(),
            bugs: results.bugs.to_vec(),
            jobs: self.jobs(),
            run_settings: RunSettings::default(),
            check_every: Some(CHECKED_EVERY),
        };
        let triage = Some((Triage { comparer, ..results.triage(Phase::NewSeeds) }, results.repeat));
        self.run_until(deadline, &campaign.run_settings.stop, || {
            // The result is not needed, because the monitor reports why runs were skipped or stopped.
            campaign.run_with_triage(runs, &results.tally, self.monitor, triage, || {
                progress.step(|| results.tally().failed_runs());
                results.announce_new_failures(progress);
                results.write_so_far();
            })
        });
    }

    pub fn random_phase(&self, deadline: Instant) -> NightlyPhase<'_> {
        NightlyPhase {
            requested: self.requested_random_run_count(),
            first_seed: self.spec.first_seed,
            shard: self.arguments.shard,
            jobs: self.jobs(),
            deadline,
            comparer: self.comparer_of_other_phases(),
            adds_scripts: false,
            ends_at_finding: false,
        }
    }

    /// Runs random settings until `deadline`, continuing after the runs that are done. Then shrinks their
    /// failures until `shrink_deadline`.
    fn run_random_settings_until(&self, deadline: Instant, shrink_deadline: Instant) {
        self.random_phase(deadline).run(self.results, self.monitor);
        // With `--seeds`, shrinking waits for all runs.
        if !self.has_seed_count() {
            self.shrink_failures(shrink_deadline, &self.arguments.jobs.budget());
        }
    }

    /// The number of runs with random settings, if the command line fixes it.
    ///
    /// `--random-runs N` gives `Some(N)`. `--seeds` alone gives `Some(0)`, which turns random settings off.
    /// With neither option, the result is `None`. Random settings then get a share of the time instead of a
    /// number of runs, and alternate with the new seeds in rounds of [`ROUND`].
    fn requested_random_run_count(&self) -> Option<u64> {
        let default = if self.has_seed_count() { Some(0) } else { None };
        self.arguments.random_runs.or(default)
    }

    /// Runs the number of random settings that the command line requests, if any. They come before the new
    /// seeds, and may take four fifths of the time until `deadline`.
    pub fn run_requested_random_settings(&self, deadline: Instant) {
        if self.requested_random_run_count().is_some() {
            let now = Instant::now();
            self.run_random_settings_until(now + deadline.saturating_duration_since(now) * 4 / 5, deadline);
        }
    }

    /// Runs new seeds until `deadline`, pausing to shrink failures. First seeds that are still missing come
    /// first.
    pub fn run_new_seeds(&self, deadline: Instant, pace: Pace) {
        let progress = Progress::new(/* total */ None, "runs");
        let shrink_budget = self.arguments.jobs.budget();
        let first_seed = self.spec.first_seed;
        let first_seed_items = self.first_seed_items_that_fit(deadline, pace);
        let first_runs = first_seed_items.iter().map(|item| (first_seed, item.target));
        let later_runs = self.spec.runs(self.arguments.shard).filter(|(seed, _)| *seed != first_seed);
        let mut runs = first_runs.chain(later_runs).filter(|run| self.is_pending(run)).peekable();
        // If no seed is left to run, the loop below never starts, but failures may still need shrinking. This
        // happens if the first seeds were the only ones, or if the resumed run was interrupted while it was
        // shrinking.
        if runs.peek().is_none() {
            self.shrink_failures(deadline, &shrink_budget);
        }
        let mut next_round = Instant::now();
        while runs.peek().is_some() && self.may_start_seeds(deadline) {
            if self.requested_random_run_count().is_none() && Instant::now() >= next_round {
                next_round = self.start_round(deadline);
            }
            let batch_time = self.batch_time(deadline);
            let batch_end = Instant::now() + batch_time;
            // The batch takes runs until its time is over, and leaves the others in `runs`.
            let batch = std::iter::from_fn(|| runs.next_if(|_| Instant::now() < batch_end));
            self.run_seeds(batch, deadline, &progress, self.comparer_of_other_phases());
            self.shrink_failures(deadline, &shrink_budget);
        }
        progress.finish();
        self.record_scenarios_without_seed();
    }

    /// Leaves out the long scenarios that will probably not finish by `deadline`. If all are long, all are
    /// kept, because no short scenario could use the time.
    fn first_seed_items_that_fit(&self, deadline: Instant, pace: Pace) -> Vec<Item> {
        let items = self.first_seed_items();
        if items.iter().all(Item::is_long) { items } else { pace.that_fit(items, deadline) }
    }

    fn may_start_seeds(&self, deadline: Instant) -> bool {
        // No more seeds start once a run of an external program has been aborted, because a program that
        // hangs would cost one timeout per seed.
        Instant::now() < deadline && !self.results.tally().has_aborted_program() && !self.monitor.is_stopped()
    }

    /// Runs random settings for the first fifth of a new round, and returns the end of the round.
    fn start_round(&self, deadline: Instant) -> Instant {
        let now = Instant::now();
        let round = deadline.saturating_duration_since(now).min(ROUND);
        self.run_random_settings_until(now + round / 5, deadline);
        now + round
    }

    /// How long the next batch may run before its failures are shrunk.
    fn batch_time(&self, deadline: Instant) -> Duration {
        let time_left = deadline.saturating_duration_since(Instant::now());
        if self.has_seed_count() {
            // Run all seeds first, so that the choice of what to shrink does not depend on speed.
            return time_left;
        }
        // Leave time to shrink early failures.
        (time_left / 4).clamp(MIN_BATCH_TIME.min(time_left), MAX_BATCH_TIME)
    }

    fn shrink_failures(&self, deadline: Instant, budget: &Budget) {
        if !self.monitor.is_stopped() {
            // Write the results so far if the process must exit in the middle of shrinking.
            let on_forced_exit = || self.results.finish_early(self.monitor);
            self.results.shrink_causes(Some(deadline), budget, &on_forced_exit);
            self.results.shrink_findings(deadline, budget, &on_forced_exit);
        }
    }
}
