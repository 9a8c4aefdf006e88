//! Translates the strace output of an external program into file operations, which the simulator applies to
//! the node's simulated disk, and into the program's answers.
//!
//! The program reads requests and writes each answer as a line to standard output. The trace shows when each
//! call begins and when it ends. An answer is recorded at the beginning of its write, and every other call at
//! its end. An fsync that was still in progress therefore never counts as done before an answer.
//!
//! The [`Recorder`] takes the trace line by line, and collects the operations in a [`Batch`]. This file
//! dispatches each call by its [`Class`], and the sibling modules hold the handlers. Every error is the
//! reason for ending the run as INCOMPLETE.

use super::AllowedPaths;
use super::answers::Answers;
use super::calls::{self, Class, Condition, Model, Subject};
use super::parse::{Call, Parser, Value};
use super::sockets::Sockets;
use super::tasks::{OpenFile, Task, Tasks};
use crate::files::directory::Directory;
use crate::files::mappings::Mappings;
use crate::files::operation::Operation;
use crate::system::file_name;
use crate::system::workspace::{SharedMemory, real_disk_failed};
use groundhog_core::sorted::SortedMap;
use std::path::{Path, PathBuf};
use std::sync::Weak;

/// Errors that come from the real file system. The simulated disk would not have returned them.
const REAL_DISK_ERRORS: [&str; 2] = ["ENOSPC", "EDQUOT"];

const STDIN: u64 = 0;

/// The file operations between two answers.
#[derive(Default)]
pub struct Batch {
    pub operations: Vec<Operation>,
    /// The number of operations that preceded the read of the request, if that read was seen. Those are
    /// background work, and were not caused by the request.
    pub before_request: Option<usize>,
    /// A shared server replies to its clients over TCP. For each client's port, this is the number of
    /// operations that preceded the last reply, so that the simulator applies them before it sends the reply.
    pub reply_positions: SortedMap<u16, usize>,
    /// The path of a socket that leads to another program, if the user has allowed it and it was used.
    pub outside_server: Option<String>,
}

impl Batch {
    /// Adds the operations that followed.
    pub fn append(&mut self, later: Self) {
        let offset = self.operations.len();
        self.operations.extend(later.operations);
        self.before_request = self.before_request.or(later.before_request.map(|count| offset + count));
        for (port, position) in later.reply_positions {
            self.reply_positions.insert(port, offset + position);
        }
        self.outside_server = later.outside_server.or(self.outside_server.take());
    }

    /// Removes and returns the first `count` operations. The positions of replies are not updated.
    pub fn take_first(&mut self, count: usize) -> Self {
        Self {
            operations: self.operations.drain(..count).collect(),
            before_request: self.before_request.take(),
            reply_positions: SortedMap::new(),
            outside_server: self.outside_server.take(),
        }
    }
}

/// Follows one boot of a program.
pub struct Recorder {
    parser: Parser,
    pub(super) tasks: Tasks,
    /// The real directory that holds the node's disk.
    pub(super) root: PathBuf,
    /// The name of the standard output's pipe. A subprocess may use descriptor 1 for something else.
    pub(super) stdout: PathBuf,
    /// The paths outside the node's disk that the program may change.
    pub(super) allowed: AllowedPaths,
    /// The other paths outside it that the program has created, and must remove again, oldest first.
    pub(super) outside_files: Vec<PathBuf>,
    /// Describes the first [refusal](super::refusals).
    pub refusal: Option<String>,
    /// The contents of the node's disk, according to the trace so far.
    pub(super) directory: Directory,
    /// The files that the program can change through memory, without a system call.
    pub(super) mappings: Mappings,
    pub sockets: Sockets,
    pub(super) shared_memory: SharedMemory,
    pub(super) batch: Batch,
    /// For each thread in a flush, the length of the batch when the call began. The flush is certain to cover
    /// only the operations before that index.
    pub(super) flush_starts: SortedMap<u32, usize>,
    /// The files opened with `O_TMPFILE`, by their placeholder paths. The reference expires with the last
    /// descriptor.
    pub(super) unnamed: SortedMap<String, Weak<OpenFile>>,
    /// The number of `O_TMPFILE` files so far, which makes each placeholder path unique.
    pub(super) unnamed_count: u64,
    pub(super) answers: Answers,
}

impl Recorder {
    /// `directory` holds the initial contents of `root`, and `ports` the values of `{port}` and so on.
    pub fn new(
        root: PathBuf,
        directory: Directory,
        stdout: PathBuf,
        allowed: AllowedPaths,
        ports: &[u16],
    ) -> Self {
        Self {
            parser: Parser::default(),
            tasks: Tasks::new(root.clone()),
            root,
            stdout,
            allowed,
            outside_files: Vec::new(),
            refusal: None,
            directory,
            mappings: Mappings::default(),
            sockets: Sockets::new(ports),
            shared_memory: SharedMemory::default(),
            batch: Batch::default(),
            flush_starts: SortedMap::new(),
            unnamed: SortedMap::new(),
            unnamed_count: 0,
            answers: Answers::new(),
        }
    }

    /// Records one line of the trace and returns what it wrote to standard output.
    pub fn record(&mut self, line: &str) -> Result<Vec<u8>, String> {
        // The parsed call borrows the parser, so the parser is moved out of `self` meanwhile.
        let mut parser = std::mem::take(&mut self.parser);
        let recorded = parser.parse(line)?.map_or(Ok(()), |call| self.record_call(&call));
        self.parser = parser;
        recorded.map(|()| self.answers.take_output())
    }

    /// Permits output that follows no read.
    pub const fn allow_any_output(&mut self) {
        self.answers.is_strict = false;
    }

    /// The ids of the threads that have appeared in the trace since the previous call. The caller watches
    /// them to tell when the whole program is blocked.
    pub fn take_new_threads(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.tasks.new_threads)
    }

    /// The first change that [`take_operations`](Self::take_operations) has not returned yet.
    pub fn pending_change(&self) -> Option<&Operation> {
        self.batch.operations.iter().find(|operation| !operation.changed_paths().is_empty())
    }

    /// The operations since the previous call, followed by the changes made through memory mappings.
    pub fn take_operations(&mut self) -> Result<Batch, String> {
        self.sockets.confirm_connections()?;
        for write in self.mappings.changes(&self.root, &self.directory)? {
            self.push(write)?;
        }
        self.remove_closed_unnamed_files()?;
        // A flush in progress now began before every operation of the next batch.
        self.flush_starts.values_mut().for_each(|start| *start = 0);
        Ok(std::mem::take(&mut self.batch))
    }

    /// The first path at which the real directory differs from what the trace implies.
    pub fn unexplained_change(&mut self) -> Result<Option<String>, String> {
        // Only the side effect is needed: it adds the changes made through mappings to `directory`.
        self.take_operations()?;
        Ok(self.directory.first_difference(&self.root))
    }

    /// Handles a line that reports the start of a call, its end, or both.
    fn record_call(&mut self, call: &Call<'_>) -> Result<(), String> {
        let task = self.tasks.apply(call)?;
        let class = calls::class(call.name);
        if class == Class::Modelled(Model::Write) && self.is_stdout(call.argument(0)) {
            return self.answers.record_write(call);
        }
        if call.begins {
            self.note_call_start(class, call);
        }
        // The effects of a call count only when it ends.
        let Some(result) = call.result else { return Ok(()) };
        self.check_refusal(class, &task, call, result)?;
        if let Some(error) = REAL_DISK_ERRORS.iter().find(|error| result.has_flag(error)) {
            return Err(real_disk_failed(&format!("{} failed with {error}", call.name)));
        }
        match (class, result.number()) {
            (Class::Modelled(model), Ok(number)) => self.apply_modelled(model, &task, call, result, number),
            (Class::Incomplete(condition), Ok(_)) => self.check_unmodelled(condition, &task, call),
            (Class::Modelled(Model::Socket), Err(_)) => self.failed_socket_call(&task, call, result),
            _ => Ok(()),
        }
    }

    /// Notes the length of the batch when a flush, or a server's reply on a socket, begins. The flush need
    /// not cover later operations, and the reply must not wait for them.
    fn note_call_start(&mut self, class: Class, call: &Call<'_>) {
        match class {
            Class::Modelled(Model::Write) => self.note_reply_start(call.argument(0)),
            Class::Modelled(Model::Socket) if call.name.starts_with("send") => {
                self.note_reply_start(call.argument(0));
            }
            Class::Modelled(Model::Flush) => {
                self.flush_starts.insert(call.thread, self.batch.operations.len());
            }
            _ => {}
        }
    }

    /// Applies a call that returned `result`, whose numeric value is `number`.
    fn apply_modelled(
        &mut self,
        model: Model,
        task: &Task,
        call: &Call<'_>,
        result: Value<'_>,
        number: u64,
    ) -> Result<(), String> {
        match model {
            Model::Open => self.open(task, call, result),
            // `Tasks::apply` has already handled it.
            Model::TaskState => Ok(()),
            Model::Read => {
                self.note_read(call.argument(0));
                Ok(())
            }
            Model::Write => self.write(task, call, number),
            Model::Copy => self.copy(task, call, number),
            Model::Resize => self.resize(task, call),
            Model::Flush => self.flush(task, call),
            Model::Map if call.name == "mremap" => Self::mremap(task, call, number),
            Model::Map => self.mmap(task, call, number),
            Model::Rename => self.rename(task, call),
            Model::Link => self.link(task, call),
            Model::Remove => self.remove(task, call),
            Model::CreateDirectory => self.create_directory(task, call),
            Model::Socket => self.socket_call(task, call, result),
            Model::SystemV => self.check_system_v(call, number),
        }
    }

    /// Fails if a successful call that is not modelled meets `condition`. Each `index` selects the argument
    /// that names the changed file.
    fn check_unmodelled(&self, condition: Condition, task: &Task, call: &Call<'_>) -> Result<(), String> {
        match condition {
            Condition::Changes(Subject::Path(index)) => {
                self.reject_unless_allowed(call.name, &task.path(call, index)?)
            }
            Condition::Changes(Subject::PathAt(index)) => {
                self.reject_unless_allowed(call.name, &task.path_at(call, index)?)
            }
            Condition::Changes(Subject::Descriptor(index)) => {
                self.reject_unless_allowed(call.name, &call.argument(index).target().unwrap_or_default())
            }
            Condition::Always => Err(format!(
                "the program uses {}; crashes can be simulated only for ordinary files in its working directory",
                calls::kernel_name(call.name)
            )),
        }
    }

    /// Records a read. A read of any descriptor is taken as the possible arrival of a request, so the program
    /// may answer again. The first read of standard input also marks where the request begins in the batch.
    pub(super) fn note_read(&mut self, descriptor: Value<'_>) {
        self.answers.expect_answer();
        if descriptor.number() == Ok(STDIN) {
            self.batch.before_request.get_or_insert(self.batch.operations.len());
        }
    }

    /// Whether a descriptor refers to the pipe on which the program answers.
    pub(super) fn is_stdout(&self, descriptor: Value<'_>) -> bool {
        descriptor.target().as_ref() == Some(&self.stdout)
    }

    /// The path relative to the node's disk, or `None` if it is elsewhere.
    pub(super) fn path_on_disk(&self, path: &Path) -> Option<String> {
        path.strip_prefix(&self.root).ok().map(file_name::encode)
    }

    /// The path on the node's disk of what a descriptor refers to. If its own name was removed, another link
    /// may remain.
    pub(super) fn opened_path(&self, task: &Task, descriptor: Value<'_>) -> Option<String> {
        let target = descriptor.last_target()?;
        let path = self.path_on_disk(&target.path)?;
        if !target.is_deleted {
            return Some(path);
        }
        let file = task.file(descriptor.number().ok()?)?;
        self.directory.name(file.id?).map(str::to_owned)
    }

    /// Applies an operation to the expected contents, and adds it to the batch.
    pub(super) fn push(&mut self, operation: Operation) -> Result<(), String> {
        self.directory.apply(&operation)?;
        self.batch.operations.push(operation);
        Ok(())
    }

    /// Records `operation` if `path` is on the node's disk, and otherwise checks that the path may be
    /// changed.
    pub(super) fn record_change(
        &mut self,
        path: &Path,
        operation: impl FnOnce(String) -> Operation,
    ) -> Result<(), String> {
        match self.path_on_disk(path) {
            Some(path) => self.push(operation(path)),
            None => self.check_change(path),
        }
    }

    /// Fails for a call that cannot be simulated, unless `path` is outside the node's disk and may be
    /// changed.
    pub(super) fn reject_unless_allowed(&self, call: &str, path: &Path) -> Result<(), String> {
        match self.path_on_disk(path) {
            Some(path) => Err(not_modelled(call, &path)),
            None if path == self.stdout => Err(not_modelled(call, "standard output")),
            None => self.check_change(path),
        }
    }
}

pub(super) fn not_modelled(call: &str, subject: &str) -> String {
    format!("the program uses {call} ({subject}), which is not modelled")
}
