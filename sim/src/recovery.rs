//! Tracks how each node recovers once all faults have ended, which the event `Quiesced` marks.
//!
//! The liveness invariants `recovery/ready` and `recovery/delivers` both read this state. This module also
//! describes the two invariants that the world checks itself.

use crate::invariants::{About, EffectCause, InvariantKind, View};
use crate::ledger::event::Event;
use crate::ledger::subject::ViolationSubject;
use crate::plan::Plan;
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::disk::DiskErrorKind;

/// The world checks this invariant for every protection.
pub(crate) const READY: About = About {
    id: "recovery/ready",
    kind: InvariantKind::Outcome,
    states: "Once all faults have ended, every node becomes ready. A node whose disk has run out of space, or that has \
             read data that a fault corrupted, may refuse to start.",
};

/// The world checks this invariant for the protections that list it.
pub(crate) const RESOURCES: About = About {
    id: "engine/resources",
    kind: InvariantKind::Mechanism,
    states: "An idle node has no file open except one lock for each directory and a guard's journal, and its engine has no more tasks than when it became ready, apart from those in a handler that hangs. After a failed open or a clean shutdown, a streams engine holds no file, lock or task. An engine holds its store's lock from the open until its last batch.",
};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NodeRecovery {
    /// When the node last became ready. `None` while it is not ready.
    pub ready_since: Option<SimTime>,
    /// Restarts since the period with faults ended, apart from those that a later fault has caused.
    pub restarts: u32,
    /// Why the node last failed to start, unless it has been ready since.
    pub open_failure: Option<&'static str>,
    /// Whether its disk has run out of space without a fault. The end of the faults does not repair that.
    pub is_disk_full: bool,
}

/// Whether the node has read data that the disk silently corrupted or lost. Earlier boots count, because the
/// program may have copied the damage to other files.
pub(crate) fn has_read_corruption(view: &dyn View, node: NodeId) -> bool {
    use EffectCause::{FlippedBit, LyingFlush, MisdirectedWrite};
    let since_first_boot = Life(0);
    let damage = view.damage_read(node, since_first_boot);
    damage.iter().any(|effect| matches!(effect.cause, FlippedBit | LyingFlush | MisdirectedWrite))
}

/// Selects what the explanation of a node's failure to recover shows. Any of its files can be the cause, so
/// it covers all effects of faults on them, and the latest crash.
pub(crate) fn stored_state_subject(view: &dyn View, node: NodeId) -> ViolationSubject {
    let subject = ViolationSubject::new(node, format!("the stored state of {node}"));
    let since_first_boot = Life(0);
    let since_start_of_run = SimTime(0);
    subject.with_paths(&view.effects(node, since_first_boot)).with_crash(since_start_of_run)
}

#[derive(Debug, Default)]
pub(crate) struct Recovery {
    nodes: Vec<NodeRecovery>,
    /// When the period with faults ended. `None` until then.
    pub quiesced_at: Option<SimTime>,
}

impl Recovery {
    pub fn new(plan: &Plan) -> Self {
        Self { nodes: vec![NodeRecovery::default(); plan.nodes.len()], quiesced_at: None }
    }

    pub fn node(&self, node: NodeId) -> &NodeRecovery {
        &self.nodes[node.index()]
    }

    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match *event {
            Event::Quiesced => self.quiesced_at = Some(at),
            Event::Ready { node, .. } => {
                let node = &mut self.nodes[node.index()];
                node.ready_since = Some(at);
                node.open_failure = None;
            }
            Event::OpenFailed { node, reason, .. } => self.nodes[node.index()].open_failure = Some(reason),
            Event::Died { node, fault, .. } => {
                let node = &mut self.nodes[node.index()];
                node.ready_since = None;
                if self.quiesced_at.is_some() && fault.is_none() {
                    node.restarts += 1;
                }
            }
            Event::DiskAnswered { node, error: Some(DiskErrorKind::NoSpace), injected: false, .. } => {
                self.nodes[node.index()].is_disk_full = true;
            }
            _ => {}
        }
    }
}
