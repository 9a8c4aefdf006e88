//! Adapts the disk errors of a plan to an external program, whose writes and flushes are all that can fail.

use crate::plan::{Action, Dice, DiskFault, DiskOperation, Draft, FaultKind, When};
use crate::units::NodeId;

/// A burst has few messages, so a fault that lets more calls pass would often strike none.
const MAX_SKIPPED: u32 = 2;

/// The operation that a fault fails in an external program. `None` if it fails none, or cannot be injected.
pub const fn failed_operation(fault: DiskFault) -> Option<DiskOperation> {
    match fault {
        DiskFault::Error | DiskFault::NoSpace => Some(DiskOperation::Write),
        DiskFault::FailedFlush => Some(DiskOperation::Flush),
        DiskFault::FailedDirectoryFlush { read_only: false } => Some(DiskOperation::FlushDirectory),
        _ => None,
    }
}

/// Aims each error at a program's calls, and restarts its node when the fault ends. The restart shows what the
/// program has only remembered, and lets one recover that stops working after an error.
pub fn adapt(draft: &mut Draft) {
    for index in 0..draft.faults.len() {
        let FaultKind::Disk { mut node, fault, skip, count, .. } = draft.faults[index].kind else { continue };
        let Some(operation) = failed_operation(fault) else { continue };
        let mut dice = draft.dice("exec-disk-error", index as u64);
        while draft.server == Some(node) {
            node = draft.other_than(node, &mut dice);
        }
        if draft.steady.is_none() {
            node = move_to_burst(draft, index, &mut dice).unwrap_or(node);
        }
        let skip = skip % (MAX_SKIPPED + 1);
        draft.faults[index].kind = FaultKind::Disk { node, fault, operations: vec![operation], skip, count };
        // Steady traffic measures the faults that were asked for, and no others.
        if let Some(until_us) = draft.faults[index].until_us.filter(|_| draft.steady.is_none()) {
            let death = draft.sample_crash_kind(&mut dice);
            draft.add_crash(When::Time { us: until_us.saturating_sub(1) }, node, death, &mut dice);
        }
    }
}

/// Starts a fault with a random burst, because a program uses its disk only for a request. Returns the receiver.
fn move_to_burst(draft: &mut Draft, index: usize, dice: &mut Dice) -> Option<NodeId> {
    let is_burst = |action: &&Action| action.at_us < draft.chaos_us && action.act.number("count") > 0;
    let bursts = Vec::from_iter(draft.actions.iter().filter(is_burst));
    let burst = dice.pick(&bursts)?;
    let from_us = burst.at_us;
    let receiver = NodeId(burst.act.number("to") as u16);
    let fault = &mut draft.faults[index];
    let When::Time { us: earlier_from_us } = fault.at else { return None };
    fault.until_us = Some((from_us + fault.until_us? - earlier_from_us).min(draft.chaos_us));
    fault.at = When::Time { us: from_us };
    Some(receiver)
}
