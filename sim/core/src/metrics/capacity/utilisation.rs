//! Measures how much of the measured time the disks, processors and links are busy.
//!
//! The metrics report the busiest of each kind, in the whole network and in each group.

use super::UTILISATION;
use crate::figures::{Figure, LimitUse, Shape};
use crate::metrics::stages::busy::LinkTime;
use crate::outcome::measurements::{NetworkUse, PER_MILLE};
use crate::plan::Plan;
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};
use std::ops::Range;

const PERCENT: u64 = 100;

#[derive(Clone, Default)]
struct NodeUse {
    /// The time with at least one disk operation in service, as `iostat` counts it.
    disk_ns: u64,
    /// When the operations counted so far end. Overlapping time is not counted again.
    disk_busy_until: SimTime,
    /// The busy time, summed over the cores.
    core_ns: u64,
}

pub(super) struct Utilisation {
    /// The measured time.
    window: Range<SimTime>,
    nodes: Vec<NodeUse>,
    /// The links whose bandwidth the plan or a fault has limited, by sender and receiver.
    links: SortedMap<(NodeId, NodeId), LinkTime>,
}

impl Utilisation {
    pub fn new(plan: &Plan, window: Range<SimTime>) -> Self {
        let mut links = SortedMap::new();
        for link in plan.links.iter().filter(|link| link.bandwidth_bytes_per_s > 0) {
            links.insert((link.a, link.b), LinkTime::default());
        }
        Self { window, nodes: vec![NodeUse::default(); plan.nodes.len()], links }
    }

    /// The length of the part of `time` that is inside the measured time.
    fn measured_ns(&self, time: Range<SimTime>) -> u64 {
        let start = time.start.max(self.window.start);
        let end = time.end.min(self.window.end);
        end.0.saturating_sub(start.0)
    }

    /// Records a disk operation. Calls must be in order of `time.start`.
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

    /// The end of a fault can make `until` earlier than it was.
    pub fn use_link(&mut self, now: SimTime, ends: (NodeId, NodeId), until: SimTime) {
        let Some(link) = self.links.get(&ends).copied().or_else(|| (until > now).then(LinkTime::default))
        else {
            return;
        };
        let busy_ns = link.busy_ns - self.measured_ns(now..link.until) + self.measured_ns(now..until);
        self.links.insert(ends, LinkTime { busy_ns, until });
    }

    /// Shortens the measured time of a run that has ended early.
    pub fn end_at(&mut self, end: SimTime) {
        // A run that has ended in its warm-up shows no use, and must not divide by zero.
        self.window.end = end.max(self.window.start.plus_ns(1)).min(self.window.end);
    }

    /// A busy time in parts of `whole` of the measured time, rounded up.
    fn share(&self, busy_ns: u64, whole: u64) -> u64 {
        let window_ns = u128::from(self.window.end.0 - self.window.start.0);
        (u128::from(busy_ns) * u128::from(whole)).div_ceil(window_ns).min(whole.into()) as u64
    }

    /// Adds the use of the processors, disks and links to each group.
    pub fn add_to(&self, network: &mut NetworkUse, plan: &Plan) {
        if network.groups.is_empty() {
            return;
        }
        let roles = plan.roles();
        for (used, node) in self.nodes.iter().zip(&plan.nodes) {
            let processor = self.share(used.core_ns / u64::from(node.cores), PER_MILLE);
            let disk = self.share(used.disk_ns, PER_MILLE);
            let group = network.groups.entry(roles.group(node.id)).or_default();
            group.processor = group.processor.max(processor);
            group.disk = group.disk.max(disk);
            group.consider(roles.index(node.id).into(), processor.max(disk));
        }
        for (&(from, to), link) in self.links.iter() {
            let share = self.share(link.busy_ns, PER_MILLE);
            let links = network.links_mut(roles.group(from), roles.group(to));
            links.busiest = links.busiest.max(Some(share));
            for node in [from, to] {
                let group = network.groups.entry(roles.group(node)).or_default();
                group.link = group.link.max(Some(share));
                group.consider(roles.index(node).into(), share);
            }
        }
    }

    /// The utilisation of the busiest disk, CPU and link, in percent rounded up.
    pub fn figures(&self, plan: &Plan) -> Vec<(&'static str, Figure)> {
        let percent = |busy_ns: u64| self.share(busy_ns, PERCENT);
        let disk_percents = self.nodes.iter().map(|used| percent(used.disk_ns));
        let nodes = self.nodes.iter().zip(&plan.nodes);
        let cpu_percents = nodes.map(|(used, node)| percent(used.core_ns / u64::from(node.cores)));
        let link_percents = self.links.values().map(|link| percent(link.busy_ns));

        let [disk_id, cpu_id, link_id] = UTILISATION;
        let mut figures = Vec::new();
        for (id, title, highest_percent) in [
            (disk_id, "busiest disk", disk_percents.max()),
            (cpu_id, "busiest CPU", cpu_percents.max()),
            (link_id, "busiest link", link_percents.max()),
        ] {
            // There is no link metric if no link has a bandwidth limit.
            let Some(most) = highest_percent else { continue };
            let used = LimitUse { most, limit: PERCENT };
            figures.push((id, Figure::new(title, "percent", Shape::Limit { used, over_time: Vec::new() })));
        }
        figures
    }
}
