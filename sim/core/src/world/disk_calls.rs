//! Connects [`Storage`](super::storage::Storage) to the rest of the world: starts the faults and crashes that a disk
//! call triggers, and records what the call did.
//!
//! A planned crash can strike at one of three phases of a call: `Before` it has any effect, when it has `Partly`
//! taken effect, or `After` it has taken effect but before it returns.

use super::World;
use super::cluster::Cluster;
use super::completions::SlotKey;
use super::disk::Request;
use super::faults::crash_triggers::CrashAtOperation;
use super::storage::{DiskCall, Strikes, Survival};
use super::timeline::QueueEntry;
use crate::ledger::causes::Queue;
use crate::ledger::event::Event;
use crate::ledger::narrator::Annotation;
use crate::plan::Phase;
use crate::secrets::masked_text;
use crate::units::{Life, NodeId};
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind};

impl World {
    /// Starts a call. Returns `None` if the incarnation has ended.
    pub(super) fn submit_disk_call(&mut self, node: NodeId, life: Life, request: Request) -> Option<SlotKey> {
        if !self.is_alive(node, life) {
            return None;
        }
        let number = self.node(node).next_operation;
        self.node(node).next_operation += 1;
        let mut call = self.storage.new_call(node, life, number, request);
        call.planned_crash = self.begin_faults_at_operation(&call);
        // A fault that this call triggered may have stopped the node.
        if !self.is_alive(node, life) {
            return None;
        }
        self.apply_disk_faults(&mut call);
        if call.struck_by.is_some() {
            // Invariants count the node as delayed by a fault until this call ends.
            self.node(node).fault_record.delays.start_operation();
        }
        if let Some(lister) = &mut self.lister {
            lister
                .track_disk_call(&call, Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage));
        }
        let key = self.storage.open(call);
        if let Some(busy) = self.meters.busy_times() {
            busy.add_disk_calls(self.timeline.now(), node, 1);
        }
        if self.crash_at_phase(key, Phase::Before) {
            return None;
        }
        let mut context =
            self.nodes[node.index()].service_context(&mut self.timeline, &mut self.meters.capacity);
        self.storage.begin_service(key, &mut context);
        Some(key)
    }

    /// Applies the active disk faults to a call, and ends those that have used up their count.
    fn apply_disk_faults(&mut self, call: &mut DiskCall) {
        let Strikes { struck, held_by, has_written_back, used_up } =
            self.storage.apply_faults(call, self.timeline.now());
        for id in struck {
            self.faults.set_without_effect(id, false);
            self.record_cause(id, |causes, by| causes.spans.strike(causes.now, by));
        }
        if let Some(id) = held_by {
            self.record_cause(id, |causes, by| causes.hold_to_end(Queue::Work(call.node), by));
        }
        if has_written_back {
            self.invalidate_crash_states();
        }
        for index in used_up {
            self.end_fault(index);
        }
        if !self.faults.have_ended {
            self.storage.apply_second_error(call);
        }
    }

    /// Crashes the node if the plan aims a crash at this phase of the call.
    ///
    /// Returns whether it is aimed there. If so, the slot is freed, even if the crash can no longer strike,
    /// and the caller must stop processing the call.
    #[inline]
    fn crash_at_phase(&mut self, key: SlotKey, phase: Phase) -> bool {
        let call = self.storage.call(key);
        if let Some(lister) = &mut self.lister {
            lister.list_operation(
                call,
                phase,
                Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage),
            );
        }
        let Some(CrashAtOperation { fault_index, phase: crash_phase }) = call.planned_crash else {
            return false;
        };
        if crash_phase != phase {
            return false;
        }
        let DiskCall { node, life, request, .. } = self.storage.remove(key);
        let mut survival = Survival::of_fault(&self.plan, fault_index, node, self.life(node));
        if phase == Phase::Partly {
            survival.interrupt(self.storage.disk_mut(node), &request);
        }
        // No crash strikes after quiescence, or while its own fault is already active.
        if self.is_alive(node, life) && !self.faults.have_ended && !self.faults.is_active[fault_index] {
            self.strike_crash(fault_index, survival);
        }
        true
    }

    /// Executes a call that is due, and delivers its result.
    pub(super) fn complete_disk_call(&mut self, key: SlotKey) {
        let Some(&DiskCall { node, life, number, .. }) = self.storage.in_flight(key) else { return };
        let mut context =
            self.nodes[node.index()].service_context(&mut self.timeline, &mut self.meters.capacity);
        if !self.storage.end_service(key, &mut context) || self.crash_at_phase(key, Phase::Partly) {
            return;
        }
        let answer = self.execute_disk_call(key);
        let call = self.storage.call(key);
        let operation = call.request.operation();
        let injected = call.is_injected();
        let bytes = call.request.payload().map_or(0, |(_, bytes)| bytes.len());
        let bytes = u32::try_from(bytes).expect("a write is below 4 GiB");
        let error = answer.as_ref().err().map(|error| error.kind);
        if injected && let Some(audit) = &mut self.audits.restarts {
            audit.note_fault(node, operation, error.is_some());
        }
        // Name the files in the timeline's line for the next event.
        self.ledger
            .annotate(|| Annotation::Files(masked_text(&self.storage.disk(node).files_of(&call.request))));
        if self.crash_at_phase(key, Phase::After) {
            return;
        }
        self.record(&Event::DiskAnswered { node, life, number, operation, bytes, error, injected });
        let capacity_bytes = self.plan.profile.disk_capacity_bytes;
        if capacity_bytes > 0
            && let Some(meter) = &mut self.meters.messages
        {
            // A disk is full once it refuses a write, even if part of a block is left.
            let is_full = error == Some(DiskErrorKind::NoSpace) && !injected;
            let bytes = if is_full { capacity_bytes } else { self.storage.disk(node).occupied_bytes() };
            meter.set_disk_space(node, bytes);
        }
        self.storage.answer(key, answer);
    }

    /// Executes a call, and records what its fault did and what it read.
    fn execute_disk_call(&mut self, key: SlotKey) -> Result<DiskAnswer, DiskError> {
        let now = self.now();
        let DiskCall { node, struck_by, slowed, .. } = *self.storage.call(key);
        let state = &mut self.nodes[node.index()];
        let origin = state.effect_origin(now, struck_by);
        let (answer, error_effect) = self.storage.execute(key, origin);
        state.fault_record.collect(node, self.storage.disk_mut(node), origin, &mut self.meters);
        let call = self.storage.call(key);
        let disk = self.storage.disk(node);
        state.record_read(disk, self.storage.store_root(), &call.request, &answer, error_effect);
        if struck_by.is_some() {
            state.fault_record.delays.end_operation(now);
        }
        if call.is_delayed() {
            state.disturbed_at = Some(now);
        }
        if answer.is_err()
            && (call.is_injected() || disk.is_read_only())
            && let Some(causes) = self.meters.causes(now)
        {
            causes.add_failed_call(node, call.injected_by(), disk.is_read_only());
        }
        if let Some((slowed_by, since)) = slowed {
            self.record_cause(slowed_by, |causes, by| causes.hold(Queue::Work(node), since..now, by));
        }
        answer
    }

    /// Completes the calls that the fault at `fault_index` held, with an error if `fails`.
    pub(super) fn release_held_calls(&mut self, fault_index: usize, fails: bool) {
        for key in self.storage.calls_held_by(fault_index) {
            // An earlier completion may have crashed the node, which frees its other calls.
            let Some(node) = self.storage.node_of(key) else { continue };
            self.storage.release(key, fails.then_some(self.plan.faults[fault_index].id));
            if self.node(node).clock.is_paused() {
                // A paused machine gets the result when it resumes.
                self.timeline.schedule(self.now(), QueueEntry::Disk(key));
            } else {
                // Complete it immediately instead of scheduling it. Otherwise, at quiescence, the call would fail
                // after all faults have ended.
                self.complete_disk_call(key);
            }
        }
    }

    /// The earliest of the node's active faults that fail the calls of an external program.
    pub fn call_errors(&self, node: NodeId) -> Option<super::CallErrors> {
        self.storage.call_errors(node)
    }

    /// Notes that the fault at `index` has failed such calls, and ends it if that uses up its count.
    pub fn record_failed_calls(&mut self, node: NodeId, index: usize, failures: u64) {
        self.liveness.recovery.record_failed_call(node, self.life(node));
        let id = self.plan.faults[index].id;
        self.faults.set_without_effect(id, false);
        self.record_cause(id, |causes, by| {
            causes.spans.strike(causes.now, by);
            causes.node_mut(node).failed_call = Some(by);
        });
        if self.storage.count_failed_calls(node, index, failures) {
            self.end_fault(index);
        }
    }
}
