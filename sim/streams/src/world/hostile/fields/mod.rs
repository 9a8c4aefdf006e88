//! Generates hostile payloads, to test how the victim verifies them. Each has at most one defect, its *odd
//! field*: a forged signature, an undecodable encoding, a wrong destination, or a time at the edge of
//! validity. `mail` wraps such payloads as mail.

mod edges;
mod forgery;
mod mail;

use super::{Form, HostilePeer};
use crate::conformance::verification::wire::{CHUNK, CUSTOM, LOOKUPS, PAYLOAD_MARKER, WirePayload, class_of};
use bytes::Bytes;
use groundhog_engine::units::WallMs;

/// The peer guesses that a frame arrives within this time, and aims its timestamps at the guessed arrival.
const MAX_TRANSIT_MS: u64 = 2;

/// The number of message kinds. A kind is the first byte of the data; `CUSTOM` is an application message.
const KIND_COUNT: u64 = 20;

#[derive(Clone, Copy)]
enum PayloadDefect {
    Forged,
    Undecodable,
    LifetimeAtEdge,
    OriginDelegationAtEdge,
    HopDelegationAtEdge,
    /// Either the payload is signed for another destination, or it has no defect.
    MisaddressedOrNone,
}

const PAYLOAD_DEFECTS: &[(PayloadDefect, u32)] = &[
    (PayloadDefect::Forged, 4),
    (PayloadDefect::Undecodable, 1),
    (PayloadDefect::LifetimeAtEdge, 2),
    (PayloadDefect::OriginDelegationAtEdge, 1),
    (PayloadDefect::HopDelegationAtEdge, 1),
    (PayloadDefect::MisaddressedOrNone, 1),
];

impl HostilePeer {
    /// Returns a frame for a victim whose clock shows `now`. The `Form` specifies whether the victim must
    /// find the frame undecodable, wrongly signed or well-formed.
    pub(super) fn frame_with_odd_field(&mut self, now: WallMs) -> (Bytes, Form) {
        let arrival = now.plus_ms(self.dice.between(0, MAX_TRANSIT_MS));
        let kind = self.kind_other_than_chunk();
        self.payload_with_odd_field(kind, arrival)
    }

    /// Any kind of message except a chunk.
    fn kind_other_than_chunk(&mut self) -> u8 {
        let kind = self.dice.below(KIND_COUNT) as u8;
        if kind == CHUNK { CUSTOM } else { kind }
    }

    /// Returns an encoded payload and its `Form`. Odd times and destinations count as [`Form::WellFormed`],
    /// because the payload still decodes and its signatures match.
    fn payload_with_odd_field(&mut self, kind: u8, now: WallMs) -> (Bytes, Form) {
        let mut payload = self.next_payload(kind, now);
        match self.dice.weighted(PAYLOAD_DEFECTS) {
            PayloadDefect::Forged => return (self.forged(payload).encode().into(), Form::BadSignature),
            PayloadDefect::Undecodable => return (self.undecodable(payload), Form::UndecodablePayload),
            PayloadDefect::LifetimeAtEdge => self.move_lifetime_to_edge(&mut payload.transaction, now.0),
            PayloadDefect::OriginDelegationAtEdge => {
                payload.transaction.seal.delegation = self.delegation_at_edge(now.0)
            }
            PayloadDefect::HopDelegationAtEdge => payload.hop.delegation = self.delegation_at_edge(now.0),
            PayloadDefect::MisaddressedOrNone => {
                // A lookup may end at a node that it was not signed for, so it cannot be misaddressed.
                if self.dice.per_mille(400) && !LOOKUPS.contains(&kind) {
                    self.flip_a_bit(&mut payload.transaction.destination.0);
                } else {
                    // This payload has no defect. Keep it, so that `forged` can send an altered copy later.
                    self.latest_valid = Some(payload.clone());
                }
            }
        }
        self.sign_payload(&mut payload);
        (payload.encode().into(), Form::WellFormed)
    }

    /// A correctly signed payload with a wrong marker, an unknown kind or no data.
    fn undecodable(&mut self, mut payload: WirePayload) -> Bytes {
        // One random choice selects the defect. If it picks the valid kind, the defect is a wrong marker. The
        // other three choices are unknown kinds: the first one past the end, a valid one with its top bit
        // set, and the largest.
        let valid_kind = 0;
        let kind = self.pick(&[valid_kind, KIND_COUNT as u8, 0x80 | CUSTOM, u8::MAX]);
        let is_known_kind = class_of(kind).is_some();
        if is_known_kind {
            self.sign_payload(&mut payload);
            return self.with_other_marker(payload.encode(), PAYLOAD_MARKER);
        }
        // The data is either empty or, twice as often, just the unknown kind.
        let data_bytes = self.pick(&[0, 1, 1]);
        payload.transaction.data = vec![kind; data_bytes].into();
        self.sign_payload(&mut payload);
        payload.encode().into()
    }

    /// Damages the fixed prefix of an encoding.
    fn with_other_marker(&mut self, mut bytes: Vec<u8>, marker: &[u8]) -> Bytes {
        self.flip_a_bit(&mut bytes[..marker.len()]);
        bytes.into()
    }
}
