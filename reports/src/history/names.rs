//! Writes and reads facts that the nightly history stores inside names.
//!
//! A failure's name (`what`) also lists the injected
//! bugs, as in `NAME with BUG`, and a metric's key also identifies its unit.

use crate::format::{count, duration, measurement};
use crate::history::{RecordedFailure, ScenarioResults};
use crate::unit::Unit;
use groundhog_core::latency::LADDER;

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

/// The class and the percentile in the key of a latency of all messages.
pub(crate) fn class_and_percentile(key: &str) -> Option<&str> {
    key.strip_prefix("latency ")
}

/// The number of fixed seeds that the other metrics come from. Without it, only those of the baseline do, and the rest
/// come from new seeds with random amounts of faults.
pub(crate) const FIXED_SEEDS: &str = "fixed seeds";

/// The keys of the latency and the throughput of all classes together.
pub(crate) const BASELINE_P50: &str = "baseline latency p50";
pub(crate) const BASELINE_P99: &str = "baseline latency p99";
pub(crate) const BASELINE_THROUGHPUT: &str = "baseline messages per minute";

const REQUIRED_PREFIX: &str = "required ";
const THRESHOLD_PREFIX: &str = "threshold of ";

// The history stores integers, so all values of requirements but times are in thousandths.
impl Unit {
    const ALL: [Self; 4] = [Self::Nanoseconds, Self::Number, Self::Percent, Self::PerSecond];

    const fn key_suffix(self) -> &'static str {
        match self {
            Self::Nanoseconds => " in ns",
            Self::Number => " in thousandths",
            Self::Percent => " in thousandths of a percent",
            Self::PerSecond => " in thousandths per second",
        }
    }

    pub(crate) fn formatter(self) -> fn(u64) -> String {
        match self {
            Self::Nanoseconds => duration,
            Self::Number => |value| measurement(value as f64 / 1e3),
            Self::Percent => |value| format!("{}%", measurement(value as f64 / 1e3)),
            Self::PerSecond => |value| format!("{}/s", measurement(value as f64 / 1e3)),
        }
    }
}

/// The text and the unit of the requirement whose value has this key, and the key of its threshold.
pub(crate) fn requirement_of(key: &str) -> Option<(&str, Unit, String)> {
    let rest = key.strip_prefix(REQUIRED_PREFIX)?;
    let split =
        |unit: Unit| Some((rest.strip_suffix(unit.key_suffix())?, unit, format!("{THRESHOLD_PREFIX}{rest}")));
    Unit::ALL.into_iter().find_map(split)
}

/// The name of a metric for people. A threshold has none, because its requirement shows it.
pub fn metric_label(key: &str) -> Option<&str> {
    (!key.starts_with(THRESHOLD_PREFIX)).then(|| requirement_of(key).map_or(key, |(text, ..)| text))
}

impl ScenarioResults {
    pub fn record_requirement(&mut self, text: &str, unit: Unit, value: f64, threshold: f64) {
        let scale = if unit == Unit::Nanoseconds { 1.0 } else { 1e3 };
        for (prefix, number) in [(REQUIRED_PREFIX, value), (THRESHOLD_PREFIX, threshold)] {
            self.figures
                .insert(format!("{prefix}{text}{}", unit.key_suffix()), (number * scale).round() as u64);
        }
    }

    /// Whether a metric comes from the scenario as it is written, so that other nights can be compared with it.
    pub fn is_comparable(&self, key: &str) -> bool {
        self.figures.contains_key(FIXED_SEEDS)
            || key.starts_with("baseline ")
            || key.starts_with(REQUIRED_PREFIX)
            || key.starts_with(THRESHOLD_PREFIX)
    }
}

/// Formats a value from a scenario's `figures`: as a duration if its key ends in a percentile such as `p99`, in its
/// unit if it is of a requirement, and otherwise as a count.
pub fn figure_words(figure: &str, value: u64) -> String {
    if let Some((_, unit, _)) = requirement_of(figure) {
        return unit.formatter()(value);
    }
    let is_latency = LADDER.iter().any(|step| figure.ends_with(&format!(" {}", step.label)));
    if is_latency { duration(value) } else { count(value) }
}
