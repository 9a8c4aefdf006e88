//! Stores the transactions of a run in the order of their numbers, and finds them by digest.

use super::interning::Number;
use super::prelude::*;
use hashbrown::HashTable;

/// A transaction at one node that has received it.
#[derive(Debug)]
struct Received {
    digest: DigestKey,
    record: RecordNumber,
    arrivals: u32,
}

#[derive(Debug, Default)]
pub(super) struct TransactionTable {
    by_number: Vec<Received>,
    /// The hash of a number is the [`DigestKey::word`] of its transaction. Unlike a map, this holds no second
    /// copy of the digests.
    by_word: HashTable<TransactionNumber>,
}

impl TransactionTable {
    /// Numbers a transaction that is new to the node of `record`.
    pub fn add(&mut self, digest: DigestKey, record: RecordNumber) -> TransactionNumber {
        let number = TransactionNumber::nth(self.by_number.len());
        self.by_number.push(Received { digest, record, arrivals: 0 });
        let word_of = |number: &TransactionNumber| self.by_number[number.index()].digest.first_word();
        self.by_word.insert_unique(digest.first_word(), number, word_of);
        number
    }

    /// The transaction with this digest whose record satisfies `is_wanted`.
    pub fn find(
        &self,
        digest: DigestKey,
        is_wanted: impl Fn(RecordNumber) -> bool,
    ) -> Option<TransactionNumber> {
        let matches = |number: &TransactionNumber| {
            let received = &self.by_number[number.index()];
            received.digest == digest && is_wanted(received.record)
        };
        self.by_word.find(digest.first_word(), matches).copied()
    }

    pub fn record(&self, number: TransactionNumber) -> RecordNumber {
        self.by_number[number.index()].record
    }

    pub fn count_arrival(&mut self, number: TransactionNumber) {
        self.by_number[number.index()].arrivals += 1;
    }

    /// How often the transaction with this [`DigestKey::word`] has arrived, at any node.
    pub fn arrivals(&self, word: u64) -> u32 {
        let candidates = self.by_word.iter_hash(word).map(|number| &self.by_number[number.index()]);
        candidates
            .filter(|received| received.digest.first_word() == word)
            .map(|received| received.arrivals)
            .sum()
    }
}
