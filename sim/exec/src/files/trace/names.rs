//! The handlers of the [`Recorder`] for `mkdir`, `unlink`, `rename`, `link` and their variants.
//!
//! A call within the node's disk becomes an [`Operation`]. A call elsewhere must be on an allowed path. A
//! call that crosses the boundary cannot be modelled, and its error ends the run.

use super::Recorder;
use super::parse::Call;
use super::recorder::not_modelled;
use super::tasks::Task;
use crate::files::directory::real_path;
use crate::files::operation::{Operation, UNNAMED, renamed};
use std::path::{Path, PathBuf};

/// The path of a call such as `mkdir`, or of its variant `mkdirat`. The numbers here and below are the
/// indexes of the call's arguments.
fn single_path(task: &Task, call: &Call<'_>) -> Result<PathBuf, String> {
    if call.name.ends_with("at") { task.path_at(call, 0) } else { task.path(call, 0) }
}

/// The old and the new path of a rename or a link.
fn both_paths(task: &Task, call: &Call<'_>) -> Result<(PathBuf, PathBuf), String> {
    if matches!(call.name, "rename" | "link") {
        Ok((task.path(call, 0)?, task.path(call, 1)?))
    } else {
        // Each path follows its own directory descriptor.
        Ok((task.path_at(call, 0)?, task.path_at(call, 2)?))
    }
}

/// The descriptor whose file a `linkat` links, if it does not name the file by an ordinary path.
fn linked_descriptor(call: &Call<'_>, source: &Path) -> Option<u64> {
    // linkat(descriptor, "", ..., AT_EMPTY_PATH)
    if call.has_flag("AT_EMPTY_PATH") && call.argument(1).text == "\"\"" {
        return call.argument(0).number().ok();
    }
    // A path such as `/proc/self/fd/4` or `/dev/fd/4`.
    let is_descriptor =
        (source.starts_with("/proc") || source.starts_with("/dev")) && source.parent()?.ends_with("fd");
    if is_descriptor { source.file_name()?.to_str()?.parse().ok() } else { None }
}

impl Recorder {
    pub(super) fn create_directory(&mut self, task: &Task, call: &Call<'_>) -> Result<(), String> {
        let path = single_path(task, call)?;
        match self.path_on_disk(&path) {
            Some(path) => self.push(Operation::CreateDirectory(path)),
            None => self.check_creation(&path),
        }
    }

    pub(super) fn remove(&mut self, task: &Task, call: &Call<'_>) -> Result<(), String> {
        let is_directory = call.name == "rmdir" || call.has_flag("AT_REMOVEDIR");
        let operation = if is_directory { Operation::RemoveDirectory } else { Operation::Remove };
        let path = single_path(task, call)?;
        // A socket file is not on the simulated disk, so it only has to be forgotten.
        let was_socket = self.path_on_disk(&path).is_some_and(|path| self.sockets.files.remove(&path));
        if was_socket {
            return Ok(());
        }
        match self.path_on_disk(&path) {
            Some(path) => self.push(operation(path)),
            None => self.check_removal(&path),
        }
    }

    pub(super) fn rename(&mut self, task: &Task, call: &Call<'_>) -> Result<(), String> {
        let (source, destination) = &both_paths(task, call)?;
        match (self.path_on_disk(source), self.path_on_disk(destination)) {
            (None, None) => self.check_removal(source).and(self.check_creation(destination)),
            (None, Some(_)) => self.reject_unless_allowed("a rename into its working directory", destination),
            (Some(_), None) => self.reject_unless_allowed("a rename out of its working directory", source),
            (Some(from), Some(to)) => self.rename_on_disk(call, from, to),
        }
    }

    fn rename_on_disk(&mut self, call: &Call<'_>, from: String, to: String) -> Result<(), String> {
        if call.has_flag("RENAME_EXCHANGE") {
            return Err(not_modelled("RENAME_EXCHANGE", &from));
        }
        // A rename between two names of one file does nothing.
        let id = self.directory.id(&from);
        if from == to || (id.is_some() && id == self.directory.id(&to)) {
            return Ok(());
        }
        if self.directory.is_directory(&from) {
            self.tasks.follow_rename(&real_path(&self.root, &from), &real_path(&self.root, &to));
            let sockets = std::mem::take(&mut self.sockets.files).into_iter();
            self.sockets.files = sockets.map(|path| renamed(&path, &from, &to).unwrap_or(path)).collect();
        }
        self.push(Operation::Rename { from, to })
    }

    pub(super) fn link(&mut self, task: &Task, call: &Call<'_>) -> Result<(), String> {
        let (source, destination) = &both_paths(task, call)?;
        let from = match linked_descriptor(call, source) {
            Some(descriptor) => {
                let id = task.file(descriptor).and_then(|file| file.id);
                id.and_then(|id| self.directory.name(id)).map(str::to_owned)
            }
            None => self.path_on_disk(source),
        };
        match (from, self.path_on_disk(destination)) {
            (None, None) => self.check_creation(destination),
            (None, Some(_)) => self.reject_unless_allowed("a link into its working directory", destination),
            (Some(from), None) => Err(not_modelled("a link out of its working directory", &from)),
            // The first real name of an `O_TMPFILE` file replaces its placeholder path.
            (Some(from), Some(to)) if from.starts_with(UNNAMED) => self.push(Operation::Rename { from, to }),
            (Some(from), Some(to)) => self.push(Operation::Link { from, to }),
        }
    }
}
