//! The lowest backlog in each quarter of the measured time. Bursts raise the peaks, but only overload raises the troughs.

use super::QUARTERS;
use crate::figures::{Figure, Shape};
use crate::units::SimTime;
use std::ops::Range;

pub(super) struct Troughs {
    window: Range<SimTime>,
    backlog: u64,
    /// When the backlog last changed.
    since: SimTime,
    lowest: [u64; QUARTERS.len()],
}

impl Troughs {
    pub const fn new(window: Range<SimTime>) -> Self {
        Self { window, backlog: 0, since: SimTime(0), lowest: [u64::MAX; QUARTERS.len()] }
    }

    pub fn offer(&mut self, now: SimTime) {
        self.advance(now);
        self.backlog += 1;
    }

    pub fn settle(&mut self, now: SimTime) {
        self.advance(now);
        self.backlog = self.backlog.saturating_sub(1);
    }

    /// Notes the current backlog in every quarter that it has lasted into.
    fn advance(&mut self, now: SimTime) {
        let quarter_ns = (self.window.end.0 - self.window.start.0) / QUARTERS.len() as u64;
        for (index, lowest) in (0..).zip(&mut self.lowest) {
            let start_ns = self.window.start.0 + index * quarter_ns;
            if self.since.0 <= start_ns + quarter_ns && start_ns <= now.0 {
                *lowest = self.backlog.min(*lowest);
            }
        }
        self.since = now;
    }

    pub fn figure(mut self) -> Figure {
        self.advance(SimTime(u64::MAX));
        let counts = QUARTERS.into_iter().zip(self.lowest).collect();
        Figure::new("Lowest backlog, by quarter", "messages", Shape::Counts(counts))
    }
}
