//! Passing and violating histories for each invariant of receipts.
//!
//! A history is a list of events between one sender and one receiver, each with its time in milliseconds.
//!
//! The timing has its defaults. The windows are 10 s and 5 s, and the retry delays are 2 s and 5 s. Three
//! attempts therefore take at most 37.4 s: three windows of 10 s, both delays, and 0.2 s of jitter for each
//! delay.

mod harness;

use super::{
    AbandonedCounted, AnsweredFirst, BUGS, EachAttemptOnce, FirstContact, LoadFalls, Proven, Retries,
    SendsEnd, note,
};
use groundhog_core::program::judged;
use groundhog_engine::receipts::bugs;
use harness::TestEvent::{
    FaultsEnd, ReceiverCrashes, ReceiverNotes, Refuses, SendEnds, StartsHandler, StartsSend, Writes,
};
use harness::{
    FIRST, FOURTH, SECOND, THIRD, TestAttempt, TestEvent, TimedEvent, assert_satisfies, assert_violates,
    count_violations, first_attempt_of, given_up,
};

/// The reason for dropping a message that did not arrive on a connection of its claimed sender.
const UNAUTHENTICATED: &str = "not-bound";

/// The reason for abandoning a deferred message whose sender was not introduced in time.
const DEFERRAL_EXPIRED: &str = "held-too-long";

/// The receiver's engine accepts a copy of an attempt instead of dropping it, and notes this as `TAKEN`.
const fn accepts(attempt: TestAttempt) -> TestEvent {
    ReceiverNotes(note::TAKEN, attempt)
}

// What the receiver does with a copy of the first attempt of message 0. `ANSWERED` means that it sends a
// receipt. `DROPPED` means that it refuses the copy as unauthenticated.
const ACCEPTED: TestEvent = accepts(FIRST);
const ANSWERED: TestEvent = ReceiverNotes(note::ANSWERED, FIRST);
const HANDLED: TestEvent = StartsHandler(FIRST);
const DUPLICATE: TestEvent = Refuses(note::DUPLICATE, FIRST);
const DROPPED: TestEvent = Refuses(UNAUTHENTICATED, FIRST);

#[test]
fn the_receipt_precedes_the_handler() {
    assert_violates(AnsweredFirst::default(), &[(0, ACCEPTED), (1, HANDLED), (2, ANSWERED)]);
    assert_satisfies(AnsweredFirst::default(), &[(0, ACCEPTED), (0, ReceiverCrashes)]);
}

#[test]
fn each_accepted_copy_gets_exactly_one_receipt() {
    assert_violates(AnsweredFirst::default(), &[(0, ACCEPTED), (1, ANSWERED), (1, HANDLED), (2, ANSWERED)]);
    assert_violates(AnsweredFirst::default(), &[(0, ACCEPTED), (1, ANSWERED), (2, ACCEPTED), (2, DUPLICATE)]);
    assert_satisfies(
        AnsweredFirst::default(),
        &[(0, ACCEPTED), (1, ANSWERED), (1, HANDLED), (2, ACCEPTED), (2, DUPLICATE), (3, ANSWERED)],
    );
}

#[test]
fn a_dropped_copy_gets_no_receipt() {
    assert_violates(AnsweredFirst::default(), &[(0, DROPPED), (1, ANSWERED)]);
    assert_satisfies(AnsweredFirst::default(), &[(0, DROPPED)]);
}

#[test]
fn a_crash_between_the_receipt_and_the_end_of_the_handler_is_tolerated() {
    let mut invariant = judged(AnsweredFirst::default());
    let crash_in_handler = [(0, ACCEPTED), (1, ANSWERED), (1, HANDLED), (2, ReceiverCrashes)];
    count_violations(&mut *invariant, &given_up(0), &crash_in_handler);
    let mut deviations = std::collections::BTreeMap::new();
    invariant.deviations(&mut deviations);
    assert_eq!(deviations.get("answered-and-lost"), Some(&1), "the handler had not finished");
}

fn seen_table_of_two() -> EachAttemptOnce {
    EachAttemptOnce::with_capacity(2)
}

const fn accepts_message(ordinal: u32) -> TestEvent {
    accepts(first_attempt_of(ordinal))
}

#[test]
fn a_duplicate_is_not_handled_while_the_seen_table_holds_its_attempt() {
    assert_violates(seen_table_of_two(), &[(0, ACCEPTED), (1, ACCEPTED), (2, HANDLED), (2, HANDLED)]);
    assert_violates(
        seen_table_of_two(),
        &[(0, ACCEPTED), (1, accepts_message(1)), (2, ACCEPTED), (3, HANDLED), (3, HANDLED)],
    );
    assert_satisfies(seen_table_of_two(), &[(0, ACCEPTED), (0, HANDLED), (1, ACCEPTED), (1, DUPLICATE)]);
}

#[test]
fn a_retry_is_not_a_duplicate() {
    let retry_then = |outcome| [(0, ACCEPTED), (0, HANDLED), (1, accepts(SECOND)), (1, outcome)];
    assert_violates(seen_table_of_two(), &retry_then(Refuses(note::DUPLICATE, SECOND)));
    assert_satisfies(seen_table_of_two(), &retry_then(StartsHandler(SECOND)));
}

#[test]
fn a_duplicate_may_be_handled_after_an_eviction_or_a_crash() {
    assert_satisfies(
        seen_table_of_two(),
        &[
            (0, ACCEPTED),
            (0, HANDLED),
            (1, accepts_message(1)),
            (2, accepts_message(2)),
            (3, ACCEPTED),
            (3, HANDLED),
        ],
    );
    assert_satisfies(
        seen_table_of_two(),
        &[(0, ACCEPTED), (0, HANDLED), (1, ReceiverCrashes), (3, ACCEPTED), (3, HANDLED)],
    );
}

const fn acknowledged(attempt: TestAttempt) -> TestEvent {
    SendEnds(note::ACKNOWLEDGED, attempt)
}

#[test]
fn an_acknowledgement_needs_the_arrival_of_the_same_attempt() {
    assert_violates(Proven::default(), &[(0, Writes(FIRST)), (1, acknowledged(FIRST))]);
    assert_violates(
        Proven::default(),
        &[(0, Writes(FIRST)), (1, ACCEPTED), (12_000, Writes(SECOND)), (12_001, acknowledged(SECOND))],
    );
    // `SENT` ends a send that expects no receipt, so it needs no arrival.
    assert_satisfies(Proven::default(), &[(0, Writes(FIRST)), (9, SendEnds(note::SENT, FIRST))]);
}

#[test]
fn an_acknowledgement_counts_only_within_the_longest_window() {
    // The longest window closes at 10,000 ms.
    let acknowledged_at = |ms| [(0, Writes(FIRST)), (1, ACCEPTED), (ms, acknowledged(FIRST))];
    assert_violates(Proven::default(), &acknowledged_at(10_200));
    assert_satisfies(Proven::default(), &acknowledged_at(9_999));
}

/// The invariant for a sender at which only one send can wait for a receipt.
fn wait_table_of_one() -> SendsEnd {
    SendsEnd::with_waits(1)
}

#[test]
fn each_send_ends_by_its_deadline() {
    let timed_out = SendEnds(note::TIMED_OUT, THIRD);
    assert_violates(wait_table_of_one(), &[(0, StartsSend(FIRST))]);
    assert_violates(wait_table_of_one(), &[(0, StartsSend(FIRST)), (40_000, timed_out)]);
    assert_satisfies(wait_table_of_one(), &[(0, StartsSend(FIRST)), (37_400, timed_out)]);
}

#[test]
fn a_send_is_refused_only_if_the_wait_table_is_full() {
    let refused = |attempt| SendEnds(note::WAITS_FULL, attempt);
    let other_message = first_attempt_of(1);
    assert_violates(wait_table_of_one(), &[(0, StartsSend(FIRST)), (0, refused(FIRST))]);
    assert_satisfies(
        wait_table_of_one(),
        &[
            (0, StartsSend(FIRST)),
            (1, StartsSend(other_message)),
            (1, refused(other_message)),
            (2, acknowledged(FIRST)),
        ],
    );
}

/// Five messages that are each retried once, after `gap_ms(ordinal)`. The invariant tolerates four equal gaps
/// as a coincidence, so five are needed to show a lack of jitter.
fn five_retries(gap_ms: fn(u32) -> u64) -> Vec<TimedEvent> {
    let two_attempts = |ordinal| {
        [(0, Writes(first_attempt_of(ordinal))), (gap_ms(ordinal), Writes(TestAttempt { ordinal, copy: 1 }))]
    };
    (0..5).flat_map(two_attempts).collect()
}

#[test]
fn the_first_retry_follows_two_seconds_after_either_window() {
    // The windows of 10 s and 5 s give gaps of 12 s and 7 s. Adding the ordinal supplies the jitter.
    assert_satisfies(Retries::default(), &five_retries(|ordinal| 12_000 + u64::from(ordinal)));
    assert_satisfies(Retries::default(), &five_retries(|ordinal| 7_000 + u64::from(ordinal)));
    assert_violates(Retries::default(), &five_retries(|ordinal| 9_000 + u64::from(ordinal)));
}

#[test]
fn retries_need_jitter() {
    assert_violates(Retries::default(), &five_retries(|_| 12_000));
}

#[test]
fn the_last_retry_follows_five_seconds_after_the_window() {
    // The second attempt has a window of 10 s or 5 s, so the gap must be 15 s or 10 s, plus jitter.
    let third_attempt_after =
        |gap_ms: u64| [(0, Writes(FIRST)), (12_100, Writes(SECOND)), (12_100 + gap_ms, Writes(THIRD))];
    assert_violates(Retries::default(), &third_attempt_after(12_000));
    assert_satisfies(Retries::default(), &third_attempt_after(15_200));

    let with_fourth_attempt = [&third_attempt_after(15_000)[..], &[(50_000, Writes(FOURTH))]].concat();
    assert_violates(Retries::default(), &with_fourth_attempt);
}

#[test]
fn abandoned_messages_are_counted() {
    let abandonment = [(0, Refuses(DEFERRAL_EXPIRED, FIRST))];
    let violations_if_counter_is =
        |count| count_violations(&mut *judged(AbandonedCounted::default()), &given_up(count), &abandonment);
    assert_eq!(violations_if_counter_is(0), 1);
    assert_eq!(violations_if_counter_is(1), 0);
}

#[test]
fn only_a_replay_may_be_dropped_as_unauthenticated() {
    let replay = TestAttempt { ordinal: 0, copy: groundhog_core::world::network::REPLAYED };
    assert_violates(FirstContact, &[(0, DROPPED)]);
    assert_satisfies(FirstContact, &[(0, Refuses(UNAUTHENTICATED, replay))]);
    assert_satisfies(FirstContact, &[(0, Refuses(DEFERRAL_EXPIRED, FIRST))]);
}

/// A backlog of 20 messages when the faults end. Then, each second for 100 s, `copies_per_s` attempts of one
/// new message arrive and `handlers_per_s` handlers start.
fn load_history(copies_per_s: u32, handlers_per_s: u32) -> Vec<TimedEvent> {
    const BACKLOG: u32 = 20;
    /// Later than the 37.4 s in which the sends that began during the faults must end.
    const START_MS: u64 = 40_000;
    let mut history: Vec<TimedEvent> =
        (0..BACKLOG).map(|ordinal| (0, accepts(first_attempt_of(ordinal)))).collect();
    history.push((1, FaultsEnd));
    for second in 0..100u32 {
        let ms = START_MS + 1_000 * u64::from(second);
        let ordinal = BACKLOG + second;
        history.extend((0..copies_per_s).map(|copy| (ms, accepts(TestAttempt { ordinal, copy }))));
        history.extend((0..handlers_per_s).map(|_| (ms, StartsHandler(first_attempt_of(ordinal)))));
    }
    history
}

#[test]
fn a_backlog_that_grows_despite_enough_handler_runs_is_a_violation() {
    // One message per second is new, so two handlers per second must drain the backlog, but one need not.
    let sustained_by_retries = load_history(/* copies_per_s */ 3, /* handlers_per_s */ 2);
    let draining = load_history(1, 2);
    let too_slow_to_drain = load_history(2, 1);
    let steady = load_history(1, 1);
    assert_violates(LoadFalls::default(), &sustained_by_retries);
    assert_satisfies(LoadFalls::default(), &draining);
    assert_satisfies(LoadFalls::default(), &too_slow_to_drain);
    assert_satisfies(LoadFalls::default(), &steady);
}

#[test]
fn a_failed_receipt_excuses_only_the_overload_of_its_own_node() {
    let with = |note: TestEvent| {
        let mut history = load_history(/* copies_per_s */ 3, /* handlers_per_s */ 2);
        history.insert(history.partition_point(|(ms, _)| *ms < 2), (2, note));
        history
    };
    assert_satisfies(LoadFalls::default(), &with(ReceiverNotes(note::ANSWER_FAILED, FIRST)));
    assert_violates(LoadFalls::default(), &with(SendEnds(note::ANSWER_FAILED, FIRST)));
}

#[test]
fn every_injected_bug_is_listed() {
    assert!(BUGS.iter().map(|(bug, _)| bug).eq(bugs::ALL));
}
