//! The metrics of streams. All are counted from events, except store usage, which is read from the disks.

mod answers;
pub(crate) mod buffer_gauges;
mod causes;
pub(super) mod commits;
mod custody_causes;
mod floods;
mod hostile_entries;
pub(super) mod instrument;
pub mod lanes;
mod latencies;
mod limits;
mod mail;
mod missed_stalls;
pub(super) mod refusal;
pub(super) mod usage;

use super::invariants::prelude::*;
use groundhog_core::figures::{Figure, LimitUse, Shape};
use groundhog_core::ledger::spans::FaultSpans;
use groundhog_core::ledger::totals::RunTotals;
use groundhog_core::outcome::Outcome;
use lanes::Lanes;
pub use latencies::NO_LATENCY;
use std::mem::take;

/// Metrics with their ids.
type Figures = Vec<(&'static str, Figure)>;

/// The monitors that collect the metrics of one run, in display order.
pub(super) fn monitors() -> Vec<Box<dyn Monitor>> {
    vec![
        Box::new(latencies::Latencies::default()),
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
pub struct Collector {
    totals: RunTotals,
    spans: FaultSpans,
    /// A world adds the spans of the faults from its own record.
    pub(super) is_in_world: bool,
}

impl Collector {
    /// Reads one event.
    #[inline]
    pub fn event(&mut self, event: &Event<'_>, now: &Now<'_>) {
        let Self { totals, spans, is_in_world } = self;
        match event {
            // `arrived` counts answered admissions and mail events. At 0, the run has tested nothing.
            Event::Seen(Observed::Answered { .. } | Observed::Mail { .. }) => totals.arrived += 1,
            Event::World(event) => {
                totals.event(event);
                if !*is_in_world {
                    spans.event(now.at, event, &now.plan);
                }
            }
            _ => {}
        }
    }

    /// The outcome, without the results of the monitors.
    pub fn finish(&mut self, now: &Now<'_>) -> Outcome {
        let mut outcome = Outcome {
            slice_ns: now.slices.width_ns(),
            fault_spans: self.spans.finish(now.at),
            ..self.totals.finish(now.at)
        };
        // Without an instrument, only the invariants have followed the messages.
        if !self.is_in_world || now.plan.protection.instrument(&now.plan).is_none() {
            (outcome.dispatched, outcome.losses) = now.fates.tally();
            outcome.intended = outcome.dispatched + outcome.losses.values().sum::<u64>();
        }
        outcome
    }
}
