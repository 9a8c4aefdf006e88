//! Counts the faults and bursts that overlapped with the measured traffic. The plan lists the candidates, and
//! events decide whether each one met any traffic.

use crate::figures::{Figure, Shape};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::plan::traffic::schedule_of;
use crate::plan::{FaultKind, LinkFault, Plan};
use crate::units::{ActionId, FaultId, NodeId, REPLAYED, SimTime};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const CRASH: &str = "crash";
const BURST: &str = "burst";
const FLOOD: &str = "flood";
const REPLAY: &str = "replay";
const SKEW: &str = "clock-skew";
const WRONG_AT_BOOT: &str = "clock-wrong-at-boot";

/// The node or link at which a fault can affect traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Site {
    Node(NodeId),
    /// The lower node comes first.
    Link(NodeId, NodeId),
}

impl Site {
    fn link(one: NodeId, other: NodeId) -> Self {
        Self::Link(one.min(other), one.max(other))
    }
}

struct PlannedFault {
    kind: &'static str,
    site: Site,
    fault_kind: FaultKind,
    /// Whether its `FaultEnded` event also ends its effect. A clock step outlasts the event, and a crash
    /// lasts until the node is ready.
    ends_with_event: bool,
    has_met: bool,
}

impl PlannedFault {
    /// Whether it affects a frame from `sender`, or a message that has no channel yet.
    fn affects(&self, sender: NodeId, channel: Option<u8>) -> bool {
        let FaultKind::Link { from, one_way, fault, .. } = self.fault_kind else { return true };
        let is_hit = match fault {
            LinkFault::StallChannel { channel: stalled } | LinkFault::StallReceiver { channel: stalled } => {
                channel == Some(stalled)
            }
            LinkFault::Partition | LinkFault::DropConnection => true,
            _ => channel.is_some(),
        };
        is_hit && (!one_way || from == sender)
    }
}

pub(super) struct Exposure {
    window: Range<SimTime>,
    receiver: NodeId,
    steady_actions: BTreeSet<ActionId>,
    flooders: BTreeSet<NodeId>,
    /// The kinds of clock error that each node has from the start.
    clock_errors: BTreeSet<(NodeId, &'static str)>,
    faults: BTreeMap<FaultId, PlannedFault>,
    /// The faults in effect that have not met traffic yet.
    waiting: BTreeMap<Site, Vec<FaultId>>,
    /// Counts of everything but the plan's faults, by kind.
    met: BTreeMap<&'static str, u64>,
}

impl Exposure {
    pub fn new(plan: &Plan, window: Range<SimTime>) -> Self {
        let mut exposure = Self {
            window,
            receiver: NodeId(0),
            steady_actions: BTreeSet::new(),
            flooders: BTreeSet::new(),
            clock_errors: BTreeSet::new(),
            faults: BTreeMap::new(),
            waiting: BTreeMap::new(),
            met: BTreeMap::new(),
        };
        exposure.list_actions(plan);
        exposure.list_faults(plan);
        exposure
    }

    fn list_actions(&mut self, plan: &Plan) {
        for action in plan.actions.iter().filter(|action| action.at_us < plan.quiesce_us) {
            let kind = match action.act.fields().get("do").and_then(Value::as_str) {
                _ if !plan.protection.reads_options(&action.act) && schedule_of(action).is_some() => {
                    self.receiver = NodeId(action.act.number("to") as u16);
                    self.steady_actions.insert(action.id);
                    continue;
                }
                Some("send") => BURST,
                Some("replay") => REPLAY,
                Some("flood") => {
                    self.flooders.insert(action.node);
                    FLOOD
                }
                _ => continue,
            };
            self.met.insert(kind, 0);
        }
    }

    fn list_faults(&mut self, plan: &Plan) {
        for node in &plan.nodes {
            let is_skewed = node.clock.offset_ms != 0 || node.clock.drift_ppm != 0;
            for (kind, has_error) in [(SKEW, is_skewed), (WRONG_AT_BOOT, node.clock.wrong_at_boot_ms != 0)] {
                if has_error {
                    self.clock_errors.insert((node.id, kind));
                    self.met.insert(kind, 0);
                }
            }
        }
        for fault in &plan.faults {
            let told = plan.describe_fault(fault);
            let site = match fault.kind {
                FaultKind::Link { from, to, .. } => Site::link(from, to),
                _ => Site::Node(fault.kind.nodes()[0]),
            };
            let kind = if matches!(fault.kind, FaultKind::Crash { .. }) { CRASH } else { told.kind };
            let fault_kind = fault.kind.clone();
            self.faults.insert(
                fault.id,
                PlannedFault { kind, site, fault_kind, ends_with_event: told.lasts, has_met: false },
            );
        }
    }

    pub fn event(&mut self, now: SimTime, event: &Event<'_>, clocks_differ: &dyn Fn(NodeId, NodeId) -> bool) {
        let is_measured = self.window.contains(&now);
        match *event {
            Event::FaultBegan { fault } => {
                self.waiting.entry(self.faults[&fault].site).or_default().push(fault)
            }
            Event::FaultEnded { fault } if self.faults[&fault].ends_with_event => {
                // A disk fault may have hit the work for messages that arrived before it began.
                let planned = self.faults.get_mut(&fault).expect("only planned faults end");
                let is_at_receiver = planned.site == Site::Node(self.receiver);
                planned.has_met |=
                    is_measured && is_at_receiver && matches!(planned.fault_kind, FaultKind::Disk { .. });
                self.waiting.entry(self.faults[&fault].site).or_default().retain(|other| *other != fault);
            }
            Event::Ready { node, .. } => {
                if let Some(waiting) = self.waiting.get_mut(&Site::Node(node)) {
                    waiting.retain(|fault| self.faults[fault].kind != CRASH);
                }
            }
            Event::Intended { message, node, to, .. } if is_measured && to == self.receiver => {
                if self.steady_actions.contains(&message.action) {
                    self.compare_clocks(node, clocks_differ);
                } else {
                    self.count(BURST);
                }
                for site in [Site::Node(node), Site::Node(to), Site::link(node, to)] {
                    self.meet(site, node, None);
                }
            }
            Event::FrameSent { message, copy, from, to, channel, .. } => {
                // What a flood leaves in the tables also affects later traffic.
                if message.is_none() && now < self.window.end && self.flooders.contains(&from) {
                    self.count(FLOOD);
                }
                if is_measured && copy == REPLAYED {
                    self.count(REPLAY);
                } else if is_measured && (message.is_some() || from == self.receiver) {
                    self.meet(Site::link(from, to), from, Some(channel));
                    self.meet(Site::Node(from), from, None);
                    self.meet(Site::Node(to), from, None);
                }
            }
            Event::FrameLost { message: Some(_), cause: LossCause::RECEIVER_CRASH, .. } if is_measured => {
                self.meet(Site::Node(self.receiver), self.receiver, None);
            }
            _ => {}
        }
    }

    fn count(&mut self, kind: &'static str) {
        if let Some(count) = self.met.get_mut(kind) {
            *count += 1;
        }
    }

    /// A clock error matters only if the two ends of a message disagree.
    fn compare_clocks(&mut self, sender: NodeId, clocks_differ: &dyn Fn(NodeId, NodeId) -> bool) {
        for kind in [SKEW, WRONG_AT_BOOT] {
            let has_error =
                [sender, self.receiver].iter().any(|node| self.clock_errors.contains(&(*node, kind)));
            if has_error && clocks_differ(sender, self.receiver) {
                self.count(kind);
            }
        }
    }

    /// Marks the waiting faults at `site` that affect this traffic as met.
    fn meet(&mut self, site: Site, sender: NodeId, channel: Option<u8>) {
        let Some(waiting) = self.waiting.get_mut(&site) else { return };
        waiting.retain(|id| {
            let fault = self.faults.get_mut(id).expect("only planned faults begin");
            fault.has_met |= fault.affects(sender, channel);
            !fault.has_met
        });
    }

    /// Builds the metric. A disk fault in `idle` hit no operation, so it does not count even if its node had
    /// traffic.
    pub fn figure(mut self, idle: &BTreeSet<FaultId>) -> Figure {
        for (id, fault) in &self.faults {
            let has_met = fault.has_met && !idle.contains(id);
            *self.met.entry(fault.kind).or_default() += u64::from(has_met);
        }
        Figure::new("Faults and bursts that met the traffic", "times", Shape::Counts(self.met))
    }
}
