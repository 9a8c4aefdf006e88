//! Reads, writes and flushes of an open file.

use super::operations::{OpFault, Outcome, Purpose};
use super::{Disk, FILE_BYTES_MAX, INODE_BYTES, Request, SECTOR_BYTES};
use crate::plan::disk_model::Eviction;
use crate::plan::{DiskFault, DiskProfile};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, FileHandle};

/// What a flush covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlushScope {
    /// fsync.
    All,
    /// fdatasync.
    Data,
    /// `O_DSYNC`.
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
            return self.opened(file).map(|_| DiskAnswer::Done);
        }
        self.write_inode(self.writable(file)?, offset, bytes, fault)?;
        if self.handles[&file].dsync {
            self.flush_file(file, FlushScope::LastWrite, fault.map(|fault| fault.kind))?;
        }
        Ok(DiskAnswer::Done)
    }

    pub(super) fn write_inode(
        &mut self,
        inode: u32,
        offset: u64,
        bytes: &Bytes,
        fault: Option<&OpFault>,
    ) -> Outcome {
        let operation = self.operation;
        let fits = self.room_for_write(inode, offset, bytes.len() as u64);
        if fits > 0 {
            let part = if fits == bytes.len() as u64 { bytes.clone() } else { bytes.slice(..fits as usize) };
            let content = self.content_mut(inode);
            content.limit_pending();
            let stray = content.write(operation, offset as usize, &part, fault);
            self.update_used_bytes(inode);
            self.record_write(inode, offset as usize, &part, fault);
            if let (Some(stray), Some(fault)) = (stray, fault) {
                self.overwrite_elsewhere(inode, fault.place, &stray);
            }
        }
        if fits < bytes.len() as u64 { Err(DiskErrorKind::NoSpace) } else { Ok(DiskAnswer::Done) }
    }

    /// How many bytes of a write the medium can take.
    fn room_for_write(&self, inode: u32, offset: u64, length: u64) -> u64 {
        let sector_bytes = SECTOR_BYTES as u64;
        let free = self.capacity_bytes.saturating_sub(self.used_bytes) / sector_bytes * sector_bytes;
        let end = FILE_BYTES_MAX.min(self.inodes[inode].allocated_bytes - INODE_BYTES + free);
        length.min(end.saturating_sub(offset))
    }

    pub(super) fn set_len(&mut self, file: FileHandle, length: u64) -> Outcome {
        let inode = self.writable(file)?;
        if self.room_for_write(inode, 0, length) < length {
            return Err(DiskErrorKind::NoSpace);
        }
        let operation = self.operation;
        let content = self.content_mut(inode);
        content.limit_pending();
        content.set_len(operation, length as usize);
        self.update_used_bytes(inode);
        self.record_truncation(inode, length as usize);
        Ok(DiskAnswer::Done)
    }

    pub(super) fn flush_file(
        &mut self,
        file: FileHandle,
        scope: FlushScope,
        fault: Option<DiskFault>,
    ) -> Outcome {
        let inode = self.opened(file)?;
        self.may_change()?;
        let unreported_error =
            self.handles.get_mut(&file).is_some_and(|open| std::mem::take(&mut open.owes_error));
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

    fn make_durable(&mut self, inode: u32, scope: FlushScope) {
        let content = self.content_mut(inode);
        let old_size = content.durable.size;
        let written = content.changes.iter().any(|change| !change.clean);
        match scope {
            FlushScope::All | FlushScope::Data => content.flush(),
            FlushScope::LastWrite => content.flush_last_write(),
        }
        let resized = content.durable.size != old_size;
        self.update_used_bytes(inode);
        if self.content(inode).changes.is_empty() {
            self.history.settle_overwrites(self.inodes[inode].number, true);
        }
        if self.commits_journal(inode, scope, written, resized) {
            self.flush_names(self.root);
        }
    }

    /// Whether a flush of the file also makes all name changes durable. `written` is whether it has content to flush, and
    /// `resized` whether that changes the durable size.
    pub(super) fn commits_journal(
        &self,
        inode: u32,
        scope: FlushScope,
        written: bool,
        resized: bool,
    ) -> bool {
        // A data flush commits the journal only if the data could not be found without it.
        let is_new =
            || self.changes.values().any(|change| change.creates && !change.is_link && change.inode == inode);
        // ext4's fsync waits only for the transaction that last changed the file's inode, as a write or a rename does.
        let has_changed = || written || self.changes.values().any(|change| change.inode == inode);
        let syncs_inode = || scope == FlushScope::All && (!self.fsync_needs_change || has_changed());
        self.profile == DiskProfile::Ordered && (syncs_inode() || resized || is_new())
    }

    /// Every other handle on the file reports the error at its next flush.
    fn fail_flush(&mut self, inode: u32, failed: FileHandle) {
        self.content_mut(inode).fail_flush();
        if self.eviction == Eviction::Immediately {
            self.evict_failed_pages(inode);
        }
        for (file, open) in &mut self.handles {
            open.owes_error |= open.inode == inode && *file != failed;
        }
    }

    pub(super) fn read_at(&self, file: FileHandle, offset: u64, length: usize) -> Outcome {
        let content = self.content(self.opened_for(file, Purpose::Reading)?);
        content.read(offset, length).map(DiskAnswer::Bytes).ok_or(DiskErrorKind::Io)
    }
}
