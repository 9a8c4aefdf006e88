//! Generates floods: transactions from many new accounts, which try to fill a victim's table of streams.
//!
//! Each party has its own nodes, connections, accounts and rate. It floods in *waves*, in which all of its
//! nodes send at once. Its victim depends on the topology:
//!
//! - Without a ring, the victim is a hub. The party's nodes are neither hubs nor spokes.
//! - On a ring, the victim is a random member. The party's nodes are ordinary members that reach it directly
//!   or through its predecessor.
//!
//! An account is a signing key, so `flood_keys` and `first_key` count accounts. Accounts come in numbered
//! *series*, and the field `keys` of an action selects one.

use super::adversaries::{add_reconnect, generate_backup_restores, generate_reconnects};
use super::draft::prelude::*;
use super::flood_episodes;
use crate::keys::ADVERSARIES;
use crate::{Flood, Forgery};
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::sorted::SortedSet;

/// Added to a party's number to select the series of accounts for its signals (see `add_signals`), so that it
/// differs from the series for its floods.
const SIGNAL_SERIES_OFFSET: u32 = 1_000;

/// How long before its flood a node on a ring opens its connection.
const CONTACT_BEFORE_US: u64 = 200_000;

/// The pause between a flood and the second transactions of its accounts.
const SECOND_ROUND_DELAY_US: u64 = 50_000;

/// The size of the data in each transaction of a flood.
const FLOOD_BYTES: u32 = 32;

const LARGER_PARTIES: &str =
    "each party is larger than the previous one; lower adversaries.party_factor, or raise nodes";

/// One attacker, with its nodes and its victim.
struct Party {
    /// The party's index, which is also the series of accounts for its floods.
    number: u32,
    victim: NodeId,
    nodes: Vec<NodeId>,
    /// Honest nodes that are linked to the victim.
    relays: Vec<NodeId>,
}

/// Generates the floods and signals of all parties. Without a ring, it also generates reconnections and
/// restored backups.
pub(crate) fn generate(draft: &mut Draft<'_>) {
    let on_ring = draft.ring.is_some();
    let parties = pick_parties(draft);
    for party in &parties {
        if !on_ring {
            party.nodes.iter().for_each(|node| draft.link(*node, party.victim));
        }
        add_flood_waves(draft, party);
        add_signals(draft, party);
    }
    if !on_ring {
        add_connection_rotations(draft, &parties);
        generate_reconnects(draft);
        generate_backup_restores(draft);
    }
}

/// Assigns a victim and nodes to each party. Each party is `party_factor` times as large as the previous one.
fn pick_parties(draft: &mut Draft<'_>) -> Vec<Party> {
    let on_ring = draft.ring.is_some();
    let mut dice = draft.dice("parties", 0);
    let count: u32 = draft.roll(&ADVERSARIES.parties, &mut dice);
    let honest_nodes: SortedSet<&NodeId> =
        draft.hubs.iter().flat_map(|hub| hub.spokes.iter().chain([&hub.node])).collect();
    let mut free_nodes: Vec<NodeId> =
        (0..draft.scenario.nodes as u16).map(NodeId).filter(|node| !honest_nodes.contains(node)).collect();
    dice.shuffle(&mut free_nodes);
    let mut party_size: usize = draft.roll(&ADVERSARIES.party_slots, &mut dice);
    let growth_factor: usize = draft.roll(&ADVERSARIES.party_factor, &mut dice);
    let hubs_with_spokes: Vec<_> = draft.hubs.iter().map(|hub| (hub.node, hub.spokes.clone())).collect();
    let mut hubs_with_spokes = hubs_with_spokes.into_iter();
    let mut parties = Vec::new();
    for number in 0..count {
        let target =
            if on_ring { free_nodes.pop().map(|node| (node, Vec::new())) } else { hubs_with_spokes.next() };
        let Some((victim, relays)) = target else { break };
        let attacks_steady_receiver = number == 0 && draft.steady.is_some() && !on_ring;
        if attacks_steady_receiver {
            // The first hub receives the scenario's steady traffic. Like the senders of that traffic, its
            // attacker gets extra nodes if the scenario has too few.
            while free_nodes.len() < party_size {
                free_nodes.push(draft.add_node());
            }
        }
        let nodes = free_nodes.split_off(free_nodes.len().saturating_sub(party_size));
        let remedy = if number == 0 { MORE_NODES } else { LARGER_PARTIES };
        draft.report_change(ADVERSARIES.party_slots.path, party_size, nodes.len(), remedy);
        party_size = party_size.saturating_mul(growth_factor);
        if on_ring || !nodes.is_empty() {
            parties.push(Party { number, victim, nodes, relays });
        }
    }
    // Attackers get the nodes that are neither hubs nor spokes, so leave them half of all nodes.
    let spokes = (u64::from(draft.scenario.nodes) / 2 / u64::from(count.max(1))).saturating_sub(1).max(1);
    let equal_sizes = if count > 1 && growth_factor > 1 { " and adversaries.party_factor=1" } else { "" };
    let remedy = format!(
        "each party needs a hub as its victim, and nodes that are no spokes; set links.hubs={count} and links.spokes={spokes}{equal_sizes}, \
         or raise nodes"
    );
    draft.report_adjustment(&ADVERSARIES.parties, count as usize, parties.len(), &remedy);
    parties
}

/// Adds the waves that start within the fault period. In a wave, every node of the party floods at once.
fn add_flood_waves(draft: &mut Draft<'_>, party: &Party) {
    let mut dice = draft.dice("flood-of-party", party.number.into());
    let starts_us = wave_starts_us(draft, &mut dice);
    let waves = starts_us.len() as u32;
    for (wave, at_us) in (0..).zip(starts_us) {
        if at_us >= draft.chaos_us {
            return draft.report_adjustment(&ADVERSARIES.flood_waves, waves, wave, LONGER_CHAOS);
        }
        for (node, node_index) in party.nodes.iter().zip(0u32..) {
            // Each pair of node and wave has its own random stream and its own block of accounts.
            let dice_index = u64::from(node.0) << 16 | u64::from(wave);
            let dice = draft.dice("flood-of-node", dice_index);
            let account_block = node_index * waves + wave;
            if let Some(sampled) = sample_flood(draft, party, account_block, dice) {
                add_flood(draft, *node, at_us, sampled);
            }
        }
        // Add honest traffic and faults at the victim while this wave lasts.
        flood_episodes::generate(draft, party.victim, &party.relays, at_us, wave);
    }
}

/// Samples the start time of each wave.
fn wave_starts_us(draft: &Draft<'_>, dice: &mut Dice) -> Vec<u64> {
    let key = &ADVERSARIES.flood_waves;
    let waves = draft.count_per_run(key, draft.roll(key, dice));
    let interval_us = draft.roll::<u64>(&ADVERSARIES.flood_wave_ms, dice) * 1_000;
    // Start at a random time between 1/16 and 1/8 of the fault period.
    let mut first_us = draft.chaos_us / 16 + dice.below(draft.chaos_us / 16 + 1);
    // With steady traffic, the waves move into `window_us`, in which that traffic is measured. The exception
    // is a scenario that delays its traffic until after the first wave, to measure how much room a flood
    // leaves for later senders.
    let usual_start_us = TRAFFIC.start_ms.default.unsigned_abs() * 1_000;
    let precedes_traffic = |start_us: u64| start_us > usual_start_us && first_us < start_us;
    if let Some(steady) = &draft.steady
        && !precedes_traffic(steady.start_us)
    {
        if !draft.scenario.draws.contains_key(ADVERSARIES.flood_wave_ms.path) {
            // Without an interval, the waves are spread over the measured time like other faults.
            let occurrences = draft.occurrence_streams(key, waves, "flood-wave");
            return occurrences.iter().filter_map(|dice| Some(dice.aim?.at_us)).collect();
        }
        first_us = steady.window_us.start;
    }
    (0..waves).map(|wave| first_us.saturating_add(interval_us.saturating_mul(wave))).collect()
}

/// One attacker node's flood in one wave.
struct SampledFlood {
    flood: Flood,
    /// Whether the flood reaches its victim through another node. On a ring, `flood.via` is `None` even then.
    is_relayed: bool,
    /// An honest neighbour of the victim, if it has one.
    relay: Option<NodeId>,
    /// The number of accounts before the swarm level scaled it.
    unscaled_accounts: u32,
    /// The share of the accounts that send a second transaction, per 1,000.
    again_per_mille: u64,
}

/// Samples one attacker node's flood. `account_block` selects a range of the party's accounts that no other
/// node or wave uses. Returns `None` if the flood has no accounts at any swarm level.
fn sample_flood(
    draft: &Draft<'_>,
    party: &Party,
    account_block: u32,
    mut dice: Dice,
) -> Option<SampledFlood> {
    let swarm_intensity = draft.intensity(&ADVERSARIES.flood_keys);
    let unscaled_accounts: u32 = draft.roll(&ADVERSARIES.flood_keys, &mut dice);
    let every_us: u64 = draft.roll(&ADVERSARIES.flood_every_us, &mut dice);
    // A block has room for the largest flood that the scenario allows.
    let (_, max_accounts) = draft.scenario.distribution(&ADVERSARIES.flood_keys).bounds();
    let block_size = swarm_intensity.count(max_accounts.max(1).unsigned_abs());
    let relayed_per_mille = draft.roll(&ADVERSARIES.flood_relayed_per_mille, &mut dice);
    let again_per_mille: u64 = draft.roll(&ADVERSARIES.flood_again_per_mille, &mut dice);
    let application_per_mille = draft.roll(&ADVERSARIES.flood_application_per_mille, &mut dice);
    let stamp_ms = draft.roll(&ADVERSARIES.flood_stamp_ms, &mut dice);
    let forged_per_mille = draft.roll(&ADVERSARIES.forged_per_mille, &mut dice);
    let relay = dice.pick(&party.relays).copied();
    let can_be_relayed = relay.is_some() || draft.ring.is_some();
    let is_relayed = can_be_relayed && dice.per_mille(relayed_per_mille);
    let class = if dice.per_mille(application_per_mille) {
        Class::Application
    } else {
        *dice.pick(&[Class::Control, Class::Storage, Class::E2e]).expect("three classes")
    };
    let forgeries = [Forgery::Transaction, Forgery::Payload, Forgery::Delegation];
    // A heavy swarm level multiplies the share of forged floods. `thin_share` does not raise it above one
    // half, so that valid floods still occur.
    let forged_per_mille = draft.intensity(&ADVERSARIES.forged_per_mille).thin_share(forged_per_mille);
    let forgery = *dice.pick(&forgeries).expect("three forgeries");
    let is_forged = dice.per_mille(forged_per_mille);
    if unscaled_accounts == 0 {
        return None;
    }
    let flood = Flood {
        to: party.victim,
        via: if is_relayed { relay } else { None },
        class,
        keys: party.number,
        first_key: account_block.saturating_mul(saturating_u32(block_size)),
        sequence: 0,
        count: saturating_u32(swarm_intensity.count(unscaled_accounts.into())),
        every_us,
        bytes: FLOOD_BYTES,
        // How far each timestamp is ahead of the attacker's clock.
        stamp_ms,
        forgery: is_forged.then_some(forgery),
    };
    Some(SampledFlood { flood, is_relayed, relay, unscaled_accounts, again_per_mille })
}

/// Adds a flood from `node`, with the connections that it needs and its second round.
fn add_flood(draft: &mut Draft<'_>, node: NodeId, at_us: u64, sampled: SampledFlood) {
    if let Some(relay) = sampled.flood.via {
        draft.link(node, relay);
    }
    add_second_round(draft, node, at_us, &sampled);
    let SampledFlood { flood, is_relayed, .. } = sampled;
    // On a ring, a direct flood needs a connection first.
    if draft.ring.is_some() && !is_relayed {
        let contact_us = at_us.saturating_sub(CONTACT_BEFORE_US).min(draft.chaos_us - 1);
        draft.add_first_contact(contact_us, node, flood.to);
    }
    if flood.count > 0 {
        draft.add_action_in_fault_period(at_us, node, Act::Flood(flood));
    }
}

/// Makes some accounts of the flood that starts at `at_us` send a second transaction after the flood. It goes
/// through the honest relay, so a stream of a direct flood then arrives through a second slot.
fn add_second_round(draft: &mut Draft<'_>, node: NodeId, at_us: u64, sampled: &SampledFlood) {
    let Some(relay) = sampled.relay else { return };
    let share_of =
        |accounts: u32| u32::try_from(u64::from(accounts) * sampled.again_per_mille / 1_000).unwrap_or(0);
    if share_of(sampled.unscaled_accounts) == 0 {
        return;
    }
    // Add the link even if the scaled flood sends nothing again, so that the swarm level does not change the
    // links.
    draft.link(node, relay);
    let flood = &sampled.flood;
    let delay_us = flood.every_us.saturating_mul(flood.count.into()).saturating_add(SECOND_ROUND_DELAY_US);
    let count = share_of(flood.count);
    if count > 0 {
        let second_round = Flood { via: Some(relay), sequence: 1, count, ..flood.clone() };
        draft.add_action_in_fault_period(at_us.saturating_add(delay_us), node, Act::Flood(second_round));
    }
}

fn saturating_u32(value: u64) -> u32 {
    u32::try_from(value).unwrap_or(u32::MAX)
}

/// Adds out-of-band signals from new accounts to the party's victim, starting in the first half of the fault
/// period. A signal is a control message that uses no connection, so its stream is charged to the victim's
/// own share instead of a slot.
fn add_signals(draft: &mut Draft<'_>, party: &Party) {
    let mut dice = draft.dice("signals", party.number.into());
    let sampled = draft.count_per_run(&ADVERSARIES.signals, draft.roll(&ADVERSARIES.signals, &mut dice));
    let count = saturating_u32(draft.intensity(&ADVERSARIES.signals).count(sampled));
    if count > 0 {
        let every_us = draft.roll(&ADVERSARIES.flood_every_us, &mut dice);
        let at_us = dice.below(draft.chaos_us / 2 + 1);
        let keys = SIGNAL_SERIES_OFFSET + party.number;
        draft.add_action_in_fault_period(at_us, party.victim, Act::Signalling { keys, count, every_us });
    }
}

/// Adds rotations, evenly spaced over the fault period. Each closes and reopens all connections between one
/// party and its victim, so that the party occupies other slots.
fn add_connection_rotations(draft: &mut Draft<'_>, parties: &[Party]) {
    // Like the number of parties, this count does not scale with the number of nodes.
    let sampled = draft.roll(&ADVERSARIES.rotations, &mut draft.dice("rotations", 0));
    let count =
        draft.intensity(&ADVERSARIES.rotations).count(draft.count_per_run(&ADVERSARIES.rotations, sampled));
    for (index, party) in (0..count).zip(parties.iter().cycle()) {
        let mut dice = draft.dice("rotation-of-party", index);
        let interval_us = draft.chaos_us / (count + 1);
        let at_us = interval_us * (index + 1) + dice.below(interval_us / 16 + 1);
        for node in &party.nodes {
            let closed_us = draft.roll(&ADVERSARIES.away_us, &mut dice);
            add_reconnect(draft, at_us, closed_us, *node, party.victim);
        }
    }
}
