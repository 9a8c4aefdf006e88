//! What a reader sees, and what would be left: for the invariants alone, which no engine can ask.
//!
//! Promise: looking changes nothing, and costs in proportion to what is pending of the one path looked at.

use super::Disk;
use super::choice::Found;
use super::content::FileContent;
use super::names::{NameChange, above};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, EntryKind};
use smallvec::SmallVec;
use std::collections::BTreeMap;

impl Disk {
    /// What the path holds, as a record, over all states that a power failure now could leave: each once, in order. What is
    /// alone is certain.
    ///
    /// Of a file with more than ten undecided sizes and sectors only the images of a flush after each operation are
    /// looked at, and a torn one is assumed besides.
    pub fn certain(&self, path: &str) -> SmallVec<[Found; 4]> {
        let mut found = SmallVec::new();
        self.each_survivor(path, &mut |inode, whole_up_to| match inode {
            None => found.push(Found::Absent),
            Some(inode) => self.find_in(inode, whole_up_to, &mut found),
        });
        found.sort_unstable();
        found.dedup();
        assert!(!found.is_empty(), "some state survives");
        found
    }

    /// Every distinct content that the path could have after a power failure now, in order: `None` where no file has
    /// that name, `Some(None)` where it cannot be read. Enumerated as [`Disk::certain`] does.
    pub fn surviving(&self, path: &DiskPath) -> Vec<Option<Option<Bytes>>> {
        self.surviving_at(path.as_str())
    }

    pub(crate) fn surviving_at(&self, path: &str) -> Vec<Option<Option<Bytes>>> {
        let mut contents = Vec::new();
        self.each_survivor(path, &mut |inode, whole_up_to| match inode {
            None => contents.push(None),
            Some(inode) if self.is_directory(inode) => {}
            Some(inode) => {
                self.content(inode).images(whole_up_to, &mut |platter| {
                    contents.push(Some(platter.is_readable().then(|| platter.content())))
                });
            }
        });
        contents.sort_unstable();
        contents.dedup();
        contents
    }

    /// The file's bytes as a reader sees them now, bad sectors aside; `None` where no file has that name.
    pub fn visible(&self, path: &DiskPath) -> Option<Bytes> {
        self.visible_file(path.as_str()).map(|content| content.now.clone())
    }

    /// From now on, names that `counts` says yes to are counted where they come up in the directory.
    pub fn count_files(&mut self, directory: DiskPath, counts: fn(&str) -> bool) {
        self.counts = Some((directory, counts));
    }

    /// How many of the counted files a reader sees now, and their bytes together.
    pub fn counted_files(&self) -> (u64, u64) {
        let seen = self.entries.iter().filter(|(_, entry)| entry.counted).filter_map(|(_, entry)| entry.now);
        let seen = seen.filter_map(|inode| self.inodes[inode].file.as_ref());
        seen.fold((0, 0), |(files, bytes), content| (files + 1, bytes + content.now.len() as u64))
    }

    /// What a reader gets of the file now: `None` where no file has that name, `Some(None)` where it cannot be read.
    pub fn readable(&self, path: &DiskPath) -> Option<Option<Bytes>> {
        self.readable_at(path.as_str())
    }

    pub(crate) fn readable_at(&self, path: &str) -> Option<Option<Bytes>> {
        self.visible_file(path).map(|content| content.is_readable().then(|| content.now.clone()))
    }

    /// The paths in a directory that a reader sees now, with their kinds, in no order.
    pub fn visible_names(&self, directory: &DiskPath) -> impl Iterator<Item = (&DiskPath, EntryKind)> {
        self.names_in(directory).map(|(path, inode)| {
            (path, if self.is_directory(inode) { EntryKind::Directory } else { EntryKind::File })
        })
    }

    /// Everything below a directory as a reader sees it, ignoring bad sectors. Directories map to `None`.
    pub fn snapshot(&self, directory: &DiskPath) -> BTreeMap<DiskPath, Option<Bytes>> {
        let mut snapshot = BTreeMap::new();
        for (path, kind) in self.visible_names(directory) {
            snapshot.insert(path.clone(), self.visible(path));
            if kind == EntryKind::Directory {
                snapshot.extend(self.snapshot(path));
            }
        }
        snapshot
    }

    fn visible_file(&self, path: &str) -> Option<&FileContent> {
        self.inodes[self.entries[self.entry_id(path)?].now?].file.as_ref()
    }

    /// The paths in a directory that a reader sees now, in no order.
    pub(super) fn names_in(&self, directory: &DiskPath) -> impl Iterator<Item = (&DiskPath, u32)> {
        let inode = self.directory_at(directory.as_str()).ok();
        self.names.iter().filter_map(move |(path, id)| {
            let entry = &self.entries[*id];
            let inside = Some(entry.directory) == inode && !path.as_str().is_empty();
            entry.now.filter(|_| inside).map(|now| (path, now))
        })
    }

    /// Gives `each` every inode that the path could lead to, and up to which operation the file is whole if it does;
    /// some more than once.
    fn each_survivor(&self, path: &str, each: &mut dyn FnMut(Option<u32>, u64)) {
        if self.directory_changes == 0 || !self.may_lose_directory(path) {
            return self.each_survivor_of(self.entry_id(path), each);
        }
        let mut directories: SmallVec<[Option<u32>; 4]> = SmallVec::new();
        self.each_survivor(above(path), &mut |inode, _| {
            let directory = inode.filter(|inode| self.is_directory(*inode));
            if !directories.contains(&directory) {
                directories.push(directory);
            }
        });
        for directory in directories {
            match directory {
                Some(directory) => self.each_survivor_of(self.entry_in(directory, path), each),
                None => each(None, 0),
            }
        }
    }

    /// The same of one name in a directory that survives.
    fn each_survivor_of(&self, entry: Option<u32>, each: &mut dyn FnMut(Option<u32>, u64)) {
        let Some(id) = entry else { return each(None, 0) };
        let entry = &self.entries[id];
        each(entry.base, 0);
        for operation in &entry.changes {
            let NameChange { inode, to, .. } = self.changes[operation];
            if to != Some(id) {
                each(None, 0);
                continue;
            }
            let renamed_over = self.inodes[inode].file.iter().flat_map(|content| &content.renamed_over);
            let whole_up_to = renamed_over.copied().filter(|over| over <= operation).max();
            each(Some(inode), whole_up_to.unwrap_or(0));
        }
    }

    /// Whether a directory above the path could be lost.
    fn may_lose_directory(&self, mut path: &str) -> bool {
        while let Some(at) = path.rfind('/') {
            path = &path[..at];
            if self.entry_id(path).is_none_or(|entry| !self.entries[entry].changes.is_empty()) {
                return true;
            }
        }
        false
    }

    fn find_in(&self, inode: u32, whole_up_to: u64, found: &mut SmallVec<[Found; 4]>) {
        let Some(content) = &self.inodes[inode].file else { return found.push(Found::Torn) };
        if content.changes.is_empty() {
            return found.push(content.base_found);
        }
        if !content.images(whole_up_to, &mut |platter| found.push(platter.found(self.tag))) {
            found.push(Found::Torn);
        }
    }
}
