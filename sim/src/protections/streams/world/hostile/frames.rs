//! Single frames with damaged encodings or outdated namespace headers.

use super::{Form, HostilePeer};
use crate::protections::streams::conformance::namespace::NamespacePayload;
use bytes::Bytes;
use groundhog_engine::streams::link_local::Epoch;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::{LINK_FRAME_MARKER, PAYLOAD_MARKER};
use groundhog_engine::streams::references::SentReferences;
use groundhog_engine::units::{MonotonicNs, WallMs};

/// A payload's sequence number follows its marker, destination and id.
const SEQUENCE_OFFSET: usize = PAYLOAD_MARKER.len() + 20 + 16;

/// Numbers that are adjacent or about one window apart.
const PAYLOAD_NUMBERS: &[u64] = &[0, 1, 2, 63, 64, 65];
const PAYLOADS_PER_INCARNATION: u64 = 12;

impl HostilePeer {
    pub(super) fn frame(&mut self, now: WallMs) -> (Bytes, Form) {
        let draft = self.next_draft(now);
        let payload = self.sign_message(draft, MessageKind::Custom);
        let mut bytes = payload.encoded().to_vec();
        match self.dice.below(5) {
            0 => (bytes.into(), Form::WellFormed),
            1 => (self.resize(&bytes, 0), Form::UndecodablePayload),
            2 => (with_overlong_sequence(bytes), Form::UndecodablePayload),
            3 => {
                let hop_signature = bytes.len() - payload.seal.signature.0.len();
                bytes[hop_signature] ^= 1;
                (bytes.into(), Form::BadSignature)
            }
            _ => {
                let frame = SentReferences::new(1).frame(&payload, MonotonicNs(0));
                (self.resize(&frame, LINK_FRAME_MARKER.len()), Form::UndecodableLinkFrame)
            }
        }
    }

    /// Each payload is in a new transaction, so only the namespace can refuse it.
    pub(super) fn namespace_payload(&mut self, now: WallMs, epoch: Option<Epoch>) -> Bytes {
        const UNUSED_EPOCH: Epoch = Epoch([0; 16]);
        let content = vec![0; self.message_bytes];
        let incarnation = 1 + self.next_sequence / PAYLOADS_PER_INCARNATION;
        let payload = NamespacePayload {
            epoch: self.dice.weighted(&[(epoch.unwrap_or(UNUSED_EPOCH), 15), (UNUSED_EPOCH, 1)]),
            incarnation: self.dice.weighted(&[(incarnation, 15), (incarnation - 1, 1)]),
            number: self.pick(PAYLOAD_NUMBERS),
            content: &content,
        };
        let mut data = payload.encode();
        if self.dice.per_mille(50) {
            let header_bytes = data.len() - content.len();
            data.truncate(header_bytes - 1);
        }
        let draft = self.next_draft(now);
        self.sign(draft, &data).encoded().clone()
    }
}

/// Adds a zero group to the sequence number. The signatures would still match, but the digest would change.
fn with_overlong_sequence(mut payload: Vec<u8>) -> Bytes {
    let last =
        (SEQUENCE_OFFSET..payload.len()).find(|index| payload[*index] < 0x80).expect("the number ends");
    payload[last] |= 0x80;
    payload.insert(last + 1, 0);
    payload.into()
}
