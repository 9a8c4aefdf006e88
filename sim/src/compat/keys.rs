//! The released forms of scenario keys.
//!
//! A [`Key`] and the struct of a released section cannot gain fields. Each such struct is therefore a frozen
//! copy of some keys of the real section, and a key's notation is looked up in its declaration.

use crate::plan::keys::{self, CrashKeys, MachineKeys};
use crate::plan::{Key, Kind, Notation, Section};
use std::sync::LazyLock;

/// Declares a released struct and its static, with copies of the listed keys of `$source`.
macro_rules! released {
    (#[doc = $about:literal] $static_name:ident $type:ident $section:ident = $source:path: $($key:ident)*) => {
        #[doc = $about]
        #[derive(Debug)]
        pub struct $type {
            $(pub $key: $crate::plan::Key,)*
        }

        #[doc = $about]
        pub static $static_name: $type = $type { $($key: super::copy(&$source.$key),)* };

        impl $type {
            /// The section.
            pub const SECTION: $crate::plan::Section = $crate::plan::Section {
                name: stringify!($section),
                about: $about.trim_ascii(),
                keys: &[$(&$static_name.$key,)*],
            };
        }
    };
}

const fn copy(key: &Key) -> Key {
    let kind = match &key.kind {
        Some(kind) => Some(Kind { ..*kind }),
        None => None,
    };
    Key { range: *key.range.start()..=*key.range.end(), kind, ..*key }
}

pub mod time {
    released! {
        /// The length of a run in simulated time.
        TIME Time time = super::keys::TIME:
            chaos_ms settle_ms
    }
}

pub mod machines {
    released! {
        /// CPU and disk performance of each node.
        MACHINES Machines machines = super::keys::MACHINES:
            cores metadata_us transfer_us flush_us flush_directory_us disk_jitter_per_mille
            disk_capacity_bytes disk_ignores_case_per_mille signature_ns verification_ns hash_kib_ns
            code_kib_ns handler_ns
    }
}

pub mod links {
    released! {
        /// Network topology and link properties. Neighbours on a ring are always linked.
        LINKS Links links = super::keys::LINKS:
            hubs spokes chords latency_us jitter_us bandwidth_bytes_per_s channels ordered_per_mille
            loss_per_mille duplicate_per_mille
    }

    released! {
        /// Temporary network faults.
        NETWORK Network network = super::keys::NETWORK:
            partitions one_way_per_mille losses loss_per_mille duplicates duplicate_per_mille delays delay_us
            narrow narrow_bytes_per_s stalled_channels lasts_ms
    }
}

pub mod crashes {
    released! {
        /// Crashes and power failures of nodes.
        CRASHES Crashes crashes = super::keys::CRASHES:
            in_commit in_open_per_mille at_operation at_poll at_time power_per_mille down_us
    }
}

pub mod disks {
    released! {
        /// Disk faults.
        DISKS Disks disks = super::keys::DISKS:
            failing_batches power_after_failure_per_mille lost_markers errors no_space failed_flushes
            failed_directory_flushes read_only slow slow_factor stuck write_backs misdirected lasts_ms
    }
}

pub mod clocks {
    released! {
        /// Clocks. If the protection has a key `clock_tolerance_ms`, faults are reduced so that any two clocks stay within it.
        CLOCKS Clocks clocks = super::keys::CLOCKS:
            skewed_per_mille offset_ms drift_ppm wrong_at_boot_per_mille wrong_at_boot_ms corrected_after_us
            steps step_ms drifts drifts_ppm freezes pauses snapshots snapshot_behind_ms lasts_ms
    }
}

#[cfg(feature = "guard")]
pub mod guard {
    released! {
        /// The behaviour of guard nodes.
        GUARD Keys guard = crate::plan::keys::guard::GUARD:
            copies again_ms clock_tolerance_ms earlier_lives asks_for_counter
    }

    released! {
        /// Invalid and unusual input for each guard.
        INPUTS InputKeys guard = crate::plan::keys::guard::GUARD:
            tampered_every inherited_peers misconfigured_boot
    }
}

#[cfg(feature = "receipts")]
pub mod receipts {
    released! {
        /// The behaviour and limits of devices that exchange receipts.
        RECEIPTS Keys receipts = crate::protections::receipts::keys::RECEIPTS:
            handler_ms handlers failing_per_mille hanging_per_mille openings_per_mille ordinary_per_mille
            mobile_nodes waits seen_capacity deferred_capacity introductions_per_s
    }
}

#[cfg(feature = "registry")]
pub mod registry {
    released! {
        /// Each node's registry and its clients.
        REGISTRY Keys registry = crate::protections::registry::keys::REGISTRY:
            max_entries max_lifetime_s when_rejected valid_for_s connections tries again_ms late_copies
            forged_per_mille certificate_messages authentication_ms handler_ms rejected_per_mille
            panics_per_mille clock_tolerance_ms
    }

    released! {
        /// Faults of the registry's caller.
        FAULTS FaultKeys registry = crate::protections::registry::keys::REGISTRY:
            cancelled_per_mille
    }
}

#[doc(hidden)]
impl Key {
    /// How this key's value is written.
    pub fn notation(&self) -> Notation {
        // Compare addresses, because a third-party key may have the same path.
        let declared = keys::all().find(|properties| std::ptr::eq(properties.key, self));
        declared.map_or(Notation::Integer, |properties| properties.notation)
    }

    /// Formats a stored value the way `--set` accepts it, such as `5.55` or `poisson`.
    pub fn format(&self, value: i64) -> String {
        self.notation().format(value)
    }
}

/// The keys that listing `section` gives a protection. A released `[machines]` or `[crashes]` also stands for
/// the keys that were added since. Those come last, so that a third party's key with the same path wins.
pub(crate) fn listed_by(section: &Section) -> impl Iterator<Item = &'static Key> {
    static ADDED: LazyLock<[(&str, Vec<&Key>); 2]> = LazyLock::new(|| {
        [(MachineKeys::SECTION, machines::Machines::SECTION), (CrashKeys::SECTION, crashes::Crashes::SECTION)]
            .map(|(current, released)| {
                let is_added = |key: &&Key| released.keys.iter().all(|old| old.path != key.path);
                (current.name, current.keys.iter().copied().filter(is_added).collect())
            })
    });
    let added = ADDED.iter().find(|(name, _)| *name == section.name).map_or(&[][..], |(_, keys)| keys);
    let others = section.keys.iter().filter(|key| !added.iter().any(|added| std::ptr::eq(*added, **key)));
    others.chain(added).copied()
}
