//! Converts between the stored keys of [`Measured`] and typed values.
//!
//! The nested JSON of a run's summary is flattened into one map, `Measured::figures`. Each key is the path of
//! a value, joined with spaces, such as `latency control p99_ns`. The map has every value except real time
//! and derived values, so it holds more than the summary's own field named `figures`. A baseline keeps a
//! subset.

use super::metric_key::{
    ACCOUNT, DELIVERED_KEY, DISTRIBUTION, MetricKey, NOISE, OFFERED_KEY, REPETITIONS, UNCORRECTED,
};
use super::thresholds::{READY, UNDELIVERED};
use crate::compare::{COSTS, Cost, Measured, fields_of};
use groundhog_core::metrics::THROUGHPUT;
use groundhog_core::metrics::capacity::RECOVERY;
use groundhog_core::metrics::effects::summary::{EFFECT_PREFIX, OTHER_CAUSES};
use groundhog_core::metrics::readings::Throughput;
use groundhog_core::metrics::stored::account::{OLDER_FIGURES, WARMUP};
use groundhog_core::metrics::stored::{LOWER_BOUNDS, RANGE_PREFIX, REMOVAL_PREFIX, STAGES_PREFIX};
use groundhog_core::outcome::account::Period;
use groundhog_core::outcome::measurements::TimeSpent;
use groundhog_core::outcome::measurements::{Estimate, TimeRange};
use groundhog_core::outcome::values::flatten;
use hdrhistogram::Histogram;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Summary fields that are not compared as plain metrics.
const NON_METRIC_FIELDS: [&[&str]; 4] = [
    // The header and verdict of the summary.
    &["format", "kind", "groundhog", "real_ms", "failures", "verdict", "exit_code"],
    // The identity of a single run, and its list of violations.
    &["seed", "schedule_seed", "schedule_seed_exact", "repeat", "swarm", "fingerprint", "violations_listed"],
    // Fields that `from_summary` reads separately, and lists that hold only text.
    &[
        "scenario",
        "fingerprints",
        "may_rise_percent",
        "figures",
        ACCOUNT,
        "adjusted",
        "not_tested",
        "requirements",
    ],
    // Values derived from the coverage counts.
    &["point_rates", "coverage_not_judged", "coverage_missed"],
];

/// The field with the details of an invariant's first violation, which are not metrics.
const FIRST_VIOLATION: &str = "first";

impl Cost {
    pub(super) fn key(&self) -> String {
        format!("{} {}", self.metric, self.count)
    }
}

impl Measured {
    /// Extracts the metrics from the summary of one scenario or of a single run.
    pub(crate) fn from_summary(summary: &Value, command: &Value) -> Self {
        let string = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let mut metrics = Map::new();
        // Insertion order is display order. The summary's `figures` has the latencies, so it goes first.
        for (id, metric) in
            fields_of(&summary["figures"]).filter(|(id, _)| !OLDER_FIGURES.contains(&id.as_str()))
        {
            insert_metric(id, metric, &mut metrics);
        }
        let is_metric = |name: &str| NON_METRIC_FIELDS.iter().all(|group| !group.contains(&name));
        for (name, value) in fields_of(summary).filter(|(name, _)| is_metric(name)) {
            insert_leaves(name, value, &mut metrics);
        }
        insert_account(&summary[ACCOUNT], &mut metrics);
        Self {
            scenario: string(&summary["scenario"]),
            command: string(command),
            fingerprints: BTreeMap::deserialize(&summary["fingerprints"]).unwrap_or_default(),
            may_rise_percent: BTreeMap::deserialize(&summary["may_rise_percent"]).unwrap_or_default(),
            figures: metrics,
            warmed_up_classes: warmed_up_classes(summary),
            ..Self::default()
        }
    }

    /// The value of a metric that is a whole number, such as `events`.
    pub fn number(&self, key: &str) -> Option<u64> {
        self.figures.get(key).and_then(Value::as_u64)
    }

    /// Whether the results come from runs with an injected bug.
    pub fn has_bugs(&self) -> bool {
        // The first element of the summary's `bugs` list is under this key.
        self.figures.contains_key("bugs 0")
    }

    /// The number of seeds.
    pub fn seeds(&self) -> Option<u64> {
        self.number("seeds")
    }

    /// The number of events.
    pub fn events(&self) -> Option<u64> {
        self.number("events")
    }

    pub(crate) fn ready_ns(&self) -> Option<u64> {
        self.number(&Self::key_of_limited(READY)?)
    }

    pub(crate) fn offered(&self) -> Option<u64> {
        self.number(OFFERED_KEY)
    }

    pub(crate) fn delivered(&self) -> Option<u64> {
        self.number(DELIVERED_KEY)
    }

    /// The key of a value that thresholds need as a whole number, but that is something else. Its check would
    /// be skipped silently.
    pub(crate) fn invalid_number(&self) -> Option<&String> {
        let is_needed = |name: &str| {
            let key = MetricKey::new(name);
            key.is_noise()
                || (key.is_in_baselines() && key.percentile_label().is_some())
                || [DELIVERED_KEY, OFFERED_KEY].contains(&name)
                || COSTS.iter().any(|cost| cost.key() == name)
        };
        let is_invalid = |value: &Value| !value.is_null() && !value.is_u64();
        self.figures.iter().find(|(name, value)| is_needed(name) && is_invalid(value)).map(|(name, _)| name)
    }

    pub(crate) fn total_of(&self, cost: &Cost) -> Option<u64> {
        self.number(&cost.key())
    }

    /// The key and the value of each percentile and maximum that a baseline keeps.
    pub(crate) fn percentiles(&self) -> impl Iterator<Item = (&str, Option<u64>)> {
        let is_kept = |key: MetricKey<'_>| key.is_in_baselines() && key.percentile_label().is_some();
        let kept = self.figures.iter().filter(move |(key, _)| is_kept(MetricKey::new(key)));
        kept.map(|(key, value)| (key.as_str(), value.as_u64()))
    }

    /// Whether this is a baseline that has left out the value with this key, because it is too noisy to check.
    pub(crate) fn has_left_out(&self, key: &str) -> bool {
        self.is_baseline() && self.figures.get(key).is_some_and(Value::is_null)
    }

    /// The key of an entry of `limited_metrics`, unless other metrics need its value too.
    pub(crate) fn key_of_limited(metric: &str) -> Option<String> {
        match COSTS.iter().find(|cost| cost.threshold == metric) {
            Some(cost) => Some(cost.key()),
            None if metric == UNDELIVERED => None,
            None if metric == READY => Some(format!("{RECOVERY} 0 longest ns")),
            None => Some(metric.to_owned()),
        }
    }

    pub(crate) fn throughput(&self) -> Option<Throughput> {
        Throughput::read(|name| self.number(&format!("{THROUGHPUT} {name}")))
    }

    pub(crate) fn time_spent(&self, class: &str) -> Option<TimeSpent> {
        TimeSpent::read(|row, column| self.number(&format!("{STAGES_PREFIX}{class} {row} {column}")))
    }

    /// `class` is the key of a latency without its percentile.
    pub(crate) fn samples(&self, class: &str) -> Option<u64> {
        self.number(&format!("{class} samples"))
    }

    pub(crate) fn latency_ns(&self, class: &str, label: &str) -> Option<u64> {
        self.number(&Self::latency_key(class, label))
    }

    pub(crate) fn latency_key(class: &str, label: &str) -> String {
        format!("{class} {}_ns", label.replace('.', "_"))
    }

    /// A kind may be listed several times.
    pub(crate) fn kinds_of_fault(&self) -> impl Iterator<Item = &str> {
        self.figures.keys().filter_map(|key| MetricKey::new(key).id().strip_prefix(EFFECT_PREFIX))
    }

    pub(crate) fn cost(&self, kind: &str, column: &str) -> u64 {
        self.number(&format!("{EFFECT_PREFIX}{kind} {column}")).unwrap_or(0)
    }

    pub(crate) fn untraced_messages(&self) -> u64 {
        let counts = self.figures.iter().filter(|(key, _)| key.starts_with(OTHER_CAUSES));
        counts.filter_map(|(_, count)| count.as_u64()).fold(0, u64::saturating_add)
    }

    /// The value with this key and how well it is known, if it is of a kind that a run may know only in part.
    pub(crate) fn estimate(&self, key: &str) -> Option<Estimate> {
        let decoded = MetricKey::new(key);
        let id = decoded.id();
        let own_name = decoded.name_of_estimate()?;
        // The ends of a range are as open as its time.
        let name = id.strip_prefix(RANGE_PREFIX).unwrap_or(&own_name);
        let end = |column: &str| self.number(&format!("{RANGE_PREFIX}{own_name} 0 {column} ns"));
        let range = end("at-least").zip(end("at-most")).map(|(least, most)| TimeRange::between(least, most));
        let mut marks = vec![format!("{LOWER_BOUNDS} {name}")];
        if name.ends_with(".sooner") {
            marks.push(format!("{id} 0 lower-bounds"));
        } else if let Some(effect) = name.strip_suffix(".recovery-by-experiment") {
            marks.push(format!("{} 0 lower-bounds", effect.replacen(EFFECT_PREFIX, REMOVAL_PREFIX, 1)));
        } else if decoded.is_recovery() && !self.figures.keys().any(|key| key.starts_with(LOWER_BOUNDS)) {
            // Results of earlier releases list no lower bounds.
            marks.push(format!("{id} unrecovered"));
        }
        let is_lower_bound = marks.iter().any(|mark| self.number(mark) > Some(0));
        Some(Estimate::new(self.number(key)?, range, is_lower_bound))
    }

    pub(crate) fn has_distributions(&self) -> bool {
        self.figures.keys().any(|key| key.starts_with(DISTRIBUTION))
    }

    /// Stores each latency of a class with its number of samples, if `histogram` is the one that the summary describes.
    pub(crate) fn add_distribution(&mut self, class: &str, histogram: &Histogram<u64>) {
        if self.samples(class) == Some(histogram.len()) {
            let buckets = histogram
                .iter_recorded()
                .map(|bucket| json!([bucket.value_iterated_to(), bucket.count_at_value()]));
            self.figures.insert(format!("{DISTRIBUTION} {class}"), buckets.collect());
        }
    }

    /// Whether noise was measured. Older baselines have none, and neither has the summary of a run.
    pub fn has_noise(&self) -> bool {
        self.figures.contains_key(&format!("{NOISE} {REPETITIONS}"))
    }

    /// The noise of an entry of `limited_metrics`, in the same unit.
    pub(crate) fn noise(&self, metric: &str) -> u64 {
        self.number(&format!("{NOISE} {metric}")).unwrap_or(0)
    }

    pub(crate) fn set_noise(&mut self, metric: &str, noise: u64) {
        self.figures.insert(format!("{NOISE} {metric}"), noise.into());
    }

    /// Each latency of a class and its number of samples, as a pair.
    pub(crate) fn distribution(&self, class: &str) -> Option<&Vec<Value>> {
        self.figures.get(&format!("{DISTRIBUTION} {class}"))?.as_array()
    }
}

/// Inserts the counts of the account. Each of its rows is named by the words that it has.
fn insert_account(account: &Value, metrics: &mut Map<String, Value>) {
    for (field, value) in fields_of(account) {
        let Some(rows) = value.as_array() else {
            metrics.insert(format!("{ACCOUNT} {field}"), value.clone());
            continue;
        };
        for row in rows {
            let words = Vec::from_iter(fields_of(row).filter_map(|(_, word)| word.as_str()));
            let mail = if row["is_mail"] == true { " mail" } else { "" };
            metrics.insert(format!("{ACCOUNT} {field} {}{mail}", words.join(" ")), row["messages"].clone());
        }
    }
}

/// The classes that have messages in the warm-up. An older summary does not say which, so there it is all of them.
fn warmed_up_classes(summary: &Value) -> Vec<String> {
    let figures = &summary["figures"];
    if figures[WARMUP].is_object() {
        return fields_of(&figures["latency"]["latency"]).map(|(class, _)| class.clone()).collect();
    }
    let offers = summary[ACCOUNT]["offered"].as_array().into_iter().flatten();
    let in_warmup = offers.filter(|offer| offer["period"] == json!(Period::WarmUp));
    in_warmup.filter_map(|offer| Some(offer["class"].as_str()?.to_owned())).collect()
}

/// Inserts each leaf of `value` under `key` followed by the leaf's path.
fn insert_leaves(key: &str, value: &Value, metrics: &mut Map<String, Value>) {
    flatten(key, &with_named_elements(value), &mut |key, leaf| {
        if !leaf.is_object() {
            metrics.insert(key.to_owned(), leaf.clone());
        }
    });
}

/// Names each element of a list by its first field if that is a string, and otherwise by its index. For example,
/// `[{"id": "a", "count": 2}]` becomes `{"a": {"count": 2}}`.
fn with_named_elements(value: &Value) -> Value {
    let without_first_fields = |value: &Value, skipped: usize| {
        let fields = fields_of(value).skip(skipped);
        let kept =
            fields.filter(|(field, value)| *field != FIRST_VIOLATION || (skipped == 0 && !value.is_object()));
        Value::Object(kept.map(|(field, value)| (field.clone(), with_named_elements(value))).collect())
    };
    let named = |(index, element): (usize, &Value)| match fields_of(element).next() {
        Some((_, Value::String(label))) => (label.clone(), without_first_fields(element, 1)),
        _ => (index.to_string(), with_named_elements(element)),
    };
    match value {
        Value::Object(_) => without_first_fields(value, 0),
        Value::Array(elements) => Value::Object(elements.iter().enumerate().map(named).collect()),
        leaf => leaf.clone(),
    }
}

/// Inserts the values of one entry of the summary's `figures`.
fn insert_metric(id: &str, metric: &Value, metrics: &mut Map<String, Value>) {
    for (field, value) in fields_of(metric) {
        match field.as_str() {
            // These fields describe the metric and hold no measurement.
            "title" | "unit" | "note" | "seed" => {}
            "latency" => insert_latencies(id, value, metrics),
            "table" => insert_table(id, value, metrics),
            _ => insert_leaves(id, value, metrics),
        }
    }
}

/// Inserts the latency percentiles of each message class. Latencies from the actual send time are labelled
/// uncorrected, as in the histogram files.
fn insert_latencies(id: &str, latencies: &Value, metrics: &mut Map<String, Value>) {
    for (class, latency) in fields_of(latencies) {
        let corrected_key = format!("{id} {class}");
        let uncorrected_key = format!("{id} {class} {UNCORRECTED}");
        for (field, key) in [("from_intended", corrected_key), ("from_sent", uncorrected_key)] {
            insert_leaves(&key, &latency[field], metrics);
            // The histogram's digest changes whenever a latency does, so it would only add noise to a
            // comparison.
            metrics.shift_remove(&format!("{key} digest"));
        }
    }
}

/// Inserts each cell of a table under its row and column.
fn insert_table(id: &str, table: &Value, metrics: &mut Map<String, Value>) {
    for (row, cells) in fields_of(&table["rows"]) {
        let columns = table["columns"].as_array().into_iter().flatten().filter_map(Value::as_str);
        for (column, cell) in columns.zip(cells.as_array().into_iter().flatten()) {
            // The table of a fault's effect has only one row.
            let key = if id.starts_with(EFFECT_PREFIX) {
                format!("{id} {column}")
            } else {
                format!("{id} {row} {column}")
            };
            insert_leaves(&key, cell, metrics);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_untested_topics_is_not_a_metric() {
        let summary = json!({ "events": 7, "not_tested": [{ "id": "clock-steps", "what": "clock steps" }] });
        let metrics = Measured::from_summary(&summary, &Value::Null).figures;
        assert_eq!(Vec::from_iter(metrics.keys()), ["events"]);
    }
}
