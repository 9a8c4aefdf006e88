//! The [`Cycle`]s of the guard.

use crate::guard::keys::GUARD;
use groundhog_core::plan::cycles::{Cycle, Load, Reach};
use groundhog_core::plan::keys::MACHINES;
use groundhog_engine::guard::CLEANUP_MS;
use groundhog_engine::guard::recent::ROTATION;

/// The smallest frame that a commit appends to the journal.
const MIN_FRAME_BYTES: f64 = 1_024.0;

/// An upper bound on the room that a compaction leaves for each peer, if that exceeds the configured room.
const ROOM_PER_PEER_BYTES: f64 = 1_024.0;

/// An upper bound on the blocks for the journal's marker, its fence and rounding.
const OTHER_BLOCKS: f64 = 8.0;

/// A compaction delays at most the messages of this many commits.
const COMMITS_PER_COMPACTION: f64 = 10.0;

/// The metrics that grow with the number of peers.
const TABLE_METRICS: &[&str] = &["peers", "footprint", "recovery"];

pub(super) fn all(load: &Load<'_>) -> Vec<Cycle> {
    if load.rate_per_s <= 0.0 {
        return Vec::new();
    }
    let idle_s = (load.value(&GUARD.max_peer_age_ms) + CLEANUP_MS as f64) / 1e3;
    let may_fill = load.receiver_senders() > load.lowest(&GUARD.max_peers);
    let mut cycles =
        vec![load.lease_renewal(&GUARD.lease_length), load.sender_table(TABLE_METRICS, idle_s, may_fill)];
    let may_fill_later = load.remembered_senders(idle_s) > load.lowest(&GUARD.max_peers);
    cycles.extend(load.account_turnover(TABLE_METRICS, idle_s, may_fill_later));
    let resending_s = (load.value(&GUARD.copies) - 1.0) * load.value(&GUARD.again_ms) / 1e3;
    cycles.push(Cycle { fill_s: resending_s, ..Cycle::new("the resending of messages", &[]) });
    if load.value(&GUARD.store) > 0.0 {
        cycles.push(compaction(load));
    }
    if load.may_reorder() {
        // The guard keeps two filters, whose false positives refuse only reordered messages.
        let rotation_s = f64::from(ROTATION) * load.sender_interval_s();
        let cycle = Cycle::new("the rotation of a peer's filters", &[]);
        cycles.push(Cycle { fill_s: rotation_s, period_s: rotation_s, reach: Reach::RareLosses, ..cycle });
    }
    cycles
}

fn compaction(load: &Load<'_>) -> Cycle {
    let room_bytes = load.value(&GUARD.journal_spare_bytes).max(load.senders() * ROOM_PER_PEER_BYTES);
    // The next commit starts once the last one has ended and a message has arrived.
    let flush_us = load.value(&MACHINES.flush_us).max(load.value(&MACHINES.flush_p50_us));
    let jitter = load.value(&MACHINES.disk_jitter_per_mille) / 1e3;
    let commit_interval_s = flush_us * (1.0 + jitter) / 1e6 + 1.0 / load.rate_per_s;
    let period_s = room_bytes / MIN_FRAME_BYTES * commit_interval_s;
    let cycle = Cycle { period_s, ..Cycle::new("the compaction of the journal", &["disk-space"]) };
    // A compaction needs space for two files, and the records of each take less than its room.
    let enough_bytes = 4.0 * room_bytes + OTHER_BLOCKS * load.value(&MACHINES.block_bytes);
    let capacity = &MACHINES.disk_capacity_bytes;
    if load.value(capacity) > 0.0 && load.lowest(capacity) < enough_bytes {
        // Without that space, the guard is slower from its first compaction on, or refuses every message.
        // A file with less room can then alternate with one that has all of it.
        Cycle { fill_s: period_s, period_s: 2.0 * period_s, ..cycle }
    } else {
        let harmed_share = (COMMITS_PER_COMPACTION * commit_interval_s / period_s).min(1.0);
        Cycle { reach: Reach::Latency, harmed_share, ..cycle }
    }
}
