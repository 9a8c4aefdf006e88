//! Tracks the streams that attackers hold in one node's table, to find the honest ones that they keep out.

use crate::model::prelude::*;
use groundhog_core::ledger::spans::PeriodId;

/// The part of a table that a new stream has found full.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Room {
    Table,
    Pool,
    /// The floor or the share that only this introducer uses.
    Reserved(Introducer),
}

impl Room {
    pub const fn of(limit: CapacityLimit, introducer: Introducer) -> Self {
        match limit {
            CapacityLimit::Table { .. } => Self::Table,
            CapacityLimit::Claim { .. } | CapacityLimit::Pool { .. } => Self::Pool,
            CapacityLimit::Floor { .. } | CapacityLimit::Inbox { .. } | CapacityLimit::SelfShare { .. } => {
                Self::Reserved(introducer)
            }
        }
    }

    fn is_used_by(self, introducer: Introducer) -> bool {
        match self {
            Self::Table => true,
            Self::Pool => matches!(introducer, Introducer::Slot(_) | Introducer::Slotless),
            Self::Reserved(owner) => owner == introducer,
        }
    }
}

#[derive(Default)]
pub(super) struct HostileEntries {
    /// The introducer of each hostile stream whose transaction awaits its answer.
    pub arriving: FxHashMap<StreamKey, Introducer>,
    owners: FxHashMap<RecordName, (PeriodId, Introducer)>,
    counts: SortedMap<(PeriodId, Introducer), usize>,
    /// The honest streams that would have had their room.
    displaced: SortedMap<Room, FxHashSet<RecordName>>,
}

impl HostileEntries {
    pub fn add(&mut self, record: RecordName, flood: PeriodId, introducer: Introducer) {
        // A stream stays charged to its first introducer.
        let introducer = self.remove(&record).unwrap_or(introducer);
        self.owners.insert(record, (flood, introducer));
        *self.counts.entry((flood, introducer)).or_default() += 1;
    }

    pub fn remove(&mut self, record: &RecordName) -> Option<Introducer> {
        let (flood, introducer) = self.owners.remove(record)?;
        *self.counts.entry((flood, introducer)).or_default() -= 1;
        Some(introducer)
    }

    /// The flood with the most entries in `room`, unless this stream would not fit without any of them.
    pub fn displace(&mut self, record: RecordName, room: Room) -> Option<PeriodId> {
        let entries = self.entries_by_flood(room).values().sum();
        let displaced = self.displaced.entry(room).or_default();
        if displaced.len() < entries {
            displaced.insert(record);
        }
        if displaced.contains(&record) { self.largest_flood(room) } else { None }
    }

    pub fn largest_flood(&self, room: Room) -> Option<PeriodId> {
        let (flood, entries) = self.entries_by_flood(room).into_iter().max_by_key(|(_, entries)| *entries)?;
        (entries > 0).then_some(flood)
    }

    fn entries_by_flood(&self, room: Room) -> SortedMap<PeriodId, usize> {
        let mut by_flood = SortedMap::new();
        for ((flood, introducer), entries) in self.counts.iter() {
            if room.is_used_by(*introducer) {
                *by_flood.entry(*flood).or_default() += entries;
            }
        }
        by_flood
    }
}
