//! Settles the pending changes of one file, by a flush or a write-back.
//!
//! A failed flush marks the pending changes, and later flushes skip them, as Linux skips pages that it has
//! marked clean.

use super::{FileContent, LARGE_FILE_BYTES};
use crate::world::disk::change::{ContentChange, Part, Parts};
use crate::world::disk::choice::Choose;
use crate::world::disk::stored_file::StoredFile;
use bytes::Bytes;

/// The maximum number of unflushed writes to one file.
const PENDING_WRITES_MAX: usize = 1_024;

impl FileContent {
    /// Writes back the older half of the pending changes once there are too many, as the kernel would.
    pub fn limit_pending(&mut self) {
        if self.changes.len() >= PENDING_WRITES_MAX {
            let half = self.changes.len() / 2;
            // These are the oldest changes, so there are no earlier ones for them to supersede.
            write_all_parts(&self.changes[..half], &mut self.durable);
            self.changes.drain(..half);
            self.finish_settling();
        }
    }

    /// Makes everything written since the last flush durable.
    pub fn flush(&mut self) {
        if self.changes.iter().all(|change| change.flush_failed) {
            return;
        }
        let is_healthy = |change: &ContentChange| !change.flush_failed && change.damaged.is_none();
        if self.durable.bad_sectors.is_empty() && self.changes.iter().all(is_healthy) {
            self.copy_cache_to_medium();
            self.refresh_durable_record();
            self.changes = Vec::new();
            return;
        }
        self.settle(|_, change| !change.flush_failed);
        // A flush always makes the current size durable, even if the change that set it was skipped above.
        // Settling that size as a part of the newest change supersedes all pending sizes.
        let newest_change = self.changes.len() - 1;
        self.settle_parts(newest_change, &[Part::Size(self.visible.len())]);
        self.finish_settling();
    }

    /// The fast path of a flush, for a file without failed or damaged writes.
    ///
    /// The medium must become equal to the cache. Sharing the cache's buffer is free, but forces the next
    /// write to copy the whole file. A large file avoids that copy by applying its pending changes one by
    /// one, unless the medium has diverged, which those changes would not repair.
    fn copy_cache_to_medium(&mut self) {
        let size = self.visible.len();
        let has_diverged = std::mem::take(&mut self.may_diverge);
        // If the program writes the whole file at once, one more copy costs no more than that write did.
        let is_rewritten = self.changes.iter().any(|change| change.data.len() >= size);
        if size <= LARGE_FILE_BYTES || is_rewritten || has_diverged {
            self.durable = StoredFile { blocks: self.visible.clone(), size, bad_sectors: Vec::new() };
        } else {
            write_all_parts(&self.changes, &mut self.durable);
        }
    }

    /// Makes the latest write durable, together with the size that is needed to read it (`O_DSYNC`).
    pub fn flush_last_write(&mut self) {
        let last = self.changes.len() - 1;
        self.settle_truncations_before(last);
        let needs_new_size = self.changes[last].written.end > self.durable.size;
        if needs_new_size {
            // The new size must not precede the data of earlier writes.
            if self.orders_data() {
                self.settle(|_, change| !change.flush_failed);
            }
            self.settle_parts(last, &[Part::Size(self.visible.len())]);
        }
        self.settle(|index, _| index == last);
        self.finish_settling();
    }

    /// Drops the pages of failed flushes from the cache, so that reads return what the medium holds. The
    /// file keeps its length.
    pub fn evict_failed_pages(&mut self) {
        if !self.changes.iter().any(|change| change.flush_failed) {
            return;
        }
        for change in self.changes.iter_mut().filter(|change| change.flush_failed) {
            // Drop the sectors, and keep only the change of size.
            change.parts.retain(|part| part.size().is_some());
            change.data = Bytes::new();
        }
        let mut cache = self.durable.clone();
        write_all_parts(&self.changes, &mut cache);
        self.visible = cache.content();
        self.finish_settling();
    }

    /// Marks all pending changes so that later flushes skip them, as a failed flush does.
    pub fn fail_flush(&mut self) {
        self.changes.iter_mut().for_each(|change| change.flush_failed = true);
    }

    /// Settles the changes that disk operations numbered up to `operation` made, unless their flush failed.
    pub fn settle_up_to(&mut self, operation: u64) {
        let is_due = |change: &ContentChange| !change.flush_failed && change.operation <= operation;
        if self.changes.iter().any(is_due) {
            self.settle(|_, change| is_due(change));
            self.finish_settling();
        }
    }

    /// Settles all parts of each change that `select` accepts. `select` also receives the change's index.
    pub fn settle(&mut self, select: impl Fn(usize, &ContentChange) -> bool) {
        for index in 0..self.changes.len() {
            if select(index, &self.changes[index]) {
                let parts = self.changes[index].parts.clone();
                self.settle_parts(index, &parts);
            }
        }
    }

    /// Makes some parts of a change durable. The same parts of earlier changes are superseded: they stop
    /// being pending, so that old data cannot overwrite the new.
    fn settle_parts(&mut self, index: usize, parts: &[Part]) {
        if parts.is_empty() {
            return;
        }
        self.settle_truncations_before(index);
        parts.iter().for_each(|part| self.changes[index].write_part(*part, &mut self.durable));
        self.changes[..=index].iter_mut().for_each(|change| change.supersede(parts));
    }

    /// Settles the truncations that precede the change at `index`. If one stayed pending, it could later
    /// free data that was written after it.
    fn settle_truncations_before(&mut self, index: usize) {
        let Some(last) = self.changes[..index].iter().rposition(|change| change.truncation().is_some())
        else {
            return;
        };
        // If data is written before sizes, the writes that precede a truncation become durable with it.
        let includes_writes = self.orders_data();
        for earlier in 0..=last {
            let change = &self.changes[earlier];
            if change.truncation().is_some() || (includes_writes && !change.flush_failed) {
                let parts = change.parts.clone();
                self.settle_parts(earlier, &parts);
            }
        }
    }

    /// Removes the changes that have no pending parts left. Call this after settling.
    pub fn finish_settling(&mut self) {
        self.changes.retain(|change| !change.parts.is_empty());
        self.refresh_durable_record();
        if self.changes.is_empty() {
            // Free the list's memory.
            self.changes = Vec::new();
            if std::mem::take(&mut self.may_diverge) {
                self.visible = self.durable.content();
            }
            // The check reads the whole file, which is too slow for a large one.
            if self.visible.len() <= LARGE_FILE_BYTES {
                assert_eq!(
                    self.durable.content(),
                    self.visible,
                    "the cache equals the medium if nothing is pending"
                );
            }
        }
    }

    /// Makes the pending sizes and sectors that `choose` selects durable, except those whose flush failed.
    pub fn write_back(&mut self, choose: Choose<'_>) {
        for index in 0..self.changes.len() {
            let change = &self.changes[index];
            if change.flush_failed {
                continue;
            }
            let is_chosen = |part: &Part| choose(part.choice(self.inode_number, change.operation));
            let mut chosen = change.parts.iter().copied().filter(is_chosen).peekable();
            // If the size is chosen, it is the first part.
            if self.orders_data() && chosen.peek().is_some_and(|part| part.size().is_some()) {
                // A size becomes durable only together with all data written so far.
                self.settle(|earlier, change| earlier <= index && !change.flush_failed);
            } else {
                let chosen: Parts = chosen.collect();
                self.settle_parts(index, &chosen);
            }
        }
        self.finish_settling();
    }
}

/// Writes every pending part of `changes` to the medium, in order.
fn write_all_parts(changes: &[ContentChange], stored: &mut StoredFile) {
    for change in changes {
        change.parts.iter().for_each(|part| change.write_part(*part, stored));
    }
}
