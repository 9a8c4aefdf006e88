//! The ends of a life, and what the kernel does in between.
//!
//! Promise: a process crash loses nothing that was written. A power failure loses any part of what was not flushed, as
//! the profile allows and as the caller's draws decide; what is left is durable, and is what a reader sees.

use super::Disk;
use super::choice::{Choice, Choose, PowerLossReport};
use super::content::FileContent;
use super::names::NameChange;
use crate::plan::DiskProfile;
use std::collections::{BTreeMap, BTreeSet};

impl Disk {
    /// The process dies. Its handles and locks are gone; what it wrote stays, still unflushed.
    pub fn process_crash(&mut self) {
        for open in std::mem::take(&mut self.handles).into_values() {
            self.release(open.inode);
        }
    }

    /// Power fails: each unflushed name change, size and sector survives or not by itself (profile `strict`), or as the
    /// profile `ordered` binds them. Survivors apply in the order of issue; one that no longer applies does nothing.
    pub fn power_failure(&mut self, choose: Choose<'_>) -> PowerLossReport {
        self.process_crash();
        self.lost.clear();
        let mut report = PowerLossReport::default();
        // A directory that is lost while names are decided keeps its own names until all are.
        let is_one_pending = self.directory_changes > 0;
        let directories = self.inodes.iter().filter(|(_, inode)| is_one_pending && inode.file.is_none());
        let directories: Vec<u32> = directories.map(|(id, _)| id).collect();
        directories.iter().for_each(|directory| self.refer(*directory));
        let whole_up_to = self.lose_names(choose, &mut report);
        self.lose_content(&whole_up_to, choose, &mut report);
        self.lost.sort_by_key(|lost| lost.number);
        if is_one_pending {
            self.find_names_again();
        }
        directories.into_iter().for_each(|directory| self.release(directory));
        assert_eq!(self.changes.len(), 0, "nothing is pending after a power failure");
        report
    }

    /// The kernel writes back whatever `choose` names, now: it is durable from here on, and so is what it depends on.
    pub fn write_back(&mut self, choose: Choose<'_>) {
        for operation in self.changes.keys().copied().collect::<Vec<_>>() {
            if self.changes.get(&operation).is_none_or(|change| change.clean) {
                continue;
            }
            if choose(Choice::Name { operation }) {
                self.settle_with_past(operation);
            } else if self.profile == DiskProfile::Ordered {
                break;
            }
        }
        for id in self.pending_files() {
            self.content_mut(id).write_back(choose);
            self.recount(id);
        }
    }

    /// Everything that a power failure now would ask about, in the order of issue of names and then by file.
    pub fn pending_choices(&self) -> Vec<Choice> {
        let names = self.changes.keys().map(|operation| Choice::Name { operation: *operation });
        let mut choices: Vec<_> = names.collect();
        for id in self.pending_files() {
            self.content(id).choices(&mut choices);
        }
        choices
    }

    /// Files of which something is not yet durable.
    pub(super) fn pending_files(&self) -> Vec<u32> {
        let pending = |content: &FileContent| !content.changes.is_empty();
        let files = self.inodes.iter().filter(|(_, inode)| inode.file.as_ref().is_some_and(pending));
        files.map(|(id, _)| id).collect()
    }

    /// Decides the pending writes and sizes, after the names have been decided.
    fn lose_content(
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
                let entry = self.entries.iter().find(|(_, entry)| entry.base == Some(id));
                if let Some(path) = entry.map(|(_, entry)| entry.path.clone()) {
                    self.record_lost_content(id, &path, &dropped, platter.size);
                }
            }
            self.content_mut(id).adopt(platter);
            self.recount(id);
        }
    }

    /// Decides the pending name changes. Gives for each file up to which operation a surviving rename wrote it.
    fn lose_names(&mut self, choose: Choose<'_>, report: &mut PowerLossReport) -> BTreeMap<u32, u64> {
        let mut whole_up_to = BTreeMap::new();
        let mut journal_runs = true;
        let pending = std::mem::take(&mut self.changes);
        self.directory_changes = 0;
        for (operation, change) in &pending {
            let survives = journal_runs && choose(Choice::Name { operation: *operation });
            if self.profile == DiskProfile::Ordered {
                journal_runs = survives;
            }
            if survives {
                report.names_kept += 1;
                if change.over && self.profile == DiskProfile::Ordered {
                    whole_up_to.insert(change.inode, *operation);
                }
                // Unless it no longer applies.
                if change.applies(|entry| Some(self.entries[entry].base)) {
                    change.leads().for_each(|(entry, base)| self.set_base(entry, base));
                }
            } else {
                report.names_lost += 1;
                self.record_lost_name(*operation, change);
            }
        }
        report.kept += report.names_kept;
        report.lost += report.names_lost;
        self.record_lost_files(pending.values());
        // Whatever was decided, a reader sees what the medium has.
        for change in pending.values() {
            for (entry, _) in change.leads() {
                self.entries[entry].changes.clear();
                self.set_now(entry, self.entries[entry].base);
            }
            self.release(change.inode);
        }
        pending.values().flat_map(NameChange::leads).for_each(|(entry, _)| self.tidy(entry));
        whole_up_to
    }
}
