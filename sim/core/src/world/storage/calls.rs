//! Tracks the disk calls of nodes from submission to completion.
//!
//! A *call* is an operation in flight. It occupies a slot, which holds its [`DiskCall`] and is filled with the
//! result.
//!
//! A call takes effect once, when it completes. One that is in flight at a crash takes effect fully, partly or not
//! at all. [`Survival`] decides which, from the plan or from random values that are derived from the call's number.
//! The outcome therefore does not depend on the task schedule.

use super::faults::DiskEffect;
use super::{Storage, Survival};
use crate::ledger::effects::Effect;
use crate::plan::{DiskFault, DiskOperation};
use crate::random::{Identity, RandomSource};
use crate::sorted::SharedSort;
use crate::units::{FaultId, Life, NodeId, SimTime};
use crate::world::completions::SlotKey;
use crate::world::disk::{EffectOrigin, Request};
use crate::world::faults::crash_triggers::CrashAtOperation;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskRequest};
use std::task::Waker;

#[derive(Debug)]
pub(in crate::world) struct DiskCall {
    pub node: NodeId,
    pub life: Life,
    /// The index of the call among those of this boot.
    pub number: u64,
    pub request: Request,
    /// The disk fault that has struck it. One that decides its result takes precedence over one that delays
    /// it.
    pub struck_by: Option<FaultId>,
    /// The fault that has slowed it, and when it was submitted.
    pub slowed: Option<(FaultId, SimTime)>,
    /// A crash of the plan that strikes at this call.
    pub planned_crash: Option<CrashAtOperation>,
    /// Whether it writes through an `O_DSYNC` handle.
    pub(super) dsync: bool,
    /// Whether the caller has dropped its future. The call still executes.
    abandoned: bool,
    /// Whether it waits in a queue, so that its completion is not scheduled yet.
    pub(super) queued: bool,
    /// What faults do to it.
    pub(super) effect: DiskEffect,
    /// The stuck disk that has failed it on its release, whatever else has struck it.
    pub(super) failed_by: Option<FaultId>,
    /// Whether its error is a [second one](super::second_errors).
    pub(super) has_second_error: bool,
}

impl DiskCall {
    /// Whether a fault injects an error or damage.
    pub const fn is_injected(&self) -> bool {
        self.effect.fault.is_some()
    }

    /// The fault that injects it.
    pub fn injected_by(&self) -> Option<FaultId> {
        self.effect.fault.and(self.failed_by.or(self.struck_by))
    }

    /// Whether a fault has slowed or held the call, even if that fault has ended.
    pub const fn is_delayed(&self) -> bool {
        self.effect.is_delayed
    }

    /// The fault that makes this call fail with an input/output error.
    pub fn plain_error(&self) -> DiskFault {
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

impl Storage {
    /// A call that no fault has affected yet. It is in flight once it has been passed to [`Self::open`].
    pub fn new_call(&mut self, node: NodeId, life: Life, number: u64, mut request: Request) -> DiskCall {
        request.share_data(&mut self.latest_large_write);
        DiskCall {
            node,
            life,
            number,
            dsync: self.disk(node).is_dsync(&request),
            request,
            struck_by: None,
            slowed: None,
            planned_crash: None,
            abandoned: false,
            queued: false,
            effect: DiskEffect { fault: None, slow_factor: 1, held_by_fault: None, is_delayed: false },
            failed_by: None,
            has_second_error: false,
        }
    }

    pub fn open(&mut self, call: DiskCall) -> SlotKey {
        self.calls.open(call)
    }

    /// The call in a slot that must be open.
    pub fn call(&self, key: SlotKey) -> &DiskCall {
        self.calls.meta(key).expect("the slot is open")
    }

    pub(super) fn call_mut(&mut self, key: SlotKey) -> &mut DiskCall {
        self.calls.meta_mut(key).expect("the slot is open")
    }

    /// `None` if the slot has been freed.
    pub fn node_of(&self, key: SlotKey) -> Option<NodeId> {
        self.calls.meta(key).map(|call| call.node)
    }

    /// `None` if the call has completed, or a crash has ended it.
    pub fn in_flight(&self, key: SlotKey) -> Option<&DiskCall> {
        self.calls.meta_if_waiting(key)
    }

    /// The calls that are in flight or have an unread result.
    pub fn open_calls(&self) -> impl Iterator<Item = &DiskCall> {
        self.calls.open_slots().map(|(_, call)| call)
    }

    pub fn is_busy(&self, node: NodeId) -> bool {
        self.open_calls().any(|call| call.node == node)
    }

    /// The slots of an incarnation's open calls, in submission order.
    pub fn calls_of(&self, node: NodeId, life: Life) -> Vec<SlotKey> {
        let mut keys = self.calls.keys(|call| call.node == node && call.life == life);
        keys.order_by_key(|key| self.call(*key).number);
        keys
    }

    /// Whether this is a request for a lock that must wait. As on a real machine, no call of the previous owner
    /// takes effect under the next one.
    pub(super) fn awaits_previous_owner(&self, call: &DiskCall) -> bool {
        let is_earlier = |other: &DiskCall| other.node == call.node && other.number < call.number;
        matches!(call.request, Request::Basic(DiskRequest::LockDirectory { .. }))
            && self.open_calls().any(|other| other.abandoned && is_earlier(other))
    }

    /// Applies a call to its disk, which labels its effects with `origin`. Returns the result, and the effect of
    /// its error if that is the disk's fault.
    pub fn execute(
        &mut self,
        key: SlotKey,
        origin: EffectOrigin,
    ) -> (Result<DiskAnswer, DiskError>, Option<Effect>) {
        let call = self.calls.meta(key).expect("the slot is open");
        let disk = &mut self.disks[call.node.index()];
        disk.set_effect_origin(origin);
        let answer = disk.execute(&call.request, call.effect.fault.as_ref());
        // Only an injected error or a full disk is an effect. Ordinary errors, such as a missing file, are not. A
        // lying flush reports success, so it never causes the error.
        let may_be_injected = call.effect.fault.is_some_and(|fault| fault.kind != DiskFault::LyingFlush);
        let is_disk_failure =
            answer.as_ref().is_err_and(|error| may_be_injected || error.kind == DiskErrorKind::NoSpace);
        let error_effect = is_disk_failure.then(|| disk.record_error(&call.request));
        self.second_errors.extend(call.second_error_span(origin.at));
        (answer, error_effect)
    }

    /// Passes the result of an executed call to its task.
    pub fn answer(&mut self, key: SlotKey, answer: Result<DiskAnswer, DiskError>) {
        let call = self.call(key);
        let DiskCall { node, life, number, abandoned, struck_by, .. } = *call;
        if call.is_injected()
            && answer.is_err()
            && let Some(fault) = struck_by
        {
            self.aim_second_error(node, life, number, fault);
        }
        if abandoned {
            if let Ok(DiskAnswer::File(file)) = answer {
                self.disk_mut(node).close(file);
            }
            self.calls.free(key);
        } else {
            self.calls.fill(key, answer);
        }
    }

    /// Takes the result of a call, or registers `waker` if it has none yet.
    pub fn take_answer(&mut self, key: SlotKey, waker: &Waker) -> Option<Result<DiskAnswer, DiskError>> {
        self.calls.take_or_wait(key, waker)
    }

    /// Called when the caller drops the call's future.
    pub fn abandon(&mut self, key: SlotKey) {
        let Some(node) = self.node_of(key) else { return };
        if self.calls.is_waiting(key) {
            self.call_mut(key).abandoned = true;
        } else if let Some(Ok(DiskAnswer::File(file))) = self.take_answer(key, Waker::noop()) {
            self.disk_mut(node).close(file);
        }
    }

    /// Removes a call at which its node crashes. It never gets a result.
    pub fn remove(&mut self, key: SlotKey) -> DiskCall {
        self.calls.free(key).expect("the slot is open")
    }

    /// Applies none, part or all of each call that is in flight at a crash, in submission order.
    pub fn interrupt_calls(&mut self, origin: EffectOrigin, survival: &mut Survival) {
        let Survival { node, life, .. } = *survival;
        self.disk_mut(node).set_effect_origin(origin);
        self.queues.remove(&node);
        for key in self.calls_of(node, life) {
            let is_in_flight = self.calls.is_waiting(key);
            let call = self.remove(key);
            if is_in_flight {
                survival.resolve_in_flight(self.disk_mut(node), &call);
            }
        }
    }
}
