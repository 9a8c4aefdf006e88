//! Which introducer has how many streams, and whether it may have one more.
//!
//! Promise: counted up and down one stream at a time, whatever the number of streams and slots; equal streams give equal
//! charges, in whatever order they came and went.

use super::limits::{CapacityLimit, SlotLimits};
use crate::streams::record::Introducer;

/// Streams by introducer. A stream whose slot does not exist, since the node keeps fewer successors than it did, is
/// charged to no slot and holds a place in the table alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Charges {
    limits: SlotLimits,
    /// Streams of each slot, and behind them those of the others: see [`Self::place`].
    streams: Vec<u32>,
    /// Slots with more streams than their floor, and whoever has no slot if it has any.
    over_floor: u32,
    /// Streams above these floors.
    pooled: u32,
}

impl Charges {
    /// Nothing is charged yet.
    pub fn new(limits: SlotLimits) -> Self {
        Self { limits, streams: vec![0; usize::from(limits.slots) + 4], over_floor: 0, pooled: 0 }
    }

    /// Streams of each slot, in the order of slots.
    pub fn slots(&self) -> &[u32] {
        &self.streams[..usize::from(self.limits.slots)]
    }

    /// Streams of an introducer. Those whose slot does not exist are counted together.
    pub fn of(&self, introducer: Introducer) -> u32 {
        self.streams[self.place(introducer)]
    }

    fn place(&self, introducer: Introducer) -> usize {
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

    /// Whether the introducer's share has room for one more stream; else the limit that it has met.
    ///
    /// # Errors
    /// [`CapacityLimit`], never that of the table.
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
                // Who meets both is told of the full pool.
                Some(_) if self.pooled >= pool => Err(CapacityLimit::Pool { pool }),
                Some(_) => self.within_claim(introducer),
            },
        }
    }

    /// Whether an introducer that has its floor is below its fair claim on the pool.
    pub(in crate::streams) fn within_claim(&self, introducer: Introducer) -> Result<(), CapacityLimit> {
        let (charged, floor) = (self.of(introducer), self.floor_of(introducer).unwrap_or(0));
        let over_floor = self.over_floor + u32::from(charged == floor);
        let claim = self.limits.fair_claim(over_floor);
        if charged - floor < claim { Ok(()) } else { Err(CapacityLimit::Claim { claim, over_floor }) }
    }

    /// Charges a stream.
    pub(in crate::streams) fn add(&mut self, introducer: Introducer) {
        let (place, floor) = (self.place(introducer), self.floor_of(introducer));
        let before = self.streams[place];
        self.streams[place] = before + 1;
        if let Some(floor) = floor.filter(|floor| before >= *floor) {
            self.pooled += 1;
            self.over_floor += u32::from(before == floor);
        }
    }

    /// Takes a stream's charge back.
    pub(in crate::streams) fn remove(&mut self, introducer: Introducer) {
        let (place, floor) = (self.place(introducer), self.floor_of(introducer));
        let before = self.streams[place];
        assert!(before > 0, "a charge that is taken back was made");
        self.streams[place] = before - 1;
        if let Some(floor) = floor.filter(|floor| before > *floor) {
            self.pooled -= 1;
            self.over_floor -= u32::from(before == floor + 1);
        }
    }

    /// The streams that an introducer has without drawing on the pool; `None` for who never draws on it.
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
