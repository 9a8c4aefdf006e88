//! The reader for all text files that users supply: UTF-8, or UTF-16 with a byte order mark, plain or with gzip.
//!
//! The format is detected from the content, not from the file name.

pub mod decode;
mod gzip;
mod limits;
#[cfg(test)]
mod tests;

pub use decode::{TextFormat, decode};
pub use gzip::torn_append;
pub use limits::FileKind;

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Opens a file that is to be read into memory, and that may be as large as a plan.
///
/// # Errors
/// Fails if the file is unreadable, too large, or a pipe or device, which could block forever.
pub fn open(path: &Path) -> io::Result<File> {
    let file = open_stream(path)?;
    FileKind::Plan.check_size(file.metadata()?.len())?;
    Ok(file)
}

/// Like [`open`], for a file of any size that is read piece by piece.
///
/// # Errors
/// Fails if the file is unreadable, or a pipe or device.
pub fn open_stream(path: &Path) -> io::Result<File> {
    let metadata = fs::metadata(path)?;
    if metadata.is_dir() {
        return Err(ErrorKind::IsADirectory.into());
    }
    if !metadata.is_file() {
        return Err(io::Error::other("not a regular file; save the content to a file first"));
    }
    File::open(path)
}

/// Reads a text file of the kind [`FileKind::Configuration`].
///
/// # Errors
/// See [`FileKind::read_text`].
pub fn read_text(path: &Path) -> io::Result<String> {
    FileKind::Configuration.read_text(path)
}

/// Whether `path` has this extension in any letter case, optionally followed by `.gz`.
pub fn has_extension(path: &Path, extension: &str) -> bool {
    without_gz(path).extension().is_some_and(|actual| actual.eq_ignore_ascii_case(extension))
}

/// `path` without a final `.gz`.
pub fn without_gz(path: &Path) -> PathBuf {
    match path.extension() {
        Some(extension) if extension.eq_ignore_ascii_case("gz") => path.with_extension(""),
        _ => path.to_owned(),
    }
}

/// Finds a file with a fixed name, such as `summary.json`, that may have gained `.gz` or an upper-case
/// extension. Returns `path` if no such file exists.
pub fn locate(path: &Path) -> PathBuf {
    let upper_case = path.with_extension(path.extension().unwrap_or_default().to_ascii_uppercase());
    let mut candidates = [path, &upper_case]
        .into_iter()
        .flat_map(|path| ["", "gz", "GZ"].map(|suffix| path.with_added_extension(suffix)));
    candidates.find(|candidate| candidate.exists()).unwrap_or_else(|| path.to_owned())
}

fn invalid_data(message: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, message.into())
}
