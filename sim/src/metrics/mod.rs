//! Metrics common to all protections: throughput, latency over time, backlog, refusals, gauges, store footprint and changed limits.
//!
//! A protection's [`Instrument`] translates its events into calls on [`Metrics`]. The results are added to
//! [`Outcome::figures`]. Measuring records no events, so it does not affect fingerprints.
//!
//! The measurement window is the time after the warm-up of steady traffic. Without steady traffic, it lasts
//! from the first message to the last. A time series has one value for each slice, a fixed interval of
//! simulated time.

mod capacity;
mod gauge;
#[cfg(any(feature = "streams", feature = "guard"))]
pub(crate) mod leases;
mod messages;
mod series;
pub(crate) mod slices;
#[cfg(any(feature = "streams", feature = "receipts"))]
pub(crate) mod token_bucket;

pub use crate::ledger::totals::{BYTES, DISK_OPERATIONS};
pub(crate) use capacity::CapacityMeter;
#[doc(hidden)]
pub use capacity::{BACKLOG_TROUGHS, MET_TRAFFIC, QUARTERS};
pub use capacity::{RECOVERY, UTILISATION};
pub use gauge::Gauge;
pub(crate) use messages::Settled;
pub use slices::MAX_SLICES;

use crate::figures::{ByName, Cell, Figure, LimitUse, Shape};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::outcome::Outcome;
use crate::plan::{Key, Plan};
use crate::units::{MessageId, NodeId, SimTime};
use gauge::Readings;
use messages::Messages;
use slices::Slices;
use std::ops::Range;

/// Counts for the measurement window. `offered` messages were due in it; of those, `delivered` arrived at any time and
/// `refused` were refused and never arrived. `completed` counts deliveries inside the window, and `window-us` is its length.
pub const THROUGHPUT: &str = "throughput";
/// Counts of the messages in flight `at-start` and `at-end` of the window.
pub const BACKLOG: &str = "backlog";
/// A table with one cell: the maximum number of messages in flight.
pub const PEAK_BACKLOG: &str = "peak-backlog";
/// Counts of the window's refused messages, by the last reason given.
pub const REFUSED_MESSAGES: &str = "refused-messages";
/// Latency of the window's delivered messages. Only runs with `[traffic]` have it.
pub const STEADY_LATENCY: &str = "steady-latency";
/// Time series of the messages `offered` and first `delivered`. Those that never arrived are counted at the time of their
/// offer, as `refused`, `lost` or `in flight at the end`.
pub const THROUGHPUT_OVER_TIME: &str = "throughput-over-time";
/// Time series of the `mean` and `maximum` latency, at the time of delivery.
pub const LATENCY_OVER_TIME: &str = "latency-over-time";
/// For each gauge that is [sampled](Metrics::sample), by its id, the highest sample in each slice in the gauge's unit.
pub const GAUGE_SAMPLES: &str = "gauge-samples";
/// A table with one row: the size of the fullest store at the end of the run.
pub const FOOTPRINT: &str = "footprint";
/// The unit of a metric that reports a limit that differs from production. The metric's id is the scenario
/// key. It has one row for each value, whose cell holds that value and the production value.
pub const SETTING: &str = "setting";

/// Reads a protection's events and reports what they mean for the common metrics.
pub trait Instrument: Send {
    /// Called before the first event, to declare gauges and limits.
    fn begin(&mut self, _metrics: &mut Metrics) {}

    /// Called for every event. Messages that are offered, not sent or lost on a link are already accounted for.
    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics);

    /// Adds the instrument's own metrics at the end of the run.
    fn finish(&mut self, _figures: &mut ByName<Figure>) {}
}

/// Collects the metrics of one run.
pub struct Metrics {
    now: SimTime,
    slices: Slices,
    messages: Messages,
    gauges: ByName<Readings>,
    /// A [`SETTING`] metric for each limit that differs from production.
    settings: ByName<Figure>,
    /// Set if the instrument has requested the [`FOOTPRINT`].
    memory_per_record: Option<u64>,
}

impl Metrics {
    /// The time of the current event.
    pub const fn now(&self) -> SimTime {
        self.now
    }

    /// Records a delivery. Returns the latency in nanoseconds if it is the message's first.
    pub fn delivered(&mut self, message: MessageId) -> Option<u64> {
        self.messages.deliver(self.now, message, None)
    }

    /// Declares a class of messages, a kind of traffic with its own time series. Time series list the classes
    /// in this order.
    pub fn declare_class(&mut self, class: &'static str) {
        self.messages.series.declare_class(class);
    }

    /// Like [`delivered`](Self::delivered), and also counts the message in the time series of its class.
    pub fn delivered_in_class(&mut self, message: MessageId, class: &'static str) -> Option<u64> {
        self.messages.deliver(self.now, message, Some(class))
    }

    /// Records a refusal, with a reason in kebab case. A later delivery overrides it.
    pub fn refused(&mut self, message: MessageId, reason: &'static str) {
        self.messages.fail(self.now, message, Some(reason));
    }

    /// Records that a message was lost without being refused. A later delivery overrides it.
    pub fn lost(&mut self, message: MessageId) {
        self.messages.fail(self.now, message, None);
    }

    /// Declares a gauge and the limit that applies to each node.
    pub fn declare(&mut self, gauge: Gauge, limit: u64) {
        self.gauges.insert(gauge.id, Readings::new(gauge, limit, self.slices));
    }

    /// Sets a node's reading of a gauge, if that was declared. A crash resets it to zero.
    pub fn set(&mut self, gauge: Gauge, node: NodeId, value: u64) {
        self.update(gauge, node, |_| value);
    }

    /// Like [`set`](Self::set), but computes the reading from the previous one.
    pub fn update(&mut self, gauge: Gauge, node: NodeId, change: impl FnOnce(u64) -> u64) {
        if let Some(readings) = self.gauges.get_mut(gauge.id) {
            readings.update(self.now, node, change);
        }
    }

    /// Records a gauge's value at this instant only, for a quantity whose decreases are not observed. Charts show samples as
    /// dots. Do not mix this with [`set`](Self::set) on one gauge.
    pub fn sample(&mut self, gauge: Gauge, value: u64) {
        if let Some(readings) = self.gauges.get_mut(gauge.id) {
            readings.sample(self.now, value);
        }
    }

    /// Declares the value of a limit whose default is the production value. Reports name it if the two differ.
    pub fn limit(&mut self, key: &Key, value: u64) {
        self.limit_against(key, value, key.default.unsigned_abs());
    }

    /// Like [`limit`](Self::limit), for a key whose default is not the production value.
    pub fn limit_against(&mut self, key: &Key, value: u64, production: u64) {
        if value != production {
            let rows = [(value, vec![Cell::Limit(LimitUse { most: value, limit: production })])].into();
            let table = Shape::Table { columns: &["production"], rows };
            self.settings.insert(key.path, Figure::new(key.path, SETTING, table));
        }
    }

    /// Requests the [`FOOTPRINT`] of the record store, given an upper bound on the bytes of memory per record.
    pub fn measure_store(&mut self, memory_per_record: u64) {
        self.memory_per_record = Some(memory_per_record);
    }
}

/// Feeds the events of a run to an instrument.
pub(crate) struct Meter {
    instrument: Box<dyn Instrument>,
    metrics: Metrics,
}

impl Meter {
    /// `window` is the measurement window, if the plan has steady traffic.
    pub fn new(mut instrument: Box<dyn Instrument>, plan: &Plan, window: Option<Range<SimTime>>) -> Self {
        let slices = Slices::for_plan(plan);
        let mut metrics = Metrics {
            now: SimTime(0),
            slices,
            messages: Messages::new(window, slices),
            gauges: ByName::default(),
            settings: ByName::default(),
            memory_per_record: None,
        };
        instrument.begin(&mut metrics);
        Self { instrument, metrics }
    }

    /// Reads one event, and returns the messages that are no longer in flight because of it.
    pub fn event(&mut self, now: SimTime, event: &Event<'_>) -> impl Iterator<Item = Settled> {
        let metrics = &mut self.metrics;
        metrics.now = now;
        match *event {
            // `Intended` means that the workload offers a message.
            Event::Intended { message, .. } => metrics.messages.offer(now, message),
            Event::FrameSent { message: Some(message), .. } => metrics.messages.send(now, message),
            Event::NotSent { message, cause, .. }
            | Event::FrameLost { message: Some(message), cause, .. } => {
                // A full lane is a capacity limit, so it counts as a refusal.
                if cause == LossCause::LANE_FULL {
                    metrics.refused(message, cause.id());
                } else {
                    metrics.lost(message);
                }
            }
            Event::Died { node, .. } => {
                // A crash resets the node's reading of every gauge.
                for readings in metrics.gauges.values_mut() {
                    readings.update(now, node, |_| 0);
                }
            }
            _ => {}
        }
        self.instrument.event(event, metrics);
        std::iter::from_fn(|| metrics.messages.settled.pop())
    }

    /// The number of offered messages that are not yet delivered, refused or lost.
    pub const fn backlog(&self) -> u64 {
        self.metrics.messages.backlog
    }

    /// Records a gauge's value at this instant only.
    pub fn sample(&mut self, now: SimTime, gauge: Gauge, value: u64) {
        self.metrics.now = now;
        self.metrics.sample(gauge, value);
    }

    /// Adds the metrics to an outcome. `footprint` measures the stores, given the bytes of memory per record.
    pub fn finish(mut self, outcome: &mut Outcome, footprint: impl FnOnce(u64) -> Figure) {
        let Metrics { slices, messages, gauges, settings, memory_per_record, .. } = self.metrics;
        // `outcome.covered` is the simulated time at which the run ended.
        let mut common = ByName::from_iter(messages.figures(outcome.covered));
        // Do not overwrite a third-party protection's metric with the same id.
        common.retain(|id, _| !outcome.figures.contains_key(id));
        gauge::add_figures(gauges, &mut common);
        // A width of 0 means that the protection has not chosen one for time series of its own.
        if outcome.slice_ns == 0 {
            outcome.slice_ns = slices.width_ns();
        } else if outcome.slice_ns != slices.width_ns() {
            remove_time_series(&mut common);
        }
        let figures = &mut outcome.figures;
        figures.extend(common);
        if let Some(memory_per_record) = memory_per_record {
            figures.insert(FOOTPRINT, footprint(memory_per_record));
        }
        self.instrument.finish(figures);
        figures.extend(settings);
    }
}

/// Removes the common time series. An outcome has one slice width, so they cannot be kept if a protection
/// sets another.
fn remove_time_series(figures: &mut ByName<Figure>) {
    // `Rates` and `Longest` are the shapes of time series. A gauge keeps its peak and loses its series.
    figures.retain(|_, figure| !matches!(figure.shape, Shape::Rates(_) | Shape::Longest(_)));
    for figure in figures.values_mut() {
        if let Shape::Limit { over_time, .. } = &mut figure.shape {
            over_time.clear();
        }
    }
}

/// A table with one row, whose cells keep their maximum when seeds are combined.
pub(crate) fn row_of_maxima(columns: &'static [&'static str], values: &[u64]) -> Shape {
    // When seeds are combined, the `Limit` cell with the highest use is kept if the limits are equal. Giving
    // every cell a limit of 0 therefore keeps the maximum.
    let cells = values.iter().map(|value| Cell::Limit(LimitUse { most: *value, limit: 0 }));
    Shape::Table { columns, rows: [(0, cells.collect())].into() }
}

impl Event<'_> {
    /// The node and the report, if this event is an engine's report of type `T`.
    pub fn reported<T: std::any::Any>(&self) -> Option<(NodeId, &T)> {
        let Self::Engine { node, event, .. } = self else { return None };
        let event: &dyn std::any::Any = *event;
        Some((*node, event.downcast_ref()?))
    }
}
