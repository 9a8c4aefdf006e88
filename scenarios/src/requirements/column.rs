//! A metric in a chosen unit: what a requirement of `groundhog size` compares, and its table of trials shows.
//!
//! The user's text, such as `refused%`, is parsed into a [`Selector`]. Which metrics exist is known only
//! after a run, so the selector is then resolved against measured [`Metrics`]. The resulting [`Column`] reads
//! the value from any trial.

pub use super::metrics::Aggregate;
use super::metrics::{Measurement, Metric, Metrics, ScopeFacts, is_named, metric_name};
use super::scope::{Quantity, ScopedMetric, is_latency};
use crate::process::registration::{REGISTERED, documented_protections};
use crate::words::glossary;
use crate::words::spelling::nearest;
use groundhog_core::metrics::effects::recoveries::LOCKOUT;
use groundhog_core::metrics::effects::summary::EFFECT_PREFIX;
use groundhog_core::plan::script;
pub use groundhog_reports::unit::Unit;
use groundhog_sim::metrics::MAIL_CLASS;
use std::collections::BTreeSet;

pub(super) const NS_PER_MS: f64 = 1e6;

/// The figures that a run has only if its plan has a certain attack, fault or kind of traffic.
const OPTIONAL_FIGURES: [&str; 3] = ["attackers", "custody-stalls", "redeliveries"];

/// The counts that a run omits if they stay at zero.
const OPTIONAL_COUNTS: [&str; 10] = [
    "drained",
    "drained.backlog",
    "exits",
    "exits.after-disk-error",
    "exits.at-lost-reply",
    "exits.at-malformed-signature",
    "mail",
    "redeliveries",
    "timeouts",
    "timeouts.requests",
];

/// A metric as the user names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selector {
    pub name: String,
    /// `None` selects the metric's own unit.
    pub unit: Option<Unit>,
    pub scoped: Option<ScopedMetric>,
}

/// Finds the mistakes that need no run to show. A third party's metrics can have any name.
fn reject_malformed(name: &str, unit: Option<Unit>, is_scoped: bool) -> Result<(), String> {
    let base = name.split('{').next().unwrap_or_default().trim().to_ascii_lowercase();
    let is_built_in = is_scoped || REGISTERED.get().is_none();
    let without_brackets = base.replace(['(', ')'], "");
    if is_latency(&without_brackets) && without_brackets != base {
        return Err(format!("unknown metric `{name}`; write `{without_brackets}`"));
    }
    if is_built_in && is_latency(&base) && unit.is_some_and(|unit| unit != Unit::Nanoseconds) {
        return Err(format!("wrong unit for `{name}`: expected a time, such as 100ms"));
    }
    Ok(())
}

impl Selector {
    pub fn new(name: &str, unit: Option<Unit>) -> Result<Self, String> {
        // Reports call the rate of deliveries the throughput.
        let name = if name.eq_ignore_ascii_case("throughput") { "goodput" } else { name };
        let mut scoped = ScopedMetric::parse(name)?;
        // A third-party protection may have a figure of its own with such a name.
        if scoped.is_none() && REGISTERED.get().is_none() {
            scoped = ScopedMetric::of_all_messages(name);
        }
        if unit == Some(Unit::PerSecond) && scoped.as_ref().is_some_and(|metric| !metric.scope.has_end()) {
            return Err("a rate needs a period in its scope, such as at=16s..19s".to_owned());
        }
        reject_malformed(name, unit, scoped.is_some())?;
        let name = scoped.as_ref().map_or_else(|| name.to_owned(), ScopedMetric::name);
        Ok(Self { name, unit, scoped })
    }

    /// Parses `NAME`, `NAME%` or `NAME/s`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let with_unit = |(suffix, unit)| Some((text.strip_suffix(suffix)?, Some(unit)));
        let suffixes = [("%", Unit::Percent), ("/s", Unit::PerSecond), ("/S", Unit::PerSecond)];
        let (name, unit) = suffixes.into_iter().find_map(with_unit).unwrap_or((text, None));
        Self::new(name, unit)
    }

    /// Parses a list that was split at every comma, including those within a scope.
    pub fn parse_list(parts: &[String]) -> Result<Vec<Self>, String> {
        let mut names: Vec<String> = Vec::new();
        for part in parts {
            match names.last_mut() {
                Some(open) if open.contains('{') && !open.contains('}') => *open += &format!(",{part}"),
                _ => names.push(part.clone()),
            }
        }
        names.iter().map(|name| Self::parse(name).map_err(|why| format!("'{name}': {why}"))).collect()
    }

    /// Whether it is a time that only probes can be relied on to measure.
    pub fn is_recovery(&self) -> bool {
        let name = self.name.to_ascii_lowercase();
        let Some((id, column)) = name.split_once('.') else { return false };
        id == LOCKOUT || (id.starts_with(EFFECT_PREFIX) && column.starts_with("recovery"))
    }

    /// Whether another seed could measure this metric, although these runs lack it. That is so if it belongs to a
    /// figure that only some plans produce.
    pub fn may_appear_later(&self, runs: &[&Metrics]) -> bool {
        let id = &*self.figure_id();
        let is_known = |kind: &str| {
            let mut entries =
                documented_protections().iter().flat_map(|protection| script::kinds(*protection));
            glossary::categories().any(|(_, words)| words.contains_key(kind))
                || entries.any(|entry| entry.name == kind)
        };
        let is_optional =
            OPTIONAL_FIGURES.contains(&id) || id.strip_prefix(EFFECT_PREFIX).is_some_and(is_known);
        let is_absent = runs.iter().all(|metrics| metrics.title(id).is_none());
        // A third-party protection does not declare its figures.
        is_absent && (is_optional || REGISTERED.get().is_some())
    }

    /// In lower case, like the ids of all built-in figures.
    pub fn figure_id(&self) -> String {
        self.name.split('.').next().unwrap_or_default().to_ascii_lowercase()
    }

    /// Checks the name and the unit against what some runs measured.
    pub fn resolve(&self, runs: &[&Metrics]) -> Result<Column, String> {
        let name = &measured_spelling(&self.name, runs);
        if let Some(scoped) = &self.scoped {
            check_names_in_scope(scoped, runs)?;
        }
        let measured = runs.iter().find_map(|metrics| metrics.measurement(name));
        let Measurement { metric, aggregate, .. } = match measured {
            Some(measurement) => measurement,
            None => &Measurement::new(zero_counter_or_error(name, runs)?),
        };
        // The units that the metric supports, its own unit first, and their description for an error.
        let (units, expected): (&[Unit], _) = match metric {
            Metric::Count { .. } => (&[Unit::Number, Unit::Percent, Unit::PerSecond], "a number, % or /s"),
            Metric::Gauge(_) => (&[Unit::Number, Unit::Percent], "a number or %"),
            Metric::Level(_) => (&[Unit::Number], "a number"),
            Metric::Rate(_) => (&[Unit::PerSecond], "a rate, such as 100/s"),
            Metric::Time(_) => (&[Unit::Nanoseconds], "a time, such as 100ms"),
        };
        let own_unit = units[0];
        let unit = self.unit.unwrap_or(own_unit);
        if !units.contains(&unit) {
            return Err(format!("wrong unit for `{name}`: expected {expected}"));
        }
        let suffix = match unit {
            Unit::Percent => "%",
            Unit::PerSecond if unit != own_unit => "/s",
            _ => "",
        };
        let is_total = unit == Unit::Number && matches!(metric, Metric::Count { .. });
        Ok(Column {
            label: format!("{name}{suffix}"),
            name: name.clone(),
            unit,
            is_total,
            aggregate: *aggregate,
            percent_above: measured.and_then(Measurement::percent_above),
            scoped: self.scoped.clone(),
        })
    }
}

fn measured_names<'m>(runs: &[&'m Metrics]) -> impl Iterator<Item = &'m str> {
    runs.iter().flat_map(|metrics| metrics.iter()).map(|(name, _)| name)
}

/// The letter case in which the runs have a metric. Only a third party can count one that they lack in upper case.
fn measured_spelling(name: &str, runs: &[&Metrics]) -> String {
    let spellings = measured_names(runs).filter(|other| other.eq_ignore_ascii_case(name));
    if let Some(spelling) = spellings.min_by_key(|spelling| *spelling != name) {
        spelling.to_owned()
    } else if REGISTERED.get().is_some() {
        name.to_owned()
    } else {
        name.to_ascii_lowercase()
    }
}

/// Rejects a reason, a cause, a class, a flow or a group that the runs do not have, which would count nothing.
fn check_names_in_scope(metric: &ScopedMetric, runs: &[&Metrics]) -> Result<(), String> {
    let has_detail = matches!(metric.quantity, Quantity::Refused(Some(_)) | Quantity::Losses(_));
    let base = measured_spelling(&metric.base, runs);
    let scopes = Vec::from_iter(runs.iter().filter_map(|metrics| metrics.measurement(&metric.name())?.scope));
    if has_detail
        && !measured_names(runs).any(|name| name == base)
        && scopes.iter().all(|scope| scope.counted == 0)
    {
        zero_counter_or_error(&base, runs)?;
    }
    metric.scope.check_names(runs)?;
    let Some(class) = &metric.scope.class else { return Ok(()) };
    let mut classes = BTreeSet::from_iter(
        measured_names(runs).filter_map(|name| name.strip_prefix("latency.")?.strip_suffix(".max")),
    );
    let is_empty = scopes.len() == runs.len() && scopes.iter().all(|scope| scope.is_empty);
    let is_known = class == MAIL_CLASS || classes.iter().any(|known| is_named(known, class));
    if is_empty && !classes.is_empty() && !is_known {
        classes.insert(MAIL_CLASS);
        return Err(format!("unknown class `{class}`: expected {}", Vec::from_iter(classes).join(", ")));
    }
    Ok(())
}

/// Resolves a name that no run measured: a count that stayed at zero, or else an error with a suggestion.
fn zero_counter_or_error(name: &str, runs: &[&Metrics]) -> Result<Metric, String> {
    let counters: BTreeSet<&str> =
        runs.iter().flat_map(|metrics| metrics.counters()).chain(["mail"]).collect();
    let possible_names = possible_count_names(&counters);
    // A third-party protection does not declare what it counts, so its counters can have any name.
    let is_third_party = REGISTERED.get().is_some();
    let is_undeclared = is_third_party && name.split_once('.').is_some_and(|(id, _)| counters.contains(id));
    if is_undeclared || possible_names.iter().any(|known| known == name) {
        return Ok(Metric::Count { count: 0.0, messages: 0.0, seconds: 0.0 });
    }
    let mut known: Vec<&str> =
        measured_names(runs).chain(possible_names.iter().map(String::as_str)).collect();
    // A scoped metric is measured whatever its name.
    known.retain(|name| !name.contains('{'));
    // The first of equally near names wins: prefer `p99` to `latency.control.p99`.
    known.sort_by_key(|name| name.len());
    // The costs of both kinds of crash are counted together.
    let meant = name.replace("of-power-failure", "of-crash").replace("of-process-crash", "of-crash");
    let hint = nearest(&meant, known.into_iter()).map(|near| format!("the nearest is `{near}`; "));
    let hint = hint.unwrap_or_default();
    Err(format!("unknown metric `{name}`; {hint}`size SCENARIO --metrics` lists them"))
}

/// Every `COUNTER.NAME` that these counters can have. Runs omit the names that they never counted, so the
/// names come from the glossary of `groundhog explain`.
fn possible_count_names(counters: &BTreeSet<&str>) -> Vec<String> {
    let mut possible_names = Vec::from(OPTIONAL_COUNTS.map(str::to_owned));
    for counter in counters {
        let categories =
            glossary::categories().filter(|(category, _)| glossary_categories(counter).contains(category));
        let mut names = Vec::from_iter(categories.flat_map(|(_, words)| words.keys().map(String::as_str)));
        if *counter == "deviations" {
            let documented =
                documented_protections().iter().flat_map(|protection| &protection.vocabulary().deviations);
            names.extend(
                groundhog_core::protections::deviations()
                    .iter()
                    .chain(documented)
                    .map(|deviation| deviation.id),
            );
        }
        possible_names.extend(names.iter().map(|name| metric_name(&format!("{counter}.{name}"))));
    }
    possible_names
}

/// The glossary categories that list the names which a built-in counter can have.
fn glossary_categories(counter: &str) -> &'static [&'static str] {
    match counter {
        "refusals" | "refused" | "refused-messages" => {
            &["refusal", "reason of a guard", "answer of judge", "verdict", "cause of loss"]
        }
        "losses" => &["cause of loss"],
        "verdicts" => &["verdict"],
        "mail" => &["mail"],
        "deaths" => &["crash"],
        "faults" => &["fault", "crash"],
        _ => &[],
    }
}

/// A metric that exists, in a unit that it supports.
#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    pub name: String,
    /// The name, followed by `%` or `/s` if that is not the metric's own unit.
    pub label: String,
    pub unit: Unit,
    /// Whether the value accumulates, and so depends on the length of the run.
    pub is_total: bool,
    pub aggregate: Aggregate,
    /// For a percentile, the percentage of the samples that are above it.
    pub percent_above: Option<f64>,
    pub scoped: Option<ScopedMetric>,
}

impl Column {
    /// Whether it covers only the messages of a period that ends at a fixed time.
    pub fn has_fixed_period(&self) -> bool {
        self.scoped.as_ref().is_some_and(|metric| metric.scope.has_end())
    }

    /// `None` for a count that stayed at zero, and for a time that these runs lack.
    pub fn measurement<'m>(&self, metrics: &'m Metrics) -> Option<&'m Measurement> {
        let measurement = metrics.measurement(&self.name)?;
        // Only the measured time has a rate of deliveries to keep up.
        let is_per_period =
            self.unit == Unit::Percent || (self.unit == Unit::PerSecond && self.name != "delivered");
        Some(measurement.worst_period.as_deref().filter(|_| is_per_period).unwrap_or(measurement))
    }

    pub fn scope(&self, metrics: &Metrics) -> Option<ScopeFacts> {
        self.measurement(metrics)?.scope
    }

    pub fn has_empty_scope(&self, metrics: &Metrics) -> bool {
        self.scope(metrics).is_some_and(|scope| scope.is_empty)
    }

    /// Whether the metric is a share, rate or percentile over the whole run. Time without faults makes such a
    /// value look better.
    pub fn is_whole_run_ratio(&self) -> bool {
        // These cover one period at a time, as do the latencies `p50`, `p99` and so on.
        const MEASURED_TIME_METRICS: [&str; 7] =
            ["offered", "goodput", "delivered", "undelivered", "refused", "refused-messages", "backlog"];
        let base_name = self.name.split('.').next().unwrap_or_default();
        // The overall latency percentiles are named `p` and a number.
        let is_overall_latency = base_name.trim_end_matches(|c: char| c.is_ascii_digit()) == "p";
        match self.aggregate {
            _ if self.has_fixed_period() => false,
            Aggregate::Mean => self.unit != Unit::Number && !MEASURED_TIME_METRICS.contains(&base_name),
            Aggregate::Percentile => !is_overall_latency,
            Aggregate::Peak => false,
        }
    }

    /// The measured value, or `None` if there was nothing to measure.
    pub fn value(&self, metrics: &Metrics) -> Option<f64> {
        if self.has_empty_scope(metrics) {
            return None;
        }
        let Some(&Measurement { metric, completed, .. }) = self.measurement(metrics) else {
            // An absent count is zero, but an absent time has no samples.
            return if self.unit == Unit::Nanoseconds { None } else { Some(0.0) };
        };
        let ratio = |dividend: f64, divisor: f64| (divisor > 0.0).then(|| dividend / divisor);
        match (metric, self.unit) {
            // A count is a percentage of the messages that were offered.
            (Metric::Count { count, messages, .. }, Unit::Percent) => ratio(100.0 * count, messages),
            (Metric::Count { count, seconds, .. }, Unit::PerSecond) => {
                ratio(completed.unwrap_or(count), seconds)
            }
            (Metric::Gauge(used), Unit::Percent) => ratio(100.0 * used.most as f64, used.limit as f64),
            (Metric::Gauge(used), _) => Some(used.most as f64),
            (Metric::Count { count: value, .. } | Metric::Level(value) | Metric::Rate(value), _) => {
                Some(value)
            }
            (Metric::Time(ns), _) => ns,
        }
    }

    /// The measured value, formatted for people.
    pub fn format(&self, metrics: &Metrics) -> String {
        let value = self.unit.format(self.value(metrics));
        if self.is_lower_bound(metrics) { format!("over {value}") } else { value }
    }

    /// The bottom and the top of the range in which the true value is. Most values are exact.
    pub fn range(&self, metrics: &Metrics) -> Option<[f64; 2]> {
        let value = self.value(metrics)?;
        if let Some(share) = self.simulated_share(metrics) {
            // The rate over the whole period, and over the part of it that was simulated.
            return Some([value * share, value]);
        }
        Some(self.measurement(metrics).and_then(|measurement| measurement.range).unwrap_or([value; 2]))
    }

    /// If it is a rate in a period that outlasts a run: the share of the period that was simulated.
    pub fn simulated_share(&self, metrics: &Metrics) -> Option<f64> {
        let share = self.scope(metrics)?.simulated_share?;
        (self.unit == Unit::PerSecond).then_some(share)
    }

    pub fn is_lower_bound(&self, metrics: &Metrics) -> bool {
        self.measurement(metrics).is_some_and(|measurement| measurement.is_lower_bound)
    }

    /// Whether this is a percentile with too few samples above it to be reliable.
    pub fn is_sparse(&self, metrics: &Metrics) -> bool {
        self.measurement(metrics).is_some_and(Measurement::is_sparse)
    }
}
