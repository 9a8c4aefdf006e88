//! The files that are durable on a node's disk before its first boot.

use super::file_name;
use crate::world::DATA_DIRECTORY;
use crate::world::disk::{Disk, FILE_BYTES_MAX};
use bytes::Bytes;
use groundhog_engine::host::disk::DiskPath;
use std::fs;
use std::path::Path;

/// Each path with its bytes, or `None` for a directory. A directory precedes its entries.
#[derive(Debug, Default)]
pub struct Image(Vec<(DiskPath, Option<Bytes>)>);

impl Image {
    pub fn read(directory: &Path) -> Result<Self, String> {
        let mut image = Self::default();
        image.add_entries(directory, DATA_DIRECTORY)?;
        Ok(image)
    }

    fn add_entries(&mut self, directory: &Path, simulated: &str) -> Result<(), String> {
        let unreadable = |path: &Path, error| format!("cannot read {}: {error}", file_name::encode(path));
        let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let mut entries = entries.map_err(|error| unreadable(directory, error))?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let real = entry.path();
            let path = format!("{simulated}/{}", file_name::encode(entry.file_name().as_ref()));
            let metadata = entry.metadata().map_err(|error| unreadable(&real, error))?;
            if metadata.is_dir() {
                self.0.push((DiskPath::new(&path), None));
                self.add_entries(&real, &path)?;
            } else if !metadata.is_file() {
                return Err(format!(
                    "{} is neither an ordinary file nor a directory",
                    file_name::encode(&real)
                ));
            } else if metadata.len() > FILE_BYTES_MAX {
                let limit = FILE_BYTES_MAX >> 20;
                return Err(format!("{} is larger than the limit of {limit} MiB", file_name::encode(&real)));
            } else {
                let bytes = fs::read(&real).map_err(|error| unreadable(&real, error))?;
                self.0.push((DiskPath::new(&path), Some(bytes.into())));
            }
        }
        Ok(())
    }

    pub fn copy_to(&self, disk: &mut Disk) {
        for (path, bytes) in &self.0 {
            disk.add_durable(path, bytes.clone());
        }
    }
}
