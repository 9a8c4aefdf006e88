//! Records what a power failure, an operator or a restored backup did, by comparing the disk before and
//! after.
//!
//! Each path whose *version* (its content, or its absence) differs gets an [`Effect`]. The disk's `history`
//! stores the effects, and attributes each new one to its current `origin`: a time, a boot and a fault.
//!
//! Equal versions do not prove that nothing happened, because faults can leave two files equally damaged. A
//! path that ends up with another file therefore keeps the damage of the file that it had.
//!
//! After a power failure, the effect's cause depends on why the lost change was not durable: the program had
//! not flushed it, its flush had failed, or there was a [`FalsePromise`], such as a lying flush.
//!
//! An effect that even a correct program would suffer is *lasting*: it stays attached to the file, or to the
//! missing path, until the program durably writes that file again. A file's lasting effects are its *damage*.

use super::history::{EffectOrigin, FalsePromise};
use super::{Disk, EntryId, InodeId};
use crate::ledger::effects::{Effect, EffectCause, EffectKind, FileChange, FileVersion};
use crate::sorted::{SharedSort, SortedMap};
use crate::units::FaultId;
use bytes::Bytes;
use groundhog_engine::host::disk::DiskPath;

/// A change that was not durable.
#[derive(Clone, Copy)]
struct PendingChange {
    /// The number of the disk operation that made the change.
    operation: u64,
    kind: FileChange,
    has_failed_flush: bool,
    /// Why the program could treat the change as durable, if it could.
    promise: Option<FalsePromise>,
    /// The number of the inode that a name change leaves under the path. `None` if it removes the name, and
    /// for a write.
    resulting_inode_number: Option<u64>,
}

/// The state of one path before the power failure, tampering or restore.
struct PathState {
    inode_number: Option<u64>,
    version: FileVersion,
    /// The content of an unreadable file, which readers see once its bad sectors have healed.
    hidden_content: Option<Bytes>,
    /// The effects of earlier faults that still persist in the file.
    damage: Vec<Effect>,
    name_changes: Vec<PendingChange>,
}

/// The state of a path that did not exist.
static ABSENT_PATH: PathState = PathState {
    inode_number: None,
    version: FileVersion::Absent,
    hidden_content: None,
    damage: Vec::new(),
    name_changes: Vec::new(),
};

type PathStates = SortedMap<DiskPath, PathState>;

/// A file with pending writes, before a power failure.
struct UnflushedFile {
    /// The content of the page cache.
    cached: FileVersion,
    writes: Vec<PendingChange>,
}

/// By inode number.
type UnflushedFiles = SortedMap<u64, UnflushedFile>;

/// Why a power failure left a path with the `remaining` version, and which fault of the plan is to blame.
///
/// `undone` is the lost change that explains the difference, if there is one. `crash_fault` is the fault that
/// caused the power failure.
fn cause_of_loss(
    undone: Option<&PendingChange>,
    before: &PathState,
    remaining: &FileVersion,
    crash_fault: Option<FaultId>,
) -> (EffectCause, Option<FaultId>) {
    if let Some(promise) = undone.and_then(|change| change.promise) {
        return (promise.cause, promise.origin.fault);
    }
    let has_failed_flush = undone.is_some_and(|change| change.has_failed_flush);
    if !has_failed_flush {
        return (EffectCause::PowerFailure, crash_fault);
    }
    match before.damage.last() {
        // After a failed flush, a correct program writes the file again to make it durable. It cannot do that
        // if an earlier fault has damaged the file, because it no longer knows the content. So if such a file
        // has vanished, the earlier fault is to blame, and not the program.
        Some(damage) if *remaining == FileVersion::Absent => (damage.cause, damage.fault),
        _ => (EffectCause::FailedFlush, crash_fault),
    }
}

impl Disk {
    /// Runs `fail_power`, which must be a power failure, and records what it undid.
    pub(crate) fn record_power_failure<T>(&mut self, fail_power: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.path_states(|entry| self.is_at_risk(entry));
        let unflushed = self.unflushed_files();
        let result = fail_power(self);
        // No change is pending any more. `before` and `unflushed` have their own copies of the promises.
        self.history.false_promises.clear();
        let crash_origin = self.history.origin;
        for path in before.keys() {
            self.record_undone_path(path, &before, &unflushed, crash_origin);
        }
        self.resolve_overwrites(&unflushed);
        result
    }

    /// Records an effect for `path` if the power failure has changed it.
    fn record_undone_path(
        &mut self,
        path: &DiskPath,
        before: &PathStates,
        unflushed: &UnflushedFiles,
        crash_origin: EffectOrigin,
    ) {
        let state = &before[path];
        if !self.has_other_content(path, state) {
            return self.keep_damage(path, state);
        }
        let remaining = self.version_at(path.as_str());
        // If several changes were undone, blame one with a false promise, because the program could rely on
        // it. Otherwise blame the last one.
        let undone = self.undone_changes(path, before, unflushed);
        let promised = undone.iter().find(|change| change.promise.is_some());
        let blamed = promised.or(undone.last());
        let (cause, fault) = cause_of_loss(blamed, state, &remaining, crash_origin.fault);
        let kind = blamed.map_or(EffectKind::RolledBack, |change| EffectKind::Undone(change.kind));
        // `record_loss` copies these two fields of the history into the effect. The operation is the newest
        // one that was lost, which need not be the blamed one.
        self.history.origin = EffectOrigin { fault, ..crash_origin };
        self.history.undone_operation = undone.iter().map(|change| change.operation).max();
        self.record_loss(path, state, cause, kind);
        self.history.undone_operation = None;
    }

    /// Decides whether pending writes over a damaged part of a file have repaired it. They have only if they
    /// all survived the power failure, so that the file still equals what the page cache held.
    fn resolve_overwrites(&mut self, unflushed: &UnflushedFiles) {
        for inode in self.inodes.iter().map(|(_, inode)| inode) {
            if let (Some(file), Some(content)) = (unflushed.get(&inode.number), &inode.file) {
                if file.cached == content.version() {
                    self.history.confirm_overwrites(inode.number);
                } else {
                    self.history.undo_overwrites(inode.number);
                }
            }
        }
    }

    /// Runs `tamper`, which changes files as an operator would, and records the changes.
    pub(crate) fn record_tampering<T>(&mut self, tamper: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.path_states(|_| true);
        let earlier_effect_count = self.history.uncollected_effects.len();
        let result = tamper(self);
        // Flipping a bit or breaking a sector records its own effect, so those paths are skipped.
        let damaged: Vec<DiskPath> = self.history.uncollected_effects[earlier_effect_count..]
            .iter()
            .map(|effect| effect.path.clone())
            .collect();
        let is_changed = |path: &DiskPath, state: &PathState| {
            let is_other_file = self.inode_number(path) != state.inode_number;
            !damaged.contains(path) && (is_other_file || self.has_other_content(path, state))
        };
        for path in self.paths_where(&before, is_changed) {
            let kind =
                if self.inode_at(&path).is_some() { EffectKind::Replaced } else { EffectKind::Removed };
            self.record_loss(&path, before.get(&path).unwrap_or(&ABSENT_PATH), EffectCause::Operator, kind);
        }
        result
    }

    /// Replaces the disk with a backup, and records what that changes.
    pub(crate) fn restore(&mut self, backup: Self) {
        let replaced = std::mem::replace(self, backup);
        // The backup has its own, older history. Keep the current origin, and do not reuse effect numbers.
        self.history.origin = replaced.history.origin;
        self.history.last_effect_number =
            self.history.last_effect_number.max(replaced.history.last_effect_number);
        let before = replaced.path_states(|_| true);
        self.keep_unrepaired_effects(&replaced, &before);
        for path in self.paths_where(&before, |path, state| self.has_other_content(path, state)) {
            let state = before.get(&path).unwrap_or(&ABSENT_PATH);
            self.record_loss(&path, state, EffectCause::Backup, EffectKind::RolledBack);
        }
        // The backup can hold pending changes, and the program is not to blame if they are lost later.
        // It may have flushed them after the backup was taken.
        self.history.add_false_promise(self.pending_operations(), EffectCause::Backup);
    }

    /// Carries over the effects on the paths that a restore has left as they were: files that are still
    /// missing, and damaged files whose content is unchanged. `before` holds the paths of the `replaced`
    /// disk.
    fn keep_unrepaired_effects(&mut self, replaced: &Self, before: &PathStates) {
        for (path, effect) in &replaced.history.missing_paths {
            if replaced.inode_at(path).is_none() && self.inode_at(path).is_none() {
                self.history.missing_paths.insert(path.clone(), effect.clone());
            }
        }
        for (path, state) in before.iter() {
            if !self.has_other_content(path, state) {
                self.keep_damage(path, state);
            }
        }
    }

    /// Attaches the damage that a path had `before` to its present file, which has the same content.
    fn keep_damage(&mut self, path: &DiskPath, before: &PathState) {
        for effect in &before.damage {
            if self.visible_damage(path).iter().all(|present| present.number != effect.number) {
                self.make_effect_lasting(path, effect.clone());
            }
        }
    }

    /// The numbers of the operations whose name changes or writes are pending.
    fn pending_operations(&self) -> Vec<u64> {
        let files = self.inodes.iter().filter_map(|(_, inode)| inode.file.as_ref());
        let writes = files.flat_map(|content| &content.changes).map(|change| change.operation);
        self.name_changes.keys().copied().chain(writes).collect()
    }

    /// Records that a path no longer holds what it held `before`.
    fn record_loss(&mut self, path: &DiskPath, before: &PathState, cause: EffectCause, kind: EffectKind) {
        // Damage is stored with an inode, which the path may no longer refer to. Report the earlier damage
        // again, so that it stays on record for this path.
        self.history.uncollected_effects.extend(before.damage.iter().cloned());
        let remaining = self.version_at(path.as_str());
        let effect = self.history.record(cause, kind, path, before.version.clone(), remaining);
        // A loss that even a correct program would suffer can excuse a violation in a later boot, so it must
        // stay attached to the path.
        if cause.is_unavoidable() {
            self.make_effect_lasting(path, effect);
        }
    }

    /// Makes an effect last until the program durably rewrites or creates the file.
    fn make_effect_lasting(&mut self, path: &DiskPath, effect: Effect) {
        match self.inode_at(path) {
            Some(inode) => {
                let length = self.inodes[inode].file.as_ref().map_or(0, |content| content.visible.len());
                self.history.add_damage(self.inodes[inode].number, 0..length, effect);
            }
            None => _ = self.history.missing_paths.insert(path.clone(), effect),
        }
    }

    /// The paths that exist or existed `before` and that `is_wanted` accepts with their earlier state, sorted.
    fn paths_where(
        &self,
        before: &PathStates,
        is_wanted: impl Fn(&DiskPath, &PathState) -> bool,
    ) -> Vec<DiskPath> {
        let new = self.name_index.keys().filter(|path| !before.contains_key(*path));
        let mut paths: Vec<DiskPath> = before.keys().chain(new).cloned().collect();
        paths.retain(|path| is_wanted(path, before.get(path).unwrap_or(&ABSENT_PATH)));
        paths.order();
        paths
    }

    fn has_other_content(&self, path: &DiskPath, before: &PathState) -> bool {
        let inode = self.inode_at(path);
        self.version_of(inode) != before.version || self.hidden_content(inode) != before.hidden_content
    }

    fn hidden_content(&self, inode: Option<InodeId>) -> Option<Bytes> {
        let content = self.inodes[inode?].file.as_ref()?;
        (!content.is_readable()).then(|| content.visible.comparable())
    }

    /// Whether a power failure can change an entry or the content of its file.
    fn is_at_risk(&self, entry: EntryId) -> bool {
        let entry = &self.entries[entry];
        let content = entry.visible.and_then(|inode| self.inodes[inode].file.as_ref());
        // If the creation of a directory is undone, the paths below it vanish. So every entry counts as at
        // risk while a change to any directory is pending.
        self.pending_directory_changes > 0
            || !entry.changes.is_empty()
            || content.is_some_and(|content| !content.changes.is_empty())
    }

    /// The current state of the paths whose entries `is_wanted` accepts.
    fn path_states(&self, is_wanted: impl Fn(EntryId) -> bool) -> PathStates {
        let state = |path: &DiskPath, id: EntryId| {
            let entry = &self.entries[id];
            let name_changes = entry.changes.iter().map(|operation| {
                let change = &self.name_changes[operation];
                PendingChange {
                    operation: *operation,
                    kind: change.file_change(),
                    has_failed_flush: change.flush_failed,
                    promise: self.history.false_promises.get(operation).copied(),
                    resulting_inode_number: (change.to == Some(id)).then(|| self.inodes[change.inode].number),
                }
            });
            PathState {
                inode_number: entry.visible.map(|inode| self.inodes[inode].number),
                version: self.version_of(entry.visible),
                hidden_content: self.hidden_content(entry.visible),
                damage: entry.visible.map_or_else(Vec::new, |inode| self.damage_of(inode, path)),
                name_changes: name_changes.collect(),
            }
        };
        let wanted = self.name_index.iter().filter(|(_, id)| is_wanted(**id));
        wanted.map(|(path, id)| (path.clone(), state(path, *id))).collect()
    }

    fn unflushed_files(&self) -> UnflushedFiles {
        let mut unflushed = UnflushedFiles::new();
        for content in self.inodes.iter().filter_map(|(_, inode)| inode.file.as_ref()) {
            let writes = content.changes.iter().map(|change| PendingChange {
                operation: change.operation,
                kind: FileChange::Write,
                has_failed_flush: change.flush_failed,
                promise: self.history.false_promises.get(&change.operation).copied(),
                resulting_inode_number: None,
            });
            if !content.changes.is_empty() {
                unflushed.insert(
                    content.inode_number,
                    UnflushedFile { cached: content.version(), writes: writes.collect() },
                );
            }
        }
        unflushed
    }

    /// The changes whose loss explains what a path holds after a power failure.
    fn undone_changes(
        &self,
        path: &DiskPath,
        before: &PathStates,
        unflushed: &UnflushedFiles,
    ) -> Vec<PendingChange> {
        let ancestors = std::iter::successors(path.parent(), DiskPath::parent);
        let is_lost = |directory: &DiskPath| {
            before.get(directory).is_some_and(|state| state.inode_number != self.inode_number(directory))
        };
        // If directories above the path were lost, the outermost of them is the explanation.
        if let Some(directory) = ancestors.filter(is_lost).last() {
            let changes = before[&directory].name_changes.iter();
            return changes.map(|change| PendingChange { kind: FileChange::Directory, ..*change }).collect();
        }
        let state = &before[path];
        let inode = self.inode_at(path);
        let inode_number = inode.map(|inode| self.inodes[inode].number);
        // Find the last name change that leaves the path as it is now, which may be absent (`None`). All
        // later ones were undone.
        let last_kept =
            state.name_changes.iter().rposition(|change| change.resulting_inode_number == inode_number);
        let first_undone = last_kept.map_or(0, |index| index + 1);
        let mut undone = state.name_changes[first_undone..].to_vec();
        if let Some(file) = inode_number.and_then(|number| unflushed.get(&number))
            && file.cached != self.version_of(inode)
        {
            undone.extend(&file.writes);
        }
        undone
    }
}
