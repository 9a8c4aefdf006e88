//! The `[attacks]` section of a scenario, and the actions that it generates.

use super::{Attack, Selection, gaps};
use crate::plan::generator::machines::MACHINES;
use crate::plan::scenario::COUNT;
use crate::plan::{Dice, Draft, Key};
use crate::program::workload::{BurstsByRoute, LOAD, Step, add_action, sample_packet};
use crate::program::{Abilities, Act, Burst};
use crate::tested::MAX_LONG_RUN_MESSAGES;
use crate::units::NodeId;
use std::collections::BTreeSet;

crate::section! {
    /// Attacks that wait for an event, or that need the program's cooperation.
    ATTACKS Attacks attacks {
        /// Number of each sender's latest accepted packets that are replayed when the faults have ended, together with some older ones.
        final_replays = 0, 0..=4_000;
        /// Every Nth seed has a long run of messages on one link, which extends the period with faults; 0 is never.
        long_run_every = 0, COUNT;
        /// Number of messages in a long run.
        long_run_messages = 1_100, 1..=MAX_LONG_RUN_MESSAGES as i64;
        /// Forged packets, if the program declares that it authenticates packets.
        forgeries = 4, COUNT;
        /// Accepted messages that their sender retries, if the program declares retries.
        retries = 4, COUNT;
        /// In every Nth seed, a sender that declares the width of its numbers skips to each power of two, which extends the period with faults; 0 is never.
        number_gaps_every = 4, COUNT;
    }
}

/// How far the number of a forgery is ahead, with weights: upcoming, within a typical window, and beyond it.
const FORGED_AHEAD: [(u64, u32); 6] = [(0, 3), (1, 1), (2, 1), (40, 1), (5_000, 1), (1_000_000, 2)];

/// The range of a sender's timeout, in microseconds.
const RETRY_AFTER_US: (u64, u64) = (1_000, 40_000);

/// The messages of a long run are this many flushes apart, so that no backlog builds up for a crash to discard.
const FLUSHES_PER_MESSAGE: u64 = 10;

/// Crashed nodes are up again after an eighth of the settling time, and new traffic starts after a quarter.
const SETTLE_DIVISOR: u64 = 5;

fn value(draft: &Draft, key: &Key) -> u64 {
    draft.roll(key, &mut draft.dice(key.path, 0))
}

/// Generates the long run and the number gaps. They extend the period with faults, so call this before the rest of the workload.
pub(in crate::program) fn long_bursts(draft: &mut Draft, abilities: &Abilities) {
    let flush_us = |key| draft.scenario.draw(key).bounds().1.unsigned_abs();
    let every_us =
        flush_us(&MACHINES.flush_us).max(flush_us(&MACHINES.flush_directory_us)) * FLUSHES_PER_MESSAGE;
    // Each kind occurs in every Nth seed. The offsets put long runs and gaps in different seeds if both periods are even.
    let is_due = |key, offset: u64| draft.seed.wrapping_add(offset).checked_rem(value(draft, key)) == Some(0);
    let has_long_run = is_due(&ATTACKS.long_run_every, 1);
    let has_gaps = is_due(&ATTACKS.number_gaps_every, 2);
    if has_long_run {
        let mut dice = draft.dice("long-run", 0);
        let count = draft.roll(&ATTACKS.long_run_messages, &mut dice);
        let bytes = draft.roll(&LOAD.bytes, &mut dice);
        let (at_us, from, to) = make_room(draft, u64::from(count) * every_us, &mut dice);
        add_action(draft, at_us, from, &Act::Send(Burst { to, count, every_us, bytes }));
    }
    if has_gaps && let Some(count @ 1..) = abilities.number_bits.map(gaps::count) {
        let mut dice = draft.dice("number-gaps", 0);
        let (at_us, from, to) = make_room(draft, u64::from(count) * every_us, &mut dice);
        add_action(draft, at_us, from, &Attack::NumberGaps { to, count, every_us });
    }
}

/// Extends the period with faults for a burst. Returns its start, sender and receiver, which is a hub if there is one.
fn make_room(draft: &mut Draft, length_us: u64, dice: &mut Dice) -> (u64, NodeId, NodeId) {
    let at_us = dice.below(draft.chaos_us);
    draft.chaos_us += length_us;
    draft.end_us += length_us;
    let (one, other) = draft.busy_link(dice);
    let (from, to) = if draft.hubs.iter().any(|hub| hub.node == one) { (other, one) } else { (one, other) };
    draft.busy.push(from);
    (at_us, from, to)
}

/// Generates the attacks on the packets of the workload.
pub(in crate::program) fn attacks(draft: &mut Draft, abilities: &Abilities, routes: &BurstsByRoute) {
    report_unused_keys(draft, abilities);
    if abilities.forge.is_some() {
        let forge = |to, dice: &mut Dice| Attack::Forge { to, ahead: dice.weighted(&FORGED_AHEAD) };
        arm_at_packets(draft, &ATTACKS.forgeries, routes, forge);
    }
    if abilities.retries {
        let (min_us, max_us) = RETRY_AFTER_US;
        let retry = |to, dice: &mut Dice| Attack::Retry { to, after_us: dice.between(min_us, max_us) };
        arm_at_packets(draft, &ATTACKS.retries, routes, retry);
    }
    if let latest @ 1.. = final_replays(draft) {
        replay_after_faults(draft, Selection { latest, older: true, altered: false });
    }
}

fn report_unused_keys(draft: &Draft, abilities: &Abilities) {
    for (key, is_used, remedy) in [
        (&ATTACKS.forgeries, abilities.forge.is_some(), "declare Abilities::authenticates"),
        (&ATTACKS.retries, abilities.retries, "declare Abilities::retries"),
        (&ATTACKS.number_gaps_every, abilities.number_bits.is_some(), "declare Abilities::number_bits"),
        (&ATTACKS.long_run_messages, value(draft, &ATTACKS.long_run_every) > 0, "set attacks.long_run_every"),
    ] {
        if !is_used {
            draft.unused(&[key.path], remedy);
        }
    }
}

/// Arms as many attacks as `key` specifies, each at the time when some message is due.
fn arm_at_packets(
    draft: &mut Draft,
    key: &Key,
    routes: &BurstsByRoute,
    attack: impl Fn(NodeId, &mut Dice) -> Attack,
) {
    for mut dice in draft.each(draft.count(key, key.path), key.path) {
        let Some(&((from, to), ref bursts)) = dice.pick(routes) else {
            return draft.unused(&[key.path], "set load.bursts");
        };
        let (_, sent_us) = sample_packet(bursts, &mut dice);
        let at_us = sent_us.min(draft.chaos_us);
        add_action(draft, at_us, from, &attack(to, &mut dice));
    }
}

/// The value of `attacks.final_replays`.
pub(crate) fn final_replays(draft: &Draft) -> u32 {
    draft.roll(&ATTACKS.final_replays, &mut draft.dice(ATTACKS.final_replays.path, 0))
}

/// Replays accepted packets to every receiver, once the faults have ended.
pub(crate) fn replay_after_faults(draft: &mut Draft, selection: Selection) {
    let at_us = draft.chaos_us + (draft.end_us - draft.chaos_us) / SETTLE_DIVISOR;
    let mut receivers = BTreeSet::new();
    for action in draft.actions.iter().filter(|action| action.at_us < at_us) {
        if let Ok(Step::Send(Burst { to, .. }) | Step::NumberGaps { to, .. }) = Step::read(&action.act) {
            receivers.insert(to);
        }
    }
    for node in receivers {
        add_action(draft, at_us, node, &Attack::ReplayAccepted(selection));
    }
}
