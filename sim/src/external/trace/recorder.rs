//! Translates system calls into file operations and standard output.
//!
//! Output counts when its write begins, and every other call counts when it ends. So an answer never follows an fsync that
//! was still in progress.

use super::AllowedPaths;
use super::calls::{self, Class, Condition, Model, Subject};
use super::parse::{Call, Parser, Value};
use super::sockets::Sockets;
use super::tasks::{OpenFile, Task, Tasks};
use crate::external::directory::Directory;
use crate::external::file_name;
use crate::external::mappings::Mappings;
use crate::external::operation::Operation;
use crate::external::protocol::extra_output;
use crate::external::shared_memory::SharedMemory;
use crate::external::workspace::real_disk_failed;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Weak;

/// Errors that come from the real file system. The simulated disk would not have returned them.
const REAL_DISK_ERRORS: [&str; 2] = ["ENOSPC", "EDQUOT"];

/// The file operations between two answers.
#[derive(Default)]
pub struct Batch {
    pub operations: Vec<Operation>,
    /// The number of operations that preceded the read of the request, if that read was seen.
    pub before_request: Option<usize>,
    /// For each accepted TCP connection, by the port at its other end: the number of operations before the last write to it.
    pub replies: BTreeMap<u16, usize>,
    /// An allowed socket of another program that was used.
    pub outside_server: Option<String>,
}

/// Follows one boot of a program.
pub struct Recorder {
    parser: Parser,
    tasks: Tasks,
    /// The real directory that holds the node's disk.
    pub(super) root: PathBuf,
    /// The name of the standard output's pipe. A subprocess may use descriptor 1 for something else.
    pub(super) stdout: PathBuf,
    pub(super) allowed: AllowedPaths,
    /// The contents that the trace implies.
    pub(super) directory: Directory,
    pub(super) mappings: Mappings,
    pub sockets: Sockets,
    pub(super) shared_memory: SharedMemory,
    pub(super) batch: Batch,
    /// For each thread in a flush, the length of the batch when the call began.
    pub(super) flushing: BTreeMap<u32, usize>,
    /// The files opened with `O_TMPFILE`, by the paths that stand for them.
    pub(super) unnamed: BTreeMap<String, Weak<OpenFile>>,
    pub(super) unnamed_count: u64,
    /// What the current line wrote to standard output.
    output: Vec<u8>,
    /// Output that counted when its write began, but that the program has to write again.
    unwritten_bytes: usize,
    /// False from the end of an answer until the program next reads something. Output in between answers no request.
    may_answer: bool,
}

impl Recorder {
    /// `port` is the value of `{port}`.
    pub fn new(
        root: PathBuf,
        directory: Directory,
        stdout: PathBuf,
        allowed: AllowedPaths,
        port: Option<u16>,
    ) -> Self {
        Self {
            parser: Parser::default(),
            tasks: Tasks::new(root.clone()),
            root,
            stdout,
            allowed,
            directory,
            mappings: Mappings::default(),
            sockets: Sockets::new(port),
            shared_memory: SharedMemory::default(),
            batch: Batch::default(),
            flushing: BTreeMap::new(),
            unnamed: BTreeMap::new(),
            unnamed_count: 0,
            output: Vec::new(),
            unwritten_bytes: 0,
            may_answer: true,
        }
    }

    /// Records one line of the trace and returns what it wrote to standard output.
    pub fn record(&mut self, line: &str) -> Result<Vec<u8>, String> {
        let mut parser = std::mem::take(&mut self.parser);
        let recorded = parser.parse(line)?.map_or(Ok(()), |call| self.call(&call));
        self.parser = parser;
        recorded.map(|()| std::mem::take(&mut self.output))
    }

    /// The threads that have appeared since the previous call.
    pub fn take_new_threads(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.tasks.new_threads)
    }

    /// The operations since the previous call, followed by the changes made through memory mappings.
    pub fn take_operations(&mut self) -> Result<Batch, String> {
        self.sockets.confirm_connections()?;
        for write in self.mappings.changes(&self.root, &self.directory)? {
            self.push(write)?;
        }
        self.remove_closed_unnamed_files()?;
        self.flushing.values_mut().for_each(|start| *start = 0);
        Ok(std::mem::take(&mut self.batch))
    }

    /// The first path at which the real directory differs from what the trace implies.
    pub fn unexplained_change(&mut self) -> Result<Option<String>, String> {
        self.take_operations()?;
        Ok(self.directory.first_difference(&self.root))
    }

    fn call(&mut self, call: &Call<'_>) -> Result<(), String> {
        let task = self.tasks.follow(call)?;
        let class = calls::class(call.name);
        match class {
            Class::Modelled(Model::Write) if call.argument(0).target().as_ref() == Some(&self.stdout) => {
                return self.write_output(call);
            }
            Class::Modelled(Model::Write) if call.begins => self.begin_sending(call.argument(0)),
            Class::Modelled(Model::Socket) if call.begins && call.name.starts_with("send") => {
                self.begin_sending(call.argument(0));
            }
            Class::Modelled(Model::Flush) if call.begins => {
                self.flushing.insert(call.thread, self.batch.operations.len());
            }
            _ => {}
        }
        let Some(result) = call.result else { return Ok(()) };
        if let Some(error) = REAL_DISK_ERRORS.iter().find(|error| result.has_flag(error)) {
            return Err(real_disk_failed(&format!("{} failed with {error}", call.name)));
        }
        match (class, result.number()) {
            (Class::Modelled(model), Ok(number)) => self.model(model, &task, call, result, number),
            (Class::Incomplete(condition), Ok(_)) => self.check(condition, &task, call),
            (Class::Modelled(Model::Socket), Err(_)) if call.name == "connect" => {
                self.connect(&task, call, result)
            }
            _ => Ok(()),
        }
    }

    /// Applies a call that returned `result`, whose numeric value is `number`.
    fn model(
        &mut self,
        model: Model,
        task: &Task,
        call: &Call<'_>,
        result: Value<'_>,
        number: u64,
    ) -> Result<(), String> {
        match model {
            Model::Open => self.open(task, call, result),
            Model::TaskState => Ok(()),
            Model::Read => {
                self.note_read(call.argument(0));
                Ok(())
            }
            Model::Write => self.write(task, call, number),
            Model::Copy => self.copy(task, call, number),
            Model::Resize => self.resize(task, call),
            Model::Flush => self.flush(task, call),
            Model::Map => self.map(task, call, number),
            Model::Rename => self.rename(task, call),
            Model::Link => self.link(task, call),
            Model::Remove => self.remove(task, call),
            Model::CreateDirectory => self.create_directory(task, call),
            Model::Socket => self.socket_call(task, call, result),
            Model::SystemV => self.check_system_v(call, number),
        }
    }

    fn check(&self, condition: Condition, task: &Task, call: &Call<'_>) -> Result<(), String> {
        match condition {
            Condition::Changes(Subject::Path(index)) => self.unmodelled(call.name, &task.path(call, index)?),
            Condition::Changes(Subject::PathAt(index)) => {
                self.unmodelled(call.name, &task.path_at(call, index)?)
            }
            Condition::Changes(Subject::Descriptor(index)) => {
                self.unmodelled(call.name, &call.argument(index).target().unwrap_or_default())
            }
            Condition::Always => Err(format!(
                "the program uses {}; crashes can be simulated only for ordinary files in its working directory",
                calls::kernel_name(call.name)
            )),
        }
    }

    pub(super) fn note_read(&mut self, descriptor: Value<'_>) {
        self.may_answer = true;
        if descriptor.number() == Ok(0) {
            self.batch.before_request.get_or_insert(self.batch.operations.len());
        }
    }

    /// A write to standard output can fail or be short, for example with `RWF_NOWAIT`. The program then repeats the rest.
    fn write_output(&mut self, call: &Call<'_>) -> Result<(), String> {
        let bytes = call.argument(1).bytes()?;
        let written = call.result.map_or(usize::MAX, |result| result.number().unwrap_or(0) as usize);
        let written = written.min(bytes.len());
        if call.begins {
            return self.output(&bytes[..written]);
        }
        self.unwritten_bytes += bytes.len() - written;
        Ok(())
    }

    pub(super) fn output(&mut self, bytes: &[u8]) -> Result<(), String> {
        let repeated = self.unwritten_bytes.min(bytes.len());
        self.unwritten_bytes -= repeated;
        let bytes = &bytes[repeated..];
        if !self.may_answer && !bytes.is_empty() {
            return Err(extra_output(bytes));
        }
        self.may_answer &= !bytes.contains(&b'\n');
        self.output.extend_from_slice(bytes);
        Ok(())
    }

    /// The path relative to the node's disk, or `None` if it is elsewhere.
    pub(super) fn on_disk(&self, path: &Path) -> Option<String> {
        path.strip_prefix(&self.root).ok().map(file_name::encode)
    }

    /// The path on the node's disk of what a descriptor refers to. If its own name was removed, another link may remain.
    pub(super) fn opened_path(&self, task: &Task, descriptor: Value<'_>) -> Option<String> {
        let (target, is_deleted) = descriptor.last_target()?;
        let path = self.on_disk(&target)?;
        if !is_deleted {
            return Some(path);
        }
        let file = task.file(descriptor.number().ok()?)?;
        self.directory.name(file.id?).map(str::to_owned)
    }

    pub(super) fn push(&mut self, operation: Operation) -> Result<(), String> {
        self.directory.apply(&operation)?;
        self.batch.operations.push(operation);
        Ok(())
    }

    pub(super) fn change(
        &mut self,
        path: &Path,
        operation: impl FnOnce(String) -> Operation,
    ) -> Result<(), String> {
        match self.on_disk(path) {
            Some(path) => self.push(operation(path)),
            None => self.check_change(path),
        }
    }

    pub(super) fn unmodelled(&self, call: &str, path: &Path) -> Result<(), String> {
        match self.on_disk(path) {
            Some(path) => Err(not_modelled(call, &path)),
            None if path == self.stdout => Err(not_modelled(call, "standard output")),
            None => self.check_change(path),
        }
    }
}

pub(super) fn not_modelled(call: &str, subject: &str) -> String {
    format!("the program uses {call} ({subject}), which is not modelled")
}
