//! A model of the engine's chunk reassembly, for the invariant `links/reassembly`.
//!
//! The model predicts the memory in use and the *outcome* of each chunk. An outcome is one of the engine's
//! ids: `waits`, `complete`, or the reason for a refusal. The engine chooses which departed peers lose their
//! tombstones, and the model reads that from its state. They lose their chunks in the order of their last activity.

use super::Auditor;
use crate::event::link::{CHUNK_AFTER_COMPLETION, CHUNK_COMPLETES};
use crate::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::model::specified::MAX_LIFETIME_MS;
use bytes::Bytes;
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_engine::identity::Did;
use groundhog_engine::streams::chunks::{
    Chunk, Envelope, Reassembled, Reassembly, ReassemblyLimits, Rejected, cut,
};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::TransactionId;
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::VecDeque;
use std::ops::RangeInclusive;

/// The chunk sizes, in bytes, into which a message may be split.
const CHUNK_SIZES: RangeInclusive<usize> = 1_024..=64_512;

/// The number of peers with entries at which a new one evicts a peer that has no connection, if possible
/// one without chunks.
const MAX_PEERS: usize = 1_024;

/// Each incomplete message beyond this number adds [`ENTRY_BYTES`] to the total cost.
const FREE_ENTRIES: usize = 1_024;
const ENTRY_BYTES: usize = 640;

/// The number of tombstones of all peers at which a new one drops the oldest of a departed peer, or of its own.
const MAX_TOMBSTONES: usize = 65_536;

/// Identifies a message by its origin and transaction id.
type MessageKey = (Did, TransactionId);

/// The fields on which all chunks of a message must agree.
#[derive(PartialEq, Eq)]
struct Header {
    sequence: Sequence,
    total_chunks: u32,
    issued: WallMs,
    expires: WallMs,
}

impl Header {
    const fn from_envelope(envelope: &Envelope) -> Self {
        Self {
            sequence: envelope.sequence,
            total_chunks: envelope.chunk.total,
            issued: envelope.issued,
            expires: envelope.issued.plus_ms(envelope.lifetime_ms),
        }
    }
}

/// A message of which only some chunks have arrived.
struct PartialMessage {
    header: Header,
    /// The positions of the chunks that have arrived.
    positions: SortedSet<u32>,
    /// The total length of their data.
    bytes: usize,
    /// Whether the message had been complete before. It then gives way to a message that has no other room.
    is_repeat: bool,
}

struct Tombstone {
    key: MessageKey,
    expires: WallMs,
    /// Only the chunks of an admitted message are dropped.
    is_admitted: bool,
}

#[derive(Default)]
struct PeerModel {
    partial: SortedMap<MessageKey, PartialMessage>,
    /// Newest first.
    completed: VecDeque<Tombstone>,
}

impl PeerModel {
    /// The cost of the peer's buffered chunks. `slot_cost_bytes` is the overhead of each.
    fn cost_bytes(&self, limits: &ReassemblyLimits) -> usize {
        self.partial
            .values()
            .map(|message| message.bytes + message.positions.len() * limits.slot_cost_bytes)
            .sum()
    }

    /// Removes the expired messages and tombstones.
    fn remove_expired(&mut self, now: WallMs) {
        self.partial.retain(|_, message| message.header.expires >= now);
        self.completed.retain(|tombstone| tombstone.expires >= now);
    }

    fn expiries(&self) -> impl Iterator<Item = WallMs> {
        let of_partial = self.partial.values().map(|message| message.header.expires);
        of_partial.chain(self.completed.iter().map(|tombstone| tombstone.expires))
    }

    fn is_admitted(&self, key: MessageKey) -> bool {
        self.completed.iter().any(|tombstone| tombstone.key == key && tombstone.is_admitted)
    }

    fn is_empty(&self) -> bool {
        self.partial.is_empty() && self.completed.is_empty()
    }
}

/// The reassembly state of one boot of a node. Every frame removes the expired entries of all peers.
pub struct ReassemblyModel {
    /// Reports each difference between the engine and the model as a violation.
    auditor: Auditor,
    limits: ReassemblyLimits,
    /// The peers that have entries, the least recently active first.
    peers: Vec<(Did, PeerModel)>,
    connected: SortedSet<Did>,
    /// The messages that have lost chunks to an eviction, each with the peer that delivered them.
    evicted: SortedSet<(Did, MessageKey)>,
    /// No entry expires before this time. It spares most frames a pass over all entries.
    next_expiry: Option<WallMs>,
}

impl ReassemblyModel {
    pub fn new(limits: ReassemblyLimits, auditor: Auditor) -> Self {
        Self {
            auditor,
            limits,
            peers: Vec::new(),
            connected: SortedSet::new(),
            evicted: SortedSet::new(),
            next_expiry: None,
        }
    }

    pub fn connect(&mut self, peer: Did) {
        self.connected.insert(peer);
    }

    pub fn disconnect(&mut self, peer: Did) {
        self.connected.remove(&peer);
    }

    pub fn remove_expired(&mut self, now: WallMs) {
        if self.next_expiry.is_none_or(|expiry| expiry >= now) {
            return;
        }
        self.peers.retain_mut(|(_, model)| {
            model.remove_expired(now);
            !model.is_empty()
        });
        self.next_expiry = self.peers.iter().flat_map(|(_, model)| model.expiries()).min();
    }

    /// Whether earlier chunks of this message were evicted. It is true once for each eviction.
    pub fn take_eviction(&mut self, peer: Did, envelope: &Envelope) -> bool {
        self.evicted.remove(&(peer, (envelope.origin, envelope.id)))
    }

    /// Checks the engine's `outcome` for a verified chunk, and its state afterwards.
    pub fn check(&mut self, peer: Did, envelope: &Envelope, now: WallMs, outcome: &str, actual: &Reassembly) {
        self.remove_expired(now);
        let defect = self.envelope_defect(envelope, now, outcome);
        let expected = defect.unwrap_or_else(|| self.receive(peer, envelope, outcome, actual));
        self.auditor.compare("the result of a chunk", outcome, expected);
        self.check_usage(peer, actual);
    }

    /// Checks the engine's state once the window holds the message that `envelope` has completed.
    pub fn check_admitted(&mut self, peer: Did, envelope: &Envelope, actual: &Reassembly) {
        let key = (envelope.origin, envelope.id);
        if !self.model_of(peer).is_some_and(|model| model.is_admitted(key)) {
            let expires = Header::from_envelope(envelope).expires;
            self.add_tombstone_and_evict(peer, Tombstone { key, expires, is_admitted: true }, actual);
        }
        self.check_usage(peer, actual);
    }

    /// Adds a tombstone, and evicts older ones to stay within the limits.
    fn add_tombstone_and_evict(&mut self, peer: Did, tombstone: Tombstone, actual: &Reassembly) {
        let key = tombstone.key;
        let mut model = self.take_peer(peer);
        self.evict_if_too_many_peers(actual);
        model.completed.retain(|earlier| earlier.key != key);
        model.completed.push_front(tombstone);
        model.completed.truncate(self.limits.tombstones);
        while self.tombstones() + model.completed.len() > MAX_TOMBSTONES {
            if !self.evict_departed_tombstones(actual) {
                model.completed.pop_back();
            }
        }
        if model.is_admitted(key) {
            model.partial.remove(&key);
        }
        self.put_peer(peer, model);
    }

    fn check_usage(&self, peer: Did, actual: &Reassembly) {
        let total_usage = (actual.peers(), actual.cost_bytes());
        let expected_total_usage = (self.peers.len(), self.cost_bytes());
        self.auditor.compare("reassembly's usage in peers and bytes", total_usage, expected_total_usage);

        let peer_usage = (actual.pending_of(&peer), actual.cost_bytes_of(&peer), actual.tombstones_of(&peer));
        let expected_peer_usage = match self.model_of(peer) {
            Some(model) => (model.partial.len(), model.cost_bytes(&self.limits), model.completed.len()),
            None => (0, 0, 0),
        };
        self.auditor.compare(
            "a peer's usage in messages, bytes and tombstones",
            peer_usage,
            expected_peer_usage,
        );
    }

    fn model_of(&self, peer: Did) -> Option<&PeerModel> {
        self.peers.iter().find(|(other, _)| *other == peer).map(|(_, model)| model)
    }

    fn cost_bytes(&self) -> usize {
        self.peers.iter().map(|(_, model)| model.cost_bytes(&self.limits)).sum()
    }

    /// Whether chunks of this cost and this many new incomplete messages fit beside those of the selected peers.
    fn has_room(&self, cost: usize, new_entries: usize, is_selected: &dyn Fn(&Did) -> bool) -> bool {
        let mut bytes = cost;
        let mut entries = new_entries;
        for (_, model) in self.peers.iter().filter(|(peer, _)| is_selected(peer)) {
            bytes += model.cost_bytes(&self.limits);
            entries += model.partial.len();
        }
        bytes + entries.saturating_sub(FREE_ENTRIES) * ENTRY_BYTES <= self.limits.cost_bytes
    }

    fn departed(&self) -> impl Iterator<Item = &(Did, PeerModel)> {
        self.peers.iter().filter(|(peer, _)| !self.connected.contains(peer))
    }

    fn tombstones(&self) -> usize {
        self.peers.iter().map(|(_, model)| model.completed.len()).sum()
    }

    /// Why a chunk is invalid regardless of earlier chunks, if it is.
    fn envelope_defect(&self, envelope: &Envelope, now: WallMs, outcome: &str) -> Option<&'static str> {
        let Chunk { position, total, data } = &envelope.chunk;
        refusal_among(
            outcome,
            [
                (envelope.lifetime_ms <= MAX_LIFETIME_MS, "lifetime-too-long"),
                (envelope.issued <= now.plus_ms(CLOCK_TOLERANCE_MS), "from-the-future"),
                (now <= envelope.issued.plus_ms(envelope.lifetime_ms), "expired"),
                (*total <= self.limits.chunks, "too-many-chunks"),
                (position < total, "no-such-position"),
                ((1..=self.limits.chunk_bytes).contains(&data.len()), "chunk-length"),
            ],
        )
    }

    /// Applies a valid chunk to the model, evicts what must make room for it, and returns its expected outcome.
    fn receive(
        &mut self,
        peer: Did,
        envelope: &Envelope,
        outcome: &str,
        actual: &Reassembly,
    ) -> &'static str {
        let cost = envelope.chunk.data.len() + self.limits.slot_cost_bytes;
        let key = (envelope.origin, envelope.id);
        if matches!(self.conflict(peer, envelope, cost, outcome), Some("too-many-messages" | "peer-full")) {
            self.evict_repeats((peer, key), &|other| *other == peer);
        }
        if let Some(refusal) = self.conflict(peer, envelope, cost, outcome) {
            return refusal;
        }
        let is_started = self.model_of(peer).is_some_and(|model| model.partial.contains_key(&key));
        let new_entries = usize::from(!is_started);
        let fits = self.has_room(cost, new_entries, &|_| true)
            || (self.connected.contains(&peer) && self.evict_departed_to_fit(cost, new_entries, actual));
        if !fits {
            self.evict_repeats((peer, key), &|_| true);
        }
        if !self.has_room(cost, new_entries, &|_| true) {
            return "reassembly-full";
        }
        let mut model = self.take_peer(peer);
        self.evict_if_too_many_peers(actual);
        let expected = Self::store(&mut model, envelope);
        self.put_peer(peer, model);
        if expected == "complete" {
            let expires = Header::from_envelope(envelope).expires;
            self.add_tombstone_and_evict(peer, Tombstone { key, expires, is_admitted: false }, actual);
        }
        expected
    }

    /// Evicts the repeats of the selected peers, except `spared`.
    fn evict_repeats(&mut self, spared: (Did, MessageKey), is_selected: &dyn Fn(&Did) -> bool) {
        for (peer, model) in self.peers.iter_mut().filter(|(peer, _)| is_selected(peer)) {
            model.partial.retain(|key, message| {
                let is_dropped = message.is_repeat && (*peer, *key) != spared;
                if is_dropped {
                    self.evicted.insert((*peer, *key));
                }
                !is_dropped
            });
        }
        self.peers.retain(|(_, model)| !model.is_empty());
    }

    /// Evicts the departed peers that the engine has evicted for a chunk, and returns whether the chunk fits now.
    fn evict_departed_to_fit(&mut self, cost: usize, new_entries: usize, actual: &Reassembly) -> bool {
        let mut freed = Vec::new();
        let mut has_spared_older_peer = false;
        for peer in Vec::from_iter(self.departed().map(|(peer, _)| *peer)) {
            if actual.pending_of(&peer) > 0 {
                has_spared_older_peer = true;
            } else if let Some(chunks) = self.evict(peer, actual) {
                self.auditor.require(
                    !has_spared_older_peer,
                    "a departed peer was evicted before a less recently active one",
                );
                freed.push(chunks);
            }
        }
        let was_needed =
            |&(bytes, entries): &_| !self.has_room(cost + bytes, new_entries + entries, &|_| true);
        let is_justified = freed.last().is_none_or(was_needed);
        self.auditor.require(is_justified, "more departed peers were evicted than a chunk needed");
        let fits = self.has_room(cost, new_entries, &|_| true);
        let could_fit = self.has_room(cost, new_entries, &|peer| self.connected.contains(peer));
        self.auditor.require(fits || !could_fit, "the chunks of a departed peer kept a connected one out");
        fits
    }

    /// Removes a peer's entries, to be changed and passed to `put_peer`.
    fn take_peer(&mut self, peer: Did) -> PeerModel {
        let existing = self.peers.extract_if(.., |(other, _)| *other == peer).next();
        existing.map(|(_, model)| model).unwrap_or_default()
    }

    /// Evicts a departed peer if there is no room for one more peer.
    fn evict_if_too_many_peers(&mut self, actual: &Reassembly) {
        let is_kept = |peer| actual.pending_of(peer) + actual.tombstones_of(peer) > 0;
        if self.peers.len() >= MAX_PEERS
            && let Some(&(victim, _)) = self.departed().min_by_key(|(peer, model)| {
                let has_chunks = !model.partial.is_empty();
                (has_chunks, has_chunks || is_kept(peer))
            })
        {
            self.evict(victim, actual);
            self.peers.retain(|(peer, _)| *peer != victim);
        }
    }

    fn put_peer(&mut self, peer: Did, model: PeerModel) {
        self.next_expiry = model.expiries().chain(self.next_expiry).min();
        if !model.is_empty() {
            self.peers.push((peer, model));
        }
    }

    /// Evicts the tombstones that the engine has dropped of a departed peer, and returns whether there are any.
    fn evict_departed_tombstones(&mut self, actual: &Reassembly) -> bool {
        let mut departed = self.peers.iter_mut().filter(|(peer, _)| !self.connected.contains(peer));
        let victim = departed.find(|(peer, model)| actual.tombstones_of(peer) < model.completed.len());
        let Some((peer, model)) = victim else { return false };
        model.completed.truncate(actual.tombstones_of(peer));
        self.peers.retain(|(_, model)| !model.is_empty());
        true
    }

    /// Removes a peer's chunks, and those of its tombstones that the engine has dropped. If it had chunks, this
    /// returns their cost and the number of their messages.
    fn evict(&mut self, peer: Did, actual: &Reassembly) -> Option<(usize, usize)> {
        let (_, model) = self.peers.iter_mut().find(|(other, _)| *other == peer)?;
        let cost = model.cost_bytes(&self.limits);
        let messages = std::mem::take(&mut model.partial);
        model.completed.truncate(actual.tombstones_of(&peer));
        self.peers.retain(|(_, model)| !model.is_empty());
        self.evicted.extend(messages.keys().map(|key| (peer, *key)));
        (!messages.is_empty()).then_some((cost, messages.len()))
    }

    /// Why the peer's earlier chunks rule out this one of the given `cost`, if they do.
    fn conflict(&self, peer: Did, envelope: &Envelope, cost: usize, outcome: &str) -> Option<&'static str> {
        let no_entries = PeerModel::default();
        let model = self.model_of(peer).unwrap_or(&no_entries);
        let limits = self.limits;
        let key = (envelope.origin, envelope.id);
        let empty = empty_message(envelope);
        let existing = model.partial.get(&key);
        let message = existing.unwrap_or(&empty);
        if model.is_admitted(key) {
            return Some("already-complete");
        }
        if message.header != empty.header {
            return Some("chunk-mismatch");
        }
        if message.positions.contains(&envelope.chunk.position) {
            return Some("duplicate");
        }
        refusal_among(
            outcome,
            [
                (existing.is_some() || model.partial.len() < limits.pending_messages, "too-many-messages"),
                (message.bytes + envelope.chunk.data.len() <= limits.message_bytes, "message-too-long"),
                (model.cost_bytes(&limits) + cost <= limits.peer_cost_bytes, "peer-full"),
            ],
        )
    }

    /// Adds an accepted chunk, and removes its message if it is now complete.
    fn store(model: &mut PeerModel, envelope: &Envelope) -> &'static str {
        let key = (envelope.origin, envelope.id);
        let message = model.partial.entry(key).or_insert_with(|| {
            let is_repeat = model.completed.iter().any(|tombstone| tombstone.key == key);
            PartialMessage { is_repeat, ..empty_message(envelope) }
        });
        message.positions.insert(envelope.chunk.position);
        message.bytes += envelope.chunk.data.len();
        if message.positions.len() != envelope.chunk.total as usize {
            return "waits";
        }
        model.partial.remove(&key);
        "complete"
    }
}

/// The id of what reassembly did with a chunk.
pub const fn outcome_id(result: &Result<Reassembled, Rejected>) -> &'static str {
    match result {
        Ok(Reassembled::Waits) => "waits",
        Ok(Reassembled::Duplicate) => "duplicate",
        Ok(Reassembled::AlreadyComplete) => CHUNK_AFTER_COMPLETION,
        Ok(Reassembled::Complete(_)) => CHUNK_COMPLETES,
        Err(rejected) => rejected.id(),
    }
}

const fn empty_message(envelope: &Envelope) -> PartialMessage {
    PartialMessage {
        header: Header::from_envelope(envelope),
        positions: SortedSet::new(),
        bytes: 0,
        is_repeat: false,
    }
}

/// Takes pairs of a requirement and the refusal for a chunk that fails it. Returns the refusal of a requirement that
/// is not met, if possible the engine's `outcome`.
fn refusal_among<const N: usize>(
    outcome: &str,
    requirements: [(bool, &'static str); N],
) -> Option<&'static str> {
    let refusals = requirements.into_iter().filter(|(is_met, _)| !is_met).map(|(_, refusal)| refusal);
    refusals.min_by_key(|refusal| *refusal != outcome)
}

/// Splits a payload into chunks, and checks the engine's [`cut`] against the result. If the chunk size is
/// invalid or the payload is itself a chunk, the engine must refuse, but the chunks are still returned.
pub fn split(payload: &Payload, chunk_bytes: usize, auditor: &Auditor) -> Vec<Chunk> {
    let pieces = payload.encoded().chunks(chunk_bytes).map(Bytes::copy_from_slice);
    let total = pieces.len() as u32;
    let chunks: Vec<_> = (0..).zip(pieces).map(|(position, data)| Chunk { position, total, data }).collect();
    let is_allowed = CHUNK_SIZES.contains(&chunk_bytes) && payload.transaction.kind() != MessageKind::Chunk;
    let result = cut(payload, chunk_bytes);
    auditor.require_if_valid("a message to split", result.is_ok(), is_allowed);
    if let Ok(actual) = result {
        auditor.require(actual.eq(chunks.iter().cloned()), "a message was split into the wrong chunks");
    }
    chunks
}

#[cfg(test)]
#[path = "reassembly_tests.rs"]
mod tests;
