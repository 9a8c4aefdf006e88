//! Relay custody: deliveries out of the node's own relay inbox that are admitted and not taken.
//!
//! Promise: a delivery leaves custody when the application takes its mail or when it is spent, and for nothing else. At most
//! [`super::Tuning::custody_entries`] are in custody, of the whole store; then a new one is refused and nothing changes. Each entry stands
//! in its stream's record; what is here is counted from there.

use super::Streams;
use super::events::{CustodyChange, CustodyStall, EngineEvent};
use super::key::StreamKey;
use super::record::CustodyEntry;
use super::tables::Tables;
use crate::commit::Staging;
use crate::units::{WallMs, count};
use std::collections::BTreeSet;

/// What happened to deliveries out of the relay inbox, counted since the open. What a failed batch took back is not counted.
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
    /// Calls to take what was not in custody.
    pub not_in_custody: u64,
}

/// One delivery in custody.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Held {
    pub(super) stream: StreamKey,
    pub(super) entry: CustodyEntry,
}

/// Every delivery in custody by the instant at which it is spent. Equal entries give equal indexes.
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

    /// The first spent first.
    pub(super) fn iter(&self) -> impl Iterator<Item = Held> {
        self.0.iter().map(|(_, held)| *held)
    }

    /// The last instant of the delivery that is spent first.
    pub(super) fn until(&self) -> Option<WallMs> {
        self.iter().next().map(|held| held.entry.spent)
    }
}

impl Streams {
    /// Reports what a transition did to custody, before the transition itself and in the order in which it happened: it held
    /// `before`, then some of them expired, then one of them changed.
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
