//! Generates honest traffic: bursts, key rotations, and the bursts that must arrive after all faults have
//! ended.
//!
//! Most bursts run between a hub and one of its spokes. They start in *waves*, so that the hub commits many
//! streams in one batch.
//!
//! If the scenario also has steady traffic, then each burst's start time, and possibly its sender, are chosen
//! in advance. `dice.aim` holds them.

use super::draft::prelude::*;
use crate::keys::{LOAD, RING};
use groundhog_core::plan::generator::LaneBurst;
use groundhog_core::sorted::SortedSet;

/// The maximum number of messages in a burst after the fault period.
const FINAL_BURST_MAX_MESSAGES: u32 = 4;

/// The maximum interval between the messages of such a burst.
const FINAL_BURST_MAX_INTERVAL_US: u64 = 1_000;

/// The minimum time between two key rotations of one node.
const MIN_ROTATION_INTERVAL_US: u64 = 1_000;

/// Returns the streams of each hub in the order in which they open, and sets the times of its waves.
pub(crate) fn sample_hub_streams_and_waves(draft: &mut plan::Draft) -> Vec<Vec<PlannedStream>> {
    let chaos_us = draft.chaos_us;
    let mut requested_counts = Vec::new();
    let mut hub_streams = Vec::with_capacity(draft.hubs.len());
    for hub in &mut draft.hubs {
        let waves: u64 = draft.scenario.roll(&LOAD.waves, &mut hub.dice);

        let mut streams = possible_streams(hub.node, &hub.spokes);
        hub.dice.shuffle(&mut streams);
        let count: usize = draft.scenario.roll(&LOAD.streams, &mut hub.dice);
        requested_counts.push(count);
        streams.truncate(count);
        hub_streams.push(streams);

        hub.waves_us = sample_wave_starts_us(&mut hub.dice, waves, chaos_us);
    }
    // Report each hub that has fewer streams than requested.
    for (count, streams) in requested_counts.into_iter().zip(&hub_streams) {
        draft.report_adjustment(&LOAD.streams, count, streams.len(), "raise links.spokes");
    }
    hub_streams
}

/// All streams between a hub and its spokes, in both directions and all classes.
fn possible_streams(hub: NodeId, spokes: &[NodeId]) -> Vec<PlannedStream> {
    let directions = spokes.iter().flat_map(|spoke| [(hub, *spoke), (*spoke, hub)]);
    let in_each_class =
        |(origin, destination)| Class::ALL.map(|class| PlannedStream { origin, destination, class });
    directions.flat_map(in_each_class).collect()
}

/// Divides the fault period into equal parts, and starts one wave in the first three quarters of each. This
/// spreads the traffic out, so that a hub still has work after it restarts from a crash.
fn sample_wave_starts_us(dice: &mut Dice, waves: u64, chaos_us: u64) -> Vec<u64> {
    let part_us = (chaos_us / waves).max(1);
    let wave_start_us = |wave: u64| {
        let offset_us = dice.below(part_us * 3 / 4 + 1);
        (wave * part_us + offset_us).min(chaos_us - 1)
    };
    (0..waves).map(wave_start_us).collect()
}

pub(crate) fn generate(draft: &mut Draft<'_>) {
    let count = draft.count(&LOAD.bursts, "bursts");
    let dice_per_burst = draft.occurrence_streams(&LOAD.bursts, count, "burst");
    for (mut dice, burst_index) in dice_per_burst.into_iter().zip(0..) {
        let BurstPath { sender, template, wave_us } = pick_path(draft, &mut dice, burst_index);
        let spread_us: u64 = draft.roll(&LOAD.wave_spread_us, &mut dice);
        // Pass no duration, because a burst only has to start within the fault period.
        let at_us = match wave_us {
            // The spread is only a maximum, so a smaller offset is no adjustment.
            Some(wave_us) if dice.aim.is_none() => {
                wave_us.saturating_add(dice.below(spread_us + 1)).min(draft.chaos_us - 1)
            }
            _ => draft.start_us(&mut dice, draft.chaos_us, NO_DURATION),
        };
        let burst = sample_burst(draft, &mut dice, template);
        let ends = (sender, burst.via.unwrap_or(burst.to));
        draft.lane_bursts.push(LaneBurst { ends, at_us, lane: burst.class.index() as u8 });
        draft.add_action_in_fault_period(at_us, sender, Act::Send(burst));
    }
    // Both the sender and the relay sign a message.
    let signers =
        draft.bursts().flat_map(|planned| [Some(planned.from), planned.burst.via]).flatten().collect();
    add_key_rotations(draft, &signers);
    add_final_bursts(draft);
}

/// Where a burst travels.
struct BurstPath {
    sender: NodeId,
    /// A burst with only its destination, relay and class set.
    template: Burst,
    /// The start of its wave, or `None` if it may start at any time.
    wave_us: Option<u64>,
}

/// Picks the path of a burst: that of the steady traffic, a stream of a hub, or any link.
fn pick_path(draft: &Draft<'_>, dice: &mut Dice, burst_index: u64) -> BurstPath {
    // With steady traffic, `dice.aim` can direct the burst at one of that traffic's senders.
    if let Some(sender) = dice.aim.and_then(|aim| aim.node)
        && let Some(steady) = &draft.steady
    {
        let path_keys =
            [&LOAD.hub_per_mille, &LOAD.relayed_per_mille, &LOAD.streams, &LOAD.waves, &LOAD.wave_spread_us];
        draft.report_unused(
            &path_keys.map(|key| key.path),
            "bursts take the way of the steady traffic; set load.target to any",
        );
        let via = steady.relays.get(&sender).copied();
        let template = Burst { via, ..Burst::one(steady.receiver, super::steady::CLASS) };
        return BurstPath { sender, template, wave_us: None };
    }
    let hub_per_mille = draft.roll(&LOAD.hub_per_mille, dice);
    let relayed_per_mille = draft.roll(&LOAD.relayed_per_mille, dice);
    if !draft.hubs.is_empty() && dice.per_mille(hub_per_mille) {
        // The hubs take turns.
        let hub_index = (burst_index % draft.hubs.len() as u64) as usize;
        if let Some(path) = pick_hub_path(draft, dice, hub_index, relayed_per_mille) {
            return path;
        }
    }
    // Pick any link, in either direction. A ring lists no links, so pick a pair of nodes there.
    let (sender, to) = match dice.pick(&draft.links) {
        Some(link) if dice.per_mille(500) => (link.a, link.b),
        Some(link) => (link.b, link.a),
        None => draft.pair(dice),
    };
    BurstPath { sender, template: Burst::one(to, any_class(dice)), wave_us: None }
}

/// Picks a wave of a hub, and one of the streams that are open by then. Returns `None` if it has no stream.
fn pick_hub_path(
    draft: &Draft<'_>,
    dice: &mut Dice,
    hub_index: usize,
    relayed_per_mille: u64,
) -> Option<BurstPath> {
    let hub = &draft.hubs[hub_index];
    let streams = &draft.hub_streams[hub_index];
    let waves = hub.waves_us.len().max(1);
    let wave = dice.below(waves as u64) as usize;
    // The share of open streams grows linearly, from just over half in the first wave to all in the last.
    let open_streams = (streams.len() * (waves + wave + 1)).div_ceil(2 * waves).min(streams.len());
    let PlannedStream { origin, destination, class } = *dice.pick(&streams[..open_streams])?;
    let template = Burst::one(destination, class);
    let wave_us = hub.waves_us.get(wave).copied();
    // A burst from the hub may instead start at another spoke, with the hub as its relay.
    let other_spoke = hub.spokes.iter().find(|spoke| **spoke != destination && **spoke != origin);
    if let Some(&sender) = other_spoke
        && origin == hub.node
        && dice.per_mille(relayed_per_mille)
    {
        return Some(BurstPath { sender, template: Burst { via: Some(hub.node), ..template }, wave_us });
    }
    Some(BurstPath { sender: origin, template, wave_us })
}

/// Samples the remaining fields of a burst whose path is chosen. `draft.intensity` scales its copies and
/// cancellations by the seed's swarm level.
fn sample_burst(draft: &Draft<'_>, dice: &mut Dice, template: Burst) -> Burst {
    let sample_every_nth = |key: &Key, dice: &mut Dice| draft.intensity(key).every(draft.roll(key, dice));
    // On a ring overlay, these classes can be lookups (`Route::Search`), whose final node routing finds.
    let may_be_lookup = matches!(template.class, Class::Control | Class::Storage);
    let route = if draft.ring.is_none() {
        Route::Links
    } else if may_be_lookup && draft.chance(&RING.searches_per_mille, dice) {
        Route::Search
    } else {
        Route::Ring
    };
    Burst {
        route,
        count: draft.roll(&LOAD.messages, dice),
        every_us: draft.roll(&LOAD.every_us, dice),
        bytes: draft.roll(&LOAD.bytes, dice),
        copies: draft.intensity(&LOAD.copies).copies(draft.roll(&LOAD.copies, dice)),
        copy_every_us: draft.roll(&LOAD.copy_every_us, dice),
        cancel_reserve_every: sample_every_nth(&LOAD.cancel_reserve_every, dice),
        cancel_admit_every: sample_every_nth(&LOAD.cancel_admit_every, dice),
        cancel_after_us: draft.roll(&LOAD.cancel_after_us, dice),
        ..template
    }
}

/// Rotates each signer's delegated key during the fault period, every `load.rotate_every_ms` plus or minus a
/// quarter.
fn add_key_rotations(draft: &mut Draft<'_>, signers: &SortedSet<NodeId>) {
    for node in signers {
        let mut dice = draft.dice("rotation", u64::from(node.0));
        let every_us = draft.roll::<u64>(&LOAD.rotate_every_ms, &mut dice) * 1_000;
        if every_us == 0 {
            continue;
        }
        let mut at_us = dice.between(every_us / 2, every_us);
        // If the interval is too long for any rotation to happen, advise a longer fault period.
        if every_us / 2 >= draft.chaos_us {
            draft.report_unused(&[LOAD.rotate_every_ms.path], LONGER_CHAOS);
        }
        while at_us < draft.chaos_us {
            draft.add_key_rotation(at_us, *node);
            at_us += dice.between(every_us * 3 / 4, every_us * 5 / 4).max(MIN_ROTATION_INTERVAL_US);
        }
    }
}

/// Generates the bursts that follow the end of all faults. If a delegation may have expired by then, each
/// signer first rotates its key.
fn add_final_bursts(draft: &mut Draft<'_>) {
    // Keys rotate a quarter of the way into the fault-free period, and bursts start after a third of it.
    // Their starts are spread over another twentieth.
    let fault_free_us = draft.end_us - draft.chaos_us;
    let mut signers = SortedSet::new();
    let count = draft.count(&LOAD.after_quiesce_bursts, "after-quiesce");
    for (mut dice, burst_index) in draft.random_streams(count, "after-quiesce").into_iter().zip(0..) {
        let BurstPath { sender, template, .. } = pick_path(draft, &mut dice, burst_index);
        let sampled = sample_burst(draft, &mut dice, template);
        let burst = Burst {
            count: sampled.count.min(FINAL_BURST_MAX_MESSAGES),
            every_us: sampled.every_us.min(FINAL_BURST_MAX_INTERVAL_US),
            copies: 1,
            cancel_reserve_every: 0,
            cancel_admit_every: 0,
            ..sampled
        };
        let at_us = draft.chaos_us + fault_free_us / 3 + dice.below(fault_free_us / 20 + 1);
        signers.insert(sender);
        signers.extend(burst.via);
        draft.add_action(at_us, sender, Act::Send(burst));
    }
    // These bursts must arrive, so they must not be signed under an expired delegation. To leave a margin,
    // a delegation counts as safe only if it lasts more than twice as long as the run.
    let delegation_lifetime_us = draft.config.delegation_lifetime_ms * 1_000;
    let delegations_may_expire = delegation_lifetime_us <= draft.end_us * 2;
    if delegations_may_expire {
        for node in signers {
            draft.add_key_rotation(draft.chaos_us + fault_free_us / 4, node);
        }
    }
}
