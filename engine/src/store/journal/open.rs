//! Opens a journal, and serves the operator's tools.

use super::block::{BLOCK_BYTES, Entry};
use super::import::{FENCE_KEY, MARKER_KEY};
use super::recovery::{Recovered, UnsupportedFormat, recover};
use super::{Journal, JournalConfig, Occasion, Records, Room, SPARE_BYTES, Schema};
use crate::bugs::{Bug, Bugs};
use crate::host::Host;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use crate::host::observe::{BatchNumber, RecordName, Step};
use crate::self_assert;
use crate::store::claim::{Listing, Lock, claim, lock_and_list};
use crate::store::frame::FrameError;
use crate::store::inspect::StoreContents;
use crate::store::name::JOURNAL;
use crate::store::space::warn_of_full_disk;
use crate::store::watermark::WatermarkFile;
use crate::store::write::{ignore_directory, remove_entry};
use crate::store::{BadReason, BadRecord, OpenError, Scan, StoredRecord};
use crate::units::MonotonicNs;
use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;

/// What an open has found.
pub(crate) struct Restored {
    pub scan: Scan,
    /// Whether acknowledged changes to unknown records may be missing.
    pub is_incomplete: bool,
}

impl Journal {
    /// Opens the journal in `root`. If there is none, creates one with the records that are stored there as
    /// files. Everything in the result survives any crash. If the disk is too full to replace an existing
    /// journal, that holds only once a batch has succeeded.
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
        let restored = journal.restore(listing).await?;
        Ok((journal, restored))
    }

    fn new(host: &Host, root: DiskPath, config: JournalConfig, lock: Lock) -> Self {
        Self {
            host: host.clone(),
            root,
            config,
            lock,
            records: Records::new(),
            epoch: 0,
            tail: None,
            file_blocks: 0,
            unfinished_open: None,
            incomplete_until: MonotonicNs(0),
            watermark: WatermarkFile::default(),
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
            ignore_directory(remove_entry(&self.host, &path).await)?;
            self.report_open_step(Step::OpenTemporaryRemoved);
        }
        let (recovered, file_bytes) = self.read(&mut listing).await?;
        self.watermark = listing.watermark.clone();
        self.file_blocks = file_bytes as usize / BLOCK_BYTES;
        let is_incomplete = recovered.is_incomplete;
        let may_postpone = listing.has_journal_marker;
        match self.rewrite(recovered, listing).await {
            Err(error) if error.kind == DiskErrorKind::NoSpace && may_postpone => {
                warn_of_full_disk(&error);
                self.tail = None;
                self.remove_leftovers_of_import().await?;
                // This frees their space, and that of the temporary files.
                self.host.flush_directory(&self.root).await?;
            }
            result => result?,
        }
        if is_incomplete {
            self.incomplete_until = self.host.monotonic_now().plus(self.config.quarantine);
        }
        self.report_open_step(Step::Opened);
        Ok(Restored {
            scan: Scan { watermark: self.watermark.wanted, ..to_scan(&self.records) },
            is_incomplete,
        })
    }

    /// Reads the records, including any that are not imported yet. Also returns the length of the journal.
    async fn read(&self, listing: &mut Listing) -> Result<(Recovered, u64), OpenError> {
        let (mut recovered, file_bytes) = if listing.has_journal {
            self.read_journal().await?
        } else if listing.has_journal_marker {
            (Recovered::lost(self.config.schema.pinned), 0)
        } else {
            (Recovered::default(), 0)
        };
        if !listing.has_journal_marker {
            self.import(listing, &mut recovered.records).await?;
        }
        Ok((recovered, file_bytes))
    }

    /// A read error is no evidence of damage, so it is returned: the compaction that follows would make the
    /// loss permanent.
    async fn read_journal(&self) -> Result<(Recovered, u64), DiskError> {
        let path = self.root.join(JOURNAL);
        let bytes = self.host.read_file(&path).await?;
        match recover(&bytes, self.config.schema.pinned, self.config.bugs) {
            Ok(recovered) => Ok((recovered, bytes.len() as u64)),
            Err(UnsupportedFormat) => {
                let operation = "read the format in which a newer release wrote";
                Err(DiskError { kind: DiskErrorKind::WrongKind, operation, path })
            }
        }
    }

    /// Makes a journal with the `recovered` records the directory's only store. A visible fence or marker may
    /// not be durable, so they are written again too.
    async fn rewrite(&mut self, recovered: Recovered, mut listing: Listing) -> Result<(), DiskError> {
        let Recovered { records, epoch, is_incomplete, .. } = recovered;
        let bugs = self.config.bugs;
        if !listing.has_journal_marker && !bugs.has(Bug::JournalUnfenced) {
            self.write_stop_record(FENCE_KEY).await?;
            listing.has_journal_fence = true;
        }
        self_assert!(
            listing.has_journal_marker || listing.has_journal_fence || bugs.has(Bug::JournalUnfenced),
            "a journal is written while earlier releases can open its directory"
        );
        self.epoch = epoch;
        self.unfinished_open = Some(Arc::new(listing));
        let compacted = self.compact(&records, is_incomplete, Room::Least, Occasion::Open).await;
        self_assert!(self.epoch > epoch || epoch == u64::MAX, "blocks of the earlier file would be replayed");
        self.records = records;
        compacted?;
        self.finish_open().await
    }

    /// Takes the steps that follow the first compaction, unless they are done.
    pub(super) async fn finish_open(&mut self) -> Result<(), DiskError> {
        let Some(listing) = &self.unfinished_open else { return Ok(()) };
        if !(listing.has_journal_marker && self.config.bugs.has(Bug::JournalMarkerTrusted)) {
            self.write_stop_record(MARKER_KEY).await?;
        }
        self.remove_imported(listing).await?;
        self.unfinished_open = None;
        Ok(())
    }

    /// Locks an existing directory for an operator's tool.
    async fn lock(host: &Host, root: &DiskPath, schema: Schema) -> Result<(Self, Listing), OpenError> {
        let bugs = Bugs::NONE;
        let (lock, listing) = lock_and_list(host, root, bugs).await?;
        let config = JournalConfig { schema, spare_bytes: SPARE_BYTES, quarantine: Duration::ZERO, bugs };
        Ok((Self::new(host, root.clone(), config, lock), listing))
    }

    async fn rewrite_without(&mut self, mut listing: Listing, name: RecordName) -> Result<(), OpenError> {
        if !listing.is_journal() {
            let path = self.root.join(JOURNAL);
            return Err(DiskError { kind: DiskErrorKind::NotFound, operation: "open", path }.into());
        }
        let (mut recovered, _) = self.read(&mut listing).await?;
        recovered.records.remove(&name);
        Ok(self.rewrite(recovered, listing).await?)
    }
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
/// directory holds no journal.
///
/// # Errors
/// [`OpenError`]; `RootMissing` if the directory does not exist, `Locked` if a node has it open.
pub fn read_contents<'a>(
    host: &'a Host,
    root: &'a DiskPath,
    schema: Schema,
) -> BoxFuture<'a, Result<Option<JournalContents>, OpenError>> {
    Box::pin(async move {
        let (journal, mut listing) = Journal::lock(host, root, schema).await?;
        if !listing.is_journal() {
            return Ok(None);
        }
        let (recovered, file_bytes) = journal.read(&mut listing).await?;
        let Recovered { records, is_incomplete, has_torn_tail, .. } = recovered;
        let leftovers =
            if listing.has_journal_marker { listing.records.len() + listing.markers.len() } else { 0 };
        let contents = StoreContents {
            scan: Scan { watermark: listing.watermark.wanted, ..to_scan(&records) },
            file_bytes: records.iter().map(|(name, entry)| (*name, entry.encoded_length() as u64)).collect(),
            temporaries: listing.temporaries.len() + leftovers,
            ..StoreContents::default()
        };
        Ok(Some(JournalContents { contents, file_bytes, is_incomplete, has_torn_tail }))
    })
}

/// Durably removes one record from the journal in `root`, while holding its lock. An incomplete journal stays
/// incomplete, and an interrupted import is finished.
///
/// # Errors
/// [`OpenError`]. The record is then either unchanged or removed.
pub fn clear<'a>(
    host: &'a Host,
    root: &'a DiskPath,
    schema: Schema,
    name: RecordName,
) -> BoxFuture<'a, Result<(), OpenError>> {
    Box::pin(async move {
        let (mut journal, listing) = Journal::lock(host, root, schema).await?;
        journal.rewrite_without(listing, name).await
    })
}
