//! The peer table.
//!
//! Active and dormant peers have separate limits, so every change goes through this table, which keeps the
//! count of dormant peers correct.

use super::GuardConfig;
use super::peer::Peer;
use crate::host::observe::RecordName;
use crate::units::{MonotonicNs, WallMs};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

/// The default limit on dormant peers: idle ones of which only the counter regime is kept.
pub const MAX_DORMANT_PEERS: usize = 16_384;

/// The peers, keyed by record name. If a peer's name has several spellings, the key is the record of the
/// canonical one.
pub(super) struct PeerTable {
    peers: BTreeMap<RecordName, Box<Peer>>,
    dormant_count: usize,
    max_dormant: usize,
}

/// The hash is part of the state digest that a failed batch reports, which shows what its rollback restored.
/// It covers only the peers, because the count is derived from them and the limit is constant.
impl Hash for PeerTable {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.peers.hash(hasher);
    }
}

impl PeerTable {
    /// Builds the table at a boot. Records do not store whether a peer was dormant, so that is inferred: up
    /// to `max_dormant` peers that have a regime but no sequence are marked dormant, starting with those that
    /// would be evicted last.
    pub(super) fn restored(mut peers: BTreeMap<RecordName, Box<Peer>>, max_dormant: usize) -> Self {
        let mut candidates: Vec<_> = peers.values_mut().filter(|peer| peer.has_only_regime()).collect();
        // The sort is stable. The simulator's model requires equal peers to stay in the order of their names.
        candidates.sort_by_key(|peer| Reverse(peer.eviction_rank()));
        candidates.truncate(max_dormant);
        let dormant_count = candidates.len();
        for peer in candidates {
            peer.is_dormant = true;
        }
        Self { peers, dormant_count, max_dormant }
    }

    /// The number of peers that count against `max_peers`.
    pub(super) fn active_count(&self) -> usize {
        self.peers.len() - self.dormant_count
    }

    pub(super) const fn dormant_count(&self) -> usize {
        self.dormant_count
    }

    pub(super) fn get(&self, name: &RecordName) -> Option<&Peer> {
        self.peers.get(name).map(|peer| &**peer)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (RecordName, &Peer)> {
        self.peers.iter().map(|(name, peer)| (*name, &**peer))
    }

    /// The names of the peers that satisfy `predicate`, in order.
    pub(super) fn names_where(&self, predicate: impl Fn(&Peer) -> bool) -> Vec<RecordName> {
        self.peers.iter().filter(|(_, peer)| predicate(peer)).map(|(name, _)| *name).collect()
    }

    /// Changes a peer, or returns `None` if it is unknown.
    pub(super) fn update<T>(&mut self, name: RecordName, change: impl FnOnce(&mut Peer) -> T) -> Option<T> {
        let peer = self.peers.get_mut(&name)?;
        // `change` may alter `is_dormant`, so take the peer out of the count and add it back afterwards.
        self.dormant_count -= usize::from(peer.is_dormant);
        let result = change(peer);
        self.dormant_count += usize::from(peer.is_dormant);
        Some(result)
    }

    /// Inserts a peer, or removes it with `None`. Returns the previous one.
    pub(super) fn set(&mut self, name: RecordName, peer: Option<Box<Peer>>) -> Option<Box<Peer>> {
        let previous = match peer {
            Some(peer) => {
                self.dormant_count += usize::from(peer.is_dormant);
                self.peers.insert(name, peer)
            }
            None => self.peers.remove(&name),
        };
        self.dormant_count -= usize::from(previous.as_ref().is_some_and(|previous| previous.is_dormant));
        previous
    }

    /// The dormant peers to evict so that the limit holds. A quarantined one is kept, because evicting it
    /// would unblock it. So is one with timestamps ahead of `wall`, which would make the watermark refuse every peer.
    pub(super) fn excess_dormant(
        &self,
        now: MonotonicNs,
        wall: WallMs,
        config: &GuardConfig,
    ) -> Vec<RecordName> {
        let excess = self.dormant_count.saturating_sub(self.max_dormant);
        if excess == 0 {
            return Vec::new();
        }
        let mut names = self.names_where(|peer| {
            peer.is_dormant && peer.quarantine_left_ms(now, config).is_none() && peer.stamped_before <= wall
        });
        // The lowest ranks are evicted: first peers that never had a message accepted from their durable
        // counter, and then those that have been idle longest.
        names.sort_by_cached_key(|name| self.peers[name].eviction_rank());
        names.truncate(excess);
        names
    }
}
