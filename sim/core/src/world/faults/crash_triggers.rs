//! Decides when the plan's timed crashes strike.
//!
//! A crash without a [`Trigger`] strikes at its start time. One with a trigger is *armed* at its start time.
//! It then counts its node's disk operations, commit steps or task polls, and strikes at the occurrence that
//! the trigger specifies, or at its deadline if that comes first. If the node is down when a crash is due,
//! the plan's crash rules can *defer* the crash until the node is ready again.
//!
//! A trigger with `after` names an earlier crash. It counts only during the recovery from that crash, and
//! strikes at the end of that recovery at the latest.

use super::ActiveFaults;
use crate::plan::crash_model::{Point, Trigger};
use crate::plan::{DiskOperation, Phase, Table};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FaultId, NodeId, SimTime};
use crate::world::World;
use crate::world::nodes::NodeState;
use crate::world::storage::{DiskCall, Survival};
use crate::world::timeline::{QueueEntry, Timeline};
use groundhog_engine::host::observe::Step;

/// A crash that is due at a disk operation.
#[derive(Clone, Copy, Debug)]
pub(in crate::world) struct CrashAtOperation {
    /// The crash's index in the plan.
    pub fault_index: usize,
    /// The phase of the operation in which the crash strikes.
    pub phase: Phase,
}

#[derive(Debug)]
struct ArmedCrash {
    /// Its index in the plan.
    fault_index: usize,
    /// A copy of the plan's trigger, whose `count` is lowered at each occurrence. A count of 1 means that the
    /// crash is due at the next occurrence.
    trigger: Trigger,
    /// The kind of the last operation that it saw.
    last_operation_kind: Option<DiskOperation>,
}

impl ArmedCrash {
    /// Counts one occurrence, and returns whether the crash is due.
    fn count_occurrence(&mut self) -> bool {
        if self.trigger.count == 1 {
            return true;
        }
        self.trigger.count -= 1;
        false
    }
}

#[derive(Debug, Default)]
pub(super) struct WaitingCrashes {
    armed: SortedMap<NodeId, Vec<ArmedCrash>>,
    /// The plan indices of the crashes that have been armed. `begin_crash` uses it to tell its first call,
    /// which arms the crash, from a later one, which strikes.
    ever_armed: SortedSet<usize>,
    /// The crashes that have happened.
    struck: SortedSet<FaultId>,
    /// The plan indices of the crashes that strike when their node is next ready.
    deferred: SortedMap<NodeId, Vec<usize>>,
    /// Nodes that have crashed and not been ready since.
    recovering: SortedSet<NodeId>,
}

impl WaitingCrashes {
    /// The armed crashes of a node, except those that wait for another crash first.
    fn counting_crashes(&mut self, node: NodeId) -> impl Iterator<Item = &mut ArmedCrash> {
        let armed = self.armed.get_mut(&node).into_iter().flatten();
        armed.filter(|armed| armed.trigger.after.is_none_or(|earlier| self.struck.contains(&earlier)))
    }

    /// Counts a disk operation, if it changes or flushes the disk. Returns the first crash that is due at it.
    pub fn at_operation(&mut self, call: &DiskCall) -> Option<CrashAtOperation> {
        let mut due = None;
        for armed in self.counting_crashes(call.node) {
            if !call.request.changes_the_disk() {
                continue;
            }
            let kind = Some(call.request.operation());
            let is_new_kind = std::mem::replace(&mut armed.last_operation_kind, kind) != kind;
            let phase = match armed.trigger.on {
                Point::Operation(phase) => phase,
                // Consecutive operations of one kind count once.
                Point::OperationKind(phase) if is_new_kind => phase,
                _ => continue,
            };
            if armed.count_occurrence() {
                due.get_or_insert(CrashAtOperation { fault_index: armed.fault_index, phase });
            }
        }
        due
    }

    /// Counts a step of a commit or of opening the store, and returns the plan index of the first crash that
    /// is due at it. `touches` returns whether the step involves records of a table.
    pub fn at_step(&mut self, node: NodeId, reached: Step, touches: impl Fn(Table) -> bool) -> Option<usize> {
        let mut due = None;
        for armed in self.counting_crashes(node) {
            if let Point::Step { step, table } = armed.trigger.on
                && step == reached
                && table.is_none_or(&touches)
                && armed.count_occurrence()
            {
                due.get_or_insert(armed.fault_index);
            }
        }
        due
    }

    /// Ends the wait of the crashes of a group. They strike before simulated time advances.
    fn strike_group(&mut self, group: u32, timeline: &mut Timeline) {
        let mut members = Vec::new();
        for armed in self.armed.values_mut() {
            members.extend(armed.extract_if(.., |armed| armed.trigger.group == Some(group)));
        }
        for member in members {
            schedule_crash(timeline.now(), member.fault_index, timeline);
        }
    }
}

/// Schedules another call to `begin_crash`.
fn schedule_crash(at: SimTime, fault_index: usize, timeline: &mut Timeline) {
    let fault_index = u32::try_from(fault_index).expect("a plan holds fewer than 2^32 faults");
    timeline.schedule(at, QueueEntry::FaultBegin(fault_index));
}

impl ActiveFaults {
    /// Resumes the crashes that waited for a node to become ready. Call this after notifying the protection.
    pub(in crate::world) fn resume_crashes(
        &mut self,
        node: NodeId,
        state: &NodeState,
        timeline: &mut Timeline,
    ) {
        let crashes = &mut self.crashes;
        crashes.recovering.remove(&node);
        let mut due = crashes.deferred.remove(&node).unwrap_or_default();
        let counting: Vec<_> =
            crashes.counting_crashes(node).map(|armed| (armed.fault_index, armed.trigger)).collect();
        for (fault_index, trigger) in counting {
            if trigger.after.is_some() {
                // The crash waited for a point in the recovery that has just ended, so it strikes now.
                due.push(fault_index);
            } else if trigger.on == Point::Poll {
                self.waiting.wait_for_polls(node, state, fault_index, trigger.count);
            }
        }
        for fault_index in due {
            schedule_crash(timeline.now(), fault_index, timeline);
        }
    }

    /// Whether an attacker should replay recent packets to a node that is becoming ready: it has restarted
    /// from a planned crash, and the period with faults is not over.
    pub fn is_exposed_by_crash(&self, node: NodeId) -> bool {
        !self.have_ended && self.crashes.recovering.contains(&node)
    }
}

impl World {
    /// Handles a crash whose start time, trigger or deadline has been reached.
    pub(super) fn begin_crash(&mut self, fault_index: usize, node: NodeId) {
        let fault = &self.plan.faults[fault_index];
        let crashes = &mut self.faults.crashes;
        if crashes.struck.contains(&fault.id) {
            return;
        }
        // The first call arms a crash that has a trigger and a deadline. Any other call strikes or defers it.
        if let Some((trigger, deadline_us)) = self.plan.trigger(fault).zip(fault.until_us)
            && crashes.ever_armed.insert(fault_index)
        {
            let crash = ArmedCrash { fault_index, trigger, last_operation_kind: None };
            crashes.armed.entry(node).or_default().push(crash);
            schedule_crash(SimTime::from_us(deadline_us), fault_index, &mut self.timeline);
            // Start counting the node's task polls. If the node is not ready, `resume_crashes` does that later.
            let state = &self.nodes[node.index()];
            if trigger.on == Point::Poll && trigger.after.is_none() && state.is_ready() {
                self.faults.waiting.wait_for_polls(node, state, fault_index, trigger.count);
            }
            return;
        }
        if self.is_up(node) {
            let survival = Survival::of_fault(&self.plan, fault_index, node, self.life(node));
            return self.strike_crash(fault_index, survival);
        }
        // The node is down. A crash that is aimed at one particular boot cannot move to the next one.
        let is_aimed_at_a_boot = fault.at.life().is_some();
        if !self.plan.crashes.legacy.drops_crash_while_down && !is_aimed_at_a_boot {
            self.faults.crashes.deferred.entry(node).or_default().push(fault_index);
        }
    }

    /// Crashes a node that is up. `survival` names the node and decides which unflushed changes survive.
    pub(in crate::world) fn strike_crash(&mut self, fault_index: usize, survival: Survival) {
        let crashes = &mut self.faults.crashes;
        crashes.struck.insert(self.plan.faults[fault_index].id);
        crashes.recovering.insert(survival.node);
        let mut group = None;
        if let Some(armed) = crashes.armed.get_mut(&survival.node)
            && let Some(index) = armed.iter().position(|armed| armed.fault_index == fault_index)
        {
            group = armed.remove(index).trigger.group;
        }
        self.execute_planned_crash(fault_index, survival);
        if let Some(group) = group {
            self.faults.crashes.strike_group(group, &mut self.timeline);
        }
    }
}
