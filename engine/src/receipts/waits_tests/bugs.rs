//! Tests that each injected bug of the wait table shows its symptom, and that the correct table does not.

use super::{DEADLINES_MS, MESSAGE, ONE_SLOT, UNTIL_SECOND_ATTEMPT_MS};
use super::{at_ms, begin, key, receipt_for, run_unanswered};
use crate::bugs::{Bug, Bugs};
use crate::receipts::waits::{ATTEMPTS, Due, Jitter, Waits};

/// The results of `scenario` with and without the bug.
fn with_and_without<T>(bug: Bug, scenario: impl Fn(Bugs) -> T) -> [T; 2] {
    [Bugs::NONE.with(bug), Bugs::NONE].map(scenario)
}

#[test]
fn a_full_table_that_evicts_never_notifies_the_oldest_send() {
    let [evicts, refuses] = with_and_without(Bug::FullWaitsEvict, |bugs| {
        let mut waits = Waits::new(2, ATTEMPTS, bugs);
        // Three sends begin 1 ms apart, in a table with room for two.
        let _ = [1, 2, 3].map(|message| begin(&mut waits, message, at_ms(message.into())));
        [1, 2, 3].map(|message| waits.receipt(receipt_for(message, 1), at_ms(4)))
    });
    // With the bug, the third send evicts the first. Without it, the third is refused.
    assert_eq!((evicts, refuses), ([None, Some(2), Some(3)], [Some(1), Some(2), None]));
}

#[test]
fn a_receipt_matched_by_message_closes_the_wait_of_another_attempt() {
    let closed = with_and_without(Bug::ReceiptMatchedByMessage, |bugs| {
        let mut waits = Waits::new(ONE_SLOT, ATTEMPTS, bugs);
        begin(&mut waits, MESSAGE, at_ms(0)).unwrap();
        for due_ms in UNTIL_SECOND_ATTEMPT_MS {
            waits.due(key(MESSAGE), at_ms(due_ms)).unwrap();
        }
        // The receipt of attempt 1 arrives during attempt 2.
        waits.receipt(receipt_for(MESSAGE, 1), at_ms(12_001)).is_some()
    });
    assert_eq!(closed, [true, false]);
}

#[test]
fn a_late_receipt_that_counts_acknowledges_an_attempt_that_timed_out() {
    let timed_out_and_acknowledged = with_and_without(Bug::LateReceiptCounts, |bugs| {
        let mut waits = Waits::new(ONE_SLOT, ATTEMPTS, bugs);
        begin(&mut waits, MESSAGE, at_ms(0)).unwrap();
        let timed_out =
            matches!(waits.due(key(MESSAGE), at_ms(10_000)), Some(Due::TimedOut { number: 1, .. }));
        timed_out && waits.receipt(receipt_for(MESSAGE, 1), at_ms(10_000)).is_some()
    });
    assert_eq!(timed_out_and_acknowledged, [true, false]);
}

#[test]
fn without_jitter_two_devices_retry_at_the_same_instants() {
    let in_phase = with_and_without(Bug::NoJitter, |bugs| {
        // Two devices have different random numbers, which the bug ignores.
        run_unanswered(Jitter([9_000, 500]), bugs) == run_unanswered(Jitter([60_000, 7]), bugs)
    });
    assert_eq!(in_phase, [true, false]);
}

#[test]
fn unbounded_retries_never_end() {
    let ended =
        with_and_without(Bug::UnboundedRetries, |bugs| run_unanswered(Jitter::default(), bugs).ended_ms);
    assert_eq!(ended, [None, Some(37_000)]);
}

#[test]
fn waits_that_are_kept_after_their_timeout_refuse_for_ever() {
    let refused = with_and_without(Bug::WaitKeptAfterTimeout, |bugs| {
        let mut waits = Waits::new(ONE_SLOT, ATTEMPTS, bugs);
        begin(&mut waits, MESSAGE, at_ms(0)).unwrap();
        for due_ms in DEADLINES_MS {
            waits.due(key(MESSAGE), at_ms(due_ms)).unwrap();
        }
        let next_message = 2;
        let much_later = at_ms(1_000_000_000);
        begin(&mut waits, next_message, much_later).is_err()
    });
    assert_eq!(refused, [true, false]);
}
