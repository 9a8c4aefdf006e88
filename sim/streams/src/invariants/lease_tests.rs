//! Tests of `streams/lease`.
//!
//! Leases have the default length of 64 sequences, so the first one ends at sequence 63.

use super::*;
use crate::invariants::fake::*;

/// Reserves `sequence` under the first lease, which ends at 63, without a write.
fn reserve_from_first_lease(ledger: &mut Ledger, sequence: u64) {
    ledger.reserved(Reservation { transition: sequence, sequence, lease_end: 63, written_in_batch: None });
}

fn ledger() -> Ledger {
    Ledger::checking(Lease::ID, Ledger::plan())
}

#[test]
fn every_surviving_lease_must_cover_an_exposed_sequence() {
    let lease = |lease_end| Image::lease(1, lease_end);
    // Each case lists the versions of the lease record that a power failure could leave at the time when
    // sequence 4 is exposed.
    for (images, is_violation) in [
        (vec![lease(63)], false),
        (vec![lease(63), lease(127)], false),
        (vec![lease(63), lease(3)], true),
        (vec![lease(63), Image::Absent], true),
        (vec![], true),
    ] {
        let mut ledger = ledger();
        ledger.view.set_surviving(SENDER, sender_record(SENDER, RECEIVER), &images);
        (0..5).for_each(|sequence| reserve_from_first_lease(&mut ledger, sequence));
        ledger.exposed(SENDER, &with_sequence(4));
        assert_eq!(ledger.finish().len(), usize::from(is_violation), "{images:?}");
    }
}

#[test]
fn a_restart_skips_at_most_a_lease() {
    // The sender reserves the first `reserved` sequences, restarts, and exposes sequence `next`. Every
    // sequence up to `next` that has no reservation counts as skipped. The test reports none for `next`
    // itself, so `next + 1 - reserved` are skipped. One restart allows 64, but not 65.
    for (reserved, next, is_violation) in [(1, 64, false), (1, 65, true), (2, 65, false), (2, 66, true)] {
        let mut ledger = ledger();
        ledger.view.set_surviving(SENDER, sender_record(SENDER, RECEIVER), &[Image::lease(1, 127)]);
        (0..reserved).for_each(|sequence| reserve_from_first_lease(&mut ledger, sequence));
        ledger.exposed(SENDER, &first_transaction());
        ledger.restarted(SENDER);
        // The tag only gives the second transaction a digest of its own.
        let other_digest_tag = 2;
        ledger.exposed(SENDER, &transaction(SENDER, RECEIVER, next, other_digest_tag));
        assert_eq!(ledger.finish().len(), usize::from(is_violation), "{reserved} {next}");
    }
}

#[test]
fn one_write_reserves_64_sequences() {
    let mut correct = ledger();
    correct.reserved(Reservation { transition: 0, sequence: 0, lease_end: 63, written_in_batch: Some(1) });
    (1..64).for_each(|sequence| reserve_from_first_lease(&mut correct, sequence));
    correct.reserved(Reservation { transition: 64, sequence: 64, lease_end: 127, written_in_batch: Some(2) });
    assert_eq!(correct.finish(), Vec::<String>::new());
}

#[test]
fn a_new_lease_must_have_the_full_length() {
    let mut short_lease = ledger();
    short_lease.reserved(Reservation { transition: 0, sequence: 0, lease_end: 0, written_in_batch: Some(1) });
    assert!(short_lease.finish()[0].contains("a full reservation ends at 63"));
}

#[test]
fn a_reservation_must_not_exceed_its_lease() {
    let mut uncovered = ledger();
    uncovered.reserved(Reservation { transition: 0, sequence: 64, lease_end: 63, written_in_batch: None });
    assert!(uncovered.finish()[0].contains("reserved them only up to"));
}

#[test]
fn a_write_for_every_sequence_is_a_violation() {
    // The invariant allows one write for each lease that the sequences need, and one more for each period
    // without a restart or a failed batch. Three sequences need one lease and there is one period, so two
    // writes are allowed, and only the third write is a violation.
    let mut too_many_writes = ledger();
    for sequence in 0..3 {
        too_many_writes.reserved(Reservation {
            transition: sequence,
            sequence,
            lease_end: sequence + 63,
            written_in_batch: Some(sequence),
        });
    }
    let descriptions = too_many_writes.finish();
    assert!(descriptions.len() == 1 && descriptions[0].contains("wrote 3 reservations"), "{descriptions:?}");
}
