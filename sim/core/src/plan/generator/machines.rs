//! Samples the processor and disk performance of the nodes.

use super::{Draft, disk_model};
use crate::plan::keys;
use crate::plan::machine::GroupMachine;
use crate::plan::{Costs, DiskLatency, Profile, Scenario};
use std::collections::BTreeMap;

/// Samples the machines of each group, and keeps those that differ from the others'.
pub(super) fn sample_groups(draft: &Draft) -> BTreeMap<String, GroupMachine> {
    let sample = |scenario: &Scenario| {
        let Profile { disk_latency, costs, .. } = sample_profile(draft, scenario);
        let disk_model = disk_model::sample(draft, scenario);
        GroupMachine {
            disk_latency,
            costs,
            disk_model,
            processor: disk_model::sample_processor(draft, scenario),
        }
    };
    let mut machines = BTreeMap::new();
    for group in &draft.scenario.network.groups {
        let own = sample(&draft.scenario.of_group(group));
        if own != sample(&draft.scenario) {
            machines.insert(group.name.to_owned(), own);
        }
    }
    machines
}

/// Samples the profile of the nodes that `scenario` applies to. The number of cores is sampled separately for each node.
pub(super) fn sample_profile(draft: &Draft, scenario: &Scenario) -> Profile {
    let mut dice = draft.dice("machines", 0);
    // Pick one of the scenario's crash models of the disk, such as `strict`.
    let disk = dice.weighted(&draft.scenario.disk);
    let mut sample = |key| scenario.roll::<u64>(key, &mut dice);
    Profile {
        disk,
        disk_latency: DiskLatency {
            metadata_ns: sample(&keys::MACHINES.metadata_us) * 1_000,
            transfer_ns: sample(&keys::MACHINES.transfer_us) * 1_000,
            flush_ns: sample(&keys::MACHINES.flush_us) * 1_000,
            flush_directory_ns: sample(&keys::MACHINES.flush_directory_us) * 1_000,
            jitter_per_mille: scenario
                .roll(&keys::MACHINES.disk_jitter_per_mille, &mut draft.dice("jitter", 0)),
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
