//! Performs disk requests on the real file system, for [`NativeMachine`](super::NativeMachine).
//!
//! [`Files`] resolves each [`DiskPath`] below a base directory and keeps the table of open handles. Every
//! function here blocks.
//!
//! A process locks a directory together with a hidden *lock file* in it. The open lock file has a handle in
//! the same table, under the directory's path. The caller that holds this handle is the directory's *owner*.

use super::lock::{self, DirectoryLock, LOCK_FILE};
use crate::host::disk::{
    DirectoryEntry, DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, EntryKind, FileHandle,
    OpenOptions,
};
use crate::host::sequences::{Answer, Requests};
use crate::locked;
use bytes::Bytes;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// The error codes for too many open files, which have no [`ErrorKind`].
const TOO_MANY_OPEN_FILES: [i32; 2] = [libc::ENFILE, libc::EMFILE];

/// The real disk below one directory, and its open files.
#[derive(Debug)]
pub(super) struct Files {
    base: PathBuf,
    handles: Mutex<Handles>,
    /// Serializes the appends to each file. A file's inode number selects its lock, so all handles of one
    /// file share it. The number of locks affects only how often unrelated files wait for each other.
    ///
    /// `O_APPEND` cannot be used instead, because on Linux it also redirects the handle's positional writes
    /// to the end.
    append_locks: [Mutex<()>; 32],
    /// Whether the disk is only being inspected. Directory locks are then shared, no lock file is created,
    /// and every change is refused.
    read_only: bool,
}

#[derive(Debug, Default)]
struct Handles {
    /// The number of the newest handle. Numbers are never reused.
    last_number: u64,
    files: IndexMap<u64, OpenFile, FxBuildHasher>,
}

#[derive(Debug)]
struct OpenFile {
    file: Arc<File>,
    path: DiskPath,
    _lock: Option<DirectoryLock>,
}

impl OpenFile {
    fn of_lock(lock: DirectoryLock, path: DiskPath) -> Self {
        Self { file: lock.file(), path, _lock: Some(lock) }
    }
}

/// Creates `base`, and flushes it and its ancestors, deepest first, so that its name survives a power
/// failure. It stops after the mount point, or at the first directory that this process may not open. An
/// error comes with the path that caused it.
///
/// One gap remains. If an earlier call created `base` and then failed to flush it, the kernel may have
/// discarded that change, and a later flush succeeds without writing it. Recreating `base` would close the
/// gap, but an existing `base` belongs to the operator and must not be removed.
pub(super) fn prepare_base(base: &Path) -> Result<(), (PathBuf, io::Error)> {
    fs::create_dir_all(base).map_err(|error| (base.to_owned(), error))?;
    let base = base.canonicalize().map_err(|error| (base.to_owned(), error))?;
    let device_of = |path: &Path| fs::metadata(path).map(|metadata| metadata.dev());
    for directory in up_to_mount_point(&base, device_of).map_err(|error| (base.clone(), error))? {
        match File::open(directory).and_then(|directory| directory.sync_all()) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::PermissionDenied => return Ok(()),
            Err(error) => return Err((directory.to_owned(), error)),
        }
    }
    Ok(())
}

/// `base` and its ancestors on the same file system. Directories above the mount point need no flush,
/// because they store no entry of this file system, and they may not support fsync.
fn up_to_mount_point(base: &Path, device_of: impl Fn(&Path) -> io::Result<u64>) -> io::Result<Vec<&Path>> {
    let base_device = device_of(base)?;
    let mut directories = Vec::new();
    for directory in base.ancestors() {
        if device_of(directory)? != base_device {
            break;
        }
        directories.push(directory);
    }
    Ok(directories)
}

/// A mount point, or a directory in a lower layer of an overlay, is not this process's to rename.
fn rename(from: &Path, to: &Path) -> Result<(), DiskErrorKind> {
    fs::rename(from, to).map_err(|error| match error.kind() {
        ErrorKind::ResourceBusy | ErrorKind::CrossesDevices => DiskErrorKind::PermissionDenied,
        _ => error.into(),
    })
}

impl Files {
    pub(super) fn new(base: &Path, read_only: bool) -> Self {
        Self { base: base.to_owned(), handles: Mutex::default(), append_locks: Default::default(), read_only }
    }

    pub(super) fn close(&self, handle: FileHandle) {
        let closed = locked(&self.handles).files.swap_remove(&handle.0);
        // Closing a file can block, so it happens after the table is unlocked.
        drop(closed);
    }

    pub(super) fn perform(&self, request: DiskRequest) -> Result<DiskAnswer, DiskError> {
        let operation = request.id();
        let path = request.path(|file| self.path_of(file));
        self.execute(request).map_err(|kind| DiskError { kind, operation, path })
    }

    pub(super) fn path_of(&self, file: FileHandle) -> Option<DiskPath> {
        locked(&self.handles).files.get(&file.0).map(|open| open.path.clone())
    }

    /// Writes `bytes` at the end of the file, and returns its new length.
    fn append(&self, file: &File, bytes: &[u8]) -> io::Result<u64> {
        let lock_index = file.metadata()?.ino() as usize % self.append_locks.len();
        let _guard = locked(&self.append_locks[lock_index]);
        let end = file.metadata()?.len();
        file.write_all_at(bytes, end)?;
        Ok(end + bytes.len() as u64)
    }

    fn execute(&self, request: DiskRequest) -> Result<DiskAnswer, DiskErrorKind> {
        if self.read_only && is_change(&request) {
            return Err(DiskErrorKind::ReadOnly);
        }
        let answer = match request {
            DiskRequest::Create { path } => self.register_file(File::create(self.real_path(&path))?, path),
            DiskRequest::Open { path } => self.register_file(open_file(&self.real_path(&path))?, path),
            DiskRequest::Write { file, offset, bytes } => {
                done(self.file_of(file)?.write_all_at(&bytes, offset))?
            }
            DiskRequest::Flush { file } => done(self.file_of(file)?.sync_all())?,
            DiskRequest::Read { file } => DiskAnswer::Bytes(read(self.file_of(file)?.as_ref())?),
            DiskRequest::Length { file } => DiskAnswer::Length(self.file_of(file)?.metadata()?.len()),
            DiskRequest::Rename { from, to } => done(rename(&self.real_path(&from), &self.real_path(&to)))?,
            DiskRequest::Remove { path } => done(fs::remove_file(self.real_path(&path)))?,
            DiskRequest::CreateDirectory { path } => done(fs::create_dir(self.real_path(&path)))?,
            DiskRequest::List { path } => DiskAnswer::Entries(list(&self.real_path(&path))?),
            DiskRequest::FlushDirectory { path } => done(File::open(self.real_path(&path))?.sync_all())?,
            DiskRequest::LockDirectory { path } => self.lock_directory(path)?,
            DiskRequest::RemoveDirectory { path } => done(self.remove_directory(&path))?,
            DiskRequest::OpenWith { path, options } => {
                self.register_file(open_with(&self.real_path(&path), options)?, path)
            }
            DiskRequest::Append { file, bytes } => {
                DiskAnswer::Length(self.append(&*self.file_of(file)?, &bytes)?)
            }
            DiskRequest::ReadAt { file, offset, length } => {
                DiskAnswer::Bytes(read_at(&*self.file_of(file)?, offset, length)?)
            }
            DiskRequest::SetLen { file, length } => done(self.file_of(file)?.set_len(length))?,
            DiskRequest::FlushData { file } => done(self.file_of(file)?.sync_data())?,
        };
        Ok(answer)
    }

    /// Removes a directory that holds at most a lock file. Fails with `WrongKind` if `path` is the root, a
    /// mount point or not a directory, or if it holds anything else.
    fn remove_directory(&self, path: &DiskPath) -> Result<(), DiskErrorKind> {
        let directory = self.real_path(path);
        let is_directory = fs::symlink_metadata(&directory)?.is_dir();
        let is_root = path.as_str().is_empty();
        if is_root || !is_directory || !list(&directory)?.is_empty() {
            return Err(DiskErrorKind::WrongKind);
        }
        let held_lock = self.lock_handle(path);
        self.remove_lock_file(&directory, held_lock)?;
        let Err(error) = fs::remove_dir(&directory) else { return Ok(()) };
        // The directory still exists, so give its owner the lock back.
        if let Some(handle) = held_lock {
            self.lock_again(handle, path)?;
        }
        let is_mount_point = error.kind() == ErrorKind::ResourceBusy;
        Err(if is_mount_point { DiskErrorKind::WrongKind } else { error.into() })
    }

    /// Removes the directory's lock file, if it has one. `held_lock` is the lock's handle if it is in this
    /// table. Fails if another process holds the lock.
    ///
    /// The file is also closed, because NFS keeps an unlinked file in its directory, under another name, for
    /// as long as it is open.
    fn remove_lock_file(&self, directory: &Path, held_lock: Option<FileHandle>) -> Result<(), DiskErrorKind> {
        let lock_file = directory.join(LOCK_FILE);
        if let Some(handle) = held_lock {
            fs::remove_file(lock_file)?;
            self.close(handle);
        } else if lock_file.try_exists()? {
            let temporary_lock = lock::exclusive(directory)?;
            fs::remove_file(lock_file)?;
            drop(temporary_lock);
        }
        Ok(())
    }

    /// The handle of the directory's lock, if it is in this table. A handle whose lock file has since been
    /// removed or replaced does not count.
    fn lock_handle(&self, path: &DiskPath) -> Option<FileHandle> {
        let directory = self.real_path(path);
        let is_lock = |open: &OpenFile| open.path == *path && lock::is_current(&open.file, &directory);
        let handles = locked(&self.handles);
        let (number, _) = handles.files.iter().find(|(_, open)| is_lock(open))?;
        Some(FileHandle(*number))
    }

    /// Restores the lock of an empty directory that could not be removed. Its owner goes on using the
    /// directory, so the new lock file is registered under the owner's old `handle`.
    fn lock_again(&self, handle: FileHandle, path: &DiskPath) -> Result<(), DiskErrorKind> {
        let directory = self.real_path(path);
        let lock = OpenFile::of_lock(lock::exclusive(&directory)?, path.clone());
        if !list(&directory)?.is_empty() {
            // Another process used the directory in the meantime, so the owner's listing is out of date.
            return Err(DiskErrorKind::Locked);
        }
        locked(&self.handles).files.insert(handle.0, lock);
        Ok(())
    }

    fn lock_directory(&self, path: DiskPath) -> Result<DiskAnswer, DiskErrorKind> {
        let directory = self.real_path(&path);
        let lock = if self.read_only { lock::shared(&directory)? } else { lock::exclusive(&directory)? };
        Ok(self.register(OpenFile::of_lock(lock, path)))
    }

    fn real_path(&self, path: &DiskPath) -> PathBuf {
        if path.as_str().is_empty() { self.base.clone() } else { self.base.join(path.as_str()) }
    }

    /// Registers an open file, and returns its new handle as the answer to a request.
    fn register_file(&self, file: File, path: DiskPath) -> DiskAnswer {
        self.register(OpenFile { file: Arc::new(file), path, _lock: None })
    }

    fn register(&self, open: OpenFile) -> DiskAnswer {
        let mut handles = locked(&self.handles);
        handles.last_number += 1;
        let handle = handles.last_number;
        handles.files.insert(handle, open);
        DiskAnswer::File(FileHandle(handle))
    }

    /// Looks up the open file of a handle.
    fn file_of(&self, handle: FileHandle) -> Result<Arc<File>, DiskErrorKind> {
        let handles = locked(&self.handles);
        handles.files.get(&handle.0).map(|open| Arc::clone(&open.file)).ok_or(DiskErrorKind::BadHandle)
    }
}

/// Each future is ready at once, because the call that creates it blocks.
impl Requests for Files {
    fn request(&self, request: DiskRequest) -> impl Future<Output = Answer> + Send {
        std::future::ready(self.perform(request))
    }

    fn close_file(&self, file: FileHandle) {
        self.close(file);
    }
}

const fn is_change(request: &DiskRequest) -> bool {
    use DiskRequest::{
        Append, Create, CreateDirectory, OpenWith, Remove, RemoveDirectory, Rename, SetLen, Write,
    };
    matches!(
        request,
        Create { .. }
            | OpenWith { .. }
            | Write { .. }
            | Append { .. }
            | SetLen { .. }
            | Rename { .. }
            | Remove { .. }
            | CreateDirectory { .. }
            | RemoveDirectory { .. }
    )
}

/// Converts the result of an operation that returns no value into an answer.
fn done<E>(result: Result<(), E>) -> Result<DiskAnswer, E> {
    result.map(|()| DiskAnswer::Done)
}

/// Opens a file or directory for reading. Pipes and devices are refused, because they may block forever.
/// `IsADirectory` is used only because it converts to [`DiskErrorKind::WrongKind`].
fn open_file(path: &Path) -> io::Result<File> {
    let kind = fs::metadata(path)?.file_type();
    if kind.is_file() || kind.is_dir() { File::open(path) } else { Err(ErrorKind::IsADirectory.into()) }
}

/// Opens a regular file for reading and writing. Anything else at `path` is refused.
fn open_with(path: &Path, options: OpenOptions) -> io::Result<File> {
    if !options.create_new && fs::metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
        return Err(ErrorKind::IsADirectory.into());
    }
    File::options()
        .read(true)
        .write(true)
        .create(options.create)
        .create_new(options.create_new)
        .truncate(options.truncate)
        .custom_flags(if options.dsync { libc::O_DSYNC } else { 0 })
        .open(path)
}

/// Reads `length` bytes at `offset`, or fewer if the file ends first.
fn read_at(file: &File, offset: u64, length: usize) -> io::Result<Bytes> {
    let end = file.metadata()?.len();
    let offset = offset.min(end);
    let readable_length = (end - offset).min(length as u64) as usize;
    let mut bytes = vec![0; readable_length];
    let mut filled = 0;
    // Even an empty read goes to the kernel, which checks that the handle is readable.
    loop {
        match file.read_at(&mut bytes[filled..], offset + filled as u64) {
            Ok(count) if count == 0 || filled + count == bytes.len() => {
                bytes.truncate(filled + count);
                return Ok(bytes.into());
            }
            Ok(count) => filled += count,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Reads the whole file.
fn read(mut file: &File) -> io::Result<Bytes> {
    file.seek(SeekFrom::Start(0))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(bytes.into())
}

/// Lists a directory, sorted by name and without its lock file.
fn list(directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name == LOCK_FILE {
            continue;
        }
        let kind = match entry.file_type()? {
            kind if kind.is_file() => EntryKind::File,
            kind if kind.is_dir() => EntryKind::Directory,
            _ => EntryKind::Other,
        };
        let metadata = if kind == EntryKind::File { entry.metadata().ok() } else { None };
        entries.push(DirectoryEntry { name, kind, length: metadata.map(|metadata| metadata.len()) });
    }
    entries.sort_unstable_by(|left, right| left.name.cmp(&right.name));
    Ok(entries)
}

impl From<io::Error> for DiskErrorKind {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::NotFound => Self::NotFound,
            ErrorKind::AlreadyExists => Self::AlreadyExists,
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => Self::NoSpace,
            ErrorKind::ReadOnlyFilesystem => Self::ReadOnly,
            ErrorKind::PermissionDenied => Self::PermissionDenied,
            ErrorKind::IsADirectory | ErrorKind::NotADirectory | ErrorKind::DirectoryNotEmpty => {
                Self::WrongKind
            }
            // These mean a lack of resources or a lost mount, so the file itself may be intact. They become
            // `BadHandle`, because `Io` would report an error of the device.
            ErrorKind::OutOfMemory
            | ErrorKind::WouldBlock
            | ErrorKind::TimedOut
            | ErrorKind::NotConnected
            | ErrorKind::StaleNetworkFileHandle => Self::BadHandle,
            _ if error.raw_os_error().is_some_and(|code| TOO_MANY_OPEN_FILES.contains(&code)) => {
                Self::BadHandle
            }
            _ => Self::Io,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flushing_stops_at_the_mount_point() {
        // `/var/data` is the mount point of device 1, and everything above it is on device 0.
        let device_of = |path: &Path| Ok(u64::from(path.starts_with("/var/data")));
        let directories = up_to_mount_point(Path::new("/var/data/node"), device_of).expect("no error");
        assert_eq!(directories, ["/var/data/node", "/var/data"].map(Path::new));
    }

    #[test]
    fn running_out_of_file_descriptors_or_memory_is_not_a_device_error() {
        let errors = TOO_MANY_OPEN_FILES.map(io::Error::from_raw_os_error);
        assert!(errors.iter().all(|error| error.to_string().contains("file")), "{errors:?}");
        for error in errors.into_iter().chain([ErrorKind::OutOfMemory.into()]) {
            assert_eq!(DiskErrorKind::from(error), DiskErrorKind::BadHandle);
        }
    }
}
