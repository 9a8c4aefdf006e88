//! Injected bugs in discarding old state: removing idle peers, and rotating the filter of accepted sequences.

use super::*;
use crate::guard::window::Window;

async fn opens_with_peer_age(bugs: Bugs, max_peer_age_ms: u64) -> bool {
    let limits = Limits { max_peer_age_ms, ..Limits::DEFAULT };
    let machine = TestMachine::new();
    Guard::open(&machine.host(), store_root(), GuardConfig { limits, ..config(bugs) }).await.is_ok()
}

#[tokio::test]
async fn limit_bugs_allow_a_peer_age_within_the_horizon() {
    // The guard must refuse to open unless the time until an idle peer is removed exceeds the horizon. One
    // bug omits the skew from the horizon, and the other skips the check.
    assert_symptom(
        Bug::OneSidedHorizon,
        async |bugs| opens_with_peer_age(bugs, MAX_AGE_MS + 1_000).await,
        Expected { with_bug: true, without_bug: false },
    )
    .await;
    assert_symptom(
        Bug::PeerAgeUnchecked,
        async |bugs| opens_with_peer_age(bugs, 1_000).await,
        Expected { with_bug: true, without_bug: false },
    )
    .await;
}

#[tokio::test]
async fn a_peer_that_is_forgotten_too_early_is_replayed() {
    // With the check skipped, the peer is removed after 1 s, while its message is still fresh.
    let limits = Limits { max_peer_age_ms: 1_000, ..Limits::DEFAULT };
    let unchecked = config(Bugs::NONE.with(Bug::PeerAgeUnchecked));
    let mut node = Node::start_with(GuardConfig { limits, ..unchecked }).await;
    // Alice's sequence 5 is dated as far ahead as allowed, so it stays fresh for the whole horizon.
    let captured = future_dated(&node, 5);
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
    node.advance_ms(1_000);
    node.guard.clean_up().await.unwrap();
    assert_eq!(verdict(&node.guard.judge(captured).await), "accept");
}

/// A window that has accepted the first `count` even sequences.
fn window_of_even_sequences(bugs: Bugs, count: u64) -> Window {
    let mut window = Window::default();
    for n in 1..=count {
        window.accept(Sequence(2 * n), bugs);
    }
    window
}

#[tokio::test]
async fn a_rotation_that_leaves_the_floor_admits_a_replay() {
    // A filter takes 8,000 sequences, so accepting 16,001 rotates it twice. That discards the first filter,
    // which held sequence 5,000.
    let accepts_replay = async |bugs| window_of_even_sequences(bugs, 16_001).judge(Sequence(5_000)).is_ok();
    assert_symptom(Bug::FloorNotRaised, accepts_replay, Expected { with_bug: true, without_bug: false })
        .await;
}

#[tokio::test]
async fn a_filter_that_never_rotates_causes_false_positives() {
    let has_many_false_positives = async |bugs| {
        let window = window_of_even_sequences(bugs, 50_000);
        // No odd sequence was accepted, so each refusal of one is a false positive. A single filter that
        // holds all 50,000 sequences refuses about 70% of these 5,000 queries. Rotating filters refuse almost
        // none.
        let refused = (45_000..50_000).filter(|n| window.judge(Sequence(2 * n + 1)).is_err());
        refused.count() > 3_000
    };
    assert_symptom(
        Bug::FilterNeverRotates,
        has_many_false_positives,
        Expected { with_bug: true, without_bug: false },
    )
    .await;
}

#[tokio::test]
async fn never_forgets_keeps_the_record_of_an_idle_peer() {
    let keeps_idle_record = async |bugs| {
        let mut node = start(bugs).await;
        node.receive(ALICE, 5).await;
        node.advance_ms(MAX_PEER_AGE_MS);
        // An arriving message runs the cleanup, which should remove Alice.
        node.receive(BOB, 1).await;
        run_until_idle().await;
        node.stored_record(ALICE).is_some()
    };
    assert_symptom(Bug::NeverForgets, keeps_idle_record, Expected { with_bug: true, without_bug: false })
        .await;
}

#[tokio::test]
async fn forgetting_an_unsupported_peer_unblocks_it() {
    // Another release stores Alice's record, and this one cannot read it. She must stay blocked however long
    // she is idle. The bug removes her, and then accepts a sequence below the stored one.
    let idle_with_unknown_version = async |bugs| {
        let mut node = Node::start_with(GuardConfig { semantics: UNKNOWN_VERSION, ..config(bugs) }).await;
        node.receive(ALICE, 400).await;
        run_until_idle().await;
        node.config.semantics = SEMANTICS;
        node.restart().await;
        node.advance_ms(MAX_PEER_AGE_MS);
        node.guard.clean_up().await.unwrap();
        node.receive(ALICE, 4).await
    };
    assert_symptom(
        Bug::ForgetsUnsupported,
        idle_with_unknown_version,
        Expected { with_bug: "accept", without_bug: "unsupported" },
    )
    .await;
}

#[tokio::test]
async fn forgetting_a_quarantined_peer_admits_a_replay() {
    let idle_during_quarantine = async |bugs| {
        let mut node = start_asking_for_counter(bugs).await;
        node.receive(ALICE, 5).await;
        // Alice starts a migration 100 s before she has been idle for the maximum time. A refused message
        // does not count as activity, so the cleanup finds her both idle and quarantined. The bug removes
        // her, and then accepts a replay of sequence 5.
        node.advance_ms(MAX_PEER_AGE_MS - 100_000);
        assert_eq!(node.receive_declaring_durable(ALICE, 1).await, "quarantined");
        node.advance_ms(100_000);
        node.guard.clean_up().await.unwrap();
        node.receive(ALICE, 5).await
    };
    assert_symptom(
        Bug::ForgetsWaiting,
        idle_during_quarantine,
        Expected { with_bug: "accept", without_bug: "quarantined" },
    )
    .await;
}
