//! The handler of the [`Recorder`] for `open` and its variants.
//!
//! Opening a file on the node's disk may create or truncate it, which becomes an [`Operation`]. For a file
//! elsewhere, the handler only checks that the program may change it. Either way, the calling thread gets a
//! new descriptor.

use super::Recorder;
use super::parse::{Call, Target, Value};
use super::tasks::{Access, OpenFile, Task};
use crate::files::operation::{Operation, UNNAMED};
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::sync::Arc;

/// What the flags of an `open` ask for.
struct OpenFlags {
    access: Access,
    creates: bool,
    truncates: bool,
    /// Whether `O_TMPFILE` creates a file without a name.
    is_unnamed: bool,
}

impl OpenFlags {
    fn parse(call: &Call<'_>) -> Self {
        let access = if call.has_flag("O_PATH") {
            Access::PathOnly
        } else if call.has_flag("O_RDONLY") {
            Access::Read
        } else {
            Access::Write
        };
        // `creat` implies `O_CREAT` and `O_TRUNC`, and `O_PATH` disables both.
        let takes_effect = |flag| access != Access::PathOnly && (call.name == "creat" || call.has_flag(flag));
        Self {
            access,
            creates: takes_effect("O_CREAT"),
            truncates: takes_effect("O_TRUNC"),
            is_unnamed: call.has_flag("O_TMPFILE") || call.has_flag("__O_TMPFILE"),
        }
    }
}

fn is_named_pipe(path: &Path) -> bool {
    path.is_absolute() && path.metadata().is_ok_and(|metadata| metadata.file_type().is_fifo())
}

impl Recorder {
    /// Records a successful `open` that returned `descriptor`.
    pub(super) fn open(&mut self, task: &Task, call: &Call<'_>, descriptor: Value<'_>) -> Result<(), String> {
        let flags = OpenFlags::parse(call);
        // strace prints the path of the opened file beside the new descriptor.
        let target = descriptor.last_target().unwrap_or_default();
        let path = self.path_to_track(&target, &flags)?;
        if let Some(path) = path.clone() {
            self.create_or_truncate(path, &flags)?;
        }
        let file = Arc::new(OpenFile {
            id: path.as_ref().and_then(|path| self.directory.id(path)),
            access: flags.access,
            offset: 0.into(),
            appends: call.has_flag("O_APPEND").into(),
            is_synchronous: call.has_flag("O_SYNC") || call.has_flag("O_DSYNC"),
        });
        // `remove_closed_unnamed_files` sees from this weak reference when the last descriptor is closed.
        if flags.is_unnamed
            && let Some(path) = path
        {
            self.unnamed.insert(path, Arc::downgrade(&file));
        }
        task.set_file(descriptor.number()?, Some(file));
        Ok(())
    }

    /// The path of an opened file on the simulated disk, or `None` if the file is deleted or elsewhere. Fails
    /// if `flags` can change a file elsewhere that the program may not change.
    fn path_to_track(&mut self, target: &Target, flags: &OpenFlags) -> Result<Option<String>, String> {
        let path = self.path_on_disk(&target.path);
        if path.is_some() && flags.is_unnamed {
            // The simulated disk needs a path for every file, so invent a placeholder.
            self.unnamed_count += 1;
            return Ok(Some(format!("{UNNAMED}{}", self.unnamed_count)));
        }
        if target.is_deleted {
            return Ok(None);
        }
        if path.is_some() {
            return Ok(path);
        }
        if flags.creates {
            self.check_creation(&target.path)?;
        } else if flags.access == Access::Write || flags.truncates {
            self.check_change(&target.path)?;
        } else if flags.access == Access::Read && is_named_pipe(&target.path) {
            self.check_special_read(&target.path)?;
        }
        Ok(None)
    }

    /// Records the change, if any, that opening a file on the node's disk makes to it.
    fn create_or_truncate(&mut self, path: String, flags: &OpenFlags) -> Result<(), String> {
        match self.directory.file(&path) {
            None if flags.creates || flags.is_unnamed => self.push(Operation::Create(path)),
            Some(_) if flags.truncates => self.push(Operation::SetLength { path, length: 0 }),
            _ => Ok(()),
        }
    }

    /// Removes each `O_TMPFILE` file whose last descriptor was closed before it got a name.
    pub(super) fn remove_closed_unnamed_files(&mut self) -> Result<(), String> {
        for (path, file) in std::mem::take(&mut self.unnamed) {
            if file.strong_count() > 0 {
                self.unnamed.insert(path, file);
            } else if self.directory.file(&path).is_some() {
                self.push(Operation::Remove(path))?;
            }
        }
        Ok(())
    }
}
