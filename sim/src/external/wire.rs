//! The packets of an external program as the simulated network carries them, and what attackers do to them.

use super::protocol::{Header, Opened};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The size is fixed, so that random numbers do not change the timing.
const HEADER_BYTES: usize = 192;

#[derive(Serialize, Deserialize)]
pub struct Wire {
    pub from: u16,
    pub to: u16,
    pub number: u64,
    /// Whether the program chose the number.
    pub sends: bool,
    pub stamp_ms: u64,
    pub token: Option<u64>,
    /// The stable id of its message, if the sender declares retries.
    pub message: Option<u64>,
    pub unsigned: u8,
    pub forged: bool,
}

impl Wire {
    pub fn encode(&self, payload_bytes: u32) -> Bytes {
        self.padded(HEADER_BYTES + payload_bytes as usize)
    }

    fn padded(&self, length: usize) -> Bytes {
        let mut bytes = serde_json::to_vec(self).expect("a header consists of numbers");
        bytes.resize(length.max(bytes.len()), b' ');
        bytes.into()
    }

    pub fn decode(bytes: &Bytes) -> Self {
        serde_json::from_slice(bytes).expect("the network does not corrupt packets")
    }

    /// The name by which the program knows the message in this packet.
    pub fn message_name(&self) -> String {
        self.message.map_or_else(|| self.id(), |id| message_field(self.from, id))
    }

    fn id(&self) -> String {
        let Self { from, to, number, .. } = self;
        // The program may have a counter for each receiver.
        if self.sends { format!("{from}-{to}-{number}") } else { format!("{from}-{number}") }
    }

    /// The fields that a receiver with these declarations gets.
    pub fn header(mut self, receiver: &Opened) -> Header {
        if self.forged {
            self.number = self.number.min(receiver.max_number());
        }
        Header {
            from: self.from,
            to: self.to,
            number: self.number,
            id: self.id(),
            stamp_ms: self.stamp_ms,
            token: self.token,
            unsigned: self.unsigned.into(),
            authentic: (receiver.authenticates || self.forged).then_some(!self.forged),
            message: self.message.map(|id| message_field(self.from, id)),
        }
    }
}

/// The value of `message` in requests.
pub fn message_field(sender: u16, stable_id: u64) -> String {
    format!("m{sender}-{stable_id}")
}

pub fn altered(packet: &Bytes) -> Bytes {
    let wire = Wire::decode(packet);
    Wire { unsigned: wire.unsigned % u8::MAX + 1, ..wire }.padded(packet.len())
}

pub fn forged(packet: &Bytes, ahead: u64) -> Bytes {
    let wire = Wire::decode(packet);
    Wire { number: wire.number.saturating_add(ahead), forged: true, ..wire }.padded(packet.len())
}
