//! Tests of which faults excuse which violations.

use super::*;
use crate::plan::Death;
use crate::protections::streams::invariants::available::{Available, CAPACITY, UNAVAILABLE};
use crate::protections::streams::invariants::fake::{
    COPY, Image, Ledger, receiver_record, reservation, sender_record, transaction,
};
use EffectCause::{Backup, FlippedBit, LyingFlush, Operator, PowerFailure};

/// The number of violations, and the deviations.
fn result(ledger: Ledger) -> (usize, Vec<&'static str>) {
    let (violations, deviations) = ledger.finish_with_deviations();
    (violations.len(), deviations.into_keys().collect())
}

fn window(origin: u16, slots: &[(u64, u8)]) -> Image {
    Image::Window(1, (origin, 3), slots.to_vec())
}

/// Node 3 has dispatched sequence 2 from node 1, and holds records of nodes 1 and 2.
fn after_first_dispatch() -> Ledger {
    let mut ledger = Ledger::over("streams/at-most-once", Ledger::plan());
    for origin in [1, 2] {
        ledger.view.certain(3, receiver_record(origin, 3), window(origin, &[(1, 1), (2, 2)]));
    }
    ledger.dispatched(3, &transaction(1, 3, 2, 2));
    ledger
}

fn dispatch_after_restart(ledger: &mut Ledger) {
    ledger.crashed(3, Death::Power);
    ledger.dispatched(3, &transaction(1, 3, 2, 2));
}

#[test]
fn a_second_dispatch_is_excused_only_if_the_first_was_in_a_lost_version() {
    let older = || window(1, &[(1, 1)]);
    for (cause, left, expected) in [
        (LyingFlush, older(), (0, vec![ROLLED_BACK])),
        (Backup, older(), (0, vec![TWO_ALLOCATORS])),
        (Operator, Image::Absent, (0, vec![CLEARED_RECEIVER])),
        (PowerFailure, older(), (1, vec![])),
        (LyingFlush, window(1, &[(2, 2)]), (1, vec![])),
        (LyingFlush, Image::Torn, (1, vec![])),
        (FlippedBit, Image::Torn, (1, vec![])),
    ] {
        let mut ledger = after_first_dispatch();
        ledger.apply_fault(3, receiver_record(1, 3), cause, left.clone());
        dispatch_after_restart(&mut ledger);
        assert_eq!(result(ledger), expected, "{cause:?} {left:?}");
    }
}

#[test]
fn the_loss_of_another_record_excuses_nothing() {
    let mut ledger = after_first_dispatch();
    ledger.apply_fault(3, receiver_record(1, 3), PowerFailure, Image::Absent);
    ledger.apply_fault(3, receiver_record(2, 3), LyingFlush, Image::Absent);
    dispatch_after_restart(&mut ledger);
    assert_eq!(result(ledger), (1, vec![]));
}

#[test]
fn a_loss_excuses_one_more_dispatch_and_only_after_a_restart() {
    let mut ledger = after_first_dispatch();
    ledger.apply_fault(3, receiver_record(1, 3), Operator, Image::Absent);
    ledger.dispatched(3, &transaction(1, 3, 2, 2));
    assert_eq!(result(ledger), (1, vec![]));

    let mut ledger = after_first_dispatch();
    ledger.apply_fault(3, receiver_record(1, 3), Operator, Image::Absent);
    dispatch_after_restart(&mut ledger);
    dispatch_after_restart(&mut ledger);
    assert_eq!(result(ledger), (1, vec![CLEARED_RECEIVER]));
}

#[test]
fn clearing_a_damaged_record_excuses_what_it_held_before_the_damage() {
    let mut ledger = after_first_dispatch();
    ledger.apply_fault(3, receiver_record(1, 3), FlippedBit, Image::Torn);
    ledger.restarted(3);
    ledger.apply_fault(3, receiver_record(1, 3), Operator, Image::Absent);
    dispatch_after_restart(&mut ledger);
    assert_eq!(result(ledger), (0, vec![CLEARED_RECEIVER]));
}

#[test]
fn an_excused_case_is_skipped_instead_of_checked() {
    let mut ledger = after_first_dispatch();
    ledger.apply_fault(3, receiver_record(1, 3), LyingFlush, Image::Absent);
    dispatch_after_restart(&mut ledger);
    let outcome = ledger.outcome();
    let count = |figure| outcome.counted(figure, "streams/at-most-once");
    assert_eq!((count(crate::cases::CHECKED), count(crate::cases::SKIPPED)), (1, 1));
}

#[test]
fn a_stream_may_be_unavailable_only_if_the_open_met_damage_to_its_record() {
    for (cause, restarts, origin, reason, expected) in [
        (Operator, true, 1, UNAVAILABLE, (0, vec![UNAVAILABLE_STREAM])),
        (FlippedBit, true, 1, UNAVAILABLE, (0, vec![DAMAGED_RECORD])),
        (PowerFailure, true, 1, UNAVAILABLE, (1, vec![])),
        (Operator, false, 1, UNAVAILABLE, (1, vec![])),
        (Operator, true, 2, UNAVAILABLE, (1, vec![])),
        (Operator, true, 1, CAPACITY, (1, vec![])),
    ] {
        let mut ledger = Ledger::over(Available::ID, Ledger::plan());
        ledger.view.certain(3, receiver_record(1, 3), window(1, &[(1, 1)]));
        ledger.restarted(3);
        ledger.apply_fault(3, receiver_record(1, 3), cause, Image::Torn);
        if restarts {
            ledger.restarted(3);
        }
        let sent = transaction(origin, 3, 2, 2);
        ledger.arrived(3, &sent, COPY);
        ledger.answered(3, &sent, COPY, Answer::Refused(reason));
        assert_eq!(result(ledger), expected, "{cause:?} {restarts} {origin} {reason}");
    }
}

#[test]
fn a_lost_lease_excuses_only_the_sequences_that_it_covered() {
    for (sequence, violations) in [(63, 0), (64, 1)] {
        let mut ledger = Ledger::over("streams/lease", Ledger::plan());
        ledger.view.certain(1, sender_record(1, 3), Image::Lease(1, (1, 3), 63));
        (0..=sequence).for_each(|first| ledger.engine(1, reservation(first, first, first.max(63), None)));
        ledger.apply_fault(1, sender_record(1, 3), Operator, Image::Absent);
        ledger.exposed(1, &transaction(1, 3, sequence, 4));
        assert_eq!(ledger.finish().len(), violations, "{sequence}");
    }
}

#[test]
fn a_removed_record_excuses_the_refusals_that_it_justified_until_the_restart() {
    for (sequence, restarts, violations) in [(7, false, 0), (7, true, 1), (8, false, 1)] {
        let mut ledger = Ledger::over("streams/refusal-true", Ledger::plan());
        ledger.view.certain(3, receiver_record(1, 3), window(1, &[(7, 7)]));
        ledger.apply_fault(3, receiver_record(1, 3), Operator, Image::Absent);
        if restarts {
            ledger.restarted(3);
        }
        ledger.admitted(3, &transaction(1, 3, sequence, 7), COPY, VerdictKind::Replay);
        assert_eq!(ledger.finish().len(), violations, "{sequence} {restarts}");
    }
}

#[test]
fn a_sequence_may_be_signed_again_only_after_its_lease_was_lost_and_the_sender_restarted() {
    for (cause, left, restarts, expected) in [
        (Operator, Image::Absent, true, (0, vec![CLEARED_SENDER])),
        (LyingFlush, Image::Lease(1, (1, 3), 63), true, (0, vec![ROLLED_BACK])),
        (LyingFlush, Image::Lease(1, (1, 3), 64), true, (1, vec![])),
        (PowerFailure, Image::Absent, true, (1, vec![])),
        (Operator, Image::Absent, false, (1, vec![])),
    ] {
        let mut ledger = Ledger::over("streams/one-digest", Ledger::plan());
        ledger.view.certain(1, sender_record(1, 3), Image::Lease(2, (1, 3), 127));
        ledger.exposed(1, &transaction(1, 3, 64, 1));
        ledger.apply_fault(1, sender_record(1, 3), cause, left.clone());
        if restarts {
            ledger.restarted(1);
        }
        ledger.exposed(1, &transaction(1, 3, 64, 2));
        assert_eq!(result(ledger), expected, "{cause:?} {left:?} {restarts}");
    }
}

#[test]
fn a_second_runtime_excuses_only_the_streams_in_which_it_has_signed() {
    for (signer, destination, expected) in
        [(2, 3, (0, vec![TWO_ALLOCATORS])), (2, 4, (1, vec![])), (1, 3, (1, vec![]))]
    {
        let mut ledger = Ledger::over("streams/one-digest", Ledger::plan());
        ledger.exposed(signer, &transaction(1, destination, 9, 9));
        ledger.exposed(1, &transaction(1, 3, 5, 1));
        ledger.exposed(1, &transaction(1, 3, 5, 2));
        assert_eq!(result(ledger), expected, "{signer} {destination}");
    }
}

#[test]
fn a_record_may_lack_what_an_unavoidable_fault_destroyed() {
    for (cause, violations) in [(LyingFlush, 0), (PowerFailure, 1)] {
        let mut ledger = Ledger::over("streams/old-or-new", Ledger::plan());
        ledger.view.certain(3, receiver_record(1, 3), window(1, &[(1, 1), (2, 2)]));
        ledger.admitted(3, &transaction(1, 3, 1, 1), COPY, VerdictKind::First);
        ledger.admitted(3, &transaction(1, 3, 2, 2), COPY, VerdictKind::Advance);
        ledger.apply_fault(3, receiver_record(1, 3), cause, window(1, &[(1, 1)]));
        ledger.crashed(3, Death::Power);
        assert_eq!(ledger.finish().len(), violations, "{cause:?}");
    }
}
