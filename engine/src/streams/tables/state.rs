//! The tables' interface to group commit: encoding records, undoing effects and computing the state digest.

use super::counters::Counted;
use super::custody::DepartureCounter;
use super::*;
use crate::commit::State;
use crate::identity::signing::sha256;
use crate::store::Record;
use crate::streams::link_local::LinkUndo;
use crate::streams::quota::QuotaUndo;
use crate::streams::window::WindowUndo;

/// Undoes one effect on the tables.
pub enum Undo {
    /// A stream was created.
    Began { key: RecordKey, newest_before: Option<RecordKey> },
    /// Sequence numbers were reserved.
    Reserved { stream: StreamKey, counter: Counter },
    /// A transaction was admitted to an existing stream.
    Admitted { stream: StreamKey, window: WindowUndo, spent: WallMs },
    /// An entry was appended to a stream's custody list.
    TakenIntoCustody { stream: StreamKey },
    /// An entry was removed from index `place` of its stream's custody list.
    LeftCustody { left: Held, index: usize, counter: DepartureCounter },
    /// A stream was retired.
    Retired(Box<ReceiverStream>),
    /// An origin's quota was charged, or refilled by a refused attempt.
    Quota(QuotaUndo),
    /// A link's volatile window accepted a transaction.
    LinkLocal(LinkUndo),
    /// A refusal or a redelivery was counted.
    Counted(Counted),
}

/// An order-independent digest of the tables. Barring SHA-256 collisions, two states have the same digest if
/// and only if they would write the same records.
///
/// It is the sum of the SHA-256 hashes of all record values, taken as four little-endian 64-bit words that
/// wrap independently. A value is encoded by [`crate::streams::record`], and includes its table and stream.
///
/// A sender stream contributes its lease, not how much of it is used, because the lease is what a failed
/// batch must restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StateDigest([u64; 4]);

impl StateDigest {
    /// Adds a record's value.
    pub fn add(&mut self, value: &[u8]) {
        let hash = sha256(&[value]);
        for (word, part) in self.0.iter_mut().zip(hash.chunks_exact(8)) {
            *word = word.wrapping_add(u64::from_le_bytes(part.try_into().expect("eight bytes")));
        }
    }

    /// The digest.
    pub fn to_bytes(self) -> [u8; 32] {
        self.0.map(u64::to_le_bytes).as_flattened().try_into().expect("four words are 32 bytes")
    }
}

impl State for Tables {
    type Key = RecordKey;
    type Undo = Undo;

    fn table(&self, key: RecordKey) -> Table {
        key.table
    }

    fn name(&self, key: RecordKey) -> RecordName {
        key.name
    }

    fn encode(&self, key: RecordKey) -> Option<Record> {
        let record = |filed: &RecordId, value| Record { storage_key: Arc::clone(&filed.storage_key), value };
        match key.table {
            Table::Sender => {
                let sender = self.senders.get(&key.stream)?;
                Some(record(&sender.filed, self.sender_value(sender)))
            }
            Table::Receiver => {
                let receiver = self.receivers.get(&key.stream)?;
                Some(record(&receiver.filed, receiver.value()))
            }
        }
    }

    fn undo(&mut self, undo: Undo) {
        const IN_ORDER: &str = "effects are undone in reverse order";
        match undo {
            Undo::Began { key, newest_before } => {
                let was_there = match key.table {
                    Table::Sender => self.senders.swap_remove(&key.stream).is_some(),
                    Table::Receiver => self.remove_receiver(&key.stream).is_some(),
                };
                assert!(was_there, "{IN_ORDER}");
                self.newest[key.table as usize] = newest_before;
            }
            Undo::Reserved { stream, counter } => {
                self.senders.get_mut(&stream).expect(IN_ORDER).counter = counter;
            }
            Undo::Admitted { stream, window, spent } => {
                let receiver = self.receivers.get_mut(&stream).expect(IN_ORDER);
                receiver.window.undo(&window);
                receiver.spent = spent;
                if receiver.indexed > spent {
                    self.spent_index.change(receiver.introducer, (receiver.indexed, spent), stream);
                    receiver.indexed = spent;
                }
            }
            Undo::TakenIntoCustody { .. } if self.config.bugs.has(Bug::CustodyNotUndone) => {}
            Undo::TakenIntoCustody { stream } => {
                let receiver = self.receivers.get_mut(&stream).expect(IN_ORDER);
                let entry = receiver.custody.pop().expect(IN_ORDER);
                self.counters.custody.taken_in -= 1;
                self.custody.remove(Held { stream, entry });
            }
            Undo::LeftCustody { left, index, counter } => {
                let receiver = self.receivers.get_mut(&left.stream).expect(IN_ORDER);
                receiver.custody.insert(index, left.entry);
                self.custody.insert(left);
                *counter(&mut self.counters.custody) -= 1;
            }
            Undo::Retired(receiver) => {
                self.counters.retired -= 1;
                self.insert_receiver(receiver);
            }
            Undo::Quota(undo) => {
                self.quota.as_mut().expect("a quota undo implies a quota").undo(undo);
            }
            Undo::LinkLocal(undo) => undo.undo(),
            Undo::Counted(_) if self.config.bugs.has(Bug::FailedBatchStaysCounted) => {}
            // The caller sees only that the batch failed, so the original outcome must not be counted.
            Undo::Counted(counter) => *counter(&mut self.counters) -= 1,
        }
    }

    /// The digest excludes links' volatile windows, which no stored state could reproduce, and the counters,
    /// which restart at each open.
    ///
    /// Introducers, spent times and custody are covered by the records. The charges and indexes derived from
    /// them affect the digest only if they are inconsistent with the records.
    fn digest(&self) -> [u8; 32] {
        let mut digest = StateDigest::default();
        self.senders.values().for_each(|sender| digest.add(&self.sender_value(sender)));
        let (mut charges, mut spent_index) = (Charges::new(self.config.slots), SpentIndex::default());
        let mut custody = CustodyIndex::default();
        for (stream, receiver) in &self.receivers {
            digest.add(&receiver.value());
            charges.add(receiver.introducer);
            spent_index.insert(receiver.introducer, receiver.indexed, *stream);
            receiver.custody.iter().for_each(|entry| custody.insert(Held { stream: *stream, entry: *entry }));
        }
        self.quota.iter().flat_map(OriginQuota::encoded).for_each(|record| digest.add(&record));
        if charges != self.charges {
            digest.add(format!("{:?}", self.charges).as_bytes());
        }
        let too_late = self.receivers.values().any(|receiver| receiver.indexed > receiver.spent);
        if spent_index != self.spent_index || too_late {
            digest.add(b"the index of spent instants");
        }
        if custody != self.custody {
            digest.add(b"the index of relay custody");
        }
        digest.to_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::{Digest, Sha256};

    #[test]
    fn the_digest_is_independent_of_record_order() {
        let of = |values: &[&[u8]]| {
            let mut digest = StateDigest::default();
            values.iter().for_each(|value| digest.add(value));
            digest
        };
        assert_eq!(of(&[]).to_bytes(), [0; 32]);
        assert_eq!(of(&[b"one", b"two"]), of(&[b"two", b"one"]));
        assert_ne!(of(&[b"one"]), of(&[b"two"]));
        assert_eq!(of(&[b"one"]).to_bytes(), <[u8; 32]>::from(Sha256::digest(b"one")));
    }
}
