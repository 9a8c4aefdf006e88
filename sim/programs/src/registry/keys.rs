//! The scenario keys of the registry.

use groundhog_core::plan::generator::clocks::TOLERANCE_MS;

groundhog_core::section! {
    /// Each node's registry and its clients.
    REGISTRY RegistryKeys registry {
        /// Maximum number of ids in a registry. 0 means 10,000; a negative value refuses every message.
        max_entries = 0, -1..=100_000_000;
        /// Maximum remaining lifetime of an accepted message, in seconds. 0 means 1,800.
        max_lifetime_s = 0, 0..=1_000_000;
        /// What a registry does with the id of a message that its handler rejects. With 0, it keeps the id and refuses a retry. With 1, it releases the id, so a retry is handled. With 2, each server runs one registry of each kind, to compare them.
        when_rejected = 0, 0..=2;
        /// How long messages are valid, in seconds.
        valid_for_s = 60, 0..=1_000_000;
        /// Connections over which a client submits each message at the same time.
        connections = 1, 1..=64;
        /// Maximum number of submissions per message. A client retries after a timeout or a temporary refusal.
        tries = 3, 1..=1_000;
        /// How long a client waits before it submits a message again, in milliseconds.
        again_ms = 200, 1..=604_800_000;
        /// Number of duplicates that a client submits 500 ms apart, starting in a message's last valid second.
        late_copies = 0, 0..=1_000;
        /// Share of messages that are overtaken by a forged copy, per 1,000.
        forged_per_mille = 0, 0..=1_000;
        /// Messages that a client signs before it changes to its next certificate; 0 never changes it.
        certificate_messages = 1_000, 0..=1_000_000;
        /// Maximum time to authenticate a message, in milliseconds.
        authentication_ms = 0, 0..=604_800_000;
        /// Maximum running time of a message's handler, in milliseconds.
        handler_ms = 10, 0..=604_800_000;
        /// Share of messages that the handler rejects once or twice before accepting them, per 1,000.
        rejected_per_mille = 0, 0..=1_000;
        /// Share of rejecting handlers that panic instead, per 1,000.
        panics_per_mille = 0, 0..=1_000;
        /// If set, random clock faults are reduced so that any two clocks stay within this many milliseconds.
        clock_tolerance_ms = 1_000, TOLERANCE_MS;

        // A plan omits the keys from here on if they have their defaults.
        /// Share of submissions that the server cancels while their handler runs, per 1,000.
        cancelled_per_mille = 0, 0..=1_000;
        /// Minimum number of random calls that node 1 makes to extra registries after each boot. After a restart, they begin a minute later.
        probes = 0, 0..=10_000;
        /// If 1, node 1 fills an extra registry of the default size after each boot.
        probe_floods = 0, 0..=1;
    }
}
