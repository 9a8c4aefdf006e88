//! Checks `program/acted-once`: no message is acted on twice.
//!
//! The checker records when a node took a packet from its inbox, because that starts the horizon. It records
//! when the packet arrived too, because that narrows down the cause of a violation.

use crate::ledger::paged_map::PagedMap;
use crate::program::event::TAKEN;
use crate::program::guarantee::{Guarantee, HorizonStart, Restarts, Scope};
use crate::program::prelude::*;
use crate::words::time;
use std::any::Any;

const NS_PER_MS: u64 = 1_000_000;

/// Clocks report whole milliseconds, so a correct cache can expire an entry this much early.
const CLOCK_RESOLUTION_MS: u64 = 1;

/// Checks that no message is acted on twice, within the scope and the horizon of the scenario's
/// `[guarantee]`.
#[derive(Debug, Default)]
pub struct ActedOnce {
    guarantee: Guarantee,
    /// The latest act on each message: per node, or under `None` for the whole group.
    acts: PagedMap<(Option<NodeId>, MessageId), LatestAct>,
    /// The packets that each node has taken and not decided. Empty unless the guarantee has a horizon.
    undecided: SortedMap<(NodeId, MessageId), Undecided>,
    /// The first arrival of each message that a node has not decided yet.
    arrivals: SortedMap<(NodeId, MessageId), Arrival>,
    server: Option<NodeId>,
    /// Whether some message was acted on twice without a restart in between.
    has_repeated_in_one_boot: bool,
    /// Whether any node has tried to use its disk.
    uses_files: bool,
    /// Whether any clock has been wrong. A restart may then not be enough to make a node accept a replay.
    has_wrong_clock: bool,
}

/// An observation that a program has written to a file, and crashed before that reached the simulated disk.
#[doc(hidden)]
pub struct UnsavedWrite;

/// When a packet reached a node. The node can have recorded the message only with later disk operations.
#[derive(Clone, Copy, Debug, Default)]
struct Arrival {
    at: SimTime,
    /// The number of disk operations that the node had done by then.
    disk_operations: u64,
}

/// The packets of one message that a node has taken. It may decide them in any order, so they all count as
/// taken at the time of the first.
#[derive(Clone, Copy, Debug)]
struct Undecided {
    first_taken_at: SimTime,
    packets: u64,
}

#[derive(Clone, Copy, Debug)]
struct LatestAct {
    node: NodeId,
    at: SimTime,
    arrival: Arrival,
    horizon_start: SimTime,
    /// Whether a refused duplicate has restarted the horizon.
    is_renewed: bool,
    /// Whether the node or its server has crashed since.
    precedes_restart: bool,
}

impl LatestAct {
    /// Whether acting again at `now` would violate the guarantee. A horizon of 0 never ends.
    fn is_within_horizon(&self, horizon_ms: u64, now: SimTime) -> bool {
        horizon_ms == 0 || now < self.horizon_start.plus_ns((horizon_ms - CLOCK_RESOLUTION_MS) * NS_PER_MS)
    }

    /// Collects the faults that can explain why the node forgot this act: what happened to its files since
    /// the packet arrived, and its latest crash since the act. The report lists them as the cause.
    fn possible_causes(&self, message: MessageId, found: &Found<'_>) -> ViolationSubject {
        let Arrival { at, disk_operations } = self.arrival;
        let mut effects = found.view.effects(self.node, Life(0));
        // The node cannot have recorded the message before it arrived. An earlier fault is therefore
        // irrelevant, and so is a later one that undid a disk operation from before the arrival.
        effects.retain(|effect| {
            effect.at >= at && effect.undone_operation.is_none_or(|undone| undone > disk_operations)
        });
        ViolationSubject::message(self.node, message).with_paths(&effects).with_crash(self.at)
    }
}

impl ActedOnce {
    /// The key of a message in `acts`.
    fn act_key(&self, node: NodeId, message: MessageId) -> (Option<NodeId>, MessageId) {
        match self.guarantee.scope {
            Scope::Node => (Some(node), message),
            Scope::Group => (None, message),
        }
    }

    /// Removes one packet from `undecided`, and returns when the program took it, or `now` if that is
    /// unknown.
    ///
    /// The program may read its clock at any time between taking a packet and deciding it, so the checker
    /// assumes the times that favour the program. The horizon starts at the returned time, which is the
    /// earliest possible reading. A duplicate is judged at its decision, which is the latest possible one.
    fn release_packet(&mut self, node: NodeId, message: MessageId, now: SimTime) -> SimTime {
        let Some(undecided) = self.undecided.get_mut(&(node, message)) else { return now };
        let first_taken_at = undecided.first_taken_at;
        undecided.packets -= 1;
        if undecided.packets == 0 {
            self.undecided.remove(&(node, message));
        }
        first_taken_at
    }

    /// Records an act, and reports it if an earlier act on the message is still within its horizon.
    fn check_act(&mut self, node: NodeId, message: MessageId, found: &mut Found<'_>) {
        let now = found.at;
        let horizon_ms = self.guarantee.horizon_ms;
        let arrival = self.arrivals.remove(&(node, message)).unwrap_or_default();
        let horizon_start = self.release_packet(node, message, now);
        let act =
            LatestAct { node, at: now, arrival, horizon_start, is_renewed: false, precedes_restart: false };
        let Some(earlier) = self.acts.insert(self.act_key(node, message), act) else {
            found.checked();
            return;
        };
        let may_have_forgotten = earlier.precedes_restart && self.guarantee.restarts == Restarts::Forget;
        let is_forbidden = earlier.is_within_horizon(horizon_ms, now) && !may_have_forgotten;
        if found.checked_if(is_forbidden) {
            self.has_repeated_in_one_boot |= !earlier.precedes_restart;
            self.report_second_act(node, message, earlier, found);
        }
    }

    fn report_second_act(&self, node: NodeId, message: MessageId, earlier: LatestAct, found: &mut Found<'_>) {
        let now = found.at;
        let horizon_ms = self.guarantee.horizon_ms;
        let again =
            if earlier.node == node { "twice".to_owned() } else { format!("after {} did", earlier.node) };
        let mut text =
            format!("acted on message {} {again} (t={}, t={now})", found.name(message), earlier.at);
        if horizon_ms > 0 {
            let horizon_us = horizon_ms * 1_000;
            text += &format!(", within the horizon of {}", time(horizon_us));
        }
        if earlier.is_renewed {
            text += &format!(" that a duplicate renewed at t={}", earlier.horizon_start);
        }
        let is_in_memory =
            self.server.is_none() && !self.uses_files && found.view.disk_operations(earlier.node) == 0;
        if is_in_memory && earlier.node == node && !self.has_repeated_in_one_boot && !self.has_wrong_clock {
            text += "; if it forgets at a restart by design, set guarantee.restarts=forget";
        }
        // The violation is at this node, but its cause is whatever made the earlier node forget its act.
        found.did_wrong(node, text);
        let subject = earlier.possible_causes(message, found);
        // With a horizon, a clock fault can be the cause too, by making an entry expire early.
        found.explain(if horizon_ms > 0 { subject.with_clocks(earlier.at) } else { subject });
    }

    /// Records a refusal, which restarts the horizon if the guarantee counts from the last duplicate.
    fn record_refusal(&mut self, node: NodeId, message: MessageId, now: SimTime) {
        let Guarantee { horizon_ms, horizon_from, .. } = self.guarantee;
        let taken_at = self.release_packet(node, message, now);
        self.arrivals.remove(&(node, message));
        // Other nodes of a group can refuse the packet without having an entry to renew.
        if horizon_ms > 0
            && horizon_from == HorizonStart::LastSeen
            && let Some(act) = self.acts.get_mut(self.act_key(node, message))
            && act.node == node
            && act.is_within_horizon(horizon_ms, now)
        {
            act.horizon_start = taken_at;
            act.is_renewed = true;
        }
    }
}

impl Judge for ActedOnce {
    const ID: &'static str = "program/acted-once";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node acts on each message at most once, across crashes and restarts. If \
        guarantee.scope is `group`, only one of all nodes may act on it. If guarantee.horizon_ms is set, a \
        node may act on it again after that time. If guarantee.restarts is `forget`, it may do so after a restart.";

    fn begin(&mut self, plan: &Plan) {
        self.guarantee = Guarantee::of(plan);
        self.server = plan.protection.server(plan);
        self.has_wrong_clock = !plan.initial_clock_faults().is_empty();
    }

    fn observation(&mut self, _: NodeId, value: &dyn Any, _: &mut Found<'_>) {
        self.uses_files |= value.is::<UnsavedWrite>();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        match *event {
            // A crash discards the packets that the node held.
            Event::Died { node, .. } => {
                self.undecided.retain(|(holder, _), _| *holder != node);
                self.arrivals.retain(|(holder, _), _| *holder != node);
                for act in self.acts.values_mut() {
                    act.precedes_restart |= act.node == node || self.server == Some(node);
                }
            }
            Event::DiskAnswered { .. } => self.uses_files = true,
            Event::ClockSet { .. } => self.has_wrong_clock = true,
            Event::FrameDelivered { message: Some(message), to, .. } => {
                let arrival = Arrival { at: found.at, disk_operations: found.view.disk_operations(to) };
                self.arrivals.entry((to, message)).or_insert(arrival);
            }
            _ => {}
        }
        match event.seen::<NodeEvent>() {
            Some(NodeEvent::Noted { message, node, what: TAKEN, .. }) => {
                let first = Undecided { first_taken_at: found.at, packets: 0 };
                self.undecided.entry((node, message)).or_insert(first).packets += 1;
            }
            Some(NodeEvent::Acted { message, node, .. }) => self.check_act(node, message, found),
            Some(NodeEvent::Refused { message, node, .. }) => self.record_refusal(node, message, found.at),
            _ => {}
        }
    }
}
