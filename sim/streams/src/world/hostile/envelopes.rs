//! Hostile pairs of chunked messages that a receiver could confuse, and envelopes that do not match their
//! message.
//!
//! A receiver groups chunks by origin and transaction id, so the messages of a pair differ in just one of
//! those.

use super::HostilePeer;
use crate::conformance::verification::wire::{CUSTOM, WirePayload, encode_chunk};
use bytes::Bytes;
use groundhog_engine::units::WallMs;

const CHUNK_BYTES: usize = 1_024;

/// What is wrong with the message inside the envelopes.
#[derive(Clone, Copy)]
enum MessageDefect {
    OtherId,
    OtherSequence,
    OtherIssueTime,
    OtherLifetime,
    OtherDestination,
    BadOriginSignature,
    BadHopSignature,
    Intact,
}

/// Each defect with its weight.
const MESSAGE_DEFECTS: &[(MessageDefect, u32)] = &[
    (MessageDefect::OtherId, 1),
    (MessageDefect::OtherSequence, 1),
    (MessageDefect::OtherIssueTime, 1),
    (MessageDefect::OtherLifetime, 1),
    (MessageDefect::OtherDestination, 1),
    (MessageDefect::BadOriginSignature, 1),
    (MessageDefect::BadHopSignature, 1),
    (MessageDefect::Intact, 5),
];

impl HostilePeer {
    /// Returns the next chunk of the current pair of messages, and starts a new pair if none is left.
    pub(super) fn frame_with_odd_envelope(&mut self, now: WallMs) -> Bytes {
        if self.unsent_chunks.is_empty() {
            self.queue_pair(now);
        }
        self.unsent_chunks.pop().expect("a message has chunks")
    }

    /// Queues the shuffled chunks of two messages that differ either in one bit of their id or in their
    /// origin.
    fn queue_pair(&mut self, now: WallMs) {
        let first = self.long_payload(now);
        let mut second = self.long_payload(now);
        second.transaction.id = first.transaction.id;
        if self.dice.per_mille(500) {
            self.flip_a_bit(&mut second.transaction.id);
        } else {
            // The origin is the account of the delegation in the transaction's seal. This delegation is valid
            // from time 0 for ever.
            let other_account = self.new_key();
            second.transaction.seal.delegation = self.delegation(&other_account, 0, u64::MAX);
        }
        self.queue_chunks(first);
        self.queue_chunks(second);
        self.dice.shuffle(&mut self.unsent_chunks);
    }

    /// An unsigned application message (`CUSTOM`) of the planned size. Its data starts with its kind.
    fn long_payload(&mut self, now: WallMs) -> WirePayload {
        let mut payload = self.next_payload(CUSTOM, now);
        let mut data = vec![0; self.message_bytes];
        data[0] = CUSTOM;
        payload.transaction.data = data.into();
        payload
    }

    /// Signs a message, which may get one defect, and queues its chunks in validly signed envelopes.
    fn queue_chunks(&mut self, mut message: WirePayload) {
        // The envelope keeps the original header. A defect in a header field is applied before the message is
        // signed, so that the signatures stay valid. A defect in a signature is applied afterwards.
        let mut envelope = message.clone();
        let transaction = &mut message.transaction;
        let defect = self.dice.weighted(MESSAGE_DEFECTS);
        match defect {
            MessageDefect::OtherId => self.flip_a_bit(&mut transaction.id),
            MessageDefect::OtherSequence => transaction.sequence ^= 1 << self.dice.below(u64::BITS.into()),
            MessageDefect::OtherIssueTime => transaction.issued ^= 1,
            MessageDefect::OtherLifetime => transaction.lifetime_ms ^= 1,
            MessageDefect::OtherDestination => self.flip_a_bit(&mut transaction.destination.0),
            _ => {}
        }
        self.sign_payload(&mut message);
        match defect {
            MessageDefect::BadOriginSignature => self.flip_a_bit(&mut message.transaction.seal.signature.0),
            MessageDefect::BadHopSignature => self.flip_a_bit(&mut message.hop.signature.0),
            _ => {}
        }
        let encoded = message.encode();
        let total = encoded.len().div_ceil(CHUNK_BYTES) as u64;
        for (position, data) in (0..).zip(encoded.chunks(CHUNK_BYTES)) {
            envelope.transaction.data = encode_chunk(position, total, data).into();
            self.sign_payload(&mut envelope);
            self.unsent_chunks.push(envelope.encode().into());
        }
    }
}
