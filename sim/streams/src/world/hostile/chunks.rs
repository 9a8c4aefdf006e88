//! Generates a hostile peer's chunks, to test reassembly: in random order, with repeats, gaps, and fields at
//! and beyond their limits.
//!
//! All envelopes of a message must repeat the message's id, sequence and times.
//!
//! Each frame is returned with its [`Form`]: the defect, if any, that the victim must find when it decodes
//! the chunk or the reassembled message. A position, total, size or time that is out of range is not such a
//! defect. That chunk is `WellFormed`, and the reference model of reassembly predicts its fate.
//!
//! A *stray* chunk is the only one that is sent of its message.

use super::{Form, HostilePeer};
use crate::conformance::reassembly::split;
use crate::world::prelude::*;
use groundhog_engine::identity::delegation::CLOCK_TOLERANCE_MS;
use groundhog_engine::streams::chunks::{CHUNK_DATA_MAX_BYTES, CHUNK_DATA_MIN_BYTES, CHUNKS_MAX, Chunk};
use groundhog_engine::streams::transaction::{Draft, LIFETIME_MAX_MS};

/// The number of messages whose chunks are mixed. Starting another one abandons the oldest.
const INTERLEAVED_MESSAGES: usize = 2;

/// The lifetimes of envelopes. They are short, so that abandoned messages expire during a burst.
const LIFETIMES_MS: &[u64] = &[20, 60, 150];

/// Some stray chunks aim to be at the very edge of their validity when they arrive. The peer does not know
/// their transit time, so it guesses one between 0 and this value.
const MAX_TRANSIT_MS: u64 = 2;

pub(super) struct ChunkedMessage {
    envelope: Draft<'static>,
    chunks: Vec<Chunk>,
    form: Form,
}

/// What is unusual about a stray chunk.
#[derive(Clone, Copy)]
enum StrayChunk {
    LongestLifetime,
    IssuedAtClockTolerance,
    ExpiresOnArrival,
    TotalAtLimit,
    DataSizeAtLimit,
    Undecodable,
    Ordinary,
}

const STRAY_CHUNKS: &[StrayChunk] = &[
    StrayChunk::LongestLifetime,
    StrayChunk::IssuedAtClockTolerance,
    StrayChunk::ExpiresOnArrival,
    StrayChunk::TotalAtLimit,
    StrayChunk::DataSizeAtLimit,
    StrayChunk::Undecodable,
    StrayChunk::Ordinary,
];

impl HostilePeer {
    /// Returns a stray chunk, or a random chunk of one of the current messages. If the engine would split a
    /// new message differently than this peer does, that is reported to `auditor`.
    pub(super) fn next_chunk(&mut self, now: WallMs, auditor: &Auditor) -> (Bytes, Form) {
        if self.dice.per_mille(300) {
            return self.stray_chunk(now);
        }
        if self.chunked.is_empty() || self.dice.per_mille(200) {
            let message = self.chunked_message(now, auditor);
            self.chunked.push_front(message);
            self.chunked.truncate(INTERLEAVED_MESSAGES);
        }
        let message = &self.chunked[self.dice.below(self.chunked.len() as u64) as usize];
        let mut chunk = self.dice.pick(&message.chunks).expect("a message has chunks").clone();
        if self.dice.per_mille(50) {
            // Contradict the message's other chunks.
            chunk.total += 1;
        }
        (self.sign(message.envelope, &chunk.encode()).encoded().clone(), message.form)
    }

    fn next_envelope(&mut self, now: WallMs) -> Draft<'static> {
        Draft { lifetime_ms: self.pick(LIFETIMES_MS).min(self.lifetime_ms), ..self.next_draft(now) }
    }

    /// Signs a new message, which may have a defect that shows only after reassembly, and splits it.
    fn chunked_message(&mut self, now: WallMs, auditor: &Auditor) -> ChunkedMessage {
        let form = self.pick(&[
            Form::WellFormed,
            Form::ChunkOfUndecodableMessage,
            Form::ChunkOfChunk,
            Form::ChunkOfOtherTransaction,
        ]);
        let envelope = self.next_envelope(now);
        // For this defect, the inner message gets another id and sequence than its envelopes.
        let draft = if form == Form::ChunkOfOtherTransaction { self.next_envelope(now) } else { envelope };
        let kind = if form == Form::ChunkOfChunk { MessageKind::Chunk } else { MessageKind::Custom };
        // Pairs of a chunk size and its weight: the smallest legal size, one too small, and one too large.
        let weighted_sizes =
            [(CHUNK_DATA_MIN_BYTES, 5), (CHUNK_DATA_MIN_BYTES - 1, 1), (CHUNK_DATA_MAX_BYTES + 1, 2)];
        let chunk_bytes = self.dice.weighted(&weighted_sizes);
        let mut chunks = split(&self.sign_message(draft, kind), chunk_bytes, auditor);
        if form == Form::ChunkOfUndecodableMessage {
            chunks[0].data = vec![0; chunks[0].data.len()].into();
        }
        ChunkedMessage { envelope, chunks, form }
    }

    /// The only chunk of a message that never completes.
    fn stray_chunk(&mut self, now: WallMs) -> (Bytes, Form) {
        let mut envelope = self.next_envelope(now);
        let mut chunk = Chunk { position: 0, total: 2, data: vec![0; CHUNK_DATA_MIN_BYTES].into() };
        let arrival = now.plus_ms(self.dice.between(0, MAX_TRANSIT_MS));
        // The first two kinds stay valid for a long time. They also get an invalid position, or they would
        // fill the victim's reassembly buffer for the rest of the run.
        match self.pick(STRAY_CHUNKS) {
            StrayChunk::LongestLifetime => {
                envelope.lifetime_ms = LIFETIME_MAX_MS;
                chunk.position = chunk.total;
            }
            StrayChunk::IssuedAtClockTolerance => {
                envelope.issued = arrival.plus_ms(CLOCK_TOLERANCE_MS);
                chunk.position = chunk.total;
            }
            StrayChunk::ExpiresOnArrival => {
                envelope.issued = WallMs(arrival.0.saturating_sub(envelope.lifetime_ms))
            }
            StrayChunk::TotalAtLimit => chunk.total = self.pick(&[CHUNKS_MAX, CHUNKS_MAX + 1]),
            StrayChunk::DataSizeAtLimit => {
                let data_bytes = self.dice.weighted(&[(0, 5), (CHUNK_DATA_MAX_BYTES, 1)]);
                chunk.data = vec![0; data_bytes].into();
            }
            StrayChunk::Undecodable => {
                // Keep the first byte, which marks the data as a chunk.
                let data = self.truncate_or_pad(&chunk.encode(), /* min_bytes */ 1);
                return (self.sign(envelope, &data).encoded().clone(), Form::UndecodableChunk);
            }
            StrayChunk::Ordinary => {}
        }
        (self.sign(envelope, &chunk.encode()).encoded().clone(), Form::WellFormed)
    }
}
