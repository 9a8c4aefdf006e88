//! Compares the latencies of two builds, and their longest time from a restart until the node is ready.

use std::collections::BTreeMap;

/// A clearly longer time has risen by this share, and by more than a few flushes.
const MIN_PERCENT: u64 = 50;
const MIN_RISE_NS: u64 = 5_000_000;

/// Each time in nanoseconds by its name, with the number of messages or restarts behind it.
#[derive(Default)]
pub struct Times(pub BTreeMap<String, (u64, u64)>);

impl Times {
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    pub fn ns(&self, name: &str) -> u64 {
        self.0[name].0
    }

    /// A build that delivers more messages may add slow ones, so only times with equally many samples are compared.
    pub fn is_clearly_above(&self, other: &Self, name: &str) -> bool {
        self.0.get(name).zip(other.0.get(name)).is_some_and(|((ns, samples), (other_ns, other_samples))| {
            samples == other_samples && *ns > other_ns + MIN_RISE_NS.max(other_ns / 100 * MIN_PERCENT)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_must_rise_by_half_and_by_five_milliseconds_over_equally_many_samples() {
        let ready = |ms: u64, restarts: u64| {
            let cells = [("1 ns", ms * 1_000_000), ("0", restarts)];
            let entry = |(cell, value): (&str, u64)| {
                (format!("figure recovery table rows 0 {cell}"), value.to_string())
            };
            Times::read(&cells.map(entry).into())
        };
        let is_above = |here: Times, there: Times| here.is_clearly_above(&there, "time until ready");
        assert!(is_above(ready(31, 1), ready(20, 1)));
        assert!(!is_above(ready(30, 1), ready(20, 1)));
        assert!(!is_above(ready(6, 1), ready(1, 1)));
        assert!(!is_above(ready(31, 2), ready(20, 1)));
    }
}
