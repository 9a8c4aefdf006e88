//! Compares the encoding with postcard's, and checks what a signature covers.

use super::*;
use crate::streams::fixtures::{CRYPTO, NETWORK, signer};
use crate::streams::payload::{PAYLOAD_MARKER, Payload};
use proptest::prelude::*;
use serde::Serialize;

const DESTINATION: [u8; 20] = [7; 20];
const TRANSACTION_ID: [u8; 16] = [8; 16];
const SEQUENCE: u64 = 300;

/// A valid first byte of a transaction's data.
const KNOWN_KIND: u8 = MessageKind::Custom as u8;
const UNKNOWN_KIND: u8 = 200;

/// Signs the transactions. The numbers are the seeds of its account and its delegated key.
fn origin() -> Signer {
    signer(1, 101)
}

/// Signs the payloads that carry them.
fn hop() -> Signer {
    signer(2, 102)
}

fn draft(data: &[u8]) -> Draft<'_> {
    Draft {
        destination: Did(DESTINATION),
        id: TransactionId(TRANSACTION_ID),
        sequence: Sequence(SEQUENCE),
        reply_via: None,
        data,
        issued: WallMs(1_000_000),
        lifetime_ms: DEFAULT_LIFETIME_MS,
    }
}

/// The fields of a transaction, for postcard to encode as a reference.
#[derive(Serialize)]
struct PostcardTransaction<'a> {
    destination: [u8; 20],
    id: [u8; 16],
    sequence: u64,
    reply_via: Option<[u8; 20]>,
    data: &'a [u8],
    issued: u64,
    lifetime_ms: u64,
    seal: PostcardSeal,
}

/// Signatures are split in halves, because serde supports arrays of at most 32 elements.
#[derive(Serialize)]
struct PostcardSeal {
    delegator: [u8; 32],
    delegatee: [u8; 32],
    issued: u64,
    expires: u64,
    delegation_signature: ([u8; 32], [u8; 32]),
    signature: ([u8; 32], [u8; 32]),
}

fn postcard_seal(delegation: &Delegation, signature: &Signature) -> PostcardSeal {
    let halves = |signature: &Signature| {
        (signature.0[..32].try_into().unwrap(), signature.0[32..].try_into().unwrap())
    };
    PostcardSeal {
        delegator: delegation.delegator.0,
        delegatee: delegation.delegatee.0,
        issued: delegation.issued.0,
        expires: delegation.expires.0,
        delegation_signature: halves(&delegation.signature),
        signature: halves(signature),
    }
}

proptest! {
    #[test]
    fn the_encoding_matches_postcard_and_round_trips(
        sequence in any::<u64>(),
        issued in any::<u64>(),
        lifetime_ms in 0..=LIFETIME_MAX_MS,
        reply_via in proptest::option::of(any::<[u8; 20]>()),
        tail in proptest::collection::vec(any::<u8>(), 0..300),
    ) {
        let mut data = vec![KNOWN_KIND];
        data.extend(tail);
        let draft = Draft {
            sequence: Sequence(sequence),
            issued: WallMs(issued),
            lifetime_ms,
            reply_via: reply_via.map(Did),
            ..draft(&data)
        };
        let transaction = Transaction::sign(&draft, &origin(), NETWORK, CRYPTO).unwrap();
        let payload = Payload::sign(transaction.clone(), &hop(), NETWORK, CRYPTO);
        let layout = PostcardTransaction {
            destination: DESTINATION,
            id: TRANSACTION_ID,
            sequence,
            reply_via,
            data: &data,
            issued,
            lifetime_ms,
            seal: postcard_seal(&transaction.seal.delegation, &transaction.seal.signature),
        };
        let reference_encoding = postcard::to_vec(&layout).unwrap();
        let expected = &reference_encoding[..];
        prop_assert_eq!(transaction.encoded(), expected);
        prop_assert_eq!(transaction.encoding_digest(), sha256(&[expected]));

        let decoded = Payload::decode(payload.encoded().clone()).unwrap();
        prop_assert_eq!(decoded.transaction.encoded(), transaction.encoded());
        prop_assert_eq!(decoded.transaction.data(), &data);
        prop_assert_eq!(decoded.transaction.sequence, Sequence(sequence));
        prop_assert_eq!(decoded.transaction.reply_via, reply_via.map(Did));
        prop_assert_eq!(decoded.transaction.issued, WallMs(issued));
        prop_assert_eq!(decoded.transaction.lifetime_ms, lifetime_ms);
        prop_assert_eq!(decoded.transaction.seal, transaction.seal);
        prop_assert_eq!(decoded.seal, payload.seal);
        prop_assert_eq!(decoded.encoded(), payload.encoded());
    }

    // A payload has only one encoding: altered bytes either do not decode, or decode to something else.
    #[test]
    fn a_flipped_bit_never_decodes_to_the_same_payload(any_offset in 0usize..600, bit in 0u8..8) {
        let transaction = Transaction::sign(&draft(&[KNOWN_KIND; 40]), &origin(), NETWORK, CRYPTO).unwrap();
        let payload = Payload::sign(transaction, &hop(), NETWORK, CRYPTO);
        let mut bytes = payload.encoded().to_vec();
        let offset = any_offset % bytes.len();
        bytes[offset] ^= 1 << bit;
        if let Ok(decoded) = Payload::decode(Bytes::from(bytes.clone())) {
            prop_assert_eq!(decoded.encoded(), &bytes);
            let same_transaction = decoded.transaction.encoded() == payload.transaction.encoded();
            let same_hop_seal = decoded.seal == payload.seal;
            prop_assert!(!(same_transaction && same_hop_seal));
        }
    }
}

#[test]
fn a_payload_without_its_marker_or_with_a_wrong_length_does_not_decode() {
    let transaction = Transaction::sign(&draft(&[KNOWN_KIND]), &origin(), NETWORK, CRYPTO).unwrap();
    let payload = Payload::sign(transaction, &hop(), NETWORK, CRYPTO);
    let encoded = payload.encoded();
    assert_eq!(Payload::decode(encoded.slice(1..)).unwrap_err(), DecodeError::NoMarker);
    assert_eq!(Payload::decode(Bytes::new()).unwrap_err(), DecodeError::NoMarker);
    let short = Payload::decode(encoded.slice(..encoded.len() - 1)).unwrap_err();
    assert!(matches!(short, DecodeError::Wire(WireError::Short { .. })));
    let mut long = encoded.to_vec();
    long.push(0);
    let long = Payload::decode(Bytes::from(long)).unwrap_err();
    assert_eq!(long, DecodeError::Wire(WireError::Trailing { bytes: 1 }));
    let marker_alone = Payload::decode(Bytes::from_static(PAYLOAD_MARKER)).unwrap_err();
    assert!(matches!(marker_alone, DecodeError::Wire(_)));
}

#[test]
fn an_invalid_draft_is_not_signed() {
    let sign = |draft: &Draft<'_>| Transaction::sign(draft, &origin(), NETWORK, CRYPTO).err();
    let unknown = DraftError::InvalidMessage(InvalidMessage { first: Some(UNKNOWN_KIND) });
    assert_eq!(sign(&draft(&[UNKNOWN_KIND])), Some(unknown));
    assert_eq!(sign(&draft(&[])), Some(DraftError::InvalidMessage(InvalidMessage { first: None })));
    let long = Draft { lifetime_ms: LIFETIME_MAX_MS + 1, ..draft(&[KNOWN_KIND]) };
    assert_eq!(sign(&long), Some(DraftError::LifetimeTooLong { lifetime_ms: LIFETIME_MAX_MS + 1 }));
    assert_eq!(sign(&Draft { lifetime_ms: LIFETIME_MAX_MS, ..draft(&[KNOWN_KIND]) }), None);
}

#[test]
fn the_signed_hash_has_the_documented_layout() {
    let via = Did([9; 20]);
    let data = [KNOWN_KIND, 34];
    let draft = Draft { reply_via: Some(via), ..draft(&data) };
    let transaction = Transaction::sign(&draft, &origin(), NETWORK, CRYPTO).unwrap();
    let mut bytes = Vec::new();
    bytes.extend(DESTINATION);
    bytes.extend(TRANSACTION_ID);
    bytes.extend(SEQUENCE.to_be_bytes());
    bytes.push(1); // A reply path is present.
    bytes.extend(via.0);
    bytes.extend(data);
    assert_eq!(transaction.signed_hash(), sha256(&[&bytes]));
}
