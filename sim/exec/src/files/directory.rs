//! The contents of the working directory of an external program, which `groundhog exec` runs in a real
//! process. Paths are [encoded](crate::system::file_name) and relative to that directory.
//!
//! The trace recorder applies each file operation to a [`Directory`], and so knows what the real directory
//! should contain at each point. A `Directory` also carries the files of the simulated disk into the real
//! directory at a boot.

use super::operation::{Operation, UNNAMED, renamed};
use super::real_file;
use crate::system::file_name;
use groundhog_core::sorted::SortedMap;
use groundhog_core::world::disk::FileBytes;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt};
use std::path::{Path, PathBuf};

fn create_private_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

/// Identifies a file apart from its names, like an inode number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileId(pub u64);

/// A file, which has several names if it has hard links.
#[derive(Clone, Debug)]
struct Content {
    bytes: FileBytes,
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
    pub fn add_file(&mut self, path: &str, id: FileId, bytes: FileBytes) {
        let content = self.files.entry(id).or_insert_with(|| Content { bytes, names: Vec::new() });
        content.names.push(path.to_owned());
        self.entries.insert(path.to_owned(), Some(id));
        self.highest_id = self.highest_id.max(id);
    }

    /// Removes the files whose contents are selected, with all their names.
    pub fn remove_files_if(&mut self, is_selected: impl Fn(&FileBytes) -> bool) {
        self.files.retain(|_, content| !is_selected(&content.bytes));
        self.entries.retain(|_, id| id.is_none_or(|id| self.files.contains_key(&id)));
    }

    /// The file at `path`. `None` if the path is missing or is a directory.
    pub fn id(&self, path: &str) -> Option<FileId> {
        *self.entries.get(path)?
    }

    /// One of the file's names, or `None` if all have been removed.
    pub fn name(&self, id: FileId) -> Option<&str> {
        Some(&self.files.get(&id)?.names[0])
    }

    pub fn file(&self, path: &str) -> Option<&FileBytes> {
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
                self.add_file(path, unused_id, FileBytes::default());
            }
            Operation::CreateDirectory(path) => self.add_directory(path),
            Operation::Write { path, offset, bytes, .. } => {
                real_file::check_length(path, offset.saturating_add(bytes.len() as u64))?;
                let file = self.file_mut(path)?;
                file.write(*offset as usize, bytes);
                real_file::check_data(path, file.stored_bytes() as u64)?;
            }
            Operation::SetLength { path, length } => {
                real_file::check_length(path, *length)?;
                self.file_mut(path)?.resize(*length as usize);
            }
            Operation::Rename { from, to } if self.is_directory(from) => self.rename_directory(from, to),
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
            | Operation::FailedFlush(_)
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
        self.add_file(to, id, FileBytes::default());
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

    /// Moves a directory with everything in it. An empty directory at `to` is replaced.
    fn rename_directory(&mut self, from: &str, to: &str) {
        let new_path = |path: String| renamed(&path, from, to).unwrap_or(path);
        let entries = std::mem::take(&mut self.entries).into_iter().filter(|(path, _)| path != to);
        self.entries = entries.map(|(path, id)| (new_path(path), id)).collect();
        for content in self.files.values_mut() {
            content.names = content.names.drain(..).map(new_path).collect();
        }
    }

    fn file_mut(&mut self, path: &str) -> Result<&mut FileBytes, String> {
        let content = self.id(path).and_then(|id| self.files.get_mut(&id));
        content.map(|content| &mut content.bytes).ok_or_else(|| unknown_path_error(path))
    }

    /// Creates `root` with these contents. Only the owner gets access, because permissions are not simulated
    /// and some programs refuse files that others can read.
    pub fn write_to(&self, root: &Path) -> io::Result<()> {
        create_private_directory(root)?;
        self.write_into(root)
    }

    /// Like [`Self::write_to`], for a `root` that exists and is empty.
    pub fn write_into(&self, root: &Path) -> io::Result<()> {
        for (path, _) in self.entries.iter().filter(|(_, id)| id.is_none()) {
            create_private_directory(&real_path(root, path))?;
        }
        for Content { bytes, names } in self.files.values() {
            let first = real_path(root, &names[0]);
            real_file::create(&first, bytes)?;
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
            let is_equal = real.is_file() && real_file::read(&real).is_ok_and(|actual| actual == *expected);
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

fn unknown_path_error(path: &str) -> String {
    format!("the program changes {path}, which it was not seen to create")
}
