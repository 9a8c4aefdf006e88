//! Reports the disk space and memory that the fullest store needs at its peak.

use super::Storage;
use crate::figures::Figure;
use crate::ledger::effects::JournalImage;
use crate::metrics::row_of_maxima;
use crate::metrics::slices::Slices;
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};
use crate::world::disk::Disk;
use groundhog_engine::store::name::JOURNAL;

const BLOCK_BYTES: u64 = 4_096;
const COLUMNS: &[&str] = &["records", "bytes", "blocks", "inodes", "memory"];
const NOTE: &str = "At its peak. Bytes are the records' own. Blocks (4 KiB) and inodes include markers, but not the \
                    directory. Memory is an upper bound in bytes, computed from the number of records.";

/// The first four of [`COLUMNS`]. A marker is the empty file beside each record.
type StoreSize = [u64; 4];

#[derive(Default)]
pub(super) struct Footprints {
    peaks: StoreSize,
    /// The time slice in which each node's store was last measured.
    measured_in: SortedMap<NodeId, usize>,
}

impl Storage {
    /// Measures a store before records are removed from it. That reads all of it, so it happens once in a time slice.
    pub fn measure_before_removal(&mut self, node: NodeId, now: SimTime) {
        let slice = Slices::for_plan(&self.plan).index(now);
        if self.footprints.measured_in.insert(node, slice) != Some(slice) {
            self.footprints.peaks = self.raise_peaks(self.footprints.peaks, self.disk(node));
        }
    }

    fn raise_peaks(&self, peaks: StoreSize, disk: &Disk) -> StoreSize {
        let (records, bytes) = match disk.visible(&self.store_root.join(JOURNAL)) {
            Some(journal) => (JournalImage::decode(&journal).names().len() as u64, journal.len() as u64),
            None => disk.counted_files(),
        };
        let files = || disk.visible_names(&self.store_root).filter_map(|(path, _)| disk.visible(path));
        let blocks = files().map(|file| (file.len() as u64).div_ceil(BLOCK_BYTES)).sum();
        let size = [records, bytes, blocks, files().count() as u64];
        std::array::from_fn(|column| size[column].max(peaks[column]))
    }

    /// `most_held` is the exact peak of the records in memory, which the store need not have shown.
    pub fn footprint(&self, memory_bytes_per_record: u64, most_held: u64) -> Figure {
        let [stored, bytes, blocks, inodes] =
            self.disks.iter().fold(self.footprints.peaks, |peaks, disk| self.raise_peaks(peaks, disk));
        let records = stored.max(most_held);
        let values = [records, bytes, blocks, inodes, records * memory_bytes_per_record];
        Figure {
            note: NOTE,
            ..Figure::new("Footprint of the fullest store", "", row_of_maxima(COLUMNS, &values))
        }
    }
}
