//! Injected bugs in the handling of a damaged, legacy or unknown record.

use super::*;

/// A stored regime that no release writes.
const UNKNOWN_REGIME: u8 = 3;

/// Accepts Alice's message 5, damages her record and restarts. Returns that message too. It is dated ahead by
/// the maximum skew, so it stays fresh for the whole `HORIZON_MS`.
async fn restart_with_damaged_record(bugs: Bugs) -> (Node, Message) {
    let mut node = start(bugs).await;
    let captured = future_dated(&node, 5);
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    run_until_idle().await;
    node.damage_record(ALICE);
    node.restart().await;
    (node, captured)
}

/// The verdict on a replay that arrives `delay_ms` after a restart has found its sender's record damaged.
async fn replay_after_damage(bugs: Bugs, delay_ms: u64) -> &'static str {
    let (mut node, captured) = restart_with_damaged_record(bugs).await;
    node.advance_ms(delay_ms);
    verdict(&node.guard.judge(captured).await)
}

#[tokio::test]
async fn a_quarantine_that_omits_the_skew_admits_a_replay() {
    // The captured message stays fresh for the maximum age plus the skew. This bug ends the quarantine after
    // the maximum age alone.
    assert_symptom(
        Bug::OneSidedHorizon,
        async |bugs| replay_after_damage(bugs, MAX_AGE_MS + 1).await,
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
}

#[tokio::test]
async fn a_quarantine_that_ends_at_the_horizon_admits_a_replay() {
    // This bug ends the quarantine 1 ms early, in the last millisecond in which the message is fresh.
    assert_symptom(
        Bug::WaitEndsAtHorizon,
        async |bugs| replay_after_damage(bugs, HORIZON_MS).await,
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
}

#[tokio::test]
async fn damaged_for_ever_refuses_new_messages_after_the_quarantine() {
    let new_message_after_quarantine = async |bugs| {
        let (mut node, _) = restart_with_damaged_record(bugs).await;
        node.advance_ms(HORIZON_MS + 1);
        node.receive(ALICE, 6).await
    };
    assert_symptom(
        Bug::DamagedForEver,
        new_message_after_quarantine,
        Expected { with_bug: "unsupported", without_bug: "accept" },
    )
    .await;
}

#[tokio::test]
async fn discarding_a_damaged_record_admits_a_replay_at_once() {
    assert_symptom(
        Bug::UndecodableRecordDiscarded,
        async |bugs| replay_after_damage(bugs, 0).await,
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
}

#[tokio::test]
async fn trusting_a_legacy_sequence_skips_the_quarantine() {
    // A legacy release stores a high sequence for Alice, and the node is then upgraded. The stored sequence
    // must not become her floor: she is quarantined instead. The bug trusts it, and refuses sequence 1.
    let after_upgrade = async |bugs| {
        let mut node = Node::start_with(GuardConfig { semantics: LEGACY_VERSION, ..config(bugs) }).await;
        node.receive(ALICE, HIGH_SEQUENCE).await;
        run_until_idle().await;
        node.config.semantics = SEMANTICS;
        node.restart().await;
        node.receive(ALICE, 1).await
    };
    assert_symptom(
        Bug::EarlierNumberTrusted,
        after_upgrade,
        Expected { with_bug: "floor", without_bug: "quarantined" },
    )
    .await;
}

#[tokio::test]
async fn trusting_an_unknown_regime_unblocks_the_peer() {
    let unknown_regime = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 5).await;
        run_until_idle().await;
        // The value is the version, the regime and the highest sequence.
        node.put_record(&ALICE.to_string(), vec![SEMANTICS as u8, UNKNOWN_REGIME, 5]);
        node.restart().await;
        node.receive(ALICE, 6).await
    };
    assert_symptom(
        Bug::UnknownRegimeTrusted,
        unknown_regime,
        Expected { with_bug: "accept", without_bug: "unsupported" },
    )
    .await;
}
