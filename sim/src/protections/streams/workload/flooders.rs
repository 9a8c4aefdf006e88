//! Generates flooding attackers. Each has its own nodes, connections, accounts and rate, and is never a hub
//! or a spoke. On a ring they are ordinary members, connected directly or through the victim's predecessor.

use super::adversaries::{ADVERSARIES, add_reconnect, put_backs, reconnects};
use super::draft::prelude::*;
use super::flood_episodes;
use crate::plan::traffic::TRAFFIC;
use crate::protections::streams::{Flood, Forgery};
use std::collections::BTreeSet;

/// The first party number for the accounts that send out-of-band signals.
const SIGNALLERS_FROM: u32 = 1_000;

/// How long before its flood a node on a ring opens its connection.
const CONTACT_BEFORE_US: u64 = 200_000;

/// One attacker, with its nodes and its victim.
struct Party {
    number: u32,
    victim: NodeId,
    nodes: Vec<NodeId>,
    /// Honest nodes that are linked to the victim.
    relays: Vec<NodeId>,
}

pub(crate) fn draw(draft: &mut Draft<'_>) {
    let on_ring = draft.ring.is_some();
    let parties = parties(draft);
    for party in &parties {
        if !on_ring {
            party.nodes.iter().for_each(|node| draft.link(*node, party.victim));
        }
        floods(draft, party);
        signals(draft, party);
    }
    if !on_ring {
        rotations(draft, &parties);
        reconnects(draft);
        put_backs(draft);
    }
}

fn parties(draft: &mut Draft<'_>) -> Vec<Party> {
    let mut dice = draft.dice("parties", 0);
    let count = draft.roll(&ADVERSARIES.parties, &mut dice);
    let honest = draft.hubs.iter().flat_map(|hub| hub.spokes.iter().chain([&hub.node]));
    let honest: BTreeSet<&NodeId> = honest.collect();
    let mut free: Vec<NodeId> =
        (0..draft.scenario.nodes as u16).map(NodeId).filter(|node| !honest.contains(node)).collect();
    dice.shuffle(&mut free);
    let mut size: usize = draft.roll(&ADVERSARIES.party_slots, &mut dice);
    let factor: usize = draft.roll(&ADVERSARIES.party_factor, &mut dice);
    let hubs: Vec<_> = draft.hubs.iter().map(|hub| (hub.node, hub.spokes.clone())).collect();
    let mut hubs = hubs.into_iter();
    let mut parties = Vec::new();
    for number in 0..count {
        let victim =
            if draft.ring.is_some() { free.pop().map(|node| (node, Vec::new())) } else { hubs.next() };
        let Some((victim, relays)) = victim else { break };
        if number == 0 && draft.steady.is_some() && draft.ring.is_none() {
            // Like the senders of steady traffic, its attacker needs no nodes of the scenario.
            while free.len() < size {
                free.push(draft.add_node());
            }
        }
        let nodes = free.split_off(free.len() - size.min(free.len()));
        draft.changed(ADVERSARIES.party_slots.path, size, nodes.len(), MORE_NODES);
        size = size.saturating_mul(factor);
        if draft.ring.is_some() || !nodes.is_empty() {
            parties.push(Party { number, victim, nodes, relays });
        }
    }
    let remedy = "each party needs its own victim and nodes; raise links.hubs and nodes";
    draft.adjusted(&ADVERSARIES.parties, count as usize, parties.len(), remedy);
    parties
}

fn floods(draft: &mut Draft<'_>, party: &Party) {
    let mut dice = draft.dice("flood-of-party", party.number.into());
    let starts_us = wave_starts_us(draft, &mut dice);
    let waves = starts_us.len() as u32;
    for (wave, at_us) in (0..).zip(starts_us) {
        if at_us >= draft.chaos_us {
            return draft.adjusted(&ADVERSARIES.flood_waves, waves, wave, LONGER_CHAOS);
        }
        for (node, index) in party.nodes.iter().zip(0u32..) {
            let dice = draft.dice("flood-of-node", u64::from(node.0) << 16 | u64::from(wave));
            flood(draft, party, (*node, index * waves + wave), at_us, dice);
        }
        flood_episodes::draw(draft, party.victim, &party.relays, at_us, wave);
    }
}

fn wave_starts_us(draft: &Draft<'_>, dice: &mut Dice) -> Vec<u64> {
    let key = &ADVERSARIES.flood_waves;
    let waves = draft.per_run(key, draft.roll(key, dice));
    let wave_us = draft.roll::<u64>(&ADVERSARIES.flood_wave_ms, dice) * 1_000;
    // Start after the connection rotation that falls into the same part of the run.
    let mut begin_us = draft.chaos_us / 16 + dice.below(draft.chaos_us / 16 + 1);
    let is_given = |key: &Key| draft.scenario.draws.contains_key(key.path);
    // A scenario that delays its traffic measures what an earlier flood leaves for later senders.
    if let Some(steady) = &draft.steady
        && !(is_given(&TRAFFIC.start_ms) && begin_us < steady.start_us)
    {
        if !is_given(&ADVERSARIES.flood_wave_ms) {
            return draft
                .occurrences(key, waves, "flood-wave")
                .iter()
                .filter_map(|dice| Some(dice.aim?.at_us))
                .collect();
        }
        begin_us = steady.window_us.start;
    }
    (0..waves).map(|wave| begin_us.saturating_add(wave_us.saturating_mul(wave))).collect()
}

/// Generates one attacker node's flood for one wave. Some of its accounts may send again through an honest
/// relay. `index` selects a range of the party's accounts that no other node or wave uses.
fn flood(draft: &mut Draft<'_>, party: &Party, (node, index): (NodeId, u32), at_us: u64, mut dice: Dice) {
    let keys = draft.intensity(&ADVERSARIES.flood_keys);
    let sampled: u32 = draft.roll(&ADVERSARIES.flood_keys, &mut dice);
    let every_us: u64 = draft.roll(&ADVERSARIES.flood_every_us, &mut dice);
    let max_keys = keys.count(draft.scenario.draw(&ADVERSARIES.flood_keys).bounds().1.max(1).unsigned_abs());
    let relayed_per_mille = draft.roll(&ADVERSARIES.flood_relayed_per_mille, &mut dice);
    let again_per_mille: u64 = draft.roll(&ADVERSARIES.flood_again_per_mille, &mut dice);
    let application = draft.roll(&ADVERSARIES.flood_application_per_mille, &mut dice);
    let stamp_ms = draft.roll(&ADVERSARIES.flood_stamp_ms, &mut dice);
    let forged_per_mille = draft.roll(&ADVERSARIES.forged_per_mille, &mut dice);
    let relay = dice.pick(&party.relays).copied();
    let relayed = (relay.is_some() || draft.ring.is_some()) && dice.per_mille(relayed_per_mille);
    let class = match dice.per_mille(application) {
        true => Class::Application,
        false => *dice.pick(&[Class::Control, Class::Storage, Class::E2e]).expect("three classes"),
    };
    let forgeries = [Forgery::Transaction, Forgery::Payload, Forgery::Delegation];
    let forged_per_mille = draft.intensity(&ADVERSARIES.forged_per_mille).thin_share(forged_per_mille);
    let forgery = dice.pick(&forgeries).copied().filter(|_| dice.per_mille(forged_per_mille));
    if sampled == 0 {
        return;
    }
    let flood = Flood {
        to: party.victim,
        via: relay.filter(|_| relayed),
        class,
        keys: party.number,
        first_key: index.saturating_mul(u32::try_from(max_keys).unwrap_or(u32::MAX)),
        sequence: 0,
        count: u32::try_from(keys.count(sampled.into())).unwrap_or(u32::MAX),
        every_us,
        bytes: 32,
        stamp_ms,
        forgery,
    };
    flood.via.into_iter().for_each(|relay| draft.link(node, relay));
    let again = |count: u32| u32::try_from(u64::from(count) * again_per_mille / 1_000).unwrap_or(0);
    if let Some(relay) = relay.filter(|_| again(sampled) > 0) {
        // Add the link even if nothing is sent again, so that the swarm level does not change the links.
        draft.link(node, relay);
        let later_us = every_us.saturating_mul(flood.count.into()).saturating_add(50_000);
        let count = again(flood.count);
        if count > 0 {
            let again = Flood { via: Some(relay), sequence: 1, count, ..flood.clone() };
            draft.act_in_chaos(at_us.saturating_add(later_us), node, Act::Flood(again));
        }
    }
    if draft.ring.is_some() && !relayed {
        let contact_us = at_us.saturating_sub(CONTACT_BEFORE_US).min(draft.chaos_us - 1);
        draft.add_first_contact(contact_us, node, party.victim);
    }
    if flood.count > 0 {
        draft.act_in_chaos(at_us, node, Act::Flood(flood));
    }
}

fn signals(draft: &mut Draft<'_>, party: &Party) {
    let mut dice = draft.dice("signals", party.number.into());
    let sampled = draft.per_run(&ADVERSARIES.signals, draft.roll(&ADVERSARIES.signals, &mut dice));
    let count = u32::try_from(draft.intensity(&ADVERSARIES.signals).count(sampled)).unwrap_or(u32::MAX);
    if count > 0 {
        let every_us = draft.roll(&ADVERSARIES.flood_every_us, &mut dice);
        let at_us = dice.below(draft.chaos_us / 2 + 1);
        let keys = SIGNALLERS_FROM + party.number;
        draft.act_in_chaos(at_us, party.victim, Act::Signalling { keys, count, every_us });
    }
}

/// Generates rotations. Each closes and reopens all connections between one party and its victim.
fn rotations(draft: &mut Draft<'_>, parties: &[Party]) {
    // Like the number of parties, this count does not scale with the number of nodes.
    let sampled = draft.roll(&ADVERSARIES.rotations, &mut draft.dice("rotations", 0));
    let count = draft.intensity(&ADVERSARIES.rotations).count(draft.per_run(&ADVERSARIES.rotations, sampled));
    for (index, party) in (0..count).zip(parties.iter().cycle()) {
        let mut dice = draft.dice("rotation-of-party", index);
        let part_us = draft.chaos_us / (count + 1);
        let at_us = part_us * (index + 1) + dice.below(part_us / 16 + 1);
        for node in &party.nodes {
            let after_us = draft.roll(&ADVERSARIES.away_us, &mut dice);
            add_reconnect(draft, (at_us, after_us), *node, party.victim);
        }
    }
}
