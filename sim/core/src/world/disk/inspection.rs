//! Inspects what a reader sees now and what a power failure could leave. Invariants use this; engines cannot.
//!
//! A *survivor* of a path is an inode that the path could refer to after a power failure.
//!
//! Inspection changes nothing. The cost of inspecting a path is proportional to its pending changes.

use super::choice::RecordContent;
use super::content::{FileContent, NO_FORCED_WRITES};
use super::names::{NameChange, parent_path};
use super::{CountFilter, Disk, EntryId, FileBytes, InodeId};
use crate::sorted::SharedSort;
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, EntryKind};
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// Receives one outcome of a power failure for a path. The first argument is the path's inode, or `None` if
/// the path is missing.
///
/// The second argument, `forced_up_to`, is an operation number. The file's writes up to that operation are
/// certain to survive in this outcome. This is because, on the `ordered` profile, a rename over another file
/// survives only together with the data that was written before it.
type VisitSurvivor<'a> = &'a mut dyn FnMut(Option<InodeId>, u64);

impl Disk {
    /// The distinct records that the path could hold after a power failure now, sorted. A single result is
    /// certain to survive.
    ///
    /// Each pending size or sector of a file doubles the number of states. If it has more than ten, only the
    /// states after each whole operation are examined, and a torn state is assumed to be possible too.
    pub fn possible_contents(&self, path: &str) -> SmallVec<RecordContent, 4> {
        let mut records = SmallVec::new();
        self.for_each_survivor(path, &mut |inode, forced_up_to| match inode {
            None => records.push(RecordContent::Absent),
            Some(inode) => self.add_surviving_records(inode, forced_up_to, &mut records),
        });
        records.order();
        records.dedup();
        assert!(!records.is_empty(), "some state survives");
        records
    }

    /// The distinct contents that the path could have after a power failure now, sorted. `None` is a missing
    /// file and `Some(None)` an unreadable one. If the file has more than ten pending sizes and sectors, the
    /// result has only the states after each whole operation.
    pub fn surviving(&self, path: &DiskPath) -> Vec<Option<Option<Bytes>>> {
        self.surviving_at(path.as_str())
    }

    /// Like [`Disk::surviving`], for a path given as a string.
    pub(crate) fn surviving_at(&self, path: &str) -> Vec<Option<Option<Bytes>>> {
        let to_bytes = |file: Option<FileBytes>| file.as_ref().map(FileBytes::to_bytes);
        let mut contents =
            Vec::from_iter(self.surviving_files_at(path).into_iter().map(|file| file.map(to_bytes)));
        contents.order();
        contents
    }

    /// Like [`Disk::surviving_at`], in no order, and without filling holes or padding.
    pub(crate) fn surviving_files_at(&self, path: &str) -> Vec<Option<Option<FileBytes>>> {
        let mut contents = Vec::new();
        let mut add = |content| {
            if !contents.contains(&content) {
                contents.push(content);
            }
        };
        self.for_each_survivor(path, &mut |inode, forced_up_to| match inode {
            None => add(None),
            Some(inode) if self.is_directory(inode) => {}
            Some(inode) => {
                self.content(inode).for_each_crash_image(forced_up_to, &mut |stored| {
                    add(Some(stored.is_readable().then(|| stored.content())));
                });
            }
        });
        contents
    }

    /// The file's bytes as a reader sees them now, ignoring bad sectors. `None` if there is no such file.
    pub fn visible(&self, path: &DiskPath) -> Option<Bytes> {
        self.visible_file(path.as_str()).map(|content| content.visible.to_bytes())
    }

    /// Like [`Disk::visible`], without filling the holes of a sparse file.
    pub fn visible_bytes(&self, path: &DiskPath) -> Option<&FileBytes> {
        self.visible_file(path.as_str()).map(|content| &content.visible)
    }

    /// Makes [`Disk::counted_files`] include files created in `directory` from now on whose names
    /// pass `accepts_name`. Streams uses this to measure the size of a node's store.
    pub(crate) fn count_files(&mut self, directory: DiskPath, accepts_name: fn(&str) -> bool) {
        self.count_filter = Some(CountFilter { directory, accepts_name });
    }

    /// The number and total length of the counted files that are visible now.
    pub fn counted_files(&self) -> (u64, u64) {
        let mut file_count = 0;
        let mut total_bytes = 0;
        for (_, entry) in self.entries.iter() {
            if entry.is_counted
                && let Some(inode) = entry.visible
                && let Some(content) = &self.inodes[inode].file
            {
                file_count += 1;
                total_bytes += content.visible.len() as u64;
            }
        }
        (file_count, total_bytes)
    }

    /// The result of reading the file now: `None` if it is missing, `Some(None)` if it is unreadable.
    pub fn readable(&self, path: &DiskPath) -> Option<Option<Bytes>> {
        self.readable_at(path.as_str())
    }

    /// Like [`Disk::readable`], for a path given as a string.
    pub(crate) fn readable_at(&self, path: &str) -> Option<Option<Bytes>> {
        self.readable_file_at(path).map(|file| file.map(FileBytes::to_bytes))
    }

    /// Like [`Disk::readable_at`], without filling holes or padding.
    pub(crate) fn readable_file_at(&self, path: &str) -> Option<Option<&FileBytes>> {
        self.visible_file(path).map(|content| content.is_readable().then_some(&content.visible))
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
        let entry = self.entry_id(path)?;
        let inode = self.entries[entry].visible?;
        self.inodes[inode].file.as_ref()
    }

    /// The paths in a directory that a reader sees now, in no order.
    pub(super) fn names_in(&self, directory: &DiskPath) -> impl Iterator<Item = (&DiskPath, InodeId)> {
        let inode = self.directory_at(directory.as_str()).ok();
        self.name_index.iter().filter_map(move |(path, id)| {
            let entry = &self.entries[*id];
            // The root's entry names the root as its directory, but is not listed in it.
            let is_inside = Some(entry.directory) == inode && !path.as_str().is_empty();
            if is_inside { entry.visible.map(|visible| (path, visible)) } else { None }
        })
    }

    /// Calls `visit` with every inode that the path could refer to after a power failure. An inode may be
    /// reported more than once.
    fn for_each_survivor(&self, path: &str, visit: VisitSurvivor<'_>) {
        // If every directory above the path is durable, only the path's own entry matters.
        if self.pending_directory_changes == 0 || !self.may_lose_directory(path) {
            return self.for_each_survivor_of_entry(self.entry_id(path), visit);
        }
        // Find the directories that the parent path could refer to, then look for the name in each.
        let mut directories: SmallVec<Option<InodeId>, 4> = SmallVec::new();
        self.for_each_survivor(parent_path(path), &mut |inode, _| {
            let directory = inode.filter(|inode| self.is_directory(*inode));
            if !directories.contains(&directory) {
                directories.push(directory);
            }
        });
        for directory in directories {
            match directory {
                Some(directory) => self.for_each_survivor_of_entry(self.entry_in(directory, path), visit),
                None => visit(None, NO_FORCED_WRITES),
            }
        }
    }

    /// Like [`Disk::for_each_survivor`], for one entry of a directory that survives.
    fn for_each_survivor_of_entry(&self, entry: Option<EntryId>, visit: VisitSurvivor<'_>) {
        let Some(id) = entry else { return visit(None, NO_FORCED_WRITES) };
        let entry = &self.entries[id];
        // Either all pending changes of the entry are lost, or one of them is the last to survive.
        visit(entry.durable, NO_FORCED_WRITES);
        for operation in &entry.changes {
            let NameChange { inode, to: new_entry, .. } = self.name_changes[operation];
            if new_entry != Some(id) {
                // The change removes the file or renames it away.
                visit(None, NO_FORCED_WRITES);
                continue;
            }
            // If this file was renamed over another, by this change or an earlier one, the writes before the
            // last such rename survive too.
            let replacing_renames =
                self.inodes[inode].file.iter().flat_map(|content| &content.replacing_renames);
            let forced_up_to = replacing_renames.copied().filter(|rename| rename <= operation).max();
            visit(Some(inode), forced_up_to.unwrap_or(NO_FORCED_WRITES));
        }
    }

    /// Whether a directory above the path could be lost.
    fn may_lose_directory(&self, mut path: &str) -> bool {
        while let Some(slash) = path.rfind('/') {
            path = &path[..slash];
            if self.entry_id(path).is_none_or(|entry| !self.entries[entry].changes.is_empty()) {
                return true;
            }
        }
        false
    }

    /// Adds the records that an inode could hold after a power failure to `records`.
    fn add_surviving_records(
        &self,
        inode: InodeId,
        forced_up_to: u64,
        records: &mut SmallVec<RecordContent, 4>,
    ) {
        // A directory in place of the file is not a complete record.
        let Some(content) = &self.inodes[inode].file else { return records.push(RecordContent::Torn) };
        if content.changes.is_empty() {
            return records.push(content.durable_record);
        }
        // The result is false if the file has too many pending changes to list every state.
        let is_complete = content
            .for_each_crash_image(forced_up_to, &mut |stored| records.push(stored.parse_record(self.tag)));
        if !is_complete {
            records.push(RecordContent::Torn);
        }
    }
}
