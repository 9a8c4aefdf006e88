//! Implements the invariants' read-only view of the simulated disks and nodes.

use super::disk::Disk;
use super::lifecycle::NodeState;
use crate::invariants::{RecordImage, StoreUse, View};
use crate::units::{NodeId, SimTime};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, EntryKind};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{FileName, marker_path, record_path, with_record_path};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::any::Any;

/// The disks of a world, and its nodes.
pub struct DiskView<'a> {
    disks: &'a [Disk],
    nodes: &'a [NodeState],
    root: &'a DiskPath,
}

impl<'a> DiskView<'a> {
    /// A look at these disks, whose stores lie at `root`, and at these nodes.
    pub fn new(disks: &'a [Disk], nodes: &'a [NodeState], root: &'a DiskPath) -> Self {
        Self { disks, nodes, root }
    }

    fn disk(&self, node: NodeId) -> &Disk {
        &self.disks[node.index()]
    }
}

/// What a file holds: `None` where there is none, `Some(None)` where it cannot be read.
fn image_of(content: Option<Option<Bytes>>) -> RecordImage {
    let Some(bytes) = content else { return RecordImage::Absent };
    match bytes.and_then(|bytes| frame::decode(&bytes).ok()) {
        Some(whole) => {
            RecordImage::Whole { generation: whole.header.generation.0, value: whole.record.value }
        }
        None => RecordImage::Torn,
    }
}

impl View for DiskView<'_> {
    fn surviving_generations(&self, node: NodeId, record: RecordName, into: &mut Vec<Option<u64>>) {
        // Asked for every result that is released.
        let found = with_record_path(self.root, record, |path| self.disk(node).certain(path));
        into.extend(found.iter().map(|found| found.generation()));
    }

    fn surviving_images(&self, node: NodeId, record: RecordName) -> Vec<RecordImage> {
        self.disk(node).surviving(&record_path(self.root, record)).into_iter().map(image_of).collect()
    }

    fn visible_image(&self, node: NodeId, record: RecordName) -> RecordImage {
        image_of(self.disk(node).readable(&record_path(self.root, record)))
    }

    fn visible_records(&self, node: NodeId) -> Vec<(RecordName, bool)> {
        let mut records = Vec::new();
        for (path, kind) in self.disk(node).visible_names(self.root) {
            if let (EntryKind::File, FileName::Record(name)) = (kind, FileName::parse(path.name())) {
                let marked = self.disk(node).visible(&marker_path(self.root, name)).is_some();
                records.push((name, marked));
            }
        }
        records.sort_unstable();
        records
    }

    fn visible_orphan_markers(&self, node: NodeId) -> Vec<RecordName> {
        let mut orphans = Vec::new();
        for (path, _) in self.disk(node).visible_names(self.root) {
            if let FileName::Marker(name) = FileName::parse(path.name())
                && self.disk(node).visible(&record_path(self.root, name)).is_none()
            {
                orphans.push(name);
            }
        }
        orphans.sort_unstable();
        orphans
    }

    fn store_use(&self, node: NodeId) -> StoreUse {
        let (records, bytes) = self.disk(node).counted_files();
        StoreUse { records, bytes }
    }

    fn wall_clock(&self, node: NodeId, now: SimTime) -> Option<WallMs> {
        Some(self.nodes.get(node.index())?.clock.wall_now(now))
    }

    fn monotonic_clock(&self, node: NodeId, now: SimTime) -> Option<MonotonicNs> {
        Some(self.nodes.get(node.index())?.clock.monotonic_now(now))
    }

    fn asked(&self, node: NodeId) -> Option<Box<dyn Any>> {
        (self.nodes[node.index()].asked.as_ref()?)()
    }
}
