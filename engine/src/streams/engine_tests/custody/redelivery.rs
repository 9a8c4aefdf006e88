//! Mail in custody is dispatched again at each delivery, until the application takes it.

use super::{CONNECTION, INBOX, conflicting_mail, mail};
use crate::bugs::Bugs;
use crate::streams::engine::tests::{ALICE, TestNode, run_until_idle};
use crate::streams::quota::{LaneQuota, QuotaConfig};
use crate::streams::record::Introducer;
use crate::streams::{StreamsConfig, fixtures};

#[tokio::test]
async fn mail_is_delivered_again_until_it_is_taken_and_never_after() {
    let node = TestNode::start().await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
    for _ in 0..3 {
        assert_eq!(node.deliver(mail(ALICE, 5)).await, "redelivered");
    }
    assert_eq!(node.take(&mail(ALICE, 5)).await, "taken");
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "replay");
    assert_eq!(node.take(&mail(ALICE, 5)).await, "not-in-custody");
    let counters = node.streams.counters();
    let custody = counters.custody;
    assert_eq!((custody.taken_in, custody.redelivered), (1, 3));
    assert_eq!((custody.taken, custody.not_in_custody), (1, 1));
    assert_eq!((counters.replay, node.streams.custody_len()), (1, 0));
}

#[tokio::test]
async fn only_inbox_deliveries_enter_custody_or_are_redelivered() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict_via(CONNECTION, mail(ALICE, 5)).await, "first");
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "replay", "it came over a connection first");
    assert_eq!(node.take(&mail(ALICE, 5)).await, "not-in-custody");
    assert_eq!(node.deliver(mail(ALICE, 6)).await, "advance");
    for other in [CONNECTION, Introducer::Own] {
        assert_eq!(node.verdict_via(other, mail(ALICE, 6)).await, "replay", "{other}");
    }
    let fork = conflicting_mail(ALICE, 6);
    assert_eq!(node.deliver(fork).await, "fork", "another digest is not in custody");
    assert_eq!(node.deliver(mail(ALICE, 6)).await, "redelivered");
    assert_eq!(node.streams_charged_to(INBOX), 0, "the stream stays charged to its introducer");
}

#[tokio::test]
async fn a_redelivery_bypasses_window_and_quota_and_changes_nothing() {
    let limits = LaneQuota { messages_per_s: 1, message_burst: 39, ..LaneQuota::DEFAULT };
    // Each of the four classes gets these limits.
    let quota = Some(QuotaConfig::new([limits; 4]).unwrap());
    let config = StreamsConfig { quota, ..fixtures::config(Bugs::NONE) };
    let node = TestNode::start_with(config).await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
    // These 38 messages move the window past the mail. They leave one message of the burst, because mail takes none.
    for sequence in 6..44 {
        assert_eq!(node.verdict(mail(ALICE, sequence)).await, "advance");
    }
    assert_eq!(node.verdict(mail(ALICE, 5)).await, "stale", "the window has passed it");
    run_until_idle().await;
    let digest = node.streams.state_digest();
    let streams_per_introducer = node.streams.charges();
    let quotas = node.streams.quota_records();
    node.take_disk_log();
    for _ in 0..3 {
        assert_eq!(node.deliver(mail(ALICE, 5)).await, "redelivered");
    }
    run_until_idle().await;
    assert!(node.take_disk_log().is_empty(), "nothing is written");
    assert_eq!((node.streams.state_digest(), node.streams.charges()), (digest, streams_per_introducer));
    assert_eq!(node.streams.quota_records(), quotas, "no quota is used");
    // The redeliveries have left the last message of the burst, so exactly one more is admitted.
    assert_eq!(node.verdict(mail(ALICE, 44)).await, "advance");
    assert_eq!(node.verdict(mail(ALICE, 45)).await, "message-rate-exhausted");
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "redelivered", "although the quota is exhausted");
}

#[tokio::test]
async fn a_drain_pass_that_reads_no_mail_leaves_custody_unchanged() {
    let mut node = TestNode::start().await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
    // Report a pass over the relay inbox that found nothing. The mail may still exist, because the pass may
    // have asked a new carrier that does not have it yet.
    node.streams.drained(&[]);
    run_until_idle().await;
    assert_eq!(node.streams.custody_len(), 1);
    node.restart().await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "redelivered");
}
