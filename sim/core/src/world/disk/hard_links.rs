//! Hard links. A link is a name change like a creation, for a file that already has a name.
//!
//! Only external programs make links. Like any name change, a link can be lost until it is flushed.

use super::operations::Outcome;
use super::{Disk, InodeId};
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, DiskPath};

impl Disk {
    /// Gives the file at `from` the additional name `to`, which must be free.
    pub(super) fn link(&mut self, from: &DiskPath, to: &DiskPath) -> Outcome {
        let inode = self.file_at(from)?;
        let directory = self.directory_of(to)?;
        if self.inode_at(to).is_some() {
            return Err(DiskErrorKind::AlreadyExists);
        }
        self.ensure_not_read_only()?;
        let entry = self.get_or_create_entry(to, directory);
        // Unlike a rename, a link frees no name.
        self.change_names(inode, None, Some(entry));
        // `change_names` has stored the unflushed change under the number of this operation.
        if let Some(change) = self.name_changes.get_mut(&self.latest_operation) {
            change.is_link = true;
        }
        Ok(DiskAnswer::Done)
    }

    /// Whether the file keeps at least one name if all unflushed name changes are lost.
    pub(super) fn has_durable_name(&self, inode: InodeId) -> bool {
        self.entries.iter().any(|(_, entry)| entry.durable == Some(inode))
    }

    /// The inode number at a path. All names of one file share it.
    pub fn inode_number(&self, path: &DiskPath) -> Option<u64> {
        self.inode_at(path).map(|inode| self.inodes[inode].number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::DiskProfile;
    use crate::world::disk::tests::{DiskExt, config, path};
    use crate::world::disk::{Choice, DiskConfig, LostKind, Request};
    use groundhog_engine::host::disk::{DiskRequest, FileHandle};

    /// A disk with the durable file `a`, and the unflushed link `b` to it.
    fn disk_with_pending_link(profile: DiskProfile) -> (Disk, FileHandle) {
        let mut disk = Disk::new(DiskConfig { directories: Vec::new(), ..config(profile) });
        let file = disk.create("a");
        disk.flush_directory("");
        disk.execute(&Request::Link { from: path("a"), to: path("b") }, None).unwrap();
        (disk, file)
    }

    #[test]
    fn both_names_share_the_content_and_a_lost_link_loses_none_of_it() {
        let (mut disk, file) = disk_with_pending_link(DiskProfile::Strict);
        disk.apply(&DiskRequest::Write { file, offset: 0, bytes: "x".into() }, None).unwrap();
        assert_eq!(disk.visible(&path("b")).unwrap(), "x");
        assert_eq!(disk.inode_number(&path("a")), disk.inode_number(&path("b")));
        // The write survives, but the link does not.
        disk.power_failure(&mut |choice| !matches!(choice, Choice::Name { .. }));
        assert_eq!(disk.visible(&path("a")), Some("x".into()));
        assert_eq!(disk.visible(&path("b")), None);
        // A lost link is reported like a lost creation.
        assert_eq!(Vec::from_iter(disk.lost_operations().iter().map(|lost| &lost.kind)), [&LostKind::Create]);
    }

    #[test]
    fn on_ext4_an_fsync_of_the_file_commits_its_link_and_an_fdatasync_does_not() {
        for is_fsync in [true, false] {
            let (mut disk, file) = disk_with_pending_link(DiskProfile::Ordered);
            let fsync = Request::Basic(DiskRequest::Flush { file });
            let flush = if is_fsync { fsync } else { Request::Basic(DiskRequest::FlushData { file }) };
            disk.execute(&flush, None).unwrap();
            // Every unflushed change is lost.
            disk.power_failure(&mut |_| false);
            assert_eq!(disk.visible(&path("b")).is_some(), is_fsync);
        }
    }

    #[test]
    fn a_link_never_replaces_a_name_and_outlives_the_first_one() {
        let (mut disk, _) = disk_with_pending_link(DiskProfile::Strict);
        let second_link = disk.execute(&Request::Link { from: path("a"), to: path("b") }, None);
        assert_eq!(second_link.unwrap_err().kind, DiskErrorKind::AlreadyExists);
        disk.apply(&DiskRequest::Remove { path: path("a") }, None).unwrap();
        disk.apply(&DiskRequest::FlushDirectory { path: DiskPath::root() }, None).unwrap();
        disk.power_failure(&mut |_| false);
        assert_eq!(Vec::from_iter(disk.snapshot(&DiskPath::root()).into_keys()), [path("b")]);
    }
}
