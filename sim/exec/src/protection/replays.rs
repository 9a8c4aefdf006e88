//! Adds replay attacks to a plan, aimed at the packets that a program is most likely to forget after a crash
//! or an expiry. Real processes run too slowly for random replays to find those packets.

use crate::command::ExternalProgram;
use crate::command::request_file::RequestFile;
use crate::command::settings::sample;
use groundhog_core::plan::keys::program::EXEC;
use groundhog_core::plan::{Draft, FaultKind, When};
use groundhog_core::program::attacks::ReplaySelection;
use groundhog_core::program::attacks::after_faults::{add_horizon_replays, add_sender_ahead};
use groundhog_core::program::attacks::generate::{final_replay_count, replay_after_faults};
use groundhog_core::program::{Act, add_action};

/// The number of each sender's latest packets that are replayed with an unsigned field changed, in every run.
const ALTERED_REPLAYS: u32 = 2;

/// Adds replays just after each timed crash, after all faults have ended, and near the end of the time
/// horizon.
pub fn generate(draft: &mut Draft) {
    let recent_count: u32 = sample(draft, &EXEC.recent_replays);
    let recent = ReplaySelection::latest(recent_count);
    if recent_count > 0 {
        replay_after_timed_crashes(draft, recent);
    }
    // Every plan already ends with replays of each sender's latest `attacks.final_replays` packets.
    if recent_count > final_replay_count(draft) {
        replay_after_faults(draft, recent);
    }
    replay_after_faults(draft, ReplaySelection { altered: true, ..ReplaySelection::latest(ALTERED_REPLAYS) });
    for &spelling in ExternalProgram::http().map_or(&[][..], RequestFile::other_spellings) {
        replay_after_faults(
            draft,
            ReplaySelection { spelling: Some(spelling), ..ReplaySelection::latest(1) },
        );
    }
    // The provider of a service stamps each retry by its own clock, so no sender of one stays ahead.
    if ExternalProgram::http().is_none() {
        add_sender_ahead(draft, sample(draft, &EXEC.sender_ahead_ms));
    }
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
            add_action(draft, crash_us + 1, node, &Act::ReplayAccepted(selection));
        }
    }
}
