//! Enumerates the distinct disk states, or images, that a crash can leave.
//!
//! A crash makes a series of yes-or-no *choices*. A *branch* is one combination of the choices so far, and
//! its *survivors* (`kept`) are the indices of those that it answers with yes. A plan can list the survivors
//! to reproduce an image. There are three stages:
//!
//! 1. [`InterruptionWalk`] decides which parts of the operations in flight take effect. That is all that a
//!    process crash decides.
//! 2. For a power failure, [`PowerFailureWalk`] decides the pending creations, removals and renames.
//! 3. It then decides the pending sizes and sectors of each file.
//!
//! Branches that reach the same state are merged at once, so indistinguishable outcomes cost nothing. If a
//! limit is reached, the result is marked as incomplete.
//!
//! States are compared by their digest, [`State`]: a sum with one hash, or *term*, per name. The digest
//! ignores *unread* names. These are the names that a boot deletes without reading, like temporary files. An
//! unread name matters only if a rename could move its file to a name that is read, or if it keeps a
//! directory from being empty.

use super::content::NO_FORCED_WRITES;
use super::crash::ForcedWrites;
use super::names::NameChange;
use super::state_digest::{
    IsDeletedUnread, Scope, State, directory_term, file_term, stored_content_digest, unread_only_term,
};
use super::{Choice, Disk, EntryId, InodeId, PowerLossReport, Request};
use crate::plan::{DiskProfile, Survivors};
use crate::sorted::{SortedMap, SortedSet};
use groundhog_engine::host::disk::DiskRequest;
use std::collections::BTreeMap;

/// The maximum number of pending sizes and sectors of one file that are enumerated.
const MAX_CONTENT_CHOICES: usize = 16;

/// The number of branches that may be explored per requested image.
const BRANCHES_PER_IMAGE: usize = 16;

/// The maximum number of outcomes of the interrupted operations. Each needs its own copy of the disk.
const MAX_INTERRUPTION_BRANCHES: usize = 4_096;

/// The maximum number of sectors of an interrupted write that are enumerated. Later sectors are always lost.
const MAX_INTERRUPTED_SECTORS: usize = 12;

/// The distinct states that one kind of crash could leave.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Images {
    /// Each state, with the changes that survive in it. For a power failure without interrupted operations,
    /// these are indices into [`Disk::pending_choices`]. If several sets of survivors produce a state, a
    /// small one is kept.
    pub images: BTreeMap<State, Survivors>,
    /// Whether no state was omitted because of a limit.
    pub complete: bool,
}

/// The states that a crash could leave.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CrashStates {
    /// After a process crash.
    pub process: Images,
    /// After a power failure.
    pub power: Images,
}

/// The indices of the choices that survive in one branch.
type SurvivorIndices = Vec<u32>;

/// One outcome of the interrupted operations.
struct Branch {
    disk: Disk,
    kept: SurvivorIndices,
}

/// Enumerates the outcomes of the interrupted operations.
struct InterruptionWalk<'a> {
    is_unread: IsDeletedUnread<'a>,
    /// The number of choices so far.
    decided_count: u32,
    /// Whether no outcome was omitted because of a limit.
    complete: bool,
}

impl InterruptionWalk<'_> {
    /// Extends each branch with every outcome of one more interrupted operation. Branches with equal states
    /// are merged, unless `has_concurrent_rename` is set, because the rename could still make them differ.
    fn interrupt_next(
        &mut self,
        mut branches: Vec<Branch>,
        request: &Request,
        has_concurrent_rename: bool,
    ) -> Vec<Branch> {
        let Some(Branch { disk: first_disk, .. }) = branches.first() else { return branches };
        // The choices are the same in every branch.
        let choices = first_disk.interruption_choices(request);
        let first_index = self.decided_count;
        self.decided_count += choices.len() as u32;
        if !has_concurrent_rename && !first_disk.affects_next_boot(self.is_unread, request) {
            // No outcome of this operation changes what the next boot reads, so one outcome represents them
            // all. Use the one in which no part of the operation takes effect.
            branches.iter_mut().for_each(|branch| branch.disk.interrupt(request, &mut |_| false));
            return branches;
        }
        let enumerated_count = choices.len().min(MAX_INTERRUPTED_SECTORS);
        self.complete &= enumerated_count == choices.len();
        let mut next = Vec::new();
        let mut known_states = SortedSet::new();
        for branch in &branches {
            // Each mask is one subset of the choices.
            for mask in 0_u32..1 << enumerated_count {
                if next.len() >= MAX_INTERRUPTION_BRANCHES {
                    self.complete = false;
                    return next;
                }
                let is_chosen = |index: usize| index < enumerated_count && mask_contains(mask, index);
                let mut disk = branch.disk.clone();
                disk.interrupt(request, &mut |choice: Choice| {
                    choices.iter().position(|other| *other == choice).is_some_and(is_chosen)
                });
                let chosen = (0..enumerated_count).filter(|index| is_chosen(*index));
                let new_survivors = chosen.map(|index| first_index + index as u32);
                let kept = branch.kept.iter().copied().chain(new_survivors).collect();
                if has_concurrent_rename || known_states.insert(disk.state(self.is_unread)) {
                    next.push(Branch { disk, kept });
                }
            }
        }
        next
    }
}

/// Inserts a branch, keeping the one with fewer survivors if `key` is already present. Returns `false` if the
/// key is new and the map already has `max_branches` entries.
fn insert_smallest<K: Ord, B>(
    branches: &mut SortedMap<K, B>,
    key: K,
    branch: B,
    max_branches: usize,
    survivor_count: impl Fn(&B) -> usize,
) -> bool {
    let has_room = branches.len() < max_branches;
    match branches.get_mut(&key) {
        Some(known) if survivor_count(&branch) < survivor_count(known) => *known = branch,
        Some(_) => {}
        None if has_room => drop(branches.insert(key, branch)),
        None => return false,
    }
    true
}

/// Whether a subset of choices, given as a bit mask, includes the choice at `index`.
const fn mask_contains(mask: u32, index: usize) -> bool {
    (mask >> index) & 1 == 1
}

/// The directory entries after some of the name changes have been decided.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NameOutcome {
    /// The inode that each entry with a pending change refers to in this outcome, or `None` if its name does
    /// not exist. `forget_unread` removes the entries that can no longer matter.
    targets: SortedMap<EntryId, Option<InodeId>>,
    /// The directories that an unread name keeps from being empty in this outcome. A directory in which a
    /// read name is certain to survive is not listed, because it is never empty anyway.
    dirs_with_unread_names: SortedSet<InodeId>,
    /// The writes that surviving renames force to survive (`ordered` profile).
    forced_writes: ForcedWrites,
}

impl NameOutcome {
    /// Applies a surviving change, unless it no longer applies.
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

impl Disk {
    /// The states that a crash now could leave, up to `max_images` for each kind of crash. `interrupted`
    /// lists the interrupted operations in the order in which the crash decides them.
    ///
    /// `is_unread` selects the paths that a boot deletes without reading them.
    pub fn ends(
        &self,
        interrupted: &[DiskRequest],
        is_unread: IsDeletedUnread<'_>,
        max_images: usize,
    ) -> CrashStates {
        let interrupted: Vec<_> = interrupted.iter().cloned().map(Request::Basic).collect();
        self.crash_states(&interrupted, is_unread, max_images)
    }

    /// Like [`Disk::ends`], for any kind of request.
    pub(crate) fn crash_states(
        &self,
        interrupted: &[Request],
        is_unread: IsDeletedUnread<'_>,
        max_images: usize,
    ) -> CrashStates {
        let mut walk = InterruptionWalk { is_unread, decided_count: 0, complete: true };
        let mut branches = vec![Branch { disk: self.clone(), kept: Vec::new() }];
        // A file with an unread name still matters if another operation in flight is about to rename it.
        let is_rename = |request: &Request| matches!(request, Request::Basic(DiskRequest::Rename { .. }));
        let has_concurrent_rename = interrupted.len() > 1 && interrupted.iter().any(is_rename);
        for request in interrupted {
            branches = walk.interrupt_next(branches, request, has_concurrent_rename);
        }
        let InterruptionWalk { decided_count, complete, .. } = walk;
        let mut process_images = SortedMap::new();
        let mut power_images = SortedMap::new();
        let mut is_power_complete = complete;
        let survivor_count = |survivors: &Survivors| survivors.kept.len();
        for Branch { mut disk, kept } in branches {
            // A power failure is a process crash followed by the loss of unflushed changes, so both kinds of
            // image start from this disk.
            disk.process_crash();
            let images = disk.images(is_unread, max_images);
            is_power_complete &= images.complete;
            for (state, power_survivors) in images.images {
                // The choices of the power failure are numbered after those of the interrupted operations.
                // `of` is the total number of choices.
                let renumbered = power_survivors.kept.into_iter().map(|index| decided_count + index);
                let kept = kept.iter().copied().chain(renumbered).collect();
                let survivors = Survivors { of: decided_count + power_survivors.of, kept };
                is_power_complete &=
                    insert_smallest(&mut power_images, state, survivors, max_images, survivor_count);
            }
            let survivors = Survivors { of: decided_count, kept };
            insert_smallest(
                &mut process_images,
                disk.state(is_unread),
                survivors,
                usize::MAX,
                survivor_count,
            );
        }
        CrashStates {
            process: Images { images: process_images.into_iter().collect(), complete },
            power: Images { images: power_images.into_iter().collect(), complete: is_power_complete },
        }
    }

    /// The distinct states that a power failure now could leave: at most `max_images` of them.
    ///
    /// # Panics
    /// If any file is still open. Call [`Disk::process_crash`] first.
    pub fn images(&self, is_unread: IsDeletedUnread<'_>, max_images: usize) -> Images {
        assert!(self.handles.is_empty(), "the process must crash before the power fails");
        let choices = self.pending_choices();
        let scope = Scope::new(self, is_unread);
        let choice_indices = choices.iter().copied().zip(0_u32..).collect();
        let mut walk = PowerFailureWalk {
            disk: self,
            scope,
            choice_indices,
            max_images,
            explored_branches: 0,
            complete: true,
            content_cache: SortedMap::new(),
        };
        let mut images = SortedMap::new();
        for (names, kept) in walk.name_outcomes() {
            walk.add_images(&names, kept, &mut images);
        }
        let choice_count = u32::try_from(choices.len()).expect("a disk has fewer than 2^32 pending changes");
        let images =
            images.into_iter().map(|(state, kept)| (state, Survivors { of: choice_count, kept })).collect();
        Images { images, complete: walk.complete }
    }
}

/// The digests of the contents that one file could have, with the survivors that produce each.
type ContentOutcomes = SortedMap<u128, SurvivorIndices>;

/// Enumerates the outcomes of a power failure.
struct PowerFailureWalk<'a> {
    disk: &'a Disk,
    /// The directory entries that can affect the next boot: those that it will `read`, and the wider set of
    /// `relevant` ones, which adds the unread entries that matter.
    scope: Scope,
    /// The index of each choice in [`Disk::pending_choices`].
    choice_indices: SortedMap<Choice, u32>,
    max_images: usize,
    explored_branches: usize,
    /// Whether no outcome was omitted because of a limit.
    complete: bool,
    /// The results of `content_outcomes`, by its arguments: the file, and its last forced operation.
    content_cache: SortedMap<(InodeId, u64), ContentOutcomes>,
}

impl PowerFailureWalk<'_> {
    /// The distinct outcomes of the pending name changes.
    fn name_outcomes(&mut self) -> SortedMap<NameOutcome, SurvivorIndices> {
        let disk = self.disk;
        // The last operation that changes each relevant entry.
        let mut last_change: SortedMap<EntryId, u64> = SortedMap::new();
        for (operation, change) in &disk.name_changes {
            for (entry, _) in change.entry_updates().filter(|(entry, _)| self.scope.relevant.contains(entry))
            {
                last_change.insert(entry, *operation);
            }
        }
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
            if is_unread && may_lack_read_names && entry.durable.is_some() && !last_change.contains_key(id) {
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
            for (names, kept) in branches {
                for survives in [false, true] {
                    let mut names = names.clone();
                    let mut kept = kept.clone();
                    if survives {
                        kept.push(self.choice_indices[&Choice::Name { operation: *operation }]);
                        names.apply(change);
                    }
                    // Forget each unread entry after its last change, so that branches which differ only in
                    // that entry can merge.
                    self.forget_unread(&mut names, |entry| last_change[entry] == *operation);
                    self.merge(&mut next, names, kept);
                }
            }
            branches = next;
        }
        branches
    }

    /// Stops tracking the unread entries that no later change involves. Such an entry can only keep its
    /// directory from being empty, which `dirs_with_unread_names` records.
    fn forget_unread(&self, names: &mut NameOutcome, has_no_later_change: impl Fn(&EntryId) -> bool) {
        let is_obsolete = |entry: &EntryId| has_no_later_change(entry) && !self.scope.read.contains(entry);
        let obsolete: Vec<EntryId> = names.targets.keys().copied().filter(is_obsolete).collect();
        for entry in obsolete {
            let directory = self.disk.entries[entry].directory;
            let name_exists = names.targets.remove(&entry).flatten().is_some();
            if name_exists && !self.scope.dirs_with_read_names.contains(&directory) {
                names.dirs_with_unread_names.insert(directory);
            }
        }
    }

    /// Enumerates the `ordered` profile, in which a prefix of the changes survives.
    fn enumerate_prefixes(&mut self, initial: NameOutcome) -> SortedMap<NameOutcome, SurvivorIndices> {
        let mut names = initial;
        let mut kept = SurvivorIndices::new();
        let mut branches = SortedMap::new();
        let mut changes = self.disk.name_changes.iter();
        loop {
            // Record the current prefix as an outcome, starting with the empty one. Then extend it by one
            // change.
            let mut prefix = names.clone();
            self.forget_unread(&mut prefix, |_| true);
            self.merge(&mut branches, prefix, kept.clone());
            let Some((operation, change)) = changes.next() else { return branches };
            kept.push(self.choice_indices[&Choice::Name { operation: *operation }]);
            names.apply(change);
            // On this profile, a rename over a file survives only with the content written before it.
            if change.replaces {
                names.forced_writes.insert(change.inode, *operation);
            }
        }
    }

    /// Adds a branch, or merges it with one that has the same key. Once the budget is spent, new keys are
    /// dropped and the result is incomplete.
    fn merge<K: Ord>(&mut self, branches: &mut SortedMap<K, SurvivorIndices>, key: K, kept: SurvivorIndices) {
        self.explored_branches += 1;
        let is_over_budget = self.explored_branches > self.max_images.saturating_mul(BRANCHES_PER_IMAGE);
        // With a limit of 0, `insert_smallest` adds no key, but still merges into an existing one.
        let max_branches = if is_over_budget { 0 } else { self.max_images };
        self.complete &= insert_smallest(branches, key, kept, max_branches, Vec::len);
    }

    /// Adds every distinct state with these names to `images`.
    fn add_images(
        &mut self,
        names: &NameOutcome,
        kept: SurvivorIndices,
        images: &mut SortedMap<State, SurvivorIndices>,
    ) {
        let (shared_state, pending_files) = self.digest_without_pending_files(names);
        let mut branches: SortedMap<State, SurvivorIndices> = SortedMap::from([(shared_state, kept)]);
        for (inode, entries) in pending_files {
            let forced_up_to = names.forced_writes.get(&inode).copied().unwrap_or(NO_FORCED_WRITES);
            let contents = self.content_outcomes(inode, forced_up_to);
            let mut next = SortedMap::new();
            for (state, kept) in branches {
                for (content_digest, content_kept) in &contents {
                    let mut state = state;
                    for entry in &entries {
                        state = state.plus_term(file_term(&self.disk.entries[*entry].path, *content_digest));
                    }
                    self.merge(&mut next, state, kept.iter().chain(content_kept).copied().collect());
                }
            }
            branches = next;
        }
        for (state, kept) in branches {
            self.merge(images, state, kept);
        }
    }

    /// Returns the digest of the part that all states with these names share, and the entries of each file
    /// that has pending changes, by inode.
    fn digest_without_pending_files(
        &mut self,
        names: &NameOutcome,
    ) -> (State, SortedMap<InodeId, Vec<EntryId>>) {
        let disk = self.disk;
        // The inode that an entry has in this outcome.
        let lookup = |id: EntryId| names.targets.get(&id).copied().unwrap_or(disk.entries[id].durable);
        let reachable = disk.reachable_directories(&lookup);
        let mut state = State::default();
        let mut pending_files = SortedMap::new();
        let mut dirs_with_read_names = SortedSet::new();
        for id in self.scope.read.clone() {
            let entry = &disk.entries[id];
            let Some(inode) = lookup(id) else { continue };
            let is_root = entry.path.as_str().is_empty();
            if is_root || !reachable.contains(&entry.directory) {
                continue;
            }
            dirs_with_read_names.insert(entry.directory);
            match &disk.inodes[inode].file {
                None => state = state.plus_term(directory_term(&entry.path)),
                Some(content) if content.changes.is_empty() => {
                    let outcomes = self.content_outcomes(inode, NO_FORCED_WRITES);
                    let (content_digest, _) =
                        outcomes.first_key_value().expect("a flushed file has one content");
                    state = state.plus_term(file_term(&entry.path, *content_digest));
                }
                Some(_) => pending_files.entry(inode).or_insert_with(Vec::new).push(id),
            }
        }
        // A directory with only unread names differs from an empty one, so it gets a term of its own.
        for directory in names.dirs_with_unread_names.difference(&dirs_with_read_names) {
            if reachable.contains(directory) {
                state = state.plus_term(unread_only_term(disk.path_of_directory(*directory, &lookup)));
            }
        }
        (state, pending_files)
    }

    /// The distinct contents that one file can have if its writes up to operation `forced_up_to` survive.
    fn content_outcomes(&mut self, inode: InodeId, forced_up_to: u64) -> ContentOutcomes {
        if let Some(known) = self.content_cache.get(&(inode, forced_up_to)) {
            return known.clone();
        }
        let content = self.disk.content(inode);
        let mut choices = Vec::new();
        content.append_choices(&mut choices);
        if choices.len() > MAX_CONTENT_CHOICES {
            self.complete = false;
            choices.truncate(MAX_CONTENT_CHOICES);
        }
        let mut contents = ContentOutcomes::new();
        for mask in 0_u32..1 << choices.len() {
            let is_chosen = |index: usize| mask_contains(mask, index);
            let mut choose =
                |choice| choices.iter().position(|other| *other == choice).is_some_and(is_chosen);
            let stored =
                content.after_power_failure(forced_up_to, &mut choose, &mut PowerLossReport::default());
            let survivors = choices.iter().enumerate().filter(|(index, _)| is_chosen(*index));
            let kept = survivors.map(|(_, choice)| self.choice_indices[choice]).collect();
            insert_smallest(&mut contents, stored_content_digest(&stored), kept, usize::MAX, Vec::len);
        }
        self.content_cache.insert((inode, forced_up_to), contents.clone());
        contents
    }
}
