//! `links/reassembly`: the result of each chunk, and the memory that incomplete messages use.

use super::Auditor;
use bytes::Bytes;
use groundhog_engine::identity::Did;
use groundhog_engine::streams::chunks::{Chunk, Envelope, Reassembly, ReassemblyLimits, cut};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::TransactionId;
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;

const CHUNK_SIZES: RangeInclusive<usize> = 1_024..=64_512;

type MessageKey = (Did, TransactionId);

struct PartialMessage {
    /// The sequence, number of chunks and issue time, on which all chunks must agree.
    header: (Sequence, u32, WallMs),
    expires: WallMs,
    positions: BTreeSet<u32>,
    bytes: usize,
}

#[derive(Default)]
struct PeerModel {
    partial: BTreeMap<MessageKey, PartialMessage>,
    /// Completed messages and their expiry, newest first.
    completed: VecDeque<(MessageKey, WallMs)>,
}

impl PeerModel {
    fn cost(&self, limits: &ReassemblyLimits) -> usize {
        self.partial
            .values()
            .map(|message| message.bytes + message.positions.len() * limits.slot_cost_bytes)
            .sum()
    }

    /// Returns whether anything remains.
    fn expire(&mut self, now: WallMs) -> bool {
        self.partial.retain(|_, message| message.expires >= now);
        self.completed.retain(|(_, expires)| *expires >= now);
        self.is_needed(now)
    }

    fn is_needed(&self, now: WallMs) -> bool {
        !self.partial.is_empty() || self.completed.iter().any(|(_, expires)| *expires >= now)
    }
}

/// The reassembly state of one incarnation.
///
/// Expiry is lazy. A peer's entries expire when it sends a chunk, and everyone's when a chunk does not fit. A new peer
/// displaces those that have only expired tombstones.
pub struct ReassemblyModel {
    auditor: Auditor,
    limits: ReassemblyLimits,
    peers: BTreeMap<Did, PeerModel>,
    cost: usize,
}

impl ReassemblyModel {
    pub const fn new(limits: ReassemblyLimits, auditor: Auditor) -> Self {
        Self { auditor, limits, peers: BTreeMap::new(), cost: 0 }
    }

    /// Checks the engine's `outcome` for a verified chunk, and its state afterwards.
    pub fn check(&mut self, peer: Did, envelope: &Envelope, now: WallMs, outcome: &str, actual: &Reassembly) {
        let expected = self.defect(envelope, now).unwrap_or_else(|| self.receive(peer, envelope, now));
        self.auditor.compare("the result of a chunk", outcome, expected);
        let usage = (actual.peers(), actual.cost_bytes());
        self.auditor.compare("reassembly's usage in peers and bytes", usage, (self.peers.len(), self.cost));
        let usage = (actual.pending_of(&peer), actual.cost_bytes_of(&peer), actual.tombstones_of(&peer));
        let model = self.peers.get(&peer);
        let expected =
            model.map(|model| (model.partial.len(), model.cost(&self.limits), model.completed.len()));
        self.auditor.compare(
            "a peer's usage in messages, bytes and tombstones",
            usage,
            expected.unwrap_or_default(),
        );
    }

    fn defect(&self, envelope: &Envelope, now: WallMs) -> Option<&'static str> {
        let Chunk { position, total, data } = &envelope.chunk;
        first_unmet([
            (envelope.lifetime_ms <= 6_000_000, "lifetime-too-long"),
            (envelope.issued <= now.plus_ms(3_000), "from-the-future"),
            (now <= envelope.issued.plus_ms(envelope.lifetime_ms), "expired"),
            (*total <= self.limits.chunks, "too-many-chunks"),
            (position < total, "no-such-position"),
            ((1..=self.limits.chunk_bytes).contains(&data.len()), "chunk-length"),
        ])
    }

    fn receive(&mut self, peer: Did, envelope: &Envelope, now: WallMs) -> &'static str {
        let limits = self.limits;
        let mut model = self.peers.remove(&peer).unwrap_or_default();
        let mut cost_of_others = self.cost - model.cost(&limits);
        let is_new_peer = !model.expire(now);
        let needed = model.cost(&limits) + envelope.chunk.data.len() + limits.slot_cost_bytes;
        if cost_of_others + needed > limits.cost_bytes {
            self.peers.retain(|_, other| other.expire(now));
            cost_of_others = self.peers.values().map(|other| other.cost(&limits)).sum();
        }
        let refusal = self.conflict(&model, envelope).or(first_unmet([
            (needed <= limits.peer_cost_bytes, "peer-full"),
            (cost_of_others + needed <= limits.cost_bytes, "reassembly-full"),
        ]));
        let outcome = refusal.unwrap_or_else(|| self.store(&mut model, envelope));
        self.cost = cost_of_others + model.cost(&limits);
        if is_new_peer {
            if refusal.is_some() {
                return outcome;
            }
            self.peers.retain(|_, other| other.is_needed(now));
        }
        self.peers.insert(peer, model);
        outcome
    }

    /// Why the peer's earlier chunks rule this one out, if they do.
    fn conflict(&self, model: &PeerModel, envelope: &Envelope) -> Option<&'static str> {
        let key = (envelope.origin, envelope.id);
        let empty = empty_message(envelope);
        let known = model.partial.get(&key);
        let message = known.unwrap_or(&empty);
        first_unmet([
            (model.completed.iter().all(|(completed, _)| *completed != key), "already-complete"),
            (message.header == empty.header && message.expires == empty.expires, "chunk-mismatch"),
            (!message.positions.contains(&envelope.chunk.position), "duplicate"),
            (known.is_some() || model.partial.len() < self.limits.pending_messages, "too-many-messages"),
            (message.bytes + envelope.chunk.data.len() <= self.limits.message_bytes, "message-too-long"),
        ])
    }

    fn store(&self, model: &mut PeerModel, envelope: &Envelope) -> &'static str {
        let key = (envelope.origin, envelope.id);
        let message = model.partial.entry(key).or_insert_with(|| empty_message(envelope));
        message.positions.insert(envelope.chunk.position);
        message.bytes += envelope.chunk.data.len();
        if message.positions.len() != envelope.chunk.total as usize {
            return "waits";
        }
        model.completed.push_front((key, message.expires));
        model.completed.truncate(self.limits.tombstones);
        model.partial.remove(&key);
        "complete"
    }
}

const fn empty_message(envelope: &Envelope) -> PartialMessage {
    PartialMessage {
        header: (envelope.sequence, envelope.chunk.total, envelope.issued),
        expires: envelope.issued.plus_ms(envelope.lifetime_ms),
        positions: BTreeSet::new(),
        bytes: 0,
    }
}

/// Returns the outcome that belongs to the first requirement that is not met.
fn first_unmet<const N: usize>(requirements: [(bool, &'static str); N]) -> Option<&'static str> {
    requirements.into_iter().find(|(is_met, _)| !is_met).map(|(_, outcome)| outcome)
}

/// Splits a payload, even if the rules forbid it. The engine must produce the same chunks, or refuse in that case.
pub fn split(payload: &Payload, chunk_bytes: usize, auditor: &Auditor) -> Vec<Chunk> {
    let pieces = payload.encoded().chunks(chunk_bytes).map(Bytes::copy_from_slice);
    let total = pieces.len() as u32;
    let chunks: Vec<_> = (0..).zip(pieces).map(|(position, data)| Chunk { position, total, data }).collect();
    let is_allowed = CHUNK_SIZES.contains(&chunk_bytes) && payload.transaction.kind() != MessageKind::Chunk;
    let result = cut(payload, chunk_bytes);
    auditor.compare("acceptance of a message for splitting", result.is_ok(), is_allowed);
    if let Ok(actual) = result {
        auditor.compare("correctness of a message's chunks", actual.eq(chunks.iter().cloned()), true);
    }
    chunks
}

#[cfg(test)]
mod tests {
    use super::super::audit::{Component, violated_by};
    use super::*;

    /// Sends a message of one chunk twice.
    fn retransmit(engine_tombstones: usize, second_outcome: &str) -> Vec<&'static str> {
        violated_by(Component::Reassembly, |auditor| {
            let peer = Did([1; 20]);
            let envelope = Envelope {
                origin: peer,
                id: TransactionId([0; 16]),
                sequence: Sequence(0),
                issued: WallMs(0),
                lifetime_ms: 10,
                chunk: Chunk { position: 0, total: 1, data: Bytes::from_static(b"data") },
            };
            let limits = ReassemblyLimits::DEFAULT;
            let mut engine = Reassembly::new(ReassemblyLimits { tombstones: engine_tombstones, ..limits });
            let mut model = ReassemblyModel::new(limits, auditor);
            for outcome in ["complete", second_outcome] {
                engine.take(peer, &envelope, WallMs(10)).unwrap();
                model.check(peer, &envelope, WallMs(10), outcome, &engine);
            }
        })
    }

    #[test]
    fn an_ignored_or_missing_tombstone_is_a_violation() {
        assert!(retransmit(1, "already-complete").is_empty());
        assert_eq!(retransmit(1, "complete"), ["links/reassembly"]);
        assert_eq!(retransmit(0, "already-complete"), ["links/reassembly"]);
    }
}
