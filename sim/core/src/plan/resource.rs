//! Gives a plan more of one resource, to find out by experiment what limits it.

use super::groups::OTHERS;
use super::machine::GroupMachine;
use super::{FaultKind, LinkFault, NodeRole, Plan};
use crate::outcome::measurements::{Part, Resource, Upgrade};
use crate::units::NodeId;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

/// Halves every field of a model whose name ends in `suffix`.
fn halve<T: Serialize + DeserializeOwned>(model: &mut T, suffix: &str) {
    let mut fields = serde_json::to_value(&*model).expect("a model serializes to JSON");
    for (name, value) in fields.as_object_mut().into_iter().flatten() {
        match value.as_u64() {
            Some(time) if name.ends_with(suffix) => *value = time.div_ceil(2).into(),
            _ if value.is_object() => halve::<Value>(value, suffix),
            _ => {}
        }
    }
    *model = serde_json::from_value(fields).expect("the fields keep their types");
}

impl Plan {
    /// The plan in which some nodes or links have twice as much of a resource, or as much as they can have. `None`
    /// if that changes nothing.
    pub fn with_twice(&self, Upgrade { resource, part }: Upgrade) -> Option<Self> {
        let mut plan = self.clone();
        match part {
            Part::All => plan.double_everywhere(resource),
            Part::Group(group) => plan.double_in_group(group, resource)?,
            Part::Links(ends) => {
                let roles = self.roles();
                plan.double_bandwidths(|a, b| {
                    let [a, b] = [a, b].map(|node| roles.group(node));
                    ends == [a, b] || ends == [b, a]
                });
            }
        }
        (plan != *self).then_some(plan)
    }

    fn double_everywhere(&mut self, resource: Resource) {
        self.group_machines.values_mut().for_each(|machine| machine.double(resource));
        let mut common = self.common_machine().to_owned();
        common.double(resource);
        self.profile.costs = common.costs;
        self.profile.disk_latency = common.disk_latency;
        self.processor_model = common.processor;
        self.disk_model = common.disk_model;
        match resource {
            Resource::Processor if self.protection.is_external() => {
                self.config.change(|config: &mut Value| halve(config, "cpu_us"));
            }
            Resource::Link => self.double_bandwidths(|_, _| true),
            Resource::Latency => self.links.iter_mut().for_each(|link| halve(link, "_us")),
            Resource::Processor | Resource::Disk | Resource::LaneWindow => {}
        }
        let protection = self.protection;
        protection.double(resource, self);
    }

    /// `None` if that changes nothing.
    fn double_in_group(&mut self, group: &str, resource: Resource) -> Option<()> {
        let common = self.common_machine().to_owned();
        let machine = self.group_machines.entry(group.to_owned()).or_insert(common);
        let original = machine.clone();
        machine.double(resource);
        let is_changed = *machine != original;
        for node in &mut self.nodes {
            node.role.get_or_insert(NodeRole::unnumbered(OTHERS));
        }
        is_changed.then_some(())
    }

    /// The lane window of a plan of streams, unless it has the default.
    pub fn lane_window(&self) -> Option<u64> {
        self.config.read::<Value>().ok()?.pointer("/options/lane_window")?.as_u64()
    }

    fn double_bandwidths(&mut self, is_chosen: impl Fn(NodeId, NodeId) -> bool) {
        for link in self.links.iter_mut().filter(|link| is_chosen(link.a, link.b)) {
            link.bandwidth_bytes_per_s = link.bandwidth_bytes_per_s.saturating_mul(2);
        }
        for fault in &mut self.faults {
            if let FaultKind::Link { from, to, fault: LinkFault::Bandwidth { bytes_per_s }, .. } =
                &mut fault.kind
                && is_chosen(*from, *to)
            {
                *bytes_per_s = bytes_per_s.saturating_mul(2);
            }
        }
    }
}

impl GroupMachine {
    fn double(&mut self, resource: Resource) {
        match resource {
            // More cores would not help the work of a single task.
            Resource::Processor => {
                halve(&mut self.costs, "_ns");
                halve(&mut self.processor, "_ns");
            }
            Resource::Disk => {
                halve(&mut self.disk_latency, "_ns");
                halve(&mut self.disk_model, "_ns");
            }
            Resource::Link | Resource::Latency | Resource::LaneWindow => {}
        }
    }
}
