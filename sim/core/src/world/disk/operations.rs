//! Executes disk operations. Each takes effect in the page cache at once and stays pending until a flush.
//!
//! This file numbers each operation and dispatches it: to `file_io` if it acts on an open file, and to
//! `path_operations` if it acts on a path. A fault affects exactly one operation. A failed operation changes
//! nothing, except for a write that runs out of space and a failed flush.

use super::file_io::FlushScope;
use super::handles::Access;
use super::{Disk, Request};
use crate::plan::{DiskFault, DiskOperation};
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskRequest, OpenOptions};

/// Whether an operation can change what the next boot finds.
pub fn changes_the_disk(request: &DiskRequest) -> bool {
    use DiskOperation::{Length, List, LockDirectory, Open, Read};
    !matches!(request.into(), Open | Read | Length | List | LockDirectory)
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

impl Disk {
    /// Executes one operation completely, with `fault` applied to it.
    ///
    /// # Errors
    /// The operation's [`DiskError`].
    ///
    /// # Panics
    /// If the fault does not apply to this kind of operation. See [`DiskFault::strikes`].
    pub fn apply(&mut self, request: &DiskRequest, fault: Option<&OpFault>) -> Result<DiskAnswer, DiskError> {
        let request = Request::Basic(request.clone());
        // A plan can restrict a fault to a list of operations. An empty list restricts nothing.
        let applies = |fault: &OpFault| request.is_affected_by(fault.kind, &[], self.is_dsync(&request));
        assert!(fault.is_none_or(applies), "{fault:?} cannot strike {request:?}");
        self.execute(&request, fault)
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
                Request::Link { from, to } => self.link(from, to),
                Request::RenameDirectory { from, to } => self.rename_directory(from, to),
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

    fn execute_basic(&mut self, request: &DiskRequest, fault: Option<&OpFault>) -> Outcome {
        let fault_kind = fault.map(|fault| fault.kind);
        match request {
            DiskRequest::Create { path } => {
                self.open_with(path, OpenOptions::new().create(true).truncate(true), Access::Writing)
            }
            DiskRequest::Open { path } => self.open_for_reading(path),
            DiskRequest::Write { file, offset, bytes } => self.write_at(*file, *offset, bytes, fault),
            DiskRequest::Flush { file } => self.flush_file(*file, FlushScope::All, fault_kind),
            DiskRequest::Read { file } => self.read_at(*file, 0, usize::MAX),
            DiskRequest::Length { file } => self.length(*file).map(DiskAnswer::Length),
            DiskRequest::Rename { from, to } if self.directory_at(from.as_str()).is_ok() => {
                self.rename_directory(from, to)
            }
            DiskRequest::Rename { from, to } => self.rename_file(from, to),
            DiskRequest::Remove { path } => self.remove(path),
            DiskRequest::CreateDirectory { path } => self.create_directory(path),
            DiskRequest::List { path } => self.list(path),
            DiskRequest::FlushDirectory { path } => self.execute_directory_flush(path, fault_kind),
            DiskRequest::LockDirectory { path } => self.lock_directory(path),
            DiskRequest::RemoveDirectory { path } => self.remove_directory(path),
            DiskRequest::OpenWith { path, options } => {
                self.open_with(path, *options, Access::ReadingAndWriting)
            }
            DiskRequest::Append { file, bytes } => {
                self.write_at(*file, self.length(*file)?, bytes, fault)?;
                self.length(*file).map(DiskAnswer::Length)
            }
            DiskRequest::ReadAt { file, offset, length } => self.read_at(*file, *offset, *length),
            DiskRequest::SetLen { file, length } => self.set_len(*file, *length),
            DiskRequest::FlushData { file } => self.flush_file(*file, FlushScope::Data, fault_kind),
        }
    }

    pub(super) fn ensure_not_read_only(&self) -> Result<(), DiskErrorKind> {
        if self.read_only { Err(DiskErrorKind::ReadOnly) } else { Ok(()) }
    }
}
