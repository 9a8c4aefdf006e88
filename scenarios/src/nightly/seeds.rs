//! The phases of a nightly run that use new seeds. They run in this order:
//!
//! 1. The first seed of each scenario, so that all are covered even if time runs out. These runs also measure
//!    the machine's [`Pace`]. A *long* scenario, whose one seed could take the time of many others, waits.
//! 2. Random settings, if the command line fixes their number.
//! 3. The remaining first seeds, and then all other seeds. Under a time limit, they share the workers with
//!    shrinking and with the default random settings.

use super::costs::{self, Item, Pace};
use super::jobs::Queue;
use super::phases::{Turn, Worker};
use crate::input::targets::Target;
use crate::nightly::random_runs::NightlyPhase;
use crate::process::clock::Instant;
use crate::process::print::progress::Progress;
use crate::runner::shrinking::Budget;

/// The name of the first-seeds phase in the backlog.
pub const FIRST_SEEDS: &str = "seeds";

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
            runs: 1,
        };
        self.results.seeds.targets.iter().enumerate().map(item).collect()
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

    /// The speed of the seeds so far.
    pub fn pace(&self) -> Pace {
        let mut pace = Pace { jobs: self.jobs(), ..Pace::default() };
        for results in self.results.tally().by_target.iter().filter(|results| !results.time.is_zero()) {
            pace.time += results.time;
            pace.events += results.totals.events;
        }
        pace
    }

    /// Runs one seed of each scenario that is not long. `run_new_seeds` runs the first seeds that remain.
    pub fn run_short_first_seeds(&self, deadline: Instant) {
        let short_items = self.first_seed_items().into_iter().take_while(|item| !item.is_long());
        self.run_first_seeds(short_items.collect(), deadline);
    }

    /// Runs one seed of each long scenario whose requirements no seed has checked yet.
    pub fn run_first_seeds_with_requirements(&self, deadline: Instant) {
        let mut items = self.first_seed_items();
        items.retain(|item| !self.results.seeds.targets[item.target].requirements.of_each_seed.is_empty());
        self.run_first_seeds(self.pace().that_fit(items, deadline), deadline);
    }

    /// Runs one seed of each scenario of `turn`, which the previous run did not get to.
    pub fn run_skipped_first_seeds(&self, turn: Turn<'_>) {
        let items = turn.take(&mut self.first_seed_items(), |item| &item.name);
        self.run_first_seeds(self.pace().that_fit(items, turn.deadline), turn.deadline);
    }

    fn run_first_seeds(&self, items: Vec<Item>, deadline: Instant) {
        let first_runs = items.into_iter().map(|item| (self.spec.first_seed, item.target));
        let runs: Vec<_> = first_runs.filter(|run| self.is_pending(run)).collect();
        let progress = Progress::new(Some(runs.len() as u64), "first seeds");
        self.run_jobs(
            Queue::new(self, runs.into_iter()),
            deadline,
            &progress,
            self.comparer_of_other_phases(),
        );
        self.record_scenarios_without_seed();
    }

    /// Puts the scenarios that have not finished any seed into the backlog, so that the next nightly run
    /// starts with them.
    pub fn record_scenarios_without_seed(&self) {
        let names = self.items_without_seed().into_iter().map(|item| item.name).collect();
        self.results.phases().backlog.set(FIRST_SEEDS, names);
    }

    /// The scenarios of this shard that have not finished any seed.
    pub fn items_without_seed(&self) -> Vec<Item> {
        let mut items = self.first_seed_items();
        items.retain(|item| self.results.tally().by_target[item.target].totals.seeds == 0);
        items
    }

    /// False for a seed that an earlier phase, or the attempt that this run resumes, has completed.
    pub fn is_pending(&self, (seed, target): &(u64, usize)) -> bool {
        self.results.tally().by_target[*target].is_pending(*seed)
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

    /// The number of runs with random settings, if the command line fixes it.
    ///
    /// `--random-runs N` gives `Some(N)`. `--seeds` alone gives `Some(0)`, which turns random settings off.
    /// With neither option, the result is `None`. Random settings then get a share of the time instead of a
    /// number of runs.
    fn requested_random_run_count(&self) -> Option<u64> {
        let default = if self.has_seed_count() { Some(0) } else { None };
        self.arguments.random_runs.or(default)
    }

    /// Runs the number of random settings that the command line requests, if any. They come before the new
    /// seeds, and may take four fifths of the time until `deadline`.
    pub fn run_requested_random_settings(&self, deadline: Instant) {
        if self.requested_random_run_count().is_some() {
            let now = Instant::now();
            let end = now + deadline.saturating_duration_since(now) * 4 / 5;
            self.random_phase(end).run(self.results, self.monitor);
        }
    }

    /// Runs new seeds until `deadline`. First seeds that are still missing come first.
    pub fn run_new_seeds(&self, deadline: Instant) {
        let first_seed = self.spec.first_seed;
        let first_runs =
            self.first_seed_items_that_fit(deadline).into_iter().map(move |item| (first_seed, item.target));
        let mut queue = if self.has_seed_count() {
            // Shrinking waits for all seeds, so that the choice of what to shrink does not depend on speed.
            let later_runs =
                self.spec.runs(self.arguments.shard).filter(move |(seed, _)| *seed != first_seed);
            Queue::new(self, first_runs.chain(later_runs))
        } else {
            Queue::new(self, first_runs).with_later_seeds(self).with_shrinking()
        };
        if self.requested_random_run_count().is_none() {
            queue = queue.with_random_settings(self.random_phase(deadline).seeds(self.results));
        }
        self.run_jobs(
            queue,
            deadline,
            &Progress::new(/* total */ None, "runs"),
            self.comparer_of_other_phases(),
        );
        self.record_scenarios_without_seed();
    }

    /// Leaves out the long scenarios that will probably not finish by `deadline`. If all are long, all are
    /// kept, because no short scenario could use the time.
    fn first_seed_items_that_fit(&self, deadline: Instant) -> Vec<Item> {
        let items = self.first_seed_items();
        if items.iter().all(Item::is_long) { items } else { self.pace().that_fit(items, deadline) }
    }

    pub fn shrink_failures(&self, deadline: Instant, budget: &Budget) {
        if !self.monitor.is_stopped() {
            // Write the results so far if the process must exit in the middle of shrinking.
            let on_forced_exit = || self.results.finish_early(self.monitor);
            self.results.shrinker().shrink_causes(Some(deadline), budget, &on_forced_exit);
            self.results.shrinker().shrink_findings(deadline, budget, &on_forced_exit);
        }
    }
}
