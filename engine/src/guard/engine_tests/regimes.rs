//! Tests the migration of peers from in-memory counters to durable ones.

use super::*;
use crate::guard::record::Row;

async fn start() -> Node {
    Node { regimes: true, ..Node::start().await }
}

#[tokio::test]
async fn a_migrating_peer_is_quarantined_once_and_its_floor_is_reset() {
    let mut node = start().await;
    let captured = node.message(ALICE, 15_915);
    assert_eq!(node.receives(ALICE, 15_915).await, "accept");
    assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
    settle().await;
    assert_eq!(node.stored(ALICE), Some(Row::Current { regime: Regime::Migrates, highest: Sequence(0) }));
    node.wait_ms(HORIZON_MS);
    assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
    node.wait_ms(1);
    assert_eq!(node.receives(ALICE, 1).await, "unproven", "time alone proves nothing");
    assert_eq!(verdict(&node.guard.judge(captured).await), "stale");
    assert_eq!(node.receives_proven(ALICE, 1).await, "accept");
    assert_eq!(node.receives_proven(ALICE, 2).await, "accept");
    assert_eq!(
        node.receives(ALICE, 3).await,
        "unproven",
        "a connection without a durable counter does not reset the peer"
    );
    node.restart().await;
    assert_eq!(node.receives_proven(ALICE, 2).await, "floor");
    assert_eq!(node.receives_proven(ALICE, 3).await, "accept");
}

#[tokio::test]
async fn a_restart_restarts_the_quarantine() {
    let mut node = start().await;
    node.receives_proven(ALICE, 1).await;
    settle().await;
    node.wait_ms(HORIZON_MS);
    node.restart().await;
    node.wait_ms(HORIZON_MS);
    assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
    node.wait_ms(1);
    assert_eq!(node.receives_proven(ALICE, 1).await, "accept");
}

#[tokio::test]
async fn a_peer_with_only_a_damaged_record_can_migrate() {
    let mut node = start().await;
    node.receives(ALICE, 7).await;
    settle().await;
    node.machine.put(&record_path(&root(), record_of(ALICE)), b"damaged");
    node.restart().await;
    node.wait_ms(HORIZON_MS + 1);
    assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
    settle().await;
    assert_eq!(node.stored(ALICE), Some(Row::Current { regime: Regime::Migrates, highest: Sequence(0) }));
    node.wait_ms(HORIZON_MS + 1);
    assert_eq!(node.receives_proven(ALICE, 1).await, "accept");
}

#[tokio::test]
async fn a_migration_that_cannot_be_stored_has_no_effect() {
    let mut node = start().await;
    node.receives(ALICE, 7).await;
    settle().await;
    node.machine.fail("flush", "", DiskErrorKind::Io);
    assert_eq!(node.receives_proven(ALICE, 1).await, "not-durable");
    assert_eq!(node.receives(ALICE, 8).await, "accept", "the peer is unchanged");
    node.restart().await;
    assert_eq!(node.receives(ALICE, 8).await, "floor");
}

#[tokio::test]
async fn an_idle_peer_keeps_its_regime_and_loses_its_floor() {
    let mut node = start().await;
    node.receives_proven(ALICE, 1).await;
    node.wait_ms(HORIZON_MS + 1);
    node.receives_proven(ALICE, 9).await;
    node.wait_ms(3_600_000);
    node.guard.clean_up().await.unwrap();
    node.restart().await;
    assert_eq!(node.stored(ALICE), Some(Row::Current { regime: Regime::Durable, highest: Sequence(0) }));
    assert_eq!(node.receives(ALICE, 1).await, "unproven");
    assert_eq!(node.receives_proven(ALICE, 1).await, "accept");
}

#[tokio::test]
async fn no_migration_starts_without_regimes_or_through_a_relay() {
    let node = Node::start().await;
    assert_eq!(node.receives_proven(ALICE, 1).await, "accept");
    assert_eq!(node.receives(ALICE, 2).await, "accept");

    let node = start().await;
    let alice = KeyPair::from_seed(&[1; 32]);
    let header = (Sequence(1), WallMs(BEGIN_MS));
    let envelope = Envelope::sign(&alice, header, (1, "".into()), NetworkId(1), Crypto::KeyedHash);
    let relay = Connection { peer: BOB, shown: Some(Shown::Durable) };
    assert_eq!(verdict(&node.guard.receive(&envelope, relay).await), "accept");
}

/// A node with room for one active peer and one dormant peer.
async fn start_small() -> Node {
    let mut node = start().await;
    node.config.limits.max_peers = 1;
    reopen_small(&mut node).await;
    node
}

async fn reopen_small(node: &mut Node) {
    settle().await;
    node.machine.crash();
    node.guard = Guard::open_with_dormant_limit(&node.machine.host(), root(), node.config, 1).await.unwrap();
}

async fn let_all_fall_idle(node: &mut Node) {
    node.wait_ms(3_600_000);
    node.guard.clean_up().await.unwrap();
    settle().await;
}

async fn prove(node: &mut Node, peer: Did) {
    assert_eq!(node.receives_proven(peer, 1).await, "quarantined");
    node.wait_ms(HORIZON_MS + 1);
    assert_eq!(node.receives_proven(peer, 1).await, "accept");
}

#[tokio::test]
async fn fresh_keys_neither_lock_out_newcomers_nor_displace_a_proven_regime() {
    let mut node = start_small().await;
    prove(&mut node, ALICE).await;
    for number in 0..3 {
        let_all_fall_idle(&mut node).await;
        reopen_small(&mut node).await;
        assert_eq!(node.receives_proven(Did([number; 20]), 1).await, "quarantined");
    }
    let_all_fall_idle(&mut node).await;
    assert_eq!(node.stored(Did([2; 20])), None);
    assert_eq!(node.receives(ALICE, 2).await, "unproven");
    let counters = node.guard.counters();
    assert_eq!((counters.active_peers, counters.dormant_peers, counters.refused["unproven"]), (0, 1, 1));
}

#[tokio::test]
async fn the_longest_idle_regime_is_evicted_and_its_peer_counts_as_new() {
    let mut node = start_small().await;
    for peer in [BOB, ALICE] {
        prove(&mut node, peer).await;
        let_all_fall_idle(&mut node).await;
    }
    assert_eq!(node.receives(ALICE, 2).await, "unproven");
    assert_eq!(node.receives(BOB, 2).await, "accept");
    assert_eq!(node.receives_proven(ALICE, 2).await, "full", "a returning peer needs room");
}

#[tokio::test]
async fn a_rare_sender_serves_its_quarantine_only_once() {
    let mut node = start_small().await;
    assert_eq!(node.receives_proven(ALICE, 1).await, "quarantined");
    let_all_fall_idle(&mut node).await;
    node.machine.fail("flush", "", DiskErrorKind::Io);
    assert_eq!(node.receives_proven(ALICE, 2).await, "not-durable");
    assert_eq!(node.guard.counters().dormant_peers, 1);
    assert_eq!(node.receives_proven(ALICE, 2).await, "accept");
    let counters = node.guard.counters();
    assert_eq!((counters.active_peers, counters.accepted, counters.failed_batches), (1, 1, 1));
}
