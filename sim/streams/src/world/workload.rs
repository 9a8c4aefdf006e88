//! Executes the plan's actions.
//!
//! An action can repeat, and `ordinal` counts its repetitions from 0. A burst sends one message per
//! repetition. Each message becomes a [`SendJob`] for its node's sending task, which has it signed and hands
//! it back as a [`SignedMessage`].
//!
//! A node sends the messages of a class in the planned order. A burst may send several *copies* of each
//! message. A copy repeats the same signed bytes, regardless of what happened to earlier copies.

use super::attacks;
use super::prelude::*;
use crate::event::transaction::Transaction;
use crate::workload::hostile::HostileBurst;
use crate::{Flood, MailAct};
use groundhog_core::ledger::alias::{Alias, AliasKind};
use groundhog_core::metrics::Site;
use groundhog_core::world::nondeterminism::InjectedNondeterminism;

/// The number of repetitions of an action that starts something at ordinal 0 and ends it at ordinal 1.
const START_AND_END: u32 = 2;

/// One message that a node's sending task is to sign and send.
#[derive(Clone, Copy, Debug)]
pub struct SendJob {
    pub(super) message: MessageId,
    pub(super) bytes: u32,
    /// The destination that the origin signs. A lookup searches the ring for its final node, so it is signed
    /// for its first hop.
    pub(super) signed_for: NodeId,
    /// When the workload meant to send it. Latency is measured from this time.
    pub(super) intended_at: SimTime,
    /// When the caller stops waiting for the message's sequence number. `None` if it never gives up.
    pub(super) give_up_at: Option<SimTime>,
}

/// A message that was signed, kept for its further copies.
#[derive(Clone, Debug)]
pub struct SignedMessage {
    pub(super) from: NodeId,
    pub(super) transaction: Transaction,
    /// The whole payload, or one frame per chunk.
    pub(super) frames: SmallVec<Bytes, 1>,
    /// When the workload meant to send it. Latency is measured from this time.
    pub(super) intended_at: SimTime,
    /// Whether a frame of it has left its origin.
    pub(super) exposed: bool,
}

impl StreamsWorld<'_> {
    /// Runs repetition `ordinal` of the action at `index`.
    pub(super) fn run_action(&mut self, index: u32, ordinal: u32) {
        let plan = Arc::clone(&self.streams().plan);
        let action = &plan.actions[index as usize];
        let node = action.node;
        let act = &action.act;
        // Each repetition of a periodic action schedules the next one.
        if let Act::Send(Burst { count, every_us, .. })
        | Act::Flood(Flood { count, every_us, .. })
        | Act::Hostile(HostileBurst { count, every_us, .. })
        | Act::Signalling { count, every_us, .. }
        | Act::Mail(MailAct::Flood { mails: count, every_us }) = *act
        {
            self.schedule_repetition(index, ordinal, count, every_us);
        }
        match act {
            Act::Send(burst) => self.queue_message(node, MessageId { action: action.id, ordinal }, burst),
            Act::RotateDelegatee {} => self.rotate_delegatee(node),
            Act::Mail(act) => self.run_mail_action(action, ordinal, act),
            Act::Join {} => self.join(node),
            Act::Leave { hand_off } => self.leave(node, *hand_off),
            Act::Replay(replay) => self.run_replay_action(action, replay),
            Act::Flood(flood) => self.send_flood_transaction(action, ordinal, flood),
            Act::Hostile(burst) => {
                self.count_attack(attacks::HOSTILE_PEER, Site::Node(burst.to));
                self.run_hostile_action(action, ordinal, burst);
            }
            Act::Signalling { keys, .. } => self.deliver_signalling(action, ordinal, *keys),
            // The first repetition closes the connection, and the second opens it again.
            Act::Reconnect { peer, after_us } if ordinal == 0 => {
                self.count_attack(attacks::RECONNECT, Site::link(node, *peer));
                self.retire_connection(node, *peer);
                self.schedule_repetition(index, ordinal, START_AND_END, *after_us);
            }
            Act::Reconnect { peer, .. } => _ = self.connect(node, *peer),
            // The first repetition backs up the node's disk, and the second restores that backup.
            Act::PutBack { down_us, .. } => self.back_up_or_restore(action, index, ordinal, *down_us),
            Act::SecondRuntime { of: original, lasts_us } if ordinal == 0 => {
                self.count_attack(attacks::SECOND_RUNTIME, Site::Node(node));
                self.begin_second_runtime(node, *original);
                if let Some(lasts_us) = lasts_us {
                    self.schedule_repetition(index, ordinal, START_AND_END, *lasts_us);
                }
            }
            Act::SecondRuntime { .. } => self.end_second_runtime(node),
        }
    }

    /// Schedules an action's next repetition, unless it has run `count` times.
    pub(super) fn schedule_repetition(&mut self, index: u32, ordinal: u32, count: u32, every_us: u64) {
        if ordinal + 1 < count {
            let after_us = every_us.saturating_mul(u64::from(ordinal) + 1);
            let at_us = self.streams().plan.actions[index as usize].at_us;
            self.act_again(SimTime::from_us(at_us.saturating_add(after_us)), index, ordinal + 1);
        }
    }

    /// Records that the workload wants to send a message, and queues it for the node's sending task.
    fn queue_message(&mut self, node: NodeId, message: MessageId, burst: &Burst) {
        let now = self.now();
        self.record(&Event::Intended { message, node, to: burst.to, lane: burst.class.into() });
        if self.shows_logs() {
            self.log_peculiarities(node, message, burst);
        }
        if !self.is_ready(node) {
            return self.record(&Event::NotSent { message, node, cause: LossCause::NOT_READY });
        }
        // The burst can make every Nth caller give up while it waits for its sequence number.
        let gives_up = is_every_nth(burst.cancel_reserve_every, message);
        let give_up_at = gives_up.then(|| now.plus_ns(burst.cancel_after_us.saturating_mul(1_000)));
        if let Some(at) = give_up_at {
            let life = self.life(node);
            self.schedule_event(
                at,
                Some(node),
                ScheduledEvent::CallerGivesUp { node, life, class: burst.class },
            );
        }
        let first_hop = if burst.route == Route::Search { self.hop_towards(node, burst.to) } else { None };
        let signed_for = first_hop.unwrap_or(burst.to);
        let bytes = self.pacer.message_bytes(message, burst.bytes);
        let intended_at = self.pacer.intended_at(self.now());
        // The queue is part of the node's volatile state, which a crash discards.
        let queue = &mut self.volatile(node).jobs[burst.class.index()];
        queue.push(SendJob { message, bytes, signed_for, intended_at, give_up_at });
    }

    /// Explains in the timeline what the events of a new message do not show.
    fn log_peculiarities(&mut self, node: NodeId, message: MessageId, burst: &Burst) {
        for end in [node, burst.to] {
            let has_run =
                self.causes().is_some_and(|causes| causes.node(end).stop.is_some()) || self.is_up(end);
            if !has_run && !self.node_state(end).should_run {
                self.log(node, format!("message {message} needs {end}, which has not joined yet"));
            }
        }
        if burst.route == Route::Search
            && self.is_ready(node)
            && let Some(first_hop) = self.hop_towards(node, burst.to).filter(|hop| *hop != burst.to)
        {
            let text = format!(
                "message {message} is a lookup, so it is signed for its first hop, {first_hop}, and routing finds {}",
                burst.to
            );
            self.log(node, text);
        }
    }

    /// Polls for the next job of a class. Jobs are in order, unless injected nondeterminism reorders them.
    pub(super) fn take_job(&mut self, node: NodeId, class: Class, waker: &Waker) -> Poll<SendJob> {
        let nondeterminism =
            self.nondeterminism().filter(|nondeterminism| nondeterminism.reorders()).cloned();
        let RunState { nodes, ordered_pairs, plan, .. } = self.streams_mut();
        let queue = &mut nodes[node.index()].volatile.jobs[class.index()];
        let Some(nondeterminism) = nondeterminism else { return queue.poll_pop(waker) };
        match pop_in_hash_order(&nondeterminism, &mut queue.waiting, ordered_pairs, plan) {
            Some(job) => Poll::Ready(job),
            // Wait until another job is queued.
            None => queue.park(waker),
        }
    }

    /// Queues the first copy of a signed message and schedules the others.
    pub(super) fn send_signed(&mut self, message: MessageId, signed: SignedMessage) {
        let node = signed.from;
        // Let captured logs refer to the message by its stream and sequence.
        self.alias(|node_of| {
            Alias::new(node, message, signed.transaction.named(node_of), AliasKind::Preferred)
        });
        let &Burst { copies, copy_every_us, .. } = burst_of(&self.streams().plan, message);
        let now = self.now();
        for copy in 1..copies {
            let at = now.plus_ns(copy_every_us.saturating_mul(1_000).saturating_mul(copy.into()));
            self.schedule_event(at, Some(node), ScheduledEvent::SendCopy { message, copy });
        }
        self.streams_mut().signed_messages.insert(message, signed);
        self.push_copy(message, 0);
    }

    /// Records that a message has left its origin. Frees it if no copy follows.
    pub(super) fn mark_exposed(&mut self, message: MessageId) {
        let Some(signed) = self.streams_mut().signed_messages.get_mut(&message) else { return };
        let was_exposed = std::mem::replace(&mut signed.exposed, true);
        if !was_exposed {
            let SignedMessage { from: node, transaction, .. } = *signed;
            let life = self.life(node);
            self.record_observed(&Observed::Exposed { message, node, life, transaction });
        }
        if burst_of(&self.streams().plan, message).copies <= 1 {
            self.streams_mut().signed_messages.remove(&message);
        }
    }
}

/// Injects nondeterminism, to test the determinism check: lets a hash map's order decide which message of a
/// pair is sent first. Messages 0 and 1 of a burst form a pair, as do 2 and 3, and so on.
///
/// Returns `None` until both are queued. `ordered_pairs` contains the messages whose order is already
/// decided.
fn pop_in_hash_order(
    nondeterminism: &InjectedNondeterminism,
    jobs: &mut VecDeque<SendJob>,
    ordered_pairs: &mut SortedSet<MessageId>,
    plan: &Plan,
) -> Option<SendJob> {
    let first = jobs.front()?.message;
    // Flipping the lowest bit gives the other message of the pair.
    let second = MessageId { ordinal: first.ordinal ^ 1, ..first };
    let has_no_later_partner = first.ordinal % 2 == 1 || second.ordinal >= burst_of(plan, first).count;
    if has_no_later_partner || ordered_pairs.contains(&first) {
        return jobs.pop_front();
    }
    let second_index = jobs.iter().position(|job| job.message == second)?;
    ordered_pairs.extend([first, second]);
    // Mix the action and the index of the pair into one key. The factor is arbitrary.
    let pair_key = u64::from(first.action.0) * 31 + u64::from(first.ordinal / 2);
    if nondeterminism.swaps(pair_key) {
        jobs.swap(0, second_index);
    }
    jobs.pop_front()
}

pub(super) fn burst_of(plan: &Plan, message: MessageId) -> &Burst {
    let actions = &plan.actions;
    let id = message.action;
    // An id equals its index unless the shrinker has removed actions.
    let at_own_index = actions.get(id.0 as usize).filter(|action| action.id == id);
    let search_by_id =
        || actions.binary_search_by_key(&id, |action| action.id).ok().map(|index| &actions[index]);
    match at_own_index.or_else(search_by_id).map(|action| &action.act) {
        Some(Act::Send(burst)) => burst,
        other => unreachable!("a message belongs to a burst, not to {other:?}"),
    }
}

/// Whether a message of the workload is the last of a group of `n`. Always false if `n` is 0.
pub(super) const fn is_every_nth(n: u32, message: MessageId) -> bool {
    n > 0 && (message.ordinal + 1).is_multiple_of(n) && !message.is_retry()
}
