//! The limit on the total length of a store's record files.
//!
//! Batches keep the records that have a marker within the budget, whichever of their changes survive a crash.
//! The exception is a record that the open could not read, because its durable length is then unknown.
//!
//! A crash can also leave *leftovers*: the files of removed records and of unfinished batches. A writer cannot
//! account for them, because a file whose removal met a failed flush in an earlier boot is invisible until a
//! power failure restores it.
//!
//! A leftover has no marker, so an open does not count unmarked files when it decides whether the budget was
//! lowered. It then marks them like any other record, so it first leaves the *excess note* for later opens. The
//! store cannot grow until removals have brought it within its budget. An open then removes the note.

use super::claim::Listing;
use super::name::{EXCESS_NOTE, EXCESS_NOTE_TEMPORARY};
use super::{FileStore, OpenError, Put, StoreError, frame};
use crate::bugs::Bug;
use crate::host::disk::DiskError;
use crate::host::observe::RecordName;

impl FileStore {
    /// Rejects a batch that would exceed the budget or overwrite a bad record, before any disk operation.
    /// A bad record is one that the open could not restore, and the store leaves its file as it is.
    ///
    /// The bytes that a batch frees make room for its new records, so that a full store can replace retired
    /// streams. They make no room for a marked record to grow, because a crash may keep only that change.
    pub(super) fn check_budget(&self, puts: &[Put], removed: &[RecordName]) -> Result<(), StoreError> {
        let (used, capacity) = (self.used_bytes, self.capacity_bytes);
        let mut freed: u64 = removed.iter().map(|name| self.index[name]).sum();
        let mut grown = 0;
        let mut added: u64 = 0;
        for put in puts {
            if self.bad_records.contains(&put.name) {
                return Err(StoreError::RecordUnavailable { record: put.name });
            }
            let length = frame::length(&put.record);
            if length > capacity {
                return Err(StoreError::StorageValueExceedsCapacity { record: put.name, length, capacity });
            }
            if let Some(old_length) = self.index.get(&put.name) {
                grown += length.saturating_sub(*old_length);
                freed += old_length.saturating_sub(length);
            } else {
                added += length;
            }
        }
        let required = used + grown + added.saturating_sub(freed);
        if required > capacity.max(used) {
            return Err(StoreError::StorageBudgetExhausted { used, required, capacity });
        }
        Ok(())
    }

    /// Counts each record that a failed batch may have overwritten with the longer of its two values, until it
    /// is written again.
    pub(super) fn count_uncertain_growth(&mut self, puts: &[Put]) {
        for put in puts {
            if let Some(length) = self.index.get_mut(&put.name) {
                let growth = frame::length(&put.record).saturating_sub(*length);
                *length += growth;
                self.used_bytes += growth;
            }
        }
    }

    /// Fails an open whose budget was lowered, and notes any other excess. The directory must be flushed before
    /// a record is marked.
    pub(super) async fn check_budget_at_open(&self, listing: &Listing) -> Result<(), OpenError> {
        let (used, capacity) = (listing.record_bytes(), self.capacity_bytes);
        if used <= capacity {
            return Ok(());
        }
        let unmarked_bytes: u64 = listing.unmarked().map(|name| listing.records[&name].length).sum();
        let may_be_leftovers = listing.has_excess_note || used - unmarked_bytes <= capacity;
        if !may_be_leftovers || self.bugs.has(Bug::LeftoversBlockTheOpen) {
            return Err(OpenError::BudgetLowered { root: self.root.clone(), used, capacity });
        }
        // An existing note may not be durable.
        Ok(self.renew_file(&self.root.join(EXCESS_NOTE_TEMPORARY), &self.root.join(EXCESS_NOTE)).await?)
    }

    /// Removes the excess note if the store is within its budget. The records must be durable.
    pub(super) async fn remove_outdated_excess_note(&self, listing: &Listing) -> Result<(), DiskError> {
        if listing.has_excess_note && self.used_bytes <= self.capacity_bytes {
            self.host.remove(&self.root.join(EXCESS_NOTE)).await?;
        }
        Ok(())
    }
}
