//! Removes kinds of fault from a plan, to find out by experiment what they cause.

use crate::ledger::causes::FULL_DISK;
use crate::ledger::spans::{Attack, counted_kind};
use crate::metrics::{CUSTODY_STALL, MAIL_TAKING};
use crate::plan::Plan;

/// The plan without the faults and attacks whose costs count under one of `kinds`, or `None` if it has none of them.
/// Everything else keeps its id and its time.
pub(crate) fn plan_without(original: &Plan, kinds: &[&str]) -> Option<Plan> {
    // Custody fills if the application is slower than the plan's settings say.
    let is_removed =
        |kind: &str| kinds.contains(&kind) || (kind == MAIL_TAKING && kinds.contains(&CUSTODY_STALL));
    let mut plan = original.clone();
    plan.faults.retain(|fault| !is_removed(counted_kind(original, fault)));
    plan.actions.retain(|action| !original.protection.fault_kind_of(&action.act).is_some_and(is_removed));
    for node in &mut plan.nodes {
        if is_removed("clock-offset") {
            node.clock.offset_ms = 0;
        }
        if is_removed("clock-rate") {
            node.clock.drift_ppm = 0;
        }
        if is_removed("clock-wrong-at-boot") {
            node.clock.wrong_at_boot_ms = 0;
        }
    }
    if is_removed(Attack::REPLAY.kind) {
        plan.crashes.recent_replays = 0;
    }
    if is_removed(FULL_DISK) {
        plan.profile.disk_capacity_bytes = 0;
    }
    (plan != *original).then_some(plan)
}
