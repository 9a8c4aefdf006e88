//! Faults specific to streams: stalled handlers, shutdowns, tampering with a store, restored backups and
//! second runtimes.
//!
//! Changes to a store are durable immediately, and the engine is not notified. A second runtime has its own
//! clock, processor and connections.
//!
//! `index` is the position of a fault or an action in the plan.

use super::prelude::*;
use super::store_editor::StoreEditor;
use crate::{OwnFault, RecordOf, StoreAct};
use groundhog_core::ledger::causes::Queue;
use groundhog_core::plan::Death;
use groundhog_core::units::FaultId;
use groundhog_engine::RecordName;
use groundhog_engine::store::name::{record_name, record_path};
use groundhog_engine::streams::record::storage_key;

impl StreamsWorld<'_> {
    /// Starts a streams-specific fault. Tampering with a store first stops the node for `stopped_us`, unless
    /// that is 0. Returns whether the world must schedule the fault's end.
    pub(super) fn begin_own_fault(&mut self, index: usize) -> bool {
        let plan = Arc::clone(&self.streams().plan);
        let fault = &plan.faults[index];
        self.record(&Event::FaultBegan { fault: fault.id });
        let (node, act, stopped_us) = match &plan.own_faults[&fault.id] {
            OwnFault::Shutdown { node, .. } => return self.begin_shutdown(index, *node),
            OwnFault::Store { node, act, stopped_us } => (*node, act, *stopped_us),
            OwnFault::StallHandler { node, class } => {
                self.node_state(*node).handler_stalls[class.index()] += 1;
                let handler = Queue::Handler(*node, (*class).into());
                self.record_cause(fault.id, |causes, by| causes.hold_to_end(handler, by));
                return true;
            }
        };
        // A lowered budget lasts until the world ends the fault. Any other act ends when the node that it
        // stopped boots again, or immediately if it stopped none.
        let has_planned_end = act.has_duration();
        let stops_node = stopped_us > 0 && self.is_up(node);
        if stops_node {
            if !has_planned_end {
                self.end_fault_at_boot(node, Some(index));
            }
            self.crash_for_fault(index, node, Death::Process, stopped_us);
        }
        self.tamper_with_store(node, fault.id, act);
        if !stops_node && !has_planned_end {
            self.end_fault(index);
        }
        has_planned_end
    }

    /// A store's budget is fixed at boot, so restoring it restarts the node.
    fn restore_budget(&mut self, node: NodeId, fault: FaultId) {
        self.node_state(node).lowered_budget_bytes = None;
        if self.is_up(node) && self.node_state(node).has_low_budget {
            self.record_cause(fault, |causes, by| causes.node_mut(node).stopping = Some(by));
            self.crash_without_downtime(node);
        }
    }

    pub(super) fn end_own_fault(&mut self, index: usize) {
        let plan = Arc::clone(&self.streams().plan);
        match &plan.own_faults[&plan.faults[index].id] {
            OwnFault::Store { node, act: StoreAct::LowerBudget { .. }, .. } => {
                // A second runtime inherits the lowered budget when it starts, so restore its budget too.
                for runtime in plan.nodes.iter().map(|planned| planned.id) {
                    if runtime == *node || self.streams().account_owners.of(runtime) == *node {
                        self.restore_budget(runtime, plan.faults[index].id);
                    }
                }
            }
            OwnFault::Shutdown { node, .. } => self.end_shutdown(index, *node),
            // The fault has ended, so `None` keeps the next boot from ending it again.
            OwnFault::Store { node, .. } => self.end_fault_at_boot(*node, None),
            OwnFault::StallHandler { node, class } => {
                let active_stalls = &mut self.node_state(*node).handler_stalls[class.index()];
                *active_stalls -= 1;
                if *active_stalls == 0 {
                    // Wake the handlers that wait for the end of this class's stall.
                    self.release(*node, *class as u8);
                }
            }
        }
    }

    /// Boots `node` as a second runtime of `original`.
    pub(super) fn begin_second_runtime(&mut self, node: NodeId, original: NodeId) {
        self.copy_durable_data(original, node);
        let first = self.node_state(original);
        let identity = first.identity.clone();
        let lowered_budget_bytes = first.lowered_budget_bytes;
        let second = self.node_state(node);
        second.identity = identity;
        second.lowered_budget_bytes = lowered_budget_bytes;
        second.should_run = true;
        self.record_observed(&Observed::SecondRuntime { node, of: original });
        let now = self.now();
        self.boot_at(now, node);
    }

    /// Stops a second runtime permanently.
    pub(super) fn end_second_runtime(&mut self, node: NodeId) {
        self.node_state(node).should_run = false;
        self.record_stopping(node, super::attacks::SECOND_RUNTIME);
        if self.is_up(node) {
            self.crash_without_downtime(node);
        }
    }

    /// Runs one of the two steps of a restore action. Step 0 (`ordinal`) backs up the node's disk, and
    /// schedules step 1 for the action's planned time. Step 1 restores the backup, and keeps the node down
    /// for `down_us`.
    pub(super) fn back_up_or_restore(&mut self, action: &Action, index: u32, ordinal: u32, down_us: u64) {
        let node = action.node;
        if ordinal == 0 {
            let backup = self.disk(node).clone();
            self.streams_mut().backups.insert(action.id, Box::new(backup));
            self.act_again(SimTime::from_us(action.at_us), index, 1);
        } else if let Some(backup) = self.streams_mut().backups.remove(&action.id) {
            self.restore_disk(node, *backup, down_us);
        }
    }

    /// Performs `act` on the node's store, and records its effects as those of `fault`.
    fn tamper_with_store(&mut self, node: NodeId, fault: FaultId, act: &StoreAct) {
        let budget_bytes = self.streams().plan.config.store_budget_bytes;
        let root = super::node::store_root();
        let network_id = NetworkId(self.streams().plan.config.network_id);
        let name_of = |record: &RecordOf| {
            let origin = self.account_of(record.origin);
            let destination = self.account_of(record.destination);
            let stream = StreamKey { network_id, origin, destination, class: record.class };
            record_name(&storage_key(record.table, &stream))
        };
        let names: Vec<RecordName> = act.records().iter().map(name_of).collect();
        // A rename needs no record at its destination.
        let needed = if let StoreAct::Rename { .. } = act { &names[..1] } else { &names[..] };
        if needed.iter().any(|name| self.disk(node).visible(&record_path(&root, *name)).is_none()) {
            self.faults.ineffective.faults.insert(fault);
        }
        if !self.is_up(node) {
            // The operator remounts a file system that has turned read-only. `prepare_boot` does that, as at
            // a boot.
            self.disk_mut(node).prepare_boot();
        }
        if let StoreAct::LowerBudget { to_bytes } = act {
            self.node_state(node).lowered_budget_bytes = Some(*to_bytes);
            self.record_cause(fault, |causes, by| causes.add_damage(node, None, by));
        }
        self.tamper_with_disk(node, Some(fault), |disk| {
            StoreEditor { disk, root, budget_bytes }.perform(act, &names);
        });
    }
}
