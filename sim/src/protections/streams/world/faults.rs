//! Faults specific to streams: stalled handlers, tampering with a store, restored backups and second runtimes.
//!
//! Changes to a store are durable immediately, and the engine is not notified. A second runtime shares a node's
//! account and starts from a copy of its durable data, with its own clock, processor and connections.

use super::prelude::*;
use crate::plan::Death;
use crate::protections::streams::workload::rewrites::Rewrite;
use crate::protections::streams::{OwnFault, RecordOf, StoreAct};
use crate::world::disk::Disk;
use groundhog_engine::host::disk::{DiskAnswer, DiskPath, DiskRequest};
use groundhog_engine::host::observe::{BatchNumber, RecordName};
use groundhog_engine::store::name::{marker_path, record_name, record_path};
use groundhog_engine::store::{Record, frame};
use groundhog_engine::streams::record::{RecordError, SHARED_SNAPSHOT_KEY, decode, storage_key};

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
        self.tamper_with_store(node, act, rewrite);
        if !stops && !lasts {
            self.end_fault(index);
        }
        lasts
    }

    /// A store's budget is fixed at boot, so restoring it restarts the node.
    fn restore_budget(&mut self, node: NodeId) {
        self.node_state(node).budget_bytes = None;
        if self.is_up(node) && self.node_state(node).has_low_budget {
            self.die(node, Death::Process, 0);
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

    /// A node boots as a second runtime of another.
    pub(super) fn begin_second_runtime(&mut self, node: NodeId, of: NodeId) {
        let mut copy = self.disk(of).clone();
        copy.power_failure(&mut |_| false);
        copy.heal();
        *self.disk_mut(node) = copy;
        let first = self.node_state(of);
        let identity = first.identity.clone();
        let budget_bytes = first.budget_bytes;
        let second = self.node_state(node);
        second.identity = identity;
        second.budget_bytes = budget_bytes;
        second.belongs = true;
        self.see(&Seen::SecondRuntime { node, of });
        let now = self.now();
        self.boot_at(now, node);
    }

    /// Stops a second runtime permanently.
    pub(super) fn end_second_runtime(&mut self, node: NodeId) {
        self.node_state(node).belongs = false;
        if self.is_up(node) {
            self.die(node, Death::Process, 0);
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

    fn tamper_with_store(&mut self, node: NodeId, act: &StoreAct, rewrite: Option<Rewrite>) {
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
        let paths: Vec<DiskPath> = names.iter().map(|name| record_path(&root, *name)).collect();
        let markers: Vec<DiskPath> = names.iter().map(|name| marker_path(&root, *name)).collect();
        if !self.is_up(node) {
            // The operator remounts a file system that has turned read-only.
            self.disk_mut(node).start_life();
        }
        let mut store = StoreEditor { disk: self.disk_mut(node), root };
        match act {
            // Removing a record without a marker is undetectable. That is what `StoreAct::Clear` is for.
            StoreAct::RemoveRecord { .. } | StoreAct::Rename { .. } | StoreAct::UpperCase { .. }
                if store.disk.visible(&markers[0]).is_none() => {}
            StoreAct::RemoveRecord { .. } => store.remove(&paths[0]),
            StoreAct::RemoveMarker { .. } => store.remove(&markers[0]),
            StoreAct::Rename { .. } => store.rename(&paths[0], &paths[1]),
            StoreAct::UpperCase { .. } => {
                let upper = store.root.join(&names[0].to_string().to_uppercase());
                store.rename(&paths[0], &upper);
            }
            StoreAct::Swap { .. } => {
                if paths.iter().all(|path| store.disk.visible(path).is_some()) {
                    let between = store.root.join("swapped");
                    store.rename(&paths[0], &between);
                    store.rename(&paths[1], &paths[0]);
                    store.rename(&between, &paths[1]);
                }
            }
            StoreAct::Truncate { to_bytes, .. } => {
                if let Some(whole) = store.disk.visible(&paths[0]).filter(|whole| !whole.is_empty()) {
                    store.write(&paths[0], whole.slice(..(*to_bytes as usize).min(whole.len() - 1)));
                }
            }
            StoreAct::FlipBit { bit, .. } => drop(store.disk.flip_bit(&paths[0], u64::from(*bit))),
            StoreAct::Unreadable { sector, .. } => drop(store.disk.break_sector(&paths[0], *sector)),
            StoreAct::RemoveStore => store.remove_all(),
            StoreAct::LowerBudget { to_bytes } => self.node_state(node).budget_bytes = Some(*to_bytes),
            StoreAct::Clear { .. } => {
                store.remove(&markers[0]);
                store.remove(&paths[0]);
            }
            StoreAct::WithoutCharge { .. } => {
                store.replace_value(&paths[0], budget_bytes, |value| match rewrite {
                    Some(rewrite) => rewrite.apply(value),
                    None => without_charge(value),
                })
            }
            // An older build made its directory durable before it wrote anything there, and an open relies on that.
            StoreAct::SharedSnapshot if store.disk.surviving(&store.root).contains(&None) => {}
            StoreAct::SharedSnapshot => {
                let value = Bytes::from_static(b"all streams");
                let record = Record { storage_key: SHARED_SNAPSHOT_KEY.into(), value };
                let path = record_path(&store.root, record_name(SHARED_SNAPSHOT_KEY));
                store.write_within(
                    budget_bytes,
                    &path,
                    frame::encode(BatchNumber(1), BatchNumber(0), &record),
                );
            }
        }
    }
}

/// Converts a record to the older format, which ends before the charge.
fn without_charge(value: &[u8]) -> Option<Vec<u8>> {
    let is_older = |end: &usize| decode(&value[..*end]) == Err(RecordError::WithoutCharge);
    let end = (1..value.len()).rev().find(is_older)?;
    Some(value[..end].to_vec())
}

/// Modifies a store directly, as an operator would.
struct StoreEditor<'a> {
    disk: &'a mut Disk,
    root: DiskPath,
}

impl StoreEditor<'_> {
    /// Ignores errors, because the target may not exist.
    fn apply(&mut self, request: DiskRequest) -> Option<DiskAnswer> {
        self.disk.apply(&request, None).ok()
    }

    fn flush(&mut self) {
        self.apply(DiskRequest::FlushDirectory { path: self.root.clone() });
    }

    fn remove(&mut self, path: &DiskPath) {
        self.apply(DiskRequest::Remove { path: path.clone() });
        self.flush();
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) {
        self.apply(DiskRequest::Rename { from: from.clone(), to: to.clone() });
        self.flush();
    }

    /// Creates or overwrites a file.
    fn write(&mut self, path: &DiskPath, bytes: Bytes) {
        let created = self.apply(DiskRequest::Create { path: path.clone() });
        let Some(DiskAnswer::File(file)) = created else { return };
        self.apply(DiskRequest::Write { file, offset: 0, bytes });
        self.apply(DiskRequest::Flush { file });
        self.disk.close(file);
        self.flush();
    }

    /// Writes a file, unless the store would outgrow its budget and never open again.
    fn write_within(&mut self, budget_bytes: u64, path: &DiskPath, bytes: Bytes) {
        let old_bytes = self.disk.visible(path).map_or(0, |old| old.len() as u64);
        let (_, used_bytes) = self.disk.counted_files();
        if bytes.len() as u64 <= old_bytes + budget_bytes.saturating_sub(used_bytes) {
            self.write(path, bytes);
        }
    }

    /// Replaces the value in an intact file.
    fn replace_value(
        &mut self,
        path: &DiskPath,
        budget_bytes: u64,
        edit: impl FnOnce(&[u8]) -> Option<Vec<u8>>,
    ) {
        let Some(old) = self.disk.visible(path) else { return };
        let Ok(frame::Frame { header, record }) = frame::decode(&old) else { return };
        let Some(value) = edit(&record.value) else { return };
        let new = frame::encode(header.generation, header.durable, &Record { value: value.into(), ..record });
        self.write_within(budget_bytes, path, new);
    }

    fn remove_all(&mut self) {
        let files = self.disk.visible_names(&self.root).map(|(path, _)| path.clone());
        for path in files.collect::<Vec<_>>() {
            self.apply(DiskRequest::Remove { path });
        }
        self.flush();
        self.apply(DiskRequest::RemoveDirectory { path: self.root.clone() });
        if let Some(path) = self.root.parent() {
            self.apply(DiskRequest::FlushDirectory { path });
        }
    }
}
