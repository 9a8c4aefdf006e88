//! Tests of the quota at admission: which transactions are charged, and the state after a refusal or a failed
//! batch.
//!
//! Each origin has a message bucket and a byte bucket per class, which refill by the monotonic clock.
//! `transaction_from(origin, sequence)` signs an application message, and `conflicting_from` signs a
//! different one with the same sequence. `verdict` admits a transaction and returns the id of the result.
//! `ALICE`, `BOB` and `CAROL` are origins. The node's monotonic clock moves only when a test sets it.

use super::*;
use crate::streams::fixtures::{CRYPTO, NETWORK, NOW, sign};
use crate::streams::message::MessageKind;
use crate::streams::quota::{LaneQuota, MessageLimit, OriginQuota, QuotaCharge, QuotaConfig, QuotaError};
use crate::streams::slots::SlotLimits;
use crate::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, TransactionId};
use crate::units::MonotonicNs;
use proptest::prelude::*;

/// Allows bursts of 2 messages and 100 bytes, refills 1 message and 10 bytes per second, and tracks at most
/// 2 origins.
const SMALL_QUOTA: LaneQuota =
    LaneQuota { messages_per_s: 1, message_burst: 2, bytes_per_s: 10, byte_burst: 100, records: 2 };

/// A configuration with the same `limits` for each of the four classes.
fn config_with_quota(limits: LaneQuota) -> StreamsConfig {
    let quota = Some(QuotaConfig::new([limits; 4]).unwrap());
    StreamsConfig { quota, ..fixtures::config(Bugs::NONE) }
}

/// The data length of a `transaction_from`: its kind and one byte of content.
const DATA_BYTES: u64 = 2;

const NS_PER_MS: u64 = 1_000_000;

/// The value of a per-class counter that has counted only in the application class, which comes last.
const fn in_application_class(count: u64) -> [u64; 4] {
    [0, 0, 0, count]
}

fn set_monotonic_ms(node: &TestNode, ms: u64) {
    node.machine.set_monotonic(MonotonicNs(ms * NS_PER_MS));
}

/// An application transaction whose data, including its kind, is `bytes` long.
fn transaction_of_length(origin: u8, sequence: u64, bytes: usize) -> Transaction {
    let data = [vec![MessageKind::Custom as u8], vec![7; bytes - 1]].concat();
    let draft = Draft {
        destination: receiver().account(),
        id: TransactionId([8; 16]),
        sequence: Sequence(sequence),
        reply_via: None,
        data: &data,
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    };
    Transaction::sign(&draft, &signer_of(origin), NETWORK, CRYPTO).unwrap()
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
async fn an_origin_has_one_quota_for_all_destinations() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    let alice = signer_of(ALICE);
    // Offers a message for another node twice. `admit` refuses it, because it is not for this node.
    // `admit_here`, which a holder of mail uses, accepts any destination and charges Alice's burst of 2.
    let admit_both_ways = |other: u8| {
        let sent = sign(&alice, Did([other; 20]), Class::Application, 0, CONTENT, (NOW, DEFAULT_LIFETIME_MS));
        let verified = fixtures::verified(sent, Bugs::NONE);
        let arrival = Arrival { introducer: Introducer::Slotless, link: None, witness: &receiver() };
        (node.streams.admit(&verified, arrival), node.streams.admit_here(&verified, arrival))
    };
    for (other, expected) in [(7, "first"), (8, "first"), (9, "message-rate-exhausted")] {
        let (as_destination, as_holder) = admit_both_ways(other);
        assert_eq!(
            (outcome_id(as_destination.await), outcome_id(as_holder.await)),
            ("not-destination", expected)
        );
    }
    assert_eq!(node.verdict(transaction_from(ALICE, 0)).await, "message-rate-exhausted");
}

#[tokio::test]
async fn a_capacity_refusal_uses_no_quota() {
    let slots = SlotLimits { slots: 1, floor: 1, pool: 0, inbox: 1, self_share: 1 };
    let node = TestNode::start_with(StreamsConfig { slots, ..config_with_quota(SMALL_QUOTA) }).await;
    let only_slot = slot(0);
    // The slot has room for one stream, which Alice takes.
    assert_eq!(node.verdict_via(only_slot, transaction_from(ALICE, 1)).await, "first");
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
    let late = fixtures::verified(transaction_from(ALICE, 1), Bugs::NONE);
    let arrival = Arrival { introducer: Introducer::Inbox, link: None, witness: &receiver() };
    set_monotonic_ms(&node, 3_000);
    assert_eq!(node.verdict(transaction_from(ALICE, 2)).await, "first");
    assert_eq!(
        outcome_id(node.streams.admit(&late, arrival).await),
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
async fn a_failed_batch_refunds_its_quota_charges() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "first");
    assert_eq!(node.verdict(transaction_from(BOB, 1)).await, "first");
    let digest = node.streams.state_digest();
    // Both tracked origins have refilled by now, so Carol evicts one of them from the quota table.
    set_monotonic_ms(&node, 60_000);
    node.block_commits();
    node.fail_next_disk_operation("flush directory");
    // Carol's batch waits at the flush that will fail. Alice's calls gather in the batch behind it, which is
    // rolled back as well.
    let mut waiting = vec![node.admit(transaction_from(CAROL, 1))];
    run_until_idle().await;
    for sequence in 2..5 {
        waiting.push(node.admit(transaction_from(ALICE, sequence)));
    }
    node.unblock_commits();
    for admitting in waiting {
        assert_eq!(outcome_id(admitting.await), "persistence");
    }
    assert_eq!(
        node.streams.state_digest(),
        digest,
        "Carol's quota record is gone, and the evicted one is back"
    );
    // Alice has her whole burst of 2 again.
    for (sequence, expected) in [(2, "advance"), (3, "advance"), (4, "message-rate-exhausted")] {
        assert_eq!(node.verdict(transaction_from(ALICE, sequence)).await, expected);
    }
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
    // For each charge: the number of its call, counted from 0, and its outcome.
    let charges: Vec<(u64, &str)> = node
        .take_events()
        .into_iter()
        .filter_map(|event| match event {
            EngineEvent::Quota {
                transition, charge: QuotaCharge { at, data_bytes, limit, refused }, ..
            } => {
                assert_eq!((at, data_bytes), (MonotonicNs(5 * NS_PER_MS), DATA_BYTES));
                assert_eq!(limit, MessageLimit::Enforced);
                Some((transition.0, if refused.is_none() { "charged" } else { "refused" }))
            }
            _ => None,
        })
        .collect();
    assert_eq!(
        charges,
        [(0, "charged"), (2, "charged"), (3, "refused")],
        "calls 1 (a replay) and 4 (a full slot) did not reach the quota"
    );
}

#[tokio::test]
async fn a_chunk_envelope_is_never_admitted_or_charged() {
    let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
    let alice = signer_of(ALICE);
    let chunk = crate::streams::chunks::Chunk { position: 0, total: 2, data: vec![1; 80].into() };
    let draft = Draft {
        destination: receiver().account(),
        id: TransactionId([8; 16]),
        sequence: Sequence(1),
        reply_via: None,
        data: &chunk.encode(),
        issued: NOW,
        lifetime_ms: DEFAULT_LIFETIME_MS,
    };
    let envelope = Transaction::sign(&draft, &alice, NETWORK, CRYPTO).unwrap();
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

#[derive(Clone, Debug)]
struct Call {
    origin: u8,
    class: Class,
    sequence: u64,
    /// The time that passes before the call.
    delay_ms: u64,
}

/// Calls that are started while commits are blocked, and then awaited together.
#[derive(Clone, Debug)]
struct Round {
    calls: Vec<Call>,
    /// Whether the round's first batch fails.
    fails: bool,
}

fn rounds() -> impl Strategy<Value = Vec<Round>> {
    let class = proptest::sample::select(&[Class::Storage, Class::Application][..]);
    let call = (1u8..5, class, 0u64..40, 0u64..1_500).prop_map(|(origin, class, sequence, delay_ms)| Call {
        origin,
        class,
        sequence,
        delay_ms,
    });
    let calls = proptest::collection::vec(call, 1..8);
    let round = (calls, proptest::bool::weighted(0.4)).prop_map(|(calls, fails)| Round { calls, fails });
    proptest::collection::vec(round, 1..12)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    /// The model is a separate quota. It is charged, in call order, only for calls whose batch did not fail.
    #[test]
    fn after_failures_the_quota_matches_a_model_of_the_calls_that_did_not_fail(rounds in rounds()) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            let limits = QuotaConfig::new([SMALL_QUOTA; 4]).unwrap();
            let node = TestNode::start_with(config_with_quota(SMALL_QUOTA)).await;
            let mut model = OriginQuota::new(&limits);
            let mut now_ms = 0;
            for Round { calls, fails } in rounds {
                node.block_commits();
                if fails {
                    node.fail_next_disk_operation("flush directory");
                }
                let mut waiting = Vec::new();
                for Call { origin, class, sequence, delay_ms } in calls {
                    now_ms += delay_ms;
                    set_monotonic_ms(&node, now_ms);
                    let destination = receiver().account();
                    let validity = (NOW, DEFAULT_LIFETIME_MS);
                    let origin = signer_of(origin);
                    let transaction = sign(&origin, destination, class, sequence, CONTENT, validity);
                    let stream = stream_of(&transaction);
                    waiting.push((now_ms, stream, node.admit(transaction)));
                    // Let the commit task start a batch, so that later calls gather behind it.
                    tokio::task::yield_now().await;
                }
                node.unblock_commits();
                for (now_ms, stream, admitting) in waiting {
                    let outcome = outcome_id(admitting.await);
                    // `persistence` is the result of a call whose batch failed.
                    let reaches_quota = !matches!(outcome, "persistence" | "replay" | "fork" | "stale");
                    if reaches_quota {
                        let now = MonotonicNs(now_ms * NS_PER_MS);
                        let (expected, _) = model.reserve(&stream, DATA_BYTES, MessageLimit::Enforced, now);
                        match expected {
                            Ok(()) => {
                                prop_assert!(matches!(outcome, "first" | "advance" | "late"), "{outcome}");
                            }
                            Err(error) => prop_assert_eq!(outcome, error.id()),
                        }
                    }
                }
                node.clear_disk_failures();
                let sorted = |quota: &OriginQuota| {
                    let mut records: Vec<_> = quota.encoded().collect();
                    records.sort_unstable();
                    records
                };
                let actual_records = node.streams.quota_records().unwrap();
                prop_assert_eq!(actual_records, sorted(&model));
            }
            Ok(())
        })?;
    }
}
