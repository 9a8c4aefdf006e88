//! Opens a journal, imports a store of files into one, and serves the operator's tools.
//!
//! Once the directory has a journal or its marker, the journal alone counts. An import therefore takes effect
//! with one rename, and deletes the files of the records only after that is durable. The marker is created
//! after the journal is durable, and reveals if the journal is lost.

use super::block::{Entry, MAX_ENTRY_BYTES};
use super::recovery::{Recovered, UnsupportedFormat, recover};
use super::{Journal, JournalConfig, Occasion, Records, SPARE_BYTES};
use crate::bugs::Bugs;
use crate::host::Host;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath, FileHandle};
use crate::host::observe::{BatchNumber, RecordName, Step};
use crate::store::bounded::try_run_all;
use crate::store::claim::{Listing, claim, lock_and_list};
use crate::store::frame::{self, FrameError};
use crate::store::inspect::StoreContents;
use crate::store::name::{JOURNAL, JOURNAL_MARKER, JOURNAL_TEMPORARY, marker_path, record_path};
use crate::store::write::ignore_not_found;
use crate::store::{BadReason, BadRecord, FileStore, OpenError, Record, Scan, StoreConfig, StoredRecord};
use crate::units::MonotonicNs;
use bytes::Bytes;
use std::time::Duration;

/// The storage key whose record name is [`JOURNAL_MARKER`].
const MARKER_KEY: &str = "groundhog:journal";

/// What an open has found.
pub(crate) struct Restored {
    pub scan: Scan,
    /// Whether acknowledged changes to unknown records may be missing.
    pub is_incomplete: bool,
}

impl Journal {
    /// Opens the journal in `root`. If there is none, creates one with the records that are stored there as
    /// files. Everything in the result survives any crash.
    ///
    /// # Errors
    /// [`OpenError`]. The lock is not held after an error, and the next open starts from the beginning.
    pub(crate) async fn open(
        host: &Host,
        root: DiskPath,
        config: JournalConfig,
    ) -> Result<(Self, Restored), OpenError> {
        let (lock, listing) = claim(host, &root, config.bugs).await?;
        let mut journal = Self::new(host, root, config, lock);
        match journal.restore(listing).await {
            Ok(restored) => Ok((journal, restored)),
            Err(error) => {
                journal.close();
                Err(error)
            }
        }
    }

    fn new(host: &Host, root: DiskPath, config: JournalConfig, lock: FileHandle) -> Self {
        Self {
            host: host.clone(),
            root,
            config,
            lock,
            records: Records::new(),
            epoch: 0,
            tail: None,
            incomplete_until: MonotonicNs(0),
        }
    }

    async fn restore(&mut self, mut listing: Listing) -> Result<Restored, OpenError> {
        let mut directory = Some(self.root.clone());
        while let Some(path) = directory {
            self.host.flush_directory(&path).await?;
            self.report_open_step(Step::OpenDirectoryFlushed);
            directory = path.parent();
        }
        for path in std::mem::take(&mut listing.temporaries) {
            self.host.remove(&path).await?;
            self.report_open_step(Step::OpenTemporaryRemoved);
        }
        let Recovered { records, epoch, is_incomplete, .. } = if listing.is_journal() {
            self.read(&listing).await?.0
        } else {
            Recovered { records: self.import(&mut listing).await?, ..Recovered::default() }
        };
        self.epoch = epoch;
        self.compact(&records, is_incomplete, Occasion::Open).await?;
        self.records = records;
        if !listing.has_journal_marker {
            self.create_marker().await?;
        }
        self.remove_imported(&listing).await?;
        if is_incomplete {
            self.incomplete_until = self.host.monotonic_now().plus(self.config.quarantine);
        }
        self.report_open_step(Step::Opened);
        Ok(Restored { scan: to_scan(&self.records), is_incomplete })
    }

    /// Reads the journal, and also returns its length. A read error is no evidence of damage, so it is
    /// returned: the compaction that follows would make the loss permanent.
    async fn read(&self, listing: &Listing) -> Result<(Recovered, u64), DiskError> {
        if !listing.has_journal {
            return Ok((Recovered::lost(self.config.pinned), 0));
        }
        let path = self.root.join(JOURNAL);
        let bytes = read_file(&self.host, &path).await?;
        match recover(&bytes, self.config.pinned, self.config.bugs) {
            Ok(recovered) => Ok((recovered, bytes.len() as u64)),
            Err(UnsupportedFormat) => {
                let operation = "read the format in which a newer release wrote";
                Err(DiskError { kind: DiskErrorKind::WrongKind, operation, path })
            }
        }
    }

    /// Reads the records that are stored as files. A damaged or missing one stays damaged in the journal.
    async fn import(&self, listing: &mut Listing) -> Result<Records, OpenError> {
        let mut files = FileStore::new(&self.host, self.root.clone(), StoreConfig::default(), self.lock);
        let scan = files.scan(listing).await?.scan;
        let error =
            |kind, operation, name| DiskError { kind, operation, path: record_path(&self.root, name) };
        let mut records = Records::new();
        for StoredRecord { name, record, .. } in scan.records {
            let entry = Entry::Put(record);
            if entry.encoded_length() > MAX_ENTRY_BYTES {
                let operation = "import a record that is too long for a guard's journal,";
                return Err(error(DiskErrorKind::WrongKind, operation, name).into());
            }
            records.insert(name, entry);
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
            records.insert(name, if fits { entry } else { Entry::Damaged(None) });
        }
        Ok(records)
    }

    /// Durably creates the marker. To a release that does not know journals, it is a record with the last
    /// possible batch number, so that release refuses the directory instead of starting with an empty store.
    async fn create_marker(&self) -> Result<(), DiskError> {
        let record = Record { storage_key: MARKER_KEY.into(), value: Bytes::new() };
        self.write_temporary(frame::encode(BatchNumber(u64::MAX), BatchNumber(0), &record)).await?;
        self.host.rename(&self.root.join(JOURNAL_TEMPORARY), &self.root.join(JOURNAL_MARKER)).await?;
        self.report_open_step(Step::OpenMarked);
        self.host.flush_directory(&self.root).await
    }

    /// Deletes the files of imported records. They no longer count, so this needs no flush.
    async fn remove_imported(&self, listing: &Listing) -> Result<(), DiskError> {
        let records = listing.records.keys().map(|name| record_path(&self.root, *name));
        let markers = listing.markers.iter().map(|name| marker_path(&self.root, *name));
        let removals: Vec<_> =
            records.chain(markers).map(|path| remove_if_present(&self.host, path)).collect();
        try_run_all(&self.host, removals.into_iter()).await
    }

    /// Locks an existing directory for an operator's tool.
    async fn lock(host: &Host, root: &DiskPath, pinned: RecordName) -> Result<(Self, Listing), OpenError> {
        let bugs = Bugs::NONE;
        let (lock, listing) = lock_and_list(host, root, bugs).await?;
        let config = JournalConfig { pinned, spare_bytes: SPARE_BYTES, quarantine: Duration::ZERO, bugs };
        Ok((Self::new(host, root.clone(), config, lock), listing))
    }

    async fn rewrite_without(&mut self, listing: &Listing, name: RecordName) -> Result<(), DiskError> {
        if !listing.is_journal() {
            let path = self.root.join(JOURNAL);
            return Err(DiskError { kind: DiskErrorKind::NotFound, operation: "open", path });
        }
        let (Recovered { mut records, epoch, is_incomplete, .. }, _) = self.read(listing).await?;
        records.remove(&name);
        self.epoch = epoch;
        self.compact(&records, is_incomplete, Occasion::Open).await
    }
}

async fn remove_if_present(host: &Host, path: DiskPath) -> Result<(), DiskError> {
    ignore_not_found(host.remove(&path).await)
}

pub(super) async fn read_file(host: &Host, path: &DiskPath) -> Result<Bytes, DiskError> {
    let file = host.open(path).await?;
    let bytes = host.read(file).await;
    host.close(file);
    bytes
}

fn to_scan(records: &Records) -> Scan {
    let mut scan = Scan::default();
    for (&name, entry) in records {
        match entry.clone() {
            Entry::Put(record) => {
                scan.records.push(StoredRecord { name, record, generation: BatchNumber(0) })
            }
            Entry::Damaged(storage_key) => {
                let reason = BadReason::Undecodable(FrameError::Checksum);
                scan.bad.push(BadRecord { name, reason, storage_key });
            }
            Entry::Removal => unreachable!("a removed record is not kept"),
        }
    }
    scan
}

/// What [`read_contents`] has found in a journal.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct JournalContents {
    /// The records. The length of each is that of its entry.
    pub contents: StoreContents,
    /// The length of the file, or 0 if it is missing.
    pub file_bytes: u64,
    /// Whether acknowledged changes to unknown records may be missing.
    pub is_incomplete: bool,
    /// Whether the last frame was not written completely. It was never acknowledged.
    pub has_torn_tail: bool,
}

/// Inspects the journal in `root` while holding its lock, and changes nothing. Returns `None` if the
/// directory holds no journal. `pinned` is the record that its owner repeats in every block.
///
/// # Errors
/// [`OpenError`]; `RootMissing` if the directory does not exist, `Locked` if a node has it open.
pub async fn read_contents(
    host: &Host,
    root: &DiskPath,
    pinned: RecordName,
) -> Result<Option<JournalContents>, OpenError> {
    let (mut journal, listing) = Journal::lock(host, root, pinned).await?;
    let read = if listing.is_journal() { Some(journal.read(&listing).await) } else { None };
    journal.close();
    let Some((recovered, file_bytes)) = read.transpose()? else { return Ok(None) };
    let Recovered { records, is_incomplete, has_torn_tail, .. } = recovered;
    let contents = StoreContents {
        scan: to_scan(&records),
        file_bytes: records.iter().map(|(name, entry)| (*name, entry.encoded_length() as u64)).collect(),
        temporaries: listing.temporaries.len() + listing.records.len() + listing.markers.len(),
        ..StoreContents::default()
    };
    Ok(Some(JournalContents { contents, file_bytes, is_incomplete, has_torn_tail }))
}

/// Durably removes one record from the journal in `root`, while holding its lock. An incomplete journal stays
/// incomplete.
///
/// # Errors
/// [`OpenError`]. The record is then either unchanged or removed.
pub async fn clear(
    host: &Host,
    root: &DiskPath,
    pinned: RecordName,
    name: RecordName,
) -> Result<(), OpenError> {
    let (mut journal, listing) = Journal::lock(host, root, pinned).await?;
    let rewritten = journal.rewrite_without(&listing, name).await;
    journal.close();
    Ok(rewritten?)
}
