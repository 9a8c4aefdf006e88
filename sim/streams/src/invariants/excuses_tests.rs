//! Tests of which faults excuse which violations.
//!
//! An excused violation is counted as a tolerated deviation instead, so many tests expect a pair: the number
//! of violations, and the ids of the deviations.
//!
//! Transactions arrive as `RETRANSMITTED`, so that the checks of new, in-order traffic do not apply to them.

use super::*;
use crate::invariants::available::{Available, CAPACITY, UNAVAILABLE};
use crate::invariants::fake::*;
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
    let entries = sequences.iter().map(|&sequence| (u64::from(sequence), sequence)).collect();
    Image::Window { generation: 1, ends: (origin, RECEIVER), sequences_and_tags: entries }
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
    // The record holds sequences 1 and 2, and sequence 2 has been dispatched. A fault then replaces it.
    let without_sequence_2 = || window(SENDER, &[1]);
    for (cause, after_fault, expected) in [
        // An unavoidable fault has erased sequence 2, so the receiver cannot recognise the replay.
        (LyingFlush, without_sequence_2(), (0, vec![ROLLED_BACK])),
        (Backup, without_sequence_2(), (0, vec![TWO_ALLOCATORS])),
        (Operator, Image::Absent, (0, vec![CLEARED_RECEIVER])),
        // A correct engine would have made sequence 2 durable before dispatching it.
        (PowerFailure, without_sequence_2(), (1, vec![])),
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
    assert_eq!((count(groundhog_core::cases::CHECKED), count(groundhog_core::cases::SKIPPED)), (1, 1));
}

#[test]
fn a_stream_may_be_unavailable_only_if_its_record_was_damaged_before_the_restart() {
    // The fault always damages the record of `SENDER`. A transaction from `origin` is then refused for
    // `reason`.
    for (cause, restarts, origin, reason, expected) in [
        (Operator, true, SENDER, UNAVAILABLE, (0, vec![UNAVAILABLE_STREAM])),
        (FlippedBit, true, SENDER, UNAVAILABLE, (0, vec![DAMAGED_RECORD])),
        // A power failure does not damage the records of a correct engine.
        (PowerFailure, true, SENDER, UNAVAILABLE, (1, vec![])),
        // Without a restart, the node has not read the damaged record.
        (Operator, false, SENDER, UNAVAILABLE, (1, vec![])),
        // The damage does not affect the other sender's stream.
        (Operator, true, OTHER_SENDER, UNAVAILABLE, (1, vec![])),
        // The damage does not explain a refusal for lack of capacity.
        (Operator, true, SENDER, CAPACITY, (1, vec![])),
    ] {
        let mut ledger = Ledger::checking(Available::ID, Ledger::plan());
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), window(SENDER, &[1]));
        // This boot reads the record while it is still intact.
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
    // An operator removes the sender's lease, and the sender then exposes `sequence`. The removal explains
    // why the sequence is not covered on disk only if the removed lease covered it.
    const LEASE_END: u64 = 63;
    for (sequence, expected_violations) in [(LEASE_END, 0), (LEASE_END + 1, 1)] {
        let mut ledger = Ledger::checking("streams/lease", Ledger::plan());
        ledger.view.set_durable(SENDER, sender_record(SENDER, RECEIVER), Image::lease(1, LEASE_END));
        // The invariant also rejects skipped sequences, and reservations beyond the lease that the engine
        // reports. To avoid those violations, the engine reserves every sequence up to `sequence`, and
        // reports a lease that covers each. It never writes that lease to disk.
        for reserved in 0..=sequence {
            ledger.reserved(Reservation {
                transition: reserved,
                sequence: reserved,
                lease_end: reserved.max(LEASE_END),
                written_in_batch: None,
            });
        }
        ledger.apply_fault(SENDER, sender_record(SENDER, RECEIVER), Operator, Image::Absent);
        ledger.exposed(SENDER, &with_digest(sequence, 4));
        assert_eq!(ledger.finish().len(), expected_violations, "{sequence}");
    }
}

#[test]
fn a_removed_record_excuses_the_refusals_that_it_justified_until_the_restart() {
    // An operator removes the record, and the receiver then refuses `sequence` as a replay.
    const ADMITTED: u8 = 7;
    const NEVER_ADMITTED: u8 = 8;
    for (sequence, restarts, expected_violations) in [
        // The running node still has the window in memory.
        (ADMITTED, false, 0),
        // After a restart, the node cannot know that it has admitted the sequence.
        (ADMITTED, true, 1),
        // The record never justified this refusal.
        (NEVER_ADMITTED, false, 1),
    ] {
        let mut ledger = Ledger::checking("streams/refusal-true", Ledger::plan());
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), window(SENDER, &[ADMITTED]));
        ledger.apply_fault(RECEIVER, receiver_record(SENDER, RECEIVER), Operator, Image::Absent);
        if restarts {
            ledger.restarted(RECEIVER);
        }
        // `window` uses each sequence as its own digest tag.
        let admitted_digest_tag = ADMITTED;
        let refused = with_digest(u64::from(sequence), admitted_digest_tag);
        ledger.arrived_and_judged(RECEIVER, &refused, RETRANSMITTED, VerdictKind::Replay);
        assert_eq!(ledger.finish().len(), expected_violations, "{sequence} {restarts}");
    }
}

#[test]
fn a_sequence_may_be_signed_again_only_after_its_lease_was_lost_and_the_sender_restarted() {
    // Sequence 64 is signed twice. In between, a fault removes the lease that ends at 127, or rolls it back
    // to one that ends at 63 or 64. A lease that still covers the sequence leaves no excuse.
    for (cause, after_fault, restarts, expected) in [
        (Operator, Image::Absent, true, (0, vec![CLEARED_SENDER])),
        (LyingFlush, Image::lease(1, 63), true, (0, vec![ROLLED_BACK])),
        (LyingFlush, Image::lease(1, 64), true, (1, vec![])),
        (PowerFailure, Image::Absent, true, (1, vec![])),
        (Operator, Image::Absent, false, (1, vec![])),
        // The engine must notice damage, whoever has caused it.
        (Operator, Image::Torn, true, (1, vec![])),
    ] {
        let mut ledger = Ledger::checking("streams/one-digest", Ledger::plan());
        ledger.view.set_durable(SENDER, sender_record(SENDER, RECEIVER), Image::lease(2, 127));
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
    // First, the node `signer` signs one transaction from the sender's account to `destination`. If that node
    // is not the sender, it is a second runtime. The sender then signs sequence 5 to `RECEIVER` twice.
    for (signer, destination, expected) in [
        // A second runtime has signed in the same stream.
        (OTHER_SENDER, RECEIVER, (0, vec![TWO_ALLOCATORS])),
        // A second runtime has signed only in another stream.
        (OTHER_SENDER, OTHER_RECEIVER, (1, vec![])),
        // There is no second runtime.
        (SENDER, RECEIVER, (1, vec![])),
    ] {
        let mut ledger = Ledger::checking("streams/one-digest", Ledger::plan());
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
