//! Flattens the totals of a scenario's runs into [`Metrics`].
//!
//! Each figure becomes one or more [`Metric`]s, such as `losses.partition`. The names are derived from its id
//! and its [`Shape`], so the figures of a third-party protection become metrics too.

use super::overload::keeps_rising;
use super::{BY_EXPERIMENT, Metric, Metrics};
use crate::requirements::scope::{Quantity, ScopedTotal};
use groundhog_reports::Totals;
use groundhog_sim::figures::{Cell, CellValue, Shape, add_row};
use groundhog_sim::latency::Latency;
use groundhog_sim::metrics::{
    ADMITTED_MAIL, BACKLOG, BACKLOG_TROUGHS, EFFECT_PREFIX, ENDED_EARLY, LOWER_BOUNDS, MAIL_CLASS,
    MET_TRAFFIC, OUTCOMES, QUARTERS, RANGE_PREFIX, RECOVERY, REFUSED_MESSAGES, RISING_GAUGES, Removal,
    SETTING, STEADY_LATENCY, THROUGHPUT, TimeRange, UNDELIVERED_CLASSES, WARMUP, WARMUP_REFUSALS,
};
use groundhog_sim::traffic::log::SENDING_NODES;
use std::collections::BTreeMap;

/// Figures with such an id carry bookkeeping, not measurements.
const RESERVED_PREFIX: &str = "groundhog-";

/// The period that a count covers. Its messages and seconds, both summed over the seeds, are the denominators
/// for requirements in percent or per second.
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
        match cell.value() {
            CellValue::Count(count) => self.count(count),
            CellValue::Maximum(most) => Metric::Level(most as f64),
            CellValue::Limit(used) => Metric::Gauge(used),
            CellValue::LongestNs(ns) => time_metric(Some(ns)),
        }
    }
}

/// The messages of the measured time, summed over the seeds.
struct MeasuredTraffic {
    /// Whether the protection provides an `Instrument`. Without one, the messages are those of the whole run,
    /// and the period has no length.
    is_instrumented: bool,
    /// Its `messages` are the offered ones.
    period: Period,
    delivered: u64,
    offered_in_warmup: u64,
}

impl MeasuredTraffic {
    fn new(totals: &Totals, seeds: f64) -> Self {
        /// The count in which an instrument reports the length of the measured time.
        const LENGTH_US: &str = "window-us";
        let is_instrumented = matches!(shape_of(totals, THROUGHPUT), Some(Shape::Counts(counts)) if counts.contains_key(LENGTH_US));
        let throughput = |name: &str| count_in(totals, THROUGHPUT, name);
        let offered = if is_instrumented { throughput("offered") } else { totals.intended };
        let delivered = if is_instrumented { throughput("delivered") } else { totals.dispatched };
        let period = Period { seeds, messages: offered, seconds: throughput(LENGTH_US) as f64 / 1e6 };
        Self { is_instrumented, period, delivered, offered_in_warmup: count_in(totals, WARMUP, "offered") }
    }

    fn undelivered(&self) -> u64 {
        self.period.messages.saturating_sub(self.delivered)
    }

    /// Counts the messages that were lost in some way. If the warm-up lost a larger share than the measured time,
    /// it was no harmless start, so the count covers both.
    fn losses(&self, measured: u64, in_warmup: u64) -> Metric {
        let has_only_warmup = self.period.messages == 0 && in_warmup > 0;
        if !has_only_warmup && self.losses_at_share_since_boot(measured, in_warmup) <= measured {
            return self.period.count(measured);
        }
        let messages = self.period.messages + self.offered_in_warmup;
        let seconds = self.period.seconds * messages as f64 / self.period.messages.max(1) as f64;
        Period { messages, seconds, ..self.period }.count(measured + in_warmup)
    }

    /// The number of measured messages that the share of losses since the boot amounts to, rounded up.
    fn losses_at_share_since_boot(&self, measured: u64, in_warmup: u64) -> u64 {
        let since_boot = u128::from(self.period.messages + self.offered_in_warmup).max(1);
        (u128::from(measured + in_warmup) * u128::from(self.period.messages)).div_ceil(since_boot) as u64
    }
}

impl Metrics {
    /// Counts are averaged over the seeds, latencies are pooled, and gauges keep the highest peak.
    pub fn of(totals: &Totals) -> Self {
        let seeds = totals.seeds.max(1) as f64;
        let traffic = MeasuredTraffic::new(totals, seeds);
        let whole_run = Period { seeds, messages: totals.intended, seconds: totals.covered_ns as f64 / 1e9 };
        let lowest_backlog_by_quarter =
            QUARTERS.map(|quarter| count_in(totals, BACKLOG_TROUGHS, quarter) as f64 / seeds);
        let has_ended_early = shape_of(totals, ENDED_EARLY).is_some();
        let mut metrics = Self {
            messages: totals.intended as f64 / seeds,
            measured_s: traffic.period.seconds / seeds,
            is_overloaded: !has_ended_early && keeps_rising(lowest_backlog_by_quarter),
            has_ended_early,
            fault_sizes: totals.fault_sizes(),
            shares_nodes: totals.adjustments().iter().any(|adjusted| adjusted.key == SENDING_NODES),
            has_admitted_mail: count_in(totals, OUTCOMES, ADMITTED_MAIL) > 0,
            seeds,
            ..Self::default()
        };
        // Note whether each kind of fault or burst affected the measured traffic.
        if let Some(Shape::Counts(counts)) = shape_of(totals, MET_TRAFFIC) {
            metrics.met_traffic = counts.iter().map(|(kind, times)| (*kind, *times > 0)).collect();
        }
        if let Some(Shape::Counts(counts)) = shape_of(totals, RISING_GAUGES) {
            let in_every_run = counts.iter().filter(|(_, runs)| **runs == totals.seeds);
            metrics.rising = in_every_run.map(|(gauge, _)| *gauge).collect();
        }
        if let Some(Shape::Counts(counts)) = shape_of(totals, LOWER_BOUNDS) {
            metrics.lower_bounds = counts.keys().map(ToString::to_string).collect();
        }
        metrics.add_figures(totals, traffic.period, whole_run);
        metrics.add_removals(totals, whole_run);
        let deviations = totals.deviations.iter().map(|(id, used)| (*id, used.times)).collect();
        metrics.add_counts("deviations", &deviations, whole_run);
        metrics.add_counts("losses", &totals.losses, whole_run);
        metrics.add_counts("faults", &totals.faults, whole_run);
        metrics.add_short_names(totals, &traffic);
        metrics.add_warmup_refusals(totals, &traffic);
        if has_ended_early && traffic.period.messages == 0 {
            metrics.measure_warmup(totals);
        }
        metrics
    }

    /// Like [`Self::of`], with the metrics that have a scope. They must come from the same seeds.
    pub fn with_scoped(totals: &Totals, scoped: &[ScopedTotal]) -> Self {
        let mut metrics = Self::of(totals);
        scoped.iter().for_each(|total| metrics.add_scoped(total));
        metrics
    }

    fn add_scoped(&mut self, total: &ScopedTotal) {
        let ScopedTotal { ref metric, messages, counted, undelivered, period_ns, ref latencies } = *total;
        if let Some(length_ns) = metric.scope.length_ns()
            && period_ns < u128::from(length_ns) * self.seeds as u128
        {
            self.simulated_shares.insert(metric.name(), period_ns as f64 / (length_ns as f64 * self.seeds));
        }
        if matches!(metric.quantity, Quantity::Outcome(_)) && undelivered > counted {
            self.other_outcomes.insert(metric.name(), undelivered - counted);
        }
        if messages == 0 {
            self.empty_scopes.push(metric.name());
        }
        if metric.quantity == Quantity::Latency {
            self.add_percentiles(&|label| format!("{label}{}", metric.suffix), latencies, undelivered);
        } else {
            let period = Period { seeds: self.seeds, messages, seconds: period_ns as f64 / 1e9 };
            self.add(&metric.name(), period.count(counted));
        }
    }

    /// Makes the metrics of the measured time cover the warm-up, for runs that ended in it.
    fn measure_warmup(&mut self, totals: &Totals) {
        let offered = count_in(totals, WARMUP, "offered");
        let undelivered = count_in(totals, WARMUP, "undelivered");
        let seconds = count_in(totals, ENDED_EARLY, "traffic-us") as f64 / 1e6;
        let warmup = Period { seeds: self.seeds, messages: offered, seconds };
        self.add("offered", warmup.rate(offered));
        self.add("goodput", warmup.rate(offered - undelivered));
        self.add("delivered", warmup.count(offered - undelivered));
        self.add("undelivered", warmup.count(undelivered));
        if let Some(Shape::Counts(refusals)) = shape_of(totals, WARMUP_REFUSALS) {
            self.add("refused", warmup.count(refusals.values().sum()));
            self.add_counts(REFUSED_MESSAGES, refusals, warmup);
        }
        self.add_overall_latency(shape_of(totals, "latency"), undelivered);
    }

    /// Adds the heading of every figure, and the metrics of those that hold measurements.
    fn add_figures(&mut self, totals: &Totals, measured: Period, whole_run: Period) {
        for (id, total) in &totals.figures {
            self.titles.insert(id, total.figure.title);
            match *id {
                // `add_short_names` adds these two under names such as `goodput` and `p99`.
                THROUGHPUT | STEADY_LATENCY => {}
                _ if let Some(name) = id.strip_prefix(RANGE_PREFIX)
                    && let Some(range) = TimeRange::read(&total.figure) =>
                {
                    self.ranges.insert(name.to_owned(), [range.at_least_ns, range.at_most_ns]);
                }
                _ if id.starts_with(RESERVED_PREFIX) => {}
                // These only echo the configuration.
                _ if total.figure.unit == SETTING => {}
                REFUSED_MESSAGES | BACKLOG => self.add_figure(id, &total.figure.shape, measured, totals),
                _ => self.add_figure(id, &total.figure.shape, whole_run, totals),
            }
        }
    }

    /// Adds what the runs without a kind of fault have saved.
    fn add_removals(&mut self, totals: &Totals, whole_run: Period) {
        for id in totals.figures.keys() {
            let Some(removal) = id.strip_prefix(EFFECT_PREFIX).and_then(|kind| totals.removal(kind)) else {
                continue;
            };
            if removal.is_complete() {
                self.confirmed.insert(id);
            }
            for (cost, fewer) in Removal::COUNTS.into_iter().zip(removal.fewer) {
                self.add(
                    &format!("{id}.{cost}{BY_EXPERIMENT}"),
                    whole_run.count(fewer.max(0).unsigned_abs()),
                );
            }
            self.add(&format!("{id}.delayed{BY_EXPERIMENT}"), whole_run.count(removal.faster.messages));
            self.add(&format!("{id}.latency{BY_EXPERIMENT}"), time_metric(Some(removal.faster.longest_ns)));
            let recovery = format!("{id}.{RECOVERY}{BY_EXPERIMENT}");
            self.add(&recovery, time_metric(Some(removal.sooner_ns)));
            if removal.is_lower_bound {
                self.lower_bounds.push(recovery);
            }
        }
    }

    /// Adds the names that requirements use most.
    fn add_short_names(&mut self, totals: &Totals, traffic: &MeasuredTraffic) {
        // `recovery` exists even without a crash. It then has no sample.
        if self.get(RECOVERY).is_none() {
            self.add(RECOVERY, self.get("recovery.longest").unwrap_or(time_metric(None)));
        }
        let measured = traffic.period;
        let lost = traffic.undelivered();
        let lost_in_warmup = count_in(totals, WARMUP, "undelivered");
        self.add("undelivered", traffic.losses(lost, lost_in_warmup));
        // Deliveries and latencies cover only the measured time, so they take the warm-up's losses as a share.
        let missing = lost.max(traffic.losses_at_share_since_boot(lost, lost_in_warmup));
        self.add("delivered", measured.count(traffic.delivered.saturating_sub(missing - lost)));
        if traffic.is_instrumented {
            self.add("offered", measured.rate(measured.messages));
            // `completed` counts the deliveries within the measured time, even of messages offered before it.
            self.add("goodput", measured.rate(count_in(totals, THROUGHPUT, "completed")));
            self.add("refused", measured.count(count_in(totals, THROUGHPUT, "refused")));
            self.add("backlog", Metric::Level(count_in(totals, BACKLOG, "at-end") as f64 / self.seeds));
        }
        let latency = shape_of(totals, STEADY_LATENCY).or_else(|| shape_of(totals, "latency"));
        self.add_overall_latency(latency, missing);
    }

    /// Adds the plain `p50`, `p99` and so on, which cover all classes and count from the intended send time.
    fn add_overall_latency(&mut self, latency: Option<&Shape>, undelivered: u64) {
        let mut pooled = Latency::default();
        if let Some(Shape::Latency(classes)) = latency {
            classes.values().for_each(|class| pooled.add(class));
        }
        self.add_percentiles(&str::to_owned, &pooled.from_intended, undelivered);
    }

    /// Adds the refusals of the warm-up to those of the measured time, if they matter.
    fn add_warmup_refusals(&mut self, totals: &Totals, traffic: &MeasuredTraffic) {
        let Some(Shape::Counts(in_warmup)) = shape_of(totals, WARMUP_REFUSALS) else { return };
        let refused = traffic.losses(count_in(totals, THROUGHPUT, "refused"), in_warmup.values().sum());
        self.add("refused", refused);
        self.add(REFUSED_MESSAGES, refused);
        for (reason, count) in in_warmup {
            let refused = traffic.losses(count_in(totals, REFUSED_MESSAGES, reason), *count);
            self.add(&format!("{REFUSED_MESSAGES}.{reason}"), refused);
        }
    }

    /// Adds the metrics of one figure of `totals`.
    fn add_figure(&mut self, id: &'static str, shape: &Shape, period: Period, totals: &Totals) {
        match shape {
            Shape::Counts(counts) => self.add_counts(id, counts, period),
            Shape::Limit { used, .. } => self.add(id, Metric::Gauge(*used)),
            Shape::Table { columns, rows } => self.add_table(id, columns, rows, period),
            Shape::Latency(classes) => {
                let undelivered_in = |class: &str| count_in(totals, UNDELIVERED_CLASSES, class);
                // Mail is also counted in the class in which it was sent.
                let sent_classes = classes.keys().filter(|class| **class != MAIL_CLASS);
                let classified: u64 = sent_classes.map(|class| undelivered_in(class)).sum();
                let unclassified = totals.intended.saturating_sub(totals.dispatched + classified);
                for (class, latency) in classes {
                    // An undelivered message of an unknown class counts as late in every class that has samples.
                    let late = undelivered_in(class)
                        + if latency.from_intended.is_empty() { 0 } else { unclassified };
                    self.add_percentiles(
                        &|label| format!("{id}.{class}.{label}"),
                        &latency.from_intended,
                        late,
                    );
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
        // A name whose count is zero has no metric, so remember that this id holds counts by name.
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
}

fn shape_of<'t>(totals: &'t Totals, figure_id: &str) -> Option<&'t Shape> {
    totals.figures.get(figure_id).map(|total| &total.figure.shape)
}

/// The count called `name` in a figure, or 0 if there is none.
fn count_in(totals: &Totals, figure_id: &str, name: &str) -> u64 {
    match shape_of(totals, figure_id) {
        Some(Shape::Counts(counts)) => counts.get(name).copied().unwrap_or(0),
        _ => 0,
    }
}

/// A metric for a single time. `ns` is `None` if there was no sample.
fn time_metric(ns: Option<u64>) -> Metric {
    Metric::Time { ns: ns.map(|ns| ns as f64), is_sparse: false }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_protection_without_an_instrument_cannot_meet_an_unmeasured_requirement() {
        // 4 of 10 messages are undelivered. A requirement on a metric that only an instrument measures must
        // be an error, rather than hold because the metric counts as 0.
        let metrics = Metrics::of(&Totals { seeds: 1, intended: 10, dispatched: 6, ..Totals::new("direct") });
        let check = |text| crate::requirements::requirement::Requirement::parse(text)?.resolve(&[&metrics]);
        assert!(!check("undelivered==0").unwrap().holds(&metrics));
        assert!(check("undelivered==40%").unwrap().holds(&metrics));
        for unmeasured in ["refused==0", "backlog==0", "goodput<1/s"] {
            assert!(check(unmeasured).is_err(), "{unmeasured}");
        }
    }
}
