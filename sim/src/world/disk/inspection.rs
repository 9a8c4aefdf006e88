//! Inspects what a reader sees now and what a power failure could leave. Invariants use this; engines cannot.
//!
//! Inspection changes nothing. The cost of inspecting a path is proportional to its pending changes.

use super::Disk;
use super::choice::RecordContent;
use super::content::FileContent;
use super::names::{NameChange, parent_path};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, EntryKind};
use smallvec::SmallVec;
use std::collections::BTreeMap;

impl Disk {
    /// The distinct records that the path could hold after a power failure now, sorted. A single result is
    /// certain to survive.
    ///
    /// If a file has more than ten pending sizes and sectors, only the states after each whole operation are
    /// examined, and a torn state is assumed to be possible too.
    pub fn possible_contents(&self, path: &str) -> SmallVec<[RecordContent; 4]> {
        let mut found = SmallVec::new();
        self.each_survivor(path, &mut |inode, whole_up_to| match inode {
            None => found.push(RecordContent::Absent),
            Some(inode) => self.add_surviving_records(inode, whole_up_to, &mut found),
        });
        found.sort_unstable();
        found.dedup();
        assert!(!found.is_empty(), "some state survives");
        found
    }

    /// The distinct contents that the path could have after a power failure now, sorted. `None` is a missing
    /// file and `Some(None)` an unreadable one. The limit of [`Disk::possible_contents`] applies.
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

    /// The file's bytes as a reader sees them now, ignoring bad sectors. `None` if there is no such file.
    pub fn visible(&self, path: &DiskPath) -> Option<Bytes> {
        self.visible_file(path.as_str()).map(|content| content.visible.clone())
    }

    /// Makes [`Disk::counted_files`] include files created in `directory` from now on whose names `counts`
    /// accepts.
    pub fn count_files(&mut self, directory: DiskPath, counts: fn(&str) -> bool) {
        self.counts = Some((directory, counts));
    }

    /// The number and total length of the counted files that are visible now.
    pub fn counted_files(&self) -> (u64, u64) {
        let seen =
            self.entries.iter().filter(|(_, entry)| entry.counted).filter_map(|(_, entry)| entry.visible);
        let seen = seen.filter_map(|inode| self.inodes[inode].file.as_ref());
        seen.fold((0, 0), |(files, bytes), content| (files + 1, bytes + content.visible.len() as u64))
    }

    /// The result of reading the file now: `None` if it is missing, `Some(None)` if it is unreadable.
    pub fn readable(&self, path: &DiskPath) -> Option<Option<Bytes>> {
        self.readable_at(path.as_str())
    }

    pub(crate) fn readable_at(&self, path: &str) -> Option<Option<Bytes>> {
        self.visible_file(path).map(|content| content.is_readable().then(|| content.visible.clone()))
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
        self.inodes[self.entries[self.entry_id(path)?].visible?].file.as_ref()
    }

    /// The paths in a directory that a reader sees now, in no order.
    pub(super) fn names_in(&self, directory: &DiskPath) -> impl Iterator<Item = (&DiskPath, u32)> {
        let inode = self.directory_at(directory.as_str()).ok();
        self.names.iter().filter_map(move |(path, id)| {
            let entry = &self.entries[*id];
            let inside = Some(entry.directory) == inode && !path.as_str().is_empty();
            entry.visible.filter(|_| inside).map(|visible| (path, visible))
        })
    }

    /// Calls `each` with every inode that the path could refer to after a power failure, and the operation up
    /// to which that file's writes would then be intact. An inode may be reported more than once.
    fn each_survivor(&self, path: &str, each: &mut dyn FnMut(Option<u32>, u64)) {
        if self.directory_changes == 0 || !self.may_lose_directory(path) {
            return self.each_survivor_of(self.entry_id(path), each);
        }
        let mut directories: SmallVec<[Option<u32>; 4]> = SmallVec::new();
        self.each_survivor(parent_path(path), &mut |inode, _| {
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

    /// Like [`Disk::each_survivor`], for one entry of a directory that survives.
    fn each_survivor_of(&self, entry: Option<u32>, each: &mut dyn FnMut(Option<u32>, u64)) {
        let Some(id) = entry else { return each(None, 0) };
        let entry = &self.entries[id];
        each(entry.durable, 0);
        for operation in &entry.changes {
            let NameChange { inode, to, .. } = self.changes[operation];
            if to != Some(id) {
                each(None, 0);
                continue;
            }
            let renamed_over = self.inodes[inode].file.iter().flat_map(|content| &content.renamed_over);
            let whole_up_to = renamed_over.copied().filter(|rename| rename <= operation).max();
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

    /// Adds the records that an inode could hold after a power failure to `found`.
    fn add_surviving_records(&self, inode: u32, whole_up_to: u64, found: &mut SmallVec<[RecordContent; 4]>) {
        let Some(content) = &self.inodes[inode].file else { return found.push(RecordContent::Torn) };
        if content.changes.is_empty() {
            return found.push(content.durable_record);
        }
        if !content.images(whole_up_to, &mut |platter| found.push(platter.found(self.tag))) {
            found.push(RecordContent::Torn);
        }
    }
}
