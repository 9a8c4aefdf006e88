//! The scenario keys of the guard.

use groundhog_core::plan::generator::clocks::TOLERANCE_MS;
use groundhog_core::plan::keys::properties::prelude::*;
use groundhog_engine::guard::limits::Limits;
use groundhog_engine::guard::{MAX_DORMANT_PEERS, SEQUENCE_LEASE};

declare! {
    /// The behaviour of guard nodes.
    GUARD GuardKeys guard {
        /// Number of times that a node sends each message.
        copies = 1, 1..=1_000;
        /// Delay before a node resends a message, in milliseconds.
        again_ms = 2_000, 1..=604_800_000;
        /// If set, random clock faults are reduced so that any two clocks stay within this many milliseconds.
        clock_tolerance_ms = 1_000, TOLERANCE_MS;
        /// Maximum number of boots in which a node runs a legacy release, whose counter restarts at each boot.
        earlier_lives = 0, 0..=10;
        /// If 1, connections advertise whether the sender's counter is durable, and guards check it.
        asks_for_counter = 0, 0..=1;

        // A plan omits the keys from here on if they have their defaults.
        /// Maximum number of peers that a guard tracks, excluding dormant ones. It refuses further ones.
        max_peers = Limits::DEFAULT.max_peers as i64, 1..=1_000_000;
        /// Maximum number of dormant peers: idle peers of which a guard remembers only that their counter is durable. Beyond this number, it evicts dormant peers.
        max_dormant_peers = MAX_DORMANT_PEERS as i64, 0..=1_000_000;
        /// Age of the oldest message that a guard accepts, in milliseconds.
        max_age_ms = Limits::DEFAULT.max_age_ms as i64, 1..=86_400_000;
        /// How far a message's timestamp may be ahead of the receiver's clock, in milliseconds.
        max_skew_ms = Limits::DEFAULT.max_skew_ms as i64, 0..=86_400_000;
        /// How long a guard remembers a silent peer, in milliseconds. Must exceed max_age_ms + max_skew_ms.
        max_peer_age_ms = Limits::DEFAULT.max_peer_age_ms as i64, 600_001..=604_800_000;
        /// Sequence numbers that a sender reserves with one write.
        lease_length = SEQUENCE_LEASE.get() as i64, 1..=1_000_000;
        /// 1 commits each received message separately. With 0, concurrent messages share a commit.
        serial_flush = 0, 0..=1;
        /// Attackers tamper with their replays of every Nth message of a burst; 0 disables this. They change a signed field or the sender, or make the replay arrive on a connection from the receiver to itself.
        tampered_every = 0, 0..=1_000;
        /// Before the first boot, each store is filled with random records of the first N nodes, as other releases could have left them. Some are truncated, have an unknown version, or spell the id of the same peer in different ways.
        inherited_peers = 0, 0..=16;
        /// If 1, each node first boots with too short a max_peer_age_ms, which its guard must reject.
        misconfigured_boot = 0, 0..=1;
        /// Edge calls, which have unusual input, that node 1 makes to its guard after each boot.
        probes = 0, 0..=10_000;
        /// If 1, node 1 overfills a guard's filter of accepted sequences, its peer table and its reputation table after each boot. All three have their default sizes.
        probe_floods = 0, 0..=1;
        /// How a guard stores its records. With `files`, each peer has its own file. With `journal`, all peers share one file. With `import`, a node uses files in its first boot and imports them into a journal in the next. `rollback` is like `import`, but every second boot after that runs an older release without journals, and the node exits if that release refuses the store.
        store = 0, 0..=3, notation: Words(&["files", "journal", "import", "rollback"]);
        /// Minimum free space that a journal has for new commits after a compaction, in bytes. More space makes compactions rarer and the file larger.
        journal_spare_bytes = 262_144, 0..=1_048_576, needs: &[store];
        /// Times that a node retries a failed open of its store in the same process, before it exits and restarts.
        open_retries = 0, 0..=100;
        /// If 1, each boot opens the store, closes it and opens it again. The store's directory also holds an unrelated file, and some records of guard.inherited_peers are damaged or missing. If the store is a journal, the node also tests damaged copies of it, and checks that it cannot be opened as a `files` store.
        reopens = 0, 0..=1;
    }
}
