//! The kernel state that the trace leaves implicit: each thread's working directory, descriptors, file
//! offsets and mappings.
//!
//! As in Linux, a task is one thread. The recorder needs its state to find the file and the offset that a
//! call refers to.

use super::memory::AddressSpace;
use super::parse::Call;
use crate::files::directory::FileId;
use groundhog_core::sorted::SortedMap;
use groundhog_core::world::run_state::lock;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex};

/// What a descriptor may be used for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// `O_PATH`.
    PathOnly,
    Read,
    Write,
}

/// An open file description, which duplicated and inherited descriptors share.
pub struct OpenFile {
    /// The file on the node's disk. `None` for a directory, and for a file outside that disk.
    pub id: Option<FileId>,
    pub access: Access,
    pub offset: Mutex<u64>,
    /// Whether `O_APPEND` is set.
    pub appends: Mutex<bool>,
    /// Whether it was opened with `O_SYNC` or `O_DSYNC`.
    pub is_synchronous: bool,
}

impl OpenFile {
    pub fn advance(&self, bytes: u64) {
        let mut offset = lock(&self.offset);
        *offset = offset.saturating_add(bytes);
    }
}

/// One thread. Cloning a `Task` gives another handle to the same state.
#[derive(Clone)]
pub struct Task {
    /// The working directory.
    directory: Arc<Mutex<PathBuf>>,
    /// Only the descriptors that were opened by path.
    descriptors: Arc<Mutex<SortedMap<u64, Arc<OpenFile>>>>,
    pub memory: Arc<Mutex<AddressSpace>>,
}

impl Task {
    pub fn file(&self, descriptor: u64) -> Option<Arc<OpenFile>> {
        lock(&self.descriptors).get(&descriptor).cloned()
    }

    pub fn set_file(&self, descriptor: u64, file: Option<Arc<OpenFile>>) {
        let mut descriptors = lock(&self.descriptors);
        match file {
            Some(file) => descriptors.insert(descriptor, file),
            None => descriptors.remove(&descriptor),
        };
    }

    /// The absolute path in the argument at `index`.
    pub fn path(&self, call: &Call<'_>, index: usize) -> Result<PathBuf, String> {
        Ok(self.resolve(&call.argument(index).path()?))
    }

    /// Makes a path absolute.
    pub fn resolve(&self, path: &Path) -> PathBuf {
        normalize(&lock(&self.directory).join(path))
    }

    /// The absolute path given by the directory descriptor at `index` and the argument after it.
    pub fn path_at(&self, call: &Call<'_>, index: usize) -> Result<PathBuf, String> {
        match call.argument(index).target() {
            Some(directory) => Ok(normalize(&directory.join(call.argument(index + 1).path()?))),
            None => self.path(call, index + 1),
        }
    }

    /// Applies a successful call that changes descriptors, offsets or the working directory.
    fn update(&self, call: &Call<'_>, result: u64) -> Result<(), String> {
        let file = call.argument(0).number().ok().and_then(|descriptor| self.file(descriptor));
        match (call.name, file) {
            ("dup" | "dup2" | "dup3", file) => self.set_file(result, file),
            ("fcntl", file) if call.argument(1).text.starts_with("F_DUPFD") => self.set_file(result, file),
            ("fcntl", Some(file)) if call.has_flag("F_SETFL") => {
                *lock(&file.appends) = call.has_flag("O_APPEND")
            }
            ("read" | "readv", Some(file)) => file.advance(result),
            // A position of -1, which is printed unsigned, selects the file's offset.
            ("preadv2", Some(file)) if call.argument(3).number() == Ok(u64::MAX) => file.advance(result),
            ("lseek", Some(file)) => *lock(&file.offset) = result,
            ("close_range", _) if !call.has_flag("CLOSE_RANGE_CLOEXEC") => {
                let first = call.argument(0).number()?;
                let last = call.argument(1).number().unwrap_or(u64::MAX);
                let closed = first..=last;
                lock(&self.descriptors).retain(|descriptor, _| !closed.contains(descriptor));
            }
            ("chdir", _) => *lock(&self.directory) = self.path(call, 0)?,
            ("fchdir", _) => *lock(&self.directory) = call.argument(0).target().unwrap_or_default(),
            _ => {}
        }
        Ok(())
    }

    /// The task that a `clone` or a `fork` creates. It shares or copies each part of the state, as the flags
    /// specify.
    fn child(&self, call: &Call<'_>) -> Self {
        fn inherit<T: Clone>(state: &Arc<Mutex<T>>, is_shared: bool) -> Arc<Mutex<T>> {
            if is_shared { Arc::clone(state) } else { Arc::new(Mutex::new(lock(state).clone())) }
        }
        Self {
            directory: inherit(&self.directory, call.has_flag("CLONE_FS")),
            descriptors: inherit(&self.descriptors, call.has_flag("CLONE_FILES")),
            // The child of a vfork shares memory only until it executes another program.
            memory: inherit(&self.memory, call.has_flag("CLONE_VM") && !call.has_flag("CLONE_VFORK")),
        }
    }
}

/// Removes `.` and `..` without consulting the file system, which may have changed since the call.
fn normalize(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => _ = normal.pop(),
            other => normal.push(other),
        }
    }
    normal
}

/// All threads of the program and of its descendants.
pub struct Tasks {
    /// The state of the program's first thread.
    first: Task,
    by_thread: SortedMap<u32, Task>,
    /// The children of unfinished `clone` and `fork` calls, by parent thread. A child can appear in the trace
    /// before its parent's call returns.
    unfinished_children: SortedMap<u32, Task>,
    /// The threads that have appeared since the recorder last took this list. They are watched in `/proc`, to
    /// find out when the whole program is blocked.
    pub new_threads: Vec<u32>,
}

impl Tasks {
    pub fn new(directory: PathBuf) -> Self {
        let first = Task {
            directory: Arc::new(directory.into()),
            descriptors: Arc::default(),
            memory: Arc::default(),
        };
        Self {
            first,
            by_thread: SortedMap::new(),
            unfinished_children: SortedMap::new(),
            new_threads: Vec::new(),
        }
    }

    /// Applies one line of the trace, and returns the task that made its call.
    pub fn apply(&mut self, call: &Call<'_>) -> Result<Task, String> {
        let task = self.find_or_add(call.thread);
        let result = call.result.and_then(|result| result.number().ok());
        match (call.name, result) {
            ("clone" | "clone3" | "fork" | "vfork", _) => self.apply_clone(&task, call),
            // Forget the descriptor when the call begins, because another thread can reuse its number before
            // the end is reported.
            ("close", _) if call.begins => task.set_file(call.argument(0).number()?, None),
            ("close", _) | (_, None) => {}
            (_, Some(result)) => task.update(call, result)?,
        }
        Ok(task)
    }

    /// Whether a thread has had this id, even if it has ended.
    pub fn has_seen(&self, thread: u64) -> bool {
        u32::try_from(thread).is_ok_and(|thread| self.by_thread.contains_key(&thread))
    }

    /// Updates the working directories that the rename of a directory has moved.
    pub fn follow_rename(&self, from: &Path, to: &Path) {
        for task in self.by_thread.values().chain(self.unfinished_children.values()) {
            let mut directory = lock(&task.directory);
            if let Ok(below) = directory.strip_prefix(from) {
                *directory = to.join(below);
            }
        }
    }

    /// The task of a thread. An unknown thread is the child of an unfinished call, or else the first thread.
    fn find_or_add(&mut self, thread: u32) -> Task {
        let new_task = || {
            self.new_threads.push(thread);
            self.unfinished_children.values().next().unwrap_or(&self.first).clone()
        };
        self.by_thread.entry(thread).or_insert_with(new_task).clone()
    }

    /// Creates the child of a `clone` or a `fork` when the call begins. The child gets its thread id when the
    /// call returns, and is dropped if the call fails.
    fn apply_clone(&mut self, parent: &Task, call: &Call<'_>) {
        let child = self.unfinished_children.remove(&call.thread).unwrap_or_else(|| parent.child(call));
        let Some(result) = call.result else {
            self.unfinished_children.insert(call.thread, child);
            return;
        };
        if let Ok(child_thread) = result.number() {
            self.by_thread.insert(child_thread as u32, child);
            self.new_threads.push(child_thread as u32);
        }
    }
}
