//! An engine's access to clocks, tasks and the disk.
//!
//! The same [`Host`] calls work on a real machine and in the simulator. There is no source of randomness:
//! callers supply ids and keys.

pub mod disk;
mod file;
pub mod memory;
#[cfg(unix)]
pub mod native;
pub mod observe;
pub(crate) mod owned;
mod sequences;
#[cfg(test)]
pub(crate) mod test_machine;

use crate::units::{MonotonicNs, WallMs};
use disk::{DirectoryEntry, DiskAnswer, DiskError, DiskPath, DiskRequest, FileHandle};
use futures_util::future::BoxFuture;
use observe::{CommitEvent, Reported};
use std::num::NonZeroUsize;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

/// The operation was not started because the machine is shutting down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the machine is going down: nothing was started")]
pub struct Unscheduled;

/// Processor work for which a simulated node is charged time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// Signatures made.
    pub signatures: u32,
    /// Signatures verified.
    pub verifications: u32,
    /// Bytes hashed with SHA-256.
    pub hashed_bytes: u32,
    /// Bytes encoded or decoded.
    pub coded_bytes: u32,
}

/// The operations behind a [`Host`], which dereferences to this trait.
pub trait Machine: Send + Sync + 'static {
    /// Reads the wall clock, which may be wrong or jump.
    fn wall_now(&self) -> WallMs;
    /// Time since this boot, by the node's own oscillator.
    fn monotonic_now(&self) -> MonotonicNs;
    /// Completes once `duration` of this node's monotonic time has passed.
    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()>;
    /// See [`Host::spawn`].
    ///
    /// # Errors
    /// [`Unscheduled`] if the machine is shutting down.
    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled>;
    /// Performs a raw disk request. Prefer the typed methods of [`Host`]. They panic if the kind of answer
    /// does not fit the request. If the future is dropped, the machine closes any handle that the request opens.
    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>>;
    /// Performs [`Host::write`] and, if that succeeds, [`Host::flush_data`]. Override it if one request costs
    /// less than two.
    fn write_and_flush_data(
        &self,
        file: FileHandle,
        offset: u64,
        bytes: bytes::Bytes,
    ) -> BoxFuture<'_, Result<(), DiskError>> {
        Box::pin(sequences::write_and_flush_data(self, file, offset, bytes))
    }
    /// Creates or truncates a file, then writes, flushes and closes it. Override it if one request costs less
    /// than three.
    fn write_file(&self, path: DiskPath, bytes: bytes::Bytes) -> BoxFuture<'_, Result<(), DiskError>> {
        Box::pin(sequences::write_file(self, path, bytes))
    }
    /// Performs [`Host::rename`] for each pair of old and new path in order, up to the first error, and calls
    /// `on_renamed` once for each that succeeds. Override it if one request costs less than many.
    fn rename_all<'a>(
        &'a self,
        renames: Vec<(DiskPath, DiskPath)>,
        on_renamed: &'a mut (dyn FnMut() + Send),
    ) -> BoxFuture<'a, Result<(), DiskError>> {
        Box::pin(sequences::rename_all(self, renames, on_renamed))
    }
    /// How many files a record store reads or writes at once. `None` selects the store's default.
    fn concurrent_files(&self) -> Option<NonZeroUsize> {
        None
    }
    /// Closes a handle without flushing it. If it is a directory's lock, nobody may get that lock until the
    /// operations that were started in the directory have returned, even if their futures were dropped.
    fn close(&self, file: FileHandle);
    /// Spawns the task that holds `lock`. It must be able to finish after [`Self::expect_unlock`].
    #[doc(hidden)]
    fn spawn_owner(
        &self,
        name: &'static str,
        _lock: FileHandle,
        task: BoxFuture<'static, ()>,
    ) -> Result<(), Unscheduled> {
        self.spawn(name, task)
    }
    /// Announces that a directory's owner is finishing its last writes, and will then close `lock`. The next
    /// request for that lock can therefore wait instead of failing.
    #[doc(hidden)]
    fn expect_unlock(&self, _lock: FileHandle) {}
    /// Waits for the simulated processor time that the work takes. A real machine has already spent
    /// that time, and only lets other tasks run every few milliseconds.
    fn charge(&self, _: Work) -> BoxFuture<'static, ()> {
        Box::pin(std::future::ready(()))
    }
    /// Like [`Self::charge`], for the work of one admission apart from cryptography and decoding. Returns `None`
    /// if there is nothing to wait for.
    fn charge_admission(&self) -> Option<BoxFuture<'static, ()>> {
        None
    }
    /// Reports an event of the record store or group commit, which protections share, to an observer such as
    /// the simulator. The default ignores it.
    #[doc(hidden)]
    fn observe(&self, _: CommitEvent<'_>) {}
    /// Whether the report of a failed batch needs the digest of the tables, which reads all their `records`.
    /// Otherwise it has [`observe::NO_STATE_DIGEST`]. `failed_batches` counts the failures since the open.
    #[doc(hidden)]
    fn needs_state_digest(&self, _failed_batches: u64, _records: usize) -> bool {
        true
    }
    /// Reports a protection-specific event to an observer. The default ignores it.
    fn report(&self, _: &dyn Reported) {}
    /// Shows a reference model which of several allowed choices the engine has made. The default ignores it.
    #[doc(hidden)]
    fn report_choice(&self, _: &dyn std::any::Any) {}
}

impl DiskAnswer {
    /// The answer to a request that opens a file.
    fn into_handle(self) -> FileHandle {
        match self {
            DiskAnswer::File(file) => file,
            other => unreachable!("the operation was answered with {other:?}"),
        }
    }
}

/// A cheaply cloneable handle to a real or simulated machine.
///
/// A disk operation starts when its future is first polled, and completes even if the future is dropped.
#[derive(Clone)]
pub struct Host(Arc<dyn Machine>);

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Host")
    }
}

impl Deref for Host {
    type Target = dyn Machine;

    fn deref(&self) -> &Self::Target {
        self.0.as_ref()
    }
}

impl Host {
    /// Wraps a machine.
    pub fn new(machine: Arc<dyn Machine>) -> Self {
        Self(machine)
    }

    /// Starts a detached task. `name` identifies it in the simulator, and a real machine ignores it.
    ///
    /// # Errors
    /// [`Unscheduled`] if the machine is shutting down. The task is then dropped without being polled.
    pub fn spawn(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), Unscheduled> {
        self.0.spawn(name, Box::pin(task))
    }

    /// Creates or truncates a file, and opens it for writing.
    ///
    /// # Errors
    /// If the disk operation fails.
    pub async fn create(&self, path: &DiskPath) -> Result<FileHandle, DiskError> {
        self.request_handle(DiskRequest::Create { path: path.clone() }).await
    }

    /// Opens an existing file for reading.
    ///
    /// # Errors
    /// `NotFound` if there is no such file, or another disk error.
    pub async fn open(&self, path: &DiskPath) -> Result<FileHandle, DiskError> {
        self.request_handle(DiskRequest::Open { path: path.clone() }).await
    }

    /// Writes all of `bytes` at `offset`.
    ///
    /// # Errors
    /// If the disk operation fails. A prefix may have been written.
    pub async fn write(&self, file: FileHandle, offset: u64, bytes: bytes::Bytes) -> Result<(), DiskError> {
        self.request_without_value(DiskRequest::Write { file, offset, bytes }).await
    }

    /// Makes the file's content and size durable (fsync). Its name needs [`Host::flush_directory`].
    ///
    /// # Errors
    /// If the disk operation fails. Retrying does not make the same data durable; write it again.
    pub async fn flush(&self, file: FileHandle) -> Result<(), DiskError> {
        self.request_without_value(DiskRequest::Flush { file }).await
    }

    /// Reads the whole file.
    ///
    /// # Errors
    /// If the disk operation fails.
    pub async fn read(&self, file: FileHandle) -> Result<bytes::Bytes, DiskError> {
        match self.0.disk(DiskRequest::Read { file }).await? {
            DiskAnswer::Bytes(bytes) => Ok(bytes),
            other => unreachable!("read was answered with {other:?}"),
        }
    }

    /// Returns the file's length in bytes.
    ///
    /// # Errors
    /// If the disk operation fails.
    pub async fn length(&self, file: FileHandle) -> Result<u64, DiskError> {
        match self.0.disk(DiskRequest::Length { file }).await? {
            DiskAnswer::Length(length) => Ok(length),
            other => unreachable!("length was answered with {other:?}"),
        }
    }

    /// Renames a file, replacing any file at `to`. It can also give an empty directory an unused name in its parent.
    ///
    /// # Errors
    /// If the disk operation fails.
    pub async fn rename(&self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.request_without_value(DiskRequest::Rename { from: from.clone(), to: to.clone() }).await
    }

    /// Removes a file.
    ///
    /// # Errors
    /// If the disk operation fails.
    pub async fn remove(&self, path: &DiskPath) -> Result<(), DiskError> {
        self.request_without_value(DiskRequest::Remove { path: path.clone() }).await
    }

    /// Creates a directory whose parent exists.
    ///
    /// # Errors
    /// `AlreadyExists` if the name is taken, or another disk error.
    pub async fn create_directory(&self, path: &DiskPath) -> Result<(), DiskError> {
        self.request_without_value(DiskRequest::CreateDirectory { path: path.clone() }).await
    }

    /// Removes an empty directory and releases its lock.
    ///
    /// # Errors
    /// `WrongKind` for a non-empty directory, a file or the root, and `Locked` if another process holds the
    /// lock.
    pub async fn remove_directory(&self, path: &DiskPath) -> Result<(), DiskError> {
        self.request_without_value(DiskRequest::RemoveDirectory { path: path.clone() }).await
    }

    /// Lists a directory, sorted by name.
    ///
    /// # Errors
    /// If any part of the listing fails. A partial list is never returned.
    pub async fn list(&self, path: &DiskPath) -> Result<Vec<DirectoryEntry>, DiskError> {
        match self.0.disk(DiskRequest::List { path: path.clone() }).await? {
            DiskAnswer::Entries(entries) => Ok(entries),
            other => unreachable!("list was answered with {other:?}"),
        }
    }

    /// Makes the directory's name changes durable (fsync).
    ///
    /// # Errors
    /// If the disk operation fails. It is then unknown which changes are durable.
    pub async fn flush_directory(&self, path: &DiskPath) -> Result<(), DiskError> {
        self.request_without_value(DiskRequest::FlushDirectory { path: path.clone() }).await
    }

    /// Locks a directory exclusively until the handle is closed or the process exits.
    ///
    /// # Errors
    /// `Locked` if another process holds the lock, or another disk error.
    pub async fn lock_directory(&self, path: &DiskPath) -> Result<FileHandle, DiskError> {
        self.request_handle(DiskRequest::LockDirectory { path: path.clone() }).await
    }

    /// Performs a request that returns a handle.
    async fn request_handle(&self, request: DiskRequest) -> Result<FileHandle, DiskError> {
        self.0.disk(request).await.map(DiskAnswer::into_handle)
    }

    /// Performs a request that returns no value.
    async fn request_without_value(&self, request: DiskRequest) -> Result<(), DiskError> {
        match self.0.disk(request).await? {
            DiskAnswer::Done => Ok(()),
            other => unreachable!("the operation was answered with {other:?}"),
        }
    }
}
