//! One type for all kinds of request that the simulated disk accepts.
//!
//! The engine's host interface has [`DiskRequest`], and external programs also make hard links and rename
//! directories. [`Request`] wraps them all, so that queueing, faults and crashes handle them alike.

use super::{Disk, changes_the_disk};
use crate::plan::{DiskFault, DiskOperation};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, DiskRequest, FileHandle};

const MIN_SHARED_BYTES: usize = 16 << 10;

#[derive(Clone, Debug)]
pub(crate) enum Request {
    Basic(DiskRequest),
    /// A hard link, which only external programs make.
    Link {
        from: DiskPath,
        to: DiskPath,
    },
    /// The rename of a directory, which only external programs make.
    RenameDirectory {
        from: DiskPath,
        to: DiskPath,
    },
}

impl Request {
    /// The class of the request in events and in the filters of faults.
    pub fn operation(&self) -> DiskOperation {
        match self {
            Self::Basic(request) => request.into(),
            Self::Link { .. } => DiskOperation::Create,
            Self::RenameDirectory { .. } => DiskOperation::Rename,
        }
    }

    /// The file and the data of a write or an append.
    pub const fn payload(&self) -> Option<(FileHandle, &Bytes)> {
        match self {
            Self::Basic(DiskRequest::Write { file, bytes, .. } | DiskRequest::Append { file, bytes }) => {
                Some((*file, bytes))
            }
            _ => None,
        }
    }

    /// Makes a large write share its data with the `previous` one, if they are equal. Every guard writes the
    /// same blank journal at the start of a run, and the copies would take more memory than the rest of it.
    pub fn share_data(&mut self, previous: &mut Bytes) {
        if let Self::Basic(DiskRequest::Write { bytes, .. }) = self
            && bytes.len() >= MIN_SHARED_BYTES
        {
            if bytes == previous {
                bytes.clone_from(previous);
            } else {
                previous.clone_from(bytes);
            }
        }
    }

    /// Whether the request can change what the next boot finds.
    pub fn changes_the_disk(&self) -> bool {
        match self {
            Self::Basic(request) => changes_the_disk(request),
            Self::Link { .. } | Self::RenameDirectory { .. } => true,
        }
    }

    /// Whether `fault` can affect this request. `filter` lists the classes that the fault is limited to, and
    /// an empty one allows every class. A write through an `O_DSYNC` handle also counts as a flush.
    pub fn is_affected_by(&self, fault: DiskFault, filter: &[DiskOperation], is_dsync: bool) -> bool {
        let needs_data =
            matches!(fault, DiskFault::BadSector | DiskFault::FlippedBit | DiskFault::MisdirectedWrite);
        if needs_data && self.payload().is_none() {
            return false;
        }
        let applies =
            |operation| fault.strikes(operation) && (filter.is_empty() || filter.contains(&operation));
        applies(self.operation()) || (is_dsync && applies(DiskOperation::Flush))
    }

    /// The name of the operation and its path, for an error message. `path_of_handle` returns the path with
    /// which a file was opened.
    pub(super) fn describe(
        &self,
        path_of_handle: impl FnOnce(FileHandle) -> Option<DiskPath>,
    ) -> (&'static str, DiskPath) {
        match self {
            Self::Basic(request) => (request.id(), request.path(path_of_handle)),
            Self::Link { to, .. } => ("link", to.clone()),
            Self::RenameDirectory { to, .. } => ("rename", to.clone()),
        }
    }
}

impl Disk {
    /// The path with which a handle was opened, or `None` if it is not open.
    pub(super) fn path_of_handle(&self, file: FileHandle) -> Option<DiskPath> {
        self.handles.get(&file).map(|open| open.path.clone())
    }

    /// The files that a request concerns, for a timeline. An open file has the path that it was opened with.
    pub(crate) fn files_of(&self, request: &Request) -> String {
        if let Request::Basic(DiskRequest::Rename { from, to }) | Request::RenameDirectory { from, to } =
            request
        {
            return format!("{from} to {to}");
        }
        let (_, path) = request.describe(|file| self.path_of_handle(file));
        path.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equal_writes_share_their_data() {
        let mut previous = Bytes::new();
        let [first, equal, different] = [1, 1, 2].map(|byte| {
            let bytes = vec![byte; MIN_SHARED_BYTES].into();
            let mut request = Request::Basic(DiskRequest::Write { file: FileHandle(1), offset: 0, bytes });
            request.share_data(&mut previous);
            request.payload().unwrap().1.clone()
        });
        assert_eq!(first.as_ptr(), equal.as_ptr());
        assert_eq!(different, vec![2; MIN_SHARED_BYTES]);
    }
}
