//! Enumerates which of the pending creations, removals and renames survive a power failure.
//!
//! If two branches reach the same outcome, `merge` keeps the one with fewer survivors.
//!
//! After its last pending change, an unread entry matters only because it keeps its directory from being
//! empty. The enumeration then forgets the entry, so that more outcomes are equal and can be merged.

use super::SurvivorIndices;
use super::power_failure::PowerFailureWalk;
use crate::plan::DiskProfile;
use crate::sorted::{SortedMap, SortedSet};
use crate::world::disk::crash::ForcedWrites;
use crate::world::disk::names::NameChange;
use crate::world::disk::{Choice, EntryId, InodeId};

/// The directory entries after some of the name changes have been decided.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NameOutcome {
    /// The inode that each entry with a pending change refers to in this outcome, or `None` if its name does
    /// not exist. `forget_unread` removes the entries that can no longer matter.
    pub targets: SortedMap<EntryId, Option<InodeId>>,
    /// The directories that an unread name keeps from being empty in this outcome. A directory in which a
    /// read name is certain to survive is not listed, because it is never empty anyway.
    pub dirs_with_unread_names: SortedSet<InodeId>,
    /// The writes that surviving renames force to survive (`ordered` profile).
    pub forced_writes: ForcedWrites,
}

impl NameOutcome {
    /// Applies a surviving change, unless it depends on an earlier change that this outcome has lost.
    fn apply(&mut self, change: &NameChange) {
        if change.is_applicable(|entry| self.targets.get(&entry).copied()) {
            for (entry, target) in change.entry_updates() {
                if let Some(known) = self.targets.get_mut(&entry) {
                    *known = target;
                }
            }
        }
    }
}

impl PowerFailureWalk<'_> {
    /// The distinct outcomes of the pending name changes.
    pub(super) fn name_outcomes(&mut self) -> SortedMap<NameOutcome, SurvivorIndices> {
        let disk = self.disk;
        let last_change = self.last_change_by_entry();
        let targets = last_change.keys().map(|entry| (*entry, disk.entries[*entry].durable)).collect();
        let initial = NameOutcome {
            targets,
            dirs_with_unread_names: self.directories_with_stable_unread_name(&last_change),
            forced_writes: ForcedWrites::new(),
        };
        match disk.profile {
            DiskProfile::Strict => self.enumerate_subsets(initial, &last_change),
            DiskProfile::Ordered => self.enumerate_prefixes(initial),
        }
    }

    /// The last operation that changes each entry, for the entries that can affect the next boot. Operations
    /// are identified by their numbers.
    fn last_change_by_entry(&self) -> SortedMap<EntryId, u64> {
        let mut last_change = SortedMap::new();
        for (operation, change) in &self.disk.name_changes {
            for (entry, _) in change.entry_updates() {
                if self.scope.relevant.contains(&entry) {
                    last_change.insert(entry, *operation);
                }
            }
        }
        last_change
    }

    /// The initial value of `NameOutcome::dirs_with_unread_names`. An unread name that is durable and has no
    /// pending change survives in every outcome. The keys of `last_change` are the entries that do have a
    /// pending change.
    fn directories_with_stable_unread_name(
        &self,
        last_change: &SortedMap<EntryId, u64>,
    ) -> SortedSet<InodeId> {
        let mut directories = SortedSet::new();
        for id in &self.scope.relevant {
            let entry = &self.disk.entries[*id];
            let is_unread = !self.scope.read.contains(id);
            let may_lack_read_names = !self.scope.dirs_with_read_names.contains(&entry.directory);
            let is_stable = || entry.durable.is_some() && !last_change.contains_key(id);
            if is_unread && may_lack_read_names && is_stable() {
                directories.insert(entry.directory);
            }
        }
        directories
    }

    /// Enumerates the `strict` profile, in which each change survives independently.
    fn enumerate_subsets(
        &mut self,
        initial: NameOutcome,
        last_change: &SortedMap<EntryId, u64>,
    ) -> SortedMap<NameOutcome, SurvivorIndices> {
        let mut branches = SortedMap::from([(initial, SurvivorIndices::new())]);
        for (operation, change) in &self.disk.name_changes {
            if !self.scope.touches(change) {
                continue;
            }
            let mut next = SortedMap::new();
            for (outcome, kept) in branches {
                for survives in [false, true] {
                    let mut outcome = outcome.clone();
                    let mut kept = kept.clone();
                    if survives {
                        kept.push(self.choice_indices[&Choice::Name { operation: *operation }]);
                        outcome.apply(change);
                    }
                    // Forget each unread entry after its last change, so that branches which differ only in
                    // that entry can merge.
                    self.forget_unread(&mut outcome, |entry| last_change[entry] == *operation);
                    self.merge(&mut next, outcome, kept);
                }
            }
            branches = next;
        }
        branches
    }

    /// Stops tracking the unread entries that no later change involves. Such an entry can only keep its
    /// directory from being empty, which `dirs_with_unread_names` records.
    fn forget_unread(&self, outcome: &mut NameOutcome, has_no_later_change: impl Fn(&EntryId) -> bool) {
        let is_obsolete = |entry: &EntryId| has_no_later_change(entry) && !self.scope.read.contains(entry);
        let obsolete: Vec<EntryId> = outcome.targets.keys().copied().filter(is_obsolete).collect();
        for entry in obsolete {
            let directory = self.disk.entries[entry].directory;
            let name_exists = outcome.targets.remove(&entry).flatten().is_some();
            if name_exists && !self.scope.dirs_with_read_names.contains(&directory) {
                outcome.dirs_with_unread_names.insert(directory);
            }
        }
    }

    /// Enumerates the `ordered` profile, in which a prefix of the changes survives.
    fn enumerate_prefixes(&mut self, initial: NameOutcome) -> SortedMap<NameOutcome, SurvivorIndices> {
        let mut outcome = initial;
        let mut kept = SurvivorIndices::new();
        let mut branches = SortedMap::new();
        let mut changes = self.disk.name_changes.iter();
        loop {
            // Record the current prefix as an outcome, starting with the empty one. Then extend it by one
            // change.
            let mut prefix = outcome.clone();
            self.forget_unread(&mut prefix, |_| true);
            self.merge(&mut branches, prefix, kept.clone());
            let Some((operation, change)) = changes.next() else { return branches };
            kept.push(self.choice_indices[&Choice::Name { operation: *operation }]);
            outcome.apply(change);
            // On this profile, a rename over a file survives only with the content written before it.
            if change.replaces {
                outcome.forced_writes.insert(change.inode, *operation);
            }
        }
    }
}
