//! Implements [`View`], the invariants' read-only access to the simulated disks and nodes. The trait
//! documents each method.

use super::Audits;
use super::record::NodeRecord;
use crate::invariants::{
    ClockSpan, Effect, Explanation, FileId, FileVersion, LoadedRecord, RecordImage, StoreUse, View,
};
use crate::ledger::effects::journal_reader::JournalReader;
use crate::ledger::effects::{JournalFile, Watermarks};
use crate::ledger::view::{DiskSpace, load_visible_record, load_visible_records};
use crate::outcome::Violation;
use crate::plan::Death;
use crate::sorted::SharedSort;
use crate::units::{Life, NodeId, SimTime};
use crate::world::cluster::Cluster;
use crate::world::disk::{Disk, FileBytes};
use crate::world::links::Links;
use crate::world::nodes::NodeState;
use crate::world::storage::Storage;
use bytes::Bytes;
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::{DiskPath, EntryKind};
use groundhog_engine::store::name::{
    FileName, JOURNAL, JOURNAL_TEMPORARY, is_note, marker_path, record_path, with_record_path,
};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::any::Any;
use std::cell::RefCell;

/// The explanations that invariants have given for their violations.
pub(in crate::world) type Explanations = RefCell<Vec<(Violation, Explanation)>>;

/// A [`View`] of a world's disks and nodes.
pub struct DiskView<'a> {
    disks: &'a [Disk],
    nodes: &'a [NodeState],
    root: &'a DiskPath,
    links: Option<&'a Links>,
    explanations: Option<&'a Explanations>,
}

impl<'a> DiskView<'a> {
    /// Creates a view. `root` is the directory of each node's store.
    pub fn new(disks: &'a [Disk], nodes: &'a [NodeState], root: &'a DiskPath) -> Self {
        Self { disks, nodes, root, links: None, explanations: None }
    }

    /// Takes the parts of a world one by one, so that the ledger can change while it reads them.
    pub(in crate::world) fn of_world(
        storage: &'a Storage,
        nodes: &'a [NodeState],
        links: &'a Links,
        audits: &'a Audits,
    ) -> Self {
        let view = Self::new(storage.disks(), nodes, storage.store_root());
        Self { links: Some(links), explanations: Some(&audits.explanations), ..view }
    }

    /// A view of the nodes alone, which knows no link and keeps no explanation.
    pub(super) fn of_cluster(cluster: Cluster<'a>) -> Self {
        Self::new(cluster.storage.disks(), cluster.nodes, cluster.storage.store_root())
    }

    fn fault_record(&self, node: NodeId) -> Option<&NodeRecord> {
        self.nodes.get(node.index()).map(|state| &state.fault_record)
    }

    fn disk(&self, node: NodeId) -> &Disk {
        &self.disks[node.index()]
    }

    fn path_of(&self, file: FileId<'_>) -> DiskPath {
        match file {
            FileId::Record(name) => record_path(self.root, name),
            FileId::Marker(name) => marker_path(self.root, name),
            FileId::Store => self.root.clone(),
            FileId::Path(path) => path.clone(),
        }
    }

    /// The path of a journal. It is text, because a `DiskPath` costs another allocation on a hot path.
    fn journal_path(&self) -> String {
        match self.root.as_str() {
            "" => JOURNAL.to_owned(),
            root => [root, "/", JOURNAL].concat(),
        }
    }

    /// A record in one content of the node's journal, which is `None` if it is unreadable.
    fn journal_record(&self, node: NodeId, content: Option<&FileBytes>, name: RecordName) -> RecordImage {
        let Some(file) = content.map(FileBytes::as_journal) else { return RecordImage::Torn };
        let (image, _) = match self.fault_record(node) {
            Some(faults) => faults.journal_reader.borrow_mut().read(&file),
            None => JournalReader::default().read(&file),
        };
        image.record(name)
    }

    /// The sorted names of the visible records, and those of the visible markers.
    fn records_and_markers(&self, node: NodeId) -> (Vec<RecordName>, Vec<RecordName>) {
        let mut records = Vec::new();
        let mut markers = Vec::new();
        // Skip the store's directory and the slash after it. The root directory has an empty path and no
        // slash.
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

/// `content` is `None` if the file is missing and `Some(None)` if it is unreadable.
fn to_version(content: Option<Option<Bytes>>) -> FileVersion {
    match content {
        None => FileVersion::Absent,
        Some(None) => FileVersion::Unreadable,
        Some(Some(bytes)) => FileVersion::Content(bytes),
    }
}

fn parse_record(content: Option<Option<Bytes>>) -> RecordImage {
    to_version(content).record()
}

impl View for DiskView<'_> {
    /// Appends the record's generation, which is the number of the batch that wrote it, in each state that a
    /// power failure could leave. `None` means that the record is absent or torn.
    fn surviving_generations(&self, node: NodeId, record: RecordName, into: &mut Vec<Option<u64>>) {
        // This is a hot path, so `with_record_path` is used to save allocations.
        let contents = with_record_path(self.root, record, |path| self.disk(node).possible_contents(path));
        into.extend(contents.iter().map(|content| content.generation()));
    }

    fn surviving_images(&self, node: NodeId, record: RecordName) -> Vec<RecordImage> {
        let disk = self.disk(node);
        let mut images = Vec::new();
        for journal in disk.surviving_files_at(&self.journal_path()) {
            match journal {
                Some(content) => images.push(self.journal_record(node, content.as_ref(), record)),
                None => {
                    let contents = with_record_path(self.root, record, |path| disk.surviving_at(path));
                    images.extend(contents.into_iter().map(parse_record));
                }
            }
        }
        images
    }

    fn surviving_versions(&self, node: NodeId, file: FileId<'_>) -> Vec<FileVersion> {
        self.disk(node).surviving(&self.path_of(file)).into_iter().map(to_version).collect()
    }

    fn visible_image(&self, node: NodeId, record: RecordName) -> RecordImage {
        let disk = self.disk(node);
        match disk.readable_file_at(&self.journal_path()) {
            Some(content) => self.journal_record(node, content, record),
            None => parse_record(with_record_path(self.root, record, |path| disk.readable_at(path))),
        }
    }

    fn visible_records(&self, node: NodeId) -> Vec<(RecordName, bool)> {
        let (records, markers) = self.records_and_markers(node);
        // Both lists are sorted, so one pass finds whether each record has a marker.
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

    fn visible_temporaries(&self, node: NodeId) -> Vec<String> {
        let names = self.disk(node).visible_names(self.root).map(|(path, _)| path.name());
        names.filter(|name| name.ends_with(".tmp") && !is_note(name)).map(str::to_owned).collect()
    }

    fn visible_note(&self, node: NodeId) -> Option<(DiskPath, Bytes)> {
        let mut notes = self.disk(node).visible_names(self.root).filter(|(path, _)| is_note(path.name()));
        let (path, _) = notes.next().filter(|_| notes.next().is_none())?;
        Some((path.clone(), self.disk(node).visible(path)?))
    }

    fn visible_journal(&self, node: NodeId) -> Option<JournalFile> {
        Some(self.disk(node).readable_file_at(&self.journal_path())??.as_journal())
    }

    fn visible_new_journal(&self, node: NodeId) -> Option<JournalFile> {
        Some(self.disk(node).readable_file_at(self.root.join(JOURNAL_TEMPORARY).as_str())??.as_journal())
    }

    fn may_change_journal(&self, node: NodeId) -> bool {
        self.disk(node).surviving_files_at(&self.journal_path()).len() > 1
    }

    fn disk_space(&self, node: NodeId) -> DiskSpace {
        let life = self.nodes[node.index()].life;
        self.disk(node).space(self.root, |path| {
            self.effects_on(node, FileId::Path(path), life).iter().any(|effect| effect.cause.is_unavoidable())
        })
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

    /// Whether the node's current boot is the first since its disk was replaced with a backup.
    fn has_restored_disk(&self, node: NodeId) -> bool {
        self.nodes.get(node.index()).is_some_and(|state| state.first_boot_after_restore == Some(state.life))
    }

    fn effects(&self, node: NodeId, since: Life) -> Vec<Effect> {
        let mut effects: Vec<Effect> =
            self.fault_record(node).into_iter().flat_map(|faults| faults.effects(since)).cloned().collect();
        effects.order_by_key(|effect| effect.number);
        effects
    }

    fn effects_on(&self, node: NodeId, file: FileId<'_>, since: Life) -> Vec<Effect> {
        let Some(faults) = self.fault_record(node) else { return Vec::new() };
        // Return early in the common case that no fault has affected this disk.
        if !self.disk(node).has_effects() {
            return Vec::new();
        }
        let path = self.path_of(file);
        // Combine damage of any age that the file still has with the effects that were logged since the given
        // boot.
        let mut effects = self.disk(node).lasting_effects(&path);
        effects.extend(faults.effects_on(&path, since).cloned());
        effects.order_by_key(|effect| effect.number);
        effects.dedup_by_key(|effect| effect.number);
        // One flush can affect both the journal and the file of an imported record, under the same number.
        if let FileId::Record(name) = file {
            let on_journal = self.effects_on(node, FileId::Path(&self.root.join(JOURNAL)), since);
            effects.extend(on_journal.iter().filter_map(|effect| effect.on_journal_record(name)));
            effects.order_by_key(|effect| effect.number);
        }
        effects
    }

    fn damage_read(&self, node: NodeId, since: Life) -> Vec<Effect> {
        self.fault_record(node).map_or_else(Vec::new, |faults| faults.reads.damage_since(since))
    }

    fn loaded_record(&self, node: NodeId, name: RecordName) -> LoadedRecord {
        // Prefer what the node really read. If no read was recorded, use what it would read now.
        let loaded = self
            .fault_record(node)
            .and_then(|faults| faults.reads.loaded_record(name, self.disk(node), self.root));
        loaded.unwrap_or_else(|| load_visible_record(self, node, name))
    }

    fn loaded_records(&self, node: NodeId) -> Vec<LoadedRecord> {
        // Prefer the names that this boot found when it listed its store.
        let Some(listed) = self.fault_record(node).and_then(|faults| faults.reads.listed_names()) else {
            return load_visible_records(self, node);
        };
        let loaded = listed.into_iter().map(|name| self.loaded_record(node, name));
        // A missing record counts only if its marker shows that it once existed.
        loaded.filter(|record| record.is_marked || record.image != RecordImage::Absent).collect()
    }

    fn has_loaded_incomplete_journal(&self, node: NodeId) -> bool {
        self.fault_record(node).is_some_and(|faults| faults.reads.has_incomplete_journal())
    }

    fn watermarks(&self, node: NodeId) -> Option<Watermarks> {
        Some(self.fault_record(node)?.reads.watermarks)
    }

    fn disk_operations(&self, node: NodeId) -> u64 {
        self.disks.get(node.index()).map_or(0, Disk::operations)
    }

    fn last_crash(&self, node: NodeId) -> Option<(SimTime, Death)> {
        self.fault_record(node)?.last_crash
    }

    fn clock_span(&self, node: NodeId, from: SimTime, to: SimTime) -> ClockSpan {
        self.fault_record(node).map_or_else(ClockSpan::default, |faults| faults.clocks.span(from, to))
    }

    fn delayed_until(&self, from: NodeId, to: NodeId) -> Option<SimTime> {
        let node_delay = |node| self.fault_record(node).and_then(|faults| faults.delays.until());
        let link_delay = self.links.and_then(|links| links.delayed_until(from, to));
        // `None` is less than any time, so this is the latest end of any of the three delays.
        node_delay(from).max(node_delay(to)).max(link_delay)
    }

    fn explain(&self, violation: &Violation, explanation: Explanation) {
        if let Some(explanations) = self.explanations {
            explanations.borrow_mut().push((violation.clone(), explanation));
        }
    }

    /// Asks a ready node for the state that it publishes to invariants, such as its counters.
    fn published_state(&self, node: NodeId) -> Option<Box<dyn Any>> {
        let published_state = self.nodes[node.index()].state_provider.as_ref()?;
        published_state()
    }
}
