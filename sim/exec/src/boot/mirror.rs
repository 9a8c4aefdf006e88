//! Connects the program's real directory to the node's simulated disk.
//!
//! At a boot, a [`Mirror`] reads the files that the program starts on from the simulated disk. It then
//! repeats each traced operation on that disk, where the operation takes simulated time and a crash can undo
//! it.

use super::event::{ProgramEvent, Step};
use super::sessions::{self, Session, with_world};
use crate::files::directory::{Directory, FileId};
use crate::files::losses::{RequestWork, relative_path};
use crate::files::operation::{Operation, UNNAMED, is_within};
use crate::files::real_file;
use crate::files::trace::Batch;
use crate::system::file_name;
use groundhog_core::plan::DiskFault;
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Peer, UnsavedWrite};
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::untested::Topic;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_core::world::disk::Disk;
use groundhog_core::world::run_state::Part;
use groundhog_engine::host::disk::{DiskError, DiskPath, DiskRequest, FileHandle, OpenOptions};
use std::io;
use std::ops::Range;
use std::path::{Component, Path};
use std::sync::Arc;

/// What a program finds on this disk.
fn visible_files(disk: &Disk) -> Directory {
    let mut directory = Directory::default();
    let mut unvisited = vec![DiskPath::new(DATA_DIRECTORY)];
    while let Some(parent) = unvisited.pop() {
        let paths: SortedSet<&DiskPath> = disk.visible_names(&parent).map(|(path, _)| path).collect();
        for path in paths {
            // A directory has no bytes.
            if let Some((bytes, number)) = disk.visible_bytes(path).zip(disk.inode_number(path)) {
                directory.add_file(relative_path(path), FileId(number), bytes.clone());
            } else {
                directory.add_directory(relative_path(path));
                unvisited.push(path.clone());
            }
        }
    }
    directory
}

/// Writes the files that a node finds on this disk to `folder`, which must be new or empty.
///
/// # Errors
/// If `folder` has files or cannot be written, or a name on the disk would lead out of it.
pub fn write_disk(disk: &Disk, folder: &Path) -> io::Result<()> {
    let files = visible_files(disk);
    // Only the names of an external program are known to be encoded real names.
    let is_inside =
        |path: &str| file_name::decode(path).components().all(|part| matches!(part, Component::Normal(_)));
    match files.paths().iter().find(|path| !is_inside(path)) {
        Some(path) => Err(io::Error::other(format!("`{path}` cannot be the name of a real file"))),
        None if folder.read_dir().is_ok_and(|mut entries| entries.next().is_none()) => {
            files.write_into(folder)
        }
        None => files.write_to(folder),
    }
}

/// Identifies a handle. A file can have two, because `O_DSYNC` is chosen when it is opened.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct HandleKey {
    /// The file's current path.
    path: String,
    mode: WriteMode,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum WriteMode {
    Buffered,
    /// `O_DSYNC`.
    Synchronous,
}

/// Applies the operations of one boot to the simulated disk.
pub struct Mirror {
    peer: Peer,
    pub(super) session: Part<Session>,
    /// The files that are open on the simulated disk.
    handles: SortedMap<HandleKey, FileHandle>,
    /// The operations of the requests in progress, which may take several turns.
    work: Option<RequestWork>,
    is_work_shared: bool,
}

impl Mirror {
    pub fn new(peer: Peer) -> Self {
        let session = with_world(&peer, |world| sessions::of(world, peer.id()));
        Self { peer, session, handles: SortedMap::new(), work: None, is_work_shared: false }
    }

    /// Returns the files that the boot starts on, and reports what faults have done to them.
    pub fn start(&self) -> Arc<Directory> {
        let node = self.peer.id();
        with_world(&self.peer, |world| world.disk_mut(node).set_max_file_length(real_file::MAX_LENGTH));
        let contents = Arc::new(self.peer.inspect_disk(visible_files));
        self.report(Step::Started(Arc::clone(&contents)));
        // Record `Step::Lost` even if nothing was lost. The fingerprint includes the event but not its
        // details, and losses can depend on random file contents, which must not affect the fingerprint.
        let is_restart = self.peer.life().0 > 0;
        if is_restart {
            let mut losses = with_world(&self.peer, |world| {
                self.session.with(|session| session.losses.since_last_boot(world, node))
            });
            if let Some(change) = self.session.with(|session| session.unsaved_change.take()) {
                self.peer.observe(&UnsavedWrite);
                losses.push(change);
            }
            self.report(Step::Lost(losses.into()));
        }
        contents
    }

    /// Applies a batch to the simulated disk. If `is_answered`, an answer follows the batch, and the
    /// request's work is reported.
    pub async fn apply(&mut self, batch: &Batch, is_answered: bool) -> Result<(), String> {
        if batch.outside_server.is_some() {
            self.peer.observe(&TopicReport::Unavailable(Topic::OutsideServer));
        }
        // The program may have done some operations in the background before it read the request. If the
        // trace does not show that read, all operations count as work for the request.
        let background_count = if self.work.is_some() { 0 } else { batch.before_request.unwrap_or(0) };
        let (background, for_request) =
            batch.operations.split_at(background_count.min(batch.operations.len()));
        for operation in background {
            self.apply_and_record(operation).await?;
        }
        let mut last_number = self.peer.inspect_disk(Disk::operations);
        let operations = last_number + 1..last_number + 1;
        let mut work = self.work.take().unwrap_or(RequestWork { operations, ..RequestWork::default() });
        work.is_shared = self.is_work_shared;
        for operation in for_request {
            last_number = self.apply_and_record(operation).await?;
            work.changed.extend(operation.changed_paths().into_iter().map(str::to_owned));
        }
        work.operations.end = last_number + 1;
        if is_answered {
            self.session.with(|session| session.losses.answered_operations = last_number);
            self.report(Step::Answered(Arc::new(work.clone())));
        }
        self.work = Some(work);
        Ok(())
    }

    /// Makes the operations so far belong to no later request, unless others are still in progress.
    pub fn begin_request(&mut self, is_alone: bool) {
        if is_alone {
            self.work = None;
        }
        self.is_work_shared = !is_alone;
    }

    /// Applies an operation, and records it in the timeline and in the session. Returns the number of the
    /// disk's latest operation.
    async fn apply_and_record(&mut self, operation: &Operation) -> Result<u64, String> {
        self.report(Step::File(operation.clone()));
        let applied = self.apply_one(operation).await;
        applied.map_err(|error| format!("the simulated disk rejected `{operation}`: {error}"))?;
        let number = self.peer.inspect_disk(Disk::operations);
        self.session.with(|session| session.losses.record_operation(operation, number));
        Ok(number)
    }

    fn report(&self, step: Step) {
        self.peer.record_event(&ProgramEvent { node: self.peer.id(), life: self.peer.life(), step });
    }

    /// The path on the simulated disk for a path in the program's directory.
    fn disk_path(&self, path: &str) -> DiskPath {
        match path.strip_prefix(UNNAMED) {
            // An `O_TMPFILE` file has a numbered placeholder for a path. It is kept outside the program's
            // directory, so that no later boot sees it.
            Some(number) => DiskPath::new(&format!("unnamed-{}-{number}", self.peer.life().0)),
            None => DiskPath::new(format!("{DATA_DIRECTORY}/{path}").trim_end_matches('/')),
        }
    }

    async fn apply_one(&mut self, operation: &Operation) -> Result<(), DiskError> {
        let host = self.peer.host().clone();
        match operation {
            Operation::Create(path) => {
                let file = host.open_with(&self.disk_path(path), OpenOptions::new().create_new(true)).await?;
                self.handles.insert(HandleKey { path: path.clone(), mode: WriteMode::Buffered }, file);
                Ok(())
            }
            Operation::Write { path, offset, bytes, is_synchronous, .. } => {
                let mode = if *is_synchronous { WriteMode::Synchronous } else { WriteMode::Buffered };
                host.write(self.open(path, mode).await?, *offset, bytes.clone()).await
            }
            Operation::SetLength { path, length } => {
                host.set_len(self.open(path, WriteMode::Buffered).await?, *length).await
            }
            Operation::Flush(path) => host.flush(self.open(path, WriteMode::Buffered).await?).await,
            Operation::FlushData(path) => host.flush_data(self.open(path, WriteMode::Buffered).await?).await,
            Operation::FlushRange { path, range } => self.flush_range(path, range).await,
            Operation::FailedFlush(path) => self.fail_flush(path).await,
            // The call looks like a flush, but makes nothing durable.
            Operation::FalseFlush { .. } => Ok(()),
            Operation::Rename { from, to } => {
                // Handles are found by path, so those of both paths become outdated.
                self.close(from);
                self.close(to);
                let from = self.disk_path(from);
                let to = self.disk_path(to);
                if self.peer.inspect_disk(|disk| disk.visible_bytes(&from).is_some()) {
                    host.rename(&from, &to).await
                } else {
                    self.peer.node.rename_directory(from, to).await
                }
            }
            // `Host` has no hard links, so this calls the simulated node directly.
            Operation::Link { from, to } => {
                self.peer.node.link(self.disk_path(from), self.disk_path(to)).await
            }
            Operation::Remove(path) => {
                self.close(path);
                host.remove(&self.disk_path(path)).await
            }
            Operation::CreateDirectory(path) => host.create_directory(&self.disk_path(path)).await,
            Operation::FlushDirectory(path) => host.flush_directory(&self.disk_path(path)).await,
            Operation::RemoveDirectory(path) => host.remove_directory(&self.disk_path(path)).await,
        }
    }

    /// Makes only a range of a file durable, as a partial msync does. `Host` has no such call, so this writes
    /// the range again with `O_DSYNC`. Linux flushes the range in the same way for both.
    async fn flush_range(&mut self, path: &str, range: &Range<u64>) -> Result<(), DiskError> {
        let file = self.open(path, WriteMode::Synchronous).await?;
        let bytes = self.peer.inspect_disk(|disk| {
            let cached = disk.visible_bytes(&self.disk_path(path))?;
            let within_file = |offset: u64| cached.len().min(offset as usize);
            Some(cached.read(within_file(range.start)..within_file(range.end)))
        });
        self.peer.host().write(file, range.start, bytes.unwrap_or_default()).await
    }

    /// Makes later flushes skip what this one should have made durable.
    async fn fail_flush(&mut self, path: &str) -> Result<(), DiskError> {
        let disk_path = self.disk_path(path);
        let is_file = self.peer.inspect_disk(|disk| disk.visible_bytes(&disk_path).is_some());
        let (request, fault) = if is_file {
            (DiskRequest::Flush { file: self.open(path, WriteMode::Buffered).await? }, DiskFault::FailedFlush)
        } else {
            let fault = DiskFault::FailedDirectoryFlush { read_only: false };
            (DiskRequest::FlushDirectory { path: disk_path }, fault)
        };
        // The program has already got the error.
        let _ = with_world(&self.peer, |world| {
            world.tamper_with_disk(self.peer.id(), None, |disk| disk.apply(&request, Some(&fault.into())))
        });
        // Another open handle would report it again.
        self.close(path);
        Ok(())
    }

    /// Returns the handle of a file, and opens it on first use.
    async fn open(&mut self, path: &str, mode: WriteMode) -> Result<FileHandle, DiskError> {
        let key = HandleKey { path: path.to_owned(), mode };
        if let Some(file) = self.handles.get(&key) {
            return Ok(*file);
        }
        let options = OpenOptions::new().dsync(mode == WriteMode::Synchronous);
        let file = self.peer.host().open_with(&self.disk_path(path), options).await?;
        self.handles.insert(key, file);
        Ok(file)
    }

    /// Closes the files at or below a path.
    fn close(&mut self, path: &str) {
        for (_, file) in self.handles.remove_matching(|key, _| is_within(&key.path, path)) {
            self.peer.host().close(file);
        }
    }
}
