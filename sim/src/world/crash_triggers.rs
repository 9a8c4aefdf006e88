//! Timed crashes that wait: for a [`Trigger`], or for their node to restart.

use super::World;
use super::disk_calls::DiskCallMeta;
use super::survival::Survival;
use super::timeline::Due;
use crate::plan::crash_model::{Point, Trigger};
use crate::plan::{DiskOperation, Phase, Table};
use crate::units::{FaultId, NodeId, SimTime};
use groundhog_engine::host::observe::Step;
use std::collections::{BTreeMap, BTreeSet};

/// A crash that waits for its trigger.
#[derive(Debug)]
struct Armed {
    /// Its index in the plan.
    index: usize,
    /// Its `count` runs down to 1, and stays there until the crash has struck.
    trigger: Trigger,
    /// The kind of the last operation that it saw.
    last_kind: Option<DiskOperation>,
}

impl Armed {
    /// Counts one occurrence, and returns whether the crash is due.
    fn count(&mut self) -> bool {
        if self.trigger.count == 1 {
            return true;
        }
        self.trigger.count -= 1;
        false
    }
}

#[derive(Debug, Default)]
pub(super) struct WaitingCrashes {
    armed: BTreeMap<NodeId, Vec<Armed>>,
    /// The crashes that have been armed, whose next start is their deadline.
    started: BTreeSet<usize>,
    struck: BTreeSet<FaultId>,
    /// Crashes that strike when their node is next ready.
    deferred: BTreeMap<NodeId, Vec<usize>>,
    /// Nodes that have crashed and not been ready since.
    recovering: BTreeSet<NodeId>,
}

impl WaitingCrashes {
    /// The armed crashes of a node, except those that wait for another crash first.
    fn active(&mut self, node: NodeId) -> impl Iterator<Item = &mut Armed> {
        let armed = self.armed.get_mut(&node).into_iter().flatten();
        armed.filter(|armed| armed.trigger.after.is_none_or(|earlier| self.struck.contains(&earlier)))
    }

    /// Counts a disk operation, and returns the first crash that is due at it.
    pub fn at_operation(&mut self, call: &DiskCallMeta) -> Option<(usize, Phase)> {
        let mut due = None;
        for armed in self.active(call.node).filter(|_| call.request.changes_the_disk()) {
            let kind = Some(call.request.operation());
            let is_new_kind = std::mem::replace(&mut armed.last_kind, kind) != kind;
            let phase = match armed.trigger.on {
                Point::Operation(phase) => phase,
                Point::OperationKind(phase) if is_new_kind => phase,
                _ => continue,
            };
            if armed.count() {
                due.get_or_insert((armed.index, phase));
            }
        }
        due
    }

    /// Counts a step, and returns the first crash that is due at it.
    pub fn at_step(&mut self, node: NodeId, reached: Step, touches: impl Fn(Table) -> bool) -> Option<usize> {
        let mut due = None;
        for armed in self.active(node) {
            if let Point::Step { step, table } = armed.trigger.on
                && step == reached
                && table.is_none_or(&touches)
                && armed.count()
            {
                due.get_or_insert(armed.index);
            }
        }
        due
    }
}

impl World {
    /// Handles a crash whose start time, trigger or deadline has been reached.
    pub(super) fn begin_crash(&mut self, index: usize, node: NodeId) {
        let fault = &self.plan.faults[index];
        let crashes = &mut self.faults.crashes;
        if crashes.struck.contains(&fault.id) {
            return;
        }
        if let Some((trigger, deadline_us)) = self.plan.trigger(fault).zip(fault.until_us)
            && crashes.started.insert(index)
        {
            crashes.armed.entry(node).or_default().push(Armed { index, trigger, last_kind: None });
            self.begin_crash_at(SimTime::from_us(deadline_us), index);
            if trigger.on == Point::Poll && trigger.after.is_none() && self.is_ready(node) {
                self.wait_for_polls(node, index, trigger.count);
            }
        } else if self.is_up(node) {
            self.strike_crash(index, self.survival(index, node));
        } else if self.plan.crash_model().waits_for_restart && fault.at.life().is_none() {
            self.faults.crashes.deferred.entry(node).or_default().push(index);
        }
    }

    fn begin_crash_at(&mut self, at: SimTime, index: usize) {
        let index = u32::try_from(index).expect("a plan holds fewer than 2^32 faults");
        self.timeline.at(at, Due::FaultBegin(index));
    }

    /// Crashes a node that is up.
    pub(super) fn strike_crash(&mut self, index: usize, survival: Survival) {
        let crashes = &mut self.faults.crashes;
        crashes.struck.insert(self.plan.faults[index].id);
        crashes.recovering.insert(survival.node);
        if let Some(armed) = crashes.armed.get_mut(&survival.node) {
            armed.retain(|armed| armed.index != index);
        }
        self.crash(index, survival);
    }

    /// Resumes the crashes that waited for a node to become ready. Call this after notifying the protection.
    pub(super) fn resume_crashes(&mut self, node: NodeId) {
        let crashes = &mut self.faults.crashes;
        crashes.recovering.remove(&node);
        let mut due = crashes.deferred.remove(&node).unwrap_or_default();
        let active: Vec<_> = crashes.active(node).map(|armed| (armed.index, armed.trigger)).collect();
        for (index, trigger) in active {
            if trigger.after.is_some() {
                due.push(index);
            } else if trigger.on == Point::Poll {
                self.wait_for_polls(node, index, trigger.count);
            }
        }
        for index in due {
            self.begin_crash_at(self.now(), index);
        }
    }

    /// Whether a node that is becoming ready has restarted from a crash of the plan, and attackers are still active.
    pub(crate) fn is_exposed_by_crash(&self, node: NodeId) -> bool {
        !self.quiesced && self.faults.crashes.recovering.contains(&node)
    }
}
