//! Decides whether a packet is in order, so that its receiver must accept it.
//!
//! An *early copy* is an attacker's copy that has overtaken genuine packets, such as its own original. A
//! receiver that accepts it has used up its number, and may refuse those packets. A copy that it refuses or
//! challenges must change nothing, because the attacker would otherwise have suppressed a message.
//!
//! A receiver may also record a packet and then refuse it for a declared reason, which would have applied to the
//! original too. It then takes a second copy for a replay, as it does the original. If it gives an altered copy the
//! same reason again instead, the alteration is the cause, and the original must still be accepted.

use super::Transport;
use crate::program::event::NodeEvent;
use crate::program::tested_topics::TopicReport;
use crate::program::work::{Packet, Tampering};
use crate::units::{FrameNumber, MessageId, NodeId, REPLAYED, SimTime};
use crate::untested::Topic;
use crate::world::World;
use std::ops::RangeInclusive;

/// An observation that a node has refused an early copy.
#[derive(Clone, Copy)]
pub(in crate::program) struct RefusedCopy {
    pub message: MessageId,
    pub at: SimTime,
    pub is_altered: bool,
    pub why: &'static str,
}

struct EarlyCopy {
    frame: FrameNumber,
    /// The numbers of the packets that it has overtaken.
    overtaken: RangeInclusive<u64>,
    /// The declared reason for which it was refused, if it was.
    expected_refusal: Option<&'static str>,
}

/// What has arrived on one route.
#[derive(Default)]
pub(super) struct Arrivals {
    /// One more than the highest number of a genuine packet.
    next_number: u64,
    /// The early copies that may have used up their numbers.
    early_copies: Vec<EarlyCopy>,
}

/// `None` for a forged or redirected packet, whose number is not one of this route.
fn arrivals_of<'w>(world: &'w mut World, node: NodeId, packet: &Packet) -> Option<&'w mut Arrivals> {
    if packet.sent.message.to != node || !packet.is_authentic() {
        return None;
    }
    let route = world.protection_state_mut::<Transport>().routes.get_mut(&(packet.sent.sender, node))?;
    Some(&mut route.arrivals)
}

/// Records that a packet has arrived at `node`. Returns whether it is newer than all genuine ones so far.
pub(super) fn record(world: &mut World, node: NodeId, packet: &Packet) -> bool {
    let number = packet.sent.number;
    let Some(arrivals) = arrivals_of(world, node, packet) else { return false };
    // A network duplicate follows the frame that it repeats.
    if number < arrivals.next_number || packet.duplicate {
        return false;
    }
    if packet.copy == REPLAYED {
        arrivals.early_copies.push(EarlyCopy {
            frame: packet.frame,
            overtaken: arrivals.next_number..=number,
            expected_refusal: None,
        });
    } else {
        arrivals.next_number = number + 1;
    }
    true
}

/// Takes note that `node` refuses a packet, and returns the event for that decision.
pub(in crate::program) fn refuse(
    world: &mut World,
    node: NodeId,
    packet: &Packet,
    why: &'static str,
) -> NodeEvent {
    if packet.copy == REPLAYED && !packet.duplicate {
        refuse_copy(world, node, packet, why);
    }
    let in_order = packet.in_order && !is_overtaken_by_copy(world, node, packet, why);
    let life = world.life(node);
    NodeEvent::Refused { message: packet.id(), node, life, copy: packet.copy, in_order, why }
}

fn refuse_copy(world: &mut World, node: NodeId, packet: &Packet, why: &'static str) {
    let is_expected = world.protection_state::<Transport>().abilities[node.index()].expects_refusal(why);
    let Some(Arrivals { early_copies, .. }) = arrivals_of(world, node, packet) else { return };
    let Some(index) = early_copies.iter().position(|copy| copy.frame == packet.frame) else { return };
    let is_altered = packet.sent.tampering == Some(Tampering::Altered);
    let has_same_reason = |copy: &EarlyCopy| {
        is_altered && *copy.overtaken.end() == packet.sent.number && copy.expected_refusal == Some(why)
    };
    if is_expected && !early_copies.iter().any(has_same_reason) {
        early_copies[index].expected_refusal = Some(why);
        return;
    }
    early_copies.retain(|copy| copy.frame != packet.frame && !has_same_reason(copy));
    world.observe(node, &RefusedCopy { message: packet.id(), at: world.now(), is_altered, why });
}

/// Whether an early copy permits this refusal. If only a declaration makes it so, `not tested` reports that.
fn is_overtaken_by_copy(world: &mut World, node: NodeId, packet: &Packet, why: &str) -> bool {
    let Some(Arrivals { early_copies, .. }) = arrivals_of(world, node, packet) else { return false };
    let Some(copy) = early_copies.iter().find(|copy| copy.overtaken.contains(&packet.sent.number)) else {
        return false;
    };
    if copy.expected_refusal.is_some_and(|reason| reason != why) {
        world.observe(node, &TopicReport::Unavailable(Topic::BlockingCopies));
    }
    true
}
