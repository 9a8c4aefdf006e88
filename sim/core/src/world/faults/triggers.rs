//! Starts the faults that wait for a point in a node's execution instead of a time.
//!
//! Such a fault names a node, one of its incarnations and a [`TriggerPoint`]. The world calls a
//! `begin_faults_at_*` method when a node reaches a point. Faults are identified by their index in the plan.
//!
//! A timed crash can also wait for such a point, but it counts from its start time instead of from a boot.
//! `crash_triggers` counts the operations and steps for these crashes, and `wait_for_polls` the polls.

use super::crash_triggers::CrashAtOperation;
use crate::plan::{Fault, FaultKind, Plan, Table, When};
use crate::sorted::SortedMap;
use crate::units::{Life, NodeId};
use crate::world::World;
use crate::world::cluster::Cluster;
use crate::world::nodes::NodeState;
use crate::world::storage::DiskCall;
use groundhog_engine::host::observe::{Roles, Step};

/// A point in an incarnation that can trigger a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TriggerPoint {
    /// The disk operation with this number.
    Operation(u64),
    /// A step of a commit or of opening the store.
    Step(Step),
    /// The [result](super::results) with this number.
    Result(u64),
    /// The task poll with this number.
    Poll(u64),
}

#[derive(Debug)]
struct WaitingFault {
    index: usize,
    /// If set, only steps that touch this table of the store (sender or receiver records) count.
    table: Option<Table>,
    /// How many more times the point must be reached.
    remaining: u32,
}

#[derive(Debug, Default)]
pub(in crate::world) struct WaitingFaults {
    /// Indexed by point, so that reaching a point costs nothing for faults that wait elsewhere.
    by_point: SortedMap<(NodeId, Life, TriggerPoint), Vec<WaitingFault>>,
}

impl WaitingFaults {
    pub(super) fn new(plan: &Plan) -> Self {
        let mut waiting = Self::default();
        for (index, fault) in plan.faults.iter().enumerate() {
            let Some((node, life)) = fault.at.life() else { continue };
            let (point, table, remaining) = match fault.at {
                When::Time { .. } => continue,
                When::Operation { operation, .. } => (TriggerPoint::Operation(operation), None, 1),
                When::Step { step, table, count, .. } => (TriggerPoint::Step(step), table, count),
                When::Result { number, .. } => (TriggerPoint::Result(number), None, 1),
                When::Poll { poll, .. } => (TriggerPoint::Poll(poll), None, 1),
            };
            waiting.add((node, life, point), WaitingFault { index, table, remaining });
        }
        waiting
    }

    fn add(&mut self, point: (NodeId, Life, TriggerPoint), fault: WaitingFault) {
        self.by_point.entry(point).or_default().push(fault);
    }

    pub(super) fn cancel_all(&mut self) {
        self.by_point.clear();
    }

    /// The first poll from `from` on that triggers a fault in this incarnation, or `u64::MAX` if there is
    /// none.
    pub fn next_fault_poll(&self, node: NodeId, life: Life, from: u64) -> u64 {
        // Polls sort last among an incarnation's points, so only the next key can be the answer.
        let mut later_points = self.by_point.range((node, life, TriggerPoint::Poll(from))..);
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
        let Some(faults) = self.by_point.get_mut(&point) else { return Vec::new() };
        let due = faults.extract_if(.., |fault| {
            if fault.table.is_none_or(&touches) {
                fault.remaining -= 1;
            }
            fault.remaining == 0
        });
        due.map(|fault| fault.index).collect()
    }

    /// Makes a fault begin at the `count`-th poll from now, unless the node crashes first.
    pub(super) fn wait_for_polls(&mut self, node: NodeId, state: &NodeState, index: usize, count: u32) {
        let life = state.life;
        let next_poll_number = state.incarnation.next_poll_number();
        let point = (node, life, TriggerPoint::Poll(next_poll_number + u64::from(count) - 1));
        self.add(point, WaitingFault { index, table: None, remaining: 1 });
        let fault_poll = self.next_fault_poll(node, life, next_poll_number);
        state.incarnation.set_fault_poll(fault_poll);
    }
}

/// The table filter for points other than steps, which count for every waiting fault.
const fn any_table(_: Table) -> bool {
    true
}

/// Orders the faults that are due at one point. A node can crash only once there.
fn with_crashes_last(plan: &Plan, mut due: Vec<usize>) -> impl Iterator<Item = usize> + use<> {
    let mut crashes_by_node = SortedMap::new();
    due.retain(|&index| {
        let FaultKind::Crash { node, .. } = plan.faults[index].kind else { return true };
        crashes_by_node.entry(node).or_insert(index);
        false
    });
    due.into_iter().chain(crashes_by_node.into_values())
}

impl World {
    /// Starts the faults that this operation triggers. A crash is returned instead of started, because it
    /// must wait for its phase of the operation.
    pub(in crate::world) fn begin_faults_at_operation(
        &mut self,
        call: &DiskCall,
    ) -> Option<CrashAtOperation> {
        let mut crash = None;
        let point = (call.node, call.life, TriggerPoint::Operation(call.number));
        for index in self.faults.waiting.count_arrival(point, any_table) {
            let Fault { at, kind, .. } = &self.plan.faults[index];
            match (at, kind) {
                (When::Operation { phase, .. }, FaultKind::Crash { .. }) => {
                    crash.get_or_insert(CrashAtOperation { fault_index: index, phase: *phase });
                }
                _ => self.begin_fault(index),
            }
        }
        // A timed crash that waits for an operation can be due at this one too.
        crash.or(self.faults.crashes.at_operation(call))
    }

    /// Starts the faults that this step of the engine triggers. `roles` counts the sender records (leases)
    /// and receiver records (windows) that the step touches.
    pub(in crate::world) fn begin_faults_at_step(
        &mut self,
        node: NodeId,
        life: Life,
        step: Step,
        roles: Roles,
    ) {
        let touches = |table| match table {
            Table::Sender => roles.leases > 0,
            Table::Receiver => roles.windows > 0,
        };
        let mut due = self.faults.waiting.count_arrival((node, life, TriggerPoint::Step(step)), touches);
        if let Some(crash) = self.faults.crashes.at_step(node, step, touches) {
            due.push(crash);
        }
        if let Some(lister) = &mut self.lister {
            let cluster = Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage);
            lister.list_step(node, life, step, &due, cluster);
        }
        with_crashes_last(&self.plan, due).for_each(|index| self.begin_fault(index));
    }

    /// Counts one new result, and starts the faults that wait for it. Returns whether there was one.
    #[inline]
    pub(in crate::world) fn begin_faults_at_result(&mut self) -> bool {
        let Some(results) = &mut self.faults.results else { return false };
        let Some((node, life, number)) = results.count_next() else { return false };
        let due = self.faults.waiting.count_arrival((node, life, TriggerPoint::Result(number)), any_table);
        if let Some(lister) = &mut self.lister {
            let cluster = Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage);
            lister.list_result(node, life, number, &due, cluster);
        }
        with_crashes_last(&self.plan, due).for_each(|index| self.begin_fault(index));
        true
    }

    /// Starts the faults that wait for this poll. Tasks call this only at the poll that `set_fault_poll` has
    /// announced, so the next such poll is announced here.
    pub(in crate::world) fn begin_faults_at_poll(&mut self, node: NodeId, life: Life, poll: u64) {
        for index in self.faults.waiting.count_arrival((node, life, TriggerPoint::Poll(poll)), any_table) {
            self.begin_fault(index);
        }
        let fault_poll = self.faults.waiting.next_fault_poll(node, life, poll + 1);
        self.node(node).incarnation.set_fault_poll(fault_poll);
    }
}
