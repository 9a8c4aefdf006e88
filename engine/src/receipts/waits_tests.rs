//! Tests of the wait table. Times are in milliseconds.

use super::*;
use proptest::prelude::*;

const WINDOW: Duration = Duration::from_secs(10);

fn at(ms: u64) -> MonotonicNs {
    MonotonicNs(ms * 1_000_000)
}

fn key(message: u8) -> (Did, MessageId) {
    (Did([1; 20]), MessageId([message; 16]))
}

fn receipt(message: u8, number: u32) -> Attempt {
    let (peer, message) = key(message);
    Attempt { peer, message, number }
}

fn begin(waits: &mut Waits<u8>, message: u8, now_ms: u64) -> Result<Begins, NoPlace> {
    waits.begin(key(message), (WINDOW, Jitter::default()), message, at(now_ms))
}

/// Runs a send that gets no receipt, for at most 5 attempts. Returns each attempt's number and start, and
/// when the send ended.
fn unanswered(jitter: Jitter, bugs: Bugs) -> (Vec<(u32, u64)>, Option<u64>) {
    let mut waits = Waits::new(1, bugs);
    let mut until = waits.begin(key(1), (WINDOW, jitter), (), at(0)).unwrap().closes;
    let mut began = vec![(1, 0)];
    while began.len() < 5 {
        assert_eq!(waits.due(key(1), MonotonicNs(until.0 - 1)), None, "nothing is due early");
        match waits.due(key(1), until).expect("it is due") {
            Due::TimedOut { next: Some(next), .. } => until = next,
            Due::TimedOut { next: None, .. } => return (began, Some(until.0 / 1_000_000)),
            Due::Again(Begins { number, closes }) => {
                began.push((number, until.0 / 1_000_000));
                until = closes;
            }
        }
    }
    (began, None)
}

#[test]
fn three_attempts_are_made_and_no_more() {
    let (began, ended) = unanswered(Jitter::default(), Bugs::NONE);
    assert_eq!((began, ended), (vec![(1, 0), (2, 12_000), (3, 27_000)], Some(37_000)));
}

#[test]
fn jitter_adds_up_to_a_fifth_of_a_second_to_each_retry() {
    let (began, ended) = unanswered(Jitter([u16::MAX; 2]), Bugs::NONE);
    assert_eq!((began, ended), (vec![(1, 0), (2, 12_200), (3, 27_400)], Some(37_400)));
    assert_eq!(unanswered(Jitter([u16::MAX / 2, 0]), Bugs::NONE).0[1..], [(2, 12_099), (3, 27_099)]);
}

#[test]
fn a_receipt_counts_until_its_window_closes_and_for_its_own_attempt() {
    // Arrival time, attempt number, and whether the receipt ends the wait. The second attempt begins at 12 s.
    for (now_ms, number, ends) in [
        (0, 1, true),
        (9_900, 1, true),
        (9_999, 1, true),
        (10_000, 1, false),
        (10_100, 1, false),
        (12_500, 1, false),
        (12_500, 2, true),
        (12_500, 3, false),
    ] {
        let mut waits = Waits::new(1, Bugs::NONE);
        begin(&mut waits, 1, 0).unwrap();
        for due_ms in [10_000, 12_000].into_iter().filter(|due_ms| now_ms >= *due_ms) {
            waits.due(key(1), at(due_ms)).unwrap();
        }
        let notified = waits.receipt(receipt(1, number), at(now_ms));
        assert_eq!(notified, ends.then_some(1), "attempt {number} after {now_ms} ms");
        assert_eq!(waits.is_empty(), ends);
        assert_eq!(waits.receipt(receipt(1, number), at(now_ms)), None, "a wait ends once");
    }
}

#[test]
fn a_receipt_from_another_device_ends_nothing() {
    let mut waits = Waits::new(1, Bugs::NONE);
    begin(&mut waits, 1, 0).unwrap();
    let forged = Attempt { peer: Did([2; 20]), ..receipt(1, 1) };
    assert_eq!(waits.receipt(forged, at(1)), None);
    assert_eq!(waits.len(), 1);
}

#[test]
fn a_full_table_refuses_new_sends_and_keeps_existing_ones() {
    let mut waits = Waits::new(256, Bugs::NONE);
    for message in 0..=255 {
        begin(&mut waits, message, 0).unwrap();
    }
    let other = (Did([2; 20]), MessageId([0; 16]));
    let mut refused = |now_ms| waits.begin(other, (WINDOW, Jitter::default()), 0, at(now_ms));
    assert_eq!(refused(0), Err(NoPlace::WaitsFull { limit: 256 }));
    let (_, id) = key(7);
    assert_eq!(begin(&mut waits, 7, 0), Err(NoPlace::AlreadyWaiting { message: id }));
    for message in 0..=255 {
        assert_eq!(waits.receipt(receipt(message, 1), at(1)), Some(message));
    }
}

#[test]
fn a_finished_or_cancelled_send_frees_its_slot() {
    let mut waits = Waits::new(1, Bugs::NONE);
    begin(&mut waits, 1, 0).unwrap();
    assert!(waits.give_up(key(1)));
    assert!(!waits.give_up(key(1)));
    begin(&mut waits, 2, 0).unwrap();
    for due_ms in [10_000, 12_000, 22_000, 27_000, 37_000] {
        assert!(waits.is_full(), "it keeps its place between attempts");
        waits.due(key(2), at(due_ms)).unwrap();
    }
    begin(&mut waits, 3, 37_000).unwrap();
}

#[derive(Clone, Copy, Debug)]
enum Action {
    Begin(u8),
    Receipt(u8, u32),
    Due(u8),
    GiveUp(u8),
    Pass(u64),
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let message = 0..5u8;
    let action = prop_oneof![
        message.clone().prop_map(Action::Begin),
        (message.clone(), 1..5u32).prop_map(|(message, number)| Action::Receipt(message, number)),
        message.clone().prop_map(Action::Due),
        message.prop_map(Action::GiveUp),
        (0..8_000u64).prop_map(Action::Pass),
    ];
    proptest::collection::vec(action, 0..200)
}

proptest! {
    #[test]
    fn every_send_ends_once_and_attempts_follow_one_another(actions in actions()) {
        let mut waits = Waits::new(3, Bugs::NONE);
        // The current attempt number of each send that has not ended.
        let mut open = [None; 5];
        let mut now_ms = 0;
        for action in actions {
            let waiting = open.iter().flatten().count();
            prop_assert_eq!(waits.len(), waiting);
            match action {
                Action::Pass(ms) => now_ms += ms,
                Action::Begin(message) => {
                    let may = open[usize::from(message)].is_none() && waiting < 3;
                    prop_assert_eq!(begin(&mut waits, message, now_ms).is_ok(), may);
                    if may {
                        open[usize::from(message)] = Some(1);
                    }
                }
                Action::Receipt(message, number) => {
                    if let Some(notified) = waits.receipt(receipt(message, number), at(now_ms)) {
                        prop_assert_eq!((notified, open[usize::from(message)].take()), (message, Some(number)));
                    }
                }
                Action::Due(message) => match (waits.due(key(message), at(now_ms)), &mut open[usize::from(message)]) {
                    (None, _) => {}
                    (Some(Due::TimedOut { number, next }), open) => {
                        prop_assert_eq!(*open, Some(number));
                        prop_assert_eq!(next.is_none(), number == 1 + RETRY_DELAYS.len() as u32);
                        if next.is_none() {
                            *open = None;
                        }
                    }
                    (Some(Due::Again(begins)), open) => {
                        prop_assert_eq!(begins.closes, at(now_ms).plus(WINDOW));
                        prop_assert_eq!(open.replace(begins.number), Some(begins.number - 1));
                    }
                },
                Action::GiveUp(message) => {
                    prop_assert_eq!(waits.give_up(key(message)), open[usize::from(message)].take().is_some());
                }
            }
        }
    }
}

#[cfg(feature = "bugs")]
mod bugs {
    use super::*;

    /// The results of `judge` with and without the bug.
    fn with_and_without<T>(bug: Bug, judge: impl Fn(Bugs) -> T) -> [T; 2] {
        [Bugs::NONE.with(bug), Bugs::NONE].map(judge)
    }

    #[test]
    fn full_waits_that_evict_strand_the_oldest() {
        let [evicts, refuses] = with_and_without(Bug::FullWaitsEvict, |bugs| {
            let mut waits = Waits::new(2, bugs);
            let _ = [1, 2, 3].map(|message| begin(&mut waits, message, message.into()));
            [1, 2, 3].map(|message| waits.receipt(receipt(message, 1), at(4)))
        });
        assert_eq!((evicts, refuses), ([None, Some(2), Some(3)], [Some(1), Some(2), None]));
    }

    #[test]
    fn a_receipt_matched_by_message_closes_the_wait_of_another_attempt() {
        let closed = with_and_without(Bug::ReceiptMatchedByMessage, |bugs| {
            let mut waits = Waits::new(1, bugs);
            begin(&mut waits, 1, 0).unwrap();
            let _ = [10_000, 12_000].map(|due_ms| waits.due(key(1), at(due_ms)).unwrap());
            waits.receipt(receipt(1, 1), at(12_001)).is_some()
        });
        assert_eq!(closed, [true, false]);
    }

    #[test]
    fn a_late_receipt_that_counts_acknowledges_an_attempt_that_timed_out() {
        let both = with_and_without(Bug::LateReceiptCounts, |bugs| {
            let mut waits = Waits::new(1, bugs);
            begin(&mut waits, 1, 0).unwrap();
            let timed_out = matches!(waits.due(key(1), at(10_000)), Some(Due::TimedOut { number: 1, .. }));
            timed_out && waits.receipt(receipt(1, 1), at(10_000)).is_some()
        });
        assert_eq!(both, [true, false]);
    }

    #[test]
    fn without_jitter_two_devices_retry_at_the_same_instants() {
        let in_phase = with_and_without(Bug::NoJitter, |bugs| {
            unanswered(Jitter([9_000, 500]), bugs) == unanswered(Jitter([60_000, 7]), bugs)
        });
        assert_eq!(in_phase, [true, false]);
    }

    #[test]
    fn unbounded_retries_never_end() {
        let ended = with_and_without(Bug::UnboundedRetries, |bugs| unanswered(Jitter::default(), bugs).1);
        assert_eq!(ended, [None, Some(37_000)]);
    }

    #[test]
    fn waits_that_are_kept_after_their_timeout_refuse_for_ever() {
        let refused = with_and_without(Bug::WaitKeptAfterTimeout, |bugs| {
            let mut waits = Waits::new(1, bugs);
            begin(&mut waits, 1, 0).unwrap();
            for due_ms in [10_000, 12_000, 22_000, 27_000, 37_000] {
                waits.due(key(1), at(due_ms)).unwrap();
            }
            begin(&mut waits, 2, 1_000_000_000).is_err()
        });
        assert_eq!(refused, [true, false]);
    }
}
