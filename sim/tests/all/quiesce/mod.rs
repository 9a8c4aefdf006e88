//! Tests that every kind of fault ends at quiescence. No fault event follows it, and both recovery and
//! dispatch complete within a bound.
//!
//! The tests generate faults of every kind, and [`RecoveryChecker`] examines the events of each run.
//! `GROUNDHOG_TEST_SEEDS` sets the number of random plans, and `GROUNDHOG_TEST_FROM` the seed that generates
//! them.

mod faults;

use crate::support::{burst, idle_plan};
use faults::{FaultParams, KIND_COUNT, any_fault, damaged_node, fault_kind, kind_index};
use groundhog_core::ledger::observer::Line;
use groundhog_core::plan::fault::{Fault, When};
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::streams::key::Class;
use groundhog_sim::ledger::event::Event as World;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Action, DiskProfile, Plan};
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::{ActionId, EPOCH_MS, FaultId, FrameNumber, MessageId, NodeId, SimTime};
use groundhog_streams::event::{Event, Observed};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

const NODES: u16 = 4;
const QUIESCE_US: u64 = 400_000;
/// Every node has booted and opened its store this soon after quiescence.
const READY_WITHIN_US: u64 = 200_000;
/// A message is dispatched this soon. The transport retries every 200 ms.
const DISPATCHED_WITHIN_US: u64 = 500_000;
/// Every clock is correct this soon. A clock that is ahead runs at half speed until then.
const CLOCKS_CORRECT_WITHIN_US: u64 = 12_000_000;
const READY_BY_US: u64 = QUIESCE_US + READY_WITHIN_US;
const END_US: u64 = QUIESCE_US + CLOCKS_CORRECT_WITHIN_US + DISPATCHED_WITHIN_US + 100_000;
/// The largest clock error from one fault, in milliseconds.
const MAX_CLOCK_ERROR_MS: i64 = 700;
const MAX_FAULTS: usize = 8;

/// The start, length and pace of a set of bursts.
#[derive(Clone, Copy)]
struct TrafficPhase {
    at_us: u64,
    count: u32,
    every_us: u64,
}

/// Traffic from the start of the run until just before quiescence.
const LONG_TRAFFIC: TrafficPhase = TrafficPhase { at_us: 20_000, count: 60, every_us: 6_000 };

/// The end of [`LONG_TRAFFIC`], during which most generated faults begin.
const SHORT_TRAFFIC: TrafficPhase = TrafficPhase { at_us: 344_000, count: 6, every_us: 6_000 };

/// Traffic on every link and class: during the faults, once every node must be ready, and once clocks must be
/// correct.
fn traffic(during_faults: TrafficPhase) -> Vec<Action> {
    let once_ready = TrafficPhase { at_us: READY_BY_US, count: 3, every_us: 20_000 };
    let once_clocks_are_correct =
        TrafficPhase { at_us: QUIESCE_US + CLOCKS_CORRECT_WITHIN_US, count: 1, every_us: 0 };
    let mut actions: Vec<Action> = Vec::new();
    for TrafficPhase { at_us, count, every_us } in [during_faults, once_ready, once_clocks_are_correct] {
        for from in 0..NODES {
            for to in [(from + 1) % NODES, (from + NODES - 1) % NODES] {
                for class in Class::ALL {
                    let id = u32::try_from(actions.len()).expect("the number is small");
                    // Vary the start and the size, so that the bursts are not in lockstep.
                    let start_us = at_us + u64::from(id % 16) * 300;
                    let messages = burst(count, class).from(NodeId(from)).to(NodeId(to)).at_us(start_us);
                    actions.push(messages.every_us(every_us).bytes(20 + id * 7).with_id(id));
                }
            }
        }
    }
    actions
}

/// A plan whose `Debug` output shows only its generated parts.
#[derive(Clone)]
struct GeneratedPlan(Plan);

impl std::fmt::Debug for GeneratedPlan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Plan { seed, profile, links, nodes, faults, .. } = &self.0;
        writeln!(f, "seed {seed}, {:?}, links ordered {}", profile.disk, links[0].ordered)?;
        nodes.iter().try_for_each(|node| writeln!(f, "{:?}", node.clock))?;
        faults
            .iter()
            .try_for_each(|fault| writeln!(f, "{:?} until {:?}: {:?}", fault.at, fault.until_us, fault.kind))
    }
}

prop_compose! {
    fn any_plan(during_faults: TrafficPhase)(
        seed in any::<u64>(),
        strict in any::<bool>(),
        ordered in any::<bool>(),
        faults in proptest::collection::vec(any_fault(), 1..=MAX_FAULTS),
        offsets_ms in proptest::collection::vec(-MAX_CLOCK_ERROR_MS..=MAX_CLOCK_ERROR_MS, usize::from(NODES)),
        wrong_at_boot_ms in -MAX_CLOCK_ERROR_MS..=MAX_CLOCK_ERROR_MS,
        corrected_after_us in prop_oneof![Just(0), 1..2 * QUIESCE_US],
    ) -> GeneratedPlan {
        let mut plan = idle_plan(NODES);
        plan.seed = seed;
        plan.schedule_seed = seed.rotate_left(17);
        plan.profile.disk = if strict { DiskProfile::Strict } else { DiskProfile::Ordered };
        plan.links.iter_mut().for_each(|link| link.ordered = ordered);
        for (node, offset_ms) in plan.nodes.iter_mut().zip(offsets_ms) {
            node.clock.offset_ms = offset_ms;
        }
        plan.nodes[0].clock.wrong_at_boot_ms = wrong_at_boot_ms;
        plan.nodes[0].clock.corrected_after_us = corrected_after_us;
        plan.nodes[1].clock.drift_ppm = 300;
        plan.actions = traffic(during_faults);
        for (id, (at, until_us, kind)) in (0..).zip(faults) {
            plan.faults.push(Fault::new(FaultId(id), at, kind, until_us));
        }
        plan.quiesce_us = QUIESCE_US;
        plan.end_us = END_US;
        GeneratedPlan(plan)
    }
}

struct PendingMessage {
    sent_at: SimTime,
    from: NodeId,
    to: NodeId,
}

/// Collects the problems after quiescence from the stream of events.
#[derive(Default)]
struct RecoveryChecker {
    /// The nodes that may refuse messages because of a damaged record.
    damaged: BTreeSet<NodeId>,
    quiesced: bool,
    active: BTreeSet<FaultId>,
    ended_at_quiescence: BTreeSet<FaultId>,
    /// The nodes that are up and have opened their stores.
    ready: BTreeSet<NodeId>,
    /// The frames sent after quiescence. Earlier ones may still have a duplicate in flight.
    frames_sent_after: BTreeSet<FrameNumber>,
    /// The messages sent from `READY_BY_US` on that have not been dispatched yet.
    undispatched: BTreeMap<MessageId, PendingMessage>,
    /// How far each node's wall clock was ahead at its last reading.
    ahead_ms: BTreeMap<NodeId, u64>,
    problems: Vec<String>,
}

impl RecoveryChecker {
    fn event(&mut self, line: &Line<'_>) {
        match Event::of(line.event) {
            Event::World(World::FaultBegan { fault }) => drop(self.active.insert(fault)),
            Event::World(World::FaultEnded { fault }) => {
                if line.at == SimTime::from_us(QUIESCE_US) {
                    self.ended_at_quiescence.insert(fault);
                }
                self.active.remove(&fault);
            }
            Event::World(World::Ready { node, .. }) => drop(self.ready.insert(node)),
            Event::World(World::Booted { node, .. }) | Event::World(World::Died { node, .. }) => {
                self.ready.remove(&node);
            }
            Event::World(World::Quiesced) => {
                self.quiesced = true;
                if !self.active.is_empty() {
                    self.problems.push(format!("still on: {:?}", self.active));
                }
                return;
            }
            _ => {}
        }
        if self.quiesced {
            self.check_after_quiescence(line);
        }
    }

    /// Checks an event that follows quiescence.
    fn check_after_quiescence(&mut self, line: &Line<'_>) {
        let at = line.at;
        let is_wrong = match Event::of(line.event) {
            Event::World(World::FaultBegan { .. })
            | Event::World(World::FaultEnded { .. })
            | Event::World(World::Died { .. })
            | Event::World(World::OpenFailed { .. })
            | Event::World(World::Panicked { .. })
            | Event::World(World::ThreadStarted { .. })
            | Event::World(World::PowerLost { .. })
            | Event::World(World::ClockSet { .. })
            | Event::World(World::FrameLost { .. }) => true,
            Event::World(World::DiskAnswered { injected, error, .. }) => {
                injected || error.is_some_and(indicates_fault)
            }
            Event::World(World::FrameSent { frame, .. }) => {
                self.frames_sent_after.insert(frame);
                false
            }
            Event::World(World::FrameDelivered { frame, duplicate, .. }) => {
                duplicate && self.frames_sent_after.contains(&frame)
            }
            Event::World(World::NotSent { node, .. }) => {
                at >= SimTime::from_us(READY_BY_US) && !self.damaged.contains(&node)
            }
            Event::World(World::Booted { wall, node, .. })
            | Event::Seen(Observed::Arrived { wall, node, .. }) => self.clock_is_wrong(at, node, wall.0),
            Event::World(World::Intended { message, node, to, .. }) => {
                if at >= SimTime::from_us(READY_BY_US) {
                    self.undispatched.insert(message, PendingMessage { sent_at: at, from: node, to });
                }
                false
            }
            Event::Seen(Observed::Dispatched { message: Some(message), .. }) => {
                let pending = self.undispatched.remove(&message);
                pending.is_some_and(|pending| at > pending.sent_at.plus_ns(DISPATCHED_WITHIN_US * 1_000))
            }
            _ => false,
        };
        if is_wrong {
            self.problems.push(line.text.to_owned());
        }
        if at >= SimTime::from_us(READY_BY_US) && self.ready.len() < usize::from(NODES) {
            self.problems.push(format!("ready at {at}: {:?}", self.ready));
        }
    }

    /// Whether a clock reading is wrong. A clock must not be behind, must approach true time, and must reach
    /// it in time.
    fn clock_is_wrong(&mut self, at: SimTime, node: NodeId, wall_ms: u64) -> bool {
        let true_ms = EPOCH_MS + at.as_us() / 1_000;
        let Some(ahead_ms) = wall_ms.checked_sub(true_ms) else { return true };
        let before_ms = self.ahead_ms.insert(node, ahead_ms).unwrap_or(u64::MAX);
        let must_be_correct = at >= SimTime::from_us(QUIESCE_US + CLOCKS_CORRECT_WITHIN_US);
        // Both are whole milliseconds, rounded down.
        ahead_ms > before_ms.saturating_add(1) || (must_be_correct && ahead_ms > 0)
    }
}

/// Whether an error indicates a fault. `NotFound` and `AlreadyExists` are normal results.
fn indicates_fault(error: DiskErrorKind) -> bool {
    !matches!(error, DiskErrorKind::NotFound | DiskErrorKind::AlreadyExists)
}

fn run_with_checker(plan: &Plan) -> (Outcome, RecoveryChecker) {
    let damaged = plan.faults.iter().filter_map(|fault| damaged_node(&fault.kind)).collect();
    let checker = Arc::new(Mutex::new(RecoveryChecker { damaged, ..RecoveryChecker::default() }));
    let sink_checker = Arc::clone(&checker);
    let mut options = RunOptions::default();
    options.ledger.sink = Some(Box::new(move |line| sink_checker.lock().unwrap().event(line)));
    let outcome = run(plan, options).expect("the plan runs");
    let checker = std::mem::take(&mut *checker.lock().unwrap());
    (outcome, checker)
}

/// Runs a plan. Returns the problems after quiescence, and the kinds of fault that ended at it.
fn recovery_problems(plan: &Plan) -> (Vec<String>, BTreeSet<usize>) {
    let (outcome, mut checker) = run_with_checker(plan);
    for (message, PendingMessage { sent_at, from, to }) in std::mem::take(&mut checker.undispatched) {
        if !checker.damaged.contains(&from) && !checker.damaged.contains(&to) {
            checker
                .problems
                .push(format!("message {message} of {from} to {to}, sent at {sent_at}, was not dispatched"));
        }
    }
    if !checker.quiesced || outcome.cut.is_some() {
        checker.problems.push("the run did not complete".to_owned());
    }
    checker.problems.extend(outcome.violations.iter().map(|violation| format!("{violation:?}")));
    let ended_at_quiescence =
        checker.ended_at_quiescence.iter().map(|id| kind_index(&plan.faults[id.0 as usize].kind));
    let ended_at_quiescence = ended_at_quiescence.collect();
    (checker.problems, ended_at_quiescence)
}

#[test]
fn every_fault_kind_has_its_own_index() {
    let params = FaultParams { node: 1, to_next_node: true, variant: true, small: 6, large: 9 };
    for index in 0..KIND_COUNT {
        assert_eq!(kind_index(&fault_kind(index, params)), index);
    }
}

#[test]
fn every_fault_ends_at_quiescence_and_the_system_recovers() {
    assert_random_plans_recover(SHORT_TRAFFIC);
}

#[test]
#[ignore = "exhaustive: sends 2,000 messages in each of 80 plans"]
fn exhaustive_every_fault_ends_at_quiescence_after_long_traffic() {
    assert_random_plans_recover(LONG_TRAFFIC);
}

fn assert_random_plans_recover(during_faults: TrafficPhase) {
    let cases = std::env::var("GROUNDHOG_TEST_SEEDS").ok().and_then(|cases| cases.parse().ok());
    let seed = std::env::var("GROUNDHOG_TEST_FROM").ok().and_then(|seed| seed.parse().ok());
    let config = ProptestConfig {
        cases: cases.unwrap_or(80),
        rng_seed: RngSeed::Fixed(seed.unwrap_or(1)),
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    let ended_at_quiescence: Mutex<BTreeMap<usize, u32>> = Mutex::default();
    let mut runner = proptest::test_runner::TestRunner::new(config);
    let checked = runner.run(&any_plan(during_faults), |GeneratedPlan(plan)| {
        let (problems, kinds) = recovery_problems(&plan);
        kinds.into_iter().for_each(|kind| *ended_at_quiescence.lock().unwrap().entry(kind).or_default() += 1);
        prop_assert!(problems.is_empty(), "{:#?}", &problems[..problems.len().min(12)]);
        Ok(())
    });
    if let Err(error) = checked {
        panic!("{error}");
    }
    let ended_at_quiescence = ended_at_quiescence.into_inner().unwrap();
    for index in 0..KIND_COUNT {
        assert!(
            ended_at_quiescence.contains_key(&index),
            "kind {index} was never on at quiescence: {ended_at_quiescence:?}"
        );
    }
}

#[test]
fn all_kinds_of_fault_at_once_end_at_quiescence() {
    let mut plan = idle_plan(NODES);
    plan.actions = traffic(LONG_TRAFFIC);
    plan.quiesce_us = QUIESCE_US;
    plan.end_us = END_US;
    for index in 0..KIND_COUNT {
        let id = u32::try_from(index).expect("the number is small");
        // Crashes come last, so that the other faults are already active.
        let is_crash = index < 2;
        let lead_us = if is_crash { 1_000 } else { 20_000 };
        let at = When::Time { us: QUIESCE_US - lead_us };
        let small = u16::try_from(index).expect("the number is small") * 37;
        let params = FaultParams {
            node: small % NODES,
            to_next_node: index % 2 == 0,
            variant: true,
            small,
            large: 1_000_000,
        };
        plan.faults.push(Fault::new(FaultId(id), at, fault_kind(index, params), None));
    }
    let (problems, ended_at_quiescence) = recovery_problems(&plan);
    assert_eq!(problems, Vec::<String>::new());
    assert_eq!(ended_at_quiescence.len(), KIND_COUNT, "{ended_at_quiescence:?}");
    // 3 phases, 4 nodes, 2 neighbours and 4 classes give 96 bursts.
    assert_eq!(plan.actions.last().map(|action| action.id), Some(ActionId(95)));
}
