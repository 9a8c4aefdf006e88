//! Decides whether a packet is in order, so that its receiver must accept it.
//!
//! An *early copy* is an attacker's copy that has overtaken genuine packets, such as its own original. A
//! receiver that accepts or challenges it has used up its number, and may refuse those packets. A copy that it
//! refuses must change nothing, unless it has declared the reason: it could then have refused the original too.

use super::Transport;
use crate::program::CHALLENGE;
use crate::program::event::NodeEvent;
use crate::program::tested_topics::TopicReport;
use crate::program::work::{Packet, Tampering};
use crate::tested::Topic;
use crate::units::{FrameNumber, MessageId, NodeId, REPLAYED, SimTime};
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
    if packet.copy == REPLAYED && !packet.duplicate && why != CHALLENGE {
        refuse_copy(world, node, packet, why);
    }
    let in_order = packet.in_order && !is_overtaken_by_copy(world, node, packet, why);
    NodeEvent::Refused {
        message: packet.id(),
        node,
        life: world.life(node),
        copy: packet.copy,
        in_order,
        why,
    }
}

fn refuse_copy(world: &mut World, node: NodeId, packet: &Packet, why: &'static str) {
    let is_expected = world.protection_state::<Transport>().abilities[node.index()].expects_refusal(why);
    let Some(Arrivals { early_copies, .. }) = arrivals_of(world, node, packet) else { return };
    let Some(index) = early_copies.iter().position(|copy| copy.frame == packet.frame) else { return };
    if is_expected {
        early_copies[index].expected_refusal = Some(why);
        return;
    }
    early_copies.remove(index);
    let is_altered = packet.sent.tampering == Some(Tampering::Altered);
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
