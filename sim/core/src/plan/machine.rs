//! The disk and the processor of one node: the plan's own, or those of the node's group.

use super::check::{MAX_WAIT_NS, ensure_in_range};
use super::disk_model::DiskModel;
use super::processor_model::ProcessorModel;
use super::{Costs, DiskLatency, Plan, PlanError};
use crate::units::NodeId;
use serde::{Deserialize, Serialize};

/// The machines of a group that differ from the plan's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupMachine {
    pub(super) disk_latency: DiskLatency,
    pub(super) costs: Costs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) disk_model: Option<DiskModel>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) processor: Option<ProcessorModel>,
}

/// The speeds of one kind of machine in a plan.
#[derive(Clone, Copy, Debug)]
pub struct Machine<'p> {
    pub disk_latency: &'p DiskLatency,
    pub costs: &'p Costs,
    pub disk_model: Option<&'p DiskModel>,
    processor: Option<&'p ProcessorModel>,
}

impl GroupMachine {
    fn as_machine(&self) -> Machine<'_> {
        Machine {
            disk_latency: &self.disk_latency,
            costs: &self.costs,
            disk_model: self.disk_model.as_ref(),
            processor: self.processor.as_ref(),
        }
    }
}

impl Machine<'_> {
    pub fn processor_model(&self) -> ProcessorModel {
        self.processor.copied().unwrap_or_default()
    }

    pub(super) fn to_owned(self) -> GroupMachine {
        GroupMachine {
            disk_latency: *self.disk_latency,
            costs: *self.costs,
            disk_model: self.disk_model.cloned(),
            processor: self.processor.copied(),
        }
    }

    pub(super) fn check(&self) -> Result<(), PlanError> {
        let latency = self.disk_latency;
        for ns in [latency.metadata_ns, latency.transfer_ns, latency.flush_ns, latency.flush_directory_ns] {
            ensure_in_range("profile.disk_latency", ns, 0, MAX_WAIT_NS)?;
        }
        self.processor_model().check()?;
        self.disk_model.map_or(Ok(()), |model| model.check(latency))
    }
}

impl Plan {
    /// That of the nodes whose group has no machines of its own.
    pub(super) fn common_machine(&self) -> Machine<'_> {
        Machine {
            disk_latency: &self.profile.disk_latency,
            costs: &self.profile.costs,
            disk_model: self.disk_model.as_ref(),
            processor: self.processor_model.as_ref(),
        }
    }

    #[doc(hidden)]
    #[inline]
    pub fn machine(&self, node: NodeId) -> Machine<'_> {
        if self.group_machines.is_empty() {
            return self.common_machine();
        }
        let own = self.nodes[node.index()].role.and_then(|role| self.group_machines.get(role.group));
        own.map_or_else(|| self.common_machine(), GroupMachine::as_machine)
    }

    /// Every kind of machine that a node may have.
    #[doc(hidden)]
    pub fn machines(&self) -> impl Iterator<Item = Machine<'_>> {
        let of_groups = self.group_machines.values().map(GroupMachine::as_machine);
        std::iter::once(self.common_machine()).chain(of_groups)
    }

    /// The highest value that `time` has for any of its machines.
    #[doc(hidden)]
    pub fn slowest(&self, time: impl Fn(Machine<'_>) -> u64) -> u64 {
        self.machines().map(time).max().expect("a plan has a common machine")
    }
}
