//! Tests of `streams/tables`.

use super::*;
use crate::protections::streams::Config;
use crate::protections::streams::invariants::available::CAPACITY;
use crate::protections::streams::invariants::fake::{
    HONEST, Image, Ledger, SHORT_LIVED_SPENT_MS, record_of, reservation, sender_record, short_lived,
    transaction,
};
use groundhog_engine::host::observe::TransitionNumber;
use groundhog_engine::streams::TableUse;
use groundhog_engine::streams::events::Decision;
use groundhog_engine::streams::slots::CapacityLimit;

/// Node 3 has opened an empty store.
fn opened(self_share: u32) -> Ledger {
    let mut plan = Ledger::plan();
    plan.config
        .change(|config: &mut Config| config.slots = Some(SlotLimits { self_share, ..config.slot_limits() }));
    let mut ledger = Ledger::checking(Tables::ID, plan);
    ledger.engine(
        3,
        Report::Commit(CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch: BatchNumber(1) }),
    );
    ledger
}

fn arrive(ledger: &mut Ledger, sent: &Transaction, wall_ms: u64) {
    ledger.introduced(3, WallMs(wall_ms), sent, (HONEST, Introducer::Own));
}

/// Starts the transaction's stream, or refuses it at the given share.
fn decide(ledger: &mut Ledger, sent: &Transaction, full_share: Option<u32>) {
    let Transaction { stream, sequence, digest, .. } = *sent;
    let transition = TransitionNumber(0);
    let mut decision = Decision::Verdict { verdict: VerdictKind::First, sequence, digest };
    if let Some(share) = full_share {
        let limit = CapacityLimit::SelfShare { share };
        ledger
            .engine(3, Report::Own(EngineEvent::LimitMet { transition, introducer: Introducer::Own, limit }));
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
    ledger.engine(3, Report::Own(event));
}

/// Node 3 has admitted one short-lived stream, and reported that it has `reported` streams.
fn with_one_stream(self_share: u32, reported: Option<u32>) -> Ledger {
    let mut ledger = opened(self_share);
    arrive(&mut ledger, &short_lived(1, 3, 1), 0);
    decide(&mut ledger, &short_lived(1, 3, 1), None);
    if let Some(streams) = reported {
        let used = TableUse { streams, own: streams, ..TableUse::default() };
        ledger.engine(3, Report::Own(EngineEvent::TableUse { used }));
    }
    ledger
}

fn violations_after_second_stream(mut ledger: Ledger, full_share: Option<u32>) -> usize {
    arrive(&mut ledger, &short_lived(2, 3, 1), 0);
    decide(&mut ledger, &short_lived(2, 3, 1), full_share);
    ledger.finish().len()
}

#[test]
fn a_share_is_neither_exceeded_nor_enforced_early() {
    for (share, refusal, violations) in [(1, Some(1), 0), (1, None, 1), (2, Some(2), 1), (2, None, 0)] {
        assert_eq!(violations_after_second_stream(with_one_stream(share, Some(1)), refusal), violations);
    }
}

#[test]
fn a_failed_batch_frees_its_share() {
    for (refusal, violations) in [(None, 0), (Some(1), 1)] {
        let mut ledger = with_one_stream(1, Some(1));
        ledger.failed(3, 1, 1);
        assert_eq!(violations_after_second_stream(ledger, refusal), violations);
    }
}

#[test]
fn wrong_or_unreported_usage_is_a_violation() {
    for reported in [Some(2), None] {
        assert_eq!(violations_after_second_stream(with_one_stream(2, reported), None), 1);
    }
}

#[test]
fn a_stream_is_retired_in_the_first_millisecond_after_it_is_spent() {
    for (late_ms, retires, violations) in [(0, false, 0), (0, true, 1), (1, false, 1), (1, true, 0)] {
        let mut ledger = with_one_stream(2, Some(1));
        let other = transaction(2, 3, 0, 2);
        arrive(&mut ledger, &other, SHORT_LIVED_SPENT_MS + late_ms);
        if retires {
            ledger.retired(3, &short_lived(1, 3, 1), 2);
        }
        decide(&mut ledger, &other, None);
        assert_eq!(ledger.finish().len(), violations, "{late_ms} {retires}");
    }
}

#[test]
fn only_the_sequences_of_failed_reservations_are_reused() {
    for (next, violations) in [(0, 1), (1, 0), (2, 1)] {
        let mut ledger = opened(1);
        ledger.engine(3, reservation(0, 0, 63, Some(1)));
        ledger.engine(3, reservation(1, 1, 63, None));
        ledger.failed(3, 2, 1);
        ledger.engine(3, reservation(2, next, 63, None));
        assert_eq!(ledger.finish().len(), violations, "{next}");
    }
}

#[test]
fn a_result_names_the_record_that_it_was_computed_from() {
    for (named, violations) in [(sender_record(1, 3), 0), (sender_record(1, 2), 1)] {
        let mut ledger = opened(1);
        ledger.engine(3, reservation(0, 0, 63, Some(1)));
        ledger.released(3, 0, &[(named, 1)]);
        assert_eq!(ledger.finish().len(), violations);
    }
}

#[test]
fn an_open_must_restore_exactly_what_it_has_read() {
    let record = sender_record(3, 1);
    let intact = || Image::Lease(1, (3, 1), 63);
    for (image, restored, is_reported_bad, mistake) in [
        (intact(), 1, false, None),
        (Image::Torn, 0, true, None),
        (intact(), 0, false, Some("restored 0 records, but its store has 1 that it read intact")),
        (intact(), 0, true, Some("as bad, but it was read intact")),
        (Image::Torn, 0, false, Some("as bad, but it is incomplete")),
    ] {
        let mut ledger = Ledger::checking(Tables::ID, Ledger::plan());
        ledger.view.set_durable(3, record, image);
        if is_reported_bad {
            ledger.engine(
                3,
                Report::Own(EngineEvent::Unrestorable { record, reason: "unreadable", spells: None }),
            );
        }
        let unrestorable = u32::from(is_reported_bad);
        ledger.engine(
            3,
            Report::Commit(CommitEvent::Opened { restored, unrestorable, next_batch: BatchNumber(2) }),
        );
        let saw = ledger.finish();
        assert_eq!(saw.len(), usize::from(mistake.is_some()), "{saw:?}");
        assert!(mistake.is_none_or(|mistake| saw[0].contains(mistake)), "{saw:?}");
    }
}
