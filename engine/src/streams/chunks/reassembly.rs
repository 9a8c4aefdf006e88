//! Reassembles chunked messages in bounded memory.
//!
//! [`Reassembly::take`] validates a chunk, checks it against the [`ReassemblyLimits`], and buffers it for the
//! peer that delivered it. The last missing chunk returns the whole message and frees its buffers.
//!
//! Memory is counted as *cost*: a chunk's length plus a fixed overhead, so that tiny chunks are not almost
//! free. The entry of each incomplete message counts towards the total limit too. Tombstones have a total limit
//! of their own, so that they never keep a chunk out. Both expire with the message's lifetime.
//!
//! A peer's entries outlast its connection, because its frames may still be queued and it may reconnect. Keys
//! cost a stranger nothing, so a node *evicts* the peers that have no connection, least recently active first:
//! if a connected peer needs their memory, or beyond [`PEERS_MAX`]. Beyond [`TOMBSTONES_MAX`], such peers lose
//! only their tombstones.
//!
//! A node's tombstone is *provisional* until the message is admitted, and lets a retry through. The first chunk of a
//! retry looks like a late duplicate, whose entry never completes. Such entries are *repeats*, and are dropped only
//! if a limit would reject a chunk of another message even after evicting departed peers.

use super::{CHUNK_DATA_MAX_BYTES, CHUNKS_MAX, Chunk, Envelope, MESSAGE_MAX_BYTES, MessageKey};
use crate::bugs::{Bug, Bugs};
use crate::identity::Did;
use crate::identity::delegation::CLOCK_TOLERANCE_MS;
use crate::streams::slots::Occupancy;
use crate::streams::transaction::LIFETIME_MAX_MS;
use crate::units::{Sequence, WallMs};
use bytes::Bytes;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Upper limits on incomplete messages. A buffered chunk costs its length plus `slot_cost_bytes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReassemblyLimits {
    /// Incomplete messages per peer.
    pub pending_messages: usize,
    /// Bytes of one message.
    pub message_bytes: usize,
    /// Chunks of one message.
    pub chunks: u32,
    /// Bytes of one chunk.
    pub chunk_bytes: usize,
    /// Total cost of all buffered chunks, plus 640 bytes for each incomplete message after the first 1,024.
    pub cost_bytes: usize,
    /// Cost of one peer's buffered chunks.
    pub peer_cost_bytes: usize,
    /// Fixed overhead charged for each buffered chunk. It is unrelated to connection slots.
    pub slot_cost_bytes: usize,
    /// Messages of one peer that are remembered as complete.
    pub tombstones: usize,
}

/// The default of [`ReassemblyLimits::slot_cost_bytes`].
const CHUNK_OVERHEAD_BYTES: usize = 128;

/// The memory of an incomplete message without its chunks: its entry, and the first node of its tree of chunks.
const MESSAGE_OVERHEAD_BYTES: usize = 640;

/// The number of incomplete messages whose overhead is free, so that a small limit applies to chunks alone.
const FREE_MESSAGES: usize = 1_024;

/// Bounds the entries of peers, which have no cost.
const PEERS_MAX: usize = 1_024;

/// Bounds the tombstones of all peers together.
const TOMBSTONES_MAX: usize = 65_536;

impl ReassemblyLimits {
    /// The production limits. Each peer may buffer one message of the maximum size.
    pub const DEFAULT: ReassemblyLimits = ReassemblyLimits {
        pending_messages: 512,
        message_bytes: MESSAGE_MAX_BYTES,
        chunks: CHUNKS_MAX,
        chunk_bytes: CHUNK_DATA_MAX_BYTES,
        cost_bytes: 240_000_000,
        peer_cost_bytes: MESSAGE_MAX_BYTES + CHUNKS_MAX as usize * CHUNK_OVERHEAD_BYTES,
        slot_cost_bytes: CHUNK_OVERHEAD_BYTES,
        tombstones: 1_024,
    };
}

/// The result of accepting a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reassembled {
    /// More chunks are needed.
    Waits,
    /// A chunk with this position is already buffered, and is kept.
    Duplicate,
    /// The message was already completed, and is not reassembled again.
    AlreadyComplete,
    /// The whole message.
    Complete(Bytes),
}

crate::named! {
    /// Why a chunk is rejected. The chunks of messages that have never been complete are not affected.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum Rejected {
        /// The lifetime is beyond its limit.
        #[error("a lifetime of {lifetime_ms} ms is longer than {LIFETIME_MAX_MS} ms")]
        LifetimeTooLong { lifetime_ms: u64 } = "lifetime-too-long",
        /// It was issued further in the future than the clock tolerance allows.
        #[error("the chunk was issued at {issued}, more than {CLOCK_TOLERANCE_MS} ms after {now}")]
        FromTheFuture { issued: WallMs, now: WallMs } = "from-the-future",
        /// It has expired.
        #[error("the chunk expired at {expires}, and it is now {now}")]
        Expired { expires: WallMs, now: WallMs } = "expired",
        /// Its position is not below the number of chunks.
        #[error("there is no chunk {position}: the message has {total}")]
        NoSuchPosition { position: u32, total: u32 } = "no-such-position",
        /// Its message has too many chunks.
        #[error("{total} chunks exceed the limit of {limit}")]
        TooManyChunks { total: u32, limit: u32 } = "too-many-chunks",
        /// It is empty or too long.
        #[error("a chunk of {bytes} bytes is not between 1 and {limit}")]
        ChunkLength { bytes: usize, limit: usize } = "chunk-length",
        /// Its sequence, number of chunks or lifetime differs from the message's earlier chunks.
        #[error("the chunk does not match the others of its message")]
        Mismatch = "chunk-mismatch",
        /// Its message grows too long.
        #[error("the message exceeds {limit} bytes")]
        MessageTooLong { limit: usize } = "message-too-long",
        /// The peer has too many incomplete messages.
        #[error("{limit} messages of this peer already wait for chunks")]
        TooManyMessages { limit: usize } = "too-many-messages",
        /// The peer's buffered chunks would exceed their cost limit.
        #[error("the incomplete messages of this peer would cost more than {limit} bytes")]
        PeerFull { limit: usize } = "peer-full",
        /// All buffered chunks would exceed the total cost limit.
        #[error("all incomplete messages would cost more than {limit} bytes")]
        Full { limit: usize } = "reassembly-full",
    }
}

/// Counts of chunk and message outcomes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReassemblyCounters {
    /// Messages reassembled.
    pub completed: u64,
    /// Messages that expired before they were complete.
    pub expired: u64,
    /// Incomplete messages dropped to make room, because their peer had no connection.
    pub evicted: u64,
    /// Incomplete copies of a message that was complete but not admitted, dropped to make room. Each was a retry
    /// or a late duplicate.
    pub repeats_dropped: u64,
    /// Chunks whose position was already buffered.
    pub duplicates: u64,
    /// Chunks of messages that were complete.
    pub after_completion: u64,
    /// Tombstones dropped before they expired, because there were too many.
    pub tombstones_overflowed: u64,
    /// Chunks rejected.
    pub rejected: u64,
}

/// An incomplete message. All of its envelopes must agree on the first four fields.
#[derive(Debug)]
pub(super) struct Pending {
    sequence: Sequence,
    /// The number of chunks in the whole message.
    total: u32,
    issued: WallMs,
    lifetime_ms: u64,
    /// The data of the chunks received so far, by position.
    pub(super) chunks: BTreeMap<u32, Bytes>,
    /// The total length of `chunks`.
    buffered_bytes: usize,
    /// Whether its message had a provisional tombstone when this entry was opened.
    is_repeat: bool,
}

impl Pending {
    /// An empty buffer for the message of `envelope`.
    fn for_envelope(envelope: &Envelope, is_repeat: bool) -> Self {
        let Envelope { sequence, issued, lifetime_ms, ref chunk, .. } = *envelope;
        let total = chunk.total;
        Self { sequence, total, issued, lifetime_ms, chunks: BTreeMap::new(), buffered_bytes: 0, is_repeat }
    }

    /// Whether an envelope with this message's key also matches its other fields.
    fn is_continued_by(&self, envelope: &Envelope) -> bool {
        let Envelope { sequence, issued, lifetime_ms, ref chunk, .. } = *envelope;
        (self.sequence, self.total, self.issued, self.lifetime_ms)
            == (sequence, chunk.total, issued, lifetime_ms)
    }

    /// Buffers a copy of the chunk's data. A slice would keep the whole received frame alive.
    fn insert(&mut self, chunk: &Chunk) {
        let data = Bytes::copy_from_slice(&chunk.data);
        self.buffered_bytes += data.len();
        self.chunks.insert(chunk.position, data);
    }

    const fn expires(&self) -> WallMs {
        self.issued.plus_ms(self.lifetime_ms)
    }

    fn cost(&self, slot_cost_bytes: usize) -> usize {
        self.buffered_bytes + self.chunks.len() * slot_cost_bytes
    }

    /// Concatenates the chunks in order of position.
    fn into_message(self) -> Bytes {
        let mut message = Vec::with_capacity(self.buffered_bytes);
        self.chunks.values().for_each(|chunk| message.extend_from_slice(chunk));
        message.into()
    }
}

/// Remembers a completed message until it expires.
#[derive(Debug)]
pub(in crate::streams) struct Tombstone {
    key: MessageKey,
    expires: WallMs,
    is_provisional: bool,
}

impl Tombstone {
    pub const fn of(envelope: &Envelope) -> Self {
        Self {
            key: envelope.key(),
            expires: envelope.issued.plus_ms(envelope.lifetime_ms),
            is_provisional: false,
        }
    }

    pub const fn provisional(envelope: &Envelope) -> Self {
        Self { is_provisional: true, ..Self::of(envelope) }
    }
}

/// The reassembly state of one peer.
#[derive(Debug, Default)]
pub(super) struct Peer {
    pub(super) pending: BTreeMap<MessageKey, Pending>,
    /// Oldest first. On overflow, the oldest is dropped.
    tombstones: VecDeque<Tombstone>,
    /// The total cost of `pending`.
    cost_bytes: usize,
    /// None of its entries expires before this time.
    next_expiry: WallMs,
    /// The value of [`Reassembly::added_entries`] after its latest chunk or tombstone.
    last_active: u64,
    /// Spares a node whose memory is full a pass over all entries for each chunk.
    may_have_repeats: bool,
}

impl Peer {
    fn is_empty(&self) -> bool {
        self.pending.is_empty() && self.tombstones.is_empty()
    }

    fn has_final_tombstone(&self, key: MessageKey) -> bool {
        self.tombstones.iter().any(|tombstone| tombstone.key == key && !tombstone.is_provisional)
    }

    fn expiries(&self) -> impl Iterator<Item = WallMs> {
        let of_tombstones = self.tombstones.iter().map(|tombstone| tombstone.expires);
        self.pending.values().map(Pending::expires).chain(of_tombstones)
    }
}

/// A node's reassembly buffers. A chunk is charged to the peer that delivered it, so a flooding peer fills
/// only its own share.
#[derive(Debug)]
pub struct Reassembly {
    limits: ReassemblyLimits,
    pub(super) peers: IndexMap<Did, Peer, FxBuildHasher>,
    by_expiry: BTreeSet<(WallMs, Did)>,
    by_activity: BTreeMap<u64, Did>,
    added_entries: u64,
    cost_bytes: usize,
    pending_messages: usize,
    tombstones: usize,
    counters: ReassemblyCounters,
    /// `None` outside a node, where no peer is evicted.
    connections: Option<Occupancy>,
    bugs: Bugs,
}

impl Default for Reassembly {
    fn default() -> Self {
        Self::new(ReassemblyLimits::DEFAULT)
    }
}

impl Reassembly {
    /// Creates empty buffers.
    pub fn new(limits: ReassemblyLimits) -> Self {
        Self {
            limits,
            peers: IndexMap::default(),
            by_expiry: BTreeSet::new(),
            by_activity: BTreeMap::new(),
            added_entries: 0,
            cost_bytes: 0,
            pending_messages: 0,
            tombstones: 0,
            counters: ReassemblyCounters::default(),
            connections: None,
            bugs: Bugs::NONE,
        }
    }

    pub(in crate::streams) fn for_node(limits: ReassemblyLimits, connections: Occupancy, bugs: Bugs) -> Self {
        let connections = if bugs.has(Bug::DepartedChunksKept) { None } else { Some(connections) };
        Self { connections, bugs, ..Self::new(limits) }
    }

    /// Takes the chunk of a verified envelope that arrived from `peer` at `now`.
    ///
    /// A complete message gets its tombstone at once, so its later copies are dropped even if the caller then
    /// refuses it. A [`Node`](crate::streams::node::Node) waits for the admission instead.
    pub fn take(&mut self, peer: Did, envelope: &Envelope, now: WallMs) -> Result<Reassembled, Rejected> {
        self.take_with(peer, envelope, now, Tombstone::of(envelope))
    }

    /// Adds `tombstone` if the chunk completes its message.
    pub(in crate::streams) fn take_with(
        &mut self,
        peer: Did,
        envelope: &Envelope,
        now: WallMs,
        tombstone: Tombstone,
    ) -> Result<Reassembled, Rejected> {
        let cost = envelope.chunk.data.len() + self.limits.slot_cost_bytes;
        if self.bugs.has(Bug::DepartedChunksKept) && self.has_room_for(cost, 1) {
            self.expire_peer(peer, now);
        } else {
            self.sweep(now);
        }
        let mut result =
            self.check_well_formed(envelope, now).and_then(|()| self.take_well_formed(peer, envelope, cost));
        if let Err(Rejected::TooManyMessages { .. } | Rejected::PeerFull { .. }) = result {
            self.drop_repeats(peer, Some(envelope.key()));
            result = self.take_well_formed(peer, envelope, cost);
        }
        match &result {
            Ok(Reassembled::Waits) => {}
            Ok(Reassembled::Duplicate) => self.counters.duplicates += 1,
            Ok(Reassembled::AlreadyComplete) => self.counters.after_completion += 1,
            Ok(Reassembled::Complete(_)) => {
                self.counters.completed += 1;
                self.add_tombstone(peer, tombstone);
            }
            Err(_) => self.counters.rejected += 1,
        }
        result
    }

    /// The checks that depend only on the envelope and the time, not on what is buffered.
    fn check_well_formed(&self, envelope: &Envelope, now: WallMs) -> Result<(), Rejected> {
        let Envelope { issued, lifetime_ms, chunk: Chunk { position, total, ref data }, .. } = *envelope;
        let expires = issued.plus_ms(lifetime_ms);
        let bytes = data.len();
        let ReassemblyLimits { chunks: max_chunks, chunk_bytes: max_chunk_bytes, .. } = self.limits;
        if lifetime_ms > LIFETIME_MAX_MS {
            Err(Rejected::LifetimeTooLong { lifetime_ms })
        } else if issued > now.plus_ms(CLOCK_TOLERANCE_MS) {
            Err(Rejected::FromTheFuture { issued, now })
        } else if now > expires {
            Err(Rejected::Expired { expires, now })
        } else if total > max_chunks {
            Err(Rejected::TooManyChunks { total, limit: max_chunks })
        } else if position >= total {
            Err(Rejected::NoSuchPosition { position, total })
        } else if bytes == 0 || bytes > max_chunk_bytes {
            Err(Rejected::ChunkLength { bytes, limit: max_chunk_bytes })
        } else {
            Ok(())
        }
    }

    /// Checks a well-formed chunk against the buffered state and the memory limits, then buffers it.
    fn take_well_formed(
        &mut self,
        peer: Did,
        envelope: &Envelope,
        cost: usize,
    ) -> Result<Reassembled, Rejected> {
        let limits = self.limits;
        let key = envelope.key();
        let chunk = &envelope.chunk;
        let empty_state = Peer::default();
        let peer_state = self.peers.get(&peer).unwrap_or(&empty_state);
        if peer_state.has_final_tombstone(key) {
            return Ok(Reassembled::AlreadyComplete);
        }
        let earlier_bytes = match peer_state.pending.get(&key) {
            Some(pending) => {
                if !pending.is_continued_by(envelope) {
                    return Err(Rejected::Mismatch);
                }
                if pending.chunks.contains_key(&chunk.position) {
                    return Ok(Reassembled::Duplicate);
                }
                pending.buffered_bytes
            }
            None => {
                if peer_state.pending.len() >= limits.pending_messages {
                    return Err(Rejected::TooManyMessages { limit: limits.pending_messages });
                }
                0
            }
        };
        let message_bytes = earlier_bytes + chunk.data.len();
        if message_bytes > limits.message_bytes {
            return Err(Rejected::MessageTooLong { limit: limits.message_bytes });
        }
        if peer_state.cost_bytes + cost > limits.peer_cost_bytes {
            return Err(Rejected::PeerFull { limit: limits.peer_cost_bytes });
        }
        let new_messages = usize::from(!peer_state.pending.contains_key(&key));
        while !self.has_room_for(cost, new_messages) {
            let is_connected = self.connections.as_ref().is_some_and(|open| open.is_connected(&peer));
            if !is_connected || !self.evict_departed() {
                self.drop_all_repeats(peer, key);
                break;
            }
        }
        if !self.has_room_for(cost, new_messages) {
            return Err(Rejected::Full { limit: limits.cost_bytes });
        }
        let mut peer_state = self.begin_entry(peer, envelope.issued.plus_ms(envelope.lifetime_ms));
        let outcome = self.store_chunk(&mut peer_state, envelope, cost);
        self.insert_peer(peer, peer_state);
        Ok(outcome)
    }

    const fn has_room_for(&self, chunk_cost: usize, new_messages: usize) -> bool {
        let charged_messages = (self.pending_messages + new_messages).saturating_sub(FREE_MESSAGES);
        self.cost_bytes + chunk_cost + charged_messages * MESSAGE_OVERHEAD_BYTES <= self.limits.cost_bytes
    }

    /// Drops the repeats of all peers, except that of the message `spared` from `peer`.
    fn drop_all_repeats(&mut self, peer: Did, spared: MessageKey) {
        let with_repeats = self.peers.iter().filter(|(_, state)| state.may_have_repeats);
        for other in Vec::from_iter(with_repeats.map(|(other, _)| *other)) {
            self.drop_repeats(other, (other == peer).then_some(spared));
        }
    }

    /// Drops a peer's repeats, except that of the message `spared`.
    fn drop_repeats(&mut self, peer: Did, spared: Option<MessageKey>) {
        let Some(mut peer_state) = self.remove_peer(peer) else { return };
        for (_, repeat) in
            peer_state.pending.extract_if(.., |key, entry| entry.is_repeat && Some(*key) != spared)
        {
            peer_state.cost_bytes -= repeat.cost(self.limits.slot_cost_bytes);
            self.counters.repeats_dropped += 1;
        }
        peer_state.may_have_repeats = peer_state.pending.values().any(|entry| entry.is_repeat);
        self.insert_peer(peer, peer_state);
    }

    /// Drops all entries of one peer that has no connection, and returns whether there was one.
    fn evict_departed(&mut self) -> bool {
        let Some((_, evicted)) = self.remove_departed(|_| true) else { return false };
        self.counters.evicted += evicted.pending.len() as u64;
        true
    }

    /// Removes the least recently active peer that has no connection and whose state `is_wanted`.
    fn remove_departed(&mut self, is_wanted: impl Fn(&Peer) -> bool) -> Option<(Did, Peer)> {
        let connections = self.connections.as_ref()?;
        let is_candidate = |peer: &Did| is_wanted(&self.peers[peer]) && !connections.is_connected(peer);
        let peer = self.by_activity.values().copied().find(is_candidate)?;
        Some((peer, self.remove_peer(peer)?))
    }

    /// Removes a peer's state, and prepares it for a new chunk or tombstone.
    fn begin_entry(&mut self, peer: Did, expires: WallMs) -> Peer {
        let peer_state = self.remove_peer(peer).unwrap_or_default();
        // Losing tombstones costs no message, so a peer without chunks goes first.
        if self.peers.len() >= PEERS_MAX && self.remove_departed(|peer| peer.pending.is_empty()).is_none() {
            self.evict_departed();
        }
        self.added_entries += 1;
        let next_expiry = if peer_state.is_empty() { expires } else { peer_state.next_expiry.min(expires) };
        Peer { next_expiry, last_active: self.added_entries, ..peer_state }
    }

    /// Stores a chunk that has passed all checks, and returns its message if that is now complete.
    fn store_chunk(&self, peer_state: &mut Peer, envelope: &Envelope, cost: usize) -> Reassembled {
        let key = envelope.key();
        let pending = peer_state.pending.entry(key).or_insert_with(|| {
            let is_repeat = peer_state.tombstones.iter().any(|tombstone| tombstone.key == key);
            peer_state.may_have_repeats |= is_repeat;
            Pending::for_envelope(envelope, is_repeat)
        });
        pending.insert(&envelope.chunk);
        peer_state.cost_bytes += cost;
        if pending.chunks.len() < pending.total as usize {
            return Reassembled::Waits;
        }
        let complete = peer_state.pending.remove(&key).expect("the message was just updated");
        peer_state.cost_bytes -= complete.cost(self.limits.slot_cost_bytes);
        Reassembled::Complete(complete.into_message())
    }

    /// Replaces the message's provisional tombstone. Drops the peer's oldest if there is no room for another.
    pub(in crate::streams) fn add_tombstone(&mut self, peer: Did, tombstone: Tombstone) {
        let Tombstone { key, expires, .. } = tombstone;
        if self.peers.get(&peer).is_some_and(|peer_state| peer_state.has_final_tombstone(key)) {
            return;
        }
        let mut peer_state = self.begin_entry(peer, expires);
        peer_state.tombstones.retain(|earlier| earlier.key != key);
        peer_state.tombstones.push_back(tombstone);
        let count = peer_state.tombstones.len();
        if count > self.limits.tombstones || !self.make_room_for_tombstones(count) {
            peer_state.tombstones.pop_front();
            self.counters.tombstones_overflowed += 1;
        }
        // Another copy may have begun to arrive during the admission. The tombstone keeps it from completing.
        if !peer_state.tombstones.is_empty()
            && let Some(copy) = peer_state.pending.remove(&key)
        {
            peer_state.cost_bytes -= copy.cost(self.limits.slot_cost_bytes);
        }
        self.insert_peer(peer, peer_state);
    }

    /// Drops the tombstones of departed peers until `count` more fit, and returns whether they do.
    fn make_room_for_tombstones(&mut self, count: usize) -> bool {
        while self.tombstones + count > TOMBSTONES_MAX {
            let Some((peer, peer_state)) = self.remove_departed(|peer| !peer.tombstones.is_empty()) else {
                return false;
            };
            self.insert_peer(peer, Peer { tombstones: VecDeque::new(), ..peer_state });
        }
        true
    }

    /// Drops all expired messages and tombstones, without visiting the peers that have none.
    /// [`take`](Self::take) does this too, and a node does it for every frame.
    pub fn sweep(&mut self, now: WallMs) {
        while let Some(&(next_expiry, peer)) = self.by_expiry.first()
            && now > next_expiry
        {
            self.expire_peer(peer, now);
        }
    }

    fn expire_peer(&mut self, peer: Did, now: WallMs) {
        let Some(mut peer_state) = self.remove_peer(peer) else { return };
        for (_, expired) in peer_state.pending.extract_if(.., |_, pending| now > pending.expires()) {
            peer_state.cost_bytes -= expired.cost(self.limits.slot_cost_bytes);
            self.counters.expired += 1;
        }
        peer_state.tombstones.retain(|tombstone| now <= tombstone.expires);
        // One tombstone with a long lifetime would otherwise keep the memory of all that have expired.
        peer_state.tombstones.shrink_to(2 * peer_state.tombstones.len());
        let Some(next_expiry) = peer_state.expiries().min() else { return };
        self.insert_peer(peer, Peer { next_expiry, ..peer_state });
    }

    /// A peer's state changes only between this call and [`Self::insert_peer`], which keeps the indexes and the
    /// totals correct.
    fn remove_peer(&mut self, peer: Did) -> Option<Peer> {
        let peer_state = self.peers.swap_remove(&peer)?;
        self.by_expiry.remove(&(peer_state.next_expiry, peer));
        self.by_activity.remove(&peer_state.last_active);
        self.cost_bytes -= peer_state.cost_bytes;
        self.pending_messages -= peer_state.pending.len();
        self.tombstones -= peer_state.tombstones.len();
        Some(peer_state)
    }

    fn insert_peer(&mut self, peer: Did, peer_state: Peer) {
        if peer_state.is_empty() {
            return;
        }
        self.by_expiry.insert((peer_state.next_expiry, peer));
        self.by_activity.insert(peer_state.last_active, peer);
        self.cost_bytes += peer_state.cost_bytes;
        self.pending_messages += peer_state.pending.len();
        self.tombstones += peer_state.tombstones.len();
        self.peers.insert(peer, peer_state);
    }

    /// The expiry of each incomplete message and tombstone of all peers, whether they are connected or not.
    pub fn expiries(&self) -> impl Iterator<Item = WallMs> {
        self.peers.values().flat_map(Peer::expiries)
    }

    /// The outcome counters.
    pub const fn counters(&self) -> &ReassemblyCounters {
        &self.counters
    }

    /// The total cost of all buffered chunks, in bytes.
    pub const fn cost_bytes(&self) -> usize {
        self.cost_bytes
    }

    /// The number of peers that have incomplete messages or tombstones.
    pub fn peers(&self) -> usize {
        self.peers.len()
    }

    /// The number of a peer's messages that wait for chunks.
    pub fn pending_of(&self, peer: &Did) -> usize {
        self.peers.get(peer).map_or(0, |peer| peer.pending.len())
    }

    /// The total cost of a peer's incomplete messages, in bytes.
    pub fn cost_bytes_of(&self, peer: &Did) -> usize {
        self.peers.get(peer).map_or(0, |peer| peer.cost_bytes)
    }

    /// The number of a peer's messages that are remembered as complete.
    pub fn tombstones_of(&self, peer: &Did) -> usize {
        self.peers.get(peer).map_or(0, |peer| peer.tombstones.len())
    }

    /// The number of incomplete messages of all peers.
    pub const fn pending_messages(&self) -> usize {
        self.pending_messages
    }
}
