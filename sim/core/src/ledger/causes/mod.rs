//! Records which fault stopped a node, failed a call, damaged a record, held a queue or moved a clock.
//!
//! The world writes this record where a fault takes effect. Code that refuses or loses a message then looks up the
//! fault behind the condition that it has found. The record emits no events, so it does not affect fingerprints.

mod clocks;
mod holds;
mod trail;

pub(crate) use clocks::ClockError;
pub use clocks::Stamp;
pub(crate) use holds::LATE_FACTOR;
pub use holds::Queue;
pub use trail::Trail;

use super::event::Event;
use super::loss::LossCause;
use super::spans::{Attack, FaultSpans, Lifetime, Period, PeriodId, Site};
use crate::plan::{LinkFault, Plan};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FaultId, Lane, MessageId, NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::commit::CommitEvent;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

/// The kind of a stop that no fault explains, such as a node's exit after an error of its own.
const RESTART: &str = "restart";

/// The kind of a fault in which a store fails for lack of space, and no flood has taken that space.
pub const FULL_DISK: &str = "full-disk";

/// Two nodes close their connection, and open it again later.
pub const RECONNECT: Attack = Attack::new("reconnect", Lifetime::Instant);

/// The faults behind the state of one node.
#[derive(Default)]
pub struct NodeCauses {
    /// Its latest downtime.
    pub stop: Option<PeriodId>,
    /// The messages from before that downtime which it first acted on afterwards.
    pub delivered_since_stop: SortedSet<MessageId>,
    /// The action or fault that is about to stop it.
    pub stopping: Option<PeriodId>,
    /// What failed a disk call since the boot, or since the latest batch was closed.
    pub failed_call: Option<PeriodId>,
    /// Whether its disk has run out of space in that time, without a fault.
    lacks_space: bool,
    /// The flood that has the most records on its disk.
    pub stored_flood: Option<PeriodId>,
    /// What made its file system read-only.
    pub read_only: Option<PeriodId>,
    /// What failed its latest failed batch.
    pub failed_batch: Option<PeriodId>,
    /// What last damaged each record. `None` stands for the store as a whole.
    damage: SortedMap<Option<RecordName>, PeriodId>,
    /// What last damaged any part of its store.
    pub latest_damage: Option<PeriodId>,
    /// The loss of mail whose entries fill its custody.
    pub custody_filled_by: Option<PeriodId>,
    /// Whether it has left the network.
    pub has_left: bool,
    clock_errors: Vec<clocks::ErrorShare>,
    /// The times in which messages were due while it was paused, in order.
    overdue: Vec<std::ops::Range<SimTime>>,
}

pub struct Causes {
    /// It is only read, and the public `Metrics` that holds this record must stay unwind safe.
    pub plan: AssertUnwindSafe<Arc<Plan>>,
    pub now: SimTime,
    pub spans: FaultSpans,
    /// The node that keeps the state of all others.
    pub server: Option<NodeId>,
    nodes: Vec<NodeCauses>,
    /// The latest downtime of any node. The world records what a crash loses before anything else happens.
    latest_stop: Option<PeriodId>,
    holds: holds::Holds,
    /// The longest gap between two packets of one attack.
    max_gap_ns: u64,
}

impl Causes {
    pub fn new(plan: &Arc<Plan>, max_gap_ns: u64) -> Self {
        let mut causes = Self {
            plan: AssertUnwindSafe(Arc::clone(plan)),
            now: SimTime(0),
            spans: FaultSpans::default(),
            server: plan.protection.server(plan),
            nodes: plan.nodes.iter().map(|_| NodeCauses::default()).collect(),
            latest_stop: None,
            holds: holds::Holds::new(),
            max_gap_ns,
        };
        plan.nodes.iter().for_each(|node| causes.add_initial_clock_errors(node));
        causes
    }

    pub fn node(&self, node: NodeId) -> &NodeCauses {
        &self.nodes[node.index()]
    }

    pub fn node_mut(&mut self, node: NodeId) -> &mut NodeCauses {
        &mut self.nodes[node.index()]
    }

    #[inline]
    pub fn event(&mut self, now: SimTime, event: &Event<'_>) {
        self.now = now;
        match *event {
            Event::Died { node, fault, .. } => self.stop_node(node, fault),
            Event::OpenFailed { node, .. } => self.node_mut(node).stopping = self.store_failure(node),
            Event::DiskAnswered { node, error: Some(DiskErrorKind::NoSpace), injected: false, .. } => {
                self.node_mut(node).lacks_space = true;
            }
            Event::Ready { node, .. } => {
                self.node_mut(node).stopping = None;
                if let Some(downtime) = self.spans.downtime(node) {
                    self.hold(Queue::Machine(node), self.spans.get(downtime).from..now, downtime);
                }
            }
            Event::Booted { node, .. } => {
                self.node_mut(node).failed_call = None;
                self.node_mut(node).lacks_space = false;
                self.node_mut(node).read_only = None;
            }
            Event::Commit { node, event: CommitEvent::BatchClosed { .. }, .. } => {
                self.node_mut(node).lacks_space = false;
                self.node_mut(node).failed_call = None;
            }
            Event::Commit { node, event: CommitEvent::BatchFailed { .. }, .. } => {
                self.node_mut(node).failed_batch = self.store_failure(node);
            }
            _ => {}
        }
        self.spans.event(now, event, &self.plan);
    }

    /// Why a store fails now. If no fault has failed a call, it is because of what the store holds.
    fn store_failure(&mut self, node: NodeId) -> Option<PeriodId> {
        let state = self.node(node);
        if !state.lacks_space {
            return state.failed_call.or(state.latest_damage);
        }
        let site = Site::Node(node);
        let known = state.failed_call.or(state.stored_flood).or(self.spans.latest(site, FULL_DISK));
        Some(known.unwrap_or_else(|| self.attack(Attack::new(FULL_DISK, Lifetime::Instant), site)))
    }

    fn stop_node(&mut self, node: NodeId, fault: Option<FaultId>) {
        let stopping = self.node_mut(node).stopping.take();
        let downtime = match fault.and_then(|fault| self.spans.of_fault(fault)) {
            Some(crash) if self.spans.get(crash).lifetime == Lifetime::Downtime => crash,
            planned => {
                // A node that fails to start by itself is still down because of its previous stop.
                let cause = planned.or(stopping).or(self.spans.downtime(node));
                let parent = cause.map(|cause| self.spans.get(cause).parent.unwrap_or(cause));
                let kind = parent.map_or(RESTART, |parent| self.spans.get(parent).kind);
                self.spans.begin(Period {
                    parent,
                    ..Period::new(kind, Lifetime::Downtime, Site::Node(node), self.now)
                })
            }
        };
        self.node_mut(node).stop = Some(downtime);
        self.node_mut(node).delivered_since_stop = SortedSet::new();
        self.latest_stop = Some(downtime);
    }

    pub fn attack(&mut self, attack: Attack, site: Site) -> PeriodId {
        self.spans.attack(self.now, attack, site, self.max_gap_ns)
    }

    /// Records damage to one record, or with `None` to the store as a whole.
    pub fn add_damage(&mut self, node: NodeId, record: Option<RecordName>, by: PeriodId) {
        self.node_mut(node).damage.insert(record, by);
        self.node_mut(node).latest_damage = Some(by);
    }

    /// The fault that has damaged a record, by itself or with its whole store.
    pub fn damage(&self, node: NodeId, record: RecordName) -> Option<PeriodId> {
        let damage = &self.node(node).damage;
        damage.get(&Some(record)).or(damage.get(&None)).copied()
    }

    /// The node's latest downtime, unless it was over by `since`.
    pub fn stop_since(&self, node: NodeId, since: SimTime) -> Option<PeriodId> {
        self.node(node).stop.filter(|stop| self.spans.get(*stop).closed_at.is_none_or(|at| at >= since))
    }

    /// Why a node is down, leaving, or still in its first boot.
    pub fn absence(&self, node: NodeId) -> Option<PeriodId> {
        self.spans
            .downtime(node)
            .or(self.node(node).stopping)
            .or_else(|| self.holder_of(Queue::Machine(node)))
            .or_else(|| self.holder_of(Queue::Work(node)))
    }

    /// Why the node's custody is full, if it is.
    pub fn custody_stall(&self, node: NodeId) -> Option<PeriodId> {
        let stall = self.spans.open_at_inbox(node, Lifetime::UntilRecovery)?;
        self.node(node).custody_filled_by.or(Some(stall))
    }

    /// Why the node's application takes no mail now, or takes it late.
    pub fn slow_application(&self, node: NodeId) -> Option<PeriodId> {
        self.spans.open_at_inbox(node, Lifetime::UntilUndone)
    }

    /// Why two running nodes cannot reach each other.
    pub fn cut(&self, from: NodeId, to: NodeId) -> Option<PeriodId> {
        // A partition in the other direction prevents a new connection too.
        let mut cuts = self.spans.link_faults(from, to, None).chain(self.spans.link_faults(to, from, None));
        cuts.next().map(|(id, _)| id).or_else(|| self.spans.latest(Site::link(from, to), RECONNECT.kind))
    }

    /// Why a node that routes by its own view of the others knows no way to `to`.
    pub fn no_route(&self, from: NodeId, to: NodeId) -> Option<PeriodId> {
        let absence = |node| self.spans.downtime(node).or(self.node(node).stopping);
        absence(to).or_else(|| self.cut(from, to)).or_else(|| absence(from))
    }

    /// The first fault on a channel that `is_wanted` selects.
    pub fn link_fault(
        &self,
        (from, to): (NodeId, NodeId),
        channel: u8,
        is_wanted: impl Fn(LinkFault) -> bool,
    ) -> Option<PeriodId> {
        self.spans.link_faults(from, to, Some(channel)).find(|(_, fault)| is_wanted(*fault)).map(|(id, _)| id)
    }

    /// The fault for which a message is lost now between two nodes.
    pub fn loss(&self, lane: Lane, cause: LossCause, from: NodeId, to: NodeId) -> Option<PeriodId> {
        match cause {
            LossCause::SENDER_CRASH => self.node(from).stop,
            LossCause::RECEIVER_CRASH => self.latest_stop,
            LossCause::NOT_READY => self.absence(from),
            LossCause::RECEIVER_NOT_READY => self.absence(to),
            LossCause::PARTITION | LossCause::CONNECTION_CLOSED => {
                self.cut(from, to).or(self.node(from).stopping).or(self.node(to).stopping)
            }
            LossCause::LANE_FULL => self.holder_of(Queue::Lane { from, to, lane }),
            _ => None,
        }
    }
}
