//! Tests of `streams/bad-records`.
//!
//! No node is ready before the first call of `crashed` or `restarted`, which also boot it.

use super::*;
use crate::invariants::fake::*;

fn ledger() -> Ledger {
    Ledger::checking(BadRecords::ID, Ledger::plan())
}

/// A transaction from `origin` arrives at the receiver and gets `answer`.
fn arrive_and_answer(ledger: &mut Ledger, origin: u16, answer: Answer) {
    let sent = transaction(origin, RECEIVER, 1, DIGEST_TAG);
    ledger.arrived(RECEIVER, &sent, HONEST);
    ledger.answered(RECEIVER, &sent, HONEST, answer);
}

/// A valid record of the stream from `OTHER_SENDER`.
fn other_senders_record() -> Image {
    // The window holds one transaction. Its sequence and the tag of its digest do not matter.
    Image::Window { generation: 1, ends: (OTHER_SENDER, RECEIVER), sequences_and_tags: vec![(0, 2)] }
}

/// Boots the receiver with `image` as its record of the stream from `SENDER`, or with only the marker if
/// `has_only_marker` is set. It then answers that stream and the intact one from `OTHER_SENDER`. Returns the
/// violations.
fn violations_after_boot(
    image: Image,
    has_only_marker: bool,
    to_bad_stream: Answer,
    to_good_stream: Answer,
) -> Vec<String> {
    let mut ledger = ledger();
    let bad = receiver_record(SENDER, RECEIVER);
    let good = receiver_record(OTHER_SENDER, RECEIVER);
    if has_only_marker {
        // An orphan is a marker without its record.
        ledger.view.orphans.push((NodeId(RECEIVER), bad));
    } else {
        ledger.view.set_visible(RECEIVER, bad, image, Marker::Present);
    }
    ledger.view.set_visible(RECEIVER, good, other_senders_record(), Marker::Present);
    // The node boots twice, because the invariant checks that a bad record is still bad at the next open.
    ledger.crashed(RECEIVER, Death::Process);
    ledger.restarted(RECEIVER);
    arrive_and_answer(&mut ledger, SENDER, to_bad_stream);
    arrive_and_answer(&mut ledger, OTHER_SENDER, to_good_stream);
    ledger.finish()
}

const REFUSED: Answer = Answer::Refused(UNAVAILABLE);
const FIRST: Answer = Answer::Verdict(VerdictKind::First);

#[test]
fn a_bad_record_refuses_its_own_stream_and_no_other() {
    for (image, has_only_marker, reason) in [
        (Image::Torn, false, "incomplete or unreadable"),
        (other_senders_record(), false, "the record of another stream"),
        (Image::Absent, true, "its record is missing"),
    ] {
        assert_eq!(
            violations_after_boot(image.clone(), has_only_marker, REFUSED, FIRST),
            Vec::<String>::new(),
            "{reason}"
        );
        let served = violations_after_boot(image.clone(), has_only_marker, FIRST, FIRST);
        assert!(served.len() == 1 && served[0].contains(reason), "{served:?}");
        let refused = violations_after_boot(image, has_only_marker, REFUSED, REFUSED);
        assert!(refused.len() == 1 && refused[0].contains("its record is intact"), "{refused:?}");
    }
}

#[test]
fn a_bad_record_is_kept_until_a_fault_changes_it() {
    // The damaged record disappears. Without a cause, the node itself must have removed it.
    for (cause, expected_violations) in
        [(Some(EffectCause::Operator), 0), (Some(EffectCause::PowerFailure), 0), (None, 1)]
    {
        let mut ledger = ledger();
        let record = receiver_record(SENDER, RECEIVER);
        ledger.apply_fault(RECEIVER, record, EffectCause::FlippedBit, Image::Torn);
        ledger.restarted(RECEIVER);
        match cause {
            Some(cause) => ledger.apply_fault(RECEIVER, record, cause, Image::Absent),
            None => ledger.view.set_durable(RECEIVER, record, Image::Absent),
        }
        // The next open finds that the record is no longer bad.
        ledger.crashed(RECEIVER, Death::Power);
        assert_eq!(ledger.finish().len(), expected_violations, "{cause:?}");
    }
}

#[test]
fn a_node_whose_store_is_removed_admits_nothing_new_until_it_restarts() {
    let mut ledger = ledger();
    ledger.restarted(RECEIVER);
    // A transaction that arrived before the removal may have become durable in time.
    let before = with_sequence(9);
    ledger.arrived(RECEIVER, &before, HONEST);
    ledger.remove_store(RECEIVER);
    ledger.answered(RECEIVER, &before, HONEST, FIRST);
    // A later transaction cannot become durable, so a failed batch is the correct answer.
    arrive_and_answer(&mut ledger, SENDER, Answer::FailedBatch);
    // Admitting a later transaction instead is the only violation of this test.
    let from_other_sender = |sequence: u8| transaction(OTHER_SENDER, RECEIVER, u64::from(sequence), sequence);
    ledger.arrived_and_judged(RECEIVER, &from_other_sender(7), HONEST, VerdictKind::First);
    // The restart creates a new store, so the node may admit transactions again.
    ledger.restarted(RECEIVER);
    ledger.arrived_and_judged(RECEIVER, &from_other_sender(8), HONEST, VerdictKind::First);
    let descriptions = ledger.finish();
    assert!(descriptions.len() == 1 && descriptions[0].contains("#7, but the directory"), "{descriptions:?}");
}

#[test]
fn a_link_local_window_admits_without_a_store_directory() {
    for (link, expected_violations) in [(None, 1), (Some(1), 0)] {
        let mut ledger = ledger();
        ledger.restarted(RECEIVER);
        ledger.remove_store(RECEIVER);
        ledger.arrived_and_judged(
            RECEIVER,
            &with_sequence(9),
            Passage { link, ..HONEST },
            VerdictKind::First,
        );
        assert_eq!(ledger.finish().len(), expected_violations);
    }
}

#[test]
fn a_node_may_create_a_directory_that_was_removed_before_it_was_ready() {
    let mut ledger = ledger();
    ledger.remove_store(RECEIVER);
    arrive_and_answer(&mut ledger, SENDER, FIRST);
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

#[test]
fn a_store_is_read_by_its_open_and_never_again() {
    let mut ledger = ledger();
    let read = |ledger: &mut Ledger| ledger.disk_answered(RECEIVER, DiskOperation::Read, None);
    // Only the second read is a violation, because the node is ready by then.
    read(&mut ledger);
    ledger.restarted(RECEIVER);
    read(&mut ledger);
    assert!(ledger.finish()[0].contains("read its store again"));
}
