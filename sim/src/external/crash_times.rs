//! Spreads the crashes at file operations over a node's traffic.
//!
//! By default, such crashes wait from a node's earliest bursts. In a run this short, most would then strike before the program
//! has stored anything, or during the boot that follows another.

use crate::plan::{Draft, FaultKind, When};
use crate::program::Act;
use crate::units::NodeId;
use std::ops::RangeInclusive;

/// Aims each crash that has a trigger at a burst that its node receives, after the first packet.
pub fn spread(draft: &mut Draft) {
    let horizon_us = draft.fault_horizon_us();
    let latest_start_us = horizon_us * 8 / 10;
    let deadline_us = horizon_us * 19 / 20;
    for trigger in draft.triggers.clone() {
        let fault = &draft.faults[trigger.fault.0 as usize];
        let FaultKind::Crash { node, .. } = fault.kind else { continue };
        // It follows another crash, or is already aimed at steady traffic.
        if trigger.after.is_some() || fault.until_us.is_some() {
            continue;
        }
        let mut dice = draft.dice("exec-crash-start", trigger.fault.0.into());
        let spans = later_packets(draft, node, latest_start_us);
        let Some(span) = dice.pick(&spans) else { continue };
        let us = dice.between(*span.start(), *span.end());
        let fault = &mut draft.faults[trigger.fault.0 as usize];
        fault.at = When::Time { us };
        fault.until_us = Some(deadline_us);
    }
}

/// For each burst that `node` or its replicas receive, the time from its second packet to its last, but not beyond `limit_us`.
fn later_packets(draft: &Draft, node: NodeId, limit_us: u64) -> Vec<RangeInclusive<u64>> {
    let mut spans = Vec::new();
    for action in &draft.actions {
        if let Ok(Act::Send(burst)) = action.act.read()
            && (burst.to == node || draft.server == Some(node))
        {
            let length_us = burst.every_us.saturating_mul(burst.count.saturating_sub(1).into());
            let second_us = action.at_us.saturating_add(burst.every_us.min(length_us));
            spans.push(second_us..=action.at_us.saturating_add(length_us).min(limit_us));
        }
    }
    spans.retain(|span| !span.is_empty());
    spans
}
