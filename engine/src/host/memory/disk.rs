//! An in-memory file system that models the loss of unflushed changes in a power failure.
//!
//! It maps whole paths to inodes. A change to that map is visible immediately, and the path's previous target
//! is kept until its directory is flushed, so that a power failure can restore it. [`Content`] does the same
//! for the bytes of each file. Tests can also make chosen operations fail.

use super::content::Content;
use crate::host::disk::{
    DirectoryEntry, DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, EntryKind, FileHandle,
    OpenOptions,
};
use crate::locked;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// An open file or a directory lock.
struct OpenHandle {
    path: DiskPath,
    target: Inode,
    access: Access,
    /// Whether each write is durable immediately (`O_DSYNC`).
    dsync: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Read,
    Write,
    ReadAndWrite,
}

type OperationResult = Result<DiskAnswer, DiskErrorKind>;

/// The file or directory that a path refers to. A file keeps its identity when it is renamed.
#[derive(Clone, Debug)]
enum Inode {
    File(Arc<Mutex<Content>>),
    Directory,
}

impl Inode {
    fn file(bytes: Bytes) -> Self {
        Self::File(Arc::new(Mutex::new(Content::durable(bytes))))
    }
}

/// An injected failure of one disk operation.
pub(in crate::host) struct Failure {
    /// The operation's name, as returned by [`DiskRequest::id`].
    pub operation: &'static str,
    /// Selects the paths on which the operation fails.
    pub matches_path: Box<dyn Fn(&DiskPath) -> bool + Send>,
    /// The error to return.
    pub kind: DiskErrorKind,
    /// Whether the operation takes effect before it fails.
    pub after_effect: bool,
}

/// The disk of one node.
#[derive(Default)]
pub(in crate::host) struct Disk {
    /// Every file and directory except the root, as the running process sees them.
    entries: BTreeMap<DiskPath, Inode>,
    /// The paths that changed since their directory was last flushed, each with its durable target, or
    /// `None` if the path does not exist durably.
    unflushed: BTreeMap<DiskPath, Option<Inode>>,
    /// The handle that holds the lock of each locked directory.
    lock_holders: BTreeMap<DiskPath, u64>,
    /// The open handles, by the number in their [`FileHandle`].
    handles: BTreeMap<u64, OpenHandle>,
    last_handle: u64,
    /// Operations to fail, each once.
    pub failures: Vec<Failure>,
}

impl Disk {
    /// Performs an operation, unless an injected failure matches it.
    pub fn perform(&mut self, request: DiskRequest) -> Result<DiskAnswer, DiskError> {
        let (operation, path) = self.describe(&request);
        let applies = |failure: &Failure| failure.operation == operation && (failure.matches_path)(&path);
        let failure_index = self.failures.iter().position(applies);
        let error = |kind| Err(DiskError { kind, operation, path: path.clone() });
        if let Some(index) = failure_index {
            let Failure { kind, after_effect, .. } = self.failures.remove(index);
            if after_effect {
                self.execute(request).expect("the effect itself succeeds");
            }
            return error(kind);
        }
        self.execute(request).or_else(error)
    }

    fn path_of(&self, file: FileHandle) -> Option<DiskPath> {
        self.handles.get(&file.0).map(|handle| handle.path.clone())
    }

    /// The name and path by which an operation is matched against injected failures and named in errors. For
    /// a rename, the path is the destination.
    pub fn describe(&self, request: &DiskRequest) -> (&'static str, DiskPath) {
        let path = match request {
            DiskRequest::Rename { to, .. } => to.clone(),
            other => other.path(|file| self.path_of(file)),
        };
        (request.id(), path)
    }

    /// Closes a handle and releases its lock, if it holds one.
    pub fn close(&mut self, file: FileHandle) {
        self.handles.remove(&file.0);
        self.lock_holders.retain(|_, holder| *holder != file.0);
    }

    /// Simulates a process crash: closes all handles and releases all locks.
    pub fn crash(&mut self) {
        self.handles.clear();
        self.lock_holders.clear();
    }

    /// Simulates the worst power failure: every unflushed change is lost.
    pub fn lose_power(&mut self) {
        self.crash();
        // Revert the unflushed names, and then the unflushed content of the files that remain.
        for (path, durable_target) in std::mem::take(&mut self.unflushed) {
            self.set_entry(path, durable_target);
        }
        for (path, inode) in std::mem::take(&mut self.entries) {
            // A directory sorts before its entries, so this drops the whole subtree of a lost directory.
            if !self.is_directory(&path.parent().expect("only the root has no parent")) {
                continue;
            }
            if let Inode::File(file) = &inode {
                locked(file).lose_power();
            }
            self.entries.insert(path, inode);
        }
    }

    /// The names of the files in a directory.
    #[cfg(test)]
    pub(in crate::host) fn files(&self, directory: &DiskPath) -> Vec<String> {
        let children = self.children(directory).filter(|(_, inode)| matches!(inode, Inode::File(_)));
        children.map(|(path, _)| path.name().to_owned()).collect()
    }

    /// The current content of a file.
    pub fn content(&self, path: &DiskPath) -> Option<Bytes> {
        match self.entries.get(path)? {
            Inode::File(file) => Some(locked(file).cached.clone()),
            Inode::Directory => None,
        }
    }

    /// Durably replaces a file, or removes it with `None`, bypassing injected failures. A new file also gets
    /// its missing ancestors.
    pub fn put(&mut self, path: &DiskPath, content: Option<Bytes>) {
        if content.is_some() {
            let ancestors = std::iter::successors(path.parent(), DiskPath::parent);
            for ancestor in ancestors.filter(|ancestor| *ancestor != DiskPath::root()) {
                self.entries.entry(ancestor).or_insert(Inode::Directory);
            }
        }
        self.unflushed.remove(path);
        self.set_entry(path.clone(), content.map(Inode::file));
    }

    /// Points `path` at `inode`, or removes it with `None`, without recording its previous target.
    fn set_entry(&mut self, path: DiskPath, inode: Option<Inode>) {
        match inode {
            Some(inode) => self.entries.insert(path, inode),
            None => self.entries.remove(&path),
        };
    }

    /// Changes the target of a path. The change is volatile until its directory is flushed.
    fn change_entry(&mut self, path: DiskPath, inode: Option<Inode>) {
        let durable_target = self.entries.get(&path).cloned();
        self.unflushed.entry(path.clone()).or_insert(durable_target);
        self.set_entry(path, inode);
    }

    fn children(&self, directory: &DiskPath) -> impl Iterator<Item = (&DiskPath, &Inode)> {
        self.entries.iter().filter(move |(path, _)| path.parent().as_ref() == Some(directory))
    }

    fn is_directory(&self, path: &DiskPath) -> bool {
        *path == DiskPath::root() || matches!(self.entries.get(path), Some(Inode::Directory))
    }

    /// What `path` refers to, if anything. Fails with `NotFound` if its directory is missing, and with
    /// `WrongKind` if an ancestor is a file.
    fn look_up(&self, path: &DiskPath) -> Result<Option<&Inode>, DiskErrorKind> {
        let Some(parent) = path.parent() else { return Ok(Some(&Inode::Directory)) };
        self.require_directory(&parent)?;
        Ok(self.entries.get(path))
    }

    /// Like [`Self::look_up`], but fails with `WrongKind` if `path` is a directory.
    fn look_up_file(&self, path: &DiskPath) -> Result<Option<Inode>, DiskErrorKind> {
        match self.look_up(path)? {
            Some(Inode::Directory) => Err(DiskErrorKind::WrongKind),
            file => Ok(file.cloned()),
        }
    }

    fn require_file(&self, path: &DiskPath) -> Result<Inode, DiskErrorKind> {
        self.look_up_file(path)?.ok_or(DiskErrorKind::NotFound)
    }

    fn require_directory(&self, path: &DiskPath) -> Result<(), DiskErrorKind> {
        match self.look_up(path)? {
            Some(Inode::Directory) => Ok(()),
            Some(Inode::File(_)) => Err(DiskErrorKind::WrongKind),
            None => Err(DiskErrorKind::NotFound),
        }
    }

    /// Registers a new handle, and returns it as the answer to a request.
    fn open_handle(&mut self, handle: OpenHandle) -> DiskAnswer {
        self.last_handle += 1;
        self.handles.insert(self.last_handle, handle);
        DiskAnswer::File(FileHandle(self.last_handle))
    }

    /// Fails unless the handle is open for `access`, with the error that the native disk reports.
    fn require_access(&self, file: FileHandle, access: Access) -> Result<(), DiskErrorKind> {
        let allowed = self.handles.get(&file.0).ok_or(DiskErrorKind::BadHandle)?.access;
        if allowed == access || allowed == Access::ReadAndWrite { Ok(()) } else { Err(DiskErrorKind::Io) }
    }

    /// Calls `action` with the content of an open file.
    fn with_content<T>(
        &self,
        file: FileHandle,
        action: impl FnOnce(&mut Content) -> T,
    ) -> Result<T, DiskErrorKind> {
        match self.handles.get(&file.0) {
            Some(OpenHandle { target: Inode::File(file), .. }) => Ok(action(&mut locked(file))),
            _ => Err(DiskErrorKind::BadHandle),
        }
    }

    /// Opens a file, and first creates or truncates it if `options` ask for that.
    fn open_with(&mut self, path: DiskPath, options: OpenOptions, access: Access) -> OperationResult {
        if options.create_new && self.look_up(&path)?.is_some() {
            return Err(DiskErrorKind::AlreadyExists);
        }
        let target = match self.look_up_file(&path)? {
            Some(file) => file,
            None if options.may_create() => {
                let file = Inode::file(Bytes::new());
                self.change_entry(path.clone(), Some(file.clone()));
                file
            }
            None => return Err(DiskErrorKind::NotFound),
        };
        if options.truncate
            && let Inode::File(content) = &target
        {
            locked(content).set_len(0)?;
        }
        Ok(self.open_handle(OpenHandle { path, target, access, dsync: options.dsync }))
    }

    fn write(&self, file: FileHandle, offset: u64, bytes: Bytes) -> Result<(), DiskErrorKind> {
        // The native disk makes no system call for an empty write.
        if !bytes.is_empty() {
            self.require_access(file, Access::Write)?;
        }
        let dsync = self.handles.get(&file.0).is_some_and(|handle| handle.dsync);
        self.with_content(file, |content| content.write(offset, bytes, dsync))?
    }

    /// Executes a [`DiskRequest`], ignoring injected failures.
    fn execute(&mut self, request: DiskRequest) -> OperationResult {
        match request {
            DiskRequest::Create { path } => {
                self.open_with(path, OpenOptions::new().create(true).truncate(true), Access::Write)
            }
            DiskRequest::Open { path } => self.open_with(path, OpenOptions::new(), Access::Read),
            DiskRequest::Write { file, offset, bytes } => {
                self.write(file, offset, bytes).map(|()| DiskAnswer::Done)
            }
            DiskRequest::Flush { file } => self.with_content(file, Content::flush).map(|()| DiskAnswer::Done),
            DiskRequest::Read { file } => {
                self.require_access(file, Access::Read)?;
                self.with_content(file, |content| DiskAnswer::Bytes(content.cached.clone()))
            }
            DiskRequest::Length { file } => {
                self.with_content(file, |content| DiskAnswer::Length(content.len()))
            }
            DiskRequest::Rename { from, to } => self.rename(from, to),
            DiskRequest::Remove { path } => self.remove(path),
            DiskRequest::CreateDirectory { path } => self.create_directory(path),
            DiskRequest::List { path } => self.list(&path),
            DiskRequest::FlushDirectory { path } => self.flush_directory(&path),
            DiskRequest::LockDirectory { path } => self.lock_directory(path),
            DiskRequest::RemoveDirectory { path } => self.remove_directory(path),
            DiskRequest::OpenWith { path, options } => self.open_with(path, options, Access::ReadAndWrite),
            DiskRequest::Append { file, bytes } => {
                let end = self.with_content(file, |content| content.len())?;
                self.write(file, end, bytes)?;
                // The answer to an append is the file's new length.
                self.execute(DiskRequest::Length { file })
            }
            DiskRequest::ReadAt { file, offset, length } => {
                self.require_access(file, Access::Read)?;
                self.with_content(file, |content| DiskAnswer::Bytes(content.read_at(offset, length)))
            }
            DiskRequest::SetLen { file, length } => {
                self.require_access(file, Access::Write)?;
                self.with_content(file, |content| content.set_len(length))?.map(|()| DiskAnswer::Done)
            }
            DiskRequest::FlushData { file } => self.execute(DiskRequest::Flush { file }),
        }
    }

    /// Renames a file, or an empty directory within its parent.
    fn rename(&mut self, from: DiskPath, to: DiskPath) -> OperationResult {
        // Errors about either directory take precedence over a missing source.
        self.look_up(&from)?;
        let is_free_sibling = self.look_up(&to)?.is_none() && from.parent() == to.parent();
        let moves_directory =
            is_free_sibling && self.is_directory(&from) && self.children(&from).next().is_none();
        let inode = if moves_directory { Inode::Directory } else { self.require_file(&from)? };
        self.look_up_file(&to)?;
        self.change_entry(from, None);
        self.change_entry(to, Some(inode));
        Ok(DiskAnswer::Done)
    }

    fn remove(&mut self, path: DiskPath) -> OperationResult {
        self.require_file(&path)?;
        self.change_entry(path, None);
        Ok(DiskAnswer::Done)
    }

    fn create_directory(&mut self, path: DiskPath) -> OperationResult {
        if self.look_up(&path)?.is_some() {
            return Err(DiskErrorKind::AlreadyExists);
        }
        self.change_entry(path, Some(Inode::Directory));
        Ok(DiskAnswer::Done)
    }

    fn list(&self, path: &DiskPath) -> OperationResult {
        self.require_directory(path)?;
        Ok(DiskAnswer::Entries(self.children(path).map(directory_entry).collect()))
    }

    /// Makes the names in a directory durable, by forgetting their previous targets.
    fn flush_directory(&mut self, path: &DiskPath) -> OperationResult {
        self.require_directory(path)?;
        self.unflushed.retain(|changed, _| changed.parent().as_ref() != Some(path));
        Ok(DiskAnswer::Done)
    }

    fn lock_directory(&mut self, path: DiskPath) -> OperationResult {
        self.require_directory(&path)?;
        if self.lock_holders.contains_key(&path) {
            return Err(DiskErrorKind::Locked);
        }
        let lock =
            OpenHandle { path: path.clone(), target: Inode::Directory, access: Access::Read, dsync: false };
        let answer = self.open_handle(lock);
        self.lock_holders.insert(path, self.last_handle);
        Ok(answer)
    }

    /// Removes an empty directory, and releases its lock.
    fn remove_directory(&mut self, path: DiskPath) -> OperationResult {
        self.require_directory(&path)?;
        if path == DiskPath::root() || self.children(&path).next().is_some() {
            return Err(DiskErrorKind::WrongKind);
        }
        self.lock_holders.remove(&path);
        self.change_entry(path, None);
        Ok(DiskAnswer::Done)
    }
}

/// Describes a file or directory for a listing.
fn directory_entry((path, inode): (&DiskPath, &Inode)) -> DirectoryEntry {
    let (kind, length) = match inode {
        Inode::File(content) => (EntryKind::File, Some(locked(content).len())),
        Inode::Directory => (EntryKind::Directory, None),
    };
    DirectoryEntry { name: path.name().to_owned(), kind, length }
}
