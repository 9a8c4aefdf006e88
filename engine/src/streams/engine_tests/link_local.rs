//! Tests of link-local admissions: disk writes, quota charges and the lifetime of their windows.
//!
//! The node declares one application namespace that has its own replay protection. The limit on messages is
//! delegated to it, so its link-local transactions are charged only for their bytes.
//!
//! `TestNode::verdict` and `TestNode::admit` admit without a connection, so they always use the stream's
//! durable window.

use super::*;
use crate::streams::fixtures::{CRYPTO, NETWORK, NOW};
use crate::streams::link_local::{Epoch, Namespaces, ReferenceNamespace, ReferenceSender};
use crate::streams::quota::{DELEGATED_MIN_CHARGE_BYTES, LaneQuota, QuotaConfig};
use crate::streams::slots::SlotLease;
use crate::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, TransactionId};

const NAMESPACE: &str = "onion";

/// Identifies the current boot of the receiving namespace.
const EPOCH: Epoch = Epoch([5; 16]);

const PAYLOAD_CONTENT: &[u8] = b"cell";

const CLASS_COUNT: usize = 4;

/// A sender in its first boot (`incarnation`). It gives each payload of the namespace a new number.
fn namespace_sender() -> ReferenceSender {
    ReferenceSender::open(NAMESPACE, 0).unwrap()
}

fn namespaces() -> Namespaces {
    let mut namespaces = Namespaces::default();
    namespaces.declare(ReferenceNamespace::open(NAMESPACE, EPOCH).unwrap().namespace().clone()).unwrap();
    namespaces
}

async fn start_node(config: StreamsConfig) -> TestNode {
    let mut node = TestNode::start_with(config).await;
    node.streams = node.streams.declaring(namespaces());
    node
}

/// Restarts the node and declares the namespace again.
async fn restart_node(node: &mut TestNode) {
    node.restart().await;
    node.streams = node.streams.clone().declaring(namespaces());
}

/// Opens a connection to `peer`, which lasts until the result is dropped.
fn connect(node: &TestNode, peer: &Signer) -> SlotLease {
    node.streams.connected(peer.account()).unwrap()
}

fn draft(sequence: u64, data: &[u8]) -> Draft<'_> {
    Draft {
        destination: receiver().account(),
        id: TransactionId([8; 16]),
        sequence: Sequence(sequence),
        reply_via: None,
        data,
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    }
}

/// A transaction to the test node that carries `data`.
fn with_data(origin: &Signer, sequence: u64, data: &[u8]) -> Transaction {
    Transaction::sign(&draft(sequence, data), origin, NETWORK, CRYPTO).unwrap()
}

/// A transaction that carries the next payload of the namespace's `sender`.
fn with_new_payload(origin: &Signer, sequence: u64, sender: &mut ReferenceSender) -> Transaction {
    with_data(origin, sequence, &sender.payload(EPOCH, PAYLOAD_CONTENT))
}

/// Admits a transaction that arrives on `connection`, and returns the id of the result.
async fn verdict_on(node: &TestNode, connection: &SlotLease, transaction: Transaction) -> &'static str {
    outcome_id(admit_on(node, connection, transaction).await)
}

/// Like [`verdict_on`], but only starts the admission.
fn admit_on(node: &TestNode, connection: &SlotLease, transaction: Transaction) -> Admitting {
    node.admit_over(Some(connection.link()), Introducer::Slot(connection.slot()), transaction)
}

#[tokio::test]
async fn a_link_local_transaction_uses_only_its_link_window_and_is_never_written() {
    let node = start_node(fixtures::config(Bugs::NONE)).await;
    let alice = signer_of(ALICE);
    let mut sender = namespace_sender();
    let connection = connect(&node, &alice);
    let message = with_new_payload(&alice, 7, &mut sender);
    node.take_disk_log();
    let admitting = admit_on(&node, &connection, message.clone());
    assert_eq!(admitting.record(), None, "no record file is involved");
    assert_eq!(outcome_id(admitting.await), "first");
    assert_eq!(verdict_on(&node, &connection, message.clone()).await, "replay");
    run_until_idle().await;
    assert!(node.take_disk_log().is_empty());
    assert_eq!(node.stream_count(Table::Receiver), 0);
    assert_eq!(node.streams_charged_to(Introducer::Slot(connection.slot())), 0, "it is charged to no slot");
    let events = node.take_events();
    assert_eq!(events.iter().filter(|event| matches!(event, EngineEvent::LinkLocal { .. })).count(), 2);
    assert!(!events.iter().any(|event| matches!(event, EngineEvent::Transition { .. })));

    // A new connection has a new window.
    drop(connection);
    let reconnected = connect(&node, &alice);
    assert_eq!(verdict_on(&node, &reconnected, message.clone()).await, "first");
    assert_eq!(node.verdict(message.clone()).await, "first", "the durable window is separate");
    assert_eq!(node.verdict(message).await, "replay");
}

#[tokio::test]
async fn relayed_copies_other_namespaces_and_other_classes_keep_the_durable_window() {
    let mut node = start_node(fixtures::config(Bugs::NONE)).await;
    let alice = signer_of(ALICE);
    // Bob relays Alice's transaction. The second argument is an arbitrary seed for his signing key.
    let relay_peer = signer(BOB, DELEGATEE + 2);
    let payload = namespace_sender().payload(EPOCH, PAYLOAD_CONTENT);
    let relay = connect(&node, &relay_peer);
    let direct = connect(&node, &alice);
    assert_eq!(verdict_on(&node, &relay, with_data(&alice, 1, &payload)).await, "first");
    assert_eq!(
        verdict_on(&node, &direct, transaction_from(ALICE, 2)).await,
        "advance",
        "it belongs to no namespace"
    );
    // Neither admission was link-local. No connection has a window, and both admissions survive a restart.
    assert!(!direct.link().has_window() && !relay.link().has_window());
    restart_node(&mut node).await;
    assert_eq!(node.verdict(transaction_from(ALICE, 2)).await, "replay");
    assert_eq!(node.verdict(with_data(&alice, 1, &payload)).await, "replay");
}

#[tokio::test]
async fn a_namespace_acts_once_on_a_payload_that_the_engine_dispatches_many_times() {
    let mut node = start_node(fixtures::config(Bugs::NONE)).await;
    let alice = signer_of(ALICE);
    let mut namespace = ReferenceNamespace::open(NAMESPACE, EPOCH).unwrap();
    let payload = namespace_sender().payload(EPOCH, PAYLOAD_CONTENT);
    let mut acted = 0;
    let mut dispatched = 0;
    // Acts as a node's dispatch. If the engine has admitted the transaction, its payload goes to the
    // namespace, whose `act` refuses a payload that it has seen before.
    let mut deliver = |namespace: &mut ReferenceNamespace, result: Result<VerdictKind, AdmitError>| {
        dispatched += u32::from(result.is_ok());
        let data = bytes::Bytes::copy_from_slice(&payload);
        acted += u32::from(result.is_ok() && namespace.act(alice.account(), &data).is_ok());
    };
    // Each round opens a new connection, and sends two different transactions that carry the same payload.
    for _round in 0..2 {
        let connection = connect(&node, &alice);
        let first_copy = with_data(&alice, 1, &payload);
        let second_copy = with_data(&alice, 2, &payload);
        // The new connection has an empty window, so it admits both transactions in every round.
        deliver(&mut namespace, admit_on(&node, &connection, first_copy.clone()).await);
        deliver(&mut namespace, admit_on(&node, &connection, second_copy).await);
        // The durable window outlasts the connection, so it admits this one only in the first round.
        deliver(&mut namespace, node.admit(first_copy).await);
    }
    restart_node(&mut node).await;
    // After the restart, the engine dispatches the payload once more. The namespace has forgotten it, but
    // still refuses it, because it is addressed to the old epoch.
    let new_epoch = Epoch([6; 16]);
    let mut restarted_namespace = ReferenceNamespace::open(NAMESPACE, new_epoch).unwrap();
    let connection = connect(&node, &alice);
    deliver(&mut restarted_namespace, admit_on(&node, &connection, with_data(&alice, 1, &payload)).await);
    assert_eq!(dispatched, 3 + 2 + 1, "the first round, the second round, and after the restart");
    assert_eq!(acted, 1);
}

#[tokio::test]
async fn a_delegated_limit_applies_only_on_the_origins_link_and_only_to_the_message_bucket() {
    let limits =
        LaneQuota { message_burst: 2, byte_burst: 5 * DELEGATED_MIN_CHARGE_BYTES, ..LaneQuota::DEFAULT };
    let quota = Some(QuotaConfig::new([limits; CLASS_COUNT]).unwrap());
    let node = start_node(StreamsConfig { quota, ..fixtures::config(Bugs::NONE) }).await;
    let alice = signer_of(ALICE);
    let bob = signer_of(BOB);
    // Carol relays Bob's transactions. The second argument is an arbitrary seed for her signing key.
    let relay_peer = signer(CAROL, DELEGATEE + 4);
    let mut sender = namespace_sender();
    let direct = connect(&node, &alice);
    let relay = connect(&node, &relay_peer);
    // Alice's direct messages ignore the burst of 2, but each pays the minimum byte charge, so five fit.
    for sequence in 0..5 {
        let message = with_new_payload(&alice, sequence, &mut sender);
        assert!(admit_on(&node, &direct, message).await.is_ok(), "message {sequence}");
    }
    let sixth = with_new_payload(&alice, 5, &mut sender);
    assert_eq!(
        verdict_on(&node, &direct, sixth).await,
        "byte-rate-exhausted",
        "each paid the minimum charge"
    );
    // Bob's relayed messages are subject to the burst of 2.
    for (sequence, expected) in [(0, "first"), (1, "advance"), (2, "message-rate-exhausted")] {
        let message = with_new_payload(&bob, sequence, &mut sender);
        assert_eq!(verdict_on(&node, &relay, message).await, expected, "relayed message {sequence}");
    }
}

#[tokio::test]
async fn a_refusal_leaves_a_links_window_as_it_was() {
    let limits = LaneQuota {
        byte_burst: DELEGATED_MIN_CHARGE_BYTES,
        bytes_per_s: DELEGATED_MIN_CHARGE_BYTES,
        ..LaneQuota::DEFAULT
    };
    let quota = Some(QuotaConfig::new([limits; CLASS_COUNT]).unwrap());
    let node = start_node(StreamsConfig { quota, ..fixtures::config(Bugs::NONE) }).await;
    let alice = signer_of(ALICE);
    let mut sender = namespace_sender();
    let connection = connect(&node, &alice);
    let first = with_new_payload(&alice, 1, &mut sender);
    let second = with_new_payload(&alice, 2, &mut sender);
    assert_eq!(verdict_on(&node, &connection, first).await, "first");
    assert_eq!(verdict_on(&node, &connection, second.clone()).await, "byte-rate-exhausted");
    // One second refills the quota. If the refusal had entered the window, the retry would be a replay.
    node.machine.set_monotonic(crate::units::MonotonicNs(1_000_000_000));
    assert_eq!(verdict_on(&node, &connection, second).await, "advance");
}

#[tokio::test]
async fn a_failed_batch_undoes_link_local_admissions_that_waited_for_it() {
    let quota = Some(QuotaConfig::DEFAULT);
    let node = start_node(StreamsConfig { quota, ..fixtures::config(Bugs::NONE) }).await;
    let alice = signer_of(ALICE);
    let mut sender = namespace_sender();
    let connection = connect(&node, &alice);
    let messages: Vec<_> = (0..3).map(|sequence| with_new_payload(&alice, sequence, &mut sender)).collect();
    assert_eq!(verdict_on(&node, &connection, messages[0].clone()).await, "first");
    let digest = node.streams.state_digest();
    node.block_commits();
    node.fail_next_disk_operation("flush directory");
    // Only the first of these admissions writes a record. The link-local ones wait for its batch.
    let mut waiting =
        vec![node.admit(transaction_from(ALICE, 50)), admit_on(&node, &connection, messages[1].clone())];
    run_until_idle().await;
    // That batch is now being written, so this admission arrives behind it.
    waiting.push(admit_on(&node, &connection, messages[2].clone()));
    node.unblock_commits();
    for admitting in waiting {
        assert_eq!(outcome_id(admitting.await), "persistence");
    }
    assert_eq!(node.streams.state_digest(), digest);
    for message in &messages[1..] {
        assert_eq!(
            verdict_on(&node, &connection, message.clone()).await,
            "advance",
            "the failed admission was undone"
        );
    }
}

#[tokio::test]
async fn a_stream_with_a_bad_record_is_refused_on_its_link_too() {
    let mut node = start_node(fixtures::config(Bugs::NONE)).await;
    let alice = signer_of(ALICE);
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "first");
    run_until_idle().await;
    // Damage the only record, which is Alice's. The length of the name tells a record from other files.
    let file_names = node.machine.file_names(&store_root());
    for name in file_names.into_iter().filter(|name| name.len() == RECORD_NAME_LENGTH) {
        node.machine.put(&store_root().join(&name), b"torn");
    }
    restart_node(&mut node).await;
    let connection = connect(&node, &alice);
    let payload = namespace_sender().payload(EPOCH, PAYLOAD_CONTENT);
    assert_eq!(verdict_on(&node, &connection, with_data(&alice, 1, &payload)).await, "stream-unavailable");
    assert!(!connection.link().has_window());
    // Other streams are not affected.
    let bob = signer_of(BOB);
    let connection = connect(&node, &bob);
    assert_eq!(verdict_on(&node, &connection, with_data(&bob, 1, &payload)).await, "first");
}

#[tokio::test]
async fn mail_to_hold_does_not_use_the_window_of_its_connection() {
    let node = start_node(fixtures::config(Bugs::NONE)).await;
    let origin = fixtures::origin_signer();
    let connection = connect(&node, &origin);
    let mut sender = namespace_sender();
    let data = sender.payload(EPOCH, PAYLOAD_CONTENT);
    let mail = Draft { destination: Did([9; 20]), ..draft(0, &data) };
    let mail = fixtures::verified(Transaction::sign(&mail, &origin, NETWORK, CRYPTO).unwrap(), Bugs::NONE);
    let arrival = Arrival {
        introducer: Introducer::Slot(connection.slot()),
        link: Some(connection.link()),
        witness: &receiver(),
    };
    assert_eq!(outcome_id(node.streams.admit_here(&mail, arrival).await), "first");
    assert_eq!(verdict_on(&node, &connection, with_new_payload(&origin, 0, &mut sender)).await, "first");
}
