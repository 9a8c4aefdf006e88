//! Assigns slots to connections.
//!
//! Streams stay charged to a slot after its connection closes, and across restarts. A new connection
//! therefore takes the free slot that uses least of its floor, with ties going to the lowest index. It holds
//! the slot through a [`SlotLease`], which is unrelated to a sender's lease of sequences. After a restart,
//! all slots are free.

use super::limits::SlotIndex;
use crate::identity::Did;
use crate::locked;
use crate::streams::link_local::Link;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

/// No slot is free: the connection is not admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("all {slots} connection slots are taken: no further connection is admitted")]
pub struct NoFreeSlot {
    /// How many there are.
    pub slots: u16,
}

/// Which slots have a connection now. Clones share the state.
#[derive(Clone, Debug)]
pub struct Occupancy(Arc<Mutex<Occupants>>);

#[derive(Debug)]
struct Occupants {
    /// Indexed by slot.
    is_taken: Vec<bool>,
    /// The peer and the slot of each connection. A peer can have several.
    peers: BTreeSet<(Did, u16)>,
}

impl Occupancy {
    pub fn new(slots: u16) -> Self {
        Self(Arc::new(Mutex::new(Occupants {
            is_taken: vec![false; usize::from(slots)],
            peers: BTreeSet::new(),
        })))
    }

    pub fn is_connected(&self, peer: &Did) -> bool {
        locked(&self.0).peers.range((*peer, 0)..=(*peer, u16::MAX)).next().is_some()
    }

    pub fn connections(&self) -> Vec<(Did, SlotIndex)> {
        locked(&self.0).peers.iter().map(|(peer, slot)| (*peer, SlotIndex::new(*slot))).collect()
    }

    /// Takes the least used free slot. `floor_use` returns how much of its floor each slot uses.
    pub fn take(&self, peer: Did, floor_use: impl FnOnce() -> Vec<u32>) -> Result<SlotLease, NoFreeSlot> {
        let Occupants { is_taken: taken, peers } = &mut *locked(&self.0);
        let slots = u16::try_from(taken.len()).expect("slots are numbered in 16 bits");
        let floor_use = floor_use();
        let free = (0..slots).zip(floor_use.iter().copied()).filter(|(slot, _)| !taken[usize::from(*slot)]);
        let slot = least_used(free).ok_or(NoFreeSlot { slots })?;
        taken[usize::from(slot)] = true;
        peers.insert((peer, slot));
        let link = Arc::new(Link::authenticated(peer));
        Ok(SlotLease { slot: SlotIndex::new(slot), link, occupancy: self.clone() })
    }
}

/// The first slot with the least use, from pairs of a slot and its use.
fn least_used(free: impl Iterator<Item = (u16, u32)> + Clone) -> Option<u16> {
    // Most slots are unused, so this usually avoids a search of all slots.
    let unused = free.clone().find(|(_, used)| *used == 0);
    unused.or_else(|| free.min_by_key(|(_, used)| *used)).map(|(slot, _)| slot)
}

/// A connection's hold on its slot. Dropping it frees the slot, but the slot's streams stay charged until
/// they are spent.
#[must_use = "dropping a lease retires its connection"]
#[derive(Debug)]
pub struct SlotLease {
    slot: SlotIndex,
    link: Arc<Link>,
    occupancy: Occupancy,
}

impl SlotLease {
    /// The slot, for [`crate::streams::record::Introducer::Slot`]. Transactions from this connection are
    /// charged to it even if they are admitted after the connection has closed.
    pub const fn slot(&self) -> SlotIndex {
        self.slot
    }

    /// The authenticated peer.
    #[cfg(test)]
    pub fn peer(&self) -> Did {
        self.link.peer()
    }

    /// The connection's link. Do not keep it longer than the lease, because it holds the in-memory window for
    /// link-local traffic, which must end with the connection.
    pub const fn link(&self) -> &Arc<Link> {
        &self.link
    }
}

impl Drop for SlotLease {
    fn drop(&mut self) {
        let mut occupants = locked(&self.occupancy.0);
        occupants.is_taken[usize::from(self.slot.get())] = false;
        occupants.peers.remove(&(self.link.peer(), self.slot.get()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: Did = Did([7; 20]);

    /// Connects [`PEER`] while each slot has the given number of streams.
    fn take(occupancy: &Occupancy, streams_per_slot: &[u32]) -> Result<SlotLease, NoFreeSlot> {
        occupancy.take(PEER, || streams_per_slot.to_vec())
    }

    #[test]
    fn a_connection_takes_the_least_used_free_slot_with_the_lowest_index() {
        let occupancy = Occupancy::new(5);
        let streams_per_slot = [3, 1, 40, 1, 2];
        let leases: Vec<_> = (0..5).map(|_| take(&occupancy, &streams_per_slot).unwrap()).collect();
        let slots: Vec<_> = leases.iter().map(|lease| lease.slot().get()).collect();
        assert_eq!(slots, [1, 3, 4, 0, 2]);
        assert_eq!(leases[0].peer(), PEER);
        assert_eq!(take(&occupancy, &streams_per_slot).unwrap_err(), NoFreeSlot { slots: 5 });
    }

    #[test]
    fn dropping_a_lease_frees_only_its_slot() {
        let occupancy = Occupancy::new(2);
        let first = take(&occupancy, &[0, 0]).unwrap();
        // From here on, slot 0 has 9 streams and slot 1 has none.
        let second = take(&occupancy, &[9, 0]).unwrap();
        assert_eq!((first.slot().get(), second.slot().get()), (0, 1));
        drop(first);
        assert_eq!(
            take(&occupancy, &[9, 0]).unwrap().slot().get(),
            0,
            "slot 0 has streams, but is the only free slot"
        );
        drop(second);
        assert_eq!(take(&occupancy, &[9, 0]).unwrap().slot().get(), 1);
    }

    #[test]
    fn a_node_without_slots_admits_no_connection() {
        assert_eq!(take(&Occupancy::new(0), &[]).unwrap_err(), NoFreeSlot { slots: 0 });
    }
}
