//! Compares the results of one scenario on the two sides, `before` and `after`: whether they ran the same
//! seeds, where their events diverge, and which metrics differ.
//!
//! A side is the summary of many seeds, a baseline, or a single run. Only a single run has a plan and
//! *checkpoints*, which are digests of its events at regular intervals. Released fields call a metric a
//! `figure`.

use super::Measured;
use super::rescued::comparable_samples;
use super::thresholds::Slowdown;
use crate::compare::metric_key::MetricKey;
use crate::compare::summary_format_1::UNKNOWN_FINGERPRINT;
use crate::stages::describe_change;
use groundhog_core::latency::LADDER;
use groundhog_core::ledger::compare::first_differing_interval;
use groundhog_core::metrics::STEADY_LATENCY;
use groundhog_core::outcome::measurements::Estimate;
use groundhog_core::outcome::measurements::TimeSpent;
use groundhog_core::plan::Plan;
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;

/// The values of one metric on both sides of a comparison.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Pair<'a> {
    /// The metric's key.
    figure: &'a str,
    /// Null if the first side lacks the metric.
    pub(super) before: &'a Value,
    /// Null if the second side lacks the metric.
    pub(super) after: &'a Value,
    /// Both values, if they differ and one is only a lower bound or a wide range.
    #[serde(skip)]
    pub(super) estimates: Option<[Estimate; 2]>,
}

/// One latency percentile of one message class, which both sides report.
pub(super) struct LatencyPair<'a> {
    pub(super) metric: &'a Pair<'a>,
    pub(super) before_ns: u64,
    pub(super) after_ns: u64,
    /// If the second side delivered more, the number of its fastest messages that `after_ns` describes.
    pub(super) among_fastest: Option<u64>,
}

impl LatencyPair<'_> {
    pub(super) fn ratio_in_millionths(&self) -> u128 {
        u128::from(self.after_ns) * 1_000_000 / u128::from(self.before_ns.max(1))
    }

    pub(super) fn is_up_to_p99(&self) -> bool {
        labels_up_to_p99().any(|label| self.metric.key().percentile_label() == Some(label))
    }
}

fn labels_up_to_p99() -> impl DoubleEndedIterator<Item = &'static str> {
    const P99_PER_100_000: u32 = 99_000;
    LADDER.iter().filter(|step| step.per_100_000 <= P99_PER_100_000).map(|step| step.label)
}

/// The results of one scenario on both sides of a comparison.
#[derive(Clone, Debug)]
pub struct ScenarioPair<'a> {
    /// The scenario's name.
    pub scenario: &'a str,
    /// Whether both sides ran exactly the same seeds.
    pub(crate) has_same_seeds: bool,
    /// Whether there is a seed that both ran.
    pub(super) has_common_seed: bool,
    pub(super) before: &'a Measured,
    pub(super) after: &'a Measured,
    /// Whether both sides recorded fingerprints.
    pub(super) has_fingerprints: bool,
    /// Whether the plans of two single runs differ, because the scenario or the generator changed.
    pub(super) has_different_plans: bool,
    /// The lowest common seed whose events differ.
    pub first_seed: Option<u64>,
    /// The highest seed of `after` that has a fingerprint, or `None` if all its seeds have one.
    pub(super) last_fingerprinted_seed: Option<u64>,
    /// For single runs, the range of events that contains the first difference.
    pub(super) divergent_events: Option<Range<u64>>,
    /// Every metric, whether it differs or not.
    pub(super) metrics: Vec<Pair<'a>>,
    /// Metrics that only the second side reports, although both sides recorded the same events.
    pub(super) new_metrics: Vec<&'a str>,
    pub(super) slowdowns: Vec<Slowdown>,
}

impl Pair<'_> {
    /// Both values, if both are integers.
    pub(super) fn as_integers(&self) -> Option<(u64, u64)> {
        Some((self.before.as_u64()?, self.after.as_u64()?))
    }

    pub(super) fn key(&self) -> MetricKey<'_> {
        MetricKey::new(self.figure)
    }
}

impl<'a> ScenarioPair<'a> {
    pub(super) fn new(before: &'a Measured, after: &'a Measured) -> Self {
        let has_same_seeds =
            before.seeds() == after.seeds() && before.fingerprints.keys().eq(after.fingerprints.keys());
        let mut fingerprints = before.fingerprints.values().chain(after.fingerprints.values());
        let has_fingerprints = fingerprints.all(|fingerprint| fingerprint != UNKNOWN_FINGERPRINT);
        let has_same_events = has_same_seeds && has_fingerprints && before.fingerprints == after.fingerprints;

        // If the events are the same, an added metric comes from a newer version and is not a difference.
        let is_new_metric = |pair: &Pair<'_>| {
            // A summary omits some metrics while they are zero. If one of those appears, it has changed.
            let is_added = !before.figures.contains_key(pair.figure) && !pair.after.is_null();
            has_same_events && is_added && !pair.key().is_omitted_when_zero()
        };
        let (new_metrics, metrics): (Vec<_>, Vec<_>) =
            pair_metrics(before, after).into_iter().partition(is_new_metric);

        let mut pair = Self {
            scenario: &after.scenario,
            has_same_seeds,
            has_common_seed: after.fingerprints.keys().any(|seed| before.fingerprints.contains_key(seed)),
            before,
            after,
            has_fingerprints,
            has_different_plans: has_same_seeds && plans_differ(before, after),
            first_seed: if has_fingerprints { first_differing_seed(before, after) } else { None },
            last_fingerprinted_seed: last_fingerprinted_seed(after),
            divergent_events: if has_same_seeds { find_divergent_events(before, after) } else { None },
            metrics,
            new_metrics: new_metrics.iter().map(|pair| pair.figure).collect(),
            slowdowns: Vec::new(),
        };
        pair.slowdowns = pair.find_slowdowns(before, after);
        pair
    }

    /// Whether a metric exceeds its threshold.
    pub fn is_slower(&self) -> bool {
        !self.slowdowns.is_empty()
    }

    /// The metrics that differ.
    pub(super) fn differences(&self) -> impl Iterator<Item = &Pair<'a>> {
        self.metrics.iter().filter(|pair| pair.before != pair.after)
    }

    /// Whether nothing differs and there are no new metrics.
    pub fn is_same(&self) -> bool {
        self.is_unchanged() && self.new_metrics.is_empty()
    }

    /// Whether nothing differs, apart from new metrics.
    pub(crate) fn is_unchanged(&self) -> bool {
        self.first_seed.is_none() && self.differences().next().is_none()
    }

    /// Whether both ran the same seeds, at least one, with the same metrics. Their events may differ.
    pub(super) fn has_same_metrics(&self) -> bool {
        self.has_common_seed && self.has_same_seeds && self.differences().next().is_none()
    }

    /// Whether the seeds of a baseline were run, and it has too few messages for any percentile. Its seeds are
    /// fixed, so its other thresholds are all that it can ever check.
    pub(super) fn has_baseline_without_latency(&self) -> bool {
        let is_percentile =
            |pair: &Pair<'_>| labels_up_to_p99().any(|label| self.percentile_label(pair) == Some(label));
        let has_latency = self.metrics.iter().any(|pair| !pair.before.is_null() && is_percentile(pair));
        self.before.is_baseline() && self.has_common_seed && self.has_same_seeds && !has_latency
    }

    /// The label of a latency metric, such as `p99` or `max`. Returns `None` for other metrics and for
    /// uncorrected latencies.
    pub(super) fn percentile_label(&self, pair: &Pair<'_>) -> Option<&'static str> {
        pair.key().percentile_label().filter(|_| self.is_in_histogram(pair))
    }

    /// A count can be named like a percentile, but only a histogram has a number of samples.
    fn is_in_histogram(&self, pair: &Pair<'_>) -> bool {
        let samples_key = pair.key().samples_key();
        self.metrics.iter().any(|other| other.figure == samples_key)
    }

    /// Both values of one percentile for each message class. Empty if the sides ran different seeds.
    pub(super) fn latencies<'s>(&'s self, label: &'s str) -> impl Iterator<Item = LatencyPair<'s>> {
        let labelled =
            self.metrics.iter().filter(move |metric| metric.key().percentile_label() == Some(label));
        labelled.filter_map(|metric| self.latency(metric))
    }

    /// The comparable values of a metric, if it is a percentile or the maximum of a latency on both sides.
    pub(super) fn latency<'s>(&self, metric: &'s Pair<'s>) -> Option<LatencyPair<'s>> {
        if !self.has_same_seeds || self.includes_warmup(metric) {
            return None;
        }
        let label = self.percentile_label(metric)?;
        let (before_ns, mut after_ns) = metric.as_integers()?;
        let class = metric.key().parent().join(" ");
        let among_fastest = comparable_samples(self.before, self.after, &class);
        if let Some(samples) = among_fastest {
            after_ns = self.after.latency_of_fastest(&class, label, samples)?;
        }
        Some(LatencyPair { metric, before_ns, after_ns, among_fastest })
    }

    /// Whether a latency mixes the warm-up with the measured time, which both sides also have by itself.
    fn includes_warmup(&self, metric: &Pair<'_>) -> bool {
        let ["latency", class] = metric.key().parent()[..] else { return false };
        let sides = [self.before, self.after];
        sides.iter().any(|side| side.warmed_up_classes.iter().any(|other| other == class))
            && sides.iter().all(|side| side.samples(&format!("{STEADY_LATENCY} {class}")).is_some())
    }

    /// Which stage explains the change of a latency, if both sides have recorded their stages.
    pub(super) fn changed_stage(&self, latency: &LatencyPair<'_>) -> Option<String> {
        let class = latency.metric.key().parent()[1..].join(" ");
        let of_class = |class: &str| self.before.time_spent(class).zip(self.after.time_spent(class));
        let (before, after) = of_class(&class).or_else(|| of_class(TimeSpent::ALL_CLASSES))?;
        let (group, change) = if matches!(latency.metric.key().percentile_label(), Some("p50" | "p75")) {
            ("typical messages", describe_change(before.typical, after.typical))
        } else {
            ("the slowest 1 %", describe_change(before.slowest, after.slowest))
        };
        Some(format!("for {group}, {}", change?))
    }

    pub(super) fn noise_ns(&self, latency: &LatencyPair<'_>) -> u64 {
        self.before.noise(latency.metric.figure)
    }

    /// Every percentile or maximum that rose. Empty if the sides ran different seeds.
    pub(super) fn latency_rises(&self) -> impl Iterator<Item = LatencyPair<'_>> {
        let latencies = self.differences().filter_map(|metric| self.latency(metric));
        latencies.filter(|latency| latency.before_ns < latency.after_ns)
    }

    /// For each message class, the highest percentile up to p99 that both sides report.
    pub(super) fn highest_percentiles(&self) -> impl Iterator<Item = LatencyPair<'_>> {
        let latencies = labels_up_to_p99().rev().flat_map(|label| self.latencies(label));
        // Keep only the first latency of each class, which is identified by the key without its percentile.
        let mut covered_classes = BTreeSet::new();
        latencies.filter(move |latency| covered_classes.insert(latency.metric.key().parent()))
    }
}

/// Whether two single runs had different plans. Releases write the same plan as different text, so the parsed
/// plans are compared if possible.
fn plans_differ(before: &Measured, after: &Measured) -> bool {
    let (Some(before), Some(after)) = (&before.plan, &after.plan) else { return false };
    match (Plan::from_json(before), Plan::from_json(after)) {
        // The `groundhog` field is the version that wrote the plan, and is ignored.
        (Ok(before), Ok(after)) => Plan { groundhog: after.groundhog.clone(), ..before } != after,
        _ => before != after,
    }
}

/// Pairs the metrics of both sides: those of `after` in their order, then those that only `before` has.
fn pair_metrics<'a>(before: &'a Measured, after: &'a Measured) -> Vec<Pair<'a>> {
    // A baseline keeps only a subset of the metrics, so the others cannot be compared with it.
    let involves_baseline = before.is_baseline() || after.is_baseline();
    let removed_keys = before.figures.keys().filter(|key| !after.figures.contains_key(*key));
    let mut pairs = Vec::new();
    for key in after.figures.keys().chain(removed_keys) {
        if before.has_left_out(key) || after.has_left_out(key) {
            continue;
        }
        let decoded = MetricKey::new(key);
        if decoded.is_in_baselines()
            || !(involves_baseline || decoded.is_distribution() || decoded.is_stage())
        {
            let value_in = |side: &'a Measured| side.figures.get(key).unwrap_or(&Value::Null);
            let mut pair =
                Pair { figure: key, before: value_in(before), after: value_in(after), estimates: None };
            if pair.before != pair.after {
                let estimates = before.estimate(key).zip(after.estimate(key)).map(<[Estimate; 2]>::from);
                pair.estimates = estimates.filter(|sides| !sides.iter().all(Estimate::is_exact));
            }
            pairs.push(pair);
        }
    }
    pairs
}

/// The lowest seed for which both sides recorded a fingerprint, and the fingerprints differ.
fn first_differing_seed(before: &Measured, after: &Measured) -> Option<u64> {
    for (seed, fingerprint) in &after.fingerprints {
        if before.fingerprints.get(seed).is_some_and(|earlier| earlier != fingerprint) {
            return Some(*seed);
        }
    }
    None
}

/// The highest seed with a fingerprint, or `None` if every seed has one. Only the lowest seeds record theirs.
fn last_fingerprinted_seed(side: &Measured) -> Option<u64> {
    let has_more_seeds = side.seeds().is_some_and(|seeds| seeds > side.fingerprints.len() as u64);
    if has_more_seeds { side.fingerprints.keys().next_back().copied() } else { None }
}

/// The range of events in which two single runs first differ. `None` if either side lacks checkpoints.
fn find_divergent_events(before: &Measured, after: &Measured) -> Option<Range<u64>> {
    if before.checkpoints.is_empty() || after.checkpoints.is_empty() {
        return None;
    }
    first_differing_interval(&before.checkpoints, &after.checkpoints)
}
