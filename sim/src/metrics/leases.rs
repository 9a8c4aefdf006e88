//! The two costs of a lease length: disk writes, and sequence numbers skipped by restarts.

use super::{Gauge, Metrics};
use crate::figures::{ByName, Figure, Shape};
use crate::units::NodeId;
use rustc_hash::FxHashMap;
use std::hash::Hash;
use std::ops::RangeInclusive;

/// The largest gap between consecutive reservations. Each crash skips at most one lease.
pub(crate) const LEASE: Gauge = Gauge::new("lease", "lease skipped", "sequences");

/// Counts reservations. `C` distinguishes the counters of one node.
pub(crate) struct Leases<C> {
    last_reserved: FxHashMap<(NodeId, C), u64>,
    sequences: u64,
    writes: u64,
    skipped: u64,
}

impl<C: Hash + Eq> Leases<C> {
    pub fn new() -> Self {
        Self { last_reserved: FxHashMap::default(), sequences: 0, writes: 0, skipped: 0 }
    }

    /// Records a reservation, and returns whether it is the counter's first.
    pub fn reserve(
        &mut self,
        (node, counter): (NodeId, C),
        range: RangeInclusive<u64>,
        is_written: bool,
        metrics: &mut Metrics,
    ) -> bool {
        let (first, last) = range.into_inner();
        self.sequences += last - first + 1;
        self.writes += u64::from(is_written);
        let Some(previous) = self.last_reserved.insert((node, counter), last) else { return true };
        let skipped = first.saturating_sub(previous).saturating_sub(1);
        if skipped > 0 {
            self.skipped = self.skipped.saturating_add(skipped);
            metrics.sample(LEASE, skipped);
        }
        false
    }

    pub fn finish(&self, figures: &mut ByName<Figure>) {
        let counts = [("sequences", self.sequences), ("writes", self.writes), ("skipped", self.skipped)];
        figures.insert("leases", Figure::new("Sequence leases", "count", Shape::Counts(counts.into())));
    }
}
