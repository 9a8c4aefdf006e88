//! Systematic sequences for a log.

use super::pattern::{Pattern, Variation, variations};
use super::positions::reversed;
use crate::promise::Promise;

/// Larger logs are not filled, to keep the check fast.
pub(crate) const MAX_FILLED: u64 = 4_096;

/// Patterns that offer one batch of items and replay it, with batch sizes around the capacity. Then patterns
/// that fill the log, offer a second batch of the same size, and replay both.
pub(super) fn log_patterns(promise: &Promise, capacity: u64) -> Vec<Pattern> {
    let mut patterns = Vec::new();
    let single_batch_counts = if capacity > MAX_FILLED {
        vec![1, MAX_FILLED]
    } else {
        vec![1, capacity - 1, capacity, capacity + 1, 2 * capacity]
    };
    for count in single_batch_counts {
        patterns.extend(both_replay_orders(promise, count, 0, Variation::Plain));
    }
    let full_count = capacity.min(MAX_FILLED);
    for variation in variations(promise) {
        patterns.extend(both_replay_orders(promise, full_count, full_count, variation));
    }
    patterns
}

/// Two patterns with batches of these sizes. One replays the oldest item first, and the other the newest.
fn both_replay_orders(
    promise: &Promise,
    first_count: u64,
    second_count: u64,
    variation: Variation,
) -> [Pattern; 2] {
    let second_start = promise.first + first_count;
    let end = second_start + second_count;
    let first_batch = Vec::from_iter(promise.first..second_start);
    let second_batch = Vec::from_iter(second_start..end);
    let final_replay = if second_count > 0 { Vec::from_iter(promise.first..end) } else { Vec::new() };
    let newest_first =
        [first_batch.clone(), reversed(&first_batch), second_batch.clone(), reversed(&final_replay)];
    let oldest_first = [first_batch.clone(), first_batch, second_batch, final_replay];
    // The two orders also cover two restart points: after the first batch, and after the second.
    [
        Pattern { phases: oldest_first, variation, restart_after_phase: 0 },
        Pattern { phases: newest_first, variation, restart_after_phase: 2 },
    ]
}
