//! Determines whether each message of the workload was dispatched, is held as mail, or was lost, and why.
//!
//! No event lists the messages that a crashed node held, so this module follows each one through senders,
//! relays and carriers. It reads only what the simulator observes, and none of the engine's reports.
//!
//! The simulator labels each honest frame with the workload's message that it carries. An attacker's copy has
//! no label, so the events that it causes have `message: None`.
//!
//! That complicates long messages, which are sent in chunks. An attacker's copy of a chunk can overtake the
//! original and complete the message, whose dispatch then has no label. `follow_replayed_chunks` recognises
//! such a dispatch, but it counts only if no loss of the message is known. In particular, the message counts
//! as lost if the original chunk still arrives and is rejected (`note_chunk`).

pub use super::delivery_status::DeliveryStatus;

use super::delivery_status::{StatusIndex, StatusTable};
use super::prelude::*;
use crate::event::link::{CHUNK_AFTER_COMPLETION, CHUNK_COMPLETES};
use crate::event::loss;
use groundhog_core::ledger::loss::{STILL_HELD, UNEXPLAINED};
use groundhog_core::ledger::paged_map::PagedMap;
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

#[derive(Clone, Copy, Debug, Default)]
struct MessageState {
    stage: Stage,
    /// Whether `node` still has it in memory, so that a crash would lose it.
    is_in_memory: bool,
    /// Whether a carrier stores it as mail.
    is_stored_as_mail: bool,
    /// Whether it was dispatched after an attacker's copy of a chunk had completed it.
    completed_by_replay: bool,
    /// Whether one of its own chunks completed it.
    reassembled: bool,
    /// The dispatches and losses that events have shown. A loss in a crash has no event.
    observed: StatusIndex,
    /// The node that holds it at the stages `Sender` and `Receiver`, or that first dispatched it at
    /// `Dispatched`.
    node: NodeId,
    /// The incarnation of `node` at that time.
    node_life: Life,
}

/// The delivery state of every message of one plan.
#[derive(Clone, Debug)]
pub struct Deliveries {
    messages: PagedMap<MessageId, MessageState>,
    status_table: StatusTable,
    /// Each node's current incarnation, or `None` while it is down.
    incarnations: PerNode<Option<Life>>,
    /// The message of each transaction, if the plan has chunks.
    message_by_digest: Option<SortedMap<Digest, MessageId>>,
}

impl Deliveries {
    /// Creates an entry for each message in the bursts of `plan`.
    pub fn new(plan: &Plan) -> Self {
        let mut messages = PagedMap::default();
        for action in &plan.actions {
            if let Act::Send(burst) = &action.act {
                for ordinal in 0..burst.count {
                    messages.get_or_default(MessageId { action: action.id, ordinal });
                }
            }
        }
        Self {
            messages,
            status_table: StatusTable::default(),
            incarnations: PerNode::default(),
            message_by_digest: plan.config.links.chunks.map(|_| SortedMap::new()),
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
                // The workload requests a message. Its entry may not exist yet, because traffic in a closed
                // loop sends more messages than its action's `count`.
                self.messages.get_or_default(message);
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
            Event::World(World::FrameLost { message, cause, .. }) => self.note_loss(message, cause),
            Event::World(World::FrameDelivered { message, to, .. }) => {
                self.advance(message, Stage::Receiver, to, self.life(to));
            }
            Event::Seen(Observed::Relayed { message, node, .. }) => self.note_relayed(message, node),
            Event::Seen(Observed::Unverified { message, .. }) => self.discard(message, loss::UNVERIFIED),
            Event::Seen(Observed::Arrived { message, node, life, .. }) => {
                self.advance(message, Stage::Receiver, node, Some(life));
            }
            Event::Seen(Observed::Answered { message, answer, .. }) => self.note_answer(message, answer),
            Event::Seen(Observed::AdmissionAbandoned { message, .. }) => {
                self.discard(message, loss::CALLER_GONE)
            }
            Event::Seen(Observed::Link { event: LinkEvent::Dropped { message }, .. }) => {
                self.discard(message, loss::DROP_AFTER_ADMISSION);
            }
            Event::Seen(Observed::Link { event: LinkEvent::Chunk { message, outcome, .. }, .. }) => {
                self.note_chunk(message, outcome);
            }
            Event::Seen(Observed::Mail { message, step, .. }) => self.note_mail_step(message, step),
            Event::Seen(Observed::Dispatched { message, node, life, .. }) => {
                self.advance(message, Stage::Dispatched, node, Some(life));
                return self.update_observed(message, DeliveryStatus::dispatch) == Some(true);
            }
            _ => {}
        }
        false
    }

    /// Notices the dispatch of a message that a replayed chunk completed. The event names no message, so the
    /// message is looked up by its transaction's digest. `Exposed`, the event of a transaction first leaving
    /// its sender, supplies that digest.
    #[inline]
    fn follow_replayed_chunks(&mut self, event: &Event<'_>) {
        let Some(message_by_digest) = &mut self.message_by_digest else { return };
        match event {
            Event::Seen(Observed::Exposed { message, transaction, .. }) => {
                message_by_digest.insert(transaction.digest, *message);
            }
            Event::Seen(Observed::Dispatched { message: None, transaction, .. }) => {
                let message = message_by_digest.get(&transaction.digest).copied();
                if let Some(state) = self.state_mut(message) {
                    state.completed_by_replay = true;
                }
            }
            _ => {}
        }
    }

    /// The node and incarnation that first dispatched the message, if any.
    pub(crate) fn dispatched_by(&self, message: MessageId) -> Option<(NodeId, Life)> {
        let state = self.messages.get(message)?;
        (state.stage == Stage::Dispatched).then_some((state.node, state.node_life))
    }

    /// The node's current incarnation, or `None` while it is down.
    #[inline]
    pub fn life(&self, node: NodeId) -> Option<Life> {
        self.incarnations.get(node).copied().flatten()
    }

    /// The status of one message if the run ended now.
    pub fn ending(&self, message: MessageId) -> DeliveryStatus {
        self.messages.get(message).map_or(DeliveryStatus::NotIntended, |state| self.status_of(state))
    }

    /// Every message with its status if the run ended now, in the order of the plan.
    pub fn endings(&self) -> impl Iterator<Item = (MessageId, DeliveryStatus)> + '_ {
        self.messages.iter().map(|(message, state)| (message, self.status_of(state)))
    }

    /// The number of dispatched messages, and the number of lost messages by cause. Messages without a known
    /// cause count as `unexplained`.
    pub fn tally(&self) -> (u64, BTreeMap<&'static str, u64>) {
        let mut dispatched = 0;
        let mut losses = BTreeMap::new();
        for (_, status) in self.endings() {
            match status {
                DeliveryStatus::NotIntended => {}
                DeliveryStatus::Dispatched => dispatched += 1,
                DeliveryStatus::Held => *losses.entry(STILL_HELD).or_default() += 1,
                DeliveryStatus::Lost(cause) => *losses.entry(cause.id()).or_default() += 1,
                DeliveryStatus::Unexplained => *losses.entry(UNEXPLAINED).or_default() += 1,
            }
        }
        (dispatched, losses)
    }

    /// Derives the status from the stage, from crashes of the message's node, and from the observed losses.
    fn status_of(&self, state: &MessageState) -> DeliveryStatus {
        let node_crashed = || state.is_in_memory && self.life(state.node) != Some(state.node_life);
        let mut status = match state.stage {
            Stage::Unknown => return DeliveryStatus::NotIntended,
            Stage::Dispatched => return DeliveryStatus::Dispatched,
            _ if state.is_stored_as_mail => return DeliveryStatus::Held,
            Stage::Sender if node_crashed() => DeliveryStatus::Lost(LossCause::SENDER_CRASH),
            Stage::Receiver if node_crashed() => DeliveryStatus::Lost(LossCause::RECEIVER_CRASH),
            Stage::Sender | Stage::Receiver | Stage::Network => DeliveryStatus::Unexplained,
        };
        if let DeliveryStatus::Lost(cause) = self.status_table.get(state.observed) {
            // A crash and an observed loss may both apply. `lose` keeps the cause that `LossCause::strength`
            // ranks higher, or the crash if they rank equally.
            status.lose(cause);
        }
        // A dispatch after a replayed chunk has no label, so it did not advance the stage.
        if status == DeliveryStatus::Unexplained && state.completed_by_replay {
            DeliveryStatus::Dispatched
        } else {
            status
        }
    }

    #[inline]
    fn state_mut(&mut self, message: Option<MessageId>) -> Option<&mut MessageState> {
        self.messages.get_mut(message?)
    }

    /// Records that a copy reached a stage at `node`, unless another copy is already further along. `life` is
    /// the incarnation of `node`, and does not matter at the stage `Network`.
    #[inline]
    fn advance(&mut self, message: Option<MessageId>, stage: Stage, node: NodeId, life: Option<Life>) {
        if let Some(state) = self.state_mut(message)
            && state.stage <= stage
            && state.stage != Stage::Dispatched
        {
            *state = MessageState {
                stage,
                is_in_memory: true,
                node,
                node_life: life.unwrap_or_default(),
                ..*state
            };
        }
    }

    /// Records that a relay has forwarded its copy, which is in flight again.
    #[inline]
    fn note_relayed(&mut self, message: Option<MessageId>, relay: NodeId) {
        if let Some(state) = self.state_mut(message)
            && state.stage == Stage::Receiver
            && state.node == relay
        {
            state.stage = Stage::Network;
        }
    }

    /// Discards the receiver's copy, unless the answer to its admission leads to a dispatch.
    #[inline]
    fn note_answer(&mut self, message: Option<MessageId>, answer: Answer) {
        let cause = match answer {
            Answer::Verdict(verdict) if verdict.dispatches() => return,
            Answer::Verdict(_) => loss::VERDICT,
            Answer::Refused(_) => LossCause::REFUSED,
            Answer::FailedBatch => loss::FAILED_BATCH,
            // The engine was shutting down.
            Answer::Unscheduled => LossCause::RECEIVER_CRASH,
        };
        self.discard(message, cause);
    }

    /// Records the outcome of one of the message's own chunks. If an attacker's copy of a chunk completes the
    /// message first, reassembly rejects the original. The loss gets the same cause as a `replay` verdict. A
    /// rejection after the message's own chunks have completed it is not a loss.
    fn note_chunk(&mut self, message: Option<MessageId>, outcome: &str) {
        let Some(state) = self.state_mut(message) else { return };
        state.reassembled |= outcome == CHUNK_COMPLETES;
        if outcome == CHUNK_AFTER_COMPLETION && !state.reassembled {
            self.discard(message, loss::VERDICT);
        }
    }

    /// Records that carriers have started or stopped storing the message.
    fn note_mail_step(&mut self, message: Option<MessageId>, step: MailStep) {
        let Some(state) = self.state_mut(message) else { return };
        match step {
            MailStep::Held { .. } if state.stage != Stage::Dispatched => {
                state.stage = Stage::Network;
                state.is_in_memory = false;
                state.is_stored_as_mail = true;
            }
            MailStep::Gone { why } => {
                state.is_stored_as_mail = false;
                let cause = match why {
                    // The destination has the mail, so it is not lost.
                    MailGone::Fetched => return,
                    MailGone::PushedOut => loss::PUSHED_OUT,
                    MailGone::Expired => loss::MAIL_EXPIRED,
                    MailGone::LostEverywhere | MailGone::CarrierLost => loss::LOST_AT_CARRIERS,
                };
                self.note_loss(message, cause);
            }
            _ => {}
        }
    }

    /// Records that the message's node has discarded its copy.
    fn discard(&mut self, message: Option<MessageId>, cause: LossCause) {
        if let Some(state) = self.state_mut(message) {
            state.is_in_memory = false;
        }
        self.note_loss(message, cause);
    }

    fn note_loss(&mut self, message: Option<MessageId>, cause: LossCause) {
        self.update_observed(message, |status| status.lose(cause));
    }

    fn update_observed<T>(
        &mut self,
        message: Option<MessageId>,
        change: impl FnOnce(&mut DeliveryStatus) -> T,
    ) -> Option<T> {
        let state = self.messages.get_mut(message?)?;
        Some(self.status_table.update(&mut state.observed, change))
    }
}

#[cfg(test)]
#[path = "deliveries_tests.rs"]
mod tests;
