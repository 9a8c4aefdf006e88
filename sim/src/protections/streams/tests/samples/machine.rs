//! Sample events of nodes and of the ring.

use super::*;
use crate::ledger::event::LastStep;
use crate::protections::streams::event::World;

#[rustfmt::skip]
pub(super) fn machine() -> Vec<Event<'static>> {
    let died = |node, life, death, during, gathering, fault| Event::World(World::Died { node, life, death, during, gathering, fault });
    let disk = |node, life, number, operation, bytes, error, injected| {
        Event::World(World::DiskAnswered { node, life, number, operation, bytes, error, injected })
    };
    let renamed = Some(LastStep(Step::Renamed, B, ONE));
    let mut all = vec![
        Event::World(World::Booted { node: N, life: L, wall: WallMs(1) }),
        Event::World(World::Booted { node: N2, life: L, wall: WallMs(1) }),
        Event::World(World::Booted { node: N, life: L2, wall: WallMs(1) }),
        Event::World(World::Booted { node: N, life: L, wall: WallMs(u64::MAX) }),
        Event::World(World::Ready { node: N, life: L }), Event::World(World::Ready { node: N2, life: L }), Event::World(World::Ready { node: N, life: L2 }),
        Event::World(World::OpenFailed { node: N, life: L, reason: "locked" }),
        Event::World(World::OpenFailed { node: N, life: L, reason: "lock" }),
        Event::World(World::OpenFailed { node: N2, life: L, reason: "locked" }), Event::World(World::OpenFailed { node: N, life: L2, reason: "locked" }),
        died(N, L, Death::Process, None, false, None),
        died(N2, L, Death::Process, None, false, None),
        died(N, L2, Death::Process, None, false, None),
        died(N, L, Death::Power, None, false, None),
        died(N, L, Death::Process, renamed, false, None),
        died(N, L, Death::Process, Some(LastStep(Step::Gathering, B, ONE)), false, None),
        died(N, L, Death::Process, Some(LastStep(Step::Renamed, B2, ONE)), false, None),
        died(N, L, Death::Process, Some(LastStep(Step::Renamed, B, MANY)), false, None),
        died(N, L, Death::Process, None, true, None),
        died(N, L, Death::Process, None, false, Some(FaultId(0))),
        died(N2, L2, Death::Power, Some(LastStep(Step::OpenTemporaryRemoved, B2, MANY)), true, Some(FaultId(u32::MAX))),
        Event::World(World::PowerLost { node: N, kept: 1, lost: 2 }), Event::World(World::PowerLost { node: N2, kept: 1, lost: 2 }),
        Event::World(World::PowerLost { node: N, kept: 2, lost: 2 }), Event::World(World::PowerLost { node: N, kept: 1, lost: 1 }),
        Event::World(World::Panicked { node: N, life: L, message: "why" }), Event::World(World::Panicked { node: N2, life: L, message: "why" }), Event::World(World::Panicked { node: N, life: L2, message: "why" }), Event::World(World::Panicked { node: N, life: L, message: "else" }),
        Event::World(World::ReplayMissed { node: N }), Event::World(World::ReplayMissed { node: N2 }),
        Event::World(World::ClockSet { node: N, from: WallMs(9), to: WallMs(8) }), Event::World(World::ClockSet { node: N2, from: WallMs(9), to: WallMs(8) }),
        Event::World(World::ClockSet { node: N, from: WallMs(8), to: WallMs(8) }), Event::World(World::ClockSet { node: N, from: WallMs(9), to: WallMs(9) }),
        disk(N, L, 0, DiskOperation::Write, 512, None, false),
        disk(N2, L, 0, DiskOperation::Write, 512, None, false),
        disk(N, L2, 0, DiskOperation::Write, 512, None, false),
        disk(N, L, 1, DiskOperation::Write, 512, None, false),
        disk(N, L, 0, DiskOperation::Flush, 512, None, false),
        disk(N, L, 0, DiskOperation::Write, 0, None, false),
        disk(N, L, 0, DiskOperation::Write, 512, Some(DiskErrorKind::NotFound), false),
        disk(N, L, 0, DiskOperation::Write, 512, Some(DiskErrorKind::Io), false),
        disk(N, L, 0, DiskOperation::Write, 512, None, true),
        disk(N2, L2, u64::MAX, DiskOperation::CreateDirectory, u32::MAX, Some(DiskErrorKind::PermissionDenied), true),
        Event::World(World::FaultBegan { fault: FaultId(0) }), Event::World(World::FaultBegan { fault: FaultId(1) }),
        Event::World(World::FaultEnded { fault: FaultId(0) }), Event::World(World::FaultEnded { fault: FaultId(1) }),
        Event::World(World::Quiesced),
    ];
    all.extend(link_events());
    all.push(Event::World(World::Booted { node: N2, life: L2, wall: WallMs(u64::MAX) }));
    let tasks = [
        Task::Open, Task::Program { does: "sender", of: "control", peer: None }, Task::Program { does: "sender", of: "e2e", peer: None }, Task::Engine("commit-writer"), Task::Engine("commit"),
        Task::Program { does: "reader", of: "control", peer: Some(N) }, Task::Program { does: "reader", of: "control", peer: Some(N2) },
        Task::Program { does: "reader", of: "e2e", peer: Some(N) },
    ];
    all.extend(tasks.map(|task| Event::World(World::ThreadStarted { node: N, life: L, task })));
    all.extend([(N2, L), (N, L2)].map(|(node, life)| Event::World(World::ThreadStarted { node, life, task: Task::Open })));
    all
}

#[rustfmt::skip]
pub(super) fn ring() -> Vec<Event<'static>> {
    let routed = |message, node, next, hops, stale| Event::Seen(Observed::Routed { message, node, next, hops, stale });
    vec![
        Event::Seen(Observed::Joined { node: N }), Event::Seen(Observed::Joined { node: N2 }),
        Event::Seen(Observed::Left { node: N, life: L, hand_off: true }), Event::Seen(Observed::Left { node: N2, life: L, hand_off: true }),
        Event::Seen(Observed::Left { node: N, life: L2, hand_off: true }), Event::Seen(Observed::Left { node: N, life: L, hand_off: false }),
        routed(Some(message(4)), N, N2, 1, false), routed(None, N, N2, 1, false), routed(Some(message(4)), N2, N2, 1, false),
        routed(Some(message(4)), N, N, 1, false), routed(Some(message(4)), N, N2, 64, false), routed(Some(message(4)), N, N2, 1, true),
        Event::Seen(Observed::HandedOff { from: N, to: N2, mails: 0 }), Event::Seen(Observed::HandedOff { from: N2, to: N2, mails: 0 }),
        Event::Seen(Observed::HandedOff { from: N, to: N, mails: 0 }), Event::Seen(Observed::HandedOff { from: N, to: N2, mails: 3 }),
    ]
}
