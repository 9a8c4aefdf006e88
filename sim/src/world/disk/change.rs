//! One unflushed write or resize, split into the parts that reach the medium independently.

use super::choice::Choice;
use super::platter::{Platter, SECTOR_BYTES, edit};
use crate::random::{Purpose, RandomSource};
use bytes::Bytes;
use smallvec::{SmallVec, smallvec};
use std::ops::Range;

/// Damage to a sector that is being written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    /// The sector cannot be read back.
    Unreadable,
    /// The sector never arrives, so the old bytes remain.
    Lost,
}

/// An atomic update of the medium.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    /// A smaller size, which frees the data beyond it.
    Truncate(usize),
    /// A new size that leaves the data alone.
    Size(usize),
    /// One sector, which is short if the file ends in it.
    Sector(u32),
}

/// Sorted, so the size comes first if there is one.
pub(super) type Parts = SmallVec<[Part; 4]>;

impl Part {
    pub const fn size(self) -> Option<usize> {
        match self {
            Self::Truncate(size) | Self::Size(size) => Some(size),
            Self::Sector(_) => None,
        }
    }

    /// The choice that decides whether this part survives.
    pub const fn choice(self, inode: u64, operation: u64) -> Choice {
        match self {
            Self::Truncate(_) | Self::Size(_) => Choice::Size { inode, operation },
            Self::Sector(sector) => Choice::Sector { inode, operation, sector },
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct ContentChange {
    pub operation: u64,
    /// A failed flush marked its pages clean, so no later flush writes them.
    pub clean: bool,
    /// The parts that are neither durable nor superseded by a durable change.
    pub parts: Parts,
    /// The bytes that the caller wrote. Empty for a resize.
    pub written: Range<usize>,
    /// The file's length before the operation.
    pub old_length: usize,
    /// The content of all sectors that `written` touches.
    pub data: Bytes,
    pub damaged: Option<(u32, Damage)>,
}

impl ContentChange {
    pub fn resize(operation: u64, old_length: usize, length: usize) -> Self {
        let part = if length < old_length { Part::Truncate(length) } else { Part::Size(length) };
        Self {
            operation,
            clean: false,
            parts: smallvec![part],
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
        cached.contains(&offset) || self.truncation().is_some_and(|length| offset >= length)
    }

    /// The content of one of its sectors.
    pub fn sector(&self, sector: u32) -> &[u8] {
        let start = sector as usize * SECTOR_BYTES - self.data_offset();
        &self.data[start..self.data.len().min(start + SECTOR_BYTES)]
    }

    pub fn damage(&self, sector: u32) -> Option<Damage> {
        self.damaged.filter(|(damaged, _)| *damaged == sector).map(|(_, damage)| damage)
    }

    /// Writes one part to the medium.
    pub fn put(&self, part: Part, platter: &mut Platter) {
        match part {
            Part::Truncate(size) => platter.truncate(size),
            Part::Size(size) => platter.size = size,
            Part::Sector(sector) => match self.damage(sector) {
                Some(Damage::Lost) => {}
                damage => platter.write_sector(sector, self.sector(sector), damage.is_some()),
            },
        }
    }

    /// Fills the appended bytes of a lost sector with garbage, except for the first `intact` bytes of the file.
    pub fn put_garbage(&self, sector: u32, intact: usize, garbage: RandomSource, platter: &mut Platter) {
        let offset = sector as usize * SECTOR_BYTES;
        let start = offset.max(self.old_length).max(intact);
        let end = offset + self.sector(sector).len();
        edit(&mut platter.blocks, end, |blocks| {
            for (at, byte) in blocks[..end].iter_mut().enumerate().skip(start) {
                *byte = garbage.draw(Purpose::DiskBit, [at as u64]).bits() as u8;
            }
        });
    }

    /// Drops what no longer matters now that the `settled` parts, of this change or a later one, are durable.
    pub fn supersede(&mut self, settled: &[Part]) {
        let size_is_settled = settled.first().is_some_and(|part| part.size().is_some());
        let mut end = usize::MAX;
        if let Some(&Part::Truncate(length)) = settled.first() {
            end = length;
            // The sector that contains the new end must not bring truncated bytes back.
            self.data.truncate(length.saturating_sub(self.data_offset()));
        }
        self.parts.retain(|part| match *part {
            Part::Sector(sector) => {
                (sector as usize) * SECTOR_BYTES < end && settled.binary_search(part).is_err()
            }
            Part::Truncate(_) | Part::Size(_) => !size_is_settled,
        });
    }
}
