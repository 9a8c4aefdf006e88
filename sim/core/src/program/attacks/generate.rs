//! Generates the actions of the `[attacks]` section.

use super::forgeries::SignatureDefect;
use super::tampering::Order;
use super::{ReplaySelection, gaps};
use crate::plan::keys::MACHINES;
use crate::plan::keys::program::{ATTACKS, LOAD};
use crate::plan::{Action, Dice, Draft, Key};
use crate::program::guarantee::{Guarantee, Restarts};
use crate::program::plan_fields::PlanFields;
use crate::program::workload::{RouteBursts, add_action, sample_packet};
use crate::program::{Abilities, Act, Burst, RecordedPacket, ReplayMode};
use crate::sorted::SortedSet;
use crate::units::NodeId;

/// How far a forgery's number is ahead of the genuine one, as `(distance, weight)`. A forgery takes the
/// genuine number, one of the next two, a number within a typical replay window, or one far beyond it.
const FORGED_AHEAD: [(u64, u32); 6] = [(0, 3), (1, 1), (2, 1), (40, 1), (5_000, 1), (1_000_000, 2)];

// The range of a sender's timeout.
const MIN_RETRY_AFTER_US: u64 = 1_000;
const MAX_RETRY_AFTER_US: u64 = 40_000;

/// The messages of a long run are this many flushes apart, so that no backlog builds up for a crash to
/// discard.
const FLUSHES_PER_MESSAGE: u64 = 10;

/// The final replays come after a fifth of the period without faults. This is after crashed nodes have
/// restarted (an eighth of the period), and before new traffic starts (a quarter).
const SETTLE_DIVISOR: u64 = 5;

// These are added to the seed to decide whether it has a long run or number gaps. One is odd and the other
// even, so that no seed has both if `long_run_every` and `number_gaps_every` are even.
const LONG_RUN_SEED_OFFSET: u64 = 1;
const NUMBER_GAPS_SEED_OFFSET: u64 = 2;

/// The value of a key in this seed. Repeated calls give the same value.
pub(super) fn sample_key(draft: &Draft, key: &Key) -> u64 {
    draft.roll(key, &mut draft.dice(key.path, 0))
}

pub(super) fn guarantee_of(draft: &Draft) -> Guarantee {
    draft.own.read::<PlanFields>().unwrap_or_default().guarantee
}

/// The interval between the messages of a long burst.
fn long_burst_interval_us(draft: &Draft) -> u64 {
    let max_value = |key| {
        let (_, max) = draft.scenario.distribution(key).bounds();
        max.unsigned_abs()
    };
    max_value(&MACHINES.flush_us).max(max_value(&MACHINES.flush_directory_us)) * FLUSHES_PER_MESSAGE
}

/// Whether the long run must follow the faults, because a crash would empty the cache that it should overflow.
fn is_long_run_late(draft: &Draft) -> bool {
    guarantee_of(draft).restarts == Restarts::Forget
}

fn add_long_run(draft: &mut Draft) {
    if !is_nth_seed(draft, &ATTACKS.long_run_every, LONG_RUN_SEED_OFFSET) {
        return;
    }
    let mut dice = draft.dice("long-run", 0);
    let count = draft.roll(&ATTACKS.long_run_messages, &mut dice);
    let bytes = draft.roll(&LOAD.bytes, &mut dice);
    let every_us = long_burst_interval_us(draft);
    let length_us = u64::from(count) * every_us;
    let BurstSlot { at_us, from, to } = if is_long_run_late(draft) {
        pick_link(draft, draft.end_us, &mut dice)
    } else {
        make_room(draft, length_us, &mut dice)
    };
    add_action(draft, at_us, from, &Act::Send(Burst::new(to, count, every_us, bytes)));
    let latest = final_replay_count(draft);
    if is_long_run_late(draft) && latest > 0 {
        let settle_us = draft.end_us - draft.chaos_us;
        let selection = ReplaySelection { older: true, ..ReplaySelection::latest(latest) };
        add_action(draft, at_us + length_us + settle_us, to, &Act::ReplayAccepted(selection));
    }
}

/// Generates the bursts that extend the period with faults. Call this before the rest of the workload.
pub(in crate::program) fn add_long_bursts(draft: &mut Draft, abilities: &Abilities) {
    if !is_long_run_late(draft) {
        add_long_run(draft);
    }
    let every_us = long_burst_interval_us(draft);
    let has_gaps = is_nth_seed(draft, &ATTACKS.number_gaps_every, NUMBER_GAPS_SEED_OFFSET);
    // The gaps take a few messages around each power of two that fits into the program's message numbers. A
    // program that does not declare the width of its numbers gets none.
    let gap_messages = abilities.number_bits.map_or(0, gaps::series_length);
    if has_gaps && gap_messages > 0 {
        let mut dice = draft.dice("number-gaps", 0);
        let BurstSlot { at_us, from, to } = make_room(draft, u64::from(gap_messages) * every_us, &mut dice);
        add_action(draft, at_us, from, &Act::NumberGaps { to, count: gap_messages, every_us });
    }
}

/// Whether the seed plus `offset` is a multiple of the value of `period`. A period of 0 matches no seed.
fn is_nth_seed(draft: &Draft, period: &Key, offset: u64) -> bool {
    draft.seed.wrapping_add(offset).checked_rem(sample_key(draft, period)) == Some(0)
}

/// When and between which nodes a burst is sent.
struct BurstSlot {
    at_us: u64,
    from: NodeId,
    to: NodeId,
}

/// Extends the period with faults for a burst, and picks its start and its link.
fn make_room(draft: &mut Draft, length_us: u64, dice: &mut Dice) -> BurstSlot {
    let at_us = dice.below(draft.chaos_us);
    draft.chaos_us += length_us;
    draft.end_us += length_us;
    let slot = pick_link(draft, at_us, dice);
    // Faults strike busy nodes more often.
    draft.busy.push(slot.from);
    slot
}

/// If one end of the link is a hub (a node that many others talk to), that end receives.
fn pick_link(draft: &Draft, at_us: u64, dice: &mut Dice) -> BurstSlot {
    let (a, b) = draft.busy_link(dice);
    let (from, to) = if draft.hubs.iter().any(|hub| hub.node == a) { (b, a) } else { (a, b) };
    BurstSlot { at_us, from, to }
}

/// Generates the attacks on the packets of the workload.
pub(in crate::program) fn add_attacks(draft: &mut Draft, abilities: &Abilities, routes: &[RouteBursts]) {
    report_unused_keys(draft, abilities);
    let first_order = draft.seed % Order::GENERATED.len() as u64;
    let mut orders = Order::GENERATED.into_iter().cycle().skip(first_order as usize);
    let mut next_order = || orders.next().unwrap_or_default();
    if abilities.forge.is_some() {
        let forge = |to, dice: &mut Dice| Act::Forge {
            to,
            ahead: dice.weighted(&FORGED_AHEAD),
            signature: SignatureDefect::Wrong,
            order: next_order(),
        };
        arm_at_packets(
            draft,
            &ATTACKS.forgeries,
            draft.count(&ATTACKS.forgeries, ATTACKS.forgeries.path),
            routes,
            forge,
        );
    }
    // Steady traffic measures the attacks that were asked for, and no others.
    if draft.steady.is_none() {
        let replay_count = draft.actions.iter().filter(|action| is_altered_replay(action)).count();
        let count = replay_count.next_multiple_of(Order::GENERATED.len()) as u64;
        let alter = |to, _: &mut Dice| Act::Alter { to, order: next_order() };
        arm_at_packets(draft, &LOAD.altered_per_mille, count, routes, alter);
    }
    if abilities.retries {
        let retry = |to, dice: &mut Dice| Act::Retry {
            to,
            after_us: dice.between(MIN_RETRY_AFTER_US, MAX_RETRY_AFTER_US),
        };
        arm_at_packets(
            draft,
            &ATTACKS.retries,
            draft.count(&ATTACKS.retries, ATTACKS.retries.path),
            routes,
            retry,
        );
    }
    let latest = final_replay_count(draft);
    if latest > 0 {
        replay_after_faults(draft, ReplaySelection { older: true, ..ReplaySelection::latest(latest) });
    }
    if is_long_run_late(draft) {
        add_long_run(draft);
    }
}

fn is_altered_replay(action: &Action) -> bool {
    matches!(action.act.read(), Ok(Act::Replay(RecordedPacket { manner: ReplayMode::Altered, .. })))
}

/// Warns about keys that the scenario sets, but that have no effect without a declaration or another key.
fn report_unused_keys(draft: &Draft, abilities: &Abilities) {
    for (key, is_used, remedy) in [
        (&ATTACKS.forgeries, abilities.forge.is_some(), "declare Abilities::authenticates"),
        (&ATTACKS.retries, abilities.retries, "declare Abilities::retries"),
        (&ATTACKS.number_gaps_every, abilities.number_bits.is_some(), "declare Abilities::number_bits"),
        (
            &ATTACKS.long_run_messages,
            sample_key(draft, &ATTACKS.long_run_every) > 0,
            "set attacks.long_run_every",
        ),
    ] {
        if !is_used {
            draft.report_unused(&[key.path], remedy);
        }
    }
}

/// Arms the attacks of `key`, each at the time when some message is due.
fn arm_at_packets(
    draft: &mut Draft,
    key: &Key,
    attack_count: u64,
    routes: &[RouteBursts],
    mut attack: impl FnMut(NodeId, &mut Dice) -> Act,
) {
    for mut dice in draft.random_streams(attack_count, key.path) {
        let Some(&RouteBursts { from, to, ref bursts }) = dice.pick(routes) else {
            return draft.report_unused(&[key.path], "set load.bursts=20");
        };
        let sent_us = sample_packet(bursts, &mut dice).sent_us;
        let at_us = sent_us.min(draft.chaos_us);
        add_action(draft, at_us, from, &attack(to, &mut dice));
    }
}

/// The value of `attacks.final_replays`.
pub fn final_replay_count(draft: &Draft) -> u32 {
    draft.roll(&ATTACKS.final_replays, &mut draft.dice(ATTACKS.final_replays.path, 0))
}

/// Replays accepted packets to every receiver, once the faults have ended.
pub fn replay_after_faults(draft: &mut Draft, selection: ReplaySelection) {
    let at_us = draft.chaos_us + (draft.end_us - draft.chaos_us) / SETTLE_DIVISOR;
    let mut receivers = SortedSet::new();
    for action in draft.actions.iter().filter(|action| action.at_us < at_us) {
        if let Ok(Act::Send(Burst { to, .. }) | Act::NumberGaps { to, .. }) = action.act.read_cached() {
            receivers.insert(to);
        }
    }
    for node in receivers {
        add_action(draft, at_us, node, &Act::ReplayAccepted(selection));
    }
}
