//! Decodes a guard's journal into records, so that invariants can treat it like a store of files.
//!
//! This follows `docs/reference/journal.md` and shares no logic with the engine, so that a mistake in the
//! engine's recovery is noticed.

use super::{Effect, EffectKind, FileVersion, crc32, guard_values};
use crate::ledger::view::RecordImage;
use bytes::{Buf, Bytes};
use groundhog_engine::RecordName;
use groundhog_engine::guard::record::OWN_KEY;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::store::name::{JOURNAL, JOURNAL_TEMPORARY};
use rustc_hash::FxBuildHasher;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

pub const BLOCK_BYTES: usize = 512;
pub(crate) const BLANK: u8 = 0xa5;
pub const BLANK_BLOCK: [u8; BLOCK_BYTES] = [BLANK; BLOCK_BYTES];
pub const PUT: u8 = 1;
pub const REMOVAL: u8 = 2;

pub static LEASE: LazyLock<RecordName> = LazyLock::new(|| name_of(OWN_KEY.as_bytes()));

/// The name of the record with this storage key.
pub fn name_of(key: &[u8]) -> RecordName {
    RecordName(*Sha256::digest(key).first_chunk().expect("a digest has 32 bytes"))
}

/// Whether the path is a journal, or a new one that is about to be renamed into place.
pub(crate) fn is_journal(path: &DiskPath) -> bool {
    matches!(path.name(), JOURNAL | JOURNAL_TEMPORARY)
}

/// The bytes of a journal: `head`, and then blank blocks up to `length`.
#[derive(Clone, Debug, Default)]
pub struct JournalFile {
    pub head: Bytes,
    pub length: usize,
    /// The [`hash_of_blocks`] of `head`, with which a reader notices a change without reading it all again.
    pub(crate) hash: u64,
}

impl JournalFile {
    pub(crate) fn new(head: Bytes, length: usize) -> Self {
        Self { hash: hash_of_blocks(&head, 0), head, length }
    }
}

/// The sum of the hashes of the blocks from `first_block` on. Blank ones count as 0.
pub(crate) fn hash_of_blocks(bytes: &[u8], first_block: usize) -> u64 {
    let blocks = bytes.chunks(BLOCK_BYTES).enumerate().skip(first_block);
    let written = blocks.filter(|(_, block)| **block != BLANK_BLOCK);
    written.map(|block| FxBuildHasher.hash_one(block)).fold(0, u64::wrapping_add)
}

/// What a correct guard recovers from a journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalImage {
    /// No image is `Absent`.
    records: BTreeMap<RecordName, RecordImage>,
    /// Whether changes may be missing, so that every peer must be quarantined.
    is_incomplete: bool,
}

/// A block with a valid checksum.
pub struct Block<'a> {
    pub epoch: u64,
    pub index: usize,
    pub frame: Range<usize>,
    pub file_blocks: usize,
    pub is_incomplete: bool,
    pub entries: &'a [u8],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Entry<'a> {
    pub kind: u8,
    pub name: RecordName,
    pub key: &'a [u8],
    pub value: &'a [u8],
}

impl<'a> Block<'a> {
    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let mut rest = bytes.strip_prefix(b"ghJ\x01").filter(|_| bytes.len() == BLOCK_BYTES)?;
        let checksum = rest.get_u32_le();
        (crc32([&bytes[..4], rest]) == checksum).then(|| Self {
            epoch: rest.get_u64_le(),
            index: rest.get_u32_le() as usize,
            frame: rest.get_u32_le() as usize..rest.get_u32_le() as usize,
            file_blocks: rest.get_u32_le() as usize,
            is_incomplete: rest.get_u8() != 0,
            entries: rest,
        })
    }

    pub fn entries(&self) -> impl Iterator<Item = Entry<'a>> {
        let mut rest = self.entries;
        std::iter::from_fn(move || {
            let kind = rest.try_get_u8().ok().filter(|kind| *kind != 0)?;
            let name = RecordName(rest.split_off(..20)?.try_into().ok()?);
            let &[key_bytes, value_bytes] = rest.split_off(..2)? else { return None };
            let key = rest.split_off(..usize::from(key_bytes))?;
            Some(Entry { kind, name, key, value: rest.split_off(..usize::from(value_bytes))? })
        })
    }
}

/// The blocks that have a valid checksum and are at their own index.
pub fn intact_blocks(file: &[u8]) -> Vec<Block<'_>> {
    intact_blocks_from(file, 0)
}

pub fn intact_blocks_from(file: &[u8], first_block: usize) -> Vec<Block<'_>> {
    let in_place = |(index, sector)| Block::parse(sector).filter(|block| block.index == index);
    file.chunks(BLOCK_BYTES).enumerate().skip(first_block).filter_map(in_place).collect()
}

/// The newest entry of each record in the `acknowledged` blocks. That of the lease is in the `last` block, even if
/// its frame is torn.
fn newest_entries(last: &Block<'_>, acknowledged: &[Block<'_>]) -> BTreeMap<RecordName, RecordImage> {
    let lease = last.entries().filter(|entry| entry.name == *LEASE);
    let mut records = BTreeMap::new();
    for Entry { name, kind, value, .. } in lease.chain(acknowledged.iter().rev().flat_map(Block::entries)) {
        records.entry(name).or_insert_with(|| match kind {
            // The value is copied, because a slice would keep the whole file in memory.
            PUT => RecordImage::Whole { generation: 0, value: Bytes::copy_from_slice(value) },
            REMOVAL => RecordImage::Absent,
            _ => RecordImage::Torn,
        });
    }
    records
}

impl JournalImage {
    /// The image of a journal that has existed, and of which nothing is left.
    pub fn lost() -> Self {
        Self { records: [(*LEASE, RecordImage::Torn)].into(), is_incomplete: true }
    }

    pub fn decode(file: &[u8]) -> Self {
        Self::decode_padded(file, file.len())
    }

    /// Decodes the fields of a [`JournalFile`].
    pub fn decode_padded(head: &[u8], length: usize) -> Self {
        let is_blank = |index: usize| match head.chunks(BLOCK_BYTES).nth(index) {
            Some(sector) => sector == BLANK_BLOCK,
            None => index < length / BLOCK_BYTES,
        };
        let mut blocks = intact_blocks(head);
        let epoch = blocks.iter().map(|block| block.epoch).max();
        blocks.retain(|block| Some(block.epoch) == epoch);
        let Some(last) = blocks.last() else { return Self::lost() };

        let Range { start, end } = last.frame;
        let is_torn = start > 0 && (start..end).any(is_blank);
        let acknowledged_end = if is_torn { start } else { end };
        let acknowledged = &blocks[..blocks.partition_point(|block| block.index < acknowledged_end)];
        let is_tail_lost = end + 2 <= last.file_blocks && !is_blank(end) && !is_blank(end + 1);

        let mut records = newest_entries(last, acknowledged);
        records.retain(|_, image| *image != RecordImage::Absent);
        if is_tail_lost {
            records.insert(*LEASE, RecordImage::Torn);
        }
        let is_incomplete = last.is_incomplete || is_tail_lost || acknowledged.len() < acknowledged_end;
        Self { records, is_incomplete }
    }

    /// Applies whole frames that follow an undamaged journal, and returns the names in them.
    pub(super) fn append(&mut self, blocks: &[Block<'_>]) -> Vec<RecordName> {
        let Some(last) = blocks.last() else { return Vec::new() };
        self.is_incomplete = last.is_incomplete;
        let entries = newest_entries(last, blocks);
        let names = entries.keys().copied().collect();
        for (name, image) in entries {
            match image {
                RecordImage::Absent => self.records.remove(&name),
                image => self.records.insert(name, image),
            };
        }
        names
    }

    /// A record after the import of its file. A missing file with a marker is `Torn`.
    pub fn merged_entry(&self, name: RecordName, file: &RecordImage) -> RecordImage {
        guard_values::merge(&self.entry(name), file, name == *LEASE)
    }

    /// The highest epoch among the intact blocks of `file`.
    pub fn epoch(file: &[u8]) -> Option<u64> {
        intact_blocks(file).iter().map(|block| block.epoch).max()
    }

    pub const fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    /// The names of the records, in order.
    pub fn names(&self) -> impl ExactSizeIterator<Item = RecordName> {
        self.records.keys().copied()
    }

    /// The latest version of a record that is left, even if a newer one may be missing.
    pub fn entry(&self, name: RecordName) -> RecordImage {
        self.records.get(&name).cloned().unwrap_or(RecordImage::Absent)
    }

    /// The file that would protect as well as this journal does. An incomplete journal quarantines each peer,
    /// as a torn file does.
    pub(crate) fn record(&self, name: RecordName) -> RecordImage {
        if self.is_incomplete && name != *LEASE { RecordImage::Torn } else { self.entry(name) }
    }
}

impl FileVersion {
    /// Replaces the bytes of a journal with its records, which take much less memory.
    pub(crate) fn decode_journal(self) -> Self {
        match self {
            Self::Content(bytes) => Self::Journal(Arc::new(JournalImage::decode(&bytes))),
            version => version,
        }
    }
}

impl Effect {
    /// What this effect on a journal did to one of its records. `None` if it left the record as it was.
    pub(crate) fn on_journal_record(&self, name: RecordName) -> Option<Self> {
        let project = |version: &FileVersion| match version {
            FileVersion::Journal(journal) => journal.record(name),
            version => version.record(),
        };
        let lost = project(&self.lost);
        let left = project(&self.left);
        // What a change that is not durable leaves is still open.
        let is_affected = lost != left || matches!(self.kind, EffectKind::NotDurable(_));
        is_affected.then(|| Self {
            lost: FileVersion::JournalRecord(lost),
            left: FileVersion::JournalRecord(left),
            ..self.clone()
        })
    }
}
