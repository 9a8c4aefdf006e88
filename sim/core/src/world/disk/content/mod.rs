//! The content of one file: the page cache (`visible`), the medium (`durable`), and the pending `changes`
//! between them.
//!
//! This file implements reads, writes and resizes. A write changes the cache at once and adds a pending
//! change. If nothing is pending, the cache equals the medium. `settling` makes pending parts durable, and
//! `power_failure` computes which of them survive.
//!
//! A *record* is a file that is written as a whole and carries a version number, its *generation*. A file
//! that is not a complete record is *torn*. Invariants ask which generations a power failure could leave, so
//! the disk is given a `Tag` to parse records with.

mod power_failure;
mod settling;

use super::change::{ContentChange, Damage, DamagedSector, Part};
use super::choice::RecordContent;
use super::file_bytes::FileBytes;
use super::operations::OpFault;
use super::stored_file::{SECTOR_BYTES, StoredFile};
use crate::plan::{DiskFault, DiskProfile};
use crate::random::RandomSource;
use bytes::Bytes;
use std::ops::Range;

/// Parses a file's content and returns its generation, or `None` if it is not a complete record.
pub type Tag = fn(&[u8]) -> Option<u64>;

/// An operation number below all real ones. Pass it to `after_power_failure` as `forced_up_to` if no rename
/// forces any writes to survive.
pub(super) const NO_FORCED_WRITES: u64 = 0;

/// Above this size, a small write or its flush must not copy or scan the whole file.
const LARGE_FILE_BYTES: usize = 256 << 10;

#[derive(Clone, Debug)]
pub(super) struct FileContent {
    /// Identifies the file in a `Choice`, which names a part that a power failure may keep or lose.
    pub inode_number: u64,
    pub profile: DiskProfile,
    /// Present if `machines.garbage_appends` is on. It supplies the random bytes that a reader gets if a new
    /// size survives a power failure without its data.
    pub garbage: Option<RandomSource>,
    tag: Tag,
    /// The page cache, which is what a reader sees.
    pub visible: FileBytes,
    /// The content of the medium. Its `size` is stored apart from its data (`blocks`), which may be shorter
    /// or longer.
    pub durable: StoredFile,
    /// `durable` parsed as a record. Updated whenever the medium changes.
    pub durable_record: RecordContent,
    /// The pending changes, oldest first.
    pub changes: Vec<ContentChange>,
    /// The operations that renamed this file over another and are still pending, in order. On the `ordered`
    /// profile, such a rename survives a power failure only together with the writes before it.
    pub replacing_renames: Vec<u64>,
    /// Whether a misdirected write has missed or hit this file. The medium may then differ from the cache in
    /// a way that no pending change describes, so the two are reconciled once nothing is pending.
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
            visible: FileBytes::default(),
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
            self.visible.resize(length);
        }
    }

    /// Reads up to `length` bytes. Returns `None` if they include a bad sector.
    pub fn read(&self, offset: u64, length: usize) -> Option<Bytes> {
        let start = offset.min(self.visible.len() as u64) as usize;
        let range = start..start.saturating_add(length).min(self.visible.len());
        self.can_read(&range).then(|| self.visible.read(range))
    }

    /// Writes `bytes` at `offset`. If `fault` misdirects a sector, returns that sector's data, which the
    /// caller stores in another file.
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
            self.visible = bytes.clone().into();
        } else {
            self.visible.write(offset, &bytes);
        }
        // A disk writes whole sectors: those at the edges carry what the page cache holds around the written
        // bytes.
        let data_start = offset - offset % SECTOR_BYTES;
        let data_end = end.next_multiple_of(SECTOR_BYTES).min(self.visible.len());
        let data = if replaces_whole_file { bytes } else { self.visible.read(data_start..data_end) };
        let first_sector = (data_start / SECTOR_BYTES) as u32;
        let sector_count = (data_end - data_start).div_ceil(SECTOR_BYTES) as u32;
        let sectors = first_sector..first_sector + sector_count;
        let damaged = fault.and_then(|fault| damaged_sector(fault, &sectors));
        let new_size = (end > old_length).then_some(Part::Size(end));
        let parts = new_size.into_iter().chain(sectors.map(Part::Sector)).collect();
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

    /// Copies a sector from the medium to the cache, so that readers see the damage that a fault has done to
    /// it. A pending change to the sector hides the damage.
    pub fn expose_sector(&mut self, sector: u32) {
        self.refresh_durable_record();
        let start = sector as usize * SECTOR_BYTES;
        let end = self.visible.len().min(self.durable.blocks.len()).min(start + SECTOR_BYTES);
        if start < end && !self.is_cached(sector) {
            self.visible.write(start, &self.durable.blocks.read(start..end));
        }
    }

    /// Updates `durable_record`. Call this after changing the medium.
    pub fn refresh_durable_record(&mut self) {
        if self.durable.size > LARGE_FILE_BYTES {
            // The blocks of a sparse file can end before its size. Pad them once, so that each inspection
            // does not make a padded copy.
            self.durable.blocks.pad(self.durable.size);
        }
        self.durable_record = self.durable.parse_record(self.tag);
    }

    /// Whether the whole file can be read. A bad sector is readable only while a pending change covers it.
    pub fn is_readable(&self) -> bool {
        self.can_read(&(0..self.visible.len()))
    }

    fn can_read(&self, range: &Range<usize>) -> bool {
        let sectors = (range.start / SECTOR_BYTES) as u32..range.end.div_ceil(SECTOR_BYTES) as u32;
        let is_harmless = |bad_sector: &u32| !sectors.contains(bad_sector) || self.is_cached(*bad_sector);
        range.is_empty() || self.durable.bad_sectors.iter().all(is_harmless)
    }

    /// Whether a pending write or truncation covers this sector, so that a read does not depend on the
    /// medium.
    pub fn is_cached(&self, sector: u32) -> bool {
        self.changes.iter().any(|change| change.covers(sector))
    }
}

/// The damage that `fault` does to one of the `written` sectors, if it is a fault that damages a sector.
fn damaged_sector(fault: &OpFault, written: &Range<u32>) -> Option<DamagedSector> {
    let damage = match fault.kind {
        DiskFault::BadSector => Damage::Unreadable,
        DiskFault::MisdirectedWrite => Damage::Lost,
        _ => return None,
    };
    let sector_count = written.end - written.start;
    Some(DamagedSector { sector: written.start + fault.sector % sector_count, damage })
}

/// A copy of `bytes` with one bit flipped. `bit` is taken modulo the number of bits.
fn with_flipped_bit(bytes: &[u8], bit: u64) -> Bytes {
    let mut flipped = bytes.to_vec();
    if !flipped.is_empty() {
        let bit = bit % (flipped.len() as u64 * 8);
        flipped[(bit / 8) as usize] ^= 1 << (bit % 8);
    }
    flipped.into()
}
