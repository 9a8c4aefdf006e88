//! Applies a node's active disk faults to each operation that the node submits.
//!
//! A fault can delay an operation, hold it, or give it an error. This module only notes that in the
//! operation's [`DiskEffect`]. The effect takes place later, when the operation is scheduled and executed.

use crate::world::World;
use crate::world::disk::OpFault;
use crate::world::disk_calls::DiskCallMeta;
use super::survival::survives;
use crate::ledger::causes::Queue;
use crate::plan::{DiskFault, FaultKind};
use crate::random::Purpose;
use crate::units::{Life, NodeId};

/// The combined effect of disk faults on one operation.
#[derive(Debug)]
pub struct DiskEffect {
    /// The error or damage to inject.
    pub fault: Option<OpFault>,
    /// The factor by which the operation's latency is multiplied.
    pub slow_factor: u64,
    /// The plan index of a fault that holds the operation until the fault ends.
    pub held_by_fault: Option<usize>,
    /// Whether a fault has slowed or held the operation, even if that fault has ended.
    pub is_delayed: bool,
}

#[derive(Debug)]
pub(in crate::world) struct ActiveDiskFault {
    /// The fault's index in the plan.
    pub(in crate::world) index: usize,
    /// The number of matching operations to let pass before it affects one.
    skip: u32,
    /// The number of operations still to affect. `None` affects all until the fault ends.
    remaining: Option<u32>,
}

impl ActiveDiskFault {
    /// A fault that lets `skip` operations pass and then affects `count`. A count of 0 means no limit.
    pub(in crate::world) fn new(index: usize, skip: u32, count: u32) -> Self {
        Self { index, skip, remaining: (count > 0).then_some(count) }
    }

    fn is_used_up(&self) -> bool {
        self.remaining == Some(0)
    }

    fn count_affected_operation(&mut self) {
        if let Some(remaining) = &mut self.remaining {
            *remaining -= 1;
        }
    }
}

/// An active fault that fails the calls of an external program.
#[cfg(feature = "external")]
#[derive(Clone, Copy)]
pub(crate) struct CallErrors {
    /// The fault's index in the plan.
    pub index: usize,
    pub fault: DiskFault,
    pub skip: u32,
    pub remaining: Option<u32>,
}

/// Whether an external program must meet this fault in its own calls. The simulated disk repeats only those that
/// have succeeded.
const fn fails_calls(fault: DiskFault) -> bool {
    use DiskFault::{Error, FailedDirectoryFlush, FailedFlush, NoSpace};
    matches!(fault, Error | NoSpace | FailedFlush | FailedDirectoryFlush { .. })
}

#[cfg(feature = "external")]
impl World {
    /// The earliest of the node's active faults that fail calls.
    pub(crate) fn call_errors(&self, node: NodeId) -> Option<CallErrors> {
        self.faults.disks[node.index()].iter().find_map(|&ActiveDiskFault { index, skip, remaining }| {
            let FaultKind::Disk { fault, .. } = self.plan.faults[index].kind else { return None };
            fails_calls(fault).then_some(CallErrors { index, fault, skip, remaining })
        })
    }

    /// Notes that the fault at `index` has failed calls, and ends it if that uses up its count.
    pub(crate) fn record_failed_calls(&mut self, node: NodeId, index: usize, failures: u64) {
        self.liveness.recovery.record_failed_call(node, self.life(node));
        let id = self.plan.faults[index].id;
        self.faults.without_effect.remove(&id);
        self.record_cause(id, |causes, by| {
            causes.spans.strike(causes.now, by);
            causes.node_mut(node).failed_call = Some(by);
        });
        let mut faults = self.faults.disks[node.index()].iter_mut();
        let Some(active) = faults.find(|active| active.index == index) else { return };
        active.skip = 0;
        if let Some(remaining) = &mut active.remaining {
            *remaining = remaining.saturating_sub(u32::try_from(failures).unwrap_or(u32::MAX));
        }
        if active.is_used_up() {
            self.end_fault(index);
        }
    }
}

impl World {
    /// Applies the active disk faults to an operation, and ends those that have used up their count.
    pub(in crate::world) fn apply_disk_faults(&mut self, call: &mut DiskCallMeta) {
        let DiskCallMeta { node, life, dsync, .. } = *call;
        let mut writes_back = false;
        let mut struck = Vec::new();
        let mut used_up = Vec::new();
        for active in &mut self.faults.disks[node.index()] {
            let FaultKind::Disk { fault, operations, .. } = &self.plan.faults[active.index].kind else {
                unreachable!("the list holds only disk faults");
            };
            if !call.request.is_affected_by(*fault, operations, dsync) || active.is_used_up() {
                continue;
            }
            if fails_calls(*fault) && self.plan.protection.is_external() {
                continue;
            }
            if active.skip > 0 {
                active.skip -= 1;
                continue;
            }
            let id = self.plan.faults[active.index].id;
            let has_error = call.effect.fault.is_some();
            // `struck_by` names one fault per operation. Each matching fault replaces the previous one until
            // an error has been chosen, so a fault that decides the result wins over one that only delays it.
            if !has_error && *fault != DiskFault::WriteBack {
                call.struck_by = Some(id);
            }
            call.effect.is_delayed |= matches!(fault, DiskFault::Slow { .. } | DiskFault::Stuck { .. });
            match *fault {
                DiskFault::Slow { factor } => {
                    call.slowed = Some((id, self.timeline.now()));
                    call.effect.slow_factor = call.effect.slow_factor.saturating_mul(factor.into());
                }
                DiskFault::Stuck { .. } => {
                    call.effect.held_by_fault.get_or_insert(active.index);
                }
                DiskFault::WriteBack => writes_back = true,
                // An operation gets at most one error.
                _ if has_error => continue,
                kind => call.effect.fault = Some(aim_at_random(kind, call, self.plan.seed)),
            }
            // The fault has now had an effect, so the run's outcome must include its time span.
            self.faults.without_effect.remove(&id);
            struck.push(id);
            active.count_affected_operation();
            // A stuck disk holds its operations until the fault's end time, even after its count is used up.
            if active.is_used_up() && !matches!(fault, DiskFault::Stuck { .. }) {
                used_up.push(active.index);
            }
        }
        for id in struck {
            self.record_cause(id, |causes, by| causes.spans.strike(causes.now, by));
        }
        if let Some(index) = call.effect.held_by_fault {
            call.slowed = None;
            self.record_cause(self.plan.faults[index].id, |causes, by| {
                causes.hold_to_end(Queue::Work(node), by)
            });
        }
        if writes_back {
            self.write_back_early(node, life);
        }
        for index in used_up {
            self.end_fault(index);
        }
    }

    /// Makes a random part of a node's unflushed changes durable.
    fn write_back_early(&mut self, node: NodeId, life: Life) {
        let seed = self.plan.seed;
        self.storage.disks[node.index()]
            .write_back(&mut |choice| survives(seed, Purpose::DiskWriteBack, node, life, choice));
        // A crash sweep caches the states of the disk, which has just changed.
        self.invalidate_crash_states();
    }
}

/// Chooses where a fault damages data, if it does: a sector of the write, and either the bit to flip or the
/// sector that a misdirected write overwrites. The disk reduces both numbers to the valid range.
fn aim_at_random(kind: DiskFault, call: &DiskCallMeta, seed: u64) -> OpFault {
    let identity = call.identity(seed);
    let sector = identity.draw(Purpose::DiskSector).below(1 << 16);
    let sector = u32::try_from(sector).expect("below 2^16");
    let bit_or_victim_sector = identity.draw(Purpose::DiskBit).below(1 << 32);
    OpFault { kind, sector, place: bit_or_victim_sector }
}
