//! Process crashes, power failures and background write-back.
//!
//! A process crash loses no written data. A power failure loses the unflushed changes that the caller
//! chooses, within the limits of the profile. Afterwards, everything that is visible is durable.

use super::Disk;
use super::choice::{Choice, Choose, PowerLossReport};
use super::content::FileContent;
use super::names::NameChange;
use crate::plan::DiskProfile;
use std::collections::{BTreeMap, BTreeSet};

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
        self.lost.clear();
        let mut report = PowerLossReport::default();
        // Hold a reference to every directory, so that a lost one keeps its entries until all names are
        // decided.
        let has_pending_directories = self.directory_changes > 0;
        let directories =
            self.inodes.iter().filter(|(_, inode)| has_pending_directories && inode.file.is_none());
        let directories: Vec<u32> = directories.map(|(id, _)| id).collect();
        directories.iter().for_each(|directory| self.add_reference(*directory));
        let whole_up_to = self.resolve_names(choose, &mut report);
        self.resolve_contents(&whole_up_to, choose, &mut report);
        self.lost.sort_by_key(|lost| lost.number);
        if has_pending_directories {
            self.rebuild_name_index();
        }
        directories.into_iter().for_each(|directory| self.release(directory));
        assert_eq!(self.changes.len(), 0, "nothing is pending after a power failure");
        report
    }

    /// Makes the changes that `choose` selects durable, together with those that they depend on.
    pub fn write_back(&mut self, choose: Choose<'_>) {
        for operation in self.changes.keys().copied().collect::<Vec<_>>() {
            if self.changes.get(&operation).is_none_or(|change| change.clean) {
                continue;
            }
            if choose(Choice::Name { operation }) {
                self.settle_with_dependencies(operation);
            } else if self.profile == DiskProfile::Ordered {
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
    pub fn pending_choices(&self) -> Vec<Choice> {
        let names = self.changes.keys().map(|operation| Choice::Name { operation: *operation });
        let mut choices: Vec<_> = names.collect();
        for id in self.pending_files() {
            self.content(id).choices(&mut choices);
        }
        choices
    }

    /// The files that have pending changes.
    pub(super) fn pending_files(&self) -> Vec<u32> {
        let pending = |content: &FileContent| !content.changes.is_empty();
        let files = self.inodes.iter().filter(|(_, inode)| inode.file.as_ref().is_some_and(pending));
        files.map(|(id, _)| id).collect()
    }

    /// Decides the pending writes and sizes, after the names have been decided.
    fn resolve_contents(
        &mut self,
        whole_up_to: &BTreeMap<u32, u64>,
        choose: Choose<'_>,
        report: &mut PowerLossReport,
    ) {
        for id in self.pending_files() {
            let mut dropped = BTreeSet::new();
            let mut recording = |choice| {
                let survives = choose(choice);
                if !survives {
                    dropped.insert(choice);
                }
                survives
            };
            let whole_up_to = whole_up_to.get(&id).copied().unwrap_or(0);
            let platter = self.content(id).resolve(whole_up_to, &mut recording, report);
            if !dropped.is_empty() {
                let entry = self.entries.iter().find(|(_, entry)| entry.durable == Some(id));
                if let Some(path) = entry.map(|(_, entry)| entry.path.clone()) {
                    self.record_lost_content(id, &path, &dropped, platter.size);
                }
            }
            self.content_mut(id).adopt(platter);
            self.update_used_bytes(id);
        }
    }

    /// Decides the pending name changes. Returns, by inode, the operation up to which a surviving rename
    /// forces the file's writes to survive.
    fn resolve_names(&mut self, choose: Choose<'_>, report: &mut PowerLossReport) -> BTreeMap<u32, u64> {
        let mut whole_up_to = BTreeMap::new();
        let mut is_journal_intact = true;
        let pending = std::mem::take(&mut self.changes);
        self.directory_changes = 0;
        for (operation, change) in &pending {
            let survives = is_journal_intact && choose(Choice::Name { operation: *operation });
            if self.profile == DiskProfile::Ordered {
                is_journal_intact = survives;
            }
            if survives {
                report.names_kept += 1;
                if change.replaces && self.profile == DiskProfile::Ordered {
                    whole_up_to.insert(change.inode, *operation);
                }
                // A change no longer applies if an earlier one that it relied on was lost.
                if change.applies(|entry| Some(self.entries[entry].durable)) {
                    change.bindings().for_each(|(entry, durable)| self.set_durable(entry, durable));
                }
            } else {
                report.names_lost += 1;
                self.record_lost_name(*operation, change);
            }
        }
        report.kept += report.names_kept;
        report.lost += report.names_lost;
        self.record_lost_files(pending.values());
        // Reset the visible names to the durable ones.
        for change in pending.values() {
            for (entry, _) in change.bindings() {
                self.entries[entry].changes.clear();
                self.set_visible(entry, self.entries[entry].durable);
            }
            self.release(change.inode);
        }
        pending
            .values()
            .flat_map(NameChange::bindings)
            .for_each(|(entry, _)| self.remove_entry_if_unused(entry));
        whole_up_to
    }
}
