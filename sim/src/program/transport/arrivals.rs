//! Decides whether a packet is in order, so that its receiver must accept it.
//!
//! An *early copy* is an attacker's copy that has overtaken genuine packets, such as its own original. A
//! receiver that accepts or challenges it has used up its number, and may refuse those packets. A copy that it
//! refuses must change nothing.

use super::Transport;
use crate::program::CHALLENGE;
use crate::program::event::NodeEvent;
use crate::program::work::{Packet, Tampering};
use crate::units::{FrameNumber, MessageId, NodeId, REPLAYED, SimTime};
use crate::world::World;
use std::ops::RangeInclusive;

/// An observation that a node has refused an early copy.
#[derive(Clone, Copy)]
pub(in crate::program) struct RefusedCopy {
    pub message: MessageId,
    pub original_sent_at: SimTime,
    pub at: SimTime,
    pub is_altered: bool,
    pub why: &'static str,
}

struct EarlyCopy {
    frame: FrameNumber,
    /// The numbers of the packets that it has overtaken.
    overtaken: RangeInclusive<u64>,
}

/// What has arrived on one route.
#[derive(Default)]
pub(super) struct Arrivals {
    /// One more than the highest number of a genuine packet.
    next_number: u64,
    /// The early copies that have not been refused.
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
        arrivals
            .early_copies
            .push(EarlyCopy { frame: packet.frame, overtaken: arrivals.next_number..=number });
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
    let message = packet.id();
    let mut in_order = packet.in_order;
    if let Some(Arrivals { early_copies, .. }) = arrivals_of(world, node, packet) {
        in_order &= !early_copies.iter().any(|copy| copy.overtaken.contains(&packet.sent.number));
        if why != CHALLENGE
            && !packet.duplicate
            && let Some(index) = early_copies.iter().position(|copy| copy.frame == packet.frame)
        {
            early_copies.remove(index);
            let is_altered = packet.sent.tampering == Some(Tampering::Altered);
            let at = world.now();
            world.observe(
                node,
                &RefusedCopy { message, original_sent_at: packet.sent.at, at, is_altered, why },
            );
        }
    }
    NodeEvent::Refused { message, node, life: world.life(node), copy: packet.copy, in_order, why }
}
