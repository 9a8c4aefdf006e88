//! Counts the faults, bursts and attacks that affected the steady traffic during the measured time.
//!
//! `groundhog size` uses the counts to reject a trial whose faults all missed the traffic. The plan lists the
//! candidates, and each of their kinds starts with a count of 0. Events then show which candidates *met*
//! traffic:
//!
//! - A fault meets traffic if a measured message uses its node or link while it is in effect. It counts once.
//! - A burst, a flood or a replay counts once for each of its messages or frames.
//! - A clock error counts once for each steady message whose sender and receiver disagree about the time.

use crate::figures::{Figure, Shape};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::ledger::spans::{CommonFault, FaultSpans, Site, counted_kind};
use crate::plan::Plan;
use crate::plan::traffic::schedule_of;
use crate::sorted::SortedSet;
use crate::units::{ActionId, FaultId, NodeId, REPLAYED, SimTime};
use serde_json::Value;
use std::collections::BTreeMap;
use std::ops::Range;

// Names of counts in the metric. The plan's faults are counted under their kinds.
const BURST: &str = "burst";
const FLOOD: &str = "flood";
const REPLAY: &str = "replay";
const SKEW: &str = "clock-skew";
const WRONG_AT_BOOT: &str = "clock-wrong-at-boot";

/// Tracks which of the plan's faults, bursts and attacks have met the steady traffic.
pub(super) struct Exposure {
    /// The measured time.
    window: Range<SimTime>,
    /// The node that receives all steady traffic.
    receiver: NodeId,
    /// The actions that send the steady traffic. Other messages belong to bursts.
    steady_actions: SortedSet<ActionId>,
    /// The nodes that have a flood action.
    flooders: SortedSet<NodeId>,
    /// The kinds of clock error, [`SKEW`] or [`WRONG_AT_BOOT`], that each node has from the start.
    clock_errors: SortedSet<(NodeId, &'static str)>,
    met_faults: SortedSet<FaultId>,
    /// Counts of everything but the plan's faults, by kind.
    counts: BTreeMap<&'static str, u64>,
}

impl Exposure {
    pub fn new(plan: &Plan, window: Range<SimTime>) -> Self {
        let mut exposure = Self {
            window,
            receiver: NodeId(0),
            steady_actions: SortedSet::new(),
            flooders: SortedSet::new(),
            clock_errors: SortedSet::new(),
            met_faults: SortedSet::new(),
            counts: BTreeMap::new(),
        };
        exposure.register_actions(plan);
        exposure.register_clock_errors(plan);
        exposure
    }

    /// Finds the steady traffic, and starts a count for each kind of burst or attack in the plan.
    fn register_actions(&mut self, plan: &Plan) {
        for action in plan.actions.iter().filter(|action| action.at_us < plan.quiesce_us) {
            // An action's options are a traffic schedule, unless the protection gives them its own meaning.
            let is_steady = !plan.protection.reads_options(&action.act) && schedule_of(action).is_some();
            if is_steady {
                self.receiver = NodeId(action.act.number("to") as u16);
                self.steady_actions.insert(action.id);
                continue;
            }
            let kind = match action.act.fields().get("do").and_then(Value::as_str) {
                Some("send") => BURST,
                Some("replay") => REPLAY,
                Some("flood") => {
                    self.flooders.insert(action.node);
                    FLOOD
                }
                _ => continue,
            };
            self.counts.insert(kind, 0);
        }
    }

    /// Records the nodes' initial clock errors, and starts a count for each kind.
    fn register_clock_errors(&mut self, plan: &Plan) {
        for node in &plan.nodes {
            let is_skewed = node.clock.offset_ms != 0 || node.clock.drift_ppm != 0;
            let is_wrong_at_boot = node.clock.wrong_at_boot_ms != 0;
            for (kind, has_error) in [(SKEW, is_skewed), (WRONG_AT_BOOT, is_wrong_at_boot)] {
                if has_error {
                    self.clock_errors.insert((node.id, kind));
                    self.counts.insert(kind, 0);
                }
            }
        }
    }

    /// Reads one event. `clocks_differ` returns whether the wall clocks of two nodes show different times
    /// now.
    pub fn event(
        &mut self,
        now: SimTime,
        event: &Event<'_>,
        spans: &FaultSpans,
        clocks_differ: &dyn Fn(NodeId, NodeId) -> bool,
    ) {
        let is_measured = self.window.contains(&now);
        match *event {
            // A disk fault may have hit the work for messages that arrived before it began.
            Event::FaultEnded { fault } if is_measured => {
                if let Some(period) = spans.of_fault(fault).map(|id| spans.get(id))
                    && period.site == Site::Node(self.receiver)
                    && period.effect() == Some(CommonFault::Disk)
                {
                    self.met_faults.insert(fault);
                }
            }
            // The workload offers a message.
            Event::Intended { message, node: sender, to, .. } if is_measured && to == self.receiver => {
                if self.steady_actions.contains(&message.action) {
                    self.count_clock_errors(sender, clocks_differ);
                } else {
                    self.count_if_planned(BURST);
                }
                for site in [Site::Node(sender), Site::Node(to), Site::link(sender, to)] {
                    self.record_traffic(spans, now, site, sender, /* channel */ None);
                }
            }
            Event::FrameSent { message, copy, from, to, channel, .. } => {
                // A flood's frames carry no message of the workload. They count even before the measured
                // time, because the table entries that they leave affect later traffic.
                let is_flood = message.is_none() && self.flooders.contains(&from);
                if is_flood && now < self.window.end {
                    self.count_if_planned(FLOOD);
                }
                // The receiver's own frames, such as acknowledgements, are part of the traffic.
                let is_traffic = message.is_some() || from == self.receiver;
                if is_measured && copy == REPLAYED {
                    self.count_if_planned(REPLAY);
                } else if is_measured && is_traffic {
                    self.record_traffic(spans, now, Site::link(from, to), from, Some(channel));
                    self.record_traffic(spans, now, Site::Node(from), from, None);
                    self.record_traffic(spans, now, Site::Node(to), from, None);
                }
            }
            // A crash also meets the messages that were already in flight.
            Event::FrameLost { message: Some(_), cause: LossCause::RECEIVER_CRASH, .. } if is_measured => {
                self.record_traffic(spans, now, Site::Node(self.receiver), self.receiver, None);
            }
            _ => {}
        }
    }

    /// Records that measured traffic from `sender` uses `site`. `channel` is set only for a frame on a link.
    fn record_traffic(
        &mut self,
        spans: &FaultSpans,
        now: SimTime,
        site: Site,
        sender: NodeId,
        channel: Option<u8>,
    ) {
        // A fault that has ended earlier in this instant is no longer in effect.
        spans.visit(site, now.plus_ns(1), |_, period| {
            if let Some(planned) = &period.planned
                && period.applies_to(sender, channel)
            {
                self.met_faults.insert(planned.id);
            }
        });
    }

    /// Increments the count of `kind`, unless the plan has nothing of that kind.
    fn count_if_planned(&mut self, kind: &'static str) {
        if let Some(count) = self.counts.get_mut(kind) {
            *count += 1;
        }
    }

    /// Counts the clock errors that affect a message from `sender`. An error matters only if the clocks of
    /// the sender and the receiver disagree.
    fn count_clock_errors(&mut self, sender: NodeId, clocks_differ: &dyn Fn(NodeId, NodeId) -> bool) {
        for kind in [SKEW, WRONG_AT_BOOT] {
            let has_error =
                [sender, self.receiver].iter().any(|node| self.clock_errors.contains(&(*node, kind)));
            if has_error && clocks_differ(sender, self.receiver) {
                self.count_if_planned(kind);
            }
        }
    }

    /// Builds the metric. A disk fault in `idle_faults` hit no operation, so it does not count even if its
    /// node had traffic.
    pub fn figure(mut self, plan: &Plan, idle_faults: &SortedSet<FaultId>) -> Figure {
        for fault in &plan.faults {
            let has_met_traffic = self.met_faults.contains(&fault.id) && !idle_faults.contains(&fault.id);
            *self.counts.entry(counted_kind(&plan.describe_fault(fault))).or_default() +=
                u64::from(has_met_traffic);
        }
        Figure::new("Faults and bursts that met the traffic", "times", Shape::Counts(self.counts))
    }
}
