//! Writes files so that none is ever left half-written.

use super::ReportError;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use tempfile::{Builder, TempPath};

/// Writes named files to `folder`, creating it if needed. All are written under temporary names before any is
/// renamed.
///
/// # Errors
/// [`ReportError::Folder`] or [`ReportError::File`].
pub fn write_files(folder: &Path, files: &[(String, impl AsRef<[u8]>)]) -> Result<Vec<PathBuf>, ReportError> {
    fs::create_dir_all(folder).map_err(|error| ReportError::Folder(folder.to_owned(), error))?;
    // If anything fails, dropping these removes the files that were not renamed.
    let mut written = Vec::new();
    for (name, content) in files {
        let path = folder.join(name);
        let temporary = write_temporary(folder, name, content.as_ref());
        written.push((temporary.map_err(|error| ReportError::File(path.clone(), error))?, path));
    }
    let rename = |(temporary, path): (TempPath, PathBuf)| match temporary.persist(&path) {
        Ok(()) => Ok(path),
        Err(failure) => Err(ReportError::File(path, failure.error)),
    };
    written.into_iter().map(rename).collect()
}

fn write_temporary(folder: &Path, name: &str, content: &[u8]) -> io::Result<TempPath> {
    // `tempfile_in` would ignore the umask, and let only the owner read the file.
    let create = |path: &Path| File::create_new(path);
    let temporary = Builder::new().prefix(&format!(".{name}.")).suffix(".partial").make_in(folder, create)?;
    let (mut file, path) = temporary.into_parts();
    file.write_all(content)?;
    // Without this flush, a power failure could keep the rename but lose the content.
    file.sync_all()?;
    Ok(path)
}
