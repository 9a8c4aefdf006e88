//! Pairs of chunked messages whose keys nearly collide, and envelopes that differ from their message in one field.

use super::HostilePeer;
use crate::protections::streams::conformance::verification::wire::{CUSTOM, WirePayload, encode_chunk};
use bytes::Bytes;
use groundhog_engine::units::WallMs;

const CHUNK_BYTES: usize = 1_024;

impl HostilePeer {
    pub(super) fn frame_with_odd_envelope(&mut self, now: WallMs) -> Bytes {
        if self.envelopes.is_empty() {
            self.queue_pair(now);
        }
        self.envelopes.pop().expect("a message has chunks")
    }

    fn queue_pair(&mut self, now: WallMs) {
        let first = self.long_payload(now);
        let mut second = self.long_payload(now);
        second.transaction.id = first.transaction.id;
        if self.dice.per_mille(500) {
            self.flip_a_bit(&mut second.transaction.id);
        } else {
            let account = self.new_key();
            second.transaction.seal.delegation = self.delegation(&account, 0, u64::MAX);
        }
        self.queue_chunks(first);
        self.queue_chunks(second);
        self.dice.shuffle(&mut self.envelopes);
    }

    fn long_payload(&mut self, now: WallMs) -> WirePayload {
        let mut payload = self.next_payload(CUSTOM, now);
        let mut data = vec![0; self.message_bytes];
        data[0] = CUSTOM;
        payload.transaction.data = data.into();
        payload
    }

    fn queue_chunks(&mut self, mut message: WirePayload) {
        let mut envelope = message.clone();
        let transaction = &mut message.transaction;
        let defect = self.dice.below(12);
        match defect {
            0 => self.flip_a_bit(&mut transaction.id),
            1 => transaction.sequence ^= 1 << self.dice.below(u64::BITS.into()),
            2 => transaction.issued ^= 1,
            3 => transaction.lifetime_ms ^= 1,
            4 => self.flip_a_bit(&mut transaction.destination.0),
            _ => {}
        }
        self.sign_payload(&mut message);
        match defect {
            5 => self.flip_a_bit(&mut message.transaction.seal.signature.0),
            6 => self.flip_a_bit(&mut message.hop.signature.0),
            _ => {}
        }
        let encoded = message.encode();
        let total = encoded.len().div_ceil(CHUNK_BYTES) as u64;
        for (position, data) in (0..).zip(encoded.chunks(CHUNK_BYTES)) {
            envelope.transaction.data = encode_chunk(position, total, data).into();
            self.sign_payload(&mut envelope);
            self.envelopes.push(envelope.encode().into());
        }
    }
}
