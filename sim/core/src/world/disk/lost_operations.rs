//! Describes the operations that a power failure undid.
//!
//! A power failure keeps or drops each [`Part`] of a change and each name change separately. This module maps
//! the dropped ones back to the operations that the program issued, for [`Disk::lost_operations`].

use super::change::{ContentChange, Part};
use super::names::NameChange;
use super::{Choice, Disk, EntryId, InodeId, SECTOR_BYTES};
use crate::sorted::SortedSet;
use groundhog_engine::host::disk::DiskPath;
use std::fmt;

/// An operation that was not durable when the power failed, and did not survive intact.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostOperation {
    /// The value of [`Disk::operations`] right after the operation.
    pub number: u64,
    /// The affected path. For a write or a resize, this is the file's name after the power failure, or its
    /// last name if the whole file was lost.
    pub path: DiskPath,
    /// What the operation did.
    pub kind: LostKind,
}

/// The kind of a [`LostOperation`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LostKind {
    /// A write or an append.
    Write {
        /// The offset in the file.
        offset: u64,
        /// The number of bytes written.
        length: u64,
        /// Whether some of its sectors survived.
        torn: bool,
    },
    /// A truncation or an extension.
    SetLen {
        /// The requested length.
        length: u64,
    },
    /// The creation of a file or a directory. If a lost file had unflushed writes, they are listed as further
    /// operations. Its flushed writes are not listed.
    Create,
    /// The removal of a file or a directory.
    Remove,
    /// A rename.
    Rename {
        /// The new name.
        to: DiskPath,
    },
}

impl fmt::Display for LostOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        match &self.kind {
            LostKind::Write { offset, length, torn } => {
                let unit = if *length == 1 { "byte" } else { "bytes" };
                let torn = if *torn { ", torn" } else { "" };
                write!(f, "write to {path} ({length} {unit} at offset {offset}{torn})")
            }
            LostKind::SetLen { length } => write!(f, "resize of {path} to length {length}"),
            LostKind::Create => write!(f, "creation of {path}"),
            LostKind::Remove => write!(f, "removal of {path}"),
            LostKind::Rename { to } => write!(f, "rename of {path} to {to}"),
        }
    }
}

impl Disk {
    /// The number of operations so far, over all boots.
    pub const fn operations(&self) -> u64 {
        self.latest_operation
    }

    /// The operations that the latest power failure undid, in their original order.
    pub fn lost_operations(&self) -> &[LostOperation] {
        &self.lost_operations
    }

    /// Records that the name change of operation `number` was lost.
    pub(super) fn record_lost_name(&mut self, number: u64, change: &NameChange) {
        let path = |entry: EntryId| self.entries[entry].path.clone();
        // `from` is the entry that the change empties, and `to` the one that it fills. A change that has
        // neither is already settled.
        let (path, kind) = match (change.from.map(path), change.to.map(path)) {
            (Some(from), Some(to)) => (from, LostKind::Rename { to }),
            (Some(from), None) => (from, LostKind::Remove),
            (None, Some(to)) => (to, LostKind::Create),
            (None, None) => unreachable!("a settled change is not pending"),
        };
        self.lost_operations.push(LostOperation { number, path, kind });
    }

    /// Records the unflushed writes and resizes of files that lose their only name. Call this after the
    /// surviving name `changes` have become durable, but while the names from before the power failure are
    /// still visible.
    pub(super) fn record_lost_files<'c>(&mut self, changes: impl Iterator<Item = &'c NameChange>) {
        let changed_entries: SortedSet<EntryId> =
            changes.flat_map(NameChange::entry_updates).map(|(entry, _)| entry).collect();
        let surviving_inodes: SortedSet<InodeId> =
            changed_entries.iter().filter_map(|entry| self.entries[*entry].durable).collect();
        for entry in changed_entries {
            // Select the files that have unflushed changes and keep no name. `surviving_inodes` covers only
            // the changed entries, but can save the scan of all entries by `has_durable_name`.
            if let Some(inode) = self.entries[entry].visible
                && !surviving_inodes.contains(&inode)
                && !self.is_directory(inode)
                && !self.content(inode).changes.is_empty()
                && !self.has_durable_name(inode)
            {
                let path = self.entries[entry].path.clone();
                // Treating the file as empty marks all its pending writes as lost.
                self.record_lost_content(inode, &path, &SortedSet::new(), 0);
            }
        }
    }

    /// Records the losses of a file whose `dropped` choices did not survive and whose length is now `size`.
    pub(super) fn record_lost_content(
        &mut self,
        inode: InodeId,
        path: &DiskPath,
        dropped: &SortedSet<Choice>,
        size: usize,
    ) {
        let content = self.inodes[inode].file.as_ref().expect("only files have content");
        let is_surviving_truncation = |change: &&ContentChange| {
            change.truncation().is_some()
                && !dropped
                    .contains(&Choice::Size { inode: content.inode_number, operation: change.operation })
        };
        // The number of the last truncation that survived, or 0, which is below all operation numbers.
        let last_truncation =
            content.changes.iter().rfind(is_surviving_truncation).map_or(0, |change| change.operation);
        // Group the changes by operation, because an interrupted write has one change for each sector.
        for changes in content.changes.chunk_by(|a, b| a.operation == b.operation) {
            let number = changes[0].operation;
            let is_dropped = |part: Part| dropped.contains(&part.choice(content.inode_number, number));
            // Data beyond the file's final size normally counts as lost. If a later truncation survived, the
            // program itself may have cut that data off, so only dropped sectors count.
            let lost_from_offset = if number < last_truncation { usize::MAX } else { size };
            if let Some(kind) = classify_loss(changes, is_dropped, lost_from_offset) {
                self.lost_operations.push(LostOperation { number, path: path.clone(), kind });
            }
        }
    }
}

/// What was lost of the one operation that made `changes`, or `None` if it survived intact. Bytes at or
/// beyond `lost_from_offset` count as lost even if their sector survived.
fn classify_loss(
    changes: &[ContentChange],
    is_dropped: impl Fn(Part) -> bool,
    lost_from_offset: usize,
) -> Option<LostKind> {
    let last = changes.last()?;
    let written = changes[0].written.start..last.written.end;
    let is_resize = written.is_empty();
    if is_resize {
        // A resize has only one part: its size.
        let size_part = last.size_part()?;
        if !is_dropped(size_part) {
            return None;
        }
        return Some(LostKind::SetLen { length: size_part.size()? as u64 });
    }
    let sectors_up_to = |end: usize| {
        (written.start / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES)).map(|sector| Part::Sector(sector as u32))
    };
    let is_intact = written.end <= lost_from_offset && !sectors_up_to(written.end).any(&is_dropped);
    if is_intact {
        return None;
    }
    // The write is torn if one of its sectors survived within the file.
    let torn = written.start < lost_from_offset
        && !sectors_up_to(written.end.min(lost_from_offset)).all(&is_dropped);
    Some(LostKind::Write { offset: written.start as u64, length: written.len() as u64, torn })
}
