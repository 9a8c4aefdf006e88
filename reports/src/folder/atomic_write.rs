//! Writes files so that none is ever left half-written.

use super::ReportError;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// Writes named files to `folder`, creating it if needed. All are written under temporary names before any is
/// renamed.
///
/// # Errors
/// [`ReportError::Folder`] or [`ReportError::File`].
pub fn write_files(folder: &Path, files: &[(String, impl AsRef<[u8]>)]) -> Result<Vec<PathBuf>, ReportError> {
    fs::create_dir_all(folder).map_err(|error| ReportError::Folder(folder.to_owned(), error))?;
    let temporary = |name: &str| folder.join(format!(".{name}.{}.partial", std::process::id()));
    let write_then_rename = || -> Result<(), ReportError> {
        for (name, content) in files {
            let path = temporary(name);
            write_and_flush(&path, content.as_ref()).map_err(|error| ReportError::File(path, error))?;
        }
        for (name, _) in files {
            let path = folder.join(name);
            fs::rename(temporary(name), &path).map_err(|error| ReportError::File(path, error))?;
        }
        Ok(())
    };
    if let Err(error) = write_then_rename() {
        for (name, _) in files {
            let _ = fs::remove_file(temporary(name));
        }
        return Err(error);
    }
    Ok(files.iter().map(|(name, _)| folder.join(name)).collect())
}

fn write_and_flush(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = File::create(path)?;
    file.write_all(content)?;
    // Without this flush, a power failure could keep the rename but lose the content.
    file.sync_all()
}
