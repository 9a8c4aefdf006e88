//! Each injected bug of group commit has its described effect.

use super::*;

async fn buggy(bug: Bug) -> Node {
    Node::of(&TestMachine::new(), Bugs::NONE.with(bug)).await
}

#[tokio::test]
async fn early_release_returns_a_result_before_it_is_durable() {
    let node = buggy(Bug::EarlyRelease).await;
    node.machine.hold("flush directory");
    assert_eq!(node.set(1, 10).now_or_never(), Some(Ok(BatchNumber(1))));
}

#[tokio::test]
async fn early_release_of_refusals_keeps_writes_waiting() {
    let node = buggy(Bug::EarlyReleaseOfRefusals).await;
    node.machine.hold("flush directory");
    let mut written = node.set(1, 10);
    assert!(pending(&mut written));
    assert_eq!(node.read_key(1).now_or_never(), Some(Ok(Some(10))));
}

#[tokio::test]
async fn partial_undo_keeps_the_gathering_batch() {
    let node = buggy(Bug::PartialUndo).await;
    node.machine.hold("flush directory");
    node.machine.fail("flush directory", "numbers", DiskErrorKind::Io);
    let failing = node.set(1, 10);
    settle().await;
    let above = node.set(2, 20);
    node.machine.release_held();
    failing.await.expect_err("undone");
    above.await.expect("kept");
    assert_eq!(node.values(), BTreeMap::from([(2, 20)]));
}

#[tokio::test]
async fn a_cancelled_caller_lets_a_stale_write_land_last() {
    let node = buggy(Bug::CancelledCallerBreaksOrder).await;
    node.set(1, 1).await.expect("durable");
    settle().await;
    node.machine.hold("flush");
    let gone = node.set(1, 10);
    settle().await;
    drop(gone);
    settle().await;
    assert_eq!(node.values(), BTreeMap::from([(1, 1)]), "undone, but its write continues");
    let later = node.set(2, 20);
    settle().await;
    node.machine.release_held();
    later.await.expect("durable");
    settle().await;
    assert_eq!(node.on_disk(1).map(|(value, _)| value), Some(10), "the disk holds what memory does not");
}
