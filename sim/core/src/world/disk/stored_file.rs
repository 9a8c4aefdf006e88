//! A file as stored on the medium: its blocks, its size and its bad sectors.
//!
//! Blocks and size change independently, as on a real disk. A size without its blocks exposes old data or
//! zeros. This type holds both the durable state of a file and a result of a simulated power failure.

use super::choice::RecordContent;
use super::content::Tag;
use super::file_bytes::FileBytes;
use crate::sorted::SharedSort;

/// Bytes in a sector: the unit that a power failure cannot tear.
pub const SECTOR_BYTES: usize = 512;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct StoredFile {
    /// The stored data from offset 0. May be shorter or longer than `size`.
    pub blocks: FileBytes,
    /// The length of the file in bytes.
    pub size: usize,
    /// The indices of the sectors that cannot be read, sorted.
    pub bad_sectors: Vec<u32>,
}

impl StoredFile {
    /// The file's bytes as a reader would get them if no sector were bad.
    pub fn content(&self) -> FileBytes {
        let mut content = self.blocks.clone();
        content.resize(self.size);
        content
    }

    /// Whether every sector below the size can be read.
    pub fn is_readable(&self) -> bool {
        self.bad_sectors.iter().all(|sector| *sector as usize * SECTOR_BYTES >= self.size)
    }

    /// Parses the file as a record. `tag` returns the generation (the version) of a complete record, and
    /// `None` for any other content. No record is as large as a sparse or padded file.
    pub fn parse_record(&self, tag: Tag) -> RecordContent {
        let generation = match self.content() {
            FileBytes::Dense(bytes) if self.is_readable() => tag(&bytes),
            _ => None,
        };
        generation.map_or(RecordContent::Torn, RecordContent::Generation)
    }

    /// Sets the size and frees everything beyond it.
    pub fn truncate(&mut self, size: usize) {
        self.blocks.shorten(size);
        self.bad_sectors.retain(|sector| (*sector as usize) * SECTOR_BYTES < size);
        self.size = size;
    }

    /// Writes one whole sector: `bytes`, then zeros. This repairs a bad sector.
    pub fn write_sector(&mut self, sector: u32, bytes: &[u8]) {
        assert!(bytes.len() <= SECTOR_BYTES, "one sector at a time");
        let start = sector as usize * SECTOR_BYTES;
        self.blocks.write(start, bytes);
        let data_end = start + bytes.len();
        let end = self.blocks.len().min(start + SECTOR_BYTES);
        if data_end < end {
            self.blocks.write(data_end, &[0; SECTOR_BYTES][..end - data_end]);
        }
        self.bad_sectors.retain(|other| *other != sector);
    }

    /// Writes one whole sector that cannot be read back.
    pub fn write_bad_sector(&mut self, sector: u32, bytes: &[u8]) {
        self.write_sector(sector, bytes);
        self.bad_sectors.push(sector);
        self.bad_sectors.order();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    const OLD_BYTE: u8 = 7;
    /// A length that ends within the second sector.
    const LENGTH: usize = 600;

    fn stored_file(blocks: &[u8], size: usize) -> StoredFile {
        StoredFile { blocks: Bytes::copy_from_slice(blocks).into(), size, bad_sectors: Vec::new() }
    }

    #[test]
    fn content_is_padded_or_truncated_to_the_size() {
        assert_eq!(stored_file(b"ab", 4).content().to_bytes(), &b"ab\0\0"[..]);
        assert_eq!(stored_file(b"abcd", 2).content().to_bytes(), &b"ab"[..]);
        assert_eq!(stored_file(b"", 0).content().to_bytes(), &b""[..]);
    }

    #[test]
    fn old_blocks_remain_visible_if_the_file_was_not_truncated() {
        let mut file = stored_file(&[OLD_BYTE; LENGTH], LENGTH);
        // This pads the first sector with zeros. The second sector keeps its old bytes.
        file.write_sector(0, b"new");
        let mut expected = vec![0; LENGTH];
        expected[..3].copy_from_slice(b"new");
        expected[SECTOR_BYTES..].fill(OLD_BYTE);
        assert_eq!(file.content().to_bytes(), expected);
    }

    #[test]
    fn truncation_frees_blocks_so_that_growing_again_reads_zeros() {
        let mut file = stored_file(&[OLD_BYTE; LENGTH], LENGTH);
        file.truncate(0);
        file.size = 4;
        assert_eq!(file.content().to_bytes(), &[0; 4][..]);
    }

    #[test]
    fn rewriting_or_truncating_a_bad_sector_repairs_it() {
        let mut damaged = stored_file(&[OLD_BYTE; 2 * SECTOR_BYTES], 2 * SECTOR_BYTES);
        damaged.write_bad_sector(1, &[8; SECTOR_BYTES]);
        assert!(!damaged.is_readable());

        let mut rewritten = damaged.clone();
        rewritten.write_sector(1, &[9; SECTOR_BYTES]);
        assert!(rewritten.is_readable());

        damaged.truncate(0);
        damaged.size = 2 * SECTOR_BYTES;
        assert!(damaged.is_readable());
    }
}
