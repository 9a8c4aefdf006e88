//! Tests issuing sequences: one write covers a thousand, and none is issued twice.

use super::*;

#[tokio::test]
async fn sequences_begin_at_one_and_a_restart_skips_the_rest_of_the_block() {
    let mut node = Node::start().await;
    assert_eq!(node.issues(1).await, (1, 1));
    assert_eq!(node.issues(3).await, (2, 4));
    for _ in 0..3 {
        node.restart().await;
    }
    assert_eq!(node.issues(1).await, (1_001, 1_001), "restarts without a message cost nothing");
    node.restart().await;
    assert_eq!(node.issues(1_500).await, (2_001, 3_500), "more than a block is covered to its last");
}

#[tokio::test]
async fn leased_sequences_are_issued_without_waiting_for_the_disk() {
    let node = Node::start().await;
    node.issues(1).await;
    settle().await;
    node.machine.take_log();
    node.machine.hold("flush directory");
    let mut accepting = Box::pin(node.guard.judge(node.message(ALICE, 1)));
    assert!((&mut accepting).now_or_never().is_none());
    for sequence in 2..=1_000 {
        let issued = node.guard.issue(NonZeroU64::MIN).now_or_never().expect("covered by the lease");
        assert_eq!(issued.unwrap().first, Sequence(sequence));
    }
    assert!(node.guard.issue(NonZeroU64::MIN).now_or_never().is_none(), "a new block must be durable");
    node.machine.release_held();
    assert_eq!(verdict(&accepting.await), "accept");
}

#[tokio::test]
async fn a_lease_that_is_not_durable_issues_nothing() {
    let node = Node::start().await;
    for verb in ["create", "write", "flush", "rename", "flush directory"] {
        node.machine.fail(verb, "", DiskErrorKind::NoSpace);
        let error = node.guard.issue(NonZeroU64::MIN).await.unwrap_err();
        assert_eq!(error.id(), "not-durable", "{verb}");
        settle().await;
    }
    assert_eq!(node.issues(1).await, (1, 1));
}

#[tokio::test]
async fn a_damaged_lease_record_stops_issuing_but_not_receiving() {
    let mut node = Node::start().await;
    node.issues(1).await;
    node.machine.put(&record_path(&root(), record_name(record::OWN_KEY)), b"damaged");
    node.restart().await;
    assert_eq!(node.guard.issue(NonZeroU64::MIN).await, Err(IssueError::Unreadable));
    assert_eq!(node.receives(ALICE, 1).await, "accept");
    node.restart().await;
    assert_eq!(node.guard.issue(NonZeroU64::MIN).await, Err(IssueError::Unreadable));
}

#[tokio::test]
async fn callers_at_the_edge_of_a_block_get_different_sequences() {
    let node = Node::start().await;
    node.issues(999).await;
    let all = (0..5).map(|_| node.guard.issue(NonZeroU64::MIN));
    let issued = futures_util::future::join_all(all).await;
    let issued: Vec<u64> = issued.into_iter().map(|one| one.unwrap().first.0).collect();
    assert_eq!(issued, [1_000, 1_001, 1_002, 1_003, 1_004]);
}

#[tokio::test]
async fn a_lease_that_could_not_be_read_is_read_again_by_each_call() {
    let mut node = Node::start().await;
    node.issues(1).await;
    settle().await;
    let path = record_path(&root(), record_name(record::OWN_KEY));
    node.machine.crash();
    node.machine.fail_at("open", &path, DiskErrorKind::Io);
    node.guard = Guard::open(&node.machine.host(), root(), node.config).await.unwrap();
    node.machine.fail_at("open", &path, DiskErrorKind::Io);
    assert_eq!(node.guard.issue(NonZeroU64::MIN).await, Err(IssueError::Unreadable));
    let (one, other) = futures_util::future::join(node.issues(1), node.issues(1)).await;
    assert_eq!([one.min(other), one.max(other)], [(1_001, 1_001), (1_002, 1_002)]);
    let counters = node.guard.counters();
    assert_eq!((counters.issued, counters.not_issued["unreadable"]), (2, 1));
    node.restart().await;
    assert_eq!(node.issues(1).await, (2_001, 2_001));
}
