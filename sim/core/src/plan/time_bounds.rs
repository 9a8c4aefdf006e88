//! Upper estimates of processor and disk time without faults, from the speeds of a machine.
//!
//! Protections use them to decide how long a run needs to finish its work, and how late a delivery may be.

use super::disk_model::Percentiles;
use super::machine::Machine;
use super::processor_model::MAX_RESUME_WAIT_NS;
use super::{DiskLatency, Plan};
use groundhog_engine::store::CONCURRENT_FILES;
use std::num::NonZero;

/// How often each byte of a message is hashed, encoded or decoded between its sender and the application.
const PASSES_OVER_BYTES: u64 = 6;

/// The operations at metadata latency that replace one file: look up, create, rename, and remove the previous
/// file.
const METADATA_OPERATIONS_PER_FILE: u64 = 4;

/// A record, and the empty marker file by which the store notices that the record is missing.
const FILES_PER_RECORD: u64 = 2;

impl Plan {
    /// Latencies of a disk without queues that is at least as slow as each disk of this plan, for a node that has
    /// up to [`CONCURRENT_FILES`] operations in flight. Use it instead of [`Profile::disk_latency`](super::Profile::disk_latency) to bound
    /// a duration.
    pub fn disk_latency_bound(&self) -> DiskLatency {
        let slower = |one: DiskLatency, other: DiskLatency| DiskLatency {
            metadata_ns: one.metadata_ns.max(other.metadata_ns),
            transfer_ns: one.transfer_ns.max(other.transfer_ns),
            flush_ns: one.flush_ns.max(other.flush_ns),
            flush_directory_ns: one.flush_directory_ns.max(other.flush_directory_ns),
            jitter_per_mille: one.jitter_per_mille.max(other.jitter_per_mille),
        };
        let bounds = self.machines().map(|machine| machine.disk_latency_bound());
        bounds.reduce(slower).expect("a plan has a common machine")
    }

    /// Bounds the time to make one record durable on the slowest disk, if that is idle.
    #[doc(hidden)]
    pub fn record_commit_ns(&self) -> u64 {
        self.slowest(|machine| machine.record_commit_ns())
    }
}

impl Machine<'_> {
    /// The time that one core needs for `frames` frames of `bytes` bytes in total, with one signature and
    /// `verifications` verifications and one admission each.
    pub fn processor_time_ns(&self, frames: u64, verifications: u64, bytes: u64) -> u64 {
        let costs = self.costs;
        let verifying_ns = costs.verification_ns.saturating_mul(verifications);
        let per_frame_ns = verifying_ns
            .saturating_add(costs.signature_ns)
            .saturating_add(self.processor_model().admission_ns);
        let per_kib_ns =
            costs.hash_kib_ns.saturating_add(costs.code_kib_ns).saturating_mul(PASSES_OVER_BYTES);
        let frames_ns = frames.saturating_mul(per_frame_ns);
        let bytes_ns = bytes.div_ceil(1_024).saturating_mul(per_kib_ns);
        frames_ns.saturating_add(bytes_ns)
    }

    fn disk_latency_bound(&self) -> DiskLatency {
        // The processor time of the operations can delay the work that follows them, and may have only one core.
        let processor = self.processor_model();
        let file_ns = processor.file_cpu_ns.saturating_mul(CONCURRENT_FILES as u64);
        let flush_ns = processor.flush_cpu_ns.saturating_mul(CONCURRENT_FILES as u64);
        // The result of such a flush also waits for a core.
        let resume_ns = if processor.flush_cpu_ns > 0 { MAX_RESUME_WAIT_NS } else { 0 };
        let disk = self.service_time_bound();
        DiskLatency {
            metadata_ns: disk.metadata_ns.saturating_add(file_ns),
            flush_ns: disk
                .flush_ns
                .saturating_add(flush_ns)
                .saturating_add(file_ns)
                .saturating_add(resume_ns),
            flush_directory_ns: disk
                .flush_directory_ns
                .saturating_add(processor.flush_cpu_ns)
                .saturating_add(resume_ns),
            ..disk
        }
    }

    /// The number of files that a store writes or reads at once.
    fn concurrent_files(&self) -> u64 {
        self.disk_model.and_then(|model| model.concurrent_files).map_or(CONCURRENT_FILES, NonZero::get) as u64
    }

    /// [`Self::disk_latency_bound`] without processor time.
    fn service_time_bound(&self) -> DiskLatency {
        let latency = *self.disk_latency;
        // The disk model adds queues and latency percentiles. Without one, the profile's latencies apply as
        // they are.
        let Some(model) = self.disk_model else { return latency };
        let in_flight = self.concurrent_files();
        // Callers assume `CONCURRENT_FILES` files at once. If the plan allows fewer, they take several
        // rounds.
        let rounds = (CONCURRENT_FILES as u64).div_ceil(in_flight);
        // A queue that serves `depth` operations at once (0 is unlimited) splits each round further.
        let slowdown =
            |depth: u32| if depth == 0 { rounds } else { rounds * in_flight.div_ceil(depth.into()) };
        let flush_bound_ns = |percentiles: &Percentiles, default_ns: u64| {
            let single_flush_ns = percentiles.highest_ns().unwrap_or(default_ns);
            if model.merge_flushes {
                // A flush waits for the one in progress and is then merged into the next, so it takes two
                // flush times.
                let merged_ns = model.merged_flush_ns.saturating_mul(in_flight);
                single_flush_ns.saturating_mul(2).saturating_add(merged_ns).saturating_mul(rounds)
            } else {
                single_flush_ns.saturating_mul(slowdown(model.flush_depth))
            }
        };
        let metadata_ns = latency.metadata_ns.max(model.create_ns).max(model.rename_ns).max(model.replace_ns);
        DiskLatency {
            // Each changed name adds `flush_name_ns` to a later directory flush. The bound charges that time
            // to the operation that changes the name.
            metadata_ns: metadata_ns
                .saturating_mul(slowdown(model.queue_depth))
                .saturating_add(model.flush_name_ns),
            transfer_ns: latency.transfer_ns.saturating_mul(slowdown(model.queue_depth)),
            flush_ns: flush_bound_ns(&model.flush, latency.flush_ns),
            flush_directory_ns: flush_bound_ns(&model.flush_directory, latency.flush_directory_ns),
            jitter_per_mille: latency.jitter_per_mille,
        }
    }

    /// Bounds the time to make one record and its marker durable on an idle disk. Each file is looked up,
    /// created, written, flushed and renamed, its directory is flushed, and the previous file is removed.
    fn record_commit_ns(&self) -> u64 {
        let latency = self.disk_latency_bound();
        let per_file_ns = latency
            .metadata_ns
            .saturating_mul(METADATA_OPERATIONS_PER_FILE)
            .saturating_add(latency.transfer_ns)
            .saturating_add(latency.flush_ns)
            .saturating_add(latency.flush_directory_ns);
        let jittered_ns = per_file_ns.saturating_mul(1_000 + u64::from(latency.jitter_per_mille)) / 1_000;
        jittered_ns.saturating_mul(FILES_PER_RECORD)
    }
}
