//! Files in memory, and what a power failure leaves of them.

use super::content::Content;
use crate::host::disk::{
    DirectoryEntry, DiskAnswer, DiskError, DiskErrorKind, DiskPath, DiskRequest, EntryKind, FileHandle,
    FileRequest, OpenOptions,
};
use crate::locked;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// An open file or a directory lock. Access modes are not enforced.
struct Handle {
    path: DiskPath,
    target: Named,
    dsync: bool,
}

type Outcome = Result<DiskAnswer, DiskErrorKind>;

/// What a name stands for. A file is the same one under whichever name.
#[derive(Clone, Debug)]
enum Named {
    File(Arc<Mutex<Content>>),
    Directory,
}

impl Named {
    fn file(bytes: Bytes) -> Self {
        Self::File(Arc::new(Mutex::new(Content::durable(bytes))))
    }
}

/// An operation that is to fail.
pub(in crate::host) struct Failure {
    /// What it does, as the log of the machine for tests spells it.
    pub verb: &'static str,
    /// On which paths.
    pub strikes: Box<dyn Fn(&DiskPath) -> bool + Send>,
    /// How it fails.
    pub kind: DiskErrorKind,
    /// Whether it does what it says nevertheless.
    pub after_effect: bool,
}

/// The disk of one node.
#[derive(Default)]
pub(in crate::host) struct Disk {
    names: BTreeMap<DiskPath, Named>,
    /// Names that changed since their directory was flushed, and what each stood for then.
    unflushed: BTreeMap<DiskPath, Option<Named>>,
    locked: BTreeSet<DiskPath>,
    handles: BTreeMap<u64, Handle>,
    last_handle: u64,
    /// Operations to fail, each once.
    pub failures: Vec<Failure>,
}

impl Disk {
    /// Does one operation, or fails it.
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
        let strikes = |failure: &Failure| failure.verb == verb && (failure.strikes)(&path);
        let failure = self.failures.iter().position(strikes);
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

    /// What an operation does, and to which path.
    pub fn describe(&self, request: &DiskRequest) -> (&'static str, DiskPath) {
        let path = match request {
            DiskRequest::Rename { to, .. } => to.clone(),
            other => other.path(|file| self.path_of(file)),
        };
        (request.id(), path)
    }

    /// Lets go of a handle.
    pub fn close(&mut self, file: FileHandle) {
        if let Some(Handle { path, .. }) = self.handles.remove(&file.0) {
            self.locked.remove(&path);
        }
    }

    /// The process is over: nothing is open or locked any more.
    pub fn crash(&mut self) {
        self.handles.clear();
        self.locked.clear();
    }

    /// The worst that a power failure can do: whatever was not flushed is gone.
    pub fn lose_power(&mut self) {
        self.crash();
        for (path, was) in std::mem::take(&mut self.unflushed) {
            self.name(path, was);
        }
        for (path, named) in std::mem::take(&mut self.names) {
            // Directories stand before what is in them.
            if !self.is_directory(&path.parent().expect("the root has no name")) {
                continue;
            }
            if let Named::File(file) = &named {
                locked(file).lose_power();
            }
            self.names.insert(path, named);
        }
    }

    /// The files of a directory.
    #[cfg(test)]
    pub(in crate::host) fn files(&self, directory: &DiskPath) -> Vec<String> {
        let inside = self.inside(directory).filter(|(_, named)| matches!(named, Named::File(_)));
        inside.map(|(path, _)| path.name().to_owned()).collect()
    }

    /// What a file holds.
    pub fn content(&self, path: &DiskPath) -> Option<Bytes> {
        match self.names.get(path)? {
            Named::File(file) => Some(locked(file).bytes.clone()),
            Named::Directory => None,
        }
    }

    /// The disk holds this from now on, flushed, without any operation; with `None` the file is gone.
    pub fn put(&mut self, path: &DiskPath, content: Option<Bytes>) {
        self.unflushed.remove(path);
        self.name(path.clone(), content.map(Named::file));
    }

    fn name(&mut self, path: DiskPath, named: Option<Named>) {
        match named {
            Some(named) => self.names.insert(path, named),
            None => self.names.remove(&path),
        };
    }

    /// Changes what a name stands for, until its directory is flushed only in memory.
    fn rename(&mut self, path: DiskPath, named: Option<Named>) {
        let was = self.names.get(&path).cloned();
        self.unflushed.entry(path.clone()).or_insert(was);
        self.name(path, named);
    }

    fn inside(&self, directory: &DiskPath) -> impl Iterator<Item = (&DiskPath, &Named)> {
        self.names.iter().filter(move |(path, _)| path.parent().as_ref() == Some(directory))
    }

    fn is_directory(&self, path: &DiskPath) -> bool {
        *path == DiskPath::root() || matches!(self.names.get(path), Some(Named::Directory))
    }

    fn directory(&self, path: &DiskPath) -> Result<(), DiskErrorKind> {
        self.is_directory(path).then_some(()).ok_or(DiskErrorKind::NotFound)
    }

    fn handle(&mut self, path: DiskPath, target: Named, dsync: bool) -> DiskAnswer {
        self.last_handle += 1;
        self.handles.insert(self.last_handle, Handle { path, target, dsync });
        DiskAnswer::File(FileHandle(self.last_handle))
    }

    fn with<T>(&self, file: FileHandle, act: impl FnOnce(&mut Content) -> T) -> Result<T, DiskErrorKind> {
        match self.handles.get(&file.0) {
            Some(Handle { target: Named::File(file), .. }) => Ok(act(&mut locked(file))),
            _ => Err(DiskErrorKind::BadHandle),
        }
    }

    fn open_with(&mut self, path: DiskPath, options: OpenOptions) -> Outcome {
        let file = match self.names.get(&path) {
            found if options.create_new && (found.is_some() || self.is_directory(&path)) => {
                return Err(DiskErrorKind::AlreadyExists);
            }
            Some(file @ Named::File(content)) => {
                if options.truncate {
                    locked(content).set_len(0)?;
                }
                file.clone()
            }
            _ if self.is_directory(&path) => return Err(DiskErrorKind::WrongKind),
            _ if !options.may_create() => return Err(DiskErrorKind::NotFound),
            _ => {
                self.directory(&path.parent().expect("a file has a directory"))?;
                let file = Named::file(Bytes::new());
                self.rename(path.clone(), Some(file.clone()));
                file
            }
        };
        Ok(self.handle(path, file, options.dsync))
    }

    fn write(&self, file: FileHandle, offset: u64, bytes: Bytes) -> Result<(), DiskErrorKind> {
        let dsync = self.handles.get(&file.0).is_some_and(|handle| handle.dsync);
        self.with(file, |content| content.write(offset, bytes, dsync))?
    }

    fn file_effect(&mut self, request: FileRequest) -> Outcome {
        match request {
            FileRequest::OpenWith { path, options } => self.open_with(path, options),
            FileRequest::Append { file, bytes } => {
                self.write(file, self.with(file, |content| content.len())?, bytes)?;
                self.effect(DiskRequest::Length { file })
            }
            FileRequest::ReadAt { file, offset, length } => {
                self.with(file, |content| DiskAnswer::Bytes(content.read_at(offset, length)))
            }
            FileRequest::SetLen { file, length } => {
                self.with(file, |content| content.set_len(length))?.map(|()| DiskAnswer::Done)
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
                Some(file @ Named::File(_)) => return Ok(self.handle(path, file, false)),
                _ => return Err(DiskErrorKind::NotFound),
            },
            DiskRequest::Write { file, offset, bytes } => self.write(file, offset, bytes)?,
            DiskRequest::Flush { file } => self.with(file, Content::flush)?,
            DiskRequest::Read { file } => {
                return self.with(file, |content| DiskAnswer::Bytes(content.bytes.clone()));
            }
            DiskRequest::Length { file } => {
                return self.with(file, |content| DiskAnswer::Length(content.len()));
            }
            DiskRequest::Rename { from, to } => {
                let named = self.names.get(&from).cloned().ok_or(DiskErrorKind::NotFound)?;
                self.rename(from, None);
                self.rename(to, Some(named));
            }
            DiskRequest::Remove { path } => {
                self.names.get(&path).ok_or(DiskErrorKind::NotFound)?;
                self.rename(path, None);
            }
            DiskRequest::CreateDirectory { path } if self.is_directory(&path) => {
                return Err(DiskErrorKind::AlreadyExists);
            }
            DiskRequest::CreateDirectory { path } => self.rename(path, Some(Named::Directory)),
            DiskRequest::List { path } => {
                self.directory(&path)?;
                return Ok(DiskAnswer::Entries(self.inside(&path).map(entry).collect()));
            }
            DiskRequest::FlushDirectory { path } => {
                self.directory(&path)?;
                self.unflushed.retain(|changed, _| changed.parent().as_ref() != Some(&path));
            }
            DiskRequest::LockDirectory { path } => {
                self.directory(&path)?;
                if !self.locked.insert(path.clone()) {
                    return Err(DiskErrorKind::Locked);
                }
                return Ok(self.handle(path, Named::Directory, false));
            }
            DiskRequest::RemoveDirectory { path } => {
                self.directory(&path)?;
                if path == DiskPath::root() || self.inside(&path).next().is_some() {
                    return Err(DiskErrorKind::WrongKind);
                }
                self.locked.remove(&path);
                self.rename(path, None);
            }
        }
        Ok(DiskAnswer::Done)
    }
}

fn entry((path, named): (&DiskPath, &Named)) -> DirectoryEntry {
    let (kind, length) = match named {
        Named::File(file) => {
            let file = locked(file);
            (EntryKind::File, Some(file.bytes.len() as u64))
        }
        Named::Directory => (EntryKind::Directory, None),
    };
    DirectoryEntry { name: path.name().to_owned(), kind, length }
}
