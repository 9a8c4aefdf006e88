//! Damage at rest: to what is durable, whoever is or is not at work.
//!
//! Promise: a reader sees the damage where the page cache has nothing newer, and it ends when the place is written again.

use super::content::{FileContent, flip};
use super::{Disk, SECTOR_BYTES};
use crate::ledger::effects::{EffectCause, EffectKind};
use groundhog_engine::host::disk::DiskPath;

impl Disk {
    /// Flips one bit of the durable content of the file under this path, modulo its number of bits. Gives whether there
    /// was one.
    pub fn flip_bit(&mut self, path: &DiskPath, bit: u64) -> bool {
        let Some(inode) = self.visible_file_inode(path) else { return false };
        let content = self.content_mut(inode);
        let before = content.version();
        if content.base.blocks.is_empty() {
            return false;
        }
        let bit = bit % (content.base.blocks.len() as u64 * 8);
        content.base.blocks = flip(&content.base.blocks, bit);
        let sector = (bit / 8) as u32 / SECTOR_BYTES as u32;
        content.show(sector);
        self.record_media_damage(inode, sector, (EffectCause::Operator, EffectKind::Corrupted), before);
        true
    }

    /// Makes one sector of the file under this path unreadable, modulo its number of sectors. Gives whether there was one.
    pub fn break_sector(&mut self, path: &DiskPath, sector: u32) -> bool {
        let Some(inode) = self.visible_file_inode(path) else { return false };
        let content = self.content_mut(inode);
        let before = content.version();
        let sectors = content.base.size.div_ceil(SECTOR_BYTES) as u32;
        if sectors == 0 {
            return false;
        }
        let sector = sector % sectors;
        if let Err(place) = content.base.bad.binary_search(&sector) {
            content.base.bad.insert(place, sector);
        }
        content.found_anew();
        self.record_media_damage(inode, sector, (EffectCause::Operator, EffectKind::Unreadable), before);
        true
    }

    fn visible_file_inode(&self, path: &DiskPath) -> Option<u32> {
        self.inode_at(path).filter(|inode| !self.is_directory(*inode))
    }

    /// Overwrites one durable sector of another file than `inode`, as a misdirected write does: `place` says which, modulo their
    /// number. Nothing where no other file has any.
    pub(super) fn overwrite_elsewhere(&mut self, inode: u32, place: u64, bytes: &[u8]) {
        let sectors = |content: &FileContent| content.base.blocks.len().div_ceil(SECTOR_BYTES) as u64;
        let others = self.inodes.iter().filter(|(id, _)| *id != inode);
        let others = others.filter_map(|(id, other)| Some((id, sectors(other.file.as_ref()?))));
        let others: Vec<(u32, u64)> = others.collect();
        let all: u64 = others.iter().map(|(_, sectors)| sectors).sum();
        let Some(mut place) = place.checked_rem(all) else { return };
        for (other, sectors) in others {
            if place < sectors {
                let content = self.content_mut(other);
                let before = content.version();
                content.base.write_sector(place as u32, bytes, false);
                // The sector may reach beyond the end of the file, which shows if the file grows.
                content.loses = true;
                content.show(place as u32);
                return self.record_media_damage(
                    other,
                    place as u32,
                    (EffectCause::MisdirectedWrite, EffectKind::Corrupted),
                    before,
                );
            }
            place -= sectors;
        }
    }

    /// Every fault ends (quiescence): each sector is readable again, with what was written there, and nobody is told any
    /// more of a flush that failed before. What was damaged otherwise stays so.
    pub fn heal(&mut self) {
        self.handles.values_mut().for_each(|open| open.owes_error = false);
        for content in self.inodes.values_mut().filter_map(|inode| inode.file.as_mut()) {
            if !content.base.bad.is_empty() {
                content.base.bad = Vec::new();
                content.found_anew();
                self.history.mend_sectors(content.number);
            }
        }
    }
}
