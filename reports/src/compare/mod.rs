//! Compares the results of two versions. Simulated metrics are exact, so every difference is reported.
//!
//! A comparison has two sides, `before` and `after`, and each is a list of [`Measured`] scenarios.
//! [`compare`] pairs the scenarios by name and their metrics by key, and checks the thresholds.
//! Released fields call a metric a `figure`.
//!
//! A side is either the summary of many seeds, a baseline, or a *single run*. Only a single run includes its
//! plan.

mod brief;
mod key;
mod measured;
mod render;
mod thresholds;

pub use measured::{CompareError, Measured, measured};
pub use thresholds::threshold_names;

use crate::compat::summary_format_1::UNKNOWN_FINGERPRINT;
use crate::failure::{Exit, Failure};
use groundhog_sim::latency::LADDER;
use groundhog_sim::ledger::compare::first_differing_interval;
use groundhog_sim::plan::Plan;
use key::MetricKey;
use serde::Serialize;
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;
use thresholds::Slowdown;

const DIFFERENT_SEEDS_MESSAGE: &str = "cannot be compared: both sides must run the same seeds";

const TOO_FEW_SAMPLES_MESSAGE: &str =
    "cannot be compared: too few messages arrived on both sides; run more seeds";

/// The values of one metric on both sides of a comparison.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Pair<'a> {
    /// The metric's key.
    figure: &'a str,
    /// Null if the first side lacks the metric.
    before: &'a Value,
    /// Null if the second side lacks the metric.
    after: &'a Value,
}

/// One latency percentile of one message class, which both sides report.
struct LatencyPair<'a> {
    metric: &'a Pair<'a>,
    before_ns: u64,
    after_ns: u64,
}

/// The results of one scenario on both sides of a comparison.
#[derive(Clone, Debug)]
pub struct ScenarioPair<'a> {
    /// The scenario's name.
    pub scenario: &'a str,
    /// Whether both sides ran exactly the same seeds.
    has_same_seeds: bool,
    /// Whether there is a seed that both ran.
    has_common_seed: bool,
    /// Whether both sides recorded fingerprints.
    has_fingerprints: bool,
    /// Whether the plans of two single runs differ, because the scenario or the generator changed.
    has_different_plans: bool,
    /// The lowest common seed whose events differ.
    pub first_seed: Option<u64>,
    /// The highest seed with a recorded fingerprint, if more seeds ran.
    last_fingerprinted_seed: Option<u64>,
    /// For single runs, the range of events that contains the first difference.
    divergent_events: Option<Range<u64>>,
    /// Every metric, whether it differs or not.
    metrics: Vec<Pair<'a>>,
    /// Metrics that only the second side reports, although both sides recorded the same events.
    new_metrics: Vec<&'a str>,
    /// The command that produced the first side.
    before_command: &'a str,
    /// The command that produced the second side.
    after_command: &'a str,
    slowdowns: Vec<Slowdown>,
}

/// The differences between two sets of results.
#[derive(Clone, Debug)]
pub struct Comparison<'a> {
    /// The common scenarios, in the order of the second side.
    pub scenarios: Vec<ScenarioPair<'a>>,
    /// Scenarios on one side only, excluding unused baselines.
    unmatched_scenarios: Vec<&'a str>,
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

impl Pair<'_> {
    /// Both values, if both are integers.
    fn as_integers(&self) -> Option<(u64, u64)> {
        Some((self.before.as_u64()?, self.after.as_u64()?))
    }

    fn key(&self) -> MetricKey<'_> {
        MetricKey::new(self.figure)
    }
}

impl Measured {
    /// Only a baseline records the reason for its last update.
    fn is_baseline(&self) -> bool {
        self.reason.is_some()
    }
}

/// Pairs the metrics of both sides: those of `after` in their order, then those that only `before` has.
fn pair_metrics<'a>(before: &'a Measured, after: &'a Measured) -> Vec<Pair<'a>> {
    // A baseline keeps only a subset of the metrics, so the others cannot be compared with it.
    let involves_baseline = before.is_baseline() || after.is_baseline();
    let removed_keys = before.figures.keys().filter(|key| !after.figures.contains_key(*key));
    let mut pairs = Vec::new();
    for key in after.figures.keys().chain(removed_keys) {
        if !involves_baseline || MetricKey::new(key).is_in_baselines() {
            let value_in = |side: &'a Measured| side.figures.get(key).unwrap_or(&Value::Null);
            pairs.push(Pair { figure: key, before: value_in(before), after: value_in(after) });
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
    let has_more_seeds = side.number("seeds").is_some_and(|seeds| seeds > side.fingerprints.len() as u64);
    if has_more_seeds { side.fingerprints.keys().next_back().copied() } else { None }
}

impl<'a> ScenarioPair<'a> {
    fn new(before: &'a Measured, after: &'a Measured) -> Self {
        let has_same_seeds = before.number("seeds") == after.number("seeds")
            && before.fingerprints.keys().eq(after.fingerprints.keys());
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

        // A single run has checkpoints: digests of its events at regular intervals.
        let both_have_checkpoints = !before.checkpoints.is_empty() && !after.checkpoints.is_empty();
        let divergent_events = if has_same_seeds && both_have_checkpoints {
            first_differing_interval(&before.checkpoints, &after.checkpoints)
        } else {
            None
        };

        let mut pair = Self {
            scenario: &after.scenario,
            has_same_seeds,
            has_common_seed: after.fingerprints.keys().any(|seed| before.fingerprints.contains_key(seed)),
            has_fingerprints,
            has_different_plans: has_same_seeds && plans_differ(before, after),
            first_seed: if has_fingerprints { first_differing_seed(before, after) } else { None },
            last_fingerprinted_seed: last_fingerprinted_seed(after),
            divergent_events,
            metrics,
            new_metrics: new_metrics.iter().map(|pair| pair.figure).collect(),
            before_command: &before.command,
            after_command: &after.command,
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
    fn differences(&self) -> impl Iterator<Item = &Pair<'a>> {
        self.metrics.iter().filter(|pair| pair.before != pair.after)
    }

    /// Whether nothing differs.
    pub fn is_same(&self) -> bool {
        self.is_unchanged() && self.new_metrics.is_empty()
    }

    /// Whether nothing differs, apart from new metrics.
    fn is_unchanged(&self) -> bool {
        self.first_seed.is_none() && self.differences().next().is_none()
    }

    /// Whether both ran the same seeds, at least one, and nothing differs.
    fn is_identical(&self) -> bool {
        self.has_common_seed && self.has_same_seeds && self.is_unchanged()
    }

    /// The label of the percentile, or `max`, if the metric is a latency from the intended send time.
    fn percentile_label(&self, pair: &Pair<'_>) -> Option<&'static str> {
        let label = pair.key().percentile_label()?;
        // A count can be named like a percentile, but only a histogram has a number of samples.
        let samples_key = pair.key().samples_key();
        self.metrics.iter().any(|other| other.figure == samples_key).then_some(label)
    }

    /// Both values of one percentile for each message class. Empty if the sides ran different seeds.
    fn latencies<'s>(&'s self, label: &'s str) -> impl Iterator<Item = LatencyPair<'s>> {
        self.metrics.iter().filter_map(move |metric| {
            if !self.has_same_seeds || self.percentile_label(metric) != Some(label) {
                return None;
            }
            let (before_ns, after_ns) = metric.as_integers()?;
            Some(LatencyPair { metric, before_ns, after_ns })
        })
    }

    /// For each message class, the highest percentile up to p99 that both sides report.
    fn highest_percentiles(&self) -> impl Iterator<Item = LatencyPair<'_>> {
        const P99_PER_100_000: u32 = 99_000;
        // `LADDER` lists the percentiles in ascending order.
        let highest_first = LADDER.iter().rev().filter(|step| step.per_100_000 <= P99_PER_100_000);
        let latencies = highest_first.flat_map(|step| self.latencies(step.label));
        // Keep only the first latency of each class, which is identified by the key without its percentile.
        let mut covered_classes = BTreeSet::new();
        latencies.filter(move |latency| covered_classes.insert(latency.metric.key().parent()))
    }
}

impl Comparison<'_> {
    /// The exceeded thresholds of all scenarios, the worst first.
    fn slowdowns(&self) -> Vec<&Failure> {
        let mut all: Vec<&Slowdown> = self.scenarios.iter().flat_map(|pair| &pair.slowdowns).collect();
        all.sort_by_key(|slowdown| Reverse(slowdown.severity));
        all.into_iter().map(|slowdown| &slowdown.failure).collect()
    }

    /// Whether the comparison shows anything: either some latency percentile can be compared, or all
    /// scenarios are identical.
    fn has_enough_data(&self) -> bool {
        self.scenarios.iter().any(|pair| pair.highest_percentiles().next().is_some())
            || self.scenarios.iter().all(ScenarioPair::is_identical)
    }
}

/// Compares two sets of results, and returns a failure for each threshold that `after` exceeds, the worst
/// first, or that cannot be checked.
pub fn compare<'a>(before: &'a [Measured], after: &'a [Measured]) -> (Comparison<'a>, Vec<Failure>) {
    let contains =
        |side: &[Measured], wanted: &Measured| side.iter().any(|other| other.scenario == wanted.scenario);
    let only_after = after.iter().filter(|scenario| !contains(before, scenario));
    let only_before = before.iter().filter(|scenario| !scenario.is_baseline() && !contains(after, scenario));
    let unmatched_scenarios =
        only_after.chain(only_before).map(|measured| measured.scenario.as_str()).collect();

    let mut scenarios = Vec::new();
    let mut failures = Vec::new();
    for after in after {
        if let Some(before) = before.iter().find(|before| before.scenario == after.scenario) {
            let pair = ScenarioPair::new(before, after);
            failures.extend(pair.unchecked_thresholds(after));
            scenarios.push(pair);
        }
    }
    let comparison = Comparison { scenarios, unmatched_scenarios };
    // Slowdowns go before the thresholds that could not be checked.
    failures.splice(0..0, comparison.slowdowns().into_iter().cloned());
    if failures.is_empty() && !comparison.has_enough_data() {
        let has_different_seeds = comparison.scenarios.iter().all(|pair| !pair.has_same_seeds);
        let description = if has_different_seeds { DIFFERENT_SEEDS_MESSAGE } else { TOO_FEW_SAMPLES_MESSAGE };
        failures.push(Failure::new(Exit::NothingChecked, "latency", description));
    }
    (comparison, failures)
}
