//! Times disk operations through a [`Host`], so that the same probe runs on a real and on a simulated disk.
//!
//! On a real disk each time includes the hand-off to the blocking thread pool, which an engine pays as well.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskPath};
use groundhog_engine::store::CONCURRENT_FILES;

type Result<T> = std::result::Result<T, DiskError>;

/// A record that fits in one block.
static RECORD: [u8; 512] = [0x5a; 512];

/// Operations per round in a serial measurement.
const SERIAL_FILES: usize = 32;
/// Files per round that are written with [`CONCURRENT_FILES`] in flight.
const SUSTAINED_FILES: usize = 4 * CONCURRENT_FILES;
/// Files that start together in a burst.
const BURST_FILES: usize = 4;
const BURSTS: u64 = 8;

/// The names that a serial commit changes: it creates a file and renames it.
pub(super) const NAMES_PER_COMMIT: u64 = 2;
/// The names that a batch changes: for each record also a marker.
pub(super) const NAMES_PER_BATCH: u64 = (NAMES_PER_COMMIT + 1) * SUSTAINED_FILES as u64;

/// Times per operation. Unless noted, a list holds the mean of each round.
#[derive(Debug, Default)]
pub(super) struct DiskSamples {
    pub create_ns: Vec<u64>,
    pub write_ns: Vec<u64>,
    pub open_ns: Vec<u64>,
    pub replace_ns: u64,
    /// Every sample of create, write and flush on an idle disk.
    pub durable_write_ns: Vec<u64>,
    /// Every sample of rename and directory flush on an idle disk.
    pub durable_rename_ns: Vec<u64>,
    pub burst_ns: Vec<u64>,
    pub batches: Vec<BatchTimes>,
}

/// The times of one batch. All but the total are per file.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchTimes {
    pub concurrent_create_ns: u64,
    pub durable_write_ns: u64,
    pub rename_ns: u64,
    pub total_ns: u64,
}

pub(super) struct DiskProbe {
    host: Host,
    directory: DiskPath,
    names_used: u64,
}

impl DiskProbe {
    pub fn new(host: Host, directory: DiskPath) -> Self {
        Self { host, directory, names_used: 0 }
    }

    /// Takes every measurement once. Rounds interleave them so that a slow period affects all of them alike.
    pub async fn round(&mut self, samples: &mut DiskSamples) -> Result<()> {
        self.commits(samples).await?;
        samples.burst_ns.push(self.bursts().await?);
        self.unflushed_operations(samples).await?;
        self.host.flush_directory(&self.directory).await?;
        samples.batches.push(self.batch().await?);
        Ok(())
    }

    /// One cycle of a busy record store: the previous batch's markers, durable writes, serial renames and a directory flush.
    ///
    /// The phases are timed together because each leaves changed metadata that a later flush has to write.
    pub async fn batch(&mut self) -> Result<BatchTimes> {
        let [markers, temporaries, records] = [(); 3].map(|()| self.paths(SUSTAINED_FILES));
        let started = self.now_ns();
        let creates = markers.iter().map(|path| self.create_empty(path)).collect();
        let concurrent_create_ns = self.mean_ns(creates, CONCURRENT_FILES).await?;
        let durable_write_ns = self.write_concurrently(&temporaries).await?;
        let renames = temporaries.iter().zip(&records).map(|(from, to)| self.host.rename(from, to)).collect();
        let rename_ns = self.mean_ns(renames, 1).await?;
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
            let paths = self.paths(BURST_FILES);
            total_ns += self.write_concurrently(&paths).await?;
        }
        Ok(total_ns / BURSTS)
    }

    /// The time per durable write if the disk is kept busy.
    pub async fn sustained(&mut self) -> Result<u64> {
        let paths = self.paths(SUSTAINED_FILES);
        self.write_concurrently(&paths).await
    }

    /// The time to rename one flushed file over another.
    pub async fn replace(&mut self) -> Result<u64> {
        let paths = self.paths(2 * SUSTAINED_FILES);
        self.write_concurrently(&paths).await?;
        self.host.flush_directory(&self.directory).await?;
        let renames = paths.chunks(2).map(|pair| self.host.rename(&pair[0], &pair[1])).collect();
        self.mean_ns(renames, 1).await
    }

    async fn commits(&mut self, samples: &mut DiskSamples) -> Result<()> {
        for pair in self.paths(2 * SERIAL_FILES).chunks(2) {
            let started = self.now_ns();
            self.write_durably(&pair[0]).await?;
            let written = self.now_ns();
            self.host.rename(&pair[0], &pair[1]).await?;
            self.host.flush_directory(&self.directory).await?;
            samples.durable_write_ns.push(written - started);
            samples.durable_rename_ns.push(self.now_ns() - written);
        }
        Ok(())
    }

    async fn unflushed_operations(&mut self, samples: &mut DiskSamples) -> Result<()> {
        let paths = self.paths(SERIAL_FILES);
        let mut files = Vec::new();
        let started = self.now_ns();
        for path in &paths {
            files.push(self.host.create(path).await?);
        }
        samples.create_ns.push((self.now_ns() - started) / SERIAL_FILES as u64);
        let writes =
            files.iter().map(|file| self.host.write(*file, 0, Bytes::from_static(&RECORD))).collect();
        samples.write_ns.push(self.mean_ns(writes, 1).await?);
        for file in files {
            self.host.close(file);
        }
        let opens = paths.iter().map(|path| self.open_and_close(path)).collect();
        samples.open_ns.push(self.mean_ns(opens, 1).await?);
        Ok(())
    }

    async fn write_concurrently(&self, paths: &[DiskPath]) -> Result<u64> {
        let writes = paths.iter().map(|path| self.write_durably(path)).collect();
        self.mean_ns(writes, CONCURRENT_FILES).await
    }

    async fn write_durably(&self, path: &DiskPath) -> Result<()> {
        let file = self.host.create(path).await?;
        self.host.write(file, 0, Bytes::from_static(&RECORD)).await?;
        self.host.flush(file).await?;
        self.host.close(file);
        Ok(())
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
    fn paths(&mut self, count: usize) -> Vec<DiskPath> {
        let first = self.names_used;
        self.names_used += count as u64;
        (first..self.names_used).map(|number| self.directory.join(&format!("{number:064x}"))).collect()
    }

    fn now_ns(&self) -> u64 {
        self.host.monotonic_now().0
    }
}
