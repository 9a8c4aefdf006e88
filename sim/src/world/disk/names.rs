//! Names: which path leads to which inode, for a reader and on the medium, and every change in between.
//!
//! Promise: a pending change is either settled, which gives its names their durable value and overtakes whatever came
//! before it on the same names, or it waits; a rename is never half durable while its old name could still come back.
//! A name belongs to its directory and not to a path, so that a directory created anew under the path of a removed one starts
//! empty, and a removed one that a power failure brings back has its own names again. Once nothing can bring it back, its names
//! are gone with it.

use super::{Disk, PENDING_NAMES_MAX};
use crate::plan::DiskProfile;
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use smallvec::SmallVec;
use std::collections::BTreeSet;

/// One path.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) path: DiskPath,
    /// The directory that holds it; itself for the root.
    pub(super) directory: u32,
    /// What a reader finds.
    pub(super) now: Option<u32>,
    /// What is on the medium.
    pub(super) base: Option<u32>,
    /// Operations whose changes of it are pending, in their order.
    pub(super) changes: SmallVec<[u64; 2]>,
    /// Whether the file under it is counted: see [`Disk::count_files`].
    pub(super) counted: bool,
}

/// One pending name change, by the operation that made it.
#[derive(Clone, Copy, Debug)]
pub(super) struct NameChange {
    pub(super) inode: u32,
    /// The name that it takes the inode from; `None` for a creation, or once settled.
    pub(super) from: Option<u32>,
    /// The name that it gives the inode to; `None` for a removal, or once settled.
    pub(super) to: Option<u32>,
    /// The directories, by their numbers, of which a flush makes it durable (profile `strict`).
    directories: [u64; 2],
    /// The operation that gave the inode to `from`, if that was pending.
    before: Option<u64>,
    /// A creation, which applies only where the name is free.
    pub(super) creates: bool,
    /// A flush of it failed: no later flush writes it.
    pub(super) clean: bool,
    /// A rename that replaced a file.
    pub(super) over: bool,
}

impl NameChange {
    /// Whether it still does something where names lead as `leads` says: `None` for a name that nobody looks at.
    pub(super) fn applies(&self, leads: impl Fn(u32) -> Option<Option<u32>>) -> bool {
        match (self.from, self.to) {
            (Some(from), _) => leads(from).is_none_or(|leads| leads == Some(self.inode)),
            (None, Some(to)) => !self.creates || leads(to).is_none_or(|leads| leads.is_none()),
            (None, None) => unreachable!("a settled change is not pending"),
        }
    }

    /// Its names, with what each leads to after it.
    pub(super) fn leads(&self) -> impl Iterator<Item = (u32, Option<u32>)> + use<> {
        let (from, to, inode) = (self.from, self.to, self.inode);
        from.map(|from| (from, None)).into_iter().chain(to.map(|to| (to, Some(inode))))
    }
}

/// The path of the directory that holds a path.
pub(super) fn above(path: &str) -> &str {
    path.rfind('/').map_or("", |at| &path[..at])
}

impl Disk {
    pub(super) fn entry_id(&self, path: &str) -> Option<u32> {
        self.names.get(path).copied()
    }

    /// What a reader finds under a path.
    pub(in crate::world) fn inode_at(&self, path: &DiskPath) -> Option<u32> {
        self.names.get(path).and_then(|entry| self.entries[*entry].now)
    }

    /// The directory that holds a path.
    pub(super) fn directory_of(&self, path: &DiskPath) -> Result<u32, DiskErrorKind> {
        self.directory_at(above(path.as_str()))
    }

    /// The directory of this path, or why there is none.
    pub(super) fn directory_at(&self, path: &str) -> Result<u32, DiskErrorKind> {
        match self.entry_id(path).and_then(|entry| self.entries[entry].now) {
            Some(inode) if self.is_directory(inode) => Ok(inode),
            Some(_) => Err(DiskErrorKind::WrongKind),
            None => self.directory_at(above(path)).and(Err(DiskErrorKind::NotFound)),
        }
    }

    /// The entry of a path, made where there is none yet.
    pub(super) fn entry_for(&mut self, path: &DiskPath, directory: u32) -> u32 {
        if let Some(entry) = self.names.get(path) {
            return *entry;
        }
        let counted = self.counts.as_ref().is_some_and(|(root, counts)| {
            let name = path.as_str().strip_prefix(root.as_str()).and_then(|name| name.strip_prefix('/'));
            name.is_some_and(|name| !name.contains('/') && counts(name))
        });
        let changes = SmallVec::new();
        let entry = Entry { path: path.clone(), directory, now: None, base: None, changes, counted };
        let id = self.entries.insert(entry);
        self.names.insert(path.clone(), id);
        id
    }

    /// Gives a durable name in this directory to an inode.
    pub(super) fn place(&mut self, path: &DiskPath, directory: u32, inode: u32) {
        let id = self.entry_for(path, directory);
        self.set_now(id, Some(inode));
        self.set_base(id, Some(inode));
    }

    pub(super) fn set_now(&mut self, entry: u32, inode: Option<u32>) {
        let old = std::mem::replace(&mut self.entries[entry].now, inode);
        self.refer_instead(inode, old);
    }

    pub(super) fn set_base(&mut self, entry: u32, inode: Option<u32>) {
        if inode.is_some() {
            self.history.missing.remove(&self.entries[entry].path);
        }
        let old = std::mem::replace(&mut self.entries[entry].base, inode);
        self.refer_instead(inode, old);
    }

    /// One reference more to `new`, and then one less to `old`: they may be the same.
    fn refer_instead(&mut self, new: Option<u32>, old: Option<u32>) {
        new.into_iter().for_each(|inode| self.refer(inode));
        old.into_iter().for_each(|inode| self.release(inode));
    }

    /// Forgets a path that is nowhere.
    pub(super) fn tidy(&mut self, id: u32) {
        let Some(Entry { now, base, changes, path, .. }) = self.entries.get(id) else { return };
        if now.is_none() && base.is_none() && changes.is_empty() {
            if self.names.get(path) == Some(&id) {
                self.names.swap_remove(path);
            }
            self.entries.remove(id);
        }
    }

    /// The operation takes the inode off one name and gives it another. A reader sees that from here on; it waits for a flush.
    pub(super) fn change_names(&mut self, inode: u32, from: Option<u32>, to: Option<u32>) {
        let over = to.is_some_and(|to| self.entries[to].now.is_some());
        if over && self.profile == DiskProfile::Ordered {
            let operation = self.operation;
            self.content_mut(inode).renamed_over.push(operation);
        }
        let before = from.and_then(|from| self.entries[from].changes.last().copied());
        let directories = [from.or(to), to.or(from)].map(|entry| {
            let entry = entry.expect("a change has a name");
            self.inodes[self.entries[entry].directory].number
        });
        let creates = from.is_none();
        let change = NameChange { inode, from, to, directories, before, creates, clean: false, over };
        self.refer(inode);
        self.changes.insert(self.operation, change);
        self.directory_changes += usize::from(self.is_directory(inode));
        for (entry, now) in change.leads() {
            self.entries[entry].changes.push(self.operation);
            self.set_now(entry, now);
        }
    }

    /// What a flush of this directory makes durable: the changes in it (profile `strict`), or all.
    pub(super) fn unflushed(&self, directory: u32) -> Vec<u64> {
        let (all, number) = (self.profile == DiskProfile::Ordered, self.inodes[directory].number);
        let waits = |change: &NameChange| !change.clean && (all || change.directories.contains(&number));
        self.changes.iter().filter(|(_, change)| waits(change)).map(|(operation, _)| *operation).collect()
    }

    /// A truthful flush: the name changes so far are durable, those of this directory (profile `strict`) or all.
    pub(super) fn flush_names(&mut self, directory: u32) {
        let unflushed = self.unflushed(directory);
        unflushed.iter().for_each(|operation| self.write_before_rename(*operation));
        // The newest first: it settles its names at once, and overtakes what came before it there.
        unflushed.into_iter().rev().for_each(|operation| self.settle_change(operation));
    }

    /// A flush that failed: the name changes so far turn clean.
    pub(super) fn fail_names(&mut self, directory: u32) {
        for operation in self.unflushed(directory) {
            self.changes.entry(operation).and_modify(|change| change.clean = true);
        }
    }

    /// Makes one change durable on both its names, unless it is so already.
    fn settle_change(&mut self, operation: u64) {
        let Some(change) = self.changes.get(&operation).copied() else { return };
        self.write_before_rename(operation);
        for (entry, _) in change.leads() {
            self.settle_entry(entry, operation);
        }
    }

    /// Makes one change durable as the kernel writes back: with every earlier change that it could depend on.
    pub(super) fn settle_with_past(&mut self, operation: u64) {
        let mut past = BTreeSet::new();
        let mut work = vec![operation];
        while let Some(operation) = work.pop() {
            if past.insert(operation) {
                let names = self.changes[&operation].leads();
                let shared = names.flat_map(|(entry, _)| self.entries[entry].changes.iter().copied());
                work.extend(shared.filter(|other| *other < operation));
            }
        }
        past.into_iter().for_each(|operation| self.settle_change(operation));
    }

    /// A rename over a file writes its data first (profile `ordered`).
    fn write_before_rename(&mut self, operation: u64) {
        let NameChange { inode, over, .. } = self.changes[&operation];
        if over && self.profile == DiskProfile::Ordered {
            let content = self.content_mut(inode);
            content.settle_up_to(operation);
            content.renamed_over.retain(|pending| *pending > operation);
            self.recount(inode);
        }
    }

    /// Gives a name the durable value that `operation` left it with. Earlier changes of the name are overtaken. Where an
    /// inode went on from here to another name, that becomes durable, too, and so does the whole way by which an inode
    /// came to a durable name, lest an inode have no name or two.
    fn settle_entry(&mut self, entry: u32, operation: u64) {
        let mut work: SmallVec<[(u32, u64); 4]> = SmallVec::from_slice(&[(entry, operation)]);
        let mut touched: SmallVec<[u32; 4]> = SmallVec::new();
        while let Some((entry, operation)) = work.pop() {
            let Some(Entry { changes, .. }) = self.entries.get(entry) else { continue };
            let count = changes.iter().take_while(|other| **other <= operation).count();
            let settled: SmallVec<[u64; 4]> = self.entries[entry].changes.drain(..count).collect();
            let Some(last) = settled.last().map(|last| self.changes[last]) else { continue };
            self.set_base(entry, (last.to == Some(entry)).then_some(last.inode));
            if last.to == Some(entry) {
                self.way_here(last.before, &mut work);
            }
            for operation in settled {
                work.extend(self.detach(operation, entry));
            }
            touched.push(entry);
        }
        for entry in touched {
            self.tidy(entry);
        }
    }

    /// The names by which an inode came to where it is, as far as they are pending.
    fn way_here(&self, mut before: Option<u64>, work: &mut SmallVec<[(u32, u64); 4]>) {
        while let Some(operation) = before {
            let Some(change) = self.changes.get(&operation) else { return };
            work.extend(change.leads().map(|(entry, _)| (entry, operation)));
            before = change.before;
        }
    }

    /// Takes a change off one of its names. Gives the name where it must be settled in turn.
    pub(super) fn detach(&mut self, operation: u64, entry: u32) -> Option<(u32, u64)> {
        let change = self.changes.get_mut(&operation).expect("a name knows its pending changes");
        let mut turn = None;
        if change.from == Some(entry) {
            change.from = None;
            turn = change.to.map(|to| (to, operation));
        } else {
            change.to = None;
        }
        if let NameChange { inode, from: None, to: None, over, .. } = *change {
            self.changes.remove(&operation);
            self.directory_changes -= usize::from(self.is_directory(inode));
            if over {
                self.content_mut(inode).renamed_over.retain(|pending| *pending != operation);
            }
            self.release(inode);
        }
        turn
    }

    /// The kernel does not let name changes wait without end.
    pub(super) fn limit_pending_names(&mut self) {
        if self.changes.len() >= PENDING_NAMES_MAX {
            let older = self.changes.keys().copied().take(self.changes.len().div_ceil(2));
            older.collect::<Vec<_>>().into_iter().for_each(|operation| self.settle_change(operation));
        }
    }

    /// Puts the names of a directory that is about to be removed out of a reader's sight.
    pub(super) fn hide_entries(&mut self, directory: u32) {
        let inside = |id: &u32| {
            let entry = &self.entries[*id];
            entry.directory == directory && !entry.path.as_str().is_empty()
        };
        for id in self.names.values().copied().filter(inside).collect::<Vec<_>>() {
            assert!(self.entries[id].now.is_none(), "only an empty directory is removed");
            self.names.swap_remove(&self.entries[id].path);
        }
    }

    /// The entry of this path in this directory, whether a reader sees the directory or not.
    pub(super) fn entry_in(&self, directory: u32, path: &str) -> Option<u32> {
        let is_it = |entry: &Entry| entry.directory == directory && entry.path.as_str() == path;
        let seen = self.entry_id(path).filter(|id| is_it(&self.entries[*id]));
        seen.or_else(|| self.entries.iter().find(|(_, entry)| is_it(entry)).map(|(id, _)| id))
    }

    /// A directory is gone for good.
    pub(super) fn drop_entries_of(&mut self, directory: u32) {
        let inside = self.entries.iter().filter(|(_, entry)| entry.directory == directory);
        let inside: Vec<u32> = inside.map(|(id, _)| id).collect();
        inside.into_iter().for_each(|id| self.drop_entry(id));
    }

    /// Forgets a name whose directory is gone for good, and its part in changes that another name may still have.
    pub(super) fn drop_entry(&mut self, id: u32) {
        for change in std::mem::take(&mut self.entries[id].changes) {
            self.detach(change, id);
        }
        self.set_now(id, None);
        self.set_base(id, None);
        self.entries.remove(id);
    }

    /// After a power failure: names in a directory that was lost are gone, those in one that came back are seen again.
    pub(super) fn find_names_again(&mut self) {
        let reachable = self.reachable(&|id| self.entries[id].base);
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
