//! Validly signed transactions at the edges of the window and of integer widths, in streams that are nearly equal.

use super::{Form, HostilePeer};
use crate::protections::streams::conformance::verification::wire::{CUSTOM, LOOKUPS, WirePayload};
use crate::protections::streams::model::specified::MAX_LIFETIME_MS;
use bytes::Bytes;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::units::WallMs;
use std::collections::VecDeque;

/// A stream starts shortly before one of these, where an integer type or an encoding overflows.
const EDGES: &[u64] = &[0, 1 << 7, 1 << 8, 1 << 15, 1 << 16, 1 << 31, 1 << 32, 1 << 53, 1 << 63, u64::MAX];

/// Distances from the highest sequence number. The large ones look small if they are truncated.
const DISTANCES: &[u64] = &[
    0,
    1,
    2,
    30,
    31,
    31,
    32,
    32,
    33,
    63,
    64,
    65,
    1 << 8,
    (1 << 16) + 1,
    1 << 32,
    (1 << 32) + 1,
    (1 << 63) + 1,
];

/// One kind of each class, and both lookups.
const KINDS: &[u8] = &[0, 9, CUSTOM, 13, LOOKUPS[0], LOOKUPS[1]];

/// Short enough that a stream outside the application class can be retired during a run.
const SHORT_LIFETIME_MS: u64 = 50;

/// A little more than one window.
const REMEMBERED: usize = 40;

/// The stream that a peer is sending on.
pub(super) struct EdgeStream {
    delegation: Delegation,
    kind: u8,
    destination: Did,
    high: u64,
    /// Newest first.
    sent: VecDeque<WirePayload>,
}

impl HostilePeer {
    pub(super) fn frame_with_odd_sequence(&mut self, now: WallMs) -> (Bytes, Form) {
        let mut stream = self.edge_stream.take().unwrap_or_else(|| EdgeStream {
            delegation: *self.signer.delegation(),
            kind: CUSTOM,
            destination: self.victim,
            high: 0,
            sent: VecDeque::new(),
        });
        if self.dice.per_mille(80) {
            self.change_one_component(&mut stream);
        }
        let payload = if !stream.sent.is_empty() && self.dice.per_mille(250) {
            let index = self.dice.below(stream.sent.len() as u64) as usize;
            self.replay_or_fork(stream.sent[index].clone())
        } else {
            self.next_in_stream(&mut stream, now)
        };
        let bytes = payload.encode().into();
        stream.sent.push_front(payload);
        stream.sent.truncate(REMEMBERED);
        self.edge_stream = Some(stream);
        (bytes, Form::WellFormed)
    }

    /// The new stream reuses the sequence numbers of the old one, unless its account is new.
    fn change_one_component(&mut self, stream: &mut EdgeStream) {
        match self.dice.below(3) {
            0 => {
                let account = self.new_key();
                stream.delegation = self.delegation(&account, 0, u64::MAX);
                stream.high = self.pick(EDGES).saturating_sub(self.dice.below(8));
            }
            // Only a lookup can end at a node that it was not signed for.
            1 if LOOKUPS.contains(&stream.kind) => self.flip_a_bit(&mut stream.destination.0),
            _ => {
                stream.kind = self.pick(KINDS);
                stream.destination = self.victim;
            }
        }
    }

    fn next_in_stream(&mut self, stream: &mut EdgeStream, now: WallMs) -> WirePayload {
        let distance = self.pick(DISTANCES);
        let sequence = match self.dice.below(8) {
            0..=2 => stream.high.saturating_add(1),
            3 | 4 => stream.high.wrapping_add(distance),
            _ => stream.high.saturating_sub(distance),
        };
        stream.high = stream.high.max(sequence);
        let mut payload = self.next_payload(stream.kind, now);
        let transaction = &mut payload.transaction;
        transaction.sequence = sequence;
        transaction.destination = stream.destination;
        transaction.seal.delegation = stream.delegation;
        transaction.lifetime_ms = self.pick(&[self.lifetime_ms, SHORT_LIFETIME_MS, MAX_LIFETIME_MS]);
        self.sign_payload(&mut payload);
        payload
    }

    /// A change to the hop's seal leaves a replay. Any other change makes a fork.
    fn replay_or_fork(&mut self, mut payload: WirePayload) -> WirePayload {
        let renewed = self.delegation(self.signer.key(), 1, u64::MAX);
        let transaction = &mut payload.transaction;
        match self.dice.below(8) {
            0 => transaction.id[15] ^= 1,
            1 => transaction.issued ^= 1,
            2 => transaction.reply_via = transaction.reply_via.xor(Some(self.victim)),
            3 if transaction.seal.delegation.delegator == renewed.delegator => {
                transaction.seal.delegation = renewed;
            }
            4 => payload.hop.delegation = renewed,
            _ => {}
        }
        self.sign_payload(&mut payload);
        payload
    }
}
