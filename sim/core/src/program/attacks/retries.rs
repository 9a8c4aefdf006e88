//! Makes a sender that declares retries send a message again, as an application does after a timeout or an
//! error reply.
//!
//! A retry has one of two causes. Either an action of the plan has armed one for the next message that a
//! receiver accepts, or the receiver attached a reply to its decision (`Peer::reply`). In both cases a timer
//! later puts the message back into the sender's inbox.

use crate::plan::Dice;
use crate::program::transport;
use crate::program::transport::{MAX_RETRIES, Transport, Verdict};
use crate::program::work::{Message, Packet, Work};
use crate::sorted::SortedMap;
use crate::units::{FrameNumber, Life, MessageId, NodeId};
use crate::world::World;
use bytes::Bytes;

/// The chance that a reply to the first copy of a message causes a retry. It halves with each further copy.
const AFTER_REPLY_PER_MILLE: u64 = 800;

/// The delay of a retry that a reply causes.
const AFTER_REPLY_US: u64 = 2_000;

/// A retry that waits for the next message that is accepted on its route.
#[derive(Clone, Copy)]
pub(in crate::program) struct Armed {
    pub from: NodeId,
    pub to: NodeId,
    pub after_us: u64,
}

struct Reply {
    /// The frame of the packet that it answers.
    frame: FrameNumber,
    bytes: Bytes,
}

struct ScheduledRetry {
    sender: NodeId,
    /// The boot that sent the message. The retry is dropped if that boot has ended.
    sender_boot: Life,
    message: Message,
}

/// The retries of one run.
#[derive(Default)]
pub(in crate::program) struct Retries {
    pub armed: Vec<Armed>,
    /// The reply that the sender can read when it retries each message.
    replies: SortedMap<MessageId, Reply>,
    /// By timer number.
    scheduled: SortedMap<u32, ScheduledRetry>,
    next_timer: u32,
}

impl Retries {
    pub fn take_reply(&mut self, message: MessageId) -> Option<Bytes> {
        self.replies.remove(&message).map(|reply| reply.bytes)
    }

    /// The delay before a decided packet is retried, or `None` if it is not retried. This can use up an armed
    /// retry.
    fn choose_delay_us(&mut self, seed: u64, packet: &Packet, verdict: Verdict) -> Option<u64> {
        if verdict == Verdict::Accepted
            && let Some(after_us) = self.take_armed(packet.sent.sender, packet.sent.message.to)
        {
            return Some(after_us);
        }
        // A stored reply counts only if it answers this packet, and not another copy of the message.
        let has_reply = self.replies.get(&packet.id()).is_some_and(|reply| reply.frame == packet.frame);
        (has_reply && reply_causes_retry(seed, packet)).then_some(AFTER_REPLY_US)
    }

    /// Removes the first retry that is armed for this sender and receiver, and returns its delay in
    /// microseconds.
    pub(crate) fn take_armed(&mut self, from: NodeId, to: NodeId) -> Option<u64> {
        let index = self.armed.iter().position(|armed| armed.from == from && armed.to == to)?;
        Some(self.armed.remove(index).after_us)
    }
}

/// Whether a packet's sender waits for its result, and may try again. Nobody waits for a network duplicate or
/// for an attacker's replay. The comparison with [`MAX_RETRIES`] excludes replays too, because their copy
/// number is `u32::MAX`.
fn can_retry(transport: &Transport, packet: &Packet) -> bool {
    transport.abilities[packet.sent.sender.index()].retries && !packet.duplicate && packet.copy < MAX_RETRIES
}

/// Stores the receiver's reply to a packet, if its sender can retry.
pub(in crate::program) fn store_reply(world: &mut World, packet: &Packet, bytes: Bytes) {
    let transport = world.protection_state_mut::<Transport>();
    if can_retry(transport, packet) {
        transport.retries.replies.insert(packet.id(), Reply { frame: packet.frame, bytes });
    }
}

/// Decides at random whether a reply causes a retry. The choice depends only on the seed and the packet.
fn reply_causes_retry(seed: u64, packet: &Packet) -> bool {
    let sent = &packet.sent;
    // The sender, the receiver and the packet's number, packed into one word.
    let packet_key = u64::from(sent.sender.0) << 48 | u64::from(sent.message.to.0) << 32 | sent.number;
    Dice::new(seed, "reply", packet_key).per_mille(AFTER_REPLY_PER_MILLE >> packet.copy)
}

/// Schedules a retry of a packet that was just accepted or refused, if one is armed or the receiver has
/// replied.
pub(in crate::program) fn after_decision(world: &mut World, packet: &Packet, verdict: Verdict) {
    if !can_retry(world.protection_state(), packet) {
        return;
    }
    let message = packet.sent.message;
    let seed = world.plan.seed;
    // A redelivery that follows a refusal is as new as the original, because refusing it loses the message.
    let is_repeat = message.is_repeat || verdict == Verdict::Accepted || !world.plan.protection.is_external();
    let retries = &mut world.protection_state_mut::<Transport>().retries;
    let Some(after_us) = retries.choose_delay_us(seed, packet, verdict) else {
        // There is no retry, so nobody will read the reply.
        retries.take_reply(message.id);
        return;
    };
    schedule(world, packet, is_repeat, after_us);
}

/// Whether a packet comes from its sender, and not from an attacker or as a duplicate from the network.
pub fn is_from_sender(packet: &Packet) -> bool {
    packet.is_authentic() && !packet.duplicate && packet.copy != crate::units::REPLAYED
}

/// `is_repeat` is whether the message has been accepted.
pub fn schedule(world: &mut World, packet: &Packet, is_repeat: bool, after_us: u64) {
    let sender = packet.sent.sender;
    let message = packet.sent.message;
    let retries = &mut world.protection_state_mut::<Transport>().retries;
    let copy = packet.copy + 1;
    // The sender's program gets the retry like a new message, so `first_copy` is its own copy number. The
    // original's instructions to echo a challenge or skip packet numbers are cleared.
    let retry = Message { copy, first_copy: copy, token: None, skip_to: None, is_repeat, ..message };
    let timer = retries.next_timer;
    retries.next_timer += 1;
    retries.scheduled.insert(timer, ScheduledRetry { sender, sender_boot: packet.from_life, message: retry });
    world.due_at(world.now().plus_ns(after_us.saturating_mul(1_000)), Some(sender), timer);
}

/// Hands a scheduled retry to its sender, unless the sender has crashed since.
pub(in crate::program) fn timer_fired(world: &mut World, timer: u32) {
    let scheduled = world.protection_state_mut::<Transport>().retries.scheduled.remove(&timer);
    let ScheduledRetry { sender, sender_boot, message } = scheduled.expect("only retries set timers");
    if world.is_alive(sender, sender_boot) {
        transport::inbox(world, sender).work.push(Work::Send(message));
    }
}
