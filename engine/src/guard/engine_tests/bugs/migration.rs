//! Injected bugs in a peer's migration from an in-memory counter to a durable one.

use super::*;

#[tokio::test]
async fn trusting_a_new_peers_counter_skips_the_quarantine() {
    let new_peer = async |bugs| {
        start_asking_for_counter(bugs).await.receive_declaring_durable(ALICE, HIGH_SEQUENCE).await
    };
    assert_symptom(Bug::NewPeerProven, new_peer, Expected { with_bug: "accept", without_bug: "quarantined" })
        .await;
}

#[tokio::test]
async fn wait_ends_at_restart_cuts_the_quarantine_short() {
    let restart_in_quarantine = async |bugs| {
        let mut node = start_asking_for_counter(bugs).await;
        node.receive_declaring_durable(ALICE, 1).await;
        restart_when_idle(&mut node).await;
        node.receive_declaring_durable(ALICE, 1).await
    };
    assert_symptom(
        Bug::WaitEndsAtRestart,
        restart_in_quarantine,
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
}

/// A node at which Alice has migrated from a high sequence, and her quarantine has just ended. The node has
/// restarted during the quarantine, so its state of Alice comes from her stored record.
async fn node_after_migration_quarantine(bugs: Bugs) -> Node {
    let mut node = start_asking_for_counter(bugs).await;
    node.receive(ALICE, HIGH_SEQUENCE).await;
    node.receive_declaring_durable(ALICE, 1).await;
    restart_when_idle(&mut node).await;
    node.advance_ms(HORIZON_MS + 1);
    node
}

#[tokio::test]
async fn keeping_the_old_floor_refuses_the_new_counter() {
    assert_symptom(
        Bug::OldCounterJudgesNew,
        async |bugs| node_after_migration_quarantine(bugs).await.receive_declaring_durable(ALICE, 1).await,
        Expected { with_bug: "floor", without_bug: "accept" },
    )
    .await;
}

#[tokio::test]
async fn proven_by_time_accepts_a_connection_without_a_durable_counter() {
    assert_symptom(
        Bug::ProvenByTime,
        async |bugs| node_after_migration_quarantine(bugs).await.receive(ALICE, 1).await,
        Expected { with_bug: "accept", without_bug: "unproven" },
    )
    .await;
}

#[tokio::test]
async fn forgetting_a_downgraded_peer_admits_a_replay() {
    // Sequence 1 arrives three times. The first copy starts the migration, and the second is accepted after
    // the quarantine. The third is a replay over a connection that declares no durable counter. The bug then
    // discards the peer's state, and accepts the replay as a new peer's message.
    let replay_without_durable_counter = async |bugs| {
        let mut node = start_asking_for_counter(bugs).await;
        node.receive_declaring_durable(ALICE, 1).await;
        node.advance_ms(HORIZON_MS + 1);
        node.receive_declaring_durable(ALICE, 1).await;
        node.receive(ALICE, 1).await
    };
    assert_symptom(
        Bug::ForgetsUnprovenPeer,
        replay_without_durable_counter,
        Expected { with_bug: "accept", without_bug: "unproven" },
    )
    .await;
}
