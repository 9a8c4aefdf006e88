//! Runs new seeds, random settings and shrinking on the same workers, of which none waits for another.
//!
//! Results therefore arrive in any order, on which the tally does not depend.

use super::phases::Worker;
use super::schedule::{Schedule, TimeShare};
use crate::nightly::random_runs::NightlyPhase;
use crate::process::clock::Instant;
use crate::process::print::progress::Progress;
use crate::random_settings::PHASE;
use crate::runner::campaign::monitor::run_with_watcher;
use crate::runner::campaign::{Campaign, Execution, pool};
use crate::runner::deliveries::Comparer;
use crate::runner::shrinking::Budget;
use crate::runner::simulate::RunSettings;
use crate::runner::triage::{Phase, Triage};
use std::sync::Mutex;
use std::time::Duration;

/// One seed in this many is checked for determinism.
const CHECKED_EVERY: u64 = 20;

/// The progress line names a job that has taken this long.
const LONG_JOB: Duration = Duration::from_secs(10);

type Items<'a, T> = Box<dyn Iterator<Item = T> + Send + 'a>;

#[derive(Clone, Copy)]
enum Job {
    Seed { seed: u64, target: usize },
    Random { seed: u64 },
    Shrinking,
}

/// The jobs that have not started.
pub struct Queue<'a> {
    /// Seeds with their targets. They start first, in this order.
    listed: Items<'a, (u64, usize)>,
    schedule: Schedule,
    /// The further seeds of each account of the schedule.
    seeds: Vec<Items<'a, u64>>,
    may_shrink: bool,
}

impl<'a> Queue<'a> {
    /// A queue of only these runs.
    pub fn new(worker: &'a Worker<'_>, listed: impl Iterator<Item = (u64, usize)> + Send + 'a) -> Self {
        let pace = worker.pace();
        let items = worker.all_items();
        let tally = worker.results.tally();
        let accounts = items.iter().map(|item| {
            let results = &tally.by_target[item.target];
            TimeShare {
                weight: worker.spec.shares[item.target].1,
                runs: if results.time.is_zero() { 0 } else { results.totals.seeds },
                spent: results.time,
                estimate: item.events.and(pace.time_for([item])),
                ..TimeShare::default()
            }
        });
        let schedule = Schedule::new(accounts.collect(), worker.time_limit * worker.jobs() as u32);
        let seeds =
            schedule.accounts.iter().map(|_| Box::new(std::iter::empty()) as Items<'a, u64>).collect();
        Self {
            listed: Box::new(listed.filter(|run| worker.is_pending(run))),
            schedule,
            seeds,
            may_shrink: false,
        }
    }

    /// Adds as many seeds after the first as there is time for.
    pub fn with_later_seeds(self, worker: &'a Worker<'_>) -> Self {
        self.with_later_seeds_of(worker, 0..worker.results.seeds.targets.len())
    }

    pub fn with_later_seeds_of(
        mut self,
        worker: &'a Worker<'_>,
        targets: impl Iterator<Item = usize>,
    ) -> Self {
        for target in targets {
            let seeds = worker.spec.later_seeds(target, worker.arguments.shard);
            self.seeds[target] = Box::new(seeds.filter(move |seed| worker.is_pending(&(*seed, target))));
        }
        self
    }

    pub fn with_random_settings(mut self, seeds: impl Iterator<Item = u64> + Send + 'a) -> Self {
        self.seeds[self.schedule.random_settings()] = Box::new(seeds);
        self
    }

    pub fn with_shrinking(self) -> Self {
        Self { may_shrink: true, ..self }
    }

    fn next(&mut self, worker: &Worker<'_>, deadline: Instant) -> Option<Job> {
        let time_left = deadline.saturating_duration_since(Instant::now());
        // A program that hangs would cost one timeout for each seed.
        if time_left.is_zero() || worker.results.tally().is_futile() || worker.monitor.is_stopped() {
            return None;
        }
        if self.may_shrink && worker.results.shrinker().has_unshrunk_failure() {
            // A second job would shrink the same failure.
            self.may_shrink = false;
            return Some(Job::Shrinking);
        }
        let (seed, index) = self.listed.next().or_else(|| self.next_scheduled(time_left))?;
        self.schedule.start(index);
        // Later seeds may finish first, so a resumed run must know that this one has not.
        if index == self.schedule.random_settings() {
            worker.results.random().unfinished += 1;
            Some(Job::Random { seed })
        } else {
            worker.results.tally().by_target[index].postpone(seed);
            Some(Job::Seed { seed, target: index })
        }
    }

    fn next_scheduled(&mut self, time_left: Duration) -> Option<(u64, usize)> {
        loop {
            let index = self.schedule.next(time_left)?;
            match self.seeds[index].next() {
                Some(seed) => return Some((seed, index)),
                None => self.schedule.accounts[index].is_closed = true,
            }
        }
    }

    fn finish(&mut self, job: Job, time: Duration) {
        match job {
            Job::Seed { target, .. } => self.schedule.finish(target, time),
            Job::Random { .. } => self.schedule.finish(self.schedule.random_settings(), time),
            Job::Shrinking => self.may_shrink = true,
        }
    }
}

impl Worker<'_> {
    /// Executes jobs until `deadline`, and saves the results as they arrive.
    pub fn run_jobs(
        &self,
        queue: Queue<'_>,
        deadline: Instant,
        progress: &Progress,
        comparer: Option<Comparer<'_>>,
    ) {
        let results = self.results;
        let campaign = Campaign {
            targets: results.seeds.targets.to_vec(),
            bugs: results.seeds.bugs.to_vec(),
            jobs: self.jobs(),
            run_settings: RunSettings::default(),
            check_every: Some(CHECKED_EVERY),
        };
        let triage = Triage { comparer, ..results.violations.triage(Phase::NewSeeds) };
        let execution = Execution::new(
            &campaign,
            &results.seeds.tally,
            self.monitor,
            Some((triage, results.seeds.repeat)),
        );
        let queue = Mutex::new(queue);
        let queue = || queue.lock().expect("scheduling does not panic");
        let next_job = || queue().next(self, deadline);
        let failed_runs = || results.failed_runs();
        let busy = Mutex::new(Duration::ZERO);
        let run_worker = |worker: usize| {
            while let Some(job) = next_job() {
                let time = self.run_job(worker, job, &execution, deadline);
                queue().finish(job, time);
                *busy.lock().expect("adding does not panic") += time;
                progress.step(failed_runs);
                results.announce_new_failures(progress);
                results.write_so_far();
            }
        };
        let show_progress = || {
            let long_job = results.timing.oldest_job().filter(|(_, time)| *time >= LONG_JOB);
            let describe =
                |(name, time): (String, Duration)| format!("{name} has taken {} s", time.as_secs());
            progress.name_long_step(long_job.map(describe));
            // This watcher requests no stop.
            false
        };
        let began = Instant::now();
        run_with_watcher(Duration::MAX, show_progress, &|| results.finish_early(self.monitor), || {
            self.run_until(deadline, &campaign.run_settings.stop, || {
                pool::run_workers(self.jobs(), &run_worker)
            });
        });
        progress.finish();
        let busy = busy.into_inner().expect("adding does not panic");
        results.timing.add_time_of_workers(busy, began.elapsed() * self.jobs() as u32);
    }

    /// Returns the time that the job took.
    fn run_job(&self, worker: usize, job: Job, execution: &Execution<'_>, deadline: Instant) -> Duration {
        let results = self.results;
        match job {
            Job::Seed { seed, target } => {
                let name = format!("seed {seed} of {}", results.seeds.targets[target].scenario_name());
                let run = (seed, target);
                results
                    .timing
                    .time_job(worker, name, || execution.record(run, execution.execute(worker, run)))
            }
            Job::Random { seed } => {
                let phase = NightlyPhase { jobs: 1, ..self.random_phase(deadline) };
                let on_result = || results.random().unfinished -= 1;
                let run = || phase.run_seeds(std::iter::once(seed), results, self.monitor, &on_result);
                let time = results.timing.time_job(worker, format!("seed {seed} of the {PHASE}"), run);
                results.timing.add_time_of_part(PHASE, time);
                time
            }
            Job::Shrinking => {
                let budget = Budget { jobs: 1, shows_progress: false, ..self.arguments.jobs.budget() };
                results
                    .timing
                    .time_job(worker, "shrinking".to_owned(), || self.shrink_failures(deadline, &budget))
            }
        }
    }
}
