//! The parts of an outcome that are counted in the same way for every protection.

use super::deliveries::{Ending, tally};
use super::event::Event;
use super::spans::FaultSpans;
use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;
use crate::plan::Plan;
use crate::units::SimTime;
use std::collections::BTreeMap;

/// The id of the metric that counts crashes by kind.
pub(crate) const CRASHES: &str = "deaths";

#[derive(Default)]
pub(crate) struct RunTotals {
    spans: FaultSpans,
    intended: u64,
    crashes: BTreeMap<&'static str, u64>,
    /// See [`Outcome::arrived`]. Only the protection knows which events count.
    pub arrived: u64,
}

impl RunTotals {
    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>, plan: &Plan) {
        match event {
            Event::Intended { .. } => self.intended += 1,
            Event::Died { death, .. } => *self.crashes.entry(death.id()).or_default() += 1,
            _ => self.spans.event(at, event, plan),
        }
    }

    pub fn finish(&mut self, at: SimTime, endings: impl Iterator<Item = Ending>) -> Outcome {
        let (dispatched, losses) = tally(endings);
        let crashes = Figure::new("Deaths", "lives", Shape::Counts(std::mem::take(&mut self.crashes)));
        Outcome {
            covered: at,
            fault_spans: self.spans.finish(at),
            intended: self.intended,
            dispatched,
            losses,
            arrived: self.arrived,
            figures: [(CRASHES, crashes)].into_iter().collect(),
            ..Outcome::default()
        }
    }
}
