//! Tracks which slots have a connection, and checks that a new connection gets the least used free slot.
//!
//! Streams stay charged to a slot after its connection closes. A choice is certainly wrong if the lower bound
//! on the chosen slot's streams exceeds the upper bound of another free slot. Streams that were spent at
//! the time of the choice do not count, whether or not they have been retired.

use super::ReferenceSlots;
use crate::model::prelude::*;

/// A connection has taken or freed a slot.
pub(super) enum ConnectionChange {
    /// With the node's clock at that time.
    Opened(SlotIndex, WallMs),
    Closed(SlotIndex),
}

impl ReferenceSlots {
    /// Applies the queued connection changes. Returns the first wrong choice of a slot, if any.
    pub(super) fn apply_connection_changes(&mut self, limits: &SlotLimits) -> Option<SlotFinding> {
        let mut finding = None;
        for change in std::mem::take(&mut self.connection_changes) {
            match change {
                ConnectionChange::Opened(slot, wall) => {
                    finding = finding.or_else(|| self.find_less_used_slot(slot, wall, limits));
                    self.occupied_slots.insert(slot);
                    self.started_by_connection.insert(Introducer::Slot(slot), 0);
                }
                ConnectionChange::Closed(slot) => _ = self.occupied_slots.remove(&slot),
            }
        }
        finding
    }

    /// Looks for a free slot that certainly has fewer streams than `slot`, which is about to be taken.
    fn find_less_used_slot(
        &mut self,
        slot: SlotIndex,
        wall: WallMs,
        limits: &SlotLimits,
    ) -> Option<SlotFinding> {
        self.drop_spent_from_certain();
        // Slots are compared only by how much of their floor is used.
        let floor = u64::from(limits.floor);
        let charged = self.certain_unspent_count(Introducer::Slot(slot), wall).min(floor);
        if charged == 0 {
            return None;
        }
        let capped_slot_bound = |(introducer, most): (Introducer, u64)| match introducer {
            Introducer::Slot(slot) => Some((slot, (most - self.spent_count(introducer, wall)).min(floor))),
            Introducer::Inbox | Introducer::Own | Introducer::Slotless => None,
        };
        let mut free: SortedMap<SlotIndex, u64> = self.upper_bounds().filter_map(capped_slot_bound).collect();
        free.retain(|other, _| !self.occupied_slots.contains(other));
        // A slot that is neither in `free` nor occupied has never been used, and so is empty.
        if free.len() + self.occupied_slots.len() < usize::from(limits.slots) {
            return Some(SlotFinding::OnDirtySlot { slot, charged, cleaner: (None, 0) });
        }
        let (other, most) = free.into_iter().find(|(other, most)| *other != slot && *most < charged)?;
        Some(SlotFinding::OnDirtySlot { slot, charged, cleaner: (Some(other), most) })
    }
}
