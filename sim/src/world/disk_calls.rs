//! Tracks the disk operations of nodes from submission to completion, and applies faults and crashes to them.
//!
//! An operation takes effect once, when it completes. One that is in flight at a crash takes effect fully,
//! partly or not at all. [`Survival`] decides which, from the plan or from random values that are derived
//! from the operation's number. The outcome therefore does not depend on the task schedule.
//!
//! Each operation occupies a slot in `Storage::calls`. The slot holds its [`DiskCallMeta`], and is
//! filled with the result when the operation completes. A planned crash can strike at one of three phases of
//! an operation: `Before` it has any effect, when it has `Partly` taken effect, or `After` it has taken
//! effect but before it returns.
//!
//! A stuck disk *holds* operations: they hang until that fault ends.

use super::World;
use super::completions::SlotKey;
use super::faults::crash_triggers::CrashAtOperation;
use super::disk::Request;
use super::storage::faults::DiskEffect;
use super::storage::survival::Survival;
use super::timeline::QueueEntry;
use crate::ledger::event::Event;
use crate::ledger::narrator::Annotation;
use crate::plan::{DiskFault, DiskOperation, Phase};
use crate::random::{Identity, RandomSource};
use crate::sorted::SharedSort;
use crate::units::{FaultId, Life, NodeId, SimTime};
use groundhog_engine::host::disk::{DiskAnswer, DiskErrorKind, DiskRequest};
use std::task::Waker;

/// How often a request for a lock checks whether the abandoned operations before it have ended.
const LOCK_RETRY_NS: u64 = 1_000_000;

/// A disk operation in flight.
#[derive(Debug)]
pub struct DiskCallMeta {
    pub(super) node: NodeId,
    pub(super) life: Life,
    /// The index of the operation among those of this boot.
    pub(super) number: u64,
    pub(super) request: Request,
    /// Whether it writes through an `O_DSYNC` handle.
    pub(super) dsync: bool,
    /// Whether the caller has dropped its future. The operation still executes.
    abandoned: bool,
    /// Whether it waits in a queue, so that its completion is not scheduled yet.
    pub(super) queued: bool,
    /// What faults do to it.
    pub(super) effect: DiskEffect,
    /// The disk fault that has struck it. One that decides its result takes precedence over one that delays
    /// it.
    pub(super) struck_by: Option<FaultId>,
    /// The fault that has slowed it, and when it was submitted.
    pub(super) slowed: Option<(FaultId, SimTime)>,
    /// The stuck disk that has failed it on its release, whatever else has struck it.
    pub(super) failed_by: Option<FaultId>,
    /// Whether its error is a [second one](super::storage::second_errors).
    pub(super) has_second_error: bool,
    /// A crash of the plan that strikes at this operation.
    pub(super) planned_crash: Option<CrashAtOperation>,
}

impl DiskCallMeta {
    /// An operation that no fault has affected yet.
    fn new(node: NodeId, life: Life, number: u64, request: Request, dsync: bool) -> Self {
        Self {
            node,
            life,
            number,
            request,
            dsync,
            abandoned: false,
            queued: false,
            effect: DiskEffect { fault: None, slow_factor: 1, held_by_fault: None, is_delayed: false },
            struck_by: None,
            slowed: None,
            failed_by: None,
            has_second_error: false,
            planned_crash: None,
        }
    }

    /// The fault that makes this operation fail with an input/output error.
    pub(super) fn plain_error(&self) -> DiskFault {
        match self.queue_class() {
            DiskOperation::Flush => DiskFault::FailedFlush,
            DiskOperation::FlushDirectory => DiskFault::FailedDirectoryFlush { read_only: false },
            _ => DiskFault::Error,
        }
    }

    /// The key from which its random values, such as its latency, are derived.
    pub(super) fn identity(&self, seed: u64) -> Identity {
        RandomSource::new(seed).identity([self.node.0.into(), self.life.0.into(), self.number])
    }
}

impl World {
    /// Starts an operation. Returns `None` if the incarnation has ended.
    pub(super) fn submit_disk_call(
        &mut self,
        node: NodeId,
        life: Life,
        mut request: Request,
    ) -> Option<SlotKey> {
        if !self.is_alive(node, life) {
            return None;
        }
        let number = self.node(node).next_operation;
        self.node(node).next_operation += 1;
        request.share_data(&mut self.storage.latest_large_write);
        let dsync = self.storage.disks[node.index()].is_dsync(&request);
        let mut call = DiskCallMeta::new(node, life, number, request, dsync);
        // Start the faults that wait for this operation, and find any crash that is aimed at it.
        call.planned_crash = self.begin_faults_at_operation(&call);
        // A fault that this operation triggered may have stopped the node.
        if !self.is_alive(node, life) {
            return None;
        }
        self.apply_disk_faults(&mut call);
        self.apply_second_error(&mut call);
        if call.struck_by.is_some() {
            // Invariants count the node as delayed by a fault until this operation ends.
            self.node(node).fault_record.delays.start_operation();
        }
        let planned_crash = call.planned_crash;
        let is_stuck = call.effect.held_by_fault.is_some();
        let key = self.storage.calls.open(call);
        self.track_disk_call(key);
        if self.crash_at_phase(key, planned_crash, Phase::Before) {
            return None;
        }
        if !is_stuck {
            self.schedule_disk_call(key);
        }
        Some(key)
    }

    /// Crashes the node if `planned_crash` is aimed at this phase of the operation.
    ///
    /// Returns whether it is aimed there. If so, the slot is freed, even if the crash can no longer strike,
    /// and the caller must stop processing the operation.
    #[inline]
    fn crash_at_phase(
        &mut self,
        key: SlotKey,
        planned_crash: Option<CrashAtOperation>,
        phase: Phase,
    ) -> bool {
        // A crash sweep lists every phase as a crash point.
        self.list_operation_point(key, phase);
        let Some(CrashAtOperation { fault_index, phase: crash_phase }) = planned_crash else { return false };
        if crash_phase != phase {
            return false;
        }
        let DiskCallMeta { node, life, request, .. } =
            self.storage.calls.free(key).expect("the slot is open");
        let mut survival = self.survival(fault_index, node);
        if phase == Phase::Partly {
            survival.interrupt(&mut self.storage.disks[node.index()], &request);
        }
        // No crash strikes after quiescence, or while its own fault is already active.
        if self.is_alive(node, life) && !self.faults.have_ended && !self.faults.is_active[fault_index] {
            self.strike_crash(fault_index, survival);
        }
        true
    }

    /// Called when the caller drops the operation's future.
    pub(super) fn abandon_disk_call(&mut self, key: SlotKey) {
        match self.storage.calls.meta_if_waiting(key) {
            Some(call) => call.abandoned = true,
            // It has already ended, and nobody will read its result.
            None => {
                let node = self.storage.calls.meta(key).map(|call| call.node);
                let answer = self.storage.calls.take_or_wait(key, Waker::noop());
                if let (Some(node), Some(Ok(DiskAnswer::File(file)))) = (node, answer) {
                    self.storage.disks[node.index()].close(file);
                }
            }
        }
    }

    /// Executes an operation that is due, and delivers its result.
    pub(super) fn complete_disk_call(&mut self, key: SlotKey) {
        let Some(call) = self.storage.calls.meta_if_waiting(key) else { return };
        let DiskCallMeta { node, planned_crash, .. } = *call;
        let operation = call.request.operation();
        let queue_class = call.queue_class();
        if let Request::Basic(DiskRequest::LockDirectory { .. }) = call.request {
            // As on a real machine, no operation of the previous owner takes effect under the next one.
            let number = call.number;
            let is_earlier = |other: &DiskCallMeta| other.node == node && other.number < number;
            if self.storage.calls.open_slots().any(|(_, other)| other.abandoned && is_earlier(other)) {
                return self.timeline.schedule(self.now().plus_ns(LOCK_RETRY_NS), QueueEntry::Disk(key));
            }
        }
        self.advance_disk_queue(node, queue_class, key);
        if self.crash_at_phase(key, planned_crash, Phase::Partly) {
            return;
        }
        // Execute the operation, and record what it read and what its fault did.
        let answer = self.execute_recorded(key);
        let call = self.storage.calls.meta(key).expect("the slot is open");
        let DiskCallMeta { life, number, abandoned, struck_by, has_second_error, .. } = *call;
        if call.effect.is_delayed {
            self.nodes[node.index()].disturbed_at = Some(self.timeline.now());
        }
        let injected = call.effect.fault.is_some();
        let bytes = call.request.payload().map_or(0, |(_, bytes)| bytes.len());
        let bytes = u32::try_from(bytes).expect("a write is below 4 GiB");
        let error = answer.as_ref().err().map(|error| error.kind);
        if injected && let Some(audit) = &mut self.audits.restarts {
            audit.note_fault(node, operation, error.is_some());
        }
        // Name the files in the timeline's line for the next event.
        self.ledger.annotate(|| Annotation::Files(self.storage.disks[node.index()].files_of(&call.request)));
        if injected
            && has_second_error
            && let Some(fault) = struck_by
        {
            self.record_second_error(node, operation, fault);
        }
        if self.crash_at_phase(key, planned_crash, Phase::After) {
            return;
        }
        self.record(&Event::DiskAnswered { node, life, number, operation, bytes, error, injected });
        let capacity_bytes = self.plan.profile.disk_capacity_bytes;
        if capacity_bytes > 0
            && let Some(meter) = &mut self.meters.messages
        {
            // A disk is full once it refuses a write, even if part of a block is left.
            let is_full = error == Some(DiskErrorKind::NoSpace) && !injected;
            let bytes =
                if is_full { capacity_bytes } else { self.storage.disks[node.index()].occupied_bytes() };
            meter.set_disk_space(node, bytes);
        }
        if injected
            && error.is_some()
            && let Some(fault) = struck_by
        {
            self.aim_second_error(node, life, number, fault);
        }
        if abandoned {
            if let Ok(DiskAnswer::File(file)) = answer {
                self.storage.disks[node.index()].close(file);
            }
            self.storage.calls.free(key);
        } else {
            self.storage.calls.fill(key, answer);
        }
    }

    /// Applies none, part or all of each operation that is in flight at a crash, in submission order.
    pub(super) fn interrupt_disk_calls(&mut self, node: NodeId, life: Life, survival: &mut Survival) {
        self.storage.queues.remove(&node);
        for (_, key) in self.outstanding_disk_calls(node, life) {
            let is_in_flight = self.storage.calls.is_waiting(key);
            let call = self.storage.calls.free(key).expect("the slot is open");
            if is_in_flight {
                survival.resolve_in_flight(&mut self.storage.disks[node.index()], &call);
            }
        }
    }

    /// The numbers and slots of an incarnation's operations that are in flight or have an unread result, in
    /// submission order.
    pub(super) fn outstanding_disk_calls(&self, node: NodeId, life: Life) -> Vec<(u64, SlotKey)> {
        let calls = self.storage.calls.open_slots();
        let calls = calls.filter(|(_, call)| call.node == node && call.life == life);
        let mut outstanding: Vec<_> = calls.map(|(key, call)| (call.number, key)).collect();
        outstanding.order();
        outstanding
    }

    /// Completes the operations that the fault at `fault_index` held, with an error if `fails`.
    pub(super) fn release_held_calls(&mut self, fault_index: usize, fails: bool) {
        let held = self
            .storage
            .calls
            .open_slots()
            .filter(|(_, call)| call.effect.held_by_fault == Some(fault_index));
        let mut held: Vec<_> = held.map(|(key, call)| (call.node, call.number, key)).collect();
        held.order();
        for (node, _, key) in held {
            // An earlier completion may have crashed the node, which frees its other operations.
            let Some(call) = self.storage.calls.meta(key) else { continue };
            call.effect.held_by_fault = None;
            if fails {
                call.effect.fault = Some(call.plain_error().into());
                call.failed_by = Some(self.plan.faults[fault_index].id);
            }
            if self.node(node).clock.is_paused() {
                // A paused machine gets the result when it resumes.
                self.timeline.schedule(self.now(), QueueEntry::Disk(key));
            } else {
                // Complete it immediately instead of scheduling it. Otherwise, at quiescence, the operation
                // would fail after all faults have ended.
                self.complete_disk_call(key);
            }
        }
    }

    /// Removes injected errors and planned crashes from the operations in flight, at quiescence. A slowed
    /// operation takes no longer than if it started now.
    pub(super) fn clear_disk_call_faults(&mut self) {
        for key in self.storage.calls.keys(|_| true) {
            let call = self.storage.calls.meta(key).expect("the slot is open");
            call.effect.fault = None;
            call.planned_crash = None;
            if call.queued {
                call.effect.slow_factor = 1;
            } else if call.effect.slow_factor > 1 && call.effect.held_by_fault.is_none() {
                // The operation is now scheduled twice, and completes at the earlier time.
                let latency_ns = call.latency_ns(&self.plan, &self.storage.disks[call.node.index()]);
                self.timeline.schedule(self.timeline.now().plus_ns(latency_ns), QueueEntry::Disk(key));
            }
        }
    }
}

#[cfg(all(test, feature = "streams"))]
mod tests {
    use super::*;
    use crate::plan::Crypto;
    use crate::protections::streams::workload::benchmark_plans;
    use crate::world::DATA_DIRECTORY;
    use crate::world::storage::new_disk;
    use groundhog_engine::host::disk::DiskPath;

    #[test]
    fn a_file_takes_as_long_to_read_as_to_write() {
        // Any plan will do: only its disk profile is used.
        let mut plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
        plan.profile.disk_latency.jitter_per_mille = 0;
        let path = DiskPath::new(DATA_DIRECTORY).join("file");
        let mut disk = new_disk(&plan, &path);
        let mut open = |request| match disk.apply(&request, None) {
            Ok(DiskAnswer::File(file)) => file,
            other => panic!("{other:?}"),
        };
        let writer = open(DiskRequest::Create { path: path.clone() });
        let reader = open(DiskRequest::Open { path });
        // The latency is `transfer_ns` for each started unit of 4,096 bytes.
        let file_bytes = 10_000;
        let transfer_units = 3;
        let write = DiskRequest::Write { file: writer, offset: 0, bytes: vec![1; file_bytes].into() };
        disk.apply(&write, None).expect("there is room");
        for request in [write, DiskRequest::Read { file: reader }] {
            let call = DiskCallMeta::new(NodeId(0), Life(0), 0, Request::Basic(request), false);
            assert_eq!(call.latency_ns(&plan, &disk), transfer_units * plan.profile.disk_latency.transfer_ns);
        }
    }
}
