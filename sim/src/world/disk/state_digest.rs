//! A digest of the disk state that the next boot finds. Crash sweeps use it to skip equivalent crashes.
//!
//! An *entry* is one name in a directory. It has a *visible* inode, which readers find, and a *durable* one
//! on the medium. A *pending* change is visible but not yet durable.
//!
//! Two disks with equal digests read the same, and after any identical operations a power failure can leave
//! the same states on both. The digest omits history, such as inode and operation numbers.
//!
//! It also omits *unread* names, which a boot deletes without reading them, with two exceptions. An unread
//! name matters if a pending rename could move its file to a name that is read. And if a directory holds only
//! unread names, the digest records that it is not empty, but not what the files contain.

use super::change::{ContentChange, Part};
use super::content::FileContent;
use super::names::{Entry, NameChange};
use super::operations::changes_the_disk;
use super::stored_file::{SECTOR_BYTES, StoredFile};
use super::{Disk, EntryId, InodeId, Request};
use crate::sorted::SortedSet;
use groundhog_engine::host::disk::{DiskPath, DiskRequest};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fmt;

/// Returns whether a boot deletes a path without reading it.
pub type IsDeletedUnread<'a> = &'a dyn Fn(&DiskPath) -> bool;

/// The entries that can affect the next boot.
pub(super) struct Scope {
    /// The entries that a boot reads.
    pub(super) read: SortedSet<EntryId>,
    /// `read`, plus the unread entries that still matter.
    pub(super) relevant: SortedSet<EntryId>,
    /// The directories in which a name that is read is certain to survive a power failure. Any other
    /// directory may end up empty, so its unread names matter too.
    pub(super) dirs_with_read_names: SortedSet<InodeId>,
}

impl Scope {
    pub(super) fn new(disk: &Disk, is_unread: IsDeletedUnread<'_>) -> Self {
        // The empty path is the root directory.
        let is_read = |path: &DiskPath| path.as_str().is_empty() || !is_unread(path);
        let mut read = SortedSet::new();
        let mut unread_entries = Vec::new();
        let mut dirs_with_read_names = SortedSet::new();
        for (id, entry) in disk.entries.iter() {
            if !is_read(&entry.path) {
                unread_entries.push(id);
                continue;
            }
            read.insert(id);
            let is_certain_to_survive = entry.durable.is_some() && entry.changes.is_empty();
            let is_root = entry.path.as_str().is_empty();
            if is_certain_to_survive && !is_root {
                dirs_with_read_names.insert(entry.directory);
            }
        }
        // An unread name can decide whether its directory is empty only if no other name is certain to
        // survive.
        unread_entries.retain(|id| !dirs_with_read_names.contains(&disk.entries[*id].directory));
        let relevant = read.iter().copied().chain(unread_entries).collect();
        let mut scope = Self { read, relevant, dirs_with_read_names };
        scope.add_rename_sources(disk);
        scope
    }

    /// Marks the source of each pending rename to a relevant entry as relevant too, transitively.
    fn add_rename_sources(&mut self, disk: &Disk) {
        loop {
            let before = self.relevant.len();
            for change in disk.name_changes.values() {
                if let (Some(from), Some(to)) = (change.from, change.to)
                    && self.relevant.contains(&to)
                {
                    self.relevant.insert(from);
                }
            }
            if self.relevant.len() == before {
                return;
            }
        }
    }

    /// Whether a change involves a relevant entry.
    pub(super) fn touches(&self, change: &NameChange) -> bool {
        change.entry_updates().any(|(entry, _)| self.relevant.contains(&entry))
    }

    /// Whether a relevant entry refers to the inode, or could after a power failure.
    fn refers_to(&self, disk: &Disk, inode: InodeId) -> bool {
        let named = |id: &EntryId| {
            let entry = &disk.entries[*id];
            entry.visible == Some(inode) || entry.durable == Some(inode)
        };
        let moved = |change: &NameChange| change.inode == inode && self.touches(change);
        self.relevant.iter().any(named) || disk.name_changes.values().any(moved)
    }
}

/// The digest of a disk state. It is the sum of the hashes of the names and pending changes, so a state that
/// differs in one name costs only one more hash. 128 bits are enough, because collisions can only be
/// accidental.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State(pub u128);

impl State {
    /// Adds one term to the sum.
    pub(super) const fn plus_term(self, term: u128) -> Self {
        Self(self.0.wrapping_add(term))
    }
}

impl Serialize for State {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for State {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let digits = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        u128::from_str_radix(&digits, 16).map(State).map_err(serde::de::Error::custom)
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// Hashes length-prefixed `parts`. The `kind` byte keeps different kinds of input from colliding.
fn digest(kind: u8, parts: &[&[u8]]) -> u128 {
    let mut hash = Sha256::new_with_prefix([kind]);
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    u128::from_le_bytes(*hash.finalize().first_chunk().expect("a digest has 32 bytes"))
}

/// The term that a directory adds to a [`State`].
pub(super) fn directory_term(path: &DiskPath) -> u128 {
    digest(b'd', &[path.as_str().as_bytes()])
}

/// The term that a directory holding only unread names adds to a [`State`].
pub(super) fn unread_only_term(path: &str) -> u128 {
    digest(b'b', &[path.as_bytes()])
}

/// The term that a file with this content digest adds to a [`State`].
pub(super) fn file_term(path: &DiskPath, content: u128) -> u128 {
    digest(b'f', &[path.as_str().as_bytes(), &content.to_le_bytes()])
}

/// The digest of a file's content after a power failure.
pub(super) fn stored_content_digest(stored: &StoredFile) -> u128 {
    let is_within_file = |sector: &u32| (*sector as usize) * SECTOR_BYTES < stored.size;
    content_digest(&stored.content(), stored.bad_sectors.iter().copied().filter(is_within_file))
}

/// The digest of a file's content as a reader sees it.
fn visible_content_digest(file: &FileContent) -> u128 {
    let unreadable =
        |sector: &u32| (*sector as usize) * SECTOR_BYTES < file.visible.len() && !file.is_cached(*sector);
    content_digest(&file.visible, file.durable.bad_sectors.iter().copied().filter(unreadable))
}

fn content_digest(bytes: &[u8], bad_sectors: impl Iterator<Item = u32>) -> u128 {
    let bad_sectors: Vec<u8> = bad_sectors.flat_map(u32::to_le_bytes).collect();
    digest(b'c', &[bytes, &bad_sectors])
}

impl Disk {
    /// The digest of the state that the next boot would find if the process crashed now.
    pub fn state(&self, is_unread: IsDeletedUnread<'_>) -> State {
        let scope = Scope::new(self, is_unread);
        let mut state = State::default();
        // These two sets find the directories in which every visible name is unread.
        let mut dirs_with_visible_read_names = SortedSet::new();
        let mut dirs_with_visible_unread_names = SortedSet::new();
        for (path, id) in &self.name_index {
            let entry = &self.entries[*id];
            let Some(inode) = entry.visible else { continue };
            let is_root = path.as_str().is_empty();
            if is_root {
                continue;
            }
            if !scope.read.contains(id) {
                dirs_with_visible_unread_names.insert(entry.directory);
                continue;
            }
            dirs_with_visible_read_names.insert(entry.directory);
            state = state.plus_term(match &self.inodes[inode].file {
                None => directory_term(path),
                Some(content) => file_term(path, visible_content_digest(content)),
            });
        }
        for directory in dirs_with_visible_unread_names.difference(&dirs_with_visible_read_names) {
            let path = self.path_of_directory(*directory, &|id| self.entries[id].visible);
            state = state.plus_term(unread_only_term(path));
        }
        let pending = PendingEncoder::encode(self, &scope);
        if pending.is_empty() { state } else { state.plus_term(digest(b'p', &[&pending])) }
    }

    /// Whether executing this operation now could affect the next boot.
    pub(super) fn affects_next_boot(&self, is_unread: IsDeletedUnread<'_>, request: &Request) -> bool {
        // Only basic requests are analysed. Any other request counts if it changes the disk at all.
        let Request::Basic(request) = request else { return request.changes_the_disk() };
        let scope = Scope::new(self, is_unread);
        let is_relevant = |path: &DiskPath| match self.entry_id(path.as_str()) {
            Some(entry) => scope.relevant.contains(&entry),
            None => {
                // A new name matters if it is read, or if it could be the only one in its directory.
                let may_be_empty = |parent: InodeId| !scope.dirs_with_read_names.contains(&parent);
                !is_unread(path) || self.directory_of(path).is_ok_and(may_be_empty)
            }
        };
        match request {
            DiskRequest::Write { file, .. } | DiskRequest::Flush { file } => {
                self.handles.get(file).is_some_and(|open| scope.refers_to(self, open.inode))
            }
            DiskRequest::Create { path } | DiskRequest::Remove { path } => is_relevant(path),
            DiskRequest::Rename { from, to } => is_relevant(from) || is_relevant(to),
            _ => changes_the_disk(request),
        }
    }

    /// The directories that are reachable from the root. `lookup` returns the inode of an entry.
    pub(super) fn reachable_directories(
        &self,
        lookup: &dyn Fn(EntryId) -> Option<InodeId>,
    ) -> SortedSet<InodeId> {
        let mut reachable = SortedSet::from([self.root]);
        let mut work = vec![self.root];
        while let Some(parent) = work.pop() {
            for (id, entry) in self.entries.iter() {
                let Some(inode) = lookup(id) else { continue };
                if entry.directory == parent && self.is_directory(inode) && reachable.insert(inode) {
                    work.push(inode);
                }
            }
        }
        reachable
    }

    /// The path of a directory. `lookup` returns the inode of an entry.
    pub(super) fn path_of_directory(
        &self,
        directory: InodeId,
        lookup: &dyn Fn(EntryId) -> Option<InodeId>,
    ) -> &str {
        let named_entry = self.entries.iter().find(|(id, _)| lookup(*id) == Some(directory));
        named_entry.map_or("", |(_, entry)| entry.path.as_str())
    }
}

/// Encodes the relevant pending changes for hashing. Inodes are renumbered in order of first appearance, so
/// that history does not affect the result. A letter marks each item: `n` for a name change, `e` for an
/// entry, and `d` or `f` for the inode of a directory or a file.
struct PendingEncoder<'a> {
    disk: &'a Disk,
    bytes: Vec<u8>,
    /// The inodes that the encoding has referred to so far.
    referenced_inodes: IndexSet<InodeId, FxBuildHasher>,
}

impl<'a> PendingEncoder<'a> {
    fn encode(disk: &'a Disk, scope: &Scope) -> Vec<u8> {
        let mut encoder = Self { disk, bytes: Vec::new(), referenced_inodes: IndexSet::default() };
        let changes = disk.name_changes.iter().filter(|(_, change)| scope.touches(change));
        let changes: Vec<_> = changes.map(|(operation, change)| (*operation, *change)).collect();
        let entries = entries_not_durable(disk, scope);
        changes.iter().for_each(|(_, change)| encoder.encode_change(change));
        entries.iter().for_each(|entry| encoder.encode_entry(*entry));
        // The changes and entries refer to inodes only by position, so the content of each inode follows.
        let mut index = 0;
        while let Some(inode) = encoder.referenced_inodes.get_index(index).copied() {
            encoder.encode_inode(inode, &changes);
            index += 1;
        }
        encoder.bytes
    }

    fn encode_number(&mut self, value: u64) {
        self.bytes.extend_from_slice(&value.to_le_bytes());
    }

    fn encode_bytes(&mut self, bytes: &[u8]) {
        self.encode_number(bytes.len() as u64);
        self.bytes.extend_from_slice(bytes);
    }

    /// Encodes an inode as its position in `referenced_inodes`, from 1, or 0 for none.
    fn encode_inode_reference(&mut self, inode: Option<InodeId>) {
        let number = inode.map_or(0, |inode| {
            let (position, _) = self.referenced_inodes.insert_full(inode);
            position + 1
        });
        self.encode_number(number as u64);
    }

    /// Encodes the path and the directory of an entry, or a placeholder for none.
    fn encode_name(&mut self, entry: Option<EntryId>) {
        let disk = self.disk;
        match entry {
            Some(entry) => {
                self.encode_bytes(disk.entries[entry].path.as_str().as_bytes());
                self.encode_inode_reference(Some(disk.entries[entry].directory));
            }
            None => self.encode_bytes(b"/"),
        }
    }

    fn encode_change(&mut self, change: &NameChange) {
        self.bytes.push(b'n');
        self.encode_name(change.from);
        self.encode_name(change.to);
        self.encode_inode_reference(Some(change.inode));
        self.bytes.extend([change.creates, change.flush_failed, change.replaces].map(u8::from));
    }

    fn encode_entry(&mut self, entry: EntryId) {
        let Entry { durable, visible, .. } = self.disk.entries[entry];
        self.bytes.push(b'e');
        self.encode_name(Some(entry));
        self.encode_inode_reference(durable);
        self.encode_inode_reference(visible);
    }

    /// Encodes the cache, medium and pending writes of a file. `name_changes` are the relevant name changes,
    /// each with the number of its operation.
    fn encode_inode(&mut self, inode: InodeId, name_changes: &[(u64, NameChange)]) {
        let disk = self.disk;
        let Some(file) = &disk.inodes[inode].file else {
            self.bytes.push(b'd');
            return;
        };
        self.bytes.push(b'f');
        self.encode_bytes(&file.visible);
        self.encode_bytes(&file.durable.blocks);
        self.encode_number(file.durable.size as u64);
        self.encode_number(file.durable.bad_sectors.len() as u64);
        file.durable.bad_sectors.iter().for_each(|sector| self.encode_number((*sector).into()));
        self.encode_number(file.changes.len() as u64);
        file.changes.iter().for_each(|change| self.encode_content_change(change));
        for (index, (operation, name_change)) in name_changes.iter().enumerate() {
            if name_change.inode == inode && file.replacing_renames.contains(operation) {
                // If the rename survives, so does everything written before it.
                let earlier_writes =
                    file.changes.iter().filter(|write| write.operation <= *operation).count();
                self.encode_number(index as u64);
                self.encode_number(earlier_writes as u64);
            }
        }
    }

    fn encode_content_change(&mut self, change: &ContentChange) {
        let size = change.size_part().and_then(Part::size);
        // `size_kind` keeps a truncation from being encoded like a write that sets the same size:
        // - 0: the change sets no size.
        // - 1: it extends the file, or truncates it to zero. The size, encoded below, shows which.
        // - 2: it truncates the file to a length above zero.
        let is_partial_truncation = change.truncation().is_some_and(|length| length > 0);
        let size_kind = if is_partial_truncation { 2 } else { u8::from(size.is_some()) };
        self.bytes.extend([u8::from(change.flush_failed), size_kind]);
        let torn_appends_leave_garbage = self.disk.garbage.is_some();
        if torn_appends_leave_garbage {
            // The old length determines where the garbage of a torn append starts.
            self.encode_number(change.old_length as u64);
        }
        self.encode_number(size.unwrap_or(0) as u64);
        // Sectors are encoded from 1, so that 0 can end the list.
        for part in &change.parts {
            let Part::Sector(sector) = *part else { continue };
            self.encode_number(u64::from(sector) + 1);
            self.encode_bytes(change.sector_data(sector));
            self.bytes.push(change.damage(sector).map_or(0, |damage| 1 + damage as u8));
        }
        self.encode_number(0);
    }
}

/// The relevant entries that are not fully durable, sorted by path.
fn entries_not_durable(disk: &Disk, scope: &Scope) -> Vec<EntryId> {
    let is_pending =
        |inode: InodeId| disk.inodes[inode].file.as_ref().is_some_and(|content| !content.changes.is_empty());
    let is_not_durable = |id: &EntryId| {
        let entry = &disk.entries[*id];
        !entry.changes.is_empty() || entry.durable != entry.visible || entry.visible.is_some_and(is_pending)
    };
    let mut names: Vec<EntryId> = scope.relevant.iter().copied().filter(is_not_durable).collect();
    names.sort_by_key(|id| (&disk.entries[*id].path, disk.inodes[disk.entries[*id].directory].number));
    names
}
