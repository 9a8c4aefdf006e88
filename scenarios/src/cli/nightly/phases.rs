//! Divides the time of a nightly run between its phases, and runs those with a fixed list of work.
//!
//! Each phase must end by a fixed share of the time limit, so none can starve a later one. Unused time passes to the next.

use super::Arguments;
use super::costs::{self, Item, Pace};
use crate::cli::self_test;
use crate::runner::backlog::Backlog;
use crate::runner::baselines::Baselines;
use crate::runner::campaign::monitor::Monitor;
use crate::runner::corpus::{self, Corpus};
use crate::runner::results::Results;
use crate::runner::seed_list::NightlySpec;
use crate::runner::self_test::SelfTestConfig;
use crate::runner::slowdowns::{self, FixedSeeds};
use crate::support::durations::YEAR;
use crate::support::invocation::command;
use crate::support::print::progress::Progress;
use crate::support::simulate::RunSettings;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, Part, exit, first_of};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

/// The end of each phase, in thousandths of the time limit. The rest is reserved for finishing runs and writing reports.
const CORPUS_END: u32 = 250;
const FIRST_SEEDS_END: u32 = 500;
const BASELINES_END: u32 = 700;
const SELF_TEST_END: u32 = 870;
const SEEDS_END: u32 = 970;

/// Seeds in which each injected bug must be detected. The rarest shows in about one seed of 100, and each nightly run uses new
/// seeds, so the 200 of `self-test` would often miss it by chance.
const SELF_TEST_SEEDS: u64 = 2_000;

/// The name of the self-test among the parts of a nightly report.
const SELF_TEST_PART: &str = "injected bugs detected";

/// The name of the self-test in failures and in the backlog.
const SELF_TEST: &str = "self-test";

/// Runs one shard.
pub struct Worker<'a> {
    pub arguments: &'a Arguments,
    pub night: NightlySpec,
    /// The time limit. It is ignored if the run has a fixed number of seeds.
    pub time: Duration,
    pub baselines: Baselines,
    /// What earlier runs had no time for.
    pub backlog: Backlog,
    pub results: &'a Results<'a>,
    /// Enforces the time and memory limits, and watches for signals.
    pub monitor: &'a Monitor,
}

impl Worker<'_> {
    /// Runs all phases.
    pub fn run(&self, corpus: Corpus, injected: Vec<Bug>) {
        self.regression_cases(corpus);
        let pace = self.first_seeds(self.deadline(FIRST_SEEDS_END));
        self.check_baselines(pace);
        self.self_test(injected);
        self.requested_random_runs(self.deadline(1_000));
        self.fresh_seeds(self.deadline(SEEDS_END), pace);
        let run_settings = RunSettings::default();
        self.until(self.deadline(1_000), &run_settings.stop, || {
            self.results.write_failing(&run_settings, self.monitor)
        });
    }

    pub fn jobs(&self) -> usize {
        self.arguments.jobs.threads()
    }

    /// The instant at which this share of the time limit has passed.
    fn deadline(&self, per_mille: u32) -> Instant {
        let time = if self.night.seeds.is_some() { YEAR } else { self.time };
        self.results.began + time * per_mille / 1_000
    }

    /// Runs `work`, and sets `stop` at `time` or when the whole run must stop.
    pub fn until<T>(&self, time: Instant, stop: &AtomicBool, work: impl FnOnce() -> T) -> T {
        self.monitor.run_until(time, stop, &|| self.results.finish_early(self.monitor), work)
    }

    fn regression_cases(&self, mut corpus: Corpus) {
        // A selection of scenarios, or a single shard, may have no case.
        if corpus.is_empty() || self.results.has_part(corpus::PART) {
            return;
        }
        self.backlog.prioritise(corpus::PART, &mut corpus.cases, |case| case.name.clone());
        let run_settings = RunSettings::default();
        let progress = Progress::new(Some(corpus.cases.len() as u64), "regression cases");
        let check = || corpus::check_all(&corpus, self.jobs(), &run_settings, || progress.step(|| 0));
        self.results.add_corpus(self.until(self.deadline(CORPUS_END), &run_settings.stop, check));
        progress.finish();
    }

    /// Repeats the seeds of each baseline and compares the results with it.
    fn check_baselines(&self, pace: Pace) {
        if self.results.has_part(slowdowns::PART) {
            return;
        }
        let targets = self.results.targets;
        let selected = self.arguments.shard.part(&Vec::from_iter(0..targets.len()));
        let (work, missing) = slowdowns::work(targets, &selected, &self.baselines);
        if work.is_empty() && missing.is_none() {
            return;
        }
        let item = |(target, _): &FixedSeeds| Item {
            target: *target,
            name: targets[*target].scenario_name().to_owned(),
            events: self.baselines.of(&targets[*target]).and_then(|baseline| baseline.number("events")),
        };
        let mut items: Vec<Item> = work.iter().map(item).collect();
        costs::order(&mut items, &self.backlog, slowdowns::PART);
        let end = self.deadline(BASELINES_END);
        let left = end.saturating_duration_since(Instant::now());
        let seeds = |item: &Item| work.iter().find(|(target, _)| *target == item.target).cloned();
        let started: Vec<_> = items.iter().filter(|item| pace.allows(item, left)).filter_map(seeds).collect();

        let run_settings = RunSettings::default();
        let measure = || slowdowns::measure(targets, &started, self.jobs(), &run_settings, self.monitor);
        let found = self.until(end, &run_settings.stop, measure);
        let before = slowdowns::baselines_of(&found.finished, targets, &self.baselines);
        let (passed, mut failures) = slowdowns::judge(&before, &found.finished, targets);
        failures.extend(found.failures);
        let of = if missing.is_some() { selected.len() } else { items.len() };
        failures.extend(missing);
        let is_skipped = |name: &String| found.finished.iter().all(|one| one.scenario != *name);
        let skipped = items.iter().map(|item| item.name.clone()).filter(is_skipped).collect();
        failures.extend(self.skip(slowdowns::PART, "baselines", skipped, items.len()));
        let part = Part { what: slowdowns::PART, passed, of: of as u64, verdict: exit(&failures) };
        self.results.add_part(part, failures);
    }

    /// Searches once for each injected bug, without shrinking.
    fn self_test(&self, mut bugs: Vec<Bug>) {
        if bugs.is_empty() || self.results.has_part(SELF_TEST_PART) {
            return;
        }
        self.backlog.prioritise(SELF_TEST, &mut bugs, |bug| bug.id().to_owned());
        let (from, stop) = (self.night.first_seed, Arc::default());
        let on_forced_exit = || self.results.finish_early(self.monitor);
        let config = SelfTestConfig {
            seeds: SELF_TEST_SEEDS,
            from,
            starts: 1,
            swarm: false,
            shrinks: false,
            out: None,
            jobs: self.jobs(),
            stop,
            on_forced_exit: &on_forced_exit,
        };
        let check = || self_test::check_all(&bugs, &config, |_| {});
        let checked = self.until(self.deadline(SELF_TEST_END), &config.stop, check);
        let error = checked.as_ref().err().map(ToString::to_string);
        let (cases, from) = (checked.unwrap_or_default(), from.to_string());
        let seeds = SELF_TEST_SEEDS.to_string();
        let mut failures = self_test::failures(&cases, &|case| {
            command(["self-test", case.bug, "--quick", "--from", &from, "--seeds", &seeds])
        });
        let is_skipped = |id: &&str| cases.iter().all(|case| case.bug != *id);
        let skipped = bugs.iter().map(|bug| bug.id()).filter(is_skipped).map(str::to_owned).collect();
        failures.extend(match error {
            Some(error) => Some(Failure::new(Exit::Incomplete, SELF_TEST, error)),
            None => self.skip(SELF_TEST, "injected bugs", skipped, bugs.len()),
        });
        for case in &cases {
            if let Some(seeds) = case.outcome.seeds.iter().copied().flatten().max() {
                self.results.add_detection(case.bug, seeds);
            }
        }
        let passed = cases.iter().filter(|case| case.is_passed()).count() as u64;
        let (of, verdict) = (bugs.len() as u64, exit(&failures));
        self.results.add_part(Part { what: SELF_TEST_PART, passed, of, verdict }, failures);
    }

    /// Leaves the `skipped` items of a phase for the next run, and returns the failure that reports them.
    fn skip(&self, phase: &str, items: &str, skipped: Vec<String>, total: usize) -> Option<Failure> {
        let why = if self.monitor.is_stopped() { "interrupted before" } else { "time ran out before" };
        let saw = format!("{why} {} of {total} {items}: {}", skipped.len(), first_of(&skipped, 3));
        let failure = Failure::new(Exit::Incomplete, phase, saw).repeat(&self.results.whole);
        let is_complete = skipped.is_empty();
        self.results.set_skipped(phase, skipped, total);
        (!is_complete).then_some(failure)
    }
}
