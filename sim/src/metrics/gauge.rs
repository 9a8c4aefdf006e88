//! The use of a per-node limit over time.

use crate::figures::{Figure, LimitUse, Shape};
use crate::units::{NodeId, SimTime};
use std::collections::BTreeMap;

/// The number of time slices that a planned run is divided into.
const SLICES: u64 = 240;

/// Names a quantity that each node has a limit for. Reports show the highest reading of any node.
#[derive(Clone, Copy, Debug)]
pub struct Gauge {
    pub(super) id: &'static str,
    title: &'static str,
    unit: &'static str,
}

impl Gauge {
    /// A gauge with a figure id in kebab case, a title, and the plural of what it counts.
    pub const fn new(id: &'static str, title: &'static str, unit: &'static str) -> Self {
        Self { id, title, unit }
    }
}

pub(super) fn slice_ns(end: SimTime) -> u64 {
    end.0.div_ceil(SLICES).max(1_000)
}

/// The readings of one gauge.
pub(super) struct Readings {
    gauge: Gauge,
    limit: u64,
    end: SimTime,
    current: BTreeMap<NodeId, u64>,
    peaks: Vec<u64>,
}

impl Readings {
    pub fn new(gauge: Gauge, limit: u64, end: SimTime) -> Self {
        Self { gauge, limit, end, current: BTreeMap::new(), peaks: Vec::new() }
    }

    pub fn update(&mut self, now: SimTime, node: NodeId, change: impl FnOnce(u64) -> u64) {
        let slice = self.extend_to(now);
        let value = self.current.entry(node).or_default();
        *value = change(*value);
        self.peaks[slice] = self.peaks[slice].max(*value);
    }

    /// Carries the current readings forward, and returns the slice of `now`. The last slice includes any overtime.
    fn extend_to(&mut self, now: SimTime) -> usize {
        let slice = (now.0.min(self.end.0.saturating_sub(1)) / slice_ns(self.end)) as usize;
        if slice >= self.peaks.len() {
            self.peaks.resize(slice + 1, self.current.values().copied().max().unwrap_or(0));
        }
        slice
    }

    pub fn figure(mut self, now: SimTime) -> Figure {
        self.extend_to(now);
        let used = LimitUse { most: self.peaks.iter().copied().max().unwrap_or(0), limit: self.limit };
        Figure::new(self.gauge.title, self.gauge.unit, Shape::Limit { used, over_time: self.peaks })
    }
}
