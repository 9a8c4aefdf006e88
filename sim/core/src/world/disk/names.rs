//! Tracks directory entries, so that a power failure can undo the name changes that were not flushed.
//!
//! An *entry* is one name in a directory. It has a visible inode and a durable inode, and its pending changes
//! lead from the durable one to the visible one. The visible name, the durable name and each pending change
//! hold a reference to their inode, so a removed file stays allocated for as long as a power failure could
//! bring it back.
//!
//! A rename is one [`NameChange`] with two *halves*, its source entry and its target entry, which
//! `name_settling` settles.
//!
//! `Disk::name_index` maps each path to its entry. An entry belongs to the inode of its directory, not to
//! that directory's path. The module `removed_directories` handles the entries of a directory that is no
//! longer visible.

use super::{CountFilter, Disk, EntryId, InodeId};
use crate::plan::DiskProfile;
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use smallvec::SmallVec;

/// One name in a directory.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) path: DiskPath,
    /// The inode of the containing directory. For the root, the root itself.
    pub(super) directory: InodeId,
    /// The inode that a reader finds.
    pub(super) visible: Option<InodeId>,
    /// The inode on the medium.
    pub(super) durable: Option<InodeId>,
    /// The operations with pending changes to this entry, oldest first.
    pub(super) changes: SmallVec<u64, 2>,
    /// Whether the disk's `CountFilter` accepts this name as a record file. [`Disk::counted_files`] counts
    /// such files to measure the size of a store.
    pub(super) is_counted: bool,
}

/// A pending creation, removal or rename.
#[derive(Clone, Copy, Debug)]
pub(super) struct NameChange {
    pub(super) inode: InodeId,
    /// The source entry. `None` for a creation, or once that half is settled.
    pub(super) from: Option<EntryId>,
    /// The target entry. `None` for a removal, or once that half is settled.
    pub(super) to: Option<EntryId>,
    /// The directories whose flush makes it durable on the `strict` profile. They are identified by their
    /// inode numbers, which are never reused.
    pub(super) directory_numbers: [u64; 2],
    /// The operation that put the inode under the source name, if that operation was still pending. It links
    /// a chain of renames, so that settling the last one also settles those before it.
    pub(super) previous_change: Option<u64>,
    /// Whether it is a creation, which applies only if the name is free. `from` cannot show this, because it
    /// is also `None` for a rename whose source is settled.
    pub(super) creates: bool,
    /// Whether it creates a hard link to an existing file. The caller of `change_names` sets this afterwards.
    pub(super) is_link: bool,
    /// Whether its flush failed, so that no later flush writes it.
    pub(super) flush_failed: bool,
    /// Whether it is a rename that replaced a file.
    pub(super) replaces: bool,
}

impl NameChange {
    /// Whether the change can be applied to the names that `lookup` describes: its source must still refer to
    /// its inode, and a creation needs a free name.
    ///
    /// `lookup` returns the inode of an entry, or `Some(None)` if the name is free. It returns `None` for an
    /// entry that the caller does not track, which never prevents the change.
    pub(super) fn is_applicable(&self, lookup: impl Fn(EntryId) -> Option<Option<InodeId>>) -> bool {
        match (self.from, self.to) {
            (Some(from), _) => lookup(from).is_none_or(|inode| inode == Some(self.inode)),
            (None, Some(to)) => !self.creates || lookup(to).is_none_or(|inode| inode.is_none()),
            (None, None) => unreachable!("a settled change is not pending"),
        }
    }

    /// The entries that it changes, each with its new inode.
    pub(super) fn entry_updates(&self) -> impl Iterator<Item = (EntryId, Option<InodeId>)> + use<> {
        let source = self.from.map(|from| (from, None));
        let target = self.to.map(|to| (to, Some(self.inode)));
        source.into_iter().chain(target)
    }
}

impl CountFilter {
    /// Whether `path` is directly inside the filter's directory and has an accepted name.
    fn accepts(&self, path: &DiskPath) -> bool {
        let below_directory = path.as_str().strip_prefix(self.directory.as_str());
        let name = below_directory.and_then(|rest| rest.strip_prefix('/'));
        name.is_some_and(|name| !name.contains('/') && (self.accepts_name)(name))
    }
}

/// The path of the directory that holds a path.
pub(super) fn parent_path(path: &str) -> &str {
    path.rfind('/').map_or("", |slash| &path[..slash])
}

impl Disk {
    pub(super) fn entry_id(&self, path: &str) -> Option<EntryId> {
        self.name_index.get(path).copied()
    }

    /// The inode that a reader finds at a path.
    pub(in crate::world) fn inode_at(&self, path: &DiskPath) -> Option<InodeId> {
        self.name_index.get(path).and_then(|entry| self.entries[*entry].visible)
    }

    /// The directory that holds a path.
    pub(super) fn directory_of(&self, path: &DiskPath) -> Result<InodeId, DiskErrorKind> {
        self.directory_at(parent_path(path.as_str()))
    }

    /// The inode of the directory at a path.
    pub(super) fn directory_at(&self, path: &str) -> Result<InodeId, DiskErrorKind> {
        match self.entry_id(path).and_then(|entry| self.entries[entry].visible) {
            Some(inode) if self.is_directory(inode) => Ok(inode),
            Some(_) => Err(DiskErrorKind::WrongKind),
            // An error about an ancestor takes precedence.
            None => self.directory_at(parent_path(path)).and(Err(DiskErrorKind::NotFound)),
        }
    }

    /// Returns the entry of a path, creating it if needed.
    pub(super) fn get_or_create_entry(&mut self, path: &DiskPath, directory: InodeId) -> EntryId {
        if let Some(entry) = self.name_index.get(path) {
            return *entry;
        }
        let is_counted = self.count_filter.as_ref().is_some_and(|filter| filter.accepts(path));
        let changes = SmallVec::new();
        let entry =
            Entry { path: path.clone(), directory, visible: None, durable: None, changes, is_counted };
        let id = self.entries.insert(entry);
        self.name_index.insert(path.clone(), id);
        id
    }

    /// Gives a durable name in this directory to an inode.
    pub(super) fn add_durable_name(&mut self, path: &DiskPath, directory: InodeId, inode: InodeId) {
        let id = self.get_or_create_entry(path, directory);
        self.set_visible(id, Some(inode));
        self.set_durable(id, Some(inode));
    }

    pub(super) fn set_visible(&mut self, entry: EntryId, inode: Option<InodeId>) {
        let old = std::mem::replace(&mut self.entries[entry].visible, inode);
        self.move_reference(inode, old);
    }

    pub(super) fn set_durable(&mut self, entry: EntryId, inode: Option<InodeId>) {
        if inode.is_some() {
            // A durable file at this path ends the effect of any fault that made it disappear.
            self.history.missing_paths.remove(&self.entries[entry].path);
        }
        let old = std::mem::replace(&mut self.entries[entry].durable, inode);
        self.move_reference(inode, old);
    }

    /// Adds a reference to `new` before releasing `old`, because they may be the same inode.
    fn move_reference(&mut self, new: Option<InodeId>, old: Option<InodeId>) {
        if let Some(inode) = new {
            self.add_reference(inode);
        }
        if let Some(inode) = old {
            self.release(inode);
        }
    }

    /// Removes an entry that is not visible, not durable and has no pending changes.
    pub(super) fn remove_entry_if_unused(&mut self, id: EntryId) {
        let Some(Entry { visible, durable, changes, path, .. }) = self.entries.get(id) else { return };
        if visible.is_none() && durable.is_none() && changes.is_empty() {
            if self.name_index.get(path) == Some(&id) {
                self.name_index.swap_remove(path);
            }
            self.entries.remove(id);
        }
    }

    /// Moves an inode between two entries as part of the current operation. The change is visible at once and
    /// stays pending until a flush. `from` is `None` for a creation, and `to` is `None` for a removal.
    pub(super) fn change_names(&mut self, inode: InodeId, from: Option<EntryId>, to: Option<EntryId>) {
        let replaces = to.is_some_and(|to| self.entries[to].visible.is_some()) && !self.is_directory(inode);
        if replaces && self.profile == DiskProfile::Ordered {
            let operation = self.latest_operation;
            // On this profile, a rename over another file survives a power failure only together with the
            // earlier writes to the renamed file, so that file keeps a list of such renames.
            self.content_mut(inode).replacing_renames.push(operation);
        }
        let previous_change = from.and_then(|from| self.entries[from].changes.last().copied());
        // A creation or removal has only one directory, which is then listed twice.
        let directory_numbers = [from.or(to), to.or(from)].map(|entry| {
            let entry = entry.expect("a change has a name");
            self.inodes[self.entries[entry].directory].number
        });
        let creates = from.is_none();
        let change = NameChange {
            inode,
            from,
            to,
            directory_numbers,
            previous_change,
            creates,
            is_link: false,
            flush_failed: false,
            replaces,
        };
        self.add_reference(inode);
        self.name_changes.insert(self.latest_operation, change);
        self.pending_directory_changes += usize::from(self.is_directory(inode));
        for (entry, visible) in change.entry_updates() {
            self.entries[entry].changes.push(self.latest_operation);
            self.set_visible(entry, visible);
        }
    }
}
