//! Damage to durable data, independent of any operation on the damaged file.
//!
//! Readers see the damage unless the page cache has newer data. Rewriting the sector repairs it. Each damage
//! is recorded for the invariants, with the version of the file that a reader would have seen before.
//!
//! Damage that a plan orders directly is recorded with the cause `Operator`, which stands for any change from
//! outside the node's program.

use super::{Disk, InodeId, SECTOR_BYTES};
use crate::ledger::effects::{EffectCause, EffectKind};
use groundhog_engine::host::disk::DiskPath;

impl Disk {
    /// Flips a bit of a file's durable content. `bit` is taken modulo the number of bits. Returns `false` if
    /// the file is missing or has no durable data.
    pub fn flip_bit(&mut self, path: &DiskPath, bit: u64) -> bool {
        let Some(inode) = self.visible_file_inode(path) else { return false };
        let content = self.content_mut(inode);
        let before = content.version();
        if content.durable.blocks.is_empty() {
            return false;
        }
        let bit = bit % (content.durable.blocks.len() as u64 * 8);
        let offset = (bit / 8) as usize;
        let flipped = content.durable.blocks.read(offset..offset + 1)[0] ^ (1 << (bit % 8));
        content.durable.blocks.write(offset, &[flipped]);
        let sector = (offset / SECTOR_BYTES) as u32;
        // Let readers see the damaged sector, unless the page cache has newer data for it.
        content.expose_sector(sector);
        self.record_media_damage(inode, sector, EffectCause::Operator, EffectKind::Corrupted, before);
        true
    }

    /// Makes a sector of a file unreadable. `sector` is taken modulo the number of sectors. Returns `false`
    /// if the file is missing or has no durable sectors.
    pub fn break_sector(&mut self, path: &DiskPath, sector: u32) -> bool {
        let Some(inode) = self.visible_file_inode(path) else { return false };
        let content = self.content_mut(inode);
        let before = content.version();
        let sectors = content.durable.size.div_ceil(SECTOR_BYTES) as u32;
        if sectors == 0 {
            return false;
        }
        let sector = sector % sectors;
        if let Err(index) = content.durable.bad_sectors.binary_search(&sector) {
            content.durable.bad_sectors.insert(index, sector);
        }
        // The file caches its durable content parsed as a record, and that is now out of date.
        content.refresh_durable_record();
        self.record_media_damage(inode, sector, EffectCause::Operator, EffectKind::Unreadable, before);
        true
    }

    fn visible_file_inode(&self, path: &DiskPath) -> Option<InodeId> {
        self.inode_at(path).filter(|inode| !self.is_directory(*inode))
    }

    /// Overwrites a durable sector of a file other than `intended_file`, as a misdirected write does.
    /// `sector_index` selects among the sectors of all other files, modulo their number. Does nothing if
    /// there are none.
    pub(super) fn overwrite_elsewhere(&mut self, intended_file: InodeId, sector_index: u64, bytes: &[u8]) {
        let mut sector_counts: Vec<(InodeId, u64)> = Vec::new();
        for (id, inode) in self.inodes.iter().filter(|(id, _)| *id != intended_file) {
            if let Some(content) = &inode.file {
                sector_counts.push((id, content.durable.blocks.len().div_ceil(SECTOR_BYTES) as u64));
            }
        }
        let total_sectors: u64 = sector_counts.iter().map(|(_, count)| count).sum();
        let Some(mut sector_index) = sector_index.checked_rem(total_sectors) else { return };
        for (victim, sector_count) in sector_counts {
            if sector_index < sector_count {
                return self.overwrite_sector(victim, sector_index as u32, bytes);
            }
            sector_index -= sector_count;
        }
    }

    /// Stores the data of a misdirected write in one sector of a file, and records the damage.
    fn overwrite_sector(&mut self, inode: InodeId, sector: u32, bytes: &[u8]) {
        let content = self.content_mut(inode);
        let before = content.version();
        content.durable.write_sector(sector, bytes);
        // The medium may now differ from the page cache. The sector can reach beyond the end of the file, and
        // those bytes become visible if the file grows.
        content.may_diverge = true;
        content.expose_sector(sector);
        self.record_media_damage(inode, sector, EffectCause::MisdirectedWrite, EffectKind::Corrupted, before);
    }

    /// Ends the disk's faults when the run enters its final, fault-free phase. Bad sectors become readable
    /// again with the data last written to them, and earlier flush errors are no longer reported. Other
    /// damage remains.
    pub(crate) fn heal(&mut self) {
        self.handles.values_mut().for_each(|open| open.has_unreported_error = false);
        for content in self.inodes.values_mut().filter_map(|inode| inode.file.as_mut()) {
            if !content.durable.bad_sectors.is_empty() {
                content.durable.bad_sectors = Vec::new();
                content.refresh_durable_record();
                self.history.forget_bad_sectors(content.inode_number);
            }
        }
    }
}
