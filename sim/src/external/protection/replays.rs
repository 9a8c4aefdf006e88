//! Adds replay attacks to a plan, aimed at the packets that a program is most likely to forget after a crash
//! or an expiry. Real processes run too slowly for random replays to find those packets.

use crate::external::command::settings::sample;
use crate::plan::check::MAX_RUN_US;
use crate::plan::keys::program::{EXEC, GUARANTEE};
use crate::plan::{Draft, FaultKind, When};
use crate::program::attacks::generate::{final_replay_count, replay_after_faults};
use crate::program::attacks::guarantee::round_durations_us;
use crate::program::attacks::{Attack, ReplaySelection};
use crate::program::{Act, Burst, add_action};

/// The number of each sender's latest packets that are replayed with an unsigned field changed, in every run.
const ALTERED_REPLAYS: u32 = 2;

/// The number of messages that are sent and replayed after the workload, at intervals of a little less than
/// one horizon.
const HORIZON_ROUNDS: u64 = 4;

/// Such a message is replayed just before its horizon ends. The margin is the horizon divided by this.
const HORIZON_MARGIN_DIVISOR: u64 = 32;

/// Adds replays just after each timed crash, after all faults have ended, and near the end of the time
/// horizon.
pub fn generate(draft: &mut Draft) {
    let recent_count: u32 = sample(draft, &EXEC.recent_replays);
    let recent = ReplaySelection { latest: recent_count, older: false, altered: false };
    if recent_count > 0 {
        replay_after_timed_crashes(draft, recent);
    }
    // Every plan already ends with replays of each sender's latest `attacks.final_replays` packets.
    if recent_count > final_replay_count(draft) {
        replay_after_faults(draft, recent);
    }
    replay_after_faults(draft, ReplaySelection { latest: ALTERED_REPLAYS, older: false, altered: true });
    add_horizon_replays(draft);
}

/// Replays `selection` to each node just after its crash. The server is skipped, because it gets no packets.
fn replay_after_timed_crashes(draft: &mut Draft, selection: ReplaySelection) {
    for fault in draft.faults.clone() {
        let FaultKind::Crash { node, .. } = fault.kind else { continue };
        // Crashes that wait for a trigger have no time yet, and `crashes.recent_replays` covers them. A
        // crash at time 0 is skipped too, because no packet has been accepted by then.
        let When::Time { us: crash_us @ 1.. } = fault.at else { continue };
        if draft.server != Some(node) {
            add_action(draft, crash_us + 1, node, &Attack::ReplayAccepted(selection));
        }
    }
}

/// After the workload, repeatedly sends one message and replays it just within `guarantee.horizon_ms`. This
/// finds a store that drops all of its ids at once, as an expiry of a whole set does. Without these messages,
/// every id would be beyond the horizon when the store drops it, and the bug would not show.
///
/// Each shorter round duration gets one such message too, because a design may refuse older packets as stale.
fn add_horizon_replays(draft: &mut Draft) {
    let horizon_ms: u64 = sample(draft, &GUARANTEE.horizon_ms);
    let first_burst = draft.actions.iter().find_map(|action| match action.act.read() {
        Ok(Act::Send(burst)) => Some((action.node, burst)),
        _ => None,
    });
    // Steady traffic measures rates, which a long idle time would distort.
    if horizon_ms == 0 || draft.steady.is_some() {
        return;
    }
    let Some((from, burst)) = first_burst else { return };
    let horizon_us = horizon_ms * 1_000;
    let just_within = |duration_us: u64| duration_us - duration_us / HORIZON_MARGIN_DIVISOR;
    // When each message is sent after the workload, and its age at its replay.
    let mut messages: Vec<(u64, u64)> =
        (0..HORIZON_ROUNDS).map(|round| (round * just_within(horizon_us), just_within(horizon_us))).collect();
    messages.extend(
        round_durations_us(horizon_us).map(|duration_us| (duration_us / 2, just_within(duration_us))),
    );
    for &(sent_us, age_us) in &messages {
        let replayed_us = sent_us + age_us;
        if draft.end_us + replayed_us >= MAX_RUN_US {
            continue;
        }
        add_action(draft, draft.end_us + sent_us, from, &Act::Send(Burst { count: 1, ..burst }));
        // The replay also covers the messages that were sent in between.
        let since = messages.iter().filter(|(other_us, _)| (sent_us..replayed_us).contains(other_us));
        let latest = ReplaySelection { latest: since.count() as u32, older: false, altered: false };
        add_action(draft, draft.end_us + replayed_us, burst.to, &Attack::ReplayAccepted(latest));
    }
    // The run lasts until its last message is decided, so this one keeps it going for the last replay.
    let last_us = draft.end_us + HORIZON_ROUNDS * just_within(horizon_us);
    if last_us < MAX_RUN_US {
        add_action(draft, last_us, from, &Act::Send(Burst { count: 1, ..burst }));
    }
}
