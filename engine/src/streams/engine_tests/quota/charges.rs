//! Which admissions are charged to the quota, and what a refusal by the quota leaves behind.

use super::{DATA_BYTES, NS_PER_MS, SMALL_QUOTA, config_with_quota, set_monotonic_ms};
use crate::bugs::Bugs;
use crate::identity::Did;
use crate::streams::chunks::Chunk;
use crate::streams::engine::tests::{
    ALICE, BOB, CAROL, CONTENT, EMPTY_STATE_DIGEST, TestNode, conflicting_from, outcome_id, run_until_idle,
    signer_of, slot, transaction_from,
};
use crate::streams::error::{AdmitError, Refusal};
use crate::streams::events::EngineEvent;
use crate::streams::fixtures::{self, CRYPTO, NETWORK, NOW, receiver, sign};
use crate::streams::key::{Class, Table};
use crate::streams::message::MessageKind;
use crate::streams::quota::{LaneQuota, MessageLimit, QuotaConfig, QuotaError};
use crate::streams::record::Introducer;
use crate::streams::slots::SlotLimits;
use crate::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, Transaction, TransactionId};
use crate::streams::{Arrival, StreamsConfig};
use crate::units::{MonotonicNs, Sequence};

/// The value of a per-class counter that has counted only in the application class, which comes last.
const fn in_application_class(count: u64) -> [u64; 4] {
    [0, 0, 0, count]
}

/// Signs a transaction for the test node. The first byte of `data` is the message's kind.
fn transaction_with_data(origin: u8, sequence: u64, data: &[u8]) -> Transaction {
    let draft = Draft {
        destination: receiver().account(),
        id: TransactionId([8; 16]),
        sequence: Sequence(sequence),
        reply_via: None,
        data,
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    };
    Transaction::sign(&draft, &signer_of(origin), NETWORK, CRYPTO).unwrap()
}

/// An application transaction whose data, including its kind, is `bytes` long.
fn transaction_of_length(origin: u8, sequence: u64, bytes: usize) -> Transaction {
    let data = [vec![MessageKind::Custom as u8], vec![7; bytes - 1]].concat();
    transaction_with_data(origin, sequence, &data)
}

#[tokio::test]
async fn the_default_configuration_has_the_production_quota() {
    assert_eq!(StreamsConfig::new(NETWORK, receiver().account()).quota, Some(QuotaConfig::DEFAULT));
    let node = TestNode::start_with(config_with_quota(LaneQuota::DEFAULT)).await;
    // The production burst is 32 messages.
    for sequence in 0..32 {
        assert!(matches!(node.verdict(transaction_from(ALICE, sequence)).await, "first" | "advance"));
    }
    assert_eq!(node.verdict(transaction_from(ALICE, 32)).await, "message-rate-exhausted");
    // At 8 messages per second, the next one is allowed after 125 ms.
    set_monotonic_ms(&node, 125);
    assert_eq!(node.verdict(transaction_from(ALICE, 32)).await, "advance");
}

#[tokio::test]
async fn replay_fork_and_stale_cost_nothing_and_come_before_the_quota() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    assert_eq!(node.verdict(transaction_from(ALICE, 100)).await, "first");
    // Sequence 1 is stale because it is far below the window, which ends at 100.
    for _ in 0..5 {
        assert_eq!(node.verdict(transaction_from(ALICE, 100)).await, "replay");
        assert_eq!(node.verdict(conflicting_from(ALICE, 100)).await, "fork");
        assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "stale");
    }
    // The refusals cost nothing, so the second message of the burst is still available.
    assert_eq!(node.verdict(transaction_from(ALICE, 101)).await, "advance");
    assert_eq!(node.verdict(transaction_from(ALICE, 102)).await, "message-rate-exhausted");
    // Although the quota is used up, a replay is still reported as a replay.
    assert_eq!(node.verdict(transaction_from(ALICE, 101)).await, "replay");
}

#[tokio::test]
async fn a_refusal_by_the_quota_leaves_window_and_disk_as_they_were_and_is_counted() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    assert_eq!(node.verdict(transaction_of_length(ALICE, 7, 60)).await, "first");
    set_monotonic_ms(&node, 1_000);
    // Discard the disk operations of the first admission.
    node.take_disk_log();
    let refused = node.admit(transaction_of_length(ALICE, 8, 60)).await.unwrap_err();
    let AdmitError::Refused(Refusal::Quota(QuotaError::ByteRateExhausted {
        cost_bytes,
        available_bytes,
        ..
    })) = refused
    else {
        panic!("{refused}");
    };
    assert_eq!((cost_bytes, available_bytes), (60, 50), "40 bytes were left, and a second has added 10");
    run_until_idle().await;
    assert!(node.take_disk_log().is_empty(), "nothing is written");
    assert_eq!(
        node.verdict(transaction_of_length(ALICE, 8, 50)).await,
        "advance",
        "sequence 8 was not accepted"
    );
    // That has used all 50 bytes, so even 2 more are refused. This is the second refusal.
    assert_eq!(node.verdict(transaction_of_length(ALICE, 9, 2)).await, "byte-rate-exhausted");
    let counters = node.streams.counters().quota;
    assert_eq!((counters.byte_rate_exhausted, counters.total()), (in_application_class(2), 2));
}

#[tokio::test]
async fn an_origin_has_one_quota_for_this_node_and_one_for_all_others() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    let alice = signer_of(ALICE);
    // Two messages for other nodes use up Alice's burst of 2.
    for (other_node, expected) in [(7, "first"), (8, "first"), (9, "message-rate-exhausted")] {
        let destination = Did([other_node; 20]);
        let sent = sign(&alice, destination, Class::Application, 0, CONTENT, (NOW, DEFAULT_LIFETIME_MS));
        let verified = fixtures::verified(sent, Bugs::NONE);
        let arrival = Arrival { introducer: Introducer::Slotless, link: None, witness: &receiver() };
        // `admit` accepts only messages for this node. A holder of mail uses `admit_here`, which accepts any.
        let as_destination = node.streams.admit(&verified, arrival);
        let as_holder = node.streams.admit_here(&verified, arrival);
        assert_eq!(outcome_id(as_destination.await), "not-destination");
        assert_eq!(outcome_id(as_holder.await), expected);
    }
    assert_eq!(node.verdict(transaction_from(ALICE, 0)).await, "first");
}

#[tokio::test]
async fn a_capacity_refusal_uses_no_quota() {
    let slots = SlotLimits { slots: 1, floor: 1, pool: 0, inbox: 1, self_share: 1 };
    let node = TestNode::start_with(StreamsConfig { slots, ..config_with_quota(SMALL_QUOTA) }).await;
    let only_slot = slot(0);
    // The slot has room for one stream, which Alice takes.
    assert_eq!(node.verdict_via(only_slot, transaction_from(ALICE, 1)).await, "first");
    // The digest is a hash of the tables' state, which the refusals must leave unchanged.
    let digest = node.streams.state_digest();
    for _ in 0..5 {
        assert_eq!(node.verdict_via(only_slot, transaction_from(BOB, 1)).await, "stream-capacity-exceeded");
    }
    assert_eq!(node.streams.state_digest(), digest);
    assert_eq!(
        node.verdict_via(Introducer::Inbox, transaction_from(BOB, 1)).await,
        "first",
        "the refusals left Bob's quota unused"
    );
}

#[tokio::test]
async fn a_full_quota_table_refuses_a_new_origin_until_another_has_refilled() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    for origin in [ALICE, BOB] {
        assert_eq!(node.verdict(transaction_from(origin, 1)).await, "first");
    }
    let carol = transaction_from(CAROL, 1);
    assert_eq!(node.verdict(carol.clone()).await, "quota-table-capacity-exhausted");
    // After a second, the buckets of Alice and Bob are full again, so one of them can be evicted.
    set_monotonic_ms(&node, 1_000);
    assert_eq!(node.verdict(carol).await, "first");
    assert_eq!(node.streams.counters().quota.table_capacity_exhausted, in_application_class(1));
}

#[tokio::test]
async fn the_quota_clock_is_read_at_admission_and_a_regression_is_refused() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    set_monotonic_ms(&node, 2_000);
    // Sequence 1 is verified at 2 s, but admitted at 3 s, after sequence 2. If the quota used the time of
    // verification, its clock would go back and it would refuse.
    let verified_early = fixtures::verified(transaction_from(ALICE, 1), Bugs::NONE);
    let arrival = Arrival { introducer: Introducer::Inbox, link: None, witness: &receiver() };
    set_monotonic_ms(&node, 3_000);
    assert_eq!(node.verdict(transaction_from(ALICE, 2)).await, "first");
    assert_eq!(
        outcome_id(node.streams.admit(&verified_early, arrival).await),
        "late",
        "verified before, admitted after"
    );
    assert_eq!(node.streams.counters().quota.arithmetic_failure, [0; 4]);
    // The clock goes back by a millisecond, which is counted as an arithmetic failure.
    set_monotonic_ms(&node, 2_999);
    assert_eq!(node.verdict(transaction_from(ALICE, 3)).await, "quota-clock-regressed");
    assert_eq!(node.streams.counters().quota.arithmetic_failure, in_application_class(1));
}

#[tokio::test]
async fn a_restart_forgets_the_quota() {
    let mut node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    for (sequence, expected) in [(1, "first"), (2, "advance"), (3, "message-rate-exhausted")] {
        assert_eq!(node.verdict(transaction_from(ALICE, sequence)).await, expected);
    }
    node.restart().await;
    assert_eq!(node.verdict(transaction_from(ALICE, 3)).await, "advance");
}

#[tokio::test]
async fn quota_events_are_reported_only_for_calls_that_reach_the_quota() {
    let slots = SlotLimits { slots: 1, floor: 1, pool: 0, inbox: 1, self_share: 1 };
    let node = TestNode::start_with(StreamsConfig { slots, ..config_with_quota(SMALL_QUOTA) }).await;
    let only_slot = slot(0);
    set_monotonic_ms(&node, 5);
    // Calls 0 to 3 are a first message, its replay, a second message, and one beyond the burst of 2.
    for sequence in [1, 1, 2, 3] {
        let _ = node.admit_via(only_slot, transaction_from(ALICE, sequence)).await;
    }
    // Call 4 is refused because Alice's stream fills the slot.
    let _ = node.admit_via(only_slot, transaction_from(BOB, 1)).await;

    // The number (`transition`) of each call that reached the quota, and its outcome.
    let mut charges: Vec<(u64, &str)> = Vec::new();
    for event in node.take_events() {
        let EngineEvent::Quota { transition, charge, .. } = event else { continue };
        assert_eq!(charge.at, MonotonicNs(5 * NS_PER_MS));
        assert_eq!(charge.data_bytes, DATA_BYTES, "the data length of a `transaction_from`");
        assert_eq!(charge.limit, MessageLimit::Enforced);
        let outcome = if charge.refused.is_none() { "charged" } else { "refused" };
        charges.push((transition.0, outcome));
    }
    assert_eq!(
        charges,
        [(0, "charged"), (2, "charged"), (3, "refused")],
        "calls 1 (a replay) and 4 (a full slot) did not reach the quota"
    );
}

#[tokio::test]
async fn a_chunk_envelope_is_never_admitted_or_charged() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    let chunk = Chunk { position: 0, total: 2, data: vec![1; 80].into() };
    let envelope = transaction_with_data(ALICE, 1, &chunk.encode());
    for _ in 0..5 {
        assert_eq!(node.verdict(envelope.clone()).await, "chunk-envelope");
    }
    assert_eq!((node.stream_count(Table::Receiver), node.streams.state_digest()), (0, EMPTY_STATE_DIGEST));
    assert_eq!(
        node.verdict(transaction_of_length(ALICE, 1, 100)).await,
        "first",
        "the sequence is still free for the whole message"
    );
}
