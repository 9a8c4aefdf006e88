//! Sample events that engines report.
//!
//! Each group varies one field at a time, so that an encoding that omits a field makes two samples equal. The
//! values have no other meaning. A test fixes the fingerprint of all samples, so their order matters.
//!
//! Each `OTHER_X` is a second value for `X`. The streams of `OTHER_TRANSACTIONS[0]` and `[1]` differ from
//! `STREAM` in their network and their origin.

use super::*;
use groundhog_engine::host::observe::commit::CommitEvent;

const TRANSITION: TransitionNumber = TransitionNumber(2);
const OTHER_TRANSITION: TransitionNumber = TransitionNumber(3);

pub(super) fn engine_reports() -> Vec<Report<'static>> {
    let mut all = table_use();
    all.extend(store_opens());
    all.extend(decisions());
    all.extend(group_commit());
    all.extend(retirements());
    all.extend(capacity_limits());
    all.extend(link_local_decisions());
    all.extend(quota_charges());
    all.extend(damaged_stores());
    all.extend(custody_changes());
    all
}

/// The number of streams in each part of the table: `fullest_slot` counts those of the slot with the most,
/// and `own` those of the node's own signalling.
fn table_use() -> Vec<Report<'static>> {
    let used = |used| Report::Own(EngineEvent::TableUse { used });
    let empty = TableUse::default();
    vec![
        used(empty),
        used(TableUse { streams: 1, ..empty }),
        used(TableUse { fullest_slot: 1, ..empty }),
        used(TableUse { pool: 1, ..empty }),
        used(TableUse { inbox: 1, ..empty }),
        used(TableUse { own: u32::MAX, ..empty }),
        used(TableUse { custody: 1, ..empty }),
    ]
}

/// A store opens, with its numbers of restored and unrestorable records.
fn store_opens() -> Vec<Report<'static>> {
    let opened = |restored, unrestorable, batch| {
        Report::Commit(CommitEvent::Opened { restored, unrestorable, next_batch: BatchNumber(batch) })
    };
    vec![
        opened(1, 2, 3),
        opened(2, 2, 3),
        opened(1, 1, 3),
        opened(1, 2, 2),
        opened(u32::MAX, u32::MAX, u64::MAX),
    ]
}

fn verdict(verdict: VerdictKind, sequence: u64, digest_byte: u8) -> Decision {
    Decision::Verdict { verdict, sequence: Sequence(sequence), digest: [digest_byte; 32] }
}

fn received(decision: Decision, staged: Option<BatchNumber>) -> Report<'static> {
    let (transition, stream, table, record) = (TRANSITION, STREAM, Table::Receiver, RECORD);
    Report::Own(EngineEvent::Transition { transition, stream, table, record, decision, staged })
}

/// Admissions, refusals and reservations of sequence numbers.
fn decisions() -> Vec<Report<'static>> {
    let advance = verdict(VerdictKind::Advance, 41, 9);
    let transition = |transition, stream, table, record, decision, staged| {
        Report::Own(EngineEvent::Transition { transition, stream, table, record, decision, staged })
    };
    let reserved = |first, last, lease| {
        let decision =
            Decision::Reserved { first: Sequence(first), last: Sequence(last), lease: Sequence(lease) };
        transition(TRANSITION, STREAM, Table::Sender, RECORD, decision, None)
    };
    vec![
        transition(TRANSITION, STREAM, Table::Receiver, RECORD, advance, Some(BATCH)),
        transition(TransitionNumber(u64::MAX), STREAM, Table::Receiver, RECORD, advance, Some(BATCH)),
        transition(TRANSITION, OTHER_TRANSACTIONS[0].stream, Table::Receiver, RECORD, advance, Some(BATCH)),
        transition(TRANSITION, OTHER_TRANSACTIONS[1].stream, Table::Receiver, RECORD, advance, Some(BATCH)),
        transition(TRANSITION, STREAM, Table::Sender, RECORD, advance, Some(BATCH)),
        transition(TRANSITION, STREAM, Table::Receiver, OTHER_RECORD, advance, Some(BATCH)),
        transition(TRANSITION, STREAM, Table::Receiver, RECORD, advance, None),
        transition(TRANSITION, STREAM, Table::Receiver, RECORD, advance, Some(BatchNumber(0))),
        received(Decision::Refused { reason: "stream-capacity-exceeded" }, None),
        received(Decision::Refused { reason: "relay-custody-full" }, None),
        received(verdict(VerdictKind::Late, 41, 9), Some(BATCH)),
        received(verdict(VerdictKind::Advance, 40, 9), Some(BATCH)),
        received(verdict(VerdictKind::Advance, 41, 8), Some(BATCH)),
        reserved(1, 2, 64),
        reserved(0, 2, 64),
        reserved(1, 1, 64),
        reserved(1, 2, 65),
        reserved(u64::MAX, u64::MAX, u64::MAX),
    ]
}

/// The steps of a batch, and the release of its callers.
///
/// - `depends` lists the records that a result waited for, each with the batch that wrote it.
/// - `records` lists what a batch writes, each with its length in bytes, or `None` for a removal.
/// - `Roles` counts the sender records (`leases`) and the receiver records (`windows`) that a step touches.
fn group_commit() -> Vec<Report<'static>> {
    let released = |transition, depends| Report::Commit(CommitEvent::Released { transition, depends });
    let closed = |batch, records, transitions| {
        Report::Commit(CommitEvent::BatchClosed { batch, records, transitions })
    };
    let step = |step, batch, roles| Report::Commit(CommitEvent::Step { step, batch, roles });
    vec![
        released(TRANSITION, &[]),
        released(OTHER_TRANSITION, &[]),
        released(TRANSITION, &[(RECORD, BATCH)]),
        released(TRANSITION, &[(OTHER_RECORD, BATCH)]),
        released(TRANSITION, &[(RECORD, OTHER_BATCH)]),
        released(TRANSITION, &[(RECORD, BATCH), (OTHER_RECORD, BATCH), (RECORD, OTHER_BATCH)]),
        closed(BATCH, &[], 1),
        closed(OTHER_BATCH, &[], 1),
        closed(BATCH, &[], 2),
        closed(BATCH, &[(RECORD, None)], 1),
        closed(BATCH, &[(RECORD, Some(0))], 1),
        closed(BATCH, &[(OTHER_RECORD, None)], 1),
        closed(OTHER_BATCH, &[(RECORD, Some(u32::MAX)), (OTHER_RECORD, None)], u32::MAX),
        step(Step::Renamed, BATCH, ONE_LEASE),
        step(Step::Marked, BATCH, ONE_LEASE),
        step(Step::Renamed, OTHER_BATCH, ONE_LEASE),
        step(Step::Renamed, BATCH, Roles { leases: 0, windows: 1 }),
        step(Step::OpenDirectoryFlushed, OTHER_BATCH, MAX_ROLES),
        Report::Commit(CommitEvent::BatchDurable { batch: BATCH }),
        Report::Commit(CommitEvent::BatchDurable { batch: OTHER_BATCH }),
        Report::Commit(CommitEvent::BatchFailed { batch: BATCH, undone: 1, state_digest: [0; 32] }),
        Report::Commit(CommitEvent::BatchFailed { batch: OTHER_BATCH, undone: 1, state_digest: [0; 32] }),
        Report::Commit(CommitEvent::BatchFailed { batch: BATCH, undone: u32::MAX, state_digest: [0; 32] }),
        Report::Commit(CommitEvent::BatchFailed { batch: BATCH, undone: 1, state_digest: [1; 32] }),
        Report::Commit(CommitEvent::CallerGone { transition: TRANSITION }),
        Report::Commit(CommitEvent::CallerGone { transition: OTHER_TRANSITION }),
    ]
}

/// A spent stream is removed.
fn retirements() -> Vec<Report<'static>> {
    let retired = |transition, stream, record, introducer, spent_ms, staged| {
        let spent = WallMs(spent_ms);
        Report::Own(EngineEvent::Retired { transition, stream, record, introducer, spent, staged })
    };
    vec![
        retired(TRANSITION, STREAM, RECORD, Introducer::Inbox, 7, BATCH),
        retired(OTHER_TRANSITION, STREAM, RECORD, Introducer::Inbox, 7, BATCH),
        retired(TRANSITION, OTHER_TRANSACTIONS[0].stream, RECORD, Introducer::Inbox, 7, BATCH),
        retired(TRANSITION, STREAM, OTHER_RECORD, Introducer::Inbox, 7, BATCH),
        retired(TRANSITION, STREAM, RECORD, Introducer::Own, 7, BATCH),
        retired(TRANSITION, STREAM, RECORD, SLOTS[0], 7, BATCH),
        retired(TRANSITION, STREAM, RECORD, SLOTS[1], u64::MAX, OTHER_BATCH),
        retired(TRANSITION, STREAM, RECORD, Introducer::Inbox, 8, BATCH),
        retired(TRANSITION, STREAM, RECORD, Introducer::Inbox, 7, OTHER_BATCH),
    ]
}

/// A new stream is refused at a limit. A `claim` is the part of the pool that one slot may use.
fn capacity_limits() -> Vec<Report<'static>> {
    let limit_met =
        |transition, introducer, limit| Report::Own(EngineEvent::LimitMet { transition, introducer, limit });
    vec![
        limit_met(TRANSITION, Introducer::Inbox, CapacityLimit::Inbox { share: 768 }),
        limit_met(OTHER_TRANSITION, Introducer::Inbox, CapacityLimit::Inbox { share: 768 }),
        limit_met(TRANSITION, Introducer::Own, CapacityLimit::Inbox { share: 768 }),
        limit_met(TRANSITION, Introducer::Inbox, CapacityLimit::Inbox { share: 767 }),
        limit_met(TRANSITION, Introducer::Inbox, CapacityLimit::SelfShare { share: 768 }),
        limit_met(TRANSITION, Introducer::Inbox, CapacityLimit::Pool { pool: 768 }),
        limit_met(TRANSITION, Introducer::Inbox, CapacityLimit::Floor { floor: 768 }),
        limit_met(TRANSITION, Introducer::Inbox, CapacityLimit::Table { capacity: usize::MAX }),
        limit_met(TRANSITION, Introducer::Inbox, CapacityLimit::Claim { claim: u32::MAX, over_floor: 1 }),
        limit_met(
            TRANSITION,
            Introducer::Inbox,
            CapacityLimit::Claim { claim: u32::MAX, over_floor: u32::MAX },
        ),
    ]
}

/// The decisions of a connection's in-memory window.
fn link_local_decisions() -> Vec<Report<'static>> {
    let advance = verdict(VerdictKind::Advance, 41, 9);
    let link_local =
        |transition, stream, decision| Report::Own(EngineEvent::LinkLocal { transition, stream, decision });
    vec![
        link_local(TRANSITION, STREAM, advance),
        link_local(OTHER_TRANSITION, STREAM, advance),
        link_local(TRANSITION, OTHER_TRANSACTIONS[0].stream, advance),
        link_local(TRANSITION, STREAM, Decision::Refused { reason: "byte-rate-exhausted" }),
        link_local(TRANSITION, STREAM, verdict(VerdictKind::Replay, 41, 9)),
    ]
}

/// A message is charged to its origin's quota.
fn quota_charges() -> Vec<Report<'static>> {
    let charge = |transition, stream, at_ns, data_bytes, limit, refused| {
        let charge = QuotaCharge { at: MonotonicNs(at_ns), data_bytes, limit, refused };
        Report::Own(EngineEvent::Quota { transition, stream, charge })
    };
    vec![
        charge(TRANSITION, STREAM, 5, 64, MessageLimit::Enforced, None),
        charge(OTHER_TRANSITION, STREAM, 5, 64, MessageLimit::Enforced, None),
        charge(TRANSITION, OTHER_TRANSACTIONS[0].stream, 5, 64, MessageLimit::Enforced, None),
        charge(TRANSITION, STREAM, 6, 64, MessageLimit::Enforced, None),
        charge(TRANSITION, STREAM, 5, 65, MessageLimit::Enforced, None),
        charge(TRANSITION, STREAM, 5, 64, MessageLimit::Delegated, None),
        charge(TRANSITION, STREAM, 5, 64, MessageLimit::Enforced, Some("message-rate-exhausted")),
        charge(TRANSITION, STREAM, u64::MAX, u64::MAX, MessageLimit::Enforced, Some("byte-rate-exhausted")),
    ]
}

/// Records and stores that cannot be loaded, and the refusals that follow.
fn damaged_stores() -> Vec<Report<'static>> {
    let unrestorable_record = |record, reason, stream_in_file| {
        Report::Own(EngineEvent::Unrestorable { record, reason, spells: stream_in_file })
    };
    let unavailable = |transition, record, refusals_so_far| {
        Report::Own(EngineEvent::UnavailableRefused { transition, record, refused: refusals_so_far })
    };
    vec![
        unrestorable_record(RECORD, "missing", None),
        unrestorable_record(OTHER_RECORD, "missing", None),
        unrestorable_record(RECORD, "misfiled", None),
        unrestorable_record(RECORD, "misfiled", Some((Table::Receiver, STREAM))),
        unrestorable_record(RECORD, "misfiled", Some((Table::Sender, STREAM))),
        unrestorable_record(RECORD, "misfiled", Some((Table::Receiver, OTHER_TRANSACTIONS[0].stream))),
        Report::Commit(CommitEvent::LoadFailed { reason: "disk" }),
        Report::Commit(CommitEvent::LoadFailed { reason: "root-missing" }),
        unavailable(TRANSITION, RECORD, 1),
        unavailable(OTHER_TRANSITION, RECORD, 1),
        unavailable(TRANSITION, OTHER_RECORD, 1),
        unavailable(TRANSITION, RECORD, u64::MAX),
    ]
}

/// Mail enters or leaves custody, and custody stalls.
fn custody_changes() -> Vec<Report<'static>> {
    let taken = |sequence, digest_byte| {
        received(Decision::Taken { sequence: Sequence(sequence), digest: [digest_byte; 32] }, Some(BATCH))
    };
    let custody = |transition, stream, sequence, digest_byte, change, held| {
        let sequence = Sequence(sequence);
        let digest = [digest_byte; 32];
        Report::Own(EngineEvent::Custody { transition, stream, sequence, digest, change, held })
    };
    let stall = |transition, stall, held| Report::Own(EngineEvent::CustodyStall { transition, stall, held });
    vec![
        taken(41, 9),
        taken(40, 9),
        taken(41, 8),
        custody(TRANSITION, STREAM, 41, 9, CustodyChange::Taken, 5),
        custody(OTHER_TRANSITION, STREAM, 41, 9, CustodyChange::Taken, 5),
        custody(TRANSITION, OTHER_TRANSACTIONS[0].stream, 41, 9, CustodyChange::Taken, 5),
        custody(TRANSITION, STREAM, 40, 9, CustodyChange::Taken, 5),
        custody(TRANSITION, STREAM, 41, 8, CustodyChange::Taken, 5),
        custody(TRANSITION, STREAM, 41, 9, CustodyChange::Taken, 6),
        custody(TRANSITION, STREAM, 41, 9, CustodyChange::Redelivered, 5),
        custody(TRANSITION, STREAM, 41, 9, CustodyChange::Dropped, 5),
        custody(TRANSITION, STREAM, 41, 9, CustodyChange::TakenIn { spent: WallMs(7) }, 5),
        custody(TRANSITION, STREAM, 41, 9, CustodyChange::TakenIn { spent: WallMs(8) }, 5),
        custody(TRANSITION, STREAM, 41, 9, CustodyChange::Expired { spent: WallMs(7) }, 5),
        stall(TRANSITION, CustodyStall::Full { until: WallMs(7) }, 64),
        stall(OTHER_TRANSITION, CustodyStall::Full { until: WallMs(7) }, 64),
        stall(TRANSITION, CustodyStall::Full { until: WallMs(8) }, 64),
        stall(TRANSITION, CustodyStall::Full { until: WallMs(7) }, 65),
        stall(TRANSITION, CustodyStall::Refused { until: WallMs(7) }, 64),
        stall(TRANSITION, CustodyStall::Over, 64),
    ]
}
