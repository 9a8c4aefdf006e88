//! Checks the invariant `streams/fork-evidence`: the evidence that comes with a fork is true, and a third
//! party can verify it.
//!
//! The destination, as the witness, signs evidence that holds the digest that it had accepted and the whole
//! incoming transaction.

use super::claims::Claim;
use super::wire::WireEvidence;
use super::{Auditor, Oracle, lifetime_defects};
use bytes::Bytes;
use groundhog_core::ledger::totals::uncounted;
use groundhog_engine::streams::evidence::ForkEvidence;
use groundhog_engine::streams::verify::Verified;

impl Oracle {
    /// Checks the evidence that this node returned when it refused `incoming`.
    pub fn check_evidence(&mut self, evidence: &ForkEvidence, incoming: &Verified, auditor: &Auditor) {
        let Some(bytes) = auditor.call(|| evidence.encode()) else { return };
        let decoded = WireEvidence::decode(&bytes);
        auditor.require(decoded.is_some(), "fork evidence cannot be decoded");
        let Some(wire) = decoded else { return };
        auditor.compare("the incoming digest in fork evidence", &wire.incoming.digest(), incoming.digest());
        auditor.compare("the accepted digest in fork evidence", &wire.accepted, evidence.accepted());
        auditor.compare("the time in fork evidence", wire.witnessed, incoming.at().0);
        self.check_witness(&wire, auditor);
        self.check_alterations(&wire, auditor);
        // `complete` expects the transaction that was accepted first. It must fail if it is given the
        // incoming one instead.
        let completed = evidence.complete(incoming.transaction(), self.domain.network_id, self.domain.crypto);
        auditor.require(
            completed.is_err(),
            "the refused transaction was taken for the accepted one of its fork evidence",
        );
    }

    /// Checks that this node has signed the evidence.
    fn check_witness(&mut self, wire: &WireEvidence, auditor: &Auditor) {
        let witness = &wire.witness;
        let is_signed =
            self.domain.verifies(&witness.delegation.delegatee, &Claim::of_witness(wire), &witness.signature);
        auditor.require(is_signed, "fork evidence has an invalid signature");
        auditor.compare("the witness of a fork", self.delegator(&witness.delegation), Some(self.account));
    }

    /// Checks that a third party accepts the unchanged evidence, and rejects it if a signed field is
    /// changed.
    fn check_alterations(&mut self, wire: &WireEvidence, auditor: &Auditor) {
        let alterations: [fn(&mut WireEvidence); 6] = [
            |_| {},
            |evidence| evidence.accepted[31] ^= 1,
            |evidence| evidence.accepted = evidence.incoming.digest(),
            |evidence| evidence.witnessed ^= 1,
            |evidence| evidence.incoming.id[15] ^= 1,
            |evidence| evidence.witness.delegation.expires.0 ^= 1,
        ];
        for alter in alterations {
            let mut altered = wire.clone();
            alter(&mut altered);
            self.check_third_party_verification(&altered, auditor);
        }
    }

    /// Whether the evidence proves a fork. The transaction and both seals must have been valid when the fork
    /// was witnessed. The witness must be the transaction's destination, and the two digests must differ.
    fn is_valid_evidence(&mut self, evidence: &WireEvidence) -> bool {
        let WireEvidence { incoming, witness, .. } = evidence;
        let at_ms = evidence.witnessed;
        lifetime_defects(incoming, at_ms).is_empty()
            && self.seal_defects(&incoming.seal, &Claim::of_origin(incoming), at_ms).is_empty()
            && self.seal_defects(witness, &Claim::of_witness(evidence), at_ms).is_empty()
            && self.delegator(&witness.delegation) == Some(incoming.destination)
            && ![incoming.digest(), evidence.incoming_hash()].contains(&evidence.accepted)
    }

    /// Compares the engine's verification of evidence with the specification's.
    fn check_third_party_verification(&mut self, evidence: &WireEvidence, auditor: &Auditor) {
        let incoming = &evidence.incoming;
        // Valid evidence proves a fork: an origin, a sequence, and the accepted and the incoming digest.
        let expected = self.is_valid_evidence(evidence).then(|| {
            let origin = self.delegator(&incoming.seal.delegation);
            (origin, incoming.sequence, evidence.accepted, evidence.incoming.digest())
        });
        let decoded = ForkEvidence::decode(&Bytes::from(evidence.encode())).ok();
        let fork = decoded.and_then(|decoded| {
            uncounted(|| decoded.verify(self.domain.network_id, self.domain.crypto)).ok()
        });
        let actual =
            fork.map(|fork| (Some(fork.stream.origin), fork.sequence.0, fork.accepted, fork.incoming));
        auditor.compare("the fork that a third party verifies", actual, expected);
    }
}
