//! One type for all kinds of request that a machine accepts.

use super::{Disk, changes_the_disk};
use crate::plan::{DiskFault, DiskOperation};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, DiskRequest, FileHandle, FileRequest};

#[derive(Clone, Debug)]
pub(crate) enum Request {
    Basic(DiskRequest),
    File(FileRequest),
    /// A hard link, which only external programs make.
    Link {
        from: DiskPath,
        to: DiskPath,
    },
}

impl Request {
    /// The class of the request in events and in the filters of faults.
    pub fn operation(&self) -> DiskOperation {
        match self {
            Self::Basic(request) => request.into(),
            Self::File(FileRequest::OpenWith { options, .. }) => {
                if options.may_create() || options.truncate {
                    DiskOperation::Create
                } else {
                    DiskOperation::Open
                }
            }
            Self::File(FileRequest::ReadAt { .. }) => DiskOperation::Read,
            Self::File(FileRequest::FlushData { .. }) => DiskOperation::Flush,
            Self::File(_) => DiskOperation::Write,
            Self::Link { .. } => DiskOperation::Create,
        }
    }

    /// The file and the data of a write or an append.
    pub const fn payload(&self) -> Option<(FileHandle, &Bytes)> {
        match self {
            Self::Basic(DiskRequest::Write { file, bytes, .. })
            | Self::File(FileRequest::Append { file, bytes }) => Some((*file, bytes)),
            _ => None,
        }
    }

    pub fn changes_the_disk(&self) -> bool {
        match self {
            Self::Basic(request) => changes_the_disk(request),
            Self::File(_) => !matches!(self.operation(), DiskOperation::Open | DiskOperation::Read),
            Self::Link { .. } => true,
        }
    }

    /// Whether a fault applies. An empty `filter` allows every class. An `O_DSYNC` write is also a flush.
    pub fn is_affected_by(&self, fault: DiskFault, filter: &[DiskOperation], dsync: bool) -> bool {
        let needs_data =
            matches!(fault, DiskFault::BadSector | DiskFault::FlippedBit | DiskFault::MisdirectedWrite);
        if needs_data && self.payload().is_none() {
            return false;
        }
        let applies =
            |operation| fault.strikes(operation) && (filter.is_empty() || filter.contains(&operation));
        applies(self.operation()) || (dsync && applies(DiskOperation::Flush))
    }

    /// The verb and the path for an error message.
    pub(super) fn describe(
        &self,
        opened: impl FnOnce(FileHandle) -> Option<DiskPath>,
    ) -> (&'static str, DiskPath) {
        match self {
            Self::Basic(request) => (request.id(), request.path(opened)),
            Self::File(request) => (request.id(), request.path(opened)),
            Self::Link { to, .. } => ("link", to.clone()),
        }
    }
}

impl Disk {
    /// The files that a request concerns, for a timeline. An open file has the path that it was opened with.
    pub(crate) fn files_of(&self, request: &Request) -> String {
        if let Request::Basic(DiskRequest::Rename { from, to }) = request {
            return format!("{from} to {to}");
        }
        let (_, path) = request.describe(|file| self.handles.get(&file).map(|open| open.path.clone()));
        path.to_string()
    }
}
