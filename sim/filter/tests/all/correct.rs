//! Correct filters of many designs, which must always pass.

use crate::filters::{
    BitmaskWindow, Bloom, Bug::None as NoBug, Log, RingWindow, SavedCounter, WrappingWindow,
};
use groundhog_filter::{All, Filter, Forgets, Highest, Item, Promise, Refuses, check};
use std::collections::{BTreeMap, BTreeSet};

/// The resolution of the clock of each filter whose items expire.
const CLOCK_UNIT_MS: u64 = 1_000;

#[test]
fn a_bitmask_window_passes() {
    check(Promise::window(64), || BitmaskWindow::new(NoBug));
    check(Promise::window(64).forged().epochs().restart_keeps(All), || BitmaskWindow::new(NoBug));
    check(Promise::window(64).numbers(0..=u64::MAX), || BitmaskWindow::new(NoBug));
    check(Promise::window(64).numbers(0..=2), || BitmaskWindow::new(NoBug));
}

#[test]
fn the_refusal_rate_is_measured_only_with_numbers_in_the_promised_range() {
    // The sample of 500 items is larger than the range.
    const LAST: u64 = 99;
    check(Promise::window(64).numbers(0..=LAST).may_refuse_one_in(50), || {
        let mut seen = BTreeSet::new();
        move |item: &Item| item.number <= LAST && seen.insert(item.number)
    });
}

#[test]
fn a_window_may_be_larger_than_promised() {
    // The promised window of 8 reaches 7 below the highest number.
    for max_lag in [7, 8, 9, 100] {
        check(Promise::window(8), || {
            let mut seen = BTreeSet::new();
            let mut highest = 0;
            move |item: &Item| {
                highest = item.number.max(highest);
                highest - item.number <= max_lag && seen.insert(item.number)
            }
        });
    }
}

#[test]
fn a_ring_of_words_passes() {
    for words in [2, 3, 17, 129] {
        // One word of the ring is spare.
        let promise = Promise::window((words as u64 - 1) * 64).forged();
        check(promise, || {
            let mut ring = RingWindow::new(NoBug, words);
            move |item: &Item| item.authentic && ring.accepts(item.number)
        });
    }
}

#[test]
fn a_window_over_wrapping_numbers_passes() {
    check(Promise::window(64).numbers(0..=u16::MAX.into()).wraps(), || {
        let mut window = WrappingWindow::new(NoBug);
        move |item: &Item| window.accepts(item.number as u16)
    });
}

#[test]
fn a_counter_that_limits_jumps_passes() {
    check(Promise::window(1).numbers(1..=u32::MAX.into()).ahead(16_384), || {
        let mut highest = 0;
        move |item: &Item| {
            // The filter allows slightly longer jumps than it promises.
            let is_new = item.number > highest && item.number - highest <= 16_385;
            if is_new {
                highest = item.number;
            }
            is_new
        }
    });
}

#[test]
fn a_periodically_saved_counter_passes() {
    check(Promise::window(1).restart_keeps(Highest { skips: SavedCounter::SAVE_INTERVAL }), || {
        SavedCounter::new(NoBug)
    });
}

#[test]
fn logs_that_refuse_when_full_pass() {
    const LIFETIME_MS: u64 = 10_000;
    for capacity in [1, 2, 64] {
        check(Promise::capacity(capacity as u64, Refuses).restart_keeps(All), || {
            Log::refusing(NoBug, capacity)
        });
        let promise = Promise::capacity(capacity as u64, Refuses).lifetime(LIFETIME_MS, CLOCK_UNIT_MS);
        check(promise.refuses_expired().restart_keeps(All), || {
            Log::refusing(NoBug, capacity).expiring(LIFETIME_MS)
        });
    }
}

#[test]
fn logs_that_evict_when_full_pass() {
    for capacity in [1, 2, 64] {
        check(Promise::capacity(capacity as u64, Forgets), || Log::first_in_first_out(NoBug, capacity));
        check(Promise::capacity(capacity as u64, Forgets), || Log::least_recently_used(NoBug, capacity));
    }
}

#[test]
fn an_unbounded_set_passes() {
    check(Promise::capacity(u64::MAX, Refuses), || {
        let mut seen = BTreeSet::new();
        move |item: &Item| seen.insert(item.nonce::<12>())
    });
}

#[test]
fn a_bloom_filter_passes() {
    const CAPACITY: usize = 1_000;
    check(Promise::capacity(CAPACITY as u64, Refuses).may_refuse_one_in(50), || {
        let mut bloom = Bloom::new(NoBug, CAPACITY);
        move |item: &Item| bloom.accepts(item.nonce())
    });
}

#[test]
fn a_log_that_counts_the_lifetime_from_arrival_passes() {
    const CAPACITY: usize = 8;
    const LIFETIME_S: u64 = 60;
    check(Promise::capacity(CAPACITY as u64, Refuses).lifetime(LIFETIME_S * 1_000, CLOCK_UNIT_MS), || {
        let mut expiry_s = BTreeMap::new();
        move |item: &Item| {
            let now_s = item.now_ms / 1_000;
            expiry_s.retain(|_, expires_s| *expires_s >= now_s);
            let is_new = expiry_s.len() < CAPACITY && !expiry_s.contains_key(&item.number);
            if is_new {
                expiry_s.insert(item.number, now_s + LIFETIME_S);
            }
            is_new
        }
    });
}

#[test]
fn a_two_generation_cache_passes() {
    check(Promise::capacity(100, Forgets).forged(), || {
        let mut older = BTreeSet::new();
        let mut newer = BTreeSet::new();
        move |item: &Item| {
            let is_new = item.authentic && !older.contains(&item.number) && newer.insert(item.number);
            // A full generation replaces the older one, so at least the last 100 items are remembered.
            if newer.len() == 100 {
                older = std::mem::take(&mut newer);
            }
            is_new
        }
    });
}

/// A window of 64 numbers that saves only a lease: a bound up to 32 above the highest accepted number. After
/// a restart it refuses everything below that bound.
struct LeasedWindow {
    seen: BTreeSet<u64>,
    highest: u64,
    /// Lower numbers may have been accepted before the last restart.
    lowest: u64,
    /// The saved bound, which is above every accepted number.
    lease_end: u64,
}

impl Filter for LeasedWindow {
    fn accepts(&mut self, item: &Item) -> bool {
        let window_start = self.highest.saturating_sub(63);
        if !item.authentic || item.number < self.lowest.max(window_start) {
            return false;
        }
        self.highest = self.highest.max(item.number);
        if self.highest >= self.lease_end {
            self.lease_end = self.highest + 32;
        }
        self.seen.insert(item.number)
    }

    fn restart(&mut self) {
        *self = Self {
            seen: BTreeSet::new(),
            highest: self.lease_end,
            lowest: self.lease_end,
            lease_end: self.lease_end,
        };
    }
}

#[test]
fn a_window_that_saves_a_lease_passes() {
    check(Promise::window(64).restart_keeps(Highest { skips: 32 }).forged(), || LeasedWindow {
        seen: BTreeSet::new(),
        highest: 0,
        lowest: 0,
        lease_end: 0,
    });
}

/// Accepts each number once, if it is less than `ahead` above the next expected one.
struct JumpLimitedSet {
    next: u64,
    ahead: u64,
    seen: BTreeSet<u64>,
}

impl Filter for JumpLimitedSet {
    fn accepts(&mut self, item: &Item) -> bool {
        let is_near = item.number < self.next + self.ahead;
        let is_new = is_near && self.seen.insert(item.number);
        if is_new {
            self.next = self.next.max(item.number + 1);
        }
        is_new
    }
}

#[test]
fn the_first_item_also_respects_the_jump_limit() {
    for first in [0, 1, 7] {
        let promise = Promise::window(64).numbers(first..=1 << 40).ahead(100);
        check(promise, || JumpLimitedSet { next: first, ahead: 100, seen: BTreeSet::new() });
    }
}
