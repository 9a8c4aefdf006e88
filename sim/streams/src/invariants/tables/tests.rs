//! Tests of `streams/tables`.
//!
//! Each test scripts the reports of one node, `RECEIVER`. New streams arrive by the node's own signalling, so
//! `self_share` limits their number.

use super::*;
use crate::invariants::available::CAPACITY;
use crate::invariants::fake::*;
use groundhog_engine::streams::tables::counters::TableUse;

/// What the engine decides about a new stream.
#[derive(Clone, Copy)]
enum NewStream {
    Admitted,
    /// Refused because the node's own share, of this size, is full.
    RefusedAtShare(u32),
}

/// The `reported_streams` with which [`with_one_stream`] reports its usage correctly.
const CORRECT_USAGE: Option<u32> = Some(1);

const SHARE_OF_ONE: u32 = 1;
const SHARE_OF_TWO: u32 = 2;

/// The last sequence of a stream's first lease, which covers 64 sequences from 0.
const FIRST_LEASE_END: u64 = 63;

/// Reports that the node under test reserves sequence 0 in transition 0, and writes its lease in batch 1.
///
/// `RECEIVER` is the only node, so it makes the reservations too, although `Reservation` always names the
/// stream from `SENDER` to `RECEIVER`.
fn reserve_first_sequence(ledger: &mut Ledger) {
    let reservation =
        Reservation { transition: 0, sequence: 0, lease_end: FIRST_LEASE_END, written_in_batch: Some(1) };
    ledger.engine_reported(RECEIVER, reservation.report());
}

/// Reports a further reservation. The first lease already covers its sequence, so it writes nothing.
fn reserve_within_lease(ledger: &mut Ledger, transition: u64, sequence: u64) {
    let reservation =
        Reservation { transition, sequence, lease_end: FIRST_LEASE_END, written_in_batch: None };
    ledger.engine_reported(RECEIVER, reservation.report());
}

/// The receiver has opened an empty store, and retains nothing that is spent.
fn opened(self_share: u32) -> Ledger {
    let mut ledger = Ledger::configured(Tables::ID, |config| {
        config.retention_ms = 0;
        config.slots = Some(SlotLimits { self_share, ..config.slot_limits() })
    });
    ledger.opened_empty_store(RECEIVER, BatchNumber(1));
    ledger
}

/// Reports that a transaction arrives by the node's own signalling, when its clock shows `wall_ms`.
fn arrive(ledger: &mut Ledger, sent: &Transaction, wall_ms: u64) {
    ledger.arrived_through(RECEIVER, WallMs(wall_ms), sent, HONEST, Introducer::Own);
}

/// Reports the engine's decision about the transaction's stream, which is new.
fn decide(ledger: &mut Ledger, sent: &Transaction, outcome: NewStream) {
    let Transaction { stream, sequence, digest, .. } = *sent;
    let transition = TransitionNumber(0);
    let mut decision = Decision::Verdict { verdict: VerdictKind::First, sequence, digest };
    if let NewStream::RefusedAtShare(share) = outcome {
        let limit = CapacityLimit::SelfShare { share };
        ledger.engine_reported(
            RECEIVER,
            Report::Own(EngineEvent::LimitMet { transition, introducer: Introducer::Own, limit }),
        );
        decision = Decision::Refused { reason: CAPACITY };
    }
    let record = record_of(sent);
    let event = EngineEvent::Transition {
        transition,
        stream,
        table: Table::Receiver,
        record,
        staged: None,
        decision,
    };
    ledger.engine_reported(RECEIVER, Report::Own(event));
}

/// The receiver has admitted one short-lived stream, and reported that it has `reported_streams` streams.
/// With `None`, it has left out that report.
fn with_one_stream(self_share: u32, reported_streams: Option<u32>) -> Ledger {
    let mut ledger = opened(self_share);
    arrive(&mut ledger, &short_lived(SENDER, RECEIVER, 1), 0);
    decide(&mut ledger, &short_lived(SENDER, RECEIVER, 1), NewStream::Admitted);
    if let Some(streams) = reported_streams {
        let used = TableUse { streams, own: streams, ..TableUse::default() };
        ledger.engine_reported(RECEIVER, Report::Own(EngineEvent::TableUse { used }));
    }
    ledger
}

/// The number of violations after a stream of another sender is admitted or refused, as in [`decide`].
fn violations_after_second_stream(mut ledger: Ledger, outcome: NewStream) -> usize {
    arrive(&mut ledger, &short_lived(OTHER_SENDER, RECEIVER, 1), 0);
    decide(&mut ledger, &short_lived(OTHER_SENDER, RECEIVER, 1), outcome);
    ledger.finish().len()
}

#[test]
fn a_share_is_neither_exceeded_nor_enforced_early() {
    for (share, outcome, expected_violations) in [
        // The first stream fills the share, so the second must be refused.
        (SHARE_OF_ONE, NewStream::RefusedAtShare(SHARE_OF_ONE), 0),
        (SHARE_OF_ONE, NewStream::Admitted, 1),
        // The share has room, so the second stream must be admitted.
        (SHARE_OF_TWO, NewStream::RefusedAtShare(SHARE_OF_TWO), 1),
        (SHARE_OF_TWO, NewStream::Admitted, 0),
    ] {
        assert_eq!(
            violations_after_second_stream(with_one_stream(share, CORRECT_USAGE), outcome),
            expected_violations
        );
    }
}

#[test]
fn a_failed_batch_frees_its_share() {
    // The only stream of the share is rolled back, so a second one must be admitted.
    let share = SHARE_OF_ONE;
    for (outcome, expected_violations) in [(NewStream::Admitted, 0), (NewStream::RefusedAtShare(share), 1)] {
        let mut ledger = with_one_stream(share, CORRECT_USAGE);
        ledger.batch_failed(RECEIVER, BatchNumber(1), 1);
        assert_eq!(violations_after_second_stream(ledger, outcome), expected_violations);
    }
}

#[test]
fn wrong_or_unreported_usage_is_a_violation() {
    // The node has one stream, but reports two or nothing.
    for reported_streams in [Some(2), None] {
        assert_eq!(
            violations_after_second_stream(
                with_one_stream(SHARE_OF_TWO, reported_streams),
                NewStream::Admitted
            ),
            1
        );
    }
}

#[test]
fn a_stream_is_retired_in_the_first_millisecond_after_it_is_spent() {
    // Another stream arrives `late_ms` after the first one's spent time, and may make the engine retire it.
    for (late_ms, retires, expected_violations) in [(0, false, 0), (0, true, 1), (1, false, 1), (1, true, 0)]
    {
        let mut ledger = with_one_stream(SHARE_OF_TWO, CORRECT_USAGE);
        let other = transaction(OTHER_SENDER, RECEIVER, 0, 2);
        arrive(&mut ledger, &other, SHORT_LIVED_SPENT_MS + late_ms);
        if retires {
            ledger.stream_retired(RECEIVER, &short_lived(SENDER, RECEIVER, 1), BatchNumber(2));
        }
        decide(&mut ledger, &other, NewStream::Admitted);
        assert_eq!(ledger.finish().len(), expected_violations, "{late_ms} {retires}");
    }
}

#[test]
fn only_the_sequences_of_failed_reservations_are_reused() {
    for (next_sequence, expected_violations) in [(0, 1), (1, 0), (2, 1)] {
        let mut ledger = opened(SHARE_OF_ONE);
        reserve_first_sequence(&mut ledger);
        let transition = 1;
        let sequence = 1;
        reserve_within_lease(&mut ledger, transition, sequence);
        // Only the second reservation is rolled back, so the next sequence must be 1. Sequence 0 is still in
        // use, and sequence 2 would skip a number.
        let undone_transitions = 1;
        ledger.batch_failed(RECEIVER, BatchNumber(2), undone_transitions);
        reserve_within_lease(&mut ledger, transition + 1, next_sequence);
        assert_eq!(ledger.finish().len(), expected_violations, "{next_sequence}");
    }
}

#[test]
fn a_result_names_the_record_that_it_was_computed_from() {
    // The reservation is in the stream to `RECEIVER`, so naming any other record is a violation.
    let other_receiver = 2;
    for (named_record, expected_violations) in
        [(sender_record(SENDER, RECEIVER), 0), (sender_record(SENDER, other_receiver), 1)]
    {
        let mut ledger = opened(SHARE_OF_ONE);
        reserve_first_sequence(&mut ledger);
        let batch = 1;
        // The result of the reservation is released, and claims to depend on this record and batch.
        ledger.result_released(RECEIVER, 0, &[(named_record, batch)]);
        assert_eq!(ledger.finish().len(), expected_violations);
    }
}

#[test]
fn a_retirement_excuses_the_omission_of_its_own_record_only() {
    let retired = short_lived(SENDER, RECEIVER, 1);
    // This transition reads either the receiver record that is later retired, or an unrelated sender record.
    let transition = 1;
    for (reads_retired_record, expected_violations) in [(true, 0), (false, 1)] {
        let mut ledger = with_one_stream(SHARE_OF_TWO, CORRECT_USAGE);
        if reads_retired_record {
            arrive(&mut ledger, &retired, 0);
            let Transaction { stream, sequence, digest, .. } = retired;
            let replay = EngineEvent::Transition {
                transition: TransitionNumber(transition),
                stream,
                table: Table::Receiver,
                record: record_of(&retired),
                staged: None,
                decision: Decision::Verdict { verdict: VerdictKind::Replay, sequence, digest },
            };
            ledger.engine_reported(RECEIVER, Report::Own(replay));
        } else {
            let reservation = Reservation {
                transition,
                sequence: 0,
                lease_end: FIRST_LEASE_END,
                written_in_batch: Some(1),
            };
            ledger.engine_reported(RECEIVER, reservation.report());
        }
        let other = transaction(OTHER_SENDER, RECEIVER, 0, 2);
        arrive(&mut ledger, &other, SHORT_LIVED_SPENT_MS + 1);
        ledger.stream_retired(RECEIVER, &retired, BatchNumber(1));
        decide(&mut ledger, &other, NewStream::Admitted);
        ledger.result_released(RECEIVER, transition, &[]);
        let violations = ledger.finish();
        assert_eq!(violations.len(), expected_violations, "{violations:?}");
        assert!(violations.iter().all(|text| text.contains("without its dependency")), "{violations:?}");
    }
}

#[test]
fn an_open_must_restore_exactly_what_it_has_read() {
    let record = sender_record(RECEIVER, SENDER);
    let intact = || Image::Lease { generation: 1, ends: (RECEIVER, SENDER), lease_end: FIRST_LEASE_END };
    // The store has one file, whose content is `image`. The engine reports how many records it has
    // `restored`, and perhaps that this one is bad. `mistake` is part of the expected violation.
    for (image, restored, is_reported_bad, mistake) in [
        (intact(), 1, false, None),
        (Image::Torn, 0, true, None),
        (intact(), 0, false, Some("restored 0 records, but its store has 1 that it read intact")),
        (intact(), 0, true, Some("as bad, but it was read intact")),
        (Image::Torn, 0, false, Some("as bad, but it is incomplete")),
    ] {
        let mut ledger = Ledger::checking(Tables::ID, Ledger::plan());
        ledger.view.set_durable(RECEIVER, record, image);
        if is_reported_bad {
            ledger.engine_reported(
                RECEIVER,
                Report::Own(EngineEvent::Unrestorable { record, reason: "unreadable", spells: None }),
            );
        }
        let unrestorable = u32::from(is_reported_bad);
        ledger.commit_reported(
            RECEIVER,
            CommitEvent::Opened { restored, unrestorable, next_batch: BatchNumber(2) },
        );
        let descriptions = ledger.finish();
        assert_eq!(descriptions.len(), usize::from(mistake.is_some()), "{descriptions:?}");
        assert!(mistake.is_none_or(|mistake| descriptions[0].contains(mistake)), "{descriptions:?}");
    }
}

#[test]
fn any_call_may_expire_spent_mail_and_the_next_mail_must() {
    let mail = short_lived(SENDER, RECEIVER, 1);
    let Transaction { stream, sequence, digest, .. } = mail;
    let change = CustodyChange::Expired { spent: WallMs(SHORT_LIVED_SPENT_MS) };
    let expiry =
        EngineEvent::Custody { transition: TransitionNumber(1), stream, sequence, digest, change, held: 0 };
    // `late_ms` after the mail's spent time, a reservation may expire it, and then other mail arrives.
    for (late_ms, expires, expected_violations) in [(0, false, 0), (0, true, 1), (1, false, 1), (1, true, 0)]
    {
        let mut ledger = opened(SHARE_OF_ONE);
        ledger.arrived_through(RECEIVER, WallMs(0), &mail, HONEST, Introducer::Inbox);
        decide(&mut ledger, &mail, NewStream::Admitted);
        let used = TableUse { streams: 1, inbox: 1, custody: 1, ..TableUse::default() };
        ledger.engine_reported(RECEIVER, Report::Own(EngineEvent::TableUse { used }));
        let other = transaction(OTHER_SENDER, RECEIVER, 0, 2);
        let wall = WallMs(SHORT_LIVED_SPENT_MS + late_ms);
        ledger.arrived_through(RECEIVER, wall, &other, HONEST, Introducer::Inbox);
        if expires {
            ledger.engine_reported(RECEIVER, Report::Own(expiry));
        }
        reserve_first_sequence(&mut ledger);
        if late_ms > 0 {
            ledger.stream_retired(RECEIVER, &mail, BatchNumber(2));
        }
        decide(&mut ledger, &other, NewStream::Admitted);
        assert_eq!(ledger.finish().len(), expected_violations, "{late_ms} {expires}");
    }
}
