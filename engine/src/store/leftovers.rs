//! Bounds the *leftovers*: the files of new records whose batch has failed.
//!
//! An open cannot tell them from acknowledged records, so it restores them, and they take places in the owner's
//! tables. A durable batch removes them, but that is not enough if batches or removals keep failing.

use super::bounded::try_run_all;
use super::name::record_path;
use super::write::remove_entry;
use super::{FileStore, Put};
use crate::host::disk::DiskError;
use crate::host::observe::RecordName;
use std::collections::BTreeSet;

/// The most leftovers beside which a batch adds records. A few are tolerated, so that one file that cannot be
/// removed does not refuse every new record.
const MAX_LEFTOVERS: usize = 64;

impl FileStore {
    /// Durably removes the leftovers if `puts` adds a record, and they are too many or exceed the owner's `room`.
    pub(super) async fn limit_leftovers(&mut self, puts: &[Put], room: usize) -> Result<(), DiskError> {
        if self.leftovers.is_empty() {
            return Ok(());
        }
        let added: BTreeSet<RecordName> =
            puts.iter().map(|put| put.name).filter(|name| !self.index.contains_key(name)).collect();
        let others = &self.leftovers - &added;
        if added.is_empty() || others.len() <= room.min(MAX_LEFTOVERS) {
            return Ok(());
        }
        let paths: Vec<_> =
            others.intersection(&self.pending_unlinks).map(|name| record_path(&self.root, *name)).collect();
        try_run_all(&self.host, paths.iter().map(|path| remove_entry(&self.host, path))).await?;
        for name in &others {
            self.pending_unlinks.remove(name);
            self.uncertain_records.remove(name);
        }
        self.flush_root().await
    }
}
