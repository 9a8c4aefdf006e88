//! Tests a crash and a failure at each disk operation: an accepted message is never accepted again, and new
//! messages are still accepted.

use super::*;

#[tokio::test]
async fn the_floor_after_a_restart_is_the_highest_accepted_sequence_exactly() {
    let mut node = Node::start().await;
    for sequence in [3, 7, 5, 10] {
        node.receive(ALICE, sequence).await;
    }
    for _ in 0..5 {
        node.restart().await;
        let restored = node.take_reports().into_iter().find_map(|event| match event {
            GuardEvent::Restored { peer, floor, hold, .. } => Some((peer, floor, hold)),
            _ => None,
        });
        assert_eq!(restored, Some((Some(ALICE), Sequence(10), Hold::None)), "idle restarts change nothing");
    }
    assert_eq!(node.receive(ALICE, 10).await, "floor");
    assert_eq!(node.receive(ALICE, 8).await, "floor", "8 is new, but the floor cannot tell it from a replay");
    assert_eq!(node.receive(ALICE, 11).await, "accept");
}

/// A process crash keeps the page cache, so the new record survives once it is renamed. The message is then
/// refused after the restart, although it was never reported as accepted. The guard cannot distinguish this
/// from a replay.
#[tokio::test]
async fn a_message_is_accepted_only_after_its_record_is_durable() {
    // The disk operation during which the node crashes, and the verdict on the same message afterwards.
    let cases = [
        ("create", "accept"),
        ("write", "accept"),
        ("flush", "accept"),
        ("rename", "floor"),
        ("flush directory", "floor"),
    ];
    for (operation, verdict_after_restart) in cases {
        let mut node = Node::start().await;
        node.receive(ALICE, 1).await;
        run_until_idle().await;
        // The operation takes effect but does not complete, so the verdict must stay pending.
        node.machine.block_operation(operation);
        let mut accepting = Box::pin(node.guard.judge(node.message(ALICE, 5)));
        assert!((&mut accepting).now_or_never().is_none(), "{operation}");
        run_until_idle().await;
        assert!((&mut accepting).now_or_never().is_none(), "{operation}");
        drop(accepting);
        node.machine.unblock();
        node.restart().await;
        assert_eq!(node.receive(ALICE, 5).await, verdict_after_restart, "{operation}");
        assert_eq!(node.receive(ALICE, 6).await, "accept", "{operation}");
    }
}

struct CrashedRun {
    /// The node after its restart.
    node: Node,
    /// The sequences that were reported as accepted before the crash.
    accepted: Vec<u64>,
    /// Whether all the work completed before the crash.
    is_complete: bool,
}

/// Receives four messages (one late) and issues a sequence, but crashes after `crash_after` disk operations.
/// Checks that the sequence is not issued again after the restart.
async fn run_and_crash_after(crash_after: u32) -> CrashedRun {
    let mut node = Node::start().await;
    run_until_idle().await;
    // The last of these operations takes effect but never completes, so the work stops there until the crash.
    node.machine.hang_after(crash_after);
    let accepted = Mutex::new(Vec::new());
    let issued = Mutex::new(Vec::new());
    let work = async {
        for sequence in [3, 7, 5, 9] {
            let verdict = node.receive(ALICE, sequence).await;
            assert!(["accept", "late"].contains(&verdict), "{verdict}");
            accepted.lock().unwrap().push(sequence);
        }
        let (first, _) = node.issue(1).await;
        issued.lock().unwrap().push(first);
    };
    let is_complete = completes(work).await;
    node.restart().await;
    for issued_before_crash in issued.into_inner().unwrap() {
        let (first, _) = node.issue(1).await;
        assert!(first > issued_before_crash, "operation {crash_after}");
    }
    CrashedRun { node, accepted: accepted.into_inner().unwrap(), is_complete }
}

#[tokio::test]
async fn a_crash_at_any_disk_operation_admits_no_replay_and_refuses_no_new_message() {
    // Move the crash one operation later each time, until the work completes before it.
    for crash_after in 1.. {
        let CrashedRun { node, accepted, is_complete } = run_and_crash_after(crash_after).await;
        for sequence in &accepted {
            let verdict = node.receive(ALICE, *sequence).await;
            assert_eq!(verdict, "floor", "operation {crash_after}, sequence {sequence}");
        }
        assert_eq!(node.receive(ALICE, 10).await, "accept", "operation {crash_after}");
        if is_complete {
            // Guard against a vacuous test: the work takes more than 20 disk operations.
            assert!(crash_after > 20, "{crash_after} operations were tried");
            return;
        }
    }
}

/// Checks that a message is refused if its write fails, and that a retry is then accepted once.
/// `inject_failure` makes the next write fail, and `case` names that failure.
async fn assert_retry_is_accepted(case: &str, inject_failure: impl Fn(&TestMachine)) {
    let mut node = Node::start().await;
    assert_eq!(node.receive(ALICE, 1).await, "accept");
    run_until_idle().await;
    // Alice has a record to overwrite, and Bob needs a new one.
    for (peer, sequence) in [(ALICE, 2), (BOB, 1)] {
        inject_failure(&node.machine);
        assert_eq!(node.receive(peer, sequence).await, "not-durable", "{case}");
        run_until_idle().await;
        assert_eq!(node.receive(peer, sequence).await, "accept", "{case}: the sender tries again");
        assert_eq!(node.receive(peer, sequence).await, "replay", "{case}");
    }
    run_until_idle().await;
    node.restart().await;
    assert_eq!(node.receive(ALICE, 2).await, "floor", "{case}");
    assert_eq!(node.receive(BOB, 1).await, "floor", "{case}");
}

#[tokio::test]
async fn a_failed_disk_operation_accepts_nothing_and_allows_a_retry() {
    let error = DiskErrorKind::Io;
    for operation in ["create", "write", "flush", "rename", "flush directory"] {
        let without_effect = |machine: &TestMachine| machine.fail(operation, STORE_DIRECTORY, error);
        assert_retry_is_accepted(operation, without_effect).await;
        let after_effect =
            |machine: &TestMachine| machine.fail_after_effect(operation, STORE_DIRECTORY, error);
        assert_retry_is_accepted(&format!("{operation}, after its effect"), after_effect).await;
    }
}

#[tokio::test]
async fn verdicts_that_depend_on_a_failed_write_fail_with_it() {
    let node = Node::start().await;
    // The write will fail at its last step, but not before `unblock`.
    node.machine.block_operation("flush directory");
    node.machine.fail("flush directory", ANY_PATH, DiskErrorKind::Io);
    let judge = |sequence| Box::pin(node.guard.judge(node.message(ALICE, sequence)));
    // The first message is written. The verdicts on its copy and on a late message depend on that write.
    let mut waiting = [judge(5), judge(5), judge(3)];
    assert!(waiting.iter_mut().all(|judgement| judgement.now_or_never().is_none()));
    run_until_idle().await;
    node.machine.unblock();
    for result in futures_util::future::join_all(waiting).await {
        assert_eq!(verdict(&result), "not-durable");
    }
    assert_eq!(node.receive(ALICE, 3).await, "accept", "the failed write is forgotten");
    assert_eq!(node.receive(ALICE, 5).await, "accept");
}

#[tokio::test]
async fn open_fails_while_the_store_is_unreadable() {
    let mut node = Node::start().await;
    node.receive(ALICE, 5).await;
    node.machine.crash();
    // The next listing of the store fails, so only the first attempt to open it does.
    node.machine.fail("list", STORE_DIRECTORY, DiskErrorKind::Io);
    let opened = Guard::open(&node.machine.host(), store_root(), node.config).await;
    assert!(matches!(opened, Err(OpenError::Store(_))));
    node.restart().await;
    assert_eq!(node.receive(ALICE, 5).await, "floor");
}

#[tokio::test]
async fn a_peer_whose_record_was_deleted_for_space_gets_a_new_one() {
    let mut node = Node::start().await;
    assert_eq!(node.receive(ALICE, 5).await, "accept");
    // The cleanup comes just too early, so Alice expires while she is still in the table.
    node.advance_ms(MAX_PEER_AGE_MS - 1);
    node.guard.clean_up().await.unwrap();
    node.advance_ms(1);
    node.machine.fail("flush", "tmp", DiskErrorKind::NoSpace);
    assert_eq!(node.receive(BOB, 1).await, "accept");
    assert!(node.stored_record(ALICE).is_none());

    assert_eq!(node.receive(ALICE, 3).await, "accept");
    node.restart().await;
    assert_eq!(node.receive(ALICE, 3).await, "floor");
}
