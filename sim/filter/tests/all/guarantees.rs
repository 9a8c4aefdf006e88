//! Future timestamps, renewal, empty windows and several senders: each bug fails and its fix passes.

use crate::filters::{Bug, Mask};
use crate::{failure_summary, panic_message};
use groundhog_filter::{check, with_sender, Filter, Item, Promise, Refuses};
use std::collections::BTreeMap;

const TOLERANCE_MS: u64 = 300_000;
const ROOM: usize = 8;
const CACHE: Promise = Promise::capacity(ROOM as u64, Refuses).lifetime(TOLERANCE_MS, 1_000);

/// Accepts timestamps within the tolerance and keeps each nonce until `expiry`.
fn nonce_cache(expiry: fn(&Item) -> u64) -> impl Filter {
    let mut seen = BTreeMap::new();
    with_sender(move |sender, item| {
        seen.retain(|_, until_ms| *until_ms >= item.now_ms);
        let key = (sender, item.number);
        let is_fresh = item.now_ms.abs_diff(item.issued_ms) <= TOLERANCE_MS;
        let accepted = is_fresh && seen.len() < ROOM && !seen.contains_key(&key);
        if accepted {
            seen.insert(key, expiry(item));
        }
        accepted
    })
}

#[test]
fn a_nonce_must_outlive_its_future_timestamp() {
    let promise = CACHE.refuses_expired().future_timestamps(TOLERANCE_MS);
    let from_arrival = || nonce_cache(|item| item.now_ms + TOLERANCE_MS);
    check(CACHE.refuses_expired(), from_arrival);
    assert_eq!(
        failure_summary(promise, from_arrival),
        "accepted twice: 0 dated 2000 ms ahead, 0 after 301000 ms"
    );
    for promise in [promise, promise.senders(3)] {
        check(promise, || nonce_cache(|item| item.issued_ms + TOLERANCE_MS));
        check(promise, || nonce_cache(|item| item.now_ms + 2 * TOLERANCE_MS));
    }
}

#[test]
fn a_window_must_start_empty() {
    let starts_full = || {
        let mut window = Mask::new(Bug::None);
        let mut first = None;
        move |item: &Item| item.number >= *first.get_or_insert(item.number) && window.accepts(item)
    };
    check(Promise::window(64), starts_full);
    let promise = Promise::window(64).starts_empty();
    assert_eq!(failure_summary(promise, starts_full), "refused a new item: 1, 0");
    check(promise.epochs(), || Mask::new(Bug::None));
}

fn ttl_cache(max_renewals: u32, ttl_ms: u64) -> impl Filter {
    let mut seen = BTreeMap::<u64, (u64, u32)>::new();
    move |item: &Item| {
        seen.retain(|_, (since_ms, _)| item.now_ms - *since_ms < ttl_ms);
        if let Some((since_ms, renewals)) = seen.get_mut(&item.number) {
            if *renewals < max_renewals {
                *since_ms = item.now_ms;
                *renewals += 1;
            }
            return false;
        }
        seen.len() < ROOM && seen.insert(item.number, (item.now_ms, 0)).is_none()
    }
}

#[test]
fn a_duplicate_must_renew_its_entry() {
    check(CACHE, || ttl_cache(0, TOLERANCE_MS));
    assert_eq!(
        failure_summary(CACHE.renews(), || ttl_cache(0, TOLERANCE_MS)),
        "accepted twice: 0, 0 after 1000 ms, 0 after 300000 ms"
    );
    assert!(failure_summary(CACHE.renews(), || ttl_cache(2, TOLERANCE_MS)).starts_with("accepted twice"));
    // An entry may or may not exist at the instant of its expiry.
    for ttl_ms in [TOLERANCE_MS, TOLERANCE_MS + 1] {
        check(CACHE.renews(), || ttl_cache(u32::MAX, ttl_ms));
    }
}

/// One window per sender, in a table that is cleared if it overflows.
fn windows(max_senders: usize) -> impl Filter {
    let mut windows = BTreeMap::new();
    with_sender(move |sender, item| {
        if windows.len() == max_senders && !windows.contains_key(&sender) {
            windows.clear();
        }
        windows.entry(sender).or_insert_with(|| Mask::new(Bug::None)).accepts(item)
    })
}

#[test]
fn senders_must_not_share_or_evict_windows() {
    let promise = Promise::window(64).senders(100);
    let shared = || {
        let mut window = Mask::new(Bug::None);
        with_sender(move |_, item| window.accepts(item))
    };
    let text = panic_message(|| check(promise, shared));
    assert!(text.starts_with("refused a new item: 0 from sender 0, 0 from sender 1\n"), "{text}");
    assert!(text.contains("assert!(filter.accepts_from(1, &Item::new(0)));"), "{text}");
    assert!(failure_summary(promise, || windows(99)).starts_with("accepted twice"));
    check(promise.epochs().forged(), || windows(100));
}

#[test]
fn one_sender_must_not_move_the_window_of_another() {
    let make = || {
        let mut windows = windows(2);
        let mut highest = 0;
        with_sender(move |sender, item| {
            highest = item.number.max(highest);
            highest - item.number < 64 && windows.accepts_from(sender, item)
        })
    };
    assert!(failure_summary(Promise::window(64).senders(2), make)
        .starts_with("refused a new item: 64 from sender"));
}

#[test]
fn incomplete_promises_are_explained() {
    let window = Promise::window(2);
    for (promise, expected) in [
        (window.renews(), "renews() needs a lifetime"),
        (window.future_timestamps(5), "future_timestamps() needs a lifetime"),
        (CACHE.future_timestamps(5), "not a multiple of 1000"),
        (window.senders(0), "from 1 to 4,096"),
        (window.senders(2), "use with_sender"),
    ] {
        let text = panic_message(|| check(promise, || Mask::new(Bug::None)));
        assert!(text.contains(expected), "{text}");
    }
}
