//! What became of each message of the workload: dispatched, or lost by exactly one cause, or neither.
//!
//! Promise: each message is counted once, from observed events alone. It counts as dispatched when any copy was.
//! Otherwise, of the causes that its copies met, the one that explains the others counts, by [`LossCause::strength`]. A message
//! that met no cause, but that stood in the hands of a life that ended, was lost to that crash. What is left is
//! unexplained, and breaks conservation.

use crate::protections::streams::event::transaction::MailGone;
use crate::protections::streams::invariants::prelude::*;
use crate::units::ActionId;
use groundhog_engine::streams::window::Digest;

/// How messages are counted beside the lost ones that a carrier still keeps.
pub const STILL_HELD: &str = "still-held";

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
    cause: Option<LossCause>,
    /// Who holds it, at stages `Sender` and `Receiver`; who dispatched it first, at `Dispatched`.
    holder: NodeId,
    life: Life,
}

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Never intended: its time did not come, or its action was not carried out.
    NotIntended,
    /// Dispatched at least once.
    Dispatched,
    /// Not dispatched, and a carrier keeps it.
    Held,
    /// Lost, by this cause.
    Lost(LossCause),
    /// Neither: conservation is broken.
    Unexplained,
}

/// The fates of all messages of one plan.
#[derive(Clone, Debug)]
pub struct Fates {
    /// Those of each burst's messages, in its order.
    fates: IndexMap<ActionId, Vec<Fate>, FxBuildHasher>,
    /// The life that each node is in; `None` while it is down.
    lives: PerNode<Option<Life>>,
    /// The message of each transaction, if the plan has chunks.
    by_digest: Option<BTreeMap<Digest, MessageId>>,
}

impl Fates {
    /// For the messages of `plan`'s bursts.
    pub fn new(plan: &Plan) -> Self {
        let fates = plan.actions.iter().filter_map(|action| match &action.act {
            Act::Send(burst) => Some((action.id, vec![Fate::default(); burst.count as usize])),
            _ => None,
        });
        Self {
            fates: fates.collect(),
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
                if let Some(fates) = self.fates.get_mut(&message.action)
                    && fates.len() <= message.ordinal as usize
                {
                    fates.resize(message.ordinal as usize + 1, Fate::default());
                }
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
                return self.moved(message, Stage::Dispatched, node, Some(life));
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
        let fate = self.known(message)?;
        (fate.stage == Stage::Dispatched).then_some((fate.holder, fate.life))
    }

    /// The life that a node is in; `None` while it is down.
    #[inline]
    pub fn life(&self, node: NodeId) -> Option<Life> {
        self.lives.get(node).copied().flatten()
    }

    /// What became of one message if the run ended now.
    pub fn ending(&self, message: MessageId) -> Ending {
        self.known(message).map_or(Ending::NotIntended, |fate| self.ending_of(fate))
    }

    /// Every message with its ending if the run ended now, in the order of the plan.
    pub fn endings(&self) -> impl Iterator<Item = (MessageId, Ending)> + '_ {
        self.fates.iter().flat_map(move |(&action, fates)| {
            (0..).zip(fates).map(move |(ordinal, fate)| (MessageId { action, ordinal }, self.ending_of(fate)))
        })
    }

    /// How many messages were dispatched, and how many lost by each cause; those without one under `unexplained`.
    pub fn tally(&self) -> (u64, BTreeMap<&'static str, u64>) {
        let mut dispatched = 0;
        let mut losses = BTreeMap::new();
        for (_, ending) in self.endings() {
            match ending {
                Ending::NotIntended => {}
                Ending::Dispatched => dispatched += 1,
                Ending::Held => *losses.entry(STILL_HELD).or_default() += 1,
                Ending::Lost(cause) => *losses.entry(cause.id()).or_default() += 1,
                Ending::Unexplained => *losses.entry("unexplained").or_default() += 1,
            }
        }
        (dispatched, losses)
    }

    fn ending_of(&self, fate: &Fate) -> Ending {
        let in_hands_of_dead = || fate.held && self.life(fate.holder) != Some(fate.life);
        let crash = match fate.stage {
            Stage::Unknown => return Ending::NotIntended,
            Stage::Dispatched => return Ending::Dispatched,
            _ if fate.stored => return Ending::Held,
            Stage::Sender if in_hands_of_dead() => Some(LossCause::SENDER_CRASH),
            Stage::Receiver if in_hands_of_dead() => Some(LossCause::RECEIVER_CRASH),
            Stage::Sender | Stage::Receiver | Stage::Network => None,
        };
        let strongest = [fate.cause, crash].into_iter().flatten().max_by_key(|cause| cause.strength());
        match strongest {
            Some(cause) => Ending::Lost(cause),
            None if fate.completed_by_replay => Ending::Dispatched,
            None => Ending::Unexplained,
        }
    }

    #[inline]
    fn known(&self, message: MessageId) -> Option<&Fate> {
        self.fates.get(&message.action)?.get(message.ordinal as usize)
    }

    #[inline]
    fn fate(&mut self, message: Option<MessageId>) -> Option<&mut Fate> {
        let message = message?;
        self.fates.get_mut(&message.action)?.get_mut(message.ordinal as usize)
    }

    /// A copy was seen at a stage. Returns whether that is news: where another copy has passed it already nothing changes.
    #[inline]
    fn moved(&mut self, message: Option<MessageId>, stage: Stage, node: NodeId, life: Option<Life>) -> bool {
        let is_news = |fate: &&mut Fate| fate.stage <= stage && fate.stage != Stage::Dispatched;
        let Some(fate) = self.fate(message).filter(is_news) else { return false };
        *fate = Fate { stage, held: true, holder: node, life: life.unwrap_or_default(), ..*fate };
        true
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
        if let Some(fate) = self.fate(message)
            && fate.cause.is_none_or(|known| known.strength() < cause.strength())
        {
            fate.cause = Some(cause);
        }
    }
}

#[cfg(test)]
#[path = "deliveries_tests.rs"]
mod tests;
