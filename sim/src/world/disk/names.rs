//! Directory entries: the inode of each path as a reader sees it and on the medium, and the pending changes
//! between the two.
//!
//! Settling a change makes its entries durable and supersedes earlier changes to them. A rename is never half
//! durable while its old name could still reappear.
//!
//! An entry belongs to a directory's inode, not to its path. A directory that is recreated under the same
//! path therefore starts empty, and one whose removal a power failure undoes gets its own entries back. The
//! entries are dropped once the directory can no longer reappear.

use super::{Disk, PENDING_NAMES_MAX};
use crate::plan::DiskProfile;
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use smallvec::SmallVec;
use std::collections::BTreeSet;

/// One name in a directory.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) path: DiskPath,
    /// The inode of the containing directory. For the root, the root itself.
    pub(super) directory: u32,
    /// The inode that a reader finds.
    pub(super) visible: Option<u32>,
    /// The inode on the medium.
    pub(super) durable: Option<u32>,
    /// The operations with pending changes to this entry, oldest first.
    pub(super) changes: SmallVec<[u64; 2]>,
    /// Whether the file under it is counted: see [`Disk::count_files`].
    pub(super) counted: bool,
}

/// A pending creation, removal or rename.
#[derive(Clone, Copy, Debug)]
pub(super) struct NameChange {
    pub(super) inode: u32,
    /// The source entry. `None` for a creation, or once that half is settled.
    pub(super) from: Option<u32>,
    /// The target entry. `None` for a removal, or once that half is settled.
    pub(super) to: Option<u32>,
    /// The inode numbers of the directories whose flush makes it durable (`strict` profile).
    directories: [u64; 2],
    /// The operation that gave the inode to `from`, if that was pending.
    before: Option<u64>,
    /// Whether it is a creation, which applies only if the name is free.
    pub(super) creates: bool,
    /// Whether it is a creation that gives another name to an existing file.
    pub(super) is_link: bool,
    /// Whether its flush failed, so that no later flush writes it.
    pub(super) clean: bool,
    /// Whether it is a rename that replaced a file.
    pub(super) replaces: bool,
}

impl NameChange {
    /// Whether the change can be applied, given the inode that `lookup` returns for each entry. `lookup`
    /// returns `None` for an entry that is not tracked, which never prevents the change.
    pub(super) fn applies(&self, lookup: impl Fn(u32) -> Option<Option<u32>>) -> bool {
        match (self.from, self.to) {
            (Some(from), _) => lookup(from).is_none_or(|target| target == Some(self.inode)),
            (None, Some(to)) => !self.creates || lookup(to).is_none_or(|target| target.is_none()),
            (None, None) => unreachable!("a settled change is not pending"),
        }
    }

    /// The entries that it changes, each with its new inode.
    pub(super) fn bindings(&self) -> impl Iterator<Item = (u32, Option<u32>)> + use<> {
        let (from, to, inode) = (self.from, self.to, self.inode);
        from.map(|from| (from, None)).into_iter().chain(to.map(|to| (to, Some(inode))))
    }
}

/// The path of the directory that holds a path.
pub(super) fn parent_path(path: &str) -> &str {
    path.rfind('/').map_or("", |at| &path[..at])
}

impl Disk {
    pub(super) fn entry_id(&self, path: &str) -> Option<u32> {
        self.names.get(path).copied()
    }

    /// The inode that a reader finds at a path.
    pub(in crate::world) fn inode_at(&self, path: &DiskPath) -> Option<u32> {
        self.names.get(path).and_then(|entry| self.entries[*entry].visible)
    }

    /// The directory that holds a path.
    pub(super) fn directory_of(&self, path: &DiskPath) -> Result<u32, DiskErrorKind> {
        self.directory_at(parent_path(path.as_str()))
    }

    /// The inode of the directory at a path.
    pub(super) fn directory_at(&self, path: &str) -> Result<u32, DiskErrorKind> {
        match self.entry_id(path).and_then(|entry| self.entries[entry].visible) {
            Some(inode) if self.is_directory(inode) => Ok(inode),
            Some(_) => Err(DiskErrorKind::WrongKind),
            None => self.directory_at(parent_path(path)).and(Err(DiskErrorKind::NotFound)),
        }
    }

    /// Returns the entry of a path, creating it if needed.
    pub(super) fn entry_for(&mut self, path: &DiskPath, directory: u32) -> u32 {
        if let Some(entry) = self.names.get(path) {
            return *entry;
        }
        let counted = self.counts.as_ref().is_some_and(|(root, counts)| {
            let name = path.as_str().strip_prefix(root.as_str()).and_then(|name| name.strip_prefix('/'));
            name.is_some_and(|name| !name.contains('/') && counts(name))
        });
        let changes = SmallVec::new();
        let entry = Entry { path: path.clone(), directory, visible: None, durable: None, changes, counted };
        let id = self.entries.insert(entry);
        self.names.insert(path.clone(), id);
        id
    }

    /// Gives a durable name in this directory to an inode.
    pub(super) fn add_durable_name(&mut self, path: &DiskPath, directory: u32, inode: u32) {
        let id = self.entry_for(path, directory);
        self.set_visible(id, Some(inode));
        self.set_durable(id, Some(inode));
    }

    pub(super) fn set_visible(&mut self, entry: u32, inode: Option<u32>) {
        let old = std::mem::replace(&mut self.entries[entry].visible, inode);
        self.move_reference(inode, old);
    }

    pub(super) fn set_durable(&mut self, entry: u32, inode: Option<u32>) {
        if inode.is_some() {
            self.history.missing.remove(&self.entries[entry].path);
        }
        let old = std::mem::replace(&mut self.entries[entry].durable, inode);
        self.move_reference(inode, old);
    }

    /// Adds a reference to `new` before releasing `old`, because they may be the same inode.
    fn move_reference(&mut self, new: Option<u32>, old: Option<u32>) {
        new.into_iter().for_each(|inode| self.add_reference(inode));
        old.into_iter().for_each(|inode| self.release(inode));
    }

    /// Removes an entry that is not visible, not durable and has no pending changes.
    pub(super) fn remove_entry_if_unused(&mut self, id: u32) {
        let Some(Entry { visible, durable, changes, path, .. }) = self.entries.get(id) else { return };
        if visible.is_none() && durable.is_none() && changes.is_empty() {
            if self.names.get(path) == Some(&id) {
                self.names.swap_remove(path);
            }
            self.entries.remove(id);
        }
    }

    /// Moves an inode between two entries as part of the current operation. The change is visible at once and
    /// stays pending until a flush.
    pub(super) fn change_names(&mut self, inode: u32, from: Option<u32>, to: Option<u32>) {
        let replaces = to.is_some_and(|to| self.entries[to].visible.is_some());
        if replaces && self.profile == DiskProfile::Ordered {
            let operation = self.operation;
            self.content_mut(inode).renamed_over.push(operation);
        }
        let before = from.and_then(|from| self.entries[from].changes.last().copied());
        let directories = [from.or(to), to.or(from)].map(|entry| {
            let entry = entry.expect("a change has a name");
            self.inodes[self.entries[entry].directory].number
        });
        let creates = from.is_none();
        let change = NameChange {
            inode,
            from,
            to,
            directories,
            before,
            creates,
            is_link: false,
            clean: false,
            replaces,
        };
        self.add_reference(inode);
        self.changes.insert(self.operation, change);
        self.directory_changes += usize::from(self.is_directory(inode));
        for (entry, visible) in change.bindings() {
            self.entries[entry].changes.push(self.operation);
            self.set_visible(entry, visible);
        }
    }

    /// The changes that a flush of this directory makes durable: its own on the `strict` profile, and all on
    /// `ordered`.
    pub(super) fn unflushed(&self, directory: u32) -> Vec<u64> {
        let all = self.profile == DiskProfile::Ordered;
        let number = self.inodes[directory].number;
        let is_covered = |change: &NameChange| !change.clean && (all || change.directories.contains(&number));
        self.changes
            .iter()
            .filter(|(_, change)| is_covered(change))
            .map(|(operation, _)| *operation)
            .collect()
    }

    /// Makes the changes that [`Disk::unflushed`] lists durable.
    pub(super) fn flush_names(&mut self, directory: u32) {
        let unflushed = self.unflushed(directory);
        unflushed.iter().for_each(|operation| self.write_before_rename(*operation));
        // Settle the newest first, because it supersedes the earlier changes to its entries.
        unflushed.into_iter().rev().for_each(|operation| self.settle_change(operation));
    }

    /// Marks the directory's pending changes clean without writing them, as a failed flush does.
    pub(super) fn fail_names(&mut self, directory: u32) {
        for operation in self.unflushed(directory) {
            self.changes.entry(operation).and_modify(|change| change.clean = true);
        }
    }

    /// Makes a change durable in both of its entries, if it is still pending.
    fn settle_change(&mut self, operation: u64) {
        let Some(change) = self.changes.get(&operation).copied() else { return };
        self.write_before_rename(operation);
        for (entry, _) in change.bindings() {
            self.settle_entry(entry, operation);
        }
    }

    /// Makes a change durable together with every earlier change that it could depend on, as a write-back
    /// does.
    pub(super) fn settle_with_dependencies(&mut self, operation: u64) {
        let mut dependencies = BTreeSet::new();
        let mut work = vec![operation];
        while let Some(operation) = work.pop() {
            if dependencies.insert(operation) {
                let names = self.changes[&operation].bindings();
                let shared = names.flat_map(|(entry, _)| self.entries[entry].changes.iter().copied());
                work.extend(shared.filter(|other| *other < operation));
            }
        }
        dependencies.into_iter().for_each(|operation| self.settle_change(operation));
    }

    /// On the `ordered` profile, a rename over a file makes the renamed file's data durable first.
    fn write_before_rename(&mut self, operation: u64) {
        let NameChange { inode, replaces, .. } = self.changes[&operation];
        if replaces && self.profile == DiskProfile::Ordered {
            let content = self.content_mut(inode);
            content.settle_up_to(operation);
            content.renamed_over.retain(|pending| *pending > operation);
            self.update_used_bytes(inode);
        }
    }

    /// Makes an entry durable as `operation` left it, superseding its earlier changes.
    ///
    /// An inode must not end up with no name or with two. A rename away from this entry is therefore settled
    /// at its target too, and so is the chain of renames that brought an inode here.
    fn settle_entry(&mut self, entry: u32, operation: u64) {
        let mut work: SmallVec<[(u32, u64); 4]> = SmallVec::from_slice(&[(entry, operation)]);
        let mut touched: SmallVec<[u32; 4]> = SmallVec::new();
        while let Some((entry, operation)) = work.pop() {
            let Some(Entry { changes, .. }) = self.entries.get(entry) else { continue };
            let count = changes.iter().take_while(|other| **other <= operation).count();
            let settled: SmallVec<[u64; 4]> = self.entries[entry].changes.drain(..count).collect();
            let Some(last) = settled.last().map(|last| self.changes[last]) else { continue };
            self.set_durable(entry, (last.to == Some(entry)).then_some(last.inode));
            if last.to == Some(entry) {
                self.queue_rename_chain(last.before, &mut work);
            }
            for operation in settled {
                work.extend(self.detach(operation, entry));
            }
            touched.push(entry);
        }
        for entry in touched {
            self.remove_entry_if_unused(entry);
        }
    }

    /// Adds the entries of a chain of pending renames to `work`, following it back from operation `before`.
    fn queue_rename_chain(&self, mut before: Option<u64>, work: &mut SmallVec<[(u32, u64); 4]>) {
        while let Some(operation) = before {
            let Some(change) = self.changes.get(&operation) else { return };
            work.extend(change.bindings().map(|(entry, _)| (entry, operation)));
            before = change.before;
        }
    }

    /// Detaches a change from one of its entries. If that is the source of a rename, returns the target entry
    /// and the operation, which must be settled next.
    pub(super) fn detach(&mut self, operation: u64, entry: u32) -> Option<(u32, u64)> {
        let change = self.changes.get_mut(&operation).expect("an entry lists only pending changes");
        let mut next = None;
        if change.from == Some(entry) {
            change.from = None;
            next = change.to.map(|to| (to, operation));
        } else {
            change.to = None;
        }
        if let NameChange { inode, from: None, to: None, replaces, .. } = *change {
            self.changes.remove(&operation);
            self.directory_changes -= usize::from(self.is_directory(inode));
            if replaces {
                self.content_mut(inode).renamed_over.retain(|pending| *pending != operation);
            }
            self.release(inode);
        }
        next
    }

    /// Writes back the older half of the pending name changes once there are too many, as the kernel would.
    pub(super) fn limit_pending_names(&mut self) {
        if self.changes.len() >= PENDING_NAMES_MAX {
            let older = self.changes.keys().copied().take(self.changes.len().div_ceil(2));
            older.collect::<Vec<_>>().into_iter().for_each(|operation| self.settle_change(operation));
        }
    }

    /// Hides the entries of a directory that is about to be removed.
    pub(super) fn hide_entries(&mut self, directory: u32) {
        let inside = |id: &u32| {
            let entry = &self.entries[*id];
            entry.directory == directory && !entry.path.as_str().is_empty()
        };
        for id in self.names.values().copied().filter(inside).collect::<Vec<_>>() {
            assert!(self.entries[id].visible.is_none(), "only an empty directory is removed");
            self.names.swap_remove(&self.entries[id].path);
        }
    }

    /// The entry of a path in a given directory, even if that directory is no longer visible.
    pub(super) fn entry_in(&self, directory: u32, path: &str) -> Option<u32> {
        let is_match = |entry: &Entry| entry.directory == directory && entry.path.as_str() == path;
        let seen = self.entry_id(path).filter(|id| is_match(&self.entries[*id]));
        seen.or_else(|| self.entries.iter().find(|(_, entry)| is_match(entry)).map(|(id, _)| id))
    }

    /// Drops the entries of a directory that can no longer reappear.
    pub(super) fn drop_entries_of(&mut self, directory: u32) {
        let inside = self.entries.iter().filter(|(_, entry)| entry.directory == directory);
        let inside: Vec<u32> = inside.map(|(id, _)| id).collect();
        inside.into_iter().for_each(|id| self.drop_entry(id));
    }

    /// Drops an entry whose directory can no longer reappear, and detaches it from its pending changes.
    pub(super) fn drop_entry(&mut self, id: u32) {
        for change in std::mem::take(&mut self.entries[id].changes) {
            self.detach(change, id);
        }
        self.set_visible(id, None);
        self.set_durable(id, None);
        self.entries.remove(id);
    }

    /// Rebuilds `names` after a power failure. Drops the entries of lost directories, and shows those of
    /// directories that reappeared.
    pub(super) fn rebuild_name_index(&mut self) {
        let reachable = self.reachable(&|id| self.entries[id].durable);
        let all: Vec<_> =
            self.entries.iter().map(|(id, entry)| (id, entry.directory, entry.path.clone())).collect();
        self.names.clear();
        for (id, directory, path) in all {
            if reachable.contains(&directory) {
                let other = self.names.insert(path, id);
                assert!(other.is_none(), "a path is in one directory");
            } else {
                self.drop_entry(id);
            }
        }
    }
}
