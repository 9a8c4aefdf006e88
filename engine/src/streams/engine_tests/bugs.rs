//! Each injected bug of streams has its described effect.

use super::*;

async fn start(bug: Bug) -> Node {
    Node::start_with(fixtures::config(Bugs::NONE.with(bug))).await
}

#[tokio::test]
async fn resumed_at_last_used_signs_a_sequence_twice() {
    let mut node = start(Bug::ResumedAtLastUsed).await;
    for sequence in 0..10 {
        assert_eq!(node.reserved(1).await, (sequence, sequence));
    }
    node.restart().await;
    assert!(node.reserved(1).await.0 < 10);
}

#[tokio::test]
async fn a_lease_written_after_exposure_is_lost_by_a_crash() {
    let mut node = start(Bug::LeaseWrittenAfterExposure).await;
    node.machine.hold("rename");
    let exposed = node.reserve(1).now_or_never().expect("handed out at once").unwrap();
    assert_eq!(exposed.first, Sequence(0));
    node.machine.release_held();
    node.restart().await;
    assert_eq!(node.reserved(1).await, (0, 0));
}

#[tokio::test]
async fn a_memory_store_forgets_windows_and_leases() {
    let mut node = start(Bug::MemoryStoreAfterRestart).await;
    assert_eq!(node.verdict(transaction(&signer(1, 2), 5, 0)).await, "first");
    assert_eq!(node.reserved(1).await, (0, 0));
    node.restart().await;
    assert_eq!(node.verdict(transaction(&signer(1, 2), 5, 0)).await, "first");
    assert_eq!(node.reserved(1).await, (0, 0));
}

#[tokio::test]
async fn keyed_by_delegatee_starts_a_new_stream_for_each_key() {
    let node = start(Bug::KeyedByDelegatee).await;
    let reserve =
        async |delegatee| node.reserve_of(&signer(1, delegatee), Class::Control, 1).await.unwrap().first.0;
    assert_eq!((reserve(2).await, reserve(3).await), (0, 0));
    assert_eq!(node.verdict(transaction(&signer(1, 2), 5, 0)).await, "first");
    assert_eq!(node.verdict(transaction(&signer(1, 3), 5, 0)).await, "first");
}

#[tokio::test]
async fn one_stream_for_all_classes_shares_sequences() {
    let node = start(Bug::OneStreamForAllClasses).await;
    let reserve = async |class| node.reserve_of(&signer(1, 2), class, 1).await.unwrap().first.0;
    assert_eq!((reserve(Class::Control).await, reserve(Class::Application).await), (0, 1));
}

#[tokio::test]
async fn early_release_of_refusals_returns_them_before_they_are_durable() {
    let node = start(Bug::EarlyReleaseOfRefusals).await;
    node.machine.hold("flush directory");
    let mut admitted = node.admit(transaction(&signer(1, 2), 5, 0));
    let replay = node.admit(transaction(&signer(1, 2), 5, 0)).now_or_never();
    assert_eq!(replay.map(outcome_id), Some("replay"));
    assert!((&mut admitted).now_or_never().is_none());
    node.machine.release_held();
    assert_eq!(outcome_id(admitted.await), "first");
}
