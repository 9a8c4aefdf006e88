//! Output folders.
//!
//! A folder holds the latest results. Older ones are moved to `earlier/` and never deleted. Folders that
//! Groundhog did not create are rejected, and files are written atomically.

use crate::compat::output_folder::holds_only_released_output;
use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};

/// Marks an output folder and stores the start time of its run.
const MARKER: &str = ".groundhog";

/// The subfolder for archived results.
pub const EARLIER: &str = "earlier";

/// Why a report could not be written.
#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    /// The folder cannot be created, read or written to.
    #[error("cannot write to folder {}: {}", .0.display(), .1)]
    Folder(PathBuf, #[source] io::Error),
    /// The folder contains files that Groundhog did not write. It was not modified.
    #[error("{} contains files that groundhog did not write; use a new or empty folder", .0.display())]
    Foreign(PathBuf),
    /// Another process has locked the folder. It was not modified.
    #[error("another groundhog process is writing to {}; wait for it or use a different folder", .0.display())]
    Busy(PathBuf),
    /// A file could not be written. Its previous content is intact.
    #[error("cannot write {}: {}", .0.display(), .1)]
    File(PathBuf, #[source] io::Error),
}

/// An output folder, locked until this value is dropped.
#[derive(Debug)]
pub struct RunFolder {
    path: PathBuf,
    /// The open marker file, which holds the lock.
    _marker: File,
}

impl RunFolder {
    /// Creates or locks `path` and archives its contents under `earlier/`.
    ///
    /// `start_time` names this run's future archive, such as `2026-12-17T09-30-00Z`. If the folder contains
    /// `resume_file`, an interrupted run is continued and nothing is archived.
    ///
    /// # Errors
    /// [`ReportError::Folder`], [`ReportError::Foreign`] or [`ReportError::Busy`].
    pub fn begin(path: &Path, start_time: &str, resume_file: Option<&str>) -> Result<Self, ReportError> {
        let folder_error = |error| ReportError::Folder(path.to_owned(), error);
        fs::create_dir_all(path).map_err(folder_error)?;
        let marker_path = path.join(MARKER);
        let has_files = !results_in(path).map_err(folder_error)?.is_empty();
        // Release 0.1.0 wrote no marker, so its output folders are recognised by their contents.
        if has_files && !marker_path.exists() && !holds_only_released_output(path) {
            return Err(ReportError::Foreign(path.to_owned()));
        }

        let marker = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(marker_path);
        let mut marker = marker.map_err(folder_error)?;
        // On a file system without locks, concurrent writers go undetected.
        if matches!(marker.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(ReportError::Busy(path.to_owned()));
        }
        let mut previous_start_time = String::new();
        marker.read_to_string(&mut previous_start_time).map_err(folder_error)?;

        let is_resuming = resume_file.is_some_and(|file| path.join(file).exists());
        if !is_resuming {
            // This lists the folder again, now that it is locked.
            archive_results(path, previous_start_time.trim()).map_err(folder_error)?;
            marker.set_len(0).map_err(folder_error)?;
            marker.rewind().map_err(folder_error)?;
            writeln!(marker, "{start_time}").map_err(folder_error)?;
        }
        Ok(Self { path: path.to_owned(), _marker: marker })
    }

    /// The folder's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Appends `.stale` to the names of the reports, if their verdict is outdated and they cannot be
    /// rewritten.
    pub fn mark_stale(&self) {
        mark_stale(&self.path);
    }
}

/// Appends `.stale` to the names of the reports. Errors are ignored, because the caller already reports a
/// write error. Renaming within a folder usually works even on a full disk.
fn mark_stale(folder: &Path) {
    for name in ["summary.json", "junit.xml", "report.html"] {
        let _ = fs::rename(folder.join(name), folder.join(format!("{name}.stale")));
    }
}

/// Lists the entries of a folder, apart from the marker and the archive.
fn results_in(path: &Path) -> io::Result<Vec<OsString>> {
    let names = fs::read_dir(path)?.map(|entry| entry.map(|entry| entry.file_name()));
    names.filter(|name| !matches!(name, Ok(name) if name == MARKER || name == EARLIER)).collect()
}

/// Moves any results in `folder` to a new archive, which is named after the start time of their run.
fn archive_results(folder: &Path, start_time: &str) -> io::Result<()> {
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
    // The names of archives do not sort by age, but archiving keeps a file's time.
    let written_at = |copy: &PathBuf| copy.metadata().and_then(|metadata| metadata.modified()).ok();
    // Any ancestor can be the output folder, so try each, nearest first. The last ancestor of a relative path
    // is empty, and means the current folder.
    file.ancestors().skip(1).find_map(|folder| {
        let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
        let relative_path = file.strip_prefix(folder).unwrap_or(file);
        let archives = fs::read_dir(folder.join(EARLIER)).ok()?.flatten();
        let copies = archives.map(|archive| archive.path().join(relative_path)).filter(|copy| copy.is_file());
        copies.max_by_key(|copy| (written_at(copy), copy.clone()))
    })
}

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

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str, content: &str) -> (String, String) {
        (name.to_owned(), content.to_owned())
    }

    /// Every file below a folder, with its text.
    fn files_under(folder: &Path) -> Vec<(String, String)> {
        let mut files = Vec::new();
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            if path.is_dir() {
                files.extend(
                    files_under(&path).into_iter().map(|(inner, text)| (format!("{name}/{inner}"), text)),
                );
            } else if name != MARKER {
                files.push((name, fs::read_to_string(path).unwrap()));
            }
        }
        files.sort();
        files
    }

    #[test]
    fn the_newest_archived_copy_is_found_whatever_its_archive_is_called() {
        let root = tempfile::tempdir().unwrap();
        let oldest_first = ["unknown", "2030-01-01-9", "2030-01-01-10"];
        let copies = oldest_first.map(|archive| root.path().join(EARLIER).join(archive).join("case.json"));
        for (second, copy) in (1..).zip(&copies) {
            fs::create_dir_all(copy.parent().unwrap()).unwrap();
            let modified = std::time::UNIX_EPOCH + std::time::Duration::from_secs(second);
            fs::File::create(copy).unwrap().set_modified(modified).unwrap();
        }
        assert_eq!(moved(&root.path().join("case.json")).as_ref(), copies.last());
    }

    #[test]
    fn a_folder_holds_the_newest_run_and_archives_earlier_ones() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("deep/out");
        for (now, text) in [("monday", "1"), ("monday", "2"), ("tuesday", "3"), ("friday", "4")] {
            let run = RunFolder::begin(&folder, now, None).unwrap();
            write_files(run.path(), &[file("a", text)]).unwrap();
            write_files(&run.path().join("seed"), &[file("b", text)]).unwrap();
        }
        // The folder has Friday's files. The second run on Monday got a numbered archive.
        let names = ["a", "earlier/monday-2/a", "earlier/monday/a", "earlier/tuesday/a"];
        let texts = ["4", "2", "1", "3"];
        let files = files_under(&folder);
        for (name, text) in names.into_iter().zip(texts) {
            assert!(files.contains(&(name.to_owned(), text.to_owned())), "{name}: {files:?}");
        }
        // Each of the four runs wrote two files.
        assert_eq!(files.len(), 8, "{files:?}");
        // A file that is gone is found in the newest archive.
        fs::remove_file(folder.join("seed/b")).unwrap();
        assert_eq!(moved(&folder.join("seed/b")), Some(folder.join("earlier/tuesday/seed/b")));
        assert_eq!(moved(&folder.join("seed/c")), None);
    }

    #[test]
    fn an_interrupted_run_resumes_in_its_folder() {
        let root = tempfile::tempdir().unwrap();
        for now in ["monday", "tuesday"] {
            let run = RunFolder::begin(root.path(), now, Some("journal")).unwrap();
            write_files(run.path(), &[file("journal", now), file(now, "")]).unwrap();
        }
        // The journal made Tuesday's run resume, so the folder holds the journal and a file of each day.
        assert_eq!(files_under(root.path()).len(), 3);
        // Without the journal, the next run archives both files under the original start time.
        fs::remove_file(root.path().join("journal")).unwrap();
        RunFolder::begin(root.path(), "friday", Some("journal")).unwrap();
        assert_eq!(files_under(root.path()).len(), 2);
        assert!(root.path().join("earlier/monday/tuesday").exists());
    }

    #[test]
    fn foreign_and_locked_folders_are_rejected_unchanged() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("theirs"), "mine").unwrap();
        let refused = RunFolder::begin(root.path(), "monday", None).unwrap_err();
        assert!(matches!(refused, ReportError::Foreign { .. }), "{refused}");
        assert_eq!(files_under(root.path()), [("theirs".to_owned(), "mine".to_owned())]);
        let blocked = RunFolder::begin(&root.path().join("theirs/out"), "monday", None).unwrap_err();
        assert!(matches!(blocked, ReportError::Folder { .. }), "{blocked}");
        let first = RunFolder::begin(&root.path().join("out"), "monday", None).unwrap();
        let refused = RunFolder::begin(first.path(), "monday", None).unwrap_err();
        assert!(matches!(refused, ReportError::Busy { .. }), "{refused}");
    }

    #[test]
    fn nothing_is_replaced_when_one_file_cannot_be_written() {
        let root = tempfile::tempdir().unwrap();
        write_files(root.path(), &[file("a", "old")]).unwrap();
        let refused = write_files(root.path(), &[file("a", "new"), file("no/such", "new")]);
        assert!(matches!(refused, Err(ReportError::File { .. })), "{refused:?}");
        assert_eq!(files_under(root.path()), [("a".to_owned(), "old".to_owned())]);
    }
}
