//! Executes disk operations. Each takes effect in the page cache at once and stays pending until a flush.
//!
//! A failed operation changes nothing, except for a write that runs out of space and a failed flush. A fault
//! affects exactly one operation. A listing is complete and sorted by name. A directory has one lock. Handles
//! are never reused, so a closed or stale one cannot refer to another file.
//!
//! Operations on names and handles are implemented here. Reads, writes and file flushes are in `file_io`.

use super::file_io::FlushScope;
use super::{Disk, INODE_BYTES, InodeId, Request};
use crate::plan::{DiskFault, DiskOperation};
use groundhog_engine::host::disk::{
    DirectoryEntry, DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, EntryKind, FileHandle,
    FileRequest, OpenOptions,
};

/// Whether an operation can change what the next boot finds.
pub const fn changes_the_disk(request: &DiskRequest) -> bool {
    !matches!(
        request,
        DiskRequest::Open { .. }
            | DiskRequest::Read { .. }
            | DiskRequest::Length { .. }
            | DiskRequest::List { .. }
            | DiskRequest::LockDirectory { .. }
    )
}

/// The result of an operation, before its name and path are added to an error.
pub(super) type Outcome = Result<DiskAnswer, DiskErrorKind>;

/// A fault that makes one operation fail, lie or damage its data. Slow or stuck operations and write-backs
/// are the caller's responsibility.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpFault {
    /// The kind of fault.
    pub kind: DiskFault,
    /// The affected sector among those that a write touches, modulo their number.
    pub sector: u32,
    /// For a flipped bit, its index among the written bits. For a misdirected write, the index of the
    /// overwritten sector among those of all other files. Both are taken modulo their number.
    pub place: u64,
}

impl From<DiskFault> for OpFault {
    fn from(kind: DiskFault) -> Self {
        Self { kind, sector: 0, place: 0 }
    }
}

/// The maximum number of open handles.
const OPEN_HANDLES_MAX: usize = 65_536;

/// What a handle may be used for.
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
    /// Opened with `O_DSYNC`.
    pub(super) dsync: bool,
    /// Whether this handle has yet to report a flush that failed through another handle.
    pub(super) has_unreported_error: bool,
}

impl OpenFile {
    fn new(inode: InodeId, path: &DiskPath, access: Access) -> Self {
        Self { inode, path: path.clone(), access, dsync: false, has_unreported_error: false }
    }
}

impl Disk {
    /// Executes one operation completely, with `fault` applied to it.
    ///
    /// # Errors
    /// The operation's [`DiskError`].
    ///
    /// # Panics
    /// If the fault does not apply to this kind of operation. See [`DiskFault::strikes`].
    pub fn apply(&mut self, request: &DiskRequest, fault: Option<&OpFault>) -> Result<DiskAnswer, DiskError> {
        self.execute_checked(&Request::Basic(request.clone()), fault)
    }

    /// Like [`Disk::apply`], for a [`FileRequest`].
    ///
    /// # Errors
    /// The operation's [`DiskError`].
    ///
    /// # Panics
    /// If the fault does not apply to this kind of operation.
    pub fn apply_file(
        &mut self,
        request: &FileRequest,
        fault: Option<&OpFault>,
    ) -> Result<DiskAnswer, DiskError> {
        self.execute_checked(&Request::File(request.clone()), fault)
    }

    /// Like [`Disk::execute`], but panics if the fault does not apply to the request.
    fn execute_checked(
        &mut self,
        request: &Request,
        fault: Option<&OpFault>,
    ) -> Result<DiskAnswer, DiskError> {
        // A plan can restrict a fault to a list of operations. An empty list restricts nothing.
        let no_filter = [];
        let applies =
            |fault: &OpFault| request.is_affected_by(fault.kind, &no_filter, self.is_dsync(request));
        assert!(fault.is_none_or(applies), "{fault:?} cannot strike {request:?}");
        self.execute(request, fault)
    }

    /// Numbers and executes one operation, with `fault` applied to it.
    pub(crate) fn execute(
        &mut self,
        original: &Request,
        fault: Option<&OpFault>,
    ) -> Result<DiskAnswer, DiskError> {
        // A volume that ignores case looks paths up in lower case, but keeps their spelling for listings.
        let lowercased = self.with_lowercase_paths(original);
        let request = lowercased.as_ref().unwrap_or(original);
        self.latest_operation += 1;
        // If too many name changes are pending, this writes back the older ones, as a kernel would.
        self.limit_pending_names();
        let outcome = match fault.map(|fault| fault.kind) {
            Some(DiskFault::Error) => Err(DiskErrorKind::Io),
            // A flush handles `NoSpace` itself, because failing changes the state of its file.
            Some(DiskFault::NoSpace) if request.operation() != DiskOperation::Flush => {
                Err(DiskErrorKind::NoSpace)
            }
            // The operation itself handles these faults, or the caller does.
            None
            | Some(DiskFault::NoSpace | DiskFault::FailedFlush | DiskFault::FailedDirectoryFlush { .. })
            | Some(DiskFault::LyingFlush | DiskFault::BadSector | DiskFault::FlippedBit)
            | Some(DiskFault::MisdirectedWrite | DiskFault::WriteBack)
            | Some(DiskFault::Slow { .. } | DiskFault::Stuck { .. }) => match request {
                Request::Basic(request) => self.execute_basic(request, fault),
                Request::File(request) => self.execute_file(request, fault),
                Request::Link { from, to } => self.link(from, to),
            },
        };
        if let (Ok(_), Request::Basic(original)) = (&outcome, original) {
            self.update_spellings(original);
        }
        outcome.map_err(|kind| {
            let (operation, path) = request.describe(|file| self.path_of_handle(file));
            DiskError { kind, operation, path }
        })
    }

    fn execute_file(&mut self, request: &FileRequest, fault: Option<&OpFault>) -> Outcome {
        match request {
            FileRequest::OpenWith { path, options } => {
                self.open_with(path, *options, Access::ReadingAndWriting)
            }
            FileRequest::Append { file, bytes } => {
                self.write_at(*file, self.length(*file)?, bytes, fault)?;
                self.length(*file).map(DiskAnswer::Length)
            }
            FileRequest::ReadAt { file, offset, length } => self.read_at(*file, *offset, *length),
            FileRequest::SetLen { file, length } => self.set_len(*file, *length),
            FileRequest::FlushData { file } => {
                self.flush_file(*file, FlushScope::Data, fault.map(|fault| fault.kind))
            }
            other => unreachable!("the simulated disk does not implement {other:?}"),
        }
    }

    fn execute_basic(&mut self, request: &DiskRequest, fault: Option<&OpFault>) -> Outcome {
        let fault_kind = fault.map(|fault| fault.kind);
        match request {
            DiskRequest::Create { path } => {
                self.open_with(path, OpenOptions::new().create(true).truncate(true), Access::Writing)
            }
            DiskRequest::Open { path } => self.open(path),
            DiskRequest::Write { file, offset, bytes } => self.write_at(*file, *offset, bytes, fault),
            DiskRequest::Flush { file } => self.flush_file(*file, FlushScope::All, fault_kind),
            DiskRequest::Read { file } => self.read_at(*file, 0, usize::MAX),
            DiskRequest::Length { file } => self.length(*file).map(DiskAnswer::Length),
            DiskRequest::Rename { from, to } => self.rename(from, to),
            DiskRequest::Remove { path } => self.remove(path),
            DiskRequest::CreateDirectory { path } => self.create_directory(path),
            DiskRequest::List { path } => self.list(path),
            DiskRequest::FlushDirectory { path } => self.execute_directory_flush(path, fault_kind),
            DiskRequest::LockDirectory { path } => self.lock_directory(path),
            DiskRequest::RemoveDirectory { path } => self.remove_directory(path),
        }
    }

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

    fn open_with(&mut self, path: &DiskPath, options: OpenOptions, access: Access) -> Outcome {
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

    fn open(&mut self, path: &DiskPath) -> Outcome {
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

    /// The inode of an open file, if both the handle and the file system allow writing.
    pub(super) fn writable_inode(&self, file: FileHandle) -> Result<InodeId, DiskErrorKind> {
        let inode = self.inode_with_access(file, Access::Writing)?;
        self.ensure_not_read_only().map(|()| inode)
    }

    fn ensure_handle_available(&self) -> Result<(), DiskErrorKind> {
        if self.handles.len() < OPEN_HANDLES_MAX { Ok(()) } else { Err(DiskErrorKind::Io) }
    }

    fn new_handle(&mut self, open: OpenFile) -> DiskAnswer {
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

    /// The visible length of an open file.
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

    pub(super) fn ensure_not_read_only(&self) -> Result<(), DiskErrorKind> {
        if self.read_only { Err(DiskErrorKind::ReadOnly) } else { Ok(()) }
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Outcome {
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

    fn remove(&mut self, path: &DiskPath) -> Outcome {
        let inode = self.file_at(path)?;
        self.ensure_not_read_only()?;
        self.change_names(inode, self.entry_id(path.as_str()), None);
        Ok(DiskAnswer::Done)
    }

    fn create_directory(&mut self, path: &DiskPath) -> Outcome {
        let directory = self.directory_of(path)?;
        if self.inode_at(path).is_some() {
            return Err(DiskErrorKind::AlreadyExists);
        }
        self.ensure_not_read_only()?;
        self.create_inode_at(path, directory, EntryKind::Directory).map(|_| DiskAnswer::Done)
    }

    /// Removes an empty directory. Its durable and pending entries are hidden, and reappear with it if a
    /// power failure undoes the removal.
    fn remove_directory(&mut self, path: &DiskPath) -> Outcome {
        let inode = self.directory_at(path.as_str())?;
        let is_root = path.as_str().is_empty();
        if is_root || self.names_in(path).next().is_some() {
            return Err(DiskErrorKind::WrongKind);
        }
        self.ensure_not_read_only()?;
        self.hide_entries(inode);
        self.change_names(inode, self.entry_id(path.as_str()), None);
        Ok(DiskAnswer::Done)
    }

    fn list(&self, path: &DiskPath) -> Outcome {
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

    fn execute_directory_flush(&mut self, path: &DiskPath, fault: Option<DiskFault>) -> Outcome {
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

    fn lock_directory(&mut self, path: &DiskPath) -> Outcome {
        let directory = self.directory_at(path.as_str())?;
        self.ensure_handle_available()?;
        if self.handles.values().any(|open| open.inode == directory && open.access == Access::Lock) {
            return Err(DiskErrorKind::Locked);
        }
        Ok(self.new_handle(OpenFile::new(directory, path, Access::Lock)))
    }
}
