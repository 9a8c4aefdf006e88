//! Reads this node's lease again, if `Guard::open` could not read it.
//!
//! The lease is the record of the last sequence that this node may have issued. Without it the node cannot
//! send, so `Guard::issue` retries the read until it succeeds.

use super::record::{OWN_KEY, decode_own};
use crate::host::Host;
use crate::host::disk::DiskPath;
use crate::store::name::{record_name, record_path};
use crate::store::{BadReason, Scan, frame};

/// The path of the lease, if the store's initial `scan` of its files could not read it. A lease that was read
/// and found damaged is not retried.
pub(super) fn unread_path(root: &DiskPath, scan: &Scan) -> Option<DiskPath> {
    let name = record_name(OWN_KEY);
    let bad = scan.bad.iter().find(|bad| bad.name == name)?;
    matches!(bad.reason, BadReason::Unreadable(_)).then(|| record_path(root, name))
}

/// Returns the last sequence of the lease, or `None` if its record is still unusable. `semantics` is the
/// record version that this release writes.
pub(super) async fn read(host: &Host, path: &DiskPath, semantics: u32) -> Option<u64> {
    let bytes = host.read_file(path).await.ok()?;
    // The file wraps the key and the value in the store's frame. A valid file may still hold another record.
    let record = frame::decode(&bytes).ok()?.record;
    if &*record.storage_key != OWN_KEY {
        return None;
    }
    decode_own(&record.value, semantics)
}
