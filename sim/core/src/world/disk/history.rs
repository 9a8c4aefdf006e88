//! Tracks which files faults have damaged, and which changes a flush only pretended to make durable.
//!
//! Invariants use this to tell a bug from a loss that is *unavoidable* even for a correct program.
//!
//! A *false promise* marks a pending change whose loss would not be the program's fault. There are two
//! sources. A lying flush reports the change as durable. A restored backup can make a change pending again,
//! although the program may have flushed it after the backup was taken.
//!
//! Damage belongs to a file rather than to its name, so it follows renames and ends with a durable rewrite.
//! This state is part of the disk, so a backup carries it. It never influences what the disk does.

use super::content::FileContent;
use super::names::{NameChange, parent_path};
use super::{Disk, EntryId, InodeId};
use crate::ledger::effects::{Effect, EffectCause, EffectKind, FileChange, FileVersion, is_journal};
use crate::sorted::SortedMap;
use crate::units::{FaultId, Life, SimTime};
use groundhog_engine::host::disk::DiskPath;
use std::ops::Range;

/// Effects omit the content of larger files, because each copy would stay in memory for the rest of the run.
pub(super) const MAX_KEPT_BYTES: usize = 64 << 10;

/// The time, boot and fault to which the disk attributes new effects. The world sets it before it acts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct EffectOrigin {
    pub at: SimTime,
    pub life: Life,
    pub fault: Option<FaultId>,
}

/// An effect that persists in a byte range of a file.
#[derive(Clone, Debug)]
struct FileDamage {
    effect: Effect,
    bytes: Range<usize>,
    /// Whether the program has overwritten these bytes. The damage ends once that write is durable.
    is_overwritten: bool,
}

/// Why the program may rely on a change that is still pending.
#[derive(Clone, Copy, Debug)]
pub(super) struct FalsePromise {
    /// An effect number that is reserved for this promise. `lasting_effects` builds the promise's effect anew
    /// on each call, and always gives it this number.
    number: u64,
    pub origin: EffectOrigin,
    pub cause: EffectCause,
}

#[derive(Clone, Debug, Default)]
pub(super) struct History {
    pub origin: EffectOrigin,
    /// The newest disk operation that a power failure has undone at a path. It is set only while that loss is
    /// recorded, so that `record` copies it into the effect.
    pub undone_operation: Option<u64>,
    /// The number of the latest effect.
    pub last_effect_number: u64,
    /// Effects that the world has not collected yet.
    pub uncollected_effects: Vec<Effect>,
    /// The lasting damage of each file, by inode number.
    damage: SortedMap<u64, Vec<FileDamage>>,
    /// Each path whose file a fault has removed, with that effect, until the program durably reuses the path.
    pub missing_paths: SortedMap<DiskPath, Effect>,
    /// The false promises, keyed by the number of the operation that made the pending change.
    pub false_promises: SortedMap<u64, FalsePromise>,
}

impl History {
    /// Gives a new effect its number and origin, queues it for the world, and returns it.
    pub fn record(
        &mut self,
        cause: EffectCause,
        kind: EffectKind,
        path: &DiskPath,
        lost: FileVersion,
        left: FileVersion,
    ) -> Effect {
        self.last_effect_number += 1;
        let EffectOrigin { at, life, fault } = self.origin;
        let effect = Effect {
            number: self.last_effect_number,
            at,
            life,
            fault,
            cause,
            kind,
            path: path.clone(),
            lost: kept_version(path, lost),
            left: kept_version(path, left),
            undone_operation: self.undone_operation,
        };
        self.uncollected_effects.push(effect.clone());
        effect
    }

    pub fn add_damage(&mut self, inode_number: u64, bytes: Range<usize>, effect: Effect) {
        self.damage.entry(inode_number).or_default().push(FileDamage {
            effect,
            bytes,
            is_overwritten: false,
        });
    }

    pub fn forget_file(&mut self, inode_number: u64) {
        self.damage.remove(&inode_number);
    }

    /// Notes that the program has overwritten or truncated these bytes of a file. Only damage that they cover
    /// completely counts as overwritten.
    pub fn mark_overwritten(&mut self, inode_number: u64, bytes: &Range<usize>) {
        for damage in self.damage.get_mut(&inode_number).into_iter().flatten() {
            damage.is_overwritten |= bytes.start <= damage.bytes.start && damage.bytes.end <= bytes.end;
        }
    }

    /// Ends the damage that was overwritten, now that the writes to the file are durable.
    pub fn confirm_overwrites(&mut self, inode_number: u64) {
        if let Some(damages) = self.damage.get_mut(&inode_number) {
            damages.retain(|damage| !damage.is_overwritten);
        }
    }

    /// Revives the damage that was overwritten, because a power failure has undone writes to the file.
    pub fn undo_overwrites(&mut self, inode_number: u64) {
        if let Some(damages) = self.damage.get_mut(&inode_number) {
            damages.iter_mut().for_each(|damage| damage.is_overwritten = false);
        }
    }

    /// Ends the damage of a file's bad sectors, which have become readable again.
    pub fn forget_bad_sectors(&mut self, inode_number: u64) {
        if let Some(damages) = self.damage.get_mut(&inode_number) {
            damages.retain(|damage| damage.effect.kind != EffectKind::Unreadable);
        }
    }

    /// Notes that the program may take the changes of these operations to be durable. An operation keeps its
    /// first promise.
    pub fn add_false_promise(&mut self, operations: impl IntoIterator<Item = u64>, cause: EffectCause) {
        self.last_effect_number += 1;
        let promise = FalsePromise { number: self.last_effect_number, origin: self.origin, cause };
        for operation in operations {
            self.false_promises.entry(operation).or_insert(promise);
        }
    }
}

/// The version of `path` as an effect keeps it.
fn kept_version(path: &DiskPath, version: FileVersion) -> FileVersion {
    if is_journal(path) { version.decode_journal() } else { without_large_content(version) }
}

/// Content above [`MAX_KEPT_BYTES`] is replaced with `Unknown`.
pub(crate) fn without_large_content(version: FileVersion) -> FileVersion {
    match version {
        FileVersion::Content(bytes) if bytes.len() > MAX_KEPT_BYTES => FileVersion::Unknown,
        version => version,
    }
}

impl FileContent {
    /// The result of reading the file now.
    pub(super) fn version(&self) -> FileVersion {
        if self.is_readable() {
            FileVersion::Content(self.visible.comparable())
        } else {
            FileVersion::Unreadable
        }
    }
}

impl NameChange {
    /// The kind of change, as an effect reports it.
    pub(super) const fn file_change(&self) -> FileChange {
        match self.to {
            _ if self.creates => FileChange::Creation,
            Some(_) => FileChange::Rename,
            None => FileChange::Removal,
        }
    }
}

impl Disk {
    pub(crate) fn set_effect_origin(&mut self, origin: EffectOrigin) {
        self.history.origin = origin;
    }

    /// Returns the effects since the last call.
    pub(crate) fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.history.uncollected_effects)
    }

    /// Whether any fault has had an effect on this disk, or has made a false promise.
    pub(crate) const fn has_effects(&self) -> bool {
        self.history.last_effect_number > 0
    }

    /// The result of reading a path now.
    pub(crate) fn version_at(&self, path: &str) -> FileVersion {
        self.version_of(self.entry_id(path).and_then(|entry| self.entries[entry].visible))
    }

    pub(super) fn version_of(&self, inode: Option<InodeId>) -> FileVersion {
        let Some(inode) = inode else { return FileVersion::Absent };
        self.inodes[inode].file.as_ref().map_or(FileVersion::Directory, FileContent::version)
    }

    /// Records damage to some bytes of a file.
    pub(super) fn record_damage(
        &mut self,
        inode: InodeId,
        bytes: Range<usize>,
        cause: EffectCause,
        kind: EffectKind,
        lost: FileVersion,
        left: FileVersion,
    ) {
        let Some(path) = self.path_of_file(inode) else { return };
        let effect = self.history.record(cause, kind, &path, lost, left);
        self.history.add_damage(self.inodes[inode].number, bytes, effect);
    }

    /// The name of a file, or the name that a power failure could give it.
    pub(super) fn path_of_file(&self, inode: InodeId) -> Option<DiskPath> {
        let visible = self.entries.iter().find(|(_, entry)| entry.visible == Some(inode));
        let could_name_file = |id: EntryId| self.possible_inodes(id).any(|candidate| candidate == inode);
        let named = visible.or_else(|| self.entries.iter().find(|(id, _)| could_name_file(*id)));
        named.map(|(_, entry)| entry.path.clone())
    }

    /// The files that a directory entry refers to, now or after a power failure. Some may appear repeatedly.
    pub(super) fn possible_inodes(&self, id: EntryId) -> impl Iterator<Item = InodeId> {
        let entry = &self.entries[id];
        let pending = entry.changes.iter().map(|operation| &self.name_changes[operation]);
        let pending = pending.filter(move |change| change.to == Some(id)).map(|change| change.inode);
        entry.visible.into_iter().chain(entry.durable).chain(pending)
    }

    /// The damage of a file, attributed to `path`. Overwritten damage is omitted if the file has no pending
    /// writes, because no power failure can bring it back then.
    pub(super) fn damage_of(&self, inode: InodeId, path: &DiskPath) -> Vec<Effect> {
        let inode = &self.inodes[inode];
        let is_flushed = inode.file.as_ref().is_none_or(|content| content.changes.is_empty());
        let damages = self.history.damage.get(&inode.number).into_iter().flatten();
        let is_repaired = |damage: &FileDamage| damage.is_overwritten && is_flushed;
        let unrepaired = damages.filter(|damage| !is_repaired(damage));
        unrepaired.map(|damage| Effect { path: path.clone(), ..damage.effect.clone() }).collect()
    }

    /// The damage that reading the path would encounter now. If the path has no file, this is the effect that
    /// removed it, if any.
    pub(crate) fn visible_damage(&self, path: &DiskPath) -> Vec<Effect> {
        match self.inode_at(path) {
            Some(inode) => self.damage_of(inode, path),
            None => self.history.missing_paths.get(path).cloned().into_iter().collect(),
        }
    }

    /// Like [`Disk::visible_damage`], for every path.
    pub(crate) fn all_visible_damage(&self) -> Vec<Effect> {
        let paths = self.name_index.keys().chain(self.history.missing_paths.keys());
        paths.flat_map(|path| self.visible_damage(path)).collect()
    }

    /// The damage that a listing of the directory shows: files that a fault has removed or brought back.
    pub(crate) fn listed_damage(&self, directory: &DiskPath) -> Vec<Effect> {
        let is_inside = |path: &&DiskPath| parent_path(path.as_str()) == directory.as_str();
        let removed =
            self.history.missing_paths.keys().filter(is_inside).filter(|path| self.inode_at(path).is_none());
        let removed = removed.flat_map(|path| self.visible_damage(path));
        let present = self.names_in(directory).flat_map(|(path, inode)| self.damage_of(inode, path));
        // If the version that a fault destroyed is `Absent`, the fault has undone the removal of a file.
        let brought_back = present.filter(|effect| effect.lost == FileVersion::Absent);
        removed.chain(brought_back).collect()
    }

    /// The effects that still apply to a path: the damage of each file that it holds now or could hold after
    /// a power failure, and a false promise if there is one.
    pub(crate) fn lasting_effects(&self, path: &DiskPath) -> Vec<Effect> {
        let mut effects = self.visible_damage(path);
        let Some(entry) = self.entry_id(path.as_str()) else { return effects };
        effects.extend(self.possible_inodes(entry).flat_map(|inode| self.damage_of(inode, path)));
        if let Some((change, promise)) = self.find_false_promise(path, entry) {
            let EffectOrigin { at, life, fault } = promise.origin;
            effects.push(Effect {
                number: promise.number,
                at,
                life,
                fault,
                cause: promise.cause,
                kind: EffectKind::NotDurable(change),
                path: path.clone(),
                lost: kept_version(path, self.version_at(path.as_str())),
                left: FileVersion::Unknown,
                undone_operation: None,
            });
        }
        effects
    }

    /// Finds a pending change that the program takes to be durable. It can be a change of the name `path`, of
    /// the content of its file, or of a directory above it.
    fn find_false_promise(&self, path: &DiskPath, entry: EntryId) -> Option<(FileChange, FalsePromise)> {
        if self.history.false_promises.is_empty() {
            return None;
        }
        // Each of the three sources yields the number of an operation and the kind of its change.
        let own_operations = self.entries[entry].changes.iter();
        let name_changes =
            own_operations.map(|operation| (*operation, self.name_changes[operation].file_change()));

        let files = self.possible_inodes(entry).filter_map(|inode| self.inodes[inode].file.as_ref());
        let writes = files.flat_map(|file| &file.changes).map(|change| (change.operation, FileChange::Write));

        let ancestors = std::iter::successors(path.parent(), DiskPath::parent);
        let ancestor_entries = ancestors.filter_map(|directory| self.entry_id(directory.as_str()));
        let ancestor_operations = ancestor_entries.flat_map(|directory| &self.entries[directory].changes);
        let ancestor_changes = ancestor_operations.map(|operation| (*operation, FileChange::Directory));

        name_changes.chain(writes).chain(ancestor_changes).find_map(|(operation, change)| {
            let promise = self.history.false_promises.get(&operation)?;
            Some((change, *promise))
        })
    }
}
