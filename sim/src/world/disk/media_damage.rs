//! Damage to durable data, independent of any operation on the damaged file.
//!
//! Readers see the damage unless the page cache has newer data. Rewriting the sector repairs it.

use super::content::{FileContent, flip};
use super::{Disk, SECTOR_BYTES};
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
        content.durable.blocks = flip(&content.durable.blocks, bit);
        let sector = (bit / 8) as u32 / SECTOR_BYTES as u32;
        content.expose_sector(sector);
        self.record_media_damage(inode, sector, (EffectCause::Operator, EffectKind::Corrupted), before);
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
        if let Err(index) = content.durable.bad.binary_search(&sector) {
            content.durable.bad.insert(index, sector);
        }
        content.refresh_record();
        self.record_media_damage(inode, sector, (EffectCause::Operator, EffectKind::Unreadable), before);
        true
    }

    fn visible_file_inode(&self, path: &DiskPath) -> Option<u32> {
        self.inode_at(path).filter(|inode| !self.is_directory(*inode))
    }

    /// Overwrites a durable sector of a file other than `inode`, as a misdirected write does. `index` selects
    /// among the sectors of all other files, modulo their number. Does nothing if there are none.
    pub(super) fn overwrite_elsewhere(&mut self, inode: u32, index: u64, bytes: &[u8]) {
        let sectors = |content: &FileContent| content.durable.blocks.len().div_ceil(SECTOR_BYTES) as u64;
        let others = self.inodes.iter().filter(|(id, _)| *id != inode);
        let others = others.filter_map(|(id, other)| Some((id, sectors(other.file.as_ref()?))));
        let others: Vec<(u32, u64)> = others.collect();
        let all: u64 = others.iter().map(|(_, sectors)| sectors).sum();
        let Some(mut index) = index.checked_rem(all) else { return };
        for (other, sectors) in others {
            if index < sectors {
                let content = self.content_mut(other);
                let before = content.version();
                content.durable.write_sector(index as u32, bytes, false);
                // The sector may reach beyond the end of the file, which shows if the file grows.
                content.may_diverge = true;
                content.expose_sector(index as u32);
                return self.record_media_damage(
                    other,
                    index as u32,
                    (EffectCause::MisdirectedWrite, EffectKind::Corrupted),
                    before,
                );
            }
            index -= sectors;
        }
    }

    /// Ends the disk's faults at quiescence. Bad sectors become readable again with the data last written to
    /// them, and earlier flush errors are no longer reported. Other damage remains.
    pub fn heal(&mut self) {
        self.handles.values_mut().for_each(|open| open.owes_error = false);
        for content in self.inodes.values_mut().filter_map(|inode| inode.file.as_mut()) {
            if !content.durable.bad.is_empty() {
                content.durable.bad = Vec::new();
                content.refresh_record();
                self.history.mend_sectors(content.number);
            }
        }
    }
}
