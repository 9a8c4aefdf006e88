//! A durable record store: one file per record, in a directory that the store owns exclusively.
//!
//! After any crash, every record is intact and has its previous or its new value. Nothing is evicted: a write
//! that exceeds the budget fails and changes nothing. The directory is read only once, by the *scan* at open.
//! A damaged or missing record is *bad*: it is kept and reported, but never served.
//!
//! A record's file is named after a hash of its *storage key*. An empty marker file beside it reveals if the
//! record is lost. Records are written in numbered batches. Values are opaque bytes that the engine
//! interprets.
//!
//! [`journal`] is an alternative that keeps all records in one file.
//!
//! Each change also names the `Table` (sender or receiver) of its record. The store only passes that on to
//! observers of its progress, such as the simulator.

mod backend;
mod bounded;
mod budget;
#[doc(hidden)]
pub mod bugs;
mod claim;
pub(crate) mod directory;
pub(crate) mod error;
#[doc(hidden)]
pub mod frame;
#[doc(hidden)]
pub mod inspect;
#[doc(hidden)]
pub mod journal;
mod leftovers;
mod markers;
#[doc(hidden)]
pub mod name;
mod note;
mod open;
mod repair;
mod space;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod watermark;
mod write;

pub(crate) use backend::Backend;
pub(crate) use error::{BatchError, OpenError, StoreError};
pub(crate) use space::Expired;
pub(crate) use watermark::Watermark;
pub(crate) use write::count_records_by_table;

use crate::bugs::Bugs;
use crate::host::Host;
use crate::host::disk::{DiskErrorKind, DiskPath};
use crate::host::observe::{BatchNumber, RecordName, Roles, Table};
use bytes::Bytes;
use claim::Lock;
use indexmap::IndexMap;
use note::Note;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeSet;
use std::sync::Arc;
use watermark::WatermarkFile;

/// The budget of a store: 40 MiB of record files.
pub(crate) const CAPACITY_BYTES: u64 = 40 * 1024 * 1024;

/// Default number of files that a batch or the scan works on concurrently. The host can override it.
pub const CONCURRENT_FILES: usize = 32;

/// A storage key and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The whole storage key; the record's name is the start of its hash. At most 65,535 bytes.
    pub storage_key: Arc<str>,
    /// The value, opaque to the store.
    pub value: Bytes,
}

/// A record to write. `name` must be [`name::record_name`] of the record's storage key.
#[derive(Clone, Debug)]
pub struct Put {
    /// The record's name.
    pub name: RecordName,
    /// The record's table, for observers.
    pub table: Table,
    /// What to write.
    pub record: Record,
}

/// A record to remove.
#[derive(Clone, Copy, Debug)]
pub struct Removal {
    /// The record's name.
    pub name: RecordName,
    /// The record's table, for observers.
    pub table: Table,
}

/// Options for opening a store.
#[derive(Clone, Copy, Debug)]
pub struct StoreConfig {
    /// The budget: sum of the record files' lengths in bytes.
    pub capacity_bytes: u64,
    /// Injected bugs; none in production.
    pub bugs: Bugs,
}

impl Default for StoreConfig {
    fn default() -> Self {
        Self { capacity_bytes: CAPACITY_BYTES, bugs: Bugs::NONE }
    }
}

/// The result of the scan at open. Both lists are sorted by name.
#[derive(Clone, Debug, Default)]
pub struct Scan {
    /// Valid records whose file name matches their storage key.
    pub records: Vec<StoredRecord>,
    /// Damaged or missing records, which must not be served.
    pub bad: Vec<BadRecord>,
    /// How far the owner has forgotten.
    pub watermark: Watermark,
}

/// A valid record and the batch that wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    /// Its name.
    pub name: RecordName,
    /// Storage key and value.
    pub record: Record,
    /// The batch that wrote this value.
    pub generation: BatchNumber,
}

/// A damaged or missing record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadRecord {
    /// The name of its file.
    pub name: RecordName,
    /// What is wrong with it.
    pub reason: BadReason,
    /// Its storage key, if that can be recovered. For a misfiled record, this is the key in the file, which
    /// belongs to another name.
    pub storage_key: Option<Arc<str>>,
}

crate::named! {
    /// Why a record is bad.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    pub enum BadReason {
        /// The file is torn, corrupt or in another format version.
        #[error("undecodable: {0}")]
        Undecodable(frame::FrameError) = "undecodable",
        /// Reading it failed. This excludes a missing entry, and a lack of resources, which fails the whole
        /// open.
        #[error("unreadable: {0}")]
        Unreadable(DiskErrorKind) = "unreadable",
        /// The file is valid, but its storage key belongs to another name.
        #[error("misfiled: it is the record of another key")]
        Misfiled = "misfiled",
        /// The marker exists, but the record does not.
        #[error("missing: there is a marker, but no record")]
        Missing = "missing",
    }
}

/// An open store, owned by a single writer. It has no read methods, because its owner keeps all state in
/// memory. It is `Clone` only for an injected bug that needs a second writer.
#[derive(Debug)]
#[cfg_attr(feature = "bugs", derive(Clone))]
pub struct FileStore {
    host: Host,
    root: DiskPath,
    capacity_bytes: u64,
    bugs: Bugs,
    note: Note,
    watermark: WatermarkFile,
    lock: Lock,
    /// Set while a batch is written or finished. If that is cancelled, the other fields no longer describe the disk.
    is_busy: bool,
    /// The file length of each record that may be replaced or removed, as of the last durable batch.
    index: IndexMap<RecordName, u64, FxBuildHasher>,
    /// Names of bad records: kept, never overwritten, never removed.
    bad_records: BTreeSet<RecordName>,
    /// The bad records that got no marker, because they may not be durable. One that is given up stays here until
    /// it is written or removed.
    unmarked_bad_records: BTreeSet<RecordName>,
    /// Sum of the lengths in `index` and of the bad records' files.
    used_bytes: u64,
    /// The last durable batch.
    last_durable_batch: BatchNumber,
    /// The number of the first batch of this boot.
    next_batch: BatchNumber,
    /// New records that are durable and still need a marker, which `finish_batch` creates. The `Roles` only
    /// tells observers whether the marker belongs to a sender record or to a receiver record.
    unmarked: Vec<(RecordName, Roles)>,
    /// Records that may still have a file although they were removed, or although the batch that added them
    /// failed. They are not in `index`, and `finish_batch` unlinks them.
    pending_unlinks: BTreeSet<RecordName>,
    /// Markers created since the last directory flush that succeeded.
    unflushed_markers: Vec<RecordName>,
    /// Markers that may or may not exist after a power failure, because creating, removing or flushing them
    /// failed. The next batch rewrites them.
    unknown_markers: BTreeSet<RecordName>,
    /// Records whose visible file may not be durable, because a batch failed or the open could not read it.
    uncertain_records: BTreeSet<RecordName>,
    /// See [`leftovers`]. Each stays here until a flush has followed its removal.
    leftovers: BTreeSet<RecordName>,
    /// Whether a file was unlinked since the last directory flush, so that its space may not be free yet.
    has_unflushed_unlinks: bool,
    /// Temporary files whose removal has failed. A full disk or the next open tries again.
    stale_temporaries: BTreeSet<DiskPath>,
    /// What the open has yet to write. No batch is written before that.
    repairs: Option<Box<repair::Repairs>>,
}

impl FileStore {
    /// The number of the next batch when the store was opened: one above the highest generation that the scan
    /// found.
    pub const fn next_batch(&self) -> BatchNumber {
        self.next_batch
    }

    /// The bytes that count against the budget.
    #[cfg(test)]
    pub(super) const fn used_bytes(&self) -> u64 {
        self.used_bytes
    }

    /// Records in the store, as of the last durable batch; bad records are excluded.
    #[cfg(test)]
    pub(super) fn records(&self) -> usize {
        self.index.len()
    }

    /// Lets the owner overwrite or remove the bad records. Their files count against the budget until the
    /// next open.
    pub fn give_up_bad_records(&mut self) {
        // `used_bytes` includes these files, but their individual lengths were not kept. They enter the
        // index with a length of zero, so a batch that replaces or removes one subtracts nothing for it.
        // One without a marker stays out, so that it is marked like a new record once it is written.
        let bad_records = &std::mem::take(&mut self.bad_records) - &self.unmarked_bad_records;
        self.index.extend(bad_records.into_iter().map(|name| (name, 0)));
    }

    /// Releases the directory's lock, as dropping the store does. Later batches fail.
    pub fn close(&self) {
        self.note.close();
        self.lock.close();
    }
}
