//! Follows each message through senders, relays and carriers, for the common delivery accounting.
//!
//! No event reports the messages that a crashed node held, so this module tracks who holds each one. It reads only events
//! that the world observed.

pub use crate::ledger::deliveries::{Ending, STILL_HELD};

use super::prelude::*;
use crate::ledger::deliveries::{PerMessage, tally};
use crate::protections::streams::event::transaction::MailGone;
use groundhog_engine::streams::window::Digest;

/// Where the copy that came furthest is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    #[default]
    Unknown,
    /// With its sender: intended, reserved or signed.
    Sender,
    /// On its way.
    Network,
    /// At a relay or its destination: waiting, being verified or admitted, or admitted and not dispatched.
    Receiver,
    Dispatched,
}

/// One message so far.
#[derive(Clone, Copy, Debug, Default)]
struct Fate {
    stage: Stage,
    /// Whether the holder still has it in its hands: not answered, not given up.
    held: bool,
    /// Whether a carrier keeps it.
    stored: bool,
    /// Whether it was dispatched after a replayed chunk had completed it. That event does not name the message.
    completed_by_replay: bool,
    /// Whether one of its own chunks completed it.
    reassembled: bool,
    /// The dispatches and losses that events have reported.
    reported: Ending,
    /// Who holds it, at stages `Sender` and `Receiver`; who dispatched it first, at `Dispatched`.
    holder: NodeId,
    life: Life,
}

/// The fates of all messages of one plan.
#[derive(Clone, Debug)]
pub struct Fates {
    fates: PerMessage<Fate>,
    /// The life that each node is in; `None` while it is down.
    lives: PerNode<Option<Life>>,
    /// The message of each transaction, if the plan has chunks.
    by_digest: Option<BTreeMap<Digest, MessageId>>,
}

impl Fates {
    /// For the messages of `plan`'s bursts.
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
            lives: PerNode::default(),
            by_digest: plan.config.links.chunks.map(|_| BTreeMap::new()),
        }
    }

    /// Reads one event. Returns whether it was the first dispatch of its message.
    #[inline]
    pub fn event(&mut self, event: &Event<'_>) -> bool {
        self.follow_replayed_chunks(event);
        match *event {
            Event::World(World::Booted { node, life, .. }) => *self.lives.at(node) = Some(life),
            Event::World(World::Died { node, .. }) => *self.lives.at(node) = None,
            Event::World(World::Intended { message, node, .. }) => {
                // A closed loop sends more messages than its action's `count`.
                self.fates.entry(message);
                self.moved(Some(message), Stage::Sender, node, self.life(node));
            }
            Event::Seen(Seen::ReserveAnswered { message, node, life, .. })
            | Event::Seen(Seen::Exposed { message, node, life, .. }) => {
                self.moved(Some(message), Stage::Sender, node, Some(life));
            }
            Event::World(World::NotSent { message, cause, .. }) => self.given_up(Some(message), cause),
            Event::World(World::FrameSent { message, from, .. }) => {
                self.moved(message, Stage::Network, from, None);
            }
            Event::World(World::FrameLost { message, cause, .. }) => self.lost(message, cause),
            Event::World(World::FrameDelivered { message, to, .. }) => {
                self.moved(message, Stage::Receiver, to, self.life(to));
            }
            Event::Seen(Seen::Relayed { message, node, .. }) => {
                // A relay let go of a copy: it is on its way again.
                let at_relay = |fate: &&mut Fate| fate.stage == Stage::Receiver && fate.holder == node;
                if let Some(fate) = self.fate(message).filter(at_relay) {
                    fate.stage = Stage::Network;
                }
            }
            Event::Seen(Seen::Unverified { message, .. }) => self.given_up(message, LossCause::UNVERIFIED),
            Event::Seen(Seen::Arrived { message, node, life, .. }) => {
                self.moved(message, Stage::Receiver, node, Some(life));
            }
            Event::Seen(Seen::Answered { message, answer, .. }) => match answer {
                Answer::Verdict(verdict) if verdict.dispatches() => {}
                Answer::Verdict(_) => self.given_up(message, LossCause::VERDICT),
                Answer::Refused(_) => self.given_up(message, LossCause::REFUSED),
                Answer::FailedBatch => self.given_up(message, LossCause::FAILED_BATCH),
                Answer::Unscheduled => self.given_up(message, LossCause::RECEIVER_CRASH),
            },
            Event::Seen(Seen::AdmissionAbandoned { message, .. }) => {
                self.given_up(message, LossCause::CALLER_GONE)
            }
            Event::Seen(Seen::Link { event: LinkEvent::Dropped { message }, .. }) => {
                self.given_up(message, LossCause::DROP_AFTER_ADMISSION);
            }
            Event::Seen(Seen::Link { event: LinkEvent::Chunk { message, outcome, .. }, .. }) => {
                self.chunk(message, outcome);
            }
            Event::Seen(Seen::Mail { message, step, .. }) => self.mail(message, step),
            Event::Seen(Seen::Dispatched { message, node, life, .. }) => {
                self.moved(message, Stage::Dispatched, node, Some(life));
                return self.fate(message).is_some_and(|fate| fate.reported.dispatch());
            }
            _ => {}
        }
        false
    }

    #[inline]
    fn follow_replayed_chunks(&mut self, event: &Event<'_>) {
        let Some(by_digest) = &mut self.by_digest else { return };
        match event {
            Event::Seen(Seen::Exposed { message, transaction, .. }) => {
                by_digest.insert(transaction.digest, *message);
            }
            Event::Seen(Seen::Dispatched { message: None, transaction, .. }) => {
                let message = by_digest.get(&transaction.digest).copied();
                if let Some(fate) = self.fate(message) {
                    fate.completed_by_replay = true;
                }
            }
            _ => {}
        }
    }

    /// The node and life that first dispatched the message, if any did.
    pub fn dispatched_by(&self, message: MessageId) -> Option<(NodeId, Life)> {
        let fate = self.fates.get(message)?;
        (fate.stage == Stage::Dispatched).then_some((fate.holder, fate.life))
    }

    /// The life that a node is in; `None` while it is down.
    #[inline]
    pub fn life(&self, node: NodeId) -> Option<Life> {
        self.lives.get(node).copied().flatten()
    }

    /// What became of one message if the run ended now.
    pub fn ending(&self, message: MessageId) -> Ending {
        self.fates.get(message).map_or(Ending::NotIntended, |fate| self.ending_of(fate))
    }

    /// Every message with its ending if the run ended now, in the order of the plan.
    pub fn endings(&self) -> impl Iterator<Item = (MessageId, Ending)> + '_ {
        self.fates.iter().map(|(message, fate)| (message, self.ending_of(fate)))
    }

    /// How many messages were dispatched, and how many lost by each cause; those without one under `unexplained`.
    pub fn tally(&self) -> (u64, BTreeMap<&'static str, u64>) {
        tally(self.endings().map(|(_, ending)| ending))
    }

    fn ending_of(&self, fate: &Fate) -> Ending {
        let holder_crashed = || fate.held && self.life(fate.holder) != Some(fate.life);
        let mut ending = match fate.stage {
            Stage::Unknown => return Ending::NotIntended,
            Stage::Dispatched => return Ending::Dispatched,
            _ if fate.stored => return Ending::Held,
            Stage::Sender if holder_crashed() => Ending::Lost(LossCause::SENDER_CRASH),
            Stage::Receiver if holder_crashed() => Ending::Lost(LossCause::RECEIVER_CRASH),
            Stage::Sender | Stage::Receiver | Stage::Network => Ending::Unexplained,
        };
        if let Ending::Lost(cause) = fate.reported {
            ending.lose(cause);
        }
        if ending == Ending::Unexplained && fate.completed_by_replay { Ending::Dispatched } else { ending }
    }

    #[inline]
    fn fate(&mut self, message: Option<MessageId>) -> Option<&mut Fate> {
        self.fates.get_mut(message?)
    }

    /// Records that a copy reached a stage, unless another copy is already further along.
    #[inline]
    fn moved(&mut self, message: Option<MessageId>, stage: Stage, node: NodeId, life: Option<Life>) {
        if let Some(fate) = self.fate(message)
            && fate.stage <= stage
            && fate.stage != Stage::Dispatched
        {
            *fate = Fate { stage, held: true, holder: node, life: life.unwrap_or_default(), ..*fate };
        }
    }

    /// If an attacker's copy of a chunk completes the message first, the original is rejected as a replay by reassembly.
    fn chunk(&mut self, message: Option<MessageId>, outcome: &str) {
        let Some(fate) = self.fate(message) else { return };
        fate.reassembled |= outcome == "complete";
        if outcome == "already-complete" && !fate.reassembled {
            self.given_up(message, LossCause::VERDICT);
        }
    }

    /// Carriers keep it, or do not any more.
    fn mail(&mut self, message: Option<MessageId>, step: MailStep) {
        let Some(fate) = self.fate(message) else { return };
        match step {
            MailStep::Held { .. } if fate.stage != Stage::Dispatched => {
                (fate.stage, fate.held, fate.stored) = (Stage::Network, false, true);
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

    /// Its holder has done with a copy.
    fn given_up(&mut self, message: Option<MessageId>, cause: LossCause) {
        if let Some(fate) = self.fate(message) {
            fate.held = false;
        }
        self.lost(message, cause);
    }

    fn lost(&mut self, message: Option<MessageId>, cause: LossCause) {
        if let Some(fate) = self.fate(message) {
            fate.reported.lose(cause);
        }
    }
}

#[cfg(test)]
#[path = "deliveries_tests.rs"]
mod tests;
