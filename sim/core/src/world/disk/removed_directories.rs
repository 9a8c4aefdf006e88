//! The entries of a directory that was removed, or whose creation a power failure undid.
//!
//! An entry belongs to a directory's inode, not to its path. A directory that is recreated under the same
//! path therefore starts empty, and one whose removal a power failure undoes gets its own entries back.
//!
//! Removing a directory only *hides* its entries: they leave `Disk::name_index`, the map from paths to
//! entries. They are *dropped* from `Disk::entries` once the directory can no longer reappear.

use super::names::Entry;
use super::{Disk, EntryId, InodeId};
use groundhog_engine::host::disk::DiskPath;

impl Disk {
    /// Hides the entries of a directory that is about to be removed.
    pub(super) fn hide_entries(&mut self, directory: InodeId) {
        let is_inside = |id: &EntryId| {
            let entry = &self.entries[*id];
            // The root has the empty path and lists itself as its directory, but it is not inside itself.
            entry.directory == directory && !entry.path.as_str().is_empty()
        };
        for id in self.name_index.values().copied().filter(is_inside).collect::<Vec<_>>() {
            assert!(self.entries[id].visible.is_none(), "only an empty directory is removed");
            self.name_index.swap_remove(&self.entries[id].path);
        }
    }

    /// The entry of a path in a given directory, even if that directory is no longer visible.
    pub(super) fn entry_in(&self, directory: InodeId, path: &str) -> Option<EntryId> {
        // Only names are compared, because the directory may have been renamed.
        let name = path.rsplit('/').next().unwrap_or_default();
        let is_match = |entry: &Entry| entry.directory == directory && entry.path.name() == name;
        let indexed = self.entry_id(path).filter(|id| is_match(&self.entries[*id]));
        // The index omits the entries of removed directories, so fall back to a scan.
        indexed.or_else(|| self.entries.iter().find(|(_, entry)| is_match(entry)).map(|(id, _)| id))
    }

    /// Drops the entries of a directory that can no longer reappear.
    pub(super) fn drop_entries_of(&mut self, directory: InodeId) {
        let inside = self.entries.iter().filter(|(_, entry)| entry.directory == directory);
        let inside: Vec<EntryId> = inside.map(|(id, _)| id).collect();
        inside.into_iter().for_each(|id| self.drop_entry(id));
    }

    /// Drops an entry whose directory can no longer reappear, and detaches it from its pending changes.
    pub(super) fn drop_entry(&mut self, id: EntryId) {
        for change in std::mem::take(&mut self.entries[id].changes) {
            self.detach(change, id);
        }
        self.set_visible(id, None);
        self.set_durable(id, None);
        self.entries.remove(id);
    }

    /// Rebuilds `name_index` after a power failure. Drops the entries of lost directories, and shows those of
    /// directories that reappeared or got their old names back.
    pub(super) fn rebuild_name_index(&mut self) {
        let reachable = self.reachable_directories(&|id| self.entries[id].durable);
        let lost = self.entries.iter().filter(|(_, entry)| !reachable.contains(&entry.directory));
        let lost: Vec<EntryId> = lost.map(|(id, _)| id).collect();
        lost.into_iter().for_each(|id| self.drop_entry(id));
        // Only the root keeps its path in any case.
        self.name_index.retain(|path, _| path.as_str().is_empty());
        self.index_entries(self.root, &DiskPath::root());
        // The order of the index must not depend on the shape of the tree.
        self.name_index.sort_unstable_by(|_, id, _, other| id.cmp(other));
    }
}
