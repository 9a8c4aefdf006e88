//! Tests of link-local traffic, for which an application namespace provides the replay protection. They cover
//! which transactions count as link-local, and the in-memory window of a connection ([`Link`]).

mod reference_namespace;

use crate::bugs::Bugs;
use crate::identity::Did;
use crate::locked;
use crate::streams::key::{Class, NetworkId, StreamKey};
use crate::streams::link_local::{Delegates, Link, LinkUndo, Namespace, NamespaceError, Namespaces};
use crate::streams::message::MessageKind;
use crate::streams::quota::MessageLimit;
use crate::streams::window::Digest;
use crate::units::Sequence;
use proptest::prelude::*;

const PEER: Did = Did([1; 20]);
const OTHER: Did = Did([2; 20]);

const BOTH: Delegates = Delegates { replay: true, message_limit: true };
const LIMIT_ONLY: Delegates = Delegates { replay: false, message_limit: true };
const REPLAY_ONLY: Delegates = Delegates { replay: true, message_limit: false };
const NEITHER: Delegates = Delegates { replay: false, message_limit: false };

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
