//! Decodes the file of one record.
//!
//! This shares no logic with the engine, so that a mistake in the engine's format is noticed.

use crate::ledger::view::RecordImage;
use bytes::{Buf, Bytes};
use std::ops::Range;

/// The magic number and the format version.
const PREFIX: &[u8] = b"ghR\x01\x01\x00";

/// The last field of the header. It covers all other bytes of the file.
const CHECKSUM: Range<usize> = 28..32;

/// The CRC-32 of the concatenated parts.
pub fn crc32(parts: [&[u8]; 2]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    parts.iter().for_each(|part| hasher.update(part));
    hasher.finalize()
}

fn checksum(file: &[u8]) -> [u8; 4] {
    crc32([&file[..CHECKSUM.start], &file[CHECKSUM.end..]]).to_le_bytes()
}

/// Stores the checksum in a file that has a whole header.
pub fn seal_record_file(file: &mut [u8]) {
    let checksum = checksum(file);
    file[CHECKSUM].copy_from_slice(&checksum);
}

/// `None` if the file is not a valid record.
pub(super) fn decode(file: &Bytes) -> Option<RecordImage> {
    let (header, body) = file.split_at_checked(CHECKSUM.end)?;
    let mut fields = header.strip_prefix(PREFIX)?;
    let key_bytes = usize::from(fields.get_u16_le());
    let value_bytes = fields.get_u32_le() as usize;
    let generation = fields.get_u64_le();
    let (key, value) = body.split_at_checked(key_bytes)?;
    let is_valid =
        value.len() == value_bytes && header[CHECKSUM] == checksum(file) && str::from_utf8(key).is_ok();
    is_valid.then(|| RecordImage::Whole { generation, value: file.slice_ref(value) })
}
