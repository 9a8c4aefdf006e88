//! Tracks which files faults have damaged, and which changes a flush only pretended to make durable.
//!
//! Damage belongs to a file rather than to its name, so it follows renames and ends with a durable rewrite. This state is
//! part of the disk, so a backup carries it. It never influences what the disk does.

use super::Disk;
use super::content::FileContent;
use super::names::{NameChange, parent_path};
use crate::ledger::effects::{Effect, EffectCause, EffectKind, FileChange, FileVersion};
use crate::units::{FaultId, Life, SimTime};
use groundhog_engine::host::disk::DiskPath;
use std::collections::BTreeMap;
use std::ops::Range;

/// Larger files are not kept in the record, because each copy would stay in memory for the rest of the run.
const MAX_KEPT_BYTES: usize = 64 << 10;

/// When the following effects happen, and because of which fault.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Stamp {
    pub at: SimTime,
    pub life: Life,
    pub fault: Option<FaultId>,
}

#[derive(Clone, Debug)]
struct Damage {
    effect: Effect,
    bytes: Range<usize>,
    /// The damage ends once the overwrite is durable.
    is_overwritten: bool,
}

/// Why the program may rely on a change that is still pending.
#[derive(Clone, Copy, Debug)]
pub(super) struct FalsePromise {
    number: u64,
    pub stamp: Stamp,
    pub cause: EffectCause,
}

#[derive(Clone, Debug, Default)]
pub(super) struct History {
    pub stamp: Stamp,
    /// Set while the loss of a change in a power failure is being recorded.
    pub undone_operation: Option<u64>,
    /// The number of the latest effect.
    pub count: u64,
    /// Effects that the world has not collected yet.
    pub fresh: Vec<Effect>,
    /// By inode number.
    damage: BTreeMap<u64, Vec<Damage>>,
    /// Paths that a fault has emptied and the program has not durably used again.
    pub missing: BTreeMap<DiskPath, Effect>,
    /// By the number of the operation that made the change.
    pub promises: BTreeMap<u64, FalsePromise>,
}

impl History {
    pub fn record(
        &mut self,
        cause: EffectCause,
        kind: EffectKind,
        path: &DiskPath,
        lost: FileVersion,
        left: FileVersion,
    ) -> Effect {
        self.count += 1;
        let Stamp { at, life, fault } = self.stamp;
        let path = path.clone();
        let effect = Effect {
            number: self.count,
            at,
            life,
            fault,
            cause,
            kind,
            path,
            lost: kept(lost),
            left: kept(left),
            undone_operation: self.undone_operation,
        };
        self.fresh.push(effect.clone());
        effect
    }

    pub fn add_damage(&mut self, inode_number: u64, bytes: Range<usize>, effect: Effect) {
        self.damage.entry(inode_number).or_default().push(Damage { effect, bytes, is_overwritten: false });
    }

    pub fn forget_file(&mut self, inode_number: u64) {
        self.damage.remove(&inode_number);
    }

    /// The program has overwritten or truncated these bytes of a file.
    pub fn overwrite(&mut self, inode_number: u64, bytes: &Range<usize>) {
        for damage in self.damage.get_mut(&inode_number).into_iter().flatten() {
            damage.is_overwritten |= bytes.start <= damage.bytes.start && damage.bytes.end <= bytes.end;
        }
    }

    /// Ends the damage that was overwritten, or revives it if a power failure has undone writes to the file.
    pub fn settle_overwrites(&mut self, inode_number: u64, are_durable: bool) {
        let Some(all) = self.damage.get_mut(&inode_number) else { return };
        if are_durable {
            all.retain(|damage| !damage.is_overwritten);
        }
        all.iter_mut().for_each(|damage| damage.is_overwritten = false);
    }

    pub fn mend_sectors(&mut self, inode_number: u64) {
        if let Some(all) = self.damage.get_mut(&inode_number) {
            all.retain(|damage| damage.effect.kind != EffectKind::Unreadable);
        }
    }

    pub fn promise(&mut self, operations: impl IntoIterator<Item = u64>, cause: EffectCause) {
        self.count += 1;
        let promise = FalsePromise { number: self.count, stamp: self.stamp, cause };
        for operation in operations {
            self.promises.entry(operation).or_insert(promise);
        }
    }
}

pub(crate) fn kept(version: FileVersion) -> FileVersion {
    match version {
        FileVersion::Content(bytes) if bytes.len() > MAX_KEPT_BYTES => FileVersion::Unknown,
        version => version,
    }
}

impl FileContent {
    /// The result of reading the file now.
    pub(super) fn version(&self) -> FileVersion {
        if self.is_readable() { FileVersion::Content(self.visible.clone()) } else { FileVersion::Unreadable }
    }
}

impl NameChange {
    pub(super) const fn file_change(&self) -> FileChange {
        match self.to {
            _ if self.creates => FileChange::Creation,
            Some(_) => FileChange::Rename,
            None => FileChange::Removal,
        }
    }
}

impl Disk {
    pub(crate) fn set_stamp(&mut self, stamp: Stamp) {
        self.history.stamp = stamp;
    }

    /// Returns the effects since the last call.
    pub(crate) fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.history.fresh)
    }

    /// Whether any fault has had an effect on this disk.
    pub(crate) const fn has_effects(&self) -> bool {
        self.history.count > 0
    }

    /// The result of reading a path now.
    pub(crate) fn version_at(&self, path: &str) -> FileVersion {
        self.version_of(self.entry_id(path).and_then(|entry| self.entries[entry].visible))
    }

    pub(super) fn version_of(&self, inode: Option<u32>) -> FileVersion {
        let Some(inode) = inode else { return FileVersion::Absent };
        self.inodes[inode].file.as_ref().map_or(FileVersion::Directory, FileContent::version)
    }

    /// Records damage to some bytes of a file.
    pub(super) fn record_damage(
        &mut self,
        inode: u32,
        bytes: Range<usize>,
        (cause, kind): (EffectCause, EffectKind),
        lost: FileVersion,
        left: FileVersion,
    ) {
        let Some(path) = self.path_of_file(inode) else { return };
        let effect = self.history.record(cause, kind, &path, lost, left);
        self.history.add_damage(self.inodes[inode].number, bytes, effect);
    }

    /// The name of a file, or the name that a power failure could give it.
    pub(super) fn path_of_file(&self, inode: u32) -> Option<DiskPath> {
        let visible = self.entries.iter().find(|(_, entry)| entry.visible == Some(inode));
        let found = visible
            .or_else(|| self.entries.iter().find(|(id, _)| self.candidates(*id).any(|of| of == inode)));
        found.map(|(_, entry)| entry.path.clone())
    }

    /// The files that an entry refers to, now or after a power failure. Some may appear more than once.
    pub(super) fn candidates(&self, id: u32) -> impl Iterator<Item = u32> {
        let entry = &self.entries[id];
        let pending = entry.changes.iter().map(|operation| &self.changes[operation]);
        let pending = pending.filter(move |change| change.to == Some(id)).map(|change| change.inode);
        entry.visible.into_iter().chain(entry.durable).chain(pending)
    }

    /// The damage of a file, attributed to `path`.
    pub(super) fn damage_of(&self, inode: u32, path: &DiskPath) -> Vec<Effect> {
        let inode = &self.inodes[inode];
        let is_flushed = inode.file.as_ref().is_none_or(|content| content.changes.is_empty());
        let all = self.history.damage.get(&inode.number).into_iter().flatten();
        let lasting = all.filter(|damage| !(damage.is_overwritten && is_flushed));
        lasting.map(|damage| Effect { path: path.clone(), ..damage.effect.clone() }).collect()
    }

    /// The unavoidable effects that reading the path would encounter now.
    pub(crate) fn visible_damage(&self, path: &DiskPath) -> Vec<Effect> {
        match self.inode_at(path) {
            Some(inode) => self.damage_of(inode, path),
            None => self.history.missing.get(path).cloned().into_iter().collect(),
        }
    }

    /// Like [`Disk::visible_damage`], for every path.
    pub(crate) fn all_visible_damage(&self) -> Vec<Effect> {
        let paths = self.names.keys().chain(self.history.missing.keys());
        paths.flat_map(|path| self.visible_damage(path)).collect()
    }

    /// The unavoidable effects that a listing of the directory shows: files that a fault has removed or brought back.
    pub(crate) fn listed_damage(&self, directory: &DiskPath) -> Vec<Effect> {
        let is_inside = |path: &&DiskPath| parent_path(path.as_str()) == directory.as_str();
        let removed =
            self.history.missing.keys().filter(is_inside).filter(|path| self.inode_at(path).is_none());
        let removed = removed.flat_map(|path| self.visible_damage(path));
        let present = self.names_in(directory).flat_map(|(path, inode)| self.damage_of(inode, path));
        removed.chain(present.filter(|effect| effect.lost == FileVersion::Absent)).collect()
    }

    /// The unavoidable effects on anything that the path holds now or could hold after a power failure.
    pub(crate) fn lasting_effects(&self, path: &DiskPath) -> Vec<Effect> {
        let mut effects = self.visible_damage(path);
        let Some(entry) = self.entry_id(path.as_str()) else { return effects };
        effects.extend(self.candidates(entry).flat_map(|inode| self.damage_of(inode, path)));
        if let Some((change, promise)) = self.false_promise(path, entry) {
            let Stamp { at, life, fault } = promise.stamp;
            effects.push(Effect {
                number: promise.number,
                at,
                life,
                fault,
                cause: promise.cause,
                kind: EffectKind::NotDurable(change),
                path: path.clone(),
                lost: kept(self.version_at(path.as_str())),
                left: FileVersion::Unknown,
                undone_operation: None,
            });
        }
        effects
    }

    /// A pending change of the path, of its content or of a directory above it that the program takes to be durable.
    fn false_promise(&self, path: &DiskPath, entry: u32) -> Option<(FileChange, FalsePromise)> {
        if self.history.promises.is_empty() {
            return None;
        }
        let names = self.entries[entry].changes.iter();
        let names = names.map(|operation| (*operation, self.changes[operation].file_change()));
        let files = self.candidates(entry).filter_map(|inode| self.inodes[inode].file.as_ref());
        let writes = files.flat_map(|file| &file.changes).map(|change| (change.operation, FileChange::Write));
        let ancestors = std::iter::successors(path.parent(), DiskPath::parent);
        let ancestors = ancestors.filter_map(|directory| self.entry_id(directory.as_str()));
        let directories = ancestors.flat_map(|directory| &self.entries[directory].changes);
        let directories = directories.map(|operation| (*operation, FileChange::Directory));
        let mut pending = names.chain(writes).chain(directories);
        pending.find_map(|(operation, change)| Some((change, *self.history.promises.get(&operation)?)))
    }
}
