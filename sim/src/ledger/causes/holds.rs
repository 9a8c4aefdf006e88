//! Records when faults held up each queue, and for how long that kept a message waiting.

use super::{Causes, Route};
use crate::ledger::spans::PeriodId;
use crate::units::{Lane, NodeId, SimTime};
use hdrhistogram::Histogram;
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use std::ops::Range;
use std::sync::OnceLock;

/// A message is late if it takes more than this many times the [`USUAL_QUANTILE`] of the latencies of the earlier
/// messages that no fault affected.
const LATE_FACTOR: u64 = 2;
const USUAL_QUANTILE: f64 = 0.9;

/// Something that messages wait for.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Queue {
    /// The frames of one lane in one direction, and the messages behind them.
    Lane {
        from: NodeId,
        to: NodeId,
        lane: Lane,
    },
    /// The frames of a lane that have arrived, and that their receiver has not read.
    Receiver {
        from: NodeId,
        to: NodeId,
        lane: Lane,
    },
    /// A node's disk and processors.
    Work(NodeId),
    /// A whole machine. It does not even take frames while it is held.
    Machine(NodeId),
    Handler(NodeId, Lane),
    Inbox(NodeId),
}

struct Hold {
    during: Range<SimTime>,
    by: PeriodId,
}

pub(super) struct Holds {
    /// In order of their end. Those of one fault do not overlap.
    by_queue: FxHashMap<Queue, Vec<Hold>>,
    /// When each fault last held anything itself, and not through the backlog that it left.
    released_at: FxHashMap<PeriodId, SimTime>,
    usual_latencies: Histogram<u64>,
    late_after_ns: OnceLock<u64>,
}

impl Holds {
    pub fn new() -> Self {
        Self {
            by_queue: FxHashMap::default(),
            released_at: FxHashMap::default(),
            usual_latencies: Histogram::new(1).expect("one significant digit is valid"),
            late_after_ns: OnceLock::new(),
        }
    }

    fn add(&mut self, queue: Queue, mut during: Range<SimTime>, by: PeriodId) {
        let holds = self.by_queue.entry(queue).or_default();
        let first = holds.partition_point(|hold| hold.during.end < during.start);
        let end = during.end;
        for joined in holds.extract_if(first.., |hold| hold.by == by && hold.during.start <= end) {
            during = during.start.min(joined.during.start)..during.end.max(joined.during.end);
        }
        let index = holds.partition_point(|hold| hold.during.end <= during.end);
        holds.insert(index, Hold { during, by });
    }

    /// Each hold of a queue within `wait`, with the nanoseconds that it took.
    fn during(&self, queue: Queue, wait: Range<SimTime>) -> impl Iterator<Item = (PeriodId, u64)> {
        let holds = self.by_queue.get(&queue).map_or(&[][..], Vec::as_slice);
        let Range { start, end } = wait;
        holds
            .iter()
            .rev()
            .take_while(move |hold| hold.during.end > start)
            .filter(move |hold| hold.during.start <= end)
            .map(move |Hold { during, by }| {
                (*by, during.end.min(end).0.saturating_sub(during.start.max(start).0))
            })
    }
}

impl Causes {
    /// Records that a fault holds a queue. The time may extend into the future.
    pub fn hold(&mut self, queue: Queue, during: Range<SimTime>, by: PeriodId) {
        if !during.is_empty() {
            let released_at = self.holds.released_at.entry(by).or_default();
            *released_at = during.end.max(*released_at);
            self.holds.add(queue, during, by);
        }
    }

    /// Records that a fault holds a queue from now until the fault ends.
    pub fn hold_to_end(&mut self, queue: Queue, by: PeriodId) {
        self.hold(queue, self.now..self.spans.get(by).deadline(), by);
    }

    /// Records that a message which a fault has held is delivered now. Those behind it had to wait as well.
    pub fn hold_followers(&mut self, route: &Route, by: PeriodId) {
        let Some(hop) = route.hops.last().filter(|_| !route.is_mail) else { return };
        self.holds.add(
            Queue::Lane { from: hop.from, to: hop.to, lane: route.lane },
            hop.sent_at..self.now,
            by,
        );
        if let Some(arrived_at) = hop.arrived_at() {
            self.holds.add(Queue::Handler(hop.to, route.lane), arrived_at..self.now, by);
        }
    }

    /// The fault that holds a queue now.
    pub fn holder_of(&self, queue: Queue) -> Option<PeriodId> {
        self.holds.during(queue, self.now..self.now).next().map(|(by, _)| by)
    }

    /// The fault that has held a message longest, if faults account for half of its time so far.
    pub fn holder(&self, route: &Route) -> Option<PeriodId> {
        if self.holds.by_queue.is_empty() {
            return None;
        }
        let mut held: SmallVec<[(PeriodId, u64); 4]> = SmallVec::new();
        self.visit_waits(route, |queue, wait| {
            for (by, ns) in self.holds.during(queue, wait) {
                match held.iter_mut().find(|(other, _)| *other == by) {
                    Some((_, total_ns)) => *total_ns += ns,
                    None => held.push((by, ns)),
                }
            }
        });
        // Under overload a backlog never drains, but a fault cannot have added more to it than its own duration.
        for (by, ns) in &mut held {
            *ns = (*ns).min(self.holds.released_at[by].0.saturating_sub(self.spans.get(*by).from.0));
        }
        let total_ns: u64 = held.iter().map(|(_, ns)| ns).sum();
        let (longest, _) = held.into_iter().max_by_key(|(_, ns)| *ns)?;
        (total_ns > (self.now.0 - route.offered_at.0) / 2).then_some(longest)
    }

    /// The fault that has made a message late so far.
    pub fn delay(&self, route: &Route) -> Option<PeriodId> {
        self.holder(route).filter(|_| self.is_late(route))
    }

    /// Visits each queue that a message has waited for, with the time of that wait.
    fn visit_waits(&self, route: &Route, mut visitor: impl FnMut(Queue, Range<SimTime>)) {
        let lane = route.lane;
        let mut node = route.sender;
        let mut sent_at = route.offered_at;
        let mut arrived_at = route.offered_at;
        for hop in &route.hops {
            visitor(Queue::Machine(node), sent_at..hop.sent_at);
            visitor(Queue::Work(node), arrived_at..hop.sent_at);
            let next_arrival = hop.arrived_at().unwrap_or(self.now);
            visitor(Queue::Lane { from: hop.from, to: hop.to, lane }, arrived_at..next_arrival);
            visitor(Queue::Receiver { from: hop.from, to: hop.to, lane }, next_arrival..self.now);
            node = hop.to;
            sent_at = hop.sent_at;
            arrived_at = next_arrival;
        }
        if route.is_mail {
            visitor(Queue::Work(route.receiver), arrived_at..self.now);
            return visitor(Queue::Inbox(route.receiver), arrived_at..self.now);
        }
        for node in std::iter::once(node).chain(self.server) {
            visitor(Queue::Machine(node), sent_at..self.now);
            visitor(Queue::Work(node), arrived_at..self.now);
        }
        let to = route.receiver;
        let last = if node == to { Queue::Handler(to, lane) } else { Queue::Lane { from: node, to, lane } };
        visitor(last, arrived_at..self.now);
    }

    /// Records that a message which no fault has affected is delivered now.
    pub fn record_usual_latency(&mut self, route: &Route) {
        // A latency beyond the histogram's range is no usual one.
        let _ = self.holds.usual_latencies.record(self.now.0 - route.offered_at.0);
        self.holds.late_after_ns.take();
    }

    /// Without any usual latency so far, every message is late.
    pub fn is_late(&self, route: &Route) -> bool {
        let compute =
            || self.holds.usual_latencies.value_at_quantile(USUAL_QUANTILE).saturating_mul(LATE_FACTOR);
        self.now.0 - route.offered_at.0 > *self.holds.late_after_ns.get_or_init(compute)
    }
}
