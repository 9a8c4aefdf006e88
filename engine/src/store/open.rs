//! Opening a store: what is found is made durable, checked and marked before anything is built on it.
//!
//! Promise: after an open that succeeded, everything that its scan gave survives any crash, and every record has its
//! presence marker. An open that could not see everything fails; it never shows a part.

use super::bounded::{all, each};
use super::claim::{Listing, claim};
use super::name::{marker_path, record_name, record_path, temporary_path};
use super::{BadReason, BadRecord, FileStore, OpenError, Scan, StoreConfig, StoredRecord, frame};
use crate::bugs::{Bug, Bugs};
use crate::host::Host;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath, EntryKind, FileHandle};
use crate::host::observe::{BatchNumber, RecordName, Roles, Step};
use bytes::Bytes;
use indexmap::IndexMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One file of the scan, read.
enum Found {
    Whole(frame::Frame),
    Bad(BadRecord),
    Absent,
}

/// Everything that the scan learned.
#[derive(Default)]
pub(super) struct Restored {
    pub(super) scan: Scan,
    /// The last batch of which some record says that it was durable.
    durable: BatchNumber,
}

impl FileStore {
    /// Opens the store in `root`, creating it where it is not, and scans it once: lock and list the directory, creating
    /// it and its ancestors anew where nothing of the store's is in it; flush the directory and every ancestor; remove
    /// stale temporaries; scan; mark unmarked records; flush.
    ///
    /// Records of the last batch are written anew, since a life that ended after a failed directory flush leaves names
    /// that are seen and will never be flushed. Each record carries the last batch that was durable when
    /// it was written, so no more than that batch and failed ones after it are rewritten.
    ///
    /// # Errors
    /// [`OpenError`]; nothing is held then, and the next open begins again.
    pub async fn open(
        host: &Host,
        root: DiskPath,
        config: StoreConfig,
    ) -> Result<(FileStore, Scan), OpenError> {
        let (lock, listing) = claim(host, &root, config.bugs).await?;
        let mut store = FileStore::new(host, root, config, lock);
        match store.restore(listing).await {
            Ok(scan) => Ok((store, scan)),
            Err(error) => {
                store.close();
                Err(error)
            }
        }
    }

    pub(super) fn new(host: &Host, root: DiskPath, config: StoreConfig, lock: FileHandle) -> Self {
        FileStore {
            host: host.clone(),
            root,
            capacity_bytes: config.capacity_bytes,
            bugs: config.bugs,
            lock,
            index: IndexMap::default(),
            unavailable: BTreeSet::new(),
            used_bytes: 0,
            durable: BatchNumber(0),
            next_batch: BatchNumber(0),
            unmarked: Vec::new(),
            unremoved: BTreeSet::new(),
            fresh_markers: Vec::new(),
            unknown_markers: BTreeSet::new(),
        }
    }

    /// The listing was read under the lock, so that the flush makes durable what it shows.
    async fn restore(&mut self, mut listing: Listing) -> Result<Scan, OpenError> {
        if self.bugs.has(Bug::MarkBeforeFlushAtOpen) {
            self.mark_unmarked(&listing).await?;
            listing = Listing::read(&self.host, &self.root).await?;
        }
        self.flush_directories().await?;
        for path in std::mem::take(&mut listing.temporaries) {
            self.host.remove(&path).await?;
            self.step(Step::OpenTemporaryRemoved, self.next_batch, Roles::default());
        }
        let (used, capacity) = (listing.bytes(), self.capacity_bytes);
        if used > capacity {
            return Err(OpenError::BudgetLowered { root: self.root.clone(), used, capacity });
        }
        let mut restored = self.scan(&mut listing).await?;
        self.rewrite_uncertain(&restored, &listing).await?;
        self.mark_unmarked(&listing).await?;
        self.flush_names().await?;
        if self.bugs.has(Bug::MemoryStoreAfterRestart) {
            (restored.scan, self.unavailable) = (Scan::default(), BTreeSet::new());
        }
        self.step(Step::Opened, self.next_batch, Roles::default());
        Ok(restored.scan)
    }

    /// The directory and every ancestor, deepest first: a directory's name lives in its parent.
    async fn flush_directories(&self) -> Result<(), OpenError> {
        let mut directory = Some(self.root.clone());
        while let Some(path) = directory {
            self.host.flush_directory(&path).await?;
            self.step(Step::OpenDirectoryFlushed, self.next_batch, Roles::default());
            directory = path.parent().filter(|_| !self.bugs.has(Bug::AncestorsNotFlushed));
        }
        Ok(())
    }

    /// Reads every record once. A marker whose record is not listed is looked for under the record's own name first:
    /// on a volume that ignores case, a file in upper case is still the record.
    pub(super) async fn scan(&mut self, listing: &mut Listing) -> Result<Restored, OpenError> {
        let unlisted: Vec<RecordName> =
            listing.markers.iter().copied().filter(|name| !listing.records.contains_key(name)).collect();
        let listed = listing.records.iter().map(|(name, (kind, _))| (*name, Some(*kind)));
        let names: Vec<_> = listed.chain(unlisted.into_iter().map(|name| (name, None))).collect();
        let mut found = BTreeMap::new();
        let mut restored = Restored::default();
        let jobs = names.iter().map(|(name, kind)| self.read(*name, *kind));
        each(&self.host, jobs, |(name, file)| {
            let goes_on = file.is_ok();
            found.insert(name, file);
            goes_on
        })
        .await;
        for (name, file) in found {
            self.sort(name, file?, listing, &mut restored);
        }
        self.next_batch = BatchNumber(1);
        if let Some(last) = restored.scan.records.iter().max_by_key(|record| record.generation) {
            let next = last.generation.0.checked_add(1);
            self.next_batch = BatchNumber(next.ok_or(OpenError::BatchesExhausted { record: last.name })?);
            self.durable = last.generation;
        }
        self.used_bytes = listing.bytes();
        Ok(restored)
    }

    fn sort(&mut self, name: RecordName, file: Found, listing: &mut Listing, restored: &mut Restored) {
        let bad = match file {
            Found::Whole(frame::Frame { header, record }) => {
                let (length, generation) = (frame::length(&record), header.generation);
                restored.durable = restored.durable.max(header.durable);
                self.index.insert(name, length);
                listing.records.insert(name, (EntryKind::File, length));
                restored.scan.records.push(StoredRecord { name, record, generation });
                return;
            }
            Found::Bad(bad) => {
                listing.records.entry(name).or_insert((EntryKind::File, 0));
                let is_undecodable = matches!(bad.reason, BadReason::Undecodable(_));
                Some(bad).filter(|_| !(is_undecodable && self.bugs.has(Bug::UndecodableRecordDiscarded)))
            }
            Found::Absent => {
                listing.records.remove(&name);
                let is_missing = listing.markers.contains(&name) && !self.bugs.has(Bug::LostRecordBeginsAnew);
                is_missing.then_some(BadRecord { name, reason: BadReason::Missing, storage_key: None })
            }
        };
        if let Some(bad) = bad {
            self.unavailable.insert(name);
            restored.scan.bad.push(bad);
        }
    }

    /// One record's file. `kind` is `None` where the listing does not show it.
    async fn read(
        &self,
        name: RecordName,
        kind: Option<EntryKind>,
    ) -> (RecordName, Result<Found, DiskError>) {
        let unreadable =
            |why| Found::Bad(BadRecord { name, reason: BadReason::Unreadable(why), storage_key: None });
        if kind == Some(EntryKind::Directory) {
            return (name, Ok(unreadable(DiskErrorKind::WrongKind)));
        }
        let found = match self.read_bytes(name).await {
            Ok(bytes) => Ok(judge(name, &bytes, self.bugs)),
            Err(error) => match error.kind {
                // A link that leads nowhere is an entry that cannot be read; a file that is not there is no entry.
                DiskErrorKind::NotFound if kind != Some(EntryKind::Other) => Ok(Found::Absent),
                // A lack of resources is no evidence of damage, and a bad record may get cleared or overwritten.
                DiskErrorKind::BadHandle => Err(error),
                why => Ok(unreadable(why)),
            },
        };
        (name, found)
    }

    async fn read_bytes(&self, name: RecordName) -> Result<Bytes, DiskError> {
        let file = self.host.open(&record_path(&self.root, name)).await?;
        let bytes = self.host.read(file).await;
        self.host.close(file);
        bytes
    }

    /// Writes anew what an earlier life may have left seen but never to be flushed: records above the last batch
    /// known durable, and the markers that its flush, or a later one, should have covered.
    async fn rewrite_uncertain(&mut self, restored: &Restored, listing: &Listing) -> Result<(), OpenError> {
        let records = &restored.scan.records;
        let uncertain: Vec<&StoredRecord> =
            records.iter().filter(|record| record.generation > restored.durable).collect();
        let temporary = |name| temporary_path(&self.root, name, self.next_batch);
        let rewritten = uncertain.iter().map(|record| {
            let bytes = frame::encode(record.generation, restored.durable, &record.record);
            self.write_temporary(temporary(record.name), bytes)
        });
        all(&self.host, rewritten).await?;
        for record in &uncertain {
            self.host.rename(&temporary(record.name), &record_path(&self.root, record.name)).await?;
            self.step(Step::OpenRewritten, self.next_batch, Roles::default());
        }
        if !uncertain.is_empty() {
            // A marker is created only after its record's name is durable.
            self.flush_names().await?;
        }
        for record in records.iter().filter(|record| record.generation >= restored.durable) {
            if listing.markers.contains(&record.name) {
                self.renew_marker(record.name).await?;
                self.step(Step::OpenMarked, self.next_batch, Roles::default());
            }
        }
        Ok(())
    }

    /// Marks every record that is there and unmarked, the bad ones too: what is lost from here on is missing.
    async fn mark_unmarked(&self, listing: &Listing) -> Result<(), OpenError> {
        for name in listing.unmarked() {
            self.create_marker(&marker_path(&self.root, name)).await?;
            self.step(Step::OpenMarked, self.next_batch, Roles::default());
        }
        Ok(())
    }

    async fn flush_names(&mut self) -> Result<(), OpenError> {
        self.flush_root().await.map_err(|error| match error.kind {
            DiskErrorKind::NotFound => OpenError::RootMissing { root: self.root.clone() },
            _ => error.into(),
        })?;
        self.step(Step::OpenDirectoryFlushed, self.next_batch, Roles::default());
        Ok(())
    }
}

/// Whether bytes are the record of this name. Only a whole record can be misfiled: damage is never taken for a move.
fn judge(name: RecordName, bytes: &Bytes, bugs: Bugs) -> Found {
    let believed = |key: &str| record_name(key) == name || bugs.has(Bug::MisfiledRecordServed);
    let (reason, storage_key) = match frame::decode(bytes) {
        Ok(frame) if believed(&frame.record.storage_key) => return Found::Whole(frame),
        Ok(frame) => (BadReason::Misfiled, Some(frame.record.storage_key)),
        Err(error) => {
            let spelled = frame::prefix_key(bytes).filter(|key| record_name(key) == name);
            (BadReason::Undecodable(error), spelled.map(Arc::from))
        }
    };
    Found::Bad(BadRecord { name, reason, storage_key })
}
