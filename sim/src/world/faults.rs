//! Starts and ends the plan's faults, and applies active disk faults to operations.
//!
//! A fault begins at a time, or when an incarnation (one boot of a node, `Life`) reaches a [`TriggerPoint`].
//! A crash can also combine the two, as in "the second rename after 5 ms". [`WaitingCrashes`] tracks such
//! crashes. Faults are identified by their index in the plan.
//!
//! At quiescence, the end of the period with faults, all active faults end and pending ones are cancelled.
//! Damage to data remains.

use super::World;
use super::clock::{Clock, ClockChange};
use super::crash_triggers::WaitingCrashes;
use super::disk::OpFault;
use super::disk_calls::DiskCallMeta;
use super::lifecycle::Status;
use super::survival::survives;
use super::timeline::QueueEntry;
use crate::ledger::event::Event;
use crate::plan::{Death, DiskFault, Fault, FaultKind, Phase, Plan, Table, When};
use crate::random::Purpose;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FaultId, Life, NodeId, SimTime};
use groundhog_engine::host::observe::{Roles, Step};
use std::sync::Arc;

/// The downtime of a node that is restarted at quiescence.
const NO_DOWNTIME_US: u64 = 0;

/// An active disk fault.
#[derive(Debug)]
struct ActiveDiskFault {
    index: usize,
    /// The number of matching operations to let pass before it affects one.
    skip: u32,
    /// The number of operations still to affect. `None` affects all until the fault ends.
    remaining: Option<u32>,
}

/// A point in an incarnation that can trigger a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TriggerPoint {
    /// The disk operation with this number.
    Operation(u64),
    /// A step of a commit or of opening the store.
    Step(Step),
    /// The task poll with this number.
    Poll(u64),
}

/// A fault that waits for a [`TriggerPoint`].
#[derive(Debug)]
struct WaitingFault {
    index: usize,
    /// If set, only steps that touch this table of the store (sender or receiver records) count.
    table: Option<Table>,
    /// How many more times the point must be reached.
    remaining: u32,
}

/// The combined effect of disk faults on one operation.
#[derive(Debug)]
pub struct DiskEffect {
    /// The error or damage to inject.
    pub fault: Option<OpFault>,
    /// The factor by which its latency is multiplied.
    pub slow_factor: u64,
    /// The plan index of a fault that holds the operation until the fault ends.
    pub held_by_fault: Option<usize>,
}

/// The state of a run's faults.
#[derive(Debug, Default)]
pub struct ActiveFaults {
    /// Indexed by trigger point, so that reaching a point costs nothing for faults that wait elsewhere.
    waiting: SortedMap<(NodeId, Life, TriggerPoint), Vec<WaitingFault>>,
    /// The active disk faults of each node.
    disks: Vec<Vec<ActiveDiskFault>>,
    /// Whether each fault is active, by index in the plan.
    pub(super) is_active: Vec<bool>,
    /// Faults that have begun but have had no effect yet, such as a disk fault that no operation has matched.
    pub(super) without_effect: SortedSet<FaultId>,
    /// The crashes that have reached their start time and now count operations, steps or polls.
    pub(super) crashes: WaitingCrashes,
}

impl ActiveFaults {
    /// Starts with no active fault, and registers those that wait for a trigger point instead of a time.
    pub fn new(plan: &Plan) -> Self {
        let disks = plan.nodes.iter().map(|_| Vec::new()).collect();
        let mut faults = Self { disks, is_active: vec![false; plan.faults.len()], ..Self::default() };
        for (index, fault) in plan.faults.iter().enumerate() {
            let Some((node, life)) = fault.at.life() else { continue };
            let (point, table, remaining) = match fault.at {
                When::Time { .. } => continue,
                When::Operation { operation, .. } => (TriggerPoint::Operation(operation), None, 1),
                When::Step { step, table, count, .. } => (TriggerPoint::Step(step), table, count),
                When::Poll { poll, .. } => (TriggerPoint::Poll(poll), None, 1),
            };
            faults.waiting.entry((node, life, point)).or_default().push(WaitingFault {
                index,
                table,
                remaining,
            });
        }
        faults
    }

    /// The first poll from `from` on that triggers a fault in this incarnation, or `u64::MAX` if there is
    /// none.
    pub fn next_fault_poll(&self, node: NodeId, life: Life, from: u64) -> u64 {
        // Polls sort last among an incarnation's points, so only the next key can be the answer.
        let mut later_points = self.waiting.range((node, life, TriggerPoint::Poll(from))..);
        let Some((&(next_node, next_life, next_point), _)) = later_points.next() else { return u64::MAX };
        match next_point {
            TriggerPoint::Poll(poll) if next_node == node && next_life == life => poll,
            _ => u64::MAX,
        }
    }

    /// Counts one arrival at a point for each fault that waits there, and returns the indices of those that
    /// are now due. `touches` returns whether the point involves records of a table.
    fn count_arrival(
        &mut self,
        point: (NodeId, Life, TriggerPoint),
        touches: impl Fn(Table) -> bool,
    ) -> Vec<usize> {
        let Some(waiting) = self.waiting.get_mut(&point) else { return Vec::new() };
        let due = waiting.extract_if(.., |waiting| {
            if waiting.table.is_none_or(&touches) {
                waiting.remaining -= 1;
            }
            waiting.remaining == 0
        });
        due.map(|waiting| waiting.index).collect()
    }
}

/// The table filter for points other than steps, which count for every waiting fault.
const fn any_table(_: Table) -> bool {
    true
}

impl World {
    /// Starts the faults that this operation triggers. A crash is not started: its index is returned, with
    /// the phase of the operation in which it strikes.
    pub(super) fn begin_faults_at_operation(&mut self, call: &DiskCallMeta) -> Option<(usize, Phase)> {
        let mut crash = None;
        let point = (call.node, call.life, TriggerPoint::Operation(call.number));
        for index in self.faults.count_arrival(point, any_table) {
            let Fault { at, kind, .. } = &self.plan.faults[index];
            match (at, kind) {
                (When::Operation { phase, .. }, FaultKind::Crash { .. }) => {
                    crash.get_or_insert((index, *phase));
                }
                _ => self.begin_fault(index),
            }
        }
        // A crash in `WaitingCrashes` can be due at this operation too.
        crash.or(self.faults.crashes.at_operation(call))
    }

    /// Applies the active disk faults to an operation, and ends those that have used up their count.
    pub(super) fn apply_disk_faults(&mut self, call: &mut DiskCallMeta) {
        let DiskCallMeta { node, life, dsync, .. } = *call;
        let mut writes_back = false;
        let mut used_up = Vec::new();
        for active in &mut self.faults.disks[node.index()] {
            let FaultKind::Disk { fault, operations, .. } = &self.plan.faults[active.index].kind else {
                unreachable!("the list holds only disk faults");
            };
            if !call.request.is_affected_by(*fault, operations, dsync) || active.remaining == Some(0) {
                continue;
            }
            if active.skip > 0 {
                active.skip -= 1;
                continue;
            }
            let id = self.plan.faults[active.index].id;
            // `struck_by` names one fault per operation. Each matching fault replaces the previous one until
            // an error has been chosen, so a fault that decides the result wins over one that only delays it.
            if call.effect.fault.is_none() && *fault != DiskFault::WriteBack {
                call.struck_by = Some(id);
            }
            match *fault {
                DiskFault::Slow { factor } => {
                    call.effect.slow_factor = call.effect.slow_factor.saturating_mul(factor.into());
                }
                DiskFault::Stuck { .. } => {
                    call.effect.held_by_fault = call.effect.held_by_fault.or(Some(active.index))
                }
                // A write-back does not affect the operation. It makes some unflushed changes durable early,
                // which is done after this loop.
                DiskFault::WriteBack => writes_back = true,
                // An operation gets at most one error.
                _ if call.effect.fault.is_some() => continue,
                kind => {
                    // Choose where any damage lands. The disk reduces both numbers to the valid range.
                    let identity = call.identity(self.plan.seed);
                    let sector = identity.draw(Purpose::DiskSector).below(1 << 16);
                    let sector = u32::try_from(sector).expect("below 2^16");
                    let bit_or_victim_sector = identity.draw(Purpose::DiskBit).below(1 << 32);
                    call.effect.fault = Some(OpFault { kind, sector, place: bit_or_victim_sector });
                }
            }
            self.faults.without_effect.remove(&id);
            if let Some(remaining) = &mut active.remaining {
                *remaining -= 1;
                // A stuck disk holds its operations until the fault's end time, even after its count is used
                // up.
                if *remaining == 0 && !matches!(fault, DiskFault::Stuck { .. }) {
                    used_up.push(active.index);
                }
            }
        }
        if writes_back {
            let seed = self.plan.seed;
            self.disks[node.index()]
                .write_back(&mut |choice| survives(seed, Purpose::DiskWriteBack, node, life, choice));
            // A crash sweep caches the states of the disk, which has just changed.
            self.invalidate_probe_cache();
        }
        for index in used_up {
            self.end_fault(index);
        }
    }

    /// Starts the faults that this step of the engine triggers, with crashes last. `roles` counts the sender
    /// records (leases) and receiver records (windows) that the step touches.
    pub(super) fn begin_faults_at_step(&mut self, node: NodeId, life: Life, step: Step, roles: Roles) {
        let touches = |table| match table {
            Table::Sender => roles.leases > 0,
            Table::Receiver => roles.windows > 0,
        };
        let mut due = self.faults.count_arrival((node, life, TriggerPoint::Step(step)), touches);
        if let Some(crash) = self.faults.crashes.at_step(node, step, touches) {
            due.push(crash);
        }
        // Let a crash sweep list this step as a crash point.
        self.probe_step(node, life, step, &due);
        let mut crashes_by_node = SortedMap::new();
        for index in due {
            match self.plan.faults[index].kind {
                // A node can crash only once at one step.
                FaultKind::Crash { node, .. } => {
                    crashes_by_node.entry(node).or_insert(index);
                }
                _ => self.begin_fault(index),
            }
        }
        for index in crashes_by_node.into_values() {
            self.begin_fault(index);
        }
    }

    /// Starts the faults that wait for this poll, and gives the incarnation the next poll that triggers one.
    pub(super) fn begin_faults_at_poll(&mut self, node: NodeId, life: Life, poll: u64) {
        for index in self.faults.count_arrival((node, life, TriggerPoint::Poll(poll)), any_table) {
            self.begin_fault(index);
        }
        let fault_poll = self.faults.next_fault_poll(node, life, poll + 1);
        self.node(node).incarnation.set_fault_poll(fault_poll);
    }

    /// Makes a fault begin at the `count`-th poll from now, unless the node crashes first.
    pub(super) fn wait_for_polls(&mut self, node: NodeId, index: usize, count: u32) {
        let life = self.node(node).life;
        let next_poll_number = self.node(node).incarnation.next_poll_number();
        let point = (node, life, TriggerPoint::Poll(next_poll_number + u64::from(count) - 1));
        self.faults.waiting.entry(point).or_default().push(WaitingFault { index, table: None, remaining: 1 });
        let fault_poll = self.faults.next_fault_poll(node, life, next_poll_number);
        self.node(node).incarnation.set_fault_poll(fault_poll);
    }

    /// Starts the fault at `index` in the plan, unless it is active or the run has quiesced.
    pub(super) fn begin_fault(&mut self, index: usize) {
        if self.quiesced || self.faults.is_active[index] {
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
            FaultKind::Crash { .. } | FaultKind::Own(_) => {}
            FaultKind::Disk { node, skip, count, .. } => {
                // A count of 0 means no limit.
                let remaining = (*count > 0).then_some(*count);
                self.faults.without_effect.insert(fault.id);
                self.faults.disks[node.index()].push(ActiveDiskFault { index, skip: *skip, remaining });
            }
            FaultKind::Link { .. } => self.begin_link_fault(fault),
            FaultKind::Clock { node, fault: clock_fault } => {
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
                self.faults.disks[node.index()].retain(|active| active.index != index);
                if let DiskFault::Stuck { fails } = disk_fault {
                    self.release_held_calls(index, *fails);
                }
            }
            FaultKind::Link { .. } => self.end_link_fault(fault.id),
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

    /// Records a clock change, schedules any correction and reschedules sleeps. If the machine is no longer
    /// paused, the queue entries that became due during its pause are scheduled now.
    pub(super) fn clock_changed(&mut self, node: NodeId, change: ClockChange) {
        self.clock_changes += 1;
        let state = &mut self.nodes[node.index()];
        state.fault_record.clocks.push(self.timeline.now(), &state.clock);
        if let Some((from, to)) = change.set {
            self.record(&Event::ClockSet { node, from, to });
        }
        if let Some(at) = change.correct_at {
            self.timeline.schedule(at, QueueEntry::CorrectClock(node));
        }
        if change.monotonic_changed {
            self.reschedule_sleeps(node);
        }
        if !self.node(node).clock.is_paused() {
            for entry in std::mem::take(&mut self.node(node).held_while_paused) {
                self.timeline.schedule(self.now(), entry);
            }
        }
    }

    /// Ends all faults and prevents new ones.
    pub(super) fn quiesce(&mut self) {
        self.faults.waiting.clear();
        self.faults.crashes = WaitingCrashes::default();
        self.clear_disk_call_faults();
        let cannot_open = self.nodes_about_to_fail_opening();
        let plan = Arc::clone(&self.plan);
        let is_clock_fault = |index: &usize| matches!(plan.faults[*index].kind, FaultKind::Clock { .. });
        // End clock faults first, because a paused machine could not receive the results of its stuck disk.
        let (clocks, others): (Vec<_>, Vec<_>) = (0..plan.faults.len()).partition(is_clock_fault);
        for index in clocks.into_iter().chain(others) {
            self.end_fault(index);
        }
        assert!(self.network.is_healed(), "no fault is active after quiescence");
        // Open the connections that faults have prevented.
        self.connect_ready();
        for node in cannot_open {
            if self.is_up(node) {
                self.crash_and_reboot(node, Death::Process, NO_DOWNTIME_US);
            }
        }
        for node in (0..).map(NodeId).take(self.nodes.len()) {
            self.heal_node(node);
        }
        self.protection().reachability_changed(self);
        self.quiesced = true;
        self.record(&Event::Quiesced);
    }

    /// The starting nodes that wait for a stuck disk operation that will fail. Unless they are restarted now,
    /// they would fail to open after all faults have ended.
    fn nodes_about_to_fail_opening(&self) -> Vec<NodeId> {
        let faults = &self.plan.faults;
        let fails = |index: usize| {
            matches!(faults[index].kind, FaultKind::Disk { fault: DiskFault::Stuck { fails: true }, .. })
        };
        let calls = self.disk_calls.open_slots().map(|(_, call)| call);
        let failing_calls = calls.filter(|call| call.effect.held_by_fault.is_some_and(fails));
        let nodes: SortedSet<NodeId> = failing_calls.map(|call| call.node).collect();
        nodes.into_iter().filter(|node| self.nodes[node.index()].status == Status::Opening).collect()
    }

    /// Ends the faults of a node's clock, processor and disk, and boots it if it is down.
    fn heal_node(&mut self, node: NodeId) {
        self.change_clock(node, Clock::quiesce);
        // Work on a slowed processor now finishes sooner, so its timers are scheduled again.
        let mut earlier_completions = self.nodes[node.index()].processor.heal_all(self.timeline.now());
        earlier_completions.sort_unstable();
        for (at, timer) in earlier_completions {
            if self.timers.is_waiting(timer) {
                self.timeline.schedule(at, QueueEntry::Timer(timer));
            }
        }
        self.disks[node.index()].heal();
        // Only a boot remounts a read-only file system as writable.
        if self.disks[node.index()].is_read_only() && self.nodes[node.index()].status != Status::Down {
            self.crash_and_reboot(node, Death::Process, NO_DOWNTIME_US);
        }
        if self.nodes[node.index()].status == Status::Down {
            self.boot_at(self.now(), node);
        }
    }
}
