//! Checks each slot's fair share of the pool (its claim) against the bounds of the slot model.
//!
//! A *claimant* is an introducer that is above its floor, and so uses the pool.
//!
//! One check here finds a stream that should have been refused, and the other finds a refusal that was wrong.
//!
//! Both checks are conservative. A claim counts as used up only if the streams certainly charged before the
//! arrival fill it. A refusal counts as wrong only if all possibly charged streams leave the slot within its
//! claim, and leave room in the pool and the table.

use super::prelude::*;
use super::reference_slots::{ReferenceSlots, RefusedNew};
use std::fmt;

/// An introducer that had already used up its claim when a new stream arrived through it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverClaim {
    introducer: Introducer,
    /// The number of streams that were certainly charged to it.
    charged: u64,
    /// The number of introducers that were certainly above their floors, including this one.
    over_floor: u32,
    /// The most streams that each of them may have above its floor.
    claim: u32,
}

impl fmt::Display for OverClaim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { introducer, charged, over_floor, claim } = self;
        write!(
            f,
            "{introducer}, which had {charged} unexpired streams already: {over_floor} slots were above their floors, and the fair share of each is {claim} more"
        )
    }
}

/// The specified claim of each of `claimants` slots: an even share of the pool, rounded up. The engine's own
/// arithmetic is what is being checked, so it is not called here.
pub(crate) fn fair_share(limits: &SlotLimits, claimants: u32) -> u32 {
    limits.pool.div_ceil(claimants)
}

/// The number of streams that all floors, the pool, the inbox's share and the node's own share add up to.
pub(crate) fn sum_of_shares(limits: &SlotLimits) -> u64 {
    let shared: u64 = [limits.pool, limits.inbox, limits.self_share].into_iter().map(u64::from).sum();
    u64::from(limits.slots) * u64::from(limits.floor) + shared
}

/// The number of streams that an introducer may have before it uses the pool, or `None` if it never uses the
/// pool.
pub(crate) fn floor_of(introducer: Introducer, limits: &SlotLimits) -> Option<u64> {
    match introducer {
        Introducer::Slot(slot) => (slot.get() < limits.slots).then_some(limits.floor.into()),
        // A sender without a slot has no floor, and uses only the pool.
        Introducer::Slotless => Some(0),
        Introducer::Inbox | Introducer::Own => None,
    }
}

impl ReferenceSlots {
    /// Returns `Some` if the introducer has certainly used up its claim, so that it may not start a stream or
    /// restart a spent one.
    pub(crate) fn over_claim(&mut self, introducer: Introducer, limits: &SlotLimits) -> Option<OverClaim> {
        let floor = floor_of(introducer, limits)?;
        // The engine may already have retired a spent stream, so it is no longer certainly charged.
        self.drop_spent_from_certain();
        let certain = self.certain_charges();
        let charged = certain.get(&introducer).copied().unwrap_or(0);
        if charged < floor {
            return None;
        }
        let is_above_floor = |(introducer, charged): &(&Introducer, &u64)| {
            floor_of(**introducer, limits).is_some_and(|floor| **charged > floor)
        };
        // An introducer that is exactly at its floor would go above it with the new stream.
        let over_floor = certain.iter().filter(is_above_floor).count() + usize::from(charged == floor);
        let over_floor = u32::try_from(over_floor).expect("slots have 16 bits");
        let claim = fair_share(limits, over_floor);
        let is_used_up = charged - floor >= claim.into();
        is_used_up.then_some(OverClaim { introducer, charged, over_floor, claim })
    }

    /// Describes the introducer's usage if a refusal was wrong: the introducer was certainly within its
    /// claim, and neither the pool nor the table can have been full.
    pub(crate) fn refused_within_claim(
        &self,
        refused: &RefusedNew,
        limits: &SlotLimits,
        capacity: u64,
    ) -> Option<String> {
        let RefusedNew { introducer, most: max_charged, .. } = *refused;
        let floor = floor_of(introducer, limits)?;
        let max_pool_use = max_charged.saturating_sub(floor);
        // The largest possible claim is the whole pool.
        let may_fill_pool = max_pool_use >= limits.pool.into();
        let is_table_too_small = capacity < sum_of_shares(limits);
        // If streams have changed introducer since the refusal, the charges at that time are unknown.
        let are_charges_unknown = refused.moved > 0;
        if may_fill_pool || is_table_too_small || are_charges_unknown {
            return None;
        }
        // Upper bounds over all introducers.
        let mut claimants = 0;
        let mut pooled = 0;
        let mut total = 0;
        for (other, charged) in self.upper_bounds() {
            total += charged;
            let pool_use = floor_of(other, limits).map_or(0, |floor| charged.saturating_sub(floor));
            claimants += u32::from(pool_use > 0);
            pooled += pool_use;
        }
        // The new stream would make its introducer a claimant, if it is not one yet.
        let claim = fair_share(limits, claimants + u32::from(max_charged <= floor));
        let is_wrong = max_pool_use < claim.into() && pooled < limits.pool.into() && total < capacity;
        is_wrong.then(|| {
            format!(
                "{introducer}, which had at most {max_charged} streams: its fair share was at least {claim} above its floor, and at most {pooled} streams of the pool were in use"
            )
        })
    }
}
