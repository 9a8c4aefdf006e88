//! Records when faults held up each queue, and for how long that kept a message waiting.

use super::{Causes, Trail};
use crate::ledger::spans::{Lifetime, PeriodId};
use crate::units::{Lane, NodeId, SimTime};
use hdrhistogram::Histogram;
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use std::ops::Range;
use std::sync::OnceLock;

/// A message is late if it takes more than this many times the [`USUAL_QUANTILE`] of the latencies of the earlier
/// messages that no fault affected.
pub(crate) const LATE_FACTOR: u64 = 2;
const USUAL_QUANTILE: f64 = 0.9;

/// Something that messages wait for.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub enum Queue {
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
    /// The bandwidth of one direction of a link, which all its lanes share.
    Link {
        from: NodeId,
        to: NodeId,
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

/// For how long one fault has held a message.
struct Share {
    by: PeriodId,
    ns: u64,
    /// The part of it before the fault's release. The rest is due to the backlog that it left.
    direct_ns: u64,
}

pub(super) struct Holds {
    /// In order of their end. Those of one fault do not overlap.
    by_queue: FxHashMap<Queue, Vec<Hold>>,
    /// When each fault last held anything itself, and not through the backlog that it left.
    released_at: FxHashMap<PeriodId, SimTime>,
    usual_latencies: Histogram<u64>,
    usual_ns: OnceLock<u64>,
}

impl Holds {
    pub fn new() -> Self {
        Self {
            by_queue: FxHashMap::default(),
            released_at: FxHashMap::default(),
            usual_latencies: Histogram::new(1).expect("one significant digit is valid"),
            usual_ns: OnceLock::new(),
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

    /// The part of each hold of a queue that is within `wait`.
    fn during(&self, queue: Queue, wait: Range<SimTime>) -> impl Iterator<Item = (PeriodId, Range<SimTime>)> {
        let holds = self.by_queue.get(&queue).map_or(&[][..], Vec::as_slice);
        let Range { start, end } = wait;
        holds
            .iter()
            .rev()
            .take_while(move |hold| hold.during.end > start)
            .filter(move |hold| hold.during.start <= end)
            .map(move |Hold { during, by }| (*by, during.start.max(start)..during.end.min(end)))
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
    pub fn hold_followers(&mut self, trail: &Trail, by: PeriodId) {
        let Some(hop) = trail.hops.last().filter(|_| !trail.is_mail) else { return };
        let lane = Queue::Lane { from: hop.from, to: hop.to, lane: trail.lane };
        self.holds.add(lane, hop.sent_at..self.now, by);
        let Some(arrived_at) = hop.arrived_at() else { return };
        let handler = Queue::Handler(hop.to, trail.lane);
        // Whatever else has held it at its receiver has kept the lane full for as long.
        let unread = Queue::Receiver { from: hop.from, to: hop.to, lane: trail.lane };
        for queue in [unread, Queue::Work(hop.to), handler] {
            let others = self.holds.during(queue, arrived_at..self.now).filter(|(other, _)| *other != by);
            for (other, held) in Vec::from_iter(others) {
                self.holds.add(lane, held, other);
            }
        }
        self.holds.add(handler, arrived_at..self.now, by);
    }

    /// The fault that holds a queue now.
    pub fn holder_of(&self, queue: Queue) -> Option<PeriodId> {
        self.holds.during(queue, self.now..self.now).next().map(|(by, _)| by)
    }

    /// The fault that has held a message longest, if faults account for half of its time so far.
    pub fn holder(&self, trail: &Trail) -> Option<PeriodId> {
        if self.holds.by_queue.is_empty() {
            return None;
        }
        let mut shares: SmallVec<Share, 4> = SmallVec::new();
        self.visit_waits(trail, |queue, wait| {
            for (by, held) in self.holds.during(queue, wait) {
                let index = shares.iter().position(|share| share.by == by).unwrap_or_else(|| {
                    shares.push(Share { by, ns: 0, direct_ns: 0 });
                    shares.len() - 1
                });
                shares[index].ns += held.end.0.saturating_sub(held.start.0);
                shares[index].direct_ns +=
                    held.end.min(self.holds.released_at[&by]).0.saturating_sub(held.start.0);
            }
        });
        // Under overload a backlog never drains, but a fault cannot have added more to it than its own duration.
        for Share { by, ns, .. } in &mut shares {
            *ns = (*ns).min(self.holds.released_at[by].0.saturating_sub(self.spans.get(*by).from.0));
        }
        let elapsed_ns = self.now.0 - trail.offered_at.0;
        let total_ns: u64 = shares.iter().map(|share| share.ns).sum();
        let direct_ns: u64 = shares.iter().map(|share| share.direct_ns).sum();
        // A backlog explains only the time in which no fault held the message itself.
        let unexplained_ns = elapsed_ns.saturating_sub(direct_ns);
        let longest = shares.iter().max_by_key(|share| share.ns.min(share.direct_ns + unexplained_ns))?;
        (total_ns > elapsed_ns / 2).then_some(longest.by)
    }

    /// For how long the node's application has left mail untaken since `since`.
    pub fn untaken_ns(&self, node: NodeId, since: SimTime) -> u64 {
        let holds = self.holds.during(Queue::Inbox(node), since..self.now);
        let untaken = holds.filter(|(by, _)| self.spans.get(*by).lifetime == Lifetime::UntilUndone);
        untaken.map(|(_, held)| held.end.0.saturating_sub(held.start.0)).sum()
    }

    /// The fault that has made a message late so far.
    pub fn delay(&self, trail: &Trail) -> Option<PeriodId> {
        self.holder(trail).filter(|_| self.is_late(trail))
    }

    /// Visits each queue that a message has waited for, with the time of that wait.
    fn visit_waits(&self, trail: &Trail, mut visitor: impl FnMut(Queue, Range<SimTime>)) {
        let lane = trail.lane;
        let mut node = trail.sender;
        let mut sent_at = trail.handed_over_at(self);
        let mut arrived_at = sent_at;
        if trail.offered_at < sent_at {
            visitor(Queue::Machine(node), trail.offered_at..sent_at);
        }
        for hop in &trail.hops {
            visitor(Queue::Machine(node), sent_at..hop.sent_at);
            visitor(Queue::Work(node), arrived_at..hop.sent_at);
            let next_arrival = hop.arrived_at().unwrap_or(self.now);
            visitor(Queue::Lane { from: hop.from, to: hop.to, lane }, arrived_at..next_arrival);
            visitor(Queue::Link { from: hop.from, to: hop.to }, hop.sent_at..next_arrival);
            visitor(Queue::Receiver { from: hop.from, to: hop.to, lane }, next_arrival..self.now);
            node = hop.to;
            sent_at = hop.sent_at;
            arrived_at = next_arrival;
        }
        if trail.is_mail {
            visitor(Queue::Work(trail.receiver), arrived_at..self.now);
            return visitor(Queue::Inbox(trail.receiver), arrived_at..self.now);
        }
        for node in std::iter::once(node).chain(self.server) {
            visitor(Queue::Machine(node), sent_at..self.now);
            visitor(Queue::Work(node), arrived_at..self.now);
        }
        let to = trail.receiver;
        let last = if node == to { Queue::Handler(to, lane) } else { Queue::Lane { from: node, to, lane } };
        visitor(last, arrived_at..self.now);
    }

    /// Records that a message which no fault has affected is delivered now.
    pub fn record_usual_latency(&mut self, trail: &Trail) {
        // A latency beyond the histogram's range is no usual one.
        let _ = self.holds.usual_latencies.record(self.now.0 - trail.offered_at.0);
        self.holds.usual_ns.take();
    }

    /// The [`USUAL_QUANTILE`] of the latencies that no fault has affected, or 0 if there are none.
    pub fn usual_latency_ns(&self) -> u64 {
        *self.holds.usual_ns.get_or_init(|| self.holds.usual_latencies.value_at_quantile(USUAL_QUANTILE))
    }

    /// Without any usual latency so far, every message is late.
    pub fn is_late(&self, trail: &Trail) -> bool {
        self.now.0 - trail.offered_at.0 > self.usual_latency_ns().saturating_mul(LATE_FACTOR)
    }
}
