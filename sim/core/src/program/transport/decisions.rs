//! Handles a node's decision to accept, refuse or challenge a packet that it has received.
//!
//! An accepted packet is remembered, so that attackers can replay it.

use super::late_crashes::Progress;
use super::{CHALLENGE_SALT, FrameHeader, Transport, send_frame};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::program::attacks::tampering;
use crate::program::event::{NodeEvent, RETRY_REQUESTED};
use crate::program::tested_topics::TopicReport;
use crate::program::work::{Message, Packet, Sent};
use crate::units::{MessageId, NodeId};
use crate::world::World;
use crate::world::network::REPLAYED;
use bytes::Bytes;
use std::sync::Arc;

/// The limit on the retries of one message. A receiver that challenges every retry would otherwise keep the
/// run going forever.
pub(in crate::program) const MAX_RETRIES: u32 = 8;

/// What a node decided about a packet. A challenge counts as a refusal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::program) enum Verdict {
    Accepted,
    Refused,
}

/// Removes a packet from the node's undecided packets. An authentic packet that the node accepted is
/// remembered for replays.
pub(in crate::program) fn packet_decided(world: &mut World, node: NodeId, packet: Packet, verdict: Verdict) {
    let is_accepted = verdict == Verdict::Accepted;
    let now = world.now();
    // A retry or a copy takes a node's time without shrinking the backlog, so the messages behind it are not
    // stuck. Packets from after the planned end do not count, or endless retries would prolong the run for ever.
    if packet.sent.at.0 / 1_000 <= world.plan.end_us {
        world.await_until(now);
    }
    tampering::follow(world, &packet);
    let transport = world.protection_state_mut::<Transport>();
    transport.drills.record_decision(node, &packet, is_accepted, now);
    transport.inboxes[node.index()].undecided_packets.remove(&packet.frame);
    if is_accepted && packet.is_authentic() {
        // A crash of the node or of its server can lose the acceptance. The packet is listed under both, so
        // that it is replayed when either of them restarts.
        for node_or_server in [node].into_iter().chain(transport.server) {
            transport.recently_accepted.record(node_or_server, || (packet.from, packet.capture()));
        }
        transport.history.record(node, &packet);
        transport.record_progress(node, Progress::Accepted);
        if packet.copy == REPLAYED || packet.duplicate {
            transport.accepted_as_copy.insert((node, packet.id()));
        }
    }
    if transport.counts_topics {
        world.observe(node, &TopicReport::Decided { packet, is_accepted });
    }
}

/// Whether the sender of `packet` would answer a challenge from `node` with a retry.
fn would_retry(transport: &Transport, node: NodeId, packet: &Packet) -> bool {
    // No sender waits for the answer to a network duplicate or a replay.
    if packet.duplicate || packet.copy == REPLAYED || packet.copy >= MAX_RETRIES {
        return false;
    }
    // A replay or a network duplicate may have overtaken this packet and been accepted. A retry would then
    // deliver the message a second time, in a new packet. Only a program that declares the `retries` ability
    // promises to act once in that case.
    let is_already_accepted = transport.accepted_as_copy.contains(&(node, packet.id()));
    !is_already_accepted || transport.abilities[packet.sent.sender.index()].retries
}

/// Sends a challenge to the sender of `packet`. The message to retry is attached to the challenge's frame, so
/// the sender retries only if that frame arrives. Losing the frame therefore loses the message.
pub(in crate::program) fn request_retry(world: &mut World, node: NodeId, packet: &Packet, token: u64) {
    if !would_retry(world.protection_state::<Transport>(), node, packet) {
        return;
    }
    let Sent { message, sender, number, .. } = *packet.sent;
    record_note(world, node, message.id, packet.copy, RETRY_REQUESTED);
    // A sender that has crashed since it sent the packet no longer has the message.
    if !world.is_ready(sender) || world.life(sender) != packet.from_life {
        return world.record(&Event::NotSent {
            message: message.id,
            node: sender,
            cause: LossCause::SENDER_CRASH,
        });
    }
    let copy = packet.copy + 1;
    // Setting `first_copy` keeps the retry from counting as one of the program's own retransmissions.
    let retry = Arc::new(Message { copy, first_copy: copy, token: Some(token), skip_to: None, ..message });
    let bytes = Bytes::copy_from_slice(&token.to_be_bytes());
    let header = FrameHeader {
        from: node,
        to: sender,
        message: Some(message.id),
        copy: packet.copy,
        number,
        // The salt makes this frame's delay and loss independent of a packet with the same number.
        salt: CHALLENGE_SALT,
    };
    if !send_frame(world, header, retry, bytes) {
        let cause = world.network().disconnection_cause(sender, node);
        world.record(&Event::NotSent { message: message.id, node: sender, cause });
    }
}

/// Records an event that tells the invariants what happened to one copy of a message.
pub(in crate::program) fn record_note(
    world: &mut World,
    node: NodeId,
    message: MessageId,
    copy: u32,
    what: &'static str,
) {
    world.record_event(&NodeEvent::Noted { message, node, life: world.life(node), copy, what });
}
