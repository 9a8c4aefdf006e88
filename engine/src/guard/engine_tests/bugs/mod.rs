//! Tests that each injected bug of the guard shows its symptom, and that the correct engine does not.
//!
//! This file holds `assert_symptom`, which makes that comparison, and the set-up that the tests share.

mod forgetting;
mod migration;
mod records;
mod restarts;
mod scoring;
mod spellings;
mod writes;

use super::*;
use std::fmt::Debug;

/// The results that a scenario must have.
struct Expected<T> {
    with_bug: T,
    without_bug: T,
}

/// Runs `scenario` with and without `bug`, and checks both results.
async fn assert_symptom<T: PartialEq + Debug>(
    bug: Bug,
    scenario: impl AsyncFn(Bugs) -> T,
    expected: Expected<T>,
) {
    assert_eq!(scenario(Bugs::NONE.with(bug)).await, expected.with_bug, "{}", bug.id());
    assert_eq!(scenario(Bugs::NONE).await, expected.without_bug, "without {}", bug.id());
}

async fn start(bugs: Bugs) -> Node {
    Node::start_with(config(bugs)).await
}

/// A node that asks each connection for its kind of counter, which enables the regime checks.
async fn start_asking_for_counter(bugs: Bugs) -> Node {
    Node { asks_for_counter: true, ..start(bugs).await }
}

/// A message timestamped at the maximum skew, so that it is still fresh at the end of the horizon.
fn future_dated(node: &Node, sequence: u64) -> Message {
    Message { stamped: WallMs(node.now_ms + MAX_SKEW_MS), ..node.message(ALICE, sequence) }
}

/// Lets pending writes finish before the restart.
async fn restart_when_idle(node: &mut Node) {
    run_until_idle().await;
    node.restart().await;
}
