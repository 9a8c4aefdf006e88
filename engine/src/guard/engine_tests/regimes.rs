//! Tests the migration of peers from in-memory counters to durable ones.

use super::*;
use crate::guard::record::Row;

/// A node that asks each connection for its kind of counter, which enables the regime checks.
async fn start_asking_for_counter() -> Node {
    Node { asks_for_counter: true, ..Node::start().await }
}

#[tokio::test]
async fn a_migrating_peer_is_quarantined_once_and_its_floor_is_reset() {
    let mut node = start_asking_for_counter().await;
    // Alice sends from her in-memory counter. Declaring a durable one then discards that sequence.
    let captured = node.message(ALICE, HIGH_SEQUENCE);
    assert_eq!(node.receive(ALICE, HIGH_SEQUENCE).await, "accept");
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
    run_until_idle().await;
    assert_eq!(
        node.stored_record(ALICE),
        Some(Row::Current {
            regime: Regime::Migrates,
            highest: Sequence(0),
            stamped_before: WallMs(START_MS + 1)
        })
    );
    // The quarantine outlasts the captured message, so the new counter can safely start at 1.
    node.advance_ms(HORIZON_MS);
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
    node.advance_ms(1);
    assert_eq!(node.receive(ALICE, 1).await, "unproven", "time alone proves nothing");
    assert_eq!(verdict(&node.guard.judge(captured).await), "stale");
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "accept");
    assert_eq!(node.receive_declaring_durable(ALICE, 2).await, "accept");
    assert_eq!(
        node.receive(ALICE, 3).await,
        "unproven",
        "a connection without a durable counter does not reset the peer"
    );
    // The migration is stored, so a restart causes no second quarantine.
    node.restart().await;
    assert_eq!(node.receive_declaring_durable(ALICE, 2).await, "floor");
    assert_eq!(node.receive_declaring_durable(ALICE, 3).await, "accept");
}

#[tokio::test]
async fn a_restart_restarts_the_quarantine() {
    let mut node = start_asking_for_counter().await;
    node.receive_declaring_durable(ALICE, 1).await;
    run_until_idle().await;
    // Restart 1 ms before the quarantine would end. It then lasts its full length again.
    node.advance_ms(HORIZON_MS);
    node.restart().await;
    node.advance_ms(HORIZON_MS);
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
    node.advance_ms(1);
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "accept");
}

#[tokio::test]
async fn a_peer_with_only_a_damaged_record_can_migrate() {
    let mut node = start_asking_for_counter().await;
    node.receive(ALICE, 7).await;
    run_until_idle().await;
    node.damage_record(ALICE);
    node.restart().await;
    // Wait out the quarantine for the damage. The migration then starts a second one.
    node.advance_ms(HORIZON_MS + 1);
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
    run_until_idle().await;
    assert_eq!(
        node.stored_record(ALICE),
        Some(Row::Current { regime: Regime::Migrates, highest: Sequence(0), stamped_before: WallMs(0) })
    );
    node.advance_ms(HORIZON_MS + 1);
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "accept");
}

#[tokio::test]
async fn a_migration_that_cannot_be_stored_has_no_effect() {
    let mut node = start_asking_for_counter().await;
    node.receive(ALICE, 7).await;
    run_until_idle().await;
    node.fail_next_flush();
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "not-durable");
    assert_eq!(node.receive(ALICE, 8).await, "accept", "the peer is unchanged");
    node.restart().await;
    assert_eq!(node.receive(ALICE, 8).await, "floor");
}

#[tokio::test]
async fn an_idle_peer_keeps_its_regime_and_loses_its_floor() {
    let mut node = start_asking_for_counter().await;
    // Alice completes her migration with sequence 9, and then stays idle until the cleanup makes her dormant.
    node.receive_declaring_durable(ALICE, 1).await;
    node.advance_ms(HORIZON_MS + 1);
    node.receive_declaring_durable(ALICE, 9).await;
    node.advance_ms(MAX_PEER_AGE_MS);
    node.guard.clean_up().await.unwrap();
    node.restart().await;
    assert_eq!(
        node.stored_record(ALICE),
        Some(Row::Current { regime: Regime::Durable, highest: Sequence(0), stamped_before: WallMs(0) })
    );
    assert_eq!(node.receive(ALICE, 1).await, "unproven");
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "accept");
}

#[tokio::test]
async fn no_migration_starts_if_peers_are_not_asked() {
    // This node does not ask for the kind of counter, so it ignores the declaration.
    let node = Node::start().await;
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "accept");
    assert_eq!(node.receive(ALICE, 2).await, "accept");
}

#[tokio::test]
async fn a_connection_that_is_not_asked_keeps_the_declared_counter() {
    for is_migration_complete in [false, true] {
        let mut node = start_asking_for_counter().await;
        node.receive_declaring_durable(ALICE, 1).await;
        node.advance_ms(HORIZON_MS + 1);
        if is_migration_complete {
            assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "accept");
        }
        let unasked = Message { shown: None, ..node.message(ALICE, 2) };
        assert_eq!(verdict(&node.guard.judge(unasked).await), "accept");
        assert_eq!(node.receive(ALICE, 3).await, "unproven");
        node.restart().await;
        assert_eq!(node.receive_declaring_durable(ALICE, 2).await, "floor");
        assert_eq!(node.receive_declaring_durable(ALICE, 3).await, "accept");
    }
}

#[tokio::test]
async fn an_unasked_message_and_a_clock_step_do_not_lower_the_floor() {
    for restarts in [false, true] {
        let mut node = start_asking_for_counter().await;
        complete_migration(&mut node, ALICE).await;
        let stamped = WallMs(node.now_ms + MAX_SKEW_MS - 1_000);
        let mut captured = Vec::new();
        for (sequence, shown) in [(2, Some(Shown::Durable)), (3, Some(Shown::Durable)), (4, None)] {
            let message = Message { stamped, shown, ..node.message(ALICE, sequence) };
            assert_eq!(verdict(&node.guard.judge(message).await), "accept");
            captured.push(Message { shown: Some(Shown::Durable), ..message });
        }
        if restarts {
            node.restart().await;
        }
        node.advance_ms(HORIZON_MS + 1_000);
        node.machine.set_wall(WallMs(node.now_ms - 3_000));
        for replay in captured {
            assert_eq!(verdict(&node.guard.judge(replay).await), if restarts { "floor" } else { "replay" });
        }
    }
}

#[tokio::test]
async fn a_sequence_with_a_padded_varint_is_a_floor_like_any_other() {
    let mut node = start_asking_for_counter().await;
    // Release 0.1.12 wrote this after an unasked message with sequence 4.
    node.put_record(&ALICE.to_string(), vec![1, Regime::Durable as u8, 0x84, 0]);
    node.restart().await;
    node.advance_ms(HORIZON_MS + 1);
    assert_eq!(node.receive_declaring_durable(ALICE, 4).await, "floor");
    assert_eq!(node.receive_declaring_durable(ALICE, 5).await, "accept");
}

#[tokio::test]
async fn a_peer_that_was_rolled_back_unasked_is_served_once_it_has_been_idle() {
    let mut node = start_asking_for_counter().await;
    complete_migration(&mut node, ALICE).await;
    node.guard.judge(Message { shown: None, ..node.message(ALICE, HIGH_SEQUENCE) }).await.unwrap();
    node.restart().await;
    node.advance_ms(MAX_PEER_AGE_MS - 1);
    assert_eq!(node.receive_declaring_durable(ALICE, 2).await, "floor");
    node.advance_ms(60_000);
    assert_eq!(node.receive_declaring_durable(ALICE, 2).await, "accept");
}

#[tokio::test]
async fn no_migration_starts_through_a_relay() {
    let node = start_asking_for_counter().await;
    let signer = KeyPair::from_seed(&[1; 32]);
    let header = (Sequence(1), WallMs(START_MS));
    let envelope =
        Envelope::sign(&signer, header, (PAYLOAD_KIND, "".into()), NetworkId(1), Crypto::KeyedHash);
    // Bob relays another signer's message. His connection declares (`shown`) his own durable counter, which
    // proves nothing about the signer's.
    let relay = Connection { peer: BOB, shown: Some(Shown::Durable) };
    assert_eq!(verdict(&node.guard.receive(&envelope, relay).await), "accept");
}

/// A node with room for one active peer and one dormant peer.
async fn start_with_small_table() -> Node {
    let mut node = start_asking_for_counter().await;
    node.config.limits.max_peers = 1;
    reopen_with_small_table(&mut node).await;
    node
}

/// Restarts the node with room for one dormant peer.
async fn reopen_with_small_table(node: &mut Node) {
    run_until_idle().await;
    node.machine.crash();
    node.config.max_dormant_peers = 1;
    let host = node.machine.host();
    node.guard = Guard::open(&host, store_root(), node.config).await.unwrap();
}

/// Makes all peers idle, even quarantined ones. The cleanup keeps those that declared a durable counter as dormant peers.
async fn clean_up_after_max_peer_age(node: &mut Node) {
    node.advance_ms(HORIZON_MS + 1 + MAX_PEER_AGE_MS);
    node.guard.clean_up().await.unwrap();
    run_until_idle().await;
}

/// Declares a durable counter, waits out the quarantine, and has a first message accepted.
async fn complete_migration(node: &mut Node, peer: Did) {
    assert_eq!(node.receive_declaring_durable(peer, 1).await, "quarantined");
    node.advance_ms(HORIZON_MS + 1);
    assert_eq!(node.receive_declaring_durable(peer, 1).await, "accept");
}

/// The identities of peers that have never sent a message.
const NEW_KEYS: [Did; 3] = [Did([0; 20]), Did([1; 20]), Did([2; 20])];

#[tokio::test]
async fn fresh_keys_neither_lock_out_newcomers_nor_displace_a_proven_regime() {
    let mut node = start_with_small_table().await;
    complete_migration(&mut node, ALICE).await;
    // Each new key takes the active entry and declares a durable counter, but has nothing accepted.
    let [.., last_new_key] = NEW_KEYS;
    for new_key in NEW_KEYS {
        clean_up_after_max_peer_age(&mut node).await;
        // Restart as well: records do not store which peers are dormant, so the guard must work that out
        // again without losing Alice's entry.
        reopen_with_small_table(&mut node).await;
        assert_eq!(node.receive_declaring_durable(new_key, 1).await, "quarantined");
    }
    clean_up_after_max_peer_age(&mut node).await;
    // The last new key was evicted, and Alice keeps the only dormant entry.
    assert_eq!(node.stored_record(last_new_key), None);
    assert_eq!(node.receive(ALICE, 2).await, "unproven");
    let counters = node.guard.counters();
    assert_eq!(counters.active_peers, 0);
    assert_eq!(counters.dormant_peers, 1);
    assert_eq!(counters.refused["unproven"], 1);
}

#[tokio::test]
async fn the_longest_idle_regime_is_evicted_and_its_peer_counts_as_new() {
    let mut node = start_with_small_table().await;
    for peer in [BOB, ALICE] {
        complete_migration(&mut node, peer).await;
        clean_up_after_max_peer_age(&mut node).await;
    }
    assert_eq!(node.receive(ALICE, 2).await, "unproven");
    // Bob was idle for longer and was evicted, so he may use an in-memory counter again.
    assert_eq!(node.receive(BOB, 2).await, "accept");
    // Bob now has the only active entry.
    assert_eq!(node.receive_declaring_durable(ALICE, 2).await, "full", "a returning peer needs room");
}

#[tokio::test]
async fn a_rare_sender_serves_its_quarantine_only_once() {
    let mut node = start_with_small_table().await;
    assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
    clean_up_after_max_peer_age(&mut node).await;
    // Alice is dormant now. A failed write leaves her so, and her retry needs no second quarantine.
    node.fail_next_flush();
    assert_eq!(node.receive_declaring_durable(ALICE, 2).await, "not-durable");
    assert_eq!(node.guard.counters().dormant_peers, 1);
    assert_eq!(node.receive_declaring_durable(ALICE, 2).await, "accept");
    let counters = node.guard.counters();
    assert_eq!(counters.active_peers, 1);
    assert_eq!(counters.accepted, 1);
    assert_eq!(counters.failed_batches, 1);
}
