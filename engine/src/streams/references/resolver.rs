//! Resolves the delegation references in the frames that a node receives, with one table per connection.
//!
//! The resolver turns a link frame back into the payload. It stores each inline delegation in the table, and
//! returns an [`Answer`] that tells the peer whether it may send a reference next time. If a reference
//! misses, the frame is dropped.
//!
//! A *generation* numbers the successive connections to one peer.

use super::{Answer, FrameError, ReceivedReferences, Slot};
use crate::bugs::{Bug, Bugs};
use crate::identity::delegation::Delegation;
use crate::streams::payload::LINK_FRAME_MARKER;
use crate::units::MonotonicNs;
use bytes::Bytes;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The reference tables of one node. A transport passes each frame through this before queueing it in a lane.
///
/// `Peer` identifies a peer. `Tag` identifies a frame that an injected bug holds back; a real node uses `()`.
#[derive(Debug)]
pub struct Resolver<Peer, Tag = ()> {
    capacity: usize,
    bugs: Bugs,
    connections: BTreeMap<Peer, ConnectionTable<Tag>>,
}

/// The state of a peer's newest connection.
#[derive(Debug)]
struct ConnectionTable<Tag> {
    generation: u64,
    table: ReceivedReferences,
    /// Frames whose reference missed. Only [`Bug::MissedFrameHeld`] keeps them.
    held: Vec<(Bytes, Tag)>,
}

/// The result of resolving one frame.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Resolution {
    /// The bytes to queue in the lane. If `None`, a reference missed: drop the frame, and return its
    /// flow-control credit to the peer.
    pub payload: Option<Bytes>,
    /// Answers to send back over the same connection.
    pub answers: SmallVec<Answer, 2>,
    /// The number of references that were replaced in `payload`.
    pub references: u8,
    /// The number of entries in the connection's table, if the table was consulted.
    pub entries: Option<usize>,
    /// With [`Bug::MissedFrameHeld`]: a request for the missing delegation.
    pub request: Option<Answer>,
    /// With [`Bug::MissedFrameHeld`]: the frame keeps its credit.
    pub is_held: bool,
}

impl Resolution {
    fn unchanged(frame: &Bytes) -> Self {
        Self { payload: Some(frame.clone()), ..Self::default() }
    }
}

impl<Peer: Copy + Ord, Tag> Resolver<Peer, Tag> {
    /// Creates a resolver that stores up to `capacity` delegations per connection.
    pub const fn new(capacity: usize, bugs: Bugs) -> Self {
        Self { capacity, bugs, connections: BTreeMap::new() }
    }

    /// Resolves a frame that has just arrived.
    ///
    /// `generation` must increase with each connection to `peer`. A newer connection replaces the peer's
    /// table, and link frames from older connections are dropped from then on. `tag` is called only if an
    /// injected bug holds the frame back.
    pub fn on_arrival(
        &mut self,
        peer: Peer,
        generation: u64,
        frame: &Bytes,
        now: MonotonicNs,
        tag: impl FnOnce() -> Tag,
    ) -> Resolution {
        if self.bugs.has(Bug::ReferencesResolvedAtDequeue) {
            return Resolution::unchanged(frame);
        }
        let mut resolution = self.resolve(peer, generation, frame, now);
        if resolution.payload.is_none() && self.bugs.has(Bug::MissedFrameHeld) {
            resolution.is_held = true;
            if let Some(connection) = self.connection(peer, generation) {
                connection.held.push((frame.clone(), tag()));
            }
        }
        resolution
    }

    /// Frees the table of a peer that has disconnected.
    pub fn remove(&mut self, peer: Peer) {
        self.connections.remove(&peer);
    }

    /// The number of peers that have a table.
    pub fn tables(&self) -> usize {
        self.connections.len()
    }

    /// The hook for [`Bug::ReferencesResolvedAtDequeue`]. Without that bug, it returns the frame unchanged.
    pub fn on_dequeue(&mut self, peer: Peer, generation: u64, frame: &Bytes, now: MonotonicNs) -> Resolution {
        if self.bugs.has(Bug::ReferencesResolvedAtDequeue) {
            return self.resolve(peer, generation, frame, now);
        }
        Resolution::unchanged(frame)
    }

    /// The hook for [`Bug::MissedFrameHeld`]: resolves the held frames with the delegations that the peer has
    /// resent on request. A frame that still misses is dropped.
    pub fn release_held<'a>(
        &mut self,
        peer: Peer,
        resent: impl IntoIterator<Item = &'a Delegation>,
        now: MonotonicNs,
    ) -> Vec<(Bytes, Tag)> {
        let held = match self.connections.get_mut(&peer) {
            Some(connection) if !connection.held.is_empty() => std::mem::take(&mut connection.held),
            _ => return Vec::new(),
        };
        // A temporary table without a limit, which knows only the resent delegations.
        let mut table = ReceivedReferences::new(usize::MAX, Bugs::NONE);
        // Resolving an inline delegation stores it in the table.
        for &delegation in resent {
            table.resolve(&Slot::Inline { delegation, stamp: now }, now).expect("only a reference can miss");
        }
        let mut released = Vec::new();
        for (frame, tag) in held {
            if let (Ok(payload), _) = table.receive(frame, now) {
                released.push((payload.encoded().clone(), tag));
            }
        }
        released
    }

    /// Resolves a link frame with its connection's table. Any other frame passes unchanged.
    fn resolve(&mut self, peer: Peer, generation: u64, frame: &Bytes, now: MonotonicNs) -> Resolution {
        if !frame.starts_with(LINK_FRAME_MARKER) {
            return Resolution::unchanged(frame);
        }
        let Some(ConnectionTable { table, .. }) = self.connection(peer, generation) else {
            // The frame is from a replaced connection. Without a payload, it is dropped.
            return Resolution::default();
        };
        // The table counts resolved references, so the counter's increase is the number in this frame.
        let resolved_before = table.counters().resolved;
        let (result, answers) = table.receive(frame.clone(), now);
        let references = table.counters().resolved - resolved_before;
        let mut resolution = Resolution { answers, entries: Some(table.entries()), ..Resolution::default() };
        match result {
            Ok(payload) => {
                resolution.payload = Some(payload.encoded().clone());
                resolution.references = u8::try_from(references).expect("a frame has two delegations");
            }
            // The lane rejects and reports it, like any other malformed frame.
            Err(FrameError::Undecodable(_)) => resolution.payload = Some(frame.clone()),
            Err(FrameError::ReferenceMiss { miss, .. }) => {
                if self.bugs.has(Bug::MissedFrameHeld) {
                    // `Disclaimed` reports that this node lacks the delegation, and so serves as the request.
                    resolution.request = Some(Answer::Disclaimed { digest: miss.digest });
                }
            }
        }
        resolution
    }

    /// The table of a connection, which is created on first use. Returns `None` if a newer connection has
    /// replaced this one.
    fn connection(&mut self, peer: Peer, generation: u64) -> Option<&mut ConnectionTable<Tag>> {
        let empty_table = || ConnectionTable {
            generation,
            table: ReceivedReferences::new(self.capacity, self.bugs),
            held: Vec::new(),
        };
        let connection = self.connections.entry(peer).or_insert_with(empty_table);
        if connection.generation < generation {
            *connection = empty_table();
        }
        (connection.generation == generation).then_some(connection)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::streams::fixtures::{CRYPTO, NETWORK, origin_signer, transaction};
    use crate::streams::payload::Payload;
    use crate::streams::references::SentReferences;

    #[test]
    fn references_resolve_only_on_the_connection_that_sent_the_delegation() {
        const CAPACITY: usize = 4;
        const PEER: char = 'a';
        const OTHER_PEER: char = 'b';
        const OLD_GENERATION: u64 = 1;
        const NEW_GENERATION: u64 = 2;
        let now = MonotonicNs(0);
        let origin = origin_signer();
        let payload = Payload::sign(transaction(&origin, 0, 0), &origin, NETWORK, CRYPTO);
        let mut sender = SentReferences::new(CAPACITY);
        let mut resolver = Resolver::new(CAPACITY, Bugs::NONE);
        let no_tag = || ();

        // The first frame carries the delegation. After the answer, the second only refers to it.
        let inline = sender.frame(&payload, now);
        for answer in resolver.on_arrival(PEER, OLD_GENERATION, &inline, now, no_tag).answers {
            sender.answered(&answer, now);
        }
        let referring = sender.frame(&payload, now);
        let mut resolve =
            |peer, generation, frame| resolver.on_arrival(peer, generation, frame, now, no_tag).payload;
        assert_eq!(resolve(PEER, OLD_GENERATION, &referring).as_ref(), Some(payload.encoded()));
        assert_eq!(resolve(OTHER_PEER, OLD_GENERATION, &referring), None);

        // A new connection starts with an empty table, and frames of the old one are dropped.
        assert_eq!(resolve(PEER, NEW_GENERATION, &referring), None);
        assert_eq!(resolve(PEER, OLD_GENERATION, &inline), None);
        assert!(resolve(PEER, NEW_GENERATION, &inline).is_some());
        assert!(resolve(PEER, NEW_GENERATION, &referring).is_some());

        // Disconnecting frees the table.
        resolver.remove(PEER);
        assert_eq!(resolver.on_arrival(PEER, NEW_GENERATION, &referring, now, no_tag).payload, None);
    }
}
