//! Each injected bug of group commit has its described effect.

use super::*;

async fn node_with_bug(bug: Bug) -> Node {
    Node::boot(&TestMachine::new(), Bugs::NONE.with(bug)).await
}

#[tokio::test]
async fn early_release_returns_a_result_before_it_is_durable() {
    let node = node_with_bug(Bug::EarlyRelease).await;
    node.block_directory_flush();
    // `set` completes at once, although its batch cannot become durable.
    assert_eq!(node.set(KEY_A, 10).now_or_never(), Some(Ok(BatchNumber(1))));
}

#[tokio::test]
async fn early_release_of_refusals_keeps_writes_waiting() {
    let node = node_with_bug(Bug::EarlyReleaseOfRefusals).await;
    node.block_directory_flush();
    // The write still waits for its batch. A read writes nothing, like a refusal, so the bug returns it at
    // once, with a value that is not durable.
    let mut written = node.set(KEY_A, 10);
    assert!(is_pending(&mut written));
    assert_eq!(node.read_key(KEY_A).now_or_never(), Some(Ok(Some(10))));
}

#[tokio::test]
async fn partial_undo_keeps_the_gathering_batch() {
    let node = node_with_bug(Bug::PartialUndo).await;
    node.block_directory_flush();
    // The first batch waits at its directory flush and then fails. The second gathers meanwhile.
    node.machine.fail("flush directory", STORE_DIRECTORY, DiskErrorKind::Io);
    let failing = node.set(KEY_A, 10);
    run_until_idle().await;
    let gathering = node.set(KEY_B, 20);
    node.machine.unblock();
    // Without the bug, both batches would be rolled back.
    failing.await.expect_err("undone");
    gathering.await.expect("kept");
    assert_eq!(node.values(), BTreeMap::from([(KEY_B, 20)]));
}

#[tokio::test]
async fn a_cancelled_caller_lets_a_stale_write_land_last() {
    let node = node_with_bug(Bug::CancelledCallerBreaksOrder).await;
    node.set(KEY_A, 1).await.expect("durable");
    run_until_idle().await;

    // Block the next write at the flush of its temporary file, and cancel its caller.
    node.machine.block_operation("flush");
    let cancelled = node.set(KEY_A, 10);
    run_until_idle().await;
    drop(cancelled);
    run_until_idle().await;
    assert_eq!(node.values(), BTreeMap::from([(KEY_A, 1)]), "undone, but its write continues");

    // Once unblocked, the cancelled write reaches the disk although it was undone in memory.
    let later = node.set(KEY_B, 20);
    run_until_idle().await;
    node.machine.unblock();
    later.await.expect("durable");
    run_until_idle().await;
    assert_eq!(node.value_on_disk(KEY_A), Some(10), "the disk holds what memory does not");
}
