//! Measures the two costs of a lease length: disk writes, and sequence numbers skipped by restarts.
//!
//! A restart skips the rest of a lease, so longer leases need fewer writes, but leave larger gaps.

use super::{Gauge, Metrics};
use crate::figures::{ByName, Figure, Shape};
use crate::units::NodeId;
use rustc_hash::FxHashMap;
use std::hash::Hash;
use std::ops::RangeInclusive;

/// The largest gap between consecutive reservations. Each crash skips at most one lease.
pub const LEASE: Gauge = Gauge::new("lease", "lease skipped", "sequences");

/// Counts reservations. `C` identifies one of the sequence counters of a node, such as a stream.
pub struct Leases<C> {
    /// The last sequence number that each counter reserved.
    last_reserved: FxHashMap<(NodeId, C), u64>,
    /// How many sequence numbers were reserved.
    sequences: u64,
    /// The number of reservations that wrote to the disk.
    writes: u64,
    /// The total size of the gaps between reservations.
    skipped: u64,
}

impl<C> Default for Leases<C> {
    fn default() -> Self {
        Self { last_reserved: FxHashMap::default(), sequences: 0, writes: 0, skipped: 0 }
    }
}

impl<C: Hash + Eq> Leases<C> {
    /// Records a reservation, and returns whether it is the counter's first. `writes_lease` is true if the
    /// reservation wrote a new lease to the disk.
    pub fn reserve(
        &mut self,
        (node, counter): (NodeId, C),
        range: RangeInclusive<u64>,
        writes_lease: bool,
        metrics: &mut Metrics,
    ) -> bool {
        let (first, last) = range.into_inner();
        self.sequences += last - first + 1;
        self.writes += u64::from(writes_lease);
        let previous_last = self.last_reserved.insert((node, counter), last);
        if let Some(previous_last) = previous_last {
            let skipped = first.saturating_sub(previous_last).saturating_sub(1);
            if skipped > 0 {
                self.skipped = self.skipped.saturating_add(skipped);
                metrics.sample_on(LEASE, Some(node), skipped);
            }
        }
        previous_last.is_none()
    }

    /// Adds the `leases` metric.
    pub fn finish(&self, figures: &mut ByName<Figure>) {
        let counts = [("sequences", self.sequences), ("writes", self.writes), ("skipped", self.skipped)];
        figures.insert("leases", Figure::new("Sequence leases", "count", Shape::Counts(counts.into())));
    }
}
