//! A payload: a transaction in transit, with an additional signature by the hop that sends it.
//!
//! Each relay replaces the hop's signature, and leaves the transaction as its origin signed it.
//!
//! The encoding is [`PAYLOAD_MARKER`], the encoded transaction, and the hop's seal. Bytes that do not start
//! with the marker are never parsed.

use super::key::NetworkId;
use super::transaction::{DecodeError, Seal, Transaction, signing_work};
use super::wire::Reader;
use crate::host::Work;
use crate::identity::delegation::Signer;
use crate::identity::signing::{Crypto, Purpose};
use crate::units::count;
use bytes::Bytes;

/// The prefix of an encoded payload.
pub const PAYLOAD_MARKER: &[u8; 17] = b"GROUNDHOG-PAYLOAD";

/// The prefix of a frame whose delegations may be references; see [`super::references`].
pub const LINK_FRAME_MARKER: &[u8; 14] = b"GROUNDHOG-LINK";

/// A transaction with the proof of the hop that sent it. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Payload {
    encoded: Bytes,
    /// The transaction.
    pub transaction: Transaction,
    /// The hop's signature. It covers the same hash as the origin's, but is tagged with another purpose, so
    /// that neither signature can be used as the other.
    pub seal: Seal,
}

impl Payload {
    /// Signs `transaction` as `hop`, which is its origin or a relay.
    pub fn sign(transaction: Transaction, hop: &Signer, network_id: NetworkId, crypto: Crypto) -> Self {
        let seal = Seal::sign(hop, crypto, &transaction.statement(Purpose::Payload, network_id));
        let max_length = PAYLOAD_MARKER.len() + transaction.encoded().len() + Seal::MAX_BYTES;
        let mut out = Vec::with_capacity(max_length);
        out.extend_from_slice(PAYLOAD_MARKER);
        out.extend_from_slice(transaction.encoded());
        seal.put(&mut out);
        crate::self_assert!(out.len() <= max_length);
        Self { encoded: Bytes::from(out), transaction, seal }
    }

    /// Decodes a payload. Its transaction's data shares the memory of `bytes`.
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        // Only the connection that carried a link frame can resolve its references to delegations.
        if bytes.starts_with(LINK_FRAME_MARKER) {
            return Err(DecodeError::OutsideLink);
        }
        let mut reader = Reader::behind(PAYLOAD_MARKER, &bytes).ok_or(DecodeError::NoMarker)?;
        let transaction = Transaction::read(&bytes, &mut reader)?;
        let seal = Seal::read(&mut reader, "hop's signature")?;
        reader.end()?;
        Ok(Self { encoded: bytes, transaction, seal })
    }

    /// The wire encoding.
    pub const fn encoded(&self) -> &Bytes {
        &self.encoded
    }

    /// The processor work of signing it, excluding the transaction's own signature.
    pub fn signing_work(&self) -> Work {
        signing_work(self.transaction.data(), &self.encoded)
    }

    /// The processor work of decoding it.
    pub fn decoding_work(&self) -> Work {
        Work { coded_bytes: count(self.encoded.len()), ..Work::default() }
    }
}
