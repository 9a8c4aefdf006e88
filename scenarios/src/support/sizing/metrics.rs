//! Flattens the figures of a scenario's runs into named numbers.
//!
//! Names are derived from each figure's id and shape, so the figures of a third-party protection are metrics too.

use groundhog_reports::Totals;
use groundhog_sim::figures::{Cell, LimitUse, Shape, add_row};
use groundhog_sim::latency::{LADDER, Latency, allowed};
use groundhog_sim::metrics::{
    BACKLOG, BACKLOG_TROUGHS, MET_TRAFFIC, QUARTERS, RECOVERY, REFUSED_MESSAGES, SETTING, STEADY_LATENCY,
    THROUGHPUT,
};
use hdrhistogram::Histogram;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The denominator of a percentile.
const ALL_PARTS: u64 = 100_000;

/// Figures with such an id carry bookkeeping, not measurements.
const RESERVED_PREFIX: &str = "groundhog-";

/// To count as overload, the lowest backlog must rise by at least this much in each quarter of the measured time: a
/// number of messages, and a fraction.
const MIN_BACKLOG_RISE: f64 = 2.0;
const MIN_BACKLOG_RISE_SHARE: f64 = 0.05;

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
    /// Nanoseconds, or `None` without a sample. A percentile `is_sparse` if fewer than ten samples are above it.
    Time { ns: Option<f64>, is_sparse: bool },
}

/// All metrics of one or more seeds of a scenario.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    by_name: BTreeMap<String, Metric>,
    /// The ids of the metrics that hold a count for each name. Names with a count of zero are omitted.
    counters: BTreeSet<&'static str>,
    /// Messages per run, including the warm-up.
    pub messages: f64,
    /// The length of the measured time per run.
    pub measured_s: f64,
    /// Whether the backlog kept growing throughout the measured time.
    pub is_overloaded: bool,
    /// The kinds of fault and burst that the runs had, and whether any of each met the measured traffic.
    pub met_traffic: BTreeMap<&'static str, bool>,
    percentiles: BTreeMap<String, Percentile>,
    /// The heading of each figure.
    titles: BTreeMap<&'static str, &'static str>,
    seeds: f64,
}

/// What a percentile was computed from.
#[derive(Clone, Debug)]
struct Percentile {
    /// Each latency in nanoseconds, and how often it occurred.
    delivered: Arc<[(u64, u64)]>,
    undelivered: u64,
    parts: u64,
}

/// A requirement on a percentile, restated as one on the share of late messages.
pub struct Lateness {
    pub percent: f64,
    pub allowed_percent: f64,
    /// Per run.
    pub messages: f64,
}

/// The period that a count covers, summed over the seeds.
#[derive(Clone, Copy)]
struct Period {
    seeds: f64,
    messages: u64,
    seconds: f64,
}

impl Period {
    fn count(self, total: u64) -> Metric {
        Metric::Count {
            count: total as f64 / self.seeds,
            messages: self.messages as f64 / self.seeds,
            seconds: self.seconds / self.seeds,
        }
    }

    fn rate(self, total: u64) -> Metric {
        Metric::Rate(if self.seconds > 0.0 { total as f64 / self.seconds } else { 0.0 })
    }

    fn cell(self, cell: Cell) -> Metric {
        match cell {
            Cell::Count(count) => self.count(count),
            Cell::Limit(LimitUse { most, limit: 0 }) => Metric::Level(most as f64),
            Cell::Limit(used) => Metric::Gauge(used),
            Cell::Longest { ns } => time(Some(ns)),
        }
    }
}

impl Metrics {
    /// Counts are averaged over the seeds, latencies are pooled, and gauges keep the highest peak.
    pub fn of(totals: &Totals) -> Self {
        let shape = |id: &str| totals.figures.get(id).map(|total| &total.figure.shape);
        let counted = |id: &str, name: &str| match shape(id) {
            Some(Shape::Counts(counts)) => counts.get(name).copied().unwrap_or(0),
            _ => 0,
        };
        let seeds = totals.seeds.max(1) as f64;
        // A protection without an instrument has only the totals of the whole run.
        let is_instrumented =
            matches!(shape(THROUGHPUT), Some(Shape::Counts(counts)) if counts.contains_key("window-us"));
        let offered = if is_instrumented { counted(THROUGHPUT, "offered") } else { totals.intended };
        let delivered = if is_instrumented { counted(THROUGHPUT, "delivered") } else { totals.dispatched };
        let undelivered = offered.saturating_sub(delivered);
        let window_s = counted(THROUGHPUT, "window-us") as f64 / 1e6;
        let window = Period { seeds, messages: offered, seconds: window_s };
        let run = Period { seeds, messages: totals.intended, seconds: totals.covered_ns as f64 / 1e9 };

        let mut metrics = Self {
            messages: totals.intended as f64 / seeds,
            measured_s: window_s / seeds,
            is_overloaded: keeps_rising(
                QUARTERS.map(|quarter| counted(BACKLOG_TROUGHS, quarter) as f64 / seeds),
            ),
            seeds,
            ..Self::default()
        };
        if let Some(Shape::Counts(counts)) = shape(MET_TRAFFIC) {
            metrics.met_traffic = counts.iter().map(|(kind, times)| (*kind, *times > 0)).collect();
        }
        for (id, total) in &totals.figures {
            metrics.titles.insert(id, total.figure.title);
            match *id {
                // These two get short names below.
                THROUGHPUT | STEADY_LATENCY => {}
                _ if id.starts_with(RESERVED_PREFIX) => {}
                _ if total.figure.unit == SETTING => {}
                REFUSED_MESSAGES | BACKLOG => metrics.add_figure(id, &total.figure.shape, window, 0),
                _ => {
                    let undelivered = totals.intended.saturating_sub(totals.dispatched);
                    metrics.add_figure(id, &total.figure.shape, run, undelivered);
                }
            }
        }
        let deviations = totals.deviations.iter().map(|(id, used)| (*id, used.times)).collect();
        metrics.add_counts("deviations", &deviations, run);
        metrics.add_counts("losses", &totals.losses, run);
        metrics.add_counts("faults", &totals.faults, run);

        if metrics.get(RECOVERY).is_none() {
            metrics.add(RECOVERY, metrics.get("recovery.longest").unwrap_or(time(None)));
        }
        metrics.add("delivered", window.count(delivered));
        metrics.add("undelivered", window.count(undelivered));
        if is_instrumented {
            metrics.add("offered", window.rate(offered));
            metrics.add("goodput", window.rate(counted(THROUGHPUT, "completed")));
            metrics.add("refused", window.count(counted(THROUGHPUT, "refused")));
            metrics.add("backlog", Metric::Level(counted(BACKLOG, "at-end") as f64 / seeds));
        }
        let mut pooled = Latency::default();
        if let Some(Shape::Latency(classes)) = shape(STEADY_LATENCY).or_else(|| shape("latency")) {
            classes.values().for_each(|class| pooled.add(class));
        }
        metrics.add_percentiles("", &pooled.from_intended, undelivered);
        metrics
    }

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

    /// The heading of the figure with this id.
    pub fn title(&self, id: &str) -> Option<&'static str> {
        self.titles.get(id).copied()
    }

    /// Whether a metric is a percentile other than the maximum.
    pub fn is_percentile(&self, name: &str) -> bool {
        self.percentiles.contains_key(name)
    }

    /// The messages behind a percentile whose latency `is_in_time` rejects. `None` if there were none at all.
    pub fn lateness(&self, name: &str, is_in_time: impl Fn(f64) -> bool) -> Option<Lateness> {
        let Percentile { delivered, undelivered, parts } = self.percentiles.get(name)?;
        let total = undelivered + delivered.iter().map(|(_, times)| times).sum::<u64>();
        let slow = delivered.iter().filter(|(ns, _)| !is_in_time(*ns as f64));
        let late = undelivered + slow.map(|(_, times)| times).sum::<u64>();
        (total > 0).then(|| Lateness {
            percent: 100.0 * late as f64 / total as f64,
            allowed_percent: 100.0 * (ALL_PARTS - parts) as f64 / ALL_PARTS as f64,
            messages: total as f64 / self.seeds,
        })
    }

    /// The figures that count by name.
    pub fn counters(&self) -> impl Iterator<Item = &'static str> {
        self.counters.iter().copied()
    }

    fn add(&mut self, name: &str, metric: Metric) {
        self.by_name.insert(metric_name(name), metric);
    }

    fn add_figure(&mut self, id: &'static str, shape: &Shape, period: Period, undelivered: u64) {
        match shape {
            Shape::Counts(counts) => self.add_counts(id, counts, period),
            Shape::Limit { used, .. } => self.add(id, Metric::Gauge(*used)),
            Shape::Table { columns, rows } => self.add_table(id, columns, rows, period),
            Shape::Latency(classes) => {
                // The class of an undelivered message is not recorded, so it counts against every class in use.
                for (class, latency) in classes {
                    let late = if latency.from_intended.is_empty() { 0 } else { undelivered };
                    self.add_percentiles(&format!("{id}.{class}."), &latency.from_intended, late);
                }
            }
            Shape::Sizes(sizes) => {
                let count: u64 = sizes.values().sum();
                let sum: u64 = sizes.iter().map(|(size, times)| u64::from(*size) * times).sum();
                let largest = sizes.keys().max().copied().unwrap_or(0);
                self.add(id, period.count(count));
                self.add(&format!("{id}.mean"), Metric::Level(sum as f64 / count.max(1) as f64));
                self.add(&format!("{id}.max"), Metric::Level(largest.into()));
            }
            Shape::Spans(spans) => {
                let longest = spans.iter().max_by_key(|span| span.length_ns());
                self.add(&format!("{id}.longest"), time(Some(longest.map_or(0, |span| span.length_ns()))));
                self.add(&format!("{id}.start"), time(longest.map(|span| span.from.0)));
            }
            // Totals keep no time series.
            Shape::Rates(_) | Shape::Longest(_) => {}
        }
    }

    fn add_counts(&mut self, id: &'static str, counts: &BTreeMap<&str, u64>, period: Period) {
        self.counters.insert(id);
        self.add(id, period.count(counts.values().sum()));
        for (name, count) in counts {
            self.add(&format!("{id}.{name}"), period.count(*count));
        }
    }

    fn add_table(&mut self, id: &str, columns: &[&str], rows: &BTreeMap<u64, Vec<Cell>>, period: Period) {
        let mut merged = BTreeMap::new();
        for (key, row) in rows {
            add_row(&mut merged, 0, row.clone());
            for (column, cell) in columns.iter().zip(row) {
                self.add(&format!("{id}.{column}[{key}]"), period.cell(*cell));
            }
        }
        for (column, cell) in columns.iter().zip(merged.into_values().flatten()) {
            self.add(&format!("{id}.{column}"), period.cell(cell));
        }
    }

    fn add_percentiles(&mut self, prefix: &str, delivered: &Histogram<u64>, undelivered: u64) {
        let ladder = LADDER.iter().map(|step| (step.label, u64::from(step.per_100_000)));
        let steps: Arc<[_]> =
            delivered.iter_recorded().map(|step| (step.value_iterated_to(), step.count_at_value())).collect();
        for (label, parts) in ladder.chain([("p95", 95_000), ("max", ALL_PARTS)]) {
            let ns = percentile(delivered, undelivered, parts);
            let is_sparse = parts < ALL_PARTS && !allowed(delivered.len() + undelivered, parts, ALL_PARTS);
            let name = metric_name(&format!("{prefix}{label}"));
            self.add(&name, Metric::Time { ns, is_sparse });
            if parts < ALL_PARTS {
                self.percentiles
                    .insert(name, Percentile { delivered: Arc::clone(&steps), undelivered, parts });
            }
        }
    }
}

/// Whether the lowest backlog rose by more than its noise in each quarter. The first quarter is left out, because the
/// backlog of a healthy system also builds up at first.
fn keeps_rising([_, troughs @ ..]: [f64; QUARTERS.len()]) -> bool {
    let noise = MIN_BACKLOG_RISE.max(troughs[0] * MIN_BACKLOG_RISE_SHARE).max(troughs[0].sqrt());
    troughs.windows(2).all(|pair| pair[1] - pair[0] >= noise)
}

/// A label as one word: `others: refused` becomes `others-refused`.
pub fn metric_name(label: &str) -> String {
    label.replace(':', "").replace(' ', "-")
}

fn time(ns: Option<u64>) -> Metric {
    Metric::Time { ns: ns.map(|ns| ns as f64), is_sparse: false }
}

/// The nearest-rank percentile, with undelivered messages as infinitely late.
fn percentile(delivered: &Histogram<u64>, undelivered: u64, parts: u64) -> Option<f64> {
    let rank = ((delivered.len() + undelivered) * parts).div_ceil(ALL_PARTS);
    if rank == 0 {
        return None;
    }
    let mut seen = 0;
    for step in delivered.iter_recorded() {
        seen += step.count_at_value();
        if seen >= rank {
            return Some(step.value_iterated_to() as f64);
        }
    }
    Some(f64::INFINITY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undelivered_messages_are_infinitely_late() {
        let mut latency = Latency::default();
        assert_eq!(percentile(&latency.from_intended, 0, 50_000), None);
        assert_eq!(percentile(&latency.from_intended, 1, 50_000), Some(f64::INFINITY));
        (1..=99).for_each(|ns| latency.record(ns, ns));
        let delivered = &latency.from_intended;
        assert_eq!(percentile(delivered, 1, 99_000), Some(99.0));
        assert_eq!(percentile(delivered, 2, 99_000), Some(f64::INFINITY));
        assert_eq!(percentile(delivered, 1, ALL_PARTS), Some(f64::INFINITY));
        assert_eq!(percentile(delivered, 61, 50_000), Some(80.0));
    }

    #[test]
    fn a_protection_without_an_instrument_meets_no_requirement_by_default() {
        let metrics = Metrics::of(&Totals { seeds: 1, intended: 10, dispatched: 6, ..Totals::new("direct") });
        let check =
            |text| crate::support::sizing::requirement::Requirement::parse(text)?.resolve(&[&metrics]);
        assert!(!check("undelivered==0").unwrap().holds(&metrics));
        assert!(check("undelivered==40%").unwrap().holds(&metrics));
        for unmeasured in ["refused==0", "backlog==0", "goodput<1/s"] {
            assert!(check(unmeasured).is_err(), "{unmeasured}");
        }
    }
}
