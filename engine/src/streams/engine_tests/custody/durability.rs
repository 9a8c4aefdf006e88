//! Changes to custody are durable before they are returned, and are undone if their batch fails. The calls of
//! a failed batch return "persistence".

use super::{DAVE, INBOX, SHORT_MS, mail, mail_with_lifetime, take_outcome_id};
use crate::streams::engine::tests::{ALICE, BOB, TestNode, outcome_id, run_until_idle};
use crate::streams::transaction::{Transaction, spent};
use crate::units::WallMs;
use futures_util::FutureExt;

#[tokio::test]
async fn a_restart_restores_custody_from_the_records() {
    // Custody starts with Alice's mails 0 to 63.
    let mut node = TestNode::with_full_custody().await;
    assert_eq!(node.take(&mail(ALICE, 3)).await, "taken");
    node.restart().await;
    assert_eq!(node.streams.custody_len(), 63);
    // The window covers sequences 32 to 63. Mail 3 is below it, so it is refused as stale and not as a
    // replay. If the restart had put it back into custody, it would be redelivered.
    assert_eq!(node.deliver(mail(ALICE, 3)).await, "stale", "taken mail is not restored");
    assert_eq!(node.deliver(mail(ALICE, 63)).await, "redelivered");
    assert_eq!(node.deliver(mail(ALICE, 64)).await, "advance");
    assert_eq!(node.deliver(mail(ALICE, 65)).await, "relay-custody-full");
}

#[tokio::test]
async fn a_take_returns_only_when_its_batch_is_durable() {
    let node = TestNode::start().await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
    run_until_idle().await;
    node.block_commits();
    let mut taking = node.start_take(&mail(ALICE, 5));
    let mut second_take = node.start_take(&mail(ALICE, 5));
    let mut delivered = node.admit_via(INBOX, mail(ALICE, 5));
    run_until_idle().await;
    assert!((&mut taking).now_or_never().is_none());
    assert!((&mut second_take).now_or_never().is_none(), "a refusal waits too");
    assert!((&mut delivered).now_or_never().is_none());
    node.unblock_commits();
    assert_eq!(
        (take_outcome_id(taking.await), take_outcome_id(second_take.await)),
        ("taken", "not-in-custody")
    );
    assert_eq!(outcome_id(delivered.await), "replay");
}

#[tokio::test]
async fn a_redelivery_waits_for_the_batch_that_admitted_it() {
    let node = TestNode::start().await;
    node.block_commits();
    let first = node.admit_via(INBOX, mail(ALICE, 5));
    let mut again = node.admit_via(INBOX, mail(ALICE, 5));
    run_until_idle().await;
    assert!((&mut again).now_or_never().is_none());
    node.unblock_commits();
    assert_eq!((outcome_id(first.await), outcome_id(again.await)), ("first", "redelivered"));
}

#[tokio::test]
async fn a_failed_batch_undoes_all_custody_changes() {
    for operation in ["create", "write", "flush", "rename", "flush directory"] {
        let mut node = node_with_six_mails().await;
        assert_failed_changes_are_undone(&node, operation).await;
        assert_custody_works_after_rollback(&mut node, operation).await;
    }
}

/// The mail that expires first.
fn daves_mail() -> Transaction {
    mail_with_lifetime(DAVE, 1, SHORT_MS)
}

/// Starts a node that holds Alice's mails 0 to 4, and Dave's mail.
async fn node_with_six_mails() -> TestNode {
    let node = TestNode::start().await;
    for sequence in 0..5 {
        node.deliver_new(mail(ALICE, sequence)).await;
    }
    assert_eq!(node.deliver(daves_mail()).await, "first");
    run_until_idle().await;
    node
}

/// Makes every kind of custody change in a batch that fails at `operation`. Dave's mail expires, and two of
/// Alice's mails are taken. New mail arrives for Alice's existing stream and for Bob's new one, and Bob's
/// mail is then redelivered.
async fn assert_failed_changes_are_undone(node: &TestNode, operation: &'static str) {
    let digest = node.streams.state_digest();
    let before = node.streams.counters().custody;

    node.set_wall_clock(spent(&daves_mail()).plus_ms(1));
    node.fail_next_disk_operation(operation);
    let takes = [node.start_take(&mail(ALICE, 2)), node.start_take(&mail(ALICE, 0))];
    let admissions = [mail(ALICE, 9), mail(BOB, 0), mail(BOB, 0)].map(|mail| node.admit_via(INBOX, mail));
    for taking in takes {
        assert_eq!(take_outcome_id(taking.await), "persistence", "{operation}");
    }
    for admitting in admissions {
        assert_eq!(outcome_id(admitting.await), "persistence", "{operation}");
    }
    assert_eq!(node.streams.state_digest(), digest, "{operation}: memory is as it was");
    let after = node.streams.counters().custody;
    assert_eq!(after.taken_in, before.taken_in, "{operation}: the new mail is not counted");
    assert_eq!(after.taken, 0, "{operation}: the takes are not counted");
    assert_eq!(after.expired, 0, "{operation}: the expiry is not counted");
}

/// Checks that the expired mail and the taken mail are back in custody, and that the two mails whose
/// admission failed are admitted as new.
async fn assert_custody_works_after_rollback(node: &mut TestNode, operation: &str) {
    // Set the clock back, or the next delivery would expire Dave's mail again.
    node.set_wall_clock(WallMs(0));
    assert_eq!(node.deliver(daves_mail()).await, "redelivered", "{operation}");
    assert_eq!(node.deliver(mail(ALICE, 2)).await, "redelivered", "{operation}");
    assert_eq!(node.deliver(mail(ALICE, 9)).await, "advance", "{operation}");
    assert_eq!(node.deliver(mail(BOB, 0)).await, "first", "{operation}");
    run_until_idle().await;
    // The six original mails and the two that were just added.
    let before_restart = node.streams.custody_len();
    node.restart().await;
    assert_eq!((node.streams.custody_len(), before_restart), (8, 8), "{operation}");
}
