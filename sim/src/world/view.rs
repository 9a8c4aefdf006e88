//! Implements the invariants' read-only view of the simulated disks and nodes.

use super::disk::Disk;
use super::lifecycle::NodeState;
use crate::invariants::{RecordImage, StoreUse, View};
use crate::units::{NodeId, SimTime};
use bytes::{Buf, Bytes};
use groundhog_engine::host::disk::{DiskPath, EntryKind};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{FileName, with_record_path};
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

    /// The sorted names of the visible records, and those of the visible markers.
    fn records_and_markers(&self, node: NodeId) -> (Vec<RecordName>, Vec<RecordName>) {
        let mut records = Vec::new();
        let mut markers = Vec::new();
        let name_offset = self.root.as_str().len() + usize::from(!self.root.as_str().is_empty());
        for (path, kind) in self.disk(node).visible_names(self.root) {
            match (kind, FileName::parse(&path.as_str()[name_offset..])) {
                (EntryKind::File, FileName::Record(name)) => records.push(name),
                (EntryKind::File, FileName::Marker(name)) => markers.push(name),
                _ => {}
            }
        }
        records.sort_unstable();
        markers.sort_unstable();
        (records, markers)
    }
}

/// What a file holds: `None` where there is none, `Some(None)` where it cannot be read.
fn image_of(content: Option<Option<Bytes>>) -> RecordImage {
    let Some(readable) = content else { return RecordImage::Absent };
    let Some(mut bytes) = readable else { return RecordImage::Torn };
    let Ok((header, _, value)) = frame::split(&bytes) else { return RecordImage::Torn };
    bytes.advance(bytes.len() - value.len());
    RecordImage::Whole { generation: header.generation.0, value: bytes }
}

impl View for DiskView<'_> {
    fn surviving_generations(&self, node: NodeId, record: RecordName, into: &mut Vec<Option<u64>>) {
        // Asked for every result that is released.
        let found = with_record_path(self.root, record, |path| self.disk(node).certain(path));
        into.extend(found.iter().map(|found| found.generation()));
    }

    fn surviving_images(&self, node: NodeId, record: RecordName) -> Vec<RecordImage> {
        let contents = with_record_path(self.root, record, |path| self.disk(node).surviving_at(path));
        contents.into_iter().map(image_of).collect()
    }

    fn visible_image(&self, node: NodeId, record: RecordName) -> RecordImage {
        image_of(with_record_path(self.root, record, |path| self.disk(node).readable_at(path)))
    }

    fn visible_records(&self, node: NodeId) -> Vec<(RecordName, bool)> {
        let (records, markers) = self.records_and_markers(node);
        let mut markers = markers.into_iter().peekable();
        let with_marker = |record| {
            while markers.next_if(|marker| *marker < record).is_some() {}
            (record, markers.peek() == Some(&record))
        };
        records.into_iter().map(with_marker).collect()
    }

    fn visible_orphan_markers(&self, node: NodeId) -> Vec<RecordName> {
        let (records, mut markers) = self.records_and_markers(node);
        markers.retain(|marker| records.binary_search(marker).is_err());
        markers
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

    fn has_restored_disk(&self, node: NodeId) -> bool {
        self.nodes.get(node.index()).is_some_and(|state| state.restored_for == Some(state.life))
    }

    fn asked(&self, node: NodeId) -> Option<Box<dyn Any>> {
        (self.nodes[node.index()].asked.as_ref()?)()
    }
}
