//! Reads, writes and flushes of an open file.
//!
//! `FileContent` holds the bytes. This layer adds what involves the rest of the disk: access checks, free
//! space, faults, and the journal. On the `ordered` profile, as on ext4, some file flushes also commit the
//! journal, which makes all pending creations, removals and renames durable.

use super::handles::Access;
use super::operations::{OpFault, Outcome};
use super::{Disk, INODE_BYTES, InodeId, Request};
use crate::plan::disk_model::Eviction;
use crate::plan::{DiskFault, DiskProfile};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, FileHandle};

/// What a flush covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlushScope {
    /// The content and all metadata (fsync).
    All,
    /// The content and the metadata needed to read it (fdatasync).
    Data,
    /// Only the latest write (`O_DSYNC`).
    LastWrite,
}

impl Disk {
    /// Whether the request writes through an `O_DSYNC` handle.
    pub(crate) fn is_dsync(&self, request: &Request) -> bool {
        request.payload().and_then(|(file, _)| self.handles.get(&file)).is_some_and(|open| open.dsync)
    }

    pub(super) fn write_at(
        &mut self,
        file: FileHandle,
        offset: u64,
        bytes: &Bytes,
        fault: Option<&OpFault>,
    ) -> Outcome {
        if bytes.is_empty() {
            // The native disk makes no system call, so it does not check the access mode either.
            return self.inode_of_handle(file).map(|_| DiskAnswer::Done);
        }
        self.write_inode(self.writable_inode(file)?, offset, bytes, fault)?;
        // An `O_DSYNC` write is a write followed by a flush, so the fault may apply to either step.
        if self.handles[&file].dsync {
            self.flush_file(file, FlushScope::LastWrite, fault.map(|fault| fault.kind))?;
        }
        Ok(DiskAnswer::Done)
    }

    /// Writes as much of `bytes` as fits, and fails with `NoSpace` if that is not all of it.
    pub(super) fn write_inode(
        &mut self,
        inode: InodeId,
        offset: u64,
        bytes: &Bytes,
        fault: Option<&OpFault>,
    ) -> Outcome {
        let operation = self.latest_operation;
        let fitting_length = self.room_for_write(inode, offset, bytes.len() as u64);
        if fitting_length > 0 {
            let prefix = if fitting_length == bytes.len() as u64 {
                bytes.clone()
            } else {
                bytes.slice(..fitting_length as usize)
            };
            let content = self.content_mut(inode);
            // If too many changes are pending, write back the older half, as the kernel would.
            content.limit_pending();
            let misdirected_data = content.write(operation, offset as usize, &prefix, fault);
            self.update_used_bytes(inode);
            self.record_write(inode, offset as usize, &prefix, fault);
            if let (Some(misdirected_data), Some(fault)) = (misdirected_data, fault) {
                self.overwrite_elsewhere(inode, fault.place, &misdirected_data);
            }
        }
        if fitting_length < bytes.len() as u64 { Err(DiskErrorKind::NoSpace) } else { Ok(DiskAnswer::Done) }
    }

    /// How many bytes of a write the medium can take.
    fn room_for_write(&self, inode: InodeId, offset: u64, length: u64) -> u64 {
        let free_blocks = self.capacity_bytes.saturating_sub(self.used_bytes) / self.block_bytes;
        let allocated_data_bytes = self.inodes[inode].allocated_bytes - INODE_BYTES;
        let max_file_length = self.max_file_length.min(allocated_data_bytes + free_blocks * self.block_bytes);
        length.min(max_file_length.saturating_sub(offset))
    }

    pub(super) fn set_len(&mut self, file: FileHandle, length: u64) -> Outcome {
        let inode = self.writable_inode(file)?;
        if self.room_for_write(inode, 0, length) < length {
            return Err(DiskErrorKind::NoSpace);
        }
        let operation = self.latest_operation;
        let content = self.content_mut(inode);
        content.limit_pending();
        content.set_len(operation, length as usize);
        self.update_used_bytes(inode);
        self.record_truncation(inode, length as usize);
        Ok(DiskAnswer::Done)
    }

    /// Flushes a file. If a flush through another handle has failed since this handle's last flush, this one
    /// returns an error too, even if it makes the data durable.
    pub(super) fn flush_file(
        &mut self,
        file: FileHandle,
        scope: FlushScope,
        fault: Option<DiskFault>,
    ) -> Outcome {
        let inode = self.inode_of_handle(file)?;
        self.ensure_not_read_only()?;
        let unreported_error =
            self.handles.get_mut(&file).is_some_and(|open| std::mem::take(&mut open.has_unreported_error));
        match fault {
            Some(DiskFault::FailedFlush | DiskFault::NoSpace) => {
                self.fail_flush(inode, file);
                let no_space = fault == Some(DiskFault::NoSpace);
                return Err(if no_space { DiskErrorKind::NoSpace } else { DiskErrorKind::Io });
            }
            Some(DiskFault::LyingFlush) => self.record_lying_flush(inode, scope),
            _ => self.make_durable(inode, scope),
        }
        if unreported_error { Err(DiskErrorKind::Io) } else { Ok(DiskAnswer::Done) }
    }

    fn make_durable(&mut self, inode: InodeId, scope: FlushScope) {
        let content = self.content_mut(inode);
        let old_size = content.durable.size;
        // A failed flush has marked its pages clean, so this flush does not write them.
        let has_writes = content.changes.iter().any(|change| !change.flush_failed);
        match scope {
            FlushScope::All | FlushScope::Data => content.flush(),
            FlushScope::LastWrite => content.flush_last_write(),
        }
        let is_resized = content.durable.size != old_size;
        self.update_used_bytes(inode);
        if self.content(inode).changes.is_empty() {
            // Damage from earlier faults that these writes covered is now repaired.
            self.history.confirm_overwrites(self.inodes[inode].number);
        }
        if self.commits_journal(inode, scope, has_writes, is_resized) {
            // Starting at the root makes the name changes of all directories durable.
            self.flush_names(self.root);
        }
    }

    /// Whether a flush of the file also makes all name changes durable. `has_writes` is whether it has
    /// content to flush, and `is_resized` whether that changes the durable size.
    pub(super) fn commits_journal(
        &self,
        inode: InodeId,
        scope: FlushScope,
        has_writes: bool,
        is_resized: bool,
    ) -> bool {
        // A data flush commits the journal only if the data could not be found without it, because the file's
        // size or its creation is not durable yet. A hard link also creates a name, but not a new file.
        let is_new = || {
            self.name_changes
                .values()
                .any(|change| change.creates && !change.is_link && change.inode == inode)
        };
        // ext4's fsync waits only for the transaction that last changed the file's inode, as a write or a
        // rename does.
        let has_changed = || has_writes || self.name_changes.values().any(|change| change.inode == inode);
        let syncs_inode = || scope == FlushScope::All && (self.legacy.every_fsync_commits || has_changed());
        self.profile == DiskProfile::Ordered && (syncs_inode() || is_resized || is_new())
    }

    /// Fails a flush through `failed_handle`. Every other handle on the file reports the error at
    /// its next flush.
    fn fail_flush(&mut self, inode: InodeId, failed_handle: FileHandle) {
        self.content_mut(inode).fail_flush();
        if self.eviction == Eviction::Immediately {
            self.evict_failed_pages(inode);
        }
        for (file, open) in self.handles.iter_mut() {
            open.has_unreported_error |= open.inode == inode && *file != failed_handle;
        }
    }

    pub(super) fn read_at(&self, file: FileHandle, offset: u64, length: usize) -> Outcome {
        let content = self.content(self.inode_with_access(file, Access::Reading)?);
        content.read(offset, length).map(DiskAnswer::Bytes).ok_or(DiskErrorKind::Io)
    }
}
