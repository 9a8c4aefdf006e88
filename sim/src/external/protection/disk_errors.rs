//! Adapts the disk errors of a plan to an external program, whose writes and flushes are all that can fail.

use crate::plan::{DiskFault, DiskOperation, Draft, FaultKind, When};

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
        draft.faults[index].kind = FaultKind::Disk { node, fault, operations: vec![operation], skip, count };
        // Steady traffic measures the faults that were asked for, and no others.
        if let Some(until_us) = draft.faults[index].until_us.filter(|_| draft.steady.is_none()) {
            let death = draft.sample_crash_kind(&mut dice);
            draft.add_crash(When::Time { us: until_us.saturating_sub(1) }, node, death, &mut dice);
        }
    }
}
