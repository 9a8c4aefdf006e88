//! Builds and generates faults of every kind.

use super::{MAX_CLOCK_ERROR_MS, NODES, QUIESCE_US};
use crate::support::crash_of;
use groundhog_core::plan::fault::clock::ClockFault;
use groundhog_core::plan::fault::disk::{DiskFault, DiskOperation};
use groundhog_core::plan::fault::link::LinkFault;
use groundhog_core::plan::fault::{Death, FaultKind, Phase, When};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::{Class, Table};
use groundhog_sim::units::{Life, NodeId};
use groundhog_streams::workload::fault::OwnFault;
use groundhog_streams::workload::store_acts::{RecordOf, StoreAct};
use proptest::prelude::*;

/// The number of fault kinds that [`kind_index`] distinguishes.
pub(super) const KIND_COUNT: usize = 34;

/// The index of a fault's kind. The match is exhaustive, so a new kind must be added here and to
/// [`fault_kind`].
pub(super) fn kind_index(kind: &FaultKind) -> usize {
    match kind {
        FaultKind::Crash { death: Death::Process, .. } => 0,
        FaultKind::Crash { death: Death::Power, .. } => 1,
        FaultKind::SlowProcessor { .. } => 3,
        FaultKind::Own(own) => match own.read().expect("a fault of streams") {
            OwnFault::StallHandler { .. } => 2,
            OwnFault::Store { .. } => 31,
            OwnFault::Shutdown { .. } => unreachable!("the generator makes no shutdowns"),
        },
        FaultKind::Disk { fault, .. } => match fault {
            DiskFault::Error => 4,
            DiskFault::NoSpace => 5,
            DiskFault::FailedFlush => 6,
            DiskFault::FailedDirectoryFlush { read_only: false } => 7,
            DiskFault::FailedDirectoryFlush { read_only: true } => 8,
            DiskFault::LyingFlush => 9,
            DiskFault::BadSector => 10,
            DiskFault::FlippedBit => 11,
            DiskFault::MisdirectedWrite => 33,
            DiskFault::WriteBack => 12,
            DiskFault::Slow { .. } => 13,
            DiskFault::Stuck { fails: false } => 14,
            DiskFault::Stuck { fails: true } => 15,
        },
        FaultKind::Link { fault, one_way, .. } => match fault {
            LinkFault::Partition if *one_way => 16,
            LinkFault::Partition => 17,
            LinkFault::Loss { .. } => 18,
            LinkFault::Duplicate { .. } => 19,
            LinkFault::Delay { .. } => 20,
            LinkFault::Bandwidth { .. } => 21,
            LinkFault::StallChannel { .. } => 22,
            LinkFault::StallReceiver { .. } => 23,
            LinkFault::DropConnection => 32,
        },
        FaultKind::Clock { fault, .. } => match fault {
            ClockFault::Step { by_ms: 0.. } => 24,
            ClockFault::Step { .. } => 25,
            ClockFault::Drift { ppm: 0.. } => 26,
            ClockFault::Drift { .. } => 27,
            ClockFault::Freeze => 28,
            ClockFault::Pause => 29,
            ClockFault::BehindAtBoot { .. } => 30,
        },
    }
}

/// The random values from which a fault is built.
#[derive(Clone, Copy, Debug)]
pub(super) struct FaultParams {
    pub node: u16,
    /// Whether a link fault affects the link to the next node of the cycle, instead of the previous one.
    pub to_next_node: bool,
    /// Makes a disk fault unlimited, a link fault one-way, or a change to the store stop the node.
    pub variant: bool,
    /// The source of small values, such as a channel, a class, a probability or a clock error.
    pub small: u16,
    /// A duration in microseconds, a slowdown factor or a bandwidth.
    pub large: u32,
}

/// Builds the fault kind with this index. Its parameters range from small to extreme.
pub(super) fn fault_kind(index: usize, params: FaultParams) -> FaultKind {
    let FaultParams { to_next_node, variant, small, large, .. } = params;
    let node = NodeId(params.node);
    let to = NodeId((params.node + if to_next_node { 1 } else { NODES - 1 }) % NODES);
    let per_mille = 1 + small % 1_000;
    let channel = u8::try_from(small % 4).expect("below 4");
    let error_ms = i64::from(small) % MAX_CLOCK_ERROR_MS;
    // Up to just under 50%.
    let ppm = 1 + i32::from(small % 1_000) * 499;
    let disk = |fault| FaultKind::Disk {
        node,
        fault,
        operations: affected_operations(fault, small),
        skip: u32::from(small % 5),
        count: if variant { 0 } else { 1 + u32::from(small % 4) },
    };
    let link = |one_way, fault| FaultKind::Link { from: node, to, number: None, one_way, fault };
    let one_way_link = |fault| link(true, fault);
    let two_way_link = |fault| link(false, fault);
    let clock = |fault| FaultKind::Clock { node, fault };
    match index {
        0 => crash_of(node, Death::Process, large.into()),
        1 => crash_of(node, Death::Power, large.into()),
        2 => OwnFault::StallHandler { node, class: Class::ALL[usize::from(small % 4)] }.into(),
        3 => FaultKind::SlowProcessor { node, factor: large.max(2) },
        4 => disk(DiskFault::Error),
        5 => disk(DiskFault::NoSpace),
        6 => disk(DiskFault::FailedFlush),
        7 => disk(DiskFault::FailedDirectoryFlush { read_only: false }),
        8 => disk(DiskFault::FailedDirectoryFlush { read_only: true }),
        9 => disk(DiskFault::LyingFlush),
        10 => disk(DiskFault::BadSector),
        11 => disk(DiskFault::FlippedBit),
        33 => disk(DiskFault::MisdirectedWrite),
        12 => disk(DiskFault::WriteBack),
        13 => disk(DiskFault::Slow { factor: large.max(2) }),
        14 => disk(DiskFault::Stuck { fails: false }),
        15 => disk(DiskFault::Stuck { fails: true }),
        16 => one_way_link(LinkFault::Partition),
        17 => two_way_link(LinkFault::Partition),
        18 => link(variant, LinkFault::Loss { per_mille }),
        19 => link(variant, LinkFault::Duplicate { per_mille }),
        20 => link(variant, LinkFault::Delay { us: large.into() }),
        21 => link(variant, LinkFault::Bandwidth { bytes_per_s: 1 + u64::from(large) }),
        22 => link(variant, LinkFault::StallChannel { channel }),
        23 => link(variant, LinkFault::StallReceiver { channel }),
        32 => two_way_link(LinkFault::DropConnection),
        24 => clock(ClockFault::Step { by_ms: error_ms }),
        25 => clock(ClockFault::Step { by_ms: -1 - error_ms }),
        26 => clock(ClockFault::Drift { ppm }),
        27 => clock(ClockFault::Drift { ppm: -ppm }),
        28 => clock(ClockFault::Freeze),
        29 => clock(ClockFault::Pause),
        30 => clock(ClockFault::BehindAtBoot { by_ms: error_ms.unsigned_abs() }),
        31 => {
            let class = Class::ALL[usize::from(small % 4)];
            let table = Table::Receiver;
            let of = RecordOf { origin: to, destination: node, class, table };
            let act = StoreAct::RemoveMarker { of };
            OwnFault::Store { node, act, stopped_us: if variant { large.into() } else { 0 } }.into()
        }
        _ => unreachable!("there are {KIND_COUNT} kinds"),
    }
}

/// The operations that a disk fault affects: one that `small` selects, or an empty list, which means all.
fn affected_operations(fault: DiskFault, small: u16) -> Vec<DiskOperation> {
    use DiskOperation as Op;
    let candidates: &[DiskOperation] = match fault {
        DiskFault::Error => &[Op::Create, Op::Write, Op::Rename, Op::Remove, Op::Read, Op::List],
        DiskFault::Stuck { .. } | DiskFault::Slow { .. } => {
            &[Op::Write, Op::Flush, Op::Rename, Op::FlushDirectory]
        }
        _ => &[],
    };
    candidates.get(usize::from(small % 8)).map_or_else(Vec::new, |operation| vec![*operation])
}

/// The node whose records this fault may damage, roll back or make unreadable to the running incarnation. Its
/// streams may then fail as a tolerated deviation, so they need not recover.
pub(super) fn damaged_node(kind: &FaultKind) -> Option<NodeId> {
    match kind {
        FaultKind::Disk {
            node,
            fault:
                DiskFault::LyingFlush | DiskFault::BadSector | DiskFault::FlippedBit | DiskFault::MisdirectedWrite,
            ..
        } => Some(*node),
        FaultKind::Disk { node, fault: DiskFault::Error, operations, .. } => {
            use DiskOperation as Op;
            let reads = [Op::Open, Op::Read, Op::List];
            let read = operations.is_empty() || operations.iter().any(|operation| reads.contains(operation));
            read.then_some(*node)
        }
        _ => None,
    }
}

/// Generates the trigger, end and kind of a fault that is likely to be active at quiescence, to begin then,
/// or never to trigger.
pub(super) fn any_fault() -> impl Strategy<Value = (When, Option<u64>, FaultKind)> {
    let large = prop_oneof![2..60u32, 1_000..2_000_000u32, Just(u32::MAX)];
    let params = (0..NODES, any::<bool>(), any::<bool>(), any::<u16>(), large).prop_map(
        |(node, to_next_node, variant, small, large)| FaultParams {
            node,
            to_next_node,
            variant,
            small,
            large,
        },
    );
    let until = prop_oneof![6 => Just(None), 2 => Just(Some(QUIESCE_US)), 1 => (1..1_000u64).prop_map(Some)];
    (0..KIND_COUNT, params, any_trigger(), until).prop_map(|(index, params, at, until)| {
        let kind = fault_kind(index, params);
        let at = match (at, &kind) {
            // A crash at a disk operation must target the node that performs it.
            (When::Operation { life, operation, phase, .. }, FaultKind::Crash { node, .. }) => {
                When::Operation { node: *node, life, operation, phase }
            }
            (at, _) => at,
        };
        // For a fault that begins at a time, the generated value is its duration.
        let until = match (until, at) {
            (Some(after_us), When::Time { us }) => Some((us + after_us).min(QUIESCE_US)),
            (until, _) => until,
        };
        (at, until, kind)
    })
}

/// Generates the start of a fault, most often in the last 60 ms before quiescence.
fn any_trigger() -> impl Strategy<Value = When> {
    let any_node = || (0..NODES).prop_map(NodeId);
    let life = || (0..2u32).prop_map(Life);
    let phases = prop_oneof![Just(Phase::Before), Just(Phase::Partly), Just(Phase::After)];
    let steps = proptest::sample::select(Step::ALL);
    let tables = prop_oneof![Just(None), Just(Some(Table::Sender)), Just(Some(Table::Receiver))];
    prop_oneof![
        2 => (0..QUIESCE_US).prop_map(|us| When::Time { us }),
        6 => (QUIESCE_US - 60_000..=QUIESCE_US).prop_map(|us| When::Time { us }),
        2 => Just(When::Time { us: QUIESCE_US }),
        1 => (any_node(), life(), 0..400u64, phases)
            .prop_map(|(node, life, operation, phase)| When::Operation { node, life, operation, phase }),
        1 => (any_node(), life(), steps, tables, 1..20u32)
            .prop_map(|(node, life, step, table, count)| When::Step { node, life, step, table, count }),
        1 => (any_node(), life(), 0..2_000u64).prop_map(|(node, life, poll)| When::Poll { node, life, poll }),
    ]
}
