//! Executes disk operations. Each takes effect in the page cache at once and stays pending until a flush.
//!
//! A failed operation changes nothing, except for a write that runs out of space and a failed flush. A fault
//! affects exactly one operation. A listing is complete and sorted by name. A directory has one lock. Handles
//! are never reused, so a closed or stale one cannot refer to another file.

use super::file_io::FlushScope;
use super::{Disk, INODE_BYTES, Request};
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

pub(super) type Outcome = Result<DiskAnswer, DiskErrorKind>;

/// A fault that makes one operation fail, lie or damage its data. Slow or stuck operations and write-backs
/// are the caller's responsibility.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpFault {
    /// The kind of fault.
    pub kind: DiskFault,
    /// The affected sector among those that a write touches, modulo their number.
    pub sector: u32,
    /// The flipped bit among those written, or the overwritten sector among those of all other files, modulo
    /// their number.
    pub place: u64,
}

impl From<DiskFault> for OpFault {
    fn from(kind: DiskFault) -> Self {
        Self { kind, sector: 0, place: 0 }
    }
}

/// The maximum number of open handles.
const OPEN_LIMIT: usize = 65_536;

/// What a handle may be used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Writing,
    Reading,
    ReadingAndWriting,
    Lock,
}

/// One open file.
#[derive(Clone, Debug)]
pub(super) struct OpenFile {
    pub(super) inode: u32,
    pub(super) path: DiskPath,
    pub(super) purpose: Purpose,
    /// Opened with `O_DSYNC`.
    pub(super) dsync: bool,
    /// Whether this handle has yet to report a flush that failed through another handle.
    pub(super) owes_error: bool,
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

    fn execute_checked(
        &mut self,
        request: &Request,
        fault: Option<&OpFault>,
    ) -> Result<DiskAnswer, DiskError> {
        let applies = |fault: &OpFault| request.is_affected_by(fault.kind, &[], self.is_dsync(request));
        assert!(fault.is_none_or(applies), "{fault:?} cannot strike {request:?}");
        self.execute(request, fault)
    }

    pub(crate) fn execute(
        &mut self,
        original: &Request,
        fault: Option<&OpFault>,
    ) -> Result<DiskAnswer, DiskError> {
        let folded = self.folded(original);
        let request = folded.as_ref().unwrap_or(original);
        self.operation += 1;
        self.limit_pending_names();
        let outcome = match fault.map(|fault| fault.kind) {
            Some(DiskFault::Error) => Err(DiskErrorKind::Io),
            Some(DiskFault::NoSpace) if request.operation() != DiskOperation::Flush => {
                Err(DiskErrorKind::NoSpace)
            }
            // The operation itself handles these faults, or the caller does.
            None
            | Some(DiskFault::NoSpace | DiskFault::FailedFlush | DiskFault::FailedDirectoryFlush { .. })
            | Some(DiskFault::LyingFlush | DiskFault::BadSector | DiskFault::FlippedBit)
            | Some(DiskFault::MisdirectedWrite | DiskFault::WriteBack)
            | Some(DiskFault::Slow { .. } | DiskFault::Stuck { .. }) => match request {
                Request::Basic(request) => self.perform(request, fault),
                Request::File(request) => self.perform_file(request, fault),
                Request::Link { from, to } => self.link(from, to),
            },
        };
        if let (Ok(_), Request::Basic(original)) = (&outcome, original) {
            self.update_spellings(original);
        }
        outcome.map_err(|kind| {
            let (operation, path) =
                request.describe(|file| self.handles.get(&file).map(|open| open.path.clone()));
            DiskError { kind, operation, path }
        })
    }

    fn perform_file(&mut self, request: &FileRequest, fault: Option<&OpFault>) -> Outcome {
        match request {
            FileRequest::OpenWith { path, options } => {
                self.open_with(path, *options, Purpose::ReadingAndWriting)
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

    fn perform(&mut self, request: &DiskRequest, fault: Option<&OpFault>) -> Outcome {
        let kind = fault.map(|fault| fault.kind);
        match request {
            DiskRequest::Create { path } => {
                self.open_with(path, OpenOptions::new().create(true).truncate(true), Purpose::Writing)
            }
            DiskRequest::Open { path } => self.open(path),
            DiskRequest::Write { file, offset, bytes } => self.write_at(*file, *offset, bytes, fault),
            DiskRequest::Flush { file } => self.flush_file(*file, FlushScope::All, kind),
            DiskRequest::Read { file } => self.read_at(*file, 0, usize::MAX),
            DiskRequest::Length { file } => self.length(*file).map(DiskAnswer::Length),
            DiskRequest::Rename { from, to } => self.rename(from, to),
            DiskRequest::Remove { path } => self.remove(path),
            DiskRequest::CreateDirectory { path } => self.create_directory(path),
            DiskRequest::List { path } => self.list(path),
            DiskRequest::FlushDirectory { path } => self.directory_flush(path, kind),
            DiskRequest::LockDirectory { path } => self.lock(path),
            DiskRequest::RemoveDirectory { path } => self.remove_directory(path),
        }
    }

    /// Creates a file or directory at an unused path in `directory`, if there is space for its inode.
    fn add(&mut self, path: &DiskPath, directory: u32, is_file: bool) -> Result<u32, DiskErrorKind> {
        if self.used_bytes + INODE_BYTES > self.capacity_bytes {
            return Err(DiskErrorKind::NoSpace);
        }
        let inode = self.new_inode(is_file);
        let entry = self.entry_for(path, directory);
        self.change_names(inode, None, Some(entry));
        Ok(inode)
    }

    fn open_with(&mut self, path: &DiskPath, options: OpenOptions, purpose: Purpose) -> Outcome {
        let directory = self.directory_of(path)?;
        let existing = match self.inode_at(path) {
            Some(_) if options.create_new => return Err(DiskErrorKind::AlreadyExists),
            Some(inode) if self.is_directory(inode) => return Err(DiskErrorKind::WrongKind),
            None if !options.may_create() => return Err(DiskErrorKind::NotFound),
            existing => existing,
        };
        self.may_change()?;
        self.may_open()?;
        let inode = match existing {
            Some(inode) => inode,
            None => self.add(path, directory, true)?,
        };
        if options.truncate {
            let operation = self.operation;
            self.content_mut(inode).set_len(operation, 0);
            self.record_truncation(inode, 0);
            self.update_used_bytes(inode);
        }
        Ok(self.handle(inode, path, purpose, options.dsync))
    }

    fn open(&mut self, path: &DiskPath) -> Outcome {
        let inode = self.file_at(path)?;
        self.may_open()?;
        Ok(self.handle(inode, path, Purpose::Reading, false))
    }

    /// The inode of the file at a path.
    pub(super) fn file_at(&self, path: &DiskPath) -> Result<u32, DiskErrorKind> {
        match self.inode_at(path) {
            Some(inode) if self.is_directory(inode) => Err(DiskErrorKind::WrongKind),
            Some(inode) => Ok(inode),
            None => self.directory_of(path).and(Err(DiskErrorKind::NotFound)),
        }
    }

    pub(super) fn writable(&self, file: FileHandle) -> Result<u32, DiskErrorKind> {
        let inode = self.opened_for(file, Purpose::Writing)?;
        self.may_change().map(|()| inode)
    }

    fn may_open(&self) -> Result<(), DiskErrorKind> {
        if self.handles.len() < OPEN_LIMIT { Ok(()) } else { Err(DiskErrorKind::Io) }
    }

    fn handle(&mut self, inode: u32, path: &DiskPath, purpose: Purpose, dsync: bool) -> DiskAnswer {
        self.add_reference(inode);
        self.last_handle += 1;
        let file = FileHandle(self.last_handle);
        self.handles.insert(file, OpenFile { inode, path: path.clone(), purpose, dsync, owes_error: false });
        DiskAnswer::File(file)
    }

    /// Closes a handle. Does nothing if it is not open.
    pub fn close(&mut self, file: FileHandle) {
        if let Some(open) = self.handles.remove(&file) {
            self.release(open.inode);
        }
    }

    pub(super) fn opened(&self, file: FileHandle) -> Result<u32, DiskErrorKind> {
        let open = self.handles.get(&file).filter(|open| open.purpose != Purpose::Lock);
        open.map(|open| open.inode).ok_or(DiskErrorKind::BadHandle)
    }

    /// The visible length of an open file.
    pub(crate) fn length(&self, file: FileHandle) -> Result<u64, DiskErrorKind> {
        Ok(self.content(self.opened(file)?).visible.len() as u64)
    }

    pub(super) fn opened_for(&self, file: FileHandle, purpose: Purpose) -> Result<u32, DiskErrorKind> {
        let open = self.handles.get(&file).ok_or(DiskErrorKind::BadHandle)?;
        let is_allowed = open.purpose == purpose || open.purpose == Purpose::ReadingAndWriting;
        if is_allowed { Ok(open.inode) } else { Err(DiskErrorKind::Io) }
    }

    pub(super) fn may_change(&self) -> Result<(), DiskErrorKind> {
        if self.read_only { Err(DiskErrorKind::ReadOnly) } else { Ok(()) }
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Outcome {
        self.directory_of(from)?;
        let directory = self.directory_of(to)?;
        let inode = self.file_at(from)?;
        let target = self.inode_at(to);
        if target.is_some_and(|target| self.is_directory(target)) {
            return Err(DiskErrorKind::WrongKind);
        }
        self.may_change()?;
        if from == to {
            return Ok(DiskAnswer::Done);
        }
        let from = self.entry_id(from.as_str());
        let to = self.entry_for(to, directory);
        self.change_names(inode, from, Some(to));
        Ok(DiskAnswer::Done)
    }

    fn remove(&mut self, path: &DiskPath) -> Outcome {
        let inode = self.file_at(path)?;
        self.may_change()?;
        self.change_names(inode, self.entry_id(path.as_str()), None);
        Ok(DiskAnswer::Done)
    }

    fn create_directory(&mut self, path: &DiskPath) -> Outcome {
        let directory = self.directory_of(path)?;
        if self.inode_at(path).is_some() {
            return Err(DiskErrorKind::AlreadyExists);
        }
        self.may_change()?;
        self.add(path, directory, false).map(|_| DiskAnswer::Done)
    }

    /// Removes an empty directory. Its durable and pending entries are hidden, and reappear with it if a
    /// power failure undoes the removal.
    fn remove_directory(&mut self, path: &DiskPath) -> Outcome {
        let inode = self.directory_at(path.as_str())?;
        if path.as_str().is_empty() || self.names_in(path).next().is_some() {
            return Err(DiskErrorKind::WrongKind);
        }
        self.may_change()?;
        self.hide_entries(inode);
        self.change_names(inode, self.entry_id(path.as_str()), None);
        Ok(DiskAnswer::Done)
    }

    fn list(&self, path: &DiskPath) -> Outcome {
        self.directory_at(path.as_str())?;
        let entry = |(path, inode): (&DiskPath, u32)| {
            let length = self.inodes[inode].file.as_ref().map(|content| content.visible.len() as u64);
            let kind = if length.is_some() { EntryKind::File } else { EntryKind::Directory };
            DirectoryEntry { name: self.listed_name(path), kind, length }
        };
        let mut entries: Vec<_> = self.names_in(path).map(entry).collect();
        entries.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        Ok(DiskAnswer::Entries(entries))
    }

    fn directory_flush(&mut self, path: &DiskPath, fault: Option<DiskFault>) -> Outcome {
        let directory = self.directory_at(path.as_str())?;
        self.may_change()?;
        match fault {
            Some(DiskFault::FailedDirectoryFlush { read_only }) => {
                self.fail_names(directory);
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

    fn lock(&mut self, path: &DiskPath) -> Outcome {
        let directory = self.directory_at(path.as_str())?;
        self.may_open()?;
        if self.handles.values().any(|open| open.inode == directory && open.purpose == Purpose::Lock) {
            return Err(DiskErrorKind::Locked);
        }
        Ok(self.handle(directory, path, Purpose::Lock, false))
    }
}
