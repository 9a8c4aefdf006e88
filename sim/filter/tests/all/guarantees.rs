//! Future timestamps, renewal, empty windows and several senders.
//!
//! Most tests show that a filter with a typical bug passes until the promise includes the property, that it
//! then fails with the expected sequence, and that the fixed filter passes.

use crate::filters::{BitmaskWindow, Bug};
use crate::{failure_summary, panic_message};
use groundhog_filter::{Filter, Item, Promise, Refuses, check, with_sender};
use std::collections::BTreeMap;

/// How far a timestamp may be from the receiver's clock. It is also the lifetime of an item.
const TOLERANCE_MS: u64 = 300_000;
const CLOCK_UNIT_MS: u64 = 1_000;
const CAPACITY: usize = 8;
const CACHE_PROMISE: Promise =
    Promise::capacity(CAPACITY as u64, Refuses).lifetime(TOLERANCE_MS, CLOCK_UNIT_MS);

/// Accepts timestamps within the tolerance and keeps each nonce until `expiry`.
fn nonce_cache(expiry: fn(&Item) -> u64) -> impl Filter {
    let mut seen = BTreeMap::new();
    with_sender(move |sender, item| {
        seen.retain(|_, until_ms| *until_ms >= item.now_ms);
        let key = (sender, item.number);
        let is_fresh = item.now_ms.abs_diff(item.issued_ms) <= TOLERANCE_MS;
        let accepted = is_fresh && seen.len() < CAPACITY && !seen.contains_key(&key);
        if accepted {
            seen.insert(key, expiry(item));
        }
        accepted
    })
}

#[test]
fn a_nonce_must_outlive_its_future_timestamp() {
    let promise = CACHE_PROMISE.refuses_expired().future_timestamps(TOLERANCE_MS);
    // This cache forgets a future-dated nonce while its timestamp is still fresh.
    let expiring_from_arrival = || nonce_cache(|item| item.now_ms + TOLERANCE_MS);
    check(CACHE_PROMISE.refuses_expired(), expiring_from_arrival);
    assert_eq!(
        failure_summary(promise, expiring_from_arrival),
        "accepted twice: 0 dated 2000 ms ahead, 0 after 301000 ms"
    );
    // Either fix works: count from the timestamp, or keep each nonce for twice as long.
    for promise in [promise, promise.senders(3)] {
        check(promise, || nonce_cache(|item| item.issued_ms + TOLERANCE_MS));
        check(promise, || nonce_cache(|item| item.now_ms + 2 * TOLERANCE_MS));
    }
}

#[test]
fn a_window_must_start_empty() {
    // This window refuses every number below the first one that it received.
    let starts_full = || {
        let mut window = BitmaskWindow::new(Bug::None);
        let mut first = None;
        move |item: &Item| {
            let first_number = *first.get_or_insert(item.number);
            item.number >= first_number && window.accepts(item)
        }
    };
    check(Promise::window(64), starts_full);
    let promise = Promise::window(64).starts_empty();
    assert_eq!(failure_summary(promise, starts_full), "refused a new item: 1, 0");
    check(promise.epochs(), || BitmaskWindow::new(Bug::None));
}

struct TtlEntry {
    /// When the entry was inserted or last renewed.
    since_ms: u64,
    renewals: u32,
}

/// Keeps each number for `ttl_ms`. A duplicate restarts that time, up to `max_renewals` times.
fn ttl_cache(max_renewals: u32, ttl_ms: u64) -> impl Filter {
    let mut seen = BTreeMap::<u64, TtlEntry>::new();
    move |item: &Item| {
        seen.retain(|_, entry| item.now_ms - entry.since_ms < ttl_ms);
        if let Some(entry) = seen.get_mut(&item.number) {
            if entry.renewals < max_renewals {
                entry.since_ms = item.now_ms;
                entry.renewals += 1;
            }
            return false;
        }
        let has_room = seen.len() < CAPACITY;
        if has_room {
            seen.insert(item.number, TtlEntry { since_ms: item.now_ms, renewals: 0 });
        }
        has_room
    }
}

#[test]
fn a_duplicate_must_renew_its_entry() {
    let never_renews = || ttl_cache(0, TOLERANCE_MS);
    check(CACHE_PROMISE, never_renews);
    assert_eq!(
        failure_summary(CACHE_PROMISE.renews(), never_renews),
        "accepted twice: 0, 0 after 1000 ms, 0 after 300000 ms"
    );
    let renews_only_twice = || ttl_cache(2, TOLERANCE_MS);
    assert!(failure_summary(CACHE_PROMISE.renews(), renews_only_twice).starts_with("accepted twice"));
    // An entry may or may not exist at the instant of its expiry.
    for ttl_ms in [TOLERANCE_MS, TOLERANCE_MS + 1] {
        check(CACHE_PROMISE.renews(), || ttl_cache(u32::MAX, ttl_ms));
    }
}

/// One window per sender, in a table that is cleared if it overflows.
fn window_per_sender(max_senders: usize) -> impl Filter {
    let mut windows = BTreeMap::new();
    with_sender(move |sender, item| {
        if windows.len() == max_senders && !windows.contains_key(&sender) {
            windows.clear();
        }
        windows.entry(sender).or_insert_with(|| BitmaskWindow::new(Bug::None)).accepts(item)
    })
}

#[test]
fn senders_must_not_share_or_evict_windows() {
    let promise = Promise::window(64).senders(100);
    let one_window_for_all = || {
        let mut window = BitmaskWindow::new(Bug::None);
        with_sender(move |_, item| window.accepts(item))
    };
    let text = panic_message(|| check(promise, one_window_for_all));
    assert!(text.starts_with("refused a new item: 0 from sender 0, 0 from sender 1\n"), "{text}");
    assert!(text.contains("assert!(filter.accepts_from(1, &Item::new(0)));"), "{text}");
    // A table for 99 senders forgets its windows when the hundredth sender arrives.
    assert!(failure_summary(promise, || window_per_sender(99)).starts_with("accepted twice"));
    check(promise.epochs().forged(), || window_per_sender(100));
}

#[test]
fn one_sender_must_not_move_the_window_of_another() {
    let make = || {
        let mut windows = window_per_sender(2);
        // The bug: all senders share the highest number.
        let mut highest = 0;
        with_sender(move |sender, item| {
            highest = item.number.max(highest);
            highest - item.number < 64 && windows.accepts_from(sender, item)
        })
    };
    assert!(
        failure_summary(Promise::window(64).senders(2), make)
            .starts_with("refused a new item: 64 from sender")
    );
}

#[test]
fn incomplete_promises_are_explained() {
    let window = Promise::window(2);
    for (promise, expected) in [
        (window.renews(), "renews() needs a lifetime"),
        (window.future_timestamps(5), "future_timestamps() needs a lifetime"),
        (CACHE_PROMISE.future_timestamps(5), "not a multiple of 1000"),
        (window.senders(0), "from 1 to 4,096"),
        (window.senders(2), "use with_sender"),
    ] {
        let text = panic_message(|| check(promise, || BitmaskWindow::new(Bug::None)));
        assert!(text.contains(expected), "{text}");
    }
}
