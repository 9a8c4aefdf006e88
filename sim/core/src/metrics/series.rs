//! Builds the time series of throughput and latency, which reports draw as charts.
//!
//! A message is *offered*, or *intended*, when the workload asks a node to send it. A protection can divide
//! its messages into classes, which then get series of their own.

use super::FailureKind;
use super::percentiles::PercentileSeries;
use super::samples::LatencySamples;
use super::slices::Slices;
use super::{LATENCY_OVER_TIME, THROUGHPUT_OVER_TIME};
use crate::figures::{ByName, Figure, Shape, Span};
use crate::latency::LADDER;
use crate::units::SimTime;

/// The latency percentiles that have a time series.
const PERCENTILES: [&str; 3] = ["p50", "p90", "p99"];

/// The number of deliveries and their longest latency, in each slice.
#[derive(Default)]
struct DeliverySeries {
    count: Vec<u64>,
    longest_ns: Vec<u64>,
}

impl DeliverySeries {
    fn record(&mut self, slices: Slices, now: SimTime, latency_ns: u64) {
        *slices.entry(&mut self.count, now) += 1;
        slices.raise(&mut self.longest_ns, now, latency_ns);
    }
}

/// Counts each message of the workload once when it is offered, and once when it is first delivered.
#[derive(Default)]
pub(super) struct MessageSeries {
    slices: Slices,
    offered: Vec<u64>,
    /// The refused, lost, waiting and unsent messages, each at the time of its offer.
    undelivered: [Vec<u64>; 4],
    delivered: DeliverySeries,
    /// The sum of the latencies in each slice, for the mean. Latencies of days add up to more than 64 bits.
    total_latency_ns: Vec<u128>,
    percentiles: Vec<PercentileSeries>,
    samples: LatencySamples,
    classes: ByName<DeliverySeries>,
}

impl MessageSeries {
    pub fn new(slices: Slices) -> Self {
        let percentiles = LADDER.into_iter().filter(|percentile| PERCENTILES.contains(&percentile.label));
        Self { slices, percentiles: percentiles.map(PercentileSeries::new).collect(), ..Self::default() }
    }

    pub fn declare_class(&mut self, class: &'static str) {
        self.classes.entry(class).or_default();
    }

    pub fn offer(&mut self, now: SimTime) {
        *self.slices.entry(&mut self.offered, now) += 1;
    }

    pub fn deliver(&mut self, now: SimTime, latency_ns: u64, class: Option<&'static str>) {
        self.delivered.record(self.slices, now, latency_ns);
        self.total_latency_ns.resize(self.delivered.count.len(), 0);
        let slice = self.slices.index(now);
        self.total_latency_ns[slice] += u128::from(latency_ns);
        for series in &mut self.percentiles {
            series.record(slice, latency_ns);
        }
        self.samples.record(slice, class.unwrap_or("message"), now, latency_ns);
        if let Some(class) = class {
            self.classes.entry(class).or_default().record(self.slices, now, latency_ns);
        }
    }

    /// Counts a message that is still undelivered at the end of the run.
    pub fn never_delivered(&mut self, offered_at: SimTime, kind: FailureKind) {
        let [refused, lost, in_flight, unsent] = &mut self.undelivered;
        let series = match kind {
            FailureKind::Refused => refused,
            FailureKind::Lost => lost,
            FailureKind::Unsent => unsent,
            FailureKind::Waiting => in_flight,
        };
        *self.slices.entry(series, offered_at) += 1;
    }

    pub fn retract(&mut self, delivered_at: SimTime, latency_ns: u64) {
        *self.slices.entry(&mut self.delivered.count, delivered_at) -= 1;
        self.total_latency_ns[self.slices.index(delivered_at)] -= u128::from(latency_ns);
    }

    pub fn take_samples(&mut self) -> Vec<Span> {
        std::mem::take(&mut self.samples).into_spans()
    }

    /// Builds the metrics over all messages, and those by class if there are classes.
    pub fn figures(self) -> Vec<(&'static str, Figure)> {
        let totals = self.total_latency_ns.iter().zip(&self.delivered.count);
        // A slice without deliveries gets a mean of 0.
        let mean_ns = totals.map(|(total_ns, count)| (total_ns / u128::from(*count).max(1)) as u64).collect();
        let mut latency = ByName::from_iter([("mean", mean_ns), ("maximum", self.delivered.longest_ns)]);
        latency.extend(self.percentiles.into_iter().map(PercentileSeries::finish));
        let [refused, lost, in_flight, unsent] = self.undelivered;
        let throughput = ByName::from_iter([
            ("offered", self.offered.clone()),
            ("delivered", self.delivered.count),
            ("refused", refused),
            ("lost", lost),
            ("in flight at the end", in_flight),
            ("unsent", unsent),
        ]);
        let mut figures = vec![
            (THROUGHPUT_OVER_TIME, Figure::new("Messages", "messages", Shape::Rates(throughput))),
            (LATENCY_OVER_TIME, Figure::new("Latency", "nanoseconds", Shape::Longest(latency))),
        ];
        if self.classes.is_empty() {
            return figures;
        }
        let mut counts = ByName::default();
        let mut longest = ByName::default();
        for (class, deliveries) in self.classes {
            counts.insert(class, deliveries.count);
            longest.insert(class, deliveries.longest_ns);
        }
        // The offered messages of all classes, for comparison with the deliveries.
        counts.insert("intended", self.offered);
        figures.push(("traffic", Figure::new("Deliveries of each class", "messages", Shape::Rates(counts))));
        let longest = Figure::new("Longest latency of each class", "nanoseconds", Shape::Longest(longest));
        figures.push(("longest-latency", longest));
        figures
    }
}
