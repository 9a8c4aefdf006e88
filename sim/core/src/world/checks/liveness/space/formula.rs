//! The space that a store needs, as "Disk space" in `docs/reference/store.md` and `journal.md` gives it.

use crate::invariants::RecordImage;
use crate::ledger::effects::{JournalFile, JournalImage};
use crate::ledger::view::{DiskSpace, StoreFile};
use crate::sorted::{SortedMap, SortedSet};
use crate::world::disk::INODE_BYTES;
use groundhog_engine::RecordName;
use groundhog_engine::store::name::{FileName, JOURNAL, JOURNAL_MARKER, JOURNAL_TEMPORARY};

/// An upper bound on the header and the storage key in a record's file.
const RECORD_OVERHEAD_BYTES: u64 = 256;

/// The note has a line for a record and one for its marker.
const NOTE_BYTES_PER_RECORD: u64 = 128;

const JOURNAL_BLOCK_BYTES: u64 = 512;

/// Four records with values up to this length share a block of a journal.
const SHORT_VALUE_BYTES: usize = 16;

/// The journal's marker, its new copy and the fence.
const SMALL_FILES: u64 = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    Files,
    Journal { spare_bytes: u64 },
}

/// The length of each value that a batch writes, or `None` for a record that it removes.
pub(super) type Batch = SortedMap<RecordName, Option<u32>>;

/// A store, and the batch that it must write. For an open, that is empty.
pub(super) struct Demand<'a> {
    pub disk: &'a DiskSpace,
    pub expired: &'a SortedSet<RecordName>,
    pub batch: &'a Batch,
}

impl Demand<'_> {
    fn file_bytes(&self, length: u64) -> u64 {
        INODE_BYTES + length.next_multiple_of(self.disk.block_bytes)
    }

    fn written(&self) -> impl Iterator<Item = (RecordName, u32)> {
        self.batch.iter().filter_map(|(name, length)| Some((*name, (*length)?)))
    }

    /// Each live record with its marker, one more for a copy, and the note.
    pub fn of_files(&self) -> u64 {
        let mut fixed_bytes = self.disk.outside_bytes + self.disk.held_bytes;
        let mut live = SortedMap::new();
        for StoreFile { name, bytes, is_damaged } in &self.disk.files {
            let (record, bytes) = match FileName::parse(name) {
                FileName::Record(record) => (record, *bytes),
                FileName::Marker(record) => {
                    fixed_bytes += bytes - INODE_BYTES;
                    (record, 0)
                }
                FileName::Temporary(_) if !is_damaged => continue,
                FileName::Temporary(_) | FileName::Foreign => {
                    fixed_bytes += bytes;
                    continue;
                }
            };
            if *is_damaged || !self.expired.contains(&record) || self.cannot_be_marked(record) {
                *live.entry(record).or_default() += bytes;
            }
        }
        for (record, length) in self.written() {
            let bytes = live.entry(record).or_default();
            *bytes = self.file_bytes(RECORD_OVERHEAD_BYTES + u64::from(length)).max(*bytes);
        }
        let copy = live.values().max();
        let record_bytes: u64 = live.values().chain(copy).map(|bytes| bytes + INODE_BYTES).sum();
        let removed = self.batch.keys().filter(|record| !live.contains_key(record));
        let listed = 1 + live.len() + removed.count();
        fixed_bytes + record_bytes + self.file_bytes(NOTE_BYTES_PER_RECORD * listed as u64)
    }

    /// Deleting a record without a marker takes a free block, which a failed flush may hold.
    fn cannot_be_marked(&self, record: RecordName) -> bool {
        self.disk.held_bytes > 0 && !self.has_file(&format!("{record}.p"))
    }

    fn has_file(&self, name: &str) -> bool {
        self.disk.files.iter().any(|file| file.name == name)
    }

    /// The old file and the new one, both without room. An import instead needs a file with all its room, beside
    /// the `found_bytes` that were in use before.
    pub fn of_journal(&self, file: Option<JournalFile>, spare_bytes: u64, found_bytes: u64) -> u64 {
        let image =
            file.map_or_else(JournalImage::lost, |file| JournalImage::decode_padded(&file.head, file.length));
        let mut entries = SortedMap::new();
        for name in image.names() {
            let is_long = matches!(image.entry(name), RecordImage::Whole { value, .. } if value.len() > SHORT_VALUE_BYTES);
            entries.insert(name, entry_bytes(is_long));
        }
        let frame_bytes =
            |entries: &SortedMap<_, u64>| 2 * JOURNAL_BLOCK_BYTES + entries.values().sum::<u64>();
        let stored_bytes = frame_bytes(&entries);
        let fixed_bytes = self.disk.outside_bytes + self.disk.held_bytes + SMALL_FILES * self.file_bytes(1);
        if self.batch.is_empty() && !self.has_file(JOURNAL_MARKER) {
            let imported = self.disk.files.len() as u64 * entry_bytes(false);
            let frame_bytes = stored_bytes + imported;
            return found_bytes
                + fixed_bytes
                + self.file_bytes(frame_bytes + spare_bytes.max(4 * frame_bytes));
        }
        entries.retain(|name, _| !self.expired.contains(name) && !self.batch.contains_key(name));
        entries.extend(self.written().map(|(name, _)| (name, entry_bytes(false))));
        let is_foreign = |name| {
            ![JOURNAL, JOURNAL_TEMPORARY].contains(&name)
                && matches!(FileName::parse(name), FileName::Foreign)
        };
        let kept = self.disk.files.iter().filter(|file| file.is_damaged || is_foreign(file.name.as_str()));
        // The old file also keeps the entries that have removed records.
        let old_bytes = self.file_bytes(stored_bytes + stored_bytes / 4);
        fixed_bytes
            + kept.map(|file| file.bytes).sum::<u64>()
            + old_bytes
            + self.file_bytes(frame_bytes(&entries))
    }
}

const fn entry_bytes(is_long: bool) -> u64 {
    if is_long { JOURNAL_BLOCK_BYTES } else { JOURNAL_BLOCK_BYTES / 4 }
}
