//! Follows each message through senders, relays and carriers, for the common delivery accounting.
//!
//! No event reports the messages that a crashed node held, so this module tracks who holds each one. It reads only events
//! that the world observed.

#[doc(hidden)]
pub use crate::compat::renamed::streams::deliveries::*;

pub use crate::ledger::deliveries::{DeliveryStatus, STILL_HELD};

use super::prelude::*;
use crate::ledger::deliveries::{PerMessage, tally};
use crate::protections::streams::event::link::{CHUNK_AFTER_COMPLETION, CHUNK_COMPLETES};
use crate::protections::streams::event::transaction::MailGone;
use groundhog_engine::streams::window::Digest;

/// The furthest stage that any copy of a message has reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    #[default]
    Unknown,
    /// At its sender: intended, reserved or signed.
    Sender,
    /// In flight, or stored as mail.
    Network,
    /// At a relay or its destination: waiting, being verified or admitted, or admitted and not dispatched.
    Receiver,
    Dispatched,
}

/// The delivery state of one message.
#[derive(Clone, Copy, Debug, Default)]
struct MessageState {
    stage: Stage,
    /// Whether `holder` still has it in memory, so that a crash would lose it.
    held: bool,
    /// Whether a carrier stores it as mail.
    stored: bool,
    /// Whether it was dispatched after a replayed chunk had completed it. That event does not name the message.
    completed_by_replay: bool,
    /// Whether one of its own chunks completed it.
    reassembled: bool,
    /// The dispatches and losses that events have reported.
    reported: DeliveryStatus,
    /// The node that holds it at the stages `Sender` and `Receiver`, or that first dispatched it at
    /// `Dispatched`.
    holder: NodeId,
    life: Life,
}

/// The delivery state of every message of one plan.
#[derive(Clone, Debug)]
pub struct Deliveries {
    fates: PerMessage<MessageState>,
    /// Each node's current incarnation, or `None` while it is down.
    incarnations: PerNode<Option<Life>>,
    /// The message of each transaction, if the plan has chunks.
    by_digest: Option<BTreeMap<Digest, MessageId>>,
}

impl Deliveries {
    /// Creates an entry for each message in the bursts of `plan`.
    pub fn new(plan: &Plan) -> Self {
        let mut fates = PerMessage::default();
        for action in &plan.actions {
            if let Act::Send(burst) = &action.act
                && let Some(last) = burst.count.checked_sub(1)
            {
                fates.entry(MessageId { action: action.id, ordinal: last });
            }
        }
        Self {
            fates,
            incarnations: PerNode::default(),
            by_digest: plan.config.links.chunks.map(|_| BTreeMap::new()),
        }
    }

    /// Reads one event. Returns whether it was the first dispatch of its message.
    #[inline]
    pub fn event(&mut self, event: &Event<'_>) -> bool {
        self.follow_replayed_chunks(event);
        match *event {
            Event::World(World::Booted { node, life, .. }) => *self.incarnations.at(node) = Some(life),
            Event::World(World::Died { node, .. }) => *self.incarnations.at(node) = None,
            Event::World(World::Intended { message, node, .. }) => {
                // A closed loop sends more messages than its action's `count`.
                self.fates.entry(message);
                self.advance(Some(message), Stage::Sender, node, self.life(node));
            }
            Event::Seen(Observed::ReserveAnswered { message, node, life, .. })
            | Event::Seen(Observed::Exposed { message, node, life, .. }) => {
                self.advance(Some(message), Stage::Sender, node, Some(life));
            }
            Event::World(World::NotSent { message, cause, .. }) => self.discard(Some(message), cause),
            Event::World(World::FrameSent { message, from, .. }) => {
                self.advance(message, Stage::Network, from, None);
            }
            Event::World(World::FrameLost { message, cause, .. }) => self.lost(message, cause),
            Event::World(World::FrameDelivered { message, to, .. }) => {
                self.advance(message, Stage::Receiver, to, self.life(to));
            }
            Event::Seen(Observed::Relayed { message, node, .. }) => {
                // The relay has forwarded its copy, which is in flight again.
                let at_relay =
                    |fate: &&mut MessageState| fate.stage == Stage::Receiver && fate.holder == node;
                if let Some(fate) = self.state_mut(message).filter(at_relay) {
                    fate.stage = Stage::Network;
                }
            }
            Event::Seen(Observed::Unverified { message, .. }) => self.discard(message, LossCause::UNVERIFIED),
            Event::Seen(Observed::Arrived { message, node, life, .. }) => {
                self.advance(message, Stage::Receiver, node, Some(life));
            }
            Event::Seen(Observed::Answered { message, answer, .. }) => match answer {
                Answer::Verdict(verdict) if verdict.dispatches() => {}
                Answer::Verdict(_) => self.discard(message, LossCause::VERDICT),
                Answer::Refused(_) => self.discard(message, LossCause::REFUSED),
                Answer::FailedBatch => self.discard(message, LossCause::FAILED_BATCH),
                Answer::Unscheduled => self.discard(message, LossCause::RECEIVER_CRASH),
            },
            Event::Seen(Observed::AdmissionAbandoned { message, .. }) => {
                self.discard(message, LossCause::CALLER_GONE)
            }
            Event::Seen(Observed::Link { event: LinkEvent::Dropped { message }, .. }) => {
                self.discard(message, LossCause::DROP_AFTER_ADMISSION);
            }
            Event::Seen(Observed::Link { event: LinkEvent::Chunk { message, outcome, .. }, .. }) => {
                self.chunk(message, outcome);
            }
            Event::Seen(Observed::Mail { message, step, .. }) => self.mail(message, step),
            Event::Seen(Observed::Dispatched { message, node, life, .. }) => {
                self.advance(message, Stage::Dispatched, node, Some(life));
                return self.state_mut(message).is_some_and(|fate| fate.reported.dispatch());
            }
            _ => {}
        }
        false
    }

    #[inline]
    fn follow_replayed_chunks(&mut self, event: &Event<'_>) {
        let Some(by_digest) = &mut self.by_digest else { return };
        match event {
            Event::Seen(Observed::Exposed { message, transaction, .. }) => {
                by_digest.insert(transaction.digest, *message);
            }
            Event::Seen(Observed::Dispatched { message: None, transaction, .. }) => {
                let message = by_digest.get(&transaction.digest).copied();
                if let Some(fate) = self.state_mut(message) {
                    fate.completed_by_replay = true;
                }
            }
            _ => {}
        }
    }

    /// The node and incarnation that first dispatched the message, if any.
    pub fn dispatched_by(&self, message: MessageId) -> Option<(NodeId, Life)> {
        let fate = self.fates.get(message)?;
        (fate.stage == Stage::Dispatched).then_some((fate.holder, fate.life))
    }

    /// The node's current incarnation, or `None` while it is down.
    #[inline]
    pub fn life(&self, node: NodeId) -> Option<Life> {
        self.incarnations.get(node).copied().flatten()
    }

    /// What became of one message if the run ended now.
    pub fn ending(&self, message: MessageId) -> DeliveryStatus {
        self.fates.get(message).map_or(DeliveryStatus::NotIntended, |fate| self.ending_of(fate))
    }

    /// Every message with its ending if the run ended now, in the order of the plan.
    pub fn endings(&self) -> impl Iterator<Item = (MessageId, DeliveryStatus)> + '_ {
        self.fates.iter().map(|(message, fate)| (message, self.ending_of(fate)))
    }

    /// The number of dispatched messages, and the number of lost messages by cause. Messages without a known
    /// cause count as `unexplained`.
    pub fn tally(&self) -> (u64, BTreeMap<&'static str, u64>) {
        tally(self.endings().map(|(_, ending)| ending))
    }

    fn ending_of(&self, fate: &MessageState) -> DeliveryStatus {
        let holder_crashed = || fate.held && self.life(fate.holder) != Some(fate.life);
        let mut ending = match fate.stage {
            Stage::Unknown => return DeliveryStatus::NotIntended,
            Stage::Dispatched => return DeliveryStatus::Dispatched,
            _ if fate.stored => return DeliveryStatus::Held,
            Stage::Sender if holder_crashed() => DeliveryStatus::Lost(LossCause::SENDER_CRASH),
            Stage::Receiver if holder_crashed() => DeliveryStatus::Lost(LossCause::RECEIVER_CRASH),
            Stage::Sender | Stage::Receiver | Stage::Network => DeliveryStatus::Unexplained,
        };
        if let DeliveryStatus::Lost(cause) = fate.reported {
            ending.lose(cause);
        }
        if ending == DeliveryStatus::Unexplained && fate.completed_by_replay {
            DeliveryStatus::Dispatched
        } else {
            ending
        }
    }

    #[inline]
    fn state_mut(&mut self, message: Option<MessageId>) -> Option<&mut MessageState> {
        self.fates.get_mut(message?)
    }

    /// Records that a copy reached a stage, unless another copy is already further along.
    #[inline]
    fn advance(&mut self, message: Option<MessageId>, stage: Stage, node: NodeId, life: Option<Life>) {
        if let Some(fate) = self.state_mut(message)
            && fate.stage <= stage
            && fate.stage != Stage::Dispatched
        {
            *fate = MessageState { stage, held: true, holder: node, life: life.unwrap_or_default(), ..*fate };
        }
    }

    /// If an attacker's copy of a chunk completes the message first, the original is rejected as a replay by reassembly.
    fn chunk(&mut self, message: Option<MessageId>, outcome: &str) {
        let Some(fate) = self.state_mut(message) else { return };
        fate.reassembled |= outcome == CHUNK_COMPLETES;
        if outcome == CHUNK_AFTER_COMPLETION && !fate.reassembled {
            self.discard(message, LossCause::VERDICT);
        }
    }

    /// Records that carriers have started or stopped storing the message.
    fn mail(&mut self, message: Option<MessageId>, step: MailStep) {
        let Some(fate) = self.state_mut(message) else { return };
        match step {
            MailStep::Held { .. } if fate.stage != Stage::Dispatched => {
                fate.stage = Stage::Network;
                fate.held = false;
                fate.stored = true;
            }
            MailStep::Gone { why } => {
                fate.stored = false;
                let cause = match why {
                    MailGone::Fetched => return,
                    MailGone::PushedOut => LossCause::PUSHED_OUT,
                    MailGone::Expired => LossCause::MAIL_EXPIRED,
                    MailGone::LostEverywhere | MailGone::CarrierLost => LossCause::LOST_AT_CARRIERS,
                };
                self.lost(message, cause);
            }
            _ => {}
        }
    }

    /// Records that the holder has discarded its copy.
    fn discard(&mut self, message: Option<MessageId>, cause: LossCause) {
        if let Some(fate) = self.state_mut(message) {
            fate.held = false;
        }
        self.lost(message, cause);
    }

    fn lost(&mut self, message: Option<MessageId>, cause: LossCause) {
        if let Some(fate) = self.state_mut(message) {
            fate.reported.lose(cause);
        }
    }
}

#[cfg(test)]
#[path = "deliveries_tests.rs"]
mod tests;
