//! Directory entries: the inode of each path as a reader sees it and on the medium, and the pending changes
//! between the two.
//!
//! A creation, removal or rename is a [`NameChange`], identified by the number of its operation. To *settle*
//! a change is to make its entries durable, which supersedes earlier changes to them.
//!
//! A rename has two halves, its source entry and its target entry, which are settled one at a time. Settling
//! the source also settles the target, so that the file cannot lose both names.
//!
//! An entry belongs to a directory's inode, not to its path. A directory that is recreated under the same
//! path therefore starts empty, and one whose removal a power failure undoes gets its own entries back. The
//! entries are dropped once the directory can no longer reappear.
//!
//! The *medium* is the storage that survives a power failure. `Disk::name_index` maps each path to its entry.

use super::{Disk, EntryId, InodeId, PENDING_NAMES_MAX};
use crate::plan::DiskProfile;
use crate::sorted::SortedSet;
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
    pub(super) changes: SmallVec<[u64; 2]>,
    /// Whether [`Disk::counted_files`] includes the file with this name.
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
    /// The inode numbers of the directories whose flush makes it durable (`strict` profile).
    directory_numbers: [u64; 2],
    /// The operation that put the inode under the source name, if that operation was still pending. This
    /// links each rename in a chain to the one before it.
    previous_change: Option<u64>,
    /// Whether it is a creation, which applies only if the name is free.
    pub(super) creates: bool,
    /// Whether it is a creation that gives another name to an existing file.
    pub(super) is_link: bool,
    /// Whether its flush failed, so that no later flush writes it.
    pub(super) flush_failed: bool,
    /// Whether it is a rename that replaced a file.
    pub(super) replaces: bool,
}

/// A request to make an entry durable as an operation left it.
#[derive(Clone, Copy)]
struct Settlement {
    entry: EntryId,
    operation: u64,
}

type SettlementStack = SmallVec<[Settlement; 4]>;

impl NameChange {
    /// Whether the change can be applied: its source must still refer to its inode, and a creation needs a
    /// free name.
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
        // The filter selects the files directly inside one directory that count towards the metrics of the
        // store.
        let is_counted = self.count_filter.as_ref().is_some_and(|filter| {
            let below_directory = path.as_str().strip_prefix(filter.directory.as_str());
            let name = below_directory.and_then(|rest| rest.strip_prefix('/'));
            name.is_some_and(|name| !name.contains('/') && (filter.accepts_name)(name))
        });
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
        let replaces = to.is_some_and(|to| self.entries[to].visible.is_some());
        if replaces && self.profile == DiskProfile::Ordered {
            let operation = self.latest_operation;
            // On this profile, the data of the file must become durable before a rename that replaces another
            // file does.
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

    /// The changes that a flush of this directory makes durable: its own on the `strict` profile, and all on
    /// `ordered`.
    pub(super) fn names_covered_by_flush(&self, directory: InodeId) -> Vec<u64> {
        let covers_all = self.profile == DiskProfile::Ordered;
        let number = self.inodes[directory].number;
        let is_covered = |change: &NameChange| {
            !change.flush_failed && (covers_all || change.directory_numbers.contains(&number))
        };
        self.name_changes
            .iter()
            .filter(|(_, change)| is_covered(change))
            .map(|(operation, _)| *operation)
            .collect()
    }

    /// Makes the changes that [`Disk::names_covered_by_flush`] lists durable.
    pub(super) fn flush_names(&mut self, directory: InodeId) {
        let unflushed = self.names_covered_by_flush(directory);
        unflushed.iter().for_each(|operation| self.write_before_rename(*operation));
        // Settle the newest first, because it supersedes the earlier changes to its entries.
        unflushed.into_iter().rev().for_each(|operation| self.settle_change(operation));
    }

    /// Marks the directory's pending changes so that later flushes skip them, as a failed flush does.
    pub(super) fn fail_directory_flush(&mut self, directory: InodeId) {
        for operation in self.names_covered_by_flush(directory) {
            if let Some(change) = self.name_changes.get_mut(&operation) {
                change.flush_failed = true;
            }
        }
    }

    /// Makes a change durable in both of its entries, if it is still pending.
    fn settle_change(&mut self, operation: u64) {
        let Some(change) = self.name_changes.get(&operation).copied() else { return };
        self.write_before_rename(operation);
        for (entry, _) in change.entry_updates() {
            self.settle_entry(entry, operation);
        }
    }

    /// Makes a change durable together with every earlier change that it could depend on, as a write-back
    /// does.
    pub(super) fn settle_with_dependencies(&mut self, operation: u64) {
        let mut dependencies = SortedSet::new();
        let mut work = vec![operation];
        while let Some(operation) = work.pop() {
            if dependencies.insert(operation) {
                let entries = self.name_changes[&operation].entry_updates();
                let same_entry_changes =
                    entries.flat_map(|(entry, _)| self.entries[entry].changes.iter().copied());
                work.extend(same_entry_changes.filter(|other| *other < operation));
            }
        }
        dependencies.into_iter().for_each(|operation| self.settle_change(operation));
    }

    /// On the `ordered` profile, a rename over a file makes the renamed file's data durable first.
    fn write_before_rename(&mut self, operation: u64) {
        let NameChange { inode, replaces, .. } = self.name_changes[&operation];
        if replaces && self.profile == DiskProfile::Ordered {
            let content = self.content_mut(inode);
            content.settle_up_to(operation);
            content.replacing_renames.retain(|pending| *pending > operation);
            self.update_used_bytes(inode);
        }
    }

    /// Makes an entry durable as `operation` left it, superseding its earlier changes.
    ///
    /// An inode must not end up with no name or with two. A rename away from this entry is therefore settled
    /// at its target too, and so is the chain of renames that brought an inode here.
    fn settle_entry(&mut self, entry: EntryId, operation: u64) {
        let mut work = SettlementStack::from_slice(&[Settlement { entry, operation }]);
        let mut touched: SmallVec<[EntryId; 4]> = SmallVec::new();
        while let Some(Settlement { entry, operation }) = work.pop() {
            let Some(Entry { changes, .. }) = self.entries.get(entry) else { continue };
            let settled_count = changes.iter().take_while(|other| **other <= operation).count();
            let settled: SmallVec<[u64; 4]> = self.entries[entry].changes.drain(..settled_count).collect();
            // The newest of these changes decides the durable state: it either fills the name or frees it.
            let Some(newest) = settled.last().map(|newest| self.name_changes[newest]) else { continue };
            if newest.to == Some(entry) {
                self.set_durable(entry, Some(newest.inode));
                self.queue_rename_chain(newest.previous_change, &mut work);
            } else {
                self.set_durable(entry, None);
            }
            for operation in settled {
                if let Some(rename_target) = self.detach(operation, entry) {
                    work.push(Settlement { entry: rename_target, operation });
                }
            }
            touched.push(entry);
        }
        for entry in touched {
            self.remove_entry_if_unused(entry);
        }
    }

    /// Adds the entries of a chain of pending renames to `work`, following it back from operation
    /// `previous_change`.
    fn queue_rename_chain(&self, mut previous_change: Option<u64>, work: &mut SettlementStack) {
        while let Some(operation) = previous_change {
            let Some(change) = self.name_changes.get(&operation) else { return };
            work.extend(change.entry_updates().map(|(entry, _)| Settlement { entry, operation }));
            previous_change = change.previous_change;
        }
    }

    /// Detaches a change from one of its entries. If that is the source of a rename, returns the target
    /// entry, which must be settled next. A change without entries is no longer pending.
    pub(super) fn detach(&mut self, operation: u64, entry: EntryId) -> Option<EntryId> {
        let change = self.name_changes.get_mut(&operation).expect("an entry lists only pending changes");
        let mut rename_target = None;
        if change.from == Some(entry) {
            change.from = None;
            rename_target = change.to;
        } else {
            change.to = None;
        }
        // Once both halves are detached, drop the change and everything that refers to it.
        if let NameChange { inode, from: None, to: None, replaces, .. } = *change {
            self.name_changes.remove(&operation);
            self.pending_directory_changes -= usize::from(self.is_directory(inode));
            if replaces {
                self.content_mut(inode).replacing_renames.retain(|pending| *pending != operation);
            }
            self.release(inode);
        }
        rename_target
    }

    /// Writes back the older half of the pending name changes once there are too many, as the kernel would.
    pub(super) fn limit_pending_names(&mut self) {
        if self.name_changes.len() >= PENDING_NAMES_MAX {
            let older = self.name_changes.keys().copied().take(self.name_changes.len().div_ceil(2));
            for operation in older.collect::<Vec<_>>() {
                self.settle_change(operation);
            }
        }
    }

    /// Hides the entries of a directory that is about to be removed.
    pub(super) fn hide_entries(&mut self, directory: InodeId) {
        let is_inside = |id: &EntryId| {
            let entry = &self.entries[*id];
            // The root has the empty path and lists itself as its directory, but it is not inside itself.
            entry.directory == directory && !entry.path.as_str().is_empty()
        };
        for id in self.name_index.values().copied().filter(is_inside).collect::<Vec<_>>() {
            assert!(self.entries[id].visible.is_none(), "only an empty directory is removed");
            self.name_index.swap_remove(&self.entries[id].path);
        }
    }

    /// The entry of a path in a given directory, even if that directory is no longer visible.
    pub(super) fn entry_in(&self, directory: InodeId, path: &str) -> Option<EntryId> {
        let is_match = |entry: &Entry| entry.directory == directory && entry.path.as_str() == path;
        let indexed = self.entry_id(path).filter(|id| is_match(&self.entries[*id]));
        // The index omits the entries of removed directories, so fall back to a scan.
        indexed.or_else(|| self.entries.iter().find(|(_, entry)| is_match(entry)).map(|(id, _)| id))
    }

    /// Drops the entries of a directory that can no longer reappear.
    pub(super) fn drop_entries_of(&mut self, directory: InodeId) {
        let inside = self.entries.iter().filter(|(_, entry)| entry.directory == directory);
        let inside: Vec<EntryId> = inside.map(|(id, _)| id).collect();
        inside.into_iter().for_each(|id| self.drop_entry(id));
    }

    /// Drops an entry whose directory can no longer reappear, and detaches it from its pending changes.
    pub(super) fn drop_entry(&mut self, id: EntryId) {
        for change in std::mem::take(&mut self.entries[id].changes) {
            self.detach(change, id);
        }
        self.set_visible(id, None);
        self.set_durable(id, None);
        self.entries.remove(id);
    }

    /// Rebuilds `name_index` after a power failure. Drops the entries of lost directories, and shows those of
    /// directories that reappeared.
    pub(super) fn rebuild_name_index(&mut self) {
        let reachable = self.reachable_directories(&|id| self.entries[id].durable);
        let all_entries: Vec<_> =
            self.entries.iter().map(|(id, entry)| (id, entry.directory, entry.path.clone())).collect();
        self.name_index.clear();
        for (id, directory, path) in all_entries {
            if reachable.contains(&directory) {
                let other = self.name_index.insert(path, id);
                assert!(other.is_none(), "a path is in one directory");
            } else {
                self.drop_entry(id);
            }
        }
    }
}
