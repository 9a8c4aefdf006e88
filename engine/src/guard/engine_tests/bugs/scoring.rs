//! Injected bugs that lower an innocent peer's reputation.

use super::*;

#[tokio::test]
async fn scoring_a_local_fault_bans_an_innocent_peer() {
    let standing_after_failed_flush = async |bugs| {
        let node = start(bugs).await;
        node.fail_next_flush();
        node.receive(ALICE, 5).await;
        node.guard.standing(&ALICE)
    };
    assert_symptom(
        Bug::LocalFaultScored,
        standing_after_failed_flush,
        Expected { with_bug: Standing::Banned, without_bug: Standing::Good },
    )
    .await;
}

#[tokio::test]
async fn scoring_a_late_message_bans_an_innocent_peer() {
    let standing_after_late_message = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 11).await;
        node.restart().await;
        // The floor is now 11, so this is refused although it may be an honest, reordered message.
        node.receive(ALICE, 10).await;
        node.guard.standing(&ALICE)
    };
    assert_symptom(
        Bug::UncertainReplayScored,
        standing_after_late_message,
        Expected { with_bug: Standing::Banned, without_bug: Standing::Good },
    )
    .await;
}

#[tokio::test]
async fn scoring_stale_messages_bans_an_innocent_peer() {
    let standing_after_stale_messages = async |bugs| {
        let node = start(bugs).await;
        // The bug scores each as an invalid signature, and four of those cause a ban.
        for sequence in 1..=4 {
            let stamped = WallMs(START_MS - MAX_AGE_MS - 1);
            let _ = node.guard.judge(Message { stamped, ..node.message(ALICE, sequence) }).await;
        }
        node.guard.standing(&ALICE)
    };
    assert_symptom(
        Bug::StaleScored,
        standing_after_stale_messages,
        Expected { with_bug: Standing::Banned, without_bug: Standing::Good },
    )
    .await;
}
