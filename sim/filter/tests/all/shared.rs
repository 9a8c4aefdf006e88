//! Filters that threads share.

use crate::complaint;
use crate::filters::{Bug, Mask};
use groundhog_filter::{check_shared, Filter, Forgets, Item, Promise, Refuses};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Mutex;

#[test]
fn a_window_under_one_lock_accepts_nothing_twice() {
    check_shared(Promise::window(64), || {
        let window = Mutex::new(Mask::new(Bug::None));
        move |item: &Item| window.lock().unwrap().accepts(item)
    });
}

#[test]
fn a_log_that_looks_and_then_writes_accepts_some_twice() {
    let text = complaint(|| {
        check_shared(Promise::capacity(1_000, Refuses), || {
            let seen = Mutex::new(BTreeSet::new());
            move |item: &Item| {
                let new = !seen.lock().unwrap().contains(&item.number);
                std::thread::yield_now();
                new && {
                    seen.lock().unwrap().insert(item.number);
                    true
                }
            }
        })
    });
    assert!(text.starts_with("accepted twice: "), "{text}");
    assert!(text.contains(" items that two threads offered at once"), "{text}");
    assert!(text.contains("The count depends on thread scheduling"), "{text}");
}

#[test]
fn bits_that_are_read_and_then_written_lose_those_of_another_thread() {
    let text = complaint(|| {
        check_shared(Promise::window(64), || {
            let words: Vec<AtomicU64> = (0..1_024).map(|_| AtomicU64::new(0)).collect();
            move |item: &Item| {
                let (word, bit) =
                    (&words[(item.number / 64) as usize % words.len()], 1 << (item.number % 64));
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
    let text = complaint(|| {
        check_shared(Promise::window(64), || {
            let window = Mutex::new(Mask::new(Bug::None));
            move |item: &Item| {
                assert!(item.number < 100, "the hundredth item");
                window.lock().unwrap().accepts(item)
            }
        })
    });
    assert_eq!(text, "the hundredth item");
}

#[test]
fn a_log_that_forgets_all_but_one_cannot_be_judged() {
    let text = complaint(|| check_shared(Promise::capacity(1, Forgets), || |_: &Item| true));
    assert!(text.contains("a capacity of at least 2"), "{text}");
}
