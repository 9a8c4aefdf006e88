//! Tests random combinations of all kinds of fault: the invariants must hold and every fault must end.

use crate::support::{quiet_plan, record_run};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{
    Action, ClockFault, Death, DiskFault, DiskOperation, DiskProfile, Fault, FaultKind, LinkFault, Phase,
    Plan, Table, When,
};
use groundhog_sim::streams::{Act, Burst, FrameName, OwnFault, Replay};
use groundhog_sim::units::{ActionId, FaultId, Life, NodeId};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const NODES: u16 = 4;
const QUIESCE_US: u64 = 600_000;

fn node(rng: &mut ChaCha8Rng) -> NodeId {
    NodeId(rng.random_range(0..NODES))
}

fn random_trigger(rng: &mut ChaCha8Rng, node: NodeId) -> When {
    let life = Life(rng.random_range(0..3));
    match rng.random_range(0..6) {
        0 => {
            let phase = *[Phase::Before, Phase::Partly, Phase::After].choose(rng).expect("three");
            When::Operation { node, life, operation: rng.random_range(0..120), phase }
        }
        1 => {
            let step = *Step::ALL.choose(rng).expect("some");
            let table = *[None, Some(Table::Sender), Some(Table::Receiver)].choose(rng).expect("three");
            When::Step { node, life, step, table, count: rng.random_range(1..20) }
        }
        2 => When::Poll { node, life, poll: rng.random_range(0..600) },
        _ => When::Time { us: rng.random_range(0..QUIESCE_US) },
    }
}

fn crash(rng: &mut ChaCha8Rng, node: NodeId) -> FaultKind {
    let death = *[Death::Process, Death::Power].choose(rng).expect("two");
    FaultKind::Crash { node, death, down_us: rng.random_range(0..60_000), survivors: None }
}

fn disk(rng: &mut ChaCha8Rng, node: NodeId) -> FaultKind {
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

fn link(rng: &mut ChaCha8Rng) -> FaultKind {
    let from = node(rng);
    let to = NodeId((from.0 + [1, NODES - 1].choose(rng).expect("two")) % NODES);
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

fn clock(rng: &mut ChaCha8Rng, node: NodeId) -> FaultKind {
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
    let of = node(rng);
    let at = random_trigger(rng, of);
    let kind = match rng.random_range(0..10) {
        0..3 => crash(rng, of),
        3..5 => disk(rng, of),
        5..7 => link(rng),
        7 => clock(rng, of),
        8 => OwnFault::StallHandler { node: of, class: *Class::ALL.choose(rng).expect("four") }.into(),
        _ => FaultKind::SlowProcessor { node: of, factor: rng.random_range(2..50) },
    };
    let from_us = if let When::Time { us } = at { us } else { 0 };
    let until_us = rng.random::<bool>().then(|| rng.random_range(from_us..=QUIESCE_US));
    Fault { id: FaultId(id), at, until_us, kind }
}

fn random_action(rng: &mut ChaCha8Rng, id: u32) -> Action {
    let from = node(rng);
    let side = *[1, NODES - 1].choose(rng).expect("two");
    let next = NodeId((from.0 + side) % NODES);
    let class = *Class::ALL.choose(rng).expect("four");
    let at_us = rng.random_range(20_000..QUIESCE_US + 100_000);
    let act = match rng.random_range(0..10) {
        0 => Act::RotateDelegatee {},
        1 => {
            let sequence = rng.random_range(1..10);
            let frame = FrameName { origin: from, destination: next, class, sequence, copy: 0 };
            Act::Replay(Replay::of(frame, next, None))
        }
        _ => {
            let relayed = rng.random_range(0..4) == 0;
            Act::Send(Burst {
                via: relayed.then_some(next),
                count: rng.random_range(1..60),
                every_us: rng.random_range(0..4_000),
                bytes: rng.random_range(1..2_000),
                copies: rng.random_range(1..4),
                copy_every_us: rng.random_range(0..80_000),
                cancel_reserve_every: rng.random_range(0..8),
                cancel_admit_every: rng.random_range(0..8),
                cancel_after_us: rng.random_range(0..4_000),
                ..Burst::one(if relayed { NodeId((next.0 + side) % NODES) } else { next }, class)
            })
        }
    };
    Action { id: ActionId(id), at_us, node: from, act: act.into() }
}

fn random_plan(seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut plan = quiet_plan(NODES);
    (plan.seed, plan.schedule_seed) = (seed, seed);
    plan.profile.disk = if rng.random() { DiskProfile::Strict } else { DiskProfile::Ordered };
    for link in &mut plan.links {
        link.channels = rng.random_range(1..=4);
        link.ordered = rng.random_range(0..4) > 0;
    }
    plan.actions = (0..12).map(|id| random_action(&mut rng, id)).collect();
    plan.faults = (0..8).map(|id| random_fault(&mut rng, id)).collect();
    plan.faults.retain(|fault| match &fault.kind {
        FaultKind::Link { from, to, fault, .. } => {
            let (LinkFault::StallChannel { channel } | LinkFault::StallReceiver { channel }) = fault else {
                return true;
            };
            let ends = (*from.min(to), *from.max(to));
            plan.links.iter().any(|link| (link.a, link.b) == ends && *channel < link.channels)
        }
        _ => true,
    });
    (plan.quiesce_us, plan.end_us) = (QUIESCE_US, 1_500_000);
    plan
}

#[test]
fn invariants_hold_and_every_fault_ends_under_random_combinations() {
    let seeds = std::env::var("GROUNDHOG_TEST_SEEDS").ok().and_then(|seeds| seeds.parse().ok());
    let mut began = 0;
    let mut failed = Vec::new();
    for seed in 0..seeds.unwrap_or(60) {
        let recorded = record_run(&random_plan(seed));
        crate::support::assert_faults_ended(&recorded);
        began += recorded.of("fault").count();
        if !recorded.outcome.held() {
            failed.push((seed, recorded.outcome.violations, recorded.outcome.cut));
        }
    }
    assert!(failed.is_empty(), "failing seeds and their violations: {failed:#?}");
    assert!(began > 150, "{began} faults began");
}
