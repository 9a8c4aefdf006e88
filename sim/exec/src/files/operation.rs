//! The file operations of a program. Paths are encoded and relative to its working
//! directory.
//!
//! The trace recorder derives them from system calls, and the `Mirror` applies them
//! to the simulated disk.

use bytes::Bytes;
use groundhog_core::secrets::masked_text;
use std::fmt;
use std::ops::Range;

/// The prefix of the placeholder path of a file opened with `O_TMPFILE`. It starts with a slash, so it cannot
/// collide with the relative path of a real file.
pub const UNNAMED: &str = "/unnamed-";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    Create(String),
    Write {
        path: String,
        offset: u64,
        bytes: Bytes,
        /// Whether it is durable when it returns, as with `O_DSYNC`.
        is_synchronous: bool,
        /// Whether it went through a shared memory mapping.
        is_mapped: bool,
    },
    SetLength {
        path: String,
        length: u64,
    },
    /// An fsync of a file.
    Flush(String),
    /// An fdatasync of a file, or an msync of all of it.
    FlushData(String),
    /// An msync of part of a file. The range is within the file.
    FlushRange {
        path: String,
        range: Range<u64>,
    },
    /// A call that looks like a flush but makes nothing durable.
    FalseFlush {
        path: String,
        /// How reports name the call, such as `sync_file_range`.
        call: &'static str,
    },
    /// A flush of a file or a directory that an injected error has failed.
    FailedFlush(String),
    /// A rename of a file or a directory.
    Rename {
        from: String,
        to: String,
    },
    Link {
        from: String,
        to: String,
    },
    Remove(String),
    CreateDirectory(String),
    FlushDirectory(String),
    RemoveDirectory(String),
}

/// The directory that holds a path. The working directory is the empty path.
pub fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// What `path` is called after a rename of `from` to `to`. `None` if the rename does not move it.
pub fn renamed(path: &str, from: &str, to: &str) -> Option<String> {
    is_within(path, from).then(|| format!("{to}{}", &path[from.len()..]))
}

impl Operation {
    /// The path that it is about. For a rename or a link, this is the new name.
    pub fn path(&self) -> &str {
        match self {
            Self::Write { path, .. }
            | Self::SetLength { path, .. }
            | Self::FlushRange { path, .. }
            | Self::FalseFlush { path, .. }
            | Self::Rename { to: path, .. }
            | Self::Link { to: path, .. }
            | Self::Create(path)
            | Self::Flush(path)
            | Self::FlushData(path)
            | Self::FailedFlush(path)
            | Self::Remove(path)
            | Self::CreateDirectory(path)
            | Self::FlushDirectory(path)
            | Self::RemoveDirectory(path) => path,
        }
    }

    /// Whether it makes a file's content durable.
    pub const fn is_durable(&self) -> bool {
        matches!(
            self,
            Self::Flush(_)
                | Self::FlushData(_)
                | Self::FlushRange { .. }
                | Self::Write { is_synchronous: true, .. }
        )
    }

    /// The paths whose content or existence it changes.
    pub fn changed_paths(&self) -> Vec<&str> {
        match self {
            Self::Rename { from, to } => vec![from, to],
            Self::Flush(_)
            | Self::FlushData(_)
            | Self::FailedFlush(_)
            | Self::FlushRange { .. }
            | Self::FalseFlush { .. }
            | Self::FlushDirectory(_) => Vec::new(),
            _ => vec![self.path()],
        }
    }

    /// Whether it changes or moves the file at `subject`, or changes an entry of the directory at `subject`.
    pub fn changes(&self, subject: &str) -> bool {
        if matches!(self, Self::Rename { from, .. } if is_within(subject, from)) {
            return true;
        }
        let changes_names = !matches!(self, Self::Write { .. } | Self::SetLength { .. });
        self.changed_paths().iter().any(|path| *path == subject || (changes_names && parent(path) == subject))
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A program may name a file after a secret, as a cache for each key does.
        f.write_str(&masked_text(&fmt::from_fn(|f| self.describe(f)).to_string()))
    }
}

impl Operation {
    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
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
            Self::FailedFlush(path) => write!(f, "failed fsync ./{path}"),
            Self::FlushRange { path, range } => {
                write!(f, "msync {path} ({} B at {})", range.end - range.start, range.start)
            }
            Self::FalseFlush { path, call } => write!(f, "{call}: ./{path} is not flushed"),
            Self::Rename { from, to } => write!(f, "rename {from} to {to}"),
            Self::Link { from, to } => write!(f, "link {from} to {to}"),
            Self::Remove(path) => write!(f, "unlink {path}"),
            Self::CreateDirectory(path) => write!(f, "mkdir {path}"),
            Self::FlushDirectory(path) => write!(f, "fsync ./{path}"),
            Self::RemoveDirectory(path) => write!(f, "rmdir {path}"),
        }
    }
}

/// Whether `path` is `ancestor` or is inside it.
pub fn is_within(path: &str, ancestor: &str) -> bool {
    path.strip_prefix(ancestor).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
