//! Starts and ends the plan's faults, which are identified by their index in the plan.
//!
//! The event queue starts a fault that has a start time. `triggers` starts one that waits for a point
//! in a node's execution, and `crash_triggers` handles crashes that combine the two.

pub(super) mod crash_triggers;
mod quiescence;
pub(super) mod results;
mod triggers;

use self::crash_triggers::WaitingCrashes;
use self::results::ExposedResults;
use self::triggers::WaitingFaults;
use super::World;
use super::clock::{Clock, ClockChange};
use super::nondeterminism::InjectedNondeterminism;
use super::timeline::QueueEntry;
use crate::ledger::event::Event;
use crate::plan::script::IneffectiveItems;
use crate::plan::{DiskFault, FaultKind, Plan};
use crate::sorted::SortedSet;
use crate::units::{FaultId, NodeId, SimTime};
use std::sync::Arc;

/// The state of a run's faults.
#[derive(Default)]
pub struct ActiveFaults {
    /// Whether the run has quiesced.
    pub(super) have_ended: bool,
    /// The faults that begin at a certain disk operation, step or poll of a node.
    pub(super) waiting: WaitingFaults,
    /// Whether each fault is active, by index in the plan.
    pub(super) is_active: Vec<bool>,
    /// Faults that have begun but have had no effect yet, such as a disk fault that no operation has matched.
    /// The run's outcome omits their time spans.
    pub(super) without_effect: SortedSet<FaultId>,
    /// The crashes that have reached their start time and now count operations, steps or polls.
    crashes: WaitingCrashes,
    pub(super) results: Option<ExposedResults>,
    /// The number of clock adjustments on all nodes.
    pub(super) clock_changes: u64,
    pub(super) nondeterminism: Option<Arc<InjectedNondeterminism>>,
    pub ineffective: IneffectiveItems,
}

impl ActiveFaults {
    /// The state at the start of a run, when no fault is active.
    pub(super) fn new(
        plan: &Plan,
        results: Option<ExposedResults>,
        nondeterminism: Option<InjectedNondeterminism>,
    ) -> Self {
        Self {
            results,
            nondeterminism: nondeterminism.map(Arc::new),
            waiting: WaitingFaults::new(plan),
            is_active: vec![false; plan.faults.len()],
            ..Self::default()
        }
    }

    /// Leaves a fault to the protection, so that it does not end with the others.
    pub fn detach(&mut self, fault_index: usize) {
        self.is_active[fault_index] = false;
    }

    /// Sets whether a fault that has begun is still without effect. The outcome omits the faults that are
    /// without effect at the end.
    pub fn set_without_effect(&mut self, fault: FaultId, is_without_effect: bool) {
        if is_without_effect {
            self.without_effect.insert(fault);
        } else {
            self.without_effect.remove(&fault);
        }
    }
}

impl World {
    /// Starts the fault at `index` in the plan, unless it is active or the run has quiesced.
    pub(super) fn begin_fault(&mut self, index: usize) {
        if self.faults.have_ended || self.faults.is_active[index] {
            return;
        }
        let plan = Arc::clone(&self.plan);
        let fault = &plan.faults[index];
        if let FaultKind::Crash { node, .. } = fault.kind {
            return self.begin_crash(index, node);
        }
        self.faults.is_active[index] = true;
        if matches!(fault.kind, FaultKind::Own(_)) {
            // The protection starts and records the faults that are specific to it.
            let needs_scheduled_end = self.protection().begin_fault(self, index);
            if !needs_scheduled_end {
                return;
            }
        } else {
            self.record(&Event::FaultBegan { fault: fault.id });
        }
        let end_us = fault.until_us.unwrap_or(plan.quiesce_us).min(plan.quiesce_us);
        let end_entry =
            QueueEntry::FaultEnd(u32::try_from(index).expect("a plan holds fewer than 2^32 faults"));
        match &fault.kind {
            // These were handled above.
            FaultKind::Crash { .. } | FaultKind::Own(_) => {}
            FaultKind::Disk { node, skip, count, .. } => {
                self.faults.without_effect.insert(fault.id);
                self.storage.begin_fault(*node, index, *skip, *count);
            }
            FaultKind::Link { .. } => self.begin_link_fault(fault),
            FaultKind::Clock { node, fault: clock_fault } => {
                self.record_cause(fault.id, |causes, by| causes.add_clock_fault(*node, *clock_fault, by));
                self.change_clock(*node, |clock, now| clock.begin_fault(now, fault.id, *clock_fault))
            }
            FaultKind::SlowProcessor { node, factor } => {
                self.node(*node).processor.begin_slow(fault.id, *factor)
            }
        }
        self.timeline.schedule(SimTime::from_us(end_us), end_entry);
    }

    /// Ends the fault at `index` in the plan, if it is active.
    pub fn end_fault(&mut self, index: usize) {
        let was_active = std::mem::replace(&mut self.faults.is_active[index], false);
        if !was_active {
            return;
        }
        let plan = Arc::clone(&self.plan);
        let fault = &plan.faults[index];
        match &fault.kind {
            // A crash normally ends when its node boots, but quiescence can end it sooner. Clear the node's
            // reference to it, so that the boot does not try to end it again.
            FaultKind::Crash { node, .. } => self.node(*node).fault_ended_by_boot = None,
            FaultKind::Disk { node, fault: disk_fault, .. } => {
                self.storage.end_fault(*node, index);
                if let DiskFault::Stuck { fails } = disk_fault {
                    self.release_held_calls(index, *fails);
                }
            }
            FaultKind::Link { from, to, .. } => self.end_link_fault(fault.id, *from, *to),
            FaultKind::Clock { node, .. } => {
                self.change_clock(*node, |clock, now| clock.end_fault(now, fault.id))
            }
            FaultKind::Own(_) => self.protection().end_fault(self, index),
            FaultKind::SlowProcessor { node, .. } => self.node(*node).processor.end_slow(fault.id),
        }
        self.record(&Event::FaultEnded { fault: fault.id });
    }

    /// Applies a change to a node's clocks and handles its consequences.
    #[cold]
    pub(super) fn change_clock(
        &mut self,
        node: NodeId,
        apply: impl FnOnce(&mut Clock, SimTime) -> ClockChange,
    ) {
        let change = apply(&mut self.nodes[node.index()].clock, self.timeline.now());
        self.clock_changed(node, change);
    }

    /// Records a clock change and reschedules sleeps. If the node has booted with a wrong clock, this also
    /// schedules the correction. If the machine is no longer paused, the queue entries that became due during
    /// its pause are scheduled now.
    pub(super) fn clock_changed(&mut self, node: NodeId, change: ClockChange) {
        // Code that relies on an earlier reading of a clock compares this count to detect a change.
        self.faults.clock_changes += 1;
        let state = &mut self.nodes[node.index()];
        state.fault_record.clocks.push(self.timeline.now(), &state.clock);
        if change.set.is_some() || change.monotonic_changed {
            state.disturbed_at = Some(self.timeline.now());
        }
        if let Some((from, to)) = change.set {
            self.record(&Event::ClockSet { node, from, to });
        }
        if let Some(at) = change.correct_at {
            self.timeline.schedule(at, QueueEntry::CorrectClock(node));
        }
        if change.monotonic_changed {
            self.timers.reschedule_sleeps(node, &self.nodes[node.index()].clock, &mut self.timeline);
        }
        if !self.node(node).clock.is_paused() {
            for entry in std::mem::take(&mut self.node(node).held_while_paused) {
                self.timeline.schedule(self.now(), entry);
            }
        }
    }
}
