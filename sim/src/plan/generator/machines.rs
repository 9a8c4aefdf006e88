//! Samples the processor and disk performance of the nodes.

use super::Draft;
use crate::plan::scenario::{COUNT, PER_MILLE, SIZE};
use crate::plan::{Costs, DiskLatency, Profile};

crate::section! {
    /// CPU and disk performance of each node.
    MACHINES Machines machines {
        /// Processor cores of a node.
        cores = 2, 1..=64;
        /// Time to create, open, rename, remove, list or lock, in microseconds.
        metadata_us = 15, 1..=1_000_000;
        /// Time to read or write each 4 KiB block, in microseconds.
        transfer_us = 8, 1..=1_000_000;
        /// Time to flush a file, in microseconds.
        flush_us = 300, 1..=10_000_000;
        /// Time to flush a directory, in microseconds.
        flush_directory_us = 350, 1..=10_000_000;
        /// Maximum random extra latency of a disk operation, in thousandths of its base latency.
        disk_jitter_per_mille = 500, 0..=100_000;
        /// Space on each disk in bytes; 0 is unlimited.
        disk_capacity_bytes = 0, SIZE;
        /// Share of seeds with case-insensitive file systems, per 1,000.
        disk_ignores_case_per_mille = 0, PER_MILLE;
        /// Time to make a signature, in nanoseconds.
        signature_ns = 20_000, COUNT;
        /// Time to verify a signature, in nanoseconds.
        verification_ns = 53_000, COUNT;
        /// Time to hash 1,024 bytes, in nanoseconds.
        hash_kib_ns = 2_500, COUNT;
        /// Time to encode or decode 1,024 bytes, in nanoseconds.
        code_kib_ns = 600, COUNT;
        /// Time that the application takes to handle a message, in nanoseconds.
        handler_ns = 20_000, 0..=1_000_000_000;
    }
}

/// Samples the profile that all nodes share. The number of cores is sampled separately for each node.
pub(super) fn sample_profile(draft: &Draft) -> Profile {
    let mut dice = draft.dice("machines", 0);
    // Pick one of the scenario's crash models of the disk, such as `strict`.
    let disk = dice.weighted(&draft.scenario.disk);
    let mut sample = |key| draft.roll::<u64>(key, &mut dice);
    Profile {
        disk,
        disk_latency: DiskLatency {
            metadata_ns: sample(&MACHINES.metadata_us) * 1_000,
            transfer_ns: sample(&MACHINES.transfer_us) * 1_000,
            flush_ns: sample(&MACHINES.flush_us) * 1_000,
            flush_directory_ns: sample(&MACHINES.flush_directory_us) * 1_000,
            jitter_per_mille: draft.roll(&MACHINES.disk_jitter_per_mille, &mut draft.dice("jitter", 0)),
        },
        costs: Costs {
            signature_ns: sample(&MACHINES.signature_ns),
            verification_ns: sample(&MACHINES.verification_ns),
            hash_kib_ns: sample(&MACHINES.hash_kib_ns),
            code_kib_ns: sample(&MACHINES.code_kib_ns),
            handler_ns: sample(&MACHINES.handler_ns),
        },
        disk_capacity_bytes: sample(&MACHINES.disk_capacity_bytes),
        disk_ignores_case: draft
            .chance(&MACHINES.disk_ignores_case_per_mille, &mut draft.dice("ignores-case", 0)),
    }
}
