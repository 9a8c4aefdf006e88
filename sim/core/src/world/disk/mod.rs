//! One node's disk: the visible, durable and pending state of each name and each sector.
//!
//! The disk is a deterministic state machine. Its caller supplies time, randomness and faults.
//!
//! Inodes and names become durable separately. A file flush covers the content and size but not the name, and
//! a directory flush covers the name changes so far. A rename over a file leaves either the old or the new
//! file, never neither. Unflushed changes remain pending after a process crash, and a power failure keeps or
//! loses each of their parts.
//!
//! Terms used throughout this module:
//! - *Visible* state is what a reader sees through the page cache. *Durable* state is stored on the *medium*.
//! - A *pending* change is visible but not yet durable. To *settle* a change is to make it durable.
//! - A *name change* is a creation, a removal or a rename.
//! - Operations are numbered from 1 across all boots, and a change is identified by its operation's number.
//!
//! Simplifications:
//! - Removing a directory also discards the pending changes to its entries.
//! - A rename between two directories is one change, and flushing either makes it durable.
//! - A file has one size, so a flush that writes any part of it also writes its size.

mod boot_scope;
mod change;
mod choice;
mod content;
mod crash;
mod crash_images;
mod directory_renames;
mod fault_effects;
mod file_bytes;
mod file_io;
mod handles;
mod hard_links;
mod history;
mod ignore_case;
mod inspection;
mod interrupted;
mod loss_effects;
mod lost_operations;
mod media_damage;
mod name_settling;
mod names;
mod operations;
mod operator;
mod path_operations;
mod pending_encoder;
mod removed_directories;
mod request;
mod sampled_images;
mod space;
mod state_digest;
mod stored_file;
#[cfg(test)]
mod tests;

pub use choice::{Choice, Choose, PowerLossReport, RecordContent};
pub use content::Tag;
pub use crash_images::{CrashStates, Images};
pub use file_bytes::DENSE_BYTES_MAX;
pub use file_bytes::FileBytes;
pub(crate) use history::{EffectOrigin, without_large_content};
pub use lost_operations::{LostKind, LostOperation};
pub use operations::{OpFault, changes_the_disk};
pub(crate) use request::Request;
pub use state_digest::{IsDeletedUnread, State};
pub use stored_file::SECTOR_BYTES;

use super::slab::Slab;
use crate::plan::DiskProfile;
use crate::plan::crash_model::LegacyRules;
use crate::plan::disk_model::{DiskModel, Eviction};
use crate::random::RandomSource;
use crate::sorted::SortedMap;
use content::FileContent;
use groundhog_engine::host::disk::{DiskPath, EntryKind, FileHandle};
use handles::{Access, OpenFile};
use history::History;
use indexmap::IndexMap;
use names::{Entry, NameChange};
use rustc_hash::FxBuildHasher;
use stored_file::StoredFile;

/// The maximum file size in bytes. A write beyond it fails with `NoSpace`.
pub const FILE_BYTES_MAX: u64 = 64 << 20;

/// The maximum number of unflushed name changes. At this limit, the older half is written back.
pub(crate) const PENDING_NAMES_MAX: usize = 65_536;

/// The space that a file occupies in addition to its blocks, in bytes.
pub(crate) const INODE_BYTES: u64 = SECTOR_BYTES as u64;

/// The space that a file of this length takes.
pub const fn file_space_bytes(length: u64, block_bytes: u64) -> u64 {
    INODE_BYTES + length.next_multiple_of(block_bytes)
}

/// The configuration of a new disk.
#[derive(Clone, Debug)]
pub struct DiskConfig {
    /// The rules for what a power failure does to unflushed changes.
    pub profile: DiskProfile,
    /// The capacity in bytes, including [`INODE_BYTES`] per file. `None` is unlimited.
    pub capacity_bytes: Option<u64>,
    /// Directories that exist durably from the start, each listed after its parent. The root always exists.
    pub directories: Vec<DiskPath>,
    /// Returns the generation (version number) of the record in a file, or `None` if the file is not a
    /// complete record. With it, the disk can report which generations a power failure could leave.
    pub tag: Tag,
}

/// The key of an inode in `Disk::inodes`. Keys are reused, unlike inode numbers.
type InodeId = u32;

/// The key of a directory entry in `Disk::entries`.
type EntryId = u32;

/// Selects the files that [`Disk::counted_files`] includes.
#[derive(Clone, Debug)]
struct CountFilter {
    /// Only files directly in this directory are counted.
    directory: DiskPath,
    accepts_name: fn(&str) -> bool,
}

/// A file or a directory, apart from its names.
#[derive(Clone, Debug)]
struct Inode {
    /// The inode number, which is never reused.
    number: u64,
    /// The number of names, pending name changes and open handles that refer to it. It is freed at zero.
    references: u32,
    /// The space that it occupies on the medium.
    allocated_bytes: u64,
    /// Its bytes; `None` for a directory.
    file: Option<FileContent>,
}

/// One node's disk, which persists across boots.
#[derive(Clone, Debug)]
pub struct Disk {
    profile: DiskProfile,
    capacity_bytes: u64,
    /// The unit in which space is allocated to a file.
    block_bytes: u64,
    /// [`FILE_BYTES_MAX`], unless the disk belongs to an external program.
    max_file_length: u64,
    /// See [`DiskConfig::tag`].
    tag: Tag,
    /// The number of the current or most recent operation, which is also the count of operations so far.
    latest_operation: u64,
    last_inode_number: u64,
    used_bytes: u64,
    read_only: bool,
    root: InodeId,
    inodes: Slab<Inode>,
    /// The entry of each path in a visible directory. This includes removed names that a power failure could
    /// bring back.
    name_index: IndexMap<DiskPath, EntryId, FxBuildHasher>,
    entries: Slab<Entry>,
    /// Pending name changes, by the operations that made them.
    name_changes: SortedMap<u64, NameChange>,
    /// The number of pending name changes that create, remove or rename a directory.
    pending_directory_changes: usize,
    /// The open files and locks of the current incarnation.
    handles: SortedMap<FileHandle, OpenFile>,
    last_handle: u64,
    /// The spelling that a rename gave to each name, by lower-case path. `None` if the disk is
    /// case-sensitive.
    spellings: Option<ignore_case::Spellings>,
    /// Selects the files that are counted for the store's metrics. Set by [`Disk::count_files`].
    count_filter: Option<CountFilter>,
    /// The source of garbage for torn appends, if that fault is enabled.
    garbage: Option<RandomSource>,
    /// When the pages of a failed flush leave the cache.
    eviction: Eviction,
    pub(crate) legacy: LegacyRules,
    /// What the latest power failure undid.
    lost_operations: Vec<LostOperation>,
    /// What faults did to the files.
    history: History,
}

impl Disk {
    /// Creates a disk that holds only the configured directories.
    ///
    /// # Panics
    /// If a directory is not listed after its parent.
    pub fn new(config: DiskConfig) -> Self {
        let mut disk = Self {
            profile: config.profile,
            capacity_bytes: config.capacity_bytes.unwrap_or(u64::MAX),
            block_bytes: SECTOR_BYTES as u64,
            max_file_length: FILE_BYTES_MAX,
            tag: config.tag,
            latest_operation: 0,
            last_inode_number: 0,
            used_bytes: 0,
            read_only: false,
            // A placeholder until the root is allocated below.
            root: 0,
            inodes: Slab::new(),
            name_index: IndexMap::default(),
            entries: Slab::new(),
            name_changes: SortedMap::new(),
            pending_directory_changes: 0,
            handles: SortedMap::new(),
            last_handle: 0,
            spellings: None,
            count_filter: None,
            garbage: None,
            eviction: Eviction::Never,
            legacy: LegacyRules::default(),
            lost_operations: Vec::new(),
            history: History::default(),
        };
        disk.root = disk.new_inode(EntryKind::Directory);
        // The root directory is its own parent.
        disk.add_durable_name(&DiskPath::root(), disk.root, disk.root);
        for path in &config.directories {
            disk.add_durable(path, None);
        }
        disk
    }

    /// Adds a file, or a directory if `bytes` is `None`, that is durable without any operation.
    ///
    /// # Panics
    /// If its parent does not exist.
    pub fn add_durable(&mut self, path: &DiskPath, bytes: Option<FileBytes>) {
        let parent = self
            .directory_of(path)
            .unwrap_or_else(|_| panic!("the parent of {path} must be listed before it"));
        let kind = if bytes.is_some() { EntryKind::File } else { EntryKind::Directory };
        let inode = self.new_inode(kind);
        if let Some(bytes) = bytes {
            self.content_mut(inode).reset_to(StoredFile {
                size: bytes.len(),
                blocks: bytes,
                bad_sectors: Vec::new(),
            });
            self.update_used_bytes(inode);
        }
        self.add_durable_name(path, parent, inode);
    }

    pub fn open_handles(&self) -> usize {
        self.handles.len()
    }

    /// The paths under which the open files were opened. Directory locks are not included.
    pub(crate) fn open_files(&self) -> impl Iterator<Item = &DiskPath> {
        self.handles.values().filter(|open| open.access != Access::Lock).map(|open| &open.path)
    }

    pub(crate) fn has_lock(&self) -> bool {
        self.handles.values().any(|open| open.access == Access::Lock)
    }

    pub(crate) fn open_files_and_locks(&self) -> impl Iterator<Item = &DiskPath> {
        self.handles.values().map(|open| &open.path)
    }

    /// Prepares for a new boot: closes old handles and locks, and remounts a read-only file system as
    /// writable.
    pub fn prepare_boot(&mut self) {
        self.process_crash();
        self.read_only = false;
        if self.eviction == Eviction::AtRestart {
            for inode in self.pending_files() {
                self.evict_failed_pages(inode);
            }
        }
    }

    /// Applies the optional settings of a model. Call this before creating files.
    pub(crate) fn set_model(&mut self, model: &DiskModel, seed: u64) {
        self.garbage = model.garbage_appends.then(|| RandomSource::new(seed));
        self.eviction = model.evict_failed_pages;
        if let Some(bytes) = model.block_bytes {
            self.block_bytes = bytes.get().into();
        }
    }

    /// The space that files occupy, including removed ones that a power failure could bring back.
    pub(crate) const fn occupied_bytes(&self) -> u64 {
        self.used_bytes
    }

    pub const fn set_max_file_length(&mut self, length: u64) {
        self.max_file_length = length;
    }

    /// Whether a fault has made the file system read-only until the next boot.
    pub(crate) const fn is_read_only(&self) -> bool {
        self.read_only
    }

    /// Allocates an inode for an empty file or a directory.
    fn new_inode(&mut self, kind: EntryKind) -> InodeId {
        self.last_inode_number += 1;
        self.used_bytes += INODE_BYTES;
        let number = self.last_inode_number;
        let is_file = kind == EntryKind::File;
        let file = is_file.then(|| FileContent::new(number, self.profile, self.garbage, self.tag));
        self.inodes.insert(Inode { number, references: 0, allocated_bytes: INODE_BYTES, file })
    }

    fn add_reference(&mut self, inode: InodeId) {
        self.inodes[inode].references += 1;
    }

    /// Drops one reference to an inode, and frees the inode if it was the last.
    fn release(&mut self, inode: InodeId) {
        let references = &mut self.inodes[inode].references;
        *references -= 1;
        if *references == 0 {
            let freed = self.inodes.remove(inode);
            self.used_bytes -= freed.allocated_bytes;
            self.history.forget_file(freed.number);
            let was_directory = freed.file.is_none();
            if was_directory {
                self.drop_entries_of(inode);
            }
        }
    }

    /// Updates the space accounting after a file has changed.
    fn update_used_bytes(&mut self, inode: InodeId) {
        let inode = &mut self.inodes[inode];
        let Some(content) = &inode.file else { return };
        let allocated = file_space_bytes(content.allocated_bytes() as u64, self.block_bytes);
        self.used_bytes = self.used_bytes - inode.allocated_bytes + allocated;
        inode.allocated_bytes = allocated;
    }

    fn content(&self, inode: InodeId) -> &FileContent {
        self.inodes[inode].file.as_ref().expect("a file was expected")
    }

    fn content_mut(&mut self, inode: InodeId) -> &mut FileContent {
        self.inodes[inode].file.as_mut().expect("a file was expected")
    }

    fn is_directory(&self, inode: InodeId) -> bool {
        self.inodes[inode].file.is_none()
    }
}
