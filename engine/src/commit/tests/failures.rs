//! The *Fail closed* invariant: the state after a failed batch, an overload or a shutdown.

use super::*;

#[tokio::test]
async fn a_failed_batch_undoes_itself_and_the_gathering_batch() {
    let node = Node::begin().await;
    node.set(1, 10).await.expect("durable");
    let digest = node.commit.read(Numbers::digest);
    node.machine.hold("flush directory");
    node.machine.fail("flush directory", "numbers", DiskErrorKind::Io);
    let failing = [node.set(1, 11).map(drop_value).boxed(), node.set(2, 20).map(drop_value).boxed()];
    settle().await;
    let above = [
        node.set(2, 21).map(drop_value).boxed(),
        node.remove(1).boxed(),
        node.read_key(9).map(|value| value.map(|_| ())).boxed(),
    ];
    node.machine.take_seen();
    node.machine.release_held();
    for ticket in failing.into_iter().chain(above) {
        let error = ticket.await.expect_err("undone");
        let CommitError::Failed(source) = error else { panic!("{error}") };
        assert_eq!((source.batch, source.landed), (BatchNumber(2), true));
    }
    assert_eq!(node.values(), BTreeMap::from([(1, 10)]));
    let undone = node.commit.read(|numbers| numbers.undone.clone());
    assert_eq!(undone, [(1, Some(11)), (2, Some(20)), (2, None), (1, Some(10))], "reverse lock order");
    assert_eq!(node.commit.persistence_failures(), 1);
    let failures: Vec<_> =
        node.machine.take_seen().into_iter().filter(|one| matches!(one, Seen::Failed(..))).collect();
    assert_eq!(failures, [Seen::Failed(BatchNumber(2), 5, digest)]);
}

#[tokio::test]
async fn uncertain_records_are_rewritten_before_a_result_depends_on_them() {
    let node = Node::begin().await;
    node.set(1, 10).await.expect("durable");
    node.machine.fail("flush directory", "numbers", DiskErrorKind::Io);
    let (old, new) = (node.set(1, 11), node.set(2, 20));
    old.await.expect_err("undone");
    new.await.expect_err("undone");
    assert_eq!(node.on_disk(1), Some((11, BatchNumber(2))), "the failed value has landed");
    assert_eq!(node.on_disk(2), Some((20, BatchNumber(2))), "and the failed new record");
    node.machine.take_seen();

    assert_eq!(node.read_key(1).await, Ok(Some(10)));
    assert_eq!(node.on_disk(1), Some((10, BatchNumber(3))));
    let seen = node.machine.take_seen();
    let mut rewritten = vec![(name(1), Some(8)), (name(2), None)];
    rewritten.sort_by_key(|(_, length)| length.is_none());
    assert!(seen.contains(&Seen::Closed(BatchNumber(3), rewritten, 1)), "{seen:?}");
    let released = Seen::Released(TransitionNumber(3), vec![(name(1), BatchNumber(3))]);
    assert_eq!(seen.last(), Some(&released));
    settle().await;
    assert_eq!(node.on_disk(2), None, "the orphaned new record is removed");
    assert_eq!(node.read_key(1).now_or_never(), Some(Ok(Some(10))), "rewritten only once");
}

#[tokio::test]
async fn a_failure_before_the_renames_leaves_nothing_unknown() {
    for (verb, kind) in
        [("create", DiskErrorKind::Io), ("write", DiskErrorKind::NoSpace), ("flush", DiskErrorKind::Io)]
    {
        let node = Node::begin().await;
        node.set(1, 10).await.expect("durable");
        node.machine.fail(verb, "tmp", kind);
        let tickets: Vec<_> = (1..50).map(|key| node.set(key, 11)).collect();
        for ticket in tickets {
            let error = ticket.await.expect_err("undone");
            let CommitError::Failed(source) = error else { panic!("{error}") };
            assert!(!source.landed);
        }
        settle().await;
        assert_eq!(node.on_disk(1), Some((10, BatchNumber(1))));
        assert_eq!(node.machine.names(&root()).len(), 2, "the record and its marker");
        assert_eq!(node.read_key(1).now_or_never(), Some(Ok(Some(10))));
        node.set(1, 12).await.expect("the next batch has a fresh temporary");
    }
}

#[tokio::test]
async fn a_crash_fails_all_waiters_and_refuses_new_transitions() {
    let node = Node::begin().await;
    node.machine.hold("flush directory");
    let in_flight = node.set(1, 10);
    settle().await;
    let gathering = node.set(2, 20);
    node.machine.crash();
    assert_eq!(in_flight.await, Err(CommitError::Unscheduled));
    assert_eq!(gathering.await, Err(CommitError::Unscheduled));
    let before = node.values();
    let refused = node.commit.transact(|numbers, _| numbers.values.clear());
    assert_eq!(refused.map(|_| ()), Err(Unscheduled));
    assert_eq!(node.values(), before, "nothing was applied");
}

#[tokio::test]
async fn opening_during_shutdown_fails_and_releases_the_lock() {
    let machine = TestMachine::new();
    let (store, _) = open_store(&machine, Bugs::NONE).await;
    machine.shutdown();
    let refused = GroupCommit::open(&machine.host(), store, Numbers::default(), [], Bugs::NONE);
    assert_eq!(refused.map(|_| ()), Err(Unscheduled));
    open_store(&machine, Bugs::NONE).await;
}

#[tokio::test]
async fn a_transition_that_panics_is_never_written() {
    let node = Node::begin().await;
    let commit = node.commit.clone();
    let panicked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        let _ticket = commit.transact(|numbers, staging| {
            staging.stage(1, (1, None));
            numbers.values.insert(1, 10);
            panic!("in the middle of a transition");
        });
    }));
    assert!(panicked.is_err());
    assert_eq!(node.commit.transact(|_, _| ()).map(|_| ()), Err(Unscheduled));
    settle().await;
    assert_eq!(node.on_disk(1), None);
}

#[tokio::test]
async fn a_batch_takes_no_more_than_its_limit() {
    let node = Node::begin().await;
    node.machine.hold("flush directory");
    let _first = node.set(1, 0);
    settle().await;
    let mut tickets: Vec<_> = (0..BATCH_LIMIT as u64).map(|value| node.set(2, value)).collect();
    let mut refused = node.set(3, 1);
    assert_eq!((&mut refused).now_or_never(), Some(Err(CommitError::Overloaded { limit: BATCH_LIMIT })));
    assert_eq!(node.values().get(&3), None, "nothing was applied");
    node.machine.release_held();
    tickets.pop().expect("the last one").await.expect("durable");
    assert_eq!(node.on_disk(2).map(|(value, _)| value), Some(BATCH_LIMIT as u64 - 1));
    node.set(3, 1).await.expect("there is room again");
}

#[tokio::test]
async fn pending_transitions_are_written_after_the_last_handle_is_dropped() {
    let Node { machine, commit } = Node::begin().await;
    let node = Node { machine: Arc::clone(&machine), commit };
    let ticket = node.set(1, 10);
    drop(node);
    assert_eq!(ticket.await, Ok(BatchNumber(1)));
    settle().await;
    let next = Node::of(&machine, Bugs::NONE).await;
    assert_eq!(next.values(), BTreeMap::from([(1, 10)]));
}

#[tokio::test]
async fn a_vanished_directory_fails_every_batch_and_is_not_created_again() {
    let node = Node::begin().await;
    node.set(1, 10).await.expect("durable");
    settle().await;
    node.machine.take_directory_away(&root());
    for _ in 0..2 {
        let CommitError::Failed(error) = node.set(1, 11).await.expect_err("the directory is gone") else {
            panic!("another error")
        };
        assert_eq!(error.source, StoreError::StorageRootMissing { root: root() });
    }
    assert_eq!(node.machine.names(&root()), Vec::<String>::new());
    assert_eq!(node.commit.persistence_failures(), 2);
}

#[tokio::test]
async fn memory_only_and_written_effects_are_undone_in_one_order() {
    let node = Node::begin().await;
    node.set(1, 10).await.unwrap();
    node.machine.fail("flush directory", "", DiskErrorKind::Io);
    let memory = |key| (key, Some(0));
    let ticket = node.commit.transact(|numbers, staging| {
        staging.stage_unwritten(memory(200));
        let before = numbers.values.insert(1, 11);
        staging.stage(1, (1, before));
        staging.stage_unwritten(memory(201));
        let before = numbers.values.insert(2, 20);
        staging.stage(2, (2, before));
        staging.stage_unwritten(memory(202));
    });
    assert!(matches!(ticket.unwrap().await, Err(CommitError::Failed(_))));
    let undone = node.commit.read(|numbers| numbers.undone.clone());
    assert_eq!(undone, [memory(202), (2, None), memory(201), (1, Some(10)), memory(200)]);
}

#[tokio::test]
async fn memory_only_effects_are_final_if_no_batch_is_pending() {
    let node = Node::begin().await;
    let unwritten = node.commit.transact(|numbers, staging| {
        let before = numbers.values.insert(7, 70);
        staging.stage_unwritten((7, before));
        let before = numbers.values.insert(8, 80);
        staging.stage_unwritten((8, before));
    });
    unwritten.unwrap().await.unwrap();
    node.machine.fail("flush directory", "", DiskErrorKind::Io);
    assert!(node.set(1, 10).await.is_err());
    assert_eq!(node.values(), BTreeMap::from([(7, 70), (8, 80)]));
}
