//! Times disk operations through a [`Host`], so that the same measurement runs on a real and on a simulated disk.
//!
//! On a real disk each time includes the hand-off to the blocking thread pool, which an engine pays as well.
//!
//! The measurements imitate the engine's record store. A *durable write* creates, writes and flushes one
//! file. A commit also renames the file and flushes the directory. A batch commits many records with one
//! directory flush, and creates a marker for each. A *name* is a directory entry that such a flush makes
//! durable. A *round* samples commits, bursts, unflushed operations, the writes of a journal and one batch.

use super::percentile_of;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskPath, OpenOptions};
use groundhog_engine::store::CONCURRENT_FILES;
use std::time::Duration;

type Result<T> = std::result::Result<T, DiskError>;

/// A record that fits in one block.
static RECORD: [u8; 512] = [0x5a; 512];

/// The number of operations in flight in a serial measurement.
const SERIALLY: usize = 1;
/// Operations per round in a serial measurement.
const SERIAL_FILES: usize = 32;
/// Files per round that are written with [`CONCURRENT_FILES`] in flight.
pub(super) const SUSTAINED_FILES: usize = 4 * CONCURRENT_FILES;
/// Files that start together in a burst.
const BURST_FILES: usize = 4;
/// Bursts per round.
const BURSTS: u64 = 8;

/// The unit of `machines.transfer_us`.
const BLOCK_BYTES: usize = 4_096;
/// The length of a long write to a journal.
pub(super) const LONG_WRITE_BLOCKS: usize = 64;
/// Long writes per round.
const LONG_WRITES: usize = 4;

/// The directory entries that a serial commit changes: it creates a file and renames it.
pub(super) const NAMES_PER_COMMIT: u64 = 2;
/// The directory entries that a batch changes: for each record, those of a commit and a marker.
pub(super) const NAMES_PER_BATCH: u64 = (NAMES_PER_COMMIT + 1) * SUSTAINED_FILES as u64;

/// Times per operation. Unless noted, a list holds the mean of each round.
#[derive(Debug, Default)]
pub(super) struct DiskSamples {
    /// Creating a file, without a flush.
    pub create_ns: Vec<u64>,
    /// Overwriting one block and flushing its data.
    pub short_overwrite_ns: Vec<u64>,
    /// The same for [`LONG_WRITE_BLOCKS`] blocks.
    pub long_overwrite_ns: Vec<u64>,
    /// Opening and closing an existing file.
    pub open_ns: Vec<u64>,
    /// The results of [`DiskMeasurement::replace`]. A round does not measure it.
    pub replace_ns: Vec<u64>,
    /// Every sample of create, write and flush on an idle disk.
    pub durable_write_ns: Vec<u64>,
    /// Every sample of rename and directory flush on an idle disk.
    pub durable_rename_ns: Vec<u64>,
    /// A durable write, if a few start together on an idle disk.
    pub burst_ns: Vec<u64>,
    pub batches: Vec<BatchTimes>,
    /// The results of [`DiskMeasurement::overwrite_for`] under load, in order. A round does not measure it.
    pub loaded_ns: Vec<u64>,
}

impl DiskSamples {
    /// The main measurements by name, with one time for each round.
    pub fn by_round(&self) -> [(&'static str, Vec<u64>); 6] {
        let medians =
            |all_ns: &[u64]| all_ns.chunks(SERIAL_FILES).map(|round| percentile_of(round, 50)).collect();
        [
            ("create", self.create_ns.clone()),
            ("durable write", medians(&self.durable_write_ns)),
            ("durable rename", medians(&self.durable_rename_ns)),
            ("durable overwrite", self.short_overwrite_ns.clone()),
            ("batch of new records", self.batches.iter().map(|batch| batch.total_ns).collect()),
            ("batch of replacements", self.replace_ns.clone()),
        ]
    }
}

/// The times of one batch. All but the total are per file.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchTimes {
    pub concurrent_create_ns: u64,
    pub durable_write_ns: u64,
    pub rename_ns: u64,
    pub total_ns: u64,
}

/// Takes measurements in one directory. Every file that it creates has a new name.
pub(super) struct DiskMeasurement {
    host: Host,
    directory: DiskPath,
    /// The number of file names handed out so far.
    names_used: u64,
}

impl DiskMeasurement {
    pub fn new(host: Host, directory: DiskPath) -> Self {
        Self { host, directory, names_used: 0 }
    }

    /// Runs one round. Rounds interleave the measurements so that a slow period affects all of them alike.
    pub async fn round(&mut self, samples: &mut DiskSamples) -> Result<()> {
        self.time_commits(samples).await?;
        samples.burst_ns.push(self.bursts().await?);
        self.time_unflushed_operations(samples).await?;
        self.time_overwrites(samples).await?;
        // Flush the new directory entries, so that the batch does not pay for them.
        self.host.flush_directory(&self.directory).await?;
        samples.batches.push(self.batch().await?);
        Ok(())
    }

    /// One cycle of a busy record store: the previous batch's markers, durable writes, serial renames and a
    /// directory flush.
    ///
    /// The phases are timed together because each leaves changed metadata that a later flush has to write.
    pub async fn batch(&mut self) -> Result<BatchTimes> {
        let markers = self.new_paths(SUSTAINED_FILES);
        let temporaries = self.new_paths(SUSTAINED_FILES);
        let records = self.new_paths(SUSTAINED_FILES);
        let started = self.now_ns();
        let concurrent_create_ns = self.create_concurrently(&markers).await?;
        let durable_write_ns = self.write_concurrently(&temporaries).await?;
        let rename_ns = self.rename(&temporaries, &records).await?;
        self.host.flush_directory(&self.directory).await?;
        Ok(BatchTimes {
            concurrent_create_ns,
            durable_write_ns,
            rename_ns,
            total_ns: self.now_ns() - started,
        })
    }

    /// The time per durable write if a few start together on an idle disk.
    pub async fn bursts(&mut self) -> Result<u64> {
        let mut total_ns = 0;
        for _ in 0..BURSTS {
            let paths = self.new_paths(BURST_FILES);
            total_ns += self.write_concurrently(&paths).await?;
        }
        Ok(total_ns / BURSTS)
    }

    /// The time per durable write if the disk is kept busy. Calibration fits the simulated disk's concurrent
    /// flushes to this and to `bursts`.
    pub async fn sustained(&mut self) -> Result<u64> {
        let paths = self.new_paths(SUSTAINED_FILES);
        self.write_concurrently(&paths).await
    }

    /// The time per record of `batches` batches that all replace the same records.
    ///
    /// A batch is timed as a whole, because a replaced file frees an inode and a block, which slows later
    /// operations on some file systems.
    pub async fn replace(&mut self, batches: u32) -> Result<u64> {
        let records = self.new_paths(CONCURRENT_FILES);
        self.commit(&records).await?;
        let started = self.now_ns();
        for _ in 0..batches {
            self.commit(&records).await?;
        }
        Ok((self.now_ns() - started) / (u64::from(batches) * records.len() as u64))
    }

    /// The time of each of the durable overwrites that it makes one after another for `length`.
    pub async fn overwrite_for(&mut self, length: Duration) -> Result<Vec<u64>> {
        let path = self.new_paths(1).remove(0);
        self.write_durably(&path).await?;
        let file = self.host.open_with(&path, OpenOptions::new()).await?;
        let until_ns = self.now_ns() + length.as_nanos() as u64;
        let mut times_ns = Vec::new();
        while self.now_ns() < until_ns {
            let started = self.now_ns();
            self.host.write_and_flush_data(file, 0, Bytes::from_static(&RECORD)).await?;
            times_ns.push(self.now_ns() - started);
        }
        self.host.close(file);
        Ok(times_ns)
    }

    /// Creates and renames files without flushing them, and returns the number of operations.
    pub async fn change_names(&mut self) -> Result<u64> {
        let old_names = self.new_paths(SUSTAINED_FILES);
        let new_names = self.new_paths(SUSTAINED_FILES);
        self.create_concurrently(&old_names).await?;
        self.rename(&old_names, &new_names).await?;
        Ok(2 * SUSTAINED_FILES as u64)
    }

    async fn commit(&mut self, records: &[DiskPath]) -> Result<()> {
        let temporaries = self.new_paths(records.len());
        self.write_concurrently(&temporaries).await?;
        self.rename(&temporaries, records).await?;
        self.host.flush_directory(&self.directory).await
    }

    /// Times serial commits, each in two halves: the durable write and the durable rename.
    async fn time_commits(&mut self, samples: &mut DiskSamples) -> Result<()> {
        for pair in self.new_paths(2 * SERIAL_FILES).chunks(2) {
            let temporary = &pair[0];
            let record = &pair[1];
            let started = self.now_ns();
            self.write_durably(temporary).await?;
            let written = self.now_ns();
            self.host.rename(temporary, record).await?;
            self.host.flush_directory(&self.directory).await?;
            samples.durable_write_ns.push(written - started);
            samples.durable_rename_ns.push(self.now_ns() - written);
        }
        Ok(())
    }

    /// Times serial creates and opens without any flush.
    async fn time_unflushed_operations(&mut self, samples: &mut DiskSamples) -> Result<()> {
        let paths = self.new_paths(SERIAL_FILES);
        let creates = paths.iter().map(|path| self.create_empty(path)).collect();
        samples.create_ns.push(self.mean_ns(creates, SERIALLY).await?);
        let opens = paths.iter().map(|path| self.open_and_close(path)).collect();
        samples.open_ns.push(self.mean_ns(opens, SERIALLY).await?);
        Ok(())
    }

    /// Times the writes of a journal, which overwrite blocks of a durable file and flush only the data.
    async fn time_overwrites(&mut self, samples: &mut DiskSamples) -> Result<()> {
        let path = self.new_paths(1).remove(0);
        let blocks = Bytes::from(vec![0x5a; LONG_WRITE_BLOCKS * BLOCK_BYTES]);
        self.host.write_file(path.clone(), blocks.clone()).await?;
        let file = self.host.open_with(&path, OpenOptions::new()).await?;
        let overwrite_block = |index: usize| {
            self.host.write_and_flush_data(file, (index * BLOCK_BYTES) as u64, blocks.slice(..BLOCK_BYTES))
        };
        let short_writes = (0..SERIAL_FILES).map(overwrite_block).collect();
        samples.short_overwrite_ns.push(self.mean_ns(short_writes, SERIALLY).await?);
        let long_writes =
            (0..LONG_WRITES).map(|_| self.host.write_and_flush_data(file, 0, blocks.clone())).collect();
        samples.long_overwrite_ns.push(self.mean_ns(long_writes, SERIALLY).await?);
        self.host.close(file);
        Ok(())
    }

    /// Creates an empty file at each path, and returns the time per file in nanoseconds.
    async fn create_concurrently(&self, paths: &[DiskPath]) -> Result<u64> {
        let creates = paths.iter().map(|path| self.create_empty(path)).collect();
        self.mean_ns(creates, CONCURRENT_FILES).await
    }

    /// Renames the files one after another, and returns the time per file in nanoseconds.
    async fn rename(&self, from: &[DiskPath], to: &[DiskPath]) -> Result<u64> {
        let renames = from.iter().cloned().zip(to.iter().cloned()).collect();
        let started = self.now_ns();
        self.host.rename_all(renames, &mut || ()).await?;
        Ok((self.now_ns() - started) / from.len() as u64)
    }

    /// Writes and flushes a record at each path, and returns the time per file in nanoseconds.
    async fn write_concurrently(&self, paths: &[DiskPath]) -> Result<u64> {
        let writes = paths.iter().map(|path| self.write_durably(path)).collect();
        self.mean_ns(writes, CONCURRENT_FILES).await
    }

    async fn write_durably(&self, path: &DiskPath) -> Result<()> {
        self.host.write_file(path.clone(), Bytes::from_static(&RECORD)).await
    }

    async fn create_empty(&self, path: &DiskPath) -> Result<()> {
        self.host.create(path).await.map(|file| self.host.close(file))
    }

    async fn open_and_close(&self, path: &DiskPath) -> Result<()> {
        self.host.open(path).await.map(|file| self.host.close(file))
    }

    /// Runs the operations, `in_flight` at a time, and divides the elapsed time by their number.
    async fn mean_ns(
        &self,
        operations: Vec<impl Future<Output = Result<()>>>,
        in_flight: usize,
    ) -> Result<u64> {
        let count = operations.len() as u64;
        let started = self.now_ns();
        stream::iter(operations).buffer_unordered(in_flight).try_collect::<()>().await?;
        Ok((self.now_ns() - started) / count)
    }

    /// Unused paths, with names as long as a SHA-256 digest in hexadecimal.
    fn new_paths(&mut self, count: usize) -> Vec<DiskPath> {
        let first = self.names_used;
        self.names_used += count as u64;
        (first..self.names_used).map(|number| self.directory.join(&format!("{number:064x}"))).collect()
    }

    fn now_ns(&self) -> u64 {
        self.host.monotonic_now().0
    }
}
