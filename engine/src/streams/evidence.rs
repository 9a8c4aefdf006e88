//! Evidence of a fork: two transactions of one origin at one sequence of one stream.
//!
//! Anyone can verify that the origin signed the incoming transaction, and that the destination signed the
//! digest that it had accepted at that sequence. A window stores only digests, so the evidence does not
//! include the accepted transaction. Anyone who has that transaction can complete the evidence, which then no
//! longer relies on trusting the destination.
//!
//! A fork needs two different signed statements. The same statement under another delegation is a replay, because a
//! relay can attach that delegation without the origin.
//!
//! The *witness* is the destination, in its role as the signer of the evidence.

use super::key::{NetworkId, StreamKey};
use super::transaction::{DecodeError, Seal, Transaction};
use super::verify::{Verifier, VerifyError};
use super::window::Digest;
use super::wire::{Reader, put_number};
use crate::bugs::Bugs;
use crate::identity::delegation::{DelegationError, Signer, VerifiedDelegations};
use crate::identity::signing::{Crypto, Purpose, Statement, sha256};
use crate::units::{Sequence, WallMs};
use bytes::Bytes;

/// The prefix of encoded evidence.
pub const EVIDENCE_MARKER: &[u8; 14] = b"GROUNDHOG-FORK";

/// A destination's signed report of a fork, with the transaction that arrived second.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForkEvidence {
    /// The digest of the transaction that arrived first.
    accepted: Digest,
    incoming: Transaction,
    /// When the destination saw the fork, by its own clock.
    witnessed: WallMs,
    /// The destination's signature over both digests, the sequence and that time.
    seal: Seal,
}

/// The fork that verified evidence shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fork {
    /// The stream.
    pub stream: StreamKey,
    /// The sequence.
    pub sequence: Sequence,
    /// The digest that the destination had accepted.
    pub accepted: Digest,
    /// The digest that came second.
    pub incoming: Digest,
}

/// Why evidence is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvidenceError {
    /// Both digests are the same.
    #[error("both digests are the same: that is a replay")]
    SameDigest,
    /// The incoming transaction did not verify when it was witnessed.
    #[error("the incoming transaction does not verify: {0}")]
    Incoming(VerifyError),
    /// The witness's delegation was invalid when it signed.
    #[error("the witness: {0}")]
    Witness(DelegationError),
    /// The witness is not the destination, which alone knows what it accepted.
    #[error("the witness is not the destination")]
    NotDestination,
    /// The witness did not sign these digests.
    #[error("the signature of the witness does not match")]
    BadSignature,
    /// The supplied transaction is not the accepted one, or does not prove a fork.
    #[error("the transaction is not the accepted one of this stream and sequence")]
    NotAccepted,
}

impl ForkEvidence {
    /// Signs the destination's report that `incoming` arrived at a sequence where it had already accepted
    /// `accepted`.
    pub fn sign(
        accepted: Digest,
        incoming: Transaction,
        witnessed: WallMs,
        witness: &Signer,
        network_id: NetworkId,
        crypto: Crypto,
    ) -> Self {
        let statement = witness_statement(&accepted, &incoming, witnessed, network_id);
        Self { accepted, incoming, witnessed, seal: Seal::sign(witness, crypto, &statement) }
    }

    /// The digest that the destination had accepted.
    pub const fn accepted(&self) -> &Digest {
        &self.accepted
    }

    /// The transaction that came second.
    pub const fn incoming(&self) -> &Transaction {
        &self.incoming
    }

    /// Verifies that the origin signed the incoming transaction and that the destination signed both digests.
    /// Validity is checked as of the time at which the fork was witnessed.
    pub fn verify(&self, network_id: NetworkId, crypto: Crypto) -> Result<Fork, EvidenceError> {
        let mut verifier = Verifier::new(network_id, crypto, Bugs::NONE);
        let origin = verifier.check_transaction(&self.incoming, self.witnessed);
        let origin = origin.map_err(EvidenceError::Incoming)?;
        let (_cache_missed, witness_account) =
            VerifiedDelegations::default().check(&self.seal.delegation, self.witnessed, network_id, crypto);
        let witness_account = witness_account.map_err(EvidenceError::Witness)?;
        if witness_account != self.incoming.destination {
            return Err(EvidenceError::NotDestination);
        }
        if self.is_accepted(&self.incoming) {
            return Err(EvidenceError::SameDigest);
        }
        let statement = witness_statement(&self.accepted, &self.incoming, self.witnessed, network_id);
        if !self.seal.is_signature_over(crypto, &statement) {
            return Err(EvidenceError::BadSignature);
        }
        let Transaction { destination, sequence, .. } = self.incoming;
        let stream = StreamKey { network_id, origin, destination, class: self.incoming.class() };
        Ok(Fork { stream, sequence, accepted: self.accepted, incoming: self.incoming.digest() })
    }

    /// Whether the window held this transaction, whichever release had stored it.
    fn is_accepted(&self, transaction: &Transaction) -> bool {
        self.accepted == transaction.digest() || self.accepted == transaction.encoding_digest()
    }

    /// Like [`ForkEvidence::verify`], and also checks that `accepted` is the accepted transaction, signed by
    /// the same origin for the same stream and sequence. The origin's own two signatures then prove the fork.
    /// The evidence does not record when `accepted` arrived, so its lifetime is not checked.
    pub fn complete(
        &self,
        accepted: &Transaction,
        network_id: NetworkId,
        crypto: Crypto,
    ) -> Result<Fork, EvidenceError> {
        let fork = self.verify(network_id, crypto)?;
        let seal = &accepted.seal;
        let statement = accepted.statement(Purpose::Transaction, network_id);
        let is_authentic = self.is_accepted(accepted)
            && seal.delegation.is_signed(network_id, crypto)
            && seal.is_signature_over(crypto, &statement);
        if !is_authentic {
            return Err(EvidenceError::NotAccepted);
        }
        if accepted.digest() == fork.incoming {
            return Err(EvidenceError::SameDigest);
        }
        let has_same_stream_and_sequence = seal.delegation.delegator.did() == fork.stream.origin
            && accepted.destination == fork.stream.destination
            && accepted.class() == fork.stream.class
            && accepted.sequence == fork.sequence;
        if has_same_stream_and_sequence { Ok(fork) } else { Err(EvidenceError::NotAccepted) }
    }

    /// Encodes the evidence for sending.
    pub fn encode(&self) -> Bytes {
        // Room for the marker, the digest, the time and the seal.
        const OTHER_FIELDS_BYTES: usize = 300;
        let mut out = Vec::with_capacity(self.incoming.encoded().len() + OTHER_FIELDS_BYTES);
        out.extend_from_slice(EVIDENCE_MARKER);
        out.extend_from_slice(&self.accepted);
        out.extend_from_slice(self.incoming.encoded());
        put_number(&mut out, self.witnessed.0);
        self.seal.put(&mut out);
        out.into()
    }

    /// Decodes evidence without verifying it.
    pub fn decode(bytes: &Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::behind(EVIDENCE_MARKER, bytes).ok_or(DecodeError::NoMarker)?;
        let accepted = reader.array("accepted digest")?;
        let incoming = Transaction::read(bytes, &mut reader)?;
        let witnessed = WallMs(reader.number("witnessed")?);
        let seal = Seal::read(&mut reader, "witness's signature")?;
        reader.end()?;
        Ok(Self { accepted, incoming, witnessed, seal })
    }
}

/// The statement that the witness signs: the accepted digest, the incoming bytes, the sequence and the time.
fn witness_statement(
    accepted: &Digest,
    incoming: &Transaction,
    witnessed: WallMs,
    network_id: NetworkId,
) -> Statement {
    let both_digests = sha256(&[accepted, &incoming.encoding_digest()]);
    Statement::new(Purpose::ForkEvidence, network_id, &both_digests, [incoming.sequence.0, witnessed.0])
}

#[cfg(test)]
#[path = "evidence_tests.rs"]
mod tests;
