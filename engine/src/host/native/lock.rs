//! Directory locks, held as `flock` on a file in the directory.
//!
//! NFS implements `flock` with byte-range locks. An exclusive lock therefore needs a file that is open for
//! writing, and a reader must ask for a shared lock.

use crate::host::disk::DiskErrorKind;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// The name of a directory's lock file. Listings omit it.
pub(super) const LOCK_FILE: &str = ".lock";

/// Locks the directory for its one writer, until the returned file is closed.
pub(super) fn exclusive(directory: &Path) -> Result<File, DiskErrorKind> {
    let file = File::options().create(true).truncate(false).write(true).open(directory.join(LOCK_FILE))?;
    acquire(file, directory, File::try_lock)
}

/// Locks the directory for a reader, without creating anything.
pub(super) fn shared(directory: &Path) -> Result<File, DiskErrorKind> {
    match File::open(directory.join(LOCK_FILE)) {
        // A writer would have created the lock file, so there is no writer. Return a handle of the directory,
        // which locks nothing but shows that the directory exists.
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(File::open(directory)?),
        opened => acquire(opened?, directory, File::try_lock_shared),
    }
}

/// Locks the opened lock file with `try_lock`, without waiting.
fn acquire(
    file: File,
    directory: &Path,
    try_lock: fn(&File) -> Result<(), TryLockError>,
) -> Result<File, DiskErrorKind> {
    match try_lock(&file) {
        // Removing a directory unlinks its lock file, and the previous owner may have done that since the
        // file was opened here. Locking it then excludes nobody.
        Ok(()) if !is_current(&file, directory) => Err(DiskErrorKind::Locked),
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(DiskErrorKind::Locked),
        Err(TryLockError::Error(error)) => Err(error.into()),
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
        let old = exclusive(directory).expect("locked");
        assert!(is_current(&old, directory));
        fs::remove_file(directory.join(LOCK_FILE)).expect("removed");
        assert!(!is_current(&old, directory));
        let new = exclusive(directory).expect("locked again");
        assert!(!is_current(&old, directory));
        assert!(is_current(&new, directory));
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
