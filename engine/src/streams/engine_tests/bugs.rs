//! Each injected bug of streams has its described effect, so these tests assert wrong behaviour.

use super::*;

async fn start_with_bug(bug: Bug) -> TestNode {
    TestNode::start_with(fixtures::config(Bugs::NONE.with(bug))).await
}

#[tokio::test]
async fn resumed_at_last_used_signs_a_sequence_twice() {
    let mut node = start_with_bug(Bug::ResumedAtLastUsed).await;
    for sequence in 0..10 {
        assert_eq!(node.reserve_range(1).await, sequence..=sequence);
    }
    node.restart().await;
    let resumed_at = *node.reserve_range(1).await.start();
    assert!(resumed_at < 10, "a used sequence is reserved again");
}

#[tokio::test]
async fn a_lease_written_after_its_first_use_is_lost_by_a_crash() {
    let mut node = start_with_bug(Bug::LeaseWrittenAfterExposure).await;
    // Block the write of the lease. The reservation should wait for it, but does not.
    node.machine.block_operation("rename");
    let reservation = node.reserve(1).now_or_never().expect("returned at once").unwrap();
    assert_eq!(reservation.first, Sequence(0));
    node.machine.unblock();
    // The crash comes before the lease is durable, so sequence 0 is reserved again.
    node.restart().await;
    assert_eq!(node.reserve_range(1).await, 0..=0);
}

#[tokio::test]
async fn a_memory_store_forgets_windows_and_leases() {
    let mut node = start_with_bug(Bug::MemoryStoreAfterRestart).await;
    assert_eq!(node.verdict(transaction_from(ALICE, 5)).await, "first");
    assert_eq!(node.reserve_range(1).await, 0..=0);
    node.restart().await;
    // A correct node would refuse the transaction as a replay, and resume after its lease.
    assert_eq!(node.verdict(transaction_from(ALICE, 5)).await, "first");
    assert_eq!(node.reserve_range(1).await, 0..=0);
}

#[tokio::test]
async fn keyed_by_delegatee_starts_a_new_stream_for_each_key() {
    let node = start_with_bug(Bug::KeyedByDelegatee).await;
    let new_delegatee = DELEGATEE + 1;
    let next_sequence = async |delegatee| {
        node.reserve_as(&signer(ALICE, delegatee), Class::Control, 1).await.unwrap().first.0
    };
    // The two keys should share one stream. That would give the sequences 0 and 1, and only one "first".
    assert_eq!((next_sequence(DELEGATEE).await, next_sequence(new_delegatee).await), (0, 0));
    assert_eq!(node.verdict(transaction_from(ALICE, 5)).await, "first");
    assert_eq!(node.verdict(transaction(&signer(ALICE, new_delegatee), 5, CONTENT)).await, "first");
}

#[tokio::test]
async fn one_stream_for_all_classes_shares_sequences() {
    let node = start_with_bug(Bug::OneStreamForAllClasses).await;
    let next_sequence = async |class| node.reserve_as(&signer_of(ALICE), class, 1).await.unwrap().first.0;
    // Each class should have its own stream, which would give 0 twice.
    assert_eq!((next_sequence(Class::Control).await, next_sequence(Class::Application).await), (0, 1));
}

#[tokio::test]
async fn early_release_of_refusals_returns_them_before_they_are_durable() {
    let node = start_with_bug(Bug::EarlyReleaseOfRefusals).await;
    node.block_commits();
    let mut admitted = node.admit(transaction_from(ALICE, 5));
    // The refusal should wait until the first admission is durable. It is returned while that still waits.
    let replay = node.admit(transaction_from(ALICE, 5)).now_or_never();
    assert_eq!(replay.map(outcome_id), Some("replay"));
    assert!((&mut admitted).now_or_never().is_none());
    node.unblock_commits();
    assert_eq!(outcome_id(admitted.await), "first");
}
