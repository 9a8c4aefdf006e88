//! Tests of `store/markers`.
//!
//! The invariant infers batches from admissions that do not overlap. It treats all admitting verdicts alike,
//! so these tests use `First` and `Advance` interchangeably.

use super::*;
use crate::invariants::fake::*;

fn ledger() -> Ledger {
    Ledger::checking(Markers::ID, Ledger::plan())
}

/// Selects a different digest for each origin and each sequence below 16.
fn digest_tag(origin: u16, sequence: u64) -> u8 {
    u8::try_from(u64::from(origin) * 16 + sequence).unwrap()
}

/// A complete record that holds sequence 0 from `SENDER`.
fn first_window() -> Image {
    let sequences_and_tags = vec![(0, digest_tag(SENDER, 0))];
    Image::Window { generation: 1, ends: (SENDER, RECEIVER), sequences_and_tags }
}

/// The receiver admits a transaction, in a batch of its own.
fn admit(ledger: &mut Ledger, origin: u16, sequence: u64) {
    let tag = digest_tag(origin, sequence);
    ledger.arrived_and_judged(
        RECEIVER,
        &transaction(origin, RECEIVER, sequence, tag),
        HONEST,
        VerdictKind::Advance,
    );
}

/// The receiver admits a new stream and then `later_batches` messages of another; its disk may fail in
/// between. A power failure leaves the first record without its marker. Returns the number of violations.
fn violations_without_marker(later_batches: u64, has_disk_error: bool) -> usize {
    let mut ledger = ledger();
    admit(&mut ledger, SENDER, 0);
    if has_disk_error {
        ledger.disk_answered(RECEIVER, DiskOperation::FlushDirectory, Some(DiskErrorKind::Io));
    }
    (0..later_batches).for_each(|sequence| admit(&mut ledger, OTHER_SENDER, sequence));
    ledger.view.set_visible(RECEIVER, receiver_record(SENDER, RECEIVER), first_window(), Marker::Missing);
    ledger.crashed_without_restart(RECEIVER, Death::Power);
    ledger.finish().len()
}

#[test]
fn a_record_has_its_marker_once_a_later_batch_was_durable() {
    for (later_batches, has_disk_error, expected_violations) in [
        // No directory flush has followed the creation of the marker, so the marker may be lost.
        (0, false, 0),
        // One later batch must have made the marker durable.
        (1, false, 1),
        // After a disk error, the store has three batches (`EPOCHS_TO_REPAIR`) to repair the marker.
        (1, true, 0),
        // Four batches are more than that.
        (4, true, 1),
    ] {
        assert_eq!(
            violations_without_marker(later_batches, has_disk_error),
            expected_violations,
            "{later_batches} {has_disk_error}"
        );
    }
}

/// The receiver admits a short-lived stream, and its clock then advances to `clock_ms`. It admits to that
/// stream once more if `admits_again` is set, and then admits `later_batches` messages of another. A power
/// failure leaves the first record without its marker. Returns the number of violations.
fn violations_of_short_lived_stream(clock_ms: u64, admits_again: bool, later_batches: u64) -> usize {
    let mut ledger = ledger();
    ledger.arrived_and_judged(RECEIVER, &short_lived(SENDER, RECEIVER, 1), HONEST, VerdictKind::First);
    admit(&mut ledger, OTHER_SENDER, 0);
    // The second admission was a later batch, so the first marker is due unless its stream is spent.
    ledger.receiver_reads_clock_ms(clock_ms);
    if admits_again {
        let after_the_test = WallMs(50_000);
        let long_lived = Transaction { expires: after_the_test, ..short_lived(SENDER, RECEIVER, 2) };
        ledger.arrived_and_judged(RECEIVER, &long_lived, HONEST, VerdictKind::First);
    }
    (1..=later_batches).for_each(|sequence| admit(&mut ledger, OTHER_SENDER, sequence));
    let image = Image::ShortLived { generation: 1, sequences_and_tags: vec![(1, 1)] };
    ledger.view.set_visible(RECEIVER, record_of(&short_lived(SENDER, RECEIVER, 1)), image, Marker::Missing);
    ledger.crashed_without_restart(RECEIVER, Death::Power);
    ledger.finish().len()
}

#[test]
fn a_spent_record_needs_no_marker_until_its_stream_starts_again() {
    for (clock_ms, admits_again, later_batches, expected_violations) in [
        // The stream is not spent until the clock is past `SHORT_LIVED_SPENT_MS`, so it needs its marker.
        (SHORT_LIVED_SPENT_MS, false, 1, 1),
        // The stream is spent, so its retirement may have removed the marker.
        (SHORT_LIVED_SPENT_MS + 1, false, 1, 0),
        // The new admission continues a stream that is not spent, so the original marker is still due.
        (SHORT_LIVED_SPENT_MS, true, 0, 1),
        // The stream has started again, so its new marker is due only after a later batch.
        (SHORT_LIVED_SPENT_MS + 1, true, 0, 0),
        (SHORT_LIVED_SPENT_MS + 1, true, 1, 1),
    ] {
        assert_eq!(
            violations_of_short_lived_stream(clock_ms, admits_again, later_batches),
            expected_violations,
            "{clock_ms} {admits_again} {later_batches}"
        );
    }
}

#[test]
fn concurrent_admissions_do_not_prove_a_later_batch() {
    let mut ledger = ledger();
    let first = first_transaction();
    let second = transaction(OTHER_SENDER, RECEIVER, 0, 2);
    ledger.arrived(RECEIVER, &first, HONEST);
    ledger.arrived(RECEIVER, &second, HONEST);
    ledger.answered(RECEIVER, &first, HONEST, Answer::Verdict(VerdictKind::First));
    ledger.answered(RECEIVER, &second, HONEST, Answer::Verdict(VerdictKind::First));
    ledger.view.set_visible(
        RECEIVER,
        receiver_record(SENDER, RECEIVER),
        Image::window(1, &[(0, 1)]),
        Marker::Missing,
    );
    ledger.view.set_visible(
        RECEIVER,
        receiver_record(OTHER_SENDER, RECEIVER),
        Image::Window { generation: 1, ends: (OTHER_SENDER, RECEIVER), sequences_and_tags: vec![(0, 2)] },
        Marker::Missing,
    );
    ledger.crashed_without_restart(RECEIVER, Death::Power);
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

#[test]
fn a_marker_without_its_record_is_a_violation() {
    let mut orphan = ledger();
    orphan.view.orphans.push((NodeId(RECEIVER), receiver_record(SENDER, RECEIVER)));
    orphan.crashed_without_restart(RECEIVER, Death::Power);
    assert!(orphan.finish()[0].contains("but not the record"));
}

#[test]
fn an_unmarked_record_after_an_open_is_a_violation() {
    let mut unmarked = ledger();
    unmarked.view.set_visible(RECEIVER, receiver_record(SENDER, RECEIVER), first_window(), Marker::Missing);
    unmarked.restarted(RECEIVER);
    assert!(unmarked.finish()[0].contains("opened its store but left receiver record"));
}
