//! Tests that a node never issues one of its own sequences twice.
//!
//! One write of the lease reserves a block of 1,000 sequences, and a restart skips the rest of the block.

use super::*;

const ONE_SEQUENCE: NonZeroU64 = NonZeroU64::MIN;

fn lease_path() -> DiskPath {
    record_path(&store_root(), record_name(record::OWN_KEY))
}

#[tokio::test]
async fn sequences_begin_at_one_and_a_restart_skips_the_rest_of_the_block() {
    let mut node = Node::start().await;
    assert_eq!(node.issue(1).await, (1, 1));
    assert_eq!(node.issue(3).await, (2, 4));
    // Only the first of these restarts skips a block, because the others follow no issued sequence.
    for _ in 0..3 {
        node.restart().await;
    }
    assert_eq!(node.issue(1).await, (1_001, 1_001), "restarts without a message cost nothing");
    node.restart().await;
    assert_eq!(node.issue(1_500).await, (2_001, 3_500), "a request may exceed one block");
}

#[tokio::test]
async fn leased_sequences_are_issued_without_waiting_for_the_disk() {
    let node = Node::start().await;
    // Lease the sequences 1 to 1,000.
    node.issue(1).await;
    run_until_idle().await;
    node.machine.take_disk_log();
    // Block the disk in the middle of a received message's commit.
    node.machine.block_operation("flush directory");
    let mut accepting = Box::pin(node.guard.judge(node.message(ALICE, 1)));
    assert!((&mut accepting).now_or_never().is_none());
    for sequence in 2..=1_000 {
        let issued = node.guard.issue(ONE_SEQUENCE).now_or_never().expect("covered by the lease");
        assert_eq!(issued.unwrap().first, Sequence(sequence));
    }
    assert!(node.guard.issue(ONE_SEQUENCE).now_or_never().is_none(), "a new block must be durable");
    node.machine.unblock();
    assert_eq!(verdict(&accepting.await), "accept");
}

#[tokio::test]
async fn a_lease_that_is_not_durable_issues_nothing() {
    let node = Node::start().await;
    // Each operation of the lease's write fails once.
    for operation in ["create", "write", "flush", "rename", "flush directory"] {
        node.machine.fail(operation, ANY_PATH, DiskErrorKind::Io);
        let error = node.guard.issue(ONE_SEQUENCE).await.unwrap_err();
        assert_eq!(error.id(), "not-durable", "{operation}");
        run_until_idle().await;
    }
    assert_eq!(node.issue(1).await, (1, 1));
}

#[tokio::test]
async fn a_damaged_lease_record_stops_issuing_but_not_receiving() {
    let mut node = Node::start().await;
    node.issue(1).await;
    node.machine.put(&lease_path(), b"damaged");
    node.restart().await;
    assert_eq!(node.guard.issue(ONE_SEQUENCE).await, Err(IssueError::Unreadable));
    assert_eq!(node.receive(ALICE, 1).await, "accept");
    // The damaged record is not replaced, so another restart does not help.
    node.restart().await;
    assert_eq!(node.guard.issue(ONE_SEQUENCE).await, Err(IssueError::Unreadable));
}

#[tokio::test]
async fn callers_at_the_edge_of_a_block_get_different_sequences() {
    let node = Node::start().await;
    // Leave one sequence in the block, so that four of the five concurrent calls need the next lease.
    node.issue(999).await;
    let calls = (0..5).map(|_| node.guard.issue(ONE_SEQUENCE));
    let issued = futures_util::future::join_all(calls).await;
    let issued: Vec<u64> = issued.into_iter().map(|result| result.unwrap().first.0).collect();
    assert_eq!(issued, [1_000, 1_001, 1_002, 1_003, 1_004]);
}

#[tokio::test]
async fn a_lease_that_could_not_be_read_is_read_again_by_each_call() {
    let mut node = Node::start().await;
    node.issue(1).await;
    run_until_idle().await;
    let path = lease_path();
    // The read fails during the open, and once more during the first call.
    node.machine.crash();
    node.machine.fail_at("open", &path, DiskErrorKind::Io);
    node.guard = Guard::open(&node.machine.host(), store_root(), node.config).await.unwrap();
    node.machine.fail_at("open", &path, DiskErrorKind::Io);
    assert_eq!(node.guard.issue(ONE_SEQUENCE).await, Err(IssueError::Unreadable));
    // The read now succeeds. Two concurrent calls resume after the old lease, in either order.
    let (a, b) = futures_util::future::join(node.issue(1), node.issue(1)).await;
    assert_eq!([a.min(b), a.max(b)], [(1_001, 1_001), (1_002, 1_002)]);
    let counters = node.guard.counters();
    // The two concurrent calls issued a sequence each, and the call before them failed.
    assert_eq!((counters.issued, counters.not_issued["unreadable"]), (2, 1));
    node.restart().await;
    // Those calls made their new lease durable, so the restart skips the rest of its block.
    assert_eq!(node.issue(1).await, (2_001, 2_001));
}
