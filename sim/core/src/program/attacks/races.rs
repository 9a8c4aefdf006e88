//! Hands a copy of a packet to a node while the original is being decided. This exposes programs that check
//! and record a message in separate steps.
//!
//! An action of the plan arms the race for a sender and a receiver, and the next new packet between them
//! triggers it. The copy arrives with the original, or one arrives after each call to the shared server.

use crate::program::transport;
use crate::program::transport::Transport;
use crate::program::work::{Packet, Work};
use crate::units::{NodeId, REPLAYED};
use crate::world::World;

/// The label of the event which notes that an attacker's copy has arrived.
const COPY_ARRIVES: &str = "racing-copy";

/// A race that waits for the next new packet on its route.
#[derive(Clone, Copy)]
pub(in crate::program) struct Armed {
    pub from: NodeId,
    pub to: NodeId,
    /// The node that gets the copy. It may be `to` itself, if that is concurrent.
    pub target: NodeId,
    /// The first call that is followed by a copy, or 0 if the copy arrives with the original.
    pub after_calls: u32,
}

/// A race that waits for the calls of the original's request.
pub(in crate::program) struct Staged {
    race: Armed,
    copy: Packet,
    calls: u32,
}

/// Queues a new packet that is arriving at `to`, and triggers the race that is armed on its route, if any.
pub(in crate::program) fn deliver_and_race(world: &mut World, to: NodeId, original: Packet) {
    let transport = world.protection_state::<Transport>();
    let is_triggered = |armed: &Armed| {
        let can_overlap = armed.target != to || transport.abilities[to.index()].is_concurrent;
        armed.from == original.sent.sender && armed.to == to && can_overlap && world.is_ready(armed.target)
    };
    let Some(index) = transport.races.iter().position(is_triggered) else {
        return transport::inbox(world, to).work.push(Work::Packet(original));
    };
    let transport = world.protection_state_mut::<Transport>();
    let race = transport.races.remove(index);
    let mut copy = original.extra_copy();
    if race.target != to {
        // The sender may have no link to the target.
        copy.from = to;
    }
    transport::inbox(world, to).work.push(Work::Packet(original));
    if race.after_calls == 0 {
        hand_over(world, race.target, copy);
    } else {
        world.protection_state_mut::<Transport>().staged_races.push(Staged { race, copy, calls: 0 });
    }
}

/// Call this when the server replies to `replica`, which is deciding `messages`. Returns whether another node
/// has got a copy of one of them.
pub fn copy_after_call(world: &mut World, replica: NodeId, messages: &[crate::units::MessageId]) -> bool {
    /// A request that polls the server would otherwise get copies without end.
    const MAX_CALLS: u32 = 16;
    let races = &mut world.protection_state_mut::<Transport>().staged_races;
    races.retain(|staged| staged.calls < MAX_CALLS);
    let is_running = |staged: &&mut Staged| staged.race.to == replica && messages.contains(&staged.copy.id());
    let Some(Staged { race, copy, calls }) = races.iter_mut().find(is_running) else { return false };
    *calls += 1;
    if *calls < race.after_calls {
        return false;
    }
    let target = race.target;
    let copy = copy.extra_copy();
    let is_ready = world.is_ready(target);
    if is_ready {
        hand_over(world, target, copy);
    }
    is_ready
}

pub(super) fn hand_over(world: &mut World, node: NodeId, copy: Packet) {
    transport::record_note(world, node, copy.id(), REPLAYED, COPY_ARRIVES);
    transport::inbox(world, node).work.push(Work::Packet(copy));
}
