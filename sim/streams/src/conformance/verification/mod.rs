//! An independent verifier of frames and mail, for the invariant `streams/verification`.
//!
//! Each node has an [`Oracle`], which predicts from the received bytes and the node's clock whether the
//! engine must admit or reject them. This file has the checks of signatures and lifetimes that `frames`,
//! `mail` and `evidence` share. All times are wall clock milliseconds.
//!
//! The specification does not order the checks, so input with several defects may be rejected for any of
//! them.

pub mod claims;
pub mod evidence;
pub mod frames;
pub mod mail;
#[cfg(test)]
mod tests;
pub mod wire;

use super::Auditor;
use crate::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::model::specified::MAX_LIFETIME_MS;
use claims::{Claim, Domain};
use groundhog_core::words::plain;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::transaction::Seal;
use groundhog_engine::streams::verify::Verified;
use rustc_hash::FxHashMap;
use wire::{WirePayload, WireTransaction, account_of, class_of};

/// Bounds the cache of delegations under a flood of new accounts.
const MAX_CACHED_DELEGATIONS: usize = 1_024;

const ADMITTED: &str = "admitted";
const UNDECODABLE: &str = "undecodable";

/// The ids of the errors that apply to an input. Empty if it is valid.
type Defects = Vec<&'static str>;

/// What verification passes on to admission for a valid transaction. The oracle derives these values from the
/// received bytes, and compares them with the engine's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    origin: Did,
    destination: Did,
    class: Class,
    sequence: u64,
    expires: u64,
    data_bytes: usize,
    digest: [u8; 32],
    /// The time as of which the transaction was found valid.
    verified_at: u64,
}

impl Facts {
    fn from_engine(verified: &Verified) -> Self {
        let transaction = verified.transaction();
        Self {
            origin: verified.stream().origin,
            destination: verified.stream().destination,
            class: verified.stream().class,
            sequence: transaction.sequence.0,
            expires: transaction.expires().0,
            data_bytes: transaction.data().len(),
            digest: *verified.digest(),
            verified_at: verified.at().0,
        }
    }

    /// Compares these expected facts with what the engine has verified.
    fn check(self, verified: &Verified, auditor: &Auditor) {
        let describe = |facts: Self| {
            let Self { origin, destination, class, sequence, expires, data_bytes, digest, verified_at } =
                facts;
            let digest = u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]);
            format!(
                "{} #{sequence} from {origin} to {destination} ({data_bytes} B, digest {digest:08x}, verified at \
                 {verified_at} ms, valid until {expires} ms)",
                plain(&class)
            )
        };
        auditor.compare_in_words("the verified transaction", Self::from_engine(verified), self, describe);
    }
}

/// Verifies input on behalf of one node.
pub struct Oracle {
    /// The network and the signature scheme, which are needed to verify the signature of a `Claim`. A claim
    /// is a statement that a key signs.
    domain: Domain,
    account: Did,
    /// Caches the account that signed each valid delegation, so that its signature is not verified again.
    delegators: FxHashMap<Delegation, Did>,
}

impl Oracle {
    pub fn new(domain: Domain, account: Did) -> Self {
        Self { domain, account, delegators: FxHashMap::default() }
    }

    /// The account that signed the delegation, or `None` if it is forged.
    fn delegator(&mut self, delegation: &Delegation) -> Option<Did> {
        if let Some(delegator) = self.delegators.get(delegation) {
            return Some(*delegator);
        }
        let claim = Claim::of_delegator(delegation);
        if !self.domain.verifies(&delegation.delegator, &claim, &delegation.signature) {
            return None;
        }
        if self.delegators.len() == MAX_CACHED_DELEGATIONS {
            self.delegators.clear();
        }
        let delegator = account_of(&delegation.delegator);
        self.delegators.insert(*delegation, delegator);
        Some(delegator)
    }

    /// Checks that `seal` is a signature of `claim` under a delegation that is valid at `now`.
    fn seal_defects(&mut self, seal: &Seal, claim: &Claim, now: u64) -> Defects {
        let delegation = &seal.delegation;
        unmet_requirements([
            (now <= delegation.expires.0, "delegation-expired"),
            (!is_ahead(delegation.issued.0, now), "delegation-not-yet"),
            (self.delegator(delegation).is_some(), "delegation-forged"),
            (self.domain.verifies(&delegation.delegatee, claim, &seal.signature), "bad-signature"),
        ])
    }

    /// Checks a payload's lifetime, and the seals of its origin and of the node that sent it last (its hop).
    fn payload_defects(&mut self, payload: &WirePayload, now: u64) -> Defects {
        let transaction = &payload.transaction;
        let claim = Claim::of_origin(transaction);
        let mut defects = lifetime_defects(transaction, now);
        defects.extend(self.seal_defects(&transaction.seal, &claim, now));
        defects.extend(self.seal_defects(&payload.hop, &claim.by_hop(), now));
        defects
    }

    /// The facts of a valid transaction.
    fn facts(&mut self, transaction: &WireTransaction, verified_at: u64) -> Facts {
        Facts {
            origin: self.delegator(&transaction.seal.delegation).expect("the transaction is valid"),
            destination: transaction.destination,
            class: class_of(transaction.kind()).expect("the transaction was decoded"),
            sequence: transaction.sequence,
            expires: transaction.expires(),
            data_bytes: transaction.data.len(),
            digest: transaction.digest(),
            verified_at,
        }
    }
}

/// Whether `instant` is in the future by more than the clock tolerance. The tolerance applies to the start of
/// a lifetime, never to its end.
const fn is_ahead(instant: u64, now: u64) -> bool {
    instant > now.saturating_add(CLOCK_TOLERANCE_MS)
}

fn lifetime_defects(transaction: &WireTransaction, now: u64) -> Defects {
    unmet_requirements([
        (transaction.lifetime_ms <= MAX_LIFETIME_MS, "lifetime-too-long"),
        (!is_ahead(transaction.issued, now), "from-the-future"),
        (now <= transaction.expires(), "expired"),
    ])
}

/// Takes pairs of a requirement and the defect of missing it, and returns the defects that apply.
fn unmet_requirements<const N: usize>(requirements: [(bool, &'static str); N]) -> Defects {
    requirements.into_iter().filter(|(holds, _)| !holds).map(|(_, defect)| defect).collect()
}

/// The defect to compare the engine's verdict with. Any of `defects` is correct, so this is the verdict
/// itself if it is among them, and otherwise the first.
fn expected_defect(defects: &Defects, verdict: &'static str) -> &'static str {
    if defects.contains(&verdict) { verdict } else { defects[0] }
}
