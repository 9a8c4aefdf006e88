//! Generates honest traffic: bursts, key rotations, and the bursts that must arrive after all faults have
//! ended.

use super::draft::prelude::*;
use super::ring::RING;
use std::collections::BTreeSet;

section! {
    /// Bursts of messages.
    LOAD Load load {
        /// Total number of bursts.
        bursts = 60, COUNT;
        /// Share of bursts between a hub and its spokes, per 1,000. The rest are between other linked nodes.
        hub_per_mille = 800, PER_MILLE;
        /// Share of bursts that go through a relay, per 1,000.
        relayed_per_mille = 0, PER_MILLE;
        /// Streams of a hub. Its bursts use the same few streams, and new ones are opened over time.
        streams = 16, 1..=10_000;
        /// Number of waves per hub. The bursts of a wave start together.
        waves = 6, 1..=10_000;
        /// Maximum offset of a burst from the start of its wave, in microseconds.
        wave_spread_us = 2_000, TIME_US;
        /// Messages per burst.
        messages = 4, 1..=1_000_000;
        /// Interval between the messages of a burst, in microseconds.
        every_us = 500, TIME_US;
        /// Payload size of each message, in bytes.
        bytes = 128, 0..=60_000_000;
        /// Number of times that each message is sent.
        copies = 1, 1..=100 => "copies" x 2 "Messages that their sender sends more than once.";
        /// Interval between the copies of a message, in microseconds.
        copy_every_us = 300_000, TIME_US;
        /// Cancel the sequence reservation of every Nth message; 0 cancels none.
        cancel_reserve_every = 0, COUNT
            => "cancelled-reservations" x 2 "Callers that stop waiting for a reservation of sequence numbers.";
        /// Cancel the admission of every Nth message; 0 cancels none.
        cancel_admit_every = 0, COUNT
            => "cancelled-admissions" x 2 "Callers that stop waiting for an admission.";
        /// Delay before a reservation or admission is cancelled, in microseconds.
        cancel_after_us = 300, TIME_US;
        /// Bursts after all faults have ended. Each has at most 4 messages, sent once and at most 1 ms apart.
        after_quiesce_bursts = 8, COUNT;
        /// Time after which each sender changes its delegated key, in milliseconds; 0 for never.
        rotate_every_ms = 0, TIME_MS;
    }
}

/// Returns the streams of each hub in the order in which they open, and sets the times of its waves. Each
/// wave falls into its own equal part of the fault period, so that every incarnation has work.
pub(crate) fn streams(draft: &mut plan::Draft) -> Vec<Vec<(NodeId, NodeId, Class)>> {
    let (scenario, chaos_us) = (&draft.scenario, draft.chaos_us);
    let mut requested = Vec::new();
    let hubs = draft.hubs.iter_mut().map(|hub| {
        let waves: u64 = scenario.roll(&LOAD.waves, &mut hub.dice);
        let both_ways = hub.spokes.iter().flat_map(|spoke| [(hub.node, *spoke), (*spoke, hub.node)]);
        let of_classes = |(from, to)| Class::ALL.map(|class| (from, to, class));
        let mut streams: Vec<_> = both_ways.flat_map(of_classes).collect();
        hub.dice.shuffle(&mut streams);
        let count = scenario.roll(&LOAD.streams, &mut hub.dice);
        requested.push(count);
        streams.truncate(count);
        let part_us = (chaos_us / waves).max(1);
        let wave = |wave: u64| (wave * part_us + hub.dice.below(part_us * 3 / 4 + 1)).min(chaos_us - 1);
        hub.waves_us = (0..waves).map(wave).collect();
        streams
    });
    let hubs: Vec<_> = hubs.collect();
    for (count, streams) in requested.into_iter().zip(&hubs) {
        draft.adjusted(&LOAD.streams, count, streams.len(), "raise links.spokes");
    }
    hubs
}

pub(crate) fn draw(draft: &mut Draft<'_>) {
    let bursts = draft.occurrences(&LOAD.bursts, draft.count(&LOAD.bursts, "bursts"), "burst");
    for (mut dice, index) in bursts.into_iter().zip(0..) {
        let (from, path, wave_us) = pick_path(draft, &mut dice, index);
        let spread: u64 = draft.roll(&LOAD.wave_spread_us, &mut dice);
        let at_us = match wave_us {
            Some(wave) if dice.aim.is_none() => wave.saturating_add(dice.below(spread + 1)),
            _ => draft.start_us(&mut dice, draft.chaos_us, 0),
        };
        let burst = burst(draft, &mut dice, path);
        draft.act_in_chaos(at_us, from, Act::Send(burst));
    }
    // Both the sender and the relay sign a message.
    let signers = draft.sent().flat_map(|sent| [Some(sent.from), sent.burst.via]).flatten().collect();
    rotations(draft, &signers);
    after_quiesce(draft);
}

/// Picks the path of a burst. Returns its sender, a burst with only the destination, relay and class set, and
/// the time of its wave, or `None` if it may start at any time.
fn pick_path(draft: &Draft<'_>, dice: &mut Dice, index: u64) -> (NodeId, Burst, Option<u64>) {
    if let Some((sender, steady)) = dice.aim.and_then(|aim| aim.node).zip(draft.steady.as_ref()) {
        let path_keys = ["load.hub_per_mille", "load.relayed_per_mille", "load.streams", "load.wave*"];
        draft.unused(&path_keys, "bursts take the way of the steady traffic; set load.target to any");
        let via = steady.relays.get(&sender).copied();
        return (sender, Burst { via, ..Burst::one(steady.receiver, super::steady::CLASS) }, None);
    }
    let hub_per_mille = draft.roll(&LOAD.hub_per_mille, dice);
    let relayed_per_mille = draft.roll(&LOAD.relayed_per_mille, dice);
    if !draft.hubs.is_empty() && dice.per_mille(hub_per_mille) {
        let index = (index % draft.hubs.len() as u64) as usize;
        let hub = &draft.hubs[index];
        let streams = &draft.streams[index];
        // Half of a hub's streams are open at first, all in its last wave.
        let waves = hub.waves_us.len().max(1);
        let wave = dice.below(waves as u64) as usize;
        let open = (streams.len() * (waves + wave + 1)).div_ceil(2 * waves).min(streams.len());
        if let Some((from, to, class)) = dice.pick(&streams[..open]).copied() {
            let path = Burst::one(to, class);
            let wave_us = hub.waves_us.get(wave).copied();
            // A relayed stream starts at another spoke of the hub.
            let origin = hub.spokes.iter().find(|spoke| **spoke != to && **spoke != from);
            if let Some(origin) = origin.filter(|_| from == hub.node && dice.per_mille(relayed_per_mille)) {
                return (*origin, Burst { via: Some(hub.node), ..path }, wave_us);
            }
            return (from, path, wave_us);
        }
    }
    let (from, to) = match dice.pick(&draft.links) {
        Some(link) if dice.per_mille(500) => (link.a, link.b),
        Some(link) => (link.b, link.a),
        None => draft.pair(dice),
    };
    (from, Burst::one(to, any_class(dice)), None)
}

/// Samples the remaining fields of a burst whose path is chosen.
fn burst(draft: &Draft<'_>, dice: &mut Dice, path: Burst) -> Burst {
    let every = |key: &Key, dice: &mut Dice| draft.intensity(key).every(draft.roll(key, dice));
    let route = match path.class {
        _ if draft.ring.is_none() => Route::Links,
        Class::Control | Class::Storage if draft.chance(&RING.searches_per_mille, dice) => Route::Search,
        _ => Route::Ring,
    };
    Burst {
        route,
        count: draft.roll(&LOAD.messages, dice),
        every_us: draft.roll(&LOAD.every_us, dice),
        bytes: draft.roll(&LOAD.bytes, dice),
        copies: draft.intensity(&LOAD.copies).copies(draft.roll(&LOAD.copies, dice)),
        copy_every_us: draft.roll(&LOAD.copy_every_us, dice),
        cancel_reserve_every: every(&LOAD.cancel_reserve_every, dice),
        cancel_admit_every: every(&LOAD.cancel_admit_every, dice),
        cancel_after_us: draft.roll(&LOAD.cancel_after_us, dice),
        ..path
    }
}

fn rotations(draft: &mut Draft<'_>, signers: &BTreeSet<NodeId>) {
    for node in signers {
        let mut dice = draft.dice("rotation", u64::from(node.0));
        let every_us = draft.roll::<u64>(&LOAD.rotate_every_ms, &mut dice) * 1_000;
        if every_us == 0 {
            continue;
        }
        let mut at_us = dice.between(every_us / 2, every_us);
        if every_us / 2 >= draft.chaos_us {
            draft.unused(&[LOAD.rotate_every_ms.path], LONGER_CHAOS);
        }
        while at_us < draft.chaos_us {
            draft.rotate(at_us, *node);
            at_us += dice.between(every_us * 3 / 4, every_us * 5 / 4).max(1_000);
        }
    }
}

/// Generates the bursts that follow the end of all faults. If a delegation may have expired by then, each
/// signer first rotates its key.
fn after_quiesce(draft: &mut Draft<'_>) {
    let settle_us = draft.end_us - draft.chaos_us;
    let mut signers = BTreeSet::new();
    let bursts = draft.each(draft.count(&LOAD.after_quiesce_bursts, "after-quiesce"), "after-quiesce");
    for (mut dice, index) in bursts.into_iter().zip(0..) {
        let (from, path, _) = pick_path(draft, &mut dice, index);
        let full = burst(draft, &mut dice, path);
        let burst = Burst {
            count: full.count.min(4),
            every_us: full.every_us.min(1_000),
            copies: 1,
            cancel_reserve_every: 0,
            cancel_admit_every: 0,
            ..full
        };
        let at_us = draft.chaos_us + settle_us / 3 + dice.below(settle_us / 20 + 1);
        signers.extend([Some(from), burst.via].into_iter().flatten());
        draft.act(at_us, from, Act::Send(burst));
    }
    if draft.config.delegation_lifetime_ms * 1_000 <= draft.end_us * 2 {
        signers.into_iter().for_each(|node| draft.rotate(draft.chaos_us + settle_us / 4, node));
    }
}
