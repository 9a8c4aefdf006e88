//! Writing one batch, in the order that keeps every crash point safe.
//!
//! Promise: when [`FileStore::write_batch`] returns, every value of the batch survives any crash. When it fails, the
//! owner goes back to the values before it, and every name of which the disk's truth is not known any more is written
//! anew before the next batch is reported.

use super::bounded::{all, each};
use super::claim::create_directories;
use super::name::{marker_path, marker_temporary_path, record_name, record_path, temporary_path};
use super::{BatchError, FileStore, Put, Removal, StoreError, frame};
use crate::bugs::Bug;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use crate::host::observe::{BatchNumber, CommitEvent, RecordName, Roles, Step};
use bytes::Bytes;
use std::collections::BTreeSet;

impl FileStore {
    /// Writes a batch and returns once it is durable: temporaries, each flushed; the removed records' markers
    /// unlinked; renames, in order; one flush of the directory. A name stands in at most one of both lists, once.
    /// [`FileStore::finish_batch`] must follow before the next batch.
    ///
    /// # Errors
    /// [`BatchError`]; the store then stands as before the batch, but for what the error says may have landed.
    pub async fn write_batch(
        &mut self,
        batch: BatchNumber,
        puts: &[Put],
        removals: &[Removal],
    ) -> Result<(), BatchError> {
        crate::self_assert!(puts.iter().all(|put| put.name == record_name(&put.record.storage_key)));
        let temporaries: Vec<DiskPath> =
            puts.iter().map(|put| temporary_path(&self.root, put.name, batch)).collect();
        // How many are renamed; `None` as long as no record can stand in its place.
        let mut renamed = None;
        if self.bugs.has(Bug::VanishedRootRecreated) {
            // What comes of it is told by the operations that follow.
            let _ = create_directories(&self.host, &self.root).await;
        }
        let written = self.write_to_flush(batch, puts, removals, &temporaries, &mut renamed).await;
        let Err(source) = written else {
            self.settle(batch, puts, removals);
            return Ok(());
        };
        let landed = renamed.is_some();
        if landed {
            self.doubt(puts, removals);
        }
        if !matches!(source, StoreError::StorageRootMissing { .. }) {
            // Best effort: what stays is removed by the next open.
            let left = &temporaries[renamed.unwrap_or(0)..];
            each(&self.host, left.iter().map(|path| self.host.remove(path)), |_| true).await;
        }
        Err(BatchError { batch, landed, source })
    }

    /// What follows a durable batch without a flush of its own: the new records' markers, and the removed records'
    /// files. The next batch's flush, or the next open's, covers these. No error here fails anything: the next batch
    /// tries again, and an open heals it.
    pub async fn finish_batch(&mut self) {
        self.create_markers().await;
        let gone = std::mem::take(&mut self.unremoved);
        let mut left = BTreeSet::new();
        let unlink = async |name: RecordName| (name, self.host.remove(&self.removed_last(name)).await);
        let ended = |(name, removed)| {
            if absent_is_fine(removed).is_err() {
                left.insert(name);
            }
            true
        };
        each(&self.host, gone.into_iter().map(unlink), ended).await;
        self.unremoved = left;
    }

    /// Of a record that is removed, the marker goes before the flush, and the record after it: at no moment may a power
    /// failure leave the marker alone.
    fn removed_first(&self, name: RecordName) -> DiskPath {
        let record_first = self.bugs.has(Bug::RecordRemovedBeforeMarker);
        if record_first { record_path(&self.root, name) } else { marker_path(&self.root, name) }
    }

    fn removed_last(&self, name: RecordName) -> DiskPath {
        let record_first = self.bugs.has(Bug::RecordRemovedBeforeMarker);
        if record_first { marker_path(&self.root, name) } else { record_path(&self.root, name) }
    }

    async fn write_to_flush(
        &mut self,
        batch: BatchNumber,
        puts: &[Put],
        removals: &[Removal],
        temporaries: &[DiskPath],
        renamed: &mut Option<usize>,
    ) -> Result<(), StoreError> {
        self.within_budget(puts)?;
        let removed: Vec<RecordName> = removals
            .iter()
            .map(|removal| removal.name)
            .filter(|name| self.index.contains_key(name))
            .collect();
        if puts.is_empty() && removed.is_empty() && self.unknown_markers.is_empty() {
            return Ok(());
        }
        let written = puts.iter().zip(temporaries).map(|(put, path)| self.write_put(batch, put, path));
        all(&self.host, written).await.map_err(|error| self.named(error))?;
        *renamed = Some(0);
        let redone = self.redo_unknown_markers(&removed).await?;
        for name in &removed {
            absent_is_fine(self.host.remove(&self.removed_first(*name)).await)?;
        }
        for (at, (put, temporary)) in puts.iter().zip(temporaries).enumerate() {
            self.host.rename(temporary, &record_path(&self.root, put.name)).await?;
            *renamed = Some(at + 1);
            self.step(Step::Renamed, batch, Roles::of([put.table]));
        }
        if self.bugs.has(Bug::OneFlushForMarkerAndRecord) {
            self.unmarked.extend(self.new_records(puts));
            self.create_markers().await;
        }
        if !self.bugs.has(Bug::NoDirectoryFlush) {
            self.flush_root().await.map_err(|error| self.named(error))?;
        }
        for name in redone {
            self.unknown_markers.remove(&name);
        }
        self.step(Step::DirectoryFlushed, batch, roles(puts, removals));
        Ok(())
    }

    /// Refuses what would pass the budget or overwrite a bad record, before anything is done. A removed
    /// record still counts: its file leaves only after the batch.
    fn within_budget(&self, puts: &[Put]) -> Result<(), StoreError> {
        let capacity = self.capacity_bytes;
        let mut required = self.used_bytes;
        for put in puts {
            if self.unavailable.contains(&put.name) {
                return Err(StoreError::RecordUnavailable { record: put.name });
            }
            let length = frame::length(&put.record);
            if length > capacity {
                return Err(StoreError::StorageValueExceedsCapacity { record: put.name, length, capacity });
            }
            required = required + length - self.index.get(&put.name).copied().unwrap_or(0);
        }
        if required > capacity {
            return Err(StoreError::StorageBudgetExhausted { used: self.used_bytes, required, capacity });
        }
        Ok(())
    }

    async fn write_put(&self, batch: BatchNumber, put: &Put, path: &DiskPath) -> Result<(), DiskError> {
        let bytes = frame::encode(batch, self.durable, &put.record);
        self.write_temporary(path.clone(), bytes).await?;
        self.step(Step::TemporaryFlushed, batch, Roles::of([put.table]));
        Ok(())
    }

    /// One temporary, whole and durable under a name that no record has. After a failed flush its bytes are never
    /// flushed again: the next batch writes another file.
    pub(super) async fn write_temporary(&self, path: DiskPath, bytes: Bytes) -> Result<(), DiskError> {
        let file = self.host.create(&path).await?;
        let mut written = self.host.write(file, 0, bytes).await;
        if written.is_ok() && !self.bugs.has(Bug::NoFlushBeforeRename) {
            written = self.host.flush(file).await;
            if written.is_err() && self.bugs.has(Bug::FailedFlushRetried) {
                written = self.host.flush(file).await;
            }
        }
        self.host.close(file);
        written
    }

    /// Writes every unknown marker anew, so that this batch's flush decides what a power failure leaves of it. One
    /// that must be absent before its record is removed is created and unlinked, which is a change of the directory
    /// whatever it held; one that must be present is renewed. Only the first kind can fail a batch.
    async fn redo_unknown_markers(&self, removed: &[RecordName]) -> Result<Vec<RecordName>, DiskError> {
        let mut redone = Vec::new();
        for name in &self.unknown_markers {
            let path = marker_path(&self.root, *name);
            if removed.contains(name) || !self.index.contains_key(name) {
                self.create_marker(&path).await?;
                absent_is_fine(self.host.remove(&path).await)?;
                redone.push(*name);
            } else if self.renew_marker(*name).await.is_ok() {
                redone.push(*name);
            }
        }
        Ok(redone)
    }

    async fn create_markers(&mut self) {
        let unmarked = std::mem::take(&mut self.unmarked);
        let (mut fresh, mut unknown) = (Vec::new(), Vec::new());
        let ended = |(name, created): (RecordName, Result<(), DiskError>)| {
            if created.is_ok() { &mut fresh } else { &mut unknown }.push(name);
            true
        };
        each(&self.host, unmarked.into_iter().map(|(name, roles)| self.mark(name, roles)), ended).await;
        self.fresh_markers.extend(fresh);
        self.unknown_markers.extend(unknown);
    }

    async fn mark(&self, name: RecordName, roles: Roles) -> (RecordName, Result<(), DiskError>) {
        let created = self.create_marker(&marker_path(&self.root, name)).await;
        if created.is_ok() {
            self.step(Step::Marked, self.durable, roles);
        }
        (name, created)
    }

    pub(super) async fn create_marker(&self, path: &DiskPath) -> Result<(), DiskError> {
        let file = self.host.create(path).await?;
        self.host.close(file);
        Ok(())
    }

    /// Puts a new file in the marker's place, a name change that the next flush covers whatever became of the old
    /// one's. A rename over a name leaves the old or the new and never neither: at no moment is the record unmarked.
    pub(super) async fn renew_marker(&self, name: RecordName) -> Result<(), DiskError> {
        let temporary = marker_temporary_path(&self.root, name);
        self.create_marker(&temporary).await?;
        self.host.rename(&temporary, &marker_path(&self.root, name)).await
    }

    /// Flushes the directory. After a failure nobody knows which of the names touched since the last flush a power
    /// failure would leave.
    pub(super) async fn flush_root(&mut self) -> Result<(), DiskError> {
        let flushed = self.host.flush_directory(&self.root).await;
        if flushed.is_err() && !self.bugs.has(Bug::MarkerTrustedAfterFailedFlush) {
            self.unknown_markers.extend(self.fresh_markers.iter().copied());
        }
        self.fresh_markers.clear();
        flushed
    }

    /// The batch is durable: from here on its values are the store's.
    fn settle(&mut self, batch: BatchNumber, puts: &[Put], removals: &[Removal]) {
        self.durable = batch;
        if !self.bugs.has(Bug::OneFlushForMarkerAndRecord) {
            self.unmarked.extend(self.new_records(puts));
        }
        for put in puts {
            let length = frame::length(&put.record);
            let replaced = self.index.insert(put.name, length).unwrap_or(0);
            self.used_bytes = self.used_bytes + length - replaced;
            self.unremoved.remove(&put.name);
        }
        for removal in removals {
            if let Some(length) = self.index.swap_remove(&removal.name) {
                self.used_bytes -= length;
                self.unremoved.insert(removal.name);
            }
        }
        crate::self_assert!(self.used_bytes <= self.capacity_bytes);
    }

    /// The batch failed after its names were touched. Its owner rewrites the records that it still has; what is left
    /// to the store is a new record that may have landed and has no owner, and the markers of records that stay.
    fn doubt(&mut self, puts: &[Put], removals: &[Removal]) {
        let landed = puts.iter().map(|put| put.name).filter(|name| !self.index.contains_key(name));
        self.unremoved.extend(landed);
        if !self.bugs.has(Bug::MarkerTrustedAfterFailedFlush) {
            let kept =
                removals.iter().map(|removal| removal.name).filter(|name| self.index.contains_key(name));
            self.unknown_markers.extend(kept);
        }
    }

    fn new_records(&self, puts: &[Put]) -> Vec<(RecordName, Roles)> {
        puts.iter()
            .filter(|put| !self.index.contains_key(&put.name))
            .map(|put| (put.name, Roles::of([put.table])))
            .collect()
    }

    /// A name that cannot be created or flushed for want of its directory means that the directory is gone.
    fn named(&self, error: DiskError) -> StoreError {
        if error.kind == DiskErrorKind::NotFound {
            StoreError::StorageRootMissing { root: self.root.clone() }
        } else {
            StoreError::Disk(error)
        }
    }

    pub(super) fn step(&self, step: Step, batch: BatchNumber, roles: Roles) {
        self.host.observe(CommitEvent::Step { step, batch, roles });
    }
}

pub(super) fn absent_is_fine(removed: Result<(), DiskError>) -> Result<(), DiskError> {
    removed.or_else(|error| if error.kind == DiskErrorKind::NotFound { Ok(()) } else { Err(error) })
}

/// The roles that a batch serves.
pub(crate) fn roles(puts: &[Put], removals: &[Removal]) -> Roles {
    Roles::of(puts.iter().map(|put| put.table).chain(removals.iter().map(|removal| removal.table)))
}
