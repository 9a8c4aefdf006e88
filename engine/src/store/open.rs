//! Opens a store: makes the existing files durable, validates them and creates missing markers.
//!
//! The open returns a scan, which lists the valid records and the bad ones. Every record in it survives any
//! crash and has a marker. If the open cannot see the whole store, it fails instead of returning a part.
//!
//! After a failed directory flush, a file can be *uncertain*: it is visible, but no later flush makes it
//! durable. The open writes all such files again. Each header names a batch that was durable when its record
//! was written. If the highest of those is 7, these files are uncertain:
//!
//! - The records of batch 8 and later.
//! - A record without a marker. A failed batch before 7 may have left it, if its removal failed too.
//! - The markers of batch 7 and later, because a marker is created after its batch is durable.
//! - The marker of a record whose header names its own batch as durable. Only an open writes such a header,
//!   before it marks the record, and that open may have failed.
//! - The marker of a record with a repair note. The note stays until the renewed marker is durable.

use super::bounded::{run_each, try_run_all};
use super::claim::{Listing, RecordEntry, claim};
use super::name::{marker_path, record_name, record_path, repair_note_path, temporary_path};
use super::{BadReason, BadRecord, FileStore, OpenError, Scan, StoreConfig, StoredRecord, frame};
use crate::bugs::{Bug, Bugs};
use crate::host::Host;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath, EntryKind, FileHandle};
use crate::host::observe::{BatchNumber, RecordName, Roles, Step};
use crate::self_assert;
use bytes::Bytes;
use indexmap::IndexMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The result of reading one record file.
enum ReadOutcome {
    Valid(frame::Frame),
    Bad(BadRecord),
    Absent,
}

/// The result of reading all records.
#[derive(Default)]
pub(super) struct Restored {
    pub(super) scan: Scan,
    /// The latest batch that any record's header reports as durable.
    known_durable: BatchNumber,
    /// The records whose header names their own batch as durable.
    marked_by_open: BTreeSet<RecordName>,
}

impl FileStore {
    /// Opens the store in `root`, creating it if necessary, and scans it. The steps are:
    ///
    /// 1. Lock and list the directory. If it has no store files, recreate it and its empty ancestors, because
    ///    an earlier boot may have failed to make their directory entries durable.
    /// 2. Flush the directory and every ancestor.
    /// 3. Remove stale temporary files, and check the budget.
    /// 4. Scan the records.
    /// 5. Rewrite the records and markers that a failed directory flush may have left visible but not
    ///    durable. These are the newest ones, and the records without a marker.
    /// 6. Create missing markers, and flush.
    ///
    /// # Errors
    /// [`OpenError`]. The lock is not held after an error, and the next open starts from the beginning.
    pub async fn open(
        host: &Host,
        root: DiskPath,
        config: StoreConfig,
    ) -> Result<(FileStore, Scan), OpenError> {
        // `claim` is step 1, and `restore` does the rest.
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
            bad_records: BTreeSet::new(),
            used_bytes: 0,
            last_durable_batch: BatchNumber(0),
            certified_batch: BatchNumber(0),
            has_unread_record: false,
            next_batch: BatchNumber(0),
            unmarked: Vec::new(),
            pending_unlinks: BTreeSet::new(),
            unflushed_markers: Vec::new(),
            unknown_markers: BTreeSet::new(),
            failed_removals: BTreeSet::new(),
        }
    }

    /// Reports progress to observers, so that the simulator can inject a crash at this point.
    fn report_open_step(&self, step: Step) {
        self.report_step(step, self.next_batch, Roles::default());
    }

    /// Recovers the store. `listing` must have been read under the lock, so that the flush makes the listed
    /// files durable.
    async fn restore(&mut self, mut listing: Listing) -> Result<Scan, OpenError> {
        // Each `bugs.has` branch in this file is an injected bug, which is off in production.
        if self.bugs.has(Bug::JournalUnknown) {
            listing.forget_journal();
        }
        listing.require_files(&self.root)?;
        if self.bugs.has(Bug::MarkBeforeFlushAtOpen) {
            self.create_missing_markers(&listing).await?;
            listing = Listing::read(&self.host, &self.root).await?;
        }
        self.flush_root_and_ancestors().await?;
        let notes: Vec<DiskPath> =
            listing.repairs.iter().map(|name| repair_note_path(&self.root, *name)).collect();
        listing.temporaries.retain(|path| !notes.contains(path));
        self.remove_temporaries(&listing.temporaries).await?;
        self.check_budget_at_open(&listing).await?;
        let mut restored = self.scan(&mut listing).await?;
        self.rewrite_uncertain_records(&restored, &listing).await?;
        self.renew_uncertain_markers(&restored, &listing).await?;
        self.create_missing_markers(&listing).await?;
        self.flush_root_and_report().await?;
        self.remove_temporaries(&notes).await?;
        self.remove_outdated_excess_note(&listing).await?;
        self.has_unread_record =
            restored.scan.bad.iter().any(|bad| matches!(bad.reason, BadReason::Unreadable(_)));
        self.certified_batch = if self.has_unread_record {
            restored.known_durable.min(self.last_durable_batch)
        } else {
            self.last_durable_batch
        };
        if self.bugs.has(Bug::MemoryStoreAfterRestart) {
            restored.scan = Scan::default();
            self.bad_records = BTreeSet::new();
        }
        self.report_open_step(Step::Opened);
        Ok(restored.scan)
    }

    async fn remove_temporaries(&self, paths: &[DiskPath]) -> Result<(), OpenError> {
        for path in paths {
            self.host.remove(path).await?;
            self.report_open_step(Step::OpenTemporaryRemoved);
        }
        Ok(())
    }

    /// Flushes the directory and every ancestor, deepest first, because a directory's entry is stored in its
    /// parent.
    async fn flush_root_and_ancestors(&self) -> Result<(), OpenError> {
        let mut directory = Some(self.root.clone());
        while let Some(path) = directory {
            self.host.flush_directory(&path).await?;
            self.report_open_step(Step::OpenDirectoryFlushed);
            if self.bugs.has(Bug::AncestorsNotFlushed) {
                break;
            }
            directory = path.parent();
        }
        Ok(())
    }

    /// Reads every record once, fills the store's index, and corrects `listing` to match what was read.
    pub(super) async fn scan(&mut self, listing: &mut Listing) -> Result<Restored, OpenError> {
        let outcomes = self.read_all(listing).await;
        let mut restored = Restored::default();
        for (name, outcome) in outcomes {
            self.add_to_scan(name, outcome?, listing, &mut restored);
        }

        // Batch numbers continue after the newest record.
        self.next_batch = BatchNumber(1);
        if let Some(newest) = restored.scan.records.iter().max_by_key(|record| record.generation) {
            let next = newest.generation.0.checked_add(1);
            self.next_batch = BatchNumber(next.ok_or(OpenError::BatchesExhausted { record: newest.name })?);
            // The newest batch may not be durable yet, but `rewrite_uncertain_records` makes it durable
            // before the open returns.
            self.last_durable_batch = newest.generation;
        }
        self.used_bytes = listing.record_bytes();
        let Scan { records, bad } = &restored.scan;
        self_assert!(records.is_sorted_by_key(|record| record.name) && bad.is_sorted_by_key(|bad| bad.name));
        self_assert!(records.len() == self.index.len() && bad.len() == self.bad_records.len());
        self_assert!(bad.iter().all(|bad| !self.index.contains_key(&bad.name)), "a bad record is served");
        self_assert!(self.index.values().sum::<u64>() <= self.used_bytes, "a record is not in the budget");
        self_assert!(
            records.iter().all(|record| record.generation < self.next_batch),
            "a batch number is reused"
        );
        Ok(restored)
    }

    /// Reads the records concurrently, and starts no further read after an error.
    ///
    /// It also tries to read the record of a marker if the listing does not have that record, because a
    /// case-insensitive volume may list it in upper case.
    async fn read_all(&self, listing: &Listing) -> BTreeMap<RecordName, Result<ReadOutcome, DiskError>> {
        let unlisted: Vec<RecordName> =
            listing.markers.iter().copied().filter(|name| !listing.records.contains_key(name)).collect();
        let listed = listing.records.iter().map(|(name, entry)| (*name, Some(entry.kind)));
        let names_and_kinds: Vec<_> = listed.chain(unlisted.into_iter().map(|name| (name, None))).collect();
        let mut outcomes = BTreeMap::new();
        let jobs = names_and_kinds.iter().map(|(name, kind)| self.read(*name, *kind));
        run_each(&self.host, jobs, |(name, outcome)| {
            let keep_going = outcome.is_ok();
            outcomes.insert(name, outcome);
            keep_going
        })
        .await;
        outcomes
    }

    /// Adds a record to the valid or the bad ones, and corrects `listing` to match what was read.
    fn add_to_scan(
        &mut self,
        name: RecordName,
        outcome: ReadOutcome,
        listing: &mut Listing,
        restored: &mut Restored,
    ) {
        let bad = match outcome {
            ReadOutcome::Valid(frame::Frame { header, record }) => {
                let length = frame::length(&record);
                let generation = header.generation;
                restored.known_durable = restored.known_durable.max(header.durable);
                if header.durable == generation {
                    restored.marked_by_open.insert(name);
                }
                self.index.insert(name, length);
                listing.records.insert(name, RecordEntry { kind: EntryKind::File, length });
                restored.scan.records.push(StoredRecord { name, record, generation });
                return;
            }
            ReadOutcome::Bad(bad) => {
                listing.records.entry(name).or_insert(RecordEntry { kind: EntryKind::File, length: 0 });
                let is_undecodable = matches!(bad.reason, BadReason::Undecodable(_));
                if is_undecodable && self.bugs.has(Bug::UndecodableRecordDiscarded) {
                    return;
                }
                bad
            }
            ReadOutcome::Absent => {
                listing.records.remove(&name);
                // A marker without its record shows that the record was lost.
                let is_missing = listing.markers.contains(&name) && !self.bugs.has(Bug::LostRecordBeginsAnew);
                if !is_missing {
                    return;
                }
                BadRecord { name, reason: BadReason::Missing, storage_key: None }
            }
        };
        self.bad_records.insert(name);
        restored.scan.bad.push(bad);
    }

    /// Reads one record file. `kind` is `None` if the file is not in the listing. Returns the name too,
    /// because reads finish in any order.
    async fn read(
        &self,
        name: RecordName,
        kind: Option<EntryKind>,
    ) -> (RecordName, Result<ReadOutcome, DiskError>) {
        let unreadable = |error_kind| {
            ReadOutcome::Bad(BadRecord { name, reason: BadReason::Unreadable(error_kind), storage_key: None })
        };
        if kind == Some(EntryKind::Directory) {
            return (name, Ok(unreadable(DiskErrorKind::WrongKind)));
        }
        let outcome = match self.read_bytes(name).await {
            Ok(bytes) => Ok(classify(name, &bytes, self.bugs)),
            Err(error) => match error.kind {
                // A dangling symlink, which is listed as `Other`, also gives `NotFound`. It is unreadable
                // rather than absent.
                DiskErrorKind::NotFound if kind != Some(EntryKind::Other) => Ok(ReadOutcome::Absent),
                // A lack of resources, such as file descriptors, is no evidence of damage. Fail the open,
                // because an intact record that is reported as bad might be cleared or overwritten.
                DiskErrorKind::BadHandle => Err(error),
                error_kind => Ok(unreadable(error_kind)),
            },
        };
        (name, outcome)
    }

    async fn read_bytes(&self, name: RecordName) -> Result<Bytes, DiskError> {
        let file = self.host.open(&record_path(&self.root, name)).await?;
        let bytes = self.host.read(file).await;
        self.host.close(file);
        bytes
    }

    /// Rewrites the records that an earlier boot may have left visible but not durable.
    async fn rewrite_uncertain_records(
        &mut self,
        restored: &Restored,
        listing: &Listing,
    ) -> Result<(), OpenError> {
        let is_uncertain = |record: &&StoredRecord| {
            let may_be_leftover =
                !listing.markers.contains(&record.name) && !self.bugs.has(Bug::UnmarkedRecordTrusted);
            record.generation > restored.known_durable || may_be_leftover
        };
        let uncertain: Vec<&StoredRecord> = restored.scan.records.iter().filter(is_uncertain).collect();
        let temporary = |name| temporary_path(&self.root, name, self.next_batch);
        let write_jobs = uncertain.iter().map(|record| {
            // The header must not name a new batch as durable, because this open may crash. Nor may it name a
            // batch after its own, because that number is used again if the newer records are removed.
            let durable = restored.known_durable.min(record.generation);
            let bytes = frame::encode(record.generation, durable, &record.record);
            self.write_temporary(temporary(record.name), bytes)
        });
        try_run_all(&self.host, write_jobs).await?;
        for record in &uncertain {
            self.host.rename(&temporary(record.name), &record_path(&self.root, record.name)).await?;
            self.report_open_step(Step::OpenRewritten);
        }
        if !uncertain.is_empty() || self.used_bytes > self.capacity_bytes {
            // A marker is created only after its record's name and the excess note are durable.
            self.flush_root_and_report().await?;
        }
        Ok(())
    }

    /// Renames a new file over each marker that may not be durable, so that the next flush covers it.
    async fn renew_uncertain_markers(&self, restored: &Restored, listing: &Listing) -> Result<(), OpenError> {
        let mut uncertain = listing.repairs.clone();
        for &StoredRecord { name, generation, .. } in &restored.scan.records {
            let is_recent = if self.bugs.has(Bug::DurableBatchMarkersTrusted) {
                generation > restored.known_durable
            } else {
                generation >= restored.known_durable
            };
            if is_recent || restored.marked_by_open.contains(&name) {
                uncertain.insert(name);
            }
        }
        for &name in uncertain.intersection(&listing.markers) {
            self.renew_marker(name).await?;
            self.report_open_step(Step::OpenMarked);
        }
        Ok(())
    }

    /// Creates a marker for every record without one, including bad records, so that a later loss is
    /// detected.
    async fn create_missing_markers(&self, listing: &Listing) -> Result<(), OpenError> {
        for name in listing.unmarked() {
            self.create_marker(&marker_path(&self.root, name)).await?;
            self.report_open_step(Step::OpenMarked);
        }
        Ok(())
    }

    /// Flushes the store's directory, which makes the names of its files durable.
    async fn flush_root_and_report(&mut self) -> Result<(), OpenError> {
        self.flush_root().await.map_err(|error| match error.kind {
            DiskErrorKind::NotFound => OpenError::RootMissing { root: self.root.clone() },
            _ => error.into(),
        })?;
        self.report_open_step(Step::OpenDirectoryFlushed);
        Ok(())
    }
}

/// Decodes the file of record `name`. A record is *misfiled* if it is intact, but its storage key belongs to
/// another file name. A damaged one is always reported as undecodable.
fn classify(name: RecordName, bytes: &Bytes, bugs: Bugs) -> ReadOutcome {
    let is_filed_correctly = |key: &str| record_name(key) == name || bugs.has(Bug::MisfiledRecordServed);
    let (reason, storage_key) = match frame::decode(bytes) {
        Ok(frame) if is_filed_correctly(&frame.record.storage_key) => return ReadOutcome::Valid(frame),
        Ok(frame) => (BadReason::Misfiled, Some(frame.record.storage_key)),
        Err(error) => {
            // The key is at the start of the file, and may be intact. Trust it only if it matches the name.
            let recovered_key = frame::prefix_key(bytes).filter(|key| record_name(key) == name);
            (BadReason::Undecodable(error), recovered_key.map(Arc::from))
        }
    };
    ReadOutcome::Bad(BadRecord { name, reason, storage_key })
}
