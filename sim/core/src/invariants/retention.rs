//! Bounds what a node may have forgotten, from the readings of its clock at the calls of its engine.
//!
//! Unless it needs the room, a node forgets a record only once that has been expired for the whole retention. It must
//! believe the lowest of its readings in that time.

use groundhog_engine::units::{MonotonicNs, WallMs};
use std::collections::VecDeque;

/// The documented default.
pub const RETENTION_MS: u64 = 3_600_000;

/// The documented number of rounds in a retention.
const ROUNDS: u64 = 12;

/// The length of a round, by which forgetting may be late.
pub const fn round_ms(retention_ms: u64) -> u64 {
    retention_ms.div_ceil(ROUNDS)
}

/// Waits for one more round after each call of `read_clock`, until no reading from before the first can count any more.
pub async fn outlast<F: Future>(
    host: &groundhog_engine::host::Host,
    retention_ms: u64,
    read_clock: impl Fn() -> F,
) -> F::Output {
    for _ in 0..ROUNDS {
        host.sleep(std::time::Duration::from_millis(round_ms(retention_ms) + 1)).await;
        read_clock().await;
    }
    host.sleep(std::time::Duration::from_millis(round_ms(retention_ms) + 1)).await;
    read_clock().await
}

struct Reading {
    /// The wall clock less the monotonic clock.
    offset_ms: i128,
    /// When the next reading was taken. Until then, the node knew no better.
    until_ms: u64,
}

#[derive(Default)]
pub struct ClockReadings {
    retention_ms: u64,
    booted_ms: u64,
    latest_ms: u64,
    /// The readings of the retention that no later one is below, oldest first.
    lowest: VecDeque<Reading>,
}

impl ClockReadings {
    pub fn new(retention_ms: u64, booted: MonotonicNs) -> Self {
        Self { retention_ms, booted_ms: booted.0 / 1_000_000, ..Self::default() }
    }

    pub fn note(&mut self, wall: WallMs, monotonic: MonotonicNs) {
        let now_ms = monotonic.0 / 1_000_000;
        self.latest_ms = now_ms;
        if let Some(previous) = self.lowest.back_mut() {
            previous.until_ms = now_ms;
        }
        let offset_ms = i128::from(wall.0) - i128::from(now_ms);
        while self.lowest.pop_back_if(|earlier| earlier.offset_ms >= offset_ms).is_some() {}
        self.lowest.push_back(Reading { offset_ms, until_ms: u64::MAX });
        let is_over = |reading: &mut Reading| reading.until_ms.saturating_add(self.retention_ms) <= now_ms;
        while self.lowest.pop_front_if(is_over).is_some() {}
    }

    /// Whether a record with this expiry had been expired for the retention at the latest reading.
    pub fn is_retention_over(&self, expiry: WallMs) -> bool {
        let retention_ago_ms =
            self.latest_ms.checked_sub(self.retention_ms).filter(|ago| *ago >= self.booted_ms);
        let lowest = self.lowest.front().zip(retention_ago_ms);
        lowest.is_some_and(|(lowest, ago_ms)| i128::from(expiry.0) < lowest.offset_ms + i128::from(ago_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_reading_of_the_retention_decides() {
        let mut readings = ClockReadings::new(100, MonotonicNs(0));
        let mut is_over_at = |running_ms: u64, ahead_ms: u64| {
            readings.note(WallMs(1_000 + running_ms + ahead_ms), MonotonicNs(running_ms * 1_000_000));
            readings.is_retention_over(WallMs(1_500))
        };
        assert!(!is_over_at(99, 9_000), "it has not run for that long");
        assert!(!is_over_at(150, 0));
        assert!(!is_over_at(200, 9_000));
        assert!(!is_over_at(299, 9_000));
        assert!(is_over_at(300, 9_000));
        assert!(!is_over_at(600, 0));
        assert!(is_over_at(601, 0));
    }
}
