//! Tests of encoding and verifying held mail.

use super::*;
use crate::bugs::Bugs;
use crate::streams::fixtures::{
    CRYPTO, NETWORK, NOW, receiver, sign, signer, signer_expiring_at, transaction,
};
use crate::streams::key::Class;
use crate::streams::transaction::DEFAULT_LIFETIME_MS;

/// The last instant at which a test transaction is valid.
const EXPIRY: WallMs = WallMs(NOW.0 + DEFAULT_LIFETIME_MS);

const DAY_MS: u64 = 86_400_000;
const SEQUENCE: u64 = 5;

/// The byte of data in each transaction. Its value does not matter.
const CONTENT: u8 = 0;

// The arguments of `signer` are the seeds of an account's key and of its delegated key.

fn origin() -> Signer {
    signer(1, 2)
}

fn holder() -> Signer {
    signer(7, 8)
}

fn other_holder() -> Signer {
    signer(9, 10)
}

/// Like [`holder`], with a delegation that is valid up to and including `last_valid`.
fn holder_expiring_at(last_valid: WallMs) -> Signer {
    signer_expiring_at(7, 8, last_valid, NETWORK, CRYPTO)
}

/// A message from [`origin`] to the receiver, as `last_hop` has sent it to the holder.
fn payload_via(last_hop: &Signer, sequence: u64) -> Payload {
    Payload::sign(transaction(&origin(), sequence, CONTENT), last_hop, NETWORK, CRYPTO)
}

fn held_by(holder: &Signer, hold_time: WallMs) -> HeldMail {
    HeldMail::sign(payload_via(&origin(), SEQUENCE), hold_time, holder, NETWORK, CRYPTO)
}

/// Verifies the mail at the receiver, whose clock reads `now`.
fn verify_mail(mail: HeldMail, now: WallMs) -> Result<Verified, WitnessError> {
    let mut verifier = Verifier::new(NETWORK, CRYPTO, Bugs::NONE);
    mail.witness(receiver().account(), now, &mut verifier)
}

#[test]
fn held_mail_round_trips_and_other_bytes_do_not_decode() {
    let mail = held_by(&holder(), NOW);
    let decoded = HeldMail::decode(mail.encoded().clone()).unwrap();
    assert_eq!((decoded.held, decoded.seal), (mail.held, mail.seal));
    assert_eq!(decoded.payload.encoded(), mail.payload.encoded());
    assert!(verify_mail(decoded, NOW).is_ok());
    // The encoding starts with a fixed marker. Truncate it to nothing, within the marker, after the marker,
    // and before its last byte.
    for end in [0, 5, HELD_MAIL_MARKER.len(), mail.encoded().len() - 1] {
        assert!(HeldMail::decode(mail.encoded().slice(..end)).is_err(), "{end} bytes");
    }
    assert_eq!(HeldMail::decode(mail.payload.encoded().clone()).unwrap_err(), DecodeError::NoMarker);
}

#[test]
fn mail_is_verified_as_of_its_hold_time() {
    let week_later = WallMs(EXPIRY.0 + 7 * DAY_MS);
    assert!(verify_mail(held_by(&holder(), EXPIRY), week_later).is_ok(), "it was valid when it was held");
    let expired = verify_mail(held_by(&holder(), EXPIRY.plus_ms(1)), week_later).unwrap_err();
    assert_eq!(expired.id(), "expired");
    assert!(expired.is_final(), "the mail can never be delivered");

    // Delegations, too, need to be valid only at the hold time.
    let expiring_signer = holder_expiring_at(EXPIRY);
    assert!(
        verify_mail(held_by(&expiring_signer, EXPIRY), week_later).is_ok(),
        "the holder's delegation was valid then"
    );
    let payload = payload_via(&expiring_signer, SEQUENCE);
    let mail = HeldMail::sign(payload, EXPIRY, &holder(), NETWORK, CRYPTO);
    assert!(verify_mail(mail, week_later).is_ok(), "the last hop's delegation was valid then");
    let expired_holder = holder_expiring_at(WallMs(EXPIRY.0 - 1));
    assert_eq!(
        verify_mail(held_by(&expired_holder, EXPIRY), week_later).unwrap_err().id(),
        "holder-delegation"
    );
}

#[test]
fn mail_with_a_future_hold_time_is_deferred_not_discarded() {
    let mail = held_by(&holder(), NOW);
    let now = WallMs(NOW.0 - CLOCK_TOLERANCE_MS);
    assert!(verify_mail(mail.clone(), now).is_ok());
    let ahead = verify_mail(mail, WallMs(now.0 - 1)).unwrap_err();
    assert_eq!(ahead.id(), "held-ahead");
    assert!(!ahead.is_final(), "the mail can be delivered later");
}

#[test]
fn changing_the_hold_time_payload_or_holder_breaks_the_signature() {
    let mail = held_by(&holder(), NOW);
    let other = held_by(&other_holder(), NOW);
    // The field `held` is the hold time, and `seal` is the holder's signature with its delegation.
    let other_time = HeldMail { held: WallMs(NOW.0 - 1), ..mail.clone() };
    let other_delegation =
        HeldMail { seal: Seal { delegation: other.seal.delegation, ..mail.seal }, ..mail.clone() };
    let payload = payload_via(&origin(), SEQUENCE + 1);
    for changed in [other_time, other_delegation, HeldMail { payload, ..mail }] {
        assert_eq!(verify_mail(changed, NOW).unwrap_err(), WitnessError::BadSignature);
    }
}

#[test]
fn only_application_messages_for_this_node_are_accepted_as_mail() {
    let error_id = |transaction| {
        let payload = Payload::sign(transaction, &origin(), NETWORK, CRYPTO);
        verify_mail(HeldMail::sign(payload, NOW, &holder(), NETWORK, CRYPTO), NOW).unwrap_err().id()
    };
    let sequence = 1;
    let validity = (NOW, DEFAULT_LIFETIME_MS);
    let message_to = |destination, class| sign(&origin(), destination, class, sequence, CONTENT, validity);
    let other_node = Did([3; 20]);
    assert_eq!(error_id(message_to(other_node, Class::Application)), "not-destination");
    assert_eq!(error_id(message_to(receiver().account(), Class::Storage)), "not-mail");
}
