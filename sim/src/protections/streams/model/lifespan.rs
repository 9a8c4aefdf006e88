//! When transactions are spent, and which streams a node may have forgotten because they are.
//!
//! Promise: this is reckoned from what is signed and from what clocks showed, and shares no code with the engine's reckoning.
//! A node may forget a stream only at an admission, and only when its clock then is past the last instant at which
//! anything that the stream admitted could be delivered.

use super::prelude::*;

/// How far a clock may be behind another, in milliseconds.
pub const CLOCK_TOLERANCE_MS: u64 = 3_000;

/// How long mail may wait in a relay inbox, in milliseconds.
pub const RELAY_INBOX_MAX_MS: u64 = 604_800_000;

/// The last instant at which a transaction can be delivered by a clock up to the tolerance behind.
pub const fn spent(transaction: &Transaction) -> WallMs {
    let spent = transaction.expires.plus_ms(CLOCK_TOLERANCE_MS);
    match transaction.stream.class {
        Class::Application => spent.plus_ms(RELAY_INBOX_MAX_MS + CLOCK_TOLERANCE_MS),
        Class::Control | Class::Storage | Class::E2e => spent,
    }
}

/// What clocks showed at admissions, and when what was accepted is spent.
#[derive(Debug, Default)]
pub struct Lifespans {
    latest: PerNode<WallMs>,
    latest_since_boot: PerNode<WallMs>,
    /// When each receiver's record is spent, as far as it was told what the record holds.
    told: Each<RecordNumber, Option<WallMs>>,
    /// The same when each transaction first arrived.
    at_arrival: Each<TransactionNumber, Option<WallMs>>,
}

impl Lifespans {
    /// A transaction comes to its admission.
    #[inline]
    pub fn arrived(&mut self, node: NodeId, wall: WallMs) {
        for latest in [self.latest.at(node), self.latest_since_boot.at(node)] {
            *latest = wall.max(*latest);
        }
    }

    pub(crate) fn booted(&mut self, node: NodeId) {
        *self.latest_since_boot.at(node) = WallMs::default();
    }

    /// The latest reading at an admission of the node's current incarnation.
    pub(crate) fn latest_since_boot(&self, node: NodeId) -> WallMs {
        self.latest_since_boot.get(node).copied().unwrap_or_default()
    }

    /// A transaction was accepted into a record.
    #[inline]
    pub fn accepted(&mut self, record: RecordNumber, transaction: &Transaction) {
        let told = self.told.at(record);
        *told = (*told).max(Some(spent(transaction)));
    }

    /// A fault has changed the record. `spent` is from the version that was restored, if any.
    pub(super) fn restore(&mut self, record: RecordNumber, spent: Option<WallMs>) {
        *self.told.at(record) = spent;
    }

    pub(crate) fn note_arrival(&mut self, transaction: TransactionNumber, record: RecordNumber) {
        let spent = self.of(record);
        let noted = self.at_arrival.at(transaction);
        *noted = noted.or(spent);
    }

    /// When the transaction's record was due to be spent at the transaction's arrival.
    pub(crate) fn at_arrival(&self, transaction: TransactionNumber) -> Option<WallMs> {
        self.at_arrival.get(transaction).copied().flatten()
    }

    /// The node's latest reading at an admission.
    pub fn latest(&self, node: NodeId) -> WallMs {
        self.latest.get(node).copied().unwrap_or_default()
    }

    /// Whether the node's clock was past this instant at an admission.
    pub fn is_past(&self, node: NodeId, spent: WallMs) -> bool {
        self.latest(node) > spent
    }

    /// When the record is spent; `None` where nothing was told of what it holds.
    pub fn of(&self, record: RecordNumber) -> Option<WallMs> {
        self.told.get(record).copied().flatten()
    }

    /// Whether the node may have retired the record: one of which nothing was told may be of any age.
    pub fn may_be_retired(&self, node: NodeId, record: Option<RecordNumber>) -> bool {
        self.is_past(node, record.and_then(|record| self.of(record)).unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::transaction;

    fn expiring(class: Class, expires: u64) -> Transaction {
        let mut transaction = transaction(1, 3, 0, 0);
        (transaction.stream.class, transaction.expires) = (class, WallMs(expires));
        transaction
    }

    #[test]
    fn mail_may_come_seven_days_later() {
        for class in [Class::Control, Class::Storage, Class::E2e] {
            assert_eq!(spent(&expiring(class, 1_000)), WallMs(4_000));
        }
        assert_eq!(spent(&expiring(Class::Application, 1_000)), WallMs(1_000 + 604_800_000 + 6_000));
    }

    #[test]
    fn a_record_may_be_retired_once_a_reading_is_past_all_that_it_accepted() {
        let (node, mut lifespans) = (NodeId(3), Lifespans::default());
        let (told, untold) = (RecordNumber(1), RecordNumber(2));
        lifespans.accepted(told, &expiring(Class::E2e, 2_000));
        lifespans.accepted(told, &expiring(Class::E2e, 1_000));
        assert!(!lifespans.may_be_retired(node, Some(untold)), "no clock was read");
        for (wall, retired) in [(5_000, false), (5_001, true), (1, true)] {
            lifespans.arrived(node, WallMs(wall));
            assert_eq!(lifespans.may_be_retired(node, Some(told)), retired, "{wall}");
        }
        assert!(lifespans.may_be_retired(node, Some(untold)), "nobody knows what it holds");
        assert!(lifespans.may_be_retired(node, None), "nor what one holds that no event has named");
        lifespans.accepted(told, &expiring(Class::E2e, 9_000));
        assert!(!lifespans.may_be_retired(node, Some(told)));
        assert!(!lifespans.may_be_retired(NodeId(4), Some(told)), "another node, another clock");
    }
}
