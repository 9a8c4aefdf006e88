//! Derives the key pairs of simulated nodes, and the DIDs (decentralised identifiers) that name their
//! accounts.
//!
//! Keys depend only on the plan's seed and the node. They are real keys, even if the run uses a cheaper
//! signature scheme.

use crate::units::NodeId;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::signing::{KeyPair, sha256};
use std::sync::{Mutex, PoisonError};

const CACHED_KEYS: usize = 4_096;

struct CachedKey {
    secret: [u8; 32],
    key_pair: KeyPair,
}

/// A direct-mapped cache: the first two bytes of a secret select its slot.
///
/// Deriving a key costs as much as a signature. A run needs each of its keys several times, and the runs of a
/// shrink or a sweep all need the same ones. A key depends only on its secret, so sharing it cannot make one
/// run affect another.
static KEY_CACHE: [Mutex<Option<CachedKey>>; CACHED_KEYS] = [const { Mutex::new(None) }; CACHED_KEYS];

/// The key pair whose secret is the hash of `parts`.
pub(crate) fn derive_key(parts: &[&[u8]]) -> KeyPair {
    let secret = sha256(parts);
    let index = usize::from(u16::from_le_bytes([secret[0], secret[1]])) % CACHED_KEYS;
    let mut slot = KEY_CACHE[index].lock().unwrap_or_else(PoisonError::into_inner);
    // Evict the key of any other secret that maps to this slot.
    slot.take_if(|cached| cached.secret != secret);
    let cached = slot.get_or_insert_with(|| CachedKey { secret, key_pair: KeyPair::from_seed(&secret) });
    cached.key_pair.clone()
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
    fn a_cached_key_equals_the_derived_one_even_if_secrets_share_a_slot() {
        // Among 400 secrets about 20 pairs share a slot. The second pass meets both cached and evicted keys.
        for number in (0..400_u16).chain(0..400) {
            let bytes = number.to_le_bytes();
            let parts = [&bytes[..]];
            assert_eq!(derive_key(&parts).public(), KeyPair::from_seed(&sha256(&parts)).public());
        }
    }
}
