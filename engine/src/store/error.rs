//! Errors from opening a store and from writing a batch.

use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use crate::host::observe::{BatchNumber, RecordName};

/// Why a batch could not be written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum StoreError {
    /// The batch would exceed the store's budget. The record files take `used` bytes now and the batch
    /// needs `required` in all. Nothing was changed.
    #[error("the store holds {used} bytes, the batch needs {required}, the budget is {capacity}")]
    StorageBudgetExhausted { used: u64, required: u64, capacity: u64 },
    /// One record alone is larger than the store's budget. Nothing was changed.
    #[error("record {record} is {length} bytes long, the whole budget is {capacity}")]
    StorageValueExceedsCapacity { record: RecordName, length: u64, capacity: u64 },
    /// The directory no longer exists. It is never recreated, because an empty store would forget every
    /// record.
    #[error("the store's directory {root} no longer exists")]
    StorageRootMissing { root: DiskPath },
    /// The record is damaged or missing: it is kept as it is until an operator clears it. Nothing was
    /// changed.
    #[error("record {record} is damaged and will not be overwritten")]
    RecordUnavailable { record: RecordName },
    /// A disk operation failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

impl StoreError {
    pub(super) fn is_disk_full(&self) -> bool {
        matches!(self, Self::Disk(error) if error.kind == DiskErrorKind::NoSpace)
    }
}

/// A failed batch.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("batch {} failed: {source}", batch.0)]
pub struct BatchError {
    /// The batch.
    pub batch: BatchNumber,
    /// Whether some records of the batch may already have been renamed into place. If so, a power failure can
    /// leave either the old or the new value of each, until it is written again.
    pub landed: bool,
    /// What went wrong.
    pub source: StoreError,
}

crate::named! {
    /// Why a store does not open.
    #[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum OpenError {
        /// Another process owns the directory.
        #[error("the store's directory {root} is owned by another process")]
        Locked { root: DiskPath } = "locked",
        /// The store exceeds the budget that it was opened with, which is lower than that of its previous open.
        #[error("the store in {root} holds {used} bytes, its budget was lowered to {capacity}")]
        BudgetLowered { root: DiskPath, used: u64, capacity: u64 } = "budget-lowered",
        /// A record has the maximum batch number, so no later batch can be numbered.
        #[error("record {record} has the maximum batch number")]
        BatchesExhausted { record: RecordName } = "batches-exhausted",
        /// The directory disappeared during the open.
        #[error("the store's directory {root} no longer exists")]
        RootMissing { root: DiskPath } = "root-missing",
        /// A disk operation failed. A partly read directory is never used.
        #[error(transparent)]
        Disk(#[from] DiskError) = "disk",
    }
}
