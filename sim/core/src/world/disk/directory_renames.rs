//! Directory renames.
//!
//! Like the rename of a file, it is one name change. The entries inside belong to the directory's inode, so
//! they move with it and keep their pending changes. Only their paths are rewritten: at the rename, and again
//! after a power failure, which may have undone it.

use super::operations::Outcome;
use super::{Disk, EntryId, InodeId};
use crate::plan::DiskProfile;
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, DiskPath};

impl Disk {
    /// Moves the directory at `from` to `to`, which must be free or an empty directory.
    pub(super) fn rename_directory(&mut self, from: &DiskPath, to: &DiskPath) -> Outcome {
        let inode = self.directory_at(from.as_str())?;
        let parent = self.directory_of(to)?;
        self.ensure_not_read_only()?;
        if from == to {
            return Ok(DiskAnswer::Done);
        }
        let replaced = self.inode_at(to);
        let is_into_itself = std::iter::successors(to.parent(), DiskPath::parent).any(|above| above == *from);
        let is_occupied = replaced.is_some_and(|other| !self.is_directory(other));
        if is_into_itself || is_occupied || self.names_in(to).next().is_some() {
            return Err(DiskErrorKind::WrongKind);
        }
        if self.directory_of(from)? != parent {
            self.settle_directory_move();
        }
        if let Some(replaced) = replaced {
            self.hide_entries(replaced);
        }
        let to_entry = self.get_or_create_entry(to, parent);
        self.change_names(inode, self.entry_id(from.as_str()), Some(to_entry));
        self.index_entries(inode, to);
        Ok(DiskAnswer::Done)
    }

    pub(super) fn has_pending_directory_rename(&self) -> bool {
        self.name_changes.values().any(|change| self.is_directory(change.inode) && !change.creates)
    }

    /// Settles the pending move of a directory to another parent, if there is one. If such moves could
    /// survive independently, two directories could end up inside each other.
    fn settle_directory_move(&mut self) {
        let pending_move = self.name_changes.iter().find(|(_, change)| {
            let [old_parent, new_parent] = change.directory_numbers;
            old_parent != new_parent && self.is_directory(change.inode)
        });
        let Some((&last, _)) = pending_move else { return };
        // The journal of the `ordered` profile is written in order.
        let first = if self.profile == DiskProfile::Ordered { 0 } else { last };
        let due: Vec<u64> = self.name_changes.range(first..=last).map(|(operation, _)| *operation).collect();
        for operation in due {
            if self.name_changes.contains_key(&operation) {
                self.settle_with_dependencies(operation);
            }
        }
    }

    /// Gives everything below a visible directory its path below `path`, in the entry and in `name_index`.
    pub(super) fn index_entries(&mut self, directory: InodeId, path: &DiskPath) {
        // The root lists itself as its directory.
        let inside = self
            .entries
            .iter()
            .filter(|(_, entry)| entry.directory == directory && !entry.path.as_str().is_empty());
        for id in inside.map(|(id, _)| id).collect::<Vec<EntryId>>() {
            let entry = &mut self.entries[id];
            if self.name_index.get(&entry.path) == Some(&id) {
                self.name_index.swap_remove(&entry.path);
            }
            entry.path = path.join(entry.path.name());
            self.name_index.insert(entry.path.clone(), id);
            if let Some(inode) = self.entries[id].visible.filter(|inode| self.is_directory(*inode)) {
                self.index_entries(inode, &self.entries[id].path.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Dice;
    use crate::world::disk::tests::path;
    use crate::world::disk::{DiskConfig, Request};
    use groundhog_engine::host::disk::DiskRequest;

    /// A disk with the durable file `a/sub/file` and the empty directory `b`.
    fn disk(profile: DiskProfile) -> Disk {
        let directories = ["a", "a/sub", "b"].map(path).into();
        let mut disk = Disk::new(DiskConfig { profile, capacity_bytes: None, directories, tag: |_| None });
        disk.add_durable(&path("a/sub/file"), Some(Default::default()));
        disk
    }

    fn rename(disk: &mut Disk, from: &str, to: &str) -> Result<(), DiskErrorKind> {
        let request = Request::RenameDirectory { from: path(from), to: path(to) };
        disk.execute(&request, None).map(drop).map_err(|error| error.kind)
    }

    fn paths(disk: &Disk) -> Vec<String> {
        disk.snapshot(&DiskPath::root()).keys().map(DiskPath::to_string).collect()
    }

    #[test]
    fn a_lost_rename_takes_later_changes_back_to_the_old_name() {
        let mut disk = disk(DiskProfile::Strict);
        rename(&mut disk, "a", "b").unwrap();
        disk.apply(&DiskRequest::Create { path: path("b/new") }, None).unwrap();
        // This makes the new file durable, but not the rename.
        disk.apply(&DiskRequest::FlushDirectory { path: path("b") }, None).unwrap();
        let mut flushed = disk.clone();
        disk.power_failure(&mut |_| false);
        assert_eq!(paths(&disk), ["a", "a/new", "a/sub", "a/sub/file", "b"]);
        assert_eq!(disk.lost_operations()[0].to_string(), "rename of a to b");

        flushed.apply(&DiskRequest::FlushDirectory { path: DiskPath::root() }, None).unwrap();
        flushed.power_failure(&mut |_| false);
        assert_eq!(paths(&flushed), ["b", "b/new", "b/sub", "b/sub/file"]);
    }

    #[test]
    fn the_predicted_images_of_a_pending_rename_are_those_that_a_power_failure_leaves() {
        let mut disk = disk(DiskProfile::Strict);
        rename(&mut disk, "a", "c").unwrap();
        let real = [false, true].map(|survives| {
            let mut failed = disk.clone();
            failed.power_failure(&mut |_| survives);
            failed.state(&|_| false)
        });
        let predicted = disk.images(&|_| false, 16).images;
        assert!(predicted.len() == 2 && real.iter().all(|state| predicted.contains_key(state)));
    }

    #[test]
    fn the_target_must_be_an_empty_directory_outside_the_source() {
        for (from, to) in [("b", "a"), ("b", "a/sub/file"), ("a", "a/sub/a"), ("a/sub/file", "c")] {
            assert_eq!(rename(&mut disk(DiskProfile::Ordered), from, to), Err(DiskErrorKind::WrongKind));
        }
    }

    #[test]
    fn random_changes_and_power_failures_leave_a_tree() {
        const NAMES: [&str; 9] = ["a", "b", "c", "a/a", "a/sub", "b/a", "b/sub", "c/a", "a/sub/a"];
        for seed in 0..2_000 {
            let mut dice = Dice::new(seed, "directory-renames", 0);
            let mut disk = disk(if seed % 2 == 0 { DiskProfile::Strict } else { DiskProfile::Ordered });
            for _ in 0..60 {
                let [from, to] = [(); 2].map(|()| NAMES[dice.below(NAMES.len() as u64) as usize]);
                // Many of the operations fail, and then change nothing.
                match dice.below(16) {
                    0 | 1 => _ = disk.apply(&DiskRequest::CreateDirectory { path: path(from) }, None),
                    2 => _ = disk.apply(&DiskRequest::RemoveDirectory { path: path(from) }, None),
                    3 => _ = disk.apply(&DiskRequest::FlushDirectory { path: path(from) }, None),
                    4 => _ = disk.power_failure(&mut |_| dice.below(2) == 0),
                    _ => _ = rename(&mut disk, from, to),
                }
                let paths = paths(&disk);
                let mut inodes: Vec<_> = paths.iter().map(|name| disk.inode_number(&path(name))).collect();
                inodes.sort_unstable();
                inodes.dedup();
                assert_eq!(inodes.len(), paths.len(), "seed {seed}: {paths:?}");
                let visible = disk.name_index.values().filter(|id| disk.entries[**id].visible.is_some());
                // The index also has the root.
                assert_eq!(visible.count(), paths.len() + 1, "seed {seed}: {paths:?}");
            }
        }
    }
}
