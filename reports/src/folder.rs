//! Output folders.
//!
//! A folder holds the latest results. Older ones are moved to `earlier/` and never deleted. Folders that Groundhog did
//! not create are rejected, and files are written atomically.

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
    _marker: File,
}

impl RunFolder {
    /// Creates or locks `path` and archives its contents under `earlier/`.
    ///
    /// `now` names this run's future archive, such as `2026-12-17T09-30-00Z`. If the folder contains the file
    /// `resumes`, nothing is archived.
    ///
    /// # Errors
    /// [`ReportError::Folder`], [`ReportError::Foreign`] or [`ReportError::Busy`].
    pub fn begin(path: &Path, now: &str, resumes: Option<&str>) -> Result<Self, ReportError> {
        let failed = |error| ReportError::Folder(path.to_owned(), error);
        fs::create_dir_all(path).map_err(failed)?;
        let marker = path.join(MARKER);
        if !results_in(path).map_err(failed)?.is_empty()
            && !marker.exists()
            && !holds_only_released_output(path)
        {
            return Err(ReportError::Foreign(path.to_owned()));
        }
        let marker = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(marker);
        let mut marker = marker.map_err(failed)?;
        // On a file system without locks, concurrent writers go undetected.
        if matches!(marker.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(ReportError::Busy(path.to_owned()));
        }
        let mut began = String::new();
        marker.read_to_string(&mut began).map_err(failed)?;
        if !resumes.is_some_and(|file| path.join(file).exists()) {
            // List the folder again, now that it is locked.
            let left = results_in(path).map_err(failed)?;
            if !left.is_empty() {
                let earlier =
                    create_archive(path, began.trim()).inspect_err(|_| mark_stale(path)).map_err(failed)?;
                for name in left {
                    fs::rename(path.join(&name), earlier.join(&name)).map_err(failed)?;
                }
            }
            let written = marker.set_len(0).and_then(|()| marker.rewind());
            written.and_then(|()| writeln!(marker, "{now}")).map_err(failed)?;
        }
        Ok(Self { path: path.to_owned(), _marker: marker })
    }

    /// The folder's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Appends `.stale` to the names of the reports, if their verdict is outdated and they cannot be rewritten.
    pub fn mark_stale(&self) {
        mark_stale(&self.path);
    }
}

/// Best effort: the caller already reports a write error. Renaming within a folder usually works on a full disk.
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

/// Creates the archive folder for the run that started at `began`.
fn create_archive(path: &Path, began: &str) -> io::Result<PathBuf> {
    let began = if began.is_empty() { "unknown" } else { began };
    let all = path.join(EARLIER);
    fs::create_dir_all(&all)?;
    let numbered = (2..).map(|number| format!("{began}-{number}"));
    for name in std::iter::once(began.to_owned()).chain(numbered) {
        match fs::create_dir(all.join(&name)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            made => return made.map(|()| all.join(name)),
        }
    }
    unreachable!("some number is free")
}

/// The newest archived copy of `file`, if any.
pub fn moved(file: &Path) -> Option<PathBuf> {
    file.ancestors().skip(1).find_map(|folder| {
        let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
        let rest = file.strip_prefix(folder).unwrap_or(file);
        let runs = fs::read_dir(folder.join(EARLIER)).ok()?.flatten();
        runs.map(|run| run.path().join(rest)).filter(|file| file.is_file()).max()
    })
}

/// Writes named files to `folder`, creating it if needed. All are written under temporary names before any is renamed.
///
/// # Errors
/// [`ReportError::Folder`] or [`ReportError::File`].
pub fn write_files(folder: &Path, files: &[(String, impl AsRef<[u8]>)]) -> Result<Vec<PathBuf>, ReportError> {
    fs::create_dir_all(folder).map_err(|error| ReportError::Folder(folder.to_owned(), error))?;
    let temporary = |name: &str| folder.join(format!(".{name}.{}.partial", std::process::id()));
    let failed = |path: PathBuf| move |error| ReportError::File(path, error);
    let written = files.iter().try_for_each(|(name, content)| {
        let path = temporary(name);
        write_and_flush(&path, content.as_ref()).map_err(failed(path))
    });
    let renamed = written.and_then(|()| {
        files.iter().try_for_each(|(name, _)| {
            let path = folder.join(name);
            fs::rename(temporary(name), &path).map_err(failed(path))
        })
    });
    if renamed.is_err() {
        files.iter().for_each(|(name, _)| drop(fs::remove_file(temporary(name))));
    }
    renamed.map(|()| files.iter().map(|(name, _)| folder.join(name)).collect())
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
        let mut found = Vec::new();
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            if path.is_dir() {
                found.extend(
                    files_under(&path).into_iter().map(|(inner, text)| (format!("{name}/{inner}"), text)),
                );
            } else if name != MARKER {
                found.push((name, fs::read_to_string(path).unwrap()));
            }
        }
        found.sort();
        found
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
        let names = ["a", "earlier/monday-2/a", "earlier/monday/a", "earlier/tuesday/a"];
        let texts = ["4", "2", "1", "3"];
        let found = files_under(&folder);
        for (name, text) in names.into_iter().zip(texts) {
            assert!(found.contains(&(name.to_owned(), text.to_owned())), "{name}: {found:?}");
        }
        assert_eq!(found.len(), 8, "{found:?}");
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
        assert_eq!(files_under(root.path()).len(), 3);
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
