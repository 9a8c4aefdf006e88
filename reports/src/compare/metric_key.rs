//! Decodes the keys under which baselines store metrics.
//!
//! A key is the metric's path in `summary.json`, joined with spaces, such as `latency control p99_ns`. Keys
//! are part of the baseline format and never reworded. Text for people comes from [`MetricKey::label`].

use crate::totals::ATTACKERS;
use groundhog_core::cases::{CHECKED, SKIP_REASONS, SKIPPED, UNSERVED};
use groundhog_core::latency::LADDER;
use groundhog_core::ledger::totals::{BYTES, CRYPTOGRAPHY, DISK_OPERATIONS};
use groundhog_core::metrics::capacity::RECOVERY;
use groundhog_core::metrics::effects::summary::{EFFECT_PREFIX, OTHER_CAUSES};
use groundhog_core::metrics::stored;
use groundhog_core::metrics::{
    FLOW_DELIVERED, FLOW_LATENCY, FLOW_OFFERED, REFUSED_MESSAGES, STEADY_LATENCY, THROUGHPUT,
};

/// The path segment of latencies that are measured from the actual send time.
pub(crate) const UNCORRECTED: &str = "uncorrected";

/// The keys of the numbers of messages that were delivered, and that the workload tried to send.
pub(crate) const DELIVERED_KEY: &str = "dispatched";
pub(crate) const OFFERED_KEY: &str = "intended";

pub(crate) const ACCOUNT: &str = "account";

/// The first segment of the keys that hold a whole latency histogram.
pub(crate) const DISTRIBUTION: &str = "groundhog-distribution";

/// The first segment of the keys under which a baseline stores noise.
pub(crate) const NOISE: &str = "noise";

/// Stored like a noise, it is the number of repetitions that measured them.
pub(crate) const REPETITIONS: &str = "repetitions";

/// What a metric divides harmed messages by, from the least to the most telling.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Breakdown {
    Other,
    Fault,
    Reason,
}

/// A stored key, split at its spaces.
pub(crate) struct MetricKey<'a> {
    segments: Vec<&'a str>,
}

impl<'a> MetricKey<'a> {
    pub fn new(stored: &'a str) -> Self {
        Self { segments: stored.split(' ').collect() }
    }

    /// Whether a summary omits this metric when it is zero. Its appearance is then a change, not a new
    /// metric.
    pub fn is_omitted_when_zero(&self) -> bool {
        matches!(self.segments[..], ["bugs" | "invariants_broken" | "losses", _, ..])
    }

    /// Whether this metric is an injected bug or a number of violations.
    pub fn is_bug_or_violation(&self) -> bool {
        matches!(self.segments[..], ["bugs", _] | ["invariants_broken", .., "violations"])
    }

    /// Whether baselines keep this metric. They keep totals, costs, corrected latencies (measured from the
    /// intended send time), violations, losses and the skipped checks of liveness.
    pub fn is_in_baselines(&self) -> bool {
        match self.segments[..] {
            // A total such as `events` has one segment. Costs are counts of operations and bytes.
            [_] | [DISK_OPERATIONS | BYTES | CRYPTOGRAPHY | SKIP_REASONS, _] => true,
            ["latency" | STEADY_LATENCY, .., UNCORRECTED, _] => false,
            ["latency" | STEADY_LATENCY, ..] | [RECOVERY, _, "longest", "ns"] => true,
            // Injected bugs, violations and losses.
            _ => self.is_omitted_when_zero(),
        }
    }

    /// Whether this is the noise of a metric, which a baseline keeps and a comparison does not list.
    pub fn is_noise(&self) -> bool {
        matches!(self.segments[..], [NOISE, _, ..])
    }

    /// Whether this is a part of the stages of latency, which a baseline keeps and a comparison only explains with.
    pub fn is_stage(&self) -> bool {
        self.id().starts_with(stored::STAGES_PREFIX)
    }

    pub fn is_distribution(&self) -> bool {
        self.id() == DISTRIBUTION
    }

    /// The id of the metric that this value belongs to.
    pub fn id(&self) -> &'a str {
        self.segments[0]
    }

    /// If this metric counts refusals or the cost to messages, how it divides them.
    pub fn harm(&self) -> Option<Breakdown> {
        match self.segments[..] {
            ["refusals" | REFUSED_MESSAGES | OTHER_CAUSES, _] => Some(Breakdown::Reason),
            [id, "delayed" | "refused" | "lost" | "unsent" | "waiting" | "duplicated"]
                if id.starts_with(EFFECT_PREFIX) =>
            {
                Some(Breakdown::Fault)
            }
            ["losses", _] => Some(Breakdown::Other),
            [ATTACKERS, _, ref column @ ..] if column.contains(&"refused") && !self.is_nanoseconds() => {
                Some(Breakdown::Other)
            }
            _ => None,
        }
    }

    /// The name in a requirement, if this is a value that a run may know only in part.
    pub fn name_of_estimate(&self) -> Option<String> {
        match self.segments[..] {
            [id, column, "ns"] | [id, "0", column, "ns" | "most"] => Some(format!("{id}.{column}")),
            [id, .., "until_ns"] => Some(format!("{id}.longest")),
            _ => None,
        }
    }

    pub fn is_recovery(&self) -> bool {
        matches!(self.segments[..], [id, "recovery", "ns"] if id.starts_with(EFFECT_PREFIX))
    }

    /// Whether this is the number of handlers that began in one minute.
    pub fn counts_handlers(&self) -> bool {
        matches!(self.segments[..], ["load", _, "handlers", "begun"])
    }

    /// Whether a brief comparison leaves this metric out.
    pub fn is_detail(&self) -> bool {
        match self.segments[..] {
            // These restate the delivered messages, a latency or a setting.
            [DELIVERED_KEY | OFFERED_KEY | "lost" | "arrived"] | [THROUGHPUT | "verdicts", _] => true,
            [ACCOUNT | FLOW_OFFERED | FLOW_DELIVERED | FLOW_LATENCY, ..] => true,
            [.., "samples" | "min_ns" | "limit"] | [.., UNCORRECTED | "production", _] => true,
            // These describe the test, and not the protection.
            ["events" | "simulated_ns"] | [CHECKED | SKIPPED | UNSERVED | "coverage", ..] => true,
            [id, "met" | "idle" | "links"] => id.starts_with(EFFECT_PREFIX),
            _ => self.counts_handlers() || stored::is_internal(self.id()),
        }
    }

    /// The invariant whose violations this metric counts.
    pub fn violated_invariant(&self) -> Option<String> {
        let ["invariants_broken", invariant @ .., "violations"] = &self.segments[..] else { return None };
        Some(invariant.join(" "))
    }

    /// A label such as `p99` or `max`, if the key ends in that field and is not an uncorrected latency. A
    /// count can have such a key too; use [`Self::samples_key`] to tell them apart.
    pub fn percentile_label(&self) -> Option<&'static str> {
        match self.segments[..] {
            // The thresholds apply to the classes, which have the same messages.
            [FLOW_LATENCY, ..] => None,
            [.., class, field] if class != UNCORRECTED => label_of_latency_field(field),
            _ => None,
        }
    }

    /// The key of the number of samples, which exists if this metric belongs to a latency histogram.
    pub fn samples_key(self) -> String {
        format!("{} samples", self.parent().join(" "))
    }

    /// The path without its last segment.
    pub fn parent(mut self) -> Vec<&'a str> {
        self.segments.pop();
        self.segments
    }

    pub fn is_nanoseconds(&self) -> bool {
        self.segments.last().is_some_and(|field| *field == "ns" || field.ends_with("_ns"))
    }

    /// The name for people. It omits the unit, which is shown with the values.
    pub fn label(&self) -> String {
        let readable = |segment: &&str| {
            let without_unit = segment.strip_suffix("_ns").unwrap_or(segment);
            label_of_latency_field(segment).unwrap_or(without_unit).replace('_', " ")
        };
        let named = self.segments.strip_suffix(&["ns"]).unwrap_or(&self.segments);
        named.iter().map(readable).collect::<Vec<_>>().join(" ")
    }
}

/// Converts a field such as `p99_9_ns` to its label, `p99.9`. `LADDER` lists the percentiles that reports
/// show.
fn label_of_latency_field(field: &str) -> Option<&'static str> {
    let name = field.strip_suffix("_ns")?;
    LADDER.iter().map(|step| step.label).chain(["max"]).find(|label| label.replace('.', "_") == name)
}
