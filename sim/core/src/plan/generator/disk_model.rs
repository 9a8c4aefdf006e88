//! Samples the disk model and the processor model from the keys of `[machines]`.

use super::Draft;
use crate::plan::disk_model::{DiskModel, Eviction, Percentiles};
use crate::plan::keys::{DISKS, MACHINES};
use crate::plan::processor_model::ProcessorModel;
use crate::plan::{Key, Scenario, is_default};
use groundhog_engine::store::CONCURRENT_FILES;
use std::num::{NonZeroU32, NonZeroUsize};

/// Samples the model; `None` for the plain disk that a plan without one has, whose blocks are the smallest.
pub(super) fn sample(draft: &Draft, scenario: &Scenario) -> Option<DiskModel> {
    // Each key has its own random stream (`dice`), named after its path.
    let sample_key = |key: &Key| scenario.roll::<u32>(key, &mut draft.dice(key.path, 0));
    let sample_as_ns = |key| u64::from(sample_key(key)) * 1_000;
    let keys = &MACHINES;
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
        flush_data_per_mille: NonZeroU32::new(sample_key(&keys.flush_data_per_mille))
            .filter(|share| i64::from(share.get()) != keys.flush_data_per_mille.default),
        garbage_appends: sample_key(&keys.garbage_appends) == 1,
        // The key's value is the index of one of its three names.
        evict_failed_pages: Eviction::ALL[sample_key(&keys.evict_failed_pages) as usize],
        // The engine's default is stored as `None`, so that it does not force a model into the plan.
        concurrent_files: NonZeroUsize::new(sample_key(&keys.concurrent_files) as usize)
            .filter(|files| files.get() != CONCURRENT_FILES),
        second_error_per_mille: sample_key(&DISKS.second_errors_per_mille),
        second_error_at_note: sample_key(&DISKS.second_errors_per_mille) > 0,
        block_bytes: NonZeroU32::new(sample_key(&keys.block_bytes))
            .filter(|bytes| i64::from(bytes.get()) != *keys.block_bytes.range.start()),
        stalls: scenario.stalls.clone(),
    };
    if is_default(&model) { None } else { Some(model) }
}

/// Samples the processor model; `None` if every key has its default.
pub(super) fn sample_processor(draft: &Draft, scenario: &Scenario) -> Option<ProcessorModel> {
    let sample_ns = |key: &Key| scenario.roll(key, &mut draft.dice(key.path, 0));
    let keys = &MACHINES;
    let model = ProcessorModel {
        admission_ns: sample_ns(&keys.admission_ns),
        file_cpu_ns: sample_ns(&keys.file_cpu_ns),
        flush_cpu_ns: sample_ns(&keys.flush_cpu_ns),
        spare_cores: scenario.roll(&keys.spare_cores, &mut draft.dice(keys.spare_cores.path, 0)),
    };
    if is_default(&model) { None } else { Some(model) }
}
