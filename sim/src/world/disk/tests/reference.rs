//! A slow, simple reference model of the disk. It keeps a list of unflushed effects, and a power failure
//! applies a subset of them in order to the durable state.

use super::*;
use std::collections::{BTreeMap, BTreeSet};

/// The content of each visible path, formatted by [`runs`]. Directories map to `None`.
pub(super) type Image = BTreeMap<String, Option<String>>;

/// Formats bytes in run-length encoding, such as `2x512 0x88`.
pub(super) fn runs(bytes: &[u8]) -> String {
    let runs: Vec<String> =
        bytes.chunk_by(|a, b| a == b).map(|run| format!("{}x{}", run[0], run.len())).collect();
    runs.join(" ")
}

const SECTOR: usize = 512;

/// The directory `d`, which is always there.
const D: u64 = 0;

/// A name in a directory.
type EntryKey = (u64, String);

#[derive(Clone, Debug, Default)]
struct State {
    names: BTreeMap<EntryKey, u64>,
    blocks: BTreeMap<u64, Vec<u8>>,
    sizes: BTreeMap<u64, usize>,
}

#[derive(Clone, Debug)]
enum Change {
    Create { at: EntryKey, inode: u64 },
    Remove { at: EntryKey, inode: u64 },
    Rename { from: EntryKey, to: EntryKey, inode: u64, replaces: bool },
    Size { inode: u64, size: usize },
    Sector { inode: u64, sector: usize, bytes: Vec<u8> },
}

#[derive(Clone, Debug)]
struct Effect {
    operation: u64,
    change: Change,
}

impl Effect {
    /// The directory, for a name change.
    fn directory(&self) -> Option<u64> {
        match &self.change {
            Change::Create { at, .. } | Change::Remove { at, .. } | Change::Rename { to: at, .. } => {
                Some(at.0)
            }
            Change::Size { .. } | Change::Sector { .. } => None,
        }
    }

    /// The file, for a change of its bytes.
    fn content_of(&self) -> Option<u64> {
        match self.change {
            Change::Size { inode, .. } | Change::Sector { inode, .. } => Some(inode),
            _ => None,
        }
    }
}

/// The directory of a name.
pub(super) fn parent(name: &str) -> &str {
    name.rsplit_once('/').map_or("", |(parent, _)| parent)
}

impl State {
    fn apply(&mut self, change: &Change) {
        match change {
            Change::Create { at, inode } => {
                self.names.entry(at.clone()).or_insert(*inode);
            }
            Change::Remove { at, inode } => {
                if self.names.get(at) == Some(inode) {
                    self.names.remove(at);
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
                    self.blocks.insert(*inode, Vec::new());
                }
            }
            Change::Sector { inode, sector, bytes } => {
                let blocks = self.blocks.entry(*inode).or_default();
                let start = sector * SECTOR;
                blocks.resize(blocks.len().max(start + SECTOR), 0);
                blocks[start..start + SECTOR].fill(0);
                blocks[start..start + bytes.len()].copy_from_slice(bytes);
            }
        }
    }

    fn content(&self, inode: u64) -> Vec<u8> {
        let mut bytes = self.blocks.get(&inode).cloned().unwrap_or_default();
        bytes.resize(self.sizes.get(&inode).copied().unwrap_or(0), 0);
        bytes
    }

    /// The inode of a path.
    fn find(&self, path: &str) -> Option<u64> {
        if path == "d" {
            return Some(D);
        }
        let (directory, name) = path.rsplit_once('/').expect("every path is below `d`");
        self.names.get(&(self.find(directory)?, name.to_owned())).copied()
    }

    fn image(&self, directories: &BTreeSet<u64>) -> Image {
        let mut image = Image::new();
        self.add_below(D, "d", directories, &mut image);
        image
    }

    fn add_below(&self, directory: u64, path: &str, directories: &BTreeSet<u64>, image: &mut Image) {
        for ((_, name), inode) in self.names.iter().filter(|((owner, _), _)| *owner == directory) {
            let path = format!("{path}/{name}");
            if directories.contains(inode) {
                self.add_below(*inode, &path, directories, image);
                image.insert(path, None);
            } else {
                image.insert(path, Some(runs(&self.content(*inode))));
            }
        }
    }
}

/// The reference model. It supports only successful requests, and only renames within a directory.
#[derive(Clone, Debug)]
pub(super) struct Reference {
    profile: DiskProfile,
    operation: u64,
    base: State,
    now: State,
    directories: BTreeSet<u64>,
    unflushed: Vec<Effect>,
}

impl Reference {
    pub(super) fn new(profile: DiskProfile) -> Self {
        let (base, now) = (State::default(), State::default());
        Self { profile, operation: 0, base, now, directories: BTreeSet::new(), unflushed: Vec::new() }
    }

    pub(super) fn has(&self, path: &str) -> bool {
        self.now.find(path).is_some()
    }

    /// Whether a directory is empty.
    pub(super) fn is_empty(&self, directory: &str) -> bool {
        let inode = self.inode(directory);
        self.now.names.keys().all(|(owner, _)| *owner != inode)
    }

    fn inode(&self, path: &str) -> u64 {
        self.now.find(path).expect("the file exists")
    }

    fn entry_key(&self, path: &str) -> EntryKey {
        let (directory, name) = path.rsplit_once('/').expect("every path is below `d`");
        (self.inode(directory), name.to_owned())
    }

    /// Counts a failed operation.
    pub(super) fn skip_operation(&mut self) {
        self.operation += 1;
    }

    fn issue(&mut self, change: Change) {
        self.now.apply(&change);
        self.unflushed.push(Effect { operation: self.operation, change });
    }

    pub(super) fn create(&mut self, name: &str) -> u64 {
        self.operation += 1;
        if let Some(inode) = self.now.find(name) {
            if !self.now.content(inode).is_empty() {
                self.issue(Change::Size { inode, size: 0 });
            }
            return inode;
        }
        let inode = self.operation;
        self.issue(Change::Create { at: self.entry_key(name), inode });
        inode
    }

    pub(super) fn create_directory(&mut self, name: &str) {
        let inode = self.create(name);
        self.directories.insert(inode);
    }

    pub(super) fn write(&mut self, inode: u64, offset: usize, bytes: &[u8]) {
        self.operation += 1;
        let mut now = self.now.content(inode);
        let old = now.len();
        now.resize(old.max(offset + bytes.len()), 0);
        now[offset..offset + bytes.len()].copy_from_slice(bytes);
        if now.len() > old {
            self.issue(Change::Size { inode, size: now.len() });
        }
        for sector in offset / SECTOR..(offset + bytes.len()).div_ceil(SECTOR) {
            let bytes = now[sector * SECTOR..now.len().min((sector + 1) * SECTOR)].to_vec();
            self.issue(Change::Sector { inode, sector, bytes });
        }
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.operation += 1;
        let inode = self.inode(name);
        self.issue(Change::Remove { at: self.entry_key(name), inode });
    }

    pub(super) fn rename(&mut self, from: &str, to: &str) {
        self.operation += 1;
        let (inode, replaces) = (self.inode(from), self.has(to));
        self.issue(Change::Rename { from: self.entry_key(from), to: self.entry_key(to), inode, replaces });
    }

    pub(super) fn flush(&mut self, inode: u64) {
        self.operation += 1;
        self.make_durable(|effect| effect.content_of() == Some(inode));
        if self.profile == DiskProfile::Ordered {
            self.commit();
        }
    }

    pub(super) fn flush_directory(&mut self, directory: &str) {
        self.operation += 1;
        let directory = self.inode(directory);
        match self.profile {
            DiskProfile::Strict => self.make_durable(|effect| effect.directory() == Some(directory)),
            DiskProfile::Ordered => self.commit(),
        }
    }

    /// Commits the journal: all name changes, and the data written before each rename over a file.
    fn commit(&mut self) {
        let renames = self.unflushed.iter().filter_map(|effect| match effect.change {
            Change::Rename { inode, replaces: true, .. } => Some((inode, effect.operation)),
            _ => None,
        });
        for (inode, operation) in renames.collect::<Vec<_>>() {
            self.make_durable(|effect| effect.content_of() == Some(inode) && effect.operation < operation);
        }
        self.make_durable(|effect| effect.directory().is_some());
    }

    fn make_durable(&mut self, mut takes: impl FnMut(&Effect) -> bool) {
        let (taken, left) = std::mem::take(&mut self.unflushed).into_iter().partition(|effect| takes(effect));
        self.unflushed = left;
        let taken: Vec<Effect> = taken;
        taken.iter().for_each(|effect| self.base.apply(&effect.change));
    }

    pub(super) fn visible(&self) -> Image {
        self.now.image(&self.directories)
    }

    /// Every image that a power failure now could leave.
    pub(super) fn images(&self) -> BTreeSet<Image> {
        let count = self.unflushed.len();
        let all = (0_u32..1 << count).filter(|kept| self.may_survive(*kept));
        all.map(|kept| {
            let mut state = self.base.clone();
            let survivors = self.unflushed.iter().enumerate().filter(|(index, _)| kept >> index & 1 == 1);
            survivors.for_each(|(_, effect)| state.apply(&effect.change));
            state.image(&self.directories)
        })
        .collect()
    }

    fn may_survive(&self, kept: u32) -> bool {
        if self.profile == DiskProfile::Strict {
            return true;
        }
        let survives = |index: usize| kept >> index & 1 == 1;
        let effects = || self.unflushed.iter().enumerate();
        let whole = |inode: u64, up_to: u64| {
            effects().all(|(index, effect)| {
                effect.content_of() != Some(inode) || effect.operation > up_to || survives(index)
            })
        };
        let mut journal_ended = false;
        effects().all(|(index, effect)| match effect.change {
            Change::Size { inode, .. } => !survives(index) || whole(inode, effect.operation),
            Change::Sector { .. } => true,
            Change::Create { .. } | Change::Remove { .. } | Change::Rename { .. } => {
                let gap = journal_ended && survives(index);
                journal_ended |= !survives(index);
                let unwritten = match effect.change {
                    Change::Rename { inode, replaces: true, .. } => {
                        survives(index) && !whole(inode, effect.operation)
                    }
                    _ => false,
                };
                !gap && !unwritten
            }
        })
    }
}
