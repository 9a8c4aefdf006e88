//! The keys, shared by all protections, that have an effect only together with others.
//!
//! If a scenario sets one of the `keys` of a [`Dependency`] but none of its `any_of`, the generator reports
//! the key as unused. A path that ends with `*` is a prefix.

use super::adjust::Dependency;

/// The keys of the faults that strike only hubs, the nodes that many others are linked to.
pub(super) const KEYS_THAT_NEED_A_HUB: &[&str] =
    &["crashes.in_commit", "disks.failing_batches", "disks.lost_markers", "network.stalled_channels"];

/// The advice that is reported with a key that needs a hub.
pub(crate) const ADD_HUBS: &str = "set links.hubs, and use no ring";

pub(super) const DEPENDENCIES: &[Dependency] = &[
    Dependency { keys: &["links.spokes"], any_of: &["links.hubs"] },
    Dependency {
        keys: &["crashes.power_per_mille"],
        any_of: &["crashes.at_time", "crashes.at_operation", "crashes.at_poll"],
    },
    Dependency { keys: &["disks.slow_factor"], any_of: &["disks.slow", "disks.failing_batches"] },
    Dependency {
        keys: &["disks.lasts_ms"],
        any_of: &[
            "disks.slow",
            "disks.failing_batches",
            "disks.errors",
            "disks.no_space",
            "disks.failed_*",
            "disks.read_only",
            "disks.stuck",
            "disks.write_backs",
            "disks.misdirected",
        ],
    },
    Dependency { keys: &["network.loss_per_mille"], any_of: &["network.losses"] },
    Dependency { keys: &["network.duplicate_per_mille"], any_of: &["network.duplicates"] },
    Dependency { keys: &["network.delay_us"], any_of: &["network.delays"] },
    Dependency { keys: &["network.narrow_bytes_per_s"], any_of: &["network.narrow"] },
    Dependency {
        keys: &["network.one_way_per_mille"],
        any_of: &[
            "network.partitions",
            "network.losses",
            "network.duplicates",
            "network.delays",
            "network.narrow",
        ],
    },
    Dependency {
        keys: &["network.lasts_ms"],
        any_of: &[
            "network.partitions",
            "network.losses",
            "network.duplicates",
            "network.delays",
            "network.narrow",
            "network.stalled_channels",
        ],
    },
    Dependency { keys: &["clocks.skewed_per_mille"], any_of: &["clocks.offset_ms", "clocks.drift_ppm"] },
    Dependency {
        keys: &["clocks.wrong_at_boot_ms", "clocks.corrected_after_us"],
        any_of: &["clocks.wrong_at_boot_per_mille"],
    },
    Dependency { keys: &["clocks.wrong_at_boot_per_mille"], any_of: &["clocks.wrong_at_boot_ms"] },
    Dependency { keys: &["clocks.step_ms"], any_of: &["clocks.steps"] },
    Dependency { keys: &["clocks.steps"], any_of: &["clocks.step_ms"] },
    Dependency { keys: &["clocks.drifts_ppm"], any_of: &["clocks.drifts"] },
    Dependency { keys: &["clocks.snapshot_behind_ms"], any_of: &["clocks.snapshots"] },
    Dependency { keys: &["clocks.lasts_ms"], any_of: &["clocks.drifts", "clocks.freezes", "clocks.pauses"] },
];
