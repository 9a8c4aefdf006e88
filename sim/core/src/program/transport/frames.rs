//! Sends frames across the simulated network, and puts arriving frames into inboxes.
//!
//! A frame has bytes, and metadata that only the simulator sees. The type of the metadata identifies what the
//! frame carries:
//!
//! - `Sent`: a packet, which holds a message of the workload.
//! - `Message`: a challenge, which asks a sender to retry that message with a token.
//! - `AnswerTo` or `()`: a control message, which a program sends on its own.

use super::{CONTROL_SALT, PACKET_SALT, Transport, arrivals, inbox};
use crate::ledger::event::Event;
use crate::program::attacks::{holds, races, tampering};
use crate::program::work::{CapturedPacket, ControlMessage, Message, Packet, Sent, Work};
use crate::units::{Lane, MessageId, NodeId};
use crate::world::network::{Connection, Frame, FrameMetadata, Outgoing, REPLAYED};
use crate::world::{AnswerTo, World};
use bytes::Bytes;
use std::sync::Arc;

/// The addressing and identity of a frame to send.
#[derive(Clone, Copy)]
pub(in crate::program) struct FrameHeader {
    pub from: NodeId,
    pub to: NodeId,
    /// The message that is lost if the frame is lost.
    pub message: Option<MessageId>,
    /// Which copy of the message it is, or [`REPLAYED`].
    pub copy: u32,
    /// Together with the route and `salt`, this selects the frame's random delay and loss.
    pub number: u64,
    pub salt: u64,
}

/// Sends a frame, or returns false if the nodes are not connected.
pub(in crate::program) fn send_frame(
    world: &mut World,
    header: FrameHeader,
    metadata: FrameMetadata,
    bytes: Bytes,
) -> bool {
    let FrameHeader { from, to, message, copy, number, salt } = header;
    let Some(Connection { generation, .. }) = world.connection(from, to) else { return false };
    let identity = [from.0.into(), to.0.into(), number, salt];
    world.send(Outgoing {
        from,
        to,
        lane: Lane(0),
        channel: 0,
        generation,
        message,
        copy,
        identity,
        carried: metadata,
        bytes,
    });
    true
}

/// Sends the program's packet for `message`, and keeps a copy if the plan has a replay of this packet.
pub(in crate::program) fn send_packet(
    world: &mut World,
    from: NodeId,
    message: &Message,
    bytes: Bytes,
) -> Arc<Sent> {
    let now = world.now();
    let to = message.to;
    let transport = world.protection_state_mut::<Transport>();
    transport.inboxes[from.index()].unsent_messages.remove(&message.id);
    let route = transport.routes.entry((from, to)).or_default();
    let number = route.packets_sent;
    route.packets_sent += 1;
    let sent = Arc::new(Sent { message: *message, sender: from, number, at: now, tampering: None });
    if let Some(slot) = transport.packets_to_replay.get_mut(&(from, to, number))
        && slot.is_none()
    {
        *slot = Some(CapturedPacket { sent: Arc::clone(&sent), bytes: bytes.clone() });
    }
    tampering::precede(world, &sent, &bytes);
    let header =
        FrameHeader { from, to, message: Some(message.id), copy: message.copy, number, salt: PACKET_SALT };
    if !send_frame(world, header, sent.clone(), bytes) {
        let cause = world.network().disconnection_cause(from, to);
        world.record(&Event::NotSent { message: message.id, node: from, cause });
    }
    sent
}

pub(in crate::program) fn send_control_message(
    world: &mut World,
    (from, to): (NodeId, NodeId),
    answer: Option<AnswerTo>,
    bytes: Bytes,
) {
    if world.connection(from, to).is_none() {
        if let Some(answer) = answer {
            let cause = world.network().disconnection_cause(from, to);
            world.record_lost_answer(from, answer, cause, |causes| causes.loss(Lane(0), cause, from, to));
        }
        return;
    }
    let route = world.protection_state_mut::<Transport>().routes.entry((from, to)).or_default();
    let number = route.control_messages_sent;
    route.control_messages_sent += 1;
    let header = FrameHeader { from, to, message: None, copy: 0, number, salt: CONTROL_SALT };
    let metadata: FrameMetadata = match answer {
        Some(answer) => Arc::new(answer),
        None => Arc::new(()),
    };
    send_frame(world, header, metadata, bytes);
}

/// Queues an arriving packet, challenge or control message.
pub(in crate::program) fn frame_arrived(world: &mut World, frame: Frame, duplicate: bool) {
    let generation = frame.sent.generation;
    let Outgoing { from, to, copy, carried, bytes, .. } = frame.sent;
    if let Some(retry) = carried.downcast_ref::<Message>() {
        // The sender retries once per challenge, even if the network delivers the challenge twice.
        if !duplicate {
            inbox(world, to).work.push(Work::Send(*retry));
        }
        return;
    }
    let Ok(sent) = carried.downcast::<Sent>() else {
        return inbox(world, to).control_messages.push(ControlMessage { from, bytes });
    };
    let from_life = world.life(from);
    // A forgery counts as an attacker's packet.
    let copy = if sent.is_forged() { REPLAYED } else { copy };
    let is_original = !duplicate && is_original_copy(&sent.message, copy);
    let connection = generation.0;
    let mut packet = Packet {
        frame: frame.number,
        duplicate,
        copy,
        sent,
        in_order: false,
        from,
        connection,
        from_life,
        bytes,
    };
    let is_newest = arrivals::record(world, to, &packet);
    packet.in_order = is_original && is_newest;
    if let Some(reason) = world.liveness.sabotaged_refusal(to, world.now()) {
        let refusal = arrivals::refuse(world, to, &packet, reason);
        return world.record_event(&refusal);
    }
    if is_original {
        holds::record_arrival(world, to, &packet);
    }
    if is_original && !world.protection_state::<Transport>().races.is_empty() {
        return races::deliver_and_race(world, to, packet);
    }
    inbox(world, to).work.push(Work::Packet(packet));
}

/// Whether this copy of `message` is not a replay, a retransmission or a retry by the application.
fn is_original_copy(message: &Message, copy: u32) -> bool {
    // `first_copy` is the copy number with which the sender's program was given the message, so a replay or
    // a retransmission has a different number.
    copy == message.first_copy && !message.is_repeat
}
