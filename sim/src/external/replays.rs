//! Aims replays at the packets that a crash is most likely to lose. Real processes are too slow to rely on random replays.

use super::settings::EXEC;
use crate::plan::{Draft, FaultKind, When};
use crate::program::add_action;
use crate::program::attacks::generate::{final_replays, replay_after_faults};
use crate::program::attacks::{Attack, Selection};

/// The number of each sender's latest packets that are replayed with an unsigned field changed, in every run.
const ALTERED_REPLAYS: u32 = 2;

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
}
