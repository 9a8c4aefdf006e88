//! Applies a node's active disk faults to each operation that the node submits.
//!
//! A fault can delay an operation, give it an error, or *hold* it until the fault ends. This module only notes that in
//! the operation's [`DiskEffect`]. The effect takes place later, when the operation is scheduled and executed.

use super::survival::survives;
use super::{DiskCall, Storage};
use crate::plan::{DiskFault, FaultKind};
use crate::random::Purpose;
use crate::sorted::{SharedSort, SortedSet};
use crate::units::{FaultId, NodeId, SimTime};
use crate::world::completions::SlotKey;
use crate::world::disk::OpFault;
use crate::world::timeline::{QueueEntry, Timeline};

/// What the active faults have done to one operation.
#[derive(Debug, Default)]
pub(in crate::world) struct Strikes {
    pub struck: Vec<FaultId>,
    pub held_by: Option<FaultId>,
    /// Whether a fault has made some of the disk's unflushed changes durable.
    pub has_written_back: bool,
    /// The plan indices of the faults that must end now.
    pub used_up: Vec<usize>,
}

/// The combined effect of disk faults on one operation.
#[derive(Debug)]
pub(super) struct DiskEffect {
    /// The error or damage to inject.
    pub fault: Option<OpFault>,
    /// The factor by which the operation's latency is multiplied.
    pub slow_factor: u64,
    /// The plan index of a fault that holds the operation until the fault ends.
    pub held_by_fault: Option<usize>,
    pub is_delayed: bool,
}

#[derive(Debug)]
pub(super) struct ActiveDiskFault {
    /// The fault's index in the plan.
    index: usize,
    /// The number of matching operations to let pass before it affects one.
    skip: u32,
    /// The number of operations still to affect. `None` affects all until the fault ends.
    remaining: Option<u32>,
}

impl ActiveDiskFault {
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
#[derive(Clone, Copy)]
pub struct CallErrors {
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

impl Storage {
    /// The earliest of the node's active faults that fail calls.
    pub fn call_errors(&self, node: NodeId) -> Option<CallErrors> {
        self.active_faults[node.index()].iter().find_map(|&ActiveDiskFault { index, skip, remaining }| {
            let FaultKind::Disk { fault, .. } = self.plan.faults[index].kind else { return None };
            fails_calls(fault).then_some(CallErrors { index, fault, skip, remaining })
        })
    }

    /// Counts the calls that the fault at `index` has failed, and returns whether that uses it up.
    pub fn count_failed_calls(&mut self, node: NodeId, index: usize, failures: u64) -> bool {
        let mut faults = self.active_faults[node.index()].iter_mut();
        let Some(active) = faults.find(|active| active.index == index) else { return false };
        active.skip = 0;
        if let Some(remaining) = &mut active.remaining {
            *remaining = remaining.saturating_sub(u32::try_from(failures).unwrap_or(u32::MAX));
        }
        active.is_used_up()
    }
}

impl Storage {
    /// Starts the fault at `index` in the plan, which lets `skip` operations pass and then affects `count`. A count
    /// of 0 means no limit.
    pub fn begin_fault(&mut self, node: NodeId, index: usize, skip: u32, count: u32) {
        let remaining = (count > 0).then_some(count);
        self.active_faults[node.index()].push(ActiveDiskFault { index, skip, remaining });
    }

    /// The operations that the fault holds stay held until they are [released](Self::release).
    pub fn end_fault(&mut self, node: NodeId, index: usize) {
        self.active_faults[node.index()].retain(|active| active.index != index);
    }

    /// Applies the active faults to an operation that is being submitted.
    pub fn apply_faults(&mut self, call: &mut DiskCall, now: SimTime) -> Strikes {
        let DiskCall { node, life, dsync, .. } = *call;
        let mut strikes = Strikes::default();
        for active in &mut self.active_faults[node.index()] {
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
                    call.slowed = Some((id, now));
                    call.effect.slow_factor = call.effect.slow_factor.saturating_mul(factor.into());
                }
                DiskFault::Stuck { .. } => {
                    call.effect.held_by_fault.get_or_insert(active.index);
                }
                DiskFault::WriteBack => strikes.has_written_back = true,
                // An operation gets at most one error.
                _ if has_error => continue,
                kind => call.effect.fault = Some(aim_at_random(kind, call, self.plan.seed)),
            }
            strikes.struck.push(id);
            active.count_affected_operation();
            // A stuck disk holds its operations until the fault's end time, even after its count is used up.
            if active.is_used_up() && !matches!(fault, DiskFault::Stuck { .. }) {
                strikes.used_up.push(active.index);
            }
        }
        if let Some(index) = call.effect.held_by_fault {
            call.slowed = None;
            strikes.held_by = Some(self.plan.faults[index].id);
        }
        if strikes.has_written_back {
            let seed = self.plan.seed;
            self.disk_mut(node)
                .write_back(&mut |choice| survives(seed, Purpose::DiskWriteBack, node, life, choice));
        }
        strikes
    }

    /// The operations that the fault at `index` holds, in submission order.
    pub fn calls_held_by(&self, index: usize) -> Vec<SlotKey> {
        let mut held = self.calls.keys(|call| call.effect.held_by_fault == Some(index));
        held.order_by_key(|key| (self.call(*key).node, self.call(*key).number));
        held
    }

    /// Lets a held operation complete, with an error if a fault fails it.
    pub fn release(&mut self, key: SlotKey, failed_by: Option<FaultId>) {
        let call = self.call_mut(key);
        call.effect.held_by_fault = None;
        if failed_by.is_some() {
            call.effect.fault = Some(call.plain_error().into());
            call.failed_by = failed_by;
        }
    }

    /// The nodes with a held operation that will fail on its release.
    pub fn nodes_with_failing_calls(&self) -> SortedSet<NodeId> {
        let faults = &self.plan.faults;
        let is_stuck_then_fails = |index: usize| {
            matches!(faults[index].kind, FaultKind::Disk { fault: DiskFault::Stuck { fails: true }, .. })
        };
        let failing =
            self.open_calls().filter(|call| call.effect.held_by_fault.is_some_and(is_stuck_then_fails));
        failing.map(|call| call.node).collect()
    }

    /// Removes injected errors and planned crashes from the operations in flight, at quiescence. A slowed
    /// operation takes no longer than if it started now.
    pub fn heal_calls(&mut self, timeline: &mut Timeline) {
        for key in self.calls.keys(|_| true) {
            let call = self.calls.meta_mut(key).expect("the slot is open");
            call.effect.fault = None;
            call.planned_crash = None;
            if call.queued {
                call.effect.slow_factor = 1;
            } else if call.effect.slow_factor > 1 && call.effect.held_by_fault.is_none() {
                // The operation is now scheduled twice, and completes at the earlier time.
                let latency_ns = call.latency_ns(&self.plan, &self.disks[call.node.index()]);
                timeline.schedule(timeline.now().plus_ns(latency_ns), QueueEntry::Disk(key));
            }
        }
    }
}

/// Chooses where a fault damages data, if it does: a sector of the write, and either the bit to flip or the
/// sector that a misdirected write overwrites. The disk reduces both numbers to the valid range.
fn aim_at_random(kind: DiskFault, call: &DiskCall, seed: u64) -> OpFault {
    let identity = call.identity(seed);
    let sector = identity.draw(Purpose::DiskSector).below(1 << 16);
    let sector = u32::try_from(sector).expect("below 2^16");
    let bit_or_victim_sector = identity.draw(Purpose::DiskBit).below(1 << 32);
    OpFault { kind, sector, place: bit_or_victim_sector }
}
