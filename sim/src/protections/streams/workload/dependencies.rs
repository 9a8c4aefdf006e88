//! Lists the scenario keys of streams that have an effect only together with other keys, so that a run can
//! warn about a setting that it ignores. A key that ends with `*` is a prefix.

use super::draft::prelude::*;
use crate::plan::generator::adjust::Dependency;
use crate::plan::generator::dependencies::ADD_HUBS;

const KEYS_THAT_NEED_HUBS: &[&str] = &[
    "load.hub_per_mille",
    "load.relayed_per_mille",
    "load.streams",
    "load.wave*",
    "mail.absences",
    "mail.stalls",
    "mail.resets",
    "mail.floods",
];

const KEYS_IGNORED_ON_RING: &[&str] = &[
    "traffic.relays",
    "links.hubs",
    "links.spokes",
    "links.chords",
    "adversaries.readdressed_per_mille",
    "adversaries.flood_again_per_mille",
    "adversaries.flood_episodes",
    "adversaries.rotations",
    "adversaries.reconnects",
    "adversaries.put_backs",
    "peers.namespace_relayed_per_mille",
];

/// Each entry's `keys` are ignored unless a key in its `any_of` is enabled, which means that it can be above
/// its minimum.
const DEPENDENCIES: &[Dependency] = &[
    Dependency { keys: &["config.quota_*"], any_of: &["config.quota_messages_per_s"] },
    Dependency {
        keys: &[
            "load.messages",
            "load.every_us",
            "load.bytes",
            "load.streams",
            "load.hub_per_mille",
            "load.relayed_per_mille",
        ],
        any_of: &["load.bursts", "load.after_quiesce_bursts"],
    },
    Dependency {
        keys: &["load.copies", "load.cancel_*", "load.wave_spread_us", "load.rotate_every_ms"],
        any_of: &["load.bursts"],
    },
    Dependency { keys: &["load.copy_every_us"], any_of: &["load.copies"] },
    Dependency {
        keys: &["load.cancel_after_us"],
        any_of: &["load.cancel_reserve_every", "load.cancel_admit_every"],
    },
    Dependency { keys: &["scenes.quiet_chaos_ms"], any_of: &["scenes.quiet_per_mille"] },
    Dependency { keys: &["scenes.behind"], any_of: &["scenes.stalled_classes", "scenes.stalled_channels"] },
    Dependency {
        keys: &["scenes.beside", "scenes.lasts_ms"],
        any_of: &["scenes.stalled_classes", "scenes.stalled_*"],
    },
    Dependency { keys: &["scenes.flood"], any_of: &["scenes.floods", "scenes.stalled_receivers"] },
    Dependency { keys: &["scenes.every_us"], any_of: &["scenes.floods", "scenes.stalled_*"] },
    Dependency { keys: &["handlers.slow_factor"], any_of: &["handlers.slow_processors"] },
    Dependency { keys: &["handlers.lasts_ms"], any_of: &["handlers.stalls", "handlers.slow_processors"] },
    Dependency {
        keys: &["peers.namespace_*", "peers.envelopes", "peers.message_limit_per_mille"],
        any_of: &["peers.namespace_bursts"],
    },
    Dependency { keys: &["peers.hostile_payloads"], any_of: &["peers.namespace_bursts"] },
    Dependency {
        keys: &["peers.hostile_messages", "peers.hostile_every_us"],
        any_of: &[
            "peers.hostile_frames",
            "peers.hostile_batches",
            "peers.hostile_chunks",
            "peers.hostile_payloads",
            "peers.hostile_mail",
            "peers.hostile_signals",
            "peers.hostile_fields",
            "peers.hostile_mail_fields",
            "peers.hostile_sequences",
            "peers.hostile_envelopes",
        ],
    },
    Dependency { keys: &["peers.dropped_ms"], any_of: &["peers.dropped_connections"] },
    Dependency { keys: &["peers.references_received"], any_of: &["peers.references_sent"] },
    Dependency {
        keys: &[
            "peers.pending_messages",
            "peers.reassembly_bytes",
            "peers.peer_reassembly_bytes",
            "peers.tombstones",
        ],
        any_of: &["peers.chunk_bytes"],
    },
    Dependency { keys: &["peers.long_*"], any_of: &["peers.long_bursts"] },
    Dependency {
        keys: &["adversaries.other_lane_per_mille", "adversaries.readdressed_per_mille"],
        any_of: &["adversaries.replays"],
    },
    Dependency {
        keys: &["adversaries.party_*", "adversaries.flood_*", "adversaries.forged_per_mille"],
        any_of: &["adversaries.parties"],
    },
    Dependency { keys: &["adversaries.flood_wave_ms"], any_of: &["adversaries.flood_waves"] },
    Dependency {
        keys: &["adversaries.away_us"],
        any_of: &["adversaries.reconnects", "adversaries.rotations"],
    },
    Dependency { keys: &["mail.lost_for_days"], any_of: &["mail.lost_per_day"] },
    Dependency { keys: &["config.custody_entries"], any_of: &["mail.lifetime_ms"] },
    Dependency { keys: &["ring.*"], any_of: &["ring.successors"] },
    Dependency { keys: &["ring.hand_off_per_mille", "ring.away_ms"], any_of: &["ring.leaves"] },
    Dependency {
        keys: &["mail.carrier_bytes", "mail.drain_every_ms", "mail.take_after_us"],
        any_of: &["mail.lifetime_ms"],
    },
    Dependency {
        keys: &["mail.origins", "mail.mails", "mail.away_ms"],
        any_of: &["mail.absences", "mail.stalls", "mail.resets"],
    },
    Dependency { keys: &["mail.overtaking"], any_of: &["mail.dies_per_mille"] },
    Dependency { keys: &["mail.flood_mails"], any_of: &["mail.floods"] },
];

/// Reports the keys that this plan does not use.
pub(crate) fn report_unused_keys(draft: &Draft<'_>) {
    draft.check_dependencies(DEPENDENCIES);
    // The second argument of `report_unused` is the remedy that the warning suggests.
    if draft.hubs.is_empty() {
        draft.report_unused(KEYS_THAT_NEED_HUBS, ADD_HUBS);
    }
    if draft.ring.is_some() {
        draft.report_unused(KEYS_IGNORED_ON_RING, "set ring.successors to 0");
    }
}
