//! Each injected bug of retirement has its described effect, so these tests assert wrong behaviour.

use super::{SHORT_MS, after_spent, short_lived};
use crate::bugs::{Bug, Bugs};
use crate::streams::engine::tests::{ALICE, TestNode};
use crate::streams::fixtures::{self, NOW};
use crate::units::WallMs;

/// Whether a node with `bug` keeps a short-lived stream when it retires streams at `now`.
async fn retained_at(bug: Bug, now: WallMs) -> bool {
    let node = TestNode::start_with(fixtures::config(Bugs::NONE.with(bug))).await;
    assert_eq!(node.verdict(short_lived(ALICE, 5)).await, "first");
    node.set_wall_clock(now);
    node.retire_spent_streams().await;
    node.is_retained(&short_lived(ALICE, 5))
}

#[tokio::test]
async fn streams_that_are_never_retired_stay() {
    assert!(retained_at(Bug::NeverRetired, after_spent(1_000_000)).await);
}

#[tokio::test]
async fn streams_that_are_retired_too_early_go_when_their_transactions_expire() {
    // The bug retires a stream at its expiry, without waiting for the clock tolerance.
    assert!(retained_at(Bug::RetiredTooEarly, NOW.plus_ms(SHORT_MS)).await);
    assert!(!retained_at(Bug::RetiredTooEarly, NOW.plus_ms(SHORT_MS + 1)).await);
}
