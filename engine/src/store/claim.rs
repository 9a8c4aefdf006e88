//! Locks and lists a store's directory, which is the first step of an open.
//!
//! Records, markers, notes and temporary files are created only after an open has flushed the whole path. A directory
//! without them may be one whose [creation](super::directory) an earlier boot has not finished.

use super::OpenError;
use super::directory::create_durably;
use super::name::{
    EXCESS_NOTE, EXCESS_NOTE_TEMPORARY, FileName, JOURNAL, JOURNAL_FENCE, JOURNAL_MARKER, JOURNAL_TEMPORARY,
    note_budget,
};
use super::watermark::WatermarkFile;
use crate::bugs::{Bug, Bugs};
use crate::host::Host;
use crate::host::disk::{DirectoryEntry, DiskError, DiskErrorKind, DiskPath, EntryKind};
use crate::host::observe::RecordName;
use crate::host::owned::OwnedHandle;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The lock of a store's directory.
pub(super) type Lock = Arc<OwnedHandle>;

/// The directory entry that has a record's name.
#[derive(Debug)]
pub(super) struct RecordEntry {
    pub(super) kind: EntryKind,
    /// Its length in bytes, or zero if that is unknown.
    pub(super) length: u64,
}

/// The store's own files in a listing of its directory.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) records: BTreeMap<RecordName, RecordEntry>,
    /// Names that have a marker: the empty file that reveals if a record is lost.
    pub(super) markers: BTreeSet<RecordName>,
    /// Temporary files left by interrupted writes.
    pub(super) temporaries: Vec<DiskPath>,
    /// The budget of each note. There can be several if an open has changed the budget.
    pub(super) note_budgets: Vec<u64>,
    pub(super) watermark: WatermarkFile,
    pub(super) has_excess_note: bool,
    pub(super) has_journal: bool,
    pub(super) has_journal_marker: bool,
    pub(super) has_journal_fence: bool,
}

impl Listing {
    /// Lists the directory.
    pub(super) async fn read(host: &Host, root: &DiskPath) -> Result<Self, DiskError> {
        let mut listing = Listing::default();
        for DirectoryEntry { name, kind, length } in host.list(root).await? {
            if listing.add_shared_file(root, &name) {
                continue;
            }
            match FileName::parse(&name) {
                FileName::Record(record) => {
                    listing.records.insert(record, RecordEntry { kind, length: length.unwrap_or(0) });
                }
                FileName::Marker(record) => {
                    listing.markers.insert(record);
                }
                FileName::Temporary(_) => match note_budget(&name) {
                    Some(budget) => listing.note_budgets.push(budget),
                    None => listing.temporaries.push(root.join(&name)),
                },
                FileName::Foreign => listing.watermark.add_listed(name),
            }
        }
        Ok(listing)
    }

    /// Adds a file that belongs to the whole store. Returns false for any other.
    fn add_shared_file(&mut self, root: &DiskPath, name: &str) -> bool {
        match name {
            EXCESS_NOTE => self.has_excess_note = true,
            JOURNAL => self.has_journal = true,
            JOURNAL_MARKER => self.has_journal_marker = true,
            JOURNAL_FENCE => self.has_journal_fence = true,
            JOURNAL_TEMPORARY | EXCESS_NOTE_TEMPORARY => self.temporaries.push(root.join(name)),
            // An earlier release takes a damaged marker or fence for a bad record, and marks it.
            _ if matches!(name.strip_suffix(".p"), Some(JOURNAL_MARKER | JOURNAL_FENCE)) => {
                self.temporaries.push(root.join(name));
            }
            _ => return false,
        }
        true
    }

    /// Implements the injected bug `JournalUnknown`: the marker and the fence are ordinary records, and the
    /// journal is foreign.
    pub(super) fn forget_journal(&mut self) {
        self.has_journal = false;
        let has_marker = std::mem::take(&mut self.has_journal_marker);
        let has_fence = std::mem::take(&mut self.has_journal_fence);
        for (name, exists) in [(JOURNAL_MARKER, has_marker), (JOURNAL_FENCE, has_fence)] {
            if exists && let FileName::Record(record) = FileName::parse(name) {
                self.records.insert(record, RecordEntry { kind: EntryKind::File, length: 0 });
            }
        }
    }

    /// Total length of the record files.
    pub(super) fn record_bytes(&self) -> u64 {
        self.records.values().map(|entry| entry.length).sum()
    }

    /// Records without a marker.
    pub(super) fn unmarked(&self) -> impl Iterator<Item = RecordName> {
        self.records.keys().copied().filter(|name| !self.markers.contains(name))
    }

    /// Whether the directory's records are in a journal, or are being moved into one.
    pub(super) const fn is_journal(&self) -> bool {
        self.has_journal || self.has_journal_marker || self.has_journal_fence
    }

    /// Fails if the records are in a journal, which would otherwise look like an empty store of files.
    pub(super) fn require_files(&self, root: &DiskPath) -> Result<(), DiskError> {
        if !self.is_journal() {
            return Ok(());
        }
        let operation = "open a guard's journal as a store of files; use `Guard::open_journal` for";
        Err(DiskError { kind: DiskErrorKind::WrongKind, operation, path: root.join(JOURNAL) })
    }

    /// Whether an open has succeeded here before. Only an open store creates these files.
    fn has_store_files(&self) -> bool {
        self.is_journal()
            || !self.note_budgets.is_empty()
            || !(self.records.is_empty() && self.markers.is_empty() && self.temporaries.is_empty())
    }
}

/// Locks and lists the store's directory, which it creates if necessary.
pub(super) async fn claim(host: &Host, root: &DiskPath, bugs: Bugs) -> Result<(Lock, Listing), OpenError> {
    match lock_and_list(host, root, bugs).await {
        Ok((lock, listing)) if listing.has_store_files() || bugs.has(Bug::ListingErrorSkipped) => {
            return Ok((lock, listing));
        }
        Ok(_) | Err(OpenError::RootMissing { .. }) => {}
        Err(error) => return Err(error),
    }
    create_durably(host, &DiskPath::root(), root.as_str(), /* is_caller_locking */ false, bugs).await?;
    lock_and_list(host, root, bugs).await
}

/// Locks the directory, then lists it.
///
/// # Errors
/// [`OpenError`]; `RootMissing` if the directory does not exist.
pub(super) async fn lock_and_list(
    host: &Host,
    root: &DiskPath,
    bugs: Bugs,
) -> Result<(Lock, Listing), OpenError> {
    let lock = host.lock_directory(root).await.map_err(|error| match error.kind {
        DiskErrorKind::NotFound => OpenError::RootMissing { root: root.clone() },
        DiskErrorKind::Locked => OpenError::Locked { root: root.clone() },
        _ => error.into(),
    })?;
    let lock = Arc::new(host.own(lock));
    match Listing::read(host, root).await {
        Ok(listing) => Ok((lock, listing)),
        Err(_) if bugs.has(Bug::ListingErrorSkipped) => Ok((lock, Listing::default())),
        Err(error) => Err(error.into()),
    }
}
