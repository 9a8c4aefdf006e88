//! Connects the program's directory to the node's simulated disk.

use super::directory::{Directory, Operation};
use super::sessions::Session;
use crate::world::DATA_DIRECTORY;
use crate::world::disk::{Disk, LostKind, LostOperation};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskPath, FileHandle, OpenOptions};
use std::collections::BTreeMap;

fn disk_path(path: &str) -> DiskPath {
    DiskPath::new(format!("{DATA_DIRECTORY}/{path}").trim_end_matches('/'))
}

fn relative(path: &DiskPath) -> &str {
    path.as_str().split_once('/').map_or("", |(_, below)| below)
}

/// What a program finds on this disk.
pub fn contents(disk: &Disk) -> Directory {
    let entries = disk.snapshot(&disk_path("")).into_iter();
    Directory(entries.map(|(path, bytes)| (relative(&path).to_owned(), bytes.map(Vec::from))).collect())
}

/// Describes what the disk has lost since the previous call, without repeating a description.
pub fn new_losses(disk: &Disk, session: &mut Session) -> Vec<String> {
    let mut lost: Vec<&LostOperation> =
        disk.lost_operations().iter().filter(|lost| lost.number > session.reported_loss).collect();
    session.reported_loss = lost.last().map_or(session.reported_loss, |last| last.number);
    // Mappings that are never flushed usually hold a cache, so they come last.
    lost.sort_by_key(|lost| session.mapped_files.contains(relative(&lost.path)));
    let mut descriptions = Vec::new();
    for description in lost.into_iter().map(|lost| describe(lost, session)) {
        if !descriptions.contains(&description) {
            descriptions.push(description);
        }
    }
    descriptions
}

fn describe(lost: &LostOperation, session: &Session) -> String {
    let path = relative(&lost.path);
    let event = if lost.number <= session.answered_operations { "answer" } else { "power failure" };
    let change = match &lost.kind {
        LostKind::Write { .. } | LostKind::SetLen { .. } if session.mapped_files.contains(path) => {
            return format!("change to the mapped file {path}, which is never flushed");
        }
        LostKind::Write { .. } => return format!("write to {path} was not fsynced before the {event}"),
        LostKind::SetLen { .. } => return format!("new length of {path} was not fsynced before the {event}"),
        LostKind::Create => format!("creation of {path}"),
        LostKind::Remove => format!("removal of {path}"),
        LostKind::Rename { to } => format!("rename of {path} to {}", relative(to)),
    };
    format!("{change}: its directory was not fsynced before the {event}")
}

/// Applies the operations of one boot to the simulated disk.
pub struct Mirror {
    host: Host,
    /// Open files, by their current path and whether writes are synchronous.
    handles: BTreeMap<(String, bool), FileHandle>,
}

impl Mirror {
    pub const fn new(host: Host) -> Self {
        Self { host, handles: BTreeMap::new() }
    }

    pub async fn apply(&mut self, operation: &Operation) -> Result<(), DiskError> {
        let host = self.host.clone();
        match operation {
            Operation::Create(path) => {
                let file = host.open_with(&disk_path(path), OpenOptions::new().create_new(true)).await?;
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
            Operation::Rename { from, to } => {
                self.close(from);
                self.close(to);
                host.rename(&disk_path(from), &disk_path(to)).await
            }
            Operation::Remove(path) => {
                self.close(path);
                host.remove(&disk_path(path)).await
            }
            Operation::CreateDirectory(path) => host.create_directory(&disk_path(path)).await,
            Operation::FlushDirectory(path) => host.flush_directory(&disk_path(path)).await,
            Operation::RemoveDirectory(path) => host.remove_directory(&disk_path(path)).await,
        }
    }

    async fn open(&mut self, path: &str, is_synchronous: bool) -> Result<FileHandle, DiskError> {
        let key = (path.to_owned(), is_synchronous);
        if let Some(file) = self.handles.get(&key) {
            return Ok(*file);
        }
        let file = self.host.open_with(&disk_path(path), OpenOptions::new().dsync(is_synchronous)).await?;
        self.handles.insert(key, file);
        Ok(file)
    }

    fn close(&mut self, path: &str) {
        for is_synchronous in [false, true] {
            if let Some(file) = self.handles.remove(&(path.to_owned(), is_synchronous)) {
                self.host.close(file);
            }
        }
    }
}
