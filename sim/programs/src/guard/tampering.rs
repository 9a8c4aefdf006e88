//! Replays that an attacker has tampered with. A guard must refuse them without consulting its peer table.

use groundhog_core::units::{MessageId, REPLAYED};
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

    /// How an attacker changes this copy of a message, if at all. Replays of every `tampered_every`th message
    /// are changed, each in the next way of [`Self::ALL`]; 0 disables this.
    ///
    /// The result depends only on the packet's identity, so that nodes and invariants agree without an event.
    pub fn for_copy(message: MessageId, copy: u32, tampered_every: u32) -> Option<Self> {
        let is_selected = tampered_every > 0 && message.ordinal.is_multiple_of(tampered_every);
        if copy != REPLAYED || !is_selected {
            return None;
        }
        let index = (message.ordinal / tampered_every) as usize % Self::ALL.len();
        Some(Self::ALL[index])
    }

    /// Changes the envelope, or the connection on which `receiver` gets it.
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
