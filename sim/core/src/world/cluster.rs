//! What the checks and the sweeps read of a world.

use super::nodes::NodeState;
use super::storage::Storage;
use super::timeline::Timeline;
use crate::plan::Plan;
use crate::units::{NodeId, SimTime};

/// The nodes and their disks at one instant. It borrows only these parts, so that its reader can change meanwhile.
#[derive(Clone, Copy)]
pub(super) struct Cluster<'a> {
    pub plan: &'a Plan,
    pub now: SimTime,
    pub nodes: &'a [NodeState],
    pub storage: &'a Storage,
}

impl<'a> Cluster<'a> {
    pub fn new(plan: &'a Plan, timeline: &Timeline, nodes: &'a [NodeState], storage: &'a Storage) -> Self {
        Self { plan, now: timeline.now(), nodes, storage }
    }

    pub fn node(self, node: NodeId) -> &'a NodeState {
        &self.nodes[node.index()]
    }
}
