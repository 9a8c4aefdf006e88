//! Tests a crash and a failure at each disk operation: accepted messages are never accepted again, and no
//! peer is penalised.

use super::*;

#[tokio::test]
async fn the_floor_after_a_restart_is_the_highest_accepted_sequence_exactly() {
    let mut node = Node::start().await;
    for sequence in [3, 7, 5, 10] {
        node.receives(ALICE, sequence).await;
    }
    for _ in 0..5 {
        node.restart().await;
        let restored = node.take_reports().into_iter().find_map(|event| match event {
            GuardEvent::Restored { peer, floor, hold, .. } => Some((peer, floor, hold)),
            _ => None,
        });
        assert_eq!(restored, Some((Some(ALICE), Sequence(10), Hold::None)), "idle restarts change nothing");
    }
    assert_eq!(node.receives(ALICE, 10).await, "floor");
    assert_eq!(node.receives(ALICE, 8).await, "floor", "a late message is indistinguishable from a replay");
    assert_eq!(node.receives(ALICE, 11).await, "accept");
}

/// If the crash comes after the rename, the message is refused after the restart although it was never
/// reported as accepted. The sender is not penalised, because the guard cannot distinguish this from a
/// replay.
#[tokio::test]
async fn a_message_is_accepted_only_after_its_record_is_durable() {
    let held = [
        ("create", "accept"),
        ("write", "accept"),
        ("flush", "accept"),
        ("rename", "floor"),
        ("flush directory", "floor"),
    ];
    for (verb, afterwards) in held {
        let mut node = Node::start().await;
        node.receives(ALICE, 1).await;
        settle().await;
        node.machine.hold(verb);
        let mut accepting = Box::pin(node.guard.judge(node.message(ALICE, 5)));
        assert!((&mut accepting).now_or_never().is_none(), "{verb}");
        settle().await;
        assert!((&mut accepting).now_or_never().is_none(), "{verb}");
        drop(accepting);
        node.machine.release_held();
        node.restart().await;
        assert_eq!(node.receives(ALICE, 5).await, afterwards, "{verb}");
        assert_eq!(node.receives(ALICE, 6).await, "accept", "{verb}");
    }
}

/// Receives four messages (one late) and issues a sequence, but crashes after `operations` disk operations.
/// Returns the restarted node, the accepted sequences, and whether all the work completed.
async fn scenario(operations: u32) -> (Node, Vec<u64>, bool) {
    let mut node = Node::start().await;
    settle().await;
    node.machine.hang_after(operations);
    let (accepted, issued) = (Mutex::new(Vec::new()), Mutex::new(Vec::new()));
    let mut work = Box::pin(async {
        for sequence in [3, 7, 5, 9] {
            let verdict = node.receives(ALICE, sequence).await;
            assert!(["accept", "late"].contains(&verdict), "{verdict}");
            accepted.lock().unwrap().push(sequence);
        }
        let (first, _) = node.issues(1).await;
        issued.lock().unwrap().push(first);
    });
    let mut ended = false;
    for _ in 0..400 {
        ended = (&mut work).now_or_never().is_some();
        if ended {
            break;
        }
        tokio::task::yield_now().await;
    }
    drop(work);
    node.restart().await;
    for before in issued.into_inner().unwrap() {
        assert!(node.issues(1).await.0 > before, "operation {operations}");
    }
    (node, accepted.into_inner().unwrap(), ended)
}

#[tokio::test]
async fn a_crash_at_any_disk_operation_admits_no_replay_and_refuses_no_new_message() {
    for operations in 1.. {
        let (node, accepted, ended) = scenario(operations).await;
        for sequence in &accepted {
            let verdict = node.receives(ALICE, *sequence).await;
            assert_eq!(verdict, "floor", "operation {operations}, sequence {sequence}");
        }
        assert_eq!(node.receives(ALICE, 10).await, "accept", "operation {operations}");
        if ended {
            assert!(operations > 20, "{operations} operations were tried");
            return;
        }
    }
}

#[tokio::test]
async fn a_failed_disk_operation_accepts_nothing_and_allows_a_retry() {
    for verb in ["create", "write", "flush", "rename", "flush directory"] {
        for after_effect in [false, true] {
            let mut node = Node::start().await;
            assert_eq!(node.receives(ALICE, 1).await, "accept");
            settle().await;
            for (peer, sequence) in [(ALICE, 2), (BOB, 1)] {
                match after_effect {
                    true => node.machine.fail_after_effect(verb, "guard", DiskErrorKind::Io),
                    false => node.machine.fail(verb, "guard", DiskErrorKind::Io),
                }
                assert_eq!(node.receives(peer, sequence).await, "not-durable", "{verb}");
                settle().await;
                assert_eq!(node.receives(peer, sequence).await, "accept", "{verb}: the sender tries again");
                assert_eq!(node.receives(peer, sequence).await, "replay", "{verb}");
            }
            settle().await;
            node.restart().await;
            assert_eq!((node.receives(ALICE, 2).await, node.receives(BOB, 1).await), ("floor", "floor"));
        }
    }
}

#[tokio::test]
async fn verdicts_that_depend_on_a_failed_write_fail_with_it() {
    let node = Node::start().await;
    node.machine.hold("flush directory");
    node.machine.fail("flush directory", "", DiskErrorKind::Io);
    let judge = |sequence| Box::pin(node.guard.judge(node.message(ALICE, sequence)));
    let mut waiting = [judge(5), judge(5), judge(3)];
    assert!(waiting.iter_mut().all(|one| one.now_or_never().is_none()));
    settle().await;
    node.machine.release_held();
    for result in futures_util::future::join_all(waiting).await {
        assert_eq!(verdict(&result), "not-durable");
    }
    assert_eq!(node.receives(ALICE, 3).await, "accept", "nothing of it is remembered");
    assert_eq!(node.receives(ALICE, 5).await, "accept");
}

#[tokio::test]
async fn open_fails_while_the_store_is_unreadable() {
    let mut node = Node::start().await;
    node.receives(ALICE, 5).await;
    node.machine.crash();
    node.machine.fail("list", "guard", DiskErrorKind::Io);
    let opened = Guard::open(&node.machine.host(), root(), node.config).await;
    assert!(matches!(opened, Err(OpenError::Store(_))));
    node.restart().await;
    assert_eq!(node.receives(ALICE, 5).await, "floor");
}
