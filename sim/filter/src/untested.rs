//! Lists everything that a passed check did not cover.

use crate::promise::{Memory, Promise};
use crate::sequences::{MAX_FILLED, MAX_SCANNED_WINDOW};

/// Returns a phrase for each property that was not tested, for the end of the summary line.
///
/// `highest_position` is the highest position that was offered, and `longest_tested_jump` the limit on jumps
/// that was in effect. That is below the promised limit if the filter is too slow for longer jumps.
pub(crate) fn untested(promise: &Promise, highest_position: u64, longest_tested_jump: u64) -> Vec<String> {
    let is_window = matches!(promise.memory, Memory::Window(_));
    let (Memory::Window(size) | Memory::Capacity(size, _)) = promise.memory;
    let highest_number = highest_position.min(promise.last);
    let jump_note =
        if longest_tested_jump < promise.longest_jump() { " (the filter is too slow)" } else { "" };
    let future_ms = promise.future_ms;
    // Each row holds whether the gap applies, and its description.
    let gaps: &[(bool, &str)] = &[
        (promise.first > 0, &format!("numbers below {}", format_number(promise.first))),
        (highest_number < u64::MAX, &format!("numbers above {}", format_number(highest_number))),
        (is_window && highest_position <= promise.last, "wraparound"),
        (
            longest_tested_jump < promise.last - promise.first,
            &format!("jumps above {}{jump_note}", format_number(longest_tested_jump)),
        ),
        (promise.wraps, &format!("items more than {} behind", format_number(promise.max_lag()))),
        (is_window && size > 1 && !promise.starts_empty, "accepting numbers below the first one received"),
        (is_window && size > MAX_SCANNED_WINDOW, "every position in the window (sampled)"),
        // A filter with a capacity instead of a window is a log. A large one is never filled.
        (!is_window && size > MAX_FILLED, "a full log"),
        (promise.may_refuse_one_in.is_some(), "which new items are refused"),
        (promise.lifetime.is_none(), "expiry"),
        (promise.lifetime.is_some() && !promise.refuses_expired, "refusing expired items"),
        (future_ms == 0, "future timestamps"),
        (future_ms > 0, &format!("timestamps more than {future_ms} ms ahead")),
        (!promise.renews, "renewal"),
        (promise.senders == 1, "several senders"),
        (promise.senders > 1, &format!("more than {} senders", promise.senders)),
        (promise.restart_keeps.is_none(), "restarts"),
        (!promise.epochs, "epochs"),
        (!promise.forged, "forged items"),
        (true, "concurrent calls"),
        (true, "a clock that steps back"),
        (true, "crashes during a call"),
        (true, "disk faults"),
    ];
    gaps.iter().filter(|(applies, _)| *applies).map(|(_, gap)| (*gap).to_owned()).collect()
}

/// Formats a large number whose bits are all ones as `2^N - 1`, and any other in decimal.
fn format_number(value: u64) -> String {
    let bits = value.trailing_ones();
    if bits > 16 && bits == value.count_ones() { format!("2^{bits} - 1") } else { value.to_string() }
}

#[cfg(test)]
mod tests {
    use crate::verdict::run_checks;
    use crate::{Promise, with_sender};
    use std::collections::BTreeSet;

    /// The summary of a passed check. The filter remembers every item, so it satisfies all promises in these
    /// tests.
    fn summary(promise: Promise) -> String {
        let result = run_checks(&promise, &|| {
            let mut seen = BTreeSet::new();
            Box::new(with_sender(move |sender, item| seen.insert((sender, item.position))))
        });
        result.unwrap()
    }

    #[test]
    fn the_readme_shows_the_summary_of_a_plain_window() {
        let summary = summary(Promise::window(64));
        // By default, a promise covers the numbers up to 2^62 - 1.
        assert!(summary.contains("numbers above 2^62 - 1"), "{summary}");
        assert!(include_str!("../README.md").replace('\n', " ").contains(&summary), "{summary}");
    }

    #[test]
    fn a_promised_range_that_was_not_reached_is_listed() {
        let wrapping = Promise::window(4).numbers(1..=65_535).wraps();
        // Jumps are limited to a quarter of the range.
        assert!(summary(wrapping).contains("numbers below 1, numbers above 65535, jumps above 16383"));
        // With jumps of at most 2, no sequence gets near the last number.
        let short_jumps = summary(wrapping.ahead(2));
        assert!(short_jumps.contains("wraparound") && !short_jumps.contains("65535"), "{short_jumps}");
    }

    #[test]
    fn tested_properties_are_not_listed() {
        let promise = Promise::window(2).numbers(0..=u64::MAX).starts_empty().senders(2);
        let lifetime_ms = 10;
        let clock_unit_ms = 1;
        let summary = summary(promise.lifetime(lifetime_ms, clock_unit_ms).future_timestamps(5).renews());
        // The list omits what this promise adds, such as expiry, renewal and several senders.
        let expected = "not tested: wraparound, refusing expired items, timestamps more than 5 ms ahead, more than 2 senders, restarts";
        assert!(summary.contains(expected), "{summary}");
    }
}
