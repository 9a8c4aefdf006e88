//! The number of connection slots, and the limits on new streams in the receiver table.
//!
//! The number of slots follows from the node's neighbours in a Chord ring, such as its fingers (routing
//! entries) and its successors.
//!
//! This file only computes the limits. The tables enforce them, and name a `CapacityLimit` in each refusal.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The default number of ring successors that a node keeps.
pub const DEFAULT_SUCCESSORS: u8 = 3;

/// The number of bits in a ring identifier. A node has one finger for each bit.
const RING_BITS: u16 = 160;

/// The index of a connection slot, from 0. Only a [`super::SlotLease`] assigns one to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SlotIndex(u16);

impl SlotIndex {
    pub(crate) const fn new(index: u16) -> Self {
        Self(index)
    }

    /// The slot's number.
    pub const fn get(self) -> u16 {
        self.0
    }
}

impl fmt::Display for SlotIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "slot {}", self.0)
    }
}

/// How many connection slots there are, and how many streams each introducer may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlotLimits {
    /// Connection slots.
    pub slots: u16,
    /// Streams guaranteed to each slot.
    pub floor: u32,
    /// Streams that all slots together may have above their floors.
    pub pool: u32,
    /// The limit on streams introduced by mail from the node's own relay inbox.
    pub inbox: u32,
    /// The limit on streams introduced by the node's own out-of-band connection signalling.
    pub self_share: u32,
}

impl SlotLimits {
    /// The production limits for a node with this many successors.
    ///
    /// The protocol fixes these numbers, including its limit of 2 × (160 + `successors` + 1) connections,
    /// each of which needs a slot. With 15 successors, the floors, the pool and the two shares exactly fill
    /// the default table.
    pub const fn for_successors(successors: u8) -> Self {
        let slots = 2 * (RING_BITS + successors as u16 + 1);
        Self { slots, floor: 32, pool: 3_328, inbox: 768, self_share: 1_024 }
    }

    /// The maximum total number of streams under these limits.
    pub const fn max_streams(&self) -> u64 {
        let floors = self.slots as u64 * self.floor as u64;
        floors + self.pool as u64 + self.inbox as u64 + self.self_share as u64
    }

    /// Each slot's limit on pool use when `over_floor` slots are above their floors: an even share, rounded
    /// up. The rounded shares may add up to more than the pool, so the pool's total is checked separately.
    ///
    /// # Panics
    /// If `over_floor` is zero. It must include the slot that is asking.
    pub const fn fair_claim(&self, over_floor: u32) -> u32 {
        self.pool.div_ceil(over_floor)
    }
}

crate::named! {
    /// Which limit refuses a new stream.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum CapacityLimit {
        /// The slot has filled its floor and there is no pool. A floor of 0 means that the slot does not
        /// exist.
        #[error("its floor of {floor} streams")]
        Floor { floor: u32 } = "floor",
        /// The slot has filled its floor and its fair claim of `claim` streams, as one of `over_floor` slots
        /// above their floors.
        #[error("its fair share of {claim} streams above the floor, as one of {over_floor} slots")]
        Claim { claim: u32, over_floor: u32 } = "claim",
        /// The slot has filled its floor, and the pool is full.
        #[error("the pool of {pool} streams")]
        Pool { pool: u32 } = "pool",
        /// The inbox's share is full.
        #[error("its share of {share} streams")]
        Inbox { share: u32 } = "inbox",
        /// The node's own share is full.
        #[error("its share of {share} streams")]
        SelfShare { share: u32 } = "self",
        /// The table is full. Missing and damaged records count towards its capacity.
        #[error("the table's limit of {capacity} streams")]
        Table { capacity: usize } = "table",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn production_limits_have_the_documented_totals() {
        // The default is 3 successors. With 15, the limits exactly fill the default table of 16,384 streams.
        for (successors, slots, max_streams) in
            [(0, 322, 15_424), (3, 328, 15_616), (4, 330, 15_680), (15, 352, 16_384), (16, 354, 16_448)]
        {
            let limits = SlotLimits::for_successors(successors);
            assert_eq!((limits.slots, limits.max_streams()), (slots, max_streams), "{successors}");
        }
        assert_eq!(SlotLimits::for_successors(u8::MAX).slots, 832);
        // By default: the floors of all slots, the pool, the node's own share and the inbox's.
        assert_eq!(328 * 32 + 3_328 + 1_024 + 768, 15_616);
    }

    #[test]
    fn a_fair_claim_is_the_even_share_rounded_up() {
        let limits = SlotLimits::for_successors(DEFAULT_SUCCESSORS);
        for (over_floor, claim, sum_of_claims) in
            [(1, 3_328, 3_328), (2, 1_664, 3_328), (3, 1_110, 3_330), (100, 34, 3_400), (328, 11, 3_608)]
        {
            assert_eq!(limits.fair_claim(over_floor), claim, "one of {over_floor}");
            assert_eq!(claim * over_floor, sum_of_claims, "rounding up can exceed the pool");
        }
    }
}
