//! The phase of a nightly run that adds one crash to the regression cases, which reach states that seeds do not.
//!
//! Sweeping them all takes hours, so they rotate. Each *turn* sweeps the next few crash points of the next case, with
//! about the same work. The number of a turn determines its work, so it is all that the next run must know.

use super::phases::Worker;
use super::sweeps::unfinished_run;
use crate::process::clock::Instant;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::runner::campaign::pool;
use crate::runner::corpus::RegressionCase;
use crate::runner::triage::{Judgement, Phase};
use groundhog_core::explore::sweep::history::Findings;
use groundhog_core::explore::sweep::{Job, JobResult, Runner, Settings, Survey, explore};
use groundhog_core::plan::fault::FaultKind;
use groundhog_core::words::counted;
use groundhog_core::world::options::POLL_BUDGET;
use groundhog_reports::{Exit, Failure, Part, exit};
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::plan::{Crypto, Plan};
use groundhog_sim::run::{RunError, RunOptions, run_probed};
use groundhog_sim::units::NodeId;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// The name of the phase in the report.
const CASE_SWEEPS: &str = "case sweeps";

/// A turn has as many crash points as runs of its case fit into this many events.
const EVENTS_PER_TURN: u64 = 20_000;

/// A crash that can leave more disk images gets a sample of this size.
const MAX_IMAGES: usize = 16;

/// The crash points of a case that each of its nodes has left in this run, once a turn has counted them.
type Remaining = Mutex<BTreeMap<(usize, NodeId), u64>>;

/// A case as it is swept.
pub struct SweptCase {
    name: String,
    plan: Plan,
}

impl SweptCase {
    /// `None` unless the protection is a built-in one. Others need not survive a crash that their scenario lacks.
    pub fn new(case: &RegressionCase) -> Option<Self> {
        let mut plan = Plan {
            bugs: Vec::new(),
            // A further crash may cause one more tolerated deviation.
            deviations: BTreeMap::new(),
            crypto: Crypto::KeyedHash,
            shows: None,
            regression: None,
            ..case.plan.clone()
        };
        // Crashes strike only in the period with faults, which shrinking has cut off if a case needs none.
        if plan.faults.is_empty() {
            let settle_us = plan.end_us - plan.quiesce_us;
            plan.quiesce_us = plan.end_us;
            plan.end_us += settle_us;
        }
        plan.protection.can_check_rest().then(|| Self { name: case.name.clone(), plan })
    }
}

/// The runs of a turn that had a crash.
#[derive(Default)]
struct TurnResult {
    passed: u64,
    runs: u64,
    failure: Option<Failure>,
}

impl Worker<'_> {
    /// Sweeps from `first_turn` on, until `deadline` or until every crash point has been tried.
    pub(super) fn sweep_cases(&self, cases: &[SweptCase], first_turn: u64, deadline: Instant) {
        if cases.is_empty() || self.results.phases().has_finished(CASE_SWEEPS) {
            return;
        }
        let stop: Arc<AtomicBool> = Arc::default();
        let progress = Progress::new(/* total */ None, "turns of case sweeps");
        let remaining = Remaining::default();
        let max_nodes = cases.iter().map(|case| case.plan.nodes.len()).max().unwrap_or(0);
        let shard = self.arguments.shard;
        // Within this many turns, a shard meets each node that it ever does.
        let cycle = cases.len() * 2 * max_nodes * shard.count as usize;
        let mut turns_without_work = 0;
        let mut turns = (first_turn..).filter(|turn| shard.contains_index(*turn as usize));
        let next_turn_with_work = || {
            turns.find_map(|turn| {
                let has_work = lock(&remaining).get(&Place::of(turn, cases).target) != Some(&0);
                turns_without_work = if has_work { 0 } else { turns_without_work + 1 };
                let is_over = turns_without_work > cycle || stop.load(Ordering::Relaxed);
                if is_over { Some(None) } else { has_work.then_some(Some(turn)) }
            })?
        };
        let mut part = Part { what: CASE_SWEEPS, passed: 0, of: 0, verdict: Exit::Passed };
        let mut failures = Vec::new();
        let mut first_unfinished = None;
        // Even a turn that never finishes must not block the rotation.
        let mut next_turn = first_turn + 1;
        let work = |_, turn: &u64| {
            let result = self.run_turn(*turn, cases, &remaining, &stop);
            (result, stop.load(Ordering::Relaxed))
        };
        self.run_part(CASE_SWEEPS, deadline, &stop, || {
            pool::run(
                self.jobs(),
                std::iter::from_fn(next_turn_with_work),
                work,
                |turn, (result, was_stopped)| {
                    part.passed += result.passed;
                    part.of += result.runs;
                    failures.extend(result.failure);
                    if was_stopped {
                        first_unfinished.get_or_insert(turn);
                    } else if first_unfinished.is_none() {
                        next_turn = turn + 1;
                    }
                    progress.step(/* failures */ || 0);
                },
            );
        });
        progress.finish();
        self.results.phases().next_sweep_turn = Some(next_turn);
        if part.of > 0 || !failures.is_empty() {
            let swept = counted(cases.len() as u64, "case");
            text::err(format_args!(
                "note: the sweeps of {swept} began at turn {first_turn}, and continue at {next_turn}\n"
            ));
            part.verdict = exit(&failures);
            self.results.add_triaged_part(Phase::CaseSweeps, part, failures);
        }
    }

    fn run_turn(
        &self,
        turn: u64,
        cases: &[SweptCase],
        remaining: &Remaining,
        stop: &Arc<AtomicBool>,
    ) -> TurnResult {
        let Place { target: (index, node), visit } = Place::of(turn, cases);
        let SweptCase { name, plan } = &cases[index];
        let settings =
            Settings { nodes: vec![node], depth: 0, most_images: MAX_IMAGES, ..Settings::default() };
        let mut runner = TurnRunner { worker: self, stop, events: 0, result: TurnResult::default() };
        // The phase of the regression cases reports a case that fails without a crash.
        let survey = Survey::of(plan, &settings, &mut runner).ok().filter(|survey| survey.broken.is_empty());
        let survey = survey.unwrap_or_default();
        let all_points = survey.points();
        let points_per_turn = (EVENTS_PER_TURN / runner.events.max(1)).max(1);
        let first_point = visit % all_points.div_ceil(points_per_turn).max(1) * points_per_turn;
        let points = first_point..all_points.min(first_point + points_per_turn);
        let mut remaining = lock(remaining);
        let left = remaining.entry((index, node)).or_insert(all_points);
        *left = left.saturating_sub(points.end - points.start);
        drop(remaining);
        if points.is_empty() {
            return runner.result;
        }
        let (tally, _) = explore(plan, &survey, &settings, node, points, &mut runner);
        // A violation may be the reason why a run did not go as predicted.
        if tally.broken.is_empty() {
            runner.result.failure = unfinished_run("case sweep", name, &Findings::of_tally(tally));
        }
        runner.result
    }
}

fn lock(remaining: &Remaining) -> std::sync::MutexGuard<'_, BTreeMap<(usize, NodeId), u64>> {
    remaining.lock().expect("the lock's holders do not panic")
}

/// What a turn sweeps.
struct Place {
    /// The index of the case, and the node that crashes.
    target: (usize, NodeId),
    /// How many earlier turns had this target.
    visit: u64,
}

impl Place {
    /// A case is mostly about the node that its first crash or disk fault strikes, which gets every second round.
    fn of(turn: u64, cases: &[SweptCase]) -> Self {
        let index = (turn % cases.len() as u64) as usize;
        let mut round = turn / cases.len() as u64;
        let plan = &cases[index].plan;
        let struck = plan.faults.iter().find_map(|fault| match fault.kind {
            FaultKind::Crash { node, .. } | FaultKind::Disk { node, .. } => Some(node),
            _ => None,
        });
        let mut nodes = Vec::from_iter(plan.nodes.iter().map(|node| node.id));
        if let Some(struck) = struck.filter(|_| nodes.len() > 1) {
            nodes.retain(|node| (*node == struck) == round.is_multiple_of(2));
            round /= 2;
        }
        let node_count = nodes.len() as u64;
        Self { target: (index, nodes[(round % node_count) as usize]), visit: round / node_count }
    }
}

/// Executes the runs of one turn on its thread, and passes their violations to the triage.
struct TurnRunner<'a> {
    worker: &'a Worker<'a>,
    stop: &'a Arc<AtomicBool>,
    /// Those of the latest run.
    events: u64,
    result: TurnResult,
}

impl Runner for TurnRunner<'_> {
    fn run(&mut self, jobs: Vec<Job>) -> Option<Vec<Result<JobResult, RunError>>> {
        let triage = self.worker.results.violations.triage(Phase::CaseSweeps);
        let mut results = Vec::new();
        for Job { plan, probe } in jobs {
            // Only the runs that list crash points name an incarnation.
            let has_crash = probe.life.is_none();
            let ledger = LedgerOptions { unhashed: true, ..LedgerOptions::default() };
            let options = RunOptions { ledger, stop: Arc::clone(self.stop), ..RunOptions::default() };
            let result = run_probed(&plan, options, probe);
            if self.stop.load(Ordering::Relaxed) {
                return None;
            }
            results.push(result.map(|(outcome, probed)| {
                self.events = outcome.events;
                self.result.runs += u64::from(has_crash);
                self.result.passed += u64::from(has_crash && outcome.has_passed());
                if has_crash
                    && let Some(judgement) = Judgement::of(triage.older, &plan, &outcome, POLL_BUDGET)
                {
                    // The plan is saved later, and then gets its command.
                    triage.record(&judgement, &plan, Failure { repeat: None, ..judgement.failure("") });
                }
                JobResult { violations: outcome.violations, cut: outcome.cut, probed }
            }));
        }
        Some(results)
    }
}
