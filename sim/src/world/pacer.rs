//! Schedules the messages of steady traffic during a run, one at a time.

use crate::metrics::Settled;
use crate::plan::Plan;
use crate::plan::traffic::schedule::{Arrivals, SendTimes};
use crate::plan::traffic::schedule_of;
use crate::units::{ActionId, SimTime};
use crate::world::timeline::{Due, Timeline};
use std::collections::BTreeMap;
use std::ops::Range;

/// How long a closed-loop sender waits after a failure. Without a pause it would spin while its node is down.
const BACKOFF_NS: u64 = 10_000_000;

/// How long it waits after a delivery, so that time advances even if links and processors take none.
const TURNAROUND_NS: u64 = 1_000;

/// The state of one scheduled action.
struct Flow {
    start: SimTime,
    end: SimTime,
    count: u32,
    scheduled: u32,
    /// `None` in a closed loop.
    times: Option<SendTimes>,
}

impl Flow {
    fn schedule(&mut self, at: SimTime, index: u32, timeline: &mut Timeline) {
        if at < self.end {
            timeline.at(at, Due::Act { index, ordinal: self.scheduled });
            self.scheduled += 1;
        }
    }
}

/// Decides when the actions that have a schedule are due.
#[derive(Default)]
pub(crate) struct Pacer {
    /// By index in the plan's actions.
    flows: BTreeMap<u32, Flow>,
    closed_loops: BTreeMap<ActionId, u32>,
    /// The measurement window, if the plan has traffic.
    pub window: Option<Range<SimTime>>,
}

impl Pacer {
    pub fn new(plan: &Plan) -> Self {
        let mut pacer = Self::default();
        for (index, action) in (0..).zip(&plan.actions) {
            let Some(schedule) = schedule_of(action) else { continue };
            let end = SimTime::from_us(action.at_us + schedule.length_us());
            pacer.window.get_or_insert(SimTime::from_us(action.at_us + schedule.warmup_us)..end);
            let times = if schedule.arrivals == Arrivals::ClosedLoop {
                pacer.closed_loops.insert(action.id, index);
                None
            } else {
                Some(schedule.send_times(plan.seed))
            };
            let start = SimTime::from_us(action.at_us);
            let count = action.act.number("count") as u32;
            pacer.flows.insert(index, Flow { start, end, count, scheduled: 0, times });
        }
        pacer
    }

    /// Whether the pacer, rather than the protection, schedules this action.
    pub fn controls(&self, index: u32) -> bool {
        self.flows.contains_key(&index)
    }

    /// Schedules the next message of an open loop, or the first messages of a closed loop.
    pub fn advance(&mut self, index: u32, timeline: &mut Timeline) {
        let Some(flow) = self.flows.get_mut(&index).filter(|flow| flow.scheduled < flow.count) else {
            return;
        };
        match flow.times.as_mut().and_then(Iterator::next) {
            Some(ns) => flow.schedule(flow.start.plus_ns(ns), index, timeline),
            None => (0..flow.count).for_each(|_| flow.schedule(flow.start, index, timeline)),
        }
    }

    /// Replaces a closed-loop message that is no longer in flight.
    pub fn replace(&mut self, settled: Settled, timeline: &mut Timeline) {
        if let Some(index) = self.closed_loops.get(&settled.message.action)
            && let Some(flow) = self.flows.get_mut(index)
        {
            let pause_ns = if settled.is_delivered { TURNAROUND_NS } else { BACKOFF_NS };
            flow.schedule(timeline.now().plus_ns(pause_ns), *index, timeline);
        }
    }
}
