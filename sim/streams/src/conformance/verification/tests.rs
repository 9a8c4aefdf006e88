//! Tests of the verification oracle.

use super::frames::Expected;
use super::wire::WireMail;
use super::*;
use crate::conformance::Component;
use crate::conformance::audit::violated_by;
use bytes::Bytes;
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
const TOLERANCE_MS: u64 = 3_000;

// The key seeds of the accounts. The oracle runs at the destination.
const ORIGIN: u8 = 1;
const DESTINATION: u8 = 2;
const HOLDER: u8 = 5;

fn signer(seed: u8) -> Signer {
    let key = KeyPair::from_seed(&[seed; 32]);
    let validity = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&key, *key.public(), validity, DOMAIN.network_id, DOMAIN.crypto);
    Signer::new(key, delegation)
}

fn oracle() -> Oracle {
    Oracle::new(DOMAIN, signer(DESTINATION).account())
}

/// A valid payload from the origin to the destination, issued at `ISSUED`.
fn payload() -> Payload {
    let draft = Draft {
        destination: signer(DESTINATION).account(),
        id: TransactionId([3; 16]),
        sequence: Sequence(u64::MAX),
        reply_via: Some(Did([4; 20])),
        data: &[wire::CUSTOM, 1, 2],
        issued: ISSUED,
        lifetime_ms: LIFETIME_MS,
    };
    let transaction = Transaction::sign(&draft, &signer(ORIGIN), DOMAIN.network_id, DOMAIN.crypto).unwrap();
    Payload::sign(transaction, &signer(ORIGIN), DOMAIN.network_id, DOMAIN.crypto)
}

/// The engine's result of verifying `payload()` at `ISSUED`.
fn verified() -> Verified {
    Verifier::new(DOMAIN.network_id, DOMAIN.crypto, Bugs::NONE).verify(payload(), ISSUED).unwrap()
}

/// The ids of the errors for which the oracle expects the frame to be rejected. Empty if it is valid.
fn frame_defects(bytes: &Bytes, now: WallMs) -> Defects {
    match oracle().predict_frame(bytes, Route::Local, now) {
        Expected::Reject(defects) => defects,
        _ => Defects::new(),
    }
}

#[test]
fn a_lifetime_has_a_tolerance_only_at_its_start() {
    let defects_at = |now| frame_defects(payload().encoded(), WallMs(now));
    assert_eq!(defects_at(ISSUED.0 - TOLERANCE_MS - 1), ["from-the-future"]);
    assert_eq!(defects_at(ISSUED.0 - TOLERANCE_MS), Defects::new());
    assert_eq!(defects_at(ISSUED.0 + LIFETIME_MS), Defects::new());
    assert_eq!(defects_at(ISSUED.0 + LIFETIME_MS + 1), ["expired"]);
}

#[test]
fn altering_any_byte_of_a_payload_makes_it_invalid() {
    let bytes = payload().encoded().clone();
    // The oracle's own codec reproduces the engine's bytes.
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
    let mail = HeldMail::sign(payload(), ISSUED, &signer(HOLDER), DOMAIN.network_id, DOMAIN.crypto);
    assert_eq!(WireMail::decode(mail.encoded()).unwrap().encode(), *mail.encoded());
    let violation_count = |verdict, now| {
        let check = |auditor| oracle().check_mail(mail.encoded(), verdict, Some(WallMs(now)), &auditor);
        violated_by(Component::Verification, check).len()
    };
    let verified = verified();
    // The payload was valid when it was held, so it must still be admitted after it has expired.
    let after_expiry = ISSUED.0 + 10 * LIFETIME_MS;
    assert_eq!(violation_count(Ok(&verified), after_expiry), 0);
    assert_eq!(violation_count(Err("expired"), after_expiry), 1);
    // It must wait while its hold time is too far in the future.
    assert_eq!(violation_count(Ok(&verified), ISSUED.0 - TOLERANCE_MS - 1), 1);
}

#[test]
fn evidence_must_be_signed_by_this_node_at_the_time_of_verification() {
    // `verified()` was checked at `ISSUED`.
    let violation_count = |witness, witnessed| {
        let Domain { network_id, crypto } = DOMAIN;
        let incoming = payload().transaction;
        let accepted_digest = [9; 32];
        let evidence =
            ForkEvidence::sign(accepted_digest, incoming, witnessed, &signer(witness), network_id, crypto);
        let check = |auditor| oracle().check_evidence(&evidence, &verified(), &auditor);
        violated_by(Component::Evidence, check).len()
    };
    assert_eq!(violation_count(DESTINATION, ISSUED), 0);
    assert_eq!(violation_count(ORIGIN, ISSUED), 1);
    assert_eq!(violation_count(DESTINATION, WallMs(0)), 1);
}
