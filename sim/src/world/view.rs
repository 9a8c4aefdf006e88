//! Implements the invariants' read-only view of the simulated disks and nodes.

use super::disk::Disk;
use super::lifecycle::NodeState;
use super::record::{LinkDelays, NodeRecord};
use crate::invariants::{
    ClockSpan, Effect, Explanation, FileId, FileVersion, LoadedRecord, RecordImage, StoreUse, View,
};
use crate::ledger::view::{load_visible_record, load_visible_records};
use crate::outcome::Violation;
use crate::plan::Death;
use crate::units::{Life, NodeId, SimTime};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskPath, EntryKind};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::{FileName, marker_path, record_path, with_record_path};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::any::Any;
use std::cell::RefCell;

/// The explanations that invariants have given for their violations.
pub(super) type Explanations = RefCell<Vec<(Violation, Explanation)>>;

/// A [`View`] of a world's disks and nodes.
pub struct DiskView<'a> {
    disks: &'a [Disk],
    nodes: &'a [NodeState],
    root: &'a DiskPath,
    link_delays: Option<&'a LinkDelays>,
    explanations: Option<&'a Explanations>,
}

impl<'a> DiskView<'a> {
    /// Creates a view. `root` is the directory of each node's store.
    pub fn new(disks: &'a [Disk], nodes: &'a [NodeState], root: &'a DiskPath) -> Self {
        Self { disks, nodes, root, link_delays: None, explanations: None }
    }

    /// Adds the parts of the fault record that belong to no single node.
    pub(super) const fn with_record(
        self,
        link_delays: &'a LinkDelays,
        explanations: &'a Explanations,
    ) -> Self {
        Self { link_delays: Some(link_delays), explanations: Some(explanations), ..self }
    }

    fn record(&self, node: NodeId) -> Option<&NodeRecord> {
        self.nodes.get(node.index()).map(|state| &state.record)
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

/// Parses a file as a record. `content` is `None` if the file is missing and `Some(None)` if it is
/// unreadable.
fn image_of(content: Option<Option<Bytes>>) -> RecordImage {
    content
        .map_or(FileVersion::Absent, |readable| {
            readable.map_or(FileVersion::Unreadable, FileVersion::Content)
        })
        .record()
}

impl View for DiskView<'_> {
    fn surviving_generations(&self, node: NodeId, record: RecordName, into: &mut Vec<Option<u64>>) {
        // This is a hot path: it runs for every released result.
        let found = with_record_path(self.root, record, |path| self.disk(node).possible_contents(path));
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

    fn effects(&self, node: NodeId, since: Life) -> Vec<Effect> {
        let mut effects: Vec<Effect> =
            self.record(node).into_iter().flat_map(|record| record.effects(since)).cloned().collect();
        effects.sort_by_key(|effect| effect.number);
        effects
    }

    fn effects_on(&self, node: NodeId, file: FileId<'_>, since: Life) -> Vec<Effect> {
        let Some(record) = self.record(node) else { return Vec::new() };
        if !self.disk(node).has_effects() {
            return Vec::new();
        }
        let path = match file {
            FileId::Record(name) => record_path(self.root, name),
            FileId::Marker(name) => marker_path(self.root, name),
            FileId::Store => self.root.clone(),
            FileId::Path(path) => path.clone(),
        };
        let mut effects = self.disk(node).lasting_effects(&path);
        effects.extend(record.effects_on(&path, since).cloned());
        effects.sort_by_key(|effect| effect.number);
        effects.dedup_by_key(|effect| effect.number);
        effects
    }

    fn damage_read(&self, node: NodeId, since: Life) -> Vec<Effect> {
        self.record(node).map_or_else(Vec::new, |record| record.reads.damage(since))
    }

    fn loaded_record(&self, node: NodeId, name: RecordName) -> LoadedRecord {
        let loaded =
            self.record(node).and_then(|record| record.reads.loaded(name, self.disk(node), self.root));
        loaded.unwrap_or_else(|| load_visible_record(self, node, name))
    }

    fn loaded_records(&self, node: NodeId) -> Vec<LoadedRecord> {
        let Some(listed) = self.record(node).and_then(|record| record.reads.listed()) else {
            return load_visible_records(self, node);
        };
        let loaded = listed.map(|name| self.loaded_record(node, name));
        loaded.filter(|record| record.is_marked || record.image != RecordImage::Absent).collect()
    }

    fn disk_operations(&self, node: NodeId) -> u64 {
        self.disks.get(node.index()).map_or(0, Disk::operations)
    }

    fn last_crash(&self, node: NodeId) -> Option<(SimTime, Death)> {
        self.record(node)?.last_crash
    }

    fn clock_span(&self, node: NodeId, from: SimTime, to: SimTime) -> ClockSpan {
        self.record(node).map_or_else(ClockSpan::default, |record| record.clocks.span(from, to))
    }

    fn delayed_until(&self, from: NodeId, to: NodeId) -> Option<SimTime> {
        let of_node = |node| self.record(node).and_then(|record| record.delays.until());
        of_node(from).max(of_node(to)).max(self.link_delays.and_then(|delays| delays.until(from, to)))
    }

    fn explain(&self, violation: &Violation, explanation: Explanation) {
        if let Some(explanations) = self.explanations {
            explanations.borrow_mut().push((violation.clone(), explanation));
        }
    }

    fn asked(&self, node: NodeId) -> Option<Box<dyn Any>> {
        (self.nodes[node.index()].asked.as_ref()?)()
    }
}
