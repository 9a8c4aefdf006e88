//! The results of a scenario's runs as named numbers, such as `p99` and `losses.partition`, which
//! requirements can refer to. `flatten` derives them from the figures that runs report.
//!
//! Related counts form a *counter*: `losses` has `losses.partition` and one count for each other cause.

mod flatten;
mod percentiles;

use groundhog_core::metrics::capacity::fault_size::FaultSize;
use groundhog_core::metrics::effects::experiment::Removal;
use groundhog_core::metrics::effects::summary::FaultEffect;
use groundhog_core::metrics::readings::Footprint;
use groundhog_core::outcome::account::{MessageAccount, Period};
use groundhog_core::outcome::measurements::NetworkUse;
use groundhog_core::protection::limit::LimitRefusal;
use groundhog_sim::figures::LimitUse;
use groundhog_sim::metrics::FOOTPRINT;
use groundhog_sim::plan::Adjustment;
use groundhog_sim::protection::Limit;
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
    /// Nanoseconds, or `None` without a sample.
    Time(Option<f64>),
}

/// How the values of several seeds are combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregate {
    Mean,
    /// The percentile of all their samples.
    Percentile,
    /// The highest value of any seed.
    Peak,
}

/// A metric, and all that a reader must know about its value.
#[derive(Clone, Debug)]
pub struct Measurement {
    pub metric: Metric,
    pub aggregate: Aggregate,
    /// The bottom and the top of a time that is known only within a range, in nanoseconds.
    pub range: Option<[f64; 2]>,
    /// Whether some run did not see it to its end.
    pub is_lower_bound: bool,
    /// If it counts deliveries that fell behind, those inside its period per run. Only they count for a rate.
    pub completed: Option<f64>,
    pub scope: Option<ScopeFacts>,
    /// If it covers only one period of a run that has messages in several.
    pub period: Option<Period>,
    /// For a count of lost or delivered messages, that of the period which has lost the largest share.
    pub worst_period: Option<Box<Measurement>>,
    /// The messages that it covers in all seeds together, unless it covers the whole run.
    messages: Option<u64>,
    /// Of a percentile other than the maximum.
    samples: Option<PercentileSamples>,
}

/// What the runs had in the scope of a metric.
#[derive(Clone, Copy, Debug)]
pub struct ScopeFacts {
    pub is_empty: bool,
    pub counted: u64,
    /// If its period outlasts a run, the share of the period that was simulated.
    pub simulated_share: Option<f64>,
    /// If the metric counts one outcome, the undelivered messages with another.
    pub other_outcomes: u64,
}

impl Measurement {
    /// An exact value. Counts and rates are averaged over the seeds, and all else keeps its peak.
    pub const fn new(metric: Metric) -> Self {
        let is_mean = matches!(metric, Metric::Count { .. } | Metric::Rate(_));
        let aggregate = if is_mean { Aggregate::Mean } else { Aggregate::Peak };
        Self {
            metric,
            aggregate,
            range: None,
            is_lower_bound: false,
            completed: None,
            scope: None,
            period: None,
            worst_period: None,
            messages: None,
            samples: None,
        }
    }
}

/// How one flow fared in the measured time of all seeds.
#[derive(Clone, Copy, Debug)]
pub struct FlowLoad {
    pub name: &'static str,
    pub undelivered_share: f64,
    pub mean_latency_ns: f64,
}

/// All metrics of one or more seeds of a scenario.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    by_name: BTreeMap<String, Measurement>,
    /// The ids of the figures that hold a count for each name, such as `losses`. A name whose count is zero
    /// has no metric.
    counters: BTreeSet<&'static str>,
    /// Of all seeds together.
    pub account: MessageAccount,
    /// Messages per run, including the warm-up.
    pub messages: f64,
    /// The length of the measured time per run.
    pub measured_s: f64,
    /// Messages per second in it. Only a protection with an instrument has these.
    pub offered_per_s: Option<f64>,
    pub goodput_per_s: Option<f64>,
    /// The metrics `undelivered` and `refused`, as fractions of the messages of their worst period.
    pub undelivered_share: f64,
    pub refused_share: f64,
    /// Whether the backlog kept growing throughout the measured time.
    pub is_overloaded: bool,
    pub peak_backlog: u64,
    /// Whether a run ended because a requirement could no longer hold. The metrics then cover only a part of it.
    pub has_ended_early: bool,
    /// Whether `size` has raised the gauges to the levels that they reach after the runs.
    pub has_settled_levels: bool,
    /// The gauges that rose throughout the measured time in every run.
    pub rising: Vec<&'static str>,
    /// The kinds of fault and burst that the runs had, and whether each touched the measured traffic.
    pub met_traffic: BTreeMap<&'static str, bool>,
    pub footprint: Footprint,
    pub network: NetworkUse,
    pub flows: Vec<FlowLoad>,
    /// How large the faults and bursts really were.
    pub fault_sizes: Vec<FaultSize>,
    /// By the id of its metrics, the traced cost of each kind of fault, and the result of its experiment.
    pub effects: BTreeMap<String, (FaultEffect, Option<Removal>)>,
    /// Whether senders share nodes. Those skip work, such as a first lease, so each latency is a lower bound.
    pub shares_nodes: bool,
    /// The settings and script entries that some run did not apply as they were written.
    pub adjustments: Vec<Adjustment>,
    /// The heading of each figure.
    titles: BTreeMap<&'static str, &'static str>,
    /// The number of seeds, and at least 1. It is a float because totals are divided by it.
    seeds: f64,
}

impl Metrics {
    pub fn has_attackers(&self) -> bool {
        self.iter().any(|(name, _)| name.starts_with("attackers."))
    }

    pub fn measurement(&self, name: &str) -> Option<&Measurement> {
        self.by_name.get(name)
    }

    /// The metric with this name.
    pub fn get(&self, name: &str) -> Option<Metric> {
        Some(self.measurement(name)?.metric)
    }

    /// Every metric, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, Metric)> {
        self.by_name.iter().map(|(name, measurement)| (name.as_str(), measurement.metric))
    }

    /// The peak use of every limit.
    pub fn gauges(&self) -> impl Iterator<Item = (&str, LimitUse)> {
        self.iter().filter_map(|(name, metric)| match metric {
            Metric::Gauge(used) => Some((name, used)),
            _ => None,
        })
    }

    /// The largest share of the messages of a period that were refused or lost for this reason.
    pub fn lost_share(&self, reason: &str) -> f64 {
        self.account.worst_share(|loss| loss.is_due_to(reason)).fraction()
    }

    /// Which of the `limits` has cost the most messages.
    pub fn binding_limit(&self, limits: Vec<Limit>) -> Option<LimitRefusal> {
        LimitRefusal::binding(&self.account, limits, |gauge| self.use_of(gauge.id()))
    }

    /// The number of messages that a metric covers, in all seeds together.
    pub fn messages_covered(&self, measurement: Option<&Measurement>) -> u64 {
        let per_seed = match measurement {
            Some(Measurement { messages: Some(messages), .. }) => return *messages,
            Some(Measurement { metric: Metric::Count { messages, .. }, .. }) => *messages,
            _ => self.messages,
        };
        (per_seed * self.seeds).round() as u64
    }

    /// Whether complete runs offered messages in their measured time, and neither delivered nor admitted any.
    pub fn delivers_nothing(&self) -> bool {
        let lost_share = self.account.share_in(Period::Measured, |_| true).fraction();
        !self.has_ended_early && self.account.admitted_mail == 0 && lost_share >= 1.0
    }

    /// The heading of the figure with this id.
    pub fn title(&self, id: &str) -> Option<&'static str> {
        self.titles.get(id).copied()
    }

    /// The ids of the figures that hold a count for each name, such as `losses`.
    pub fn counters(&self) -> impl Iterator<Item = &'static str> {
        self.counters.iter().copied()
    }

    /// The peak use of the gauge with this id.
    pub fn use_of(&self, gauge: &str) -> Option<LimitUse> {
        let Metric::Gauge(used) = self.get(gauge)? else { return None };
        Some(used)
    }

    /// The highest level of a gauge or a size.
    pub fn peak(&self, name: &str) -> Option<u64> {
        match self.get(name)? {
            Metric::Gauge(used) => Some(used.most),
            Metric::Level(level) => Some(level as u64),
            _ => None,
        }
    }

    /// Scales the footprint up to a store of this many records.
    pub fn raise_footprint(&mut self, records: u64) {
        let Footprint { records: measured, memory_bytes } = self.footprint;
        if !(1..records).contains(&measured) {
            return;
        }
        self.footprint = Footprint { records, memory_bytes: memory_bytes * records / measured };
        for (name, measurement) in &mut self.by_name {
            if let (Some((FOOTPRINT, _)), Metric::Level(level)) =
                (name.split_once('.'), &mut measurement.metric)
            {
                *level = (*level as u64 * records / measured) as f64;
            }
        }
    }

    /// Adds or replaces an exact value, which the caller may then qualify.
    pub fn add(&mut self, name: &str, metric: Metric) -> &mut Measurement {
        let entry =
            self.by_name.entry(metric_name(name)).and_modify(|known| *known = Measurement::new(metric));
        entry.or_insert(Measurement::new(metric))
    }
}

/// A label as one word: `others: refused` becomes `others-refused`.
pub fn metric_name(label: &str) -> String {
    name_letters(label).collect()
}

/// Whether a user means `label` by `name`, which is the label itself or its [`metric_name`], in any letter case.
pub fn is_named(label: &str, name: &str) -> bool {
    let word = |text| name_letters(text).map(|letter| letter.to_ascii_lowercase());
    word(label).eq(word(name))
}

fn name_letters(label: &str) -> impl Iterator<Item = char> {
    label.chars().filter(|letter| *letter != ':').map(|letter| if letter == ' ' { '-' } else { letter })
}
