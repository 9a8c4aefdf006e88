//! What has become of each message that was sent to a service in this run.
//!
//! The record outlasts boots and is shared by all replicas, because an effect can appear on any of them at any
//! time. Every run has its own thread.

use crate::external::command::request_file::{Acted, RequestFile};
use crate::external::protocol::numbering::Numbering;
use crate::plan::Plan;
use crate::plan::keys::program::SERVER;
use crate::program::Packet;
use crate::program::plan_fields::PlanFields;
use crate::program::service;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{Life, MessageId, NodeId, SimTime};
use crate::world::World;
use std::cell::RefCell;

pub const NS_PER_MS: u64 = 1_000_000;

thread_local! {
    static DELIVERIES: RefCell<Deliveries> = RefCell::default();
}

/// A response, and when it took effect.
#[derive(Clone, Copy)]
pub struct Answer {
    pub node: NodeId,
    pub status: &'static str,
    pub at: SimTime,
}

/// The sender's latest attempt to deliver a message.
pub struct Attempt {
    /// 0 for the original.
    pub copy: u32,
    pub target: NodeId,
    pub began_at: SimTime,
    pub state: AttemptState,
}

#[derive(Clone, Copy)]
pub enum AttemptState {
    /// It is queued at its target, unless it was lost.
    Sent,
    Taken {
        boot: Life,
        at: SimTime,
    },
    Answered(&'static str),
}

pub struct Delivery {
    pub packet: Packet,
    pub sent_at: SimTime,
    pub attempt: Attempt,
    /// Whether its sender will try again.
    pub is_retried: bool,
    pub first_asked_at: Option<SimTime>,
    /// The latest response to any copy.
    pub last_answer: Option<Answer>,
    /// The first successful response that reached its sender.
    pub promise: Option<Answer>,
    /// The nodes that invariants take to have acted on it, if only a command shows its effects.
    pub presumed_actors: Vec<NodeId>,
    /// Whether it is known to have an effect.
    pub has_effect: bool,
    /// Whether a count has already reported that it has no effect, or several.
    pub is_absence_reported: bool,
    pub is_surplus_reported: bool,
}

/// What a name in a line of output refers to.
pub enum Named {
    Genuine(MessageId),
    /// Only this forgery has had the name.
    Forged(Packet),
}

#[derive(Default)]
pub struct Deliveries {
    /// In the order in which they were sent.
    pub all: Vec<Delivery>,
    indices: SortedMap<MessageId, usize>,
    /// The names of the packets that a service has got.
    pub names: SortedMap<String, Named>,
    /// The nodes that have got a request.
    pub receivers: SortedSet<NodeId>,
    /// The latest crash of each node.
    pub crashed_at: SortedMap<NodeId, SimTime>,
    /// The latest time at which a replica was stalled.
    pub stalled_at: SimTime,
    /// The latest request, response or crash, unless the effects have been counted since.
    pub active_at: Option<SimTime>,
    pub is_count_scheduled: bool,
    /// Whether the latest count missed an effect that may still come.
    pub is_awaiting_effect: bool,
    /// The longest wait for such an effect. A second effect may take as long, and nothing would await it.
    pub slowest_effect_ns: u64,
    /// The counter of all senders, if requests differ only in `{number}`.
    pub shared_numbering: Numbering,
    /// The highest of those numbers that each node has got from a sender.
    pub highest_numbers: SortedMap<NodeId, u64>,
}

/// `action` must not call this again.
pub fn with<T>(action: impl FnOnce(&mut Deliveries) -> T) -> T {
    DELIVERIES.with_borrow_mut(action)
}

/// Discards the record. Call this at the end of a run.
pub fn remove() {
    DELIVERIES.take();
}

/// The time that a service has to acknowledge a message, and then to commit its effect.
pub fn recovery_limit_ms(plan: &Plan) -> u64 {
    match PlanFields::of(plan).recovery_ms {
        0 => SERVER.recovery_ms.default.unsigned_abs(),
        limit_ms => limit_ms,
    }
}

impl Deliveries {
    /// Returns the index of the new delivery.
    pub fn add(&mut self, packet: Packet, is_retried: bool, now: SimTime) -> usize {
        self.indices.insert(packet.id(), self.all.len());
        self.all.push(Delivery {
            attempt: Attempt { copy: 0, target: packet.receiver(), began_at: now, state: AttemptState::Sent },
            packet,
            sent_at: now,
            is_retried,
            first_asked_at: None,
            last_answer: None,
            promise: None,
            presumed_actors: Vec::new(),
            has_effect: false,
            is_absence_reported: false,
            is_surplus_reported: false,
        });
        self.all.len() - 1
    }

    pub fn of(&mut self, message: MessageId) -> &mut Delivery {
        &mut self.all[self.indices[&message]]
    }

    /// The end of the recovery limit for something that began at `start`. The limit does not run during faults.
    pub fn deadline(&self, plan: &Plan, start: SimTime) -> SimTime {
        let calm_since = SimTime::from_us(plan.quiesce_us).max(self.stalled_at);
        start.max(calm_since).plus_ns(recovery_limit_ms(plan) * NS_PER_MS)
    }

    /// Whether a replay could still hide a loss.
    pub fn has_unconfirmed_promise(&self) -> bool {
        self.all.iter().rev().any(|delivery| delivery.promise.is_some() && delivery.may_be_missing())
    }

    pub fn record_crash(&mut self, file: &RequestFile, node: NodeId, now: SimTime) {
        self.crashed_at.insert(node, now);
        // A crash can undo a row, but not a line of the log.
        if let Acted::Command(_) = file.acted {
            self.all.iter_mut().for_each(|delivery| delivery.has_effect = false);
        }
    }
}

impl Delivery {
    /// Presumes that `node` has acted on it. Returns false if that would be a second act, which only a count of
    /// the effects can show.
    pub fn presume_act(&mut self, world: &World, node: NodeId) -> bool {
        let is_group = service::has_group_scope(&world.plan);
        let is_first = self.presumed_actors.iter().all(|actor| !is_group && *actor != node);
        if is_first {
            self.presumed_actors.push(node);
        }
        is_first
    }

    /// Whether no effect is known, and no count has reported that.
    pub const fn may_be_missing(&self) -> bool {
        !self.has_effect && !self.is_absence_reported
    }

    /// The node at which a finding about it appears.
    pub fn last_node(&self) -> NodeId {
        self.last_answer.map_or(self.attempt.target, |answer| answer.node)
    }
}
