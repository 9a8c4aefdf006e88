//! A digest of the disk state that the next boot finds.
//!
//! Two disks with equal digests read the same, and after any identical operations a power failure can leave
//! the same states on both. The digest omits history, such as inode and operation numbers.
//!
//! It also omits *unread* names, which a boot deletes without reading them, with two exceptions. An unread
//! name matters if a pending rename could move its file to a name that is read. And if a directory holds only
//! unread names, the digest records that it is not empty, but not what the files contain.

use super::change::{ContentChange, Part};
use super::content::FileContent;
use super::names::NameChange;
use super::operations::changes_the_disk;
use super::platter::{Platter, SECTOR_BYTES};
use super::{Disk, Request};
use groundhog_engine::host::disk::{DiskPath, DiskRequest};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::fmt;

/// Returns whether a boot deletes a path without reading it.
pub type IsDeletedUnread<'a> = &'a dyn Fn(&DiskPath) -> bool;

/// The entries that can affect the next boot.
pub(super) struct Scope {
    /// The entries that a boot reads.
    pub(super) read: BTreeSet<u32>,
    /// `read`, plus the unread entries that still matter.
    pub(super) relevant: BTreeSet<u32>,
    /// Directories in which a name that is read is certain to survive. In the others, it matters whether any
    /// name survives.
    pub(super) with_read_names: BTreeSet<u32>,
}

impl Scope {
    pub(super) fn of(disk: &Disk, unread: IsDeletedUnread<'_>) -> Self {
        let is_read = |path: &DiskPath| path.as_str().is_empty() || !unread(path);
        let mut read = BTreeSet::new();
        let mut unread = Vec::new();
        let mut with_read_names = BTreeSet::new();
        for (id, entry) in disk.entries.iter() {
            if !is_read(&entry.path) {
                unread.push((id, entry.directory));
                continue;
            }
            read.insert(id);
            if entry.durable.is_some() && entry.changes.is_empty() && !entry.path.as_str().is_empty() {
                with_read_names.insert(entry.directory);
            }
        }
        unread.retain(|(_, directory)| !with_read_names.contains(directory));
        let relevant = read.iter().copied().chain(unread.iter().map(|(id, _)| *id)).collect();
        let mut scope = Self { read, relevant, with_read_names };
        scope.add_sources(disk);
        scope
    }

    /// Marks the source of each pending rename to a relevant entry as relevant too, transitively.
    fn add_sources(&mut self, disk: &Disk) {
        loop {
            let before = self.relevant.len();
            for change in disk.changes.values() {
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
        change.bindings().any(|(entry, _)| self.relevant.contains(&entry))
    }

    /// Whether a relevant entry refers to the inode, or could after a power failure.
    fn refers_to(&self, disk: &Disk, inode: u32) -> bool {
        let named = |id: &u32| {
            let entry = &disk.entries[*id];
            entry.visible == Some(inode) || entry.durable == Some(inode)
        };
        let moved = |change: &NameChange| change.inode == inode && self.touches(change);
        self.relevant.iter().any(named) || disk.changes.values().any(moved)
    }
}

/// The digest of a disk state. It is the sum of the hashes of the names and pending changes, so a state that
/// differs in one name costs only one more hash. 128 bits are enough, because collisions can only be
/// accidental.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State(pub u128);

impl State {
    pub(super) const fn with(self, part: u128) -> Self {
        Self(self.0.wrapping_add(part))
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

fn digest(kind: u8, parts: &[&[u8]]) -> u128 {
    let mut hash = Sha256::new_with_prefix([kind]);
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    u128::from_le_bytes(*hash.finalize().first_chunk().expect("a digest has 32 bytes"))
}

/// The term that a directory adds to a [`State`].
pub(super) fn directory_part(path: &DiskPath) -> u128 {
    digest(b'd', &[path.as_str().as_bytes()])
}

/// The term that a directory holding only unread names adds to a [`State`].
pub(super) fn unread_only_part(path: &str) -> u128 {
    digest(b'b', &[path.as_bytes()])
}

/// The term that a file with this content digest adds to a [`State`].
pub(super) fn file_part(path: &DiskPath, content: u128) -> u128 {
    digest(b'f', &[path.as_str().as_bytes(), &content.to_le_bytes()])
}

/// The digest of a file's content after a power failure.
pub(super) fn platter_content(platter: &Platter) -> u128 {
    let seen = |sector: &u32| (*sector as usize) * SECTOR_BYTES < platter.size;
    content(&platter.content(), platter.bad.iter().copied().filter(seen))
}

/// The digest of a file's content as a reader sees it.
fn visible_content(file: &FileContent) -> u128 {
    let unreadable =
        |sector: &u32| (*sector as usize) * SECTOR_BYTES < file.visible.len() && !file.is_cached(*sector);
    content(&file.visible, file.durable.bad.iter().copied().filter(unreadable))
}

fn content(bytes: &[u8], bad: impl Iterator<Item = u32>) -> u128 {
    let bad: Vec<u8> = bad.flat_map(u32::to_le_bytes).collect();
    digest(b'c', &[bytes, &bad])
}

impl Disk {
    /// The digest of the state that the next boot would find if the process crashed now.
    pub fn state(&self, unread: IsDeletedUnread<'_>) -> State {
        let scope = Scope::of(self, unread);
        let mut state = State::default();
        let (mut with_read_names, mut with_unread_names) = (BTreeSet::new(), BTreeSet::new());
        for (path, id) in &self.names {
            let entry = &self.entries[*id];
            let Some(inode) = entry.visible.filter(|_| !path.as_str().is_empty()) else { continue };
            if !scope.read.contains(id) {
                with_unread_names.insert(entry.directory);
                continue;
            }
            with_read_names.insert(entry.directory);
            state = state.with(match &self.inodes[inode].file {
                None => directory_part(path),
                Some(content) => file_part(path, visible_content(content)),
            });
        }
        for directory in with_unread_names.difference(&with_read_names) {
            state = state.with(unread_only_part(self.path_of(*directory, &|id| self.entries[id].visible)));
        }
        let pending = PendingEncoder::encode(self, &scope);
        if pending.is_empty() { state } else { state.with(digest(b'p', &[&pending])) }
    }

    /// Whether executing this operation now could affect the next boot.
    pub(super) fn affects_next_boot(&self, unread: IsDeletedUnread<'_>, request: &Request) -> bool {
        let Request::Basic(request) = request else { return request.changes_the_disk() };
        let scope = Scope::of(self, unread);
        let is_relevant = |path: &DiskPath| match self.entry_id(path.as_str()) {
            Some(entry) => scope.relevant.contains(&entry),
            None => {
                !unread(path)
                    || self.directory_of(path).is_ok_and(|parent| !scope.with_read_names.contains(&parent))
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
    pub(super) fn reachable(&self, lookup: &dyn Fn(u32) -> Option<u32>) -> BTreeSet<u32> {
        let mut reachable = BTreeSet::from([self.root]);
        let mut work = vec![self.root];
        while let Some(parent) = work.pop() {
            for (id, entry) in self.entries.iter() {
                let Some(inode) = lookup(id).filter(|_| entry.directory == parent) else { continue };
                if self.is_directory(inode) && reachable.insert(inode) {
                    work.push(inode);
                }
            }
        }
        reachable
    }

    /// The path of a directory. `lookup` returns the inode of an entry.
    pub(super) fn path_of(&self, directory: u32, lookup: &dyn Fn(u32) -> Option<u32>) -> &str {
        let found = self.entries.iter().find(|(id, _)| lookup(*id) == Some(directory));
        found.map_or("", |(_, entry)| entry.path.as_str())
    }
}

/// Encodes the relevant pending changes for hashing. Inodes are renumbered in order of first appearance.
struct PendingEncoder<'a> {
    disk: &'a Disk,
    bytes: Vec<u8>,
    seen: IndexSet<u32, FxBuildHasher>,
}

impl<'a> PendingEncoder<'a> {
    fn encode(disk: &'a Disk, scope: &Scope) -> Vec<u8> {
        let mut pending = Self { disk, bytes: Vec::new(), seen: IndexSet::default() };
        let changes = disk.changes.iter().filter(|(_, change)| scope.touches(change));
        let changes: Vec<_> = changes.map(|(operation, change)| (*operation, *change)).collect();
        let entries = unsettled(disk, scope);
        changes.iter().for_each(|(_, change)| pending.change(change));
        entries.iter().for_each(|entry| pending.entry(*entry));
        let mut index = 0;
        while let Some(inode) = pending.seen.get_index(index).copied() {
            pending.inode(inode, &changes);
            index += 1;
        }
        pending.bytes
    }

    fn number(&mut self, value: u64) {
        self.bytes.extend_from_slice(&value.to_le_bytes());
    }

    fn text(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.bytes.extend_from_slice(bytes);
    }

    /// Encodes an inode as its position in `seen`, from 1, or 0 for none.
    fn inode_reference(&mut self, inode: Option<u32>) {
        let number = inode.map_or(0, |inode| 1 + self.seen.insert_full(inode).0);
        self.number(number as u64);
    }

    fn name(&mut self, entry: Option<u32>) {
        let disk = self.disk;
        match entry {
            Some(entry) => {
                self.text(disk.entries[entry].path.as_str().as_bytes());
                self.inode_reference(Some(disk.entries[entry].directory));
            }
            None => self.text(b"/"),
        }
    }

    fn change(&mut self, change: &NameChange) {
        self.bytes.push(b'n');
        self.name(change.from);
        self.name(change.to);
        self.inode_reference(Some(change.inode));
        self.bytes.extend([change.creates, change.clean, change.replaces].map(u8::from));
    }

    fn entry(&mut self, entry: u32) {
        let (durable, visible) = (self.disk.entries[entry].durable, self.disk.entries[entry].visible);
        self.bytes.push(b'e');
        self.name(Some(entry));
        self.inode_reference(durable);
        self.inode_reference(visible);
    }

    fn inode(&mut self, inode: u32, changes: &[(u64, NameChange)]) {
        let disk = self.disk;
        let Some(file) = &disk.inodes[inode].file else { return self.bytes.push(b'd') };
        self.bytes.push(b'f');
        self.text(&file.visible);
        self.text(&file.durable.blocks);
        self.number(file.durable.size as u64);
        self.number(file.durable.bad.len() as u64);
        file.durable.bad.iter().for_each(|sector| self.number((*sector).into()));
        self.number(file.changes.len() as u64);
        file.changes.iter().for_each(|change| self.content_change(change));
        for (index, (operation, change)) in changes.iter().enumerate() {
            if change.inode == inode && file.renamed_over.contains(operation) {
                // If the rename survives, so does everything written before it.
                let before = file.changes.iter().filter(|change| change.operation <= *operation).count();
                self.number(index as u64);
                self.number(before as u64);
            }
        }
    }

    fn content_change(&mut self, change: &ContentChange) {
        let size = change.size_part().and_then(Part::size);
        // A size of zero is always a truncation, so it needs no marker.
        let size_kind = if change.truncation() > Some(0) { 2 } else { u8::from(size.is_some()) };
        self.bytes.extend([u8::from(change.clean), size_kind]);
        if self.disk.garbage.is_some() {
            self.number(change.old_length as u64);
        }
        self.number(size.unwrap_or(0) as u64);
        for part in &change.parts {
            let Part::Sector(sector) = *part else { continue };
            self.number(u64::from(sector) + 1);
            self.text(change.sector(sector));
            self.bytes.push(change.damage(sector).map_or(0, |damage| 1 + damage as u8));
        }
        self.number(0);
    }
}

/// The relevant entries that are not fully durable, sorted by path.
fn unsettled(disk: &Disk, scope: &Scope) -> Vec<u32> {
    let is_pending =
        |inode: u32| disk.inodes[inode].file.as_ref().is_some_and(|content| !content.changes.is_empty());
    let unsettled = |id: &u32| {
        let entry = &disk.entries[*id];
        !entry.changes.is_empty() || entry.durable != entry.visible || entry.visible.is_some_and(is_pending)
    };
    let mut names: Vec<u32> = scope.relevant.iter().copied().filter(unsettled).collect();
    names.sort_by_key(|id| (&disk.entries[*id].path, disk.inodes[disk.entries[*id].directory].number));
    names
}
