//! The phases of a nightly run that use new seeds: each scenario's first seed, random settings, and the rest of the seed list.

use super::costs::{self, Item, Pace};
use super::phases::Worker;
use crate::cli::random_settings::NightlyPhase;
use crate::runner::campaign::Campaign;
use crate::support::print::progress::Progress;
use crate::support::simulate::RunSettings;
use crate::support::target::Target;
use std::time::{Duration, Instant};

/// The name of the first-seeds phase in the backlog.
const PHASE: &str = "seeds";

/// One seed in this many is checked for determinism.
const CHECKED_EVERY: u64 = 20;

/// The maximum time between shrinking passes.
const MAX_STRETCH: Duration = Duration::from_secs(20);

/// By default, random settings take the first fifth of each round and fresh seeds the rest, so that an interrupted run has both.
const ROUND: Duration = Duration::from_secs(300);

/// The minimum time between shrinking passes, unless less time is left.
const MIN_STRETCH: Duration = Duration::from_secs(1);

impl Worker<'_> {
    /// The scenarios whose first seed belongs to this shard, in the order in which they are due.
    fn first_round(&self) -> Vec<Item> {
        let item = |(target, scenario): (usize, &Target)| Item {
            target,
            name: scenario.scenario_name().to_owned(),
            events: self.baselines.events_per_seed(scenario),
        };
        let mut items: Vec<Item> = self.results.targets.iter().enumerate().map(item).collect();
        items.retain(|item| self.arguments.shard.has(item.target));
        // Without a time limit nothing is skipped, and the order of the seed list keeps the output independent of earlier runs.
        if self.night.seeds.is_none() {
            costs::order(&mut items, &self.backlog, PHASE);
            // Long scenarios wait until the others have shown how fast this machine is.
            items.sort_by_key(Item::is_long);
        }
        items
    }

    /// Runs one seed of each scenario before the first long one, and returns the speed at which they ran.
    pub fn first_seeds(&self, end: Instant) -> Pace {
        let events = || self.results.tally().by_target.iter().map(|target| target.totals.events).sum::<u64>();
        let events_before = events();
        let began = Instant::now();
        let short = self.first_round().into_iter().take_while(|item| !item.is_long());
        let runs: Vec<_> = short.map(|item| (self.night.first_seed, item.target)).collect();
        let progress = Progress::new(Some(runs.len() as u64), "first seeds");
        self.run_seeds(runs.into_iter().filter(|run| self.is_pending(run)), end, &progress);
        progress.finish();
        self.record_scenarios_without_seed();
        Pace { time: began.elapsed(), events: events() - events_before }
    }

    fn record_scenarios_without_seed(&self) {
        let mut items = self.first_round();
        let total = items.len();
        items.retain(|item| self.results.tally().by_target[item.target].totals.seeds == 0);
        self.results.set_skipped(PHASE, items.into_iter().map(|item| item.name).collect(), total);
    }

    /// False for a seed that an earlier phase, or the attempt that this run resumes, has completed.
    fn is_pending(&self, (seed, target): &(u64, usize)) -> bool {
        self.results.tally().by_target[*target].is_pending(*seed)
    }

    fn run_seeds(&self, runs: impl Iterator<Item = (u64, usize)> + Send, end: Instant, progress: &Progress) {
        let results = self.results;
        let campaign = Campaign {
            targets: results.targets.to_vec(),
            bugs: results.bugs.to_vec(),
            jobs: self.jobs(),
            run_settings: RunSettings::default(),
            check_every: Some(CHECKED_EVERY),
        };
        self.until(end, &campaign.run_settings.stop, || {
            // The monitor reports why a run was cut short.
            campaign.run(runs, &results.tally, self.monitor, || {
                progress.step(|| results.tally().failed());
                results.write_so_far();
            })
        });
    }

    /// Runs random settings until `deadline`, continuing after the runs that are done.
    fn random_runs_until(&self, deadline: Instant) {
        let requested = self.random_runs_requested();
        let first_seed = self.night.first_seed;
        let phase =
            NightlyPhase { requested, first_seed, shard: self.arguments.shard, jobs: self.jobs(), deadline };
        phase.run(self.results, self.monitor);
    }

    fn random_runs_requested(&self) -> Option<u64> {
        self.arguments.random_runs.or(self.night.seeds.map(|_| 0))
    }

    /// Runs the number of random settings that the command line requests, if any. They come before the fresh seeds,
    /// and may take four fifths of the time until `end`.
    pub fn requested_random_runs(&self, end: Instant) {
        if self.random_runs_requested().is_some() {
            let now = Instant::now();
            self.random_runs_until(now + end.saturating_duration_since(now) * 4 / 5);
        }
    }

    /// Runs new seeds until `end`, pausing to shrink failures. First seeds that are still missing come first.
    pub fn fresh_seeds(&self, end: Instant, pace: Pace) {
        let progress = Progress::new(None, "runs");
        let results = self.results;
        let budget = self.arguments.jobs.budget();
        let first_seed = self.night.first_seed;
        let left = end.saturating_duration_since(Instant::now());
        let mut first_round = self.first_round();
        // If nothing else is selected, even a scenario that will probably not finish is the best use of the time.
        if first_round.iter().any(|item| !item.is_long()) {
            first_round.retain(|item| pace.allows(item, left));
        }
        let first_runs = first_round.iter().map(|item| (first_seed, item.target));
        let later_runs = self.night.runs(self.arguments.shard).filter(|(seed, _)| *seed != first_seed);
        let mut runs = first_runs.chain(later_runs).filter(|run| self.is_pending(run)).peekable();
        let shrink = || {
            if !self.monitor.is_stopped() {
                results.shrink_causes(Some(end), &budget, &|| results.finish_early(self.monitor));
            }
        };
        // The first seeds may have been the only ones, or the run was interrupted while shrinking.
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
                self.random_runs_until(now + round / 5);
            }
            let left = end.saturating_duration_since(Instant::now());
            // Leave time to shrink early failures. With `--seeds`, run all seeds first, so that the choice of what to
            // shrink does not depend on speed.
            let is_counted = self.night.seeds.is_some();
            let time = if is_counted { left } else { (left / 4).clamp(MIN_STRETCH.min(left), MAX_STRETCH) };
            let stretch_end = Instant::now() + time;
            let stretch = std::iter::from_fn(|| runs.next_if(|_| Instant::now() < stretch_end));
            self.run_seeds(stretch, end, &progress);
            shrink();
        }
        progress.finish();
        self.record_scenarios_without_seed();
    }
}
