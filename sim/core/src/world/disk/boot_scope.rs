//! Finds the directory entries and operations that can affect the next boot.
//!
//! A crash can leave very many disk images. Those that differ only in what the next boot ignores are
//! equivalent, so the search for images explores only one of them.
//!
//! A boot deletes some names, such as temporary files, without reading them. These names are *unread*, and
//! all others are *read*.
//!
//! An unread name still matters in two cases. It could be the only name in its directory, and a boot can tell
//! an empty directory from one that is not. Or a pending (not yet durable) rename moves its file to a name
//! that matters.

use super::names::NameChange;
use super::operations::changes_the_disk;
use super::{Disk, EntryId, InodeId, IsDeletedUnread, Request};
use crate::sorted::SortedSet;
use groundhog_engine::host::disk::{DiskPath, DiskRequest};

/// The entries that can affect the next boot.
pub(super) struct Scope {
    /// The entries that a boot reads.
    pub(super) read: SortedSet<EntryId>,
    /// `read`, plus the unread entries that still matter.
    pub(super) relevant: SortedSet<EntryId>,
    /// The directories in which a name that is read is certain to survive a power failure. Any other
    /// directory may end up empty, so its unread names matter too.
    pub(super) dirs_with_read_names: SortedSet<InodeId>,
}

impl Scope {
    pub(super) fn new(disk: &Disk, is_unread: IsDeletedUnread<'_>) -> Self {
        // The empty path is the root directory.
        let is_read = |path: &DiskPath| path.as_str().is_empty() || !is_unread(path);
        let mut read = SortedSet::new();
        let mut unread_entries = Vec::new();
        let mut dirs_with_read_names = SortedSet::new();
        for (id, entry) in disk.entries.iter() {
            if !is_read(&entry.path) {
                unread_entries.push(id);
                continue;
            }
            read.insert(id);
            // The name is on the medium, and no pending change could remove it.
            let is_certain_to_survive = entry.durable.is_some() && entry.changes.is_empty();
            let is_root = entry.path.as_str().is_empty();
            if is_certain_to_survive && !is_root {
                dirs_with_read_names.insert(entry.directory);
            }
        }
        // An unread name can decide whether its directory is empty only if no other name is certain to
        // survive.
        unread_entries.retain(|id| !dirs_with_read_names.contains(&disk.entries[*id].directory));
        let relevant = read.iter().copied().chain(unread_entries).collect();
        let mut scope = Self { read, relevant, dirs_with_read_names };
        scope.add_rename_sources(disk);
        scope
    }

    /// Marks the source of each pending rename to a relevant entry as relevant too, transitively.
    fn add_rename_sources(&mut self, disk: &Disk) {
        loop {
            let before = self.relevant.len();
            for change in disk.name_changes.values() {
                if let (Some(from), Some(to)) = (change.from, change.to)
                    && self.relevant.contains(&to)
                {
                    self.relevant.insert(from);
                }
            }
            if self.relevant.len() == before {
                return;
            }
        }
    }

    /// Whether a change involves a relevant entry.
    pub(super) fn touches(&self, change: &NameChange) -> bool {
        change.entry_updates().any(|(entry, _)| self.relevant.contains(&entry))
    }

    /// Whether a relevant entry refers to the inode now (`visible`), or could after a power failure. It could
    /// if the medium has that inode (`durable`), or if a pending change involves it.
    fn refers_to(&self, disk: &Disk, inode: InodeId) -> bool {
        let named = |id: &EntryId| {
            let entry = &disk.entries[*id];
            entry.visible == Some(inode) || entry.durable == Some(inode)
        };
        let moved = |change: &NameChange| change.inode == inode && self.touches(change);
        self.relevant.iter().any(named) || disk.name_changes.values().any(moved)
    }
}

impl Disk {
    /// Whether executing this operation now could affect the next boot.
    pub(super) fn affects_next_boot(&self, is_unread: IsDeletedUnread<'_>, request: &Request) -> bool {
        // Only operations on names, and plain writes and flushes, are analysed. Any
        // other request, such as an append or a hard link, counts if it changes the disk at all.
        let Request::Basic(request) = request else { return request.changes_the_disk() };
        let scope = Scope::new(self, is_unread);
        let is_relevant = |path: &DiskPath| match self.entry_id(path.as_str()) {
            Some(entry) => scope.relevant.contains(&entry),
            None => {
                // A new name matters if it is read, or if it could be the only one in its directory.
                let may_be_empty = |parent: InodeId| !scope.dirs_with_read_names.contains(&parent);
                !is_unread(path) || self.directory_of(path).is_ok_and(may_be_empty)
            }
        };
        match request {
            DiskRequest::Write { file, .. } | DiskRequest::Flush { file } => {
                self.handles.get(file).is_some_and(|open| scope.refers_to(self, open.inode))
            }
            DiskRequest::Create { path } | DiskRequest::Remove { path } => is_relevant(path),
            DiskRequest::Rename { from, to } => is_relevant(from) || is_relevant(to),
            _ => changes_the_disk(request),
        }
    }
}
