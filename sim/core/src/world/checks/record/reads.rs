//! Records what a node read from its disk, and which damage it encountered.
//!
//! Invariants use this to judge a boot by the data that it really loaded.

use crate::ledger::effects::{Effect, EffectKind, FileVersion, JournalImage, LoadedRecord, Watermarks};
use crate::ledger::view::RecordImage;
use crate::plan::DiskOperation;
use crate::sorted::{SharedSort, SortedMap};
use crate::units::Life;
use crate::world::disk::{Disk, Request, without_large_content};
use crate::world::nodes::{NodeState, Status};
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind, DiskPath};
use groundhog_engine::store::name::{FileName, JOURNAL, JOURNAL_FENCE, JOURNAL_MARKER, with_record_path};

/// One record in the latest listing of the store.
#[derive(Debug, Default)]
struct ListedRecord {
    is_marked: bool,
    /// `None` until the boot has tried to read it.
    read: Option<RecordRead>,
}

/// What a boot found when it read a record.
#[derive(Debug)]
struct RecordRead {
    version: FileVersion,
    damage: Vec<Effect>,
}

#[derive(Debug, Default)]
pub(in crate::world) struct Reads {
    /// The store as the current boot found it. `None` until the boot lists it.
    store: Option<SortedMap<RecordName, ListedRecord>>,
    /// The journal that the current boot found, if any. Files of records do not count beside its marker.
    journal: Option<JournalImage>,
    pub watermarks: Watermarks,
    /// The damage that reads have encountered, by effect number, with the latest boot that encountered it.
    /// Only unavoidable damage is kept, such as a flipped bit.
    damage: SortedMap<u64, (Life, Effect)>,
}

impl Reads {
    pub fn start_boot(&mut self) {
        self.store = None;
        self.journal = None;
        self.watermarks = Watermarks::default();
    }

    pub fn has_incomplete_journal(&self) -> bool {
        self.journal.as_ref().is_some_and(JournalImage::is_incomplete)
    }

    /// The unavoidable damage that the boot `since` or a later one has read.
    pub fn damage_since(&self, since: Life) -> Vec<Effect> {
        let recent = self.damage.values().filter(|(life, _)| *life >= since);
        recent.map(|(_, effect)| effect.clone()).collect()
    }

    /// The records and markers that the boot has listed. `None` if it has not listed its store.
    pub fn listed_names(&self) -> Option<Vec<RecordName>> {
        let mut names: Vec<RecordName> = self.store.as_ref()?.keys().copied().collect();
        if let Some(journal) = &self.journal {
            names.extend(journal.names());
            names.order();
            names.dedup();
        }
        Some(names)
    }

    /// A record as the current boot loaded it. `None` if the boot has not listed its store.
    pub fn loaded_record(&self, name: RecordName, disk: &Disk, root: &DiskPath) -> Option<LoadedRecord> {
        let file = self.loaded_file(name, disk, root)?;
        let Some(journal) = &self.journal else { return Some(file) };
        let in_file = if file.is_bad() { RecordImage::Torn } else { file.image };
        Some(self.journal_record(name, journal.merged_entry(name, &in_file)))
    }

    fn loaded_file(&self, name: RecordName, disk: &Disk, root: &DiskPath) -> Option<LoadedRecord> {
        Some(match self.store.as_ref()?.get(&name) {
            // The listing showed neither the record nor its marker.
            None => LoadedRecord::read(name, &FileVersion::Absent, false, &[]),
            Some(ListedRecord { is_marked, read: Some(RecordRead { version, damage }) }) => {
                LoadedRecord::read(name, version, *is_marked, damage)
            }
            // A boot that skips a record is judged by what it should have read.
            Some(ListedRecord { is_marked, read: None }) => {
                let version = with_record_path(root, name, |path| disk.version_at(path));
                LoadedRecord::read(name, &version, *is_marked, &[])
            }
        })
    }

    fn journal_record(&self, name: RecordName, image: RecordImage) -> LoadedRecord {
        let is_marked = image != RecordImage::Absent;
        let mut record = LoadedRecord::new(name, image, is_marked);
        if record.is_bad() {
            // Each open copies a damaged record into a new journal, so any boot may have met the cause. It
            // was no read error, because that fails the open.
            record.damage = self.damage_since(Life(0));
            record.damage.retain(|effect| effect.kind != EffectKind::Unreadable);
        }
        record
    }

    /// Remembers the records and markers in a listing of the store's directory.
    fn list_store(&mut self, answer: &DiskAnswer) {
        let DiskAnswer::Entries(entries) = answer else { return };
        let listed = entries.iter().filter_map(|entry| Watermarks::parse(&entry.name));
        self.watermarks = Watermarks::default();
        self.watermarks.loaded = listed.reduce(Watermarks::join).unwrap_or_default();
        // A journal counts as lost until the boot has read it.
        let has_journal = entries.iter().any(|entry| matches!(entry.name.as_str(), JOURNAL | JOURNAL_MARKER));
        self.journal = has_journal.then(JournalImage::lost);
        let store = self.store.insert(SortedMap::new());
        if entries.iter().any(|entry| entry.name == JOURNAL_MARKER) {
            return;
        }
        let is_of_journal = |name: &str| name.starts_with(JOURNAL_MARKER) || name.starts_with(JOURNAL_FENCE);
        for entry in entries.iter().filter(|entry| !is_of_journal(&entry.name)) {
            match FileName::parse(&entry.name) {
                FileName::Record(name) => _ = store.entry(name).or_default(),
                FileName::Marker(name) => store.entry(name).or_default().is_marked = true,
                FileName::Temporary(_) | FileName::Foreign => {}
            }
        }
    }

    /// Remembers what an operation on `path` has shown about a record: its content, or that it is absent or
    /// unreadable.
    fn note_answer(
        &mut self,
        operation: DiskOperation,
        path: &DiskPath,
        answer: &Result<DiskAnswer, DiskError>,
        damage: &[Effect],
    ) {
        let version = match (operation, answer) {
            (DiskOperation::Read, Ok(DiskAnswer::Bytes(bytes))) => FileVersion::Content(bytes.clone()),
            (DiskOperation::Open | DiskOperation::Read, Err(error)) => match error.kind {
                DiskErrorKind::NotFound => FileVersion::Absent,
                _ => FileVersion::Unreadable,
            },
            _ => return,
        };
        self.read_record(path, version, damage);
    }

    /// Remembers the result of reading `path`, if it is the journal or one of the listed records.
    fn read_record(&mut self, path: &DiskPath, version: FileVersion, damage: &[Effect]) {
        if let (JOURNAL, FileVersion::Content(bytes)) = (path.name(), &version) {
            self.journal = Some(JournalImage::decode(bytes));
        } else if let FileName::Record(name) = FileName::parse(path.name())
            && let Some(record) = self.store.as_mut().and_then(|store| store.get_mut(&name))
        {
            // To save memory, the content of a large file is not retained.
            record.read =
                Some(RecordRead { version: without_large_content(version), damage: damage.to_vec() });
        }
    }
}

impl NodeState {
    /// Records what an operation has shown to the program. `failure` is the effect of an injected error.
    pub(in crate::world) fn record_read(
        &mut self,
        disk: &Disk,
        store_root: &DiskPath,
        request: &Request,
        answer: &Result<DiskAnswer, DiskError>,
        failure: Option<Effect>,
    ) {
        let basic_request = if let Request::Basic(request) = request { Some(request) } else { None };
        self.fault_record.reads.watermarks.note_call(basic_request, answer.as_ref().ok());
        let is_opening = self.status == Status::Opening;
        let operation = request.operation();
        let is_read = matches!(
            operation,
            DiskOperation::Open | DiskOperation::Read | DiskOperation::Length | DiskOperation::List
        );
        // While a node starts, all of its reads are recorded. Afterwards only damage is recorded, and a disk
        // that no fault has affected has none.
        let is_of_interest = is_opening || disk.has_effects();
        if !is_read || !is_of_interest {
            return;
        }
        let path = disk.target_path(request);
        let damage = match (failure, operation, answer) {
            (Some(failure), ..) => vec![failure],
            (None, DiskOperation::List, Ok(_)) => disk.listed_damage(&path),
            // Opening a file does not show its content yet.
            (None, DiskOperation::Open, Ok(_)) => return,
            (None, ..) => disk.visible_damage(&path),
        };
        if is_opening {
            let reads = &mut self.fault_record.reads;
            match (operation, answer) {
                (DiskOperation::List, Ok(answer)) if path == *store_root => reads.list_store(answer),
                _ => reads.note_answer(operation, &path, answer, &damage),
            }
        }
        self.record_damage_read(damage);
    }

    /// Records that a starting node has read all damage on its disk. A program that starts from a snapshot of
    /// its disk does that without any read operation.
    pub(in crate::world) fn record_inspection(&mut self, disk: &Disk) {
        if self.status == Status::Opening && disk.has_effects() {
            self.record_damage_read(disk.all_visible_damage());
        }
    }

    /// Records that the current boot has read this damage, if it is unavoidable. Also adds it to the node's
    /// record of fault effects, unless it is already there.
    fn record_damage_read(&mut self, damage: Vec<Effect>) {
        for effect in damage.into_iter().filter(|effect| effect.cause.is_unavoidable()) {
            self.fault_record.reads.damage.insert(effect.number, (self.life, effect.clone()));
            let last_relevant_boot = effect.life;
            self.fault_record.add(effect, last_relevant_boot);
        }
    }
}
