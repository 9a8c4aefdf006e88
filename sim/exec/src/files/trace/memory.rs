//! Tracks which addresses of a process map which files, to find what an msync flushes.
//!
//! `munmap` and `execve` need no tracing: an msync of unmapped memory fails, and a new mapping replaces what
//! was recorded for its addresses.

use crate::files::directory::FileId;
use std::ops::Range;

/// The kernel rounds lengths up to whole pages.
const PAGE_BYTES: u64 = 4_096;

/// A mapping of a file on the node's disk.
#[derive(Clone)]
pub struct Region {
    pub addresses: Range<u64>,
    pub file: FileId,
    /// The offset in the file of the first address.
    pub offset: u64,
    /// Linux's msync skips private mappings, and shared ones of a file that was opened read-only.
    pub can_flush: bool,
}

impl Region {
    /// The offsets in the file that it maps.
    pub const fn offsets(&self) -> Range<u64> {
        self.offset..self.offset.saturating_add(self.addresses.end - self.addresses.start)
    }

    /// The part of this region at the addresses `within`, if there is one.
    fn part(&self, within: &Range<u64>) -> Option<Self> {
        let addresses = self.addresses.start.max(within.start)..self.addresses.end.min(within.end);
        let offset = self.offset.saturating_add(addresses.start - self.addresses.start);
        (!addresses.is_empty()).then_some(Self { addresses, offset, ..*self })
    }
}

/// The addresses of the pages that hold `length` bytes from `start`.
pub const fn pages(start: u64, length: u64) -> Range<u64> {
    start..start.saturating_add(length.div_ceil(PAGE_BYTES).saturating_mul(PAGE_BYTES))
}

/// The file mappings of one process.
#[derive(Clone, Default)]
pub struct AddressSpace {
    /// In order of address, without overlaps.
    regions: Vec<Region>,
}

impl AddressSpace {
    /// Replaces whatever was mapped at `addresses`. `region` is `None` if the new mapping is not of a
    /// file on the node's disk.
    pub fn replace(&mut self, addresses: &Range<u64>, region: Option<Region>) {
        let mut regions = self.within(&(0..addresses.start));
        regions.extend(region);
        regions.extend(self.within(&(addresses.end..u64::MAX)));
        self.regions = regions;
    }

    /// The parts of all regions at these addresses.
    pub fn within(&self, addresses: &Range<u64>) -> Vec<Region> {
        self.regions.iter().filter_map(|region| region.part(addresses)).collect()
    }
}
