//! Encodes and decodes the blocks of a journal. `docs/reference/journal.md` gives the format.

use crate::host::observe::RecordName;
use crate::self_assert;
use crate::store::Record;
use bytes::{Buf, BufMut, Bytes};
use std::ops::Range;
use std::sync::Arc;

/// The length of a block. It is one sector, which a power failure cannot tear.
pub(super) const BLOCK_BYTES: usize = 512;

/// Every byte of a block that no frame has used yet. It is not zero, so that a zeroed sector counts as damage.
pub(super) const BLANK: u8 = 0xa5;

/// A frame has at least this many blocks, so that the pinned record survives the loss of any one.
pub(super) const MIN_FRAME_BLOCKS: usize = 2;

const MAGIC: [u8; 3] = *b"ghJ";
const VERSION: u8 = 1;
const CHECKSUM: Range<usize> = 4..8;
const HEADER_BYTES: usize = 33;
pub(super) const PAYLOAD_BYTES: usize = BLOCK_BYTES - HEADER_BYTES;

/// The kind, the name and two lengths.
const ENTRY_HEADER_BYTES: usize = 23;

/// Any entry must fit into a block together with the pinned one.
pub(super) const MAX_ENTRY_BYTES: usize = PAYLOAD_BYTES / 2;

const END_OF_ENTRIES: u8 = 0;
const PUT: u8 = 1;
const REMOVAL: u8 = 2;
const DAMAGED: u8 = 3;

/// What a block states about one record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Entry {
    Put(Record),
    Removal,
    /// The record's value is lost. This holds its storage key, if that is known.
    Damaged(Option<Arc<str>>),
}

impl Entry {
    pub(super) const fn record(&self) -> Option<&Record> {
        match self {
            Self::Put(record) => Some(record),
            Self::Removal | Self::Damaged(_) => None,
        }
    }

    pub(super) const fn storage_key(&self) -> Option<&Arc<str>> {
        match self {
            Self::Put(record) => Some(&record.storage_key),
            Self::Removal => None,
            Self::Damaged(key) => key.as_ref(),
        }
    }

    fn kind_key_and_value(&self) -> (u8, &str, &[u8]) {
        match self {
            Self::Put(record) => (PUT, &record.storage_key, &record.value),
            Self::Removal => (REMOVAL, "", &[]),
            Self::Damaged(key) => (DAMAGED, key.as_deref().unwrap_or_default(), &[]),
        }
    }

    pub(super) fn encoded_length(&self) -> usize {
        let (_, key, value) = self.kind_key_and_value();
        ENTRY_HEADER_BYTES + key.len() + value.len()
    }

    fn encode(&self, name: RecordName, out: &mut Vec<u8>) {
        assert!(self.encoded_length() <= MAX_ENTRY_BYTES, "a guard's records are short");
        let (kind, key, value) = self.kind_key_and_value();
        let start = out.len();
        out.put_u8(kind);
        out.put_slice(&name.0);
        out.put_u8(key.len() as u8);
        out.put_u8(value.len() as u8);
        out.put_slice(key.as_bytes());
        out.put_slice(value);
        self_assert!(out.len() - start == self.encoded_length());
    }

    /// Decodes the entry at the start of `bytes`, and advances past it.
    fn decode(bytes: &mut &[u8]) -> Option<(RecordName, Self)> {
        let kind = bytes.try_get_u8().ok()?;
        let name = RecordName(bytes.split_off(..size_of::<RecordName>())?.try_into().ok()?);
        let key_bytes = usize::from(bytes.try_get_u8().ok()?);
        let value_bytes = usize::from(bytes.try_get_u8().ok()?);
        let key = std::str::from_utf8(bytes.split_off(..key_bytes)?).ok()?;
        let value = bytes.split_off(..value_bytes)?;
        let entry = match kind {
            PUT => Self::Put(Record { storage_key: key.into(), value: Bytes::copy_from_slice(value) }),
            REMOVAL => Self::Removal,
            DAMAGED => Self::Damaged((!key.is_empty()).then(|| key.into())),
            _ => return None,
        };
        (entry.encoded_length() <= MAX_ENTRY_BYTES).then_some((name, entry))
    }
}

/// The fields that all blocks of a frame share.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FrameHeader {
    /// Counts the compactions, and so identifies the file.
    pub epoch: u64,
    /// The indices of the frame's blocks.
    pub blocks: Range<usize>,
    /// The length of the file, in blocks.
    pub file_blocks: usize,
    /// Whether an earlier open found damage, and the quarantine for it has not ended.
    pub is_incomplete: bool,
}

/// The entries of one frame, divided into blocks.
pub(super) struct Payloads(Vec<Vec<u8>>);

impl Payloads {
    /// Divides `entries` into blocks, each of which starts with the `pinned` entry.
    pub(super) fn pack<'a>(
        pinned: Option<(RecordName, &Entry)>,
        entries: impl Iterator<Item = (RecordName, &'a Entry)>,
    ) -> Self {
        let new_payload = || {
            let mut payload = Vec::with_capacity(PAYLOAD_BYTES);
            if let Some((name, entry)) = pinned {
                entry.encode(name, &mut payload);
            }
            payload
        };
        let mut payloads = Vec::new();
        let mut current = new_payload();
        for (name, entry) in entries {
            self_assert!(pinned.is_none_or(|(pinned, _)| pinned != name), "the pinned record is not first");
            if current.len() + entry.encoded_length() > PAYLOAD_BYTES {
                payloads.push(std::mem::replace(&mut current, new_payload()));
            }
            entry.encode(name, &mut current);
        }
        payloads.push(current);
        payloads.resize_with(payloads.len().max(MIN_FRAME_BLOCKS), new_payload);
        Self(payloads)
    }

    /// A frame with these blocks, whose entries must fit.
    pub(super) fn of_blocks<'a>(blocks: impl Iterator<Item = &'a [(RecordName, Entry)]>) -> Self {
        let encode = |entries: &[(RecordName, Entry)]| {
            let mut payload = Vec::new();
            entries.iter().for_each(|(name, entry)| entry.encode(*name, &mut payload));
            payload
        };
        Self(blocks.map(encode).collect())
    }

    pub(super) const fn block_count(&self) -> usize {
        self.0.len()
    }

    /// The bytes of the frame.
    pub(super) fn encode(&self, header: &FrameHeader) -> Vec<u8> {
        self_assert!(header.blocks.len() == self.block_count(), "a frame's header has the wrong bounds");
        self_assert!(header.blocks.end <= header.file_blocks, "a frame ends beyond its file");
        self_assert!(self.block_count() >= MIN_FRAME_BLOCKS, "one lost block would lose the pinned record");
        let mut bytes = Vec::with_capacity(self.0.len() * BLOCK_BYTES);
        for (index, payload) in header.blocks.clone().zip(&self.0) {
            let start = bytes.len();
            bytes.put_slice(&MAGIC);
            bytes.put_u8(VERSION);
            bytes.put_bytes(0, CHECKSUM.len());
            bytes.put_u64_le(header.epoch);
            for number in [index, header.blocks.start, header.blocks.end, header.file_blocks] {
                bytes.put_u32_le(u32::try_from(number).expect("a journal is shorter than 2 TiB"));
            }
            bytes.put_u8(header.is_incomplete.into());
            self_assert!(bytes.len() - start == HEADER_BYTES);
            self_assert!(payload.len() <= PAYLOAD_BYTES, "the end of a payload would be cut off");
            bytes.put_slice(payload);
            bytes.resize(start + BLOCK_BYTES, END_OF_ENTRIES);
            seal(&mut bytes[start..]);
        }
        bytes
    }
}

/// Stores a block's checksum in it.
pub(super) fn seal(block: &mut [u8]) {
    self_assert!(block.len() == BLOCK_BYTES);
    let checksum = checksum(block);
    block[CHECKSUM].copy_from_slice(&checksum);
}

fn checksum(block: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&block[..CHECKSUM.start]);
    hasher.update(&block[CHECKSUM.end..]);
    hasher.finalize().to_le_bytes()
}

/// A block that is as it was written, and in the place for which it was written.
#[derive(Debug)]
pub(super) struct IntactBlock {
    pub header: FrameHeader,
    pub entries: Vec<(RecordName, Entry)>,
}

/// What a sector of the file holds.
#[derive(Debug)]
pub(super) enum Block {
    Intact(IntactBlock),
    Blank,
    Garbled,
    /// It has a valid checksum, and a format version that this release does not know.
    Unsupported,
}

impl Block {
    /// Decodes the block at `index` of a file.
    pub(super) fn decode(index: usize, bytes: &[u8]) -> Self {
        if bytes == [BLANK; BLOCK_BYTES] {
            return Self::Blank;
        }
        if bytes.len() != BLOCK_BYTES || !bytes.starts_with(&MAGIC) || bytes[CHECKSUM] != checksum(bytes) {
            return Self::Garbled;
        }
        if bytes[MAGIC.len()] != VERSION {
            return Self::Unsupported;
        }
        decode_fields(index, &bytes[CHECKSUM.end..]).map_or(Self::Garbled, Self::Intact)
    }

    pub(super) const fn intact(&self) -> Option<&IntactBlock> {
        match self {
            Self::Intact(block) => Some(block),
            _ => None,
        }
    }
}

/// Decodes what follows the checksum.
fn decode_fields(index: usize, mut bytes: &[u8]) -> Option<IntactBlock> {
    let epoch = bytes.get_u64_le();
    let [written_for, start, end, file_blocks] = std::array::from_fn(|_| bytes.get_u32_le() as usize);
    let is_incomplete = bytes.get_u8() != 0;
    if written_for != index || !(start..end).contains(&index) {
        return None;
    }
    let mut entries = Vec::new();
    while bytes.first().is_some_and(|kind| *kind != END_OF_ENTRIES) {
        entries.push(Entry::decode(&mut bytes)?);
    }
    Some(IntactBlock {
        header: FrameHeader { epoch, blocks: start..end, file_blocks, is_incomplete },
        entries,
    })
}
