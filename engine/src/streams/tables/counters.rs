//! Counters of the tables' calls and streams, and the use of the receiver table's limits.
//!
//! The counters match the results that callers receive. If a batch fails, the callers that wait for it or for
//! the batch gathering behind it get only that failure. Their counts are therefore undone, and one
//! persistence failure is counted instead.

use super::Tables;
use super::state::Undo;
use crate::commit::Staging;
use crate::streams::custody::CustodyCounters;
use crate::streams::quota::QuotaCounters;
use crate::streams::record::Introducer;
use crate::streams::slots::CapacityLimit;
use crate::streams::window::Verdict;
use crate::units::{WallMs, count};

/// New streams refused at each limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RefusedByLimit {
    /// At a slot's floor, if there is no pool.
    pub floor: u64,
    /// At a slot's fair claim: its even share of the pool.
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

/// Counts of the tables' outcomes since the open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Replays refused.
    pub replay: u64,
    /// Forks refused.
    pub fork: u64,
    /// Stale transactions refused.
    pub stale: u64,
    /// Transactions refused because they were already spent at admission, or may be forgotten.
    pub spent: u64,
    /// Batches that failed. For a failed open, see
    /// [`OpenError::counters`](crate::streams::OpenError::counters).
    pub persistence_failure: u64,
    /// Records that could not be restored.
    pub unrestorable_record: u64,
    /// Calls refused because their stream's record could not be restored.
    pub unavailable_stream: u64,
    /// Calls refused because their stream was new and a limit was met.
    pub stream_capacity_exceeded: RefusedByLimit,
    /// Reservations refused because the sequences would wrap.
    pub sequence_exhausted: u64,
    /// Streams retired.
    pub retired: u64,
    /// Transactions refused because their origin was over its quota.
    pub quota: QuotaCounters,
    /// Outcomes of deliveries from the relay inbox.
    pub custody: CustodyCounters,
}

impl RefusedByLimit {
    /// The counter for this limit of the receiver table.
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

    /// The total over all limits of the receiver table.
    pub const fn of_receivers(&self) -> u64 {
        let Self { floor, claim, pool, inbox, self_share, table, sender_table: _ } = *self;
        floor + claim + pool + inbox + self_share + table
    }
}

/// The use of each limit of the receiver table, including streams whose first record is not durable yet. What is spent
/// does not count, because it gives way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TableUse {
    /// Streams in the table, except those whose records are missing or damaged.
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

/// Selects one field of [`Counters`], so that an undo can decrement the field that was incremented.
pub(crate) type CounterSelector = Box<dyn Fn(&mut Counters) -> &mut u64 + Send>;

impl Tables {
    /// The use of the receiver table's limits, or `None` if it has not changed since the last call.
    /// Admissions that change nothing thus skip the computation.
    pub(crate) fn table_use_if_changed(&mut self) -> Option<TableUse> {
        let now = self.now();
        if self.use_holds_during.as_ref().is_some_and(|period| period.contains(&now)) {
            return None;
        }
        let next_spent =
            self.spent_times.next_spent(now).into_iter().chain(self.custody.next_spent(now)).min();
        self.use_holds_during = Some(now..=next_spent.unwrap_or(WallMs(u64::MAX)));
        let charges = self.unspent_charges(now);
        let used = TableUse {
            streams: charges.total(),
            fullest_slot: charges.slots().iter().copied().max().unwrap_or(0),
            pool: charges.pooled(),
            inbox: charges.of(Introducer::Inbox),
            own: charges.of(Introducer::Own),
            custody: count(self.custody.unspent_len(now)),
        };
        (self.reported_use.replace(used) != Some(used)).then_some(used)
    }

    /// Increments a counter. Counters are never written to disk, so only an undo is staged, in case the
    /// current batch fails.
    pub(super) fn increment_counter(
        &mut self,
        counter: impl Fn(&mut Counters) -> &mut u64 + Send + 'static,
        staging: &mut Staging<'_, Self>,
    ) {
        *counter(&mut self.counters) += 1;
        staging.stage_unwritten(Undo::Counted(Box::new(counter)));
    }

    /// Counts the verdict if it is a refusal.
    pub(super) fn count_verdict(&mut self, verdict: Verdict, staging: &mut Staging<'_, Self>) {
        match verdict {
            Verdict::Replay => self.increment_counter(|counters| &mut counters.replay, staging),
            Verdict::Fork { .. } => self.increment_counter(|counters| &mut counters.fork, staging),
            Verdict::Stale { .. } => self.increment_counter(|counters| &mut counters.stale, staging),
            Verdict::First | Verdict::Advance | Verdict::Late | Verdict::Redelivered => {}
        }
    }
}
