//! The contents of a program's working directory, and the operations that change them. Paths are relative to it.

use crate::world::disk::FILE_BYTES_MAX;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// A file operation of the program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    Create(String),
    Write { path: String, offset: u64, bytes: Bytes, is_synchronous: bool, is_mapped: bool },
    SetLength { path: String, length: u64 },
    Flush(String),
    FlushData(String),
    Rename { from: String, to: String },
    Remove(String),
    CreateDirectory(String),
    FlushDirectory(String),
    RemoveDirectory(String),
}

impl Operation {
    /// Whether it changes the file at `subject`, or an entry of the directory at `subject`.
    pub fn changes(&self, subject: &str) -> bool {
        let changes_name =
            |path: &str| path == subject || path.rsplit_once('/').map_or("", |(parent, _)| parent) == subject;
        match self {
            Self::Write { path, .. } | Self::SetLength { path, .. } => path == subject,
            Self::Create(path)
            | Self::Remove(path)
            | Self::CreateDirectory(path)
            | Self::RemoveDirectory(path) => changes_name(path),
            Self::Rename { from, to } => changes_name(from) || changes_name(to),
            Self::Flush(_) | Self::FlushData(_) | Self::FlushDirectory(_) => false,
        }
    }
}

impl std::fmt::Display for Operation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Create(path) => write!(f, "create {path}"),
            Self::Write { path, offset, bytes, is_synchronous, is_mapped } => {
                let manner = match (is_synchronous, is_mapped) {
                    (true, _) => ", O_DSYNC",
                    (_, true) => ", mmap",
                    _ => "",
                };
                write!(f, "write {path} ({} B at {offset}{manner})", bytes.len())
            }
            Self::SetLength { path, length } => write!(f, "resize {path} to {length} B"),
            Self::Flush(path) => write!(f, "fsync {path}"),
            Self::FlushData(path) => write!(f, "fdatasync {path}"),
            Self::Rename { from, to } => write!(f, "rename {from} to {to}"),
            Self::Remove(path) => write!(f, "unlink {path}"),
            Self::CreateDirectory(path) => write!(f, "mkdir {path}"),
            Self::FlushDirectory(path) => write!(f, "fsync ./{path}"),
            Self::RemoveDirectory(path) => write!(f, "rmdir {path}"),
        }
    }
}

/// The contents of each file, and `None` for each subdirectory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory(pub BTreeMap<String, Option<Vec<u8>>>);

impl Directory {
    pub fn file(&self, path: &str) -> Option<&[u8]> {
        self.0.get(path)?.as_deref()
    }

    pub fn length(&self, path: &str) -> u64 {
        self.file(path).map_or(0, |bytes| bytes.len() as u64)
    }

    pub fn is_directory(&self, path: &str) -> bool {
        path.is_empty() || self.0.get(path) == Some(&None)
    }

    /// Every path, including the empty path of the root.
    pub fn paths(&self) -> Vec<String> {
        self.0.keys().cloned().chain([String::new()]).collect()
    }

    pub fn apply(&mut self, operation: &Operation) -> Result<(), String> {
        match operation {
            Operation::Create(path) => _ = self.0.insert(path.clone(), Some(Vec::new())),
            Operation::CreateDirectory(path) => _ = self.0.insert(path.clone(), None),
            Operation::Write { path, offset, bytes, .. } => {
                let end = offset.saturating_add(bytes.len() as u64);
                let file = self.resize(path, end.max(self.length(path)))?;
                file[*offset as usize..end as usize].copy_from_slice(bytes);
            }
            Operation::SetLength { path, length } => _ = self.resize(path, *length)?,
            Operation::Rename { from, to } => {
                let file = self.0.remove(from).ok_or_else(|| unknown(from))?;
                self.0.insert(to.clone(), file);
            }
            Operation::Remove(path) | Operation::RemoveDirectory(path) => {
                self.0.remove(path).ok_or_else(|| unknown(path))?;
            }
            Operation::Flush(_) | Operation::FlushData(_) | Operation::FlushDirectory(_) => {}
        }
        Ok(())
    }

    fn resize(&mut self, path: &str, length: u64) -> Result<&mut [u8], String> {
        if length > FILE_BYTES_MAX {
            let limit = FILE_BYTES_MAX >> 20;
            return Err(format!(
                "{path} grows to {length} bytes; a simulated file holds at most {limit} MiB"
            ));
        }
        let file = self.0.get_mut(path).and_then(Option::as_mut).ok_or_else(|| unknown(path))?;
        file.resize(length as usize, 0);
        Ok(file)
    }

    /// Creates `root` with these contents. Permissions are not simulated, and some programs insist on private ones.
    pub fn write_to(&self, root: &Path) -> io::Result<()> {
        let create_directory = |path: &Path| DirBuilder::new().mode(0o700).create(path);
        create_directory(root)?;
        self.0.iter().try_for_each(|(path, contents)| match contents {
            Some(bytes) => File::options()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(root.join(path))?
                .write_all(bytes),
            None => create_directory(&root.join(path)),
        })
    }

    /// The first path that is missing, unexpected or different in the real directory `root`.
    pub fn first_difference(&self, root: &Path) -> Option<String> {
        self.paths().into_iter().find_map(|path| {
            let real = root.join(&path);
            if let Some(expected) = self.file(&path) {
                let is_equal = real.is_file() && fs::read(real).is_ok_and(|actual| actual == expected);
                return if is_equal { None } else { Some(path) };
            }
            let Ok(entries) = fs::read_dir(real) else { return Some(path) };
            let entries = entries.flatten().map(|entry| Path::new(&path).join(entry.file_name()));
            entries.map(|entry| entry.display().to_string()).filter(|entry| !self.0.contains_key(entry)).min()
        })
    }
}

fn unknown(path: &str) -> String {
    format!("the program changes {path}, which it was not seen to create")
}
