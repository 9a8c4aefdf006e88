//! The content of one file: the page cache, the medium, and the pending changes between them.
//!
//! A write changes the cache at once and adds a pending change. To *settle* a change is to make it durable.
//! If nothing is pending, the cache equals the medium. A failed flush marks the pending changes, and later
//! flushes skip them, as Linux skips pages that it has marked clean.
//!
//! A change consists of [`Part`]s, which become durable independently: its sectors and any new size. A
//! [`Choice`] identifies the random decision about one part. Operations are identified by their number.
//!
//! The `ordered` disk profile writes a file's data before its size. A *misdirected* write does not reach its
//! own sector. With *garbage appends*, an append that a power failure interrupts can leave random bytes.
//!
//! Power failures and the enumeration of their possible results both use
//! [`FileContent::after_power_failure`], so they cannot disagree.

use super::change::{ContentChange, Damage, DamagedSector, Part, Parts};
use super::choice::{Choice, Choose, PowerLossReport, RecordContent};
use super::operations::OpFault;
use super::stored_file::{SECTOR_BYTES, StoredFile, pad, pad_and_edit, shorten};
use crate::plan::{DiskFault, DiskProfile};
use crate::random::RandomSource;
use bytes::Bytes;
use std::ops::Range;

/// Parses a file's content and returns its generation, or `None` if it is not a complete record. A record is
/// a file that is written as a whole, and its generation is its version number.
pub type Tag = fn(&[u8]) -> Option<u64>;

/// The value of `forced_up_to` if no rename forces any writes to survive. Operations are numbered from 1.
pub(super) const NO_FORCED_WRITES: u64 = 0;

/// The maximum number of unflushed writes to one file.
const PENDING_WRITES_MAX: usize = 1_024;

/// The maximum number of pending sizes and sectors that [`FileContent::for_each_crash_image`] combines
/// exhaustively.
const ENUMERATED_CHOICES_MAX: usize = 10;

/// Above this size, a small write or its flush must not copy or scan the whole file.
const LARGE_FILE_BYTES: usize = 256 << 10;

/// The bytes of one file.
#[derive(Clone, Debug)]
pub(super) struct FileContent {
    /// The inode number, which identifies the file in a [`Choice`].
    pub inode_number: u64,
    pub profile: DiskProfile,
    /// The source of garbage for torn appends, if that fault is enabled.
    pub garbage: Option<RandomSource>,
    tag: Tag,
    /// The page cache, which is what a reader sees.
    pub visible: Bytes,
    /// The content of the medium.
    pub durable: StoredFile,
    /// `durable` parsed as a record. Updated whenever the medium changes.
    pub durable_record: RecordContent,
    /// The pending changes, oldest first.
    pub changes: Vec<ContentChange>,
    /// The operations that renamed this file over another and are still pending, in order. On the `ordered`
    /// profile they write its data first.
    pub replacing_renames: Vec<u64>,
    /// A misdirected write may have made the medium differ from the cache.
    pub may_diverge: bool,
}

impl FileContent {
    /// An empty file.
    pub fn new(inode_number: u64, profile: DiskProfile, garbage: Option<RandomSource>, tag: Tag) -> Self {
        let durable = StoredFile::default();
        Self {
            inode_number,
            profile,
            garbage,
            tag,
            visible: Bytes::new(),
            durable_record: durable.parse_record(tag),
            durable,
            changes: Vec::new(),
            replacing_renames: Vec::new(),
            may_diverge: false,
        }
    }

    /// Bytes that the file takes on the medium, now or once all is written, whichever is more.
    pub fn allocated_bytes(&self) -> usize {
        self.visible.len().max(self.durable.size).next_multiple_of(SECTOR_BYTES)
    }

    /// Whether data reaches the medium before any later size does. Garbage appends need a size to survive
    /// without its data, so they disable this rule.
    fn orders_data(&self) -> bool {
        self.profile == DiskProfile::Ordered && self.garbage.is_none()
    }

    /// Truncates the file or extends it with zeros.
    pub fn set_len(&mut self, operation: u64, length: usize) {
        if length != self.visible.len() {
            self.changes.push(ContentChange::resize(operation, self.visible.len(), length));
            shorten(&mut self.visible, length);
            pad(&mut self.visible, length);
        }
    }

    /// Reads up to `length` bytes. Returns `None` if they include a bad sector.
    pub fn read(&self, offset: u64, length: usize) -> Option<Bytes> {
        let start = offset.min(self.visible.len() as u64) as usize;
        let range = start..start.saturating_add(length).min(self.visible.len());
        self.can_read(&range).then(|| self.copy_from_cache(range))
    }

    /// Copies a part of the cache. A slice would keep the whole buffer alive and force the next write to copy
    /// it.
    fn copy_from_cache(&self, range: Range<usize>) -> Bytes {
        if range.len() == self.visible.len() {
            self.visible.clone()
        } else {
            Bytes::copy_from_slice(&self.visible[range])
        }
    }

    /// Writes `bytes` at `offset`. If `fault` misdirects a sector, returns that sector's data.
    pub fn write(
        &mut self,
        operation: u64,
        offset: usize,
        bytes: &Bytes,
        fault: Option<&OpFault>,
    ) -> Option<Bytes> {
        if bytes.is_empty() {
            return None;
        }
        let bytes = match fault {
            Some(OpFault { kind: DiskFault::FlippedBit, place: bit, .. }) => with_flipped_bit(bytes, *bit),
            _ => bytes.clone(),
        };
        let old_length = self.visible.len();
        let end = offset + bytes.len();
        let replaces_whole_file = offset == 0 && end >= old_length;
        if replaces_whole_file {
            self.visible = bytes;
        } else {
            pad_and_edit(&mut self.visible, end, |visible| visible[offset..end].copy_from_slice(&bytes));
        }
        // A disk writes whole sectors: those at the edges carry what the page cache holds around the written
        // bytes.
        let data_start = offset - offset % SECTOR_BYTES;
        let data_end = end.next_multiple_of(SECTOR_BYTES).min(self.visible.len());
        let data = self.copy_from_cache(data_start..data_end);
        let first_sector = (data_start / SECTOR_BYTES) as u32;
        let sector_count = (data_end - data_start).div_ceil(SECTOR_BYTES) as u32;
        let damaged = fault.and_then(|fault| {
            let damage = match fault.kind {
                DiskFault::BadSector => Damage::Unreadable,
                DiskFault::MisdirectedWrite => Damage::Lost,
                _ => return None,
            };
            // `fault.sector` selects one of the written sectors.
            Some(DamagedSector { sector: first_sector + fault.sector % sector_count, damage })
        });
        let new_size = (end > old_length).then_some(Part::Size(end));
        let sectors = (first_sector..first_sector + sector_count).map(Part::Sector);
        let parts = new_size.into_iter().chain(sectors).collect();
        let change = ContentChange {
            operation,
            flush_failed: false,
            parts,
            written: offset..end,
            old_length,
            data,
            damaged,
        };
        let mut misdirected_data = None;
        if let Some(DamagedSector { sector, damage: Damage::Lost }) = damaged {
            misdirected_data = Some(Bytes::copy_from_slice(change.sector_data(sector)));
            self.may_diverge = true;
        }
        self.changes.push(change);
        misdirected_data
    }

    /// Writes back the older half of the pending changes once there are too many, as the kernel would.
    pub fn limit_pending(&mut self) {
        if self.changes.len() >= PENDING_WRITES_MAX {
            let half = self.changes.len() / 2;
            self.settle(|index, _| index < half);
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
    /// Usually the medium just shares the cache's buffer. The next small write must then copy the whole file,
    /// so a large file gets its pending changes applied one by one instead.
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
            if self.orders_data() {
                self.settle(|_, change| !change.flush_failed);
            }
            self.settle_parts(last, &[Part::Size(self.visible.len())]);
        }
        self.settle(|index, _| index == last);
        self.finish_settling();
    }

    /// Drops the pages of failed flushes from the cache, so that reads return what the medium holds. The
    /// length stays.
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

    /// Settles the changes up to `operation`, except those whose flush failed.
    pub fn settle_up_to(&mut self, operation: u64) {
        let is_due = |change: &ContentChange| !change.flush_failed && change.operation <= operation;
        if self.changes.iter().any(is_due) {
            self.settle(|_, change| is_due(change));
            self.finish_settling();
        }
    }

    /// Settles all parts of each change that `select` accepts, given its index.
    pub fn settle(&mut self, select: impl Fn(usize, &ContentChange) -> bool) {
        for index in 0..self.changes.len() {
            if select(index, &self.changes[index]) {
                let parts = self.changes[index].parts.clone();
                self.settle_parts(index, &parts);
            }
        }
    }

    /// Makes some parts of a change durable, which supersedes the same parts of earlier changes.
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
            if self.visible.len() <= LARGE_FILE_BYTES {
                assert_eq!(
                    self.durable.content(),
                    self.visible,
                    "the cache equals the medium if nothing is pending"
                );
            }
        }
    }

    /// Exposes a sector that changed on the medium to readers, unless the page cache has newer data for it.
    pub fn expose_sector(&mut self, sector: u32) {
        self.refresh_durable_record();
        let start = sector as usize * SECTOR_BYTES;
        let end = self.visible.len().min(self.durable.blocks.len()).min(start + SECTOR_BYTES);
        if start < end && !self.is_cached(sector) {
            pad_and_edit(&mut self.visible, end, |visible| {
                visible[start..end].copy_from_slice(&self.durable.blocks[start..end])
            });
        }
    }

    /// Updates `durable_record`. Call this after changing the medium.
    pub fn refresh_durable_record(&mut self) {
        if self.durable.size > LARGE_FILE_BYTES {
            // Otherwise each inspection of a sparse file would make a padded copy.
            pad(&mut self.durable.blocks, self.durable.size);
        }
        self.durable_record = self.durable.parse_record(self.tag);
    }

    /// Whether the whole file can be read. A bad sector is readable only while the page cache hides it.
    pub fn is_readable(&self) -> bool {
        self.can_read(&(0..self.visible.len()))
    }

    fn can_read(&self, range: &Range<usize>) -> bool {
        let sectors = (range.start / SECTOR_BYTES) as u32..range.end.div_ceil(SECTOR_BYTES) as u32;
        let is_harmless = |bad_sector: &u32| !sectors.contains(bad_sector) || self.is_cached(*bad_sector);
        range.is_empty() || self.durable.bad_sectors.iter().all(is_harmless)
    }

    /// Whether a pending write or truncation covers this sector.
    pub fn is_cached(&self, sector: u32) -> bool {
        self.changes.iter().any(|change| change.covers(sector))
    }

    /// The file's medium after a power failure in which `choose` decides each pending size and sector.
    ///
    /// Writes up to operation `forced_up_to` always survive, unless their flush failed. That operation is a
    /// surviving rename of this file over another, or [`NO_FORCED_WRITES`].
    pub fn after_power_failure(
        &self,
        forced_up_to: u64,
        choose: Choose<'_>,
        report: &mut PowerLossReport,
    ) -> StoredFile {
        let is_forced_by_rename =
            |change: &ContentChange| !change.flush_failed && change.operation <= forced_up_to;
        let mut survives = |change: &ContentChange, part: Part| {
            is_forced_by_rename(change) || choose(part.choice(self.inode_number, change.operation))
        };
        // On the `ordered` profile, data is written before the size, so everything up to the last surviving
        // size is intact.
        let size_survives = |change: &ContentChange| {
            !change.flush_failed && change.size_part().is_some_and(|size| survives(change, size))
        };
        let last_surviving_resize =
            if self.orders_data() { self.changes.iter().rposition(size_survives) } else { None };
        let mut stored = self.durable.clone();
        // Garbage appears only in blocks that an append newly allocates. If a truncation is lost, the file
        // keeps its old blocks, so a lost append after it must leave the first `intact_bytes` as they were.
        let mut intact_bytes = 0;
        for (index, change) in self.changes.iter().enumerate() {
            let is_forced_by_size =
                !change.flush_failed && last_surviving_resize.is_some_and(|last| index <= last);
            for part in &change.parts {
                if is_forced_by_size || survives(change, *part) {
                    report.kept += 1;
                    change.write_part(*part, &mut stored);
                } else {
                    report.lost += 1;
                    match (*part, self.garbage) {
                        (Part::Truncate(_), _) => intact_bytes = self.durable.size,
                        (Part::Sector(sector), Some(garbage)) => {
                            change.write_garbage(sector, intact_bytes, garbage, &mut stored)
                        }
                        _ => {}
                    }
                }
            }
        }
        stored
    }

    /// Replaces the file with the result of a power failure.
    pub fn reset_to(&mut self, stored: StoredFile) {
        self.visible = stored.content();
        self.durable =
            StoredFile { blocks: self.visible.clone(), size: stored.size, bad_sectors: stored.bad_sectors };
        self.refresh_durable_record();
        self.changes = Vec::new();
        self.replacing_renames = Vec::new();
        self.may_diverge = false;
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

    /// Appends each choice that a power failure now would make about this file. An interrupted write can
    /// extend the file once per sector, but those sizes are a single choice.
    pub fn append_choices(&self, choices: &mut Vec<Choice>) {
        let mut last_size = None;
        for change in &self.changes {
            for part in &change.parts {
                let choice = part.choice(self.inode_number, change.operation);
                if matches!(part, Part::Sector(_)) {
                    choices.push(choice);
                } else if last_size != Some(choice) {
                    last_size = Some(choice);
                    choices.push(choice);
                }
            }
        }
    }

    /// Calls `visit` with every state that a power failure now could leave, possibly with repeats, and
    /// returns whether the enumeration was complete.
    ///
    /// With more than [`ENUMERATED_CHOICES_MAX`] choices, it yields only the state after each whole change
    /// and omits the torn ones.
    pub fn for_each_crash_image(&self, forced_up_to: u64, visit: &mut dyn FnMut(&StoredFile)) -> bool {
        let mut choices = Vec::new();
        self.append_choices(&mut choices);
        let mut visit_outcome = |choose: Choose<'_>| {
            visit(&self.after_power_failure(forced_up_to, choose, &mut PowerLossReport::default()))
        };
        if choices.len() > ENUMERATED_CHOICES_MAX {
            // First nothing survives, then each longer prefix of the changes.
            visit_outcome(&mut |_| false);
            for change in &self.changes {
                let up_to = change.operation;
                visit_outcome(&mut |choice| match choice {
                    Choice::Size { operation, .. } | Choice::Sector { operation, .. } => operation <= up_to,
                    Choice::Name { .. } | Choice::Effect { .. } => {
                        unreachable!("a file has only size and sector choices")
                    }
                });
            }
            return false;
        }
        // Bit `i` of the mask specifies whether `choices[i]` survives.
        for mask in 0_u32..1 << choices.len() {
            visit_outcome(&mut |choice| {
                let index = choices.iter().position(|other| *other == choice);
                let index = index.expect("only pending choices are decided");
                (mask >> index) & 1 == 1
            });
        }
        true
    }
}

/// Writes every pending part of `changes` to the medium, in order.
fn write_all_parts(changes: &[ContentChange], stored: &mut StoredFile) {
    for change in changes {
        change.parts.iter().for_each(|part| change.write_part(*part, stored));
    }
}

/// A copy of `bytes` with one bit flipped. `bit` is taken modulo the number of bits.
pub(super) fn with_flipped_bit(bytes: &[u8], bit: u64) -> Bytes {
    let mut flipped = bytes.to_vec();
    if !flipped.is_empty() {
        let bit = bit % (flipped.len() as u64 * 8);
        flipped[(bit / 8) as usize] ^= 1 << (bit % 8);
    }
    flipped.into()
}
