//! Access to nodes, disks and the network, for protections that define their own actions and faults.

use super::World;
use super::clock::Clock;
use super::disk::Disk;
use super::network::Network;
use super::nondeterminism::InjectedNondeterminism;
use super::storage::Survival;
use crate::ledger::actor::Actor;
use crate::plan::{Death, LinkPlan};
use crate::units::{Life, NodeId};
use std::sync::Arc;

impl World {
    /// The node's current incarnation, or its next one if it is down.
    pub fn life(&self, node: NodeId) -> Life {
        self.nodes[node.index()].life
    }

    /// The node's clock.
    pub fn clock(&self, node: NodeId) -> &Clock {
        &self.nodes[node.index()].clock
    }

    /// The number of clock adjustments so far, on all nodes. Each one invalidates predicted clock readings.
    pub const fn clock_changes(&self) -> u64 {
        self.faults.clock_changes
    }

    /// The node's disk.
    pub fn disk(&self, node: NodeId) -> &Disk {
        self.storage.disk(node)
    }

    /// The node's disk, for changes that take no simulated time and record no events. A fault should use
    /// `tamper_with_disk` instead, which records its effects for the invariants.
    pub fn disk_mut(&mut self, node: NodeId) -> &mut Disk {
        // The caller may change the disk, so the cached states that a crash could leave become invalid.
        self.invalidate_crash_states();
        self.storage.disk_mut(node)
    }

    /// The network.
    pub const fn network(&self) -> &Network {
        &self.links.network
    }

    /// Adds a link that the plan does not list. Use [`World::connect`] to open a connection over it.
    ///
    /// # Panics
    /// If the link does not join two nodes of the plan.
    pub fn add_link(&mut self, link: LinkPlan) {
        self.links.network.on_demand(link);
    }

    /// Like [`World::crash_and_reboot`], but attributes the crash to the fault at `fault_index` in the plan.
    ///
    /// # Panics
    /// If the node is down.
    pub fn crash_for_fault(&mut self, fault_index: usize, node: NodeId, crash_kind: Death, down_us: u64) {
        let survival = Survival::of_fault(&self.plan, fault_index, node, self.life(node));
        self.end_incarnation(crash_kind, down_us, survival);
    }

    /// Records that a fault holds up the node's work until it next crashes or exits.
    pub fn delay_until_crash(&mut self, node: NodeId) {
        self.nodes[node.index()].fault_record.delays.start_operation();
    }

    /// Sets the index of the fault that ends when the node next boots, replacing any earlier one.
    pub fn end_fault_at_boot(&mut self, node: NodeId, fault_index: Option<usize>) {
        self.nodes[node.index()].fault_ended_by_boot = fault_index;
    }

    /// Whether a fault has delayed the node's disk, paused it or changed its clocks at any time from `since` on.
    pub fn was_disturbed(&self, node: NodeId, since: crate::units::SimTime) -> bool {
        let state = &self.nodes[node.index()];
        state.disturbed_at >= Some(since)
            || state.clock.is_paused()
            || self.storage.open_calls().any(|call| call.node == node && call.is_delayed())
    }

    /// Describes the current callback. If two runs diverge during it, the determinism check prints the
    /// description.
    pub fn describe_step(&mut self, description: &'static str) {
        self.tasks.actor = Actor::World(description);
    }

    /// The nondeterminism that this run injects to test the determinism check, if any.
    pub const fn nondeterminism(&self) -> Option<&Arc<InjectedNondeterminism>> {
        self.faults.nondeterminism.as_ref()
    }
}
