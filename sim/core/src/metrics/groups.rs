//! Measures the messages and the limits of each group of nodes, which the totals of a whole network would hide.

use super::gauge::FULL_BY_DESIGN;
use crate::figures::{ByName, Figure, LimitUse, Shape};
use crate::outcome::measurements::{GroupUse, NetworkUse, PER_MILLE};
use crate::plan::Plan;
use crate::plan::groups::Roles;
use crate::units::NodeId;

pub(super) struct GroupMeter {
    roles: Roles,
    /// In the order of the groups of `roles`.
    groups: Vec<GroupUse>,
    /// A square, by the groups of the sender and of the receiver.
    frames: Vec<u64>,
    /// By gauge and node.
    peaks: ByName<Vec<u64>>,
}

impl GroupMeter {
    /// `None` unless the plan's nodes have groups.
    pub fn new(plan: &Plan) -> Option<Self> {
        let roles = plan.has_roles().then(|| plan.roles())?;
        let count = roles.groups().len();
        let groups = (0..count as u64).map(|rank| GroupUse { rank, ..GroupUse::default() }).collect();
        Some(Self { roles, groups, frames: vec![0; count * count], peaks: ByName::default() })
    }

    pub fn group_of(&mut self, node: NodeId) -> &mut GroupUse {
        &mut self.groups[self.roles.position(node)]
    }

    pub fn count_frame(&mut self, from: NodeId, to: NodeId) {
        self.frames[self.roles.position(from) * self.groups.len() + self.roles.position(to)] += 1;
    }

    pub fn read_gauge(&mut self, gauge: &'static str, node: NodeId, value: u64) {
        let peaks = self.peaks.entry(gauge).or_insert_with(|| self.roles.nodes().map(|_| 0).collect());
        if let Some(peak) = peaks.get_mut(node.index()) {
            *peak = value.max(*peak);
        }
    }

    /// `figures` holds the limit of each gauge.
    pub fn finish(mut self, plan: &Plan, figures: &ByName<Figure>) -> NetworkUse {
        for node in &plan.nodes {
            let group = self.group_of(node.id);
            group.nodes += 1;
            group.cores = group.cores.max(node.cores.into());
        }
        for (gauge, peaks) in std::mem::take(&mut self.peaks) {
            if let Some(&Shape::Limit { used: LimitUse { limit, .. }, .. }) =
                figures.get(gauge).map(|figure| &figure.shape)
                && limit > 0
                && !FULL_BY_DESIGN.contains(&gauge)
            {
                for (node, most) in self.roles.nodes().zip(peaks) {
                    self.add_peak(node, gauge, LimitUse { most, limit });
                }
            }
        }
        let names = self.roles.groups();
        let mut network = NetworkUse::default();
        for link in &plan.links {
            network.links_mut(self.roles.group(link.a), self.roles.group(link.b)).links += 1;
        }
        for (cell, frames) in self.frames.into_iter().enumerate().filter(|(_, frames)| *frames > 0) {
            network.links_mut(names[cell / names.len()], names[cell % names.len()]).frames += frames;
        }
        network.groups = names.iter().copied().zip(self.groups).collect();
        network
    }

    fn add_peak(&mut self, node: NodeId, gauge: &'static str, used: LimitUse) {
        let index = self.roles.index(node).into();
        let group = self.group_of(node);
        group.peaks.entry(gauge).or_insert(used).keep_fuller(used);
        group.consider(index, used.most.saturating_mul(PER_MILLE) / used.limit);
    }
}
