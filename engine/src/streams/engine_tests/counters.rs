//! The counters of [`Streams`] match the results that callers receive.

use super::*;

#[tokio::test]
async fn calls_that_fail_with_their_batch_count_only_as_one_persistence_failure() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict(transaction_from(ALICE, 40)).await, "first");
    assert_eq!(node.verdict(transaction_from(ALICE, 40)).await, "replay");
    // The window covers the 32 sequences up to 40, so 1 is below it.
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "stale");
    let before = node.streams.counters();
    assert_eq!((before.replay, before.fork, before.stale), (1, 0, 1));

    node.block_commits();
    node.fail_next_disk_operation("flush directory");
    let mut waiting = vec![node.admit(transaction_from(ALICE, 41))];
    // Let the batch of that admission start. It then waits at its directory flush, which will fail.
    tokio::task::yield_now().await;
    // These would be a replay, a fork, an advance, a replay and stale. They depend on the batch in flight or
    // on the one gathering behind it, so they fail instead and no refusal is counted.
    waiting.push(node.admit(transaction_from(ALICE, 41)));
    waiting.push(node.admit(conflicting_from(ALICE, 41)));
    waiting.push(node.admit(transaction_from(ALICE, 42)));
    waiting.push(node.admit(transaction_from(ALICE, 42)));
    waiting.push(node.admit(transaction_from(ALICE, 2)));
    node.unblock_commits();
    for admitting in waiting {
        assert_eq!(outcome_id(admitting.await), "persistence");
    }
    assert_eq!(node.streams.counters(), Counters { persistence_failure: 1, ..before });

    // After the rollback, counting continues as usual.
    assert_eq!(node.verdict(transaction_from(ALICE, 41)).await, "advance");
    assert_eq!(node.verdict(transaction_from(ALICE, 41)).await, "replay");
    assert_eq!(node.streams.counters(), Counters { replay: 2, persistence_failure: 1, ..before });
}

#[tokio::test]
async fn watch_counters_reads_the_counters_without_keeping_the_engine_alive() {
    let node = TestNode::start().await;
    let read_counters = node.streams.watch_counters();
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "first");
    assert_eq!(node.verdict(transaction_from(ALICE, 1)).await, "replay");
    assert_eq!(read_counters(), Some(Counters { replay: 1, ..Counters::default() }));
    drop(node);
    run_until_idle().await;
    assert_eq!(read_counters(), None);
}

#[tokio::test]
async fn a_failed_open_counts_its_own_persistence_failure() {
    let node = TestNode::start().await;
    // Stop the running engine, so that the store can be opened again.
    node.machine.crash();
    node.fail_next_disk_operation("list");
    let host = node.machine.host();
    let open = || Streams::open(&host, store_root(), node.config);
    let failed = open().await.expect_err("the directory cannot be listed");
    assert_eq!(failed.counters(), Counters { persistence_failure: 1, ..Counters::default() });
    let opened = open().await.expect("the injected failure fires only once");
    assert_eq!(opened.counters(), Counters::default(), "each open starts its counters at zero");
}
