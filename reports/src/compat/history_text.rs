//! Writes and reads facts that the nightly history stores inside names.
//!
//! The released file format cannot gain fields. A failure's name (`what`) therefore also lists the injected
//! bugs, as in `NAME with BUG`, and a metric's key also identifies its unit.

use crate::format::{count, duration};
use crate::history::RecordedFailure;
use groundhog_sim::latency::LADDER;

/// Separates a failure's name from each injected bug that was enabled.
const BUG_SEPARATOR: &str = " with ";

/// The names under which a nightly run reports work that it did not finish. History files store no other mark
/// of it.
const UNFINISHED_WORK_NAMES: [&str; 10] = [
    "regression cases",
    "baselines",
    "self-test",
    "isolation",
    "error sweeps",
    "real costs",
    "random settings",
    "seeds",
    "night",
    "interrupted",
];

impl RecordedFailure {
    /// Marks this as a failure of a run with an injected bug, which keeps it apart from real failures.
    pub fn add_bug(&mut self, id: &str) {
        self.what = format!("{}{BUG_SEPARATOR}{id}", self.what);
    }

    /// The invariant, limit or coverage point that failed, without any injected bugs.
    pub fn name(&self) -> &str {
        self.what.split_once(BUG_SEPARATOR).map_or(&self.what, |(name, _)| name)
    }

    /// Whether this reports a time limit, an interruption or a lost shard. No commit is to blame for those.
    pub fn is_unfinished_work(&self) -> bool {
        UNFINISHED_WORK_NAMES.contains(&self.name())
    }
}

/// The key of a latency percentile in a scenario's `figures`.
pub(crate) fn latency_key(id: &str, class: &str, percentile: &str) -> String {
    format!("{id} {class} {percentile}")
}

/// The keys of a scenario's `figures` that come from the fixed seeds of its baseline, unlike all others.
pub(crate) const BASELINE_P50: &str = "baseline latency p50";
pub(crate) const BASELINE_P99: &str = "baseline latency p99";
pub(crate) const BASELINE_THROUGHPUT: &str = "baseline messages per minute";

/// Formats a value from a scenario's `figures`: as a duration if its key ends in a percentile such as `p99`,
/// and otherwise as a count.
pub fn figure_words(figure: &str, value: u64) -> String {
    let is_latency = LADDER.iter().any(|step| figure.ends_with(&format!(" {}", step.label)));
    if is_latency { duration(value) } else { count(value) }
}
