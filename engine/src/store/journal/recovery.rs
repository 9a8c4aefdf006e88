//! Derives the records from the bytes of a journal, and tells a torn tail from damage.
//!
//! A frame is written only after the one before it is durable, and only over blank blocks. A crash can
//! therefore affect only the last frame, and leaves each of its blocks either intact or blank. Anything else
//! is damage.

use super::block::{BLOCK_BYTES, Block, Entry, FrameHeader, IntactBlock, MIN_FRAME_BLOCKS};
use super::{Records, apply};
use crate::bugs::{Bug, Bugs};
use crate::host::observe::RecordName;
use crate::self_assert;

/// The journal was written in a format that this release does not know.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct UnsupportedFormat;

/// What a journal holds.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Recovered {
    pub records: Records,
    pub epoch: u64,
    /// Whether acknowledged changes to unknown records may be missing.
    pub is_incomplete: bool,
    /// Whether a frame that was never acknowledged was dropped.
    pub has_torn_tail: bool,
}

impl Recovered {
    /// The result for a journal of which nothing is left.
    pub(super) fn lost(pinned: RecordName) -> Self {
        Self { records: [(pinned, Entry::Damaged(None))].into(), is_incomplete: true, ..Self::default() }
    }
}

/// Reads a journal. Every block holds the current value of the record `pinned`.
pub(super) fn recover(bytes: &[u8], pinned: RecordName, bugs: Bugs) -> Result<Recovered, UnsupportedFormat> {
    let blocks = decode_blocks(bytes, bugs)?;
    let Some(last) = blocks.iter().rev().find_map(Block::intact) else { return Ok(Recovered::lost(pinned)) };
    let FrameHeader { epoch, blocks: ref last_frame, file_blocks, is_incomplete } = last.header;
    let is_blank = |block: &Block| matches!(block, Block::Blank);

    // The first frame is flushed before the file gets its name, so no crash can tear it.
    let has_torn_tail =
        last_frame.start > 0 && blocks.iter().take(last_frame.end).skip(last_frame.start).any(is_blank);
    let acknowledged_end = if has_torn_tail { last_frame.start } else { last_frame.end };
    let acknowledged: Vec<&IntactBlock> =
        blocks.iter().take(acknowledged_end).filter_map(Block::intact).collect();
    self_assert!(
        acknowledged.iter().all(|block| block.header.epoch == epoch)
            || bugs.has(Bug::JournalStaleFramesAccepted),
        "a block of an earlier file is replayed"
    );
    let mut records = Records::new();
    for (name, entry) in acknowledged.iter().flat_map(|block| &block.entries) {
        apply(&mut records, *name, entry.clone());
    }

    // A further frame may have been acknowledged, and then garbled or cut off, unless one of the blocks that
    // it would have needed is still blank.
    let may_have_lost_frames = last_frame.end.saturating_add(MIN_FRAME_BLOCKS) <= file_blocks
        && !blocks.iter().skip(last_frame.end).take(MIN_FRAME_BLOCKS).any(is_blank);
    if may_have_lost_frames {
        records.insert(pinned, Entry::Damaged(None));
    } else if let Some((_, entry)) = last.entries.iter().find(|(name, _)| *name == pinned) {
        // This counts even in a torn frame, which may really be an acknowledged one with a lost sector.
        apply(&mut records, pinned, entry.clone());
    }
    let is_incomplete = is_incomplete || may_have_lost_frames || acknowledged.len() < acknowledged_end;
    self_assert!(records.values().all(|entry| *entry != Entry::Removal), "a removed record is kept");
    Ok(Recovered { records, epoch, is_incomplete, has_torn_tail })
}

/// Decodes each block. Those that an earlier file has left in the same place count as garbled.
pub(super) fn decode_blocks(bytes: &[u8], bugs: Bugs) -> Result<Vec<Block>, UnsupportedFormat> {
    let mut blocks: Vec<Block> =
        bytes.chunks(BLOCK_BYTES).enumerate().map(|(index, block)| Block::decode(index, block)).collect();
    if blocks.iter().any(|block| matches!(block, Block::Unsupported)) {
        return Err(UnsupportedFormat);
    }
    let epoch_of = |block: &Block| block.intact().map(|block| block.header.epoch);
    let newest_epoch = blocks.iter().filter_map(epoch_of).max();
    if !bugs.has(Bug::JournalStaleFramesAccepted) {
        for block in blocks.iter_mut().filter(|block| block.intact().is_some()) {
            if epoch_of(block) != newest_epoch {
                *block = Block::Garbled;
            }
        }
    }
    if bugs.has(Bug::JournalTruncatedAtDamage) {
        let from_first_bad = blocks.iter_mut().skip_while(|block| block.intact().is_some());
        from_first_bad.for_each(|block| *block = Block::Blank);
    }
    Ok(blocks)
}
