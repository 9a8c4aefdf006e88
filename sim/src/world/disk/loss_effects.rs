//! Records what a power failure, an operator or a restored backup did, by comparing the disk before and after.

use super::Disk;
use super::history::{FalsePromise, Stamp};
use crate::ledger::effects::{Effect, EffectCause, EffectKind, FileChange, FileVersion};
use groundhog_engine::host::disk::DiskPath;
use std::collections::BTreeMap;

/// A change that was not durable.
#[derive(Clone, Copy)]
struct PendingChange {
    operation: u64,
    kind: FileChange,
    has_failed_flush: bool,
    promise: Option<FalsePromise>,
    /// The number of the inode that a name change leaves under the path.
    leaves: Option<u64>,
}

/// One path before the event.
struct PathState {
    inode_number: Option<u64>,
    version: FileVersion,
    damage: Vec<Effect>,
    name_changes: Vec<PendingChange>,
}

static UNUSED: PathState = PathState {
    inode_number: None,
    version: FileVersion::Absent,
    damage: Vec::new(),
    name_changes: Vec::new(),
};

type Paths = BTreeMap<DiskPath, PathState>;

/// The cached content and the pending writes of each unflushed file, by inode number.
type UnflushedFiles = BTreeMap<u64, (FileVersion, Vec<PendingChange>)>;

impl Disk {
    /// Runs `fail`, which must be a power failure, and records what it undid.
    pub(crate) fn record_power_failure<T>(&mut self, fail: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.paths(|entry| self.is_at_risk(entry));
        let unflushed = self.unflushed_files();
        let result = fail(self);
        self.history.promises.clear();
        let crash = self.history.stamp;
        for (path, state) in &before {
            let left = self.version_at(path.as_str());
            if left == state.version {
                continue;
            }
            // If several changes were undone, one that the program could rely on is the cause.
            let undone = self.undone_changes(path, &before, &unflushed);
            let promised = undone.iter().find(|change| change.promise.is_some());
            let change = promised.or(undone.last());
            let (cause, fault) = match (change, state.damage.last()) {
                (Some(PendingChange { promise: Some(promise), .. }), _) => {
                    (promise.cause, promise.stamp.fault)
                }
                // Only a rewrite repairs a failed flush, and a program cannot rewrite a file that it could not read.
                (Some(PendingChange { has_failed_flush: true, .. }), Some(damage))
                    if left == FileVersion::Absent =>
                {
                    (damage.cause, damage.fault)
                }
                (Some(PendingChange { has_failed_flush: true, .. }), _) => {
                    (EffectCause::FailedFlush, crash.fault)
                }
                _ => (EffectCause::PowerFailure, crash.fault),
            };
            let kind = change.map_or(EffectKind::RolledBack, |change| EffectKind::Undone(change.kind));
            self.history.stamp = Stamp { fault, ..crash };
            self.history.undone_operation = undone.iter().map(|change| change.operation).max();
            self.record_loss(path, state, cause, kind);
            self.history.undone_operation = None;
        }
        for inode in self.inodes.iter().map(|(_, inode)| inode) {
            if let (Some((cached, _)), Some(content)) = (unflushed.get(&inode.number), &inode.file) {
                self.history.settle_overwrites(inode.number, *cached == content.version());
            }
        }
        result
    }

    /// Runs `edit`, which changes files as an operator would, and records the changes.
    pub(crate) fn record_tampering<T>(&mut self, edit: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.paths(|_| true);
        let recorded = self.history.fresh.len();
        let result = edit(self);
        // Damage to the medium records itself.
        let damaged: Vec<DiskPath> =
            self.history.fresh[recorded..].iter().map(|effect| effect.path.clone()).collect();
        for path in self.changed_paths(&before).into_iter().filter(|path| !damaged.contains(path)) {
            let kind =
                if self.inode_at(&path).is_some() { EffectKind::Replaced } else { EffectKind::Removed };
            self.record_loss(&path, before.get(&path).unwrap_or(&UNUSED), EffectCause::Operator, kind);
        }
        result
    }

    /// Replaces the disk with a backup, and records what that changes.
    pub(crate) fn restore(&mut self, backup: Self) {
        let replaced = std::mem::replace(self, backup);
        self.history.stamp = replaced.history.stamp;
        self.history.count = self.history.count.max(replaced.history.count);
        let before = replaced.paths(|_| true);
        // A backup does not repair a path that it leaves as it was.
        for (path, effect) in &replaced.history.missing {
            if replaced.inode_at(path).is_none() && self.inode_at(path).is_none() {
                self.history.missing.insert(path.clone(), effect.clone());
            }
        }
        for (path, state) in before.iter().filter(|(_, state)| !state.damage.is_empty()) {
            if self.version_at(path.as_str()) == state.version {
                state.damage.iter().for_each(|effect| self.keep_effect(path, effect.clone()));
            }
        }
        for path in self.changed_paths(&before) {
            let state = before.get(&path).unwrap_or(&UNUSED);
            self.record_loss(&path, state, EffectCause::Backup, EffectKind::RolledBack);
        }
        // The program may have flushed these changes after the backup was taken.
        let files = self.inodes.iter().filter_map(|(_, inode)| inode.file.as_ref());
        let writes = files.flat_map(|content| &content.changes).map(|change| change.operation);
        let pending: Vec<u64> = self.changes.keys().copied().chain(writes).collect();
        self.history.promise(pending, EffectCause::Backup);
    }

    fn record_loss(&mut self, path: &DiskPath, before: &PathState, cause: EffectCause, kind: EffectKind) {
        // The damaged file may be gone now, so its damage must be on record under this name.
        self.history.fresh.extend(before.damage.iter().cloned());
        let left = self.version_at(path.as_str());
        let effect = self.history.record(cause, kind, path, before.version.clone(), left);
        if cause.is_unavoidable() {
            self.keep_effect(path, effect);
        }
    }

    /// Makes an effect last until the program durably rewrites or creates the file.
    fn keep_effect(&mut self, path: &DiskPath, effect: Effect) {
        match self.inode_at(path) {
            Some(inode) => {
                let length = self.inodes[inode].file.as_ref().map_or(0, |content| content.visible.len());
                self.history.add_damage(self.inodes[inode].number, 0..length, effect);
            }
            None => _ = self.history.missing.insert(path.clone(), effect),
        }
    }

    fn changed_paths(&self, before: &Paths) -> Vec<DiskPath> {
        let new = self.names.keys().filter(|path| !before.contains_key(*path));
        let mut changed: Vec<DiskPath> = before.keys().chain(new).cloned().collect();
        changed.retain(|path| self.version_at(path.as_str()) != before.get(path).unwrap_or(&UNUSED).version);
        changed.sort_unstable();
        changed
    }

    /// Whether a power failure can change an entry or the content of its file.
    fn is_at_risk(&self, entry: u32) -> bool {
        let entry = &self.entries[entry];
        let content = entry.visible.and_then(|inode| self.inodes[inode].file.as_ref());
        self.directory_changes > 0
            || !entry.changes.is_empty()
            || content.is_some_and(|content| !content.changes.is_empty())
    }

    fn paths(&self, is_wanted: impl Fn(u32) -> bool) -> Paths {
        let state = |path: &DiskPath, id: u32| {
            let entry = &self.entries[id];
            let name_changes = entry.changes.iter().map(|operation| {
                let change = &self.changes[operation];
                PendingChange {
                    operation: *operation,
                    kind: change.file_change(),
                    has_failed_flush: change.clean,
                    promise: self.history.promises.get(operation).copied(),
                    leaves: (change.to == Some(id)).then(|| self.inodes[change.inode].number),
                }
            });
            PathState {
                inode_number: entry.visible.map(|inode| self.inodes[inode].number),
                version: self.version_of(entry.visible),
                damage: entry.visible.map_or_else(Vec::new, |inode| self.damage_of(inode, path)),
                name_changes: name_changes.collect(),
            }
        };
        let wanted = self.names.iter().filter(|(_, id)| is_wanted(**id));
        wanted.map(|(path, id)| (path.clone(), state(path, *id))).collect()
    }

    fn unflushed_files(&self) -> UnflushedFiles {
        let mut unflushed = UnflushedFiles::new();
        for content in self.inodes.iter().filter_map(|(_, inode)| inode.file.as_ref()) {
            let writes = content.changes.iter().map(|change| PendingChange {
                operation: change.operation,
                kind: FileChange::Write,
                has_failed_flush: change.clean,
                promise: self.history.promises.get(&change.operation).copied(),
                leaves: None,
            });
            if !content.changes.is_empty() {
                unflushed.insert(content.number, (content.version(), writes.collect()));
            }
        }
        unflushed
    }

    /// The changes whose loss explains what a path holds after a power failure.
    fn undone_changes(
        &self,
        path: &DiskPath,
        before: &Paths,
        unflushed: &UnflushedFiles,
    ) -> Vec<PendingChange> {
        let ancestors = std::iter::successors(path.parent(), DiskPath::parent);
        let is_lost = |directory: &DiskPath| {
            let visible = self.inode_at(directory).map(|inode| self.inodes[inode].number);
            before.get(directory).is_some_and(|state| state.inode_number != visible)
        };
        if let Some(directory) = ancestors.filter(is_lost).last() {
            let changes = before[&directory].name_changes.iter();
            return changes.map(|change| PendingChange { kind: FileChange::Directory, ..*change }).collect();
        }
        let state = &before[path];
        let inode = self.inode_at(path);
        let inode_number = inode.map(|inode| self.inodes[inode].number);
        let kept = state.name_changes.iter().rposition(|change| change.leaves == inode_number);
        let mut undone = state.name_changes[kept.map_or(0, |kept| kept + 1)..].to_vec();
        if let Some((cached, writes)) = inode_number.and_then(|number| unflushed.get(&number))
            && *cached != self.version_of(inode)
        {
            undone.extend(writes);
        }
        undone
    }
}
