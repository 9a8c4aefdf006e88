//! Records the effect of a fault on the one operation that it strikes.

use super::change::ContentChange;
use super::file_io::FlushScope;
use super::{Disk, InodeId, OpFault, Request, SECTOR_BYTES};
use crate::ledger::effects::{Effect, EffectCause, EffectKind, FileChange, FileVersion, is_journal};
use crate::plan::{DiskFault, DiskOperation};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, DiskRequest};
use std::ops::Range;

/// The byte range that a sector covers in its file.
const fn sector_range(sector: u32) -> Range<usize> {
    let start = sector as usize * SECTOR_BYTES;
    start..start + SECTOR_BYTES
}

impl Disk {
    /// The file or directory that a request is about. For a rename, this is the new name.
    pub(crate) fn target_path(&self, request: &Request) -> DiskPath {
        // On a case-insensitive volume, paths are folded to lower case. On any other, this is `None`.
        let folded = self.with_lowercase_paths(request);
        match folded.as_ref().unwrap_or(request) {
            Request::Basic(DiskRequest::Rename { to, .. }) => to.clone(),
            request => {
                let (_, path) = request.describe(|file| self.path_of_handle(file));
                path
            }
        }
    }

    /// Records that a fault or a full disk made an operation fail.
    pub(crate) fn record_error(&mut self, request: &Request) -> Effect {
        let path = self.target_path(request);
        let operation = request.operation();
        if matches!(operation, DiskOperation::Open | DiskOperation::Read) {
            let lost = self.version_at(path.as_str());
            let kind = EffectKind::Unreadable;
            return self.history.record(EffectCause::ReadError, kind, &path, lost, FileVersion::Unreadable);
        }
        let kind = EffectKind::Failed(operation);
        self.history.record(EffectCause::WriteError, kind, &path, FileVersion::Unknown, FileVersion::Unknown)
    }

    /// Marks the earlier damage that a write covers as overwritten, and records the new damage that `fault`
    /// does. Call this after `bytes` were written at `offset`.
    pub(super) fn record_write(
        &mut self,
        inode: InodeId,
        offset: usize,
        bytes: &Bytes,
        fault: Option<&OpFault>,
    ) {
        let written = offset..offset + bytes.len();
        self.history.mark_overwritten(self.inodes[inode].number, &written);
        let Some(fault) = fault else { return };
        let content = self.content(inode);
        // The visible content is what a reader sees now, including unflushed writes.
        let visible = FileVersion::Content(content.visible.comparable());
        // A bad sector or a misdirected write affects the written bytes within one sector.
        let damaged_sector = content.changes.last().and_then(|change| change.damaged);
        let sector = damaged_sector.map_or(0..0, |damaged| sector_range(damaged.sector));
        let damaged_bytes = sector.start.max(written.start)..sector.end.min(written.end);
        match fault.kind {
            DiskFault::FlippedBit => {
                let mut intended = content.visible.clone();
                intended.write(offset, bytes);
                // `place` is the index of the bit, modulo the number of written bits.
                let flipped_bit = fault.place % (bytes.len() as u64 * 8);
                let flipped_byte = offset + (flipped_bit / 8) as usize;
                let lost = FileVersion::Content(intended.comparable());
                self.record_damage(
                    inode,
                    flipped_byte..flipped_byte + 1,
                    EffectCause::FlippedBit,
                    EffectKind::Corrupted,
                    lost,
                    visible,
                );
            }
            DiskFault::BadSector => {
                self.record_damage(
                    inode,
                    damaged_bytes,
                    EffectCause::BadSector,
                    EffectKind::Unreadable,
                    visible,
                    FileVersion::Unreadable,
                );
            }
            DiskFault::MisdirectedWrite => {
                // Which records a journal loses depends on what the sector still holds.
                let left = if self.path_of_file(inode).is_some_and(|path| is_journal(&path)) {
                    let mut old = content.durable.content();
                    old.pad(damaged_bytes.end);
                    let mut left = content.visible.clone();
                    left.write(damaged_bytes.start, &old.read(damaged_bytes.clone()));
                    FileVersion::Content(left.comparable())
                } else {
                    FileVersion::Unknown
                };
                self.record_damage(
                    inode,
                    damaged_bytes,
                    EffectCause::MisdirectedWrite,
                    EffectKind::Corrupted,
                    visible,
                    left,
                );
            }
            _ => {}
        }
    }

    /// Records damage to the medium, which the page cache may still hide. `before` is what a reader saw until
    /// now.
    pub(super) fn record_media_damage(
        &mut self,
        inode: InodeId,
        sector: u32,
        cause: EffectCause,
        kind: EffectKind,
        before: FileVersion,
    ) {
        let medium = &self.content(inode).durable;
        let left = match kind {
            EffectKind::Unreadable => FileVersion::Unreadable,
            _ => FileVersion::Content(medium.content().comparable()),
        };
        let bytes = sector_range(sector);
        let bytes = bytes.start..bytes.end.min(medium.size);
        self.record_damage(inode, bytes, cause, kind, before, left);
    }

    /// Marks the changes that an honest flush of the file would have made durable as a false promise: the
    /// program is not to blame if they are lost.
    pub(super) fn record_lying_flush(&mut self, inode: InodeId, scope: FlushScope) {
        let content = self.content(inode);
        let is_covered = |change: &&ContentChange| match scope {
            // Even an honest flush skips the pages that a failed flush has marked clean.
            FlushScope::All | FlushScope::Data => !change.flush_failed,
            // A write through a `dsync` handle flushes only itself.
            FlushScope::LastWrite => change.operation == self.latest_operation,
        };
        let writes = content.changes.iter().filter(is_covered);
        let mut operations: Vec<u64> = writes.map(|change| change.operation).collect();
        let has_writes = !operations.is_empty();
        let is_resized = content.durable.size != content.visible.len();
        if self.commits_journal(inode, scope, has_writes, is_resized) {
            // A journal commit would also have covered all pending creations, removals and renames.
            operations.extend(self.names_covered_by_flush(self.root));
        }
        self.history.add_false_promise(operations, EffectCause::LyingFlush);
    }

    /// Like [`Disk::record_lying_flush`], for a directory.
    pub(super) fn record_lying_directory_flush(&mut self, directory: InodeId) {
        self.history.add_false_promise(self.names_covered_by_flush(directory), EffectCause::LyingFlush);
    }

    /// Notes that a truncation has removed any damage beyond `length`.
    pub(super) fn record_truncation(&mut self, inode: InodeId, length: usize) {
        self.history.mark_overwritten(self.inodes[inode].number, &(length..usize::MAX));
    }

    /// Drops the pages of a file's failed flushes from the cache, and records it if readers see a difference.
    pub(super) fn evict_failed_pages(&mut self, inode: InodeId) {
        if !self.content(inode).changes.iter().any(|change| change.flush_failed) {
            return;
        }
        let lost = self.content(inode).version();
        self.content_mut(inode).evict_failed_pages();
        let left = self.content(inode).version();
        if let Some(path) = self.path_of_file(inode)
            && lost != left
        {
            let kind = EffectKind::Undone(FileChange::Write);
            self.history.record(EffectCause::FailedFlush, kind, &path, lost, left);
        }
    }
}
