//! Holds a request in the middle of its calls to a shared server, for so long that a lock can expire.
//!
//! A *hold* delays one reply, and hands another replica a copy of the request shortly before that reply arrives.
//! The replica goes on running, so it can renew its lock or give up on the call. Pausing it instead would fail
//! every design that relies on those. Holds follow the drills, and use one new message for each call.

use super::races;
use crate::plan::Draft;
use crate::plan::keys::program::{MAX_DRILL_MS, SERVER};
use crate::program::checks::ServerAccess;
use crate::program::tested_topics::TopicReport;
use crate::program::transport::{self, Transport, drills, late_crashes};
use crate::program::work::Packet;
use crate::units::{MessageId, NodeId, SimTime};
use crate::words::{nth, time};
use crate::world::World;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::time::Duration;

pub(in crate::program) const TIMER: u32 = late_crashes::TIMER - 1;

/// The label of the event which notes that a request is held.
pub(crate) const HELD: &str = "request-is-held";

/// A request that polls the server would otherwise be held without end.
const MAX_CALLS: u32 = 16;

/// No lock is shorter than this, and races cover such pauses.
const SHORTEST_LIMIT_US: u64 = 1_000_000;
pub(in crate::program) const LONGEST_LIMIT_US: u64 = MAX_DRILL_MS.unsigned_abs() * 1_000;

/// The copy and then the held request each get the limit divided by this to finish.
const MARGIN_DIVISOR: u64 = 16;

const CHECK_INTERVAL_NS: u64 = 50_000_000;

/// Holds a request to `to` at each call from `first_call` to `last_call`, until one makes too few calls.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Hold {
    pub to: NodeId,
    /// The replica that gets the copy.
    pub target: NodeId,
    /// Calls count from 1.
    pub first_call: u32,
    pub last_call: u32,
    /// The time from sending a message until its request should have ended.
    pub limit_us: u64,
}

impl Hold {
    const fn release_after_us(self) -> u64 {
        self.limit_us - self.limit_us / MARGIN_DIVISOR
    }

    const fn copy_after_us(self) -> u64 {
        self.release_after_us() - self.limit_us / MARGIN_DIVISOR
    }

    pub(in crate::program) fn describe(self, sender: NodeId) -> String {
        let Self { to, target, first_call, last_call, .. } = self;
        let mut text = format!(
            "{sender} sends a message to {to}, which waits {} for the reply at its {} call to the server, and \
             {target} gets a copy after {}",
            time(self.release_after_us()),
            nth(first_call.into()),
            time(self.copy_after_us())
        );
        if last_call > first_call {
            text += &format!("; this is repeated for each call up to the {}", nth(last_call.into()));
        }
        text
    }
}

/// Samples the holds on one of `routes`, and returns them with their sender. `None` if no request may wait long enough.
pub(super) fn sample(
    draft: &Draft,
    routes: &[(NodeId, NodeId)],
    timeout: Option<Duration>,
) -> Option<(NodeId, Hold)> {
    let mut dice = draft.dice("holds", 0);
    let delay_us: u64 = draft.roll(&SERVER.delay_us, &mut dice);
    let mut limit_us = timeout.map_or(0, |timeout| timeout.as_micros() as u64);
    if delay_us >= SHORTEST_LIMIT_US {
        limit_us = delay_us.min(LONGEST_LIMIT_US);
    }
    // After the horizon, a correct program accepts the copy too.
    let horizon_ms = super::generate::guarantee_of(draft).horizon_ms;
    if horizon_ms > 0 {
        limit_us = limit_us.min(horizon_ms * 1_000);
    }
    let remedy = "for holds, which end within five minutes and within guarantee.horizon_ms";
    if delay_us >= SHORTEST_LIMIT_US {
        draft.report_adjustment(&SERVER.delay_us, delay_us, limit_us, remedy);
    }
    if limit_us < SHORTEST_LIMIT_US {
        return None;
    }
    let &(from, to) = dice.pick(routes)?;
    Some((from, Hold { to, target: from, first_call: 1, last_call: MAX_CALLS, limit_us }))
}

/// One message of a [`Hold`].
struct Round {
    message: MessageId,
    sent_at: SimTime,
    stage: Stage,
}

enum Stage {
    Sent,
    Running { calls: u32, copy: Packet },
    Held { since: SimTime, copy: Packet },
    Copied,
}

#[derive(Default)]
pub(in crate::program) struct Holds {
    /// Those that are due and have not ended, each with the index of its action. Only the first is in progress.
    queue: VecDeque<(u32, Hold)>,
    round: Option<Round>,
    /// The limit of the latest request that was held.
    held_until: Option<SimTime>,
}

impl Holds {
    pub fn unfinished_work(&self) -> u64 {
        self.queue.len() as u64
    }
}

fn state(world: &mut World) -> &mut Holds {
    &mut world.protection_state_mut::<Transport>().holds
}

/// Whether a hold has been in progress at some time after `since`.
pub(crate) fn has_held_since(world: &World, since: SimTime) -> bool {
    world.protection_state::<Transport>().holds.held_until > Some(since)
}

pub(in crate::program) fn start(world: &mut World, index: u32, hold: Hold) {
    state(world).queue.push_back((index, hold));
    if state(world).queue.len() == 1 {
        advance(world);
    }
}

/// Call this when the original of a message arrives at its receiver.
pub(in crate::program) fn record_arrival(world: &mut World, receiver: NodeId, original: &Packet) {
    if let Some(round @ Round { stage: Stage::Sent, .. }) = &mut state(world).round
        && round.message == original.id()
    {
        // The sender may have no link to the target.
        round.stage = Stage::Running { calls: 0, copy: Packet { from: receiver, ..original.extra_copy() } };
    }
}

/// Call this when the server replies to `replica`, which is deciding `messages`. If the reply is held, returns
/// until when.
pub(crate) fn hold_reply(world: &mut World, replica: NodeId, messages: &[MessageId]) -> Option<SimTime> {
    let now = world.now();
    let holds = state(world);
    let &(_, hold) = holds.queue.front()?;
    let round = holds.round.as_mut()?;
    let message = round.message;
    let copy_at = round.after(hold.copy_after_us());
    let Stage::Running { calls, copy } = &mut round.stage else { return None };
    if replica != hold.to || !messages.contains(&message) {
        return None;
    }
    *calls += 1;
    if *calls < hold.first_call + message.ordinal || now >= copy_at {
        return None;
    }
    round.stage = Stage::Held { since: now, copy: copy.extra_copy() };
    holds.held_until = Some(round.after(hold.limit_us));
    let release_at = round.after(hold.release_after_us());
    world.await_until(release_at);
    transport::record_note(world, replica, message, 0, HELD);
    // A request that finds its lock gone is right to refuse.
    world.observe(replica, &ServerAccess::MetFault);
    Some(release_at)
}

/// Takes the next step of the first hold, and sets the timer for the rest.
pub(in crate::program) fn advance(world: &mut World) {
    let Some(&(index, hold)) = state(world).queue.front() else { return };
    let now = world.now();
    let mut next_at = now.plus_ns(CHECK_INTERVAL_NS);
    let is_quiet = transport::is_quiet(world);
    let round = match state(world).round.take() {
        None if is_quiet && drills::have_ended(world) => Some(Round::begin(world, index, hold, 0)),
        Some(round @ Round { stage: Stage::Held { .. }, .. }) if now < round.after(hold.copy_after_us()) => {
            next_at = round.after(hold.copy_after_us());
            Some(round)
        }
        Some(Round { stage: Stage::Held { since, copy }, message, sent_at }) => {
            if world.is_ready(hold.target) {
                races::hand_over(world, hold.target, copy);
                world.observe(hold.to, &TopicReport::Held { since });
            }
            next_at = next_at.max(sent_at.plus_ns(hold.limit_us * 1_000));
            Some(Round { stage: Stage::Copied, message, sent_at })
        }
        Some(Round { stage: Stage::Copied, message, .. })
            if is_quiet && hold.first_call + message.ordinal < hold.last_call =>
        {
            Some(Round::begin(world, index, hold, message.ordinal + 1))
        }
        Some(_) if is_quiet => {
            state(world).queue.pop_front();
            return advance(world);
        }
        None => {
            // Attackers may wait for days until the effects of a service have been counted.
            let waited_us = now.as_us() - world.plan.actions[index as usize].at_us;
            next_at = next_at.plus_ns(waited_us * 1_000 / drills::CHECK_INTERVAL_DIVISOR);
            None
        }
        unfinished => unfinished,
    };
    state(world).round = round;
    world.due_at(next_at, None, TIMER);
}

impl Round {
    fn begin(world: &mut World, index: u32, hold: Hold, ordinal: u32) -> Self {
        let message = transport::offer_single_message(world, index, ordinal, hold.to);
        Self { message, sent_at: world.now(), stage: Stage::Sent }
    }

    fn after(&self, delay_us: u64) -> SimTime {
        self.sent_at.plus_ns(delay_us * 1_000)
    }
}
