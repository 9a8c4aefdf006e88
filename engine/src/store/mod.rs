//! Durable records: one file a record, in one directory that this store owns alone.
//!
//! Promise: after any crash every record is whole, at its previous or its new value. Nothing is
//! ever evicted: a write beyond the budget fails and changes nothing. The directory is read once, at open. A record
//! that cannot be believed is kept, named and never served.
//!
//! The store knows record names and bytes; what a value means is its engine's.

mod bounded;
pub mod bugs;
mod claim;
mod error;
pub mod frame;
pub mod look;
pub mod name;
mod open;
#[cfg(test)]
mod tests;
mod write;

pub use error::{BatchError, OpenError, StoreError};
pub(crate) use write::roles;

use crate::bugs::Bugs;
use crate::host::Host;
use crate::host::disk::{DiskErrorKind, DiskPath, FileHandle};
use crate::host::observe::{BatchNumber, RecordName, Roles, Table};
use bytes::Bytes;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The budget of a store: 40 MiB of record files.
pub const CAPACITY_BYTES: u64 = 40 * 1024 * 1024;

/// How many files of one batch, or of the scan, are worked on at a time, unless the machine specifies another number.
pub const CONCURRENT_FILES: usize = 32;

/// One record: what it is filed under, and its value.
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
    /// Whose record, for an onlooker.
    pub table: Table,
    /// What to write.
    pub record: Record,
}

/// A record to remove.
#[derive(Clone, Copy, Debug)]
pub struct Removal {
    /// The record's name.
    pub name: RecordName,
    /// Whose record, for an onlooker.
    pub table: Table,
}

/// How a store is opened.
#[derive(Clone, Copy, Debug)]
pub struct StoreConfig {
    /// The budget: sum of the record files' lengths in bytes.
    pub capacity_bytes: u64,
    /// Known-bad behaviours; none in a real node.
    pub bugs: Bugs,
}

impl Default for StoreConfig {
    fn default() -> Self {
        Self { capacity_bytes: CAPACITY_BYTES, bugs: Bugs::NONE }
    }
}

/// What the one scan at open found, each list in the order of names.
#[derive(Clone, Debug, Default)]
pub struct Scan {
    /// Whole records, each filed under its own name.
    pub records: Vec<StoredRecord>,
    /// Bad records found by the store: names that must not be served.
    pub bad: Vec<BadRecord>,
}

/// A whole record and the batch that wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    /// Its name.
    pub name: RecordName,
    /// Storage key and value.
    pub record: Record,
    /// The batch that wrote this value.
    pub generation: BatchNumber,
}

/// A record that cannot be believed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadRecord {
    /// The name in whose place it lies.
    pub name: RecordName,
    /// What is wrong with it.
    pub reason: BadReason,
    /// The storage key of this name, where the bytes still spell it; of another name, where the record is misfiled.
    pub storage_key: Option<Arc<str>>,
}

crate::named! {
    /// What is wrong with a record that cannot be believed.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    pub enum BadReason {
        /// Its bytes are not one whole record: torn, corrupt, or of another build.
        #[error("undecodable: {0}")]
        Undecodable(frame::FrameError) = "undecodable",
        /// It could not be read: any error except a missing entry or a lack of resources, which fails the open.
        #[error("unreadable: {0}")]
        Unreadable(DiskErrorKind) = "unreadable",
        /// It is whole, and is the record of another name.
        #[error("misfiled: it is the record of another key")]
        Misfiled = "misfiled",
        /// Its presence marker is there and it is gone.
        #[error("missing: there is a marker, but no record")]
        Missing = "missing",
    }
}

/// An open store. Owned by one writer; it gives no reads, because its owner holds everything in memory. Only an injected bug
/// has a second writer of the same directory.
#[derive(Debug)]
#[cfg_attr(feature = "bugs", derive(Clone))]
pub struct FileStore {
    host: Host,
    root: DiskPath,
    capacity_bytes: u64,
    bugs: Bugs,
    lock: FileHandle,
    /// Length of every record file that the owner knows of, as of the last durable batch.
    index: IndexMap<RecordName, u64, FxBuildHasher>,
    /// Names of bad records: kept, never overwritten, never removed.
    unavailable: BTreeSet<RecordName>,
    /// Sum of the lengths in `index` and of the bad records' files.
    used_bytes: u64,
    /// The last durable batch.
    durable: BatchNumber,
    /// The number of the first batch of this life.
    next_batch: BatchNumber,
    /// Records that became durable without a marker: `finish_batch` marks them.
    unmarked: Vec<(RecordName, Roles)>,
    /// Names without a record in `index` whose file may be there: `finish_batch` unlinks them.
    unremoved: BTreeSet<RecordName>,
    /// Markers created since the last directory flush that succeeded.
    fresh_markers: Vec<RecordName>,
    /// Markers of which nobody knows what a power failure would leave: the next batch writes each of them anew.
    unknown_markers: BTreeSet<RecordName>,
}

impl FileStore {
    /// The number of the next batch when the store was opened: one above the highest generation that the scan found.
    pub const fn next_batch(&self) -> BatchNumber {
        self.next_batch
    }

    /// Bytes of all record files, as of the last durable batch.
    #[cfg(test)]
    pub(super) const fn used_bytes(&self) -> u64 {
        self.used_bytes
    }

    /// Records in the store, as of the last durable batch; bad records are excluded.
    #[cfg(test)]
    pub(super) fn records(&self) -> usize {
        self.index.len()
    }

    /// From here on the owner may write over the records that cannot be believed, or remove them. What they take of the budget
    /// counts until the next open.
    pub fn give_up_bad_records(&mut self) {
        self.index.extend(std::mem::take(&mut self.unavailable).into_iter().map(|name| (name, 0)));
    }

    /// Gives the directory up, for another owner to open: nothing may be asked of this store any more.
    pub fn close(&self) {
        self.host.close(self.lock);
    }
}
