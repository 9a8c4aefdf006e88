//! Frees space on a full disk, by deleting the files of *expired* records: those that protect nothing any more.
//!
//! An ordinary removal cannot do that, because it fails with the writes of its batch. The deletion here belongs to
//! no batch and is never undone. The owner may keep an expired record in memory, and remove or write it later.
//!
//! Listing the markers in the note could need space, so the note is deleted first. By the rule of [`super::note`],
//! that lists every file. The next batch or repair creates a new note. That is also the only way to shorten a note
//! which a large batch has enlarged.

use super::bounded::{KEEP_GOING, run_each};
use super::name::{NOTE_TEMPORARY, marker_path, note_path};
use super::write::remove_entry;
use super::{FileStore, Watermark};
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use crate::host::observe::RecordName;

/// An owner's expired records.
#[derive(Debug, Default)]
pub struct Expired {
    pub names: Vec<RecordName>,
    /// Covers all their messages.
    pub watermark: Watermark,
}

/// Returns the owner's expired records. A store calls it only if its disk is full.
pub(crate) type FindExpired<'a> = &'a (dyn Fn() -> Expired + Sync);

/// The most records that share a flush. A crash or an error leaves no more than these without a marker.
const DELETED_AT_ONCE: usize = 64;

/// Bounds the memory for temporary files on a disk that fails every removal.
const MAX_STALE: usize = 65_536;

pub(super) fn warn_of_full_disk(error: &DiskError) {
    tracing::warn!(topic = "full-disk", %error, "nothing is accepted until there is space or records expire");
}

impl FileStore {
    /// Removes temporary files, and remembers those that stay.
    pub(super) async fn discard(&mut self, paths: &[DiskPath]) {
        let host = &self.host;
        let jobs = Vec::from_iter(paths.iter().map(|path| async move { (path, host.remove(path).await) }));
        run_each(host, jobs.into_iter(), |(path, removed)| {
            if removed.is_err_and(|error| error.kind != DiskErrorKind::NotFound)
                && self.stale_temporaries.len() < MAX_STALE
            {
                self.stale_temporaries.insert(path.clone());
            }
            KEEP_GOING
        })
        .await;
    }

    /// Durably deletes the expired records, notes that waste space and the files that await removal. Returns whether there were any.
    pub(super) async fn free_space(&mut self, expired: Expired) -> Result<bool, DiskError> {
        self.watermark.wanted.raise(expired.watermark);
        let mut expired = expired.names;
        for &name in &expired {
            self.remove_unmarked_bad_record(name);
        }
        expired.retain(|name| self.index.contains_key(name));
        expired.sort_unstable();
        expired.dedup();
        let stale = Vec::from_iter(std::mem::take(&mut self.stale_temporaries));
        self.discard(&stale).await;
        self.has_unflushed_unlinks |= !stale.is_empty();
        let has_outdated_notes =
            self.repairs.as_ref().is_some_and(|repairs| !repairs.outdated_notes.is_empty());
        if !expired.is_empty() || self.note.may_waste_space() || has_outdated_notes {
            self.delete_notes().await?;
        }
        if expired.is_empty() {
            self.unlink_pending().await;
            let has_unlinked = self.has_unflushed_unlinks;
            if has_unlinked {
                // A file system may reuse blocks only once their removal is durable.
                self.flush_root().await?;
            }
            return Ok(has_unlinked);
        }
        let mut unmarked = Vec::new();
        for group in expired.chunks(DELETED_AT_ONCE) {
            unmarked.extend(self.delete_marked(group).await?);
        }
        self.delete_unmarked(&unmarked).await?;
        Ok(true)
    }

    async fn delete_notes(&mut self) -> Result<(), DiskError> {
        std::mem::take(&mut self.note).close();
        self.has_unflushed_unlinks = true;
        if let Some(repairs) = &mut self.repairs {
            // The new note then needs one line for all of them.
            repairs.as_range = true;
        }
        remove_entry(&self.host, &self.root.join(NOTE_TEMPORARY)).await?;
        if let Some(repairs) = &self.repairs {
            self.remove_temporaries(&repairs.outdated_notes).await?;
        }
        remove_entry(&self.host, &note_path(&self.root, self.capacity_bytes)).await
    }

    /// Deletes those of the records that have a marker, which needs no space. Returns the others.
    async fn delete_marked(&mut self, names: &[RecordName]) -> Result<Vec<RecordName>, DiskError> {
        let mut marked = Vec::new();
        let mut unmarked = Vec::new();
        for &name in names {
            self.unknown_markers.insert(name);
            match self.watermark.remove_or_adopt(&self.host, &self.root, &marker_path(&self.root, name)).await
            {
                Err(error) if error.kind == DiskErrorKind::NotFound => unmarked.push(name),
                // A directory has the marker's name. The owner's own removal deals with that.
                Err(error) if error.kind == DiskErrorKind::WrongKind => {}
                Err(error) => return Err(error),
                Ok(()) => marked.push(name),
            }
        }
        self.flush_root().await?;
        if !marked.is_empty() {
            self.watermark.store(&self.host, &self.root).await?;
        }
        for &name in &marked {
            self.unknown_markers.remove(&name);
            self.remove_from_index(name);
        }
        if let Some(repairs) = &mut self.repairs {
            // A record stays listed until its file is gone.
            self.uncertain_records.extend(&marked);
            repairs.cancel(&marked);
        }
        self.unlink_pending().await;
        self.flush_root().await?;
        Ok(unmarked)
    }

    /// A marker that is not visible may still be on the disk, if the flush of its removal has failed. Only a new
    /// marker can replace it, and that needs space. The note has left enough for one record, and each deletion
    /// returns at least what it took. Several copies at once could fill the disk for good, because a failed flush
    /// may hold the space of the files that they replace.
    async fn delete_unmarked(&mut self, names: &[RecordName]) -> Result<(), DiskError> {
        for &name in names {
            match self.make_durable(&[name]).await {
                // After a failed flush, an earlier copy and the file that it replaced both take space. This attempt
                // has reused and flushed the copy's name, which frees the replaced file.
                Err(error) if error.kind == DiskErrorKind::NoSpace => self.make_durable(&[name]).await?,
                result => result?,
            }
            self.create_marker(&marker_path(&self.root, name)).await?;
            self.delete_marked(&[name]).await?;
        }
        Ok(())
    }
}
