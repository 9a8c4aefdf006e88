//! Tests of verification: signatures, validity times, networks and cost.

use super::*;
use crate::identity::delegation::Signer;
use crate::identity::signing::KeyPair;
use crate::streams::fixtures::{CRYPTO, NETWORK, NOW, hop_signer, origin_signer, signer, signer_expiring_at};
use crate::streams::message::MessageKind;
use crate::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, TransactionId};
use crate::units::Sequence;

const DESTINATION: Did = Did([7; 20]);

/// An application message that is issued at [`NOW`].
fn draft() -> Draft<'static> {
    Draft {
        destination: DESTINATION,
        id: TransactionId([8; 16]),
        sequence: Sequence(3),
        reply_via: None,
        data: &[MessageKind::Custom as u8, 1, 2, 3],
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    }
}

fn signed_payload(
    draft: &Draft<'_>,
    origin: &Signer,
    hop: &Signer,
    network_id: NetworkId,
    crypto: Crypto,
) -> Payload {
    let transaction = Transaction::sign(draft, origin, network_id, crypto).unwrap();
    Payload::sign(transaction, hop, network_id, crypto)
}

fn verify(payload: Payload, now: WallMs) -> Result<Verified, VerifyError> {
    Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, now)
}

#[test]
fn the_older_digest_is_recognised_and_is_computed_in_advance_only_for_a_long_transaction() {
    for (bytes, is_long) in [(4, false), (SHORT_TRANSACTION_BYTES, true)] {
        let data = vec![MessageKind::Custom as u8; bytes];
        let draft = Draft { data: &data, ..draft() };
        let verified =
            verify(signed_payload(&draft, &origin_signer(), &hop_signer(), NETWORK, CRYPTO), NOW).unwrap();
        let older = verified.transaction().encoding_digest();
        assert_eq!(verified.older_digest.is_some(), is_long);
        assert_eq!(verified.older_digest_among([[0; 32], older].into_iter()), Some(older));
        assert_eq!(verified.older_digest_among([[0; 32], verified.digest].into_iter()), None);
    }
}

#[test]
fn a_payload_verifies_for_its_own_network_only() {
    for crypto in [Crypto::Ed25519, Crypto::KeyedHash] {
        let never = WallMs(u64::MAX);
        let signer = |account, key| signer_expiring_at(account, key, never, NETWORK, crypto);
        let origin = signer(1, 2);
        let hop = signer(3, 4);
        let payload = signed_payload(&draft(), &origin, &hop, NETWORK, crypto);
        let verified = Verifier::new(NETWORK, crypto, Bugs::NONE).verify(payload.clone(), NOW).unwrap();
        let expected = StreamKey {
            network_id: NETWORK,
            origin: origin.account(),
            destination: DESTINATION,
            class: Class::Application,
        };
        assert_eq!(*verified.stream(), expected);
        assert_eq!(*verified.digest(), payload.transaction.digest());

        // A delegation is signed for one network, and it is the first signature to be checked.
        let on_other_network =
            Verifier::new(NetworkId(2), crypto, Bugs::NONE).verify(payload, NOW).unwrap_err();
        assert_eq!(on_other_network.id(), "delegation-forged");
    }
}

#[test]
fn a_transaction_is_valid_from_the_tolerance_before_its_issue_until_its_expiry() {
    // The clock tolerance of 3 s applies before the issue time, but not after the expiry.
    let expires_ms = NOW.0 + DEFAULT_LIFETIME_MS;
    let cases = [
        (NOW.0 - 3_001, Err("from-the-future")),
        (NOW.0 - 3_000, Ok(())),
        (NOW.0, Ok(())),
        (expires_ms, Ok(())),
        (expires_ms + 1, Err("expired")),
        (expires_ms + 3_001, Err("expired")),
    ];
    for (now, expected) in cases {
        let verdict =
            verify(signed_payload(&draft(), &origin_signer(), &hop_signer(), NETWORK, CRYPTO), WallMs(now));
        assert_eq!(verdict.map(|_| ()).map_err(|error| error.id()), expected, "at {now}");
    }
}

#[test]
fn both_delegations_must_be_unexpired() {
    let expiring_at = |expires_ms| signer_expiring_at(1, 2, WallMs(expires_ms), NETWORK, CRYPTO);
    let lasting = hop_signer();
    // Each case has a payload, and the proof whose delegation has expired, if any.
    let cases = [
        (
            signed_payload(&draft(), &expiring_at(NOW.0 - 1), &lasting, NETWORK, CRYPTO),
            Some(Proof::Transaction),
        ),
        (signed_payload(&draft(), &lasting, &expiring_at(NOW.0 - 1), NETWORK, CRYPTO), Some(Proof::Payload)),
        (signed_payload(&draft(), &expiring_at(NOW.0), &expiring_at(NOW.0), NETWORK, CRYPTO), None),
    ];
    for (payload, expired_proof) in cases {
        let error = verify(payload, NOW).err();
        let expired = DelegationError::Expired { expires: WallMs(NOW.0 - 1), now: NOW };
        assert_eq!(error, expired_proof.map(|proof| VerifyError::Delegation { proof, error: expired }));
    }
}

#[test]
fn every_part_of_both_proofs_is_checked() {
    let good = signed_payload(&draft(), &origin_signer(), &hop_signer(), NETWORK, CRYPTO);
    assert!(verify(good.clone(), NOW).is_ok());
    type Change = fn(&mut Payload);
    // Each entry has a field, a change to it after signing, and the id of the expected error.
    let changes: [(&str, Change, &str); 9] = [
        ("destination", |payload| payload.transaction.destination = Did([1; 20]), "bad-signature"),
        ("id", |payload| payload.transaction.id = TransactionId([1; 16]), "bad-signature"),
        ("sequence", |payload| payload.transaction.sequence = Sequence(4), "bad-signature"),
        ("reply path", |payload| payload.transaction.reply_via = Some(Did([1; 20])), "bad-signature"),
        ("issued", |payload| payload.transaction.issued = WallMs(NOW.0 + 1), "bad-signature"),
        ("lifetime", |payload| payload.transaction.lifetime_ms += 1, "bad-signature"),
        ("signature", |payload| payload.transaction.seal.signature.0[0] ^= 1, "bad-signature"),
        ("hop's signature", |payload| payload.seal.signature.0[0] ^= 1, "bad-signature"),
        (
            "delegator",
            |payload| payload.transaction.seal.delegation.delegator = *KeyPair::from_seed(&[9; 32]).public(),
            "delegation-forged",
        ),
    ];
    for (name, change, expected) in changes {
        let mut changed = good.clone();
        change(&mut changed);
        assert_eq!(verify(changed, NOW).unwrap_err().id(), expected, "{name}");
    }
}

/// Both signatures cover the same hash, but each is tagged with its own purpose.
#[test]
fn the_signature_of_the_origin_does_not_pass_as_that_of_the_hop() {
    let mut swapped = signed_payload(&draft(), &origin_signer(), &hop_signer(), NETWORK, CRYPTO);
    swapped.seal = swapped.transaction.seal;
    let refused = verify(swapped, NOW).unwrap_err();
    assert_eq!(refused, VerifyError::BadSignature { proof: Proof::Payload });
}

#[test]
fn relaying_changes_the_payload_but_not_the_transaction() {
    let direct = signed_payload(&draft(), &origin_signer(), &origin_signer(), NETWORK, CRYPTO);
    let arrived = verify(direct.clone(), NOW).unwrap();
    let relay = signer(5, 6);
    let relayed = Payload::sign(arrived.transaction().clone(), &relay, NETWORK, CRYPTO);
    let verified = verify(relayed.clone(), NOW).unwrap();
    assert_eq!(*verified.digest(), direct.transaction.digest());
    assert_eq!(verified.stream().origin, origin_signer().account());
    assert_ne!(relayed.encoded(), direct.encoded());
}

#[test]
fn another_delegatee_keeps_the_stream_and_the_digest() {
    // Account 1 signs the same draft with the keys of seeds 2 and 9.
    let signed_with = |delegatee| {
        verify(signed_payload(&draft(), &signer(1, delegatee), &hop_signer(), NETWORK, CRYPTO), NOW).unwrap()
    };
    assert_eq!(signed_with(2).stream(), signed_with(9).stream());
    assert_eq!(signed_with(2).digest(), signed_with(9).digest());
}

#[test]
fn a_known_delegation_saves_its_verification() {
    let mut verifier = Verifier::new(NETWORK, CRYPTO, Bugs::NONE);
    let payload = signed_payload(&draft(), &origin_signer(), &hop_signer(), NETWORK, CRYPTO);
    // Each verification hashes the data and the encoded transaction, whether or not anything is cached.
    let hashed_bytes = count(payload.transaction.data().len() + payload.transaction.encoded().len());
    // The first time, two signatures and two delegations are verified. Then the delegations are cached.
    verifier.verify(payload.clone(), NOW).unwrap();
    assert_eq!(verifier.take_work(), Work { verifications: 4, hashed_bytes, ..Work::default() });
    verifier.verify(payload, NOW).unwrap();
    assert_eq!(verifier.take_work(), Work { verifications: 2, hashed_bytes, ..Work::default() });
}

#[cfg(feature = "bugs")]
#[test]
fn the_injected_key_bugs_have_their_described_effects() {
    let stream_with = |bugs| {
        let mut verifier = Verifier::new(NETWORK, CRYPTO, bugs);
        let payload = signed_payload(&draft(), &origin_signer(), &hop_signer(), NETWORK, CRYPTO);
        *verifier.verify(payload, NOW).unwrap().stream()
    };
    let plain_key = stream_with(Bugs::NONE);
    // The delegated key of `origin_signer` has seed 2.
    let delegatee = KeyPair::from_seed(&[2; 32]).public().did();
    let by_delegatee = stream_with(Bugs::NONE.with(Bug::KeyedByDelegatee));
    assert_eq!(by_delegatee, StreamKey { origin: delegatee, ..plain_key });
    // This bug puts the application message, like every other, into the stream of the control class.
    let shared = stream_with(Bugs::NONE.with(Bug::OneStreamForAllClasses));
    assert_eq!(shared, StreamKey { class: Class::Control, ..plain_key });
}
