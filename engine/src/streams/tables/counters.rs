//! What is counted of the tables' calls and streams, and how much of each limit
//! of the receiver's table is in use.
//!
//! Promise: what is counted is what callers are told. A failed batch takes back what its transitions were counted as, those
//! of the batch gathering on top of it included, and is itself counted, once.

use super::*;
use crate::streams::custody::CustodyCounters;
use crate::streams::quota::QuotaCounters;
use crate::streams::slots::CapacityLimit;
use crate::streams::window::Verdict;
use crate::units::count;

/// New streams refused at each limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RefusedByLimit {
    /// At a slot's floor, where there is no pool.
    pub floor: u64,
    /// At a slot's fair claim.
    pub claim: u64,
    /// At the pool's total.
    pub pool: u64,
    /// At the inbox's share.
    pub inbox: u64,
    /// At the node's own share.
    pub self_share: u64,
    /// At the limit of the receiver's table.
    pub table: u64,
    /// At the limit of the sender's table.
    pub sender_table: u64,
}

/// What happened to the tables' streams since the open, counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Replays refused.
    pub replay: u64,
    /// Forks refused.
    pub fork: u64,
    /// Stale transactions refused.
    pub stale: u64,
    /// Transactions refused because they were spent when they came to their admission.
    pub spent: u64,
    /// Batches that failed. Of a scan that failed as a whole see
    /// [`OpenError::counters`](crate::streams::OpenError::counters).
    pub persistence_failure: u64,
    /// Records that did not restore.
    pub unrestorable_record: u64,
    /// Calls refused because their stream's record did not restore.
    pub unavailable_stream: u64,
    /// Calls refused because their stream was new and a limit was met.
    pub stream_capacity_exceeded: RefusedByLimit,
    /// Reservations refused because the sequences would wrap.
    pub sequence_exhausted: u64,
    /// Streams retired.
    pub retired: u64,
    /// Transactions refused because their origin was over its quota.
    pub quota: QuotaCounters,
    /// What became of deliveries out of the relay inbox.
    pub custody: CustodyCounters,
}

impl RefusedByLimit {
    /// One refusal at this limit of the receiver's table more or less.
    pub const fn at(&mut self, limit: CapacityLimit) -> &mut u64 {
        match limit {
            CapacityLimit::Floor { .. } => &mut self.floor,
            CapacityLimit::Claim { .. } => &mut self.claim,
            CapacityLimit::Pool { .. } => &mut self.pool,
            CapacityLimit::Inbox { .. } => &mut self.inbox,
            CapacityLimit::SelfShare { .. } => &mut self.self_share,
            CapacityLimit::Table { .. } => &mut self.table,
        }
    }

    /// At whichever limit of the receiver's table.
    pub const fn of_receivers(&self) -> u64 {
        let Self { floor, claim, pool, inbox, self_share, table, sender_table: _ } = *self;
        floor + claim + pool + inbox + self_share + table
    }
}

/// Streams of the receiver's table against each of its limits, staged ones included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TableUse {
    /// Streams in the table, bad records not counted.
    pub streams: u32,
    /// Streams of the slot that has the most.
    pub fullest_slot: u32,
    /// Streams above their slots' floors.
    pub pool: u32,
    /// Streams of mail out of the node's relay inbox.
    pub inbox: u32,
    /// Streams of the node's own signalling.
    pub own: u32,
    /// Deliveries in relay custody.
    pub custody: u32,
}

/// Where one thing is counted.
pub type Counted = Box<dyn Fn(&mut Counters) -> &mut u64 + Send>;

impl Tables {
    /// How much of each limit of the receiver's table is in use, if that changed since this was asked last: admissions that
    /// change nothing pay nothing.
    pub fn changed_use(&mut self) -> Option<TableUse> {
        let custody_told = std::mem::replace(&mut self.custody_told, self.custody.len());
        if std::mem::take(&mut self.changes) == 0 && custody_told == self.custody_told {
            return None;
        }
        let charges = &self.charges;
        Some(TableUse {
            streams: count(self.receivers.len()),
            fullest_slot: charges.slots().iter().copied().max().unwrap_or(0),
            pool: charges.pooled(),
            inbox: charges.of(Introducer::Inbox),
            own: charges.of(Introducer::Own),
            custody: count(self.custody.len()),
        })
    }

    /// Counts what a transition answers, for as long as it does not fail with its batch.
    pub(super) fn count(
        &mut self,
        counter: impl Fn(&mut Counters) -> &mut u64 + Send + 'static,
        staging: &mut Staging<'_, Self>,
    ) {
        *counter(&mut self.counters) += 1;
        staging.stage_unwritten(Undo::Counted(Box::new(counter)));
    }

    /// A verdict that refuses is counted.
    pub(super) fn count_verdict(&mut self, verdict: Verdict, staging: &mut Staging<'_, Self>) {
        match verdict {
            Verdict::Replay => self.count(|counters| &mut counters.replay, staging),
            Verdict::Fork { .. } => self.count(|counters| &mut counters.fork, staging),
            Verdict::Stale { .. } => self.count(|counters| &mut counters.stale, staging),
            Verdict::First | Verdict::Advance | Verdict::Late | Verdict::Redelivered => {}
        }
    }
}
