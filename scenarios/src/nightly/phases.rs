//! Divides the time of a nightly run between its phases.
//!
//! The backlog of the previous run comes first, and may take the time of all phases up to the self-test. They
//! then divide what it has left. Each must end by a fixed share of that time, and unused time passes to the next. The
//! phases that explore come last, so that they take no time from a baseline or a requirement.
//!
//! The phases with a fixed list of work are in `checks.rs`, `isolation.rs`, `sweeps.rs` and `real_costs.rs`, and
//! those that use new seeds in `seeds.rs` and `deliveries.rs`.

use super::checks::{BaselineChecks, RegressionCases, SELF_TEST, SelfTest};
use super::costs::Item;
use super::isolation::{self, ISOLATION};
use super::named_checks::NamedChecks;
use super::real_costs::{self, REAL_COSTS};
use super::seeds::FIRST_SEEDS;
use super::sweeps::{self, SWEEPS};
use super::{Arguments, ShardWork};
use crate::input::durations::YEAR;
use crate::process::clock::Instant;
use crate::process::print::text;
use crate::results::baselines::Baselines;
use crate::results::{Results, reruns, slowdowns};
use crate::runner::campaign::monitor::{Monitor, run_with_watcher};
use crate::runner::corpus;
use crate::runner::simulate::RunSettings;
use crate::seed_list::NightlySpec;
use crate::seed_list::backlog::Backlog;
use groundhog_reports::format::real;
use groundhog_reports::text::one_line;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

// The end of each phase, in thousandths of the time limit. The time after `SEEDS_END` is reserved for
// finishing runs and writing reports.
const PACE_END: u32 = 30;
const CORPUS_END: u32 = 250;
const FIRST_SEEDS_END: u32 = 500;
const CHECKS_END: u32 = 870;
const SEEDS_END: u32 = 970;
const RUN_END: u32 = 1_000;

/// A long nightly run reserves no more than this.
const LONGEST_RESERVE: Duration = Duration::from_secs(60);

/// How long after the time limit the command exits, even if some work ignores the request to stop.
const OVERRUN: Duration = Duration::from_secs(15);

/// The lengths of the comparison with an older build and of two later phases, in thousandths of the time limit.
const COMPARISON_SHARE: u32 = 200;
const CASE_SWEEPS_SHARE: u32 = 100;
const RANDOM_CALLS_SHARE: u32 = 100;

/// Some of a phase's items, and the time by which they must end.
#[derive(Clone, Copy)]
pub struct Turn<'a> {
    /// The names of the items, in order. `None` selects all that have not had a turn.
    names: Option<&'a [&'a str]>,
    pub deadline: Instant,
}

impl Turn<'_> {
    const fn of_the_rest(deadline: Instant) -> Self {
        Self { names: None, deadline }
    }

    /// Removes this turn's items from `waiting`, and returns them in the order in which they should run.
    pub fn take<T>(self, waiting: &mut Vec<T>, name_of: impl Fn(&T) -> &str) -> Vec<T> {
        let Some(names) = self.names else { return std::mem::take(waiting) };
        let position = |item: &T| names.iter().position(|name| *name == name_of(item));
        let mut taken: Vec<T> = waiting.extract_if(.., |item| position(item).is_some()).collect();
        taken.sort_by_key(position);
        taken
    }
}

/// The turns of the backlog, each with its phase, its items and the share of the time limit by which it must end.
///
/// The scenarios that got no seed are the last work that a run gives up, so the queue has them behind that of
/// all other phases. They get an extra turn at the start, which leaves time for the rest of the queue.
fn backlog_turns(backlog: &Backlog) -> Vec<(&str, Vec<&str>, u32)> {
    let mut turns = Vec::new();
    if backlog.skipped(FIRST_SEEDS) > 0 {
        turns.push((FIRST_SEEDS, backlog.names(FIRST_SEEDS), FIRST_SEEDS_END));
    }
    turns.extend(backlog.by_phase().map(|(phase, names)| (phase, names, CHECKS_END)));
    turns
}

/// Runs one shard of a nightly run.
pub struct Worker<'a> {
    pub arguments: &'a Arguments,
    pub spec: NightlySpec,
    /// The time limit, or what a resumed run has left of it. It is ignored if the run has a fixed number of seeds.
    pub time_limit: Duration,
    pub baselines: Baselines,
    pub backlog: Backlog,
    pub first_sweep_turn: u64,
    pub results: &'a Results<'a>,
    pub monitor: &'a Monitor,
}

impl Worker<'_> {
    /// Runs all phases.
    pub(super) fn run(&self, work: ShardWork) {
        let end = self.deadline(RUN_END);
        let are_checks_over = AtomicBool::new(false);
        let on_overrun = || {
            if let Some((name, time)) = self.results.timing.oldest_job() {
                let name = one_line(&name);
                text::err(format_args!(
                    "warning: {name} ran for {}, and did not stop at the time limit\n",
                    real(time)
                ));
            }
            if are_checks_over.load(Ordering::Relaxed) {
                self.record_scenarios_without_seed();
                self.results.finish(self.monitor.reason().as_ref())
            } else {
                self.results.finish_early(self.monitor)
            }
        };
        run_with_watcher(
            OVERRUN,
            || Instant::now() >= end,
            &on_overrun,
            || {
                self.run_checks(work);
                are_checks_over.store(true, Ordering::Relaxed);
                self.run_seeds_and_explain_failures(end);
            },
        );
    }

    /// Runs the phases before the last new seeds.
    fn run_checks(&self, work: ShardWork) {
        let ShardWork {
            corpus,
            swept_cases,
            self_test_bugs,
            isolated_protections,
            swept_plans,
            measured_protections,
        } = work;
        let mut cases = RegressionCases::new(self, corpus);
        let mut baselines = BaselineChecks::new(self);
        let mut self_test = SelfTest::new(self, self_test_bugs);
        let mut isolation = NamedChecks::new(self, isolation::PHASE, isolated_protections);
        let mut sweeps = NamedChecks::new(self, sweeps::PHASE, swept_plans);
        let mut real_costs = NamedChecks::new(self, real_costs::PHASE, measured_protections);

        let checks_end = self.deadline(CHECKS_END);
        self.measure_pace_for_backlog(baselines.items());
        for (phase, names, end_per_mille) in backlog_turns(&self.backlog) {
            let turn = Turn { names: Some(&names), deadline: self.deadline(end_per_mille) };
            match phase {
                corpus::PART => cases.run(self, turn),
                FIRST_SEEDS => self.run_skipped_first_seeds(turn),
                slowdowns::PART => baselines.run(self, turn),
                SELF_TEST => self_test.run(self, turn),
                ISOLATION => isolation.run(self, turn),
                SWEEPS => sweeps.run(self, turn),
                REAL_COSTS => real_costs.run(self, turn),
                // A later release has written the backlog.
                _ => {}
            }
        }

        let backlog_end = Instant::now().min(checks_end);
        let time_left = checks_end.saturating_duration_since(backlog_end);
        let deadline = |per_mille: u32| backlog_end + time_left * per_mille / CHECKS_END;
        cases.run(self, Turn::of_the_rest(deadline(CORPUS_END)));
        let corpus_time = cases.report(self);
        self.run_short_first_seeds(deadline(FIRST_SEEDS_END));
        baselines.run(self, Turn::of_the_rest(checks_end));
        let baselines_time = baselines.report(self);
        self.run_first_seeds_with_requirements(checks_end);
        self_test.run(self, Turn::of_the_rest(checks_end));
        let self_test_time = self_test.report(self);
        // Isolation, the sweeps and the real costs share the time of the self-test.
        isolation.run(self, Turn::of_the_rest(checks_end));
        let isolation_time = isolation.report(self);
        sweeps.run(self, Turn::of_the_rest(checks_end));
        let sweeps_time = sweeps.report(self);
        real_costs.run(self, Turn::of_the_rest(checks_end));
        let shared_time =
            [self_test_time, isolation_time, sweeps_time, real_costs.report(self)].into_iter().sum();
        if let Some(estimate) = self.full_run_time(corpus_time, baselines_time, shared_time) {
            self.results.phases().full_run_time = Some(estimate);
        }
        // The next phases may be of any length, but a scenario without a seed leaves the run incomplete.
        let time_for = |share: u32| {
            let time_left = self.deadline(SEEDS_END).saturating_duration_since(Instant::now());
            let half_of_the_rest = self.pace().spare_time(&self.items_without_seed(), time_left) / 2;
            half_of_the_rest.min(self.time_limit * share / RUN_END)
        };
        if self.has_comparison_phase() {
            self.compare_deliveries(time_for(COMPARISON_SHARE));
        }
        // Without a time limit, there is no share to take.
        if self.spec.seeds.is_none() {
            self.make_random_calls(time_for(RANDOM_CALLS_SHARE));
            self.sweep_cases(
                &swept_cases,
                self.first_sweep_turn,
                Instant::now() + time_for(CASE_SWEEPS_SHARE),
            );
        }
        self.run_requested_random_settings(self.deadline(RUN_END));
    }

    fn run_seeds_and_explain_failures(&self, end: Instant) {
        let seeds_end = self.deadline(SEEDS_END).max(end - LONGEST_RESERVE.min(self.time_limit));
        let budget = self.arguments.jobs.budget();
        if self.spec.seeds.is_none() {
            self.shrink_failures(seeds_end, &budget);
        }
        self.run_new_seeds(seeds_end);
        self.shrink_failures(end, &budget);
        if self.spec.seeds.is_some() {
            self.shrink_plans_that_deliver_less(end);
        }
        self.results.phases().backlog.keep_order_of(&self.backlog);
        let run_settings = RunSettings::default();
        self.run_until(end, &run_settings.stop, || {
            reruns::write_failure_reports(self.results, &run_settings, self.monitor)
        });
    }

    /// Measures the machine's speed on a few first seeds, if the backlog has a long scenario. It would
    /// otherwise start even if it cannot finish.
    fn measure_pace_for_backlog(&self, baselines: &[Item]) {
        let has_long_item = |phase: &str, items: &[Item]| {
            items.iter().any(|item| item.is_long() && self.backlog.contains(phase, &item.name))
        };
        if has_long_item(slowdowns::PART, baselines) || has_long_item(FIRST_SEEDS, &self.first_seed_items()) {
            self.run_short_first_seeds(self.deadline(PACE_END));
        }
    }

    /// Estimates the time limit with which every phase would meet its deadline. A phase that has finished
    /// nothing has an unknown time, and there is then no estimate.
    fn full_run_time(
        &self,
        corpus: Option<Duration>,
        baselines: Option<Duration>,
        self_test: Option<Duration>,
    ) -> Option<Duration> {
        // Phases that were cut short by a stop say nothing about their speed.
        if self.monitor.is_stopped() {
            return None;
        }
        let (long_seeds, first_seeds): (Vec<_>, Vec<_>) =
            self.first_seed_items().into_iter().partition(Item::is_long);
        let pace = self.pace();
        let phases = [
            (corpus?, CORPUS_END),
            (pace.time_for(&first_seeds)?, FIRST_SEEDS_END),
            (baselines?, CHECKS_END),
            (self_test?, CHECKS_END),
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

    /// Like [`Self::run_until`], and adds the time to that of `part` in the report.
    pub fn run_part<T>(
        &self,
        part: &str,
        deadline: Instant,
        stop: &AtomicBool,
        work: impl FnOnce() -> T,
    ) -> T {
        let began = Instant::now();
        let result = self.run_until(deadline, stop, work);
        self.results.timing.add_time_of_part(part, began.elapsed());
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_scenarios_come_first_and_leave_time_for_the_other_phases() {
        let mut backlog = Backlog::default();
        backlog.set(SELF_TEST, vec!["bug".to_owned()]);
        backlog.set(FIRST_SEEDS, vec!["scenario".to_owned()]);
        let turns = backlog_turns(&backlog);
        assert_eq!(turns[0], (FIRST_SEEDS, vec!["scenario"], FIRST_SEEDS_END));
        assert_eq!(turns[1], (SELF_TEST, vec!["bug"], CHECKS_END));
    }
}
