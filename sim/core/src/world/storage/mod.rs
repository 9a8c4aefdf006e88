//! The disks of all nodes, the calls in flight on them, and the faults that strike those calls.
//!
//! [`Storage`] records no events and crashes no node. It returns what has happened, and the world acts on that in
//! `disk_calls`. One disk, without time, is a [`Disk`].

mod calls;
mod faults;
mod footprint;
mod second_errors;
mod survival;
#[cfg(test)]
mod tests;
mod timing;

pub(super) use calls::DiskCall;
pub use faults::CallErrors;
pub(super) use faults::Strikes;
pub(super) use survival::Survival;
pub(super) use timing::ServiceContext;

use self::faults::ActiveDiskFault;
use self::second_errors::WaitingErrors;
use self::timing::DiskQueues;
use super::DATA_DIRECTORY;
use super::completions::Slots;
use super::disk::{Disk, DiskConfig};
use crate::outcome::FaultSpan;
use crate::plan::Plan;
use crate::sorted::SortedMap;
use crate::units::NodeId;
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskPath};
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{FileName, JOURNAL_TEMPORARY};
use std::sync::Arc;

pub(super) struct Storage {
    plan: Arc<Plan>,
    disks: Vec<Disk>,
    store_root: DiskPath,
    /// The calls in flight, and the results that their tasks have not collected yet.
    calls: Slots<DiskCall, Result<DiskAnswer, DiskError>>,
    queues: SortedMap<NodeId, DiskQueues>,
    /// By node.
    active_faults: Vec<Vec<ActiveDiskFault>>,
    /// By node.
    waiting_errors: Vec<WaitingErrors>,
    /// The [second errors](second_errors) that have struck.
    second_errors: Vec<FaultSpan>,
    footprints: footprint::Footprints,
    latest_large_write: Bytes,
    /// Whether the calls of a node that is not ready yet take practically no time.
    has_instant_boots: bool,
}

impl Storage {
    pub fn new(plan: &Arc<Plan>, store_root: DiskPath) -> Self {
        Self {
            plan: Arc::clone(plan),
            disks: plan.nodes.iter().map(|node| new_disk(plan, node.id, &store_root)).collect(),
            store_root,
            calls: Slots::default(),
            queues: SortedMap::new(),
            active_faults: plan.nodes.iter().map(|_| Vec::new()).collect(),
            waiting_errors: plan.nodes.iter().map(|_| WaitingErrors::default()).collect(),
            second_errors: Vec::new(),
            footprints: footprint::Footprints::default(),
            latest_large_write: Bytes::new(),
            has_instant_boots: plan.protection.has_instant_boots(plan),
        }
    }

    pub fn disks(&self) -> &[Disk] {
        &self.disks
    }

    pub fn disk(&self, node: NodeId) -> &Disk {
        &self.disks[node.index()]
    }

    pub fn disk_mut(&mut self, node: NodeId) -> &mut Disk {
        &mut self.disks[node.index()]
    }

    /// The directory of the record store on each disk.
    pub const fn store_root(&self) -> &DiskPath {
        &self.store_root
    }

    /// Whether a path is one of the store's temporary files, which the next boot deletes without reading.
    pub fn is_temporary_file(&self, path: &DiskPath) -> bool {
        let text = path.as_str();
        let is_in_store = text.rfind('/').is_some_and(|slash| text[..slash] == *self.store_root.as_str());
        let name = path.name();
        is_in_store && (name == JOURNAL_TEMPORARY || matches!(FileName::parse(name), FileName::Temporary(_)))
    }
}

/// A node's disk before its first boot.
fn new_disk(plan: &Plan, node: NodeId, store_root: &DiskPath) -> Disk {
    let capacity = plan.profile.disk_capacity_bytes;
    let mut disk = Disk::new(DiskConfig {
        profile: plan.profile.disk,
        capacity_bytes: (capacity > 0).then_some(capacity),
        directories: vec![DiskPath::new(DATA_DIRECTORY)],
        // The disk labels each version of a file with this tag: the version number in a record's header.
        tag: |bytes| frame::check(bytes).ok().map(|header| header.generation.0),
    });
    // Count the records of the store for its metrics.
    disk.count_files(store_root.clone(), |name| matches!(FileName::parse(name), FileName::Record(_)));
    if let Some(model) = plan.machine(node).disk_model {
        disk.set_model(model, plan.seed);
    }
    disk.legacy = plan.crashes.legacy;
    if plan.profile.disk_ignores_case {
        disk.ignore_case();
    }
    disk
}
