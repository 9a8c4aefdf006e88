//! Gauges, which track the use of a per-node limit over time, such as the entries in a table.
//!
//! Time is divided into [`Slices`], and a gauge keeps the highest reading of any node in each slice. A
//! reading is either a level, which lasts until the node's next reading, or a sample, which applies to one
//! instant.

use super::slices::Slices;
use super::{GAUGE_SAMPLES, MAX_SLICES};
use crate::figures::{ByName, Figure, LimitUse, Shape};
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};

/// The ids of the gauges that fill up in healthy runs, and refuse nothing when they do.
pub const FULL_BY_DESIGN: [&str; 3] = ["seen-table", "busiest-store", "lease"];

/// Names a quantity that each node has a limit for. Reports show the highest reading of any node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gauge {
    pub(super) id: &'static str,
    title: &'static str,
    pub(super) unit: &'static str,
}

impl Gauge {
    /// Creates a gauge from a metric id in kebab case, a title, and the plural of what it counts.
    pub const fn new(id: &'static str, title: &'static str, unit: &'static str) -> Self {
        Self { id, title, unit }
    }

    /// The id of its metric.
    pub const fn id(self) -> &'static str {
        self.id
    }

    /// Its peak and its limit, if `figures` has them.
    #[doc(hidden)]
    pub fn use_in(self, figures: &ByName<Figure>) -> Option<LimitUse> {
        let Shape::Limit { used, .. } = figures.get(self.id)?.shape else { return None };
        Some(used)
    }

    /// Its metric, with the id.
    #[doc(hidden)]
    pub fn figure(self, used: LimitUse, over_time: Vec<u64>) -> (&'static str, Figure) {
        (self.id, Figure::new(self.title, self.unit, Shape::Limit { used, over_time }))
    }
}

pub(super) struct GaugeLog {
    gauge: Gauge,
    limit: u64,
    slices: Slices,
    /// The current level of each node.
    current: SortedMap<NodeId, u64>,
    /// The highest reading in each slice.
    peaks: Vec<u64>,
    /// Whether the value is known only at the instants at which it was read.
    is_sampled: bool,
}

impl GaugeLog {
    pub fn new(gauge: Gauge, limit: u64, slices: Slices) -> Self {
        Self { gauge, limit, slices, current: SortedMap::new(), peaks: Vec::new(), is_sampled: false }
    }

    /// Replaces a node's level with the result of `change`, which receives the previous level. Returns the new one.
    pub fn update(&mut self, now: SimTime, node: NodeId, change: impl FnOnce(u64) -> u64) -> u64 {
        self.extend_to(self.slices.index(now));
        let value = self.current.entry(node).or_default();
        *value = change(*value);
        // Raise the peak of the current slice to this value, if it is lower.
        self.slices.raise(&mut self.peaks, now, *value);
        *value
    }

    /// Records a reading that applies only to this instant.
    pub fn sample(&mut self, now: SimTime, value: u64) {
        self.is_sampled = true;
        self.slices.raise(&mut self.peaks, now, value);
    }

    /// Adds the missing slices up to and including `slice_index`, each with the highest current level.
    fn extend_to(&mut self, slice_index: usize) {
        if slice_index >= self.peaks.len() {
            let highest_level = self.current.values().copied().max().unwrap_or(0);
            self.peaks.resize(slice_index + 1, highest_level);
        }
    }
}

/// Adds a metric for each gauge, and one with the time series of the sampled gauges.
pub(super) fn add_figures(gauges: ByName<GaugeLog>, figures: &mut ByName<Figure>) {
    let mut samples = ByName::default();
    for (id, mut readings) in gauges {
        // The last slice holds a peak, which can exceed the final level. Add a slice to show that level.
        let next_slice = readings.peaks.len().min(MAX_SLICES - 1);
        readings.extend_to(next_slice);
        let GaugeLog { gauge, limit, peaks: mut over_time, is_sampled, .. } = readings;
        let used = LimitUse { most: over_time.iter().copied().max().unwrap_or(0), limit };
        if is_sampled {
            // Charts draw samples as dots rather than as a level, so the series moves to a separate metric.
            samples.insert(id, std::mem::take(&mut over_time));
        }
        figures.extend([gauge.figure(used, over_time)]);
    }
    if !samples.is_empty() {
        figures.insert(GAUGE_SAMPLES, Figure::new("Gauge samples", "", Shape::Longest(samples)));
    }
}
