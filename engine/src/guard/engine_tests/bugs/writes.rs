//! Tests the injected bugs that affect how records become durable: a write stays in a buffer of the process,
//! a failed write is mishandled, or peers do not share a flush.

use super::*;

#[tokio::test]
async fn a_buffered_acceptance_is_lost_in_a_restart() {
    let replay_after_restart = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 5).await;
        node.restart().await;
        node.receive(ALICE, 5).await
    };
    assert_symptom(
        Bug::AcceptedFromBuffer,
        replay_after_restart,
        Expected { with_bug: "accept", without_bug: "floor" },
    )
    .await;
}

#[tokio::test]
async fn a_buffered_lease_is_lost_in_a_restart() {
    let first_issued_after_restart = async |bugs| {
        let mut node = start(bugs).await;
        node.issue(1).await;
        node.restart().await;
        node.issue(1).await.0
    };
    assert_symptom(
        Bug::IssuedFromBuffer,
        first_issued_after_restart,
        Expected { with_bug: 1, without_bug: 1_001 },
    )
    .await;
}

#[tokio::test]
async fn failed_writes_are_accepted_or_remembered() {
    let scenario = async |bugs| {
        let node = start(bugs).await;
        node.fail_next_flush();
        let first_copy = node.receive(ALICE, 5).await;
        // Only one flush fails, so the retry can be stored.
        let retry = node.receive(ALICE, 5).await;
        (first_copy, retry)
    };
    let correct = ("not-durable", "accept");
    assert_symptom(
        Bug::FailedWriteAccepted,
        scenario,
        Expected { with_bug: ("accept", "replay"), without_bug: correct },
    )
    .await;
    assert_symptom(
        Bug::FailedWriteRemembered,
        scenario,
        Expected { with_bug: ("not-durable", "replay"), without_bug: correct },
    )
    .await;
}

#[tokio::test]
async fn one_flush_at_a_time_makes_every_peer_wait_for_all_others() {
    let scenario = async |bugs| {
        let node = start(bugs).await;
        // Discard the operations of the startup.
        node.machine.take_disk_log();
        let judgements = (0..50).map(|peer| node.guard.judge(node.message(Did([peer; 20]), 1)));
        futures_util::future::join_all(judgements).await;
        run_until_idle().await;
        let log = node.machine.take_disk_log();
        // Each batch flushes the directory once. With shared commits, two batches are enough.
        log.iter().filter(|operation| operation.starts_with("flush directory")).count() > 2
    };
    assert_symptom(Bug::OneFlushAtATime, scenario, Expected { with_bug: true, without_bug: false }).await;
}
