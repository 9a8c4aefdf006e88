//! The limit on the total length of a store's record files.
//!
//! A batch must leave the store within its budget, but a crash can keep the changes that take space and lose
//! those that free it. Such a store opens, and cannot grow until removals have brought it within its budget. To tell
//! that from a lowered budget, each open records its budget in the name of the note.

use super::claim::Listing;
use super::{FileStore, OpenError, Put, StoreError, frame};
use crate::bugs::Bug;
use crate::host::observe::RecordName;

impl FileStore {
    /// Rejects a batch that would exceed the budget or overwrite a bad record, before any disk operation.
    /// A bad record is one that the open could not restore, and the store leaves its file as it is.
    pub(super) fn check_budget(&self, puts: &[Put], removed: &[RecordName]) -> Result<(), StoreError> {
        let (used, capacity) = (self.used_bytes, self.capacity_bytes);
        let mut required = used - removed.iter().map(|name| self.index[name]).sum::<u64>();
        for put in puts {
            if self.bad_records.contains(&put.name) {
                return Err(StoreError::RecordUnavailable { record: put.name });
            }
            let length = frame::length(&put.record);
            if length > capacity {
                return Err(StoreError::StorageValueExceedsCapacity { record: put.name, length, capacity });
            }
            required = required + length - self.index.get(&put.name).unwrap_or(&0);
        }
        if required > capacity.max(used) {
            return Err(StoreError::StorageBudgetExhausted { used, required, capacity });
        }
        Ok(())
    }

    /// Fails an open whose budget was lowered below the size of the store. Files without a marker do not count,
    /// because a crash has left them.
    pub(super) fn check_budget_at_open(&self, listing: &Listing) -> Result<(), OpenError> {
        let (used, capacity) = (listing.record_bytes(), self.capacity_bytes);
        let unmarked_bytes: u64 = listing.unmarked().map(|name| listing.records[&name].length).sum();
        // Without a note, nothing shows that the budget was ever higher. Even a failed start of an earlier release
        // removes the note.
        let is_lowered = listing.note_budgets.iter().min().is_some_and(|earlier| *earlier > capacity);
        let is_explained = !is_lowered || listing.has_excess_note || used - unmarked_bytes <= capacity;
        if used > capacity && (!is_explained || self.bugs.has(Bug::LeftoversBlockTheOpen)) {
            return Err(OpenError::BudgetLowered { root: self.root.clone(), used, capacity });
        }
        if used > capacity {
            let root = &self.root;
            tracing::warn!(topic = "over-budget", %root, used, capacity, "the store is above its budget and cannot grow");
        }
        Ok(())
    }
}
