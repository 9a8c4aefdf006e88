//! A digest of the disk state that the next boot finds. Crash sweeps use it to skip equivalent crashes.
//!
//! Two disks with equal digests read the same, and after any identical operations a power failure can leave
//! the same states on both. The digest omits history, such as inode and operation numbers.
//!
//! The digest omits unread names, with three exceptions:
//!
//! - The store's note counts with its visible content, if a process crash has kept that. The versions that a
//!   power failure could leave only select durable files to write again, so one of them stands for all.
//! - A pending rename could move the file to a name that is read.
//! - A directory holds only unread names. A boot can tell it from an empty one, so the digest records that
//!   difference, but not what the files contain.

use super::boot_scope::Scope;
use super::content::FileContent;
use super::pending_encoder::PendingEncoder;
use super::stored_file::{SECTOR_BYTES, StoredFile};
use super::{Disk, EntryId, InodeId};
use crate::sorted::SortedSet;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::store::name::is_note;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fmt;

/// Returns whether a boot deletes a path without reading it.
pub type IsDeletedUnread<'a> = &'a dyn Fn(&DiskPath) -> bool;

/// The digest of a disk state. It is a sum of *terms*: one hash for each name, and one for all pending
/// changes. Code that enumerates the states after a power failure can therefore hash what they share only
/// once, and add the terms in any order. 128 bits are enough, because collisions can only be accidental.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State(pub u128);

impl State {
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

/// The digest of a file's content on the medium, which is what a reader finds after a power failure.
pub(super) fn stored_content_digest(stored: &StoredFile) -> u128 {
    let is_within_file = |sector: &u32| (*sector as usize) * SECTOR_BYTES < stored.size;
    content_digest(&stored.content().comparable(), stored.bad_sectors.iter().copied().filter(is_within_file))
}

/// The digest of a file's content as a reader sees it. A bad sector is readable while it is in the page
/// cache.
fn visible_content_digest(file: &FileContent) -> u128 {
    let unreadable =
        |sector: &u32| (*sector as usize) * SECTOR_BYTES < file.visible.len() && !file.is_cached(*sector);
    content_digest(&file.visible.comparable(), file.durable.bad_sectors.iter().copied().filter(unreadable))
}

fn content_digest(bytes: &[u8], bad_sectors: impl Iterator<Item = u32>) -> u128 {
    let bad_sectors: Vec<u8> = bad_sectors.flat_map(u32::to_le_bytes).collect();
    digest(b'c', &[bytes, &bad_sectors])
}

impl Disk {
    /// The digest of the state that the next boot would find if the process crashed now.
    pub fn state(&self, is_unread: IsDeletedUnread<'_>) -> State {
        let scope = Scope::new(self, is_unread);
        let mut state = self.visible_state_in(&scope);
        for (path, id) in self.name_index.iter().filter(|(path, _)| is_note(path.name())) {
            let content = self.entries[*id].visible.and_then(|inode| self.inodes[inode].file.as_ref());
            if let Some(content) = content.filter(|content| !content.changes.is_empty()) {
                // Blank lines at the end depend on earlier lists, and mean nothing.
                let lines = content.visible.comparable();
                state = state.plus_term(file_term(path, digest(b'n', &[lines.trim_ascii_end()])));
            }
        }
        // Disks that read the same can still differ in what a later power failure loses, so the pending
        // changes are part of the state.
        let pending = PendingEncoder::encode(self, &scope);
        if pending.is_empty() { state } else { state.plus_term(digest(b'p', &[&pending])) }
    }

    /// The digest of what a boot can read, whether or not it is durable.
    pub fn visible_state(&self, is_unread: IsDeletedUnread<'_>) -> State {
        self.visible_state_in(&Scope::new(self, is_unread))
    }

    fn visible_state_in(&self, scope: &Scope) -> State {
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
                // An inode without file content is a directory.
                None => directory_term(path),
                Some(content) => file_term(path, visible_content_digest(content)),
            });
        }
        for directory in dirs_with_visible_unread_names.difference(&dirs_with_visible_read_names) {
            let path = self.path_of_directory(*directory, &|id| self.entries[id].visible);
            state = state.plus_term(unread_only_term(path));
        }
        state
    }

    /// The directories that are reachable from the root. `lookup` returns the inode of an entry, and so
    /// selects the tree to walk: for example the durable one, or one that a power failure could leave.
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

    /// The path of a directory, in the tree that `lookup` selects by returning the inode of each entry.
    pub(super) fn path_of_directory(
        &self,
        directory: InodeId,
        lookup: &dyn Fn(EntryId) -> Option<InodeId>,
    ) -> &str {
        let named_entry = self.entries.iter().find(|(id, _)| lookup(*id) == Some(directory));
        named_entry.map_or("", |(_, entry)| entry.path.as_str())
    }
}
