//! Records `fsync`, `msync` and the other flushes.
//!
//! The [`Recorder`] turns each flush into [`Operation`]s of the current batch. A call that makes nothing
//! durable becomes an [`Operation::FalseFlush`], so that a failure report can point it out.
//!
//! A flush is recorded when it ends, but covers only the operations that ended before it began. If another
//! thread changes the path meanwhile, the flush is therefore inserted before that change.

use super::Recorder;
use super::memory::pages;
use super::parse::Call;
use super::recorder::not_modelled;
use super::tasks::{Access, Task};
use crate::files::operation::Operation;
use groundhog_core::world::disk::FILE_BYTES_MAX;
use groundhog_core::world::run_state::lock;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// The preloaded library marks a flush that it fails by a `sync_file_range` with this offset.
const FAILED_FLUSH_OFFSET: u64 = 0x6772_6f75_6e64;

/// The id of the file system that holds a path, or that held it before it was removed.
fn file_system_id(path: &Path) -> Option<u64> {
    let mut ancestors = path.ancestors().filter(|path| path.is_absolute());
    ancestors.find_map(|path| path.metadata().ok()).map(|metadata| metadata.dev())
}

impl Recorder {
    /// Records a flush that has ended.
    pub(super) fn flush(&mut self, task: &Task, call: &Call<'_>) -> Result<(), String> {
        let start = self.flush_starts.remove(&call.thread).unwrap_or(self.batch.operations.len());
        let flushes = match call.name {
            "msync" => self.mapped_flushes(task, call)?,
            _ => self.file_flushes(task, call),
        };
        for flush in flushes {
            self.insert_flush(flush, start)?;
        }
        Ok(())
    }

    /// Adds the flush of one path to the batch. The operations from index `start` on ended during the flush.
    fn insert_flush(&mut self, flush: Operation, start: usize) -> Result<(), String> {
        let path = flush.path();
        let concurrent_operations = &self.batch.operations[start..];
        let first_change = concurrent_operations.iter().position(|operation| operation.changes(path));
        let file = self.directory.id(path);
        let exists = file.is_some() || self.directory.is_directory(path);
        // Without such a change the flush goes last, so its path must still exist there.
        if first_change.is_none() && !exists {
            return Err(format!("{path} was renamed or removed during its fsync, which is not modelled"));
        }
        let is_real_flush = !matches!(flush, Operation::FalseFlush { .. } | Operation::FailedFlush(_));
        if is_real_flush && let Some(file) = file {
            // A file that is both flushed and changed through a mapping ends the run, because the order of
            // the two is unknown.
            self.mappings.note_flush(file);
        }
        let index = first_change.map_or(self.batch.operations.len(), |offset| start + offset);
        self.batch.operations.insert(index, flush);
        self.shift_positions_after(index);
        Ok(())
    }

    /// Corrects the stored indices into the batch after an operation was inserted at `index`. They mark where
    /// other flushes began, where the program read the simulator's request, and where a shared server replied
    /// to its clients.
    fn shift_positions_after(&mut self, index: usize) {
        let positions = self
            .flush_starts
            .values_mut()
            .chain(&mut self.batch.before_request)
            .chain(self.batch.reply_positions.values_mut());
        for position in positions {
            if *position > index {
                *position += 1;
            }
        }
    }

    /// The operations of any flush other than an msync.
    fn file_flushes(&self, task: &Task, call: &Call<'_>) -> Vec<Operation> {
        let descriptor = call.argument(0);
        let file = descriptor.number().ok().and_then(|descriptor| task.file(descriptor));
        // Linux refuses to flush an `O_PATH` descriptor. The trace can still show success, because strace
        // fakes these calls to keep them from the real disk.
        let is_path_only = file.is_some_and(|file| file.access == Access::PathOnly);
        let is_on_same_file_system = || {
            descriptor
                .last_target()
                .is_some_and(|target| file_system_id(&target.path) == file_system_id(&self.root))
        };
        let flushes_everything =
            call.name == "sync" || (call.name == "syncfs" && !is_path_only && is_on_same_file_system());
        let paths = if flushes_everything {
            self.directory.paths()
        } else {
            Vec::from_iter(self.opened_path(task, descriptor))
        };
        let flush = |path: String| match call.name {
            _ if is_path_only => {
                Operation::FalseFlush { path, call: "a flush of an O_PATH descriptor (EBADF)" }
            }
            "sync_file_range" if call.argument(1).number() == Ok(FAILED_FLUSH_OFFSET) => {
                Operation::FailedFlush(path)
            }
            "sync_file_range" => Operation::FalseFlush { path, call: "sync_file_range" },
            _ if self.directory.is_directory(&path) => Operation::FlushDirectory(path),
            "fdatasync" => Operation::FlushData(path),
            _ => Operation::Flush(path),
        };
        paths.into_iter().map(flush).collect()
    }

    /// The operations of an msync.
    fn mapped_flushes(&self, task: &Task, call: &Call<'_>) -> Result<Vec<Operation>, String> {
        let address = call.argument(0).number()?;
        let length_in_memory = call.argument(1).number()?;
        let addresses = pages(address, length_in_memory);
        let mut flushes = Vec::new();
        for region in lock(&task.memory).within(&addresses) {
            let Some(name) = self.directory.name(region.file) else { continue };
            let path = name.to_owned();
            let length = self.directory.length(name);
            // The last page can extend beyond the end of the file.
            let range = region.offsets().start.min(length)..region.offsets().end.min(length);
            let flush = if !call.has_flag("MS_SYNC") {
                Operation::FalseFlush { path, call: "msync without MS_SYNC" }
            } else if !region.can_flush {
                Operation::FalseFlush { path, call: "msync of a private mapping or a read-only descriptor" }
            } else if range == (0..length) {
                Operation::FlushData(path)
            } else if range.end - range.start > FILE_BYTES_MAX {
                let call = format!("msync of more than {} MiB, but not the whole file", FILE_BYTES_MAX >> 20);
                return Err(not_modelled(&call, &path));
            } else {
                Operation::FlushRange { path, range }
            };
            flushes.push(flush);
        }
        Ok(flushes)
    }
}
