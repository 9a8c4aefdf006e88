//! An in-memory file system that models the loss of unflushed changes in a power failure.

use super::content::Content;
use crate::host::disk::{
    DirectoryEntry, DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, EntryKind, FileHandle,
    FileRequest, OpenOptions,
};
use crate::locked;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// An open file or a directory lock. Access modes are not enforced.
struct Handle {
    path: DiskPath,
    target: Inode,
    dsync: bool,
}

type Outcome = Result<DiskAnswer, DiskErrorKind>;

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
    /// The operation's verb, as returned by [`DiskRequest::id`].
    pub verb: &'static str,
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
    names: BTreeMap<DiskPath, Inode>,
    /// The paths that changed since their directory was last flushed, each with its durable target.
    unflushed: BTreeMap<DiskPath, Option<Inode>>,
    /// The handle that holds the lock of each locked directory.
    locked: BTreeMap<DiskPath, u64>,
    handles: BTreeMap<u64, Handle>,
    last_handle: u64,
    /// Operations to fail, each once.
    pub failures: Vec<Failure>,
}

impl Disk {
    /// Performs an operation, unless an injected failure matches it.
    pub fn perform(&mut self, request: DiskRequest) -> Result<DiskAnswer, DiskError> {
        let (verb, path) = self.describe(&request);
        self.attempt(verb, path, |disk| disk.effect(request))
    }

    /// Like [`Self::perform`], for a [`FileRequest`].
    pub fn perform_file(&mut self, request: FileRequest) -> Result<DiskAnswer, DiskError> {
        let path = request.path(|file| self.path_of(file));
        self.attempt(request.id(), path, |disk| disk.file_effect(request))
    }

    fn path_of(&self, file: FileHandle) -> Option<DiskPath> {
        self.handles.get(&file.0).map(|handle| handle.path.clone())
    }

    /// Applies `effect` unless an injected failure prevents it.
    fn attempt(
        &mut self,
        verb: &'static str,
        path: DiskPath,
        effect: impl FnOnce(&mut Self) -> Outcome,
    ) -> Result<DiskAnswer, DiskError> {
        let applies = |failure: &Failure| failure.verb == verb && (failure.matches_path)(&path);
        let failure = self.failures.iter().position(applies);
        let error = |kind| Err(DiskError { kind, operation: verb, path: path.clone() });
        if let Some(at) = failure {
            let Failure { kind, after_effect, .. } = self.failures.remove(at);
            if after_effect {
                effect(self).expect("the effect itself succeeds");
            }
            return error(kind);
        }
        effect(self).or_else(error)
    }

    /// Returns an operation's verb and path. For a rename, the path is the destination.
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
        self.locked.retain(|_, holder| *holder != file.0);
    }

    /// Simulates a process crash: closes all handles and releases all locks.
    pub fn crash(&mut self) {
        self.handles.clear();
        self.locked.clear();
    }

    /// Simulates the worst power failure: every unflushed change is lost.
    pub fn lose_power(&mut self) {
        self.crash();
        for (path, was) in std::mem::take(&mut self.unflushed) {
            self.set_entry(path, was);
        }
        for (path, inode) in std::mem::take(&mut self.names) {
            // A directory sorts before its entries, so this drops the whole subtree of a lost directory.
            if !self.is_directory(&path.parent().expect("the root has no name")) {
                continue;
            }
            if let Inode::File(file) = &inode {
                locked(file).lose_power();
            }
            self.names.insert(path, inode);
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
        match self.names.get(path)? {
            Inode::File(file) => Some(locked(file).bytes.clone()),
            Inode::Directory => None,
        }
    }

    /// Durably replaces a file, or removes it with `None`, bypassing injected failures.
    pub fn put(&mut self, path: &DiskPath, content: Option<Bytes>) {
        self.unflushed.remove(path);
        self.set_entry(path.clone(), content.map(Inode::file));
    }

    fn set_entry(&mut self, path: DiskPath, inode: Option<Inode>) {
        match inode {
            Some(inode) => self.names.insert(path, inode),
            None => self.names.remove(&path),
        };
    }

    /// Changes the target of a path. The change is volatile until its directory is flushed.
    fn change_entry(&mut self, path: DiskPath, inode: Option<Inode>) {
        let was = self.names.get(&path).cloned();
        self.unflushed.entry(path.clone()).or_insert(was);
        self.set_entry(path, inode);
    }

    fn children(&self, directory: &DiskPath) -> impl Iterator<Item = (&DiskPath, &Inode)> {
        self.names.iter().filter(move |(path, _)| path.parent().as_ref() == Some(directory))
    }

    fn is_directory(&self, path: &DiskPath) -> bool {
        *path == DiskPath::root() || matches!(self.names.get(path), Some(Inode::Directory))
    }

    fn directory(&self, path: &DiskPath) -> Result<(), DiskErrorKind> {
        self.is_directory(path).then_some(()).ok_or(DiskErrorKind::NotFound)
    }

    fn handle(&mut self, path: DiskPath, target: Inode, dsync: bool) -> DiskAnswer {
        self.last_handle += 1;
        self.handles.insert(self.last_handle, Handle { path, target, dsync });
        DiskAnswer::File(FileHandle(self.last_handle))
    }

    fn with_content<T>(
        &self,
        file: FileHandle,
        act: impl FnOnce(&mut Content) -> T,
    ) -> Result<T, DiskErrorKind> {
        match self.handles.get(&file.0) {
            Some(Handle { target: Inode::File(file), .. }) => Ok(act(&mut locked(file))),
            _ => Err(DiskErrorKind::BadHandle),
        }
    }

    fn open_with(&mut self, path: DiskPath, options: OpenOptions) -> Outcome {
        let file = match self.names.get(&path) {
            found if options.create_new && (found.is_some() || self.is_directory(&path)) => {
                return Err(DiskErrorKind::AlreadyExists);
            }
            Some(file @ Inode::File(content)) => {
                if options.truncate {
                    locked(content).set_len(0)?;
                }
                file.clone()
            }
            _ if self.is_directory(&path) => return Err(DiskErrorKind::WrongKind),
            _ if !options.may_create() => return Err(DiskErrorKind::NotFound),
            _ => {
                self.directory(&path.parent().expect("a file has a directory"))?;
                let file = Inode::file(Bytes::new());
                self.change_entry(path.clone(), Some(file.clone()));
                file
            }
        };
        Ok(self.handle(path, file, options.dsync))
    }

    fn write(&self, file: FileHandle, offset: u64, bytes: Bytes) -> Result<(), DiskErrorKind> {
        let dsync = self.handles.get(&file.0).is_some_and(|handle| handle.dsync);
        self.with_content(file, |content| content.write(offset, bytes, dsync))?
    }

    fn file_effect(&mut self, request: FileRequest) -> Outcome {
        match request {
            FileRequest::OpenWith { path, options } => self.open_with(path, options),
            FileRequest::Append { file, bytes } => {
                self.write(file, self.with_content(file, |content| content.len())?, bytes)?;
                self.effect(DiskRequest::Length { file })
            }
            FileRequest::ReadAt { file, offset, length } => {
                self.with_content(file, |content| DiskAnswer::Bytes(content.read_at(offset, length)))
            }
            FileRequest::SetLen { file, length } => {
                self.with_content(file, |content| content.set_len(length))?.map(|()| DiskAnswer::Done)
            }
            FileRequest::FlushData { file } => self.effect(DiskRequest::Flush { file }),
        }
    }

    fn effect(&mut self, request: DiskRequest) -> Outcome {
        match request {
            DiskRequest::Create { path } => {
                return self.open_with(path, OpenOptions::new().create(true).truncate(true));
            }
            DiskRequest::Open { path } => match self.names.get(&path).cloned() {
                Some(file @ Inode::File(_)) => return Ok(self.handle(path, file, false)),
                _ => return Err(DiskErrorKind::NotFound),
            },
            DiskRequest::Write { file, offset, bytes } => self.write(file, offset, bytes)?,
            DiskRequest::Flush { file } => self.with_content(file, Content::flush)?,
            DiskRequest::Read { file } => {
                return self.with_content(file, |content| DiskAnswer::Bytes(content.bytes.clone()));
            }
            DiskRequest::Length { file } => {
                return self.with_content(file, |content| DiskAnswer::Length(content.len()));
            }
            DiskRequest::Rename { from, to } => {
                let inode = self.names.get(&from).cloned().ok_or(DiskErrorKind::NotFound)?;
                self.change_entry(from, None);
                self.change_entry(to, Some(inode));
            }
            DiskRequest::Remove { path } => {
                self.names.get(&path).ok_or(DiskErrorKind::NotFound)?;
                self.change_entry(path, None);
            }
            DiskRequest::CreateDirectory { path } if self.is_directory(&path) => {
                return Err(DiskErrorKind::AlreadyExists);
            }
            DiskRequest::CreateDirectory { path } => self.change_entry(path, Some(Inode::Directory)),
            DiskRequest::List { path } => {
                self.directory(&path)?;
                return Ok(DiskAnswer::Entries(self.children(&path).map(entry).collect()));
            }
            DiskRequest::FlushDirectory { path } => {
                self.directory(&path)?;
                self.unflushed.retain(|changed, _| changed.parent().as_ref() != Some(&path));
            }
            DiskRequest::LockDirectory { path } => {
                self.directory(&path)?;
                if self.locked.contains_key(&path) {
                    return Err(DiskErrorKind::Locked);
                }
                let answer = self.handle(path.clone(), Inode::Directory, false);
                self.locked.insert(path, self.last_handle);
                return Ok(answer);
            }
            DiskRequest::RemoveDirectory { path } => {
                self.directory(&path)?;
                if path == DiskPath::root() || self.children(&path).next().is_some() {
                    return Err(DiskErrorKind::WrongKind);
                }
                self.locked.remove(&path);
                self.change_entry(path, None);
            }
        }
        Ok(DiskAnswer::Done)
    }
}

fn entry((path, inode): (&DiskPath, &Inode)) -> DirectoryEntry {
    let (kind, length) = match inode {
        Inode::File(file) => {
            let file = locked(file);
            (EntryKind::File, Some(file.bytes.len() as u64))
        }
        Inode::Directory => (EntryKind::Directory, None),
    };
    DirectoryEntry { name: path.name().to_owned(), kind, length }
}
