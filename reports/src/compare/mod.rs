//! Compares the results of two versions. Simulated metrics are exact, so every difference is reported.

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

const OTHER_SEEDS: &str = "cannot be compared: both sides must run the same seeds";

const TOO_FEW: &str = "cannot be compared: too few messages arrived on both sides; run more seeds";

/// The values of one metric on both sides of a comparison.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Pair<'a> {
    figure: &'a str,
    /// Null if the first side lacks the metric.
    before: &'a Value,
    after: &'a Value,
}

/// The results of one scenario on both sides of a comparison.
#[derive(Clone, Debug)]
pub struct ScenarioPair<'a> {
    /// The scenario's name.
    pub scenario: &'a str,
    /// The command that produced the first side, if the two sides ran different seeds.
    other_seeds: Option<&'a str>,
    /// Whether there is a seed that both ran.
    has_common_seed: bool,
    /// Whether both sides recorded fingerprints.
    has_fingerprints: bool,
    /// Whether the plans of two single runs differ, because the scenario or the generator changed.
    other_plan: bool,
    /// The lowest common seed whose events differ.
    pub first_seed: Option<u64>,
    /// The highest seed with a recorded fingerprint, if more seeds ran.
    last_known: Option<u64>,
    /// For single runs, the range of events that contains the first difference.
    divergent_events: Option<Range<u64>>,
    /// Every metric, whether it differs or not.
    figures: Vec<Pair<'a>>,
    /// Metrics that only the second side reports, although both sides recorded the same events.
    new_metrics: Vec<&'a str>,
    /// The commands that produced the two sides.
    commands: [&'a str; 2],
    slowdowns: Vec<Slowdown>,
}

/// The differences between two sets of results.
#[derive(Clone, Debug)]
pub struct Comparison<'a> {
    /// The common scenarios, in the order of the second side.
    pub scenarios: Vec<ScenarioPair<'a>>,
    /// Scenarios on one side only, excluding unused baselines.
    alone: Vec<&'a str>,
}

/// Whether two single runs had different plans. Releases write the same plan as different text.
fn plans_differ(before: &Measured, after: &Measured) -> bool {
    let (Some(before), Some(after)) = (&before.plan, &after.plan) else { return false };
    match (Plan::from_json(before), Plan::from_json(after)) {
        (Ok(before), Ok(after)) => Plan { groundhog: after.groundhog.clone(), ..before } != after,
        _ => before != after,
    }
}

impl Pair<'_> {
    /// Both values, if both are integers.
    fn numbers(&self) -> Option<(u64, u64)> {
        Some((self.before.as_u64()?, self.after.as_u64()?))
    }

    fn key(&self) -> MetricKey<'_> {
        MetricKey::new(self.figure)
    }
}

impl<'a> ScenarioPair<'a> {
    fn new(before: &'a Measured, after: &'a Measured) -> Self {
        let pair = |figure: &'a String| {
            let value = |side: &'a Measured| side.figures.get(figure).unwrap_or(&Value::Null);
            Pair { figure, before: value(before), after: value(after) }
        };
        let is_whole = before.reason.is_none() && after.reason.is_none();
        let gone = before.figures.keys().filter(|figure| !after.figures.contains_key(*figure));
        let figures = after.figures.keys().chain(gone);
        let figures = figures.filter(|figure| is_whole || MetricKey::new(figure).is_in_baselines());
        let differs = |(seed, digest): (&u64, &String)| {
            before.fingerprints.get(seed).is_some_and(|before| before != digest).then_some(*seed)
        };
        let count = |side: &Measured| side.figures.get("seeds").and_then(Value::as_u64);
        let same_seeds =
            count(before) == count(after) && before.fingerprints.keys().eq(after.fingerprints.keys());
        let has_more = count(after) > Some(after.fingerprints.len() as u64);
        let both_have_checkpoints = !before.checkpoints.is_empty() && !after.checkpoints.is_empty();
        let mut fingerprints = before.fingerprints.values().chain(after.fingerprints.values());
        let has_fingerprints = fingerprints.all(|fingerprint| fingerprint != UNKNOWN_FINGERPRINT);
        let same_events = same_seeds && has_fingerprints && before.fingerprints == after.fingerprints;
        let (new_metrics, figures): (Vec<_>, Vec<_>) = figures.map(pair).partition(|pair| {
            let is_added = !before.figures.contains_key(pair.figure) && !pair.after.is_null();
            same_events && is_added && !pair.key().is_omitted_when_zero()
        });
        let mut pair = Self {
            scenario: &after.scenario,
            other_seeds: (!same_seeds).then_some(&before.command),
            has_common_seed: after.fingerprints.keys().any(|seed| before.fingerprints.contains_key(seed)),
            has_fingerprints,
            other_plan: same_seeds && plans_differ(before, after),
            first_seed: if has_fingerprints { after.fingerprints.iter().find_map(differs) } else { None },
            last_known: if has_more { after.fingerprints.keys().next_back().copied() } else { None },
            divergent_events: (same_seeds && both_have_checkpoints)
                .then(|| first_differing_interval(&before.checkpoints, &after.checkpoints))
                .flatten(),
            figures,
            new_metrics: new_metrics.iter().map(|pair| pair.figure).collect(),
            commands: [&before.command, &after.command],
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
        self.figures.iter().filter(|pair| pair.before != pair.after)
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
        self.has_common_seed && self.other_seeds.is_none() && self.is_unchanged()
    }

    /// The label of the percentile, or `max`, if the metric is a corrected latency.
    fn percentile(&self, pair: &Pair<'_>) -> Option<&'static str> {
        let label = pair.key().percentile()?;
        let samples = pair.key().samples_key();
        self.figures.iter().any(|other| other.figure == samples).then_some(label)
    }

    /// Both values of one percentile for each message class. Empty if the sides ran different seeds.
    fn latencies<'s>(&'s self, label: &'s str) -> impl Iterator<Item = (&'s Pair<'a>, u64, u64)> {
        let of_label = self
            .figures
            .iter()
            .filter(move |pair| self.other_seeds.is_none() && self.percentile(pair) == Some(label));
        of_label.filter_map(|pair| pair.numbers().map(|(before, after)| (pair, before, after)))
    }

    /// For each message class, the highest percentile up to p99 that both sides report.
    fn highest_percentiles(&self) -> impl Iterator<Item = (&Pair<'a>, u64, u64)> {
        let mut known = BTreeSet::new();
        let steps = LADDER.iter().rev().filter(|step| step.per_100_000 <= 99_000);
        let all = steps.flat_map(|step| self.latencies(step.label));
        all.filter(move |(pair, ..)| known.insert(pair.key().parent()))
    }
}

impl Comparison<'_> {
    /// The exceeded thresholds of all scenarios, the worst first.
    fn slowdowns(&self) -> Vec<&Failure> {
        let mut all: Vec<&Slowdown> = self.scenarios.iter().flat_map(|pair| &pair.slowdowns).collect();
        all.sort_by_key(|slowdown| Reverse(slowdown.severity));
        all.into_iter().map(|slowdown| &slowdown.failure).collect()
    }

    /// Whether there is enough data to compare latencies.
    fn has_enough_data(&self) -> bool {
        self.scenarios.iter().any(|pair| pair.highest_percentiles().next().is_some())
            || self.scenarios.iter().all(ScenarioPair::is_identical)
    }
}

/// Compares two sets of results, and returns a failure for each threshold that `after` exceeds, the worst first, or that
/// cannot be checked.
pub fn compare<'a>(before: &'a [Measured], after: &'a [Measured]) -> (Comparison<'a>, Vec<Failure>) {
    let has = |side: &[Measured], one: &Measured| side.iter().any(|other| other.scenario == one.scenario);
    let gone = before.iter().filter(|one| one.reason.is_none() && !has(after, one));
    let alone = after.iter().filter(|one| !has(before, one)).chain(gone);
    let mut scenarios = Vec::new();
    let mut failures = Vec::new();
    for after in after {
        if let Some(before) = before.iter().find(|before| before.scenario == after.scenario) {
            let pair = ScenarioPair::new(before, after);
            failures.extend(pair.unchecked_thresholds(after));
            scenarios.push(pair);
        }
    }
    let comparison = Comparison { scenarios, alone: alone.map(|one| one.scenario.as_str()).collect() };
    failures.splice(0..0, comparison.slowdowns().into_iter().cloned());
    if failures.is_empty() && !comparison.has_enough_data() {
        let has_other_seeds = comparison.scenarios.iter().all(|pair| pair.other_seeds.is_some());
        let saw = if has_other_seeds { OTHER_SEEDS } else { TOO_FEW };
        failures.push(Failure::new(Exit::NothingChecked, "latency", saw));
    }
    (comparison, failures)
}
