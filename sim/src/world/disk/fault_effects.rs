//! Records the effect of a fault on the one operation that it strikes.

use super::change::ContentChange;
use super::file_io::FlushScope;
use super::platter::edit;
use super::{Disk, OpFault, Request, SECTOR_BYTES};
use crate::ledger::effects::{Effect, EffectCause, EffectKind, FileChange, FileVersion};
use crate::plan::{DiskFault, DiskOperation};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, DiskRequest};
use std::ops::Range;

const fn sector_bytes(sector: u32) -> Range<usize> {
    let start = sector as usize * SECTOR_BYTES;
    start..start + SECTOR_BYTES
}

impl Disk {
    /// The file or directory that a request is about. For a rename, this is the new name.
    pub(crate) fn target(&self, request: &Request) -> DiskPath {
        let folded = self.folded(request);
        match folded.as_ref().unwrap_or(request) {
            Request::Basic(DiskRequest::Rename { to, .. }) => to.clone(),
            request => request.describe(|file| self.handles.get(&file).map(|open| open.path.clone())).1,
        }
    }

    /// Records that a fault or a full disk made an operation fail.
    pub(crate) fn record_error(&mut self, request: &Request) -> Effect {
        let path = self.target(request);
        let operation = request.operation();
        if matches!(operation, DiskOperation::Open | DiskOperation::Read) {
            let lost = self.version_at(path.as_str());
            let kind = EffectKind::Unreadable;
            return self.history.record(EffectCause::ReadError, kind, &path, lost, FileVersion::Unreadable);
        }
        let kind = EffectKind::Failed(operation);
        self.history.record(EffectCause::WriteError, kind, &path, FileVersion::Unknown, FileVersion::Unknown)
    }

    /// Call this after `bytes` were written at `offset`.
    pub(super) fn record_write(&mut self, inode: u32, offset: usize, bytes: &Bytes, fault: Option<&OpFault>) {
        let written = offset..offset + bytes.len();
        self.history.overwrite(self.inodes[inode].number, &written);
        let Some(fault) = fault else { return };
        let content = self.content(inode);
        let visible = FileVersion::Content(content.visible.clone());
        let damaged_sector = content.changes.last().and_then(|change| change.damaged);
        let sector = damaged_sector.map_or(0..0, |(sector, _)| sector_bytes(sector));
        let damaged = sector.start.max(written.start)..sector.end.min(written.end);
        match fault.kind {
            DiskFault::FlippedBit => {
                let mut intended = content.visible.clone();
                edit(&mut intended, 0, |file| file[written].copy_from_slice(bytes));
                let byte = offset + (fault.place % (bytes.len() as u64 * 8) / 8) as usize;
                let lost = FileVersion::Content(intended);
                self.record_damage(
                    inode,
                    byte..byte + 1,
                    (EffectCause::FlippedBit, EffectKind::Corrupted),
                    lost,
                    visible,
                );
            }
            DiskFault::BadSector => {
                self.record_damage(
                    inode,
                    damaged,
                    (EffectCause::BadSector, EffectKind::Unreadable),
                    visible,
                    FileVersion::Unreadable,
                );
            }
            DiskFault::MisdirectedWrite => {
                self.record_damage(
                    inode,
                    damaged,
                    (EffectCause::MisdirectedWrite, EffectKind::Corrupted),
                    visible,
                    FileVersion::Unknown,
                );
            }
            _ => {}
        }
    }

    /// Records damage to the medium, which the page cache may still hide. `before` is what a reader saw until now.
    pub(super) fn record_media_damage(
        &mut self,
        inode: u32,
        sector: u32,
        (cause, kind): (EffectCause, EffectKind),
        before: FileVersion,
    ) {
        let medium = &self.content(inode).durable;
        let left = match kind {
            EffectKind::Unreadable => FileVersion::Unreadable,
            _ => FileVersion::Content(medium.content()),
        };
        let bytes = sector_bytes(sector);
        let bytes = bytes.start..bytes.end.min(medium.size);
        self.record_damage(inode, bytes, (cause, kind), before, left);
    }

    /// Notes the changes that an honest flush of the file would have made durable.
    pub(super) fn record_lying_flush(&mut self, inode: u32, scope: FlushScope) {
        let content = self.content(inode);
        let is_covered = |change: &&ContentChange| match scope {
            FlushScope::All | FlushScope::Data => !change.clean,
            FlushScope::LastWrite => change.operation == self.operation,
        };
        let writes = content.changes.iter().filter(is_covered);
        let mut operations: Vec<u64> = writes.map(|change| change.operation).collect();
        if self.commits_journal(
            inode,
            scope,
            !operations.is_empty(),
            content.durable.size != content.visible.len(),
        ) {
            operations.extend(self.unflushed(self.root));
        }
        self.history.promise(operations, EffectCause::LyingFlush);
    }

    /// Like [`Disk::record_lying_flush`], for a directory.
    pub(super) fn record_lying_directory_flush(&mut self, directory: u32) {
        self.history.promise(self.unflushed(directory), EffectCause::LyingFlush);
    }

    pub(super) fn record_truncation(&mut self, inode: u32, length: usize) {
        self.history.overwrite(self.inodes[inode].number, &(length..usize::MAX));
    }

    /// Drops the pages of a file's failed flushes from the cache.
    pub(super) fn evict_failed_pages(&mut self, inode: u32) {
        if !self.content(inode).changes.iter().any(|change| change.clean) {
            return;
        }
        let lost = self.content(inode).version();
        self.content_mut(inode).evict_failed_pages();
        let left = self.content(inode).version();
        if let Some(path) = self.path_of_file(inode).filter(|_| lost != left) {
            let kind = EffectKind::Undone(FileChange::Write);
            self.history.record(EffectCause::FailedFlush, kind, &path, lost, left);
        }
    }
}
