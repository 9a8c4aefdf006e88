//! A durable boot counter, from which a namespace can derive its epoch.

use crate::bugs::{Bug, Bugs};
use crate::host::Host;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use bytes::Bytes;

/// Increments the counter in `directory` and returns its new value once that is durable. The first value is 1.
///
/// The parent of `directory` must exist. No crash or power failure makes a value repeat. The file has no checksum,
/// so a value can repeat if the file is corrupted, deleted or restored from a backup.
///
/// # Errors
/// The [`DiskError`] of the first operation that fails.
pub async fn next_incarnation(host: &Host, directory: &DiskPath, bugs: Bugs) -> Result<u64, DiskError> {
    if bugs.has(Bug::NamespaceForgetsAtRestart) {
        return Ok(1);
    }
    tolerate(DiskErrorKind::AlreadyExists, host.create_directory(directory).await)?;
    if let Some(parent) = directory.parent() {
        host.flush_directory(&parent).await?;
    }
    let path = directory.join("epoch");
    let incarnation = read_counter(host, &path).await?.wrapping_add(1);
    let temporary = directory.join("epoch.new");
    write_counter(host, &temporary, incarnation).await?;
    host.rename(&temporary, &path).await?;
    host.flush_directory(directory).await?;
    Ok(incarnation)
}

async fn read_counter(host: &Host, path: &DiskPath) -> Result<u64, DiskError> {
    let Some(file) = tolerate(DiskErrorKind::NotFound, host.open(path).await)? else { return Ok(0) };
    let content = host.read(file).await;
    host.close(file);
    Ok(content?.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes)))
}

async fn write_counter(host: &Host, path: &DiskPath, value: u64) -> Result<(), DiskError> {
    tolerate(DiskErrorKind::NotFound, host.remove(path).await)?;
    let file = host.create(path).await?;
    let mut result = host.write(file, 0, Bytes::copy_from_slice(&value.to_be_bytes())).await;
    if result.is_ok() {
        result = host.flush(file).await;
    }
    host.close(file);
    result
}

/// Turns an error of the expected kind into `None`.
fn tolerate<T>(expected: DiskErrorKind, result: Result<T, DiskError>) -> Result<Option<T>, DiskError> {
    match result {
        Err(error) if error.kind == expected => Ok(None),
        result => result.map(Some),
    }
}
