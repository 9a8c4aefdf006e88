//! Tests of which faults excuse which violations.
//!
//! Each test feeds a scripted history to one invariant. An excused violation is counted as a tolerated
//! deviation instead, such as `TWO_ALLOCATORS` for a restored backup or a second running copy of the sender.
//! A transaction is *exposed* once it has been signed and has left its sender.
//!
//! `apply_fault` replaces a record with an `Image`, where `Torn` means damaged. A correct engine survives a
//! `PowerFailure`, so that cause excuses nothing. The other causes are *unavoidable*: even a correct engine
//! loses data to them. An expected pair is the result of `violations_and_deviations`.

use super::*;
use crate::plan::Death;
use crate::protections::streams::invariants::available::{Available, CAPACITY, UNAVAILABLE};
use crate::protections::streams::invariants::fake::{
    Image, Ledger, OTHER_SENDER, RECEIVER, RETRANSMITTED, Reservation, SENDER, receiver_record,
    sender_record, transaction,
};
use EffectCause::{Backup, FlippedBit, LyingFlush, Operator, PowerFailure};

const OTHER_RECEIVER: u16 = 4;

/// Tags for two different transactions with the same sequence.
const DIGEST: u8 = 1;
const OTHER_DIGEST: u8 = 2;

/// The number of violations, and the ids of the deviations.
fn violations_and_deviations(ledger: Ledger) -> (usize, Vec<&'static str>) {
    let (violations, deviations) = ledger.finish_with_deviations();
    (violations.len(), deviations.into_keys().collect())
}

/// The receiver's record after it has admitted `sequences` from `origin`, each as built by [`original`].
fn window(origin: u16, sequences: &[u8]) -> Image {
    let generation = 1;
    let entries = sequences.iter().map(|&sequence| (u64::from(sequence), sequence)).collect();
    Image::Window { generation, ends: (origin, RECEIVER), sequences_and_tags: entries }
}

/// The sender's record of a lease that covers the sequences up to `end`. `generation` is the number of the
/// batch that wrote it.
fn lease(generation: u64, end: u64) -> Image {
    Image::Lease { generation, ends: (SENDER, RECEIVER), lease_end: end }
}

/// A transaction to the receiver whose digest tag is its sequence.
fn original(origin: u16, sequence: u8) -> Transaction {
    transaction(origin, RECEIVER, u64::from(sequence), sequence)
}

/// A transaction from the sender to the receiver. Different tags give different digests.
fn with_digest(sequence: u64, digest_tag: u8) -> Transaction {
    transaction(SENDER, RECEIVER, sequence, digest_tag)
}

/// The receiver has dispatched sequence 2 from the sender, and has durable records of both senders.
fn after_first_dispatch() -> Ledger {
    let mut ledger = Ledger::checking("streams/at-most-once", Ledger::plan());
    for origin in [SENDER, OTHER_SENDER] {
        ledger.view.set_durable(RECEIVER, receiver_record(origin, RECEIVER), window(origin, &[1, 2]));
    }
    ledger.dispatched(RECEIVER, &original(SENDER, 2));
    ledger
}

/// The receiver loses power, restarts, and dispatches sequence 2 from the sender again.
fn dispatch_after_restart(ledger: &mut Ledger) {
    ledger.crashed(RECEIVER, Death::Power);
    ledger.dispatched(RECEIVER, &original(SENDER, 2));
}

#[test]
fn a_second_dispatch_is_excused_only_if_the_first_was_in_a_lost_version() {
    let older = || window(SENDER, &[1]);
    for (cause, after_fault, expected) in [
        (LyingFlush, older(), (0, vec![ROLLED_BACK])),
        (Backup, older(), (0, vec![TWO_ALLOCATORS])),
        (Operator, Image::Absent, (0, vec![CLEARED_RECEIVER])),
        (PowerFailure, older(), (1, vec![])),
        // The remaining version still refuses sequence 2, or is damaged and must block the stream.
        (LyingFlush, window(SENDER, &[2]), (1, vec![])),
        (LyingFlush, Image::Torn, (1, vec![])),
        (FlippedBit, Image::Torn, (1, vec![])),
    ] {
        let mut ledger = after_first_dispatch();
        ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), cause, after_fault.clone());
        dispatch_after_restart(&mut ledger);
        assert_eq!(violations_and_deviations(ledger), expected, "{cause:?} {after_fault:?}");
    }
}

#[test]
fn the_loss_of_another_record_excuses_nothing() {
    let mut ledger = after_first_dispatch();
    ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), PowerFailure, Image::Absent);
    ledger.apply_fault(RECEIVER, receiver_record(OTHER_SENDER, RECEIVER), LyingFlush, Image::Absent);
    dispatch_after_restart(&mut ledger);
    assert_eq!(violations_and_deviations(ledger), (1, vec![]));
}

#[test]
fn a_loss_excuses_one_more_dispatch_and_only_after_a_restart() {
    // Without a restart, the node still has the window in memory.
    let mut ledger = after_first_dispatch();
    ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), Operator, Image::Absent);
    ledger.dispatched(RECEIVER, &original(SENDER, 2));
    assert_eq!(violations_and_deviations(ledger), (1, vec![]));

    let mut ledger = after_first_dispatch();
    ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), Operator, Image::Absent);
    // The first of these is excused, and the second is not.
    dispatch_after_restart(&mut ledger);
    dispatch_after_restart(&mut ledger);
    assert_eq!(violations_and_deviations(ledger), (1, vec![CLEARED_RECEIVER]));
}

#[test]
fn clearing_a_damaged_record_excuses_what_it_held_before_the_damage() {
    let mut ledger = after_first_dispatch();
    ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), FlippedBit, Image::Torn);
    ledger.restarted(RECEIVER);
    ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), Operator, Image::Absent);
    dispatch_after_restart(&mut ledger);
    assert_eq!(violations_and_deviations(ledger), (0, vec![CLEARED_RECEIVER]));
}

#[test]
fn an_excused_case_is_skipped_instead_of_checked() {
    let mut ledger = after_first_dispatch();
    ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), LyingFlush, Image::Absent);
    dispatch_after_restart(&mut ledger);
    let outcome = ledger.outcome();
    let count = |figure| outcome.counted(figure, "streams/at-most-once");
    // The first dispatch is checked, and the excused one is skipped.
    assert_eq!((count(crate::cases::CHECKED), count(crate::cases::SKIPPED)), (1, 1));
}

#[test]
fn a_stream_may_be_unavailable_only_if_its_record_was_damaged_before_the_restart() {
    // The fault always damages the record of `SENDER`. A transaction from `origin` is then refused for
    // `reason`.
    for (cause, restarts, origin, reason, expected) in [
        (Operator, true, SENDER, UNAVAILABLE, (0, vec![UNAVAILABLE_STREAM])),
        (FlippedBit, true, SENDER, UNAVAILABLE, (0, vec![DAMAGED_RECORD])),
        (PowerFailure, true, SENDER, UNAVAILABLE, (1, vec![])),
        (Operator, false, SENDER, UNAVAILABLE, (1, vec![])),
        (Operator, true, OTHER_SENDER, UNAVAILABLE, (1, vec![])),
        (Operator, true, SENDER, CAPACITY, (1, vec![])),
    ] {
        let mut ledger = Ledger::checking(Available::ID, Ledger::plan());
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), window(SENDER, &[1]));
        ledger.restarted(RECEIVER);
        ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), cause, Image::Torn);
        if restarts {
            ledger.restarted(RECEIVER);
        }
        let sent = original(origin, 2);
        ledger.arrived(RECEIVER, &sent, RETRANSMITTED);
        ledger.answered(RECEIVER, &sent, RETRANSMITTED, Answer::Refused(reason));
        assert_eq!(violations_and_deviations(ledger), expected, "{cause:?} {restarts} {origin} {reason}");
    }
}

#[test]
fn a_lost_lease_excuses_only_the_sequences_that_it_covered() {
    // The lost lease covered the sequences up to 63.
    for (sequence, expected_violations) in [(63, 0), (64, 1)] {
        let mut ledger = Ledger::checking("streams/lease", Ledger::plan());
        ledger.view.set_durable(SENDER, sender_record(SENDER, RECEIVER), lease(1, 63));
        // The engine reserves every sequence up to `sequence`, and writes no new lease.
        for reserved in 0..=sequence {
            ledger.engine_reported(
                SENDER,
                Reservation {
                    transition: reserved,
                    sequence: reserved,
                    lease_end: reserved.max(63),
                    written_in_batch: None,
                }
                .report(),
            );
        }
        ledger.apply_fault(SENDER, sender_record(SENDER, RECEIVER), Operator, Image::Absent);
        let any_digest_tag = 4;
        ledger.exposed(SENDER, &with_digest(sequence, any_digest_tag));
        assert_eq!(ledger.finish().len(), expected_violations, "{sequence}");
    }
}

#[test]
fn a_removed_record_excuses_the_refusals_that_it_justified_until_the_restart() {
    // The removed record held only sequence 7, with the digest tag 7.
    for (sequence, restarts, expected_violations) in [(7, false, 0), (7, true, 1), (8, false, 1)] {
        let mut ledger = Ledger::checking("streams/refusal-true", Ledger::plan());
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), window(SENDER, &[7]));
        ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), Operator, Image::Absent);
        if restarts {
            ledger.restarted(RECEIVER);
        }
        ledger.arrived_and_judged(RECEIVER, &with_digest(sequence, 7), RETRANSMITTED, VerdictKind::Replay);
        assert_eq!(ledger.finish().len(), expected_violations, "{sequence} {restarts}");
    }
}

#[test]
fn a_sequence_may_be_signed_again_only_after_its_lease_was_lost_and_the_sender_restarted() {
    // Sequence 64 is signed twice. A lease that still covers it leaves no excuse.
    for (cause, after_fault, restarts, expected) in [
        (Operator, Image::Absent, true, (0, vec![CLEARED_SENDER])),
        (LyingFlush, lease(1, 63), true, (0, vec![ROLLED_BACK])),
        (LyingFlush, lease(1, 64), true, (1, vec![])),
        (PowerFailure, Image::Absent, true, (1, vec![])),
        (Operator, Image::Absent, false, (1, vec![])),
    ] {
        let mut ledger = Ledger::checking("streams/one-digest", Ledger::plan());
        ledger.view.set_durable(SENDER, sender_record(SENDER, RECEIVER), lease(2, 127));
        ledger.exposed(SENDER, &with_digest(64, DIGEST));
        ledger.apply_fault(SENDER, sender_record(SENDER, RECEIVER), cause, after_fault.clone());
        if restarts {
            ledger.restarted(SENDER);
        }
        ledger.exposed(SENDER, &with_digest(64, OTHER_DIGEST));
        assert_eq!(violations_and_deviations(ledger), expected, "{cause:?} {after_fault:?} {restarts}");
    }
}

#[test]
fn a_second_runtime_excuses_only_the_streams_in_which_it_has_signed() {
    for (signer, destination, expected) in [
        (OTHER_SENDER, RECEIVER, (0, vec![TWO_ALLOCATORS])),
        (OTHER_SENDER, OTHER_RECEIVER, (1, vec![])),
        (SENDER, RECEIVER, (1, vec![])),
    ] {
        let mut ledger = Ledger::checking("streams/one-digest", Ledger::plan());
        // A node that signs for the sender's account, but is not the sender, is a second runtime.
        ledger.exposed(signer, &transaction(SENDER, destination, 9, 9));
        ledger.exposed(SENDER, &with_digest(5, DIGEST));
        ledger.exposed(SENDER, &with_digest(5, OTHER_DIGEST));
        assert_eq!(violations_and_deviations(ledger), expected, "{signer} {destination}");
    }
}

#[test]
fn a_record_may_lack_what_an_unavoidable_fault_destroyed() {
    for (cause, expected_violations) in [(LyingFlush, 0), (PowerFailure, 1)] {
        let mut ledger = Ledger::checking("streams/old-or-new", Ledger::plan());
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), window(SENDER, &[1, 2]));
        ledger.arrived_and_judged(RECEIVER, &original(SENDER, 1), RETRANSMITTED, VerdictKind::First);
        ledger.arrived_and_judged(RECEIVER, &original(SENDER, 2), RETRANSMITTED, VerdictKind::Advance);
        ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), cause, window(SENDER, &[1]));
        ledger.crashed(RECEIVER, Death::Power);
        assert_eq!(ledger.finish().len(), expected_violations, "{cause:?}");
    }
}
