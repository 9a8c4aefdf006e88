//! Generates disk faults: single faults, and batches that fail on a slow disk while the next batch gathers.

use super::{Draft, Hub, Span};
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS};
use crate::plan::{Death, Dice, DiskFault, DiskOperation, FaultKind, Key, When};
use crate::units::NodeId;

crate::section! {
    /// Disk faults.
    DISKS Disks disks {
        /// Batches that fail on a slow disk while transitions are queued for the next batch.
        failing_batches = 0, COUNT
            => "failing-batches" x 3 "Batches that fail on a slow disk while transitions are queued for the next batch.";
        /// Share of failing batches that are followed by a power failure a few batches later, per 1,000.
        power_after_failure_per_mille = 0, PER_MILLE
            => "power-after-failing-batches" x 3 "Power failures soon after a batch failed." with failing_batches;
        /// Failed directory flushes just after markers were created, then good batches, then a power failure.
        lost_markers = 0, COUNT
            => "lost-markers" x 3 "A failed directory flush just after markers were created, then good batches, then a power failure.";
        /// Operations that fail with an input/output error.
        errors = 0, COUNT => "disk-errors" x 3 "Disk operations that fail with an input/output error.";
        /// Periods in which a disk is full.
        no_space = 0, COUNT => "no-space" x 3 "Periods in which a disk is full.";
        /// File flushes that fail.
        failed_flushes = 0, COUNT => "failed-flushes" x 3 "File flushes that fail.";
        /// Directory flushes that fail.
        failed_directory_flushes = 0, COUNT => "failed-directory-flushes" x 3 "Directory flushes that fail.";
        /// Directory flushes that fail and turn the file system read-only until the node restarts.
        read_only = 0, COUNT
            => "read-only-disks" x 2 "File systems that turn read-only until their node restarts.";
        /// Periods in which a disk is slow.
        slow = 0, COUNT => "slow-disks" x 3 "Periods in which a disk is slow.";
        /// Latency multiplier of a slow disk.
        slow_factor = 10, 2..=100_000;
        /// Periods in which disk operations hang.
        stuck = 0, COUNT => "stuck-disks" x 3 "Disk operations that hang for a while.";
        /// Times at which the operating system writes cached data to the disk.
        write_backs = 0, COUNT
            => "write-backs" x 3 "Times at which the operating system writes cached data to the disk.";
        /// Writes of which one sector lands in another file.
        misdirected = 0, COUNT => "misdirected-writes" x 2 "Writes of which one sector lands in another file.";
        /// Duration of a disk fault, in milliseconds.
        lasts_ms = 200, TIME_MS;
    }
}

impl Draft {
    /// Slows a node's disk for `span`.
    fn slow_disk(&mut self, node: NodeId, span: Span, dice: &mut Dice) {
        let fault = DiskFault::Slow { factor: self.roll(&DISKS.slow_factor, dice) };
        self.fault_within(span, FaultKind::Disk { node, fault, operations: Vec::new(), skip: 0, count: 0 });
    }

    /// Picks a busy node and a span. At a hub, the span usually starts just before a wave.
    fn disk_target(&self, dice: &mut Dice) -> (NodeId, Span) {
        let lasts_ms = self.roll(&DISKS.lasts_ms, dice);
        if dice.aim.is_none()
            && dice.per_mille(700)
            && let Some(hub) = dice.pick(&self.hubs)
            && let Some(wave) = dice.pick(&hub.waves_us)
        {
            let span = self.span_from(wave.saturating_sub(dice.below(2_000)), lasts_ms);
            return (hub.node, self.reported(&DISKS.lasts_ms, lasts_ms, span));
        }
        (self.busy_node(dice), self.reported(&DISKS.lasts_ms, lasts_ms, self.span(dice, lasts_ms)))
    }

    /// The times at which work begins at a hub, in order. Without waves, these are the actions of the hub and its spokes.
    fn busy_times_us(&self, hub: &Hub) -> Vec<u64> {
        if !hub.waves_us.is_empty() {
            return hub.waves_us.clone();
        }
        let nearby =
            self.actions.iter().filter(|action| action.node == hub.node || hub.spokes.contains(&action.node));
        let mut times_us: Vec<u64> =
            nearby.map(|action| action.at_us).filter(|at_us| *at_us < self.chaos_us).collect();
        times_us.sort_unstable();
        times_us
    }
}

type DiskFaultKind = (&'static Key, &'static str, fn(&mut Dice, NodeId) -> FaultKind);

/// Each kind of single disk fault: its key, the purpose of its random stream, and its constructor.
const DISK_FAULT_KINDS: [DiskFaultKind; 7] = {
    use DiskOperation::{Create, Flush, FlushDirectory, Rename, Write};
    [
        (&DISKS.errors, "disk-error", |dice, node| {
            fault_on_one_kind(dice, node, DiskFault::Error, &[Create, Write, Rename])
        }),
        (&DISKS.no_space, "no-space", |dice, node| {
            fault_after_skipping(dice, node, DiskFault::NoSpace, 4, 0)
        }),
        (&DISKS.failed_flushes, "failed-flush", |dice, node| {
            fault_on_one_kind(dice, node, DiskFault::FailedFlush, &[Flush])
        }),
        (&DISKS.failed_directory_flushes, "failed-directory-flush", |dice, node| {
            fault_on_one_kind(
                dice,
                node,
                DiskFault::FailedDirectoryFlush { read_only: false },
                &[FlushDirectory],
            )
        }),
        (&DISKS.stuck, "stuck", |dice, node| {
            if dice.aim.is_some() {
                // A stall that an operator sizes for holds every operation, and fails none.
                return fault_after_skipping(dice, node, DiskFault::Stuck { fails: false }, 1, 0);
            }
            let fails = dice.per_mille(500);
            fault_after_skipping(dice, node, DiskFault::Stuck { fails }, 6, 1)
        }),
        (&DISKS.misdirected, "misdirected-write", |dice, node| {
            fault_on_one_kind(dice, node, DiskFault::MisdirectedWrite, &[Write])
        }),
        (&DISKS.write_backs, "write-back", |dice, node| {
            fault_after_skipping(dice, node, DiskFault::WriteBack, 12, 1)
        }),
    ]
};

/// Builds a fault that affects a few operations of one kind, picked from `among`.
fn fault_on_one_kind(dice: &mut Dice, node: NodeId, fault: DiskFault, among: &[DiskOperation]) -> FaultKind {
    let operations = vec![*dice.pick(among).expect("`among` is not empty")];
    let skip = dice.below(3) as u32;
    FaultKind::Disk { node, fault, operations, skip, count: dice.weighted(&[(1, 4), (2, 2), (4, 1)]) }
}

/// Builds a fault that skips fewer than `fewer_than` operations and then affects `count` of them, or all if
/// `count` is 0.
fn fault_after_skipping(
    dice: &mut Dice,
    node: NodeId,
    fault: DiskFault,
    fewer_than: u64,
    count: u32,
) -> FaultKind {
    let skip = if dice.aim.is_some() { 0 } else { dice.below(fewer_than) as u32 };
    FaultKind::Disk { node, fault, operations: Vec::new(), skip, count }
}

pub(super) fn draw(draft: &mut Draft) {
    failing_batches(draft);
    lost_markers(draft);
    for (key, purpose, fault) in DISK_FAULT_KINDS {
        for mut dice in draft.each_fault(key, purpose) {
            let (node, span) = draft.disk_target(&mut dice);
            draft.fault_within(span, fault(&mut dice, node));
        }
    }
    for mut dice in draft.each_fault(&DISKS.slow, "slow-disk") {
        let (node, span) = draft.disk_target(&mut dice);
        draft.slow_disk(node, span, &mut dice);
    }
    // A file system that turns read-only, and the restart that ends it.
    for mut dice in draft.each_fault(&DISKS.read_only, "read-only") {
        let (node, span) = draft.disk_target(&mut dice);
        let fault = DiskFault::FailedDirectoryFlush { read_only: true };
        let operations = vec![DiskOperation::FlushDirectory];
        draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip: 0, count: 1 });
        let at = When::Time { us: span.until_us.saturating_sub(1) };
        draft.add_crash(at, node, Death::Process, &mut dice);
    }
}

/// Slows a hub's disk during a wave, and fails one operation of its first batches.
fn failing_batches(draft: &mut Draft) {
    let power = draft.intensity(&DISKS.power_after_failure_per_mille);
    for mut dice in draft.each_fault(&DISKS.failing_batches, "failing-batch") {
        let Some(hub) = dice.pick(&draft.hubs) else { return };
        let (node, wave) = match dice.aim {
            Some(aim) => (aim.node.unwrap_or(hub.node), aim.at_us),
            None => (hub.node, dice.pick(&draft.busy_times_us(hub)).copied().unwrap_or(0)),
        };
        let lasts_ms = draft.roll(&DISKS.lasts_ms, &mut dice);
        let span = draft.reported(&DISKS.lasts_ms, lasts_ms, draft.span_from(wave, lasts_ms));
        draft.slow_disk(node, span, &mut dice);
        let (fault, operation) = *dice
            .pick(&[
                (DiskFault::FailedFlush, DiskOperation::Flush),
                (DiskFault::FailedDirectoryFlush { read_only: false }, DiskOperation::FlushDirectory),
                (DiskFault::Error, DiskOperation::Write),
                (DiskFault::Error, DiskOperation::Rename),
                (DiskFault::NoSpace, DiskOperation::Flush),
            ])
            .expect("there are five ways to fail");
        let operations = vec![operation];
        let skip = dice.weighted(&[(0, 3), (1, 2), (2, 1)]);
        draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip, count: 1 });
        let per_mille = power.share(draft.roll(&DISKS.power_after_failure_per_mille, &mut dice));
        if dice.per_mille(per_mille) {
            let us = dice.between(span.from_us, span.until_us);
            draft.add_crash(When::Time { us }, node, Death::Power, &mut dice);
        }
    }
}

/// Fails a directory flush that would have made markers durable. This happens in a late wave, when most
/// crashes of the hub are over. Batches succeed again in the next wave, and then power fails.
fn lost_markers(draft: &mut Draft) {
    for mut dice in draft.each_fault(&DISKS.lost_markers, "lost-markers") {
        let Some(hub) = dice.pick(&draft.hubs) else { return };
        let node = hub.node;
        let waves_us = draft.busy_times_us(hub);
        let waves = waves_us.len() as u64;
        if waves < 2 {
            draft.unused(
                &[DISKS.lost_markers.path],
                "a hub needs two waves of work; raise load.waves or load.bursts",
            );
            continue;
        }
        let wave = dice.between(waves / 2, waves - 1) as usize;
        let (from_us, good_us) = (waves_us[wave - 1], waves_us[wave]);
        let span = Span { from_us, until_us: good_us.clamp(from_us + 1, draft.chaos_us) };
        let fault = DiskFault::FailedDirectoryFlush { read_only: false };
        let operations = vec![DiskOperation::FlushDirectory];
        let skip = dice.weighted(&[(1, 3), (2, 2), (3, 1)]);
        draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip, count: 1 });
        let us = good_us.saturating_add(dice.between(10_000, 60_000)).min(draft.chaos_us - 1);
        draft.add_crash(When::Time { us }, node, Death::Power, &mut dice);
    }
}
