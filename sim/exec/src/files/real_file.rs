//! Copies files between memory and the real file system without filling their holes, and limits their size.

use bytes::Bytes;
use groundhog_core::world::disk::{DENSE_BYTES_MAX, FILE_BYTES_MAX, FileBytes};
use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

/// The greatest length of a program's file, holes included.
pub const MAX_LENGTH: u64 = 1 << 40;

/// Fails if a simulated file cannot have this length.
pub fn check_length(path: &str, length: u64) -> Result<(), String> {
    if length <= MAX_LENGTH {
        return Ok(());
    }
    let limit_tib = MAX_LENGTH >> 40;
    Err(format!("{path} grows to {length} bytes; a simulated file is at most {limit_tib} TiB long"))
}

/// Fails if a simulated file cannot hold this many bytes outside its holes.
pub fn check_data(path: &str, bytes: u64) -> Result<(), String> {
    if bytes <= FILE_BYTES_MAX {
        return Ok(());
    }
    let limit_mib = FILE_BYTES_MAX >> 20;
    Err(format!("{path} is too large; a simulated file holds at most {limit_mib} MiB other than zeros"))
}

/// Creates a file that only its owner can access.
pub fn create(path: &Path, bytes: &FileBytes) -> io::Result<()> {
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    for (offset, data) in bytes.extents(0..bytes.len()) {
        file.write_all_at(data, offset as u64)?;
    }
    file.set_len(bytes.len() as u64)
}

/// Reads a file. Fails if a simulated file could not hold it.
pub fn read(path: &Path) -> io::Result<FileBytes> {
    const CHUNK_BYTES: u64 = 1 << 20;
    let length = path.metadata()?.len();
    if length <= DENSE_BYTES_MAX as u64 {
        return Ok(Bytes::from(fs::read(path)?).into());
    }
    check_length("the file", length).map_err(io::Error::other)?;
    let file = File::open(path)?;
    let mut bytes = FileBytes::default();
    bytes.resize(length as usize);
    let mut offset = 0;
    loop {
        offset = match seek(&file, SeekFrom::Data(offset)) {
            Ok(start) if start < length => start,
            // Only a hole follows.
            Ok(_) | Err(Errno::NXIO) => return Ok(bytes),
            Err(error) => return Err(error.into()),
        };
        let end = seek(&file, SeekFrom::Hole(offset))?.clamp(offset, length).min(offset + CHUNK_BYTES);
        let mut chunk = vec![0; (end - offset) as usize];
        file.read_exact_at(&mut chunk, offset)?;
        bytes.write(offset as usize, &chunk);
        check_data("the file", bytes.stored_bytes() as u64).map_err(io::Error::other)?;
        offset = end;
    }
}
