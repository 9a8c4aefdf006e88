//! Replays that an attacker has tampered with. A guard must refuse them without consulting its peer table.

use crate::units::{MessageId, REPLAYED};
use groundhog_engine::guard::Connection;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::identity::Did;

/// The part of a replay that is changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tampering {
    Sequence,
    Timestamp,
    Kind,
    Payload,
    Sender,
    /// The envelope is intact, but the receiver's connection leads back to itself.
    Loopback,
}

impl Tampering {
    const ALL: [Self; 6] =
        [Self::Sequence, Self::Timestamp, Self::Kind, Self::Payload, Self::Sender, Self::Loopback];

    /// Depends only on the packet's identity, so that nodes and invariants agree without an event.
    pub fn of(message: MessageId, copy: u32, tampered_every: u32) -> Option<Self> {
        if copy != REPLAYED || message.ordinal.checked_rem(tampered_every) != Some(0) {
            return None;
        }
        Some(Self::ALL[(message.ordinal / tampered_every) as usize % Self::ALL.len()])
    }

    pub fn apply(self, envelope: &mut Envelope, connection: &mut Connection, receiver: Did) {
        match self {
            Self::Sequence => envelope.sequence.0 += 1,
            Self::Timestamp => envelope.stamped.0 += 1,
            Self::Kind => envelope.kind += 1,
            Self::Payload => envelope.payload = [&envelope.payload[..], b"!"].concat().into(),
            Self::Sender => envelope.from = Did([0; 20]).to_string().into(),
            Self::Loopback => connection.peer = receiver,
        }
    }
}
