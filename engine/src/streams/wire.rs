//! Zero-copy reading and writing of postcard's wire format.
//!
//! Values round-trip byte for byte. Overlong numbers are refused, so every encoding is canonical and a digest
//! can be computed directly from the received bytes.

use crate::host::observe::number as encode_varint;
use crate::identity::Did;
use bytes::Bytes;

/// Why bytes could not be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum WireError {
    /// The bytes end inside the named field.
    #[error("unexpected end of input in {field}")]
    Short { field: &'static str },
    /// A number overflows its type, or has an overlong encoding.
    #[error("{field} is not a canonical number")]
    Number { field: &'static str },
    /// An option's tag is neither 0 nor 1.
    #[error("{field} has tag {tag}, which is neither 0 nor 1")]
    Tag { field: &'static str, tag: u8 },
    /// A length is beyond its limit.
    #[error("{field} has {length} bytes, and the limit is {limit}")]
    TooLong { field: &'static str, length: u64, limit: u64 },
    /// Bytes follow the last field.
    #[error("{bytes} bytes follow the last field")]
    Trailing { bytes: usize },
}

/// A varint of 64 bits has at most this many bytes, each with one group of seven bits.
const VARINT_MAX_GROUPS: u32 = 10;

/// The bits of a varint's byte that hold its group.
const GROUP_MASK: u8 = 0x7f;

/// The bit of a varint's byte that is set if another byte follows.
const CONTINUATION_BIT: u8 = 0x80;

/// A cursor over encoded bytes. Each read takes the name of its `field`, for use in errors.
#[derive(Debug)]
pub struct Reader<'a> {
    bytes: &'a Bytes,
    offset: usize,
}

impl<'a> Reader<'a> {
    /// Creates a reader at `offset`.
    pub const fn new(bytes: &'a Bytes, offset: usize) -> Self {
        Self { bytes, offset }
    }

    /// Creates a reader positioned after the fixed prefix `marker`. Returns `None` if the bytes do not start
    /// with it.
    pub fn behind(marker: &[u8], bytes: &'a Bytes) -> Option<Self> {
        bytes.starts_with(marker).then(|| Self::new(bytes, marker.len()))
    }

    /// The current offset.
    pub const fn position(&self) -> usize {
        self.offset
    }

    /// The next `N` bytes.
    pub fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], WireError> {
        let end = self.offset + N;
        let bytes = self.bytes.get(self.offset..end).ok_or(WireError::Short { field })?;
        self.offset = end;
        Ok(bytes.try_into().expect("the range has N bytes"))
    }

    /// Reads a varint: groups of seven bits, lowest first.
    ///
    /// # Errors
    /// [`WireError::Short`] or [`WireError::Number`].
    pub fn number(&mut self, field: &'static str) -> Result<u64, WireError> {
        let mut value = 0u64;
        for group in 0..VARINT_MAX_GROUPS {
            let byte = *self.bytes.get(self.offset).ok_or(WireError::Short { field })?;
            self.offset += 1;
            // Nine groups hold 63 bits, which leaves one bit for the last group.
            let overflows = group == VARINT_MAX_GROUPS - 1 && byte > 1;
            // A final byte of zero adds nothing, so a shorter encoding exists.
            let is_overlong = group > 0 && byte == 0;
            if overflows || is_overlong {
                return Err(WireError::Number { field });
            }
            value |= u64::from(byte & GROUP_MASK) << (7 * group);
            if byte & CONTINUATION_BIT == 0 {
                return Ok(value);
            }
        }
        Err(WireError::Number { field })
    }

    /// Reads an option's tag, and returns whether a value follows.
    ///
    /// # Errors
    /// [`WireError::Short`] or [`WireError::Tag`].
    pub fn is_some(&mut self, field: &'static str) -> Result<bool, WireError> {
        match self.array::<1>(field)? {
            [0] => Ok(false),
            [1] => Ok(true),
            [tag] => Err(WireError::Tag { field, tag }),
        }
    }

    /// Reads a length-prefixed byte string of at most `limit` bytes, without copying.
    pub fn slice(&mut self, field: &'static str, limit: usize) -> Result<Bytes, WireError> {
        let length = self.number(field)?;
        let allowed_length = usize::try_from(length).ok().filter(|length| *length <= limit);
        let length = allowed_length.ok_or(WireError::TooLong { field, length, limit: limit as u64 })?;
        let end = self.offset + length;
        if end > self.bytes.len() {
            return Err(WireError::Short { field });
        }
        let slice = self.bytes.slice(self.offset..end);
        self.offset = end;
        Ok(slice)
    }

    /// Checks that no bytes remain.
    pub const fn end(&self) -> Result<(), WireError> {
        match self.bytes.len() - self.offset {
            0 => Ok(()),
            bytes => Err(WireError::Trailing { bytes }),
        }
    }
}

/// Appends a varint: groups of seven bits, lowest first.
pub fn put_number(out: &mut Vec<u8>, value: u64) {
    encode_varint(value, out);
}

/// Appends a length-prefixed byte string.
pub fn put_slice(out: &mut Vec<u8>, bytes: &[u8]) {
    put_number(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Appends a DID (an account's id) as records hold it: its 42-character hex string.
pub fn put_did(out: &mut Vec<u8>, did: &Did) {
    put_slice(out, &did.to_hex());
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn numbers_match_postcard_and_round_trip(value in prop_oneof![any::<u64>(), 0u64..300, Just(u64::MAX)]) {
            let mut out = Vec::new();
            put_number(&mut out, value);
            prop_assert_eq!(&out, &postcard::to_vec(&value).unwrap());
            let bytes = Bytes::from(out);
            let mut reader = Reader::new(&bytes, 0);
            prop_assert_eq!(reader.number("value"), Ok(value));
            prop_assert_eq!(reader.end(), Ok(()));
        }

        #[test]
        fn only_the_canonical_encoding_of_a_number_decodes(bytes in proptest::collection::vec(any::<u8>(), 1..12)) {
            let bytes = Bytes::from(bytes);
            let mut reader = Reader::new(&bytes, 0);
            if let Ok(value) = reader.number("value") {
                let mut again = Vec::new();
                put_number(&mut again, value);
                prop_assert_eq!(&bytes[..reader.position()], &again[..]);
            }
        }

        #[test]
        fn a_did_is_written_as_serde_writes_it(did in any::<[u8; 20]>()) {
            let mut out = Vec::new();
            put_did(&mut out, &Did(did));
            prop_assert_eq!(out, postcard::to_vec(&Did(did)).unwrap());
        }
    }

    #[test]
    fn numbers_that_are_longer_than_needed_are_refused() {
        let cases: &[&[u8]] = &[
            // Zero and one, padded with empty groups.
            &[0x80, 0x00],
            &[0x81, 0x80, 0x00],
            // More than 64 bits.
            &[0xff; 10],
            &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x02],
            &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x81],
        ];
        for case in cases {
            let bytes = Bytes::copy_from_slice(case);
            let refused = Reader::new(&bytes, 0).number("value");
            assert_eq!(refused, Err(WireError::Number { field: "value" }), "{case:?}");
        }
    }
}
