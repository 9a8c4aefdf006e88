//! Flattens the results of a scenario's runs into named numbers, which requirements can refer to.
//!
//! Runs report *figures*: structured measurements with an id and a [`Shape`], such as counts by name, a table
//! or latency histograms. Each becomes one or more [`Metric`]s, such as `losses.partition`. The names are
//! derived from the id and the shape, so the figures of a third-party protection become metrics too.
//!
//! A count covers either the whole run, or only the *measured time*: the steady load after the warm-up.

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

/// Percentiles are given in parts per 100,000: p99 is 99,000, and the maximum is 100,000.
const RANK_SCALE: u64 = 100_000;

/// Figures with such an id carry bookkeeping, not measurements.
const RESERVED_PREFIX: &str = "groundhog-";

/// To count as overload, the lowest backlog of each quarter of the measured time must exceed that of the
/// previous quarter by at least this number of messages.
const MIN_BACKLOG_RISE: f64 = 2.0;
/// The rise must also be at least this fraction of the lowest backlog in the second quarter.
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
    /// The kinds of fault and burst that the runs had, and whether each touched the measured traffic.
    pub met_traffic: BTreeMap<&'static str, bool>,
    /// The samples of each percentile, by metric name.
    percentiles: BTreeMap<String, PercentileSamples>,
    /// The heading of each figure.
    titles: BTreeMap<&'static str, &'static str>,
    seeds: f64,
}

/// What a percentile was computed from.
#[derive(Clone, Debug)]
struct PercentileSamples {
    /// Each latency in nanoseconds, and how often it occurred.
    delivered: Arc<[(u64, u64)]>,
    undelivered: u64,
    /// Which percentile it is, in parts of [`RANK_SCALE`].
    per_100_000: u64,
}

/// A requirement on a percentile, restated as one on the share of late messages.
pub struct Lateness {
    /// The percentage of messages that were late.
    pub percent: f64,
    /// The percentage that the percentile allows to be late, such as 1 for p99.
    pub allowed_percent: f64,
    /// The number of messages per run.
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
            // A limit of 0 means that there is none.
            Cell::Limit(LimitUse { most, limit: 0 }) => Metric::Level(most as f64),
            Cell::Limit(used) => Metric::Gauge(used),
            Cell::Longest { ns } => time_metric(Some(ns)),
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
        // A protection reports the measured time only if it provides an `Instrument`. Otherwise, use the
        // totals of the whole run, in which offered messages are `intended` and delivered ones `dispatched`.
        // An instrument reports the length of the measured time as `window-us`.
        let is_instrumented =
            matches!(shape(THROUGHPUT), Some(Shape::Counts(counts)) if counts.contains_key("window-us"));
        let offered = if is_instrumented { counted(THROUGHPUT, "offered") } else { totals.intended };
        let delivered = if is_instrumented { counted(THROUGHPUT, "delivered") } else { totals.dispatched };
        let undelivered = offered.saturating_sub(delivered);
        let measured_s = counted(THROUGHPUT, "window-us") as f64 / 1e6;
        let measured = Period { seeds, messages: offered, seconds: measured_s };
        let whole_run = Period { seeds, messages: totals.intended, seconds: totals.covered_ns as f64 / 1e9 };

        let lowest_backlog_by_quarter =
            QUARTERS.map(|quarter| counted(BACKLOG_TROUGHS, quarter) as f64 / seeds);
        let mut metrics = Self {
            messages: totals.intended as f64 / seeds,
            measured_s: measured_s / seeds,
            is_overloaded: keeps_rising(lowest_backlog_by_quarter),
            seeds,
            ..Self::default()
        };
        if let Some(Shape::Counts(counts)) = shape(MET_TRAFFIC) {
            metrics.met_traffic = counts.iter().map(|(kind, times)| (*kind, *times > 0)).collect();
        }
        for (id, total) in &totals.figures {
            metrics.titles.insert(id, total.figure.title);
            match *id {
                // These two are added below under short names, such as `goodput` and `p99`.
                THROUGHPUT | STEADY_LATENCY => {}
                _ if id.starts_with(RESERVED_PREFIX) => {}
                // These only echo the configuration.
                _ if total.figure.unit == SETTING => {}
                // These cover the measured time. They hold no latencies, so 0 is passed as `undelivered`.
                REFUSED_MESSAGES | BACKLOG => metrics.add_figure(id, &total.figure.shape, measured, 0),
                _ => {
                    let undelivered = totals.intended.saturating_sub(totals.dispatched);
                    metrics.add_figure(id, &total.figure.shape, whole_run, undelivered);
                }
            }
        }
        let deviations = totals.deviations.iter().map(|(id, used)| (*id, used.times)).collect();
        metrics.add_counts("deviations", &deviations, whole_run);
        metrics.add_counts("losses", &totals.losses, whole_run);
        metrics.add_counts("faults", &totals.faults, whole_run);

        // Add the short names that requirements use most. `recovery` exists even without a crash, with no
        // sample.
        if metrics.get(RECOVERY).is_none() {
            metrics.add(RECOVERY, metrics.get("recovery.longest").unwrap_or(time_metric(None)));
        }
        metrics.add("delivered", measured.count(delivered));
        metrics.add("undelivered", measured.count(undelivered));
        if is_instrumented {
            metrics.add("offered", measured.rate(offered));
            metrics.add("goodput", measured.rate(counted(THROUGHPUT, "completed")));
            metrics.add("refused", measured.count(counted(THROUGHPUT, "refused")));
            metrics.add("backlog", Metric::Level(counted(BACKLOG, "at-end") as f64 / seeds));
        }
        // The plain `p50`, `p99` and so on cover all classes, and count from the intended send time.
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

    /// The share of a percentile's messages that were undelivered, or whose latency in nanoseconds
    /// `is_in_time` rejects. `None` if there were no messages.
    pub fn lateness(&self, name: &str, is_in_time: impl Fn(f64) -> bool) -> Option<Lateness> {
        let PercentileSamples { delivered, undelivered, per_100_000 } = self.percentiles.get(name)?;
        let total = undelivered + delivered.iter().map(|(_, times)| times).sum::<u64>();
        let slow = delivered.iter().filter(|(ns, _)| !is_in_time(*ns as f64));
        let late = undelivered + slow.map(|(_, times)| times).sum::<u64>();
        (total > 0).then(|| Lateness {
            percent: 100.0 * late as f64 / total as f64,
            allowed_percent: 100.0 * (RANK_SCALE - per_100_000) as f64 / RANK_SCALE as f64,
            messages: total as f64 / self.seeds,
        })
    }

    /// The ids of the figures that hold a count for each name, such as `losses`.
    pub fn counters(&self) -> impl Iterator<Item = &'static str> {
        self.counters.iter().copied()
    }

    fn add(&mut self, name: &str, metric: Metric) {
        self.by_name.insert(metric_name(name), metric);
    }

    /// Adds the metrics of one figure. `undelivered` messages count as infinitely late in its latencies.
    fn add_figure(&mut self, id: &'static str, shape: &Shape, period: Period, undelivered: u64) {
        match shape {
            Shape::Counts(counts) => self.add_counts(id, counts, period),
            Shape::Limit { used, .. } => self.add(id, Metric::Gauge(*used)),
            Shape::Table { columns, rows } => self.add_table(id, columns, rows, period),
            Shape::Latency(classes) => {
                // The class of an undelivered message is not recorded, so it counts against every class in
                // use.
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
                self.add(
                    &format!("{id}.longest"),
                    time_metric(Some(longest.map_or(0, |span| span.length_ns()))),
                );
                self.add(&format!("{id}.start"), time_metric(longest.map(|span| span.from.0)));
            }
            // Totals keep no time series.
            Shape::Rates(_) | Shape::Longest(_) => {}
        }
    }

    /// Adds `ID.NAME` for each count, and `ID` for their sum.
    fn add_counts(&mut self, id: &'static str, counts: &BTreeMap<&str, u64>, period: Period) {
        self.counters.insert(id);
        self.add(id, period.count(counts.values().sum()));
        for (name, count) in counts {
            self.add(&format!("{id}.{name}"), period.count(*count));
        }
    }

    /// Adds `ID.COLUMN[ROW]` for each cell, and `ID.COLUMN` for each column merged over all rows.
    fn add_table(&mut self, id: &str, columns: &[&str], rows: &BTreeMap<u64, Vec<Cell>>, period: Period) {
        let mut merged = BTreeMap::new();
        for (key, row) in rows {
            // Adding every row under the same key merges their cells.
            add_row(&mut merged, 0, row.clone());
            for (column, cell) in columns.iter().zip(row) {
                self.add(&format!("{id}.{column}[{key}]"), period.cell(*cell));
            }
        }
        for (column, cell) in columns.iter().zip(merged.into_values().flatten()) {
            self.add(&format!("{id}.{column}"), period.cell(cell));
        }
    }

    /// Adds the percentiles of reports (`LADDER`), `p95` and `max`, each named with `prefix`.
    fn add_percentiles(&mut self, prefix: &str, delivered: &Histogram<u64>, undelivered: u64) {
        let ladder = LADDER.iter().map(|step| (step.label, u64::from(step.per_100_000)));
        let buckets: Arc<[_]> = delivered
            .iter_recorded()
            .map(|bucket| (bucket.value_iterated_to(), bucket.count_at_value()))
            .collect();
        for (label, per_100_000) in ladder.chain([("p95", 95_000), ("max", RANK_SCALE)]) {
            let ns = percentile(delivered, undelivered, per_100_000);
            let is_max = per_100_000 == RANK_SCALE;
            let has_enough_samples = || allowed(delivered.len() + undelivered, per_100_000, RANK_SCALE);
            let is_sparse = !is_max && !has_enough_samples();
            let name = metric_name(&format!("{prefix}{label}"));
            self.add(&name, Metric::Time { ns, is_sparse });
            if !is_max {
                self.percentiles.insert(
                    name,
                    PercentileSamples { delivered: Arc::clone(&buckets), undelivered, per_100_000 },
                );
            }
        }
    }
}

/// Whether the lowest backlog rose by more than its noise in each quarter. The first quarter is left out,
/// because the backlog of a healthy system also builds up at first.
fn keeps_rising(lowest_by_quarter: [f64; QUARTERS.len()]) -> bool {
    let troughs = &lowest_by_quarter[1..];
    // A random queue length fluctuates by about its square root.
    let noise = MIN_BACKLOG_RISE.max(troughs[0] * MIN_BACKLOG_RISE_SHARE).max(troughs[0].sqrt());
    troughs.windows(2).all(|pair| pair[1] - pair[0] >= noise)
}

/// A label as one word: `others: refused` becomes `others-refused`.
pub fn metric_name(label: &str) -> String {
    label.replace(':', "").replace(' ', "-")
}

fn time_metric(ns: Option<u64>) -> Metric {
    Metric::Time { ns: ns.map(|ns| ns as f64), is_sparse: false }
}

/// The nearest-rank percentile, with undelivered messages as infinitely late.
fn percentile(delivered: &Histogram<u64>, undelivered: u64, per_100_000: u64) -> Option<f64> {
    let rank = ((delivered.len() + undelivered) * per_100_000).div_ceil(RANK_SCALE);
    if rank == 0 {
        return None;
    }
    let mut cumulative = 0;
    for bucket in delivered.iter_recorded() {
        cumulative += bucket.count_at_value();
        if cumulative >= rank {
            return Some(bucket.value_iterated_to() as f64);
        }
    }
    Some(f64::INFINITY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undelivered_messages_are_infinitely_late() {
        const P50: u64 = 50_000;
        const P99: u64 = 99_000;
        const MAX: u64 = RANK_SCALE;
        let mut latency = Latency::default();
        for (undelivered, expected) in [(0, None), (1, Some(f64::INFINITY))] {
            assert_eq!(percentile(&latency.from_intended, undelivered, P50), expected);
        }
        // 99 messages are delivered, after 1 to 99 ns.
        // With 61 undelivered ones there are 160, so the median is the 80th.
        (1..=99).for_each(|ns| latency.record(ns, ns));
        for (undelivered, per_100_000, expected_ns) in
            [(1, P99, 99.0), (2, P99, f64::INFINITY), (1, MAX, f64::INFINITY), (61, P50, 80.0)]
        {
            assert_eq!(percentile(&latency.from_intended, undelivered, per_100_000), Some(expected_ns));
        }
    }

    #[test]
    fn a_protection_without_an_instrument_meets_no_requirement_by_default() {
        // 4 of 10 messages are undelivered. A requirement on a metric that only an instrument measures must
        // be an error, rather than hold because the metric counts as 0.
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
