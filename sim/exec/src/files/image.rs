//! The files of `--image`, which are durable on a node's disk before its first boot.
//!
//! They are read from the real directory once, and copied to the simulated disk in every run.

use super::real_file;
use crate::system::file_name;
use groundhog_core::sorted::SharedSort;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_core::world::disk::{Disk, FileBytes};
use groundhog_engine::host::disk::DiskPath;
use std::fs;
use std::path::Path;

#[derive(Debug)]
struct ImageEntry {
    path: DiskPath,
    /// `None` for a directory.
    bytes: Option<FileBytes>,
}

/// A copy in memory of the files and directories below the directory of `--image`.
#[derive(Debug, Default)]
pub struct Image {
    /// A directory precedes its contents.
    entries: Vec<ImageEntry>,
}

impl Image {
    pub fn read(directory: &Path) -> Result<Self, String> {
        let mut image = Self::default();
        image.add_entries(directory, DATA_DIRECTORY)?;
        Ok(image)
    }

    /// Adds everything below the real `directory`, which has the path `simulated_directory` on the simulated
    /// disk.
    fn add_entries(&mut self, directory: &Path, simulated_directory: &str) -> Result<(), String> {
        let unreadable = |path: &Path, error| format!("cannot read {}: {error}", file_name::encode(path));
        let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let mut entries = entries.map_err(|error| unreadable(directory, error))?;
        // The order of a real listing varies between machines, but runs must not.
        entries.order_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let real_path = entry.path();
            let path = format!("{simulated_directory}/{}", file_name::encode(entry.file_name().as_ref()));
            let metadata = entry.metadata().map_err(|error| unreadable(&real_path, error))?;
            if metadata.is_dir() {
                self.entries.push(ImageEntry { path: DiskPath::new(&path), bytes: None });
                self.add_entries(&real_path, &path)?;
            } else if !metadata.is_file() {
                return Err(format!(
                    "{} is neither an ordinary file nor a directory",
                    file_name::encode(&real_path)
                ));
            } else {
                let bytes = real_file::read(&real_path).map_err(|error| unreadable(&real_path, error))?;
                self.entries.push(ImageEntry { path: DiskPath::new(&path), bytes: Some(bytes) });
            }
        }
        Ok(())
    }

    /// Whether a path, relative to the working directory, names one of its directories.
    pub fn has_directory(&self, path: &Path) -> bool {
        let wanted = Path::new(DATA_DIRECTORY).join(path);
        self.entries
            .iter()
            .any(|entry| entry.bytes.is_none() && file_name::decode(entry.path.as_str()) == wanted)
    }

    /// Whether one of its files has these contents, which are not empty. The name is ignored, because a program may
    /// rename or copy a file.
    pub fn has_file_with(&self, bytes: &FileBytes) -> bool {
        *bytes != FileBytes::default() && self.entries.iter().any(|entry| entry.bytes.as_ref() == Some(bytes))
    }

    /// Adds every file and directory to a node's disk, as already durable.
    pub fn copy_to(&self, disk: &mut Disk) {
        for ImageEntry { path, bytes } in &self.entries {
            disk.add_durable(path, bytes.clone());
        }
    }
}
