//! The specified shares of the receiver table, recomputed from the number of streams per introducer.
//!
//! This is the model's own version of the slot rules, for `streams/tables`. An introducer is slotless if it
//! has no slot of its own, so it has no floor and can use only the pool.

use super::contents::Contents;
use crate::invariants::prelude::*;
use crate::model::fair_claim::{fair_share, floor_of};
use groundhog_engine::streams::tables::counters::TableUse;

/// The number of streams of each introducer.
type Charged = SortedMap<Introducer, u32>;

/// The introducers that are above their floors, each with the number of streams that it has in the pool.
fn pool_users(charged: &Charged, limits: &SlotLimits) -> impl Iterator<Item = (Introducer, u32)> {
    charged.iter().filter_map(|(&introducer, &streams)| {
        // Skip the introducers that cannot use the pool, such as the inbox, for which this is `None`.
        let floor = floor_of(introducer, limits)? as u32;
        (streams > floor).then(|| (introducer, streams - floor))
    })
}

fn streams_in_pool(charged: &Charged, limits: &SlotLimits) -> u32 {
    pool_users(charged, limits).map(|(_, streams)| streams).sum()
}

/// The limit that one more stream of `introducer` would exceed if all of the `charged` streams count.
pub fn exceeded_by(charged: &Charged, introducer: Introducer, limits: &SlotLimits) -> Option<CapacityLimit> {
    let streams_with_new = charged.get(&introducer).unwrap_or(&0) + 1;
    let SlotLimits { inbox, self_share, pool, .. } = *limits;
    // The inbox and the node's own signalling have fixed shares, and never use the pool.
    let floor = match introducer {
        Introducer::Inbox => {
            return (streams_with_new > inbox).then_some(CapacityLimit::Inbox { share: inbox });
        }
        Introducer::Own => {
            return (streams_with_new > self_share).then_some(CapacityLimit::SelfShare { share: self_share });
        }
        Introducer::Slot(_) => limits.floor,
        Introducer::Slotless => 0,
    };
    if streams_with_new <= floor {
        return None;
    }
    if pool == 0 {
        return Some(CapacityLimit::Floor { floor });
    }
    if streams_in_pool(charged, limits) >= pool {
        return Some(CapacityLimit::Pool { pool });
    }
    // The pool is divided among all introducers above their floors, including this one.
    let other_pool_users = pool_users(charged, limits).filter(|(other, _)| *other != introducer).count();
    let over_floor = other_pool_users as u32 + 1;
    let claim = fair_share(limits, over_floor);
    (streams_with_new > floor + claim).then_some(CapacityLimit::Claim { claim, over_floor })
}

/// The usage that the engine should report.
pub fn usage(contents: &Contents, limits: &SlotLimits) -> TableUse {
    let mut usage = TableUse {
        pool: streams_in_pool(&contents.charged, limits),
        custody: contents.unspent_mails() as u32,
        ..TableUse::default()
    };
    for (introducer, &streams) in &contents.charged {
        usage.streams += streams;
        match introducer {
            Introducer::Slot(_) => usage.fullest_slot = usage.fullest_slot.max(streams),
            Introducer::Inbox => usage.inbox = streams,
            Introducer::Own => usage.own = streams,
            Introducer::Slotless => {}
        }
    }
    usage
}
