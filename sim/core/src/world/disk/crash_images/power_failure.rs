//! Enumerates the disk images that a power failure can leave. For each outcome of the pending name changes,
//! it combines the contents that each file can have.
//!
//! Branches that give the same result are merged, and the one with the fewest survivors remains.
//!
//! Images that differ only in the contents of unread files count as one.
//!
//! An image's [`State`] is a sum with one term per name. The terms of the names without pending writes are
//! therefore computed once, and each further file adds its own.

use super::name_outcomes::NameOutcome;
use super::{Images, SurvivorIndices, insert_smallest, mask_contains};
use crate::plan::Survivors;
use crate::sorted::{SortedMap, SortedSet};
use crate::world::disk::boot_scope::Scope;
use crate::world::disk::content::NO_FORCED_WRITES;
use crate::world::disk::state_digest::{directory_term, file_term, stored_content_digest, unread_only_term};
use crate::world::disk::{Choice, Disk, EntryId, InodeId, IsDeletedUnread, PowerLossReport, State};

/// The maximum number of pending sizes and sectors of one file that are enumerated.
const MAX_CONTENT_CHOICES: usize = 16;

/// The number of branches that may be explored per requested image.
const BRANCHES_PER_IMAGE: usize = 16;

/// The distinct states that a power failure could leave of `disk`: at most `max_images` of them.
pub(super) fn enumerate(disk: &Disk, is_unread: IsDeletedUnread<'_>, max_images: usize) -> Images {
    let choices = disk.pending_choices();
    let scope = Scope::new(disk, is_unread);
    let choice_indices = choices.iter().copied().zip(0_u32..).collect();
    let mut walk = PowerFailureWalk {
        disk,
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
    // The terms above use each entry's present path, which is wrong where the rename of its directory is lost.
    if disk.has_pending_directory_rename() {
        let mut renamed = SortedMap::new();
        for kept in images.into_values() {
            let mut failed = disk.clone();
            failed.power_failure(&mut |choice| kept.contains(&walk.choice_indices[&choice]));
            insert_smallest(&mut renamed, failed.state(is_unread), kept, usize::MAX, Vec::len);
        }
        images = renamed;
    }
    let choice_count = u32::try_from(choices.len()).expect("a disk has fewer than 2^32 pending changes");
    let images =
        images.into_iter().map(|(state, kept)| (state, Survivors { of: choice_count, kept })).collect();
    Images { images, complete: walk.complete }
}

/// The digests of the contents that one file could have, with the survivors that produce each.
type ContentOutcomes = SortedMap<u128, SurvivorIndices>;

pub(super) struct PowerFailureWalk<'a> {
    pub disk: &'a Disk,
    /// The directory entries that can affect the next boot: those that it will `read`, and the wider set of
    /// `relevant` ones, which adds the unread entries that matter.
    pub scope: Scope,
    /// The index of each choice in `Disk::pending_choices`.
    pub choice_indices: SortedMap<Choice, u32>,
    max_images: usize,
    explored_branches: usize,
    /// Whether no outcome was omitted because of a limit.
    complete: bool,
    /// The results of `content_outcomes`, by its arguments: the file, and its last forced operation.
    content_cache: SortedMap<(InodeId, u64), ContentOutcomes>,
}

impl PowerFailureWalk<'_> {
    /// Adds a branch, or merges it with one that has the same key. Once the budget is spent, new keys are
    /// dropped and the result is incomplete.
    pub(super) fn merge<K: Ord>(
        &mut self,
        branches: &mut SortedMap<K, SurvivorIndices>,
        key: K,
        kept: SurvivorIndices,
    ) {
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
