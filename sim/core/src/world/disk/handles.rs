//! The table of open files and directory locks. Handles are never reused, so a closed or stale one cannot
//! refer to another file. Each handle holds a reference to its inode, so a removed file lasts until it is
//! closed.

use super::{Disk, InodeId};
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, DiskPath, FileHandle};

/// A program that leaks handles gets an error at this many, instead of growing the table without bound.
const OPEN_HANDLES_MAX: usize = 65_536;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Writing,
    Reading,
    ReadingAndWriting,
    Lock,
}

/// The state of one handle: an open file, or a directory lock.
#[derive(Clone, Debug)]
pub(super) struct OpenFile {
    pub(super) inode: InodeId,
    pub(super) path: DiskPath,
    pub(super) access: Access,
    pub(super) dsync: bool,
    /// Whether this handle has yet to report a flush that failed through another handle.
    pub(super) has_unreported_error: bool,
}

impl OpenFile {
    pub(super) fn new(inode: InodeId, path: &DiskPath, access: Access) -> Self {
        Self { inode, path: path.clone(), access, dsync: false, has_unreported_error: false }
    }
}

impl Disk {
    /// The inode of an open file, if both the handle and the file system allow writing.
    pub(super) fn writable_inode(&self, file: FileHandle) -> Result<InodeId, DiskErrorKind> {
        let inode = self.inode_with_access(file, Access::Writing)?;
        self.ensure_not_read_only().map(|()| inode)
    }

    pub(super) fn ensure_handle_available(&self) -> Result<(), DiskErrorKind> {
        if self.handles.len() < OPEN_HANDLES_MAX { Ok(()) } else { Err(DiskErrorKind::Io) }
    }

    pub(super) fn new_handle(&mut self, open: OpenFile) -> DiskAnswer {
        self.add_reference(open.inode);
        self.last_handle += 1;
        let file = FileHandle(self.last_handle);
        self.handles.insert(file, open);
        DiskAnswer::File(file)
    }

    /// Closes a handle. Does nothing if it is not open.
    pub fn close(&mut self, file: FileHandle) {
        if let Some(open) = self.handles.remove(&file) {
            self.release(open.inode);
        }
    }

    /// The inode of an open file. A directory lock is not a valid handle here.
    pub(super) fn inode_of_handle(&self, file: FileHandle) -> Result<InodeId, DiskErrorKind> {
        let open = self.handles.get(&file).filter(|open| open.access != Access::Lock);
        open.map(|open| open.inode).ok_or(DiskErrorKind::BadHandle)
    }

    /// The length of an open file as a reader sees it, including unflushed changes.
    pub(crate) fn length(&self, file: FileHandle) -> Result<u64, DiskErrorKind> {
        Ok(self.content(self.inode_of_handle(file)?).visible.len() as u64)
    }

    /// The inode of an open file, if the handle allows this access.
    pub(super) fn inode_with_access(
        &self,
        file: FileHandle,
        access: Access,
    ) -> Result<InodeId, DiskErrorKind> {
        let open = self.handles.get(&file).ok_or(DiskErrorKind::BadHandle)?;
        let is_allowed = open.access == access || open.access == Access::ReadingAndWriting;
        if is_allowed { Ok(open.inode) } else { Err(DiskErrorKind::Io) }
    }
}
