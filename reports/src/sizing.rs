//! The results of a capacity search, as input for its HTML report.
//!
//! A search varies one scenario key to find the boundary at which the requirements stop holding.

use crate::format::decimal;
use crate::unit::Unit;
use std::collections::{BTreeMap, BTreeSet};

/// A metric that varies by at most this much has no chart.
pub(crate) const FLAT_PERCENT: f64 = 2.0;

/// A capacity question, its answer and all trials.
#[derive(Clone, Debug, Default)]
pub struct SearchReport {
    /// The question.
    pub title: String,
    /// The answer, in one sentence.
    pub answer: String,
    /// The scenario key that the search varies.
    pub varied_key: String,
    /// The command that repeats the search.
    pub repeat: String,
    /// The machine profile of the trials.
    pub profile: Option<String>,
    /// A second key, if the search was repeated for several of its values.
    pub by: Option<String>,
    /// Paragraphs below the answer, such as the binding limit and warnings.
    pub notes: Vec<String>,
    /// The metrics to chart. The report's heat map, which compares the searches, shows only the first.
    pub metrics: Vec<Metric>,
    /// One search, or one for each value of [`by`](Self::by).
    pub searches: Vec<Search>,
}

impl SearchReport {
    pub(crate) fn trials(&self) -> impl Iterator<Item = &Trial> {
        self.searches.iter().flat_map(|search| &search.trials)
    }

    /// The metrics that at least one trial measured.
    pub(crate) fn measured_metrics(&self) -> impl Iterator<Item = &Metric> {
        self.metrics.iter().filter(|metric| self.trials().any(|trial| trial.get(metric).is_some()))
    }

    /// A value of the varied key as the answer states it.
    pub(crate) fn label_of(&self, value: f64) -> String {
        let trial = self.trials().find(|trial| trial.value.total_cmp(&value).is_eq());
        trial.map_or_else(|| decimal(value), |trial| trial.label.clone())
    }

    /// Whether a chart of `metric` would be a level line: it is nearly the same at all values of the varied
    /// key, and crosses none of its thresholds.
    pub(crate) fn is_flat(&self, metric: &Metric) -> bool {
        let measurements: Vec<_> =
            self.searches.iter().flat_map(|search| search.measurements(metric)).collect();
        let has_several_values =
            measurements.array_windows().any(|[(one, _), (next, _)]| one.value < next.value);
        let results = || measurements.iter().map(|(_, result)| *result);
        let min = results().fold(f64::INFINITY, f64::min);
        let max = results().fold(f64::NEG_INFINITY, f64::max);
        let crosses_bound = min < max && metric.bounds.iter().any(|(_, bound)| (min..=max).contains(bound));
        has_several_values && !crosses_bound && max - min <= min.abs() * FLAT_PERCENT / 100.0
    }

    /// The caption of a search: `KEY = VALUE` of the second key, or else its label.
    pub(crate) fn name_of(&self, search: &Search) -> String {
        self.by.as_ref().map_or_else(|| search.label.clone(), |key| format!("{key} = {}", search.label))
    }
}

/// An answer that is a table instead of a search.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TableReport {
    pub title: String,
    pub answer: String,
    pub headings: &'static [&'static str],
    pub rows: Vec<Vec<String>>,
    /// Labels and texts below the table.
    pub warnings: Vec<(&'static str, String)>,
    /// The same for the end of the report.
    pub details: Vec<(&'static str, String)>,
    /// The same for texts that are shown as code.
    pub commands: Vec<(&'static str, String)>,
    /// A summary of the load.
    pub load: Option<String>,
    /// Rows of a key, the time at which its limit is exceeded, and the time of its peak.
    pub times: Vec<Vec<String>>,
    /// The resolution of those times and of the charts.
    pub slice_ns: u64,
    pub charts: Vec<TimeChart>,
}

/// A quantity over time. Each point is a time in seconds and a value.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TimeChart {
    pub title: String,
    pub levels: Vec<(f64, f64)>,
    /// How the levels would continue.
    pub estimate: Vec<(f64, f64)>,
    /// The name and the value of a horizontal line.
    pub limit: Option<(String, u64)>,
    /// The end of the first play of a log that is repeated.
    pub repeated_from_s: Option<f64>,
}

impl TimeChart {
    pub fn new(title: &str, levels: Vec<(f64, f64)>) -> Self {
        Self { title: title.to_owned(), levels, ..Self::default() }
    }
}

/// A quantity that trials measure.
#[derive(Clone, Debug)]
pub struct Metric {
    /// Its key in [`Trial::measured`].
    pub name: String,
    /// The unit of its values and bounds.
    pub unit: Unit,
    /// Requirements on it: the expression, such as `p99<100ms`, and the threshold.
    pub bounds: Vec<(String, f64)>,
}

/// One search over the varied key.
#[derive(Clone, Debug, Default)]
pub struct Search {
    /// The value of [`SearchReport::by`], or empty.
    pub label: String,
    /// The trials, in the order in which they ran.
    pub trials: Vec<Trial>,
    /// The passing value nearest to the boundary.
    pub last_good: Option<f64>,
    /// The failing value nearest to the boundary.
    pub first_bad: Option<f64>,
}

impl Search {
    /// The trials that measured `metric` and their results, sorted by the varied key.
    pub(crate) fn measurements(&self, metric: &Metric) -> Vec<(&Trial, f64)> {
        let mut measurements: Vec<_> =
            self.trials.iter().filter_map(|trial| Some((trial, trial.get(metric)?))).collect();
        measurements.sort_by(|(left, _), (right, _)| left.value.total_cmp(&right.value));
        measurements
    }
}

/// The result at one value of the varied key.
#[derive(Clone, Debug, Default)]
pub struct Trial {
    /// The value of the varied key.
    pub value: f64,
    /// That value as the answer states it, with its unit.
    pub label: String,
    /// Whether all requirements were met.
    pub passed: bool,
    /// Whether it did not pass, but noise can explain that.
    pub is_unsure: bool,
    /// Whether its backlog kept growing.
    pub is_overloaded: bool,
    /// The number of seeds that it ran, or 0 if that is not known.
    pub seeds: u64,
    /// Whether this is a longer run to confirm the answer.
    pub is_confirmation: bool,
    /// Results by metric name. A percentile that falls among undelivered messages is infinite.
    pub measured: BTreeMap<String, f64>,
    /// The names of the percentiles that have fewer than ten samples above them.
    pub sparse: BTreeSet<String>,
}

impl Trial {
    /// The value of `metric`, unless it is missing or not a number.
    pub(crate) fn get(&self, metric: &Metric) -> Option<f64> {
        self.measured.get(&metric.name).copied().filter(|value| !value.is_nan())
    }
}
