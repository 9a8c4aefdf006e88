//! Generates the replays that test a stated guarantee, in addition to the workload's ordinary replays.
//!
//! To test group scope, a packet is redirected to a node other than its receiver. To test a horizon, a packet
//! is replayed to its receiver shortly before the horizon ends.
//!
//! That alone would let a long horizon hide a bug that a shorter one finds: a design may accept a replay only
//! for a moment, between the expiry of its entry and that of the packet's timestamp. Such limits are usually
//! round, so packets are also replayed on both sides of each of the [`round_durations_us`], and come from a
//! sender whose clock is wrong.

use crate::plan::check::MAX_RUN_US;
use crate::plan::keys::program::LOAD;
use crate::plan::{Dice, Draft};
use crate::program::guarantee::{Guarantee, HorizonStart, Scope};
use crate::program::workload::{ExpectedPacket, RouteBursts, add_action, sample_packet};
use crate::program::{Act, RecordedPacket, ReplayMode};
use crate::units::NodeId;

/// The number of replays of one packet if the horizon restarts at each copy (`HorizonStart::LastSeen`).
/// Several are needed to test that each refusal restarts it.
const RENEWING_REPLAYS: usize = 3;

const SECOND_US: u64 = 1_000_000;
const MINUTE_US: u64 = 60 * SECOND_US;
const HOUR_US: u64 = 60 * MINUTE_US;

/// The durations that people choose for a TTL or a freshness limit, as multiples of a unit.
const ROUND_DURATIONS: [(u64, &[u64]); 3] = [
    (SECOND_US, &[1, 2, 3, 5, 10, 15, 20, 30, 45, 60, 90, 100]),
    (MINUTE_US, &[2, 3, 4, 5, 10, 15, 20, 30, 45, 60, 90]),
    (HOUR_US, &[2, 3, 4, 6, 8, 12, 24, 48, 72]),
];

/// The range of the distance between a round duration and its replays. The lower end exceeds the usual delays
/// of a packet, and the upper end is less than the usual error of the sender's clock.
const NEAR_ROUND_US: (u64, u64) = (50_000, 500_000);

/// The round durations that are shorter than a horizon, in ascending order.
pub(in crate::program) fn round_durations_us(horizon_us: u64) -> impl Iterator<Item = u64> {
    let all =
        ROUND_DURATIONS.iter().flat_map(|(unit_us, counts)| counts.iter().map(move |count| count * unit_us));
    all.take_while(move |duration_us| *duration_us < horizon_us)
}

/// Generates replays of another `load.replays` packets. A long horizon extends the run beyond the period with
/// faults.
pub(in crate::program) fn generate(draft: &mut Draft, guarantee: Guarantee, routes: &[RouteBursts]) {
    let horizon_us = guarantee.horizon_ms * 1_000;
    if guarantee.scope == Scope::Node && horizon_us == 0 {
        return;
    }
    let packet_count = draft.fault_count(&LOAD.replays, "replays");
    // Steady traffic measures rates, and has its own keys for clocks.
    if horizon_us > 0 && packet_count > 0 && draft.steady.is_none() {
        replay_around_round_durations(draft, horizon_us, routes);
    }
    for mut dice in draft.random_streams(packet_count, "guarantee") {
        let Some(&RouteBursts { from, to, ref bursts }) = dice.pick(routes) else { return };
        let ExpectedPacket { number, sent_us } = sample_packet(bursts, &mut dice);
        if guarantee.scope == Scope::Group {
            let target = draft.other_than(to, &mut dice);
            // Within the horizon, or else before the period with faults ends.
            let max_delay_us =
                if horizon_us > 0 { horizon_us } else { draft.chaos_us.saturating_sub(sent_us) };
            let at_us = sent_us.saturating_add(dice.between(1, max_delay_us.max(1)));
            let attacker = attacker_near(draft, target, from, &mut dice);
            add_attack(draft, at_us, attacker, &Act::Redirect { from, to, number, target });
        }
        if horizon_us > 0 {
            let replays = if guarantee.horizon_from == HorizonStart::LastSeen { RENEWING_REPLAYS } else { 1 };
            let replay = Act::Replay(RecordedPacket { from, to, number, manner: ReplayMode::Plain });
            let mut at_us = sent_us;
            for _ in 0..replays {
                at_us = at_us.saturating_add(delay_near_horizon(horizon_us, &mut dice));
                add_attack(draft, at_us, from, &replay);
            }
        }
    }
}

/// Replays packets of one route just before and just after each round duration, and asks for a wrong clock at
/// its sender.
fn replay_around_round_durations(draft: &mut Draft, horizon_us: u64, routes: &[RouteBursts]) {
    let mut dice = draft.dice("round-durations", 0);
    let Some(&RouteBursts { from, to, ref bursts }) = dice.pick(routes) else { return };
    draft.skewed_sender = Some(from);
    let (nearest_us, farthest_us) = NEAR_ROUND_US;
    for duration_us in round_durations_us(horizon_us) {
        let distance_us = dice.between(nearest_us, farthest_us);
        for age_us in [duration_us - distance_us, duration_us + distance_us] {
            // Each replay picks its own packet, because a refusal may renew an entry.
            let ExpectedPacket { number, sent_us } = sample_packet(bursts, &mut dice);
            let replay = Act::Replay(RecordedPacket { from, to, number, manner: ReplayMode::Plain });
            if age_us < horizon_us {
                add_attack(draft, sent_us.saturating_add(age_us), from, &replay);
            }
        }
    }
}

/// A neighbour of `target`. The sender's own connection is preferred, because a program may reject packets on
/// any other.
fn attacker_near(draft: &Draft, target: NodeId, sender: NodeId, dice: &mut Dice) -> NodeId {
    let neighbours = draft.neighbours(target);
    if neighbours.contains(&sender) {
        sender
    } else {
        *dice.pick(&neighbours).expect("the ring links every node")
    }
}

/// A delay in the second half of the horizon, often very close to its end.
fn delay_near_horizon(horizon_us: u64, dice: &mut Dice) -> u64 {
    // From a half down to 1/256 of the horizon.
    let max_margin_us = horizon_us >> dice.between(1, 8);
    horizon_us - dice.between(1, max_margin_us)
}

/// Adds an attack that is sent from `node`. It is omitted if it falls after the longest possible run, which
/// can happen if a burst outlasts the run.
fn add_attack(draft: &mut Draft, at_us: u64, node: NodeId, attack: &Act) {
    if at_us < MAX_RUN_US {
        add_action(draft, at_us, node, attack);
    }
}
