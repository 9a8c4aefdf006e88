//! Tests of `streams/verdict`.
//!
//! `HONEST` labels an arrival as the original copy, and `RETRANSMITTED` as a later one. The label does not
//! affect the expected verdict. It only matches an answer with its arrival, and an abandoned admission with
//! an original or with mail.

use super::*;
use crate::invariants::fake::*;

fn ledger() -> Ledger {
    Ledger::checking(Verdict::ID, Ledger::plan())
}

/// A transaction whose digest tag is one more than its sequence.
fn sent(sequence: u64) -> Transaction {
    let digest_tag = u8::try_from(sequence + 1).unwrap();
    transaction(SENDER, RECEIVER, sequence, digest_tag)
}

/// A transaction in the stream of the `short_lived` ones that is not spent at any time in these tests.
fn long_lived(sequence: u8) -> Transaction {
    Transaction { expires: WallMs(50_000), ..short_lived(SENDER, RECEIVER, sequence) }
}

/// The sequence arrives at the receiver and gets `verdict`.
fn judged(ledger: &mut Ledger, sequence: u64, verdict: VerdictKind) {
    ledger.arrived_and_judged(RECEIVER, &sent(sequence), RETRANSMITTED, verdict);
}

/// The receiver's record after it has admitted `sent(5)`, whose digest tag is 6.
fn record_with_sequence_5() -> Image {
    Image::window(1, &[(5, 6)])
}

/// A flush fails at the receiver, so a batch may have been rolled back.
fn disk_error(ledger: &mut Ledger) {
    ledger.disk_answered(RECEIVER, DiskOperation::Flush, Some(DiskErrorKind::Io));
}

fn abandoned(ledger: &mut Ledger, sequence: u64) {
    let node = NodeId(RECEIVER);
    let life = ledger.life(RECEIVER);
    ledger.event(&Event::Seen(Observed::AdmissionAbandoned {
        message: None,
        node,
        life,
        transaction: sent(sequence),
    }));
}

#[test]
fn verdicts_follow_from_what_arrived() {
    let mut good = ledger();
    judged(&mut good, 5, VerdictKind::First);
    judged(&mut good, 7, VerdictKind::Advance);
    judged(&mut good, 6, VerdictKind::Late);
    judged(&mut good, 6, VerdictKind::Replay);
    good.arrived_and_judged(
        RECEIVER,
        &transaction(SENDER, RECEIVER, 6, 99),
        RETRANSMITTED,
        VerdictKind::Fork,
    );
    // This jump leaves sequence 7 below the window of 32.
    judged(&mut good, 90, VerdictKind::Advance);
    judged(&mut good, 7, VerdictKind::Stale);
    assert_eq!(good.finish(), Vec::<String>::new());

    // Only the first wrong verdict of a stream is reported.
    let mut bad = ledger();
    judged(&mut bad, 5, VerdictKind::First);
    judged(&mut bad, 5, VerdictKind::Advance);
    judged(&mut bad, 5, VerdictKind::Advance);
    assert_eq!(
        bad.finish(),
        ["node 3 judged n1->n3/application#5 as advance, but earlier arrivals make it replay"]
    );
}

#[test]
fn failed_and_refused_admissions_leave_the_window_unchanged() {
    for answer in [Answer::FailedBatch, Answer::Refused("stream-unavailable")] {
        for (verdict, is_violation) in [(VerdictKind::Advance, false), (VerdictKind::Replay, true)] {
            let mut ledger = ledger();
            judged(&mut ledger, 5, VerdictKind::First);
            ledger.arrived(RECEIVER, &sent(6), HONEST);
            ledger.answered(RECEIVER, &sent(6), HONEST, answer);
            judged(&mut ledger, 6, verdict);
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "{answer:?} {verdict:?}");
        }
    }
}

#[test]
fn answers_may_come_in_another_order_than_arrivals() {
    let mut ledger = ledger();
    for sequence in [5, 6, 7] {
        ledger.arrived(RECEIVER, &sent(sequence), HONEST);
    }
    ledger.answered(RECEIVER, &sent(7), HONEST, Answer::Verdict(VerdictKind::Advance));
    ledger.answered(RECEIVER, &sent(5), HONEST, Answer::Verdict(VerdictKind::First));
    ledger.answered(RECEIVER, &sent(6), HONEST, Answer::Verdict(VerdictKind::Advance));
    // The answers to identical copies cannot be told apart, so either order is valid.
    ledger.arrived(RECEIVER, &sent(8), RETRANSMITTED);
    ledger.arrived(RECEIVER, &sent(8), RETRANSMITTED);
    ledger.answered(RECEIVER, &sent(8), RETRANSMITTED, Answer::Verdict(VerdictKind::Replay));
    ledger.answered(RECEIVER, &sent(8), RETRANSMITTED, Answer::Verdict(VerdictKind::Advance));
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

fn ledger_with_quota() -> Ledger {
    let mut plan = Ledger::plan();
    plan.config.change(|config: &mut serde_json::Value| {
        config["quota"] = serde_json::json!({
            "messages_per_s": 1, "message_burst": 1, "bytes_per_s": 1, "byte_burst": 1, "records": 1
        });
    });
    Ledger::checking(Verdict::ID, plan)
}

#[test]
fn a_copy_that_the_quota_refused_came_before_the_identical_one_that_was_admitted() {
    // Sequence 5 arrives between the two copies, and is stale only once sequence 90 is admitted.
    for (second_answer, between, violations) in [
        (Answer::Refused("message-rate-exhausted"), VerdictKind::Replay, 0),
        (Answer::Refused("message-rate-exhausted"), VerdictKind::Stale, 1),
        (Answer::Verdict(VerdictKind::Replay), VerdictKind::Replay, 1),
        (Answer::Verdict(VerdictKind::Replay), VerdictKind::Stale, 0),
    ] {
        let mut ledger = ledger_with_quota();
        judged(&mut ledger, 5, VerdictKind::First);
        ledger.arrived(RECEIVER, &sent(90), RETRANSMITTED);
        judged(&mut ledger, 5, between);
        ledger.arrived(RECEIVER, &sent(90), RETRANSMITTED);
        ledger.answered(RECEIVER, &sent(90), RETRANSMITTED, Answer::Verdict(VerdictKind::Advance));
        ledger.answered(RECEIVER, &sent(90), RETRANSMITTED, second_answer);
        assert_eq!(ledger.finish().len(), violations, "{second_answer:?} {between:?}");
    }
}

#[test]
fn a_refusal_by_the_quota_may_be_answered_after_the_verdict_on_an_identical_copy() {
    for is_admitted_between in [true, false] {
        let mut ledger = ledger_with_quota();
        judged(&mut ledger, 5, VerdictKind::First);
        ledger.arrived(RECEIVER, &sent(6), RETRANSMITTED);
        if is_admitted_between {
            ledger.arrived_and_judged(RECEIVER, &sent(6), HONEST, VerdictKind::Advance);
        }
        ledger.arrived(RECEIVER, &sent(6), RETRANSMITTED);
        ledger.answered(RECEIVER, &sent(6), RETRANSMITTED, Answer::Verdict(VerdictKind::Replay));
        ledger.answered(RECEIVER, &sent(6), RETRANSMITTED, Answer::Refused("message-rate-exhausted"));
        assert_eq!(ledger.finish().is_empty(), is_admitted_between);
    }
}

#[test]
fn an_abandoned_admission_counts_unless_the_disk_had_an_error() {
    // Sequence 6 is abandoned and arrives again. It is a replay if it stayed in the window, and late if its
    // batch failed.
    for (has_disk_error, second_verdict, is_violation) in [
        (false, VerdictKind::Replay, false),
        (false, VerdictKind::Late, true),
        (true, VerdictKind::Replay, false),
        (true, VerdictKind::Late, false),
        (true, VerdictKind::Stale, true),
    ] {
        let mut ledger = ledger();
        judged(&mut ledger, 5, VerdictKind::First);
        ledger.arrived(RECEIVER, &sent(6), HONEST);
        abandoned(&mut ledger, 6);
        if has_disk_error {
            disk_error(&mut ledger);
        }
        // With 7 as the highest sequence, a 6 that is not in the window is late.
        judged(&mut ledger, 7, VerdictKind::Advance);
        judged(&mut ledger, 6, second_verdict);
        assert_eq!(ledger.finish().len(), usize::from(is_violation), "{has_disk_error} {second_verdict:?}");
    }
}

#[test]
fn abandoned_mail_is_not_taken_for_an_earlier_copy_that_still_waits() {
    for earlier in [HONEST, RETRANSMITTED] {
        for (verdict, violations) in [(VerdictKind::Advance, 0), (VerdictKind::Replay, 1)] {
            let mut ledger = ledger();
            judged(&mut ledger, 5, VerdictKind::First);
            ledger.arrived(RECEIVER, &sent(6), earlier);
            ledger.arrived(RECEIVER, &sent(6), Passage::FROM_INBOX);
            abandoned(&mut ledger, 6);
            ledger.answered(RECEIVER, &sent(6), earlier, Answer::Verdict(verdict));
            assert_eq!(ledger.finish().len(), violations, "{earlier:?} {verdict:?}");
        }
    }
}

#[test]
fn one_of_identical_copies_may_be_admitted_after_an_abandoned_admission_in_doubt() {
    use VerdictKind::{Advance, Replay};
    for (verdicts, violations) in [([Replay, Advance], 0), ([Replay, Replay], 0), ([Advance, Advance], 1)] {
        let mut ledger = ledger();
        judged(&mut ledger, 5, VerdictKind::First);
        ledger.arrived(RECEIVER, &sent(6), HONEST);
        abandoned(&mut ledger, 6);
        disk_error(&mut ledger);
        ledger.arrived(RECEIVER, &sent(6), RETRANSMITTED);
        ledger.arrived(RECEIVER, &sent(6), RETRANSMITTED);
        for verdict in verdicts {
            ledger.answered(RECEIVER, &sent(6), RETRANSMITTED, Answer::Verdict(verdict));
        }
        assert_eq!(ledger.finish().len(), violations, "{verdicts:?}");
    }
}

#[test]
fn an_abandoned_new_stream_may_have_found_no_room() {
    for (verdict, violations) in [(VerdictKind::Replay, 0), (VerdictKind::First, 0), (VerdictKind::Late, 1)] {
        let mut ledger = ledger();
        ledger.arrived(RECEIVER, &sent(6), HONEST);
        abandoned(&mut ledger, 6);
        judged(&mut ledger, 6, verdict);
        assert_eq!(ledger.finish().len(), violations, "{verdict:?}");
    }
}

#[test]
fn after_a_restart_the_window_is_the_one_on_disk() {
    for (image, verdict, is_violation) in [
        (record_with_sequence_5(), VerdictKind::Replay, false),
        (record_with_sequence_5(), VerdictKind::First, true),
        (Image::Absent, VerdictKind::First, false),
        (Image::Torn, VerdictKind::First, true),
    ] {
        let mut ledger = ledger();
        judged(&mut ledger, 5, VerdictKind::First);
        // This admission is still unanswered at the crash.
        ledger.arrived(RECEIVER, &sent(6), HONEST);
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), image.clone());
        ledger.restarted(RECEIVER);
        judged(&mut ledger, 5, verdict);
        assert_eq!(ledger.finish().len(), usize::from(is_violation), "{image:?} {verdict:?}");
    }
}

/// Returns the number of violations in this history:
/// - A short-lived transaction with sequence 5 is admitted.
/// - The receiver's clock shows each of `clocks_ms` in turn.
/// - At the last reading, a long-lived transaction with sequence 6 arrives and gets `verdict`.
fn violations_after_clock_readings(clocks_ms: &[u64], verdict: VerdictKind) -> usize {
    let mut ledger = ledger();
    ledger.arrived_and_judged(RECEIVER, &short_lived(SENDER, RECEIVER, 5), RETRANSMITTED, VerdictKind::First);
    let (last_ms, earlier_ms) = clocks_ms.split_last().unwrap();
    earlier_ms.iter().for_each(|clock_ms| ledger.receiver_reads_clock_ms(*clock_ms));
    let next = long_lived(6);
    ledger.arrived_at(RECEIVER, WallMs(*last_ms), &next, RETRANSMITTED);
    ledger.answered(RECEIVER, &next, RETRANSMITTED, Answer::Verdict(verdict));
    // Whether or not the stream started again, sequence 6 is now in its window.
    ledger.arrived_at(RECEIVER, WallMs(*last_ms), &next, RETRANSMITTED);
    ledger.answered(RECEIVER, &next, RETRANSMITTED, Answer::Verdict(VerdictKind::Replay));
    ledger.finish().len()
}

#[test]
fn a_stream_starts_again_once_it_is_spent() {
    for (clocks_ms, verdict, expected_violations) in [
        (&[SHORT_LIVED_SPENT_MS][..], VerdictKind::Advance, 0),
        (&[SHORT_LIVED_SPENT_MS], VerdictKind::First, 1),
        (&[SHORT_LIVED_SPENT_MS + 1], VerdictKind::First, 0),
        (&[SHORT_LIVED_SPENT_MS + 1], VerdictKind::Advance, 1),
        // The clock was past the spent time and was set back, so the stream may or may not be retired.
        (&[SHORT_LIVED_SPENT_MS + 1, SHORT_LIVED_SPENT_MS], VerdictKind::First, 0),
        (&[SHORT_LIVED_SPENT_MS + 1, SHORT_LIVED_SPENT_MS], VerdictKind::Advance, 0),
        (&[SHORT_LIVED_SPENT_MS + 1, SHORT_LIVED_SPENT_MS], VerdictKind::Late, 1),
    ] {
        assert_eq!(
            violations_after_clock_readings(clocks_ms, verdict),
            expected_violations,
            "{clocks_ms:?} {verdict:?}"
        );
    }
}

#[test]
fn a_restored_stream_keeps_its_spent_time() {
    for (clock_ms, verdict, expected_violations) in [
        (SHORT_LIVED_SPENT_MS, VerdictKind::Replay, 0),
        (SHORT_LIVED_SPENT_MS, VerdictKind::First, 1),
        (SHORT_LIVED_SPENT_MS + 1, VerdictKind::First, 0),
        (SHORT_LIVED_SPENT_MS + 1, VerdictKind::Replay, 1),
    ] {
        let mut ledger = ledger();
        // The stored window already holds this transaction, so it is a replay until its stream is spent.
        // Unlike `sent`, `short_lived` uses the sequence itself as the digest tag.
        let stored = short_lived(SENDER, RECEIVER, 5);
        ledger.view.set_durable(
            RECEIVER,
            record_of(&stored),
            Image::ShortLived { generation: 1, sequences_and_tags: vec![(5, 5)] },
        );
        ledger.arrived_at(RECEIVER, WallMs(clock_ms), &stored, RETRANSMITTED);
        ledger.answered(RECEIVER, &stored, RETRANSMITTED, Answer::Verdict(verdict));
        assert_eq!(ledger.finish().len(), expected_violations, "{clock_ms} {verdict:?}");
    }
}

#[test]
fn a_failed_retirement_is_rolled_back() {
    let mut ledger = ledger();
    ledger.arrived_and_judged(RECEIVER, &short_lived(SENDER, RECEIVER, 5), RETRANSMITTED, VerdictKind::First);
    let next = long_lived(6);
    ledger.arrived_at(RECEIVER, WallMs(SHORT_LIVED_SPENT_MS + 1), &next, RETRANSMITTED);
    ledger.answered(RECEIVER, &next, RETRANSMITTED, Answer::FailedBatch);
    // That admission retired the spent stream, but its batch failed. The next arrival is at wall time 0, when
    // the restored stream is not spent, so sequence 6 advances its window.
    ledger.arrived_and_judged(RECEIVER, &next, RETRANSMITTED, VerdictKind::Advance);
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

#[test]
fn a_boot_is_judged_by_what_it_read_whatever_happens_to_the_record_later() {
    // The node boots with sequence 5 in its record, which is then replaced. Only a restart reads the
    // replacement. A torn record makes the stream unavailable, so it allows no verdict.
    for (replacement, restarts, verdict, expected_violations) in [
        (Image::Absent, false, VerdictKind::Replay, 0),
        (Image::Absent, false, VerdictKind::First, 1),
        (Image::Absent, true, VerdictKind::First, 0),
        (Image::Torn, false, VerdictKind::Replay, 0),
        (Image::Torn, false, VerdictKind::First, 1),
        (Image::Torn, true, VerdictKind::Replay, 1),
    ] {
        let mut ledger = ledger();
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), record_with_sequence_5());
        ledger.restarted(RECEIVER);
        ledger.apply_fault(
            RECEIVER,
            receiver_record(SENDER, RECEIVER),
            EffectCause::Operator,
            replacement.clone(),
        );
        if restarts {
            ledger.restarted(RECEIVER);
        }
        judged(&mut ledger, 5, verdict);
        assert_eq!(ledger.finish().len(), expected_violations, "{replacement:?} {restarts} {verdict:?}");
    }
}
