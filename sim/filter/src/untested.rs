//! Lists everything that a passed check did not cover.

use crate::promise::{Memory, Promise};
use crate::sequences::{MAX_FILLED, MAX_SCANNED_WINDOW};

/// `highest` is the highest position that was offered, and `jump` the limit on jumps that was in effect.
pub(crate) fn untested(promise: &Promise, highest: u64, jump: u64) -> Vec<String> {
    let is_window = matches!(promise.memory, Memory::Window(_));
    let (Memory::Window(size) | Memory::Capacity(size, _)) = promise.memory;
    let top = highest.min(promise.last);
    let why = if jump < promise.longest_jump() { " (the filter is too slow)" } else { "" };
    let future_ms = promise.future_ms;
    let gaps: &[(bool, &str)] = &[
        (promise.first > 0, &format!("numbers below {}", number(promise.first))),
        (top < u64::MAX, &format!("numbers above {}", number(top))),
        (is_window && highest <= promise.last, "wraparound"),
        (jump < promise.last - promise.first, &format!("jumps above {}{why}", number(jump))),
        (promise.wraps, &format!("items more than {} behind", number(promise.longest_age()))),
        (is_window && size > 1 && !promise.starts_empty, "accepting numbers below the first one received"),
        (is_window && size > MAX_SCANNED_WINDOW, "every position in the window (sampled)"),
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

fn number(value: u64) -> String {
    let bits = value.trailing_ones();
    if bits > 16 && bits == value.count_ones() {
        format!("2^{bits} - 1")
    } else {
        value.to_string()
    }
}

#[cfg(test)]
mod tests {
    use crate::verdict::verdict;
    use crate::{with_sender, Promise};
    use std::collections::BTreeSet;

    fn summary(promise: Promise) -> String {
        let result = verdict(&promise, &|| {
            let mut seen = BTreeSet::new();
            Box::new(with_sender(move |sender, item| seen.insert((sender, item.position))))
        });
        result.unwrap()
    }

    #[test]
    fn the_readme_shows_the_summary_of_a_plain_window() {
        let summary = summary(Promise::window(64));
        assert!(summary.contains("numbers above 2^62 - 1"), "{summary}");
        assert!(include_str!("../README.md").replace('\n', " ").contains(&summary), "{summary}");
    }

    #[test]
    fn a_promised_range_that_was_not_reached_is_listed() {
        let wrapping = Promise::window(4).numbers(1..=65_535).wraps();
        assert!(summary(wrapping).contains("numbers below 1, numbers above 65535, jumps above 16383"));
        let slow = summary(wrapping.ahead(2));
        assert!(slow.contains("wraparound") && !slow.contains("65535"), "{slow}");
    }

    #[test]
    fn tested_properties_are_not_listed() {
        let promise = Promise::window(2).numbers(0..=u64::MAX).starts_empty().senders(2);
        let summary = summary(promise.lifetime(10, 1).future_timestamps(5).renews());
        let expected = "not tested: wraparound, refusing expired items, timestamps more than 5 ms ahead, more than 2 senders, restarts";
        assert!(summary.contains(expected), "{summary}");
    }
}
