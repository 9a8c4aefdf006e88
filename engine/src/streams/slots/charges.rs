//! Counts the streams of each introducer, and checks whether it may have another.
//!
//! Each update takes constant time. The counts depend only on the current set of streams, not on the order of
//! updates.
//!
//! A slot may always have its floor of streams. Streams above the floors come from the pool, of which each
//! slot may use its *fair claim*: the pool divided by the number of slots above their floor.
//!
//! Some senders have no slot, such as a peer that hands over mail. Together they count as one slot with a
//! floor of zero. The inbox and the node itself have fixed shares instead of a floor and a claim.

use super::limits::{CapacityLimit, SlotLimits};
use crate::streams::record::Introducer;

/// The number of counts that follow those of the slots in `Charges::streams`: one for all slots that do not
/// exist, and one each for `Inbox`, `Own` and `Slotless`.
const OTHER_COUNTS: usize = 4;

/// Stream counts by introducer. A restored stream's slot may no longer exist if the node now has fewer
/// slots. Such a stream is charged to no slot, and counts only against the table's capacity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Charges {
    limits: SlotLimits,
    /// The count of each slot, followed by those of the other introducers; see [`Self::index_of`].
    streams: Vec<u32>,
    /// The number of slots above their floor. Slotless senders count as one if they have any streams.
    over_floor: u32,
    /// The number of streams above their floors, which is the use of the pool.
    pooled: u32,
}

impl Charges {
    /// Creates charges with all counts at zero.
    pub fn new(limits: SlotLimits) -> Self {
        Self { limits, streams: vec![0; usize::from(limits.slots) + OTHER_COUNTS], over_floor: 0, pooled: 0 }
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
        let slot_count = usize::from(self.limits.slots);
        match introducer {
            // All slots that do not exist share the index after the last slot.
            Introducer::Slot(slot) => slot_count.min(slot.get().into()),
            Introducer::Inbox => slot_count + 1,
            Introducer::Own => slot_count + 2,
            Introducer::Slotless => slot_count + 3,
        }
    }

    /// Streams whose slot does not exist.
    #[cfg(test)]
    pub(in crate::streams) fn streams_without_slot(&self) -> u32 {
        self.streams[self.slots().len()]
    }

    /// The streams of all introducers.
    pub(in crate::streams) fn total(&self) -> u32 {
        self.streams.iter().sum()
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
                // The slot does not exist.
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
        let charged = self.of(introducer);
        let floor = self.floor_of(introducer).unwrap_or(0);
        // An introducer that is exactly at its floor is not counted yet, but would be with the new stream.
        let over_floor = self.over_floor + u32::from(charged == floor);
        let claim = self.limits.fair_claim(over_floor);
        if charged - floor < claim { Ok(()) } else { Err(CapacityLimit::Claim { claim, over_floor }) }
    }

    /// Charges a stream.
    pub(in crate::streams) fn add(&mut self, introducer: Introducer) {
        let index = self.index_of(introducer);
        let floor = self.floor_of(introducer);
        let before = self.streams[index];
        self.streams[index] = before + 1;
        if let Some(floor) = floor
            && before >= floor
        {
            self.pooled += 1;
            // Its first stream in the pool takes the introducer above its floor.
            self.over_floor += u32::from(before == floor);
        }
    }

    /// Removes a stream's charge.
    pub(in crate::streams) fn remove(&mut self, introducer: Introducer) {
        self.remove_many(introducer, 1);
    }

    pub(in crate::streams) fn remove_many(&mut self, introducer: Introducer, streams: u32) {
        let index = self.index_of(introducer);
        let floor = self.floor_of(introducer);
        let before = self.streams[index];
        let after = before.checked_sub(streams).expect("only an existing charge can be removed");
        self.streams[index] = after;
        if let Some(floor) = floor
            && before > floor
        {
            self.pooled -= before - after.max(floor);
            // Without its last stream in the pool, the introducer is no longer above its floor.
            self.over_floor -= u32::from(after <= floor);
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
