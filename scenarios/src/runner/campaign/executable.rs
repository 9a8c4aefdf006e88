//! Locates and identifies the running executable, which an upgrade may replace during a long run.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// On Linux, this link opens the running executable even after its file has been replaced or deleted.
const RUNNING_IMAGE: &str = "/proc/self/exe";

/// Returns a path that starts the same build as this process.
///
/// # Errors
/// Without `/proc`, fails if the executable cannot be found or was replaced after the first call.
pub fn path() -> io::Result<PathBuf> {
    static INSTALLED: LazyLock<Option<InstalledFile>> = LazyLock::new(InstalledFile::find);
    if Path::new(RUNNING_IMAGE).exists() {
        return Ok(RUNNING_IMAGE.into());
    }
    INSTALLED
        .as_ref()
        .ok_or_else(|| io::Error::other("cannot locate the running executable"))?
        .unchanged_path()
}

/// Returns the length and checksum of the executable, which distinguish builds with the same version number.
///
/// # Errors
/// Fails if the executable cannot be read.
pub fn build_id() -> io::Result<String> {
    let file = File::open(path()?)?;
    let length = file.metadata()?.len();
    let mut reader = BufReader::with_capacity(64 * 1_024, file);
    let mut checksum = crc32fast::Hasher::new();
    while !reader.fill_buf()?.is_empty() {
        checksum.update(reader.buffer());
        reader.consume(reader.buffer().len());
    }
    Ok(format!("{length:x}-{:08x}", checksum.finalize()))
}

/// The file from which this process was started.
#[derive(PartialEq)]
struct InstalledFile {
    path: PathBuf,
    inode: u64,
    modified_s: i64,
}

impl InstalledFile {
    /// The current identity of the regular file at `path`, if there is one.
    fn inspect(path: PathBuf) -> Option<Self> {
        let metadata = fs::metadata(&path).ok().filter(fs::Metadata::is_file)?;
        Some(Self { path, inode: metadata.ino(), modified_s: metadata.mtime() })
    }

    fn find() -> Option<Self> {
        if let Ok(path) = std::env::current_exe() {
            return Self::inspect(path);
        }
        // On Linux `current_exe` needs /proc too, so repeat the shell's lookup.
        let name = PathBuf::from(std::env::args_os().next()?);
        // A name with a slash is a path. Any other name is searched for in `PATH`.
        if name.components().count() > 1 {
            return Self::inspect(name);
        }
        std::env::split_paths(&std::env::var_os("PATH")?).find_map(|folder| Self::inspect(folder.join(&name)))
    }

    fn unchanged_path(&self) -> io::Result<PathBuf> {
        if Self::inspect(self.path.clone()).as_ref() == Some(self) {
            return Ok(self.path.clone());
        }
        Err(io::Error::other(format!("{} was replaced or deleted during the run", self.path.display())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_file_is_not_mistaken_for_this_build() {
        let folder = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| folder.path().join(name));
        fs::write(&old, "1").unwrap();
        fs::write(&new, "2").unwrap();
        let installed = InstalledFile::inspect(old.clone()).unwrap();
        assert_eq!(installed.unchanged_path().unwrap(), old);
        fs::rename(new, old).unwrap();
        assert!(installed.unchanged_path().unwrap_err().to_string().contains("was replaced"));
    }
}
