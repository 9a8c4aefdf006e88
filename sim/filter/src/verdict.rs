//! Runs every generated sequence against a filter, and returns the text that [`check`](crate::check) prints
//! or panics with. The first failure is shrunk and ends the check.
//!
//! A *sequence* is a list of steps, such as offering an item, that runs against one fresh filter.

use crate::Item;
use crate::failure_message::failure_message;
use crate::promise::{Full, Memory, Promise};
use crate::run::{ExecutedStep, MakeFilter, Step, run, without_panic_messages};
use crate::sequences::sequences;
use crate::shrink::shrink;
use crate::untested::untested;
use std::time::{Duration, Instant};

/// Returns a summary of the passed check, or a description of the violation.
pub(crate) fn run_checks(promise: &Promise, make: &MakeFilter<'_, '_>) -> Result<String, String> {
    let longest_jump_tested = longest_testable_jump(promise, make);
    let tested_promise = if longest_jump_tested < promise.longest_jump() {
        // The same promise, but with jumps limited to this length.
        promise.ahead(longest_jump_tested)
    } else {
        *promise
    };
    let mut sequence_count = 0;
    let mut offer_count = 0;
    let mut highest_position = promise.first;
    for steps in sequences(&tested_promise) {
        let executed = run(&tested_promise, make, &steps).map_err(|failure| {
            without_panic_messages(|| {
                let (failure, failing_runs) = shrink(&tested_promise, make, failure);
                failure_message(promise, &failure, failing_runs)
            })
        })?;
        sequence_count += 1;
        for ExecutedStep { step, .. } in executed {
            if let Step::Offer { item: Item { position, authentic, .. }, .. } = step {
                offer_count += 1;
                // A forged item does not count as a test of its position.
                if authentic {
                    highest_position = highest_position.max(position);
                }
            }
        }
    }
    let refusal_summary = check_refusal_rate(promise, make)?;
    let untested = untested(promise, highest_position, longest_jump_tested).join(", ");
    Ok(format!(
        "passed {sequence_count} sequences ({offer_count} items){refusal_summary}; not tested: {untested}"
    ))
}

/// The longest jump to test. A filter that iterates over skipped numbers would never finish a very long one.
fn longest_testable_jump(promise: &Promise, make: &MakeFilter<'_, '_>) -> u64 {
    /// The limit on jumps for a filter that turns out to be slow.
    const SLOW_FILTER_JUMP: u64 = 1 << 17;
    // A jump is slow if it takes this many times as long as a jump of 1, and longer than `MIN_SLOW_TIME`.
    const SLOW_FACTOR: u32 = 20;
    const MIN_SLOW_TIME: Duration = Duration::from_millis(50);

    let longest_possible = promise.longest_jump().min(promise.last - promise.first);
    let slow_time = match time_jump(promise, make, 1) {
        Some(baseline) => (baseline * SLOW_FACTOR).max(MIN_SLOW_TIME),
        None => Duration::MAX,
    };
    // Try 2^20, 2^23 and so on. These steps are small enough to notice a slow filter before a jump takes very
    // long.
    let jumps = (20..62).step_by(3).map(|power| 1 << power).take_while(|jump| *jump <= longest_possible);
    for jump in jumps {
        match time_jump(promise, make, jump) {
            Some(time) if time > slow_time => return SLOW_FILTER_JUMP,
            Some(_) => {}
            // The filter gave a wrong answer. Keep the long jumps, so that the generated sequences find and
            // report that failure.
            None => break,
        }
    }
    promise.longest_jump()
}

/// The real time that a fresh filter takes for its first item and one `jump` above it. Returns the fastest of
/// three runs, or `None` if any of them fails.
fn time_jump(promise: &Promise, make: &MakeFilter<'_, '_>, jump: u64) -> Option<Duration> {
    let steps = [promise.first, promise.first + jump]
        .map(|position| Step::Offer { sender: 0, item: promise.item(position) });
    let time_one_run = |_| {
        let start = Instant::now();
        run(promise, make, &steps).ok().map(|_| start.elapsed())
    };
    // `None` is less than any `Some`, so one failed run makes the minimum `None`.
    (0..3).map(time_one_run).min().flatten()
}

/// Measures the rate at which new items are refused, if the promise allows any. Returns a clause for the
/// summary, which is empty otherwise, or a description of the violation.
fn check_refusal_rate(promise: &Promise, make: &MakeFilter<'_, '_>) -> Result<String, String> {
    const MAX_ITEMS_PER_FILTER: u64 = 100_000;
    /// The check fails above this multiple of the promised rate.
    const RATE_TOLERANCE: u64 = 4;
    let one_in = match promise.may_refuse_one_in {
        Some(one_in) => one_in,
        None => return Ok(String::new()),
    };
    // At the promised rate, about ten items of this sample are refused.
    let sample_size = 10 * one_in;
    // A filter with a fixed capacity may refuse items once it is full. Those refusals must not count, so it
    // is replaced by a fresh one before that happens.
    let items_per_filter = match promise.memory {
        Memory::Capacity(n, Full::Refuses) => n.min(MAX_ITEMS_PER_FILTER),
        _ => sample_size,
    };
    // A filter is also replaced once it has had every number of the promised range.
    let highest_offset = promise.last - promise.first;
    let items_per_filter = items_per_filter.min(highest_offset.saturating_add(1));
    let mut offered = 0;
    let mut refused = 0;
    let mut next_offset = 0;
    while offered < sample_size {
        let mut filter = make();
        // Each filter continues after the numbers of the previous one. If too few are left in the range, it
        // starts from the beginning.
        if next_offset + (items_per_filter - 1) > highest_offset {
            next_offset = 0;
        }
        for _ in 0..items_per_filter {
            let item = promise.item(promise.first + next_offset);
            next_offset += 1;
            refused += u64::from(!filter.accepts_from(0, &item));
            offered += 1;
        }
    }
    let counts = format!("refused {refused} of {offered} new items, and the promise allows one in {one_in}");
    if refused * one_in > offered * RATE_TOLERANCE { Err(counts) } else { Ok(format!("; {counts}")) }
}
