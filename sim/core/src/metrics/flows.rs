//! Measures each entry of `traffic.flows` by itself.

use super::{FLOW_DELIVERED, FLOW_LATENCY, FLOW_OFFERED};
use crate::figures::{Figure, Shape};
use crate::latency::Latency;
use crate::plan::{Plan, traffic};
use crate::units::{ActionId, MessageId};
use crate::words::interned;
use rustc_hash::FxHashMap;

/// The messages of one flow that were offered in the measured time.
pub(super) struct FlowTotal {
    pub name: &'static str,
    pub offered: u64,
    pub undelivered: u64,
    pub latency: Latency,
}

pub(super) struct FlowMeter {
    flows: Vec<FlowTotal>,
    index_by_action: FxHashMap<ActionId, usize>,
}

impl FlowMeter {
    pub fn new(plan: &Plan) -> Self {
        let total = |name: &String| FlowTotal {
            name: interned(name),
            offered: 0,
            undelivered: 0,
            latency: Latency::default(),
        };
        let actions = if plan.flows.is_empty() { &[][..] } else { &plan.actions };
        let index_by_action =
            actions.iter().filter_map(|action| Some((action.id, traffic::flow_of(plan, action)?)));
        Self { flows: plan.flows.iter().map(total).collect(), index_by_action: index_by_action.collect() }
    }

    pub fn flow_of(&mut self, message: MessageId) -> Option<&mut FlowTotal> {
        Some(&mut self.flows[*self.index_by_action.get(&message.action)?])
    }

    pub fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        if self.flows.is_empty() {
            return Vec::new();
        }
        let counts = |count: fn(&FlowTotal) -> u64| {
            Shape::Counts(self.flows.iter().map(|flow| (flow.name, count(flow))).collect())
        };
        let offered = counts(|flow| flow.offered);
        let delivered = counts(|flow| flow.offered - flow.undelivered);
        let latency = self.flows.iter_mut().map(|flow| (flow.name, std::mem::take(&mut flow.latency)));
        vec![
            (FLOW_OFFERED, Figure::new("Offered, by flow", "messages", offered)),
            (FLOW_DELIVERED, Figure::new("Delivered, by flow", "messages", delivered)),
            (FLOW_LATENCY, Figure::new("Latency, by flow", "messages", Shape::Latency(latency.collect()))),
        ]
    }
}
