//! Records what a node read from its disk, and which damage it encountered.

use crate::ledger::effects::{Effect, FileVersion, LoadedRecord};
use crate::plan::DiskOperation;
use crate::units::{Life, NodeId};
use crate::world::World;
use crate::world::disk::{Disk, Request, kept};
use crate::world::lifecycle::Status;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskPath};
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::{FileName, with_record_path};
use std::collections::BTreeMap;

/// One record in the latest listing of the store.
#[derive(Debug, Default)]
struct ListedRecord {
    is_marked: bool,
    /// The version that was read and the damage that it had, once the boot has tried to read it.
    read: Option<(FileVersion, Vec<Effect>)>,
}

#[derive(Debug, Default)]
pub(in crate::world) struct Reads {
    /// The store as the current boot found it. `None` until the boot lists it.
    store: Option<BTreeMap<RecordName, ListedRecord>>,
    /// Each unavoidable effect that a read has met, by number, with the latest boot that met it.
    damage: BTreeMap<u64, (Life, Effect)>,
}

impl Reads {
    pub fn start_boot(&mut self) {
        self.store = None;
    }

    pub fn damage(&self, since: Life) -> Vec<Effect> {
        let recent = self.damage.values().filter(|(life, _)| *life >= since);
        recent.map(|(_, effect)| effect.clone()).collect()
    }

    /// The records and markers that the boot has listed. `None` if it has not listed its store.
    pub fn listed(&self) -> Option<impl Iterator<Item = RecordName>> {
        Some(self.store.as_ref()?.keys().copied())
    }

    /// `None` if the boot has not listed its store.
    pub fn loaded(&self, name: RecordName, disk: &Disk, root: &DiskPath) -> Option<LoadedRecord> {
        Some(match self.store.as_ref()?.get(&name) {
            None => LoadedRecord::read(name, &FileVersion::Absent, false, &[]),
            Some(ListedRecord { is_marked, read: Some((version, damage)) }) => {
                LoadedRecord::read(name, version, *is_marked, damage)
            }
            // A boot that skips a record is judged by what it should have read.
            Some(ListedRecord { is_marked, read: None }) => {
                let version = with_record_path(root, name, |path| disk.version_at(path));
                LoadedRecord::read(name, &version, *is_marked, &[])
            }
        })
    }

    fn list_store(&mut self, answer: &DiskAnswer) {
        let DiskAnswer::Entries(entries) = answer else { return };
        let store = self.store.insert(BTreeMap::new());
        for entry in entries {
            match FileName::parse(&entry.name) {
                FileName::Record(name) => _ = store.entry(name).or_default(),
                FileName::Marker(name) => store.entry(name).or_default().is_marked = true,
                FileName::Temporary(_) | FileName::Foreign => {}
            }
        }
    }

    fn read_record(&mut self, path: &DiskPath, version: FileVersion, damage: &[Effect]) {
        if let FileName::Record(name) = FileName::parse(path.name())
            && let Some(record) = self.store.as_mut().and_then(|store| store.get_mut(&name))
        {
            record.read = Some((kept(version), damage.to_vec()));
        }
    }
}

impl World {
    /// Records what an operation has shown to the program. `failure` is the effect of an injected error.
    pub(in crate::world) fn record_read(
        &mut self,
        node: NodeId,
        request: &Request,
        answer: &Result<DiskAnswer, DiskError>,
        failure: Option<Effect>,
    ) {
        let disk = &self.disks[node.index()];
        let is_opening = self.nodes[node.index()].status == Status::Opening;
        let operation = request.operation();
        let is_read = matches!(
            operation,
            DiskOperation::Open | DiskOperation::Read | DiskOperation::Length | DiskOperation::List
        );
        if !is_read || !(is_opening || disk.has_effects()) {
            return;
        }
        let path = disk.target(request);
        let damage = match (failure, operation, answer) {
            (Some(failure), ..) => vec![failure],
            (None, DiskOperation::List, Ok(_)) => disk.listed_damage(&path),
            (None, DiskOperation::Open, Ok(_)) => return,
            (None, ..) => disk.visible_damage(&path),
        };
        let reads = &mut self.nodes[node.index()].record.reads;
        match (operation, answer) {
            _ if !is_opening => {}
            (DiskOperation::List, Ok(answer)) if path == self.store_root => reads.list_store(answer),
            (DiskOperation::Read, Ok(DiskAnswer::Bytes(bytes))) => {
                reads.read_record(&path, FileVersion::Content(bytes.clone()), &damage);
            }
            (DiskOperation::Open | DiskOperation::Read, Err(error)) => {
                let is_absent = error.kind == DiskErrorKind::NotFound;
                let version = if is_absent { FileVersion::Absent } else { FileVersion::Unreadable };
                reads.read_record(&path, version, &damage);
            }
            _ => {}
        }
        self.record_damage_read(node, damage);
    }

    /// A program that starts from a snapshot of its disk meets all damage without any read operation.
    pub(in crate::world) fn record_inspection(&mut self, node: NodeId) {
        let disk = &self.disks[node.index()];
        if self.nodes[node.index()].status == Status::Opening && disk.has_effects() {
            self.record_damage_read(node, disk.all_visible_damage());
        }
    }

    pub(in crate::world) fn record_damage_read(&mut self, node: NodeId, damage: Vec<Effect>) {
        let state = &mut self.nodes[node.index()];
        for effect in damage.into_iter().filter(|effect| effect.cause.is_unavoidable()) {
            state.record.reads.damage.insert(effect.number, (state.life, effect.clone()));
            let life = effect.life;
            state.record.add(effect, life);
        }
    }
}
