//! Custody: mail from the node's relay inbox that has been admitted, but not yet taken by the application.
//!
//! Each such mail is a *delivery*. It leaves custody only when the application takes it, or some time after it is spent.
//! A node holds at most [`super::StreamsConfig::custody_entries`] deliveries. At that limit, custody *stalls*: a new
//! delivery is refused and nothing changes.
//!
//! Each delivery is stored in its stream's record. This file has the counters, an in-memory index that is
//! derived from those records, and the reporting of custody events.

use super::Streams;
use super::events::{CustodyChange, CustodyStall, EngineEvent};
use super::key::StreamKey;
use super::record::CustodyEntry;
use super::tables::Tables;
use crate::commit::Staging;
use crate::units::{WallMs, count};
use std::collections::BTreeSet;

/// Custody events since the engine was opened, excluding those rolled back by a failed batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CustodyCounters {
    /// Deliveries that entered custody.
    pub taken_in: u64,
    /// Deliveries dispatched again.
    pub redelivered: u64,
    /// Mail that the application took.
    pub taken: u64,
    /// Entries that were spent before their mail was taken.
    pub expired: u64,
    /// Deliveries refused because custody was at its limit.
    pub refused_full: u64,
    /// Attempts to take mail that was not in custody.
    pub not_in_custody: u64,
}

/// One delivery in custody.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct HeldDelivery {
    pub(super) stream: StreamKey,
    pub(super) entry: CustodyEntry,
}

/// All deliveries in custody, ordered by the time after which each is spent. Two indexes with the same
/// entries are equal, whatever their history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct CustodyIndex {
    by_spent_time: BTreeSet<(WallMs, HeldDelivery)>,
}

impl CustodyIndex {
    pub(super) fn insert(&mut self, held: HeldDelivery) {
        assert!(self.by_spent_time.insert((held.entry.spent, held)), "a delivery enters custody once");
    }

    pub(super) fn remove(&mut self, held: HeldDelivery) {
        assert!(self.by_spent_time.remove(&(held.entry.spent, held)), "a delivery that leaves is in custody");
    }

    pub(super) fn len(&self) -> usize {
        self.by_spent_time.len()
    }

    /// The number of deliveries that count against the limit at `now`.
    pub(super) fn unspent_len(&self, now: WallMs) -> usize {
        self.len() - self.iter().take_while(|held| now > held.entry.spent).count()
    }

    /// Iterates in order of spent time.
    pub(super) fn iter(&self) -> impl Iterator<Item = HeldDelivery> {
        self.by_spent_time.iter().map(|(_, held)| *held)
    }

    /// The earliest spent time of the deliveries that are not spent at `now`.
    pub(super) fn next_spent(&self, now: WallMs) -> Option<WallMs> {
        self.iter().map(|held| held.entry.spent).find(|spent| now <= *spent)
    }
}

impl Streams {
    /// Reports the effects on custody of one transition (an atomic operation on the tables), in the order in
    /// which they happened. Custody had `len_before` entries, and then `expired` left it. Last comes
    /// `change`: the delivery that the transition was about, if any, and what happened to it. Call this
    /// before reporting the transition itself.
    pub(super) fn report_custody(
        &self,
        len_before: usize,
        expired: &[HeldDelivery],
        change: Option<(HeldDelivery, CustodyChange)>,
        tables: &Tables,
        staging: &Staging<'_, Tables>,
    ) {
        let transition = staging.transition();
        let custody = tables.custody();
        let len_after = custody.len();
        let report = |HeldDelivery { stream, entry }: HeldDelivery,
                      change: CustodyChange,
                      remaining: usize| {
            let CustodyEntry { sequence, digest, .. } = entry;
            let held = count(remaining);
            self.host.report(&EngineEvent::Custody { transition, stream, sequence, digest, change, held });
        };
        for (expired_so_far, delivery) in (1..).zip(expired) {
            let remaining = len_before - expired_so_far;
            report(*delivery, CustodyChange::Expired { spent: delivery.entry.spent }, remaining);
        }
        if let Some((delivery, change)) = change {
            report(delivery, change, len_after);
        }

        // A stall begins when custody becomes full, and is over when it has room again.
        let was_full = tables.was_stalled;
        let is_full = tables.is_stalled();
        let stall = match custody.next_spent(tables.now()) {
            // Unless mail is taken first, the stall lasts until the earliest entry is spent.
            Some(until) if is_full && !was_full => CustodyStall::Full { until },
            _ if was_full && !is_full => CustodyStall::Over,
            _ => return,
        };
        self.host.report(&EngineEvent::CustodyStall {
            transition,
            stall,
            held: count(custody.unspent_len(tables.now())),
        });
    }
}
