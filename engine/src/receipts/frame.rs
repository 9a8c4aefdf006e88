//! The wire format of the receipt protocol.
//!
//! A frame decodes to exactly what was encoded, and a malformed one is rejected entirely. A receipt has no
//! success flag: it proves arrival, not the result of handling.
//!
//! On the wire, a `Frame` is serialised with postcard. A message's body is not part of that: it follows as
//! raw bytes, up to the end of the frame.
//!
//! Anyone can send a reply under another's name, so its receipt must not pass for that of an ordinary message with
//! the same id. The receipt of a reply therefore has its type in two bytes instead of one. Postcard reads both as
//! the same number, so [`Frame::decode`] and devices of earlier releases take it as any other receipt.

use crate::identity::Did;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The attempt number of a message whose sender wants no receipt.
pub const NO_RECEIPT: u32 = 0;

/// The type of [`Frame::Receipt`] as a padded varint.
const REPLY_RECEIPT_TYPE: [u8; 2] = [0x81, 0x00];

/// A message's identifier. Its sender never uses one for two messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MessageId(pub [u8; 16]);

/// Shows the first four bytes in hex.
impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0[..4].iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// What a message is for, which decides how it is checked and answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// Opens an introduction. Its arrival is reported by a separate notice instead of a receipt.
    Opening,
    /// Answers an introduction. The sender waits for a receipt.
    Reply,
    /// A message from a known device. Its sender chooses whether to wait for a receipt.
    Ordinary,
}

impl Kind {
    /// Whether the message establishes its sender's identity, and so cannot be authenticated first.
    pub const fn is_introduction(self) -> bool {
        matches!(self, Kind::Opening | Kind::Reply)
    }
}

/// One attempt to deliver one message: what the seen table remembers and what a receipt answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Attempt {
    /// The device at the other end.
    pub peer: Did,
    /// The message.
    pub message: MessageId,
    /// Which attempt, from 1, or [`NO_RECEIPT`].
    pub number: u32,
}

/// An application message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// Its kind.
    pub kind: Kind,
    /// Its id.
    pub id: MessageId,
    /// The payload. It shares the buffer of the received frame.
    #[serde(skip)]
    pub body: Bytes,
}

/// One frame. The attempts of a message that wants a receipt are numbered from 1. A message that wants none
/// is sent once, with the attempt number `NO_RECEIPT` (0).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
pub enum Frame {
    /// One attempt to deliver a message.
    Message { message: Message, attempt: u32 },
    /// This attempt of this message arrived and was recorded.
    Receipt { id: MessageId, attempt: u32 },
    /// The message that opens an introduction arrived and was recorded.
    OpeningArrived { id: MessageId },
}

/// The bytes are not a valid frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid frame of {length} bytes")]
pub struct Malformed {
    /// The length of the input in bytes.
    pub length: usize,
}

impl Frame {
    /// Encodes the frame. A message's body follows its header.
    pub fn encode(&self) -> Bytes {
        let mut bytes = postcard::to_vec(self).expect("a frame is plain data");
        if let Frame::Message { message, .. } = self {
            bytes.extend_from_slice(&message.body);
        }
        bytes.into()
    }

    /// Decodes a frame. A message's body shares the input buffer.
    pub fn decode(bytes: &Bytes) -> Result<Self, Malformed> {
        let malformed = Malformed { length: bytes.len() };
        let (mut frame, rest) = postcard::take_from_bytes(bytes).map_err(|_| malformed)?;
        match &mut frame {
            Frame::Message { message, .. } => message.body = bytes.slice_ref(rest),
            _ if !rest.is_empty() => return Err(malformed),
            Frame::Receipt { .. } | Frame::OpeningArrived { .. } => {}
        }
        Ok(frame)
    }
}

/// Encodes the answer to an attempt of a message of this kind.
pub(super) fn encode_answer(kind: Kind, id: MessageId, attempt: u32) -> Bytes {
    let receipt = Frame::Receipt { id, attempt };
    match kind {
        Kind::Opening => Frame::OpeningArrived { id }.encode(),
        Kind::Reply => [&REPLY_RECEIPT_TYPE, &receipt.encode()[1..]].concat().into(),
        Kind::Ordinary => receipt.encode(),
    }
}

/// Whether a frame is marked as the receipt of a reply. Releases up to 0.1.10 mark none.
pub(super) fn is_receipt_of_reply(frame: &[u8]) -> bool {
    frame.starts_with(&REPLY_RECEIPT_TYPE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const ID: MessageId = MessageId([7; 16]);

    #[test]
    fn a_receipt_is_a_few_bytes() {
        assert_eq!(
            Frame::Receipt { id: ID, attempt: 3 }.encode().len(),
            18,
            "the variant, the id and the attempt"
        );
    }

    #[test]
    fn the_receipt_of_a_reply_is_marked_and_decodes_as_any_other() {
        for kind in [Kind::Reply, Kind::Ordinary] {
            let bytes = encode_answer(kind, ID, 3);
            assert_eq!(Frame::decode(&bytes), Ok(Frame::Receipt { id: ID, attempt: 3 }));
            assert_eq!(is_receipt_of_reply(&bytes), kind == Kind::Reply);
        }
    }

    #[test]
    fn malformed_frames_are_rejected() {
        let receipt = Frame::Receipt { id: ID, attempt: 1 }.encode();
        let longer: Bytes = [&receipt[..], b"!"].concat().into();
        // A receipt has 18 bytes, so this lacks the last one.
        let truncated = receipt.slice(..17);
        let unknown_variant = Bytes::from_static(&[9; 40]);
        for bytes in [Bytes::new(), truncated, longer, unknown_variant] {
            assert_eq!(Frame::decode(&bytes), Err(Malformed { length: bytes.len() }));
        }
    }

    proptest! {
        #[test]
        fn frames_round_trip(
            kind in prop_oneof![Just(Kind::Opening), Just(Kind::Reply), Just(Kind::Ordinary)],
            id: [u8; 16],
            attempt: u32,
            body: Vec<u8>,
        ) {
            let id = MessageId(id);
            let message = Frame::Message { message: Message { kind, id, body: body.into() }, attempt };
            for frame in [message, Frame::Receipt { id, attempt }, Frame::OpeningArrived { id }] {
                prop_assert_eq!(Frame::decode(&frame.encode()), Ok(frame));
            }
        }

        #[test]
        fn decoding_arbitrary_bytes_never_panics(bytes: Vec<u8>) {
            let _ = Frame::decode(&bytes.into());
        }
    }
}
