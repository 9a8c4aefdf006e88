//! The fixed sequences of disk requests behind [`Machine::write_file`] and similar methods.
//!
//! The simulator awaits each request, and `NativeMachine` runs a whole sequence on one blocking thread. Both use
//! these functions, so the simulator tests the order of calls that a real node makes.

use super::Machine;
use super::disk::{DiskAnswer, DiskError, DiskPath, DiskRequest, FileHandle};
use bytes::Bytes;

pub(super) type Answer = Result<DiskAnswer, DiskError>;

/// Performs single requests.
pub(super) trait Requests: Sync {
    fn request(&self, request: DiskRequest) -> impl Future<Output = Answer> + Send;
    fn close_file(&self, file: FileHandle);
}

impl<M: Machine + ?Sized> Requests for M {
    fn request(&self, request: DiskRequest) -> impl Future<Output = Answer> + Send {
        self.disk(request)
    }

    fn close_file(&self, file: FileHandle) {
        self.close(file);
    }
}

pub(super) async fn write_and_flush_data(
    disk: &(impl Requests + ?Sized),
    file: FileHandle,
    offset: u64,
    bytes: Bytes,
) -> Result<(), DiskError> {
    disk.request(DiskRequest::Write { file, offset, bytes }).await?;
    disk.request(DiskRequest::FlushData { file }).await.map(drop)
}

pub(super) async fn write_file(
    disk: &(impl Requests + ?Sized),
    path: DiskPath,
    bytes: Bytes,
) -> Result<(), DiskError> {
    let file = disk.request(DiskRequest::Create { path }).await?.into_handle();
    let _closer = scopeguard::guard(file, |file| disk.close_file(file));
    disk.request(DiskRequest::Write { file, offset: 0, bytes }).await?;
    disk.request(DiskRequest::Flush { file }).await.map(drop)
}

pub(super) async fn rename_all(
    disk: &(impl Requests + ?Sized),
    renames: Vec<(DiskPath, DiskPath)>,
    on_renamed: &mut (dyn FnMut() + Send),
) -> Result<(), DiskError> {
    for (from, to) in renames {
        disk.request(DiskRequest::Rename { from, to }).await?;
        on_renamed();
    }
    Ok(())
}
