//! A payload: a transaction on its way, signed once more by the hop that sends it.
//!
//! Promise: nothing is read of bytes that do not begin with the marker, and a relay signs the payload anew while the
//! transaction stays as its origin signed it.

use super::key::NetworkId;
use super::transaction::{DecodeError, Seal, Transaction, signing_work};
use super::wire::Reader;
use crate::host::Work;
use crate::identity::delegation::Signer;
use crate::identity::signing::{Crypto, Purpose};
use crate::units::count;
use bytes::Bytes;

/// How the encoding of a payload begins.
pub const PAYLOAD_MARKER: &[u8; 17] = b"GROUNDHOG-PAYLOAD";

/// How a frame begins whose delegations may be references: see [`super::references`].
pub const LINK_FRAME_MARKER: &[u8; 14] = b"GROUNDHOG-LINK";

/// A transaction with the proof of the hop that sent it. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Payload {
    encoded: Bytes,
    /// The transaction.
    pub transaction: Transaction,
    /// The hop's over the same hash, in the payload domain.
    pub seal: Seal,
}

impl Payload {
    /// The payload that `hop` sends on: an origin its own transaction, a relay another's.
    pub fn sign(transaction: Transaction, hop: &Signer, network_id: NetworkId, crypto: Crypto) -> Self {
        let seal = Seal::sign(hop, crypto, &transaction.statement(Purpose::Payload, network_id));
        let length = PAYLOAD_MARKER.len() + transaction.encoded().len() + Seal::MAX_BYTES;
        let mut out = Vec::with_capacity(length);
        out.extend_from_slice(PAYLOAD_MARKER);
        out.extend_from_slice(transaction.encoded());
        seal.put(&mut out);
        crate::self_assert!(out.len() <= length);
        Self { encoded: Bytes::from(out), transaction, seal }
    }

    /// Reads a payload. The data of its transaction is a view of `bytes`.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        if bytes.starts_with(LINK_FRAME_MARKER) {
            return Err(DecodeError::OutsideLink);
        }
        let mut reader = Reader::behind(PAYLOAD_MARKER, &bytes).ok_or(DecodeError::NoMarker)?;
        let transaction = Transaction::read(&bytes, &mut reader)?;
        let seal = Seal::read(&mut reader, "hop's signature")?;
        reader.end()?;
        Ok(Self { encoded: bytes, transaction, seal })
    }

    /// What travels.
    pub const fn encoded(&self) -> &Bytes {
        &self.encoded
    }

    /// What signing it costs, apart from its transaction.
    pub fn signing_work(&self) -> Work {
        signing_work(self.transaction.data(), &self.encoded)
    }

    /// What decoding it cost.
    pub fn decoding_work(&self) -> Work {
        Work { coded_bytes: count(self.encoded.len()), ..Work::default() }
    }
}
