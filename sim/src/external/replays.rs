//! Aims replays at the packets that a crash is most likely to lose. Real processes are too slow to rely on random replays.

use super::settings::EXEC;
use crate::plan::check::MAX_RUN_US;
use crate::plan::{Draft, FaultKind, When};
use crate::program::attacks::generate::{final_replays, replay_after_faults};
use crate::program::attacks::{Attack, Selection};
use crate::program::guarantee::GUARANTEE;
use crate::program::{Act, Burst, add_action};

/// The number of each sender's latest packets that are replayed with an unsigned field changed, in every run.
const ALTERED_REPLAYS: u32 = 2;

/// The number of messages that follow the workload, each a little less than one horizon after the last.
const HORIZON_ROUNDS: u64 = 4;

/// The replay of such a message precedes the end of its horizon by this fraction of it.
const HORIZON_MARGIN: u64 = 32;

pub fn generate(draft: &mut Draft) {
    let latest = draft.roll(&EXEC.recent_replays, &mut draft.dice(EXEC.recent_replays.path, 0));
    let recent = Selection { latest, older: false, altered: false };
    if latest > 0 {
        for fault in draft.faults.clone() {
            // Crashes that wait for a trigger have no time yet, and `crashes.recent_replays` covers them.
            if let (When::Time { us: us @ 1.. }, FaultKind::Crash { node, .. }) = (fault.at, fault.kind)
                && draft.server != Some(node)
            {
                add_action(draft, us + 1, node, &Attack::ReplayAccepted(recent));
            }
        }
    }
    if latest > final_replays(draft) {
        replay_after_faults(draft, recent);
    }
    replay_after_faults(draft, Selection { latest: ALTERED_REPLAYS, older: false, altered: true });
    cover_horizons(draft);
}

/// Keeps one message within its horizon for several horizons after the workload. Otherwise a store that drops all of its ids at
/// once, as an expiry of a whole set does, would have only old ones by then.
fn cover_horizons(draft: &mut Draft) {
    let horizon_ms: u64 = draft.roll(&GUARANTEE.horizon_ms, &mut draft.dice(GUARANTEE.horizon_ms.path, 0));
    let first_burst = draft.actions.iter().find_map(|action| match action.act.read() {
        Ok(Act::Send(burst)) => Some((action.node, burst)),
        _ => None,
    });
    // Steady traffic measures rates, which a long idle time would distort.
    if horizon_ms == 0 || draft.steady.is_some() {
        return;
    }
    let Some((from, burst)) = first_burst else { return };
    let interval_us = horizon_ms * 1_000 - horizon_ms * 1_000 / HORIZON_MARGIN;
    for round in 0..=HORIZON_ROUNDS {
        let at_us = draft.end_us + round * interval_us;
        if at_us >= MAX_RUN_US {
            return;
        }
        if round > 0 {
            let latest = Selection { latest: 1, older: false, altered: false };
            add_action(draft, at_us, burst.to, &Attack::ReplayAccepted(latest));
        }
        add_action(draft, at_us, from, &Act::Send(Burst { count: 1, ..burst }));
    }
}
