//! Tests of `check_shared`, with filters that two threads share.

use crate::filters::{BitmaskWindow, Bug};
use crate::panic_message;
use groundhog_filter::{Filter, Forgets, Item, Promise, Refuses, check_shared};
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

#[test]
fn a_window_under_one_lock_accepts_nothing_twice() {
    check_shared(Promise::window(64), || {
        let window = Mutex::new(BitmaskWindow::new(Bug::None));
        move |item: &Item| window.lock().unwrap().accepts(item)
    });
}

#[test]
fn a_check_then_insert_race_is_detected() {
    let text = panic_message(|| {
        check_shared(Promise::capacity(1_000, Refuses), || {
            let seen = Mutex::new(BTreeSet::new());
            move |item: &Item| {
                // The bug: the lock is released between the check and the insert. Yielding makes the race
                // likely.
                let is_new = !seen.lock().unwrap().contains(&item.number);
                std::thread::yield_now();
                if is_new {
                    seen.lock().unwrap().insert(item.number);
                }
                is_new
            }
        })
    });
    assert!(text.starts_with("accepted twice: "), "{text}");
    assert!(text.contains(" items that two threads offered at once"), "{text}");
    assert!(text.contains("The count depends on thread scheduling"), "{text}");
}

#[test]
fn a_lost_update_of_a_bitmap_is_detected() {
    let text = panic_message(|| {
        check_shared(Promise::window(64), || {
            let words: Vec<AtomicU64> = (0..1_024).map(|_| AtomicU64::new(0)).collect();
            move |item: &Item| {
                let word = &words[(item.number / 64) as usize % words.len()];
                let bit = 1 << (item.number % 64);
                // The bug: a separate load and store instead of `fetch_or`. Yielding makes the race likely.
                let seen = word.load(Ordering::SeqCst);
                std::thread::yield_now();
                word.store(seen | bit, Ordering::SeqCst);
                seen & bit == 0
            }
        })
    });
    assert!(text.starts_with("accepted twice: "), "{text}");
}

#[test]
fn a_panic_in_one_thread_ends_both() {
    let text = panic_message(|| {
        check_shared(Promise::window(64), || {
            let window = Mutex::new(BitmaskWindow::new(Bug::None));
            move |item: &Item| {
                assert!(item.number < 100, "the hundredth item");
                window.lock().unwrap().accepts(item)
            }
        })
    });
    assert_eq!(text, "the hundredth item");
}

#[test]
fn an_evicting_log_of_one_item_cannot_be_checked() {
    let text = panic_message(|| check_shared(Promise::capacity(1, Forgets), || |_: &Item| true));
    assert!(text.contains("a capacity of at least 2"), "{text}");
}
