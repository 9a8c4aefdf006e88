//! Settles pending name changes, for a flush or a write-back.
//!
//! Changes are settled one directory entry at a time, and each supersedes the earlier changes to that entry.
//! Settling the source of a rename also settles its target, so that the file cannot lose both names.

use super::names::{Entry, NameChange};
use super::{Disk, EntryId, InodeId, PENDING_NAMES_MAX};
use crate::plan::DiskProfile;
use crate::sorted::SortedSet;
use smallvec::SmallVec;

/// A request to make an entry durable as an operation left it.
#[derive(Clone, Copy)]
struct Settlement {
    entry: EntryId,
    operation: u64,
}

type SettlementStack = SmallVec<Settlement, 4>;

impl Disk {
    /// The changes that a flush of this directory makes durable. On the `strict` profile, these are the
    /// changes to its own entries, and on `ordered` those of all directories. Changes whose flush has failed
    /// are skipped.
    pub(super) fn names_covered_by_flush(&self, directory: InodeId) -> Vec<u64> {
        let covers_all = self.profile == DiskProfile::Ordered;
        let directory_number = self.inodes[directory].number;
        let is_covered = |change: &NameChange| {
            !change.flush_failed && (covers_all || change.directory_numbers.contains(&directory_number))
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
        // Write the data of every rename first. A rename that a newer change supersedes is no longer pending
        // when `settle_change` reaches it, so its data would be skipped.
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
            // `replacing_renames` lists the renames that still have to force the file's earlier writes to
            // disk. Those up to this one no longer do.
            content.replacing_renames.retain(|pending| *pending > operation);
            self.update_used_bytes(inode);
        }
    }

    /// Makes an entry durable as `operation` left it, superseding its earlier changes.
    ///
    /// An inode must not end up with no name or with two. A rename away from this entry is therefore settled
    /// at its target too, and so is the chain of renames that brought an inode here.
    fn settle_entry(&mut self, entry: EntryId, operation: u64) {
        let mut work = SettlementStack::from([Settlement { entry, operation }]);
        let mut touched: SmallVec<EntryId, 4> = SmallVec::new();
        while let Some(Settlement { entry, operation }) = work.pop() {
            let Some(Entry { changes, .. }) = self.entries.get(entry) else { continue };
            let settled_count = changes.iter().take_while(|other| **other <= operation).count();
            let settled: SmallVec<u64, 4> = self.entries[entry].changes.drain(..settled_count).collect();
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

    /// Adds the entries of a chain of pending renames to `work`, following it backwards. `previous_change` is
    /// the operation that put the inode under a rename's source name, if that operation was still pending.
    fn queue_rename_chain(&self, mut previous_change: Option<u64>, work: &mut SettlementStack) {
        while let Some(operation) = previous_change {
            let Some(change) = self.name_changes.get(&operation) else { return };
            work.extend(change.entry_updates().map(|(entry, _)| Settlement { entry, operation }));
            previous_change = change.previous_change;
        }
    }

    /// Detaches a change from one of its entries. If that is the source of a rename, returns the target
    /// entry, which must be settled next. Once it is detached from all its entries, a change is no longer
    /// pending.
    pub(super) fn detach(&mut self, operation: u64, entry: EntryId) -> Option<EntryId> {
        let change = self.name_changes.get_mut(&operation).expect("an entry lists only pending changes");
        let mut rename_target = None;
        if change.from == Some(entry) {
            change.from = None;
            rename_target = change.to;
        } else {
            change.to = None;
        }
        if let NameChange { inode, from: None, to: None, replaces, .. } = *change {
            self.name_changes.remove(&operation);
            // This counts the pending changes that create, remove or rename a directory.
            self.pending_directory_changes -= usize::from(self.is_directory(inode));
            if replaces {
                self.content_mut(inode).replacing_renames.retain(|pending| *pending != operation);
            }
            // A pending change holds a reference to its inode, which keeps the inode allocated.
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
}
