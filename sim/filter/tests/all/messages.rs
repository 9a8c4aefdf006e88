//! Tests of the messages with which `check` panics: for a filter that fails, and for a promise that makes no
//! sense.

use crate::filters::{BitmaskWindow, Bug, Log, RingWindow};
use crate::panic_message;
use groundhog_filter::{Filter, Highest, Item, Promise, Refuses, check};
use std::cell::Cell;

/// The size of a ring whose window is 64 numbers.
const RING_WORDS: usize = 2;

#[test]
fn a_failure_has_a_summary_and_the_calls_that_reproduce_it() {
    let text = panic_message(|| {
        check(Promise::window(64).forged(), || BitmaskWindow::new(Bug::MarksBeforeAuthentication))
    });
    let expected = "refused a new item: forged 64, 0

    let mut filter = make();
    assert!(!filter.accepts(&Item { authentic: false, ..Item::new(64) }));
    assert!(filter.accepts(&Item::new(0))); // returned false
";
    assert!(text.starts_with(expected), "{text}");
}

#[test]
fn the_printed_calls_compile_and_reproduce_the_bug() {
    const CAPACITY: usize = 8;
    const LIFETIME_MS: u64 = 1_000;
    const CLOCK_UNIT_MS: u64 = 1;
    let make = || Log::refusing(Bug::ForgetsWhenFull, CAPACITY).expiring(LIFETIME_MS);
    let text = panic_message(|| {
        check(Promise::capacity(CAPACITY as u64, Refuses).lifetime(LIFETIME_MS, CLOCK_UNIT_MS), make)
    });
    let calls = "
    let mut filter = make();
    for number in 0..=7 { assert!(filter.accepts(&Item { issued_ms: 1000000, now_ms: 1000000, ..Item::new(number) })); }
    let _either = filter.accepts(&Item { issued_ms: 1000000, now_ms: 1000000, ..Item::new(8) });
    assert!(!filter.accepts(&Item { issued_ms: 1000000, now_ms: 1000000, ..Item::new(0) })); // returned true
";
    assert!(text.contains(calls), "{text}");

    // The same calls as code. Item 8 evicts item 0 from the full log, so the replay of item 0 is accepted.
    let mut filter = make();
    for number in 0..=7 {
        assert!(filter.accepts(&Item { issued_ms: 1000000, now_ms: 1000000, ..Item::new(number) }));
    }
    let _either = filter.accepts(&Item { issued_ms: 1000000, now_ms: 1000000, ..Item::new(8) });
    let replay_accepted = filter.accepts(&Item { issued_ms: 1000000, now_ms: 1000000, ..Item::new(0) });
    assert!(replay_accepted, "the calls reproduce the bug");
}

#[test]
fn a_panic_of_the_filter_is_a_failure() {
    let text = panic_message(|| {
        check(Promise::window(64), || {
            let mut highest = 0u64;
            let mut seen = 0u64;
            move |item: &Item| {
                // Panics at any number above 0, so the minimal sequence is the single item 1.
                let lag = highest.checked_sub(item.number).expect("a number below the highest");
                highest = highest.max(item.number);
                let is_new = seen & (1 << lag) == 0;
                seen |= 1 << lag;
                is_new
            }
        })
    });
    assert!(text.starts_with("panicked: 1\n"), "{text}");
    assert!(text.contains("// panicked: a number below the highest"), "{text}");
}

#[test]
fn a_flaky_failure_reports_its_rate() {
    // Every fourth filter has the bug, so 5 of 20 runs fail.
    let filters_made = Cell::new(0);
    let make = || {
        filters_made.set(filters_made.get() + 1);
        BitmaskWindow::new(if filters_made.get() % 4 == 0 { Bug::LosesTheHighest } else { Bug::None })
    };
    let text = panic_message(|| check(Promise::window(64), make));
    assert!(text.starts_with("accepted twice: 0, 1, 0\n"), "{text}");
    assert!(text.contains("This fails in 5 of 20 runs."), "{text}");
}

#[test]
fn refusing_the_first_number_suggests_setting_the_range() {
    let text = panic_message(|| {
        check(Promise::window(64), || {
            let mut ring = RingWindow::new(Bug::None, RING_WORDS);
            move |item: &Item| item.number != 0 && ring.accepts(item.number)
        })
    });
    assert!(text.starts_with("refused a new item: 0\n"), "{text}");
    assert!(text.contains("If no sender uses 0, set the valid range with .numbers(FIRST..=LAST)"), "{text}");
}

#[test]
fn a_promise_with_restarts_requires_the_restart_method() {
    let promise = Promise::window(64).restart_keeps(Highest { skips: 0 });
    let text = panic_message(|| {
        check(promise, || {
            let mut window = RingWindow::new(Bug::None, RING_WORDS);
            move |item: &Item| window.accepts(item.number)
        })
    });
    assert!(text.contains("the promise includes restarts: implement Filter::restart"), "{text}");
}

#[test]
fn a_promise_that_requires_nothing_or_contradicts_itself_is_refused() {
    let window = Promise::window(64);
    for (promise, expected) in [
        (Promise::window(0), "the size is 0"),
        (Promise::capacity(0, Refuses), "the size is 0"),
        (window.may_refuse_one_in(4), "so a filter that refuses everything would pass"),
        (window.may_refuse_one_in(1_000_000), "the maximum is 100,000"),
        (window.ahead(0), "allows no item"),
        (window.lifetime(0, 1), "a lifetime of 0 ms"),
        (window.lifetime(1_500, 1_000), "1500 is not a multiple of 1000"),
        (window.refuses_expired(), "needs a lifetime"),
        (window.numbers(5..=5), "fewer than two numbers"),
        (Promise::window(65).numbers(0..=255).wraps(), "the maximum is a quarter of the range, 64"),
        (window.wraps(), "never wrap in practice"),
        (Promise::capacity(9, Refuses).numbers(0..=255).wraps(), "cannot distinguish wrapped numbers"),
        (window.ahead(10).restart_keeps(Highest { skips: 10 }), "a restart skips 10 numbers"),
    ] {
        let text = panic_message(|| check(promise, || |_: &Item| false));
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn the_check_terminates_if_the_filter_iterates_over_skipped_numbers() {
    check(Promise::window(64), || {
        let mut highest = 0u64;
        let mut seen = 0u64;
        move |item: &Item| {
            // A correct window of 64 that shifts by one bit at a time, so a very long jump would never end.
            while highest < item.number {
                highest += 1;
                seen <<= 1;
            }
            let lag = highest - item.number;
            let is_new = lag < 64 && seen & (1 << lag) == 0;
            seen |= u64::from(is_new) << lag.min(63);
            is_new
        }
    });
}
