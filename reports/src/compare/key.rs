//! Decodes the keys under which baselines store metrics.
//!
//! A key is the metric's path in `summary.json`, joined with spaces, such as `latency control p99_ns`. Keys are part of the
//! baseline format and never reworded. Text for people comes from [`MetricKey::label`].

use groundhog_sim::latency::LADDER;
use groundhog_sim::metrics::{BYTES, DISK_OPERATIONS};

/// The path segment of latencies that are measured from the actual send time.
pub(super) const UNCORRECTED: &str = "uncorrected";

pub(super) struct MetricKey<'a>(Vec<&'a str>);

impl<'a> MetricKey<'a> {
    pub fn new(stored: &'a str) -> Self {
        Self(stored.split(' ').collect())
    }

    /// Whether a summary omits this metric when it is zero. Its appearance is then a change, not a new metric.
    pub fn is_omitted_when_zero(&self) -> bool {
        matches!(self.0[..], ["bugs" | "invariants_broken" | "losses", _, ..])
    }

    /// Whether this metric is an injected bug or a number of violations.
    pub fn is_finding(&self) -> bool {
        matches!(self.0[..], ["bugs", _] | ["invariants_broken", .., "violations"])
    }

    /// Baselines keep totals, costs, corrected latencies, violations and losses.
    pub fn is_in_baselines(&self) -> bool {
        match self.0[..] {
            [_] | [DISK_OPERATIONS | BYTES, _] => true,
            ["latency", .., UNCORRECTED, _] => false,
            ["latency", ..] => true,
            _ => self.is_omitted_when_zero(),
        }
    }

    /// The invariant whose violations this metric counts.
    pub fn violated_invariant(&self) -> Option<String> {
        let ["invariants_broken", invariant @ .., "violations"] = &self.0[..] else { return None };
        Some(invariant.join(" "))
    }

    /// The label of the percentile, or `max`, if this is named like a corrected latency. A count can have such a name too.
    pub fn percentile(&self) -> Option<&'static str> {
        match self.0[..] {
            [.., class, field] if class != UNCORRECTED => percentile_label(field),
            _ => None,
        }
    }

    /// The key of the number of samples, which exists if this metric belongs to a latency histogram.
    pub fn samples_key(self) -> String {
        format!("{} samples", self.parent().join(" "))
    }

    /// The path without its last segment.
    pub fn parent(mut self) -> Vec<&'a str> {
        self.0.pop();
        self.0
    }

    pub fn is_nanoseconds(&self) -> bool {
        self.0.last().is_some_and(|field| *field == "ns" || field.ends_with("_ns"))
    }

    /// The name for people. It omits the unit, which is shown with the values.
    pub fn label(&self) -> String {
        let word = |field: &&str| {
            percentile_label(field).or(field.strip_suffix("_ns")).unwrap_or(field).replace('_', " ")
        };
        self.0.iter().map(word).collect::<Vec<_>>().join(" ")
    }
}

fn percentile_label(field: &str) -> Option<&'static str> {
    let name = field.strip_suffix("_ns")?;
    LADDER.iter().map(|step| step.label).chain(["max"]).find(|label| label.replace('.', "_") == name)
}
