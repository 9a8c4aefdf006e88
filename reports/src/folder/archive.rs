//! Moves the results in an output folder to an *archive*, `earlier/START_TIME`, and finds files there again.

use super::{EARLIER, MARKER};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Appends `.stale` to the names of the reports. Errors are ignored, because the caller already reports a
/// write error. Renaming within a folder usually works even on a full disk.
pub(super) fn mark_stale(folder: &Path) {
    for name in ["summary.json", "junit.xml", "report.html"] {
        let _ = fs::rename(folder.join(name), folder.join(format!("{name}.stale")));
    }
}

/// Lists the entries of a folder, apart from the marker and the archive.
pub(super) fn results_in(path: &Path) -> io::Result<Vec<OsString>> {
    let names = fs::read_dir(path)?.map(|entry| entry.map(|entry| entry.file_name()));
    names.filter(|name| !matches!(name, Ok(name) if name == MARKER || name == EARLIER)).collect()
}

/// Moves any results in `folder` to a new archive, which is named after the start time of their run.
pub(super) fn archive_results(folder: &Path, start_time: &str) -> io::Result<()> {
    let names = results_in(folder)?;
    if names.is_empty() {
        return Ok(());
    }
    // Reports that cannot be archived must not be mistaken for those of the new run.
    let archive = create_archive(folder, start_time).inspect_err(|_| mark_stale(folder))?;
    for name in names {
        fs::rename(folder.join(&name), archive.join(&name))?;
    }
    Ok(())
}

/// Creates `earlier/START_TIME`, or `earlier/START_TIME-2` and so on if that exists.
fn create_archive(folder: &Path, start_time: &str) -> io::Result<PathBuf> {
    let start_time = if start_time.is_empty() { "unknown" } else { start_time };
    let archives = folder.join(EARLIER);
    fs::create_dir_all(&archives)?;
    let numbered = (2..).map(|number| format!("{start_time}-{number}"));
    for name in std::iter::once(start_time.to_owned()).chain(numbered) {
        match fs::create_dir(archives.join(&name)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            result => return result.map(|()| archives.join(name)),
        }
    }
    unreachable!("some number is free")
}

/// The newest archived copy of `file`, if any.
pub fn moved(file: &Path) -> Option<PathBuf> {
    // Any ancestor can be the output folder, so try each, nearest first.
    file.ancestors().skip(1).find_map(|folder| newest_archived_copy(folder, file))
}

/// Searches the archives of `folder` for `file`, whose original path is somewhere below `folder`.
fn newest_archived_copy(folder: &Path, file: &Path) -> Option<PathBuf> {
    // The last ancestor of a relative path is empty, and means the current folder.
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    let relative_path = file.strip_prefix(folder).unwrap_or(file);
    let archives = fs::read_dir(folder.join(EARLIER)).ok()?.flatten();
    let copies = archives.map(|archive| archive.path().join(relative_path)).filter(|copy| copy.is_file());
    // The names of archives do not sort by age, but archiving keeps a file's modification time.
    let written_at = |copy: &PathBuf| copy.metadata().and_then(|metadata| metadata.modified()).ok();
    copies.max_by_key(|copy| (written_at(copy), copy.clone()))
}
