//! Generates sequences of faults that target group commit: a batch that fails on a slow disk, markers that are
//! lost, and repairs that fail.
//!
//! All strike a hub, and start at a wave.

use super::ALL_OPERATIONS;
use crate::plan::generator::{Draft, Hub, Span};
use crate::plan::keys::DISKS;
use crate::plan::{Death, Dice, DiskFault, DiskOperation, FaultKind, When};
use crate::sorted::SharedSort;
use crate::units::NodeId;

/// The ways in which a batch can fail: a fault, and the kind of operation that it affects.
const BATCH_FAILURES: [(DiskFault, DiskOperation); 5] = [
    (DiskFault::FailedFlush, DiskOperation::Flush),
    (DiskFault::FailedDirectoryFlush { read_only: false }, DiskOperation::FlushDirectory),
    (DiskFault::Error, DiskOperation::Write),
    (DiskFault::Error, DiskOperation::Rename),
    (DiskFault::NoSpace, DiskOperation::Flush),
];

/// Slows a hub's disk during a wave, so that state changes (transitions) queue up for the next batch of its
/// group commit. Then fails one operation of the first batches. A power failure may follow.
pub(super) fn add_failing_batches(draft: &mut Draft) {
    let swarm_intensity = draft.intensity(&DISKS.power_after_failure_per_mille);
    for mut dice in draft.each_fault(&DISKS.failing_batches, "failing-batch") {
        let Some(hub) = dice.pick(&draft.hubs) else { return };
        // With steady traffic, the node and the time were chosen in advance.
        let (node, wave_us) = match dice.aim {
            Some(aim) => (aim.node.unwrap_or(hub.node), aim.at_us),
            None => (hub.node, dice.pick(&draft.busy_times_us(hub)).copied().unwrap_or(0)),
        };
        let lasts_ms = draft.roll(&DISKS.lasts_ms, &mut dice);
        let span = draft.report_if_shortened(&DISKS.lasts_ms, lasts_ms, draft.span_from(wave_us, lasts_ms));
        draft.add_slow_disk(node, span, &mut dice);
        draft.fault_within(span, sample_batch_failure(node, &mut dice));
        let power_failure_per_mille =
            swarm_intensity.share(draft.roll(&DISKS.power_after_failure_per_mille, &mut dice));
        if dice.per_mille(power_failure_per_mille) {
            let us = dice.between(span.from_us, span.until_us);
            draft.add_crash(When::Time { us }, node, Death::Power, &mut dice);
        }
    }
}

/// Samples a fault that fails one of the first operations of one kind.
fn sample_batch_failure(node: NodeId, dice: &mut Dice) -> FaultKind {
    let (fault, operation) = *dice.pick(&BATCH_FAILURES).expect("the list is not empty");
    // Each pair is (operations to skip, weight).
    let skip = dice.weighted(&[(0, 3), (1, 2), (2, 1)]);
    FaultKind::Disk { node, fault, operations: vec![operation], skip, count: 1 }
}

/// Fails a directory flush that would have made markers durable. This happens in a late wave, when most
/// crashes of the hub are over. Batches succeed again in the next wave, and then power fails.
///
/// A marker is an empty file beside a record, which reveals if the record is lost.
pub(super) fn add_lost_markers(draft: &mut Draft) {
    for mut dice in draft.each_fault(&DISKS.lost_markers, "lost-markers") {
        let Some(hub) = dice.pick(&draft.hubs) else { return };
        let node = hub.node;
        let waves_us = draft.busy_times_us(hub);
        let wave_count = waves_us.len() as u64;
        if wave_count < 2 {
            draft.report_unused(
                &[DISKS.lost_markers.path],
                "a hub needs two waves of work; raise load.waves or load.bursts",
            );
            continue;
        }
        // The fault lasts from one wave to the next, which is the first good one.
        let good_wave = dice.between(wave_count / 2, wave_count - 1) as usize;
        let from_us = waves_us[good_wave - 1];
        let good_wave_us = waves_us[good_wave];
        let span = Span { from_us, until_us: good_wave_us.clamp(from_us + 1, draft.chaos_us) };
        let fault = DiskFault::FailedDirectoryFlush { read_only: false };
        let operations = vec![DiskOperation::FlushDirectory];
        // Markers are created after their batch's directory flush, so only a later flush can make them
        // durable. Each pair is (flushes to skip, weight).
        let skip = dice.weighted(&[(1, 3), (2, 2), (3, 1)]);
        draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip, count: 1 });
        let power_failure_delay_us = dice.between(10_000, 60_000);
        let us = good_wave_us.saturating_add(power_failure_delay_us).min(draft.chaos_us - 1);
        draft.add_crash(When::Time { us }, node, Death::Power, &mut dice);
    }
}

/// Fails a directory flush, and then every operation of a kind that the repair needs. A process crash follows,
/// so the next open finds files that are visible but not durable.
pub(super) fn add_failed_repairs(draft: &mut Draft) {
    use DiskOperation::{FlushDirectory, Remove, Rename};
    for mut dice in draft.each_fault(&DISKS.failed_repairs, "failed-repair") {
        let Some(hub) = dice.pick(&draft.hubs) else { return };
        let node = hub.node;
        let wave_us = dice.pick(&draft.busy_times_us(hub)).copied().unwrap_or(0);
        let span = draft.span_from(wave_us, draft.roll(&DISKS.lasts_ms, &mut dice));
        let failed_flush = DiskFault::FailedDirectoryFlush { read_only: false };
        let mut fail = |fault, operation, skip, count| {
            draft.fault_within(
                span,
                FaultKind::Disk { node, fault, operations: vec![operation], skip, count },
            );
        };
        let skip = dice.below(3) as u32;
        match dice.weighted(&[(Remove, 2), (FlushDirectory, 2), (Rename, 1)]) {
            // The first flush succeeds, so that its batch creates markers.
            FlushDirectory => fail(failed_flush, FlushDirectory, skip + 1, ALL_OPERATIONS),
            operation => {
                fail(failed_flush, FlushDirectory, skip, 1);
                // Every batch renames its records, so some renames must succeed for the flush to be reached.
                let skip = if operation == Rename { dice.between(1, 8) as u32 } else { 0 };
                fail(DiskFault::Error, operation, skip, ALL_OPERATIONS);
            }
        }
        draft.add_crash(When::Time { us: span.until_us.saturating_sub(1) }, node, Death::Process, &mut dice);
    }
}

impl Draft {
    /// The times at which work begins at a hub, in order. Without waves, these are the actions of the hub and
    /// its spokes.
    fn busy_times_us(&self, hub: &Hub) -> Vec<u64> {
        if !hub.waves_us.is_empty() {
            return hub.waves_us.clone();
        }
        let hub_actions =
            self.actions.iter().filter(|action| action.node == hub.node || hub.spokes.contains(&action.node));
        let mut times_us: Vec<u64> =
            hub_actions.map(|action| action.at_us).filter(|at_us| *at_us < self.chaos_us).collect();
        times_us.order();
        times_us
    }
}
