//! The metrics of streams. All are counted from events, except store usage, which is read from the disks.

mod answers;
pub(crate) mod buffer_gauges;
mod commits;
mod floods;
pub(super) mod instrument;
pub mod lanes;
mod mail;
mod traffic;
mod usage;

use super::invariants::prelude::*;
use crate::figures::{ByName, Figure, LimitUse, Shape};
use crate::ledger::totals::RunTotals;
use crate::outcome::Outcome;
use lanes::Lanes;
use std::mem::take;
pub use traffic::NO_LATENCY;

/// Figures by their names for machines.
type Figures = Vec<(&'static str, Figure)>;

/// Whatever counts figures in one run, in the order in which these are shown.
pub(super) fn monitors() -> Vec<Box<dyn Monitor>> {
    vec![
        Box::new(traffic::Traffic::default()),
        Box::new(Lanes::default()),
        Box::new(answers::Answers::default()),
        Box::new(mail::Mail::default()),
        Box::new(floods::Floods::default()),
        Box::new(usage::Usage::default()),
        Box::new(commits::Commits::default()),
    ]
}

/// Feeds streams events to the totals that every outcome has.
#[derive(Default)]
pub struct Collector(RunTotals);

impl Collector {
    /// Reads one event.
    #[inline]
    pub fn event(&mut self, event: &Event<'_>, now: &Now<'_>) {
        match event {
            Event::Seen(Seen::Answered { .. } | Seen::Mail { .. }) => self.0.arrived += 1,
            Event::World(event) => self.0.event(now.at, event, &now.plan),
            _ => {}
        }
    }

    /// The outcome, without the results of the monitors.
    pub fn finish(&mut self, now: &Now<'_>) -> Outcome {
        let endings = now.fates.endings().map(|(_, ending)| ending);
        Outcome { slice_ns: slice_ns(&now.plan), ..self.0.finish(now.at, endings) }
    }
}

/// The most slices of simulated time that an outcome has, for figures over time.
const MOST_SLICES: u64 = 240;

/// How long a slice is: at least a microsecond, so that no figure hides in noise.
fn slice_ns(plan: &Plan) -> u64 {
    SimTime::from_us(plan.end_us).0.div_ceil(MOST_SLICES).max(1_000)
}

/// The last slice of a run that drains a backlog past its planned end. Later events are counted in it too.
const LAST_DRAIN_SLICE: u64 = 16 * MOST_SLICES;

/// The current slice. An event exactly at the planned end belongs to the slice before it.
#[inline]
fn slice(now: &Now<'_>) -> usize {
    let end_ns = SimTime::from_us(now.plan.end_us).0;
    let at_ns = if now.at.0 == end_ns { end_ns.saturating_sub(1) } else { now.at.0 };
    (at_ns / slice_ns(&now.plan)).min(LAST_DRAIN_SLICE) as usize
}

/// The present slice's number in a line that has one for each slice so far.
#[inline]
fn at_slice<'a>(line: &'a mut Vec<u64>, now: &Now<'_>) -> &'a mut u64 {
    let slice = slice(now);
    if slice >= line.len() {
        line.resize(slice + 1, 0);
    }
    &mut line[slice]
}
