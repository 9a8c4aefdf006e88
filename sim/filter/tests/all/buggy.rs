//! Filters with realistic bugs, which must always be detected and shrunk to the expected sequence.
//!
//! Each expected text is the first line of the failure: the violation, then the offered numbers in order. The
//! answer to the last one is wrong. The `filters` module describes the bugs.

use crate::failure_summary;
use crate::filters::{BitmaskWindow, Bloom, Bug, Log, RingWindow, SavedCounter, WrappingWindow};
use groundhog_filter::{All, Forgets, Highest, Item, Promise, Refuses};
use std::collections::BTreeSet;

/// The capacity of each log, which the items `0..=7` fill.
const LOG_CAPACITY: usize = 8;

#[test]
fn bitmask_bugs_are_detected() {
    for (bug, expected) in [
        (Bug::ShiftsByTheFullWidth, "refused a new item: 0, 65, 64"),
        (Bug::EdgeOneTooLow, "accepted twice: 64, 0, 0"),
        (Bug::LosesTheHighest, "accepted twice: 0, 1, 0"),
        (Bug::FollowsLateItems, "accepted twice: 1, 0, 1"),
        (Bug::AcceptsBelowTheWindow, "accepted twice: 64, 0, 0"),
        (Bug::RefusesAllLateItems, "refused a new item: 0, 2, 1"),
        (Bug::MarksBeforeAuthentication, "refused a new item: forged 64, 0"),
        (Bug::MovesBeforeAuthentication, "refused a new item: forged 64, 0"),
        (Bug::KeepsItsWindowInANewEpoch, "refused a new item: 0, 0 in epoch 1"),
        (Bug::ResetsForAnOldEpoch, "accepted twice: 0, 0 in epoch 1, 0"),
        (Bug::ForgetsAtRestart, "accepted twice: 0, restart, 0"),
    ] {
        let promise = Promise::window(64).forged().epochs().restart_keeps(All);
        assert_eq!(failure_summary(promise, || BitmaskWindow::new(bug)), expected, "{bug:?}");
    }
}

#[test]
fn ring_bugs_are_detected() {
    // One word is spare, so the window is 256 numbers. A jump of 320 goes around the whole ring.
    const WORDS: usize = 5;
    for (bug, expected) in [
        (Bug::ClearsOneWordTooFew, "refused a new item: 0, 320"),
        (Bug::UsesTheWordThatIsCleared, "accepted twice: 1, 320, 1"),
        (Bug::ClearsTheRemainderOfAJump, "refused a new item: 0, 320"),
        (Bug::ClearsTheWordItIsIn, "accepted twice: 0, 1, 0"),
        (Bug::TruncatesTo32Bits, "refused a new item: 0, 4294967296"),
    ] {
        let make = || {
            let mut ring = RingWindow::new(bug, WORDS);
            move |item: &Item| ring.accepts(item.number)
        };
        assert_eq!(failure_summary(Promise::window(256), make), expected, "{bug:?}");
    }
}

#[test]
fn wraparound_bugs_are_detected() {
    for (bug, expected) in [
        // A jump is at most a quarter of the range, 16,384, so several items are needed to reach the wrap.
        (Bug::ComparesWithoutWrap, "refused a new item: 16384, 32768, 49152, 0"),
        (Bug::ClearsAtTheWrap, "accepted twice: 16321, 32705, 49089, 65473, 0, 65473"),
    ] {
        let make = || {
            let mut window = WrappingWindow::new(bug);
            move |item: &Item| window.accepts(item.number as u16)
        };
        let promise = Promise::window(64).numbers(0..=u16::MAX.into()).wraps();
        assert_eq!(failure_summary(promise, make), expected, "{bug:?}");
    }
}

#[test]
fn saved_counter_bugs_are_detected() {
    for (bug, expected) in [
        (Bug::ResumesAtTheSavedNumber, "accepted twice: 0, restart, 0"),
        (Bug::SkipsTwice, "refused a new item: restart, 17"),
    ] {
        let promise = Promise::window(1).restart_keeps(Highest { skips: SavedCounter::SAVE_INTERVAL });
        assert_eq!(failure_summary(promise, || SavedCounter::new(bug)), expected, "{bug:?}");
    }
}

#[test]
fn bugs_of_refusing_logs_are_detected() {
    const LIFETIME_MS: u64 = 10_000;
    const CLOCK_UNIT_MS: u64 = 1_000;
    for (bug, expected) in [
        (Bug::ForgetsWhenFull, "accepted twice: 0..=7, 8, 0"),
        (Bug::ForgetsTheNewest, "accepted twice: 0..=7, 8, 7"),
        (Bug::ClearsAllWhenFull, "accepted twice: 0..=7, 8, 0"),
        (Bug::FullOneTooEarly, "refused a new item: 0..=6, 7"),
        (Bug::RemembersWhatItRefused, "refused a new item: 0..=7, 8 after 2000 ms, 8 after 11000 ms"),
        (Bug::NeverForgets, "refused a new item: 0..=7, 8 after 11000 ms"),
        (Bug::ForgetsEarly, "accepted twice: 0, 0 after 9000 ms"),
        (Bug::AcceptsExpired, "accepted an expired item: 0 after 11000 ms"),
        (Bug::ForgetsAtRestart, "accepted twice: 0, restart, 0"),
    ] {
        let promise = Promise::capacity(LOG_CAPACITY as u64, Refuses)
            .lifetime(LIFETIME_MS, CLOCK_UNIT_MS)
            .refuses_expired()
            .restart_keeps(All);
        assert_eq!(
            failure_summary(promise, || Log::refusing(bug, LOG_CAPACITY).expiring(LIFETIME_MS)),
            expected,
            "{bug:?}"
        );
    }
}

#[test]
fn bugs_of_evicting_logs_are_detected() {
    for (bug, expected) in [
        (Bug::ForgetsTheNewest, "accepted twice: 0..=8, 7"),
        (Bug::ClearsAllWhenFull, "accepted twice: 0..=8, 7"),
        (Bug::FullOneTooEarly, "accepted twice: 0..=7, 0"),
    ] {
        let make = || Log::first_in_first_out(bug, LOG_CAPACITY);
        assert_eq!(
            failure_summary(Promise::capacity(LOG_CAPACITY as u64, Forgets), make),
            expected,
            "{bug:?}"
        );
    }
}

#[test]
fn an_undersized_bloom_filter_is_detected() {
    const CAPACITY: usize = 1_000;
    let make = || {
        let mut bloom = Bloom::new(Bug::TooFewBits, CAPACITY);
        move |item: &Item| bloom.accepts(item.nonce())
    };
    let expected = "refused 175 of 1000 new items, and the promise allows one in 50";
    assert_eq!(
        failure_summary(Promise::capacity(CAPACITY as u64, Refuses).may_refuse_one_in(50), make),
        expected
    );
}

#[test]
fn an_overflow_at_the_last_number_is_detected() {
    let make = || {
        // A window of 64. Bit `i` of `seen` represents the number `i` below the highest, which is `next - 1`.
        let mut next = 0u64;
        let mut seen = 0u64;
        move |item: &Item| {
            if item.number >= next {
                let jump: u32 = (item.number - next + 1).try_into().unwrap_or(64);
                seen = seen.checked_shl(jump).unwrap_or(0);
                // The bug: this overflows at `u64::MAX`.
                next = item.number + 1;
            }
            let lag = next - 1 - item.number;
            let is_new = lag < 64 && seen & (1 << lag) == 0;
            seen |= u64::from(is_new) << lag.min(63);
            is_new
        }
    };
    let expected = "panicked: 18446744073709551615";
    assert_eq!(failure_summary(Promise::window(64).numbers(0..=u64::MAX), make), expected);
}

#[test]
fn a_replay_beyond_the_promised_window_is_detected() {
    let make = || {
        let mut seen = BTreeSet::new();
        let mut highest = 0u64;
        move |item: &Item| {
            // The bug: a jump of exactly 2,048 clears the set, but the previous highest number is still
            // accepted below.
            if item.number >= highest + 2_048 {
                seen.clear();
            }
            highest = item.number.max(highest);
            highest - item.number <= 2_048 && seen.insert(item.number)
        }
    };
    assert_eq!(failure_summary(Promise::window(2_000), make), "accepted twice: 0, 2048, 0");
}
