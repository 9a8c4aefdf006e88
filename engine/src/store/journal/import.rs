//! Moves a directory from a store of files to a journal, so that it never has two stores that can be opened.
//!
//! Each of these steps is durable before the next begins:
//!
//! 1. The *fence* is created, and releases that know only files refuse the directory.
//! 2. The journal is written, with the records of the files.
//! 3. The marker is created. It refuses those releases too, and reveals if the journal is lost.
//! 4. The files and the fence are deleted.
//!
//! The files count until the marker exists. 0.1.4 had no fence, so an earlier release may have continued
//! with them beside a journal. Either can then be the newer, so they are merged.

use super::block::{Entry, MAX_ENTRY_BYTES};
use super::{Journal, Records};
use crate::host::Host;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use crate::host::observe::{BatchNumber, RecordName, Step};
use crate::self_assert;
use crate::store::bounded::try_run_all;
use crate::store::claim::Listing;
use crate::store::name::{
    EXCESS_NOTE, JOURNAL_FENCE, marker_path, note_path, record_name, record_path, temporary_path,
};
use crate::store::write::{ignore_directory, remove_entry};
use crate::store::{BadReason, BadRecord, FileStore, OpenError, Record, StoreConfig, StoredRecord, frame};
use bytes::Bytes;

/// The storage keys whose record names are those of the marker and of the fence.
pub(super) const MARKER_KEY: &str = "groundhog:journal";
pub(super) const FENCE_KEY: &str = "groundhog:journal-import";

impl Journal {
    /// Adds the records that are stored as files to `records`. A damaged or missing one stays damaged.
    pub(super) async fn import(&self, listing: &mut Listing, records: &mut Records) -> Result<(), OpenError> {
        self_assert!(!listing.has_journal_marker, "files count only until the marker exists");
        let mut files =
            FileStore::new(&self.host, self.root.clone(), StoreConfig::default(), self.lock.clone());
        let scan = files.scan(listing).await?;
        let error =
            |kind, operation, name| DiskError { kind, operation, path: record_path(&self.root, name) };
        for StoredRecord { name, record, .. } in scan.records {
            let entry = Entry::Put(record);
            if entry.encoded_length() > MAX_ENTRY_BYTES {
                let operation = "import a record that is too long for a guard's journal,";
                return Err(error(DiskErrorKind::WrongKind, operation, name).into());
            }
            self.merge_into(records, name, entry);
        }
        for BadRecord { name, reason, storage_key } in scan.bad {
            let entry = match reason {
                // The next attempt may be able to read it.
                BadReason::Unreadable(kind) => return Err(error(kind, "import", name).into()),
                // The key in the file belongs to another record.
                BadReason::Misfiled => Entry::Damaged(None),
                BadReason::Undecodable(_) | BadReason::Missing => Entry::Damaged(storage_key),
            };
            let fits = entry.encoded_length() <= MAX_ENTRY_BYTES;
            self.merge_into(records, name, if fits { entry } else { Entry::Damaged(None) });
        }
        Ok(())
    }

    fn merge_into(&self, records: &mut Records, name: RecordName, imported: Entry) {
        let entry = match records.get(&name) {
            None => imported,
            Some(existing) => match (self.config.schema.merge)([existing.record(), imported.record()]) {
                Some(record) => Entry::Put(record),
                None => Entry::Damaged(existing.storage_key().or(imported.storage_key()).cloned()),
            },
        };
        self_assert!(entry.encoded_length() <= MAX_ENTRY_BYTES);
        records.insert(name, entry);
    }

    /// Durably writes the fence or the marker. To a release that does not know journals, it is a record with
    /// the last possible batch number, which makes that release refuse the directory.
    pub(super) async fn write_stop_record(&self, storage_key: &str) -> Result<(), DiskError> {
        self_assert!(storage_key == FENCE_KEY || self.tail.is_some(), "the marker precedes its journal");
        let record = Record { storage_key: storage_key.into(), value: Bytes::new() };
        let name = record_name(storage_key);
        let temporary = temporary_path(&self.root, name, BatchNumber(0));
        self.write_temporary(&temporary, frame::encode(BatchNumber(u64::MAX), BatchNumber(0), &record))
            .await?;
        self.host.rename(&temporary, &record_path(&self.root, name)).await?;
        self.report_open_step(Step::OpenMarked);
        self.host.flush_directory(&self.root).await
    }

    /// Deletes the files of imported records, and the fence. They no longer count, so this needs no flush.
    pub(super) async fn remove_imported(&self, listing: &Listing) -> Result<(), DiskError> {
        self_assert!(self.tail.is_some(), "files are deleted before their journal is durable");
        let fence = listing.has_journal_fence.then(|| self.root.join(JOURNAL_FENCE));
        let files = self.record_paths(listing).chain(self.marker_and_note_paths(listing));
        self.remove_all(files.chain(fence).collect()).await
    }

    /// Deletes the imported files that a crash has left, which can take the space that a compaction needs.
    ///
    /// The journal's marker may not be durable, so the files may count again. The fence therefore stays, and no
    /// record is deleted before its own marker, which would make it look lost.
    pub(super) async fn remove_leftovers_of_import(&self) -> Result<(), DiskError> {
        let Some(listing) = &self.unfinished_open else { return Ok(()) };
        self_assert!(listing.has_journal_marker, "files are deleted before their journal is durable");
        self.remove_all(self.marker_and_note_paths(listing).collect()).await?;
        if !listing.records.is_empty() {
            self.host.flush_directory(&self.root).await?;
        }
        self.remove_all(self.record_paths(listing).collect()).await
    }

    fn record_paths(&self, listing: &Listing) -> impl Iterator<Item = DiskPath> {
        listing.records.keys().map(|name| record_path(&self.root, *name))
    }

    fn marker_and_note_paths(&self, listing: &Listing) -> impl Iterator<Item = DiskPath> {
        let markers = listing.markers.iter().map(|name| marker_path(&self.root, *name));
        let notes = listing.note_budgets.iter().map(|budget| note_path(&self.root, *budget));
        markers.chain(notes).chain(listing.has_excess_note.then(|| self.root.join(EXCESS_NOTE)))
    }

    async fn remove_all(&self, paths: Vec<DiskPath>) -> Result<(), DiskError> {
        let removals = Vec::from_iter(paths.into_iter().map(|path| remove_if_present(&self.host, path)));
        try_run_all(&self.host, removals.into_iter()).await
    }
}

async fn remove_if_present(host: &Host, path: DiskPath) -> Result<(), DiskError> {
    ignore_directory(remove_entry(host, &path).await)
}
