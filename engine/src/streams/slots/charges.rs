//! Counts the streams of each introducer, and checks whether it may have another.
//!
//! Each update takes constant time. The counts depend only on the current set of streams, not on the order of
//! updates.

use super::limits::{CapacityLimit, SlotLimits};
use crate::streams::record::Introducer;

/// Stream counts by introducer. A restored stream's slot may no longer exist if the node now has fewer
/// successors. Such a stream is charged to no slot, and counts only against the table's capacity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Charges {
    limits: SlotLimits,
    /// The count of each slot, followed by those of the other introducers; see [`Self::place`].
    streams: Vec<u32>,
    /// The number of slots above their floor. Slotless senders count as one if they have any streams.
    over_floor: u32,
    /// Streams above these floors.
    pooled: u32,
}

impl Charges {
    /// Creates charges with all counts at zero.
    pub fn new(limits: SlotLimits) -> Self {
        Self { limits, streams: vec![0; usize::from(limits.slots) + 4], over_floor: 0, pooled: 0 }
    }

    /// Streams of each slot, in the order of slots.
    pub fn slots(&self) -> &[u32] {
        &self.streams[..usize::from(self.limits.slots)]
    }

    /// Streams of an introducer. Those whose slot does not exist are counted together.
    pub fn of(&self, introducer: Introducer) -> u32 {
        self.streams[self.index_of(introducer)]
    }

    /// The introducer's index in `streams`.
    fn index_of(&self, introducer: Introducer) -> usize {
        let no_slot = usize::from(self.limits.slots);
        match introducer {
            Introducer::Slot(slot) => no_slot.min(slot.get().into()),
            Introducer::Inbox => no_slot + 1,
            Introducer::Own => no_slot + 2,
            Introducer::Slotless => no_slot + 3,
        }
    }

    /// Streams whose slot does not exist.
    #[cfg(test)]
    pub(in crate::streams) fn no_slot(&self) -> u32 {
        self.streams[self.slots().len()]
    }

    /// Streams above their slots' floors.
    pub const fn pooled(&self) -> u32 {
        self.pooled
    }

    /// Slots with more streams than their floor.
    #[cfg(test)]
    pub(in crate::streams) const fn over_floor(&self) -> u32 {
        self.over_floor
    }

    /// Checks whether the introducer's share has room for one more stream.
    ///
    /// # Errors
    /// The [`CapacityLimit`] that was reached. It is never the table's limit.
    pub fn room_for(&self, introducer: Introducer) -> Result<(), CapacityLimit> {
        let SlotLimits { inbox, self_share, pool, .. } = self.limits;
        let charged = self.of(introducer);
        match introducer {
            Introducer::Inbox if charged >= inbox => Err(CapacityLimit::Inbox { share: inbox }),
            Introducer::Own if charged >= self_share => Err(CapacityLimit::SelfShare { share: self_share }),
            Introducer::Inbox | Introducer::Own => Ok(()),
            Introducer::Slot(_) | Introducer::Slotless => match self.floor_of(introducer) {
                None => Err(CapacityLimit::Floor { floor: 0 }),
                Some(floor) if charged < floor => Ok(()),
                Some(floor) if pool == 0 => Err(CapacityLimit::Floor { floor }),
                // If both the pool and the fair claim are exhausted, report the pool.
                Some(_) if self.pooled >= pool => Err(CapacityLimit::Pool { pool }),
                Some(_) => self.within_claim(introducer),
            },
        }
    }

    /// Checks that an introducer that has filled its floor is below its fair claim on the pool.
    pub(in crate::streams) fn within_claim(&self, introducer: Introducer) -> Result<(), CapacityLimit> {
        let (charged, floor) = (self.of(introducer), self.floor_of(introducer).unwrap_or(0));
        let over_floor = self.over_floor + u32::from(charged == floor);
        let claim = self.limits.fair_claim(over_floor);
        if charged - floor < claim { Ok(()) } else { Err(CapacityLimit::Claim { claim, over_floor }) }
    }

    /// Charges a stream.
    pub(in crate::streams) fn add(&mut self, introducer: Introducer) {
        let (index, floor) = (self.index_of(introducer), self.floor_of(introducer));
        let before = self.streams[index];
        self.streams[index] = before + 1;
        if let Some(floor) = floor.filter(|floor| before >= *floor) {
            self.pooled += 1;
            self.over_floor += u32::from(before == floor);
        }
    }

    /// Removes a stream's charge.
    pub(in crate::streams) fn remove(&mut self, introducer: Introducer) {
        let (index, floor) = (self.index_of(introducer), self.floor_of(introducer));
        let before = self.streams[index];
        assert!(before > 0, "only an existing charge can be removed");
        self.streams[index] = before - 1;
        if let Some(floor) = floor.filter(|floor| before > *floor) {
            self.pooled -= 1;
            self.over_floor -= u32::from(before == floor + 1);
        }
    }

    /// The number of streams that an introducer may have without using the pool; `None` if it never uses the
    /// pool.
    fn floor_of(&self, introducer: Introducer) -> Option<u32> {
        match introducer {
            Introducer::Slot(slot) => (slot.get() < self.limits.slots).then_some(self.limits.floor),
            Introducer::Slotless => Some(0),
            Introducer::Inbox | Introducer::Own => None,
        }
    }
}

#[cfg(test)]
#[path = "charges_tests.rs"]
mod tests;
