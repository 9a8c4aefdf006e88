//! Paths, handles and errors for the disk operations of [`Host`](super::Host).

pub use super::file::OpenOptions;

use bytes::Bytes;
use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

/// A path on a node's disk: `/`-separated names, without a leading or trailing slash. The empty path is the
/// root.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DiskPath(Arc<str>);

impl DiskPath {
    /// The root of the node's disk.
    pub fn root() -> Self {
        Self(Arc::from(""))
    }

    /// Parses a trusted path.
    ///
    /// # Panics
    /// If a component is empty, `.` or `..`.
    pub fn new(text: &str) -> Self {
        assert!(
            text.is_empty() || text.split('/').all(|name| !matches!(name, "" | "." | "..")),
            "not a disk path: {text:?}"
        );
        Self(Arc::from(text))
    }

    /// Appends one component.
    ///
    /// # Panics
    /// If `name` is empty, `.` or `..`, or contains a slash.
    pub fn join(&self, name: &str) -> Self {
        assert!(
            !name.is_empty() && !name.as_bytes().contains(&b'/') && !matches!(name, "." | ".."),
            "not a name: {name:?}"
        );
        Self(Arc::from(self.joined_text(name)))
    }

    /// Returns the text of this path joined with `name`. It avoids `format!` because it runs for every record
    /// of every batch.
    pub(crate) fn joined_text(&self, name: &str) -> String {
        let mut text = String::with_capacity(self.0.len() + 1 + name.len());
        if !self.0.is_empty() {
            text.push_str(&self.0);
            text.push('/');
        }
        text.push_str(name);
        text
    }

    /// The parent directory, or `None` for the root.
    pub fn parent(&self) -> Option<Self> {
        if self.0.is_empty() {
            return None;
        }
        Some(self.0.rfind('/').map_or_else(Self::root, |slash| Self(Arc::from(&self.0[..slash]))))
    }

    /// The last component. Empty for the root.
    pub fn name(&self) -> &str {
        self.0.rfind('/').map_or(&*self.0, |slash| &self.0[slash + 1..])
    }

    /// The whole path as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for DiskPath {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for DiskPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", &*self.0)
    }
}

impl fmt::Display for DiskPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_empty() { "." } else { &self.0 })
    }
}

/// An open file. It is valid until it is closed or the node restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileHandle(pub u64);

/// The type of a directory entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// Anything else: a link, a device, a socket.
    Other,
}

/// One name in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryEntry {
    /// The name, without its directory.
    pub name: String,
    /// Its type.
    pub kind: EntryKind,
    /// The length in bytes, if it is a regular file with readable metadata.
    pub length: Option<u64>,
}

crate::named! {
    /// A disk operation. The string after each variant is its `id()`, which names it in error messages.
    #[expect(missing_docs, reason = "each is documented at the method of `Host` that issues it")]
    #[derive(Clone, Debug)]
    pub enum DiskRequest {
        Create { path: DiskPath } = "create",
        Open { path: DiskPath } = "open",
        Write { file: FileHandle, offset: u64, bytes: Bytes } = "write",
        Flush { file: FileHandle } = "flush",
        Read { file: FileHandle } = "read",
        Length { file: FileHandle } = "length",
        Rename { from: DiskPath, to: DiskPath } = "rename",
        Remove { path: DiskPath } = "remove",
        CreateDirectory { path: DiskPath } = "create directory",
        List { path: DiskPath } = "list",
        FlushDirectory { path: DiskPath } = "flush directory",
        LockDirectory { path: DiskPath } = "lock directory",
        RemoveDirectory { path: DiskPath } = "remove directory",
        OpenWith { path: DiskPath, options: OpenOptions } = "open",
        Append { file: FileHandle, bytes: Bytes } = "write",
        ReadAt { file: FileHandle, offset: u64, length: usize } = "read",
        SetLen { file: FileHandle, length: u64 } = "resize",
        FlushData { file: FileHandle } = "flush",
    }
}

impl DiskRequest {
    /// The path of the target. `path_of_handle` returns the path under which a handle was opened. If it
    /// does not know the handle, the result is the root.
    pub fn path(&self, path_of_handle: impl FnOnce(FileHandle) -> Option<DiskPath>) -> DiskPath {
        match self {
            Self::Write { file, .. }
            | Self::Flush { file }
            | Self::Read { file }
            | Self::Length { file }
            | Self::Append { file, .. }
            | Self::ReadAt { file, .. }
            | Self::SetLen { file, .. }
            | Self::FlushData { file } => path_of_handle(*file).unwrap_or_else(DiskPath::root),
            Self::Create { path }
            | Self::Open { path }
            | Self::OpenWith { path, .. }
            | Self::Rename { from: path, .. }
            | Self::Remove { path }
            | Self::CreateDirectory { path }
            | Self::List { path }
            | Self::FlushDirectory { path }
            | Self::LockDirectory { path }
            | Self::RemoveDirectory { path } => path.clone(),
        }
    }
}

/// The result of a successful disk operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskAnswer {
    /// Success, with no value.
    Done,
    /// An open file, or the lock of a directory.
    File(FileHandle),
    /// The whole content of a file.
    Bytes(Bytes),
    /// A length in bytes.
    Length(u64),
    /// The entries of a directory, sorted by name.
    Entries(Vec<DirectoryEntry>),
}

/// Why an operation failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum DiskErrorKind {
    /// No such name.
    #[error("no such file or directory")]
    NotFound,
    /// The name is taken.
    #[error("the file already exists")]
    AlreadyExists,
    /// No space left.
    #[error("no space is left")]
    NoSpace,
    /// The device failed.
    #[error("the device failed")]
    Io,
    /// The file system is mounted read-only, or has made itself so after an error.
    #[error("the file system is read-only")]
    ReadOnly,
    /// Not allowed.
    #[error("permission denied")]
    PermissionDenied,
    /// A directory was found instead of a file or vice versa, or a directory is not empty.
    #[error("wrong file type, or the directory is not empty")]
    WrongKind,
    /// Another process holds the directory.
    #[error("the directory is locked by another process")]
    Locked,
    /// The handle is closed, or the system lacks the resources to open or use one. The file itself may be
    /// intact.
    #[error("no usable file handle (too many open files, out of memory, a lost mount, or a closed file)")]
    BadHandle,
}

impl DiskErrorKind {
    /// A short, stable name for logs.
    pub const fn id(self) -> &'static str {
        match self {
            Self::NotFound => "not-found",
            Self::AlreadyExists => "already-exists",
            Self::NoSpace => "no-space",
            Self::Io => "io",
            Self::ReadOnly => "read-only",
            Self::PermissionDenied => "permission-denied",
            Self::WrongKind => "wrong-kind",
            Self::Locked => "locked",
            Self::BadHandle => "bad-handle",
        }
    }
}

/// A failed disk operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot {operation} {path}: {kind}")]
pub struct DiskError {
    /// Why it failed.
    pub kind: DiskErrorKind,
    /// The operation as a verb: `create`, `write`, `flush`, ...
    pub operation: &'static str,
    /// The path operated on. For a handle, this is the path with which it was opened.
    pub path: DiskPath,
}

/// Turns an error of an expected kind into `None`.
pub(crate) fn ignore_kind<T>(
    expected: &[DiskErrorKind],
    result: Result<T, DiskError>,
) -> Result<Option<T>, DiskError> {
    match result {
        Err(error) if expected.contains(&error.kind) => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_join_and_split() {
        let store = DiskPath::root().join("data").join("transaction-replay");
        assert_eq!(store.as_str(), "data/transaction-replay");
        assert_eq!(store.name(), "transaction-replay");
        assert_eq!(store.parent(), Some(DiskPath::new("data")));
        assert_eq!(DiskPath::new("data").parent(), Some(DiskPath::root()));
        assert_eq!(DiskPath::root().parent(), None);
    }
}
