//! The operations that take a path: opening, renaming and removing files, and all operations on directories.
//!
//! A listing is complete and sorted by name. A directory has one lock.

use super::handles::{Access, OpenFile};
use super::operations::Outcome;
use super::{Disk, INODE_BYTES, InodeId};
use crate::plan::DiskFault;
use groundhog_engine::host::disk::{
    DirectoryEntry, DiskAnswer, DiskErrorKind, DiskPath, EntryKind, OpenOptions,
};

impl Disk {
    /// Creates a file or directory at an unused path in `directory`, if there is space for its inode.
    fn create_inode_at(
        &mut self,
        path: &DiskPath,
        directory: InodeId,
        kind: EntryKind,
    ) -> Result<InodeId, DiskErrorKind> {
        if self.used_bytes + INODE_BYTES > self.capacity_bytes {
            return Err(DiskErrorKind::NoSpace);
        }
        let inode = self.new_inode(kind);
        let entry = self.get_or_create_entry(path, directory);
        // A creation moves the inode from no entry to one. A removal does the reverse.
        self.change_names(inode, None, Some(entry));
        Ok(inode)
    }

    pub(super) fn open_with(&mut self, path: &DiskPath, options: OpenOptions, access: Access) -> Outcome {
        let directory = self.directory_of(path)?;
        let existing = match self.inode_at(path) {
            Some(_) if options.create_new => return Err(DiskErrorKind::AlreadyExists),
            Some(inode) if self.is_directory(inode) => return Err(DiskErrorKind::WrongKind),
            None if !options.may_create() => return Err(DiskErrorKind::NotFound),
            existing => existing,
        };
        self.ensure_not_read_only()?;
        self.ensure_handle_available()?;
        let inode = match existing {
            Some(inode) => inode,
            None => self.create_inode_at(path, directory, EntryKind::File)?,
        };
        if options.truncate {
            let operation = self.latest_operation;
            self.content_mut(inode).set_len(operation, 0);
            // The truncation also removes any damage that a fault had done to the file.
            self.record_truncation(inode, 0);
            self.update_used_bytes(inode);
        }
        Ok(self.new_handle(OpenFile { dsync: options.dsync, ..OpenFile::new(inode, path, access) }))
    }

    pub(super) fn open_for_reading(&mut self, path: &DiskPath) -> Outcome {
        let inode = self.file_at(path)?;
        self.ensure_handle_available()?;
        Ok(self.new_handle(OpenFile::new(inode, path, Access::Reading)))
    }

    /// The inode of the file at a path.
    pub(super) fn file_at(&self, path: &DiskPath) -> Result<InodeId, DiskErrorKind> {
        match self.inode_at(path) {
            Some(inode) if self.is_directory(inode) => Err(DiskErrorKind::WrongKind),
            Some(inode) => Ok(inode),
            // An error about an ancestor takes precedence.
            None => self.directory_of(path).and(Err(DiskErrorKind::NotFound)),
        }
    }

    pub(super) fn rename_file(&mut self, from: &DiskPath, to: &DiskPath) -> Outcome {
        // Errors about either directory take precedence over a missing source file.
        self.directory_of(from)?;
        let directory = self.directory_of(to)?;
        let inode = self.file_at(from)?;
        let target = self.inode_at(to);
        if target.is_some_and(|target| self.is_directory(target)) {
            return Err(DiskErrorKind::WrongKind);
        }
        self.ensure_not_read_only()?;
        if from == to {
            return Ok(DiskAnswer::Done);
        }
        let from_entry = self.entry_id(from.as_str());
        let to_entry = self.get_or_create_entry(to, directory);
        self.change_names(inode, from_entry, Some(to_entry));
        Ok(DiskAnswer::Done)
    }

    pub(super) fn remove(&mut self, path: &DiskPath) -> Outcome {
        let inode = self.file_at(path)?;
        self.ensure_not_read_only()?;
        self.change_names(inode, self.entry_id(path.as_str()), None);
        Ok(DiskAnswer::Done)
    }

    pub(super) fn create_directory(&mut self, path: &DiskPath) -> Outcome {
        let directory = self.directory_of(path)?;
        if self.inode_at(path).is_some() {
            return Err(DiskErrorKind::AlreadyExists);
        }
        self.ensure_not_read_only()?;
        self.create_inode_at(path, directory, EntryKind::Directory).map(|_| DiskAnswer::Done)
    }

    /// Removes a directory that is empty to readers. Its files may still be on the medium, if their removal
    /// is pending. Their entries are therefore only hidden, and reappear if a power failure restores the
    /// directory.
    pub(super) fn remove_directory(&mut self, path: &DiskPath) -> Outcome {
        let inode = self.directory_at(path.as_str())?;
        let is_root = path.as_str().is_empty();
        // `WrongKind` is also the error for a directory that is not empty.
        if is_root || self.names_in(path).next().is_some() {
            return Err(DiskErrorKind::WrongKind);
        }
        self.ensure_not_read_only()?;
        self.hide_entries(inode);
        self.change_names(inode, self.entry_id(path.as_str()), None);
        Ok(DiskAnswer::Done)
    }

    pub(super) fn list(&self, path: &DiskPath) -> Outcome {
        self.directory_at(path.as_str())?;
        let entry = |(path, inode): (&DiskPath, InodeId)| {
            let length = self.inodes[inode].file.as_ref().map(|content| content.visible.len() as u64);
            let kind = if length.is_some() { EntryKind::File } else { EntryKind::Directory };
            DirectoryEntry { name: self.listed_name(path), kind, length }
        };
        let mut entries: Vec<_> = self.names_in(path).map(entry).collect();
        entries.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        Ok(DiskAnswer::Entries(entries))
    }

    pub(super) fn execute_directory_flush(&mut self, path: &DiskPath, fault: Option<DiskFault>) -> Outcome {
        let directory = self.directory_at(path.as_str())?;
        self.ensure_not_read_only()?;
        match fault {
            Some(DiskFault::FailedDirectoryFlush { read_only }) => {
                self.fail_directory_flush(directory);
                self.read_only = read_only;
                Err(DiskErrorKind::Io)
            }
            Some(DiskFault::LyingFlush) => {
                self.record_lying_directory_flush(directory);
                Ok(DiskAnswer::Done)
            }
            _ => {
                self.flush_names(directory);
                Ok(DiskAnswer::Done)
            }
        }
    }

    pub(super) fn lock_directory(&mut self, path: &DiskPath) -> Outcome {
        let directory = self.directory_at(path.as_str())?;
        self.ensure_handle_available()?;
        if self.handles.values().any(|open| open.inode == directory && open.access == Access::Lock) {
            return Err(DiskErrorKind::Locked);
        }
        Ok(self.new_handle(OpenFile::new(directory, path, Access::Lock)))
    }
}
