//! Reads and changes a store's directory on the real disk for `groundhog store`, and turns errors into
//! advice.

use crate::error::Result;
use crate::process::print::text;
use groundhog_engine::guard::record::journal_schema;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskErrorKind, DiskPath};
use groundhog_engine::host::native::{NativeError, NativeMachine};
use groundhog_engine::store::inspect;
use groundhog_engine::store::inspect::{Cleared, StoreContents, clear, read_contents};
use groundhog_engine::store::journal;
use groundhog_engine::store::journal::JournalContents;
use groundhog_engine::store::name::{
    EXCESS_NOTE, EXCESS_NOTE_TEMPORARY, FileName, JOURNAL, JOURNAL_FENCE, JOURNAL_MARKER, JOURNAL_TEMPORARY,
};
use groundhog_engine::store::watermark::WATERMARK_PREFIX;
use groundhog_engine::streams::inspect::{Inspection, inspect};
use groundhog_engine::{RecordName, StoreOpenError};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The name of the streams store inside a node's data directory.
const STREAMS_DIRECTORY: &str = "transaction-replay";

/// The lock file that opening a store creates.
const LOCK_FILE: &str = ".lock";

/// The sorted file names. Listing errors are reported by the inspection that follows.
fn file_names(path: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let mut names: Vec<_> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort_unstable();
    names
}

fn is_foreign(name: &str) -> bool {
    ![LOCK_FILE, EXCESS_NOTE, EXCESS_NOTE_TEMPORARY].contains(&name)
        && ![JOURNAL, JOURNAL_FENCE, JOURNAL_MARKER, JOURNAL_TEMPORARY].contains(&name)
        && !name.starts_with(WATERMARK_PREFIX)
        && FileName::parse(name) == FileName::Foreign
}

/// The sorted names of the files that do not belong to the store.
pub fn foreign_files(path: &Path) -> Vec<String> {
    file_names(path).into_iter().filter(|name| is_foreign(name)).collect()
}

/// Warns of each directory that has the name of a marker.
pub fn warn_of_directories(path: &Path) {
    for name in file_names(path) {
        if matches!(FileName::parse(&name), FileName::Marker(_)) && path.join(&name).is_dir() {
            text::err(format!("warning: the marker {name} is a directory; replace it with an empty file\n"));
        }
    }
}

/// The records of a store of streams.
pub fn inspect_streams(path: &Path) -> Result<Inspection> {
    with_host(path, NativeMachine::read_only, async |host| inspect(&host, &DiskPath::root()).await)
}

/// What a store's directory holds.
pub enum Store {
    /// One file per record, of streams or of a guard.
    Files(StoreContents),
    Journal(JournalContents),
}

impl Store {
    pub const fn contents(&self) -> &StoreContents {
        match self {
            Self::Files(contents) | Self::Journal(JournalContents { contents, .. }) => contents,
        }
    }

    pub const fn journal(&self) -> Option<&JournalContents> {
        match self {
            Self::Files(_) => None,
            Self::Journal(journal) => Some(journal),
        }
    }

    /// Removes one record from the store in `path`.
    pub fn clear_record(&self, path: &Path, name: RecordName) -> Result<()> {
        match self {
            Self::Files(_) => clear_record(path, name).map(drop),
            Self::Journal(_) => with_host(path, NativeMachine::new, async |host| {
                journal::clear(&host, &DiskPath::root(), journal_schema(), name).await
            }),
        }
    }
}

/// Reads a store. Fails if `path` is not one.
pub fn read(path: &Path) -> Result<Store> {
    let path_error = |problem: String| Err(format!("{} {problem}", path.display()).into());
    let expected =
        format!("the `{STREAMS_DIRECTORY}` directory in a node's data directory, or a guard's store");
    if !path.is_dir() {
        return path_error(format!("is not a directory; pass {expected}"));
    }
    if let Err(error) = std::fs::read_dir(path) {
        return path_error(format!("cannot be read: {error}; run this command as a user with read access"));
    }
    // A store has at least a lock file or a record. An empty directory also takes this branch.
    if file_names(path).iter().all(|name| is_foreign(name)) {
        // The user may have passed the node's data directory, so suggest a store inside it.
        let is_store = |child: &PathBuf| {
            (child.ends_with(STREAMS_DIRECTORY) && child.is_dir()) || child.join(LOCK_FILE).is_file()
        };
        let nested_store = file_names(path).into_iter().map(|name| path.join(name)).find(is_store);
        let suggestion = nested_store.map_or(expected, |store| store.display().to_string());
        return path_error(format!("is not a store; pass {suggestion}"));
    }
    with_host(path, NativeMachine::read_only, async |host| {
        let root = DiskPath::root();
        match journal::read_contents(&host, &root, journal_schema()).await? {
            Some(journal) => Ok(Store::Journal(journal)),
            None => read_contents(&host, &root).await.map(Store::Files),
        }
    })
}

/// Removes one record and its marker.
pub fn clear_record(path: &Path, name: RecordName) -> Result<Cleared> {
    with_host(path, NativeMachine::new, async |host| clear(&host, &DiskPath::root(), name).await)
}

pub fn clear_watermark(path: &Path) -> Result<()> {
    with_host(path, NativeMachine::new, async |host| inspect::clear_watermark(&host, &DiskPath::root()).await)
}

/// Runs `work` on an engine host whose disk is the directory `path`. `open_machine` decides whether it may
/// write.
fn with_host<T>(
    path: &Path,
    open_machine: fn(&Path) -> Result<Arc<NativeMachine>, NativeError>,
    work: impl AsyncFnOnce(Host) -> Result<T, StoreOpenError>,
) -> Result<T> {
    // Tokio's I/O driver is not needed, and panics if it runs out of file descriptors.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    // The machine must be opened inside the runtime. Only the errors of `work` are turned into advice.
    let result = runtime.block_on(async { Ok::<_, NativeError>(work(open_machine(path)?.host()).await) })?;
    result.map_err(|error| {
        let problem = match error {
            StoreOpenError::Locked { .. } => " is locked by a running node; stop it first".to_owned(),
            StoreOpenError::Disk(DiskError {
                kind: kind @ (DiskErrorKind::PermissionDenied | DiskErrorKind::ReadOnly),
                operation: "lock directory" | "remove" | "create",
                ..
            }) => format!(" cannot be modified: {kind}; run this command as a user with write access"),
            error => format!(": {error}"),
        };
        format!("{}{problem}", path.display()).into()
    })
}
