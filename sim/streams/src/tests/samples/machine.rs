//! Sample events of nodes and of the ring.
//!
//! Each group varies one field at a time, so that an encoding that omits a field makes two samples equal. The
//! values have no other meaning. A test fixes the fingerprint of all samples, so their order matters.

use super::*;
use crate::event::World;
use groundhog_core::ledger::event::LastStep;

/// The events of a node's process, disk, clock and links.
pub(super) fn node_events() -> Vec<Event<'static>> {
    let mut all = boots();
    all.extend(crashes());
    all.extend(incidents());
    all.extend(disk_operations());
    all.extend(fault_periods());
    all.extend(link_events());
    all.push(Event::World(World::Booted { node: OTHER_NODE, life: OTHER_BOOT, wall: WallMs(u64::MAX) }));
    // There is a sample for each kind of task.
    let tasks = [
        Task::Open,
        Task::Program { does: "sender", of: "control", peer: None },
        Task::Program { does: "sender", of: "e2e", peer: None },
        Task::Engine("commit-writer"),
        Task::Engine("commit"),
        Task::Program { does: "reader", of: "control", peer: Some(NODE) },
        Task::Program { does: "reader", of: "control", peer: Some(OTHER_NODE) },
        Task::Program { does: "reader", of: "e2e", peer: Some(NODE) },
    ];
    all.extend(tasks.map(|task| Event::World(World::ThreadStarted { node: NODE, life: BOOT, task })));
    all.extend(
        [(OTHER_NODE, BOOT), (NODE, OTHER_BOOT)]
            .map(|(node, life)| Event::World(World::ThreadStarted { node, life, task: Task::Open })),
    );
    all
}

/// A node boots, and its store opens or fails to open.
fn boots() -> Vec<Event<'static>> {
    vec![
        Event::World(World::Booted { node: NODE, life: BOOT, wall: WallMs(1) }),
        Event::World(World::Booted { node: OTHER_NODE, life: BOOT, wall: WallMs(1) }),
        Event::World(World::Booted { node: NODE, life: OTHER_BOOT, wall: WallMs(1) }),
        Event::World(World::Booted { node: NODE, life: BOOT, wall: WallMs(u64::MAX) }),
        Event::World(World::Ready { node: NODE, life: BOOT }),
        Event::World(World::Ready { node: OTHER_NODE, life: BOOT }),
        Event::World(World::Ready { node: NODE, life: OTHER_BOOT }),
        Event::World(World::OpenFailed { node: NODE, life: BOOT, reason: "locked" }),
        Event::World(World::OpenFailed { node: NODE, life: BOOT, reason: "lock" }),
        Event::World(World::OpenFailed { node: OTHER_NODE, life: BOOT, reason: "locked" }),
        Event::World(World::OpenFailed { node: NODE, life: OTHER_BOOT, reason: "locked" }),
    ]
}

/// Crashes, each with the step of the commit that it interrupts and whether a batch is gathering.
fn crashes() -> Vec<Event<'static>> {
    let crashed = |node, life, death, last_step, is_gathering, fault| {
        Event::World(World::Died { node, life, death, during: last_step, gathering: is_gathering, fault })
    };
    let after_rename = Some(LastStep(Step::Renamed, BATCH, ONE_LEASE));
    vec![
        crashed(NODE, BOOT, Death::Process, None, false, None),
        crashed(OTHER_NODE, BOOT, Death::Process, None, false, None),
        crashed(NODE, OTHER_BOOT, Death::Process, None, false, None),
        crashed(NODE, BOOT, Death::Power, None, false, None),
        crashed(NODE, BOOT, Death::Process, after_rename, false, None),
        crashed(NODE, BOOT, Death::Process, Some(LastStep(Step::Gathering, BATCH, ONE_LEASE)), false, None),
        crashed(
            NODE,
            BOOT,
            Death::Process,
            Some(LastStep(Step::Renamed, OTHER_BATCH, ONE_LEASE)),
            false,
            None,
        ),
        crashed(NODE, BOOT, Death::Process, Some(LastStep(Step::Renamed, BATCH, MAX_ROLES)), false, None),
        crashed(NODE, BOOT, Death::Process, None, true, None),
        crashed(NODE, BOOT, Death::Process, None, false, Some(FaultId(0))),
        crashed(
            OTHER_NODE,
            OTHER_BOOT,
            Death::Power,
            Some(LastStep(Step::OpenTemporaryRemoved, OTHER_BATCH, MAX_ROLES)),
            true,
            Some(FaultId(u32::MAX)),
        ),
    ]
}

/// Power failures, panics, replays of unrecorded frames, and changes of the wall clock. `kept` and `lost`
/// count the unflushed changes that a power failure kept and dropped.
fn incidents() -> Vec<Event<'static>> {
    vec![
        Event::World(World::PowerLost { node: NODE, kept: 1, lost: 2 }),
        Event::World(World::PowerLost { node: OTHER_NODE, kept: 1, lost: 2 }),
        Event::World(World::PowerLost { node: NODE, kept: 2, lost: 2 }),
        Event::World(World::PowerLost { node: NODE, kept: 1, lost: 1 }),
        Event::World(World::Panicked { node: NODE, life: BOOT, message: "why" }),
        Event::World(World::Panicked { node: OTHER_NODE, life: BOOT, message: "why" }),
        Event::World(World::Panicked { node: NODE, life: OTHER_BOOT, message: "why" }),
        Event::World(World::Panicked { node: NODE, life: BOOT, message: "else" }),
        Event::World(World::ReplayMissed { node: NODE }),
        Event::World(World::ReplayMissed { node: OTHER_NODE }),
        Event::World(World::ClockSet { node: NODE, from: WallMs(9), to: WallMs(8) }),
        Event::World(World::ClockSet { node: OTHER_NODE, from: WallMs(9), to: WallMs(8) }),
        Event::World(World::ClockSet { node: NODE, from: WallMs(8), to: WallMs(8) }),
        Event::World(World::ClockSet { node: NODE, from: WallMs(9), to: WallMs(9) }),
    ]
}

fn disk_operations() -> Vec<Event<'static>> {
    let disk = |node, life, number, operation, bytes, error, injected| {
        Event::World(World::DiskAnswered { node, life, number, operation, bytes, error, injected })
    };
    vec![
        disk(NODE, BOOT, 0, DiskOperation::Write, 512, None, false),
        disk(OTHER_NODE, BOOT, 0, DiskOperation::Write, 512, None, false),
        disk(NODE, OTHER_BOOT, 0, DiskOperation::Write, 512, None, false),
        disk(NODE, BOOT, 1, DiskOperation::Write, 512, None, false),
        disk(NODE, BOOT, 0, DiskOperation::Flush, 512, None, false),
        disk(NODE, BOOT, 0, DiskOperation::Write, 0, None, false),
        disk(NODE, BOOT, 0, DiskOperation::Write, 512, Some(DiskErrorKind::NotFound), false),
        disk(NODE, BOOT, 0, DiskOperation::Write, 512, Some(DiskErrorKind::Io), false),
        disk(NODE, BOOT, 0, DiskOperation::Write, 512, None, true),
        disk(
            OTHER_NODE,
            OTHER_BOOT,
            u64::MAX,
            DiskOperation::CreateDirectory,
            u32::MAX,
            Some(DiskErrorKind::PermissionDenied),
            true,
        ),
    ]
}

fn fault_periods() -> Vec<Event<'static>> {
    vec![
        Event::World(World::FaultBegan { fault: FaultId(0) }),
        Event::World(World::FaultBegan { fault: FaultId(1) }),
        Event::World(World::FaultEnded { fault: FaultId(0) }),
        Event::World(World::FaultEnded { fault: FaultId(1) }),
        Event::World(World::Quiesced),
    ]
}

pub(super) fn ring_events() -> Vec<Event<'static>> {
    let mut all = membership_changes();
    all.extend(routing_steps());
    all.extend(hand_offs());
    all
}

/// Members join and leave.
fn membership_changes() -> Vec<Event<'static>> {
    vec![
        Event::Seen(Observed::Joined { node: NODE }),
        Event::Seen(Observed::Joined { node: OTHER_NODE }),
        Event::Seen(Observed::Left { node: NODE, life: BOOT, hand_off: true }),
        Event::Seen(Observed::Left { node: OTHER_NODE, life: BOOT, hand_off: true }),
        Event::Seen(Observed::Left { node: NODE, life: OTHER_BOOT, hand_off: true }),
        Event::Seen(Observed::Left { node: NODE, life: BOOT, hand_off: false }),
    ]
}

/// A member forwards a message. `stale` means that its view of the ring is out of date.
fn routing_steps() -> Vec<Event<'static>> {
    let routed =
        |message, node, next, hops, stale| Event::Seen(Observed::Routed { message, node, next, hops, stale });
    vec![
        routed(Some(message(4)), NODE, OTHER_NODE, 1, false),
        routed(None, NODE, OTHER_NODE, 1, false),
        routed(Some(message(4)), OTHER_NODE, OTHER_NODE, 1, false),
        routed(Some(message(4)), NODE, NODE, 1, false),
        routed(Some(message(4)), NODE, OTHER_NODE, 64, false),
        routed(Some(message(4)), NODE, OTHER_NODE, 1, true),
    ]
}

fn hand_offs() -> Vec<Event<'static>> {
    vec![
        Event::Seen(Observed::HandedOff { from: NODE, to: OTHER_NODE, mails: 0 }),
        Event::Seen(Observed::HandedOff { from: OTHER_NODE, to: OTHER_NODE, mails: 0 }),
        Event::Seen(Observed::HandedOff { from: NODE, to: NODE, mails: 0 }),
        Event::Seen(Observed::HandedOff { from: NODE, to: OTHER_NODE, mails: 3 }),
    ]
}
