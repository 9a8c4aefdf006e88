//! The scenario keys of the guard.

use super::properties::prelude::*;
use crate::plan::generator::clocks::TOLERANCE_MS;

declare! {
    /// The behaviour of guard nodes.
    GUARD GuardKeys guard {
        /// Number of times that a node sends each message.
        copies = 1, 1..=1_000;
        /// Delay before a node resends a message, in milliseconds.
        again_ms = 2_000, 1..=604_800_000;
        /// Maximum difference between any two clocks, in milliseconds.
        clock_tolerance_ms = 1_000, TOLERANCE_MS;
        /// Maximum number of boots in which a node runs a legacy release, whose counter restarts at each boot.
        earlier_lives = 0, 0..=10;
        /// If 1, connections advertise whether the sender's counter is durable, and guards check it.
        asks_for_counter = 0, 0..=1;

        // A plan omits the keys from here on if they have their defaults.
        /// Maximum number of peers that a guard tracks, excluding dormant ones. It refuses further ones.
        max_peers = 4_096, 1..=1_000_000;
        /// Maximum number of idle peers whose counter regime a guard keeps. It evicts further ones.
        max_dormant_peers = 16_384, 0..=1_000_000;
        /// Age of the oldest message that a guard accepts, in milliseconds.
        max_age_ms = 300_000, 1..=86_400_000;
        /// How far a message's timestamp may be ahead of the receiver's clock, in milliseconds.
        max_skew_ms = 300_000, 0..=86_400_000;
        /// How long a guard remembers a silent peer, in milliseconds. Must exceed max_age_ms + max_skew_ms.
        max_peer_age_ms = 3_600_000, 600_001..=604_800_000;
        /// Sequence numbers that a sender reserves with one write.
        lease_length = 1_000, 1..=1_000_000;
        /// 1 commits each received message separately. With 0, concurrent messages share a commit.
        serial_flush = 0, 0..=1;
        /// Attackers tamper with their replays of every Nth message of a burst; 0 disables this. They change a signed field or the sender, or use a loopback connection.
        tampered_every = 0, 0..=1_000;
        /// Each store starts with random records of the first N nodes, in several spellings and versions.
        inherited_peers = 0, 0..=16;
        /// If 1, each node first boots with too short a max_peer_age_ms, which its guard must reject.
        misconfigured_boot = 0, 0..=1;
        /// Calls with edge-case input that node 1 makes to its guard after each boot.
        probes = 0, 0..=10_000;
        /// If 1, node 1 fills a filter, a peer table and a reputation table of the default sizes after each boot.
        probe_floods = 0, 0..=1;
        /// `files` keeps one file per peer, `journal` one for all, and `import` files in the first boot and a journal from then on. `rollback` alternates: every second boot runs a release that knows only files, and exits if that refuses the store.
        store = 0, 0..=3, notation: Words(&["files", "journal", "import", "rollback"]);
        /// Least room for commits that a compaction of the journal leaves, in bytes.
        journal_spare_bytes = 262_144, 0..=1_048_576, needs: &[store];
        /// Times that a node retries a failed open of its store in the same process, before it exits and restarts.
        open_retries = 0, 0..=100;
        /// If 1, the store's directory also holds a foreign file, some inherited records are damaged or lost, and each boot closes the store and opens it again. In between, it inspects copies of a journal that are damaged or have files beside them, and tries to open it as files.
        reopens = 0, 0..=1;
    }
}
