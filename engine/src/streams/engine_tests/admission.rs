//! Tests of admission: its verdicts, when it returns them, what survives a restart, and fork evidence.

use super::*;
use crate::streams::evidence::EvidenceError;
use crate::streams::fixtures::{NETWORK, NOW, sign};
use proptest::prelude::*;

/// An issue time and a lifetime in milliseconds, for transactions whose validity does not matter.
const VALIDITY: (WallMs, u64) = (NOW, 1_000);

#[tokio::test]
async fn an_admitted_transaction_stays_a_replay_across_restarts() {
    let mut node = TestNode::start().await;
    let first = transaction_from(ALICE, 40);
    assert_eq!(node.verdict(first.clone()).await, "first");
    assert_eq!(node.verdict(first.clone()).await, "replay");
    assert_eq!(node.verdict(transaction_from(ALICE, 42)).await, "advance");
    assert_eq!(node.verdict(transaction_from(ALICE, 41)).await, "late");
    assert_eq!(node.verdict(conflicting_from(ALICE, 41)).await, "fork");
    // The window has 32 sequences, from 11 to 42.
    assert_eq!(node.verdict(conflicting_from(ALICE, 10)).await, "stale");
    node.restart().await;
    // The restart restores one record, that of Alice's stream.
    let opened = RecordedCommitEvent::Opened { restored: 1, unrestorable: 0 };
    assert_eq!(node.take_commit_events().iter().filter(|event| **event == opened).count(), 1);
    for sequence in [40, 41, 42] {
        assert_eq!(node.verdict(transaction_from(ALICE, sequence)).await, "replay");
    }
    assert_eq!(node.verdict(conflicting_from(ALICE, 10)).await, "stale");
    assert_eq!(node.verdict(transaction_from(ALICE, 43)).await, "advance");
    let counters = node.streams.counters();
    assert_eq!((counters.replay, counters.fork, counters.stale), (3, 0, 1), "counted since the restart");
}

#[tokio::test]
async fn streams_are_separate_per_class_and_origin_but_not_per_delegatee() {
    let node = TestNode::start().await;
    let destination = receiver().account();
    let sequence = 5;
    let signed_by = |origin: &Signer, class| sign(origin, destination, class, sequence, CONTENT, VALIDITY);
    let other_delegatee = DELEGATEE + 2;
    let alice_with_new_key = signer(ALICE, other_delegatee);
    for class in Class::ALL {
        assert_eq!(node.verdict(signed_by(&signer_of(ALICE), class)).await, "first");
        assert_eq!(
            node.verdict(signed_by(&signer_of(BOB), class)).await,
            "first",
            "another account, the same key"
        );
        assert_eq!(
            node.verdict(signed_by(&alice_with_new_key, class)).await,
            "replay",
            "another delegatee, the same stream"
        );
    }
    assert_eq!(node.stream_count(Table::Receiver), 8, "two accounts in four classes");
}

#[tokio::test]
async fn a_fork_gives_evidence_that_anybody_can_verify() {
    let node = TestNode::start().await;
    let accepted = transaction_from(ALICE, 7);
    let incoming = conflicting_from(ALICE, 7);
    assert_eq!(node.verdict(accepted.clone()).await, "first");
    let Err(AdmitError::Fork { stream, evidence }) = node.admit(incoming.clone()).await else {
        panic!("expected a fork");
    };
    let fork = evidence.verify(NETWORK, fixtures::CRYPTO).unwrap();
    assert_eq!(fork.stream, stream);
    assert_eq!((fork.accepted, fork.incoming), (accepted.digest(), incoming.digest()));
    // `complete` also takes the accepted transaction, so that the origin's own two signatures prove the fork.
    assert_eq!(evidence.complete(&accepted, NETWORK, fixtures::CRYPTO), Ok(fork));
    let on_other_network = evidence.verify(NetworkId(2), fixtures::CRYPTO);
    assert!(matches!(on_other_network, Err(EvidenceError::Incoming(_))));
}

#[tokio::test]
async fn a_transaction_for_another_destination_changes_neither_tables_nor_disk() {
    let node = TestNode::start().await;
    // Discard what the open has logged.
    node.take_commit_events();
    node.take_events();
    node.take_disk_log();
    let other_node = Did([5; 20]);
    let misaddressed = sign(&signer_of(ALICE), other_node, Class::Application, 1, CONTENT, VALIDITY);
    assert_eq!(node.verdict(misaddressed).await, "not-destination");
    // Let the writer task run, in case the admission gave it something to write.
    tokio::task::yield_now().await;
    assert_eq!(node.take_commit_events(), []);
    assert!(node.take_events().is_empty());
    assert!(node.take_disk_log().is_empty());
    assert_eq!(node.streams.state_digest(), EMPTY_STATE_DIGEST);
}

#[tokio::test]
async fn neither_an_acceptance_nor_a_replay_is_returned_before_the_batch_is_durable() {
    let node = TestNode::start().await;
    node.block_commits();
    let mut admitted = node.admit(transaction_from(ALICE, 1));
    let mut replay = node.admit(transaction_from(ALICE, 1));
    // Let the writer task run until the batch blocks.
    tokio::task::yield_now().await;
    assert!((&mut admitted).now_or_never().is_none());
    assert!((&mut replay).now_or_never().is_none());
    node.unblock_commits();
    assert_eq!(outcome_id(replay.await), "replay");
    assert_eq!(outcome_id(admitted.await), "first");
}

#[tokio::test]
async fn a_transaction_is_admitted_even_if_its_caller_cancels() {
    let mut node = TestNode::start().await;
    drop(node.admit(transaction_from(ALICE, 1)));
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "replay");
    node.restart().await;
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "replay");
}

/// The relevant fields of [`EngineEvent::Transition`], which reports one reservation or admission.
#[derive(Debug, PartialEq)]
struct CallReport {
    number: u64,
    decision: Decision,
    writes_record: bool,
}

#[tokio::test]
async fn calls_are_reported_in_order_with_their_decision_and_whether_they_wrote() {
    let node = TestNode::start().await;
    node.take_events();
    let waiting = [node.admit(transaction_from(ALICE, 1)), node.admit(transaction_from(ALICE, 1))];
    let reserving = node.reserve(2);
    for admitting in waiting {
        let _: Result<_, _> = admitting.await;
    }
    reserving.await.unwrap();
    let reported: Vec<_> = node
        .take_events()
        .into_iter()
        .filter_map(|event| match event {
            EngineEvent::Transition { transition, decision, staged, .. } => {
                Some(CallReport { number: transition.0, decision, writes_record: staged.is_some() })
            }
            _ => None,
        })
        .collect();
    let digest = transaction_from(ALICE, 1).digest();
    let verdict = |verdict| Decision::Verdict { verdict, sequence: Sequence(1), digest };
    // The first reservation leases the 64 sequences from 0 to 63.
    let reserved = Decision::Reserved { first: Sequence(0), last: Sequence(1), lease: Sequence(63) };
    let expected = [
        CallReport { number: 0, decision: verdict(VerdictKind::First), writes_record: true },
        CallReport { number: 1, decision: verdict(VerdictKind::Replay), writes_record: false },
        CallReport { number: 2, decision: reserved, writes_record: true },
    ];
    assert_eq!(reported, expected);
}

#[tokio::test]
async fn a_stream_is_spent_when_its_longest_lived_transaction_is() {
    let mut node = TestNode::start().await;
    let alice = signer_of(ALICE);
    let destination = receiver().account();
    const TOLERANCE_MS: u64 = 3_000;
    const WEEK_MS: u64 = 604_800_000;
    // The time from a transaction's expiry until it is spent. Application messages may be held as mail.
    let cases = [
        (Class::Control, TOLERANCE_MS),
        (Class::Storage, TOLERANCE_MS),
        (Class::E2e, TOLERANCE_MS),
        (Class::Application, WEEK_MS + 2 * TOLERANCE_MS),
    ];
    for (class, after_expiry_ms) in cases {
        // Alice signs sequences 1 and 2, with lifetimes of 5 s and 4 s.
        let longest = sign(&alice, destination, class, 1, CONTENT, (NOW, 5_000));
        let shorter = sign(&alice, destination, class, 2, CONTENT, (NOW, 4_000));
        // A fork is refused, so its much longer lifetime must not count.
        let refused = sign(&alice, destination, class, 2, OTHER_CONTENT, (NOW, 6_000_000));
        let stream = stream_of(&longest);
        assert_eq!(node.streams.spent_time(&stream), None);
        assert_eq!(node.verdict(longest).await, "first");
        assert_eq!(node.verdict(shorter).await, "advance");
        assert_eq!(node.verdict(refused).await, "fork");
        let expected = Some(NOW.plus_ms(5_000 + after_expiry_ms));
        assert_eq!(node.streams.spent_time(&stream), expected, "{class}");
        node.restart().await;
        assert_eq!(node.streams.spent_time(&stream), expected, "{class}, restored");
    }
}

#[tokio::test]
async fn a_full_receiver_table_refuses_new_streams_but_serves_existing_ones() {
    let node = TestNode::start_with(StreamsConfig { capacity: 2, ..fixtures::config(Bugs::NONE) }).await;
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "first");
    assert_eq!(node.verdict(transaction_from(CAROL, 1)).await, "first");
    // The two streams fill the table, so Bob's is one too many.
    let digest = node.streams.state_digest();
    assert_eq!(node.verdict(transaction_from(BOB, 1)).await, "stream-capacity-exceeded");
    assert_eq!(node.streams.state_digest(), digest, "a refusal changes nothing");
    assert_eq!(node.verdict(transaction_from(ALICE, 2)).await, "advance");
    assert_eq!(node.reserve_range(1).await, 0..=0, "the sender table has its own limit");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn verdicts_do_not_depend_on_timestamps(
        // Each arrival is (sequence, content, ahead_ms, lifetime_ms).
        arrivals in proptest::collection::vec((0u64..80, 0u8..2, 0u64..3_000, 1_000u64..6_000_000), 1..40),
    ) {
        // Two nodes admit the same arrivals: one with random timestamps, and one with a constant timestamp.
        // The digest covers the timestamp, so a repeated arrival keeps its first one, or it would be a fork.
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            let varied_node = TestNode::start().await;
            let constant_node = TestNode::start().await;
            let alice = signer_of(ALICE);
            let destination = receiver().account();
            let mut validities = std::collections::BTreeMap::new();
            for (sequence, content, ahead_ms, lifetime_ms) in arrivals {
                let proposed = (NOW.plus_ms(ahead_ms), lifetime_ms);
                let validity = *validities.entry((sequence, content)).or_insert(proposed);
                let sign_with = |validity| sign(&alice, destination, Class::E2e, sequence, content, validity);
                let varied_verdict = varied_node.verdict(sign_with(validity)).await;
                let constant_verdict = constant_node.verdict(sign_with(VALIDITY)).await;
                prop_assert_eq!(varied_verdict, constant_verdict);
            }
            Ok(())
        })?;
    }
}

#[tokio::test]
async fn a_copy_under_another_delegation_is_a_replay() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(transaction_from(ALICE, 5)).await, "first");
    let renewed =
        fixtures::signer_expiring_at(ALICE, DELEGATEE, fixtures::NOW, fixtures::NETWORK, fixtures::CRYPTO);
    assert_eq!(node.verdict(transaction(&renewed, 5, CONTENT)).await, "replay");
}
