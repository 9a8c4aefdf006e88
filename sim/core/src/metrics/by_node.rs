//! Measures the messages and the limits of each hub, which the totals of a whole network would hide.

use super::gauge::FULL_BY_DESIGN;
use crate::figures::{ByName, Figure, LimitUse, Shape};
use crate::ledger::causes::Trail;
use crate::outcome::measurements::{ClassLoad, End, NodeLoads};
use crate::plan::{NodeRole, Plan};
use crate::units::NodeId;
use std::collections::BTreeMap;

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
