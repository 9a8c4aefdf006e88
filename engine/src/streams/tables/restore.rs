//! Restores the tables from the store's scan.

use super::*;
use crate::store::{BadReason, BadRecord, Record, Scan, StoredRecord};
use crate::streams::record::{RecordError, Stored};
use crate::streams::slots::SlotIndex;

crate::named! {
    /// Why a record cannot be restored.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    pub enum Unrestorable {
        /// The store reports its file as bad.
        #[error(transparent)]
        File(BadReason) => BadReason::id,
        /// Its value is not a record of a stream.
        #[error(transparent)]
        Value(RecordError) => RecordError::id,
        /// It is the record of another stream.
        #[error("misfiled: it is the record of another stream")]
        Misfiled = "misfiled",
        /// It is an earlier build's snapshot of all streams, which is not converted.
        #[error("a snapshot of all streams from an older build, which is not converted")]
        SharedSnapshot = "shared-snapshot",
    }
}

/// A record that could not be restored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadStream {
    /// The name of its file.
    pub record: RecordName,
    /// What is wrong with it.
    pub why: Unrestorable,
    /// The table and stream in its storage key, if that is readable. For a misfiled record, they belong to
    /// another name.
    pub spells: Option<(Table, StreamKey)>,
}

impl From<BadRecord> for BadStream {
    fn from(bad: BadRecord) -> Self {
        let spells = bad.storage_key.as_deref().and_then(record::parse_storage_key);
        Self { record: bad.name, why: Unrestorable::File(bad.reason), spells }
    }
}

/// Decodes a valid file's record, and checks that it belongs under `name`.
///
/// # Errors
/// Why the record cannot be restored.
pub fn decode_stream(name: RecordName, record: &Record) -> Result<Stored, Unrestorable> {
    let (stored, _, in_place) = decoded(name, record)?;
    if in_place { Ok(stored) } else { Err(Unrestorable::Misfiled) }
}

/// Decodes a record. Also returns the keys that its contents imply, and whether it is stored under them.
fn decoded(name: RecordName, record: &Record) -> Result<(Stored, RecordId, bool), Unrestorable> {
    if *record.storage_key == *record::SHARED_SNAPSHOT_KEY {
        return Err(Unrestorable::SharedSnapshot);
    }
    let stored = record::decode(&record.value).map_err(Unrestorable::Value)?;
    let filed = RecordId::new(stored.table(), stored.key());
    let in_place = filed.key.name == name && filed.storage_key == record.storage_key;
    Ok((stored, filed, in_place))
}

impl Tables {
    /// Loads the scan, rebuilding the charges and the spent index from the records. Returns the restored
    /// records with their generations, and the records that could not be restored.
    pub fn restore(&mut self, scan: Scan) -> (Vec<(RecordKey, BatchNumber)>, Vec<BadStream>) {
        let mut bad: Vec<BadStream> = scan.bad.into_iter().map(BadStream::from).collect();
        let mut restored = Vec::with_capacity(scan.records.len());
        for StoredRecord { name, record, generation } in scan.records {
            match self.restore_record(name, &record) {
                Ok(key) => restored.push((key, generation)),
                Err(Unrestorable::Value(_)) if self.config.bugs.has(Bug::UndecodableRecordDiscarded) => {}
                Err(why) => {
                    let spells = record::parse_storage_key(&record.storage_key);
                    bad.push(BadStream { record: name, why, spells });
                }
            }
        }
        bad.sort_unstable_by_key(|bad| bad.record);
        self.unrestorable = bad.iter().map(|bad| (bad.record, bad.why)).collect();
        self.counters.unrestorable_record = self.unrestorable.len() as u64;
        (restored, bad)
    }

    fn restore_record(&mut self, name: RecordName, record: &Record) -> Result<RecordKey, Unrestorable> {
        let (stored, filed, in_place) = decoded(name, record)?;
        let key = filed.key;
        if !in_place
            && (!self.config.bugs.has(Bug::MisfiledRecordServed) || self.holds(key.table, &key.stream))
        {
            return Err(Unrestorable::Misfiled);
        }
        match stored {
            Stored::Sender { leased, .. } => {
                let counter = Counter::resume(leased.0);
                self.senders.insert(key.stream, SenderStream { filed, counter });
            }
            Stored::Receiver { window, custody, mut introducer, spent, .. } => {
                if self.config.bugs.has(Bug::ChargesNotRebuilt) {
                    introducer = Introducer::Slot(SlotIndex::new(u16::MAX));
                }
                let indexed = spent;
                self.insert_receiver(Box::new(ReceiverStream {
                    filed,
                    window,
                    custody,
                    introducer,
                    spent,
                    indexed,
                }));
            }
        }
        Ok(key)
    }
}
