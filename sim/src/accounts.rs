//! Derives the key pairs of simulated nodes, and the DIDs (decentralised identifiers) that name their
//! accounts.
//!
//! Keys depend only on the plan's seed and the node. They are real keys, even if the run uses a cheaper
//! signature scheme.

use crate::units::NodeId;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::{KeyPair, sha256};
use rustc_hash::{FxBuildHasher, FxHashMap};
use std::sync::{Mutex, PoisonError};

/// Enough for the two keys of each node in a run of 10,000 nodes.
const MAX_CACHED_KEYS: usize = 24_000;

/// Key pairs by their secrets. A full cache is cleared.
///
/// Deriving a key costs as much as a signature. A run needs each of its keys several times, and the runs of a
/// shrink or a sweep all need the same ones. A key depends only on its secret, so sharing it cannot make one
/// run affect another.
static KEY_CACHE: Mutex<FxHashMap<[u8; 32], Box<KeyPair>>> =
    Mutex::new(FxHashMap::with_hasher(FxBuildHasher));

/// The key pair whose secret is the hash of `parts`.
pub(crate) fn derive_key(parts: &[&[u8]]) -> KeyPair {
    let lock_cache = || KEY_CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    let secret = sha256(parts);
    if let Some(cached) = lock_cache().get(&secret) {
        return KeyPair::clone(cached);
    }
    // Parallel runs need not wait for this.
    let key_pair = KeyPair::from_seed(&secret);
    let mut cache = lock_cache();
    if cache.len() == MAX_CACHED_KEYS {
        cache.clear();
    }
    cache.insert(secret, Box::new(key_pair.clone()));
    key_pair
}

/// Derives a node's key pair. Number 0 is the account key. Higher numbers are the keys to which the account
/// delegates signing.
pub fn key_pair(seed: u64, node: NodeId, number: u64) -> KeyPair {
    let node = u64::from(node.0);
    derive_key(&[b"groundhog simulated key", &seed.to_le_bytes(), &node.to_le_bytes(), &number.to_le_bytes()])
}

/// The DID of a node's account.
pub fn account(seed: u64, node: NodeId) -> Did {
    key_pair(seed, node, 0).public().did()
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
