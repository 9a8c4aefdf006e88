//! Quiescence: the moment at which the period with faults is over.
//!
//! All active faults end, pending ones are cancelled, and every node that is down boots. Damage to data
//! remains.

use super::crash_triggers::WaitingCrashes;
use crate::ledger::event::Event;
use crate::plan::FaultKind;
use crate::units::NodeId;
use crate::world::World;
use crate::world::clock::Clock;
use crate::world::nodes::Status;

/// The downtime of a node that is restarted at quiescence.
const NO_DOWNTIME_US: u64 = 0;

impl World {
    /// Ends all faults and prevents new ones.
    pub(in crate::world) fn quiesce(&mut self) {
        // Cancel the faults and crashes that still wait for a trigger, such as a certain disk operation, and
        // those that are already attached to a disk operation in flight.
        self.faults.waiting.cancel_all();
        self.faults.crashes = WaitingCrashes::default();
        self.storage.heal_calls(&mut self.timeline);
        // Unless these nodes are restarted now, they would fail to open after all faults have ended.
        let failing = self.storage.nodes_with_failing_calls().into_iter();
        let cannot_open =
            Vec::from_iter(failing.filter(|node| self.nodes[node.index()].status == Status::Opening));
        // End clock faults first, because a paused machine could not receive the results of its stuck disk.
        let is_clock_fault = |index: &usize| matches!(self.plan.faults[*index].kind, FaultKind::Clock { .. });
        let (clocks, others): (Vec<_>, Vec<_>) = (0..self.plan.faults.len()).partition(is_clock_fault);
        for index in clocks.into_iter().chain(others) {
            self.end_fault(index);
        }
        assert!(self.network().is_healed(), "no fault is active after quiescence");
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
        self.crash_and_reboot(node, NO_DOWNTIME_US);
    }

    /// Ends the faults of a node's clock, processor and disk, and boots it if it is down.
    fn heal_node(&mut self, node: NodeId) {
        self.change_clock(node, Clock::quiesce);
        let completions = self.nodes[node.index()].processor.heal_all(self.timeline.now());
        self.timers.reschedule_charges(completions, &mut self.timeline);
        self.storage.disk_mut(node).heal();
        // Only a boot remounts a read-only file system as writable.
        if self.disk(node).is_read_only() && self.is_up(node) {
            self.restart_after_disk_fault(node);
        }
        if self.nodes[node.index()].status == Status::Down {
            self.boot_at(self.now(), node);
        }
    }
}
