//! Hostile single frames: damaged encodings, and namespace payloads with repeated or outdated headers.
//!
//! The header of a namespace payload holds the receiver's epoch and the sender's incarnation, which both
//! change at a restart, and a number that the receiver checks against a window.

use super::{Form, HostilePeer};
use crate::conformance::namespace::NamespacePayload;
use bytes::Bytes;
use groundhog_engine::streams::link_local::Epoch;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::{LINK_FRAME_MARKER, PAYLOAD_MARKER};
use groundhog_engine::streams::references::SentReferences;
use groundhog_engine::units::{MonotonicNs, WallMs};

const ACCOUNT_BYTES: usize = 20;
const TRANSACTION_ID_BYTES: usize = 16;

/// A payload's sequence number follows its marker, destination and id.
const SEQUENCE_OFFSET: usize = PAYLOAD_MARKER.len() + ACCOUNT_BYTES + TRANSACTION_ID_BYTES;

/// It is set in every byte of a LEB128 number but its last.
const CONTINUATION_BIT: u8 = 0x80;

/// Numbers for namespace payloads. They are adjacent, or apart by about the width of the namespace's window.
const PAYLOAD_NUMBERS: &[u64] = &[0, 1, 2, 63, 64, 65];

/// The peer pretends to restart after this many payloads.
const PAYLOADS_PER_INCARNATION: u64 = 12;

/// The share of namespace payloads that end inside their header.
const TRUNCATED_HEADER_PER_MILLE: u64 = 50;

#[derive(Clone, Copy)]
enum Damage {
    Intact,
    /// The payload is truncated, or has one byte too many.
    PayloadLength,
    /// The sequence number is encoded with more bytes than it needs, or the option after it has no valid tag.
    Spelling,
    /// One bit of the last hop's signature is flipped.
    HopSignature,
    /// Like `PayloadLength`, but in a link frame.
    LinkFrameLength,
}

const DAMAGES: &[Damage] =
    &[Damage::Intact, Damage::PayloadLength, Damage::Spelling, Damage::HopSignature, Damage::LinkFrameLength];

impl HostilePeer {
    /// Returns a frame that may be damaged, and the defect that the victim must find.
    pub(super) fn frame_with_odd_encoding(&mut self, now: WallMs) -> (Bytes, Form) {
        let draft = self.next_draft(now);
        let payload = self.sign_message(draft, MessageKind::Custom);
        let mut bytes = payload.encoded().to_vec();
        match self.pick(DAMAGES) {
            Damage::Intact => (bytes.into(), Form::WellFormed),
            Damage::PayloadLength => (self.truncate_or_pad(&bytes, 0), Form::UndecodablePayload),
            // With an absent option, the rest of the frame is still in its place.
            Damage::Spelling if draft.reply_via.is_none() => {
                (with_unknown_tag(bytes), Form::UndecodablePayload)
            }
            Damage::Spelling => (with_overlong_sequence(bytes), Form::UndecodablePayload),
            Damage::HopSignature => {
                // The hop's signature is the last field.
                let signature_offset = bytes.len() - payload.seal.signature.0.len();
                bytes[signature_offset] ^= 1;
                (bytes.into(), Form::BadSignature)
            }
            Damage::LinkFrameLength => {
                // Only a sender's table of delegation references produces a link frame. Any table will do, so
                // use a new one with a capacity of 1.
                let mut reference_table = SentReferences::new(1);
                let frame = reference_table.frame(&payload, MonotonicNs(0));
                // Keep the marker, so that the victim still takes the bytes for a link frame.
                (self.truncate_or_pad(&frame, LINK_FRAME_MARKER.len()), Form::UndecodableLinkFrame)
            }
        }
    }

    /// Returns a frame for the victim's namespace, whose current epoch is `epoch`. Each payload is in a new
    /// transaction, so only the namespace can refuse it.
    pub(super) fn namespace_payload(&mut self, now: WallMs, epoch: Option<Epoch>) -> Bytes {
        const UNUSED_EPOCH: Epoch = Epoch([0; 16]);
        let content = vec![0; self.message_bytes];
        let incarnation = 1 + self.latest_sequence / PAYLOADS_PER_INCARNATION;
        // The epoch and the incarnation are each wrong in one payload of 16.
        let payload = NamespacePayload {
            epoch: self.dice.weighted(&[(epoch.unwrap_or(UNUSED_EPOCH), 15), (UNUSED_EPOCH, 1)]),
            incarnation: self.dice.weighted(&[(incarnation, 15), (incarnation - 1, 1)]),
            number: self.pick(PAYLOAD_NUMBERS),
            content: &content,
        };
        let mut data = payload.encode();
        if self.dice.per_mille(TRUNCATED_HEADER_PER_MILLE) {
            let header_bytes = data.len() - content.len();
            data.truncate(header_bytes - 1);
        }
        let draft = self.next_draft(now);
        self.sign(draft, &data).encoded().clone()
    }
}

/// Re-encodes the sequence number, a LEB128 varint, with a redundant zero byte. Its value is unchanged, so
/// the signatures would still match, but the digest would change.
fn with_overlong_sequence(mut payload: Vec<u8>) -> Bytes {
    let last_index = end_of_sequence(&payload);
    payload[last_index] |= CONTINUATION_BIT;
    payload.insert(last_index + 1, 0);
    payload.into()
}

/// Replaces the tag of the option that follows the sequence number, which must be 0 or 1.
fn with_unknown_tag(mut payload: Vec<u8>) -> Bytes {
    let tag_index = end_of_sequence(&payload) + 1;
    payload[tag_index] = 2;
    payload.into()
}

/// The index of the sequence number's last byte.
fn end_of_sequence(payload: &[u8]) -> usize {
    let mut indices = SEQUENCE_OFFSET..payload.len();
    indices.find(|index| payload[*index] & CONTINUATION_BIT == 0).expect("the number ends")
}
