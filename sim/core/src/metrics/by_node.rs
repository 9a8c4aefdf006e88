//! Measures the messages and the limits of each hub, which the totals of a whole network would hide.

use super::gauge::FULL_BY_DESIGN;
use crate::figures::{ByName, Figure, LimitUse, Shape};
use crate::ledger::causes::Trail;
use crate::plan::{NodeRole, Plan};
use crate::units::NodeId;
use std::collections::BTreeMap;
use std::fmt;

/// The node under which a message is counted. A message between two hubs is counted under both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum End {
    FromHub(u16),
    ToHub(u16),
    /// Neither end is a hub.
    ToNode(u16),
}

impl fmt::Display for End {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FromHub(hub) => write!(formatter, "from hub-{hub}"),
            Self::ToHub(hub) => write!(formatter, "to hub-{hub}"),
            Self::ToNode(node) => write!(formatter, "to {}", NodeId(*node)),
        }
    }
}

/// The messages of one class at one [`End`], in the measured time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClassLoad {
    /// The deliveries inside that time, whenever their messages were offered.
    pub completed: u64,
    /// The messages that were offered in it and arrived at any time, and the sum of their latencies.
    pub delivered: u64,
    pub latency_us: u64,
    pub undelivered: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLoads {
    pub messages: BTreeMap<(End, &'static str), ClassLoad>,
    /// By hub and gauge.
    pub(super) peaks: BTreeMap<(u16, &'static str), LimitUse>,
}

impl NodeLoads {
    pub(super) fn add(&mut self, other: Self) {
        for (key, load) in other.messages {
            let total = self.messages.entry(key).or_default();
            total.completed += load.completed;
            total.delivered += load.delivered;
            total.latency_us += load.latency_us;
            total.undelivered += load.undelivered;
        }
        for (key, used) in other.peaks {
            self.peaks.entry(key).or_insert(used).keep_fuller(used);
        }
    }

    /// The gauge of a hub that came closest to its limit, or the first of several.
    pub fn fullest(&self, hub: u16) -> Option<(&'static str, LimitUse)> {
        let gauges = self.peaks.iter().filter(|((owner, _), _)| *owner == hub);
        gauges
            .map(|((_, gauge), used)| (*gauge, *used))
            .min_by(|(_, left), (_, right)| right.cmp_share_used(left))
    }
}

pub(super) struct NodeMeter {
    /// By node, its index among the hubs.
    hubs: Vec<Option<u16>>,
    messages: BTreeMap<(End, &'static str), ClassLoad>,
    /// By gauge and hub.
    peaks: BTreeMap<(&'static str, u16), u64>,
}

impl NodeMeter {
    /// `None` unless the plan's nodes have roles.
    pub fn new(plan: &Plan) -> Option<Self> {
        let hub = |role| if let Some(NodeRole::Hub(index)) = role { Some(index) } else { None };
        let hubs = plan.nodes.iter().map(|node| hub(node.role)).collect();
        plan.has_roles().then(|| Self { hubs, messages: BTreeMap::new(), peaks: BTreeMap::new() })
    }

    /// Applies `change` to each load that a message belongs to.
    pub fn count(&mut self, trail: &Trail, class: &'static str, change: impl Fn(&mut ClassLoad)) {
        let from = self.hubs[trail.sender.index()].map(End::FromHub);
        let to = match self.hubs[trail.receiver.index()] {
            Some(hub) => Some(End::ToHub(hub)),
            None if from.is_none() => Some(End::ToNode(trail.receiver.0)),
            None => None,
        };
        for end in from.into_iter().chain(to) {
            change(self.messages.entry((end, class)).or_default());
        }
    }

    pub(crate) fn read_gauge(&mut self, gauge: &'static str, node: NodeId, value: u64) {
        if let Some(&Some(hub)) = self.hubs.get(node.index()) {
            let peak = self.peaks.entry((gauge, hub)).or_default();
            *peak = value.max(*peak);
        }
    }

    /// `figures` holds the limit of each gauge.
    pub fn finish(self, figures: &ByName<Figure>) -> NodeLoads {
        let mut peaks = BTreeMap::new();
        for ((gauge, hub), most) in self.peaks {
            if let Some(&Shape::Limit { used, .. }) = figures.get(gauge).map(|figure| &figure.shape)
                && used.limit > 0
                && !FULL_BY_DESIGN.contains(&gauge)
            {
                peaks.insert((hub, gauge), LimitUse { most, ..used });
            }
        }
        NodeLoads { messages: self.messages, peaks }
    }
}
