//! Tests the quarantine of peers with unusable records, and the removal of idle peers.

use super::*;

#[tokio::test]
async fn a_damaged_record_quarantines_its_peer_until_just_past_the_horizon() {
    let mut node = Node::start().await;
    // A timestamp at the maximum skew keeps this message fresh for the whole horizon.
    let captured = Message { stamped: WallMs(START_MS + MAX_SKEW_MS), ..node.message(ALICE, 5) };
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    assert_eq!(node.receive(BOB, 5).await, "accept");
    run_until_idle().await;
    node.damage_record(ALICE);
    node.restart().await;
    assert_eq!(node.receive(ALICE, 6).await, "quarantined");
    assert_eq!(node.receive(BOB, 6).await, "accept", "other peers are unaffected");
    node.advance_ms(HORIZON_MS);
    assert_eq!(verdict(&node.guard.judge(captured).await), "quarantined", "the message is still fresh");
    node.advance_ms(1);
    assert_eq!(verdict(&node.guard.judge(captured).await), "stale");
    assert_eq!(node.receive(ALICE, 7).await, "accept", "its record is rewritten");
    run_until_idle().await;
    node.restart().await;
    assert_eq!(node.receive(ALICE, 7).await, "floor");
    assert_eq!(node.receive(ALICE, 8).await, "accept");
}

#[tokio::test]
async fn a_missing_record_quarantines_its_peer_again_at_each_restart() {
    let mut node = Node::start().await;
    node.receive(ALICE, 5).await;
    run_until_idle().await;
    node.machine.delete(&peer_record_path(ALICE));
    node.restart().await;
    // Restart just before the first quarantine ends. The second one then lasts a whole horizon again.
    node.advance_ms(HORIZON_MS - 1);
    node.restart().await;
    node.advance_ms(HORIZON_MS);
    assert_eq!(node.receive(ALICE, 6).await, "quarantined");
    node.advance_ms(1);
    assert_eq!(node.receive(ALICE, 6).await, "accept");
}

#[tokio::test]
async fn a_legacy_record_quarantines_its_peer_and_sets_no_floor() {
    let mut node = Node::start_with(GuardConfig { semantics: LEGACY_VERSION, ..config(Bugs::NONE) }).await;
    node.receive(ALICE, HIGH_SEQUENCE).await;
    run_until_idle().await;
    node.config.semantics = SEMANTICS;
    node.restart().await;
    assert_eq!(node.receive(ALICE, HIGH_SEQUENCE + 1).await, "quarantined");
    node.advance_ms(HORIZON_MS + 1);
    assert_eq!(node.receive(ALICE, 1).await, "accept", "the old number does not count");
    // The accepted message has replaced the legacy record.
    run_until_idle().await;
    node.restart().await;
    assert_eq!(node.receive(ALICE, 1).await, "floor");
    assert_eq!(node.receive(ALICE, 2).await, "accept");
}

#[tokio::test]
async fn a_record_of_an_unknown_version_blocks_its_peer_and_is_kept() {
    let mut node = Node::start().await;
    assert_eq!(node.receive(ALICE, 1).await, "accept");
    run_until_idle().await;
    // To a release with another version, the record is unsupported, however much time passes.
    node.config.semantics = UNKNOWN_VERSION;
    node.restart().await;
    let stored = node.machine.content(&peer_record_path(ALICE));
    // Each round waits long enough for an idle peer to be removed, and restarts.
    for _ in 0..3 {
        assert_eq!(node.receive(ALICE, 2).await, "unsupported");
        node.advance_ms(MAX_PEER_AGE_MS);
        node.guard.clean_up().await.unwrap();
        run_until_idle().await;
        node.restart().await;
    }
    assert_eq!(node.machine.content(&peer_record_path(ALICE)), stored, "its record is left alone");
    // The release that wrote the record can still use it.
    node.config.semantics = SEMANTICS;
    node.restart().await;
    assert_eq!(node.receive(ALICE, 1).await, "floor");
    assert_eq!(node.receive(ALICE, 2).await, "accept");
}

#[tokio::test]
async fn an_idle_peer_is_removed_after_an_hour_despite_refused_messages() {
    let mut node = Node::start().await;
    node.receive(ALICE, 5).await;
    // Replays arrive every minute, until 1 ms before the hour. They do not reset the idle time.
    for _ in 0..59 {
        node.advance_ms(60_000);
        assert_eq!(node.receive(ALICE, 5).await, "replay");
    }
    node.advance_ms(59_999);
    node.guard.clean_up().await.unwrap();
    assert_eq!(node.receive(ALICE, 5).await, "replay");
    node.advance_ms(1);
    node.guard.clean_up().await.unwrap();
    run_until_idle().await;
    assert_eq!(node.stored_record(ALICE), None);
    assert_eq!(node.receive(ALICE, 5).await, "accept", "a real replay would be stale by now");
}

#[tokio::test]
async fn an_arriving_message_triggers_the_removal_of_idle_peers() {
    let mut node = Node::start().await;
    node.receive(ALICE, 5).await;
    node.advance_ms(MAX_PEER_AGE_MS);
    node.receive(BOB, 1).await;
    let forgotten = node.take_reports().into_iter().filter(|event| event.kind() == GuardKind::Forgotten);
    assert_eq!(forgotten.count(), 1);
}

#[tokio::test]
async fn a_quarantined_peer_is_not_removed() {
    // This is the shortest peer age that the guard allows.
    let limits = Limits { max_peer_age_ms: HORIZON_MS + 1, ..Limits::DEFAULT };
    let node = Node::start_with(GuardConfig { limits, ..config(Bugs::NONE) }).await;
    // Peers now declare their kind of counter, so that a change of regime is noticed.
    let mut node = Node { asks_for_counter: true, ..node };
    let captured = Message { stamped: WallMs(START_MS + MAX_SKEW_MS), ..node.message(ALICE, 5) };
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    // Shortly before Alice counts as idle, she declares a durable counter, which quarantines her.
    node.advance_ms(HORIZON_MS - 1_000);
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
    // The peer is now older than the maximum peer age, but its quarantine has only just begun.
    node.advance_ms(2_000);
    node.guard.clean_up().await.unwrap();
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
}

#[tokio::test]
async fn time_in_quarantine_does_not_count_as_idle() {
    let mut node = Node { asks_for_counter: true, ..Node::start().await };
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
    node.advance_ms(HORIZON_MS + MAX_PEER_AGE_MS);
    node.guard.clean_up().await.unwrap();
    assert_eq!(node.guard.counters().active_peers, 1);
    node.advance_ms(1);
    node.guard.clean_up().await.unwrap();
    assert_eq!(node.guard.counters().active_peers, 0);
}

#[tokio::test]
async fn open_rejects_a_peer_age_within_the_horizon() {
    let limits = Limits { max_peer_age_ms: HORIZON_MS, ..Limits::DEFAULT };
    let machine = TestMachine::new();
    let opened =
        Guard::open(&machine.host(), store_root(), GuardConfig { limits, ..config(Bugs::NONE) }).await;
    assert!(matches!(opened, Err(OpenError::Limits(_))));
    assert_eq!(machine.take_disk_log(), Vec::<String>::new());
}
