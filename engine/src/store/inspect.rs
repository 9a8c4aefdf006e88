//! Operator tools for a store that no node has open: inspect it, or clear one record or the watermark.
//!
//! [`read_contents`] changes nothing. [`clear`] durably removes the marker before the record, because the
//! next open would report a marker without its record as a lost record. If it is interrupted, the record is
//! therefore either unchanged or gone without a trace.

use super::claim::{Listing, Lock, lock_and_list};
use super::name::{marker_path, record_path};
use super::watermark;
use super::write::remove_entry;
use super::{FileStore, OpenError, Scan, StoreConfig};
use crate::bugs::Bugs;
use crate::host::Host;
use crate::host::disk::{DiskError, DiskPath};
use crate::host::observe::RecordName;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

/// The contents of a store, as found by [`read_contents`].
#[derive(Clone, Debug, Default)]
pub struct StoreContents {
    /// The scan that an open would return.
    pub scan: Scan,
    /// Length of each record file, according to the directory listing.
    pub file_bytes: BTreeMap<RecordName, u64>,
    /// Records without a marker. The next open creates their markers.
    pub unmarked: BTreeSet<RecordName>,
    /// Number of temporary files left by interrupted writes. The next open removes them.
    pub temporaries: usize,
}

/// Inspects the store in `root` while holding its lock. Creates nothing.
///
/// # Errors
/// [`OpenError`]; `RootMissing` if the directory does not exist, `Locked` if a node has it open.
pub fn read_contents<'a>(
    host: &'a Host,
    root: &'a DiskPath,
) -> BoxFuture<'a, Result<StoreContents, OpenError>> {
    Box::pin(async move {
        let (lock, mut listing) = lock_files(host, root).await?;
        let file_bytes: BTreeMap<RecordName, u64> =
            listing.records.iter().map(|(name, entry)| (*name, entry.length)).collect();
        let unmarked = listing.unmarked().collect();
        let temporaries = listing.temporaries.len();
        // Unlike `FileStore::open`, creating the store and scanning it repairs nothing.
        let mut store = FileStore::new(host, root.clone(), StoreConfig::default(), lock);
        let scan = store.scan(&mut listing).await?;
        Ok(StoreContents { scan, file_bytes, unmarked, temporaries })
    })
}

/// Locks and lists a store of files.
async fn lock_files(host: &Host, root: &DiskPath) -> Result<(Lock, Listing), OpenError> {
    let (lock, listing) = lock_and_list(host, root, Bugs::NONE).await?;
    listing.require_files(root)?;
    Ok((lock, listing))
}

/// The files that [`clear`] found and removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cleared {
    /// Whether the record file existed.
    pub record: bool,
    /// Whether the marker existed.
    pub marker: bool,
}

/// Removes a record's marker and then the record, holding the store's lock and flushing after each removal.
///
/// # Errors
/// [`OpenError`]. Calling it again removes whatever remains.
pub fn clear<'a>(
    host: &'a Host,
    root: &'a DiskPath,
    name: RecordName,
) -> BoxFuture<'a, Result<Cleared, OpenError>> {
    Box::pin(async move {
        let (_lock, listing) = lock_files(host, root).await?;
        let existing_files =
            Cleared { record: listing.records.contains_key(&name), marker: listing.markers.contains(&name) };
        remove_marker_and_record(host, root, name, existing_files).await?;
        Ok(existing_files)
    })
}

/// Durably removes the watermark of a store of files or of a journal, holding the store's lock.
///
/// # Errors
/// [`OpenError`]. Calling it again removes whatever remains.
pub fn clear_watermark<'a>(host: &'a Host, root: &'a DiskPath) -> BoxFuture<'a, Result<(), OpenError>> {
    Box::pin(async move {
        let (_lock, _) = lock_and_list(host, root, Bugs::NONE).await?;
        for entry in host.list(root).await? {
            if watermark::parse_name(&entry.name).is_some() {
                host.remove(&root.join(&entry.name)).await?;
            }
        }
        Ok(host.flush_directory(root).await?)
    })
}

/// Durably removes a record's marker, and then the record. Either may already be missing.
async fn remove_marker_and_record(
    host: &Host,
    root: &DiskPath,
    name: RecordName,
    existing_files: Cleared,
) -> Result<(), DiskError> {
    if existing_files.record && !existing_files.marker {
        // The flush of the marker's removal may have failed, and no later flush writes that removal. The
        // marker must therefore be removed again, or a power failure could bring it back without its record.
        // A full disk must not prevent clearing a record, so an error is ignored.
        if let Ok(marker) = host.create(&marker_path(root, name)).await {
            host.close(marker);
        }
    }
    for path in [marker_path(root, name), record_path(root, name)] {
        remove_entry(host, &path).await?;
        host.flush_directory(root).await?;
    }
    Ok(())
}
