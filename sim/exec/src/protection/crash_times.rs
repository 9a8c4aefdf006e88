//! Times crashes so that they find something to lose.
//!
//! A crash at a file operation has a *trigger*: from its start time on, it waits for the node's Nth matching operation, and
//! at its deadline it strikes anyway. By default it starts waiting at the node's earliest bursts. Runs of an
//! external program are so short that most of these crashes would then strike before the program has stored
//! anything, or during the boot that follows another crash.

use groundhog_core::plan::{Draft, FaultKind, When};
use groundhog_core::program::Act;
use groundhog_core::units::NodeId;
use std::ops::RangeInclusive;

/// Moves the start of each crash that has a trigger into a burst that its node receives, after the first
/// packet. `draft` is the plan that is being generated.
pub fn spread(draft: &mut Draft) {
    // A crash must strike by this time, so that its node restarts before the faults end. It starts waiting
    // within the first 80% of that period, which leaves time for an operation before the deadline at 95%.
    let horizon_us = draft.fault_horizon_us();
    let latest_start_us = horizon_us * 8 / 10;
    let deadline_us = horizon_us * 19 / 20;
    for fault_index in 0..draft.faults.len() {
        let fault = &draft.faults[fault_index];
        let Some(trigger) = fault.trigger else { continue };
        let FaultKind::Crash { node, .. } = fault.kind else { continue };
        // Skip a crash that waits for the recovery from another crash, or is already aimed at steady traffic.
        if trigger.after.is_some() || fault.until_us.is_some() {
            continue;
        }
        // Each crash has its own seeded random stream.
        let mut dice = draft.dice("exec-crash-start", fault_index as u64);
        let spans = spans_after_first_packet(draft, node, latest_start_us);
        let Some(span) = dice.pick(&spans) else { continue };
        let start_us = dice.between(*span.start(), *span.end());
        let fault = &mut draft.faults[fault_index];
        fault.at = When::Time { us: start_us };
        fault.until_us = Some(deadline_us);
    }
}

/// For each burst that `node` receives, the time from its second packet to its last, but not beyond
/// `limit_us`. All bursts count for the server, because it stores the state of every replica.
fn spans_after_first_packet(draft: &Draft, node: NodeId, limit_us: u64) -> Vec<RangeInclusive<u64>> {
    let mut spans = Vec::new();
    for action in &draft.actions {
        if let Ok(Act::Send(burst)) = action.act.read()
            && (burst.to == node || draft.server == Some(node))
        {
            let length_us = burst.every_us.saturating_mul(burst.count.saturating_sub(1).into());
            let second_packet_us = action.at_us.saturating_add(burst.every_us.min(length_us));
            let last_packet_us = action.at_us.saturating_add(length_us);
            spans.push(second_packet_us..=last_packet_us.min(limit_us));
        }
    }
    spans.retain(|span| !span.is_empty());
    spans
}
