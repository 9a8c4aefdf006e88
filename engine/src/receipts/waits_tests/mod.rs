//! Tests of the wait table, which tracks the sends that wait for a receipt.
//!
//! Times are in milliseconds, and a message is named by one byte. The table stores a handle with each send,
//! and `receipt` returns it if the receipt ends the wait. Here the handle is the same byte.

#[cfg(feature = "bugs")]
mod bugs;
mod model;

use super::{Begins, Due, Jitter, NoPlace, Waits};
use crate::bugs::Bugs;
use crate::identity::Did;
use crate::receipts::frame::{Attempt, MessageId};
use crate::receipts::waits::ATTEMPTS;
use crate::units::MonotonicNs;
use std::time::Duration;

/// The message of the tests that need only one.
const MESSAGE: u8 = 1;
const ONE_SLOT: usize = 1;
const WINDOW: Duration = Duration::from_secs(10);
/// The deadlines of an unanswered send without jitter: three windows, with delays of 2 s and 5 s between
/// them.
const DEADLINES_MS: [u64; 5] = [10_000, 12_000, 22_000, 27_000, 37_000];
/// The first window closes, and the second attempt begins.
const UNTIL_SECOND_ATTEMPT_MS: [u64; 2] = [DEADLINES_MS[0], DEADLINES_MS[1]];

fn at_ms(ms: u64) -> MonotonicNs {
    MonotonicNs(ms * 1_000_000)
}

fn key(message: u8) -> (Did, MessageId) {
    (Did([1; 20]), MessageId([message; 16]))
}

/// The receipt for attempt `number` of a message.
fn receipt_for(message: u8, number: u32) -> Attempt {
    let (peer, message) = key(message);
    Attempt { peer, message, number }
}

/// Adds a send without jitter, and begins its first attempt.
fn begin(waits: &mut Waits<u8>, message: u8, now: MonotonicNs) -> Result<Begins, NoPlace> {
    waits.begin(key(message), (WINDOW, Jitter::default()), message, now)
}

#[derive(Debug, PartialEq)]
struct Schedule {
    /// The number and start time of each attempt.
    attempts: Vec<(u32, u64)>,
    /// When the send failed, or `None` if it was still retrying.
    ended_ms: Option<u64>,
}

/// Runs a send that gets no receipt, for at most 5 attempts.
fn run_unanswered(jitter: Jitter, bugs: Bugs) -> Schedule {
    let mut waits = Waits::new(ONE_SLOT, ATTEMPTS, bugs);
    let mut deadline = waits.begin(key(MESSAGE), (WINDOW, jitter), (), at_ms(0)).unwrap().closes;
    let mut attempts = vec![(1, 0)];
    while attempts.len() < 5 {
        assert_eq!(waits.due(key(MESSAGE), MonotonicNs(deadline.0 - 1)), None, "nothing is due early");
        match waits.due(key(MESSAGE), deadline).expect("it is due") {
            Due::TimedOut { next: Some(next), .. } => deadline = next,
            Due::TimedOut { next: None, .. } => {
                return Schedule { attempts, ended_ms: Some(deadline.0 / 1_000_000) };
            }
            Due::Again(Begins { number, closes }) => {
                attempts.push((number, deadline.0 / 1_000_000));
                deadline = closes;
            }
        }
    }
    Schedule { attempts, ended_ms: None }
}

#[test]
fn three_attempts_are_made_and_no_more() {
    let schedule = run_unanswered(Jitter::default(), Bugs::NONE);
    assert_eq!(
        schedule,
        Schedule { attempts: vec![(1, 0), (2, 12_000), (3, 27_000)], ended_ms: Some(37_000) }
    );
}

#[test]
fn jitter_adds_up_to_a_fifth_of_a_second_to_each_retry() {
    let schedule = run_unanswered(Jitter([u16::MAX; 2]), Bugs::NONE);
    assert_eq!(
        schedule,
        Schedule { attempts: vec![(1, 0), (2, 12_200), (3, 27_400)], ended_ms: Some(37_400) }
    );
    // Just under half of the maximum delays the second attempt by 99 ms, and so the third as well.
    assert_eq!(
        run_unanswered(Jitter([u16::MAX / 2, 0]), Bugs::NONE).attempts[1..],
        [(2, 12_099), (3, 27_099)]
    );
}

#[test]
fn a_receipt_counts_until_its_window_closes_and_for_its_own_attempt() {
    // Arrival time, attempt number, and whether the receipt ends the wait. The second attempt begins at 12 s.
    for (now_ms, number, ends_wait) in [
        (0, 1, true),
        (9_900, 1, true),
        (9_999, 1, true),
        (10_000, 1, false),
        (10_100, 1, false),
        (12_500, 1, false),
        (12_500, 2, true),
        (12_500, 3, false),
    ] {
        let mut waits = Waits::new(ONE_SLOT, ATTEMPTS, Bugs::NONE);
        begin(&mut waits, MESSAGE, at_ms(0)).unwrap();
        for due_ms in UNTIL_SECOND_ATTEMPT_MS.into_iter().filter(|due_ms| now_ms >= *due_ms) {
            waits.due(key(MESSAGE), at_ms(due_ms)).unwrap();
        }
        let notified = waits.receipt(receipt_for(MESSAGE, number), at_ms(now_ms));
        assert_eq!(notified, ends_wait.then_some(MESSAGE), "attempt {number} after {now_ms} ms");
        assert_eq!(waits.is_empty(), ends_wait);
        assert_eq!(waits.receipt(receipt_for(MESSAGE, number), at_ms(now_ms)), None, "a wait ends once");
    }
}

#[test]
fn a_receipt_from_another_device_ends_nothing() {
    let mut waits = Waits::new(ONE_SLOT, ATTEMPTS, Bugs::NONE);
    begin(&mut waits, MESSAGE, at_ms(0)).unwrap();
    let forged = Attempt { peer: Did([2; 20]), ..receipt_for(MESSAGE, 1) };
    assert_eq!(waits.receipt(forged, at_ms(1)), None);
    assert_eq!(waits.len(), 1);
}

#[test]
fn a_full_table_refuses_new_sends_and_keeps_existing_ones() {
    let mut waits = Waits::new(256, ATTEMPTS, Bugs::NONE);
    for message in 0..=255 {
        begin(&mut waits, message, at_ms(0)).unwrap();
    }
    let other = (Did([2; 20]), MessageId([0; 16]));
    let refused = waits.begin(other, (WINDOW, Jitter::default()), 0, at_ms(0));
    assert_eq!(refused, Err(NoPlace::WaitsFull { limit: 256 }));
    // A message that is already waiting gets its own error, even though the table is full.
    let (_, id) = key(7);
    assert_eq!(begin(&mut waits, 7, at_ms(0)), Err(NoPlace::AlreadyWaiting { message: id }));
    for message in 0..=255 {
        assert_eq!(waits.receipt(receipt_for(message, 1), at_ms(1)), Some(message));
    }
}

#[test]
fn a_finished_or_cancelled_send_frees_its_slot() {
    let mut waits = Waits::new(ONE_SLOT, ATTEMPTS, Bugs::NONE);
    begin(&mut waits, MESSAGE, at_ms(0)).unwrap();
    assert!(waits.give_up(key(MESSAGE)));
    assert!(!waits.give_up(key(MESSAGE)));
    // A second message takes the slot until its last deadline, and then a third one can.
    begin(&mut waits, 2, at_ms(0)).unwrap();
    for due_ms in DEADLINES_MS {
        assert!(waits.is_full(), "it keeps its slot between attempts");
        waits.due(key(2), at_ms(due_ms)).unwrap();
    }
    begin(&mut waits, 3, at_ms(37_000)).unwrap();
}
