//! Schedules the messages of steady traffic during a run, one at a time.
//!
//! Each action of the plan that generates steady traffic is one [`Flow`], whose messages go into the event
//! queue.
//!
//! In an *open loop*, messages are sent at generated times, whatever happens to earlier ones. In a *closed
//! loop*, a fixed number of messages is in flight, and each is replaced when it is delivered or lost.
//!
//! A paused machine carries out its actions late. The pacer keeps the times at which they were due.

use crate::metrics::Settled;
use crate::plan::Plan;
use crate::plan::traffic::schedule::Arrivals;
use crate::plan::traffic::schedule_of;
use crate::sorted::SortedMap;
use crate::units::{ActionId, MessageId, SimTime};
use crate::world::timeline::{QueueEntry, Timeline};
use std::ops::Range;

/// How long a closed-loop sender waits after a failure. Without a pause it would spin while its node is down.
const BACKOFF_NS: u64 = 10_000_000;

/// How long it waits after a delivery, so that time advances even if links and processors take none.
const TURNAROUND_NS: u64 = 1_000;

type SendTimes = Box<dyn Iterator<Item = u64> + Send + Sync>;

struct Flow {
    start: SimTime,
    end: SimTime,
    /// The number of messages: in total for an open loop, and in flight at once for a closed loop.
    count: u32,
    scheduled: u32,
    /// The remaining send times, in nanoseconds after `start`. `None` in a closed loop.
    send_times: Option<SendTimes>,
}

/// The actions that a pause has held up.
#[derive(Default)]
pub(super) struct Overdue {
    /// When each was due, by its index and its ordinal.
    due_at: SortedMap<(u32, u32), SimTime>,
    /// Set while one of them is carried out.
    current: Option<SimTime>,
}

impl Overdue {
    pub fn add(&mut self, index: u32, ordinal: u32, due_at: SimTime) {
        self.due_at.entry((index, ordinal)).or_insert(due_at);
    }

    pub fn begin_action(&mut self, index: u32, ordinal: u32) {
        self.current = self.due_at.remove(&(index, ordinal));
    }

    pub const fn end_action(&mut self) {
        self.current = None;
    }

    /// Each repetition schedules the next one, so a late one may do that after the next was due.
    pub fn schedule(&mut self, at: SimTime, index: u32, ordinal: u32, timeline: &mut Timeline) {
        if at < timeline.now()
            && let Some(previous) = self.current
        {
            self.add(index, ordinal, at.max(previous));
        }
        timeline.schedule(at, QueueEntry::Act { index, ordinal });
    }
}

impl Flow {
    /// Schedules the flow's next message, unless the flow has ended by then.
    fn schedule(&mut self, at: SimTime, action_index: u32, overdue: &mut Overdue, timeline: &mut Timeline) {
        if at < self.end {
            overdue.schedule(at, action_index, self.scheduled, timeline);
            self.scheduled += 1;
        }
    }
}

/// Decides when the actions that have a schedule are due.
#[derive(Default)]
pub struct Pacer {
    /// By index in the plan's actions.
    flows: SortedMap<u32, Flow>,
    /// The key in `flows` of each closed loop.
    closed_loops: SortedMap<ActionId, u32>,
    /// The size of each message of an action, if a log gives them.
    sizes: SortedMap<ActionId, Vec<u32>>,
    /// The measurement window, if the plan has traffic.
    pub window: Option<Range<SimTime>>,
    pub(super) overdue: Overdue,
}

impl Pacer {
    pub fn new(plan: &Plan) -> Self {
        let mut pacer = Self::default();
        for (action_index, action) in (0..).zip(&plan.actions) {
            let Some(schedule) = schedule_of(action) else { continue };
            let end = SimTime::from_us(action.at_us + schedule.length_us());
            // The first flow sets the window, which starts after its warm-up.
            pacer.window.get_or_insert(SimTime::from_us(action.at_us + schedule.warmup_us)..end);
            let send_times: Option<SendTimes> = if schedule.arrivals == Arrivals::ClosedLoop {
                pacer.closed_loops.insert(action.id, action_index);
                None
            } else if let Some(flow) = plan.logged_flow(&schedule) {
                if !flow.bytes.is_empty() {
                    pacer.sizes.insert(action.id, flow.bytes.clone());
                }
                Some(Box::new(flow.send_times()))
            } else {
                Some(Box::new(schedule.send_times(plan.seed)))
            };
            let start = SimTime::from_us(action.at_us);
            let count = action.act.common().count as u32;
            pacer.flows.insert(action_index, Flow { start, end, count, scheduled: 0, send_times });
        }
        pacer
    }

    /// Whether the pacer, rather than the protection, schedules this action.
    pub fn controls(&self, action_index: u32) -> bool {
        self.flows.contains_key(&action_index)
    }

    /// Schedules the next message of an open loop, or the first messages of a closed loop. It is called at
    /// the start of the run, and again whenever one of the action's messages is due.
    pub fn schedule_next(&mut self, action_index: u32, timeline: &mut Timeline) {
        let Some(flow) = self.flows.get_mut(&action_index) else { return };
        // An open loop has no message left. A closed loop has started, and `replace_settled` continues it.
        if flow.scheduled >= flow.count {
            return;
        }
        match flow.send_times.as_mut().and_then(Iterator::next) {
            Some(offset_ns) => {
                flow.schedule(flow.start.plus_ns(offset_ns), action_index, &mut self.overdue, timeline)
            }
            // A closed loop starts with all of its messages at once.
            None => {
                for _ in 0..flow.count {
                    flow.schedule(flow.start, action_index, &mut self.overdue, timeline);
                }
            }
        }
    }

    /// Replaces a closed-loop message that is no longer in flight.
    pub fn replace_settled(&mut self, settled: Settled, timeline: &mut Timeline) {
        if let Some(action_index) = self.closed_loops.get(&settled.message.action)
            && let Some(flow) = self.flows.get_mut(action_index)
        {
            let pause_ns = if settled.is_delivered { TURNAROUND_NS } else { BACKOFF_NS };
            flow.schedule(timeline.now().plus_ns(pause_ns), *action_index, &mut self.overdue, timeline);
        }
    }

    /// When the workload meant to send a message that it hands to its sender now.
    pub fn intended_at(&self, now: SimTime) -> SimTime {
        self.overdue.current.unwrap_or(now)
    }

    /// The size of a message whose action specifies `planned` bytes.
    pub fn message_bytes(&self, message: MessageId, planned: u32) -> u32 {
        let sizes = self.sizes.get(&message.action);
        sizes.map_or(planned, |sizes| planned.min(sizes[message.ordinal as usize % sizes.len()]))
    }
}
