//! One unflushed write or resize, split into the parts that reach the medium independently.
//!
//! A write consists of the sectors that it touches and, if it extends the file, a new size. A file keeps a
//! list of these changes until they are durable, and a power failure keeps or loses each part separately.

use super::choice::Choice;
use super::stored_file::{SECTOR_BYTES, StoredFile};
use crate::random::{Purpose, RandomSource};
use bytes::Bytes;
use smallvec::SmallVec;
use std::ops::Range;

/// Damage to a sector that is being written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    /// The sector cannot be read back.
    Unreadable,
    /// The sector never arrives, so the old bytes remain.
    Lost,
}

/// The one sector of a write that a fault has damaged.
#[derive(Clone, Copy, Debug)]
pub(super) struct DamagedSector {
    pub sector: u32,
    pub damage: Damage,
}

/// An atomic update of the medium.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    /// A smaller size, which frees the data beyond it.
    Truncate(usize),
    /// A new size that leaves the data alone.
    Size(usize),
    /// The sector with this index in the file. It is short if the file ends in it.
    Sector(u32),
}

/// The parts of one change. They are sorted, so the size comes first if there is one.
pub(super) type Parts = SmallVec<Part, 4>;

impl Part {
    /// The size that this part gives to the file, in bytes.
    pub const fn size(self) -> Option<usize> {
        match self {
            Self::Truncate(size) | Self::Size(size) => Some(size),
            Self::Sector(_) => None,
        }
    }

    /// Identifies the decision of whether this part survives a power failure.
    pub const fn choice(self, inode_number: u64, operation: u64) -> Choice {
        match self {
            Self::Truncate(_) | Self::Size(_) => Choice::Size { inode: inode_number, operation },
            Self::Sector(sector) => Choice::Sector { inode: inode_number, operation, sector },
        }
    }
}

/// A write or resize that is not yet completely durable.
#[derive(Clone, Debug)]
pub(super) struct ContentChange {
    /// The number of the operation that made the change.
    pub operation: u64,
    /// A failed flush marked its pages clean, so no later flush writes them.
    pub flush_failed: bool,
    /// The parts that are neither durable nor superseded by a durable change.
    pub parts: Parts,
    /// The byte range of the file that the caller wrote. Empty for a resize.
    pub written: Range<usize>,
    /// The file's length before the operation.
    pub old_length: usize,
    /// The content of all sectors that `written` touches.
    pub data: Bytes,
    pub damaged: Option<DamagedSector>,
}

impl ContentChange {
    /// A change of the file's length from `old_length` to `length`.
    pub fn resize(operation: u64, old_length: usize, length: usize) -> Self {
        let part = if length < old_length { Part::Truncate(length) } else { Part::Size(length) };
        Self {
            operation,
            flush_failed: false,
            parts: SmallVec::from([part]),
            written: 0..0,
            old_length,
            data: Bytes::new(),
            damaged: None,
        }
    }

    /// The pending size, if any.
    pub fn size_part(&self) -> Option<Part> {
        self.parts.first().copied().filter(|part| part.size().is_some())
    }

    /// The length to which it truncates the file, if it does.
    pub fn truncation(&self) -> Option<usize> {
        if let Some(Part::Truncate(length)) = self.parts.first() { Some(*length) } else { None }
    }

    /// The offset of `data` in the file.
    const fn data_offset(&self) -> usize {
        self.written.start - self.written.start % SECTOR_BYTES
    }

    /// Whether the sector is read from the page cache because of this change.
    pub fn covers(&self, sector: u32) -> bool {
        let offset = sector as usize * SECTOR_BYTES;
        let cached = self.data_offset()..self.data_offset() + self.data.len();
        // A truncation covers every sector beyond the new end.
        cached.contains(&offset) || self.truncation().is_some_and(|length| offset >= length)
    }

    /// The content of one of its sectors.
    pub fn sector_data(&self, sector: u32) -> &[u8] {
        let start = sector as usize * SECTOR_BYTES - self.data_offset();
        &self.data[start..self.data.len().min(start + SECTOR_BYTES)]
    }

    /// The damage that a fault did to this sector of the write, if any.
    pub fn damage(&self, sector: u32) -> Option<Damage> {
        self.damaged.filter(|damaged| damaged.sector == sector).map(|damaged| damaged.damage)
    }

    /// Writes one part to the medium.
    pub fn write_part(&self, part: Part, stored: &mut StoredFile) {
        match part {
            Part::Truncate(size) => stored.truncate(size),
            Part::Size(size) => stored.size = size,
            Part::Sector(sector) => match self.damage(sector) {
                Some(Damage::Lost) => {}
                Some(Damage::Unreadable) => stored.write_bad_sector(sector, self.sector_data(sector)),
                None => stored.write_sector(sector, self.sector_data(sector)),
            },
        }
    }

    /// Fills a lost sector with garbage where the write had extended the file, to model `garbage_appends`.
    ///
    /// If an earlier truncation was lost too, the file still has its old content. `intact_bytes` is the
    /// length of that content, which is left alone.
    pub fn write_garbage(
        &self,
        sector: u32,
        intact_bytes: usize,
        garbage: RandomSource,
        stored: &mut StoredFile,
    ) {
        let offset = sector as usize * SECTOR_BYTES;
        let start = offset.max(self.old_length).max(intact_bytes);
        let end = offset + self.sector_data(sector).len();
        let random_byte = |position: usize| garbage.draw(Purpose::DiskBit, [position as u64]).bits() as u8;
        let bytes: Vec<u8> = (start..end).map(random_byte).collect();
        stored.blocks.write(start.min(end), &bytes);
    }

    /// Drops the parts that a power failure must no longer apply. `settled` lists parts that have just become
    /// durable, of this change or a later one. A settled sector replaces the same sector, and a settled size
    /// replaces any size. A settled truncation also removes the sectors beyond it.
    pub fn supersede(&mut self, settled: &[Part]) {
        // `settled` is sorted like `Parts`, so a size can only be its first element.
        let size_is_settled = settled.first().is_some_and(|part| part.size().is_some());
        let mut truncated_at = usize::MAX;
        if let Some(&Part::Truncate(length)) = settled.first() {
            truncated_at = length;
            // The sector that contains the new end must not bring truncated bytes back.
            self.data.truncate(length.saturating_sub(self.data_offset()));
        }
        self.parts.retain(|part| match *part {
            Part::Sector(sector) => {
                let is_before_truncation = (sector as usize) * SECTOR_BYTES < truncated_at;
                is_before_truncation && settled.binary_search(part).is_err()
            }
            Part::Truncate(_) | Part::Size(_) => !size_is_settled,
        });
    }
}
