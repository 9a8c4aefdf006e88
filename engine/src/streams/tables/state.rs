//! The tables' interface to group commit: encoding records, undoing effects and computing the state digest.
//!
//! Each change to the tables stages an [`Undo`]. If a batch fails, group commit applies its undos in reverse
//! order. The [`StateDigest`] lets a checker confirm that this restored the previous state exactly.
//!
//! Three structures are derived from the receiver streams, and must stay consistent with them: the charges,
//! the spent index and the custody index.

use super::counters::CounterSelector;
use super::custody::DepartureCounter;
use super::{ReceiverStream, RecordId, RecordKey, Tables};
use crate::bugs::Bug;
use crate::commit::State;
use crate::host::Host;
use crate::host::observe::RecordName;
use crate::identity::signing::sha256;
use crate::reserve::Counter;
use crate::store::{Expired, Record, Watermark};
use crate::streams::custody::{CustodyIndex, HeldDelivery};
use crate::streams::key::{StreamKey, Table};
use crate::streams::link_local::LinkUndo;
use crate::streams::quota::{OriginQuota, QuotaUndo};
use crate::streams::slots::{Charges, SpentIndex};
use crate::streams::window::WindowUndo;
use crate::units::WallMs;
use std::sync::Arc;

/// Undoes one effect on the tables.
pub enum Undo {
    /// A stream was created, and replaced `newest_before` as the newest stream of its table. A refusal for
    /// lack of room waits until the newest stream is durable, because until then a failed batch could free
    /// some room.
    Created { key: RecordKey, newest_before: Option<RecordKey> },
    /// Sequence numbers were reserved from a sender stream's counter.
    Reserved { stream: StreamKey, counter_before: Counter },
    /// A transaction was admitted to an existing stream.
    Admitted { stream: StreamKey, window_undo: WindowUndo, spent_before: WallMs, issued_before: WallMs },
    /// An entry was appended to a stream's custody list.
    TakenIntoCustody { stream: StreamKey },
    /// An entry was removed from `index` of its stream's custody list. `counter` selects the statistic that
    /// counted its removal.
    LeftCustody { delivery: HeldDelivery, index: usize, counter: DepartureCounter },
    /// A stream was retired.
    Retired(Box<ReceiverStream>),
    /// A spent stream gave way to one that continues its window.
    Renewed(Box<ReceiverStream>),
    /// An origin's quota was checked. Even a check that refuses the message can change the token buckets,
    /// because it first refills them for the time that has passed.
    Quota(QuotaUndo),
    /// A connection's in-memory window accepted a link-local transaction.
    LinkLocal(LinkUndo),
    /// A refusal or a redelivery was counted in the selected statistic.
    Counted(CounterSelector),
}

/// An order-independent digest of the tables. Barring SHA-256 collisions, two sets of records have the same
/// digest if and only if they are equal.
///
/// It is the sum of the SHA-256 hashes of all record values, taken as four little-endian 64-bit words that
/// wrap independently. A value is encoded by [`crate::streams::record`], and includes its table and stream.
/// The quota's token buckets are encoded and added as if they were records.
///
/// A sender stream contributes its lease, not how much of it is used, because the lease is what a failed
/// batch must restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StateDigest([u64; 4]);

impl StateDigest {
    /// Adds a record's value.
    pub fn add(&mut self, value: &[u8]) {
        let hash = sha256(&[value]);
        for (word, part) in self.0.iter_mut().zip(hash.as_chunks().0) {
            *word = word.wrapping_add(u64::from_le_bytes(*part));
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

    fn room(&self) -> usize {
        let fullest = self.senders.len().max(self.receivers.len());
        self.config.capacity.saturating_sub(fullest + self.unrestorable.len())
    }

    fn watermark(&self) -> Watermark {
        self.watermark
    }

    fn give_up_expired(&mut self, host: &Host, pending: &[&Undo]) -> Expired {
        let mut expired = self.spent_records(host.wall_now());
        for undo in pending {
            if let Undo::Retired(receiver) | Undo::Renewed(receiver) = undo {
                expired.names.push(receiver.record_id.key.name);
                expired.watermark.raise(self.watermark_of(receiver));
            }
        }
        expired
    }

    fn name(&self, key: RecordKey) -> RecordName {
        key.name
    }

    fn encode(&self, key: RecordKey) -> Option<Record> {
        let record =
            |record_id: &RecordId, value| Record { storage_key: Arc::clone(&record_id.storage_key), value };
        match key.table {
            Table::Sender => {
                let sender = self.senders.get(&key.stream)?;
                Some(record(&sender.record_id, self.encode_sender_value(sender)))
            }
            Table::Receiver => {
                let receiver = self.receivers.get(&key.stream)?;
                Some(record(&receiver.record_id, receiver.encode_value()))
            }
        }
    }

    fn undo(&mut self, undo: Undo) {
        const IN_ORDER: &str = "effects are undone in reverse order";
        self.use_holds_during = None;
        match undo {
            Undo::Created { key, newest_before } => {
                let was_there = match key.table {
                    Table::Sender => self.senders.swap_remove(&key.stream).is_some(),
                    Table::Receiver => self.remove_receiver(&key.stream).is_some(),
                };
                assert!(was_there, "{IN_ORDER}");
                self.newest_streams[key.table as usize] = newest_before;
            }
            Undo::Reserved { stream, counter_before } => {
                self.senders.get_mut(&stream).expect(IN_ORDER).counter = counter_before;
            }
            Undo::Admitted { stream, window_undo, spent_before: spent, issued_before } => {
                let receiver = self.receivers.get_mut(&stream).expect(IN_ORDER);
                receiver.window.undo(&window_undo);
                self.spent_times.replace(receiver.introducer, receiver.spent, spent);
                receiver.spent = spent;
                receiver.issued = issued_before;
                // The spent time has just moved back. The spent index lists the stream under `indexed_time`,
                // which is updated lazily and so may be earlier than the spent time. It must never be later,
                // or retirement would overlook a spent stream.
                if receiver.indexed_time > spent {
                    self.spent_index.move_stream(receiver.indexed_time, spent, stream);
                    receiver.indexed_time = spent;
                }
            }
            // The arms that do nothing implement injected bugs.
            Undo::TakenIntoCustody { .. } if self.config.bugs.has(Bug::CustodyNotUndone) => {}
            Undo::TakenIntoCustody { stream } => {
                let receiver = self.receivers.get_mut(&stream).expect(IN_ORDER);
                let entry = receiver.custody.pop().expect(IN_ORDER);
                self.counters.custody.taken_in -= 1;
                self.custody.remove(HeldDelivery { stream, entry });
            }
            Undo::LeftCustody { delivery, index, counter } => {
                let receiver = self.receivers.get_mut(&delivery.stream).expect(IN_ORDER);
                receiver.custody.insert(index, delivery.entry);
                self.custody.insert(delivery);
                *counter(&mut self.counters.custody) -= 1;
            }
            Undo::Retired(receiver) => {
                self.counters.retired -= 1;
                self.insert_receiver(receiver);
            }
            Undo::Renewed(receiver) => self.insert_receiver(receiver),
            Undo::Quota(undo) => {
                self.quota.as_mut().expect("a quota undo implies a quota").undo(undo);
            }
            Undo::LinkLocal(undo) => undo.undo(),
            Undo::Counted(_) if self.config.bugs.has(Bug::FailedBatchStaysCounted) => {}
            // The caller sees only that the batch failed, so the original outcome must not be counted.
            Undo::Counted(counter) => *counter(&mut self.counters) -= 1,
        }
    }

    /// The digest excludes link-local windows, which no stored state could reproduce, and the statistics in
    /// `counters`, which restart at each open.
    ///
    /// Introducers, spent times and custody are covered by the records. The charges and indexes derived from
    /// them affect the digest only if they are inconsistent with the records.
    fn digest(&self) -> [u8; 32] {
        let mut digest = StateDigest::default();
        self.senders.values().for_each(|sender| digest.add(&self.encode_sender_value(sender)));
        // Rebuild the derived structures from the receiver streams, to compare them with the live ones.
        let mut charges = Charges::new(self.config.slots);
        let mut spent_index = SpentIndex::default();
        let mut custody = CustodyIndex::default();
        for (stream, receiver) in &self.receivers {
            digest.add(&receiver.encode_value());
            charges.add(receiver.introducer);
            spent_index.insert(receiver.indexed_time, *stream);
            for entry in &receiver.custody {
                custody.insert(HeldDelivery { stream: *stream, entry: *entry });
            }
        }
        // The quota's buckets are not stored, but a failed batch must restore them too.
        self.quota.iter().flat_map(OriginQuota::encoded).for_each(|record| digest.add(&record));
        // Each inconsistency adds a value that no record has, so the digest matches no valid state.
        if charges != self.charges {
            digest.add(format!("{:?}", self.charges).as_bytes());
        }
        // Whether the spent index lists any stream later than its spent time.
        let too_late = self.receivers.values().any(|receiver| receiver.indexed_time > receiver.spent);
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
        let digest_of = |values: &[&[u8]]| {
            let mut digest = StateDigest::default();
            values.iter().for_each(|value| digest.add(value));
            digest
        };
        assert_eq!(digest_of(&[]).to_bytes(), [0; 32]);
        assert_eq!(digest_of(&[b"one", b"two"]), digest_of(&[b"two", b"one"]));
        assert_ne!(digest_of(&[b"one"]), digest_of(&[b"two"]));
        assert_eq!(digest_of(&[b"one"]).to_bytes(), <[u8; 32]>::from(Sha256::digest(b"one")));
    }
}
