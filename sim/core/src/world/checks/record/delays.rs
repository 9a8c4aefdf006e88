//! Records until when faults have delayed a node's work.
//!
//! Invariants read these times through `View::delayed_until`, so that they do not blame a protection for a
//! delay that a fault caused.

use crate::units::SimTime;

/// The delays of one node, from crashes and from faults of its disk or processor.
#[derive(Debug, Default)]
pub(in crate::world) struct NodeDelays {
    /// The latest known end of a delay.
    until: Option<SimTime>,
    /// Disk operations in flight that a fault has struck. Their end is not known yet.
    faulty_operations: u32,
}

impl NodeDelays {
    /// Records a delay that ends at `until`.
    pub fn extend(&mut self, until: SimTime) {
        self.until = self.until.max(Some(until));
    }

    /// Records the submission of a disk operation that a fault has struck.
    pub const fn start_operation(&mut self) {
        self.faulty_operations += 1;
    }

    /// Records the completion of such an operation.
    pub fn end_operation(&mut self, now: SimTime) {
        self.faulty_operations -= 1;
        self.extend(now);
    }

    /// Records a crash. It discards all work in progress, so every delay ends now.
    pub fn crash(&mut self, now: SimTime) {
        *self = Self { until: Some(now), faulty_operations: 0 };
    }

    /// When the last delay ends, or `None` if there was none. Infinite while a faulty operation is in flight.
    pub const fn until(&self) -> Option<SimTime> {
        if self.faulty_operations > 0 { Some(SimTime(u64::MAX)) } else { self.until }
    }
}
