//! Generates the replays of `[load]`: which packet an attacker replays, when, from where and in what manner.
//!
//! The attacker is a neighbour of the node that gets the replay.

use super::sends::{TimedBurst, sent_before};
use super::{Act, RecordedPacket, ReplayMode, RouteBursts, add_action, sample_packet};
use crate::plan::generator::adjust::{LONGER_CHAOS, LONGER_WARMUP};
use crate::plan::keys::program::LOAD;
use crate::plan::{Dice, Draft};

/// Whether any seed of the scenario can have replays.
#[doc(hidden)]
pub fn has_replays(scenario: &crate::plan::Scenario) -> bool {
    scenario.distribution(&LOAD.replays).bounds() != (0, 0)
}

pub(in crate::program) fn generate_replays(draft: &mut Draft, routes: &[RouteBursts]) {
    let replay_count = draft.fault_count(&LOAD.replays, "replays");
    for mut dice in draft.occurrence_streams(&LOAD.replays, replay_count, "replay") {
        let Some(&RouteBursts { from, to, ref bursts }) = dice.pick(routes) else {
            return draft.report_unused(&[LOAD.replays.path], "set load.bursts=20");
        };
        let mut attacker = dice.pick(&draft.neighbours(to)).copied().unwrap_or(from);
        let TimedReplay { number, at_us } = choose_packet_and_time(draft, bursts, &mut dice);
        let manner = if draft.chance(&LOAD.altered_per_mille, &mut dice) {
            ReplayMode::Altered
        } else if draft.chance(&LOAD.returned_per_mille, &mut dice) {
            attacker = dice.pick(&draft.neighbours(from)).copied().unwrap_or(to);
            ReplayMode::Returned
        } else {
            ReplayMode::Plain
        };
        add_action(draft, at_us, attacker, &Act::Replay(RecordedPacket { from, to, number, manner }));
    }
}

struct TimedReplay {
    /// The index of the replayed packet among the packets of its route.
    number: u64,
    at_us: u64,
}

/// Chooses which packet of `bursts` to replay, and when.
///
/// There are up to three steps, each of which replaces the previous choice. The earlier steps still consume
/// random numbers, so skipping them would change the plans of existing seeds.
fn choose_packet_and_time(draft: &Draft, bursts: &[TimedBurst], dice: &mut Dice) -> TimedReplay {
    // By default, any packet of the route is replayed at any time.
    let first_us = bursts.iter().map(|timed| timed.start_us).min().unwrap_or_default();
    let mut at_us = dice.between(first_us, draft.chaos_us - 1);
    let mut number = dice.below(bursts.iter().map(|timed| u64::from(timed.burst.count)).sum());
    // With steady traffic, the time can be chosen in advance, so that the replay affects the measured
    // traffic. The packet must then be one that was sent before that time.
    if let Some(aim) = dice.aim {
        at_us = aim.at_us;
        // Arrivals may be random, so pick from the older half of the packets that are expected by then.
        // Those have been sent even if the traffic is behind its average rate.
        number = dice.below(sent_before(bursts, at_us) / 2 + 1);
    }
    // If the scenario sets a delay, the packet and the time are chosen again to match it.
    let after_us = draft.roll::<u64>(&LOAD.replay_after_ms, dice) * 1_000;
    if after_us > 0 && dice.aim.is_some() {
        // The time is given, so the delay selects the packet.
        let sent_us = at_us.saturating_sub(after_us).max(first_us);
        number = sent_before(bursts, sent_us).saturating_sub(1);
        let applied_ms = at_us.saturating_sub(sent_us) / 1_000;
        draft.report_adjustment(&LOAD.replay_after_ms, after_us / 1_000, applied_ms, LONGER_WARMUP);
    } else if after_us > 0 {
        let packet = sample_packet(bursts, dice);
        number = packet.number;
        at_us = (packet.sent_us + after_us).min(draft.chaos_us - 1);
        let applied_ms = at_us.saturating_sub(packet.sent_us) / 1_000;
        // Report it if the end of the period with faults has shortened the delay.
        draft.report_adjustment(&LOAD.replay_after_ms, after_us / 1_000, applied_ms, LONGER_CHAOS);
    }
    TimedReplay { number, at_us }
}
