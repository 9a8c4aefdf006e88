//! The scenario keys of receipts.

use groundhog_core::plan::scenario::{PER_MILLE, TIME_MS};
use groundhog_engine::receipts::ReceiptsConfig;

const ENGINE: ReceiptsConfig = ReceiptsConfig::DEFAULT;

groundhog_core::section! {
    /// The behaviour and limits of devices that exchange receipts.
    RECEIPTS ReceiptKeys receipts {
        /// Running time of a message's handler, in milliseconds.
        handler_ms = 0, TIME_MS;
        /// Maximum number of concurrent handlers per node; 0 is unlimited.
        handlers = 0, 0..=1_000_000;
        /// Share of handlers that fail, per 1,000. Writes of the audit record for an abandoned message fail at the same rate.
        failing_per_mille = 0, PER_MILLE;
        /// Share of handlers that never finish, per 1,000. Applies only if receipts.handlers is 0.
        hanging_per_mille = 0, PER_MILLE;
        /// Share of messages that open an introduction, per 1,000.
        openings_per_mille = 0, PER_MILLE;
        /// Share of messages that are ordinary, which means not part of an introduction, per 1,000. Messages that are neither openings nor ordinary are replies to an opening.
        ordinary_per_mille = 0, PER_MILLE;
        /// Number of nodes, starting at node 0, that cannot read receipts. They send each message once and do not wait for its receipt.
        mobile_nodes = 0, 0..=65_536;
        /// Maximum number of sends per node that are waiting for a receipt.
        waits = ENGINE.waits as i64, 1..=1_000_000;
        /// Maximum number of attempts in a node's seen table.
        seen_capacity = ENGINE.seen_capacity.get() as i64, 1..=1_000_000;
        /// Maximum number of messages that a node defers until their senders are introduced.
        deferred_capacity = ENGINE.deferred_capacity as i64, 0..=1_000_000;
        /// Introductions that a node accepts per second, from all senders together.
        introductions_per_s = ENGINE.introductions_per_s.get() as i64, 1..=1_000_000;

        // A plan omits the keys from here on if they have their defaults.
        /// How long the sender of an introduction waits for the receipt of one attempt, in milliseconds.
        introduction_window_ms = ENGINE.introduction_window_ms as i64, 1_000..=600_000;
        /// How long the sender of an ordinary message waits for the receipt of one attempt, in milliseconds.
        ordinary_window_ms = ENGINE.ordinary_window_ms as i64, 1_000..=600_000;
        /// Attempts per send. The second follows 2 s after the first window closes, and each later one after 5 s.
        attempts = 3, 1..=16;
        /// Introductions that a node accepts at once after a pause.
        introduction_burst = ENGINE.introduction_burst.get() as i64, 1..=1_000_000;
        /// How long a node holds a message whose sender is not introduced yet, in milliseconds.
        deferred_ceiling_ms = ENGINE.deferred_ceiling_ms as i64, 0..=600_000;
        /// 1 sends the receipt when the handler has finished. With 0, it is sent before the handler starts.
        receipt_after_handler = 0, 0..=1;
        /// 1 if all nodes were introduced to each other before the run, so that no ordinary message is deferred.
        introduced = 0, 0..=1;
        /// Share of sends that the application cancels unless they complete by a random deadline, per 1,000.
        cancelled_per_mille = 0, PER_MILLE;
        /// Share of sends that the application repeats while they wait for a receipt, per 1,000.
        repeated_per_mille = 0, PER_MILLE;
        /// Share of writes to a connection that fail, per 1,000. Half return an error and half never complete.
        failed_writes_per_mille = 0, PER_MILLE;
        /// Share of receipts that are preceded by a truncated or padded copy, per 1,000.
        malformed_per_mille = 0, PER_MILLE;
        /// Minimum number of random calls that node 1 makes to extra engines after each boot. After a restart, they begin a minute later.
        probes = 0, 0..=10_000;
        /// If 1, node 1 exceeds each default limit of an extra engine after each boot.
        probe_floods = 0, 0..=1;
    }
}
