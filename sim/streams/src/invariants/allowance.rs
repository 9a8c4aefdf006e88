//! The part of `commit/cost` that limits the disk operations of each batch, including those that repair the
//! effects of disk errors.

use groundhog_core::plan::DiskOperation;
use groundhog_engine::host::disk::DiskErrorKind;

/// The number of spent records that share a flush when a store frees space.
const DELETED_AT_ONCE: u64 = 64;

/// A spent record without a marker is deleted alone, with this many flushes.
const FLUSHES_OF_UNMARKED: u64 = 4;

/// A second attempt may flush the removal of leftovers, and its own changes.
const FLUSHES_OF_RETRY: u64 = 2;

/// How far the store is in repairing the effects of disk errors.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Repair {
    #[default]
    NotNeeded,
    Due,
    /// A batch has closed since the latest error.
    Begun,
    /// That batch is durable. It has repaired everything once it has finished without an error.
    Finishing,
}

/// The number of records in a batch.
#[derive(Clone, Copy, Default)]
pub(super) struct BatchSize {
    pub written: u64,
    /// Those of the written records that may need a marker.
    pub new: u64,
    pub removed: u64,
}

/// The disk operations that the latest batch may still use.
#[derive(Default)]
struct Remaining {
    creates: u64,
    writes: u64,
    flushes: u64,
    /// Each temporary file is renamed, or else removed after an error.
    temporaries: u64,
    removes: u64,
    directory_flushes: u64,
    /// A batch that has met an error may flush the directory once more when it cleans up.
    cleanup_flushes: u64,
    /// The flush that makes room for new records, before their files are created.
    has_early_flush: bool,
}

/// Limits the disk operations of one incarnation.
#[derive(Default)]
pub(super) struct Allowance {
    batch: BatchSize,
    remaining: Remaining,
    repair: Repair,
    /// Whether the latest batch closed while a repair was due. It may then rename and remove more files.
    is_repair_batch: bool,
    /// An upper bound on the markers that were created since the latest directory flush.
    unflushed_markers: u64,
    /// An upper bound on the markers whose creation, flush or removal has failed. Each is written again.
    uncertain_markers: u64,
    /// Whether a failed batch may have left a new record whose removal is not flushed yet.
    may_have_leftovers: bool,
    /// Whether the latest batch has found the disk full.
    pub lacks_space: bool,
}

impl Allowance {
    pub(crate) fn is_repairing(&self) -> bool {
        self.repair != Repair::NotNeeded
    }

    pub(crate) fn is_early_flush(&self, operation: DiskOperation) -> bool {
        operation == DiskOperation::FlushDirectory && self.remaining.has_early_flush
    }

    pub(crate) fn batch_closed(&mut self, batch: BatchSize) {
        self.is_repair_batch = matches!(self.repair, Repair::Due | Repair::Begun);
        if self.is_repair_batch {
            self.repair = Repair::Begun;
        } else {
            self.repair = Repair::NotNeeded;
            self.uncertain_markers = 0;
        }
        self.batch = batch;
        self.lacks_space = false;
        self.remaining = Remaining {
            creates: batch.written + batch.new + self.uncertain_markers,
            // The records and the note.
            writes: batch.written + 1,
            flushes: batch.written,
            temporaries: batch.written,
            // The record and its marker.
            removes: 2 * batch.removed,
            directory_flushes: 1,
            cleanup_flushes: 1,
            has_early_flush: self.may_have_leftovers && batch.new > 0,
        };
    }

    /// Allows the batch to delete the note and any of the store's `records`, and to try once more.
    pub(crate) fn disk_full(&mut self, records: u64) {
        if std::mem::replace(&mut self.lacks_space, true) {
            return;
        }
        self.is_repair_batch = true;
        let unmarked = records.min(self.uncertain_markers + self.batch.removed);
        // The note is created again like a marker.
        self.uncertain_markers += records + 1;
        let remaining = &mut self.remaining;
        // Records are replaced in groups, and a group that does not fit is written again in halves.
        let files = self.batch.written + 2 * self.batch.written.min(DELETED_AT_ONCE);
        remaining.creates += files + self.uncertain_markers;
        remaining.writes += files + 1;
        remaining.flushes += files;
        remaining.directory_flushes += self.batch.written + u64::from(DELETED_AT_ONCE.ilog2());
        // Each group takes two. Records without a marker are in two groups, and the first of those are smaller.
        let groups = 2 * records.div_ceil(DELETED_AT_ONCE) + u64::from(DELETED_AT_ONCE.ilog2());
        remaining.directory_flushes += 2 * groups + FLUSHES_OF_UNMARKED * unmarked + FLUSHES_OF_RETRY;
    }

    /// An open that frees space leaves a file that it cannot unlink to the first batch.
    pub(crate) const fn open_lacked_space(&mut self) {
        self.repair = Repair::Due;
    }

    pub(crate) fn batch_durable(&mut self) {
        self.remaining.cleanup_flushes = 0;
        self.unflushed_markers += self.batch.new;
        if self.repair == Repair::Begun {
            self.repair = Repair::Finishing;
        }
    }

    pub(crate) const fn batch_failed(&mut self) {
        self.uncertain_markers += self.batch.removed;
        // A record is new again if a full disk has made the store delete its expired version.
        self.may_have_leftovers |= self.batch.new > 0 || (self.lacks_space && self.batch.written > 0);
    }

    /// Deducts a completed operation. An error is the rest of a sentence that starts with the node's name.
    pub(crate) fn deduct(
        &mut self,
        operation: DiskOperation,
        error: Option<DiskErrorKind>,
    ) -> Result<(), String> {
        self.note_result(operation, error);
        let is_early_flush = self.is_early_flush(operation);
        self.remaining.has_early_flush &= operation == DiskOperation::Remove;
        if is_early_flush {
            return Ok(());
        }
        // A batch that exceeds the budget cleans up too. Its first error is that of a removal.
        let is_cleaning_up = self.repair == Repair::Due;
        let remaining = &mut self.remaining;
        let count = match operation {
            DiskOperation::Rename | DiskOperation::Remove if self.is_repair_batch => return Ok(()),
            DiskOperation::Rename if error.is_some() => return Ok(()),
            DiskOperation::Remove if is_cleaning_up && remaining.removes == 0 => &mut remaining.temporaries,
            DiskOperation::FlushDirectory if is_cleaning_up && remaining.directory_flushes == 0 => {
                &mut remaining.cleanup_flushes
            }
            DiskOperation::Create => &mut remaining.creates,
            DiskOperation::Write => &mut remaining.writes,
            DiskOperation::Flush => &mut remaining.flushes,
            DiskOperation::Rename => &mut remaining.temporaries,
            DiskOperation::Remove => &mut remaining.removes,
            DiskOperation::FlushDirectory => &mut remaining.directory_flushes,
            // A running node has no allowance for anything else, such as reads.
            _ => &mut 0,
        };
        let excess = || format!("did one more {} operation than its latest batch needs", operation.id());
        *count = count.checked_sub(1).ok_or_else(excess)?;
        Ok(())
    }

    pub(crate) fn note_result(&mut self, operation: DiskOperation, error: Option<DiskErrorKind>) {
        if error.is_some() {
            self.repair = Repair::Due;
        }
        match (operation, error) {
            (DiskOperation::FlushDirectory, None) => {
                self.unflushed_markers = 0;
                self.may_have_leftovers &= self.is_repairing();
            }
            (DiskOperation::FlushDirectory, Some(_)) => {
                self.uncertain_markers += std::mem::take(&mut self.unflushed_markers);
            }
            (DiskOperation::Create, Some(_)) => self.uncertain_markers += 1,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use DiskOperation::{Create, FlushDirectory, Remove, Rename};

    const FAILED: Option<DiskErrorKind> = Some(DiskErrorKind::Io);

    fn close_with_new_records(allowance: &mut Allowance, count: u64) {
        allowance.batch_closed(BatchSize { written: count, new: count, removed: 0 });
    }

    fn allowed(allowance: &mut Allowance, operation: DiskOperation) -> usize {
        (0..100).take_while(|_| allowance.deduct(operation, None).is_ok()).count()
    }

    #[test]
    fn a_failed_batch_removes_only_the_files_that_it_has_not_renamed() {
        let mut allowance = Allowance::default();
        close_with_new_records(&mut allowance, 3);
        allowance.deduct(Rename, None).unwrap();
        allowance.deduct(Rename, FAILED).unwrap();
        assert_eq!(allowed(&mut allowance, Remove), 2);
    }

    #[test]
    fn only_a_failed_batch_may_flush_the_directory_once_more() {
        for (result, further_flushes) in [(None, 0), (FAILED, 1)] {
            let mut allowance = Allowance::default();
            close_with_new_records(&mut allowance, 1);
            allowance.deduct(FlushDirectory, result).unwrap();
            assert_eq!(allowed(&mut allowance, FlushDirectory), further_flushes);
        }
    }

    #[test]
    fn a_repair_writes_only_the_markers_that_a_failed_flush_has_covered() {
        let mut allowance = Allowance::default();
        for records in [5, 2] {
            close_with_new_records(&mut allowance, records);
            allowance.deduct(FlushDirectory, None).unwrap();
            allowance.batch_durable();
        }
        close_with_new_records(&mut allowance, 0);
        allowance.deduct(FlushDirectory, FAILED).unwrap();
        allowance.batch_failed();
        close_with_new_records(&mut allowance, 0);
        assert_eq!(allowed(&mut allowance, Create), 2);
    }
}
