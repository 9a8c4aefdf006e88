//! Disk operations between an engine and its node's disk: numbered, timed, faulted, and struck by death.
//!
//! Promise: an operation takes effect when it is answered, once; those under way when a life ends each happen before,
//! partly or whole. What a death leaves to chance the plan answers where it says, and keyed draws where it does not: each answer
//! depends on the name of what is asked, or on its place in the plan's list, and never on what the schedule did in between.

use super::World;
use super::completions::SlotKey;
use super::disk::Request;
use super::faults::DiskEffect;
use super::survival::Survival;
use super::timeline::Due;
use crate::draw::{Draws, Identity};
use crate::ledger::event::Event;
use crate::ledger::narrator::Annotation;
use crate::plan::{DiskFault, DiskOperation, Phase};
use crate::units::{FaultId, Life, NodeId};

/// One operation under way.
#[derive(Debug)]
pub struct DiskCallMeta {
    pub(super) node: NodeId,
    pub(super) life: Life,
    pub(super) number: u64,
    pub(super) request: Request,
    /// It writes through an `O_DSYNC` handle.
    pub(super) dsync: bool,
    /// The engine no longer waits; the operation happens all the same.
    abandoned: bool,
    /// It waits in a queue, so its completion is not scheduled yet.
    pub(super) queued: bool,
    /// What faults do to it.
    pub(super) effect: DiskEffect,
    /// The disk fault that has struck it. One that decides its result takes precedence over one that delays it.
    pub(super) struck_by: Option<FaultId>,
    /// A death of the plan that strikes at this operation.
    pub(super) strike: Option<(usize, Phase)>,
}

impl DiskCallMeta {
    /// Whom its draws are for.
    pub(super) fn identity(&self, seed: u64) -> Identity {
        Draws::new(seed).identity([self.node.0.into(), self.life.0.into(), self.number])
    }
}

impl World {
    /// Begins an operation; `None` when the life is over.
    pub(super) fn submit_disk(&mut self, node: NodeId, life: Life, request: Request) -> Option<SlotKey> {
        if !self.is_alive(node, life) {
            return None;
        }
        let number = self.node(node).next_operation;
        self.node(node).next_operation += 1;
        let effect = DiskEffect { fault: None, slow_factor: 1, stuck: None };
        let mut call = DiskCallMeta {
            node,
            life,
            number,
            dsync: self.disks[node.index()].is_dsync(&request),
            request,
            abandoned: false,
            queued: false,
            effect,
            struck_by: None,
            strike: None,
        };
        call.strike = self.strike_at_operation(&call);
        // Somebody may have stopped the node at this very operation.
        if !self.is_alive(node, life) {
            return None;
        }
        self.strike_disk_call(&mut call);
        if call.struck_by.is_some() {
            self.node(node).record.delays.start_operation();
        }
        let (strike, is_stuck) = (call.strike, call.effect.stuck.is_some());
        let key = self.disk_answers.open(call);
        if self.is_struck(key, strike, Phase::Before) {
            return None;
        }
        if !is_stuck {
            self.schedule_disk_call(key);
        }
        Some(key)
    }

    /// An operation is at one of its phases. Whether a death of the plan strikes it there.
    #[inline]
    fn is_struck(&mut self, key: SlotKey, strike: Option<(usize, Phase)>, phase: Phase) -> bool {
        self.look_at_operation(key, phase);
        let Some((index, _)) = strike.filter(|(_, at)| *at == phase) else { return false };
        let DiskCallMeta { node, life, request, .. } = self.disk_answers.free(key).expect("the slot is open");
        let mut survival = self.survival(index, node);
        if phase == Phase::Partly {
            survival.cut_short(&mut self.disks[node.index()], &request);
        }
        if self.is_alive(node, life) && !self.quiesced && !self.faults.on[index] {
            self.strike_crash(index, survival);
        }
        true
    }

    /// The engine dropped its wait.
    pub(super) fn abandon_disk(&mut self, key: SlotKey) {
        match self.disk_answers.waiting(key) {
            Some(call) => call.abandoned = true,
            None => drop(self.disk_answers.free(key)),
        }
    }

    /// An operation's time has come.
    pub(super) fn complete_disk(&mut self, key: SlotKey) {
        let Some(call) = self.disk_answers.waiting(key) else { return };
        let DiskCallMeta { node, strike, .. } = *call;
        let operation = call.request.operation();
        let queued_as = call.queued_as();
        self.advance_disk_queue(node, queued_as, key);
        if self.is_struck(key, strike, Phase::Partly) {
            return;
        }
        let answer = self.execute_recorded(key);
        let meta = self.disk_answers.meta(key).expect("the slot is open");
        let (life, number, fault) = (meta.life, meta.number, meta.effect.fault.as_ref());
        let (abandoned, injected) = (meta.abandoned, fault.is_some());
        let bytes = meta.request.payload().map_or(0, |(_, bytes)| bytes.len());
        let bytes = u32::try_from(bytes).expect("a write is below 4 GiB");
        let error = answer.as_ref().err().map(|error| error.kind);
        self.ledger.annotate(|| Annotation::Files(self.disks[node.index()].files_of(&meta.request)));
        if self.is_struck(key, strike, Phase::After) {
            return;
        }
        self.record(&Event::DiskAnswered { node, life, number, operation, bytes, error, injected });
        if abandoned {
            self.disk_answers.free(key);
        } else {
            self.disk_answers.fill(key, answer);
        }
    }

    /// What was under way when a life ended happens before, partly or whole, in the order of its numbers.
    pub(super) fn end_disk_calls(&mut self, node: NodeId, life: Life, survival: &mut Survival) {
        self.disk_queues.remove(&node);
        for (_, key) in self.disk_calls_under_way(node, life) {
            let waiting = self.disk_answers.waits(key);
            let call = self.disk_answers.free(key).expect("the slot is open");
            if waiting {
                survival.under_way(&mut self.disks[node.index()], &call);
            }
        }
    }

    /// The operations of one life that are not done with, by their numbers.
    pub(super) fn disk_calls_under_way(&self, node: NodeId, life: Life) -> Vec<(u64, SlotKey)> {
        let calls = self.disk_answers.open_slots();
        let calls = calls.filter(|(_, meta)| meta.node == node && meta.life == life);
        let mut under_way: Vec<_> = calls.map(|(key, meta)| (meta.number, key)).collect();
        under_way.sort_unstable();
        under_way
    }

    /// Operations that `fault` held are answered now, with success or an error.
    pub(super) fn release_stuck(&mut self, fault: usize, fails: bool) {
        let held = self.disk_answers.open_slots().filter(|(_, meta)| meta.effect.stuck == Some(fault));
        let mut held: Vec<_> = held.map(|(key, meta)| (meta.node, meta.number, key)).collect();
        held.sort_unstable();
        for (node, _, key) in held {
            // Whoever dies of one answer lets go of the others.
            let Some(meta) = self.disk_answers.meta(key) else { continue };
            meta.effect.stuck = None;
            if fails {
                let fault = match meta.queued_as() {
                    DiskOperation::Flush => DiskFault::FailedFlush,
                    DiskOperation::FlushDirectory => DiskFault::FailedDirectoryFlush { read_only: false },
                    _ => DiskFault::Error,
                };
                meta.effect.fault = Some(fault.into());
            }
            if self.node(node).clock.is_paused() {
                self.timeline.at(self.now(), Due::Disk(key));
            } else {
                // Not at the next turn: at quiescence this failure is the last thing that the fault does.
                self.complete_disk(key);
            }
        }
    }

    /// No fault strikes what is still under way: it succeeds, and nobody dies of it; what was slowed takes no longer than
    /// if it began now.
    pub(super) fn spare_disk_calls(&mut self) {
        for key in self.disk_answers.keys(|_| true) {
            let call = self.disk_answers.meta(key).expect("the slot is open");
            call.effect.fault = None;
            call.strike = None;
            if call.queued {
                call.effect.slow_factor = 1;
            } else if call.effect.slow_factor > 1 && call.effect.stuck.is_none() {
                // Whichever of the two times is earlier counts.
                let latency_ns = call.latency_ns(&self.plan, &self.disks[call.node.index()]);
                self.timeline.at(self.timeline.now().plus_ns(latency_ns), Due::Disk(key));
            }
        }
    }
}

#[cfg(all(test, feature = "streams"))]
mod tests {
    use super::*;
    use crate::plan::Crypto;
    use crate::protections::streams::workload::yardstick;
    use crate::world::{DATA_DIRECTORY, new_disk};
    use groundhog_engine::host::disk::{DiskAnswer, DiskPath, DiskRequest};

    #[test]
    fn a_file_takes_as_long_to_read_as_to_write() {
        let mut plan = yardstick::admissions(9, 1, Crypto::KeyedHash);
        plan.profile.disk_latency.jitter_per_mille = 0;
        let path = DiskPath::new(DATA_DIRECTORY).join("file");
        let mut disk = new_disk(&plan, &path);
        let mut file = |request| match disk.apply(&request, None) {
            Ok(DiskAnswer::File(file)) => file,
            other => panic!("{other:?}"),
        };
        let written = file(DiskRequest::Create { path: path.clone() });
        let read = file(DiskRequest::Open { path });
        let write = DiskRequest::Write { file: written, offset: 0, bytes: vec![1; 10_000].into() };
        disk.apply(&write, None).expect("there is room");
        for request in [write, DiskRequest::Read { file: read }] {
            let effect = DiskEffect { fault: None, slow_factor: 1, stuck: None };
            let (node, life) = (NodeId(0), Life(0));
            let call = DiskCallMeta {
                node,
                life,
                number: 0,
                dsync: false,
                request: Request::Basic(request),
                abandoned: false,
                queued: false,
                effect,
                struck_by: None,
                strike: None,
            };
            assert_eq!(call.latency_ns(&plan, &disk), 3 * plan.profile.disk_latency.transfer_ns);
        }
    }
}
