//! Derives the key pairs of simulated nodes, and the DIDs (decentralised identifiers) that name their
//! accounts.
//!
//! Keys depend only on the plan's seed and the node. They are real keys, even if the run uses a cheaper
//! signature scheme.

use crate::units::NodeId;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::{KeyPair, sha256};
use rustc_hash::{FxBuildHasher, FxHashMap};
use std::fmt;
use std::sync::{Mutex, PoisonError};

/// The cache has room for at least this many keys, and at most for `MAX_CACHED_KEYS`.
const MIN_CACHED_KEYS: usize = 2_048;
const MAX_CACHED_KEYS: usize = 32_000;

/// A node has two keys, and a few runs share the cache at once.
const CACHED_KEYS_PER_OWNER: usize = 8;

struct KeyCache {
    /// Cleared when it is full.
    by_secret: FxHashMap<[u8; 32], Box<KeyPair>>,
    /// Grows with the largest run, but not with the number of runs.
    capacity: usize,
}

/// Deriving a key costs as much as a signature. A run needs each of its keys several times, and the runs of a
/// shrink or a sweep all need the same ones. A key depends only on its secret, so sharing it cannot make one
/// run affect another.
static KEY_CACHE: Mutex<KeyCache> =
    Mutex::new(KeyCache { by_secret: FxHashMap::with_hasher(FxBuildHasher), capacity: MIN_CACHED_KEYS });

/// The key pair whose secret is the hash of `parts`.
pub fn derive_key(parts: &[&[u8]]) -> KeyPair {
    derive_key_of_owner(0, parts)
}

/// Like [`derive_key`], for one of many nodes or accounts. Their numbers count from 0, so `owner` shows how
/// many keys the run needs.
pub fn derive_key_of_owner(owner: usize, parts: &[&[u8]]) -> KeyPair {
    let lock_cache = || KEY_CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    let secret = sha256(parts);
    if let Some(cached) = lock_cache().by_secret.get(&secret) {
        return KeyPair::clone(cached);
    }
    // Parallel runs need not wait for this.
    let key_pair = KeyPair::from_seed(&secret);
    let mut cache = lock_cache();
    cache.capacity = owner.saturating_mul(CACHED_KEYS_PER_OWNER).clamp(cache.capacity, MAX_CACHED_KEYS);
    if cache.by_secret.len() >= cache.capacity {
        cache.by_secret.clear();
    }
    cache.by_secret.insert(secret, Box::new(key_pair.clone()));
    key_pair
}

/// Derives a node's key pair. Number 0 is the account key. Higher numbers are the keys to which the account
/// delegates signing.
pub fn key_pair(seed: u64, node: NodeId, number: u64) -> KeyPair {
    let [seed, owner, number] = [seed, node.0.into(), number].map(u64::to_le_bytes);
    derive_key_of_owner(node.index(), &[b"groundhog simulated key", &seed, &owner, &number])
}

/// The DID of a node's account.
pub fn account(seed: u64, node: NodeId) -> Did {
    key_pair(seed, node, 0).public().did()
}

/// One of the accounts with which a node signs. It has extra ones if it stands for several senders of a log or a flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SigningAccount {
    pub node: NodeId,
    /// 0 for the node's own.
    pub number: u16,
}

/// A run may need a million of these keys, each many times. They do not depend on the seed, so that all runs of
/// a log share them.
static EXTRA_KEYS: Mutex<FxHashMap<SigningAccount, Box<KeyPair>>> =
    Mutex::new(FxHashMap::with_hasher(FxBuildHasher));

impl SigningAccount {
    pub const fn own(node: NodeId) -> Self {
        Self { node, number: 0 }
    }

    pub fn key_pair(self, seed: u64) -> KeyPair {
        if self.number == 0 {
            return key_pair(seed, self.node, 0);
        }
        let derive = || {
            let [node, number] = [self.node.0, self.number].map(u16::to_le_bytes);
            Box::new(KeyPair::from_seed(&sha256(&[b"groundhog extra account", &node, &number])))
        };
        let mut keys = EXTRA_KEYS.lock().unwrap_or_else(PoisonError::into_inner);
        KeyPair::clone(keys.entry(self).or_insert_with(derive))
    }

    pub fn did(self, seed: u64) -> Did {
        self.key_pair(seed).public().did()
    }
}

impl fmt::Display for SigningAccount {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.number {
            0 => write!(out, "{}", self.node),
            number => write!(out, "account {number} of {}", self.node),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cached_key_equals_the_derived_one() {
        for number in [0_u16, 1, 0, 1] {
            let bytes = number.to_le_bytes();
            let parts = [&bytes[..]];
            assert_eq!(derive_key(&parts).public(), KeyPair::from_seed(&sha256(&parts)).public());
        }
    }
}
