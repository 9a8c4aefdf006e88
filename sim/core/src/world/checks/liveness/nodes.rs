//! Tracks the starts of each node, and when its disk has been full.

use crate::invariants::View;
use crate::ledger::event::Event;
use crate::ledger::subject::ViolationSubject;
use crate::plan::{DiskOperation, Plan};
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::disk::DiskErrorKind;

/// Why a start fails that runs an earlier release only to see it refuse. That says nothing about the node's disk space.
pub const ROLLBACK_REFUSED: &str = "rollback-refused";

#[derive(Clone, Copy, Debug, Default)]
pub struct NodeRecovery {
    is_ready: bool,
    /// Restarts since the period with faults ended, apart from those that a later fault has caused.
    pub restarts: u32,
    /// Why the node last failed to start, unless it has been ready since.
    pub open_failure: Option<&'static str>,
    pub failed_boot: Option<Life>,
    /// The latest boot of an external program in which a disk call has failed.
    pub failed_call_in: Option<Life>,
    /// Whether its latest start failed, and ran out of space without a fault.
    has_failed_for_space: bool,
    /// When its disk last ran out of space without a fault. The end of the faults does not repair that.
    pub lacked_space_at: Option<SimTime>,
    /// The latest boot that has found the disk full, with or without a fault.
    pub lacked_space_in: Option<Life>,
    booted_at: SimTime,
    failing_for_space_since: Option<SimTime>,
    /// When it last became ready, or flushed a file while it was ready.
    progressed_at: SimTime,
}

impl NodeRecovery {
    /// Whether it has stored nothing since its disk last ran out of space.
    pub fn is_stalled_for_space(&self) -> bool {
        self.lacked_space_at >= Some(self.progressed_at)
    }

    pub fn lacks_space_to_start(&self) -> bool {
        // A start that has not failed may be waiting for space.
        let is_waiting =
            !self.is_ready && self.open_failure.is_none() && self.lacked_space_at >= Some(self.booted_at);
        self.has_failed_for_space || is_waiting
    }

    /// How long its starts have been failing only for lack of space.
    pub fn failing_for_space_ns(&self, now: SimTime) -> u64 {
        self.failing_for_space_since.map_or(0, |since| now.0 - since.0)
    }
}

/// Selects what the explanation of a node's failure to recover shows. Any of its files can be the cause, so
/// it covers all effects of faults on them, and the latest crash.
pub fn stored_state_subject(view: &dyn View, node: NodeId) -> ViolationSubject {
    let subject = ViolationSubject::new(node, format!("the stored state of {node}"));
    let since_first_boot = Life(0);
    let since_start_of_run = SimTime(0);
    subject.with_paths(&view.effects(node, since_first_boot)).with_crash(since_start_of_run)
}

#[derive(Debug, Default)]
pub struct Recovery {
    nodes: Vec<NodeRecovery>,
    have_faults_ended: bool,
}

impl Recovery {
    pub fn new(plan: &Plan) -> Self {
        Self { nodes: vec![NodeRecovery::default(); plan.nodes.len()], have_faults_ended: false }
    }

    pub fn node(&self, node: NodeId) -> &NodeRecovery {
        &self.nodes[node.index()]
    }

    pub fn record_failed_call(&mut self, node: NodeId, life: Life) {
        self.nodes[node.index()].failed_call_in = Some(life);
    }

    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::DiskAnswered { node, life, error: Some(DiskErrorKind::NoSpace), .. } = *event {
            self.nodes[node.index()].lacked_space_in = Some(life);
        }
        match *event {
            Event::Quiesced => self.have_faults_ended = true,
            Event::Ready { node, .. } => {
                let node = &mut self.nodes[node.index()];
                node.is_ready = true;
                node.open_failure = None;
                node.has_failed_for_space = false;
                node.failing_for_space_since = None;
                node.progressed_at = at;
            }
            Event::OpenFailed { node, reason: ROLLBACK_REFUSED, .. } => {
                self.nodes[node.index()].open_failure.get_or_insert(ROLLBACK_REFUSED);
            }
            Event::OpenFailed { node, life, reason } => {
                let node = &mut self.nodes[node.index()];
                node.open_failure = Some(reason);
                node.failed_boot = Some(life);
                node.has_failed_for_space = node.lacked_space_at >= Some(node.booted_at);
                node.failing_for_space_since =
                    node.has_failed_for_space.then(|| node.failing_for_space_since.unwrap_or(at));
            }
            Event::Booted { node, .. } => self.nodes[node.index()].booted_at = at,
            Event::DiskAnswered { node, operation: DiskOperation::Flush, error: None, .. }
                if self.node(node).is_ready =>
            {
                self.nodes[node.index()].progressed_at = at;
            }
            Event::Died { node, fault, .. } => {
                let node = &mut self.nodes[node.index()];
                node.is_ready = false;
                if self.have_faults_ended && fault.is_none() {
                    node.restarts += 1;
                }
            }
            Event::DiskAnswered { node, error: Some(DiskErrorKind::NoSpace), injected: false, .. } => {
                self.nodes[node.index()].lacked_space_at = Some(at);
            }
            Event::DiskAnswered { node, injected: true, .. } => {
                self.nodes[node.index()].failing_for_space_since = None
            }
            _ => {}
        }
    }
}
