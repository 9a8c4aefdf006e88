//! Reports the disk space and memory that the fullest store needs.

use super::Storage;
use crate::figures::Figure;
use crate::ledger::effects::JournalImage;
use crate::metrics::row_of_maxima;
use crate::world::disk::Disk;
use groundhog_engine::store::name::JOURNAL;

const BLOCK_BYTES: u64 = 4_096;
const COLUMNS: &[&str] = &["records", "bytes", "blocks", "inodes", "memory"];
const NOTE: &str = "At the end of the run. Bytes are the records' own. Blocks (4 KiB) and inodes include markers, but not the \
                    directory. Memory is an upper bound in bytes, computed from the number of records.";

impl Storage {
    /// Measures the record store with the most records.
    ///
    /// The result has one value for each of [`COLUMNS`]. A marker is the empty file beside each record.
    pub fn footprint(&self, memory_bytes_per_record: u64) -> Figure {
        let root = &self.store_root;
        let journal_path = root.join(JOURNAL);
        let records_and_bytes = |disk: &Disk| match disk.visible(&journal_path) {
            Some(journal) => (JournalImage::decode(&journal).names().len() as u64, journal.len() as u64),
            None => disk.counted_files(),
        };
        let disk = self
            .disks
            .iter()
            .max_by_key(|disk| records_and_bytes(disk))
            .expect("a plan has at least one node");
        let (records, bytes) = records_and_bytes(disk);
        let files = || disk.visible_names(root).filter_map(|(path, _)| disk.visible(path));
        let blocks = files().map(|file| (file.len() as u64).div_ceil(BLOCK_BYTES)).sum();
        let inodes = files().count() as u64;
        let values = [records, bytes, blocks, inodes, records * memory_bytes_per_record];
        Figure {
            note: NOTE,
            ..Figure::new("Footprint of the fullest store", "", row_of_maxima(COLUMNS, &values))
        }
    }
}
