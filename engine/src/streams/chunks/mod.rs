//! Splits messages that are too long for one frame into chunks, and reassembles them in bounded memory.
//!
//! The sender calls [`cut`]. The receiver parses each chunk with [`Envelope::of`], buffers it with
//! [`Reassembly::take`], and decodes the completed message with [`Envelope::open`].
//!
//! Even if chunks are reordered, duplicated or lost, reassembly yields exactly the original message or
//! nothing.
//!
//! A *message* here is an encoded `Payload`, which contains one transaction. Each of its chunks travels in an
//! *envelope*: another signed transaction, which repeats the sequence, id, issue time and lifetime of the
//! first. An envelope is never admitted ([`super::Streams::admit`] refuses it), so it changes no replay
//! window and uses no quota. The reassembled transaction is verified and admitted once, like any other.
//!
//! Incomplete messages are buffered per peer, not per connection. Envelopes are signed and identify their
//! message, so a peer may send the remaining chunks after it reconnects. An incomplete message counts against
//! its peer's limits until it expires.
//!
//! A node keeps a *tombstone* for each reassembled message until the message expires. Once it has admitted the
//! message, the tombstone drops a retransmission early. The retry of a message that it has refused or only
//! forwarded may still be delivered, so it is buffered while no other message needs the room. The number of
//! tombstones is bounded, so they are only an optimisation; the replay window provides the guarantee.

mod reassembly;
#[cfg(test)]
mod tests;

pub(super) use reassembly::Tombstone;
pub use reassembly::{Reassembled, Reassembly, ReassemblyCounters, ReassemblyLimits, Rejected};

use super::message::MessageKind;
use super::payload::Payload;
use super::transaction::{DecodeError, Transaction, TransactionId};
use super::verify::Verified;
use super::wire::{Reader, WireError, put_number, put_slice};
use crate::identity::Did;
use crate::units::{Sequence, WallMs};
use bytes::Bytes;

/// The maximum length in bytes of an encoded payload that can be split into chunks.
pub const MESSAGE_MAX_BYTES: usize = 60_000_000;

/// The minimum data length of a chunk other than the last, in bytes.
pub const CHUNK_DATA_MIN_BYTES: usize = 1_024;

/// The maximum data length of a chunk, in bytes. With its envelope, it fits a frame of 64 KiB.
pub const CHUNK_DATA_MAX_BYTES: usize = 64 * 1_024 - 1_024;

/// The maximum number of chunks in a message: the longest message in the smallest chunks, plus one chunk for
/// the remainder.
pub const CHUNKS_MAX: u32 = (MESSAGE_MAX_BYTES / CHUNK_DATA_MIN_BYTES + 1) as u32;

/// The length of the [`MessageKind`] with which an envelope's data starts.
const KIND_BYTES: usize = 1;

/// The maximum length of a `u32` that is encoded as a varint.
const U32_VARINT_MAX_BYTES: usize = 5;

/// One piece of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The chunk's index, starting at 0.
    pub position: u32,
    /// The number of chunks in the message.
    pub total: u32,
    /// The chunk's bytes.
    pub data: Bytes,
}

/// Why a message cannot be split into chunks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum CutError {
    /// The message is too long.
    #[error("a message of {bytes} bytes is longer than {MESSAGE_MAX_BYTES}")]
    MessageTooLong { bytes: usize },
    /// The chunk size is out of range.
    #[error(
        "a chunk size of {bytes} bytes is outside the range {CHUNK_DATA_MIN_BYTES} to {CHUNK_DATA_MAX_BYTES}"
    )]
    ChunkSize { bytes: usize },
    /// The message is itself a chunk.
    #[error("the message is a chunk itself and cannot be split again")]
    Nested,
}

/// Splits a payload into chunks of `chunk_bytes`, without copying; the last may be shorter.
///
/// An ordinary frame may replace a delegation with a reference to one that was sent earlier, but that works
/// only if frames are decoded in arrival order. A chunked payload is decoded later, after reassembly, so it
/// carries the origin's and the last hop's delegations in full.
pub fn cut(payload: &Payload, chunk_bytes: usize) -> Result<impl ExactSizeIterator<Item = Chunk>, CutError> {
    let message = payload.encoded().clone();
    let message_bytes = message.len();
    if payload.transaction.kind() == MessageKind::Chunk {
        return Err(CutError::Nested);
    }
    if message_bytes > MESSAGE_MAX_BYTES {
        return Err(CutError::MessageTooLong { bytes: message_bytes });
    }
    if !(CHUNK_DATA_MIN_BYTES..=CHUNK_DATA_MAX_BYTES).contains(&chunk_bytes) {
        return Err(CutError::ChunkSize { bytes: chunk_bytes });
    }
    let total = u32::try_from(message_bytes.div_ceil(chunk_bytes)).expect("at most CHUNKS_MAX");
    Ok((0..total).map(move |position| {
        let start = position as usize * chunk_bytes;
        let data = message.slice(start..message_bytes.min(start + chunk_bytes));
        Chunk { position, total, data }
    }))
}

impl Chunk {
    /// Encodes the chunk as the data of its envelope: the message kind, then `position`, `total` and the
    /// length of `data` as varints, then `data`.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(KIND_BYTES + 3 * U32_VARINT_MAX_BYTES + self.data.len());
        out.push(MessageKind::Chunk as u8);
        put_number(&mut out, u64::from(self.position));
        put_number(&mut out, u64::from(self.total));
        put_slice(&mut out, &self.data);
        out
    }

    /// The inverse of [`Self::encode`]. The caller has already checked the message kind.
    fn read(data: &Bytes) -> Result<Self, WireError> {
        let mut reader = Reader::new(data, KIND_BYTES);
        let read_u32 = |reader: &mut Reader<'_>, field| {
            let number = reader.number(field)?;
            u32::try_from(number).map_err(|_| WireError::Number { field })
        };
        let position = read_u32(&mut reader, "position")?;
        let total = read_u32(&mut reader, "total")?;
        let data = reader.slice("chunk", CHUNK_DATA_MAX_BYTES)?;
        reader.end()?;
        Ok(Self { position, total, data })
    }
}

/// Identifies a chunked message by the signer of its envelopes and its transaction id.
type MessageKey = (Did, TransactionId);

/// A received chunk, with the fields of its verified envelope.
#[derive(Clone, Debug)]
pub struct Envelope {
    /// The envelope's signer: the transaction's origin, or the relay that split it.
    pub origin: Did,
    /// The id of the chunked transaction.
    pub id: TransactionId,
    /// The sequence that is reserved for that transaction.
    pub sequence: Sequence,
    /// When that transaction was issued.
    pub issued: WallMs,
    /// That transaction's lifetime, in milliseconds.
    pub lifetime_ms: u64,
    /// The chunk.
    pub chunk: Chunk,
}

/// Why a transaction is not a chunk envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoEnvelope {
    /// It carries a message of another kind.
    #[error("the transaction carries no chunk")]
    OtherKind,
    /// Its data does not decode.
    #[error(transparent)]
    Wire(#[from] WireError),
}

impl Envelope {
    /// Parses a verified transaction as an envelope.
    pub fn of(verified: &Verified) -> Result<Self, NoEnvelope> {
        let transaction = verified.transaction();
        if transaction.kind() != MessageKind::Chunk {
            return Err(NoEnvelope::OtherKind);
        }
        let Transaction { id, sequence, issued, lifetime_ms, .. } = *transaction;
        let chunk = Chunk::read(transaction.data())?;
        Ok(Self { origin: verified.stream().origin, id, sequence, issued, lifetime_ms, chunk })
    }

    /// The key of its message. It includes the signer, so that no account can add chunks to another's
    /// message.
    const fn key(&self) -> MessageKey {
        (self.origin, self.id)
    }

    /// Decodes the reassembled `message` and checks that it matches this envelope. The caller must still
    /// verify it.
    pub fn open(&self, message: Bytes) -> Result<Payload, NotLogical> {
        let payload = Payload::decode(message)?;
        let transaction = &payload.transaction;
        if transaction.kind() == MessageKind::Chunk {
            return Err(NotLogical::Nested);
        }
        let repeated_fields =
            (transaction.sequence, transaction.id, transaction.issued, transaction.lifetime_ms);
        if repeated_fields != (self.sequence, self.id, self.issued, self.lifetime_ms) {
            return Err(NotLogical::OtherTransaction {
                sequence: transaction.sequence,
                envelope: self.sequence,
            });
        }
        Ok(payload)
    }
}

crate::named! {
    /// Why reassembled bytes are dropped: they are not the *logical* (whole) message that their envelopes
    /// describe.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum NotLogical {
        /// It does not decode as a payload.
        #[error(transparent)]
        Undecodable(#[from] DecodeError) = "undecodable",
        /// It is itself a chunk envelope.
        #[error("a chunk must not contain another chunk")]
        Nested = "nested-chunk",
        /// It does not match the fields of its envelopes.
        #[error(
            "the reassembled message (sequence {sequence}) differs from its chunks (sequence {envelope}) in \
             sequence, id, issue time or lifetime"
        )]
        OtherTransaction { sequence: Sequence, envelope: Sequence } = "other-transaction",
    }
}
