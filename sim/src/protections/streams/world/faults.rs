//! Faults specific to streams: stalled handlers, tampering with a store, restored backups and second runtimes.
//!
//! Changes to a store are durable immediately, and the engine is not notified. A second runtime shares a node's
//! account and starts from a copy of its durable data, with its own clock, processor and connections.

use super::prelude::*;
use super::store_editor::StoreEditor;
use crate::plan::Death;
use crate::protections::streams::workload::rewrites::Rewrite;
use crate::protections::streams::{OwnFault, RecordOf, StoreAct};
use crate::units::FaultId;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::record_name;
use groundhog_engine::streams::record::storage_key;

impl StreamsWorld<'_> {
    /// Starts a fault, stopping the node first if the plan says so. Returns whether the world must schedule its end.
    pub(super) fn begin_own_fault(&mut self, index: usize) -> bool {
        let plan = Arc::clone(&self.streams().plan);
        let fault = &plan.faults[index];
        self.record(&Event::FaultBegan { fault: fault.id });
        let (node, act, stopped_us) = match plan.own(fault).expect("the plan was checked") {
            OwnFault::Store { node, act, stopped_us } => (*node, act, *stopped_us),
            OwnFault::StallHandler { node, class } => {
                self.node_state(*node).stalls[class.index()] += 1;
                return true;
            }
        };
        let lasts = matches!(act, StoreAct::LowerBudget { .. });
        let stops = stopped_us > 0 && self.is_up(node);
        if stops {
            if !lasts {
                self.end_fault_at_boot(node, Some(index));
            }
            self.crash_for_fault(index, node, Death::Process, stopped_us);
        }
        let rewrite = Rewrite::of(&fault.kind).expect("the plan was checked").map(|(rewrite, _)| rewrite);
        self.tamper_with_store(node, fault.id, act, rewrite);
        if !stops && !lasts {
            self.end_fault(index);
        }
        lasts
    }

    /// A store's budget is fixed at boot, so restoring it restarts the node.
    fn restore_budget(&mut self, node: NodeId) {
        self.node_state(node).budget_bytes = None;
        if self.is_up(node) && self.node_state(node).has_low_budget {
            self.crash_and_reboot(node, Death::Process, 0);
        }
    }

    pub(super) fn end_own_fault(&mut self, index: usize) {
        let plan = Arc::clone(&self.streams().plan);
        match plan.own(&plan.faults[index]).expect("the plan was checked") {
            OwnFault::Store { node, act: StoreAct::LowerBudget { .. }, .. } => {
                // A second runtime inherits the lowered budget when it starts.
                let accounts = plan.accounts();
                for runtime in plan.nodes.iter().map(|planned| planned.id) {
                    if runtime == *node || accounts.of(runtime) == *node {
                        self.restore_budget(runtime);
                    }
                }
            }
            OwnFault::Store { node, .. } => self.end_fault_at_boot(*node, None),
            OwnFault::StallHandler { node, class } => {
                let stalls = &mut self.node_state(*node).stalls[class.index()];
                *stalls -= 1;
                if *stalls == 0 {
                    self.release(*node, *class as u8);
                }
            }
        }
    }

    /// Boots `node` as a second runtime of `of`.
    pub(super) fn begin_second_runtime(&mut self, node: NodeId, of: NodeId) {
        self.copy_durable_data(of, node);
        let first = self.node_state(of);
        let identity = first.identity.clone();
        let budget_bytes = first.budget_bytes;
        let second = self.node_state(node);
        second.identity = identity;
        second.budget_bytes = budget_bytes;
        second.belongs = true;
        self.see(&Observed::SecondRuntime { node, of });
        let now = self.now();
        self.boot_at(now, node);
    }

    /// Stops a second runtime permanently.
    pub(super) fn end_second_runtime(&mut self, node: NodeId) {
        self.node_state(node).belongs = false;
        if self.is_up(node) {
            self.crash_and_reboot(node, Death::Process, 0);
        }
    }

    /// Takes a backup at ordinal 0 and restores it at ordinal 1.
    pub(super) fn put_back(&mut self, action: &Action, index: u32, ordinal: u32, down_us: u64) {
        let node = action.node;
        if ordinal == 0 {
            let copy = self.disk(node).clone();
            self.streams_mut().backups.insert(action.id, Box::new(copy));
            self.act_again(SimTime::from_us(action.at_us), index, 1);
        } else if let Some(copy) = self.streams_mut().backups.remove(&action.id) {
            self.restore_disk(node, *copy, down_us);
        }
    }

    fn tamper_with_store(&mut self, node: NodeId, fault: FaultId, act: &StoreAct, rewrite: Option<Rewrite>) {
        let budget_bytes = self.streams().plan.config.store_budget_bytes;
        let root = super::node::store_root();
        let network_id = NetworkId(self.streams().plan.config.network_id);
        let name = |of: &RecordOf| {
            let origin = self.did(of.origin);
            let destination = self.did(of.destination);
            let stream = StreamKey { network_id, origin, destination, class: of.class };
            record_name(&storage_key(of.table, &stream))
        };
        let names: Vec<RecordName> = act.records().iter().map(name).collect();
        if !self.is_up(node) {
            // The operator remounts a file system that has turned read-only.
            self.disk_mut(node).start_life();
        }
        if let StoreAct::LowerBudget { to_bytes } = act {
            self.node_state(node).budget_bytes = Some(*to_bytes);
        }
        self.tamper_with_disk(node, Some(fault), |disk| {
            StoreEditor { disk, root, budget_bytes }.perform(act, &names, rewrite);
        });
    }
}
