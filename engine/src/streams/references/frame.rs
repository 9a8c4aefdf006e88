//! The link encoding of a payload, in which references may replace its delegations.
//!
//! The receiver rebuilds the original payload byte for byte, so digests and signatures do not depend on how a
//! delegation was sent.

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

/// The maximum length of the part of a transaction that precedes its delegation.
const HEAD_MAX_BYTES: usize = DATA_MAX_BYTES + 128;

/// Why a frame cannot be turned into a payload, and is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum FrameError {
    /// The frame is malformed.
    #[error(transparent)]
    Undecodable(#[from] DecodeError),
    /// It refers to a delegation that is not in the table.
    #[error("{}: {miss}", proof.id())]
    ReferenceMiss { proof: Proof, miss: Miss },
}

impl SentReferences {
    /// The frame that carries `payload` when it is sent at `now`.
    pub fn frame(&mut self, payload: &Payload, now: MonotonicNs) -> Bytes {
        let (of_origin, of_hop) = (&payload.transaction.seal, &payload.seal);
        let (origin, hop) = (self.slot(&of_origin.delegation, now), self.slot(&of_hop.delegation, now));
        let mut seal = Vec::with_capacity(Seal::MAX_BYTES);
        of_origin.put(&mut seal);
        let encoded = payload.transaction.encoded();
        let (head, _) = encoded.split_at(encoded.len() - seal.len());
        let mut out = Vec::with_capacity(head.len() + 2 * DELEGATION_MAX_BYTES + 256);
        out.extend_from_slice(LINK_FRAME_MARKER);
        put_slot(&mut out, &origin);
        put_slot(&mut out, &hop);
        put_slice(&mut out, head);
        out.extend_from_slice(&of_origin.signature.0);
        out.extend_from_slice(&of_hop.signature.0);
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
    ) -> (Result<Payload, FrameError>, SmallVec<[Answer; 2]>) {
        let mut answers = SmallVec::new();
        if !frame.starts_with(LINK_FRAME_MARKER) {
            return (Payload::decode(frame).map_err(FrameError::from), answers);
        }
        let parts = read(&frame).map_err(FrameError::from);
        let payload = parts.and_then(|parts| self.assemble(&parts, now, &mut answers));
        (payload, answers)
    }

    fn assemble(
        &mut self,
        parts: &FrameParts,
        now: MonotonicNs,
        answers: &mut SmallVec<[Answer; 2]>,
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

fn read(frame: &Bytes) -> Result<FrameParts, DecodeError> {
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
            out.push(0);
            put_number(out, stamp.0);
            put_delegation(out, delegation);
        }
        Slot::Reference(digest) => {
            out.push(1);
            out.extend_from_slice(&digest.0);
        }
    }
}

fn read_slot(reader: &mut Reader<'_>) -> Result<Slot, WireError> {
    if reader.is_some("reference")? {
        return Ok(Slot::Reference(DelegationDigest(reader.array("reference")?)));
    }
    let stamp = MonotonicNs(reader.number("stamp")?);
    Ok(Slot::Inline { delegation: read_delegation(reader)?, stamp })
}
