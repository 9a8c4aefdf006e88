//! Tests that group commit fails closed after a failed batch, an overload or a shutdown.
//!
//! The error of a failed batch has `landed` set if a rename may have happened. Its records are then
//! uncertain: the disk may hold values that were undone in memory.

use super::*;

/// The error of the batch that failed a transition. Panics on any other result.
#[track_caller]
fn batch_error<T: Debug>(result: Result<T, CommitError>) -> Arc<BatchError> {
    match result {
        Err(CommitError::Failed(error)) => error,
        other => panic!("expected a failed batch, got {other:?}"),
    }
}

#[tokio::test]
async fn a_failed_batch_undoes_itself_and_the_gathering_batch() {
    let node = Node::start().await;
    node.set(KEY_A, 10).await.expect("durable");
    let digest_before = node.commit.read(Numbers::digest);

    // Batch 2 has two transitions and will fail at its directory flush. Three more gather behind it.
    node.block_directory_flush();
    node.machine.fail("flush directory", STORE_DIRECTORY, DiskErrorKind::Io);
    let failing =
        [node.set(KEY_A, 11).map(discard_value).boxed(), node.set(KEY_B, 20).map(discard_value).boxed()];
    run_until_idle().await;
    let absent_key = 9;
    let gathering = [
        node.set(KEY_B, 21).map(discard_value).boxed(),
        node.remove(KEY_A).boxed(),
        node.read_key(absent_key).map(discard_value).boxed(),
    ];
    node.machine.take_commit_events();
    node.machine.unblock();

    // All five callers get the error of batch 2, and memory is back at its state after batch 1.
    for ticket in failing.into_iter().chain(gathering) {
        let error = batch_error(ticket.await);
        assert_eq!(error.batch, BatchNumber(2));
        assert!(error.landed, "its files were already renamed into place");
    }
    assert_eq!(node.values(), BTreeMap::from([(KEY_A, 10)]));
    let undo_log = node.commit.read(|numbers| numbers.undo_log.clone());
    assert_eq!(
        undo_log,
        [
            KeyUndo { key: KEY_A, previous: Some(11) },
            KeyUndo { key: KEY_B, previous: Some(20) },
            KeyUndo { key: KEY_B, previous: None },
            KeyUndo { key: KEY_A, previous: Some(10) }
        ],
        "newest first"
    );
    assert_eq!(node.commit.persistence_failures(), 1);
    // One event reports the five undone transitions, and the digest of the restored state.
    let failures: Vec<_> = node
        .machine
        .take_commit_events()
        .into_iter()
        .filter(|event| matches!(event, RecordedCommitEvent::Failed { .. }))
        .collect();
    assert_eq!(
        failures,
        [RecordedCommitEvent::Failed { batch: BatchNumber(2), undone: 5, state_digest: digest_before }]
    );
}

/// A node whose batch 2 has failed after its renames, so the disk holds values that were undone in memory.
/// Memory holds only `KEY_A`, with the value 10. The next transition has the number 3.
async fn node_with_undone_values_on_disk() -> Node {
    let node = Node::start().await;
    node.set(KEY_A, 10).await.expect("durable");

    node.machine.fail("flush directory", STORE_DIRECTORY, DiskErrorKind::Io);
    let overwrite = node.set(KEY_A, 11);
    let insert = node.set(KEY_B, 20);
    overwrite.await.expect_err("undone");
    insert.await.expect_err("undone");
    assert_eq!(node.on_disk(KEY_A), Some((11, BatchNumber(2))), "the failed value is on disk");
    assert_eq!(node.on_disk(KEY_B), Some((20, BatchNumber(2))), "and the failed new record");
    node.machine.take_commit_events();
    node
}

#[tokio::test]
async fn uncertain_records_are_rewritten_before_a_result_depends_on_them() {
    let node = node_with_undone_values_on_disk().await;
    // Even a read now waits for batch 3, which restores the first key and removes the second.
    assert_eq!(node.read_key(KEY_A).await, Ok(Some(10)));
    assert_eq!(node.on_disk(KEY_A), Some((10, BatchNumber(3))));
    let events = node.machine.take_commit_events();
    // Each record of a batch is listed with the length of its value, or with `None` if it is removed.
    let rewritten = vec![(name_of_key(KEY_A), Some(VALUE_BYTES)), (name_of_key(KEY_B), None)];
    let transition_count = 1;
    assert!(
        events.contains(&RecordedCommitEvent::Closed {
            batch: BatchNumber(3),
            records: rewritten,
            transition_count
        }),
        "{events:?}"
    );
    let released = RecordedCommitEvent::Released {
        transition: TransitionNumber(3),
        dependencies: vec![(name_of_key(KEY_A), BatchNumber(3))],
    };
    assert_eq!(events.last(), Some(&released));
    run_until_idle().await;
    assert_eq!(node.on_disk(KEY_B), None, "the orphaned new record is removed");
    // A ticket that is ready at once has not waited for another batch.
    assert_eq!(node.read_key(KEY_A).now_or_never(), Some(Ok(Some(10))), "rewritten only once");
}

#[tokio::test]
async fn a_failure_before_the_renames_leaves_no_record_uncertain() {
    for operation in ["create", "write", "flush"] {
        let node = Node::start().await;
        node.set(KEY_A, 10).await.expect("durable");
        node.machine.fail(operation, TEMPORARY_FILE, DiskErrorKind::Io);
        let many_keys = 1..50;
        let tickets: Vec<_> = many_keys.map(|key| node.set(key, 11)).collect();
        for ticket in tickets {
            assert!(!batch_error(ticket.await).landed, "no file was renamed into place");
        }
        run_until_idle().await;
        assert_eq!(node.on_disk(KEY_A), Some((10, BatchNumber(1))));
        // No temporary file is left. The marker is a file by which the store detects the record's loss.
        assert_eq!(node.machine.file_names(&root()).len(), 3, "the note, the record and its marker");
        assert_eq!(node.read_key(KEY_A).now_or_never(), Some(Ok(Some(10))));
        node.set(KEY_A, 12).await.expect("the next batch has a fresh temporary");
    }
}

#[tokio::test]
async fn a_crash_fails_all_waiters_and_refuses_new_transitions() {
    let node = Node::start().await;
    node.block_directory_flush();
    let in_flight = node.set(KEY_A, 10);
    run_until_idle().await;
    let gathering = node.set(KEY_B, 20);
    node.machine.crash();
    assert_eq!(in_flight.await, Err(CommitError::Unscheduled));
    assert_eq!(gathering.await, Err(CommitError::Unscheduled));
    let values_before = node.values();
    let refused = node.commit.transact(|numbers, _| numbers.values.clear());
    assert_eq!(refused.map(|_| ()), Err(Unscheduled));
    assert_eq!(node.values(), values_before, "nothing was applied");
}

#[tokio::test]
async fn opening_during_shutdown_fails_and_releases_the_lock() {
    let machine = TestMachine::new();
    let (store, _) = open_store(&machine, Bugs::NONE).await;
    machine.shutdown();
    let refused = GroupCommit::open(&machine.host(), store, Numbers::default(), [], Bugs::NONE);
    assert_eq!(refused.map(|_| ()), Err(Unscheduled));
    // This would fail if the directory were still locked.
    open_store(&machine, Bugs::NONE).await;
}

#[tokio::test]
async fn a_transition_that_panics_is_never_written() {
    let node = Node::start().await;
    let commit = node.commit.clone();
    let panicked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        let _ticket = commit.transact(|numbers, staging| {
            staging.stage(KEY_A, KeyUndo { key: KEY_A, previous: None });
            numbers.values.insert(KEY_A, 10);
            panic!("in the middle of a transition");
        });
    }));
    assert!(panicked.is_err());
    // The panic may have left the state half changed, so every later transition is refused.
    assert_eq!(node.commit.transact(|_, _| ()).map(|_| ()), Err(Unscheduled));
    run_until_idle().await;
    assert_eq!(node.on_disk(KEY_A), None);
}

#[tokio::test]
async fn a_batch_takes_no_more_than_its_limit() {
    let node = Node::start().await;
    node.block_directory_flush();
    let _first = node.set(KEY_A, 0);
    run_until_idle().await;
    // While the first batch is in flight, fill the gathering batch to its limit.
    let mut tickets: Vec<_> = (0..BATCH_LIMIT as u64).map(|value| node.set(KEY_B, value)).collect();
    let mut refused = node.set(KEY_C, 1);
    assert_eq!((&mut refused).now_or_never(), Some(Err(CommitError::Overloaded { limit: BATCH_LIMIT })));
    assert_eq!(node.values().get(&KEY_C), None, "nothing was applied");
    node.machine.unblock();
    tickets.pop().expect("the last one").await.expect("durable");
    assert_eq!(node.value_on_disk(KEY_B), Some(BATCH_LIMIT as u64 - 1));
    node.set(KEY_C, 1).await.expect("there is room again");
}

#[tokio::test]
async fn pending_transitions_are_written_after_the_last_handle_is_dropped() {
    let node = Node::start().await;
    let machine = Arc::clone(&node.machine);
    let ticket = node.set(KEY_A, 10);
    drop(node);
    // The result of `set` is the batch that wrote the key.
    assert_eq!(ticket.await, Ok(BatchNumber(1)));
    run_until_idle().await;
    let restarted = Node::boot(&machine, Bugs::NONE).await;
    assert_eq!(restarted.values(), BTreeMap::from([(KEY_A, 10)]));
}

#[tokio::test]
async fn a_vanished_directory_fails_every_batch_and_is_not_created_again() {
    let node = Node::start().await;
    node.set(KEY_A, 10).await.expect("durable");
    run_until_idle().await;
    node.machine.delete_directory(&root());
    for _ in 0..2 {
        let error = batch_error(node.set(KEY_A, 11).await);
        assert_eq!(error.source, StoreError::StorageRootMissing { root: root() });
    }
    assert_eq!(node.machine.file_names(&root()), Vec::<String>::new());
    assert_eq!(node.commit.persistence_failures(), 2);
}

#[tokio::test]
async fn a_record_whose_recreation_fails_has_no_version_to_depend_on() {
    let node = Node::start().await;
    node.set(KEY_A, 10).await.expect("durable");
    node.block_directory_flush();
    let removed = node.remove(KEY_A);
    run_until_idle().await;
    // The removal writes no file, so only the batch behind it fails.
    node.machine.fail("write", "tmp", DiskErrorKind::Io);
    let recreated = node.set(KEY_A, 11);
    node.machine.unblock();
    removed.await.expect("durable");
    batch_error(recreated.await);

    assert_eq!(node.read_key(KEY_A).await, Ok(None));
    assert_eq!(
        node.machine.take_commit_events().last(),
        Some(&RecordedCommitEvent::Released { transition: TransitionNumber(3), dependencies: vec![] })
    );
}
