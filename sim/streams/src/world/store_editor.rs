//! Changes a store's files as an operator or another program would. Every change is durable at once.

use crate::StoreAct;
use bytes::Bytes;
use groundhog_core::world::disk::Disk;
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::{DiskAnswer, DiskPath, DiskRequest};
use groundhog_engine::host::observe::BatchNumber;
use groundhog_engine::store::Record;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{is_note, marker_path, record_name, record_path};
use groundhog_engine::streams::record::{RecordError, SHARED_SNAPSHOT_KEY, decode};

/// Converts a record's value to the older format, which ends before the charge: the introducer that the
/// stream is charged to. The result is the longest prefix that the engine recognises as that format.
fn without_charge(value: &[u8]) -> Option<Vec<u8>> {
    let is_older_format = |end: &usize| decode(&value[..*end]) == Err(RecordError::WithoutCharge);
    let end = (1..value.len()).rev().find(is_older_format)?;
    Some(value[..end].to_vec())
}

/// Edits the store in the directory `root` directly, without the engine.
pub(super) struct StoreEditor<'a> {
    pub disk: &'a mut Disk,
    pub root: DiskPath,
    /// The store's size limit.
    pub budget_bytes: u64,
}

impl StoreEditor<'_> {
    /// Performs `act`. `names` identifies the records that it affects: none, one, or two for a rename or a
    /// swap.
    pub fn perform(&mut self, act: &StoreAct, names: &[RecordName]) {
        let paths: Vec<DiskPath> = names.iter().map(|name| record_path(&self.root, *name)).collect();
        let markers: Vec<DiskPath> = names.iter().map(|name| marker_path(&self.root, *name)).collect();
        match act {
            StoreAct::RemoveNote => {
                let names = self.disk.visible_names(&self.root).map(|(path, _)| path.clone());
                let notes: Vec<DiskPath> = names.filter(|path| is_note(path.name())).collect();
                notes.iter().for_each(|note| self.disk.remove_durably(note));
            }
            StoreAct::Rewrite { rewrite, .. } => {
                self.rewrite(&paths[0], |old| rewrite.apply(old), |file| rewrite.edit_header(file));
            }
            // Skip these acts if the record has no marker: the engine could not detect its loss. Only
            // `StoreAct::Clear` is meant to remove a record without a trace.
            StoreAct::RemoveRecord { .. } | StoreAct::Rename { .. } | StoreAct::UpperCase { .. }
                if self.disk.visible(&markers[0]).is_none() => {}
            StoreAct::RemoveRecord { .. } => self.disk.remove_durably(&paths[0]),
            StoreAct::RemoveMarker { .. } => self.disk.remove_durably(&markers[0]),
            StoreAct::Rename { .. } => self.rename(&paths[0], &paths[1]),
            StoreAct::UpperCase { .. } => {
                let upper = self.root.join(&names[0].to_string().to_uppercase());
                self.rename(&paths[0], &upper);
            }
            StoreAct::Swap { .. } => self.swap(&paths[0], &paths[1]),
            StoreAct::Truncate { to_bytes, .. } => self.disk.truncate_durably(&paths[0], *to_bytes as usize),
            // These two calls return whether there was any data to damage. Either result is fine.
            StoreAct::FlipBit { bit, .. } => drop(self.disk.flip_bit(&paths[0], u64::from(*bit))),
            StoreAct::Unreadable { sector, .. } => drop(self.disk.break_sector(&paths[0], *sector)),
            StoreAct::RemoveStore => self.remove_all(),
            // The budget is a setting of the node, not a file.
            StoreAct::LowerBudget { .. } => {}
            StoreAct::Clear { .. } => {
                self.disk.remove_durably(&markers[0]);
                self.disk.remove_durably(&paths[0]);
            }
            StoreAct::WithoutCharge { .. } => self.rewrite(&paths[0], without_charge, |_| {}),
            StoreAct::SharedSnapshot => self.write_shared_snapshot(),
        }
    }

    /// Exchanges two files, if both exist.
    fn swap(&mut self, first: &DiskPath, second: &DiskPath) {
        if self.disk.visible(first).is_some() && self.disk.visible(second).is_some() {
            let temporary = self.root.join("swapped");
            self.rename(first, &temporary);
            self.rename(second, first);
            self.rename(&temporary, second);
        }
    }

    /// Writes the single record in which older builds kept all streams.
    fn write_shared_snapshot(&mut self) {
        // An older build made its directory durable before it wrote anything there. When the engine opens a
        // store that holds files, it assumes the same, so do not create a state that no build could leave.
        let could_lose_directory = self.disk.surviving(&self.root).contains(&None);
        if could_lose_directory {
            return;
        }
        let value = Bytes::from_static(b"all streams");
        let record = Record { storage_key: SHARED_SNAPSHOT_KEY.into(), value };
        let path = record_path(&self.root, record_name(SHARED_SNAPSHOT_KEY));
        let written_by = BatchNumber(1);
        let last_durable = BatchNumber(0);
        self.write_within_budget(&path, frame::encode(written_by, last_durable, &record));
    }

    /// Performs a disk request. Ignores errors, because the target may not exist.
    fn apply(&mut self, request: DiskRequest) -> Option<DiskAnswer> {
        self.disk.apply(&request, None).ok()
    }

    fn flush_directory(&mut self) {
        self.apply(DiskRequest::FlushDirectory { path: self.root.clone() });
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) {
        self.apply(DiskRequest::Rename { from: from.clone(), to: to.clone() });
        self.flush_directory();
    }

    /// Writes a file, unless the store would outgrow its budget. Such a store could never open again.
    fn write_within_budget(&mut self, path: &DiskPath, bytes: Bytes) {
        let old_bytes = self.disk.visible(path).map_or(0, |old| old.len() as u64);
        let (_file_count, used_bytes) = self.disk.counted_files();
        if bytes.len() as u64 <= old_bytes + self.budget_bytes.saturating_sub(used_bytes) {
            self.disk.write_durably(path, bytes);
        }
    }

    /// Replaces the value in an intact file, and keeps its checksum valid. Does nothing if `edit_value`
    /// returns `None`.
    fn rewrite(
        &mut self,
        path: &DiskPath,
        edit_value: impl FnOnce(&[u8]) -> Option<Vec<u8>>,
        edit_file: impl FnOnce(&mut [u8]),
    ) {
        let Some(old) = self.disk.visible(path) else { return };
        let Ok(frame::Frame { header, record }) = frame::decode(&old) else { return };
        let Some(value) = edit_value(&record.value) else { return };
        let new = frame::encode(header.generation, header.durable, &Record { value: value.into(), ..record });
        let mut new = Vec::from(new);
        edit_file(&mut new);
        self.write_within_budget(path, new.into());
    }

    fn remove_all(&mut self) {
        let files = self.disk.visible_names(&self.root).map(|(path, _)| path.clone());
        for path in files.collect::<Vec<_>>() {
            self.apply(DiskRequest::Remove { path });
        }
        self.flush_directory();
        self.apply(DiskRequest::RemoveDirectory { path: self.root.clone() });
        if let Some(path) = self.root.parent() {
            self.apply(DiskRequest::FlushDirectory { path });
        }
    }
}
