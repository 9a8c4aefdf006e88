//! Tests of the verification oracle.

use super::claims::Domain;
use super::frames::Expected;
use super::wire::{WireMail, WirePayload};
use super::*;
use crate::protections::streams::conformance::Component;
use crate::protections::streams::conformance::audit::violated_by;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::delegation::Signer;
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::streams::evidence::ForkEvidence;
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::node::Route;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::Verifier;
use groundhog_engine::units::{Sequence, WallMs};

const DOMAIN: Domain = Domain { network_id: NetworkId(7), crypto: Crypto::KeyedHash };
const ISSUED: WallMs = WallMs(100_000);
const LIFETIME_MS: u64 = 500;

fn signer(seed: u8) -> Signer {
    let key = KeyPair::from_seed(&[seed; 32]);
    let validity = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&key, *key.public(), validity, DOMAIN.network_id, DOMAIN.crypto);
    Signer::new(key, delegation)
}

fn oracle() -> Oracle {
    Oracle::new(DOMAIN, signer(2).account())
}

fn payload() -> Payload {
    let draft = Draft {
        destination: signer(2).account(),
        id: TransactionId([3; 16]),
        sequence: Sequence(u64::MAX),
        reply_via: Some(Did([4; 20])),
        data: &[wire::CUSTOM, 1, 2],
        issued: ISSUED,
        lifetime_ms: LIFETIME_MS,
    };
    let transaction = Transaction::sign(&draft, &signer(1), DOMAIN.network_id, DOMAIN.crypto).unwrap();
    Payload::sign(transaction, &signer(1), DOMAIN.network_id, DOMAIN.crypto)
}

fn verified() -> Verified {
    Verifier::new(DOMAIN.network_id, DOMAIN.crypto, Bugs::NONE).verify(payload(), ISSUED).unwrap()
}

fn frame_defects(bytes: &Bytes, now: WallMs) -> Defects {
    match oracle().predict_frame(bytes, Route::Local, now) {
        Expected::Reject(defects) => defects,
        _ => Defects::new(),
    }
}

#[test]
fn a_lifetime_has_a_tolerance_only_at_its_start() {
    let at = |now| frame_defects(payload().encoded(), WallMs(now));
    assert_eq!(at(ISSUED.0 - 3_001), ["from-the-future"]);
    assert_eq!(at(ISSUED.0 - 3_000), Defects::new());
    assert_eq!(at(ISSUED.0 + LIFETIME_MS), Defects::new());
    assert_eq!(at(ISSUED.0 + LIFETIME_MS + 1), ["expired"]);
}

#[test]
fn every_byte_of_a_payload_is_covered() {
    let bytes = payload().encoded().clone();
    assert_eq!(WirePayload::decode(&bytes).unwrap().0.encode(), bytes);
    for index in 0..bytes.len() {
        let mut altered = bytes.to_vec();
        altered[index] ^= 1;
        assert!(!frame_defects(&altered.into(), ISSUED).is_empty(), "byte {index}");
    }
}

#[test]
fn dropping_a_valid_frame_is_a_violation() {
    let violated = violated_by(Component::Verification, |auditor| {
        oracle().predict_frame(payload().encoded(), Route::Local, ISSUED).check_released(&auditor);
    });
    assert_eq!(violated, ["streams/verification"]);
}

#[test]
fn mail_is_judged_as_of_its_hold_time() {
    let mail = HeldMail::sign(payload(), ISSUED, &signer(5), DOMAIN.network_id, DOMAIN.crypto);
    assert_eq!(WireMail::decode(mail.encoded()).unwrap().encode(), *mail.encoded());
    let violations = |verdict, now| {
        let check = |auditor| oracle().check_mail(mail.encoded(), verdict, Some(WallMs(now)), &auditor);
        violated_by(Component::Verification, check).len()
    };
    let verified = verified();
    let later = ISSUED.0 + 10 * LIFETIME_MS;
    assert_eq!(violations(Ok(&verified), later), 0);
    assert_eq!(violations(Err("expired"), later), 1);
    assert_eq!(violations(Ok(&verified), ISSUED.0 - 3_001), 1);
}

#[test]
fn evidence_must_be_signed_by_this_node_at_the_time_of_verification() {
    let violations = |witness, witnessed| {
        let Domain { network_id, crypto } = DOMAIN;
        let incoming = payload().transaction;
        let evidence = ForkEvidence::sign([9; 32], incoming, witnessed, &signer(witness), network_id, crypto);
        let check = |auditor| oracle().check_evidence(&evidence, &verified(), &auditor);
        violated_by(Component::Evidence, check).len()
    };
    assert_eq!(violations(2, ISSUED), 0);
    assert_eq!(violations(1, ISSUED), 1);
    assert_eq!(violations(2, WallMs(0)), 1);
}
