//! Hands a copy of a packet to a second node at the instant when the original arrives, so that both decide it
//! at once. This exposes replicas that check and record a message in separate calls to their shared server.
//!
//! An action of the plan arms the race for a sender and a receiver, and the next new packet between them
//! triggers it.

use crate::program::event::NodeEvent;
use crate::program::transport::{self, Transport};
use crate::program::work::{Packet, Work};
use crate::units::{NodeId, REPLAYED};
use crate::world::World;
use std::sync::Arc;

/// The label of the event which notes that an attacker's copy has arrived.
const COPY_ARRIVES: &str = "racing-copy";

/// A race that waits for the next new packet on its route.
#[derive(Clone, Copy)]
pub(in crate::program) struct Armed {
    pub from: NodeId,
    pub to: NodeId,
    /// The node that gets the copy.
    pub target: NodeId,
}

/// Copies a packet that is arriving at `to`, if a race is armed on its route.
pub(in crate::program) fn copy_if_armed(world: &mut World, to: NodeId, original: &Packet) {
    let is_triggered =
        |armed: &Armed| armed.from == original.sent.sender && armed.to == to && world.is_ready(armed.target);
    let Some(index) = world.protection_state::<Transport>().races.iter().position(is_triggered) else {
        return;
    };
    let Armed { target, .. } = world.protection_state_mut::<Transport>().races.remove(index);
    let life = world.life(target);
    world.record_event(&NodeEvent::Noted {
        message: original.id(),
        node: target,
        life,
        copy: REPLAYED,
        what: COPY_ARRIVES,
    });
    // The copy has no frame of its own. Marking it as a duplicate keeps a crash of the target from counting
    // the original frame as lost. To the target, it appears to come from `to`.
    let copy = Packet {
        duplicate: true,
        copy: REPLAYED,
        sent: Arc::clone(&original.sent),
        in_order: false,
        from: to,
        bytes: original.bytes.clone(),
        ..*original
    };
    transport::inbox(world, target).work.push(Work::Packet(copy));
}
