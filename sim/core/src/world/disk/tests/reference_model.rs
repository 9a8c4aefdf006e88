//! A slow, simple reference model, with which the property tests compare the simulated disk.
//!
//! It keeps a list of unflushed changes, and a power failure applies a subset of them in order to the durable
//! state. The model tries every subset that the profile allows.
//!
//! On `strict`, a flush covers only its own file or directory. On `ordered`, the flush of a directory
//! or of a file with unflushed changes also commits a journal of all name changes.

use super::*;
use std::collections::{BTreeMap, BTreeSet};

/// The content of each visible path, formatted by [`format_runs`]. Directories map to `None`.
pub(super) type Image = BTreeMap<String, Option<String>>;

/// Formats bytes in run-length encoding. For example, `2x512 0x88` is 512 twos followed by 88 zeros.
pub(super) fn format_runs(bytes: &[u8]) -> String {
    let runs: Vec<String> =
        bytes.chunk_by(|a, b| a == b).map(|run| format!("{}x{}", run[0], run.len())).collect();
    runs.join(" ")
}

/// The inode of the directory `d`, which always exists and contains every path.
const TOP_DIRECTORY: u64 = 0;

/// A name in a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct EntryKey {
    /// The inode of the directory.
    directory: u64,
    name: String,
}

/// All names and contents, either on the medium or as a reader sees them.
#[derive(Clone, Debug, Default)]
struct FileTree {
    /// The inode of each name.
    names: BTreeMap<EntryKey, u64>,
    /// The sectors of each file, by inode. Sectors and lengths survive separately, so `content` truncates or
    /// pads these bytes to the length in `sizes`.
    blocks: BTreeMap<u64, Vec<u8>>,
    /// The length of each file, by inode.
    sizes: BTreeMap<u64, usize>,
}

/// A change that survives or is lost as a unit. A rename `replaces` if its destination already existed.
#[derive(Clone, Debug)]
enum Change {
    Create { entry: EntryKey, inode: u64 },
    Remove { entry: EntryKey, inode: u64 },
    Rename { from: EntryKey, to: EntryKey, inode: u64, replaces: bool },
    Size { inode: u64, size: usize },
    Sector { inode: u64, sector: usize, bytes: Vec<u8> },
}

/// A change that is not durable yet, with the number of the operation that made it.
#[derive(Clone, Debug)]
struct PendingChange {
    operation: u64,
    change: Change,
}

impl PendingChange {
    fn inode(&self) -> u64 {
        let (Change::Create { inode, .. }
        | Change::Remove { inode, .. }
        | Change::Rename { inode, .. }
        | Change::Size { inode, .. }
        | Change::Sector { inode, .. }) = self.change;
        inode
    }

    /// The directory whose names it changes, or `None` if it changes a file's content.
    fn directory(&self) -> Option<u64> {
        match &self.change {
            Change::Create { entry, .. }
            | Change::Remove { entry, .. }
            | Change::Rename { to: entry, .. } => Some(entry.directory),
            Change::Size { .. } | Change::Sector { .. } => None,
        }
    }

    /// The file whose length or data it changes, or `None` for a name change.
    fn file(&self) -> Option<u64> {
        match self.change {
            Change::Size { inode, .. } | Change::Sector { inode, .. } => Some(inode),
            _ => None,
        }
    }
}

pub(super) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

impl FileTree {
    /// Applies a change. A name change has no effect if an earlier one that it relies on was lost.
    fn apply(&mut self, change: &Change) {
        match change {
            Change::Create { entry, inode } => {
                self.names.entry(entry.clone()).or_insert(*inode);
            }
            Change::Remove { entry, inode } => {
                if self.names.get(entry) == Some(inode) {
                    self.names.remove(entry);
                }
            }
            Change::Rename { from, to, inode, .. } => {
                if self.names.get(from) == Some(inode) {
                    self.names.remove(from);
                    self.names.insert(to.clone(), *inode);
                }
            }
            Change::Size { inode, size } => {
                self.sizes.insert(*inode, *size);
                if *size == 0 {
                    // Only a truncation sets this size, and it frees the data.
                    self.blocks.insert(*inode, Vec::new());
                }
            }
            Change::Sector { inode, sector, bytes } => {
                let blocks = self.blocks.entry(*inode).or_default();
                let start = sector * SECTOR_BYTES;
                blocks.resize(blocks.len().max(start + SECTOR_BYTES), 0);
                blocks[start..start + SECTOR_BYTES].fill(0);
                blocks[start..start + bytes.len()].copy_from_slice(bytes);
            }
        }
    }

    fn content(&self, inode: u64) -> Vec<u8> {
        let mut bytes = self.blocks.get(&inode).cloned().unwrap_or_default();
        bytes.resize(self.sizes.get(&inode).copied().unwrap_or(0), 0);
        bytes
    }

    fn find(&self, path: &str) -> Option<u64> {
        if path == "d" {
            return Some(TOP_DIRECTORY);
        }
        let (directory, name) = path.rsplit_once('/').expect("every path is below `d`");
        self.names.get(&EntryKey { directory: self.find(directory)?, name: name.to_owned() }).copied()
    }

    fn image(&self, directories: &BTreeSet<u64>) -> Image {
        let mut image = Image::new();
        self.add_below(TOP_DIRECTORY, "d", directories, &mut image);
        image
    }

    /// Adds everything below the directory at `path` to `image`.
    fn add_below(&self, directory: u64, path: &str, directories: &BTreeSet<u64>, image: &mut Image) {
        for (EntryKey { name, .. }, inode) in self.names.iter().filter(|(key, _)| key.directory == directory)
        {
            let path = format!("{path}/{name}");
            if directories.contains(inode) {
                self.add_below(*inode, &path, directories, image);
                image.insert(path, None);
            } else {
                image.insert(path, Some(format_runs(&self.content(*inode))));
            }
        }
    }
}

/// The reference model. It supports only successful requests, and only renames within a directory.
#[derive(Clone, Debug)]
pub(super) struct Reference {
    profile: DiskProfile,
    /// Operations are numbered from 1.
    last_operation_number: u64,
    durable: FileTree,
    visible: FileTree,
    /// The inodes that are directories.
    directories: BTreeSet<u64>,
    unflushed: Vec<PendingChange>,
}

impl Reference {
    pub(super) fn new(profile: DiskProfile) -> Self {
        Self {
            profile,
            last_operation_number: 0,
            durable: FileTree::default(),
            visible: FileTree::default(),
            directories: BTreeSet::new(),
            unflushed: Vec::new(),
        }
    }

    pub(super) fn exists(&self, path: &str) -> bool {
        self.visible.find(path).is_some()
    }

    pub(super) fn is_empty(&self, directory: &str) -> bool {
        let inode = self.inode(directory);
        self.visible.names.keys().all(|key| key.directory != inode)
    }

    fn inode(&self, path: &str) -> u64 {
        self.visible.find(path).expect("the file exists")
    }

    fn entry_key(&self, path: &str) -> EntryKey {
        let (directory, name) = path.rsplit_once('/').expect("every path is below `d`");
        EntryKey { directory: self.inode(directory), name: name.to_owned() }
    }

    /// Uses up the number of a failed operation, because the simulated disk numbers those too.
    pub(super) fn skip_operation(&mut self) {
        self.last_operation_number += 1;
    }

    /// Makes a change visible, but not durable.
    fn add_pending(&mut self, change: Change) {
        self.visible.apply(&change);
        self.unflushed.push(PendingChange { operation: self.last_operation_number, change });
    }

    /// Creates or truncates a file, and returns its inode.
    pub(super) fn create(&mut self, path: &str) -> u64 {
        self.last_operation_number += 1;
        if let Some(inode) = self.visible.find(path) {
            if !self.visible.content(inode).is_empty() {
                self.add_pending(Change::Size { inode, size: 0 });
            }
            return inode;
        }
        // Operation numbers are unique, so they also serve as inode numbers.
        let inode = self.last_operation_number;
        self.add_pending(Change::Create { entry: self.entry_key(path), inode });
        inode
    }

    pub(super) fn create_directory(&mut self, path: &str) {
        let inode = self.create(path);
        self.directories.insert(inode);
    }

    pub(super) fn write(&mut self, inode: u64, offset: usize, bytes: &[u8]) {
        self.last_operation_number += 1;
        let mut content = self.visible.content(inode);
        let old_length = content.len();
        let end = offset + bytes.len();
        content.resize(old_length.max(end), 0);
        content[offset..end].copy_from_slice(bytes);
        if content.len() > old_length {
            self.add_pending(Change::Size { inode, size: content.len() });
        }
        for sector in offset / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES) {
            let bytes =
                content[sector * SECTOR_BYTES..content.len().min((sector + 1) * SECTOR_BYTES)].to_vec();
            self.add_pending(Change::Sector { inode, sector, bytes });
        }
    }

    pub(super) fn remove(&mut self, path: &str) {
        self.last_operation_number += 1;
        let inode = self.inode(path);
        self.add_pending(Change::Remove { entry: self.entry_key(path), inode });
    }

    pub(super) fn rename(&mut self, from: &str, to: &str) {
        self.last_operation_number += 1;
        let inode = self.inode(from);
        let replaces = self.exists(to);
        self.add_pending(Change::Rename {
            from: self.entry_key(from),
            to: self.entry_key(to),
            inode,
            replaces,
        });
    }

    pub(super) fn flush(&mut self, inode: u64) {
        self.last_operation_number += 1;
        let has_changed = self.unflushed.iter().any(|pending| pending.inode() == inode);
        self.make_durable(|pending| pending.file() == Some(inode));
        if self.profile == DiskProfile::Ordered && has_changed {
            self.commit_journal();
        }
    }

    pub(super) fn flush_directory(&mut self, directory: &str) {
        self.last_operation_number += 1;
        let directory = self.inode(directory);
        match self.profile {
            DiskProfile::Strict => self.make_durable(|pending| pending.directory() == Some(directory)),
            DiskProfile::Ordered => self.commit_journal(),
        }
    }

    /// Commits the journal: all name changes, and the data written before each rename over a file.
    fn commit_journal(&mut self) {
        let replacing_renames = self.unflushed.iter().filter_map(|pending| match pending.change {
            Change::Rename { inode, replaces: true, .. } => Some((inode, pending.operation)),
            _ => None,
        });
        for (inode, operation) in replacing_renames.collect::<Vec<_>>() {
            self.make_durable(|pending| pending.file() == Some(inode) && pending.operation < operation);
        }
        self.make_durable(|pending| pending.directory().is_some());
    }

    fn make_durable(&mut self, mut is_covered: impl FnMut(&PendingChange) -> bool) {
        let (covered, remaining): (Vec<PendingChange>, Vec<PendingChange>) =
            std::mem::take(&mut self.unflushed).into_iter().partition(|pending| is_covered(pending));
        self.unflushed = remaining;
        covered.iter().for_each(|pending| self.durable.apply(&pending.change));
    }

    pub(super) fn visible(&self) -> Image {
        self.visible.image(&self.directories)
    }

    /// Every image that a power failure now could leave.
    pub(super) fn images(&self) -> BTreeSet<Image> {
        // Bit `i` of a mask specifies whether `unflushed[i]` survives.
        let masks = 0_u32..1 << self.unflushed.len();
        masks.filter(|mask| self.profile_allows(*mask)).map(|mask| self.image_after(mask)).collect()
    }

    /// The image in which only the unflushed changes that `mask` selects survive.
    fn image_after(&self, mask: u32) -> Image {
        let mut state = self.durable.clone();
        for (index, pending) in self.unflushed.iter().enumerate() {
            if mask_contains(mask, index) {
                state.apply(&pending.change);
            }
        }
        state.image(&self.directories)
    }

    /// Whether exactly the changes in `mask` can survive. On `strict`, any subset can. On `ordered`, the name
    /// changes that survive are a prefix, and a size or a rename over a file needs the file's earlier writes.
    fn profile_allows(&self, mask: u32) -> bool {
        if self.profile == DiskProfile::Strict {
            return true;
        }
        let mut has_lost_name = false;
        for (index, pending) in self.unflushed.iter().enumerate() {
            let is_name_change = pending.directory().is_some();
            if !mask_contains(mask, index) {
                has_lost_name |= is_name_change;
                continue;
            }
            if is_name_change && has_lost_name {
                return false;
            }
            if let Change::Size { inode, .. } | Change::Rename { inode, replaces: true, .. } = pending.change
                && !self.writes_survive(mask, inode, pending.operation)
            {
                return false;
            }
        }
        true
    }

    /// Whether `mask` includes every change to a file's content up to and including `last_operation`. A write
    /// that extends a file sets its size and its sectors in one operation, so that size needs those sectors.
    fn writes_survive(&self, mask: u32, inode: u64, last_operation: u64) -> bool {
        self.unflushed.iter().enumerate().all(|(index, pending)| {
            let is_required = pending.file() == Some(inode) && pending.operation <= last_operation;
            !is_required || mask_contains(mask, index)
        })
    }
}

pub(super) const fn mask_contains(mask: u32, index: usize) -> bool {
    (mask >> index) & 1 == 1
}
