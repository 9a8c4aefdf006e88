//! Transactions, which are messages as their origin signs them. A transaction is [`spent`] once no node can
//! accept a copy of it any more.
//!
//! A transaction is encoded as: destination, id, sequence, optional *reply path* (the relay for replies),
//! length-prefixed data, issue time, lifetime, and the origin's [`Seal`] (its delegation and signature).
//! Numbers are varints.
//!
//! The signature covers every field before the seal. It is made over a `Statement`, which holds the issue
//! time, the lifetime and a hash of the other fields.

use super::key::{Class, NetworkId};
use super::message::{InvalidMessage, MessageKind};
use super::window::Digest;
use super::wire::{Reader, WireError, put_number, put_slice};
use crate::bugs::{Bug, Bugs};
use crate::host::Work;
use crate::identity::Did;
use crate::identity::delegation::{CLOCK_TOLERANCE_MS, Delegation, Signer};
use crate::identity::signing::{Crypto, PublicKey, Purpose, Signature, Statement, sha256};
use crate::units::{Sequence, WallMs, count};
use bytes::Bytes;

/// The default lifetime of a transaction, in milliseconds.
pub const DEFAULT_LIFETIME_MS: u64 = 600_000;

/// The longest lifetime of a transaction, in milliseconds.
pub const LIFETIME_MAX_MS: u64 = 6_000_000;

/// The maximum size of a transaction's data, in bytes.
pub const DATA_MAX_BYTES: usize = 60_000_000;

/// The longest time that mail may wait in a relay inbox, in milliseconds: seven days.
pub const RELAY_INBOX_MAX_MS: u64 = 604_800_000;

/// Distinguishes transactions with equal content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransactionId(pub [u8; 16]);

/// An unsigned transaction.
#[derive(Clone, Copy, Debug)]
pub struct Draft<'a> {
    /// The final destination.
    pub destination: Did,
    /// An id chosen by the caller.
    pub id: TransactionId,
    /// A sequence number reserved for this stream.
    pub sequence: Sequence,
    /// The relay for replies, if any.
    pub reply_via: Option<Did>,
    /// The message; its first byte is its [`MessageKind`].
    pub data: &'a [u8],
    /// The time of signing, by the origin's clock.
    pub issued: WallMs,
    /// The lifetime, at most [`LIFETIME_MAX_MS`].
    pub lifetime_ms: u64,
}

/// Why a transaction cannot be signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum DraftError {
    /// See [`InvalidMessage`].
    #[error(transparent)]
    InvalidMessage(#[from] InvalidMessage),
    /// The lifetime is beyond its limit.
    #[error("a lifetime of {lifetime_ms} ms is longer than {LIFETIME_MAX_MS} ms")]
    LifetimeTooLong { lifetime_ms: u64 },
    /// The data is beyond its limit.
    #[error("{bytes} bytes of data exceed the limit of {DATA_MAX_BYTES}")]
    DataTooLong { bytes: usize },
}

/// Checks that the lifetime and the data of `draft` are within their limits.
fn check_limits(draft: &Draft<'_>) -> Result<(), DraftError> {
    if draft.lifetime_ms > LIFETIME_MAX_MS {
        return Err(DraftError::LifetimeTooLong { lifetime_ms: draft.lifetime_ms });
    }
    if draft.data.len() > DATA_MAX_BYTES {
        return Err(DraftError::DataTooLong { bytes: draft.data.len() });
    }
    Ok(())
}

/// A transaction with its origin's signature. Cheap to clone: encoding and data are shared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    encoded: Bytes,
    data: Bytes,
    kind: MessageKind,
    /// The final destination.
    pub destination: Did,
    /// The id.
    pub id: TransactionId,
    /// Its sequence number in the stream.
    pub sequence: Sequence,
    /// The relay for replies, if any.
    pub reply_via: Option<Did>,
    /// The time of signing, by the origin's clock.
    pub issued: WallMs,
    /// The lifetime.
    pub lifetime_ms: u64,
    /// The origin's signature and delegation.
    #[doc(hidden)]
    pub seal: Seal,
}

impl Transaction {
    /// Signs a transaction. [`Transaction::signing_work`] returns the processor work that this takes.
    pub fn sign(
        draft: &Draft<'_>,
        signer: &Signer,
        network_id: NetworkId,
        crypto: Crypto,
    ) -> Result<Self, DraftError> {
        let kind = MessageKind::of(draft.data)?;
        check_limits(draft)?;
        let Draft { destination, id, sequence, reply_via, data, issued, lifetime_ms } = *draft;
        let hash = signed_hash(destination, id, sequence, reply_via, data);
        let statement = Statement::new(Purpose::Transaction, network_id, &hash, [issued.0, lifetime_ms]);

        let mut out = Vec::with_capacity(OVERHEAD_MAX_BYTES + data.len());
        out.extend_from_slice(&destination.0);
        out.extend_from_slice(&id.0);
        put_number(&mut out, sequence.0);
        out.push(u8::from(reply_via.is_some()));
        if let Some(via) = reply_via {
            out.extend_from_slice(&via.0);
        }
        put_slice(&mut out, data);
        let data_range = out.len() - data.len()..out.len();
        put_number(&mut out, issued.0);
        put_number(&mut out, lifetime_ms);
        let seal = Seal::sign(signer, crypto, &statement);
        seal.put(&mut out);
        crate::self_assert!(out.len() <= OVERHEAD_MAX_BYTES + data.len());

        let encoded = Bytes::from(out);
        let data = encoded.slice(data_range);
        Ok(Self { encoded, data, kind, destination, id, sequence, reply_via, issued, lifetime_ms, seal })
    }

    /// Decodes a transaction at the reader's position in `bytes`. The data shares the buffer of `bytes`.
    pub(super) fn read(bytes: &Bytes, reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let start = reader.position();
        let destination = Did(reader.array("destination")?);
        let id = TransactionId(reader.array("transaction id")?);
        let sequence = Sequence(reader.number("sequence")?);
        let has_reply_path = reader.is_some("reply path")?;
        let reply_via = if has_reply_path { Some(Did(reader.array("reply path")?)) } else { None };
        let data = reader.slice("data", DATA_MAX_BYTES)?;
        let issued = WallMs(reader.number("issued")?);
        let lifetime_ms = reader.number("lifetime")?;
        let seal = Seal::read(reader, "signature")?;
        let kind = MessageKind::of(&data)?;
        let encoded = bytes.slice(start..reader.position());
        Ok(Self { encoded, data, kind, destination, id, sequence, reply_via, issued, lifetime_ms, seal })
    }

    /// The canonical encoding: delegation and signature included.
    pub const fn encoded(&self) -> &Bytes {
        &self.encoded
    }

    /// The message.
    pub const fn data(&self) -> &Bytes {
        &self.data
    }

    /// The kind of message, from the first byte of the data.
    pub const fn kind(&self) -> MessageKind {
        self.kind
    }

    /// The traffic class, from the signed data.
    pub const fn class(&self) -> Class {
        self.kind.class()
    }

    /// SHA-256 of the origin's key and of what it has signed. Each call hashes the data again, so keep the result.
    ///
    /// It leaves out the rest of the seal, because the signature does not cover the delegation. Anyone can replace that
    /// with another one of the same key.
    pub fn digest(&self) -> Digest {
        self.digest_from(&self.signed_hash())
    }

    pub(super) fn digest_from(&self, signed_hash: &[u8; 32]) -> Digest {
        let origin = &self.seal.delegation.delegator.0;
        sha256(&[origin, signed_hash, &self.issued.0.to_be_bytes(), &self.lifetime_ms.to_be_bytes()])
    }

    /// SHA-256 of its encoding. The records of releases up to 0.1.14 have this in place of [`Self::digest`].
    pub(super) fn encoding_digest(&self) -> Digest {
        sha256(&[&self.encoded])
    }

    /// The hash that the origin signs, as does each node that sends the transaction over a hop.
    #[doc(hidden)]
    pub fn signed_hash(&self) -> [u8; 32] {
        signed_hash(self.destination, self.id, self.sequence, self.reply_via, &self.data)
    }

    /// The last instant of its lifetime, by the origin's clock.
    pub const fn expires(&self) -> WallMs {
        self.issued.plus_ms(self.lifetime_ms)
    }

    /// The statement to sign: the transaction's hash, issue time and lifetime. The origin signs it with
    /// `Purpose::Transaction`, and each hop with `Purpose::Payload`.
    #[doc(hidden)]
    pub fn statement(&self, purpose: Purpose, network_id: NetworkId) -> Statement {
        Statement::new(purpose, network_id, &self.signed_hash(), [self.issued.0, self.lifetime_ms])
    }

    /// The processor work of signing it.
    pub(crate) fn signing_work(&self) -> Work {
        signing_work(&self.data, &self.encoded)
    }
}

/// The last instant at which a transaction can be delivered. After it, the transaction is spent.
///
/// This is the end of its lifetime, plus the tolerance for a clock that is behind. Application traffic may be
/// held as mail, which adds the longest wait in a relay inbox, and the tolerance again.
///
/// A stream whose transactions are all spent can be forgotten without allowing a replay.
pub(crate) fn spent(transaction: &Transaction) -> WallMs {
    transaction.expires().plus_ms(spent_after_expiry_ms(transaction.class()))
}

pub(super) const fn spent_after_expiry_ms(class: Class) -> u64 {
    match class {
        Class::Application => RELAY_INBOX_MAX_MS + 2 * CLOCK_TOLERANCE_MS,
        Class::Control | Class::Storage | Class::E2e => CLOCK_TOLERANCE_MS,
    }
}

/// [`spent`], unless an injected bug changes it.
pub(super) fn spent_with_bugs(transaction: &Transaction, bugs: Bugs) -> WallMs {
    if bugs.has(Bug::RetiredTooEarly) { transaction.expires() } else { spent(transaction) }
}

/// Why bytes could not be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The fixed prefix that identifies the format is missing.
    #[error("the bytes do not begin with the marker")]
    NoMarker,
    /// The frame contains references that are valid only on its own connection.
    #[error("the frame belongs to a link: outside it, its delegation references cannot be resolved")]
    OutsideLink,
    /// A field is malformed.
    #[error(transparent)]
    Wire(#[from] WireError),
    /// See [`InvalidMessage`].
    #[error(transparent)]
    InvalidMessage(#[from] InvalidMessage),
}

const DID_BYTES: usize = 20;
const ID_BYTES: usize = 16;
const PUBLIC_KEY_BYTES: usize = 32;
const SIGNATURE_BYTES: usize = 64;
const U32_VARINT_MAX_BYTES: usize = 5;
const U64_VARINT_MAX_BYTES: usize = 10;

/// The maximum length of an encoded transaction, excluding its data.
const OVERHEAD_MAX_BYTES: usize = DID_BYTES // destination
    + ID_BYTES
    + U64_VARINT_MAX_BYTES // sequence
    + (1 + DID_BYTES) // presence byte and reply path
    + U32_VARINT_MAX_BYTES // length of the data
    + 2 * U64_VARINT_MAX_BYTES // issue time and lifetime
    + Seal::MAX_BYTES;

/// The maximum length of an encoded delegation: two keys, two times and a signature.
pub(super) const DELEGATION_MAX_BYTES: usize =
    2 * PUBLIC_KEY_BYTES + 2 * U64_VARINT_MAX_BYTES + SIGNATURE_BYTES;

/// A signature by a delegated key, with its delegation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seal {
    /// The delegation from the account to the signing key.
    pub delegation: Delegation,
    /// The delegatee's signature.
    pub signature: Signature,
}

impl Seal {
    /// The maximum length of an encoded seal.
    pub(super) const MAX_BYTES: usize = DELEGATION_MAX_BYTES + SIGNATURE_BYTES;

    pub(super) fn sign(signer: &Signer, crypto: Crypto, statement: &Statement) -> Self {
        Self { delegation: *signer.delegation(), signature: signer.key().sign(crypto, statement) }
    }

    /// Whether the delegatee signed `statement`. Does not validate the delegation.
    pub(super) fn is_signature_over(&self, crypto: Crypto, statement: &Statement) -> bool {
        self.delegation.delegatee.verifies(crypto, statement, &self.signature)
    }

    /// Appends the encoded seal to `out`.
    pub(super) fn put(&self, out: &mut Vec<u8>) {
        put_delegation(out, &self.delegation);
        out.extend_from_slice(&self.signature.0);
    }

    /// Decodes a seal. `signature_field` is the name that errors use for its signature.
    pub(super) fn read(reader: &mut Reader<'_>, signature_field: &'static str) -> Result<Self, WireError> {
        Ok(Self {
            delegation: read_delegation(reader)?,
            signature: Signature(reader.array(signature_field)?),
        })
    }
}

pub(super) fn put_delegation(out: &mut Vec<u8>, delegation: &Delegation) {
    out.extend_from_slice(&delegation.delegator.0);
    out.extend_from_slice(&delegation.delegatee.0);
    put_number(out, delegation.issued.0);
    put_number(out, delegation.expires.0);
    out.extend_from_slice(&delegation.signature.0);
}

pub(super) fn read_delegation(reader: &mut Reader<'_>) -> Result<Delegation, WireError> {
    Ok(Delegation {
        delegator: PublicKey(reader.array("delegator")?),
        delegatee: PublicKey(reader.array("delegatee")?),
        issued: WallMs(reader.number("delegation's beginning")?),
        expires: WallMs(reader.number("delegation's end")?),
        signature: Signature(reader.array("delegation's signature")?),
    })
}

/// The cost of hashing and signing `data`, and of producing `encoded`.
pub(super) fn signing_work(data: &Bytes, encoded: &Bytes) -> Work {
    Work {
        signatures: 1,
        verifications: 0,
        hashed_bytes: count(data.len()),
        coded_bytes: count(encoded.len()),
    }
}

/// SHA-256 of destination, id, sequence (big endian), reply path (after its presence byte) and data.
fn signed_hash(
    destination: Did,
    id: TransactionId,
    sequence: Sequence,
    reply_via: Option<Did>,
    data: &[u8],
) -> [u8; 32] {
    // The offsets of the fields that precede the data.
    const ID_OFFSET: usize = DID_BYTES;
    const SEQUENCE_OFFSET: usize = ID_OFFSET + ID_BYTES;
    const PRESENCE_OFFSET: usize = SEQUENCE_OFFSET + size_of::<u64>();
    const REPLY_OFFSET: usize = PRESENCE_OFFSET + 1;

    let mut head = [0; REPLY_OFFSET + DID_BYTES];
    head[..ID_OFFSET].copy_from_slice(&destination.0);
    head[ID_OFFSET..SEQUENCE_OFFSET].copy_from_slice(&id.0);
    head[SEQUENCE_OFFSET..PRESENCE_OFFSET].copy_from_slice(&sequence.0.to_be_bytes());
    let mut length = REPLY_OFFSET;
    if let Some(via) = reply_via {
        head[PRESENCE_OFFSET] = 1;
        head[REPLY_OFFSET..].copy_from_slice(&via.0);
        length = head.len();
    }
    sha256(&[&head[..length], data])
}

#[cfg(test)]
#[path = "transaction_tests.rs"]
mod tests;
