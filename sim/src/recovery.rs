//! How each node recovers once all faults have ended. Both liveness invariants read this.

use crate::invariants::{About, InvariantKind};
use crate::ledger::event::Event;
use crate::plan::{DiskFault, DiskOperation, FaultKind, Plan};
use crate::units::{NodeId, SimTime};
use groundhog_engine::host::disk::DiskErrorKind;

/// The world checks this invariant for every protection.
pub(crate) const READY: About = About {
    id: "recovery/ready",
    kind: InvariantKind::Outcome,
    states: "Once all faults have ended, every node becomes ready. A node whose disk is too small, or whose stored data a \
             fault has corrupted, may refuse to start.",
};

/// The recovery of one node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NodeRecovery {
    /// When the node last became ready. `None` while it is not ready.
    pub ready_since: Option<SimTime>,
    /// Restarts since all faults ended.
    pub restarts: u32,
    /// The reason with which the node last gave up, unless it has been ready since.
    pub gave_up: Option<&'static str>,
    /// Whether its disk is full or corrupted. The end of the faults repairs neither.
    pub has_lasting_damage: bool,
    /// Whether a fault made a read fail while this incarnation was starting.
    pub failed_read_at_boot: bool,
}

/// The recovery of all nodes.
#[derive(Debug, Default)]
pub(crate) struct Recovery {
    nodes: Vec<NodeRecovery>,
    pub quiesced_at: Option<SimTime>,
}

impl Recovery {
    pub fn new(plan: &Plan) -> Self {
        use DiskFault::{FlippedBit, LyingFlush, MisdirectedWrite};
        let mut nodes = vec![NodeRecovery::default(); plan.nodes.len()];
        for fault in &plan.faults {
            if let FaultKind::Disk { node, fault: FlippedBit | LyingFlush | MisdirectedWrite, .. } =
                fault.kind
            {
                nodes[node.index()].has_lasting_damage = true;
            }
        }
        Self { nodes, quiesced_at: None }
    }

    pub fn of(&self, node: NodeId) -> &NodeRecovery {
        &self.nodes[node.index()]
    }

    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match *event {
            Event::Quiesced => self.quiesced_at = Some(at),
            Event::Ready { node, .. } => {
                let node = &mut self.nodes[node.index()];
                node.ready_since = Some(at);
                node.gave_up = None;
            }
            Event::OpenFailed { node, reason, .. } => self.nodes[node.index()].gave_up = Some(reason),
            Event::Died { node, .. } => {
                let node = &mut self.nodes[node.index()];
                node.ready_since = None;
                node.failed_read_at_boot = false;
                node.restarts += u32::from(self.quiesced_at.is_some());
            }
            Event::DiskAnswered { node, error: Some(DiskErrorKind::NoSpace), injected: false, .. } => {
                self.nodes[node.index()].has_lasting_damage = true;
            }
            Event::DiskAnswered {
                node,
                operation: DiskOperation::Open | DiskOperation::Read,
                error: Some(_),
                injected: true,
                ..
            } => {
                let node = &mut self.nodes[node.index()];
                node.failed_read_at_boot |= node.ready_since.is_none();
            }
            _ => {}
        }
    }
}
