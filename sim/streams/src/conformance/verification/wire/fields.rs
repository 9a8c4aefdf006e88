//! Writes and reads the fields of the wire format: numbers, byte strings and seals.
//!
//! This deliberately duplicates the engine's codec, so that `streams/verification` does not share its bugs.

use bytes::Bytes;
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::identity::signing::{PublicKey, Signature};
use groundhog_engine::streams::transaction::Seal;
use groundhog_engine::units::WallMs;

/// Writes LEB128: seven bits per byte, lowest first, with the top bit clear in the last byte.
pub(super) fn write_number(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

pub(super) fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_number(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

pub(super) fn write_seal(Seal { delegation, signature }: &Seal, out: &mut Vec<u8>) {
    out.extend(delegation.delegator.0);
    out.extend(delegation.delegatee.0);
    write_number(delegation.issued.0, out);
    write_number(delegation.expires.0, out);
    out.extend(delegation.signature.0);
    out.extend(signature.0);
}

/// A cursor over `input`. Each method consumes one field, or returns `None` if it is malformed.
pub(super) struct Reader<'a> {
    input: &'a Bytes,
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    /// Starts reading after `marker`, the leading bytes that identify the kind of input, such as a payload or
    /// a mail. Returns `None` if the input starts with anything else.
    pub(super) fn after_marker(marker: &[u8], input: &'a Bytes) -> Option<Self> {
        Some(Self { input, rest: input.strip_prefix(marker)? })
    }

    pub(super) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (array, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(*array)
    }

    /// Reads LEB128, and rejects an encoding that is longer than necessary.
    pub(super) fn number(&mut self) -> Option<u64> {
        let mut number = 0_u128;
        for shift in (0..u64::BITS).step_by(7) {
            let [byte] = self.array()?;
            number |= u128::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                let is_padded = byte == 0 && shift > 0;
                return if is_padded { None } else { number.try_into().ok() };
            }
        }
        None
    }

    /// Reads a length and that many bytes.
    pub(super) fn bytes(&mut self) -> Option<Bytes> {
        let length = self.number()?.try_into().ok()?;
        let (bytes, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(self.input.slice_ref(bytes))
    }

    pub(super) fn seal(&mut self) -> Option<Seal> {
        let delegation = Delegation {
            delegator: PublicKey(self.array()?),
            delegatee: PublicKey(self.array()?),
            issued: WallMs(self.number()?),
            expires: WallMs(self.number()?),
            signature: Signature(self.array()?),
        };
        Some(Seal { delegation, signature: Signature(self.array()?) })
    }

    pub(super) const fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// Calls `read`, and returns its result together with the bytes that it consumed.
    pub(super) fn with_encoding<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<(T, Bytes)> {
        let start = self.rest;
        let value = read(self)?;
        let consumed = &start[..start.len() - self.rest.len()];
        Some((value, self.input.slice_ref(consumed)))
    }
}
