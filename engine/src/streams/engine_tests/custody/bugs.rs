//! Each injected bug of custody has its described effect, so these tests assert wrong behaviour.

use super::mail;
use crate::bugs::{Bug, Bugs};
use crate::streams::engine::tests::{ALICE, TestNode, run_until_idle};
use crate::streams::fixtures;

async fn start_with_bug(bug: Bug) -> TestNode {
    TestNode::start_with(fixtures::config(Bugs::NONE.with(bug))).await
}

#[tokio::test]
async fn custody_needs_replay_loses_mail_that_fell_below_the_window() {
    let node = start_with_bug(Bug::CustodyNeedsReplay).await;
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "redelivered");
    // Move the window of 32 sequences past mail 0. A correct node would still redeliver it.
    assert_eq!(node.deliver(mail(ALICE, 40)).await, "advance");
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "stale");
}

#[tokio::test]
async fn without_custody_a_redelivery_is_a_replay() {
    let node = start_with_bug(Bug::NoCustody).await;
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
    assert_eq!((node.deliver(mail(ALICE, 0)).await, node.streams.custody_len()), ("replay", 0));
}

#[tokio::test]
async fn custody_dropped_by_an_empty_drain_pass_is_gone_after_a_restart_too() {
    let mut node = start_with_bug(Bug::CustodyDroppedOnAbsentCarrier).await;
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
    node.streams.drained(&[]);
    run_until_idle().await;
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "replay");
    node.restart().await;
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "replay");
}

#[tokio::test]
async fn custody_not_undone_redelivers_mail_that_was_never_admitted() {
    let node = start_with_bug(Bug::CustodyNotUndone).await;
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
    node.fail_next_disk_operation("rename");
    assert_eq!(node.deliver(mail(ALICE, 1)).await, "persistence");
    assert_eq!(node.deliver(mail(ALICE, 1)).await, "redelivered");
}
