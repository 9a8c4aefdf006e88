//! Tests of link-local traffic, for which an application namespace provides the replay protection.
//!
//! They cover three parts: which transactions count as link-local, the volatile window of a connection
//! ([`Link`]), and [`ReferenceNamespace`]. That namespace deduplicates a payload by its *epoch*, which
//! identifies a boot of the receiver, and by its sender's incarnation and number. Its `act` method
//! returns a payload's content the first time, and an error for any copy.

use super::*;
use crate::streams::key::{Class, NetworkId};
use bytes::Bytes;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const PEER: Did = Did([1; 20]);
const OTHER: Did = Did([2; 20]);

// `Delegates` lists the checks that a namespace takes over from the engine.
const BOTH: Delegates = Delegates { replay: true, message_limit: true };
const LIMIT_ONLY: Delegates = Delegates { replay: false, message_limit: true };
const REPLAY_ONLY: Delegates = Delegates { replay: true, message_limit: false };
const NEITHER: Delegates = Delegates { replay: false, message_limit: false };

const EPOCH: Epoch = Epoch([5; 16]);
const OTHER_EPOCH: Epoch = Epoch([6; 16]);

fn stream(origin: Did) -> StreamKey {
    StreamKey { network_id: NetworkId(1), origin, destination: Did([9; 20]), class: Class::Application }
}

/// Declares three namespaces: `onion` takes over both checks, `cells` only the message limit, and `once` only
/// replay protection.
fn namespaces() -> Namespaces {
    let mut namespaces = Namespaces::default();
    for (name, delegates) in [("onion", BOTH), ("cells", LIMIT_ONLY), ("once", REPLAY_ONLY)] {
        namespaces.declare(Namespace::new(name, delegates).unwrap()).unwrap();
    }
    namespaces
}

/// Transaction data that starts with the prefix of the namespace `name`.
fn data(kind: MessageKind, name: &str) -> Vec<u8> {
    [&[kind as u8, u8::try_from(name.len()).unwrap()], name.as_bytes(), b"..."].concat()
}

#[test]
fn link_local_needs_the_origins_link_and_a_declared_namespace() {
    // `Custom` is the kind of application messages, and `StreamFrame` belongs to another class.
    use MessageKind::{Custom, StreamFrame};
    let direct = Link::authenticated(PEER);
    let relay = Link::authenticated(OTHER);
    // The last column has the checks that the engine is expected to leave to the namespace.
    let cases = [
        ("the origin's link and a declared namespace", data(Custom, "onion"), Some(&direct), BOTH),
        ("only the limit is delegated", data(Custom, "cells"), Some(&direct), LIMIT_ONLY),
        ("only replay protection is delegated", data(Custom, "once"), Some(&direct), REPLAY_ONLY),
        ("a relayed copy", data(Custom, "onion"), Some(&relay), NEITHER),
        ("mail, or a closed connection", data(Custom, "onion"), None, NEITHER),
        ("no such namespace", data(Custom, "onions"), Some(&direct), NEITHER),
        ("a declared name with a suffix", data(Custom, "onion."), Some(&direct), NEITHER),
        ("a prefix of a declared name", data(Custom, "onio"), Some(&direct), NEITHER),
        ("not application traffic", data(StreamFrame, "onion"), Some(&direct), NEITHER),
        ("too short for a name", vec![Custom as u8], Some(&direct), NEITHER),
    ];
    for (name, data, link, expected) in cases {
        let treatment = namespaces().treatment(&stream(PEER), &data, link, Bugs::NONE);
        let delegated = Delegates {
            replay: treatment.link_local.is_some(),
            message_limit: treatment.limit == MessageLimit::Delegated,
        };
        assert_eq!(delegated, expected, "{name}");
    }
}

#[test]
fn a_namespace_needs_a_name_of_1_to_255_bytes_and_is_declared_once() {
    for name in [String::new(), "x".repeat(256)] {
        assert_eq!(Namespace::new(&name, BOTH), Err(NamespaceError::Name { name }));
    }
    let again = Namespace::new("onion", Delegates::default()).unwrap();
    assert_eq!(namespaces().declare(again), Err(NamespaceError::Twice { name: "onion".to_owned() }));
    assert_eq!(Namespace::new(&"x".repeat(255), BOTH).unwrap().name().len(), 255);
}

#[test]
fn a_link_window_gives_the_usual_verdicts_and_ends_with_the_link() {
    let link = Link::authenticated(PEER);
    const DIGEST: Digest = [7; 32];
    const OTHER_DIGEST: Digest = [8; 32];
    let verdict = |link: &Link, sequence, digest: Digest| {
        let (verdict, _undo) = link.observe(Sequence(sequence), &digest);
        verdict.kind().id()
    };
    assert!(!link.has_window());
    assert_eq!(verdict(&link, 50, DIGEST), "first");
    assert_eq!(verdict(&link, 50, DIGEST), "replay");
    assert_eq!(verdict(&link, 49, DIGEST), "late");
    assert_eq!(verdict(&link, 90, DIGEST), "advance");
    // The window now covers the 32 sequences up to 90.
    assert_eq!(verdict(&link, 50, DIGEST), "stale");
    assert_eq!(verdict(&link, 90, OTHER_DIGEST), "fork");
    let reconnected = Link::authenticated(PEER);
    assert_eq!(verdict(&reconnected, 50, DIGEST), "first");
}

#[test]
fn an_acceptance_can_be_undone_after_its_link_is_dropped() {
    let link = Link::authenticated(PEER);
    let (_, first_undo) = link.observe(Sequence(1), &[1; 32]);
    let (_, second_undo) = link.observe(Sequence(2), &[2; 32]);
    drop(link);
    // The test passes if neither undo panics.
    second_undo.unwrap().undo();
    first_undo.unwrap().undo();
}

proptest! {
    #[test]
    fn undoing_acceptances_in_reverse_order_restores_the_window(
        // Each element is a sequence, and a byte that selects one of two digests.
        kept in proptest::collection::vec((0u64..90, 0u8..2), 0..20),
        undone in proptest::collection::vec((0u64..90, 0u8..2), 1..20),
    ) {
        let link = Link::authenticated(PEER);
        for (sequence, content) in kept {
            let _ = link.observe(Sequence(sequence), &[content; 32]);
        }
        let before = locked(&link.window).clone();
        let mut undos: Vec<LinkUndo> = Vec::new();
        for (sequence, content) in undone {
            // Only an acceptance returns an undo.
            let (_, undo) = link.observe(Sequence(sequence), &[content; 32]);
            undos.extend(undo);
        }
        undos.into_iter().rev().for_each(LinkUndo::undo);
        prop_assert_eq!(&*locked(&link.window), &before);
    }
}

/// A step of the test. An adversary may redeliver any payload at any time and in any transaction.
#[derive(Clone, Debug)]
enum Action {
    Send,
    Deliver(prop::sample::Index),
    RestartReceiver,
    RestartSender,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let action = prop_oneof![
        4 => Just(Action::Send),
        8 => any::<prop::sample::Index>().prop_map(Action::Deliver),
        1 => Just(Action::RestartReceiver),
        1 => Just(Action::RestartSender),
    ];
    proptest::collection::vec(action, 1..400)
}

proptest! {
    #[test]
    fn a_payload_is_acted_on_at_most_once_despite_redeliveries_and_restarts(actions in actions()) {
        let epoch = |incarnation: u64| Epoch(u128::from(incarnation).to_be_bytes());
        let mut receiver_incarnation = 0;
        let mut sender_incarnation = 0;
        let mut receiver = ReferenceNamespace::open("onion", epoch(receiver_incarnation)).unwrap();
        let mut sender = ReferenceSender::open("onion", sender_incarnation).unwrap();
        let mut sent: Vec<Bytes> = Vec::new();
        let mut times_acted: BTreeMap<Bytes, u32> = BTreeMap::new();
        for action in actions {
            match action {
                Action::Send => sent.push(sender.payload(receiver.epoch(), b"content").into()),
                Action::Deliver(index) if !sent.is_empty() => {
                    let payload = index.get(&sent);
                    if receiver.act(PEER, payload).is_ok() {
                        *times_acted.entry(payload.clone()).or_default() += 1;
                    }
                }
                Action::Deliver(_) => {}
                Action::RestartReceiver => {
                    receiver_incarnation += 1;
                    receiver = ReferenceNamespace::open("onion", epoch(receiver_incarnation)).unwrap();
                }
                Action::RestartSender => {
                    sender_incarnation += 1;
                    sender = ReferenceSender::open("onion", sender_incarnation).unwrap();
                }
            }
        }
        prop_assert!(times_acted.values().all(|times| *times == 1));
        let distinct_payloads: BTreeSet<_> = sent.iter().collect();
        prop_assert!(distinct_payloads.len() == sent.len());
    }
}

#[test]
fn payloads_in_order_are_acted_on_and_refusals_have_specific_errors() {
    let mut receiver = ReferenceNamespace::open("onion", EPOCH).unwrap();
    let incarnation = 3;
    let mut sender = ReferenceSender::open("onion", incarnation).unwrap();
    let payloads: Vec<Bytes> = (0..70u8).map(|number| sender.payload(EPOCH, &[number]).into()).collect();
    // Number 4 is skipped. The window of 64 numbers then covers 6 to 69, so 4 is too old.
    for (number, payload) in (0u8..).zip(&payloads).filter(|(number, _)| *number != 4) {
        assert_eq!(receiver.act(PEER, payload), Ok(Bytes::copy_from_slice(&[number])));
    }
    assert_eq!(receiver.act(PEER, &payloads[69]), Err(NotActed::AlreadyActed { number: 69 }));
    assert_eq!(receiver.act(PEER, &payloads[4]), Err(NotActed::TooOld { number: 4, lowest: 6 }));
    // Payloads from an earlier incarnation, for another epoch, and truncated.
    let mut earlier_sender = ReferenceSender::open("onion", incarnation - 1).unwrap();
    let payload = earlier_sender.payload(EPOCH, b"").into();
    assert_eq!(receiver.act(PEER, &payload), Err(NotActed::EarlierLife { life: 2, newest: 3 }));
    assert_eq!(receiver.act(OTHER, &payload), Ok(Bytes::new()), "each origin has its own window");
    let payload = sender.payload(OTHER_EPOCH, b"").into();
    assert_eq!(receiver.act(PEER, &payload), Err(NotActed::OtherEpoch));
    for length in [0, 3, payload.len() - 1] {
        assert_eq!(receiver.act(PEER, &payload.slice(..length)), Err(NotActed::Malformed), "{length} bytes");
    }
}

#[test]
fn an_epoch_limits_its_origins_and_evicts_none() {
    let mut receiver = ReferenceNamespace::open("onion", EPOCH).unwrap();
    let payload: Bytes = ReferenceSender::open("onion", 0).unwrap().payload(EPOCH, b"").into();
    let origin = |number: usize| {
        let mut did = [0; 20];
        did[..8].copy_from_slice(&(number as u64).to_be_bytes());
        Did(did)
    };
    for number in 0..reference_namespace::ORIGINS_MAX {
        assert!(receiver.act(origin(number), &payload).is_ok());
    }
    let extra_origin = origin(reference_namespace::ORIGINS_MAX);
    assert_eq!(receiver.act(extra_origin, &payload), Err(NotActed::TooManyOrigins));
    assert_eq!(receiver.act(origin(0), &payload), Err(NotActed::AlreadyActed { number: 0 }));
}
