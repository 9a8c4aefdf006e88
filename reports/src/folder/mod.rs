//! Creates and locks an output folder.
//!
//! A folder holds the latest results. Older ones are moved to its subfolder `earlier/` and never deleted.
//! A folder with files that Groundhog did not write is rejected.

pub mod archive;
pub mod atomic_write;
mod manifest;
#[cfg(test)]
mod tests;

#[cfg(test)]
pub use archive::moved;
pub use atomic_write::write_files;

use archive::{archive_results, mark_stale, results_in};
use manifest::holds_only_released_output;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};

/// Marks an output folder and stores the start time of its run.
const MARKER: &str = ".groundhog";

/// The subfolder for archived results.
pub(crate) const EARLIER: &str = "earlier";

/// The file name of a run's plan in its output folder.
pub const PLAN: &str = "plan.json";

pub(crate) const SUMMARY: &str = "summary.json";

/// The file name of a run's checkpoints in its output folder.
pub(crate) const CHECKPOINTS: &str = "checkpoints.txt";

/// Why a report could not be written.
#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    /// The folder cannot be created, read or written to.
    #[error("cannot write to folder {}: {}", .0.display(), .1)]
    Folder(PathBuf, #[source] io::Error),
    /// The folder contains files that Groundhog did not write. It was not modified.
    #[error(
        "{} contains files that groundhog did not write, or the folders of other runs; use a new or empty folder",
        .0.display()
    )]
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
        let is_output_folder = || marker_path.exists() || holds_only_released_output(path);
        if has_files && !is_output_folder() {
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

    /// Appends `.stale` to the names of the reports, so that nothing reads their verdict. Call it if that
    /// verdict is outdated and the reports cannot be rewritten.
    pub fn mark_stale(&self) {
        mark_stale(&self.path);
    }
}
