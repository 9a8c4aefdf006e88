//! Directory locks, held as `flock` on a file in the directory and on the directory itself.
//!
//! The lock on the file excludes other NFS clients and older releases. NFS implements it with byte-range locks,
//! so an exclusive lock needs a file that is open for writing, and a reader must ask for a shared lock. The
//! lock on the directory reaches only this machine, but it still holds if someone deletes the file.
//!
//! A shared lock on the directory is no sign of an owner: `flock -s` takes one to keep a cleaner away. A writer
//! that finds one shares it, and holds the directory's [`OwnerName`] instead.

use super::owner_name::OwnerName;
use crate::host::disk::DiskErrorKind;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

/// The name of a directory's lock file. Listings omit it.
pub(super) const LOCK_FILE: &str = ".lock";

/// Locks a directory until it is dropped.
#[derive(Debug)]
pub(super) struct DirectoryLock {
    directory: Arc<File>,
    /// `None` if a reader has found no lock file.
    lock_file: Option<Arc<File>>,
    /// Only a writer that shares the lock on the directory has it.
    _owner_name: Option<OwnerName>,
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
    let mut lock = lock_file(Some(file), directory, File::try_lock)?;
    if is_taken(lock.directory.try_lock()) {
        if is_taken(lock.directory.try_lock_shared()) {
            return Err(DiskErrorKind::Locked);
        }
        lock._owner_name = OwnerName::take(&lock.directory)?;
    }
    Ok(lock)
}

/// Locks the directory for a reader, without creating anything.
pub(super) fn shared(directory: &Path) -> Result<DirectoryLock, DiskErrorKind> {
    let file = match File::open(directory.join(LOCK_FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        opened => Some(opened?),
    };
    let lock = lock_file(file, directory, File::try_lock_shared)?;
    if is_taken(lock.directory.try_lock_shared()) || OwnerName::is_held(&lock.directory) {
        return Err(DiskErrorKind::Locked);
    }
    Ok(lock)
}

/// Opens the directory, and locks only its lock file with `try_lock`, without waiting.
fn lock_file(
    file: Option<File>,
    directory: &Path,
    try_lock: fn(&File) -> Result<(), TryLockError>,
) -> Result<DirectoryLock, DiskErrorKind> {
    let lock = DirectoryLock {
        directory: File::open(directory)?.into(),
        lock_file: file.map(Arc::new),
        _owner_name: None,
    };
    let Some(file) = &lock.lock_file else { return Ok(lock) };
    match try_lock(file) {
        // Removing a directory unlinks its lock file, and the previous owner may have done that since the
        // file was opened here. Locking it then excludes nobody.
        Ok(()) if !is_current(file, directory) => Err(DiskErrorKind::Locked),
        Ok(()) => Ok(lock),
        Err(TryLockError::WouldBlock) => Err(DiskErrorKind::Locked),
        Err(TryLockError::Error(error)) => Err(error.into()),
    }
}

/// Whether another's lock on the directory is in the way. Some file systems cannot lock a directory, and have only
/// the lock file.
fn is_taken(attempt: Result<(), TryLockError>) -> bool {
    matches!(attempt, Err(TryLockError::WouldBlock))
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
    #[cfg(target_os = "linux")]
    fn a_shared_lock_on_the_directory_admits_exactly_one_owner() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let directory = directory.path();
        let keeper = File::open(directory).expect("opened");
        keeper.lock_shared().expect("nobody holds it");
        let _owner = exclusive(directory).expect("a reader is no owner");
        for has_keeper in [true, false] {
            if !has_keeper {
                keeper.unlock().expect("unlocked");
            }
            fs::remove_file(directory.join(LOCK_FILE)).expect("removed");
            assert_eq!(shared(directory).err(), Some(DiskErrorKind::Locked));
            assert_eq!(exclusive(directory).err(), Some(DiskErrorKind::Locked));
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_locks_of_other_programs_admit_no_second_owner() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let directory = directory.path();
        let keeper = File::open(directory).expect("opened");
        let mut flock = std::process::Command::new("flock");
        flock.args(["-s", "0"]).stdin(keeper.try_clone().expect("duplicated"));
        assert!(flock.status().expect("flock is installed").success());
        let _owner = exclusive(directory).expect("a reader is no owner");
        fs::remove_file(directory.join(LOCK_FILE)).expect("removed");
        let files = [(); 200].map(|()| tempfile::tempfile().expect("a temporary file"));
        std::thread::scope(|scope| {
            let attempts = scope.spawn(|| (0..2_000).filter(|_| exclusive(directory).is_ok()).count());
            while !attempts.is_finished() {
                files.iter().for_each(|file| file.lock().expect("locked"));
                files.iter().for_each(|file| file.unlock().expect("unlocked"));
            }
            assert_eq!(attempts.join().expect("no panic"), 0);
        });
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_bound_name_keeps_out_readers_and_a_writer_that_shares_the_lock() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let directory = directory.path();
        let keeper = File::open(directory).expect("opened");
        let _name = OwnerName::take(&keeper).expect("nobody holds it");
        keeper.lock_shared().expect("nobody holds it");
        assert_eq!(exclusive(directory).err(), Some(DiskErrorKind::Locked));
        keeper.unlock().expect("unlocked");
        exclusive(directory).expect("a writer with the directory's lock needs no name");
        assert_eq!(shared(directory).err(), Some(DiskErrorKind::Locked));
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
