//! The handlers of the [`Recorder`] for calls that write, copy or resize files.
//!
//! A change to a file on the node's disk becomes an [`Operation`]. A file elsewhere is checked once, when it
//! is opened for writing, and later writes to it are ignored.

use super::parse::{Call, Value};
use super::recorder::not_modelled;
use super::tasks::Task;
use super::{MAX_WRITE_BYTES, Recorder};
use crate::files::operation::Operation;
use crate::files::real_file::check_data;
use crate::system::workspace::real_disk_failed;
use groundhog_core::world::run_state::lock;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;

/// The source or the destination of a write or a copy.
#[derive(Clone, Copy)]
struct Endpoint<'a> {
    descriptor: Value<'a>,
    /// `None` selects the descriptor's own offset, which then advances.
    position: Option<u64>,
}

impl Endpoint<'_> {
    /// Accounts for a read of `length` bytes, and returns the offset at which the read began, if it is known.
    fn advance_for_read(self, task: &Task, length: u64) -> Result<Option<u64>, String> {
        let file = task.file(self.descriptor.number()?);
        if self.position.is_some() {
            return Ok(self.position);
        }
        let Some(file) = file else { return Ok(None) };
        let offset = *lock(&file.offset);
        file.advance(length);
        Ok(Some(offset))
    }
}

struct CopyEndpoints<'a> {
    source: Endpoint<'a>,
    destination: Endpoint<'a>,
}

impl<'a> CopyEndpoints<'a> {
    fn parse(call: &Call<'a>) -> Self {
        let with_position = |index| Endpoint {
            descriptor: call.argument(index),
            position: call.argument(index + 1).pointee(),
        };
        if call.name == "sendfile" {
            // sendfile(destination, source, &source_position, ...)
            let destination = Endpoint { descriptor: call.argument(0), position: None };
            Self { source: with_position(1), destination }
        } else {
            // copy_file_range or splice(source, &source_position, destination, &destination_position, ...)
            Self { source: with_position(0), destination: with_position(2) }
        }
    }
}

impl Recorder {
    /// Records a `write` or one of its variants, which wrote `written` bytes.
    pub(super) fn write(&mut self, task: &Task, call: &Call<'_>, written: u64) -> Result<(), String> {
        // The longest variant is pwritev2(descriptor, data, count, position, flags). If the position is
        // missing or -1, `number` fails, and the write uses the descriptor's own offset.
        let destination = Endpoint { descriptor: call.argument(0), position: call.argument(3).number().ok() };
        let Some(path) = self.opened_path(task, destination.descriptor) else { return Ok(()) };
        let bytes = call.argument(1).bytes()?;
        if (bytes.len() as u64) < written {
            // strace has truncated the data.
            let limit_mib = MAX_WRITE_BYTES >> 20;
            return Err(format!(
                "a write of {written} bytes to {path} cannot be traced; the limit is {limit_mib} MiB"
            ));
        }
        // A short write means that the real disk has failed, which is not part of the simulation.
        if bytes.len() as u64 > written {
            return Err(real_disk_failed(&format!("a write to {path} stopped after {written} bytes")));
        }
        let flags = call.argument(4);
        self.record_write(task, destination, path, bytes, flags)
    }

    /// Writes `bytes` to the file at `path`. `flags` are those of `pwritev2`.
    fn record_write(
        &mut self,
        task: &Task,
        Endpoint { descriptor, position }: Endpoint<'_>,
        path: String,
        bytes: Vec<u8>,
        flags: Value<'_>,
    ) -> Result<(), String> {
        let unknown_descriptor =
            || format!("the program writes to {path} through a descriptor that it was not seen to open");
        let file = task.file(descriptor.number()?).ok_or_else(unknown_descriptor)?;
        if bytes.is_empty() {
            return Ok(());
        }
        // On Linux, O_APPEND also overrides the position of a pwrite.
        let appends =
            (*lock(&file.appends) && !flags.has_flag("RWF_NOAPPEND")) || flags.has_flag("RWF_APPEND");
        let offset =
            if appends { self.directory.length(&path) } else { position.unwrap_or(*lock(&file.offset)) };
        if position.is_none() {
            *lock(&file.offset) = offset.saturating_add(bytes.len() as u64);
        }
        let is_synchronous = file.is_synchronous || flags.has_flag("RWF_DSYNC") || flags.has_flag("RWF_SYNC");
        self.push(Operation::Write { path, offset, bytes: bytes.into(), is_synchronous, is_mapped: false })
    }

    /// Records `copy_file_range`, `sendfile` or `splice`. The trace does not show their data, so it is taken
    /// from the source.
    pub(super) fn copy(&mut self, task: &Task, call: &Call<'_>, length: u64) -> Result<(), String> {
        let CopyEndpoints { source, destination } = CopyEndpoints::parse(call);
        if length == 0 {
            return Ok(());
        }
        // A copy counts as a read of its source, which may be standard input, wherever the data goes.
        self.note_read(source.descriptor);
        let offset = source.advance_for_read(task, length)?;

        // The data matters only if it goes to the node's disk or to standard output.
        let path = self.opened_path(task, destination.descriptor);
        if path.is_none() && !self.is_stdout(destination.descriptor) {
            return Ok(());
        }
        let destination_name = path.as_deref().unwrap_or("standard output");
        check_data(destination_name, length)?;
        let bytes =
            offset.and_then(|offset| self.read_source(task, source.descriptor, offset, length as usize));
        let Some(bytes) = bytes else {
            let unknown_source = format!("{} from a pipe, a socket or a temporary file", call.name);
            return Err(not_modelled(&unknown_source, destination_name));
        };
        match path {
            Some(path) => self.record_write(task, destination, path, bytes, Value::EMPTY),
            None => self.answers.append(&bytes),
        }
    }

    /// The bytes that a descriptor's file held at this point of the trace, if they are known.
    fn read_source(&self, task: &Task, descriptor: Value<'_>, offset: u64, length: usize) -> Option<Vec<u8>> {
        if let Some(path) = self.opened_path(task, descriptor) {
            let file = self.directory.file(&path)?;
            let range = offset as usize..(offset as usize).saturating_add(length);
            return (range.end <= file.len()).then(|| file.read(range).into());
        }
        // Read a file outside the disk directly, unless the program is allowed to write it. The program runs
        // ahead of the trace, so it may already have changed such a file.
        let target =
            descriptor.target().filter(|target| target.is_file() && !self.allowed.contains(target))?;
        let mut bytes = vec![0; length];
        File::open(target).ok()?.read_exact_at(&mut bytes, offset).ok()?;
        Some(bytes)
    }

    /// Records `truncate(path, length)`, `ftruncate(descriptor, length)` or
    /// `fallocate(descriptor, mode, offset, length)`.
    pub(super) fn resize(&mut self, task: &Task, call: &Call<'_>) -> Result<(), String> {
        let number = |index| call.argument(index).number();
        if call.name == "truncate" {
            let length = number(1)?;
            return self.record_change(&task.path(call, 0)?, |path| Operation::SetLength { path, length });
        }
        let Some(path) = self.opened_path(task, call.argument(0)) else { return Ok(()) };
        if call.name == "ftruncate" {
            return self.push(Operation::SetLength { path, length: number(1)? });
        }
        let offset = number(2)?;
        let end = offset.saturating_add(number(3)?);
        let mode = call.argument(1);
        let mut keeps_length = false;
        for flag in mode.text.split('|') {
            match flag {
                "0" | "FALLOC_FL_ALLOCATE_RANGE" => {}
                "FALLOC_FL_KEEP_SIZE" => keeps_length = true,
                "FALLOC_FL_PUNCH_HOLE" | "FALLOC_FL_ZERO_RANGE" => {
                    self.erase(&path, offset as usize..end as usize)?
                }
                _ => return Err(not_modelled(&format!("fallocate with {}", mode.text), &path)),
            }
        }
        if keeps_length || end <= self.directory.length(&path) {
            return Ok(());
        }
        self.push(Operation::SetLength { path, length: end })
    }

    /// Overwrites the data in a range of a file with zeros.
    fn erase(&mut self, path: &str, range: Range<usize>) -> Result<(), String> {
        let extents = self.directory.file(path).map(|file| file.extents(range)).unwrap_or_default();
        let zeros = |(offset, data): (usize, &[u8])| Operation::Write {
            path: path.to_owned(),
            offset: offset as u64,
            bytes: vec![0; data.len()].into(),
            is_synchronous: false,
            is_mapped: false,
        };
        let writes: Vec<Operation> = extents.into_iter().map(zeros).collect();
        writes.into_iter().try_for_each(|write| self.push(write))
    }
}
