//! Correct filters, which must always pass.

use crate::filters::{Bloom, Bug::None as NoBug, Log, Mask, Ring, Saved, Wrapping};
use groundhog_filter::{check, All, Filter, Forgets, Highest, Item, Promise, Refuses};
use std::collections::{BTreeMap, BTreeSet};

#[test]
fn a_bitmask_window_passes() {
    check(Promise::window(64), || Mask::new(NoBug));
    check(Promise::window(64).forged().epochs().restart_keeps(All), || Mask::new(NoBug));
    check(Promise::window(64).numbers(0..=u64::MAX), || Mask::new(NoBug));
    check(Promise::window(64).numbers(0..=2), || Mask::new(NoBug));
}

#[test]
fn a_window_may_be_larger_than_promised() {
    for reach in [7, 8, 9, 100] {
        check(Promise::window(8), || {
            let mut seen = BTreeSet::new();
            let mut highest = 0;
            move |item: &Item| {
                highest = item.number.max(highest);
                highest - item.number <= reach && seen.insert(item.number)
            }
        });
    }
}

#[test]
fn a_ring_of_words_passes() {
    for words in [2, 3, 17, 129] {
        let promise = Promise::window((words as u64 - 1) * 64).forged();
        check(promise, || {
            let mut ring = Ring::new(NoBug, words);
            move |item: &Item| item.authentic && ring.accepts(item.number)
        });
    }
}

#[test]
fn a_window_over_wrapping_numbers_passes() {
    check(Promise::window(64).numbers(0..=u16::MAX.into()).wraps(), || {
        let mut window = Wrapping::new(NoBug);
        move |item: &Item| window.accepts(item.number as u16)
    });
}

#[test]
fn a_counter_that_limits_jumps_passes() {
    check(Promise::window(1).numbers(1..=u32::MAX.into()).ahead(16_384), || {
        let mut highest = 0;
        move |item: &Item| {
            let new = item.number > highest && item.number - highest <= 16_385;
            highest = if new { item.number } else { highest };
            new
        }
    });
}

#[test]
fn a_periodically_saved_counter_passes() {
    check(Promise::window(1).restart_keeps(Highest { skips: Saved::EVERY }), || Saved::new(NoBug));
}

#[test]
fn logs_that_refuse_when_full_pass() {
    for room in [1, 2, 64] {
        check(Promise::capacity(room as u64, Refuses).restart_keeps(All), || Log::refusing(NoBug, room));
        let promise = Promise::capacity(room as u64, Refuses).lifetime(10_000, 1_000);
        check(promise.refuses_expired().restart_keeps(All), || Log::refusing(NoBug, room).expiring(10_000));
    }
}

#[test]
fn logs_that_evict_when_full_pass() {
    for room in [1, 2, 64] {
        check(Promise::capacity(room as u64, Forgets), || Log::first_in_first_out(NoBug, room));
        check(Promise::capacity(room as u64, Forgets), || Log::least_recently_used(NoBug, room));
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
    check(Promise::capacity(1_000, Refuses).may_refuse_one_in(50), || {
        let mut bloom = Bloom::new(NoBug, 1_000);
        move |item: &Item| bloom.accepts(item.nonce())
    });
}

#[test]
fn a_log_that_counts_the_lifetime_from_arrival_passes() {
    check(Promise::capacity(8, Refuses).lifetime(60_000, 1_000), || {
        let mut until_s = BTreeMap::new();
        move |item: &Item| {
            let now_s = item.now_ms / 1_000;
            until_s.retain(|_, until| *until >= now_s);
            let new = until_s.len() < 8 && !until_s.contains_key(&item.number);
            if new {
                until_s.insert(item.number, now_s + 60);
            }
            new
        }
    });
}

#[test]
fn a_two_generation_cache_passes() {
    check(Promise::capacity(100, Forgets).forged(), || {
        let mut older = BTreeSet::new();
        let mut newer = BTreeSet::new();
        move |item: &Item| {
            let new = item.authentic && !older.contains(&item.number) && newer.insert(item.number);
            if newer.len() == 100 {
                older = std::mem::take(&mut newer);
            }
            new
        }
    });
}

/// A window that saves the end of a lease of 32 numbers, and refuses everything below it after a restart.
struct Leased {
    seen: BTreeSet<u64>,
    highest: u64,
    lowest: u64,
    lease: u64,
}

impl Filter for Leased {
    fn accepts(&mut self, item: &Item) -> bool {
        if !item.authentic || item.number < self.lowest.max(self.highest.saturating_sub(63)) {
            return false;
        }
        self.highest = self.highest.max(item.number);
        if self.highest >= self.lease {
            self.lease = self.highest + 32;
        }
        self.seen.insert(item.number)
    }

    fn restart(&mut self) {
        *self = Self { seen: BTreeSet::new(), highest: self.lease, lowest: self.lease, lease: self.lease };
    }
}

#[test]
fn a_window_that_saves_a_lease_passes() {
    check(Promise::window(64).restart_keeps(Highest { skips: 32 }).forged(), || Leased {
        seen: BTreeSet::new(),
        highest: 0,
        lowest: 0,
        lease: 0,
    });
}

/// Accepts each number once, if it is less than `ahead` above the next expected one.
struct Near {
    next: u64,
    ahead: u64,
    seen: std::collections::BTreeSet<u64>,
}

impl Filter for Near {
    fn accepts(&mut self, item: &Item) -> bool {
        let is_near = item.number < self.next + self.ahead;
        let is_new = is_near && self.seen.insert(item.number);
        self.next = self.next.max(if is_new { item.number + 1 } else { 0 });
        is_new
    }
}

#[test]
fn the_first_item_also_respects_the_jump_limit() {
    for first in [0, 1, 7] {
        let promise = Promise::window(64).numbers(first..=1 << 40).ahead(100);
        check(promise, || Near { next: first, ahead: 100, seen: Default::default() });
    }
}
