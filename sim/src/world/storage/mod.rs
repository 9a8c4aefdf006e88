//! The disks of all nodes, and the operations in flight on them.

pub(super) mod faults;
pub(super) mod footprint;
pub(super) mod second_errors;
pub(super) mod survival;
mod timing;

use super::DATA_DIRECTORY;
use super::completions::Slots;
use super::disk::{Disk, DiskConfig};
use super::disk_calls::DiskCallMeta;
use self::timing::DiskQueues;
use crate::plan::Plan;
use crate::sorted::SortedMap;
use crate::units::NodeId;
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskPath};
use groundhog_engine::store::frame;
use groundhog_engine::store::name::FileName;

pub(super) struct Storage {
    pub disks: Vec<Disk>,
    /// The directory of the record store on each disk.
    pub store_root: DiskPath,
    /// The operations in flight, and the results that their tasks have not collected yet.
    pub calls: Slots<DiskCallMeta, Result<DiskAnswer, DiskError>>,
    pub queues: SortedMap<NodeId, DiskQueues>,
    pub latest_large_write: Bytes,
    /// Whether the operations of a node that is not ready yet take practically no time.
    pub has_instant_boots: bool,
}

impl Storage {
    pub fn new(plan: &Plan, store_root: DiskPath) -> Self {
        Self {
            disks: plan.nodes.iter().map(|_| new_disk(plan, &store_root)).collect(),
            store_root,
            calls: Slots::default(),
            queues: SortedMap::new(),
            latest_large_write: Bytes::new(),
            has_instant_boots: plan.protection.has_instant_boots(plan),
        }
    }
}

/// A node's disk before its first boot.
pub(super) fn new_disk(plan: &Plan, store_root: &DiskPath) -> Disk {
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
    if let Some(model) = plan.disk_model() {
        disk.set_model(model, plan.seed);
    }
    disk.set_crash_model(plan.crash_model());
    if plan.profile.disk_ignores_case {
        disk.ignore_case();
    }
    disk
}
