//! Custody: mail from the node's relay inbox that has been admitted, but not yet taken by the application.
//!
//! A delivery leaves custody only when the application takes its mail or when it is spent. The whole store
//! holds at most [`super::Tuning::custody_entries`]; beyond that, a new delivery is refused and nothing
//! changes. Each entry is stored in its stream's record, and the index here is derived from those records.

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
pub(super) struct Held {
    pub(super) stream: StreamKey,
    pub(super) entry: CustodyEntry,
}

/// All deliveries in custody, ordered by spent time. The index depends only on its entries, not on their
/// history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct CustodyIndex(BTreeSet<(WallMs, Held)>);

impl CustodyIndex {
    pub(super) fn insert(&mut self, held: Held) {
        assert!(self.0.insert((held.entry.spent, held)), "a delivery enters custody once");
    }

    pub(super) fn remove(&mut self, held: Held) {
        assert!(self.0.remove(&(held.entry.spent, held)), "a delivery that leaves is in custody");
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Iterates in order of spent time.
    pub(super) fn iter(&self) -> impl Iterator<Item = Held> {
        self.0.iter().map(|(_, held)| *held)
    }

    /// The earliest spent time of any delivery.
    pub(super) fn until(&self) -> Option<WallMs> {
        self.iter().next().map(|held| held.entry.spent)
    }
}

impl Streams {
    /// Reports a transition's effects on custody in the order in which they happened. Custody held `before`
    /// entries, then `expired` left it, then `change` applied. Call this before reporting the transition
    /// itself.
    pub(super) fn report_custody(
        &self,
        (before, expired): (usize, &[Held]),
        change: Option<(Held, CustodyChange)>,
        tables: &Tables,
        staging: &Staging<'_, Tables>,
    ) {
        let (transition, custody) = (staging.transition(), tables.custody());
        let now = custody.len();
        let report = |Held { stream, entry }: Held, change: CustodyChange, left: usize| {
            let (sequence, digest, held) = (entry.sequence, entry.digest, count(left));
            self.host.report(&EngineEvent::Custody { transition, stream, sequence, digest, change, held });
        };
        for (gone, held) in (1..).zip(expired) {
            report(*held, CustodyChange::Expired { spent: held.entry.spent }, before - gone);
        }
        if let Some((held, change)) = change {
            report(held, change, now);
        }
        let limit = tables.tuning.custody_entries.get();
        let stall = match (before >= limit, now >= limit, custody.until()) {
            (false, true, Some(until)) => CustodyStall::Full { until },
            (true, false, _) => CustodyStall::Over,
            _ => return,
        };
        self.host.report(&EngineEvent::CustodyStall { transition, stall, held: count(now) });
    }
}
