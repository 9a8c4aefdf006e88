//! Finds the trough, the lowest backlog, in each quarter of the measured time.
//!
//! The backlog is the number of offered messages that are not yet delivered, refused or lost. Bursts raise
//! its peaks, but only overload keeps raising its troughs.

use crate::outcome::measurements::Measurements;
use crate::units::SimTime;
use std::ops::Range;

const QUARTERS: usize = 4;

/// To count as overload, the lowest backlog of each quarter of the measured time must exceed that of the
/// previous quarter by at least this number of messages.
const MIN_BACKLOG_RISE: f64 = 2.0;
/// The rise must also be at least this fraction of the lowest backlog in the second quarter.
const MIN_BACKLOG_RISE_SHARE: f64 = 0.05;

/// Whether the lowest backlog rose by more than its noise in each quarter. The first quarter is left out,
/// because the backlog of a healthy system also builds up at first.
fn keeps_rising(lowest_by_quarter: [f64; 4]) -> bool {
    let troughs = &lowest_by_quarter[1..];
    // A random queue length fluctuates by about its square root.
    let noise = MIN_BACKLOG_RISE.max(troughs[0] * MIN_BACKLOG_RISE_SHARE).max(troughs[0].sqrt());
    troughs.array_windows().all(|[earlier, later]| later - earlier >= noise)
}

impl Measurements {
    /// Whether the backlog of a number of seeds kept growing throughout the measurement window.
    pub fn is_overloaded(&self, seeds: u64) -> bool {
        let troughs = self.backlog_troughs.unwrap_or_default().map(|sum| sum as f64 / seeds.max(1) as f64);
        self.ended_early_after_us.is_none() && keeps_rising(troughs)
    }
}

pub(super) struct Troughs {
    /// The measured time.
    window: Range<SimTime>,
    backlog: u64,
    changed_at: SimTime,
    lowest: [u64; QUARTERS],
}

impl Troughs {
    pub const fn new(window: Range<SimTime>) -> Self {
        Self { window, backlog: 0, changed_at: SimTime(0), lowest: [u64::MAX; QUARTERS] }
    }

    /// Records that the backlog is `backlog` from `now` on.
    pub fn set_backlog(&mut self, now: SimTime, backlog: u64) {
        if backlog != self.backlog {
            self.record_backlog_until(now);
            self.backlog = backlog;
        }
    }

    /// Applies the backlog, which was constant from its last change until `now`, to each quarter in that
    /// interval.
    fn record_backlog_until(&mut self, now: SimTime) {
        let quarter_ns = (self.window.end.0 - self.window.start.0) / QUARTERS as u64;
        for (index, lowest) in (0..).zip(&mut self.lowest) {
            let start_ns = self.window.start.0 + index * quarter_ns;
            let end_ns = start_ns + quarter_ns;
            let overlaps_quarter = self.changed_at.0 <= end_ns && start_ns <= now.0;
            if overlaps_quarter {
                *lowest = self.backlog.min(*lowest);
            }
        }
        self.changed_at = now;
    }

    pub fn finish(mut self) -> [u64; QUARTERS] {
        // The final backlog applies to all remaining quarters.
        self.record_backlog_until(SimTime(u64::MAX));
        self.lowest
    }
}
