//! Translates system calls into file operations and standard output.
//!
//! Output counts when its write begins, and every other call counts when it ends. So an answer never follows an fsync that
//! was still in progress.

use super::parse::{Call, Parser, Value};
use super::tasks::{OpenFile, Task, Tasks};
use super::{AllowedPaths, MAX_WRITE_BYTES};
use crate::external::directory::{Directory, Operation};
use crate::external::mappings::Mappings;
use crate::external::protocol::extra_output;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// Follows one boot of a program.
pub struct Recorder {
    parser: Parser,
    tasks: Tasks,
    /// The real directory that holds the node's disk.
    root: PathBuf,
    /// The name of the standard output's pipe. A subprocess may use descriptor 1 for something else.
    stdout: PathBuf,
    allowed: AllowedPaths,
    /// The contents that the trace implies.
    directory: Directory,
    mappings: Mappings,
    operations: Vec<Operation>,
    /// For each thread in an fsync, the length of `operations` when the call began.
    flushing: BTreeMap<u32, usize>,
    /// False from the end of an answer until the program next reads something. Output in between answers no request.
    may_answer: bool,
}

impl Recorder {
    pub fn new(root: PathBuf, directory: Directory, stdout: PathBuf, allowed: AllowedPaths) -> Self {
        Self {
            parser: Parser::default(),
            tasks: Tasks::new(root.clone()),
            root,
            stdout,
            allowed,
            directory,
            mappings: Mappings::default(),
            operations: Vec::new(),
            flushing: BTreeMap::new(),
            may_answer: true,
        }
    }

    /// Records one line of the trace and returns what it wrote to standard output.
    pub fn record(&mut self, line: &str) -> Result<Vec<u8>, String> {
        let mut parser = std::mem::take(&mut self.parser);
        let output = parser.parse(line)?.map_or(Ok(Vec::new()), |call| self.call(&call));
        self.parser = parser;
        output
    }

    /// The operations since the previous call, followed by the changes made through memory mappings.
    pub fn take_operations(&mut self) -> Result<Vec<Operation>, String> {
        for write in self.mappings.changes(&self.root, &self.directory)? {
            self.push(write)?;
        }
        self.flushing.values_mut().for_each(|start| *start = 0);
        Ok(std::mem::take(&mut self.operations))
    }

    /// The first path at which the real directory differs from what the trace implies.
    pub fn unexplained_change(&mut self) -> Result<Option<String>, String> {
        self.take_operations()?;
        Ok(self.directory.first_difference(&self.root))
    }

    fn call(&mut self, call: &Call<'_>) -> Result<Vec<u8>, String> {
        let task = self.tasks.follow(call)?;
        if call.begins {
            match call.name {
                "write" | "writev" if call.argument(0).target().as_ref() == Some(&self.stdout) => {
                    return self.output(call.argument(1).bytes()?);
                }
                "fsync" | "fdatasync" | "sync" | "syncfs" => {
                    self.flushing.insert(call.thread, self.operations.len());
                }
                _ => {}
            }
        }
        if let Some(result) = call.result
            && (result.number().is_ok() || result.has_flag("EINPROGRESS"))
        {
            self.succeeded(&task, call, result)?;
        }
        Ok(Vec::new())
    }

    fn output(&mut self, bytes: Vec<u8>) -> Result<Vec<u8>, String> {
        if !self.may_answer && !bytes.is_empty() {
            return Err(extra_output(&bytes));
        }
        self.may_answer &= !bytes.contains(&b'\n');
        Ok(bytes)
    }

    fn succeeded(&mut self, task: &Task, call: &Call<'_>, result: Value<'_>) -> Result<(), String> {
        let path = |index| task.path(call, index);
        let path_at = |index| task.path_at(call, index);
        let target = |index| call.argument(index).target().unwrap_or_default();
        let number = |index| call.argument(index).number();
        match call.name {
            "open" | "creat" | "openat" | "openat2" => self.open(task, call, result),
            "write" | "writev" | "pwrite64" | "pwritev" | "pwritev2" => {
                self.write(task, call, result.number()?)
            }
            "read" | "readv" => {
                self.may_answer = true;
                Ok(())
            }
            "truncate" => self.set_length(&path(0)?, number(1)?),
            "ftruncate" => self.set_length(&target(0), number(1)?),
            "fallocate" => self.allocate(call, &target(0)),
            "fsync" | "fdatasync" => self.flush(call, Vec::from_iter(self.on_disk(&target(0))?)),
            "syncfs" if self.on_disk(&target(0))?.is_none() => Ok(()),
            "sync" | "syncfs" => self.flush(call, self.directory.paths()),
            "rename" => self.rename(call, &path(0)?, &path(1)?),
            "renameat" | "renameat2" => self.rename(call, &path_at(0)?, &path_at(2)?),
            "unlink" => self.change(&path(0)?, Operation::Remove),
            "unlinkat" if call.has_flag("AT_REMOVEDIR") => {
                self.change(&path_at(0)?, Operation::RemoveDirectory)
            }
            "unlinkat" => self.change(&path_at(0)?, Operation::Remove),
            "rmdir" => self.change(&path(0)?, Operation::RemoveDirectory),
            "mkdir" => self.change(&path(0)?, Operation::CreateDirectory),
            "mkdirat" => self.change(&path_at(0)?, Operation::CreateDirectory),
            "mmap" if call.has_flag("PROT_WRITE") && !call.has_flag("MAP_PRIVATE") => {
                if let Some(path) = self.on_disk(&target(4))? {
                    self.mappings.map(path, result.number()?, number(1)?);
                }
                Ok(())
            }
            "msync" if call.has_flag("MS_SYNC") => {
                self.flushing.remove(&call.thread);
                self.flush(call, Vec::from_iter(self.mappings.path_at(number(0)?)))
            }
            "connect" | "accept" | "accept4" => self.allowed.check_connection(call),
            "mknod" | "setxattr" | "lsetxattr" => self.unmodelled(call.name, &path(0)?),
            "link" | "symlink" => self.unmodelled(call.name, &path(1)?),
            "mknodat" => self.unmodelled(call.name, &path_at(0)?),
            "symlinkat" => self.unmodelled(call.name, &path_at(1)?),
            "linkat" => self.unmodelled(call.name, &path_at(2)?),
            "sendfile" | "fsetxattr" => self.unmodelled(call.name, &target(0)),
            "splice" | "copy_file_range" => self.unmodelled(call.name, &target(2)),
            _ => Ok(()),
        }
    }

    /// The path relative to the node's disk, or `None` if it is elsewhere.
    fn on_disk(&self, path: &Path) -> Result<Option<String>, String> {
        let Ok(relative) = path.strip_prefix(&self.root) else { return Ok(None) };
        let name = relative.to_str().ok_or_else(|| format!("the file name {relative:?} is not UTF-8"))?;
        Ok(Some(name.to_owned()))
    }

    fn push(&mut self, operation: Operation) -> Result<(), String> {
        self.directory.apply(&operation)?;
        self.mappings.follow(&operation);
        self.operations.push(operation);
        Ok(())
    }

    fn change(&mut self, path: &Path, operation: impl FnOnce(String) -> Operation) -> Result<(), String> {
        match self.on_disk(path)? {
            Some(path) => self.push(operation(path)),
            None => self.allowed.check_change(path),
        }
    }

    fn unmodelled(&self, call: &str, path: &Path) -> Result<(), String> {
        let subject = match self.on_disk(path)? {
            Some(path) => path,
            None if path == self.stdout => "standard output".to_owned(),
            None => return self.allowed.check_change(path),
        };
        Err(format!("the program uses {call} ({subject}), which is not modelled"))
    }

    fn open(&mut self, task: &Task, call: &Call<'_>, result: Value<'_>) -> Result<(), String> {
        let target = result.target().unwrap_or_default();
        let creates = call.name == "creat" || call.has_flag("O_CREAT");
        let truncates = call.name == "creat" || call.has_flag("O_TRUNC");
        let Some(path) = self.on_disk(&target)? else {
            task.set_file(result.number()?, None);
            let is_read_only = call.has_flag("O_RDONLY") && !creates && !truncates;
            return if is_read_only { Ok(()) } else { self.allowed.check_change(&target) };
        };
        let file = OpenFile {
            offset: 0.into(),
            appends: call.has_flag("O_APPEND").into(),
            is_synchronous: call.has_flag("O_SYNC") || call.has_flag("O_DSYNC"),
        };
        task.set_file(result.number()?, Some(Rc::new(file)));
        match self.directory.file(&path) {
            None if creates => self.push(Operation::Create(path)),
            Some(_) if truncates => self.push(Operation::SetLength { path, length: 0 }),
            _ => Ok(()),
        }
    }

    fn write(&mut self, task: &Task, call: &Call<'_>, written: u64) -> Result<(), String> {
        let descriptor = call.argument(0);
        let Some(path) = self.on_disk(&descriptor.target().unwrap_or_default())? else { return Ok(()) };
        let unknown =
            || format!("the program writes to {path} through a descriptor that it was not seen to open");
        let file = task.file(descriptor.number()?).ok_or_else(unknown)?;
        let mut bytes = call.argument(1).bytes()?;
        if (bytes.len() as u64) < written {
            let limit = MAX_WRITE_BYTES >> 20;
            return Err(format!(
                "a write of {written} bytes to {path} cannot be traced; the limit is {limit} MiB"
            ));
        }
        bytes.truncate(written as usize);
        if bytes.is_empty() {
            return Ok(());
        }
        let position = call.argument(3).number().ok();
        // On Linux, O_APPEND also overrides the position of a pwrite.
        let offset = if file.appends.get() || call.argument(4).has_flag("RWF_APPEND") {
            self.directory.length(&path)
        } else {
            position.unwrap_or(file.offset.get())
        };
        if position.is_none() {
            file.offset.set(offset.saturating_add(written));
        }
        let is_synchronous = file.is_synchronous
            || call.argument(4).has_flag("RWF_DSYNC")
            || call.argument(4).has_flag("RWF_SYNC");
        self.push(Operation::Write { path, offset, bytes: bytes.into(), is_synchronous, is_mapped: false })
    }

    fn set_length(&mut self, path: &Path, length: u64) -> Result<(), String> {
        self.change(path, |path| Operation::SetLength { path, length })
    }

    fn allocate(&mut self, call: &Call<'_>, target: &Path) -> Result<(), String> {
        let Some(path) = self.on_disk(target)? else { return Ok(()) };
        let length = call.argument(2).number()?.saturating_add(call.argument(3).number()?);
        match call.argument(1).0 {
            "0" if length > self.directory.length(&path) => self.push(Operation::SetLength { path, length }),
            "0" | "FALLOC_FL_KEEP_SIZE" => Ok(()),
            mode => self.unmodelled(&format!("fallocate with {mode}"), target),
        }
    }

    fn rename(&mut self, call: &Call<'_>, source: &Path, destination: &Path) -> Result<(), String> {
        match (self.on_disk(source)?, self.on_disk(destination)?) {
            (None, None) => self.allowed.check_change(source).and(self.allowed.check_change(destination)),
            (None, Some(_)) => self.unmodelled("a rename into its working directory", destination),
            (Some(_), None) => self.unmodelled("a rename out of its working directory", source),
            _ if call.has_flag("RENAME_EXCHANGE") => self.unmodelled("RENAME_EXCHANGE", source),
            (Some(from), _) if self.directory.is_directory(&from) => {
                self.unmodelled("a directory rename", source)
            }
            (Some(from), Some(to)) => self.push(Operation::Rename { from, to }),
        }
    }

    /// An fsync covers only what had ended before it began, so it is ordered before later changes to the same path.
    fn flush(&mut self, call: &Call<'_>, paths: Vec<String>) -> Result<(), String> {
        let start = self.flushing.remove(&call.thread).unwrap_or(self.operations.len());
        for path in paths {
            let overlap = self.operations[start..].iter().position(|operation| operation.changes(&path));
            let flush = if self.directory.is_directory(&path) {
                Operation::FlushDirectory(path)
            } else if overlap.is_some() || self.directory.file(&path).is_some() {
                if matches!(call.name, "fdatasync" | "msync") {
                    Operation::FlushData(path)
                } else {
                    Operation::Flush(path)
                }
            } else {
                return Err(format!("{path} was renamed or removed during its fsync, which is not modelled"));
            };
            self.mappings.follow(&flush);
            let index = overlap.map_or(self.operations.len(), |overlap| start + overlap);
            self.operations.insert(index, flush);
            self.flushing.values_mut().filter(|start| **start > index).for_each(|start| *start += 1);
        }
        Ok(())
    }
}
