//! The contents of the working directory of an external program, which `groundhog exec` runs in a real
//! process. Paths are [encoded](super::file_name) and relative to that directory.
//!
//! The trace recorder applies each file operation to a [`Directory`], and so knows what the real directory
//! should contain at each point. A `Directory` also carries the files of the simulated disk into the real
//! directory at a boot.

use super::file_name;
use super::operation::{Operation, UNNAMED};
use crate::sorted::SortedMap;
use crate::world::disk::FILE_BYTES_MAX;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// Identifies a file apart from its names, like an inode number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileId(pub u64);

/// A file, which has several names if it has hard links.
#[derive(Clone, Debug)]
struct Content {
    bytes: Vec<u8>,
    /// Never empty.
    names: Vec<String>,
}

/// An in-memory tree of files. The root has the empty path.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    /// The file at each path, or `None` for a subdirectory.
    entries: SortedMap<String, Option<FileId>>,
    files: SortedMap<FileId, Content>,
    highest_id: FileId,
}

impl Directory {
    pub fn add_directory(&mut self, path: &str) {
        self.entries.insert(path.to_owned(), None);
    }

    /// Gives a name to a file. `bytes` is used only for its first name.
    pub fn add_file(&mut self, path: &str, id: FileId, bytes: &[u8]) {
        let content =
            self.files.entry(id).or_insert_with(|| Content { bytes: bytes.into(), names: Vec::new() });
        content.names.push(path.to_owned());
        self.entries.insert(path.to_owned(), Some(id));
        self.highest_id = self.highest_id.max(id);
    }

    /// The file at `path`. `None` if the path is missing or is a directory.
    pub fn id(&self, path: &str) -> Option<FileId> {
        *self.entries.get(path)?
    }

    /// One of the file's names, or `None` if all have been removed.
    pub fn name(&self, id: FileId) -> Option<&str> {
        Some(&self.files.get(&id)?.names[0])
    }

    pub fn file(&self, path: &str) -> Option<&[u8]> {
        Some(&self.files[&self.id(path)?].bytes)
    }

    pub fn length(&self, path: &str) -> u64 {
        self.file(path).map_or(0, |bytes| bytes.len() as u64)
    }

    pub fn is_directory(&self, path: &str) -> bool {
        path.is_empty() || self.entries.get(path) == Some(&None)
    }

    /// Every path, including the empty path of the root.
    pub fn paths(&self) -> Vec<String> {
        self.entries.keys().cloned().chain([String::new()]).collect()
    }

    /// Applies an operation. Fails if it refers to an unknown path or makes a file too large.
    pub fn apply(&mut self, operation: &Operation) -> Result<(), String> {
        match operation {
            Operation::Create(path) => {
                let unused_id = FileId(self.highest_id.0 + 1);
                self.add_file(path, unused_id, &[]);
            }
            Operation::CreateDirectory(path) => self.add_directory(path),
            Operation::Write { path, offset, bytes, .. } => {
                let end = offset.saturating_add(bytes.len() as u64);
                let file = self.resize(path, end.max(self.length(path)))?;
                file[*offset as usize..end as usize].copy_from_slice(bytes);
            }
            Operation::SetLength { path, length } => _ = self.resize(path, *length)?,
            Operation::Link { from, to } => self.link(from, to)?,
            Operation::Rename { from, to } => {
                self.link(from, to)?;
                self.remove(from)?;
            }
            Operation::Remove(path) | Operation::RemoveDirectory(path) => self.remove(path)?,
            Operation::Flush(_)
            | Operation::FlushData(_)
            | Operation::FlushRange { .. }
            | Operation::FalseFlush { .. }
            | Operation::FlushDirectory(_) => {}
        }
        Ok(())
    }

    /// Gives the file at `from` the additional name `to`, and replaces whatever was there.
    fn link(&mut self, from: &str, to: &str) -> Result<(), String> {
        if from != to && self.entries.contains_key(to) {
            self.remove(to)?;
        }
        let id = self.id(from).ok_or_else(|| unknown_path_error(from))?;
        self.add_file(to, id, &[]);
        Ok(())
    }

    /// Removes a name, and the file too if that was its last one.
    fn remove(&mut self, path: &str) -> Result<(), String> {
        if let Some(id) = self.entries.remove(path).ok_or_else(|| unknown_path_error(path))?
            && let Some(content) = self.files.get_mut(&id)
        {
            content.names.retain(|name| name != path);
            if content.names.is_empty() {
                self.files.remove(&id);
            }
        }
        Ok(())
    }

    fn resize(&mut self, path: &str, length: u64) -> Result<&mut [u8], String> {
        check_length(path, length)?;
        let content =
            self.id(path).and_then(|id| self.files.get_mut(&id)).ok_or_else(|| unknown_path_error(path))?;
        content.bytes.resize(length as usize, 0);
        Ok(&mut content.bytes)
    }

    /// Creates `root` with these contents. Only the owner gets access, because permissions are not simulated
    /// and some programs refuse files that others can read.
    pub fn write_to(&self, root: &Path) -> io::Result<()> {
        let create_directory = |path: &Path| DirBuilder::new().mode(0o700).create(path);
        create_directory(root)?;
        for (path, _) in self.entries.iter().filter(|(_, id)| id.is_none()) {
            create_directory(&real_path(root, path))?;
        }
        for Content { bytes, names } in self.files.values() {
            let first = real_path(root, &names[0]);
            File::options().write(true).create_new(true).mode(0o600).open(&first)?.write_all(bytes)?;
            names[1..].iter().try_for_each(|name| fs::hard_link(&first, real_path(root, name)))?;
        }
        Ok(())
    }

    /// The first path that is missing, unexpected or different in the real directory `root`.
    pub fn first_difference(&self, root: &Path) -> Option<String> {
        // A file opened with `O_TMPFILE` has no real path to compare.
        let mut named_paths = self.paths().into_iter().filter(|path| !path.starts_with(UNNAMED));
        named_paths.find_map(|path| self.difference_at(root, path))
    }

    /// Compares one path with its real counterpart below `root`. Returns `path` if it is missing or its
    /// content differs. For a directory that exists, returns its first unexpected entry, if any.
    fn difference_at(&self, root: &Path, path: String) -> Option<String> {
        let real = real_path(root, &path);
        if let Some(expected) = self.file(&path) {
            let is_equal = real.is_file() && fs::read(real).is_ok_and(|actual| actual == expected);
            return if is_equal { None } else { Some(path) };
        }
        let Ok(entries) = fs::read_dir(real) else { return Some(path) };
        entries
            .flatten()
            // Sockets hold no data, so they are not tracked.
            .filter(|entry| !entry.file_type().is_ok_and(|kind| kind.is_socket()))
            .map(|entry| file_name::encode(&file_name::decode(&path).join(entry.file_name())))
            .filter(|entry| !self.entries.contains_key(entry))
            .min()
    }
}

pub fn real_path(root: &Path, path: &str) -> PathBuf {
    root.join(file_name::decode(path))
}

/// Fails if a simulated file cannot have this length.
pub fn check_length(path: &str, length: u64) -> Result<(), String> {
    if length <= FILE_BYTES_MAX {
        return Ok(());
    }
    let limit_mib = FILE_BYTES_MAX >> 20;
    Err(format!("{path} grows to {length} bytes; a simulated file holds at most {limit_mib} MiB"))
}

fn unknown_path_error(path: &str) -> String {
    format!("the program changes {path}, which it was not seen to create")
}
