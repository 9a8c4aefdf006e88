//! Delegations, by which an account authorizes another key to sign for a limited time.
//!
//! A node signs with a [`Signer`], which pairs the delegated key with its [`Delegation`]. A receiver checks
//! the delegation, caches the result, and identifies the account by its DID, a hash of its public key.

use super::signing::{Crypto, KeyPair, PublicKey, Purpose, Signature, Statement};
use super::{Did, NetworkId};
use crate::locked;
use crate::units::WallMs;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use std::sync::{Arc, Mutex};

/// How far apart two honest clocks may be, in milliseconds.
pub const CLOCK_TOLERANCE_MS: u64 = 3_000;

/// The capacity of the cache of verified delegations. An evicted delegation costs one more verification.
pub(crate) const VERIFIED_DELEGATIONS_MAX: usize = 1_024;

/// An account's signed authorization of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Delegation {
    /// The account.
    pub delegator: PublicKey,
    /// The key that may sign for it.
    pub delegatee: PublicKey,
    /// The start of its validity, by the account's clock.
    pub issued: WallMs,
    /// The last instant at which it is valid.
    pub expires: WallMs,
    /// The account's signature over the other fields and the network.
    pub signature: Signature,
}

/// Why a delegation is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum DelegationError {
    /// It has expired.
    #[error("the delegation expired at {expires}, and it is now {now}")]
    Expired { expires: WallMs, now: WallMs },
    /// It starts further in the future than the clock tolerance allows.
    #[error("the delegation begins at {issued}, more than {CLOCK_TOLERANCE_MS} ms after {now}")]
    NotYet { issued: WallMs, now: WallMs },
    /// The account's signature is invalid for this network.
    #[error("the delegation is not signed by its delegator for this network")]
    BadSignature,
}

impl Delegation {
    /// Signs a delegation that lets `delegatee` sign for `account` on one network, from `issued` to
    /// `expires`.
    pub fn sign(
        account: &KeyPair,
        delegatee: PublicKey,
        (issued, expires): (WallMs, WallMs),
        network_id: NetworkId,
        crypto: Crypto,
    ) -> Self {
        let statement = statement(&delegatee, issued, expires, network_id);
        let signature = account.sign(crypto, &statement);
        Self { delegator: *account.public(), delegatee, issued, expires, signature }
    }

    /// Checks that it is valid at `now`. The clock tolerance applies only to its start.
    ///
    /// # Errors
    /// [`DelegationError::Expired`] or [`DelegationError::NotYet`].
    pub const fn covers(&self, now: WallMs) -> Result<(), DelegationError> {
        if now.0 > self.expires.0 {
            Err(DelegationError::Expired { expires: self.expires, now })
        } else if self.issued.0 > now.plus_ms(CLOCK_TOLERANCE_MS).0 {
            Err(DelegationError::NotYet { issued: self.issued, now })
        } else {
            Ok(())
        }
    }

    /// Verifies the account's signature for this network.
    pub fn is_signed(&self, network_id: NetworkId, crypto: Crypto) -> bool {
        let statement = statement(&self.delegatee, self.issued, self.expires, network_id);
        self.delegator.verifies(crypto, &statement, &self.signature)
    }
}

/// The bytes that an account signs to issue a delegation.
fn statement(delegatee: &PublicKey, issued: WallMs, expires: WallMs, network_id: NetworkId) -> Statement {
    Statement::new(Purpose::Delegation, network_id, &delegatee.0, [issued.0, expires.0])
}

/// A delegated key pair and its delegation.
#[derive(Clone, Debug)]
pub struct Signer {
    key: KeyPair,
    delegation: Delegation,
    account: Did,
}

impl Signer {
    /// Creates a signer.
    ///
    /// # Panics
    /// If the delegation is for another key.
    pub fn new(key: KeyPair, delegation: Delegation) -> Self {
        assert_eq!(*key.public(), delegation.delegatee, "the delegation names another key");
        let account = delegation.delegator.did();
        Self { key, delegation, account }
    }

    /// The delegation.
    pub const fn delegation(&self) -> &Delegation {
        &self.delegation
    }

    /// The delegator's DID: the origin of what this signer signs.
    pub const fn account(&self) -> Did {
        self.account
    }

    /// The delegatee's key pair.
    pub const fn key(&self) -> &KeyPair {
        &self.key
    }
}

/// A cache of the delegations whose signature was verified, with each delegator's DID.
///
/// It holds at most [`VERIFIED_DELEGATIONS_MAX`] entries, and evicts by index in round-robin order. Entries
/// do not record the network or the signature scheme, so all checks with one cache must use the same ones.
#[derive(Debug, Default)]
pub struct VerifiedDelegations {
    /// Locked only to look up and to insert, so that threads verify signatures in parallel.
    cache: Arc<Mutex<Cache>>,
}

#[derive(Debug, Default)]
struct Cache {
    /// Each verified delegation, with its delegator's DID.
    known: IndexMap<Delegation, Did, FxBuildHasher>,
    /// The index in `known` of the next entry to evict.
    next_eviction: usize,
}

impl Cache {
    fn insert(&mut self, delegation: Delegation, delegator: Did) {
        // Another thread may have verified the same delegation meanwhile.
        if self.known.contains_key(&delegation) {
            return;
        }
        if self.known.len() == VERIFIED_DELEGATIONS_MAX {
            // `swap_remove_index` moves the newest entry into the freed index. Advance past it, or it would
            // be the next to be evicted.
            self.known.swap_remove_index(self.next_eviction);
            self.next_eviction = (self.next_eviction + 1) % VERIFIED_DELEGATIONS_MAX;
        }
        self.known.insert(delegation, delegator);
        assert!(self.known.len() <= VERIFIED_DELEGATIONS_MAX);
    }
}

impl VerifiedDelegations {
    /// Another handle to the same cache.
    pub(crate) fn share(&self) -> Self {
        Self { cache: Arc::clone(&self.cache) }
    }

    /// Checks a delegation at `now`. The validity period is always checked, and the signature only on a cache
    /// miss.
    ///
    /// Returns `(did_verify_signature, result)`. The flag lets the caller charge processor time for the
    /// verification, and the result is the delegator's DID.
    ///
    /// # Errors
    /// If the delegation is outside its validity period or its signature is invalid.
    pub fn check(
        &mut self,
        delegation: &Delegation,
        now: WallMs,
        network_id: NetworkId,
        crypto: Crypto,
    ) -> (bool, Result<Did, DelegationError>) {
        if let Err(error) = delegation.covers(now) {
            return (false, Err(error));
        }
        if let Some(delegator) = locked(&self.cache).known.get(delegation) {
            return (false, Ok(*delegator));
        }
        if !delegation.is_signed(network_id, crypto) {
            return (true, Err(DelegationError::BadSignature));
        }
        let delegator = delegation.delegator.did();
        locked(&self.cache).insert(*delegation, delegator);
        (true, Ok(delegator))
    }

    /// The number of cached delegations.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        locked(&self.cache).known.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NETWORK: NetworkId = NetworkId(1);
    const ACCOUNT_SEED: [u8; 32] = [1; 32];
    const DELEGATEE_SEED: [u8; 32] = [2; 32];

    fn delegation_valid_between(issued: WallMs, expires: WallMs) -> Delegation {
        let account = KeyPair::from_seed(&ACCOUNT_SEED);
        let delegatee = KeyPair::from_seed(&DELEGATEE_SEED);
        Delegation::sign(&account, *delegatee.public(), (issued, expires), NETWORK, Crypto::KeyedHash)
    }

    #[test]
    fn a_delegation_is_valid_from_the_clock_tolerance_before_its_start_to_its_end() {
        let delegation = delegation_valid_between(WallMs(10_000), WallMs(20_000));
        // With a tolerance of 3,000 ms, it is valid from 7,000 ms.
        let cases = [(6_999, false), (7_000, true), (10_000, true), (20_000, true), (20_001, false)];
        for (now, is_valid) in cases {
            assert_eq!(delegation.covers(WallMs(now)).is_ok(), is_valid, "at {now}");
        }
    }

    #[test]
    fn a_delegation_of_another_network_or_with_a_changed_end_is_not_signed() {
        for crypto in [Crypto::Ed25519, Crypto::KeyedHash] {
            let account = KeyPair::from_seed(&ACCOUNT_SEED);
            let delegatee = *KeyPair::from_seed(&DELEGATEE_SEED).public();
            let times = (WallMs(0), WallMs(100));
            let signed = Delegation::sign(&account, delegatee, times, NETWORK, crypto);
            assert!(signed.is_signed(NETWORK, crypto));
            assert!(!signed.is_signed(NetworkId(2), crypto));
            assert!(!Delegation { expires: WallMs(101), ..signed }.is_signed(NETWORK, crypto));
        }
    }

    #[test]
    fn a_remembered_delegation_is_not_verified_again_but_still_expires() {
        let delegation = delegation_valid_between(WallMs(0), WallMs(100));
        let mut cache = VerifiedDelegations::default();
        let mut check_at_ms = |now| cache.check(&delegation, WallMs(now), NETWORK, Crypto::KeyedHash);
        let account = delegation.delegator.did();
        assert_eq!(check_at_ms(1), (true, Ok(account)), "a cache miss verifies the signature");
        assert_eq!(check_at_ms(100), (false, Ok(account)), "a cache hit does not");
        let expired = DelegationError::Expired { expires: WallMs(100), now: WallMs(101) };
        assert_eq!(check_at_ms(101), (false, Err(expired)));
    }

    #[test]
    fn a_forged_copy_of_a_remembered_delegation_is_verified_and_refused() {
        let genuine = delegation_valid_between(WallMs(0), WallMs(100));
        let mut cache = VerifiedDelegations::default();
        let (_, result) = cache.check(&genuine, WallMs(1), NETWORK, Crypto::KeyedHash);
        assert!(result.is_ok());
        let forged = Delegation { expires: WallMs(1_000), ..genuine };
        let verdict = cache.check(&forged, WallMs(1), NETWORK, Crypto::KeyedHash);
        assert_eq!(verdict, (true, Err(DelegationError::BadSignature)));
        assert_eq!(cache.len(), 1);
    }

    #[test]
    fn handles_share_one_cache() {
        let delegation = delegation_valid_between(WallMs(0), WallMs(100));
        let cache = VerifiedDelegations::default();
        let is_cache_miss = || cache.share().check(&delegation, WallMs(1), NETWORK, Crypto::KeyedHash).0;
        assert!(is_cache_miss());
        assert!(!is_cache_miss());
    }

    #[test]
    fn the_delegation_cache_is_bounded_and_evicts_the_oldest_first() {
        let mut cache = VerifiedDelegations::default();
        // The delegations differ in their expiry.
        let mut is_cache_miss = |n: usize| {
            let delegation = delegation_valid_between(WallMs(0), WallMs(100 + n as u64));
            let (did_verify_signature, _) = cache.check(&delegation, WallMs(1), NETWORK, Crypto::KeyedHash);
            did_verify_signature
        };
        for n in 0..=VERIFIED_DELEGATIONS_MAX {
            assert!(is_cache_miss(n), "number {n} is new");
        }
        assert!(!is_cache_miss(1), "the second oldest is still remembered");
        assert!(is_cache_miss(0), "the oldest was forgotten");
        assert_eq!(cache.len(), VERIFIED_DELEGATIONS_MAX);
    }
}
