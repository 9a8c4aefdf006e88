//! Connects the program's directory to the node's simulated disk.

use super::directory::{Directory, FileId};
use super::event::{ProgramEvent, Step};
use super::losses::{RequestWork, relative};
use super::operation::{Operation, UNNAMED};
use super::trace::Batch;
use super::{outside_server, sessions};
use crate::program::Peer;
use crate::program::tried::TopicReport;
use crate::tested::Topic;
use crate::world::DATA_DIRECTORY;
use crate::world::disk::Disk;
use groundhog_engine::host::disk::{DiskError, DiskPath, FileHandle, OpenOptions};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// What a program finds on this disk.
fn contents(disk: &Disk) -> Directory {
    let mut directory = Directory::default();
    for (path, bytes) in disk.snapshot(&DiskPath::new(DATA_DIRECTORY)) {
        match bytes.zip(disk.inode_number(&path)) {
            Some((bytes, number)) => directory.add_file(relative(&path), FileId(number), &bytes),
            None => directory.add_directory(relative(&path)),
        }
    }
    directory
}

/// Applies the operations of one boot to the simulated disk.
pub struct Mirror {
    peer: Peer,
    /// Open files, by their current path and whether writes are synchronous.
    handles: BTreeMap<(String, bool), FileHandle>,
}

impl Mirror {
    pub const fn new(peer: Peer) -> Self {
        Self { peer, handles: BTreeMap::new() }
    }

    /// Returns the files that the boot starts on, and reports what faults have done to them.
    pub fn start(&self) -> Arc<Directory> {
        let node = self.peer.id();
        let contents = Arc::new(self.peer.inspect_disk(contents));
        self.report(Step::Started(Arc::clone(&contents)));
        // The event does not depend on what was lost, because that can depend on random file contents.
        if self.peer.life().0 > 0 {
            let losses =
                self.peer.0.shared().with(|world| {
                    sessions::with(node, |session| session.losses.since_last_boot(world, node))
                });
            self.report(Step::Lost(losses.into()));
        }
        contents
    }

    /// Completes the operations that preceded an answer, or other ones if `is_answered` is false.
    pub async fn apply(&mut self, batch: &Batch, is_answered: bool) -> Result<(), String> {
        let node = self.peer.id();
        if let Some(socket) = &batch.outside_server {
            outside_server::record(socket);
            self.peer.observe(&TopicReport::Unavailable(Topic::OutsideServer));
        }
        let mut last = self.peer.inspect_disk(Disk::operations);
        let mut first = last + 1;
        let mut changed = BTreeSet::new();
        for (index, operation) in batch.operations.iter().enumerate() {
            self.report(Step::File(operation.clone()));
            let applied = self.apply_one(operation).await;
            applied.map_err(|error| format!("the simulated disk rejected `{operation}`: {error}"))?;
            last = self.peer.inspect_disk(Disk::operations);
            sessions::with(node, |session| session.losses.follow(operation, last));
            if index < batch.before_request.unwrap_or(0) {
                first = last + 1;
            } else {
                changed.extend(operation.changed_paths().into_iter().map(str::to_owned));
            }
        }
        if is_answered {
            sessions::with(node, |session| session.losses.answered_operations = last);
            self.report(Step::Answered(Arc::new(RequestWork { operations: first..last + 1, changed })));
        }
        Ok(())
    }

    fn report(&self, step: Step) {
        self.peer.see(&ProgramEvent { node: self.peer.id(), life: self.peer.life(), step });
    }

    fn disk_path(&self, path: &str) -> DiskPath {
        match path.strip_prefix(UNNAMED) {
            // Outside the program's directory, so that no later boot sees it.
            Some(number) => DiskPath::new(&format!("unnamed-{}-{number}", self.peer.life().0)),
            None => DiskPath::new(format!("{DATA_DIRECTORY}/{path}").trim_end_matches('/')),
        }
    }

    async fn apply_one(&mut self, operation: &Operation) -> Result<(), DiskError> {
        let host = self.peer.host().clone();
        match operation {
            Operation::Create(path) => {
                let file = host.open_with(&self.disk_path(path), OpenOptions::new().create_new(true)).await?;
                self.handles.insert((path.clone(), false), file);
                Ok(())
            }
            Operation::Write { path, offset, bytes, is_synchronous, .. } => {
                host.write(self.open(path, *is_synchronous).await?, *offset, bytes.clone()).await
            }
            Operation::SetLength { path, length } => {
                host.set_len(self.open(path, false).await?, *length).await
            }
            Operation::Flush(path) => host.flush(self.open(path, false).await?).await,
            Operation::FlushData(path) => host.flush_data(self.open(path, false).await?).await,
            Operation::FlushRange { path, range } => self.flush_range(path, range).await,
            Operation::FalseFlush { .. } => Ok(()),
            Operation::Rename { from, to } => {
                self.close(from);
                self.close(to);
                host.rename(&self.disk_path(from), &self.disk_path(to)).await
            }
            Operation::Link { from, to } => self.peer.0.link(self.disk_path(from), self.disk_path(to)).await,
            Operation::Remove(path) => {
                self.close(path);
                host.remove(&self.disk_path(path)).await
            }
            Operation::CreateDirectory(path) => host.create_directory(&self.disk_path(path)).await,
            Operation::FlushDirectory(path) => host.flush_directory(&self.disk_path(path)).await,
            Operation::RemoveDirectory(path) => host.remove_directory(&self.disk_path(path)).await,
        }
    }

    /// Writes the range again with `O_DSYNC`. Linux implements that flush and an msync with the same function.
    async fn flush_range(&mut self, path: &str, range: &Range<u64>) -> Result<(), DiskError> {
        let file = self.open(path, true).await?;
        let cached = self.peer.inspect_disk(|disk| disk.visible(&self.disk_path(path))).unwrap_or_default();
        let within_file = |offset: u64| cached.len().min(offset as usize);
        // A slice would make the disk copy the whole file when it is written.
        let bytes = cached[within_file(range.start)..within_file(range.end)].to_vec();
        drop(cached);
        self.peer.host().write(file, range.start, bytes.into()).await
    }

    async fn open(&mut self, path: &str, is_synchronous: bool) -> Result<FileHandle, DiskError> {
        let key = (path.to_owned(), is_synchronous);
        if let Some(file) = self.handles.get(&key) {
            return Ok(*file);
        }
        let options = OpenOptions::new().dsync(is_synchronous);
        let file = self.peer.host().open_with(&self.disk_path(path), options).await?;
        self.handles.insert(key, file);
        Ok(file)
    }

    fn close(&mut self, path: &str) {
        for is_synchronous in [false, true] {
            if let Some(file) = self.handles.remove(&(path.to_owned(), is_synchronous)) {
                self.peer.host().close(file);
            }
        }
    }
}
