//! Checks each slot's fair share of the pool (its *claim*) against the bounds of the slot model.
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

/// The specified claim of each of `claimants` slots: an even share of the pool, rounded up. The engine's own arithmetic is what
/// is being checked, so it is not called here.
pub(crate) fn fair_share(limits: &SlotLimits, claimants: u32) -> u32 {
    limits.pool.div_ceil(claimants)
}

/// The streams that all floors, the pool and both shares allow together.
pub(crate) fn sum_of_shares(limits: &SlotLimits) -> u64 {
    let shared: u64 = [limits.pool, limits.inbox, limits.self_share].into_iter().map(u64::from).sum();
    u64::from(limits.slots) * u64::from(limits.floor) + shared
}

/// The number of streams that an introducer may have before it uses the pool, or `None` if it never uses the
/// pool.
pub(crate) fn floor_of(introducer: Introducer, limits: &SlotLimits) -> Option<u64> {
    match introducer {
        Introducer::Slot(slot) => (slot.get() < limits.slots).then_some(limits.floor.into()),
        Introducer::Slotless => Some(0),
        Introducer::Inbox | Introducer::Own => None,
    }
}

impl ReferenceSlots {
    /// Returns `Some` if the introducer has certainly used up its claim, so that it may not start a stream or
    /// restart a spent one.
    pub(crate) fn over_claim(&mut self, introducer: Introducer, limits: &SlotLimits) -> Option<OverClaim> {
        let floor = floor_of(introducer, limits)?;
        self.settle();
        let certain = self.surely();
        let charged = certain.get(&introducer).copied().unwrap_or(0);
        if charged < floor {
            return None;
        }
        let above = |(introducer, charged): &(&Introducer, &u64)| {
            floor_of(**introducer, limits).is_some_and(|floor| **charged > floor)
        };
        let over_floor = certain.iter().filter(above).count() + usize::from(charged == floor);
        let over_floor = u32::try_from(over_floor).expect("slots have 16 bits");
        let claim = fair_share(limits, over_floor);
        (charged - floor >= claim.into()).then_some(OverClaim { introducer, charged, over_floor, claim })
    }

    /// Describes the introducer's usage if a refusal was wrong: the introducer was certainly within its
    /// claim, and neither the pool nor the table can have been full.
    pub(crate) fn refused_within_claim(
        &self,
        refused: &RefusedNew,
        limits: &SlotLimits,
        capacity: u64,
    ) -> Option<String> {
        let RefusedNew { introducer, most, .. } = *refused;
        let floor = floor_of(introducer, limits)?;
        let above = most.saturating_sub(floor);
        // The largest claim is the whole pool. If streams have moved since the refusal, the charges at that
        // time are unknown.
        if above >= limits.pool.into() || capacity < sum_of_shares(limits) || refused.moved > 0 {
            return None;
        }
        let mut over_floor = 0;
        let mut pooled = 0;
        let mut total = 0;
        for (introducer, most) in self.at_most() {
            total += most;
            let above = floor_of(introducer, limits).map_or(0, |floor| most.saturating_sub(floor));
            over_floor += u32::from(above > 0);
            pooled += above;
        }
        let claim = fair_share(limits, over_floor + u32::from(most <= floor));
        let is_wrong = above < claim.into() && pooled < limits.pool.into() && total < capacity;
        is_wrong.then(|| {
            format!(
                "{introducer}, which had at most {most} streams: its fair share was at least {claim} above its floor, and at most {pooled} streams of the pool were in use"
            )
        })
    }
}
