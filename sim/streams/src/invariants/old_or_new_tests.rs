//! Tests of `streams/old-or-new`.

use super::*;
use crate::invariants::fake::*;

/// The receiver dispatches sequences 1 and 2, and the batch of sequence 3 fails. It then loses power and
/// is left with `image`. Returns the violations and the number of `failed-batch-landed` deviations.
fn after_power_failure(image: Image) -> (Vec<String>, u64) {
    let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
    ledger.arrived_and_judged(RECEIVER, &with_sequence(1), HONEST, VerdictKind::First);
    ledger.arrived_and_judged(RECEIVER, &with_sequence(2), HONEST, VerdictKind::Advance);
    ledger.arrived(RECEIVER, &with_sequence(3), HONEST);
    ledger.answered(RECEIVER, &with_sequence(3), HONEST, Answer::FailedBatch);
    ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), image);
    ledger.crashed(RECEIVER, Death::Power);
    let (descriptions, deviations) = ledger.finish_with_deviations();
    (descriptions, deviations.get(FAILED_BATCH_LANDED).copied().unwrap_or(0))
}

/// A record of the stream that holds these sequences. `with_sequence` uses the sequence as the tag that
/// selects the digest. The generation does not matter to this invariant.
fn window_with(sequences: &[u8]) -> Image {
    let sequences_and_tags = sequences.iter().map(|sequence| (u64::from(*sequence), *sequence)).collect();
    Image::Window { generation: 4, ends: (SENDER, RECEIVER), sequences_and_tags }
}

#[test]
fn a_window_that_holds_what_was_acknowledged_is_sound() {
    assert_eq!(after_power_failure(window_with(&[1, 2])), (vec![], 0));
}

#[test]
fn a_failed_batch_that_reached_the_disk_is_a_deviation() {
    assert_eq!(after_power_failure(window_with(&[1, 2, 3])), (vec![], 1));
}

#[test]
fn each_defect_of_a_window_is_a_violation() {
    for (image, expected_text) in [
        (Image::Absent, "is missing"),
        (Image::Torn, "is incomplete"),
        (window_with(&[1]), "would let 2 be dispatched again"),
        (window_with(&[1, 2, 9]), "never arrived"),
        (Image::lease(4, 9), "the wrong kind"),
        (
            Image::Window {
                generation: 4,
                ends: (RECEIVER, SENDER),
                sequences_and_tags: vec![(1, 1), (2, 2)],
            },
            "belongs to another stream",
        ),
    ] {
        let (descriptions, _) = after_power_failure(image);
        assert!(
            descriptions.len() == 1 && descriptions[0].contains(expected_text),
            "{expected_text}: {descriptions:?}"
        );
    }
}

/// The receiver dispatches sequence 1 of a short-lived stream, reads `clock_ms` at another admission, and
/// admits each of `later_sequences` as the start of a new window. It loses power and is left with `image`.
/// Returns the violations.
fn violations_of_short_lived_stream(clock_ms: u64, later_sequences: &[u8], image: Image) -> Vec<String> {
    let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
    ledger.arrived_and_judged(RECEIVER, &short_lived(SENDER, RECEIVER, 1), HONEST, VerdictKind::First);
    ledger.receiver_reads_clock_ms(clock_ms);
    for sequence in later_sequences {
        ledger.arrived_and_judged(RECEIVER, &long_lived(*sequence), HONEST, VerdictKind::First);
    }
    ledger.view.set_durable(RECEIVER, record_of(&short_lived(SENDER, RECEIVER, 1)), image);
    ledger.crashed(RECEIVER, Death::Power);
    ledger.finish()
}

/// A transaction of the short-lived stream that is spent much later.
fn long_lived(sequence: u8) -> Transaction {
    Transaction { expires: WallMs(50_000), ..short_lived(SENDER, RECEIVER, sequence) }
}

/// The last clock reading at which sequence 1 of the short-lived stream is not spent.
const NOT_YET_SPENT_MS: u64 = SHORT_LIVED_SPENT_MS;

/// The first clock reading at which the short-lived stream may be retired.
const JUST_SPENT_MS: u64 = SHORT_LIVED_SPENT_MS + 1;

#[test]
fn a_record_may_disappear_only_after_it_is_spent() {
    let when_spent = violations_of_short_lived_stream(JUST_SPENT_MS, &[], Image::Absent);
    assert_eq!(when_spent, Vec::<String>::new());
    let too_early = violations_of_short_lived_stream(NOT_YET_SPENT_MS, &[], Image::Absent);
    assert!(too_early[0].contains("is missing"));
}

#[test]
fn a_spent_record_may_remain_but_must_be_complete() {
    // The power failure can undo the removal of a retired record.
    let old_window = Image::ShortLived { generation: 4, sequences_and_tags: vec![(1, 1)] };
    let if_complete = violations_of_short_lived_stream(JUST_SPENT_MS, &[], old_window);
    assert_eq!(if_complete, Vec::<String>::new());
    let if_torn = violations_of_short_lived_stream(JUST_SPENT_MS, &[], Image::Torn);
    assert!(if_torn[0].contains("is incomplete"));
}

#[test]
fn a_stream_may_start_again_only_after_it_is_spent() {
    // Sequence 9 is admitted into a new window, which has forgotten sequence 1.
    let new_window = || Image::ShortLived { generation: 5, sequences_and_tags: vec![(9, 9)] };
    let when_spent = violations_of_short_lived_stream(JUST_SPENT_MS, &[9], new_window());
    assert_eq!(when_spent, Vec::<String>::new());
    let too_early = violations_of_short_lived_stream(NOT_YET_SPENT_MS, &[9], new_window());
    assert!(too_early[0].contains("would let 1 be dispatched again"));
}

#[test]
fn a_late_answer_binds_the_record_unless_the_stream_may_have_started_again() {
    for (clock_ms, violations) in [(JUST_SPENT_MS, 0), (NOT_YET_SPENT_MS, 1)] {
        let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
        let late = short_lived(SENDER, RECEIVER, 1);
        ledger.arrived(RECEIVER, &late, HONEST);
        ledger.receiver_reads_clock_ms(clock_ms);
        ledger.arrived_and_judged(RECEIVER, &long_lived(9), HONEST, VerdictKind::First);
        ledger.answered(RECEIVER, &late, HONEST, Answer::Verdict(VerdictKind::Replay));
        let without_late = Image::ShortLived { generation: 5, sequences_and_tags: vec![(9, 9)] };
        ledger.view.set_durable(RECEIVER, record_of(&late), without_late);
        ledger.crashed(RECEIVER, Death::Power);
        assert_eq!(ledger.finish().len(), violations, "{clock_ms}");
    }
}

#[test]
fn the_record_of_a_restarted_stream_must_survive() {
    // Sequence 1 is spent, but sequence 9 has restarted the stream and is still valid.
    let violations = violations_of_short_lived_stream(JUST_SPENT_MS, &[9], Image::Absent);
    assert!(violations[0].contains("is missing"));
}

#[test]
fn a_lease_covers_every_sequence_exposed() {
    for (lease_end, is_violation) in [(63, false), (5, false), (4, true)] {
        let mut ledger = Ledger::checking(OldOrNew::ID, Ledger::plan());
        ledger.exposed(SENDER, &with_sequence(4));
        ledger.exposed(SENDER, &with_sequence(5));
        ledger.view.set_durable(SENDER, sender_record(SENDER, RECEIVER), Image::lease(1, lease_end));
        // The second crash checks that a loss is reported only once.
        ledger.crashed(SENDER, Death::Process);
        ledger.crashed(SENDER, Death::Process);
        assert_eq!(ledger.finish().len(), usize::from(is_violation), "lease {lease_end}");
    }
}
