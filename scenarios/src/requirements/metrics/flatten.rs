//! Flattens the totals of a scenario's runs into [`Metrics`].
//!
//! Each figure becomes one or more [`Metric`]s, such as `losses.partition`. The names are derived from its id
//! and its [`Shape`], so the figures of a third-party protection become metrics too.

use super::{Aggregate, BY_EXPERIMENT, FlowLoad, Measurement, Metric, Metrics, ScopeFacts, metric_name};
use crate::requirements::scope::{Quantity, ScopedTotal};
use groundhog_core::metrics::capacity::{RECOVERY, UTILISATION};
use groundhog_core::metrics::effects::experiment::Removal;
use groundhog_core::metrics::effects::summary::EFFECT_PREFIX;
use groundhog_core::metrics::readings::{FlowResult, Readings, Throughput};
use groundhog_core::outcome::account::{Loss, Period, Share};
use groundhog_core::outcome::measurements::Estimate;
use groundhog_core::plan::traffic::log::SENDING_NODES;
use groundhog_reports::Totals;
use groundhog_sim::figures::{Cell, CellValue, Shape, add_row};
use groundhog_sim::metrics::{
    BACKLOG, FLOW_DELIVERED, FLOW_LATENCY, FLOW_OFFERED, MAIL_CLASS, REFUSED_MESSAGES, SETTING,
    STEADY_LATENCY, THROUGHPUT,
};
use std::collections::BTreeMap;

/// Without overload, this share of the messages of a period may still be queued at its end.
const QUEUED_SHARE: f64 = 0.02;

/// The denominators of a count for requirements in percent or per second, both summed over the seeds.
#[derive(Clone, Copy)]
struct Basis {
    seeds: f64,
    messages: u64,
    seconds: f64,
}

impl Basis {
    fn count(self, total: u64) -> Metric {
        Metric::Count {
            count: total as f64 / self.seeds,
            messages: self.messages as f64 / self.seeds,
            seconds: self.seconds / self.seeds,
        }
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

impl Metrics {
    /// Counts are averaged over the seeds, latencies are pooled, and gauges keep the highest peak.
    pub fn of(totals: &Totals) -> Self {
        let seeds = totals.seeds.max(1) as f64;
        let measured = totals.readings();
        let throughput = measured.throughput.unwrap_or_default();
        let has_ended_early = measured.ended_early_after_us.is_some();
        let always_rising = measured.rising_gauges.iter().filter(|(_, runs)| **runs == totals.seeds);
        let mut metrics = Self {
            messages: totals.intended as f64 / seeds,
            measured_s: throughput.window_us as f64 / 1e6 / seeds,
            is_overloaded: measured.is_overloaded(totals.seeds),
            has_ended_early,
            peak_backlog: measured.peak_backlog.unwrap_or(0),
            rising: always_rising.map(|(gauge, _)| *gauge).collect(),
            met_traffic: measured
                .met_traffic
                .iter()
                .flatten()
                .map(|(kind, times)| (*kind, *times > 0))
                .collect(),
            footprint: measured.footprint.unwrap_or_default(),
            network: measured.network.clone(),
            flows: measured.flows().into_iter().map(flow_load).collect(),
            fault_sizes: measured.fault_sizes.observed(),
            shares_nodes: totals.adjustments().iter().any(|adjusted| adjusted.key == SENDING_NODES),
            adjustments: totals.setup.adjustments.clone(),
            account: totals.account.clone(),
            seeds,
            ..Self::default()
        };
        // If the runs ended in their warm-up, that stands for the measured time. Without an instrument, the measured time
        // has no length.
        let (measured_period, window_us) = match measured.ended_early_after_us {
            Some(traffic_us) if throughput.offered == 0 => (Period::WarmUp, traffic_us),
            _ => (Period::Measured, throughput.window_us),
        };
        let messages = totals.account.offered_in(measured_period);
        let period = Basis { seeds, messages, seconds: window_us as f64 / 1e6 };
        let whole_run = Basis { seeds, messages: totals.intended, seconds: totals.covered_ns as f64 / 1e9 };
        metrics.add_figures(totals, period, whole_run);
        metrics.add_effects(&measured, whole_run);
        metrics.add_counts(
            "deviations",
            totals.deviations.iter().map(|(id, used)| (*id, used.times)),
            whole_run,
        );
        metrics.add_counts("losses", totals.losses.clone(), whole_run);
        metrics.add_counts("faults", totals.faults.clone(), whole_run);
        metrics.add_traffic(&measured, measured_period, period);
        // `recovery` exists even without a crash. It then has no sample.
        if !metrics.by_name.contains_key(RECOVERY) {
            metrics.add(RECOVERY, metrics.get("recovery.longest").unwrap_or(time_metric(None)));
        }
        metrics.qualify(&measured, messages);
        metrics
    }

    /// Marks the values that are not exact, and those without a count that cover only the measured time.
    fn qualify(&mut self, measured: &Readings<'_>, measured_messages: u64) {
        for (name, measurement) in &mut self.by_name {
            let Estimate { range, is_lower_bound, .. } = measured.estimate(name.trim_end_matches("[0]"), 0);
            measurement.is_lower_bound |= is_lower_bound;
            if let Some(range) = range {
                measurement.range = Some([range.at_least_ns as f64, range.at_most_ns as f64]);
            }
            if matches!(measurement.metric, Metric::Rate(_))
                || name == BACKLOG
                || UTILISATION.contains(&name.as_str())
            {
                measurement.messages = Some(measured_messages);
            }
        }
    }

    /// Like [`Self::of`], with the metrics that have a scope. They must come from the same seeds.
    pub fn with_scoped(totals: &Totals, scoped: &[ScopedTotal]) -> Self {
        let mut metrics = Self::of(totals);
        scoped.iter().for_each(|total| metrics.add_scoped(total));
        metrics
    }

    fn add_scoped(&mut self, total: &ScopedTotal) {
        let ScopedTotal { ref metric, messages, counted, undelivered, period_ns, ref latencies, .. } = *total;
        let name = metric.name();
        if metric.quantity == Quantity::Latency {
            self.add_percentiles(
                &|label| (label == metric.base).then(|| name.clone()),
                latencies,
                undelivered,
                None,
            );
            if let Some(exact_ns) = &total.exact_latencies_ns {
                self.narrow_percentile(&name, exact_ns);
            }
        } else {
            let period = Basis { seeds: self.seeds, messages, seconds: period_ns as f64 / 1e9 };
            self.add(&name, period.count(counted));
            if metric.quantity == Quantity::Delivered {
                self.discount_backlog(&name, total.completed, total.fastest_ns);
            }
        }
        let share =
            metric.scope.length_ns().map(|length_ns| period_ns as f64 / (length_ns as f64 * self.seeds));
        let is_one_outcome = matches!(metric.quantity, Quantity::Outcome(_));
        self.by_name.get_mut(&metric_name(&name)).expect("it has just been added").scope = Some(ScopeFacts {
            is_empty: messages == 0,
            counted,
            simulated_share: share.filter(|share| *share < 1.0),
            other_outcomes: if is_one_outcome { undelivered - counted } else { 0 },
        });
    }

    /// Adds the heading of every figure, and the metrics of those that hold measurements.
    fn add_figures(&mut self, totals: &Totals, period: Basis, whole_run: Basis) {
        for (id, total) in &totals.figures {
            self.titles.insert(id, total.figure.title);
            match *id {
                // `add_traffic` adds these under names such as `goodput` and `p99`.
                THROUGHPUT | STEADY_LATENCY | REFUSED_MESSAGES => {}
                // Requirements reach these through the scope `flow=`.
                FLOW_OFFERED | FLOW_DELIVERED | FLOW_LATENCY => {}
                // Settings only echo the configuration.
                _ if total.figure.unit == SETTING => {}
                BACKLOG => self.add_figure(id, &total.figure.shape, period, totals),
                _ => self.add_figure(id, &total.figure.shape, whole_run, totals),
            }
        }
    }

    /// Adds what the runs without a kind of fault have saved.
    fn add_effects(&mut self, measured: &Readings<'_>, whole_run: Basis) {
        for effect in &measured.effects {
            let id = format!("{EFFECT_PREFIX}{}", effect.kind);
            self.effects.insert(id.clone(), (effect.traced, effect.removal));
            let Some(removal) = effect.removal else { continue };
            let name = |cost: &str| format!("{id}.{cost}{BY_EXPERIMENT}");
            for (cost, fewer) in Removal::COUNTS.into_iter().zip(removal.fewer) {
                self.add(&name(cost), whole_run.count(fewer.max(0).unsigned_abs()));
            }
            self.add(&name("delayed"), whole_run.count(removal.faster.messages));
            self.add(&name("latency"), time_metric(Some(removal.faster.longest_ns)));
            self.add(&name(RECOVERY), time_metric(Some(removal.sooner_ns))).is_lower_bound =
                removal.is_lower_bound;
        }
    }

    /// Adds the names that requirements use most. `basis` is that of `period`, which stands for the measured time.
    fn add_traffic(&mut self, measured: &Readings<'_>, period: Period, basis: Basis) {
        let missing = self.account.share_in(period, |_| true).messages;
        let delivered = basis.messages - missing;
        let named_period = self.if_among_others(period);
        let worst = self.add_losses("undelivered", basis, |_| true);
        self.undelivered_share = worst.fraction();
        let least_delivered =
            self.of_period(Share { messages: worst.offered - worst.messages, ..worst }, basis);
        let measurement = self.add("delivered", basis.count(delivered));
        measurement.period = named_period;
        measurement.worst_period = Some(least_delivered.into());
        let mut measured = measured.clone();
        if period == Period::WarmUp {
            measured.steady_latency = None;
        }
        self.add_percentiles(
            &|label| Some(label.to_owned()),
            &measured.pooled_latency(),
            missing,
            named_period,
        );
        if worst.period != period {
            self.replace_lost_percentiles(worst);
        }
        let Some(mut throughput) = measured.throughput else { return };
        if period == Period::WarmUp {
            let window_us = (basis.seconds * 1e6) as u64;
            throughput =
                Throughput { offered: basis.messages, completed: delivered, window_us, ..throughput };
        }
        let classes = measured.latency.into_iter().flat_map(|classes| classes.values());
        let histograms = classes.map(|class| &class.from_intended).filter(|histogram| !histogram.is_empty());
        let fastest_ns = histograms.map(|histogram| histogram.min()).min().unwrap_or(0);
        self.discount_backlog("delivered", throughput.completed, fastest_ns);
        let [offered, goodput] = throughput.rates().unwrap_or_default();
        self.offered_per_s = Some(offered);
        self.goodput_per_s = Some(goodput);
        self.add("offered", Metric::Rate(offered));
        self.add("goodput", Metric::Rate(goodput));
        let backlog = measured.final_backlog.unwrap_or(0) as f64 / self.seeds;
        self.add(BACKLOG, Metric::Level(backlog)).aggregate = Aggregate::Mean;
        self.refused_share = self.add_losses("refused", basis, Loss::is_refusal).fraction();
        self.counters.insert(REFUSED_MESSAGES);
        self.add_losses(REFUSED_MESSAGES, basis, Loss::is_refusal);
        for reason in by_metric_name(self.account.by_reason(Loss::is_refusal)).into_keys() {
            let has_reason = |loss: &Loss| loss.is_refusal() && metric_name(loss.reason) == reason;
            self.add_losses(&format!("{REFUSED_MESSAGES}.{reason}"), basis, has_reason);
        }
    }

    /// Adds a count of the undelivered messages of the whole run. Its share and its rate are those of the worst period.
    fn add_losses(&mut self, name: &str, measured_time: Basis, is_counted: impl Fn(&Loss) -> bool) -> Share {
        let worst = self.account.worst_share(&is_counted);
        let worst_period = self.of_period(worst, measured_time);
        let whole_run = Basis { messages: self.account.offered(), ..measured_time };
        let count = whole_run.count(self.account.undelivered(&is_counted));
        self.add(name, count).worst_period = Some(worst_period.into());
        worst
    }

    /// Only the measured time has a known length, so another period is taken to have its rate of messages.
    fn of_period(&self, share: Share, measured_time: Basis) -> Measurement {
        let seconds = measured_time.seconds * share.offered as f64 / measured_time.messages.max(1) as f64;
        let count = Basis { messages: share.offered, seconds, ..measured_time }.count(share.messages);
        Measurement { period: self.if_among_others(share.period), ..Measurement::new(count) }
    }

    /// `period`, unless it has all the messages and so needs no mention.
    fn if_among_others(&self, period: Period) -> Option<Period> {
        (self.account.offered_in(period) < self.account.offered()).then_some(period)
    }

    /// Makes the rate of a count of deliveries that of the `completed` ones inside its period, if they fell behind. A
    /// run that keeps up also ends the period with some messages in flight, and those count.
    fn discount_backlog(&mut self, name: &str, completed: u64, fastest_ns: u64) {
        let measurement = self.by_name.get_mut(&metric_name(name)).expect("it has been added");
        let Metric::Count { count, seconds, .. } = measurement.metric else { return };
        let completed = completed as f64 / self.seeds;
        let in_transit = count * 2.0 * fastest_ns as f64 / 1e9 / seconds;
        // A random queue length fluctuates by about the square root of its arrivals.
        let queued = if self.is_overloaded { count.sqrt() } else { count.sqrt().max(count * QUEUED_SHARE) };
        if count - completed > in_transit + queued {
            measurement.completed = Some(completed);
        }
    }

    /// Adds the metrics of one figure of `totals`.
    fn add_figure(&mut self, id: &'static str, shape: &Shape, period: Basis, totals: &Totals) {
        match shape {
            Shape::Counts(counts) => self.add_counts(id, counts.clone(), period),
            Shape::Limit { used, .. } => _ = self.add(id, Metric::Gauge(*used)),
            Shape::Table { columns, rows } => self.add_table(id, columns, rows, period),
            Shape::Latency(classes) => {
                for (class, latency) in classes {
                    // Mail is also counted in the class in which it was sent. A message of none of these classes counts as late
                    // in every class that has samples.
                    let late = totals.account.undelivered(|loss| {
                        let is_unclassified =
                            !classes.contains_key(loss.class) && !latency.from_intended.is_empty();
                        loss.class == *class || (loss.is_mail && *class == MAIL_CLASS) || is_unclassified
                    });
                    self.add_percentiles(
                        &|label| Some(format!("{id}.{class}.{label}")),
                        &latency.from_intended,
                        late,
                        None,
                    );
                }
            }
            Shape::Sizes(sizes) => {
                let count: u64 = sizes.values().sum();
                let sum: u64 = sizes.iter().map(|(size, times)| u64::from(*size) * times).sum();
                let largest = sizes.keys().max().copied().unwrap_or(0);
                self.add(id, period.count(count));
                self.add(&format!("{id}.mean"), Metric::Level(sum as f64 / count.max(1) as f64)).aggregate =
                    Aggregate::Mean;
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
    fn add_counts(
        &mut self,
        id: &'static str,
        counts: impl IntoIterator<Item = (&'static str, u64)>,
        period: Basis,
    ) {
        // A name whose count is zero has no metric, so remember that this id holds counts by name.
        self.counters.insert(id);
        let counts = by_metric_name(counts);
        self.add(id, period.count(counts.values().sum()));
        for (name, count) in counts {
            self.add(&format!("{id}.{name}"), period.count(count));
        }
    }

    /// Adds `ID.COLUMN[ROW]` for each cell, and `ID.COLUMN` for each column merged over all rows.
    fn add_table(&mut self, id: &str, columns: &[&str], rows: &BTreeMap<u64, Vec<Cell>>, period: Basis) {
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

fn flow_load(FlowResult { name, offered, delivered, latency }: FlowResult<'_>) -> FlowLoad {
    let undelivered_share = (offered - delivered) as f64 / offered.max(1) as f64;
    FlowLoad { name, undelivered_share, mean_latency_ns: latency.mean() }
}

/// Labels that differ only in their punctuation share a metric.
fn by_metric_name(counts: impl IntoIterator<Item = (&'static str, u64)>) -> BTreeMap<String, u64> {
    let mut sums = BTreeMap::new();
    for (label, count) in counts {
        *sums.entry(metric_name(label)).or_default() += count;
    }
    sums
}

/// A metric for a single time. `ns` is `None` if there was no sample.
fn time_metric(ns: Option<u64>) -> Metric {
    Metric::Time(ns.map(|ns| ns as f64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_protection_without_an_instrument_cannot_meet_an_unmeasured_requirement() {
        // 4 of 10 messages are undelivered. A requirement on a metric that only an instrument measures must
        // be an error, rather than hold because the metric counts as 0.
        let account =
            groundhog_core::outcome::account::MessageAccount::of_counts(10, &[("lost", 4)].into(), |_| None);
        let totals = Totals { seeds: 1, intended: 10, dispatched: 6, account, ..Totals::new("direct") };
        let metrics = Metrics::of(&totals);
        let check = |text| crate::requirements::requirement::Requirement::parse(text)?.resolve(&[&metrics]);
        assert!(!check("undelivered==0").unwrap().holds(&metrics));
        assert!(check("undelivered==40%").unwrap().holds(&metrics));
        for unmeasured in ["refused==0", "backlog==0", "goodput<1/s"] {
            assert!(check(unmeasured).is_err(), "{unmeasured}");
        }
    }
}
