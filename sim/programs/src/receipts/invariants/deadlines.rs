//! The specified timing of a send, and comparisons of deadlines that allow for the errors of a node's clock.

use super::Timing;
use groundhog_core::program::Found;
use groundhog_core::units::{NodeId, SimTime};
use std::time::Duration;

/// The specified delays before the second and third attempt. They are repeated here so that a change in the
/// engine is noticed.
pub(super) const RETRY_DELAYS: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(5)];

/// The specified maximum of the random time added to each delay.
pub(super) const MAX_JITTER: Duration = Duration::from_millis(200);

impl Timing {
    /// The longest window of an attempt, in nanoseconds.
    pub(super) fn longest_window_ns(&self) -> u64 {
        self.longest_window_ms() * 1_000_000
    }

    /// The index into [`RETRY_DELAYS`] of the delay after an attempt. `attempt` counts from 1. The last
    /// attempt has no delay.
    pub(super) fn retry_index_after(&self, attempt: u32) -> Option<usize> {
        if attempt >= self.attempts.get() {
            return None;
        }
        // If there are more than three attempts, the last delay repeats.
        Some((attempt as usize - 1).min(RETRY_DELAYS.len() - 1))
    }

    /// The longest time that a send may take, in nanoseconds: all windows, and the longest delays between.
    pub(super) fn longest_send_ns(&self) -> u64 {
        let retries = (1..).map_while(|attempt| self.retry_index_after(attempt));
        let delays: Duration = retries.map(|retry| RETRY_DELAYS[retry] + MAX_JITTER).sum();
        u64::from(self.attempts.get()) * self.longest_window_ns() + delays.as_nanos() as u64
    }
}

/// A deadline has a slack of its wait divided by this, for the work between a timer and the event that shows
/// it.
const SLACK_DIVISOR: u64 = 100;

/// Whether more time has passed since `since` than a wait of `wait_ns` can have taken on the node's clock.
pub(super) fn is_overdue(found: &Found<'_>, node: NodeId, since: SimTime, wait_ns: u64) -> bool {
    let elapsed_ns = found.at.0 - since.0;
    elapsed_ns > found.view.clock_span(node, since, found.at).longest_ns(wait_ns + wait_ns / SLACK_DIVISOR)
}

/// Whether less time has passed since `since` than a wait of `wait_ns` must have taken on the node's clock.
pub(super) fn is_early(found: &Found<'_>, node: NodeId, since: SimTime, wait_ns: u64) -> bool {
    let elapsed_ns = found.at.0 - since.0;
    elapsed_ns < found.view.clock_span(node, since, found.at).shortest_ns(wait_ns - wait_ns / SLACK_DIVISOR)
}
