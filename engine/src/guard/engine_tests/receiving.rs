//! Tests which messages are accepted or refused, and which peer a refusal penalises.

use super::*;
use crate::guard::conduct::Violation;

fn key_pair(seed: u8) -> KeyPair {
    KeyPair::from_seed(&[seed; 32])
}

fn envelope(from: &KeyPair, sequence: u64) -> Envelope {
    let header = (Sequence(sequence), WallMs(START_MS));
    Envelope::sign(from, header, (PAYLOAD_KIND, "hello".into()), NetworkId(1), Crypto::KeyedHash)
}

/// A connection whose peer declares no kind of counter.
fn connection_from(peer: Did) -> Connection {
    Connection { peer, shown: None }
}

#[tokio::test]
async fn the_first_message_is_served_at_once_and_a_copy_of_it_is_not() {
    let node = Node::start().await;
    assert_eq!(node.receive(ALICE, 1).await, "accept");
    assert_eq!(node.receive(ALICE, 1).await, "replay");
    assert_eq!(node.receive(BOB, 1).await, "accept", "each peer has its own numbers");
    assert_eq!(node.receive(ALICE, 9).await, "accept", "gaps are usual: one counter serves all receivers");
    assert_eq!(node.receive(ALICE, 5).await, "late");
    assert_eq!(node.receive(ALICE, 5).await, "replay");
    // A new peer's floor is 0.
    assert_eq!(node.receive(ALICE, 0).await, "floor");
}

#[tokio::test]
async fn refusals_that_prove_no_misconduct_do_not_lower_the_score() {
    let mut node = Node::start().await;
    // Provoke refusals that prove no misconduct: replays, bad timestamps and a failed write. The score must
    // not change. The tests below cover invalid signatures.
    assert_eq!(node.receive(ALICE, 1).await, "accept");
    for _ in 0..100 {
        assert_eq!(node.receive(ALICE, 1).await, "replay");
    }
    // After a restart, the floor refuses the replay instead of the filter.
    node.restart().await;
    assert_eq!(node.receive(ALICE, 1).await, "floor");
    let message = node.message(ALICE, 2);
    let too_old = START_MS - MAX_AGE_MS - 1;
    let too_far_ahead = START_MS + MAX_SKEW_MS + 1;
    for (stamped, expected) in [(too_old, "stale"), (too_far_ahead, "future")] {
        let result = node.guard.judge(Message { stamped: WallMs(stamped), ..message }).await;
        assert_eq!((verdict(&result), result.unwrap_err().violation), (expected, None));
    }
    node.fail_next_flush();
    assert_eq!(node.receive(ALICE, 2).await, "not-durable");
    assert_eq!(node.guard.standing(&ALICE), Standing::Good);
    assert!(node.take_reports().iter().all(|event| event.kind() != GuardKind::Scored));
}

#[tokio::test]
async fn an_invalid_signature_penalises_the_connected_peer() {
    let node = Node::start().await;
    let alice = key_pair(1);
    let mallory = key_pair(2).public().did();
    // Mallory changes the signed sequence of Alice's envelope. Four invalid signatures cause a ban.
    let forged = Envelope { sequence: Sequence(8), ..envelope(&alice, 7) };
    for _ in 0..4 {
        let refused = node.guard.receive(&forged, connection_from(mallory)).await.unwrap_err();
        assert_eq!((refused.peer, refused.reason.id()), (mallory, "invalid-signature"));
        assert_eq!(refused.violation, Some(Violation::InvalidSignature));
    }
    assert_eq!(node.guard.standing(&mallory), Standing::Banned);
    assert_eq!(node.guard.standing(&alice.public().did()), Standing::Good);
    // A standing is only advice: the real envelope is accepted even from the banned peer.
    assert_eq!(verdict(&node.guard.receive(&envelope(&alice, 7), connection_from(mallory)).await), "accept");
}

#[tokio::test]
async fn a_replay_with_another_spelling_of_the_sender_is_refused() {
    let node = Node::start().await;
    let alice = key_pair(1);
    let did = alice.public().did();
    assert_eq!(verdict(&node.guard.receive(&envelope(&alice, 7), connection_from(did)).await), "accept");
    let from = upper_case(&did.to_string());
    // The signature does not cover the text of the DID, so the copy is still authentic.
    let copy = Envelope { from: from.into(), ..envelope(&alice, 7) };
    assert_eq!(verdict(&node.guard.receive(&copy, connection_from(did)).await), "replay");
}

#[tokio::test]
async fn a_node_has_no_window_and_no_score_for_itself() {
    let me = key_pair(3);
    let account = me.public().did();
    let node = Node::start_with(GuardConfig { account, ..config(Bugs::NONE) }).await;
    let echo = envelope(&me, 1);
    let forged = Envelope { sequence: Sequence(2), ..echo.clone() };
    let other_spelling = upper_case(&account.to_string());
    let respelled = Envelope { from: other_spelling.into(), ..echo.clone() };
    let over_connection_to_itself = [(&echo, account), (&forged, account)];
    let relayed_by_alice = [(&echo, ALICE), (&respelled, ALICE)];
    for (envelope, connected_peer) in over_connection_to_itself.into_iter().chain(relayed_by_alice) {
        assert_eq!(verdict(&node.guard.receive(envelope, connection_from(connected_peer)).await), "own");
    }
    assert_eq!((node.guard.standing(&account), node.stored_record(account)), (Standing::Good, None));
}

#[tokio::test]
async fn a_full_peer_table_refuses_new_peers_and_evicts_none() {
    let limits = Limits { max_peers: 1, ..Limits::DEFAULT };
    let node = Node::start_with(GuardConfig { limits, ..config(Bugs::NONE) }).await;
    assert_eq!(node.receive(ALICE, 1).await, "accept");
    assert_eq!(node.receive(BOB, 1).await, "full");
    assert_eq!(node.receive(ALICE, 2).await, "accept");
}

#[tokio::test]
async fn concurrent_messages_share_a_flush() {
    let node = Node::start().await;
    // Discard the disk operations of the open.
    node.machine.take_disk_log();
    let judgements = (0..50).map(|peer| node.guard.judge(node.message(Did([peer; 20]), 1)));
    for result in futures_util::future::join_all(judgements).await {
        assert_eq!(verdict(&result), "accept");
    }
    run_until_idle().await;
    let log = node.machine.take_disk_log();
    let flushes = log.iter().filter(|operation| operation.starts_with("flush directory")).count();
    // Each batch flushes the directory once. The writer may close one batch before all messages have arrived,
    // and the rest then share the next.
    assert!(flushes <= 2, "{flushes}");
}

#[tokio::test]
async fn a_backward_clock_step_admits_no_replay_if_the_record_is_intact() {
    let mut node = Node::start().await;
    let captured = node.message(ALICE, 5);
    assert_eq!(node.receive(ALICE, 5).await, "accept");
    // Let the message become stale. The restart empties the filter, so only the record remembers it.
    node.advance_ms(HORIZON_MS + 100_000);
    node.restart().await;
    assert_eq!(verdict(&node.guard.judge(captured).await), "stale");
    // After the clock is set back, the message is fresh again, so only the floor refuses it.
    node.machine.set_wall(WallMs(START_MS));
    assert_eq!(verdict(&node.guard.judge(captured).await), "floor");
}
