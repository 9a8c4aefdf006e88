//! The content of one file: the page cache, the medium, and the pending changes between them.
//!
//! Settling a change makes it durable. If nothing is pending, the cache equals the medium. Power failures and the
//! enumeration of crash images both use [`FileContent::resolve`], so they cannot disagree.

use super::change::{ContentChange, Damage, Part, Parts};
use super::choice::{Choice, Choose, PowerLossReport, RecordContent};
use super::operations::OpFault;
use super::platter::{Platter, SECTOR_BYTES, edit, pad, shorten};
use crate::plan::{DiskFault, DiskProfile};
use crate::random::RandomSource;
use bytes::Bytes;
use std::ops::Range;

/// Parses a file's content and returns its generation, or `None` if it is not a complete record.
pub type Tag = fn(&[u8]) -> Option<u64>;

/// The maximum number of unflushed writes to one file.
const PENDING_WRITES_MAX: usize = 1_024;

/// The maximum number of pending sizes and sectors that [`FileContent::images`] enumerates exhaustively.
const ENUMERATED_CHOICES: usize = 10;

/// Above this size, a small write or its flush must not copy or scan the whole file.
const LARGE_FILE_BYTES: usize = 256 << 10;

/// The bytes of one file.
#[derive(Clone, Debug)]
pub(super) struct FileContent {
    /// The inode number, which identifies the file in a [`Choice`].
    pub number: u64,
    pub profile: DiskProfile,
    /// The source of garbage for torn appends, if that fault is enabled.
    pub garbage: Option<RandomSource>,
    tag: Tag,
    /// The page cache, which is what a reader sees.
    pub visible: Bytes,
    /// The content of the medium.
    pub durable: Platter,
    /// `durable` parsed as a record. Updated whenever the medium changes.
    pub durable_record: RecordContent,
    /// The pending changes, oldest first.
    pub changes: Vec<ContentChange>,
    /// The operations that renamed this file over another and are still pending, in order. On the `ordered`
    /// profile they write its data first.
    pub renamed_over: Vec<u64>,
    /// A misdirected write may have made the medium differ from the cache.
    pub may_diverge: bool,
}

impl FileContent {
    /// An empty file.
    pub fn new(number: u64, profile: DiskProfile, garbage: Option<RandomSource>, tag: Tag) -> Self {
        let durable = Platter::default();
        Self {
            number,
            profile,
            garbage,
            tag,
            visible: Bytes::new(),
            durable_record: durable.found(tag),
            durable,
            changes: Vec::new(),
            renamed_over: Vec::new(),
            may_diverge: false,
        }
    }

    /// Bytes that the file takes on the medium, now or once all is written, whichever is more.
    pub fn allocated_bytes(&self) -> usize {
        self.visible.len().max(self.durable.size).next_multiple_of(SECTOR_BYTES)
    }

    /// Whether data reaches the medium before any later size does.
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
        self.can_read(&range).then(|| self.extract(range))
    }

    /// Copies a part of the cache. A slice would keep the whole buffer alive and force the next write to copy it.
    fn extract(&self, range: Range<usize>) -> Bytes {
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
            Some(OpFault { kind: DiskFault::FlippedBit, place, .. }) => flip(bytes, *place),
            _ => bytes.clone(),
        };
        let old = self.visible.len();
        let end = offset + bytes.len();
        if offset == 0 && end >= old {
            self.visible = bytes;
        } else {
            edit(&mut self.visible, end, |visible| visible[offset..end].copy_from_slice(&bytes));
        }
        // A disk writes whole sectors: those at the edges carry what the page cache holds around the written bytes.
        let start = offset - offset % SECTOR_BYTES;
        let stop = end.next_multiple_of(SECTOR_BYTES).min(self.visible.len());
        let data = self.extract(start..stop);
        let (first, count) = ((start / SECTOR_BYTES) as u32, (stop - start).div_ceil(SECTOR_BYTES) as u32);
        let damaged = fault.and_then(|fault| match fault.kind {
            DiskFault::BadSector => Some((first + fault.sector % count, Damage::Unreadable)),
            DiskFault::MisdirectedWrite => Some((first + fault.sector % count, Damage::Lost)),
            _ => None,
        });
        let size = (end > old).then_some(Part::Size(end));
        let parts = size.into_iter().chain((first..first + count).map(Part::Sector)).collect();
        let change = ContentChange {
            operation,
            clean: false,
            parts,
            written: offset..end,
            old_length: old,
            data,
            damaged,
        };
        let stray = damaged.filter(|(_, damage)| *damage == Damage::Lost);
        let stray = stray.map(|(sector, _)| Bytes::copy_from_slice(change.sector(sector)));
        self.may_diverge |= stray.is_some();
        self.changes.push(change);
        stray
    }

    /// Writes back the older half of the pending changes once there are too many, as the kernel would.
    pub fn limit_pending(&mut self) {
        if self.changes.len() >= PENDING_WRITES_MAX {
            let older = self.changes.len() / 2;
            self.settle(|index, _| index < older);
            self.finish();
        }
    }

    /// Makes everything written since the last flush durable.
    pub fn flush(&mut self) {
        if self.changes.iter().all(|change| change.clean) {
            return;
        }
        if self.durable.bad.is_empty()
            && self.changes.iter().all(|change| !change.clean && change.damaged.is_none())
        {
            self.copy_cache_to_medium();
            self.refresh_record();
            self.changes = Vec::new();
            return;
        }
        self.settle(|_, change| !change.clean);
        // A file has only one size, so this flush also persists a size whose own flush had failed.
        self.settle_parts(self.changes.len() - 1, &[Part::Size(self.visible.len())]);
        self.finish();
    }

    /// The fast path of a flush, for a file without failed or damaged writes.
    fn copy_cache_to_medium(&mut self) {
        let size = self.visible.len();
        let has_diverged = std::mem::take(&mut self.may_diverge);
        let is_rewritten = self.changes.iter().any(|change| change.data.len() >= size);
        if size <= LARGE_FILE_BYTES || is_rewritten || has_diverged {
            self.durable = Platter { blocks: self.visible.clone(), size, bad: Vec::new() };
        } else {
            put_all(&self.changes, &mut self.durable);
        }
    }

    /// Makes the latest write durable, together with the size that is needed to read it (`O_DSYNC`).
    pub fn flush_last_write(&mut self) {
        let last = self.changes.len() - 1;
        self.settle_truncations_before(last);
        if self.changes[last].written.end > self.durable.size {
            if self.orders_data() {
                self.settle(|_, change| !change.clean);
            }
            self.settle_parts(last, &[Part::Size(self.visible.len())]);
        }
        self.settle(|index, _| index == last);
        self.finish();
    }

    /// Drops the pages of failed flushes from the cache, so that reads return what the medium holds. The length stays.
    pub fn evict_failed_pages(&mut self) {
        if !self.changes.iter().any(|change| change.clean) {
            return;
        }
        for change in self.changes.iter_mut().filter(|change| change.clean) {
            change.parts.retain(|part| part.size().is_some());
            change.data = Bytes::new();
        }
        let mut cache = self.durable.clone();
        put_all(&self.changes, &mut cache);
        self.visible = cache.content();
        self.finish();
    }

    /// Marks all pending changes clean without writing them, as a failed flush does.
    pub fn fail_flush(&mut self) {
        self.changes.iter_mut().for_each(|change| change.clean = true);
    }

    /// Settles the changes up to `operation`, except clean ones.
    pub fn settle_up_to(&mut self, operation: u64) {
        let is_due = |change: &ContentChange| !change.clean && change.operation <= operation;
        if self.changes.iter().any(is_due) {
            self.settle(|_, change| is_due(change));
            self.finish();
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
        parts.iter().for_each(|part| self.changes[index].put(*part, &mut self.durable));
        self.changes[..=index].iter_mut().for_each(|change| change.supersede(parts));
    }

    /// A truncation that stayed pending could later free data that was written after it.
    fn settle_truncations_before(&mut self, index: usize) {
        let Some(last) = self.changes[..index].iter().rposition(|change| change.truncation().is_some())
        else {
            return;
        };
        let with_data = self.orders_data();
        for earlier in 0..=last {
            let change = &self.changes[earlier];
            if change.truncation().is_some() || (with_data && !change.clean) {
                let parts = change.parts.clone();
                self.settle_parts(earlier, &parts);
            }
        }
    }

    /// Removes the changes that have no pending parts left. Call this after settling.
    pub fn finish(&mut self) {
        self.changes.retain(|change| !change.parts.is_empty());
        self.refresh_record();
        if self.changes.is_empty() {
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
        self.refresh_record();
        let start = sector as usize * SECTOR_BYTES;
        let end = self.visible.len().min(self.durable.blocks.len()).min(start + SECTOR_BYTES);
        if start < end && !self.is_cached(sector) {
            edit(&mut self.visible, end, |visible| {
                visible[start..end].copy_from_slice(&self.durable.blocks[start..end])
            });
        }
    }

    /// Updates `durable_record`. Call this after changing the medium.
    pub fn refresh_record(&mut self) {
        if self.durable.size > LARGE_FILE_BYTES {
            // Otherwise each inspection of a sparse file would make a padded copy.
            pad(&mut self.durable.blocks, self.durable.size);
        }
        self.durable_record = self.durable.found(self.tag);
    }

    /// Whether the whole file can be read. A bad sector is readable only while the page cache hides it.
    pub fn is_readable(&self) -> bool {
        self.can_read(&(0..self.visible.len()))
    }

    fn can_read(&self, range: &Range<usize>) -> bool {
        let sectors = (range.start / SECTOR_BYTES) as u32..range.end.div_ceil(SECTOR_BYTES) as u32;
        range.is_empty()
            || self.durable.bad.iter().all(|sector| !sectors.contains(sector) || self.is_cached(*sector))
    }

    /// Whether a pending write or truncation covers this sector.
    pub fn is_cached(&self, sector: u32) -> bool {
        self.changes.iter().any(|change| change.covers(sector))
    }

    /// The file's medium after a power failure in which `choose` decides each pending size and sector. Writes
    /// up to operation `whole_up_to`, a surviving rename over another file, always survive.
    pub fn resolve(&self, whole_up_to: u64, choose: Choose<'_>, report: &mut PowerLossReport) -> Platter {
        let is_written = |change: &ContentChange| !change.clean && change.operation <= whole_up_to;
        let mut survives = |change: &ContentChange, part: Part| {
            is_written(change) || choose(part.choice(self.number, change.operation))
        };
        // On the `ordered` profile, data is written before the size, so everything up to the last surviving
        // size is intact.
        let is_whole = |change: &ContentChange| {
            !change.clean && change.size_part().is_some_and(|size| survives(change, size))
        };
        let whole = if self.orders_data() { self.changes.iter().rposition(is_whole) } else { None };
        let mut platter = self.durable.clone();
        // After a lost truncation, an append overwrites existing data instead of new blocks.
        let mut intact = 0;
        for (index, change) in self.changes.iter().enumerate() {
            let forced = !change.clean && whole.is_some_and(|whole| index <= whole);
            for part in &change.parts {
                if forced || survives(change, *part) {
                    report.kept += 1;
                    change.put(*part, &mut platter);
                } else {
                    report.lost += 1;
                    match (*part, self.garbage) {
                        (Part::Truncate(_), _) => intact = self.durable.size,
                        (Part::Sector(sector), Some(garbage)) => {
                            change.put_garbage(sector, intact, garbage, &mut platter)
                        }
                        _ => {}
                    }
                }
            }
        }
        platter
    }

    /// Replaces the file with the result of a power failure.
    pub fn adopt(&mut self, platter: Platter) {
        self.visible = platter.content();
        self.durable = Platter { blocks: self.visible.clone(), size: platter.size, bad: platter.bad };
        self.refresh_record();
        self.changes = Vec::new();
        self.renamed_over = Vec::new();
        self.may_diverge = false;
    }

    /// Makes the pending sizes and sectors that `choose` selects durable, except clean ones.
    pub fn write_back(&mut self, choose: Choose<'_>) {
        for index in 0..self.changes.len() {
            let change = &self.changes[index];
            if change.clean {
                continue;
            }
            let is_chosen = |part: &Part| choose(part.choice(self.number, change.operation));
            let mut chosen = change.parts.iter().copied().filter(is_chosen).peekable();
            if self.orders_data() && chosen.peek().is_some_and(|part| part.size().is_some()) {
                self.settle(|earlier, change| earlier <= index && !change.clean);
            } else {
                let chosen: Parts = chosen.collect();
                self.settle_parts(index, &chosen);
            }
        }
        self.finish();
    }

    /// Appends each choice that a power failure now would make about this file. An interrupted write can
    /// extend the file once per sector, but those sizes are a single choice.
    pub fn choices(&self, into: &mut Vec<Choice>) {
        let mut last_size = None;
        for change in &self.changes {
            for part in &change.parts {
                let choice = part.choice(self.number, change.operation);
                if matches!(part, Part::Sector(_)) || last_size.replace(choice) != Some(choice) {
                    into.push(choice);
                }
            }
        }
    }

    /// Calls `each` with every state that a power failure now could leave, possibly with repeats, and returns
    /// whether the enumeration was complete.
    ///
    /// With more than [`ENUMERATED_CHOICES`] choices, it yields only the state after each whole change and
    /// omits the torn ones.
    pub fn images(&self, whole_up_to: u64, each: &mut dyn FnMut(&Platter)) -> bool {
        let mut choices = Vec::new();
        self.choices(&mut choices);
        let mut resolve =
            |choose: Choose<'_>| each(&self.resolve(whole_up_to, choose, &mut PowerLossReport::default()));
        if choices.len() > ENUMERATED_CHOICES {
            resolve(&mut |_| false);
            for change in &self.changes {
                let up_to = change.operation;
                resolve(&mut |choice| match choice {
                    Choice::Size { operation, .. } | Choice::Sector { operation, .. } => operation <= up_to,
                    Choice::Name { .. } | Choice::Effect { .. } => {
                        unreachable!("a file has only size and sector choices")
                    }
                });
            }
            return false;
        }
        for chosen in 0_u32..1 << choices.len() {
            resolve(&mut |choice| {
                let index = choices.iter().position(|other| *other == choice);
                chosen >> index.expect("only pending choices are decided") & 1 == 1
            });
        }
        true
    }
}

fn put_all(changes: &[ContentChange], platter: &mut Platter) {
    for change in changes {
        change.parts.iter().for_each(|part| change.put(*part, platter));
    }
}

/// A copy of `bytes` with one bit flipped.
pub(super) fn flip(bytes: &[u8], bit: u64) -> Bytes {
    let mut flipped = bytes.to_vec();
    if !flipped.is_empty() {
        let bit = bit % (flipped.len() as u64 * 8);
        flipped[(bit / 8) as usize] ^= 1 << (bit % 8);
    }
    flipped.into()
}
