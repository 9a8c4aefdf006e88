//! Accesses a store's directory and explains errors.

use crate::support::Result;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskErrorKind, DiskPath};
use groundhog_engine::host::native::{NativeError, NativeMachine};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::OpenError;
use groundhog_engine::store::inspect::{Cleared, StoreContents, clear, read_contents};
use groundhog_engine::store::name::FileName;
use groundhog_engine::streams::inspect::{Inspection, inspect};
use std::path::Path;
use std::sync::Arc;

/// A node's store of streams, in the directory of its data.
const STORE: &str = "transaction-replay";

/// The lock file that opening a store creates.
const LOCK: &str = ".lock";

/// The sorted file names. Listing errors are reported by the inspection that follows.
fn names(path: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let mut names: Vec<_> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort_unstable();
    names
}

fn is_foreign(name: &String) -> bool {
    name != LOCK && FileName::parse(name) == FileName::Foreign
}

/// The sorted names of the files that do not belong to the store.
pub fn foreign(path: &Path) -> Vec<String> {
    names(path).into_iter().filter(is_foreign).collect()
}

/// The records of a store of streams.
pub fn inspect_streams(path: &Path) -> Result<Inspection> {
    with_host(path, NativeMachine::read_only, async |host| inspect(&host, &DiskPath::root()).await)
}

/// The files of a store of either kind. Fails if `path` is not a store.
pub fn contents(path: &Path) -> Result<StoreContents> {
    let refused = |what: String| Err(format!("{} {what}", path.display()).into());
    let store = format!("the `{STORE}` directory in a node's data directory, or a guard's store");
    if !path.is_dir() {
        return refused(format!("is not a directory; pass {store}"));
    }
    if let Err(why) = std::fs::read_dir(path) {
        return refused(format!("cannot be read: {why}; run this command as a user with read access"));
    }
    if names(path).iter().all(is_foreign) {
        let mut children = names(path).into_iter().map(|name| path.join(name));
        let inside =
            children.find(|child| child.ends_with(STORE) && child.is_dir() || child.join(LOCK).is_file());
        let next = inside.map_or(store, |inside| inside.display().to_string());
        return refused(format!("is not a store; pass {next}"));
    }
    with_host(path, NativeMachine::read_only, async |host| read_contents(&host, &DiskPath::root()).await)
}

/// Removes one record and its marker.
pub fn clear_record(path: &Path, name: RecordName) -> Result<Cleared> {
    with_host(path, NativeMachine::new, async |host| clear(&host, &DiskPath::root(), name).await)
}

/// Runs `work` on a machine whose disk is the directory.
fn with_host<T>(
    path: &Path,
    machine: fn(&Path) -> Result<Arc<NativeMachine>, NativeError>,
    work: impl AsyncFnOnce(Host) -> Result<T, OpenError>,
) -> Result<T> {
    // Tokio's I/O driver is not needed, and panics if it runs out of file descriptors.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    let done = runtime.block_on(async { Ok::<_, NativeError>(work(machine(path)?.host()).await) })?;
    done.map_err(|why| {
        let what = match why {
            OpenError::Locked { .. } => " is locked by a running node; stop it first".to_owned(),
            OpenError::Disk(DiskError {
                kind: kind @ (DiskErrorKind::PermissionDenied | DiskErrorKind::ReadOnly),
                operation: "lock directory" | "remove",
                ..
            }) => format!(" cannot be modified: {kind}; run this command as a user with write access"),
            why => format!(": {why}"),
        };
        format!("{}{what}", path.display()).into()
    })
}
