//! Tests that crash a take or a delivery after each of its disk operations. Mail must not be taken twice, and
//! an interrupted delivery must succeed when it is repeated.
//!
//! Each test first counts the disk operations of an uninterrupted call.

use super::{INBOX, mail, take_outcome_id};
use crate::streams::engine::tests::{ALICE, TestNode, outcome_id, run_until_idle};
use crate::streams::transaction::Transaction;
use futures_util::FutureExt;

/// The sequence of the mail that is being taken or delivered at the crash.
const INTERRUPTED: u64 = 5;

/// The sequence of a mail that is in custody before the crash, and is not taken.
const BYSTANDER: u64 = 6;

async fn node_with_two_mails() -> TestNode {
    let node = TestNode::start().await;
    assert_eq!(node.deliver(mail(ALICE, INTERRUPTED)).await, "first");
    assert_eq!(node.deliver(mail(ALICE, BYSTANDER)).await, "advance");
    run_until_idle().await;
    node
}

#[tokio::test]
async fn a_crash_at_any_point_of_a_take_hands_mail_over_at_most_once() {
    let node = node_with_two_mails().await;
    node.take_disk_log();
    assert_eq!(node.take(&mail(ALICE, INTERRUPTED)).await, "taken");
    let operation_count = node.count_disk_operations().await;
    assert!(operation_count >= 5, "create, write, flush, rename, flush directory");

    let mut crashes_that_kept_custody = 0;
    // The last crash point is beyond the last operation, so that the take completes first.
    for crash_point in 1..=operation_count + 1 {
        if check_crash_during_take(crash_point).await == "redelivered" {
            crashes_that_kept_custody += 1;
        }
    }
    let operations_before_rename = ["create", "write", "flush"].len();
    assert!(
        crashes_that_kept_custody >= operations_before_rename,
        "before the rename the mail is still in custody"
    );
}

/// Crashes a take after `crash_point` disk operations, and checks the restarted node. Returns the result of
/// delivering the mail again.
async fn check_crash_during_take(crash_point: u32) -> &'static str {
    let mut node = node_with_two_mails().await;
    // The disk stops after this many operations, and the restart then crashes the node.
    node.machine.hang_after(crash_point);
    let taking = node.start_take(&mail(ALICE, INTERRUPTED));
    run_until_idle().await;
    let result_before_crash = taking.now_or_never().map(take_outcome_id);
    node.restart().await;
    assert!(node.streams.unrestorable().is_empty(), "crash point {crash_point}");
    let after_restart = node.deliver(mail(ALICE, INTERRUPTED)).await;

    let take_is_durable = after_restart == "replay";
    if let Some(result) = result_before_crash {
        assert_eq!(result, "taken", "crash point {crash_point}");
        assert!(take_is_durable, "crash point {crash_point}: a take that has returned must survive");
    }
    if !take_is_durable {
        assert_eq!(after_restart, "redelivered", "crash point {crash_point}");
        assert_eq!(node.take(&mail(ALICE, INTERRUPTED)).await, "taken", "crash point {crash_point}");
    }
    assert_eq!(node.take(&mail(ALICE, INTERRUPTED)).await, "not-in-custody", "crash point {crash_point}");
    assert_eq!(node.deliver(mail(ALICE, BYSTANDER)).await, "redelivered", "crash point {crash_point}");
    after_restart
}

#[tokio::test]
async fn a_crash_at_any_point_of_a_delivery_to_a_new_stream_leaves_the_mail_deliverable() {
    check_crashes_during_delivery(&[]).await;
}

#[tokio::test]
async fn a_crash_at_any_point_of_a_delivery_to_an_existing_stream_leaves_the_mail_deliverable() {
    check_crashes_during_delivery(&[mail(ALICE, INTERRUPTED - 1)]).await;
}

/// Starts a node that has each of `first_mails` in custody, as the first transaction of its stream.
async fn node_holding(first_mails: &[Transaction]) -> TestNode {
    let node = TestNode::start().await;
    for first_mail in first_mails {
        assert_eq!(node.deliver(first_mail.clone()).await, "first");
    }
    run_until_idle().await;
    node
}

/// Crashes a delivery after each of its disk operations, on a node that already holds `earlier_mails`.
async fn check_crashes_during_delivery(earlier_mails: &[Transaction]) {
    let node = node_holding(earlier_mails).await;
    node.take_disk_log();
    node.deliver_new(mail(ALICE, INTERRUPTED)).await;
    let operation_count = node.count_disk_operations().await;

    for crash_point in 1..=operation_count + 1 {
        let mut node = node_holding(earlier_mails).await;
        // The disk stops after this many operations, and the restart then crashes the node.
        node.machine.hang_after(crash_point);
        let admitting = node.admit_via(INBOX, mail(ALICE, INTERRUPTED));
        run_until_idle().await;
        let result_before_crash = admitting.now_or_never().map(outcome_id);
        node.restart().await;
        assert!(node.streams.unrestorable().is_empty(), "crash point {crash_point}");
        let after_restart = node.deliver(mail(ALICE, INTERRUPTED)).await;
        // If the admission has returned, the mail must be in custody. Otherwise the crash may have undone
        // the admission, and the mail is then admitted as new. It must never be refused.
        let expected: &[&str] = match result_before_crash {
            Some(_) => &["redelivered"],
            None => &["redelivered", "first", "advance"],
        };
        assert!(
            expected.contains(&after_restart),
            "crash point {crash_point}: {after_restart} after {result_before_crash:?}"
        );
        assert_eq!(node.take(&mail(ALICE, INTERRUPTED)).await, "taken", "crash point {crash_point}");
        assert_eq!(node.deliver(mail(ALICE, INTERRUPTED)).await, "replay", "crash point {crash_point}");
    }
}
