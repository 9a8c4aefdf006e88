//! Decodes successive states of one journal, so that a commit costs as much as its frame and not as its file.

use super::journal::{
    BLANK_BLOCK, BLOCK_BYTES, JournalFile, JournalImage, hash_of_blocks, intact_blocks_from,
};
use groundhog_engine::RecordName;
use std::sync::Arc;

/// The changes since the previous state of a journal, if frames were only appended.
pub struct Appended {
    pub first_block: usize,
    pub names: Vec<RecordName>,
}

/// The latest state that was *clean*: whole frames of intact blocks, followed only by blank ones.
#[derive(Debug)]
struct CleanState {
    written_blocks: usize,
    hash: u64,
    length: usize,
    epoch: u64,
    image: Arc<JournalImage>,
}

#[derive(Debug, Default)]
pub struct JournalReader(Option<CleanState>);

impl JournalReader {
    pub fn read(&mut self, file: &JournalFile) -> (Arc<JournalImage>, Option<Appended>) {
        let written = without_blank_blocks(&file.head);
        if let Some(state) = &mut self.0
            && let Some(appended) = state.advance(file, written)
        {
            return (Arc::clone(&state.image), Some(appended));
        }
        let image = Arc::new(JournalImage::decode_padded(&file.head, file.length));
        if let Some(epoch) = epoch_if_clean(written, 0, file.length) {
            let image = Arc::clone(&image);
            let written_blocks = written.len() / BLOCK_BYTES;
            self.0 = Some(CleanState { written_blocks, hash: file.hash, length: file.length, epoch, image });
        }
        (image, None)
    }
}

impl CleanState {
    /// Moves on to a later state, if that is clean and has only gained frames.
    fn advance(&mut self, file: &JournalFile, written: &[u8]) -> Option<Appended> {
        let first_block = self.written_blocks;
        if file.length != self.length
            || file.hash != self.hash.wrapping_add(hash_of_blocks(written, first_block))
        {
            return None;
        }
        let mut names = Vec::new();
        if written.len() > first_block * BLOCK_BYTES {
            epoch_if_clean(written, first_block, file.length).filter(|epoch| *epoch == self.epoch)?;
            names = Arc::make_mut(&mut self.image).append(&intact_blocks_from(written, first_block));
            self.written_blocks = written.len() / BLOCK_BYTES;
            self.hash = file.hash;
        }
        Some(Appended { first_block, names })
    }
}

fn without_blank_blocks(mut bytes: &[u8]) -> &[u8] {
    while let Some(rest) = bytes.strip_suffix(&BLANK_BLOCK) {
        bytes = rest;
    }
    bytes
}

/// The epoch of the blocks from `first_block` on, if they are intact, agree on it and end with a whole frame.
fn epoch_if_clean(written: &[u8], first_block: usize, length: usize) -> Option<u64> {
    let blocks = intact_blocks_from(written, first_block);
    let last = blocks.last()?;
    let end = first_block + blocks.len();
    let is_clean = end * BLOCK_BYTES == written.len()
        && last.frame.end == end
        && last.file_blocks * BLOCK_BYTES == length
        && blocks.iter().all(|block| block.epoch == last.epoch);
    is_clean.then_some(last.epoch)
}

#[cfg(test)]
mod tests {
    use super::super::crc32;
    use super::super::journal::{PUT, REMOVAL};
    use super::*;

    const FILE_BLOCKS: u32 = 8;

    /// The only block of a frame. It changes the record `name`.
    fn block(index: u32, kind: u8, name: u8) -> Vec<u8> {
        let mut body = 1_u64.to_le_bytes().to_vec();
        body.extend([index, index, index + 1, FILE_BLOCKS].map(u32::to_le_bytes).concat());
        body.extend([0, kind]);
        body.extend([name; 20]);
        body.extend([0, 1, index as u8]);
        body.resize(BLOCK_BYTES - 8, 0);
        let magic = b"ghJ\x01";
        [magic, &crc32([magic, &body]).to_le_bytes(), &body[..]].concat()
    }

    #[test]
    fn every_state_decodes_as_it_does_alone() {
        let blocks = [block(0, PUT, 1), block(1, PUT, 2), block(2, REMOVAL, 1), block(3, PUT, 2)].concat();
        let mut damaged = blocks.clone();
        damaged[BLOCK_BYTES + 100] ^= 1;
        let first = |count: usize| blocks[..count * BLOCK_BYTES].to_vec();
        let mut reader = JournalReader::default();
        for (head, is_appended) in
            [(first(1), false), (first(3), true), (damaged, false), (first(4), true), (first(2), false)]
        {
            let file = JournalFile::new(head.into(), FILE_BLOCKS as usize * BLOCK_BYTES);
            let mut whole = file.head.to_vec();
            whole.resize(file.length, BLANK_BLOCK[0]);
            let (image, appended) = reader.read(&file);
            assert_eq!(*image, JournalImage::decode(&whole));
            assert_eq!(appended.is_some(), is_appended);
        }
    }
}
