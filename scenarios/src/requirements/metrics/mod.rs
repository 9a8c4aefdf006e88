//! The results of a scenario's runs as named numbers, such as `p99` and `losses.partition`, which
//! requirements can refer to. `flatten` derives them from the figures that runs report.
//!
//! Related counts form a *counter*: `losses` has `losses.partition` and one count for each other cause. A
//! count covers either the whole run, or only the *measured time*: the steady load after the warm-up.

mod flatten;
mod overload;
mod percentiles;

use groundhog_sim::figures::LimitUse;
use groundhog_sim::metrics::{BACKLOG, FaultSize, UTILISATION};
use percentiles::PercentileSamples;
use std::collections::{BTreeMap, BTreeSet};

/// Added to the name of a fault's cost, it names what a run without that fault has saved.
pub const BY_EXPERIMENT: &str = "-by-experiment";

/// One measured number.
#[derive(Clone, Copy, Debug)]
pub enum Metric {
    /// Events per run, during `seconds` in which `messages` were offered.
    Count { count: f64, messages: f64, seconds: f64 },
    /// The peak use of a limit in any run.
    Gauge(LimitUse),
    /// A size that has no limit.
    Level(f64),
    /// Messages per second.
    Rate(f64),
    /// Nanoseconds, or `None` without a sample. A percentile `is_sparse` if fewer than ten samples are above
    /// it.
    Time { ns: Option<f64>, is_sparse: bool },
}

/// All metrics of one or more seeds of a scenario.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    by_name: BTreeMap<String, Metric>,
    /// The ids of the figures that hold a count for each name, such as `losses`. A name whose count is zero
    /// has no metric.
    counters: BTreeSet<&'static str>,
    /// Messages per run, including the warm-up.
    pub messages: f64,
    /// The length of the measured time per run.
    pub measured_s: f64,
    /// Whether the backlog kept growing throughout the measured time.
    pub is_overloaded: bool,
    /// Whether a run ended because a requirement could no longer hold. The metrics then cover only a part of it.
    pub has_ended_early: bool,
    /// The gauges that rose throughout the measured time in every run.
    pub rising: Vec<&'static str>,
    /// The kinds of fault and burst that the runs had, and whether each touched the measured traffic.
    pub met_traffic: BTreeMap<&'static str, bool>,
    /// How large the faults and bursts really were.
    pub fault_sizes: Vec<FaultSize>,
    /// The names of the durations that some run did not see to their end.
    pub lower_bounds: Vec<String>,
    /// The bottom and the top of each time that is known only within a range, in nanoseconds.
    pub ranges: BTreeMap<String, [u64; 2]>,
    /// The ids of the faults' costs that a run without the fault has checked for every seed.
    pub confirmed: BTreeSet<&'static str>,
    /// The names of the metrics whose scope holds no message.
    pub empty_scopes: Vec<String>,
    /// For each metric whose scope has a period that outlasts a run, the share of the period that was simulated.
    pub simulated_shares: BTreeMap<String, f64>,
    /// For each metric that counts one outcome in a scope, the undelivered messages with another outcome.
    pub other_outcomes: BTreeMap<String, u64>,
    /// The number of messages behind each latency, including the undelivered ones.
    latency_counts: BTreeMap<String, u64>,
    /// Whether senders share nodes. Those skip work, such as a first lease, so each latency is a lower bound.
    pub shares_nodes: bool,
    /// Whether a receiver admitted mail, which is service even if its application never took any.
    has_admitted_mail: bool,
    /// The samples of each percentile, by metric name.
    percentiles: BTreeMap<String, PercentileSamples>,
    /// The heading of each figure.
    titles: BTreeMap<&'static str, &'static str>,
    /// The number of seeds, and at least 1. It is a float because totals are divided by it.
    seeds: f64,
}

impl Metrics {
    /// The metric with this name.
    pub fn get(&self, name: &str) -> Option<Metric> {
        self.by_name.get(name).copied()
    }

    /// Every metric, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, Metric)> {
        self.by_name.iter().map(|(name, metric)| (name.as_str(), *metric))
    }

    /// The peak use of every limit.
    pub fn gauges(&self) -> impl Iterator<Item = (&str, LimitUse)> {
        self.iter().filter_map(|(name, metric)| match metric {
            Metric::Gauge(used) => Some((name, used)),
            _ => None,
        })
    }

    /// A count as a fraction of the offered messages.
    pub fn share(&self, name: &str) -> f64 {
        match self.get(name) {
            Some(Metric::Count { count, messages, .. }) if messages > 0.0 => count / messages,
            _ => 0.0,
        }
    }

    /// The number of messages that a metric covers, in all seeds together.
    pub fn messages_covered(&self, name: &str) -> u64 {
        let metric = self.get(name);
        let is_of_measured_time =
            matches!(metric, Some(Metric::Rate(_))) || name == BACKLOG || UTILISATION.contains(&name);
        let per_seed = match metric {
            _ if let Some(messages) = self.latency_counts.get(name) => return *messages,
            _ if is_of_measured_time => return self.messages_covered("delivered"),
            Some(Metric::Count { messages, .. }) => messages,
            _ => self.messages,
        };
        (per_seed * self.seeds).round() as u64
    }

    /// Whether complete runs offered messages in their measured time, and neither delivered nor admitted any.
    pub fn delivers_nothing(&self) -> bool {
        !self.has_ended_early && !self.has_admitted_mail && self.share("undelivered") >= 1.0
    }

    /// The heading of the figure with this id.
    pub fn title(&self, id: &str) -> Option<&'static str> {
        self.titles.get(id).copied()
    }

    /// The ids of the figures that hold a count for each name, such as `losses`.
    pub fn counters(&self) -> impl Iterator<Item = &'static str> {
        self.counters.iter().copied()
    }

    /// The highest level of a gauge or a size.
    pub fn peak(&self, name: &str) -> Option<u64> {
        match self.get(name)? {
            Metric::Gauge(used) => Some(used.most),
            Metric::Level(level) => Some(level as u64),
            _ => None,
        }
    }

    pub fn add(&mut self, name: &str, metric: Metric) {
        self.by_name.insert(metric_name(name), metric);
    }
}

/// A label as one word: `others: refused` becomes `others-refused`.
pub fn metric_name(label: &str) -> String {
    label.replace(':', "").replace(' ', "-")
}
