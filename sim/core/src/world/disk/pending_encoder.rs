//! Encodes the pending (unflushed) changes of a disk as bytes, which `state_digest` adds to the disk's
//! digest.
//!
//! A crash sweep skips a point if the disk's digest equals one that it has already tried. Two disks may
//! therefore have the same encoding only if a power failure can leave the same states on both. The encoding
//! is never decoded. To let the sweep skip as much as possible, it omits what the next boot cannot notice:
//!
//! - It covers only the entries that can affect that boot. `Scope` lists them. It leaves out most names that
//!   a boot deletes without reading them, such as temporary files.
//! - It has no operation numbers, and inodes are renumbered in order of first appearance.
//!
//! A letter marks each item: `n` for a name change, `e` for an entry, and `d` or `f` for the inode of a
//! directory or a file.

use super::boot_scope::Scope;
use super::change::{ContentChange, Part};
use super::names::{Entry, NameChange};
use super::{Disk, EntryId, InodeId};
use crate::sorted::SharedSort;
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

pub(super) struct PendingEncoder<'a> {
    disk: &'a Disk,
    bytes: Vec<u8>,
    /// The inodes that the encoding has referred to so far.
    referenced_inodes: IndexSet<InodeId, FxBuildHasher>,
}

impl<'a> PendingEncoder<'a> {
    /// The encoding of the pending changes within `scope`. It is empty if there are none.
    pub(super) fn encode(disk: &'a Disk, scope: &Scope) -> Vec<u8> {
        let mut encoder = Self { disk, bytes: Vec::new(), referenced_inodes: IndexSet::default() };
        let in_scope = disk.name_changes.iter().filter(|(_, change)| scope.touches(change));
        let name_changes: Vec<_> = in_scope.map(|(operation, change)| (*operation, *change)).collect();
        let entries = entries_not_durable(disk, scope);
        name_changes.iter().for_each(|(_, change)| encoder.encode_change(change));
        entries.iter().for_each(|entry| encoder.encode_entry(*entry));
        // The changes and entries refer to inodes only by position, so the content of each inode follows.
        let mut index = 0;
        while let Some(inode) = encoder.referenced_inodes.get_index(index).copied() {
            encoder.encode_inode(inode, &name_changes);
            index += 1;
        }
        encoder.bytes
    }

    fn encode_number(&mut self, value: u64) {
        self.bytes.extend_from_slice(&value.to_le_bytes());
    }

    fn encode_bytes(&mut self, bytes: &[u8]) {
        self.encode_number(bytes.len() as u64);
        self.bytes.extend_from_slice(bytes);
    }

    /// Encodes an inode as its position in `referenced_inodes`, from 1, or 0 for none.
    fn encode_inode_reference(&mut self, inode: Option<InodeId>) {
        let number = inode.map_or(0, |inode| {
            let (position, _) = self.referenced_inodes.insert_full(inode);
            position + 1
        });
        self.encode_number(number as u64);
    }

    /// Encodes the path and the directory of an entry. `None`, such as the source of a creation, becomes `/`.
    fn encode_name(&mut self, entry: Option<EntryId>) {
        let disk = self.disk;
        match entry {
            Some(entry) => {
                self.encode_bytes(disk.entries[entry].path.as_str().as_bytes());
                self.encode_inode_reference(Some(disk.entries[entry].directory));
            }
            None => self.encode_bytes(b"/"),
        }
    }

    fn encode_change(&mut self, change: &NameChange) {
        self.bytes.push(b'n');
        self.encode_name(change.from);
        self.encode_name(change.to);
        self.encode_inode_reference(Some(change.inode));
        self.bytes.extend([change.creates, change.flush_failed, change.replaces].map(u8::from));
    }

    fn encode_entry(&mut self, entry: EntryId) {
        let Entry { durable, visible, .. } = self.disk.entries[entry];
        self.bytes.push(b'e');
        self.encode_name(Some(entry));
        self.encode_inode_reference(durable);
        self.encode_inode_reference(visible);
    }

    /// Encodes a file's visible content, its durable content and its pending writes and resizes.
    /// `name_changes` are the name changes within the scope, each with the number of its operation.
    fn encode_inode(&mut self, inode: InodeId, name_changes: &[(u64, NameChange)]) {
        let disk = self.disk;
        let Some(file) = &disk.inodes[inode].file else {
            self.bytes.push(b'd');
            return;
        };
        self.bytes.push(b'f');
        self.encode_bytes(&file.visible.comparable());
        self.encode_bytes(&file.durable.blocks.comparable());
        self.encode_number(file.durable.size as u64);
        self.encode_number(file.durable.bad_sectors.len() as u64);
        file.durable.bad_sectors.iter().for_each(|sector| self.encode_number((*sector).into()));
        self.encode_number(file.changes.len() as u64);
        file.changes.iter().for_each(|change| self.encode_content_change(change));
        // On the `ordered` profile, a rename over another file survives only with everything that was written
        // to the renamed file before it, so the order of the two matters.
        for (index, (operation, name_change)) in name_changes.iter().enumerate() {
            if name_change.inode == inode && file.replacing_renames.contains(operation) {
                let earlier_writes =
                    file.changes.iter().filter(|write| write.operation <= *operation).count();
                self.encode_number(index as u64);
                self.encode_number(earlier_writes as u64);
            }
        }
    }

    fn encode_content_change(&mut self, change: &ContentChange) {
        let size = change.size_part().and_then(Part::size);
        // A truncation frees the data beyond the new size, and any other new size leaves the data alone.
        // `size_kind` keeps the two from being encoded alike:
        // - 0: the change sets no size.
        // - 1: it extends the file, or truncates it to zero. The size, encoded below, shows which.
        // - 2: it truncates the file to a length above zero.
        let is_partial_truncation = change.truncation().is_some_and(|length| length > 0);
        let size_kind = if is_partial_truncation { 2 } else { u8::from(size.is_some()) };
        self.bytes.extend([u8::from(change.flush_failed), size_kind]);
        let torn_appends_leave_garbage = self.disk.garbage.is_some();
        if torn_appends_leave_garbage {
            // The old length determines where the garbage of a torn append starts.
            self.encode_number(change.old_length as u64);
        }
        self.encode_number(size.unwrap_or(0) as u64);
        // Sectors are encoded from 1, so that 0 can end the list.
        for part in &change.parts {
            let Part::Sector(sector) = *part else { continue };
            self.encode_number(u64::from(sector) + 1);
            self.encode_bytes(change.sector_data(sector));
            // A fault can damage one sector of a write, so that it is lost or becomes unreadable.
            self.bytes.push(change.damage(sector).map_or(0, |damage| 1 + damage as u8));
        }
        self.encode_number(0);
    }
}

/// The entries within `scope` whose name or file content is not fully durable.
///
/// They are sorted by path, so that the order in which they were created does not matter. Two entries can
/// have the same path if their directory was removed and created again. The older directory then comes first.
fn entries_not_durable(disk: &Disk, scope: &Scope) -> Vec<EntryId> {
    let is_pending =
        |inode: InodeId| disk.inodes[inode].file.as_ref().is_some_and(|content| !content.changes.is_empty());
    let is_not_durable = |id: &EntryId| {
        let entry = &disk.entries[*id];
        !entry.changes.is_empty() || entry.durable != entry.visible || entry.visible.is_some_and(is_pending)
    };
    let mut entries: Vec<EntryId> = scope.relevant.iter().copied().filter(is_not_durable).collect();
    entries.order_by_key(|id| (&disk.entries[*id].path, disk.inodes[disk.entries[*id].directory].number));
    entries
}
