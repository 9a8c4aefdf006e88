//! Generates the steady traffic of the `[traffic]` section for streams. Each sender has one application
//! stream to the receiver, directly or through a relay.
//!
//! The shared [`Traffic`] decides who sends and when. This file adds the relays, the links and one send
//! action per sender to the `Draft`.

use super::adversaries::add_reconnect;
use super::draft::prelude::*;
use crate::keys::RELAYS;
use groundhog_core::plan::generator::adjust::Effect;
use groundhog_core::plan::traffic::{Sender, Traffic};

/// The class of steady traffic, unless a log or a flow gives another.
pub(crate) const CLASS: Class = Class::Application;

/// Adds the senders and their actions. [`attach_schedules`] completes the actions.
pub(crate) fn generate(draft: &mut Draft<'_>, traffic: &Traffic) -> Vec<Sender> {
    let senders = traffic.add_senders(draft);
    let Some(receiver) = senders.first().map(|sender| sender.to) else { return senders };
    let route = if draft.ring.is_some() { Route::Ring } else { Route::Links };
    let nodes = Sender::nodes(&senders);
    let accounts = traffic.senders_on_shared_nodes().unwrap_or(nodes.len());
    // The senders of flows are linked already, and members of a ring connect on demand.
    let needs_links = route == Route::Links && draft.scenario.flows.is_empty();
    let relay_count =
        if needs_links { choose_relay_count(draft, receiver, nodes.len(), accounts) } else { 0 };
    let relays: Vec<NodeId> = (0..relay_count).map(|_| draft.add_node()).collect();
    for relay in &relays {
        draft.add_spoke(*relay, receiver);
    }
    // Record the traffic's lane and relays, so that faults can be aimed at them.
    if let Some(steady) = &mut draft.steady {
        steady.lane = senders[0].class.unwrap_or(CLASS).index() as u8;
        steady.relays = steady.senders.iter().copied().zip(relays.iter().copied().cycle()).collect();
    }
    let mut relays_in_turn = relays.iter().copied().cycle();
    for of_node in senders.chunk_by(|one, next| one.node == next.node) {
        let node = of_node[0].node;
        let via = relays_in_turn.next();
        match via {
            Some(relay) => draft.link(node, relay),
            None if needs_links => draft.add_spoke(node, receiver),
            None => {}
        }
        for &Sender { to, via: relay_of_flow, at_us, count, every_us, bytes, class, .. } in of_node {
            let via = relay_of_flow.or(via);
            let burst =
                Burst { via, route, count, every_us, bytes, ..Burst::one(to, class.unwrap_or(CLASS)) };
            draft.add_action(at_us, node, Act::Send(burst));
        }
    }
    // Reconnects are added last, because `attach_schedules` expects each sender's first action to be its
    // send.
    let newcomers: u8 = draft.roll(&RELAYS.newcomers, &mut draft.dice(RELAYS.newcomers.path, 0));
    if newcomers == 1 {
        connect_late(draft, &senders, &relays);
    }
    senders
}

/// Makes the receiver's connections open just before the traffic starts. Every link connects at boot, so each
/// is closed early, which frees its slot, and reopened later.
fn connect_late(draft: &mut Draft<'_>, senders: &[Sender], relays: &[NodeId]) {
    if draft.ring.is_some() {
        return draft.report_unused(&[RELAYS.newcomers.path], "set ring.successors=0");
    }
    let Some(earliest) = senders.iter().min_by_key(|sender| sender.at_us) else { return };
    // Close after 5% of the time until the first send, and reopen after 95% of it.
    let margin_us = earliest.at_us / 20;
    let closed_for_us = earliest.at_us - 2 * margin_us;
    let sender_nodes = Sender::nodes(senders);
    let receiver_peers = if relays.is_empty() { &sender_nodes } else { relays };
    for node in receiver_peers {
        add_reconnect(draft, margin_us, closed_for_us, *node, earliest.to);
    }
}

/// The number of relays. It is the requested number, unless none are requested and the receiver has too few
/// slots for all senders. Then it is the fewest that can carry them.
fn choose_relay_count(draft: &Draft<'_>, receiver: NodeId, nodes: usize, senders: usize) -> usize {
    let requested: usize = draft.roll(&RELAYS.relays, &mut draft.dice(RELAYS.relays.path, 0));
    let limits = draft.config.slot_limits();
    let free_slots = usize::from(limits.slots).saturating_sub(draft.neighbours(receiver).len());
    if requested > 0 || senders <= free_slots {
        // A relay without a sender would be useless.
        let relays =
            draft.limit_and_report(&RELAYS.relays, requested as u64, nodes as u64, "raise traffic.senders");
        return relays as usize;
    }
    // Two limits apply to the senders of one relay. Their streams should fit into the floor of the relay's
    // slot at the receiver. Each also needs one of the relay's own slots, of which the receiver takes one.
    let senders_per_relay = (limits.floor as usize).min(usize::from(limits.slots).saturating_sub(1));
    let relays = senders.div_ceil(senders_per_relay.max(1)).min(free_slots).min(nodes);
    // Report that relays were added although none were requested.
    let remedy = "raise config.slots to connect every sender directly";
    draft.report_effect(RELAYS.relays.path, 0, relays, remedy, Effect::Harmless);
    relays
}

/// Attaches each sender's schedule, the timing of its messages, to its first action. Those actions are in the
/// order of the senders.
pub(crate) fn attach_schedules(actions: &mut [plan::Action], senders: &[Sender]) {
    let mut actions = actions.iter_mut();
    for sender in senders {
        let action = actions.find(|action| action.node == sender.node).expect("each sender has an action");
        action.act.change(|act: &mut Act| {
            let Act::Send(burst) = act else { unreachable!("the first action of a sender is its burst") };
            burst.schedule = Some(sender.schedule);
        });
    }
}
