//! Measures the backlog: the messages between their offer and their last try.
//!
//! Only a later try shows that a message which has failed was still waiting. So a message leaves the backlog when it
//! settles, and the time since then is added back if it turns up again.

use super::slices::Slices;
use super::{BACKLOG, BACKLOG_OVER_TIME, PEAK_BACKLOG, row_of_maxima};
use crate::figures::{ByName, Figure, Shape};
use crate::units::SimTime;
use std::ops::Range;

/// The moment up to which a settled message has been counted, as the index of the stretch that begins then.
#[derive(Clone, Copy)]
pub(super) struct CountedUntil(u32);

/// A time in which the number of settled messages that are still waiting does not change. It ends with its slice
/// or at an edge of the window at the latest.
struct Stretch {
    from: SimTime,
    /// The change of that number at its start.
    waiting_change: i32,
    most_unsettled: u32,
    last_unsettled: u32,
}

pub(super) struct Backlog {
    window: Option<Range<SimTime>>,
    slices: Slices,
    unsettled: u32,
    stretches: Vec<Stretch>,
}

impl Backlog {
    pub const fn new(window: Option<Range<SimTime>>, slices: Slices) -> Self {
        Self { window, slices, unsettled: 0, stretches: Vec::new() }
    }

    pub fn unsettled(&self) -> u64 {
        self.unsettled.into()
    }

    pub fn add(&mut self, now: SimTime) {
        self.unsettled += 1;
        self.record_level(now);
    }

    /// Removes a message that is delivered.
    pub fn remove(&mut self, now: SimTime) {
        self.unsettled -= 1;
        self.record_level(now);
    }

    /// Removes a message that may turn up again.
    pub fn settle(&mut self, now: SimTime) -> CountedUntil {
        self.unsettled -= 1;
        self.begin_stretch(now, 0)
    }

    /// Counts a settled message as waiting until the end of the run.
    pub fn extend_to_end(&mut self, counted: CountedUntil) {
        self.stretches[counted.0 as usize].waiting_change += 1;
    }

    /// Counts a settled message as waiting until now.
    pub fn extend(&mut self, counted: CountedUntil, now: SimTime) -> CountedUntil {
        let stretch = &mut self.stretches[counted.0 as usize];
        if stretch.from == now {
            return counted;
        }
        stretch.waiting_change += 1;
        self.begin_stretch(now, -1)
    }

    fn begin_stretch(&mut self, from: SimTime, waiting_change: i32) -> CountedUntil {
        let level = self.unsettled;
        self.stretches.push(Stretch { from, waiting_change, most_unsettled: level, last_unsettled: level });
        CountedUntil(self.stretches.len() as u32 - 1)
    }

    fn record_level(&mut self, now: SimTime) {
        let part = |at: SimTime| {
            let edges = self.window.as_ref().map(|window| (at < window.start, at < window.end));
            (self.slices.index(at), edges)
        };
        match self.stretches.last_mut() {
            Some(stretch) if part(stretch.from) == part(now) => {
                stretch.most_unsettled = stretch.most_unsettled.max(self.unsettled);
                stretch.last_unsettled = self.unsettled;
            }
            _ => _ = self.begin_stretch(now, 0),
        }
    }

    /// The metrics of a run that ended at `end`.
    pub fn figures(&self, end: SimTime) -> [(&'static str, Figure); 3] {
        let window = self.window.clone().unwrap_or(SimTime(0)..end);
        let mut highest = vec![0; self.slices.index(end) + 1];
        let mut waiting: i64 = 0;
        let mut at_start = 0;
        let mut at_end = 0;
        let ends = self.stretches.iter().skip(1).map(|next| next.from).chain([end]);
        for (stretch, until) in self.stretches.iter().zip(ends) {
            waiting += i64::from(stretch.waiting_change);
            let most = u64::from(stretch.most_unsettled) + waiting.unsigned_abs();
            let last = u64::from(stretch.last_unsettled) + waiting.unsigned_abs();
            let mut level = most;
            for value in &mut highest[self.slices.index(stretch.from)..=self.slices.index(until)] {
                *value = level.max(*value);
                level = last;
            }
            if stretch.from < window.start {
                at_start = last;
            }
            if stretch.from < window.end || self.window.is_none() {
                at_end = last;
            }
        }
        let peak = highest.iter().copied().max().unwrap_or(0);
        let edges = Shape::Counts([("at-start", at_start), ("at-end", at_end)].into());
        let over_time = Shape::Rates(ByName::from_iter([("highest", highest)]));
        [
            (BACKLOG, Figure::new("Backlog", "messages", edges)),
            (PEAK_BACKLOG, Figure::new("Peak backlog", "", row_of_maxima(&["peak"], &[peak]))),
            (BACKLOG_OVER_TIME, Figure::new("Backlog", "messages", over_time)),
        ]
    }
}
