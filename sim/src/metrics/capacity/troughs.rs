//! Finds the trough, the lowest backlog, in each quarter of the measured time.
//!
//! The backlog is the number of offered messages that are not yet delivered, refused or lost. Bursts raise
//! its peaks, but only overload raises its troughs, so `groundhog size` fails a trial whose troughs keep
//! rising.

use crate::compat::metrics::QUARTERS;
use crate::figures::{Figure, Shape};
use crate::units::SimTime;
use std::ops::Range;

pub(super) struct Troughs {
    /// The measured time.
    window: Range<SimTime>,
    backlog: u64,
    changed_at: SimTime,
    lowest: [u64; QUARTERS.len()],
}

impl Troughs {
    pub const fn new(window: Range<SimTime>) -> Self {
        Self { window, backlog: 0, changed_at: SimTime(0), lowest: [u64::MAX; QUARTERS.len()] }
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
        let quarter_ns = (self.window.end.0 - self.window.start.0) / QUARTERS.len() as u64;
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

    pub fn figure(mut self) -> Figure {
        // The final backlog applies to all remaining quarters.
        self.record_backlog_until(SimTime(u64::MAX));
        let counts = QUARTERS.into_iter().zip(self.lowest).collect();
        Figure::new("Lowest backlog, by quarter", "messages", Shape::Counts(counts))
    }
}
