//! Tests of link frames, which carry a payload's two delegations either inline or by reference.

use super::at_ms;
use crate::streams::fixtures::{CRYPTO, NETWORK, hop_signer, origin_signer, transaction};
use crate::streams::payload::Payload;
use crate::streams::references::received::ReceiverCounters;
use crate::streams::references::{
    Answer, DelegationDigest, FrameError, Miss, ReceivedReferences, SentReferences,
};
use crate::streams::transaction::DecodeError;
use crate::streams::verify::Proof;
use crate::streams::window::Window;
use crate::units::Sequence;
use bytes::Bytes;

/// A payload whose origin and hop have different delegations.
fn relayed_payload() -> Payload {
    let sequence = 7;
    let content = 0;
    Payload::sign(transaction(&origin_signer(), sequence, content), &hop_signer(), NETWORK, CRYPTO)
}

/// Two frames of one payload, and the receiver that has answered the first.
struct Exchange {
    payload: Payload,
    inline: Bytes,
    by_reference: Bytes,
    receiver: ReceivedReferences,
}

/// Delivers a payload with both delegations inline, and frames it again after the answers.
fn exchange() -> Exchange {
    let payload = relayed_payload();
    let mut sender = SentReferences::default();
    let mut receiver = ReceivedReferences::default();
    let inline = sender.frame(&payload, at_ms(1));
    let (received, answers) = receiver.receive(inline.clone(), at_ms(2));
    assert_eq!(received.unwrap().encoded(), payload.encoded());
    assert_eq!(answers.len(), 2);
    answers.iter().for_each(|answer| sender.answered(answer, at_ms(3)));
    let by_reference = sender.frame(&payload, at_ms(4));
    Exchange { payload, inline, by_reference, receiver }
}

#[test]
fn a_frame_rebuilds_its_payload_byte_for_byte() {
    let Exchange { payload, by_reference, mut receiver, .. } = exchange();
    let (received, answers) = receiver.receive(by_reference, at_ms(5));
    let received = received.unwrap();
    assert_eq!(received.encoded(), payload.encoded());
    assert_eq!(received.transaction.digest(), payload.transaction.digest());
    assert!(answers.is_empty());
}

#[test]
fn references_save_more_than_200_bytes() {
    let Exchange { payload, by_reference, .. } = exchange();
    let saved_bytes = payload.encoded().len() - by_reference.len();
    assert!(saved_bytes > 200, "{saved_bytes}");
}

#[test]
fn a_link_frame_does_not_decode_as_a_plain_payload() {
    let Exchange { inline, by_reference, .. } = exchange();
    for frame in [inline, by_reference] {
        assert_eq!(Payload::decode(frame).unwrap_err(), DecodeError::OutsideLink);
    }
}

#[test]
fn the_receiver_also_accepts_a_plain_payload() {
    let Exchange { payload, mut receiver, .. } = exchange();
    let (plain, answers) = receiver.receive(payload.encoded().clone(), at_ms(6));
    assert!(plain.is_ok() && answers.is_empty());
}

#[test]
fn a_truncated_frame_is_malformed() {
    let Exchange { by_reference, mut receiver, .. } = exchange();
    // The frame starts with a 14-byte marker and two references of 21 bytes each, and ends with a signature.
    let in_marker = 5;
    let after_marker = 14;
    let in_origin_reference = 20;
    let in_hop_reference = 40;
    let in_signature = by_reference.len() - 1;
    for length in [0, in_marker, after_marker, in_origin_reference, in_hop_reference, in_signature] {
        let (truncated, _) = receiver.receive(by_reference.slice(..length), at_ms(7));
        assert!(matches!(truncated.unwrap_err(), FrameError::Undecodable(_)));
    }
}

#[test]
fn a_miss_drops_the_frame_but_the_other_delegation_is_learned() {
    let payload = relayed_payload();
    let origin = payload.transaction.seal.delegation;
    let mut sender = SentReferences::default();
    // Make the sender use a reference for the origin's delegation, which the receiver has never seen.
    sender.slot(&origin, at_ms(1));
    sender.answered(&Answer::Known { digest: DelegationDigest::of(&origin), stamp: at_ms(1) }, at_ms(1));
    let mut receiver = ReceivedReferences::default();
    let (missed, answers) = receiver.receive(sender.frame(&payload, at_ms(2)), at_ms(3));
    let miss = Miss { digest: DelegationDigest::of(&origin) };
    // The origin's delegation, which proves the transaction, misses. That of the hop was sent inline.
    assert_eq!(missed.unwrap_err(), FrameError::ReferenceMiss { proof: Proof::Transaction, miss });
    let hop = DelegationDigest::of(&payload.seal.delegation);
    assert_eq!(answers.as_slice(), [Answer::Known { digest: hop, stamp: at_ms(2) }]);
    assert_eq!(
        *receiver.counters(),
        ReceiverCounters { missed: 1, learned: 1, ..ReceiverCounters::default() }
    );
}

/// Shows why a frame that misses is dropped instead of held: its lane moves on without it.
#[test]
fn a_frame_that_was_held_and_released_late_would_be_stale() {
    let mut window = Window::first(Sequence(0), [0; 32]);
    let held = Sequence(1);
    // The next 32 sequences fill the whole window.
    for sequence in 2..=33 {
        let (verdict, _undo) = window.observe(Sequence(sequence), &[1; 32]);
        assert!(verdict.kind().dispatches());
    }
    let (verdict, _undo) = window.observe(held, &[1; 32]);
    assert_eq!(verdict.kind().id(), "stale");
}
