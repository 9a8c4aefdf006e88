//! The content of one file: the page cache, the medium, and the pending changes between them.
//!
//! Settling a change makes it durable. If nothing is pending, the cache equals the medium. Power failures and the
//! enumeration of crash images both use [`FileContent::resolve`], so they cannot disagree.

use super::change::{ContentChange, Damage, Part, Parts};
use super::choice::{Choice, Choose, Found, PowerLossReport};
use super::operations::OpFault;
use super::platter::{Platter, SECTOR_BYTES, edit, pad, shorten};
use crate::draw::Draws;
use crate::plan::{DiskFault, DiskProfile};
use bytes::Bytes;
use std::ops::Range;

/// Tells a record's generation from a whole file; `None` when it is no whole record.
pub type Tag = fn(&[u8]) -> Option<u64>;

/// Writes of one file that may wait for a flush.
const PENDING_WRITES_MAX: usize = 1_024;

/// Beyond this many undecided sizes and sectors of one file, its images are not enumerated: see [`FileContent::images`].
const ENUMERATED_CHOICES: usize = 10;

/// Above this size, a small write or its flush must not copy or scan the whole file.
const LARGE_FILE_BYTES: usize = 256 << 10;

/// The bytes of one file.
#[derive(Clone, Debug)]
pub(super) struct FileContent {
    /// The file's number, for the names of its choices.
    pub number: u64,
    pub profile: DiskProfile,
    /// The source of garbage for torn appends, if that fault is enabled.
    pub garbage: Option<Draws>,
    tag: Tag,
    /// What a reader sees.
    pub now: Bytes,
    /// What is on the medium.
    pub base: Platter,
    /// What `base` holds as a record; told once, when it comes to be there.
    pub base_found: Found,
    /// What lies between, in the order of issue.
    pub changes: Vec<ContentChange>,
    /// Pending renames of this file over another one, which write its data first (profile `ordered`), in order.
    pub renamed_over: Vec<u64>,
    /// A misdirected write may have made the medium differ from the cache.
    pub loses: bool,
}

impl FileContent {
    /// An empty file.
    pub fn new(number: u64, profile: DiskProfile, garbage: Option<Draws>, tag: Tag) -> Self {
        let base = Platter::default();
        Self {
            number,
            profile,
            garbage,
            tag,
            now: Bytes::new(),
            base_found: base.found(tag),
            base,
            changes: Vec::new(),
            renamed_over: Vec::new(),
            loses: false,
        }
    }

    /// Bytes that the file takes on the medium, now or once all is written, whichever is more.
    pub fn allocated_bytes(&self) -> usize {
        self.now.len().max(self.base.size).next_multiple_of(SECTOR_BYTES)
    }

    /// Whether data reaches the medium before any later size does.
    fn orders_data(&self) -> bool {
        self.profile == DiskProfile::Ordered && self.garbage.is_none()
    }

    /// Truncates the file or extends it with zeros.
    pub fn set_len(&mut self, operation: u64, length: usize) {
        if length != self.now.len() {
            self.changes.push(ContentChange::resize(operation, self.now.len(), length));
            shorten(&mut self.now, length);
            pad(&mut self.now, length);
        }
    }

    /// Reads up to `length` bytes. Returns `None` if they include a bad sector.
    pub fn read(&self, offset: u64, length: usize) -> Option<Bytes> {
        let start = offset.min(self.now.len() as u64) as usize;
        let range = start..start.saturating_add(length).min(self.now.len());
        self.can_read(&range).then(|| self.extract(range))
    }

    /// Copies a part of the cache. A slice would keep the whole buffer alive and force the next write to copy it.
    fn extract(&self, range: Range<usize>) -> Bytes {
        if range.len() == self.now.len() {
            self.now.clone()
        } else {
            Bytes::copy_from_slice(&self.now[range])
        }
    }

    /// Writes `bytes` at `offset`. Gives the sector that lands elsewhere, where `fault` has one do that.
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
        let old = self.now.len();
        let end = offset + bytes.len();
        if offset == 0 && end >= old {
            self.now = bytes;
        } else {
            edit(&mut self.now, end, |now| now[offset..end].copy_from_slice(&bytes));
        }
        // A disk writes whole sectors: those at the edges carry what the page cache holds around the written bytes.
        let start = offset - offset % SECTOR_BYTES;
        let stop = end.next_multiple_of(SECTOR_BYTES).min(self.now.len());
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
        self.loses |= stray.is_some();
        self.changes.push(change);
        stray
    }

    /// The kernel does not let writes of one file wait without end: it writes the older half back.
    pub fn limit_pending(&mut self) {
        if self.changes.len() >= PENDING_WRITES_MAX {
            let older = self.changes.len() / 2;
            self.settle(|place, _| place < older);
            self.finish();
        }
    }

    /// A truthful flush: everything written since the last one is durable.
    pub fn flush(&mut self) {
        if self.changes.iter().all(|change| change.clean) {
            return;
        }
        if self.base.bad.is_empty()
            && self.changes.iter().all(|change| !change.clean && change.damaged.is_none())
        {
            self.copy_cache_to_medium();
            self.found_anew();
            self.changes = Vec::new();
            return;
        }
        self.settle(|_, change| !change.clean);
        // A file has one size, so that flushing it anew writes the size of a change that had turned clean, too.
        self.settle_parts(self.changes.len() - 1, &[Part::Size(self.now.len())]);
        self.finish();
    }

    /// The fast path of a flush, for a file without failed or damaged writes.
    fn copy_cache_to_medium(&mut self) {
        let size = self.now.len();
        let has_diverged = std::mem::take(&mut self.loses);
        let is_rewritten = self.changes.iter().any(|change| change.data.len() >= size);
        if size <= LARGE_FILE_BYTES || is_rewritten || has_diverged {
            self.base = Platter { blocks: self.now.clone(), size, bad: Vec::new() };
        } else {
            put_all(&self.changes, &mut self.base);
        }
    }

    /// Makes the latest write durable, together with the size that is needed to read it (`O_DSYNC`).
    pub fn flush_last_write(&mut self) {
        let last = self.changes.len() - 1;
        self.settle_truncations_before(last);
        if self.changes[last].written.end > self.base.size {
            if self.orders_data() {
                self.settle(|_, change| !change.clean);
            }
            self.settle_parts(last, &[Part::Size(self.now.len())]);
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
        let mut cache = self.base.clone();
        put_all(&self.changes, &mut cache);
        self.now = cache.content();
        self.finish();
    }

    /// A flush that failed: what is pending turns clean.
    pub fn fail_flush(&mut self) {
        self.changes.iter_mut().for_each(|change| change.clean = true);
    }

    /// Settles what was written up to `operation` and is not clean.
    pub fn settle_up_to(&mut self, operation: u64) {
        let is_due = |change: &ContentChange| !change.clean && change.operation <= operation;
        if self.changes.iter().any(is_due) {
            self.settle(|_, change| is_due(change));
            self.finish();
        }
    }

    /// Settles the changes that `is` picks, by their places, each wholly.
    pub fn settle(&mut self, is: impl Fn(usize, &ContentChange) -> bool) {
        for index in 0..self.changes.len() {
            if is(index, &self.changes[index]) {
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
        parts.iter().for_each(|part| self.changes[index].put(*part, &mut self.base));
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

    /// Forgets what is decided, once all is settled that is to be.
    pub fn finish(&mut self) {
        self.changes.retain(|change| !change.parts.is_empty());
        self.found_anew();
        if self.changes.is_empty() {
            self.changes = Vec::new();
            if std::mem::take(&mut self.loses) {
                self.now = self.base.content();
            }
            if self.now.len() <= LARGE_FILE_BYTES {
                assert_eq!(
                    self.base.content(),
                    self.now,
                    "the cache equals the medium if nothing is pending"
                );
            }
        }
    }

    /// A sector of the medium changed behind the kernel's back: a reader sees that unless the page cache has something newer.
    pub fn show(&mut self, sector: u32) {
        self.found_anew();
        let start = sector as usize * SECTOR_BYTES;
        let end = self.now.len().min(self.base.blocks.len()).min(start + SECTOR_BYTES);
        if start < end && !self.is_cached(sector) {
            edit(&mut self.now, end, |now| now[start..end].copy_from_slice(&self.base.blocks[start..end]));
        }
    }

    /// The medium has changed.
    pub fn found_anew(&mut self) {
        if self.base.size > LARGE_FILE_BYTES {
            // Otherwise each look at a sparse file would make a padded copy.
            pad(&mut self.base.blocks, self.base.size);
        }
        self.base_found = self.base.found(self.tag);
    }

    /// Whether a reader gets all bytes: a bad sector can be read only where the page cache has newer bytes.
    pub fn is_readable(&self) -> bool {
        self.can_read(&(0..self.now.len()))
    }

    fn can_read(&self, range: &Range<usize>) -> bool {
        let sectors = (range.start / SECTOR_BYTES) as u32..range.end.div_ceil(SECTOR_BYTES) as u32;
        range.is_empty()
            || self.base.bad.iter().all(|sector| !sectors.contains(sector) || self.is_cached(*sector))
    }

    /// Whether the page cache has something newer for this sector than the medium: a write, or a cut.
    pub fn is_cached(&self, sector: u32) -> bool {
        self.changes.iter().any(|change| change.covers(sector))
    }

    /// The file after a power failure, each undecided size and sector decided by `choose`. What was written up to the operation
    /// `whole_up_to` survives: that of a rename over another file that does.
    pub fn resolve(&self, whole_up_to: u64, choose: Choose<'_>, report: &mut PowerLossReport) -> Platter {
        let is_written = |change: &ContentChange| !change.clean && change.operation <= whole_up_to;
        let mut survives = |change: &ContentChange, part: Part| {
            is_written(change) || choose(part.choice(self.number, change.operation))
        };
        // A size never precedes its data (profile `ordered`): what was written up to the last surviving size is whole.
        let is_whole = |change: &ContentChange| {
            !change.clean && change.size_part().is_some_and(|size| survives(change, size))
        };
        let whole = if self.orders_data() { self.changes.iter().rposition(is_whole) } else { None };
        let mut platter = self.base.clone();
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
                        (Part::Truncate(_), _) => intact = self.base.size,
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

    /// Takes what a power failure left as the file.
    pub fn adopt(&mut self, platter: Platter) {
        self.now = platter.content();
        self.base = Platter { blocks: self.now.clone(), size: platter.size, bad: platter.bad };
        self.found_anew();
        self.changes = Vec::new();
        self.renamed_over = Vec::new();
        self.loses = false;
    }

    /// What the kernel writes back when it feels like it: any undecided size or sector that is not clean.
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

    /// Every choice that a power failure now would ask about this file, each once: the sizes that the sectors of one torn
    /// write gave to a file are one choice.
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

    /// Gives `each` every image that a power failure now could leave, some more than once.
    ///
    /// With more than [`ENUMERATED_CHOICES`] undecided choices it gives only those of a flush after each change, and
    /// returns `false`: torn images exist, too.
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
                    Choice::Name { .. } | Choice::Effect { .. } => unreachable!("a file has neither"),
                });
            }
            return false;
        }
        for chosen in 0_u32..1 << choices.len() {
            resolve(&mut |choice| {
                let place = choices.iter().position(|other| *other == choice);
                chosen >> place.expect("only undecided choices are asked") & 1 == 1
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
