//! Runs all checks and formats the result.

use crate::promise::{Full, Memory, Promise};
use crate::run::{quietly, run, Make, Step};
use crate::sequences::sequences;
use crate::shrink::shrink;
use crate::text::text;
use crate::untested::untested;
use crate::Item;
use std::time::{Duration, Instant};

/// Returns a summary of the passed check, or a description of the violation.
pub(crate) fn verdict(promise: &Promise, make: &Make<'_, '_>) -> Result<String, String> {
    let jump = longest_testable_jump(promise, make);
    let offered = if jump < promise.longest_jump() { promise.ahead(jump) } else { *promise };
    let mut count = 0;
    let mut offers = 0;
    let mut highest = promise.first;
    for steps in sequences(&offered) {
        let done = run(&offered, make, &steps).map_err(|failure| {
            quietly(|| {
                let (failure, times) = shrink(&offered, make, failure);
                text(promise, &failure, times)
            })
        })?;
        count += 1;
        for (step, _) in done {
            if let Step::Offer(_, Item { position, authentic, .. }) = step {
                offers += 1;
                if authentic {
                    highest = highest.max(position);
                }
            }
        }
    }
    let refused = check_refusal_rate(promise, make)?;
    let untested = untested(promise, highest, jump).join(", ");
    Ok(format!("passed {count} sequences ({offers} items){refused}; not tested: {untested}"))
}

/// The longest jump to test. A filter that iterates over skipped numbers would never finish a very long one.
fn longest_testable_jump(promise: &Promise, make: &Make<'_, '_>) -> u64 {
    const ALWAYS_TESTED: u64 = 1 << 17;
    let took = |jump: u64| {
        let steps =
            [promise.first, promise.first + jump].map(|position| Step::Offer(0, promise.item(position)));
        let took = |_| {
            let begin = Instant::now();
            run(promise, make, &steps).ok().map(|_| begin.elapsed())
        };
        (0..3).map(took).min().flatten()
    };
    let longest = promise.longest_jump().min(promise.last - promise.first);
    let slow = took(1).map_or(Duration::MAX, |usual| (usual * 20).max(Duration::from_millis(50)));
    let jumps = (20..62).step_by(3).map(|power| 1 << power).take_while(|jump| *jump <= longest);
    for jump in jumps {
        match took(jump) {
            Some(long) if long > slow => return ALWAYS_TESTED,
            Some(_) => {}
            None => break,
        }
    }
    promise.longest_jump()
}

/// Measures the rate at which new items are refused, if the promise allows any.
fn check_refusal_rate(promise: &Promise, make: &Make<'_, '_>) -> Result<String, String> {
    const MAX_COUNTED: u64 = 100_000;
    let k = match promise.may_refuse_one_in {
        Some(k) => k,
        None => return Ok(String::new()),
    };
    let room = match promise.memory {
        Memory::Capacity(n, Full::Refuses) => n.min(MAX_COUNTED),
        _ => 10 * k,
    };
    let mut offered = 0;
    let mut refused = 0;
    while offered < 10 * k {
        let mut filter = make();
        for _ in 0..room {
            let item = promise.item(promise.first + offered);
            refused += u64::from(!filter.accepts_from(0, &item));
            offered += 1;
        }
    }
    let counts = format!("refused {refused} of {offered} new items, and the promise allows one in {k}");
    if refused * k > offered * 4 {
        Err(counts)
    } else {
        Ok(format!("; {counts}"))
    }
}
