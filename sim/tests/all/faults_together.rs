//! Tests random combinations of all kinds of fault: the invariants must hold and every fault must end.
//!
//! Each seed generates 12 actions and up to 8 faults for four nodes that are linked in a cycle.
//! `GROUNDHOG_TEST_SEEDS` sets the number of seeds.

use crate::support::{action_at, assert_faults_ended, crash_of, idle_plan, record_run};
use groundhog_core::plan::fault::clock::ClockFault;
use groundhog_core::plan::fault::disk::{DiskFault, DiskOperation};
use groundhog_core::plan::fault::link::LinkFault;
use groundhog_core::plan::fault::{Death, Fault, FaultKind, Phase, When};
use groundhog_core::plan::hardware::LinkPlan;
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::{Class, Table};
use groundhog_sim::plan::{Action, DiskProfile, Plan};
use groundhog_sim::units::{ActionId, FaultId, Life, NodeId};
use groundhog_streams::workload::acts::burst::Burst;
use groundhog_streams::workload::acts::{Act, FrameName, Replay};
use groundhog_streams::workload::fault::OwnFault;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const NODES: u16 = 4;
/// Adding one of these to a node id, modulo `NODES`, gives the next or the previous node of the cycle.
const NEIGHBOUR_OFFSETS: [u16; 2] = [1, NODES - 1];
/// The time at which all faults end.
const QUIESCE_US: u64 = 600_000;

fn random_node(rng: &mut ChaCha8Rng) -> NodeId {
    NodeId(rng.random_range(0..NODES))
}

/// When a fault begins: at a disk operation, commit step or task poll in one of the node's first three boots,
/// or at a time.
fn random_trigger(rng: &mut ChaCha8Rng, node: NodeId) -> When {
    let life = Life(rng.random_range(0..3));
    match rng.random_range(0..6) {
        0 => {
            let phase =
                *[Phase::Before, Phase::Partly, Phase::After].choose(rng).expect("the list is not empty");
            When::Operation { node, life, operation: rng.random_range(0..120), phase }
        }
        1 => {
            let step = *Step::ALL.choose(rng).expect("the list is not empty");
            let table = *[None, Some(Table::Sender), Some(Table::Receiver)]
                .choose(rng)
                .expect("the list is not empty");
            When::Step { node, life, step, table, count: rng.random_range(1..20) }
        }
        2 => When::Poll { node, life, poll: rng.random_range(0..600) },
        _ => When::Time { us: rng.random_range(0..QUIESCE_US) },
    }
}

fn random_crash(rng: &mut ChaCha8Rng, node: NodeId) -> FaultKind {
    let death = *[Death::Process, Death::Power].choose(rng).expect("the list is not empty");
    crash_of(node, death, rng.random_range(0..60_000))
}

fn random_disk_fault(rng: &mut ChaCha8Rng, node: NodeId) -> FaultKind {
    use DiskOperation as Op;
    let (fault, operations) = match rng.random_range(0..8) {
        // Reads are not failed: an unreadable record is a tolerated deviation, and is tested elsewhere.
        0 => (DiskFault::Error, &[Op::Create, Op::Write, Op::Rename, Op::Remove][..]),
        1 => (DiskFault::NoSpace, &[][..]),
        2 => (DiskFault::FailedFlush, &[][..]),
        3 => (DiskFault::FailedDirectoryFlush { read_only: rng.random_range(0..4) == 0 }, &[][..]),
        4 => (DiskFault::WriteBack, &[][..]),
        5 => (DiskFault::Slow { factor: rng.random_range(2..30) }, &[][..]),
        6 => (DiskFault::Stuck { fails: false }, &[][..]),
        _ => (
            DiskFault::Stuck { fails: true },
            &[Op::Create, Op::Write, Op::Flush, Op::Rename, Op::FlushDirectory][..],
        ),
    };
    let skip = rng.random_range(0..10);
    let count = rng.random_range(0..6);
    FaultKind::Disk { node, fault, operations: operations.to_vec(), skip, count }
}

fn random_link_fault(rng: &mut ChaCha8Rng) -> FaultKind {
    let from = random_node(rng);
    let to = NodeId((from.0 + NEIGHBOUR_OFFSETS.choose(rng).expect("the list is not empty")) % NODES);
    let per_mille = rng.random_range(1..=1_000);
    let channel = rng.random_range(0..4);
    let fault = match rng.random_range(0..7) {
        0 => LinkFault::Partition,
        1 => LinkFault::Loss { per_mille },
        2 => LinkFault::Duplicate { per_mille },
        3 => LinkFault::Delay { us: rng.random_range(1..50_000) },
        4 => LinkFault::Bandwidth { bytes_per_s: rng.random_range(5_000..1_000_000) },
        5 => LinkFault::StallChannel { channel },
        _ => LinkFault::StallReceiver { channel },
    };
    FaultKind::Link { from, to, number: None, one_way: rng.random(), fault }
}

fn random_clock_fault(rng: &mut ChaCha8Rng, node: NodeId) -> FaultKind {
    let fault = match rng.random_range(0..5) {
        0 => ClockFault::Step { by_ms: rng.random_range(-1_000..1_000) },
        1 => ClockFault::Drift { ppm: rng.random_range(-100_000..100_000) },
        2 => ClockFault::Freeze,
        3 => ClockFault::Pause,
        _ => ClockFault::BehindAtBoot { by_ms: rng.random_range(0..1_000) },
    };
    FaultKind::Clock { node, fault }
}

fn random_fault(rng: &mut ChaCha8Rng, id: u32) -> Fault {
    let target = random_node(rng);
    let at = random_trigger(rng, target);
    let kind = match rng.random_range(0..10) {
        0..3 => random_crash(rng, target),
        3..5 => random_disk_fault(rng, target),
        5..7 => random_link_fault(rng),
        7 => random_clock_fault(rng, target),
        8 => OwnFault::StallHandler {
            node: target,
            class: *Class::ALL.choose(rng).expect("the list is not empty"),
        }
        .into(),
        _ => FaultKind::SlowProcessor { node: target, factor: rng.random_range(2..50) },
    };
    let from_us = if let When::Time { us } = at { us } else { 0 };
    let until_us = rng.random::<bool>().then(|| rng.random_range(from_us..=QUIESCE_US));
    Fault::new(FaultId(id), at, kind, until_us)
}

/// A change of signing key, a replay, or most often a burst to a neighbour or through it to the node beyond.
fn random_action(rng: &mut ChaCha8Rng, id: u32) -> Action {
    let from = random_node(rng);
    let direction = *NEIGHBOUR_OFFSETS.choose(rng).expect("the list is not empty");
    let neighbour = NodeId((from.0 + direction) % NODES);
    let class = *Class::ALL.choose(rng).expect("the list is not empty");
    let at_us = rng.random_range(20_000..QUIESCE_US + 100_000);
    let act = match rng.random_range(0..10) {
        0 => Act::RotateDelegatee {},
        1 => {
            let sequence = rng.random_range(1..10);
            let frame = FrameName { origin: from, destination: neighbour, class, sequence, copy: 0 };
            Act::Replay(Replay::of(frame, neighbour, None))
        }
        _ => {
            let relayed = rng.random_range(0..4) == 0;
            Act::Send(Burst {
                via: relayed.then_some(neighbour),
                count: rng.random_range(1..60),
                every_us: rng.random_range(0..4_000),
                bytes: rng.random_range(1..2_000),
                copies: rng.random_range(1..4),
                copy_every_us: rng.random_range(0..80_000),
                cancel_reserve_every: rng.random_range(0..8),
                cancel_admit_every: rng.random_range(0..8),
                cancel_after_us: rng.random_range(0..4_000),
                ..Burst::one(
                    if relayed { NodeId((neighbour.0 + direction) % NODES) } else { neighbour },
                    class,
                )
            })
        }
    };
    action_at(ActionId(id), at_us, from, act)
}

/// Whether the fault stalls a channel that its link does not have, which would make the plan invalid.
fn stalls_missing_channel(kind: &FaultKind, links: &[LinkPlan]) -> bool {
    let FaultKind::Link { from, to, fault, .. } = kind else { return false };
    let (LinkFault::StallChannel { channel } | LinkFault::StallReceiver { channel }) = fault else {
        return false;
    };
    let ends = (*from.min(to), *from.max(to));
    !links.iter().any(|link| (link.a, link.b) == ends && *channel < link.channels)
}

fn random_plan(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut plan = idle_plan(NODES);
    plan.seed = seed;
    plan.schedule_seed = seed;
    plan.profile.disk = if rng.random() { DiskProfile::Strict } else { DiskProfile::Ordered };
    for link in &mut plan.links {
        link.channels = rng.random_range(1..=4);
        link.ordered = rng.random_range(0..4) > 0;
    }
    plan.actions = (0..12).map(|id| random_action(&mut rng, id)).collect();
    plan.faults = (0..8).map(|id| random_fault(&mut rng, id)).collect();
    plan.faults.retain(|fault| !stalls_missing_channel(&fault.kind, &plan.links));
    plan.quiesce_us = QUIESCE_US;
    plan.end_us = 1_500_000;
    plan
}

#[test]
fn invariants_hold_and_every_fault_ends_under_random_combinations() {
    let seeds = std::env::var("GROUNDHOG_TEST_SEEDS").ok().and_then(|seeds| seeds.parse().ok());
    assert_random_combinations_pass(seeds.unwrap_or(20));
}

#[test]
#[ignore = "exhaustive: tries 60 seeds"]
fn exhaustive_invariants_hold_and_every_fault_ends_under_many_random_combinations() {
    assert_random_combinations_pass(60);
}

fn assert_random_combinations_pass(seeds: u64) {
    let mut faults_begun = 0;
    let mut failures = Vec::new();
    for seed in 0..seeds {
        let recorded = record_run(&random_plan(seed));
        assert_faults_ended(&recorded);
        faults_begun += recorded.events("fault").count();
        if !recorded.outcome.has_passed() {
            failures.push((seed, recorded.outcome.violations, recorded.outcome.cut));
        }
    }
    assert!(failures.is_empty(), "failing seeds and their violations: {failures:#?}");
    // On average, more than 2.5 faults begin in a run.
    assert!(2 * faults_begun as u64 > 5 * seeds, "{faults_begun} faults began");
}
