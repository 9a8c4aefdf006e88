//! Tests the replicas of a shared server with waits of seconds or minutes, after the other faults have ended.
//!
//! A *probe* sends a replica new messages until it accepts one. A *stall* cuts a replica off from the server
//! until it has decided one new message, and then replays that message. Both are actions of the plan, which
//! check their progress at growing intervals and act only while all nodes are idle.

use super::inboxes::held_work;
use super::{Transport, actions, inbox, record_note, replays};
use crate::plan::{Action, Plan};
use crate::program::plan_fields::PlanFields;
use crate::program::tested_topics::TopicReport;
use crate::program::work::Packet;
use crate::program::workload::Act;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{ActionId, MessageId, NodeId, SimTime};
use crate::untested::Topic;
use crate::world::World;
use serde::{Deserialize, Serialize};

/// The timer of a drill is this plus the index of its action. Lower timers belong to retries.
pub(in crate::program) const FIRST_TIMER: u32 = 1 << 31;

const SHORTEST_CHECK_INTERVAL_NS: u64 = 1_000_000;
const SHORTEST_PROBE_INTERVAL_NS: u64 = 10_000_000;

/// The intervals are the time since the drill began, divided by these.
pub(in crate::program) const CHECK_INTERVAL_DIVISOR: u64 = 16;
const PROBE_INTERVAL_DIVISOR: u64 = 4;

/// A run ends if its unfinished work stops reaching new lows, so a drill must outweigh its own messages.
const DRILL_WEIGHT: u64 = 16;

/// How a stalled replica is cut off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StallManner {
    /// Its connections are broken, and new ones are refused.
    Outage,
    /// It can connect, but its calls get no reply.
    Silence,
}

#[derive(Clone, Copy)]
pub(in crate::program) struct Stall {
    /// The node that gets a copy of the message besides its receiver.
    pub target: NodeId,
    pub manner: StallManner,
    pub limit_us: u64,
    pub server_index: usize,
}

/// The replica that is cut off from a server until it answers, and how.
#[derive(Clone, Copy)]
pub struct CurrentStall {
    pub replica: NodeId,
    pub server_index: usize,
    pub manner: StallManner,
}

/// The end of a probe, which `recovery/delivers` judges.
pub(in crate::program) struct ProbeResult {
    pub to: NodeId,
    pub began: SimTime,
    pub accepted_at: Option<SimTime>,
    /// `None` if the replica accepted another message before one was sent.
    pub last_message: Option<MessageId>,
}

struct Drill {
    to: NodeId,
    /// `None` for a probe.
    stall: Option<Stall>,
    due_at: SimTime,
    /// A timer that fires before this time has been replaced.
    next_check_at: SimTime,
    began: Option<SimTime>,
    last_message: Option<MessageId>,
    last_sent_at: SimTime,
    /// When the replica first accepted a packet after the drill began.
    accepted_at: Option<SimTime>,
    /// A copy of the last message, once the replica has decided it.
    copy: Option<Packet>,
}

#[derive(Default)]
pub(in crate::program) struct Drills {
    /// The drills that are due and have not ended, by the index of their action.
    unfinished: SortedMap<u32, Drill>,
}

impl Drills {
    pub(super) fn unfinished_work(&self) -> u64 {
        self.unfinished.len() as u64 * DRILL_WEIGHT
    }

    pub(super) fn record_decision(&mut self, node: NodeId, packet: &Packet, is_accepted: bool, now: SimTime) {
        for drill in self.unfinished.values_mut().filter(|drill| drill.to == node && drill.began.is_some()) {
            if is_accepted {
                drill.accepted_at.get_or_insert(now);
            }
            if drill.last_message == Some(packet.id()) && packet.is_authentic() {
                drill.copy = Some(packet.extra_copy());
            }
        }
    }

    /// Probes can overlap, but a stall overlaps nothing.
    fn is_turn_of(&self, index: u32) -> bool {
        let is_probe = self.unfinished[&index].stall.is_none();
        self.unfinished.range(..index).all(|(_, earlier)| is_probe && earlier.stall.is_none())
    }
}

/// The actions of a plan that are drills.
pub(crate) fn actions_of(plan: &Plan) -> SortedSet<ActionId> {
    if !plan.protection.is_external() {
        return SortedSet::new();
    }
    plan.actions.iter().filter(|action| is_drill(action)).map(|action| action.id).collect()
}

pub fn is_drill(action: &Action) -> bool {
    matches!(
        action.act.read(),
        Ok(Act::Probe { .. } | Act::Stall { .. } | Act::Hold(_) | Act::Jobs { .. } | Act::SendAhead { .. })
    )
}

/// Whether no probe, stall, late crash or replay is still waiting for its turn.
pub(in crate::program) fn have_ended(world: &World) -> bool {
    let transport = world.protection_state::<Transport>();
    transport.drills.unfinished.is_empty()
        && transport.late_crashes.unfinished_work() == 0
        && !transport.holds_replays
}

/// Whether a replica is stalled or held.
pub fn is_disturbing(world: &World) -> bool {
    current_stall(world).is_some() || crate::program::attacks::holds::has_held_since(world, world.now())
}

pub fn current_stall(world: &World) -> Option<CurrentStall> {
    let drill = world.protection_state::<Transport>().drills.unfinished.values().next()?;
    let Stall { server_index, manner, .. } = drill.began.and(drill.stall)?;
    Some(CurrentStall { replica: drill.to, server_index, manner })
}

/// Makes the current stall end as if it had reached its limit.
pub fn cut_stall_short(world: &mut World) {
    let first = world.protection_state_mut::<Transport>().drills.unfinished.values_mut().next();
    if let Some(stall) = first.and_then(|drill| drill.stall.as_mut()) {
        stall.limit_us = 0;
    }
}

/// Starts the drill of the action at `index`.
pub(super) fn start(world: &mut World, index: u32, to: NodeId, stall: Option<Stall>) {
    let now = world.now();
    let drills = &mut world.protection_state_mut::<Transport>().drills;
    drills.unfinished.insert(
        index,
        Drill {
            to,
            stall,
            due_at: now,
            next_check_at: now,
            began: None,
            last_message: None,
            last_sent_at: now,
            accepted_at: None,
            copy: None,
        },
    );
    check(world, FIRST_TIMER + index);
}

/// Advances the drill that has set this timer, and sets it again unless the drill has ended.
pub(in crate::program) fn check(world: &mut World, timer: u32) {
    let index = timer - FIRST_TIMER;
    let now = world.now();
    let drills = &mut world.protection_state_mut::<Transport>().drills;
    if drills.unfinished.get(&index).is_none_or(|drill| now < drill.next_check_at) {
        return;
    }
    let is_its_turn = drills.is_turn_of(index);
    let mut drill = drills.unfinished.remove(&index).expect("the drill is unfinished");
    let limit_ns = match drill.stall {
        Some(stall) => stall.limit_us * 1_000,
        None => PlanFields::of(&world.plan).recovery_ms * 1_000_000,
    };
    let has_ended = is_its_turn
        && match drill.stall {
            Some(stall) => drill.advance_stall(world, index, stall),
            None => drill.advance_probe(world, index, limit_ns),
        };
    if has_ended {
        return;
    }
    let elapsed_ns = now.0 - drill.began.unwrap_or(drill.due_at).0;
    let mut next = now.plus_ns(SHORTEST_CHECK_INTERVAL_NS.max(elapsed_ns / CHECK_INTERVAL_DIVISOR));
    if drill.began.is_some() && elapsed_ns < limit_ns {
        next = next.min(now.plus_ns(limit_ns - elapsed_ns));
    }
    drill.next_check_at = next;
    world.protection_state_mut::<Transport>().drills.unfinished.insert(index, drill);
    world.due_at(next, None, timer);
}

/// Times the recovery of the replicas from now. A probe that has waited long for its turn has a distant timer,
/// which would count against its replica, so it gets a new one.
fn start_probes(world: &mut World) {
    let now = world.now();
    let later_drills = world.protection_state_mut::<Transport>().drills.unfinished.iter_mut();
    let mut indices = Vec::new();
    for (index, probe) in later_drills.take_while(|(_, drill)| drill.stall.is_none()) {
        probe.began = Some(now);
        probe.next_check_at = now.plus_ns(SHORTEST_CHECK_INTERVAL_NS);
        indices.push(*index);
    }
    for index in indices {
        world.due_at(now.plus_ns(SHORTEST_CHECK_INTERVAL_NS), None, FIRST_TIMER + index);
    }
}

/// Starts the time of each probe in progress again, because a fault has struck.
pub fn restart_probes(world: &mut World) {
    let now = world.now();
    for drill in world.protection_state_mut::<Transport>().drills.unfinished.values_mut() {
        if drill.stall.is_none() && drill.began.is_some() && drill.accepted_at.is_none() {
            drill.began = Some(now);
        }
    }
}

fn is_idle(world: &World) -> bool {
    world.backlog() == 0 && held_work(world) == 0
}

impl Drill {
    /// Whether the faults have ended, and a message can be sent and decided at once.
    fn can_send(&self, world: &World, index: u32) -> bool {
        let sender = world.plan.actions[index as usize].node;
        let mut nodes = [sender, self.to].into_iter().chain(world.protection_state::<Transport>().server);
        world.now().as_us() >= world.plan.quiesce_us
            && nodes.all(|node| world.is_ready(node))
            && is_idle(world)
    }

    fn send(&mut self, world: &mut World, index: u32) {
        let ordinal = self.last_message.map_or(0, |message| message.ordinal + 1);
        self.last_message = Some(actions::offer_single_message(world, index, ordinal, self.to));
        self.last_sent_at = world.now();
        self.began.get_or_insert(world.now());
    }

    /// Returns whether the probe has ended.
    fn advance_probe(&mut self, world: &mut World, index: u32, limit_ns: u64) -> bool {
        let now = world.now();
        let began = self.began.unwrap_or(now);
        let deadline = began.plus_ns(limit_ns);
        if self.began.is_some() {
            world.await_until(deadline);
        }
        let has_failed = self.last_message.is_some() && self.last_sent_at >= deadline && is_idle(world);
        if self.accepted_at.is_some() || has_failed {
            let Self { to, accepted_at, last_message, .. } = *self;
            let sender = world.plan.actions[index as usize].node;
            match (accepted_at, world.likely_reason(sender, to)) {
                (None, Some(reason)) => world.liveness.excuse_route(to, reason),
                _ => world.observe(to, &ProbeResult { to, began, accepted_at, last_message }),
            }
            return true;
        }
        let interval_ns = SHORTEST_PROBE_INTERVAL_NS.max((now.0 - began.0) / PROBE_INTERVAL_DIVISOR);
        let is_due =
            self.last_message.is_none() || now >= deadline.min(self.last_sent_at.plus_ns(interval_ns));
        if is_due && self.can_send(world, index) {
            self.send(world, index);
        }
        false
    }

    /// Returns whether the stall has ended.
    fn advance_stall(&mut self, world: &mut World, index: u32, stall: Stall) -> bool {
        let Some(began) = self.began else {
            if self.can_send(world, index) && !world.protection_state::<Transport>().holds_replays {
                self.send(world, index);
                self.note(world, stall.manner.beginning());
            }
            return false;
        };
        // A sender's retry at another replica can resolve the message while this one still waits.
        let is_waiting = self.copy.is_none() && inbox(world, self.to).owes_response;
        let is_decided = world.backlog() == 0 && !is_waiting;
        if !is_decided && world.now() < began.plus_ns(stall.limit_us * 1_000) {
            return false;
        }
        self.note(world, "stall-ends");
        if !is_decided {
            world.observe(self.to, &TopicReport::Unavailable(stall.manner.topic()));
        }
        if let Some(copy) = &self.copy {
            let mut receivers = vec![self.to, stall.target];
            receivers.dedup();
            let copies = receivers.into_iter().map(|receiver| (receiver, copy.extra_copy()));
            world.protection_state_mut::<Transport>().held_copies.extend(copies);
            replays::release_copies(world);
        }
        start_probes(world);
        true
    }

    fn note(&self, world: &mut World, what: &'static str) {
        let Some(message) = self.last_message else { return };
        record_note(world, self.to, message, 0, what);
    }
}

impl StallManner {
    const fn beginning(self) -> &'static str {
        match self {
            Self::Outage => "stall-begins-with-outage",
            Self::Silence => "stall-begins-with-silence",
        }
    }

    /// Whether a note with this label begins a stall.
    pub fn is_beginning(label: &str) -> bool {
        [Self::Outage, Self::Silence].map(Self::beginning).contains(&label)
    }

    pub const fn topic(self) -> Topic {
        match self {
            Self::Outage => Topic::LongOutages,
            Self::Silence => Topic::ClientTimeouts,
        }
    }
}
