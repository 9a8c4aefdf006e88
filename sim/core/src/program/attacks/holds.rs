//! Holds a request in the middle of its calls to a shared server, for so long that a lock can expire.
//!
//! A *hold* delays one reply, and hands another replica a copy of the request shortly before that reply arrives.
//! The replica goes on running, so it can renew its lock or give up on the call. Pausing it instead would fail
//! every design that relies on those. Holds follow the drills, and use one new message for each call.
//!
//! In a hold with a *waiting copy*, the copy arrives at once. At one of the copy's calls, the two change places: that
//! reply is delayed until the original has finished. This finds a copy that acts on what it has read before.

use super::races;
use crate::plan::keys::program::{MAX_DRILL_MS, SERVER};
use crate::plan::{Draft, is_default};
use crate::program::checks::ServerAccess;
use crate::program::tested_topics::TopicReport;
use crate::program::transport;
use crate::program::transport::{Transport, drills, late_crashes};
use crate::program::work::Packet;
use crate::units::{MessageId, NodeId, SimTime};
use crate::untested::Topic;
use crate::words::{nth, time};
use crate::world::World;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::time::Duration;

pub(in crate::program) const TIMER: u32 = late_crashes::TIMER - 1;

/// The label of the event which notes that a request is held.
pub const HELD: &str = "request-is-held";

/// A request that polls the server would otherwise be held without end.
pub(in crate::program) const MAX_CALLS: u32 = 16;

/// With a waiting copy, each pair of calls of the two requests costs a message, so only this many of each are tried.
const MAX_PAIRED_CALLS: u32 = 6;

/// That is long enough for a copy to poll a few times.
const WAITING_COPY_LIMIT_US: u64 = 3_000_000;

/// No lock is shorter than this, and races cover such pauses.
const SHORTEST_LIMIT_US: u64 = 1_000_000;
pub(in crate::program) const LONGEST_LIMIT_US: u64 = MAX_DRILL_MS.unsigned_abs() * 1_000;

/// The copy and then the held request each get the limit divided by this to finish.
const MARGIN_DIVISOR: u64 = 16;

const CHECK_INTERVAL_NS: u64 = 50_000_000;

/// Holds a request to `to` at each call from `first_call` to `last_call`, until one makes too few calls.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Hold {
    pub to: NodeId,
    /// The replica that gets the copy.
    pub target: NodeId,
    /// Calls count from 1.
    pub first_call: u32,
    pub last_call: u32,
    /// The calls of a waiting copy after which the held request finishes. Both are 0 if the copy does not wait.
    #[serde(default, skip_serializing_if = "is_default")]
    pub first_copy_call: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    pub last_copy_call: u32,
    /// The time from sending a message until its request should have ended.
    pub limit_us: u64,
}

impl Hold {
    const fn has_waiting_copy(self) -> bool {
        self.last_copy_call > 0
    }

    /// The number of messages for each call of the held request.
    const fn copy_call_count(self) -> u32 {
        self.last_copy_call - self.first_copy_call + 1
    }

    /// The call of the held request and that of its waiting copy, for the message with this ordinal.
    pub const fn calls_of(self, ordinal: u32) -> (u32, u32) {
        let count = self.copy_call_count();
        (self.first_call.saturating_add(ordinal / count), self.first_copy_call + ordinal % count)
    }

    const fn release_after_us(self) -> u64 {
        self.limit_us - self.limit_us / MARGIN_DIVISOR
    }

    const fn copy_after_us(self) -> u64 {
        self.release_after_us() - self.limit_us / MARGIN_DIVISOR
    }

    pub(in crate::program) fn describe(self, sender: NodeId) -> String {
        let Self { to, target, first_call, last_call, .. } = self;
        let call = nth(first_call.into());
        let mut text = if self.has_waiting_copy() {
            format!(
                "{sender} sends a message to {to}, which waits for the reply at its {call} call to the server while \
                 {target} gets a copy, and finishes right after the {} call of {target}",
                nth(self.first_copy_call.into())
            )
        } else {
            format!(
                "{sender} sends a message to {to}, which waits {} for the reply at its {call} call to the server, and \
                 {target} gets a copy after {}",
                time(self.release_after_us()),
                time(self.copy_after_us())
            )
        };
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
    Some((
        from,
        Hold {
            to,
            target: from,
            first_call: 1,
            last_call: MAX_CALLS,
            first_copy_call: 0,
            last_copy_call: 0,
            limit_us,
        },
    ))
}

/// Like [`sample`], for holds with a waiting copy.
pub(super) fn sample_with_waiting_copy(
    draft: &Draft,
    routes: &[(NodeId, NodeId)],
    timeout: Option<Duration>,
) -> Option<(NodeId, Hold)> {
    let mut limit_us =
        timeout.map_or(SHORTEST_LIMIT_US, |timeout| WAITING_COPY_LIMIT_US.min(timeout.as_micros() as u64));
    let horizon_ms = super::generate::guarantee_of(draft).horizon_ms;
    if horizon_ms > 0 {
        limit_us = limit_us.min(horizon_ms * 1_000);
    }
    if limit_us < SHORTEST_LIMIT_US {
        return None;
    }
    let &(from, to) = draft.dice("waiting-copies", 0).pick(routes)?;
    let last_call = MAX_PAIRED_CALLS;
    Some((
        from,
        Hold {
            to,
            target: from,
            first_call: 1,
            last_call,
            first_copy_call: 1,
            last_copy_call: last_call,
            limit_us,
        },
    ))
}

/// One message of a [`Hold`].
struct Round {
    message: MessageId,
    sent_at: SimTime,
    stage: Stage,
}

enum Stage {
    Sent,
    Running {
        calls: u32,
        copy: Packet,
    },
    Held {
        since: SimTime,
        copy: Packet,
    },
    /// The copy has arrived, and no longer waits if it did.
    Copied,
    /// The original is held, and the copy has made this many calls.
    Waiting {
        copy_calls: u32,
    },
    /// The copy is held in its turn.
    Exchanged {
        has_original_ended: bool,
    },
}

/// A reply that does not arrive before a time, unless it is released.
pub struct HeldReply {
    pub until: SimTime,
    /// The other replica, if its reply is released in exchange.
    pub released: Option<NodeId>,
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
pub fn has_held_since(world: &World, since: SimTime) -> bool {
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

/// Call this when the server replies to `replica`, which is deciding `messages`. `None` unless the reply is held.
pub fn hold_reply(world: &mut World, replica: NodeId, messages: &[MessageId]) -> Option<HeldReply> {
    let now = world.now();
    let holds = state(world);
    let &(_, hold) = holds.queue.front()?;
    let round = holds.round.as_mut()?;
    let message = round.message;
    let until = round.after(hold.release_after_us());
    if !messages.contains(&message) || now >= round.after(hold.copy_after_us()) {
        return None;
    }
    let (held_call, copy_call) = hold.calls_of(message.ordinal);
    match &mut round.stage {
        Stage::Running { calls, copy } if replica == hold.to => {
            *calls += 1;
            if *calls < held_call {
                return None;
            }
            let copy = copy.extra_copy();
            round.stage = if hold.has_waiting_copy() {
                Stage::Waiting { copy_calls: 0 }
            } else {
                Stage::Held { since: now, copy: copy.extra_copy() }
            };
            holds.held_until = Some(round.after(hold.limit_us));
            world.await_until(until);
            transport::record_note(world, replica, message, 0, HELD);
            // A request that finds its lock gone is right to refuse.
            world.observe(replica, &ServerAccess::MetFault);
            if hold.has_waiting_copy() && world.is_ready(hold.target) {
                races::hand_over(world, hold.target, copy);
            }
            Some(HeldReply { until, released: None })
        }
        Stage::Waiting { copy_calls } if replica == hold.target => {
            *copy_calls += 1;
            if *copy_calls < copy_call {
                return None;
            }
            round.stage = Stage::Exchanged { has_original_ended: false };
            world.observe(replica, &ServerAccess::MetFault);
            world.observe(replica, &TopicReport::Tried(Topic::WaitingCopies));
            Some(HeldReply { until, released: Some(hold.to) })
        }
        _ => None,
    }
}

/// Call this when `replica` has begun or ended a request, and is now deciding `messages`. Returns the replica whose
/// reply is released by that.
pub fn record_requests(world: &mut World, replica: NodeId, messages: &[MessageId]) -> Option<NodeId> {
    let now = world.now();
    let holds = state(world);
    let &(_, hold) = holds.queue.front()?;
    let round = holds.round.as_mut().filter(|round| !messages.contains(&round.message))?;
    let (stage, released) = match round.stage {
        Stage::Waiting { copy_calls: 1.. } if replica == hold.target => (Stage::Copied, hold.to),
        Stage::Exchanged { has_original_ended: false } if replica == hold.to => {
            (Stage::Exchanged { has_original_ended: true }, hold.target)
        }
        _ => return None,
    };
    round.stage = stage;
    holds.held_until = Some(now);
    Some(released)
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
        Some(round) if is_quiet => {
            let Some(ordinal) = round.next_ordinal(hold) else {
                state(world).queue.pop_front();
                return advance(world);
            };
            Some(Round::begin(world, index, hold, ordinal))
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

    /// The ordinal of the message that follows this one, unless the hold has ended.
    fn next_ordinal(&self, hold: Hold) -> Option<u32> {
        let next = match self.stage {
            Stage::Exchanged { .. } => self.message.ordinal + 1,
            // The copy makes no later call, so the next call of the original follows.
            Stage::Copied | Stage::Waiting { .. } => {
                (self.message.ordinal + 1).next_multiple_of(hold.copy_call_count())
            }
            Stage::Sent | Stage::Running { .. } | Stage::Held { .. } => return None,
        };
        let (held_call, _) = hold.calls_of(next);
        (held_call <= hold.last_call).then_some(next)
    }

    fn after(&self, delay_us: u64) -> SimTime {
        self.sent_at.plus_ns(delay_us * 1_000)
    }
}
