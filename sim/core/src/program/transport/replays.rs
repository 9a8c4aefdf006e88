//! Sends recorded packets again, as an attacker.
//!
//! An action of the plan can replay a particular packet. In addition, a node that restarts after a planned
//! crash gets replays of the packets that it accepted last.

use super::{FrameHeader, RECENT_REPLAY_SALT, Transport, inbox, send_frame};
use crate::ledger::event::Event;
use crate::metrics::{Attack, Site};
use crate::plan::Action;
use crate::program::work::{CapturedPacket, Work};
use crate::program::workload::{RecordedPacket, ReplayMode};
use crate::units::NodeId;
use crate::world::World;
use crate::world::network::REPLAYED;

/// Executes an action that replays the packet `recorded` to `target`.
pub(super) fn replay_recorded(world: &mut World, action: &Action, recorded: RecordedPacket, target: NodeId) {
    let attacker = action.node;
    let key = (recorded.from, recorded.to, recorded.number);
    let transport = world.protection_state::<Transport>();
    // The packet to replay may not have been sent yet.
    let Some(packet) = transport.packets_to_replay[&key].clone() else {
        return world.record(&Event::ReplayMissed { node: attacker });
    };
    let packet = if recorded.manner == ReplayMode::Altered { transport.altered(packet) } else { packet };
    let salt = u64::from(action.id.0) + 1;
    replay(world, attacker, target, salt, packet);
}

/// Replays the packets that `node` accepted last. If it is a shared server, these are the packets that its
/// replicas accepted.
pub(super) fn replay_recently_accepted(world: &mut World, node: NodeId) {
    let salt = RECENT_REPLAY_SALT + u64::from(world.life(node).0);
    let is_server = world.protection_state::<Transport>().server == Some(node);
    for (from, packet) in world.protection_state::<Transport>().recently_accepted.packets_of(node) {
        if is_server {
            // Both ends of the packet's route are replicas that use the server, so both get the replay.
            let sender = packet.sent.sender;
            let receiver = packet.sent.message.to;
            replay(world, sender, receiver, salt, packet.clone());
            replay(world, receiver, sender, salt, packet);
        } else {
            replay(world, from, node, salt, packet);
        }
    }
}

/// Hands the held copies to their targets, unless replays must still wait.
pub(in crate::program) fn release_copies(world: &mut World) {
    let transport = world.protection_state_mut::<Transport>();
    if transport.holds_replays {
        return;
    }
    for (target, copy) in std::mem::take(&mut transport.held_copies) {
        if world.is_ready(target) {
            inbox(world, target).work.push(Work::Packet(copy));
        }
    }
}

/// Sends a recorded packet as an attacker at `from`.
pub(in crate::program) fn replay(
    world: &mut World,
    from: NodeId,
    to: NodeId,
    salt: u64,
    packet: CapturedPacket,
) {
    if world.connection(from, to).is_none() {
        return world.record(&Event::ReplayMissed { node: from });
    }
    world.count_attack(Attack::REPLAY, Site::Node(to));
    let CapturedPacket { sent, bytes } = packet;
    // Label the frame in timelines.
    world.name_replayed(|| format!("message {}", sent.message.id));
    let header = FrameHeader { from, to, message: None, copy: REPLAYED, number: sent.number, salt };
    send_frame(world, header, sent, bytes);
}
