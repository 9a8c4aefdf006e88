//! The format of a record file.
//!
//! [`decode`] returns exactly what was passed to [`encode`], or an error. A torn, truncated, extended or
//! corrupted file is never accepted as a record.
//!
//! ```text
//! magic 4 | version 2 | key length 2 | value length 4 | generation 8 | durable 8 | checksum 4 | storage key | value
//! ```
//! The numbers are sizes in bytes, and [`Header`] describes the fields. Integers are little-endian. The
//! checksum (CRC-32) covers every byte but its own four.

use crate::host::observe::BatchNumber;
use crate::store::Record;
use bytes::{Buf, Bytes};
use std::sync::Arc;

const MAGIC: [u8; 4] = *b"ghR\x01";
const VERSION: u16 = 1;
const CHECKSUM_OFFSET: usize = 28;

/// The length of the header, which is all of a record's file besides its storage key and its value. It must
/// not exceed 403 bytes, or a streams store with full tables would exceed the store's capacity.
pub const OVERHEAD_BYTES: usize = 32;

/// The header of a record file. Parsing it does not validate the rest of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The batch that wrote this value.
    pub generation: BatchNumber,
    /// Zero in new files. Releases up to 0.1.6 stored a batch that was durable when this value was written, and
    /// write a record again at the open unless some header names its batch or a later one.
    pub durable: BatchNumber,
    /// Length of the storage key in bytes.
    pub key_bytes: u16,
    /// Length of the value in bytes.
    pub value_bytes: u32,
}

/// Why a file is not a valid record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum FrameError {
    /// The file is shorter than a header, or has the wrong magic number.
    #[error("the file has no valid record header")]
    NotARecord,
    /// Written by a build with another format.
    #[error("format version {0} is not {VERSION}")]
    Version(u16),
    /// The file's length differs from the length in its header.
    #[error("the record should be {expected} bytes long and is {found}")]
    Length { expected: u64, found: u64 },
    /// The checksum does not match.
    #[error("the checksum does not match")]
    Checksum,
    /// The storage key is not UTF-8.
    #[error("the storage key is not UTF-8")]
    StorageKey,
}

/// A decoded, valid record file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The file's header.
    pub header: Header,
    /// The record.
    pub record: Record,
}

/// The length of a record's file in bytes.
pub fn length(record: &Record) -> u64 {
    (OVERHEAD_BYTES + record.storage_key.len() + record.value.len()) as u64
}

/// Encodes a record file. See [`Header`] for `generation` and `durable`.
///
/// # Panics
/// If the storage key or the value is too long for its length field. Real records are far smaller.
pub fn encode(generation: BatchNumber, durable: BatchNumber, record: &Record) -> Bytes {
    let key = record.storage_key.as_bytes();
    let key_bytes = u16::try_from(key.len()).expect("a storage key is bounded by STORAGE_KEY_MAX_BYTES");
    let value_bytes = u32::try_from(record.value.len()).expect("a value is bounded by the store's capacity");
    let mut bytes = Vec::with_capacity(OVERHEAD_BYTES + key.len() + record.value.len());
    bytes.extend_from_slice(&MAGIC);
    bytes.extend_from_slice(&VERSION.to_le_bytes());
    bytes.extend_from_slice(&key_bytes.to_le_bytes());
    bytes.extend_from_slice(&value_bytes.to_le_bytes());
    bytes.extend_from_slice(&generation.0.to_le_bytes());
    bytes.extend_from_slice(&durable.0.to_le_bytes());
    // A placeholder for the checksum.
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(key);
    bytes.extend_from_slice(&record.value);
    let checksum = checksum(&bytes);
    bytes[CHECKSUM_OFFSET..OVERHEAD_BYTES].copy_from_slice(&checksum.to_le_bytes());
    Bytes::from(bytes)
}

/// Parses only the header. This is cheap, and does not validate the bytes after it.
///
/// # Errors
/// [`FrameError::NotARecord`], [`FrameError::Version`].
pub fn peek(bytes: &[u8]) -> Result<Header, FrameError> {
    let header = bytes.get(..OVERHEAD_BYTES).and_then(|header| header.strip_prefix(&MAGIC));
    let mut header = header.ok_or(FrameError::NotARecord)?;
    let version = header.get_u16_le();
    if version != VERSION {
        return Err(FrameError::Version(version));
    }
    let key_bytes = header.get_u16_le();
    let value_bytes = header.get_u32_le();
    let generation = BatchNumber(header.get_u64_le());
    let durable = BatchNumber(header.get_u64_le());
    Ok(Header { generation, durable, key_bytes, value_bytes })
}

/// Decodes a record file. The value shares the memory of `bytes`.
///
/// # Errors
/// [`FrameError`] if the bytes are not a valid record.
pub fn decode(bytes: &Bytes) -> Result<Frame, FrameError> {
    let (header, key, value) = split(bytes)?;
    Ok(Frame { header, record: Record { storage_key: Arc::from(key), value: bytes.slice_ref(value) } })
}

/// The header, storage key and value of a valid record, without copying.
///
/// # Errors
/// [`FrameError`] if the bytes are not a valid record.
pub fn split(bytes: &[u8]) -> Result<(Header, &str, &[u8]), FrameError> {
    let header = check(bytes)?;
    let (key, value) = bytes[OVERHEAD_BYTES..].split_at(usize::from(header.key_bytes));
    Ok((header, std::str::from_utf8(key).map_err(|_| FrameError::StorageKey)?, value))
}

/// Recovers the storage key from the start of a damaged file, if possible. The checksum is not checked, so
/// the caller must verify that the key hashes to the file's name before trusting it.
pub fn prefix_key(bytes: &[u8]) -> Option<&str> {
    let header = peek(bytes).ok()?;
    let key = bytes.get(OVERHEAD_BYTES..OVERHEAD_BYTES + usize::from(header.key_bytes))?;
    std::str::from_utf8(key).ok()
}

/// Validates a record file's length and checksum, and returns its header.
///
/// # Errors
/// [`FrameError`] if the bytes are not a valid record.
pub fn check(bytes: &[u8]) -> Result<Header, FrameError> {
    let header = peek(bytes)?;
    let expected = OVERHEAD_BYTES as u64 + u64::from(header.key_bytes) + u64::from(header.value_bytes);
    if bytes.len() as u64 != expected {
        return Err(FrameError::Length { expected, found: bytes.len() as u64 });
    }
    if (&bytes[CHECKSUM_OFFSET..]).get_u32_le() != checksum(bytes) {
        return Err(FrameError::Checksum);
    }
    Ok(header)
}

fn checksum(bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&bytes[..CHECKSUM_OFFSET]);
    hasher.update(&bytes[OVERHEAD_BYTES..]);
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn encode_record(key: &str, value: &[u8]) -> Bytes {
        let record = Record { storage_key: Arc::from(key), value: Bytes::copy_from_slice(value) };
        let generation = BatchNumber(7);
        let durable = BatchNumber(6);
        encode(generation, durable, &record)
    }

    #[test]
    fn a_full_store_fits_the_budget_with_its_headers() {
        const { assert!(OVERHEAD_BYTES <= 403) };
        assert_eq!(encode_record("key", b"value").len(), OVERHEAD_BYTES + "key".len() + "value".len());
        // A full streams store has 16,384 sender and 16,384 receiver records. The tests of the streams
        // records derive the largest total size of their keys and values.
        let max_records = 32_768;
        let max_key_and_value_bytes = 28_708_672;
        let full_store = max_key_and_value_bytes + max_records * OVERHEAD_BYTES as u64;
        assert!(full_store <= crate::store::CAPACITY_BYTES, "a full store needs {full_store} bytes");
    }

    #[test]
    fn another_version_or_a_missing_header_is_rejected() {
        let mut bytes = encode_record("key", b"value").to_vec();
        let version_offset = MAGIC.len();
        bytes[version_offset] = 2;
        assert_eq!(decode(&Bytes::from(bytes)), Err(FrameError::Version(2)));
        assert_eq!(decode(&Bytes::new()), Err(FrameError::NotARecord));
        assert_eq!(decode(&Bytes::from_static(&[0; 64])), Err(FrameError::NotARecord));
    }

    #[test]
    fn the_key_is_recovered_from_a_torn_record() {
        let mut bytes = encode_record("the key", b"value").to_vec();
        let key_end = OVERHEAD_BYTES + "the key".len();
        bytes.truncate(key_end + 2);
        assert_eq!(prefix_key(&bytes), Some("the key"));
        bytes.truncate(key_end - 1);
        assert_eq!(prefix_key(&bytes), None);
    }

    proptest! {
        #[test]
        fn encode_and_decode_round_trip(key in ".{0,40}", value in proptest::collection::vec(any::<u8>(), 0..200),
            generation in any::<u64>(), durable in any::<u64>()) {
            let record = Record { storage_key: Arc::from(key.as_str()), value: Bytes::from(value) };
            let bytes = encode(BatchNumber(generation), BatchNumber(durable), &record);
            prop_assert_eq!(bytes.len() as u64, length(&record));
            let frame = decode(&bytes).expect("a valid record");
            prop_assert_eq!(&frame.record, &record);
            prop_assert_eq!(frame.header.generation, BatchNumber(generation));
            prop_assert_eq!(frame.header.durable, BatchNumber(durable));
        }

        #[test]
        fn a_flipped_bit_is_detected(value in proptest::collection::vec(any::<u8>(), 0..64),
            position in any::<prop::sample::Index>(), bit in 0u8..8) {
            let mut bytes = encode_record("key", &value).to_vec();
            let index = position.index(bytes.len());
            bytes[index] ^= 1 << bit;
            prop_assert!(decode(&Bytes::from(bytes)).is_err());
        }

        #[test]
        fn truncation_and_trailing_bytes_are_detected(value in proptest::collection::vec(any::<u8>(), 0..64),
            cut in any::<prop::sample::Index>(), tail in proptest::collection::vec(any::<u8>(), 1..9)) {
            let bytes = encode_record("key", &value);
            prop_assert!(decode(&bytes.slice(..cut.index(bytes.len()))).is_err());
            let longer = [&bytes[..], &tail[..]].concat();
            prop_assert!(decode(&Bytes::from(longer)).is_err());
        }
    }
}
