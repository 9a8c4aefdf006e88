//! Coverage points for five kinds of fault that coincide with honest traffic, and with each other, at one
//! node.
//!
//! The five are clock skew, a stalled channel or handler, a crash during a batch, a flood and full custody. Each point
//! requires a set of them. The points are counted from observed events, and only in plans with both
//! a flood and a crash.
//!
//! The monitor tracks which conditions hold at each node. At each honest arrival, crash or refusal of mail,
//! it counts every point whose conditions all hold.

use crate::invariants::prelude::*;
use crate::invariants::stall_ends::CUSTODY_FULL;
use crate::model::stalls::Stall;
use groundhog_core::plan::FaultKind;
use groundhog_core::units::REPLAYED;

/// A bit set of conditions at one node.
type Conditions = u8;

const NO_CONDITIONS: Conditions = 0;
/// A message came from a sender whose wall clock differs from the node's by [`MIN_SKEW_MS`] or more.
const SKEW: Conditions = 1;
/// A stalled handler or channel is holding up a message for the node.
const LANES: Conditions = 1 << 1;
/// The node crashes with a batch in progress.
const CRASH: Conditions = 1 << 2;
/// A transaction of an account that belongs to no node has arrived.
const FLOOD: Conditions = 1 << 3;
/// Custody has refused mail and has admitted none since.
const CUSTODY: Conditions = 1 << 4;
/// Custody refuses mail in this event.
const REFUSAL: Conditions = 1 << 5;

const MIN_SKEW_MS: u64 = 100;

/// How long after an arrival its traffic, skew or flood counts as ongoing.
const RECENT_NS: u64 = 100_000_000;

/// The conditions that each point requires.
const REQUIRED: &[(Point, Conditions)] = &[
    (Point::CombinedSkew, SKEW),
    (Point::CombinedLanes, LANES),
    (Point::CombinedCrash, CRASH),
    (Point::CombinedFlood, FLOOD),
    (Point::CombinedCustody, CUSTODY),
    (Point::CombinedSkewAndLanes, SKEW | LANES),
    (Point::CombinedSkewAndCrash, SKEW | CRASH),
    (Point::CombinedSkewAndFlood, SKEW | FLOOD),
    (Point::CombinedSkewAndCustody, SKEW | CUSTODY),
    (Point::CombinedLanesAndCrash, LANES | CRASH),
    (Point::CombinedLanesAndFlood, LANES | FLOOD),
    (Point::CombinedLanesAndCustody, LANES | CUSTODY),
    (Point::CombinedCrashAndFlood, CRASH | FLOOD),
    (Point::CombinedCrashAndCustody, CRASH | CUSTODY),
    (Point::CombinedFloodAndCustody, FLOOD | CUSTODY),
    (Point::CombinedMailRefused, REFUSAL | SKEW | LANES | FLOOD),
    (Point::CombinedAllFive, SKEW | LANES | CRASH | FLOOD | CUSTODY),
];

/// The conditions at one node. The times are those of the latest arrivals in its current incarnation.
#[derive(Default)]
struct NodeConditions {
    last_honest_arrival: Option<SimTime>,
    last_skewed_arrival: Option<SimTime>,
    last_flood_arrival: Option<SimTime>,
    is_custody_stalled: bool,
    /// The stalls that have held up a message for this node. Some may have ended.
    blocking_stalls: SortedSet<FaultId>,
}

/// Counts the points in [`REQUIRED`].
#[derive(Default)]
pub struct Combined {
    nodes: PerNode<NodeConditions>,
}

impl Combined {
    /// Counts the points whose conditions hold at `node`. `event_conditions` are those that hold only for the
    /// current event: a crash or a refusal.
    fn count(&mut self, node: NodeId, event_conditions: Conditions, now: &Now<'_>, found: &mut Found) {
        let state = self.nodes.at(node);
        let is_recent = |arrival: Option<SimTime>| arrival.is_some_and(|time| now.at.0 - time.0 <= RECENT_NS);
        if !is_recent(state.last_honest_arrival) {
            return;
        }
        let mut met = event_conditions;
        for (condition, holds) in [
            (SKEW, is_recent(state.last_skewed_arrival)),
            (LANES, now.stalls.iter().any(|(fault, _)| state.blocking_stalls.contains(fault))),
            (FLOOD, is_recent(state.last_flood_arrival)),
            (CUSTODY, state.is_custody_stalled),
        ] {
            if holds {
                met |= condition;
            }
        }
        for &(point, required) in REQUIRED {
            let is_met = met & required == required;
            // A crash or a refusal counts only for the points that require it.
            let is_about_event = required & event_conditions == event_conditions;
            found.reached_if(is_met && is_about_event, point);
        }
    }

    /// Records an arrival at the node's clock reading `wall`. `origin` is `None` for a flood's account.
    fn note_arrival(
        &mut self,
        node: NodeId,
        wall: WallMs,
        origin: Option<NodeId>,
        is_honest: bool,
        now: &Now<'_>,
        found: &mut Found,
    ) {
        let state = self.nodes.at(node);
        let Some(origin) = origin else {
            state.last_flood_arrival = Some(now.at);
            return;
        };
        if is_honest {
            state.last_honest_arrival = Some(now.at);
            let origin_wall = now.view.wall_clock(origin, now.at);
            if origin_wall.is_some_and(|origin_wall| origin_wall.0.abs_diff(wall.0) >= MIN_SKEW_MS) {
                state.last_skewed_arrival = Some(now.at);
            }
            self.count(node, NO_CONDITIONS, now, found);
        }
    }

    /// Remembers the active stalls that block a message for `node`. Only messages of the workload count,
    /// which are those whose events have a `message` id.
    fn note_stalls(&mut self, node: NodeId, blocks_message: impl Fn(Stall) -> bool, now: &Now<'_>) {
        for (fault, _) in now.stalls.iter().filter(|(_, stall)| blocks_message(*stall)) {
            self.nodes.at(node).blocking_stalls.insert(*fault);
        }
    }
}

impl Monitor for Combined {
    reads!(World { FrameSent Died } Seen { Arrived Answered Dispatched });

    fn begin(&mut self, plan: &Plan) -> bool {
        // This monitor reads every frame, which is slow. Run it only if the plan has an attack and a crash.
        let mut acts = plan.actions.iter().map(|action| &action.act);
        acts.any(|act| matches!(act, Act::Flood(_) | Act::Hostile(_)))
            && plan.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Crash { .. }))
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::Seen(Observed::Arrived { node, message, wall, transaction, passage, .. }) => {
                // Honest traffic is a message of the workload that is neither an attacker's replay nor mail.
                let is_honest = message.is_some() && passage.copy != REPLAYED && !passage.is_from_inbox();
                let origin = now.names.node(&transaction.stream.origin);
                self.note_arrival(node, wall, origin, is_honest, now, found);
            }
            Event::Seen(Observed::Answered { node, passage, answer, .. }) if passage.is_from_inbox() => {
                if answer == Answer::Refused(CUSTODY_FULL) {
                    self.nodes.at(node).is_custody_stalled = true;
                    self.count(node, REFUSAL, now, found);
                } else if answer.admits() {
                    self.nodes.at(node).is_custody_stalled = false;
                }
            }
            Event::Seen(Observed::Dispatched { node, message: Some(_), transaction, .. }) => {
                self.note_stalls(node, |stall| stall == Stall::Handler(node, transaction.stream.class), now);
            }
            Event::World(World::FrameSent { message: Some(_), from, to, channel, .. }) => {
                self.note_stalls(to, |stall| stall.stalled_channel(from, to) == Some(channel), now);
            }
            Event::World(World::Died { node, .. }) => {
                let has_batch_in_progress = now.batches.phases(node).next().is_some();
                if has_batch_in_progress {
                    self.count(node, CRASH, now, found);
                }
                // Custody is durable, so its stall survives the crash. The other conditions are reset.
                let state = self.nodes.at(node);
                *state = NodeConditions {
                    is_custody_stalled: state.is_custody_stalled,
                    ..NodeConditions::default()
                };
            }
            _ => {}
        }
    }
}
