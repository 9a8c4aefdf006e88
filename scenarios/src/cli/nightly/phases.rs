//! Divides the time of a nightly run between its phases, and runs those with a fixed list of work.
//!
//! Each phase must end by a fixed share of the time limit, so none can starve a later one. Unused time passes
//! to the next.
//!
//! Work that a phase has no time for goes into the backlog, and the next nightly run does it first.
//!
//! Each finished phase adds its row to the report. A phase is skipped if its row is already there, which
//! happens when a run is resumed and all its saved rows had passed.
//!
//! The phases that use new seeds are in `seeds.rs`.

use super::Arguments;
use super::costs::{self, Item, Pace};
use crate::cli::self_test;
use crate::runner::backlog::Backlog;
use crate::runner::baselines::Baselines;
use crate::runner::campaign::monitor::Monitor;
use crate::runner::corpus::{self, Corpus};
use crate::runner::results::Results;
use crate::runner::seed_list::NightlySpec;
use crate::runner::self_test::{Case, SelfTestConfig};
use crate::runner::slowdowns::{self, FixedSeeds};
use crate::support::Result;
use crate::support::durations::YEAR;
use crate::support::invocation::command;
use crate::support::print::progress::Progress;
use crate::support::simulate::RunSettings;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, Part, exit, first_of};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

// The end of each phase, in thousandths of the time limit. The time after `SEEDS_END` is reserved for
// finishing runs and writing reports.
const CORPUS_END: u32 = 250;
const FIRST_SEEDS_END: u32 = 500;
const BASELINES_END: u32 = 700;
const SELF_TEST_END: u32 = 870;
const SEEDS_END: u32 = 970;
const RUN_END: u32 = 1_000;

/// The number of seeds within which each injected bug must be detected. The rarest shows in about one seed of
/// 100, and each nightly run uses new seeds, so the 200 that `self-test` uses would often miss it by chance.
const SELF_TEST_SEEDS: u64 = 2_000;

/// The name of the self-test among the parts of a nightly report.
const SELF_TEST_PART: &str = "injected bugs detected";

/// The name of the self-test in failures and in the backlog.
const SELF_TEST: &str = "self-test";

/// Runs one shard of a nightly run.
pub struct Worker<'a> {
    pub arguments: &'a Arguments,
    pub spec: NightlySpec,
    /// The time limit. It is ignored if the run has a fixed number of seeds.
    pub time_limit: Duration,
    pub baselines: Baselines,
    pub backlog: Backlog,
    pub results: &'a Results<'a>,
    pub monitor: &'a Monitor,
}

impl Worker<'_> {
    /// Runs all phases.
    pub fn run(&self, corpus: Corpus, self_test_bugs: Vec<Bug>) {
        let corpus_time =
            self.time_for_all(corpus::PART, corpus.cases.len(), || self.run_regression_cases(corpus));
        let pace = self.run_first_seeds(self.deadline(FIRST_SEEDS_END));
        let baselines = self.check_baselines(pace);
        let self_test_time =
            self.time_for_all(SELF_TEST, self_test_bugs.len(), || self.run_self_test(self_test_bugs));
        if let Some(estimate) = self.full_run_time(corpus_time, &baselines, self_test_time, pace) {
            self.results.set_full_run_time(estimate);
        }
        // This call does nothing without `--random-runs`. In that case `run_new_seeds` runs any random
        // settings, between its batches of seeds.
        self.run_requested_random_settings(self.deadline(RUN_END));
        self.run_new_seeds(self.deadline(SEEDS_END), pace);
        let run_settings = RunSettings::default();
        self.run_until(self.deadline(RUN_END), &run_settings.stop, || {
            self.results.write_failure_reports(&run_settings, self.monitor)
        });
    }

    /// Runs a phase that has `total` items, and extrapolates its time to those that it skipped.
    fn time_for_all(&self, phase: &str, total: usize, run: impl FnOnce()) -> Duration {
        let began = Instant::now();
        run();
        let finished = total.saturating_sub(self.results.skipped(phase));
        began.elapsed().mul_f64(total as f64 / finished.max(1) as f64)
    }

    /// Estimates the time limit with which every phase would meet its deadline.
    fn full_run_time(
        &self,
        corpus: Duration,
        baselines: &[Item],
        self_test: Duration,
        pace: Pace,
    ) -> Option<Duration> {
        // Phases that were cut short by a stop say nothing about their speed.
        if self.monitor.is_stopped() {
            return None;
        }
        let (long_seeds, first_seeds): (Vec<_>, Vec<_>) =
            self.first_seed_items().into_iter().partition(Item::is_long);
        let phases = [
            (corpus, CORPUS_END),
            (pace.time_for(&first_seeds)?, FIRST_SEEDS_END),
            (pace.time_for(baselines)?, BASELINES_END),
            (self_test, SELF_TEST_END),
            (pace.time_for(&long_seeds)?, SEEDS_END),
        ];
        let mut elapsed = Duration::ZERO;
        // The estimate is shown only if the present limit was too short.
        let mut limit = self.time_limit * 5 / 4;
        for (time, end_per_mille) in phases {
            elapsed += time;
            limit = limit.max(elapsed * RUN_END / end_per_mille);
        }
        Some(limit)
    }

    pub fn jobs(&self) -> usize {
        self.arguments.jobs.threads()
    }

    /// The instant at which this share of the time limit has passed.
    fn deadline(&self, per_mille: u32) -> Instant {
        // A run with a fixed number of seeds has no time limit.
        let time = if self.spec.seeds.is_some() { YEAR } else { self.time_limit };
        self.results.started + time * per_mille / 1_000
    }

    /// Runs `work`, and sets `stop` at `deadline` or when the whole run must stop. If the monitor has
    /// to force the process to exit, it first writes the results so far.
    pub fn run_until<T>(&self, deadline: Instant, stop: &AtomicBool, work: impl FnOnce() -> T) -> T {
        self.monitor.run_until(deadline, stop, &|| self.results.finish_early(self.monitor), work)
    }

    fn run_regression_cases(&self, mut corpus: Corpus) {
        // A selection of scenarios, or a single shard, may have no case.
        if corpus.is_empty() || self.results.has_part(corpus::PART) {
            return;
        }
        self.backlog.prioritise(corpus::PART, &mut corpus.cases, |case| case.name.clone());
        let run_settings = RunSettings::default();
        let progress = Progress::new(Some(corpus.cases.len() as u64), "regression cases");
        let check = || {
            corpus::check_all(&corpus, self.jobs(), &run_settings, || progress.step(/* failures */ || 0))
        };
        let corpus_results = self.run_until(self.deadline(CORPUS_END), &run_settings.stop, check);
        self.results.add_corpus(corpus_results);
        progress.finish();
    }

    /// Repeats the seeds of each baseline and compares the results with it. Returns the work that was due.
    fn check_baselines(&self, pace: Pace) -> Vec<Item> {
        if self.results.has_part(slowdowns::PART) {
            return Vec::new();
        }
        let targets = self.results.targets;
        let shard_targets = self.arguments.shard.select(&Vec::from_iter(0..targets.len()));
        let (seeds_by_target, missing_baselines) =
            slowdowns::baseline_seeds(targets, &shard_targets, &self.baselines);
        if seeds_by_target.is_empty() && missing_baselines.is_none() {
            return Vec::new();
        }

        let items = self.ordered_baseline_items(&seeds_by_target);
        let deadline = self.deadline(BASELINES_END);
        let time_left = deadline.saturating_duration_since(Instant::now());
        let seeds_of =
            |item: &Item| seeds_by_target.iter().find(|(target, _)| *target == item.target).cloned();
        // Leave out the long scenarios that cannot finish in time.
        let seeds_to_run: Vec<_> =
            items.iter().filter(|item| pace.allows(item, time_left)).filter_map(seeds_of).collect();

        let run_settings = RunSettings::default();
        let measure = || slowdowns::measure(targets, &seeds_to_run, self.jobs(), &run_settings, self.monitor);
        let measurements = self.run_until(deadline, &run_settings.stop, measure);
        let baselines = slowdowns::baselines_of(&measurements.finished, targets, &self.baselines);
        let (within_thresholds, mut failures) = slowdowns::judge(&baselines, &measurements.finished, targets);
        let passed =
            within_thresholds.iter().filter(|name| !measurements.violating.contains(name)).count() as u64;
        failures.extend(measurements.failures);
        // If a missing baseline is a failure, its scenario counts towards the total too.
        let total = if missing_baselines.is_some() { shard_targets.len() } else { items.len() };
        failures.extend(missing_baselines);
        let is_skipped = |name: &String| measurements.finished.iter().all(|result| result.scenario != *name);
        let skipped = items.iter().map(|item| item.name.clone()).filter(is_skipped).collect();
        failures.extend(self.record_skipped(slowdowns::PART, "baselines", skipped, items.len()));
        let part = Part { what: slowdowns::PART, passed, of: total as u64, verdict: exit(&failures) };
        self.results.add_part(part, failures);
        items
    }

    /// Each target that has a baseline, in the order in which they should run.
    fn ordered_baseline_items(&self, seeds_by_target: &[FixedSeeds]) -> Vec<Item> {
        let item = |(index, _seeds): &FixedSeeds| {
            let target = &self.results.targets[*index];
            let events = self.baselines.for_target(target).and_then(|baseline| baseline.number("events"));
            Item { target: *index, name: target.scenario_name().to_owned(), events }
        };
        let mut items: Vec<Item> = seeds_by_target.iter().map(item).collect();
        costs::order(&mut items, &self.backlog, slowdowns::PART);
        items
    }

    /// Searches once for each injected bug, without shrinking.
    fn run_self_test(&self, mut bugs: Vec<Bug>) {
        if bugs.is_empty() || self.results.has_part(SELF_TEST_PART) {
            return;
        }
        self.backlog.prioritise(SELF_TEST, &mut bugs, |bug| bug.id().to_owned());
        let on_forced_exit = || self.results.finish_early(self.monitor);
        let config = SelfTestConfig {
            seeds: SELF_TEST_SEEDS,
            from: self.spec.first_seed,
            searches: 1,
            swarm: false,
            shrinks: false,
            out: None,
            jobs: self.jobs(),
            stop: Arc::default(),
            on_forced_exit: &on_forced_exit,
        };
        let check = || self_test::check_all(&bugs, &config, |_| {});
        let checked = self.run_until(self.deadline(SELF_TEST_END), &config.stop, check);
        self.report_self_test(&bugs, checked);
    }

    /// Adds the self-test's row to the report. `checked` has a result for each of `bugs` that there was time
    /// for.
    fn report_self_test(&self, bugs: &[Bug], checked: Result<Vec<Case>>) {
        let error = checked.as_ref().err().map(ToString::to_string);
        let bug_results = checked.unwrap_or_default();

        let from = self.spec.first_seed.to_string();
        let seeds = SELF_TEST_SEEDS.to_string();
        let mut failures = self_test::failures(&bug_results, &|result| {
            command(["self-test", result.bug, "--quick", "--from", &from, "--seeds", &seeds])
        });
        let is_skipped = |id: &&str| bug_results.iter().all(|result| result.bug != *id);
        let skipped = bugs.iter().map(|bug| bug.id()).filter(is_skipped).map(str::to_owned).collect();
        failures.extend(match error {
            Some(error) => Some(Failure::new(Exit::Incomplete, SELF_TEST, error)),
            None => self.record_skipped(SELF_TEST, "injected bugs", skipped, bugs.len()),
        });
        for result in &bug_results {
            if let Some(seeds_needed) = result.outcome.seeds.iter().copied().flatten().max() {
                self.results.add_detection(result.bug, seeds_needed);
            }
        }
        let passed = bug_results.iter().filter(|result| result.is_passed()).count() as u64;
        let part = Part { what: SELF_TEST_PART, passed, of: bugs.len() as u64, verdict: exit(&failures) };
        self.results.add_part(part, failures);
    }

    /// Leaves the `skipped` items of a phase for the next run, and returns the failure that reports them.
    fn record_skipped(
        &self,
        phase: &str,
        plural_noun: &str,
        skipped: Vec<String>,
        total: usize,
    ) -> Option<Failure> {
        let why = if self.monitor.is_stopped() { "interrupted before" } else { "time ran out before" };
        let message = format!("{why} {} of {total} {plural_noun}: {}", skipped.len(), first_of(&skipped, 3));
        let whole_run_command = &self.results.repeat_all_command;
        let failure = Failure::new(Exit::Incomplete, phase, message).repeat(whole_run_command);
        let is_complete = skipped.is_empty();
        self.results.set_skipped(phase, skipped, total);
        if is_complete { None } else { Some(failure) }
    }
}
