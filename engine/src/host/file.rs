//! Operations that update a file in place, as databases and logs do.

use super::Host;
use super::disk::{DiskAnswer, DiskError, DiskPath, DiskRequest, FileHandle};
use bytes::Bytes;

/// Flags for [`Host::open_with`]. The file is always opened for both reading and writing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[must_use]
pub struct OpenOptions {
    /// Create the file if it does not exist (`O_CREAT`).
    pub create: bool,
    /// Create the file, and fail with `AlreadyExists` if the name is taken (`O_CREAT | O_EXCL`).
    pub create_new: bool,
    /// Discard the existing content (`O_TRUNC`).
    pub truncate: bool,
    /// Make each write durable before it returns (`O_DSYNC`). This does not cover writes through other
    /// handles.
    pub dsync: bool,
}

impl OpenOptions {
    /// Options that open an existing file and keep its content.
    pub const fn new() -> Self {
        Self { create: false, create_new: false, truncate: false, dsync: false }
    }

    /// Sets `O_CREAT`.
    pub const fn create(self, create: bool) -> Self {
        Self { create, ..self }
    }

    /// Sets `O_CREAT | O_EXCL`.
    pub const fn create_new(self, create_new: bool) -> Self {
        Self { create_new, ..self }
    }

    /// Sets `O_TRUNC`.
    pub const fn truncate(self, truncate: bool) -> Self {
        Self { truncate, ..self }
    }

    /// Sets `O_DSYNC`.
    pub const fn dsync(self, dsync: bool) -> Self {
        Self { dsync, ..self }
    }

    /// Whether a missing file is created.
    pub const fn may_create(self) -> bool {
        self.create || self.create_new
    }
}

impl Host {
    /// Opens a file for reading and writing.
    ///
    /// # Errors
    /// `NotFound` or `AlreadyExists`, depending on the options, or any other [`DiskError`].
    pub async fn open_with(&self, path: &DiskPath, options: OpenOptions) -> Result<FileHandle, DiskError> {
        match self.disk(DiskRequest::OpenWith { path: path.clone(), options }).await? {
            DiskAnswer::File(file) => Ok(file),
            other => unreachable!("open was answered with {other:?}"),
        }
    }

    /// Writes `bytes` at the end of the file and returns its new length. Concurrent appends on one machine
    /// never overlap. Use [`Host::lock_directory`] to exclude other processes.
    ///
    /// # Errors
    /// Any [`DiskError`]. A prefix may have been written.
    pub async fn append(&self, file: FileHandle, bytes: Bytes) -> Result<u64, DiskError> {
        match self.disk(DiskRequest::Append { file, bytes }).await? {
            DiskAnswer::Length(length) => Ok(length),
            other => unreachable!("append was answered with {other:?}"),
        }
    }

    /// Reads `length` bytes at `offset`. The result is shorter only if the file ends first.
    pub async fn read_at(&self, file: FileHandle, offset: u64, length: usize) -> Result<Bytes, DiskError> {
        match self.disk(DiskRequest::ReadAt { file, offset, length }).await? {
            DiskAnswer::Bytes(bytes) => Ok(bytes),
            other => unreachable!("read was answered with {other:?}"),
        }
    }

    /// Truncates the file, or extends it with zeros. The new length needs a flush, even with
    /// [`OpenOptions::dsync()`].
    pub async fn set_len(&self, file: FileHandle, length: u64) -> Result<(), DiskError> {
        self.disk(DiskRequest::SetLen { file, length }).await.map(drop)
    }

    /// Makes the file's content and length durable, but no other metadata (fdatasync).
    ///
    /// # Errors
    /// Any [`DiskError`]. A failed flush can mark the dirty pages clean without writing them. A retry then
    /// succeeds although the data is not durable, so the data must be written again.
    pub async fn flush_data(&self, file: FileHandle) -> Result<(), DiskError> {
        self.disk(DiskRequest::FlushData { file }).await.map(drop)
    }
}
