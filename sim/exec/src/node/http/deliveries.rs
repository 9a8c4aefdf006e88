//! The [`History`] of each message that was sent to a service in this run.
//!
//! The record outlasts boots and is shared by all replicas, because an effect can appear on any of them at any
//! time.

use super::history::History;
use super::judge::Rules;
use super::matching::Matching;
use crate::command::request_file::{Acted, RequestFile};
use crate::protocol::numbering::Numbering;
use crate::work;
use groundhog_core::plan::keys::program::SERVER;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::service_events::Fact;
use groundhog_core::program::{Packet, service};
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::units::{MessageId, NodeId, SimTime};
use groundhog_core::world::World;
use groundhog_core::world::run_state::Part;

pub struct Delivery {
    pub packet: Packet,
    pub history: History,
    /// Whether its sender will try again soon.
    pub is_retried: bool,
    /// Whether its sender has had to retry after the service's time to recover.
    pub is_overdue: bool,
    /// Whether the plan has lost the answer to its latest attempt. That is no reason to give up on the service.
    pub has_lost_acknowledgement: bool,
    /// For how long it was held back for an older message. Its sender makes no attempt then, so this time does not
    /// count towards its patience.
    pub held_ns: u64,
    /// When its late retry began, if it has.
    pub resumed_at: Option<SimTime>,
    /// The nodes that invariants take to have acted on it, if only a command shows its effects.
    pub presumed_actors: Vec<NodeId>,
    /// The latest verdict that has entered the run as an event.
    pub announced: Option<Fact>,
}

pub struct Forgery {
    pub packet: Packet,
    pub history: History,
    /// Whether its acceptance has entered the run as an event.
    pub is_announced: bool,
}

/// What a name in a line of output refers to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Named {
    Genuine(MessageId),
    /// Only the forgery at this index has had the name.
    Forged(usize),
}

#[derive(Default)]
pub struct Deliveries {
    /// In the order in which they were sent.
    pub all: Vec<Delivery>,
    pub forgeries: Vec<Forgery>,
    indices: SortedMap<MessageId, usize>,
    /// The names of the packets that a service has got.
    pub names: SortedMap<String, Named>,
    /// The nodes that have got a request.
    pub receivers: SortedSet<NodeId>,
    /// The latest crash of each node.
    pub crashed_at: SortedMap<NodeId, SimTime>,
    /// The latest time at which a replica was stalled, or at which a node first crashed after the faults.
    pub disturbed_at: SimTime,
    /// When the first of the [jobs](super::jobs) was sent, or else 0.
    pub jobs_began_at: SimTime,
    /// When a sender last closed a connection. Its handler may still be running.
    pub abandoned_at: Option<SimTime>,
    /// Whether real time has passed in vain for a request, so that waiting again would be wasted too.
    pub has_hung: bool,
    /// Whether the service had no success within its time to recover.
    pub has_long_failure: bool,
    /// The sender of the first genuine request with each number.
    pub senders_by_number: SortedMap<u64, u16>,
    /// The number of each sender's first genuine request.
    pub numbers_by_sender: SortedMap<u16, u64>,
    /// The latest request, response or crash, unless the effects have been counted since.
    pub active_at: Option<SimTime>,
    pub is_count_scheduled: bool,
    /// When the effects are counted once more, because a worker may still repeat one.
    pub recount_at: Option<SimTime>,
    /// Whether the latest count missed an effect that may still come.
    pub is_awaiting_effect: bool,
    /// The nodes that acknowledged those messages, if they are few and overdue, and nothing has happened since.
    pub overdue_nodes: SortedSet<NodeId>,
    /// The longest wait for such an effect. A second effect may take as long, and nothing would await it.
    pub slowest_effect_ns: u64,
    /// The counter of all senders, if requests differ only in `{number}`.
    pub shared_numbering: Numbering,
    /// The highest of those numbers that each node has got from a sender.
    pub highest_numbers: SortedMap<NodeId, u64>,
    pub matching: Matching,
}

pub fn of(world: &World) -> Part<Deliveries> {
    Part::of(world)
}

impl Deliveries {
    /// Returns the index of the new delivery.
    pub fn add(&mut self, packet: Packet, is_retried: bool, now: SimTime) -> usize {
        self.indices.insert(packet.id(), self.all.len());
        let history = History::new(packet.receiver(), now);
        self.all.push(Delivery {
            packet,
            history,
            is_retried,
            is_overdue: false,
            has_lost_acknowledgement: false,
            held_ns: 0,
            resumed_at: None,
            presumed_actors: Vec::new(),
            announced: None,
        });
        self.all.len() - 1
    }

    pub fn of(&mut self, message: MessageId) -> &mut Delivery {
        &mut self.all[self.indices[&message]]
    }

    /// Whether it will probably fail for as long as its senders retry, so that those days should take few turns.
    pub const fn seems_broken(&self) -> bool {
        self.has_long_failure && !self.matching.has_success
    }

    /// Whether a sender may go on retrying for days. No effect is counted until it stops.
    pub fn has_overdue_sender(&self) -> bool {
        self.all.iter().any(|delivery| delivery.is_retried && delivery.is_overdue)
    }

    /// Whether the run only waits for the redelivery of jobs that other nodes have queued. Those nodes get all their
    /// turns, in case their workers count polls instead of reading a clock.
    pub fn is_bystander(&self, node: NodeId) -> bool {
        !self.overdue_nodes.is_empty() && !self.overdue_nodes.contains(&node)
    }

    pub fn rules(&self, world: &World, file: &RequestFile) -> Rules {
        let PlanFields { recovery_ms, overtime_ms, may_be_late, .. } = PlanFields::of(&world.plan);
        let recovery_ms =
            if recovery_ms == 0 { SERVER.recovery_ms.default.unsigned_abs() } else { recovery_ms };
        let retry_ms = match file.retries_for().map(|period| period.as_millis() as u64) {
            None => recovery_ms,
            Some(period_ms) if may_be_late => period_ms,
            // The user has set `server.recovery_ms`.
            Some(period_ms) => period_ms.min(recovery_ms),
        };
        let disturbed_at = self.disturbed_at.max(work::observed(world).struck_at.unwrap_or_default());
        Rules {
            is_acknowledged: file.acknowledged.is_some(),
            retry_ms: file.is_retried().then_some(retry_ms),
            is_listed: matches!(file.acted, Acted::Command(_)),
            calm_since: SimTime::from_us(world.plan.quiesce_us).max(disturbed_at),
            recovery_ms,
            overtime_ms,
            may_be_late,
            horizon_ms: service::horizon_ms(&world.plan),
            may_forget: service::may_forget(&world.plan),
        }
    }

    /// Whether a message that the service has got awaits a count. A replay could hide that it has no effect, and
    /// would skip it if it has one that no response has reported.
    pub fn has_uncounted_message(&self, file: &RequestFile) -> bool {
        // A crash can undo a row, but not a line of the log.
        let is_listed = matches!(file.acted, Acted::Command(_));
        let undone_at = if is_listed { self.crashed_at.values().copied().max() } else { None };
        self.all.iter().rev().any(|Delivery { history, announced, .. }| {
            let has_effect =
                history.counts.last().is_some_and(|count| count.effects > 0 && Some(count.at) > undone_at);
            history.first_asked_at.is_some() && !has_effect && !announced.is_some_and(Fact::is_absence)
        })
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
}
