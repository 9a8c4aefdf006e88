//! Steady traffic over streams: each sender has one application stream to the receiver, directly or through a relay.

use super::adversaries::add_reconnect;
use super::draft::prelude::*;
use crate::plan::traffic::{Sender, Traffic};

section! {
    /// How steady traffic reaches its receiver.
    RELAYS RelayKeys traffic {
        /// Relays that the senders share, each with one connection to the receiver. 0 uses relays only if slots run out.
        relays = 0, 0..=10_000;
        /// 1 if the connections to the receiver open only just before the traffic starts, and get the slots that are left.
        newcomers = 0, 0..=1;
    }
}

/// The class of all steady traffic.
pub(crate) const CLASS: Class = Class::Application;

/// Adds the senders and their actions. [`attach_schedules`] completes the actions.
pub(crate) fn draw(draft: &mut Draft<'_>, traffic: &Traffic) -> Vec<Sender> {
    let senders = traffic.add_senders(draft);
    let Some(receiver) = senders.first().map(|sender| sender.to) else { return senders };
    let route = if draft.ring.is_some() { Route::Ring } else { Route::Links };
    let relays = if route == Route::Links { relay_count(draft, receiver, senders.len()) } else { 0 };
    let relays: Vec<NodeId> = (0..relays).map(|_| draft.add_node()).collect();
    relays.iter().for_each(|relay| draft.add_spoke(*relay, receiver));
    if let Some(steady) = &mut draft.steady {
        steady.lane = CLASS.index() as u8;
        steady.relays = steady.senders.iter().copied().zip(relays.iter().copied().cycle()).collect();
    }
    let mut turns = relays.iter().copied().cycle();
    for &Sender { node, at_us, count, every_us, bytes, .. } in &senders {
        let via = turns.next();
        match via {
            Some(relay) => draft.link(node, relay),
            None if route == Route::Links => draft.add_spoke(node, receiver),
            None => {}
        }
        let burst = Burst { via, route, count, every_us, bytes, ..Burst::one(receiver, CLASS) };
        draft.act(at_us, node, Act::Send(burst));
    }
    // This comes last, because the schedule belongs to the first action of each sender.
    if draft.roll::<u8>(&RELAYS.newcomers, &mut draft.dice(RELAYS.newcomers.path, 0)) == 1 {
        connect_late(draft, &senders, &relays);
    }
    senders
}

/// Every link connects at boot, so a newcomer gives up its slot early and reconnects when it is about to send.
fn connect_late(draft: &mut Draft<'_>, senders: &[Sender], relays: &[NodeId]) {
    if draft.ring.is_some() {
        return draft.unused(&[RELAYS.newcomers.path], "set ring.successors to 0");
    }
    let Some(first) = senders.iter().min_by_key(|sender| sender.at_us) else { return };
    let margin_us = first.at_us / 20;
    let away_us = first.at_us - 2 * margin_us;
    let direct: Vec<NodeId> = senders.iter().map(|sender| sender.node).collect();
    for node in if relays.is_empty() { &direct } else { relays } {
        add_reconnect(draft, (margin_us, away_us), *node, first.to);
    }
}

fn relay_count(draft: &Draft<'_>, receiver: NodeId, senders: usize) -> usize {
    let requested: usize = draft.roll(&RELAYS.relays, &mut draft.dice(RELAYS.relays.path, 0));
    let limits = draft.config.slot_limits();
    let free_slots = usize::from(limits.slots).saturating_sub(draft.neighbours(receiver).len());
    if requested > 0 || senders <= free_slots {
        return draft.at_most(&RELAYS.relays, requested as u64, senders as u64, "raise traffic.senders")
            as usize;
    }
    // Stay within the receiver's floor and the relay's own slots, as far as possible.
    let per_relay = (limits.floor as usize).min(usize::from(limits.slots).saturating_sub(1));
    let relays = senders.div_ceil(per_relay.max(1)).min(free_slots);
    draft.changed(RELAYS.relays.path, 0, relays, "raise config.slots to connect every sender directly");
    relays
}

/// Attaches each sender's schedule to its first action. Those actions are in the order of the senders.
pub(crate) fn attach_schedules(actions: &mut [plan::Action], senders: &[Sender]) {
    let mut actions = actions.iter_mut();
    for sender in senders {
        let action = actions.find(|action| action.node == sender.node).expect("each sender has an action");
        action.act = sender.scheduled(&action.act);
    }
}
