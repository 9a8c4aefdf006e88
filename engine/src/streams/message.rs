//! Message kinds and their traffic classes.
//!
//! The first byte of a transaction's signed data is its [`MessageKind`]. The kind determines the traffic
//! class, and thereby the stream and the lane. The kinds are those of a Chord-like overlay; the engine does
//! not implement their handlers.

use super::key::Class;
use serde::Deserialize;

/// The kind of a message: the first byte of a transaction's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[repr(u8)]
#[expect(missing_docs, reason = "the names are the kinds' own; what they carry is the application's")]
pub enum MessageKind {
    ConnectRequest = 0,
    ConnectReport = 1,
    FindSuccessorRequest = 2,
    FindSuccessorReport = 3,
    NotifyPredecessor = 4,
    ProbeRequest = 5,
    ProbeOffer = 6,
    SearchEntry = 7,
    FoundEntry = 8,
    OperateEntry = 9,
    SyncEntries = 10,
    SyncEntriesReport = 11,
    /// The application's own message.
    Custom = 12,
    HandshakeRequest = 13,
    HandshakeResponse = 14,
    StreamFrame = 15,
    TopologyRequest = 16,
    TopologyReport = 17,
    /// A part of a message that was too long for one frame.
    Chunk = 18,
    ProbeAcknowledgement = 19,
}

/// The data does not begin with a kind that this node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid message: {}", match first { Some(byte) => format!("kind {byte} is unknown"), None => "empty".to_owned() })]
pub struct InvalidMessage {
    /// The first byte, or `None` for empty data.
    pub first: Option<u8>,
}

impl MessageKind {
    /// Reads the kind from the first byte of a transaction's data.
    ///
    /// # Errors
    /// [`InvalidMessage`] for empty data or an unknown kind.
    pub fn of(data: &[u8]) -> Result<Self, InvalidMessage> {
        let first = data.first().copied();
        // Postcard decodes a variant by its index, which equals the kind's byte.
        let kind = first.and_then(|byte| postcard::from_bytes(&[byte]).ok());
        kind.ok_or(InvalidMessage { first })
    }

    /// A kind that belongs to `class`, for a caller that needs any message of that class.
    pub const fn plain(class: Class) -> Self {
        match class {
            Class::Control => MessageKind::ProbeRequest,
            Class::Storage => MessageKind::OperateEntry,
            Class::E2e => MessageKind::StreamFrame,
            Class::Application => MessageKind::Custom,
        }
    }

    /// Whether it is a lookup. The origin of a lookup does not know which node will answer, so it signs the
    /// lookup for its first hop. The lookup ends at the last node named in its routing header.
    pub const fn is_lookup(self) -> bool {
        matches!(self, MessageKind::FindSuccessorRequest | MessageKind::SearchEntry)
    }

    /// The kind's traffic class.
    pub const fn class(self) -> Class {
        use MessageKind::*;
        match self {
            ConnectRequest | ConnectReport => Class::Control,
            FindSuccessorRequest | FindSuccessorReport | NotifyPredecessor => Class::Control,
            ProbeRequest | ProbeOffer | ProbeAcknowledgement => Class::Control,
            TopologyRequest | TopologyReport => Class::Control,
            SearchEntry | FoundEntry | OperateEntry | SyncEntries | SyncEntriesReport => Class::Storage,
            HandshakeRequest | HandshakeResponse | StreamFrame => Class::E2e,
            Custom | Chunk => Class::Application,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_byte_determines_the_class_and_unknown_kinds_are_refused() {
        // The second byte is arbitrary, and must not matter.
        let class = |byte: u8| MessageKind::of(&[byte, 0xff]).map(MessageKind::class);
        let kinds_by_class: [(&[u8], Class); 4] = [
            (&[0, 1, 2, 3, 4, 5, 6, 16, 17, 19], Class::Control),
            (&[7, 8, 9, 10, 11], Class::Storage),
            (&[13, 14, 15], Class::E2e),
            (&[12, 18], Class::Application),
        ];
        let mut known = Vec::new();
        for (bytes, expected) in kinds_by_class {
            for byte in bytes {
                assert_eq!(class(*byte), Ok(expected), "kind {byte}");
                known.push(*byte);
            }
        }
        for byte in (0..=u8::MAX).filter(|byte| !known.contains(byte)) {
            assert_eq!(class(byte), Err(InvalidMessage { first: Some(byte) }));
        }
        assert_eq!(MessageKind::of(&[]), Err(InvalidMessage { first: None }));
    }

    #[test]
    fn the_plain_kind_of_a_class_has_that_class() {
        assert!(Class::ALL.iter().all(|class| MessageKind::plain(*class).class() == *class));
    }
}
