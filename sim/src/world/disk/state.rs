//! The state of a disk as its next life meets it, named by a digest, when whoever opens it deletes some names unread.
//!
//! Promise: two disks with one digest read alike, and whatever is done to both from here on, a power failure can leave the
//! same of both. What is deleted unread, and how the state came about (numbers of inodes and operations), is not in it: a name
//! that is deleted unread counts only where a change could still move its file to a name that is read, and where it is all that a
//! directory holds: that it is there is seen, what it leads to is not.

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

/// Tells which paths are deleted unread.
pub type Unread<'a> = &'a dyn Fn(&DiskPath) -> bool;

/// The names and changes of one disk that count.
pub(super) struct Scope {
    /// Names that are read.
    pub(super) read: BTreeSet<u32>,
    /// These, and names that count although they are deleted unread.
    pub(super) counting: BTreeSet<u32>,
    /// Directories in which a name that is read is certain to survive: in others it counts whether anything at all does.
    pub(super) furnished: BTreeSet<u32>,
}

impl Scope {
    /// Of a disk as it is now.
    pub(super) fn of(disk: &Disk, unread: Unread<'_>) -> Self {
        let is_read = |path: &DiskPath| path.as_str().is_empty() || !unread(path);
        let (mut read, mut unread, mut furnished) = (BTreeSet::new(), Vec::new(), BTreeSet::new());
        for (id, entry) in disk.entries.iter() {
            if !is_read(&entry.path) {
                unread.push((id, entry.directory));
                continue;
            }
            read.insert(id);
            if entry.base.is_some() && entry.changes.is_empty() && !entry.path.as_str().is_empty() {
                furnished.insert(entry.directory);
            }
        }
        unread.retain(|(_, directory)| !furnished.contains(directory));
        let counting = read.iter().copied().chain(unread.iter().map(|(id, _)| *id)).collect();
        let mut scope = Self { read, counting, furnished };
        scope.add_sources(disk);
        scope
    }

    /// Where a file comes from that a change gives to a name that counts, that counts, too.
    fn add_sources(&mut self, disk: &Disk) {
        loop {
            let before = self.counting.len();
            for change in disk.changes.values() {
                if let (Some(from), Some(to)) = (change.from, change.to)
                    && self.counting.contains(&to)
                {
                    self.counting.insert(from);
                }
            }
            if self.counting.len() == before {
                return;
            }
        }
    }

    /// Whether a change touches a name that counts.
    pub(super) fn touches(&self, change: &NameChange) -> bool {
        change.leads().any(|(entry, _)| self.counting.contains(&entry))
    }

    /// Whether a name that counts leads to the file, or could.
    fn leads_to(&self, disk: &Disk, inode: u32) -> bool {
        let named = |id: &u32| {
            let entry = &disk.entries[*id];
            entry.now == Some(inode) || entry.base == Some(inode)
        };
        let moved = |change: &NameChange| change.inode == inode && self.touches(change);
        self.counting.iter().any(named) || disk.changes.values().any(moved)
    }
}

/// Names one state: a sum of what its names and its pending changes hash to, so that images differing in one name are told
/// apart at the price of that name. It guards against accident, where 128 bits are plenty.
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

/// What a name that leads to a directory adds to a state.
pub(super) fn directory_part(path: &DiskPath) -> u128 {
    digest(b'd', &[path.as_str().as_bytes()])
}

/// What a directory that holds nothing but names that are deleted unread adds to a state.
pub(super) fn bare_part(path: &str) -> u128 {
    digest(b'b', &[path.as_bytes()])
}

/// What a name that leads to a file of this content adds to a state.
pub(super) fn file_part(path: &DiskPath, content: u128) -> u128 {
    digest(b'f', &[path.as_str().as_bytes(), &content.to_le_bytes()])
}

/// A file's content after a power failure.
pub(super) fn platter_content(platter: &Platter) -> u128 {
    let seen = |sector: &u32| (*sector as usize) * SECTOR_BYTES < platter.size;
    content(&platter.content(), platter.bad.iter().copied().filter(seen))
}

/// A file's content as a reader sees it.
fn visible_content(file: &FileContent) -> u128 {
    let unreadable =
        |sector: &u32| (*sector as usize) * SECTOR_BYTES < file.now.len() && !file.is_cached(*sector);
    content(&file.now, file.base.bad.iter().copied().filter(unreadable))
}

fn content(bytes: &[u8], bad: impl Iterator<Item = u32>) -> u128 {
    let bad: Vec<u8> = bad.flat_map(u32::to_le_bytes).collect();
    digest(b'c', &[bytes, &bad])
}

impl Disk {
    /// The state that the next life would meet if this one ended now.
    pub fn state(&self, unread: Unread<'_>) -> State {
        let scope = Scope::of(self, unread);
        let mut state = State::default();
        let (mut furnished, mut bare) = (BTreeSet::new(), BTreeSet::new());
        for (path, id) in &self.names {
            let entry = &self.entries[*id];
            let Some(inode) = entry.now.filter(|_| !path.as_str().is_empty()) else { continue };
            if !scope.read.contains(id) {
                bare.insert(entry.directory);
                continue;
            }
            furnished.insert(entry.directory);
            state = state.with(match &self.inodes[inode].file {
                None => directory_part(path),
                Some(content) => file_part(path, visible_content(content)),
            });
        }
        for directory in bare.difference(&furnished) {
            state = state.with(bare_part(self.path_of(*directory, &|id| self.entries[id].now)));
        }
        let pending = Pending::of(self, &scope);
        if pending.is_empty() { state } else { state.with(digest(b'p', &[&pending])) }
    }

    /// Whether it could make a difference for the next life if this operation took effect now.
    pub(super) fn counts(&self, unread: Unread<'_>, request: &Request) -> bool {
        let Request::Basic(request) = request else { return request.changes_the_disk() };
        let scope = Scope::of(self, unread);
        let counts = |path: &DiskPath| match self.entry_id(path.as_str()) {
            Some(entry) => scope.counting.contains(&entry),
            None => {
                !unread(path) || self.directory_of(path).is_ok_and(|above| !scope.furnished.contains(&above))
            }
        };
        match request {
            DiskRequest::Write { file, .. } | DiskRequest::Flush { file } => {
                self.handles.get(file).is_some_and(|open| scope.leads_to(self, open.inode))
            }
            DiskRequest::Create { path } | DiskRequest::Remove { path } => counts(path),
            DiskRequest::Rename { from, to } => counts(from) || counts(to),
            _ => changes_the_disk(request),
        }
    }

    /// Directories that names lead to from the root, where `leads` tells what a name leads to.
    pub(super) fn reachable(&self, leads: &dyn Fn(u32) -> Option<u32>) -> BTreeSet<u32> {
        let mut reachable = BTreeSet::from([self.root]);
        let mut work = vec![self.root];
        while let Some(above) = work.pop() {
            for (id, entry) in self.entries.iter() {
                let Some(inode) = leads(id).filter(|_| entry.directory == above) else { continue };
                if self.is_directory(inode) && reachable.insert(inode) {
                    work.push(inode);
                }
            }
        }
        reachable
    }

    /// The path of a directory, where `leads` tells what a name leads to.
    pub(super) fn path_of(&self, directory: u32, leads: &dyn Fn(u32) -> Option<u32>) -> &str {
        let found = self.entries.iter().find(|(id, _)| leads(*id) == Some(directory));
        found.map_or("", |(_, entry)| entry.path.as_str())
    }
}

/// Writes down what is pending and counts, with inodes numbered as they are met.
struct Pending<'a> {
    disk: &'a Disk,
    bytes: Vec<u8>,
    met: IndexSet<u32, FxBuildHasher>,
}

impl<'a> Pending<'a> {
    fn of(disk: &'a Disk, scope: &Scope) -> Vec<u8> {
        let mut pending = Self { disk, bytes: Vec::new(), met: IndexSet::default() };
        let changes = disk.changes.iter().filter(|(_, change)| scope.touches(change));
        let changes: Vec<_> = changes.map(|(operation, change)| (*operation, *change)).collect();
        let entries = unsettled(disk, scope);
        changes.iter().for_each(|(_, change)| pending.change(change));
        entries.iter().for_each(|entry| pending.entry(*entry));
        let mut place = 0;
        while let Some(inode) = pending.met.get_index(place).copied() {
            pending.inode(inode, &changes);
            place += 1;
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

    /// An inode by its place among those met, from 1; 0 for none.
    fn refer(&mut self, inode: Option<u32>) {
        let number = inode.map_or(0, |inode| 1 + self.met.insert_full(inode).0);
        self.number(number as u64);
    }

    fn name(&mut self, entry: Option<u32>) {
        let disk = self.disk;
        match entry {
            Some(entry) => {
                self.text(disk.entries[entry].path.as_str().as_bytes());
                self.refer(Some(disk.entries[entry].directory));
            }
            None => self.text(b"/"),
        }
    }

    fn change(&mut self, change: &NameChange) {
        self.bytes.push(b'n');
        self.name(change.from);
        self.name(change.to);
        self.refer(Some(change.inode));
        self.bytes.extend([change.creates, change.clean, change.over].map(u8::from));
    }

    fn entry(&mut self, entry: u32) {
        let (base, now) = (self.disk.entries[entry].base, self.disk.entries[entry].now);
        self.bytes.push(b'e');
        self.name(Some(entry));
        self.refer(base);
        self.refer(now);
    }

    fn inode(&mut self, inode: u32, changes: &[(u64, NameChange)]) {
        let disk = self.disk;
        let Some(file) = &disk.inodes[inode].file else { return self.bytes.push(b'd') };
        self.bytes.push(b'f');
        self.text(&file.now);
        self.text(&file.base.blocks);
        self.number(file.base.size as u64);
        self.number(file.base.bad.len() as u64);
        file.base.bad.iter().for_each(|sector| self.number((*sector).into()));
        self.number(file.changes.len() as u64);
        file.changes.iter().for_each(|change| self.content_change(change));
        for (place, (operation, change)) in changes.iter().enumerate() {
            if change.inode == inode && file.renamed_over.contains(operation) {
                // What was written before the rename is whole where the rename survives.
                let before = file.changes.iter().filter(|change| change.operation <= *operation).count();
                self.number(place as u64);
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

/// Names that count and of which something is not durable, in the order of their paths.
fn unsettled(disk: &Disk, scope: &Scope) -> Vec<u32> {
    let is_pending =
        |inode: u32| disk.inodes[inode].file.as_ref().is_some_and(|content| !content.changes.is_empty());
    let unsettled = |id: &u32| {
        let entry = &disk.entries[*id];
        !entry.changes.is_empty() || entry.base != entry.now || entry.now.is_some_and(is_pending)
    };
    let mut names: Vec<u32> = scope.counting.iter().copied().filter(unsettled).collect();
    names.sort_by_key(|id| (&disk.entries[*id].path, disk.inodes[disk.entries[*id].directory].number));
    names
}
