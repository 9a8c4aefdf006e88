//! Computes when transactions are spent, and which streams a node may therefore have retired.
//!
//! It uses only signed fields and clock readings, and shares no code with the engine. A node may retire a
//! stream only during an admission, and only if its clock is then past the last instant at which any
//! transaction that the stream admitted could be delivered. On a full disk, it may delete the record of such a stream
//! at any time.

use super::prelude::*;
use groundhog_core::ledger::paged_map::PagedMap;

/// How far a clock may be behind another, in milliseconds.
pub const CLOCK_TOLERANCE_MS: u64 = 3_000;

/// How long mail may wait in a relay inbox, in milliseconds.
pub const RELAY_INBOX_MAX_MS: u64 = 604_800_000;

/// The transaction's spent time: the last instant at which a node whose clock is behind by the tolerance can
/// still deliver it. An application message may also wait as mail, which extends this.
pub const fn spent(transaction: &Transaction) -> WallMs {
    transaction.expires.plus_ms(spent_after_expiry_ms(transaction.stream.class))
}

pub(crate) const fn spent_after_expiry_ms(class: Class) -> u64 {
    match class {
        Class::Application => CLOCK_TOLERANCE_MS + RELAY_INBOX_MAX_MS + CLOCK_TOLERANCE_MS,
        Class::Control | Class::Storage | Class::E2e => CLOCK_TOLERANCE_MS,
    }
}

/// Decides whether a node may have retired a stream, by comparing its clock with the record's spent time.
///
/// It keeps the highest clock reading instead of the last one, because setting a clock back does not undo a
/// retirement. In the names of its methods, "latest" means highest.
#[derive(Debug, Default)]
pub struct Lifespans {
    /// Each node's highest clock reading at any admission.
    highest_clock: PerNode<WallMs>,
    /// The same for the node's current boot only. `streams/verdict` uses it to tell whether this boot may
    /// have retired a stream.
    highest_clock_since_boot: PerNode<WallMs>,
    /// The spent time of each receiver record, according to the admissions answered so far.
    spent_times: DenseMap<RecordNumber, Option<WallMs>>,
    /// The earliest spent time of the transactions that have arrived for each record. One of them has created it.
    earliest_arrivals: DenseMap<RecordNumber, Option<WallMs>>,
    /// The spent time of each transaction's record when the transaction arrived. By the time of a slow
    /// answer, the stream may have been retired and started again, with another spent time.
    spent_at_arrival: PagedMap<TransactionNumber, WallMs>,
}

impl Lifespans {
    /// Records the node's wall clock at an admission.
    #[inline]
    pub(crate) fn note_admission(&mut self, node: NodeId, wall: WallMs) {
        for highest in [self.highest_clock.at(node), self.highest_clock_since_boot.at(node)] {
            *highest = wall.max(*highest);
        }
    }

    /// Records the node's wall clock at a time when it may delete spent records, while their streams stay in memory.
    pub(super) fn may_free_space(&mut self, node: NodeId, wall: WallMs) {
        let highest = self.highest_clock.at(node);
        *highest = wall.max(*highest);
    }

    pub(crate) fn booted(&mut self, node: NodeId) {
        *self.highest_clock_since_boot.at(node) = WallMs::default();
    }

    /// The highest wall clock reading at an admission of the node's current incarnation.
    pub(crate) fn latest_since_boot(&self, node: NodeId) -> WallMs {
        self.highest_clock_since_boot.get(node).copied().unwrap_or_default()
    }

    /// Extends the spent time of `record` to cover an accepted transaction.
    #[inline]
    pub fn accepted(&mut self, record: RecordNumber, transaction: &Transaction) {
        let spent_time = self.spent_times.at(record);
        *spent_time = (*spent_time).max(Some(spent(transaction)));
    }

    /// Replaces the spent time of a record that a fault has changed with that of the restored version, if
    /// any.
    pub(super) fn restore(&mut self, record: RecordNumber, spent: Option<WallMs>) {
        *self.spent_times.at(record) = spent;
    }

    /// Remembers the record's current spent time for `transaction`. If it arrives several times, the first
    /// arrival at which the record had a spent time counts.
    pub(crate) fn note_arrival(
        &mut self,
        transaction: TransactionNumber,
        record: RecordNumber,
        own_spent: WallMs,
    ) {
        let earliest = self.earliest_arrivals.at(record);
        *earliest = Some(earliest.map_or(own_spent, |earliest| earliest.min(own_spent)));
        if let Some(spent) = self.of(record) {
            self.spent_at_arrival.get_or_insert_with(transaction, || spent);
        }
    }

    /// When the transaction's record was due to be spent at the transaction's arrival.
    pub(crate) fn spent_at_arrival(&self, transaction: TransactionNumber) -> Option<WallMs> {
        self.spent_at_arrival.get(transaction).copied()
    }

    /// The node's highest wall clock reading at any admission.
    pub fn latest(&self, node: NodeId) -> WallMs {
        self.highest_clock.get(node).copied().unwrap_or_default()
    }

    /// Whether the node's clock was past this instant at an admission.
    pub(crate) fn is_past(&self, node: NodeId, spent: WallMs) -> bool {
        self.latest(node) > spent
    }

    /// The record's spent time, or `None` if no answer has shown what it holds.
    pub fn of(&self, record: RecordNumber) -> Option<WallMs> {
        self.spent_times.get(record).copied().flatten()
    }

    /// Whether the node may have retired the record. If no answer has shown what it holds, what has arrived for it
    /// decides. A record for which nothing has arrived, such as a lease, is never retired.
    pub(crate) fn may_be_retired(&self, node: NodeId, record: Option<RecordNumber>) -> bool {
        let spent =
            record.and_then(|record| self.of(record).or_else(|| *self.earliest_arrivals.get(record)?));
        spent.is_some_and(|spent| self.is_past(node, spent))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::transaction;

    fn expiring(class: Class, expires: u64) -> Transaction {
        // Only the class and the expiry matter, so the origin, destination, sequence and digest are
        // arbitrary.
        let mut transaction = transaction(1, 3, 0, 0);
        transaction.stream.class = class;
        transaction.expires = WallMs(expires);
        transaction
    }

    #[test]
    fn application_transactions_are_spent_seven_days_later() {
        // The tolerance adds 3 s. Mail adds 7 days and the tolerance again.
        for class in [Class::Control, Class::Storage, Class::E2e] {
            assert_eq!(spent(&expiring(class, 1_000)), WallMs(4_000));
        }
        assert_eq!(spent(&expiring(Class::Application, 1_000)), WallMs(1_000 + 604_800_000 + 6_000));
    }

    #[test]
    fn a_record_may_be_retired_once_the_clock_has_passed_its_spent_time() {
        let node = NodeId(3);
        let mut lifespans = Lifespans::default();
        let known = RecordNumber(1);
        let unknown = RecordNumber(2);
        // The later expiry counts, so the record is spent at 2,000 + 3,000 ms.
        lifespans.accepted(known, &expiring(Class::E2e, 2_000));
        lifespans.accepted(known, &expiring(Class::E2e, 1_000));
        assert!(!lifespans.may_be_retired(node, Some(known)), "no clock was read");
        // Each pair is the clock at an admission, and whether the record may then be retired. Setting the
        // clock back to 1 ms cannot undo a retirement.
        for (wall, retired) in [(5_000, false), (5_001, true), (1, true)] {
            lifespans.note_admission(node, WallMs(wall));
            assert_eq!(lifespans.may_be_retired(node, Some(known)), retired, "{wall}");
        }
        assert!(!lifespans.may_be_retired(node, None), "no event has named the record");
        // No answer shows what the other record holds.
        for (spent, retired) in [(5_001, false), (5_000, true)] {
            lifespans.note_arrival(TransactionNumber(0), unknown, WallMs(spent));
            assert_eq!(lifespans.may_be_retired(node, Some(unknown)), retired, "{spent}");
        }
        // A new transaction moves the spent time past the clock again.
        lifespans.accepted(known, &expiring(Class::E2e, 9_000));
        assert!(!lifespans.may_be_retired(node, Some(known)));
        assert!(!lifespans.may_be_retired(NodeId(4), Some(known)), "another node, another clock");
    }
}
