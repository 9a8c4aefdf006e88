//! Enumerates the distinct disk states, or images, that a crash can leave.
//!
//! An operation in flight may take effect fully, partly or not at all. In a power failure, each pending
//! change also survives or is lost. Names are decided before contents, and branches that reach the same state
//! are merged at once, so indistinguishable outcomes cost nothing.
//!
//! Each image comes with the survivors with which a crash in a plan reproduces it. If a limit is reached, the
//! result is marked as incomplete.

use super::names::NameChange;
use super::state_digest::{
    IsDeletedUnread, Scope, State, directory_part, file_part, platter_content, unread_only_part,
};
use super::{Choice, Disk, PowerLossReport, Request};
use crate::plan::{DiskProfile, Survivors};
use groundhog_engine::host::disk::DiskRequest;
use std::collections::{BTreeMap, BTreeSet};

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

/// One outcome of the interrupted operations.
struct Branch {
    disk: Disk,
    kept: Vec<u32>,
}

/// Enumerates the outcomes of the interrupted operations.
struct InterruptionWalk<'a> {
    unread: IsDeletedUnread<'a>,
    /// The number of choices so far.
    decided: u32,
    complete: bool,
}

/// Inserts a branch, keeping the one with fewer survivors if `key` is already present. Returns `false` if the
/// key is new and the map already has `most` entries.
fn insert_smallest<K: Ord, W>(
    branches: &mut BTreeMap<K, W>,
    key: K,
    branch: W,
    most: usize,
    len: impl Fn(&W) -> usize,
) -> bool {
    let room = branches.len() < most;
    match branches.get_mut(&key) {
        Some(known) if len(&branch) < len(known) => *known = branch,
        Some(_) => {}
        None if room => drop(branches.insert(key, branch)),
        None => return false,
    }
    true
}

/// The directory entries after some of the name changes have been decided.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Names {
    /// The inode of each changed entry that is still relevant.
    targets: BTreeMap<u32, Option<u32>>,
    /// Directories that might hold only unread names, and in which such a name is known to survive.
    with_unread_names: BTreeSet<u32>,
    /// By inode, the operation up to which a surviving rename forces writes to survive (`ordered` profile).
    whole_up_to: BTreeMap<u32, u64>,
}

/// The indices of the choices that survive in one branch.
type Kept = Vec<u32>;

impl Disk {
    /// The states that a crash now could leave, up to `most` for each kind of crash. `cut` lists the
    /// interrupted operations in the order in which the crash decides them.
    pub fn ends(&self, cut: &[DiskRequest], unread: IsDeletedUnread<'_>, most: usize) -> CrashStates {
        let cut: Vec<_> = cut.iter().cloned().map(Request::Basic).collect();
        self.crash_states(&cut, unread, most)
    }

    /// Like [`Disk::ends`], for any kind of request.
    pub(crate) fn crash_states(
        &self,
        cut: &[Request],
        unread: IsDeletedUnread<'_>,
        most: usize,
    ) -> CrashStates {
        let mut walk = InterruptionWalk { unread, decided: 0, complete: true };
        let mut branches = vec![Branch { disk: self.clone(), kept: Vec::new() }];
        // A file with an irrelevant name still matters if another operation in flight is about to rename it.
        let renames =
            cut.len() > 1 && cut.iter().any(|one| matches!(one, Request::Basic(DiskRequest::Rename { .. })));
        for request in cut {
            branches = walk.interrupt_next(branches, request, renames);
        }
        let InterruptionWalk { decided, complete, .. } = walk;
        let mut process = Images { images: BTreeMap::new(), complete };
        let mut power = process.clone();
        let count = |survivors: &Survivors| survivors.kept.len();
        for Branch { mut disk, kept } in branches {
            disk.process_crash();
            let images = disk.images(unread, most);
            power.complete &= images.complete;
            for (state, Survivors { of, kept: later }) in images.images {
                let kept =
                    kept.iter().copied().chain(later.into_iter().map(|index| decided + index)).collect();
                let survivors = Survivors { of: decided + of, kept };
                power.complete &= insert_smallest(&mut power.images, state, survivors, most, count);
            }
            let survivors = Survivors { of: decided, kept };
            insert_smallest(&mut process.images, disk.state(unread), survivors, usize::MAX, count);
        }
        CrashStates { process, power }
    }

    /// The distinct states that a power failure now could leave: at most `most` of them.
    ///
    /// # Panics
    /// If any file is still open. Call [`Disk::process_crash`] first.
    pub fn images(&self, unread: IsDeletedUnread<'_>, most: usize) -> Images {
        assert!(self.handles.is_empty(), "the process must crash before the power fails");
        let choices = self.pending_choices();
        let scope = Scope::of(self, unread);
        let indices = choices.iter().copied().zip(0_u32..).collect();
        let mut walk = PowerFailureWalk {
            disk: self,
            scope,
            indices,
            most,
            branches: 0,
            complete: true,
            contents: BTreeMap::new(),
        };
        let mut images = BTreeMap::new();
        for (names, kept) in walk.names() {
            walk.contents_of(&names, kept, &mut images);
        }
        let of = u32::try_from(choices.len()).expect("a disk has fewer than 2^32 pending changes");
        let images = images.into_iter().map(|(state, kept)| (state, Survivors { of, kept })).collect();
        Images { images, complete: walk.complete }
    }
}

/// The digests of the contents that one file could have, with the survivors that produce each.
type Contents = BTreeMap<u128, Kept>;

/// Enumerates the outcomes of a power failure.
struct PowerFailureWalk<'a> {
    disk: &'a Disk,
    scope: Scope,
    indices: BTreeMap<Choice, u32>,
    most: usize,
    branches: usize,
    complete: bool,
    contents: BTreeMap<(u32, u64), Contents>,
}

impl PowerFailureWalk<'_> {
    /// The distinct outcomes of the pending name changes.
    fn names(&mut self) -> BTreeMap<Names, Kept> {
        let disk = self.disk;
        let mut last_use: BTreeMap<u32, u64> = BTreeMap::new();
        for (operation, change) in &disk.changes {
            for (entry, _) in change.bindings().filter(|(entry, _)| self.scope.relevant.contains(entry)) {
                last_use.insert(entry, *operation);
            }
        }
        let targets = last_use.keys().map(|entry| (*entry, disk.entries[*entry].durable)).collect();
        let first = Names {
            targets,
            with_unread_names: self.with_unread_names(&last_use),
            whole_up_to: BTreeMap::new(),
        };
        match disk.profile {
            DiskProfile::Strict => self.subsets(first, &last_use),
            DiskProfile::Ordered => self.prefixes(first),
        }
    }

    /// The directories that might hold only unread names, and that have a durable one with no pending change.
    fn with_unread_names(&self, changed: &BTreeMap<u32, u64>) -> BTreeSet<u32> {
        let stays = |id: &&u32| {
            let entry = &self.disk.entries[**id];
            let unread =
                !self.scope.read.contains(*id) && !self.scope.with_read_names.contains(&entry.directory);
            unread && entry.durable.is_some() && !changed.contains_key(*id)
        };
        self.scope.relevant.iter().filter(stays).map(|id| self.disk.entries[*id].directory).collect()
    }

    /// Enumerates the `strict` profile, in which each change survives independently.
    fn subsets(&mut self, first: Names, last_use: &BTreeMap<u32, u64>) -> BTreeMap<Names, Kept> {
        let mut branches = BTreeMap::from([(first, Kept::new())]);
        for (operation, change) in &self.disk.changes {
            if !self.scope.touches(change) {
                continue;
            }
            let mut next = BTreeMap::new();
            for (names, kept) in branches {
                for survives in [false, true] {
                    let (mut names, mut kept) = (names.clone(), kept.clone());
                    if survives {
                        kept.push(self.indices[&Choice::Name { operation: *operation }]);
                        names.apply(change);
                    }
                    self.forget_unread(&mut names, |entry| last_use[entry] == *operation);
                    self.merge(&mut next, names, kept);
                }
            }
            branches = next;
        }
        branches
    }

    /// Stops tracking unread entries that no later change involves. At most their presence in a directory
    /// matters.
    fn forget_unread(&self, names: &mut Names, is_done_with: impl Fn(&u32) -> bool) {
        let is_obsolete = |entry: &u32| is_done_with(entry) && !self.scope.read.contains(entry);
        let gone: Vec<u32> = names.targets.keys().copied().filter(is_obsolete).collect();
        for entry in gone {
            let directory = self.disk.entries[entry].directory;
            if names.targets.remove(&entry).flatten().is_some()
                && !self.scope.with_read_names.contains(&directory)
            {
                names.with_unread_names.insert(directory);
            }
        }
    }

    /// Enumerates the `ordered` profile, in which a prefix of the changes survives.
    fn prefixes(&mut self, first: Names) -> BTreeMap<Names, Kept> {
        let mut names = first;
        let mut kept = Kept::new();
        let mut branches = BTreeMap::new();
        let mut changes = self.disk.changes.iter();
        loop {
            let mut prefix = names.clone();
            self.forget_unread(&mut prefix, |_| true);
            self.merge(&mut branches, prefix, kept.clone());
            let Some((operation, change)) = changes.next() else { return branches };
            kept.push(self.indices[&Choice::Name { operation: *operation }]);
            names.apply(change);
            if change.replaces {
                names.whole_up_to.insert(change.inode, *operation);
            }
        }
    }

    /// Adds a branch, or merges it with one that has the same key. Once the budget is spent, new keys are
    /// dropped and the result is incomplete.
    fn merge<K: Ord>(&mut self, branches: &mut BTreeMap<K, Kept>, key: K, kept: Kept) {
        self.branches += 1;
        let is_over_budget = self.branches > self.most.saturating_mul(BRANCHES_PER_IMAGE);
        self.complete &=
            insert_smallest(branches, key, kept, if is_over_budget { 0 } else { self.most }, Vec::len);
    }

    /// Adds every distinct state with these names to `images`.
    fn contents_of(&mut self, names: &Names, kept: Kept, images: &mut BTreeMap<State, Kept>) {
        let (settled, pending_files) = self.files_of(names);
        let mut branches: BTreeMap<State, Kept> = BTreeMap::from([(settled, kept)]);
        for (inode, paths) in pending_files {
            let whole_up_to = names.whole_up_to.get(&inode).copied().unwrap_or(0);
            let contents = self.contents(inode, whole_up_to);
            let mut next = BTreeMap::new();
            for (state, kept) in branches {
                for (content, content_kept) in &contents {
                    let part = |entry: &u32| file_part(&self.disk.entries[*entry].path, *content);
                    let state = paths.iter().fold(state, |state, entry| state.with(part(entry)));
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
    fn files_of(&mut self, names: &Names) -> (State, BTreeMap<u32, Vec<u32>>) {
        let disk = self.disk;
        let lookup = |id: u32| names.targets.get(&id).copied().unwrap_or(disk.entries[id].durable);
        let reachable = disk.reachable(&lookup);
        let mut state = State::default();
        let mut pending_files = BTreeMap::new();
        let mut with_read_names = BTreeSet::new();
        for id in self.scope.read.clone() {
            let entry = &disk.entries[id];
            let Some(inode) = lookup(id).filter(|_| reachable.contains(&entry.directory)) else { continue };
            if entry.path.as_str().is_empty() {
                continue;
            }
            with_read_names.insert(entry.directory);
            match &disk.inodes[inode].file {
                None => state = state.with(directory_part(&entry.path)),
                Some(content) if content.changes.is_empty() => {
                    let settled = self.contents(inode, 0);
                    let (content, _) = settled.first_key_value().expect("a settled file has one content");
                    state = state.with(file_part(&entry.path, *content));
                }
                Some(_) => pending_files.entry(inode).or_insert_with(Vec::new).push(id),
            }
        }
        for directory in names.with_unread_names.difference(&with_read_names) {
            if reachable.contains(directory) {
                state = state.with(unread_only_part(disk.path_of(*directory, &lookup)));
            }
        }
        (state, pending_files)
    }

    /// The distinct contents of one file.
    fn contents(&mut self, inode: u32, whole_up_to: u64) -> Contents {
        if let Some(known) = self.contents.get(&(inode, whole_up_to)) {
            return known.clone();
        }
        let content = self.disk.content(inode);
        let mut choices = Vec::new();
        content.choices(&mut choices);
        if choices.len() > MAX_CONTENT_CHOICES {
            self.complete = false;
            choices.truncate(MAX_CONTENT_CHOICES);
        }
        let mut contents = Contents::new();
        for chosen in 0_u32..1 << choices.len() {
            let is_chosen = |index: usize| chosen >> index & 1 == 1;
            let mut choose = |choice| choices.iter().position(|one| *one == choice).is_some_and(is_chosen);
            let platter = content.resolve(whole_up_to, &mut choose, &mut PowerLossReport::default());
            let survivors = choices.iter().enumerate().filter(|(index, _)| is_chosen(*index));
            let kept = survivors.map(|(_, choice)| self.indices[choice]).collect();
            insert_smallest(&mut contents, platter_content(&platter), kept, usize::MAX, Vec::len);
        }
        self.contents.insert((inode, whole_up_to), contents.clone());
        contents
    }
}

impl Names {
    /// Applies a surviving change, unless it no longer applies.
    fn apply(&mut self, change: &NameChange) {
        if change.applies(|entry| self.targets.get(&entry).copied()) {
            for (entry, target) in change.bindings() {
                self.targets.entry(entry).and_modify(|known| *known = target);
            }
        }
    }
}

impl InterruptionWalk<'_> {
    /// Extends each branch with every outcome of one more interrupted operation. Branches with equal states
    /// are merged, unless `renames` warns that a rename in flight could still make them differ.
    fn interrupt_next(&mut self, mut branches: Vec<Branch>, request: &Request, renames: bool) -> Vec<Branch> {
        let Some(Branch { disk: first, .. }) = branches.first() else { return branches };
        let choices = first.interruption_choices(request);
        let first_index = self.decided;
        self.decided += choices.len() as u32;
        if !renames && !first.affects_next_boot(self.unread, request) {
            branches.iter_mut().for_each(|branch| branch.disk.interrupt(request, &mut |_| false));
            return branches;
        }
        let undecided = choices.len().min(MAX_INTERRUPTED_SECTORS);
        self.complete &= undecided == choices.len();
        let mut next = Vec::new();
        let mut states = BTreeSet::new();
        for (branch, chosen) in
            branches.iter().flat_map(|branch| (0_u32..1 << undecided).map(move |chosen| (branch, chosen)))
        {
            if next.len() >= MAX_INTERRUPTION_BRANCHES {
                self.complete = false;
                break;
            }
            let is_chosen = |index: usize| index < undecided && chosen >> index & 1 == 1;
            let mut disk = branch.disk.clone();
            disk.interrupt(request, &mut |choice: Choice| {
                choices.iter().position(|other| *other == choice).is_some_and(is_chosen)
            });
            let new =
                (0..undecided).filter(|index| is_chosen(*index)).map(|index| first_index + index as u32);
            let kept = branch.kept.iter().copied().chain(new).collect();
            if renames || states.insert(disk.state(self.unread)) {
                next.push(Branch { disk, kept });
            }
        }
        next
    }
}
