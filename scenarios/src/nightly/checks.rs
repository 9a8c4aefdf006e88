//! The phases of a nightly run that have a fixed list of work: regression cases, baselines and the self-test.
//!
//! A phase runs in several turns if the previous run skipped some of its items. It adds its row to the report
//! after the last. It has no work if its row is already there, which happens when a run is resumed and all
//! its saved rows had passed.

use super::costs::{self, Item};
use super::phases::{Turn, Worker};
use crate::input::arguments::parse_bug;
use crate::process::clock::Instant;
use crate::process::invocation::command;
use crate::process::print::progress::Progress;
use crate::results::slowdowns::{self, FixedSeeds, Measurements, SLOWDOWN};
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::corpus::{self, Corpus, CorpusResults};
use crate::runner::self_test;
use crate::runner::self_test::{Case, Controls, SEEDS_FOR_RAREST_BUG, SelfTestConfig, test_bug};
use crate::runner::simulate::RunSettings;
use crate::runner::triage::Phase;
use groundhog_engine::bugs::Bug;
use groundhog_reports::format::first_of;
use groundhog_reports::{Exit, Failure, Part, exit};
use std::sync::Arc;
use std::time::Duration;

/// The name of the self-test among the parts of a nightly report.
const SELF_TEST_PART: &str = "injected bugs detected";

/// The name of the self-test in failures and in the backlog.
pub const SELF_TEST: &str = "self-test";

/// Extrapolates the time that the `finished` items of a phase took to all of them, unless there are none.
pub fn time_for_all(spent: Duration, finished: usize, total: usize) -> Option<Duration> {
    (finished > 0).then(|| spent.mul_f64(total as f64 / finished as f64))
}

/// Leaves the `skipped` items of a phase for the next run, and returns the failure that reports them.
pub fn record_skipped(
    worker: &Worker<'_>,
    phase: &str,
    plural_noun: &str,
    skipped: Vec<String>,
    total: usize,
) -> Option<Failure> {
    let why = if worker.monitor.is_stopped() { "interrupted before" } else { "time ran out before" };
    let message = format!("{why} {} of {total} {plural_noun}: {}", skipped.len(), first_of(&skipped, 3));
    let whole_run_command = &worker.results.repeat_all_command;
    let failure = Failure::new(Exit::Incomplete, phase, message).repeat(whole_run_command);
    let is_complete = skipped.is_empty();
    worker.results.phases().backlog.set(phase, skipped);
    if is_complete { None } else { Some(failure) }
}

#[derive(Default)]
pub struct RegressionCases {
    waiting: Corpus,
    /// `None` until a turn has had work. A selection of scenarios, or a single shard, may have no case.
    results: Option<CorpusResults>,
    spent: Duration,
}

impl RegressionCases {
    pub fn new(worker: &Worker<'_>, corpus: Corpus) -> Self {
        if worker.results.phases().has_finished(corpus::PART) {
            return Self::default();
        }
        Self { waiting: corpus, ..Self::default() }
    }

    pub fn run(&mut self, worker: &Worker<'_>, turn: Turn<'_>) {
        let cases = turn.take(&mut self.waiting.cases, |case| &case.name);
        let corpus = Corpus { cases, empty: std::mem::take(&mut self.waiting.empty) };
        if corpus.is_empty() {
            return;
        }
        let began = Instant::now();
        let run_settings = RunSettings::default();
        let progress = Progress::new(Some(corpus.cases.len() as u64), "regression cases");
        // The self-test phase may leave the bug of a stale case to another shard or run, so test it here.
        let on_forced_exit = || worker.results.finish_early(worker.monitor);
        let stop = Arc::clone(&run_settings.stop);
        let triage = Some(worker.results.violations.triage(Phase::RegressionCases));
        let config = SelfTestConfig { stop, triage, ..self_test_config(worker, &on_forced_exit) };
        let controls = Controls::default();
        let is_detected = |id: &str| {
            let result = parse_bug(id).ok().and_then(|bug| test_bug(bug, &config, &controls).ok()?);
            result.is_some_and(|result| result.is_passed() || (result.is_detected() && result.is_triaged))
        };
        let check = || {
            corpus::check_all(&corpus, worker.jobs(), &run_settings, Some(&is_detected), triage, || {
                progress.step(/* failures */ || 0)
            })
        };
        let results = worker.run_part(corpus::PART, turn.deadline, &run_settings.stop, check);
        progress.finish();
        self.results.get_or_insert_default().add(results);
        self.spent += began.elapsed();
    }

    /// Adds the phase's row to the report, and estimates the time that all cases need.
    pub fn report(self, worker: &Worker<'_>) -> Option<Duration> {
        let Some(results) = self.results else { return Some(Duration::ZERO) };
        let total = results.part().of as usize;
        let finished = total - results.skipped.len();
        worker.results.add_corpus(results);
        time_for_all(self.spent, finished, total)
    }
}

/// Repeats the seeds of each baseline and compares the results with it.
#[derive(Default)]
pub struct BaselineChecks {
    /// Each target that has a baseline, the cheapest first.
    items: Vec<Item>,
    waiting: Vec<Item>,
    seeds_by_target: Vec<FixedSeeds>,
    /// The failure for the targets without a baseline, and the number of all targets.
    missing: Option<(Failure, usize)>,
    measurements: Measurements,
}

impl BaselineChecks {
    pub fn new(worker: &Worker<'_>) -> Self {
        if worker.results.phases().has_finished(slowdowns::PART) {
            return Self::default();
        }
        let targets = worker.results.seeds.targets;
        let shard_targets = worker.arguments.shard.select(&Vec::from_iter(0..targets.len()));
        let (mut seeds_by_target, missing) =
            slowdowns::baseline_seeds(targets, &shard_targets, &worker.baselines);
        let item = |(index, seeds): &FixedSeeds| {
            let target = &targets[*index];
            let events = worker.baselines.for_target(target).and_then(|baseline| baseline.events());
            Item { target: *index, name: target.scenario_name().to_owned(), events, runs: seeds.len() as u64 }
        };
        let mut items: Vec<Item> = seeds_by_target.iter().map(item).collect();
        costs::sort_by_cost(&mut items);
        let missing = missing.map(|failure| (failure, shard_targets.len()));
        let mut waiting = items.clone();
        // A shard cannot know whether its merge will have a history.
        let arguments = worker.arguments;
        let has_trend = arguments.history.is_some() || arguments.list.is_some() || arguments.shard.count > 1;
        // These only give the history its trend, so they come last, and it is no failure to skip them.
        for index in shard_targets.iter().copied() {
            if has_trend && worker.baselines.for_target(&targets[index]).is_none() {
                let seeds = (index, slowdowns::fixed_seeds(&targets[index], &worker.baselines));
                waiting.push(item(&seeds));
                seeds_by_target.push(seeds);
            }
        }
        Self { waiting, items, seeds_by_target, missing, measurements: Measurements::default() }
    }

    pub fn items(&self) -> &[Item] {
        &self.items
    }

    pub fn run(&mut self, worker: &Worker<'_>, turn: Turn<'_>) {
        let items = worker.pace().that_fit(turn.take(&mut self.waiting, |item| &item.name), turn.deadline);
        let seeds_of =
            |item: &Item| self.seeds_by_target.iter().find(|(target, _)| *target == item.target).cloned();
        let seeds: Vec<_> = items.iter().filter_map(seeds_of).collect();
        if seeds.is_empty() {
            return;
        }
        let targets = worker.results.seeds.targets;
        let run_settings = RunSettings::default();
        let triage = Some(worker.results.violations.triage(Phase::Baselines));
        let measure =
            || slowdowns::measure(targets, &seeds, worker.jobs(), &run_settings, worker.monitor, triage);
        let Measurements { finished, trends, violating, required, failures } =
            worker.run_part(slowdowns::PART, turn.deadline, &run_settings.stop, measure);
        self.measurements.finished.extend(finished);
        self.measurements.trends.extend(trends);
        self.measurements.violating.extend(violating);
        self.measurements.required.extend(required);
        self.measurements.failures.extend(failures);
    }

    /// Adds the phase's row to the report, and estimates the time that all baselines need.
    pub fn report(self, worker: &Worker<'_>) -> Option<Duration> {
        let Self { items, missing, measurements, .. } = self;
        let estimate = worker.pace().time_for(&items);
        worker.results.phases().trend_metrics.extend(measurements.trends);
        // These seeds have no injected bugs, so they say nothing about a night that has some.
        if worker.results.seeds.bugs.is_empty() {
            for (target, required) in measurements.required {
                worker.results.tally().by_target[target].required.add(required);
            }
        }
        if items.is_empty() && missing.is_none() && measurements.failures.is_empty() {
            return estimate;
        }
        let targets = worker.results.seeds.targets;
        // A violation distorts the metrics, and is reported by itself.
        let mut comparable = measurements.finished.clone();
        comparable.retain(|measured| !measurements.violating.contains(&measured.scenario));
        comparable.retain(|measured| items.iter().any(|item| item.name == measured.scenario));
        let baselines = slowdowns::baselines_of(&comparable, targets, &worker.baselines);
        let (within_thresholds, mut failures) = slowdowns::judge(&baselines, &comparable, targets);
        if let Some(older) = &worker.results.violations.older {
            let mut slower =
                comparable.iter().filter(|measured| !within_thresholds.contains(&measured.scenario));
            let is_known = |measured| slowdowns::is_known(older, measured, targets, &worker.baselines);
            if older.accepts(SLOWDOWN) || slower.all(is_known) {
                worker
                    .results
                    .phases()
                    .known
                    .extend(failures.extract_if(.., |failure| failure.what == SLOWDOWN));
            }
        }
        let passed = within_thresholds.len() as u64;
        failures.extend(measurements.failures);
        // If a missing baseline is a failure, its scenario counts towards the total too.
        let total = missing.as_ref().map_or(items.len(), |(_, all_targets)| *all_targets);
        failures.extend(missing.map(|(failure, _)| failure));
        let is_skipped = |name: &String| measurements.finished.iter().all(|result| result.scenario != *name);
        let skipped = items.iter().map(|item| item.name.clone()).filter(is_skipped).collect();
        failures.extend(record_skipped(worker, slowdowns::PART, "baselines", skipped, items.len()));
        let part = Part { what: slowdowns::PART, passed, of: total as u64, verdict: exit(&failures) };
        worker.results.add_triaged_part(Phase::Baselines, part, failures);
        estimate
    }
}

fn self_test_config<'a>(worker: &Worker<'a>, on_forced_exit: OnForcedExit<'a>) -> SelfTestConfig<'a> {
    SelfTestConfig {
        seeds: SEEDS_FOR_RAREST_BUG,
        from: worker.spec.first_seed,
        searches: 1,
        shrinks: false,
        out: None,
        jobs: worker.jobs(),
        stop: Arc::default(),
        triage: Some(worker.results.violations.triage(Phase::SelfTest)),
        on_forced_exit,
    }
}

/// Searches once for each injected bug, without shrinking.
#[derive(Default)]
pub struct SelfTest {
    bugs: Vec<Bug>,
    waiting: Vec<Bug>,
    /// A result for each bug that there was time for.
    results: Vec<Case>,
    error: Option<String>,
    spent: Duration,
}

impl SelfTest {
    pub fn new(worker: &Worker<'_>, bugs: Vec<Bug>) -> Self {
        if worker.results.phases().has_finished(SELF_TEST_PART) {
            return Self::default();
        }
        Self { waiting: bugs.clone(), bugs, ..Self::default() }
    }

    pub fn run(&mut self, worker: &Worker<'_>, turn: Turn<'_>) {
        let bugs = turn.take(&mut self.waiting, |bug| bug.id());
        if bugs.is_empty() {
            return;
        }
        let began = Instant::now();
        let on_forced_exit = || worker.results.finish_early(worker.monitor);
        let config = self_test_config(worker, &on_forced_exit);
        let check = || self_test::check_all(&bugs, &config, |_| {});
        match worker.run_part(SELF_TEST_PART, turn.deadline, &config.stop, check) {
            Ok(results) => self.results.extend(results),
            Err(error) => self.error = Some(error.to_string()),
        }
        self.spent += began.elapsed();
    }

    /// Adds the phase's row to the report, and estimates the time that all bugs need.
    pub fn report(self, worker: &Worker<'_>) -> Option<Duration> {
        let Self { bugs, results, error, spent, .. } = self;
        if bugs.is_empty() {
            return Some(Duration::ZERO);
        }
        let from = worker.spec.first_seed.to_string();
        let seeds = SEEDS_FOR_RAREST_BUG.to_string();
        let mut failures = self_test::failures(&results, &|result| {
            command(["self-test", result.bug, "--quick", "--from", &from, "--seeds", &seeds])
        });
        let is_skipped = |id: &&str| results.iter().all(|result| result.bug != *id);
        let skipped = bugs.iter().map(|bug| bug.id()).filter(is_skipped).map(str::to_owned).collect();
        failures.extend(match error {
            Some(error) => Some(Failure::new(Exit::Incomplete, SELF_TEST, error)),
            None => record_skipped(worker, SELF_TEST, "injected bugs", skipped, bugs.len()),
        });
        for result in &results {
            if let Some(seeds_needed) = result.outcome.seeds.iter().copied().flatten().max() {
                worker.results.phases().detected_after.insert(result.bug.to_owned(), seeds_needed);
            }
        }
        let passed = results.iter().filter(|result| result.is_passed()).count() as u64;
        let part = Part { what: SELF_TEST_PART, passed, of: bugs.len() as u64, verdict: exit(&failures) };
        worker.results.add_triaged_part(Phase::SelfTest, part, failures);
        time_for_all(spent, results.len(), bugs.len())
    }
}
