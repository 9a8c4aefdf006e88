//! Passes the `reply` of a verdict to the sender's retry, or loses it.
//!
//! A program may rely on its replies unless it declares `lossy_replies`. Without that declaration, replies are lost
//! only once a sender has stopped retrying because of one, which shows that its retries stand for timeouts. They are
//! also lost only after an acceptance, so that a second acceptance is all that the loss can be blamed for.
//!
//! Such a sender would retry for ever if the receiver did not reply to a duplicate, or gave a reply that the sender
//! does not take. Once the retry after a lost reply is refused, Groundhog therefore follows the exchange until the
//! sender stops, or has had a few more tries after the faults.

use super::ProgramNode;
use crate::boot::event::Step;
use crate::boot::with_world;
use bytes::Bytes;
use groundhog_core::plan::Dice;
use groundhog_core::program::attacks::retries;
use groundhog_core::program::plan_fields::{LostReplies, PlanFields};
use groundhog_core::program::tested_topics::TopicReport;
use groundhog_core::program::{Message, Packet};
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::MessageId;
use groundhog_core::untested::Topic;
use groundhog_core::world::World;
use groundhog_core::world::run_state::Part;
use serde_json::Value;

const LOST_PER_MILLE: u64 = 500;

/// The pauses before the retries that must get a reply. They grow, in case a receiver limits the rate of its replies.
const LAST_RETRY_DELAYS_US: [u64; 3] = [50_000, 1_000_000, 10_000_000];

/// The number of replies after the faults within which a sender must stop. An exchange can have several steps.
pub const MAX_LAST_REPLIES: usize = 8;

/// The pause before a retry that gets a reply.
const AFTER_REPLY_US: u64 = 2_000;

/// From this copy of a message on, a retry waits for the end of the faults, which limits the length of an exchange.
const MAX_PROMPT_COPIES: u32 = 4;

/// An observation that the exchange after a lost reply has ended.
pub struct RetriesEnded {
    pub message: MessageId,
    pub end: ExchangeEnd,
}

#[derive(Clone, Copy)]
pub enum ExchangeEnd {
    SenderStopped,
    NoReply,
    IgnoredReplies,
}

/// The exchange for an accepted message whose reply was lost.
#[derive(Default)]
struct Exchange {
    /// The number of retries in a row after the faults that had no reply to pass on, and of all those that had one.
    silent_retries: usize,
    answered_retries: usize,
    /// The reply for the next retry.
    reply: Option<Value>,
}

impl Exchange {
    /// Counts a retry after the faults, and returns the pause before it.
    fn count_retry(&mut self) -> Result<u64, ExchangeEnd> {
        if self.reply.is_none() {
            self.silent_retries += 1;
            return LAST_RETRY_DELAYS_US.get(self.silent_retries - 1).copied().ok_or(ExchangeEnd::NoReply);
        }
        self.silent_retries = 0;
        self.answered_retries += 1;
        if self.answered_retries > MAX_LAST_REPLIES {
            return Err(ExchangeEnd::IgnoredReplies);
        }
        // The last ones wait longer, in case a reply tells the sender to come back later.
        let remaining = MAX_LAST_REPLIES - self.answered_retries;
        Ok(LAST_RETRY_DELAYS_US.into_iter().rev().nth(remaining).unwrap_or(AFTER_REPLY_US))
    }
}

#[derive(Default)]
struct Unanswered {
    exchanges: SortedMap<MessageId, Exchange>,
    /// When the last of their retries leaves.
    last_retry_us: u64,
}

/// 1 while such a retry is still to come or in flight, so that the run waits for it.
pub fn unfinished_work(world: &World) -> u64 {
    const FLIGHT_US: u64 = 1_000_000;
    let is_waiting =
        |all: &mut Unanswered| all.last_retry_us > 0 && world.now().as_us() < all.last_retry_us + FLIGHT_US;
    Part::of(world).with(is_waiting).into()
}

/// What a sender gets of the reply to the previous packet of its message.
#[derive(PartialEq)]
pub enum Reply {
    Absent,
    Passed(Value),
    /// It is lost, although the program may rely on it. The sender may then fail in any way.
    LostUndeclared,
}

/// Whether a sender of the run has withheld the retry of an accepted message when it got the reply.
#[derive(Default)]
struct HasAcknowledgements(bool);

impl ProgramNode {
    pub(super) fn record_acknowledgement(&self) {
        with_world(&self.peer, |world| Part::of(world).with(|known| *known = HasAcknowledgements(true)));
    }

    fn unanswered(&self) -> Part<Unanswered> {
        with_world(&self.peer, |world| Part::of(world))
    }

    /// Call this when the sender withholds a packet of the message.
    pub(super) fn end_exchange(&self, message: MessageId) {
        if self.unanswered().with(|all| all.exchanges.remove(&message)).is_some() {
            self.peer.observe(&RetriesEnded { message, end: ExchangeEnd::SenderStopped });
        }
    }

    pub(super) fn take_reply(&self, message: &Message) -> Reply {
        let parse = |bytes: Bytes| serde_json::from_slice(&bytes).expect("a reply is stored as JSON");
        let followed = self.unanswered().with(|all| all.exchanges.get_mut(&message.id)?.reply.take());
        let Some(reply) = self.peer.take_reply(message).map(parse).or(followed) else { return Reply::Absent };
        let is_declared = self.declarations.lossy_replies;
        let is_exempt = !is_declared && !message.is_repeat;
        let report = if is_exempt { TopicReport::Unavailable } else { TopicReport::Applies };
        self.peer.observe(&report(Topic::LostAcknowledgements));
        if is_exempt || !self.is_reply_lost(message) {
            return Reply::Passed(reply);
        }
        self.boot.report(Step::RetriedWithoutReply(message.id));
        if message.is_repeat && self.clock_lead_ms(message.id).is_none() {
            self.unanswered().with(|all| _ = all.exchanges.entry(message.id).or_default());
        }
        self.peer.observe(&TopicReport::Tried(Topic::LostAcknowledgements));
        if is_declared { Reply::Absent } else { Reply::LostUndeclared }
    }

    /// Call this before a packet is refused. If its sender is still retrying after a lost reply, takes `reply` for the
    /// next retry, or ends the exchange.
    pub(super) fn follow_lost_reply(&self, packet: &Packet, reply: &mut Option<Value>) {
        let message = packet.id();
        self.peer.node.alive(|world| {
            let has_acknowledgements = Part::of(world).with(|known: &mut HasAcknowledgements| known.0);
            if !has_acknowledgements || !retries::is_from_sender(packet) {
                return;
            }
            let unanswered: Part<Unanswered> = Part::of(world);
            let Some(mut exchange) = unanswered.with(|all| all.exchanges.remove(&message)) else { return };
            exchange.reply = reply.take();
            let now_us = world.now().as_us();
            let due_us = if exchange.reply.is_some() && packet.copy < MAX_PROMPT_COPIES {
                now_us + AFTER_REPLY_US
            } else {
                match exchange.count_retry() {
                    Ok(delay_us) => now_us.max(world.plan.quiesce_us) + delay_us,
                    Err(end) => return world.observe(self.peer.id(), &RetriesEnded { message, end }),
                }
            };
            unanswered.with(|all| {
                all.exchanges.insert(message, exchange);
                all.last_retry_us = all.last_retry_us.max(due_us);
            });
            retries::schedule(world, packet, /* is_repeat */ true, due_us - now_us);
        });
    }

    fn is_reply_lost(&self, &Message { id, copy, .. }: &Message) -> bool {
        with_world(&self.peer, |world| {
            let lost_replies = PlanFields::of(&world.plan).lost_replies;
            let has_acknowledgements = Part::of(world).with(|known: &mut HasAcknowledgements| known.0);
            let applies = (self.declarations.lossy_replies && lost_replies != LostReplies::Never)
                || (has_acknowledgements && lost_replies == LostReplies::IfAcknowledging);
            // The choice depends only on the message and the step of its exchange, so shrinking keeps it.
            let index = u64::from(id.action.0) << 40 | u64::from(id.ordinal) << 8 | u64::from(copy);
            let is_struck = Dice::new(world.plan.seed, "lost-reply", index).per_mille(LOST_PER_MILLE);
            applies && is_struck && world.now().as_us() < world.plan.quiesce_us
        })
    }
}
