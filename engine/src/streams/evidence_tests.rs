//! Tests of signing, verifying and completing fork evidence.

use super::*;
use crate::streams::fixtures::{self, CRYPTO, NETWORK, NOW, origin_signer, signer};
use crate::streams::key::Class;
use crate::streams::transaction::DEFAULT_LIFETIME_MS;
use bytes::Bytes;

/// The sequence at which the origin signs two transactions.
const FORKED_SEQUENCE: u64 = 7;
const ACCEPTED_CONTENT: u8 = 1;
const INCOMING_CONTENT: u8 = 2;

/// An application transaction from the usual origin.
fn transaction(destination: &Signer, sequence: u64, content: u8) -> Transaction {
    let validity = (NOW, DEFAULT_LIFETIME_MS);
    fixtures::sign(&origin_signer(), destination.account(), Class::Application, sequence, content, validity)
}

/// A fork: the destination accepted one transaction, and then received another with the same sequence.
struct ForkCase {
    destination: Signer,
    accepted: Transaction,
    incoming: Transaction,
}

impl ForkCase {
    fn new() -> Self {
        let destination = signer(3, 4);
        let accepted = transaction(&destination, FORKED_SEQUENCE, ACCEPTED_CONTENT);
        let incoming = transaction(&destination, FORKED_SEQUENCE, INCOMING_CONTENT);
        Self { destination, accepted, incoming }
    }

    /// The destination's honest evidence.
    fn evidence(&self) -> ForkEvidence {
        self.evidence_signed_by(&self.destination, self.accepted.digest())
    }

    /// Evidence in which `witness` claims to have accepted `accepted` before the incoming transaction.
    fn evidence_signed_by(&self, witness: &Signer, accepted: Digest) -> ForkEvidence {
        ForkEvidence::sign(accepted, self.incoming.clone(), NOW, witness, NETWORK, CRYPTO)
    }
}

#[test]
fn anybody_verifies_evidence_and_the_accepted_transaction_completes_it() {
    let case = ForkCase::new();
    let evidence = ForkEvidence::decode(&case.evidence().encode()).unwrap();
    assert_eq!(evidence, case.evidence());
    let fork = evidence.verify(NETWORK, CRYPTO).unwrap();
    assert_eq!(fork.accepted, case.accepted.digest());
    assert_eq!(fork.incoming, case.incoming.digest());
    assert_eq!(fork.sequence, Sequence(FORKED_SEQUENCE));
    assert_eq!(fork.stream.origin, origin_signer().account());
    assert_eq!(fork.stream.destination, case.destination.account());
    assert_eq!(evidence.complete(&case.accepted, NETWORK, CRYPTO), Ok(fork));
    assert_eq!(evidence.complete(&case.incoming, NETWORK, CRYPTO), Err(EvidenceError::NotAccepted));
}

#[test]
fn evidence_is_invalid_on_another_network() {
    let good = ForkCase::new().evidence();
    let on_other_network = good.verify(NetworkId(2), CRYPTO).unwrap_err();
    assert!(matches!(on_other_network, EvidenceError::Incoming(_)));
}

#[test]
fn only_the_destination_can_be_the_witness() {
    let case = ForkCase::new();
    let third_party_signer = signer(5, 6);
    let third_party = case.evidence_signed_by(&third_party_signer, case.accepted.digest());
    assert_eq!(third_party.verify(NETWORK, CRYPTO), Err(EvidenceError::NotDestination));
}

#[test]
fn a_replay_is_not_a_fork() {
    let case = ForkCase::new();
    let replay = case.evidence_signed_by(&case.destination, case.incoming.digest());
    assert_eq!(replay.verify(NETWORK, CRYPTO), Err(EvidenceError::SameDigest));
}

#[test]
fn the_signature_of_the_witness_covers_the_accepted_digest_and_the_time() {
    let good = ForkCase::new().evidence();
    let forged = ForkEvidence { accepted: [9; 32], ..good.clone() };
    assert_eq!(forged.verify(NETWORK, CRYPTO), Err(EvidenceError::BadSignature));

    let later = ForkEvidence { witnessed: NOW.plus_ms(1), ..good };
    assert_eq!(later.verify(NETWORK, CRYPTO), Err(EvidenceError::BadSignature));
}

#[test]
fn the_incoming_transaction_must_be_valid_when_the_fork_is_witnessed() {
    let good = ForkCase::new().evidence();
    let too_late = ForkEvidence { witnessed: NOW.plus_ms(DEFAULT_LIFETIME_MS + 1), ..good };
    assert!(matches!(
        too_late.verify(NETWORK, CRYPTO),
        Err(EvidenceError::Incoming(VerifyError::Expired { .. }))
    ));
}

#[test]
fn a_transaction_of_another_sequence_does_not_complete_evidence() {
    let case = ForkCase::new();
    let other = transaction(&case.destination, FORKED_SEQUENCE + 1, ACCEPTED_CONTENT);
    let evidence = case.evidence_signed_by(&case.destination, other.digest());
    assert!(evidence.verify(NETWORK, CRYPTO).is_ok(), "the destination's report verifies");
    assert_eq!(evidence.complete(&other, NETWORK, CRYPTO), Err(EvidenceError::NotAccepted));
}

#[test]
fn evidence_without_its_marker_or_with_trailing_bytes_does_not_decode() {
    let encoded = ForkCase::new().evidence().encode();
    assert_eq!(ForkEvidence::decode(&encoded.slice(1..)).unwrap_err(), DecodeError::NoMarker);
    let longer = Bytes::from([&encoded[..], &[0]].concat());
    assert!(matches!(ForkEvidence::decode(&longer).unwrap_err(), DecodeError::Wire(_)));
}

#[test]
fn another_delegation_of_the_same_key_proves_no_fork() {
    let case = ForkCase::new();
    let renewed = fixtures::signer_expiring_at(1, 2, NOW.plus_ms(1), NETWORK, CRYPTO);
    let validity = (NOW, DEFAULT_LIFETIME_MS);
    let destination = case.destination.account();
    let copy = fixtures::sign(
        &renewed,
        destination,
        Class::Application,
        FORKED_SEQUENCE,
        ACCEPTED_CONTENT,
        validity,
    );
    // A relay needs no key to make this copy.
    assert_eq!(copy.seal.signature, case.accepted.seal.signature);
    let case = ForkCase { incoming: copy, ..case };
    // The second digest is what an older release has stored.
    for stored in [case.accepted.digest(), case.accepted.encoding_digest()] {
        let evidence = case.evidence_signed_by(&case.destination, stored);
        assert_eq!(evidence.complete(&case.accepted, NETWORK, CRYPTO), Err(EvidenceError::SameDigest));
    }
}

#[test]
fn a_window_of_an_older_release_still_proves_a_real_fork() {
    let case = ForkCase::new();
    let evidence = case.evidence_signed_by(&case.destination, case.accepted.encoding_digest());
    assert!(evidence.complete(&case.accepted, NETWORK, CRYPTO).is_ok());
}
