//! A record that cannot be restored makes only its own stream unavailable.

use super::*;
use crate::host::observe::BatchNumber;
use crate::store::name::{marker_path, record_name, record_path};
use crate::store::{BadReason, Record, frame};
use crate::streams::fixtures::NOW;
use crate::streams::key::StreamKey;
use crate::streams::record;
use crate::streams::window::Window;

fn stream(origin: &Signer) -> StreamKey {
    *fixtures::verified(transaction(origin, 0, 0), Bugs::NONE).stream()
}

fn name(origin: &Signer) -> RecordName {
    record_name(&record::storage_key(Table::Receiver, &stream(origin)))
}

async fn node_with_two_streams() -> Node {
    let node = Node::start().await;
    assert_eq!(node.verdict(transaction(&signer(1, 2), 5, 0)).await, "first");
    assert_eq!(node.verdict(transaction(&signer(3, 2), 5, 0)).await, "first");
    tokio::task::yield_now().await;
    node
}

/// `next` is a sequence that the other stream has not seen.
async fn assert_only_alice_is_refused(node: &Node, reason: Unrestorable, next: u64) {
    let alice = name(&signer(1, 2));
    assert_eq!(node.streams.unrestorable(), [(alice, reason)]);
    for _ in 0..2 {
        let refused = node.admit(transaction(&signer(1, 2), 6, 0)).await;
        let expected = Refusal::StreamUnavailable { stream: stream(&signer(1, 2)), record: alice };
        assert_eq!(refused, Err(AdmitError::Refused(expected)));
    }
    assert_eq!(node.verdict(transaction(&signer(3, 2), 5, 0)).await, "replay");
    assert_eq!(node.verdict(transaction(&signer(3, 2), next, 0)).await, "advance");
    let counters = node.streams.counters();
    assert_eq!((counters.unrestorable_record, counters.unavailable_stream), (1, 2));
}

#[tokio::test]
async fn a_corrupt_record_refuses_its_own_stream_and_is_kept() {
    let mut node = node_with_two_streams().await;
    let path = record_path(&root(), name(&signer(1, 2)));
    let mut content = node.machine.content(&path).expect("a record").to_vec();
    content[100] ^= 1;
    node.machine.put(&path, &content);
    node.restart().await;
    let reason = Unrestorable::File(BadReason::Undecodable(frame::FrameError::Checksum));
    assert_only_alice_is_refused(&node, reason, 6).await;
    node.restart().await;
    assert_only_alice_is_refused(&node, reason, 7).await;
    assert_eq!(node.machine.content(&path).expect("kept"), content);
}

#[tokio::test]
async fn a_lost_record_is_reported_missing_and_its_stream_is_refused() {
    let mut node = node_with_two_streams().await;
    node.machine.delete(&record_path(&root(), name(&signer(1, 2))));
    node.restart().await;
    assert_only_alice_is_refused(&node, Unrestorable::File(BadReason::Missing), 6).await;
}

#[tokio::test]
async fn an_operator_clears_one_stream_and_only_that_one() {
    let mut node = node_with_two_streams().await;
    let alice = name(&signer(1, 2));
    node.machine.delete(&record_path(&root(), alice));
    node.machine.delete(&marker_path(&root(), alice));
    node.restart().await;
    assert_eq!(node.verdict(transaction(&signer(1, 2), 5, 0)).await, "first");
    assert_eq!(node.verdict(transaction(&signer(3, 2), 5, 0)).await, "replay");
}

#[tokio::test]
async fn two_swapped_records_are_both_refused() {
    let mut node = node_with_two_streams().await;
    let (alice, bob) = (record_path(&root(), name(&signer(1, 2))), record_path(&root(), name(&signer(3, 2))));
    let contents = (node.machine.content(&alice).unwrap(), node.machine.content(&bob).unwrap());
    node.machine.put(&alice, &contents.1);
    node.machine.put(&bob, &contents.0);
    node.restart().await;
    for origin in [signer(1, 2), signer(3, 2)] {
        assert_eq!(node.verdict(transaction(&origin, 6, 0)).await, "stream-unavailable");
    }
    assert!(
        node.streams.unrestorable().iter().all(|(_, why)| *why == Unrestorable::File(BadReason::Misfiled))
    );
}

#[tokio::test]
async fn a_valid_file_with_an_invalid_value_is_refused_with_the_right_reason() {
    let alice = signer(1, 2);
    let (storage_key, path) =
        (record::storage_key(Table::Receiver, &stream(&alice)), record_path(&root(), name(&alice)));
    let window = Window::first(Sequence(5), [1; 32]);
    let value = |stream: &StreamKey| record::encode_receiver(stream, &window, &[], Introducer::Own, NOW);
    let another = record::RecordError::Undecodable;
    let cases = [
        (value(&stream(&signer(3, 2))), Unrestorable::Misfiled),
        (record::encode_sender(&stream(&alice), Sequence(5)), Unrestorable::Misfiled),
        (value(&stream(&alice)).slice(..50), Unrestorable::Value(another)),
        (
            value(&stream(&alice)).slice(..value(&stream(&alice)).len() - 5),
            Unrestorable::Value(record::RecordError::WithoutCharge),
        ),
    ];
    for (value, reason) in cases {
        let mut node = node_with_two_streams().await;
        let record = Record { storage_key: Arc::clone(&storage_key), value };
        let content = frame::encode(BatchNumber(1), BatchNumber(0), &record);
        node.machine.put(&path, &content);
        node.restart().await;
        assert_only_alice_is_refused(&node, reason, 6).await;
    }
}

#[tokio::test]
async fn a_bad_record_counts_against_the_capacity_of_both_tables() {
    let mut node = node_with_two_streams().await;
    node.machine.delete(&record_path(&root(), name(&signer(1, 2))));
    node.config.capacity = 2;
    node.restart().await;
    assert_eq!(node.verdict(transaction(&signer(5, 2), 1, 0)).await, "stream-capacity-exceeded");
    assert_eq!(node.verdict(transaction(&signer(3, 2), 6, 0)).await, "advance");
    assert_eq!(node.reserved(1).await, (0, 0), "there is room for one stream");
    let refused = node.reserve_of(&signer(1, 2), Class::Control, 1).await.unwrap_err();
    assert_eq!(refused.id(), "stream-capacity-exceeded");
}

#[tokio::test]
async fn an_old_shared_snapshot_is_kept_and_reported_and_blocks_no_stream() {
    let mut node = node_with_two_streams().await;
    let name = record_name(record::SHARED_SNAPSHOT_KEY);
    let record = Record {
        storage_key: record::SHARED_SNAPSHOT_KEY.into(),
        value: bytes::Bytes::from_static(b"all streams"),
    };
    let content = frame::encode(BatchNumber(1), BatchNumber(0), &record);
    node.machine.put(&record_path(&root(), name), &content);
    node.restart().await;
    assert_eq!(node.streams.unrestorable(), [(name, Unrestorable::SharedSnapshot)]);
    assert_eq!(node.verdict(transaction(&signer(1, 2), 5, 0)).await, "replay");
    assert_eq!(node.verdict(transaction(&signer(3, 2), 6, 0)).await, "advance");
    assert_eq!(node.machine.content(&record_path(&root(), name)).expect("kept"), content);
}

#[tokio::test]
async fn bad_records_are_reported_once_at_open_and_refusals_are_counted() {
    let mut node = node_with_two_streams().await;
    let (alice, bob) = (name(&signer(1, 2)), name(&signer(3, 2)));
    let path = record_path(&root(), alice);
    let mut torn = node.machine.content(&path).expect("a record").to_vec();
    torn.pop();
    node.machine.put(&path, &torn);
    node.machine.delete(&record_path(&root(), bob));
    node.take_reports();
    node.restart().await;
    for _ in 0..2 {
        assert_eq!(node.verdict(transaction(&signer(1, 2), 6, 0)).await, "stream-unavailable");
    }
    let reported = node.take_reports().into_iter().filter_map(|event| match event {
        EngineEvent::Unrestorable { record, reason, spells } => Some((record, reason, spells, 0)),
        EngineEvent::UnavailableRefused { record, refused, .. } => Some((record, "refused", None, refused)),
        _ => None,
    });
    let recovered = Some((Table::Receiver, stream(&signer(1, 2))));
    let mut expected = vec![(alice, "undecodable", recovered, 0), (bob, "missing", None, 0)];
    expected.sort_by_key(|(record, ..)| *record);
    expected.extend([(alice, "refused", None, 1), (alice, "refused", None, 2)]);
    assert_eq!(reported.collect::<Vec<_>>(), expected);
}
