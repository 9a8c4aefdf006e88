//! How much of the measured time the disks, processors and links are busy.

use super::UTILISATION;
use crate::figures::{Figure, LimitUse, Shape};
use crate::plan::Plan;
use crate::units::{NodeId, SimTime};
use std::collections::BTreeMap;
use std::ops::Range;

const PERCENT: u64 = 100;
const NS_PER_S: u128 = 1_000_000_000;

#[derive(Clone, Default)]
struct NodeUse {
    /// The time with at least one disk operation in service, as `iostat` counts it.
    disk_ns: u64,
    disk_busy_until: SimTime,
    /// Summed over the cores.
    core_ns: u64,
}

pub(super) struct Utilisation {
    window: Range<SimTime>,
    nodes: Vec<NodeUse>,
    /// The bandwidth and the bytes sent, for each direction of the links whose bandwidth is limited.
    links: BTreeMap<(NodeId, NodeId), (u64, u64)>,
}

impl Utilisation {
    pub fn new(plan: &Plan, window: Range<SimTime>) -> Self {
        let mut links = BTreeMap::new();
        for link in plan.links.iter().filter(|link| link.bandwidth_bytes_per_s > 0) {
            links.insert((link.a, link.b), (link.bandwidth_bytes_per_s, 0));
            links.insert((link.b, link.a), (link.bandwidth_bytes_per_s, 0));
        }
        Self { window, nodes: vec![NodeUse::default(); plan.nodes.len()], links }
    }

    fn measured_ns(&self, time: Range<SimTime>) -> u64 {
        time.end.min(self.window.end).0.saturating_sub(time.start.max(self.window.start).0)
    }

    pub fn use_disk(&mut self, node: NodeId, time: Range<SimTime>) {
        let busy_until = self.nodes[node.index()].disk_busy_until;
        let added_ns = self.measured_ns(time.start.max(busy_until)..time.end);
        let used = &mut self.nodes[node.index()];
        used.disk_ns += added_ns;
        used.disk_busy_until = busy_until.max(time.end);
    }

    pub fn use_core(&mut self, node: NodeId, time: Range<SimTime>) {
        let added_ns = self.measured_ns(time);
        let used = &mut self.nodes[node.index()];
        used.core_ns = used.core_ns.saturating_add(added_ns);
    }

    pub fn send(&mut self, now: SimTime, direction: (NodeId, NodeId), bytes: u32) {
        if self.window.contains(&now)
            && let Some((_, sent)) = self.links.get_mut(&direction)
        {
            *sent += u64::from(bytes);
        }
    }

    /// The utilisation of the busiest disk, CPU and link, in percent rounded up.
    pub fn figures(&self, plan: &Plan) -> Vec<(&'static str, Figure)> {
        let window_ns = u128::from(self.window.end.0 - self.window.start.0);
        let percent =
            |busy_ns: u128| (busy_ns * u128::from(PERCENT)).div_ceil(window_ns).min(PERCENT.into()) as u64;
        let disks = self.nodes.iter().map(|used| percent(used.disk_ns.into()));
        let cores = self.nodes.iter().zip(&plan.nodes);
        let cores = cores.map(|(used, node)| percent((used.core_ns / u64::from(node.cores)).into()));
        let links = self
            .links
            .values()
            .map(|(bandwidth, sent)| percent(u128::from(*sent) * NS_PER_S / u128::from(*bandwidth)));
        let busiest =
            [("busiest disk", disks.max()), ("busiest CPU", cores.max()), ("busiest link", links.max())];
        let figure = |(id, (title, most)): (&'static str, (&'static str, Option<u64>))| {
            let used = LimitUse { most: most?, limit: PERCENT };
            Some((id, Figure::new(title, "percent", Shape::Limit { used, over_time: Vec::new() })))
        };
        UTILISATION.into_iter().zip(busiest).filter_map(figure).collect()
    }
}
