//! Starts and ends the plan's faults.
//!
//! At quiescence all active faults end and pending ones are cancelled. Damage to data remains.

use super::World;
use super::clock::{Clock, ClockChange};
use super::crash_triggers::WaitingCrashes;
use super::disk::OpFault;
use super::disk_calls::DiskCallMeta;
use super::lifecycle::Status;
use super::survival::survives;
use super::timeline::Due;
use crate::draw::Purpose;
use crate::ledger::event::Event;
use crate::plan::{Death, DiskFault, Fault, FaultKind, Phase, Plan, Table, When};
use crate::units::{FaultId, Life, NodeId, SimTime};
use groundhog_engine::host::observe::{Roles, Step};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A disk fault that is on.
#[derive(Debug)]
struct DiskFaultOn {
    index: usize,
    skip: u32,
    /// `None` for all until it ends.
    left: Option<u32>,
}

/// A place in a life that faults may wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Operation(u64),
    Step(Step),
    Poll(u64),
}

/// A fault that waits for a place in a life.
#[derive(Debug)]
struct Waiting {
    index: usize,
    /// Only steps that touch this table count.
    table: Option<Table>,
    /// How often the life is still to come there.
    left: u32,
}

/// What the faults of a disk do to one operation.
#[derive(Debug)]
pub struct DiskEffect {
    /// What happens to it.
    pub fault: Option<OpFault>,
    /// How many times longer it takes.
    pub slow_factor: u64,
    /// It is not answered before the fault at this place of the plan ends.
    pub stuck: Option<usize>,
}

/// The faults of a run.
#[derive(Debug, Default)]
pub struct ActiveFaults {
    /// By their places, so that a life that comes to one pays nothing for those that wait elsewhere.
    waiting: BTreeMap<(NodeId, Life, Place), Vec<Waiting>>,
    disks: Vec<Vec<DiskFaultOn>>,
    /// Which of the plan's faults are on.
    pub(super) on: Vec<bool>,
    /// Disk faults that were armed but have not struck any operation.
    pub(super) idle: BTreeSet<FaultId>,
    pub(super) crashes: WaitingCrashes,
}

impl ActiveFaults {
    /// None is on; those with a place instead of a time wait for it.
    pub fn new(plan: &Plan) -> Self {
        let disks = plan.nodes.iter().map(|_| Vec::new()).collect();
        let mut faults = Self { disks, on: vec![false; plan.faults.len()], ..Self::default() };
        for (index, fault) in plan.faults.iter().enumerate() {
            let Some((node, life)) = fault.at.life() else { continue };
            let (place, table, left) = match fault.at {
                When::Time { .. } => continue,
                When::Operation { operation, .. } => (Place::Operation(operation), None, 1),
                When::Step { step, table, count, .. } => (Place::Step(step), table, count),
                When::Poll { poll, .. } => (Place::Poll(poll), None, 1),
            };
            faults.waiting.entry((node, life, place)).or_default().push(Waiting { index, table, left });
        }
        faults
    }

    /// The next poll of this life that a fault names, from this one on; `u64::MAX` for none.
    pub fn next_poll(&self, node: NodeId, life: Life, from: u64) -> u64 {
        match self.waiting.range((node, life, Place::Poll(from))..).next() {
            Some(((whose, which, Place::Poll(poll)), _)) if (*whose, *which) == (node, life) => *poll,
            _ => u64::MAX,
        }
    }

    /// A life comes to a place: the faults that this sets off, each as if it were alone.
    fn come_to(&mut self, place: (NodeId, Life, Place), touches: impl Fn(Table) -> bool) -> Vec<usize> {
        let Some(waiting) = self.waiting.get_mut(&place) else { return Vec::new() };
        let due = waiting.extract_if(.., |waiting| {
            waiting.left -= u32::from(waiting.table.is_none_or(&touches));
            waiting.left == 0
        });
        due.map(|waiting| waiting.index).collect()
    }
}

impl World {
    /// A death, or another fault, that strikes at this operation: deaths are returned, others begin now.
    pub(super) fn strike_at_operation(&mut self, call: &DiskCallMeta) -> Option<(usize, Phase)> {
        let mut death = None;
        let place = (call.node, call.life, Place::Operation(call.number));
        for index in self.faults.come_to(place, |_| true) {
            let Fault { at, kind, .. } = &self.plan.faults[index];
            match (at, kind) {
                (When::Operation { phase, .. }, FaultKind::Crash { .. }) => {
                    death.get_or_insert((index, *phase));
                }
                _ => self.begin_fault(index),
            }
        }
        death.or(self.faults.crashes.at_operation(call))
    }

    /// The disk's faults strike one operation; those that it uses up end.
    pub(super) fn strike_disk_call(&mut self, call: &mut DiskCallMeta) {
        let DiskCallMeta { node, life, dsync, .. } = *call;
        let (mut writes_back, mut spent) = (false, Vec::new());
        for on in &mut self.faults.disks[node.index()] {
            let FaultKind::Disk { fault, operations, .. } = &self.plan.faults[on.index].kind else {
                unreachable!("only a fault of a disk is on there");
            };
            if !call.request.is_affected_by(*fault, operations, dsync) || on.left == Some(0) {
                continue;
            }
            if on.skip > 0 {
                on.skip -= 1;
                continue;
            }
            let id = self.plan.faults[on.index].id;
            if call.effect.fault.is_none() && *fault != DiskFault::WriteBack {
                call.struck_by = Some(id);
            }
            match *fault {
                DiskFault::Slow { factor } => {
                    call.effect.slow_factor = call.effect.slow_factor.saturating_mul(factor.into());
                }
                DiskFault::Stuck { .. } => call.effect.stuck = call.effect.stuck.or(Some(on.index)),
                DiskFault::WriteBack => writes_back = true,
                // Two different errors do not strike one operation.
                _ if call.effect.fault.is_some() => continue,
                kind => {
                    let identity = call.identity(self.plan.seed);
                    let sector = identity.draw(Purpose::DiskSector).below(1 << 16);
                    let sector = u32::try_from(sector).expect("below 2^16");
                    let place = identity.draw(Purpose::DiskBit).below(1 << 32);
                    call.effect.fault = Some(OpFault { kind, sector, place });
                }
            }
            self.faults.idle.remove(&id);
            if let Some(left) = &mut on.left {
                *left -= 1;
                // A stuck disk answers what it holds when its time is over, and never before.
                if *left == 0 && !matches!(fault, DiskFault::Stuck { .. }) {
                    spent.push(on.index);
                }
            }
        }
        if writes_back {
            let seed = self.plan.seed;
            self.disks[node.index()]
                .write_back(&mut |choice| survives(seed, Purpose::DiskWriteBack, node, life, choice));
            self.disk_changed_unasked();
        }
        spent.into_iter().for_each(|index| self.end_fault(index));
    }

    /// An engine reported a step.
    pub(super) fn strike_at_step(&mut self, node: NodeId, life: Life, step: Step, roles: Roles) {
        let touches = |table| match table {
            Table::Sender => roles.leases > 0,
            Table::Receiver => roles.windows > 0,
        };
        let mut due = self.faults.come_to((node, life, Place::Step(step)), touches);
        due.extend(self.faults.crashes.at_step(node, step, touches));
        self.look_at_step(node, life, step, &due);
        if let Some(index) = due.first() {
            self.begin_fault(*index);
        }
    }

    /// A life reached the poll that a fault names.
    pub(super) fn struck_at_poll(&mut self, node: NodeId, life: Life, poll: u64) {
        for index in self.faults.come_to((node, life, Place::Poll(poll)), |_| true) {
            self.begin_fault(index);
        }
        let next = self.faults.next_poll(node, life, poll + 1);
        self.node(node).state.strike_at(next);
    }

    /// Has a fault begin at the `count`-th poll from now, unless the node crashes first.
    pub(super) fn wait_for_polls(&mut self, node: NodeId, index: usize, count: u32) {
        let life = self.node(node).life;
        let now = self.node(node).state.polls();
        let place = (node, life, Place::Poll(now + u64::from(count) - 1));
        self.faults.waiting.entry(place).or_default().push(Waiting { index, table: None, left: 1 });
        let next = self.faults.next_poll(node, life, now);
        self.node(node).state.strike_at(next);
    }

    /// A fault takes effect.
    pub(super) fn begin_fault(&mut self, index: usize) {
        if self.quiesced || self.faults.on[index] {
            return;
        }
        let plan = Arc::clone(&self.plan);
        let fault = &plan.faults[index];
        if let FaultKind::Crash { node, .. } = fault.kind {
            return self.begin_crash(index, node);
        }
        self.faults.on[index] = true;
        if !matches!(fault.kind, FaultKind::Own(_)) {
            self.record(&Event::FaultBegan { fault: fault.id });
        } else if !self.protection().begin_fault(self, index) {
            return;
        }
        let until = SimTime::from_us(fault.until_us.unwrap_or(plan.quiesce_us).min(plan.quiesce_us));
        let due = Due::FaultEnd(u32::try_from(index).expect("a plan holds fewer than 2^32 faults"));
        match &fault.kind {
            FaultKind::Crash { .. } | FaultKind::Own(_) => {}
            FaultKind::Disk { node, skip, count, .. } => {
                let left = (*count > 0).then_some(*count);
                self.faults.idle.insert(fault.id);
                self.faults.disks[node.index()].push(DiskFaultOn { index, skip: *skip, left });
            }
            FaultKind::Link { .. } => self.begin_link_fault(fault),
            FaultKind::Clock { node, fault: clock } => {
                self.change_clock(*node, |of, now| of.begin_fault(now, fault.id, *clock))
            }
            FaultKind::SlowProcessor { node, factor } => {
                self.node(*node).processor.begin_slow(fault.id, *factor)
            }
        }
        self.timeline.at(until, due);
    }

    /// Ends the fault at `index` in the plan, if it is active.
    pub fn end_fault(&mut self, index: usize) {
        if !std::mem::replace(&mut self.faults.on[index], false) {
            return;
        }
        let plan = Arc::clone(&self.plan);
        let fault = &plan.faults[index];
        match &fault.kind {
            FaultKind::Crash { node, .. } => self.node(*node).down_for = None,
            FaultKind::Disk { node, fault: disk, .. } => {
                self.faults.disks[node.index()].retain(|on| on.index != index);
                if let DiskFault::Stuck { fails } = disk {
                    self.release_stuck(index, *fails);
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

    /// Changes a node's clocks, which happens seldom.
    #[cold]
    pub(super) fn change_clock(&mut self, node: NodeId, by: impl FnOnce(&mut Clock, SimTime) -> ClockChange) {
        let change = by(&mut self.nodes[node.index()].clock, self.timeline.now());
        self.clock_changed(node, change);
    }

    /// A node's clocks were changed: the wall clock may have stepped, sleeps may end at another time, a paused machine
    /// may go on.
    pub(super) fn clock_changed(&mut self, node: NodeId, change: ClockChange) {
        self.clock_changes += 1;
        let state = &mut self.nodes[node.index()];
        state.record.clocks.push(self.timeline.now(), &state.clock);
        if let Some((from, to)) = change.set {
            self.record(&Event::ClockSet { node, from, to });
        }
        if let Some(at) = change.correct_at {
            self.timeline.at(at, Due::CorrectClock(node));
        }
        if change.monotonic_changed {
            self.reschedule_sleeps(node);
        }
        if !self.node(node).clock.is_paused() {
            for due in std::mem::take(&mut self.node(node).held) {
                self.timeline.at(self.now(), due);
            }
        }
    }

    /// Every fault ends; none begins any more.
    pub(super) fn quiesce(&mut self) {
        self.faults.waiting.clear();
        self.faults.crashes = WaitingCrashes::default();
        self.spare_disk_calls();
        let cannot_open = self.opening_and_stuck();
        let plan = Arc::clone(&self.plan);
        let of_clock = |index: &usize| matches!(plan.faults[*index].kind, FaultKind::Clock { .. });
        // Clocks first: a machine that is still paused could not be told what its stuck disk answers.
        let (clocks, others): (Vec<_>, Vec<_>) = (0..plan.faults.len()).partition(of_clock);
        for index in clocks.into_iter().chain(others) {
            self.end_fault(index);
        }
        assert!(self.network.is_healed(), "quiescence leaves no fault on");
        self.connect_ready();
        for node in cannot_open {
            if self.is_up(node) {
                self.die(node, Death::Process, 0);
            }
        }
        for node in (0..).map(NodeId).take(self.nodes.len()) {
            self.heal_node(node);
        }
        self.protection().reachability_changed(self);
        self.quiesced = true;
        self.record(&Event::Quiesced);
    }

    /// Nodes whose engines cannot open because of what the disk is about to answer: they would say so, and die, when every
    /// fault has ended.
    fn opening_and_stuck(&self) -> Vec<NodeId> {
        let faults = &self.plan.faults;
        let fails = |index: usize| {
            matches!(faults[index].kind, FaultKind::Disk { fault: DiskFault::Stuck { fails: true }, .. })
        };
        let stuck = self.disk_answers.open_slots().filter(|(_, meta)| meta.effect.stuck.is_some_and(fails));
        let stuck: BTreeSet<NodeId> = stuck.map(|(_, meta)| meta.node).collect();
        stuck.into_iter().filter(|node| self.nodes[node.index()].status == Status::Opening).collect()
    }

    /// Everything that was wrong about the node itself is over: it runs, and its clock is on its way to true time.
    fn heal_node(&mut self, node: NodeId) {
        self.change_clock(node, Clock::quiesce);
        let mut sooner = self.nodes[node.index()].processor.heal_all(self.timeline.now());
        sooner.sort_unstable();
        for (at, timer) in sooner {
            if self.timers.waits(timer) {
                self.timeline.at(at, Due::Timer(timer));
            }
        }
        self.disks[node.index()].heal();
        if self.disks[node.index()].is_read_only() && self.nodes[node.index()].status != Status::Down {
            self.die(node, Death::Process, 0);
        }
        if self.nodes[node.index()].status == Status::Down {
            self.boot_at(self.now(), node);
        }
    }
}
