//! Quiescence: the moment at which the period with faults is over.
//!
//! All active faults end, pending ones are cancelled, and every node that is down boots. Damage to data
//! remains.

use crate::world::World;
use crate::world::clock::Clock;
use super::crash_triggers::WaitingCrashes;
use crate::world::nodes::lifecycle::Status;
use crate::world::timeline::QueueEntry;
use crate::ledger::event::Event;
use crate::plan::{Death, DiskFault, FaultKind};
use crate::sorted::{SharedSort, SortedSet};
use crate::units::NodeId;
use std::sync::Arc;

/// The downtime of a node that is restarted at quiescence.
const NO_DOWNTIME_US: u64 = 0;

impl World {
    /// Ends all faults and prevents new ones.
    pub(in crate::world) fn quiesce(&mut self) {
        // Cancel the faults and crashes that still wait for a trigger, such as a certain disk operation, and
        // those that are already attached to a disk operation in flight.
        self.faults.waiting.cancel_all();
        self.faults.crashes = WaitingCrashes::default();
        self.clear_disk_call_faults();
        let cannot_open = self.nodes_about_to_fail_opening();
        self.end_active_faults();
        assert!(self.links.network.is_healed(), "no fault is active after quiescence");
        // Open the connections that faults have prevented.
        self.connect_ready();
        for node in cannot_open {
            if self.is_up(node) {
                self.restart_after_disk_fault(node);
            }
        }
        for node in (0..).map(NodeId).take(self.nodes.len()) {
            self.heal_node(node);
        }
        // Tell the protection that all nodes can reach each other again.
        self.protection().reachability_changed(self);
        self.faults.have_ended = true;
        self.record(&Event::Quiesced);
    }

    fn restart_after_disk_fault(&mut self, node: NodeId) {
        if let Some(state) = self.causes().map(|causes| causes.node_mut(node)) {
            state.stopping = state.failed_call.or(state.read_only);
        }
        self.crash_and_reboot(node, Death::Process, NO_DOWNTIME_US);
    }

    fn end_active_faults(&mut self) {
        let plan = Arc::clone(&self.plan);
        let is_clock_fault = |index: &usize| matches!(plan.faults[*index].kind, FaultKind::Clock { .. });
        // End clock faults first, because a paused machine could not receive the results of its stuck disk.
        let (clocks, others): (Vec<_>, Vec<_>) = (0..plan.faults.len()).partition(is_clock_fault);
        for index in clocks.into_iter().chain(others) {
            self.end_fault(index);
        }
    }

    /// The starting nodes that wait for a stuck disk operation that will fail. Unless they are restarted now,
    /// they would fail to open after all faults have ended.
    fn nodes_about_to_fail_opening(&self) -> Vec<NodeId> {
        let faults = &self.plan.faults;
        let is_stuck_then_fails = |index: usize| {
            matches!(faults[index].kind, FaultKind::Disk { fault: DiskFault::Stuck { fails: true }, .. })
        };
        let calls = self.storage.calls.open_slots().map(|(_, call)| call);
        let failing_calls = calls.filter(|call| call.effect.held_by_fault.is_some_and(is_stuck_then_fails));
        let nodes: SortedSet<NodeId> = failing_calls.map(|call| call.node).collect();
        nodes.into_iter().filter(|node| self.nodes[node.index()].status == Status::Opening).collect()
    }

    fn heal_processor(&mut self, node: NodeId) {
        // Work on a slowed processor now finishes sooner, so its timers are scheduled again.
        let mut earlier_completions = self.nodes[node.index()].processor.heal_all(self.timeline.now());
        earlier_completions.order();
        for (at, timer) in earlier_completions {
            if self.timers.is_waiting(timer) {
                self.timeline.schedule(at, QueueEntry::Timer(timer));
            }
        }
    }

    /// Ends the faults of a node's clock, processor and disk, and boots it if it is down.
    fn heal_node(&mut self, node: NodeId) {
        self.change_clock(node, Clock::quiesce);
        self.heal_processor(node);
        self.storage.disks[node.index()].heal();
        // Only a boot remounts a read-only file system as writable.
        if self.storage.disks[node.index()].is_read_only() && self.nodes[node.index()].status != Status::Down
        {
            self.restart_after_disk_fault(node);
        }
        if self.nodes[node.index()].status == Status::Down {
            self.boot_at(self.now(), node);
        }
    }
}
