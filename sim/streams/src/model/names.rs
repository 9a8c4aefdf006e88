//! Formats streams and transactions for people, as in `n1->n3/application#41`.
//!
//! Names are built on demand, so they cost nothing until an invariant is violated.

use super::prelude::*;
use groundhog_engine::identity::NetworkId;
use std::sync::Arc;

/// A stream by its nodes: origin, destination and class.
pub type StreamEndpoints = (NodeId, NodeId, Class);

/// Maps accounts to nodes. A run has one map, which is cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Names(Arc<FxHashMap<Did, NodeId>>);

impl Names {
    /// Builds the map from each node's account.
    pub fn new(accounts: impl IntoIterator<Item = (NodeId, Did)>) -> Self {
        Self(Arc::new(accounts.into_iter().map(|(node, did)| (did, node)).collect()))
    }

    /// The node that owns an account, or `None` for a third party's account.
    pub fn node(&self, did: &Did) -> Option<NodeId> {
        self.0.get(did).copied()
    }

    /// The stream of a class between two nodes, or `None` if the map has no account for one of them.
    pub fn key(&self, plan: &Plan, (origin, destination, class): StreamEndpoints) -> Option<StreamKey> {
        let account_of = |node| self.0.iter().find(|(_, owner)| **owner == node).map(|(did, _)| *did);
        let network_id = NetworkId(plan.config.network_id);
        Some(StreamKey {
            network_id,
            origin: account_of(origin)?,
            destination: account_of(destination)?,
            class,
        })
    }

    /// Formats a stream, as in `n1->n3/application`.
    pub fn stream(&self, stream: &StreamKey) -> String {
        let account = |did: &Did| self.node(did).map_or_else(|| did.short(), |node| format!("n{}", node.0));
        format!("{}->{}/{}", account(&stream.origin), account(&stream.destination), stream.class)
    }

    /// Formats a transaction, as in `n1->n3/application#41`.
    pub fn transaction(&self, transaction: &Transaction) -> String {
        format!("{}#{}", self.stream(&transaction.stream), transaction.sequence)
    }
}

/// The first 128 bits of a transaction's digest. Among four billion transactions, the chance of a collision
/// is about 2^-64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DigestKey(u64, u64);

impl DigestKey {
    /// Truncates a full digest.
    #[inline]
    pub fn of(digest: &[u8; 32]) -> Self {
        let word = |from: usize| u64::from_le_bytes(digest[from..from + 8].try_into().expect("eight bytes"));
        Self(word(0), word(8))
    }

    /// The first 64 bits of the digest, changed to 1 if they are 0, because windows use 0 for an empty slot.
    /// This is enough to compare the digests at one sequence of one stream.
    #[inline]
    pub fn word(digest: &[u8; 32]) -> u64 {
        Self::of(digest).first_word()
    }

    /// The [`Self::word`] of the digest that this key was made from.
    pub(super) fn first_word(self) -> u64 {
        self.0.max(1)
    }
}
