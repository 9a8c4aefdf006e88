//! Generates the faults of `[stores]`: bit rot, flushes that do nothing, and disks restored from a snapshot.

use super::{Act, DiskRollback, add_action};
use crate::plan::generator::adjust::{LONGER_CHAOS, LONGER_WARMUP};
use crate::plan::keys::program::STORES;
use crate::plan::{Death, DiskFault, DiskOperation, Draft, FaultKind, When};

/// How long a node is down while its disk is restored.
const RESTORE_DOWN_US: u64 = 1_000;

pub(in crate::program) fn generate_store_faults(draft: &mut Draft) {
    add_corrupting_periods(draft);
    add_restores(draft);
}

/// Adds the periods of bit rot and of lying flushes.
fn add_corrupting_periods(draft: &mut Draft) {
    use DiskOperation::{Flush, FlushDirectory, Write};
    let flushes = vec![Flush, FlushDirectory];
    // Each period ends with the kind of crash that exposes its damage.
    let periods = [
        (&STORES.bit_rot, "bit-rot", DiskFault::FlippedBit, vec![Write], Death::Process),
        (&STORES.lying_flushes, "lying-flush", DiskFault::LyingFlush, flushes, Death::Power),
    ];
    for (key, purpose, fault, operations, crash_kind) in periods {
        for mut dice in draft.each_fault(key, purpose) {
            let node = draft.busy_node(&mut dice);
            let span = draft.sample_span(&STORES.lasts_ms, &mut dice);
            let operations = operations.clone();
            // With a `count` of 0, the fault strikes every such operation in the span.
            draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip: 0, count: 0 });
            let at = When::Time { us: span.until_us.saturating_sub(1) };
            draft.add_crash(at, node, crash_kind, &mut dice);
        }
    }
}

fn add_restores(draft: &mut Draft) {
    for mut dice in draft.each_fault(&STORES.put_backs, "put-back") {
        let node = draft.busy_node(&mut dice);
        // With steady traffic, the time can be chosen in advance to affect the measured traffic.
        let at_us = match dice.aim {
            Some(aim) => aim.at_us,
            None => dice.between(draft.chaos_us / 8, draft.chaos_us - 1),
        };
        let age_ms: u64 = draft.roll(&STORES.put_back_ms, &mut dice);
        let taken_us = at_us.saturating_sub(age_ms * 1_000);
        // Report it if the snapshot is younger than requested, because it cannot precede the run.
        let remedy = if dice.aim.is_some() { LONGER_WARMUP } else { LONGER_CHAOS };
        draft.report_adjustment(&STORES.put_back_ms, age_ms, (at_us - taken_us) / 1_000, remedy);
        add_action(draft, at_us, node, &Act::PutBack(DiskRollback { taken_us, down_us: RESTORE_DOWN_US }));
    }
}
