//! One node's disk: what a reader sees, what is durable, and everything in between, for each name and each sector.
//!
//! Promise: a pure state machine. Its caller owns time, chance and faults; the same calls give the same disk. Inodes and
//! names are apart: a file flush makes bytes and size durable and not the name, a directory flush makes its name changes
//! so far durable, a rename over a name leaves the old or the new file and never neither. What is not flushed survives a
//! process crash, still unflushed, and each part of it survives a power failure or not by itself.
//!
//! Simplifications: directories cannot be renamed (engines do not); a removed directory takes with it what is
//! undecided of the names in it; a rename between two directories is one change, which a flush of either makes durable; a
//! file has one size, so that a flush which writes anything of a file writes its size.

mod case;
mod certain;
mod change;
mod choice;
mod content;
mod crash;
mod fault_effects;
mod file_io;
mod history;
mod images;
mod interrupted;
mod losses;
mod lost;
mod media;
mod names;
mod operations;
mod platter;
mod request;
mod sampled;
mod state;
#[cfg(test)]
mod tests;

pub use choice::{Choice, Choose, Found, PowerLossReport};
pub use content::Tag;
pub(crate) use history::{Stamp, kept};
pub use images::{Ends, Images};
pub use lost::{LostKind, LostOperation};
pub use operations::{OpFault, changes_the_disk};
pub use platter::SECTOR_BYTES;
pub(crate) use request::Request;
pub use state::{State, Unread};

use super::slab::Slab;
use crate::draw::Draws;
use crate::plan::DiskProfile;
use crate::plan::crash_model::CrashModel;
use crate::plan::disk_model::{DiskModel, Eviction};
use content::FileContent;
use groundhog_engine::host::disk::{DiskPath, FileHandle};
use history::History;
use indexmap::IndexMap;
use names::{Entry, NameChange};
use operations::{OpenFile, Purpose};
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;

/// The longest file that the disk holds, in bytes. A write beyond it finds no space.
pub const FILE_BYTES_MAX: u64 = 64 << 20;

/// Name changes that may wait for a flush. When more do, the kernel writes the older half back.
pub const PENDING_NAMES_MAX: usize = 65_536;

/// What a file takes on the medium beside its sectors, in bytes.
pub const INODE_BYTES: u64 = SECTOR_BYTES as u64;

/// What a disk is made with.
#[derive(Clone, Debug)]
pub struct DiskConfig {
    /// What a power failure may do to what is not flushed.
    pub profile: DiskProfile,
    /// Space on the medium in bytes, one sector a file included; unlimited when `None`.
    pub capacity_bytes: Option<u64>,
    /// Directories that are there and durable from the beginning, each after its parent. The root always is.
    pub directories: Vec<DiskPath>,
    /// Tells a record's generation from a whole file.
    pub tag: Tag,
}

/// Whether a file of this name is counted.
type Counts = fn(&str) -> bool;

/// A file or a directory, apart from its names.
#[derive(Clone, Debug)]
struct Inode {
    /// Never used again, unlike its place in the slab.
    number: u64,
    /// Names, pending name changes and open handles that refer to it. It is freed when nothing does.
    references: u32,
    /// Bytes that it takes on the medium.
    allocated_bytes: u64,
    /// Its bytes; `None` for a directory.
    file: Option<FileContent>,
}

/// One node's disk. Survives its lives.
#[derive(Clone, Debug)]
pub struct Disk {
    profile: DiskProfile,
    capacity_bytes: u64,
    tag: Tag,
    /// Operations so far, over all lives.
    operation: u64,
    inode_numbers: u64,
    used_bytes: u64,
    read_only: bool,
    /// The root directory.
    root: u32,
    inodes: Slab<Inode>,
    /// Every path that is, or that could be again in a directory that a reader sees.
    names: IndexMap<DiskPath, u32, FxBuildHasher>,
    entries: Slab<Entry>,
    /// Pending name changes, by the operations that made them.
    changes: BTreeMap<u64, NameChange>,
    /// How many of them create or remove a directory.
    directory_changes: usize,
    /// Open files and locks of the current life.
    handles: BTreeMap<FileHandle, OpenFile>,
    last_handle: u64,
    /// How names are written on a volume that ignores case; `None` on one that does not.
    written: Option<case::Written>,
    /// Which files of which directory are counted, by name.
    counts: Option<(DiskPath, Counts)>,
    /// The source of garbage for torn appends, if that fault is enabled.
    garbage: Option<Draws>,
    eviction: Eviction,
    /// See [`CrashModel::page_prefixes`].
    page_prefixes: bool,
    /// See [`CrashModel::fsync_needs_change`].
    fsync_needs_change: bool,
    /// What the latest power failure undid.
    lost: Vec<LostOperation>,
    history: History,
}

impl Disk {
    /// An empty disk with its directories.
    ///
    /// # Panics
    /// When a directory's parent does not stand before it.
    pub fn new(config: DiskConfig) -> Self {
        let mut disk = Self {
            profile: config.profile,
            capacity_bytes: config.capacity_bytes.unwrap_or(u64::MAX),
            tag: config.tag,
            operation: 0,
            inode_numbers: 0,
            used_bytes: 0,
            read_only: false,
            root: 0,
            inodes: Slab::new(),
            names: IndexMap::default(),
            entries: Slab::new(),
            changes: BTreeMap::new(),
            directory_changes: 0,
            handles: BTreeMap::new(),
            last_handle: 0,
            written: None,
            counts: None,
            garbage: None,
            eviction: Eviction::Never,
            page_prefixes: false,
            fsync_needs_change: false,
            lost: Vec::new(),
            history: History::default(),
        };
        disk.root = disk.new_inode(false);
        disk.place(&DiskPath::root(), disk.root, disk.root);
        for path in &config.directories {
            let above =
                disk.directory_of(path).unwrap_or_else(|_| panic!("the parent of {path} stands before it"));
            let directory = disk.new_inode(false);
            disk.place(path, above, directory);
        }
        disk
    }

    /// The number of open files and locks.
    #[cfg(feature = "streams")]
    pub(crate) fn open_handles(&self) -> usize {
        self.handles.len()
    }

    /// The paths under which the open files were opened. Directory locks are not included.
    pub(crate) fn open_files(&self) -> impl Iterator<Item = &DiskPath> {
        self.handles.values().filter(|open| open.purpose != Purpose::Lock).map(|open| &open.path)
    }

    /// A new life begins: handles and locks of the old one are dead, and a file system that had turned read-only is
    /// mounted again.
    pub fn start_life(&mut self) {
        self.process_crash();
        self.read_only = false;
        if self.eviction == Eviction::AtRestart {
            for inode in self.pending_files() {
                self.evict_failed_pages(inode);
            }
        }
    }

    /// Enables the optional faults of a model. Call this before creating files.
    pub(crate) fn set_model(&mut self, model: &DiskModel, seed: u64) {
        self.garbage = model.garbage_appends.then(|| Draws::new(seed));
        self.eviction = model.evict_failed_pages;
    }

    pub(crate) const fn set_crash_model(&mut self, model: &CrashModel) {
        self.page_prefixes = model.page_prefixes;
        self.fsync_needs_change = model.fsync_needs_change;
    }

    /// Whether the file system has turned read-only, until the next life.
    pub const fn is_read_only(&self) -> bool {
        self.read_only
    }

    /// An inode of an empty file, or of a directory.
    fn new_inode(&mut self, is_file: bool) -> u32 {
        self.inode_numbers += 1;
        self.used_bytes += INODE_BYTES;
        let number = self.inode_numbers;
        let file = is_file.then(|| FileContent::new(number, self.profile, self.garbage, self.tag));
        self.inodes.insert(Inode { number, references: 0, allocated_bytes: INODE_BYTES, file })
    }

    fn refer(&mut self, inode: u32) {
        self.inodes[inode].references += 1;
    }

    /// Lets go of one reference to an inode, and of the inode with the last.
    fn release(&mut self, inode: u32) {
        let references = &mut self.inodes[inode].references;
        *references -= 1;
        if *references == 0 {
            let freed = self.inodes.remove(inode);
            self.used_bytes -= freed.allocated_bytes;
            self.history.forget_file(freed.number);
            if freed.file.is_none() {
                self.drop_entries_of(inode);
            }
        }
    }

    /// Counts what a file takes on the medium after a change of it.
    fn recount(&mut self, inode: u32) {
        let inode = &mut self.inodes[inode];
        let Some(content) = &inode.file else { return };
        let allocated = INODE_BYTES + content.allocated_bytes() as u64;
        self.used_bytes = self.used_bytes - inode.allocated_bytes + allocated;
        inode.allocated_bytes = allocated;
    }

    fn content(&self, inode: u32) -> &FileContent {
        self.inodes[inode].file.as_ref().expect("a file was expected")
    }

    fn content_mut(&mut self, inode: u32) -> &mut FileContent {
        self.inodes[inode].file.as_mut().expect("a file was expected")
    }

    fn is_directory(&self, inode: u32) -> bool {
        self.inodes[inode].file.is_none()
    }
}
