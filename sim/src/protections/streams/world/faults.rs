//! What is done to nodes from outside that only streams know: stalls of a class's handlers, acts on a node's store, between
//! two of its lives or while it runs, and copies of its disk: backups that are put back, and second runtimes, started beside
//! a node under the same account.
//!
//! Promise: what is done to a store is durable at once, as by somebody who flushes what he did; the engine is told nothing.
//! A second runtime has what was durable at its time and nothing else; neither runtime knows of the other, and each has a
//! clock, a processor and connections of its own.

use super::prelude::*;
use crate::plan::Death;
use crate::protections::streams::{OwnFault, RecordOf, StoreAct};
use crate::world::completions::SlotKey;
use crate::world::disk::Disk;
use groundhog_engine::host::disk::{DiskAnswer, DiskPath, DiskRequest};
use groundhog_engine::host::observe::{BatchNumber, RecordName};
use groundhog_engine::store::name::{marker_path, record_name, record_path};
use groundhog_engine::store::{Record, frame};
use groundhog_engine::streams::record::{RecordError, SHARED_SNAPSHOT_KEY, decode, storage_key};

impl World {
    /// A fault takes effect, and is told; whether the world is to end it. For an act on a store the node is stopped first
    /// where the plan says so.
    pub(super) fn begin_own_fault(&mut self, index: usize) -> bool {
        let plan = Arc::clone(&self.streams().plan);
        let fault = &plan.faults[index];
        self.record(&Event::FaultBegan { fault: fault.id });
        let (node, act, stopped_us) = match plan.own(fault).expect("the plan was checked") {
            OwnFault::Store { node, act, stopped_us } => (*node, act, *stopped_us),
            OwnFault::StallHandler { node, class } => {
                self.of_node(*node).stalls[class.index()] += 1;
                return true;
            }
        };
        let lasts = matches!(act, StoreAct::LowerBudget { .. });
        let stops = stopped_us > 0 && self.is_up(node);
        if stops {
            if !lasts {
                self.node(node).down_for = Some(index);
            }
            let survival = self.survival(index, node);
            self.end_life(Death::Process, stopped_us, survival);
        }
        self.do_to_store(node, act);
        if !stops && !lasts {
            self.end_fault(index);
        }
        lasts
    }

    /// A fault's time is over. What is left of an act on a store that lasts is undone: a budget holds from open to end of a
    /// life, and who raises it starts the node again.
    pub(super) fn end_own_fault(&mut self, index: usize) {
        let plan = Arc::clone(&self.streams().plan);
        match plan.own(&plan.faults[index]).expect("the plan was checked") {
            OwnFault::Store { node, act: StoreAct::LowerBudget { .. }, .. } => {
                self.of_node(*node).budget_bytes = None;
                if self.is_up(*node) && self.of_node(*node).has_low_budget {
                    self.die(*node, Death::Process, 0);
                }
            }
            OwnFault::Store { node, .. } => self.node(*node).down_for = None,
            OwnFault::StallHandler { node, class } => {
                let stalls = &mut self.of_node(*node).stalls[class.index()];
                *stalls -= 1;
                if *stalls == 0 {
                    self.release(*node, *class as u8);
                }
            }
        }
    }

    /// Waits until no stall of the class's handler is on.
    pub(super) fn start_stall(&mut self, node: NodeId, life: Life, class: Class) -> Option<SlotKey> {
        if self.is_alive(node, life) && self.of_node(node).stalls[class.index()] == 0 {
            return self.start_busy(node, life, 0);
        }
        self.wait_for_release(node, life, class as u8)
    }

    /// A node boots as a second runtime of another.
    pub(super) fn begin_second_runtime(&mut self, node: NodeId, of: NodeId) {
        let mut copy = self.disks[of.index()].clone();
        copy.power_failure(&mut |_| false);
        copy.heal();
        self.disks[node.index()] = copy;
        self.disk_changed_unasked();
        let first = self.of_node(of);
        let (identity, budget_bytes) = (first.identity.clone(), first.budget_bytes);
        let second = self.of_node(node);
        (second.identity, second.budget_bytes) = (identity, budget_bytes);
        second.belongs = true;
        self.see(&Seen::SecondRuntime { node, of });
        let now = self.now();
        self.boot_at(now, node);
    }

    /// It ends.
    pub(super) fn end_second_runtime(&mut self, node: NodeId) {
        self.of_node(node).belongs = false;
        if self.is_up(node) {
            self.die(node, Death::Process, 0);
        }
    }

    /// A copy of a node's disk is taken, and then put back.
    pub(super) fn put_back(&mut self, action: &Action, index: u32, ordinal: u32, down_us: u64) {
        let node = action.node;
        if ordinal == 0 {
            let copy = self.disks[node.index()].clone();
            self.streams_mut().backups.insert(action.id, Box::new(copy));
            self.act_again(SimTime::from_us(action.at_us), index, 1);
        } else if let Some(copy) = self.streams_mut().backups.remove(&action.id) {
            self.restore_disk(node, *copy, down_us);
        }
    }

    fn do_to_store(&mut self, node: NodeId, act: &StoreAct) {
        let (root, network_id) = (self.store_root.clone(), NetworkId(self.streams().plan.config.network_id));
        let name = |of: &RecordOf| {
            let (origin, destination) = (self.did(of.origin), self.did(of.destination));
            let stream = StreamKey { network_id, origin, destination, class: of.class };
            record_name(&storage_key(of.table, &stream))
        };
        let names: Vec<RecordName> = act.records().iter().map(name).collect();
        let paths: Vec<DiskPath> = names.iter().map(|name| record_path(&root, *name)).collect();
        let markers: Vec<DiskPath> = names.iter().map(|name| marker_path(&root, *name)).collect();
        if !self.is_up(node) {
            // The operator remounts a file system that has turned read-only.
            self.disks[node.index()].start_life();
        }
        let mut store = Hands { disk: &mut self.disks[node.index()], root };
        match act {
            // A record that is not marked yet leaves nothing behind that could tell of it: to take it away is to clear its
            // stream, which is another act.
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
            StoreAct::LowerBudget { to_bytes } => self.of_node(node).budget_bytes = Some(*to_bytes),
            StoreAct::Clear { .. } => {
                store.remove(&markers[0]);
                store.remove(&paths[0]);
            }
            StoreAct::WithoutCharge { .. } => {
                let whole = store.disk.visible(&paths[0]).and_then(|bytes| frame::decode(&bytes).ok());
                if let Some(older) = whole.and_then(without_charge) {
                    store.write(&paths[0], older);
                }
            }
            StoreAct::SharedSnapshot => {
                let value = Bytes::from_static(b"all streams");
                let record = Record { storage_key: SHARED_SNAPSHOT_KEY.into(), value };
                let path = record_path(&store.root, record_name(SHARED_SNAPSHOT_KEY));
                store.write(&path, frame::encode(BatchNumber(1), BatchNumber(0), &record));
            }
        }
        self.disk_changed_unasked();
    }
}

/// The record of a build before streams were charged ends where the charge begins.
fn without_charge(frame::Frame { header, record }: frame::Frame) -> Option<Bytes> {
    let Record { storage_key, value } = record;
    let is_older = |end: &usize| decode(&value[..*end]) == Err(RecordError::WithoutCharge);
    let end = (1..value.len()).rev().find(is_older)?;
    let older = Record { storage_key, value: value.slice(..end) };
    Some(frame::encode(header.generation, header.durable, &older))
}

/// Somebody at a disk who is no engine.
struct Hands<'a> {
    disk: &'a mut Disk,
    root: DiskPath,
}

impl Hands<'_> {
    /// One that fails has done nothing: what it was to be done to is not there.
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

    /// A whole new content, in a file that is there.
    fn write(&mut self, path: &DiskPath, bytes: Bytes) {
        let created = self.apply(DiskRequest::Create { path: path.clone() });
        let Some(DiskAnswer::File(file)) = created else { return };
        self.apply(DiskRequest::Write { file, offset: 0, bytes });
        self.apply(DiskRequest::Flush { file });
        self.disk.close(file);
        self.flush();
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
