//! The packets of an external program as the simulated network carries them, and what attackers do to them.
//!
//! A packet is a [`Wire`] in JSON, padded with spaces to the size of a header plus the payload. The program
//! never sees this form: it gets a [`Header`].

use super::{Header, HttpFields, Opened};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The size of a packet without its payload. It is fixed, so that the digits of random numbers do not change
/// the timing.
const HEADER_BYTES: usize = 192;

/// The contents of a packet.
#[derive(Serialize, Deserialize)]
pub struct Wire {
    pub from: u16,
    pub to: u16,
    /// The packet's sequence number.
    pub number: u64,
    /// Whether the program chose the number itself, because it declared `sends`.
    pub sends: bool,
    /// The sender's wall clock when it sent the packet.
    pub stamp_ms: u64,
    /// The token of the challenge that this packet answers.
    pub token: Option<u64>,
    /// The id of its message, which stays the same when the sender retries the message in a new packet.
    /// `None` unless the program declared `retries` at its start.
    pub message: Option<u64>,
    /// The field that no signature covers. It is 0 unless an attacker has altered it.
    pub unsigned: u8,
    /// Whether an attacker made the packet, so that its signature would be invalid.
    pub forged: bool,
    /// If a provider has stamped it again: the number of the attempt, and the first stamp.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry: Option<(u32, u64)>,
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

    /// The id of the packet. It also names the message if that has no stable id.
    fn id(&self) -> String {
        let Self { from, to, number, .. } = self;
        // The program may have a counter for each receiver.
        if self.sends { format!("{from}-{to}-{number}") } else { format!("{from}-{number}") }
    }

    /// The fields that the receiving program gets. `receiver` holds what that program declared at its start.
    pub fn header(mut self, receiver: &Opened) -> Header {
        if self.forged {
            // A forgery must still fit the width that the receiver has declared.
            let max = receiver.max_number();
            self.number = if receiver.numbers_wrap { self.number % (max + 1) } else { self.number.min(max) };
        }
        // A program that does not authenticate packets gets the field `authentic` only on a forgery.
        let reports_authenticity = receiver.authenticates || self.forged;
        let (attempt, created_ms) = self.retry.unwrap_or((0, self.stamp_ms));
        Header {
            http: HttpFields { attempt, created_ms, ..HttpFields::default() },
            from: self.from,
            to: self.to,
            number: self.number,
            id: self.id(),
            stamp_ms: self.stamp_ms,
            token: self.token,
            unsigned: self.unsigned.into(),
            authentic: if reports_authenticity { Some(!self.forged) } else { None },
            message: self.message.map(|id| message_field(self.from, id)),
        }
    }
}

/// The value of `message` in requests.
pub fn message_field(sender: u16, stable_id: u64) -> String {
    format!("m{sender}-{stable_id}")
}

/// A copy of the packet with another value in `unsigned`.
pub fn altered(packet: &Bytes) -> Bytes {
    let wire = Wire::decode(packet);
    // Cycles through 1 to 255, so it never returns to the original 0.
    let unsigned = wire.unsigned % u8::MAX + 1;
    Wire { unsigned, ..wire }.padded(packet.len())
}

/// A forgery of the packet, whose number is higher by `ahead`.
pub fn forged(packet: &Bytes, ahead: u64) -> Bytes {
    let wire = Wire::decode(packet);
    Wire { number: wire.number.saturating_add(ahead), forged: true, ..wire }.padded(packet.len())
}

/// A later attempt to deliver `original`, which its sender has stamped again.
pub fn restamped(original: &Bytes, attempt: u32, stamp_ms: u64) -> Bytes {
    let wire = Wire::decode(original);
    Wire { stamp_ms, retry: Some((attempt, wire.stamp_ms)), ..wire }.padded(original.len())
}
