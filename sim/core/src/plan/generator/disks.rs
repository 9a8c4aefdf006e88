//! Generates single disk faults. The module `sequences` combines several faults to target group commit.
//!
//! A fault has an effect only on a disk that has work. Most faults therefore strike a hub. They start just
//! before a *wave*: a time at which many bursts of messages start at that hub. With steady traffic, the time
//! and node are instead chosen in advance.
//!
//! Most faults sample a small `skip`, so that they strike at different steps of a commit.

mod sequences;

use super::{Draft, Span};
use crate::plan::keys;
use crate::plan::{Death, Dice, DiskFault, DiskOperation, FaultKind, Key, When};
use crate::units::NodeId;

/// The `count` of a disk fault that affects every operation until it ends.
const ALL_OPERATIONS: u32 = 0;

/// The share of single faults that start just before a wave at a hub.
const AT_WAVE_PER_MILLE: u64 = 700;

/// Such a fault starts less than this long before its wave.
const MAX_LEAD_US: u64 = 2_000;

impl Draft {
    /// Slows a node's disk for `span`.
    fn add_slow_disk(&mut self, node: NodeId, span: Span, dice: &mut Dice) {
        let fault = DiskFault::Slow { factor: self.roll(&keys::DISKS.slow_factor, dice) };
        self.fault_within(
            span,
            FaultKind::Disk { node, fault, operations: Vec::new(), skip: 0, count: ALL_OPERATIONS },
        );
    }

    /// Picks a busy node and a span. At a hub, the span usually starts just before a wave.
    fn pick_disk_target(&self, dice: &mut Dice) -> (NodeId, Span) {
        let lasts_ms = self.roll(&keys::DISKS.lasts_ms, dice);
        if dice.aim.is_none()
            && dice.per_mille(AT_WAVE_PER_MILLE)
            && let Some(hub) = dice.pick(&self.hubs)
            && let Some(wave_us) = dice.pick(&hub.waves_us)
        {
            let span = self.span_from(wave_us.saturating_sub(dice.below(MAX_LEAD_US)), lasts_ms);
            return (hub.node, self.report_if_shortened(&keys::DISKS.lasts_ms, lasts_ms, span));
        }
        let node = self.busy_node(dice);
        let span = self.span(dice, lasts_ms);
        (node, self.report_if_shortened(&keys::DISKS.lasts_ms, lasts_ms, span))
    }
}

struct DiskFaultKind {
    count_key: &'static Key,
    /// The name of their random streams.
    purpose: &'static str,
    build: fn(&mut Dice, NodeId) -> FaultKind,
}

const DISK_FAULT_KINDS: [DiskFaultKind; 7] = {
    use DiskOperation::{Create, Flush, FlushDirectory, Rename, Write};
    [
        DiskFaultKind {
            count_key: &keys::DISKS.errors,
            purpose: "disk-error",
            build: |dice, node| fault_on_one_kind(dice, node, DiskFault::Error, &[Create, Write, Rename]),
        },
        DiskFaultKind {
            count_key: &keys::DISKS.no_space,
            purpose: "no-space",
            build: |dice, node| {
                let extent = Extent { max_skipped: 3, count: ALL_OPERATIONS };
                fault_on_any_kind(dice, node, DiskFault::NoSpace, extent)
            },
        },
        DiskFaultKind {
            count_key: &keys::DISKS.failed_flushes,
            purpose: "failed-flush",
            build: |dice, node| fault_on_one_kind(dice, node, DiskFault::FailedFlush, &[Flush]),
        },
        DiskFaultKind {
            count_key: &keys::DISKS.failed_directory_flushes,
            purpose: "failed-directory-flush",
            build: |dice, node| {
                let fault = DiskFault::FailedDirectoryFlush { read_only: false };
                fault_on_one_kind(dice, node, fault, &[FlushDirectory])
            },
        },
        DiskFaultKind { count_key: &keys::DISKS.stuck, purpose: "stuck", build: stuck_disk },
        DiskFaultKind {
            count_key: &keys::DISKS.misdirected,
            purpose: "misdirected-write",
            build: |dice, node| fault_on_one_kind(dice, node, DiskFault::MisdirectedWrite, &[Write]),
        },
        DiskFaultKind {
            count_key: &keys::DISKS.write_backs,
            purpose: "write-back",
            build: |dice, node| {
                fault_on_any_kind(dice, node, DiskFault::WriteBack, Extent { max_skipped: 11, count: 1 })
            },
        },
    ]
};

fn stuck_disk(dice: &mut Dice, node: NodeId) -> FaultKind {
    if dice.aim.is_some() {
        // Steady traffic measures capacity, so model a plain stall: it holds every operation, and fails none.
        let extent = Extent { max_skipped: 0, count: ALL_OPERATIONS };
        return fault_on_any_kind(dice, node, DiskFault::Stuck { fails: false }, extent);
    }
    let fails = dice.per_mille(500);
    fault_on_any_kind(dice, node, DiskFault::Stuck { fails }, Extent { max_skipped: 5, count: 1 })
}

/// Builds a fault that affects a few operations of one kind, picked from `candidates`.
fn fault_on_one_kind(
    dice: &mut Dice,
    node: NodeId,
    fault: DiskFault,
    candidates: &[DiskOperation],
) -> FaultKind {
    let operations = vec![*dice.pick(candidates).expect("`candidates` is not empty")];
    let skip = dice.below(3) as u32;
    // Each pair is (count, weight).
    let count = dice.weighted(&[(1, 4), (2, 2), (4, 1)]);
    FaultKind::Disk { node, fault, operations, skip, count }
}

/// Which of the operations in its span a fault affects.
struct Extent {
    /// A random number of operations, up to this many, pass first. With steady traffic, none does.
    max_skipped: u64,
    /// The number of affected operations after those, or [`ALL_OPERATIONS`].
    count: u32,
}

/// Builds a fault that is not restricted to one kind of operation.
fn fault_on_any_kind(dice: &mut Dice, node: NodeId, fault: DiskFault, extent: Extent) -> FaultKind {
    let skip = if dice.aim.is_some() { 0 } else { dice.below(extent.max_skipped + 1) as u32 };
    FaultKind::Disk { node, fault, operations: Vec::new(), skip, count: extent.count }
}

/// Adds the faults that the `[disks]` section asks for.
pub(super) fn add_faults(draft: &mut Draft) {
    sequences::add_failing_batches(draft);
    sequences::add_lost_markers(draft);
    for DiskFaultKind { count_key, purpose, build } in DISK_FAULT_KINDS {
        for mut dice in draft.each_fault(count_key, purpose) {
            let (node, span) = draft.pick_disk_target(&mut dice);
            let mut fault = build(&mut dice, node);
            // A capacity question that gives a duration means an outage of that length, not a few failures.
            if dice.aim.is_some()
                && draft.scenario.draws.contains_key(keys::DISKS.lasts_ms.path)
                && let FaultKind::Disk { fault: kind, skip, count, .. } = &mut fault
                && *kind != DiskFault::WriteBack
            {
                *skip = 0;
                *count = ALL_OPERATIONS;
            }
            draft.fault_within(span, fault);
        }
    }
    for mut dice in draft.each_fault(&keys::DISKS.slow, "slow-disk") {
        let (node, span) = draft.pick_disk_target(&mut dice);
        draft.add_slow_disk(node, span, &mut dice);
    }
    add_read_only_disks(draft);
    sequences::add_failed_repairs(draft);
}

/// Adds file systems that turn read-only, each with the crash and restart that make it writable again.
fn add_read_only_disks(draft: &mut Draft) {
    for mut dice in draft.each_fault(&keys::DISKS.read_only, "read-only") {
        let (node, span) = draft.pick_disk_target(&mut dice);
        let fault = DiskFault::FailedDirectoryFlush { read_only: true };
        let operations = vec![DiskOperation::FlushDirectory];
        draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip: 0, count: 1 });
        let at = When::Time { us: span.until_us.saturating_sub(1) };
        draft.add_crash(at, node, Death::Process, &mut dice);
    }
}
