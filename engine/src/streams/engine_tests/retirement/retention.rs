//! Tests of spent streams during their retention. The monotonic clock stands still, so it never ends.

use super::{BOTH_FILES, DAVE, NO_FILES, after_spent, long_lived, short_lived};
use crate::bugs::Bugs;
use crate::retention::RETENTION_MS;
use crate::streams::engine::tests::{ALICE, BOB, CAROL, TestNode, run_until_idle, slot, stream_of};
use crate::streams::fixtures::{self, NOW};
use crate::streams::slots::SlotLimits;
use crate::streams::{Storage, StreamsConfig};

fn config() -> StreamsConfig {
    StreamsConfig { retention_ms: RETENTION_MS, ..fixtures::config(Bugs::NONE) }
}

/// A node on which Alice's stream, with sequence 5, is spent.
async fn with_spent_stream(config: StreamsConfig) -> TestNode {
    let node = TestNode::start_with(config).await;
    assert_eq!(node.verdict_via(slot(0), short_lived(ALICE, 5)).await, "first");
    node.set_wall_clock(after_spent(1));
    node
}

#[tokio::test]
async fn a_spent_stream_stays_but_counts_against_no_share() {
    let slots = SlotLimits { floor: 1, pool: 0, ..config().slots };
    let node = with_spent_stream(StreamsConfig { slots, ..config() }).await;
    assert_eq!(node.verdict_via(slot(0), long_lived(BOB, 0)).await, "first");
    assert_eq!(node.last_table_use_and_report_count().0.fullest_slot, 1);
    assert_eq!(node.files_of(&short_lived(ALICE, 5)), BOTH_FILES);

    // It needs room in a share again, like a new stream.
    assert_eq!(node.verdict_via(slot(0), long_lived(ALICE, 6)).await, "stream-capacity-exceeded");
    assert_eq!(node.verdict_via(slot(1), long_lived(ALICE, 6)).await, "first");
    assert_eq!(node.streams.introducer(&stream_of(&long_lived(ALICE, 6))), Some(slot(1)));
    node.set_wall_clock(NOW);
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "replay");
    assert_eq!(node.verdict(short_lived(CAROL, 0)).await, "first");
}

#[tokio::test]
async fn a_failed_batch_restores_the_spent_stream() {
    let node = with_spent_stream(config()).await;
    run_until_idle().await;
    let before = node.streams.state_digest();
    node.fail_next_disk_operation("rename");
    assert_eq!(node.verdict_via(slot(1), long_lived(ALICE, 6)).await, "persistence");
    assert_eq!(node.streams.state_digest(), before);
}

#[tokio::test]
async fn a_sender_that_starts_again_at_zero_retires_its_spent_stream() {
    for reused in [0, 5] {
        let node = with_spent_stream(config()).await;
        assert_eq!(node.verdict(long_lived(ALICE, reused)).await, "first");
        node.set_wall_clock(NOW);
        assert!(["replay", "forgotten"].contains(&node.verdict(short_lived(ALICE, 5)).await));
    }
}

#[tokio::test]
async fn a_spent_stream_gives_way_in_a_full_table_or_a_tight_budget() {
    let tight_budget = Storage::Authoritative { capacity_bytes: 700 };
    for config in
        [StreamsConfig { capacity: 1, ..config() }, StreamsConfig { storage: tight_budget, ..config() }]
    {
        let node = with_spent_stream(config).await;
        assert_eq!(node.verdict(long_lived(DAVE, 0)).await, "first");
        run_until_idle().await;
        assert_eq!(node.files_of(&short_lived(ALICE, 5)), NO_FILES);
        node.set_wall_clock(NOW);
        assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "forgotten");
    }
}
