//! Describes the operations that a power failure undid.

use super::change::{ContentChange, Part};
use super::names::NameChange;
use super::{Choice, Disk, SECTOR_BYTES};
use groundhog_engine::host::disk::DiskPath;
use std::collections::BTreeSet;
use std::fmt;

/// An operation that was not durable when the power failed, and did not survive intact.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostOperation {
    /// The value of [`Disk::operations`] right after the operation.
    pub number: u64,
    /// The affected path. For a write or a resize, this is the file's name after the power failure, or its last name
    /// if the whole file was lost.
    pub path: DiskPath,
    /// What the operation did.
    pub kind: LostKind,
}

/// The kind of a [`LostOperation`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
    /// The creation of a file or a directory. Only the unflushed writes to a lost file are listed as well.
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
        self.operation
    }

    /// The operations that the latest power failure undid, in their original order.
    pub fn lost_operations(&self) -> &[LostOperation] {
        &self.lost
    }

    pub(super) fn record_lost_name(&mut self, number: u64, change: &NameChange) {
        let path = |entry: u32| self.entries[entry].path.clone();
        let (path, kind) = match (change.from.map(path), change.to.map(path)) {
            (Some(from), Some(to)) => (from, LostKind::Rename { to }),
            (Some(from), None) => (from, LostKind::Remove),
            (None, Some(to)) => (to, LostKind::Create),
            (None, None) => unreachable!("a settled change is not pending"),
        };
        self.lost.push(LostOperation { number, path, kind });
    }

    /// Records the unflushed changes of files that lose their only name. Call this once `changes` are decided, while
    /// the names from before the power failure are still visible.
    pub(super) fn record_lost_files<'c>(&mut self, changes: impl Iterator<Item = &'c NameChange>) {
        let names: BTreeSet<u32> = changes.flat_map(NameChange::bindings).map(|(entry, _)| entry).collect();
        let kept: BTreeSet<u32> = names.iter().filter_map(|entry| self.entries[*entry].durable).collect();
        for entry in names {
            if let Some(inode) = self.entries[entry].visible
                && !kept.contains(&inode)
                && !self.is_directory(inode)
                && !self.content(inode).changes.is_empty()
                && !self.has_durable_name(inode)
            {
                let path = self.entries[entry].path.clone();
                self.record_lost_content(inode, &path, &BTreeSet::new(), 0);
            }
        }
    }

    /// Records the losses of a file whose `dropped` choices did not survive and whose length is now `size`.
    pub(super) fn record_lost_content(
        &mut self,
        inode: u32,
        path: &DiskPath,
        dropped: &BTreeSet<Choice>,
        size: usize,
    ) {
        let content = self.inodes[inode].file.as_ref().expect("only files have content");
        let truncated = |change: &&ContentChange| {
            change.truncation().is_some()
                && !dropped.contains(&Choice::Size { inode: content.number, operation: change.operation })
        };
        let last_truncation = content.changes.iter().rfind(truncated).map_or(0, |change| change.operation);
        // An interrupted write has one change for each sector.
        for changes in content.changes.chunk_by(|a, b| a.operation == b.operation) {
            let number = changes[0].operation;
            let is_dropped = |part: Part| dropped.contains(&part.choice(content.number, number));
            // Data that the program itself truncated was not lost.
            let size = if number < last_truncation { usize::MAX } else { size };
            if let Some(kind) = loss(changes, is_dropped, size) {
                self.lost.push(LostOperation { number, path: path.clone(), kind });
            }
        }
    }
}

fn loss(changes: &[ContentChange], is_dropped: impl Fn(Part) -> bool, size: usize) -> Option<LostKind> {
    let last = changes.last()?;
    let written = changes[0].written.start..last.written.end;
    if written.is_empty() {
        let length = last.size_part().filter(|part| is_dropped(*part))?.size()?;
        return Some(LostKind::SetLen { length: length as u64 });
    }
    let sectors = |end: usize| {
        (written.start / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES)).map(|sector| Part::Sector(sector as u32))
    };
    if written.end <= size && !sectors(written.end).any(&is_dropped) {
        return None;
    }
    let torn = written.start < size && !sectors(written.end.min(size)).all(&is_dropped);
    Some(LostKind::Write { offset: written.start as u64, length: written.len() as u64, torn })
}
