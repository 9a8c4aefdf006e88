//! Names that people read: a transaction as `n1->n3/application#41`.
//!
//! Promise: naming costs nothing until an invariant is broken.

use super::prelude::*;
use groundhog_engine::identity::Did;
use groundhog_engine::streams::key::NetworkId;
use std::sync::Arc;

/// A stream by its nodes: origin, destination and class.
pub type Ends = (NodeId, NodeId, Class);

/// Which account is which node's. Cheap to clone; one a run.
#[derive(Clone, Debug, Default)]
pub struct Names(Arc<FxHashMap<Did, NodeId>>);

impl Names {
    /// The accounts of a run's nodes.
    pub fn new(accounts: impl IntoIterator<Item = (NodeId, Did)>) -> Self {
        Self(Arc::new(accounts.into_iter().map(|(node, did)| (did, node)).collect()))
    }

    /// The node of an account; `None` for a stranger.
    pub fn node(&self, did: &Did) -> Option<NodeId> {
        self.0.get(did).copied()
    }

    /// The stream of a class between two nodes; `None` where one has no account of its own.
    pub fn key(&self, plan: &Plan, (origin, destination, class): Ends) -> Option<StreamKey> {
        let did = |node| self.0.iter().find(|(_, of)| **of == node).map(|(did, _)| *did);
        let network_id = NetworkId(plan.config.network_id);
        Some(StreamKey { network_id, origin: did(origin)?, destination: did(destination)?, class })
    }

    /// The nodes and the class of a stream; `None` where one of its accounts is a stranger's.
    pub fn ends(&self, stream: &StreamKey) -> Option<Ends> {
        Some((self.node(&stream.origin)?, self.node(&stream.destination)?, stream.class))
    }

    /// A stream in words.
    pub fn stream(&self, stream: &StreamKey) -> String {
        let account = |did: &Did| self.node(did).map_or_else(|| did.short(), |node| format!("n{}", node.0));
        format!("{}->{}/{}", account(&stream.origin), account(&stream.destination), stream.class)
    }

    /// A transaction in words.
    pub fn transaction(&self, transaction: &Transaction) -> String {
        format!("{}#{}", self.stream(&transaction.stream), transaction.sequence)
    }
}

/// The first half of a transaction's digest: enough to tell any two apart (2^-64 at four thousand million of them).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DigestKey(u64, u64);

impl DigestKey {
    /// Of a whole digest.
    #[inline]
    pub fn of(digest: &[u8; 32]) -> Self {
        let word = |from: usize| u64::from_le_bytes(digest[from..from + 8].try_into().expect("eight bytes"));
        Self(word(0), word(8))
    }

    /// A quarter of the digest, never 0: enough where only digests at one place of one stream are compared.
    #[inline]
    pub fn word(digest: &[u8; 32]) -> u64 {
        Self::of(digest).0.max(1)
    }
}
