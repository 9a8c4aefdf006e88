//! The handlers of the [`Recorder`] for calls that confinement has refused.
//!
//! An attempt to keep state outside the node ends the run at once. Any other *refusal*, such as that of a signal, is
//! only remembered. A program that copes with it can pass, but a violation may be its consequence.

use super::Recorder;
use super::calls::{Class, Model};
use super::parse::{Call, Value};
use super::tasks::Task;
use crate::system::confinement::Confinement;
use crate::system::file_name;
use rustix::fs::{Access, access};
use std::path::{Path, PathBuf};

/// How a read-only mount, the boundary of a mount, a mount point and an overlay refuse a change. An overlay can be full,
/// or unable to copy what another user or group owns.
const MOUNT_ERRORS: [&str; 5] = ["EROFS", "EXDEV", "EBUSY", "ENOSPC", "EOVERFLOW"];

fn is_writable(path: &Path) -> bool {
    access(path, Access::WRITE_OK).is_ok()
}

/// The paths among the arguments of a call. Its destination comes first.
fn paths_of(task: &Task, call: &Call<'_>) -> Result<Vec<PathBuf>, String> {
    let indices = (0..call.arguments.len()).rev().filter(|index| call.argument(*index).text.contains('"'));
    let path = |index: usize| {
        let follows_descriptor = index > 0 && call.name != "bind";
        if follows_descriptor { task.path_at(call, index - 1) } else { task.path(call, index) }
    };
    indices.map(path).collect()
}

impl Recorder {
    /// Checks a call that has ended with `result`.
    pub(super) fn check_refusal(
        &mut self,
        class: Class,
        task: &Task,
        call: &Call<'_>,
        result: Value<'_>,
    ) -> Result<(), String> {
        let is_mount_error = || MOUNT_ERRORS.iter().any(|error| result.has_flag(error));
        match class {
            Class::Signal => self.check_signal(call, result),
            Class::Modelled(Model::Write) => {}
            Class::Metadata if is_mount_error() => self.check_metadata(task, call)?,
            Class::Modelled(Model::Open) if result.has_flag("EACCES") => self.check_denied(task, call)?,
            _ if is_mount_error() => self.check_refused_change(class, task, call)?,
            _ => {}
        }
        Ok(())
    }

    /// A call that a mount has refused counts as a change, if it could otherwise have succeeded.
    fn check_refused_change(&mut self, class: Class, task: &Task, call: &Call<'_>) -> Result<(), String> {
        for path in paths_of(task, call)? {
            let is_possible = (path.exists() || class != Class::Modelled(Model::Remove))
                && (is_writable(&path) || path.parent().is_some_and(is_writable));
            if !is_possible || self.path_on_disk(&path).is_some() {
                continue;
            }
            self.check_change(&path)?;
            if self.allowed.is_given(&path) {
                let advice = "keep its files in one directory, and pass that to --allow";
                self.remember_refusal(call, &file_name::encode(&path), advice);
            }
        }
        Ok(())
    }

    /// Checks an `open` that was denied, as that of a device or a named pipe is.
    fn check_denied(&self, task: &Task, call: &Call<'_>) -> Result<(), String> {
        let path = if call.name.starts_with("openat") { task.path_at(call, 0)? } else { task.path(call, 0)? };
        let is_special = path.exists() && !path.is_file() && !path.is_dir();
        match call.has_flag("O_RDONLY") {
            true if is_special && access(&path, Access::READ_OK).is_ok() => self.check_special_read(&path),
            false if is_special && is_writable(&path) => self.check_change(&path),
            _ => Ok(()),
        }
    }

    fn check_metadata(&mut self, task: &Task, call: &Call<'_>) -> Result<(), String> {
        let path = paths_of(task, call)?.pop().or_else(|| call.argument(0).target()).unwrap_or_default();
        if is_writable(&path) && !self.allowed.contains(&path) {
            self.remember_refusal(call, &file_name::encode(&path), "pass that path to --allow");
        }
        Ok(())
    }

    fn check_signal(&mut self, call: &Call<'_>, result: Value<'_>) {
        // Signal 0 tests whether a process exists, which is usually one of an earlier boot.
        let is_stranger = call.name == "kill"
            && call.argument(1).text != "0"
            && call.argument(0).number().is_ok_and(|id| id > 0 && !self.tasks.has_seen(id));
        let is_hidden = is_stranger && Confinement::active().is_some_and(Confinement::hides_processes);
        if is_hidden || result.has_flag("EPERM") {
            self.remember_refusal(call, "a process outside its node", "start that process from the program");
        }
    }

    fn remember_refusal(&mut self, call: &Call<'_>, subject: &str, advice: &str) {
        if Confinement::active().is_some() {
            self.refusal.get_or_insert_with(|| {
                format!("confinement refused the program's {} of {subject}; {advice}", call.name)
            });
        }
    }
}
