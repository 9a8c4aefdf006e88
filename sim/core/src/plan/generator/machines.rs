//! Samples the processor and disk performance of the nodes.

use super::Draft;
use crate::plan::keys;
use crate::plan::{Costs, DiskLatency, Profile};

/// Samples the profile that all nodes share. The number of cores is sampled separately for each node.
pub(super) fn sample_profile(draft: &Draft) -> Profile {
    let mut dice = draft.dice("machines", 0);
    // Pick one of the scenario's crash models of the disk, such as `strict`.
    let disk = dice.weighted(&draft.scenario.disk);
    let mut sample = |key| draft.roll::<u64>(key, &mut dice);
    Profile {
        disk,
        disk_latency: DiskLatency {
            metadata_ns: sample(&keys::MACHINES.metadata_us) * 1_000,
            transfer_ns: sample(&keys::MACHINES.transfer_us) * 1_000,
            flush_ns: sample(&keys::MACHINES.flush_us) * 1_000,
            flush_directory_ns: sample(&keys::MACHINES.flush_directory_us) * 1_000,
            jitter_per_mille: draft.roll(&keys::MACHINES.disk_jitter_per_mille, &mut draft.dice("jitter", 0)),
        },
        costs: Costs {
            signature_ns: sample(&keys::MACHINES.signature_ns),
            verification_ns: sample(&keys::MACHINES.verification_ns),
            hash_kib_ns: sample(&keys::MACHINES.hash_kib_ns),
            code_kib_ns: sample(&keys::MACHINES.code_kib_ns),
            handler_ns: sample(&keys::MACHINES.handler_ns),
        },
        disk_capacity_bytes: sample(&keys::MACHINES.disk_capacity_bytes),
        disk_ignores_case: draft
            .chance(&keys::MACHINES.disk_ignores_case_per_mille, &mut draft.dice("ignores-case", 0)),
    }
}
