//! Tracks how each node recovers once all faults have ended, which the event `Quiesced` marks.
//!
//! The liveness invariants `recovery/ready` and `recovery/delivers` both read this state. This module also
//! describes the invariants that the world checks itself.

use crate::invariants::{About, EffectCause, FileId, InvariantKind, View};
use crate::ledger::event::Event;
use crate::ledger::subject::ViolationSubject;
use crate::plan::{DiskOperation, Plan};
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::{CommitEvent, RecordName};

/// The world checks this invariant for every protection.
pub(crate) const READY: About = About {
    id: "recovery/ready",
    kind: InvariantKind::Outcome,
    states: "Once all faults have ended, every node becomes ready. A node whose disk is full of live records, or that has \
             read data that a fault corrupted, may refuse to start.",
};

/// The world checks this invariant for the protections that list it.
pub(crate) const RESOURCES: About = About {
    id: "engine/resources",
    kind: InvariantKind::Mechanism,
    states: "An idle node has no file open except one lock for each directory and a guard's journal, and its engine has no more tasks than when it became ready, apart from those in a handler that hangs. After a failed open or a clean shutdown, a streams engine holds no file, lock or task. An engine holds its store's lock from the open until its last batch.",
};

/// What a violation says about a node that lacks space only because it has not freed any.
pub(crate) const KEEPS_EXPIRED: &str = "its disk is full, but still holds expired records";

/// Why a start fails that runs an earlier release only to see it refuse. That says nothing about the node's disk space.
pub(crate) const ROLLBACK_REFUSED: &str = "rollback-refused";

/// The world checks this invariant for the protections that list it, if the plan asks for that.
pub(crate) const REST: About = About {
    id: "recovery/rest",
    kind: InvariantKind::Outcome,
    states: "Once all faults have ended and every lifetime has passed, a node serves a new sender, unless what never \
             expires leaves no room for one. Its tables, buffers and disk then hold nothing that has expired. Only runs \
             with time.rest=1 check this.",
};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NodeRecovery {
    /// When the node last became ready. `None` while it is not ready.
    pub ready_since: Option<SimTime>,
    /// Restarts since the period with faults ended, apart from those that a later fault has caused.
    pub restarts: u32,
    /// Why the node last failed to start, unless it has been ready since.
    pub open_failure: Option<&'static str>,
    /// When its latest failed start began, if that ran out of space without a fault.
    pub open_lacked_space_at: Option<SimTime>,
    /// When its disk last ran out of space without a fault. The end of the faults does not repair that.
    lacked_space_at: Option<SimTime>,
    /// The latest boot that has found the disk full, with or without a fault.
    pub lacked_space_in: Option<Life>,
    booted_at: SimTime,
    batch_closed_at: SimTime,
    failing_for_space_since: Option<SimTime>,
    /// When it last became ready, or flushed a file while it was ready.
    progressed_at: SimTime,
}

impl NodeRecovery {
    /// Whether its disk has been full at some time from `since` on, as far as the node has tried to use it.
    pub fn has_lacked_space(&self, since: SimTime) -> bool {
        self.lacked_space_at >= Some(since.min(self.progressed_at))
    }

    /// How long its starts have been failing only for lack of space.
    pub fn failing_for_space_ns(&self, now: SimTime) -> u64 {
        self.failing_for_space_since.map_or(0, |since| now.0 - since.0)
    }
}

/// A node that could not do its work for lack of space.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct FullDisk {
    pub node: NodeId,
    /// When that work was due.
    pub at: SimTime,
    /// The node has stored nothing since then.
    pub stalled_since: SimTime,
    pub now: SimTime,
    /// See [`NodeRecovery::lacked_space_in`].
    #[cfg_attr(not(feature = "guard"), expect(dead_code))]
    pub(crate) life: Option<Life>,
}

/// The record files that a node on a full disk can delete once they have expired. It cannot tell that of one that a
/// fault has damaged. One without a marker needs a free block, which a failed directory flush may hold.
#[cfg_attr(not(any(feature = "streams", feature = "guard")), expect(dead_code))]
pub(crate) fn deletable_records(view: &dyn View, node: NodeId) -> impl Iterator<Item = RecordName> {
    let needs_marker = view.has_unfreeable_space(node);
    let is_deletable = move |&(name, has_marker): &(RecordName, bool)| {
        let effects = view.effects_on(node, FileId::Record(name), Life(0));
        (has_marker || !needs_marker) && !effects.iter().any(|effect| effect.cause.is_unavoidable())
    };
    view.visible_records(node).into_iter().filter(is_deletable).map(|(name, _)| name)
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

    /// Whether the node, which lacked space for work that was due `at`, has freed all that it could by then.
    pub fn is_full_of_live_records(
        &self,
        plan: &Plan,
        view: &dyn View,
        node: NodeId,
        at: SimTime,
        now: SimTime,
    ) -> bool {
        let NodeRecovery { progressed_at, lacked_space_in, .. } = *self.node(node);
        let full = FullDisk { node, at, stalled_since: progressed_at, now, life: lacked_space_in };
        !plan.protection.keeps_expired_records(plan, view, &full)
    }

    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::DiskAnswered { node, life, error: Some(DiskErrorKind::NoSpace), .. } = *event {
            self.nodes[node.index()].lacked_space_in = Some(life);
        }
        match *event {
            Event::Quiesced => self.quiesced_at = Some(at),
            Event::Ready { node, .. } => {
                let node = &mut self.nodes[node.index()];
                node.ready_since = Some(at);
                node.open_failure = None;
                node.open_lacked_space_at = None;
                node.failing_for_space_since = None;
                node.progressed_at = at;
            }
            Event::OpenFailed { node, reason: ROLLBACK_REFUSED, .. } => {
                self.nodes[node.index()].open_failure.get_or_insert(ROLLBACK_REFUSED);
            }
            Event::OpenFailed { node, reason, .. } => {
                let node = &mut self.nodes[node.index()];
                node.open_failure = Some(reason);
                node.open_lacked_space_at =
                    (node.lacked_space_at >= Some(node.booted_at)).then_some(node.booted_at);
                node.failing_for_space_since =
                    node.open_lacked_space_at.map(|_| node.failing_for_space_since.unwrap_or(at));
            }
            Event::Booted { node, .. } => self.nodes[node.index()].booted_at = at,
            Event::DiskAnswered { node, operation: DiskOperation::Flush, error: None, .. }
                if self.node(node).ready_since.is_some() =>
            {
                self.nodes[node.index()].progressed_at = at;
            }
            Event::Commit { node, event: CommitEvent::BatchClosed { .. }, .. } => {
                self.nodes[node.index()].batch_closed_at = at;
            }
            // A batch reports its lack of space once its other files are written, to all who have waited since.
            Event::Commit { node, event: CommitEvent::BatchFailed { .. }, .. }
                if self.node(node).lacked_space_at >= Some(self.node(node).batch_closed_at) =>
            {
                self.nodes[node.index()].lacked_space_at = Some(at);
            }
            Event::Died { node, fault, .. } => {
                let node = &mut self.nodes[node.index()];
                node.ready_since = None;
                if self.quiesced_at.is_some() && fault.is_none() {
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
