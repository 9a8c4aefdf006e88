//! Tests the quarantine of peers with unusable records, and the removal of idle peers.

use super::*;

fn damage(node: &Node, peer: Did) {
    node.machine.put(&record_path(&root(), record_of(peer)), b"damaged");
}

#[tokio::test]
async fn a_damaged_record_quarantines_its_peer_until_just_past_the_horizon() {
    let mut node = Node::start().await;
    let captured = Message { stamped: WallMs(BEGIN_MS + 300_000), ..node.message(ALICE, 5) };
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    assert_eq!(node.receives(BOB, 5).await, "accept");
    settle().await;
    damage(&node, ALICE);
    node.restart().await;
    assert_eq!(node.receives(ALICE, 6).await, "quarantined");
    assert_eq!(node.receives(BOB, 6).await, "accept", "others do not wait");
    node.wait_ms(HORIZON_MS);
    assert_eq!(verdict(&node.guard.judge(captured).await), "quarantined", "it is fresh for this instant");
    node.wait_ms(1);
    assert_eq!(verdict(&node.guard.judge(captured).await), "stale");
    assert_eq!(node.receives(ALICE, 7).await, "accept", "its record is rewritten");
    settle().await;
    node.restart().await;
    assert_eq!(node.receives(ALICE, 7).await, "floor");
    assert_eq!(node.receives(ALICE, 8).await, "accept");
}

#[tokio::test]
async fn a_missing_record_quarantines_its_peer_again_at_each_restart() {
    let mut node = Node::start().await;
    node.receives(ALICE, 5).await;
    settle().await;
    node.machine.delete(&record_path(&root(), record_of(ALICE)));
    node.restart().await;
    node.wait_ms(HORIZON_MS - 1);
    node.restart().await;
    node.wait_ms(HORIZON_MS);
    assert_eq!(node.receives(ALICE, 6).await, "quarantined");
    node.wait_ms(1);
    assert_eq!(node.receives(ALICE, 6).await, "accept");
}

#[tokio::test]
async fn a_legacy_record_quarantines_its_peer_and_an_unknown_version_blocks_it() {
    let mut node = Node::start_with(GuardConfig { semantics: 0, ..config(Bugs::NONE) }).await;
    node.receives(ALICE, 15_915).await;
    settle().await;
    node.config.semantics = SEMANTICS;
    node.restart().await;
    assert_eq!(node.receives(ALICE, 15_916).await, "quarantined");
    node.wait_ms(HORIZON_MS + 1);
    assert_eq!(node.receives(ALICE, 1).await, "accept", "the old number does not count");

    settle().await;
    node.config.semantics = 9_999;
    node.restart().await;
    let stored = node.machine.content(&record_path(&root(), record_of(ALICE)));
    for _ in 0..3 {
        assert_eq!(node.receives(ALICE, 2).await, "unsupported");
        node.wait_ms(3_600_000);
        node.guard.clean_up().await.unwrap();
        settle().await;
        node.restart().await;
    }
    assert_eq!(
        node.machine.content(&record_path(&root(), record_of(ALICE))),
        stored,
        "its record is left alone"
    );
    node.config.semantics = SEMANTICS;
    node.restart().await;
    assert_eq!(node.receives(ALICE, 1).await, "floor");
    assert_eq!(node.receives(ALICE, 2).await, "accept");
}

#[tokio::test]
async fn an_idle_peer_is_removed_after_an_hour_despite_refused_messages() {
    let mut node = Node::start().await;
    node.receives(ALICE, 5).await;
    for _ in 0..59 {
        node.wait_ms(60_000);
        assert_eq!(node.receives(ALICE, 5).await, "replay");
    }
    node.wait_ms(59_999);
    node.guard.clean_up().await.unwrap();
    assert_eq!(node.receives(ALICE, 5).await, "replay");
    node.wait_ms(1);
    node.guard.clean_up().await.unwrap();
    settle().await;
    assert_eq!(node.stored(ALICE), None);
    assert_eq!(node.receives(ALICE, 5).await, "accept", "whatever was captured is stale by now");
}

#[tokio::test]
async fn an_arriving_message_triggers_the_removal_of_idle_peers() {
    let mut node = Node::start().await;
    node.receives(ALICE, 5).await;
    node.wait_ms(3_600_000);
    node.receives(BOB, 1).await;
    let forgotten = node.take_reports().into_iter().filter(|event| event.kind() == GuardKind::Forgotten);
    assert_eq!(forgotten.count(), 1);
}

#[tokio::test]
async fn a_quarantined_peer_is_not_removed() {
    let limits = Limits { max_peer_age_ms: HORIZON_MS + 1, ..Limits::DEFAULT };
    let node = Node::start_with(GuardConfig { limits, ..config(Bugs::NONE) }).await;
    let mut node = Node { regimes: true, ..node };
    let captured = Message { stamped: WallMs(BEGIN_MS + 300_000), ..node.message(ALICE, 5) };
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    node.wait_ms(HORIZON_MS - 1_000);
    assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
    node.wait_ms(2_000);
    node.guard.clean_up().await.unwrap();
    assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
}

#[tokio::test]
async fn open_rejects_a_peer_age_within_the_horizon() {
    let limits = Limits { max_peer_age_ms: HORIZON_MS, ..Limits::DEFAULT };
    let machine = TestMachine::new();
    let opened = Guard::open(&machine.host(), root(), GuardConfig { limits, ..config(Bugs::NONE) }).await;
    assert!(matches!(opened, Err(OpenError::Limits(_))));
    assert_eq!(machine.take_log(), Vec::<String>::new());
}
