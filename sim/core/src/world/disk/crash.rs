//! Process crashes, power failures and background write-back.
//!
//! A process crash loses no written data. A power failure loses the unflushed changes that the caller
//! chooses, within the limits of the profile. Afterwards, everything that is visible is durable.
//!
//! A power failure decides the name changes first and file contents second, because on the `ordered` profile
//! a surviving rename over a file forces the renamed file's data to survive.

use super::choice::{Choice, Choose, PowerLossReport};
use super::content::{FileContent, NO_FORCED_WRITES};
use super::names::NameChange;
use super::{Disk, InodeId};
use crate::plan::DiskProfile;
use crate::sorted::{SharedSort, SortedMap, SortedSet};

/// For each file, the operation up to which its writes must survive because of a surviving rename.
pub(super) type ForcedWrites = SortedMap<InodeId, u64>;

impl Disk {
    /// Closes all handles and releases all locks. Unflushed changes remain pending.
    pub fn process_crash(&mut self) {
        for open in std::mem::take(&mut self.handles).into_values() {
            self.release(open.inode);
        }
    }

    /// Decides each unflushed name change, size and sector with `choose`: independently on the `strict`
    /// profile, and subject to its ordering rules on `ordered`. Surviving changes are applied in their
    /// original order, skipping those that no longer apply.
    pub fn power_failure(&mut self, choose: Choose<'_>) -> PowerLossReport {
        self.process_crash();
        // This list holds only what the latest power failure undid.
        self.lost_operations.clear();
        let mut report = PowerLossReport::default();
        // If the creation or removal of a directory is pending, whole directories can vanish or return. Hold
        // a reference to each, so that a lost one keeps its entries until all names are decided. The index
        // of visible paths is then rebuilt.
        let has_pending_directories = self.pending_directory_changes > 0;
        let held_directories = if has_pending_directories { self.directories() } else { Vec::new() };
        held_directories.iter().for_each(|directory| self.add_reference(*directory));
        let forced_writes = self.decide_names(choose, &mut report);
        self.decide_contents(&forced_writes, choose, &mut report);
        self.lost_operations.order_by_key(|lost| lost.number);
        if has_pending_directories {
            self.rebuild_name_index();
        }
        held_directories.into_iter().for_each(|directory| self.release(directory));
        assert_eq!(self.name_changes.len(), 0, "nothing is pending after a power failure");
        report
    }

    /// Makes the changes that `choose` selects durable, together with those that they depend on.
    pub(crate) fn write_back(&mut self, choose: Choose<'_>) {
        for operation in self.name_changes.keys().copied().collect::<Vec<_>>() {
            // Skip a change that was already written as a dependency, or that a failed flush marked clean.
            if self.name_changes.get(&operation).is_none_or(|change| change.flush_failed) {
                continue;
            }
            if choose(Choice::Name { operation }) {
                self.settle_with_dependencies(operation);
            } else if self.profile == DiskProfile::Ordered {
                // The journal is written in order, so no later name change can become durable.
                break;
            }
        }
        for id in self.pending_files() {
            self.content_mut(id).write_back(choose);
            self.update_used_bytes(id);
        }
    }

    /// The choices that a power failure now would make: name changes in their original order, then those of
    /// each file.
    pub(crate) fn pending_choices(&self) -> Vec<Choice> {
        let names = self.name_changes.keys().map(|operation| Choice::Name { operation: *operation });
        let mut choices: Vec<_> = names.collect();
        for id in self.pending_files() {
            self.content(id).append_choices(&mut choices);
        }
        choices
    }

    /// All directories, visible or not.
    fn directories(&self) -> Vec<InodeId> {
        self.inodes.iter().filter(|(_, inode)| inode.file.is_none()).map(|(id, _)| id).collect()
    }

    /// The files that have pending changes.
    pub(super) fn pending_files(&self) -> Vec<InodeId> {
        let has_changes = |content: &FileContent| !content.changes.is_empty();
        let files = self.inodes.iter().filter(|(_, inode)| inode.file.as_ref().is_some_and(has_changes));
        files.map(|(id, _)| id).collect()
    }

    /// Decides the pending writes and sizes, after the names have been decided.
    fn decide_contents(
        &mut self,
        forced_writes: &ForcedWrites,
        choose: Choose<'_>,
        report: &mut PowerLossReport,
    ) {
        for id in self.pending_files() {
            let mut lost_choices = SortedSet::new();
            let mut choose_and_record = |choice| {
                let survives = choose(choice);
                if !survives {
                    lost_choices.insert(choice);
                }
                survives
            };
            let forced_up_to = forced_writes.get(&id).copied().unwrap_or(NO_FORCED_WRITES);
            let stored = self.content(id).after_power_failure(forced_up_to, &mut choose_and_record, report);
            if !lost_choices.is_empty() {
                // Record the loss under the file's name. A file whose name did not survive is skipped.
                let entry = self.entries.iter().find(|(_, entry)| entry.durable == Some(id));
                if let Some(path) = entry.map(|(_, entry)| entry.path.clone()) {
                    self.record_lost_content(id, &path, &lost_choices, stored.size);
                }
            }
            self.content_mut(id).reset_to(stored);
            self.update_used_bytes(id);
        }
    }

    /// Decides the pending name changes. Returns the writes that the surviving renames force to survive.
    fn decide_names(&mut self, choose: Choose<'_>, report: &mut PowerLossReport) -> ForcedWrites {
        let mut forced_writes = ForcedWrites::new();
        // On the `ordered` profile a prefix survives, so the first lost change ends the journal.
        let mut is_journal_intact = true;
        let pending = std::mem::take(&mut self.name_changes);
        self.pending_directory_changes = 0;
        for (operation, change) in &pending {
            let survives = is_journal_intact && choose(Choice::Name { operation: *operation });
            if self.profile == DiskProfile::Ordered {
                is_journal_intact = survives;
            }
            if survives {
                report.names_kept += 1;
                if change.replaces && self.profile == DiskProfile::Ordered {
                    forced_writes.insert(change.inode, *operation);
                }
                // A change no longer applies if an earlier one that it relied on was lost.
                if change.is_applicable(|entry| Some(self.entries[entry].durable)) {
                    change.entry_updates().for_each(|(entry, durable)| self.set_durable(entry, durable));
                }
            } else {
                report.names_lost += 1;
                self.record_lost_name(*operation, change);
            }
        }
        report.kept += report.names_kept;
        report.lost += report.names_lost;
        self.record_lost_files(pending.values());
        self.reset_visible_names(&pending);
        forced_writes
    }

    /// Resets the visible inode of each entry that the `decided` changes involve to its durable inode, and
    /// releases what those changes held.
    fn reset_visible_names(&mut self, decided: &SortedMap<u64, NameChange>) {
        for change in decided.values() {
            for (entry, _) in change.entry_updates() {
                self.entries[entry].changes.clear();
                self.set_visible(entry, self.entries[entry].durable);
            }
            self.release(change.inode);
        }
        for (entry, _) in decided.values().flat_map(NameChange::entry_updates) {
            self.remove_entry_if_unused(entry);
        }
    }
}
