//! Measures the faults and bursts of the measured time from the events of a run.

use super::exposure::{self, BURST, FLOOD, REPLAY};
use crate::ledger::event::Event;
use crate::ledger::spans::{CommonFault, FaultSpans};
use crate::outcome::FaultSpan;
use crate::outcome::measurements::{FaultSizes, Quantity};
use crate::plan::{Action, ClockFault, CommonFields, DiskFault, FaultKind, LinkFault, Plan};
use crate::sorted::SortedMap;
use crate::units::{ActionId, FaultId, FrameNumber, NodeId, REPLAYED, SimTime};
use std::collections::BTreeMap;
use std::ops::Range;

const US_PER_MS: u64 = 1_000;

/// A sending node and a receiving node.
type Direction = (NodeId, NodeId);

/// The messages that a burst has offered in the measured time.
#[derive(Default)]
struct OfferedBurst {
    /// Whether it begins in that time.
    is_measured: bool,
    first_at: Option<SimTime>,
    messages: u64,
}

/// A frame that was sent into a delay.
struct DelayedFrame {
    /// When it would arrive without the delay.
    due: SimTime,
    delay_us: u64,
}

pub(super) struct SizeMeter {
    /// The measured time.
    window: Range<SimTime>,
    faults: SortedMap<FaultId, FaultKind>,
    bursts: SortedMap<ActionId, OfferedBurst>,
    /// Whether any clock can be wrong.
    has_clock_errors: bool,
    /// The minimum latency of each link. Empty if the plan has no delay.
    latencies_us: SortedMap<Direction, u64>,
    delayed_frames: SortedMap<FrameNumber, DelayedFrame>,
    sizes: FaultSizes,
    /// By node.
    clock_errors: Vec<Vec<&'static str>>,
    /// For [`exposure`]: the measured messages of bursts, and those between clocks that disagree.
    pub exposed: BTreeMap<&'static str, u64>,
}

impl SizeMeter {
    pub fn new(plan: &Plan, window: Range<SimTime>) -> Self {
        let has_fault =
            |matches: fn(&FaultKind) -> bool| plan.faults.iter().any(|fault| matches(&fault.kind));
        let mut latencies_us = SortedMap::new();
        if has_fault(|kind| matches!(kind, FaultKind::Link { fault: LinkFault::Delay { .. }, .. })) {
            for link in &plan.links {
                latencies_us.insert((link.a, link.b), link.latency_us);
                latencies_us.insert((link.b, link.a), link.latency_us);
            }
        }
        let mut meter = Self {
            window,
            faults: plan.faults.iter().map(|fault| (fault.id, fault.kind.clone())).collect(),
            bursts: SortedMap::new(),
            has_clock_errors: has_fault(|kind| matches!(kind, FaultKind::Clock { .. }))
                || plan.nodes.iter().any(|node| node.clock != Default::default()),
            latencies_us,
            delayed_frames: SortedMap::new(),
            sizes: FaultSizes::default(),
            clock_errors: plan.nodes.iter().map(exposure::clock_errors).collect(),
            exposed: plan.nodes.iter().flat_map(exposure::clock_errors).map(|kind| (kind, 0)).collect(),
        };
        meter.register_actions(plan);
        meter
    }

    fn register_actions(&mut self, plan: &Plan) {
        let mut planned_flood = 0;
        let mut due_flood = 0;
        for action in plan.actions.iter().filter(|action| action.at_us < plan.quiesce_us) {
            if let CommonFields { schedule: Some(_), to: Some(to), .. } = *action.act.common() {
                self.plan_clock_offset(plan, action.node);
                self.plan_clock_offset(plan, to);
                continue;
            }
            let is_measured = self.window.contains(&SimTime::from_us(action.at_us));
            match action.act.common().kind.as_str() {
                "send" => {
                    self.exposed.insert(BURST, 0);
                    self.bursts.insert(action.id, OfferedBurst { is_measured, ..OfferedBurst::default() });
                    if is_measured {
                        self.sizes.plan(Quantity::BurstMessages, action.act.common().count);
                    }
                }
                "replay" => _ = self.exposed.insert(REPLAY, 0),
                "reconnect" if is_measured => {
                    self.sizes.observe(Quantity::OtherLinkFault, action.act.common().after_us);
                }
                // A flood counts even before the measured time, because the entries that it leaves remain.
                "flood" => {
                    self.exposed.insert(FLOOD, 0);
                    planned_flood += action.act.common().count;
                    due_flood += repetitions_before(action, self.window.end);
                }
                _ => {}
            }
        }
        if planned_flood > 0 {
            self.sizes.plan(Quantity::FloodMessages, planned_flood);
            self.sizes.observe(Quantity::FloodMessages, due_flood);
        }
    }

    fn plan_clock_offset(&mut self, plan: &Plan, node: NodeId) {
        let clock = plan.nodes[node.index()].clock;
        // A clock that also drifts is not meant to keep its offset.
        if clock.offset_ms != 0 && clock.drift_ppm == 0 {
            self.sizes.plan(Quantity::ClockDifference, clock.offset_ms.unsigned_abs() * US_PER_MS);
        }
    }

    /// Reads one event. `clock_difference_ms` returns how far apart the wall clocks of two nodes are now.
    pub fn event(
        &mut self,
        now: SimTime,
        event: &Event<'_>,
        spans: &FaultSpans,
        clock_difference_ms: &dyn Fn(NodeId, NodeId) -> u64,
    ) {
        let is_measured = self.window.contains(&now);
        match *event {
            Event::Intended { message, node, to, .. } if is_measured => {
                if self.has_clock_errors {
                    let difference_ms = clock_difference_ms(node, to);
                    self.sizes.observe(Quantity::ClockDifference, difference_ms * US_PER_MS);
                    for kind in [node, to].iter().flat_map(|end| &self.clock_errors[end.index()]) {
                        *self.exposed.entry(kind).or_default() += u64::from(difference_ms > 0);
                    }
                }
                let Some(burst) = self.bursts.get_mut(&message.action) else { return };
                *self.exposed.entry(BURST).or_default() += 1;
                if burst.is_measured {
                    burst.messages += 1;
                    self.sizes.observe(Quantity::BurstMessages, burst.messages);
                    self.sizes
                        .observe(Quantity::BurstLength, us_between(*burst.first_at.get_or_insert(now), now));
                }
            }
            Event::FrameSent { frame, copy, from, to, channel, .. } if is_measured && copy != REPLAYED => {
                let delay_us = |(_, fault)| if let LinkFault::Delay { us } = fault { Some(us) } else { None };
                if let Some(delay_us) = spans.link_faults(from, to, Some(channel)).filter_map(delay_us).max()
                {
                    self.delay_frame(now, frame, (from, to), delay_us);
                }
            }
            Event::FrameDelivered { frame, .. } => {
                if let Some(DelayedFrame { due, delay_us }) = self.delayed_frames.remove(&frame) {
                    // Anything beyond the delay is due to jitter, queueing or another fault.
                    self.sizes.observe(Quantity::Delay, us_between(due, now).min(delay_us));
                }
            }
            Event::FrameLost { frame, .. } => _ = self.delayed_frames.remove(&frame),
            Event::FaultBegan { fault } if is_measured => {
                if let FaultKind::Clock { fault: ClockFault::Step { by_ms }, .. } = self.faults[&fault] {
                    self.sizes.plan(Quantity::ClockStep, by_ms.unsigned_abs() * US_PER_MS);
                }
            }
            Event::ClockSet { from, to, .. } if is_measured => {
                self.sizes.observe(Quantity::ClockStep, from.0.abs_diff(to.0) * US_PER_MS);
            }
            Event::Booted { node, .. } if now >= self.window.start => {
                if let Some(downtime) = spans.downtime(node).map(|id| spans.get(id))
                    && downtime.from < self.window.end
                {
                    if let Some(CommonFault::Crash { down_us }) = downtime.effect() {
                        self.sizes.plan(Quantity::Downtime, down_us);
                    }
                    self.sizes.observe(Quantity::Downtime, us_between(downtime.from, now));
                }
            }
            _ => {}
        }
    }

    fn delay_frame(&mut self, now: SimTime, frame: FrameNumber, direction: Direction, delay_us: u64) {
        // The links of a ring are not in the plan, so their latency counts as delay.
        let latency_us = self.latencies_us.get(&direction).copied().unwrap_or(0);
        let due = now.plus_ns(SimTime::from_us(latency_us).0);
        self.sizes.plan(Quantity::Delay, delay_us);
        self.delayed_frames.insert(frame, DelayedFrame { due, delay_us });
    }

    /// `spans` are those of the faults that took effect.
    pub fn finish(mut self, spans: &[FaultSpan]) -> FaultSizes {
        for span in spans.iter().filter(|span| span.from < self.window.end && span.until > self.window.start)
        {
            if let Some(quantity) = period_quantity(&self.faults[&span.fault]) {
                self.sizes.observe(quantity, us_between(span.from, span.until));
            }
        }
        self.sizes
    }
}

/// The quantity under which the duration of a fault is reported, if it has one besides a downtime.
fn period_quantity(kind: &FaultKind) -> Option<Quantity> {
    Some(match kind {
        FaultKind::Crash { .. } | FaultKind::Disk { fault: DiskFault::WriteBack, .. } => return None,
        FaultKind::Link { fault: LinkFault::Delay { .. }, .. } => Quantity::DelayPeriod,
        FaultKind::Link { fault: LinkFault::Partition, .. } => Quantity::Partition,
        FaultKind::Link { .. } => Quantity::OtherLinkFault,
        FaultKind::Disk { .. } => Quantity::DiskFault,
        FaultKind::Clock { .. } => Quantity::ClockFault,
        FaultKind::SlowProcessor { .. } | FaultKind::Own(_) => Quantity::OtherFault,
    })
}

/// The number of a repeated action's repetitions that are due before `end`.
fn repetitions_before(action: &Action, end: SimTime) -> u64 {
    let available_us = end.as_us().saturating_sub(action.at_us);
    let count = action.act.common().count;
    match action.act.common().every_us {
        0 if available_us > 0 => count,
        every_us => available_us.div_ceil(every_us.max(1)).min(count),
    }
}

fn us_between(from: SimTime, until: SimTime) -> u64 {
    SimTime(until.0.saturating_sub(from.0)).as_us()
}
