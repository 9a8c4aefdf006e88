//! Checks the bytes of an undamaged journal against the format in `docs/reference/journal.md`.
//!
//! Recovery tolerates much that a writer must never produce, and some of it matters only after damage.

use groundhog_core::ledger::effects::JournalFile;
use groundhog_core::ledger::effects::journal::{
    BLANK_BLOCK, BLOCK_BYTES, Block, Entry, LEASE, PUT, REMOVAL, intact_blocks, intact_blocks_from, name_of,
};

const DAMAGED: u8 = 3;
const ENTRY_HEADER_BYTES: usize = 23;
const MAX_ENTRY_BYTES: usize = 239;
const MIN_FRAME_BLOCKS: usize = 2;
const ROOM_PER_FIRST_FRAME: usize = 4;
const MAX_ROOM_GROWTH: usize = 16;

/// What is wrong with a journal, as a phrase that follows "a journal".
type Defect = &'static str;

fn require(holds: bool, defect: Defect) -> Result<(), Defect> {
    if holds { Ok(()) } else { Err(defect) }
}

/// Checks a journal to which one frame has just been written, and returns its epoch. `earlier_epoch` is the
/// epoch before that frame.
pub(super) fn check(
    file: &JournalFile,
    spare_bytes: u32,
    earlier_epoch: Option<u64>,
    has_lacked_space: bool,
) -> Result<u64, Defect> {
    let blocks = intact_blocks(&file.head);
    let first = blocks.first().ok_or("without an intact block")?;
    let mut unused = file.head[blocks.len() * BLOCK_BYTES..].chunks(BLOCK_BYTES);
    require(unused.all(|block| block == BLANK_BLOCK), "that is not intact blocks followed by blank ones")?;
    check_frames(first, &blocks, file.length)?;
    let is_new_file = first.frame.end == blocks.len();
    require(!is_new_file || Some(first.epoch) > earlier_epoch, "whose compaction has not raised the epoch")?;
    let [least, most] = [1, MAX_ROOM_GROWTH].map(|growth| file_blocks(first, spare_bytes, growth));
    let least = if has_lacked_space { first.frame.end } else { least };
    require((least..=most).contains(&first.file_blocks), "with the wrong room for commits")?;
    Ok(first.epoch)
}

/// Like [`check`], if the intact blocks from `first_block` on were appended to a journal that had passed.
pub(super) fn check_appended(file: &JournalFile, first_block: usize) -> Result<(), Defect> {
    let blocks = intact_blocks_from(&file.head, first_block - 1);
    check_frames(&blocks[0], &blocks[1..], file.length)
}

/// `earlier` is the first of the `blocks`, or the one before them.
fn check_frames(earlier: &Block<'_>, blocks: &[Block<'_>], length: usize) -> Result<(), Defect> {
    let is_of_file =
        |block: &Block<'_>| block.epoch == earlier.epoch && block.file_blocks * BLOCK_BYTES == length;
    require(blocks.iter().all(is_of_file), "in which a block has the wrong epoch or file length")?;
    let frames: Vec<&[Block<'_>]> = blocks.chunk_by(|a, b| a.frame == b.frame).collect();
    for frame in &frames {
        let indices = frame[0].index..frame[0].index + frame.len();
        require(frame[0].frame == indices, "in which a frame has the wrong bounds")?;
        require(frame.len() >= MIN_FRAME_BLOCKS, "with a frame of one block")?;
    }
    let newest_first = blocks.iter().rev().chain([earlier]);
    let lease = newest_first.flat_map(Block::entries).find(|entry| entry.name == *LEASE);
    let last_frame = frames.last().copied().unwrap_or_default();
    for block in last_frame {
        require(block.is_incomplete == last_frame[0].is_incomplete, "whose blocks disagree on a quarantine")?;
        require(lease.is_none() || block.entries().next() == lease, "in which a block lacks the lease")?;
        check_entries(block)?;
    }
    Ok(())
}

/// The length of a file that starts with `first`, if the configured room has grown by this factor.
fn file_blocks(first: &Block<'_>, spare_bytes: u32, growth: usize) -> usize {
    let spare_blocks = (spare_bytes as usize).div_ceil(BLOCK_BYTES);
    first.frame.end + (spare_blocks * growth).max(first.frame.end * ROOM_PER_FIRST_FRAME)
}

fn first_block(file: &JournalFile) -> Option<Block<'_>> {
    intact_blocks(file.head.get(..BLOCK_BYTES)?).pop()
}

/// Whether the compaction that writes this file asks for more than the least room.
pub(super) fn has_extra_room(file: &JournalFile, spare_bytes: u32) -> bool {
    first_block(file).is_some_and(|first| first.file_blocks > file_blocks(&first, spare_bytes, 1))
}

/// Whether the room that the latest compaction left has grown as far as it may.
pub(super) fn has_most_room(file: &JournalFile, spare_bytes: u32) -> bool {
    let is_largest =
        |first: Block<'_>| first.file_blocks == file_blocks(&first, spare_bytes, MAX_ROOM_GROWTH);
    has_extra_room(file, spare_bytes) && first_block(file).is_some_and(is_largest)
}

fn check_entries(block: &Block<'_>) -> Result<(), Defect> {
    let mut used_bytes = 0;
    for Entry { kind, name, key, value } in block.entries() {
        let is_valid = match kind {
            PUT => name_of(key) == name,
            REMOVAL => key.is_empty() && value.is_empty(),
            DAMAGED => (key.is_empty() || name_of(key) == name) && value.is_empty(),
            _ => false,
        };
        let length = ENTRY_HEADER_BYTES + key.len() + value.len();
        require(is_valid && length <= MAX_ENTRY_BYTES, "with a malformed entry")?;
        used_bytes += length;
    }
    require(block.entries[used_bytes..].iter().all(|byte| *byte == 0), "with bytes after a block's entries")
}
