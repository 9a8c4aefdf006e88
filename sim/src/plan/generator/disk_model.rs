//! The scenario keys of the disk model. They extend `[machines]`, whose public struct cannot gain fields.

use super::Draft;
use crate::plan::disk_model::{DiskModel, Eviction, Percentiles};
use crate::plan::{Key, is_default};
use groundhog_engine::store::CONCURRENT_FILES;
use std::num::NonZeroUsize;

crate::section! {
    /// Disk queues and latency distributions.
    DISK_MODEL DiskModelKeys machines {
        /// Number of disk operations other than flushes that a node serves at once; 0 is unlimited.
        queue_depth = 0, 0..=1_024;
        /// Number of record files that a store writes or reads at once. A larger batch takes several rounds of flushes.
        concurrent_files = 32, 1..=1_024;
        /// Number of flushes that a node serves at once; 0 is unlimited, or one if flushes are merged.
        flush_depth = 0, 0..=1_024;
        /// If 1, all waiting file flushes are served as one flush, and so are all waiting directory flushes.
        merge_flushes = 0, 0..=1;
        /// Time that each further flush adds to a merged flush, in microseconds.
        merged_flush_us = 0, 0..=1_000_000;
        /// Time to create a file, in microseconds; 0 uses machines.metadata_us.
        create_us = 0, 0..=1_000_000;
        /// Time to rename a file, in microseconds; 0 uses machines.metadata_us.
        rename_us = 0, 0..=1_000_000;
        /// Time to rename a file over an existing one, in microseconds; 0 uses the time of any other rename.
        replace_us = 0, 0..=1_000_000;
        /// Time that each file created, renamed or removed on a node adds to its next directory flush, in microseconds.
        flush_name_us = 0, 0..=1_000_000;
        /// Median time to flush a file, in microseconds; 0 is unset. Percentiles replace jitter, and machines.flush_us is their minimum.
        flush_p50_us = 0, 0..=10_000_000;
        /// 95th percentile of the time to flush a file, in microseconds; 0 is unset.
        flush_p95_us = 0, 0..=10_000_000;
        /// 99th percentile of the time to flush a file, in microseconds; 0 is unset.
        flush_p99_us = 0, 0..=10_000_000;
        /// Longest time to flush a file, in microseconds; 0 is unset.
        flush_max_us = 0, 0..=10_000_000;
        /// Median time to flush a directory, in microseconds; 0 is unset. Percentiles replace jitter, and machines.flush_directory_us is their minimum.
        flush_directory_p50_us = 0, 0..=10_000_000;
        /// 95th percentile of the time to flush a directory, in microseconds; 0 is unset.
        flush_directory_p95_us = 0, 0..=10_000_000;
        /// 99th percentile of the time to flush a directory, in microseconds; 0 is unset.
        flush_directory_p99_us = 0, 0..=10_000_000;
        /// Longest time to flush a directory, in microseconds; 0 is unset.
        flush_directory_max_us = 0, 0..=10_000_000;
        /// If 1, a power failure can leave random bytes in an unflushed append, on either disk profile.
        garbage_appends = 0, 0..=1;
        /// When the pages of a failed flush leave the cache, so that reads return the old data: never, at-restart or immediately.
        evict_failed_pages = 0, 0..=2;
    }
}

/// Samples the model; `None` if every key has its default.
pub(super) fn sample(draft: &Draft) -> Option<DiskModel> {
    // Each key has its own random stream (`dice`), named after its path.
    let sample_key = |key: &Key| draft.roll::<u32>(key, &mut draft.dice(key.path, 0));
    let sample_as_ns = |key| u64::from(sample_key(key)) * 1_000;
    let keys = &DISK_MODEL;
    let model = DiskModel {
        queue_depth: sample_key(&keys.queue_depth),
        flush_depth: sample_key(&keys.flush_depth),
        merge_flushes: sample_key(&keys.merge_flushes) == 1,
        merged_flush_ns: sample_as_ns(&keys.merged_flush_us),
        create_ns: sample_as_ns(&keys.create_us),
        rename_ns: sample_as_ns(&keys.rename_us),
        replace_ns: sample_as_ns(&keys.replace_us),
        flush_name_ns: sample_as_ns(&keys.flush_name_us),
        flush: Percentiles {
            p50_ns: sample_as_ns(&keys.flush_p50_us),
            p95_ns: sample_as_ns(&keys.flush_p95_us),
            p99_ns: sample_as_ns(&keys.flush_p99_us),
            max_ns: sample_as_ns(&keys.flush_max_us),
        },
        flush_directory: Percentiles {
            p50_ns: sample_as_ns(&keys.flush_directory_p50_us),
            p95_ns: sample_as_ns(&keys.flush_directory_p95_us),
            p99_ns: sample_as_ns(&keys.flush_directory_p99_us),
            max_ns: sample_as_ns(&keys.flush_directory_max_us),
        },
        garbage_appends: sample_key(&keys.garbage_appends) == 1,
        // The key's value is the index of one of its three names.
        evict_failed_pages: Eviction::ALL[sample_key(&keys.evict_failed_pages) as usize],
        // The engine's default is stored as `None`, so that it does not force a model into the plan.
        concurrent_files: NonZeroUsize::new(sample_key(&keys.concurrent_files) as usize)
            .filter(|files| files.get() != CONCURRENT_FILES),
    };
    if is_default(&model) { None } else { Some(model) }
}
