//! Clean shutdowns of nodes under load.

use super::draft::prelude::*;
use crate::keys::STORE;

/// The time in which a burst's last message usually reaches the receiver's disk.
const LAST_MESSAGE_US: u64 = 3_000;

/// Adds shutdowns, each during a burst at its destination, which is the most likely time for pending
/// changes. Returns whether there are any.
pub(super) fn generate(draft: &mut Draft<'_>) -> bool {
    let faults = draft.each_fault(&STORE.shutdowns, "shutdown");
    if faults.is_empty() {
        return false;
    }
    let bursts: Vec<PlannedBurst> = draft.bursts().filter(|planned| planned.at_us < draft.chaos_us).collect();
    for mut dice in faults {
        let (node, at_us) = match dice.pick(&bursts) {
            Some(PlannedBurst { at_us, burst, .. }) => {
                let length_us = u64::from(burst.count).saturating_mul(burst.every_us);
                let end_us = at_us.saturating_add(length_us).saturating_add(LAST_MESSAGE_US);
                (burst.to, dice.between(*at_us, end_us.min(draft.chaos_us - 1)))
            }
            None => (draft.busy_node(&mut dice), draft.start_us(&mut dice, draft.chaos_us, NO_DURATION)),
        };
        let stopped_us = draft.roll(&STORE.stopped_us, &mut dice);
        let stopped_us =
            draft.limit_and_report(&STORE.stopped_us, stopped_us, draft.chaos_us / 20, LONGER_CHAOS);
        draft.fault(When::Time { us: at_us }, None, OwnFault::Shutdown { node, stopped_us }.into());
    }
    true
}
