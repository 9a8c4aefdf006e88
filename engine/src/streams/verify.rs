//! Verifies a payload's signatures, delegations and lifetime.
//!
//! A payload has two *proofs*: the origin's over the transaction, and that of the hop that sent the payload.
//! Each is a `Seal`. Admission accepts only a [`Verified`] payload.
//!
//! Both signatures are made over a `Statement`: the transaction's *signed hash*, issue time and lifetime,
//! tagged with the network and a purpose. The signed hash covers its data and addressing. Its *digest* is a
//! second hash, of the origin and the whole statement, by which a window tells a replay from a fork.
//!
//! The verifier also adds up its hashing and signature checks as `Work`, which the simulator turns into
//! processor time.

use super::inbox::{HeldMail, WitnessError};
use super::key::{NetworkId, StreamKey};
use super::payload::Payload;
use super::transaction::{LIFETIME_MAX_MS, Seal, Transaction};
use super::window::Digest;
use crate::bugs::{Bug, Bugs};
use crate::host::Work;
use crate::identity::Did;
use crate::identity::delegation::{CLOCK_TOLERANCE_MS, Delegation, DelegationError, VerifiedDelegations};
use crate::identity::signing::{Crypto, Purpose, Statement};
use crate::streams::key::Class;
use crate::units::{WallMs, count};
use std::cell::LazyCell;

crate::named! {
    /// Which of a payload's two proofs.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Proof {
        /// The origin's proof over the transaction.
        Transaction = "transaction",
        /// The hop's proof over the payload.
        Payload = "payload",
    }
}

/// Why a payload does not verify.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each message says what its fields are")]
pub enum VerifyError {
    /// The transaction has expired.
    #[error("the transaction expired at {expires}, and it is now {now}")]
    Expired { expires: WallMs, now: WallMs },
    /// The transaction was issued further in the future than the clock tolerance allows.
    #[error("the transaction was issued at {issued}, more than {CLOCK_TOLERANCE_MS} ms after {now}")]
    FromTheFuture { issued: WallMs, now: WallMs },
    /// The lifetime is beyond its limit.
    #[error("a lifetime of {lifetime_ms} ms is longer than {LIFETIME_MAX_MS} ms")]
    LifetimeTooLong { lifetime_ms: u64 },
    /// A delegation is invalid.
    #[error("{}: {error}", proof.id())]
    Delegation { proof: Proof, error: DelegationError },
    /// A signature is invalid for this network.
    #[error("the signature of the {} was not made by its delegated key for this network", proof.id())]
    BadSignature { proof: Proof },
}

impl VerifyError {
    /// The error's name in kebab case, as reports spell it.
    pub const fn id(&self) -> &'static str {
        match self {
            VerifyError::Expired { .. } => "expired",
            VerifyError::FromTheFuture { .. } => "from-the-future",
            VerifyError::LifetimeTooLong { .. } => "lifetime-too-long",
            VerifyError::Delegation { error: DelegationError::Expired { .. }, .. } => "delegation-expired",
            VerifyError::Delegation { error: DelegationError::NotYet { .. }, .. } => "delegation-not-yet",
            VerifyError::Delegation { error: DelegationError::BadSignature, .. } => "delegation-forged",
            VerifyError::BadSignature { .. } => "bad-signature",
        }
    }
}

/// Admission may hash a transaction of up to this size while it has locked the tables.
const SHORT_TRANSACTION_BYTES: usize = 64 * 1_024;

/// A payload that this node has verified.
#[derive(Clone, Debug)]
pub struct Verified {
    payload: Payload,
    stream: StreamKey,
    digest: Digest,
    /// What a record of a release up to 0.1.14 has in place of `digest`. `None` if the transaction is short.
    older_digest: Option<Digest>,
    /// The time of verification.
    at: WallMs,
}

impl Verified {
    /// The payload.
    pub const fn payload(&self) -> &Payload {
        &self.payload
    }

    /// Its transaction.
    pub const fn transaction(&self) -> &Transaction {
        &self.payload.transaction
    }

    /// The transaction's stream.
    pub const fn stream(&self) -> &StreamKey {
        &self.stream
    }

    /// The transaction's digest.
    pub const fn digest(&self) -> &Digest {
        &self.digest
    }

    /// The digest that a release up to 0.1.14 computed for the transaction, if that is among `stored`.
    pub(super) fn older_digest_among(&self, mut stored: impl Iterator<Item = Digest>) -> Option<Digest> {
        // New messages and replays are common, and must not pay for a second hash.
        let older =
            LazyCell::new(|| self.older_digest.unwrap_or_else(|| self.transaction().encoding_digest()));
        stored.find(|digest| *digest != self.digest && *digest == *older)
    }

    /// Replaces the digest with one from a recording, for a transaction that was rebuilt from that recording.
    ///
    /// An application must not call this: fork detection depends on the digest covering all that was signed.
    #[doc(hidden)]
    #[must_use]
    pub fn with_recorded_digest(self, digest: Digest) -> Self {
        Self { digest, ..self }
    }

    /// The time of verification, by this node's clock.
    pub const fn at(&self) -> WallMs {
        self.at
    }
}

/// Verifies payloads for one node, and caches the delegations that it has verified.
#[derive(Debug)]
pub struct Verifier {
    network_id: NetworkId,
    crypto: Crypto,
    bugs: Bugs,
    delegations: VerifiedDelegations,
    /// The work done since the last [`Self::take_work`].
    work: Work,
}

impl Verifier {
    /// Creates a verifier with an empty cache.
    pub fn new(network_id: NetworkId, crypto: Crypto, bugs: Bugs) -> Self {
        Self { network_id, crypto, bugs, delegations: VerifiedDelegations::default(), work: Work::default() }
    }

    /// Another verifier with the same cache and its own count of work. The two can run in parallel.
    pub(super) fn share(&self) -> Self {
        Self { delegations: self.delegations.share(), work: Work::default(), ..*self }
    }

    /// Verifies both proofs of `payload` at time `now`. The cheap checks run first.
    pub fn verify(&mut self, payload: Payload, now: WallMs) -> Result<Verified, VerifyError> {
        let transaction = &payload.transaction;
        check_lifetime(transaction, now)?;
        // Origin and hop sign the same hash and times, each tagged with its own purpose.
        let hash = transaction.signed_hash();
        let issued_and_lifetime = [transaction.issued.0, transaction.lifetime_ms];
        let statement = |purpose| Statement::new(purpose, self.network_id, &hash, issued_and_lifetime);
        let of_origin = statement(Purpose::Transaction);
        let of_hop = statement(Purpose::Payload);
        self.work.hashed_bytes += count(transaction.data().len());
        let origin = self.check_proof(Proof::Transaction, &transaction.seal, &of_origin, now)?;
        self.check_proof(Proof::Payload, &payload.seal, &of_hop, now)?;
        let digest = transaction.digest_from(&hash);
        let is_long = transaction.encoded().len() > SHORT_TRANSACTION_BYTES;
        let older_digest = is_long.then(|| transaction.encoding_digest());
        // For a short transaction this is an upper bound, because it is hashed again only on a conflict.
        self.work.hashed_bytes += count(transaction.encoded().len());
        let destination = transaction.destination;
        let class = transaction.class();
        let stream = StreamKey { network_id: self.network_id, origin, destination, class };
        let stream = apply_key_bugs(stream, &transaction.seal.delegation, self.bugs);
        Ok(Verified { payload, stream, digest, older_digest, at: now })
    }

    /// Verifies only the origin's proof at time `now`, and returns the origin. Fork evidence needs this,
    /// because it holds a transaction without its payload.
    pub(super) fn check_transaction(
        &mut self,
        transaction: &Transaction,
        now: WallMs,
    ) -> Result<Did, VerifyError> {
        check_lifetime(transaction, now)?;
        let statement = transaction.statement(Purpose::Transaction, self.network_id);
        self.check_proof(Proof::Transaction, &transaction.seal, &statement, now)
    }

    /// Verifies one proof over a statement, and returns the account that the signing key acts for.
    fn check_proof(
        &mut self,
        proof: Proof,
        seal: &Seal,
        statement: &Statement,
        now: WallMs,
    ) -> Result<Did, VerifyError> {
        let (cache_missed, delegator) =
            self.delegations.check(&seal.delegation, now, self.network_id, self.crypto);
        // The delegation's own signature is verified only if the cache does not have it.
        self.work.verifications += u32::from(cache_missed);
        let delegator = delegator.map_err(|error| VerifyError::Delegation { proof, error })?;
        self.work.verifications += 1;
        let is_valid = seal.is_signature_over(self.crypto, statement);
        if is_valid { Ok(delegator) } else { Err(VerifyError::BadSignature { proof }) }
    }

    /// Verifies the holder's proof over held mail, as of the hold time.
    pub(super) fn check_holder(&mut self, mail: &HeldMail) -> Result<(), WitnessError> {
        let (cache_missed, holder) =
            self.delegations.check(&mail.seal.delegation, mail.held, self.network_id, self.crypto);
        // One verification for the mail's signature, and another for a delegation that is not cached.
        self.work.verifications += 1 + u32::from(cache_missed);
        self.work.hashed_bytes += count(mail.encoded().len());
        holder.map_err(WitnessError::Delegation)?;
        let statement = mail.statement(self.network_id);
        if mail.seal.is_signature_over(self.crypto, &statement) {
            Ok(())
        } else {
            Err(WitnessError::BadSignature)
        }
    }

    /// Returns the work done since the last call, for the caller to charge.
    pub fn take_work(&mut self) -> Work {
        std::mem::take(&mut self.work)
    }
}

/// Checks a transaction's lifetime at `now`. The clock tolerance applies to the issue time but never to the
/// expiry. A stream is retired at a time computed from the expiry, and no copy may verify after that.
const fn check_lifetime(transaction: &Transaction, now: WallMs) -> Result<(), VerifyError> {
    let issued = transaction.issued;
    let lifetime_ms = transaction.lifetime_ms;
    let expires = transaction.expires();
    if lifetime_ms > LIFETIME_MAX_MS {
        Err(VerifyError::LifetimeTooLong { lifetime_ms })
    } else if issued.0 > now.plus_ms(CLOCK_TOLERANCE_MS).0 {
        Err(VerifyError::FromTheFuture { issued, now })
    } else if now.0 > expires.0 {
        Err(VerifyError::Expired { expires, now })
    } else {
        Ok(())
    }
}

/// Returns `stream` unchanged, unless an injected bug alters how streams are keyed. Sender and receiver both
/// use it.
pub(super) fn apply_key_bugs(stream: StreamKey, delegation: &Delegation, bugs: Bugs) -> StreamKey {
    let origin = if bugs.has(Bug::KeyedByDelegatee) { delegation.delegatee.did() } else { stream.origin };
    let class = if bugs.has(Bug::OneStreamForAllClasses) { Class::Control } else { stream.class };
    StreamKey { origin, class, ..stream }
}

#[cfg(test)]
#[path = "verify_tests.rs"]
mod tests;
