//! The workload and the adversaries' acts, as the plan has them.
//!
//! Promise: messages of one class leave a node in the order in which they were intended; a copy is the same signed bytes,
//! sent again whatever became of the earlier ones (decision 14).

use super::prelude::*;
use crate::protections::streams::event::transaction::Transaction;
use crate::protections::streams::{Act, Flood, MailAct, Replay};
use crate::world::plants::Planted;
use smallvec::SmallVec;
use std::collections::{BTreeSet, VecDeque};

/// One message that a node's sending task is to sign and send.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    pub(super) message: MessageId,
    /// Whom it is signed for: its destination, or its first hop where it looks for its end on the way.
    pub(super) signed_for: NodeId,
    pub(super) intended: SimTime,
    /// When its caller gives up waiting for its reservation.
    pub(super) give_up_at: Option<SimTime>,
}

/// A message that was signed, kept for its further copies.
#[derive(Clone, Debug)]
pub struct SignedMessage {
    pub(super) from: NodeId,
    pub(super) transaction: Transaction,
    /// What travels: the payload, or the envelopes of its pieces, in order.
    pub(super) frames: SmallVec<[Bytes; 1]>,
    pub(super) intended: SimTime,
    /// Whether a frame of it has left its origin.
    pub(super) exposed: bool,
}

impl World {
    /// An action's moment has come.
    pub(super) fn do_act(&mut self, index: u32, ordinal: u32) {
        let plan = Arc::clone(&self.streams().plan);
        let action = &plan.actions[index as usize];
        let node = action.node;
        if let Act::Send(Burst { count, every_us, .. })
        | Act::Flood(Flood { count, every_us, .. })
        | Act::Signalling { count, every_us, .. }
        | Act::Mail(MailAct::Flood { mails: count, every_us }) = &action.act
        {
            self.act_on(index, ordinal, (*count, *every_us));
        }
        match &action.act {
            Act::Send(burst) => self.intend(node, MessageId { action: action.id, ordinal }, burst),
            Act::RotateDelegatee {} => self.rotate_delegatee(node),
            Act::Mail(act) => self.mail_act(action, ordinal, act),
            Act::Join {} => self.join(node),
            Act::Leave { hand_off } => self.leave(node, *hand_off),
            &Act::Replay(Replay { frame, to, lane, readdressed }) => {
                let recorded = self.streams_mut().recorder.recorded(&frame).cloned();
                let name =
                    FrameName { destination: if readdressed { to } else { frame.destination }, ..frame };
                self.send_as_adversary(action, (to, lane.unwrap_or(name.class)), name, recorded);
            }
            Act::Flood(flood) => self.flood(action, ordinal, flood),
            Act::Signalling { keys, .. } => self.signalled(action, ordinal, *keys),
            Act::Reconnect { peer, after_us } if ordinal == 0 => {
                self.retire_connection(node, *peer);
                self.act_on(index, ordinal, (2, *after_us));
            }
            Act::Reconnect { peer, .. } => _ = self.connect(node, *peer),
            Act::PutBack { down_us, .. } => self.put_back(action, index, ordinal, *down_us),
            Act::SecondRuntime { of, lasts_us } if ordinal == 0 => {
                self.begin_second_runtime(node, *of);
                if let Some(lasts_us) = lasts_us {
                    self.act_on(index, ordinal, (2, *lasts_us));
                }
            }
            Act::SecondRuntime { .. } => self.end_second_runtime(node),
        }
    }

    /// The next of the things that an act does, if `count` has not been reached: each so long after the one before.
    pub(super) fn act_on(&mut self, index: u32, ordinal: u32, (count, every_us): (u32, u64)) {
        if ordinal + 1 < count {
            let after_us = every_us.saturating_mul(u64::from(ordinal) + 1);
            let at_us = self.streams().plan.actions[index as usize].at_us;
            self.act_again(SimTime::from_us(at_us.saturating_add(after_us)), index, ordinal + 1);
        }
    }

    fn intend(&mut self, node: NodeId, message: MessageId, burst: &Burst) {
        let now = self.now();
        self.record(&Event::Intended { message, node, to: burst.to, lane: burst.class.into() });
        if !self.is_ready(node) {
            return self.record(&Event::NotSent { message, node, cause: LossCause::NOT_READY });
        }
        let gives_up = every(burst.cancel_reserve_every, message.ordinal);
        let give_up_at = gives_up.then(|| now.plus_ns(burst.cancel_after_us.saturating_mul(1_000)));
        if let Some(at) = give_up_at {
            let life = self.nodes[node.index()].life;
            self.later(at, Some(node), Due::GiveUp { node, life, class: burst.class });
        }
        let first_hop = (burst.route == Route::Search).then(|| self.hop_towards(node, burst.to)).flatten();
        let signed_for = first_hop.unwrap_or(burst.to);
        let queue = &mut self.of_life(node).jobs[burst.class.index()];
        queue.push(Job { message, signed_for, intended: now, give_up_at });
    }

    /// The next job of a class for the sending task.
    pub(super) fn take_job(&mut self, node: NodeId, class: Class, waker: &Waker) -> Poll<Job> {
        let planted = self.planted.clone().filter(|planted| planted.reorders());
        let Kept { nodes, released, plan, .. } = self.streams_mut();
        let queue = &mut nodes[node.index()].life.jobs[class.index()];
        let Some(planted) = planted else { return queue.pop(waker) };
        let first = first_by_map(&planted, &mut queue.waiting, released, plan);
        first.map_or_else(|| queue.wakes_later(waker), Poll::Ready)
    }

    /// A message is signed: its first copy goes to the lanes, further ones are scheduled.
    pub(super) fn send_signed(&mut self, message: MessageId, signed: SignedMessage) {
        let node = signed.from;
        let &Burst { copies, copy_every_us, .. } = burst_of(&self.streams().plan, message);
        let now = self.now();
        for copy in 1..copies {
            let at = now.plus_ns(copy_every_us.saturating_mul(1_000).saturating_mul(copy.into()));
            self.later(at, Some(node), Due::Copy { message, copy });
        }
        self.streams_mut().signed.insert(message, signed);
        self.push_copy(message, 0);
    }

    /// A frame of the message has left: it is exposed if it was not, and forgotten if no copy follows.
    pub(super) fn left_its_origin(&mut self, message: MessageId) {
        let Some(signed) = self.streams_mut().signed.get_mut(&message) else { return };
        if !std::mem::replace(&mut signed.exposed, true) {
            let (node, transaction) = (signed.from, signed.transaction);
            let life = self.nodes[node.index()].life;
            self.see(&Seen::Exposed { message, node, life, transaction });
        }
        if burst_of(&self.streams().plan, message).copies <= 1 {
            self.streams_mut().signed.swap_remove(&message);
        }
    }
}

/// Where a plant orders messages by a map: two of one burst wait for each other, and leave in its order. `released` are
/// those of pairs that were told apart already.
fn first_by_map(
    planted: &Planted,
    jobs: &mut VecDeque<Job>,
    released: &mut BTreeSet<MessageId>,
    plan: &Plan,
) -> Option<Job> {
    let first = jobs.front()?.message;
    let second = MessageId { ordinal: first.ordinal ^ 1, ..first };
    let alone = first.ordinal % 2 == 1 || second.ordinal >= burst_of(plan, first).count;
    if alone || released.contains(&first) {
        return jobs.pop_front();
    }
    let place = jobs.iter().position(|job| job.message == second)?;
    released.extend([first, second]);
    if planted.swaps(u64::from(first.action.0) * 31 + u64::from(first.ordinal / 2)) {
        jobs.swap(0, place);
    }
    jobs.pop_front()
}

/// The burst of a plan that a message belongs to.
pub(super) fn burst_of(plan: &Plan, message: MessageId) -> &Burst {
    let (actions, id) = (&plan.actions, message.action);
    // Ids are places until actions are cut from a plan.
    let at_its_place = actions.get(id.0 as usize).filter(|action| action.id == id);
    let found = || actions.binary_search_by_key(&id, |action| action.id).ok().map(|place| &actions[place]);
    match at_its_place.or_else(found).map(|action| &action.act) {
        Some(Act::Send(burst)) => burst,
        other => unreachable!("a message belongs to a burst, not to {other:?}"),
    }
}

/// Whether this is one of every `every` messages; never when `every` is 0.
pub(super) const fn every(every: u32, ordinal: u32) -> bool {
    every > 0 && (ordinal + 1).is_multiple_of(every)
}
