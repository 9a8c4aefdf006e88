//! A file as stored on the medium: its blocks, its size and its bad sectors.
//!
//! Blocks and size change independently, as on a real disk. A size without its blocks exposes old data or
//! zeros.

use super::choice::RecordContent;
use super::content::Tag;
use bytes::{Bytes, BytesMut};

/// Bytes in a sector: the unit that a power failure cannot tear.
pub const SECTOR_BYTES: usize = 512;

/// A file on the medium.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Platter {
    /// The stored data from offset 0. May be shorter or longer than `size`.
    pub blocks: Bytes,
    pub size: usize,
    /// Sectors that cannot be read, in order.
    pub bad: Vec<u32>,
}

impl Platter {
    /// The file's bytes as a reader would get them if no sector were bad.
    pub fn content(&self) -> Bytes {
        if self.blocks.len() >= self.size {
            return self.blocks.slice(..self.size);
        }
        let mut content = self.blocks.to_vec();
        content.resize(self.size, 0);
        content.into()
    }

    /// Whether every sector below the size can be read.
    pub fn is_readable(&self) -> bool {
        self.bad.iter().all(|sector| *sector as usize * SECTOR_BYTES >= self.size)
    }

    /// Parses the file as a record.
    pub fn found(&self, tag: Tag) -> RecordContent {
        let generation = if self.is_readable() { tag(&self.content()) } else { None };
        generation.map_or(RecordContent::Torn, RecordContent::Generation)
    }

    /// Sets the size and frees everything beyond it.
    pub fn truncate(&mut self, size: usize) {
        shorten(&mut self.blocks, size);
        self.bad.retain(|sector| (*sector as usize) * SECTOR_BYTES < size);
        self.size = size;
    }

    /// Writes one whole sector: `bytes`, then zeros.
    pub fn write_sector(&mut self, sector: u32, bytes: &[u8], bad: bool) {
        assert!(bytes.len() <= SECTOR_BYTES, "one sector at a time");
        let start = sector as usize * SECTOR_BYTES;
        edit(&mut self.blocks, start + bytes.len(), |blocks| {
            let end = blocks.len().min(start + SECTOR_BYTES);
            blocks[start..start + bytes.len()].copy_from_slice(bytes);
            blocks[start + bytes.len()..end].fill(0);
        });
        self.bad.retain(|other| *other != sector);
        if bad {
            self.bad.push(sector);
            self.bad.sort_unstable();
        }
    }
}

/// Pads `bytes` with zeros to `min_length` and edits them in place. The buffer is copied only if it is shared.
pub(super) fn edit(bytes: &mut Bytes, min_length: usize, change: impl FnOnce(&mut [u8])) {
    let mut buffer = BytesMut::from(std::mem::take(bytes));
    buffer.resize(buffer.len().max(min_length), 0);
    change(&mut buffer);
    *bytes = buffer.freeze();
}

/// Pads `bytes` with zeros to `min_length`.
pub(super) fn pad(bytes: &mut Bytes, min_length: usize) {
    if bytes.len() < min_length {
        edit(bytes, min_length, |_| {});
    }
}

/// Unlike [`Bytes::truncate`], this frees the buffer if nothing is left.
pub(super) fn shorten(bytes: &mut Bytes, max_length: usize) {
    if max_length == 0 {
        *bytes = Bytes::new();
    }
    bytes.truncate(max_length);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn platter(blocks: &[u8], size: usize) -> Platter {
        Platter { blocks: Bytes::copy_from_slice(blocks), size, bad: Vec::new() }
    }

    #[test]
    fn content_is_padded_or_truncated_to_the_size() {
        assert_eq!(platter(b"ab", 4).content(), &b"ab\0\0"[..]);
        assert_eq!(platter(b"abcd", 2).content(), &b"ab"[..]);
        assert_eq!(platter(b"", 0).content(), &b""[..]);
    }

    #[test]
    fn old_blocks_remain_visible_if_the_file_was_not_truncated() {
        let mut after = platter(&[7; 600], 600);
        after.write_sector(0, b"new", false);
        let mut expected = vec![0; 600];
        expected[..3].copy_from_slice(b"new");
        expected[512..].fill(7);
        assert_eq!(after.content(), expected);
    }

    #[test]
    fn truncation_frees_blocks_so_that_growing_again_reads_zeros() {
        let mut platter = platter(&[7; 600], 600);
        platter.truncate(0);
        platter.size = 4;
        assert_eq!(platter.content(), &[0; 4][..]);
    }

    #[test]
    fn rewriting_or_truncating_a_bad_sector_repairs_it() {
        let mut bad = platter(&[7; 1024], 1024);
        bad.write_sector(1, &[8; 512], true);
        assert!(!bad.is_readable());
        let mut written = bad.clone();
        written.write_sector(1, &[9; 512], false);
        assert!(written.is_readable());
        bad.truncate(0);
        bad.size = 1024;
        assert!(bad.is_readable());
    }
}
