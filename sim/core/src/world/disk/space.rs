//! Tells invariants what takes the space of a disk.

use super::{Disk, InodeId};
use crate::ledger::view::{DiskSpace, StoreFile};
use crate::sorted::SortedSet;
use groundhog_engine::host::disk::DiskPath;

impl Disk {
    /// The use of the disk by the store in `root`, and by everything else.
    pub(in crate::world) fn space(
        &self,
        root: &DiskPath,
        is_damaged: impl Fn(&DiskPath) -> bool,
    ) -> DiskSpace {
        let bytes_of = |inode: InodeId| self.inodes[inode].allocated_bytes;
        let mut held = SortedSet::new();
        for change in self.name_changes.values().filter(|change| change.flush_failed) {
            held.insert(change.inode);
            held.extend(change.entry_updates().filter_map(|(entry, _)| self.entries[entry].durable));
        }
        let store = self.inode_at(root);
        let mut space =
            DiskSpace { block_bytes: self.block_bytes, used_bytes: self.used_bytes, ..DiskSpace::default() };
        for (_, entry) in self.entries.iter() {
            let Some(inode) = entry.visible else { continue };
            held.remove(&inode);
            if Some(entry.directory) == store && !self.is_directory(inode) {
                let content = self.content(inode);
                if content.changes.iter().any(|change| change.flush_failed) {
                    space.held_bytes += content.durable.size.saturating_sub(content.visible.len()) as u64;
                }
                let name = entry.path.name().to_owned();
                space.files.push(StoreFile {
                    name,
                    bytes: bytes_of(inode),
                    is_damaged: is_damaged(&entry.path),
                });
            } else {
                space.outside_bytes += bytes_of(inode);
            }
        }
        space.held_bytes += self.with_descendants(held).into_iter().map(bytes_of).sum::<u64>();
        space
    }

    /// Adds what removed directories still hold, because no path remains by which to flush them.
    fn with_descendants(&self, mut held: SortedSet<InodeId>) -> SortedSet<InodeId> {
        let mut unvisited = Vec::from_iter(held.iter().copied());
        while let Some(directory) = unvisited.pop() {
            for (_, entry) in self.entries.iter().filter(|(_, entry)| entry.directory == directory) {
                let changes = entry.changes.iter().filter_map(|change| self.name_changes.get(change));
                for inode in changes.map(|change| change.inode).chain(entry.durable) {
                    if entry.visible != Some(inode) && held.insert(inode) {
                        unvisited.push(inode);
                    }
                }
            }
        }
        held
    }
}
