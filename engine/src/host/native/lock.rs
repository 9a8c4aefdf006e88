//! Directory locks, held as `flock` on a file in the directory and on the directory itself.
//!
//! The lock on the file excludes other NFS clients and older releases. NFS implements it with byte-range locks,
//! so an exclusive lock needs a file that is open for writing, and a reader must ask for a shared lock. The
//! lock on the directory reaches only this machine, but it still holds if someone deletes the file.

use crate::host::disk::DiskErrorKind;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

/// The name of a directory's lock file. Listings omit it.
pub(super) const LOCK_FILE: &str = ".lock";

type TryLock = fn(&File) -> Result<(), TryLockError>;

/// Locks a directory until it is dropped.
#[derive(Debug)]
pub(super) struct DirectoryLock {
    directory: Arc<File>,
    /// `None` if a reader has found no lock file.
    lock_file: Option<Arc<File>>,
}

impl DirectoryLock {
    /// The file that the lock's handle stands for.
    pub(super) fn file(&self) -> Arc<File> {
        Arc::clone(self.lock_file.as_ref().unwrap_or(&self.directory))
    }
}

impl Drop for DirectoryLock {
    fn drop(&mut self) {
        // Closing is not enough, because a child process shares the locks from its fork until its exec.
        _ = self.directory.unlock();
        if let Some(file) = &self.lock_file {
            _ = file.unlock();
        }
    }
}

/// Locks the directory for its one writer.
pub(super) fn exclusive(directory: &Path) -> Result<DirectoryLock, DiskErrorKind> {
    let file = File::options().create(true).truncate(false).write(true).open(directory.join(LOCK_FILE))?;
    acquire(Some(file), directory, File::try_lock)
}

/// Locks the directory for a reader, without creating anything.
pub(super) fn shared(directory: &Path) -> Result<DirectoryLock, DiskErrorKind> {
    let file = match File::open(directory.join(LOCK_FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        opened => Some(opened?),
    };
    acquire(file, directory, File::try_lock_shared)
}

/// Locks the opened lock file and then the directory with `try_lock`, without waiting.
fn acquire(
    lock_file: Option<File>,
    directory: &Path,
    try_lock: TryLock,
) -> Result<DirectoryLock, DiskErrorKind> {
    let lock = DirectoryLock { directory: File::open(directory)?.into(), lock_file: lock_file.map(Arc::new) };
    if let Some(file) = &lock.lock_file {
        match try_lock(file) {
            // Removing a directory unlinks its lock file, and the previous owner may have done that since the
            // file was opened here. Locking it then excludes nobody.
            Ok(()) if !is_current(file, directory) => return Err(DiskErrorKind::Locked),
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(DiskErrorKind::Locked),
            Err(TryLockError::Error(error)) => return Err(error.into()),
        }
    }
    match try_lock(&lock.directory) {
        Err(TryLockError::WouldBlock) => Err(DiskErrorKind::Locked),
        // Some file systems cannot lock a directory, and have only the lock file.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(lock),
    }
}

/// Whether `file` is still the directory's lock file.
pub(super) fn is_current(file: &File, directory: &Path) -> bool {
    let device_and_inode =
        |metadata: io::Result<fs::Metadata>| metadata.ok().map(|metadata| (metadata.dev(), metadata.ino()));
    let file_id = device_and_inode(file.metadata());
    file_id.is_some() && file_id == device_and_inode(fs::metadata(directory.join(LOCK_FILE)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unlinked_or_replaced_lock_file_is_not_current() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let directory = directory.path();
        let old = exclusive(directory).expect("locked").file();
        assert!(is_current(&old, directory));
        fs::remove_file(directory.join(LOCK_FILE)).expect("removed");
        assert!(!is_current(&old, directory));
        let new = exclusive(directory).expect("locked again").file();
        assert!(!is_current(&old, directory));
        assert!(is_current(&new, directory));
    }

    #[test]
    fn deleting_the_lock_file_admits_no_second_owner_or_reader() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let directory = directory.path();
        let owner = exclusive(directory).expect("locked");
        fs::remove_file(directory.join(LOCK_FILE)).expect("removed");
        assert_eq!(shared(directory).err(), Some(DiskErrorKind::Locked));
        assert_eq!(exclusive(directory).err(), Some(DiskErrorKind::Locked));
        drop(owner);
        exclusive(directory).expect("free again");
    }

    #[test]
    fn a_lock_ends_although_a_child_has_inherited_its_files() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        for acquire in [exclusive, shared] {
            let lock = acquire(directory.path()).expect("nobody holds it");
            let _inherited = [lock.file(), Arc::clone(&lock.directory)];
            drop(lock);
            exclusive(directory.path()).expect("free again");
        }
    }

    #[test]
    fn readers_share_the_lock_and_exclude_a_writer() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let directory = directory.path();
        drop(exclusive(directory).expect("creates the lock file"));
        let _first = shared(directory).expect("the first reader");
        let _second = shared(directory).expect("the second reader");
        assert_eq!(exclusive(directory).err(), Some(DiskErrorKind::Locked));
    }
}
