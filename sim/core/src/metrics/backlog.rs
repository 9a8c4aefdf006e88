//! Measures the backlog: the messages between their offer and their last try.
//!
//! Only a later try shows that a message which has failed was still waiting. So a message leaves the backlog when it
//! settles, and the time since then is added back if it turns up again.

use super::slices::Slices;
use super::{BACKLOG, BACKLOG_OVER_TIME, PEAK_BACKLOG, row_of_maxima};
use crate::figures::{ByName, Figure, Shape};
use crate::ledger::paged_map::PagedMap;
use crate::units::SimTime;
use std::num::NonZeroU32;
use std::ops::Range;

/// The moment up to which a settled message has been counted, as the number of the stretch that begins then.
#[derive(Clone, Copy)]
pub(super) struct CountedUntil(NonZeroU32);

/// A time in which the number of settled messages that are still waiting does not change. It ends with its slice
/// or at an edge of the window at the latest.
struct Stretch {
    start: Part,
    /// The change of that number at its start. Only one message changes it.
    waiting_change: i8,
    most_unsettled: u32,
    last_unsettled: u32,
}

/// Where a time lies. It is kept small, because each failed try begins a stretch.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(Rust, packed)]
struct Part {
    slice: u16,
    phase: Phase,
}

/// Without a window, all time is measured.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    WarmUp,
    Measured,
    Later,
}

pub(super) struct Backlog {
    window: Option<Range<SimTime>>,
    slices: Slices,
    unsettled: u32,
    /// By their numbers, from 1. A vector would need twice the memory while it grows.
    stretches: PagedMap<u64, Stretch>,
    /// When the latest stretch began, and the first stretch that began then.
    latest_start: Option<(SimTime, NonZeroU32)>,
    /// The messages that were waiting for a paused sender, and so were added only later.
    past_waits: Vec<Range<Part>>,
}

impl Backlog {
    pub fn new(window: Option<Range<SimTime>>, slices: Slices) -> Self {
        Self {
            window,
            slices,
            unsettled: 0,
            stretches: PagedMap::default(),
            latest_start: None,
            past_waits: Vec::new(),
        }
    }

    pub fn unsettled(&self) -> u64 {
        self.unsettled.into()
    }

    pub fn add(&mut self, now: SimTime) {
        self.unsettled += 1;
        self.record_level(now);
    }

    pub fn add_past_wait(&mut self, wait: Range<SimTime>) {
        self.past_waits.push(self.part(wait.start)..self.part(wait.end));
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
        self.stretches.get_mut(counted.0.get().into()).expect("stretches stay").waiting_change += 1;
    }

    /// Counts a settled message as waiting until now.
    pub fn extend(&mut self, counted: CountedUntil, now: SimTime) -> CountedUntil {
        if self.latest_start.is_some_and(|(at, first)| at == now && counted.0 >= first) {
            return counted;
        }
        self.extend_to_end(counted);
        self.begin_stretch(now, -1)
    }

    fn part(&self, at: SimTime) -> Part {
        let phase = match &self.window {
            Some(window) if at < window.start => Phase::WarmUp,
            Some(window) if at >= window.end => Phase::Later,
            _ => Phase::Measured,
        };
        Part { slice: self.slices.index(at) as u16, phase }
    }

    fn begin_stretch(&mut self, from: SimTime, waiting_change: i8) -> CountedUntil {
        let level = self.unsettled;
        let stretch =
            Stretch { start: self.part(from), waiting_change, most_unsettled: level, last_unsettled: level };
        let number = NonZeroU32::MIN.saturating_add(self.stretches.len() as u32);
        self.stretches.get_or_insert_with(number.get().into(), || stretch);
        if self.latest_start.is_none_or(|(at, _)| at != from) {
            self.latest_start = Some((from, number));
        }
        CountedUntil(number)
    }

    fn record_level(&mut self, now: SimTime) {
        let part = self.part(now);
        match self.stretches.get_mut(self.stretches.len() as u64) {
            Some(stretch) if stretch.start == part => {
                stretch.most_unsettled = stretch.most_unsettled.max(self.unsettled);
                stretch.last_unsettled = self.unsettled;
            }
            _ => _ = self.begin_stretch(now, 0),
        }
    }

    /// The metrics of a run that ended at `end`.
    pub fn figures(&self, end: SimTime) -> [(&'static str, Figure); 3] {
        let mut highest = vec![0; self.slices.index(end) + 1];
        let mut waiting: i64 = 0;
        let mut at_start = 0;
        let mut at_end = 0;
        let ends = self.stretches.iter().skip(1).map(|(_, next)| next.start).chain([self.part(end)]);
        for ((_, stretch), until) in self.stretches.iter().zip(ends) {
            waiting += i64::from(stretch.waiting_change);
            let most = u64::from(stretch.most_unsettled) + waiting.unsigned_abs();
            let last = u64::from(stretch.last_unsettled) + waiting.unsigned_abs();
            let mut level = most;
            for value in &mut highest[usize::from(stretch.start.slice)..=usize::from(until.slice)] {
                *value = level.max(*value);
                level = last;
            }
            if stretch.start.phase == Phase::WarmUp {
                at_start = last;
            }
            if stretch.start.phase != Phase::Later {
                at_end = last;
            }
        }
        for Range { start, end } in &self.past_waits {
            for level in &mut highest[usize::from(start.slice)..usize::from(end.slice)] {
                *level += 1;
            }
            at_start += u64::from(start.phase == Phase::WarmUp && end.phase != Phase::WarmUp);
            at_end += u64::from(start.phase != Phase::Later && end.phase == Phase::Later);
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
