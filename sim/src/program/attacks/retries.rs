//! Makes a sender that declares retries send a message again, as an application does after a timeout or an error reply.

use crate::plan::Dice;
use crate::program::transport::{self, MAX_RETRIES, Transport};
use crate::program::work::{Message, Packet, Work};
use crate::units::{FrameNumber, Life, MessageId, NodeId};
use crate::world::World;
use bytes::Bytes;
use std::collections::BTreeMap;

/// The chance that a reply to the first copy of a message causes a retry. It halves with each further copy.
const AFTER_REPLY_PER_MILLE: u64 = 800;

const AFTER_REPLY_US: u64 = 2_000;

/// A retry that waits for the next message that is accepted on its route.
#[derive(Clone, Copy)]
pub(in crate::program) struct Armed {
    pub from: NodeId,
    pub to: NodeId,
    pub after_us: u64,
}

#[derive(Default)]
pub(in crate::program) struct Retries {
    pub armed: Vec<Armed>,
    /// The reply that each message's next send gets, and the packet that it answers.
    replies: BTreeMap<MessageId, (FrameNumber, Bytes)>,
    /// The scheduled retries, by timer number. Each belongs to one incarnation of its sender.
    scheduled: BTreeMap<u32, (NodeId, Life, Message)>,
    timers: u32,
}

impl Retries {
    pub fn take_reply(&mut self, message: MessageId) -> Option<Bytes> {
        self.replies.remove(&message).map(|(_, reply)| reply)
    }

    fn take_armed(&mut self, from: NodeId, to: NodeId) -> Option<u64> {
        let index = self.armed.iter().position(|armed| armed.from == from && armed.to == to)?;
        Some(self.armed.remove(index).after_us)
    }
}

/// Whether a packet's sender waits for its result, and may try again.
fn can_retry(transport: &Transport, packet: &Packet) -> bool {
    transport.abilities[packet.sent.by.index()].retries && !packet.duplicate && packet.copy < MAX_RETRIES
}

pub(in crate::program) fn reply(world: &mut World, packet: &Packet, reply: Bytes) {
    let transport = world.protection_state_mut::<Transport>();
    if can_retry(transport, packet) {
        transport.retries.replies.insert(packet.id(), (packet.frame, reply));
    }
}

/// Schedules a retry of a packet that was just accepted or refused, if one is armed or the receiver has replied.
pub(in crate::program) fn after_decision(world: &mut World, packet: &Packet, is_accepted: bool) {
    if !can_retry(world.protection_state(), packet) {
        return;
    }
    let sender = packet.sent.by;
    let message = packet.sent.message;
    let seed = world.plan.seed;
    let retries = &mut world.protection_state_mut::<Transport>().retries;
    let has_reply = retries.replies.get(&message.id).is_some_and(|(frame, _)| *frame == packet.frame);
    let packet_key = u64::from(sender.0) << 48 | u64::from(message.to.0) << 32 | packet.sent.number;
    let after_us = if is_accepted && let Some(after_us) = retries.take_armed(sender, message.to) {
        after_us
    } else if has_reply
        && Dice::new(seed, "reply", packet_key).per_mille(AFTER_REPLY_PER_MILLE >> packet.copy)
    {
        AFTER_REPLY_US
    } else {
        retries.take_reply(message.id);
        return;
    };
    let copy = packet.copy + 1;
    let retry = Message { copy, first_copy: copy, token: None, skip_to: None, is_repeat: true, ..message };
    let timer = retries.timers;
    retries.timers += 1;
    retries.scheduled.insert(timer, (sender, packet.from_life, retry));
    world.due_at(world.now().plus_ns(after_us.saturating_mul(1_000)), Some(sender), timer);
}

/// Hands a scheduled retry to its sender, unless the sender has crashed since.
pub(in crate::program) fn due(world: &mut World, timer: u32) {
    let scheduled = world.protection_state_mut::<Transport>().retries.scheduled.remove(&timer);
    let (sender, life, retry) = scheduled.expect("only retries set timers");
    if world.is_alive(sender, life) {
        transport::inbox(world, sender).work.push(Work::Send(retry));
    }
}
