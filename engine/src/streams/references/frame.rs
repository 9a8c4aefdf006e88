//! The link encoding of a payload, in which references may replace its delegations.
//!
//! The receiver rebuilds the original payload byte for byte, so digests and signatures do not depend on how a
//! delegation was sent.
//!
//! A payload is signed by its origin and by its hop, which is the origin itself or a relay.
//!
//! A link frame has these fields, in order:
//! 1. [`LINK_FRAME_MARKER`].
//! 2. Two [`Slot`]s, for the delegations of the origin and the hop. Each holds the delegation or its digest.
//! 3. The length-prefixed *head*: the encoded transaction without its seal.
//! 4. The origin's signature and the hop's.
//!
//! The receiver returns an [`Answer`] for each inline delegation, from which the sender learns whether it may
//! use a reference next time.
//!
//! A `Slot` here is a field of the frame, and is unrelated to connection slots.

use super::{Answer, DelegationDigest, Miss, ReceivedReferences, SentReferences, Slot};
use crate::identity::delegation::Delegation;
use crate::identity::signing::Signature;
use crate::streams::payload::{LINK_FRAME_MARKER, PAYLOAD_MARKER, Payload};
use crate::streams::transaction::{
    DATA_MAX_BYTES, DELEGATION_MAX_BYTES, DecodeError, Seal, put_delegation, read_delegation,
};
use crate::streams::verify::Proof;
use crate::streams::wire::{Reader, WireError, put_number, put_slice};
use crate::units::MonotonicNs;
use bytes::Bytes;
use smallvec::SmallVec;

/// The maximum length of a transaction's head. Its fields other than the data fit in 128 bytes.
const HEAD_MAX_BYTES: usize = DATA_MAX_BYTES + 128;

/// Room for a frame's marker, tags, stamps, length prefix and signatures.
const SMALL_FIELDS_BYTES: usize = 256;

/// The first byte of an encoded [`Slot::Inline`].
const INLINE_TAG: u8 = 0;

/// The first byte of an encoded [`Slot::Reference`].
const REFERENCE_TAG: u8 = 1;

/// Why a frame cannot be turned into a payload, and is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The frame is malformed.
    #[error(transparent)]
    Undecodable(#[from] DecodeError),
    /// It refers to a delegation that is not in the table.
    #[error("{}: {miss}", proof.id())]
    ReferenceMiss {
        /// The proof whose delegation is missing.
        proof: Proof,
        /// Why it is missing.
        miss: Miss,
    },
}

impl SentReferences {
    /// The frame that carries `payload` when it is sent at `now`.
    pub fn frame(&mut self, payload: &Payload, now: MonotonicNs) -> Bytes {
        let origin_seal = &payload.transaction.seal;
        let hop_seal = &payload.seal;
        let origin_slot = self.slot(&origin_seal.delegation, now);
        let hop_slot = self.slot(&hop_seal.delegation, now);
        // The seal ends the encoded transaction, so its encoded length shows where the head ends.
        let mut encoded_seal = Vec::with_capacity(Seal::MAX_BYTES);
        origin_seal.put(&mut encoded_seal);
        let encoded = payload.transaction.encoded();
        let (head, _) = encoded.split_at(encoded.len() - encoded_seal.len());
        let mut out = Vec::with_capacity(head.len() + 2 * DELEGATION_MAX_BYTES + SMALL_FIELDS_BYTES);
        out.extend_from_slice(LINK_FRAME_MARKER);
        put_slot(&mut out, &origin_slot);
        put_slot(&mut out, &hop_slot);
        put_slice(&mut out, head);
        out.extend_from_slice(&origin_seal.signature.0);
        out.extend_from_slice(&hop_seal.signature.0);
        out.into()
    }
}

impl ReceivedReferences {
    /// Rebuilds the payload of a frame that arrives at `now`, with or without references. Also returns the
    /// answers for the sender, which must be sent even if there is no payload.
    pub fn receive(
        &mut self,
        frame: Bytes,
        now: MonotonicNs,
    ) -> (Result<Payload, FrameError>, SmallVec<Answer, 2>) {
        let mut answers = SmallVec::new();
        if !frame.starts_with(LINK_FRAME_MARKER) {
            return (Payload::decode(frame).map_err(FrameError::from), answers);
        }
        let parts = read_frame(&frame).map_err(FrameError::from);
        let payload = parts.and_then(|parts| self.assemble(&parts, now, &mut answers));
        (payload, answers)
    }

    /// Resolves both delegations and rebuilds the payload. Adds an answer for each inline delegation.
    fn assemble(
        &mut self,
        parts: &FrameParts,
        now: MonotonicNs,
        answers: &mut SmallVec<Answer, 2>,
    ) -> Result<Payload, FrameError> {
        let mut resolve = |proof, slot| {
            let resolved = self.resolve(slot, now);
            let (delegation, answer) = resolved.map_err(|miss| FrameError::ReferenceMiss { proof, miss })?;
            answers.extend(answer);
            Ok::<Delegation, FrameError>(delegation)
        };
        // Resolve both before failing, so that an inline delegation is learned even if the other one misses.
        let origin = resolve(Proof::Transaction, &parts.origin);
        let hop = resolve(Proof::Payload, &parts.hop);
        let (origin, hop) = (origin?, hop?);
        let mut out = Vec::with_capacity(PAYLOAD_MARKER.len() + parts.head.len() + 2 * Seal::MAX_BYTES);
        out.extend_from_slice(PAYLOAD_MARKER);
        out.extend_from_slice(&parts.head);
        for (delegation, signature) in [origin, hop].into_iter().zip(parts.signatures) {
            Seal { delegation, signature }.put(&mut out);
        }
        Ok(Payload::decode(out.into())?)
    }
}

/// The fields of a link frame.
struct FrameParts {
    origin: Slot,
    hop: Slot,
    head: Bytes,
    /// The origin's and the hop's.
    signatures: [Signature; 2],
}

/// Splits a frame into its fields. The caller must have checked the marker.
fn read_frame(frame: &Bytes) -> Result<FrameParts, DecodeError> {
    let mut reader = Reader::new(frame, LINK_FRAME_MARKER.len());
    let parts = FrameParts {
        origin: read_slot(&mut reader)?,
        hop: read_slot(&mut reader)?,
        head: reader.slice("transaction", HEAD_MAX_BYTES)?,
        signatures: [Signature(reader.array("signature")?), Signature(reader.array("hop's signature")?)],
    };
    reader.end()?;
    Ok(parts)
}

fn put_slot(out: &mut Vec<u8>, slot: &Slot) {
    match slot {
        Slot::Inline { delegation, stamp } => {
            out.push(INLINE_TAG);
            put_number(out, stamp.0);
            put_delegation(out, delegation);
        }
        Slot::Reference(digest) => {
            out.push(REFERENCE_TAG);
            out.extend_from_slice(&digest.0);
        }
    }
}

fn read_slot(reader: &mut Reader<'_>) -> Result<Slot, WireError> {
    let is_reference = reader.is_some("reference")?;
    if is_reference {
        return Ok(Slot::Reference(DelegationDigest(reader.array("reference")?)));
    }
    let stamp = MonotonicNs(reader.number("stamp")?);
    Ok(Slot::Inline { delegation: read_delegation(reader)?, stamp })
}
